//! Parsers for ids, dates, currencies and names on the command line.

use crate::argument_error::ArgumentError;
use clap::builder::{StringValueParser, TypedValueParser};
use fen_terms::{Currency, Day};

/// Parses an id in decimal, `0x` hexadecimal or UUID form, or an account's IBAN. For use as a `value_parser`.
pub(crate) fn parse_id_or_iban(text: &str) -> Result<u128, ArgumentError> {
    fen_json::parse_id(text.trim())
        .or_else(|error| fen_payments::values::lenient_iban_account_id(text).ok_or(error))
        .map_err(|source| ArgumentError::Id { source })
}

/// Like [`parse_id_or_iban`], for an id that has a type of its own.
pub(crate) fn parse_typed_id<T: From<u128>>(text: &str) -> Result<T, ArgumentError> {
    parse_id_or_iban(text).map(T::from)
}

/// Parses a date. For use as a `value_parser`.
pub(crate) fn parse_day(text: &str) -> Result<Day, ArgumentError> {
    Day::parse(text).ok_or_else(|| ArgumentError::Date { text: text.to_owned() })
}

/// Parses a month such as `2026-11`, and returns its first and last day. For use as a `value_parser`.
pub(crate) fn parse_month(text: &str) -> Result<(Day, Day), ArgumentError> {
    let days = || {
        let (year, month) = text.split_once('-')?;
        let first = Day::from_ymd(year.parse().ok()?, month.parse().ok()?, 1)?;
        Some((first, first.plus_months(1)?.plus_days(-1)?))
    };
    days().ok_or_else(|| ArgumentError::Month { text: text.to_owned() })
}

/// Parses an ISO 4217 code in either case. For use as a `value_parser`.
pub(crate) fn parse_currency(code: &str) -> Result<Currency, ArgumentError> {
    Currency::from_code(&code.to_uppercase())
        .ok_or_else(|| ArgumentError::UnknownCurrency { code: code.to_owned() })
}

/// Parses a user's name, as a `value_parser`. Surrounding whitespace is trimmed so that it cannot make one
/// user look like another.
pub(crate) fn user_name_parser() -> impl TypedValueParser<Value = String> {
    StringValueParser::new().map(|name| name.trim().to_owned())
}
