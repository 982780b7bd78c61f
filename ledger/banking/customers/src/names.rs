//! The index by name: any part of a name is found.
//!
//! Names lie one behind the other in some large pieces. A few bits of each customer ([`LetterPairs`]) say whose names may have the letters
//! that are looked for; only those are read. Identity numbers and telephone numbers are found whole, by a hash of each. Nothing of it is
//! written to a disk.
//!
//! ```text
//! \n wangwei \n 王伟 \n anna \n ...        letters and digits alone, folded, without accents
//! ```
//! **Limits.** A name is found by parts that stand in it as they are typed: 张 does not find 張, and Zhang finds 张伟 only where the customer's
//! other name says so. An identity or telephone number has a digit.

use crate::details::{CustomerDetails, DetailField};
use crate::letter_pairs::{LetterPairs, columns_of};
use fen_tabular::folded;
use memchr::memmem::Finder;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

/// Between names.
const END: u8 = b'\n';

/// Names in a piece, in bytes: threads share the pieces.
const PIECE_BYTES: usize = 1 << 20;

/// Numbers with fewer signs are no identity's and no telephone's.
const NUMBER_LENGTH_MIN: usize = 5;

/// A text as it is compared: its letters and digits, folded, without accents.
fn bare(text: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii() || ('\u{4e00}'..='\u{9fff}').contains(&letter);
    let mut letters = if text.chars().all(is_plain) {
        text.to_ascii_lowercase()
    } else {
        folded(text).nfd().filter(|letter| !is_combining_mark(*letter)).nfc().collect()
    };
    letters.retain(char::is_alphanumeric);
    letters
}

/// What stands for a number that is found whole; 0 for none.
fn mark(number: &str) -> u32 {
    let number = bare(number);
    let is_number = number.len() >= NUMBER_LENGTH_MIN && number.contains(char::is_numeric);
    if is_number { crc32c::crc32c(number.as_bytes()).max(1) } else { 0 }
}

/// What somebody looks for.
pub(crate) struct NameQuery {
    /// All of it in one.
    whole: String,
    /// Each stands somewhere in the names.
    words: Vec<String>,
    mark: u32,
}

impl NameQuery {
    /// Nothing, where the text has no letter and no digit.
    pub(crate) fn of(text: &str) -> Option<Self> {
        let mut words: Vec<String> = text
            .split(|letter: char| !letter.is_alphanumeric())
            .map(bare)
            .filter(|word| !word.is_empty())
            .collect();
        // The longest one is looked for first: it is in the fewest names.
        words.sort_by_key(|word| std::cmp::Reverse(word.len()));
        (!words.is_empty()).then(|| Self { whole: bare(text), words, mark: mark(text) })
    }

    /// Whether a customer is among those who are looked for.
    pub(crate) fn finds(&self, details: &CustomerDetails) -> bool {
        let names =
            [DetailField::Name, DetailField::OtherName].map(|field| bare(details.get(field))).join("\n");
        let is_number = |field| self.mark != 0 && bare(details.get(field)) == self.whole;
        self.words.iter().all(|word| names.contains(word))
            || is_number(DetailField::Identity)
            || is_number(DetailField::Phone)
    }
}

/// Some names, each with the row of its customer.
struct NamesPiece {
    text: Vec<u8>,
    /// Where each customer's names begin, at the sign before them.
    starts: Vec<u32>,
    rows: Vec<u32>,
    /// The lowest and the highest of them.
    bounds: (u32, u32),
    /// Of the identity number and the telephone number.
    marks: Vec<[u32; 2]>,
    pairs: LetterPairs,
}

impl NamesPiece {
    fn new() -> Self {
        Self {
            text: vec![END],
            starts: Vec::new(),
            rows: Vec::new(),
            bounds: (u32::MAX, 0),
            marks: Vec::new(),
            pairs: LetterPairs::default(),
        }
    }

