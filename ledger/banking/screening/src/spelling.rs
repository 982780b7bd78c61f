//! Compares words regardless of the convention by which they were transliterated.
//!
//! A word has a *sound* (its phonetic form), in which each common digraph is one letter, and one or more
//! *skeletons*, which keep only the classes of its consonants. Two words are similar if their skeletons differ in
//! at most one consonant and the weighted edit distance of their sounds is small for their length. Arabic, Hebrew
//! and Indic scripts omit vowels, so a word in those scripts matches any word that adds only vowels to it.
//!
//! **Invariant.** Similar words share a [key](Spelling::keys). The screening index depends on this.

use crate::distance::{
    EDIT_COST_MAX, TRANSPOSITION_COST, TYPO_COST, is_vowel, substitution_cost, weighted_edit_distance,
};
use crate::pinyin::is_pinyin;
use std::sync::LazyLock;

/// The similarity of equal words.
pub(crate) const IDENTICAL_WORD_SIMILARITY: u32 = 1_000;
/// The similarity of words that differ only by convention, such as Chaikovsky and Tschaikowski.
const SAME_SOUND_SIMILARITY: u32 = 960;
/// The similarity of words with equal consonants, if one was written without vowels.
const SAME_CONSONANTS_SIMILARITY: u32 = 900;
/// The length of the shortest word in which two letters may be swapped.
const TRANSPOSITION_WORD_LENGTH_MIN: usize = 4;
/// The largest edit distance that transliteration conventions explain, even between two common names.
const SPELLING_VARIANT_COST_MAX: u32 = 20;
/// The minimum number of consonants in a skeleton that may differ by a consonant from that of a similar word.
const FUZZY_MATCH_CONSONANTS_MIN: usize = 4;

/// Digraphs and their sounds, longest first. `S` is "sh", `C` is "ch", and `Z` is a sound between "d" and "z".
const DIGRAPHS: [(&str, &str); 39] = [
    // The Arabic article is assimilated to a following "r".
    ("dalr", "dar"),
    ("dulr", "dur"),
    ("schtsch", "S"),
    ("chtch", "S"),
    ("shch", "S"),
    ("tsch", "C"),
    ("dsch", "j"),
    ("dzh", "j"),
    ("gue", "ge"),
    ("gui", "gi"),
    ("sch", "S"),
    ("tch", "C"),
    ("chr", "kr"),
    ("dz", "Z"),
    ("sh", "S"),
    ("sz", "S"),
    ("ch", "C"),
    ("cz", "C"),
    ("zh", "j"),
    ("dj", "j"),
    ("kh", "h"),
    ("gh", "g"),
    ("th", "t"),
    ("dh", "d"),
    ("ph", "f"),
    ("ck", "k"),
    ("ts", "z"),
    ("tz", "z"),
    ("ce", "se"),
    ("ci", "si"),
    ("ou", "u"),
    ("oo", "u"),
    ("ee", "i"),
    ("ue", "u"),
    ("oe", "o"),
    ("c", "k"),
    ("q", "k"),
    ("x", "ks"),
    ("y", "i"),
];

/// A word, prepared for comparison.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Spelling {
    /// The word in lower-case ASCII.
    pub(crate) text: String,
    /// Whether the original script omits vowels.
    pub(crate) lacks_vowels: bool,
    /// Whether the word can be one or two syllables of Hanyu Pinyin.
    pub(crate) is_pinyin: bool,
    pub(crate) phonetic_form: Vec<u8>,
    phonetic_summary: PhoneticSummary,
    /// The hashes of the consonant skeletons of all the word's pronunciations, followed by those of the variants
    /// that lack one consonant.
    skeleton_hashes: Vec<u64>,
    skeleton_count: usize,
    /// The key that words with the same letters in another order share.
    anagram_key: u64,
    /// One bit for each skeleton hash. Words without a common bit have no common hash.
    skeleton_hash_mask: u64,
}

