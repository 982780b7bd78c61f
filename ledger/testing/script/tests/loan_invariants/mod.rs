//! Checks the loan invariants after every step of random event sequences, and of ordered triples of event
//! kinds from each state. A failure is shrunk and printed as a golden script.
//!
//! `FEN_LOAN_SEEDS=FIRST..END` runs that range of random sequences. `FEN_LOAN_TRIPLES=N` runs every `N`th
//! triple, so 1 runs all of them. Seeds from 1,000,000 add waivers, sale prices and pricing rules,
//! seeds from 2,000,000 also long deferrals and weekly loans, and seeds from 3,000,000 also grace periods,
//! instalment fees, late fees and more events on due dates. Seeds from 7,000,000 add refunds and partial recoveries.
//! Seeds from 10,000,000 instead draw their events from four kinds, and seeds from 20,000,000 use products that combine
//! many rare rules. Seeds from 30,000,000 combine the events that recalculate a period within one or two periods,
//! and seeds from 40,000,000 add the other kinds, a low subsidy cap and interest to the next due date.
//! Seeds from 50,000,000 reprice the loan of a punctual borrower late and out of order.
//! `FEN_LOAN_TRACE=1` prints the loan after each step.

mod advance;
#[macro_use]
mod invariants;
// These modules use the macro above.
mod borrower;
mod export;
mod fees;
mod grace;
mod metamorphic;
mod payments;
mod pricing;
mod scenario;
pub(crate) mod steps;

use fen_book::loan::event::EventKind;
use fen_book::loan::pricing::Repricing;
use fen_book::loan::status::LoanStatus;
use fen_book::{Behaviour, LoanNumber};
use fen_json::loan_reply::LoanResponse;
use fen_terms::{Percent, Rate};
use invariants::{INVARIANTS, LoanTransition, write_off_is_fully_recoverable};
use pricing::{
    PRICING_INVARIANTS, announced_rate_is_applied, payoff_quote_matches_loan, reschedule_preview_matches_loan,
};
use scenario::{LOAN_ID, LoanHarness, LoanSetup, ObservedLoanState, Operation};
use steps::{LoanStepKind, Rng, STEP_KINDS, Step, example, random_rate, random_sequence};

/// A violated invariant.
struct Violation {
    invariant: &'static str,
    message: String,
    script: String,
}

/// A scenario whose invariants are checked after every step.
struct InvariantCheckedLoan {
    harness: LoanHarness,
    state: ObservedLoanState,
    latest_event_on: fen_terms::Day,
    was_settled: bool,
    violations: Vec<Violation>,
}

impl InvariantCheckedLoan {
    fn disburse(setup: &LoanSetup, behaviour: Behaviour) -> Result<Self, Violation> {
        let mut harness = LoanHarness::new(setup, behaviour);
        let (effective_on, options) = (setup.starts_on, setup.loan_terms.clone());
        let status =
            harness.submit(&Operation { op: "disburse", amount: Some(setup.amount), effective_on, options });
        let Some(state) = harness.observe() else {
            return Err(Violation { invariant: "L8", message: status.to_string(), script: harness.script });
        };
        Ok(Self { harness, state, latest_event_on: effective_on, was_settled: false, violations: Vec::new() })
    }

    fn record(&mut self, invariant: &'static str, result: Result<(), String>) {
        if let Err(message) = result {
            self.violations.push(Violation { invariant, message, script: self.harness.script.clone() });
        }
    }

    fn step(&mut self, step: &Step) {
        if let LoanStepKind::Wait(days) = step.kind {
            self.wait(days);
        } else if step.kind == LoanStepKind::WaitUntilDue {
            let today = self.harness.today;
            let next =
                self.state.view.rows.iter().map(|row| today.days_until(row.due_on)).find(|days| *days > 0);
            self.wait(next.unwrap_or(1).min(100).into());
        } else if step.kind == LoanStepKind::Reprice {
            // Announces a rate from one of the next days, unless an earlier one is still to come.
            if self.harness.announced_repricings.last().is_none_or(|last| last.from < self.harness.today) {
                self.announce_rate_change(&mut Rng(step.seed), 0);
            }
        } else if step.kind == LoanStepKind::RepriceOnAnyDate {
            let age = i64::from(self.state.loan.opened_on.days_until(self.harness.today));
            self.announce_rate_change(&mut Rng(step.seed), -(age - 1).min(100));
        } else if let Some(operation) = step.operation(&self.harness, &self.state.view) {
            self.submit(&operation);
        }
    }

