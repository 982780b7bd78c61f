//! The macro that derives both directions of an encoding from one list of fields.

/// Implements [`Field`](crate::codec::Field) from the order in which a type's fields are stored.
///
/// ```text
/// layout!(Sweep { to, ceiling, floor });
/// layout!(Group { members as AtMost<50>; loans: Vec::new() });   a format; a field that is not stored
/// layout!(Charges { opening, monthly; ..Charges::default() });   several fields that are not stored
/// layout!(Range { from, to } if |range| range.from < range.to);  a check of the value that was read
/// layout!(enum Term: u8 { 0 => Months(months), 1 => Until { day }, 2 => Open, });
/// layout!(numbered Accrual, DayCount);                           enums with `number` and `from_number`
/// ```
///
/// A variant can have two tags. The first, such as `1 => Until { day; note: None }`, then applies to the values
/// in which the field after the semicolon has that value.
#[macro_export]
macro_rules! layout {
    (numbered $($name:ty),+ $(,)?) => {$(
        impl $crate::codec::Field for $name {
            #[inline]
            fn write(&self, writer: &mut $crate::codec::FieldWriter) {
                writer.put(&self.number());
            }
            #[inline]
            fn read(reader: &mut $crate::codec::FieldReader<'_>) -> Option<Self> {
                Self::from_number(reader.get()?)
            }
        }
    )+};

    (enum $name:ident: $tag_type:ident {$(
        $tag:tt => $variant:ident
            $({ $($field:ident $(as $format:ty)?),* $(; $fixed:ident: $value:path)? })?
            $(( $($element:ident $(as $element_format:ty)?),* ))?,
    )*}) => {
        impl $crate::codec::Field for $name {
            fn write(&self, writer: &mut $crate::codec::FieldWriter) {
                match self {$(
                    Self::$variant $({ $($field,)* $($fixed: $value)? })? $(( $($element),* ))? => {
                        writer.$tag_type($tag);
                        $($(<$crate::layout!(@format $($format)?) as $crate::codec::Format<_>>::write($field, writer);)*)?
                        $($(<$crate::layout!(@format $($element_format)?) as $crate::codec::Format<_>>::write($element, writer);)*)?
                    }
                )*}
            }
            fn read(reader: &mut $crate::codec::FieldReader<'_>) -> Option<Self> {
                Some(match reader.$tag_type()? {
                    $($tag => Self::$variant
                        $({ $($field: $crate::layout!(@read reader $($format)?),)* $($fixed: $value)? })?
                        $(( $($crate::layout!(@read reader $($element_format)?)),* ))?,
                    )*
                    _ => return None,
                })
            }
        }
    };

    ($name:ident { $($field:ident $(as $format:ty)?),* $(,)? $(; $($rest:tt)*)? } $(if $is_valid:expr)?) => {
        impl $crate::codec::Field for $name {
            fn write(&self, writer: &mut $crate::codec::FieldWriter) {
                $(<$crate::layout!(@format $($format)?) as $crate::codec::Format<_>>::write(&self.$field, writer);)*
            }
            fn read(reader: &mut $crate::codec::FieldReader<'_>) -> Option<Self> {
                Some(Self { $($field: $crate::layout!(@read reader $($format)?),)* $($($rest)*)? })
                    $(.filter($is_valid))?
            }
        }
    };

    (@read $reader:ident $($format:ty)?) => {
        <$crate::layout!(@format $($format)?) as $crate::codec::Format<_>>::read($reader)?
    };
    (@format) => { $crate::codec::Plain };
    (@format $format:ty) => { $format };
}
