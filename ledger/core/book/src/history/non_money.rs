//! Non-money records: journal records of applied commands that move no money.
//!
//! These cover limit changes, product versions, loan events other than disbursements and repayments, new
//! business dates, payment file registry commands and caller changes. Each is stored in full as a run of
//! journal records, so it is sealed, covered by proofs and published in the change feed just like a transfer.
//! Disbursements and repayments are represented by their transfers. A [`LoanNotice`] is stored in the same way.
//!
//! A non-money record consists of a header followed by its body in 32-byte parts. All of them have
//! [`TransferFlags::NON_MONEY`](crate::TransferFlags::NON_MONEY), no id, no accounts, and the timestamp of
//! the preceding transfer. Timestamps therefore never decrease in the journal, and an import can continue
//! after the record.
//!
//! | field | in the header | in a part |
//! |---|---|---|
//! | `code` | the record type, never zero | zero |
//! | `timeout` | the body length | the remaining length, including this part |
//! | `user_data_128` | the account, loan, product or file | the second 16 bytes, little-endian |
//! | `amount` | the product of a product or loan event | the first 16 bytes, little-endian |
//! | `user_data_64`, `user_data_32`, `ledger` | the command's own timestamp, date and currency | zero |
//!
//! The body is a single-event command in its log encoding. **Invariant.** The journal records of one run are
//! contiguous. Limits: a body is at most [`BODY_MAX`] bytes, because no single-event command is longer. Not
//! recorded: how a book manages its memory. Tested here, and by ledger tests that rebuild a book from its
//! feed.

use crate::ProductNumber;
use crate::account_opening::LimitChange;
use crate::agreement::command::AgreementCommand;
use crate::error::DecodeError;
use crate::loan::command::LoanCommand;
use crate::payment_files::BatchOperation;
use crate::quantity::{AccountId, Amount, BusinessDate, Code, LedgerCode, TimeoutSeconds, Timestamp};
use crate::transfer::{Transfer, TransferFlags};
use zerocopy::FromBytes;

/// The non-money record code for a new business date.
pub const BUSINESS_DATE_CODE: u16 = 9_300;
/// The non-money record code for a product.
pub const PRODUCT_CODE: u16 = 9_301;
/// The non-money record code for a limit change.
pub const LIMIT_CODE: u16 = 9_302;
/// The non-money record code for a payment file registry command. A loan event's record uses the code of its
/// transfers.
pub const PAYMENT_FILE_RECORD_CODE: u16 = 9_303;
/// The non-money record code for the caller of the commands that follow.
pub const CALLER_RECORD_CODE: u16 = 9_304;
/// The non-money record code for the permissions that apply from that point on.
pub const GRANTS_CODE: u16 = 9_307;

/// The non-money record code for a deposit product.
pub const DEPOSIT_PRODUCT_CODE: u16 = 9_305;
/// The non-money record code for an agreement on an account.
pub const AGREEMENT_CODE: u16 = 9_306;

fen_terms::named! {
    /// The kind of a [`LoanNotice`]. Its number is the code of its non-money record.
    LoanNoticeKind: u16 {
        /// A loan that had no arrears has some.
        Overdue = 9_310, "overdue";
        /// Day-end could not collect all that was due on an instalment's due date.
        CollectionFailed = 9_311, "collection_failed";
        /// Nothing is owed any more.
        Settled = 9_312, "settled";
    }
}

/// A change in a loan's standing, which no command states. The loan is the record's `about`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LoanNotice {
    /// What happened.
    pub kind: LoanNoticeKind,
    /// The borrower's account.
    pub account_id: AccountId,
    /// The amount that is past due.
    pub amount: Amount,
}

impl LoanNotice {
    pub(crate) fn encode(&self) -> Vec<u8> {
        [self.account_id.get().to_le_bytes(), self.amount.get().to_le_bytes()].concat()
    }
}

/// Maximum body length.
pub const BODY_MAX: usize = 1 << 17;

/// Body bytes per journal record.
const BODY_BYTES_PER_RECORD: usize = 32;

/// Maximum number of journal records in one non-money record.
pub const NON_MONEY_RECORDS_MAX: usize = 1 + BODY_MAX / BODY_BYTES_PER_RECORD;

/// An applied command that moved no money, with the fields that readers filter by.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NonMoneyRecord {
    /// The record type.
    pub code: Code,
    /// The currency that the command concerns, if applicable.
    pub ledger: LedgerCode,
    /// The id of the account, loan, product or file that the command concerns.
    pub about: u128,
    /// The product that the command concerns, if applicable.
    pub product_id: ProductNumber,
    /// The command's effective date, or the business date that started. 1970-01-01 if not applicable.
    pub day: BusinessDate,
    /// The time at which the command was applied.
    pub stamp: Timestamp,
    /// The encoded command.
    pub body: Vec<u8>,
}

