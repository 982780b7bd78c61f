//! Non-money records: applied commands that move no money, as records of the journal.
//!
//! A limit that was set, a version of a product, a loan event beyond paying out and repaying, a business date that
//! began, an order to the registry of payment files, another caller: each is told whole by a run of records, so that it is
//! sealed, bound by proofs and told by the change feed as transfers are. What pays out or repays is told by its transfers.
//!
//! A non-money record is a head and, behind it, its body in parts of 32 bytes. All bear
//! [`TransferFlags::NON_MONEY`](crate::TransferFlags::NON_MONEY), no id and no account, and the stamp of the last transfer before,
//! so that stamps never fall along the journal and an import may go on behind it.
//!
//! | field | in the head | in a part |
//! |---|---|---|
//! | `code` | what it is, never zero | zero |
//! | `timeout` | how long the body is | how much of it is left, this part included |
//! | `user_data_128` | the account, loan, product or file | the second 16 bytes, little-endian |
//! | `amount` | the product of a product or loan event | the first 16 bytes, little-endian |
//! | `user_data_64`, `user_data_32`, `ledger` | the command's own stamp, its day, its currency | zero |
//!
//! The body is a command of one event, as the log keeps it. **Invariant.** A run stands together: the records of one of them
//! follow each other. Limits: a body of at most [`BODY_MAX`] bytes, as no command of one event is longer. Not told: how
//! the memory of a book is kept. Tested here, and by feeds from which a book is made again in the ledger's tests.

use crate::agreement::command::AgreementCommand;
use crate::loan::command::LoanCommand;
use crate::loan::product::ProductId;
use crate::opening::LimitChange;
use crate::payment_files::BatchOrder;
use crate::quantity::{Amount, BusinessDate, Code, LedgerCode, Timestamp, TimeoutSeconds};
use crate::transfer::{Transfer, TransferFlags};
use zerocopy::FromBytes;

/// The code of a business date's non-money record.
pub const BUSINESS_DATE_CODE: u16 = 9_300;
/// The code of a product's non-money record.
pub const PRODUCT_CODE: u16 = 9_301;
/// The code of a limit's non-money record.
pub const LIMIT_CODE: u16 = 9_302;
/// The code of the non-money record of an order to the registry of payment files. A loan event's one bears the code of its transfers.
pub const FILE_CODE: u16 = 9_303;
/// The code of the non-money record that names who asks for the commands behind it.
pub const CALLER_CODE: u16 = 9_304;
/// The code of the non-money record that says who may do what from there on.
pub const GRANTS_CODE: u16 = 9_307;

/// The code of a deposit product's non-money record.
pub const DEPOSIT_PRODUCT_CODE: u16 = 9_305;
/// The code of the non-money record of what is agreed on an account.
pub const AGREEMENT_CODE: u16 = 9_306;

/// The longest body.
pub const BODY_MAX: usize = 1 << 17;

/// How much of a body a record holds.
const PART_BYTES: usize = 32;

/// The most records of the journal that one of them takes.
pub const NON_MONEY_RECORDS_MAX: usize = 1 + BODY_MAX / PART_BYTES;

/// An applied command that moved no money, with what readers choose by.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NonMoneyRecord {
    /// What it is.
    pub code: Code,
    /// Currency, where it is of one.
    pub ledger: LedgerCode,
    /// The account, loan, product or file.
    pub about: u128,
    /// The product, if it is of one.
    pub product_id: ProductId,
    /// The day from which it counts, or that began; 1970-01-01 where it is of none.
    pub day: BusinessDate,
    /// When it was applied.
    pub stamp: Timestamp,
    /// The command.
    pub body: Vec<u8>,
}

