//! Reads known fields from a JSON object. Each error carries the path of its field: `events[3].flags[0]`.

use super::Json;
use crate::abbreviate::abbreviate;
use std::fmt;

/// Maximum number of fields in one object. Far above what any record needs, it keeps the duplicate check
/// cheap.
const OBJECT_FIELDS_MAX: usize = 96;

/// The location of a value: a linked list of segments on the stack, formatted only when there is an error.
#[derive(Clone, Copy, Debug)]
pub enum FieldPath<'p> {
    /// The root: the entire input line.
    Root,
    /// A field of the parent object.
    Field(&'p FieldPath<'p>, &'p str),
    /// An element of the parent list.
    Element(&'p FieldPath<'p>, usize),
}

impl<'p> FieldPath<'p> {
    /// Returns the path of the field `name` under this path.
    pub fn field(&'p self, name: &'p str) -> FieldPath<'p> {
        FieldPath::Field(self, name)
    }

    /// Returns the path of the list element at `index` under this path.
    pub fn element(&'p self, index: usize) -> FieldPath<'p> {
        FieldPath::Element(self, index)
    }

    /// Creates an error located at this path. The path and the reason can quote the input, so both are abbreviated.
    pub fn field_error(&self, reason: impl Into<String>) -> FieldError {
        FieldError { field: abbreviate(&self.to_string()).into(), reason: abbreviate(&reason.into()).into() }
    }
}

impl fmt::Display for FieldPath<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FieldPath::Root => Ok(()),
            FieldPath::Field(FieldPath::Root, name) => f.write_str(name),
            FieldPath::Field(parent, name) => write!(f, "{parent}.{name}"),
            FieldPath::Element(parent, index) => write!(f, "{parent}[{index}]"),
        }
    }
}

/// A validation error and the field that caused it.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{field}: {reason}")]
pub struct FieldError {
    /// The path of the field; empty if the error concerns the entire line.
    pub field: String,
    /// A human-readable message, including the remedy if there is one.
    pub reason: String,
}

impl FieldError {
    /// Creates the error of the field with this path.
    pub fn new(field: &str, reason: impl Into<String>) -> Self {
        FieldPath::Root.field(field).field_error(reason)
    }

    /// Prefixes the path with that of the enclosing value.
    pub(crate) fn under(self, parent: &str) -> Self {
        let dot = if self.field.is_empty() || self.field.starts_with('[') { "" } else { "." };
        Self { field: abbreviate(&format!("{parent}{dot}{}", self.field)).into(), ..self }
    }
}

/// A text that is not a valid integer or id. The message omits its subject, which the caller names.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum IntegerError {
    /// The text is empty.
    #[error("must be an integer, not an empty string")]
    Empty,
    /// The number has a minus sign.
    #[error("must not be negative")]
    Negative,
    /// The text has a character that is not a decimal digit.
    #[error("must be a decimal integer, not {}", quote_truncated(.text))]
    NotDecimal {
        /// The rejected text.
        text: String,
    },
    /// The number is too large.
    #[error("exceeds the maximum of {max}")]
    TooLarge {
        /// The maximum allowed.
        max: u128,
    },
    /// An id starts with `0x` but is not a 128-bit hexadecimal number.
    #[error("0x must be followed by 1 to 32 hexadecimal digits")]
    InvalidHex,
    /// An id has the layout of a UUID but a character that is not a hexadecimal digit.
    #[error("is not a UUID")]
    InvalidUuid,
}

/// Returns the fields of an object, rejecting duplicates.
pub fn expect_object<'j, 'a>(
    json: &'j Json<'a>,
    path: &FieldPath,
) -> Result<&'j [(std::borrow::Cow<'a, str>, Json<'a>)], FieldError> {
    let Json::Object(fields) = json else {
        return Err(path.field_error(format!("must be an object, not {}", json.type_name())));
    };
    if fields.len() > OBJECT_FIELDS_MAX {
        return Err(
            path.field_error(format!("{} fields; at most {OBJECT_FIELDS_MAX} are allowed", fields.len()))
        );
    }
    for (index, (name, _)) in fields.iter().enumerate() {
        if fields[..index].iter().any(|(earlier, _)| earlier == name) {
            return Err(path.field(name).field_error("is given twice"));
        }
    }
    Ok(fields)
}

/// Returns the elements of a list.
pub fn expect_list<'j, 'a>(json: &'j Json<'a>, path: &FieldPath) -> Result<&'j [Json<'a>], FieldError> {
    match json {
        Json::List(values) => Ok(values),
        Json::Null | Json::Boolean(_) | Json::Number(_) | Json::Text(_) | Json::Object(_) => {
            Err(path.field_error(format!("must be a list, not {}", json.type_name())))
        }
    }
}

