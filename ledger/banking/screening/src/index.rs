//! Finds the listed names that are worth aligning with a screened name.
//!
//! The index maps each key of a spelling to the listed terms that have it, and each term to the names in which it
//! occurs. A search marks the words of both names that have a similar term in the other. An unmarked word can still
//! be paired, as an initial, an abbreviation or a cut word, but only with a word that has the same first letter. A
//! listed name is a candidate if that leaves little of one name's weight unexplained, or if a field has cut the
//! screened name from it.
//!
//! **Limit.** A name in which every telling word is abbreviated has no marked word, and is not found.

use crate::alignment::{fills_field, is_cut_from, may_be_cut, term_similarity};
use crate::dictionary::SynonymGroup;
use crate::name::{PreparedName, Role, Term, WordSet, positions};
use crate::spelling::{Sketch, letter_bit};

type HashMap<K, V> = std::collections::HashMap<K, V, foldhash::fast::RandomState>;

/// The number of cached words at which a [`NameSearchCache`] is cleared, which bounds its size.
const CACHED_WORDS_MAX: usize = 250_000;
/// The length of the longest listed word that is looked for inside a screened word.
const PIECE_LENGTH_MAX: usize = 48;

/// What similar terms have in common.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Key {
    Spelling(u64),
    Meaning(SynonymGroup),
}

fn keys(term: &Term) -> impl Iterator<Item = Key> {
    term.spelling.keys().iter().copied().map(Key::Spelling).chain(term.synonym_group.map(Key::Meaning))
}

/// Returns the words that another spelling of a name is unlikely to leave out.
fn telling_words(name: &PreparedName) -> WordSet {
    name.select(name.all_words(), |word| !word.role.is_filler() && !word.is_remark)
}

/// Returns the set of the first letters of some words.
fn first_letters(name: &PreparedName, words: WordSet) -> u32 {
    positions(words).fold(0, |set, at| set | letter_bit(name.words[at].first_letter))
}

/// What a screened name must have to cover all of a listed name.
struct Outline {
    /// The telling words that are no business words.
    own_words: WordSet,
    /// The business words, which may be abbreviated, and their first letters.
    business_words: WordSet,
    business_letters: u32,
}

impl Outline {
    fn of(name: &PreparedName) -> Self {
        let words = telling_words(name);
        let business_words =
            name.select(words, |word| matches!(word.role, Role::Business | Role::OptionalBusiness));
        Self {
            own_words: words & !business_words,
            business_words,
            business_letters: first_letters(name, business_words),
        }
    }

    fn is_covered(&self, marked: WordSet, screened_letters: u32) -> bool {
        self.own_words & !marked == 0
            && (self.business_words & !marked == 0 || self.business_letters & !screened_letters == 0)
    }
}

/// A word, or several joined words, that occurs in the lists.
struct ListedTerm {
    term: Term,
    /// The names that have the term, and its words and their weight in each.
    occurrences: Vec<(usize, WordSet, u32)>,
}

/// The words of the screened name and of one listed name that have a similar term in the other.
#[derive(Clone, Copy, Default)]
struct Marks {
    words: [WordSet; 2],
    /// The weight of the listed name's marked terms.
    weight: u32,
}

/// The working memory of a search, which also remembers the listed terms that are similar to a word.
#[derive(Default)]
pub(crate) struct NameSearchCache {
    /// A row for each listed name. All are zero between searches.
    marks: Vec<Marks>,
    similar_terms: HashMap<(String, bool, Option<SynonymGroup>), Vec<usize>>,
}

impl NameSearchCache {
    /// Removes the screened words, which are personal data.
    pub(crate) fn forget_words(&mut self) {
        self.similar_terms.clear();
    }
}

/// The listed names, and the index of their terms.
pub(crate) struct NameIndex {
    names: Vec<PreparedName>,
    outlines: Vec<Outline>,
    /// The positions of the names, in the alphabetical order of their letters.
    sorted_names: Vec<usize>,
    terms: Vec<ListedTerm>,
    /// The sketch of each term. Together they fit in the processor's cache, which the terms do not.
    sketches: Vec<Sketch>,
    terms_by_key: HashMap<Key, Vec<usize>>,
    /// The terms that are single words.
    words_by_text: HashMap<String, Vec<usize>>,
    /// The same terms in alphabetical order, in which those with a common start are adjacent.
    sorted_words: Vec<usize>,
}

