//! Tests the messages and exit codes of `fen-relay` when it cannot start. `ops/relay/check/check.py` tests it
//! with a cluster, endpoints and a broker.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod compatibility;
mod thresholds;

use std::path::Path;
use std::process::{Command, Output};

const CONFIG: &str = "cluster = ['CLUSTER']\nstate = 'state'\nwatch_address = '127.0.0.1:0'\n\
    [[webhook]]\nname = 'shop'\nurl = 'http://127.0.0.1:9'\nsecret = 'shop.secret'\n";

fn relay(directory: &Path, arguments: &[&str]) -> Output {
    std::fs::write(directory.join("shop.secret"), "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLjSw").unwrap();
    Command::new(env!("CARGO_BIN_EXE_fen-relay"))
        .args(arguments)
        .current_dir(directory)
        .env_remove("FEN_TOKEN")
        .output()
        .unwrap()
}

fn run_with_config(text: &str, arguments: &[&str]) -> (Option<i32>, String) {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("relay.toml"), text).unwrap();
    let output = relay(directory.path(), &[arguments, &["--config", "relay.toml"]].concat());
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

/// Returns an address with no listener.
fn unused_address() -> String {
    std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string()
}

#[test]
fn startup_errors_name_their_cause() {
    let cluster = unused_address();
    let config = CONFIG.replace("CLUSTER", &cluster);
    let (code, stderr) = run_with_config(&config, &[]);
    assert!(code == Some(3) && stderr.contains(&cluster), "unreachable cluster: {stderr}");
    let (code, stderr) = run_with_config(&config.replace("state", "stat"), &[]);
    assert!(code == Some(2) && stderr.contains("`stat`"), "misspelled key: {stderr}");
    let (code, stderr) = run_with_config(&(config.clone() + "[mark]\n"), &[]);
    assert!(code == Some(2) && stderr.contains("relay.toml"), "{stderr}");
    let (code, stderr) = run_with_config(&config, &["status"]);
    assert!(code == Some(3) && stderr.contains("watch_address"), "no relay is running: {stderr}");
    let (code, stderr) = run_with_config(&config, &["replay", "--webhook", "shp"]);
    assert!(code == Some(2) && stderr.contains("only shop"), "{stderr}");
}
