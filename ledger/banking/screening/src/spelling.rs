//! Compares words regardless of the convention by which they were transliterated.
//!
//! A word has a *sound* (its phonetic form), in which each common digraph is one letter; a *broad sound*, which also
//! merges the letters that conventions exchange; and *skeletons*, which keep only the classes of its consonants. The
//! coarser the form in which two words still differ, the more the difference costs:
//!
//! | Words | Differ in | Cost |
//! |---|---|---|
//! | Chaikovsky, Tschaikowski | the letters | 0 |
//! | Khaled, Khalid | the sound | 20 for each edit |
//! | Fedorov, Fadorov | the broad sound | 30 more for each edit |
//! | Fedorov, Fedokov | the skeleton | 50 more |
//!
//! Arabic, Hebrew and Indic scripts omit vowels, so a word in those scripts matches any word that adds only vowels.
//!
//! **Invariant.** Similar words share a [key](Spelling::keys). The screening index depends on this.

use crate::pinyin::is_pinyin;
use foldhash::fast::FixedState;
use std::hash::BuildHasher as _;
use strsim::osa_distance;

/// The similarity of equal words.
pub(crate) const IDENTICAL_WORD_SIMILARITY: u32 = 1_000;
/// The similarity of words that differ only by convention, such as Chaikovsky and Tschaikowski.
const SAME_SOUND_SIMILARITY: u32 = 960;
/// The similarity of words with equal consonants, if one was written without vowels.
const SAME_CONSONANTS_SIMILARITY: u32 = 900;
/// The cost of an edit of the sound. Conventions explain one such edit, even between two common names.
const SOUND_COST: usize = 20;
/// The further cost of an edit of the broad sound.
const BROAD_SOUND_COST: usize = 30;
/// The further cost of different skeletons, and again of different first consonants, which are rarely mistyped.
const SKELETON_COST: usize = 50;
/// The cost of an edit that changes the sound and the broad sound.
const EDIT_COST: usize = SOUND_COST + BROAD_SOUND_COST;
/// The cost of one typing error.
const TYPO_COST: usize = EDIT_COST + SKELETON_COST;
/// The lengths of the words, and of the skeletons, in which a letter may be wrong.
const FUZZY_LENGTHS: std::ops::RangeInclusive<usize> = 4..=24;

/// The spellings of "al-Din" at the end of a compound name.
const AL_DIN_ENDINGS: [&str; 15] = [
    "aldin", "aldyn", "eldin", "uddin", "eddin", "addin", "iddin", "oddin", "uddeen", "eddeen", "eddine",
    "addine", "udin", "udeen", "ettin",
];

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

/// The letters that a text has at least once, in the lower half, and at least twice, in the upper.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Letters(u64);

impl Letters {
    fn of(text: &str) -> Self {
        let bits = text.bytes().map(|letter| u64::from(letter_bit(letter)));
        Self(bits.fold(0, |set, bit| set | bit | (set & bit) << 32))
    }

    /// Returns a lower bound of the edit distance.
    fn edits_min(self, other: Self) -> usize {
        (self.0 & !other.0).count_ones().max((other.0 & !self.0).count_ones()) as usize
    }
}

/// The features of a spelling that rule out most pairs of words without reading them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Sketch {
    broad_letters: Letters,
    text_letters: Letters,
    /// A bit for each skeleton.
    skeletons: u64,
    sound_length: u8,
    /// The highest cost that the word's length allows.
    cost_max: u8,
    lacks_vowels: bool,
    is_joined: bool,
}

impl Sketch {
    /// Returns `false` only if the words are not similar. Two joined terms are similar only if they are equal.
    pub(crate) fn may_resemble(&self, other: &Self) -> bool {
        let shares_skeleton = self.skeletons & other.skeletons != 0;
        if self.text_letters == other.text_letters || (self.is_joined && other.is_joined) {
            return self.text_letters == other.text_letters;
        }
        if self.lacks_vowels || other.lacks_vowels {
            return shares_skeleton;
        }
        let edits_min = self.broad_letters.edits_min(other.broad_letters);
        let cost_min = edits_min * EDIT_COST + if shares_skeleton { 0 } else { SKELETON_COST };
        edits_min <= 2
            && self.sound_length.abs_diff(other.sound_length) <= 3
            && (cost_min <= self.cost_max.max(other.cost_max).into()
                || self.text_letters.edits_min(other.text_letters) <= 1)
    }
}

