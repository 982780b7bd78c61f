//! Reads tables as saved by banks, users and spreadsheets: decodes bytes to text, parses amounts into minor
//! units, and reads rows under a header.
//!
//! | need | use |
//! |---|---|
//! | decode text in a stated encoding to UTF-8 | [`TextReader`], a [`std::io::Read`] adapter |
//! | parse an amount into integer minor units | [`AmountFormat::read`] |
//! | detect a file's decimal separator | [`SeparatorDetector`] |
//! | read CSV rows, skipping titles and other lines around them | [`TableReader`] |
//! | escape untrusted text for a CSV opened in a spreadsheet | [`escape_formula_cell`] |
//! | compare names as a user would | [`same_name`], [`canonical_name`] |
//! | normalise text before deriving a stable id from it | [`normalize_preserving_case`], [`parse_formatted_integer`], [`strip_leading_zeros`], [`is_scientific_notation`] |
//! | read settings and other hand-written text | [`read_document`], [`from_toml`], [`confusable_hint`] |
//!
//! ```
//! use fen_tabular::{AmountFormat, TableReader, TableConfig};
//!
//! let file = "Statement of March;\n\nDate;Amount;Text\n2026-03-02;-1.234,50;rent\n";
//! let config = TableConfig { expected_column_names: vec!["date".into(), "amount".into()], ..TableConfig::default() };
//! let mut table = TableReader::open(file.as_bytes(), &config).unwrap();
//! let amount = table.find_column("AMOUNT").unwrap().unwrap();
//!
//! let euros = AmountFormat { decimal_separator: Some(','), ..AmountFormat::with_decimals(2) };
//! let row = table.next_row().unwrap().unwrap();
//! assert_eq!((row.line(), euros.read(row.cell(amount)).unwrap()), (4, -123_450));
//! assert!(table.next_row().unwrap().is_none());
//! ```
//!
//! **Invariants.** Nothing is rounded or guessed: an ambiguous value is rejected with its text, the cause and
//! the fix. Memory use is independent of file size. Line numbers match those of a text editor.
//!
//! **Out of scope.** Ledgers, currencies and dates: this crate depends on no other Fen crate.

mod amount;
mod document;
mod legacy;
mod lines;
mod name;
mod number;
mod spreadsheet;
mod table;
mod text;

pub use amount::{AmountError, AmountErrorKind, AmountFormat, SeparatorDetector, Separators};
pub use document::{TomlError, confusable_hint, from_toml, read_document, read_document_file};
pub use legacy::missing_byte_order_mark;
pub use name::{canonical_name, is_total_label, normalize_preserving_case, same_name};
pub use number::{
    IntegerFormat, is_scientific_notation, pad_with_zeros, parse_formatted_integer, strip_leading_zeros,
};
pub use spreadsheet::escape_formula_cell;
pub use table::{AmbiguousColumnError, HeaderRow, TableConfig, TableError, TableReader, TableRow};
pub use text::{EncodingError, NotTextError, TextEncoding, TextReader, peek_text};
