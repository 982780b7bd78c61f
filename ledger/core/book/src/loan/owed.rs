//! What a loan owes at the end of each day, as sums that are kept current while its instalments are reckoned anew.
//!
//! [`Life::bearing_on`] and [`Life::stretches`] are the definition; each looks at every row. Reckoning a schedule asks
//! for every instalment, and a repayment may do so for each row that it pays: with sums, a question costs a search.

use super::contract::InterestOn;
use super::lifecycle::{LoanLifecycle, from_terms};
use super::money::Money;
use super::row::Row;
use fen_terms::Day;

/// Loans of so few rows are held against the definition in builds that check themselves.
const ROWS_CHECKED_MAX: usize = 24;

/// What is owed from day to day.
pub(super) struct BalanceIndex {
    as_of: Option<Day>,
    interest_on: InterestOn,
    /// The days on which what is owed or the rate changes, in order.
    changes: Vec<Day>,
    /// What was really owed from each day on.
    actual: Vec<(Day, Money)>,
    /// What was drawn from each day on.
    drawn: Vec<(Day, Money)>,
    /// The due days, in order.
    due: Vec<Day>,
    /// The place of each row among the due days.
    positions: Vec<usize>,
    /// The principal of each row that its due day takes away.
    scheduled: FenwickTree,
    /// What of it was paid before.
    paid_in_advance: FenwickTree,
    /// Of each early settlement: its day, and the principal that bears nothing from then on.
    settled: Vec<(Day, FenwickTree)>,
}

impl BalanceIndex {
    /// What a loan owes: really, before `as_of`; from then on as planned, the overdue as if paid.
    pub(super) fn new(state: &LoanLifecycle<'_>, as_of: Option<Day>) -> Self {
        let mut changes: Vec<Day> = state.change_dates(as_of).collect();
        changes.sort_unstable();
        changes.dedup();
        let mut order: Vec<usize> = (0..state.rows.len()).collect();
        order.sort_by_key(|index| state.rows.get(*index).map(|row| row.due_on));
        let mut positions = vec![0; order.len()];
        for (position, index) in order.iter().enumerate() {
            if let Some(row_position) = positions.get_mut(*index) {
                *row_position = position;
            }
        }
        let rows = || order.iter().filter_map(|index| state.rows.get(*index));
        let settlement_sums = |(on, principal): &(Day, Vec<(u32, Money)>)| {
            (*on, FenwickTree::new(rows().map(|row| settled(principal, row.key))))
        };
        let needs_settlements = as_of.is_none() || state.contract.interest_on == InterestOn::Schedule;
        let settlements = state.settlements.iter().filter(|_| needs_settlements);
        Self {
            as_of,
            interest_on: state.contract.interest_on,
            changes,
            actual: cumulative(state.movements.iter().map(|(day, amount)| (*day, -*amount))),
            drawn: cumulative(state.draws.iter().map(|draw| (draw.on, from_terms(draw.amount)))),
            due: rows().map(|row| row.due_on).collect(),
            positions,
            scheduled: FenwickTree::new(rows().map(Row::principal_scheduled)),
            paid_in_advance: FenwickTree::new(rows().map(paid_ahead)),
            settled: settlements.map(settlement_sums).collect(),
        }
    }

    /// Takes in what has changed of a row's principal.
    pub(super) fn update(&mut self, index: usize, row: &Row) {
        if let Some(position) = self.positions.get(index) {
            self.scheduled.set(*position, row.principal_scheduled());
            self.paid_in_advance.set(*position, paid_ahead(row));
        }
    }

    /// The days between which neither what is owed nor the rate changes: see [`Life::stretches`].
    pub(super) fn intervals(&self, from: Day, to: Day) -> impl Iterator<Item = (Day, Day)> {
        let first = self.changes.partition_point(|day| *day <= from);
        let within = self.changes.iter().copied().skip(first).take_while(move |day| *day < to);
        let ends = within.clone().chain((from < to).then_some(to));
        core::iter::once(from).chain(within).zip(ends)
    }

    /// What bears ordinary interest at the end of a day: see [`Life::bearing_on`].
    pub(super) fn interest_base_on(&self, state: &LoanLifecycle<'_>, day: Day) -> Money {
        let owed = if self.as_of.is_some_and(|as_of| day < as_of) {
            sum_as_of(&self.actual, day)
        } else if self.as_of.is_some() {
            self.planned_on(day, self.paid_in_advance.total() - self.paid_in_advance.prefix_sum(self.due_by(day)))
        } else {
            self.planned_on(day, self.settled_after(day))
        };
        let interest_base = match self.interest_on {
            InterestOn::Schedule => owed.min(self.planned_on(day, self.settled_after(day))),
            InterestOn::Balance => owed,
        };
        debug_assert!(
            state.rows.len() > ROWS_CHECKED_MAX || interest_base == state.accruing_balance_on(day, self.as_of),
            "sums agree with the rows"
        );
        interest_base
    }

