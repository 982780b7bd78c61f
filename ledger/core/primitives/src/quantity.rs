//! Newtypes for the ledger's quantities, so that an account id can never be added to an amount.
//!
//! All are plain little-endian integers in memory and on disk. They do no validation: whether an id may be
//! zero is a command's rule (`id_must_not_be_zero`), and a violated rule is reported as a status.

use crate::codec::{Field, FieldReader, FieldWriter};
use core::fmt;
use core::num::ParseIntError;
use core::str::FromStr;
use fen_terms::Day;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

macro_rules! quantity {
    ($(#[$doc:meta])* $name:ident($visibility:vis $inner:ty)) => {
        $(#[$doc])*
        #[derive(
            Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash,
            FromBytes, IntoBytes, Immutable, KnownLayout,
        )]
        #[repr(transparent)]
        pub struct $name($visibility $inner);

        impl $name {
            /// The smallest value; in filters and optional fields it means "absent".
            pub const ZERO: Self = Self(0);
            /// The largest value. It is reserved in ids and means "as much as is available" in amounts.
            pub const MAX: Self = Self(<$inner>::MAX);

            /// Wraps the integer without validation.
            #[inline]
            pub const fn new(value: $inner) -> Self {
                Self(value)
            }
            /// Returns the integer.
            #[inline]
            pub const fn get(self) -> $inner {
                self.0
            }
            /// Returns whether this is [`Self::ZERO`].
            #[inline]
            pub const fn is_zero(self) -> bool {
                self.0 == 0
            }
            /// Returns whether this is [`Self::MAX`].
            #[inline]
            pub const fn is_max(self) -> bool {
                self.0 == <$inner>::MAX
            }
        }

        impl Field for $name {
            #[inline]
            fn write(&self, writer: &mut FieldWriter) {
                writer.put(&self.0);
            }
            #[inline]
            fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
                reader.get().map(Self)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self.0)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }

        impl From<$inner> for $name {
            fn from(value: $inner) -> Self {
                Self(value)
            }
        }

        impl From<$name> for $inner {
            fn from(value: $name) -> Self {
                value.0
            }
        }

        impl FromStr for $name {
            type Err = ParseIntError;

            /// Parses decimal digits, hexadecimal digits after `0x`, or a UUID.
            fn from_str(text: &str) -> Result<Self, ParseIntError> {
                if let Some(digits) = text.strip_prefix("0x") {
                    return <$inner>::from_str_radix(digits, 16).map(Self);
                }
                let is_uuid = text.len() == 36 && text.bytes().filter(|byte| *byte == b'-').count() == 4;
                if is_uuid {
                    return <$inner>::from_str_radix(&text.replace('-', ""), 16).map(Self);
                }
                text.parse().map(Self)
            }
        }
    };
}

quantity! {
    /// An account id. The upper 64 bits identify the customer; if they are zero, the entire id does.
    AccountId(u128)
}
quantity! {
    /// A transfer id, chosen by the client. It is the idempotency key.
    TransferId(u128)
}
quantity! {
    /// The id of a loan or credit line.
    LoanNumber(pub u128)
}
quantity! {
    /// The id of a loan product.
    ProductNumber(pub u128)
}
quantity! {
    /// An amount in minor units (fen, cents) of its ledger's currency. Never negative: the direction is debit
    /// or credit.
    Amount(u128)
}
quantity! {
    /// The currency or asset of an account; for currencies the ISO 4217 number (CNY = 156).
    LedgerCode(u32)
}
quantity! {
    /// The bank's own code for the kind of an account or the reason of a transfer.
    Code(u16)
}
quantity! {
    /// Nanoseconds since 1970-01-01T00:00Z. The leader assigns one to every event, in strictly increasing
    /// order.
    Timestamp(u64)
}
quantity! {
    /// The business date, in days since 1970-01-01. It is advanced by day-end, not by a clock.
    ///
    /// This is the stored form of a date. It can hold any number, because logs contain commands that were rejected for
    /// their date, and zero means "absent". [`BusinessDate::day`] validates it.
    BusinessDate(i32)
}
quantity! {
    /// A duration in seconds for which a pending transfer reserves funds. Zero means no expiry.
    TimeoutSeconds(u32)
}
quantity! {
    /// The index of an account in its table: dense, in creation order, never reused.
    AccountSlot(u32)
}
quantity! {
    /// The position of a record in the journal, counted from zero over the ledger's lifetime.
    RecordNumber(u64)
}

