//! Reads the loans file that `fen export` writes: the commands that shaped the loans, in order, and the final
//! state of each loan.

use crate::error::{ImportError, InputError};
use data_encoding::HEXLOWER_PERMISSIVE;
use fen_book::agreement::command::AgreementCommand;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::control::product_bits_from_product_id;
use fen_book::loan::day_end::TIMESTAMPS_PER_CHUNK;
use fen_book::non_money::{NonMoneyCommand, NonMoneyRecord};
use fen_book::{AccountId, BusinessDate, Code, LedgerCode, ProductNumber, Timestamp};
use fen_tabular::TextReader;
use serde_json::Value;
use std::collections::HashSet;
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

/// The number of timestamps that one loan event uses after its first.
pub(super) const LOAN_EVENT_EXTRA_TIMESTAMPS: u64 = 31;

/// A line reader for the loans file.
pub(super) struct LoanExportReader {
    path: PathBuf,
    reader: BufReader<TextReader<File>>,
    line: u64,
}

/// A command to replay.
pub(super) struct ExportedCommand {
    pub(super) line: u64,
    pub(super) command: NonMoneyCommand,
    /// Everything booked before this timestamp must be replayed first.
    pub(super) replay_after_timestamp: u64,
    /// The clock value at which the command is replayed.
    pub(super) clock_timestamp: u64,
    /// For the reversal of an event that the ledger made: the number of the loan's events between the two.
    pub(super) events_between: Option<usize>,
}

/// A line of the file.
pub(super) enum LoanExportLine {
    Command(ExportedCommand),
    /// The exported state of a loan.
    Loan(u64, Value),
}

/// Returns whether a file starts with the header of a loans export.
pub(super) fn is_loans_export(path: &Path) -> Result<bool, ImportError> {
    let mut prefix = Vec::new();
    let mut reader = TextReader::new(open(path)?, None).take(4_096);
    // Invalid text is reported later, when the file is read as another format.
    let _is_text = reader.read_to_end(&mut prefix);
    let line = prefix.split(|byte| *byte == b'\n').next();
    let header: Option<Value> = line.and_then(|line| serde_json::from_slice(line).ok());
    Ok(header.is_some_and(|header| header["export"] == "loans"))
}

fn open(path: &Path) -> Result<File, ImportError> {
    File::open(path).map_err(|error| ImportError::unreadable(path, error))
}

impl LoanExportReader {
    pub(super) fn open(path: &Path) -> Result<Self, ImportError> {
        let mut lines = Self {
            path: path.to_owned(),
            reader: BufReader::with_capacity(1 << 18, TextReader::new(open(path)?, None)),
            line: 0,
        };
        let header = lines.next_value()?.unwrap_or_default();
        if header["version"] != 1 {
            return Err(ImportError::at_line(path, lines.line, InputError::NewerExport)
                .with_help("import it with that release"));
        }
        Ok(lines)
    }

    fn invalid_line(&self, reason: Option<Box<dyn std::error::Error + Send + Sync>>) -> ImportError {
        ImportError::at_line(&self.path, self.line, InputError::ExportRecord(reason))
            .with_help("import the file unmodified")
    }

    fn next_value(&mut self) -> Result<Option<Value>, ImportError> {
        let mut text = String::new();
        loop {
            text.clear();
            self.line += 1;
            let size = self.reader.read_line(&mut text);
            if size.map_err(|error| self.invalid_line(Some(error.into())))? == 0 {
                return Ok(None);
            }
            if !text.trim().is_empty() {
                break;
            }
        }
        let value = serde_json::from_str(&text);
        value.map(Some).map_err(|error| self.invalid_line(Some(error.into())))
    }

    pub(super) fn next(&mut self) -> Result<Option<LoanExportLine>, ImportError> {
        let Some(mut value) = self.next_value()? else { return Ok(None) };
        if let Some(loan) = value.get_mut("loan") {
            return Ok(Some(LoanExportLine::Loan(self.line, loan.take())));
        }
        let record = parse_record(&value).ok_or_else(|| self.invalid_line(None))?;
        let command = record.decode_command().map_err(|reason| self.invalid_line(Some(reason.into())))?;
        let timestamp = record.stamp.get();
        let chunk = u64::try_from(TIMESTAMPS_PER_CHUNK).unwrap_or_default();
        let (replay_after_timestamp, clock_timestamp) = match &command {
            // A day-end has the timestamp of the last posting before the new date.
            NonMoneyCommand::Loans(LoanCommand::DayEnd { .. }) => (timestamp + 1, timestamp + chunk),
            NonMoneyCommand::Loans(LoanCommand::Orders(_))
            | NonMoneyCommand::Agreements(AgreementCommand::Orders(_) | AgreementCommand::Lend(_)) => {
                (timestamp, timestamp + LOAN_EVENT_EXTRA_TIMESTAMPS)
            }
            // A limit set when an account is opened has the account's timestamp.
            NonMoneyCommand::Limit(_) => (timestamp + 1, timestamp + 1),
            NonMoneyCommand::Loans(LoanCommand::PutProduct(_))
            | NonMoneyCommand::Agreements(AgreementCommand::PutProduct(_))
            | NonMoneyCommand::File(_)
            | NonMoneyCommand::Caller(_)
            | NonMoneyCommand::Grants(_) => (timestamp, timestamp),
        };
        Ok(Some(LoanExportLine::Command(ExportedCommand {
            line: self.line,
            command,
            replay_after_timestamp,
            clock_timestamp,
            events_between: value["events_between"].as_u64().and_then(|count| count.try_into().ok()),
        })))
    }
}

fn parse_record(value: &Value) -> Option<NonMoneyRecord> {
    Some(NonMoneyRecord {
        code: Code::new(value["code"].as_u64()?.try_into().ok()?),
        stamp: Timestamp::new(value["timestamp"].as_u64()?),
        body: HEXLOWER_PERMISSIVE.decode(value["encoded"].as_str()?.as_bytes()).ok()?,
        ledger: LedgerCode::default(),
        about: 0,
        product_id: ProductNumber::ZERO,
        day: BusinessDate::default(),
    })
}

/// The control accounts of a file's products, which the ledger opens and posts to itself.
#[derive(Default)]
pub(super) struct ControlAccounts(HashSet<u64>);

impl ControlAccounts {
    pub(super) fn read_from(path: &Path) -> Result<Self, ImportError> {
        let mut products = HashSet::new();
        let mut lines = LoanExportReader::open(path)?;
        while let Some(line) = lines.next()? {
            let LoanExportLine::Command(ExportedCommand { command, .. }) = line else { continue };
            let product = if let NonMoneyCommand::Loans(LoanCommand::PutProduct(product)) = &command {
                product.id
            } else if let NonMoneyCommand::Agreements(AgreementCommand::PutProduct(product)) = &command {
                product.id
            } else {
                continue;
            };
            products.insert(product_bits_from_product_id(ProductNumber(product)));
        }
        Ok(Self(products))
    }

    pub(super) fn contains(&self, account: AccountId) -> bool {
        let id = account.get();
        let product = u64::try_from((id & u128::from(u64::MAX)) >> 8).unwrap_or_default();
        id >> 64 == u128::from(u64::MAX) && self.0.contains(&product)
    }
}