/// A word, prepared for comparison.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Spelling {
    /// The word in lower-case ASCII.
    pub(crate) text: String,
    /// Whether the original script omits vowels.
    pub(crate) lacks_vowels: bool,
    /// Whether the word can be one or two syllables of Hanyu Pinyin.
    pub(crate) is_pinyin: bool,
    pub(crate) sound: String,
    broad_sound: String,
    pub(crate) sketch: Sketch,
    /// The hashes of the skeletons of all the word's pronunciations, followed by the other keys.
    keys: Vec<u64>,
    skeleton_count: usize,
}

pub(crate) const fn is_vowel(letter: u8) -> bool {
    matches!(letter, b'a' | b'e' | b'i' | b'o' | b'u')
}

/// Returns the member of a set of letters that stands for `letter`.
pub(crate) const fn letter_bit(letter: u8) -> u32 {
    1 << (letter % 32)
}

/// Returns one letter for all those that transliterations exchange.
fn broaden(sound: char) -> char {
    match sound {
        'o' => 'u',
        'e' => 'i',
        'v' => 'f',
        'z' | 'S' | 'C' => 's',
        'g' => 'k',
        other => other,
    }
}

pub(crate) fn phonetic_form(text: &str, lacks_vowels: bool) -> String {
    let stem = AL_DIN_ENDINGS.iter().find_map(|ending| text.strip_suffix(ending));
    if let Some(stem) = stem.filter(|stem| stem.len() >= 3) {
        return phonetic_form(stem, lacks_vowels) + "adin";
    }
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
    sound.into_iter().map(char::from).collect()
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

fn hash_letters(letters: &[u8]) -> u64 {
    FixedState::default().hash_one(letters)
}

/// Returns the hashes of some letters with one of them left out. Two texts that are one edit apart share one of
/// these, or one of these is the hash of the other text.
fn hashes_without_one_letter(letters: &[u8]) -> impl Iterator<Item = u64> {
    let count = if FUZZY_LENGTHS.contains(&letters.len()) { letters.len() } else { 0 };
    (0..count).map(|index| hash_letters(&[&letters[..index], &letters[index + 1..]].concat()))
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
    /// Prepares a word. Several words that are joined get no keys for a wrong letter, which keeps the index small.
    pub(crate) fn new(text: String, lacks_vowels: bool, is_joined: bool) -> Self {
        let sound = phonetic_form(&text, lacks_vowels);
        let broad_sound: String = sound.chars().map(broaden).collect();
        let (mut keys, mut fuzzy_keys) = (Vec::new(), Vec::new());
        for_each_consonant_skeleton(sound.as_bytes(), |skeleton| {
            keys.push(hash_letters(skeleton));
            if !is_joined {
                fuzzy_keys.extend(hashes_without_one_letter(skeleton));
            }
        });
        keys.sort_unstable();
        keys.dedup();
        let skeleton_count = keys.len();
        let skeletons = keys.iter().fold(0, |bits, key| bits | 1 << (key % 64));
        if !is_joined {
            fuzzy_keys.extend(hashes_without_one_letter(text.as_bytes()));
        }
        fuzzy_keys.push(hash_letters(text.as_bytes()));
        fuzzy_keys.sort_unstable();
        fuzzy_keys.dedup();
        keys.append(&mut fuzzy_keys);
        let cost_max = match text.len() {
            0..=3 => SOUND_COST,
            4..=5 => TYPO_COST,
            6..=8 => TYPO_COST + SOUND_COST,
            _ => TYPO_COST + SOUND_COST + SKELETON_COST,
        };
        let [sound_length, cost_max] =
            [sound.len(), cost_max].map(|number| u8::try_from(number).unwrap_or(u8::MAX));
        let (broad_letters, text_letters) = (Letters::of(&broad_sound), Letters::of(&text));
        let sketch = Sketch {
            broad_letters,
            text_letters,
            skeletons,
            sound_length,
            cost_max,
            lacks_vowels,
            is_joined,
        };
        let is_pinyin = !lacks_vowels && is_pinyin(&text);
        Self { text, lacks_vowels, is_pinyin, sound, broad_sound, sketch, keys, skeleton_count }
    }

    /// Returns the index keys of this word. Similar words share at least one.
    pub(crate) fn keys(&self) -> &[u64] {
        &self.keys
    }

    fn shares_skeleton(&self, other: &Self) -> bool {
        self.sketch.skeletons & other.sketch.skeletons != 0
            && self.keys[..self.skeleton_count]
                .iter()
                .any(|key| other.keys[..other.skeleton_count].contains(key))
    }

    /// Returns the cost of the differences between two words, unless it exceeds `cost_max`.
    fn distance(&self, other: &Self, cost_max: usize) -> Option<usize> {
        let edits_min = self.sketch.broad_letters.edits_min(other.sketch.broad_letters);
        if edits_min * EDIT_COST > cost_max {
            return None;
        }
        // One wrong letter can break up a digraph, and so change two sounds.
        let is_one_letter_wrong = || {
            self.sketch.text_letters.edits_min(other.sketch.text_letters) <= 1
                && osa_distance(&self.text, &other.text) == 1
        };
        let mut skeleton_cost = 0;
        if !self.shares_skeleton(other) {
            let is_swap = edits_min == 0 && self.text.len() == other.text.len();
            skeleton_cost = SKELETON_COST * usize::from(!is_swap);
            if cost_max < TYPO_COST || !self.keys.iter().any(|key| other.keys.contains(key)) {
                return None;
            }
            let is_first_wrong =
                self.text[..1] != other.text[..1] && self.broad_sound.get(..1) != other.broad_sound.get(..1);
            skeleton_cost += SKELETON_COST * usize::from(is_first_wrong);
        }
        let broad_edits = osa_distance(&self.broad_sound, &other.broad_sound);
        let cost = if broad_edits > 1 && is_one_letter_wrong() {
            EDIT_COST + skeleton_cost
        } else if EDIT_COST * broad_edits + skeleton_cost <= cost_max {
            SOUND_COST * osa_distance(&self.sound, &other.sound)
                + BROAD_SOUND_COST * broad_edits
                + skeleton_cost
        } else {
            return None;
        };
        (cost <= cost_max).then_some(cost)
    }

    /// Returns the similarity of two words, up to [`IDENTICAL_WORD_SIMILARITY`], or `None` if they are different words.
    pub(crate) fn similarity(&self, other: &Self, may_be_mistyped: bool) -> Option<u32> {
        if !self.sketch.may_resemble(&other.sketch) {
            return None;
        }
        if self.text == other.text && self.lacks_vowels == other.lacks_vowels {
            return Some(IDENTICAL_WORD_SIMILARITY);
        }
        if self.lacks_vowels != other.lacks_vowels {
            let (written, spoken) = if self.lacks_vowels { (self, other) } else { (other, self) };
            return (self.shares_skeleton(other)
                && matches_without_short_vowels(written.sound.as_bytes(), spoken.sound.as_bytes()))
            .then_some(SAME_CONSONANTS_SIMILARITY);
        }
        if self.sound == other.sound {
            return Some(SAME_SOUND_SIMILARITY);
        }
        if self.lacks_vowels {
            return None;
        }
        let length = self.sound.len().max(other.sound.len());
        let cost_max =
            if may_be_mistyped { self.sketch.cost_max.max(other.sketch.cost_max).into() } else { SOUND_COST };
        let loss = u32::try_from(self.distance(other, cost_max)? * 14 / length).ok()?;
        (!differ_in_gender(&self.text, &other.text)).then(|| SAME_SOUND_SIMILARITY.saturating_sub(loss))
    }
}
