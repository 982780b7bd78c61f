//! Reads sanctions lists. The format is detected from the content.
//!
//! **Invariant.** A list is read completely or rejected: a lost entry would make a sanctioned name clear.

mod annotations;
mod csv;
mod xml;

use data_encoding::HEXLOWER;
use fen_tabular::{EncodingError, TableError, TextEncoding, TextReader};
use serde::Serialize;
use sha2::{Digest as _, Sha256};

/// The format of a list's file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ListFormat {
    /// The consolidated list of the UN Security Council, in XML.
    UnXml,
    /// OFAC's `sdn.xml` or `consolidated.xml`.
    OfacXml,
    /// OFAC's `sdn.csv`, with the weak aliases in its remarks; `alt.csv`, which has the other aliases; or
    /// `sdn_comments.csv`, which continues long remarks.
    OfacCsv,
    /// A CSV file with a header: a bank's own list, or the US Consolidated Screening List.
    BankCsv,
}

/// A name or an alias of a listed party.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListedName {
    /// The name as published.
    pub text: String,
    /// Whether the alias may not identify the party: the publisher marks it as too common, or it comes from an
    /// annotation or a column whose meaning is unknown.
    pub is_weak_alias: bool,
}

/// A listed person, organisation or vessel.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct ListEntry {
    /// The entry's reference, as assigned by the list's publisher.
    pub id: String,
    /// The names and aliases. There is at least one.
    pub names: Vec<ListedName>,
}

impl ListEntry {
    fn add_name(&mut self, text: &str, is_weak_alias: bool) {
        let text = text.trim();
        let is_known = |name: &ListedName| name.text == text && (is_weak_alias || !name.is_weak_alias);
        if !text.is_empty() && !self.names.iter().any(is_known) {
            self.names.push(ListedName { text: text.to_owned(), is_weak_alias });
        }
    }
}

/// The reason why a list cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ListError {
    /// The file is not text.
    #[error("the list is malformed: {0}")]
    NotText(std::io::Error),
    /// The file is not well-formed CSV.
    #[error("the list is malformed: {0}")]
    Csv(#[from] TableError),
    /// The file is not well-formed XML.
    #[error("the list is malformed at byte {offset}: {source}")]
    Xml {
        /// The position of the error.
        offset: u64,
        /// The cause.
        source: quick_xml::Error,
    },
    /// The XML has a DOCTYPE, or other content beside its root element.
    #[error("the list is malformed: it has a DOCTYPE, text or a second element outside its root element")]
    ContentOutsideRoot,
    /// The XML ends inside this element.
    #[error("the list is malformed: the file ends inside <{0}>")]
    UnclosedElement(String),
    /// The list is not in the encoding that was used to read it.
    #[error(transparent)]
    Encoding(EncodingError),
    /// A bank's own list is valid UTF-8, but another encoding was specified. The wrong one would garble names.
    #[error(
        "the list is valid UTF-8, but {0} was specified; save it as UTF-8 with a byte-order mark, or specify no encoding"
    )]
    AmbiguousEncoding(TextEncoding),
    /// The XML has this root element, which no supported list has.
    #[error("unknown list format: the root element is <{0}>; expected the UN's XML or OFAC's sdn.xml")]
    UnknownRoot(String),
    /// The row on this line of a CSV file without a header has the columns of none of OFAC's files.
    #[error("unknown list format: line {0} has neither the columns of OFAC's sdn.csv nor those of alt.csv")]
    UnknownRow(u64),
    /// None of these columns of a CSV file holds the name.
    #[error("unknown list format: the columns are {}; expected a column `name`", .0.join(", "))]
    NoNameColumn(Vec<String>),
    /// An entry has no name.
    #[error("entry {0} has no name")]
    EntryWithoutName(String),
    /// The file has another number of entries than it declares.
    #[error("the list declares {declared} entries but has {found}; download it again")]
    EntryCountMismatch {
        /// The number that the file states.
        declared: String,
        /// The number of entries in the file.
        found: usize,
    },
    /// The sanctions list has no entries, or no list was given.
    #[error("the list has no entries")]
    Empty,
}

/// Decodes a file. Without a byte-order mark or an `encoding`, it must be UTF-8.
fn decode(file: &[u8], encoding: Option<TextEncoding>) -> Result<String, ListError> {
    std::io::read_to_string(TextReader::new(file, encoding)).map_err(|error| {
        EncodingError::from_io_error(&error).map_or(ListError::NotText(error), ListError::Encoding)
    })
}

/// A sanctions list.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SanctionsList {
    /// The SHA-256 hash of the file, in hexadecimal.
    pub hash: String,
    /// The file's format.
    pub format: ListFormat,
    /// The entries, in the file's order.
    pub entries: Vec<ListEntry>,
}

impl SanctionsList {
    /// Parses the content of a file.
    ///
    /// # Errors
    /// Returns an error if any part of the file cannot be read, or if it has no entries.
    pub fn parse(file: &[u8]) -> Result<Self, ListError> {
        Self::parse_with_encoding(file, None)
    }

    /// Parses a registered file, which an earlier release may have accepted as UTF-16 without a byte-order mark.
    ///
    /// # Errors
    /// See [`parse`](Self::parse).
    pub fn parse_stored(file: &[u8]) -> Result<Self, ListError> {
        let list = Self::parse(&[fen_tabular::missing_byte_order_mark(file, None), file].concat())?;
        Ok(Self { hash: HEXLOWER.encode(&Sha256::digest(file)), ..list })
    }

    /// Like [`parse`](Self::parse), with the encoding of a bank's own list. The default is UTF-8, and a legacy
    /// encoding is never guessed. Published lists ignore `encoding`.
    ///
    /// # Errors
    /// See [`parse`](Self::parse).
    pub fn parse_with_encoding(file: &[u8], encoding: Option<TextEncoding>) -> Result<Self, ListError> {
        let start = fen_tabular::peek_text(file);
        let (format, entries) = match start.trim_start().chars().next() {
            None => return Err(ListError::Empty),
            Some('<') => xml::parse(&decode(file, None)?)?,
            Some(_) if csv::is_ofac(&start) => (ListFormat::OfacCsv, csv::parse_ofac(&decode(file, None)?)?),
            Some(_) => (ListFormat::BankCsv, csv::parse_with_header(file, encoding)?),
        };
        if let Some(entry) = entries.iter().find(|entry| entry.names.is_empty()) {
            return Err(ListError::EntryWithoutName(entry.id.clone()));
        }
        if entries.is_empty() {
            return Err(ListError::Empty);
        }
        Ok(Self { hash: HEXLOWER.encode(&Sha256::digest(file)), format, entries })
    }

    /// Returns the number of names and aliases in all entries.
    pub fn name_count(&self) -> usize {
        self.entries.iter().map(|entry| entry.names.len()).sum()
    }
}
