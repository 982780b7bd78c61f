//! Compares the old system's figures with the ledger's, for a dry run and for a side-by-side run alike.

use super::mapping::Column;
use super::sheet::{Row, WrongTotal};
use crate::error::ImportError;
use crate::report::ReportFile;
use fen_json::loan_reply::LoanResponse;
use fen_tabular::AmountFormat;
use fen_terms::Day;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::Path;

/// Maximum number of differences that are returned. The report file has all of them.
const LISTED_DIFFERENCES_MAX: usize = 20;

/// A figure on which the two systems disagree.
#[derive(Serialize, Clone, PartialEq, Eq, Debug)]
pub struct LoanDifference {
    /// The line of the file, unless the figure is a total in the mapping.
    pub line: Option<u64>,
    /// The loan, unless the figure is a total.
    pub loan: Option<String>,
    /// The key of the figure's column.
    pub figure: String,
    /// The old system's figure.
    pub stated: String,
    /// The ledger's figure, or the sum of the rows.
    pub calculated: String,
    /// The likely cause.
    pub cause: &'static str,
}

/// The total of a figure over the loans that both systems have.
#[derive(Serialize, Clone, PartialEq, Eq, Debug)]
pub struct FigureTotal {
    /// The key of the figure's column.
    pub figure: String,
    /// The old system's total, if the mapping has the column.
    pub stated: Option<String>,
    /// The ledger's total.
    pub calculated: String,
}

/// A figure of one loan that differs: its column, the old system's value and the ledger's.
type Mismatch = (Column, i128, i128);

/// Returns the ledger's value for each column that can be compared.
fn figures(loan: &LoanResponse) -> [(Column, i128); 10] {
    let oldest_unpaid =
        loan.instalments.iter().find(|row| row.due_on < loan.as_of && row.outstanding.total().0 > 0);
    let overdue_since = oldest_unpaid.and_then(|row| Day::parse(&row.due_on)).map_or(0, Day::number);
    [
        (Column::Account, loan.account_id.parse().unwrap_or(0)),
        (Column::Principal, loan.drawn.0),
        (Column::Paid, loan.paid.total().0 - loan.paid.penalties.0 + loan.overpaid.0),
        (Column::OutstandingPrincipal, loan.balances.principal.0),
        (Column::AccruedInterest, loan.accrued.0),
        (Column::OverduePrincipal, loan.overdue.principal.0),
        (Column::OverdueInterest, loan.overdue.interest.0),
        (Column::OverdueFees, loan.overdue.fees.0),
        (Column::OverduePenalties, loan.overdue.penalties.0),
        (Column::OverdueSince, overdue_since.into()),
    ]
}

/// Returns the figures in a row that differ from the ledger's.
pub(super) fn mismatches(row: &Row, loan: &LoanResponse) -> Vec<Mismatch> {
    let pairs =
        figures(loan).into_iter().filter_map(|(column, value)| Some((column, row.get(column)?, value)));
    pairs.filter(|(_, stated, calculated)| stated != calculated).collect()
}

/// Returns the likely cause of a difference, from the pattern of all the loan's differences.
#[allow(clippy::wildcard_enum_match_arm, reason = "the other figures are the overdue principal and its date")]
fn likely_cause(column: Column, all: &[Mismatch], loan: &LoanResponse) -> &'static str {
    let excess = |wanted: Column| -> i128 {
        all.iter()
            .filter(|(column, ..)| *column == wanted)
            .map(|(_, stated, calculated)| stated - calculated)
            .sum()
    };
    let principal = excess(Column::OutstandingPrincipal);
    let others =
        excess(Column::OverdueInterest) + excess(Column::OverdueFees) + excess(Column::OverduePenalties);
    let past_instalments = loan.instalments.iter().filter(|row| row.due_on < loan.as_of).count();
    match column {
        Column::Account | Column::Principal => "another contract, or a further draw",
        _ if column.is_amount() && excess(column).unsigned_abs() <= past_instalments.max(1) as u128 => {
            "rounding"
        }
        _ if principal != 0 && principal + others == 0 => "payments are allocated in another order",
        _ if excess(Column::Paid) != 0
            || (principal != 0 && principal == excess(Column::OverduePrincipal)) =>
        {
            "a payment is in one system only"
        }
        Column::OutstandingPrincipal => "a prepayment, a missing instalment, or another schedule",
        Column::OverdueInterest | Column::AccruedInterest => "another rate or day count",
        Column::OverdueFees => "a fee or waiver is in one system only",
        Column::OverduePenalties => "another penalty rate, or a waiver",
        _ => "other due dates or instalments",
    }
}

