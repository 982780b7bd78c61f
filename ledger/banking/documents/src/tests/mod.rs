//! Checks every amount on every loan document against the ledger, after each step of the random event sequences
//! that also test the loan invariants. `FEN_DOCUMENT_SEEDS=FIRST..END` runs that range of sequences.

mod bank;
mod checks;
mod deposits;
#[allow(dead_code, reason = "the loan invariant tests use the rest")]
#[path = "../../../../testing/script/tests/loan_invariants/scenario.rs"]
mod scenario;
#[allow(dead_code, reason = "the loan invariant tests use the rest")]
#[path = "../../../../testing/script/tests/loan_invariants/steps.rs"]
mod steps;

use bank::TestBank;
use checks::DocumentChecker;
use steps::{Kind, Step, random_sequence};

fn check_sequence(seed: u64, checker: &mut DocumentChecker) {
    let (setup, mut steps) = random_sequence(seed);
    // Few sequences end in a loss by chance.
    let ending: &[Kind] = match seed % 8 {
        0 => &[Kind::WriteOff],
        1 => &[Kind::ChargeOff, Kind::Wait(40), Kind::WriteOff],
        _ => &[],
    };
    steps.extend(ending.iter().map(|kind| Step::of(*kind, seed)));
    // Half of the borrowers keep some money in their account, from which day-end can collect.
    let kept = if seed.is_multiple_of(2) { 0 } else { setup.amount / 5 };
    let mut bank = TestBank::disburse(&setup, kept);
    for step in &steps {
        bank.step(step);
        checker.check_amounts(&bank);
    }
    checker.check_promises(&mut bank);
}

#[test]
fn documents_agree_with_the_ledger_after_random_events() {
    let range = std::env::var("FEN_DOCUMENT_SEEDS").unwrap_or_else(|_| "1000000..1000024".to_owned());
    let (first, end) = range.split_once("..").expect("FEN_DOCUMENT_SEEDS has the form FIRST..END");
    let mut checker = DocumentChecker::default();
    let seeds = first.parse::<u64>().unwrap()..end.parse::<u64>().unwrap();
    let failed: Vec<u64> = seeds
        .filter(|seed| {
            let check = std::panic::AssertUnwindSafe(|| check_sequence(*seed, &mut checker));
            std::panic::catch_unwind(check).inspect_err(|_| eprintln!("seed {seed} failed")).is_err()
        })
        .collect();
    assert!(failed.is_empty(), "these seeds failed: {failed:?}");
    for kind in [
        "statement",
        "receipt",
        "receipt of several postings",
        "schedule",
        "rate",
        "reminder",
        "payoff",
        "written-off schedule",
    ] {
        assert!(checker.checked.contains_key(kind), "no {kind} was checked: {:?}", checker.checked);
    }
    println!("{:?}", checker.checked);
}