/// The length and letter sets of a word's phonetic form, which give a lower bound on its edit distance to another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct PhoneticSummary {
    length: u8,
    lacks_vowels: bool,
    /// The set of the sound's letters. Similar sounds, such as `s` and `S`, may share a bit.
    letters_mask: u32,
    /// The letters, and those that can replace one of them for less than the cost of a typing error.
    substitutable_letters_mask: u32,
}

/// A word's [`PhoneticSummary`] and, if it is short, its phonetic form. An index can test these without reading the
/// word itself.
#[derive(Clone, Copy)]
pub(crate) struct PhoneticPrefilter {
    summary: PhoneticSummary,
    phonetic_form: [u8; 16],
}

const fn letter_bit(letter: u8) -> u32 {
    1 << (letter % 32)
}

impl PhoneticSummary {
    fn from_phonetic_form(sound: &[u8], lacks_vowels: bool) -> Self {
        static CHEAP_SUBSTITUTION_MASKS: LazyLock<Vec<u32>> = LazyLock::new(|| {
            let replacements = |letter| {
                (0..128).filter(move |other| substitution_cost(letter, *other) < TYPO_COST).map(letter_bit)
            };
            (0..=u8::MAX).map(|letter| replacements(letter).fold(0, |set, bit| set | bit)).collect()
        });
        Self {
            length: u8::try_from(sound.len()).unwrap_or(u8::MAX),
            lacks_vowels,
            letters_mask: sound.iter().fold(0, |set, letter| set | letter_bit(*letter)),
            substitutable_letters_mask: sound
                .iter()
                .fold(0, |set, letter| set | CHEAP_SUBSTITUTION_MASKS[usize::from(*letter)]),
        }
    }

    /// Returns the largest edit distance at which two phonetic forms of these lengths count as similar.
    fn cost_max(self, other: Self) -> u32 {
        match self.length.max(other.length) {
            0..=3 => 20,
            4 => 45,
            5 => 70,
            6 | 7 => TYPO_COST,
            8 | 9 => 130,
            _ => EDIT_COST_MAX,
        }
    }

    /// Returns `false` only if [`Spelling::similarity`] finds no similarity.
    fn may_be_similar(self, other: Self) -> bool {
        const VOWELS_AND_H_MASK: u32 = letter_bit(b'a')
            | letter_bit(b'e')
            | letter_bit(b'i')
            | letter_bit(b'o')
            | letter_bit(b'u')
            | letter_bit(b'h');
        match (self.lacks_vowels, other.lacks_vowels) {
            (true, true) => self == other,
            // A word without vowels can be two letters longer than its match: a first "a" and a final "h" may be silent.
            (true, false) => self.length <= other.length.saturating_add(2),
            (false, true) => other.length <= self.length.saturating_add(2),
            (false, false) => {
                // Each letter that only one sound has needs an edit of its own.
                let bound = |one: Self, other: Self| {
                    let typos = (one.letters_mask & !other.substitutable_letters_mask & !VOWELS_AND_H_MASK)
                        .count_ones();
                    let edits = (one.letters_mask & !other.letters_mask).count_ones();
                    TYPO_COST * typos + 20 * (edits - typos)
                };
                let difference = u32::from(self.length.abs_diff(other.length));
                difference <= 3
                    && bound(self, other).max(bound(other, self)).max(30 * difference) <= self.cost_max(other)
            }
        }
    }
}

