//! Transliterates a name in any script to ASCII, and splits it into words.

use crate::dictionary;
use any_ascii::any_ascii_char;
use unicode_normalization::UnicodeNormalization as _;

/// The maximum number of words in a name. Further words are ignored, which bounds the cost of a comparison.
pub(crate) const WORDS_MAX: usize = 64;
/// The maximum number of letters in a word. Further letters are ignored.
const WORD_LETTERS_MAX: usize = 140;
/// The maximum number of characters in a name. Further ones are ignored.
const CHARACTERS_MAX: usize = 1_000;

/// A word in lower-case ASCII. In a script without vowels, `H` is an "h" that forms no digraph with the letter before it,
/// and `B` is one of "b", "v", "p" and "f".
#[derive(Clone, Default, Debug)]
pub(crate) struct RawWord {
    pub(crate) text: String,
    pub(crate) lacks_vowels: bool,
    /// Whether the word's letters were separated by full stops, as in "S.A.".
    pub(crate) is_dotted_abbreviation: bool,
    /// Whether the word is in brackets, and so a remark rather than a part of the name.
    pub(crate) is_remark: bool,
}

pub(crate) fn is_ideograph(character: char) -> bool {
    matches!(character, '\u{3400}'..='\u{9fff}')
}

/// Returns whether a character is a syllable of its own: a Chinese character or a Hangul block.
fn is_syllabic_character(character: char) -> bool {
    is_ideograph(character) || matches!(character, '\u{ac00}'..='\u{d7a3}')
}

/// Normalises a name, and reads a digit between two letters as the letter that it resembles, as in "Sm1th".
fn normalized_characters(name: &str) -> Vec<char> {
    let limit = CHARACTERS_MAX;
    let mut characters: Vec<char> =
        if name.is_ascii() { name.chars().take(limit).collect() } else { name.nfkc().take(limit).collect() };
    for index in 2..characters.len() {
        if characters[index - 2].is_ascii_alphabetic() && characters[index].is_ascii_alphabetic() {
            characters[index - 1] = match characters[index - 1] {
                '0' => 'o',
                '1' => 'i',
                '3' => 'e',
                other => other,
            };
        }
    }
    characters
}

/// Returns the ASCII letters of a character that follows `word`.
fn transliterate(character: char, word: &RawWord, next: Option<char>) -> String {
    let is_first = word.text.is_empty();
    let ascii = match (character, next) {
        // These Arabic letters are "z" in Persian and Urdu.
        ('\u{630}' | '\u{636}' | '\u{638}', _) => "dz",
        // Alif and ayin carry the vowel with which a word begins. Alif maqsura is a final "a".
        ('\u{5d0}' | '\u{5e2}' | '\u{622}' | '\u{623}' | '\u{625}' | '\u{627}' | '\u{639}', _)
            if is_first =>
        {
            "a"
        }
        ('\u{649}', _) => "a",
        ('\u{5d4}' | '\u{5d7}' | '\u{62d}' | '\u{647}', Some(next)) if next.is_alphabetic() && !is_first => {
            return "H".to_owned();
        }
        // Greek writes "d" as "nt" and "b" as "mp".
        ('Ν' | 'ν', Some('Τ' | 'τ')) | ('Μ' | 'μ', Some('Π' | 'π')) if is_first => "",
        ('Ў' | 'ў', _) => "v",
        // Without their points, the Hebrew bet and pe are plosives or fricatives.
        ('\u{5d1}' | '\u{5e4}', _) => return "B".to_owned(),
        ('\u{5d5}', _) => "w",
        ('\u{5d7}' | '\u{5da}', _) => "h",
        ('\u{5db}', _) => "k",
        ('\u{5e5}' | '\u{5e6}', _) => "ts",
        ('\u{5e9}', _) => "sh",
        _ => any_ascii_char(character),
    };
    ascii.to_ascii_lowercase()
}

