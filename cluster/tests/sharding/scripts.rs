//! The golden scripts on one shard and on two to four. A small sample runs by default, and all of them
//! with `FEN_SHARDING_SCRIPTS=all`. Any other value selects the scripts whose name contains it.
//!
//! A request that several shards reject by design is left out on both sides. `differences.txt` lists the
//! scripts that still differ, each with the documented exception that explains it.
//!
//! The scripts that are not listed there also run on a cluster that starts with one shard and is split part-way.

use super::cluster_pair::{Request, SingleAndShardedClusters};
use fen_book::deposit::view::DepositView;
use fen_book::loan::view::LoanView;
use fen_book::microfinance::view::{LoanSecurityView, TakingsLoanView};
use fen_book::receivables::view::ReceivableView;
use fen_book::restriction::register::AccountRestrictions;
use fen_book::{
    Account, AccountFilter, AccountId, AccountWithReservations, BalancesAfterEntry, Command,
    CreateTransferStatus, QueryFilter, Reply, Timestamp, Transfer, TransferId,
};
use fen_script::golden::{self, MismatchAction};
use fen_script::{BookSubject, Subject};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The scripts that run with a split by default.
const SPLIT_SAMPLE: [&str; 4] = ["demand-deposit", "receivable-unpaid", "takings-loan", "tuition"];

/// A book that records its commands, each with the clock after it.
struct CommandRecorder<'a> {
    book: BookSubject,
    requests: &'a mut Vec<(u64, Option<Request>)>,
}

macro_rules! delegate {
    ($($name:ident($($argument:ident: $type:ty)?) -> $result:ty;)*) => {
        $(fn $name(&mut self $(, $argument: $type)?) -> $result { self.book.$name($($argument)?) })*
    };
}

impl Subject for CommandRecorder<'_> {
    fn apply(&mut self, command: &Command<'_>) -> Reply {
        let request = match command {
            Command::CreateAccounts(events) => Some(Request::Accounts(events.to_vec())),
            Command::CreateTransfers(events) => Some(Request::Transfers(events.to_vec())),
            Command::CreateTransfersWithBalances(events) => {
                Some(Request::TransfersWithReceipts(events.to_vec()))
            }
            Command::OpenAccounts(events) => Some(Request::AccountOpenings(events.to_vec())),
            Command::SetLimits(events) => Some(Request::LimitChanges(events.to_vec())),
            Command::EndChains(events) => Some(Request::ChainEnds(events.to_vec())),
            Command::Loans(body) => Some(Request::Loans(body.to_vec())),
            Command::Agreements(body) => Some(Request::Agreements(body.to_vec())),
            Command::Batch(_)
            | Command::Behave(_)
            | Command::Caller(_)
            | Command::Unreadable { .. }
            | Command::Pulse => None,
        };
        let reply = self.book.apply(command);
        self.requests.push((self.book.clock().get(), request));
        reply
    }

    fn tick(&mut self, nanoseconds: u64) {
        self.book.tick(nanoseconds);
        self.requests.push((self.book.clock().get(), None));
    }

    fn clock(&self) -> Timestamp {
        self.book.clock()
    }

    delegate! {
        lookup_accounts(ids: &[AccountId]) -> Vec<Option<Account>>;
        lookup_transfers(ids: &[TransferId]) -> Vec<Option<Transfer>>;
        position(id: AccountId) -> Option<AccountWithReservations>;
        account_transfers(filter: &AccountFilter) -> Vec<Transfer>;
        account_balances(filter: &AccountFilter) -> Vec<BalancesAfterEntry>;
        query_accounts(filter: &QueryFilter) -> Vec<Account>;
        query_transfers(filter: &QueryFilter) -> Vec<Transfer>;
        loan(id: u128) -> Option<LoanView>;
        loan_query(query: fen_script::LoanQuery) -> fen_script::LoanQueryResult;
        spending_rules(account: AccountId) -> Option<AccountRestrictions>;
        receivable(id: u128) -> Option<ReceivableView>;
        takings_loan(id: u128) -> Option<TakingsLoanView>;
        loan_security(id: u128) -> Option<LoanSecurityView>;
        report(report: fen_json::report::Report) -> fen_json::report::ReportResults;
        deposit(account: AccountId) -> Option<DepositView>;
        loan_discrepancies() -> Vec<String>;
    }
}

