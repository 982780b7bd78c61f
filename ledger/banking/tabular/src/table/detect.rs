//! Detects the header row and the delimiter from the start of a file.

use super::{HeaderRow, TableConfig, count_matching_names};
use crate::name::canonical_name;
use csv::{ReaderBuilder, StringRecord};

/// Candidate delimiters. Ties go to the earliest, because a comma may also be a decimal separator.
const CANDIDATE_DELIMITERS: [u8; 4] = *b";\t|,";

/// The number of rows examined. Title sections are shorter than this.
const SAMPLED_ROWS_MAX: usize = 64;

/// The detected layout of a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct TableLayout {
    /// The cell delimiter.
    pub(super) delimiter: u8,
    /// The length in bytes of an Excel-style delimiter declaration line: `sep=;`.
    pub(super) skipped_bytes: usize,
    /// The number of non-empty rows before the header.
    pub(super) header_index: usize,
}

pub(super) fn detect_layout(head: &[u8], config: &TableConfig) -> TableLayout {
    if let Some((delimiter, skipped)) = parse_delimiter_hint_line(head) {
        let rows = read_leading_rows(&head[skipped..], delimiter, config.quote);
        let (header, _) = find_header_row(&rows, config);
        return TableLayout { delimiter, skipped_bytes: skipped, header_index: header };
    }
    let configured = config.delimiter.into_iter();
    let candidates =
        configured.chain(CANDIDATE_DELIMITERS.into_iter().filter(|other| Some(*other) != config.delimiter));
    let fallback =
        TableLayout { delimiter: config.delimiter.unwrap_or(b','), skipped_bytes: 0, header_index: 0 };
    let mut best = (fallback, DelimiterScore { matched_header_count: 0, column_count: 0 });
    for delimiter in candidates {
        let rows = read_leading_rows(head, delimiter, config.quote);
        let (header, matched_header_count) = find_header_row(&rows, config);
        // If no names match, a configured delimiter wins. Otherwise the one that consistently yields the most
        // columns does.
        let column_count = if config.delimiter.is_some() {
            0
        } else {
            typical_column_count(&rows[header.min(rows.len())..])
        };
        let score = DelimiterScore { matched_header_count, column_count };
        if score > best.1 {
            best = (TableLayout { delimiter, skipped_bytes: 0, header_index: header }, score);
        }
    }
    best.0
}

/// The score of a delimiter: the number of header names that it yields, then the number of columns.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct DelimiterScore {
    matched_header_count: usize,
    column_count: usize,
}

fn parse_delimiter_hint_line(head: &[u8]) -> Option<(u8, usize)> {
    let end = head.iter().position(|byte| matches!(byte, b'\n' | b'\r'))?;
    let line: Vec<u8> = head[..end].iter().copied().filter(|byte| !matches!(byte, b'"' | b' ')).collect();
    let (prefix, rest) = line.split_at_checked(4)?;
    let delimiter =
        *rest.first().filter(|delimiter| delimiter.is_ascii_punctuation() || **delimiter == b'\t')?;
    let is_only = rest.iter().all(|byte| CANDIDATE_DELIMITERS.contains(byte) || *byte == delimiter);
    let length = end + 1 + usize::from(head[end..].starts_with(b"\r\n"));
    (prefix.eq_ignore_ascii_case(b"sep=") && is_only).then_some((delimiter, length))
}

/// Returns the first non-empty rows.
fn read_leading_rows(head: &[u8], delimiter: u8, quote: u8) -> Vec<StringRecord> {
    let mut reader = ReaderBuilder::new();
    let reader = reader.delimiter(delimiter).quote(quote).has_headers(false).flexible(true).from_reader(head);
    let is_non_empty = |row: &StringRecord| row.iter().any(|cell| !cell.trim().is_empty());
    reader.into_records().map_while(Result::ok).filter(is_non_empty).take(SAMPLED_ROWS_MAX).collect()
}

/// Returns the index of the first row with the most requested names, and the number of names that it has.
fn find_header_row(rows: &[StringRecord], config: &TableConfig) -> (usize, usize) {
    if config.header == HeaderRow::None {
        return (0, 0);
    }
    let expected_names: Vec<String> =
        config.expected_column_names.iter().map(|name| canonical_name(name).into_owned()).collect();
    let mut best = (0, 0);
    for (index, row) in rows.iter().enumerate() {
        let names = count_matching_names(row, &expected_names);
        if names > best.1 {
            best = (index, names);
        }
    }
    best
}

/// Returns the column count reached by at least three quarters of the rows, which ignores headers and totals.
fn typical_column_count(rows: &[StringRecord]) -> usize {
    let mut widths: Vec<usize> = rows.iter().map(StringRecord::len).collect();
    widths.sort_unstable();
    widths.get(widths.len() / 4).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn detected_layout(
        text: &str,
        expected_column_names: &[&str],
        delimiter: Option<u8>,
    ) -> (char, usize, usize) {
        let expected_column_names = expected_column_names.iter().map(|name| (*name).to_owned()).collect();
        let found = detect_layout(
            text.as_bytes(),
            &TableConfig { delimiter, expected_column_names, ..TableConfig::default() },
        );
        (char::from(found.delimiter), found.skipped_bytes, found.header_index)
    }

    #[test]
    fn requested_names_determine_delimiter_and_header() {
        let file = "Kontostand;1.234,50 EUR\n\nDatum;Betrag\n1.3.;5,00\n";
        assert_eq!(detected_layout(file, &["datum", "BETRAG"], None), (';', 0, 1));
        assert_eq!(detected_layout(file, &["datum", "BETRAG"], Some(b',')), (';', 0, 1));
        assert_eq!(detected_layout("a\tb\n1\t2,5\n", &["b"], Some(b';')), ('\t', 0, 0));
        assert_eq!(detected_layout("sep=;\r\na;b\r\n", &["b"], Some(b',')), (';', 7, 0));
        assert_eq!(detected_layout("\"sep=|\"\na|b\n", &[], None), ('|', 8, 0));
        assert_eq!(detected_layout("separate,b\n", &[], None), (',', 0, 0));
    }

    #[test]
    fn column_count_determines_delimiter_without_names() {
        assert_eq!(detected_layout("a;b;c\n1,5;2;3\n4,5;5;6\n", &[], None).0, ';');
        assert_eq!(detected_layout("a;b;c\n1,5;2;3\n4,5;5;6\n", &[], Some(b',')).0, ',');
        assert_eq!(detected_layout("", &[], None), (',', 0, 0));
    }
}
