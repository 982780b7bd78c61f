//! A short fuzzing run. `cargo xtask fuzz` is the long one.

use std::process::Command;

#[test]
fn mutated_inputs_crash_no_decoder() {
    let output = Command::new(env!("CARGO_BIN_EXE_fen-fuzz")).args(["--seconds", "2"]).output();
    let output = output.expect("failed to start the fuzzer");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
}
