//! Tests of the `fen-chaos` command line.

use std::process::Command;

#[test]
fn missing_program_is_reported() {
    let output = Command::new(env!("CARGO_BIN_EXE_fen-chaos")).args(["--program", "no/such/fen"]).output();
    let output = output.expect("fen-chaos starts");
    assert_eq!(output.status.code(), Some(2));
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(stderr.contains("--program"), "{stderr}");
}
