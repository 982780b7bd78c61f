//! Searches for accounts and transfers by any combination of fields and ranges.
//!
//! A search for a single `user_data_128` or customer uses an index ([`lookup`](crate::lookup)). A search for
//! a single ledger, code or other client field skips the segments and blocks that cannot contain it. A search
//! by account walks that account's entries. Any other search scans every transfer in the period, or every
//! account.
//!
//! **Invariants.** A search returns the same results, in the same order, as a full scan. To paginate, repeat
//! it with the period cut at the last returned timestamp; timestamps are unique. Corrupt parts of history are
//! reported, and the rest is still returned.
//!
//! Limits: [`SEARCH_LIMIT_MAX`] results per search. Tested in `ledger/tests/history`.

use crate::cursor::Direction;
use crate::error::{LedgerResult, dedup_messages, error_message};
use crate::lookup::{accounts_of, customer_of, sealed_transfers};
use crate::past::HistorySource;
use crate::statement::{LINES_MAX, Period, StatementQuery, period_timestamp_range, statement};
use fen_book::clearing::{is_clearing, to_submitted_transfer};
use fen_book::home::home;
use fen_book::{
    Account, AccountFlags, AccountId, AccountSlot, Amount, Book, Code, LedgerCode, QueryFilter,
    TimeoutSeconds, Timestamp, Transfer, TransferFlags, TransferId,
};
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

/// The maximum number of results of one search.
pub const SEARCH_LIMIT_MAX: u32 = 8_189;

/// An inclusive range of a field's values. The default matches everything.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Bounds<T>(Option<RangeInclusive<T>>);

impl<T> Default for Bounds<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T> From<RangeInclusive<T>> for Bounds<T> {
    fn from(range: RangeInclusive<T>) -> Self {
        Self(Some(range))
    }
}

impl<T: PartialOrd + Copy> Bounds<T> {
    /// Matches only this value.
    pub fn only(value: T) -> Self {
        Self(Some(value..=value))
    }

    /// Converts the bounds to another type. The conversion must preserve order.
    #[must_use]
    pub fn map<U>(&self, convert: impl Fn(T) -> U) -> Bounds<U> {
        Bounds(self.0.as_ref().map(|bounds| convert(*bounds.start())..=convert(*bounds.end())))
    }

    /// Returns both ends, or `None` if unbounded.
    pub fn ends(&self) -> Option<(T, T)> {
        self.0.as_ref().map(|bounds| (*bounds.start(), *bounds.end()))
    }

    fn contains(&self, value: &T) -> bool {
        self.0.as_ref().is_none_or(|bounds| bounds.contains(value))
    }

    /// Returns the value if the bounds match exactly one.
    fn single_value(&self) -> Option<T> {
        let single = self.0.as_ref().filter(|bounds| bounds.start() == bounds.end());
        single.map(|bounds| *bounds.start())
    }
}

impl Bounds<Timestamp> {
    /// Returns the part of the bounds after a timestamp, in the direction of the search.
    #[must_use]
    pub fn after(&self, timestamp: Timestamp, direction: Direction) -> Self {
        let (min, max) = self.ends().unwrap_or((Timestamp::ZERO, Timestamp::MAX));
        match direction {
            Direction::OldestFirst => {
                (min.max(Timestamp::new(timestamp.get().saturating_add(1)))..=max).into()
            }
            Direction::NewestFirst => {
                (min..=max.min(Timestamp::new(timestamp.get().saturating_sub(1)))).into()
            }
        }
    }
}

/// The criteria of a transfer search. All must match.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TransferSearch {
    /// The transfer's id.
    pub id: Bounds<TransferId>,
    /// The debited account.
    pub debit_account_id: Option<AccountId>,
    /// The credited account.
    pub credit_account_id: Option<AccountId>,
    /// An account on either side.
    pub account_id: Option<AccountId>,
    /// The amount.
    pub amount: Bounds<Amount>,
    /// The pending transfer that it posts or voids.
    pub pending_id: Bounds<TransferId>,
    /// Client-defined data.
    pub user_data_128: Bounds<u128>,
    /// Client-defined data.
    pub user_data_64: Bounds<u64>,
    /// Client-defined data.
    pub user_data_32: Bounds<u32>,
    /// The timeout of a reservation.
    pub timeout: Bounds<TimeoutSeconds>,
    /// The currency or asset.
    pub ledger: Bounds<LedgerCode>,
    /// The transfer's code.
    pub code: Bounds<Code>,
    /// Flags that must be set.
    pub flags: TransferFlags,
    /// Flags that must not be set.
    pub flags_without: TransferFlags,
    /// The booking time.
    pub timestamp: Bounds<Timestamp>,
    /// The sort order.
    pub direction: Direction,
    /// The maximum number of results, capped at [`SEARCH_LIMIT_MAX`].
    pub limit: u32,
}

