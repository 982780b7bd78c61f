//! Encodings that a field can have instead of its type's own.

use super::{Field, FieldReader, FieldWriter};

/// An encoding of `T`. A [`layout!`](crate::layout) selects it with `field as Format`.
pub trait Format<T> {
    /// Appends the value's bytes.
    fn write(value: &T, writer: &mut FieldWriter);
    /// Reads a value. Returns `None` on truncated or invalid input.
    fn read(reader: &mut FieldReader<'_>) -> Option<T>;
}

/// The type's own encoding.
pub struct Plain;

impl<T: Field> Format<T> for Plain {
    #[inline]
    fn write(value: &T, writer: &mut FieldWriter) {
        writer.put(value);
    }

    #[inline]
    fn read(reader: &mut FieldReader<'_>) -> Option<T> {
        reader.get()
    }
}

/// A list or string that is invalid with more than `MAX` elements or bytes.
pub struct AtMost<const MAX: usize>;

impl<T: Field, const MAX: usize> Format<Vec<T>> for AtMost<MAX> {
    fn write(values: &Vec<T>, writer: &mut FieldWriter) {
        writer.put(values);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Vec<T>> {
        reader.list(MAX, FieldReader::get)
    }
}

impl<const MAX: usize> Format<String> for AtMost<MAX> {
    fn write(text: &String, writer: &mut FieldWriter) {
        writer.put(text);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<String> {
        reader.get().filter(|text: &String| text.len() <= MAX)
    }
}

/// An option whose value has the format `F`.
impl<T, F: Format<T>> Format<Option<T>> for Option<F> {
    #[inline]
    fn write(value: &Option<T>, writer: &mut FieldWriter) {
        writer.put(&value.is_some());
        if let Some(value) = value {
            F::write(value, writer);
        }
    }

    #[inline]
    fn read(reader: &mut FieldReader<'_>) -> Option<Option<T>> {
        if reader.get()? { F::read(reader).map(Some) } else { Some(None) }
    }
}

/// An option without a flag, because an earlier tag states that it has a value.
pub struct Present;

impl<T: Field> Format<Option<T>> for Present {
    fn write(value: &Option<T>, writer: &mut FieldWriter) {
        writer.put(value.as_ref().expect("a variant without the value has another tag"));
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Option<T>> {
        reader.get().map(Some)
    }
}