    fn wait(&mut self, days: i64) {
        let (book, start) = (&self.harness.book, self.harness.today);
        let quote = book.loans().quote_payoff(LoanNumber(LOAN_ID), start.plus_days(days), book.accounts());
        let paid = self.state.view.paid.total() + self.state.view.overpaid;
        self.harness.wait(days);
        self.check(None);
        // A quote assumes that the day-end collects nothing.
        if self.state.view.paid.total() + self.state.view.overpaid == paid {
            self.record("quote", payoff_quote_matches_loan(quote, &self.state.view));
        }
        self.record(
            "repricing",
            announced_rate_is_applied(&self.harness.announced_repricings, &self.state, &self.harness.product),
        );
    }

    /// Announces a rate from a date between `days_min` and 20 days after today.
    fn announce_rate_change(&mut self, rng: &mut Rng, days_min: i64) {
        let (today, view) = (self.harness.today, &self.state.view);
        let rate = Rate { percent: Percent::parse(random_rate(rng, view)).unwrap(), ..view.rate };
        let from = today.plus_days(rng.between(days_min, 20)).unwrap();
        self.harness.announce_rate_change(Repricing { rate, from });
        let book = &self.harness.book;
        let errors = book.loans().audit(book.accounts());
        self.record("L1", if errors.is_empty() { Ok(()) } else { Err(errors.join("; ")) });
    }

    fn submit(&mut self, operation: &Operation) -> LoanStatus {
        let status = self.harness.submit(operation);
        if status == LoanStatus::Created {
            self.check(Some(operation));
            self.latest_event_on = self.latest_event_on.max(operation.effective_on);
        }
        if let Some(preview) = self.harness.reschedule_preview.take() {
            self.record("preview", reschedule_preview_matches_loan(preview, status, &self.state.view));
        }
        // The book rejects a plan whose debits and credits differ with this status.
        let is_unbalanced =
            status == LoanStatus::DateOutOfRange && operation.effective_on == self.harness.today;
        self.record("L1", if is_unbalanced { Err("the postings do not balance".to_owned()) } else { Ok(()) });
        status
    }

    fn check(&mut self, operation: Option<&Operation>) {
        let after = self.harness.observe().unwrap();
        let is_owed = after.view.outstanding.principal.is_positive();
        self.was_settled |= is_owed && advance::was_ever_fully_repaid(&after);
        let (product, latest_event_on) = (&self.harness.product, self.latest_event_on);
        let transition = LoanTransition {
            product,
            before: &self.state,
            after: &after,
            operation,
            latest_event_on,
            was_settled: self.was_settled,
        };
        if std::env::var_os("FEN_LOAN_TRACE").is_some() {
            eprintln!("{}\n{after}", self.harness.script.lines().last().unwrap_or_default());
        }
        let checks = INVARIANTS.iter().chain(&payments::PAYMENT_INVARIANTS).chain(&PRICING_INVARIANTS);
        let checks = checks
            .chain(&grace::GRACE_INVARIANTS)
            .chain(&fees::FEE_INVARIANTS)
            .chain(&borrower::BORROWER_INVARIANTS);
        let results: Vec<_> = checks.map(|(name, check)| (*name, check(&transition))).collect();
        for (invariant, result) in results {
            self.record(invariant, result);
        }
        let exported = LoanResponse::from_book(&self.harness.book, LoanNumber(LOAN_ID)).unwrap();
        self.record("L1", export::export_matches_general_ledger(&exported, &after, &self.harness.product));
        let book = &self.harness.book;
        let errors = book.loans().audit(book.accounts());
        self.record("L1", if errors.is_empty() { Ok(()) } else { Err(errors.join("; ")) });
        // For an older loan, the review also reports what the earlier rules posted.
        if after.loan.contract.behaviour == Behaviour::NEWEST {
            let finding =
                self.harness.book.loans().find_loans_needing_review(self.harness.book.accounts(), 0, 1).pop();
            self.record("verify", finding.map_or(Ok(()), |finding| Err(finding.to_string())));
        }
        self.was_settled |= after.view.outstanding.principal.is_zero();
        let new_rates =
            after.loan.events.iter().filter(|event| matches!(event.kind, EventKind::ChangeRate { .. }));
        self.latest_event_on = new_rates.map(|event| event.effective_on).fold(self.latest_event_on, Ord::max);
        self.state = after;
    }

