//! Finds the listed names that are worth aligning with a screened name.
//!
//! The index maps each key of a spelling to the listed terms that have it, and each term to the names in which it
//! occurs. A search marks the words of both names that have a similar term in the other. An unmarked word can still
//! be paired, as an initial, an abbreviation or a cut word, but only with a word that has the same first letter. A
//! listed name is a candidate if that leaves little of one name's weight unexplained.
//!
//! **Limit.** A name in which every telling word is abbreviated has no marked word, and is not found.

use crate::alignment::{may_be_cut, term_similarity};
use crate::dictionary::SynonymGroup;
use crate::name::{PreparedName, Term, WordSet, positions};
use crate::spelling::letter_bit;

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
    /// The [`telling_words`] of each name.
    telling_words: Vec<WordSet>,
    terms: Vec<ListedTerm>,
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
        let telling_words = names.iter().map(telling_words).collect();
        Self { names, telling_words, terms, terms_by_key, words_by_text, sorted_words }
    }

    pub(crate) fn name(&self, position: usize) -> &PreparedName {
        &self.names[position]
    }

    fn similar_terms(&self, term: &Term) -> Vec<usize> {
        let mut found: Vec<usize> =
            keys(term).filter_map(|key| self.terms_by_key.get(&key)).flatten().copied().collect();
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
        let own_words = telling_words(name);
        marked.retain(|position| {
            let Marks { words, weight } = std::mem::take(&mut marks[*position]);
            let is_covered = self.telling_words[*position] & !words[1] == 0
                || (may_be_cut(name) && own_words & !words[0] == 0 && words[0].count_ones() > 1);
            (is_covered || weight >= weight_min) && may_match([name, &self.names[*position]], words)
        });
        marked.sort_unstable();
        marked
    }
}

/// Returns whether most of one name's weight is marked, or can be paired by its first letter.
fn may_match(names: [&PreparedName; 2], marks: [WordSet; 2]) -> bool {
    let (mut first_letters, mut marked, mut unexplained) = ([0; 2], [0; 2], [0; 2]);
    let unmarked = [0, 1].map(|side| names[side].all_words() & !marks[side]);
    for side in 0..2 {
        first_letters[side] =
            positions(unmarked[side]).fold(0, |set, at| set | letter_bit(names[side].words[at].first_letter));
        marked[side] = names[side].weight(marks[side]);
    }
    let mut total = marked;
    for side in 0..2 {
        for word in positions(unmarked[side]).map(|at| &names[side].words[at]) {
            if !word.role.is_filler() && !word.is_remark {
                total[side] += word.weight;
                if first_letters[1 - side] & letter_bit(word.first_letter) == 0 {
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
