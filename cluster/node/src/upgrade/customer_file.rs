//! Imports a node's local customer file into the shards, and destroys it.
//!
//! Before behaviour version 6, every node held all customer records in such a file, and the files could differ. Every node
//! imports its own; the order does not matter (`customers/import.rs`). The upgrade waits for the nodes that are running.
//! One that is down imports its file when it returns, so an entry that only it had is not lost.
//!
//! A restore also writes the file, with the records or erasures that it has found outside the logs.

use super::{FailureLog, REQUEST_TIMEOUT, RETRY_DELAY, text_files};
use crate::NodeContext;
use crate::customers::{RELEASED_TEXTS_DIR, run_blocking};
use fen_base::error::ServeError;
use fen_customers::{CUSTOMERS_PER_REQUEST_MAX, CustomerStore, ErasureList, TOTAL_BUCKET_COUNT};
use futures_util::future::join_all;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The interval between checks for a local file.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of the file's buckets that are read at a time. The buckets of customer details precede all buckets of
/// payment texts.
const BUCKETS_PER_STEP: usize = 512;
const _: () =
    assert!((TOTAL_BUCKET_COUNT / 2).is_multiple_of(BUCKETS_PER_STEP), "a step has entries of one kind");

/// Imports this node's file whenever it has one, until the node stops.
pub(super) async fn import_whenever_present(context: &NodeContext) {
    let Some(dir) = context.local_customer_file_dir() else { return };
    let (router, mut failures) = (&context.shard_router, FailureLog::default());
    loop {
        if router.directory().are_shards_activated()
            && router.read_only_reason().is_none()
            && context.has_local_customer_file().await
        {
            failures.record("the local customer file cannot be imported yet", import(context, dir).await);
        }
        router.clocks().poll_tick().sleep_at_most(POLL_INTERVAL).await;
    }
}

/// Waits until no running node has a file.
pub(super) async fn wait_for_imports(context: &NodeContext) {
    let (router, mut failures) = (&context.shard_router, FailureLog::default());
    let check = async |node: u64| match context.fetch_has_local_customer_file(node).await {
        Ok(true) => Err(ServeError::not_ready(format!("node {node} has not imported its customer file yet"))),
        Err(error) if !router.clocks().has_missed_probe(node) => Err(error),
        Ok(false) | Err(_) => Ok(()),
    };
    loop {
        let nodes: Vec<u64> = router.directory().nodes.keys().copied().collect();
        let result: Result<(), ServeError> =
            join_all(nodes.into_iter().map(&check)).await.into_iter().collect();
        if result.is_ok() {
            return;
        }
        failures.record("the upgrade cannot complete yet", result);
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Sends the file to the shards, and destroys it unless it has changed in the meantime.
async fn import(context: &NodeContext, dir: &Path) -> Result<(), ServeError> {
    text_files::import(context, dir.with_file_name(RELEASED_TEXTS_DIR)).await?;
    let (dir, node) = (dir.to_owned(), context.node_id.0);
    let store = Arc::new(CustomerStore::new(&dir, node));
    let reader = store.clone();
    let versions = run_blocking(move || reader.versions()).await?;
    for first in (0..TOTAL_BUCKET_COUNT).step_by(BUCKETS_PER_STEP) {
        let reader = store.clone();
        let read =
            move || (first..first + BUCKETS_PER_STEP).map(|bucket| reader.bucket_entries(bucket)).collect();
        let buckets: Vec<Vec<_>> = run_blocking(read).await?;
        context.import_customer_entries(buckets.into_iter().flatten().collect()).await?;
    }
    drop(store);
    let list = ErasureList(dir.clone());
    let erased_texts: Vec<_> = run_blocking(move || list.read()).await?.into_iter().collect();
    for erasures in erased_texts.chunks(CUSTOMERS_PER_REQUEST_MAX) {
        context.erase_texts(erasures, Instant::now() + REQUEST_TIMEOUT).await?;
    }
    run_blocking(move || {
        if CustomerStore::new(&dir, node).versions()? != versions {
            return Err(io::Error::other("it changed during the import"));
        }
        destroy_key_file(&dir.join("payments"))?;
        destroy_key_file(&dir)?;
        if dir.exists() { fs::remove_dir_all(&dir) } else { Ok(()) }
    })
    .await?;
    tracing::info!("the local customer file was imported into the shards");
    Ok(())
}

/// Overwrites a key file. It is renamed first, so that a crash cannot leave a file that fails to load.
fn destroy_key_file(dir: &Path) -> io::Result<()> {
    let (keys, discarded) = (dir.join("keys"), dir.join("keys.discarded"));
    if keys.exists() {
        fs::rename(keys, &discarded)?;
        File::open(dir)?.sync_all()?;
    }
    if discarded.exists() {
        let mut file = OpenOptions::new().write(true).open(discarded)?;
        io::copy(&mut io::repeat(0).take(file.metadata()?.len()), &mut file)?;
        file.sync_all()?;
    }
    Ok(())
}