impl NameIndex {
    pub(crate) fn new(names: Vec<PreparedName>) -> Self {
        let (mut terms, mut terms_by_key) = (Vec::<ListedTerm>::new(), HashMap::<_, Vec<usize>>::default());
        let (mut numbers, mut words_by_text) = (HashMap::default(), HashMap::<_, Vec<usize>>::default());
        for (position, name) in names.iter().enumerate() {
            for term in &name.terms {
                let identity =
                    (&term.spelling.text, term.spelling.lacks_vowels, term.is_joined(), term.synonym_group);
                let number = *numbers.entry(identity).or_insert_with(|| {
                    keys(term).for_each(|key| terms_by_key.entry(key).or_default().push(terms.len()));
                    if !term.is_joined() {
                        words_by_text.entry(term.spelling.text.clone()).or_default().push(terms.len());
                    }
                    terms.push(ListedTerm { term: term.clone(), occurrences: Vec::new() });
                    terms.len() - 1
                });
                terms[number].occurrences.push((position, term.words, name.weight(term.words)));
            }
        }
        let mut sorted_words: Vec<usize> = words_by_text.values().flatten().copied().collect();
        sorted_words.sort_unstable_by_key(|number| &terms[*number].term.spelling.text);
        let outlines = names.iter().map(Outline::of).collect();
        let mut sorted_names: Vec<usize> = (0..names.len()).collect();
        sorted_names.sort_by_cached_key(|position| names[*position].letters().collect::<Vec<_>>());
        let sketches = terms.iter().map(|listed| listed.term.spelling.sketch).collect();
        Self { names, outlines, sorted_names, terms, sketches, terms_by_key, words_by_text, sorted_words }
    }

    pub(crate) fn name(&self, position: usize) -> &PreparedName {
        &self.names[position]
    }

    fn similar_terms(&self, term: &Term) -> Vec<usize> {
        let mut found: Vec<usize> = Vec::new();
        for key in keys(term) {
            found.extend(self.terms_by_key.get(&key).into_iter().flatten().filter(|number| {
                matches!(key, Key::Meaning(_)) || term.spelling.sketch.may_resemble(&self.sketches[**number])
            }));
        }
        found.sort_unstable();
        found.dedup();
        found.retain(|number| term_similarity(term, &self.terms[*number].term).is_some());
        found
    }

    fn words_starting_with(&self, start: &str) -> &[usize] {
        let text = |number: &usize| self.terms[*number].term.spelling.text.as_str();
        let rest = &self.sorted_words[self.sorted_words.partition_point(|number| text(number) < start)..];
        &rest[..rest.partition_point(|number| text(number).starts_with(start))]
    }

    /// Returns the listed words that spell a word when written together. If `is_cut`, some letters may remain.
    fn pieces(&self, text: &str, is_cut: bool) -> Vec<usize> {
        let (mut is_start, mut pieces) = (vec![false; text.len() + 1], Vec::new());
        is_start[0] = true;
        for start in 0..text.len() {
            for end in start + 1..=text.len().min(start + PIECE_LENGTH_MAX) {
                if is_start[start]
                    && let Some(numbers) = self.words_by_text.get(&text[start..end])
                {
                    is_start[end] = true;
                    pieces.push((start, end, numbers));
                }
            }
        }
        let mut leads_to_end = vec![is_cut; text.len() + 1];
        leads_to_end[text.len()] = true;
        let mut found = Vec::new();
        for (start, end, numbers) in pieces.into_iter().rev() {
            leads_to_end[start] |= leads_to_end[end];
            if leads_to_end[end] {
                found.extend(numbers);
            }
        }
        found
    }

