//! Searches: accounts and transfers by every field and every range of it, combined.
//!
//! What asks for one `user_data_128` or one customer asks an index ([`lookup`](crate::lookup)); what asks for one value
//! of a ledger, a code or another field of the client's passes by the segments and blocks that cannot have it; what names
//! an account walks its entries; all else looks at every transfer of the period, or every account.
//!
//! **Invariants.** A search tells what a look at every record would tell, in the same order. To go on, ask again with
//! the period cut at the last stamp told: stamps are unique. A damaged piece is named, and the rest is told.
//!
//! Limits: [`FOUND_MAX`] found at once. Tested in `ledger/tests/history`.

use crate::cursor::Direction;
use crate::error::{LedgerResult, dedup_messages, error_message};
use crate::lookup::{accounts_of, customer_of, sealed_transfers};
use crate::past::Past;
use crate::statement::{LINES_MAX, Period, StatementQuery, timestamps, statement};
use fen_book::clearing::as_submitted;
use fen_book::{
    Account, AccountFlags, AccountId, AccountSlot, Amount, Book, Code, LedgerCode, QueryFilter, Timestamp,
    TimeoutSeconds, Transfer, TransferFlags, TransferId,
};
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

/// The most that one search tells.
pub const FOUND_MAX: u32 = 8_189;

/// A range of a field's values, both ends inclusive; the default is no test.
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
    /// This value alone.
    pub fn only(value: T) -> Self {
        Self(Some(value..=value))
    }

    /// The same bounds of another kind of value, which must rise as this one does.
    #[must_use]
    pub fn map<U>(&self, convert: impl Fn(T) -> U) -> Bounds<U> {
        Bounds(self.0.as_ref().map(|bounds| convert(*bounds.start())..=convert(*bounds.end())))
    }

    /// Both ends; nothing where there is no test.
    pub fn ends(&self) -> Option<(T, T)> {
        self.0.as_ref().map(|bounds| (*bounds.start(), *bounds.end()))
    }

    fn contains(&self, value: &T) -> bool {
        self.0.as_ref().is_none_or(|bounds| bounds.contains(value))
    }

    /// The one value that the bounds leave, if they leave one.
    fn single(&self) -> Option<T> {
        let single = self.0.as_ref().filter(|bounds| bounds.start() == bounds.end());
        single.map(|bounds| *bounds.start())
    }
}

impl Bounds<Timestamp> {
    /// What is left of them behind a stamp, in the direction of a search.
    #[must_use]
    pub fn behind(&self, timestamp: Timestamp, direction: Direction) -> Self {
        let (min, max) = self.ends().unwrap_or((Timestamp::ZERO, Timestamp::MAX));
        match direction {
            Direction::OldestFirst => (min.max(Timestamp::new(timestamp.get().saturating_add(1)))..=max).into(),
            Direction::NewestFirst => (min..=max.min(Timestamp::new(timestamp.get().saturating_sub(1)))).into(),
        }
    }
}

/// Which transfers are searched for; all tests must hold.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TransferSearch {
    /// Who it is.
    pub id: Bounds<TransferId>,
    /// The debited account.
    pub debit_account_id: Option<AccountId>,
    /// The credited account.
    pub credit_account_id: Option<AccountId>,
    /// The account on either side.
    pub account_id: Option<AccountId>,
    /// How much.
    pub amount: Bounds<Amount>,
    /// What it posts or voids.
    pub pending_id: Bounds<TransferId>,
    /// The client's own.
    pub user_data_128: Bounds<u128>,
    /// The client's own.
    pub user_data_64: Bounds<u64>,
    /// The client's own.
    pub user_data_32: Bounds<u32>,
    /// How long it reserves.
    pub timeout: Bounds<TimeoutSeconds>,
    /// Currency or asset.
    pub ledger: Bounds<LedgerCode>,
    /// The transfer's code.
    pub code: Bounds<Code>,
    /// Flags that it must have.
    pub flags: TransferFlags,
    /// Flags that it must not have.
    pub flags_without: TransferFlags,
    /// When it was booked.
    pub timestamp: Bounds<Timestamp>,
    /// Which come first.
    pub direction: Direction,
    /// At most so many, and at most [`FOUND_MAX`].
    pub limit: u32,
}

