//! Prepares a name for comparison. No word is dropped: each gets a role and a weight.
//!
//! A *weight* estimates in bits how much a word tells about who is meant. It depends on the word's role and length,
//! and in screening also on how many listed parties share the word. A role can depend on the word's position, but
//! equal words pair whatever their roles, so names that differ only in word order are always equal.

use crate::dictionary::{self, LegalForm, SynonymGroup};
use crate::spelling::{Spelling, is_vowel};
use crate::words::{RawWord, is_ideograph, split_into_words};
use std::ops::Range;

/// The largest number of adjacent words that another transliteration may write as one.
const JOINED_WORDS_MAX: usize = 3;
/// The weight of a long word that only one party has.
const WEIGHT_MAX: u32 = 22;

/// A set of the words of a name. Bit `n` stands for word `n`.
pub(crate) type WordSet = u64;

/// Returns the set of the words at some adjacent positions.
pub(crate) fn word_set(positions: Range<usize>) -> WordSet {
    positions.fold(0, |set, position| set | 1 << position)
}

/// Returns the positions of the words in a set.
pub(crate) fn positions(mut set: WordSet) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let position = (set != 0).then(|| set.trailing_zeros() as usize);
        set &= set.wrapping_sub(1);
        position
    })
}

/// The part that a word plays in a name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Role {
    Distinctive,
    /// A frequent given name or surname.
    CommonName,
    /// A word that many organisations share, such as "trading".
    Business,
    /// A business word that is often left out, such as "group".
    OptionalBusiness,
    Number,
    Initial,
    Particle,
    LegalForm,
    /// A title or a qualification, such as "Dr", or the acronym of the other words.
    Title,
}

impl Role {
    /// Returns whether a word can identify a party, rather than only accompany those that do.
    pub(crate) fn is_significant(self) -> bool {
        matches!(self, Self::Distinctive | Self::CommonName | Self::Business | Self::Number)
    }

    /// Returns whether a word is so often left out that its absence says nothing about who is meant.
    pub(crate) fn is_filler(self) -> bool {
        matches!(self, Self::Particle | Self::LegalForm | Self::Title)
    }

    fn weight(self, spelling: &Spelling) -> u32 {
        let letters = u32::try_from(spelling.text.len()).unwrap_or(WEIGHT_MAX);
        match self {
            Self::Distinctive if spelling.is_pinyin => (2 * letters + 2).min(12),
            Self::Distinctive => (2 * letters + 3).min(WEIGHT_MAX),
            Self::CommonName | Self::Number => 9,
            Self::Business => 6,
            Self::Initial => 4,
            Self::OptionalBusiness => 2,
            Self::Particle | Self::LegalForm | Self::Title => 1,
        }
    }
}

/// One word, or several adjacent ones written together.
#[derive(Clone, Debug)]
pub(crate) struct Term {
    pub(crate) words: WordSet,
    pub(crate) spelling: Spelling,
    /// The word's nicknames, national variants, abbreviations or translations.
    pub(crate) synonym_group: Option<SynonymGroup>,
    /// Whether the dictionary has the word. One such word is not a typing error for another.
    pub(crate) is_well_known: bool,
}

impl Term {
    pub(crate) fn is_joined(&self) -> bool {
        !self.words.is_power_of_two()
    }
}

/// What is known about a word apart from its spelling.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Word {
    pub(crate) role: Role,
    pub(crate) weight: u32,
    pub(crate) first_letter: u8,
    /// Whether the word is in brackets or after the legal form. Another spelling may leave all of these out.
    pub(crate) is_remark: bool,
    /// Whether the word can be the initials of one or two words, such as "J" or "JF".
    pub(crate) may_be_initials: bool,
}

/// The name of a person or an organisation, prepared for comparison.
#[derive(Clone, Debug)]
pub struct PreparedName {
    pub(crate) words: Vec<Word>,
    /// The single words in order, followed by the joined ones.
    pub(crate) terms: Vec<Term>,
    pub(crate) legal_forms: Vec<LegalForm>,
    pub(crate) is_organisation: bool,
    /// Whether the words that look like pinyin probably are: they are the majority and include a Chinese surname, or
    /// they are part of an organisation's name.
    pub(crate) is_chinese: bool,
    /// The Chinese characters, sorted. Many of them have the same transliteration.
    pub(crate) ideographs: Vec<char>,
    /// The number of characters in the text, which shows whether a field's length may have cut it.
    pub(crate) length: usize,
}

