//! The cross-shard balances in a shard's snapshot, recorded when its checkpoint starts. They are used to
//! check the snapshots of several shards against each other (`balance.rs`).

use crate::books::ShardLedger;
use crate::cross_shard_transfer::table::{CrossShardStage, CrossShardTransfer};
use fen_api::{records, wire};
use fen_book::clearing::{Step, clearing_account, is_clearing, step_id};
use fen_book::{AccountSlot, Amount};

/// The positions (`AccountSlot`) of a shard's clearing accounts in its account table. Accounts are only appended to
/// that table, so each position is scanned only once.
#[derive(Default)]
pub(crate) struct ClearingAccountIndex {
    scanned_account_count: u32,
    account_table_positions: Vec<AccountSlot>,
}

impl ClearingAccountIndex {
    /// Scans the accounts opened since the last call.
    pub(crate) fn update(&mut self, books: &ShardLedger) {
        let accounts = books.shard().book().accounts();
        let count = u32::try_from(accounts.len()).unwrap_or(u32::MAX);
        let opened = (self.scanned_account_count..count).map(AccountSlot::new);
        self.account_table_positions.extend(opened.filter(|slot| is_clearing(accounts.get_copy(*slot).id)));
        self.scanned_account_count = count;
    }

    /// Returns the ledger's clearing balances and open cross-shard steps.
    pub(crate) fn build_snapshot_cut(&self, books: &ShardLedger) -> wire::ClearingSnapshot {
        let accounts = books.shard().book().accounts();
        let part = |slot: &AccountSlot| records::encode_account(&books.account_view(*accounts.get(*slot)));
        let mut due: Vec<CrossShardTransfer> =
            books.cross_shard_transfers().due_after(0).map(|(_, open)| open).collect();
        due.sort_unstable_by_key(|open| open.transfer.id);
        let transfers = due.iter().filter_map(|transfer| in_flight_cut_step(transfer, books.number()));
        let claimed = books.claims().transactions().flat_map(|claim| &claim.events);
        let claims = claimed.filter(|event| event.side(books.number()).is_some()).filter_map(|event| {
            let account = records::u128_to_wire(event.clearing_account()?.get());
            let record = records::u128_to_wire(event.transfer.id.get());
            Some(wire::InFlightTransferStep { account, record, posted: None, leg: record })
        });
        wire::ClearingSnapshot {
            // The clock is at least 1, because zero means that no data is reported.
            clock: books.shard().book().clock().get().max(1),
            accounts: self.account_table_positions.iter().map(part).collect(),
            steps: transfers.chain(claims).collect(),
        }
    }
}

/// Returns the step that the other shard may already have taken, if it moves money.
fn in_flight_cut_step(transfer: &CrossShardTransfer, local_shard: u32) -> Option<wire::InFlightTransferStep> {
    let requested = &transfer.transfer;
    let account =
        clearing_account(transfer.source_shard(local_shard), transfer.target_shard, requested.ledger)?;
    let account = records::u128_to_wire(account.get());
    if transfer.has_one_record() {
        let record = records::u128_to_wire(requested.id.get());
        return Some(wire::InFlightTransferStep { account, record, posted: None, leg: record });
    }
    let (step, posted) = match transfer.stage() {
        CrossShardStage::AwaitingTargetDecision if !transfer.is_reservation() => (Step::Leg, None),
        CrossShardStage::Posting => (Step::LegEnd, Some(transfer.posted_amount_or_initiator)),
        CrossShardStage::AwaitingTargetDecision
        | CrossShardStage::ReservedOnBothShards
        | CrossShardStage::Voiding => return None,
    };
    Some(wire::InFlightTransferStep {
        account,
        record: records::u128_to_wire(step_id(requested.id, step).get()),
        posted: posted.and_then(|amount: Amount| records::u128_to_wire(amount.get())),
        leg: records::u128_to_wire(step_id(requested.id, Step::Leg).get()),
    })
}
