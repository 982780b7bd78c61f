//! A recursive descent parser from text to [`Json`]. It stops at the first syntax error and reports its
//! column.
//!
//! Requests are not parsed by `serde_json`, for these reasons:
//!
//! - **Exact numbers.** `serde_json::Value` rounds integers above 64 bits and decimals to `f64`. So do flattened
//!   and tagged types, which buffer their input. [`Json`] keeps the digits. The `arbitrary_precision` feature
//!   would do that too, but it changes `serde_json` for every crate in the program.
//! - **Error positions.** A `serde_json` error has a line, a column and a message. The readers of [`Json`] return
//!   the path of the invalid field, which is part of the API.
//! - **Duplicate fields.** `Value` keeps the last one. [`Json`] keeps all, so that the request can be rejected.
//! - **Bounded memory.** Numbers and strings without escapes borrow from the input, and [`parse_request`] limits
//!   the number of values while it parses.

use super::{JSON_DEPTH_MAX, Json};
use std::borrow::Cow;

/// A JSON syntax error.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SyntaxError {
    /// The 1-based byte offset of the error.
    pub column: usize,
    /// A description of what was expected or found.
    pub message: &'static str,
}

impl std::fmt::Display for SyntaxError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "invalid JSON at column {}: {}", self.column, self.message)
    }
}

impl SyntaxError {
    /// Formats the error with a line and column number if `text` has several lines.
    pub fn display_with_line(&self, text: &str) -> String {
        let before = &text.as_bytes()[..self.column.saturating_sub(1).min(text.len())];
        let line = 1 + before.split(|byte| *byte == b'\n').skip(1).count();
        let column = 1 + before.len()
            - before.iter().rposition(|byte| *byte == b'\n').map_or(0, |newline| newline + 1);
        if text.trim_end().contains('\n') {
            format!("invalid JSON at line {line}, column {column}: {}", self.message)
        } else {
            self.to_string()
        }
    }
}

/// The maximum length of a list in a request. It is above the limit of every command, so that a batch that is
/// moderately too long is reported with its field and its exact limit.
const REQUEST_LIST_LENGTH_MAX: usize = 1 << 16;
/// The maximum number of values in a request. A full batch of transfers has about 200,000.
const REQUEST_JSON_VALUES_MAX: usize = 1 << 20;

/// Parses exactly one value, followed only by whitespace.
pub fn parse(text: &str) -> Result<Json<'_>, SyntaxError> {
    parse_document(TextCursor {
        text,
        offset: 0,
        list_length_max: usize::MAX,
        value_budget: usize::MAX,
        last_object_field_count: 0,
    })
}

/// Parses a client's request like [`parse`], but stops once it has more values than any command accepts. A
/// parsed value can take ten times the memory of its text.
pub fn parse_request(text: &str) -> Result<Json<'_>, SyntaxError> {
    parse_document(TextCursor {
        text,
        offset: 0,
        list_length_max: REQUEST_LIST_LENGTH_MAX,
        value_budget: REQUEST_JSON_VALUES_MAX,
        last_object_field_count: 0,
    })
}

fn parse_document(mut cursor: TextCursor<'_>) -> Result<Json<'_>, SyntaxError> {
    cursor.skip_whitespace();
    let value = cursor.parse_value(0)?;
    cursor.skip_whitespace();
    if cursor.offset < cursor.text.len() {
        return Err(cursor.syntax_error("trailing characters after the value"));
    }
    Ok(value)
}

/// A position in the input. `offset` is always on a character boundary.
struct TextCursor<'a> {
    text: &'a str,
    offset: usize,
    list_length_max: usize,
    value_budget: usize,
    /// The size of the last complete object, unless a later one has used it. The records of a batch have equal sizes.
    last_object_field_count: usize,
}

