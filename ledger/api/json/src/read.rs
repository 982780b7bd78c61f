//! Reads request structs from [`Json`] with serde.
//!
//! A request is a struct that derives `Deserialize` and `JsonSchema`, with fields from [`crate::values`]. This
//! deserializer differs from `serde_json`'s as follows:
//!
//! - An error is a [`FieldError`] with the path of its field. The path is built only when there is an error.
//! - Every struct rejects unknown and duplicate fields.
//! - An integer may be a number or a string, and a type that reads a `str` receives the digits of a number.
//! - An enum lists the alternative forms of a field: its variants are named `Boolean`, `Text` or `List` after
//!   the JSON type, and the last one takes all other types.
//! - [`And`] replaces `#[serde(flatten)]`, which buffers its input and so loses digits and paths.

use crate::fields::{parse_decimal_integer, unknown_field};
use crate::{FieldError, FieldPath, Json, expect_list, expect_object, parse_boolean, parse_string};
use fen_terms::{Currency, Money};
use schemars::{JsonSchema, SchemaGenerator};
use serde::de::value::{MapAccessDeserializer, MapDeserializer};
use serde::de::{self, DeserializeOwned, DeserializeSeed, Expected, IntoDeserializer, Visitor};
use serde_json::{Map, Value, json};
use std::borrow::Cow;
use std::cell::RefCell;

type JsonField<'j> = (Cow<'j, str>, Json<'j>);

/// The units in which a request writes the amounts of its terms.
#[derive(Clone, Copy)]
pub(crate) enum Units {
    /// Minor units. An amount with a decimal point can only mean major units, and is read that way if the
    /// currency is known.
    Minor(Option<Currency>),
    /// Major units, with or without a decimal point.
    Major(Currency),
}

impl Units {
    /// Returns the decimal places of the currency, or 0 if it is not known.
    pub(crate) fn decimals(self) -> u8 {
        match self {
            Self::Minor(Some(currency)) | Self::Major(currency) => currency.decimals(),
            Self::Minor(None) => 0,
        }
    }

    fn parse(self, digits: &str) -> Result<u128, FieldError> {
        let currency = match self {
            Self::Major(currency) => currency,
            Self::Minor(Some(currency)) if digits.contains('.') => currency,
            Self::Minor(_) => return parse_decimal_integer(digits, u128::MAX).map_err(de::Error::custom),
        };
        let decimals = currency.decimals();
        Money::parse(digits, decimals).map(Money::get).ok_or_else(|| {
            let example = Money::new(1_000_000).display(decimals);
            de::Error::custom(format!(
                "'{digits}' is not an amount of {currency}; write it like \"{example}\", with at most \
                 {decimals} decimal places"
            ))
        })
    }
}

/// A JSON object whose fields are spread over several structs.
pub(crate) struct Object<'j> {
    json: &'j Json<'j>,
    fields: &'j [JsonField<'j>],
    /// The field names of the structs that have been read.
    known: RefCell<Vec<&'static str>>,
    pub(crate) units: Units,
}

impl<'j> Object<'j> {
    pub(crate) fn new(json: &'j Json<'j>) -> Result<Self, FieldError> {
        let fields = expect_object(json, &FieldPath::Root)?;
        Ok(Self { json, fields, known: RefCell::default(), units: Units::Minor(None) })
    }

    /// Reads some of the fields, and leaves the others to later calls.
    pub(crate) fn read_part<T: DeserializeOwned>(&self) -> Result<T, FieldError> {
        T::deserialize(Reader { json: self.json, units: self.units, place: Place::Part(&self.known) })
    }

    /// Accepts and ignores a field `op`, so that a whole line can serve as an event or a product.
    pub(crate) fn ignoring_op(mut self) -> Self {
        if !self.known.get_mut().contains(&"op") {
            self.known.get_mut().push("op");
        }
        self
    }

    /// Reads the remaining fields. An unknown field is reported first, because it is often a misspelling of one
    /// that is missing.
    pub(crate) fn read<T: Fields>(self) -> Result<T, FieldError> {
        let fields = T::read(&self);
        reject_unknown_fields(self.fields, &self.known.borrow())?;
        fields
    }

    /// Reads each element of `events`, or the object itself as a single event.
    pub(crate) fn read_events<T>(
        self,
        count_max: usize,
        read: impl Fn(Object) -> Result<T, FieldError>,
    ) -> Result<Vec<T>, FieldError> {
        let Some((_, events)) = self.fields.iter().find(|(name, _)| name == "events") else {
            return Ok(vec![read(self)?]);
        };
        reject_unknown_fields(self.fields, &[&self.known.borrow()[..], &["events"]].concat())?;
        let path = FieldPath::Root.field("events");
        let events = expect_list(events, &path)?;
        if events.len() > count_max {
            let reason = format!("{} elements; a command accepts at most {count_max}", events.len());
            return Err(path.field_error(reason));
        }
        convert_each("events", events, |event| read(Object::new(event)?))
    }
}

