//! Orders a day's rows and reconciles each with the balance printed in the source file.
//!
//! The running balance is the source's own. After a mismatch, the next row is checked against the printed
//! balance, so one break produces one finding rather than a cascade. The sum of the rows, which the ledger
//! will hold, is tracked separately, and the report shows both.

use crate::mapping::{OpeningRule, RowOrder};
use crate::row::ResolvedRow;
use crate::running_balance::{
    AmountAndBalance, RunningBalanceMatch, classify_difference, order_by_running_balance,
};
use std::collections::HashMap;

/// A row in its final order, with the result of its check.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct BalanceCheckedRow {
    /// The row.
    pub(crate) row: ResolvedRow,
    /// The previous printed balance plus the row's amount.
    pub(crate) expected_balance: i128,
    /// How that compares with the row's printed balance, or `None` if it has none.
    pub(crate) balance_match: Option<RunningBalanceMatch>,
    /// The sum of the account's rows up to and including this one.
    pub(crate) running_sum: i128,
    /// Whether the account has an earlier printed balance.
    pub(crate) has_previous_balance: bool,
}

/// The running totals of one account.
#[derive(Clone, Copy, Default)]
struct AccountRunningBalance {
    last_printed_balance: Option<i128>,
    sum: i128,
}

/// Counts of the check results.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct BalanceCheckCounts {
    /// All rows.
    pub rows: u64,
    /// Rows whose printed balance matches.
    pub matching_rows: u64,
    /// Rows that differ within the source's rounding tolerance.
    pub rows_within_tolerance: u64,
    /// Rows that differ by more.
    pub mismatched_rows: u64,
    /// Rows without a printed balance.
    pub rows_without_balance: u64,
    /// Rows with a negative printed balance.
    pub negative_balance_rows: u64,
}

impl BalanceCheckCounts {
    fn count_row(&mut self, checked: &BalanceCheckedRow) {
        self.rows += 1;
        match checked.balance_match {
            Some(RunningBalanceMatch::Exact) => self.matching_rows += 1,
            Some(RunningBalanceMatch::WithinTolerance) => self.rows_within_tolerance += 1,
            Some(RunningBalanceMatch::Mismatch) => self.mismatched_rows += 1,
            None => self.rows_without_balance += 1,
        }
        self.negative_balance_rows += u64::from(checked.row.balance.is_some_and(|balance| balance < 0));
    }
}

/// Checks running balances day by day.
pub(crate) struct BalanceChecker {
    row_order: RowOrder,
    rounding_tolerance: i128,
    opening_balance_rule: OpeningRule,
    running_totals: Vec<AccountRunningBalance>,
    counts: BalanceCheckCounts,
}

impl BalanceChecker {
    /// Creates a checker with a mapping's rules. `rounding_tolerance` is in minor units.
    pub(crate) fn new(
        row_order: RowOrder,
        rounding_tolerance: i128,
        opening_balance_rule: OpeningRule,
    ) -> Self {
        Self {
            row_order,
            rounding_tolerance,
            opening_balance_rule,
            running_totals: Vec::new(),
            counts: BalanceCheckCounts::default(),
        }
    }

    /// Returns the counts so far.
    pub(crate) fn counts(&self) -> BalanceCheckCounts {
        self.counts
    }

    /// Returns the sum of an account's rows so far.
    pub(crate) fn running_sum(&self, account: u32) -> i128 {
        self.running_totals.get(account as usize).map_or(0, |running| running.sum)
    }

    /// Orders and checks the rows of one day, account by account.
    pub(crate) fn check_day_balances(&mut self, rows: Vec<ResolvedRow>) -> Vec<BalanceCheckedRow> {
        match self.row_order {
            RowOrder::AsInTheFile => rows.into_iter().map(|row| self.check_row(row)).collect(),
            RowOrder::ByRunningBalance => {
                let mut checked = Vec::with_capacity(rows.len());
                for group in group_by_account(rows) {
                    let order = self.running_balance_order(&group);
                    let mut group: Vec<Option<ResolvedRow>> = group.into_iter().map(Some).collect();
                    checked.extend(
                        order.iter().filter_map(|index| group[*index].take()).map(|row| self.check_row(row)),
                    );
                }
                checked
            }
        }
    }

    /// Returns the order of one account's rows for one day. The file order is used if any row has no printed
    /// balance.
    fn running_balance_order(&mut self, group: &[ResolvedRow]) -> Vec<usize> {
        let Some(first) = group.first() else { return Vec::new() };
        let printed: Vec<AmountAndBalance> = group
            .iter()
            .filter_map(|row| row.balance.map(|balance| AmountAndBalance { amount: row.amount, balance }))
            .collect();
        if printed.len() < group.len() {
            return (0..group.len()).collect();
        }
        let opening = self.balance_before(first);
        order_by_running_balance(opening, &printed, self.rounding_tolerance)
    }

