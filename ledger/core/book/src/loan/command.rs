//! Loan commands as they are encoded in the log: a product, loan events, or a day-end step.
//!
//! The encoding is a kind, a count, and then each event's fields in order, little-endian. An optional field
//! is preceded by a presence byte. The encoding is canonical, with no unused bits and no trailing bytes.

use super::day_end::{DayEndReply, TIMESTAMPS_PER_CHUNK};
use super::order::{LoanOperation, read_event_and_reversed_id};
pub use super::timestamps::TIMESTAMPS_PER_EVENT;
use crate::codec::{FieldReader, FieldWriter};
use crate::error::DecodeError;
use crate::outcome::TimestampedStatus;
use crate::quantity::{BusinessDate, TransferId};
use fen_loans::product::Product;
use fen_loans::product_status::ProductStatus;
use fen_loans::status::LoanStatus;

/// Maximum number of loan events in one command. A product or a day-end step counts as one.
pub const LOAN_OPERATIONS_MAX: usize = 1_024;

const KIND_PUT_PRODUCT: u8 = 1;
const KIND_LOAN_OPERATIONS: u8 = 2;
const KIND_DAY_END: u8 = 3;

/// The space reserved for each event of a command. It fits a repayment, the most common event.
const RESERVED_BYTES_PER_EVENT: usize = 80;

/// Timestamps reserved for a product: one per control account.
const TIMESTAMPS_PER_PRODUCT: usize = 32;

const _: () = assert!(
    fen_loans::control::ROLES <= TIMESTAMPS_PER_PRODUCT,
    "each control account has its own timestamp"
);

const _: () = assert!(fen_loans::control::ROLES < 32, "an event has fewer transfers than timestamps");

/// An invariant checked by `Command::decode` and by every caller that appends commands to the log.
pub(crate) const DECODE_INVARIANT_MESSAGE: &str = "the log only accepts loan commands that decode";

/// A command to the loan subsystem.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LoanCommand {
    /// Registers a product.
    PutProduct(Box<Product>),
    /// Loan events.
    Orders(Vec<LoanOperation>),
    /// One chunk of day-end processing.
    DayEnd {
        /// The last day to close.
        through: BusinessDate,
        /// Maximum number of loans to process. Zero means the chunk limit.
        loans_max: u32,
    },
}

/// The response to a [`LoanCommand`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LoanReply {
    /// The result of registering a product.
    Product(TimestampedStatus<ProductStatus>),
    /// The results of loan events, in request order.
    Orders(Vec<TimestampedStatus<LoanStatus>>),
    /// The result of a day-end step.
    DayEnd(DayEndReply),
}

impl LoanCommand {
    /// Encodes the command.
    pub fn encode(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        match self {
            Self::PutProduct(product) => {
                writer.u8(KIND_PUT_PRODUCT);
                writer.u32(1);
                writer.put(product);
            }
            Self::Orders(orders) => {
                writer.bytes.reserve(orders.len().saturating_mul(RESERVED_BYTES_PER_EVENT));
                writer.u8(KIND_LOAN_OPERATIONS);
                writer.u32(u32::try_from(orders.len()).unwrap_or(u32::MAX));
                for order in orders {
                    writer.put(order);
                }
            }
            Self::DayEnd { through, loans_max } => {
                writer.u8(KIND_DAY_END);
                writer.u32(1);
                writer.i32(through.get());
                writer.u32(*loans_max);
            }
        }
        writer.bytes
    }

    /// Returns the status that any book would give a product that cannot be encoded in the log, because its
    /// lists are too long or its amounts are out of range. All other commands are validated by the book that
    /// receives them.
    pub fn unencodable_product_status(&self) -> Option<ProductStatus> {
        let Self::PutProduct(product) = self else { return None };
        let fits = Self::decode(&self.encode()).is_ok_and(|command| command == *self);
        if fits { None } else { product.first_validation_error() }
    }

    /// Decodes a command.
    ///
    /// # Errors
    /// Returns an error if the bytes are not a command that this release supports.
    pub fn decode(body: &[u8]) -> Result<Self, DecodeError> {
        Self::read(body).ok_or(DecodeError::InvalidLoanCommand { bytes: body.len() })
    }

    /// Returns the last day to close if the bytes are a day-end command. It decodes no loan events.
    pub fn day_end_through(body: &[u8]) -> Option<BusinessDate> {
        let body = Some(body).filter(|body| LoanOperationDecoder::from_body(body).is_none())?;
        let Self::DayEnd { through, .. } = Self::read(body)? else { return None };
        Some(through)
    }

