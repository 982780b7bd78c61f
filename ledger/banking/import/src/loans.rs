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

use crate::date::{date_text, read_date};
use crate::error::ImportError;
use crate::target::ImportTarget;
use fen_tabular::{AmountFormat, IntegerFormat, Table, TableConfig, TableRow, plain_number};
use fen_terms::Currency;
pub use mapping::is_loan_mapping;
use mapping::{ColumnIndexes, LoanMapping};
use serde_json::{Value, json};
use std::borrow::Cow;
use std::fs::File;
use std::path::{Path, PathBuf};
use uuid::Uuid;

/// Maximum number of loans per command.
const LOANS_MAX: usize = 500;

/// Maximum number of rejected loans listed individually. The rest are only counted.
const LISTED_MAX: usize = 20;

/// A loan as read from its row.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Loan {
    line: u64,
    key: String,
    id: u128,
    account: u128,
    disbursed_on: String,
    principal: i128,
    paid: i128,
    terms: Vec<(&'static str, String)>,
}

/// The outcome of a loan import.
#[derive(Default)]
pub struct LoanImportSummary {
    /// Loans created.
    pub loans: u64,
    /// Loans that the ledger already had.
    pub present: u64,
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
    pub fn to_code(&self) -> String {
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
    fn refuse(&mut self, loan: &Loan, step: &str, status: String) {
        self.rejected_count += 1;
        if self.rejected.len() < LISTED_MAX {
            let loan = format!("line {}: loan {}: {step}", loan.line, loan.key);
            self.rejected.push(RejectedLoan { loan, status });
        }
    }
}

/// Loans that have been read and are ready to be imported.
pub struct LoanImport {
    mapping: LoanMapping,
    loans: Vec<Loan>,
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
    pub fn post(&self, books: &ImportTarget) -> Result<LoanImportSummary, ImportError> {
        let mut migration =
            LoanMigration { books, mapping: &self.mapping, summary: LoanImportSummary::default() };
        migration.ensure_business_date()?;
        for loans in self.loans.chunks(LOANS_MAX) {
            migration.import_batch(loans)?;
        }
        Ok(migration.summary)
    }
}

/// Reads all loans in a file. One invalid row rejects the entire file.
fn read(path: &Path, mapping: &LoanMapping) -> Result<Vec<Loan>, ImportError> {
    let rejected_file = |message: String| ImportError::rejected(format!("{}: {message}", path.display()));
    let file = File::open(path).map_err(|error| {
        ImportError::unreachable(format!("{}: cannot be opened: {error}", path.display()))
    })?;
    let form = TableConfig {
        encoding: mapping.file.encoding(),
        delimiter: mapping.file.delimiter.and_then(|delimiter| u8::try_from(delimiter).ok()),
        columns: mapping.column_names(),
        allow_short_rows: true,
        ..TableConfig::default()
    };
    let mut table = Table::open(file, &form).map_err(|error| rejected_file(error.to_string()))?;
    let columns = ColumnIndexes::find(mapping, &table).map_err(|message| {
        ImportError::usage(format!("{}: {message}", path.display()))
            .help(format!("the file's columns are {}", table.header().join(", ")))
    })?;
    let mut loans = Vec::new();
    while let Some(row) = table.next_row().map_err(|error| rejected_file(error.to_string()))? {
        let loan = loan(row, mapping, &columns);
        loans.push(loan.map_err(|message| {
            rejected_file(format!("line {}: {message}; nothing was imported", row.line()))
        })?);
    }
    Ok(loans)
}

fn loan(row: TableRow<'_>, mapping: &LoanMapping, columns: &ColumnIndexes) -> Result<Loan, String> {
    let currency = Currency::from_number(mapping.ledger);
    let form = AmountFormat {
        decimal: mapping.decimal,
        thousands: mapping.thousands,
        currency: currency.map(Currency::code),
        ..AmountFormat::of(currency.map_or(0, Currency::decimals))
    };
    let amount = |column: usize| {
        let parsed = form.read(row.cell(column)).map_err(|error| format!("{error}; {}", error.help()))?;
        if parsed < 0 { Err(format!("'{}' is negative", row.cell(column))) } else { Ok(parsed) }
    };
    let day = |column: usize| read_date(row.cell(column), &mapping.date_format).map(date_text);
    let number = |column: usize| {
        let cell = row.cell(column);
        let digits = match plain_number(cell) {
            Some((digits, IntegerFormat::WithDecimals)) => digits,
            Some((_, IntegerFormat::Grouped(_))) | None => Cow::Borrowed(cell),
        };
        let invalid = |_| format!("'{cell}' is not a valid integer, or is too large: use digits only");
        digits.parse::<u64>().map(u128::from).map_err(invalid)
    };
    let mut terms = Vec::new();
    if let Some(column) = columns.annual_rate {
        let cell = row.cell(column);
        let rate = cell.trim_end_matches('%').trim().replace(',', ".");
        if rate.parse::<f64>().is_err() {
            return Err(format!(
                "'{cell}' is not a percentage rate such as 7.2: check that the row is complete"
            ));
        }
        terms.push(("annual_rate", rate));
    }
    if let Some(column) = columns.periods {
        terms.push(("periods", number(column)?.to_string()));
    }
    if let Some(column) = columns.first_due_on {
        terms.push(("first_due_on", day(column)?));
    }
    Ok(Loan {
        line: row.line(),
        key: row.cell(columns.id).to_owned(),
        id: number(columns.id)?,
        account: number(columns.account)?,
        disbursed_on: day(columns.date)?,
        principal: amount(columns.amount)?,
        paid: columns.paid.map_or(Ok(0), amount)?,
        terms,
    })
}

/// A loan import in progress.
struct LoanMigration<'a> {
    books: &'a ImportTarget,
    mapping: &'a LoanMapping,
    summary: LoanImportSummary,
}

