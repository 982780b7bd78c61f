//! Detects quotes that swallow rows. A cell with an opening quote but no closing one extends to the next
//! quote, possibly many lines later, or to the end of the file. The rows in between would be lost silently.
//!
//! Correctly quoted multi-line text is not affected. It is distinguished from rows by the shape of its lines:
//! rows have as many columns as the enclosing record, numbers in the same columns, and no spaces after
//! delimiters.

/// The raw bytes of a record as they appear in the file.
#[derive(Clone, Copy, Debug)]
pub(super) struct RawRecord<'r> {
    /// The record's bytes, including any preceding line endings.
    pub(super) bytes: &'r [u8],
    pub(super) delimiter: u8,
    pub(super) quote: u8,
}

/// The offsets of a quoted cell within its record.
struct QuotedCellSpan {
    /// The offset after the opening quote.
    begin: usize,
    /// The offset of the closing quote, or the end of the record if there is none.
    end: usize,
    is_closed: bool,
}

/// The apparent type of a cell's content.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CellContentKind {
    /// An amount, an account number or a date.
    Number,
    /// A single word that contains digits: `B17`.
    AlphanumericCode,
    Text,
}

impl CellContentKind {
    fn from_cell(cell: &[u8]) -> Self {
        let has_digit = cell.iter().any(u8::is_ascii_digit);
        match () {
            () if has_digit && cell.iter().all(|byte| byte.is_ascii_digit() || b".,-/:+'".contains(byte)) => {
                Self::Number
            }
            () if has_digit && !cell.contains(&b' ') => Self::AlphanumericCode,
            () => Self::Text,
        }
    }
}

impl RawRecord<'_> {
    /// Returns the offset of a quote that swallows rows, and a description of the problem with its cell.
    pub(super) fn find_quote_error(self) -> Option<(usize, &'static str)> {
        let cells = self.quoted_cells();
        let open = cells.iter().find(|cell| {
            let is_multiline = self.bytes[cell.begin..cell.end].iter().any(|byte| is_line_end(*byte));
            !cell.is_closed || (is_multiline && !self.is_cell_end(cell.end + 1))
        });
        if let Some(open) = open {
            return Some((open.begin - 1, "has an opening quote but no closing quote"));
        }
        let with_rows = cells.iter().find(|cell| self.cell_contains_row(cell))?;
        Some((with_rows.begin - 1, "contains complete rows between its quotes"))
    }

    /// Returns the quoted cells, split the same way as by the table reader.
    fn quoted_cells(self) -> Vec<QuotedCellSpan> {
        let (mut cells, mut offset) = (Vec::new(), 0);
        while offset < self.bytes.len() {
            if self.bytes[offset] == self.quote {
                let begin = offset + 1;
                let end = self.closing_quote(begin);
                let is_closed = end < self.bytes.len();
                cells.push(QuotedCellSpan { begin, end, is_closed });
                offset = end + 1;
            }
            // Text after the closing quote, or an unquoted cell, extends to the next delimiter.
            let rest = self.bytes.get(offset..).unwrap_or_default();
            let length = rest.iter().position(|byte| *byte == self.delimiter || is_line_end(*byte));
            offset += length.map_or(rest.len(), |length| length + 1);
        }
        cells
    }

    /// Returns the offset of a cell's closing quote. A doubled quote is an escaped quote character.
    fn closing_quote(self, begin: usize) -> usize {
        let mut offset = begin;
        while offset < self.bytes.len() {
            if self.bytes[offset] != self.quote {
                offset += 1;
            } else if self.bytes.get(offset + 1) == Some(&self.quote) {
                offset += 2;
            } else {
                return offset;
            }
        }
        self.bytes.len()
    }

    /// Returns whether a cell ends at this offset, ignoring spaces.
    fn is_cell_end(self, offset: usize) -> bool {
        let next = self.bytes.get(offset..).unwrap_or_default().iter().find(|byte| **byte != b' ');
        next.is_none_or(|byte| *byte == self.delimiter || is_line_end(*byte))
    }

    /// Returns whether any line within a cell resembles the row that contains the cell.
    fn cell_contains_row(self, cell: &QuotedCellSpan) -> bool {
        let begin = self.bytes.iter().position(|byte| !is_line_end(*byte)).unwrap_or_default();
        let text = &self.bytes[cell.begin..cell.end];
        if begin >= cell.begin || !text.iter().any(|byte| is_line_end(*byte)) {
            return false;
        }
        let enclosing: Vec<&[u8]> =
            self.bytes[begin..cell.begin].split(|byte| *byte == self.delimiter).collect();
        let trailing = self.bytes[cell.end..].split(|byte| is_line_end(*byte)).next().unwrap_or_default();
        let trailing = trailing.split(|byte| *byte == self.delimiter).count() - 1;
        let columns = enclosing.len() + trailing;
        // The quoted cell itself is text in the enclosing row, whatever its column holds in other rows.
        let enclosing = &enclosing[..enclosing.len() - 1];
        let mut lines =
            text.split(|byte| is_line_end(*byte)).filter(|line| !line.is_empty()).skip(1).peekable();
        while let Some(line) = lines.next() {
            let cells: Vec<&[u8]> = line.split(|byte| *byte == self.delimiter).collect();
            let is_last = lines.peek().is_none();
            let is_complete = cells.len() == columns || (is_last && cells.len() + trailing == columns);
            let is_prose = cells.iter().skip(1).any(|cell| cell.starts_with(b" "));
            let shapes = || {
                enclosing.iter().zip(&cells).map(|(enclosing, cell)| {
                    (CellContentKind::from_cell(enclosing), CellContentKind::from_cell(cell))
                })
            };
            let has_same_shape = shapes()
                .all(|(enclosing, cell)| enclosing == CellContentKind::Text || enclosing == cell)
                && shapes().any(|(enclosing, _)| enclosing != CellContentKind::Text);
            if columns > 1 && is_complete && !is_prose && has_same_shape {
                return true;
            }
        }
        false
    }
}

fn is_line_end(byte: u8) -> bool {
    matches!(byte, b'\n' | b'\r')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn quote_error_in(record: &str) -> Option<(usize, &'static str)> {
        RawRecord { bytes: record.as_bytes(), delimiter: b',', quote: b'"' }.find_quote_error()
    }

    #[test]
    fn quote_that_swallows_rows_is_detected() {
        for (record, offset) in [
            ("1001,\"Anna\n1002,Bob\n", 5),
            ("B9,1001,\"x", 8),
            ("2026-03-02,\"a,5.00\n2026-03-03,b,-1.50\n2026-03-04,\"c\",-1.50\n", 11),
            ("\n\nB1,1001,5.10,\"Best of\nB2,1002,6.50,\"x\"\n", 15),
            ("B1,1001,5.00,\"Best of\r\nB2,1002,6.50,x\"\r\n", 13),
            ("1,\"Anna\n2,Bob\",6\n", 2),
        ] {
            assert_eq!(quote_error_in(record).map(|(offset, _)| offset), Some(offset), "{record}");
        }
    }

    #[test]
    fn multiline_text_is_not_mistaken_for_rows() {
        for record in [
            "1001,\"Anna\nMain Street, 5\"\n",
            "1001,\"Flat 5\n12, Main Street\"\n",
            "17,\"Main Street 5\nBerlin, Germany\",6.00\n",
            "17,\"said \"\"yes\"\"\n18\" ,6.00\n",
            "Anna,\"one\ntwo,three\"\n",
            "1,\"5\" pipe\",2\n",
            "\"Statement\nof March\"\n",
        ] {
            assert_eq!(quote_error_in(record), None, "{record}");
        }
    }
}
