//! The format-independent model of a document.

use fen_messages::Language;
use std::collections::BTreeSet;

/// A column of a table.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DocumentColumn {
    /// The column header.
    pub name: String,
    /// Whether the column is numeric and therefore right-aligned.
    pub is_numeric: bool,
}

/// A table. Amounts contain thousands separators, which CSV output omits.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct DocumentTable {
    /// The columns.
    pub columns: Vec<DocumentColumn>,
    /// The cells of each row, one for each column.
    pub rows: Vec<Vec<String>>,
    /// The indices of emphasised rows: totals and balances.
    pub bold_rows: Vec<usize>,
}

impl DocumentTable {
    /// Creates an empty table with these headers. Text is left-aligned; a `>` prefix marks a right-aligned
    /// numeric column.
    pub(crate) fn with_headers(headers: &[&str]) -> Self {
        let column = |header: &&str| match header.strip_prefix('>') {
            Some(name) => DocumentColumn { name: name.to_owned(), is_numeric: true },
            None => DocumentColumn { name: (*header).to_owned(), is_numeric: false },
        };
        Self { columns: headers.iter().map(column).collect(), ..Self::default() }
    }

    pub(crate) fn push_bold_row(&mut self, row: Vec<String>) {
        self.bold_rows.push(self.rows.len());
        self.rows.push(row);
    }
}

/// A customer document, independent of the output format.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct CustomerDocument {
    /// The document's language.
    pub language: Language,
    /// The document's title.
    pub title: String,
    /// The file name, without an extension.
    pub file_name: String,
    /// The recipient's name and address.
    pub recipient_lines: Vec<String>,
    /// Labelled values that describe the subject.
    pub summary_fields: Vec<(String, String)>,
    /// The paragraphs before the table.
    pub opening_paragraphs: Vec<String>,
    /// The table, if any.
    pub table: Option<DocumentTable>,
    /// The closing paragraphs.
    pub closing_paragraphs: Vec<String>,
    /// The customers whose details appear as the recipient or in a statement's entries.
    pub named_customers: BTreeSet<u64>,
}

impl CustomerDocument {
    pub(crate) fn add_summary_field(&mut self, name: &str, value: impl Into<String>) {
        self.summary_fields.push((name.to_owned(), value.into()));
    }
}
