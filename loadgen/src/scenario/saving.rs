//! The interest scenario: quarter-end for a city's savings accounts.
//!
//! Every saver makes a deposit on 1 January and another in mid-February. Then the rate for the next quarter
//! is changed, and 31 March is closed with background transfers running, which posts interest to all
//! accounts. Finally 1 April is closed, which posts nothing.
//!
//! **Invariants.** Each saver's interest is calculated here with a single division, independently of the
//! ledger, so that verification does not rely on the code under test.

use super::lending::{
    BACKGROUND_TRANSFERS_PER_SECOND, CpuMeter, DayEndStats, add_time_series_to_report, background_workload,
    close_days, with_background_load,
};
use super::{BenchmarkPlan, set_verification_result, stop_and_measure_disk};
use crate::check::{self, truncate_errors};
use crate::deployment::{Deployment, RunEnvironment};
use crate::drive::{LoadConfig, drive_load, open_account_batches, open_accounts};
use crate::error::{LoadError, LoadResult};
use crate::measure::{ratio_or_zero, to_f64};
use crate::report::{Phase, RunReport, rate_per_second, round_to_tenth};
use crate::stream::{CommandStream, RejectedEvent, collect_rejections};
use crate::target::Target;
use crate::workload::{CNY_LEDGER, WorkloadRng, account_id, build_account};
use crate::{NoProgress, ProgressObserver};
use fen_book::agreement::command::{
    AGREEMENT_OPERATIONS_MAX, AgreementAction, AgreementCommand, AgreementOperation,
};
use fen_book::agreement::status::AgreementStatus;
use fen_book::deposit::product::{Charges, DepositProduct};
use fen_deposits::{AnnualRate, DepositTerms, InterestPostingSchedule, PostingEvery, RateChange};
use fen_ledger::{
    Account, AccountId, Amount, Body, BusinessDate, Code, CreateTransferStatus, EVENTS_MAX, Reply, Transfer,
    TransferId,
};
use fen_terms::Day;
use std::time::{Duration, Instant};

/// The id of the deposit product that all savings accounts use.
const PRODUCT_ID: u128 = 201;

/// The first saver's account number, above all other accounts.
const FIRST_SAVER_ACCOUNT_NUMBER: u64 = 1 << 38;

/// At 3.65 % per 365-day year, one day's interest is a ten-thousandth of the balance.
const ANNUAL_RATE_PERCENT: &str = "3.65";

/// The number of days in the quarter for which a saver's first and second deposit earn interest.
const INTEREST_DAYS_OF_FIRST_AND_SECOND_DEPOSIT: [u64; 2] = [90, 45];

/// The generated savings customers. Each one's account and deposits are derived from the saver's number.
#[derive(Clone, Copy)]
struct Savers {
    seed: u64,
    number_offset: u64,
    count: u64,
}

impl Savers {
    fn account_id(&self, number: u64) -> AccountId {
        account_id(self.number_offset + FIRST_SAVER_ACCOUNT_NUMBER + number)
    }

    /// Returns the account that funds the deposits.
    fn funding_account(&self) -> Account {
        build_account(self.number_offset + FIRST_SAVER_ACCOUNT_NUMBER - 1)
    }

    /// Returns a saver's first and second deposit.
    fn deposit_amounts(&self, number: u64) -> [u64; 2] {
        let mut random = WorkloadRng::for_item(self.seed, number);
        [100_000 + random.next_below(9_900_000), 1 + random.next_below(100_000)]
    }

    /// Returns a saver's interest for the quarter, rounded half up.
    fn quarter_interest(&self, number: u64) -> u64 {
        let [first, later] = self.deposit_amounts(number);
        (first * INTEREST_DAYS_OF_FIRST_AND_SECOND_DEPOSIT[0]
            + later * INTEREST_DAYS_OF_FIRST_AND_SECOND_DEPOSIT[1]
            + 5_000)
            / 10_000
    }

