//! Looks up the remittance texts of payments in the customer file.

use super::{ItemTexts, RemittanceInfo, index_part, instruction_file, loan_index_key, upper_half};
use crate::run::is_collection_attempt;
use fen_book::Transfer;
use fen_connection::{ConnectionError, ErrorCode};
use fen_customers::{CustomerFile, LINES_PER_PART, TextFile, TextPart, part_of_line};
use fen_ledger::{StatementLine, loan_posting};
use fen_terms::Day;
use std::collections::HashMap;
use std::ops::RangeInclusive;
use uuid::{Uuid, Version};

/// The maximum number of postings of one loan event. They have consecutive timestamps.
const LOAN_EVENT_POSTINGS_MAX: u64 = 32;

/// The number of days before its booking date for which the id of a collection attempt is recognised.
const COLLECTION_LOOKBACK_DAYS: i64 = 366;

/// The number of days before the booking date whose collection ids the first search tries. A collection on a
/// retry day usually has the id of its first day.
const RECENT_COLLECTION_DAYS: i64 = 14;

/// The number of parts of at most one line that are read in one request.
const SMALL_PARTS_PER_REQUEST: usize = 256;

/// The size at which the cache of parts is emptied.
const CACHE_BYTES_MAX: usize = 64 << 20;

/// Returns whether an id was derived from a payment file.
fn is_derived(id: u128) -> bool {
    Uuid::from_u128(id).get_version() == Some(Version::Sha1)
}

/// The lookups of one statement or search. It caches what it reads, so it must not be kept beyond that.
///
/// A text that cannot be read is returned as missing. [`Self::check`] tells whether that has happened.
#[derive(Default)]
pub struct RemittanceStore<'a> {
    customers: Option<&'a dyn CustomerFile>,
    parts: HashMap<TextPart, Option<String>>,
    cached_bytes: usize,
    error: Option<ConnectionError>,
    /// The file and number of the last line found. Statements tend to list a file's payments consecutively.
    last_line: Option<(u128, u64)>,
    /// The files with loans, with the last match first. Loaded on the first loan lookup.
    files_with_loans: Option<Vec<u128>>,
    /// The loan, timestamp and texts of the last loan event whose first posting was looked up.
    last_loan_event: Option<(u128, u64, Option<RemittanceInfo>)>,
}

impl std::fmt::Debug for RemittanceStore<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("RemittanceStore")
    }
}

impl<'a> RemittanceStore<'a> {
    /// Creates a lookup. Without a customer file, it finds nothing.
    pub fn new(customers: Option<&'a dyn CustomerFile>) -> Self {
        Self { customers, ..Self::default() }
    }

    /// Checks that no text was omitted.
    ///
    /// # Errors
    /// Returns the error of the request that failed.
    pub fn check(&self) -> Result<(), ConnectionError> {
        self.error.clone().map_or(Ok(()), Err)
    }

    /// Like [`Self::check`], but a caller who may not read texts gets none and no error.
    ///
    /// # Errors
    /// Returns any other error.
    pub fn check_readable(&self) -> Result<(), ConnectionError> {
        match self.check() {
            Err(ConnectionError::Rejected(rejected)) if rejected.code == ErrorCode::PermissionDenied => {
                Ok(())
            }
            result => result,
        }
    }

    /// Reads parts into the cache, unless it has the first. No request follows one that has failed.
    pub(super) fn load(&mut self, parts: &[TextPart]) {
        let is_missing = parts.first().is_some_and(|first| !self.parts.contains_key(first));
        let Some(customers) = self.customers.filter(|_| is_missing && self.error.is_none()) else { return };
        if self.cached_bytes > CACHE_BYTES_MAX {
            (self.parts, self.cached_bytes) = Default::default();
        }
        match customers.read_parts(parts) {
            Ok(texts) => {
                self.cached_bytes += texts.iter().flatten().map(String::len).sum::<usize>();
                self.parts.extend(parts.iter().copied().zip(texts));
            }
            Err(error) => self.error = Some(error),
        }
    }

    pub(super) fn part(&mut self, part: TextPart) -> Option<&str> {
        self.load(&[part]);
        self.parts.get(&part)?.as_deref()
    }

    /// Returns the number of a file's lines, or `None` if it has no texts.
    pub fn line_count(&mut self, file: u128) -> Option<u64> {
        // These are all the parts of a small file.
        self.load(&[0, 1, 2].map(|number| (TextFile::new(file), number)));
        self.part((TextFile::new(file), 0))?.parse().ok()
    }

    /// Returns the numbers of the lines that the index lists for an id, in order. They stay listed after their erasure.
    pub fn lines_with_id(&mut self, file: u128, id: u128) -> Vec<u64> {
        let Some(line_count) = self.line_count(file) else { return Vec::new() };
        let (key, prefix) = (upper_half(id), format!("{:016x}", upper_half(id)));
        let bucket = self.part((TextFile::new(file), index_part(key, line_count))).unwrap_or_default();
        bucket.split(' ').filter_map(|entry| entry.strip_prefix(&prefix)?.parse().ok()).collect()
    }

    fn line(&mut self, file: u128, number: u64) -> Option<ItemTexts> {
        let part = self.part((TextFile::new(file), part_of_line(number)))?;
        ItemTexts::decode(part.split('\n').nth(usize::try_from(number % LINES_PER_PART).ok()?)?)
    }

