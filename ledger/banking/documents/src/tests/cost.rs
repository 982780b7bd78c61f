//! Checks the schedule's annual cost by discounting cash flows in floating point.

use super::bank::{AMPLE_BALANCE, LOAN_ID, TestBank};
use super::checks::{DocumentChecker, find_summary_field};
use super::scenario::LoanSetup;
use super::steps::{LoanStepKind, Step};
use crate::CustomerDocument;
use fen_terms::Day;

#[allow(clippy::cast_precision_loss, reason = "test amounts have fewer than 53 bits")]
fn present_value(flows: &[(Day, i128)], percent: f64) -> f64 {
    let start = flows.iter().map(|(on, _)| *on).min().unwrap();
    let years = |on: Day| f64::from(start.days_until(on)) / 365.0;
    flows.iter().map(|(on, amount)| *amount as f64 / (1.0 + percent / 100.0).powf(years(*on))).sum()
}

/// Checks that the present value of the borrower's payments is zero at a rate that rounds to the printed cost.
/// Amounts that the borrower receives are negative.
pub(super) fn check_annual_cost(schedule: &CustomerDocument, flows: &[(Day, i128)], log: &[String]) {
    const ROUNDING_TOLERANCE_PERCENT: f64 = 0.005_000_1;
    const PERCENT_MAX: f64 = 1e8;
    let Some(cost) = find_summary_field(schedule, "Annual cost") else {
        let has_no_cost = present_value(flows, 0.0) < 0.0 || present_value(flows, PERCENT_MAX) >= 0.0;
        assert!(has_no_cost, "no annual cost for {flows:?}: {log:#?}");
        return;
    };
    let percent: f64 = cost.strip_suffix(" %").unwrap().parse().unwrap();
    let [below, above] = [-ROUNDING_TOLERANCE_PERCENT, ROUNDING_TOLERANCE_PERCENT]
        .map(|by| present_value(flows, percent + by));
    assert!(below * above <= 0.0, "annual cost {cost} leaves {below} to {above} of {flows:?}: {log:#?}");
}

impl DocumentChecker {
    /// Runs the steps that change the contract for a borrower who pays everything on its due date, and checks the
    /// annual cost against the money that moves in the journal until the loan is repaid.
    pub(super) fn check_annual_cost_if_paid_on_time(&mut self, setup: &LoanSetup, steps: &[Step]) {
        let mut bank = TestBank::with_disbursed_loan(setup, AMPLE_BALANCE);
        bank.close_days_paying_on_time(0);
        for step in steps {
            use LoanStepKind::{
                ChangePeriods, ChangeRate, Draw, LongDeferral, MoveDueDate, Reprice, Restructure,
            };
            let changes_terms =
                [Draw, ChangeRate, ChangePeriods, MoveDueDate, Restructure, LongDeferral, Reprice];
            if let LoanStepKind::Wait(days) = step.kind {
                bank.close_days_paying_on_time(days);
            } else if changes_terms.contains(&step.kind) || bank.charges_fee(step) {
                bank.run_step(&Step::of(step.kind, step.seed));
                bank.close_days_paying_on_time(0);
            }
        }
        if let Some(from) = bank.pending_repricing_date() {
            bank.close_days_paying_on_time(i64::from(bank.today().days_until(from)) + 1);
        }
        let schedule = self.document_source(&bank).build_schedule(LOAN_ID).unwrap();
        let last = bank.loan_view().rows.iter().map(|row| row.due_on).max().unwrap();
        bank.close_days_paying_on_time(bank.today().days_until(last).max(0).into());
        assert_eq!(bank.loan_view().outstanding.total().get(), 0, "{:#?}", bank.command_log);
        let of_loan = bank.movements.iter().filter(|movement| !movement.is_cash);
        let flows: Vec<(Day, i128)> = of_loan
            .map(|movement| (movement.business_date.unwrap_or(setup.starts_on), -movement.amount))
            .collect();
        check_annual_cost(&schedule, &flows, &bank.command_log);
        self.increment_checked_count("annual cost of a punctual loan");
    }
}
