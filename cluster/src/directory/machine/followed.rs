//! Replays the primary site's directory changes in a standby's directory. See `directory/site.rs`.
//!
//! **Invariant.** Replicated state is changed by the same rules as on the primary, so both are identical, and
//! each entry is applied once. Nodes and replicas are not replicated.

use super::{DirectoryMachine, newer_release_error};
use crate::directory::site::{PrimarySiteEntry, SiteChange};
use crate::directory::{DirectoryChange, SplitEvent};
use data_encoding::HEXLOWER;
use fen_raft::{EntryBatch, MachineResponse};
use std::io;

impl DirectoryMachine {
    /// Applies the change if it carries entries replicated from the primary site.
    pub(super) fn apply_if_from_primary_site(
        &mut self,
        change: &DirectoryChange,
    ) -> io::Result<Option<MachineResponse>> {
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
            return Ok(Some(MachineResponse(
                format!("the standby's directory is not at entry {after_log_index} of the primary's log")
                    .into(),
            )));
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
        Ok(Some(MachineResponse::default()))
    }
}
