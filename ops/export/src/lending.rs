//! Loans and instalments as tables for regulators, credit bureaus and queries.
//!
//! Every loan that ever had a disbursement is one row, as of the business date. Each of its instalments, down
//! payments and later charges is a row in the other table. An undrawn credit line is not a claim and is
//! omitted.
//!
//! **Reconciliation with the general ledger.** The principal of all loans equals the balance of the principal
//! control accounts, less the funders' share. The outstanding amounts of instalments billed so far equal the
//! balances of interest, fees and penalties receivable, except that the fee of a takings loan is income only when it
//! is paid. Tested by `ops/fen/tests/gl.rs`.
//!
//! Loans are found through their disbursements and migrations, which works the same for an embedded ledger and a cluster.
//! Their ids are held in memory.

use crate::text::write;
use crate::{ExportError, ExportSelection, ExportSummary};
use fen_book::Book;
use fen_book::loan::codes::EVENT_CODE;
use fen_book::microfinance::TAKINGS_DISBURSEMENT_CODE;
use fen_book::operations::WriteOperation;
use fen_connection::{Connection, ConnectionError, report_query};
use fen_ledger::loan_postings::{loan_statement_date, loan_statement_entry};
use fen_ledger::past::HistorySource as _;
use fen_ledger::search::{Bounds, SEARCH_LIMIT_MAX};
use fen_ledger::{AccountId, Code, LoanNumber, Period, Transfer, TransferSearch};
use fen_terms::Day;
use fen_workflows::loan::{ComponentAmounts, InstalmentView, LoanResponse, MinorUnits};
use std::collections::HashSet;
use std::fmt::Write as _;
use std::path::Path;
use std::sync::mpsc::sync_channel;
use std::thread;

/// The maximum number of threads that calculate loans.
const THREADS_MAX: usize = 8;

/// The number of loans per lookup.
const LOANS_PER_LOOKUP: usize = 256;

/// The data type of a column.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ColumnKind {
    /// Text. Ids and optional values are also text.
    Text,
    /// An amount in minor units.
    Amount,
    /// An integer.
    Integer,
    /// A date.
    Date,
}

/// A cell of a table.
#[derive(Clone, PartialEq, Eq, Debug, derive_more::Display)]
pub enum TableCell {
    /// See [`ColumnKind::Text`].
    #[display("{_0}")]
    Text(String),
    /// See [`ColumnKind::Amount`].
    #[display("{_0}")]
    Amount(u128),
    /// See [`ColumnKind::Integer`].
    #[display("{_0}")]
    Integer(u32),
    /// See [`ColumnKind::Date`].
    #[display("{_0}")]
    Date(Day),
}

/// The columns of a loan row.
pub const LOAN_COLUMNS: [(&str, ColumnKind); 38] = [
    ("id", ColumnKind::Text),
    ("account_id", ColumnKind::Text),
    ("product_id", ColumnKind::Text),
    ("product_version", ColumnKind::Integer),
    ("ledger", ColumnKind::Integer),
    ("as_of", ColumnKind::Date),
    ("first_drawn_on", ColumnKind::Date),
    ("matures_on", ColumnKind::Date),
    ("state", ColumnKind::Text),
    ("drawn", ColumnKind::Amount),
    ("principal", ColumnKind::Amount),
    ("interest", ColumnKind::Amount),
    ("fees", ColumnKind::Amount),
    ("penalties", ColumnKind::Amount),
    ("overdue_principal", ColumnKind::Amount),
    ("overdue_interest", ColumnKind::Amount),
    ("overdue_fees", ColumnKind::Amount),
    ("overdue_penalties", ColumnKind::Amount),
    ("paid_principal", ColumnKind::Amount),
    ("paid_interest", ColumnKind::Amount),
    ("overpaid", ColumnKind::Amount),
    ("days_past_due", ColumnKind::Integer),
    ("class", ColumnKind::Text),
    ("stage", ColumnKind::Integer),
    ("non_accrual", ColumnKind::Integer),
    ("rate", ColumnKind::Text),
    ("rate_per", ColumnKind::Text),
    ("annual_cost", ColumnKind::Text),
    ("region", ColumnKind::Integer),
    ("first_time_borrower", ColumnKind::Integer),
    ("score", ColumnKind::Integer),
    ("decision", ColumnKind::Text),
    ("collateral", ColumnKind::Text),
    ("owner", ColumnKind::Text),
    ("waived_principal", ColumnKind::Amount),
    ("waived_interest", ColumnKind::Amount),
    ("written_off_principal", ColumnKind::Amount),
    ("recovered", ColumnKind::Amount),
];

