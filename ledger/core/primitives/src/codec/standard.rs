//! The encodings of the standard library's types.

use super::{Field, FieldReader, FieldWriter, Format, Plain};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Field for bool {
    #[inline]
    fn write(&self, writer: &mut FieldWriter) {
        writer.u8(u8::from(*self));
    }

    #[inline]
    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        reader.u8().filter(|byte| *byte <= 1).map(|byte| byte == 1)
    }
}

impl Field for usize {
    fn write(&self, writer: &mut FieldWriter) {
        writer.u32(u32::try_from(*self).unwrap_or(u32::MAX));
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        Self::try_from(reader.u32()?).ok()
    }
}

impl Field for String {
    /// Truncates an extremely long string. The truncated string is still rejected as too long.
    fn write(&self, writer: &mut FieldWriter) {
        let text = &self[..self.floor_char_boundary(usize::from(u16::MAX))];
        writer.list(text.as_bytes(), FieldWriter::put);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        Self::from_utf8(reader.get()?).ok()
    }
}

impl<T: Field> Field for Option<T> {
    #[inline]
    fn write(&self, writer: &mut FieldWriter) {
        <Option<Plain> as Format<Self>>::write(self, writer);
    }

    #[inline]
    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        <Option<Plain> as Format<Self>>::read(reader)
    }
}

impl<T: Field> Field for Box<T> {
    fn write(&self, writer: &mut FieldWriter) {
        T::write(self, writer);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        reader.get().map(Self::new)
    }
}

impl<T: Field> Field for Arc<T> {
    fn write(&self, writer: &mut FieldWriter) {
        T::write(self, writer);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        reader.get().map(Self::new)
    }
}

impl<T: Field + Copy, const N: usize> Field for [T; N] {
    fn write(&self, writer: &mut FieldWriter) {
        for element in self {
            writer.put(element);
        }
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        const { assert!(N > 0) };
        let mut elements = [reader.get()?; N];
        for element in &mut elements[1..] {
            *element = reader.get()?;
        }
        Some(elements)
    }
}

impl<T: Field> Field for Vec<T> {
    fn write(&self, writer: &mut FieldWriter) {
        writer.list(self, FieldWriter::put);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        reader.list(usize::MAX, FieldReader::get)
    }
}

impl<K: Field + Ord, V: Field> Field for BTreeMap<K, V> {
    fn write(&self, writer: &mut FieldWriter) {
        writer.map(self, |writer, (key, value)| {
            writer.put(key);
            writer.put(value);
        });
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        reader.map(FieldReader::get::<(K, V)>)
    }
}

impl<T: Field + Ord> Field for BTreeSet<T> {
    fn write(&self, writer: &mut FieldWriter) {
        writer.put(&self.len());
        for element in self {
            writer.put(element);
        }
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        let mut set = Self::new();
        for _ in 0..reader.u32()? {
            set.insert(reader.get()?);
        }
        Some(set)
    }
}

macro_rules! tuple {
    ($($element:ident $index:tt),*) => {
        impl<$($element: Field),*> Field for ($($element,)*) {
            fn write(&self, writer: &mut FieldWriter) {
                $(writer.put(&self.$index);)*
            }
            fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
                Some(($(reader.get::<$element>()?,)*))
            }
        }
    };
}

tuple!(A 0, B 1);
tuple!(A 0, B 1, C 2);
tuple!(A 0, B 1, C 2, D 3);
