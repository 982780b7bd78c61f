//! A macro for enums whose variants have a textual name for input and output and a number for storage, such
//! as term options, statuses and roles.

/// Declares such an enum, with `ALL`, `number`, `from_number`, `name`, `from_name` and `Display`.
///
/// - The numbers are `u8` unless another type is specified: `Name: u16 { ... }`.
/// - Rows may have additional strings after the name, each with its own accessor:
///   `Name: u16, field, help { ... }`.
/// - After its own rows, an enum may have `others { Variant(Status) = 10_000; }`, which embeds all variants
///   of another enum, numbered from that offset. If there are several, list the one with the largest offset
///   first.
/// - `enum Name { One = "one", ... }`, with its own derives, declares variants that have no number.
/// - `Name [3] { One, "one"; ... }` declares three variants that are stored by index. The first is the
///   default.
#[macro_export]
macro_rules! named {
    (
        $(#[$attribute:meta])*
        $visibility:vis enum $name:ident { $($(#[$variant_attribute:meta])* $variant:ident = $text:literal,)* }
    ) => {
        $(#[$attribute])*
        $visibility enum $name {
            $($(#[$variant_attribute])* $variant,)*
        }

        impl $name {
            /// All variants, in declaration order.
            pub const ALL: [Self; [$($text),*].len()] = [$(Self::$variant),*];

            /// Returns the name used in APIs and output.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)*
                }
            }

            /// Returns the variant with this name, or `None` if there is none.
            pub fn from_name(name: &str) -> Option<Self> {
                Self::ALL.into_iter().find(|variant| variant.name() == name)
            }
        }

        impl core::fmt::Display for $name {
            fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
                f.pad(self.name())
            }
        }
    };
    ($(#[$doc:meta])* $name:ident { $($rows:tt)* }) => {
        $crate::named! { $(#[$doc])* $name: u8 { $($rows)* } }
    };
    ($(#[$doc:meta])* $name:ident: $stored:ident { $($(#[$variant_doc:meta])* $variant:ident = $number:literal, $text:literal;)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        #[repr($stored)]
        pub enum $name {
            $($(#[$variant_doc])* $variant = $number,)*
        }

        impl $name {
            /// All variants, in declaration order.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            /// Returns the stored number, which never changes.
            pub const fn number(self) -> $stored {
                match self {
                    $(Self::$variant => $number,)*
                }
            }
            /// Returns the variant with a stored number, or `None` if this release does not know the number.
            pub const fn from_number(number: $stored) -> Option<Self> {
                match number {
                    $($number => Some(Self::$variant),)*
                    _ => None,
                }
            }
            /// Returns the name used in APIs and output.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)*
                }
            }
            /// Returns the variant with this name, or `None` if there is none.
            pub fn from_name(name: &str) -> Option<Self> {
                match name {
                    $($text => Some(Self::$variant),)*
                    _ => None,
                }
            }
        }

        impl core::fmt::Display for $name {
            fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
                f.pad(self.name())
            }
        }
    };
    ($(#[$doc:meta])* $name:ident [$count:literal] {
        $(#[$first_doc:meta])* $first:ident, $first_text:literal;
        $($(#[$variant_doc:meta])* $variant:ident, $text:literal;)*
    }) => {
        $crate::named! {
            $(#[$doc])*
            #[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Debug)]
            pub enum $name {
                $(#[$first_doc])*
                #[default]
                $first = $first_text,
                $($(#[$variant_doc])* $variant = $text,)*
            }
        }
        const _: [$name; $count] = $name::ALL;
    };
    ($(#[$doc:meta])* $name:ident: $stored:ident, $($accessor:ident),+ { $($(#[$variant_doc:meta])* $variant:ident = $number:literal, $text:literal, $($more:literal),+;)* }) => {
        $crate::named! {
            $(#[$doc])* $name: $stored { $($(#[$variant_doc])* $variant = $number, $text;)* }
        }
        $crate::named! { @accessors $name [$($accessor)+] $([$variant $($more)+])* }
    };
    (@accessors $name:ident [$accessor:ident $($others:ident)*] $([$variant:ident $text:literal $($more:literal)*])*) => {
        impl $name {
            #[doc = concat!("Returns the ", stringify!($accessor), " as human-readable text.")]
            pub const fn $accessor(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)*
                }
            }
        }
        $crate::named! { @accessors $name [$($others)*] $([$variant $($more)*])* }
    };
    (@accessors $name:ident [] $([$variant:ident])*) => {};
    ($(#[$doc:meta])* $name:ident: $stored:ident { $($(#[$variant_doc:meta])* $variant:ident = $number:literal, $text:literal;)* }
        others { $($(#[$other_doc:meta])* $other:ident($status:ident) = $from:literal;)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum $name {
            $($(#[$variant_doc])* $variant,)*
            $($(#[$other_doc])* $other($status),)+
        }

        impl $name {
            /// The enum's own variants, in declaration order.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            /// Returns the stored number, which never changes.
            pub const fn number(self) -> $stored {
                match self {
                    $(Self::$variant => $number,)*
                    $(Self::$other(status) => status.number().saturating_add($from),)+
                }
            }
            /// Returns the variant with a stored number, or `None` if this release does not know the number.
            pub fn from_number(number: $stored) -> Option<Self> {
                $(if let Some(number) = number.checked_sub($from) {
                    return $status::from_number(number).map(Self::$other);
                })+
                match number {
                    $($number => Some(Self::$variant),)*
                    _ => None,
                }
            }
            /// Returns the name used in APIs and output.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)*
                    $(Self::$other(status) => status.name(),)+
                }
            }
        }

        impl core::fmt::Display for $name {
            fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
                f.pad(self.name())
            }
        }
    };
}
