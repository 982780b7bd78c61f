//! What the cells of a column say about each other: whether `04/11/2026` is in April or in November, and whether a spreadsheet has rounded
//! the column's numbers.

use crate::figure::shown;
use crate::reason::{FileFault, ItemFault, Reason};
use crate::rows::{FIELDS, SlashedDay, slashed_day};
use crate::rules::DateOrder;

/// Spreadsheets keep so many digits of a number and write zeros for the rest.
const DIGITS_KEPT: usize = 15;

/// Fields that are numbers of accounts, loans and products, by their places.
const NUMBERS: std::ops::RangeInclusive<usize> = 3..=6;

/// Fields that are days, by their places.
const DAYS: [usize; 2] = [9, 13];

/// What the rows that were read so far say of their columns.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct ColumnSigns {
    /// Which comes first in days with slashes, as the rules state it or a day shows that has one reading.
    order: Option<DateOrder>,
    is_stated: bool,
    has_both_orders: bool,
    /// For each field whether a number was seen that no spreadsheet has rounded.
    is_exact: [bool; FIELDS.len()],
}

impl ColumnSigns {
    pub(super) fn stated(order: Option<DateOrder>) -> Self {
        Self { order, is_stated: order.is_some(), ..Self::default() }
    }

    /// Takes a row into account.
    pub(super) fn look(&mut self, cells: &[String; FIELDS.len()]) {
        for place in NUMBERS {
            self.is_exact[place] |= is_rounded(&cells[place]) == Some(false);
        }
        for shown in DAYS.iter().filter_map(|place| slashed_day(&cells[*place])?.order()) {
            if !self.is_stated && *self.order.get_or_insert(shown) != shown {
                self.has_both_orders = true;
            }
        }
    }

    /// Which of day and month comes first, where that is sure.
    pub(super) fn order(&self) -> Option<DateOrder> {
        self.order.filter(|_| !self.has_both_orders)
    }

    /// Why a row cannot be read without a rule that says which of day and month comes first.
    pub(super) fn doubt(&self, cells: &[String; FIELDS.len()], line: u64) -> Option<FileFault> {
        if self.order().is_some() {
            return None;
        }
        let doubtful = |place: &&usize| slashed_day(&cells[**place]).is_some_and(SlashedDay::is_doubtful);
        let text = &cells[*DAYS.iter().find(doubtful)?];
        let why = if self.has_both_orders {
            "other days of the file have the day first, and others the month"
        } else {
            "no other day of the file shows which comes first"
        };
        let what = format!("'{}' may begin with the day or with the month: {why}", shown(text));
        Some(FileFault::of(Reason::DateInvalid, format!("line {line}"), what).help(
            "nothing of it was done; state it in the rules: [csv] dates = \"dd/mm/yyyy\" or \"mm/dd/yyyy\"; or write days as 2026-03-02",
        ))
    }

    /// What is wrong with a row whose numbers a spreadsheet has rounded: nobody knows whose they were.
    pub(super) fn rounded(&self, cells: &[String; FIELDS.len()]) -> Option<ItemFault> {
        let is_it = |place: &usize| !self.is_exact[*place] && is_rounded(&cells[*place]) == Some(true);
        let number = &cells[NUMBERS.into_iter().find(is_it)?];
        let what = format!(
            "'{}' is a number that a spreadsheet has rounded, which keeps {DIGITS_KEPT} digits: format the column as text there, and take \
             the numbers from the first file again; one that really ends so is written as =\"{}\"",
            shown(number),
            shown(number)
        );
        Some(ItemFault::new(Reason::AccountIncorrect, what))
    }
}

/// Whether a long number has nothing but zeros where a spreadsheet keeps no digits; `None` for what is no long number.
fn is_rounded(cell: &str) -> Option<bool> {
    let digits = cell.strip_suffix(".0").unwrap_or(cell).as_bytes();
    let is_long = digits.len() > DIGITS_KEPT && digits.iter().all(u8::is_ascii_digit);
    is_long.then(|| digits[DIGITS_KEPT..].iter().all(|digit| *digit == b'0'))
}

/// The text of a cell that is written as a formula, so that spreadsheets leave it as it is: `="001017"`.
pub(crate) fn unquoted(cell: &str) -> &str {
    let text = cell.strip_prefix("=\"").and_then(|rest| rest.strip_suffix('"'));
    text.filter(|text| !text.contains('"')).map_or(cell, str::trim)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(account: &str, on: &str) -> [String; FIELDS.len()] {
        let mut cells: [String; FIELDS.len()] = Default::default();
        (cells[6], cells[9]) = (account.to_owned(), on.to_owned());
        cells
    }

    #[test]
    fn rounded_numbers_are_named_unless_the_column_has_others() {
        let rounded = row("6222020200012340000", "");
        let mut column = ColumnSigns::default();
        column.look(&rounded);
        assert!(column.rounded(&rounded).unwrap().what.contains("'6222020200012340000' is a number"));
        assert!(column.rounded(&row("=\"6222020200012340000\"", "")).is_none());
        assert!(column.rounded(&row("100000000000000", "")).is_none(), "15 digits are kept");
        column.look(&row("6222020200012345678", ""));
        assert!(column.rounded(&rounded).is_none());
    }

    #[test]
    fn one_day_settles_the_order_of_the_others() {
        let doubtful = row("", "04/11/2026");
        let mut column = ColumnSigns::default();
        column.look(&doubtful);
        assert!(column.doubt(&doubtful, 2).unwrap().what.contains("no other day"));
        assert!(column.doubt(&row("", "04/04/2026"), 2).is_none());
        column.look(&row("", "13-11-2026"));
        assert_eq!((column.order(), column.doubt(&doubtful, 2)), (Some(DateOrder::DayFirst), None));
        column.look(&row("", "11/13/2026"));
        assert!(column.doubt(&doubtful, 2).unwrap().what.contains("others the month"));
        assert!(ColumnSigns::stated(Some(DateOrder::MonthFirst)).doubt(&doubtful, 2).is_none());
    }
}
