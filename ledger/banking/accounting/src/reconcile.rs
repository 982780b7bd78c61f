//! Does another bank's statement agree with our account there (a nostro account)?
//!
//! What the other bank credits, we debit: the account is an asset of ours. Entries are matched in two rounds:
//!
//! 1. by reference: the other bank tells the id, or the reference, of our transfer, and the amount is the same;
//! 2. by amount, in the order of their days, at most so many days apart.
//!
//! What is open then and sums up several payments is matched once more payment by payment.
//!
//! **Invariants.** An entry is matched once, and only with one of the same amount. So what is open on either side is exactly what
//! both balances differ by, and what they differed by before.

use crate::bank_statement::{BankEntry, BankStatement, last_balance};
use crate::days::date;
use crate::fault::AccountingFault;
use crate::held::{ends, moves, posted};
use crate::sum::{DebitsAndCredits, PostingSide};
use fen_book::{AccountId, Transfer};
use fen_connection::Connection;
use fen_ledger::statement::LINES_MAX;
use fen_ledger::{Direction, Period, StatementAsked};
use fen_terms::Day;
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

/// An entry of ours.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OwnEntry {
    /// The business date on which it was booked.
    pub booked_on: Day,
    /// What it did to the account, in minor units: above zero is a debit, for the account is ours.
    pub amount: i128,
    /// The transfer.
    pub transfer: Transfer,
}

/// What came of it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reconciled {
    /// The first day and the last that the statements tell of.
    pub days: (Day, Day),
    /// How many entries agree.
    pub matched: usize,
    /// The other bank has them, and we do not.
    pub only_theirs: Vec<BankEntry>,
    /// We have them, and the other bank does not.
    pub only_ours: Vec<OwnEntry>,
    /// What agrees, but was booked here after the last day: it is missing in our balance.
    pub booked_later: i128,
    /// Our balance at the end of the last day.
    pub our_balance: i128,
    /// Theirs, where they tell it.
    pub their_balance: Option<i128>,
}

impl Reconciled {
    /// What the balances differ by that no open entry of these days explains: it was open before.
    pub fn carried(&self) -> Option<i128> {
        let theirs: i128 = self.only_theirs.iter().map(|entry| entry.amount).sum();
        let ours: i128 = self.only_ours.iter().map(|entry| entry.amount).sum();
        let ours = self.our_balance + self.booked_later - ours;
        self.their_balance.map(|balance| ours - (balance - theirs))
    }

    /// Whether nothing is open.
    pub fn agrees(&self) -> bool {
        self.only_theirs.is_empty() && self.only_ours.is_empty() && self.carried().unwrap_or(0) == 0
    }
}

/// Holds statements of one account against ours; entries may lie `apart` days from each other.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn reconcile(
    books: &dyn Connection,
    account: AccountId,
    statements: &[BankStatement],
    apart: u16,
) -> Result<Reconciled, AccountingFault> {
    let nothing =
        || AccountingFault::refused("the statements have no entry and no balance", "fetch them again");
    let balances = |statement: &BankStatement| {
        [statement.opening, statement.closing].into_iter().flatten().map(|(day, _)| day)
    };
    let of_entries =
        statements.iter().flat_map(|statement| statement.entries.iter().map(|entry| entry.booked_on));
    let closing = last_balance(statements);
    // An opening balance may bear the day before: without entries its day is all there is.
    let mut days: Vec<Day> = of_entries.chain(closing.map(|(day, _)| day)).collect();
    if days.is_empty() {
        days.extend(statements.iter().flat_map(balances));
    }
    let (first, last) = days.iter().min().copied().zip(days.iter().max().copied()).ok_or_else(nothing)?;
    let margin = i64::from(apart);
    let wide = (first.plus_days(-margin).unwrap_or(first), last.plus_days(margin).unwrap_or(last));
    let ours = entries(books, account, wide)?;
    // An entry of nothing, as banks print for a notice, has no counterpart.
    let all = statements.iter().flat_map(|statement| &statement.entries);
    let mut theirs: Vec<&BankEntry> = all.filter(|entry| entry.amount != 0).collect();
    let (mut our_open, mut their_open) = open(&ours, &theirs, i32::from(apart));
    if their_open.iter().any(|place| !theirs[*place].parts.is_empty()) {
        theirs = in_parts(&theirs, &their_open);
        (our_open, their_open) = open(&ours, &theirs, i32::from(apart));
    }
    let is_asked = |entry: &&OwnEntry| first <= entry.booked_on && entry.booked_on <= last;
    let only_ours: Vec<OwnEntry> =
        our_open.iter().map(|place| &ours[*place]).filter(is_asked).copied().collect();
    let only_theirs: Vec<BankEntry> = their_open.iter().map(|place| theirs[*place].clone()).collect();
    let still_open: HashSet<usize> = our_open.into_iter().collect();
    let later = ours
        .iter()
        .enumerate()
        .filter(|(place, entry)| entry.booked_on > last && !still_open.contains(place));
    let booked_later = later.map(|(_, entry)| entry.amount).sum();
    Ok(Reconciled {
        days: (first, last),
        matched: theirs.len() - only_theirs.len(),
        only_theirs,
        only_ours,
        booked_later,
        our_balance: signed(posted(&ends(books, account, None, date(last))?.1))?,
        their_balance: closing.map(|(_, balance)| balance),
    })
}