    /// Returns the texts of the item with this id, and sets [`Self::last_line`].
    fn find(&mut self, file: u128, id: u128) -> Option<RemittanceInfo> {
        let next = self.last_line.filter(|(last_file, _)| *last_file == file).map(|(_, number)| number + 1);
        let next = next.filter(|next| self.line(file, *next).is_some_and(|texts| texts.id == id));
        let number = next.or_else(|| self.lines_with_id(file, id).first().copied())?;
        let texts = self.line(file, number)?;
        self.last_line = Some((file, number));
        Some(texts.info)
    }

    /// Returns the file and the number of the line that a lookup has last found.
    pub fn last_line(&self) -> Option<(u128, u64)> {
        self.last_line
    }

    /// Returns the texts of a statement line, or `None` if it is not from a known file or was erased.
    pub fn remittance_for_statement_line(&mut self, line: &StatementLine) -> Option<RemittanceInfo> {
        // Plain payments carry their file's key, whereas loan postings carry the loan id.
        if loan_posting(&line.transfer).is_some() {
            return self.remittance_for_loan_posting(line);
        }
        self.remittance_for_payment(&line.transfer)
    }

    /// Like [`Self::remittance_for_statement_line`], for a transfer that is not a loan posting.
    pub fn remittance_for_payment(&mut self, transfer: &Transfer) -> Option<RemittanceInfo> {
        self.find(Some(transfer.user_data_128).filter(|key| is_derived(*key))?, transfer.id.get())
    }

    /// Returns the texts of a loan posting. An event's first posting has the event's id, which identifies the
    /// item. Its other postings have bank-generated ids.
    fn remittance_for_loan_posting(&mut self, line: &StatementLine) -> Option<RemittanceInfo> {
        let transfer = &line.transfer;
        let (id, loan, timestamp) = (transfer.id.get(), transfer.user_data_128, transfer.timestamp.get());
        if upper_half(id) == u64::MAX {
            let (event_loan, first_timestamp, info) = self.last_loan_event.as_ref()?;
            let is_same = *event_loan == loan
                && (*first_timestamp..*first_timestamp + LOAN_EVENT_POSTINGS_MAX).contains(&timestamp);
            return info.clone().filter(|_| is_same);
        }
        let found =
            is_derived(id).then(|| self.find_loan_event(id, loan, line.booked_on.day().unwrap_or(Day::MIN)));
        self.last_loan_event = Some((loan, timestamp, found.clone().flatten()));
        found.flatten()
    }

    pub(super) fn find_loan_event(&mut self, id: u128, loan: u128, day: Day) -> Option<RemittanceInfo> {
        let mut files = self.files_with_loans.take().unwrap_or_else(|| self.files_with_loans());
        let mut search = |ages: RangeInclusive<i64>| {
            let days: Vec<Day> = ages.filter_map(|age| day.plus_days(-age)).collect();
            files.iter().enumerate().find_map(|(index, file)| {
                Some((index, self.find(*file, id).or_else(|| self.find_collection(*file, id, loan, &days))?))
            })
        };
        // The search of older days is slower, so it comes last.
        let found = search(0..=RECENT_COLLECTION_DAYS)
            .or_else(|| search(RECENT_COLLECTION_DAYS + 1..=COLLECTION_LOOKBACK_DAYS));
        if let Some((index, _)) = found {
            files.swap(0, index);
        }
        self.files_with_loans = Some(files);
        found.map(|(_, info)| info)
    }

    /// Looks up the texts of a loan repayment that was collected in parts or after its requested date. The
    /// collecting event's id is derived from the item id and one of `days`.
    fn find_collection(
        &mut self,
        file: u128,
        event: u128,
        loan: u128,
        days: &[Day],
    ) -> Option<RemittanceInfo> {
        self.lines_with_id(file, loan_index_key(file, loan)).into_iter().find_map(|number| {
            let texts = self.line(file, number)?;
            days.iter().find(|on| is_collection_attempt(event, texts.id, **on))?;
            self.last_line = Some((file, number));
            Some(texts.info)
        })
    }

    /// Returns the keys of the files that disburse or repay loans, newest first.
    pub(super) fn files_with_loans(&mut self) -> Vec<u128> {
        let mut files = Vec::new();
        loop {
            let numbers = (files.len() as u64..).take(SMALL_PARTS_PER_REQUEST);
            let parts: Vec<TextPart> = numbers.map(|number| (TextFile::LOAN_FILES, number)).collect();
            self.load(&parts);
            let Some(key) = self.part(parts[0]) else { break };
            files.push(key.parse().unwrap_or_default());
        }
        files.reverse();
        files
    }

    /// Returns the texts with which standing instructions were created, in order.
    pub fn remittances_of_instructions<'n>(
        &mut self,
        names: impl Iterator<Item = &'n str>,
    ) -> Vec<Option<RemittanceInfo>> {
        let parts: Vec<TextPart> = names.map(|name| (instruction_file(name), 0)).collect();
        let mut found = Vec::new();
        for parts in parts.chunks(SMALL_PARTS_PER_REQUEST) {
            self.load(parts);
            found.extend(parts.iter().map(|part| Some(ItemTexts::decode(self.part(*part)?)?.info)));
        }
        found
    }
}
