//! Prepares a name's words for comparison, and sets its titles, legal forms and numbers apart.

use crate::dictionary::{self, LegalForm, SynonymGroup};
use crate::spelling::Spelling;
use crate::words::{RawWord, WORDS_MAX, is_ideograph, split_into_words};

/// The largest number of adjacent words that another spelling may write as one.
const JOINED_WORDS_MAX: usize = 4;

/// The role of a word, which determines how much its absence from the other name counts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WordRole {
    Distinctive,
    /// A word that many organisations share, such as "trading".
    CommonBusinessTerm,
    /// A business word that is often left out, such as "group".
    OptionalBusinessTerm,
    Initial,
    Particle,
}

/// One word, or several adjacent ones written together.
#[derive(Clone, Debug)]
pub(crate) struct WordSpan {
    /// Bit `n` is set if the span covers word `n`.
    pub(crate) word_mask: u32,
    pub(crate) spelling: Spelling,
    /// The word's nicknames, national variants, abbreviations or translations.
    pub(crate) synonym_group: Option<SynonymGroup>,
    pub(crate) is_common_name: bool,
    is_dotted_abbreviation: bool,
}

/// The name of a person or an organisation, prepared for comparison.
#[derive(Clone, Debug)]
pub struct PreparedName {
    pub(crate) word_roles: Vec<WordRole>,
    /// The single words in order, followed by the joined ones.
    pub(crate) spans: Vec<WordSpan>,
    /// The numbers and generational suffixes, such as "Jr", in the name, sorted.
    pub(crate) numbers: Vec<String>,
    pub(crate) legal_forms: Vec<LegalForm>,
    pub(crate) is_organisation: bool,
    /// Whether the words that look like pinyin probably are: they are the majority and include a Chinese surname, or
    /// they are part of an organisation's name.
    pub(crate) is_chinese: bool,
    /// The Chinese characters, sorted. Many of them have the same transliteration.
    pub(crate) ideographs: Vec<char>,
    /// The words that are neither initials, particles nor optional, as a bit mask.
    pub(crate) significant_words_mask: u32,
    /// The words in brackets or after the legal form, as a bit mask. Another spelling may leave them all out.
    pub(crate) remark_words_mask: u32,
}

/// Removes the legal forms and returns them. A name that consists only of legal forms stays as it is.
fn take_legal_forms(words: &mut Vec<RawWord>, ends_with_slash_form: bool) -> Vec<LegalForm> {
    let mut texts: Vec<&str> =
        words.iter().map(|word| dictionary::canonical_legal_form_word(&word.text)).collect();
    // A form at the end may be spelled out letter by letter, as in "S. A." or "A/S". After one word, these are initials.
    let first_letter = texts.len() - texts.iter().rev().take_while(|text| text.len() == 1).count();
    let spelled = texts[first_letter..].concat();
    let has_context = first_letter >= 2 || spelled.len() >= 3 || ends_with_slash_form;
    if first_letter > 0 && has_context && dictionary::match_leading_legal_form(&[&spelled]).is_some() {
        texts.truncate(first_letter);
        texts.push(&spelled);
    }
    let (mut forms, mut remaining, mut index) = (Vec::new(), 0_u32, 0);
    let mut first_remark = WORDS_MAX;
    while index < texts.len() {
        // With its full stops and after a name, a form is no ordinary word, even if more follows.
        let is_clear = index >= 2 && words[index].is_dotted_abbreviation;
        let alone = || dictionary::match_leading_legal_form(&texts[index..=index]).filter(|_| is_clear);
        if let Some((form, length)) = dictionary::match_leading_legal_form(&texts[index..]).or_else(alone) {
            forms.push(form);
            if remaining != 0 && form != LegalForm::Unspecified {
                first_remark = first_remark.min(index);
            }
            index += length;
        } else {
            remaining |= 1 << index;
            index += 1;
        }
    }
    if remaining == 0 {
        return Vec::new();
    }
    words.iter_mut().skip(first_remark).for_each(|word| word.is_remark = true);
    let mut indexes = 0..;
    words.retain(|_| indexes.next().is_some_and(|index: u32| remaining >> index & 1 == 1));
    if forms.iter().any(|form| *form != LegalForm::Unspecified) {
        forms.retain(|form| *form != LegalForm::Unspecified);
    }
    forms
}