impl LoanMigration<'_> {
    /// Derives the id of one of a loan's events.
    fn event_id(&self, loan: &Loan, event_name: &str) -> String {
        let name = format!("{event_name}\u{1f}{}", loan.id);
        Uuid::new_v5(&self.mapping.namespace(), name.as_bytes()).as_u128().to_string()
    }

    fn contra(&self) -> String {
        super::posting::contra_id(self.mapping.ledger, self.mapping.contra.number).to_string()
    }

    /// Checks the business date. A ledger that has none starts on the day after the file's as-of date.
    fn ensure_business_date(&self) -> Result<(), ImportError> {
        let as_of = &self.mapping.as_of;
        match self.books.business_date()? {
            Some(today) if today <= *as_of => Err(ImportError::rejected(format!(
                "the ledger's business date is {today}, but the loans are as of {as_of}"
            ))
            .help(format!("close the days up to {as_of} first: fen day-end run --through {as_of}"))),
            Some(_) => Ok(()),
            None => self.books.execute(&json!({"op": "day_end", "through": as_of})).map(|_| ()),
        }
    }

    fn import_batch(&mut self, loans: &[Loan]) -> Result<(), ImportError> {
        let (mapping, contra) = (self.mapping, self.contra());
        let account_event = |id: String, code: u16| json!({"id": id, "ledger": mapping.ledger, "code": code});
        let mut accounts: Vec<Value> =
            loans.iter().map(|loan| account_event(loan.account.to_string(), mapping.account_code)).collect();
        accounts.push(account_event(contra.clone(), mapping.contra.code));
        self.books.execute(&json!({"op": "create_accounts", "events": accounts}))?;

        let disbursements = loans.iter().map(|loan| {
            let mut event_id = json!({"id": self.event_id(loan, "paid out"), "loan_id": loan.id.to_string(),
                "product_id": mapping.product.to_string(), "account_id": loan.account.to_string(),
                "amount": loan.principal.to_string(), "effective_on": loan.disbursed_on});
            for (name, value) in &loan.terms {
                event_id[*name] =
                    if *name == "periods" { json!(value.parse::<u64>().ok()) } else { json!(value) };
            }
            event_id
        });
        let disbursements: Vec<Value> = disbursements.collect();
        let statuses = statuses(&self.books.execute(&json!({"op": "disburse", "events": disbursements}))?);
        let mut accepted = Vec::with_capacity(loans.len());
        for (loan, status) in loans.iter().zip(statuses) {
            match status.as_str() {
                "created" => self.summary.loans += 1,
                "exists" => self.summary.present += 1,
                _ => {
                    self.summary.refuse(loan, "", status);
                    continue;
                }
            }
            accepted.push(loan);
        }
        self.absorb_principal(&accepted, &contra)?;
        self.repay(&accepted, &contra)
    }

    /// Moves the disbursed principal to the contra account, since the customer received it long ago.
    fn absorb_principal(&mut self, loans: &[&Loan], contra: &str) -> Result<(), ImportError> {
        let events = loans.iter().map(|loan| {
            json!({"id": self.event_id(loan, "principal"), "debit_account_id": loan.account.to_string(),
                "credit_account_id": contra, "amount": loan.principal.to_string(), "ledger": self.mapping.ledger,
                "code": self.mapping.contra.code, "user_data_128": loan.id.to_string()})
        });
        let events: Vec<Value> = events.collect();
        let statuses = statuses(&self.books.execute(&json!({"op": "create_transfers", "events": events}))?);
        self.record_failures(loans.iter().copied().zip(statuses), "its principal could not be migrated");
        Ok(())
    }

    /// Posts the amounts already paid on their due dates, oldest first.
    fn repay(&mut self, loans: &[&Loan], contra: &str) -> Result<(), ImportError> {
        let ids: Vec<String> = loans.iter().map(|loan| loan.id.to_string()).collect();
        let found = self.books.execute(&json!({"op": "lookup_loans", "ids": ids}))?;
        let mut events = Vec::new();
        let mut payers = Vec::new();
        for (loan, found) in loans.iter().zip(found["results"].as_array().into_iter().flatten()) {
            let already_paid = paid_before(found);
            for (number, (on, amount)) in
                payments(found, loan.paid, &self.mapping.as_of).into_iter().enumerate()
            {
                events.push(
                    json!({"id": self.event_id(loan, &format!("paid {already_paid} {number}")), "loan_id": loan.id.to_string(),
                    "account_id": contra, "amount": amount.to_string(), "effective_on": on}),
                );
                payers.push(*loan);
            }
        }
        for (events, payers) in events.chunks(LOANS_MAX).zip(payers.chunks(LOANS_MAX)) {
            let statuses = statuses(&self.books.execute(&json!({"op": "repay", "events": events}))?);
            self.record_failures(payers.iter().copied().zip(statuses), "a repayment could not be migrated");
        }
        Ok(())
    }

    fn record_failures<'l>(&mut self, statuses: impl Iterator<Item = (&'l Loan, String)>, step: &str) {
        for (loan, status) in statuses.filter(|(_, status)| !matches!(status.as_str(), "created" | "exists"))
        {
            self.summary.refuse(loan, &format!("{step}: "), status);
        }
    }
}

