//! Reads OFAC's CSV files, which have no header, and a bank's own list.

use super::{ListEntry, ListError, ListFormat};
use fen_tabular::{HeaderRow, TableConfig, TableError, TableReader, TextEncoding};
use std::fmt::Display;

/// OFAC's marker for an empty cell.
const OFAC_NULL: &str = "-0-";
/// The number of columns in OFAC's `sdn.csv`, and the index of the name column.
const OFAC_SDN_CSV_LAYOUT: (usize, usize) = (12, 1);
/// The number of columns in OFAC's `alt.csv`, and the index of the name column.
const OFAC_ALT_CSV_LAYOUT: (usize, usize) = (5, 3);

fn malformed_error(error: impl Display) -> ListError {
    ListError::Malformed(error.to_string())
}

pub(super) fn parse(
    file: &[u8],
    encoding: Option<TextEncoding>,
) -> Result<(ListFormat, Vec<ListEntry>), ListError> {
    let first_line = String::from_utf8_lossy(file.split(|byte| *byte == b'\n').next().unwrap_or_default());
    if first_line.starts_with(|first: char| first.is_ascii_digit()) && first_line.contains(OFAC_NULL) {
        // OFAC ends its files with an MS-DOS end-of-file character.
        let file = file.trim_ascii_end();
        Ok((ListFormat::OfacCsv, parse_ofac(file.strip_suffix(b"\x1a").unwrap_or(file))?))
    } else {
        Ok((ListFormat::BankCsv, parse_bank_list(file, encoding)?))
    }
}

fn parse_ofac(file: &[u8]) -> Result<Vec<ListEntry>, ListError> {
    let config = TableConfig { header: HeaderRow::None, delimiter: Some(b','), ..TableConfig::default() };
    let (mut table, mut entries) = (TableReader::open(file, &config).map_err(malformed_error)?, Vec::new());
    while let Some(row) = table.next_row().map_err(malformed_error)? {
        let width = row.cells().count();
        let layout =
            [OFAC_SDN_CSV_LAYOUT, OFAC_ALT_CSV_LAYOUT].into_iter().find(|(columns, _)| *columns == width);
        let (_, name) = layout
            .ok_or_else(|| ListError::UnknownFormat(format!("line {} has {width} columns", row.line())))?;
        let mut entry = ListEntry { id: row.cell(0).to_owned(), names: Vec::new() };
        entry.add_name(row.cell(name).trim_start_matches(OFAC_NULL), false);
        entries.push(entry);
    }
    Ok(entries)
}

/// Returns whether a file has non-ASCII text that is valid UTF-8, but no byte-order mark to confirm it.
fn is_non_ascii_utf_8_without_bom(file: &[u8]) -> bool {
    std::str::from_utf8(file).is_ok_and(|text| !text.is_ascii() && !text.starts_with('\u{feff}'))
}

fn parse_bank_list(file: &[u8], encoding: Option<TextEncoding>) -> Result<Vec<ListEntry>, ListError> {
    if let Some(encoding) = encoding.filter(|encoding| *encoding != TextEncoding::UTF_8)
        && is_non_ascii_utf_8_without_bom(file)
    {
        return Err(ListError::AmbiguousEncoding(encoding));
    }
    let table_error = |error: TableError| {
        if let TableError::Encoding(error) = error {
            ListError::Encoding(error)
        } else {
            malformed_error(error)
        }
    };
    let config = TableConfig {
        encoding,
        expected_column_names: vec!["name".to_owned()],
        allow_short_rows: true,
        ..TableConfig::default()
    };
    let mut table = TableReader::open(file, &config).map_err(table_error)?;
    let [name, id, aliases] =
        ["name", "id", "aliases"].map(|column| table.find_column(column).map_err(malformed_error));
    let name = name?
        .ok_or_else(|| ListError::UnknownFormat(format!("the columns are {}", table.header().join(", "))))?;
    let (id, aliases, mut entries) = (id?, aliases?, Vec::new());
    while let Some(row) = table.next_row().map_err(table_error)? {
        let id = id.map(|column| row.cell(column)).filter(|id| !id.is_empty());
        let mut entry = ListEntry {
            id: id.map_or_else(|| format!("line {}", row.line()), str::to_owned),
            names: Vec::new(),
        };
        entry.add_name(row.cell(name), false);
        for alias in aliases.map_or("", |column| row.cell(column)).split(';') {
            entry.add_name(alias, false);
        }
        entries.push(entry);
    }
    Ok(entries)
}
