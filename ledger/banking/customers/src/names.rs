//! The name index, which supports search by any substring of a name.
//!
//! Names are concatenated in a few large chunks. A few bits per customer ([`BigramFilter`]) select the
//! candidates whose names may contain the query, and only those are read. Identity and telephone numbers
//! match in full or by their last four digits, by hash, and so do the last four of a customer number. The index is never written to disk.
//!
//! ```text
//! \n wangwei \n 王伟 \n anna \n ...        letters and digits alone, case-folded, without accents
//! ```
//! **Limits.** Matching is literal: 张 does not match 張, and Zhang matches 张伟 only if the customer's other
//! name contains it. An identity or telephone number must contain a digit.

use crate::bigram_filter::{BigramFilter, bigram_columns};
use crate::details::{CustomerDetails, DetailField};
use fen_tabular::canonical_name;
use memchr::memmem::Finder;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

/// The separator between names.
const NAME_SEPARATOR: u8 = b'\n';

/// Size of a chunk of names, in bytes. Chunks are divided among threads.
const CHUNK_BYTES: usize = 1 << 20;

/// The number of last digits by which a number is found.
const TAIL_DIGITS: usize = 4;

/// The low bits of a number's hash, which are a checksum. The others are its [`tail_of`].
const CHECKSUM_BITS: u32 = 18;

/// Normalises text for comparison: only letters and digits, case-folded and without accents.
fn normalize(text: &str) -> String {
    let is_plain = |character: char| character.is_ascii() || ('\u{4e00}'..='\u{9fff}').contains(&character);
    let mut characters = if text.chars().all(is_plain) {
        text.to_ascii_lowercase()
    } else {
        let unaccented = canonical_name(text)
            .nfd()
            .filter(|character| !is_combining_mark(*character))
            .nfc()
            .collect::<String>();
        transliterate_with(&unaccented, ascii_transliteration)
    };
    characters.retain(char::is_alphanumeric);
    characters
}

/// Returns how a letter that Unicode does not decompose is typed on a keyboard that lacks it.
fn ascii_transliteration(letter: char) -> Option<&'static str> {
    Some(match letter {
        'ł' => "l",
        'ø' => "o",
        'đ' | 'ð' | 'ɗ' => "d",
        'ħ' => "h",
        'ŧ' => "t",
        'ŋ' => "n",
        'ə' | 'ɛ' => "e",
        'æ' => "ae",
        'œ' => "oe",
        'þ' => "th",
        'ß' => "ss",
        // Apostrophes that Unicode classifies as letters.
        '\u{2b9}'..='\u{2bf}' => "",
        _ => return None,
    })
}

/// Returns the two-letter spelling that passports use for a letter.
fn passport_transliteration(letter: char) -> Option<&'static str> {
    Some(match letter {
        'ä' => "ae",
        'ö' | 'ø' => "oe",
        'ü' => "ue",
        'å' => "aa",
        'đ' => "dj",
        _ => return None,
    })
}

fn transliterate_with(text: &str, spelling: fn(char) -> Option<&'static str>) -> String {
    let mut out = String::with_capacity(text.len());
    for letter in text.chars() {
        match spelling(letter) {
            Some(letters) => out.push_str(letters),
            None => out.push(letter),
        }
    }
    out
}

/// Returns the normalised spellings of a customer's names: Müller is both `muller` and `mueller`.
fn name_spellings(details: &CustomerDetails) -> impl Iterator<Item = String> {
    [DetailField::Name, DetailField::OtherName].into_iter().flat_map(move |field| {
        let name = details.get(field);
        let has_other = name
            .chars()
            .flat_map(char::to_lowercase)
            .any(|letter| passport_transliteration(letter).is_some());
        let other =
            has_other.then(|| normalize(&transliterate_with(&name.to_lowercase(), passport_transliteration)));
        std::iter::once(normalize(name)).chain(other)
    })
}

