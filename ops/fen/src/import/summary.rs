//! The summary that `fen import` prints, as text or JSON.

use crate::exit::{Exit, Failure};
use crate::print::{self, Table, count, plural};
use fen_book::CreateTransferStatus;
use fen_import::{
    Difference, ImportOutcome, ImportSummary, ImportedKind, LedgerTotals, LoanImportMode, LoanImportSummary,
    RejectedLoan, SkippedLine, UnpostedRow,
};
use serde::Serialize;
use serde_json::json;
use std::fmt::Write as _;

/// The summary of an import with a mapping.
pub(super) struct MappedImportSummary<'a> {
    /// The name of the file or files.
    pub(super) file: &'a str,
    /// The ledger's location, or `None` for a dry run in memory.
    pub(super) ledger_location: Option<&'a str>,
    pub(super) outcome: &'a ImportOutcome,
    /// The time from opening the file to computing the digest.
    pub(super) elapsed_seconds: f64,
}

#[derive(Serialize)]
struct SummaryJson<'a> {
    file: String,
    rows: u64,
    accounts: u64,
    posted: u64,
    #[serde(rename = "present")]
    already_present_rows: u64,
    #[serde(rename = "late")]
    rows_booked_late: u64,
    #[serde(rename = "repeated")]
    duplicate_key_rows: u64,
    #[serde(rename = "refused")]
    rejected_rows: u64,
    skipped: u64,
    #[serde(rename = "overlapping")]
    rows_in_several_exports: u64,
    #[serde(rename = "passed_over")]
    skipped_non_data_lines: &'a [SkippedLine],
    accounts_opened: u64,
    balances: BalancesJson,
    accounts_agree: u64,
    ledgers: &'a [LedgerTotals],
    #[serde(rename = "breaks")]
    balance_mismatches: &'a [Difference],
    #[serde(rename = "not_posted")]
    unposted_rows: &'a [UnpostedRow],
    report: Option<String>,
    digest: Option<&'a str>,
    seconds: f64,
}

#[derive(Serialize)]
struct BalancesJson {
    #[serde(rename = "agree")]
    matching_rows: u64,
    #[serde(rename = "rounding")]
    rows_within_rounding: u64,
    #[serde(rename = "breaks")]
    mismatched_rows: u64,
    #[serde(rename = "unprinted")]
    rows_without_balance: u64,
    below_zero: u64,
}