pub(crate) fn phonetic_form(text: &str, lacks_vowels: bool) -> Vec<u8> {
    let (mut sound, mut rest) = (Vec::with_capacity(text.len()), text.as_bytes());
    while let Some((&letter, after)) = rest.split_first() {
        let digraphs = if b"cdegkopqstuxyz".contains(&letter) { DIGRAPHS.as_slice() } else { &[] };
        let is_next = |digraph: &[u8]| digraph[0] == letter && rest.iter().take(digraph.len()).eq(digraph);
        if let Some((digraph, replacement)) = digraphs.iter().find(|(digraph, _)| is_next(digraph.as_bytes()))
        {
            sound.extend(replacement.bytes());
            rest = &rest[digraph.len()..];
            continue;
        }
        let ends_syllable = sound.last().is_some_and(|last| is_vowel(*last))
            && after.first().is_none_or(|next| !is_vowel(*next));
        match letter {
            b'j' if ends_syllable && !lacks_vowels => sound.push(b'i'),
            b'h' if ends_syllable && after.is_empty() && !lacks_vowels => {}
            b'H' => sound.push(b'h'),
            b'w' if !lacks_vowels => sound.push(b'v'),
            _ => sound.push(letter),
        }
        rest = after;
    }
    sound.dedup();
    sound
}

/// Returns the consonant classes that a sound can belong to. "-" stands for a vowel.
fn consonant_classes(letter: u8) -> &'static [u8] {
    match letter {
        b'j' => b"ks-",
        b'C' => b"shk",
        b'w' => b"f-",
        b'Z' => b"ts",
        b'B' => b"bf",
        b'p' => b"b",
        b'd' => b"t",
        b'g' => b"k",
        b'v' => b"f",
        b'z' | b'S' => b"s",
        vowel if is_vowel(vowel) => b"-",
        _ => b"",
    }
}

/// Visits the consonant skeletons of a phonetic form: one for each combination of the pronunciations of its
/// ambiguous letters.
fn for_each_consonant_skeleton(sound: &[u8], mut visit: impl FnMut(&[u8])) {
    const AMBIGUOUS_LETTERS: [u8; 5] = *b"jCwZB";
    let counts = AMBIGUOUS_LETTERS
        .map(|letter| if sound.contains(&letter) { consonant_classes(letter).len() } else { 1 });
    let mut skeleton = Vec::with_capacity(sound.len());
    for reading in 0..counts.iter().product() {
        skeleton.clear();
        for &letter in sound {
            let choice = (AMBIGUOUS_LETTERS.iter().position(|ambiguous| *ambiguous == letter))
                .map_or(0, |digit| reading / counts[..digit].iter().product::<usize>() % counts[digit]);
            let class = consonant_classes(letter).get(choice).copied().unwrap_or(letter);
            if class != b'-' && skeleton.last() != Some(&class) {
                skeleton.push(class);
            }
        }
        if skeleton.len() > 1 && skeleton.ends_with(b"h") {
            skeleton.pop();
        }
        visit(&skeleton);
    }
}

/// Returns the FNV-1a hash of some letters, mixed so that all of its bits depend on all of them.
pub(crate) fn hash_letters<'a>(letters: impl IntoIterator<Item = &'a u8>) -> u64 {
    let step = |hash: u64, letter: &u8| (hash ^ u64::from(*letter)).wrapping_mul(0x0100_0000_01b3);
    let hash = letters.into_iter().fold(0xcbf2_9ce4_8422_2325, step).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    hash ^ hash >> 32
}

/// Returns whether a word that is written without short vowels can be pronounced as `spoken`.
fn matches_without_short_vowels(written: &[u8], spoken: &[u8]) -> bool {
    let readings = |letter: u8| -> &[u8] {
        match letter {
            b'a' => b"eiou",
            b'i' => b"ej",
            b'w' => b"uov",
            b'v' => b"uob",
            b'b' => b"pv",
            b'f' => b"vp",
            b'p' => b"f",
            b'j' | b'k' => b"g",
            b'h' => b"C",
            b'S' => b"Cs",
            b'B' => b"bvpf",
            b's' => b"S",
            b'Z' => b"dz",
            _ => b"",
        }
    };
    // Element `n` tells whether the first `n` written letters can be read as the spoken letters so far.
    let mut reached = vec![false; written.len() + 1];
    reached[0] = true;
    // Before a long vowel, the first letter only carries it.
    if let [b'a', b'i' | b'w', ..] = written {
        reached[1] = true;
    }
    for &sound in spoken {
        for count in (0..=written.len()).rev() {
            let letter = count.checked_sub(1).map(|last| written[last]);
            let is_read = letter.is_some_and(|letter| letter == sound || readings(letter).contains(&sound));
            reached[count] =
                (is_read && reached[count - 1]) || (count > 0 && is_vowel(sound) && reached[count]);
        }
    }
    // A final "h" is often silent.
    reached[written.len()] || (written.ends_with(b"h") && reached[written.len() - 1])
}

