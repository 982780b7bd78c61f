//! Customer documents as PDF and CSV: statements, receipts, schedules, reminders and rate change notices.
//!
//! | module | purpose |
//! |---|---|
//! | `settings` | the bank's name, address, custom texts and font |
//! | `model` | the format-independent document model: lines, summary fields and tables |
//! | `source` | the data sources: the ledger, the customer file and remittance texts |
//! | `statement`, `receipt`, `loan`, `reminder`, `rate` | the document types |
//! | `statement_run` | all customers' statements for one period, each mailed once |
//! | `postings` | the postings of a loan event as one payment |
//! | `format`, `pdf`, `pdf_writer`, `fonts`, `script`, `csv` | rendering |
//! | `mail`, `outbox` | delivery by e-mail, and the copies of what was sent |
//!
//! **Invariants.** The same ledger state produces a byte-identical document. Nothing is downloaded: Latin,
//! Greek and Cyrillic glyphs are bundled, and other scripts come from installed fonts. A document is rejected
//! if its recipient cannot be printed, but never because of another party's name.

mod csv;
mod error;
mod fonts;
mod format;
mod loan;
mod mail;
mod model;
mod outbox;
mod pdf;
mod pdf_writer;
mod postings;
mod rate;
mod receipt;
mod reminder;
mod script;
mod settings;
mod source;
mod statement;
mod statement_run;
#[cfg(test)]
mod tests;

pub use error::DocumentError;
pub use fonts::Fonts;
pub use format::DocumentFormat;
pub use model::{CustomerDocument, DocumentColumn, DocumentTable};
pub use outbox::SentStatementDirectory;
pub use settings::{DocumentSettings, MailSettings};
pub use source::DocumentSource;
pub use statement::StatementDateRange;
pub use statement_run::{StatementCounts, StatementRun, StatementRunError, StatementRunWarning};

pub use fen_messages::Language;
