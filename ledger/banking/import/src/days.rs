//! Groups the rows of an import by day, oldest first, in posting order.

use crate::error::ImportError;
use crate::row::{FileConventions, ImportRow, ResolvedRow};
use crate::spool::{RowSpool, SpooledRows};
use std::collections::{HashMap, HashSet};

/// An iterator over the days of an import.
pub(crate) struct RowsByDay<'s> {
    rows: SpooledRows<'s>,
    next: Option<ImportRow>,
    convention: FileConventions,
    overlapping_row_count: u64,
}

impl<'s> RowsByDay<'s> {
    /// Starts at the oldest day.
    pub(crate) fn new(spool: &'s RowSpool, convention: FileConventions) -> Result<Self, ImportError> {
        let mut rows = spool.sorted_rows()?;
        let next = rows.next()?;
        Ok(Self { rows, next, convention, overlapping_row_count: 0 })
    }

    /// Returns the rows of the next non-empty day in the bank's posting order, or `None` at the end.
    pub(crate) fn next_day(&mut self) -> Result<Option<Vec<ResolvedRow>>, ImportError> {
        if self.next.is_none() {
            return Ok(None);
        }
        let mut day: Vec<ImportRow> = Vec::new();
        while let Some(entry) =
            self.next.take_if(|entry| day.first().is_none_or(|first| first.day == entry.day))
        {
            day.push(entry);
            self.next = self.rows.next()?;
        }
        let count = day.len();
        let mut day = remove_overlapping_rows(day);
        self.overlapping_row_count += (count - day.len()) as u64;
        if self.convention.is_newest_first {
            day.reverse();
        }
        Ok(Some(day.into_iter().flat_map(|entry| entry.into_resolved_rows(&self.convention)).collect()))
    }

    /// Returns the number of rows dropped so far because another export in the import also contains them.
    pub(crate) fn overlapping(&self) -> u64 {
        self.overlapping_row_count
    }
}

/// Removes a day's rows that occur in several exports. Of identical rows, it keeps the highest count found in
/// any one export.
fn remove_overlapping_rows(day: Vec<ImportRow>) -> Vec<ImportRow> {
    if day.iter().all(|entry| Some(entry.export_index) == day.first().map(|first| first.export_index)) {
        return day;
    }
    // For each distinct row: how many were kept, and how many the current export has contained so far.
    let mut seen = HashMap::new();
    // A spreadsheet may have re-saved one of the exports. If a row has no seconds, the seconds of other rows
    // must be ignored.
    let minute_key =
        |entry: &ImportRow| (entry.key.as_saved_by_spreadsheet(false), entry.account_index, entry.amount);
    let minutes: HashSet<_> = day.iter().filter(|entry| entry.key.has_no_seconds()).map(minute_key).collect();
    let is_new = |entry: &ImportRow| {
        let row = Some(minute_key(entry)).filter(|row| minutes.contains(row));
        let row = row
            .unwrap_or_else(|| (entry.key.as_saved_by_spreadsheet(true), entry.account_index, entry.amount));
        let (kept, section, count) = seen.entry(row).or_insert((0_u32, entry.export_index, 0_u32));
        if *section != entry.export_index {
            (*section, *count) = (entry.export_index, 0);
        }
        *count += 1;
        let is_new = *count > *kept;
        *kept = (*kept).max(*count);
        is_new
    };
    day.into_iter().filter(is_new).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::row::DirectionIndicator;

    #[test]
    fn overlapping_exports_count_once() {
        let entry = |number: u64, section, key: &str| ImportRow {
            number,
            line: number,
            export_index: section,
            day: 1,
            account_index: 0,
            amount: -250,
            side: DirectionIndicator::Signed,
            fee: 0,
            balance: None,
            contra_rule_index: 0,
            code: 1,
            user_data: (0, 0, 0),
            key: key.into(),
        };
        let day = vec![
            entry(1, 0, "coffee"),
            entry(2, 0, "book"),
            entry(3, 1, "coffee"),
            entry(4, 1, "coffee"),
            entry(5, 2, "book"),
            entry(6, 2, "coffee"),
        ];
        let kept: Vec<u64> = remove_overlapping_rows(day).iter().map(|entry| entry.number).collect();
        assert_eq!(kept, [1, 2, 4]);
        let timed = |keys: &[(u32, &str)]| {
            let day = keys.iter().zip(1..).map(|((section, key), number)| entry(number, *section, key));
            remove_overlapping_rows(day.collect()).len()
        };
        assert_eq!(timed(&[(0, "x 14:05:33"), (0, "x 14:05:47"), (1, "x 14:05"), (1, "x 14:05")]), 2);
        assert_eq!(timed(&[(0, "x 14:05:33"), (1, "x 14:05:47")]), 2, "two payments in the same minute");
        let single_export = vec![entry(1, 3, "coffee"), entry(2, 3, "coffee")];
        assert_eq!(remove_overlapping_rows(single_export).len(), 2);
    }
}
