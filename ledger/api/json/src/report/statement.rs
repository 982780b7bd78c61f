//! Account and loan statements in JSON.

use crate::reply::{BalancesResponse, TransferResponse, to_json};
use crate::responses::{Date, Id, ToResponse as _, responses};
use fen_book::Transfer;
use fen_ledger::{LoanNumber, Statement, StatementLine, loan_posting};

responses! {
    /// An entry on an account.
    struct StatementRow of |line: &StatementLine| {
        /// The entry's position in its shard's journal
        record: u64 = line.number.get(),
        booked_on: Date,
        value_on: Date,
        transfer: TransferResponse,
        /// The balances after the entry
        balances: Option<BalancesResponse> = Some(line.balances.to_response()),
        /// The requester and the approver, present only on request; null if they were not recorded
        asked_by: Option<Option<String>> [default, skip_serializing_if = "Option::is_none"] = None,
    }

    /// A page of an account's statement.
    struct StatementResponse {
        account_id: Id,
        ledger: u32,
        code: u16,
        opening: Option<BalancesResponse>,
        closing: Option<BalancesResponse>,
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

/// Formats a page of a statement. `next` is the cursor of the following page.
pub fn format_statement_page(statement: &Statement, next: Option<&str>) -> String {
    statement_with_requesters(statement, next, &[])
}

/// Formats a page of a statement with the requester of each line, where one is given.
pub fn statement_with_requesters(
    statement: &Statement,
    next: Option<&str>,
    requesters: &[Option<String>],
) -> String {
    let line = |(index, line): (usize, &StatementLine)| StatementRow {
        asked_by: requesters.get(index).cloned(),
        ..line.to_response()
    };
    to_json(&StatementResponse {
        account_id: Id(statement.account.id.get()),
        ledger: statement.account.ledger.get(),
        code: statement.account.code.get(),
        opening: statement.opening.to_response(),
        closing: statement.closing.to_response(),
        lines: statement.lines.iter().enumerate().map(line).collect(),
        next: next.map(str::to_owned),
        faults: statement.faults.to_response(),
    })
}

/// Formats the postings made by the events of one loan.
pub fn format_loan_postings(loan: LoanNumber, postings: &[Transfer]) -> String {
    loan_postings_with_requesters(loan, postings, &[])
}

/// Formats a loan's postings with the requester of each, where one is given.
pub fn loan_postings_with_requesters(
    loan: LoanNumber,
    postings: &[Transfer],
    requesters: &[Option<String>],
) -> String {
    let line = |(index, posting): (usize, &Transfer)| LoanPostingRow {
        event: loan_posting(posting).unwrap_or_default().to_owned(),
        transfer: TransferResponse::from(posting),
        asked_by: requesters.get(index).cloned(),
    };
    to_json(&LoanStatementResponse {
        loan_id: Id(loan.get()),
        lines: postings.iter().enumerate().map(line).collect(),
    })
}
