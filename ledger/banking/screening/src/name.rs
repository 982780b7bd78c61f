//! Splits a name in any script into ASCII words, and sets its titles, legal forms and numbers apart.

use crate::dictionary::{self, LegalForm};
use crate::spelling::Spelling;
use any_ascii::any_ascii_char;
use unicode_normalization::UnicodeNormalization as _;

/// Words after this many are ignored, which bounds the cost of a comparison.
const WORDS_MAX: usize = 24;
/// Letters of a word after this many are ignored.
const WORD_LETTERS_MAX: usize = 48;
/// The largest number of adjacent words that another spelling may write as one.
const JOINED_WORDS_MAX: usize = 4;

/// The role of a word, which determines how much its absence from the other name counts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WordRole {
    Distinctive,
    /// A word that many organisations share, such as "trading".
    Business,
    /// A business word that is often left out, such as "group".
    Optional,
    Initial,
    Particle,
}

/// One word, or several adjacent ones written together.
#[derive(Clone, Debug)]
pub(crate) struct WordSpan {
    /// Bit `n` is set if the span covers word `n`.
    pub(crate) words: u32,
    pub(crate) spelling: Spelling,
    /// The representative of the word's nicknames and national variants.
    pub(crate) variant_group: Option<&'static str>,
}

/// The name of a person or an organisation, prepared for comparison.
#[derive(Clone, Debug)]
pub struct Name {
    pub(crate) roles: Vec<WordRole>,
    /// The single words in order, followed by the joined ones.
    pub(crate) spans: Vec<WordSpan>,
    /// The numbers and generations, sorted.
    pub(crate) numbers: Vec<String>,
    pub(crate) legal_forms: Vec<LegalForm>,
    pub(crate) is_organisation: bool,
}

#[derive(Clone, Default, Debug)]
struct RawWord {
    text: String,
    lacks_vowels: bool,
}

/// Returns whether a character is a syllable of its own: a Chinese character or a Hangul block.
fn is_syllable(character: char) -> bool {
    matches!(character, '\u{3400}'..='\u{9fff}' | '\u{ac00}'..='\u{d7a3}')
}

/// Transliterates a name and splits it into words.
fn split(name: &str) -> Vec<RawWord> {
    let mut words = vec![RawWord::default()];
    let characters: Vec<char> = name.nfkc().take(WORDS_MAX * WORD_LETTERS_MAX).collect();
    for (index, &character) in characters.iter().enumerate() {
        let Some(word) = words.last_mut() else { break };
        // These Arabic letters are "z" in Persian and Urdu.
        let is_d_or_z = matches!(character, '\u{630}' | '\u{636}' | '\u{638}');
        let ascii = if is_d_or_z { "dz" } else { any_ascii_char(character) }.to_ascii_lowercase();
        let letters: String = ascii.chars().filter(char::is_ascii_alphanumeric).collect();
        // A full stop joins single letters, as in "S.A.", and separates anything else, as in "J.Smith".
        let is_abbreviation = character == '.'
            && characters.get(index + 1).is_some_and(|next| next.is_alphabetic())
            && characters.get(index + 2).is_none_or(|next| !next.is_alphabetic());
        let is_silent = ascii.is_empty() || ascii == "'" || ascii == "`";
        if is_syllable(character) {
            // The official romanisation of Korean differs from the one that passports use.
            let text =
                if character >= '\u{ac00}' { letters.replace("eo", "o").replace("eu", "u") } else { letters };
            words.extend([RawWord { text, lacks_vowels: false }, RawWord::default()]);
        } else if character == '\u{644}' && word.text == "a" && characters[..index].ends_with(&['\u{627}']) {
            // The Arabic article is written together with its noun.
            "al".clone_into(&mut word.text);
            word.lacks_vowels = false;
            words.push(RawWord::default());
        } else if character.is_alphanumeric() {
            if character.is_numeric() && word.text.ends_with(|last: char| last.is_ascii_alphabetic()) {
                words.push(RawWord { text: letters, lacks_vowels: false });
                continue;
            }
            word.lacks_vowels |= matches!(character, '\u{590}'..='\u{6ff}' | '\u{900}'..='\u{dff}');
            // Alif and ayin carry the vowel with which a word begins.
            let is_initial_vowel = word.text.is_empty()
                && matches!(
                    character,
                    '\u{5d0}' | '\u{5e2}' | '\u{622}' | '\u{623}' | '\u{625}' | '\u{627}' | '\u{639}'
                );
            word.text.push_str(if is_initial_vowel { "a" } else { &letters });
        } else if !is_silent && !is_abbreviation {
            words.push(RawWord::default());
        }
    }
    words.retain(|word| !word.text.is_empty());
    words.truncate(WORDS_MAX);
    for word in &mut words {
        word.text.truncate(WORD_LETTERS_MAX);
    }
    words
}

