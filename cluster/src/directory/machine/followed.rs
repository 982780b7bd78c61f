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
        let SiteChange::Followed { after, places, reached, entries } = &**site else { return Ok(None) };
        let applied_index = self.directory.standby.as_ref().and_then(|standby| standby.places.get(&0));
        if applied_index != Some(after) {
            return Ok(Some(MachineResponse(
                format!("the standby's directory is not at entry {after} of the primary's log").into(),
            )));
        }
        for PrimarySiteEntry { stamp: timestamp, body } in entries {
            let body = HEXLOWER.decode(body.as_bytes()).map_err(newer_release_error)?;
            let entry_batch = EntryBatch { timestamp: *timestamp, body: body.into() };
            if self.apply_if_registry_command(&entry_batch).transpose()?.is_some() {
                continue;
            }
            let change = DirectoryChange::decode(&entry_batch.body).map_err(newer_release_error)?;
            if let Some(event) = SplitEvent::from_change(&change) {
                if self.directory.has_balancer() {
                    self.directory.apply_primary_split_event(event);
                }
            } else if change.is_replicated_to_standby() {
                // A change that the primary rejected is rejected here too.
                let _rejected = self.apply_change_atomically(change);
            }
        }
        if let Some(standby) = &mut self.directory.standby {
            standby.places.extend(places);
            standby.reached = standby.reached.max(*reached);
        }
        Ok(Some(MachineResponse::default()))
    }
}
