//! A paper, whatever it is written as.

use fen_workflows::language::Language;

/// A column of a table.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PaperColumn {
    /// Its head.
    pub name: String,
    /// Whether it has figures, which stand to the right.
    pub is_figure: bool,
}

/// A table; amounts have thousands signs, which a CSV goes without.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct PaperTable {
    /// The heads.
    pub columns: Vec<PaperColumn>,
    /// The cells of each row, one for each column.
    pub rows: Vec<Vec<String>>,
    /// Rows that stand out: sums and balances.
    pub strong: Vec<usize>,
}

impl PaperTable {
    /// Texts to the left, figures (`>` in front of the name) to the right.
    pub(crate) fn under(heads: &[&str]) -> Self {
        let column = |head: &&str| match head.strip_prefix('>') {
            Some(name) => PaperColumn { name: name.to_owned(), is_figure: true },
            None => PaperColumn { name: (*head).to_owned(), is_figure: false },
        };
        Self { columns: heads.iter().map(column).collect(), ..Self::default() }
    }

    pub(crate) fn push_strong(&mut self, row: Vec<String>) {
        self.strong.push(self.rows.len());
        self.rows.push(row);
    }
}

/// See the module.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Paper {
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
    pub table: Option<PaperTable>,
    /// What it says at its end.
    pub end: Vec<String>,
}

impl Paper {
    pub(crate) fn fact(&mut self, name: &str, value: impl Into<String>) {
        self.facts.push((name.to_owned(), value.into()));
    }
}
