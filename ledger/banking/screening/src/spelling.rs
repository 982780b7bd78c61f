//! Compares words regardless of the convention by which they were transliterated.
//!
//! A word has a *sound*, in which each common digraph is one letter, and one or more *skeletons*, which keep only
//! the classes of its consonants. Two words are similar if their skeletons differ in at most one consonant and
//! the weighted edit distance of their sounds is small for their length. Arabic, Hebrew and Indic scripts omit vowels, so
//! a word in those scripts matches any word that adds only vowels to it.
//!
//! **Invariant.** Similar words share a [key](Spelling::keys). The screening index depends on this.

/// The similarity of equal words.
pub(crate) const EQUAL: u32 = 1_000;
/// The similarity of words that differ only by convention, such as Chaikovsky and Tschaikowski.
const SAME_SOUND: u32 = 960;
/// The similarity of words with equal consonants, if one was written without vowels.
const SAME_CONSONANTS: u32 = 900;
/// The cost of an edit that no convention explains.
const TYPO: u32 = 100;
/// The shortest skeleton that may differ by a consonant from that of a similar word.
const FUZZY_SKELETON_MIN: usize = 4;

/// Digraphs and their sounds, longest first. `S` is "sh", `C` is "ch", and `Z` is a sound between "d" and "z".
const DIGRAPHS: [(&str, &str); 34] = [
    // The Arabic article is assimilated to a following "r".
    ("dalr", "dar"),
    ("dulr", "dur"),
    ("shch", "S"),
    ("tsch", "C"),
    ("dzh", "j"),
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
    is_pinyin: bool,
    sound: Vec<u8>,
    /// The skeletons of all readings, each followed by the variants that lack one consonant.
    keys: Vec<Vec<u8>>,
    skeletons: Vec<Vec<u8>>,
}

fn is_vowel(letter: u8) -> bool {
    matches!(letter, b'a' | b'e' | b'i' | b'o' | b'u')
}

fn sound_of(text: &str, lacks_vowels: bool) -> Vec<u8> {
    let (mut sound, mut rest) = (Vec::with_capacity(text.len()), text.as_bytes());
    while let Some((&letter, after)) = rest.split_first() {
        if let Some((digraph, replacement)) =
            DIGRAPHS.iter().find(|(digraph, _)| rest.starts_with(digraph.as_bytes()))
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
            b'w' if !lacks_vowels => sound.push(b'v'),
            _ => sound.push(letter),
        }
        rest = after;
    }
    sound.dedup();
    sound
}

/// Returns the consonant classes that a sound can belong to. "-" stands for a vowel.
fn classes_of(letter: u8) -> &'static [u8] {
    match letter {
        b'j' => b"ks-",
        b'C' => b"shk",
        b'w' => b"f-",
        b'Z' => b"ts",
        b'p' => b"b",
        b'd' => b"t",
        b'g' => b"k",
        b'v' => b"f",
        b'z' | b'S' => b"s",
        vowel if is_vowel(vowel) => b"-",
        _ => b"",
    }
}

/// Returns the skeletons of a sound: one for each combination of the readings of its ambiguous letters.
fn skeletons_of(sound: &[u8]) -> Vec<Vec<u8>> {
    let mut readings = vec![sound.to_vec()];
    for ambiguous in b"jCwZ".iter().filter(|letter| sound.contains(letter)) {
        let read = |reading: &Vec<u8>, class: &u8| -> Vec<u8> {
            reading.iter().map(|letter| if letter == ambiguous { *class } else { *letter }).collect()
        };
        let classes = classes_of(*ambiguous);
        readings = readings
            .iter()
            .flat_map(|reading| classes.iter().map(move |class| read(reading, class)))
            .collect();
    }
    for skeleton in &mut readings {
        for letter in skeleton.iter_mut() {
            *letter = classes_of(*letter).first().copied().unwrap_or(*letter);
        }
        skeleton.retain(|class| *class != b'-');
        skeleton.dedup();
        if skeleton.len() > 1 && skeleton.ends_with(b"h") {
            skeleton.pop();
        }
    }
    readings.sort_unstable();
    readings.dedup();
    readings
}

/// Returns whether a word consists of at most this many syllables of Hanyu Pinyin.
fn is_pinyin(word: &str, syllables_max: u8) -> bool {
    const INITIALS: &str = "zh ch sh b p m f d t n l g k h j q x r z c s y w";
    const FINALS: &str = "a ai an ang ao e ei en eng i ia ian iang iao ie in ing iong iu o ong ou u ua uai uan uang ue ui un uo";
    let after =
        |table: &'static str, text| table.split(' ').filter_map(move |part| str::strip_prefix(text, part));
    word.is_empty()
        || (syllables_max > 0
            && after(INITIALS, word)
                .flat_map(|rest| after(FINALS, rest))
                .any(|rest| is_pinyin(rest, syllables_max - 1)))
}

fn substitution_cost(one: u8, other: u8) -> u32 {
    match &[one.min(other), one.max(other)] {
        _ if one == other => 0,
        b"ou" | b"ei" | b"fv" | b"sz" | b"CS" | b"Zz" | b"Zd" => 20,
        b"ae" | b"ij" | b"Ss" | b"gk" | b"gj" | b"Ch" | b"Ck" => 30,
        b"bp" | b"dt" | b"gh" | b"uv" | b"jz" | b"kz" => 55,
        _ if is_vowel(one) && is_vowel(other) => 60,
        _ => TYPO,
    }
}

