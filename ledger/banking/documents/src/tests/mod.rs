//! Checks every amount on every loan document against the ledger, after each step of the random event sequences
//! that also test the loan invariants. `FEN_DOCUMENT_SEEDS=FIRST..END` runs that range of seeds, in the tests
//! of deposits and takings loans too.

mod bank;
mod checks;
mod cost;
mod deposits;
mod rates;
#[allow(dead_code, reason = "the loan invariant tests use the rest")]
#[path = "../../../../testing/script/tests/loan_invariants/scenario.rs"]
mod scenario;
#[allow(dead_code, reason = "the loan invariant tests use the rest")]
#[path = "../../../../testing/script/tests/loan_invariants/steps.rs"]
mod steps;
mod takings;
mod words;

use bank::TestBank;
use checks::DocumentChecker;
use std::ops::Range;
use steps::{LoanStepKind, Rng, Step, random_sequence};

fn check_random_event_sequence(seed: u64, checker: &mut DocumentChecker) {
    let (setup, mut steps) = random_sequence(seed);
    // Few sequences end in a loss by chance.
    let ending: &[LoanStepKind] = match seed % 8 {
        0 => &[LoanStepKind::WriteOff],
        1 => &[LoanStepKind::ChargeOff, LoanStepKind::Wait(40), LoanStepKind::WriteOff],
        _ => &[],
    };
    steps.extend(ending.iter().map(|kind| Step::of(*kind, seed)));
    // Half of the borrowers keep some money in their account, from which day-end can collect.
    let kept = if seed.is_multiple_of(2) { 0 } else { setup.amount / 5 };
    let mut bank = TestBank::with_disbursed_loan(&setup, kept);
    let rng = &mut Rng(!seed);
    checker.check_amounts(&bank, rng);
    for step in &steps {
        if let Some(days) = bank.days_closed_by_step(step) {
            checker.close_days_and_check_rate(&mut bank, days);
        } else if !bank.run_step(step) {
            continue;
        }
        checker.check_amounts(&bank, rng);
    }
    if seed % 4 == 3 {
        checker.check_annual_cost_if_paid_on_time(&setup, &steps);
    }
    checker.check_collection_and_settlement(&mut bank, rng);
}

/// Runs a check for each seed of `FEN_DOCUMENT_SEEDS`, or else of the default range, and lists the seeds that fail.
fn check_seeds(default: Range<u64>, mut check: impl FnMut(u64)) {
    let seeds = std::env::var("FEN_DOCUMENT_SEEDS").map_or(default, |range| {
        let (first, end) = range.split_once("..").expect("FEN_DOCUMENT_SEEDS has the form FIRST..END");
        first.parse().unwrap()..end.parse().unwrap()
    });
    let failed: Vec<u64> = seeds
        .filter(|seed| {
            let check = std::panic::AssertUnwindSafe(|| check(*seed));
            std::panic::catch_unwind(check).inspect_err(|_| eprintln!("seed {seed} failed")).is_err()
        })
        .collect();
    assert!(failed.is_empty(), "these seeds failed: {failed:?}");
}

#[test]
fn documents_agree_with_the_ledger_after_random_events() {
    let mut checker = DocumentChecker::default();
    check_seeds(3_000_000..3_000_024, |seed| check_random_event_sequence(seed, &mut checker));
    for kind in [
        "statement",
        "statement with an opening balance",
        "receipt",
        "receipt of several postings",
        "schedule",
        "annual cost of a punctual loan",
        "rate",
        "rate change notice with a start date",
        "advance notice of a rate",
        "rate letter withheld",
        "reminder",
        "payoff",
        "written-off schedule",
    ] {
        assert!(
            checker.counts_by_kind.contains_key(kind),
            "no {kind} was checked: {:?}",
            checker.counts_by_kind
        );
    }
    println!("{:?}", checker.counts_by_kind);
}
