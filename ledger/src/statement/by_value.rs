//! Statements by value date: the entries whose value date is in a range, regardless of booking date, with
//! balances on the same basis.
//!
//! **Invariant.** The opening balance plus all entries equals the closing balance, and each line shows the
//! running balance by value date.
//!
//! Any entry booked since the first day may have a value date before, in or after the period. Each page
//! therefore reads all entries since that day, which costs more than a page by booking date.

use super::{LINES_MAX, Period, Statement, StatementLine, StatementQuery, statement};
use crate::cursor::{Cursor, Direction};
use crate::error::{LedgerResult, dedup_messages};
use crate::past::HistorySource;
use fen_book::{Amount, Balances, BusinessDate};
use fen_terms::Day;
use std::collections::VecDeque;

/// The change in each of the four balances.
#[derive(Clone, Copy, Default)]
struct BalanceDelta([i128; 4]);

fn signed_balances(balances: &Balances) -> [i128; 4] {
    let signed = |amount: Amount| i128::try_from(amount.get()).unwrap_or(i128::MAX);
    let Balances { debits_pending, debits_posted, credits_pending, credits_posted } = *balances;
    [debits_pending, debits_posted, credits_pending, credits_posted].map(signed)
}

impl BalanceDelta {
    fn between(before: &Balances, after: &Balances) -> Self {
        let (before, after) = (signed_balances(before), signed_balances(after));
        Self(core::array::from_fn(|index| after[index].saturating_sub(before[index])))
    }

    fn add(&mut self, other: Self) {
        self.0 = core::array::from_fn(|index| self.0[index].saturating_add(other.0[index]));
    }

    fn apply_to(self, balances: &Balances) -> Balances {
        let before = signed_balances(balances);
        let [debits_pending, debits_posted, credits_pending, credits_posted] =
            core::array::from_fn(|index| {
                Amount::new(u128::try_from(before[index].saturating_add(self.0[index])).unwrap_or_default())
            });
        Balances { debits_pending, debits_posted, credits_pending, credits_posted }
    }
}

/// The lines of one page, each with the cumulative change of the period's entries up to it.
struct ValueDatePage {
    request: StatementQuery,
    /// The page size plus one; the extra line reveals whether there is a next page.
    capacity: usize,
    entries: VecDeque<(StatementLine, BalanceDelta)>,
}

impl ValueDatePage {
    fn push(&mut self, line: StatementLine, change: BalanceDelta) {
        let number = line.number;
        match (self.request.direction, self.request.after) {
            (Direction::OldestFirst, after) => {
                let is_next = after.is_none_or(|after| number > after.record_number);
                if is_next && self.entries.len() < self.capacity {
                    self.entries.push_back((line, change));
                }
            }
            (Direction::NewestFirst, after) => {
                if after.is_none_or(|after| number < after.record_number) {
                    self.entries.push_front((line, change));
                    self.entries.truncate(self.capacity);
                }
            }
        }
    }
}

/// Returns a page of the entries whose value date is in this range.
pub(super) fn page_by_value_date(
    history: &impl HistorySource,
    request: &StatementQuery,
    first: BusinessDate,
    last: BusinessDate,
) -> LedgerResult<Option<Statement>> {
    let account_id = request.account_id;
    // Reject a cursor that does not belong to this statement.
    let check = StatementQuery { period: Period::All, limit: 1, ..*request };
    if request.after.is_some() && statement(history, &check)?.is_none() {
        return Ok(None);
    }
    // An entry with a future value date may have been booked at any earlier time.
    let value_dates = history.look(move |book| book.explicit_value_dates(Some(account_id)))?;
    let scan_from = if value_dates.values().any(|on| *on >= first) {
        BusinessDate::new(Day::MIN.number())
    } else {
        first
    };
    let end = BusinessDate::new(Day::MAX.number());
    let mut scan_request = StatementQuery {
        period: Period::Booked { first: scan_from, last: end },
        direction: Direction::OldestFirst,
        after: None,
        limit: LINES_MAX,
        ..*request
    };
    let limit = usize::try_from(request.limit.min(LINES_MAX)).unwrap_or(usize::MAX);
    let mut lines =
        ValueDatePage { request: *request, capacity: limit.saturating_add(1), entries: VecDeque::new() };
    let (mut before, mut within) = (BalanceDelta::default(), BalanceDelta::default());
    let (mut scan_opening, mut running_balances, mut errors) = (None, None, Vec::new());
    let account = loop {
        let Some(page) = statement(history, &scan_request)? else { return Ok(None) };
        if scan_opening.is_none() {
            (scan_opening, running_balances) = (Some(page.opening), page.opening);
        }
        errors.extend(page.faults);
        for line in page.lines {
            let change = BalanceDelta::between(&running_balances.unwrap_or_default(), &line.balances);
            running_balances = Some(line.balances);
            if line.value_on < first {
                before.add(change);
            } else if line.value_on <= last {
                within.add(change);
                lines.push(line, within);
            }
        }
        scan_request.after = page.next;
        if scan_request.after.is_none() {
            break page.account;
        }
    };
    let opening = scan_opening.flatten().map(|scan_opening| before.apply_to(&scan_opening));
    let closing = opening.map(|opening| within.apply_to(&opening));
    let has_more = lines.entries.len() > limit;
    lines.entries.truncate(limit);
    let lines = lines.entries.into_iter().map(|(line, change)| {
        let balances = opening.map_or(line.balances, |opening| change.apply_to(&opening));
        StatementLine { balances, ..line }
    });
    let lines: Vec<StatementLine> = lines.collect();
    let next = lines.last().filter(|_| has_more);
    let next = next.map(|last| Cursor::after(account_id, request.direction, last));
    Ok(Some(Statement { account, opening, closing, lines, next, faults: dedup_messages(errors) }))
}
