//! A loan's balance at the end of each day, as running sums that are maintained while its instalments are
//! recalculated.
//!
//! [`LoanLifecycle::accruing_balance_on`] and [`LoanLifecycle::constant_balance_intervals`] are the reference
//! definitions, and each scans every row. Calculating a schedule needs one query per instalment, and a
//! repayment may recalculate it for each row that it pays. With running sums, a query is only a binary search.

use super::{EarlySettlement, LoanLifecycle};
use crate::contract::InterestOn;
use crate::conversion::from_schedule_money;
use crate::money::Money;
use crate::row::ScheduleRow;
use fen_terms::Day;

/// The maximum number of rows for which debug builds check results against the reference definition.
const DEBUG_CHECKED_ROWS_MAX: usize = 24;

/// An index of a loan's balance by day.
pub(crate) struct LoanBalanceByDay {
    as_of: Option<Day>,
    interest_basis: InterestOn,
    is_schedule_frozen: bool,
    /// The days on which the balance or the rate changes, in order.
    change_dates: Vec<Day>,
    /// The loan's actual balance from each listed day on.
    actual_balances: Vec<(Day, Money)>,
    /// The cumulative amount drawn, by day.
    cumulative_drawn: Vec<(Day, Money)>,
    /// The due dates, in order.
    due_dates: Vec<Day>,
    /// The position of each row among the due dates.
    due_date_index_by_row: Vec<usize>,
    /// The scheduled principal of each row, which leaves the balance on its due date.
    scheduled_principal: FenwickTree,
    /// The part of each row's scheduled principal that was paid in advance.
    paid_in_advance: FenwickTree,
    /// For each early settlement, its date and the principal that accrues no interest from then on.
    early_settlements: Vec<(Day, FenwickTree)>,
}

impl LoanBalanceByDay {
    /// Builds the index. It uses actual balances before `as_of` and planned balances from then on, treating
    /// overdue amounts as paid.
    pub(crate) fn new(state: &LoanLifecycle<'_>, as_of: Option<Day>) -> Self {
        let mut change_dates: Vec<Day> = state.balance_or_rate_change_dates(as_of).collect();
        change_dates.sort_unstable();
        change_dates.dedup();
        let mut order: Vec<usize> = (0..state.rows.len()).collect();
        order.sort_by_key(|index| state.rows.get(*index).map(|row| row.due_on));
        let mut due_date_index_by_row = vec![0; order.len()];
        for (position, index) in order.iter().enumerate() {
            if let Some(row_position) = due_date_index_by_row.get_mut(*index) {
                *row_position = position;
            }
        }
        let rows = || order.iter().map(|index| &state.rows[*index]);
        let settlement_sums = |EarlySettlement { settled_on, principal_by_row_key, .. }: &EarlySettlement| {
            (
                *settled_on,
                FenwickTree::new(rows().map(|row| principal_settled_early(principal_by_row_key, row.key))),
            )
        };
        let needs_settlements = as_of.is_none() || state.contract.interest_on == InterestOn::Schedule;
        let settlements = state.early_settlements.iter().filter(|_| needs_settlements);
        Self {
            as_of,
            interest_basis: state.contract.interest_on,
            is_schedule_frozen: state.is_schedule_frozen,
            change_dates,
            actual_balances: cumulative_sums(
                state.principal_movements.iter().map(|(day, amount)| (*day, -*amount)),
            ),
            cumulative_drawn: cumulative_sums(
                state.draws.iter().map(|draw| (draw.on, from_schedule_money(draw.amount))),
            ),
            due_dates: rows().map(|row| row.due_on).collect(),
            due_date_index_by_row,
            scheduled_principal: FenwickTree::new(rows().map(ScheduleRow::principal_scheduled)),
            paid_in_advance: FenwickTree::new(
                rows().map(|row| principal_paid_in_advance(row, state.is_schedule_frozen)),
            ),
            early_settlements: settlements.map(settlement_sums).collect(),
        }
    }

    /// Updates the sums after a row's principal has changed.
    pub(crate) fn update(&mut self, index: usize, row: &ScheduleRow) {
        if let Some(position) = self.due_date_index_by_row.get(index) {
            self.scheduled_principal.set(*position, row.principal_scheduled());
            self.paid_in_advance.set(*position, principal_paid_in_advance(row, self.is_schedule_frozen));
        }
    }

