//! Load for the ledger, and the proof that it was carried: workloads, a driver, the checker, reports, the cost.
//!
//! A run has five steps: a fresh directory on a real file system ([`place`]), accounts, a warm-up, the measured part
//! ([`drive`]), and the check ([`check`]), which re-adds every answer and compares it with the books.
//!
//! **Invariants.** A batch is a pure function of the workload and its number ([`workload`]), so an answer is
//! remembered in a few bytes and what it must have done is reckoned after the clock has stopped. A run whose check
//! fails has no rate. Everything is durable before it is answered, and nothing is switched off for a measurement.
//!
//! Deliberately absent: client processes ([`clients`]) for the embedded ledger, which has none.

pub mod rejections;
pub mod capacity;
#[cfg(feature = "chaos")]
pub mod chaos;
pub mod charts;
pub mod check;
pub mod clients;
pub mod compare;
pub mod cost;
pub mod decisions;
pub mod drive;
mod error;
pub mod html;
pub mod loans;
pub mod machine;
pub mod measure;
pub mod run_dir;
pub mod plan;
pub mod receivables;
pub mod report;
pub mod sizing;
pub mod scenario;
pub mod deployment;
pub mod stream;
pub mod target;
pub mod timing;
pub mod workload;

pub use error::{LoadError, LoadResult};
pub use report::RunReport;

use std::process::Command;
use std::sync::OnceLock;

static COMMIT: OnceLock<String> = OnceLock::new();
static PROFILE: OnceLock<String> = OnceLock::new();

/// Tells which commit this program was built from, and by which profile, for the reports. Said before the first report, by the program: a
/// library that knew it would be compiled anew with every commit, and all that uses it.
pub fn set_build_info(commit: &str, profile: &str) {
    COMMIT.get_or_init(|| commit.to_owned());
    PROFILE.get_or_init(|| profile.to_owned());
}

/// The kind of build that this is: cargo's profile, where the program told it.
pub fn build_profile() -> &'static str {
    PROFILE.get_or_init(|| if cfg!(debug_assertions) { "debug" } else { "release" }.to_owned())
}

/// The commit that this program was built from. What nobody told is the checkout's, as benches run in one; else `unknown`.
pub fn commit() -> &'static str {
    COMMIT.get_or_init(|| {
        let git_result = Command::new("git").args(["rev-parse", "--short=12", "HEAD"]).output();
        let git_output = git_result.ok().filter(|output| output.status.success());
        let commit = git_output.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned());
        commit.filter(|commit| !commit.is_empty()).unwrap_or_else(|| "unknown".to_owned())
    })
}

/// Told how a run gets on: a progress bar, or the pipe to the process that watches.
pub trait ProgressWatch: Sync {
    /// A step begins, with so many things to do.
    fn step(&self, name: &'static str, total: u64);

    /// So many things more are done.
    fn done(&self, count: u64);

    /// A batch of transfers was answered.
    fn batch_completed(&self, batch: u64) {
        let _ = batch;
    }
}

/// Watches nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoProgress;

impl ProgressWatch for NoProgress {
    fn step(&self, _name: &'static str, _total: u64) {}
    fn done(&self, _count: u64) {}
}
