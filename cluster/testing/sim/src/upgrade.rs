//! Starts this release on the data of a released cluster (`compat/`), and crashes it at every step of the upgrade.
//!
//! A first run without faults yields the expected books. Each further run starts from the same data, and crashes once the
//! upgrade has written one more log entry than in the run before. Every run must end at the newest version, pass
//! verification and have the same books.
//!
//! A restored backup, a promoted standby and a cluster with a split in progress (`released.rs`) share most steps with that
//! case. To save time, they take all their crashes in one run.
//!
//! The nodes' customer files are not on the simulated disk. `ops/fen/tests/kept/customers.rs` interrupts their import.

mod released;

use crate::oracle::verification_errors;
use crate::payments::run_scenario;
use crate::sim_cluster::SimCluster;
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use fen_api::wire::ledger_server::Ledger;
use fen_book::Behaviour;
use fen_cluster::Node;
use released::ReleasedCluster;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tonic::{Request, Status};

/// The time in which an upgrade must complete, and a request succeed.
const TIMEOUT: Duration = Duration::from_mins(1);
/// The interval at which a run looks for its crash point. It is shorter than a commit.
const POLL_INTERVAL: Duration = Duration::from_millis(1);
/// The time in which transfers between shards complete.
const SETTLING_TIME: Duration = Duration::from_secs(5);
/// More log entries than the upgrade of any released data writes.
const ENTRIES_MAX: u64 = 100;
/// The code of the accounts between two shards, of which a split adds some.
const CLEARING_ACCOUNT_CODE: u64 = 1;
/// The query whose response describes the books.
const BOOKS_QUERY: &str = r#"{"op":"query_accounts","filter":{"limit":1000}}"#;

#[derive(Clone, Copy, Debug)]
enum Crash {
    /// All nodes lose power, and start again.
    AllNodes,
    /// The directory's leader, which drives the upgrade, stays down until it is complete.
    Leader,
}

/// Starts the nodes. None is connected until all are running, so that no step is taken unobserved.
async fn start_all(cluster: &mut SimCluster) {
    let ids = || cluster.hosts.iter().map(|host| host.node_id);
    let routes: Vec<(u64, u64)> = ids().flat_map(|from| ids().map(move |to| (from, to))).collect();
    cluster.network.block_routes(&routes);
    for index in 0..cluster.hosts.len() {
        cluster.start(index).await;
    }
    cluster.network.unblock_all();
}

fn running_nodes(cluster: &SimCluster) -> impl Iterator<Item = &Node> {
    cluster.hosts.iter().filter_map(|host| Some(&host.running_node.as_ref()?.0))
}

/// Returns the last index that any replica has for each group's log.
fn last_log_indexes(cluster: &SimCluster) -> BTreeMap<u32, u64> {
    let mut last = BTreeMap::new();
    for replica in running_nodes(cluster).flat_map(|node| node.context().shard_router.replicas()) {
        // A replica that has just started has not reported its log yet.
        if let Some(own @ 1..) = replica.status().last_log_index {
            let index: &mut u64 = last.entry(replica.id().0).or_default();
            *index = own.max(*index);
        }
    }
    last
}

/// Lets the upgrade write this many log entries. Returns `false` if it completes first.
async fn run_until_entry(cluster: &SimCluster, count: u64) -> Result<bool, String> {
    run_until_entry_after(cluster, BTreeMap::new(), count).await
}

