//! `fen feed`: prints the change feed as one JSON object per line, starting from any position in the history.
//!
//! Each line carries the position that follows it. An interrupted reader resumes from the last line that it
//! processed, and so receives every change at least once. Tested in `ops/fen/tests/feed.rs`.

use crate::books::{LedgerArguments, LedgerLocation};
use crate::connect::{ClusterArgs, block_on};
use crate::errors::{ledger_failure, open_existing};
use crate::exit::{Exit, Failure, print_stderr, print_stdout};
use crate::ids;
use clap::Args;
use fen_api::{records, wire};
use fen_json::report;
use fen_ledger::{FeedPosition, FeedRequest, Ledger, ProductNumber};
use fen_store::disk::{OpenError, RealDisk};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

/// Print the change feed as JSON lines: new accounts, transfers, and all other changes to the ledger.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen feed --data ./books                          all of history
  fen feed --data ./books --from POSITION          changes after this position
  fen feed --data ./books --ledger 156 --code 9101
  fen feed --endpoint 127.0.0.1:7001 --certificates fen-dev --follow

Each line is an object with `position`, `change` and `account`, `transfer` or `command`. Changes are opened, transfer, expired, burned (a rejected
transfer's id, which cannot be used again) and applied (a command that moves no money, such as a limit, a product or a loan event). A command
has the fields that `fen exec` takes; \"encoded\" is the whole command in hexadecimal. Disbursements and repayments appear as transfers.
A change that matters to an application, such as a loan becoming overdue, also has an `event`.

On a cluster, changes are in order within each shard, and a position covers all shards. A data directory can be open in only one program: --follow
waits, and reads whenever it is free.

If part of the history is corrupt, a line {\"position\", \"gap\"} says which records are missing, and the feed continues; at its end the command exits 1.")]
pub(crate) struct Arguments {
    #[command(flatten)]
    books: LedgerArguments,
    /// Keep waiting for new changes.
    #[arg(long)]
    follow: bool,
    /// Continue after this position: that of the last line you processed.
    #[arg(long, value_name = "POSITION")]
    from: Option<String>,
    /// Only this ledger: a currency's ISO 4217 number, such as 156.
    #[arg(long)]
    ledger: Option<u32>,
    /// Only transfers and accounts with this code.
    #[arg(long)]
    code: Option<u16>,
    /// Only this loan product's transfers and control accounts.
    #[arg(long, value_parser = ids::parse_typed_id::<ProductNumber>)]
    product: Option<ProductNumber>,
    /// Print at most this many changes [default: all].
    #[arg(long)]
    limit: Option<u64>,
}

/// Number of changes written at a time.
const CHANGES_PER_PAGE: u32 = 8_189;

/// Runs the command.
pub(crate) fn run(arguments: &Arguments) -> Result<Exit, Failure> {
    match arguments.books.location() {
        LedgerLocation::Directory(data) => run_local(arguments, data),
        LedgerLocation::Cluster(reach) => block_on(run_on_cluster(arguments, &reach)),
    }
}