/// Converts a Korean syllable from the official romanisation to the one that passports use.
fn korean_passport_spelling(syllable: &str) -> String {
    let syllable = syllable.replace("eo", "o").replace("eu", "u");
    let finals = [("ng", "ng"), ("g", "k"), ("b", "p"), ("ch", "t"), ("s", "t")];
    let devoiced = finals
        .iter()
        .find_map(|(written, spoken)| Some(format!("{}{spoken}", syllable.strip_suffix(written)?)));
    devoiced.unwrap_or(syllable)
}

/// Joins the syllables of Chinese business words, such as "ke ji" for technology.
fn join_business_words(words: &mut Vec<RawWord>) {
    for index in 2..words.len() {
        for length in [3, 2] {
            let Some(syllables) = words.get(index..index + length) else { continue };
            let text: String = syllables.iter().map(|word| word.text.as_str()).collect();
            if dictionary::canonical_business_word(&text).is_some() {
                words.drain(index + 1..index + length);
                words[index].text = text;
                break;
            }
        }
    }
}

/// Transliterates a name and splits it into words.
pub(crate) fn split_into_words(name: &str) -> Vec<RawWord> {
    let (mut words, mut is_remark) = (vec![RawWord::default()], false);
    let characters = normalized_characters(name);
    let is_long_chinese = characters.iter().filter(|character| is_ideograph(**character)).count() > 3;
    for (index, &character) in characters.iter().enumerate() {
        let Some(word) = words.last_mut() else { break };
        is_remark = (is_remark || matches!(character, '(' | '[')) && !matches!(character, ')' | ']');
        if word.text.is_empty() {
            word.is_remark = is_remark;
        }
        if character.is_ascii_alphabetic() {
            word.text.push(character.to_ascii_lowercase());
            continue;
        }
        let next = characters.get(index + 1).copied();
        let ascii = transliterate(character, word, next);
        let letters: String = ascii.chars().filter(char::is_ascii_alphanumeric).collect();
        // A full stop joins single letters, as in "S.A.", and separates anything else, as in "J.Smith".
        let is_abbreviation = character == '.'
            && next.is_some_and(char::is_alphabetic)
            && characters.get(index + 2).is_none_or(|next| !next.is_alphabetic());
        let is_silent = ascii.is_empty() || ascii == "'" || ascii == "`";
        let alone = |text| RawWord { text, is_remark, ..RawWord::default() };
        if is_long_chinese && matches!(character, '市' | '省') {
            // English names leave out "city" and "province".
            words.extend([RawWord { is_remark: true, ..alone(letters) }, RawWord::default()]);
        } else if is_syllabic_character(character) {
            let text = if character >= '\u{ac00}' { korean_passport_spelling(&letters) } else { letters };
            words.extend([alone(text), RawWord::default()]);
        } else if character == '\u{644}' && word.text == "a" && characters[..index].ends_with(&['\u{627}']) {
            // The Arabic article is written together with its noun.
            "al".clone_into(&mut word.text);
            word.lacks_vowels = false;
            words.push(RawWord::default());
        } else if character.is_numeric() && word.text.ends_with(|last: char| last.is_ascii_alphabetic()) {
            words.push(alone(letters));
        } else if character.is_alphanumeric() {
            word.lacks_vowels |= matches!(character, '\u{590}'..='\u{6ff}' | '\u{900}'..='\u{dff}');
            word.text.push_str(match (characters[..index].last(), word.text.is_empty(), &*letters) {
                (Some('Ν' | 'ν'), true, "t") => "d",
                (Some('Μ' | 'μ'), true, "p") => "b",
                (_, _, letters) => letters,
            });
        } else if is_abbreviation {
            word.is_dotted_abbreviation = true;
        } else if !is_silent {
            words.push(RawWord::default());
        }
    }
    words.retain(|word| !word.text.is_empty());
    if is_long_chinese {
        join_business_words(&mut words);
    }
    words.truncate(WORDS_MAX);
    for word in &mut words {
        word.text.truncate(WORD_LETTERS_MAX);
    }
    words
}