/// Returns the individual identity and telephone numbers of the fields that list several.
fn listed_id_and_phone_numbers(details: &CustomerDetails) -> impl Iterator<Item = &str> {
    const NUMBER_LIST_SEPARATORS: [char; 6] = [',', ';', '/', '\n', '，', '、'];
    let fields = [DetailField::IdentityNumber, DetailField::Phone].map(|field| details.get(field));
    // A slash may also be part of a number, as in 030/123456.
    let lists = fields.into_iter().filter(|text| text.contains(NUMBER_LIST_SEPARATORS));
    lists.flat_map(|text| text.split([',', ';', '\n']).chain(text.split(NUMBER_LIST_SEPARATORS)))
}

/// Returns one more than the last four digits of a normalised number, or 0 if it does not end in four digits.
fn tail_of(number: &str) -> u32 {
    let tail = number.len().checked_sub(TAIL_DIGITS).and_then(|start| number.get(start..));
    tail.and_then(|tail| tail.parse().ok()).map_or(0, |tail: u32| tail + 1)
}

/// Returns the hash used to match a number, or 0 if the text is not a number.
fn hash_id_or_phone_number(number: &str) -> u32 {
    let number = normalize(number);
    let checksum = (crc32c::crc32c(number.as_bytes()) % (1 << CHECKSUM_BITS)).max(1);
    if number.contains(char::is_numeric) { tail_of(&number) << CHECKSUM_BITS | checksum } else { 0 }
}

/// A search query.
pub(crate) struct NameQuery {
    /// The entire query, normalised.
    full_text: String,
    /// The words, each of which must occur somewhere in the names.
    words: Vec<String>,
    number_hash: u32,
    /// The index of a word of four digits, which may end a number instead of occurring in a name.
    tail_index: Option<usize>,
    /// The query as a passport spells it, if that differs: Müller also finds Mueller.
    passport_spelling: Option<Box<Self>>,
}

impl NameQuery {
    /// Parses a query. Returns `None` if the text has no letter or digit.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let text: String = text.nfc().collect();
        let query = Self::parse_literal(&text)?;
        let passport =
            Self::parse_literal(&transliterate_with(&text.to_lowercase(), passport_transliteration));
        Some(Self {
            passport_spelling: passport.filter(|other| other.full_text != query.full_text).map(Box::new),
            ..query
        })
    }

    fn parse_literal(text: &str) -> Option<Self> {
        let mut words: Vec<String> = text
            .split(|character: char| !character.is_alphanumeric())
            .map(normalize)
            .filter(|word| !word.is_empty())
            .collect();
        // Search for the longest word first: it occurs in the fewest names.
        words.sort_by_key(|word| std::cmp::Reverse(word.len()));
        (!words.is_empty()).then(|| Self {
            full_text: normalize(text),
            tail_index: words.iter().position(|word| word.len() == TAIL_DIGITS && tail_of(word) != 0),
            words,
            number_hash: hash_id_or_phone_number(text),
            passport_spelling: None,
        })
    }

    /// Returns the [`tail_of`] the query's word of four digits, and its other words.
    fn tail_and_other_words(&self) -> Option<(u32, Vec<&str>)> {
        let mut words: Vec<&str> = self.words.iter().map(String::as_str).collect();
        Some((tail_of(words.remove(self.tail_index?)), words))
    }

    /// Returns whether a customer matches the query.
    pub(crate) fn matches(&self, customer: u64, details: &CustomerDetails) -> bool {
        let names = name_spellings(details).collect::<Vec<_>>().join("\n");
        let whole = [DetailField::IdentityNumber, DetailField::Phone].map(|field| details.get(field));
        let numbers: Vec<String> =
            whole.into_iter().chain(listed_id_and_phone_numbers(details)).map(normalize).collect();
        let has_tail = |(tail, words): (u32, Vec<&str>)| {
            numbers.iter().chain([&customer.to_string()]).any(|number| tail_of(number) == tail)
                && words.iter().all(|word| names.contains(word))
        };
        self.words.iter().all(|word| names.contains(word))
            || (self.number_hash != 0 && numbers.contains(&self.full_text))
            || self.tail_and_other_words().is_some_and(has_tail)
            || self.passport_spelling.as_ref().is_some_and(|passport| passport.matches(customer, details))
    }
}

