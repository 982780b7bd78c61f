//! Orders the rows of one account and day by the running balances that the source printed, and checks how
//! well each balance agrees.
//!
//! The best order has the fewest breaks (differences beyond the source's own rounding), then the fewest
//! rounding differences, and is then closest to the file's order. Up to [`EXACT_SEARCH_ROWS_MAX`] rows, every
//! order is evaluated. Above that, a greedy search picks the row whose printed balance is closest to the
//! expected one, which gives the same order unless two rows fit equally well.
//!
//! **Invariant.** The result depends only on the rows and the opening balance, so a repeated or resumed
//! import finds the same order.

use std::collections::BTreeSet;

/// Days with at most this many rows are solved exactly: 2^10 subsets x 10 x 10 steps, a fraction of a
/// millisecond.
const EXACT_SEARCH_ROWS_MAX: usize = 10;

/// The fields of a row that the search needs, in minor units.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct AmountAndBalance {
    /// The signed amount. Credits to the account are positive.
    pub(crate) amount: i128,
    /// The balance that the source printed after the row.
    pub(crate) balance: i128,
}

/// How a printed balance compares with the previous balance plus the row's amount.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum RunningBalanceMatch {
    /// They match exactly.
    Exact,
    /// They differ by no more than the source's own rounding.
    WithinTolerance,
    /// They differ by more: the order is ambiguous, or a row is missing.
    Mismatch,
}

/// Classifies a difference relative to the source's rounding.
pub(crate) fn classify_difference(difference: i128, rounding: i128) -> RunningBalanceMatch {
    match difference.unsigned_abs() {
        0 => RunningBalanceMatch::Exact,
        size if size <= rounding.unsigned_abs() => RunningBalanceMatch::WithinTolerance,
        _ => RunningBalanceMatch::Mismatch,
    }
}

/// The number of breaks and rounding differences of an order. Lower is better, and breaks take precedence.
type MismatchCounts = (u32, u32);

fn count_mismatches(balance_before: i128, row: AmountAndBalance, rounding: i128) -> MismatchCounts {
    match classify_difference(balance_before + row.amount - row.balance, rounding) {
        RunningBalanceMatch::Exact => (0, 0),
        RunningBalanceMatch::WithinTolerance => (0, 1),
        RunningBalanceMatch::Mismatch => (1, 0),
    }
}

/// Returns the best order of `rows` as indices. `balance_before` is the balance before the first row.
pub(crate) fn order_by_running_balance(
    balance_before: i128,
    rows: &[AmountAndBalance],
    rounding: i128,
) -> Vec<usize> {
    if matches_in_file_order(balance_before, rows) {
        return (0..rows.len()).collect();
    }
    if rows.len() <= EXACT_SEARCH_ROWS_MAX {
        optimal_order(balance_before, rows, rounding)
    } else {
        greedy_order(balance_before, rows)
    }
}

/// Returns whether the balances already match exactly in the file's order.
fn matches_in_file_order(mut balance_before: i128, rows: &[AmountAndBalance]) -> bool {
    for row in rows {
        if balance_before + row.amount != row.balance {
            return false;
        }
        balance_before = row.balance;
    }
    true
}

/// Finds the optimal order by dynamic programming over the subsets of remaining rows.
fn optimal_order(balance_before: i128, rows: &[AmountAndBalance], rounding: i128) -> Vec<usize> {
    let count = rows.len();
    let sets = 1_usize << count;
    // `best[set * (count + 1) + last]` is the cost of placing the rows of `set` after row `last`, where
    // `count` stands for no previous row.
    let width = count + 1;
    let mut best: Vec<MismatchCounts> = vec![(0, 0); sets * width];
    let balance_after = |last: usize| rows.get(last).map_or(balance_before, |row| row.balance);
    let cost_via = |best: &[MismatchCounts], set: usize, last: usize, next: usize| {
        let step = count_mismatches(balance_after(last), rows[next], rounding);
        let rest = best[(set & !(1 << next)) * width + next];
        (step.0 + rest.0, step.1 + rest.1)
    };
    for set in 1..sets {
        for last in 0..width {
            let members = (0..count).filter(|next| set >> next & 1 == 1);
            let min_cost = members.map(|next| cost_via(&best, set, last, next)).min();
            best[set * width + last] = min_cost.unwrap_or_default();
        }
    }
    let mut order = Vec::with_capacity(count);
    let (mut set, mut last) = (sets - 1, count);
    while set != 0 {
        let fits = |next: &usize| {
            set >> next & 1 == 1 && cost_via(&best, set, last, *next) == best[set * width + last]
        };
        let next = (0..count).find(fits).expect("the minimum cost is attained by one of the rows");
        order.push(next);
        set &= !(1 << next);
        last = next;
    }
    order
}

