//! Decides how far a standby may advance while the primary splits a shard. See `directory/followed_split.rs`.
//!
//! The standby must copy the parent at exactly the entry at which the primary did, and the primary records that
//! entry only afterwards. So the standby stops where the parent is about to release its customers, until the
//! directory's log shows the copy or the end of the split. If the primary stops in between, the standby abandons
//! the split.

use super::error::SplitReplicationBlocker;
use super::source_log::ArchivedLogReader;
use crate::directory::{Directory, DirectoryChange, SplitCopyOrigin, SplitEvent};
use fen_book::Behaviour;
use std::collections::BTreeMap;

/// The constraints that the unapplied part of the directory's log puts on the next round.
#[derive(Default)]
pub(super) struct StandbySplitConstraints {
    /// The latest log time that the round may include.
    pub(super) log_time_max: Option<u64>,
    /// The copy of a parent shard that the standby has yet to make.
    pub(super) pending_shard_copy: Option<SplitCopyOrigin>,
    /// The new shard of the split whose outcome the standby is waiting for.
    pub(super) pending_child_shard: Option<u32>,
    /// Why the standby cannot get past `log_time_max`.
    pub(super) blocker: Option<SplitReplicationBlocker>,
    /// For each new shard, the log time before which its own log changes nothing.
    pub(super) new_shards_idle_until: BTreeMap<u32, u64>,
}

impl StandbySplitConstraints {
    /// Derives the constraints from the entries that have been read but not applied. `abandoned` is the new shard
    /// of a split that the primary will never finish.
    pub(super) fn from_logs(
        directory: &Directory,
        logs: &BTreeMap<u32, ArchivedLogReader>,
        abandoned: Option<u32>,
    ) -> Self {
        let mut outlook = Self::default();
        let (Some(standby), Some(log)) = (&directory.standby, logs.get(&0)) else { return outlook };
        let (undecided, mut behaviour) = (directory.shard_of_pending_split(), directory.behaviour_version);
        outlook.pending_child_shard = undecided.filter(|_| undecided != abandoned);
        for (time, entry) in log.buffered_entries() {
            let Some(Ok(change)) = entry.entry_batch().map(|batch| DirectoryChange::decode(&batch.body))
            else {
                continue;
            };
            behaviour = behaviour.max(activated_behaviour(&change));
            match SplitEvent::from_change(&change) {
                Some(SplitEvent::Requested) if !Behaviour::new(behaviour).balances_replicas() => {
                    outlook.block_replication_at_time(
                        time.saturating_sub(1),
                        SplitReplicationBlocker::ShardAddedBeforeUpgrade,
                    );
                }
                Some(SplitEvent::ParentReleasesSlots { group, .. })
                    if group >= directory.next_shard_number() =>
                {
                    outlook.limit_replication_to_time(time.max(standby.replicated_log_time + 1));
                }
                Some(SplitEvent::ParentCopied(copy)) => {
                    outlook.new_shards_idle_until.entry(copy.new_shard).or_insert(time);
                    if undecided == Some(copy.new_shard) {
                        (outlook.pending_shard_copy, outlook.pending_child_shard) = (Some(copy), None);
                    }
                }
                Some(SplitEvent::Done(group)) if undecided == Some(group) => {
                    outlook.pending_child_shard = None;
                }
                Some(_) | None => {}
            }
        }
        if outlook.pending_child_shard.is_some() {
            outlook.limit_replication_to_time(standby.replicated_log_time);
        }
        if let Some(copy) = outlook.pending_shard_copy {
            let mut parent =
                logs.get(&copy.parent_shard).into_iter().flat_map(ArchivedLogReader::buffered_entries);
            if standby
                .primary_log_indexes
                .get(&copy.parent_shard)
                .is_none_or(|position| *position > copy.copied_parent_log_index)
            {
                outlook.pending_shard_copy = None;
                outlook.block_replication_at_time(
                    standby.replicated_log_time,
                    SplitReplicationBlocker::AbandonedSplitCompleted,
                );
            } else if let Some((time, _)) =
                parent.find(|(_, entry)| entry.position.index == copy.copied_parent_log_index)
            {
                // Stop all logs at the time of the parent's entry, so that the site is at a consistent cut for as
                // long as the copy takes.
                outlook.limit_replication_to_time(time.max(standby.replicated_log_time + 1));
            }
        }
        outlook
    }

    fn limit_replication_to_time(&mut self, time: u64) {
        self.log_time_max = Some(self.log_time_max.map_or(time, |limit| limit.min(time)));
    }

    fn block_replication_at_time(&mut self, time: u64, blocker: SplitReplicationBlocker) {
        self.limit_replication_to_time(time);
        self.blocker.get_or_insert(blocker);
    }
}

/// Returns the behaviour version that a change activates, or 0.
fn activated_behaviour(change: &DirectoryChange) -> u16 {
    if let DirectoryChange::WithCaller { change, .. } = change {
        return activated_behaviour(change);
    }
    if let DirectoryChange::RaiseBehaviour { version } = change { *version } else { 0 }
}