/// The largest timestamp. The top bit is reserved, as in `TigerBeetle`'s protocol, whose statuses Fen shares.
pub const TIMESTAMP_MAX: Timestamp = Timestamp::new((1 << 63) - 1);

/// Nanoseconds in a second.
pub const NANOSECONDS_PER_SECOND: u64 = 1_000_000_000;

impl Timestamp {
    /// Returns whether a client may send this as an event's timestamp: above zero and at most
    /// [`TIMESTAMP_MAX`].
    #[inline]
    pub const fn is_in_range(self) -> bool {
        self.get() > 0 && self.get() <= TIMESTAMP_MAX.get()
    }

    /// Returns the timestamp that is this many nanoseconds later. Consecutive records are one nanosecond apart.
    #[inline]
    pub const fn plus(self, nanoseconds: u64) -> Timestamp {
        Timestamp::new(self.get().saturating_add(nanoseconds))
    }

    /// Returns the timestamp that is this many nanoseconds earlier, or zero.
    #[inline]
    pub const fn minus(self, nanoseconds: u64) -> Timestamp {
        Timestamp::new(self.get().saturating_sub(nanoseconds))
    }

    /// Returns this timestamp plus a timeout, or `None` if the result exceeds [`TIMESTAMP_MAX`].
    #[inline]
    pub fn checked_after(self, timeout: TimeoutSeconds) -> Option<Timestamp> {
        let nanoseconds = u64::from(timeout.get()).checked_mul(NANOSECONDS_PER_SECOND)?;
        let timestamp = Timestamp::new(self.get().checked_add(nanoseconds)?);
        timestamp.is_in_range().then_some(timestamp)
    }
}

impl BusinessDate {
    /// Returns the calendar day, or `None` if the number is out of range.
    #[inline]
    pub const fn day(self) -> Option<Day> {
        Day::from_number(self.get())
    }
}

impl From<Day> for BusinessDate {
    #[inline]
    fn from(day: Day) -> Self {
        Self::new(day.number())
    }
}

impl Amount {
    /// Returns the sum, or `None` if it overflows 128 bits.
    #[inline]
    pub const fn checked_add(self, other: Amount) -> Option<Amount> {
        match self.get().checked_add(other.get()) {
            Some(sum) => Some(Amount::new(sum)),
            None => None,
        }
    }

    /// Returns the sum, or the largest amount if it overflows 128 bits.
    #[must_use]
    #[inline]
    pub const fn saturating_add(self, other: Amount) -> Amount {
        Amount::new(self.get().saturating_add(other.get()))
    }

    /// Returns the difference, or `None` if it would be negative.
    #[inline]
    pub const fn checked_sub(self, other: Amount) -> Option<Amount> {
        match self.get().checked_sub(other.get()) {
            Some(difference) => Some(Amount::new(difference)),
            None => None,
        }
    }

    /// Returns the difference, or zero if it would be negative.
    #[must_use]
    #[inline]
    pub const fn saturating_sub(self, other: Amount) -> Amount {
        Amount::new(self.get().saturating_sub(other.get()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_parse_from_decimal_hex_and_uuid() {
        assert_eq!("4711".parse(), Ok(AccountId::new(4711)));
        assert_eq!("0xff".parse(), Ok(TransferId::new(255)));
        assert_eq!(
            "00000000-0000-0000-0000-0000000000ff".parse::<TransferId>().map(u128::from),
            Ok(255),
            "a UUID parses to its 128 bits"
        );
        for text in ["", "x", "1.0", "-1", "0x", "340282366920938463463374607431768211456"] {
            assert!(text.parse::<Amount>().is_err(), "{text}");
        }
        assert!("70000".parse::<Code>().is_err());
    }
}