/// What a non-money record tells.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Applied {
    /// An account has this limit from now on.
    Limit(LimitChange),
    /// A product came into force, a loan event was entered, or the day before a new business date was closed.
    Loans(LoanCommand),
    /// The registry of payment files took an order.
    File(BatchOrder),
    /// A deposit product came into force, or something was agreed on an account.
    Agreements(AgreementCommand),
    /// What bears a later stamp than this record, up to the next one of its kind, was asked for by this principal; where it is
    /// empty, by nobody who was named.
    Caller(String),
    /// Who may do what from here on, in JSON: a cluster's books judge by it.
    Grants(String),
}

impl NonMoneyRecord {
    /// What it tells.
    ///
    /// # Errors
    /// In words, where the body is no command of this release.
    pub fn applied(&self) -> Result<Applied, String> {
        match self.code.get() {
            LIMIT_CODE => match LimitChange::read_from_bytes(&self.body) {
                Ok(change) => Ok(Applied::Limit(change)),
                Err(_) => Err(format!("{} bytes are no change of a limit", self.body.len())),
            },
            FILE_CODE => BatchOrder::decode(&self.body).map(Applied::File),
            DEPOSIT_PRODUCT_CODE | AGREEMENT_CODE => {
                AgreementCommand::decode(&self.body).map(Applied::Agreements)
            }
            CALLER_CODE | GRANTS_CODE => match core::str::from_utf8(&self.body) {
                Ok(name) if self.code.get() == CALLER_CODE => Ok(Applied::Caller(name.to_owned())),
                Ok(grants) => Ok(Applied::Grants(grants.to_owned())),
                Err(_) => Err(format!("{} bytes are no text", self.body.len())),
            },
            _ => LoanCommand::decode(&self.body).map(Applied::Loans),
        }
    }

    pub(crate) fn records(&self, timestamp: Timestamp) -> impl Iterator<Item = Transfer> {
        let record = Transfer { flags: TransferFlags::NON_MONEY, timestamp, ..Transfer::default() };
        let length = |bytes: usize| TimeoutSeconds::new(u32::try_from(bytes).unwrap_or(u32::MAX));
        let header = Transfer {
            amount: Amount::new(self.product_id),
            user_data_128: self.about,
            user_data_64: self.stamp.get(),
            user_data_32: self.day.get().cast_unsigned(),
            timeout: length(self.body.len()),
            ledger: self.ledger,
            code: self.code,
            ..record
        };
        let parts = self.body.chunks(PART_BYTES).zip((0..self.body.len()).step_by(PART_BYTES));
        let part = move |(bytes, offset): (&[u8], usize)| {
            let mut padded = [0; PART_BYTES];
            padded.iter_mut().zip(bytes).for_each(|(target, byte)| *target = *byte);
            let [first, second] = halves(padded);
            Transfer {
                amount: Amount::new(u128::from_le_bytes(first)),
                user_data_128: u128::from_le_bytes(second),
                timeout: length(self.body.len().saturating_sub(offset)),
                ..record
            }
        };
        core::iter::once(header).chain(parts.map(part))
    }
}

fn halves(padded: [u8; PART_BYTES]) -> [[u8; 16]; 2] {
    let (first, second) = padded.split_at(16);
    [first, second].map(|half| half.try_into().expect("half of 32 bytes is 16"))
}

/// What a record of the journal is to a reader of non-money records.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReadStep {
    /// The last part of a non-money record.
    Whole(NonMoneyRecord),
    /// A part of a non-money record that goes on.
    Part,
    /// A part of a non-money record whose beginning the reader has not met.
    Stray,
}

/// Puts non-money records together, part by part.
#[derive(Clone, Default)]
pub struct NonMoneyReader {
    partial: Option<(NonMoneyRecord, usize)>,
}

impl NonMoneyReader {
    /// Whether a non-money record has begun and goes on.
    pub fn is_within(&self) -> bool {
        self.partial.is_some()
    }

    /// Lets go of what has begun: its next records are missing.
    pub fn lose(&mut self) {
        self.partial = None;
    }