impl MappedImportSummary<'_> {
    /// Serializes the summary as one line of JSON.
    pub(crate) fn to_json(&self) -> Result<String, Failure> {
        let balance_counts = self.outcome.balance_counts;
        let json = SummaryJson {
            file: self.file.to_owned(),
            rows: balance_counts.rows,
            accounts: self.outcome.account_count,
            posted: self.outcome.posting_counts.created,
            already_present_rows: self.outcome.posting_counts.already_posted,
            rows_booked_late: self.outcome.posting_counts.booked_late,
            duplicate_key_rows: self.outcome.posting_counts.duplicates,
            rejected_rows: self.outcome.posting_counts.rejected,
            skipped: self.outcome.skipped_row_count,
            rows_in_several_exports: self.outcome.overlapping_row_count,
            skipped_non_data_lines: &self.outcome.skipped_lines,
            accounts_opened: self.outcome.posting_counts.accounts_opened,
            balances: BalancesJson {
                matching_rows: balance_counts.matching_rows,
                rows_within_rounding: balance_counts.rows_within_tolerance,
                mismatched_rows: balance_counts.mismatched_rows,
                rows_without_balance: balance_counts.rows_without_balance,
                below_zero: balance_counts.negative_balance_rows,
            },
            accounts_agree: self.outcome.reconciled_account_count,
            ledgers: &self.outcome.totals,
            balance_mismatches: &self.outcome.balance_mismatches,
            unposted_rows: &self.outcome.posting_counts.unposted_samples,
            report: self.outcome.report_path.as_ref().map(|path| path.display().to_string()),
            digest: self.outcome.ledger_digest.as_deref(),
            seconds: self.elapsed_seconds,
        };
        serde_json::to_string(&json)
            .map_err(|error| Failure::rejected(format!("cannot serialize the summary as JSON: {error}")))
    }

    /// Formats the summary as human-readable text.
    pub(crate) fn to_text(&self) -> String {
        let mut out = String::new();
        self.write_text(&mut out).expect("writing to a string cannot fail");
        out
    }

    fn write_text(&self, out: &mut String) -> std::fmt::Result {
        let balance_counts = self.outcome.balance_counts;
        let posted = &self.outcome.posting_counts;
        match self.ledger_location {
            Some(location) => writeln!(out, "{} -> {location}", self.file)?,
            None => writeln!(out, "{}: dry run in memory; use --data DIR to store the ledger", self.file)?,
        }
        let created_label = match self.outcome.record_kind {
            ImportedKind::Transfers => "posted now",
            ImportedKind::Accounts => "opened now",
        };
        let line = |name: &str, value: u64, note: &str| [name.to_owned(), count(value), note.to_owned()];
        let mut rows = vec![
            line("rows", balance_counts.rows, &format!("of {} accounts", count(self.outcome.account_count))),
            line(created_label, posted.created, ""),
            line("already present", posted.already_posted, "nothing was duplicated"),
        ];
        let late = "booked after their own date, because the ledger had later entries; files imported \
                    together keep their dates";
        let overlapping = "appear in several exports and were imported once";
        for (name, value, note) in [
            ("late", posted.booked_late, late),
            ("skipped", self.outcome.skipped_row_count, "by the mapping's `[[skip]]` rules"),
            ("overlapping", self.outcome.overlapping_row_count, overlapping),
            ("same key", posted.duplicates, "not posted: another row has this key"),
            ("rejected", posted.rejected, "not posted: rejected by the ledger"),
        ] {
            rows.extend((value > 0).then(|| line(name, value, note)));
        }
        if balance_counts.rows_without_balance < balance_counts.rows {
            rows.push(line(
                "balances agree",
                balance_counts.matching_rows,
                "balance before, plus or minus amount = balance printed",
            ));
            rows.push(line(
                "rounded",
                balance_counts.rows_within_tolerance,
                "differ within the source's own rounding",
            ));
            rows.push(line(
                "break",
                balance_counts.mismatched_rows,
                "differ by more: a row is missing, or the order is ambiguous",
            ));
        }
        let table =
            Table::of(&rows).text("", |row| &row[0]).number("", |row| &row[1]).text("", |row| &row[2]);
        out.push_str(&table.render());
        for SkippedLine { line, text } in &self.outcome.skipped_lines {
            writeln!(out, "line {line} is not a data row and was skipped: {text}")?;
        }
        self.write_running_balance_mismatches(out)?;
        self.write_unposted_rows(out)?;
        self.write_totals(out)
    }

    fn write_running_balance_mismatches(&self, out: &mut String) -> std::fmt::Result {
        if self.outcome.balance_mismatches.is_empty() {
            return Ok(());
        }
        writeln!(out, "\nRows that break the running balance (reported, not hidden or repaired):")?;
        let table = Table::of(&self.outcome.balance_mismatches)
            .number("row", |row| row.row)
            .text("key", |row| &row.key)
            .text("account", |row| &row.account)
            .text("date", |row| &row.date)
            .number("amount", |row| &row.amount)
            .number("expected", |row| &row.expected_balance)
            .number("printed", |row| &row.printed_balance)
            .number("differs by", |row| &row.differs_by);
        out.push_str(&table.render());
        let more = self
            .outcome
            .balance_counts
            .mismatched_rows
            .saturating_sub(self.outcome.balance_mismatches.len() as u64);
        if more > 0 {
            writeln!(out, "  and {} more in the report", count(more))?;
        }
        Ok(())
    }

    fn write_unposted_rows(&self, out: &mut String) -> std::fmt::Result {
        if self.outcome.posting_counts.unposted_samples.is_empty() {
            return Ok(());
        }
        writeln!(out, "\nRows that were not posted:")?;
        let table = Table::of(&self.outcome.posting_counts.unposted_samples)
            .number("row", |row| row.row)
            .number("line", |row| row.line)
            .text("key", |row| &row.key)
            .text("status", |row| row.status);
        out.push_str(&table.render());
        if self.outcome.posting_counts.rejected > 0 {
            writeln!(
                out,
                "Once the cause is fixed, the same command posts the rejected rows; nothing is \
                 duplicated."
            )?;
        }
        let is_given_up = |row: &UnpostedRow| row.status == CreateTransferStatus::IdAlreadyFailed.name();
        if self.outcome.posting_counts.unposted_samples.iter().any(is_given_up) {
            writeln!(
                out,
                "A row with id_already_failed was rejected too often to be tried again: post it with `fen pay`, \
                 and exclude it with [[skip]]."
            )?;
        }
        Ok(())
    }

    fn write_totals(&self, out: &mut String) -> std::fmt::Result {
        writeln!(out)?;
        for totals in &self.outcome.totals {
            let relation =
                if totals.debits == totals.credits { "=" } else { "(other customers' entries included)," };
            writeln!(
                out,
                "{}: debits {} {relation} credits {}",
                print::currency(totals.ledger),
                print::unsigned_money(totals.ledger, totals.debits),
                print::unsigned_money(totals.ledger, totals.credits)
            )?;
        }
        if self.outcome.record_kind == ImportedKind::Accounts {
            return self.write_summary_footer(out);
        }
        writeln!(
            out,
            "read back: the balance of {} of {} accounts equals the sum of its rows",
            count(self.outcome.reconciled_account_count),
            count(self.outcome.account_count)
        )?;
        if let Some(report) = &self.outcome.report_path {
            writeln!(out, "report: {}", report.display())?;
        }
        self.write_summary_footer(out)
    }

    fn write_summary_footer(&self, out: &mut String) -> std::fmt::Result {
        match &self.outcome.ledger_digest {
            Some(digest) => writeln!(out, "digest {digest} ({:.1} s)", self.elapsed_seconds),
            None => writeln!(out, "{:.1} s", self.elapsed_seconds),
        }
    }
}

