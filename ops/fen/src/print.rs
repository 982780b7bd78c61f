//! Human-readable output for `fen`: aligned tables, amounts with their currency, and counts with thousands
//! separators.

use crate::i18n;
use fen_book::AccountId;
pub(crate) use fen_terms::shown::{count, currency, decimal, money, plural, unsigned_money};
pub(crate) use fen_workflows::formatting::{format_balance, format_id, format_total};
use fen_workflows::loan::{LoanComponent, LoanResponse};
use std::fmt::{Display, Write as _};
use std::iter::repeat_n;
use unicode_width::UnicodeWidthStr as _;

/// A table with one row for each item, built column by column. The header is omitted if all column names are empty.
pub(crate) struct Table<T> {
    items: Vec<T>,
    columns: Vec<Column>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum CellAlignment {
    Left,
    Right,
}

/// A column's name and cells. They share one string, because a table can have millions of rows.
struct Column {
    alignment: CellAlignment,
    text: String,
    ends: Vec<usize>,
}

impl Column {
    /// Returns the lines of a cell. Row 0 is the header.
    fn lines(&self, row: usize) -> std::str::Split<'_, char> {
        self.text[row.checked_sub(1).map_or(0, |previous| self.ends[previous])..self.ends[row]].split('\n')
    }
}

impl<T: Copy> Table<T> {
    /// Creates a table without columns. The items are usually references.
    pub(crate) fn of(items: impl IntoIterator<Item = T>) -> Self {
        Self { items: items.into_iter().collect(), columns: Vec::new() }
    }

    /// Adds a left-aligned column.
    pub(crate) fn text<V: Display>(self, name: &str, cell: impl FnMut(T) -> V) -> Self {
        self.column(name, CellAlignment::Left, cell)
    }

    /// Adds a right-aligned column.
    pub(crate) fn number<V: Display>(self, name: &str, cell: impl FnMut(T) -> V) -> Self {
        self.column(name, CellAlignment::Right, cell)
    }

    fn column<V: Display>(
        mut self,
        name: &str,
        alignment: CellAlignment,
        mut cell: impl FnMut(T) -> V,
    ) -> Self {
        let (mut text, mut ends) = (name.to_owned(), vec![name.len()]);
        for item in &self.items {
            write!(text, "{}", cell(*item)).expect("writing to a string cannot fail");
            ends.push(text.len());
        }
        self.columns.push(Column { alignment, text, ends });
        self
    }

    /// Keeps the column that was added last only if a condition holds.
    pub(crate) fn only_if(mut self, is_shown: bool) -> Self {
        self.columns.pop_if(|_| !is_shown);
        self
    }

    /// Renders the table, indented by two spaces.
    pub(crate) fn render(&self) -> String {
        render_columns(&self.columns, self.items.len())
    }

    /// Renders the table, or returns `empty` if it has no rows.
    pub(crate) fn render_or(&self, empty: &str) -> String {
        if self.items.is_empty() { empty.to_owned() } else { self.render() }
    }
}

fn render_columns(columns: &[Column], row_count: usize) -> String {
    let width = |column: &Column| (0..=row_count).flat_map(|row| column.lines(row)).map(str::width).max();
    let widths: Vec<usize> = columns.iter().filter_map(width).collect();
    let first_row = usize::from(columns.iter().all(|column| column.ends[0] == 0));
    let mut out = String::new();
    for row in first_row..=row_count {
        for line in 0..columns.iter().map(|column| column.lines(row).count()).max().unwrap_or(0) {
            let start = out.len();
            for (column, width) in columns.iter().zip(&widths) {
                let text = column.lines(row).nth(line).unwrap_or_default();
                // A column without any text is one space wide.
                let padding = width.max(&1) - text.width();
                let before = if column.alignment == CellAlignment::Right { padding } else { 0 };
                out.extend(repeat_n(' ', 2 + before));
                out.push_str(text);
                out.extend(repeat_n(' ', padding - before));
            }
            out.truncate(start + out[start..].trim_end().len());
            out.push('\n');
        }
    }
    out
}

