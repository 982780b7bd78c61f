//! Human-readable output for `fen`: aligned tables, amounts with their currency, and counts with thousands
//! separators.

use crate::i18n;
use comfy_table::{Cell, CellAlignment, ContentArrangement, Table, presets};
use fen_book::AccountId;
pub(crate) use fen_terms::shown::{count, currency, decimal, money, plural, unsigned_money};
pub(crate) use fen_workflows::formatting::{format_balance, format_id};

/// A column of a table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Column {
    /// A left-aligned text column.
    Text(&'static str),
    /// A right-aligned numeric column.
    Number(&'static str),
}

impl Column {
    fn name(self) -> &'static str {
        match self {
            Self::Text(name) | Self::Number(name) => name,
        }
    }
}

/// Renders a table indented by two spaces. The header is omitted if all column names are empty.
pub(crate) fn render_table(columns: &[Column], rows: impl IntoIterator<Item = Vec<String>>) -> String {
    render_rows(columns, &mut rows.into_iter())
}

/// Compiled once for all tables.
fn render_rows(columns: &[Column], rows: &mut dyn Iterator<Item = Vec<String>>) -> String {
    let mut table = Table::new();
    table.load_preset(presets::NOTHING).set_content_arrangement(ContentArrangement::Disabled);
    if columns.iter().any(|column| !column.name().is_empty()) {
        table.set_header(columns.iter().map(|column| header_cell(*column)));
    }
    for row in rows {
        table.add_row(row.into_iter().zip(columns).map(|(text, column)| aligned_cell(text, *column)));
    }
    let mut out = String::new();
    for line in table.lines() {
        let line = line.trim_end();
        if !line.is_empty() {
            out.push_str("  ");
            out.push_str(line.strip_prefix(' ').unwrap_or(line));
        }
        out.push('\n');
    }
    out
}

fn header_cell(column: Column) -> Cell {
    aligned_cell(column.name().to_owned(), column)
}

fn aligned_cell(text: String, column: Column) -> Cell {
    match column {
        Column::Text(_) => Cell::new(text),
        Column::Number(_) => Cell::new(text).set_alignment(CellAlignment::Right),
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
        let rows = rows.map(|row| row.map(str::to_owned).to_vec());
        assert_eq!(
            render_table(&[Column::Text("account"), Column::Number("balance")], rows),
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
