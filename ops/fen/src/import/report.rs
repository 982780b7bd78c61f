//! The results of an import. Every row whose printed balance differs is written to a report file with both
//! amounts, and the totals are printed.

use super::accounts::ImportedAccounts;
use super::balance_check::{CheckCounts, CheckedRow};
use super::mapping::ImportedKind;
use super::posting::{PostingCounts, UnpostedRow};
use super::running_balance::Agreement;
use crate::exit::Failure;
use crate::print::{self, Column};
use fen_tabular::{AmountFormat, as_text_cell};
use serde::Serialize;
use std::fmt::Write as _;
use std::fs::File;
use std::io::BufWriter;
use std::path::{Path, PathBuf};

/// Maximum number of breaks listed in the output and the JSON. The report file has all of them.
const BREAKS_NAMED_MAX: usize = 1_000;

/// A row whose printed balance differs.
#[derive(Serialize, Clone, PartialEq, Eq, Debug)]
pub(crate) struct Difference {
    /// The 1-based row number, excluding the header.
    row: u64,
    /// The line on which the row starts.
    line: u64,
    /// The cells of the row's key.
    key: Box<str>,
    /// The account's name as written in the file.
    account: Box<str>,
    /// The row's date.
    date: String,
    /// The amount. Positive values credit the account.
    amount: String,
    /// The previous printed balance plus the amount.
    expected: String,
    /// The balance that the source printed.
    printed: String,
    /// The printed balance minus the expected one.
    differs_by: String,
    /// `rounding` or `break`.
    kind: &'static str,
    /// The sum of the account's rows up to this one, as held in the ledger.
    ledger_balance: String,
}

/// Writes differences as they are found.
pub(crate) struct Report {
    form: AmountFormat,
    file: Option<(PathBuf, csv::Writer<BufWriter<File>>)>,
    breaks: Vec<Difference>,
}

impl Report {
    /// Starts a report. Without a path no file is written, but breaks are still collected.
    pub(crate) fn new(path: Option<PathBuf>, form: AmountFormat) -> Result<Self, Failure> {
        let file = match path {
            None => None,
            Some(path) => {
                let file = File::create(&path).map_err(|error| {
                    Failure::unreachable(format!("{}: cannot write the report: {error}", path.display()))
                        .help("specify another file with --report")
                })?;
                Some((path, csv::Writer::from_writer(BufWriter::new(file))))
            }
        };
        Ok(Self { form, file, breaks: Vec::new() })
    }

    /// Records a row if its balance differs.
    pub(crate) fn record_row(
        &mut self,
        checked: &CheckedRow,
        accounts: &ImportedAccounts,
    ) -> Result<(), Failure> {
        let kind = match checked.agreement {
            Some(Agreement::Rounded) => "rounding",
            Some(Agreement::Breaks) => "break",
            Some(Agreement::Agrees) | None => return Ok(()),
        };
        let row = &checked.row;
        let printed = row.balance.unwrap_or_default();
        let difference = Difference {
            row: row.number,
            line: row.line,
            key: row.display_key(),
            account: accounts.get(row.account).name.clone(),
            date: date_text(row.day),
            amount: self.form.write(row.amount),
            expected: self.form.write(checked.expected),
            printed: self.form.write(printed),
            differs_by: self.form.write(printed - checked.expected),
            kind,
            ledger_balance: self.form.write(checked.sum),
        };
        if let Some((path, writer)) = &mut self.file {
            let text = |text: &str| as_text_cell(text).into();
            let cells = Difference {
                key: text(&difference.key),
                account: text(&difference.account),
                ..difference.clone()
            };
            writer.serialize(&cells).map_err(|error| write_error(path, &error))?;
        }
        if kind == "break" && self.breaks.len() < BREAKS_NAMED_MAX {
            self.breaks.push(difference);
        }
        Ok(())
    }