/// Builds an object from the fields that have a value.
pub(crate) fn object_without_absent_fields<'a>(
    fields: impl IntoIterator<Item = (&'a str, Option<serde_json::Value>)>,
) -> serde_json::Value {
    let mut object = serde_json::Map::new();
    for (name, value) in fields {
        if let Some(value) = value {
            object.insert(name.to_owned(), value);
        }
    }
    object.into()
}

/// Parses a string.
pub fn parse_string<'j>(json: &'j Json<'_>, path: &FieldPath) -> Result<&'j str, FieldError> {
    match json {
        Json::Text(text) => Ok(text),
        Json::Null | Json::Boolean(_) | Json::Number(_) | Json::List(_) | Json::Object(_) => {
            Err(path.field_error(format!("must be a string, not {}", json.type_name())))
        }
    }
}

/// Parses `true` or `false`.
pub fn parse_boolean(json: &Json, path: &FieldPath) -> Result<bool, FieldError> {
    match json {
        Json::Boolean(value) => Ok(*value),
        Json::Null | Json::Number(_) | Json::Text(_) | Json::List(_) | Json::Object(_) => {
            Err(path.field_error(format!("must be true or false, not {}", json.type_name())))
        }
    }
}

/// Parses an integer from 0 to `max`, given as a JSON number or a string of decimal digits.
fn parse_integer(json: &Json, path: &FieldPath, max: u128) -> Result<u128, FieldError> {
    parse_decimal_integer(number_text(json, path)?, max).map_err(|error| path.field_error(error.to_string()))
}

/// Parses an amount in minor units: an integer, or `"max"` for 2^128 - 1.
pub fn parse_minor_units(json: &Json, path: &FieldPath) -> Result<u128, FieldError> {
    let is_max = matches!(json, Json::Text(text) if text == "max");
    if is_max { Ok(u128::MAX) } else { parse_integer(json, path, u128::MAX) }
}

/// Parses an id: an integer, a hexadecimal string (`0x...`) or a UUID string.
pub fn id(json: &Json, path: &FieldPath) -> Result<u128, FieldError> {
    parse_id(number_text(json, path)?).map_err(|error| path.field_error(error.to_string()))
}

/// Parses an id from plain text, such as a command-line argument or a configuration value.
///
/// # Errors
/// Returns an error if `text` is not a valid id.
pub fn parse_id(text: &str) -> Result<u128, IntegerError> {
    if let Some(hex) = text.strip_prefix("0x") {
        return parse_hex_digits(hex).ok_or(IntegerError::InvalidHex);
    }
    if let Some(hex) = uuid_digits(text) {
        return parse_hex_digits(&hex).ok_or(IntegerError::InvalidUuid);
    }
    parse_decimal_integer(text, u128::MAX)
}

/// Returns the text of a number, or of a string that is expected to contain one.
fn number_text<'j>(json: &'j Json<'_>, path: &FieldPath) -> Result<&'j str, FieldError> {
    match json {
        Json::Number(digits) => Ok(digits),
        Json::Text(text) => Ok(text),
        Json::Null | Json::Boolean(_) | Json::List(_) | Json::Object(_) => {
            Err(path.field_error(format!("must be an integer, not {}", json.type_name())))
        }
    }
}

pub(crate) fn parse_decimal_integer(digits: &str, max: u128) -> Result<u128, IntegerError> {
    if let Some(value) = decimal_digits_to_u128(digits).filter(|value| *value <= max) {
        return Ok(value);
    }
    if digits.is_empty() {
        return Err(IntegerError::Empty);
    }
    if let Some(rest) = digits.strip_prefix('-')
        && rest.bytes().all(|byte| byte.is_ascii_digit())
    {
        return Err(IntegerError::Negative);
    }
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(IntegerError::NotDecimal { text: digits.to_owned() });
    }
    Err(IntegerError::TooLarge { max })
}

/// Returns the value of one or more decimal digits, or `None` for other text or on overflow. Groups of 19 digits are
/// added in 64 bits, which is several times as fast as [`str::parse`] for `u128`.
fn decimal_digits_to_u128(digits: &str) -> Option<u128> {
    let mut groups = digits.as_bytes().rchunks(19).rev().map(|group| {
        let add_digit =
            |value: u64, byte: &u8| byte.is_ascii_digit().then(|| value * 10 + u64::from(byte - b'0'));
        group.iter().try_fold(0, add_digit).map(u128::from)
    });
    let first = groups.next()??;
    groups.try_fold(first, |value, group| value.checked_mul(10_u128.pow(19))?.checked_add(group?))
}

fn parse_hex_digits(digits: &str) -> Option<u128> {
    let is_valid = (1..=32).contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    if is_valid { u128::from_str_radix(digits, 16).ok() } else { None }
}

/// Returns the 32 digits of a UUID in `8-4-4-4-12` format, or `None` if the text has another format.
fn uuid_digits(text: &str) -> Option<String> {
    let dashed = text.len() == 36
        && text.bytes().enumerate().all(|(index, byte)| (byte == b'-') == matches!(index, 8 | 13 | 18 | 23));
    dashed.then(|| text.replace('-', ""))
}

