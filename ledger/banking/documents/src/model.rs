//! A paper, whatever it is written as.

use fen_workflows::language::Language;

/// A column of a table.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DocumentColumn {
    /// Its head.
    pub name: String,
    /// Whether it has figures, which stand to the right.
    pub is_numeric: bool,
}

/// A table; amounts have thousands signs, which a CSV goes without.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct DocumentTable {
    /// The heads.
    pub columns: Vec<DocumentColumn>,
    /// The cells of each row, one for each column.
    pub rows: Vec<Vec<String>>,
    /// Rows that stand out: sums and balances.
    pub bold_rows: Vec<usize>,
}

impl DocumentTable {
    /// Texts to the left, figures (`>` in front of the name) to the right.
    pub(crate) fn with_headers(headers: &[&str]) -> Self {
        let column = |header: &&str| match header.strip_prefix('>') {
            Some(name) => DocumentColumn { name: name.to_owned(), is_numeric: true },
            None => DocumentColumn { name: (*header).to_owned(), is_numeric: false },
        };
        Self { columns: headers.iter().map(column).collect(), ..Self::default() }
    }

    pub(crate) fn push_bold(&mut self, row: Vec<String>) {
        self.bold_rows.push(self.rows.len());
        self.rows.push(row);
    }
}

/// See the module.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct CustomerDocument {
    /// What it is written in.
    pub language: Language,
    /// What it is.
    pub title: String,
    /// A name for its file, without an ending.
    pub file_name: String,
    /// Whom it is for: name and address.
    pub holder: Vec<String>,
    /// What it is about, each under its name.
    pub facts: Vec<(String, String)>,
    /// What it says before its table.
    pub text: Vec<String>,
    /// Its table, where it has one.
    pub table: Option<DocumentTable>,
    /// What it says at its end.
    pub closing: Vec<String>,
}

impl CustomerDocument {
    pub(crate) fn add_fact(&mut self, name: &str, value: impl Into<String>) {
        self.facts.push((name.to_owned(), value.into()));
    }
}
