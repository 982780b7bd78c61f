//! Mappings between released protobuf messages and their domain types. Each mapping is declared once as a list of
//! fields, from which the conversions in both directions are generated.
//!
//! The conversions do not validate values. They fail, naming the field, only if the domain type cannot represent a
//! field's value at all.

use crate::wire;
use fen_book::loan::money::Money;
use fen_book::{
    AccountFlags, AccountId, Amount, BusinessDate, Code, LedgerCode, LoanNumber, ProductNumber, RecordNumber,
    TimeoutSeconds, Timestamp, TransferFlags, TransferId,
};
use fen_ledger::Total;
use std::str::FromStr;
use std::sync::Arc;
use thiserror::Error;

/// The reason why a field of a protobuf message cannot be represented in its domain type.
///
/// Decoders return [`FieldError::InNestedField`], which supplies the subject that the other messages lack.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum FieldError {
    /// The value does not fit in 16 bits.
    #[error("is {0}; the maximum is 65535")]
    ExceedsU16(u32),
    /// A hash does not have 32 bytes.
    #[error("is not a valid hash")]
    InvalidHash,
    /// An amount is not a decimal integer.
    #[error("is not a valid amount")]
    InvalidAmount,
    /// A total is not a decimal integer of at most 256 bits.
    #[error("{0}")]
    InvalidTotal(<Total as FromStr>::Err),
    /// A newer release added this value of an enum.
    #[error("is not supported by this release")]
    UnknownVariant,
    /// A list has the wrong number of items.
    #[error("must be {expected}")]
    WrongLength {
        /// The required number.
        expected: usize,
    },
    /// The error is in this field.
    #[error("{name} {reason}")]
    InNestedField {
        /// The field's name in the protocol.
        name: &'static str,
        /// The error in the field's value.
        reason: Box<Self>,
    },
}

impl From<wire::Uint128> for u128 {
    fn from(value: wire::Uint128) -> Self {
        Self::from(value.high) << 64 | Self::from(value.low)
    }
}

impl From<u128> for wire::Uint128 {
    fn from(value: u128) -> Self {
        let half = |half: u128| u64::try_from(half & u128::from(u64::MAX)).expect("the mask leaves 64 bits");
        Self { high: half(value >> 64), low: half(value) }
    }
}

/// Converts a protobuf field to a `u128`. An absent value is zero.
pub fn u128_from_wire(value: Option<wire::Uint128>) -> u128 {
    value.map_or(0, u128::from)
}

/// Converts a `u128` to a protobuf field, which is absent for zero.
pub fn u128_to_wire(value: u128) -> Option<wire::Uint128> {
    (value != 0).then(|| value.into())
}

impl wire::Ids {
    /// Creates a list of ids.
    pub fn new(ids: impl IntoIterator<Item = u128>) -> Self {
        Self { ids: ids.into_iter().map(wire::Uint128::from).collect() }
    }

    /// Returns the ids as numbers.
    pub fn to_vec(&self) -> Vec<u128> {
        self.ids.iter().copied().map(u128::from).collect()
    }

    /// Returns the ids at these indexes.
    #[must_use]
    pub fn select(&self, indexes: &[usize]) -> Self {
        Self { ids: indexes.iter().map(|index| self.ids[*index]).collect() }
    }
}

/// Conversion between a domain value and the protobuf field type `M`.
pub(crate) trait MessageField<M>: Sized {
    fn to_wire(&self) -> M;

    fn from_wire(wire_value: &M) -> Result<Self, FieldError>;
}

macro_rules! fields {
    ($($value:ty as $message:ty: |$one:ident| $to_wire:expr, |$wire:ident| $from_wire:expr;)*) => {$(
        impl MessageField<$message> for $value {
            fn to_wire(&self) -> $message {
                let $one = self;
                $to_wire
            }

            fn from_wire($wire: &$message) -> Result<Self, FieldError> {
                $from_wire
            }
        }
    )*};
}

fn narrow_to_u16(value: u32) -> Result<u16, FieldError> {
    u16::try_from(value).map_err(|_| FieldError::ExceedsU16(value))
}