    fn account_batches(self) -> impl Iterator<Item = Vec<Account>> {
        (0..self.count).step_by(EVENTS_MAX).map(move |from| {
            let numbers = from..(from + EVENTS_MAX as u64).min(self.count);
            numbers
                .map(|number| build_account(self.number_offset + FIRST_SAVER_ACCOUNT_NUMBER + number))
                .collect()
        })
    }
}

/// The commands for one setup step of all savers: opening their deposit agreements, or making one deposit each.
#[derive(Clone, Copy)]
struct SaverCommands {
    savers: Savers,
    /// 0 for the first deposit, 1 for the second, or `None` for opening the deposit agreement.
    deposit_index: Option<usize>,
}

impl SaverCommands {
    fn batch_size(&self) -> u64 {
        if self.deposit_index.is_some() { EVENTS_MAX as u64 } else { AGREEMENT_OPERATIONS_MAX as u64 }
    }

    fn build_deposit_transfer(&self, number: u64, round: usize) -> Transfer {
        let id = (1 + round as u128) << 96 | u128::from(self.savers.number_offset + number + 1);
        Transfer {
            id: TransferId::new(id),
            debit_account_id: self.savers.funding_account().id,
            credit_account_id: self.savers.account_id(number),
            amount: Amount::new(u128::from(self.savers.deposit_amounts(number)[round])),
            ledger: CNY_LEDGER,
            code: Code::new(2),
            ..Transfer::default()
        }
    }

    fn build_open_deposit_command(&self, number: u64) -> AgreementOperation {
        let action = AgreementAction::OpenDeposit { product_id: PRODUCT_ID, renews: false };
        AgreementOperation {
            account_id: self.savers.account_id(number),
            effective_on: parse_business_date("2026-01-01"),
            act: action,
        }
    }
}

impl CommandStream for SaverCommands {
    fn body(&self, batch: u64) -> Body {
        let numbers = batch * self.batch_size()..((batch + 1) * self.batch_size()).min(self.savers.count);
        if let Some(round) = self.deposit_index {
            return Body::Transfers(
                numbers.map(|number| self.build_deposit_transfer(number, round)).collect(),
            );
        }
        let orders = numbers.map(|number| self.build_open_deposit_command(number)).collect();
        Body::Agreements(AgreementCommand::Orders(orders).encode())
    }

    fn collect_rejected_events(&self, reply: &Reply, rejected: &mut Vec<RejectedEvent>) -> LoadResult<u64> {
        if let Reply::Transfers(outcomes) = reply {
            return Ok(collect_rejections(outcomes.iter(), rejected, |outcome| {
                (outcome.status != CreateTransferStatus::Created).then(|| outcome.status.name())
            }));
        }
        let Reply::Agreements(outcomes) = reply else {
            return Err(LoadError::ChildProcess("unexpected response to a savings command".to_owned()));
        };
        Ok(collect_rejections(outcomes.iter(), rejected, |outcome| {
            (outcome.status != AgreementStatus::Created).then(|| outcome.status.name())
        }))
    }
}

fn parse_day(text: &str) -> Day {
    Day::parse(text).expect("the date is valid")
}

fn parse_business_date(text: &str) -> BusinessDate {
    BusinessDate::new(parse_day(text).number())
}

/// Returns the savers' deposit product. Each rate change is a pair of an effective date and an annual percentage.
fn build_deposit_product(changes: &[(&str, &str)]) -> DepositProduct {
    let simple = |rate: &str| DepositTerms::simple(AnnualRate::parse(rate).expect("a rate"));
    let change = |(on, rate): &(&str, &str)| RateChange { on: parse_day(on), tiers: simple(rate).tiers };
    let terms = DepositTerms {
        posting: InterestPostingSchedule { every: PostingEvery::Quarter, last_day: None, booked: None },
        changes: changes.iter().map(change).collect(),
        ..simple(ANNUAL_RATE_PERCENT)
    };
    DepositProduct {
        id: PRODUCT_ID,
        ledger: CNY_LEDGER,
        terms,
        charges: Charges::default(),
        dormant_after: 0,
    }
}