/// A comparison in progress.
pub(super) struct Comparison {
    format: AmountFormat,
    report: ReportFile,
    /// The old system's total and the ledger's, by column.
    totals: BTreeMap<Column, (Option<i128>, i128)>,
    listed: Vec<LoanDifference>,
    pub(super) difference_count: u64,
}

impl Comparison {
    pub(super) fn new(format: AmountFormat, report: Option<&Path>) -> Result<Self, ImportError> {
        let report = ReportFile::create(report.map(Path::to_owned))?;
        Ok(Self { format, report, totals: BTreeMap::new(), listed: Vec::new(), difference_count: 0 })
    }

    /// Compares a loan, except for the `ignored` columns, and returns whether it agrees.
    pub(super) fn add_loan(
        &mut self,
        row: &Row,
        loan: Option<&LoanResponse>,
        ignored: &[Column],
    ) -> Result<bool, ImportError> {
        let (line, id) = (Some(row.line), Some(row.id().to_string()));
        let Some(loan) = loan else {
            return self
                .record(line, id, (Column::Id, 1, 0), "the loan is not in the ledger")
                .map(|()| false);
        };
        for (column, value) in figures(loan).into_iter().filter(|(column, _)| column.is_amount()) {
            let (stated, calculated) = self.totals.entry(column).or_default();
            *stated = row.get(column).map(|value| value + stated.unwrap_or(0));
            *calculated += value;
        }
        let mut all = mismatches(row, loan);
        all.retain(|(column, ..)| !ignored.contains(column));
        for &mismatch in &all {
            self.record(line, id.clone(), mismatch, likely_cause(mismatch.0, &all, loan))?;
        }
        Ok(all.is_empty())
    }

    pub(super) fn add_wrong_total(&mut self, total: &WrongTotal) -> Result<(), ImportError> {
        let cause = "the rows do not add up to the control total";
        self.record(total.line, None, (total.column, total.stated, total.sum), cause)
    }

    fn record(
        &mut self,
        line: Option<u64>,
        loan: Option<String>,
        (column, stated, calculated): Mismatch,
        cause: &'static str,
    ) -> Result<(), ImportError> {
        let [stated, calculated] = [stated, calculated].map(|value| self.write(column, value));
        let figure = if column == Column::Id { "loan_count".to_owned() } else { column.to_string() };
        let difference = LoanDifference { line, loan, figure, stated, calculated, cause };
        self.report.write(&difference)?;
        self.difference_count += 1;
        if self.listed.len() < LISTED_DIFFERENCES_MAX {
            self.listed.push(difference);
        }
        Ok(())
    }

    fn write(&self, column: Column, value: i128) -> String {
        if column.is_date() {
            let day = i32::try_from(value).ok().filter(|day| *day != 0).and_then(Day::from_number);
            return day.map_or_default(|day| day.to_string());
        }
        if column.is_amount() { self.format.write(value) } else { value.to_string() }
    }

    /// Completes the report, and returns the first differences and the totals.
    pub(super) fn finish(self) -> Result<(Vec<LoanDifference>, Vec<FigureTotal>), ImportError> {
        let total = |(column, (stated, calculated)): (Column, (Option<i128>, i128))| FigureTotal {
            figure: column.to_string(),
            stated: stated.map(|stated| self.format.write(stated)),
            calculated: self.format.write(calculated),
        };
        let totals = self.totals.into_iter().map(total).collect();
        self.report.finish()?;
        Ok((self.listed, totals))
    }
}
