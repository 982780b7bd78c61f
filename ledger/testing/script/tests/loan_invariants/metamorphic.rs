//! Pairs of event sequences that must give the same loan.

use super::scenario::{LoanSetup, Operation, ScriptOptions};
use super::steps::{LoanStepKind, Rng, STEP_KINDS, Step, example, random_rate};
use super::{InvariantCheckedLoan, SETUP_STEPS_BY_LOAN_STATE, seeded_steps};
use fen_book::Behaviour;
use fen_book::loan::control::Role;
use fen_book::loan::row::RowKind;
use fen_book::loan::status::LoanStatus;

/// The example products that have interest and several instalments.
const INSTALMENT_PRODUCT_INDICES: [usize; 5] = [0, 1, 2, 4, 5];

fn loan_after_steps(setup: &LoanSetup, state: &[LoanStepKind]) -> InvariantCheckedLoan {
    let mut loan = InvariantCheckedLoan::disburse(setup, Behaviour::NEWEST).ok().unwrap();
    for step in seeded_steps(state, 1) {
        loan.step(&step);
    }
    loan
}

fn reschedule(loan: &mut InvariantCheckedLoan, options: ScriptOptions) -> LoanStatus {
    loan.submit(&Operation { op: "reschedule", amount: None, effective_on: loan.harness.today, options })
}

fn repay(loan: &mut InvariantCheckedLoan, amount: i128) {
    let operation = Operation {
        op: "repay",
        amount: Some(amount),
        effective_on: loan.harness.today,
        options: Vec::new(),
    };
    assert_eq!(loan.submit(&operation), LoanStatus::Created);
}

/// Returns the amounts of every row, the settlement amount and the control accounts, except the provision,
/// which the watch period may raise.
fn comparable_loan_amounts(loan: &InvariantCheckedLoan) -> Vec<i128> {
    assert!(loan.violations.is_empty(), "{}\n{}", loan.violations[0].message, loan.violations[0].script);
    let (view, ledger) = (&loan.state.view, &loan.state.control_balances);
    let rows = view
        .rows
        .iter()
        .flat_map(|row| [row.due.principal, row.due.interest, row.subsidised, row.outstanding().total()]);
    let roles = Role::ALL.iter().filter(|role| !matches!(role, Role::Provision | Role::ProvisionExpense));
    rows.chain([view.payoff])
        .chain(roles.map(|role| ledger[*role]))
        .map(fen_book::loan::money::Money::get)
        .collect()
}

fn assert_amounts_within_tolerance(loan: &InvariantCheckedLoan, expected: &[i128], tolerance: i128) {
    let actual = comparable_loan_amounts(loan);
    let is_close = actual.len() == expected.len()
        && actual.iter().zip(expected).all(|(actual, expected)| (actual - expected).abs() <= tolerance);
    assert!(is_close, "{actual:?}\nis not\n{expected:?}\n{}", loan.harness.script);
}

/// Returns a rate within the product's limits that differs from the current one.
fn different_allowed_rate(loan: &InvariantCheckedLoan) -> String {
    let (rng, view) = (&mut Rng(0), &loan.state.view);
    let is_allowed = |rate: &&str| {
        let percent = fen_terms::Percent::parse(rate).unwrap();
        let (rate, day_count) =
            (fen_terms::Rate { percent, ..view.rate }, loan.state.loan.contract.terms.day_count);
        rate != view.rate && !loan.harness.product.is_rate_outside_band(rate, day_count, Behaviour::NEWEST)
    };
    std::iter::repeat_with(|| random_rate(rng, view)).find(is_allowed).unwrap().to_owned()
}

