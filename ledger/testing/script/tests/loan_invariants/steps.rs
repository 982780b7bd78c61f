//! Random products and steps. A step stores its kind and a seed, and derives its amounts and dates from the
//! loan's state when it runs, so that other steps can be removed when a failure is shrunk.

use super::scenario::{LoanHarness, LoanSetup, Operation, ScriptOptions};
use fen_book::loan::row::RowKind;
use fen_book::loan::view::LoanView;
use fen_terms::{Day, RateBasis};

/// A `SplitMix64` generator.
pub(crate) struct Rng(pub(crate) u64);

impl Rng {
    pub(crate) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    pub(crate) fn between(&mut self, low: i64, high: i64) -> i64 {
        low + i64::try_from(self.next() % u64::try_from(high - low + 1).unwrap()).unwrap()
    }

    pub(crate) fn one_in(&mut self, count: u64) -> bool {
        self.next().is_multiple_of(count)
    }

    pub(crate) fn choose<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[usize::try_from(self.next() >> 40).unwrap() % choices.len()]
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LoanStepKind {
    Wait(i64),
    RepayDue,
    RepayPart,
    RepayAhead,
    Prepay,
    Settle,
    Draw,
    Charge,
    Waive,
    Chargeback,
    Reverse,
    ChangeRate,
    ChangePeriods,
    MoveDueDate,
    Restructure,
    Reamortise,
    ChargeOff,
    WriteOff,
    Sell,
    WaiveInterest,
    WaivePrincipal,
    Negotiate,
    SellAt,
    /// A new reference rate or fixed rate for the whole product.
    Reprice,
    /// The same from a date up to 100 days ago or 20 days ahead, in any order.
    RepriceOnAnyDate,
    /// A moved due date or a new schedule that starts up to three years later.
    LongDeferral,
    /// Closes the days before the next due date.
    WaitUntilDue,
    /// Moves the next due date to the event's date.
    MoveToToday,
    /// A fee or penalty that is due up to half a year later.
    ChargeLater,
    WaiveFee,
    /// Pays more than the settlement amount.
    Overpay,
    Refund,
    Recover,
}

/// All kinds of events, and one day-end.
pub(crate) const STEP_KINDS: [LoanStepKind; 24] = {
    use LoanStepKind::{
        ChangePeriods, ChangeRate, Charge, ChargeOff, Chargeback, Draw, MoveDueDate, Prepay, Reamortise,
        RepayAhead, RepayDue, RepayPart, Restructure, Reverse, Sell, Settle, Wait, Waive, WriteOff,
    };
    [
        Wait(20),
        RepayDue,
        RepayPart,
        RepayAhead,
        Prepay,
        Draw,
        Charge,
        Waive,
        Chargeback,
        Reverse,
        ChangeRate,
        ChangePeriods,
        MoveDueDate,
        Restructure,
        Reamortise,
        Settle,
        ChargeOff,
        WriteOff,
        Sell,
        LoanStepKind::WaiveInterest,
        LoanStepKind::WaivePrincipal,
        LoanStepKind::Reprice,
        LoanStepKind::Negotiate,
        LoanStepKind::SellAt,
    ]
};

/// The number of leading [`STEP_KINDS`] that every seed uses.
const BASIC_STEP_KIND_COUNT: usize = 19;

/// The first seed that also uses the other kinds and the pricing rules. Lower seeds keep their sequences, on
/// which the regression tests rely.
pub(crate) const FIRST_SEED_WITH_PRICING_RULES: u64 = 1_000_000;

/// The first seed that also uses long deferrals, and weekly loans across a long holiday.
const FIRST_SEED_WITH_LONG_DEFERRALS: u64 = 2_000_000;

/// The first seed that also uses grace on interest, instalment fees, late fees and more events on due dates.
const FIRST_SEED_WITH_GRACE_PERIODS: u64 = 3_000_000;

/// The seeds that also use overpayments, refunds and partial recoveries.
const SEEDS_WITH_REFUNDS: std::ops::Range<u64> = 7_000_000..FIRST_SEED_WITH_FEW_STEP_KINDS;

/// The first seed whose events are of only a few kinds.
const FIRST_SEED_WITH_FEW_STEP_KINDS: u64 = 10_000_000;

/// The first seed whose product combines many rare rules.
const FIRST_SEED_WITH_RARE_RULES: u64 = 20_000_000;

/// The first seed whose events all recalculate the same one or two periods.
const FIRST_SINGLE_PERIOD_SEED: u64 = 30_000_000;

/// The first dense seed that also uses every other kind, a subsidy cap that is reached, and interest to the next due date.
const FIRST_MIXED_SINGLE_PERIOD_SEED: u64 = 40_000_000;

/// The first seed whose borrower mostly pays on time, while the bank reprices out of order, charges back and sells.
const FIRST_SEED_WITH_LATE_REPRICING: u64 = 50_000_000;

fn late_repricing_sequence(seed: u64) -> (LoanSetup, Vec<Step>) {
    use LoanStepKind::{
        ChangeRate, Chargeback, Prepay, RepayDue, RepriceOnAnyDate, SellAt, Wait, WaitUntilDue,
    };
    let rng = &mut Rng(seed);
    let (setup, _) = generate_sequence(FIRST_SEED_WITH_GRACE_PERIODS + rng.next() % 2_000_000 * 3 + seed % 3);
    let mut steps = Vec::new();
    for _ in 0..3 {
        let others = [RepriceOnAnyDate, RepriceOnAnyDate, ChangeRate, ChangeRate, Chargeback, Prepay, SellAt];
        for kind in
            [WaitUntilDue, RepayDue, Wait(rng.choose(&[1, 3, 9])), rng.choose(&others), RepriceOnAnyDate]
        {
            let backdated_days = if kind == ChangeRate { rng.between(1, 40) } else { 0 };
            steps.push(Step { kind, seed: rng.next(), backdated_days });
        }
    }
    steps.push(Step::of(Wait(1), 0));
    (setup, steps)
}

/// Returns the product and the steps of a seed.
pub(crate) fn random_sequence(seed: u64) -> (LoanSetup, Vec<Step>) {
    if seed >= FIRST_SEED_WITH_LATE_REPRICING {
        return late_repricing_sequence(seed);
    }
    if seed >= FIRST_SINGLE_PERIOD_SEED {
        return single_period_event_sequence(seed);
    }
    if seed < FIRST_SEED_WITH_RARE_RULES {
        let (setup, mut steps) = generate_sequence(seed);
        if SEEDS_WITH_REFUNDS.contains(&seed) {
            add_refunds_and_recoveries(&mut steps, &mut Rng(!seed));
        }
        return (setup, steps);
    }
    // Most defects need several rare rules at once, so this takes the candidate that has the most. Candidates keep the
    // seed's remainder by 3, which decides the behaviour version, and half of them are swarm seeds.
    let rng = &mut Rng(seed);
    let first = if rng.one_in(2) {
        FIRST_SEED_WITH_GRACE_PERIODS
    } else {
        FIRST_SEED_WITH_FEW_STEP_KINDS.next_multiple_of(3)
    };
    let candidates = (0..24).map(|_| generate_sequence(first + rng.next() % 2_000_000 * 3 + seed % 3));
    let (setup, _) = candidates.max_by_key(|(setup, _)| count_rare_rules(setup)).unwrap();
    (setup, generate_sequence(first + rng.next() % 2_000_000 * 3).1)
}

/// Returns events that split, reprice or reopen a period, with only short waits between them. Uniform sequences rarely
/// put three of them into one period. Every second product has a subsidy.
fn single_period_event_sequence(seed: u64) -> (LoanSetup, Vec<Step>) {
    use LoanStepKind::{
        ChangePeriods, ChangeRate, Draw, MoveDueDate, Prepay, RepayAhead, Restructure, Settle,
    };
    let rng = &mut Rng(seed);
    let candidate = |rng: &mut Rng| {
        generate_sequence(FIRST_SEED_WITH_GRACE_PERIODS + rng.next() % 2_000_000 * 3 + seed % 3)
    };
    let (mut setup, _) = candidate(rng);
    while seed.is_multiple_of(2) && setup.example_product != "consumer-loan" {
        (setup, _) = candidate(rng);
    }
    let kinds = [Settle, Draw, Draw, ChangeRate, ChangeRate, Prepay, RepayAhead, MoveDueDate, ChangePeriods];
    let kinds = [
        &kinds[..],
        &[Restructure, LoanStepKind::Wait(1), LoanStepKind::Wait(9), LoanStepKind::WaitUntilDue],
    ]
    .concat();
    let mut steps = vec![Step::of(LoanStepKind::Wait(rng.choose(&[9, 17, 45])), 0)];
    while steps.len() < 10 {
        // A settled loan accepts little else than a draw.
        let is_settled = steps.last().is_some_and(|step| step.kind == Settle);
        let kind = if is_settled && rng.one_in(2) { Draw } else { rng.choose(&kinds) };
        steps.push(Step { kind, ..Step::random(rng) });
    }
    if seed >= FIRST_MIXED_SINGLE_PERIOD_SEED {
        mix_in_other_step_kinds(&mut steps, rng);
        add_rare_contract_terms(&mut setup, rng);
    }
    (setup, steps)
}

/// Picks two kinds of step at random, and changes about a third of the steps to one of them.
fn mix_in_other_step_kinds(steps: &mut [Step], rng: &mut Rng) {
    let others = [
        LoanStepKind::Wait(45),
        LoanStepKind::MoveToToday,
        LoanStepKind::ChargeLater,
        LoanStepKind::Overpay,
        LoanStepKind::Refund,
    ];
    let all = [&STEP_KINDS[..], &others].concat();
    let kinds = [(); 2].map(|()| rng.choose(&all));
    for step in steps.iter_mut().skip(1) {
        step.kind = if rng.one_in(3) { rng.choose(&kinds) } else { step.kind };
    }
}

fn add_rare_contract_terms(setup: &mut LoanSetup, rng: &mut Rng) {
    if setup.example_product == "consumer-loan" && rng.one_in(3) {
        setup
            .product_overrides
            .extend(options(&[("subsidy.per_borrower", rng.choose(&["50.00", "150.00"]))]));
    }
    if rng.one_in(8) {
        setup.product_overrides.extend(options(&[
            ("settlement_day_bears_interest", "none"),
            ("settlement_bears_interest_to", "next_due_day"),
        ]));
    }
}

/// Turns half of the settlements into overpayments, and a third of the events after an overpayment or a write-off
/// into the event that only such a loan accepts.
fn add_refunds_and_recoveries(steps: &mut [Step], rng: &mut Rng) {
    let mut follow_up = None;
    for step in steps
        .iter_mut()
        .filter(|step| !matches!(step.kind, LoanStepKind::Wait(_) | LoanStepKind::WaitUntilDue))
    {
        if step.kind == LoanStepKind::Settle && rng.one_in(2) {
            (step.kind, follow_up) = (LoanStepKind::Overpay, Some(LoanStepKind::Refund));
        } else if step.kind == LoanStepKind::WriteOff {
            follow_up = Some(LoanStepKind::Recover);
        } else if rng.one_in(3) {
            step.kind = follow_up.unwrap_or(step.kind);
        }
    }
}

fn count_rare_rules(setup: &LoanSetup) -> usize {
    let is_rare = |(key, value): &&(&str, String)| {
        key.starts_with("grace.")
            || matches!(*key, "period.unit" | "fees.late.after_days" | "floating.from")
            || matches!(value.as_str(), "balance" | "flat" | "last_instalments" | "spread")
            || (*key == "settlement_day_bears_interest" && value == "yes")
    };
    setup.product_overrides.iter().filter(is_rare).count()
}

fn generate_sequence(seed: u64) -> (LoanSetup, Vec<Step>) {
    let rng = &mut Rng(seed);
    let mut setup = random_setup(rng);
    let mut steps: Vec<Step> = (0..10).map(|_| Step::random(rng)).collect();
    if seed < FIRST_SEED_WITH_PRICING_RULES {
        return (setup, steps);
    }
    for step in &mut steps {
        if !matches!(step.kind, LoanStepKind::Wait(_)) && rng.one_in(4) {
            let end = if rng.one_in(2) { STEP_KINDS.len() } else { BASIC_STEP_KIND_COUNT + 3 };
            step.kind = rng.choose(&STEP_KINDS[BASIC_STEP_KIND_COUNT..end]);
        }
    }
    // Seeds that start under an earlier behaviour version have no pricing rules at first.
    if !seed.is_multiple_of(3) && rng.one_in(3) {
        let fee = [("fees.disbursement.percent", "2"), ("amortise_disbursement_fee", "yes")];
        setup.product_overrides.extend(options(&fee));
    }
    if !seed.is_multiple_of(3)
        && setup.loan_terms.iter().any(|(key, _)| *key == "annual_rate")
        && rng.one_in(2)
    {
        setup
            .product_overrides
            .extend(options(&[("floating.reference", "3"), ("floating.from", "2026-01-01")]));
    }
    if seed >= FIRST_SEED_WITH_LONG_DEFERRALS {
        for step in steps
            .iter_mut()
            .filter(|step| matches!(step.kind, LoanStepKind::MoveDueDate | LoanStepKind::Restructure))
        {
            step.kind = if rng.one_in(4) { LoanStepKind::LongDeferral } else { step.kind };
        }
        if setup.product_overrides.contains(&("interest_accrual", "daily".to_owned())) && rng.one_in(6) {
            make_weekly_across_holiday(&mut setup, rng);
        }
    }
    if seed >= FIRST_SEED_WITH_GRACE_PERIODS {
        add_grace_and_fees(&mut setup, rng);
        for step in &mut steps {
            let rare = [
                (matches!(step.kind, LoanStepKind::Wait(_)), LoanStepKind::WaitUntilDue),
                (step.kind == LoanStepKind::MoveDueDate, LoanStepKind::MoveToToday),
                (step.kind == LoanStepKind::Charge, LoanStepKind::ChargeLater),
                (step.kind == LoanStepKind::Waive, LoanStepKind::WaiveFee),
            ];
            let replacement = rare.into_iter().find(|(applies, _)| *applies && rng.one_in(4));
            step.kind = replacement.map_or(step.kind, |(_, kind)| kind);
        }
    }
    if seed >= FIRST_SEED_WITH_FEW_STEP_KINDS {
        restrict_to_four_step_kinds(&mut steps, rng);
    }
    (setup, steps)
}

/// Draws all events from four kinds, and ends half of the waits on a due date. This is swarm testing: each kind then
/// occurs repeatedly and in every order with the other three, which uniform sequences rarely reach.
fn restrict_to_four_step_kinds(steps: &mut [Step], rng: &mut Rng) {
    use LoanStepKind::{
        ChargeLater, LongDeferral, MoveToToday, Reprice, Settle, WaiveFee, WaiveInterest, WaivePrincipal,
    };
    let others = [Settle, WaiveInterest, WaivePrincipal, WaivePrincipal, Reprice, LongDeferral, MoveToToday];
    let all = [&STEP_KINDS[1..NON_TERMINAL_STEP_KIND_COUNT], &others, &[ChargeLater, WaiveFee]].concat();
    let kinds = [(); 4].map(|()| rng.choose(&all));
    for step in steps {
        if let LoanStepKind::Wait(_) = step.kind {
            step.kind = if rng.one_in(2) { LoanStepKind::WaitUntilDue } else { step.kind };
        } else if step.kind != LoanStepKind::WaitUntilDue {
            step.kind = rng.choose(&kinds);
        }
    }
}

fn add_grace_and_fees(setup: &mut LoanSetup, rng: &mut Rng) {
    let has_instalments = !setup.example_product.ends_with("receivable");
    for key in ["grace.principal", "grace.interest", "grace.interest_free"] {
        if has_instalments && rng.one_in(6) {
            setup.product_overrides.push((key, rng.between(1, 3).to_string()));
        }
    }
    if rng.one_in(6) {
        let fee = rng.choose(&[("fees.instalment.amount", "700"), ("fees.instalment.percent", "0.5")]);
        setup.product_overrides.extend(options(&[fee]));
    }
    if rng.one_in(6) {
        let fee = rng.choose(&[("fees.late.amount", "2000"), ("fees.late.percent", "2")]);
        setup.product_overrides.extend(options(&[fee, ("fees.late.after_days", rng.choose(&["1", "10"]))]));
    }
}

/// Makes a loan weekly, with nine days off in its first weeks, like the Spring Festival.
fn make_weekly_across_holiday(setup: &mut LoanSetup, rng: &mut Rng) {
    let first = rng.between(3, 30);
    let days: Vec<String> =
        (first..first + 9).map(|day| setup.starts_on.plus_days(day).unwrap().to_string()).collect();
    setup.product_overrides.retain(|(key, _)| !key.starts_with("period.") && !key.starts_with("holidays."));
    setup.product_overrides.extend(options(&[
        ("period.unit", "week"),
        ("holidays.roll", rng.choose(&["following", "modified_following", "preceding"])),
        ("holidays.weekend", "saturday,sunday"),
        ("holidays.days", &days.join(",")),
    ]));
}

/// The number of leading [`STEP_KINDS`] after which a loan continues normally.
const NON_TERMINAL_STEP_KIND_COUNT: usize = 15;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Step {
    pub(crate) kind: LoanStepKind,
    pub(crate) seed: u64,
    pub(crate) backdated_days: i64,
}

impl Step {
    pub(crate) fn of(kind: LoanStepKind, seed: u64) -> Self {
        Self { kind, seed, backdated_days: 0 }
    }

