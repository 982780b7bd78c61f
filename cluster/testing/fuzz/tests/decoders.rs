//! A short search; `cargo xtask fuzz` is the long one.

use std::process::Command;

#[test]
fn no_decoder_is_brought_down_by_changed_bytes() {
    let output = Command::new(env!("CARGO_BIN_EXE_fen-fuzz")).args(["--seconds", "2"]).output();
    let output = output.expect("the search starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
}
