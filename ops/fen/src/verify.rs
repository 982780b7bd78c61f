//! `fen verify`: recalculates all balances, checks every invariant and reports each violation.
//!
//! Opening the ledger already verifies every checksum that recovery reads. The audit then reads the whole
//! journal, recalculates and compares every balance, and checks the history against every signed digest. Every
//! customer record must be readable.

mod cluster;

pub(crate) use cluster::{audit_cluster, verify_quietly};

use crate::books::{LedgerArguments, LedgerLocation};
use crate::customer::CUSTOMER_FILE_DIR;
use crate::errors::{ledger_stopped_failure, open_existing};
use crate::exit::{Exit, Failure, print_stdout};
use crate::print::{self, Table, count, format_total};
use crate::proof::check_stored_digests;
use clap::Args;
use data_encoding::HEXLOWER;
use fen_api::findings::Finding;
use fen_customers::CustomerStore;
use fen_ledger::{Audit, MalformedEntry, SkippedCommand};
use serde::Serialize;
use std::path::PathBuf;
use std::time::Instant;

/// The message printed if no errors were found.
const VERIFICATION_PASSED_MESSAGE: &str =
    "Verification passed: every balance is the sum of its entries, debits equal credits.";

/// The advice printed if errors were found.
const FAILURE_ADVICE: &str =
    "VERIFICATION FAILED. Keep this directory as it is and restore from a backup or another replica.";

/// Check the ledger: recalculate all balances, and verify every invariant and checksum.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen verify --data ./books
  fen verify --endpoint 127.0.0.1:7001 --certificates fen-dev
  fen verify --endpoint 127.0.0.1:7001 --certificates fen-dev --digests ./digests

The history is also checked against its signed digests: those in the data directory, or with --endpoint those under --digests. On a cluster every
replica of every shard checks its own ledger, and replicas must agree.
Exit codes: 0 verification passed, 1 an error was found, 3 the ledger cannot be opened.")]
pub(crate) struct Arguments {
    #[command(flatten)]
    books: LedgerArguments,
    /// With --endpoint: the directory with signed digests. The history must match them.
    #[arg(long, value_name = "DIR", conflicts_with = "data")]
    digests: Option<PathBuf>,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let started_at = Instant::now();
    let data = match arguments.books.location() {
        LedgerLocation::Directory(data) => data,
        LedgerLocation::Cluster(reach) => {
            return cluster::run(&reach, arguments.digests.as_deref(), started_at, json);
        }
    };
    let ledger = open_existing(data)?;
    let mut audit = ledger.audit().map_err(|error| ledger_stopped_failure(&error))?;
    audit.faults.extend(check_stored_digests(&ledger, data)?);
    audit.faults.extend(CustomerStore::new(data.join(CUSTOMER_FILE_DIR), 0).verify());
    let digest = HEXLOWER.encode(&ledger.digest().map_err(|error| ledger_stopped_failure(&error))?);
    let mut notes: Vec<String> = ledger.unreadable_entries().iter().map(describe_invalid_entry).collect();
    notes.extend(
        ledger
            .loan_findings()
            .map_err(|error| ledger_stopped_failure(&error))?
            .iter()
            .map(ToString::to_string),
    );
    let elapsed_seconds = started_at.elapsed().as_secs_f64();
    let skipped: Vec<SkippedCommandReport> =
        ledger.skipped_commands().into_iter().map(skipped_command).collect();
    let report = VerifyReport {
        audit: &audit,
        notes: &notes,
        skipped_commands: &skipped,
        digest: &digest,
        elapsed_seconds,
    };
    print_stdout(&if json {
        report.to_json(&[])?
    } else {
        report.to_text(&data.display().to_string(), FAILURE_ADVICE)
    })?;
    Ok(if report.has_passed() { Exit::Success } else { Exit::Rejected })
}

/// Describes a log entry that was rejected because it is not a valid command.
fn describe_invalid_entry(entry: &MalformedEntry) -> String {
    let MalformedEntry { index, kind, reason } = entry;
    format!(
        "log entry {index}, of kind {kind}, is not a valid command and was rejected: {reason}; \
         resubmit the operation"
    )
}

fn skipped_command(command: SkippedCommand) -> SkippedCommandReport {
    let excluded_day_end_item = command.quarantined_task.map(|(task, id)| format!("{} {id}", task.parts().0));
    SkippedCommandReport {
        shard: None,
        log_index: command.entry,
        op: command.op,
        reason: command.reason,
        excluded_day_end_item,
    }
}

/// A command that was skipped because it failed an assertion in some release.
#[derive(Serialize)]
pub(crate) struct SkippedCommandReport {
    #[serde(skip_serializing_if = "Option::is_none")]
    shard: Option<u32>,
    /// The index of its log entry.
    #[serde(rename = "entry")]
    log_index: u64,
    op: String,
    reason: String,
    /// For a day-end, the single item that was excluded.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "set_aside")]
    excluded_day_end_item: Option<String>,
}

