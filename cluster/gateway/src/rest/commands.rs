//! Builds the command of a REST request from its path, query string and body.
//!
//! The values go through the field readers of `fen exec`, so both validate alike. No JSON text is built, and
//! a body is parsed once.

use super::{ACCOUNT_ENTRIES_LIMIT_DEFAULT, body, reports};
use fen_json::command::{ExecCommand, parse_command};
use fen_json::{FieldError, FieldPath, Json, parse_request};
use std::borrow::Cow;

/// A command, or the field that makes the request invalid.
pub(super) type ParsedCommand = Result<ExecCommand, FieldError>;

/// Returns the command with this `op` and these fields.
pub(super) fn parse_command_from_fields<'a>(
    op: &'a str,
    mut fields: Vec<(Cow<'a, str>, Json<'a>)>,
) -> ParsedCommand {
    fields.insert(0, ("op".into(), Json::Text(op.into())));
    parse_command(&Json::Object(fields))
}

/// Parses a complete `fen exec` line.
pub(super) fn parse_command_from_line(line: &str) -> ParsedCommand {
    parse_command(
        &parse_request(line).map_err(|malformed| FieldPath::Root.field_error(malformed.to_string()))?,
    )
}

/// Parses a body that is a `fen exec` command without its `op` field.
pub(super) fn parse_command_from_body(op: &str, bytes: &[u8]) -> ParsedCommand {
    let Json::Object(fields) = body::parse_body(bytes)? else {
        return Err(FieldPath::Root.field_error("must be an object"));
    };
    parse_command_from_fields(op, fields)
}

/// Returns a lookup of one id.
pub(super) fn build_lookup_command(op: &str, id: &str) -> ParsedCommand {
    parse_command_from_fields(op, vec![("ids".into(), Json::List(vec![Json::Text(id.into())]))])
}

/// Returns a report on one account.
pub(super) fn account_report_command(op: &str, account: u128) -> ParsedCommand {
    parse_command_from_fields(op, vec![("account_id".into(), Json::Text(account.to_string().into()))])
}

/// Converts a query string value to JSON. It becomes a boolean if the parameter is a flag and the value is
/// `true` or `false`; otherwise it stays a string.
pub(super) fn query_value_to_json(value: &str, is_flag: bool) -> Json<'_> {
    value.parse::<bool>().ok().filter(|_| is_flag).map_or_else(|| Json::Text(value.into()), Json::Boolean)
}

/// Returns a report with parameters. `loan_id` is the id in the path, or empty if the path has none.
pub(super) fn build_report_command<'a>(
    op: &'a str,
    loan_id: &'a str,
    mut values: Vec<(&'a str, Json<'a>)>,
) -> ParsedCommand {
    if !loan_id.is_empty() && values.iter().all(|(name, _)| *name != "loan_id") {
        values.push(("loan_id", Json::Text(loan_id.into())));
    }
    parse_command_from_fields(
        op,
        values.into_iter().map(|(name, value)| (Cow::Borrowed(name), value)).collect(),
    )
}

/// Returns a filter on an account's entries, from a query string such as `limit=20&reversed=true`. The
/// defaults are both debits and credits, and [`ACCOUNT_ENTRIES_LIMIT_DEFAULT`] entries.
pub(super) fn parse_account_filter_command(op: &str, id: &str, query: &str) -> ParsedCommand {
    let pairs = reports::split_query_string(query);
    let defaults = [("limit", ACCOUNT_ENTRIES_LIMIT_DEFAULT), ("debits", "true"), ("credits", "true")]
        .into_iter()
        .filter(|(name, _)| pairs.iter().all(|(given, _)| given != name));
    let mut filter = vec![(Cow::Borrowed("account_id"), Json::Text(id.into()))];
    for (name, value) in pairs.iter().map(|(name, value)| (*name, &**value)).chain(defaults) {
        filter.push((Cow::Borrowed(name), query_value_to_json(value, true)));
    }
    parse_command_from_fields(op, vec![("filter".into(), Json::Object(filter))])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rest_body_and_exec_line_parse_to_the_same_command() {
        let line = parse_command_from_line(r#"{"op":"lookup_accounts","ids":["7"]}"#).unwrap();
        assert_eq!(parse_command_from_body("lookup_accounts", br#" {"ids": [7]}"#).unwrap(), line);
        assert_eq!(build_lookup_command("lookup_accounts", "7").unwrap(), line);
    }

    #[test]
    fn invalid_body_error_reports_the_column_within_the_body() {
        assert!(parse_command_from_body("repay", b"[]").unwrap_err().reason.contains("object"));
        assert!(parse_command_from_body("repay", b"{\"id\": }").unwrap_err().reason.contains("column 8"));
        assert!(parse_command_from_body("repay", b"\xff").is_err());
        assert_eq!(parse_command_from_body("repay", br#"{"op":"write_off"}"#).unwrap_err().field, "op");
    }

    #[test]
    fn query_string_and_exec_line_parse_to_the_same_filter() {
        let line = r#"{"op":"get_account_transfers",
            "filter":{"account_id":7,"limit":5,"reversed":true,"debits":true,"credits":true}}"#;
        let filter = |query| parse_account_filter_command("get_account_transfers", "7", query);
        assert_eq!(filter("limit=5&reversed=true").unwrap(), parse_command_from_line(line).unwrap());
        assert_eq!(filter("a=\"").unwrap_err().field, "filter.a");
    }
}
