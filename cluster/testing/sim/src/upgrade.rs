//! Starts this release on the data of a released cluster (`compat/`), and crashes it at every step of the upgrade.
//!
//! A first run without faults yields the expected books. Each further run starts from the same data, and crashes once the
//! upgrade has written one more log entry than in the run before. Every run must end at the newest version, pass
//! verification and have the same books. The nodes' customer files are not on the simulated disk, so they take no part.

use crate::oracle::verification_errors;
use crate::payments::run_scenario;
use crate::sim_cluster::SimCluster;
use crate::trace::RunTrace;
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use fen_api::wire::ledger_server::Ledger;
use fen_book::Behaviour;
use fen_cluster::{Config, Node};
use fen_store::disk::{Disk as _, MemoryDisk};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Duration;
use std::{fs, io};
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
/// The query whose response describes the books.
const BOOKS_QUERY: &str = r#"{"op":"query_accounts","filter":{"limit":1000}}"#;

#[derive(Clone, Copy, Debug)]
enum Crash {
    /// All nodes lose power, and start again.
    AllNodes,
    /// The directory's leader, which drives the upgrade, stays down until it is complete.
    Leader,
}

/// The unpacked data of a released cluster.
struct ReleasedCluster {
    /// Each node's configuration and disk.
    nodes: Vec<(Config, MemoryDisk)>,
    /// The payments that clients were sending when the cluster was killed. Which of them survive depends on the elections.
    interrupted_requests: Vec<String>,
}

fn sorted_entries(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths =
        fs::read_dir(directory)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

fn copy_to_disk(source: &Path, disk: &MemoryDisk, target: &Path) -> io::Result<()> {
    for path in sorted_entries(source)? {
        let copy = target.join(path.file_name().unwrap_or_default());
        if path.is_dir() {
            disk.create_dir(&copy)?;
            copy_to_disk(&path, disk, &copy)?;
        } else {
            let file = disk.create(&copy)?;
            file.write_at(&fs::read(&path)?, 0)?;
            file.sync()?;
        }
    }
    disk.sync_dir(target)
}

impl ReleasedCluster {
    fn unpack(archive: &Path) -> io::Result<Self> {
        let root = tempfile::tempdir()?;
        if !Command::new("tar").arg("-xJf").arg(archive).arg("-C").arg(root.path()).status()?.success() {
            return Err(io::Error::other("tar cannot unpack it"));
        }
        let (mut nodes, mut interrupted_requests) = (Vec::new(), Vec::new());
        for path in sorted_entries(&root.path().join("cluster"))? {
            if path.extension().is_some_and(|extension| extension == "toml") {
                let (config, disk) = (Config::read(&path).map_err(io::Error::other)?, MemoryDisk::new());
                copy_to_disk(&path.with_extension(""), &disk, Path::new(""))?;
                nodes.push((config, disk));
            }
        }
        for path in sorted_entries(root.path())? {
            if path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("payments-")) {
                interrupted_requests.extend(fs::read_to_string(path)?.lines().map(str::to_owned));
            }
        }
        Ok(Self { nodes, interrupted_requests })
    }

    async fn start(&self, seed: u64) -> SimCluster {
        let first = &self.nodes[0].0;
        let mut cluster =
            SimCluster::build(seed, self.nodes.len() as u64, 0, first.limits.clone(), RunTrace::start(false));
        cluster.cluster_id.clone_from(&first.cluster_id);
        for (host, (config, disk)) in cluster.hosts.iter_mut().zip(&self.nodes) {
            host.disk = disk.durable_copy();
            cluster.stored_peer_addresses.insert(config.node_id, config.peer_address);
        }
        start_all(&mut cluster).await;
        cluster
    }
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
    let groups = running_nodes(cluster).flat_map(|node| node.context().status().groups);
    // A replica that has just started has not reported its log yet.
    for group in groups.filter(|group| group.last_index > 0) {
        let index: &mut u64 = last.entry(group.group).or_default();
        *index = group.last_index.max(*index);
    }
    last
}

/// Lets the upgrade write this many log entries. Returns `false` if it completes first.
async fn run_until_entry(cluster: &SimCluster, count: u64) -> Result<bool, String> {
    let (deadline, mut first) = (Instant::now() + TIMEOUT, BTreeMap::new());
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
    for index in 0..cluster.hosts.len() {
        cluster.start(index).await;
    }
    run_until_entry(&cluster, u64::MAX).await?;
    let node = running_nodes(&cluster).next().ok_or("no node is running")?;
    let execute = async |json: &str| {
        let request = || Request::new(wire::JsonCommandRequest { json: json.to_owned() });
        retry(async || Ledger::execute(node.gateway(), request()).await).await.map(|reply| reply.json)
    };
    for request in &data.interrupted_requests {
        execute(request).await?;
    }
    sleep(SETTLING_TIME).await;
    check_versions(&cluster).await?;
    verify(node).await?;
    Ok((execute(BOOKS_QUERY).await?, has_crashed))
}

/// Runs all crash points and reports whether they passed.
pub fn run(seed: u64, archive: &Path) -> ExitCode {
    let data = match ReleasedCluster::unpack(archive) {
        Ok(data) => data,
        Err(error) => return run_scenario(async { Err(format!("{}: {error}", archive.display())) }),
    };
    let (mut expected, mut has_more) = (None, true);
    let crash_points =
        (1..=ENTRIES_MAX).flat_map(|entries| [Crash::AllNodes, Crash::Leader].map(|crash| (entries, crash)));
    for (entries, crash) in [(u64::MAX, Crash::AllNodes)].into_iter().chain(crash_points) {
        let result = run_scenario(async {
            let outcome = upgrade(&data, seed, entries, crash).await;
            let (books, has_crashed) =
                outcome.map_err(|error| format!("{crash:?} after {entries} entries: {error}"))?;
            has_more = has_crashed || expected.is_none();
            let expected = expected.get_or_insert_with(|| books.clone());
            if books == *expected {
                return Ok(());
            }
            Err(format!("{crash:?} after {entries} entries: the books are {books}, not {expected}"))
        });
        if result != ExitCode::SUCCESS {
            return result;
        }
        if !has_more {
            println!("the upgrade survived crashes after each of its {} log entries", entries - 1);
            return ExitCode::SUCCESS;
        }
    }
    run_scenario(async { Err(format!("the upgrade writes more than {ENTRIES_MAX} log entries")) })
}
