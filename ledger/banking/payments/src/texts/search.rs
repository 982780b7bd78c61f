//! Payments by what their payers wrote: a walk through the texts of files, the latest first.
//!
//! There is no index of words: it would be one more place from which a payment's texts had to be erased. A walk reads so much at once
//! and says where the next one begins; the texts of a day's payments are passed in some hundredths of a second.

use super::store::{OffsetReader, Store};
use super::lookup::RemittanceStore;
use super::{BLOCK, TextRecord, RemittanceInfo, length, try_read_exact, decode_record};
use regex::bytes::{Regex, RegexBuilder};
use std::io::{self, BufReader, Read as _};

/// Bytes that one walk reads, and payments that it finds, at most.
const SCAN_BYTES_MAX: u64 = 32 << 20;
const RESULTS_MAX: usize = 50;
/// Words that are looked for; more are passed by.
const TERMS_MAX: usize = 8;

/// What is looked for: words that all stand in the texts of a payment, in any order, in capitals or not.
#[derive(Clone, Debug)]
pub struct SearchTerms(Vec<Regex>);

impl SearchTerms {
    /// `None` where there is no word.
    pub fn parse(text: &str) -> Option<Self> {
        let term = |term: &str| RegexBuilder::new(&regex::escape(term)).case_insensitive(true).build().ok();
        let terms: Vec<Regex> = text.split_whitespace().take(TERMS_MAX).filter_map(term).collect();
        (!terms.is_empty()).then_some(Self(terms))
    }

    /// Which of them stand here, a bit for each.
    fn match_mask(&self, bytes: &[u8]) -> u32 {
        let bit = |(index, pattern): (usize, &Regex)| u32::from(pattern.is_match(bytes)) << index;
        self.0.iter().enumerate().map(bit).sum()
    }

    fn full_mask(&self) -> u32 {
        (1 << self.0.len()) - 1
    }
}

/// Where a walk goes on: a file by its key, and a place in its texts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SearchCursor {
    /// The file.
    pub key: u128,
    /// From where on.
    pub offset: u64,
}

/// Payments that were found by what was written.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct TextSearchPage {
    /// Each with the id under which the books know it, if it was made.
    pub payments: Vec<(u128, RemittanceInfo)>,
    /// Where the next walk begins; nothing at the end.
    pub next: Option<SearchCursor>,
}

impl RemittanceStore {
    /// Looks through the texts of these files, in this order, from a place on.
    pub fn search(&mut self, terms: &SearchTerms, files: &[u128], from: Option<SearchCursor>) -> TextSearchPage {
        let (mut results, mut budget_bytes) = (TextSearchPage::default(), SCAN_BYTES_MAX);
        let start = from.and_then(|from| files.iter().position(|key| *key == from.key)).unwrap_or(0);
        for key in files.iter().skip(start) {
            let offset = from.filter(|from| from.key == *key).map_or(0, |from| from.offset);
            if budget_bytes == 0 || results.payments.len() >= RESULTS_MAX {
                results.next = Some(SearchCursor { key: *key, offset });
                break;
            }
            if !self.has(*key) {
                continue;
            }
            // A file whose texts cannot be read is passed by, as in a statement.
            let scanned =
                self.in_file(*key, |store| store.scan(terms, offset, &mut budget_bytes, &mut results.payments).map(Some));
            if let Some(Some(offset)) = scanned {
                results.next = Some(SearchCursor { key: *key, offset });
                break;
            }
        }
        results
    }
}

impl Store {
    /// Looks at the records from a place on; where it stopped, if that was not the end.
    fn scan(
        &mut self,
        terms: &SearchTerms,
        from: u64,
        budget_bytes: &mut u64,
        results: &mut Vec<(u128, RemittanceInfo)>,
    ) -> io::Result<Option<u64>> {
        let mut offset = from.max(self.first_offset);
        let (mut items, mut bytes, mut block_matches) = (Vec::new(), Vec::new(), 0);
        let mut records = BufReader::with_capacity(256 << 10, OffsetReader(&self.texts, offset));
        let stopped = loop {
            let mut header = [0; 8];
            if !try_read_exact(&mut records, &mut header)? {
                break None;
            }
            if *budget_bytes == 0 || results.len() + items.len() >= RESULTS_MAX {
                break Some(offset);
            }
            bytes.resize(length(header)?, 0);
            records.read_exact(&mut bytes)?;
            let matched = terms.match_mask(&bytes);
            if bytes.first() == Some(&BLOCK) {
                block_matches = matched;
            } else if matched | block_matches == terms.full_mask()
                && let Some(TextRecord::Item(item)) = decode_record(&bytes)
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
            results.push((id, self.with_block(item)?));
        }
        Ok(stopped)
    }
}