    /// Recovers a written-off loan in full, and returns all violations.
    fn finish(mut self) -> Vec<Violation> {
        let script = &self.harness.script;
        let is_written_off_only = !script.contains("charge-off") && script.contains("write-off");
        let unrecovered = self.state.view.given_up.map(|loss| loss.parts.total() - loss.recovered);
        if let Some(unrecovered) = unrecovered.filter(|amount| is_written_off_only && amount.is_positive()) {
            let effective_on = self.harness.today;
            let statuses = [unrecovered.get(), 1].map(|amount| {
                self.submit(&Operation {
                    op: "recover",
                    amount: Some(amount),
                    effective_on,
                    options: Vec::new(),
                })
            });
            self.record("L7", write_off_is_fully_recoverable(statuses));
        }
        self.violations
    }
}

/// The behaviour version at disbursement, and the one under which the steps run.
type BehaviourVersions = (Behaviour, Behaviour);

const NEWEST: BehaviourVersions = (Behaviour::NEWEST, Behaviour::NEWEST);

fn run(setup: &LoanSetup, steps: &[Step], (first, then): BehaviourVersions) -> Vec<Violation> {
    match InvariantCheckedLoan::disburse(setup, first) {
        Ok(mut loan) => {
            loan.harness.book.set_behaviour_version(then);
            loan.state = loan.harness.observe().unwrap();
            for step in steps {
                loan.step(step);
            }
            loan.finish()
        }
        Err(violation) => vec![violation],
    }
}

/// Runs the steps. If an invariant fails, removes every step that the failure does not need and describes it.
fn minimized_failure(setup: &LoanSetup, steps: &[Step], versions: BehaviourVersions) -> Option<String> {
    let mut violation = run(setup, steps, versions).into_iter().next()?;
    let mut steps = steps.to_vec();
    for index in (0..steps.len()).rev() {
        let mut fewer = steps.clone();
        fewer.remove(index);
        let found = run(setup, &fewer, versions).into_iter().next();
        if let Some(found) = found.filter(|found| found.invariant == violation.invariant) {
            (violation, steps) = (found, fewer);
        }
    }
    if std::env::var_os("FEN_LOAN_TRACE").is_some() {
        eprintln!("# the shrunk sequence");
        run(setup, &steps, versions);
    }
    Some(format!("{}: {}\n{}", violation.invariant, violation.message, violation.script))
}

/// Returns the range of seeds in an environment variable.
pub(crate) fn seed_range(variable: &str, default: &str) -> std::ops::Range<u64> {
    let range = std::env::var(variable).unwrap_or_else(|_| default.to_owned());
    let (first, end) = range.split_once("..").expect("a range of seeds has the form FIRST..END");
    first.parse().unwrap()..end.parse().unwrap()
}

fn find_failure_for_seed(seed: u64) -> Option<String> {
    let (setup, steps) = random_sequence(seed);
    // Every third loan exists before the corrected rules take effect, unless it could not be disbursed.
    let is_existing = seed.is_multiple_of(3) && InvariantCheckedLoan::disburse(&setup, Behaviour::V5).is_ok();
    minimized_failure(&setup, &steps, if is_existing { (Behaviour::V5, Behaviour::NEWEST) } else { NEWEST })
}