impl TransferSearch {
    /// Whether a transfer is searched for. One between shards is told by its payer's, and by its payee's where his account is asked for.
    pub fn finds(&self, transfer: &Transfer) -> bool {
        let names_account = self.account_id.or(self.debit_account_id).or(self.credit_account_id).is_some();
        if transfer.flags.contains(TransferFlags::FROM_ELSEWHERE) && !names_account {
            return false;
        }
        let transfer = &as_submitted(transfer);
        let sides = [transfer.debit_account_id, transfer.credit_account_id];
        transfer.is_transfer()
            && self.id.contains(&transfer.id)
            && self.debit_account_id.is_none_or(|id| id == sides[0])
            && self.credit_account_id.is_none_or(|id| id == sides[1])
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

    fn limit(&self) -> u32 {
        self.limit.min(FOUND_MAX)
    }

    fn is_full(&self, found: &[Transfer]) -> bool {
        found.len() >= usize::try_from(self.limit()).unwrap_or(usize::MAX)
    }

    /// What of the search the segments' zones and the blocks' columns can answer.
    fn coarse_filter(&self) -> QueryFilter {
        let timestamps = self.timestamps();
        QueryFilter {
            user_data_128: self.user_data_128.single().unwrap_or_default(),
            user_data_64: self.user_data_64.single().unwrap_or_default(),
            user_data_32: self.user_data_32.single().unwrap_or_default(),
            ledger: self.ledger.single().map_or(0, LedgerCode::get),
            code: self.code.single().map_or(0, Code::get),
            timestamp_min: timestamps.0,
            timestamp_max: timestamps.1,
            limit: u32::MAX,
            reversed: self.direction.is_reversed(),
        }
    }

    fn timestamps(&self) -> (Timestamp, Timestamp) {
        let bounds = self.timestamp.0.as_ref();
        let highest = |timestamp: Timestamp| timestamp.min(fen_book::TIMESTAMP_MAX);
        bounds.map_or((Timestamp::ZERO, Timestamp::ZERO), |bounds| (*bounds.start(), highest(*bounds.end())))
    }

    /// Nothing can be found.
    fn is_empty(&self) -> bool {
        let empty =
            self.timestamp.0.as_ref().is_some_and(|bounds| bounds.is_empty() || bounds.end().is_zero());
        self.limit == 0 || empty
    }
}

/// Whose accounts are searched for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Holders {
    /// All.
    #[default]
    Anyone,
    /// Not the bank's own.
    Customers,
    /// The bank's own, whose ids have an upper half of all ones.
    Bank,
}

/// Which accounts are searched for; all tests must hold.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AccountSearch {
    /// Whose they are.
    pub holders: Holders,
    /// Who it is.
    pub id: Bounds<AccountId>,
    /// Whose it is.
    pub customer: Option<u64>,
    /// Reserved debits.
    pub debits_pending: Bounds<Amount>,
    /// Posted debits.
    pub debits_posted: Bounds<Amount>,
    /// Reserved credits.
    pub credits_pending: Bounds<Amount>,
    /// Posted credits.
    pub credits_posted: Bounds<Amount>,
    /// The client's own.
    pub user_data_128: Bounds<u128>,
    /// The client's own.
    pub user_data_64: Bounds<u64>,
    /// The client's own.
    pub user_data_32: Bounds<u32>,
    /// Currency or asset.
    pub ledger: Bounds<LedgerCode>,
    /// The account's code.
    pub code: Bounds<Code>,
    /// Flags that it must have.
    pub flags: AccountFlags,
    /// Flags that it must not have.
    pub flags_without: AccountFlags,
    /// When it was opened.
    pub timestamp: Bounds<Timestamp>,
    /// Which come first.
    pub direction: Direction,
    /// At most so many, and at most [`FOUND_MAX`].
    pub limit: u32,
}

impl AccountSearch {
    /// Whether an account is searched for.
    pub fn finds(&self, account: &Account) -> bool {
        let matches_holder = match self.holders {
            Holders::Anyone => true,
            Holders::Customers => customer_of(account.id).is_some(),
            Holders::Bank => customer_of(account.id).is_none(),
        };
        matches_holder
            && self.id.contains(&account.id)
            && self.customer.is_none_or(|customer| customer_of(account.id) == Some(customer))
            && self.finds_balances(account)
            && self.user_data_128.contains(&account.user_data_128)
            && self.user_data_64.contains(&account.user_data_64)
            && self.user_data_32.contains(&account.user_data_32)
            && self.ledger.contains(&account.ledger)
            && self.code.contains(&account.code)
            && account.flags.contains(self.flags)
            && !account.flags.intersects(self.flags_without)
            && self.timestamp.contains(&account.timestamp)
    }

    /// Whether the balances are as asked for: what of one of the bank's own accounts only the sum of its parts can tell.
    pub fn finds_balances(&self, account: &Account) -> bool {
        self.debits_pending.contains(&account.debits_pending)
            && self.debits_posted.contains(&account.debits_posted)
            && self.credits_pending.contains(&account.credits_pending)
            && self.credits_posted.contains(&account.credits_posted)
    }

    fn scan(&self, book: &Book) -> Vec<Account> {
        let limit = usize::try_from(self.limit.min(FOUND_MAX)).unwrap_or(usize::MAX);
        let account_at = |slot: u32| fen_book::accounts::shown(book.accounts().get(AccountSlot::new(slot)));
        let is_match = |account: &Account| self.finds(account) && book.accounts().serves(account.id);
        let slots = self.slots(book);
        match self.direction {
            Direction::OldestFirst => slots.map(account_at).filter(is_match).take(limit).collect(),
            Direction::NewestFirst => slots.rev().map(account_at).filter(is_match).take(limit).collect(),
        }
    }

