//! What simulated nodes do with scripts of their own.

use std::process::Command;

fn simulate(arguments: &[&str]) {
    let output = Command::new(env!("CARGO_BIN_EXE_fen-sim")).args(arguments).output();
    let output = output.expect("the simulator starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
}

/// The golden scripts say the same on three simulated nodes whose leaders are killed between lines.
#[test]
fn three_nodes_answer_as_blessed_while_leaders_are_killed() {
    simulate(&["--scripts"]);
}

#[test]
fn a_command_that_fails_an_assertion_stops_nobody_else() {
    for seed in ["0", "1", "2"] {
        simulate(&["--failures", seed]);
    }
}

/// Two sites: what the second one had promised is there once the first one is lost.
#[test]
fn a_standby_takes_over_with_all_that_it_had_promised() {
    simulate(&["--sites", "5"]);
}