    fn span(&self, place: usize) -> Range<usize> {
        let at = |start: &u32| usize::try_from(*start).unwrap_or(usize::MAX);
        let end = self.starts.get(place + 1).map_or(self.text.len() - 1, at);
        self.starts.get(place).map_or(end, at)..end + 1
    }

    /// The customers whose names hold all of this, until there are `most` from all pieces.
    fn scan(&self, parts: &NameParts<'_>, (found, most): (&AtomicUsize, usize)) -> Vec<u32> {
        let mut rows = Vec::new();
        for place in self.pairs.with_all(&parts.columns) {
            let Some(row) = self.rows.get(place) else { break };
            let names = &self.text[self.span(place)];
            if parts.finders.iter().all(|finder| finder.find(names).is_some()) {
                rows.push(*row);
                if found.fetch_add(1, Ordering::Relaxed) + 1 >= most {
                    break;
                }
            }
        }
        rows
    }
}

/// Texts that stand in a customer's names, each somewhere.
struct NameParts<'a> {
    finders: Vec<Finder<'a>>,
    columns: Vec<usize>,
}

impl<'a> NameParts<'a> {
    fn new(texts: &[&'a str]) -> Self {
        let mut columns: Vec<usize> = texts.iter().flat_map(|text| columns_of(text)).collect();
        columns.sort_unstable();
        columns.dedup();
        Self { finders: texts.iter().map(|text| Finder::new(*text)).collect(), columns }
    }
}

/// See the module.
#[derive(Default)]
pub(crate) struct NameIndex(Vec<NamesPiece>);

impl NameIndex {
    pub(crate) fn add(&mut self, row: u32, details: &CustomerDetails) {
        if self.0.last().is_none_or(|piece| piece.text.len() >= PIECE_BYTES) {
            self.0.push(NamesPiece::new());
        }
        let Some(piece) = self.0.last_mut() else { return };
        piece.starts.push(u32::try_from(piece.text.len() - 1).unwrap_or(u32::MAX));
        piece.rows.push(row);
        piece.bounds = (piece.bounds.0.min(row), piece.bounds.1.max(row));
        let from = piece.text.len() - 1;
        for field in [DetailField::Name, DetailField::OtherName] {
            let name = bare(details.get(field));
            if !name.is_empty() {
                piece.text.extend_from_slice(name.as_bytes());
                piece.text.push(END);
            }
        }
        let names = std::str::from_utf8(&piece.text[from..]).unwrap_or_default();
        piece.pairs.add(piece.rows.len() - 1, names);
        piece.marks.push([DetailField::Identity, DetailField::Phone].map(|field| mark(details.get(field))));
    }

