//! Protects against formula injection when a CSV with untrusted text is opened in a spreadsheet.

use std::borrow::Cow;

/// Escapes a cell so that no spreadsheet evaluates it. Text that starts like a formula, such as `=1+1`, is
/// prefixed with an apostrophe. Plain numbers such as `-12.50` are unchanged.
pub fn escape_formula_cell(text: &str) -> Cow<'_, str> {
    let starts_like_formula =
        text.starts_with(['=', '+', '-', '@', '\t', '\r', '\u{ff1d}', '\u{ff0b}', '\u{ff0d}', '\u{ff20}']);
    let rest = text.strip_prefix(['-', '+']).unwrap_or(text);
    let is_number =
        !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b','));
    if starts_like_formula && !is_number { Cow::Owned(format!("'{text}")) } else { Cow::Borrowed(text) }
}

#[cfg(test)]
mod tests {
    use super::escape_formula_cell;

    #[test]
    fn formulas_are_escaped_and_numbers_are_unchanged() {
        for (text, cell) in [
            ("=1+1", "'=1+1"),
            ("@SUM(A1)", "'@SUM(A1)"),
            ("-2+3", "'-2+3"),
            ("+49 30 1", "'+49 30 1"),
            ("-12.50", "-12.50"),
            ("rent = 5", "rent = 5"),
            ("", ""),
            ("-", "'-"),
        ] {
            assert_eq!(escape_formula_cell(text), cell);
        }
    }
}
