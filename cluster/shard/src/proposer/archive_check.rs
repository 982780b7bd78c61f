//! Keeps a command out of the log while the archived history that it needs is unavailable.
//!
//! Replicas apply commands in order, so a command that waits for the archive pauses its shard. The leader therefore reads
//! the archived records that a client's command names before it proposes the command. If it cannot, only that request
//! fails.
//!
//! **Invariants.** The check decides no outcome: a command that passes it and still needs an unavailable segment waits in
//! the state machine. The error reports an unknown outcome, because the request may be the retry of a posted transfer. A
//! command that names no archived record never waits for the archive here.
//!
//! Not checked: the steps that other shards send, the timestamps of imported accounts, and records whose ids only the
//! ledger state knows.

use crate::ShardMachine;
use crate::command_subjects::iter_packed_records;
use crate::id_registrations::registrations_of_command;
use crate::kind;
use crate::slot_check::unwrap_command;
use crate::transaction::events_in_steps;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_book::id_homes::IdRegistration;
use fen_book::loan::command::LoanCommand;
use fen_book::{Command, ReferencedKeys, TransferId};
use fen_raft::{Executor, ReplicationGroup};
use fen_store::journal::Journal;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use zerocopy::IntoBytes;

/// The timeout for reading a command's archived records. Applying the command reads them again, so this also limits how
/// long a slow archive pauses the shard for one command.
const ARCHIVE_READ_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of a shard's checks that read the archive at once. A hung archive blocks a thread for each.
const ARCHIVE_READS_MAX: usize = 8;

/// See the module documentation.
pub(super) struct ArchiveCheck {
    journal: Arc<Journal>,
    executor: Executor,
    read_permits: Arc<Semaphore>,
}

impl ArchiveCheck {
    pub(super) fn new(journal: Arc<Journal>, executor: Executor) -> Self {
        Self { journal, executor, read_permits: Arc::new(Semaphore::new(ARCHIVE_READS_MAX)) }
    }

    /// Returns the keys of a command, unless none can be archived. It reads only memory, which is enough to rule out
    /// time-ordered ids.
    pub(super) fn keys_to_check(&self, command: &PackedCommand) -> Option<ReferencedKeys> {
        if !self.journal.has_archived_segments() {
            return None;
        }
        let may_be_archived = |ids: &[TransferId]| !ids.is_empty() && self.journal.may_have_archived_ids(ids);
        referenced_keys(command)
            .filter(|keys| may_be_archived(&keys.ids) || may_be_archived(&keys.pending_ids))
    }

    /// Returns an error if a command with these keys would wait for the archive.
    pub(super) async fn check_keys(
        &self,
        group: &ReplicationGroup<ShardMachine>,
        keys: ReferencedKeys,
    ) -> Result<(), ServeError> {
        let journal = self.journal.clone();
        let search_index =
            move || (journal.filter_archived_ids(&keys.ids), journal.filter_archived_ids(&keys.pending_ids));
        let candidates = self.executor.run_blocking(search_index).await;
        let (mut ids, mut pending_ids) = candidates.map_err(ServeError::internal)?;
        if !pending_ids.is_empty() {
            // The book holds open reservations in memory, however old they are.
            let without_open = move |machine: &mut ShardMachine| {
                pending_ids.retain(|id| machine.shard().book().pendings().get(*id).is_none());
                pending_ids
            };
            ids.extend(group.read_local(without_open).await?);
        }
        if ids.is_empty() {
            return Ok(());
        }
        let read = tokio::time::timeout(ARCHIVE_READ_TIMEOUT, self.read_archived_records(ids)).await;
        read.map_err(|_elapsed| archive_unavailable_error("the archive did not respond in time"))?
    }

    async fn read_archived_records(&self, ids: Vec<TransferId>) -> Result<(), ServeError> {
        let permit = self.read_permits.clone().acquire_owned().await.map_err(ServeError::internal)?;
        let journal = self.journal.clone();
        let read = move || {
            let result = journal.check_archive_available(&ids);
            // A read that has timed out still blocks its thread, so it keeps its permit until here.
            drop(permit);
            result
        };
        let result = self.executor.run_blocking(read).await.map_err(ServeError::internal)?;
        result.map_err(archive_unavailable_error)
    }
}

fn archive_unavailable_error(reason: impl std::fmt::Display) -> ServeError {
    ServeError::storage_failure(format!(
        "the request needs archived history that is unavailable; retry it later with the same ids: {reason}"
    ))
}

/// Returns the keys that a client's command refers to, or `None` for any other command.
fn referenced_keys(command: &PackedCommand) -> Option<ReferencedKeys> {
    let (number, body) = unwrap_command(command);
    if number == kind::REGISTER_IDS {
        let ids = iter_packed_records::<IdRegistration>(body).flat_map(|one| one.record_ids()).collect();
        return Some(ReferencedKeys { ids, ..ReferencedKeys::default() });
    }
    if number == kind::START_TRANSACTIONS {
        let (transfers, loan_events) = events_in_steps(body);
        let mut keys = ReferencedKeys::by(&Command::CreateTransfers(&transfers));
        keys.ids.extend(ReferencedKeys::by(&Command::Loans(&LoanCommand::Orders(loan_events).encode())).ids);
        return Some(keys);
    }
    let book_kind = if number == kind::RESERVE_ON_SOURCE { kind::CREATE_TRANSFERS } else { number };
    kind::body_layout(book_kind)?;
    let mut words = vec![0_u128; body.len().div_ceil(size_of::<u128>())];
    let aligned = &mut words.as_mut_bytes()[..body.len()];
    aligned.copy_from_slice(body);
    let mut keys = ReferencedKeys::by(&Command::decode(book_kind, aligned).ok()?);
    keys.ids.extend(registrations_of_command(number, body).iter().map(IdRegistration::marker_id));
    Some(keys)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cross_shard_transfer::steps;
    use crate::slot_check::wrap_command;
    use crate::testing::{customer_account_id, sample_bank_payment};
    use bytes::Bytes;
    use fen_book::TransferFlags;

    #[test]
    fn payments_are_checked_on_their_source_shard() {
        let payment = sample_bank_payment(3, customer_account_id(9), TransferFlags::NONE);
        let ids = |kind: u16, body: &[u8]| {
            // The body of a request may have any alignment.
            let body = Bytes::from([&[0_u8][..], body].concat()).slice(1..);
            referenced_keys(&PackedCommand { kind, body }).map(|keys| keys.ids)
        };
        let registration = IdRegistration::of_transfer(&payment);
        let with_marker = Some(vec![payment.id, registration.marker_id()]);
        assert_eq!(ids(kind::REGISTER_IDS, registration.as_bytes()), with_marker);
        let marked = steps::mark_cross_shard(&payment, 2);
        assert_eq!(ids(kind::CREATE_TRANSFERS, payment.as_bytes()), with_marker);
        assert_eq!(ids(kind::RESERVE_ON_SOURCE, marked.as_bytes()), with_marker);
        assert_eq!(ids(kind::APPLY_LEG_ON_TARGET, marked.as_bytes()), None);
        let command =
            PackedCommand { kind: kind::CREATE_TRANSFERS, body: Bytes::copy_from_slice(payment.as_bytes()) };
        let checked = wrap_command(command, Some(4_096));
        assert_eq!(ids(checked.kind, &checked.body), with_marker);
    }
}