    pub(crate) fn random(rng: &mut Rng) -> Self {
        let kind = if rng.one_in(3) {
            LoanStepKind::Wait(rng.choose(&[1, 9, 17, 31, 45, 100]))
        } else if rng.one_in(4) {
            rng.choose(&STEP_KINDS[..BASIC_STEP_KIND_COUNT])
        } else {
            rng.choose(&STEP_KINDS[..NON_TERMINAL_STEP_KIND_COUNT])
        };
        Self { kind, seed: rng.next(), backdated_days: if rng.one_in(6) { rng.between(1, 40) } else { 0 } }
    }

    /// Returns the event for the loan's current state, or `None` if the step is not an event or does not
    /// apply.
    pub(crate) fn operation(&self, scenario: &LoanHarness, view: &LoanView) -> Option<Operation> {
        let rng = &mut Rng(self.seed);
        let on = scenario.today.plus_days(-self.backdated_days)?;
        let due: i128 =
            view.rows.iter().filter(|row| row.due_on <= on).map(|row| row.outstanding().total().get()).sum();
        let (payoff, percent) = (view.payoff.get(), i128::from(rng.between(5, 70)));
        let later = |rng: &mut Rng| on.plus_days(rng.between(1, 70)).unwrap().to_string();
        let kind = |kind| options(&[("kind", kind)]);
        let (op, amount, options): (_, _, ScriptOptions) = match self.kind {
            LoanStepKind::Wait(_)
            | LoanStepKind::WaitUntilDue
            | LoanStepKind::Reprice
            | LoanStepKind::RepriceOnAnyDate => return None,
            LoanStepKind::RepayDue => ("repay", Some(due), vec![]),
            LoanStepKind::RepayPart => ("repay", Some(due * percent / 100), vec![]),
            LoanStepKind::RepayAhead => ("repay", Some(due + (payoff - due) * percent / 100), vec![]),
            LoanStepKind::Prepay => ("prepay", Some(due + (payoff - due) * percent / 100), vec![]),
            LoanStepKind::Settle => ("prepay", Some(payoff), vec![]),
            LoanStepKind::Overpay => ("repay", Some(payoff + view.drawn.get() * percent / 1_000), vec![]),
            LoanStepKind::Refund => {
                ("refund", Some(view.overpaid.get() * rng.choose(&[40, 100]) / 100), vec![])
            }
            LoanStepKind::Recover => {
                ("recover", Some(view.given_up?.parts.total().get() * percent / 100), vec![])
            }
            LoanStepKind::Draw => ("disburse", Some(view.drawn.get() * percent / 100), vec![]),
            LoanStepKind::Charge => {
                ("charge", Some(percent * 100), vec![("kind", rng.choose(&["fee", "penalty"]).into())])
            }
            LoanStepKind::ChargeLater => {
                ("charge", Some(percent * 100), future_dated_charge_options(on, rng)?)
            }
            LoanStepKind::Waive => {
                ("waive", Some(view.outstanding.penalties.get() * percent / 100), kind("penalty"))
            }
            LoanStepKind::WaiveFee => {
                ("waive", Some(view.outstanding.fees.get() * percent / 100), kind("fee"))
            }
            LoanStepKind::Chargeback => ("chargeback", Some(view.paid.total().get() * percent / 100), vec![]),
            LoanStepKind::Reverse if scenario.event_count < 2 => return None,
            LoanStepKind::Reverse => {
                ("reverse", None, vec![("event_id", rng.between(2, scenario.event_count.into()).to_string())])
            }
            LoanStepKind::ChangeRate => {
                ("reschedule", None, vec![("rate", random_rate(rng, view).to_owned())])
            }
            LoanStepKind::ChangePeriods => {
                ("reschedule", None, vec![("periods", rng.choose(&[4, 7, 9, 14, 40]).to_string())])
            }
            LoanStepKind::MoveDueDate => {
                ("reschedule", None, random_due_date_move(view, on, (-10, 60), rng)?)
            }
            LoanStepKind::MoveToToday => ("reschedule", None, move_next_due_date_to(view, on)?),
            LoanStepKind::LongDeferral if rng.one_in(2) => {
                ("reschedule", None, random_due_date_move(view, on, (60, 1_100), rng)?)
            }
            LoanStepKind::LongDeferral => {
                let first_due_on = on.plus_days(rng.between(60, 1_100))?.to_string();
                ("reschedule", None, options(&[("first_due_on", &first_due_on), ("periods", "6")]))
            }
            LoanStepKind::Restructure => {
                let mut options =
                    vec![("first_due_on", later(rng)), ("periods", rng.choose(&[3, 6, 8, 40]).to_string())];
                options.extend(rng.one_in(3).then(|| ("rate", random_rate(rng, view).to_owned())));
                ("reschedule", None, options)
            }
            LoanStepKind::Reamortise => ("reschedule", None, vec![("reamortise", "yes".to_owned())]),
            LoanStepKind::ChargeOff => ("charge_off", None, vec![]),
            LoanStepKind::WriteOff => ("write_off", None, vec![]),
            LoanStepKind::Sell => ("sell", None, vec![("owner", "9".to_owned())]),
            LoanStepKind::SellAt => (
                "sell",
                None,
                vec![("owner", "9".to_owned()), ("price", (payoff * percent / 50 + 1).to_string())],
            ),
            LoanStepKind::WaiveInterest => random_debt_waiver("interest", view.overdue.interest.get(), rng),
            LoanStepKind::WaivePrincipal => {
                let parts = if rng.one_in(2) { view.overdue } else { view.outstanding };
                random_debt_waiver("principal", parts.principal.get(), rng)
            }
            LoanStepKind::Negotiate => ("settle", Some(payoff * percent / 70), vec![]),
        };
        amount.is_none_or(|amount| amount > 0).then_some(Operation { op, amount, effective_on: on, options })
    }
}

/// Moves one of the first two open instalments by a number of days within a range.
fn random_due_date_move(
    view: &LoanView,
    on: Day,
    (low, high): (i64, i64),
    rng: &mut Rng,
) -> Option<ScriptOptions> {
    let open = view.rows.iter().filter(|row| row.kind == RowKind::Instalment && !row.is_settled());
    let from = open.map(|row| row.due_on).nth(usize::from(rng.one_in(3)))?;
    let to = from.max(on).plus_days(rng.between(low, high))?;
    Some(vec![("from", from.to_string()), ("to", to.to_string())])
}

/// Moves the first instalment that is due after a day to that day.
fn move_next_due_date_to(view: &LoanView, on: Day) -> Option<ScriptOptions> {
    let next = view.rows.iter().find(|row| row.kind == RowKind::Instalment && row.due_on > on)?;
    Some(vec![("from", next.due_on.to_string()), ("to", on.to_string())])
}

fn future_dated_charge_options(on: Day, rng: &mut Rng) -> Option<ScriptOptions> {
    let due_on = on.plus_days(rng.between(1, 180))?.to_string();
    Some(options(&[("kind", rng.choose(&["fee", "penalty"])), ("due_on", &due_on)]))
}

/// Returns a waiver of all or part of an amount.
fn random_debt_waiver(kind: &str, owed: i128, rng: &mut Rng) -> (&'static str, Option<i128>, ScriptOptions) {
    ("waive_debt", Some(owed * rng.choose(&[10, 35, 80, 100]) / 100), options(&[("kind", kind)]))
}

/// Returns a rate that is usually, but not always, within the limits of the example products.
pub(crate) fn random_rate(rng: &mut Rng, view: &LoanView) -> &'static str {
    match view.rate.basis {
        RateBasis::Annual => rng.choose(&["2", "4", "4.5", "6", "8", "15", "30"]),
        RateBasis::Daily => rng.choose(&["0.02", "0.03", "0.05", "0.12"]),
    }
}

