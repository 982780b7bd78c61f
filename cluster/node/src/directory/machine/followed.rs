//! Replays the primary site's directory changes in a standby's directory. See `directory/site.rs`.
//!
//! **Invariant.** Replicated state is changed by the same rules as on the primary, so both are identical, and
//! each entry is applied once. Nodes and replicas are not replicated.

use super::{DirectoryMachine, newer_release_error};
use crate::directory::error::ChangeError;
use crate::directory::site::{PrimarySiteEntry, SiteChange};
use crate::directory::{DirectoryChange, SplitEvent};
use bytes::Bytes;
use data_encoding::HEXLOWER;
use fen_base::error::ServeError;
use fen_base::peer_request::CommandOutcome;
use fen_raft::EntryBatch;
use std::io;

impl DirectoryMachine {
    /// Applies the change if it carries entries replicated from the primary site.
    pub(super) fn apply_if_from_primary_site(
        &mut self,
        change: &DirectoryChange,
    ) -> io::Result<Option<CommandOutcome>> {
        let DirectoryChange::Site(site) = change else { return Ok(None) };
        let SiteChange::PrimaryEntriesReplicated {
            after_log_index,
            primary_log_indexes,
            replicated_log_time,
            entries,
        } = &**site
        else {
            return Ok(None);
        };
        let applied_index =
            self.cluster_directory.standby.as_ref().and_then(|standby| standby.primary_log_indexes.get(&0));
        if applied_index != Some(after_log_index) {
            return Ok(Some(Err(ServeError::conflict(format!(
                "the standby's directory is not at entry {after_log_index} of the primary's log"
            )))));
        }
        let standby = self.cluster_directory.standby.as_ref();
        if self.cluster_directory.records_replication_cut()
            && standby.is_some_and(|standby| !standby.expects_progress_to(*replicated_log_time))
        {
            return Ok(Some(Err(ChangeError::StaleReplicationState.to_serve_error())));
        }
        for PrimarySiteEntry { timestamp, body_hex } in entries {
            let body_hex = HEXLOWER.decode(body_hex.as_bytes()).map_err(newer_release_error)?;
            let entry_batch = EntryBatch { timestamp: *timestamp, body: body_hex.into() };
            if self.apply_if_registry_command(&entry_batch).transpose()?.is_some() {
                continue;
            }
            let change = DirectoryChange::decode(&entry_batch.body).map_err(newer_release_error)?;
            if let Some(event) = SplitEvent::from_change(&change) {
                if self.cluster_directory.has_balancer() {
                    self.cluster_directory.apply_primary_split_event(event);
                }
            } else if change.is_replicated_to_standby() {
                // A change that the primary rejected is rejected here too.
                let _rejected = self.apply_change_atomically(change);
            }
        }
        if let Some(standby) = &mut self.cluster_directory.standby {
            standby.primary_log_indexes.extend(primary_log_indexes);
            standby.replicated_log_time = standby.replicated_log_time.max(*replicated_log_time);
        }
        Ok(Some(Ok(Bytes::new())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{NodeEntry, SplitCopyOrigin, Standby};
    use fen_raft::{LogPosition, SnapshotMetadata};
    use fen_store::disk::MemoryDisk;
    use std::collections::BTreeMap;
    use std::path::Path;
    use std::sync::Arc;

    /// The log positions at a log time. Both shards have one entry per unit of time, and the directory is idle.
    fn cut_at(log_time: u64) -> BTreeMap<u32, u64> {
        [(0, 7), (1, log_time), (2, log_time)].into()
    }

    /// Returns the directory of a promoted standby that has reached log time 10.
    fn promoted_standby(behaviour_version: u16) -> DirectoryMachine {
        let (mut machine, _changes) =
            DirectoryMachine::open(Arc::new(MemoryDisk::new()), Path::new("d")).unwrap();
        let node = NodeEntry { peer_address: "h:1".into(), client_address: "h:2".into() };
        let directory = &mut machine.cluster_directory;
        directory
            .apply_change(DirectoryChange::Found { nodes: [(1, node)].into(), shards: 2, replicas: 0 })
            .unwrap();
        directory.behaviour_version = behaviour_version;
        directory.standby = Some(Standby::from_backup("north", "c0", "archive".into(), cut_at(10), 10));
        assert!(submit(
            &mut machine,
            SiteChange::Promote { by: None, at: 5, accept_data_loss: false, is_switchover: false }
        ));
        machine
    }

    /// Applies a change and returns whether it was accepted. The state is then reloaded, as after a restart.
    fn submit(machine: &mut DirectoryMachine, change: SiteChange) -> bool {
        let entry_batch = EntryBatch { timestamp: 1, body: DirectoryChange::Site(Box::new(change)).encode() };
        let position = LogPosition { term: 1, index: 1 };
        let outcome = machine.apply_entry(position, &entry_batch).unwrap();
        let stored = machine.encode_state(&SnapshotMetadata::default());
        machine.load(&stored).unwrap();
        outcome.is_ok()
    }

    fn start_round(until_log_time: u64) -> SiteChange {
        SiteChange::StartRound { until_log_time }
    }

    fn complete_round(log_time: u64) -> SiteChange {
        SiteChange::PrimaryEntriesReplicated {
            after_log_index: 7,
            primary_log_indexes: cut_at(log_time),
            replicated_log_time: log_time,
            entries: Vec::new(),
        }
    }

    fn end_replication(log_time: u64) -> SiteChange {
        SiteChange::EndReplication { primary_log_indexes: cut_at(log_time), abandoned_round_log_time: None }
    }

    /// Ends replication at log time 10.
    fn abandon_round(until_log_time: u64) -> SiteChange {
        SiteChange::EndReplication {
            primary_log_indexes: cut_at(10),
            abandoned_round_log_time: Some(until_log_time),
        }
    }

    fn resume_replication(log_time: u64) -> SiteChange {
        SiteChange::ResumeReplication { primary_log_indexes: cut_at(log_time) }
    }

    fn approve_data_loss() -> SiteChange {
        SiteChange::Promote { by: None, at: 6, accept_data_loss: true, is_switchover: false }
    }

    fn taken_over() -> SiteChange {
        SiteChange::TakenOver {
            change_feed_resume_cursor: String::new(),
            unconfirmed_fence_reason: String::new(),
            primary_stopped_log_time: None,
        }
    }

    fn takeover_log_time(machine: &DirectoryMachine) -> Option<u64> {
        machine.cluster_directory.site_takeover.as_ref().map(|takeover| takeover.replicated_log_time)
    }

    #[test]
    fn deposed_leader_cannot_end_replication_during_or_after_a_later_round() {
        let mut machine = promoted_standby(6);
        // The deposed leader has found all shards at log time 10. Its successor finds more in the archive.
        assert!(submit(&mut machine, start_round(20)));
        assert!(!submit(&mut machine, end_replication(10)), "some shards may be at 20");
        assert!(!submit(&mut machine, taken_over()));
        assert!(submit(&mut machine, complete_round(20)));
        assert!(!submit(&mut machine, end_replication(10)), "all shards are at 20");
        assert!(submit(&mut machine, end_replication(20)));
        assert!(submit(&mut machine, taken_over()));
        assert_eq!(takeover_log_time(&machine), Some(20));
    }

    #[test]
    fn no_leader_can_move_the_final_cut() {
        let mut machine = promoted_standby(6);
        assert!(submit(&mut machine, end_replication(10)));
        assert!(!submit(&mut machine, start_round(20)), "some shards may have stopped at 10");
        assert!(!submit(&mut machine, complete_round(20)));
        let copy = SplitCopyOrigin { new_shard: 2, parent_shard: 1, copied_parent_log_index: 10 };
        assert!(!submit(&mut machine, SiteChange::CopyShard { copy, local_parent_log_index: 3 }));
        assert!(submit(&mut machine, end_replication(10)), "the next leader resumes the takeover");
        assert!(submit(&mut machine, taken_over()));
        assert!(!submit(&mut machine, start_round(20)));
        assert_eq!(takeover_log_time(&machine), Some(10));
    }

    #[test]
    fn shorter_round_neither_completes_nor_reverts_a_longer_one() {
        let mut machine = promoted_standby(6);
        for change in [start_round(30), start_round(20), complete_round(20)] {
            assert!(submit(&mut machine, change));
        }
        assert!(!submit(&mut machine, end_replication(20)), "some shards may be at 30");
        assert!(submit(&mut machine, complete_round(30)));
        assert!(!submit(&mut machine, complete_round(20)));
        assert!(submit(&mut machine, end_replication(30)));
    }

    #[test]
    fn rounds_and_the_cut_must_be_recorded_only_from_behaviour_version_6() {
        for (behaviour_version, is_accepted) in [(5, true), (6, false)] {
            let mut machine = promoted_standby(behaviour_version);
            assert_eq!(submit(&mut machine, complete_round(20)), is_accepted);
            assert_eq!(submit(&mut machine, taken_over()), is_accepted);
        }
    }

    #[test]
    fn incomplete_round_is_abandoned_only_explicitly_and_with_approved_data_loss() {
        let mut machine = promoted_standby(6);
        assert!(submit(&mut machine, start_round(20)));
        assert!(!submit(&mut machine, abandon_round(20)), "data loss is not approved");
        assert!(submit(&mut machine, approve_data_loss()));
        assert!(!submit(&mut machine, end_replication(10)), "the sender has not seen the round");
        assert!(submit(&mut machine, start_round(30)));
        assert!(!submit(&mut machine, abandon_round(20)), "the sender has not seen the later round");
        assert!(submit(&mut machine, abandon_round(30)));
        assert!(!submit(&mut machine, start_round(30)));
        assert!(submit(&mut machine, abandon_round(30)), "the next leader resumes the takeover");
        assert!(submit(&mut machine, taken_over()));
        assert_eq!(takeover_log_time(&machine), Some(10));
    }

    #[test]
    fn abandoned_round_that_reaches_a_shard_can_still_be_completed() {
        let mut machine = promoted_standby(6);
        for change in [start_round(20), approve_data_loss(), abandon_round(20), resume_replication(10)] {
            assert!(submit(&mut machine, change));
        }
        assert!(!submit(&mut machine, taken_over()), "the cut is withdrawn");
        for change in [start_round(30), complete_round(30), end_replication(30)] {
            assert!(submit(&mut machine, change));
        }
        assert!(!submit(&mut machine, resume_replication(10)), "a delayed request");
        assert!(!submit(&mut machine, resume_replication(30)), "this cut has abandoned no round");
        assert!(submit(&mut machine, taken_over()));
        assert_eq!(takeover_log_time(&machine), Some(30));
    }
}