impl TransferSearch {
    /// Returns whether a transfer matches. A cross-shard transfer is returned by the payer's shard, and by
    /// the payee's shard if the search names the payee's account. The payer's record of a cross-shard reservation
    /// lacks the payee, so it matches any payee of the named payer, and the caller must check that.
    pub fn matches(&self, transfer: &Transfer) -> bool {
        let names_account = self.named_accounts().next().is_some();
        let is_hidden = if transfer.is_loan_posting() {
            transfer.is_reported_by_other_shard() && self.customer_account().is_none()
        } else {
            is_clearing(transfer.debit_account_id) && !names_account
        };
        if is_hidden {
            return false;
        }
        let transfer = &to_submitted_transfer(transfer);
        let sides = [transfer.debit_account_id, transfer.credit_account_id];
        let has_unknown_payee = self.debit_account_id.is_some() && is_clearing(sides[1]);
        transfer.is_money_transfer()
            && self.id.contains(&transfer.id)
            && self.debit_account_id.is_none_or(|id| id == sides[0])
            && self.credit_account_id.is_none_or(|id| id == sides[1] || has_unknown_payee)
            && self.account_id.is_none_or(|id| sides.contains(&id))
            && self.amount.contains(&transfer.amount)
            && self.pending_id.contains(&transfer.pending_id)
            && self.user_data_128.contains(&transfer.user_data_128)
            && self.user_data_64.contains(&transfer.user_data_64)
            && self.user_data_32.contains(&transfer.user_data_32)
            && self.timeout.contains(&transfer.timeout)
            && self.ledger.contains(&transfer.ledger)
            && self.code.contains(&transfer.code)
            && transfer.flags.contains(self.flags)
            && !transfer.flags.intersects(self.flags_without)
            && self.timestamp.contains(&transfer.timestamp)
    }

    /// Returns the first customer's account that the search names. Its entries include every match.
    pub fn customer_account(&self) -> Option<AccountId> {
        self.named_accounts().find(|account| home(*account).slot().is_some())
    }

    fn named_accounts(&self) -> impl Iterator<Item = AccountId> {
        [self.account_id, self.debit_account_id, self.credit_account_id].into_iter().flatten()
    }

    fn capped_limit(&self) -> u32 {
        self.limit.min(SEARCH_LIMIT_MAX)
    }

    fn has_reached_limit(&self, found: &[Transfer]) -> bool {
        found.len() >= usize::try_from(self.capped_limit()).unwrap_or(usize::MAX)
    }

    /// Returns the part of the search that segment zone maps and block columns can evaluate.
    fn segment_prefilter(&self) -> QueryFilter {
        let timestamps = self.timestamp_bounds();
        QueryFilter {
            user_data_128: self.user_data_128.single_value().unwrap_or_default(),
            user_data_64: self.user_data_64.single_value().unwrap_or_default(),
            user_data_32: self.user_data_32.single_value().unwrap_or_default(),
            ledger: self.ledger.single_value().map_or(0, LedgerCode::get),
            code: self.code.single_value().map_or(0, Code::get),
            timestamp_min: timestamps.0,
            timestamp_max: timestamps.1,
            limit: u32::MAX,
            reversed: self.direction.is_reversed(),
        }
    }

    fn timestamp_bounds(&self) -> (Timestamp, Timestamp) {
        let bounds = self.timestamp.0.as_ref();
        let highest = |timestamp: Timestamp| timestamp.min(fen_book::TIMESTAMP_MAX);
        bounds.map_or((Timestamp::ZERO, Timestamp::ZERO), |bounds| (*bounds.start(), highest(*bounds.end())))
    }

    /// Returns whether the search cannot match anything.
    fn matches_nothing(&self) -> bool {
        let empty =
            self.timestamp.0.as_ref().is_some_and(|bounds| bounds.is_empty() || bounds.end().is_zero());
        self.limit == 0 || empty
    }
}

/// The owners whose accounts are searched.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum AccountOwnerFilter {
    /// All accounts.
    #[default]
    Anyone,
    /// All accounts except the bank's own.
    Customers,
    /// The bank's own accounts, whose ids have an upper half of all ones.
    Bank,
}

