//! Migrates loans from another system into the ledger, with their schedules and arrears.
//!
//! Each loan is disbursed again on its original date. The amount already paid is then applied to its due
//! dates, oldest first, until it is used up; any unpaid instalment is past due from its due date. The
//! customer's account balance does not change: one of the bank's own accounts absorbs the principal and funds
//! the repayments.
//!
//! **Invariants.** Event ids are derived from the loan's key, so an import is idempotent. No repayment is
//! posted for a loan that was rejected.
//!
//! **Limits.** The product must already exist in the ledger, and supplies the terms that no column provides.
//! Only loans with a single draw are supported.

mod mapping;

use crate::date::{DateError, read_date};
use crate::error::ImportError;
use crate::row_error::table_error_message;
use crate::target::ImportTarget;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::product::SpecifiedTerms;
use fen_book::{
    Account, AccountId, Amount, Code, LedgerCode, LoanNumber, ProductNumber, TimestampedStatus, Transfer,
    TransferId,
};
use fen_connection::report_query;
use fen_json::loan_reply::{ComponentAmounts, InstalmentView};
use fen_json::loans::business_date;
use fen_tabular::{
    AmountError, AmountFormat, IntegerFormat, TableConfig, TableError, TableReader, TableRow,
    parse_formatted_integer,
};
use fen_terms::{Currency, Day, Percent, Rate};
pub use mapping::is_loan_mapping;
use mapping::{ColumnIndexes, LoanMapping};
use std::borrow::Cow;
use std::fmt::Display;
use std::fs::File;
use std::path::{Path, PathBuf};
use uuid::Uuid;

/// Maximum number of loans per command.
const LOANS_PER_COMMAND_MAX: usize = 500;

/// Maximum number of rejected loans listed individually. The rest are only counted.
const LISTED_REJECTIONS_MAX: usize = 20;

/// A loan as read from its row.
#[derive(Clone, PartialEq, Eq, Debug)]
struct ImportedLoan {
    line: u64,
    key: String,
    id: u128,
    account: u128,
    disbursed_on: Day,
    principal: i128,
    total_repaid: i128,
    terms: SpecifiedTerms,
}

/// The reason why a row is not a valid loan.
#[derive(Debug, thiserror::Error)]
enum LoanRowError {
    #[error(transparent)]
    Date(#[from] DateError),
    #[error("{0}; {help}", help = .0.help())]
    Amount(AmountError),
    #[error("'{0}' is negative")]
    NegativeAmount(String),
    #[error("'{0}' is not a valid integer, or is too large: use digits only")]
    InvalidInteger(String),
    #[error("'{0}' is not a percentage rate such as 7.2: check that the row is complete")]
    InvalidRate(String),
}

/// The outcome of a loan import.
#[derive(Default)]
pub struct LoanImportSummary {
    /// Loans created.
    pub created_count: u64,
    /// Loans that the ledger already had.
    pub existing_count: u64,
    /// The first rejected loans.
    pub rejected: Vec<RejectedLoan>,
    /// The number of all rejected loans.
    pub rejected_count: u64,
}

/// A rejected loan and the reason.
pub struct RejectedLoan {
    /// The loan's line, its number, and the step that failed.
    loan: String,
    status: String,
}

impl RejectedLoan {
    /// Formats the rejection for machine-readable output.
    pub fn to_machine_readable(&self) -> String {
        format!("{}{}", self.loan, self.status)
    }

    /// Explains the rejection to the user.
    pub fn describe(&self) -> String {
        let reason = match &self.status[..] {
            "rate_outside_product" => {
                "the product does not allow its rate; `fen product show` lists the allowed rates".to_owned()
            }
            "periods_outside_product" => {
                "the product does not allow this number of instalments; `fen product show` lists the \
                 allowed range"
                    .to_owned()
            }
            "effective_on_must_not_follow_business_date" => {
                "it was disbursed after the file's as-of date, or after the ledger's business date".to_owned()
            }
            "amount_below_product_minimum" => "the amount is below the product's minimum".to_owned(),
            "amount_above_product_maximum" => "the amount is above the product's maximum".to_owned(),
            "product_not_found" => {
                "its product does not exist in the ledger: add it with `fen product`".to_owned()
            }
            other => other.replace('_', " "),
        };
        format!("{}{reason}", self.loan)
    }
}

impl LoanImportSummary {
    fn record_rejection(&mut self, loan: &ImportedLoan, step: &str, status: String) {
        self.rejected_count += 1;
        if self.rejected.len() < LISTED_REJECTIONS_MAX {
            let loan = format!("line {}: loan {}: {step}", loan.line, loan.key);
            self.rejected.push(RejectedLoan { loan, status });
        }
    }
}

/// Loans that have been read and are ready to be imported.
pub struct LoanImport {
    mapping: LoanMapping,
    loans: Vec<ImportedLoan>,
}

impl LoanImport {
    /// Reads all loans in the files with the mapping `text`, which was read from `map`.
    pub fn read(files: &[PathBuf], map: &Path, text: &str) -> Result<Self, ImportError> {
        let mapping = LoanMapping::read(map, text)?;
        let mut loans = Vec::new();
        for path in files {
            loans.extend(read(path, &mapping)?);
        }
        Ok(Self { mapping, loans })
    }