impl<'a> TextCursor<'a> {
    fn syntax_error(&self, message: &'static str) -> SyntaxError {
        SyntaxError { column: self.offset + 1, message }
    }

    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.offset).copied()
    }

    fn skip_whitespace(&mut self) {
        while matches!(self.peek(), Some(b' ' | b'\t' | b'\r' | b'\n')) {
            self.offset += 1;
        }
    }

    /// Consumes `byte` if it is next.
    fn consume_if_next(&mut self, byte: u8) -> bool {
        let found = self.peek() == Some(byte);
        if found {
            self.offset += 1;
        }
        found
    }

    fn parse_value(&mut self, depth: usize) -> Result<Json<'a>, SyntaxError> {
        if depth > JSON_DEPTH_MAX {
            return Err(self.syntax_error("nested too deeply"));
        }
        if self.value_budget == 0 {
            return Err(self.syntax_error("more than 1048576 values: send several requests"));
        }
        self.value_budget -= 1;
        match self.peek() {
            None => Err(self.syntax_error("unexpected end of input, expected a value")),
            Some(b'{') => self.parse_object(depth),
            Some(b'[') => self.parse_list(depth),
            Some(b'"') => Ok(Json::Text(self.parse_string()?)),
            Some(b'-' | b'0'..=b'9') => self.parse_number(),
            Some(b't') => self.parse_keyword("true", Json::Boolean(true)),
            Some(b'f') => self.parse_keyword("false", Json::Boolean(false)),
            Some(b'n') => self.parse_keyword("null", Json::Null),
            Some(_) => Err(self.syntax_error(self.common_mistake_hint().unwrap_or("expected a value"))),
        }
    }

    /// Returns a specific message if the input continues with a common construct that is not valid JSON.
    fn common_mistake_hint(&self) -> Option<&'static str> {
        let rest = &self.text[self.offset..];
        let starts_with_any = |prefixes: &[&str]| prefixes.iter().any(|prefix| rest.starts_with(prefix));
        match () {
            () if starts_with_any(&["//", "/*", "#"]) => Some("comments are not allowed in JSON"),
            () if starts_with_any(&["```"]) => Some("Markdown code fence: remove the lines with ```"),
            () if starts_with_any(&["NaN", "Infinity", "-Infinity", "nan", "inf"]) => {
                Some("NaN and infinity are not valid numbers")
            }
            () if starts_with_any(&["'", "\u{2018}", "\u{2019}", "\u{201c}", "\u{201d}", "\u{201e}"]) => {
                Some("strings must use plain double quotes")
            }
            () if starts_with_any(&["\u{a0}", "\u{202f}", "\u{3000}"]) => {
                Some("non-breaking space: replace it with a plain space")
            }
            () if starts_with_any(&["\u{feff}"]) => Some("byte-order mark: remove it"),
            () if starts_with_any(&["True", "False", "None"]) => {
                Some("true, false and null must be lower case")
            }
            () => None,
        }
    }

    fn parse_keyword(&mut self, keyword: &str, value: Json<'a>) -> Result<Json<'a>, SyntaxError> {
        if self.text[self.offset..].starts_with(keyword) {
            self.offset += keyword.len();
            Ok(value)
        } else {
            Err(self.syntax_error("expected a value"))
        }
    }

    fn parse_object(&mut self, depth: usize) -> Result<Json<'a>, SyntaxError> {
        self.offset += 1;
        let mut fields = Vec::with_capacity(std::mem::take(&mut self.last_object_field_count));
        self.skip_whitespace();
        if self.consume_if_next(b'}') {
            return Ok(Json::Object(fields));
        }
        loop {
            self.skip_whitespace();
            if self.peek() != Some(b'"') {
                let is_trailing_comma = self.peek() == Some(b'}') && !fields.is_empty();
                let message = if is_trailing_comma {
                    Some("trailing comma before }: remove it")
                } else {
                    self.common_mistake_hint()
                };
                return Err(self.syntax_error(message.unwrap_or("expected a field name in double quotes")));
            }
            let name = self.parse_string()?;
            self.skip_whitespace();
            if !self.consume_if_next(b':') {
                return Err(self.syntax_error("expected a colon after the field name"));
            }
            self.skip_whitespace();
            fields.push((name, self.parse_value(depth + 1)?));
            self.skip_whitespace();
            if self.consume_if_next(b'}') {
                self.last_object_field_count = fields.len();
                return Ok(Json::Object(fields));
            }
            if !self.consume_if_next(b',') {
                return Err(self.syntax_error("expected a comma or } after the field"));
            }
        }
    }

    fn parse_list(&mut self, depth: usize) -> Result<Json<'a>, SyntaxError> {
        self.offset += 1;
        let mut values = Vec::new();
        self.skip_whitespace();
        if self.consume_if_next(b']') {
            return Ok(Json::List(values));
        }
        loop {
            self.skip_whitespace();
            if self.peek() == Some(b']') {
                return Err(self.syntax_error("trailing comma before ]: remove it"));
            }
            if values.len() == self.list_length_max {
                return Err(self.syntax_error("the list is too long: a command accepts at most 8189 events"));
            }
            values.push(self.parse_value(depth + 1)?);
            self.skip_whitespace();
            if self.consume_if_next(b']') {
                return Ok(Json::List(values));
            }
            if !self.consume_if_next(b',') {
                return Err(self.syntax_error("expected a comma or ] after the value"));
            }
        }
    }

    /// Checks only the syntax of a number. Each field checks its own range.
    fn parse_number(&mut self) -> Result<Json<'a>, SyntaxError> {
        let start = self.offset;
        self.consume_if_next(b'-');
        if self.consume_if_next(b'0') {
            if matches!(self.peek(), Some(b'0'..=b'9')) {
                return Err(self.syntax_error("a number must not have a leading zero"));
            }
        } else {
            self.skip_required_digits()?;
        }
        if self.consume_if_next(b'.') {
            self.skip_required_digits()?;
        }
        if self.consume_if_next(b'e') || self.consume_if_next(b'E') {
            if !self.consume_if_next(b'+') {
                self.consume_if_next(b'-');
            }
            self.skip_required_digits()?;
        }
        Ok(Json::Number(&self.text[start..self.offset]))
    }

    fn skip_required_digits(&mut self) -> Result<(), SyntaxError> {
        let start = self.offset;
        while matches!(self.peek(), Some(b'0'..=b'9')) {
            self.offset += 1;
        }
        if self.offset == start { Err(self.syntax_error("expected a digit")) } else { Ok(()) }
    }

    /// Parses a string, copying it only if it contains escapes.
    fn parse_string(&mut self) -> Result<Cow<'a, str>, SyntaxError> {
        let (quote, mut has_escapes) = (self.offset, false);
        self.offset += 1;
        while !self.consume_if_next(b'"') {
            match self.peek() {
                None => return Err(self.syntax_error("unterminated string")),
                Some(0..=31) => {
                    return Err(self.syntax_error("a control character in a string must be escaped"));
                }
                Some(b'\\') => (self.offset, has_escapes) = (self.text.len().min(self.offset + 2), true),
                Some(_) => self.offset += 1,
            }
        }
        if !has_escapes {
            return Ok(Cow::Borrowed(&self.text[quote + 1..self.offset - 1]));
        }
        serde_json::from_str(&self.text[quote..self.offset]).map(Cow::Owned).map_err(|error| SyntaxError {
            column: quote + error.column(),
            message: "invalid escape sequence or unpaired surrogate",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_keep_their_source_text() {
        let max = "340282366920938463463374607431768211455";
        for text in ["0", "-0", "7", "1.50", "1e3", "-2.5E+10", max] {
            assert_eq!(parse(text).unwrap(), Json::Number(text));
        }
        for text in ["01", "+1", ".5", "1.", "1e", "-", "0x10", "NaN", "1_000"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn validity_matches_serde_json() {
        let valid = [
            "null",
            " true ",
            "[]",
            "{}",
            "[1,2 , 3]",
            "{\"a\":{\"b\":[null,false]}}",
            "\"\\u00e9\\ud83e\\ude99\\/\\b\\f\"",
            "\"\"",
            "{\"\":0}",
        ];
        let invalid = [
            "",
            " ",
            "nul",
            "[1,]",
            "{,}",
            "{\"a\"}",
            "{\"a\":}",
            "{a:1}",
            "{'a':1}",
            "[1 2]",
            "\"",
            "\"\\x\"",
            "\"\\u12\"",
            "\"\\ud800\"",
            "\"\\udc00\"",
            "\"\\ud800\\u0041\"",
            "\"\u{1}\"",
            "1 2",
            "{} {}",
            "[",
            "{\"a\":1",
            "\"\\u+123\"",
        ];
        for text in valid {
            assert!(serde_json::from_str::<serde_json::Value>(text).is_ok(), "{text}");
            assert!(parse(text).is_ok(), "{text}");
        }
        for text in invalid {
            assert!(serde_json::from_str::<serde_json::Value>(text).is_err(), "{text}");
            assert!(parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn truncated_command_is_rejected_without_panic() {
        let command = "{\"op\":\"create_accounts\",\"events\":[{\"id\":\"1\",\"flags\":[\"hist\\u006fry\"]}],\"é\":-1.5e2}";
        for (end, _) in command.char_indices() {
            assert!(parse(&command[..end]).is_err(), "{end}");
        }
        assert!(parse(command).is_ok());
    }

    #[test]
    fn nesting_is_bounded() {
        let nested = |levels: usize| "[".repeat(levels) + &"]".repeat(levels);
        assert!(parse(&nested(JSON_DEPTH_MAX + 1)).is_ok());
        assert_eq!(parse(&nested(JSON_DEPTH_MAX + 2)).unwrap_err().message, "nested too deeply");
        assert!(parse(&"[".repeat(1_000_000)).is_err());
    }

    #[test]
    fn oversized_request_is_rejected_before_its_end() {
        let list = |element: &str, count: usize| format!("[{}]", vec![element; count].join(","));
        assert!(parse_request(&list("{}", REQUEST_LIST_LENGTH_MAX)).is_ok());
        let long = list("{}", 2 * REQUEST_LIST_LENGTH_MAX);
        assert_eq!(parse_request(&long).unwrap_err().column, 3 * REQUEST_LIST_LENGTH_MAX + 2);
        assert!(parse(&long).is_ok());
        let nested = list(&list("0", REQUEST_LIST_LENGTH_MAX), 16);
        assert!(parse_request(&nested).unwrap_err().message.contains(&REQUEST_JSON_VALUES_MAX.to_string()));
    }

    #[test]
    fn common_mistakes_get_specific_messages() {
        for (text, expected) in [
            ("{\"a\": 1,}", "trailing comma before }"),
            ("[1,]", "trailing comma before ]"),
            (
                "{\n  // rate\n  \"a\": 1}",
                "invalid JSON at line 2, column 3: comments are not allowed in JSON",
            ),
            ("```json\n{}\n```", "lines with ```"),
            ("{\"a\": NaN}", "NaN and infinity are not valid numbers"),
            ("{\u{201c}a\u{201d}: 1}", "strings must use plain double quotes"),
            ("{'a': 1}", "strings must use plain double quotes"),
            ("{\u{a0}\"a\": 1}", "non-breaking space"),
            ("{\"a\": True}", "must be lower case"),
        ] {
            let message = parse(text).unwrap_err().display_with_line(text);
            assert!(message.contains(expected), "{text}: {message}");
        }
    }

    #[test]
    fn syntax_error_reports_its_column() {
        assert_eq!(
            parse("{\"op\" \"x\"}").unwrap_err().to_string(),
            "invalid JSON at column 7: expected a colon after the field name"
        );
    }
}