/// The columns of an instalment row.
pub const INSTALMENT_COLUMNS: [(&str, ColumnKind); 19] = [
    ("loan_id", ColumnKind::Text),
    ("ledger", ColumnKind::Integer),
    ("as_of", ColumnKind::Date),
    ("n", ColumnKind::Integer),
    ("kind", ColumnKind::Text),
    ("due_on", ColumnKind::Date),
    ("due_principal", ColumnKind::Amount),
    ("due_interest", ColumnKind::Amount),
    ("due_fees", ColumnKind::Amount),
    ("due_penalties", ColumnKind::Amount),
    ("paid_principal", ColumnKind::Amount),
    ("paid_interest", ColumnKind::Amount),
    ("paid_fees", ColumnKind::Amount),
    ("paid_penalties", ColumnKind::Amount),
    ("outstanding_principal", ColumnKind::Amount),
    ("outstanding_interest", ColumnKind::Amount),
    ("outstanding_fees", ColumnKind::Amount),
    ("outstanding_penalties", ColumnKind::Amount),
    ("state", ColumnKind::Text),
];

/// The data taken from a loan's first draw.
#[derive(Clone, Copy)]
struct FirstDisbursement {
    loan: LoanNumber,
    ledger: u32,
    date: Day,
}

fn malformed_loan(detail: &str) -> ExportError {
    ExportError::UnrepresentableValue(format!(
        "cannot read a loan: {detail}; is the cluster running a different release?"
    ))
}

fn parse_day_cell(text: &str) -> Result<TableCell, ExportError> {
    Day::parse(text)
        .map(TableCell::Date)
        .ok_or_else(|| malformed_loan(&format!("'{text}' is not a valid date")))
}

fn amount_cell(minor: MinorUnits) -> Result<TableCell, ExportError> {
    u128::try_from(minor.0)
        .map(TableCell::Amount)
        .map_err(|_| malformed_loan(&format!("'{minor}' is not a valid amount")))
}

fn component_amount_cells(parts: &ComponentAmounts) -> Result<[TableCell; 4], ExportError> {
    Ok([
        amount_cell(parts.principal)?,
        amount_cell(parts.interest)?,
        amount_cell(parts.fees)?,
        amount_cell(parts.penalties)?,
    ])
}

fn loan_row(loan: &LoanResponse, first_draw: FirstDisbursement) -> Result<Vec<TableCell>, ExportError> {
    let text = |text: &str| TableCell::Text(text.to_owned());
    let optional = |text: &Option<String>| TableCell::Text(text.clone().unwrap_or_default());
    let boolean = |flag: bool| TableCell::Integer(u32::from(flag));
    let waived = |component: fn(&ComponentAmounts) -> MinorUnits| {
        amount_cell(MinorUnits(loan.instalments.iter().map(|row| component(&row.waived).0).sum()))
    };
    let last = loan.instalments.iter().map(|instalment| &instalment.due_on).max();
    let mut cells = vec![
        text(&loan.id),
        text(&loan.account_id),
        text(&loan.product_id),
        TableCell::Integer(loan.product_version),
        TableCell::Integer(first_draw.ledger),
        parse_day_cell(&loan.as_of)?,
        loan.migrated_draw_on.as_deref().map_or(Ok(TableCell::Date(first_draw.date)), parse_day_cell)?,
        last.map_or(Ok(TableCell::Date(first_draw.date)), |last| parse_day_cell(last))?,
        text(&loan.state),
        amount_cell(loan.drawn)?,
    ];
    let owed = loan.owed_today.as_ref().ok_or_else(|| malformed_loan("the amount owed today is missing"))?;
    cells.extend(component_amount_cells(owed)?);
    cells.extend(component_amount_cells(&loan.overdue)?);
    cells.extend(component_amount_cells(&loan.paid)?.into_iter().take(2));
    cells.extend([
        amount_cell(loan.overpaid)?,
        TableCell::Integer(loan.days_past_due),
        text(&loan.class),
        TableCell::Integer(loan.stage.into()),
        boolean(loan.non_accrual),
        optional(&loan.rate),
        optional(&loan.rate_per),
        optional(&loan.annual_cost),
        TableCell::Integer(loan.region),
        boolean(loan.first_time_borrower),
        TableCell::Integer(loan.score),
        text(&loan.decision),
        text(&loan.collateral),
        optional(&loan.owner),
        waived(|parts| parts.principal)?,
        waived(|parts| parts.interest)?,
        amount_cell(loan.given_up.unwrap_or_default().principal)?,
        amount_cell(loan.recovered.unwrap_or_default())?,
    ]);
    Ok(cells)
}

