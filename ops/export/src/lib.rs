//! Record selection and row conversion, shared by `fen export` and `fen-parquet`.
//!
//! **Invariants.** A file only gets its final name when it is complete: it is written as `NAME.part` and then
//! renamed. A corrupt part of the history is reported on standard error, the rest is written, and the exit
//! code indicates that the export is incomplete.
//!
//! The columns are documented in `fen_json::report::export`. Tested by `ops/fen/tests/export.rs`, and with
//! third-party tools by `check`.

pub mod address;
pub mod holders;
pub mod lending;
pub mod loans;
mod output;
pub mod spreadsheet;
mod text;

pub use address::LedgerAddress;
pub use fen_json::report::export::{ACCOUNT_COLUMNS, LIMIT_COLUMN, TRANSFER_COLUMNS, record_kind_name};
pub use holders::{write_customers, write_deposits};
pub use lending::{write_instalments, write_loan_table};
pub use loans::write_loans;
pub use output::{StdoutWriter, is_pipe_closed, lock_stdout};
pub use text::{write_accounts, write_transfers};

use clap::{Args, ValueEnum};
use fen_api::{Client, ClientError, ClientOptions, ClientSecurity, ClusterConnection, Token};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_json::agreement_reply::AgreementsResponse;
use fen_ledger::export::{ExportLine, ExportRequest};
use fen_ledger::lookup::customer_of;
use fen_ledger::search::SEARCH_LIMIT_MAX;
use fen_ledger::{
    Account, AccountId, AccountSearch, Amount, BusinessDate, Ledger, LedgerCode, Period, Timestamp,
};
use fen_terms::Day;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The timeout for one page from a cluster. It allows for leader changes, and for the first page's search
/// through the entire history.
const PAGE_TIMEOUT: Duration = Duration::from_mins(2);
const ATTEMPT_TIMEOUT: Duration = Duration::from_mins(1);

/// The number of accounts per limit lookup.
const ACCOUNTS_PER_LOOKUP: usize = 8_189;

/// The records to export, and their source.
#[derive(Args, Debug)]
#[command(mut_arg("data", |data| data.required_unless_present("endpoint")))]
pub struct ExportSelection {
    #[command(flatten)]
    books: LedgerAddress,
    /// From this date (2026-03-01) or timestamp in nanoseconds.
    #[arg(long, value_name = "DATE or STAMP")]
    from: Option<PeriodBound>,
    /// Up to and including this date or timestamp.
    #[arg(long, value_name = "DATE or STAMP")]
    to: Option<PeriodBound>,
    /// Which date --from and --to select by.
    #[arg(long, value_enum, default_value_t = DateBasis::Booked)]
    by: DateBasis,
    /// Only this ledger: a currency's ISO 4217 number, such as 156. Can be repeated.
    #[arg(long, value_name = "NUMBER")]
    ledger: Vec<u32>,
    /// Only this account's transfers. Can be repeated.
    #[arg(long, value_name = "ID", value_parser = fen_json::parse_id)]
    account: Vec<u128>,
    /// Accounts as of the end of this business date. For loans: a table, as of the present business date.
    #[arg(long, value_name = "DATE", value_parser = parse_date, conflicts_with_all = ["from", "to"])]
    as_of: Option<Day>,
    /// Only customers who consented to data sharing (`fen customer --shares-facts`), as for a credit bureau: of loans as a
    /// table, instalments, deposits and customers.
    #[arg(long)]
    consented: bool,
}

/// The kind of record to export.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum ExportKind {
    /// Transfers, with posts, voids and expiries of reservations.
    Transfers,
    /// Accounts.
    Accounts,
    /// Loans with schedules, arrears and full history, as JSON; with --as-of a CSV table.
    Loans,
    /// Every instalment of every loan.
    Instalments,
    /// Accounts that earn interest.
    Deposits,
    /// Customers' totals, status and limits.
    Customers,
}

/// A record's dates.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum DateBasis {
    /// The business date on which it was booked.
    Booked,
    /// The value date.
    Value,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum PeriodBound {
    Date(Day),
    Timestamp(Timestamp),
}

/// An invalid date on the command line.
#[derive(Debug, thiserror::Error)]
enum DateError {
    #[error("invalid date '{text}': use YYYY-MM-DD")]
    InvalidDate { text: String },
    #[error("{text:?} is not a date (2026-03-31) or a timestamp")]
    InvalidPeriodBound { text: String },
}

