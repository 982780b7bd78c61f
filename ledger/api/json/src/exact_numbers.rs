//! Encodes integers that can exceed 2^53 as strings, for clients whose numbers are doubles. JavaScript rounds
//! a timestamp by up to 128 ns.
//!
//! Ids, amounts and balances are always strings. [`may_exceed_f64`] identifies the remaining fields. A client
//! can request these as strings too, and then receives strings regardless of the value. Commands accept both
//! forms everywhere.

/// Returns whether the named field can exceed the range that a double represents exactly. This applies to
/// nanosecond timestamps and the 64-bit user data.
pub fn may_exceed_f64(field: &str) -> bool {
    field == "user_data_64" || field.starts_with("timestamp") || field.ends_with("_at")
}

/// Rewrites the integers in a response that may exceed the precision of an `f64` as strings, and leaves the
/// rest unchanged. Accepts one document, or several with one per line.
pub fn quote_large_numbers(response: &str) -> String {
    let mut out = String::with_capacity(response.len() + response.len() / 16);
    let mut rest = response;
    // Jump from string to string, since the bytes between them are not text.
    while let Some(start) = rest.find('"') {
        let length = leading_string_literal_length(&rest[start + 1..]);
        let (head, tail) = rest.split_at((start + length + 2).min(rest.len()));
        out.push_str(head);
        rest = tail;
        let field = &head[start + 1..head.len().max(start + 2) - 1];
        let Some(value) = tail.strip_prefix(':').filter(|_| may_exceed_f64(field)) else { continue };
        let digits = value.len() - value.trim_start_matches(|digit: char| digit.is_ascii_digit()).len();
        if digits > 0 {
            let (number, tail) = value.split_at(digits);
            out.extend([":\"", number, "\""]);
            rest = tail;
        }
    }
    out.push_str(rest);
    out
}

/// Returns the number of bytes before a string's closing quote.
fn leading_string_literal_length(text: &str) -> usize {
    let mut is_escaped = false;
    let end = text.bytes().position(|byte| {
        let ends = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        ends
    });
    end.unwrap_or(text.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_large_number_fields_are_quoted() {
        let response = r#"{"op":"x","results":[{"id":"9","timestamp":1797901291371565218,"user_data_64":0,"code":7,"flags":[]}]}"#;
        let text = r#"{"op":"x","results":[{"id":"9","timestamp":"1797901291371565218","user_data_64":"0","code":7,"flags":[]}]}"#;
        assert_eq!(quote_large_numbers(response), text);
        assert_eq!(quote_large_numbers(text), text, "the conversion is idempotent");
    }

    #[test]
    fn string_contents_are_unchanged() {
        for response in [
            r#"{"reason":"say \"timestamp\":5 or \\","closed_at":null}"#,
            r#"["timestamp",5]"#,
            "",
            "7",
            r#""timestamp"#,
            r#"{"closed_at":{"code":5}}"#,
        ] {
            assert_eq!(quote_large_numbers(response), response);
        }
        assert_eq!(
            quote_large_numbers("{\"closed_at\":5}\n{\"closed_at\":6}\n"),
            "{\"closed_at\":\"5\"}\n{\"closed_at\":\"6\"}\n"
        );
    }
}