    /// Imports the loans into the ledger.
    pub fn post(&self, target: &ImportTarget) -> Result<LoanImportSummary, ImportError> {
        let as_of = parse_day(&self.mapping.as_of, "%Y-%m-%d")
            .map_err(|error| ImportError::rejected(error.to_string()))?;
        let mut migration =
            LoanMigration { target, mapping: &self.mapping, as_of, summary: LoanImportSummary::default() };
        migration.ensure_business_date()?;
        for loans in self.loans.chunks(LOANS_PER_COMMAND_MAX) {
            migration.import_batch(loans)?;
        }
        Ok(migration.summary)
    }
}

/// Reads all loans in a file. One invalid row rejects the entire file.
fn read(path: &Path, mapping: &LoanMapping) -> Result<Vec<ImportedLoan>, ImportError> {
    let rejected_file = |message: String| ImportError::rejected(format!("{}: {message}", path.display()));
    let file = File::open(path).map_err(|error| {
        ImportError::unreachable(format!("{}: cannot be opened: {error}", path.display()))
    })?;
    let form = TableConfig {
        encoding: mapping.file.encoding(),
        delimiter: mapping.file.delimiter.and_then(|delimiter| u8::try_from(delimiter).ok()),
        expected_column_names: mapping.column_names(),
        allow_short_rows: true,
        ..TableConfig::default()
    };
    let table_error =
        |error: TableError| rejected_file(format!("line {}: {}", error.line(), table_error_message(&error)));
    let mut table = TableReader::open(file, &form).map_err(table_error)?;
    let columns = ColumnIndexes::resolve_columns(mapping, &table).map_err(|error| {
        ImportError::usage(format!("{}: {error}", path.display()))
            .with_help(format!("the file's columns are {}", table.header().join(", ")))
    })?;
    let mut loans = Vec::new();
    while let Some(row) = table.next_row().map_err(table_error)? {
        let loan = parse_loan_row(row, mapping, &columns);
        loans.push(
            loan.map_err(|error| {
                rejected_file(format!("line {}: {error}; nothing was imported", row.line()))
            })?,
        );
    }
    Ok(loans)
}

fn parse_loan_row(
    row: TableRow<'_>,
    mapping: &LoanMapping,
    columns: &ColumnIndexes,
) -> Result<ImportedLoan, LoanRowError> {
    let currency = Currency::from_number(mapping.ledger);
    let form = AmountFormat {
        decimal_separator: mapping.decimal,
        thousands_separator: mapping.thousands,
        currency: currency.map(Currency::code),
        ..AmountFormat::with_decimals(currency.map_or(0, Currency::decimals))
    };
    let amount = |column: usize| {
        let parsed = form.read(row.cell(column)).map_err(LoanRowError::Amount)?;
        if parsed < 0 { Err(LoanRowError::NegativeAmount(row.cell(column).to_owned())) } else { Ok(parsed) }
    };
    let day = |column: usize| parse_day(row.cell(column), &mapping.date_format);
    let number = |column: usize| {
        let cell = row.cell(column);
        let digits = match parse_formatted_integer(cell) {
            Some((digits, IntegerFormat::WithDecimals)) => digits,
            Some((_, IntegerFormat::WithThousandsSeparator(_))) | None => Cow::Borrowed(cell),
        };
        let invalid = |_| LoanRowError::InvalidInteger(cell.to_owned());
        digits.parse::<u64>().map(u128::from).map_err(invalid)
    };
    let mut terms = SpecifiedTerms::default();
    if let Some(column) = columns.annual_rate {
        let cell = row.cell(column);
        let rate = cell.trim_end_matches('%').trim().replace(',', ".");
        let percent = Percent::parse(&rate).ok_or_else(|| LoanRowError::InvalidRate(cell.to_owned()))?;
        terms.rate = Some(Rate::annual(percent));
    }
    if let Some(column) = columns.periods {
        let too_many = |_| LoanRowError::InvalidInteger(row.cell(column).to_owned());
        terms.periods = Some(u16::try_from(number(column)?).map_err(too_many)?);
    }
    terms.first_due_on = columns.first_due_on.map(day).transpose()?;
    Ok(ImportedLoan {
        line: row.line(),
        key: row.cell(columns.id).to_owned(),
        id: number(columns.id)?,
        account: number(columns.account)?,
        disbursed_on: day(columns.date)?,
        principal: amount(columns.amount)?,
        total_repaid: columns.total_repaid.map_or(Ok(0), amount)?,
        terms,
    })
}

fn parse_day(text: &str, format: &str) -> Result<Day, DateError> {
    let day = i32::try_from(read_date(text, format)?).ok().and_then(Day::from_number);
    day.ok_or_else(|| DateError::OutOfRange(text.to_owned()))
}

/// A loan import in progress.
struct LoanMigration<'a> {
    target: &'a ImportTarget,
    mapping: &'a LoanMapping,
    /// The date on which the file's amounts were current.
    as_of: Day,
    summary: LoanImportSummary,
}