impl std::str::FromStr for PeriodBound {
    type Err = DateError;

    fn from_str(text: &str) -> Result<Self, DateError> {
        if let Ok(nanoseconds) = text.parse::<u64>() {
            return Ok(Self::Timestamp(Timestamp::new(nanoseconds)));
        }
        Day::parse(text)
            .map(Self::Date)
            .ok_or_else(|| DateError::InvalidPeriodBound { text: text.to_owned() })
    }
}

fn parse_date(text: &str) -> Result<Day, DateError> {
    Day::parse(text).ok_or_else(|| DateError::InvalidDate { text: text.to_owned() })
}

/// An error that prevents an export.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// The arguments are inconsistent.
    #[error("{0}")]
    Usage(String),
    /// A file or ledger cannot be opened, read or written.
    #[error("{0}")]
    FileOrLedgerAccess(String),
    /// A value cannot be represented in the format.
    #[error("{0}")]
    UnrepresentableValue(String),
}

impl ExportError {
    /// Returns the process exit code.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::UnrepresentableValue(_) => 1,
            Self::Usage(_) => 2,
            Self::FileOrLedgerAccess(_) => 3,
        }
    }
}

impl From<ConnectionError> for ExportError {
    fn from(error: ConnectionError) -> Self {
        match error {
            ConnectionError::Rejected(rejected) => Self::UnrepresentableValue(rejected.message),
            ConnectionError::InvalidConfig(reason) | ConnectionError::InvalidCursor(reason) => {
                Self::Usage(reason)
            }
            ConnectionError::Unreachable(reason)
            | ConnectionError::Unavailable { message: reason, .. }
            | ConnectionError::DiskFull(fen_connection::RejectedRequest { message: reason, .. }) => {
                Self::FileOrLedgerAccess(reason)
            }
            ConnectionError::Ledger(error) => Self::FileOrLedgerAccess(error.to_string()),
        }
    }
}

/// Builds the error for a failed file operation.
pub fn file_error(path: &Path, error: &dyn std::fmt::Display) -> ExportError {
    ExportError::FileOrLedgerAccess(format!("{}: {error}", path.display()))
}

/// A summary of an export.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ExportSummary {
    /// The number of records written.
    pub records_written: u64,
    /// The number of history segments that could not be read.
    pub corrupt_segment_count: u64,
}

impl ExportSelection {
    fn period(&self) -> Result<Period, ExportError> {
        let date = BusinessDate::from;
        let (from, to) = match (self.from, self.to) {
            (None, None) => return Ok(Period::All),
            (Some(PeriodBound::Timestamp(_)) | None, Some(PeriodBound::Timestamp(_)) | None) => {
                let timestamp = |bound| {
                    if let Some(PeriodBound::Timestamp(timestamp)) = bound {
                        timestamp
                    } else {
                        Timestamp::ZERO
                    }
                };
                return Ok(Period::Stamps { min: timestamp(self.from), max: timestamp(self.to) });
            }
            (Some(PeriodBound::Date(from)), Some(PeriodBound::Date(to))) => (from, to),
            (Some(PeriodBound::Date(from)), None) => (from, Day::MAX),
            (None, Some(PeriodBound::Date(to))) => (Day::MIN, to),
            (Some(PeriodBound::Date(_)), Some(PeriodBound::Timestamp(_)))
            | (Some(PeriodBound::Timestamp(_)), Some(PeriodBound::Date(_))) => {
                let message = "--from and --to must both be dates or both be timestamps";
                return Err(ExportError::Usage(message.to_owned()));
            }
        };
        let (first, last) = (date(from), date(to));
        Ok(match self.by {
            DateBasis::Booked => Period::Booked { first, last },
            DateBasis::Value => Period::Valued { first, last },
        })
    }

    fn build_request(&self) -> Result<ExportRequest, ExportError> {
        Ok(ExportRequest {
            period: self.period()?,
            ledgers: self.ledger.iter().map(|number| LedgerCode::new(*number)).collect(),
            accounts: self.account.iter().map(|id| AccountId::new(*id)).collect(),
        })
    }