    /// Returns the positions of the listed names that can match `name`, which is not empty, in ascending order.
    pub(crate) fn candidates(&self, name: &PreparedName, cache: &mut NameSearchCache) -> Vec<usize> {
        let NameSearchCache { marks, similar_terms } = cache;
        marks.resize(self.names.len(), Marks::default());
        if similar_terms.len() > CACHED_WORDS_MAX {
            similar_terms.clear();
        }
        let mut marked = Vec::new();
        let mut mark = |numbers: &[usize], words: WordSet, may_be_first: bool| {
            for (position, listed_words, weight) in
                numbers.iter().flat_map(|number| &self.terms[*number].occurrences)
            {
                let row = &mut marks[*position];
                if row.words[1] == 0 {
                    if !may_be_first {
                        continue;
                    }
                    marked.push(*position);
                }
                if listed_words & !row.words[1] != 0 {
                    row.weight += weight;
                }
                row.words = [row.words[0] | words, row.words[1] | listed_words];
            }
        };
        for term in &name.terms {
            if term.is_joined() {
                mark(&self.similar_terms(term), term.words, true);
                continue;
            }
            let identity = (term.spelling.text.clone(), term.spelling.lacks_vowels, term.synonym_group);
            mark(similar_terms.entry(identity).or_insert_with(|| self.similar_terms(term)), term.words, true);
        }
        let last = name.words.len() - 1;
        if may_be_cut(name) && name.text(last).len() > 2 {
            mark(self.words_starting_with(name.text(last)), 1 << last, true);
        }
        let is_cut = may_be_cut(name) && name.words.len() == 1;
        let mut pieces: Vec<usize> =
            (0..name.words.len()).flat_map(|at| self.pieces(name.text(at), is_cut)).collect();
        pieces.sort_unstable();
        pieces.dedup();
        // Nearly any word can be spelled with listed words of one or two letters, so these only add to other marks.
        // Each piece is only a part of a screened word, so that word is not marked.
        let (long, short): (Vec<usize>, Vec<usize>) =
            pieces.iter().partition(|number| self.terms[**number].term.spelling.text.len() > 2);
        mark(&long, 0, true);
        mark(&short, 0, false);
        // Most marked names share only one frequent word, and are ruled out without being read.
        let weight_min = self.names.len().max(1).ilog2() * 4 / 5;
        let (own_words, letters) = (telling_words(name), first_letters(name, name.all_words()));
        marked.retain(|position| {
            let Marks { words, weight } = std::mem::take(&mut marks[*position]);
            let is_covered = self.outlines[*position].is_covered(words[1], letters)
                || (may_be_cut(name) && own_words & !words[0] == 0 && words[0].count_ones() > 1);
            (is_covered || weight >= weight_min) && may_match([name, &self.names[*position]], words)
        });
        if fills_field(name) {
            let first = self.sorted_names.partition_point(|at| self.names[*at].letters().lt(name.letters()));
            marked.extend(
                self.sorted_names[first..].iter().take_while(|at| is_cut_from([name, &self.names[**at]])),
            );
        }
        marked.sort_unstable();
        marked.dedup();
        marked
    }
}

/// Returns whether most of one name's weight is marked, or can be paired by its first letter.
fn may_match(names: [&PreparedName; 2], marks: [WordSet; 2]) -> bool {
    let unmarked = [0, 1].map(|side| names[side].all_words() & !marks[side]);
    let letters = [0, 1].map(|side| first_letters(names[side], unmarked[side]));
    let marked = [0, 1].map(|side| names[side].weight(marks[side]));
    let (mut total, mut unexplained) = (marked, [0; 2]);
    for side in 0..2 {
        for word in positions(unmarked[side]).map(|at| &names[side].words[at]) {
            if !word.role.is_filler() && !word.is_remark {
                total[side] += word.weight;
                if letters[1 - side] & letter_bit(word.first_letter) == 0 {
                    unexplained[side] += word.weight;
                }
            }
        }
    }
    let is_explained = |side: usize| 4 * unexplained[side] <= total[side] && 4 * marked[side] >= total[side];
    is_explained(1)
        || is_explained(0)
        || (marked[1] >= 20 && may_be_cut(names[0]) && names[0].words.len() == 1)
}
