//! `--preview` shows what a command would post, and changes nothing.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use crate::fen::{code, run, stderr_text, stdout_text, text};
use serde_json::Value;

#[test]
fn preview_shows_the_postings_of_the_write_and_changes_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("books");
    let fen =
        |line: &str| run(&[&line.split(' ').collect::<Vec<_>>()[..], &["--data", text(&data)]].concat(), b"");
    let output_of = |line: &str| {
        let output = fen(line);
        assert_eq!(
            (code(&output), stderr_text(&output).contains("succeeded")),
            (0, false),
            "{line}: {output:?}"
        );
        stdout_text(&output)
    };
    assert_ne!(code(&fen("account open 1 --currency CNY --preview")), 0);
    assert!(!data.exists(), "a preview creates no ledger");
    output_of("account open 1 --currency CNY --bank --code 1001");
    output_of(&format!("product {}/../examples/products/consumer-loan.toml", env!("CARGO_MANIFEST_DIR")));
    output_of("day-end run --through 2026-03-01");

    let postings = || {
        let found: Value = serde_json::from_str(&output_of("search transfers --json")).unwrap();
        found["transfers"].as_array().unwrap().len()
    };
    let state = || (output_of("trial-balance --json"), output_of("day-end status --json"), postings());
    for (line, count) in [
        ("account open 1001 --currency CNY", Some(0)),
        ("pay 1 1001 250.00 --id 7", Some(1)),
        ("reserve 1001 1 40.00 --id 8", Some(1)),
        ("post 8", Some(1)),
        ("reverse 8", Some(1)),
        ("loan disburse 1001 1000.00 --product 102 --loan 5 --annual-rate 12 --periods 3", None),
        ("day-end run --through 2026-03-05", None),
        ("loan repay 5 100.00", None),
    ] {
        let before = state();
        assert!(
            output_of(&format!("{line} --preview")).starts_with("Preview: nothing was changed."),
            "{line}"
        );
        let preview: Value = serde_json::from_str(&output_of(&format!("{line} --preview --json"))).unwrap();
        assert_eq!(state(), before, "{line}");
        let previewed = preview["preview"]["postings"].as_array().unwrap().len();
        assert!(count.map_or(previewed > 0, |count| count == previewed), "{line}: {preview}");
        output_of(line);
        assert_eq!(postings(), before.2 + previewed, "{line}");
    }

    let rejected = fen("pay 1001 1 99999.00 --id 9 --preview");
    assert_eq!(
        (code(&rejected), stderr_text(&rejected)),
        (1, stderr_text(&fen("pay 1001 1 99999.00 --id 9")))
    );
    let unsupported = fen("customer 1001 --name Anna --preview");
    assert!(
        code(&unsupported) == 2 && stderr_text(&unsupported).contains("has no --preview"),
        "{unsupported:?}"
    );
}
