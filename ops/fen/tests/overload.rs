//! `fen bench overload` finds every acknowledged transfer in the ledger, and no rejected one.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen;

#[test]
fn overload_benchmark_passes_verification() {
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let data = fen::text(directory.path());
    let output = fen::run(&["bench", "overload", "--duration", "1", "--data", data, "--json"], b"");
    assert_eq!(fen::code(&output), 0, "{}{}", fen::stdout_text(&output), fen::stderr_text(&output));
    let report: serde_json::Value = serde_json::from_str(&fen::stdout_text(&output)).unwrap();
    assert_eq!(report["verified"], true);
    assert!(report["capacity_per_second"].as_f64().unwrap() > 0.0, "{report}");
}