    /// Takes over what another thread has read.
    pub(crate) fn join(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// Takes these rows out, which rise; nothing of their names stays in memory. Pieces without any of them are not looked through: new
    /// customers are in none.
    pub(crate) fn forget(&mut self, gone: &[u32]) {
        for piece in &mut self.0 {
            let (first, last) = piece.bounds;
            let from = gone.partition_point(|row| *row < first);
            let gone = &gone[from..from.max(gone.partition_point(|row| *row <= last))];
            let (Some(first), Some(last)) = (gone.first(), gone.last()) else { continue };
            for place in 0..piece.rows.len() {
                let row = piece.rows[place];
                if (*first..=*last).contains(&row) && gone.binary_search(&row).is_ok() {
                    let span = piece.span(place);
                    piece.text[span.start + 1..span.end - 1].fill(0);
                    piece.marks[place] = [0; 2];
                    piece.pairs.forget(place);
                }
            }
        }
    }

    /// The rows of customers who are looked for, at most so many: those who are called just so first, then those whose names begin so.
    pub(crate) fn find(&self, query: &NameQuery, most: usize) -> Vec<u32> {
        let words: Vec<&str> = query.words.iter().map(String::as_str).collect();
        let mut found = self.by_number(query.mark, most);
        let any = self.scan(&words, most);
        if any.len() >= most {
            let first = self.scan(&[&format!("\n{}", query.whole)], most);
            if first.len() >= most {
                found.extend(self.scan(&[&format!("\n{}\n", query.whole)], most));
            }
            found.extend(first);
        }
        found.extend(any);
        let mut seen = std::collections::HashSet::new();
        found.retain(|row| seen.insert(*row));
        found.truncate(most);
        found
    }

    fn by_number(&self, mark: u32, most: usize) -> Vec<u32> {
        if mark == 0 {
            return Vec::new();
        }
        let mut found = self.on_all_processors(&|piece| {
            let places = piece.marks.iter().enumerate().filter(|(_, marks)| marks.contains(&mark));
            places.map(|(place, _)| piece.rows[place]).collect()
        });
        found.truncate(most);
        found
    }

    fn scan(&self, texts: &[&str], most: usize) -> Vec<u32> {
        let (parts, found) = (NameParts::new(texts), AtomicUsize::new(0));
        self.on_all_processors(&|piece| {
            if found.load(Ordering::Relaxed) < most { piece.scan(&parts, (&found, most)) } else { Vec::new() }
        })
    }

    fn on_all_processors(&self, rows: &(dyn Fn(&NamesPiece) -> Vec<u32> + Sync)) -> Vec<u32> {
        let threads = thread::available_parallelism().map_or(1, usize::from).min(self.0.len()).max(1);
        let of_thread = |first: usize| -> Vec<u32> {
            self.0.iter().skip(first).step_by(threads).flat_map(rows).collect()
        };
        if threads == 1 {
            return of_thread(0);
        }
        thread::scope(|scope| {
            let scanning: Vec<_> = (0..threads).map(|first| scope.spawn(move || of_thread(first))).collect();
            scanning.into_iter().flat_map(|rows| rows.join().expect("a search does not panic")).collect()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn customer(name: &str, other: &str, identity: &str) -> CustomerDetails {
        let details = CustomerDetails::default().with(DetailField::Name, name);
        details.with(DetailField::OtherName, other).with(DetailField::Identity, identity)
    }

    fn found(index: &NameIndex, text: &str) -> Vec<u32> {
        NameQuery::of(text).map_or_else(Vec::new, |query| index.find(&query, 100))
    }

    #[test]
    fn any_part_of_a_name_finds_its_customer() {
        let mut index = NameIndex::default();
        let all = [
            customer("王伟", "Wang Wei", "440301199003071234"),
            customer("José Müller-Ortiz", "", "X 12 34 56"),
            customer("买买提·阿不都", "Memet Abdu", ""),
            customer("王小伟", "WANG Xiaowei", ""),
        ];
        for (row, details) in (0..).zip(&all) {
            index.add(row, details);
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
            ("wangjose", &[]),
            ("...", &[]),
        ] {
            assert_eq!(found(&index, text), rows, "{text}");
            for (row, details) in (0..).zip(&all) {
                let finds = NameQuery::of(text).is_some_and(|query| query.finds(details));
                assert_eq!(finds, rows.contains(&row), "{text} {row}");
            }
        }
        index.forget(&[0]);
        assert_eq!((found(&index, "王"), found(&index, "440301199003071234")), (vec![3], vec![]));
    }

    #[test]
    fn of_many_those_who_are_called_just_so_come_first() {
        let mut index = NameIndex::default();
        for row in 0..200_000 {
            let name = match row {
                150_001 => "Li".to_owned(),
                150_002 => "Li Na".to_owned(),
                _ => format!("Ali {row}"),
            };
            index.add(row, &customer(&name, "", ""));
        }
        assert_eq!(found(&index, "li")[..2], [150_001, 150_002]);
        assert_eq!(found(&index, "li").len(), 100);
        assert_eq!(found(&index, "ali 199999"), [199_999]);
    }
}
