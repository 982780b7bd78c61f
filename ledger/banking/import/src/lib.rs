//! Imports a bank's CSV into the ledger using a mapping ([`CheckedImport`]), migrates loans ([`LoanImport`]) and
//! replays exports ([`replay_into_directory`]). This is the engine of `fen import`; it prints nothing.
//!
//! The files are read once (`check`): every row is validated against the mapping and spooled in date order.
//! Nothing is posted at this stage, so an invalid file leaves the ledger untouched. The rows of each day are
//! then ordered and compared with the balances printed in the source; if those show that the file is being
//! misread, nothing is posted either. Only then are the rows posted, with timestamps on their own dates.
//!
//! **Invariants.** Imports are idempotent: a row is posted once, however often it is imported. An
//! interruption leaves no trace in the ledger. Nothing is rounded and no discrepancy is corrected;
//! discrepancies are reported.
//!
//! **Limits.** Dates must be in the past and no earlier than 1970-01-02. All accounts and one day's rows are
//! held in memory. **Deliberately not implemented.** An expression language for mappings: a rule is a list of
//! column values.

mod accounts;
mod balance_check;
mod check;
mod checkpoint;
mod column_names;
mod columns;
mod date;
mod days;
mod exported;
mod guess;
mod key;
mod loans;
mod mapping;
mod misread;
mod posting;
mod report;
mod row;
mod row_checks;
mod row_error;
mod row_ids;
mod row_order;
mod running_balance;
mod source;
mod spool;
mod statement;
mod summary_rows;
mod target;
mod timestamps;

mod balance_rule;
mod error;
mod progress;
mod run;

pub use balance_check::BalanceCheckCounts;
pub use error::{AccessError, ImportError, ImportErrorCause, InputError, UsageError};
pub use exported::{
    ExportKind, ImportSummary, detect_export_kind, replay_into_cluster, replay_into_directory,
};
pub use guess::{MappingDraft, MappingPreview, preview_mapping};
pub use loans::{
    FigureTotal, LoanDifference, LoanImport, LoanImportMode, LoanImportSummary, RejectedLoan, is_loan_mapping,
};
pub use mapping::{ImportedKind, read_mapping};
pub use posting::{PostingCounts, UnpostedRow};
pub use progress::{ImportProgress, ProgressEvent};
pub use report::{Difference, ImportOutcome, LedgerTotals, SkippedLine};
pub use run::{CheckedImport, PostingOptions};
pub use statement::read_statements;
pub use target::ImportTarget;
