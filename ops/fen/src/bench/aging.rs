//! `fen bench aging`: its options and its output. The benchmark is implemented in `fen_loadgen::aging`.

use super::{Arguments, StepProgress, TransferIdScheme, load_error_to_failure, scale};
use crate::exit::{Exit, Failure, print_stdout};
use fen_loadgen::aging::{self, AgingPlan};

/// Returns an option that was given although `aging` would ignore it.
fn inapplicable_option(arguments: &Arguments) -> Option<&'static str> {
    let options = [
        ("--accounts", arguments.accounts.is_some()),
        ("--batch", arguments.batch.is_some()),
        ("--rate", arguments.rate.is_some()),
        ("--duration", arguments.duration.is_some()),
        ("--report", arguments.report.is_some()),
        ("an option of `scale`", arguments.scale != scale::ScaleArgs::default()),
    ];
    let own = options.into_iter().filter_map(|(name, is_given)| is_given.then_some(name));
    own.chain(scale::single_run_options(arguments)).find(|name| !["--loans", "--ids"].contains(name))
}

/// Runs the benchmark. A missed goal is a result, not a failure.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    if let Some(option) = inapplicable_option(arguments) {
        return Err(Failure::usage(format!("{option} does not apply to `aging`"))
            .with_help("fen bench aging --years 5 --loans 200000"));
    }
    let defaults = AgingPlan::default();
    let plan = AgingPlan {
        years: arguments.years.unwrap_or(defaults.years),
        loans: arguments.loans.unwrap_or(defaults.loans),
        has_random_ids: arguments.ids == TransferIdScheme::Random,
        data_dir: arguments.data.clone(),
    };
    let bar = StepProgress::default();
    let report = aging::run_aging_benchmark(&plan, &bar);
    bar.clear_progress_bar();
    let report = report.map_err(|error| load_error_to_failure(&error))?;
    if json {
        let line = serde_json::to_string(&report)
            .map_err(|error| Failure::rejected(format!("cannot serialize the report as JSON: {error}")))?;
        print_stdout(&(line + "\n"))?;
    } else {
        print_stdout(&report.to_string())?;
    }
    Ok(if report.verified { Exit::Success } else { Exit::Rejected })
}
