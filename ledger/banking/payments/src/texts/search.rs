//! Searches payments by remittance text, by scanning the texts of files from newest to oldest.
//!
//! There is no full-text index, because it would be one more place from which a payment's texts must be
//! erased. A scan reads a bounded amount and returns a cursor for the next one.

use super::{ItemTexts, RemittanceInfo, RemittanceStore};
use fen_customers::{LINES_PER_PART, TextFile, part_of_line};
use memchr::memmem::Finder;

/// The maximum number of bytes that one scan reads. `RESULTS_MAX` limits its results.
const SCAN_BYTES_MAX: usize = 32 << 20;
/// The number of parts that a scan reads at a time.
const PARTS_PER_REQUEST: usize = 12;
/// What opening a file counts as, so that a scan of many small files is bounded too.
const BYTES_PER_FILE: usize = 32 << 10;
const RESULTS_MAX: usize = 50;
/// The maximum number of search terms. Further terms are ignored.
const SEARCH_TERMS_MAX: usize = 8;

/// Search terms that must all occur in a payment's texts, in any order, ignoring case.
#[derive(Clone, Debug)]
pub struct SearchTerms {
    folded_terms: Vec<Finder<'static>>,
    /// Whether a term has a letter outside ASCII that has upper and lower case. Otherwise a scan need not decode UTF-8.
    needs_unicode_folding: bool,
}

impl SearchTerms {
    /// Parses search terms. Returns `None` if there are none.
    pub fn parse(text: &str) -> Option<Self> {
        let needs_unicode_folding = text.chars().any(|letter| {
            !letter.is_ascii() && (letter.is_lowercase() || !letter.to_lowercase().eq([letter]))
        });
        let (mut terms, mut folded) = (Self { folded_terms: Vec::new(), needs_unicode_folding }, Vec::new());
        for term in text.split_whitespace().take(SEARCH_TERMS_MAX) {
            terms.fold_case(term.as_bytes(), &mut folded);
            terms.folded_terms.push(Finder::new(&folded).into_owned());
        }
        (!terms.folded_terms.is_empty()).then_some(terms)
    }

    /// Writes `bytes` to `folded` in lower case. Bytes that are not UTF-8 are copied.
    fn fold_case(&self, bytes: &[u8], folded: &mut Vec<u8>) {
        folded.clear();
        if !self.needs_unicode_folding {
            folded.extend_from_slice(bytes);
            folded.make_ascii_lowercase();
            return;
        }
        for chunk in bytes.utf8_chunks() {
            for letter in chunk.valid().chars().map(fold_letter) {
                folded.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
            }
            folded.extend_from_slice(chunk.invalid());
        }
    }

    /// Returns a bitmask of the terms that occur in `bytes`. `folded` is a reusable buffer.
    fn matched_terms_mask(&self, bytes: &[u8], folded: &mut Vec<u8>) -> u32 {
        self.fold_case(bytes, folded);
        let bit = |(index, term): (usize, &Finder<'_>)| u32::from(term.find(folded).is_some()) << index;
        self.folded_terms.iter().enumerate().map(bit).sum()
    }

    fn all_terms_mask(&self) -> u32 {
        (1 << self.folded_terms.len()) - 1
    }
}

/// Returns a letter's lower case. Letters outside ASCII stay outside it, so ASCII terms match the same texts in both kinds of scan.
fn fold_letter(letter: char) -> char {
    fn single(mut letters: impl Iterator<Item = char>) -> Option<char> {
        letters.next().filter(|first| !first.is_ascii() && letters.next().is_none())
    }
    if letter.is_ascii() {
        return letter.to_ascii_lowercase();
    }
    // Upper case first, because some letters have two lower-case forms, such as the Greek sigma.
    let upper = single(letter.to_uppercase()).unwrap_or(letter);
    single(upper.to_lowercase()).unwrap_or(upper)
}

/// A search cursor: a file's key and a position in it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SearchCursor {
    /// The file's key.
    pub file_key: u128,
    /// The number of the line at which to resume.
    pub offset: u64,
}

/// The payments that match a text search.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct TextSearchPage {
    /// The matches, each with the id that the payment has in the ledger if it was executed.
    pub payments: Vec<(u128, RemittanceInfo)>,
    /// The cursor of the next scan, or `None` at the end.
    pub next: Option<SearchCursor>,
}

impl RemittanceStore<'_> {
    /// Searches the texts of these files in order, starting at a cursor.
    pub fn search(
        &mut self,
        terms: &SearchTerms,
        files: &[u128],
        from: Option<SearchCursor>,
    ) -> TextSearchPage {
        let (mut payments, mut scanned_bytes, mut folded) = (Vec::new(), 0, Vec::new());
        let start = from.and_then(|from| files.iter().position(|key| *key == from.file_key)).unwrap_or(0);
        for &file_key in files.iter().skip(start) {
            let mut offset = from.filter(|from| from.file_key == file_key).map_or(0, |from| from.offset);
            let (file, line_count) = (TextFile::new(file_key), self.line_count(file_key).unwrap_or(0));
            while offset < line_count {
                let numbers = (part_of_line(offset)..=part_of_line(line_count - 1)).take(PARTS_PER_REQUEST);
                self.load(&numbers.map(|number| (file, number)).collect::<Vec<_>>());
                let first = offset - offset % LINES_PER_PART;
                let lines =
                    (first..).zip(self.part((file, part_of_line(offset))).unwrap_or_default().lines());
                for (number, line) in lines.filter(|(number, _)| *number >= offset) {
                    if scanned_bytes >= SCAN_BYTES_MAX || payments.len() >= RESULTS_MAX {
                        return TextSearchPage {
                            payments,
                            next: Some(SearchCursor { file_key, offset: number }),
                        };
                    }
                    scanned_bytes += line.len();
                    // The first field is the id, whose digits must not match.
                    let (_, texts) = line.split_once('\t').unwrap_or_default();
                    if terms.matched_terms_mask(texts.as_bytes(), &mut folded) == terms.all_terms_mask() {
                        payments.extend(ItemTexts::decode(line).map(|texts| (texts.id, texts.info)));
                    }
                }
                offset = first + LINES_PER_PART;
            }
            scanned_bytes += BYTES_PER_FILE;
        }
        TextSearchPage { payments, next: None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_match_in_any_case_between_binary_fields() {
        let record =
            [b"\xff\xc3", "Müller: MIETE Straße ΟΔΟΣ Оплата 房租 a.b".as_bytes(), b"\xe4\x00"].concat();
        let matches = |text: &str| {
            let terms = SearchTerms::parse(text).unwrap();
            terms.matched_terms_mask(&record, &mut Vec::new()) == terms.all_terms_mask()
        };
        for text in ["miete", "MÜLLER", "müller Miete", "οδος", "ОПЛАТА", "房租 miete", "A.B", "STRAẞE"]
        {
            assert!(matches(text), "{text}");
        }
        for text in ["muller", "miete pacht", "m.ete", "ä", "房价", "strasse", "strasse müller"] {
            assert!(!matches(text), "{text}");
        }
    }
}
