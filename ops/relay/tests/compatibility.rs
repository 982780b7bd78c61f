//! The relay resumes from the position that a released relay stored, and replays its dead letters.
//! `compat/make/relay` writes the fixture.
//!
//! The cluster is run by the `fen` program next to `fen-relay`, which `cargo test --workspace` builds.

use axum::Router;
use axum::routing::post;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

const RELAY_BINARY: &str = env!("CARGO_BIN_EXE_fen-relay");
/// The first node's client port, which is stored in the fixture.
const CLUSTER_PORT: &str = "21651";
/// The webhook's address in the fixture's configuration. The test replaces it with a free port.
pub(crate) const RECORDED_WEBHOOK: &str = "127.0.0.1:21659";
const TIMEOUT: Duration = Duration::from_mins(2);

/// A child process, interrupted and awaited on drop.
pub(crate) struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        drop(Command::new("kill").args(["-INT", &self.0.id().to_string()]).status());
        drop(self.0.wait());
    }
}

/// The directories of release 0.3.0 and later. Earlier releases have no relay fixture.
fn release_directories() -> Vec<PathBuf> {
    let entries = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../compat")).unwrap();
    let releases: Vec<PathBuf> = entries
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.join("relay.tar.xz").is_file())
        .collect();
    assert!(!releases.is_empty());
    releases
}

pub(crate) fn fen(directory: &Path) -> Command {
    let program = Path::new(RELAY_BINARY).with_file_name("fen");
    assert!(program.is_file(), "{} is missing: run `cargo build --package fen`", program.display());
    let mut command = Command::new(&program);
    command.current_dir(directory).env_remove("FEN_TOKEN").env("FEN_TEST_SLOW_ELECTIONS", "1");
    command
}

/// Runs `fen dev` with the flags in `size`, and waits until the cluster responds.
pub(crate) fn start_cluster(directory: &Path, port: &str, size: &[&str]) -> Process {
    let dev = ["dev", "--data", "cluster", "--plaintext", "--port", port];
    let mut cluster = Process(fen(directory).args(dev).args(size).spawn().unwrap());
    let probe = ["trial-balance", "--endpoint", &format!("127.0.0.1:{port}")];
    let deadline = Instant::now() + TIMEOUT;
    while !fen(directory).args(probe).output().unwrap().status.success() {
        assert!(cluster.0.try_wait().unwrap().is_none(), "the cluster exited");
        assert!(Instant::now() < deadline, "the cluster did not start");
        std::thread::sleep(Duration::from_millis(200));
    }
    cluster
}

/// Serves a webhook that accepts every event, and points the fixture's configuration at it. Returns the
/// request bodies.
pub(crate) fn start_webhook(runtime: &Runtime, directory: &Path) -> Receiver<String> {
    let (sender, bodies) = channel();
    let accept = move |body: String| {
        sender.send(body).unwrap();
        std::future::ready(())
    };
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let file = directory.join("relay.toml");
    let config = std::fs::read_to_string(&file).unwrap();
    assert!(config.contains(RECORDED_WEBHOOK));
    std::fs::write(file, config.replace(RECORDED_WEBHOOK, &listener.local_addr().unwrap().to_string()))
        .unwrap();
    runtime.spawn(axum::serve(listener, Router::new().route("/", post(accept))).into_future());
    bodies
}

pub(crate) fn relay(directory: &Path) -> Command {
    let mut command = Command::new(RELAY_BINARY);
    command.current_dir(directory).env_remove("FEN_TOKEN").args(["--config", "relay.toml"]);
    command
}

fn parse_event(body: &str) -> (String, Value) {
    let event: Value = serde_json::from_str(body).unwrap();
    (event["id"].as_str().unwrap().to_owned(), event)
}

fn is_business_event(body: &str) -> bool {
    parse_event(body).0.ends_with("-event")
}

/// Whether `current` has every field of `recorded` with the same value. Added fields are allowed.
fn has_all_recorded_fields(current: &Value, recorded: &Value) -> bool {
    match recorded.as_object() {
        Some(fields) => fields.iter().all(|(name, value)| {
            current.get(name).is_some_and(|field| has_all_recorded_fields(field, value))
        }),
        None => current == recorded,
    }
}

/// Removes the parts of other shards from a recorded event's position, which only released relays include.
fn keep_own_position(event: &mut Value) {
    let prefix = format!("{}:", event["shard"]);
    let own = event["position"].as_str().unwrap().split(',').find(|part| part.starts_with(&prefix));
    event["position"] = Value::from(own.unwrap());
}

/// The configuration starts from the beginning of the feed, so a relay that ignored the stored position would
/// deliver older events.
fn assert_resumes(release: &Path, directory: &Path, bodies: &Receiver<String>) {
    let recorded = std::fs::read_to_string(release.join("relay-resumed.jsonl")).unwrap();
    let mut expected: BTreeMap<String, Value> = recorded.lines().map(parse_event).collect();
    assert!(!expected.is_empty());
    let process = Process(relay(directory).spawn().unwrap());
    while !expected.is_empty() {
        let body = bodies.recv_timeout(TIMEOUT).unwrap_or_else(|_| panic!("not delivered: {expected:#?}"));
        let (id, event) = parse_event(&body);
        // Released relays send no business events.
        if is_business_event(&body) {
            continue;
        }
        let mut recorded = expected.remove(&id).unwrap_or_else(|| panic!("delivered again: {event}"));
        keep_own_position(&mut recorded);
        assert!(has_all_recorded_fields(&event, &recorded), "{recorded} changed to {event}");
    }
    drop(process);
    assert_eq!(bodies.try_iter().find(|body| !is_business_event(body)), None);
}

fn assert_replays_once(release: &Path, directory: &Path, bodies: &Receiver<String>) {
    let replay = || {
        let output = relay(directory).args(["replay", "--webhook", "shop"]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        bodies.try_iter().filter(|body| !is_business_event(body)).collect::<Vec<_>>()
    };
    let recorded = std::fs::read_to_string(release.join("relay-replayed.jsonl")).unwrap();
    assert_eq!(replay(), recorded.lines().collect::<Vec<_>>());
    assert_eq!(replay(), Vec::<String>::new());
}

#[test]
fn released_position_is_resumed_and_dead_letters_are_replayed() {
    let runtime = Runtime::new().unwrap();
    for release in release_directories() {
        let fixture = tempfile::tempdir().unwrap();
        let directory = fixture.path();
        let tar =
            Command::new("tar").arg("-xJf").arg(release.join("relay.tar.xz")).current_dir(directory).status();
        assert!(tar.unwrap().success());
        let _cluster = start_cluster(directory, CLUSTER_PORT, &["--nodes", "3"]);
        let bodies = start_webhook(&runtime, directory);
        assert_resumes(&release, directory, &bodies);
        assert_replays_once(&release, directory, &bodies);
    }
}
