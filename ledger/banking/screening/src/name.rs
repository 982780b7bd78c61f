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
    /// Whether the words that look like pinyin probably are: they are the majority and include a Chinese surname, or
    /// they are part of an organisation's name.
    pub(crate) is_chinese: bool,
    /// The Chinese characters, sorted. Many of them have the same transliteration.
    pub(crate) ideographs: Vec<char>,
    /// The words that are neither initials, particles nor optional, as a bit mask.
    pub(crate) significant: u32,
}

#[derive(Clone, Default, Debug)]
struct RawWord {
    text: String,
    lacks_vowels: bool,
}

fn is_ideograph(character: char) -> bool {
    matches!(character, '\u{3400}'..='\u{9fff}')
}

/// Returns whether a character is a syllable of its own: a Chinese character or a Hangul block.
fn is_syllable(character: char) -> bool {
    is_ideograph(character) || matches!(character, '\u{ac00}'..='\u{d7a3}')
}

/// Normalises a name, and reads a digit between two letters as the letter that it resembles, as in "Sm1th".
fn characters_of(name: &str) -> Vec<char> {
    let limit = WORDS_MAX * WORD_LETTERS_MAX;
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

/// Transliterates a name and splits it into words.
fn split(name: &str) -> Vec<RawWord> {
    let mut words = vec![RawWord::default()];
    let characters = characters_of(name);
    for (index, &character) in characters.iter().enumerate() {
        let Some(word) = words.last_mut() else { break };
        if character.is_ascii_alphabetic() {
            word.text.push(character.to_ascii_lowercase());
            continue;
        }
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
fn take_legal_forms(words: &mut Vec<RawWord>, ends_with_slash_form: bool) -> Vec<LegalForm> {
    let mut texts: Vec<&str> = words.iter().map(|word| dictionary::form_spelling(&word.text)).collect();
    // A form at the end may be spelled out letter by letter, as in "S. A." or "A/S". After one word, these are initials.
    let first_letter = texts.len() - texts.iter().rev().take_while(|text| text.len() == 1).count();
    let spelled = texts[first_letter..].concat();
    let has_context = first_letter >= 2 || spelled.len() >= 3 || ends_with_slash_form;
    if first_letter > 0 && has_context && dictionary::legal_form(&[&spelled]).is_some() {
        texts.truncate(first_letter);
        texts.push(&spelled);
    }
    let (mut forms, mut remaining, mut index) = (Vec::new(), 0_u32, 0);
    while index < texts.len() {
        if let Some((form, length)) = dictionary::legal_form(&texts[index..]) {
            forms.push(form);
            index += length;
        } else {
            remaining |= 1 << index;
            index += 1;
        }
    }
    if remaining == 0 {
        return Vec::new();
    }
    let mut indexes = 0..;
    words.retain(|_| indexes.next().is_some_and(|index: u32| remaining >> index & 1 == 1));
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

/// Removes a first or last word that abbreviates the others, as in "Orion Marine Transport (OMT)".
fn drop_acronym(words: &mut Vec<RawWord>) {
    let abbreviates = |acronym: &RawWord, others: &[RawWord]| {
        let named = others.iter().filter(|word| !dictionary::is_particle(&word.text));
        (3..=others.len()).contains(&acronym.text.len())
            && named.filter_map(|word| word.text.bytes().next()).eq(acronym.text.bytes())
    };
    if words.split_last().is_some_and(|(last, others)| abbreviates(last, others)) {
        words.pop();
    } else if words.split_first().is_some_and(|(first, others)| abbreviates(first, others)) {
        words.remove(0);
    }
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
    let mut spans = Vec::with_capacity(JOINED_WORDS_MAX * words.len());
    for length in 1..=JOINED_WORDS_MAX {
        for (first, joined) in words.windows(length).enumerate() {
            let mut text: String = joined.iter().map(|word| word.text.as_str()).collect();
            if let Some(full) = dictionary::business_word(&text) {
                full.clone_into(&mut text);
            }
            let spelling = Spelling::new(text, joined.iter().any(|word| word.lacks_vowels), length > 1);
            let sound = if spelling.lacks_vowels { &[] } else { spelling.sound.as_slice() };
            let variant_group =
                if length == 1 { dictionary::variant_group(&spelling.text, sound) } else { None };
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
        let legal_forms = take_legal_forms(&mut words, matches!(text.trim_end().as_bytes(), [.., b'/', _]));
        drop_acronym(&mut words);
        let is_organisation = !legal_forms.is_empty()
            || words.iter().any(|word| dictionary::business_word(&word.text).is_some());
        let titles = words.iter().take_while(|word| dictionary::is_title(&word.text)).count();
        if !is_organisation && titles < words.len() {
            words.drain(..titles);
        }
        while !is_organisation
            && words.len() > 2
            && words.last().is_some_and(|word| dictionary::is_suffix(&word.text))
        {
            words.pop();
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
        let spans = spans_of(&words);
        let pinyin_words = spans[..roles.len()].iter().filter(|span| span.spelling.is_pinyin).count();
        let mut ideographs: Vec<char> =
            text.chars().filter(|character| is_ideograph(*character)).take(WORDS_MAX).collect();
        ideographs.sort_unstable();
        let has_surname =
            !ideographs.is_empty() || words.iter().any(|word| dictionary::is_chinese_surname(&word.text));
        // "Du" and "De" are syllables in a Chinese name.
        if !is_organisation && has_surname && (pinyin_words == roles.len() || ideographs.len() == roles.len())
        {
            roles.fill(WordRole::Distinctive);
        }
        let is_significant = |role: &WordRole| matches!(role, WordRole::Distinctive | WordRole::Business);
        let significant =
            roles.iter().rev().fold(0, |mask, role| mask << 1 | u32::from(is_significant(role)));
        let is_chinese = is_organisation || (has_surname && 2 * pinyin_words > roles.len());
        Self { roles, spans, numbers, legal_forms, is_organisation, is_chinese, ideographs, significant }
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
    pub(crate) fn significant_words(&self, words: u32) -> u32 {
        (self.significant & words).count_ones()
    }

    /// Returns the single words.
    pub(crate) fn words(&self) -> &[WordSpan] {
        &self.spans[..self.roles.len()]
    }
}
