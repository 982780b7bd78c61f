//! Replays the logs in the released data, and compares digests of the resulting state with `VERSION/digests.txt`.
//!
//! A different digest means that an old log entry or checkpoint now has another effect, so that the replicas of
//! a partly upgraded cluster would diverge.
//!
//! Each ledger and each replica of a shard is opened from its checkpoint, without a running node. Nothing is
//! logged, so no newer behaviour version is activated and no result depends on the time. A replica applies all
//! entries in its log, committed or not.

use data_encoding::HEXLOWER;
use fen_cluster::config::Config;
use fen_cluster::shard::ShardMachine;
use fen_cluster::shard::shard_dir::ShardDir;
use fen_ledger::{Clock, Ledger, Options, Timestamp};
use fen_net::ReleaseVersions;
use fen_raft::{Executor, GroupId, LogWriter, ResponseRecipient, StateMachine as _};
use fen_store::disk::{Disk, RealDisk};
use fen_store::disk_space::DiskSpace;
use fen_store::wal::WalOptions;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

/// A clock from before every release, so that no reservation expires after the replay.
struct EarlyClock;

impl Clock for EarlyClock {
    fn now(&self) -> Timestamp {
        Timestamp::new(1_600_000_000_000_000_000)
    }
}

/// Returns the entries of a directory in order, or none if it is not a directory.
fn list(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

fn file_name(path: &Path) -> &str {
    path.file_name().unwrap().to_str().unwrap()
}

fn open_disk(directory: &Path) -> Arc<dyn Disk> {
    Arc::new(RealDisk::open(directory).unwrap())
}

fn replay_ledger(directory: &Path) -> String {
    let ledger = Ledger::open_on(&open_disk(directory), Arc::new(EarlyClock), &Options::default()).unwrap();
    let (recovery, book) = (ledger.recovery(), HEXLOWER.encode(&ledger.digest().unwrap()));
    format!("checkpoint={} replayed={} book={book}", recovery.checkpoint_index, recovery.replayed_entries)
}

fn replay_shard(disk: &Arc<dyn Disk>, log: &LogWriter, shard: u32) -> String {
    let directory = ShardDir::open(Arc::clone(disk), format!("shards/{shard}").into()).unwrap();
    let behaviour_max = ReleaseVersions::CURRENT.behaviour_version_max;
    let mut machine =
        ShardMachine::open(shard, behaviour_max, Executor::Threads, directory, &DiskSpace::default())
            .unwrap();
    let checkpoint = machine.meta().position.unwrap_or_default().index;
    let entries = log.read_stopped_group_log(GroupId(shard)).unwrap();
    let mut replayed = 0;
    for entry in entries.iter().filter(|entry| entry.position.index > checkpoint) {
        if let Some(batch) = entry.entry_batch() {
            machine.apply(entry.position, &batch, ResponseRecipient::Discard).unwrap();
            replayed += 1;
        }
    }
    // The state includes the book, and adds what only a shard has, such as the transfers in flight.
    let [book, state] =
        [machine.shard().digest(), machine.books().state_digest()].map(|digest| HEXLOWER.encode(&digest));
    format!("checkpoint={checkpoint} replayed={replayed} book={book} state={state}")
}

/// Returns a line for each replica of the node with this data directory.
fn replay_node(directory: &Path) -> Vec<String> {
    let config = Config::read(&directory.with_extension("toml")).unwrap();
    // Log files are marked with this combination of the cluster's and the node's id.
    let cluster = u64::try_from(config.cluster_id().unwrap().0 & u128::from(u64::MAX)).unwrap();
    let options = WalOptions {
        segment_bytes: config.limits.log_segment_mb << 20,
        ..WalOptions::new(cluster ^ config.node_id.rotate_left(32))
    };
    let disk = open_disk(directory);
    let log =
        LogWriter::open(&Executor::Threads, Arc::clone(&disk), Path::new("log"), &options, 1 << 20).unwrap();
    let shards = list(&directory.join("shards")).into_iter().map(|path| file_name(&path).parse().unwrap());
    shards.map(|shard: u32| format!("shard={shard} {}", replay_shard(&disk, &log, shard))).collect()
}

/// Returns a line for each ledger and replica in a directory and its subdirectories.
fn replay_all(directory: &Path, name: &str) -> Vec<String> {
    let results = if directory.join("shards").is_dir() && directory.join("log").is_dir() {
        replay_node(directory)
    } else if directory.join("FORMAT").is_file() && directory.join("log").is_dir() {
        vec![replay_ledger(directory)]
    } else {
        let replay_child = |child: &PathBuf| replay_all(child, &format!("{name}/{}", file_name(child)));
        return list(directory).iter().flat_map(replay_child).collect();
    };
    results.iter().map(|result| format!("{name} {result}")).collect()
}

fn replay_release(release: &Path) -> Vec<String> {
    let mut lines = Vec::new();
    for archive in list(release) {
        let Some(name) = file_name(&archive).strip_suffix(".tar.xz") else { continue };
        let directory = tempfile::tempdir().unwrap();
        let status = Command::new("tar").arg("-xJf").arg(&archive).current_dir(directory.path()).status();
        assert!(status.unwrap().success(), "tar and xz failed to unpack {}", archive.display());
        lines.extend(replay_all(directory.path(), name));
    }
    lines
}

#[test]
fn released_logs_replay_to_the_recorded_state() {
    let mut releases = list(Path::new(env!("CARGO_MANIFEST_DIR")));
    releases.retain(|release| release.join("ledger.tar.xz").is_file());
    assert!(!releases.is_empty());
    let mut differences = Vec::new();
    for release in releases {
        let (file, current) = (release.join("digests.txt"), replay_release(&release));
        // `cargo xtask keep` records a new release. Existing digests are never rewritten.
        if std::env::var_os("FEN_KEEP").is_some() && !file.exists() {
            std::fs::write(&file, current.join("\n") + "\n").unwrap();
        }
        let recorded = std::fs::read_to_string(&file).unwrap();
        assert_eq!(recorded.lines().count(), current.len(), "the number of replicas in {}", file.display());
        let changed = recorded.lines().zip(&current).filter(|(recorded, current)| recorded != current);
        let version = file_name(&release);
        differences.extend(changed.map(|(old, new)| format!("{version}\n  was {old}\n  now {new}")));
    }
    assert!(
        differences.is_empty(),
        "released data replays to another state. Keep the old rule for old entries, and put the new one \
         under a new behaviour version:\n{}",
        differences.join("\n")
    );
}