/// The criteria of an account search. All must match.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AccountSearch {
    /// The kind of owner.
    pub holders: AccountOwnerFilter,
    /// The account's id.
    pub id: Bounds<AccountId>,
    /// The customer number.
    pub customer: Option<u64>,
    /// Pending debits.
    pub debits_pending: Bounds<Amount>,
    /// Posted debits.
    pub debits_posted: Bounds<Amount>,
    /// Pending credits.
    pub credits_pending: Bounds<Amount>,
    /// Posted credits.
    pub credits_posted: Bounds<Amount>,
    /// Client-defined data.
    pub user_data_128: Bounds<u128>,
    /// Client-defined data.
    pub user_data_64: Bounds<u64>,
    /// Client-defined data.
    pub user_data_32: Bounds<u32>,
    /// The currency or asset.
    pub ledger: Bounds<LedgerCode>,
    /// The account's code.
    pub code: Bounds<Code>,
    /// Flags that must be set.
    pub flags: AccountFlags,
    /// Flags that must not be set.
    pub flags_without: AccountFlags,
    /// The opening time.
    pub timestamp: Bounds<Timestamp>,
    /// The sort order.
    pub direction: Direction,
    /// The maximum number of results, capped at [`SEARCH_LIMIT_MAX`].
    pub limit: u32,
}

impl AccountSearch {
    /// Returns whether an account matches.
    pub fn matches(&self, account: &Account) -> bool {
        let matches_holder = match self.holders {
            AccountOwnerFilter::Anyone => true,
            AccountOwnerFilter::Customers => customer_of(account.id).is_some(),
            AccountOwnerFilter::Bank => customer_of(account.id).is_none(),
        };
        matches_holder
            && self.id.contains(&account.id)
            && self.customer.is_none_or(|customer| customer_of(account.id) == Some(customer))
            && self.matches_balances(account)
            && self.user_data_128.contains(&account.user_data_128)
            && self.user_data_64.contains(&account.user_data_64)
            && self.user_data_32.contains(&account.user_data_32)
            && self.ledger.contains(&account.ledger)
            && self.code.contains(&account.code)
            && account.flags.contains(self.flags)
            && !account.flags.intersects(self.flags_without)
            && self.timestamp.contains(&account.timestamp)
    }

    /// Returns whether the balances match. For the bank's own accounts, this must be evaluated on the sum of
    /// their per-shard parts.
    pub fn matches_balances(&self, account: &Account) -> bool {
        self.debits_pending.contains(&account.debits_pending)
            && self.debits_posted.contains(&account.debits_posted)
            && self.credits_pending.contains(&account.credits_pending)
            && self.credits_posted.contains(&account.credits_posted)
    }

    fn scan(&self, book: &Book) -> Vec<Account> {
        let limit = usize::try_from(self.limit.min(SEARCH_LIMIT_MAX)).unwrap_or(usize::MAX);
        let account_at = |slot: u32| {
            fen_book::accounts::account_without_internal_fields(
                &book.accounts().get_copy(AccountSlot::new(slot)),
            )
        };
        let is_match = |account: &Account| self.matches(account) && book.accounts().serves(account.id);
        let slots = self.slots_in_time_bounds(book);
        match self.direction {
            Direction::OldestFirst => slots.map(account_at).filter(is_match).take(limit).collect(),
            Direction::NewestFirst => slots.rev().map(account_at).filter(is_match).take(limit).collect(),
        }
    }

    /// Returns the slots of the accounts opened within the time bounds. Timestamps increase with the slot, so
    /// a page costs only the accounts that it scans.
    fn slots_in_time_bounds(&self, book: &Book) -> Range<u32> {
        let count = u32::try_from(book.accounts().len()).unwrap_or(u32::MAX);
        let timestamp = |slot: u32| book.accounts().get_copy(AccountSlot::new(slot)).timestamp;
        let first_where = |is_past: &dyn Fn(Timestamp) -> bool| {
            let (mut low, mut high) = (0, count);
            while low < high {
                let middle = low + (high - low) / 2;
                if is_past(timestamp(middle)) {
                    high = middle;
                } else {
                    low = middle + 1;
                }
            }
            low
        };
        let Some((min, max)) = self.timestamp.ends() else { return 0..count };
        let first = first_where(&|timestamp| timestamp >= min);
        first..first_where(&|timestamp| timestamp > max).max(first)
    }
}

