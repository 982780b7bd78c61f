//! Tables as banks, people and spreadsheets save them: bytes into text, amounts into minor units, rows under a header.
//!
//! | need | use |
//! |---|---|
//! | text of any encoding, as UTF-8 | [`TextReader`], a [`std::io::Read`] over another |
//! | an amount as an integer of minor units | [`AmountForm::read`] |
//! | the decimal sign of a file that does not state it | [`SignsSeen`] |
//! | rows of a CSV, whatever stands above and between them | [`Table`] |
//! | text from outside in a CSV that people open | [`as_text_cell`] |
//! | whether two names are the same to a person | [`same_name`], [`folded`] |
//! | a text from which a lasting id is made | [`tidy`], [`plain_number`], [`without_zeros`], [`is_shortened`] |
//! | settings and other texts that people write | [`read_document`], [`from_toml`], [`odd_sign`] |
//!
//! ```
//! use fen_tabular::{AmountForm, Table, TableForm};
//!
//! let file = "Statement of March;\n\nDate;Amount;Text\n2026-03-02;-1.234,50;rent\n";
//! let form = TableForm { columns: vec!["date".into(), "amount".into()], ..TableForm::default() };
//! let mut table = Table::open(file.as_bytes(), &form).unwrap();
//! let amount = table.column("AMOUNT").unwrap().unwrap();
//!
//! let euros = AmountForm { decimal: Some(','), ..AmountForm::of(2) };
//! let row = table.next_row().unwrap().unwrap();
//! assert_eq!((row.line(), euros.read(row.cell(amount)).unwrap()), (4, -123_450));
//! assert!(table.next_row().unwrap().is_none());
//! ```
//!
//! **Invariants.** Nothing is rounded and nothing is guessed where two readings are possible: such a value is refused
//! with its text, the cause and the fix. Memory does not grow with the file. Line numbers are those of an editor.
//!
//! **Deliberately absent.** Ledgers, currencies, dates: this crate depends on nothing else of Fen.

mod amount;
mod document;
mod lines;
mod name;
mod number;
mod spreadsheet;
mod table;
mod text;

pub use amount::{AmountError, AmountFormat, AmountErrorKind, Separators, SeparatorDetector};
pub use document::{from_toml, confusable_hint, read_document, read_document_file};
pub use name::{folded, is_total_label, same_name, tidy};
pub use number::{IntegerFormat, is_scientific_notation, padded, plain_number, strip_leading_zeros};
pub use spreadsheet::as_text_cell;
pub use table::{AmbiguousColumnError, HeaderRow, Table, TableError, TableConfig, TableRow};
pub use text::{EncodingError, NotTextError, TextEncoding, TextReader};
