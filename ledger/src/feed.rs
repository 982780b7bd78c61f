//! The change feed: every applied command, in order, starting from any point in history.
//!
//! The feed contains newly opened accounts and the journal's records: transfers (plain, pending, post, void,
//! and postings of loan events or day-end), expiries, markers for rejected ids, and non-money records
//! (limits, products, loan events other than disbursements and repayments, business dates, payment file
//! registry commands, notices about loans). The feed is pull-based: each request returns a page and the position of the next. A
//! consumer that stores the position after processing the page gets at-least-once delivery under any failure.
//!
//! A position counts the accounts and records before it. The journal and the order of accounts are identical
//! on every replica, so a position stays valid beyond the node that issued it. It also carries the timestamp
//! of the last record or account returned, and a ledger with different content at that point rejects it.
//! Accounts and records are merged by timestamp. A non-money record spans several records and is returned
//! with its last one. A page never ends inside one.
//!
//! **Invariants.** Consecutive pages contain every change exactly once. Filtered-out changes still advance
//! the position. A corrupt range is reported as a gap with the missing record numbers, and the feed continues
//! after it.
//!
//! Limits: a page has at most [`CHANGES_MAX`] changes and scans at most [`RECORDS_SCANNED_PER_PAGE_MAX`]. Disbursements and
//! repayments appear as their transfers, which carry the event's id, loan, operation, date and amount. Terms
//! that a loan has in addition to its product's are stored with the loan. Tested in `ledger/tests/history`.

use crate::ProductNumber;
use crate::causes::CursorError;
use crate::error::{LedgerError, LedgerResult, error_message};
use crate::past::HistorySource;
use fen_book::id_homes::is_id_marker;
use fen_book::loan::control::product_bits_from_product_id;
use fen_book::non_money::{NON_MONEY_RECORDS_MAX, NonMoneyReadStep, NonMoneyReader, NonMoneyRecord};
use fen_book::{
    Account, AccountFlags, AccountId, AccountSlot, Book, RecordNumber, Timestamp, Transfer, TransferFlags,
};
use fen_store::journal::Journal;
use std::fmt;
use std::ops::Range;
use std::str::FromStr;
use std::sync::Arc;

/// Maximum number of changes per page.
pub const CHANGES_MAX: u32 = 8_189;
/// Maximum number of records scanned per page, so that a very selective filter does not block the caller.
pub const RECORDS_SCANNED_PER_PAGE_MAX: u64 = 1 << 20;

/// A position in the feed. The default is the beginning.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct FeedPosition {
    records_read: u64,
    accounts_read: u64,
    /// The timestamp of the last record or account returned.
    timestamp: Timestamp,
}

impl FeedPosition {
    /// The beginning of history.
    pub const BEGIN: Self = Self { records_read: 0, accounts_read: 0, timestamp: Timestamp::ZERO };

    /// Creates the position after `records_read` records, the last of which has timestamp `timestamp`, and
    /// `accounts_read` accounts.
    pub const fn after(records_read: u64, accounts_read: u64, timestamp: Timestamp) -> Self {
        Self { records_read, accounts_read, timestamp }
    }

    /// Returns the number of journal records before this position.
    pub const fn records_read(&self) -> u64 {
        self.records_read
    }
}

impl fmt::Display for FeedPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.records_read, self.accounts_read, self.timestamp)
    }
}

impl FromStr for FeedPosition {
    type Err = LedgerError;

    fn from_str(text: &str) -> LedgerResult<Self> {
        let mut parts = text.split('.').map(str::parse::<u64>);
        match (parts.next(), parts.next(), parts.next(), parts.next()) {
            (Some(Ok(records_read)), Some(Ok(accounts_read)), Some(Ok(timestamp)), None) => {
                Ok(Self { records_read, accounts_read, timestamp: Timestamp::new(timestamp) })
            }
            _ => Err(LedgerError::InvalidCursor(CursorError::NotAPosition)),
        }
    }
}

/// A feed request. A filter field of `None` matches everything.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct FeedRequest {
    /// The position at which the previous page ended.
    pub from: FeedPosition,
    /// Maximum number of changes, capped at [`CHANGES_MAX`]. Zero means the cap.
    pub limit: u32,
    /// Currency or asset.
    pub ledger: Option<u32>,
    /// The code of a transfer or an account.
    pub code: Option<u16>,
    /// Selects this product's loan postings and control accounts.
    pub product: Option<ProductNumber>,
}

// The tail records read from the book can hold any complete non-money record, so a page that starts with one
// can always return it.
const _: () = assert!(NON_MONEY_RECORDS_MAX < 8_189, "a non-money record fits in a page");

