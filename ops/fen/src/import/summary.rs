//! The summary that `fen import` prints, as text or JSON.

use crate::exit::{Exit, Failure};
use crate::print::{self, Column, count, plural};
use fen_import::{
    Difference, ImportOutcome, ImportSummary, ImportedKind, LedgerTotals, LoanImportSummary, RejectedLoan,
    SkippedLine, UnpostedRow,
};
use serde::Serialize;
use serde_json::json;
use std::fmt::Write as _;

/// The summary of an import with a mapping.
pub(super) struct MappedImportSummary<'a> {
    /// The name of the file or files.
    pub(super) file: &'a str,
    /// The ledger's location, or `None` for a dry run in memory.
    pub(super) location: Option<&'a str>,
    pub(super) outcome: &'a ImportOutcome,
    /// The time from opening the file to computing the digest.
    pub(super) seconds: f64,
}

#[derive(Serialize)]
struct SummaryJson<'a> {
    file: String,
    rows: u64,
    accounts: u64,
    posted: u64,
    present: u64,
    late: u64,
    repeated: u64,
    refused: u64,
    skipped: u64,
    overlapping: u64,
    passed_over: &'a [SkippedLine],
    accounts_opened: u64,
    balances: BalancesJson,
    accounts_agree: u64,
    ledgers: &'a [LedgerTotals],
    breaks: &'a [Difference],
    not_posted: &'a [UnpostedRow],
    report: Option<String>,
    digest: Option<&'a str>,
    seconds: f64,
}

#[derive(Serialize)]
struct BalancesJson {
    agree: u64,
    rounding: u64,
    breaks: u64,
    unprinted: u64,
    below_zero: u64,
}

