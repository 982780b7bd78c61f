//! Reports the outcomes of a payment file's items.

use super::execute::needs_outcome_fetch;
use super::{PaymentFiles, PaymentFilesError, current_local_day_and_minute};
use fen_book::payment_files::{BatchEntry, BatchState};
use fen_payments::report::{lines, status_report};
use jiff::Timestamp;
use std::io::Write;

/// The format of the report on the outcomes of a payment file's items.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReportFormat {
    /// One line per item.
    Csv,
    /// One JSON object per item.
    Ndjson,
    /// An ISO 20022 status report.
    StatusReport,
}

impl PaymentFiles<'_> {
    /// Returns a report of the outcomes of a file's items.
    ///
    /// # Errors
    /// Returns an error if the file is not stored locally or the report cannot be written.
    pub fn render_report(
        &self,
        entry: &BatchEntry,
        format: ReportFormat,
    ) -> Result<Vec<u8>, PaymentFilesError> {
        let mut out = Vec::new();
        self.write_report(entry, format, &mut out)?;
        Ok(out)
    }

    /// Writes the report of the outcomes of a file's items to `out`, item by item.
    ///
    /// # Errors
    /// Same as [`Self::render_report`].
    pub fn write_report(
        &self,
        entry: &BatchEntry,
        format: ReportFormat,
        mut out: &mut dyn Write,
    ) -> Result<(), PaymentFilesError> {
        let (stored, is_cancelled) = (self.store.open_entry(entry)?, entry.state == BatchState::Cancelled);
        if needs_outcome_fetch(&self.store, entry)? {
            self.execute_due_items(entry)?;
        } else {
            stored.confirm_outcomes(&self.ledger, entry, current_local_day_and_minute(&stored.rules).0)?;
        }
        Ok(match format {
            ReportFormat::Csv => {
                lines::write_item_outcomes(&mut out, &stored, is_cancelled, lines::OutcomeReportFormat::Csv)
            }
            ReportFormat::Ndjson => lines::write_item_outcomes(
                &mut out,
                &stored,
                is_cancelled,
                lines::OutcomeReportFormat::Ndjson,
            ),
            ReportFormat::StatusReport => status_report::write(out, entry, &stored, &utc_now()),
        }?)
    }
}

/// Returns the current UTC time in ISO 20022 format.
pub fn utc_now() -> String {
    format!("{:.0}", Timestamp::now())
}