fn instalment_row(
    loan: &LoanResponse,
    first_draw: FirstDisbursement,
    instalment: &InstalmentView,
) -> Result<Vec<TableCell>, ExportError> {
    let mut cells = vec![
        TableCell::Text(loan.id.clone()),
        TableCell::Integer(first_draw.ledger),
        parse_day_cell(&loan.as_of)?,
        TableCell::Integer(instalment.n),
        TableCell::Text(instalment.kind.clone()),
        parse_day_cell(&instalment.due_on)?,
    ];
    for parts in [&instalment.due, &instalment.paid, &instalment.outstanding] {
        cells.extend(component_amount_cells(parts)?);
    }
    cells.push(TableCell::Text(fen_workflows::state::instalment_state(loan, instalment).to_owned()));
    Ok(cells)
}

/// Converts a loan to its rows in a table.
type LoanRows = fn(&LoanResponse, FirstDisbursement) -> Result<Vec<Vec<TableCell>>, ExportError>;

/// A callback that receives each row.
pub type RowVisitor<'a> = &'a mut dyn FnMut(Vec<TableCell>) -> Result<(), ExportError>;

impl ExportSelection {
    /// Passes every selected loan to the callback, the migrated ones first, in order of booking.
    ///
    /// # Errors
    /// Returns any [`ExportError`].
    pub fn for_each_loan(&self, visit: RowVisitor<'_>) -> Result<ExportSummary, ExportError> {
        self.visit_loans(|loan, first_draw| Ok(vec![loan_row(loan, first_draw)?]), visit)
    }

    /// Passes every instalment of the selected loans to the callback.
    ///
    /// # Errors
    /// Returns any [`ExportError`].
    pub fn for_each_instalment(&self, visit: RowVisitor<'_>) -> Result<ExportSummary, ExportError> {
        let rows_of: LoanRows = |loan, first_draw| {
            loan.instalments.iter().map(|row| instalment_row(loan, first_draw, row)).collect()
        };
        self.visit_loans(rows_of, visit)
    }

    fn visit_loans(&self, rows_of: LoanRows, visit: RowVisitor<'_>) -> Result<ExportSummary, ExportError> {
        if self.from.is_some() || self.to.is_some() {
            let words = "loans are exported as of the business date: omit --from and --to";
            return Err(ExportError::Usage(words.to_owned()));
        }
        // An embedded ledger answers on one thread, whereas any number can read a copy-on-write clone of its book.
        let (book, connection): (_, Box<dyn Connection>) = match self.open_embedded_ledger()? {
            Some(ledger) => {
                (Some(ledger.look(Book::clone).map_err(ConnectionError::from)?), Box::new(ledger))
            }
            None => (None, self.open_connection()?),
        };
        self.check_as_of_is_business_date(connection.as_ref())?;
        let mut written = ExportSummary::default();
        let first_draws = fetch_first_disbursements(connection.as_ref(), &self.ledger, &mut written)?;
        let read = |loans| self.read_rows((connection.as_ref(), book.as_ref()), loans, rows_of);
        let thread_count = thread::available_parallelism().map_or(1, usize::from).min(THREADS_MAX);
        thread::scope(|scope| {
            let start = |first| {
                let (sender, receiver) = sync_channel(1);
                let mut chunks = first_draws.chunks(LOANS_PER_LOOKUP).skip(first).step_by(thread_count);
                scope.spawn(move || chunks.try_for_each(|loans| sender.send(read(loans)).ok()));
                receiver
            };
            let receivers: Vec<_> = (0..thread_count).map(start).collect();
            for rows in receivers.iter().cycle().map_while(|receiver| receiver.recv().ok()) {
                for row in rows? {
                    visit(row)?;
                    written.records_written += 1;
                }
            }
            Ok(written)
        })
    }

