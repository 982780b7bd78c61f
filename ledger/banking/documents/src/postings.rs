//! Joins the postings of a loan event, which has one for each component, into the payment that the customer made
//! or received.

use fen_book::{AccountId, Amount, Transfer, TransferFlags};
use fen_ledger::{StatementLine, loan_posting};

/// Returns whether `next` continues the loan event of `previous` on the same side of an account. An event's
/// postings are one linked chain, in which those of the customer's account are consecutive.
fn is_same_loan_event(account: AccountId, previous: &Transfer, next: &Transfer) -> bool {
    loan_posting(previous).is_some()
        && previous.flags.contains(TransferFlags::LINKED)
        && previous.timestamp.get().checked_add(1) == Some(next.timestamp.get())
        && (previous.code, previous.user_data_128) == (next.code, next.user_data_128)
        && (previous.debit_account_id == account) == (next.debit_account_id == account)
}

/// Returns one line for each payment on an account. The line of a loan event is that of its first posting, with
/// the total amount and the balances after the last one.
pub(crate) fn merge_loan_event_lines(account: AccountId, lines: &[StatementLine]) -> Vec<StatementLine> {
    let events =
        lines.chunk_by(|previous, next| is_same_loan_event(account, &previous.transfer, &next.transfer));
    let join = |postings: &[StatementLine]| {
        let (first, last) = (postings.first()?, postings.last()?);
        let total = postings.iter().fold(0_u128, |sum, line| sum.saturating_add(line.transfer.amount.get()));
        let transfer = Transfer { amount: Amount::new(total), ..first.transfer };
        Some(StatementLine { transfer, balances: last.balances, ..*first })
    };
    events.filter_map(join).collect()
}