/// Greedily picks the row whose implied previous balance is closest to the running balance. Ties go to the
/// earlier row.
fn greedy_order(balance_before: i128, rows: &[AmountAndBalance]) -> Vec<usize> {
    let mut remaining: BTreeSet<(i128, usize)> =
        rows.iter().enumerate().map(|(index, row)| (row.balance - row.amount, index)).collect();
    let mut order = Vec::with_capacity(rows.len());
    let mut running = balance_before;
    while !remaining.is_empty() {
        let above = remaining.range((running, 0)..).next().copied();
        let below = remaining
            .range(..(running, 0))
            .next_back()
            .and_then(|(start, _)| remaining.range((*start, 0)..).next());
        let chosen = match (below.copied(), above) {
            (Some(below), Some(above)) => {
                let (down, up) = (running - below.0, above.0 - running);
                if down < up || (down == up && below.1 < above.1) { below } else { above }
            }
            (Some(only), None) | (None, Some(only)) => only,
            (None, None) => break,
        };
        remaining.remove(&chosen);
        order.push(chosen.1);
        running = rows[chosen.1].balance;
    }
    order
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_rows(pairs: &[(i128, i128)]) -> Vec<AmountAndBalance> {
        pairs
            .iter()
            .map(|(amount, balance)| AmountAndBalance { amount: *amount, balance: *balance })
            .collect()
    }

    #[test]
    fn shuffled_day_is_reordered() {
        let day = sample_rows(&[(-30, 100), (50, 130), (30, 80), (10, 110)]);
        // 50 +30 = 80, +50 = 130, -30 = 100, +10 = 110
        assert_eq!(order_by_running_balance(50, &day, 0), [2, 1, 0, 3]);
        assert_eq!(greedy_order(50, &day), [2, 1, 0, 3]);
    }

    #[test]
    fn file_order_breaks_ties() {
        let day = sample_rows(&[(5, 5), (-5, 0), (5, 5), (-5, 0)]);
        assert_eq!(order_by_running_balance(0, &day, 0), [0, 1, 2, 3]);
        let swapped = sample_rows(&[(-5, 0), (5, 5), (-5, 0), (5, 5)]);
        assert_eq!(order_by_running_balance(0, &swapped, 0), [1, 0, 3, 2]);
    }

    #[test]
    fn order_minimizes_mismatches_before_rounding_differences() {
        // The row order [1, 0] gives one rounding difference and one exact match. The order [0, 1] gives one mismatch.
        let day = sample_rows(&[(10, 109), (90, 99)]);
        assert_eq!(order_by_running_balance(10, &day, 1), [1, 0]);
        assert_eq!(classify_difference(1, 1), RunningBalanceMatch::WithinTolerance);
        assert_eq!(classify_difference(-2, 1), RunningBalanceMatch::Mismatch);
        assert_eq!(classify_difference(0, 0), RunningBalanceMatch::Exact);
    }

    #[test]
    fn day_with_many_rows_is_ordered_by_running_balance() {
        let mut balance = 1_000;
        let mut day = Vec::new();
        for step in 1..200_i128 {
            balance += step * step;
            day.push(AmountAndBalance { amount: step * step, balance });
        }
        day.reverse();
        let expected: Vec<usize> = (0..day.len()).rev().collect();
        assert_eq!(order_by_running_balance(1_000, &day, 0), expected);
    }

    #[test]
    fn order_of_few_rows_matches_brute_force() {
        let mut seed = 7_u64;
        let mut random = |below: u64| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            i128::from((seed >> 33) % below)
        };
        for _ in 0..300 {
            let day: Vec<AmountAndBalance> =
                (0..5).map(|_| AmountAndBalance { amount: random(7) - 3, balance: random(9) }).collect();
            let order = order_by_running_balance(2, &day, 1);
            let mut min_cost = (u32::MAX, u32::MAX);
            for_each_permutation(&mut (0..5).collect(), 0, &mut |permutation| {
                min_cost = min_cost.min(total_cost(2, &day, permutation));
            });
            assert_eq!(total_cost(2, &day, &order), min_cost);
        }
    }

    fn total_cost(mut balance_before: i128, day: &[AmountAndBalance], order: &[usize]) -> MismatchCounts {
        let mut sum = (0, 0);
        for index in order {
            let step = count_mismatches(balance_before, day[*index], 1);
            sum = (sum.0 + step.0, sum.1 + step.1);
            balance_before = day[*index].balance;
        }
        sum
    }

    fn for_each_permutation(order: &mut Vec<usize>, from: usize, visit: &mut impl FnMut(&[usize])) {
        if from == order.len() {
            return visit(order);
        }
        for index in from..order.len() {
            order.swap(from, index);
            for_each_permutation(order, from + 1, visit);
            order.swap(from, index);
        }
    }
}