fields! {
    u8 as u8: |value| *value, |wire_value| Ok(*wire_value);
    u32 as u32: |value| *value, |wire_value| Ok(*wire_value);
    u64 as u64: |value| *value, |wire_value| Ok(*wire_value);
    bool as bool: |value| *value, |wire_value| Ok(*wire_value);
    u16 as u32: |value| u32::from(*value), |wire_value| narrow_to_u16(*wire_value);
    u128 as Option<wire::Uint128>: |value| u128_to_wire(*value), |wire_value| Ok(u128_from_wire(*wire_value));
    AccountId as Option<wire::Uint128>:
        |id| u128_to_wire(id.get()),
        |wire_value| Ok(Self::new(u128_from_wire(*wire_value)));
    TransferId as Option<wire::Uint128>:
        |id| u128_to_wire(id.get()),
        |wire_value| Ok(Self::new(u128_from_wire(*wire_value)));
    LoanNumber as Option<wire::Uint128>:
        |id| u128_to_wire(id.get()),
        |wire_value| Ok(Self::new(u128_from_wire(*wire_value)));
    ProductNumber as Option<wire::Uint128>:
        |id| u128_to_wire(id.get()),
        |wire_value| Ok(Self::new(u128_from_wire(*wire_value)));
    Amount as Option<wire::Uint128>:
        |amount| u128_to_wire(amount.get()),
        |wire_value| Ok(Self::new(u128_from_wire(*wire_value)));
    AccountId as wire::Uint128:
        |id| id.get().into(),
        |wire_value| Ok(Self::new(u128::from(*wire_value)));
    Amount as wire::Uint128:
        |amount| amount.get().into(),
        |wire_value| Ok(Self::new(u128::from(*wire_value)));
    Timestamp as u64: |timestamp| timestamp.get(), |wire_value| Ok(Self::new(*wire_value));
    RecordNumber as u64: |number| number.get(), |wire_value| Ok(Self::new(*wire_value));
    BusinessDate as i32: |date| date.get(), |wire_value| Ok(Self::new(*wire_value));
    TimeoutSeconds as u32: |seconds| seconds.get(), |wire_value| Ok(Self::new(*wire_value));
    LedgerCode as u32: |ledger| ledger.get(), |wire_value| Ok(Self::new(*wire_value));
    Code as u32: |code| u32::from(code.get()), |wire_value| narrow_to_u16(*wire_value).map(Self::new);
    AccountFlags as u32: |flags| u32::from(flags.bits()), |wire_value| narrow_to_u16(*wire_value).map(Self::from_bits);
    TransferFlags as u32: |flags| u32::from(flags.bits()), |wire_value| narrow_to_u16(*wire_value).map(Self::from_bits);
    String as String: |text| text.clone(), |wire_value| Ok(wire_value.clone());
    Arc<str> as String: |text| text.to_string(), |wire_value| Ok(Self::from(wire_value.as_str()));
    [u8; 32] as Vec<u8>: |hash| hash.to_vec(), |wire_value| wire_value[..].try_into().map_err(|_| FieldError::InvalidHash);
    Total as String: |total| total.to_string(), |wire_value| wire_value.parse().map_err(FieldError::InvalidTotal);
    Money as String: |money| money.get().to_string(), |wire_value| match wire_value.as_str() {
        "" => Ok(Self::ZERO),
        digits => digits.parse().map(Self::new).map_err(|_| FieldError::InvalidAmount),
    };
}

impl<T: MessageField<M>, M> MessageField<Option<M>> for Option<T> {
    fn to_wire(&self) -> Option<M> {
        self.as_ref().map(T::to_wire)
    }

    fn from_wire(wire_value: &Option<M>) -> Result<Self, FieldError> {
        wire_value.as_ref().map(T::from_wire).transpose()
    }
}

impl<T: MessageField<M>, M> MessageField<Vec<M>> for Vec<T> {
    fn to_wire(&self) -> Vec<M> {
        self.iter().map(T::to_wire).collect()
    }

    fn from_wire(wire_value: &Vec<M>) -> Result<Self, FieldError> {
        wire_value.iter().map(T::from_wire).collect()
    }
}

/// Decodes a message field, prefixing any error with the field's name.
pub(crate) fn decode_field<T: MessageField<M>, M>(
    name: &'static str,
    wire_value: &M,
) -> Result<T, FieldError> {
    T::from_wire(wire_value).map_err(|error| FieldError::InNestedField { name, reason: Box::new(error) })
}

/// Implements the conversions between a Rust type and its protobuf message.
///
/// ```text
/// decode_name, encode_name:            optional: documented functions that decode and encode the message
/// RustType as Message { same, names }  the fields that have the same name in both
///     and { rust_field: proto_field }  the fields whose names differ
///     .. rust_defaults                 values for fields that only the Rust type has
///     , .. message_defaults;           values for fields that only the message has
/// ```
macro_rules! message_mappings {
    ($($(
        $(#[doc = $to:literal])+ $vis:vis $from_wire:ident, $(#[doc = $from:literal])+ $to_wire:ident:
    )? $value:ident as $message:ident { $($field:ident),+ $(,)? } $(and { $($own:ident: $wire:ident),+ })? $(.. $rest:expr)? $(, .. $more:expr)?;)*) => {$(
        impl $crate::mapping::MessageField<$crate::wire::$message> for $value {
            fn to_wire(&self) -> $crate::wire::$message {
                $crate::wire::$message {
                    $($field: $crate::mapping::MessageField::to_wire(&self.$field),)+
                    $($($wire: $crate::mapping::MessageField::to_wire(&self.$own),)+)?
                    $(..$more)?
                }
            }

            fn from_wire(message: &$crate::wire::$message) -> Result<Self, $crate::mapping::FieldError> {
                Ok(Self {
                    $($field: $crate::mapping::decode_field(stringify!($field), &message.$field)?,)+
                    $($($own: $crate::mapping::decode_field(stringify!($wire), &message.$wire)?,)+)?
                    $(..$rest)?
                })
            }
        }

        /// An absent message is decoded as an empty one.
        impl $crate::mapping::MessageField<Option<$crate::wire::$message>> for $value {
            fn to_wire(&self) -> Option<$crate::wire::$message> {
                Some($crate::mapping::MessageField::to_wire(self))
            }

            fn from_wire(message: &Option<$crate::wire::$message>) -> Result<Self, $crate::mapping::FieldError> {
                match message {
                    Some(message) => $crate::mapping::MessageField::from_wire(message),
                    None => $crate::mapping::MessageField::from_wire(&$crate::wire::$message::default()),
                }
            }
        }

        $(
            $(#[doc = $to])+
            $vis fn $from_wire(message: &$crate::wire::$message) -> Result<$value, $crate::FieldError> {
                $crate::mapping::MessageField::from_wire(message)
            }

            $(#[doc = $from])+
            $vis fn $to_wire(value: &$value) -> $crate::wire::$message {
                $crate::mapping::MessageField::to_wire(value)
            }
        )?
    )*};
}
pub(crate) use message_mappings;