/// Quotes and truncates client input for use in an error message.
fn quote_truncated(text: &str) -> String {
    const DISPLAY_CHARS_MAX: usize = 48;
    match text.char_indices().nth(DISPLAY_CHARS_MAX) {
        None => format!("'{text}'"),
        Some((end, _)) => format!("'{}...'", &text[..end]),
    }
}

/// Creates the error for a field that is not in `known`.
pub fn unknown_field(path: &FieldPath, known: &[&str]) -> FieldError {
    path.field_error(format!("is an unknown field; expected one of {}", known.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse;

    fn parse_test_value<T>(
        text: &str,
        read: impl Fn(&Json, &FieldPath) -> Result<T, FieldError>,
    ) -> Result<T, String> {
        read(&parse(text).unwrap(), &FieldPath::Root.field("x")).map_err(|error| error.reason)
    }

    fn up_to(max: u128) -> impl Fn(&Json, &FieldPath) -> Result<u128, FieldError> {
        move |json, path| parse_integer(json, path, max)
    }

    #[test]
    fn integers_parse_from_numbers_or_strings() {
        assert_eq!(parse_test_value("7", up_to(u16::MAX.into())), Ok(7));
        assert_eq!(parse_test_value("\"65535\"", up_to(u16::MAX.into())), Ok(65_535));
        assert_eq!(parse_test_value("\"007\"", up_to(u32::MAX.into())), Ok(7));
        assert_eq!(
            parse_test_value("65536", up_to(u16::MAX.into())),
            Err("exceeds the maximum of 65535".into())
        );
        assert_eq!(parse_test_value("18446744073709551615", up_to(u64::MAX.into())), Ok(u64::MAX.into()));
        assert_eq!(
            parse_test_value("340282366920938463463374607431768211455", up_to(u128::MAX)),
            Ok(u128::MAX)
        );
        assert!(parse_test_value("340282366920938463463374607431768211456", up_to(u128::MAX)).is_err());
        assert_eq!(parse_test_value("-1", up_to(u64::MAX.into())), Err("must not be negative".into()));
        for invalid in
            ["1.0", "1e3", "\"\"", "\"1 \"", "\"+1\"", "\"max\"", "\"0x1\"", "null", "true", "[]", "{}"]
        {
            assert!(parse_test_value(invalid, up_to(u64::MAX.into())).is_err(), "{invalid}");
        }
    }

    #[test]
    fn decimal_values_equal_those_of_the_standard_library() {
        for length in 0..60 {
            for (fill, last) in [("9", "9"), ("0", "7"), ("3", "4"), ("1", "x"), ("1", "")] {
                let digits = fill.repeat(length) + last;
                assert_eq!(decimal_digits_to_u128(&digits), digits.parse().ok(), "{digits}");
            }
        }
    }

    #[test]
    fn ids_parse_from_decimal_hex_and_uuid() {
        assert_eq!(parse_test_value("\"255\"", id), Ok(255));
        assert_eq!(parse_test_value("255", id), Ok(255));
        assert_eq!(parse_test_value("\"0xFf\"", id), Ok(255));
        assert_eq!(parse_test_value("\"00000000-0000-0001-0000-0000000000ff\"", id), Ok((1 << 64) + 255));
        assert_eq!(parse_test_value("\"0xffffffffffffffffffffffffffffffff\"", id), Ok(u128::MAX));
        for invalid in [
            "\"0x\"",
            "\"0x1ffffffffffffffffffffffffffffffff\"",
            "\"ff\"",
            "\"max\"",
            "\"0x-1\"",
            "\"0000000-00000-0001-0000-0000000000ff\"",
            "\"00000000-0000-0001-0000-0000000000fg\"",
        ] {
            assert!(parse_test_value(invalid, id).is_err(), "{invalid}");
        }
    }

    #[test]
    fn only_amounts_accept_max() {
        assert_eq!(parse_test_value("\"max\"", parse_minor_units), Ok(u128::MAX));
        assert_eq!(parse_test_value("\"1\"", parse_minor_units), Ok(1));
        assert!(parse_test_value("\"MAX\"", parse_minor_units).is_err());
        assert!(parse_test_value("\"0x10\"", parse_minor_units).is_err());
    }

    #[test]
    fn paths_display_in_dot_and_index_notation() {
        let events = FieldPath::Root.field("events");
        let event = events.element(3);
        let flags = event.field("flags");
        assert_eq!(flags.element(0).to_string(), "events[3].flags[0]");
        assert_eq!(FieldPath::Root.to_string(), "");
    }

    #[test]
    fn duplicate_field_is_rejected() {
        let json = parse("{\"id\":1,\"code\":2,\"id\":1}").unwrap();
        let error = expect_object(&json, &FieldPath::Root).unwrap_err();
        assert_eq!((error.field.as_str(), error.reason.as_str()), ("id", "is given twice"));
    }
}