impl SkippedCommandReport {
    fn to_text(&self) -> String {
        let Self { shard, log_index, op, reason, excluded_day_end_item } = self;
        let location = shard.map_or_default(|shard| format!(" of shard {shard}"));
        match excluded_day_end_item {
            Some(excluded) => {
                format!(
                    "{op} in entry {log_index}{location} was executed without {excluded}, on which it fails: \
                     {reason}"
                )
            }
            None => format!("{op} in entry {log_index}{location} failed and had no effect: {reason}"),
        }
    }
}

/// The result of the audit, ready for output.
pub(crate) struct VerifyReport<'a> {
    /// The audit result.
    pub(crate) audit: &'a Audit,
    /// Notes for the user that do not make verification fail.
    pub(crate) notes: &'a [String],
    /// The skipped commands.
    pub(crate) skipped_commands: &'a [SkippedCommandReport],
    /// The digest of the whole ledger.
    pub(crate) digest: &'a str,
    /// The time from opening the ledger to calculating the digest.
    pub(crate) elapsed_seconds: f64,
}

#[derive(Serialize)]
struct VerifyReportJson<'a> {
    verified: bool,
    accounts: u64,
    transfers: u64,
    #[serde(rename = "burned_ids")]
    rejected_id_count: u64,
    #[serde(rename = "expiries")]
    expired_reservations: u64,
    #[serde(rename = "open_pendings")]
    open_reservations: u64,
    ledgers: Vec<LedgerJson>,
    #[serde(rename = "faults")]
    errors: &'a [String],
    #[serde(skip_serializing_if = "Vec::is_empty")]
    findings: Vec<serde_json::Value>,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    notes: &'a [String],
    #[serde(rename = "passed_over")]
    skipped_commands: &'a [SkippedCommandReport],
    digest: &'a str,
    seconds: f64,
}

#[derive(Serialize)]
struct LedgerJson {
    ledger: u32,
    accounts: u64,
    debits_posted: String,
    credits_posted: String,
    debits_pending: String,
    credits_pending: String,
}

impl VerifyReport<'_> {
    /// Returns whether verification passed.
    pub(crate) fn has_passed(&self) -> bool {
        let balanced = |totals: &fen_ledger::LedgerTotals| {
            totals.debits_posted == totals.credits_posted && totals.debits_pending == totals.credits_pending
        };
        self.audit.faults.is_empty() && self.audit.ledgers.values().all(balanced)
    }

    fn to_json(&self, findings: &[Finding]) -> Result<String, Failure> {
        let audit = self.audit;
        let ledgers = audit.ledgers.iter().map(|(ledger, totals)| LedgerJson {
            ledger: *ledger,
            accounts: totals.accounts,
            debits_posted: totals.debits_posted.to_string(),
            credits_posted: totals.credits_posted.to_string(),
            debits_pending: totals.debits_pending.to_string(),
            credits_pending: totals.credits_pending.to_string(),
        });
        let report = VerifyReportJson {
            verified: self.has_passed(),
            accounts: audit.accounts,
            transfers: audit.transfers,
            rejected_id_count: audit.burned_ids,
            expired_reservations: audit.expiries,
            open_reservations: audit.open_pendings,
            ledgers: ledgers.collect(),
            errors: &audit.faults,
            findings: findings.iter().map(Finding::to_json).collect(),
            notes: self.notes,
            skipped_commands: self.skipped_commands,
            digest: self.digest,
            seconds: self.elapsed_seconds,
        };
        crate::exit::to_json_line(&report)
    }

    /// Formats the report. `location` is the ledger's location, and `advice` is printed if verification
    /// failed.
    fn to_text(&self, location: &str, advice: &str) -> String {
        let audit = self.audit;
        let mut out = format!(
            "{}: {} accounts, {} transfers, {} open pendings, {} expired, {} burned ids\n\n",
            location,
            count(audit.accounts),
            count(audit.transfers),
            count(audit.open_pendings),
            count(audit.expiries),
            count(audit.burned_ids),
        );
        out.push_str(&self.trial_balance());
        out.extend(audit.faults.iter().map(|error| format!("fault: {error}\n")));
        out.extend(self.notes.iter().map(|note| format!("note: {note}\n")));
        out.extend(self.skipped_commands.iter().map(|command| format!("skipped: {}\n", command.to_text())));
        out.push('\n');
        out.push_str(if self.has_passed() { VERIFICATION_PASSED_MESSAGE } else { advice });
        out + &format!("\ndigest {} ({:.1} s)\n", self.digest, self.elapsed_seconds)
    }

    /// Formats debits and credits for each ledger.
    pub(crate) fn trial_balance(&self) -> String {
        Table::of(&self.audit.ledgers)
            .text("ledger", |(ledger, _)| print::currency(*ledger))
            .number("accounts", |(_, totals)| count(totals.accounts))
            .number("debits posted", |(ledger, totals)| format_total(*ledger, totals.debits_posted))
            .number("credits posted", |(ledger, totals)| format_total(*ledger, totals.credits_posted))
            .number("debits reserved", |(ledger, totals)| format_total(*ledger, totals.debits_pending))
            .number("credits reserved", |(ledger, totals)| format_total(*ledger, totals.credits_pending))
            .render()
    }
}