impl MappedImportSummary<'_> {
    /// Serializes the summary as one line of JSON.
    pub(crate) fn to_json(&self) -> Result<String, Failure> {
        let balance_counts = self.outcome.balance_counts;
        let json = SummaryJson {
            file: self.file.to_owned(),
            rows: balance_counts.rows,
            accounts: self.outcome.accounts,
            posted: self.outcome.posted.created,
            present: self.outcome.posted.present,
            late: self.outcome.posted.late,
            repeated: self.outcome.posted.duplicates,
            refused: self.outcome.posted.rejected,
            skipped: self.outcome.skipped,
            overlapping: self.outcome.overlapping,
            passed_over: &self.outcome.skipped_lines,
            accounts_opened: self.outcome.posted.accounts_opened,
            balances: BalancesJson {
                agree: balance_counts.agree,
                rounding: balance_counts.rounded,
                breaks: balance_counts.breaks,
                unprinted: balance_counts.unprinted,
                below_zero: balance_counts.below_zero,
            },
            accounts_agree: self.outcome.accounts_agree,
            ledgers: &self.outcome.totals,
            breaks: &self.outcome.breaks,
            not_posted: &self.outcome.posted.not_posted,
            report: self.outcome.report.as_ref().map(|path| path.display().to_string()),
            digest: self.outcome.digest.as_deref(),
            seconds: self.seconds,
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
        let posted = &self.outcome.posted;
        match self.location {
            Some(location) => writeln!(out, "{} -> {location}", self.file)?,
            None => writeln!(out, "{}: dry run in memory; use --data DIR to store the ledger", self.file)?,
        }
        let created_label = match self.outcome.records {
            ImportedKind::Transfers => "posted now",
            ImportedKind::Accounts => "opened now",
        };
        let line = |name: &str, value: u64, note: &str| vec![name.to_owned(), count(value), note.to_owned()];
        let mut rows = vec![
            line("rows", balance_counts.rows, &format!("of {} accounts", count(self.outcome.accounts))),
            line(created_label, posted.created, ""),
            line("already present", posted.present, "nothing was duplicated"),
        ];
        if posted.late > 0 {
            let note = "booked after their own date, because the ledger had later entries; files imported \
                 together keep their dates";
            rows.push(line("late", posted.late, note));
        }
        if self.outcome.skipped > 0 {
            rows.push(line("skipped", self.outcome.skipped, "by the mapping's `[[skip]]` rules"));
        }
        if self.outcome.overlapping > 0 {
            rows.push(line(
                "overlapping",
                self.outcome.overlapping,
                "appear in several exports and were imported once",
            ));
        }
        if posted.duplicates > 0 {
            rows.push(line("same key", posted.duplicates, "not posted: another row has this key"));
        }
        if posted.rejected > 0 {
            rows.push(line("refused", posted.rejected, "not posted: rejected by the ledger"));
        }
        if balance_counts.unprinted < balance_counts.rows {
            rows.push(line(
                "balances agree",
                balance_counts.agree,
                "balance before, plus or minus amount = balance printed",
            ));
            rows.push(line("rounded", balance_counts.rounded, "differ within the source's own rounding"));
            rows.push(line(
                "break",
                balance_counts.breaks,
                "differ by more: a row is missing, or the order is ambiguous",
            ));
        }
        let columns = [Column::Text(""), Column::Number(""), Column::Text("")];
        out.push_str(&print::render_table(&columns, rows));
        for SkippedLine { line, text } in &self.outcome.skipped_lines {
            writeln!(out, "line {line} is not a data row and was skipped: {text}")?;
        }
        self.write_running_balance_mismatches(out)?;
        self.write_unposted_rows(out)?;
        self.write_totals(out)
    }

    fn write_running_balance_mismatches(&self, out: &mut String) -> std::fmt::Result {
        if self.outcome.breaks.is_empty() {
            return Ok(());
        }
        writeln!(out, "\nRows that break the running balance (reported, not hidden or repaired):")?;
        let columns = [
            Column::Number("row"),
            Column::Text("key"),
            Column::Text("account"),
            Column::Text("date"),
            Column::Number("amount"),
            Column::Number("expected"),
            Column::Number("printed"),
            Column::Number("differs by"),
        ];
        let rows = self.outcome.breaks.iter().map(|row| {
            let texts = [
                &row.key as &str,
                &row.account,
                &row.date,
                &row.amount,
                &row.expected,
                &row.printed,
                &row.differs_by,
            ];
            std::iter::once(row.row.to_string()).chain(texts.map(str::to_owned)).collect()
        });
        out.push_str(&print::render_table(&columns, rows));
        let more = self.outcome.balance_counts.breaks.saturating_sub(self.outcome.breaks.len() as u64);
        if more > 0 {
            writeln!(out, "  and {} more in the report", count(more))?;
        }
        Ok(())
    }

    fn write_unposted_rows(&self, out: &mut String) -> std::fmt::Result {
        if self.outcome.posted.not_posted.is_empty() {
            return Ok(());
        }
        writeln!(out, "\nRows that were not posted:")?;
        let columns =
            [Column::Number("row"), Column::Number("line"), Column::Text("key"), Column::Text("status")];
        let rows = self.outcome.posted.not_posted.iter();
        let rows = rows.map(|row| {
            vec![row.row.to_string(), row.line.to_string(), row.key.to_string(), row.status.to_owned()]
        });
        out.push_str(&print::render_table(&columns, rows));
        if self.outcome.posted.rejected > 0 {
            writeln!(
                out,
                "Once the cause is fixed, the same command posts the rejected rows; nothing is \
                 duplicated."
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
        if self.outcome.records == ImportedKind::Accounts {
            return self.write_summary_footer(out);
        }
        writeln!(
            out,
            "read back: the balance of {} of {} accounts equals the sum of its rows",
            count(self.outcome.accounts_agree),
            count(self.outcome.accounts)
        )?;
        if let Some(report) = &self.outcome.report {
            writeln!(out, "report: {}", report.display())?;
        }
        self.write_summary_footer(out)
    }

    fn write_summary_footer(&self, out: &mut String) -> std::fmt::Result {
        match &self.outcome.digest {
            Some(digest) => writeln!(out, "digest {digest} ({:.1} s)", self.seconds),
            None => writeln!(out, "{:.1} s", self.seconds),
        }
    }
}

/// Prints the outcome of replaying an export.
pub(super) fn print_export_replay_summary(summary: &ImportSummary, json: bool) -> Result<Exit, Failure> {
    let ImportSummary { accounts, transfers, loans, present, rejected, rejections } = summary;
    let output = if json {
        let object = json!({ "accounts": accounts, "transfers": transfers, "loan_events": loans,
            "present": present, "refused": rejected, "not_posted": rejections });
        format!("{object}\n")
    } else {
        format_export_replay_summary(summary)
    };
    crate::exit::print_stdout(&output)?;
    Ok(if *rejected == 0 { Exit::Done } else { Exit::Rejected })
}

fn format_export_replay_summary(summary: &ImportSummary) -> String {
    let totals = [
        (summary.accounts, "account", "accounts"),
        (summary.transfers, "record", "records"),
        (summary.loans, "loan event", "loan events"),
    ];
    let parts = totals.map(|(number, singular, plural_form)| {
        format!("{} {}", count(number), plural(number, singular, plural_form))
    });
    let counts = parts.join(", ");
    let (present, rejected) = (count(summary.present), count(summary.rejected));
    let headline = format!("{counts} imported, {present} already present, {rejected} rejected");
    std::iter::once(headline).chain(summary.rejections.iter().cloned()).collect::<Vec<_>>().join("\n") + "\n"
}

/// Prints the outcome of a loan import.
pub(super) fn print_loan_import_summary(summary: &LoanImportSummary, json: bool) -> Result<Exit, Failure> {
    let LoanImportSummary { loans, present, rejected, rejected_count } = summary;
    let output = if json {
        let rejected: Vec<String> = rejected.iter().map(RejectedLoan::to_machine_readable).collect();
        let object =
            json!({ "loans": loans, "present": present, "refused": rejected_count, "not_posted": rejected });
        format!("{object}\n")
    } else {
        let headline = format!(
            "{} {} imported, {} already present, {} rejected",
            count(*loans),
            plural(*loans, "loan", "loans"),
            count(*present),
            count(*rejected_count)
        );
        let lines: Vec<String> =
            std::iter::once(headline).chain(rejected.iter().map(RejectedLoan::describe)).collect();
        lines.join("\n") + "\n"
    };
    crate::exit::print_stdout(&output)?;
    Ok(if *rejected_count == 0 { Exit::Done } else { Exit::Rejected })
}