/// The decoded content of a non-money record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NonMoneyCommand {
    /// An account's limit changed.
    Limit(LimitChange),
    /// A product came into force, a loan event was accepted, or the day before a new business date was
    /// closed.
    Loans(LoanCommand),
    /// The payment file registry accepted a command.
    File(BatchOperation),
    /// A deposit product came into force, or an agreement on an account was made.
    Agreements(AgreementCommand),
    /// The principal that requested everything with a later timestamp, up to the next caller record. Empty
    /// means anonymous.
    Caller(String),
    /// The permissions from this point on, as JSON. A cluster's ledger uses them for authorisation.
    Grants(String),
}

impl NonMoneyRecord {
    /// Returns the notice that the record holds in place of a command, if any.
    pub fn loan_notice(&self) -> Option<LoanNotice> {
        let kind = LoanNoticeKind::from_number(self.code.get())?;
        let [account, amount] =
            split_body_part(self.body.as_slice().try_into().ok()?).map(u128::from_le_bytes);
        Some(LoanNotice { kind, account_id: AccountId::new(account), amount: Amount::new(amount) })
    }

    /// Decodes the body.
    ///
    /// # Errors
    /// Returns an error if the body is not a command that this release supports.
    pub fn decode_command(&self) -> Result<NonMoneyCommand, DecodeError> {
        match self.code.get() {
            LIMIT_CODE => match LimitChange::read_from_bytes(&self.body) {
                Ok(change) => Ok(NonMoneyCommand::Limit(change)),
                Err(_) => Err(DecodeError::InvalidLimitChange { bytes: self.body.len() }),
            },
            PAYMENT_FILE_RECORD_CODE => BatchOperation::decode(&self.body).map(NonMoneyCommand::File),
            DEPOSIT_PRODUCT_CODE | AGREEMENT_CODE => {
                AgreementCommand::decode(&self.body).map(NonMoneyCommand::Agreements)
            }
            CALLER_RECORD_CODE | GRANTS_CODE => match core::str::from_utf8(&self.body) {
                Ok(name) if self.code.get() == CALLER_RECORD_CODE => {
                    Ok(NonMoneyCommand::Caller(name.to_owned()))
                }
                Ok(grants) => Ok(NonMoneyCommand::Grants(grants.to_owned())),
                Err(_) => Err(DecodeError::InvalidText { bytes: self.body.len() }),
            },
            _ if self.loan_notice().is_some() => Err(DecodeError::Notice),
            _ => LoanCommand::decode(&self.body).map(NonMoneyCommand::Loans),
        }
    }

