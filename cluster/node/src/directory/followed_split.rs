//! Reproduces a shard split from the logs, on a standby or in a point-in-time restore.
//!
//! A new shard starts as a copy of its parent after one entry of the parent's log. The directory's log records
//! that entry before the new shard takes over, so a reader can make the same copy and then apply the new
//! shard's own log.
//!
//! ```text
//! the directory's log    a standby's directory
//! release                has the split as aborted: if the site takes over now, the parent resumes
//! copied                 (already has it as active: the follower made the copy when the parent reached that entry)
//! open                   moves the slots
//! done                   forgets the split
//! ```
//! A standby takes only these facts from the primary. They hold whether or not the primary's directory accepted
//! the entry, and the standby chooses its own nodes.

use super::error::ChangeError;
use super::{Directory, DirectoryChange, ShardEntry, ShardSplit, SplitChange, SplitCopyOrigin, SplitOutcome};
use fen_raft::GroupId;

/// The index of the entry in a new shard's log that represents the copy of its parent. The shard's own entries follow.
pub(crate) const SHARD_COPY_LOG_INDEX: u64 = 1;

/// A step of a split, as the directory's log records it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SplitEvent {
    Requested,
    ParentReleasesSlots { group: u32, parent: u32 },
    ParentCopied(SplitCopyOrigin),
    NewShardOpened(u32),
    Done(u32),
}

impl SplitEvent {
    pub(crate) fn from_change(change: &DirectoryChange) -> Option<Self> {
        if let DirectoryChange::WithCaller { change, .. } = change {
            return Self::from_change(change);
        }
        if let DirectoryChange::Split { group, change } = change {
            return match *change {
                SplitChange::Release { parent } => Some(Self::ParentReleasesSlots { group: *group, parent }),
                SplitChange::Copied { parent, copied_parent_log_index } => {
                    Some(Self::ParentCopied(SplitCopyOrigin {
                        new_shard: *group,
                        parent_shard: parent,
                        copied_parent_log_index,
                    }))
                }
                SplitChange::Cancel | SplitChange::Restart { .. } => None,
            };
        }
        if let DirectoryChange::OpenNewShard { group } = change {
            return Some(Self::NewShardOpened(*group));
        }
        if let DirectoryChange::SplitDone { group } = change {
            return Some(Self::Done(*group));
        }
        matches!(change, DirectoryChange::AddShard { .. }).then_some(Self::Requested)
    }
}

impl Directory {
    /// On a standby: applies a step of the primary's split.
    pub(super) fn apply_primary_split_event(&mut self, event: SplitEvent) {
        match event {
            SplitEvent::ParentReleasesSlots { group, parent } if group >= self.next_shard_number() => {
                self.begin_replicated_split(group, parent);
            }
            SplitEvent::NewShardOpened(group) => self.activate_split_shard(group),
            SplitEvent::Done(group) => {
                self.split_in_progress
                    .take_if(|split| split.outcome.is_some() && split.new_shard.group == group);
                self.highest_aborted_shard = self.highest_aborted_shard.max(group);
            }
            SplitEvent::Requested | SplitEvent::ParentReleasesSlots { .. } | SplitEvent::ParentCopied(_) => {}
        }
    }

    fn begin_replicated_split(&mut self, group: u32, parent_shard: u32) {
        let new_shard = ShardEntry { is_copied_from_parent: true, ..ShardEntry::new(group, Vec::new()) };
        self.split_in_progress = Some(ShardSplit {
            new_shard,
            parent_shard,
            moving_slots: self.slots_to_split_off(parent_shard),
            is_slot_release_requested: true,
            parent_release_log_index: None,
            is_fully_replicated: false,
            copied_parent_log_index: None,
            outcome: Some(SplitOutcome::Aborted),
            retry_on_nodes: Vec::new(),
        });
        self.highest_aborted_shard = group;
    }

    /// On a standby: returns the shard of a split whose outcome the standby has not applied yet.
    pub(crate) fn shard_of_pending_split(&self) -> Option<u32> {
        let split =
            self.split_in_progress.as_ref().filter(|split| split.outcome == Some(SplitOutcome::Aborted))?;
        Some(split.new_shard.group)
    }