/// One change in the feed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Change {
    /// An account was opened. Shown in its initial state, with zero balances.
    Opened(Account),
    /// A transfer was booked, reserved, posted or voided.
    Transfer(Transfer),
    /// A pending transfer expired. Its id is in `pending_id`.
    Expired(Transfer),
    /// A rejected transfer's id was consumed.
    Burned(Transfer),
    /// A command that moved no money was applied.
    Applied(NonMoneyRecord),
}

/// A range of the journal that could not be read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Gap {
    /// The missing records.
    pub records: Range<RecordNumber>,
    /// The cause.
    pub reason: Arc<str>,
}

/// A page of the feed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FeedPage {
    /// The changes, each with the position after it.
    pub changes: Vec<(FeedPosition, Change)>,
    /// The start of the next page.
    pub next: FeedPosition,
    /// Whether the feed has caught up with the ledger.
    pub is_end: bool,
    /// The ranges that could not be read.
    pub gaps: Vec<Gap>,
}

impl FeedRequest {
    fn matches_account(&self, account: &Account) -> bool {
        self.ledger.is_none_or(|ledger| ledger == account.ledger.get())
            && self.code.is_none_or(|code| code == account.code.get())
            && self.product.is_none_or(|product| is_control_account_of(product, account.id))
    }

    fn matches_record(&self, record: &Transfer) -> bool {
        self.ledger.is_none_or(|ledger| ledger == record.ledger.get())
            && self.code.is_none_or(|code| code == record.code.get())
            && self.product.is_none_or(|product| {
                is_control_account_of(product, record.debit_account_id)
                    || is_control_account_of(product, record.credit_account_id)
            })
    }

    fn matches_non_money_record(&self, non_money: &NonMoneyRecord) -> bool {
        self.ledger.is_none_or(|ledger| ledger == non_money.ledger.get())
            && self.code.is_none_or(|code| code == non_money.code.get())
            && self.product.is_none_or(|product| product == non_money.product_id)
    }
}

/// Returns whether an account is one of a product's control accounts.
fn is_control_account_of(product: ProductNumber, id: AccountId) -> bool {
    let lower = id.get() & u128::from(u64::MAX);
    id.get() >> 64 == u128::from(u64::MAX) && lower >> 8 == u128::from(product_bits_from_product_id(product))
}

fn record_to_change(record: Transfer) -> Change {
    if record.flags.contains(TransferFlags::BURNED) {
        Change::Burned(Transfer { user_data_64: 0, ..record })
    } else if record.flags.contains(TransferFlags::EXPIRY) {
        Change::Expired(record)
    } else {
        Change::Transfer(record)
    }
}

/// The part of a feed page that is read from the in-memory book.
struct UnsealedFeedPart {
    /// The accounts from the position onwards, as many as the page can need.
    accounts: Vec<Account>,
    tail_start: u64,
    /// The timestamp of the last record before the position, if it is still in memory.
    last_record_timestamp: Option<Timestamp>,
    /// The timestamp of the last account before the position.
    last_account_timestamp: Option<Timestamp>,
    /// The records from the position, or from the start of the tail if that is later.
    tail_records: Vec<Transfer>,
    /// The total numbers of accounts and records.
    account_and_record_counts: [u64; 2],
}

fn to_u64(index: usize) -> u64 {
    u64::try_from(index).unwrap_or(u64::MAX)
}

/// Returns the number of the record just before a position.
fn record_number_before(position: &FeedPosition) -> Option<RecordNumber> {
    position.records_read.checked_sub(1).map(RecordNumber::new)
}

fn read_feed_tail(book: &Book, from: &FeedPosition) -> UnsealedFeedPart {
    let accounts_max = usize::try_from(CHANGES_MAX).unwrap_or(usize::MAX);
    let total = to_u64(book.accounts().len());
    let slots = (from.accounts_read.min(total)..total).take(accounts_max);
    let opened = |slot: u64| {
        let account = &book.accounts().get_copy(AccountSlot::new(u32::try_from(slot).unwrap_or(u32::MAX)));
        Account {
            id: account.id,
            user_data_128: account.user_data_128,
            user_data_64: account.user_data_64,
            user_data_32: account.user_data_32,
            ledger: account.ledger,
            code: account.code,
            flags: fen_book::accounts::account_without_internal_fields(account)
                .flags
                .without(AccountFlags::CLOSED),
            timestamp: account.timestamp,
            ..Account::default()
        }
    };
    let tail_start = book.tail_start().get();
    let begin = from.records_read.max(tail_start);
    let chunk_end = |chunk: &fen_book::Chunk| chunk.first_record_number().get() + to_u64(chunk.records.len());
    let mut tail_records = Vec::new();
    for chunk in book.journal_tail().chunks().filter(|chunk| chunk_end(chunk) > begin) {
        let skip =
            usize::try_from(begin.saturating_sub(chunk.first_record_number().get())).unwrap_or(usize::MAX);
        let capacity = accounts_max.saturating_sub(tail_records.len());
        tail_records.extend(chunk.records.iter().skip(skip).take(capacity).copied());
    }
    UnsealedFeedPart {
        accounts: slots.map(opened).collect(),
        tail_start,
        last_record_timestamp: record_number_before(from)
            .and_then(|last| book.tail_record(last))
            .map(|record| record.timestamp),
        last_account_timestamp: from
            .accounts_read
            .checked_sub(1)
            .filter(|last| *last < total)
            .map(|last| opened(last).timestamp),
        tail_records,
        account_and_record_counts: [total, book.journal_tail().next_number().get()],
    }
}