    /// The slots of the accounts that were opened in time: their stamps rise, so a page costs what it looks at.
    fn slots(&self, book: &Book) -> Range<u32> {
        let count = u32::try_from(book.accounts().len()).unwrap_or(u32::MAX);
        let timestamp = |slot: u32| book.accounts().get(AccountSlot::new(slot)).timestamp;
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

fn scan_tail(book: &Book, search: &TransferSearch) -> Vec<Transfer> {
    let limit = usize::try_from(search.limit()).unwrap_or(usize::MAX);
    let is_match = |record: &&Transfer| search.finds(record);
    let chunks = book.tail().chunks();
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

/// The stamps of a period, as bounds of a search. By value dates nothing is searched: they count as days of booking.
///
/// # Errors
/// [`crate::Fault::Stopped`].
pub fn booked_in(history: &impl Past, period: Period) -> LedgerResult<Bounds<Timestamp>> {
    let period = match period {
        Period::All => return Ok(Bounds::default()),
        Period::Valued { first, last } => Period::Booked { first, last },
        Period::Stamps { .. } | Period::Booked { .. } => period,
    };
    let (first, end) = history.look(move |book| timestamps(&period, book))?;
    Ok((first..=end.map_or(Timestamp::MAX, |end| Timestamp::new(end.get().saturating_sub(1)))).into())
}

/// The accounts that a search finds, in the order of their opening.
///
/// # Errors
/// [`crate::Fault::Stopped`].
pub fn accounts(history: &impl Past, search: &AccountSearch) -> LedgerResult<Vec<Account>> {
    if let Some(customer) = search.customer {
        let mut found = accounts_of(history, customer)?;
        found.retain(|account| search.finds(account));
        if search.direction.is_reversed() {
            found.reverse();
        }
        found.truncate(usize::try_from(search.limit.min(FOUND_MAX)).unwrap_or(usize::MAX));
        return Ok(found);
    }
    let search = search.clone();
    history.look(move |book| search.scan(book))
}

/// What a search of transfers comes to.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FoundTransfers {
    /// In the order that was asked for.
    pub transfers: Vec<Transfer>,
    /// Each piece of history that could not be read, in words; transfers may be missing for it.
    pub faults: Vec<Arc<str>>,
}

/// The transfers that a search finds, in the order of booking.
///
/// # Errors
/// [`crate::Fault::Stopped`].
pub fn transfers(history: &impl Past, search: &TransferSearch) -> LedgerResult<FoundTransfers> {
    if search.is_empty() {
        return Ok(FoundTransfers::default());
    }
    let account = search.account_id.or(search.debit_account_id).or(search.credit_account_id);
    if let Some(account) = account {
        return entries(history, account, search);
    }
    let owned_search = search.clone();
    let (tail, below) = history.look(move |book| (scan_tail(book, &owned_search), book.tail_start()))?;
    let mut errors = Vec::new();
    let Some(journal) = history.journal() else { return Ok(FoundTransfers { transfers: tail, faults: errors }) };
    let mut found = Vec::new();
    if search.direction.is_reversed() {
        found.extend(tail.iter().copied());
    }
    let mut sealed = sealed_transfers(journal, history.lookup(), &search.coarse_filter(), below);
    while !search.is_full(&found) {
        match sealed.next() {
            Some(Ok(next)) if search.finds(&next.record) => found.push(next.record),
            Some(Ok(_)) => {}
            Some(Err(error)) => errors.push(error_message(&error)),
            None => break,
        }
    }
    if !search.direction.is_reversed() {
        found.extend(tail);
    }
    found.truncate(usize::try_from(search.limit()).unwrap_or(usize::MAX));
    Ok(FoundTransfers { transfers: found, faults: dedup_messages(errors) })
}

/// The entries of an account that a search finds.
fn entries(history: &impl Past, account_id: AccountId, search: &TransferSearch) -> LedgerResult<FoundTransfers> {
    let (min, max) = search.timestamps();
    let (direction, limit) = (search.direction, LINES_MAX);
    let period = Period::Stamps { min, max };
    let mut request = StatementQuery { account_id, period, direction, after: None, limit };
    let (mut found, mut errors) = (Vec::new(), Vec::new());
    while let Some(page) = statement(history, &request)? {
        errors.extend(page.faults);
        found.extend(page.lines.iter().map(|line| line.transfer).filter(|record| search.finds(record)));
        request.after = page.next.filter(|_| !search.is_full(&found));
        if request.after.is_none() {
            break;
        }
    }
    found.truncate(usize::try_from(search.limit()).unwrap_or(usize::MAX));
    Ok(FoundTransfers { transfers: found, faults: dedup_messages(errors) })
}
