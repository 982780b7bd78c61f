//! Compares the indexes and totals of open transfers with a scan of all of them.

use super::*;
use crate::cross_shard_transfer::table::CrossShardTransfer;
use fen_book::AccountSlot;
use fen_ledger::Total;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn assert_summaries_match_scan(books: &ShardLedger) {
    let table = books.cross_shard_transfers();
    let all: Vec<CrossShardTransfer> = table.by_id().collect();
    let select = |is_selected: &dyn Fn(&CrossShardTransfer) -> bool| -> Vec<CrossShardTransfer> {
        all.iter().copied().filter(is_selected).collect()
    };
    let is_due = |open: &CrossShardTransfer| open.stage() != CrossShardStage::ReservedOnBothShards;
    assert_eq!(table.due_len(), select(&is_due).len());
    let mut totals: BTreeMap<LedgerCode, Total> = BTreeMap::new();
    for open in &all {
        let Transfer { debit_account_id: payer, credit_account_id: payee, amount, ledger, .. } =
            open.transfer;
        totals.entry(ledger).or_default().add(amount);
        let reservations = select(&|open| open.is_reservation() && open.transfer.credit_account_id == payee);
        assert_eq!(table.reservations_for(payee).collect::<Vec<_>>(), reservations);
        let mut due: Vec<CrossShardTransfer> = table.due_from_payers(&BTreeSet::from([payer])).collect();
        due.sort_unstable_by_key(|open| open.transfer.id);
        assert_eq!(due, select(&|open| is_due(open) && open.transfer.debit_account_id == payer));
    }
    assert_eq!(table.in_flight_totals(), totals);
    assert_accounts_list_their_pending_amounts(books);
}

/// The reservations and payments in flight that an account lists add up to its pending balances.
fn assert_accounts_list_their_pending_amounts(books: &ShardLedger) {
    let book = books.shard().book();
    for slot in 0..u32::try_from(book.accounts().len()).unwrap() {
        let account = book.accounts().get_copy(AccountSlot::new(slot));
        let listed = book.account_with_reservations(account.id).unwrap().pendings;
        let listed_total: u128 = listed.iter().map(|open| open.amount.get()).sum();
        assert_eq!(listed_total, account.debits_pending.get() + account.credits_pending.get());
    }
}
