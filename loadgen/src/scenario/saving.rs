//! The interest scenario: quarter-end for a city's savings accounts.
//!
//! Every saver makes a deposit on 1 January and another in mid-February. Then the rate for the next quarter
//! is changed, and 31 March is closed with background transfers running, which posts interest to all
//! accounts. Finally 1 April is closed, which posts nothing.
//!
//! **Invariants.** Each saver's interest is calculated here with a single division, independently of the
//! ledger, so that verification does not rely on the code under test.

use super::lending::{
    BACKGROUND_TRANSFERS_PER_SECOND, DayEndStats, background_load, background_workload, close_days,
};
use super::{CpuMeter, ScenarioRun, bytes_per_record, record_responses, record_throughput};
use crate::NoProgress;
use crate::check::{ExpectedBalances, ExpectedLedger, find_balance_mismatches};
use crate::drive::{open_account_batches, open_accounts, send_setup_commands, with_background_load};
use crate::error::LoadResult;
use crate::report::{Phase, RunReport, rate_per_second};
use crate::target::Target;
use crate::workload::{CNY_LEDGER, WorkloadRng, account_id, batches_of, build_account};
use fen_book::agreement::command::{
    AGREEMENT_OPERATIONS_MAX, AgreementAction, AgreementCommand, AgreementOperation,
};
use fen_book::deposit::product::{Charges, DepositProduct};
use fen_deposits::{AnnualRate, DepositTerms, InterestPostingSchedule, PostingEvery, RateChange};
use fen_ledger::{Account, AccountId, Amount, Body, BusinessDate, Code, EVENTS_MAX, Transfer, TransferId};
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

    /// Returns a saver's account, and its balances after the quarter: the deposits plus interest.
    fn expected_account(&self, number: u64) -> (AccountId, ExpectedBalances) {
        let deposits: u64 = self.deposit_amounts(number).iter().sum();
        (self.account_id(number), ExpectedBalances::credited(deposits + self.quarter_interest(number)))
    }

    fn account_batches(self) -> impl Iterator<Item = Vec<Account>> {
        let account = move |number| build_account(self.number_offset + FIRST_SAVER_ACCOUNT_NUMBER + number);
        batches_of(self.count, EVENTS_MAX).map(move |numbers| numbers.map(account).collect())
    }

    /// Returns the commands that open every saver's deposit agreement.
    fn agreement_commands(self) -> impl Iterator<Item = Body> {
        let open = move |number| AgreementOperation {
            account_id: self.account_id(number),
            effective_on: parse_business_date("2026-01-01"),
            act: AgreementAction::OpenDeposit { product_id: PRODUCT_ID, renews: false },
        };
        batches_of(self.count, AGREEMENT_OPERATIONS_MAX).map(move |numbers| {
            Body::Agreements(AgreementCommand::Orders(numbers.map(open).collect()).encode())
        })
    }

    /// Returns the commands for every saver's first deposit (round 0) or second deposit (round 1).
    fn deposit_commands(self, round: usize) -> impl Iterator<Item = Body> {
        let deposit = move |number| Transfer {
            id: TransferId::new((1 + round as u128) << 96 | u128::from(self.number_offset + number + 1)),
            debit_account_id: self.funding_account().id,
            credit_account_id: self.account_id(number),
            amount: Amount::new(u128::from(self.deposit_amounts(number)[round])),
            ledger: CNY_LEDGER,
            code: Code::new(2),
            ..Transfer::default()
        };
        batches_of(self.count, EVENTS_MAX).map(move |numbers| Body::Transfers(numbers.map(deposit).collect()))
    }
}

fn parse_day(text: &str) -> Day {
    Day::parse(text).expect("the date is valid")
}

fn parse_business_date(text: &str) -> BusinessDate {
    BusinessDate::from(parse_day(text))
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
    send_setup_commands(target, std::iter::once(Body::Agreements(body)), &NoProgress)?;
    Ok(started.elapsed())
}

/// Runs the interest scenario, and returns the number of savers.
pub(super) fn measure(run: ScenarioRun<'_>, report: &mut RunReport) -> LoadResult<u64> {
    let ScenarioRun { plan, site, progress } = run;
    let savers =
        Savers { seed: plan.seed, number_offset: plan.account_number_offset(), count: plan.accounts };
    run_until_quarter_end(run, savers)?;
    let growth_bytes = site.resource_usage().resident_bytes.saturating_sub(report.rss_empty_bytes);
    report.rss_bytes_per_account = bytes_per_record(growth_bytes, savers.count);

    let (target, workload) = (site.target(), background_workload(plan));
    progress.step("interest", 1);
    let rate_rise_time = put_product(target, &[("2026-04-01", "7.3")])?;
    let meter = CpuMeter::start(site);
    let load = background_load(&workload, 0, BACKGROUND_TRANSFERS_PER_SECOND);
    let (closed, background) =
        with_background_load(target, load, || close_days(target, parse_business_date("2026-03-31")))?;
    meter.stop(report, background.client_cpu);
    let rate_cut_time = put_product(target, &[("2026-04-01", "7.3"), ("2026-04-02", "1")])?;
    let ordinary_day = close_days(target, parse_business_date("2026-04-01"))?;
    record_throughput(report, savers.count, closed.elapsed);
    record_responses(report, &background);
    run.record_memory(report);
    report.phases = build_report_phases(savers.count, &closed, &ordinary_day, rate_rise_time + rate_cut_time);

    progress.step("check", 1);
    let mut expected = ExpectedLedger::new(workload);
    expected.add_load(&background);
    report.verification_errors = expected.check_accounts(target)?;
    let savings = (0..savers.count).map(|number| savers.expected_account(number));
    report.verification_errors.extend(find_balance_mismatches(target, savings)?);
    target.audit(&mut report.verification_errors)?;
    Ok(savers.count)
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
fn run_until_quarter_end(run: ScenarioRun<'_>, savers: Savers) -> LoadResult<()> {
    let (target, progress) = (run.site.target(), run.progress);
    open_accounts(target, &background_workload(run.plan), &NoProgress)?;
    progress.step("accounts", savers.count);
    let accounts = std::iter::once(vec![savers.funding_account()]).chain(savers.account_batches());
    open_account_batches(target, accounts, progress)?;
    put_product(target, &[])?;
    progress.step("deposits", savers.count);
    send_setup_commands(target, savers.agreement_commands(), progress)?;
    for (round, last_day) in ["2026-02-14", "2026-03-30"].into_iter().enumerate() {
        progress.step("savings", savers.count);
        send_setup_commands(target, savers.deposit_commands(round), progress)?;
        close_days(target, parse_business_date(last_day))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deployment::RunEnvironment;
    use crate::scenario::{BenchmarkPlan, Scenario, run_scenario};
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
        let report = run_scenario(&plan, host, &NoProgress).unwrap();
        assert_eq!(report.verification_errors, Vec::<String>::new());
        assert!(
            report.verified && report.measured_transfers == 20_000 && report.rejections_by_status.is_empty()
        );
        assert_eq!(report.phases.len(), 3);
    }
}