    /// Takes the next record that bears [`TransferFlags::NON_MONEY`].
    pub fn take(&mut self, record: &Transfer) -> ReadStep {
        let length = usize::try_from(record.timeout.get()).unwrap_or(usize::MAX);
        let (non_money, remaining) = if record.code.is_zero() {
            let Some((mut non_money, remaining)) = self.partial.take() else { return ReadStep::Stray };
            if remaining != length {
                return ReadStep::Stray;
            }
            let bytes = [record.amount.get().to_le_bytes(), record.user_data_128.to_le_bytes()];
            non_money.body.extend(bytes.as_flattened().iter().take(remaining));
            (non_money, remaining.saturating_sub(PART_BYTES))
        } else {
            let non_money = NonMoneyRecord {
                code: record.code,
                ledger: record.ledger,
                about: record.user_data_128,
                product_id: record.amount.get(),
                day: BusinessDate::new(record.user_data_32.cast_signed()),
                stamp: Timestamp::new(record.user_data_64),
                body: Vec::new(),
            };
            (non_money, length)
        };
        if remaining == 0 {
            return ReadStep::Whole(non_money);
        }
        self.partial = Some((non_money, remaining));
        ReadStep::Part
    }
}

/// The non-money record that ends where some records of the journal end, if one does.
pub fn last_in(records: &[Transfer]) -> Option<NonMoneyRecord> {
    let is_header = |record: &Transfer| !record.code.is_zero();
    let (_, run) = records.split_at_checked(records.iter().rposition(is_header)?)?;
    let mut reader = NonMoneyReader::default();
    let is_part = |record: &&Transfer| record.flags.contains(TransferFlags::NON_MONEY);
    let steps: Vec<ReadStep> = run.iter().take_while(is_part).map(|record| reader.take(record)).collect();
    match steps.into_iter().next_back()? {
        ReadStep::Whole(non_money) => Some(non_money),
        ReadStep::Part | ReadStep::Stray => None,
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{ReadStep as Piece};

#[cfg(test)]
mod tests {
    use super::*;

    fn non_money(length: usize) -> NonMoneyRecord {
        NonMoneyRecord {
            code: Code::new(PRODUCT_CODE),
            ledger: LedgerCode::new(156),
            about: 7,
            product_id: u128::MAX,
            day: BusinessDate::new(-3),
            stamp: Timestamp::new(99),
            body: (0..=u8::MAX).cycle().take(length).collect(),
        }
    }

    #[test]
    fn record_of_any_length_round_trips() {
        for length in [0, 1, 31, 32, 33, 64, 1_000, BODY_MAX] {
            let written = non_money(length);
            let records: Vec<Transfer> = written.records(Timestamp::new(5)).collect();
            assert_eq!(records.len(), 1 + length.div_ceil(PART_BYTES));
            assert!(records.iter().all(|record| !record.is_transfer() && record.id.is_zero()));
            let mut reader = NonMoneyReader::default();
            let mut steps: Vec<ReadStep> = records.iter().map(|record| reader.take(record)).collect();
            assert_eq!(last_in(&records).as_ref(), Some(&written));
            assert_eq!(last_in(&records[..records.len() - 1]), None);
            assert_eq!(steps.pop(), Some(ReadStep::Whole(written)));
            assert!(steps.iter().all(|step| *step == ReadStep::Part) && !reader.is_within());
        }
    }

    #[test]
    fn record_with_a_missing_part_never_completes() {
        let records: Vec<Transfer> = non_money(100).records(Timestamp::new(5)).collect();
        for missing in 0..records.len() {
            let mut reader = NonMoneyReader::default();
            let rest = records.iter().enumerate().filter(|(index, _)| *index != missing);
            let steps: Vec<ReadStep> = rest.map(|(_, record)| reader.take(record)).collect();
            assert!(steps.iter().all(|step| !matches!(step, ReadStep::Whole(_))), "{missing}");
        }
    }
}