    /// Returns the intervals in which neither the balance nor the rate changes. See
    /// [`LoanLifecycle::constant_balance_intervals`].
    pub(crate) fn constant_rate_balance_intervals(
        &self,
        from: Day,
        to: Day,
    ) -> impl Iterator<Item = (Day, Day)> {
        let first = self.change_dates.partition_point(|day| *day <= from);
        let within = self.change_dates.iter().copied().skip(first).take_while(move |day| *day < to);
        let ends = within.clone().chain((from < to).then_some(to));
        core::iter::once(from).chain(within).zip(ends)
    }

    /// Returns the balance that accrues ordinary interest at the end of a day. See
    /// [`LoanLifecycle::accruing_balance_on`].
    pub(crate) fn interest_base_on(&self, state: &LoanLifecycle<'_>, day: Day) -> Money {
        let owed = if self.as_of.is_some_and(|as_of| day < as_of) {
            sum_as_of(&self.actual_balances, day)
        } else if self.as_of.is_some() {
            self.planned_balance_on(
                day,
                self.paid_in_advance.total() - self.paid_in_advance.prefix_sum(self.count_rows_due_by(day)),
            )
        } else {
            self.planned_balance_on(day, self.settled_principal_due_after(day))
        };
        let interest_base = match self.interest_basis {
            InterestOn::Schedule => {
                owed.min(self.planned_balance_on(day, self.settled_principal_due_after(day)))
            }
            InterestOn::Balance => owed,
        };
        debug_assert!(
            state.rows.len() > DEBUG_CHECKED_ROWS_MAX
                || interest_base == state.accruing_balance_on(day, self.as_of),
            "the running sums match the rows"
        );
        interest_base
    }

    /// Returns the number of rows that are due on or before a day.
    fn count_rows_due_by(&self, day: Day) -> usize {
        self.due_dates.partition_point(|due_on| *due_on <= day)
    }

    /// Returns the amount drawn, less the principal due by a day, less the principal already repaid on later
    /// rows.
    fn planned_balance_on(&self, day: Day, repaid_of_later_rows: Money) -> Money {
        sum_as_of(&self.cumulative_drawn, day)
            - self.scheduled_principal.prefix_sum(self.count_rows_due_by(day))
            - repaid_of_later_rows
    }

    fn settled_principal_due_after(&self, day: Day) -> Money {
        let settlement = self.early_settlements.iter().rfind(|(on, _)| *on <= day);
        settlement
            .map_or(Money::ZERO, |(_, sums)| sums.total() - sums.prefix_sum(self.count_rows_due_by(day)))
    }
}

/// Returns the principal that leaves the planned balance before a row's due date: what was paid, less any amount
/// credited back. A frozen schedule uses planned balances for past days too, so there only early payments count.
pub(crate) fn principal_paid_in_advance(row: &ScheduleRow, is_schedule_frozen: bool) -> Money {
    let paid = row.principal_scheduled_paid();
    let paid =
        if is_schedule_frozen { paid.min(row.paid_early.principal).clamp_to_non_negative() } else { paid };
    paid - row.unpaid_credited_principal()
}

/// Returns the principal of a row that an early settlement repaid. The list is sorted by row key.
pub(crate) fn principal_settled_early(principal: &[(u32, Money)], key: u32) -> Money {
    let position = principal.binary_search_by_key(&key, |(key, _)| *key).ok();
    position.and_then(|position| principal.get(position)).map_or(Money::ZERO, |(_, principal)| *principal)
}

/// Converts amounts by day into cumulative sums.
fn cumulative_sums(amounts: impl Iterator<Item = (Day, Money)>) -> Vec<(Day, Money)> {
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

/// A Fenwick tree: a sequence of amounts with prefix sums and updates in logarithmic time.
struct FenwickTree {
    amounts: Vec<Money>,
    /// Element `n` is the sum of the amounts that end at the `n`-th, as many as the lowest set bit of `n`.
    /// Element 0 is unused.
    tree: Vec<Money>,
}

impl FenwickTree {
    fn new(amounts: impl Iterator<Item = Money>) -> Self {
        let amounts: Vec<Money> = amounts.collect();
        let mut tree = [&[Money::ZERO], &amounts[..]].concat();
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

    /// Returns the sum of the first `count` amounts.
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
    number.isolate_lowest_one()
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