fn signed(sum: DebitsAndCredits) -> Result<i128, AccountingFault> {
    let (side, amount) = sum.net();
    let amount = amount.get().and_then(|amount| i128::try_from(amount).ok());
    let amount = amount.ok_or_else(|| {
        AccountingFault::refused("a balance is too large for an amount", "name a nostro account")
    })?;
    Ok(if side == PostingSide::Debit { amount } else { -amount })
}

/// Our entries of some days, oldest first.
fn entries(
    books: &dyn Connection,
    account: AccountId,
    (first, last): (Day, Day),
) -> Result<Vec<OwnEntry>, AccountingFault> {
    let asked = StatementAsked {
        account_id: account,
        period: Period::Booked { first: date(first), last: date(last) },
        direction: Direction::OldestFirst,
        after: None,
        limit: LINES_MAX,
    };
    let (mut entries, mut after) = (Vec::new(), None);
    loop {
        let Some((page, next)) = books.statement(asked, after)? else {
            let what = format!("there is no account {}", account.get());
            return Err(AccountingFault::refused(what, "`fen search accounts` lists accounts"));
        };
        if !page.faults.is_empty() {
            let faults: Vec<&str> = page.faults.iter().map(AsRef::as_ref).collect();
            return Err(AccountingFault::Damaged(faults.join("; ")));
        }
        for line in page.lines.iter().filter(|line| moves(&line.transfer)) {
            let amount = line.transfer.amount;
            let none = fen_book::Amount::ZERO;
            let is_debit = line.transfer.debit_account_id == account;
            let sum = if is_debit {
                DebitsAndCredits::of(amount, none)
            } else {
                DebitsAndCredits::of(none, amount)
            };
            let booked_on = Day::from_number(line.booked_on.get()).unwrap_or(Day::MAX);
            entries.push(OwnEntry { booked_on, amount: signed(sum)?, transfer: line.transfer });
        }
        after = next;
        if after.is_none() {
            return Ok(entries);
        }
    }
}

/// What the other bank booked as one sum may be several transfers here: those that are open stand as their parts.
fn in_parts<'e>(theirs: &[&'e BankEntry], open: &[usize]) -> Vec<&'e BankEntry> {
    let open: HashSet<usize> = open.iter().copied().collect();
    let parted = |(place, entry): (usize, &&'e BankEntry)| -> Vec<&'e BankEntry> {
        let has_parts = open.contains(&place) && !entry.parts.is_empty();
        if has_parts { entry.parts.iter().collect() } else { vec![*entry] }
    };
    theirs.iter().enumerate().flat_map(parted).collect()
}

/// What has no counterpart, by place: of ours, of theirs.
fn open(ours: &[OwnEntry], theirs: &[&BankEntry], apart: i32) -> (Vec<usize>, Vec<usize>) {
    let mut by_reference: HashMap<(u128, i128), Vec<usize>> = HashMap::new();
    for (place, entry) in ours.iter().enumerate().rev() {
        let Transfer { id, user_data_128, .. } = entry.transfer;
        for reference in [id.get(), user_data_128].into_iter().filter(|reference| *reference != 0) {
            by_reference.entry((reference, entry.amount)).or_default().push(place);
        }
    }
    let mut taken = HashSet::new();
    let mut left: Vec<usize> = Vec::new();
    for (place, entry) in theirs.iter().enumerate() {
        let references = entry.references.iter().filter_map(|text| fen_payments::figure::id(text));
        let found = references.into_iter().find_map(|reference| {
            let places = by_reference.get(&(reference, entry.amount))?;
            places.iter().rev().find(|place| !taken.contains(*place)).copied()
        });
        if let Some(found) = found {
            taken.insert(found);
        } else {
            left.push(place);
        }
    }
    // By amount, both in the order of their days: the first line takes the first transfer that is near enough, which leaves as few
    // open as can be.
    let mut by_amount: BTreeMap<i128, VecDeque<usize>> = BTreeMap::new();
    for (place, entry) in ours.iter().enumerate().filter(|(place, _)| !taken.contains(place)) {
        by_amount.entry(entry.amount).or_default().push_back(place);
    }
    left.sort_by_key(|place| theirs[*place].booked_on);
    let mut found = HashSet::new();
    for place in &left {
        let Some(candidates) = by_amount.get_mut(&theirs[*place].amount) else { continue };
        while let Some(own) = candidates.front().copied() {
            let days = ours[own].booked_on.days_until(theirs[*place].booked_on);
            if days < -apart {
                break;
            }
            // What is too old for this one is too old for all that follow.
            candidates.pop_front();
            if days <= apart {
                taken.insert(own);
                found.insert(*place);
                break;
            }
        }
    }
    left.retain(|place| !found.contains(place));
    ((0..ours.len()).filter(|place| !taken.contains(place)).collect(), left)
}
