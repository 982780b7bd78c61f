//! What a bank hands to its customers: statements, receipts, schedules, reminders and notices of a new rate, as PDF and CSV.
//!
//! | where | what |
//! |---|---|
//! | `words` | all that stands on papers, in one table |
//! | `settings` | the bank: its name and address, texts of its own, its font |
//! | `paper` | a paper as lines, facts and tables, whatever it is written as |
//! | `source` | where papers come from: the books, the customer file, what payers wrote |
//! | `statement`, `receipt`, `loan`, `rate` | the papers |
//! | `format`, `pdf`, `document`, `fonts`, `csv` | how they are written |
//! | `mail` | how they are sent |
//!
//! **Invariants.** The same books give the same paper, byte by byte. Nothing is fetched: letters of the Latin, Greek and Cyrillic
//! alphabets come with the program, Chinese ones from a font of this machine. A paper whose names cannot be written is refused.

mod csv;
mod pdf_writer;
mod error;
mod fonts;
mod format;
mod loan;
mod mail;
mod model;
mod pdf;
mod rate;
mod receipt;
mod settings;
mod source;
mod statement;
mod labels;

pub use error::DocumentError;
pub use fonts::Fonts;
pub use format::DocumentFormat;
pub use mail::is_address;
pub use model::{CustomerDocument, DocumentColumn, DocumentTable};
pub use settings::{MailSettings, DocumentSettings};
pub use source::DocumentSource;
pub use statement::StatementDays;

pub use fen_workflows::language::Language;
