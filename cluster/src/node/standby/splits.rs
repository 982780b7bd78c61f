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
pub(super) struct SplitConstraints {
    /// The latest log time that the round may include.
    pub(super) limit: Option<u64>,
    /// The copy of a parent shard that the standby has yet to make.
    pub(super) copy: Option<SplitCopyOrigin>,
    /// The new shard of the split whose outcome the standby is waiting for.
    pub(super) pending_child_shard: Option<u32>,
    /// Why the standby cannot get past `limit`.
    pub(super) blocker: Option<SplitReplicationBlocker>,
    /// For each new shard, the log time before which its own log changes nothing.
    pub(super) idle_until: BTreeMap<u32, u64>,
}

impl SplitConstraints {
    /// Derives the constraints from the entries that have been read but not applied. `abandoned` is the new shard
    /// of a split that the primary will never finish.
    pub(super) fn from_logs(
        directory: &Directory,
        logs: &BTreeMap<u32, ArchivedLogReader>,
        abandoned: Option<u32>,
    ) -> Self {
        let mut outlook = Self::default();
        let (Some(standby), Some(log)) = (&directory.standby, logs.get(&0)) else { return outlook };
        let (undecided, mut behaviour) = (directory.shard_of_pending_split(), directory.behaviour);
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
                        SplitReplicationBlocker::BeforeUpgrade,
                    );
                }
                Some(SplitEvent::Release { group, .. }) if group >= directory.next_shard_number() => {
                    outlook.limit_replication_to_time(time.max(standby.reached + 1));
                }
                Some(SplitEvent::Copied(copy)) => {
                    outlook.idle_until.entry(copy.group).or_insert(time);
                    if undecided == Some(copy.group) {
                        (outlook.copy, outlook.pending_child_shard) = (Some(copy), None);
                    }
                }
                Some(SplitEvent::Done(group)) if undecided == Some(group) => {
                    outlook.pending_child_shard = None;
                }
                Some(_) | None => {}
            }
        }
        if outlook.pending_child_shard.is_some() {
            outlook.limit_replication_to_time(standby.reached);
        }
        if let Some(copy) = outlook.copy {
            let mut parent = logs.get(&copy.parent).into_iter().flat_map(ArchivedLogReader::buffered_entries);
            if standby.places.get(&copy.parent).is_none_or(|position| *position > copy.at) {
                outlook.copy = None;
                outlook.block_replication_at_time(standby.reached, SplitReplicationBlocker::Abandoned);
            } else if let Some((time, _)) = parent.find(|(_, entry)| entry.position.index == copy.at) {
                // Stop all logs at the time of the parent's entry, so that the site is at a consistent cut for as
                // long as the copy takes.
                outlook.limit_replication_to_time(time.max(standby.reached + 1));
            }
        }
        outlook
    }

    fn limit_replication_to_time(&mut self, time: u64) {
        self.limit = Some(self.limit.map_or(time, |limit| limit.min(time)));
    }

    fn block_replication_at_time(&mut self, time: u64, blocker: SplitReplicationBlocker) {
        self.limit_replication_to_time(time);
        self.blocker.get_or_insert(blocker);
    }
}

/// Returns the behaviour version that a change activates, or 0.
fn activated_behaviour(change: &DirectoryChange) -> u16 {
    if let DirectoryChange::Asked { change, .. } = change {
        return activated_behaviour(change);
    }
    if let DirectoryChange::RaiseBehaviour { version } = change { *version } else { 0 }
}
