//! Searches payments by remittance text, by scanning the texts of files from newest to oldest.
//!
//! There is no full-text index, because it would be one more place from which a payment's texts must be
//! erased. A scan reads a bounded amount and returns a cursor for the next one. Scanning a day's payments
//! takes a few hundredths of a second.

use super::lookup::RemittanceStore;
use super::store::{FileRemittanceStore, OffsetReader};
use super::{
    RemittanceInfo, RemittanceRecord, TAG_BLOCK, decode_record, decode_record_length, try_read_exact,
};
use memchr::memmem::Finder;
use std::io::{self, BufReader, Read as _};

/// The maximum number of bytes that one scan reads. `RESULTS_MAX` limits its results.
const SCAN_BYTES_MAX: u64 = 32 << 20;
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

    /// Writes `bytes` to `folded` in lower case. Bytes that are not UTF-8, such as a record's numbers, are copied.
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

/// A search cursor: a file's key and an offset in its texts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SearchCursor {
    /// The file's key.
    pub file_key: u128,
    /// The offset at which to resume.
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

impl RemittanceStore {
    /// Searches the texts of these files in order, starting at a cursor.
    pub fn search(
        &mut self,
        terms: &SearchTerms,
        files: &[u128],
        from: Option<SearchCursor>,
    ) -> TextSearchPage {
        let (mut results, mut budget_bytes) = (TextSearchPage::default(), SCAN_BYTES_MAX);
        let start = from.and_then(|from| files.iter().position(|key| *key == from.file_key)).unwrap_or(0);
        for key in files.iter().skip(start) {
            let offset = from.filter(|from| from.file_key == *key).map_or(0, |from| from.offset);
            if budget_bytes == 0 || results.payments.len() >= RESULTS_MAX {
                results.next = Some(SearchCursor { file_key: *key, offset });
                break;
            }
            if !self.file_has_remittance_texts(*key) {
                continue;
            }
            // Skip a file whose texts cannot be read, as statements do.
            let scanned = self.with_text_store(*key, |store| {
                store.scan_records(terms, offset, &mut budget_bytes, &mut results.payments).map(Some)
            });
            if let Some(Some(offset)) = scanned {
                results.next = Some(SearchCursor { file_key: *key, offset });
                break;
            }
        }
        results
    }
}

impl FileRemittanceStore {
    /// Scans records from an offset. Returns the offset at which it stopped, or `None` at the end.
    fn scan_records(
        &mut self,
        terms: &SearchTerms,
        from: u64,
        budget_bytes: &mut u64,
        results: &mut Vec<(u128, RemittanceInfo)>,
    ) -> io::Result<Option<u64>> {
        let mut offset = from.max(self.first_offset);
        let (mut items, mut bytes, mut folded, mut block_matches) = (Vec::new(), Vec::new(), Vec::new(), 0);
        let mut records = BufReader::with_capacity(256 << 10, OffsetReader(&self.texts, offset));
        let stopped = loop {
            let mut header = [0; 8];
            if !try_read_exact(&mut records, &mut header)? {
                break None;
            }
            if *budget_bytes == 0 || results.len() + items.len() >= RESULTS_MAX {
                break Some(offset);
            }
            bytes.resize(decode_record_length(header)?, 0);
            records.read_exact(&mut bytes)?;
            let matched = terms.matched_terms_mask(&bytes, &mut folded);
            if bytes.first() == Some(&TAG_BLOCK) {
                block_matches = matched;
            } else if matched | block_matches == terms.all_terms_mask()
                && let Some(RemittanceRecord::Item(item)) = decode_record(&bytes)
            {
                items.push(item);
            }
            let size = 8 + bytes.len() as u64;
            offset += size;
            *budget_bytes = budget_bytes.saturating_sub(size);
        };
        drop(records);
        for item in items {
            let id = item.id(self.file_ids);
            results.push((id, self.merge_block_texts(item)?));
        }
        Ok(stopped)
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