fn scan_unsealed_transfers(book: &Book, search: &TransferSearch) -> Vec<Transfer> {
    let limit = usize::try_from(search.capped_limit()).unwrap_or(usize::MAX);
    let is_match = |record: &&Transfer| search.matches(record);
    let chunks = book.journal_tail().chunks();
    match search.direction {
        Direction::OldestFirst => {
            chunks.flat_map(|chunk| chunk.records.iter()).filter(is_match).take(limit).copied().collect()
        }
        Direction::NewestFirst => {
            let newest_first = chunks.rev().flat_map(|chunk| chunk.records.iter().rev());
            newest_first.filter(is_match).take(limit).copied().collect()
        }
    }
}

/// Converts a period to timestamp bounds. Searching by value date is not supported: value dates are treated
/// as booking dates.
///
/// # Errors
/// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped.
pub fn booking_timestamp_bounds(
    history: &impl HistorySource,
    period: Period,
) -> LedgerResult<Bounds<Timestamp>> {
    if period == Period::All {
        return Ok(Bounds::default());
    }
    let (first, end) = history.look(move |book| period_timestamp_range(&period.by_booking_date(), book))?;
    Ok((first..=end.map_or(Timestamp::MAX, |end| Timestamp::new(end.get().saturating_sub(1)))).into())
}

/// Returns the accounts that match a search, in the order they were opened.
///
/// # Errors
/// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped.
pub fn accounts(history: &impl HistorySource, search: &AccountSearch) -> LedgerResult<Vec<Account>> {
    if let Some(customer) = search.customer {
        let mut found = accounts_of(history, customer)?;
        found.retain(|account| search.matches(account));
        if search.direction.is_reversed() {
            found.reverse();
        }
        found.truncate(usize::try_from(search.limit.min(SEARCH_LIMIT_MAX)).unwrap_or(usize::MAX));
        return Ok(found);
    }
    let search = search.clone();
    history.look(move |book| search.scan(book))
}

/// The result of a transfer search.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FoundTransfers {
    /// The matching transfers, in the requested order.
    pub transfers: Vec<Transfer>,
    /// A message for each part of history that could not be read. Transfers may be missing as a result.
    pub faults: Vec<Arc<str>>,
}

/// Returns the transfers that match a search, in booking order.
///
/// # Errors
/// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped.
pub fn transfers(history: &impl HistorySource, search: &TransferSearch) -> LedgerResult<FoundTransfers> {
    if search.matches_nothing() {
        return Ok(FoundTransfers::default());
    }
    let account = search.customer_account().or_else(|| search.named_accounts().next());
    if let Some(account) = account {
        return search_account_entries(history, account, search);
    }
    let owned_search = search.clone();
    let (tail, below) =
        history.look(move |book| (scan_unsealed_transfers(book, &owned_search), book.tail_start()))?;
    let mut errors = Vec::new();
    let Some(journal) = history.journal() else {
        return Ok(FoundTransfers { transfers: tail, faults: errors });
    };
    let mut found = Vec::new();
    if search.direction.is_reversed() {
        found.extend(tail.iter().copied());
    }
    let mut sealed = sealed_transfers(journal, history.lookup(), &search.segment_prefilter(), below);
    while !search.has_reached_limit(&found) {
        match sealed.next() {
            Some(Ok(next)) if search.matches(&next.record) => found.push(next.record),
            Some(Ok(_)) => {}
            Some(Err(error)) => errors.push(error_message(&error)),
            None => break,
        }
    }
    if !search.direction.is_reversed() {
        found.extend(tail);
    }
    found.truncate(usize::try_from(search.capped_limit()).unwrap_or(usize::MAX));
    Ok(FoundTransfers { transfers: found, faults: dedup_messages(errors) })
}

/// Returns the entries of one account that match a search.
fn search_account_entries(
    history: &impl HistorySource,
    account_id: AccountId,
    search: &TransferSearch,
) -> LedgerResult<FoundTransfers> {
    let (min, max) = search.timestamp_bounds();
    let (direction, limit) = (search.direction, LINES_MAX);
    let period = Period::Stamps { min, max };
    let mut request = StatementQuery { account_id, period, direction, after: None, limit };
    let (mut found, mut errors) = (Vec::new(), Vec::new());
    while let Some(page) = statement(history, &request)? {
        errors.extend(page.faults);
        found.extend(page.lines.iter().map(|line| line.transfer).filter(|record| search.matches(record)));
        request.after = page.next.filter(|_| !search.has_reached_limit(&found));
        if request.after.is_none() {
            break;
        }
    }
    found.truncate(usize::try_from(search.capped_limit()).unwrap_or(usize::MAX));
    Ok(FoundTransfers { transfers: found, faults: dedup_messages(errors) })
}
