//! Responses as plain structs. They are output by `fen exec`, REST and `--json`, sent between nodes, and read
//! by tools.
//!
//! Each response is declared once with `responses!`, which lists its fields in
//! order and the book type it is built from. The macro derives JSON serialization and deserialization, the
//! REST API schema, and the conversion from that type.

use crate::schema::string_type;
pub use crate::values::{Date, Id};
use fen_book::loan::money::Money;
use fen_book::{AccountId, Amount, BusinessDate, Code, LedgerCode, TimeoutSeconds, Timestamp, TransferId};
use fen_ledger::{LoanNumber, ProductNumber, Total};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::fmt::{self, Display};
use std::str::FromStr;

/// An amount in minor units. Serialized as a decimal string, because most JSON parsers would round a number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
pub struct MinorUnits<T = i128>(pub T);

impl<T: Display> Display for MinorUnits<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<T: Display> Serialize for MinorUnits<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl<'de, T: FromStr<Err: Display>> Deserialize<'de> for MinorUnits<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map(Self).map_err(de::Error::custom)
    }
}

string_type!(MinorUnits<i128>, "signed_money");
string_type!(MinorUnits<u128>, "money");
string_type!(MinorUnits<Total>, "sum");

/// Converts a ledger value to its representation in a response.
pub(crate) trait ToResponse<A> {
    /// Returns the value of the response field.
    fn to_response(&self) -> A;
}

/// Implements the conversions. Each line gives a ledger type, the response field type and the conversion
/// expression.
macro_rules! impl_to_response {
    ($($type:ty as $answer:ty: |$value:ident| $made:expr;)*) => {$(
        impl ToResponse<$answer> for $type {
            fn to_response(&self) -> $answer {
                let $value = self;
                $made
            }
        }
    )*};
}

impl_to_response! {
    bool as bool: |value| *value;
    u8 as u8: |value| *value;
    u16 as u16: |value| *value;
    u32 as u32: |value| *value;
    u64 as u64: |value| *value;
    Code as u16: |code| code.get();
    LedgerCode as u32: |ledger| ledger.get();
    TimeoutSeconds as u32: |seconds| seconds.get();
    Timestamp as u64: |timestamp| timestamp.get();
    BusinessDate as Date: |date| Date::from(*date);
    u128 as Id: |id| Id(*id);
    AccountId as Id: |id| Id(id.get());
    TransferId as Id: |id| Id(id.get());
    LoanNumber as Id: |id| Id(id.get());
    ProductNumber as Id: |id| Id(id.get());
    i128 as MinorUnits: |minor| MinorUnits(*minor);
    Money as MinorUnits: |money| MinorUnits(money.get());
    u128 as MinorUnits<u128>: |minor| MinorUnits(*minor);
    Amount as MinorUnits<u128>: |amount| MinorUnits(amount.get());
    Total as MinorUnits<Total>: |total| MinorUnits(*total);
}

impl<T: Display> ToResponse<String> for T {
    fn to_response(&self) -> String {
        self.to_string()
    }
}

impl<T: ToResponse<A>, A> ToResponse<Option<A>> for Option<T> {
    fn to_response(&self) -> Option<A> {
        self.as_ref().map(T::to_response)
    }
}

impl<T: ToResponse<A>, A> ToResponse<Vec<A>> for Vec<T> {
    fn to_response(&self) -> Vec<A> {
        self.iter().map(T::to_response).collect()
    }
}

