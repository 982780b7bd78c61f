//! A standby written by a release resumes following its archive and is upgraded by its promotion. `compat/make/standby`
//! writes the fixture.

use super::recorded::{assert_matches, query, release_directories};
use super::unpack_fixture_to_temp_dir;
use crate::nodes::fen;
use serde_json::Value;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

/// The standby's client addresses, which are stored in the fixture.
const STANDBY_ADDRESSES: [&str; 2] = ["--endpoint", "127.0.0.1:21641,127.0.0.1:21642,127.0.0.1:21643"];
const START_TIMEOUT: Duration = Duration::from_mins(1);
const PAY_COMMAND: &str = "pay 9000 0x10000000000000001 1.00 --id 99 --json";

/// A node process, killed on drop.
struct Node(Child);

impl Node {
    /// The fixture stores its archive path as `/proc/self/cwd/archive`, so the node runs in the fixture
    /// directory.
    fn start(directory: &Path, id: u64) -> Self {
        let child = fen()
            .current_dir(directory)
            .args(["start", "--until-stdin-closes", "--config", &format!("node-{id}.toml")])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn();
        let mut node = Self(child.unwrap());
        let mut line = String::new();
        BufReader::new(node.0.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        assert!(!line.is_empty(), "node {id} exited during startup");
        node
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

fn run(directory: &Path, command: &str) -> Value {
    let output =
        fen().current_dir(directory).args(command.split(' ')).args(STANDBY_ADDRESSES).output().unwrap();
    assert!(output.status.success(), "{command}: {output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

fn standby_status(directory: &Path) -> Value {
    let status: Value =
        serde_json::from_str(&query(directory, "cluster status --json", &STANDBY_ADDRESSES)).unwrap();
    status["standby"].clone()
}

#[test]
fn released_standby_resumes_following_and_is_promoted() {
    for release in release_directories() {
        let fixture = unpack_fixture_to_temp_dir(&release, "standby");
        let (directory, balances) = (fixture.path(), release.join("standby.txt"));
        let _nodes = [1, 2, 3].map(|id| Node::start(directory, id));

        let deadline = Instant::now() + START_TIMEOUT;
        while standby_status(directory)["site"] != "north" {
            assert!(Instant::now() < deadline, "the standby did not start");
            std::thread::sleep(Duration::from_millis(200));
        }
        let early = super::unclean::http_get("127.0.0.1:21641", "/v1/accounts/9000");
        assert!(early.contains("upgrade its primary"), "a standby must not serve old data: {early}");

        // The recorded balances include payments that are only in the archive.
        run(directory, "cluster promote --confirm north --json");
        assert_eq!(standby_status(directory), Value::Null);
        assert_matches(&balances, directory, &STANDBY_ADDRESSES);
        assert_eq!(run(directory, PAY_COMMAND)["status"], "created");
        run(directory, "verify --json");
    }
}
