//! Renders a document as CSV: one line per summary field, then the table with its header row. Spreadsheets can open it
//! directly.

use crate::model::{CustomerDocument, DocumentTable};
use crate::settings::DocumentSettings;

/// The byte order mark, by which spreadsheets detect UTF-8.
const BOM: &str = "\u{feff}";

/// Renders a document as CSV.
pub(crate) fn write(document: &CustomerDocument, settings: &DocumentSettings) -> Vec<u8> {
    let mut out = BOM.to_owned();
    let header = [settings.bank.clone(), document.title.clone()];
    for text in header.iter().filter(|text| !text.is_empty()) {
        write_line(&mut out, &[text.as_str()]);
    }
    if !document.recipient_lines.is_empty() {
        write_line(
            &mut out,
            &[
                fen_messages::labels::DocumentLabels::of(document.language).customer,
                &document.recipient_lines.join(", "),
            ],
        );
    }
    for (name, value) in &document.summary_fields {
        write_line(&mut out, &[name.as_str(), value]);
    }
    for text in document.opening_paragraphs.iter().chain(&document.closing_paragraphs) {
        write_line(&mut out, &[text.as_str()]);
    }
    if let Some(table) = &document.table {
        out.push_str("\r\n");
        write_table(&mut out, table);
    }
    out.into_bytes()
}

fn write_table(out: &mut String, table: &DocumentTable) {
    write_line(out, &table.columns.iter().map(|column| column.name.as_str()).collect::<Vec<_>>());
    for row in &table.rows {
        let cells = row
            .iter()
            .zip(&table.columns)
            .map(|(cell, column)| if column.is_numeric { cell.replace(',', "") } else { cell.clone() });
        let cells: Vec<String> = cells.collect();
        write_line(out, &cells.iter().map(String::as_str).collect::<Vec<_>>());
    }
}

fn write_line(out: &mut String, cells: &[&str]) {
    let quote = |cell: &&str| {
        // Escape text that starts like a formula, since it may come from an untrusted source.
        let cell = fen_tabular::escape_formula_cell(cell).to_string();
        // Spreadsheets in many locales split cells at semicolons or tabs.
        let needs_quotes = cell.contains([',', ';', '\t', '"', '\n', '\r']);
        if needs_quotes { format!("\"{}\"", cell.replace('"', "\"\"")) } else { cell }
    };
    out.push_str(&(cells.iter().map(quote).collect::<Vec<_>>().join(",") + "\r\n"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_unformatted_and_formulas_are_escaped() {
        let mut table = DocumentTable::with_headers(&["Details", ">Paid in"]);
        table.rows.push(vec!["=1+1, \"rent\"".to_owned(), "-1,200.00".to_owned()]);
        let document = CustomerDocument {
            title: "Statement".to_owned(),
            recipient_lines: vec!["王伟".to_owned()],
            table: Some(table),
            ..CustomerDocument::default()
        };
        let written = String::from_utf8(write(&document, &DocumentSettings::default())).expect("text");
        let expected = "\u{feff}Statement\r\nCustomer,王伟\r\n\r\nDetails,Paid in\r\n\"'=1+1, \"\"rent\"\"\",-1200.00\r\n";
        assert_eq!(written, expected);
    }

    #[test]
    fn formulas_after_a_semicolon_or_in_full_width_are_inert() {
        let mut out = String::new();
        write_line(&mut out, &["a;=1+1", "＝1+1"]);
        assert_eq!(out, "\"a;=1+1\",'＝1+1\r\n");
    }
}
