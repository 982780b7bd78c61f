//! Detects whether a file lists its newest row first, as most banks do.
//!
//! The dates of each account's rows decide, or the printed balances if all rows have the same date. The rows
//! of a day are then processed from last to first, so that the ledger has them in the order in which the bank
//! posted them.

use crate::row::ImportRow;

/// The ordering evidence collected so far.
#[derive(Default, Debug)]
pub(crate) struct RowOrderDetector {
    last_row_by_account: Vec<Option<LastRow>>,
    ascending_date_count: u64,
    descending_date_count: u64,
    forward_balance_matches: u64,
    backward_balance_matches: u64,
}

/// The most recently seen row of an account.
#[derive(Clone, Copy, Debug)]
struct LastRow {
    day: u32,
    amount: i128,
    balance: Option<i128>,
}

impl RowOrderDetector {
    /// Records the next row of the file.
    pub(crate) fn observe_row(&mut self, entry: &ImportRow) {
        let index = entry.account_index as usize;
        if index >= self.last_row_by_account.len() {
            self.last_row_by_account.resize(index + 1, None);
        }
        let current = LastRow { day: entry.day, amount: entry.amount, balance: entry.balance };
        let Some(last) = self.last_row_by_account[index].replace(current) else { return };
        self.ascending_date_count += u64::from(current.day > last.day);
        self.descending_date_count += u64::from(current.day < last.day);
        if let (Some(before), Some(after)) = (last.balance, current.balance) {
            // The direction of an amount may not be known yet, so compare magnitudes.
            let explains =
                |from: i128, to: i128, amount: i128| amount != 0 && (to - from).abs() == amount.abs();
            self.forward_balance_matches += u64::from(explains(before, after, current.amount));
            self.backward_balance_matches += u64::from(explains(after, before, last.amount));
        }
    }

    /// Returns whether the newest row comes first.
    pub(crate) fn is_newest_first(&self) -> bool {
        (self.descending_date_count, self.backward_balance_matches)
            > (self.ascending_date_count, self.forward_balance_matches)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::row::DirectionIndicator;

    fn is_newest_first(rows: &[(u32, u32, i128, Option<i128>)]) -> bool {
        let mut detector = RowOrderDetector::default();
        for ((account_index, day, amount, balance), number) in rows.iter().copied().zip(1..) {
            let user_data = (0, 0, 0);
            let (side, fee, contra_rule_index, code) = (DirectionIndicator::Signed, 0, 0, 1);
            let key = "".into();
            detector.observe_row(&ImportRow {
                number,
                line: number,
                export_index: 0,
                day,
                account_index,
                amount,
                side,
                fee,
                balance,
                contra_rule_index,
                code,
                user_data,
                key,
            });
        }
        detector.is_newest_first()
    }

    #[test]
    fn row_order_is_inferred_from_dates_then_balances() {
        assert!(is_newest_first(&[(0, 9, 1, None), (0, 8, 1, None), (1, 9, 1, None), (1, 7, 1, None)]));
        assert!(!is_newest_first(&[(0, 8, 1, None), (0, 9, 1, None), (1, 7, 1, None)]));
        assert!(!is_newest_first(&[(0, 8, 1, None), (0, 8, 1, None)]));
        assert!(is_newest_first(&[(0, 8, -4, Some(171)), (0, 8, -20, Some(175)), (0, 8, 15, Some(195))]));
        assert!(!is_newest_first(&[(0, 8, 15, Some(195)), (0, 8, -20, Some(175)), (0, 8, -4, Some(171))]));
    }
}
