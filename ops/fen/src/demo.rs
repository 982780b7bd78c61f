//! `fen demo`: a guided tour of the ledger for bankers. It needs no setup and runs in a temporary directory
//! that is removed afterwards.
//!
//! Everything that it prints has really happened: each number is read from the ledger, and the tour fails
//! (exit 1) if the ledger does not behave as described.

mod bank_day;
mod cluster;
mod crash;
mod earmarking;
mod load;
mod sample_bank;

use crate::connect::{block_on, run_until_stop_signal};
use crate::dev::{console_link, supervise_nodes};
use crate::errors::{ledger_stopped_failure, open};
use crate::exit::{Exit, Failure, print_json, print_result, print_stdout};
use crate::print;
use crate::verify::VerifyReport;
use clap::Args;
use data_encoding::HEXLOWER;
use fen_cluster::local::LocalCluster;
use fen_connection::Connection;
use fen_ledger::Ledger;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

/// Take a guided tour: payments, reservations, spending rules, receivables, a credit decision, crash recovery, a cluster, loans.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen demo

Takes a few seconds, in a temporary directory that is deleted afterwards. With --keep a sample bank then runs until Ctrl-C, so that you can
explore it in a browser.")]
pub(crate) struct Arguments {
    /// After the tour, run a cluster with a year of sample data, and print a link to its console.
    #[arg(long)]
    keep: bool,
}

/// The tour's machine-readable results.
#[derive(serde::Serialize)]
struct DemoReport {
    #[serde(rename = "acknowledged")]
    acknowledged_transfers: u64,
    #[serde(rename = "lost")]
    lost_transfers: u64,
    #[serde(rename = "doubled")]
    duplicated_transfers: u64,
    #[serde(rename = "reopened_ms")]
    reopen_duration_ms: f64,
    transfers: u64,
    #[serde(rename = "per_second")]
    transfers_per_second: f64,
    cluster_acknowledged: u64,
    #[serde(rename = "cluster_lost")]
    cluster_lost_transfers: u64,
    #[serde(rename = "cluster_doubled")]
    cluster_duplicate_transfers: u64,
    #[serde(rename = "cluster_faults")]
    cluster_errors: Vec<String>,
    verified: bool,
    digest: String,
    seconds: f64,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let started = Instant::now();
    let directory = tempfile::Builder::new()
        .prefix("fen-demo-")
        .tempdir()
        .map_err(|error| Failure::unreachable(format!("cannot create a temporary directory: {error}")))?;
    let ledger_dir = directory.path().join("books");
    let narrate = |text: &str| if json { Ok(()) } else { print_stdout(text) };

    narrate(
        "Fen is a double-entry ledger that cannot lose a posting. Everything in this tour runs now, \
         on this machine.\n",
    )?;
    {
        let ledger = Arc::new(open(&ledger_dir)?);
        narrate(&bank_day::run(&ledger)?)?;
        let ledger: Arc<dyn Connection> = ledger;
        narrate(&earmarking::run(&ledger, directory.path())?)?;
    }
    let crash = crash::crash_and_recover(&ledger_dir)?;
    narrate(&crash.to_text())?;

    let ledger = open(&ledger_dir)?;
    let load = load::run(&ledger)?;
    narrate(&load.to_text())?;
    let cluster_run = cluster::run(&directory.path().join("cluster"))?;
    narrate(&cluster_run.to_text())?;
    let tour = print_conclusion(&ledger, &crash, &load, &cluster_run, started, narrate)?;
    if json {
        print_json(&tour)?;
    }
    if arguments.keep {
        narrate("\nSimulating a year of a small lender on three new nodes.\n")?;
        let bank_dir = directory.path().join("bank");
        block_on(keep_nodes_running(sample_bank::start(&bank_dir)?, &bank_dir, json))?;
    }
    let errors = crash.lost_transfers
        + crash.duplicated_transfers
        + cluster_run.lost_transfers
        + cluster_run.duplicated_transfers;
    let passed = tour.verified && errors == 0;
    Ok(if passed { Exit::Success } else { Exit::Rejected })
}

/// Keeps the nodes running until Ctrl-C, so that the user can open the console link.
async fn keep_nodes_running(
    mut cluster: LocalCluster,
    cluster_dir: &Path,
    json: bool,
) -> Result<(), Failure> {
    let url = console_link(&cluster, Some(cluster_dir)).await?;
    let text = format!(
        "\nThe three nodes run until Ctrl-C. Their console, in a browser on this machine (the link works once; fen console \
             makes another):\n  {url}\n  fen console --endpoint {} --certificates {}\n",
        cluster.endpoints().join(","),
        cluster_dir.display()
    );
    print_result(json, &serde_json::json!({"url": url}), &text)?;
    run_until_stop_signal(supervise_nodes(&mut cluster)).await
}

/// Prints the trial balance and suggestions for next steps.
fn print_conclusion(
    ledger: &Ledger,
    crash: &crash::CrashReport,
    load: &load::LoadReport,
    cluster_run: &cluster::ClusterDemo,
    started: Instant,
    narrate: impl Fn(&str) -> Result<(), Failure>,
) -> Result<DemoReport, Failure> {
    let audit = ledger.audit().map_err(|error| ledger_stopped_failure(&error))?;
    let digest = HEXLOWER.encode(&ledger.digest().map_err(|error| ledger_stopped_failure(&error))?);
    let finding = VerifyReport {
        audit: &audit,
        notes: &[],
        skipped_commands: &[],
        digest: &digest,
        elapsed_seconds: started.elapsed().as_secs_f64(),
    };
    let conclusion = if finding.has_passed() {
        "every balance is the sum of its entries"
    } else {
        "THE LEDGER IS INCONSISTENT"
    };
    narrate(&format!(
        "{}{}  {} entries recalculated: {conclusion}.\n  digest {digest}\n{}",
        format_heading("14. Trial balance of the first ledger"),
        finding.trial_balance(),
        print::count(audit.transfers),
        next_steps(started)
    ))?;
    Ok(DemoReport {
        acknowledged_transfers: crash.acknowledged_transfers,
        lost_transfers: crash.lost_transfers,
        duplicated_transfers: crash.duplicated_transfers,
        reopen_duration_ms: crash.reopen_duration_ms,
        transfers: load.transfers,
        transfers_per_second: load.per_second(),
        cluster_acknowledged: cluster_run.acknowledged_transfers,
        cluster_lost_transfers: cluster_run.lost_transfers,
        cluster_duplicate_transfers: cluster_run.duplicated_transfers,
        cluster_errors: cluster_run.errors.clone(),
        verified: finding.has_passed() && cluster_run.is_verified,
        digest: digest.clone(),
        seconds: started.elapsed().as_secs_f64(),
    })
}

/// Formats a section heading.
fn format_heading(text: &str) -> String {
    format!("\n{text}\n{}\n", "-".repeat(text.chars().count()))
}

fn next_steps(started: Instant) -> String {
    format!(
        "{}  fen exec --help              the ledger for programs: JSON in, JSON out\n  fen import \
         --help            import a bank's own CSV with a mapping\n  fen verify --help            \
         audit any data directory\n  fen schedule --help          loan terms in, instalments out\n  \
         fen dev --help               a local three-node cluster for calls and failure tests\n  fen \
         demo --keep              explore a year of a sample bank in the console\n  fen bench \
         --help, fen cost   full benchmarks, and yuan per account and year\n  README.md, \
         ARCHITECTURE.md   how to embed it, and how it is built\n\nThe tour took {:.1} s and leaves \
         nothing behind.\n",
        format_heading("Next steps"),
        started.elapsed().as_secs_f64()
    )
}
