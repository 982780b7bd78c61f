//! Reconciles another bank's statement with our account at that bank (a nostro account).
//!
//! The account is our asset, so the other bank's credits are our debits. Entries are matched in two rounds:
//!
//! 1. by reference: the statement quotes the id or reference of our transfer, and the amounts are equal;
//! 2. by amount, in date order, within a maximum number of days of each other.
//!
//! Batch entries that are still unmatched are then split into their individual payments and matched again.
//!
//! **Invariants.** An entry is matched at most once, and only with an entry of the same amount. The unmatched
//! entries on both sides, together with any earlier difference, therefore explain the difference between the
//! balances exactly.

use crate::balances::{changes_posted_balances, opening_and_closing_balances, posted_debits_and_credits};
use crate::bank_statement::{BankStatement, BankStatementEntry, last_balance};
use crate::error::AccountingError;
use crate::sum::{DebitsAndCredits, PostingSide};
use fen_book::{AccountId, BusinessDate, Transfer};
use fen_connection::Connection;
use fen_ledger::statement::LINES_MAX;
use fen_ledger::{Direction, Period, StatementQuery};
use fen_messages::message;
use fen_terms::Day;
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

/// An entry in our ledger.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LedgerEntry {
    /// The business date on which it was booked.
    pub booked_on: Day,
    /// The effect on the account, in minor units. Positive is a debit, because the account is our asset.
    pub amount: i128,
    /// The transfer.
    pub transfer: Transfer,
}

/// The result of a reconciliation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reconciliation {
    /// The first and last day that the statements cover.
    pub period: (Day, Day),
    /// The number of matched entries.
    pub matched_count: usize,
    /// Entries that appear only in the other bank's statements.
    pub only_in_statements: Vec<BankStatementEntry>,
    /// Entries that appear only in our ledger.
    pub only_in_ledger: Vec<LedgerEntry>,
    /// The total of matched entries that we booked after the last day, and that our balance therefore
    /// excludes.
    pub amount_booked_after_period: i128,
    /// Our balance at the end of the last day.
    pub our_balance: i128,
    /// The other bank's balance, if the statements report it.
    pub their_balance: Option<i128>,
}

impl Reconciliation {
    /// Returns the difference carried forward from earlier periods: the part that no unmatched entry of this
    /// period explains.
    pub fn carried_forward(&self) -> Option<i128> {
        let theirs: i128 = self.only_in_statements.iter().map(|entry| entry.amount).sum();
        let ours: i128 = self.only_in_ledger.iter().map(|entry| entry.amount).sum();
        let ours = self.our_balance + self.amount_booked_after_period - ours;
        self.their_balance.map(|balance| ours - (balance - theirs))
    }

    /// Returns whether everything is reconciled.
    pub fn is_reconciled(&self) -> bool {
        self.only_in_statements.is_empty()
            && self.only_in_ledger.is_empty()
            && self.carried_forward().unwrap_or(0) == 0
    }
}