impl LoanMigration<'_> {
    /// Derives the id of one of a loan's events.
    fn event_id(&self, loan: &ImportedLoan, event_name: &str) -> u128 {
        let name = format!("{event_name}\u{1f}{}", loan.id);
        Uuid::new_v5(&self.mapping.id_namespace(), name.as_bytes()).as_u128()
    }

    fn contra_account_id(&self) -> AccountId {
        AccountId::new(super::posting::derive_contra_account_id(
            self.mapping.ledger,
            self.mapping.contra.number,
        ))
    }

    /// Checks the business date. A ledger that has none starts on the day after the file's as-of date.
    fn ensure_business_date(&self) -> Result<(), ImportError> {
        let as_of = self.as_of;
        match self.target.business_date()? {
            Some(today) if today <= as_of.to_string() => Err(ImportError::rejected(format!(
                "the ledger's business date is {today}, but the loans are as of {as_of}"
            ))
            .with_help(format!("close the days up to {as_of} first: fen day-end run --through {as_of}"))),
            Some(_) => Ok(()),
            None => Ok(self.target.run_day_end(business_date(as_of)).map(drop)?),
        }
    }

    fn import_batch(&mut self, loans: &[ImportedLoan]) -> Result<(), ImportError> {
        let (mapping, contra) = (self.mapping, self.contra_account_id());
        let ledger = LedgerCode::new(mapping.ledger);
        let account = |id, code| Account { id, ledger, code: Code::new(code), ..Account::default() };
        let mut accounts: Vec<Account> =
            loans.iter().map(|loan| account(AccountId::new(loan.account), mapping.account_code)).collect();
        accounts.push(account(contra, mapping.contra.code));
        self.target.create_accounts(&accounts)?;

        let disbursements = loans.iter().map(|loan| LoanOperation {
            id: self.event_id(loan, "paid out"),
            loan_id: LoanNumber(loan.id),
            effective_on: business_date(loan.disbursed_on),
            act: LoanAction::Disburse(Box::new(Opening {
                product_id: ProductNumber(mapping.product.into()),
                account_id: AccountId::new(loan.account),
                amount: Amount::new(loan.principal.unsigned_abs()),
                terms: loan.terms.clone(),
                ..Opening::default()
            })),
        });
        let statuses = status_names(&self.target.apply_loan_events(&disbursements.collect::<Vec<_>>())?);
        let mut accepted = Vec::with_capacity(loans.len());
        for (loan, status) in loans.iter().zip(statuses) {
            match status.as_str() {
                "created" => self.summary.created_count += 1,
                "exists" => self.summary.existing_count += 1,
                _ => {
                    self.summary.record_rejection(loan, "", status);
                    continue;
                }
            }
            accepted.push(loan);
        }
        if accepted.is_empty() {
            return Ok(());
        }
        self.move_principal_to_contra(&accepted, contra)?;
        self.post_past_repayments(&accepted, contra)
    }

    /// Moves the disbursed principal to the contra account, since the customer received it long ago.
    fn move_principal_to_contra(
        &mut self,
        loans: &[&ImportedLoan],
        contra: AccountId,
    ) -> Result<(), ImportError> {
        let events = loans.iter().map(|loan| Transfer {
            id: TransferId::new(self.event_id(loan, "principal")),
            debit_account_id: AccountId::new(loan.account),
            credit_account_id: contra,
            amount: Amount::new(loan.principal.unsigned_abs()),
            ledger: LedgerCode::new(self.mapping.ledger),
            code: Code::new(self.mapping.contra.code),
            user_data_128: loan.id,
            ..Transfer::default()
        });
        let statuses = status_names(&self.target.create_transfers(&events.collect::<Vec<_>>())?);
        self.record_failures(loans.iter().copied().zip(statuses), "its principal could not be migrated");
        Ok(())
    }

    /// Posts the amounts already paid on their due dates, oldest first.
    fn post_past_repayments(
        &mut self,
        loans: &[&ImportedLoan],
        contra: AccountId,
    ) -> Result<(), ImportError> {
        let found = self
            .target
            .run_report(report_query::Loans(loans.iter().map(|loan| LoanNumber(loan.id)).collect()))?;
        let mut events = Vec::new();
        let mut payers = Vec::new();
        for (loan, found) in loans.iter().zip(&found) {
            let already_paid = found.as_ref().map_or(0, |found| found.paid.total().0 + found.overpaid.0);
            let instalments = found.as_ref().map_or(&[][..], |found| &found.instalments);
            let payments = repayments_to_post(instalments, loan.total_repaid, already_paid, self.as_of);
            for (number, (on, minor)) in payments.into_iter().enumerate() {
                let amount = Amount::new(minor.unsigned_abs());
                events.push(LoanOperation {
                    id: self.event_id(loan, &format!("paid {already_paid} {number}")),
                    loan_id: LoanNumber(loan.id),
                    effective_on: business_date(on),
                    act: LoanAction::Repay { account_id: contra, amount, in_advance: None },
                });
                payers.push(*loan);
            }
        }
        for (events, payers) in events.chunks(LOANS_PER_COMMAND_MAX).zip(payers.chunks(LOANS_PER_COMMAND_MAX))
        {
            let statuses = status_names(&self.target.apply_loan_events(events)?);
            self.record_failures(payers.iter().copied().zip(statuses), "a repayment could not be migrated");
        }
        Ok(())
    }

    fn record_failures<'l>(
        &mut self,
        statuses: impl Iterator<Item = (&'l ImportedLoan, String)>,
        step: &str,
    ) {
        for (loan, status) in statuses.filter(|(_, status)| !matches!(status.as_str(), "created" | "exists"))
        {
            self.summary.record_rejection(loan, &format!("{step}: "), status);
        }
    }
}

