//! Names as people compare them: regardless of letter case, of spaces around and doubled, and of the form in which
//! Unicode writes a letter.

use std::borrow::Cow;
use unicode_normalization::UnicodeNormalization as _;

/// A text in the one form that all its spellings share: `"  Größe\u{a0}(EUR)"` and `"GRÖSSE (eur)"` are one, and so are
/// `trans_id` and `Trans Id`.
///
/// Compatibility forms are united (NFKC: full-width letters, ligatures, every kind of space), letters that are not
/// seen are dropped, letter case is folded and spaces are single. Two texts are the same name where these are equal.
pub fn folded(text: &str) -> Cow<'_, str> {
    let text = text.trim();
    if text.is_ascii() {
        return folded_ascii(text);
    }
    // Upper case first: it unites ß with ss, and the Greek sigma at a word's end with the others.
    let normalized: String = text.nfkc().filter(|character| !is_invisible(*character)).collect();
    let normalized: String = normalized.to_uppercase().to_lowercase().nfkc().collect();
    Cow::Owned(collapse_spaces(&normalized))
}

/// With single spaces; an underscore is one, where a program could not write one.
fn collapse_spaces(text: &str) -> String {
    let words = text.split(|character: char| character.is_whitespace() || character == '_');
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

/// A text whose ways to write it are one, letter case and double spaces apart: letters composed, spaces plain, nothing in it
/// that is not seen. What looks the same is the same then, and what is ASCII stays as it is.
pub fn tidy(text: &str) -> Cow<'_, str> {
    let text = text.trim();
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    let plain = |character: char| if character.is_whitespace() && !character.is_ascii() { ' ' } else { character };
    let normalized: String = text.nfc().filter(|character| !is_invisible(*character)).map(plain).collect();
    if normalized == text { Cow::Borrowed(text) } else { Cow::Owned(normalized) }
}

fn folded_ascii(text: &str) -> Cow<'_, str> {
    let mut previous = b'x';
    let is_folded = text.bytes().all(|byte| {
        let is_space_after_space = byte == b' ' && previous == b' ';
        previous = byte;
        let is_other_space = byte == b'_' || (byte != b' ' && byte.is_ascii_whitespace());
        !is_space_after_space && !byte.is_ascii_uppercase() && !is_other_space
    });
    if is_folded {
        return Cow::Borrowed(text);
    }
    Cow::Owned(collapse_spaces(&text.to_ascii_lowercase()))
}

/// Marks of byte order, soft hyphens and joiners, which survive copying from a page.
fn is_invisible(character: char) -> bool {
    matches!(character, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
}

/// Whether a person would take both for the same name.
pub fn same_name(left: &str, right: &str) -> bool {
    left == right || folded(left) == folded(right)
}

/// What rows of totals are called, folded.
const TOTAL_LABELS: [&str; 13] = [
    "total",
    "totals",
    "grand total",
    "subtotal",
    "sum",
    "summe",
    "gesamt",
    "gesamtsumme",
    "somme",
    "suma",
    "合计",
    "总计",
    "итого",
];

/// Whether a cell says that its row has the totals of those above.
pub fn is_total_label(cell: &str) -> bool {
    TOTAL_LABELS.contains(&folded(cell.trim_end_matches(':')).as_ref())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spelling_variants_compare_equal() {
        for (left, right) in [
            ("Betrag (EUR)", "  betrag  (eur) "),
            ("Währung", "Wa\u{308}hrung"),
            ("Größe", "GRÖSSE"),
            ("Montant\u{a0}net", "montant net"),
            ("\u{feff}Date", "date"),
            ("金额（元）", "金额(元)"),
            ("Amount", "Ａｍｏｕｎｔ"),
            ("ΟΔΟΣ", "οδος"),
            ("IŞIK", "ışık"),
            ("a\tb", "A b"),
            ("trans_id", "Trans Id"),
        ] {
            assert!(same_name(left, right), "{left} {right}");
        }
        for (left, right) in [("Betrag", "Betrage"), ("Gebühr", "Gebuhr"), ("a b", "ab"), ("", "a")] {
            assert!(!same_name(left, right), "{left} {right}");
        }
    }

    #[test]
    fn tidy_unifies_only_identical_looking_text() {
        for (text, plain) in [
            ("Ba\u{308}cker", "Bäcker"),
            ("DE89\u{a0}3704\u{202f}0044", "DE89 3704 0044"),
            ("\u{feff}Mie\u{ad}te", "Miete"),
            ("  two  spaces ", "two  spaces"),
            ("Größe ½", "Größe ½"),
        ] {
            assert_eq!(tidy(text), plain);
            assert!(matches!(tidy(plain), Cow::Borrowed(_)));
        }
    }

    #[test]
    fn folding_is_idempotent() {
        for text in ["Straße  7", "ΟΔΟΣ", "a b", "İstanbul", "ﬁn"] {
            let once = folded(text).into_owned();
            assert_eq!(folded(&once), once);
        }
    }
}
