//! Registers the ids of a request on their home shards before it is submitted, so that no id is used on two shards. The
//! rules are in [`fen_book::id_homes`].
//!
//! An id needs no registration if its event runs on its home's shard, unless a split is moving the home: the new shard's
//! copy of the history could then miss the event.

use super::{CallContext, Gateway, malformed_response};
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_book::home::transfer_id_home;
use fen_book::id_homes::{IdOwner, IdRegistration};
use fen_node::directory::Directory;
use fen_raft::GroupId;
use fen_shard::command_subjects::iter_packed_records;
use fen_shard::id_registrations::registrations_of_command;
use fen_shard::kind;
use futures_util::future::try_join_all;
use std::collections::BTreeMap;
use zerocopy::IntoBytes;

/// Registrations by their recipient, each with the shard on which its event runs.
type RegistrationsByShard = BTreeMap<GroupId, Vec<(IdRegistration, GroupId)>>;

/// Returns the registrations that the parts of a request need.
fn needed_registrations(
    directory: &Directory,
    kind_number: u16,
    parts: &[(GroupId, &[u8])],
) -> RegistrationsByShard {
    let mut needed = RegistrationsByShard::new();
    for (group, body) in parts {
        for registration in registrations_of_command(kind_number, body) {
            let shard = registration.owner.slot().and_then(|slot| directory.shard_of_slot(slot));
            let (shard, home_slot) = (shard.unwrap_or(*group), transfer_id_home(registration.id));
            let home = directory.shard_of_slot(home_slot).unwrap_or(shard);
            // A shard can replace the `pending_id` of a post or void, which its own marker would then reject. Those cannot
            // pay twice in any case.
            let is_lending = matches!(kind_number, kind::LOANS | kind::AGREEMENTS);
            let may_be_separated = directory.is_slot_moving(home_slot)
                && registration.owner.slot().map_or(is_lending, |slot| slot != home_slot);
            if home != shard || may_be_separated {
                needed.entry(home).or_default().push((registration, shard));
            }
        }
    }
    needed
}

impl Gateway {
    /// Registers the ids of a request that is about to be submitted in these parts, and that
    /// [`Self::authorise_sub_batches`] has permitted. An event whose id has another owner is then rejected by its shard.
    pub(super) async fn register_ids(
        &self,
        kind_number: u16,
        parts: Vec<(GroupId, &[u8])>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let directory = self.directory();
        if !self.node_context.registers_ids || directory.all_shard_entries().nth(1).is_none() {
            return Ok(());
        }
        let needed = needed_registrations(&directory, kind_number, &parts);
        if needed.is_empty() {
            return Ok(());
        }
        // A single part is otherwise left to its shard, which would deny it only after the ids are bound.
        if parts.len() == 1 {
            Box::pin(self.authorise_on_shards(kind_number, parts, call)).await?;
        }
        let copies = self.send_registrations(needed, call).await?;
        self.send_registrations(copies, call).await.map(drop)
    }

    /// Sends one command to each shard. Returns the copies for the shards whose events have lost their ids.
    async fn send_registrations(
        &self,
        by_shard: RegistrationsByShard,
        call: &CallContext,
    ) -> Result<RegistrationsByShard, ServeError> {
        let mut commands = Vec::with_capacity(by_shard.len());
        for (group, events) in &by_shard {
            let registrations: Vec<IdRegistration> = events.iter().map(|event| event.0).collect();
            let body = Bytes::copy_from_slice(registrations.as_bytes());
            commands.push(self.router().submit_as_internal_caller(
                *group,
                kind::REGISTER_IDS,
                body,
                call.deadline,
            ));
        }
        let responses =
            try_join_all(commands).await.map_err(|error| error.in_remote_step("cannot register an id"))?;
        let mut copies = RegistrationsByShard::new();
        for (events, response) in by_shard.into_values().zip(responses) {
            if response.len() != events.len() * size_of::<IdOwner>() {
                return Err(malformed_response());
            }
            for ((registration, shard), owner) in
                events.into_iter().zip(iter_packed_records::<IdOwner>(&response))
            {
                if owner != registration.owner {
                    copies.entry(shard).or_default().push((registration.to_copy(owner), shard));
                }
            }
        }
        Ok(copies)
    }
}