    fn running_totals(&mut self, account: u32) -> &mut AccountRunningBalance {
        let index = account as usize;
        if index >= self.running_totals.len() {
            self.running_totals.resize(index + 1, AccountRunningBalance::default());
        }
        &mut self.running_totals[index]
    }

    /// Returns the printed balance before a row.
    fn balance_before(&mut self, row: &ResolvedRow) -> i128 {
        let opening = match (self.opening_balance_rule, row.balance) {
            (OpeningRule::FromTheFirstRow, Some(balance)) => balance - row.amount,
            (OpeningRule::FromTheFirstRow, None) | (OpeningRule::Zero, _) => 0,
        };
        self.running_totals(row.account_index).last_printed_balance.unwrap_or(opening)
    }

    fn check_row(&mut self, row: ResolvedRow) -> BalanceCheckedRow {
        let expected_balance = self.balance_before(&row) + row.amount;
        let comparison = row
            .balance
            .map(|balance| classify_difference(expected_balance - balance, self.rounding_tolerance));
        let running = self.running_totals(row.account_index);
        let has_previous_balance = running.last_printed_balance.is_some();
        running.last_printed_balance = Some(row.balance.unwrap_or(expected_balance));
        running.sum += row.amount;
        let checked = BalanceCheckedRow {
            running_sum: running.sum,
            row,
            expected_balance,
            balance_match: comparison,
            has_previous_balance,
        };
        self.counts.count_row(&checked);
        checked
    }
}

/// Groups rows by account, in order of each account's first row.
fn group_by_account(rows: Vec<ResolvedRow>) -> Vec<Vec<ResolvedRow>> {
    let mut groups: Vec<Vec<ResolvedRow>> = Vec::new();
    let mut group_of: HashMap<u32, usize> = HashMap::new();
    for row in rows {
        let group = *group_of.entry(row.account_index).or_insert(groups.len());
        if group == groups.len() {
            groups.push(Vec::new());
        }
        groups[group].push(row);
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_row(number: u64, account_index: u32, amount: i128, balance: Option<i128>) -> ResolvedRow {
        ResolvedRow {
            number,
            line: number + 1,
            key: number.to_string().into(),
            is_fee: false,
            account_index,
            day: 1,
            amount,
            balance,
            contra_rule_index: 0,
            code: 1,
            user_data: (0, 0, 0),
        }
    }

    fn row_numbers(checked: &[BalanceCheckedRow]) -> Vec<u64> {
        checked.iter().map(|checked| checked.row.number).collect()
    }

    #[test]
    fn rows_are_grouped_by_account_in_running_balance_order() {
        let mut checker = BalanceChecker::new(RowOrder::ByRunningBalance, 10, OpeningRule::Zero);
        let day = vec![
            sample_row(1, 7, -5, Some(95)),
            sample_row(2, 3, 40, Some(40)),
            sample_row(3, 7, 100, Some(100)),
            sample_row(4, 3, 1, Some(51)),
            sample_row(5, 3, 1, Some(99)),
        ];
        let checked = checker.check_day_balances(day);
        assert_eq!(row_numbers(&checked), [3, 1, 2, 4, 5]);
        let comparison: Vec<_> = checked.iter().filter_map(|checked| checked.balance_match).collect();
        assert_eq!(
            comparison,
            [
                RunningBalanceMatch::Exact,
                RunningBalanceMatch::Exact,
                RunningBalanceMatch::Exact,
                RunningBalanceMatch::WithinTolerance,
                RunningBalanceMatch::Mismatch
            ]
        );
        assert_eq!((checked[4].expected_balance, checked[4].running_sum), (52, 42));
        assert_eq!(checker.running_sum(3), 42);
    }

    #[test]
    fn row_without_balance_is_not_checked() {
        let mut checker = BalanceChecker::new(RowOrder::ByRunningBalance, 0, OpeningRule::Zero);
        let checked =
            checker.check_day_balances(vec![sample_row(1, 0, 5, None), sample_row(2, 0, 5, Some(10))]);
        assert_eq!(checked[0].balance_match, None);
        assert_eq!(checked[1].balance_match, Some(RunningBalanceMatch::Exact));
        assert_eq!(checker.counts().rows_without_balance, 1);
    }

    #[test]
    fn opening_balance_comes_from_the_first_row() {
        let mut checker = BalanceChecker::new(RowOrder::AsInTheFile, 0, OpeningRule::FromTheFirstRow);
        let checked =
            checker.check_day_balances(vec![sample_row(1, 0, 5, Some(105)), sample_row(2, 0, 5, Some(-1))]);
        assert_eq!(checked[0].balance_match, Some(RunningBalanceMatch::Exact));
        assert_eq!(checked[1].balance_match, Some(RunningBalanceMatch::Mismatch));
        assert_eq!(checker.counts().negative_balance_rows, 1);
    }
}