    /// Closes the file. Returns the collected breaks and the path of the full report.
    pub(crate) fn close(self) -> Result<(Vec<Difference>, Option<PathBuf>), Failure> {
        let Some((path, mut writer)) = self.file else { return Ok((self.breaks, None)) };
        writer.flush().map_err(|error| write_error(&path, &error.into()))?;
        Ok((self.breaks, Some(path)))
    }
}

fn write_error(path: &Path, error: &csv::Error) -> Failure {
    Failure::unreachable(format!("{}: cannot write the report: {error}", path.display()))
}

/// Formats a day number, such as `2024-02-29`.
pub(crate) fn date_text(day: u32) -> String {
    let span = jiff::Span::new().try_days(i64::from(day));
    let date = span.and_then(|span| jiff::civil::Date::constant(1970, 1, 1).checked_add(span));
    date.map_or_else(|_| format!("day {day}"), |date| date.to_string())
}

/// Debits and credits of one ledger, over the accounts of the import.
#[derive(Serialize, Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct LedgerTotals {
    /// The ledger's number.
    pub(crate) ledger: u32,
    /// The number of this import's accounts in the ledger, including the bank's own.
    pub(crate) accounts: u64,
    /// The total debits of those accounts, as held in the ledger.
    #[serde(serialize_with = "as_text")]
    pub(crate) debits: u128,
    /// Their total credits.
    #[serde(serialize_with = "as_text")]
    pub(crate) credits: u128,
}

impl LedgerTotals {
    /// Creates empty totals for a ledger.
    pub(crate) fn of(ledger: u32) -> Self {
        Self { ledger, accounts: 0, debits: 0, credits: 0 }
    }

    /// Adds an account. Sums of 128-bit balances may wrap by design: equal sums stay equal.
    pub(crate) fn add(&mut self, debits: u128, credits: u128) {
        self.accounts += 1;
        self.debits = self.debits.wrapping_add(debits);
        self.credits = self.credits.wrapping_add(credits);
    }
}

fn as_text<S: serde::Serializer>(value: &u128, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(value)
}

/// A line that is not a data row: a title, a total or a note.
#[derive(Serialize, Clone, PartialEq, Eq, Debug)]
pub(crate) struct SkippedLine {
    /// The line number in its file.
    pub(crate) line: u64,
    /// The line's text.
    pub(crate) text: String,
}

/// The summary of an import.
pub(crate) struct Summary<'a> {
    /// The kind of record that the rows represent.
    pub(crate) records: ImportedKind,
    /// The name of the file or files.
    pub(crate) file: &'a str,
    /// The ledger's location, or `None` for a dry run in memory.
    pub(crate) location: Option<&'a str>,
    /// The results of checking the printed balances.
    pub(crate) balance_counts: CheckCounts,
    /// The outcome counts of the rows.
    pub(crate) posted: &'a PostingCounts,
    /// Lines that are not data rows.
    pub(crate) skipped_lines: &'a [SkippedLine],
    /// The number of rows matched by the mapping's `[[skip]]` rules.
    pub(crate) skipped: u64,
    /// The number of rows that appear in several files and were imported once.
    pub(crate) overlapping: u64,
    /// The number of customer accounts in the file.
    pub(crate) accounts: u64,
    /// The number of those whose ledger balance equals the sum of their rows.
    pub(crate) accounts_agree: u64,
    /// The totals of each ledger.
    pub(crate) totals: &'a [LedgerTotals],
    /// Rows that break the running balance.
    pub(crate) breaks: &'a [Difference],
    /// The report file that lists every differing row.
    pub(crate) report: Option<&'a Path>,
    /// The digest of the entire ledger. Not available from a cluster.
    pub(crate) digest: Option<String>,
    /// The time from opening the file to computing the digest.
    pub(crate) seconds: f64,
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