#[test]
fn invariants_hold_after_random_events() {
    let seeds = seed_range("FEN_LOAN_SEEDS", "6999950..7000050");
    let mut failures = 0;
    for seed in seeds.clone() {
        // A long search prints each failure at once, and continues after a panic.
        let failure = std::panic::catch_unwind(|| find_failure_for_seed(seed));
        if let Some(text) = failure.unwrap_or_else(|_| Some("panicked".to_owned())) {
            eprintln!("seed {seed}: {text}");
            failures += 1;
        }
    }
    assert_eq!(failures, 0, "failures among the seeds {seeds:?}");
}

#[test]
fn invariants_hold_after_many_events_in_one_period() {
    for seed in 39_999_980..40_000_020 {
        assert_eq!(find_failure_for_seed(seed), None, "seed {seed}");
    }
}

#[test]
fn invariants_hold_after_late_repricing() {
    let failures: Vec<_> =
        (50_000_000..50_000_024).filter_map(|seed| Some((seed, find_failure_for_seed(seed)?))).collect();
    assert_eq!(failures, []);
}

/// Behaviour version 6 has the defects that the invariants were extended for.
#[test]
fn invariants_detect_the_defects_of_behaviour_version_6() {
    use LoanStepKind::{
        ChangeRate, Chargeback, Prepay, RepayDue, RepriceOnAnyDate, Wait, WaitUntilDue, WriteOff,
    };
    let with = |terms: &[(&'static str, &str)]| {
        let mut setup = example(1);
        setup.product_overrides.extend(terms.iter().map(|(key, value)| (*key, (*value).to_owned())));
        setup
    };
    let late_fee = [("fees.late.amount", "2000"), ("fees.late.after_days", "1")];
    let amortised_fee = [("fees.disbursement.percent", "2"), ("amortise_disbursement_fee", "yes")];
    let defects: [(&str, LoanSetup, &[LoanStepKind]); 6] = [
        ("L9", example(0), &[WaitUntilDue, RepayDue, Wait(9), RepriceOnAnyDate, Wait(1)]),
        ("repricing", example(0), &[Wait(45), RepriceOnAnyDate, RepriceOnAnyDate, Wait(45)]),
        ("L3", with(&[("interest", "flat")]), &[Wait(20), ChangeRate]),
        ("L3", with(&[("prepayment", "smaller_instalments")]), &[Wait(1), Prepay, Chargeback, Wait(20)]),
        ("L4", with(&late_fee), &[Wait(130)]),
        ("fee", with(&amortised_fee), &[Wait(20), WriteOff]),
    ];
    for (invariant, setup, kinds) in defects {
        let detects = |steps: &Vec<Step>| {
            let violations = run(&setup, steps, (Behaviour::V6, Behaviour::V6));
            violations.iter().any(|violation| violation.invariant == invariant)
        };
        let steps = (0..40).map(|seed| seeded_steps(kinds, seed)).find(detects);
        let steps = steps.unwrap_or_else(|| panic!("{invariant} detects nothing after {kinds:?}"));
        assert_eq!(minimized_failure(&setup, &steps, NEWEST), None, "{kinds:?}");
    }
}

/// Sequences that once failed.
#[test]
fn invariants_hold_for_regression_seeds() {
    let seeds = [
        141, 217, 233, 358, 1029, 1197, 1841, 2367, 2514, 2548, 2710, 2800, 3300, 3677, 5821, 6027, 7400,
        8364, 9614, 11_004, 12_530, 12_566, 12_660, 13_614, 14_972, 15_393, 22_906, 27_064, 29_819, 33_317,
        33_596, 33_824, 30_862, 107_349, 107_540, 1_000_080, 1_000_407, 1_000_643, 1_001_748, 1_003_434,
        1_004_696, 2_001_414, 2_001_802, 2_002_079, 2_003_564, 2_003_818, 2_004_710, 2_006_989, 2_012_863,
        2_023_092, 2_024_766, 2_025_303, 3_000_771, 3_000_780, 3_003_898, 3_004_860, 3_006_395, 3_012_396,
        3_015_257, 3_101_997, 3_208_737, 3_216_397, 3_227_316, 3_230_134, 3_231_307, 3_233_726, 3_239_582,
        3_245_119, 3_249_782, 3_252_745, 3_258_107, 3_259_797, 3_260_957, 3_282_356, 3_291_153, 3_305_096,
        3_309_211, 3_309_719, 3_316_359, 3_316_884, 3_525_204, 3_525_527, 3_526_401, 3_528_213, 3_617_215,
        3_718_880, 3_801_003, 3_821_832, 3_959_741, 4_026_989, 4_118_013, 4_120_063, 4_138_953, 4_204_443,
        4_328_024, 4_330_390, 4_515_013, 4_540_064, 4_612_842, 5_014_265, 5_452_322, 5_455_887, 5_504_934,
        5_536_305, 5_605_378, 5_694_594, 5_208_332, 5_236_464, 5_286_194, 20_012_592, 5_797_987, 5_803_786,
        5_804_284, 5_957_302, 6_003_771, 7_010_376, 7_046_688, 7_051_007, 7_091_548, 7_128_897, 7_135_537,
        7_142_951, 7_184_443, 7_223_383, 7_583_797, 8_009_448, 20_104_237, 30_000_074, 30_000_629,
        30_001_375, 30_005_400, 30_005_441, 30_006_860, 30_006_884, 40_000_005, 40_000_016, 40_004_898,
        40_007_293, 40_009_141, 40_013_489, 40_024_457, 40_029_643, 40_057_092, 30_040_242, 32_019_873,
        32_021_175, 32_039_350, 42_003_649, 42_019_444, 42_034_748, 42_057_607, 44_008_993, 43_126_131,
        33_129_379, 33_131_327, 33_169_967, 44_219_818, 43_201_096, 44_210_859, 43_321_693, 21_078_968,
        32_092_841, 21_096_721, 11_108_147, 32_110_657, 20_000_319, 50_000_367,
    ];
    let failures: Vec<_> =
        seeds.into_iter().filter_map(|seed| Some((seed, find_failure_for_seed(seed)?))).collect();
    assert_eq!(failures, []);
}

/// The steps that lead to each state: current, paid ahead, overdue and non-accrual.
const SETUP_STEPS_BY_LOAN_STATE: [&[LoanStepKind]; 4] = [
    &[LoanStepKind::Wait(31), LoanStepKind::RepayDue, LoanStepKind::Wait(9)],
    &[LoanStepKind::Wait(9), LoanStepKind::RepayAhead],
    &[LoanStepKind::Wait(45)],
    &[LoanStepKind::Wait(130)],
];

fn seeded_steps(kinds: &[LoanStepKind], seed: u64) -> Vec<Step> {
    let rng = &mut Rng(seed);
    kinds.iter().map(|kind| Step::of(*kind, rng.next())).collect()
}

#[test]
fn invariants_hold_after_three_event_sequences_from_each_loan_state() {
    let stride = std::env::var("FEN_LOAN_TRIPLES").map_or(1_103, |text| text.parse().unwrap());
    let all_kinds =
        [&STEP_KINDS[..], &[LoanStepKind::Overpay, LoanStepKind::Refund, LoanStepKind::Recover]].concat();
    let count = all_kinds.len();
    let mut failures = Vec::new();
    for number in (0..SETUP_STEPS_BY_LOAN_STATE.len() * count.pow(3)).step_by(stride) {
        let triple = [0, 1, 2].map(|place| all_kinds[number / count.pow(place) % count]);
        let kinds = [SETUP_STEPS_BY_LOAN_STATE[number / count.pow(3)], &triple].concat();
        let steps = seeded_steps(&kinds, u64::try_from(number).unwrap());
        // There are 27 kinds and 8 products, so each pair of kinds occurs with each product.
        failures.extend(
            minimized_failure(&example(number), &steps, NEWEST)
                .map(|text| format!("triple {number}: {text}")),
        );
    }
    assert!(failures.is_empty(), "{} triples failed:\n{}", failures.len(), failures.join("\n"));
}

/// Behaviour version 5 has the defects that the invariants were written for, so it serves as their mutation.
#[test]
fn invariants_detect_the_defects_of_behaviour_version_5() {
    use LoanStepKind::{
        ChangePeriods, ChangeRate, Draw, LongDeferral, MoveDueDate, RepayAhead, RepayDue, Restructure, Wait,
        WriteOff,
    };
    let mut daily = example(1);
    let holidays =
        [("period.unit", "day"), ("holidays.roll", "following"), ("holidays.weekend", "saturday,sunday")];
    daily.product_overrides.extend(holidays.map(|(key, value)| (key, value.to_owned())));
    let defects: [(&str, &str, LoanSetup, &[LoanStepKind]); 13] = [
        (
            "a new rate changes the billed subsidy",
            "L2",
            example(0),
            &[Wait(31), RepayDue, Wait(9), ChangeRate],
        ),
        ("a moved due date charges days twice", "L3", example(3), &[Wait(130), MoveDueDate]),
        ("a moved due date charges days not at all", "L3", example(4), &[Wait(40), RepayDue, MoveDueDate]),
        ("a new rate misses advance payments", "L3", example(4), &[Wait(5), RepayAhead, ChangeRate]),
        ("a moved due date cures a loan", "L5", example(1), &[Wait(130), MoveDueDate]),
        ("a non-accrual loan takes a draw", "L5", example(1), &[Wait(130), Draw]),
        ("a restructuring releases suspense", "L4", example(1), &[Wait(130), Restructure]),
        ("a write-off releases suspense", "L4", example(1), &[Wait(130), WriteOff]),
        ("a new rate exceeds the product's limit", "L6", example(1), &[ChangeRate]),
        ("a new term exceeds the product's limit", "L6", example(1), &[ChangePeriods]),
        ("a deferral exceeds the product's term", "L6", example(1), &[LongDeferral]),
        ("accrued interest cannot be recovered", "L7", example(1), &[Wait(9), WriteOff]),
        ("two due dates roll onto one day", "L8", daily, &[]),
    ];
    for (defect, invariant, setup, kinds) in defects {
        let detects = |steps: &Vec<Step>| {
            let violations = run(&setup, steps, (Behaviour::V5, Behaviour::V5));
            violations.iter().any(|violation| violation.invariant == invariant)
        };
        let steps = (0..20).map(|seed| seeded_steps(kinds, seed)).find(detects);
        let steps = steps.unwrap_or_else(|| panic!("{invariant} does not detect that {defect}"));
        assert_eq!(minimized_failure(&setup, &steps, NEWEST), None, "{defect}");
    }
}

/// Random sequences alone detect those defects, without hand-written event lists.
#[test]
fn random_sequences_violate_the_invariants_under_behaviour_version_5() {
    let mut unviolated = vec!["L2", "L3", "L4", "L5", "L6", "L7", "L8"];
    for seed in 0..200 {
        let (setup, steps) = random_sequence(seed);
        let violations = run(&setup, &steps, (Behaviour::V5, Behaviour::V5));
        unviolated.retain(|name| violations.iter().all(|violation| violation.invariant != *name));
        if unviolated.is_empty() {
            return;
        }
    }
    panic!("no sequence violates {unviolated:?}");
}

/// The view is not versioned, so this defect is put back by hand.
#[test]
fn deducting_prepaid_interest_from_principal_violates_an_invariant() {
    let mut loan = InvariantCheckedLoan::disburse(&example(4), Behaviour::NEWEST).ok().unwrap();
    loan.step(&Step::of(LoanStepKind::RepayAhead, 0));
    assert!(loan.violations.is_empty());
    let mut after = loan.harness.observe().unwrap();
    let in_advance = after.view.interest_paid_in_advance();
    after.view.owed_today.principal -= in_advance;
    let (product, latest_event_on) = (&loan.harness.product, loan.latest_event_on);
    let transition = LoanTransition {
        product,
        before: &loan.state,
        after: &after,
        operation: None,
        latest_event_on,
        was_settled: false,
    };
    assert!(INVARIANTS.iter().any(|(name, check)| *name == "L1" && check(&transition).is_err()));
}