/// Returns the legal forms and the words that spell them. A name that consists only of legal forms has none.
fn find_legal_forms(words: &mut [RawWord], ends_with_slash_form: bool) -> (Vec<LegalForm>, WordSet) {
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
    let (mut forms, mut found, mut index) = (Vec::new(), word_set(texts.len()..words.len()), 0);
    let mut first_remark = words.len();
    while index < texts.len() {
        // With its full stops and after a name, a form is no ordinary word, even if more follows.
        let is_clear = index >= 2 && words[index].is_dotted_abbreviation;
        let alone = || dictionary::match_leading_legal_form(&texts[index..=index]).filter(|_| is_clear);
        let Some((form, length)) = dictionary::match_leading_legal_form(&texts[index..]).or_else(alone)
        else {
            index += 1;
            continue;
        };
        forms.push(form);
        if word_set(0..index) & !found != 0 && form != LegalForm::Unspecified {
            first_remark = first_remark.min(index);
        }
        found |= word_set(index..index + length);
        index += length;
    }
    if found == word_set(0..words.len()) {
        return (Vec::new(), 0);
    }
    words.iter_mut().skip(first_remark).for_each(|word| word.is_remark = true);
    if forms.iter().any(|form| *form != LegalForm::Unspecified) {
        forms.retain(|form| *form != LegalForm::Unspecified);
    }
    (forms, found)
}

/// Returns a first or last word that abbreviates the others, as in "Orion Marine Transport (OMT)".
fn find_acronym(words: &[RawWord], legal_forms: WordSet) -> WordSet {
    let named = || positions(word_set(0..words.len()) & !legal_forms);
    let abbreviates = |acronym: &usize| {
        let others = named().filter(|index| index != acronym).map(|index| &words[index].text);
        let initials =
            others.filter(|text| !dictionary::is_particle(text)).filter_map(|text| text.bytes().next());
        words[*acronym].text.len() >= 3 && initials.eq(words[*acronym].text.bytes())
    };
    [named().last(), named().next()].into_iter().flatten().find(abbreviates).map_or(0, |index| 1 << index)
}

/// Returns the titles before a person's name and the qualifications after it, unless no other word would remain.
fn find_titles(words: &[RawWord]) -> WordSet {
    let is_title = |(index, word): &(usize, &RawWord)| {
        let is_abbreviated = word.is_dotted_abbreviation && word.text == "he";
        dictionary::is_title(&word.text)
            || (index + 2 < words.len() && (is_abbreviated || dictionary::may_be_title(&word.text)))
    };
    let first = words.iter().enumerate().take_while(is_title).count();
    let suffixes =
        words.iter().skip(first + 2).rev().take_while(|word| dictionary::is_name_suffix(&word.text));
    if first == words.len() {
        0
    } else {
        word_set(0..first) | word_set(words.len() - suffixes.count()..words.len())
    }
}

fn build_terms(words: &[RawWord], is_organisation: bool) -> Vec<Term> {
    let mut terms = Vec::with_capacity(JOINED_WORDS_MAX * words.len());
    for length in 1..=JOINED_WORDS_MAX {
        for (first, joined) in words.windows(length).enumerate() {
            let text: String = joined.iter().map(|word| word.text.as_str()).collect();
            let spelling = Spelling::new(text, joined.iter().any(|word| word.lacks_vowels), length > 1);
            let (mut synonym_group, mut is_well_known) = (None, false);
            if length == 1 {
                let (text, sound) =
                    (&spelling.text, if spelling.lacks_vowels { "" } else { &spelling.sound });
                let number = dictionary::number_word_digits(
                    text.trim_start_matches('0'),
                    is_organisation && first > 0,
                );
                synonym_group =
                    number.map(SynonymGroup::Number).or_else(|| dictionary::synonym_group(text, sound));
                is_well_known = number.is_some()
                    || dictionary::is_common_name(text)
                    || dictionary::canonical_business_word(text).is_some();
            }
            terms.push(Term {
                words: word_set(first..first + length),
                spelling,
                synonym_group,
                is_well_known,
            });
        }
    }
    terms
}

/// Returns the role of a word that is no title and no part of a legal form.
fn role(term: &Term, may_be_particle: bool) -> Role {
    let Spelling { text, lacks_vowels, .. } = &term.spelling;
    let is_article = ["al", "el", "the"].contains(&text.as_str()) || (*lacks_vowels && text == "bn");
    match (term.synonym_group, dictionary::canonical_business_word(text)) {
        (Some(SynonymGroup::Number(_)), _) => Role::Number,
        _ if text.starts_with(|first: char| first.is_ascii_digit()) => Role::Number,
        (_, Some(full)) if dictionary::is_optional_business_word(full) => Role::OptionalBusiness,
        (_, Some(_)) => Role::Business,
        _ if text.len() == 1 && !lacks_vowels => Role::Initial,
        _ if is_article || (may_be_particle && dictionary::is_particle(text)) => Role::Particle,
        (Some(SynonymGroup::PersonalName(_)), _) => Role::CommonName,
        _ if term.is_well_known => Role::CommonName,
        _ => Role::Distinctive,
    }
}

