//! One macro for enums whose variants have a name that people and programs read and write, and a number that is stored: the
//! choices that terms are made of, statuses, roles.

/// Declares such an enum, with `ALL`, `number`, `from_number`, `name`, `from_name` and `Display`.
///
/// - Its numbers are `u8` where no other type is stated: `Name: u16 { ... }`.
/// - Rows may have further texts behind the name, each told by a function of its own: `Name: u16, field, help { ... }`.
/// - Behind its own rows an enum may have `others { Variant(Status) = 10_000; }`: all of another one, numbered from there on. Of
///   several the one with the largest numbers stands first.
/// - `Name [3] { One, "one"; ... }` declares three choices that are stored by their place, the first of which is the default.
#[macro_export]
macro_rules! named {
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
            /// Every one, in this order.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            /// The number it is stored under, for ever.
            pub const fn number(self) -> $stored {
                match self {
                    $(Self::$variant => $number,)*
                }
            }
            /// The one of a stored number, or `None` where this release knows no such number.
            pub const fn from_number(number: $stored) -> Option<Self> {
                match number {
                    $($number => Some(Self::$variant),)*
                    _ => None,
                }
            }
            /// The name that people and programs read.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)*
                }
            }
            /// The one of a name, or `None` where there is no such name.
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
        $(#[$doc])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Debug)]
        pub enum $name {
            $(#[$first_doc])*
            #[default]
            $first,
            $($(#[$variant_doc])* $variant,)*
        }

        impl $name {
            /// Every choice.
            pub const ALL: [Self; $count] = [Self::$first, $(Self::$variant),*];

            /// The name that people and programs read.
            pub const fn name(self) -> &'static str {
                match self {
                    Self::$first => $first_text,
                    $(Self::$variant => $text,)*
                }
            }
            /// The choice of a name, or `None` where there is none.
            pub fn from_name(name: &str) -> Option<Self> {
                Self::ALL.into_iter().find(|choice| choice.name() == name)
            }
        }
    };
    ($(#[$doc:meta])* $name:ident: $stored:ident, $($told:ident),+ { $($(#[$variant_doc:meta])* $variant:ident = $number:literal, $text:literal, $($more:literal),+;)* }) => {
        $crate::named! {
            $(#[$doc])* $name: $stored { $($(#[$variant_doc])* $variant = $number, $text;)* }
        }
        $crate::named! { @told $name [$($told)+] $([$variant $($more)+])* }
    };
    (@told $name:ident [$told:ident $($others:ident)*] $([$variant:ident $text:literal $($more:literal)*])*) => {
        impl $name {
            #[doc = concat!("Its ", stringify!($told), ", for people.")]
            pub const fn $told(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)*
                }
            }
        }
        $crate::named! { @told $name [$($others)*] $([$variant $($more)*])* }
    };
    (@told $name:ident [] $([$variant:ident])*) => {};
    ($(#[$doc:meta])* $name:ident: $stored:ident { $($(#[$variant_doc:meta])* $variant:ident = $number:literal, $text:literal;)* }
        others { $($(#[$other_doc:meta])* $other:ident($status:ident) = $from:literal;)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum $name {
            $($(#[$variant_doc])* $variant,)*
            $($(#[$other_doc])* $other($status),)+
        }

        impl $name {
            /// Its own, in this order.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            /// The number it is stored under, for ever.
            pub const fn number(self) -> $stored {
                match self {
                    $(Self::$variant => $number,)*
                    $(Self::$other(status) => status.number().saturating_add($from),)+
                }
            }
            /// The one of a stored number, or `None` where this release knows no such number.
            pub fn from_number(number: $stored) -> Option<Self> {
                $(if let Some(number) = number.checked_sub($from) {
                    return $status::from_number(number).map(Self::$other);
                })+
                match number {
                    $($number => Some(Self::$variant),)*
                    _ => None,
                }
            }
            /// The name that people and programs read.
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
