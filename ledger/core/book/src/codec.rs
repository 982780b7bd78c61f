//! Sequential little-endian encoding for variable-size commands and registers. Each type adds its own fields
//! in a codec module next to it.
//!
//! **Invariant.** The encoding is canonical and round-trips exactly: there are no spare bits, and each value
//! has one representation.

use crate::quantity::{AccountId, Amount, BusinessDate};
use fen_terms::{Day, Percent};
use std::collections::BTreeMap;

/// Writes fields sequentially.
#[derive(Default)]
pub(crate) struct FieldWriter {
    pub(crate) bytes: Vec<u8>,
}

/// Reads fields sequentially. Methods return `None` on truncated or invalid input.
pub(crate) struct FieldReader<'a> {
    rest: &'a [u8],
}

macro_rules! integers {
    ($($name:ident),*) => {
        impl FieldWriter {
            $(pub(crate) fn $name(&mut self, value: $name) {
                self.bytes.extend_from_slice(&value.to_le_bytes());
            })*
        }
        impl FieldReader<'_> {
            $(pub(crate) fn $name(&mut self) -> Option<$name> {
                let (bytes, rest) = self.rest.split_first_chunk()?;
                self.rest = rest;
                Some($name::from_le_bytes(*bytes))
            })*
        }
    };
}

integers!(u8, u16, u32, u64, u128, i32);

/// Generates methods for enums that are stored as a number.
macro_rules! choices {
    ($($name:ident: $choice:ty;)*) => {
        impl FieldWriter {
            $(pub(crate) fn $name(&mut self, value: $choice) {
                self.u8(value.number());
            })*
        }
        impl FieldReader<'_> {
            $(pub(crate) fn $name(&mut self) -> Option<$choice> {
                <$choice>::from_number(self.u8()?)
            })*
        }
    };
}

pub(crate) use choices;

impl FieldWriter {
    pub(crate) fn flag(&mut self, value: bool) {
        self.u8(u8::from(value));
    }

    pub(crate) fn optional<T>(&mut self, value: Option<T>, write: impl FnOnce(&mut Self, T)) {
        self.flag(value.is_some());
        if let Some(value) = value {
            write(self, value);
        }
    }

    pub(crate) fn list<T>(&mut self, values: &[T], mut write: impl FnMut(&mut Self, &T)) {
        self.u16(u16::try_from(values.len()).unwrap_or(u16::MAX));
        for value in values {
            write(self, value);
        }
    }

    /// Writes any number of entries in key order.
    pub(crate) fn map<K, V>(&mut self, map: &BTreeMap<K, V>, mut write: impl FnMut(&mut Self, (&K, &V))) {
        self.u32(u32::try_from(map.len()).unwrap_or(u32::MAX));
        for entry in map {
            write(self, entry);
        }
    }

    pub(crate) fn date(&mut self, value: BusinessDate) {
        self.i32(value.get());
    }

    pub(crate) fn day(&mut self, value: Day) {
        self.i32(value.number());
    }

    pub(crate) fn amount(&mut self, value: Amount) {
        self.u128(value.get());
    }

    pub(crate) fn percent(&mut self, value: Percent) {
        self.u64(value.numerator());
        self.u64(value.denominator());
    }
}

impl<'a> FieldReader<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    pub(crate) fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    /// Returns whether only page padding remains.
    pub(crate) fn has_only_zeros(&self) -> bool {
        self.rest.iter().all(|byte| *byte == 0)
    }

    pub(crate) fn flag(&mut self) -> Option<bool> {
        match self.u8()? {
            0 => Some(false),
            1 => Some(true),
            _ => None,
        }
    }

    #[allow(
        clippy::option_option,
        reason = "the outer `None` means truncated input; the inner option is the decoded value"
    )]
    pub(crate) fn optional<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<Option<T>> {
        if self.flag()? { read(self).map(Some) } else { Some(None) }
    }

    pub(crate) fn list<T>(
        &mut self,
        max_len: usize,
        mut read: impl FnMut(&mut Self) -> Option<T>,
    ) -> Option<Vec<T>> {
        let count = usize::from(self.u16()?);
        if count > max_len { None } else { (0..count).map(|_| read(self)).collect() }
    }

    pub(crate) fn map<K: Ord, V>(
        &mut self,
        mut read: impl FnMut(&mut Self) -> Option<(K, V)>,
    ) -> Option<BTreeMap<K, V>> {
        // `collect` would compile a sort for each type of map.
        let mut map = BTreeMap::new();
        for _ in 0..self.u32()? {
            let (key, value) = read(self)?;
            map.insert(key, value);
        }
        Some(map)
    }

    pub(crate) fn date(&mut self) -> Option<BusinessDate> {
        self.i32().map(BusinessDate::new)
    }

    pub(crate) fn day(&mut self) -> Option<Day> {
        Day::from_number(self.i32()?)
    }

    pub(crate) fn amount(&mut self) -> Option<Amount> {
        self.u128().map(Amount::new)
    }

    pub(crate) fn account(&mut self) -> Option<AccountId> {
        self.u128().map(AccountId::new)
    }

    pub(crate) fn percent(&mut self) -> Option<Percent> {
        let (numerator, denominator) = (self.u64()?, self.u64()?);
        let percent = Percent::new(numerator, denominator)?;
        // Only fractions in lowest terms are written, so each percentage has one representation.
        ((percent.numerator(), percent.denominator()) == (numerator, denominator)).then_some(percent)
    }
}
