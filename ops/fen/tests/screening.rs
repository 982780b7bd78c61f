//! `fen screening` on an embedded ledger.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::nodes::fen;
use serde_json::Value;
use std::fs;

#[test]
fn listed_customers_are_reported_until_erased() {
    let directory = tempfile::tempdir().unwrap();
    let run = |line: &str| {
        let output = fen().current_dir(directory.path()).args(line.split(' ')).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    };
    fs::write(directory.path().join("list.csv"), "id,name\nW-1,Boris Vetrov\n").unwrap();
    fs::write(directory.path().join("empty.csv"), "id,name\n").unwrap();
    for line in [
        "account open 1001 --currency EUR",
        "customer 1001 --name Lindqvist",
        "customer 1002 --name Wetrow,Boris",
    ] {
        assert_eq!(run(&format!("{line} --data books")).0, 0, "{line}");
    }
    let screen = "screening customers --list list.csv --data books --json";
    let (code, output) = run(screen);
    let report: Value = serde_json::from_str(&output).unwrap();
    assert_eq!((code, &report["customers"], report["alerts"].as_array().unwrap().len()), (1, &2.into(), 1));
    let alert = &report["alerts"][0];
    assert_eq!(
        [&alert["customer"], &alert["outcome"], &alert["hits"][0]["entry"]],
        ["1002", "review", "W-1"]
    );
    assert_eq!(alert["hits"][0]["list"], report["lists"][0]["hash"]);
    assert_eq!(run("customer erase 1002 --data books").0, 0);
    assert_eq!(run(screen).0, 0);
    assert_eq!(run("screening check Vetrov,Boris --list list.csv").0, 1);
    assert_eq!(run("screening check Lindqvist --list list.csv --list empty.csv"), (2, String::new()));
}