impl Summary<'_> {
    /// Serializes the summary as one line of JSON.
    pub(crate) fn json(&self) -> Result<String, Failure> {
        let balance_counts = self.balance_counts;
        let json = SummaryJson {
            file: self.file.to_owned(),
            rows: balance_counts.rows,
            accounts: self.accounts,
            posted: self.posted.created,
            present: self.posted.present,
            late: self.posted.late,
            repeated: self.posted.duplicates,
            refused: self.posted.rejected,
            skipped: self.skipped,
            overlapping: self.overlapping,
            passed_over: self.skipped_lines,
            accounts_opened: self.posted.accounts_opened,
            balances: BalancesJson {
                agree: balance_counts.agree,
                rounding: balance_counts.rounded,
                breaks: balance_counts.breaks,
                unprinted: balance_counts.unprinted,
                below_zero: balance_counts.below_zero,
            },
            accounts_agree: self.accounts_agree,
            ledgers: self.totals,
            breaks: self.breaks,
            not_posted: &self.posted.not_posted,
            report: self.report.map(|path| path.display().to_string()),
            digest: self.digest.as_deref(),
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
        let balance_counts = self.balance_counts;
        let posted = self.posted;
        match self.location {
            Some(location) => writeln!(out, "{} -> {location}", self.file)?,
            None => writeln!(out, "{}: dry run in memory; use --data DIR to store the ledger", self.file)?,
        }
        let created_label = match self.records {
            ImportedKind::Transfers => "posted now",
            ImportedKind::Accounts => "opened now",
        };
        let line =
            |name: &str, value: u64, note: &str| vec![name.to_owned(), print::count(value), note.to_owned()];
        let mut rows = vec![
            line("rows", balance_counts.rows, &format!("of {} accounts", print::count(self.accounts))),
            line(created_label, posted.created, ""),
            line("already present", posted.present, "nothing was duplicated"),
        ];
        if posted.late > 0 {
            let note = "booked after their own date, because the ledger had later entries; files imported \
                 together keep their dates";
            rows.push(line("late", posted.late, note));
        }
        if self.skipped > 0 {
            rows.push(line("skipped", self.skipped, "by the mapping's `[[skip]]` rules"));
        }
        if self.overlapping > 0 {
            rows.push(line(
                "overlapping",
                self.overlapping,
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
        out.push_str(&print::table(&columns, rows));
        for SkippedLine { line, text } in self.skipped_lines {
            writeln!(out, "line {line} is not a data row and was skipped: {text}")?;
        }
        self.write_breaks(out)?;
        self.write_not_posted(out)?;
        self.write_totals(out)
    }

    fn write_breaks(&self, out: &mut String) -> std::fmt::Result {
        if self.breaks.is_empty() {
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
        let rows = self.breaks.iter().map(|row| {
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
        out.push_str(&print::table(&columns, rows));
        let more = self.balance_counts.breaks.saturating_sub(self.breaks.len() as u64);
        if more > 0 {
            writeln!(out, "  and {} more in the report", print::count(more))?;
        }
        Ok(())
    }

    fn write_not_posted(&self, out: &mut String) -> std::fmt::Result {
        if self.posted.not_posted.is_empty() {
            return Ok(());
        }
        writeln!(out, "\nRows that were not posted:")?;
        let columns =
            [Column::Number("row"), Column::Number("line"), Column::Text("key"), Column::Text("status")];
        let rows = self.posted.not_posted.iter();
        let rows = rows.map(|row| {
            vec![row.row.to_string(), row.line.to_string(), row.key.to_string(), row.status.to_owned()]
        });
        out.push_str(&print::table(&columns, rows));
        if self.posted.rejected > 0 {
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
        for totals in self.totals {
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
        if self.records == ImportedKind::Accounts {
            return self.write_end(out);
        }
        writeln!(
            out,
            "read back: the balance of {} of {} accounts equals the sum of its rows",
            print::count(self.accounts_agree),
            print::count(self.accounts)
        )?;
        if let Some(report) = self.report {
            writeln!(out, "report: {}", report.display())?;
        }
        self.write_end(out)
    }

    fn write_end(&self, out: &mut String) -> std::fmt::Result {
        match &self.digest {
            Some(digest) => writeln!(out, "digest {digest} ({:.1} s)", self.seconds),
            None => writeln!(out, "{:.1} s", self.seconds),
        }
    }
}
