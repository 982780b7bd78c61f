//! A shadow book for each shard, which replays the shard's log from an empty state on a fault-free disk.
//!
//! **Invariant.** The shadow book matches every inspected replica at the same log position, which shows that
//! checkpoints, snapshots, restarts and repairs changed nothing. The shadow book of a shard created by a
//! split starts from its parent's, at the command after which the copy was made.

use super::ReplicaDigests;
use super::grants::PaymentGrantChecker;
use crate::log_recorder::{LogRecorder, ShardLog};
use crate::rng::Rng;
use bytes::Bytes;
use fen_book::BusinessDate;
use fen_cluster::entry_batch;
use fen_cluster::log_time::LogPrefixScanner;
use fen_cluster::shard::books::ShardLedger;
use fen_cluster::shard::cross_shard_transfer::table::CrossShardTable;
use fen_cluster::shard::kind;
use fen_cluster::shard::shard_dir::ShardDir;
use fen_cluster::shard::slot_check::unwrap_command;
use fen_ledger::shard::Shard;
use fen_net::{INITIAL_BEHAVIOUR, ReleaseVersions};
use fen_raft::EntryBatch;
use fen_store::disk::MemoryDisk;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError};
use zerocopy::IntoBytes;

/// A command from a shard's log, with the shadow book's response.
#[derive(Clone, Debug)]
pub struct AppliedCommand {
    /// The command kind number.
    pub kind: u16,
    /// The command's records.
    pub body: Bytes,
    /// The response, as encoded for a client.
    pub response: Bytes,
}

/// The result of replaying a shard's log.
pub struct ReplayedLog {
    /// The commands in the log.
    pub commands: Vec<AppliedCommand>,
    /// The business date at the end of the log.
    pub final_business_date: Option<BusinessDate>,
}

impl LogRecorder {
    /// Replays a shard's log on the shadow book and returns its responses.
    pub fn replay_shard_log(&self, shard: u32, digests: &ReplicaDigests) -> ReplayedLog {
        let logs = self.logs_by_shard.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut book, mut commands, mut compared) = (self.initial_state(&logs, shard), Vec::new(), 0);
        let mut grants = PaymentGrantChecker::default();
        for (index, (_, entry_batch)) in logs.get(&shard).into_iter().flatten() {
            if let Err(fault) = apply(&mut book, entry_batch, &mut commands, &mut grants) {
                self.trace.record_failure(&format!(
                    "shard {shard}: the shadow book failed to apply entry {index}: {fault}"
                ));
                break;
            }
            let shard_book = book.shard();
            if let Some(seen) = digests.digest_and_clock_at(shard, shard_book.applied().get()) {
                compared += 1;
                if seen != (shard_book.digest(), shard_book.book().clock().get()) {
                    self.trace.record_failure(&format!(
                        "shard {shard} after entry {index}: the replicas differ from a replay of \
                         their log"
                    ));
                    break;
                }
            }
        }
        for violation in &grants.violations {
            self.trace.record_failure(&format!("shard {shard}: {violation}"));
        }
        if grants.rejected_command_count > 0 {
            self.trace.record_coverage("command denied by the grants in the shard's log");
        }
        if compared == 0 && !commands.is_empty() {
            self.trace.record_failure(&format!(
                "shard {shard}: no inspected replica is at a position reached by replaying its log"
            ));
        }
        for _pulse in commands.iter().filter(|command| command.kind == kind::PULSE) {
            self.trace.record_coverage("pulse advanced the clock");
        }
        ReplayedLog { commands, final_business_date: book.shard().book().loans().business_date() }
    }

    /// Rebuilds the ledgers of all shards at a random point in the run from their logs alone, as
    /// `fen cluster restore --until` does.
    pub fn restore_at_random_time(&self, rng: &mut Rng) -> Vec<ShardLedger> {
        let logs = self.logs_by_shard.lock().unwrap_or_else(PoisonError::into_inner);
        let entries = || logs.values().flat_map(|log| log.values());
        let times: Vec<u64> =
            entries().map(|(_, entry_batch)| entry_batch::entry_batch_log_time(&entry_batch.body)).collect();
        let until = times.get(rng.random_index(times.len().max(1))).copied().unwrap_or_default();
        let restore_shard = |shard: u32| {
            let (mut book, mut cut) = (self.initial_state(&logs, shard), LogPrefixScanner::new(until, 0));
            for (index, (_, entry_batch)) in logs.get(&shard).into_iter().flatten() {
                if !cut.next_entry_is_within_cut(entry_batch::entry_batch_log_time(&entry_batch.body)) {
                    break;
                }
                if let Err(fault) =
                    apply(&mut book, entry_batch, &mut Vec::new(), &mut PaymentGrantChecker::default())
                {
                    self.trace.record_failure(&format!("shard {shard}: archived entry {index}: {fault}"));
                    break;
                }
            }
            book
        };
        let last = logs.keys().next_back().copied().unwrap_or_default();
        (1..=last).map(restore_shard).collect()
    }

    /// Returns the state to which a shard's log was first applied: empty, or a copy of its parent.
    fn initial_state(&self, logs: &BTreeMap<u32, ShardLog>, shard: u32) -> ShardLedger {
        let copied =
            self.split_origin_by_shard.lock().unwrap_or_else(PoisonError::into_inner).get(&shard).copied();
        let Some(((parent, _), applied)) = copied else { return empty_ledger(shard) };
        let (mut book, mut has_released) = (self.initial_state(logs, parent), false);
        for (_, entry_batch) in logs.get(&parent).into_iter().flatten().map(|(_, entry)| entry) {
            // Not every command is counted: the one that releases customers to the new shard may not be.
            if has_released && book.shard().applied().get() >= applied {
                break;
            }
            let mut replayed = Vec::new();
            if apply(&mut book, entry_batch, &mut replayed, &mut PaymentGrantChecker::default()).is_err() {
                break;
            }
            has_released |= replayed.iter().any(|replayed| {
                // The body starts with the new shard's number. An earlier split may have been abandoned.
                replayed.kind == kind::SPLIT_RELEASE_SLOTS && replayed.body.starts_with(&shard.to_le_bytes())
            });
        }
        if book.shard().applied().get() != applied {
            self.trace.record_failure(&format!(
                "shard {shard}: its parent never reached the state from which it was copied"
            ));
        }
        book.into_copy_for_shard(shard)
    }
}