/// Counts the entries after these indexes, and for any other group after the first index that it reports.
async fn run_until_entry_after(
    cluster: &SimCluster,
    mut first: BTreeMap<u32, u64>,
    count: u64,
) -> Result<bool, String> {
    let deadline = Instant::now() + TIMEOUT;
    while !running_nodes(cluster).all(|node| node.context().shard_router.is_upgraded()) {
        let last = last_log_indexes(cluster);
        let written =
            last.into_iter().map(|(group, index)| index - index.min(*first.entry(group).or_insert(index)));
        if written.sum::<u64>() >= count {
            return Ok(true);
        }
        if Instant::now() > deadline {
            return Err("the upgrade did not complete".to_owned());
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(false)
}

async fn inject(cluster: &mut SimCluster, crash: Crash) {
    match crash {
        Crash::AllNodes => {
            for index in 0..cluster.hosts.len() {
                cluster.stop(index, true).await;
            }
            start_all(cluster).await;
        }
        Crash::Leader => {
            let leads = |node: &Node| {
                node.context().shard_router.directory_group().is_some_and(|group| group.status().is_leader)
            };
            let leader = running_nodes(cluster).position(leads).unwrap_or(0);
            cluster.stop(leader, true).await;
        }
    }
}

/// Repeats a call until it succeeds.
async fn retry<T>(call: impl AsyncFn() -> Result<tonic::Response<T>, Status>) -> Result<T, String> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match call().await {
            Ok(response) => return Ok(response.into_inner()),
            Err(status) if Instant::now() > deadline => return Err(status.to_string()),
            Err(_) => sleep(Duration::from_millis(100)).await,
        }
    }
}

/// Checks that every running replica is at the newest version.
async fn check_versions(cluster: &SimCluster) -> Result<(), String> {
    for proposer in running_nodes(cluster).flat_map(|node| node.context().shard_router.proposers()) {
        let version = proposer.group().read_local(|machine| machine.shard().book().behaviour()).await;
        if !matches!(version, Ok(Behaviour::NEWEST)) {
            return Err(format!("a replica of {} is at version {version:?}", proposer.group().id()));
        }
    }
    Ok(())
}

/// Checks the ledgers and the forwarding records, as `fen verify` does.
async fn verify(node: &Node) -> Result<(), String> {
    let gateway = node.gateway();
    let verified =
        retry(async || Cluster::verify(gateway, Request::new(wire::VerifyLedgerRequest::default())).await)
            .await?;
    let mut problems: Vec<String> = verification_errors(&verified).into_iter().cloned().collect();
    for shard in node.context().shard_router.directory().shards.iter().map(|shard| shard.group) {
        let request = || Request::new(wire::VerifyReferencesRequest { shard, page: 0 });
        problems.extend(retry(async || Cluster::verify_references(gateway, request()).await).await?.errors);
    }
    if problems.is_empty() { Ok(()) } else { Err(problems.join("; ")) }
}

/// Crashes all nodes until the upgrade is complete, and returns how often. Each start may write one entry more than the one
/// before, until the directory has a new state, because a step that the directory has not recorded is repeated.
async fn crash_repeatedly(cluster: &mut SimCluster) -> Result<u64, String> {
    let (mut seen, mut indexes_at_crash, mut entries) = (Vec::new(), BTreeMap::new(), 1);
    for crashes in 0..ENTRIES_MAX {
        // After a crash, the new leader of each group writes an entry of its own.
        let elections = indexes_at_crash.len() as u64;
        if !run_until_entry_after(cluster, indexes_at_crash, elections + entries).await? {
            return Ok(crashes);
        }
        indexes_at_crash = last_log_indexes(cluster);
        entries += 1;
        for directory in running_nodes(cluster).map(|node| node.context().shard_router.directory()) {
            if !seen.contains(&directory) {
                seen.push(directory);
                entries = 1;
            }
        }
        inject(cluster, Crash::AllNodes).await;
    }
    Err(format!("the upgrade is incomplete after {ENTRIES_MAX} crashes"))
}

/// Completes the upgrade with all nodes, checks the result, and returns the books.
async fn complete(cluster: &mut SimCluster, data: &ReleasedCluster) -> Result<String, String> {
    for index in 0..cluster.hosts.len() {
        cluster.start(index).await;
    }
    run_until_entry(cluster, u64::MAX).await?;
    let node = running_nodes(cluster).next().ok_or("no node is running")?;
    let execute = async |json: &str| {
        let request = || Request::new(wire::JsonCommandRequest { json: json.to_owned() });
        retry(async || Ledger::execute(node.gateway(), request()).await).await.map(|reply| reply.json)
    };
    for request in &data.interrupted_requests {
        execute(request).await?;
    }
    sleep(SETTLING_TIME).await;
    check_versions(cluster).await?;
    verify(node).await?;
    execute(BOOKS_QUERY).await
}

