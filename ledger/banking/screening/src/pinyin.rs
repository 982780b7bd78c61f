//! Recognises Hanyu Pinyin, in which Chinese names that differ by one letter are different names.

/// Returns the endings (finals) that can follow a pinyin syllable's initial consonant. Syllables that do not occur
/// in names are left out.
fn pinyin_finals_for_initial(initial: &str) -> &'static [&'static str] {
    match initial {
        "b" | "p" | "m" => &[
            "a", "ai", "an", "ang", "ao", "ei", "en", "eng", "i", "ian", "iao", "ie", "in", "ing", "o", "ou",
            "u",
        ],
        "f" => &["a", "an", "ang", "ei", "en", "eng", "o", "u"],
        "d" | "t" => &[
            "a", "ai", "an", "ang", "ao", "e", "eng", "i", "ian", "iao", "ie", "ing", "ong", "ou", "u",
            "uan", "ui", "un", "uo",
        ],
        "n" | "l" => &[
            "a", "ai", "an", "ang", "ao", "e", "ei", "eng", "i", "ian", "iang", "iao", "ie", "in", "ing",
            "iu", "ong", "ou", "u", "uan", "un", "uo",
        ],
        "g" | "k" | "h" | "zh" | "ch" | "sh" => &[
            "a", "ai", "an", "ang", "ao", "e", "en", "eng", "i", "ong", "ou", "u", "ua", "uai", "uan",
            "uang", "ui", "un", "uo",
        ],
        "r" | "z" | "c" | "s" => {
            &["a", "ai", "an", "ang", "ao", "e", "en", "eng", "i", "ong", "ou", "u", "uan", "ui", "un", "uo"]
        }
        "j" | "q" | "x" => {
            &["i", "ia", "ian", "iang", "iao", "ie", "in", "ing", "iong", "iu", "u", "uan", "ue", "un"]
        }
        "y" => &["a", "an", "ang", "ao", "e", "i", "in", "ing", "ong", "ou", "u", "uan", "ue", "un"],
        "w" => &["a", "ai", "an", "ang", "ei", "en", "eng", "o", "u"],
        _ => &[],
    }
}

/// Returns what can remain of a word after its first syllable.
fn remainders_after_first_syllable(word: &str) -> impl Iterator<Item = &str> {
    let length = if matches!(word.as_bytes(), [b'z' | b'c' | b's', b'h', ..]) { 2 } else { 1 };
    let (initial, rest) = word.split_at_checked(length).unwrap_or_default();
    let can_follow = move |ending: &&&str| ending.as_bytes().first() == rest.as_bytes().first();
    pinyin_finals_for_initial(initial)
        .iter()
        .filter(can_follow)
        .filter_map(move |ending| rest.strip_prefix(*ending))
}

/// Returns whether a word consists of one or two pinyin syllables.
pub(crate) fn is_pinyin(word: &str) -> bool {
    word.len() <= 12
        && remainders_after_first_syllable(word)
            .any(|rest| rest.is_empty() || remainders_after_first_syllable(rest).any(str::is_empty))
}
