//! JSON reports, as printed by `fen ... --json` and returned by the REST API: the trial balance, the
//! portfolio, statements, searches, turnover, day-end status, change feed lines and export rows. Amounts are
//! strings in minor units. Dates have the form 2026-03-02.

mod document;
pub mod export;
pub mod feed;
mod merge;
pub mod models;
mod owner;
mod portfolio;
mod queries;
mod search;
mod statement;

pub use crate::report_request::{ParameterType, QueryParameter, ReportParameters};
pub use document::{ReportDocument, ReportDocuments};
pub use owner::ReportOwner;
pub use portfolio::{PortfolioResponse, format_portfolio, format_portfolio_with_models};
pub use queries::{Report, ReportResults, ReportRoute, ReportSubject, TypedReportQuery, report_query};
pub use search::{
    AccountPageResponse, TransferPageResponse, TurnoversResponse, format_account_page, format_transfer_page,
    format_turnover,
};
pub use statement::{LoanStatementResponse, StatementResponse, StatementRow, loan_postings_with_requesters};

use crate::product_reply::LoanProduct;
use crate::reply::{BalanceLineResponse, PositionResponse, outcomes, to_json};
use crate::responses::{Date, MinorUnits, responses};
use crate::schema::{DescribeType, Schemas, describe_responses};
use fen_book::BusinessDate;
use fen_ledger::Total;
use fen_ledger::reports::{DayEndStatus, TrialBalanceLine};
use schemars::SchemaGenerator;

/// Returns the schemas of the responses that are declared as structs.
pub fn response_schemas() -> Schemas {
    let others: [DescribeType; _] = [
        SchemaGenerator::subschema_for::<PositionResponse>,
        SchemaGenerator::subschema_for::<BalanceLineResponse>,
        SchemaGenerator::subschema_for::<StatementResponse>,
        SchemaGenerator::subschema_for::<LoanStatementResponse>,
        SchemaGenerator::subschema_for::<feed::BusinessEventResponse>,
        SchemaGenerator::subschema_for::<DayEndResponse>,
        SchemaGenerator::subschema_for::<TrialBalanceResponse>,
        SchemaGenerator::subschema_for::<PortfolioResponse>,
        SchemaGenerator::subschema_for::<TransferPageResponse>,
        SchemaGenerator::subschema_for::<AccountPageResponse>,
        SchemaGenerator::subschema_for::<TurnoversResponse>,
        SchemaGenerator::subschema_for::<LoanProduct>,
        SchemaGenerator::subschema_for::<outcomes::AccountOutcome>,
        SchemaGenerator::subschema_for::<outcomes::OpenedAccount>,
        SchemaGenerator::subschema_for::<outcomes::TransferOutcome>,
        SchemaGenerator::subschema_for::<outcomes::ProductOutcome>,
        SchemaGenerator::subschema_for::<outcomes::LimitOutcome>,
        SchemaGenerator::subschema_for::<outcomes::ChainOutcome>,
        SchemaGenerator::subschema_for::<outcomes::LoanOutcome>,
        SchemaGenerator::subschema_for::<outcomes::AgreementOutcome>,
        SchemaGenerator::subschema_for::<outcomes::DayEndOutcome>,
        SchemaGenerator::subschema_for::<crate::payments::PaymentResult>,
        SchemaGenerator::subschema_for::<crate::payments::PaymentPage>,
    ];
    describe_responses(Report::REST_ROUTES.iter().map(|report| report.describe_result).chain(others))
}

/// Formats a business date.
pub fn format_business_date(date: BusinessDate) -> String {
    date.day().map_or_else(|| "none".to_owned(), |day| day.to_string())
}

responses! {
    /// Totals of the accounts with one ledger and code.
    struct TrialBalanceRow of |line: &TrialBalanceLine| {
        ledger: u32,
        code: u16,
        /// The role of the loan control accounts with this code
        role: Option<String>,
        accounts: u64,
        debits: MinorUnits<Total>,
        credits: MinorUnits<Total>,
        debit_balances: MinorUnits<Total>,
        credit_balances: MinorUnits<Total>,
    }

    /// The trial balance.
    struct TrialBalanceResponse {
        balanced: bool,
        lines: Vec<TrialBalanceRow>,
        as_of: Option<Date> [skip_serializing_if = "Option::is_none"],
    }

    /// Day-end progress. The fields are null before the first business day.
    struct DayEndResponse {
        business_date: Option<Date>,
        last_closed: Option<Date>,
        /// Nanoseconds since the Unix epoch
        last_closed_at: Option<u64>,
    }
}

/// Returns the total debits and credits of each ledger, in ascending ledger order like `lines`.
pub fn totals_by_ledger(lines: &[TrialBalanceLine]) -> Vec<(u32, Total, Total)> {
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

/// Formats the trial balance by ledger and code, and reports whether debits equal credits.
pub fn format_trial_balance(lines: &[TrialBalanceLine]) -> String {
    format_trial_balance_as_of(lines, None)
}

/// Formats the trial balance with the business date that it applies to, either at the end of that day or
/// during it.
pub fn format_trial_balance_as_of(lines: &[TrialBalanceLine], as_of: Option<BusinessDate>) -> String {
    let balanced = totals_by_ledger(lines).iter().all(|(_, debits, credits)| debits == credits);
    to_json(&TrialBalanceResponse {
        balanced,
        lines: lines.iter().map(TrialBalanceRow::from).collect(),
        as_of: as_of.and_then(Date::from_business_date),
    })
}

/// Formats the day-end status.
pub fn format_day_end_status(status: &DayEndStatus) -> String {
    to_json(&DayEndResponse {
        business_date: status.business_date.and_then(Date::from_business_date),
        last_closed: status.last_closed.and_then(|(day, _)| Date::from_business_date(day)),
        last_closed_at: status.last_closed.map(|(_, timestamp)| timestamp.get()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::Amount;

    #[test]
    fn trial_balance_reports_whether_it_balances() {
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
        assert!(format_trial_balance(&lines).starts_with("{\"balanced\":true,\"lines\":[{\"ledger\":156"));
        assert!(format_trial_balance(&lines[..1]).starts_with("{\"balanced\":false"));
        assert_eq!(totals_by_ledger(&lines).len(), 2);
        let dated = format_trial_balance_as_of(&lines, Some(BusinessDate::new(20_454)));
        assert!(dated.ends_with(",\"as_of\":\"2026-01-01\"}"), "{dated}");
        let none = "{\"business_date\":null,\"last_closed\":null,\"last_closed_at\":null}";
        assert_eq!(format_day_end_status(&DayEndStatus::default()), none);
    }
}
