//! A tolerant reader for real-world CSV files, which may have extra content above the header, between rows
//! and after the last cell.
//!
//! The header is the row that contains the requested column names, in any spelling and below any title rows.
//! The delimiter is the one that produces that row. Empty rows and repeated headers from concatenated files
//! are skipped. Rows enclosed in a quoted cell are an error, but multi-line text is not.
//!
//! **Limits.** The header and delimiter are detected in the first 64 KiB. A row is at most
//! [`TableConfig::row_bytes_max`] bytes.

mod detect;
mod quotes;

use crate::lines::{BUFFER_BYTES, LineCounter, LineTrackingReader, RowTooLong};
use crate::name::{canonical_name, same_name};
use crate::text::{EncodingError, TextEncoding, TextReader};
use csv::{ErrorKind, Reader, ReaderBuilder, StringRecord, Trim};
use memchr::memchr2;
use quotes::RawRecord;
use std::io::{Chain, Cursor, Read};

/// The caller's settings for reading a file. The default suits almost every file.
#[derive(Clone, Debug)]
pub struct TableConfig {
    /// The character encoding, unless the file identifies its own. Defaults to UTF-8.
    pub encoding: Option<TextEncoding>,
    /// The cell delimiter, one ASCII character. A different one is used if only that one yields the requested
    /// columns.
    pub delimiter: Option<u8>,
    /// The character that quotes cells containing delimiters or line breaks.
    pub quote: u8,
    /// The location of the column names.
    pub header: HeaderRow,
    /// The column names used to find the header below a title. The header is the row that contains the most
    /// of them.
    pub expected_column_names: Vec<String>,
    /// The number of leading columns that the caller addresses by number, which the header may leave unnamed.
    /// Content after the last named or numbered column is an error.
    pub numbered_column_count: usize,
    /// Whether a row may omit trailing cells, as spreadsheets do for empty ones. Omitted cells read as empty.
    /// If false, such a row is an error.
    pub allow_short_rows: bool,
    /// The maximum row length.
    pub row_bytes_max: usize,
}

impl Default for TableConfig {
    fn default() -> Self {
        Self {
            encoding: None,
            delimiter: None,
            quote: b'"',
            header: HeaderRow::Named,
            expected_column_names: Vec::new(),
            numbered_column_count: 0,
            allow_short_rows: false,
            row_bytes_max: 1 << 20,
        }
    }
}

/// Whether a file has a header row.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HeaderRow {
    /// The header is the row with the most of [`TableConfig::expected_column_names`], or the first row if none matches.
    Named,
    /// There is no header: the first row is data.
    None,
}

/// An error in a file or in one of its rows.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TableError {
    /// The text is not in the encoding used to read it. Reading cannot continue.
    #[error(transparent)]
    Encoding(#[from] EncodingError),
    /// A row has more cells than the header. Reading can continue with the next row.
    #[error("line {line}: {}", self.message())]
    TooManyCells {
        /// The line on which the row starts.
        line: u64,
        /// The number of cells in the row, excluding trailing empty ones.
        found: usize,
        /// The number of columns in the header.
        expected: usize,
    },
    /// The last row is incomplete and has no line ending. Reading cannot continue.
    #[error("line {line}: {}", self.message())]
    Truncated {
        /// The line on which the row starts.
        line: u64,
    },
    /// A row is too long, typically because a quote is missing. Reading cannot continue.
    #[error("line {line}: {}", self.message())]
    RowTooLong {
        /// The line on which the row starts.
        line: u64,
        /// The limit.
        bytes_max: usize,
    },
    /// The rest of the file cannot be read.
    #[error("line {line}: {}", self.message())]
    Unreadable {
        /// The line of the row that was being read.
        line: u64,
        /// The operating system's error message.
        message: String,
    },
}

impl TableError {
    /// Returns the 1-based line number of the error.
    pub fn line(&self) -> u64 {
        match self {
            Self::Encoding(error) => error.line,
            Self::TooManyCells { line, .. }
            | Self::Truncated { line }
            | Self::RowTooLong { line, .. }
            | Self::Unreadable { line, .. } => *line,
        }
    }

