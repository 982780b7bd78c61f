//! Previews [transactions](fen_shard::transaction): the ordinary coordinator runs them against copies of their shards.
//!
//! **Invariant.** The effects are those of one book: each transfer appears once, from payer to payee.
//!
//! **Limit.** Every step is a query that repeats the shard's earlier steps on its current state. If that changes an
//! earlier result, the sides do not match, and the client is told to retry.

use super::Previewer;
use crate::as_cluster;
use bytes::Bytes;
use fen_api::preview::Preview;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_book::clearing::to_submitted_transfer;
use fen_book::home::Slot;
use fen_book::loan::command::LoanReply;
use fen_book::{Reply, Transfer, TransferFlags, TransferId};
use fen_ledger::Body;
use fen_raft::GroupId;
use fen_shard::books::preview::{decode_preview, preview_query};
use fen_shard::coordinator::{Shards, post_chains, post_loan_events};
use fen_shard::transaction::Transaction;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::Mutex;

/// The most commands that one shard gets. Events that depend on each other need two each.
const STEPS_MAX: usize = 256;
/// The most retries. They are for what the coordinator learns, such as a payee's code, and not for waiting.
const RETRIES_MAX: u32 = 4;

/// Copies of the shards, which exist only as the steps that each has been sent.
struct ShardCopies<'a> {
    previewer: &'a Previewer<'a>,
    command: &'a Body,
    /// Each shard's steps, and their effects.
    sent: Mutex<BTreeMap<GroupId, (Vec<Bytes>, Preview)>>,
    attempt_count: AtomicU64,
}

impl Shards for ShardCopies<'_> {
    async fn submit(&self, shard: u32, command: PackedCommand) -> Result<Bytes, ServeError> {
        let group = GroupId(shard);
        let mut steps = self.sent.lock().await.get(&group).map_or_default(|(steps, _)| steps.clone());
        if steps.len() == STEPS_MAX {
            let message = "too many of these events depend on each other across shards: preview fewer";
            return Err(ServeError::limit_exceeded(STEPS_MAX, message));
        }
        steps.push(command.body);
        let response = self.previewer.read(group, preview_query(self.command, &steps)).await?;
        let (effects, views) = decode_preview(&Body::Pulse, &response)?;
        self.sent.lock().await.insert(group, (steps, effects));
        Ok(views)
    }

    fn shard_of_slot(&self, slot: Slot) -> u32 {
        self.previewer.directory.shard_of_slot(slot).expect("a cluster with shards serves every slot").0
    }

    fn nonce(&self) -> u128 {
        self.attempt_count.fetch_add(1, Ordering::Relaxed).into()
    }

    fn pause(&self, earlier_pauses: u32) -> impl Future<Output = bool> + Send {
        std::future::ready(earlier_pauses < RETRIES_MAX)
    }
}

impl Previewer<'_> {
    /// Returns the reply to a command's transactions, and their effects on each shard.
    pub(super) async fn run_transactions(
        &self,
        command: &Body,
        transactions: &[Transaction],
    ) -> Result<(Reply, BTreeMap<GroupId, Preview>), ServeError> {
        let (sent, attempt_count) = (Mutex::default(), AtomicU64::new(0));
        let copies = ShardCopies { previewer: self, command, sent, attempt_count };
        // The coordinator would record on the caller that something was executed.
        let reply = if matches!(command, Body::Loans(_)) {
            let outcomes = as_cluster(Box::pin(post_loan_events(&copies, transactions))).await?;
            Reply::Loans(LoanReply::Orders(outcomes))
        } else {
            Reply::Transfers(as_cluster(Box::pin(post_chains(&copies, transactions))).await?)
        };
        Ok((reply, copies.sent.into_inner().into_iter().map(|(group, (_, part))| (group, part)).collect()))
    }
}

/// Merges the shards' postings in the order of the events with these ids. What an event causes follows it.
pub(super) fn merge_postings<'a>(
    event_ids: impl Iterator<Item = TransferId>,
    parts: impl Iterator<Item = &'a Preview>,
) -> Result<Vec<Transfer>, ServeError> {
    let indexes: BTreeMap<TransferId, usize> = event_ids.zip(0..).collect();
    let (mut merged, mut unmatched) = (Vec::new(), BTreeSet::new());
    for part in parts {
        let mut position = (0, 0);
        for record in &part.postings {
            position = indexes.get(&record.id).map_or((position.0, position.1 + 1), |index| (*index, 0));
            if record.flags.intersects(TransferFlags::CROSS_SHARD) && !unmatched.remove(&record.id) {
                unmatched.insert(record.id);
            }
            if !record.flags.contains(TransferFlags::FROM_OTHER_SHARD) {
                merged.push((position, to_submitted_transfer(record)));
            }
        }
    }
    if !unmatched.is_empty() {
        return Err(ServeError::Busy);
    }
    merged.sort_by_key(|(position, _)| *position);
    Ok(merged.into_iter().map(|(_, posting)| posting).collect())
}