    /// Returns the rows of those loans that are selected.
    fn read_rows(
        &self,
        (connection, book): (&dyn Connection, Option<&Book>),
        first_draws: &[FirstDisbursement],
        rows_of: LoanRows,
    ) -> Result<Vec<Vec<TableCell>>, ExportError> {
        let ids = first_draws.iter().map(|first_draw| first_draw.loan);
        let loans = match book {
            Some(book) => ids.map(|id| LoanResponse::from_book(book, id)).collect(),
            None => connection.run_report(report_query::Loans(ids.collect()))?,
        };
        let borrower = |loan: &Option<LoanResponse>| {
            AccountId::new(loan.as_ref().and_then(|loan| loan.account_id.parse().ok()).unwrap_or_default())
        };
        let borrowers: Vec<AccountId> = loans.iter().map(borrower).collect();
        let is_exportable = self.exportable_accounts(connection, &borrowers)?;
        let mut rows = Vec::new();
        for (index, loan) in loans.iter().enumerate().filter(|(index, _)| is_exportable[*index]) {
            let is_selected = self.account.is_empty() || self.account.contains(&borrowers[index].get());
            if let Some(loan) = loan.as_ref().filter(|_| is_selected) {
                rows.extend(rows_of(loan, first_draws[index])?);
            }
        }
        Ok(rows)
    }

    /// Checks that `--as-of` is the current business date, the only date for which the ledger reports loans.
    pub(crate) fn check_as_of_is_business_date(
        &self,
        connection: &dyn Connection,
    ) -> Result<(), ExportError> {
        let business_date = connection.day_end_status()?.business_date.map(crate::to_calendar_day);
        match (self.as_of, business_date) {
            (Some(requested), Some(business_date)) if requested != business_date => {
                Err(ExportError::Usage(format!(
                    "loans can only be exported as of the current business date, {business_date}, not \
                 {requested}: export them every day after day-end"
                )))
            }
            (Some(_) | None, _) => Ok(()),
        }
    }
}

/// Returns the first draw of every loan: the migrated loans, the disbursed ones, then the takings loans, each oldest first.
fn fetch_first_disbursements(
    connection: &dyn Connection,
    ledgers: &[u32],
    written: &mut ExportSummary,
) -> Result<Vec<FirstDisbursement>, ExportError> {
    let (mut seen, mut all) = (HashSet::new(), Vec::new());
    let event_code = |action| {
        let position = (1..).zip(WriteOperation::ALL).find(|(_, listed)| **listed == action);
        position.map_or(0, |(number, _)| EVENT_CODE + number)
    };
    // A migration comes before any further draw on its loan.
    for code in [
        event_code(WriteOperation::MigrateLoan),
        event_code(WriteOperation::Disburse),
        TAKINGS_DISBURSEMENT_CODE,
    ] {
        let code = Bounds::only(Code::new(code));
        let (search, mut after) =
            (TransferSearch { code, limit: SEARCH_LIMIT_MAX, ..TransferSearch::default() }, None);
        loop {
            let (found, next) = connection.find_transfers(search.clone(), Period::All, after)?;
            found.faults.iter().for_each(|error| written.report_corruption(error));
            for transfer in &found.transfers {
                let Transfer { user_data_128: loan, ledger, .. } = *transfer;
                let is_selected = ledgers.is_empty() || ledgers.contains(&ledger.get());
                if is_selected && loan_statement_entry(transfer).is_some() && seen.insert(loan) {
                    let date = loan_statement_date(transfer).unwrap_or(Day::MIN);
                    all.push(FirstDisbursement { loan: LoanNumber(loan), ledger: ledger.get(), date });
                }
            }
            after = next;
            if after.is_none() {
                break;
            }
        }
    }
    Ok(all)
}

/// Writes loans as a table to a file or to standard output.
///
/// # Errors
/// Returns any [`ExportError`].
pub fn write_loan_table(
    selection: &ExportSelection,
    path: Option<&Path>,
) -> Result<ExportSummary, ExportError> {
    write_table(path, &LOAN_COLUMNS, &|visit| selection.for_each_loan(visit))
}

/// Writes instalments as a table to a file or to standard output.
///
/// # Errors
/// Returns any [`ExportError`].
pub fn write_instalments(
    selection: &ExportSelection,
    path: Option<&Path>,
) -> Result<ExportSummary, ExportError> {
    write_table(path, &INSTALMENT_COLUMNS, &|visit| selection.for_each_instalment(visit))
}

pub(crate) fn write_table(
    path: Option<&Path>,
    columns: &[(&str, ColumnKind)],
    rows: &dyn Fn(RowVisitor<'_>) -> Result<ExportSummary, ExportError>,
) -> Result<ExportSummary, ExportError> {
    let header: Vec<&str> = columns.iter().map(|(name, _)| *name).collect();
    write(path, "", &header, &mut |write_row| {
        let mut texts = vec![String::new(); columns.len()];
        rows(&mut |cells| {
            for (text, cell) in texts.iter_mut().zip(&cells) {
                text.clear();
                write!(text, "{cell}").expect("writing to a string cannot fail");
            }
            write_row(&texts)
        })
    })
}