    /// Returns the error message without the line number, which [`TableError::line`] provides.
    pub fn message(&self) -> String {
        match self {
            Self::Encoding(error) => error.message(),
            Self::TooManyCells { found, expected, .. } => {
                format!(
                    "has {found} columns where the header has {expected}; is a quote or a delimiter missing?"
                )
            }
            Self::Truncated { .. } => "the file ends in the middle of this row".to_owned(),
            Self::RowTooLong { bytes_max, .. } => {
                format!("a row is longer than {bytes_max} bytes; is a quote missing?")
            }
            Self::Unreadable { message, .. } => format!("the file cannot be read: {message}"),
        }
    }
}

/// An error for a name that matches more than one column.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AmbiguousColumnError {
    /// The requested name.
    pub name: String,
    /// The header names that match it, ignoring spelling differences.
    pub matching_headers: Vec<String>,
    /// The 1-based positions of the matching columns.
    pub positions: Vec<usize>,
}

impl std::fmt::Display for AmbiguousColumnError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { name, matching_headers, positions } = self;
        if matching_headers.iter().any(|other| Some(other) != matching_headers.first()) {
            return write!(
                f,
                "'{name}' matches any of {matching_headers:?}; spell it exactly as in the file"
            );
        }
        let numbers: Vec<String> = positions.iter().map(usize::to_string).collect();
        let times =
            if positions.len() == 2 { "twice".to_owned() } else { format!("{} times", positions.len()) };
        write!(
            f,
            "'{name}' appears in the header {times}; select the column by its number: {}",
            numbers.join(" or ")
        )
    }
}

impl std::error::Error for AmbiguousColumnError {}

type DecodedInput<R> = LineTrackingReader<Chain<Cursor<Vec<u8>>, TextReader<R>>>;

/// A streaming reader of a file's rows, with memory use independent of the file size.
pub struct TableReader<R> {
    reader: Reader<DecodedInput<R>>,
    header: Vec<String>,
    header_line: u64,
    delimiter: u8,
    quote: u8,
    allow_short_rows: bool,
    row_bytes_max: usize,
    record: StringRecord,
    is_finished: bool,
    repeated_header_count: u32,
}

/// A row with at least as many cells as the header.
#[derive(Clone, Copy, Debug)]
pub struct TableRow<'t> {
    record: &'t StringRecord,
    line: u64,
    section_index: u32,
}

impl<'t> TableRow<'t> {
    /// Returns the 1-based line on which the row starts, as shown in editors.
    pub fn line(self) -> u64 {
        self.line
    }

    /// Returns the number of repeated headers before this row. Rows in different sections come from different
    /// exports.
    pub fn section(self) -> u32 {
        self.section_index
    }

    /// Returns the trimmed cell at a 0-based column, or an empty string if the row has no such cell.
    pub fn cell(self, column: usize) -> &'t str {
        self.record.get(column).unwrap_or_default().trim()
    }

    /// Returns all cells, trimmed.
    pub fn cells(self) -> impl Iterator<Item = &'t str> {
        self.record.iter().map(str::trim)
    }
}

impl<R: Read> TableReader<R> {
    /// Detects the delimiter and header, and positions the reader before the first data row.
    ///
    /// # Errors
    /// Returns an error if the start of the file cannot be read.
    pub fn open(reader: R, config: &TableConfig) -> Result<Self, TableError> {
        let mut text = TextReader::new(reader, config.encoding);
        let mut head = Vec::new();
        // The reader retains an error and returns it again when the affected row is actually read.
        let _deferred_result = text.by_ref().take(BUFFER_BYTES as u64).read_to_end(&mut head);
        let layout = detect::detect_layout(&head, config);
        let lines_before = u64::from(layout.skipped_bytes > 0);
        head.drain(..layout.skipped_bytes);
        let lines =
            LineTrackingReader::new(Cursor::new(head).chain(text), 1 + lines_before, config.row_bytes_max);
        let reader = ReaderBuilder::new()
            .delimiter(layout.delimiter)
            .quote(config.quote)
            .has_headers(false)
            .flexible(true)
            .trim(Trim::None)
            .buffer_capacity(BUFFER_BYTES)
            .from_reader(lines);
        let mut table = Self {
            reader,
            header: Vec::new(),
            header_line: 0,
            delimiter: layout.delimiter,
            quote: config.quote,
            allow_short_rows: config.allow_short_rows,
            row_bytes_max: config.row_bytes_max,
            record: StringRecord::new(),
            is_finished: false,
            repeated_header_count: 0,
        };
        if config.header == HeaderRow::Named {
            for _ in 0..=layout.header_index {
                table.header_line = table.read()?.unwrap_or_default();
            }
            table.header = table.record.iter().map(|name| name.trim().to_owned()).collect();
            let named = table.header.iter().rposition(|name| !name.is_empty()).map_or(0, |last| last + 1);
            table.header.truncate(named.max(config.numbered_column_count));
        }
        Ok(table)
    }