/// Reads a request struct from a JSON object.
pub fn read_request<T: DeserializeOwned + JsonSchema>(json: &Json) -> Result<T, FieldError> {
    Object::new(json)?.read()
}

/// Converts the elements of the list in the field `name`, and gives an error the path of its element.
pub(crate) fn convert_each<A, B>(
    name: &str,
    elements: impl IntoIterator<Item = A>,
    convert: impl Fn(A) -> Result<B, FieldError>,
) -> Result<Vec<B>, FieldError> {
    let elements = elements.into_iter();
    let mut converted = Vec::with_capacity(elements.size_hint().0);
    for (index, element) in elements.enumerate() {
        converted.push(convert(element).map_err(|error| error.under(&format!("{name}[{index}]")))?);
    }
    Ok(converted)
}

/// The fields of an object: a struct, or several joined by [`And`].
pub(crate) trait Fields: Sized {
    fn read(object: &Object) -> Result<Self, FieldError>;

    /// Returns the object's schema. The schemas that it refers to are added to `generator`.
    fn schema(generator: &mut SchemaGenerator) -> Value;
}

impl<T: DeserializeOwned + JsonSchema> Fields for T {
    fn read(object: &Object) -> Result<Self, FieldError> {
        object.read_part()
    }

    fn schema(generator: &mut SchemaGenerator) -> Value {
        T::json_schema(generator).to_value()
    }
}

/// The fields of two structs in one object. Its description is that of the second.
pub(crate) struct And<A, B>(pub(crate) A, pub(crate) B);

impl<A: Fields, B: Fields> Fields for And<A, B> {
    fn read(object: &Object) -> Result<Self, FieldError> {
        // Both are read even if the first fails, so that the names of both are known.
        let (first, second) = (A::read(object), B::read(object));
        Ok(Self(first?, second?))
    }

    fn schema(generator: &mut SchemaGenerator) -> Value {
        let (first, mut second) = (A::schema(generator), B::schema(generator));
        let (mut required, mut properties) = (Vec::new(), Map::new());
        for part in [&first, &second] {
            required.extend(part["required"].as_array().cloned().unwrap_or_default());
            properties.extend(part["properties"].as_object().cloned().unwrap_or_default());
        }
        (second["required"], second["properties"]) = (json!(required), json!(properties));
        second
    }
}

/// An object, or a part of one, without fields.
#[derive(serde::Deserialize, JsonSchema)]
pub(crate) struct NoFields {}

fn reject_unknown_fields(fields: &[JsonField], known: &[&str]) -> Result<(), FieldError> {
    match fields.iter().find(|(name, _)| !known.contains(&name.as_ref())) {
        Some((name, _)) => Err(unknown_field(&FieldPath::Root.field(name), known)),
        None => Ok(()),
    }
}

impl de::Error for FieldError {
    fn custom<T: std::fmt::Display>(reason: T) -> Self {
        FieldPath::Root.field_error(reason.to_string())
    }

    fn missing_field(name: &'static str) -> Self {
        Self::new(name, "is missing")
    }

    fn duplicate_field(name: &'static str) -> Self {
        Self::new(name, "is given twice")
    }
}

/// The deserializer of one value.
#[derive(Clone, Copy)]
struct Reader<'j> {
    json: &'j Json<'j>,
    units: Units,
    place: Place<'j>,
}

/// Where a value is, which determines how unknown fields are found.
#[derive(Clone, Copy)]
enum Place<'j> {
    /// The value is an [`Object`], of which a struct reads a part and records its field names here.
    Part(&'j RefCell<Vec<&'static str>>),
    /// The value is a field of an object that may have only these fields.
    Among(&'static [&'static str]),
    Elsewhere,
}

impl<'j> Reader<'j> {
    fn wrong_type(self, expected: &dyn Expected) -> FieldError {
        de::Error::custom(format!("must be {expected}, not {}", self.json.type_name()))
    }