/// A feed page under construction.
struct FeedPageBuilder {
    request: FeedRequest,
    accounts: std::vec::IntoIter<Account>,
    last_account_timestamp: Timestamp,
    /// Whether `accounts` includes all remaining accounts.
    has_all_accounts: bool,
    output: FeedPage,
    scanned_record_count: u64,
    non_money_records: NonMoneyReader,
    /// The start of the non-money record currently being read.
    non_money_record_start: FeedPosition,
}

impl FeedPageBuilder {
    fn is_full(&self) -> bool {
        let limit = if self.request.limit == 0 { CHANGES_MAX } else { self.request.limit.min(CHANGES_MAX) };
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        self.output.changes.len() >= limit || self.scanned_record_count >= RECORDS_SCANNED_PER_PAGE_MAX
    }

    /// Adds the accounts opened before a timestamp. Returns `false` if the page fills up first.
    fn push_accounts_opened_before(&mut self, before: Timestamp) -> bool {
        loop {
            match self.accounts.as_slice().first() {
                Some(account) if account.timestamp < before => {
                    if self.is_full() {
                        return false;
                    }
                    let account = *account;
                    self.accounts.next();
                    self.last_account_timestamp = account.timestamp;
                    self.output.next.accounts_read += 1;
                    self.output.next.timestamp = account.timestamp;
                    self.scanned_record_count += 1;
                    if self.request.matches_account(&account) {
                        self.output.changes.push((self.output.next, Change::Opened(account)));
                    }
                }
                Some(_) => return true,
                None => return self.has_all_accounts,
            }
        }
    }

    /// Adds a journal record to the feed page. Returns `false` if the page fills up first.
    fn push_record(&mut self, number: u64, record: Transfer) -> bool {
        if record.flags.contains(TransferFlags::NON_MONEY) {
            return self.push_non_money_record_part(number, &record);
        }
        self.report_partial_record_as_gap();
        // The marker of a rejected id has the preceding transfer's timestamp, and the time of its command as user data.
        let rejected_at = if record.flags.contains(TransferFlags::BURNED) { record.user_data_64 } else { 0 };
        let after_record = Timestamp::new(rejected_at.max(record.timestamp.get()).saturating_add(1));
        if !self.push_accounts_opened_before(after_record) || self.is_full() {
            return false;
        }
        let next = &mut self.output.next;
        (next.records_read, next.timestamp) = (number + 1, record.timestamp);
        self.scanned_record_count += 1;
        if self.request.matches_record(&record) && !is_id_marker(&record) {
            self.output.changes.push((*next, record_to_change(record)));
        }
        true
    }

    /// Consumes one part of a non-money record, and adds the whole record to the page after its last part. Returns
    /// `false` if the page fills up before the record starts.
    fn push_non_money_record_part(&mut self, number: u64, record: &Transfer) -> bool {
        if !record.code.is_zero() {
            self.report_partial_record_as_gap();
            // The record has the preceding transfer's timestamp. The command's own timestamp determines which
            // accounts were open.
            let after_command = Timestamp::new(record.user_data_64.saturating_add(1));
            if !self.push_accounts_opened_before(after_command) || self.is_full() {
                return false;
            }
            self.non_money_record_start = self.output.next;
        }
        let next = &mut self.output.next;
        (next.records_read, next.timestamp) = (number + 1, record.timestamp);
        self.scanned_record_count += 1;
        match self.non_money_records.consume_record(record) {
            NonMoneyReadStep::Whole(non_money) if self.request.matches_non_money_record(&non_money) => {
                self.output.changes.push((self.output.next, Change::Applied(non_money)));
            }
            NonMoneyReadStep::Part | NonMoneyReadStep::Whole(_) => {}
            NonMoneyReadStep::Stray => self.report_orphan_parts_as_gap(number..number + 1),
        }
        true
    }

    /// Reports a partially read non-money record as a gap, because the rest of it is missing.
    fn report_partial_record_as_gap(&mut self) {
        if self.non_money_records.is_mid_record() {
            self.non_money_records.discard_partial();
            self.report_orphan_parts_as_gap(
                self.non_money_record_start.records_read..self.output.next.records_read,
            );
        }
    }