/// Sends a request to the sharded cluster, and the events that it supports to the single shard.
async fn send_supported_events(
    clusters: &mut SingleAndShardedClusters,
    mut request: Request,
) -> Result<(), String> {
    let mut sharded = clusters.sharded_cluster.send(&request).await;
    if sharded.as_ref().is_err_and(|reason| reason.contains("shard") && !reason.contains("unavailable")) {
        return Ok(());
    }
    if let (Request::Transfers(events), Ok(statuses)) = (&mut request, &mut sharded) {
        let is_supported = |status: &String| {
            CreateTransferStatus::MULTI_SHARD_REJECTIONS.iter().all(|one| one.name() != status)
        };
        let mut supported = statuses.iter().map(is_supported);
        events.retain(|_| supported.next().unwrap());
        statuses.retain(is_supported);
        if events.is_empty() {
            return Ok(());
        }
    }
    clusters.send_to_single_and_compare(&request, sharded).await.map(drop)
}

/// Returns the first difference that a script shows. With `split_percent`, a shard is added after that share of
/// the script's requests.
async fn run(
    path: &Path,
    shards: u32,
    split_percent: Option<usize>,
    timeout: Duration,
) -> Result<(), String> {
    let mut requests = Vec::new();
    let recording = &mut requests;
    let recorded = golden::run_script(path, MismatchAction::ReportError, move |start| {
        recording.push((start.get(), None));
        Box::new(CommandRecorder { book: BookSubject::new(start), requests: recording })
    });
    recorded.unwrap();
    let mut clusters = SingleAndShardedClusters::start(shards, requests[0].0).await;
    let request_count = requests.iter().filter(|(_, request)| request.is_some()).count();
    let split_position = split_percent.map(|percent| request_count * percent / 100);
    let (mut result, mut position) = (Ok(()), 0);
    for (clock, request) in requests {
        clusters.clock.0.store(clock, Ordering::Relaxed);
        if let Some(request) = request.filter(|_| result.is_ok()) {
            if split_position == Some(position) {
                clusters.add_shard(shards + 1).await;
            }
            position += 1;
            result = send_supported_events(&mut clusters, request).await;
        }
    }
    if result.is_ok() {
        result = clusters.compare(timeout).await;
    }
    clusters.stop().await;
    result
}

fn has_listed_difference(name: &str) -> bool {
    let listed = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/sharding/differences.txt");
    std::fs::read_to_string(listed).unwrap().lines().any(|line| line.starts_with(&format!("{name}:")))
}

fn script_paths() -> Vec<PathBuf> {
    let scripts = [
        golden::transfer_script_paths(),
        golden::loan_script_paths(),
        golden::agreement_script_paths(),
        golden::deposit_script_paths(),
    ];
    scripts.into_iter().flat_map(Result::unwrap).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn golden_scripts_give_the_results_of_one_shard() {
    let selection = std::env::var("FEN_SHARDING_SCRIPTS").ok();
    let mut unexpected = Vec::new();
    for path in script_paths() {
        // The name determines the sample and the shards, so that adding a script affects no other.
        let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
        let hash: u32 = name.bytes().map(u32::from).sum();
        let is_selected =
            selection.as_ref().map_or(hash.is_multiple_of(24), |part| part == "all" || name.contains(part));
        if !is_selected {
            continue;
        }
        let is_listed = has_listed_difference(&name);
        let (shards, timeout) = (2 + hash % 3, Duration::from_secs(if is_listed { 0 } else { 30 }));
        let result = run(&path, shards, None, timeout).await;
        println!("{name} on {shards} shards: {result:?}");
        if result.is_err() != is_listed {
            unexpected.push(format!("{name} on {shards} shards: {result:?}"));
        }
    }
    assert!(unexpected.is_empty(), "differences.txt does not match:\n{}", unexpected.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn golden_scripts_with_a_split_give_the_results_of_one_shard() {
    let selection = std::env::var("FEN_SHARDING_SCRIPTS").ok();
    let mut differences = Vec::new();
    for path in script_paths() {
        let name = path.file_stem().unwrap().to_str().unwrap();
        let is_selected = selection
            .as_ref()
            .map_or(SPLIT_SAMPLE.contains(&name), |part| part == "all" || name.contains(part));
        if !is_selected || has_listed_difference(name) {
            continue;
        }
        for percent in [50, 75] {
            let result = run(&path, 1, Some(percent), Duration::from_secs(30)).await;
            println!("{name}, split after {percent} %: {result:?}");
            if let Err(difference) = result {
                differences.push(format!("{name}, split after {percent} %: {difference}"));
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