/// An example product's name, an amount, and the terms that the product leaves to the loan.
type ExampleProduct = (&'static str, i128, &'static [(&'static str, &'static str)]);

const EXAMPLE_PRODUCTS: [ExampleProduct; 8] = [
    ("consumer-loan", 10_000_000, &[("annual_rate", "12"), ("periods", "9")]),
    ("microloan", 1_000_000, &[("daily_rate", "0.04"), ("periods", "7")]),
    ("start-up", 9_000_000, &[("annual_rate", "5"), ("periods", "8")]),
    ("receivable", 100_000_000, &[("annual_rate", "9")]),
    ("home-renovation", 10_000_000, &[]),
    ("technology", 200_000_000, &[("annual_rate", "5")]),
    ("tuition", 3_000_000, &[]),
    ("overdue-receivable", 500_000, &[]),
];

fn options(pairs: &[(&'static str, &str)]) -> ScriptOptions {
    pairs.iter().map(|(key, value)| (*key, (*value).to_owned())).collect()
}

/// Returns an example product without automatic collection, so that only events repay the loan. Long
/// schedules are shortened, because each step recalculates them.
pub(crate) fn example(index: usize) -> LoanSetup {
    let (example, amount, terms) = EXAMPLE_PRODUCTS[index % EXAMPLE_PRODUCTS.len()];
    let mut product_overrides = options(&[("auto_debit", "no")]);
    if matches!(example, "home-renovation" | "technology") {
        product_overrides.push(("periods", "12".to_owned()));
    }
    LoanSetup {
        example_product: example,
        product_overrides,
        loan_terms: options(terms),
        amount,
        starts_on: Day::parse("2026-01-15").unwrap(),
    }
}

/// Returns an example product, or one of the first three with random terms.
pub(crate) fn random_setup(rng: &mut Rng) -> LoanSetup {
    let is_unchanged = rng.one_in(3);
    let mut setup = example(usize::try_from(rng.between(0, if is_unchanged { 7 } else { 2 })).unwrap());
    setup.starts_on = setup.starts_on.plus_days(rng.between(0, 364)).unwrap();
    setup.amount += i128::from(rng.between(0, 99_999));
    if is_unchanged {
        return setup;
    }
    let (accrual, day_count) =
        rng.choose(&[("daily", "act/365"), ("daily", "act/360"), ("per_period", "30/360")]);
    let can_follow_balance = setup.example_product != "consumer-loan";
    setup.product_overrides = options(&[
        ("auto_debit", rng.choose(&["no", "no", "yes"])),
        ("amortisation", rng.choose(&["equal_instalment", "equal_principal", "interest_only"])),
        ("interest", rng.choose(&["declining", "declining", "declining", "declining", "flat"])),
        ("interest_accrual", accrual),
        ("day_count", day_count),
        ("interest_on", if can_follow_balance && rng.one_in(3) { "balance" } else { "schedule" }),
        ("prepayment", rng.choose(&["keep_instalments", "shorten_term", "smaller_instalments"])),
        ("in_advance", rng.choose(&["next_instalments", "next_instalments", "last_instalments", "spread"])),
        ("settlement_day_bears_interest", rng.choose(&["no", "no", "yes"])),
        ("penalty_multiple", rng.choose(&["0", "1", "1.5"])),
    ]);
    if rng.one_in(4) {
        let roll = rng.choose(&["following", "modified_following", "preceding"]);
        setup
            .product_overrides
            .extend(options(&[("holidays.roll", roll), ("holidays.weekend", "saturday,sunday")]));
        if accrual == "daily" && rng.one_in(2) {
            setup
                .product_overrides
                .extend(options(&[("period.unit", "day"), ("period.every", rng.choose(&["1", "2"]))]));
        }
    }
    setup
}