    fn due_by(&self, day: Day) -> usize {
        self.due.partition_point(|due_on| *due_on <= day)
    }

    /// What was drawn, less what is due by a day, less what is gone of later rows.
    fn planned_on(&self, day: Day, repaid_of_later_rows: Money) -> Money {
        sum_as_of(&self.drawn, day) - self.scheduled.prefix_sum(self.due_by(day)) - repaid_of_later_rows
    }

    fn settled_after(&self, day: Day) -> Money {
        let settlement = self.settled.iter().rfind(|(on, _)| *on <= day);
        settlement.map_or(Money::ZERO, |(_, sums)| sums.total() - sums.prefix_sum(self.due_by(day)))
    }
}

/// The principal of a row that was paid, but for what was credited back.
pub(super) fn paid_ahead(row: &Row) -> Money {
    row.principal_scheduled_paid() - row.credited_open()
}

/// The principal of a row that an early settlement took; the list is in the order of the rows' keys.
pub(super) fn settled(principal: &[(u32, Money)], key: u32) -> Money {
    let position = principal.binary_search_by_key(&key, |(key, _)| *key).ok();
    position.and_then(|position| principal.get(position)).map_or(Money::ZERO, |(_, principal)| *principal)
}

/// Amounts by day as their sum from each day on.
fn cumulative(amounts: impl Iterator<Item = (Day, Money)>) -> Vec<(Day, Money)> {
    let mut sums: Vec<(Day, Money)> = amounts.collect();
    sums.sort_by_key(|(day, _)| *day);
    let mut sum = Money::ZERO;
    for (_, amount) in &mut sums {
        sum += *amount;
        *amount = sum;
    }
    sums
}

fn sum_as_of(sums: &[(Day, Money)], day: Day) -> Money {
    let end = sums.partition_point(|(from, _)| *from <= day);
    end.checked_sub(1).and_then(|last| sums.get(last)).map_or(Money::ZERO, |(_, sum)| *sum)
}

/// Amounts in a row, whose first ones are added up and changed in steps of the logarithm of their count: a Fenwick tree.
struct FenwickTree {
    amounts: Vec<Money>,
    /// The `n`-th is the sum of as many amounts up to the `n`-th as the lowest bit of `n` says; the first stands unused.
    tree: Vec<Money>,
}

impl FenwickTree {
    fn new(amounts: impl Iterator<Item = Money>) -> Self {
        let amounts: Vec<Money> = amounts.collect();
        let mut tree = vec![Money::ZERO];
        tree.extend_from_slice(&amounts);
        for position in 1..tree.len() {
            let sum = tree.get(position).copied().unwrap_or_default();
            if let Some(parent) = tree.get_mut(position.saturating_add(lowest_bit(position))) {
                *parent += sum;
            }
        }
        Self { amounts, tree }
    }

    fn set(&mut self, position: usize, amount: Money) {
        let Some(before) = self.amounts.get_mut(position) else { return };
        let change = amount - core::mem::replace(before, amount);
        if change.is_zero() {
            return;
        }
        let mut position = position.saturating_add(1);
        while let Some(sum) = self.tree.get_mut(position) {
            *sum += change;
            position = position.saturating_add(lowest_bit(position));
        }
    }

    /// The sum of the first so many.
    fn prefix_sum(&self, count: usize) -> Money {
        let mut sum = Money::ZERO;
        let mut position = count;
        while position > 0 {
            sum += self.tree.get(position).copied().unwrap_or_default();
            position &= position.saturating_sub(1);
        }
        sum
    }

    fn total(&self) -> Money {
        self.prefix_sum(self.amounts.len())
    }
}

const fn lowest_bit(number: usize) -> usize {
    number & number.wrapping_neg()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_sums_track_updates() {
        let mut amounts: Vec<i128> = (1..=37).collect();
        let mut sums = FenwickTree::new(amounts.iter().copied().map(Money::new));
        for step in 0..100_usize {
            let position = step * 17 % amounts.len();
            amounts[position] -= 3 * i128::try_from(step).unwrap();
            sums.set(position, Money::new(amounts[position]));
            for count in 0..=amounts.len() {
                assert_eq!(sums.prefix_sum(count).get(), amounts.iter().take(count).sum::<i128>());
            }
        }
    }
}
