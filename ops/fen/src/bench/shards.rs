//! `fen bench shards`: its options and its output. The benchmark is [`fen_loadgen::scenario::compare_shards`].

use super::{Arguments, StepProgress, load_error_to_failure};
use crate::exit::{Exit, Failure, print_stdout};
use fen_loadgen::scenario::compare_shards;
use std::path::Path;

/// Runs the benchmark with nodes started from `program`. A missed goal is a result, not a failure.
pub(super) fn run(arguments: &Arguments, program: &Path, json: bool) -> Result<Exit, Failure> {
    if !arguments.endpoint.is_empty() || arguments.data.is_some() || arguments.report.is_some() {
        return Err(Failure::usage("--endpoint, --data and --report do not apply to `shards`"));
    }
    let bar = StepProgress::default();
    let report = compare_shards(&arguments.build_plan()?, program, &bar);
    bar.clear_progress_bar();
    let report = report.map_err(|error| load_error_to_failure(&error))?;
    print_stdout(&if json { format!("{}\n", serde_json::json!(report)) } else { report.to_string() })?;
    Ok(if report.verified { Exit::Success } else { Exit::Rejected })
}
