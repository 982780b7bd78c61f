//! Lists the accounts that an event uses, for the rule that a teller uses only customers' accounts and cash.

use super::moved::POST_OR_VOID;
use fen_book::agreement::command::AgreementOperation;
use fen_book::mark::uses_payments_account;
use fen_book::{AccountId, Transfer};

/// Returns the accounts of a payment or reservation. A post or void counts only with the payer of its reservation,
/// because the shard that decides it may not have the payee. A payment's head or reservation pays nothing to its payee.
pub fn of_transfer(transfer: &Transfer) -> impl Iterator<Item = AccountId> + use<> {
    let is_new = !transfer.flags.intersects(POST_OR_VOID);
    let payee = (!uses_payments_account(transfer)).then_some(transfer.credit_account_id);
    [Some(transfer.debit_account_id), payee].into_iter().flatten().filter(move |_| is_new)
}

/// Returns an agreement's account, the payee of its automatic transfers and the holders of its receivable.
pub fn of_agreement(order: &AgreementOperation) -> impl Iterator<Item = AccountId> {
    let assignment = order.act.receivable().and_then(|receivable| receivable.act.assignment());
    let holders = assignment.into_iter().flat_map(|assignment| [assignment.from, assignment.to]);
    std::iter::once(order.account_id).chain(order.act.automatic_transfer_payee()).chain(holders)
}
