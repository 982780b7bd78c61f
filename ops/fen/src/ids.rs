//! Ids, days and names as people type them on a command line.

use clap::builder::{StringValueParser, TypedValueParser};
use fen_terms::Day;

/// Reads an id: decimal, `0x` hexadecimal or a UUID, or the IBAN of an account; for `value_parser`.
pub(crate) fn id(text: &str) -> Result<u128, String> {
    fen_json::parse_id(text.trim()).or_else(|error| fen_payments::values::lenient_iban(text).ok_or(error))
}

/// Reads a day; for `value_parser`.
pub(crate) fn day(text: &str) -> Result<Day, String> {
    Day::parse(text).ok_or_else(|| translate!("'{}' is not a date like 2026-03-02", text))
}

/// Reads somebody's name; for `value_parser`. Blanks around it make nobody another person.
pub(crate) fn person() -> impl TypedValueParser<Value = String> {
    StringValueParser::new().map(|name| name.trim().to_owned())
}