    /// Opens the embedded ledger, if a data directory is specified.
    fn open_embedded_ledger(&self) -> Result<Option<Ledger>, ExportError> {
        if let Some(data) = &self.books.data {
            // Opening would create a ledger if there is none.
            if !data.join("FORMAT").exists() {
                return Err(file_error(
                    data,
                    &"not a ledger directory; specify the data directory of a ledger",
                ));
            }
            return Ledger::open(data).map(Some).map_err(|error| file_error(data, &error));
        }
        Ok(None)
    }

    fn open_connection(&self) -> Result<Box<dyn Connection>, ExportError> {
        if let Some(ledger) = self.open_embedded_ledger()? {
            return Ok(Box::new(ledger));
        }
        let directory = self.books.certificates.as_deref();
        let token = Token::from_environment().map_err(|error| ExportError::Usage(error.to_string()))?;
        let security = directory.map(|directory| {
            ClientSecurity::from_tls_directory(directory, fen_net::SHARED_NODE_DNS_NAME, token.is_some())
        });
        let security =
            security.transpose().map_err(|error| ExportError::FileOrLedgerAccess(error.to_string()))?;
        let options = ClientOptions::new(PAGE_TIMEOUT, ATTEMPT_TIMEOUT, security);
        let connect = || Client::with_token(token.clone(), &self.books.endpoint, options.clone());
        let network = ClusterConnection::connect(1, connect)
            .map_err(|error: ClientError| ConnectionError::from(error))?;
        Ok(Box::new(network))
    }

    /// Passes every selected record to the callback, with the shard that booked it. Each shard's records come
    /// oldest first.
    ///
    /// # Errors
    /// Returns any [`ExportError`].
    pub fn for_each_record(
        &self,
        visit: RecordVisitor<'_, ExportLine>,
    ) -> Result<ExportSummary, ExportError> {
        self.reject_consented_flag()?;
        if self.as_of.is_some() {
            let message = "--as-of is for accounts, loans and instalments: transfers have --from and --to";
            return Err(ExportError::Usage(message.to_owned()));
        }
        let (request, connection) = (self.build_request()?, self.open_connection()?);
        let (mut written, mut after) = (ExportSummary::default(), None);
        loop {
            let page = connection.export(request.clone(), after)?;
            for (shard, line) in &page.lines {
                visit(*shard, line)?;
                written.records_written += 1;
            }
            page.errors.iter().for_each(|error| written.report_corruption(error));
            after = page.next_cursor;
            if after.is_none() {
                return Ok(written);
            }
        }
    }

    /// Passes every selected account to the callback in order of opening, in its state when its page is read.
    /// Accounts are filtered by ledger, id and opening period.
    ///
    /// # Errors
    /// Returns any [`ExportError`].
    pub fn for_each_account(&self, visit: RecordVisitor<'_, Account>) -> Result<ExportSummary, ExportError> {
        self.visit_accounts(false, &mut |shard, account, _| visit(shard, account))
    }

    /// Like [`ExportSelection::for_each_account`], but also passes the limit by which each account may exceed its
    /// balance constraint.
    ///
    /// # Errors
    /// Returns any [`ExportError`].
    pub fn for_each_account_with_limit(
        &self,
        visit: &mut dyn FnMut(&Account, Amount) -> Result<(), ExportError>,
    ) -> Result<ExportSummary, ExportError> {
        self.visit_accounts(true, &mut |_, account, limit| visit(account, limit))
    }

    fn visit_accounts(
        &self,
        has_limits: bool,
        visit: &mut dyn FnMut(u32, &Account, Amount) -> Result<(), ExportError>,
    ) -> Result<ExportSummary, ExportError> {
        self.reject_consented_flag()?;
        if let Some(day) = self.as_of {
            return self.accounts_as_of(day, visit);
        }
        let (ExportRequest { period, ledgers, accounts }, connection) =
            (self.build_request()?, self.open_connection()?);
        // A search for one customer uses an index, and needs only that customer's shard.
        let customer = accounts.first().copied().and_then(customer_of);
        let customer = customer.filter(|_| accounts.iter().all(|id| customer_of(*id) == customer));
        let search = AccountSearch { customer, limit: SEARCH_LIMIT_MAX, ..AccountSearch::default() };
        let (mut written, mut after) = (ExportSummary::default(), None);
        loop {
            let (page, next) = connection.find_accounts(search.clone(), period, after)?;
            let ids = page.iter().map(|account| account.id);
            let limits = if has_limits { connection.positions(ids.collect())? } else { Vec::new() };
            let limits = limits.iter().map(|found| found.as_ref().map_or(Amount::ZERO, |found| found.limit));
            for (account, limit) in page.iter().zip(limits.chain(std::iter::repeat(Amount::ZERO))) {
                let is_selected = (ledgers.is_empty() || ledgers.contains(&account.ledger))
                    && (accounts.is_empty() || accounts.contains(&account.id));
                if is_selected {
                    visit(0, account, limit)?;
                    written.records_written += 1;
                }
            }
            after = next;
            if after.is_none() {
                return Ok(written);
            }
        }
    }