    pub(crate) fn to_journal_records(&self, timestamp: Timestamp) -> impl Iterator<Item = Transfer> {
        let record = Transfer { flags: TransferFlags::NON_MONEY, timestamp, ..Transfer::default() };
        let length = |bytes: usize| TimeoutSeconds::new(u32::try_from(bytes).unwrap_or(u32::MAX));
        let header = Transfer {
            amount: Amount::new(self.product_id.get()),
            user_data_128: self.about,
            user_data_64: self.stamp.get(),
            user_data_32: self.day.get().cast_unsigned(),
            timeout: length(self.body.len()),
            ledger: self.ledger,
            code: self.code,
            ..record
        };
        let parts =
            self.body.chunks(BODY_BYTES_PER_RECORD).zip((0..self.body.len()).step_by(BODY_BYTES_PER_RECORD));
        let part = move |(bytes, offset): (&[u8], usize)| {
            let mut padded = [0; BODY_BYTES_PER_RECORD];
            padded.iter_mut().zip(bytes).for_each(|(target, byte)| *target = *byte);
            let [first, second] = split_body_part(padded);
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

fn split_body_part(padded: [u8; BODY_BYTES_PER_RECORD]) -> [[u8; 16]; 2] {
    let (first, second) = padded.split_at(16);
    [first, second].map(|half| half.try_into().expect("half of 32 bytes is 16"))
}

/// The result of passing one journal record to a non-money record reader.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NonMoneyReadStep {
    /// The last part, which completes a non-money record.
    Whole(NonMoneyRecord),
    /// A part of a non-money record that is not complete yet.
    Part,
    /// A part of a non-money record whose start the reader has not seen.
    Stray,
}

/// Reassembles non-money records from their parts.
#[derive(Clone, Default)]
pub struct NonMoneyReader {
    partial_record: Option<(NonMoneyRecord, usize)>,
}

impl NonMoneyReader {
    /// Returns whether a non-money record is partially read.
    pub fn is_mid_record(&self) -> bool {
        self.partial_record.is_some()
    }

    /// Discards the partial record because its next parts are missing.
    pub fn discard_partial(&mut self) {
        self.partial_record = None;
    }

    /// Consumes the next record that has [`TransferFlags::NON_MONEY`].
    pub fn consume_record(&mut self, record: &Transfer) -> NonMoneyReadStep {
        let length = usize::try_from(record.timeout.get()).unwrap_or(usize::MAX);
        let (non_money, remaining) = if record.code.is_zero() {
            let Some((mut non_money, remaining)) = self.partial_record.take() else {
                return NonMoneyReadStep::Stray;
            };
            if remaining != length {
                return NonMoneyReadStep::Stray;
            }
            let bytes = [record.amount.get().to_le_bytes(), record.user_data_128.to_le_bytes()];
            non_money.body.extend(bytes.as_flattened().iter().take(remaining));
            (non_money, remaining.saturating_sub(BODY_BYTES_PER_RECORD))
        } else {
            let non_money = NonMoneyRecord {
                code: record.code,
                ledger: record.ledger,
                about: record.user_data_128,
                product_id: ProductNumber(record.amount.get()),
                day: BusinessDate::new(record.user_data_32.cast_signed()),
                stamp: Timestamp::new(record.user_data_64),
                body: Vec::new(),
            };
            (non_money, length)
        };
        if remaining == 0 {
            return NonMoneyReadStep::Whole(non_money);
        }
        self.partial_record = Some((non_money, remaining));
        NonMoneyReadStep::Part
    }
}

/// Returns the non-money record that ends exactly at the end of `records`, if any.
pub fn trailing_non_money_record(records: &[Transfer]) -> Option<NonMoneyRecord> {
    let is_header = |record: &Transfer| !record.code.is_zero();
    let (_, run) = records.split_at_checked(records.iter().rposition(is_header)?)?;
    let mut reader = NonMoneyReader::default();
    let is_part = |record: &&Transfer| record.flags.contains(TransferFlags::NON_MONEY);
    let steps: Vec<NonMoneyReadStep> =
        run.iter().take_while(is_part).map(|record| reader.consume_record(record)).collect();
    match steps.into_iter().next_back()? {
        NonMoneyReadStep::Whole(non_money) => Some(non_money),
        NonMoneyReadStep::Part | NonMoneyReadStep::Stray => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ProductNumber;

    fn sample_non_money_record(length: usize) -> NonMoneyRecord {
        NonMoneyRecord {
            code: Code::new(PRODUCT_CODE),
            ledger: LedgerCode::new(156),
            about: 7,
            product_id: ProductNumber::MAX,
            day: BusinessDate::new(-3),
            stamp: Timestamp::new(99),
            body: (0..=u8::MAX).cycle().take(length).collect(),
        }
    }

    #[test]
    fn record_of_any_length_round_trips() {
        for length in [0, 1, 31, 32, 33, 64, 1_000, BODY_MAX] {
            let written = sample_non_money_record(length);
            let records: Vec<Transfer> = written.to_journal_records(Timestamp::new(5)).collect();
            assert_eq!(records.len(), 1 + length.div_ceil(BODY_BYTES_PER_RECORD));
            assert!(records.iter().all(|record| !record.is_money_transfer() && record.id.is_zero()));
            let mut reader = NonMoneyReader::default();
            let mut steps: Vec<NonMoneyReadStep> =
                records.iter().map(|record| reader.consume_record(record)).collect();
            assert_eq!(trailing_non_money_record(&records).as_ref(), Some(&written));
            assert_eq!(trailing_non_money_record(&records[..records.len() - 1]), None);
            assert_eq!(steps.pop(), Some(NonMoneyReadStep::Whole(written)));
            assert!(steps.iter().all(|step| *step == NonMoneyReadStep::Part) && !reader.is_mid_record());
        }
    }

    #[test]
    fn record_with_a_missing_part_never_completes() {
        let records: Vec<Transfer> =
            sample_non_money_record(100).to_journal_records(Timestamp::new(5)).collect();
        for missing in 0..records.len() {
            let mut reader = NonMoneyReader::default();
            let rest = records.iter().enumerate().filter(|(index, _)| *index != missing);
            let steps: Vec<NonMoneyReadStep> =
                rest.map(|(_, record)| reader.consume_record(record)).collect();
            assert!(steps.iter().all(|step| !matches!(step, NonMoneyReadStep::Whole(_))), "{missing}");
        }
    }
}
