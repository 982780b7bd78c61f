//! Name comparison that ignores case, surrounding and repeated spaces, and Unicode normalisation form.

use std::borrow::Cow;
use unicode_normalization::UnicodeNormalization as _;

/// Returns the canonical form that all spellings of a text share: `"  Größe\u{a0}(EUR)"` equals
/// `"GRÖSSE (eur)"`, and `trans_id` equals `Trans Id`.
///
/// Applies compatibility normalisation (NFKC: full-width characters, ligatures, all kinds of spaces), removes
/// invisible characters, folds case and collapses spaces. Two texts are the same name if their canonical
/// forms are equal.
pub fn canonical_name(text: &str) -> Cow<'_, str> {
    let text = text.trim();
    if text.is_ascii() {
        return canonical_ascii(text);
    }
    // Convert to upper case first: this unifies ß with ss, and the Greek final sigma with the ordinary one.
    let normalized: String = text.nfkc().filter(|character| !is_invisible(*character)).collect();
    let normalized: String = normalized.to_uppercase().to_lowercase().nfkc().collect();
    Cow::Owned(collapse_spaces(&normalized))
}

/// Collapses whitespace to single spaces. An underscore counts as a space, since programs use it in place of
/// one.
fn collapse_spaces(text: &str) -> String {
    let words = text.split(|character: char| character.is_whitespace() || character == '_');
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Normalises a text while preserving case and repeated spaces: composes characters, replaces special spaces
/// and removes invisible characters. Texts that look identical become equal, and ASCII is unchanged.
pub fn normalize_preserving_case(text: &str) -> Cow<'_, str> {
    let text = text.trim();
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    let plain =
        |character: char| if character.is_whitespace() && !character.is_ascii() { ' ' } else { character };
    let normalized: String = text.nfc().filter(|character| !is_invisible(*character)).map(plain).collect();
    if normalized == text { Cow::Borrowed(text) } else { Cow::Owned(normalized) }
}

fn canonical_ascii(text: &str) -> Cow<'_, str> {
    let mut previous = b'x';
    let is_canonical = text.bytes().all(|byte| {
        let is_space_after_space = byte == b' ' && previous == b' ';
        previous = byte;
        let is_other_space = byte == b'_' || (byte != b' ' && byte.is_ascii_whitespace());
        !is_space_after_space && !byte.is_ascii_uppercase() && !is_other_space
    });
    if is_canonical {
        return Cow::Borrowed(text);
    }
    Cow::Owned(collapse_spaces(&text.to_ascii_lowercase()))
}

/// Matches byte order marks, soft hyphens and joiners, which survive copying from a web page.
fn is_invisible(character: char) -> bool {
    matches!(character, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
}

/// Returns whether a user would consider the two names the same.
pub fn same_name(left: &str, right: &str) -> bool {
    left == right || canonical_name(left) == canonical_name(right)
}

/// The labels of total rows, in canonical form.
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

/// Returns whether a cell labels its row as the total of the rows above.
pub fn is_total_label(cell: &str) -> bool {
    TOTAL_LABELS.contains(&canonical_name(cell.trim_end_matches(':')).as_ref())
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
    fn case_preserving_normalization_merges_only_lookalike_text() {
        for (text, plain) in [
            ("Ba\u{308}cker", "Bäcker"),
            ("DE89\u{a0}3704\u{202f}0044", "DE89 3704 0044"),
            ("\u{feff}Mie\u{ad}te", "Miete"),
            ("  two  spaces ", "two  spaces"),
            ("Größe ½", "Größe ½"),
        ] {
            assert_eq!(normalize_preserving_case(text), plain);
            assert!(matches!(normalize_preserving_case(plain), Cow::Borrowed(_)));
        }
    }

    #[test]
    fn canonical_name_is_idempotent() {
        for text in ["Straße  7", "ΟΔΟΣ", "a b", "İstanbul", "ﬁn"] {
            let once = canonical_name(text).into_owned();
            assert_eq!(canonical_name(&once), once);
        }
    }
}
