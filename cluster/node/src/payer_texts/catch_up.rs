//! Anti-entropy for payer texts: a node queries the others for their texts and erasures, and applies those
//! that it missed while it was down.
//!
//! **Invariants.** Erasures from any node are applied before anything is copied. Texts that arrive in between
//! are fetched in the next round. No payment depends on this, so an unresponsive node is skipped until then.

use crate::router::ShardRouter;
use crate::text_store::{
    CHUNK_BYTES_MAX, ERASED_EXTENSION, LOAN_TEXTS_FILE_EXTENSION, PLAIN_TEXTS_FILE_EXTENSION,
    RemittanceTextStore, parse_erased_range, parse_file_name,
};
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::RemittanceTextsRequest;
use fen_net::NodeId;
use std::collections::BTreeSet;
use std::time::Duration;

/// The interval between rounds.
const TEXT_SYNC_INTERVAL: Duration = Duration::from_mins(1);

/// The delay before the first round, by which a newly started node has connected to its peers.
const INITIAL_DELAY: Duration = Duration::from_secs(5);

/// Synchronises with the other nodes until this node stops.
pub async fn sync_remittance_texts(router: ShardRouter) {
    let mut delay = INITIAL_DELAY;
    loop {
        tokio::time::sleep(delay).await;
        delay = TEXT_SYNC_INTERVAL;
        let Some(store) = router.remittance_texts.get() else { continue };
        if let Err(error) = store.run_blocking(RemittanceTextStore::refresh_names_digest).await {
            tracing::debug!(fault = %error, "cannot list this node's payer texts; retrying later");
            continue;
        }
        let directory = router.directory();
        for (id, entry) in directory.nodes.iter().filter(|(id, _)| NodeId(**id) != router.node()) {
            let sync_peer = SyncPeer { router: &router, node: NodeId(*id), address: &entry.peer_address };
            if let Err(error) = sync_peer.sync_texts(store).await {
                tracing::debug!(peer = id, fault = %error, "cannot synchronise payer texts with a peer; retrying later");
            }
        }
    }
}

/// Ignores a rejection, which would recur on retry and must not block other work.
fn ignore_rejection<T>(result: Result<T, ServeError>) -> Result<(), ServeError> {
    match result {
        Ok(_) | Err(ServeError::InvalidRequest(_)) => Ok(()),
        Err(error) => Err(error),
    }
}

/// A peer to synchronise with.
struct SyncPeer<'a> {
    router: &'a ShardRouter,
    node: NodeId,
    address: &'a str,
}

impl SyncPeer<'_> {
    /// Applies the peer's erasures and copies the texts that this node is missing.
    async fn sync_texts(&self, store: &RemittanceTextStore) -> Result<(), ServeError> {
        let local_digest = store.run_blocking(RemittanceTextStore::digest_of_stored_names).await?;
        let (mut peer_names, mut after) = (Vec::<String>::new(), String::new());
        loop {
            let lines = self
                .router
                .send_texts_request(
                    self.node,
                    self.address,
                    &RemittanceTextsRequest::ListFileNames(local_digest.to_vec(), after.clone()),
                )
                .await?;
            let lines = String::from_utf8_lossy(&lines).into_owned();
            let Some(last) = lines.lines().next_back() else { break };
            after = String::from(last);
            peer_names.extend(lines.lines().map(str::to_owned));
        }
        if peer_names.is_empty() {
            return Ok(());
        }
        let local = store.run_blocking(RemittanceTextStore::list_stored_names).await?;
        let kinds =
            peer_names.iter().filter(|name| !local.contains(*name)).filter_map(|name| parse_file_name(name));
        let (erased, stored): (BTreeSet<_>, BTreeSet<_>) =
            kinds.partition(|(_, kind)| kind.starts_with(ERASED_EXTENSION));
        for (key, kind) in &erased {
            let (offset, length) = parse_erased_range(kind).unwrap_or_default();
            let query = wire::RemittanceTextQuery {
                key: records::u128_to_wire(*key),
                of_loans: false,
                offset,
                length,
            };
            ignore_rejection(self.router.serve_texts_request(RemittanceTextsRequest::Erase(query)).await)?;
        }
        let is_erased = |key: u128| {
            erased.contains(&(key, ERASED_EXTENSION))
                || local.contains(&format!("{key:032x}.{ERASED_EXTENSION}"))
        };
        for (key, kind) in stored {
            if [PLAIN_TEXTS_FILE_EXTENSION, LOAN_TEXTS_FILE_EXTENSION].contains(&kind) && !is_erased(key) {
                ignore_rejection(self.copy_file_texts(key, kind == LOAN_TEXTS_FILE_EXTENSION).await)?;
            }
        }
        Ok(())
    }

    /// Copies a file's texts chunk by chunk.
    async fn copy_file_texts(&self, key: u128, has_loans: bool) -> Result<(), ServeError> {
        let mut offset = 0;
        loop {
            let length = CHUNK_BYTES_MAX as u64;
            let query = wire::RemittanceTextQuery {
                key: records::u128_to_wire(key),
                of_loans: false,
                offset,
                length,
            };
            let response = self
                .router
                .send_texts_request(self.node, self.address, &RemittanceTextsRequest::Read(query))
                .await?;
            let chunk: wire::RemittanceTextChunk = fen_base::peer_request::decode_message(response)?;
            // The peer has erased them in the meantime.
            if chunk.content.is_empty() {
                return Ok(());
            }
            offset += chunk.content.len() as u64;
            let is_last = offset >= chunk.size;
            self.router
                .serve_texts_request(RemittanceTextsRequest::Store(wire::RemittanceTextChunk {
                    has_loans,
                    ..chunk
                }))
                .await?;
            if is_last {
                return Ok(());
            }
        }
    }
}
