//! Restores the lending state that other shards rely on, by comparing their ledgers with the recovered one.
//!
//! - **Forwarding records.** Without its record, a loan of a healthy shard cannot be found, and its id can be used again.
//! - **Loan security.** The book calculates the messages that make both sides of guarantees, pledges and groups agree.
//! - **Product quotas.** A lost round may have given a recovered quota to other shards, so all quotas are revoked.

use crate::directory::Directory;
use fen_base::entry_batch::PackedCommand;
use fen_book::EVENTS_MAX;
use fen_book::agreement::command::{AGREEMENT_OPERATIONS_MAX, AgreementCommand, AgreementOperation};
use fen_raft::GroupId;
use fen_shard::books::ShardLedger;
use fen_shard::id_entries::{self, ForwardingRecordChange, IdEntry, IdPresence};
use fen_shard::kind;
use fen_shard::new_ids::OwningCustomer;

/// Collects the commands that restore a recovered ledger's lending state.
#[derive(Default)]
pub(super) struct LendingRecovery {
    missing_records: Vec<IdEntry<ForwardingRecordChange>>,
    security_messages: Vec<AgreementOperation>,
}

impl LendingRecovery {
    /// Compares the recovered ledger with another shard's, at the end of that shard's log.
    pub(super) fn compare(&mut self, directory: &Directory, recovered: &ShardLedger, survivor: &ShardLedger) {
        let lost_shard = GroupId(recovered.number());
        let unrecorded = survivor.served_object_ids(0, usize::MAX).filter(|object| {
            directory.home_shard_of(object.id) == lost_shard
                && (recovered.id_presence(*object).action_or_status == IdPresence::Absent
                    || recovered.id_records().conflicts_with(object))
        });
        self.missing_records.extend(
            unrecorded.map(|object| IdEntry::new(object, ForwardingRecordChange::RegisterExistingObject)),
        );
        let is_on_lost_shard =
            |account| directory.shard_of_owner(OwningCustomer::from_account(account)) == lost_shard;
        self.security_messages.extend(
            recovered.shard().book().security_recovery_messages(survivor.shard().book(), &is_on_lost_shard),
        );
    }

    pub(super) fn into_commands(self, recovered: &ShardLedger) -> Vec<PackedCommand> {
        let records = self.missing_records.chunks(EVENTS_MAX).map(|chunk| PackedCommand {
            kind: kind::CHANGE_FORWARDING_RECORDS,
            body: id_entries::encode(chunk),
        });
        let messages = self.security_messages.chunks(AGREEMENT_OPERATIONS_MAX).map(|chunk| PackedCommand {
            kind: kind::AGREEMENTS,
            body: AgreementCommand::Orders(chunk.to_vec()).encode().into(),
        });
        let freezes = recovered.lending_quotas().freeze_commands().map(|freeze| PackedCommand {
            kind: kind::LENDING_QUOTA,
            body: serde_json::to_vec(&freeze).expect("quota commands always serialise").into(),
        });
        records.chain(messages).chain(freezes).collect()
    }
}