    /// Returns the trimmed column names as spelt in the file. Empty if the file has no header.
    pub fn header(&self) -> &[String] {
        &self.header
    }

    /// Returns the 1-based line of the header, or 0 if there is none.
    pub fn header_line(&self) -> u64 {
        self.header_line
    }

    /// Returns the cell delimiter.
    pub fn delimiter(&self) -> u8 {
        self.delimiter
    }

    /// Returns the 0-based index of the named column. Prefers an exact match, then one that ignores case,
    /// spaces and Unicode normalization.
    ///
    /// # Errors
    /// Returns an error if several columns match.
    pub fn find_column(&self, name: &str) -> Result<Option<usize>, AmbiguousColumnError> {
        let matching = |is_match: &dyn Fn(&str) -> bool| -> Vec<usize> {
            (0..self.header.len()).filter(|column| is_match(&self.header[*column])).collect()
        };
        let exact = matching(&|header_name| header_name == name.trim());
        let found =
            if exact.is_empty() { matching(&|header_name| same_name(header_name, name)) } else { exact };
        if let [] | [_] = found[..] {
            return Ok(found.first().copied());
        }
        let names = found.iter().map(|column| self.header[*column].clone()).collect();
        let positions = found.iter().map(|column| column + 1).collect();
        Err(AmbiguousColumnError { name: name.to_owned(), matching_headers: names, positions })
    }

    /// Returns the next non-empty row, or `None` at the end of the file.
    ///
    /// # Errors
    /// See [`TableError`]. Each variant documents whether reading can continue.
    pub fn next_row(&mut self) -> Result<Option<TableRow<'_>>, TableError> {
        loop {
            let Some(line) = self.read()? else { return Ok(None) };
            if self.is_repeated_header() {
                self.repeated_header_count += 1;
                continue;
            }
            self.check_column_count(line)?;
            return Ok(Some(TableRow {
                record: &self.record,
                line,
                section_index: self.repeated_header_count,
            }));
        }
    }

    /// Reads the next non-empty record and returns its line number.
    fn read(&mut self) -> Result<Option<u64>, TableError> {
        while !self.is_finished {
            let offset = self.reader.position().byte();
            let read = self.reader.read_record(&mut self.record);
            let line = self.reader.get_mut().line_of_record(offset);
            match read {
                Ok(true) if self.record.as_slice().len() > self.row_bytes_max => {
                    self.is_finished = true;
                    return Err(TableError::RowTooLong { line, bytes_max: self.row_bytes_max });
                }
                Ok(true) => {
                    if let Some(error) = self.unclosed_quote_error(offset, line) {
                        self.is_finished = true;
                        return Err(error);
                    }
                    if self.record.iter().any(|cell| !cell.trim().is_empty()) {
                        return Ok(Some(line));
                    }
                }
                Ok(false) => self.is_finished = true,
                Err(error) => {
                    self.is_finished = true;
                    return Err(table_error(line, error));
                }
            }
        }
        Ok(None)
    }

    /// Returns a quoting error if the record that starts at this offset and line has swallowed other rows.
    fn unclosed_quote_error(&self, offset: u64, line: u64) -> Option<TableError> {
        let (lines, end) = (self.reader.get_ref(), self.reader.position().byte());
        // Only a multi-line record or the last record can have swallowed rows.
        let has_lines = memchr2(b'\n', b'\r', self.record.as_slice().as_bytes()).is_some();
        if !has_lines && !lines.is_truncated_at(end) {
            return None;
        }
        let bytes = lines.text_between(offset, end);
        let raw = RawRecord { bytes, delimiter: self.delimiter, quote: self.quote };
        let (quote_offset, message) = raw.find_quote_error()?;
        let begin = bytes.iter().position(|byte| !matches!(byte, b'\n' | b'\r')).unwrap_or_default();
        let line = LineCounter::starting_at(line).advance(bytes.get(begin..quote_offset).unwrap_or_default());
        Some(TableError::Unreadable {
            line,
            message: format!("a cell {message}: remove that quote, or double the quotes inside text"),
        })
    }

    fn is_repeated_header(&self) -> bool {
        !self.header.is_empty()
            && self.record.len() >= self.header.len()
            && self.record.iter().take(self.header.len()).map(str::trim).eq(self.header.iter())
    }

    /// Checks that cells beyond the header's columns are empty. The caller may allow short rows, except at
    /// the end of a truncated file.
    fn check_column_count(&mut self, line: u64) -> Result<(), TableError> {
        let expected = self.header.len();
        if expected == 0 {
            return Ok(());
        }
        let cells = self.record.iter().zip(1..);
        let found = cells.filter(|(cell, _)| !cell.trim().is_empty()).last().map_or(0, |(_, number)| number);
        if found > expected {
            return Err(TableError::TooManyCells { line, found, expected });
        }
        if self.record.len() < expected {
            if self.reader.get_ref().is_truncated_at(self.reader.position().byte()) {
                return Err(TableError::Truncated { line });
            }
            if !self.allow_short_rows {
                return Err(TableError::TooManyCells { line, found: self.record.len(), expected });
            }
        }
        Ok(())
    }
}

