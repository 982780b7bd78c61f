//! Detects whether a file lists its newest row first, as most banks do.
//!
//! The dates of each account's rows decide, or the printed balances if all rows have the same date. The rows
//! of a day are then processed from last to first, so that the ledger has them in the order in which the bank
//! posted them.

use crate::row::ImportRow;

/// The ordering evidence collected so far.
#[derive(Default, Debug)]
pub(crate) struct RowOrderDetector {
    last: Vec<Option<LastRow>>,
    rising: u64,
    falling: u64,
    forward: u64,
    backward: u64,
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
        let index = entry.account as usize;
        if index >= self.last.len() {
            self.last.resize(index + 1, None);
        }
        let current = LastRow { day: entry.day, amount: entry.amount, balance: entry.balance };
        let Some(last) = self.last[index].replace(current) else { return };
        self.rising += u64::from(current.day > last.day);
        self.falling += u64::from(current.day < last.day);
        if let (Some(before), Some(after)) = (last.balance, current.balance) {
            // The direction of an amount may not be known yet, so compare magnitudes.
            let explains =
                |from: i128, to: i128, amount: i128| amount != 0 && (to - from).abs() == amount.abs();
            self.forward += u64::from(explains(before, after, current.amount));
            self.backward += u64::from(explains(after, before, last.amount));
        }
    }

    /// Returns whether the newest row comes first.
    pub(crate) fn is_newest_first(&self) -> bool {
        (self.falling, self.backward) > (self.rising, self.forward)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::row::DirectionIndicator;

    fn is_newest_first(rows: &[(u32, u32, i128, Option<i128>)]) -> bool {
        let mut detector = RowOrderDetector::default();
        for ((account, day, amount, balance), number) in rows.iter().copied().zip(1..) {
            let user_data = (0, 0, 0);
            let (side, fee, contra, code) = (DirectionIndicator::Signed, 0, 0, 1);
            let key = "".into();
            detector.observe_row(&ImportRow {
                number,
                line: number,
                section: 0,
                day,
                account,
                amount,
                side,
                fee,
                balance,
                contra,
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