/// Reconciles the statements of one account with our entries. Matching entries may be up to `tolerance_days`
/// days from each other.
///
/// # Errors
/// May return any [`AccountingError`].
pub fn reconcile(
    books: &dyn Connection,
    account: AccountId,
    statements: &[BankStatement],
    tolerance_days: u16,
) -> Result<Reconciliation, AccountingError> {
    let empty_error = || {
        AccountingError::rejected(
            message!("error-statements-contain-no-entries-and-no-balances"),
            message!("error-download-statements-again"),
        )
    };
    let balances = |statement: &BankStatement| {
        [statement.opening_balance, statement.closing_balance].into_iter().flatten().map(|(day, _)| day)
    };
    let entry_dates =
        statements.iter().flat_map(|statement| statement.entries.iter().map(|entry| entry.booked_on));
    let closing = last_balance(statements);
    // An opening balance may be dated the previous day, so its date is used only if there is no other.
    let mut days: Vec<Day> = entry_dates.chain(closing.map(|(day, _)| day)).collect();
    if days.is_empty() {
        days.extend(statements.iter().flat_map(balances));
    }
    let (first, last) = days.iter().min().copied().zip(days.iter().max().copied()).ok_or_else(empty_error)?;
    let margin = i64::from(tolerance_days);
    let search_range = (first.plus_days(-margin).unwrap_or(first), last.plus_days(margin).unwrap_or(last));
    let ours = read_ledger_entries(books, account, search_range)?;
    // Zero-amount entries, which banks use for notices, have no counterpart.
    let all = statements.iter().flat_map(|statement| &statement.entries);
    let mut theirs: Vec<&BankStatementEntry> = all.filter(|entry| entry.amount != 0).collect();
    let (mut our_unmatched, mut their_unmatched) = find_unmatched(&ours, &theirs, i32::from(tolerance_days));
    if their_unmatched.iter().any(|index| !theirs[*index].batched_payments.is_empty()) {
        theirs = split_unmatched_batch_entries(&theirs, &their_unmatched);
        (our_unmatched, their_unmatched) = find_unmatched(&ours, &theirs, i32::from(tolerance_days));
    }
    let is_in_period = |entry: &&LedgerEntry| first <= entry.booked_on && entry.booked_on <= last;
    let only_in_ledger: Vec<LedgerEntry> =
        our_unmatched.iter().map(|index| &ours[*index]).filter(is_in_period).copied().collect();
    let only_in_statements: Vec<BankStatementEntry> =
        their_unmatched.iter().map(|index| theirs[*index].clone()).collect();
    let still_unmatched: HashSet<usize> = our_unmatched.into_iter().collect();
    let later = ours
        .iter()
        .enumerate()
        .filter(|(index, entry)| entry.booked_on > last && !still_unmatched.contains(index));
    let amount_booked_after_period = later.map(|(_, entry)| entry.amount).sum();
    Ok(Reconciliation {
        period: (first, last),
        matched_count: theirs.len() - only_in_statements.len(),
        only_in_statements,
        only_in_ledger,
        amount_booked_after_period,
        our_balance: signed_net_balance(posted_debits_and_credits(
            &opening_and_closing_balances(books, account, None, BusinessDate::from(last))?.1,
        ))?,
        their_balance: closing.map(|(_, balance)| balance),
    })
}

fn signed_net_balance(sum: DebitsAndCredits) -> Result<i128, AccountingError> {
    let (side, amount) = sum.net_balance();
    let amount = amount.get().and_then(|amount| i128::try_from(amount).ok());
    let amount = amount.ok_or_else(|| {
        AccountingError::rejected("a balance is too large for an amount", "specify a nostro account")
    })?;
    Ok(if side == PostingSide::Debit { amount } else { -amount })
}

/// Returns our entries for a range of days, oldest first.
fn read_ledger_entries(
    books: &dyn Connection,
    account: AccountId,
    (first, last): (Day, Day),
) -> Result<Vec<LedgerEntry>, AccountingError> {
    let request = StatementQuery {
        account_id: account,
        period: Period::Booked { first: BusinessDate::from(first), last: BusinessDate::from(last) },
        direction: Direction::OldestFirst,
        after: None,
        limit: LINES_MAX,
    };
    let (mut entries, mut after) = (Vec::new(), None);
    loop {
        let Some((page, next)) = books.statement(request, after)? else {
            let message = message!("error-account-does-not-exist", account = account.get());
            return Err(AccountingError::rejected(
                message,
                message!("error-fen-search-accounts-lists-accounts"),
            ));
        };
        if !page.faults.is_empty() {
            let errors: Vec<&str> = page.faults.iter().map(AsRef::as_ref).collect();
            return Err(AccountingError::Corrupt(errors.join("; ")));
        }
        for line in page.lines.iter().filter(|line| changes_posted_balances(&line.transfer)) {
            let amount = line.transfer.amount;
            let zero = fen_book::Amount::ZERO;
            let is_debit = line.transfer.debit_account_id == account;
            let sum = if is_debit {
                DebitsAndCredits::from_amounts(amount, zero)
            } else {
                DebitsAndCredits::from_amounts(zero, amount)
            };
            let booked_on = line.booked_on.day().unwrap_or(Day::MAX);
            entries.push(LedgerEntry {
                booked_on,
                amount: signed_net_balance(sum)?,
                transfer: line.transfer,
            });
        }
        after = next;
        if after.is_none() {
            return Ok(entries);
        }
    }
}

