//! Account and loan statements in JSON.

use crate::reply::{BalancesResponse, TransferResponse, to_json};
use crate::responses::{Date, Id, ToResponse as _, responses};
use fen_book::{AccountId, Amount, Balances, Transfer, TransferFlags};
use fen_ledger::loan_postings::loan_statement_entry;
use fen_ledger::{EntryKind, LoanNumber, Statement, StatementLine};

responses! {
    /// An entry on an account.
    struct StatementRow {
        /// The entry's position in its shard's journal
        record: u64,
        booked_on: Date,
        value_on: Date,
        /// The operation that made the entry
        kind: String as EntryKind,
        /// Only a posted entry changes the balance
        state: String as EntryState,
        /// Positive if the account is credited, negative if it is debited
        amount: String as signed_money,
        /// Posted credits minus posted debits after the entry
        balance: String as signed_money,
        /// The balance minus reserved debits. It ignores holds and the overdraft limit
        available: String as signed_money,
        counterparty_account_id: Id,
        /// The name of the other account's customer, with `details`
        counterparty: Option<String> [default, skip_serializing_if = "Option::is_none"],
        /// The payment's description, with `details`
        description: Option<String> [default, skip_serializing_if = "Option::is_none"],
        /// What has become of a reserved entry, with `details`
        reservation: Option<String> as ReservationState [default, skip_serializing_if = "Option::is_none"],
        transfer: TransferResponse,
        /// The balances after the entry
        balances: Option<BalancesResponse>,
        /// The requester and the approver, present only on request; null if they were not recorded
        asked_by: Option<Option<String>> [default, skip_serializing_if = "Option::is_none"],
    }

    /// A page of an account's statement.
    struct StatementResponse {
        account_id: Id,
        ledger: u32,
        code: u16,
        opening: Option<BalancesResponse>,
        closing: Option<BalancesResponse>,
        /// Posted credits minus posted debits at the end of the period
        balance: Option<String> as signed_money,
        /// The balance minus reserved debits at the end of the period
        available: Option<String> as signed_money,
        lines: Vec<StatementRow>,
        /// The cursor of the next page
        next: Option<String>,
        /// One error for each part of the history that could not be read
        faults: Vec<String>,
    }

    /// A posting made by a loan event.
    struct LoanPostingRow {
        event: String,
        transfer: TransferResponse,
        /// The requester and the approver, present only on request; null if they were not recorded
        asked_by: Option<Option<String>> [default, skip_serializing_if = "Option::is_none"],
    }

    /// The postings made by the events of one loan.
    struct LoanStatementResponse {
        loan_id: Id,
        lines: Vec<LoanPostingRow>,
    }
}

/// Formats a difference exactly, which may not fit in an `i128`.
fn difference(plus: Amount, minus: Amount) -> String {
    format!("{}{}", if plus < minus { "-" } else { "" }, plus.get().abs_diff(minus.get()))
}

fn posted_balance(balances: &Balances) -> String {
    difference(balances.credits_posted, balances.debits_posted)
}

fn available_balance(balances: &Balances) -> String {
    let debits = balances.debits_posted.checked_add(balances.debits_pending);
    difference(balances.credits_posted, debits.unwrap_or(Amount::MAX))
}

impl StatementRow {
    fn new(account: AccountId, line: &StatementLine) -> Self {
        let transfer = &line.transfer;
        let (amount, counterparty) = if transfer.debit_account_id == account {
            (difference(Amount::ZERO, transfer.amount), transfer.credit_account_id)
        } else {
            (difference(transfer.amount, Amount::ZERO), transfer.debit_account_id)
        };
        let states =
            [(TransferFlags::PENDING, "reserved"), (TransferFlags::VOID_PENDING_TRANSFER, "released")];
        let state = states.into_iter().find(|(flag, _)| transfer.flags.contains(*flag));
        Self {
            record: line.number.get(),
            booked_on: line.booked_on.into(),
            value_on: line.value_on.into(),
            kind: EntryKind::of(transfer).name().to_owned(),
            state: state.map_or("posted", |(_, name)| name).to_owned(),
            amount,
            balance: posted_balance(&line.balances),
            available: available_balance(&line.balances),
            counterparty_account_id: Id(counterparty.get()),
            counterparty: None,
            description: None,
            reservation: None,
            transfer: transfer.into(),
            balances: Some((&line.balances).into()),
            asked_by: None,
        }
    }
}

impl StatementResponse {
    /// Converts a page of a statement. `next` is the cursor of the following page, and `requesters` is empty or has the
    /// requester of each line.
    pub fn new(statement: &Statement, next: Option<String>, requesters: &[Option<String>]) -> Self {
        let line = |(index, line): (usize, &StatementLine)| StatementRow {
            asked_by: requesters.get(index).cloned(),
            ..StatementRow::new(statement.account.id, line)
        };
        Self {
            account_id: Id(statement.account.id.get()),
            ledger: statement.account.ledger.get(),
            code: statement.account.code.get(),
            opening: statement.opening.to_response(),
            closing: statement.closing.to_response(),
            balance: statement.closing.as_ref().map(posted_balance),
            available: statement.closing.as_ref().map(available_balance),
            lines: statement.lines.iter().enumerate().map(line).collect(),
            next,
            faults: statement.faults.to_response(),
        }
    }

    /// Formats the page as one line.
    pub fn to_json(&self) -> String {
        to_json(self)
    }
}

/// Formats a loan's postings with the requester of each, where one is given.
pub fn loan_postings_with_requesters(
    loan: LoanNumber,
    postings: &[Transfer],
    requesters: &[Option<String>],
) -> String {
    let line = |(index, posting): (usize, &Transfer)| LoanPostingRow {
        event: loan_statement_entry(posting).unwrap_or_default().to_owned(),
        transfer: TransferResponse::from(posting),
        asked_by: requesters.get(index).cloned(),
    };
    to_json(&LoanStatementResponse {
        loan_id: Id(loan.get()),
        lines: postings.iter().enumerate().map(line).collect(),
    })
}