/// Returns the repayments still to be posted, each on the due date that it covers. Any excess over what was
/// due is dated on the file's as-of date. Penalties are excluded, because these payments were made on time.
fn repayments_to_post(
    instalments: &[InstalmentView],
    paid: i128,
    already_paid: i128,
    as_of: Day,
) -> Vec<(Day, i128)> {
    let without_penalties = |parts: &ComponentAmounts| parts.total().0 - parts.penalties.0;
    let mut remaining = paid - already_paid;
    let mut payments = Vec::new();
    for row in instalments {
        let due_on = Day::parse(&row.due_on).filter(|due_on| remaining > 0 && *due_on <= as_of);
        let Some(due_on) = due_on else { break };
        let part = (without_penalties(&row.due) - without_penalties(&row.paid)).min(remaining);
        if part > 0 {
            payments.push((due_on, part));
            remaining -= part;
        }
    }
    if remaining > 0 {
        payments.push((as_of, remaining));
    }
    payments
}

fn status_names<S: Display>(outcomes: &[TimestampedStatus<S>]) -> Vec<String> {
    outcomes.iter().map(|outcome| outcome.status.to_string()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_json::responses::MinorUnits;

    fn sample_instalment(due_on: &str) -> InstalmentView {
        let none = ComponentAmounts::default();
        let due = ComponentAmounts { principal: MinorUnits(100), interest: MinorUnits(5), ..none };
        InstalmentView {
            n: 0,
            kind: String::new(),
            due_on: due_on.to_owned(),
            due,
            paid: none,
            paid_early: none,
            paid_late: none,
            waived: none,
            written_off: none,
            subsidised: MinorUnits(0),
            outstanding: due,
        }
    }

    #[test]
    fn payments_cover_the_oldest_instalments_first() {
        let mut rows = ["2026-01-01", "2026-02-01", "2026-03-01"].map(sample_instalment);
        let as_of = Day::parse("2026-02-10").unwrap();
        let paid = |amount| repayments_to_post(&rows, amount, 0, as_of);
        let on = |day: &str, amount| (Day::parse(day).unwrap(), amount);
        assert_eq!(paid(0), []);
        assert_eq!(paid(150), [on("2026-01-01", 105), on("2026-02-01", 45)]);
        assert_eq!(paid(215), [on("2026-01-01", 105), on("2026-02-01", 105), on("2026-02-10", 5)]);
        rows[0].paid = rows[0].due;
        assert_eq!(
            repayments_to_post(&rows, 150, 105, as_of),
            [on("2026-02-01", 45)],
            "an interrupted import resumes with the remainder"
        );
        assert_eq!(repayments_to_post(&rows, 105, 105, as_of), [], "nothing is paid twice");
    }
}