/// Returns whether two words look like the male and the female form of a name: Mario and Maria, Ivanov and Ivanova.
fn differ_in_gender(one: &str, other: &str) -> bool {
    let is_pair = |female: &str, male: &str| {
        female.strip_suffix('a').is_some_and(|stem| stem == male || male.strip_suffix('o') == Some(stem))
    };
    is_pair(one, other) || is_pair(other, one)
}

impl Spelling {
    /// Prepares a word. Several words that are joined get no keys for a missing consonant, which keeps the index small.
    pub(crate) fn new(text: String, lacks_vowels: bool, is_joined: bool) -> Self {
        let phonetic_form = phonetic_form(&text, lacks_vowels);
        let (mut keys, mut shortened) = (Vec::new(), Vec::new());
        let add = |keys: &mut Vec<u64>, key: u64| {
            if !keys.contains(&key) {
                keys.push(key);
            }
        };
        for_each_consonant_skeleton(&phonetic_form, |skeleton| {
            add(&mut keys, hash_letters(skeleton));
            if !is_joined && skeleton.len() >= FUZZY_MATCH_CONSONANTS_MIN {
                let without =
                    |index: usize| hash_letters(skeleton[..index].iter().chain(&skeleton[index + 1..]));
                shortened.extend((0..skeleton.len()).map(without));
            }
        });
        let skeleton_count = keys.len();
        for key in shortened {
            add(&mut keys, key);
        }
        let anagram_key = text.bytes().fold(0, |sum: u64, letter| sum.wrapping_add(hash_letters(&[letter])));
        if !is_joined && text.len() >= TRANSPOSITION_WORD_LENGTH_MIN {
            add(&mut keys, anagram_key);
        }
        let skeleton_hash_mask = keys.iter().fold(0, |bits, key| bits | 1 << (key % 64));
        let is_pinyin = !lacks_vowels && is_pinyin(&text);
        let phonetic_summary = PhoneticSummary::from_phonetic_form(&phonetic_form, lacks_vowels);
        Self {
            text,
            lacks_vowels,
            is_pinyin,
            phonetic_form,
            phonetic_summary,
            skeleton_hashes: keys,
            skeleton_count,
            anagram_key,
            skeleton_hash_mask,
        }
    }

    /// Returns the index keys of this word. Similar words share at least one.
    pub(crate) fn keys(&self) -> &[u64] {
        &self.skeleton_hashes
    }

    pub(crate) fn phonetic_prefilter(&self) -> PhoneticPrefilter {
        PhoneticPrefilter {
            summary: self.phonetic_summary,
            phonetic_form: std::array::from_fn(|index| self.phonetic_form.get(index).copied().unwrap_or(0)),
        }
    }

    /// Returns `false` only if [`Self::similarity`] finds no similarity, or if another common key returns `true`.
    pub(crate) fn may_be_similar(&self, key: u64, other: &PhoneticPrefilter) -> bool {
        let is_close = |sound| {
            weighted_edit_distance(&self.phonetic_form, sound, self.phonetic_summary.cost_max(other.summary))
                .is_some()
        };
        self.phonetic_summary.may_be_similar(other.summary)
            && (self.lacks_vowels
                || other.summary.lacks_vowels
                || key == self.anagram_key
                || other.phonetic_form.get(..usize::from(other.summary.length)).is_none_or(is_close))
    }