    fn read(body: &[u8]) -> Option<Self> {
        if let Some(mut orders) = LoanOperationDecoder::from_body(body) {
            let all = orders.by_ref().collect();
            return orders.is_at_end().then_some(Self::Orders(all));
        }
        let mut reader = FieldReader::new(body);
        let command = match (reader.u8()?, reader.u32()?) {
            (KIND_PUT_PRODUCT, 1) => Self::PutProduct(reader.get()?),
            (KIND_DAY_END, 1) => {
                Self::DayEnd { through: BusinessDate::new(reader.i32()?), loans_max: reader.u32()? }
            }
            _ => return None,
        };
        reader.is_at_end().then_some(command)
    }

    /// Checks that the bytes are a valid command, at a fraction of the cost of decoding.
    ///
    /// # Errors
    /// Same as [`LoanCommand::decode`].
    pub fn check(body: &[u8]) -> Result<(), DecodeError> {
        let is_valid = LoanOperationDecoder::from_body(body)
            .map_or_else(|| Self::read(body).is_some(), |orders| orders.event_and_reversed_ids().is_some());
        if is_valid { Ok(()) } else { Err(DecodeError::InvalidLoanCommand { bytes: body.len() }) }
    }

    /// Returns the number of events in an encoded command and the timestamps that they need, or zeros if it
    /// is not a command.
    pub(crate) fn event_and_timestamp_counts(body: &[u8]) -> (usize, usize) {
        let mut reader = FieldReader::new(body);
        let (Some(kind), Some(count)) = (reader.u8(), reader.u32()) else { return (0, 0) };
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        let timestamps = match kind {
            KIND_PUT_PRODUCT => TIMESTAMPS_PER_PRODUCT,
            KIND_DAY_END => TIMESTAMPS_PER_CHUNK,
            _ => usize::try_from(TIMESTAMPS_PER_EVENT).unwrap_or(usize::MAX),
        };
        (count, count.saturating_mul(timestamps))
    }

    /// Returns the client-chosen transfer ids in an encoded command.
    pub(crate) fn transfer_ids(body: &[u8]) -> Vec<TransferId> {
        LoanOperationDecoder::from_body(body)
            .and_then(LoanOperationDecoder::event_and_reversed_ids)
            .unwrap_or_default()
    }
}

/// An iterator that lazily decodes the events of a command.
pub(crate) struct LoanOperationDecoder<'a> {
    reader: FieldReader<'a>,
    remaining: u32,
}

impl<'a> LoanOperationDecoder<'a> {
    /// Creates the iterator. Returns `None` if the bytes are another kind of command or invalid.
    pub(crate) fn from_body(body: &'a [u8]) -> Option<Self> {
        let mut reader = FieldReader::new(body);
        let (kind, remaining) = (reader.u8()?, reader.u32()?);
        (kind == KIND_LOAN_OPERATIONS && usize::try_from(remaining).ok()? <= LOAN_OPERATIONS_MAX)
            .then_some(Self { reader, remaining })
    }

    /// Returns the number of remaining events.
    pub(crate) fn remaining(&self) -> u32 {
        self.remaining
    }

    /// Returns whether all events have been read and no bytes remain.
    pub(crate) fn is_at_end(&self) -> bool {
        self.remaining == 0 && self.reader.is_at_end()
    }

    /// Returns the ids of all events and of the events that they reverse, or `None` if any event is
    /// malformed.
    fn event_and_reversed_ids(mut self) -> Option<Vec<TransferId>> {
        let mut ids = Vec::with_capacity(usize::try_from(self.remaining).unwrap_or(0));
        for _ in 0..self.remaining {
            let (id, reversed_id) = read_event_and_reversed_id(&mut self.reader)?;
            ids.push(TransferId::new(id));
            ids.extend(reversed_id.map(TransferId::new));
        }
        self.reader.is_at_end().then_some(ids)
    }
}

impl Iterator for LoanOperationDecoder<'_> {
    type Item = LoanOperation;

    /// Also returns `None` if an event is malformed. See [`LoanOperationDecoder::is_at_end`].
    fn next(&mut self) -> Option<LoanOperation> {
        let remaining = self.remaining.checked_sub(1)?;
        let order = self.reader.get()?;
        self.remaining = remaining;
        Some(order)
    }
}
