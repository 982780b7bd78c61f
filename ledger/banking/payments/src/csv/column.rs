//! Infers how to read a cell from the rest of its column: whether `04/11/2026` is in April or November, and
//! whether a spreadsheet has rounded the column's numbers.

use crate::reason::{FileError, ItemError, Reason};
use crate::rows::{ITEM_FIELDS, YearLastDate, year_last_date};
use crate::rules::DateOrder;
use crate::values::excerpt;

/// The number of significant digits that spreadsheets keep. They replace the rest with zeros.
const SPREADSHEET_PRECISION_DIGITS: usize = 15;

/// The indices of the fields that hold account, loan and product numbers.
const NUMBER_FIELDS: std::ops::RangeInclusive<usize> = 3..=6;

/// The indices of the date fields.
const DATE_FIELDS: [usize; 2] = [9, 13];

/// Column properties inferred from the rows read so far.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct ColumnHints {
    /// The order of day and month in dates with slashes, as set by the rules or inferred from an unambiguous
    /// date.
    date_order: Option<DateOrder>,
    is_date_order_configured: bool,
    has_mixed_date_orders: bool,
    /// For each field, whether a number was seen that a spreadsheet has not rounded.
    has_unrounded_number: [bool; ITEM_FIELDS.len()],
}

impl ColumnHints {
    pub(super) fn with_date_order(date_order: Option<DateOrder>) -> Self {
        Self { date_order, is_date_order_configured: date_order.is_some(), ..Self::default() }
    }

    /// Updates the inferred properties from a row.
    pub(super) fn observe_row(&mut self, cells: &[String; ITEM_FIELDS.len()]) {
        for index in NUMBER_FIELDS {
            self.has_unrounded_number[index] |= is_spreadsheet_rounded(&cells[index]) == Some(false);
        }
        for observed in
            DATE_FIELDS.iter().filter_map(|index| year_last_date(&cells[*index])?.infer_date_order())
        {
            if !self.is_date_order_configured && *self.date_order.get_or_insert(observed) != observed {
                self.has_mixed_date_orders = true;
            }
        }
    }

    /// Returns the order of day and month, if it is certain.
    pub(super) fn date_order(&self) -> Option<DateOrder> {
        self.date_order.filter(|_| !self.has_mixed_date_orders)
    }

    /// Returns an error if the row has an ambiguous date that needs a rule for the order of day and month.
    pub(super) fn ambiguous_date_error(
        &self,
        cells: &[String; ITEM_FIELDS.len()],
        line: u64,
    ) -> Option<FileError> {
        if self.date_order().is_some() {
            return None;
        }
        let ambiguous =
            |index: &&usize| year_last_date(&cells[**index]).is_some_and(YearLastDate::is_ambiguous);
        let text = &cells[*DATE_FIELDS.iter().find(ambiguous)?];
        let cause = if self.has_mixed_date_orders {
            "some dates in the file have the day first, and others the month"
        } else {
            "no other date in the file shows which comes first"
        };
        let message = format!("'{}' may begin with the day or with the month: {cause}", excerpt(text));
        Some(
            FileError::with_reason(Reason::DateInvalid, fen_messages::message!("error-line", line), message)
                .with_help(
                    "no item was executed; set it in the rules: [csv] dates = \"dd/mm/yyyy\" or \
             \"mm/dd/yyyy\"; or write dates as 2026-03-02",
                ),
        )
    }

    /// Returns an error if a spreadsheet has rounded one of the row's numbers, so that the original cannot be
    /// identified.
    pub(super) fn rounded_number_error(&self, cells: &[String; ITEM_FIELDS.len()]) -> Option<ItemError> {
        let looks_rounded = |index: &usize| {
            !self.has_unrounded_number[*index] && is_spreadsheet_rounded(&cells[*index]) == Some(true)
        };
        let number = &cells[NUMBER_FIELDS.into_iter().find(looks_rounded)?];
        let message = format!(
            "'{}' is a number that a spreadsheet has rounded to {SPREADSHEET_PRECISION_DIGITS} digits: format \
             the column as text and copy the numbers from the original file again; if the number \
             really ends in zeros, write it as =\"{}\"",
            excerpt(number),
            excerpt(number)
        );
        Some(ItemError::new(Reason::AccountIncorrect, message))
    }
}

/// Returns whether a long number has only zeros beyond the digits that a spreadsheet keeps. Returns `None` if
/// the cell is not a long number.
fn is_spreadsheet_rounded(cell: &str) -> Option<bool> {
    let digits = cell.strip_suffix(".0").unwrap_or(cell).as_bytes();
    let is_long = digits.len() > SPREADSHEET_PRECISION_DIGITS && digits.iter().all(u8::is_ascii_digit);
    is_long.then(|| digits[SPREADSHEET_PRECISION_DIGITS..].iter().all(|digit| *digit == b'0'))
}

/// Unwraps a cell that is written as a formula to stop spreadsheets from changing it: `="001017"`.
pub(crate) fn unwrap_formula_cell(cell: &str) -> &str {
    let text = cell.strip_prefix("=\"").and_then(|rest| rest.strip_suffix('"'));
    text.filter(|text| !text.contains('"')).map_or(cell, str::trim)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_row(account: &str, on: &str) -> [String; ITEM_FIELDS.len()] {
        let mut cells: [String; ITEM_FIELDS.len()] = Default::default();
        (cells[6], cells[9]) = (account.to_owned(), on.to_owned());
        cells
    }

    #[test]
    fn rounded_numbers_are_reported_unless_column_has_exact_ones() {
        let rounded = sample_row("6222020200012340000", "");
        let mut column = ColumnHints::default();
        column.observe_row(&rounded);
        assert!(
            column
                .rounded_number_error(&rounded)
                .unwrap()
                .message
                .contains("'6222020200012340000' is a number")
        );
        assert!(column.rounded_number_error(&sample_row("=\"6222020200012340000\"", "")).is_none());
        assert!(
            column.rounded_number_error(&sample_row("100000000000000", "")).is_none(),
            "spreadsheets preserve 15 digits"
        );
        column.observe_row(&sample_row("6222020200012345678", ""));
        assert!(column.rounded_number_error(&rounded).is_none());
    }

    #[test]
    fn one_unambiguous_date_determines_the_order() {
        let ambiguous = sample_row("", "04/11/2026");
        let mut column = ColumnHints::default();
        column.observe_row(&ambiguous);
        assert!(column.ambiguous_date_error(&ambiguous, 2).unwrap().message.contains("no other date"));
        assert!(column.ambiguous_date_error(&sample_row("", "04/04/2026"), 2).is_none());
        column.observe_row(&sample_row("", "13-11-2026"));
        assert_eq!(
            (column.date_order(), column.ambiguous_date_error(&ambiguous, 2)),
            (Some(DateOrder::DayFirst), None)
        );
        column.observe_row(&sample_row("", "11/13/2026"));
        assert!(column.ambiguous_date_error(&ambiguous, 2).unwrap().message.contains("others the month"));
        assert!(
            ColumnHints::with_date_order(Some(DateOrder::MonthFirst))
                .ambiguous_date_error(&ambiguous, 2)
                .is_none()
        );
    }
}
