//! Keeps a copy of the texts next to the log archive, in `<archive>/<cluster>/texts`. The leader of the first shard writes
//! it. A standby's nodes read it, and so does a restore.

use super::copies::TextDirectory;
use crate::NodeContext;
use crate::directory::Standby;
use crate::log_archive::list_directory;
use crate::text_store::RemittanceTextStore;
use fen_base::environment::open_archive_with_key_file;
use fen_base::error::ServeError;
use fen_base::peer_request::Sha256Digest;
use fen_raft::GroupId;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// How long a promoted standby still reads the former primary's texts, which are archived separately from its logs.
const IMPORT_AFTER_PROMOTION: Duration = Duration::from_secs(10);

/// Runs until the node stops.
pub async fn sync_texts_with_archives(context: Arc<NodeContext>) {
    let (mut exported, mut followed, mut last_error) = (None, None, None);
    loop {
        context.shard_router.clocks().poll_tick().sleep_at_most(ROUND_INTERVAL).await;
        let Some(store) = context.shard_router.remittance_texts.get() else { continue };
        let mut result = export_texts(&context, store, &mut exported).await;
        let standby = context.shard_router.directory().standby.clone();
        followed = standby.map(|standby| (standby, Instant::now())).or(followed);
        if let Some((standby, seen_at)) = &followed {
            let (imported, is_last) =
                (import_texts(&context, store, standby).await, seen_at.elapsed() > IMPORT_AFTER_PROMOTION);
            followed = followed.filter(|_| !is_last);
            result = result.and(imported);
        }
        let error = result.err();
        if let Some(error) = error.as_ref().filter(|_| error != last_error) {
            tracing::warn!(fault = %error, "cannot synchronise payer texts with the archive; will retry");
        }
        last_error = error;
    }
}

/// Updates this site's archive, unless the names still have the digest that was last `exported`.
async fn export_texts(
    context: &NodeContext,
    store: &RemittanceTextStore,
    exported: &mut Option<Sha256Digest>,
) -> Result<(), ServeError> {
    let router = &context.shard_router;
    let first_shard =
        router.directory().shards.first().and_then(|shard| router.proposer(GroupId(shard.group)));
    let is_writer = first_shard.is_some_and(|proposer| proposer.group().status().is_leader);
    let last_digest = exported.take();
    let Some(archive) = context.customer_record_state.log_archive_disk.clone().filter(|_| is_writer) else {
        return Ok(());
    };
    let (cluster, node) = (context.cluster_id.clone(), context.node_id.0);
    let exporting = store.run_blocking(move |store| {
        let digest = store.digest_of_stored_names()?;
        if last_digest == Some(digest) || store.list_stored_names()?.is_empty() {
            return Ok(digest);
        }
        if list_directory(&*archive, Path::new(&cluster)).map_err(io::Error::other)?.is_empty() {
            return Err(io::Error::other("the archive has no logs of this cluster"));
        }
        TextDirectory::of_archive(&*archive, &cluster)
            .merge_from(&TextDirectory::of_node(&*store.disk), node)?;
        Ok(digest)
    });
    *exported = Some(exporting.await?);
    Ok(())
}

/// Copies the primary site's new texts and erasures to this node.
async fn import_texts(
    context: &NodeContext,
    store: &RemittanceTextStore,
    standby: &Standby,
) -> Result<(), ServeError> {
    let (location, cluster) = (standby.primary_archive_path.clone(), standby.primary_cluster_id.clone());
    let key_file = context.customer_record_state.backup_key_path.clone();
    let importing = store.run_blocking(move |store| {
        let archive = open_archive_with_key_file(&location, key_file.as_deref())?;
        let source = TextDirectory::of_archive(&*archive, &cluster);
        let names = source.names()?;
        if names.is_subset(&store.list_stored_names()?) {
            return Ok(());
        }
        let _guard = store.write_lock.lock();
        let merged = TextDirectory::of_node(&*store.disk).merge(&names, &|name| source.read(name), 0);
        store.names_digest.invalidate();
        store.partial_erasures.invalidate();
        merged
    });
    importing.await
}
