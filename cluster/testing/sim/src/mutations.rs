//! Mutation test of the oracles: each known bug is injected and must be detected within a fixed number of
//! seeds.

use crate::batch;
use fen_raft::mutations::InjectableBug;
pub use fen_raft::mutations::inject;
use std::process::ExitCode;

/// All injectable bugs.
pub const INJECTABLE_BUGS: [InjectableBug; 16] = InjectableBug::ALL;
/// The number of seeds within which each bug must be detected.
const SEEDS_MAX: u64 = 200;

/// Injects each bug in turn, and prints how many seeds it took an oracle to detect it and the failure
/// reported.
pub fn run(jobs: usize) -> ExitCode {
    let mut missed = 0_u8;
    for (number, bug) in INJECTABLE_BUGS.into_iter().enumerate() {
        if let Some((seeds, failure)) = batch::first_failure(SEEDS_MAX, jobs, &["--bug", &number.to_string()])
        {
            println!("{bug:?}: found after {seeds} seeds: {failure}");
        } else {
            println!("{bug:?}: NOT FOUND in {SEEDS_MAX} seeds");
            missed += 1;
        }
    }
    ExitCode::from(u8::from(missed > 0))
}