/// Removes the numbers and returns their digits, sorted. A name that consists only of numbers stays as it is.
fn extract_numbers(words: &mut Vec<RawWord>, is_organisation: bool) -> Vec<String> {
    let digits = |(index, word): (usize, &RawWord)| {
        let digits = ["st", "nd", "rd", "th"]
            .iter()
            .find_map(|suffix| word.text.strip_suffix(suffix))
            .unwrap_or(&word.text);
        if !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return Some(digits.trim_start_matches('0').to_owned());
        }
        dictionary::number_word_digits(&word.text, is_organisation && index > 0).map(str::to_owned)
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

fn word_role(word: &RawWord) -> WordRole {
    match dictionary::canonical_business_word(&word.text) {
        Some(full) if dictionary::is_optional_business_word(full) => WordRole::OptionalBusinessTerm,
        Some(_) => WordRole::CommonBusinessTerm,
        None if word.text.len() == 1 && !word.lacks_vowels => WordRole::Initial,
        None if dictionary::is_particle(&word.text) || (word.lacks_vowels && word.text == "bn") => {
            WordRole::Particle
        }
        None => WordRole::Distinctive,
    }
}

fn build_word_spans(word_mask: &[RawWord]) -> Vec<WordSpan> {
    let mut spans = Vec::with_capacity(JOINED_WORDS_MAX * word_mask.len());
    for length in 1..=JOINED_WORDS_MAX {
        for (first, joined) in word_mask.windows(length).enumerate() {
            let text: String = joined.iter().map(|word| word.text.as_str()).collect();
            let spelling = Spelling::new(text, joined.iter().any(|word| word.lacks_vowels), length > 1);
            let sound = if spelling.lacks_vowels { &[] } else { spelling.phonetic_form.as_slice() };
            let synonym_group =
                if length == 1 { dictionary::synonym_group(&spelling.text, sound) } else { None };
            let is_common_name = length == 1 && dictionary::is_common_name(&spelling.text);
            let (word_mask, is_dotted_abbreviation) =
                (((1 << length) - 1) << first, joined[0].is_dotted_abbreviation);
            spans.push(WordSpan {
                word_mask,
                spelling,
                synonym_group,
                is_common_name,
                is_dotted_abbreviation,
            });
        }
    }
    spans
}

impl WordSpan {
    /// Returns whether the span can be one or two initials, such as "J" or "JF".
    pub(crate) fn is_initials(&self) -> bool {
        let is_consonant = |letter| !b"aeiouy".contains(letter);
        match self.spelling.text.as_bytes() {
            _ if self.spelling.lacks_vowels || !self.word_mask.is_power_of_two() => false,
            [_] => true,
            [first, second] => self.is_dotted_abbreviation || (is_consonant(first) && is_consonant(second)),
            _ => false,
        }
    }
}

impl PreparedName {
    /// Prepares a name. Only its first 24 words count.
    pub fn new(text: &str) -> Self {
        let mut words = split_into_words(text);
        let legal_forms = take_legal_forms(&mut words, matches!(text.trim_end().as_bytes(), [.., b'/', _]));
        drop_acronym(&mut words);
        let is_title = |(index, word): &(usize, &RawWord)| {
            let is_abbreviated = word.is_dotted_abbreviation && word.text == "he";
            dictionary::is_title(&word.text)
                || (index + 2 < words.len() && (is_abbreviated || dictionary::may_be_title(&word.text)))
        };
        let titles = words.iter().enumerate().take_while(is_title).count();
        let is_organisation = !legal_forms.is_empty()
            || words[titles..].iter().any(|word| dictionary::canonical_business_word(&word.text).is_some());
        if !is_organisation && titles < words.len() {
            words.drain(..titles);
        }
        while !is_organisation
            && words.len() > 2
            && words.last().is_some_and(|word| dictionary::is_name_suffix(&word.text))
        {
            words.pop();
        }
        let numbers = extract_numbers(&mut words, is_organisation);
        let mut word_roles: Vec<WordRole> = words.iter().map(word_role).collect();
        // "Le" and "Di" are particles only next to a longer name.
        if word_roles.len() <= 2 && !is_organisation {
            let is_article = |word: &RawWord| ["al", "el", "the"].contains(&word.text.as_str());
            for (role, word) in word_roles.iter_mut().zip(&words) {
                if *role == WordRole::Particle && !is_article(word) {
                    *role = WordRole::Distinctive;
                }
            }
        }
        let spans = build_word_spans(&words);
        let pinyin_words = spans[..word_roles.len()].iter().filter(|span| span.spelling.is_pinyin).count();
        let mut ideographs: Vec<char> =
            text.chars().filter(|character| is_ideograph(*character)).take(WORDS_MAX).collect();
        ideographs.sort_unstable();
        let has_surname =
            !ideographs.is_empty() || words.iter().any(|word| dictionary::is_chinese_surname(&word.text));
        // "Du" and "De" are syllables in a Chinese name.
        if !is_organisation
            && has_surname
            && (pinyin_words == word_roles.len() || ideographs.len() == word_roles.len())
        {
            word_roles.fill(WordRole::Distinctive);
        }
        let is_significant =
            |role: &WordRole| matches!(role, WordRole::Distinctive | WordRole::CommonBusinessTerm);
        let significant_words_mask =
            word_roles.iter().rev().fold(0, |mask, role| mask << 1 | u32::from(is_significant(role)));
        let is_chinese = is_organisation || (has_surname && 2 * pinyin_words > word_roles.len());
        let remarks = words.iter().rev().fold(0, |mask, word| mask << 1 | u32::from(word.is_remark));
        let remarks = if significant_words_mask & !remarks == 0 { 0 } else { remarks };
        Self {
            word_roles,
            spans,
            numbers,
            legal_forms,
            is_organisation,
            is_chinese,
            ideographs,
            significant_words_mask,
            remark_words_mask: remarks,
        }
    }

    /// Returns whether the name has no letters or digits, and so matches nothing.
    pub fn is_empty(&self) -> bool {
        self.word_roles.is_empty()
    }

    /// Returns the roles of the words that a bit mask selects.
    pub(crate) fn selected_word_roles(&self, words: u32) -> impl Iterator<Item = WordRole> {
        (0..).zip(&self.word_roles).filter(move |(index, _)| words >> index & 1 == 1).map(|(_, role)| *role)
    }

    /// Returns the number of words among those selected that are neither initials, particles nor optional.
    pub(crate) fn significant_word_count(&self, words: u32) -> u32 {
        (self.significant_words_mask & words).count_ones()
    }

    /// Returns the spans of the name's single words, without the joined ones.
    pub(crate) fn words(&self) -> &[WordSpan] {
        &self.spans[..self.word_roles.len()]
    }
}
