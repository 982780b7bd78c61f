//! The types of the fields of requests. Each one reads and validates its JSON form, and describes it in the schema.
//!
//! Numbers that can exceed 2^53 or have decimals are strings in the schema, so that no client converts them to
//! floats. A JSON number is accepted too, and is read from its digits.

use crate::IntegerError;
use crate::fields::{parse_decimal_integer, parse_id};
use crate::schema::string_type;
use fen_book::collections::{LABEL_BYTES_MAX, is_valid_label};
use fen_book::loan::order::ALL_AMOUNTS_DUE;
use fen_book::{AccountId, Amount, BusinessDate, TransferId};
use fen_terms::{Currency, Day, Percent};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;
use std::fmt::{self, Display};
use std::marker::PhantomData;

/// A value that its field does not allow. The message omits the field, which the caller names.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ValueError {
    #[error("'{0}' is not a date from {min} to {max} like 2026-03-02", min = Day::MIN, max = Day::MAX)]
    NotDate(String),
    #[error("{0} is before 1970-01-02: check the year")]
    BeforeEpoch(Day),
    #[error("'{0}' is not a percentage; write it like \"7.2\", from 0 to 10000")]
    NotPercentage(String),
    #[error("{0} is too precise: a penalty rate has at most four decimal places")]
    PenaltyRateTooPrecise(Percent),
}

/// Passes a string, or the digits of a number, to a parser.
pub(crate) struct TextVisitor<T, R> {
    /// What the value must be, for the error about another JSON type.
    pub(crate) expected: &'static str,
    pub(crate) parse: fn(&str) -> Result<T, R>,
}

impl<T, R: Display> Visitor<'_> for TextVisitor<T, R> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(self.expected)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        (self.parse)(text).map_err(E::custom)
    }
}

/// Makes a newtype a field that `$parse` reads from text. `$kind` is its [`string_schema`].
macro_rules! text_field {
    ($name:ident, $kind:literal, $expected:literal, $parse:expr) => {
        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let visitor = $crate::values::TextVisitor { expected: $expected, parse: $parse };
                deserializer.deserialize_str(visitor).map(Self)
            }
        }

        $crate::schema::string_type!($name, $kind);
    };
}
pub(crate) use text_field;

/// A 128-bit id. It is written as a decimal string, and may also be read from `0x` hexadecimal or a UUID.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Id(pub u128);
text_field!(Id, "id", "an integer", parse_id);

impl Serialize for Id {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl From<Id> for AccountId {
    fn from(id: Id) -> Self {
        Self::new(id.0)
    }
}

impl From<Id> for TransferId {
    fn from(id: Id) -> Self {
        Self::new(id.0)
    }
}

/// A date, such as 2026-03-02.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Date(pub Day);
text_field!(Date, "date", "a string", parse_date);

pub(crate) fn parse_date(text: &str) -> Result<Day, ValueError> {
    Day::parse(text).ok_or_else(|| ValueError::NotDate(text.to_owned()))
}

impl Date {
    /// Converts a business date. Returns `None` if it precedes the supported calendar range.
    pub fn from_business_date(date: BusinessDate) -> Option<Self> {
        date.day().map(Self)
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

impl From<Date> for BusinessDate {
    fn from(date: Date) -> Self {
        Self::new(date.0.number())
    }
}

/// The date on which something is booked. Business dates start at the same epoch as timestamps.
#[derive(Clone, Copy, Default)]
pub(crate) struct BookingDate(pub(crate) BusinessDate);
text_field!(BookingDate, "date", "a string", |text| match parse_date(text)? {
    day if day.number() > 0 => Ok(BusinessDate::from(day)),
    day => Err(ValueError::BeforeEpoch(day)),
});

/// An amount in minor units, or `"max"` for 2^128 - 1.
#[derive(Clone, Copy, Default)]
pub(crate) struct Money(pub(crate) Amount);
text_field!(Money, "money", "an integer", parse_money);

fn parse_money(text: &str) -> Result<Amount, IntegerError> {
    if text == "max" { Ok(Amount::MAX) } else { parse_decimal_integer(text, u128::MAX).map(Amount::new) }
}

/// Like [`Money`], or `"due"` for the amount that is currently due.
#[derive(Clone, Copy)]
pub(crate) struct MoneyOrDue(pub(crate) Amount);
text_field!(MoneyOrDue, "money_or_due", "an integer", |text| match text {
    "due" => Ok(ALL_AMOUNTS_DUE),
    digits => parse_money(digits),
});

/// An amount in minor units, where `"max"` has no meaning.
#[derive(Clone, Copy, Default, Debug)]
pub struct ExactMoney(pub Amount);
text_field!(ExactMoney, "money", "an integer", |text| parse_decimal_integer(text, u128::MAX)
    .map(Amount::new));

/// An amount in minor units that can be negative.
#[derive(Clone, Copy)]
pub(crate) struct SignedMoney(pub(crate) i128);
text_field!(SignedMoney, "signed_money", "a string such as \"-12\"", |text| {
    text.parse().map_err(|_| format!("'{text}' is not a whole number of minor units"))
});

/// An amount in loan or deposit terms, in the [`Units`](crate::read::Units) of its request.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(transparent)]
pub(crate) struct TermsMoney(u128);
string_type!(TermsMoney, "money");

impl From<TermsMoney> for fen_terms::Money {
    fn from(money: TermsMoney) -> Self {
        Self::new(money.0)
    }
}

/// A percentage.
#[derive(Clone, Copy)]
pub(crate) struct Percentage(pub(crate) Percent);
text_field!(Percentage, "decimal", "a string such as \"7.2\"", parse_percent);

pub(crate) fn parse_percent(text: &str) -> Result<Percent, ValueError> {
    Percent::parse(text).ok_or_else(|| ValueError::NotPercentage(text.to_owned()))
}

/// A currency, by its ISO 4217 code.
#[derive(Clone, Copy)]
pub(crate) struct CurrencyCode(pub(crate) Currency);
text_field!(CurrencyCode, "text", "a string", |code| {
    Currency::from_code(code).ok_or_else(|| format!("'{code}' is not an ISO 4217 code such as CNY"))
});

/// The bank's own 128 bits in an account or a transfer.
#[derive(Clone, Copy, Default)]
pub(crate) struct UserData(pub(crate) u128);
text_field!(UserData, "uint128", "an integer", |text| parse_decimal_integer(text, u128::MAX));

/// The name of a loan officer or a branch.
pub(crate) struct Label(pub(crate) String);
string_type!(Label, "text");

impl<'de> Deserialize<'de> for Label {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let label = String::deserialize(deserializer)?.trim().to_owned();
        if is_valid_label(&label) {
            return Ok(Self(label));
        }
        Err(de::Error::custom(format!("must be at most {LABEL_BYTES_MAX} bytes, without control characters")))
    }
}

/// Reads an optional field that must not be `null`.
pub(crate) fn not_null<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(deserializer).map(Some)
}

/// A list of at most `MAX` elements.
pub(crate) struct List<T, const MAX: usize, const IS_BATCH: bool = false>(pub(crate) Vec<T>);

/// The events or ids of a command. A longer list can be split into several commands.
pub(crate) type Batch<T, const MAX: usize> = List<T, MAX, true>;

impl<T, const MAX: usize, const IS_BATCH: bool> List<T, MAX, IS_BATCH> {
    /// Converts the elements to the ledger's type.
    pub(crate) fn into_vec<U: From<T>>(self) -> Vec<U> {
        self.0.into_iter().map(U::from).collect()
    }
}

impl<'de, T: Deserialize<'de>, const MAX: usize, const IS_BATCH: bool> Deserialize<'de>
    for List<T, MAX, IS_BATCH>
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(ListVisitor::<T, MAX, IS_BATCH>(PhantomData))
    }
}

