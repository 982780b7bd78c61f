//! Detects from the printed balances whether the file is being misread.
//!
//! If most balances are inconsistent, or they become consistent when an amount's sign is inverted, the mapping is
//! wrong and nothing may be posted. A single inconsistent balance is a missing row or a bank error, which the mapping
//! can accept with `unchecked`.

use crate::balance_check::BalanceCheckedRow;
use crate::error::{ImportError, InputError};
use crate::running_balance::RunningBalanceMatch;

/// Up to one row in this many may have an inverted sign and only be reported, as a bank error in a long file.
const ROWS_PER_TOLERATED_SIGN_ERROR: u64 = 20;

/// The evidence from the balances so far.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct MappingMismatchDetector {
    /// The number of rows that follow another balance of their account, and how many of those are
    /// inconsistent.
    checked_row_count: u64,
    inconsistent_row_count: u64,
    first_inconsistent_line: Option<u64>,
    debit_sign_counts: SignCheckCounts,
    credit_sign_counts: SignCheckCounts,
}

/// Counts for the rows that move money in one direction.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
struct SignCheckCounts {
    /// Rows whose balance is consistent.
    consistent: u64,
    /// Rows whose balance would be consistent with the opposite sign, and the line of the first one.
    inverted: u64,
    first_inverted_line: u64,
}

impl MappingMismatchDetector {
    /// Adds a row to the evidence. `rounding` is the source's rounding tolerance.
    pub(crate) fn observe_checked_row(&mut self, checked_row: &BalanceCheckedRow, rounding: i128) {
        let row = &checked_row.row;
        let (Some(agreement), Some(balance)) = (checked_row.balance_match, row.balance) else { return };
        let is_broken = agreement == RunningBalanceMatch::Mismatch;
        self.checked_row_count += u64::from(checked_row.has_previous_balance);
        if checked_row.has_previous_balance && is_broken {
            self.inconsistent_row_count += 1;
            self.first_inconsistent_line.get_or_insert(row.line);
        }
        if row.amount == 0 {
            return;
        }
        let direction =
            if row.amount < 0 { &mut self.debit_sign_counts } else { &mut self.credit_sign_counts };
        let inverted = checked_row.expected_balance - 2 * row.amount;
        if !is_broken {
            direction.consistent += 1;
        } else if (inverted - balance).unsigned_abs() <= rounding.unsigned_abs() {
            direction.inverted += 1;
            if direction.inverted == 1 {
                direction.first_inverted_line = row.line;
            }
        }
    }

    /// Returns the first inconsistent balance as a reason why nothing may be posted, and a hint.
    pub(crate) fn first_inconsistency(&self) -> Option<ImportError> {
        let (line, count) = (self.first_inconsistent_line?, self.inconsistent_row_count);
        Some(ImportError::new(InputError::BalanceBreak(line, count)).with_help(
            "look for a missing or changed row; if only the order within a day is lost, set order = \"by running \
             balance\"; to post the rows and report the differences, list the balance column under `unchecked`",
        ))
    }

    /// Returns the reason why nothing may be posted and a hint, or `None` if at most isolated balances are
    /// inconsistent.
    pub(crate) fn rejection_reason(&self) -> Option<ImportError> {
        for (direction, parsed_as, actual) in [
            (self.credit_sign_counts, "deposits", "withdrawals"),
            (self.debit_sign_counts, "withdrawals", "deposits"),
        ] {
            if direction.inverted * ROWS_PER_TOLERATED_SIGN_ERROR > direction.inverted + direction.consistent
            {
                let SignCheckCounts { inverted, first_inverted_line, .. } = direction;
                let cause = InputError::SignInverted(inverted, parsed_as, actual, first_inverted_line);
                return Some(ImportError::new(cause).with_help(
                    "correct amount.sign, amount.credit_column and amount.debit_column, or amount.minus in the mapping",
                ));
            }
        }
        let Self { checked_row_count, inconsistent_row_count, .. } = self;
        (*inconsistent_row_count > 1 && inconsistent_row_count * 2 > *checked_row_count).then(|| {
            ImportError::new(InputError::BalancesMisread(*inconsistent_row_count, *checked_row_count))
                .with_help(
                    "check the mapping's [amount] and [balance]; if only the order within a day is lost, \
                 set order = \"by running balance\"",
                )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::balance_check::BalanceChecker;
    use crate::mapping::{OpeningRule, RowOrder};
    use crate::row::ResolvedRow;

    fn detect_mapping_mismatch(rows: &[(i128, i128)]) -> Option<String> {
        let mut checker = BalanceChecker::new(RowOrder::AsInTheFile, 0, OpeningRule::Zero);
        let mut evidence = MappingMismatchDetector::default();
        let rows = rows.iter().copied().zip(1..).map(|((amount, balance), number)| ResolvedRow {
            number,
            line: number,
            key: "".into(),
            is_fee: false,
            account_index: 0,
            day: 1,
            amount,
            balance: Some(balance),
            contra_rule_index: 0,
            code: 1,
            user_data: (0, 0, 0),
        });
        checker
            .check_day_balances(rows.collect())
            .iter()
            .for_each(|checked_row| evidence.observe_checked_row(checked_row, 0));
        evidence.rejection_reason().map(|error| error.message())
    }

    #[test]
    fn inverted_sign_is_distinguished_from_one_balance_mismatch() {
        assert!(
            detect_mapping_mismatch(&[(900, 900), (400, 500), (100, 600), (100, 700), (50, 750)]).is_some()
        );
        let mut long: Vec<(i128, i128)> = (1..=40).map(|number| (1, number)).collect();
        long.push((5, 35));
        assert_eq!(
            detect_mapping_mismatch(&long),
            None,
            "one row in forty is only reported, like any other break"
        );
        let misread = detect_mapping_mismatch(&[(900, 900), (400, 500), (35, 465)]).unwrap();
        assert!(
            misread.starts_with("by the printed balances, 2 deposits are withdrawals (the first on line 2)")
        );
        assert_eq!(detect_mapping_mismatch(&[(900, 900), (-400, 500), (-35, 400), (-5, 395)]), None);
        assert_eq!(
            detect_mapping_mismatch(&[(100, 700), (-5, 695)]),
            None,
            "the file starts after the account was opened"
        );
        let shuffled = detect_mapping_mismatch(&[(1, 10), (2, 30), (3, 60), (4, 100)]).unwrap();
        assert_eq!(shuffled, "3 of 3 printed balances do not follow from the rows; nothing was imported");
    }
}