#[test]
fn no_op_and_undone_reschedulings_leave_amounts_unchanged() {
    for (index, state) in INSTALMENT_PRODUCT_INDICES
        .into_iter()
        .flat_map(|index| SETUP_STEPS_BY_LOAN_STATE.map(|state| (index, state)))
    {
        let mut loan = loan_after_steps(&example(index), state);
        let (before, view) = (comparable_loan_amounts(&loan), loan.state.view.clone());
        let instalments = || view.rows.iter().filter(|row| row.kind == RowKind::Instalment);
        let next = instalments().map(|row| row.due_on).find(|day| *day > view.as_of).unwrap();
        let (due, later) = (next.to_string(), next.plus_days(10).unwrap().to_string());
        let rate = view.rate.percent.to_string();
        // The same terms, and then a due date that is moved there and back.
        for options in [
            vec![("rate", rate.clone())],
            vec![("periods", instalments().count().to_string())],
            vec![("from", due.clone()), ("to", due.clone())],
            vec![("from", due.clone()), ("to", later.clone())],
            vec![("from", later), ("to", due)],
        ] {
            let is_there = options.len() == 2 && options[0].1 < options[1].1;
            assert_eq!(reschedule(&mut loan, options), LoanStatus::Created, "{}", loan.harness.script);
            if !is_there {
                assert_amounts_within_tolerance(&loan, &before, 0);
            }
        }
        for rate in [different_allowed_rate(&loan), rate] {
            assert_eq!(reschedule(&mut loan, vec![("rate", rate)]), LoanStatus::Created);
        }
        assert_amounts_within_tolerance(&loan, &before, 0);
    }
}

#[test]
fn split_repayment_equals_single_repayment_up_to_rounding() {
    for (index, state) in INSTALMENT_PRODUCT_INDICES
        .into_iter()
        .flat_map(|index| SETUP_STEPS_BY_LOAN_STATE.map(|state| (index, state)))
    {
        let [mut whole, mut split] = [(); 2].map(|()| loan_after_steps(&example(index), state));
        let amount = whole.state.view.payoff.get() / 3;
        repay(&mut whole, amount);
        repay(&mut split, amount / 7);
        repay(&mut split, amount - amount / 7);
        assert_amounts_within_tolerance(&split, &comparable_loan_amounts(&whole), 1);
    }
}

/// Only a change that would raise billed instalments may be rejected because it is late.
#[test]
fn backdated_event_equals_a_twin_that_was_booked_on_time() {
    let kinds = STEP_KINDS.into_iter().filter(|kind| *kind != LoanStepKind::Reverse);
    for (number, kind) in kinds.enumerate() {
        let setup = example(INSTALMENT_PRODUCT_INDICES[number % INSTALMENT_PRODUCT_INDICES.len()]);
        let state: &[_] = &[LoanStepKind::Wait(31), LoanStepKind::RepayPart, LoanStepKind::Wait(9)];
        let [mut timely, mut late] = [(); 2].map(|()| loan_after_steps(&setup, state));
        let Some(operation) = Step::of(kind, 7).operation(&timely.harness, &timely.state.view) else {
            continue;
        };
        let status = timely.submit(&operation);
        timely.wait(25);
        late.wait(25);
        let late_status = late.submit(&operation);
        if late_status != LoanStatus::RaisesBilledInstalments {
            assert_eq!(late_status, status, "{}", late.harness.script);
            assert_amounts_within_tolerance(&late, &comparable_loan_amounts(&timely), 0);
            assert_eq!(late.state.view.standing, timely.state.view.standing, "{}", late.harness.script);
        }
    }
}

#[test]
fn advance_payment_and_rate_change_commute() {
    for index in [0, 1, 2, 4] {
        let [mut paid_first, mut changed_first] =
            [(); 2].map(|()| loan_after_steps(&example(index), SETUP_STEPS_BY_LOAN_STATE[0]));
        let (rate, amount) = (different_allowed_rate(&paid_first), paid_first.state.view.payoff.get() / 2);
        repay(&mut paid_first, amount);
        for loan in [&mut paid_first, &mut changed_first] {
            assert_eq!(reschedule(loan, vec![("rate", rate.clone())]), LoanStatus::Created);
        }
        repay(&mut changed_first, amount);
        for loan in [&mut paid_first, &mut changed_first] {
            loan.step(&Step::of(LoanStepKind::Wait(45), 0));
        }
        assert_amounts_within_tolerance(&paid_first, &comparable_loan_amounts(&changed_first), 0);
    }
}

