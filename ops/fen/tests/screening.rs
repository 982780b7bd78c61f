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

/// The name 王伟 in GB18030.
const NAME_IN_GB18030: &[u8] = b"\xcd\xf5\xce\xb0";

/// Runs a command in a directory that holds `names.csv`. Returns the exit code and all output.
fn run_with_file(content: &[u8], line: &str) -> (i32, String) {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("names.csv"), content).unwrap();
    let output = fen().current_dir(directory.path()).args(line.split(' ')).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn encoding_of_a_list_is_never_guessed() {
    let list = [b"id,name\nW-1,", NAME_IN_GB18030, b"\n"].concat();
    let check = "screening check 王伟 --list names.csv";
    let (code, output) = run_with_file(&list, check);
    assert!(code == 2 && output.contains("not UTF-8") && output.contains("--encoding"), "{output}");

    let check = format!("{check} --encoding gb18030");
    let (code, output) = run_with_file(&list, &check);
    assert!(code == 1 && output.contains("W-1"), "{output}");

    // These bytes are valid in both encodings, so only a byte-order mark can decide.
    let (code, output) = run_with_file("id,name\nW-1,王伟\n".as_bytes(), &check);
    assert!(code == 2 && output.contains("the list is valid UTF-8"), "{output}");
    let (code, output) = run_with_file("\u{feff}id,name\nW-1,王伟\n".as_bytes(), &check);
    assert!(code == 1 && output.contains("W-1"), "{output}");
}

#[test]
fn pairs_are_read_in_the_specified_encoding() {
    let pairs = [b"query,candidate\nWang Wei,", NAME_IN_GB18030, b"\n"].concat();
    let compare = "screening compare names.csv";
    let (code, output) = run_with_file(&pairs, compare);
    assert!(code == 2 && output.contains("not UTF-8") && output.contains("--encoding"), "{output}");

    let expected = run_with_file("query,candidate\nWang Wei,王伟\n".as_bytes(), compare);
    assert_eq!(expected.0, 0, "{}", expected.1);
    assert_eq!(run_with_file(&pairs, &format!("{compare} --encoding gb18030")), expected);
}
