//! `fen bench overload`: its options and its output. The benchmark is implemented in `fen_loadgen::overload`.

use super::{Arguments, StepProgress, load_error_to_failure, scale};
use crate::exit::{Exit, Failure, print_stdout};
use fen_loadgen::overload::{self, OverloadPlan};
use std::path::Path;
use std::time::Duration;

/// Runs the benchmark with nodes started from `program`. A missed goal is a result, not a failure.
pub(super) fn run(arguments: &Arguments, program: &Path, json: bool) -> Result<Exit, Failure> {
    if scale::inapplicable_option(arguments).is_some()
        || arguments.scale != scale::ScaleArgs::default()
        || arguments.accounts.is_some()
        || arguments.rate.is_some()
        || arguments.report.is_some()
    {
        return Err(Failure::usage("`overload` accepts only --batch, --duration and --data"));
    }
    let plan = OverloadPlan {
        batch_size: arguments.batch.unwrap_or(100),
        duration: Duration::from_secs(arguments.duration.unwrap_or(10)),
        data_dir: arguments.data.as_deref(),
    };
    let bar = StepProgress::default();
    let report = overload::run_overload_benchmark(&plan, program, &bar);
    bar.clear_progress_bar();
    let report = report.map_err(|error| load_error_to_failure(&error))?;
    print_stdout(&if json { format!("{}\n", serde_json::json!(report)) } else { report.to_string() })?;
    Ok(if report.verified { Exit::Success } else { Exit::Rejected })
}
