//! Helpers for writing the fields of a JSON object by hand.

use fen_book::BusinessDate;
use fen_terms::Day;
use std::fmt::Write as _;

/// Appends formatted text. Writing to a string cannot fail.
macro_rules! append {
    ($out:expr, $($format:tt)*) => { write!($out, $($format)*).expect("writing to a string cannot fail") };
}

pub(crate) use append;

/// Appends a comma and a date field.
pub(crate) fn write_date(out: &mut String, name: &str, date: BusinessDate) {
    if let Some(day) = Day::from_number(date.get()) {
        append!(out, ",\"{name}\":\"{day}\"");
    }
}