fn run_local(arguments: &Arguments, data: &Path) -> Result<Exit, Failure> {
    let from = arguments.from.as_deref().map_or(Ok(FeedPosition::BEGIN), str::parse);
    let from = from.map_err(|error| Failure::usage(format!("--from: {error}")))?;
    let mut request = FeedRequest {
        from,
        limit: CHANGES_PER_PAGE,
        ledger: arguments.ledger,
        code: arguments.code,
        product: arguments.product,
    };
    let mut remaining = arguments.limit.unwrap_or(u64::MAX);
    let (mut exit, mut has_retried) = (Exit::Success, false);
    loop {
        // Reopened on each iteration, so that other processes can write in between.
        match open_existing(data) {
            Ok(ledger) => {
                has_retried = false;
                if print_changes(&ledger, &mut request, &mut remaining)? == Exit::Rejected {
                    exit = Exit::Rejected;
                }
            }
            // Another process holds the directory or has only just released it.
            Err(_)
                if arguments.follow && data.is_dir() && (is_data_directory_locked(data) || !has_retried) =>
            {
                has_retried = true;
                std::thread::sleep(POLL_INTERVAL);
                continue;
            }
            Err(failure) => return Err(failure),
        }
        if remaining == 0 || !arguments.follow {
            return Ok(exit);
        }
        while RealDisk::last_lock_holder_pid(data).is_none_or(|holder| holder == std::process::id()) {
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

/// Prints all available changes from a position on.
fn print_changes(ledger: &Ledger, request: &mut FeedRequest, remaining: &mut u64) -> Result<Exit, Failure> {
    let mut exit = Exit::Success;
    while *remaining > 0 {
        request.limit = u32::try_from(*remaining).unwrap_or(CHANGES_PER_PAGE).min(CHANGES_PER_PAGE);
        let page = ledger.feed(request).map_err(|error| ledger_failure(&error))?;
        if print_page(&fen_api::feed::encode_feed_page(0, &page), remaining)? {
            exit = Exit::Rejected;
        }
        request.from = page.next;
        if page.is_end {
            break;
        }
    }
    Ok(exit)
}

/// Interval between polls of a data directory.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Returns whether another process holds the directory's lock.
fn is_data_directory_locked(data: &Path) -> bool {
    matches!(RealDisk::open(data), Err(OpenError::Locked { .. }))
}

/// Reports the start and the end of each outage, given the unavailable shards before and after a page.
fn report_outages(before: &BTreeSet<u32>, after: &BTreeSet<u32>) {
    for &shard in after.difference(before) {
        let warning = translate!("cli-connect-feed-waits-for-shard", shard);
        print_stderr(format_args!("fen: {warning}\n"));
    }
    for &shard in before.difference(after) {
        let message = translate!("cli-connect-feed-resumes-shard", shard);
        print_stderr(format_args!("fen: {message}\n"));
    }
}

async fn run_on_cluster(arguments: &Arguments, reach: &ClusterArgs) -> Result<Exit, Failure> {
    let request = wire::FeedRequest {
        from: arguments.from.clone().unwrap_or_default(),
        ledger: arguments.ledger,
        code: arguments.code.map(u32::from),
        product_id: arguments.product.map(|id| records::u128_to_wire(id.get()).unwrap_or_default()),
        follow: arguments.follow,
        limit: 0,
    };
    let mut feed = reach.create_client()?.feed(request).track_unavailable_shards(BTreeSet::new());
    let mut remaining = arguments.limit.unwrap_or(u64::MAX);
    let mut exit = Exit::Success;
    while remaining > 0 {
        let unavailable_shards = feed.unavailable_shards().clone();
        let Some(page) = feed.next_page().await? else { break };
        report_outages(&unavailable_shards, feed.unavailable_shards());
        if print_page(&page, &mut remaining)? {
            exit = Exit::Rejected;
        }
    }
    Ok(exit)
}

/// Prints at most `remaining` changes of a page, and its gaps. Returns whether it has any gap.
fn print_page(page: &wire::FeedPage, remaining: &mut u64) -> Result<bool, Failure> {
    let mut out = String::new();
    for message in page.changes.iter().take(usize::try_from(*remaining).unwrap_or(usize::MAX)) {
        *remaining -= 1;
        let change = fen_api::feed::decode_feed_change(message)
            .map_err(|reason| Failure::unreachable(format!("cannot decode a change: {reason}")))?;
        if let Some(change) = change {
            report::feed::write_change_feed_line(&mut out, &message.position, &change);
        }
    }
    for gap in &page.gaps {
        let records = (gap.first_record, gap.last_record);
        report::feed::write_feed_gap_line(&mut out, &page.position, records, &gap.reason);
    }
    print_stdout(&out).map(|()| !page.gaps.is_empty())
}
