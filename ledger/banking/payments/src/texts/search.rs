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
use regex::bytes::{Regex, RegexBuilder};
use std::io::{self, BufReader, Read as _};

/// The maximum number of bytes that one scan reads. `RESULTS_MAX` limits its results.
const SCAN_BYTES_MAX: u64 = 32 << 20;
const RESULTS_MAX: usize = 50;
/// The maximum number of search terms. Further terms are ignored.
const SEARCH_TERMS_MAX: usize = 8;

/// Search terms that must all occur in a payment's texts, in any order, ignoring case.
#[derive(Clone, Debug)]
pub struct SearchTerms(Vec<Regex>);

impl SearchTerms {
    /// Parses search terms. Returns `None` if there are none.
    pub fn parse(text: &str) -> Option<Self> {
        let term = |term: &str| RegexBuilder::new(&regex::escape(term)).case_insensitive(true).build().ok();
        let terms: Vec<Regex> = text.split_whitespace().take(SEARCH_TERMS_MAX).filter_map(term).collect();
        (!terms.is_empty()).then_some(Self(terms))
    }

    /// Returns a bitmask of the terms that occur in `bytes`.
    fn matched_terms_mask(&self, bytes: &[u8]) -> u32 {
        let bit = |(index, pattern): (usize, &Regex)| u32::from(pattern.is_match(bytes)) << index;
        self.0.iter().enumerate().map(bit).sum()
    }

    fn all_terms_mask(&self) -> u32 {
        (1 << self.0.len()) - 1
    }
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
            bytes.resize(decode_record_length(header)?, 0);
            records.read_exact(&mut bytes)?;
            let matched = terms.matched_terms_mask(&bytes);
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