    /// Records a gap for parts of a non-money record whose other parts are missing.
    fn report_orphan_parts_as_gap(&mut self, missing: Range<u64>) {
        let records = RecordNumber::new(missing.start)..RecordNumber::new(missing.end);
        match self.output.gaps.last_mut() {
            Some(gap) if gap.records.end == records.start => gap.records.end = records.end,
            Some(gap) if gap.records.start == records.end => gap.records.start = records.start,
            _ => {
                let reason = Arc::from("they are part of a non-money record whose other parts are missing");
                self.output.gaps.push(Gap { records, reason });
            }
        }
    }

    /// Adds sealed records up to the start of the tail. Returns `false` if the page fills up first.
    fn push_sealed_records(&mut self, journal: &Journal, below: u64) -> bool {
        let mut expected = self.output.next.records_read;
        let mut reason: Option<Arc<str>> = None;
        for found in journal.records_from(RecordNumber::new(expected)) {
            match found {
                Ok(found) if found.number.get() >= below => break,
                Ok(found) => {
                    self.report_missing_records(expected..found.number.get(), reason.take());
                    if !self.push_record(found.number.get(), found.record) {
                        return false;
                    }
                    expected = found.number.get() + 1;
                }
                Err(error) => reason = reason.or_else(|| Some(error_message(&error))),
            }
        }
        if expected < below {
            self.report_missing_records(expected..below, reason);
            // The last record is missing, so the cursor takes the last account's timestamp instead.
            (self.output.next.records_read, self.output.next.timestamp) =
                (below, self.last_account_timestamp);
        }
        true
    }

    fn report_missing_records(&mut self, missing: Range<u64>, reason: Option<Arc<str>>) {
        if let Some(reason) = reason.filter(|_| !missing.is_empty()) {
            self.report_partial_record_as_gap();
            let records = RecordNumber::new(missing.start)..RecordNumber::new(missing.end);
            self.output.gaps.push(Gap { records, reason });
        }
    }
}

/// Builds a feed page from its in-memory part and the journal.
fn build_feed_page(
    journal: Option<&Journal>,
    tail_page: UnsealedFeedPart,
    request: &FeedRequest,
) -> LedgerResult<FeedPage> {
    let [accounts, records] = tail_page.account_and_record_counts;
    let from = request.from;
    if from.records_read > records || from.accounts_read > accounts {
        return Err(LedgerError::InvalidCursor(CursorError::BeyondEnd));
    }
    if !from.timestamp.is_zero() && tail_page.last_account_timestamp != Some(from.timestamp) {
        let last = record_number_before(&from);
        let sealed = || journal?.read_record(last?).ok().map(|record| record.timestamp);
        let is_mismatch = match tail_page.last_record_timestamp.or_else(sealed) {
            Some(timestamp) => timestamp != from.timestamp,
            // If the segment needed for this check is corrupt, trust the position.
            None => last.is_none(),
        };
        if is_mismatch {
            return Err(LedgerError::InvalidCursor(CursorError::DifferentPredecessor));
        }
    }
    let has_all_accounts = from.accounts_read + to_u64(tail_page.accounts.len()) == accounts;
    let mut page = FeedPageBuilder {
        request: *request,
        accounts: tail_page.accounts.into_iter(),
        last_account_timestamp: tail_page.last_account_timestamp.unwrap_or_default(),
        has_all_accounts,
        output: FeedPage { next: from, ..FeedPage::default() },
        scanned_record_count: 0,
        non_money_records: NonMoneyReader::default(),
        non_money_record_start: from,
    };
    let reached = match journal.filter(|_| from.records_read < tail_page.tail_start) {
        Some(journal) => page.push_sealed_records(journal, tail_page.tail_start),
        None => true,
    };
    let begin = page.output.next.records_read;
    let is_complete = reached
        && (begin..).zip(tail_page.tail_records).all(|(number, record)| page.push_record(number, record));
    if page.non_money_records.is_mid_record() {
        // The tail excerpt ended inside the record, so the next page starts with it.
        page.output.next = page.non_money_record_start;
    }
    let is_complete = is_complete
        && page.output.next.records_read == records
        && page.push_accounts_opened_before(Timestamp::MAX);
    let mut page = page.output;
    page.is_end = is_complete && page.next.accounts_read == accounts;
    Ok(page)
}

/// Returns the changes from a position onwards, oldest first.
///
/// # Errors
/// Returns [`LedgerError::Stopped`], or [`LedgerError::InvalidCursor`] if the position is from another ledger or
/// shard.
pub fn page(past: &impl HistorySource, request: &FeedRequest) -> LedgerResult<FeedPage> {
    let from = request.from;
    let tail_page = past.look(move |book| read_feed_tail(book, &from))?;
    build_feed_page(past.journal(), tail_page, request)
}