/// A chunk of names, each with its customer's row.
struct NameIndexChunk {
    text: Vec<u8>,
    /// The offset of the separator that precedes each customer's names.
    name_offsets: Vec<u32>,
    customer_rows: Vec<u32>,
    /// The lowest and highest row.
    row_range: (u32, u32),
    /// Hashes of the identity number and the telephone number, and one without a checksum of the customer number.
    number_hashes: Vec<[u32; 3]>,
    /// The position and hash of each number in a field that lists several.
    extra_number_hashes: Vec<(usize, u32)>,
    bigrams: BigramFilter,
}

impl NameIndexChunk {
    fn new() -> Self {
        Self {
            text: vec![NAME_SEPARATOR],
            name_offsets: Vec::new(),
            customer_rows: Vec::new(),
            row_range: (u32::MAX, 0),
            number_hashes: Vec::new(),
            extra_number_hashes: Vec::new(),
            bigrams: BigramFilter::default(),
        }
    }

    fn name_byte_range(&self, position: usize) -> Range<usize> {
        let to_offset = |start: &u32| usize::try_from(*start).unwrap_or(usize::MAX);
        let end = self.name_offsets.get(position + 1).map_or(self.text.len() - 1, to_offset);
        self.name_offsets.get(position).map_or(end, to_offset)..end + 1
    }

    /// Returns the customers whose names contain all of `parts`, stopping once the matches from all chunks
    /// reach the limit.
    fn find_matching_rows(
        &self,
        parts: &RequiredSubstrings<'_>,
        found: &AtomicUsize,
        limit: usize,
    ) -> Vec<u32> {
        let mut rows = Vec::new();
        for position in self.bigrams.candidates(&parts.bigram_columns) {
            let Some(row) = self.customer_rows.get(position) else { break };
            let names = &self.text[self.name_byte_range(position)];
            if parts.finders.iter().all(|finder| finder.find(names).is_some()) {
                rows.push(*row);
                if found.fetch_add(1, Ordering::Relaxed) + 1 >= limit {
                    break;
                }
            }
        }
        rows
    }
}

/// Substrings that must all occur somewhere in a customer's names.
struct RequiredSubstrings<'a> {
    finders: Vec<Finder<'a>>,
    bigram_columns: Vec<usize>,
}

impl<'a> RequiredSubstrings<'a> {
    fn new(texts: &[&'a str]) -> Self {
        let mut bigram_columns: Vec<usize> = texts.iter().flat_map(|text| bigram_columns(text)).collect();
        bigram_columns.sort_unstable();
        bigram_columns.dedup();
        Self { finders: texts.iter().map(|text| Finder::new(*text)).collect(), bigram_columns }
    }
}

/// The name index. See the module documentation.
#[derive(Default)]
pub(crate) struct NameIndex(Vec<NameIndexChunk>);

impl NameIndex {
    pub(crate) fn add(&mut self, row: u32, customer: u64, details: &CustomerDetails) {
        if self.0.last().is_none_or(|chunk| chunk.text.len() >= CHUNK_BYTES) {
            self.0.push(NameIndexChunk::new());
        }
        let Some(chunk) = self.0.last_mut() else { return };
        chunk.name_offsets.push(u32::try_from(chunk.text.len() - 1).unwrap_or(u32::MAX));
        chunk.customer_rows.push(row);
        chunk.row_range = (chunk.row_range.0.min(row), chunk.row_range.1.max(row));
        let (from, position) = (chunk.text.len() - 1, chunk.customer_rows.len() - 1);
        chunk.extra_number_hashes.extend(
            listed_id_and_phone_numbers(details).map(|number| (position, hash_id_or_phone_number(number))),
        );
        for name in name_spellings(details) {
            if !name.is_empty() {
                chunk.text.extend_from_slice(name.as_bytes());
                chunk.text.push(NAME_SEPARATOR);
            }
        }
        let names = std::str::from_utf8(&chunk.text[from..]).unwrap_or_default();
        chunk.bigrams.add_customer(position, names);
        let [identity, phone] = [DetailField::IdentityNumber, DetailField::Phone]
            .map(|field| hash_id_or_phone_number(details.get(field)));
        chunk.number_hashes.push([identity, phone, tail_of(&customer.to_string()) << CHECKSUM_BITS]);
    }

