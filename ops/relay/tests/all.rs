//! What `fen-relay` says when it cannot begin, and how it ends then. With a cluster, endpoints and a broker it is tried by
//! `ops/relay/check/check.py`.

#![allow(clippy::unwrap_used, reason = "a panic in a test is its report")]

mod compatibility;

use std::path::Path;
use std::process::{Command, Output};

const CONFIG: &str = "cluster = ['CLUSTER']\nstate = 'state'\nwatch_address = '127.0.0.1:0'\n\
    [[webhook]]\nname = 'shop'\nurl = 'http://127.0.0.1:9'\nsecret = 'shop.secret'\n";

fn relay(folder: &Path, arguments: &[&str]) -> Output {
    std::fs::write(folder.join("shop.secret"), "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLjSw").unwrap();
    Command::new(env!("CARGO_BIN_EXE_fen-relay"))
        .args(arguments)
        .current_dir(folder)
        .env_remove("FEN_TOKEN")
        .output()
        .unwrap()
}

fn ends(text: &str, arguments: &[&str]) -> (Option<i32>, String) {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("relay.toml"), text).unwrap();
    let output = relay(folder.path(), &[arguments, &["--config", "relay.toml"]].concat());
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

/// An address where nobody listens.
fn nobody() -> String {
    std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string()
}

#[test]
fn what_keeps_it_from_beginning_is_named() {
    let cluster = nobody();
    let config = CONFIG.replace("CLUSTER", &cluster);
    let (code, words) = ends(&config, &[]);
    assert!(code == Some(3) && words.contains(&cluster), "nobody is there: {words}");
    let (code, words) = ends(&config.replace("state", "stat"), &[]);
    assert!(code == Some(2) && words.contains("`stat`"), "a key is mistyped: {words}");
    let (code, words) = ends(&(config.clone() + "[mark]\n"), &[]);
    assert!(code == Some(2) && words.contains("relay.toml"), "{words}");
    let (code, words) = ends(&config, &["status"]);
    assert!(code == Some(3) && words.contains("watch_address"), "no relay runs: {words}");
    let (code, words) = ends(&config, &["replay", "--webhook", "shp"]);
    assert!(code == Some(2) && words.contains("only shop"), "{words}");
}