/// Declares response structs. A string field's type may be followed by `as` and a kind of [string](crate::schema::string_schema),
/// and any type by `serde` attributes in brackets.
/// `of |value: &Type|` names the source type: each field is converted from the source field of the same name,
/// or from the expression after its `=`.
macro_rules! responses {
    ($($(#[doc = $about:literal])+ struct $name:ident $(: $($more:ident),+)? $(of |$one:ident: &$value:ty|)? { $($body:tt)* })*) => {
        $($crate::responses::responses! {
            @one ($($about)+) [$($($more),+)?] [$($one: $value)?] $name { $($body)* }
        })*
    };
    (@one $about:tt $more:tt [] $name:ident $body:tt) => {
        $crate::responses::responses! { @answer $about $more $name $body }
    };
    (@one $about:tt $more:tt [$one:ident: $value:ty] $name:ident $body:tt) => {
        $crate::responses::responses! { @answer $about $more $name $body }
        $crate::responses::responses! { @made_of $name |$one: $value| $body }
    };
    (@answer ($($about:literal)+) [$($more:ident),*] $name:ident {
        $($(#[doc = $words:literal])* $field:ident: $type:ty $(as $kind:ident)? $([$($how:tt)+])? $(= $made:expr)?,)*
    }) => {
        $(#[doc = $about])+
        #[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize, schemars::JsonSchema, $($more),*)]
        #[allow(missing_docs, clippy::option_option, reason = "fields are named as in JSON, where they may be null or absent")]
        pub struct $name {
            $(
                $(#[doc = $words])*
                $(#[serde($($how)+)])?
                $(#[schemars(transform = $crate::schema::StringKind(stringify!($kind)))])?
                pub $field: $type,
            )*
        }
    };
    (@made_of $name:ident |$one:ident: $value:ty| {
        $($(#[doc = $words:literal])* $field:ident: $type:ty $(as $kind:ident)? $([$($how:tt)+])? $(= $made:expr)?,)*
    }) => {
        impl From<&$value> for $name {
            fn from($one: &$value) -> Self {
                Self { $($field: $crate::responses::responses!(@field $one.$field $(= $made)?),)* }
            }
        }

        impl $crate::responses::ToResponse<$name> for $value {
            fn to_response(&self) -> $name {
                $name::from(self)
            }
        }
    };
    (@field $one:ident.$field:ident) => { $crate::responses::ToResponse::to_response(&$one.$field) };
    (@field $one:ident.$field:ident = $made:expr) => { $made };
}
pub(crate) use responses;

#[cfg(test)]
mod tests {
    #![allow(unreachable_pub, reason = "response structs are public")]

    use super::*;
    use serde_json::json;

    responses! {
        /// A struct to flatten into another.
        struct Inner of |money: &Money| {
            amount: MinorUnits = money.to_response(),
        }

        /// A struct converted from a type with the same fields.
        struct Converted of |found: &fen_book::TimestampedStatus<bool>| {
            timestamp: u64,
            status: String = format!("{}!", found.status),
        }

        /// A struct with every kind of field.
        struct Outer {
            /// What it is.
            id: String,
            most: Option<MinorUnits<u128>> [skip_serializing_if = "Option::is_none"],
            inner: Option<Inner> [flatten],
            codes: Vec<u16> [default],
        }
    }

    #[test]
    fn response_converts_from_book_type() {
        let outcome = fen_book::TimestampedStatus { timestamp: Timestamp::new(7), status: true };
        assert_eq!(Converted::from(&outcome), Converted { timestamp: 7, status: "true!".to_owned() });
        let inner: Vec<Inner> = vec![Money::new(-3)].to_response();
        assert_eq!(inner, [Inner { amount: MinorUnits(-3) }]);
    }

    #[test]
    fn declaration_derives_serde_and_schema() {
        let full = Outer {
            id: "7".to_owned(),
            most: Some(MinorUnits(u128::MAX)),
            inner: Some(Inner { amount: MinorUnits(-3) }),
            codes: vec![1],
        };
        let text = serde_json::to_string(&full).unwrap();
        assert_eq!(text, format!(r#"{{"id":"7","most":"{}","amount":"-3","codes":[1]}}"#, u128::MAX));
        assert_eq!(serde_json::from_str::<Outer>(&text).unwrap(), full);
        let minimal = serde_json::from_str::<Outer>(r#"{"id":"8"}"#).unwrap();
        assert_eq!(serde_json::to_string(&minimal).unwrap(), r#"{"id":"8","codes":[]}"#);
        let schemas =
            crate::schema::describe_responses([schemars::SchemaGenerator::subschema_for::<Outer> as _]);
        let schema = &schemas["Outer"];
        assert_eq!(schema["required"], json!(["id", "codes"]));
        assert_eq!(schema["properties"]["id"], json!({"type": "string", "description": "What it is."}));
        assert_eq!(schema["properties"]["amount"]["type"], "string");
        assert_eq!(schema["properties"]["most"]["type"], json!(["string", "null"]));
    }
}
