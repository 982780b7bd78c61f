//! Load generation and verification for the ledger: workloads, a driver, a checker, reports and cost
//! estimates.
//!
//! A run has five steps: create a fresh directory on a real file system ([`run_dir`]), open accounts, warm
//! up, run the measured phase ([`drive`]), and verify ([`check`]), which totals every response and compares
//! the result with the ledger.
//!
//! **Invariants.** A batch is a pure function of the workload and its number ([`workload`]), so a response is
//! stored in a few bytes and its expected effects are calculated after the measurement ends. A run that fails
//! verification reports no rate. Every write is durable before it is acknowledged, and nothing is disabled
//! for a measurement.

pub mod aging;
pub mod capacity;
#[cfg(feature = "chaos")]
pub mod chaos;
pub mod charts;
pub mod check;
mod child;
pub mod compare;
pub mod cost;
pub mod decisions;
pub mod deployment;
pub mod drive;
mod error;
pub mod html;
pub mod loans;
pub mod machine;
pub mod measure;
mod overdrafts;
pub mod overload;
mod payment_file;
pub mod plan;
pub mod receivables;
pub mod rejections;
pub mod report;
pub mod run_dir;
pub mod scale;
pub mod scenario;
pub mod sizing;
pub mod stream;
pub mod target;
mod teardown;
pub mod timing;
pub mod workload;

pub use error::{LoadError, LoadResult};
pub use report::RunReport;

use std::process::Command;
use std::sync::OnceLock;

static BUILD_COMMIT: OnceLock<String> = OnceLock::new();
static BUILD_PROFILE: OnceLock<String> = OnceLock::new();

/// Sets the commit and build profile shown in reports. The binary calls this before the first report: if the
/// library embedded the commit, it and all its dependents would be recompiled on every commit.
pub fn set_build_info(commit: &str, profile: &str) {
    BUILD_COMMIT.get_or_init(|| commit.to_owned());
    BUILD_PROFILE.get_or_init(|| profile.to_owned());
}

/// Returns the build type: the Cargo profile, if the binary has set it.
pub fn build_profile() -> &'static str {
    BUILD_PROFILE.get_or_init(|| if cfg!(debug_assertions) { "debug" } else { "release" }.to_owned())
}

/// Returns the commit that this program was built from. If it was not set, falls back to the commit of the
/// current checkout, in which benchmarks run, and then to `unknown`.
pub fn commit() -> &'static str {
    BUILD_COMMIT.get_or_init(|| {
        let git_result = Command::new("git").args(["rev-parse", "--short=12", "HEAD"]).output();
        let git_output = git_result.ok().filter(|output| output.status.success());
        let commit = git_output.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned());
        commit.filter(|commit| !commit.is_empty()).unwrap_or_else(|| "unknown".to_owned())
    })
}

/// Receives the progress of a run: a progress bar, or a pipe to the supervising process.
pub trait ProgressObserver: Sync {
    /// Reports the start of a named stage of the run, such as warm-up, that has a total number of items to process.
    fn step(&self, _name: &'static str, _total: u64) {}

    /// Reports that some more items of the current stage are complete.
    fn done(&self, _count: u64) {}

    /// Reports that a batch of transfers has received its response.
    fn batch_completed(&self, _batch: u64) {}
}

/// Discards all progress reports.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoProgress;

impl ProgressObserver for NoProgress {}

/// Returns the name that an option's value has on the command line and in reports.
pub(crate) fn value_name(value: &impl clap::ValueEnum) -> String {
    value.to_possible_value().map_or_default(|value| value.get_name().to_owned())
}
