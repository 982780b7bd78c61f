//! Bounds the text of an error, which can quote input of any size.

use std::borrow::Cow;

/// The longest text that is kept whole. It leaves room for the longest message, which lists every operation.
const TEXT_BYTES_MAX: usize = 4_096;
/// The parts that remain of a longer text. Its start says where the error is, and its end what is wrong.
const START_BYTES: usize = 256;
const END_BYTES: usize = 1_024;

/// Returns the text of an error, without its middle if it is longer than 4,096 bytes.
pub fn abbreviate(text: &str) -> Cow<'_, str> {
    if text.len() <= TEXT_BYTES_MAX {
        return Cow::Borrowed(text);
    }
    let boundary = |near: usize| (0..=near).rfind(|index| text.is_char_boundary(*index)).unwrap_or(0);
    let (start, end) = (boundary(START_BYTES), boundary(text.len() - END_BYTES));
    Cow::Owned(format!("{}[... {} bytes ...]{}", &text[..start], end - start, &text[end..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_text_keeps_both_ends() {
        assert_eq!(abbreviate(&"k".repeat(TEXT_BYTES_MAX)).len(), TEXT_BYTES_MAX);
        for filler in ["k", "分", "🪙"] {
            let text = format!("rate: '{}' is not a number", filler.repeat(100_000));
            let short = abbreviate(&text);
            assert!(short.len() < 1_400, "{}", short.len());
            assert!(short.starts_with("rate: '") && short.ends_with("' is not a number"), "{short}");
        }
    }
}