/// Sums an object's components in minor units: principal, interest and fees, and optionally penalties.
fn sum(parts: &Value, with_penalties: bool) -> i128 {
    let parts = parts.as_object().into_iter().flatten();
    let included = parts.filter(|(name, _)| with_penalties || name.as_str() != "penalties");
    included.filter_map(|(_, part)| part.as_str()?.parse::<i128>().ok()).sum()
}

/// Returns the amount that the ledger already records as paid on a loan.
fn paid_before(loan: &Value) -> i128 {
    let overpaid = loan["overpaid"].as_str().and_then(|amount| amount.parse::<i128>().ok());
    sum(&loan["paid"], true) + overpaid.unwrap_or_default()
}

/// Returns the repayments still to be posted, each on the due date that it covers. Any excess over what was
/// due is dated on the file's as-of date. Penalties are excluded, because these payments were made on time.
fn payments(loan: &Value, paid: i128, as_of: &str) -> Vec<(String, i128)> {
    let mut remaining = paid - paid_before(loan);
    let mut payments: Vec<(String, i128)> = Vec::new();
    for row in loan["instalments"].as_array().into_iter().flatten() {
        let due_on = row["due_on"].as_str().unwrap_or_default();
        if remaining <= 0 || due_on > as_of {
            break;
        }
        let part = (sum(&row["due"], false) - sum(&row["paid"], false)).min(remaining);
        if part > 0 {
            payments.push((due_on.to_owned(), part));
            remaining -= part;
        }
    }
    if remaining > 0 {
        payments.push((as_of.to_owned(), remaining));
    }
    payments
}

fn statuses(reply: &Value) -> Vec<String> {
    let results = reply["results"].as_array().into_iter().flatten();
    results.map(|result| result["status"].as_str().unwrap_or_default().to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payments_cover_the_oldest_instalments_first() {
        let row = |due_on: &str| json!({"due_on": due_on, "due": {"principal": "100", "interest": "5", "fees": "0"}});
        let loan = json!({"instalments": [row("2026-01-01"), row("2026-02-01"), row("2026-03-01")]});
        let paid = |amount| payments(&loan, amount, "2026-02-10");
        let on = |day: &str, amount| (day.to_owned(), amount);
        assert_eq!(paid(0), []);
        assert_eq!(paid(150), [on("2026-01-01", 105), on("2026-02-01", 45)]);
        assert_eq!(paid(215), [on("2026-01-01", 105), on("2026-02-01", 105), on("2026-02-10", 5)]);
        let mut partly_imported = loan.clone();
        partly_imported["paid"] = json!({"principal": "100", "interest": "5", "penalties": "0"});
        partly_imported["instalments"][0]["paid"] = partly_imported["paid"].clone();
        assert_eq!(
            payments(&partly_imported, 150, "2026-02-10"),
            [on("2026-02-01", 45)],
            "an interrupted import resumes with the remainder"
        );
        assert_eq!(payments(&partly_imported, 105, "2026-02-10"), [], "nothing is paid twice");
    }
}
