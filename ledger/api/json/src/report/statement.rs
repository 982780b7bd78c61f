//! Statements of accounts and loans in JSON.

use crate::responses::{ToResponse as _, Date, Id, responses};
use crate::reply::{BalancesResponse, TransferResponse, to_json};
use fen_book::Transfer;
use fen_ledger::{LoanId, Statement, StatementLine, loan_posting};

responses! {
    /// An entry of an account.
    struct StatementRow of |line: &StatementLine| {
        /// Its place in its shard's journal
        record: u64 = line.number.get(),
        booked_on: Date,
        value_on: Date,
        transfer: TransferResponse,
        /// After it
        balances: Option<BalancesResponse> = Some(line.balances.to_response()),
        /// Who asked for it, and who released it, where that was asked for; null where it was not recorded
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
        /// Each piece of history that could not be read
        faults: Vec<String>,
    }

    /// What an event of a loan posted.
    struct LoanPostingRow {
        event: String,
        transfer: TransferResponse,
        /// Who asked for it, and who released it, where that was asked for; null where it was not recorded
        asked_by: Option<Option<String>> [default, skip_serializing_if = "Option::is_none"],
    }

    /// What one loan's events posted.
    struct LoanStatementResponse {
        loan_id: Id,
        lines: Vec<LoanPostingRow>,
    }
}

/// A page of a statement; `next` is the cursor of the one behind it.
pub fn statement(statement: &Statement, next: Option<&str>) -> String {
    statement_with_requesters(statement, next, &[])
}

/// The same with who asked for each line, as far as that is told here.
pub fn statement_with_requesters(statement: &Statement, next: Option<&str>, requesters: &[Option<String>]) -> String {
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

/// What one loan's events posted.
pub fn loan_postings(loan: LoanId, postings: &[Transfer]) -> String {
    loan_postings_with_requesters(loan, postings, &[])
}

/// The same with who asked for each, as far as that is told here.
pub fn loan_postings_with_requesters(loan: LoanId, postings: &[Transfer], requesters: &[Option<String>]) -> String {
    let line = |(index, posting): (usize, &Transfer)| LoanPostingRow {
        event: loan_posting(posting).unwrap_or_default().to_owned(),
        transfer: TransferResponse::from(posting),
        asked_by: requesters.get(index).cloned(),
    };
    to_json(&LoanStatementResponse { loan_id: Id(loan), lines: postings.iter().enumerate().map(line).collect() })
}