    /// Merges an index built by another thread.
    pub(crate) fn merge(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// Removes the given rows, which must be sorted, and wipes their names from memory. Chunks that contain
    /// none of them are not scanned; new customers are in no chunk.
    pub(crate) fn remove(&mut self, removed: &[u32]) {
        for chunk in &mut self.0 {
            let (first, last) = chunk.row_range;
            let from = removed.partition_point(|row| *row < first);
            let removed = &removed[from..from.max(removed.partition_point(|row| *row <= last))];
            let (Some(first), Some(last)) = (removed.first(), removed.last()) else { continue };
            chunk
                .extra_number_hashes
                .retain(|(position, _)| removed.binary_search(&chunk.customer_rows[*position]).is_err());
            for position in 0..chunk.customer_rows.len() {
                let row = chunk.customer_rows[position];
                if (*first..=*last).contains(&row) && removed.binary_search(&row).is_ok() {
                    let span = chunk.name_byte_range(position);
                    chunk.text[span.start + 1..span.end - 1].fill(0);
                    chunk.number_hashes[position] = [0; 3];
                    chunk.bigrams.remove(position);
                }
            }
        }
    }

    /// Returns a limited number of matching rows: exact name matches first, then prefix matches.
    pub(crate) fn find(&self, query: &NameQuery, limit: usize) -> Vec<u32> {
        let words: Vec<&str> = query.words.iter().map(String::as_str).collect();
        let is_number = |hash| hash == query.number_hash;
        let mut found = if query.number_hash == 0 { Vec::new() } else { self.find_by_number(is_number, &[]) };
        let substring_matches = self.find_substring_matches(&words, limit);
        if substring_matches.len() >= limit {
            let prefix_matches = self.find_substring_matches(&[&format!("\n{}", query.full_text)], limit);
            if prefix_matches.len() >= limit {
                found.extend(self.find_substring_matches(&[&format!("\n{}\n", query.full_text)], limit));
            }
            found.extend(prefix_matches);
        }
        found.extend(substring_matches);
        if let Some((tail, words)) = query.tail_and_other_words() {
            found.extend(self.find_by_number(|hash| hash >> CHECKSUM_BITS == tail, &words));
        }
        found.extend(query.passport_spelling.iter().flat_map(|passport| self.find(passport, limit)));
        let mut seen = std::collections::HashSet::new();
        found.retain(|row| seen.insert(*row));
        found.truncate(limit);
        found
    }

    /// Returns the rows that have a number with a matching hash, and all `words` in their names.
    fn find_by_number(&self, is_match: impl Fn(u32) -> bool + Sync, words: &[&str]) -> Vec<u32> {
        let finders: Vec<_> = words.iter().map(|word| Finder::new(*word)).collect();
        self.scan_in_parallel(&|chunk| {
            let own = chunk
                .number_hashes
                .iter()
                .enumerate()
                .filter(|(_, hashes)| hashes.iter().any(|hash| is_match(*hash)));
            let listed = chunk.extra_number_hashes.iter().filter(|(_, hash)| is_match(*hash));
            let positions = own.map(|(position, _)| position).chain(listed.map(|(position, _)| *position));
            let has_words = |position: &usize| {
                finders
                    .iter()
                    .all(|finder| finder.find(&chunk.text[chunk.name_byte_range(*position)]).is_some())
            };
            positions.filter(has_words).map(|position| chunk.customer_rows[position]).collect()
        })
    }

    fn find_substring_matches(&self, texts: &[&str], limit: usize) -> Vec<u32> {
        let (parts, found) = (RequiredSubstrings::new(texts), AtomicUsize::new(0));
        self.scan_in_parallel(&|chunk| {
            if found.load(Ordering::Relaxed) < limit {
                chunk.find_matching_rows(&parts, &found, limit)
            } else {
                Vec::new()
            }
        })
    }

    fn scan_in_parallel(&self, rows: &(dyn Fn(&NameIndexChunk) -> Vec<u32> + Sync)) -> Vec<u32> {
        let threads = thread::available_parallelism().map_or(1, usize::from).min(self.0.len()).max(1);
        let scan_share = |first: usize| -> Vec<u32> {
            self.0.iter().skip(first).step_by(threads).flat_map(rows).collect()
        };
        if threads == 1 {
            return scan_share(0);
        }
        thread::scope(|scope| {
            let handles: Vec<_> = (0..threads).map(|first| scope.spawn(move || scan_share(first))).collect();
            handles
                .into_iter()
                .flat_map(|rows| rows.join().expect("the search thread does not panic"))
                .collect()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_customer(name: &str, other: &str, identity: &str) -> CustomerDetails {
        let details = CustomerDetails::default().with(DetailField::Name, name);
        details.with(DetailField::OtherName, other).with(DetailField::IdentityNumber, identity)
    }

    fn search_rows(index: &NameIndex, text: &str) -> Vec<u32> {
        NameQuery::parse(text).map_or_else(Vec::new, |query| index.find(&query, 100))
    }

    #[test]
    fn any_substring_of_a_name_matches() {
        let mut index = NameIndex::default();
        let all = [
            sample_customer("王伟", "Wang Wei", "440301199003071234"),
            sample_customer("José Müller-Ortiz", "", "X 12 34 56"),
            sample_customer("买买提·阿不都", "Memet Abdu", "AB12"),
            sample_customer("王小伟", "WANG Xiaowei", ""),
        ];
        for (row, details) in (0..).zip(&all) {
            index.add(row, 70_001 + u64::from(row), details);
        }
        for (text, rows) in [
            ("王", &[0, 3][..]),
            ("王伟", &[0]),
            ("王 伟", &[0, 3]),
            ("wei wang", &[0, 3]),
            ("WangWei", &[0]),
            ("muller", &[1]),
            ("Müller", &[1]),
            ("jose ortiz", &[1]),
            ("ｗａｎｇ　ｘｉａｏ", &[3]),
            ("阿不都", &[2]),
            ("440301 19900307 1234", &[0]),
            ("x123456", &[1]),
            ("44030119900307", &[]),
            ("ab-12", &[2]),
            ("1234", &[0]),
            ("ortiz 3456", &[1]),
            ("wang 3456", &[]),
            ("0004", &[3]),
            ("wangjose", &[]),
            ("...", &[]),
        ] {
            assert_eq!(search_rows(&index, text), rows, "{text}");
            for (row, details) in (0..).zip(&all) {
                let is_match = NameQuery::parse(text)
                    .is_some_and(|query| query.matches(70_001 + u64::from(row), details));
                assert_eq!(is_match, rows.contains(&row), "{text} {row}");
            }
        }
        index.remove(&[0]);
        assert_eq!((search_rows(&index, "王"), search_rows(&index, "440301199003071234")), (vec![3], vec![]));
    }

    #[test]
    fn exact_matches_rank_first() {
        let mut index = NameIndex::default();
        for row in 0..200_000 {
            let name = match row {
                150_001 => "Li".to_owned(),
                150_002 => "Li Na".to_owned(),
                _ => format!("Ali {row}"),
            };
            index.add(row, 1, &sample_customer(&name, "", ""));
        }
        assert_eq!(search_rows(&index, "li")[..2], [150_001, 150_002]);
        assert_eq!(search_rows(&index, "li").len(), 100);
        assert_eq!(search_rows(&index, "ali 199999"), [199_999]);
    }

    #[test]
    fn names_and_numbers_are_found_however_they_are_typed() {
        for (name, identity, queries) in [
            ("Łukasz Wałęga", "", ["lukasz", "WALEGA", "Wałęga"]),
            ("Mette Jørgensen", "", ["jorgensen", "joergensen", "Jörgensen"]),
            ("Đặng Đức", "", ["dang duc", "Đuc", "djang"]),
            ("Müller Kjær", "", ["mueller", "Mu\u{308}ller", "kjaer"]),
            ("Yıldız Oʼbrien", "", ["YILDIZ", "obrien", "o'brien"]),
            ("A", "X12345, 030/654321; Y98765", ["x12345", "030 654321", "Y98765"]),
        ] {
            let (mut index, details) = (NameIndex::default(), sample_customer(name, "", identity));
            index.add(0, 1, &details);
            for query in queries {
                assert_eq!(search_rows(&index, query), [0], "{query}");
                assert!(NameQuery::parse(query).is_some_and(|query| query.matches(1, &details)), "{query}");
            }
            index.remove(&[0]);
            assert!(queries.iter().all(|query| search_rows(&index, query).is_empty()), "{name}");
        }
    }
}