    /// Returns a string, or the digits of a number.
    fn text(self, expected: &dyn Expected) -> Result<&'j str, FieldError> {
        match self.json {
            Json::Number(digits) => Ok(digits),
            Json::Text(text) => Ok(text),
            Json::Null | Json::Boolean(_) | Json::List(_) | Json::Object(_) => Err(self.wrong_type(expected)),
        }
    }

    fn integer<'de, V: Visitor<'de>>(self, max: u64, visitor: V) -> Result<V::Value, FieldError> {
        let value = parse_decimal_integer(self.text(&"an integer")?, max.into());
        let value = value.map_err(<FieldError as de::Error>::custom)?;
        visitor.visit_u64(u64::try_from(value).unwrap_or(max))
    }
}

impl<'de> de::Deserializer<'de> for Reader<'_> {
    type Error = FieldError;

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        visitor.visit_bool(parse_boolean(self.json, &FieldPath::Root)?)
    }

    fn deserialize_u8<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        self.integer(u8::MAX.into(), visitor)
    }

    fn deserialize_u16<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        self.integer(u16::MAX.into(), visitor)
    }

    fn deserialize_u32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        self.integer(u32::MAX.into(), visitor)
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        self.integer(u64::MAX, visitor)
    }

    /// Reads an amount in the request's [`Units`], and returns it in minor units.
    fn deserialize_u128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        visitor.visit_u128(self.units.parse(self.text(&"an amount")?)?)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        let text = self.text(&visitor)?;
        visitor.visit_str(text)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        visitor.visit_str(parse_string(self.json, &FieldPath::Root)?)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        if matches!(self.json, Json::Null) { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        let elements = expect_list(self.json, &FieldPath::Root)?.iter().enumerate();
        visitor.visit_seq(Elements { elements, units: self.units })
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        let Json::Object(fields) = self.json else { return Err(self.wrong_type(&"an object")) };
        let mut names = std::collections::BTreeSet::new();
        if let Some((name, _)) = fields.iter().find(|(name, _)| !names.insert(name)) {
            return Err(FieldError::new(name, "is given twice"));
        }
        visitor.visit_map(Members { fields, units: self.units, place: Place::Elsewhere })
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &str,
        names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, FieldError> {
        let Json::Object(fields) = self.json else { return Err(self.wrong_type(&"an object")) };
        let Place::Part(known) = self.place else {
            return visitor.visit_map(Members { fields, units: self.units, place: Place::Among(names) });
        };
        if !names.iter().all(|name| known.borrow().contains(name)) {
            known.borrow_mut().extend(names);
        }
        visitor.visit_map(Members { fields, units: self.units, place: Place::Elsewhere })
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &str,
        forms: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, FieldError> {
        let json_type = match self.json {
            Json::Boolean(_) => "Boolean",
            Json::Text(_) => "Text",
            Json::List(_) => "List",
            Json::Null | Json::Number(_) | Json::Object(_) => "",
        };
        let form = forms.iter().find(|form| **form == json_type).or(forms.last());
        let variant = form.map(|form| (*form, self)).into_iter();
        visitor.visit_enum(MapAccessDeserializer::new(MapDeserializer::new(variant)))
    }

    /// Reads a field that the struct does not have. It is an error, unless it may belong to another part.
    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        match self.place {
            Place::Among(names) => Err(unknown_field(&FieldPath::Root, names)),
            Place::Part(_) | Place::Elsewhere => visitor.visit_unit(),
        }
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        Err(self.wrong_type(&visitor))
    }

    serde::forward_to_deserialize_any! {
        i8 i16 i32 i64 f32 f64 char bytes byte_buf unit unit_struct newtype_struct tuple tuple_struct identifier
    }
}

impl IntoDeserializer<'_, FieldError> for Reader<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

/// The unread elements of a list.
struct Elements<'j> {
    elements: std::iter::Enumerate<std::slice::Iter<'j, Json<'j>>>,
    units: Units,
}

impl<'de> de::SeqAccess<'de> for Elements<'_> {
    type Error = FieldError;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, FieldError> {
        let Some((index, json)) = self.elements.next() else { return Ok(None) };
        let element = seed.deserialize(Reader { json, units: self.units, place: Place::Elsewhere });
        element.map(Some).map_err(|error| error.under(&format!("[{index}]")))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.elements.len())
    }
}

/// The unread fields of an object.
struct Members<'j> {
    fields: &'j [JsonField<'j>],
    units: Units,
    place: Place<'j>,
}

impl<'de> de::MapAccess<'de> for Members<'_> {
    type Error = FieldError;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, FieldError> {
        self.fields.first().map(|(name, _)| seed.deserialize(name.as_ref().into_deserializer())).transpose()
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, FieldError> {
        let (name, json) = self.fields.split_off_first().expect("serde reads a value only after its key");
        seed.deserialize(Reader { json, units: self.units, place: self.place })
            .map_err(|error| error.under(name))
    }
}
