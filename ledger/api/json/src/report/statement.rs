//! Statements of accounts and loans in JSON.

use crate::answers::{AsAnswer as _, Date, Id, answers};
use crate::reply::{BalancesPaper, TransferPaper, in_json};
use fen_book::Transfer;
use fen_ledger::{LoanId, Statement, StatementLine, loan_posting};

answers! {
    /// An entry of an account.
    struct StatementRow of |line: &StatementLine| {
        /// Its place in its shard's journal
        record: u64 = line.number.get(),
        booked_on: Date,
        value_on: Date,
        transfer: TransferPaper,
        /// After it
        balances: Option<BalancesPaper> = Some(line.balances.as_answer()),
        /// Who asked for it, and who released it, where that was asked for; null where it was not recorded
        asked_by: Option<Option<String>> [default, skip_serializing_if = "Option::is_none"] = None,
    }

    /// A page of an account's statement.
    struct StatementPaper {
        account_id: Id,
        ledger: u32,
        code: u16,
        opening: Option<BalancesPaper>,
        closing: Option<BalancesPaper>,
        lines: Vec<StatementRow>,
        /// The cursor of the next page
        next: Option<String>,
        /// Each piece of history that could not be read
        faults: Vec<String>,
    }

    /// What an event of a loan posted.
    struct LoanPostingRow {
        event: String,
        transfer: TransferPaper,
        /// Who asked for it, and who released it, where that was asked for; null where it was not recorded
        asked_by: Option<Option<String>> [default, skip_serializing_if = "Option::is_none"],
    }

    /// What one loan's events posted.
    struct LoanStatementPaper {
        loan_id: Id,
        lines: Vec<LoanPostingRow>,
    }
}

/// A page of a statement; `next` is the cursor of the one behind it.
pub fn statement(statement: &Statement, next: Option<&str>) -> String {
    statement_with(statement, next, &[])
}

/// The same with who asked for each line, as far as that is told here.
pub fn statement_with(statement: &Statement, next: Option<&str>, asked_by: &[Option<String>]) -> String {
    let line = |(place, line): (usize, &StatementLine)| StatementRow {
        asked_by: asked_by.get(place).cloned(),
        ..line.as_answer()
    };
    in_json(&StatementPaper {
        account_id: Id(statement.account.id.get()),
        ledger: statement.account.ledger.get(),
        code: statement.account.code.get(),
        opening: statement.opening.as_answer(),
        closing: statement.closing.as_answer(),
        lines: statement.lines.iter().enumerate().map(line).collect(),
        next: next.map(str::to_owned),
        faults: statement.faults.as_answer(),
    })
}

/// What one loan's events posted.
pub fn loan_postings(loan: LoanId, postings: &[Transfer]) -> String {
    loan_postings_with(loan, postings, &[])
}

/// The same with who asked for each, as far as that is told here.
pub fn loan_postings_with(loan: LoanId, postings: &[Transfer], asked_by: &[Option<String>]) -> String {
    let line = |(place, posting): (usize, &Transfer)| LoanPostingRow {
        event: loan_posting(posting).unwrap_or_default().to_owned(),
        transfer: TransferPaper::from(posting),
        asked_by: asked_by.get(place).cloned(),
    };
    in_json(&LoanStatementPaper { loan_id: Id(loan), lines: postings.iter().enumerate().map(line).collect() })
}
