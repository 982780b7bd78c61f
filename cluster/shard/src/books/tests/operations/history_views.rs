//! Checks that all views of history agree: an account's balance, its statements by booking date and by value
//! date, the change feed, the export, and the trial balance on which the general ledger is based.

use super::*;
use fen_book::{Account, BusinessDate};
use fen_ledger::export::{self, ExportPageRequest, ExportRequest, RecordKind};
use fen_ledger::feed::{self, Change, FeedRequest};
use fen_ledger::past::HistorySource;
use fen_ledger::reports::{accounts, trial_balance_as_of};
use fen_ledger::statement::statement;
use fen_ledger::{Direction, LedgerResult, Period, StatementQuery};
use fen_terms::Day;
use std::collections::BTreeMap;

/// A shard's ledger, queried between two commands.
struct ShardHistory<'a>(&'a ShardLedger);

impl HistorySource for ShardHistory<'_> {
    fn look<T: Send + 'static>(
        &self,
        look: impl FnOnce(&fen_book::Book) -> T + Send + 'static,
    ) -> LedgerResult<T> {
        Ok(look(self.0.shard().book()))
    }

    fn journal(&self) -> Option<&Journal> {
        Some(self.0.shard().journal())
    }
}

fn parse_business_date(day: &str) -> BusinessDate {
    BusinessDate::new(Day::parse(day).unwrap().number())
}

/// Returns credits minus debits.
fn net_balance(account: &Account) -> i128 {
    amount_to_i128(account.credits_posted) - amount_to_i128(account.debits_posted)
}

fn amount_to_i128(amount: Amount) -> i128 {
    i128::try_from(amount.get()).unwrap()
}

/// Returns the amount that a record moves, or zero.
fn moved_amount(record: &Transfer) -> i128 {
    match RecordKind::of(record) {
        RecordKind::Posted | RecordKind::PostPending => amount_to_i128(record.amount),
        RecordKind::Pending | RecordKind::VoidPending | RecordKind::Expired => 0,
    }
}

/// Checks everything that a shard reports against its balances, including the statements of the given
/// customers.
pub(super) fn check_history_views(books: &ShardLedger, customers: &[AccountId], cell: &str) {
    let book = books.shard().book();
    let feed_totals = feed_movements(books);
    for account in accounts(book) {
        assert_eq!(
            feed_totals.get(&account.id).copied().unwrap_or(0),
            net_balance(&account),
            "{cell}: the change feed differs from the balance of account {}",
            account.id
        );
    }
    for id in customers.iter().filter(|id| book.accounts().serves(**id)) {
        let Some(account) = book.account(*id) else { continue };
        let [first, before, after, last] =
            ["1970-01-01", "2025-12-31", "2026-01-01", "2090-01-01"].map(parse_business_date);
        for is_by_value in [false, true] {
            let period = |first, last| {
                if is_by_value { Period::Valued { first, last } } else { Period::Booked { first, last } }
            };
            let label =
                format!("{cell}: the statement of {id} by {}", if is_by_value { "value" } else { "booking" });
            let earlier = period_balances(books, *id, period(first, before), &label);
            let later = period_balances(books, *id, period(after, last), &label);
            assert_eq!((earlier.0, earlier.1, later.1), (0, later.0, net_balance(&account)), "{label}");
        }
    }
}

/// Returns an account's opening and closing balances for a period, and checks that its entries make up the
/// difference.
fn period_balances(books: &ShardLedger, account_id: AccountId, period: Period, label: &str) -> (i128, i128) {
    let request =
        StatementQuery { account_id, period, direction: Direction::OldestFirst, after: None, limit: 1_000 };
    let found = statement(&ShardHistory(books), &request).unwrap().unwrap();
    let [opening, closing] = [found.opening, found.closing]
        .map(|balances| balances.unwrap())
        .map(|balances| amount_to_i128(balances.credits_posted) - amount_to_i128(balances.debits_posted));
    let entry = |line: &fen_ledger::StatementLine| {
        let is_debit = line.transfer.debit_account_id == account_id;
        if is_debit { -moved_amount(&line.transfer) } else { moved_amount(&line.transfer) }
    };
    assert_eq!(opening + found.lines.iter().map(entry).sum::<i128>(), closing, "{label}");
    (opening, closing)
}

/// Returns each account's net movement according to the change feed. Also checks that the export has the same
/// records and that the trial balance of a closed day matches the amounts booked by then.
fn feed_movements(books: &ShardLedger) -> BTreeMap<AccountId, i128> {
    let history = ShardHistory(books);
    let page = feed::page(&history, &FeedRequest::default()).unwrap();
    assert!(page.is_end && page.gaps.is_empty());
    let records = page.changes.into_iter().filter_map(|(_, change)| match change {
        Change::Transfer(record) | Change::Expired(record) => Some(record),
        Change::Opened(_) | Change::Burned(_) | Change::Applied(_) => None,
    });
    let records: Vec<Transfer> = records.collect();
    let request = ExportPageRequest { lines_max: export::LINES_MAX, ..ExportPageRequest::default() };
    let exported = export::page(&history, &ExportRequest::default(), request).unwrap();
    assert_eq!(exported.lines.iter().map(|line| line.record).collect::<Vec<_>>(), records);
    let mut sums = BTreeMap::new();
    let mut booked_total = 0;
    for line in &exported.lines {
        let amount = moved_amount(&line.record);
        *sums.entry(line.record.debit_account_id).or_default() -= amount;
        *sums.entry(line.record.credit_account_id).or_default() += amount;
        booked_total += if line.booked_on <= parse_business_date("2026-01-20") { amount } else { 0 };
    }
    let balance = trial_balance_as_of(&history, parse_business_date("2026-01-20")).unwrap();
    let debits = balance.iter().map(|line| i128::try_from(line.debits.get().unwrap()).unwrap());
    assert_eq!(debits.sum::<i128>(), booked_total, "the trial balance of a closed day");
    sums
}