    fn consonant_skeleton_keys(&self) -> &[u64] {
        &self.skeleton_hashes[..self.skeleton_count]
    }

    /// Returns whether two words differ only in the order of two adjacent letters after their first.
    fn has_letters_swapped(&self, other: &Self) -> bool {
        let (one, two) = (self.text.as_bytes(), other.text.as_bytes());
        let common = one.iter().zip(two).take_while(|(one, two)| one == two).count();
        let ([a, b, rest @ ..], [c, d, other_rest @ ..]) = (&one[common..], &two[common..]) else {
            return false;
        };
        common > 0 && one.len() >= TRANSPOSITION_WORD_LENGTH_MIN && (a, b, rest) == (d, c, other_rest)
    }

    /// Returns whether two words of at least four letters differ by one edit of any kind after their first letter.
    pub(crate) fn is_one_edit_from(&self, other: &Self) -> bool {
        let (one, two) = (self.text.as_bytes(), other.text.as_bytes());
        let common = one.iter().zip(two).take_while(|(one, two)| one == two).count();
        let is_comparable = common > 0
            && one.len().min(two.len()) >= 4
            && !(self.lacks_vowels || other.lacks_vowels || differ_in_gender(&self.text, &other.text));
        is_comparable
            && (self.has_letters_swapped(other) || {
                let (one, two) = (&one[common..], &two[common..]);
                one.get(1..) == two.get(1..) || one.get(1..) == Some(two) || two.get(1..) == Some(one)
            })
    }

    /// Returns the similarity of two words, up to [`IDENTICAL_WORD_SIMILARITY`], or `None` if they are different words.
    pub(crate) fn similarity(&self, other: &Self, may_be_mistyped: bool) -> Option<u32> {
        if self.skeleton_hash_mask & other.skeleton_hash_mask == 0 {
            return None;
        }
        if self.text == other.text && self.lacks_vowels == other.lacks_vowels {
            return Some(IDENTICAL_WORD_SIMILARITY);
        }
        if self.lacks_vowels != other.lacks_vowels {
            let (written, spoken) = if self.lacks_vowels { (self, other) } else { (other, self) };
            let is_shared = self
                .consonant_skeleton_keys()
                .iter()
                .any(|skeleton| other.consonant_skeleton_keys().contains(skeleton));
            return (is_shared
                && matches_without_short_vowels(&written.phonetic_form, &spoken.phonetic_form))
            .then_some(SAME_CONSONANTS_SIMILARITY);
        }
        if self.lacks_vowels {
            return (self.phonetic_form == other.phonetic_form).then_some(SAME_SOUND_SIMILARITY);
        }
        let (shorter, longer) = (
            self.phonetic_form.len().min(other.phonetic_form.len()),
            self.phonetic_form.len().max(other.phonetic_form.len()),
        );
        if longer - shorter > 3 || !self.skeleton_hashes.iter().any(|key| other.skeleton_hashes.contains(key))
        {
            return None;
        }
        if self.phonetic_form == other.phonetic_form {
            return Some(SAME_SOUND_SIMILARITY);
        }
        let length = u32::try_from(longer).unwrap_or(u32::MAX);
        let may_be_swapped = may_be_mistyped
            && [self, other].iter().all(|word| word.skeleton_hashes.contains(&self.anagram_key));
        if may_be_swapped
            && self.has_letters_swapped(other)
            && self.phonetic_summary.may_be_similar(other.phonetic_summary)
        {
            return Some(SAME_SOUND_SIMILARITY - TRANSPOSITION_COST * 10 / length);
        }
        let cost_max = if may_be_mistyped {
            self.phonetic_summary.cost_max(other.phonetic_summary)
        } else {
            SPELLING_VARIANT_COST_MAX
        };
        let cost = weighted_edit_distance(&self.phonetic_form, &other.phonetic_form, cost_max)?;
        (!differ_in_gender(&self.text, &other.text)).then(|| SAME_SOUND_SIMILARITY - cost * 10 / length)
    }
}