/// Applies an entry batch and records the responses.
fn apply(
    book: &mut ShardLedger,
    entry_batch: &EntryBatch,
    commands: &mut Vec<AppliedCommand>,
    grants: &mut PaymentGrantChecker,
) -> std::io::Result<()> {
    for command in entry_batch::unpack_entry_batch(entry_batch.body.clone()).unwrap_or_default() {
        let bytes = command.body.len();
        let mut aligned = vec![0_u128; bytes.div_ceil(size_of::<u128>())];
        let body = &mut aligned.as_mut_bytes()[..bytes];
        body.copy_from_slice(&command.body);
        let outcome = book.apply(entry_batch.timestamp, command.kind, body)?;
        let (kind, body) = unwrap_command(&command);
        grants.read(kind, body, &outcome);
        // Skip commands that were rejected as a whole, for example because they reached the wrong shard.
        if let Ok(response) = outcome {
            commands.push(AppliedCommand { kind, body: command.body.slice_ref(body), response });
        }
    }
    Ok(())
}

/// Creates an empty ledger.
fn empty_ledger(shard: u32) -> ShardLedger {
    let shard_dir = ShardDir::open(Arc::new(MemoryDisk::new()), PathBuf::from("second"));
    let opened = shard_dir.and_then(|shard_dir| {
        let store = shard_dir.open_checkpoint_store()?;
        Shard::restore(&store, Arc::new(shard_dir.open_journal()?)).map_err(std::io::Error::other)
    });
    let shard_book = opened.expect("opening an empty in-memory disk succeeds");
    let books = ShardLedger::new(shard, shard_book, CrossShardTable::default(), None);
    books
        .with_behaviour(INITIAL_BEHAVIOUR, ReleaseVersions::NEXT_RELEASE.behaviour_version_max)
        .expect("the release supports the initial behaviour version")
}
