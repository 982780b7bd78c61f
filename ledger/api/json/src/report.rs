//! Reports in JSON, as `fen ... --json` prints them and REST answers them: the trial balance, the portfolio, statements,
//! searches, turnover, how far day-end is, the lines of the change feed and of exports. Amounts are in minor units, as strings; dates like 2026-03-02.

pub mod export;
pub mod feed;
pub mod models;
mod portfolio;
mod questions;
mod search;
mod statement;

pub use portfolio::{PortfolioPaper, portfolio, portfolio_with};
pub use questions::{Report, ReportAnswers, ReportRoute, ReportSubject, RequestForm, TypedReport, question};
pub use search::{
    FoundAccountsPaper, FoundTransfersPaper, TurnoversPaper, found_accounts, found_transfers, turnover,
};
pub use statement::{
    LoanStatementPaper, StatementPaper, loan_postings, loan_postings_with, statement, statement_with,
};

use crate::answers::{Date, Minor, answers};
use crate::reply::in_json;
use fen_book::BusinessDate;
use fen_ledger::Total;
use fen_ledger::reports::{DayEndStatus, TrialBalanceLine};
use fen_terms::Day;

/// A day of the books in writing.
pub fn date(date: BusinessDate) -> String {
    Day::from_number(date.get()).map_or_else(|| "none".to_owned(), |day| day.to_string())
}

answers! {
    /// The accounts of one ledger and code.
    struct TrialBalanceRow of |line: &TrialBalanceLine| {
        ledger: u32,
        code: u16,
        /// What loan control accounts of that code are for
        role: Option<String>,
        accounts: u64,
        debits: Minor<Total>,
        credits: Minor<Total>,
        debit_balances: Minor<Total>,
        credit_balances: Minor<Total>,
    }

    /// The trial balance.
    struct TrialBalancePaper {
        balanced: bool,
        lines: Vec<TrialBalanceRow>,
        as_of: Option<Date> [skip_serializing_if = "Option::is_none"],
    }

    /// How far day-end is: null before the first day.
    struct DayEndPaper {
        business_date: Option<Date>,
        last_closed: Option<Date>,
        /// Nanoseconds since 1970
        last_closed_at: Option<u64>,
    }
}

/// Each ledger's debits and credits, by rising ledger, as the lines are.
pub fn sums(lines: &[TrialBalanceLine]) -> Vec<(u32, Total, Total)> {
    let mut sums: Vec<(u32, Total, Total)> = Vec::new();
    for line in lines {
        if sums.last().is_none_or(|(ledger, _, _)| *ledger != line.ledger) {
            sums.push((line.ledger, Total::default(), Total::default()));
        }
        if let Some((_, debits, credits)) = sums.last_mut() {
            debits.include(line.debits);
            credits.include(line.credits);
        }
    }
    sums
}

/// The trial balance by ledger and code, and whether debits equal credits.
pub fn trial_balance(lines: &[TrialBalanceLine]) -> String {
    trial_balance_of(lines, None)
}

/// The same with the business date at whose end, or in whose course, the accounts stood so.
pub fn trial_balance_of(lines: &[TrialBalanceLine], as_of: Option<BusinessDate>) -> String {
    let balanced = sums(lines).iter().all(|(_, debits, credits)| debits == credits);
    in_json(&TrialBalancePaper {
        balanced,
        lines: lines.iter().map(TrialBalanceRow::from).collect(),
        as_of: as_of.and_then(Date::of),
    })
}

/// How far day-end is.
pub fn day_end_status(status: &DayEndStatus) -> String {
    in_json(&DayEndPaper {
        business_date: status.business_date.and_then(Date::of),
        last_closed: status.last_closed.and_then(|(day, _)| Date::of(day)),
        last_closed_at: status.last_closed.map(|(_, stamp)| stamp.get()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::Amount;

    #[test]
    fn a_trial_balance_says_whether_it_balances() {
        let total = |amount| {
            let mut total = Total::default();
            total.add(Amount::new(amount));
            total
        };
        let line = |ledger, code, debits, credits| TrialBalanceLine {
            ledger,
            code,
            debits: total(debits),
            credits: total(credits),
            ..TrialBalanceLine::default()
        };
        let lines = [line(156, 1, 7, 0), line(156, 2, 0, 7), line(840, 1, 0, 0)];
        assert!(trial_balance(&lines).starts_with("{\"balanced\":true,\"lines\":[{\"ledger\":156"));
        assert!(trial_balance(&lines[..1]).starts_with("{\"balanced\":false"));
        assert_eq!(sums(&lines).len(), 2);
        let dated = trial_balance_of(&lines, Some(BusinessDate::new(20_454)));
        assert!(dated.ends_with(",\"as_of\":\"2026-01-01\"}"), "{dated}");
        let none = "{\"business_date\":null,\"last_closed\":null,\"last_closed_at\":null}";
        assert_eq!(day_end_status(&DayEndStatus::default()), none);
    }
}