/// Returns the cost of inserting the letter at `index`. A vowel next to another, or an "h", is often left out.
fn insertion_cost(sound: &[u8], index: usize) -> u32 {
    let is_vowel_at = |index: Option<usize>| {
        index.and_then(|index| sound.get(index)).is_some_and(|letter| is_vowel(*letter))
    };
    match sound[index] {
        vowel if is_vowel(vowel) && (is_vowel_at(index.checked_sub(1)) || is_vowel_at(Some(index + 1))) => 30,
        b'e' => 45,
        letter if is_vowel(letter) || letter == b'h' => 60,
        _ => TYPO,
    }
}

/// Returns the weighted Damerau-Levenshtein distance.
fn distance(one: &[u8], other: &[u8]) -> u32 {
    let width = other.len() + 1;
    let mut costs = vec![0; (one.len() + 1) * width];
    for row in 0..=one.len() {
        for column in usize::from(row == 0)..=other.len() {
            let (at, mut best) = (row * width + column, u32::MAX);
            if row > 0 {
                best = costs[at - width] + insertion_cost(one, row - 1);
            }
            if column > 0 {
                best = best.min(costs[at - 1] + insertion_cost(other, column - 1));
            }
            if row > 0 && column > 0 {
                best = best.min(costs[at - width - 1] + substitution_cost(one[row - 1], other[column - 1]));
            }
            if row > 1 && column > 1 && one[row - 1] == other[column - 2] && one[row - 2] == other[column - 1]
            {
                best = best.min(costs[at - 2 * width - 2] + 60);
            }
            costs[at] = best;
        }
    }
    costs[costs.len() - 1]
}

/// Returns whether a word that is written without short vowels can be pronounced as `spoken`.
fn can_be_read_as(written: &[u8], spoken: &[u8]) -> bool {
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
            b'h' | b'S' => b"C",
            b's' => b"S",
            b'Z' => b"dz",
            _ => b"",
        }
    };
    // Element `n` tells whether the first `n` written letters can be read as the spoken letters so far.
    let mut reached = vec![false; written.len() + 1];
    reached[0] = true;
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
        let sound = sound_of(&text, lacks_vowels);
        let skeletons = skeletons_of(&sound);
        let mut keys = skeletons.clone();
        for skeleton in skeletons.iter().filter(|skeleton| !is_joined && skeleton.len() >= FUZZY_SKELETON_MIN)
        {
            keys.extend(
                (0..skeleton.len()).map(|index| [&skeleton[..index], &skeleton[index + 1..]].concat()),
            );
        }
        keys.sort_unstable();
        keys.dedup();
        Self { is_pinyin: !lacks_vowels && is_pinyin(&text, 2), text, lacks_vowels, sound, keys, skeletons }
    }

    /// Returns the keys under which similar words are found.
    pub(crate) fn keys(&self) -> &[Vec<u8>] {
        &self.keys
    }

    /// Returns the similarity of two words, up to [`EQUAL`], or `None` if they are different words.
    pub(crate) fn similarity(&self, other: &Self) -> Option<u32> {
        if self.text == other.text && self.lacks_vowels == other.lacks_vowels {
            return Some(EQUAL);
        }
        if self.lacks_vowels != other.lacks_vowels {
            let (written, spoken) = if self.lacks_vowels { (self, other) } else { (other, self) };
            let is_shared = self.skeletons.iter().any(|skeleton| other.skeletons.contains(skeleton));
            return (is_shared && can_be_read_as(&written.sound, &spoken.sound)).then_some(SAME_CONSONANTS);
        }
        // Pinyin is a standard, and different Chinese names often differ by one letter.
        if self.is_pinyin && other.is_pinyin {
            return None;
        }
        if self.lacks_vowels {
            return (self.sound == other.sound).then_some(SAME_SOUND);
        }
        let (shorter, longer) =
            (self.sound.len().min(other.sound.len()), self.sound.len().max(other.sound.len()));
        if longer - shorter > 3 || !self.keys.iter().any(|key| other.keys.contains(key)) {
            return None;
        }
        if self.sound == other.sound {
            return Some(SAME_SOUND);
        }
        let cost_max = match longer {
            0..=3 => 20,
            4 => 45,
            5 => 70,
            6 | 7 => TYPO,
            8 | 9 => 130,
            _ => 170,
        };
        // Typing errors are rare in the first letter, and different names often differ only there.
        let is_first_letter_wrong = self
            .sound
            .first()
            .zip(other.sound.first())
            .is_some_and(|(one, other)| substitution_cost(*one, *other) == TYPO);
        let cost = distance(&self.sound, &other.sound) + if is_first_letter_wrong { 50 } else { 0 };
        let length = u32::try_from(longer).unwrap_or(u32::MAX);
        (cost <= cost_max && !differ_in_gender(&self.text, &other.text))
            .then(|| SAME_SOUND - cost * 10 / length)
    }
}