/// Creates or updates the deposit product with these rate changes, and returns how long that took.
fn put_product(target: &dyn Target, changes: &[(&str, &str)]) -> LoadResult<Duration> {
    let body = AgreementCommand::PutProduct(Box::new(build_deposit_product(changes))).encode();
    let started = Instant::now();
    let Reply::Agreements(outcomes) = target.submit(Body::Agreements(body))?.wait()? else {
        return Err(LoadError::ChildProcess("unexpected response to a product command".to_owned()));
    };
    let status = outcomes[0].status;
    if status != AgreementStatus::Created {
        return Err(LoadError::ChildProcess(format!(
            "creating the product returned status {}",
            status.name()
        )));
    }
    Ok(started.elapsed())
}

/// Runs the interest scenario from an empty ledger through to verification.
///
/// # Errors
/// Returns an error if the data directory, the ledger or the cluster fails. Mismatches between the ledger and
/// the acknowledged results are listed in the report instead.
pub(super) fn run_interest_scenario(
    plan: &BenchmarkPlan,
    host: RunEnvironment<'_>,
    progress: &dyn ProgressObserver,
) -> LoadResult<RunReport> {
    plan.validate()?;
    if host.external_cluster.is_some() {
        let message =
            "the interest scenario closes business days, so it needs its own ledger: omit --endpoint";
        return Err(LoadError::InvalidParameter(message.to_owned()));
    }
    let site = Deployment::open(plan, host)?;
    let mut report = site.initial_report(plan)?;
    report.rss_empty_bytes = site.resource_usage().resident_bytes;
    let savers =
        Savers { seed: plan.seed, number_offset: plan.account_number_offset(), count: plan.accounts };
    run_until_quarter_end(plan, &site, savers, progress)?;
    let growth_bytes = site.resource_usage().resident_bytes.saturating_sub(report.rss_empty_bytes);
    report.rss_bytes_per_account = round_to_tenth(ratio_or_zero(to_f64(growth_bytes), to_f64(savers.count)));

    let (target, stream) = (site.target(), background_workload(plan));
    progress.step("interest", 1);
    let rate_rise_time = put_product(target, &[("2026-04-01", "7.3")])?;
    let meter = CpuMeter::start(&site);
    let (closed, background) =
        with_background_load(target, (&stream, 0), BACKGROUND_TRANSFERS_PER_SECOND, || {
            close_days(target, parse_business_date("2026-03-31"))
        })?;
    (report.cpu_seconds, report.cpu_client_seconds) = meter.total_and_client_seconds(&site, &background);
    let rate_cut_time = put_product(target, &[("2026-04-01", "7.3"), ("2026-04-02", "1")])?;
    let ordinary_day = close_days(target, parse_business_date("2026-04-01"))?;
    report.measured_transfers = savers.count;
    report.elapsed_seconds = closed.elapsed.as_secs_f64();
    report.transfers_per_second = rate_per_second(savers.count, closed.elapsed);
    report.latency_ms = Some(background.timing.latency_percentiles());
    report.rejections_by_status = background.rejections.counts_by_status();
    add_time_series_to_report(&mut report, &background.timing);
    let usage = site.resource_usage();
    (report.rss_bytes, report.rss_peak_bytes) = (usage.resident_bytes, usage.resident_peak_bytes);
    report.phases = build_report_phases(savers.count, &closed, &ordinary_day, rate_rise_time + rate_cut_time);

    progress.step("check", savers.count);
    let mut expected_state = check::ExpectedLedger::new(stream);
    background.sent_batch_numbers().for_each(|batch| expected_state.add_batch(batch, &background.rejections));
    report.verification_errors = expected_state.check_accounts(target)?;
    report.verification_errors.extend(find_balance_mismatches(target, savers, progress)?);
    target.audit(&mut report.verification_errors)?;
    set_verification_result(&mut report);
    stop_and_measure_disk(&mut report, site, savers.count);
    Ok(report)
}