/// Prints the outcome of replaying an export.
pub(super) fn print_export_replay_summary(summary: &ImportSummary, json: bool) -> Result<Exit, Failure> {
    let ImportSummary {
        accounts_created,
        transfers_created,
        loan_events_applied,
        existing_count,
        rejected_count,
        rejections,
    } = summary;
    let output = if json {
        let object = json!({ "accounts": accounts_created, "transfers": transfers_created, "loan_events": loan_events_applied,
            "present": existing_count, "refused": rejected_count, "not_posted": rejections });
        format!("{object}\n")
    } else {
        format_export_replay_summary(summary)
    };
    crate::exit::print_stdout(&output)?;
    Ok(if *rejected_count == 0 { Exit::Success } else { Exit::Rejected })
}

fn format_export_replay_summary(summary: &ImportSummary) -> String {
    let totals = [
        (summary.accounts_created, "account", "accounts"),
        (summary.transfers_created, "record", "records"),
        (summary.loan_events_applied, "loan event", "loan events"),
    ];
    let parts = totals.map(|(number, singular, plural_form)| {
        format!("{} {}", count(number), plural(number, singular, plural_form))
    });
    let counts = parts.join(", ");
    let (present, rejected) = (count(summary.existing_count), count(summary.rejected_count));
    let headline = format!("{counts} imported, {present} already present, {rejected} rejected");
    std::iter::once(headline).chain(summary.rejections.iter().cloned()).collect::<Vec<_>>().join("\n") + "\n"
}

/// Prints the outcome of a loan import.
pub(super) fn print_loan_import_summary(
    summary: &LoanImportSummary,
    mode: LoanImportMode,
    json: bool,
) -> Result<Exit, Failure> {
    let output = if json {
        let rejected = summary.rejected.iter().map(|loan| format!("{}: {}", loan.subject, loan.status));
        let object = json!({ "loans": summary.created_count, "corrected": summary.corrected_count,
            "present": summary.existing_count, "differing": summary.differing_count,
            "refused": summary.rejected_count, "not_posted": rejected.collect::<Vec<_>>(),
            "difference_count": summary.difference_count, "differences": summary.differences,
            "totals": summary.totals, "passed_over": summary.skipped_lines });
        object.to_string()
    } else {
        format_loan_import_summary(summary, mode)
    };
    crate::exit::print_stdout(&format!("{}\n", output.trim_end()))?;
    Ok(if summary.rejected_count + summary.difference_count == 0 { Exit::Success } else { Exit::Rejected })
}

fn format_loan_import_summary(summary: &LoanImportSummary, mode: LoanImportMode) -> String {
    let loans = |number| format!("{} {}", count(number), plural(number, "loan", "loans"));
    let [corrected, present, differing, rejected] =
        [summary.corrected_count, summary.existing_count, summary.differing_count, summary.rejected_count]
            .map(count);
    let created = loans(summary.created_count);
    let mut lines = vec![match mode {
        LoanImportMode::Migrate => format!(
            "{created} imported, {present} already present, {rejected} rejected, {corrected} corrected, {differing} with differences"
        ),
        LoanImportMode::DryRun => {
            format!("dry run: {created} ready, {rejected} rejected, {differing} with differences")
        }
        LoanImportMode::SideBySide(day) => {
            format!(
                "at the end of {day}: {} equal, {differing} with differences",
                loans(summary.existing_count)
            )
        }
    }];
    let skipped = |SkippedLine { line, text }: &SkippedLine| {
        format!("line {line} is not a data row and was skipped: {text}")
    };
    lines.extend(summary.skipped_lines.iter().map(skipped));
    lines.extend(summary.rejected.iter().map(|RejectedLoan { subject, status }| {
        let remedy = match *status {
            "loan_exists" => Some(
                "the ledger has this loan with other figures, and it can no longer be corrected by an import",
            ),
            "period_is_closed" => Some("take the balances at the end of the last closed month, or later"),
            other => crate::i18n::remedy_for_status(other),
        };
        format!(
            "{subject}: {}{}",
            status.replace('_', " "),
            remedy.map_or_default(|remedy| format!("; {remedy}"))
        )
    }));
    if !summary.differences.is_empty() {
        let table = Table::of(&summary.differences)
            .number("line", |row| row.line.map_or_default(|line| line.to_string()))
            .text("loan", |row| row.loan.as_deref().unwrap_or("all"))
            .text("figure", |row| &row.figure)
            .number("old system", |row| &row.stated)
            .number("Fen", |row| &row.calculated)
            .text("likely cause", |row| row.cause);
        lines.push(format!("\n{}", table.render().trim_end()));
    }
    if summary.difference_count > summary.differences.len() as u64 {
        lines.push(format!(
            "{} differences in all; --report FILE lists them",
            count(summary.difference_count)
        ));
    }
    if !summary.totals.is_empty() {
        let table = Table::of(&summary.totals)
            .text("total", |row| &row.figure)
            .number("old system", |row| row.stated.as_deref().unwrap_or_default())
            .number("Fen", |row| &row.calculated);
        lines.push(format!("\n{}", table.render()));
    }
    lines.join("\n")
}