    /// Visits every account as of the end of a business date. Limits are the current ones, because the ledger
    /// keeps no history of them.
    fn accounts_as_of(
        &self,
        day: Day,
        visit: &mut dyn FnMut(u32, &Account, Amount) -> Result<(), ExportError>,
    ) -> Result<ExportSummary, ExportError> {
        let Some(ledger) = self.open_embedded_ledger()? else {
            let message = "a cluster only exports the current state of accounts: export them every day after \
                 day-end, without --as-of";
            return Err(ExportError::Usage(message.to_owned()));
        };
        let found = fen_ledger::as_of::accounts_as_of(&ledger, BusinessDate::from(day));
        let found = found.map_err(|error| ExportError::FileOrLedgerAccess(error.to_string()))?;
        let is_selected = |account: &&Account| {
            (self.ledger.is_empty() || self.ledger.contains(&account.ledger.get()))
                && (self.account.is_empty() || self.account.contains(&account.id.get()))
        };
        let (mut written, connection): (_, &dyn Connection) = (ExportSummary::default(), &ledger);
        for accounts in found.iter().filter(is_selected).collect::<Vec<_>>().chunks(ACCOUNTS_PER_LOOKUP) {
            let ids = accounts.iter().map(|account| account.id);
            for (account, position) in accounts.iter().zip(connection.positions(ids.collect())?) {
                visit(0, account, position.map_or(Amount::ZERO, |position| position.limit))?;
                written.records_written += 1;
            }
        }
        Ok(written)
    }

    /// Returns which accounts may be exported. With `--consented`, only those of consenting customers may.
    pub(crate) fn exportable_accounts(
        &self,
        connection: &dyn Connection,
        accounts: &[AccountId],
    ) -> Result<Vec<bool>, ExportError> {
        if !self.consented {
            return Ok(vec![true; accounts.len()]);
        }
        let has_consented = |agreement: Option<AgreementsResponse>| {
            agreement.and_then(|agreement| agreement.customer).is_some_and(|customer| customer.shares_facts)
        };
        Ok(connection
            .run_report(report_query::Rules(accounts.to_vec()))?
            .into_iter()
            .map(has_consented)
            .collect())
    }

    /// Rejects `--consented` for exports that cannot be filtered by consent.
    pub(crate) fn reject_consented_flag(&self) -> Result<(), ExportError> {
        let message = "--consented is for loans with --as-of, instalments, deposits and customers";
        if self.consented { Err(ExportError::Usage(message.to_owned())) } else { Ok(()) }
    }

    /// Returns the date specified with `--as-of`.
    pub fn as_of(&self) -> Option<Day> {
        self.as_of
    }

    /// Returns whether no filter is set.
    fn is_unfiltered(&self) -> bool {
        self.from.is_none() && self.to.is_none() && self.ledger.is_empty() && self.account.is_empty()
    }
}

impl ExportSummary {
    pub(crate) fn report_corruption(&mut self, error: &dyn std::fmt::Display) {
        eprintln!("fen: {error}");
        self.corrupt_segment_count += 1;
    }
}

/// A callback that receives the shard and the record. An embedded ledger is shard 0.
pub type RecordVisitor<'a, T> = &'a mut dyn FnMut(u32, &T) -> Result<(), ExportError>;

/// Converts a business date to a calendar day.
pub fn to_calendar_day(date: BusinessDate) -> Day {
    date.day().unwrap_or(Day::MAX)
}

/// Returns the temporary path that a file has until it is complete.
pub fn temp_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".part");
    PathBuf::from(name)
}

/// Removes an incomplete file. The caller reports the cause.
pub(crate) fn remove_partial_file(temp: &Path) {
    if let Err(error) = std::fs::remove_file(temp) {
        eprintln!("fen: {}: {error}", temp.display());
    }
}