fn table_error(line: u64, error: csv::Error) -> TableError {
    let message = error.to_string();
    let ErrorKind::Io(error) = error.into_kind() else { return TableError::Unreadable { line, message } };
    if let Some(table_error) = EncodingError::from_io_error(&error) {
        return TableError::Encoding(table_error);
    }
    match error.get_ref().and_then(|inner| inner.downcast_ref::<RowTooLong>()) {
        Some(RowTooLong(bytes_max)) => TableError::RowTooLong { line, bytes_max: *bytes_max },
        None => TableError::Unreadable { line, message },
    }
}

/// Counts how many of the given case-folded names a row contains.
fn count_matching_names(record: &StringRecord, expected_names: &[String]) -> usize {
    let cells: Vec<_> = record.iter().map(canonical_name).collect();
    expected_names.iter().filter(|name| cells.iter().any(|cell| cell == *name)).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn test_config(columns: &[&str]) -> TableConfig {
        TableConfig {
            expected_column_names: columns.iter().map(|name| (*name).to_owned()).collect(),
            ..TableConfig::default()
        }
    }

    /// Returns the line and first two cells of each row, or its error.
    fn read_rows(text: &[u8], config: &TableConfig) -> Vec<Result<(u64, String), TableError>> {
        let mut table = TableReader::open(text, config).unwrap();
        let mut rows = Vec::new();
        loop {
            match table.next_row() {
                Ok(None) => return rows,
                Ok(Some(row)) => rows.push(Ok((row.line(), format!("{}|{}", row.cell(0), row.cell(1))))),
                Err(error) => rows.push(Err(error)),
            }
        }
    }

    #[allow(clippy::unnecessary_wraps, reason = "expected rows are listed together with errors")]
    fn expected_row(line: u64, cells: &str) -> Result<(u64, String), TableError> {
        Ok((line, cells.to_owned()))
    }

    #[test]
    fn titles_blank_rows_and_repeated_headers_are_skipped() {
        let text = "Account;4405;\r\n\r\n;;\r\n Date ;AMOUNT;\r\n1;\"2\r\n3\";\r\n;;\r\n\r\n 4;5;;;\r\nDate;AMOUNT\r\n6;7\r\n";
        let rows = read_rows(text.as_bytes(), &test_config(&["date", "amount"]));
        assert_eq!(rows, [expected_row(5, "1|2\r\n3"), expected_row(9, "4|5"), expected_row(11, "6|7")]);
    }

    #[test]
    fn column_lookup_ignores_spelling_differences() {
        let text = "Datum,Betrag,betrag,W\u{e4}hrung\n";
        let table = TableReader::open(text.as_bytes(), &test_config(&["betrag"])).unwrap();
        assert_eq!(table.find_column("Betrag"), Ok(Some(1)));
        assert_eq!(table.find_column("betrag"), Ok(Some(2)));
        assert_eq!(table.find_column("WA\u{308}HRUNG"), Ok(Some(3)));
        assert_eq!(table.find_column("Saldo"), Ok(None));
        assert_eq!(table.find_column("BETRAG").unwrap_err().matching_headers, ["Betrag", "betrag"]);
        let twice = TableReader::open(&b"Amount,Currency,Amount\n"[..], &test_config(&["amount"])).unwrap();
        let error = twice.find_column("Amount").unwrap_err().to_string();
        assert_eq!(error, "'Amount' appears in the header twice; select the column by its number: 1 or 3");
        assert_eq!(twice.find_column("currency"), Ok(Some(1)));
        assert_eq!((table.header_line(), table.delimiter()), (1, b','));
    }

    #[test]
    fn rows_of_wrong_length_are_errors() {
        let strict = test_config(&["a", "b"]);
        let text = b"a,b\n1\n1,2,3\n4,5\n6";
        let columns = |line, found| Err(TableError::TooManyCells { line, found, expected: 2 });
        let truncated = || Err(TableError::Truncated { line: 5 });
        assert_eq!(
            read_rows(text, &strict),
            [columns(2, 1), columns(3, 3), expected_row(4, "4|5"), truncated()]
        );
        let lenient = TableConfig { allow_short_rows: true, ..strict };
        assert_eq!(
            read_rows(text, &lenient),
            [expected_row(2, "1|"), columns(3, 3), expected_row(4, "4|5"), truncated()]
        );
    }

    #[test]
    fn unnamed_column_is_addressed_by_number() {
        let text = b"date;amount; ;\n2026-03-02;5,00;S\n";
        assert_eq!(read_rows(text, &test_config(&["date"]))[0].clone().unwrap_err().line(), 2);
        let known = TableConfig { numbered_column_count: 3, ..test_config(&["date"]) };
        assert_eq!(read_rows(text, &known), [expected_row(2, "2026-03-02|5,00")]);
    }

    #[test]
    fn unclosed_quote_is_an_error() {
        for (text, line, before) in [
            ("a,b\n1001,\"Anna\n1002,Bob\n", 2, 0),
            ("a,b\n1001,x\n1002,\"y", 3, 1),
            ("a,b\r\n\r\n1001,x\r\n1002,\"y\r\n1003,z\"\r\n1004,z\r\n", 4, 1),
        ] {
            let mut rows = read_rows(text.as_bytes(), &test_config(&["a", "b"]));
            let error = rows.pop().unwrap().unwrap_err();
            assert_eq!((error.line(), rows.len()), (line, before), "{text}: {error}");
            assert!(error.message().contains("quote"), "{error}");
        }
        let text = "a,b\n1001,\"Anna\nMain Street, 5\"\n1002,\"Bob\"";
        let found = read_rows(text.as_bytes(), &test_config(&["a", "b"]));
        assert_eq!(found, [expected_row(2, "1001|Anna\nMain Street, 5"), expected_row(4, "1002|Bob")]);
    }

    #[test]
    fn missing_quote_does_not_exhaust_memory() {
        let text = "a,b\n1,2\n3,\"4\n".to_owned() + &"5,6\n".repeat(100_000);
        let config = TableConfig { row_bytes_max: 1_000, ..test_config(&["a"]) };
        let too_long = Err(TableError::RowTooLong { line: 3, bytes_max: 1_000 });
        assert_eq!(read_rows(text.as_bytes(), &config), [expected_row(2, "1|2"), too_long]);
    }

    #[test]
    fn encoding_error_follows_preceding_rows() {
        let rows = read_rows(b"a,b\n1,2\n3,\xfc\n4,5\n", &test_config(&["a"]));
        assert_eq!(rows.len(), 2);
        assert_eq!(rows[0], expected_row(2, "1|2"));
        let error = rows[1].clone().unwrap_err();
        assert_eq!(error.line(), 3);
        assert!(error.message().starts_with("the text is not UTF-8"), "{error}");
    }

    #[test]
    fn headerless_file_starts_with_data() {
        let config = TableConfig { header: HeaderRow::None, ..TableConfig::default() };
        assert_eq!(
            read_rows(b"1;2,5\n3;4,5\n", &config),
            [expected_row(1, "1|2,5"), expected_row(2, "3|4,5")]
        );
        assert_eq!(read_rows(b"", &config), []);
    }

    #[test]
    fn line_numbers_are_correct_in_large_files() {
        let text = "a,b\n".to_owned() + &"x,\"y\n\"\n\n".repeat(50_000);
        let mut table = TableReader::open(text.as_bytes(), &test_config(&["a"])).unwrap();
        let mut last = 0;
        while let Some(row) = table.next_row().unwrap() {
            last = row.line();
        }
        assert_eq!(last, 2 + 49_999 * 3);
    }
}
