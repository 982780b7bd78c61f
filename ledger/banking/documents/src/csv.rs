//! A paper as CSV: what it is about, a line each, then its table under its heads. Spreadsheets read it by a click.

use crate::paper::{Paper, PaperTable};
use crate::settings::PaperSettings;

/// By which spreadsheets know UTF-8.
const MARK: &str = "\u{feff}";

/// See the module.
pub(crate) fn write(paper: &Paper, settings: &PaperSettings) -> Vec<u8> {
    let mut out = MARK.to_owned();
    let head = [settings.bank.clone(), paper.title.clone()];
    for text in head.iter().filter(|text| !text.is_empty()) {
        line(&mut out, &[text.as_str()]);
    }
    if !paper.holder.is_empty() {
        line(&mut out, &[crate::words::PaperWords::of(paper.language).customer, &paper.holder.join(", ")]);
    }
    for (name, value) in &paper.facts {
        line(&mut out, &[name.as_str(), value]);
    }
    for text in paper.text.iter().chain(&paper.end) {
        line(&mut out, &[text.as_str()]);
    }
    if let Some(table) = &paper.table {
        out.push_str("\r\n");
        rows(&mut out, table);
    }
    out.into_bytes()
}

fn rows(out: &mut String, table: &PaperTable) {
    line(out, &table.columns.iter().map(|column| column.name.as_str()).collect::<Vec<_>>());
    for row in &table.rows {
        let cells = row
            .iter()
            .zip(&table.columns)
            .map(|(cell, column)| if column.is_figure { cell.replace(',', "") } else { cell.clone() });
        let cells: Vec<String> = cells.collect();
        line(out, &cells.iter().map(String::as_str).collect::<Vec<_>>());
    }
}

fn line(out: &mut String, cells: &[&str]) {
    for (place, cell) in cells.iter().enumerate() {
        if place > 0 {
            out.push(',');
        }
        // A text that begins like a formula is none: somebody else may have written it.
        let is_figure =
            cell.trim_start_matches('-').bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        let is_formula = cell.starts_with(['=', '+', '-', '@', '\t', '\r']) && !is_figure;
        let cell = if is_formula { format!("'{cell}") } else { (*cell).to_owned() };
        if cell.contains([',', '"', '\n', '\r']) {
            out.push('"');
            out.push_str(&cell.replace('"', "\"\""));
            out.push('"');
        } else {
            out.push_str(&cell);
        }
    }
    out.push_str("\r\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_plain_and_texts_are_no_formulas() {
        let mut table = PaperTable::under(&["Details", ">Paid in"]);
        table.rows.push(vec!["=1+1, \"rent\"".to_owned(), "-1,200.00".to_owned()]);
        let paper = Paper {
            title: "Statement".to_owned(),
            holder: vec!["王伟".to_owned()],
            table: Some(table),
            ..Paper::default()
        };
        let written = String::from_utf8(write(&paper, &PaperSettings::default())).expect("text");
        let wanted = "\u{feff}Statement\r\nCustomer,王伟\r\n\r\nDetails,Paid in\r\n\"'=1+1, \"\"rent\"\"\",-1200.00\r\n";
        assert_eq!(written, wanted);
    }
}
