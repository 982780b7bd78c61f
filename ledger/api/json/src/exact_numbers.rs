//! Whole numbers that can pass 2^53, as strings, for readers whose numbers are doubles: JavaScript rounds a stamp by up to 128 ns.
//!
//! Ids, amounts and balances always are strings. What is left is named by [`can_pass_doubles`]; a client asks for those as strings, too,
//! and gets them so whatever their value is. Commands take both forms everywhere.

/// Whether the number in a field of this name can be larger than a double holds exactly: stamps in nanoseconds, and the customer's own
/// number of 64 bits.
pub fn can_pass_doubles(field: &str) -> bool {
    field == "user_data_64" || field.starts_with("timestamp") || field.ends_with("_at")
}

/// An answer with these numbers as strings; all else is as it was. Takes one document, or several in lines.
pub fn numbers_as_text(answer: &str) -> String {
    let mut out = String::with_capacity(answer.len() + answer.len() / 16);
    let mut rest = answer;
    // From one string to the next: what stands between them is no text.
    while let Some(start) = rest.find('"') {
        let length = text_length(&rest[start + 1..]);
        let (head, behind) = rest.split_at((start + length + 2).min(rest.len()));
        out.push_str(head);
        rest = behind;
        let field = &head[start + 1..head.len().max(start + 2) - 1];
        let Some(value) = behind.strip_prefix(':').filter(|_| can_pass_doubles(field)) else { continue };
        let digits = value.len() - value.trim_start_matches(|digit: char| digit.is_ascii_digit()).len();
        if digits > 0 {
            let (number, behind) = value.split_at(digits);
            out.extend([":\"", number, "\""]);
            rest = behind;
        }
    }
    out.push_str(rest);
    out
}

/// Bytes up to the quote that ends a string.
fn text_length(text: &str) -> usize {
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
    fn only_what_doubles_round_becomes_text() {
        let answer = r#"{"op":"x","results":[{"id":"9","timestamp":1797901291371565218,"user_data_64":0,"code":7,"flags":[]}]}"#;
        let text = r#"{"op":"x","results":[{"id":"9","timestamp":"1797901291371565218","user_data_64":"0","code":7,"flags":[]}]}"#;
        assert_eq!(numbers_as_text(answer), text);
        assert_eq!(numbers_as_text(text), text, "asked twice, it is the same");
    }

    #[test]
    fn texts_of_people_stay_as_they_are() {
        for answer in [
            r#"{"reason":"say \"timestamp\":5 or \\","closed_at":null}"#,
            r#"["timestamp",5]"#,
            "",
            "7",
            r#""timestamp"#,
            r#"{"closed_at":{"code":5}}"#,
        ] {
            assert_eq!(numbers_as_text(answer), answer);
        }
        assert_eq!(
            numbers_as_text("{\"closed_at\":5}\n{\"closed_at\":6}\n"),
            "{\"closed_at\":\"5\"}\n{\"closed_at\":\"6\"}\n"
        );
    }
}
