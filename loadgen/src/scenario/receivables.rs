//! The receivables scenario: receivables are confirmed, then parts of them are assigned between suppliers as
//! fast as possible.

use super::{CpuMeter, ScenarioRun, record_measured_load};
use crate::NoProgress;
use crate::drive::{LoadConfig, drive_load, open_accounts, send_setup_commands};
use crate::error::LoadResult;
use crate::receivables::{AssignmentStream, ExpectedHoldings};
use crate::report::RunReport;

/// Runs the receivables scenario, and returns the number of assignments.
pub(super) fn measure(run: ScenarioRun<'_>, report: &mut RunReport) -> LoadResult<u64> {
    let ScenarioRun { plan, site, progress } = run;
    open_accounts(site.target(), &plan.workload(), progress)?;
    let assignments = AssignmentStream {
        seed: plan.seed,
        number_offset: plan.account_number_offset(),
        accounts: plan.accounts,
        batch_size: plan.batch_size,
    };
    progress.step("confirm", assignments.receivable_count());
    send_setup_commands(site.target(), assignments.confirmation_commands(), progress)?;

    let load = |numbers| LoadConfig { duration_max: plan.duration_max, ..plan.load(&assignments, numbers) };
    let first = plan.warm_up_batches();
    let warm_up = drive_load(site.target(), &load(0..first), &NoProgress)?;
    report.warm_up_transfers = warm_up.created_transfer_count;
    progress.step(plan.scenario.name(), plan.transfers);
    let meter = CpuMeter::start(site);
    let result = drive_load(site.target(), &load(first..first + plan.batch_count()), progress)?;
    meter.stop(report, result.client_cpu);
    run.record_memory(report);
    record_measured_load(report, &result);

    progress.step("check", 1);
    let mut expected = ExpectedHoldings::new(assignments);
    for run in [&warm_up, &result] {
        run.sent_batch_numbers().for_each(|batch| expected.add_batch(batch, &run.rejections));
    }
    site.target().audit(&mut report.verification_errors)?;
    report.verification_errors.extend(expected.find_mismatches(site.target())?);
    Ok(warm_up.created_transfer_count + result.created_transfer_count)
}