/// Removes the legal forms and returns them. A name that consists only of legal forms stays as it is.
fn take_legal_forms(words: &mut Vec<RawWord>) -> Vec<LegalForm> {
    let texts: Vec<&str> = words.iter().map(|word| word.text.as_str()).collect();
    let (mut forms, mut remaining, mut index) = (Vec::new(), Vec::new(), 0);
    while index < words.len() {
        if let Some((form, length)) = dictionary::legal_form(&texts[index..]) {
            forms.push(form);
            index += length;
        } else {
            remaining.push(words[index].clone());
            index += 1;
        }
    }
    if remaining.is_empty() {
        return Vec::new();
    }
    *words = remaining;
    if forms.iter().any(|form| *form != LegalForm::Unspecified) {
        forms.retain(|form| *form != LegalForm::Unspecified);
    }
    forms
}

/// Removes the numbers and returns their digits, sorted. A name that consists only of numbers stays as it is.
fn take_numbers(words: &mut Vec<RawWord>, is_organisation: bool) -> Vec<String> {
    let digits = |(index, word): (usize, &RawWord)| {
        let digits = ["st", "nd", "rd", "th"]
            .iter()
            .find_map(|suffix| word.text.strip_suffix(suffix))
            .unwrap_or(&word.text);
        if !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return Some(digits.trim_start_matches('0').to_owned());
        }
        dictionary::number(&word.text, is_organisation && index > 0).map(str::to_owned)
    };
    let found: Vec<Option<String>> = words.iter().enumerate().map(digits).collect();
    if found.iter().all(Option::is_some) {
        return Vec::new();
    }
    let mut is_number = found.iter().map(Option::is_some);
    words.retain(|_| is_number.next() != Some(true));
    let mut numbers: Vec<String> = found.into_iter().flatten().collect();
    numbers.sort_unstable();
    numbers
}

fn role_of(word: &RawWord) -> WordRole {
    match dictionary::business_word(&word.text) {
        Some(full) if dictionary::is_optional(full) => WordRole::Optional,
        Some(_) => WordRole::Business,
        None if word.text.len() == 1 && !word.lacks_vowels => WordRole::Initial,
        None if dictionary::is_particle(&word.text) || (word.lacks_vowels && word.text == "bn") => {
            WordRole::Particle
        }
        None => WordRole::Distinctive,
    }
}

fn spans_of(words: &[RawWord]) -> Vec<WordSpan> {
    let mut spans = Vec::new();
    for length in 1..=JOINED_WORDS_MAX {
        for (first, joined) in words.windows(length).enumerate() {
            let mut text: String = joined.iter().map(|word| word.text.as_str()).collect();
            if let Some(full) = dictionary::business_word(&text) {
                full.clone_into(&mut text);
            }
            let variant_group = dictionary::variant_group(&text).filter(|_| length == 1);
            let spelling = Spelling::new(text, joined.iter().any(|word| word.lacks_vowels), length > 1);
            spans.push(WordSpan { words: ((1 << length) - 1) << first, spelling, variant_group });
        }
    }
    spans
}

impl WordSpan {
    /// Returns whether the span can be one or two initials, such as "J" or "JF".
    pub(crate) fn is_initials(&self) -> bool {
        let is_consonant = |letter| !b"aeiouy".contains(letter);
        match self.spelling.text.as_bytes() {
            _ if self.spelling.lacks_vowels || !self.words.is_power_of_two() => false,
            [_] => true,
            [first, second] => is_consonant(first) && is_consonant(second),
            _ => false,
        }
    }
}

impl Name {
    /// Prepares a name. Only its first 24 words count.
    pub fn new(text: &str) -> Self {
        let mut words = split(text);
        let legal_forms = take_legal_forms(&mut words);
        let is_organisation = !legal_forms.is_empty()
            || words.iter().any(|word| dictionary::business_word(&word.text).is_some());
        let titles = words.iter().take_while(|word| dictionary::is_title(&word.text)).count();
        if !is_organisation && titles < words.len() {
            words.drain(..titles);
        }
        let numbers = take_numbers(&mut words, is_organisation);
        let mut roles: Vec<WordRole> = words.iter().map(role_of).collect();
        // "Le" and "Di" are particles only next to a longer name.
        if roles.len() <= 2 && !is_organisation {
            let is_article = |word: &RawWord| ["al", "el", "the"].contains(&word.text.as_str());
            for (role, word) in roles.iter_mut().zip(&words) {
                if *role == WordRole::Particle && !is_article(word) {
                    *role = WordRole::Distinctive;
                }
            }
        }
        Self { roles, spans: spans_of(&words), numbers, legal_forms, is_organisation }
    }

    /// Returns whether the name has no letters or digits, and so matches nothing.
    pub fn is_empty(&self) -> bool {
        self.roles.is_empty()
    }

    /// Returns the roles of the words that a bit mask selects.
    pub(crate) fn roles_of(&self, words: u32) -> impl Iterator<Item = WordRole> {
        (0..).zip(&self.roles).filter(move |(index, _)| words >> index & 1 == 1).map(|(_, role)| *role)
    }

    /// Returns the number of words among those selected that are neither initials, particles nor optional.
    pub(crate) fn significant_words(&self, words: u32) -> usize {
        self.roles_of(words).filter(|role| matches!(role, WordRole::Distinctive | WordRole::Business)).count()
    }
}