impl PreparedName {
    /// Prepares a name. Only its first 64 words count.
    pub fn new(text: &str) -> Self {
        let mut raw = split_into_words(text);
        let (legal_forms, legal_words) =
            find_legal_forms(&mut raw, matches!(text.trim_end().as_bytes(), [.., b'/', _]));
        let titles = find_titles(&raw);
        let is_organisation = !legal_forms.is_empty()
            || positions(word_set(0..raw.len()) & !titles)
                .any(|index| dictionary::canonical_business_word(&raw[index].text).is_some());
        let titles = find_acronym(&raw, legal_words) | if is_organisation { 0 } else { titles };
        let terms = build_terms(&raw, is_organisation);
        let named = word_set(0..raw.len()) & !titles & !legal_words;
        let pinyin = positions(named).filter(|index| terms[*index].spelling.is_pinyin).count();
        let mut ideographs: Vec<char> =
            text.chars().filter(|character| is_ideograph(*character)).take(raw.len()).collect();
        ideographs.sort_unstable();
        let has_surname =
            !ideographs.is_empty() || raw.iter().any(|word| dictionary::is_chinese_surname(&word.text));
        let count = positions(named).count();
        // "Le" and "Di" are particles only next to a longer name, and "Du" and "De" are syllables in a Chinese one.
        let has_particles =
            is_organisation || (count > 2 && !(has_surname && pinyin.max(ideographs.len()) == count));
        let has_remarks = positions(named).any(|index| !raw[index].is_remark);
        let word = |(index, raw): (usize, &RawWord)| {
            let role = match 1 << index {
                bit if legal_words & bit != 0 => Role::LegalForm,
                bit if titles & bit != 0 => Role::Title,
                _ => role(&terms[index], has_particles),
            };
            let may_be_initials = match raw.text.as_bytes() {
                [_] => true,
                [first, second] => raw.is_dotted_abbreviation || !(is_vowel(*first) || is_vowel(*second)),
                _ => false,
            };
            Word {
                role,
                weight: role.weight(&terms[index].spelling),
                first_letter: raw.text.as_bytes()[0],
                is_remark: raw.is_remark && has_remarks,
                may_be_initials: may_be_initials && !raw.lacks_vowels && role != Role::Number,
            }
        };
        let words = raw.iter().enumerate().map(word).collect();
        let is_chinese = is_organisation || (has_surname && 2 * pinyin > count);
        Self {
            words,
            terms,
            legal_forms,
            is_organisation,
            is_chinese,
            ideographs,
            length: text.trim().chars().count(),
        }
    }

    /// Returns whether the name has no letters or digits, and so matches nothing.
    pub fn is_empty(&self) -> bool {
        self.words.is_empty()
    }

    /// Lowers the weights of the words that many listed parties share. `parties` counts those that have a word.
    pub(crate) fn weigh_by_rarity(&mut self, parties: impl Fn(&str) -> usize) {
        for (word, term) in self.words.iter_mut().zip(&self.terms) {
            let rarity =
                WEIGHT_MAX.saturating_sub(parties(&term.spelling.text).max(1).saturating_pow(2).ilog2());
            word.weight = word.weight.min(rarity.max(6));
        }
    }

    pub(crate) fn text(&self, position: usize) -> &str {
        &self.terms[position].spelling.text
    }

    /// Returns the letters and digits of all words, in order.
    pub(crate) fn letters(&self) -> impl Iterator<Item = u8> {
        (0..self.words.len()).flat_map(|position| self.text(position).bytes())
    }

    pub(crate) fn all_words(&self) -> WordSet {
        word_set(0..self.words.len())
    }

    /// Returns the words of a set that have a property.
    pub(crate) fn select(&self, set: WordSet, has_property: impl Fn(&Word) -> bool) -> WordSet {
        positions(set)
            .filter(|position| has_property(&self.words[*position]))
            .fold(0, |set, position| set | 1 << position)
    }

    pub(crate) fn weight(&self, set: WordSet) -> u32 {
        positions(set).map(|position| self.words[position].weight).sum()
    }
}