#[test]
fn loan_drawn_again_after_settlement_is_rescheduled_like_a_new_one() {
    let setup = example(0);
    for change in [("periods", "14"), ("rate", "6")] {
        let (mut redrawn, mut new) = (loan_after_steps(&setup, &[]), loan_after_steps(&setup, &[]));
        for (op, amount) in [("prepay", redrawn.state.view.payoff.get()), ("disburse", setup.amount)] {
            let operation =
                Operation { op, amount: Some(amount), effective_on: setup.starts_on, options: Vec::new() };
            assert_eq!(redrawn.submit(&operation), LoanStatus::Created);
        }
        let [redrawn, new] = [&mut redrawn, &mut new].map(|loan| {
            assert_eq!(reschedule(loan, vec![(change.0, change.1.to_owned())]), LoanStatus::Created);
            let instalments = loan.state.view.rows.iter().filter(|row| row.kind == RowKind::Instalment);
            instalments.map(|row| (row.outstanding().principal, row.due.interest)).collect::<Vec<_>>()
        });
        assert_eq!(redrawn, new, "{change:?}");
    }
}

#[test]
fn waived_fee_is_not_part_of_the_annual_cost() {
    let mut loan = loan_after_steps(&example(1), SETUP_STEPS_BY_LOAN_STATE[0]);
    let (before, effective_on) = (loan.state.view.payments_agreed.clone(), loan.harness.today);
    for (op, is_unchanged) in [("charge", false), ("waive", true)] {
        let options = vec![("kind", "fee".to_owned())];
        assert_eq!(
            loan.submit(&Operation { op, amount: Some(5_000), effective_on, options }),
            LoanStatus::Created
        );
        assert_eq!(loan.state.view.payments_agreed == before, is_unchanged, "{op}");
    }
}

/// Runs a flat-interest loan with holidays to its end, paying each instalment on time and prepaying at random.
fn run_flat_loan_to_term(seed: u64, behaviour: Behaviour) -> Option<InvariantCheckedLoan> {
    let rng = &mut Rng(seed);
    let mut setup = example(rng.choose(&[0, 1, 2]));
    setup.starts_on = setup.starts_on.plus_days(rng.between(0, 364)).unwrap();
    let terms = [
        ("interest", "flat"),
        (
            "interest_on",
            if setup.example_product == "consumer-loan" {
                "schedule"
            } else {
                rng.choose(&["schedule", "balance"])
            },
        ),
        ("amortisation", rng.choose(&["equal_instalment", "equal_principal"])),
        ("prepayment", rng.choose(&["keep_instalments", "shorten_term", "smaller_instalments"])),
        ("holidays.roll", rng.choose(&["following", "modified_following", "preceding"])),
        ("holidays.weekend", "saturday,sunday"),
    ];
    setup.product_overrides.extend(terms.map(|(key, value)| (key, value.to_owned())));
    let mut loan = InvariantCheckedLoan::disburse(&setup, behaviour).ok()?;
    while let Some(next) = loan.state.view.rows.iter().find(|row| !row.is_settled()).map(|row| row.due_on) {
        let days = i64::from(loan.harness.today.days_until(next));
        if days <= 0 {
            loan.step(&Step::of(LoanStepKind::RepayDue, 0));
        } else if days > 1 && rng.one_in(3) {
            loan.step(&Step::of(LoanStepKind::Wait(rng.between(1, days - 1)), 0));
            loan.step(&Step::of(LoanStepKind::Prepay, rng.next()));
        } else {
            loan.step(&Step::of(LoanStepKind::Wait(days), 0));
        }
        assert!(loan.harness.event_count < 200, "the loan never ends:\n{}", loan.harness.script);
    }
    Some(loan)
}

#[test]
fn flat_loan_with_prepayments_ends_with_nothing_overpaid() {
    for seed in super::seed_range("FEN_FLAT_LOAN_SEEDS", "0..8") {
        let loan = run_flat_loan_to_term(seed, Behaviour::NEWEST).unwrap();
        let violation = loan.violations.first().map(|violation| &violation.message);
        let is_clean = violation.is_none() && loan.state.view.overpaid.is_zero();
        assert!(is_clean, "seed {seed}: {violation:?}\n{}\n{}", loan.state, loan.harness.script);
    }
}
