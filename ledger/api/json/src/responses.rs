//! Responses as plain structs. They are output by `fen exec`, REST and `--json`, sent between nodes, and read
//! by tools.
//!
//! Each response is declared once with `responses!`, which lists its fields in
//! order and the book type it is built from. The macro derives JSON serialization and deserialization, the
//! REST API schema, and the conversion from that type.

use fen_book::loan::money::Money;
use fen_book::{AccountId, Amount, BusinessDate, Code, LedgerCode, TimeoutSeconds, Timestamp, TransferId};
use fen_ledger::Total;
use fen_terms::Day;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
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

/// A 128-bit id, serialized as a decimal string.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Id(pub u128);

impl Serialize for Id {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for Id {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        MinorUnits::deserialize(deserializer).map(|digits| Self(digits.0))
    }
}

/// A date, such as 2026-03-02.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Date(pub Day);

impl Date {
    /// Converts a business date. Returns `None` if it precedes the supported calendar range.
    pub fn from_business_date(date: BusinessDate) -> Option<Self> {
        Day::from_number(date.get()).map(Self)
    }
}

impl From<BusinessDate> for Date {
    fn from(date: BusinessDate) -> Self {
        Self::from_business_date(date).unwrap_or(Self(Day::MIN))
    }
}

impl Serialize for Date {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for Date {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        Day::parse(&text).map(Self).ok_or_else(|| de::Error::custom(format!("'{text}' is not a valid date")))
    }
}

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

/// A type that appears in the REST API specification.
pub trait HasSchema {
    /// Returns the type's JSON schema in `OpenAPI` 3.1 form.
    fn schema() -> Value;
}

macro_rules! impl_schema {
    ($($type:ty => $schema:tt,)*) => {$(
        impl HasSchema for $type {
            fn schema() -> Value {
                json!($schema)
            }
        }
    )*};
}

impl_schema! {
    String => {"type": "string"},
    bool => {"type": "boolean"},
    u8 => {"type": "integer", "format": "int32", "minimum": 0, "maximum": u8::MAX},
    u16 => {"type": "integer", "format": "int32", "minimum": 0, "maximum": u16::MAX},
    u32 => {"type": "integer", "format": "int64", "minimum": 0, "maximum": u32::MAX},
    u64 => {"type": "integer", "format": "int64", "minimum": 0},
    i64 => {"type": "integer", "format": "int64"},
    Value => {"type": "object"},
    Id => {"type": "string", "format": "id"},
    Date => {"type": "string", "format": "date"},
    MinorUnits<i128> => {"type": "string", "format": "minor-units", "pattern": "^-?[0-9]+$"},
    MinorUnits<u128> => {"type": "string", "format": "minor-units", "pattern": "^[0-9]+$"},
    MinorUnits<Total> => {"type": "string", "format": "minor-units", "pattern": "^[0-9]+$", "x-fen-wide": true},
}

impl<T: HasSchema> HasSchema for Option<T> {
    fn schema() -> Value {
        nullable_schema(T::schema())
    }
}

impl<T: HasSchema> HasSchema for Vec<T> {
    fn schema() -> Value {
        json!({"type": "array", "items": T::schema()})
    }
}

impl<K, T: HasSchema> HasSchema for BTreeMap<K, T> {
    fn schema() -> Value {
        json!({"type": "object", "additionalProperties": T::schema()})
    }
}

/// Returns a reference to a named schema of the API description.
pub fn schema_reference(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{name}")})
}

/// Returns a schema that also allows `null`.
pub fn nullable_schema(mut schema: Value) -> Value {
    if schema.get("$ref").is_some() {
        return json!({"oneOf": [schema, {"type": "null"}]});
    }
    if schema["type"].is_string() {
        schema["type"] = json!([schema["type"], "null"]);
    }
    schema
}

