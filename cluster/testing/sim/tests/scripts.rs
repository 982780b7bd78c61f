//! Runs the simulator's scripted modes.

use std::process::Command;

fn simulate(arguments: &[&str]) {
    let output = Command::new(env!("CARGO_BIN_EXE_fen-sim")).args(arguments).output();
    let output = output.expect("failed to start the simulator");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
}

/// The golden scripts produce the same output on three simulated nodes whose leaders are killed between
/// lines.
#[test]
fn golden_scripts_pass_while_leaders_are_killed() {
    simulate(&["--scripts"]);
}

#[test]
fn panicking_command_does_not_stop_other_commands() {
    for seed in ["0", "1", "2"] {
        simulate(&["--failures", seed]);
    }
}

/// With two sites, everything that the second site guaranteed survives the loss of the first.
#[test]
fn standby_failover_keeps_all_guaranteed_data() {
    simulate(&["--sites", "5"]);
}

#[test]
fn growing_from_three_to_six_nodes_pauses_payments_for_less_than_a_second() {
    simulate(&["--growth"]);
}

#[test]
fn commands_are_not_sent_again_to_a_slow_leader() {
    simulate(&["--stall"]);
}

#[test]
fn requests_that_wait_for_a_lost_shard_back_off_and_delay_no_others() {
    simulate(&["--outage"]);
}

#[test]
fn payments_complete_while_one_link_is_cut() {
    simulate(&["--partition"]);
}

/// A failover after a split, and a restore after two, yield a prefix of the real history.
#[test]
fn failover_and_restore_work_after_shard_splits() {
    for seed in ["26", "17"] {
        simulate(&["--recovery", seed]);
    }
}

/// The groups that have lost their quorum are recovered, and every cross-shard transfer has both sides.
#[test]
fn lost_groups_are_recovered_from_what_survives() {
    for seed in ["1", "2"] {
        simulate(&["--losses", seed]);
    }
}

fn fixture(name: &str) -> String {
    format!("{}/../../../compat/{name}.tar.xz", env!("CARGO_MANIFEST_DIR"))
}

#[test]
fn released_clusters_are_upgraded_despite_crashes_at_every_step() {
    for data in ["0.1.0/cluster", "0.2.0/cluster", "0.3.0/cross-shard", "0.4.0/cross-shard"] {
        simulate(&["--upgrade", &fixture(data)]);
    }
}

#[test]
fn restored_backup_is_upgraded_despite_crashes() {
    simulate(&["--upgrade", &fixture("0.2.0/backup")]);
}

#[test]
fn promoted_standby_is_upgraded_despite_crashes() {
    simulate(&["--upgrade", &fixture("0.3.0/standby")]);
}

#[test]
fn split_in_progress_is_finished_despite_crashes_and_changes_no_balance() {
    simulate(&["--upgrade", &fixture("0.3.0/cross-shard"), "--split"]);
}
