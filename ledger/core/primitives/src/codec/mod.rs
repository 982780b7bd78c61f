//! The binary encoding of variable-size commands and registers.
//!
//! A value is its fields in sequence, without names or padding. [`layout!`](crate::layout) states the order of
//! a type's fields once, for writing and reading.
//!
//! | type | bytes |
//! |---|---|
//! | integer | little-endian; a `usize` has 32 bits |
//! | `bool` | 0 or 1 |
//! | `Option` | 0, or 1 and the value |
//! | `Vec`, `String` | a 16-bit count, then the elements |
//! | `BTreeMap`, `BTreeSet` | a 32-bit count, then the entries in order |
//! | array, tuple, struct | the elements |
//! | enum | a tag, then the variant's fields |
//!
//! **Invariants.** The encoding is canonical and round-trips exactly: there are no spare bits, and each value
//! has one representation. Logs and checkpoints store it, so a released layout never changes.

mod formats;
mod layout;
mod standard;
mod terms;

pub use formats::{AtMost, Format, Plain, Present};

use std::collections::BTreeMap;

/// A type with a binary encoding.
pub trait Field: Sized {
    /// Appends the value's bytes.
    fn write(&self, writer: &mut FieldWriter);
    /// Reads a value. Returns `None` on truncated or invalid input.
    fn read(reader: &mut FieldReader<'_>) -> Option<Self>;
}

/// Writes fields sequentially.
#[derive(Default)]
pub struct FieldWriter {
    /// The bytes written so far.
    pub bytes: Vec<u8>,
}

/// Reads fields sequentially. Methods return `None` on truncated or invalid input.
#[derive(Clone)]
pub struct FieldReader<'a> {
    rest: &'a [u8],
}

/// Generates the methods that write and read an integer of a stated width.
macro_rules! integers {
    ($($name:ident),*) => {$(
        impl FieldWriter {
            #[doc = concat!("Writes a `", stringify!($name), "`.")]
            #[inline]
            pub fn $name(&mut self, value: $name) {
                self.bytes.extend_from_slice(&value.to_le_bytes());
            }
        }
        impl FieldReader<'_> {
            #[doc = concat!("Reads a `", stringify!($name), "`.")]
            #[inline]
            pub fn $name(&mut self) -> Option<$name> {
                let (bytes, rest) = self.rest.split_first_chunk()?;
                self.rest = rest;
                Some($name::from_le_bytes(*bytes))
            }
        }
        impl Field for $name {
            #[inline]
            fn write(&self, writer: &mut FieldWriter) {
                writer.$name(*self);
            }
            #[inline]
            fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
                reader.$name()
            }
        }
    )*};
}

integers!(u8, u16, u32, u64, u128, i32, i64, i128);

impl FieldWriter {
    /// Writes a value.
    #[inline]
    pub fn put(&mut self, value: &impl Field) {
        value.write(self);
    }

    /// Writes a list whose elements have no encoding of their own.
    pub fn list<T>(&mut self, values: &[T], mut write: impl FnMut(&mut Self, &T)) {
        self.u16(u16::try_from(values.len()).unwrap_or(u16::MAX));
        for value in values {
            write(self, value);
        }
    }

    /// Writes a map whose entries have no encoding of their own, in key order.
    pub fn map<M: IntoIterator + Copy>(&mut self, map: M, mut write: impl FnMut(&mut Self, M::Item)) {
        self.put(&map.into_iter().count());
        for entry in map {
            write(self, entry);
        }
    }
}

impl<'a> FieldReader<'a> {
    /// Starts at the first of these bytes.
    #[inline]
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    /// Returns whether all bytes have been read.
    #[inline]
    pub fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    /// Returns whether only page padding remains.
    pub fn has_only_zeros(&self) -> bool {
        self.rest.iter().all(|byte| *byte == 0)
    }

    /// Reads a value.
    #[inline]
    pub fn get<T: Field>(&mut self) -> Option<T> {
        T::read(self)
    }

    /// Reads what [`FieldWriter::list`] wrote, if it has at most `max_len` elements.
    pub fn list<T>(
        &mut self,
        max_len: usize,
        mut read: impl FnMut(&mut Self) -> Option<T>,
    ) -> Option<Vec<T>> {
        let count = usize::from(self.u16()?);
        if count > max_len { None } else { (0..count).map(|_| read(self)).collect() }
    }

    /// Reads what [`FieldWriter::map`] wrote.
    pub fn map<M: From<BTreeMap<K, V>>, K: Ord, V>(
        &mut self,
        mut read: impl FnMut(&mut Self) -> Option<(K, V)>,
    ) -> Option<M> {
        // `collect` would compile a sort for each type of map.
        let mut map = BTreeMap::new();
        for _ in 0..self.u32()? {
            let (key, value) = read(self)?;
            map.insert(key, value);
        }
        Some(map.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout;

    #[derive(PartialEq, Debug)]
    enum Shape {
        Point,
        Line { widths: Vec<u8>, label: Option<u16> },
    }

    layout!(enum Shape: u8 {
        7 => Point,
        8 => Line { widths as AtMost<2>; label: None },
        9 => Line { label as Present, widths as AtMost<2> },
    });

    #[test]
    fn a_layout_writes_and_reads_its_fields_in_the_stated_order() {
        for (shape, bytes) in [
            (Shape::Point, &[7_u8][..]),
            (Shape::Line { widths: vec![5], label: None }, &[8, 1, 0, 5]),
            (Shape::Line { widths: vec![5, 6], label: Some(0x0102) }, &[9, 2, 1, 2, 0, 5, 6]),
        ] {
            let mut writer = FieldWriter::default();
            writer.put(&shape);
            assert_eq!(writer.bytes, bytes);
            assert_eq!(FieldReader::new(bytes).get(), Some(shape));
        }
    }

    #[test]
    fn invalid_bytes_are_rejected() {
        let (unknown_tag, truncated, too_long) = (&[1_u8][..], &[8, 2, 0, 5], &[8, 3, 0, 5, 6, 7]);
        for bytes in [unknown_tag, truncated, too_long] {
            assert_eq!(FieldReader::new(bytes).get::<Shape>(), None);
        }
        assert_eq!(FieldReader::new(&[2]).get::<bool>(), None);
    }
}