/// Returns the schema of a string: `id`, `date`, `decimal`, `money`, `money_or_max`, `money_or_due`, or the
/// name of a schema such as an [enumeration](crate::enums).
pub fn string_schema(kind: &str) -> Value {
    match kind {
        "id" => Id::schema(),
        "date" => Date::schema(),
        "decimal" => json!({"type": "string", "format": "decimal"}),
        "money" => MinorUnits::<u128>::schema(),
        other => match other.strip_prefix("money_or_") {
            Some(keyword) => json!({"type": "string", "format": "minor-units",
                "pattern": format!("^([0-9]+|{keyword})$"), "x-fen-keywords": [keyword]}),
            None => schema_reference(other),
        },
    }
}

/// Replaces the strings of a field's schema with those of the given kind, if one is given.
pub(crate) fn override_string_schema(mut schema: Value, kind: &str) -> Value {
    if kind.is_empty() {
        schema
    } else if let Some(items) = schema.get_mut("items") {
        *items = string_schema(kind);
        schema
    } else if schema["type"].is_array() {
        nullable_schema(string_schema(kind))
    } else {
        string_schema(kind)
    }
}

/// Gives a struct's schema its public name in `title`, and its documentation in `$comment`, where the
/// description of a field of this type does not overwrite it.
pub(crate) fn with_title_and_docs(mut schema: Value, struct_name: &str, documentation: &str) -> Value {
    let name = match struct_name {
        "CustomerResponse" => "CustomerLimits",
        "DayEndResponse" => "DayEndStatus",
        other => other.trim_end_matches("Response").trim_end_matches("View"),
    };
    schema["title"] = json!(name);
    schema["$comment"] = json!(documentation.trim());
    schema
}

/// A response field: its name, description, schema and `serde` attributes.
pub type SchemaField = (&'static str, &'static str, Value, &'static str);

/// Builds the schema of an object. Fields that may be omitted are not required, and the fields of a flattened
/// field are inlined.
pub fn object_schema(fields: impl IntoIterator<Item = SchemaField>) -> Value {
    let (mut properties, mut required) = (Map::new(), Vec::new());
    for (name, description, mut schema, serde_attributes) in fields {
        if serde_attributes.contains("flatten") {
            // An optional flattened field contributes no required fields.
            if schema["type"].is_string() {
                required.extend(schema["required"].as_array_mut().map(std::mem::take).unwrap_or_default());
            }
            properties.extend(schema["properties"].as_object_mut().map(std::mem::take).unwrap_or_default());
            continue;
        }
        if !description.is_empty() {
            schema["description"] = json!(description.trim());
        }
        if !serde_attributes.contains("skip_serializing_if") {
            required.push(json!(name));
        }
        properties.insert(name.to_owned(), schema);
    }
    json!({"type": "object", "required": required, "properties": properties})
}

/// Declares response structs. A string field's type may be followed by `as` and a kind of [`string_schema`],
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
        #[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize, $($more),*)]
        #[allow(missing_docs, clippy::option_option, reason = "fields are named as in JSON, where they may be null or absent")]
        pub struct $name {
            $($(#[doc = $words])* $(#[serde($($how)+)])? pub $field: $type,)*
        }

        impl $crate::responses::HasSchema for $name {
            fn schema() -> serde_json::Value {
                let schema = $crate::responses::object_schema([$((
                    stringify!($field),
                    concat!($($words),*),
                    $crate::responses::override_string_schema(
                        <$type as $crate::responses::HasSchema>::schema(),
                        concat!($(stringify!($kind))?),
                    ),
                    concat!($(stringify!($($how)+))?),
                ),)*]);
                $crate::responses::with_title_and_docs(schema, stringify!($name), concat!($($about),+))
            }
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
        let schema = Outer::schema();
        assert_eq!(schema["required"], json!(["id", "codes"]));
        assert_eq!(schema["properties"]["id"], json!({"type": "string", "description": "What it is."}));
        assert_eq!(schema["properties"]["amount"]["type"], "string");
        assert_eq!(schema["properties"]["most"]["type"], json!(["string", "null"]));
    }
}