/// Renders labels with right-aligned values. A value of `None` omits its label.
pub(crate) fn labelled_numbers(
    rows: impl IntoIterator<Item = (impl Display, impl Into<Option<String>>)>,
) -> String {
    labelled_values(rows, CellAlignment::Right)
}

/// Like [`labelled_numbers`], with left-aligned values.
pub(crate) fn labelled_texts(
    rows: impl IntoIterator<Item = (impl Display, impl Into<Option<String>>)>,
) -> String {
    labelled_values(rows, CellAlignment::Left)
}

fn labelled_values(
    rows: impl IntoIterator<Item = (impl Display, impl Into<Option<String>>)>,
    alignment: CellAlignment,
) -> String {
    let rows: Vec<_> = rows.into_iter().filter_map(|(label, value)| Some((label, value.into()?))).collect();
    Table::of(&rows).text("", |(label, _)| label).column("", alignment, |(_, value)| value).render()
}

/// Formats an id that a response has in decimal.
pub(crate) fn display_id(id: &str) -> String {
    id.parse().map_or_else(|_| id.to_owned(), format_id)
}

/// Formats the loan's rate and its cost including all fees, or returns `None` if the loan does not report its
/// rate.
pub(crate) fn format_rate_and_annual_cost(loan: &LoanResponse) -> Option<String> {
    let (rate, per) = (loan.rate.as_ref()?, loan.rate_per.as_ref()?);
    let cost = loan.annual_cost.as_ref().map(|cost| translate!("cli-loan-annualised-cost-cost", cost));
    let floating = loan.reference_rate.as_ref().zip(loan.margin.as_ref());
    let floating =
        floating.map(|(reference, margin)| translate!("cli-loan-reference-and-margin", reference, margin));
    Some(
        translate!("cli-loan-rate-per-period", rate, per = i18n::translate_name(per))
            + &floating.unwrap_or_default()
            + &cost.unwrap_or_default(),
    )
}

/// Returns the name of a part of what is paid on a loan.
pub(crate) fn loan_component_name(component: LoanComponent) -> &'static str {
    match component {
        LoanComponent::Principal => text!("cli-common-principal"),
        LoanComponent::Interest => text!("cli-common-interest"),
        LoanComponent::Fees => text!("cli-common-fees"),
        LoanComponent::Penalties => text!("cli-common-penalties"),
        LoanComponent::Overpayment => text!("cli-common-overpayment"),
        LoanComponent::Recovery => text!("cli-statement-recovery"),
    }
}

/// Returns the role of a control account, or the id of any other account.
pub(crate) fn account_name(id: AccountId) -> String {
    let role = fen_ledger::control_role(id).or(fen_ledger::deposit_role(id));
    let role = role.map(|role| i18n::translate_name(role).to_owned());
    role.or_else(|| internal_account_name(id)).unwrap_or_else(|| format_id(id.get()))
}

/// Returns the name of an internal general ledger account. Some of these names end with a currency.
pub(crate) fn internal_account_name(id: AccountId) -> Option<String> {
    let (kind, foreign) = fen_accounting::internal::classify_account(id)?;
    let name = i18n::translate_name(kind.name());
    Some(foreign.map_or_else(|| name.to_owned(), |foreign| format!("{name} {}", currency(foreign))))
}

/// Quotes a text so that a shell treats it as a single word.
pub(crate) fn shell_quote(text: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./:,@%+=".contains(&byte);
    if !text.is_empty() && text.bytes().all(is_plain) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', "'\\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_right_aligned() {
        let rows = [["cash", "1.00"], ["customers", "-12,345.60"]];
        assert_eq!(
            Table::of(rows).text("account", |row| row[0]).number("balance", |row| row[1]).render(),
            "  account       balance\n  cash             1.00\n  customers  -12,345.60\n"
        );
    }

    #[test]
    fn printed_ids_and_paths_are_valid_shell_arguments() {
        assert_eq!(format_id(4711), "4711");
        assert_eq!(format_id(u128::from(u64::MAX) + 1), "00000000-0000-0001-0000-000000000000");
        assert_eq!(shell_quote("./books"), "./books");
        assert_eq!(shell_quote("my books"), "'my books'");
        assert_eq!(shell_quote("anna's"), r"'anna'\''s'");
    }
}
