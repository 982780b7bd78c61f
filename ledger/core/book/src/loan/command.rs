//! A command to the loan side, as bytes in the log: a product, loan events, or a step of day-end.
//!
//! The bytes are a kind, a count, and then each order's fields in turn, little-endian, optional ones behind a byte that
//! says whether they are there. What decodes is exactly what encodes: no spare bits, no trailing bytes.

use super::day_end::{DayEndReply, TIMESTAMPS_PER_CHUNK};
use super::order::LoanOrder;
use super::product::Product;
use super::product_status::ProductStatus;
use super::status::LoanStatus;
use crate::codec::{Reader, Writer};
use crate::outcome::Outcome;
use crate::quantity::{BusinessDate, TransferId};

/// The most loan orders in one command; a product or a step of day-end is one order.
pub const ORDERS_MAX: usize = 1_024;

const KIND_PRODUCT: u8 = 1;
const KIND_ORDERS: u8 = 2;
const KIND_DAY_END: u8 = 3;

/// How many stamps a product takes: one for each control account.
const TIMESTAMPS_PER_PRODUCT: usize = 32;

const _: () = assert!(super::control::ROLES <= TIMESTAMPS_PER_PRODUCT, "each control account has its stamp");

/// How many stamps each loan event takes: one for each transfer that it can come to.
pub const TIMESTAMPS_PER_EVENT: u64 = 32;

const _: () = assert!(super::control::ROLES < 32, "an event has fewer transfers than it has stamps");

/// What `Command::decode` checks, and every caller that appends commands to the log.
pub(crate) const DECODES: &str = "the log takes loan commands that decode";

/// A command to the loan side.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LoanCommand {
    /// Puts a product in force.
    PutProduct(Box<Product>),
    /// Loan events.
    Orders(Vec<LoanOrder>),
    /// A chunk of the way to the end of a day.
    DayEnd {
        /// The last day to be closed.
        through: BusinessDate,
        /// How many loans are taken at most; zero is as many as a chunk may have.
        loans_max: u32,
    },
}

/// The answer to a [`LoanCommand`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LoanReply {
    /// To a product.
    Product(Outcome<ProductStatus>),
    /// To orders, in their order.
    Orders(Vec<Outcome<LoanStatus>>),
    /// To a step of day-end.
    DayEnd(DayEndReply),
}

impl LoanCommand {
    /// The command's bytes.
    pub fn encode(&self) -> Vec<u8> {
        let mut writer = Writer::default();
        match self {
            Self::PutProduct(product) => {
                writer.u8(KIND_PRODUCT);
                writer.u32(1);
                writer.product(product);
            }
            Self::Orders(orders) => {
                writer.u8(KIND_ORDERS);
                writer.u32(u32::try_from(orders.len()).unwrap_or(u32::MAX));
                for order in orders {
                    writer.order(order);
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

    /// What every book answers to a product that no log can carry: one with longer lists or other amounts than a product may
    /// have. All else is answered by the book that it reaches.
    pub fn refusal(&self) -> Option<ProductStatus> {
        let Self::PutProduct(product) = self else { return None };
        let fits = Self::decode(&self.encode()).is_ok_and(|command| command == *self);
        if fits { None } else { product.first_contradiction() }
    }

    /// The command of some bytes.
    ///
    /// # Errors
    /// In words, where they are none of this release.
    pub fn decode(body: &[u8]) -> Result<Self, String> {
        Self::read(body).ok_or_else(|| decode_error(body))
    }

    fn read(body: &[u8]) -> Option<Self> {
        if let Some(mut orders) = Orders::of(body) {
            let all = orders.by_ref().collect();
            return orders.is_at_end().then_some(Self::Orders(all));
        }
        let mut reader = Reader::new(body);
        let command = match (reader.u8()?, reader.u32()?) {
            (KIND_PRODUCT, 1) => Self::PutProduct(Box::new(reader.product()?)),
            (KIND_DAY_END, 1) => {
                Self::DayEnd { through: BusinessDate::new(reader.i32()?), loans_max: reader.u32()? }
            }
            _ => return None,
        };
        reader.is_at_end().then_some(command)
    }

    /// Whether some bytes are a command, at a fraction of what it costs to make one of them.
    ///
    /// # Errors
    /// As [`LoanCommand::decode`].
    pub fn check(body: &[u8]) -> Result<(), String> {
        let is_valid =
            Orders::of(body).map_or_else(|| Self::read(body).is_some(), |orders| orders.ids().is_some());
        if is_valid { Ok(()) } else { Err(decode_error(body)) }
    }

    /// How many orders some bytes hold, and how many stamps those take; nothing where they are no command.
    pub(crate) fn counts(body: &[u8]) -> (usize, usize) {
        let mut reader = Reader::new(body);
        let (Some(kind), Some(count)) = (reader.u8(), reader.u32()) else { return (0, 0) };
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        let timestamps = match kind {
            KIND_PRODUCT => TIMESTAMPS_PER_PRODUCT,
            KIND_DAY_END => TIMESTAMPS_PER_CHUNK,
            _ => usize::try_from(TIMESTAMPS_PER_EVENT).unwrap_or(usize::MAX),
        };
        (count, count.saturating_mul(timestamps))
    }

    /// The transfer ids that clients chose in some bytes.
    pub(crate) fn transfer_ids(body: &[u8]) -> Vec<TransferId> {
        Orders::of(body).and_then(Orders::ids).unwrap_or_default()
    }
}

fn decode_error(body: &[u8]) -> String {
    format!("{} bytes are not a loan command of this release", body.len())
}

/// The orders of a command, made one after the other as they are asked for.
pub(crate) struct Orders<'a> {
    reader: Reader<'a>,
    remaining: u32,
}

impl<'a> Orders<'a> {
    /// Those of some bytes; nothing where these are another command, or none.
    pub(crate) fn of(body: &'a [u8]) -> Option<Self> {
        let mut reader = Reader::new(body);
        let (kind, remaining) = (reader.u8()?, reader.u32()?);
        (kind == KIND_ORDERS && usize::try_from(remaining).ok()? <= ORDERS_MAX).then_some(Self { reader, remaining })
    }

    /// How many are to come.
    pub(crate) fn remaining(&self) -> u32 {
        self.remaining
    }

    /// Whether all were read, and nothing is behind them.
    pub(crate) fn is_at_end(&self) -> bool {
        self.remaining == 0 && self.reader.is_at_end()
    }

    /// The ids of all, and of events that they take back; nothing where one of them can't be read.
    fn ids(mut self) -> Option<Vec<TransferId>> {
        let mut ids = Vec::with_capacity(usize::try_from(self.remaining).unwrap_or(0));
        for _ in 0..self.remaining {
            let (id, reversed_id) = self.reader.order_ids()?;
            ids.push(TransferId::new(id));
            ids.extend(reversed_id.map(TransferId::new));
        }
        self.reader.is_at_end().then_some(ids)
    }
}

impl Iterator for Orders<'_> {
    type Item = LoanOrder;

    /// Nothing more either where one can't be read; see [`Orders::is_at_end`].
    fn next(&mut self) -> Option<LoanOrder> {
        let remaining = self.remaining.checked_sub(1)?;
        let order = self.reader.order()?;
        self.remaining = remaining;
        Some(order)
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{TIMESTAMPS_PER_EVENT as STAMPS_PER_EVENT};