/// Checks the length before it reads any element, so that a long list allocates nothing.
struct ListVisitor<T, const MAX: usize, const IS_BATCH: bool>(PhantomData<T>);

impl<'de, T: Deserialize<'de>, const MAX: usize, const IS_BATCH: bool> Visitor<'de>
    for ListVisitor<T, MAX, IS_BATCH>
{
    type Value = List<T, MAX, IS_BATCH>;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Self::Value, A::Error> {
        let count = elements.size_hint().expect("requests are read from a parsed document");
        if count > MAX {
            return Err(de::Error::custom(if IS_BATCH {
                format!(
                    "{count} elements; this command accepts at most {MAX}, send the rest in another command"
                )
            } else {
                format!("{count} elements; at most {MAX} are allowed")
            }));
        }
        let mut list = Vec::with_capacity(count);
        while let Some(element) = elements.next_element()? {
            list.push(element);
        }
        Ok(List(list))
    }
}

impl<T: JsonSchema, const MAX: usize, const IS_BATCH: bool> JsonSchema for List<T, MAX, IS_BATCH> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        format!("List of {MAX} {}", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({"type": "array", "items": generator.subschema_for::<T>(), "maxItems": MAX})
    }
}

/// An enumeration whose values have names. Most are listed in [`crate::enums`].
pub(crate) trait Choice: Copy {
    /// The name of the enumeration in the API description.
    const NAME: &'static str;

    /// Returns all values with their names.
    fn choices() -> impl Iterator<Item = (&'static str, Self)>;

    fn from_choice_name(name: &str) -> Option<Self> {
        Self::choices().find(|(known, _)| *known == name).map(|(_, choice)| choice)
    }

    fn choice_names() -> Vec<&'static str> {
        Self::choices().map(|(name, _)| name).collect()
    }
}

/// A value of an enumeration, by its name.
#[derive(Clone, Copy, Default)]
pub(crate) struct Named<T>(pub(crate) T);

impl<'de, T: Choice> Deserialize<'de> for Named<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let parse = |name: &str| {
            T::from_choice_name(name)
                .ok_or_else(|| format!("must be one of {}", T::choice_names().join(", ")))
        };
        deserializer.deserialize_string(TextVisitor { expected: "a string", parse }).map(Self)
    }
}

impl<T: Choice> JsonSchema for Named<T> {
    fn schema_name() -> Cow<'static, str> {
        T::NAME.into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"type": "string", "enum": T::choice_names()})
    }
}
