//! JSON encoding of the ledger's commands and replies, as used by `fen exec` and the REST API. Parsing is
//! strict, exact and bounded.
//!
//! [`command`] parses a command and [`reply`] writes its response. [`terms`] parses loan terms, and
//! [`deposits`] parses deposits. Every request is a struct that serde reads from a [`Json`] document, and that
//! schemars describes for the REST API.
//!
//! Numbers keep their source text, so a 39-digit amount arrives without loss and `1.0` is never read as `1`.
//! Objects keep their fields in order, including duplicates, so that a duplicate field can be reported
//! instead of one value being chosen silently.
//!
//! **Limits.** [`JSON_DEPTH_MAX`] levels of nesting; the caller limits the input length. **Not supported, by
//! design.** Floats, comments, trailing commas and lone surrogates are all rejected. Executing a command is
//! the job of a ledger or a cluster. Tested in this crate, against `serde_json` in `tests` below, and through
//! the binary in `ops/fen/tests`.

mod abbreviate;
pub mod agreement_reply;
pub mod agreements;
pub mod collections;
pub mod command;
mod command_fields;
mod customer_accounts;
pub mod decisions;
pub mod deposit_terms;
pub mod deposits;
pub mod descriptions;
pub mod effects;
pub mod enums;
mod exact_numbers;
pub mod exchange;
mod fields;
mod filters;
pub mod labels;
mod line;
pub mod loan_queries;
pub mod loan_reply;
pub mod loans;
pub mod microfinance;
mod parse;
pub mod payments;
pub mod product_reply;
pub mod product_values;
pub mod products;
pub mod ranges;
mod read;
pub mod receivables;
mod records;
pub mod reply;
pub mod report;
mod report_request;
mod requests;
pub mod responses;
pub mod schema;
pub mod terms;
mod values;
mod write;

pub use abbreviate::abbreviate;
pub use exact_numbers::{may_exceed_f64, quote_large_numbers};
pub use fields::{
    FieldError, FieldPath, IntegerError, expect_list, expect_object, id, parse_boolean, parse_id,
    parse_minor_units, parse_string, unknown_field,
};
pub use parse::{SyntaxError, parse, parse_request};
pub use read::read_request;
pub use values::ExactMoney;

use std::borrow::Cow;

/// Maximum nesting depth. A command needs four levels, and a product with its tables needs six.
pub const JSON_DEPTH_MAX: usize = 32;

/// A JSON value that borrows from the input where possible.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Json<'a> {
    /// `null`.
    Null,
    /// `true` or `false`.
    Boolean(bool),
    /// A number, as its source text.
    Number(&'a str),
    /// A string, unescaped.
    Text(Cow<'a, str>),
    /// `[...]`.
    List(Vec<Json<'a>>),
    /// `{...}`, with fields in source order.
    Object(Vec<(Cow<'a, str>, Json<'a>)>),
}

impl Json<'_> {
    /// Returns the name of the value's type, for messages such as "must be a list, not a string".
    pub fn type_name(&self) -> &'static str {
        match self {
            Json::Null => "null",
            Json::Boolean(_) => "a boolean",
            Json::Number(_) => "a number",
            Json::Text(_) => "a string",
            Json::List(_) => "a list",
            Json::Object(_) => "an object",
        }
    }
}

/// Writes `text` as a JSON string, quotes included.
pub fn write_json_string(out: &mut String, text: &str) {
    out.push_str(&serde_json::to_string(text).expect("every string can be serialized"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn written_string_round_trips() {
        for text in ["", "plain", "quote \" and \\", "tab\tline\nreturn\r", "\u{1}\u{1f}", "žluťoučký 分 🪙"]
        {
            let mut written = String::new();
            write_json_string(&mut written, text);
            assert_eq!(serde_json::from_str::<String>(&written).unwrap(), text);
            assert_eq!(parse(&written).unwrap(), Json::Text(text.into()));
        }
    }
}