/// Upgrades the data, with a crash after that many entries. Returns the books, and whether the crash point was reached.
async fn upgrade(
    data: &ReleasedCluster,
    seed: u64,
    entries: u64,
    crash: Crash,
) -> Result<(String, bool), String> {
    let mut cluster = data.start(seed).await;
    let has_crashed = run_until_entry(&cluster, entries).await?;
    if has_crashed {
        inject(&mut cluster, crash).await;
        run_until_entry(&cluster, u64::MAX).await?;
    }
    Ok((complete(&mut cluster, data).await?, has_crashed))
}

/// Runs a scenario on a runtime of its own, so that no task of an earlier one takes part.
fn run_alone<T>(scenario: impl Future<Output = Result<T, String>>) -> Result<T, ExitCode> {
    let mut value = None;
    let code = run_scenario(async { scenario.await.map(|result| value = Some(result)) });
    value.ok_or(code)
}

/// Runs the upgrade once for every crash point.
fn crash_once_at_each_entry(data: &ReleasedCluster, seed: u64, expected: &str) -> Result<(), ExitCode> {
    for entries in 1..=ENTRIES_MAX {
        for crash in [Crash::AllNodes, Crash::Leader] {
            let has_crashed = run_alone(async {
                let outcome = upgrade(data, seed, entries, crash).await;
                let (books, has_crashed) =
                    outcome.map_err(|error| format!("{crash:?} after {entries} entries: {error}"))?;
                if books == expected {
                    return Ok(has_crashed);
                }
                Err(format!("{crash:?} after {entries} entries: the books are {books}, not {expected}"))
            })?;
            if !has_crashed {
                println!("the upgrade survived crashes after each of its {} log entries", entries - 1);
                return Ok(());
            }
        }
    }
    run_alone(async { Err(format!("the upgrade writes more than {ENTRIES_MAX} log entries")) })
}

/// Returns the accounts in the books, without those that depend on the number of shards.
fn accounts_except_clearing(books: &str) -> Result<Vec<Value>, String> {
    let books: Value = serde_json::from_str(books).map_err(|error| error.to_string())?;
    let accounts = books["results"].as_array().ok_or_else(|| format!("the query failed: {books}"))?;
    Ok(accounts.iter().filter(|account| account["code"] != CLEARING_ACCOUNT_CODE).cloned().collect())
}

/// Runs the upgrade once, with all crash points.
async fn crash_throughout(data: &ReleasedCluster, seed: u64) -> Result<String, String> {
    let mut cluster = data.start(seed).await;
    let crashes = crash_repeatedly(&mut cluster).await?;
    if crashes == 0 {
        return Err("the upgrade completed before the first crash".to_owned());
    }
    println!("the upgrade completed after {crashes} crashes");
    complete(&mut cluster, data).await
}

fn run_all(seed: u64, archive: &Path, has_split: bool) -> Result<(), ExitCode> {
    let mut data = run_alone(ReleasedCluster::unpack(archive, seed))?;
    let (expected, _) = run_alone(upgrade(&data, seed, u64::MAX, Crash::AllNodes))?;
    if has_split {
        run_alone(data.begin_split(seed))?;
    } else if data.is_opened_in_place {
        return crash_once_at_each_entry(&data, seed, &expected);
    }
    run_alone(async {
        let books = crash_throughout(&data, seed).await?;
        let is_same = if has_split {
            accounts_except_clearing(&books)? == accounts_except_clearing(&expected)?
        } else {
            books == expected
        };
        if is_same { Ok(()) } else { Err(format!("the books are {books}, not {expected}")) }
    })
}

/// Runs all crash points and reports whether they passed. With `has_split`, the old release stops during a shard split.
pub fn run(seed: u64, archive: &Path, has_split: bool) -> ExitCode {
    run_all(seed, archive, has_split).err().unwrap_or(ExitCode::SUCCESS)
}