/// Replaces unmatched batch entries with their parts: a sum that the other bank booked once may be several
/// transfers here.
fn split_unmatched_batch_entries<'e>(
    theirs: &[&'e BankStatementEntry],
    unmatched_indexes: &[usize],
) -> Vec<&'e BankStatementEntry> {
    let unmatched_indexes: HashSet<usize> = unmatched_indexes.iter().copied().collect();
    let split = |(index, entry): (usize, &&'e BankStatementEntry)| -> Vec<&'e BankStatementEntry> {
        let has_parts = unmatched_indexes.contains(&index) && !entry.batched_payments.is_empty();
        if has_parts { entry.batched_payments.iter().collect() } else { vec![*entry] }
    };
    theirs.iter().enumerate().flat_map(split).collect()
}

/// Returns the indexes of the unmatched entries: ours, then theirs.
fn find_unmatched(
    ours: &[LedgerEntry],
    theirs: &[&BankStatementEntry],
    tolerance_days: i32,
) -> (Vec<usize>, Vec<usize>) {
    let mut by_reference: HashMap<(u128, i128), Vec<usize>> = HashMap::new();
    for (index, entry) in ours.iter().enumerate().rev() {
        let Transfer { id, user_data_128, .. } = entry.transfer;
        for reference in [id.get(), user_data_128].into_iter().filter(|reference| *reference != 0) {
            by_reference.entry((reference, entry.amount)).or_default().push(index);
        }
    }
    let mut matched_ours = HashSet::new();
    let mut remaining: Vec<usize> = Vec::new();
    for (index, entry) in theirs.iter().enumerate() {
        let references = entry.references.iter().filter_map(|text| fen_payments::values::parse_id(text));
        let found = references.into_iter().find_map(|reference| {
            let indexes = by_reference.get(&(reference, entry.amount))?;
            indexes.iter().rev().find(|index| !matched_ours.contains(*index)).copied()
        });
        if let Some(found) = found {
            matched_ours.insert(found);
        } else {
            remaining.push(index);
        }
    }
    // Match by amount with both sides in date order. Each line takes the first transfer within the tolerance,
    // which minimises the number of unmatched entries.
    let mut by_amount: BTreeMap<i128, VecDeque<usize>> = BTreeMap::new();
    for (index, entry) in ours.iter().enumerate().filter(|(index, _)| !matched_ours.contains(index)) {
        by_amount.entry(entry.amount).or_default().push_back(index);
    }
    remaining.sort_by_key(|index| theirs[*index].booked_on);
    let mut found = HashSet::new();
    for index in &remaining {
        let Some(candidates) = by_amount.get_mut(&theirs[*index].amount) else { continue };
        while let Some(our_index) = candidates.front().copied() {
            let days = ours[our_index].booked_on.days_until(theirs[*index].booked_on);
            if days < -tolerance_days {
                break;
            }
            // A transfer that is too old for this line is too old for all later lines.
            candidates.pop_front();
            if days <= tolerance_days {
                matched_ours.insert(our_index);
                found.insert(*index);
                break;
            }
        }
    }
    remaining.retain(|index| !found.contains(index));
    ((0..ours.len()).filter(|index| !matched_ours.contains(index)).collect(), remaining)
}