    /// On a standby: makes the nodes of the parent shard copy its ledger. The copy must match entry `copy.at`
    /// of the primary's log, which the parent reaches at entry `own_index` of its log on this site.
    pub(super) fn start_standby_shard_copy(
        &mut self,
        copy: SplitCopyOrigin,
        own_index: u64,
    ) -> Result<(), ChangeError> {
        if self.shard_entry(GroupId(copy.new_shard)).is_some() {
            return Ok(());
        }
        let nodes = self.shard_entry(GroupId(copy.parent_shard)).map(|parent| parent.desired_voters.clone());
        let split = self.split_in_progress.as_mut().filter(|split| split.new_shard.group == copy.new_shard);
        let (Some(standby), Some(split), Some(nodes)) = (&mut self.standby, split, nodes) else {
            return Err(ChangeError::SplitUnknownToStandby { group: copy.new_shard });
        };
        (split.new_shard.bootstrap_nodes, split.new_shard.replica_nodes, split.new_shard.desired_voters) =
            (nodes.clone(), nodes.clone(), nodes);
        (split.parent_release_log_index, split.copied_parent_log_index, split.outcome) =
            (Some(own_index), Some(copy.copied_parent_log_index), None);
        standby.primary_log_indexes.insert(copy.new_shard, SHARD_COPY_LOG_INDEX);
        Ok(())
    }

    /// In a point-in-time restore: aborts a split whose new shard cannot have taken over yet. Returns `false` if the
    /// split in progress can be neither aborted nor reproduced.
    pub(super) fn try_abort_split_for_restore(&mut self) -> bool {
        let unrecorded = self
            .split_in_progress
            .as_mut()
            .filter(|split| split.outcome.is_none() && split.copied_parent_log_index.is_none());
        let Some(split) = unrecorded else { return true };
        // Before behaviour version 6, the directory did not record the copy, so the new shard may already have
        // taken over.
        if split.is_fully_replicated && !split.is_slot_release_requested {
            return false;
        }
        (split.outcome, self.highest_aborted_shard) = (Some(SplitOutcome::Aborted), split.new_shard.group);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{NodeEntry, Standby};

    fn sample_directory(nodes: std::ops::RangeInclusive<u64>) -> Directory {
        let entry =
            |node| NodeEntry { peer_address: format!("p:{node}"), client_address: format!("c:{node}") };
        let nodes = nodes.map(|node| (node, entry(node))).collect();
        let mut directory = Directory::default();
        directory.apply_change(DirectoryChange::Found { nodes, shards: 2, replicas: 0 }).unwrap();
        directory
    }

    #[test]
    fn a_standby_on_other_nodes_ends_with_the_primarys_slots() {
        let (mut primary, mut standby) = (sample_directory(1..=4), sample_directory(7..=9));
        standby.standby = Some(Standby::from_backup("north", "c0", "archive".into(), [(0, 1)].into(), 1));
        let split = |group, change| DirectoryChange::Split { group, change };
        let log = [
            DirectoryChange::AddShard { group: 3, nodes: vec![4, 1], from: 2 },
            split(3, SplitChange::Release { parent: 2 }),
            split(3, SplitChange::Restart { nodes: vec![1, 2] }),
            DirectoryChange::SplitDone { group: 3 },
            split(3, SplitChange::Release { parent: 2 }),
            split(4, SplitChange::Release { parent: 2 }),
            DirectoryChange::NewShardReplicasReady { group: 4 },
            split(4, SplitChange::Copied { parent: 2, copied_parent_log_index: 70 }),
            DirectoryChange::OpenNewShard { group: 4 },
            DirectoryChange::SplitDone { group: 4 },
        ];
        let mut undecided = Vec::new();
        for change in log {
            let event = SplitEvent::from_change(&change);
            let _rejected = primary.apply_change(change);
            if let Some(SplitEvent::ParentCopied(copy)) = event {
                standby.start_standby_shard_copy(copy, 90).unwrap();
            }
            if let Some(event) = event {
                standby.apply_primary_split_event(event);
            }
            undecided.push(standby.shard_of_pending_split().unwrap_or(0));
        }
        assert_eq!(undecided, [0, 3, 3, 0, 0, 4, 4, 0, 0, 0]);
        assert_eq!(
            (&standby.slot_ranges, standby.next_shard_number(), &standby.split_in_progress),
            (&primary.slot_ranges, 5, &None)
        );
        assert_eq!(standby.shards[2].desired_voters, standby.shards[1].desired_voters);
    }
}