fn build_report_phases(
    accounts: u64,
    closed: &DayEndStats,
    ordinary_day: &DayEndStats,
    rates: Duration,
) -> Vec<Phase> {
    let phase = |name: &str, done, elapsed: Duration| Phase {
        name: name.to_owned(),
        completed_operations: done,
        seconds: elapsed.as_secs_f64(),
        per_second: None,
        latency_ms: None,
    };
    vec![
        Phase {
            per_second: rate_per_second(accounts, closed.elapsed),
            ..phase("a quarter's interest", accounts, closed.elapsed)
        },
        phase("a new rate for all accounts", 2, rates),
        phase("a day on which none is posted", 1, ordinary_day.elapsed),
    ]
}

/// Opens the accounts and deposit agreements, makes all deposits, and advances to 31 March.
fn run_until_quarter_end(
    plan: &BenchmarkPlan,
    site: &Deployment,
    savers: Savers,
    progress: &dyn ProgressObserver,
) -> LoadResult<()> {
    let target = site.target();
    open_accounts(target, &background_workload(plan), &NoProgress)?;
    progress.step("accounts", savers.count);
    open_account_batches(
        target,
        std::iter::once(vec![savers.funding_account()]).chain(savers.account_batches()),
        progress,
    )?;
    put_product(target, &[])?;
    let run_step = |deposit_index| -> LoadResult<()> {
        let step = SaverCommands { savers, deposit_index };
        let load = LoadConfig {
            command_stream: &step,
            clients: plan.clients,
            in_flight: plan.in_flight,
            first_command_number: 0,
            end_command_number: savers.count.div_ceil(step.batch_size()),
            stride: 1,
            commands_per_second: None,
            duration_max: None,
            stop_flag: None,
            sends_read_requests: false,
        };
        progress.step(if deposit_index.is_some() { "savings" } else { "deposits" }, savers.count);
        let rejected = drive_load(target, &load, progress)?.rejections.counts_by_status();
        if rejected.is_empty() {
            Ok(())
        } else {
            Err(LoadError::ChildProcess(format!("setup commands were rejected: {rejected:?}")))
        }
    };
    run_step(None)?;
    run_step(Some(0))?;
    close_days(target, parse_business_date("2026-02-14"))?;
    run_step(Some(1))?;
    close_days(target, parse_business_date("2026-03-30"))?;
    Ok(())
}

/// Returns an error message for each saver whose balance is not their deposits plus interest.
fn find_balance_mismatches(
    target: &dyn Target,
    savers: Savers,
    progress: &dyn ProgressObserver,
) -> LoadResult<Vec<String>> {
    let mut errors = Vec::new();
    for from in (0..savers.count).step_by(EVENTS_MAX) {
        let numbers = from..(from + EVENTS_MAX as u64).min(savers.count);
        let ids: Vec<AccountId> = numbers.clone().map(|number| savers.account_id(number)).collect();
        for (number, found) in numbers.zip(target.accounts(&ids)?) {
            let expected =
                savers.deposit_amounts(number).iter().sum::<u64>() + savers.quarter_interest(number);
            let actual = found.map(|found| (found.credits_posted.get(), found.debits_posted.get()));
            if actual != Some((u128::from(expected), 0)) {
                errors.push(format!("saver {number} has {actual:?}, expected {expected}"));
            }
        }
        progress.done(ids.len() as u64);
    }
    Ok(truncate_errors(errors))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Scenario;
    use std::path::Path;

    #[test]
    fn small_deposit_interest_benchmark_passes_verification() {
        let data_dir = tempfile::Builder::new().prefix("fen-bench-").tempdir_in(".").unwrap();
        let data = Some(data_dir.path().to_owned());
        let plan = BenchmarkPlan {
            accounts: 20_000,
            clients: 2,
            data_dir: data,
            ..BenchmarkPlan::for_scenario(Scenario::InterestPosting)
        };
        let host = RunEnvironment { fen_binary: Path::new("fen"), external_cluster: None };
        let report = run_interest_scenario(&plan, host, &NoProgress).unwrap();
        assert_eq!(report.verification_errors, Vec::<String>::new());
        assert!(
            report.verified && report.measured_transfers == 20_000 && report.rejections_by_status.is_empty()
        );
        assert_eq!(report.phases.len(), 3);
    }
}
