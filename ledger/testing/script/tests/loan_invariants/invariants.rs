//! The loan invariants of `docs/loans.md`, as functions of what a client can observe before and after a
//! step. None of them calls the code that calculates a loan.

use super::advance::{interest_saved_by_prepayment, rate_changes};
use super::fees::current_instalment_fee;
use super::grace::{
    interest_free_until, may_be_interest_free, may_bill_deferred_interest, may_defer_interest,
};
use super::scenario::{ObservedLoanState, Operation};
use fen_book::Behaviour;
use fen_book::loan::contract::{InterestOn, SettlementDay};
use fen_book::loan::control::Role;
use fen_book::loan::event::{Event, EventKind};
use fen_book::loan::money::Money;
use fen_book::loan::product::Product;
use fen_book::loan::row::{RowKind, ScheduleRow};
use fen_book::loan::status::LoanStatus;
use fen_book::loan::view::{LoanState, LoanView};
use fen_terms::{Accrual, Amortisation, Day, DayCount, InterestMethod, Percent, PeriodUnit, Rate, RateBasis};

/// The tolerance for amounts that are rounded in different places, in minor units.
pub(crate) const ROUNDING_TOLERANCE: i128 = 3;

/// One step and the state around it.
pub(crate) struct LoanTransition<'a> {
    pub(crate) product: &'a Product,
    pub(crate) before: &'a ObservedLoanState,
    pub(crate) after: &'a ObservedLoanState,
    /// The accepted event, or `None` for a day-end.
    pub(crate) operation: Option<&'a Operation>,
    /// The latest effective date of the events accepted before this step.
    pub(crate) latest_event_on: Day,
    /// Whether the loan was fully repaid at some earlier date.
    pub(crate) was_settled: bool,
}

pub(crate) type InvariantResult = Result<(), String>;

macro_rules! require {
    ($condition:expr, $($message:tt)+) => {
        let holds: bool = $condition;
        if !holds {
            return Err(format!($($message)+));
        }
    };
}

/// An invariant with its name.
pub(crate) type Invariant = (&'static str, fn(&LoanTransition<'_>) -> InvariantResult);

/// The invariants that relate two states. L8 is checked at disbursement, and the recovery of L7 at the end.
pub(crate) const INVARIANTS: [Invariant; 15] = [
    ("L1", views_agree_with_ledger),
    ("L1", settled_loan_stays_settled),
    ("L2", billed_instalments_are_unchanged),
    ("L2", rescheduling_keeps_funder_balances),
    ("L3", past_interest_is_charged_once),
    ("L3", future_interest_is_charged_once),
    ("L3", flat_draw_interest_is_bounded),
    ("L3", flat_interest_follows_the_rate),
    ("L4", no_unearned_income_is_booked),
    ("L4", interest_income_is_not_negative),
    ("L5", only_repayment_improves_risk_class),
    ("L5", concession_starts_observation_period),
    ("L6", terms_stay_within_product_limits),
    ("L6", maturity_stays_within_product_limit),
    ("L7", write_off_equals_amount_owed),
];

impl LoanTransition<'_> {
    /// Returns whether the step is one of these events, effective today.
    pub(crate) fn is_one_of_events_today(&self, ops: &[&str]) -> bool {
        self.operation
            .is_some_and(|event| ops.contains(&event.op) && event.effective_on == self.after.view.as_of)
    }

    /// Returns whether a day-end repriced days that were already closed.
    pub(crate) fn changes_rate_retroactively(&self) -> bool {
        let is_new = |event: &&Event| self.before.loan.events.iter().all(|known| known.id != event.id);
        let mut new = self.after.loan.events.iter().filter(is_new);
        new.any(|event| {
            matches!(event.kind, EventKind::ChangeRate { .. }) && event.effective_on < self.before.view.as_of
        })
    }

    /// Returns whether the step sets only a new rate today, on a loan that is not older than behaviour version 6.
    fn sets_only_rate(&self) -> bool {
        self.after.loan.contract.behaviour >= Behaviour::V6
            && self.is_one_of_events_today(&["reschedule"])
            && self.operation.is_some_and(|event| event.options.len() == 1 && event.option("rate").is_some())
    }

    fn has_flat_interest(&self) -> bool {
        self.product.terms.interest == Some(InterestMethod::Flat)
    }

    /// Returns an upper bound on the interest that a settlement charges for the settlement day itself, or for the whole
    /// period if the product charges that.
    pub(crate) fn settlement_day_interest_max(&self) -> i128 {
        if self.product.settlement_day == SettlementDay::BearsToNextDueDay {
            return period_interest_max(&self.before.view).max(period_interest_max(&self.after.view));
        }
        let is_charged = self.product.settlement_day == SettlementDay::BearsInterest;
        // A documented limitation: deferred flat interest of an older loan accrues in the period that bills it.
        let contract = &self.after.loan.contract;
        let is_older_flat = self.has_flat_interest() && contract.behaviour < Behaviour::V6;
        let periods = 1 + if is_older_flat { i32::from(contract.terms.grace.interest) } else { 0 };
        let of = |view: &LoanView| {
            // Principal that was paid in advance still accrues if interest follows the schedule.
            let future = view.rows.iter().filter(|row| row.due_on > view.as_of);
            let scheduled = view.outstanding.principal + future.map(|row| row.paid.principal).sum();
            let bound =
                interest(view, if self.has_flat_interest() { view.drawn } else { scheduled }, 2 * periods);
            // Holidays can shorten the period that bills the deferred interest to a few days.
            let billing =
                view.rows.iter().find(|row| row.kind == RowKind::Instalment && row.due_on > view.as_of);
            let per_day = |row: &ScheduleRow| {
                row.due.interest.get() / i128::from(row.from.days_until(row.due_on).max(1))
            };
            bound.max(billing.filter(|_| periods > 1).map_or(0, per_day))
        };
        if is_charged { of(&self.before.view).max(of(&self.after.view)) } else { 0 }
    }
}

/// Returns an upper bound on the interest of the current period.
fn period_interest_max(view: &LoanView) -> i128 {
    let current = view.rows.iter().find(|row| row.kind == RowKind::Instalment && row.due_on > view.as_of);
    let of = |row: &ScheduleRow| {
        interest(view, view.drawn, row.from.days_until(row.due_on) + 3).max(row.due.interest.get())
    };
    current.map_or(0, of)
}

/// Returns the simple interest on an amount at the loan's rate, with 360 days in a year.
fn interest(view: &LoanView, amount: Money, days: i32) -> i128 {
    simple_interest_at_rate(view.rate, amount, days)
}

fn simple_interest_at_rate(rate: Rate, amount: Money, days: i32) -> i128 {
    let year = if rate.basis == RateBasis::Daily { 1 } else { 360 };
    let (numerator, denominator) = (rate.percent.numerator(), rate.percent.denominator());
    amount.get() * i128::from(days) * i128::from(numerator) / (i128::from(denominator) * 100 * year)
}

pub(crate) fn bank_share_after_funders(product: &Product, amount: Money) -> i128 {
    let of = |share: Percent| {
        amount.get() * i128::from(share.numerator()) / (i128::from(share.denominator()) * 100)
    };
    amount.get() - product.funders.iter().map(|funder| of(funder.share)).sum::<i128>()
}

pub(crate) fn is_paid_ahead(view: &LoanView) -> bool {
    view.rows.iter().any(|row| row.due_on > view.as_of && row.paid.total().is_positive())
}

pub(crate) fn interest_and_penalty_income(state: &ObservedLoanState) -> i128 {
    -(state.control_balances[Role::InterestIncome] + state.control_balances[Role::PenaltyIncome]).get()
}

fn views_agree_with_ledger(step: &LoanTransition<'_>) -> InvariantResult {
    let ObservedLoanState { view, control_balances: ledger, portfolio, .. } = step.after;
    require!(ledger[Role::Overpaid] == -view.overpaid, "the overpayment differs from the ledger");
    for row in &view.rows {
        let open = row.outstanding();
        let lowest = open.principal.min(open.interest).min(open.fees).min(open.penalties);
        require!(lowest >= Money::ZERO, "the row due on {} is overpaid: {open:?}", row.due_on);
    }
    let is_owed = view.outstanding.principal.is_positive();
    let is_repayment = step.is_one_of_events_today(&["repay", "prepay"]);
    require!(
        !is_repayment || !is_owed || view.overpaid <= step.before.view.overpaid,
        "overpaid, but principal is owed"
    );
    if view.given_up.is_some() || view.owner.is_some() {
        require!(ledger[Role::Principal].is_zero(), "a derecognised loan has principal in the ledger");
        return Ok(());
    }
    let (owed, principal) = (view.owed_today, ledger[Role::Principal].get());
    require!(
        principal == bank_share_after_funders(step.product, owed.principal),
        "principal: {owed:?}, ledger {principal}"
    );
    require!(portfolio.open.principal == owed.principal, "the portfolio has {:?}", portfolio.open);
    require!(ledger[Role::PenaltyReceivable] == owed.penalties, "penalties: {owed:?}, {ledger:?}");
    let fees = owed.fees - current_instalment_fee(view);
    require!(ledger[Role::FeeReceivable] == fees, "fees: {owed:?}, {ledger:?}");
    require!(portfolio.open.provision == -ledger[Role::Provision], "the portfolio has {:?}", portfolio.open);
    if view.standing.is_non_accrual {
        let accrued = ledger[Role::InterestAccrued];
        require!(accrued.is_zero() || !is_owed, "{accrued:?} is accrued in non-accrual");
    } else {
        let booked = (ledger[Role::InterestReceivable] + ledger[Role::InterestAccrued]).get();
        let shown = bank_share_after_funders(step.product, owed.interest - view.interest_paid_in_advance());
        let tolerance = ROUNDING_TOLERANCE + step.settlement_day_interest_max();
        // The ledger follows the scheduled principal, while a settlement follows the actual one.
        let saving = bank_share_after_funders(step.product, interest_saved_by_prepayment(step.after));
        // The saving can be zero: a bullet loan's interest may be a fixed amount instead of accruing daily, and
        // principal that a settlement has repaid accrues nothing.
        let is_settled = step.was_settled || view.outstanding.principal.is_zero();
        let may_save_less = is_settled || step.product.terms.amortisation == Some(Amortisation::Bullet);
        let is_free = interest_free_until(step.after) > Some(view.as_of);
        let saving_min = if may_save_less || is_free { 0 } else { saving };
        // The ledger accrues the subsidy too.
        let excess_max = saving + unbilled_subsidy_max(view);
        let is_equal = (saving_min - tolerance..=excess_max + tolerance).contains(&(booked - shown));
        require!(is_equal, "interest: shown {shown}, ledger {booked}, saved by advance payments {saving}");
    }
    Ok(())
}

/// Returns the subsidy of the future rows, up to the first instalment that bills interest.
fn unbilled_subsidy_max(view: &LoanView) -> i128 {
    let future = || view.rows.iter().filter(|row| row.due_on > view.as_of);
    let billing = future().find(|row| row.kind == RowKind::Instalment && row.due.interest.is_positive());
    let is_started =
        |row: &&ScheduleRow| row.kind == RowKind::Arrears || Some(row.key) == billing.map(|row| row.key);
    future().filter(is_started).map(|row| row.subsidised.get()).sum()
}

fn settled_loan_stays_settled(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    let is_harmless =
        step.operation.is_none() || step.is_one_of_events_today(&["repay", "prepay", "reschedule", "waive"]);
    if is_harmless && matches!(before.state, LoanState::Closed | LoanState::Overpaid) {
        require!(after.outstanding == before.outstanding, "a settled loan owes {:?}", after.outstanding);
    }
    if after.outstanding.total().is_zero() {
        let owed = after.owed_today;
        require!(
            after.payoff.is_zero() && owed.total().is_zero(),
            "a settled loan shows {owed:?} as owed today"
        );
    }
    Ok(())
}

fn billed_instalments_are_unchanged(step: &LoanTransition<'_>) -> InvariantResult {
    let Some(event) = step.operation else { return Ok(()) };
    // Backdating before another event replays that event, which may have had the purpose of moving arrears.
    if event.op == "reverse" || event.effective_on < step.latest_event_on {
        return Ok(());
    }
    let moves_arrears = event.option("first_due_on").is_some()
        || event.option("reamortise").is_some()
        || event.option("from").is_some_and(|from| Day::parse(from) < Some(event.effective_on));
    let billed = |view: &LoanView| -> Vec<(Day, Money, Money, Money)> {
        let rows = view.rows.iter().filter(|row| row.due_on < event.effective_on);
        let amounts = |row: &ScheduleRow| (row.due_on, row.due.principal, row.due.interest, row.subsidised);
        rows.filter(|row| row.kind != RowKind::Extra).map(amounts).collect()
    };
    let (before, after) = (billed(&step.before.view), billed(&step.after.view));
    let subsidy = |rows: &[(Day, Money, Money, Money)]| rows.iter().map(|row| row.3).sum::<Money>();
    require!(subsidy(&before) == subsidy(&after), "the billed subsidy changed: {before:?} to {after:?}");
    require!(moves_arrears || before == after, "billed rows changed: {before:?} to {after:?}");
    if step.is_one_of_events_today(&["reschedule"]) {
        let days = [step.before, step.after].map(|state| state.view.standing.days_past_due);
        require!(days[1] <= days[0], "days past due rose: {days:?}");
    }
    Ok(())
}

/// A rescheduling changes a funder's balance only by reallocating an advance payment or by billing a subsidy.
fn rescheduling_keeps_funder_balances(step: &LoanTransition<'_>) -> InvariantResult {
    let received =
        |state: &ObservedLoanState| (state.view.paid, state.control_balances[Role::SubsidyReceivable]);
    if step.is_one_of_events_today(&["reschedule"]) && received(step.before) == received(step.after) {
        for role in (0..step.product.funders.len()).filter_map(Role::funder) {
            let (was, is) = (step.before.control_balances[role], step.after.control_balances[role]);
            require!(was == is, "the balance of {role:?} changed from {was:?} to {is:?}");
        }
    }
    Ok(())
}

/// A rescheduling does not change what the days so far have cost, and closing days adds their interest once.
fn past_interest_is_charged_once(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    // A change of term recalculates flat interest for the whole current period.
    if (step.has_flat_interest() && !step.sets_only_rate()) || before.given_up.is_some() {
        return Ok(());
    }
    // Fees have their own invariants.
    let debt = |view: &LoanView| view.payoff - view.overpaid - view.owed_today.fees - view.paid.fees;
    let change = (debt(after) - debt(before)).get();
    // A documented limitation: once a bullet loan accrues daily, a settlement follows the actual principal.
    let is_prepaid_bullet =
        step.product.terms.amortisation == Some(Amortisation::Bullet) && is_paid_ahead(before);
    let charges_period = step.product.settlement_day == SettlementDay::BearsToNextDueDay;
    if step.is_one_of_events_today(&["reschedule"]) && is_prepaid_bullet && !charges_period {
        require!(change <= ROUNDING_TOLERANCE, "the settlement amount rose by {change}");
    } else if step.is_one_of_events_today(&["reschedule"]) {
        let is_by_period = step.product.terms.accrual == Some(Accrual::PerPeriod);
        let proration = if is_by_period { month_length_interest_tolerance(before, after) } else { 0 };
        let tolerance = ROUNDING_TOLERANCE + step.settlement_day_interest_max() + proration;
        require!(change.abs() <= tolerance, "the settlement amount changed by {change}");
    } else if step.operation.is_none()
        && !is_paid_ahead(before)
        && before.overpaid.is_zero()
        && !step.changes_rate_retroactively()
    {
        let cost = change + (after.paid.total() - before.paid.total()).get();
        let days = before.as_of.days_until(after.as_of);
        // The day-ends may have repriced the loan, more than once.
        let changes = rate_changes(step.after)
            .into_iter()
            .filter(|(event, _)| !step.before.loan.events.contains(event));
        let rates: Vec<Rate> =
            changes.map(|(_, percent)| Rate { percent, ..after.rate }).chain([before.rate]).collect();
        let at_each_rate =
            |amount, days| rates.iter().map(move |rate| simple_interest_at_rate(*rate, amount, days));
        let cost_max = at_each_rate(before.outstanding.principal, days).max().unwrap()
            * daily_cost_percent_max(step.product)
            / 100;
        let in_time = after.rows.iter().filter(|row| row.due_on >= after.as_of);
        let in_time = in_time.map(|row| row.outstanding().principal).sum();
        let borrower_percent = if step.product.subsidy.is_some() { 42 } else { 85 };
        let charged_days =
            interest_free_until(step.after).map_or(days, |end| end.days_until(after.as_of).clamp(0, days));
        let cost_min = at_each_rate(in_time, charged_days).min().unwrap() * borrower_percent / 100;
        let tolerance = ROUNDING_TOLERANCE * i128::from(days) + step.settlement_day_interest_max();
        // The penalty of each overdue row is rounded separately.
        let overdue = after.rows.iter().filter(|row| row.due_on < after.as_of && !row.is_settled());
        let penalty_rounding: i128 = overdue.map(|_| 1).sum();
        let is_within = (cost_min - tolerance..=cost_max + tolerance.max(penalty_rounding)).contains(&cost);
        require!(is_within, "{days} days cost {cost}, not {cost_min} to {cost_max}");
    }
    Ok(())
}

/// Returns the highest cost of a day, in percent of the simple interest at 360 days a year.
fn daily_cost_percent_max(product: &Product) -> i128 {
    let is_actual = matches!(product.terms.day_count, Some(DayCount::Actual360 | DayCount::Actual365));
    if product.terms.accrual != Some(Accrual::Daily) || !is_actual {
        // No product charges more than 1.5 times the rate, and a month can be shorter than 30 days.
        return 170;
    }
    let percent =
        |multiple: Percent| i128::from(multiple.numerator()) * 100 / i128::from(multiple.denominator());
    product.penalty_multiple.map_or(100, percent).max(100) + 1
}

/// Returns the most by which prorating the current period can change the interest of its past days. A month's interest
/// is spread over 28 to 31 days, or over the days of a whole period whose dates a holiday has moved.
fn month_length_interest_tolerance(before: &LoanView, after: &LoanView) -> i128 {
    let days_per_month = |view: &LoanView| {
        let row = view.rows.iter().find(|row| row.kind == RowKind::Instalment && row.due_on > view.as_of)?;
        let span = row.span?;
        let months = span.charged.filter(|period| period.unit == PeriodUnit::Month)?.every;
        Some(i128::from(span.from.days_until(span.due)) / i128::from(months))
    };
    let lengths = || [before, after].into_iter().filter_map(days_per_month);
    let (shortest, longest) = (lengths().fold(28, Ord::min), lengths().fold(31, Ord::max));
    let accrued = before.accrued.max(after.accrued) + interest_paid_on_open_periods(before, after);
    accrued.get() * (longest - shortest) / shortest
}

/// Returns the interest that was paid on future rows, including one that was due today and has been deferred.
fn interest_paid_on_open_periods(before: &LoanView, after: &LoanView) -> Money {
    let is_deferred = |key| after.rows.iter().any(|row| row.key == key && row.due_on > after.as_of);
    let open = before.rows.iter().filter(|row| row.due_on > before.as_of || is_deferred(row.key));
    open.map(|row| row.paid.interest).sum()
}

/// Every future instalment charges the current rate on the scheduled principal for its own days, whether or
/// not it was paid in advance.
fn future_interest_is_charged_once(step: &LoanTransition<'_>) -> InvariantResult {
    let view = &step.after.view;
    let is_scheduled = step.product.interest_on == InterestOn::Schedule && !step.has_flat_interest();
    if !is_scheduled || view.state != LoanState::Active || !step.is_one_of_events_today(&["reschedule"]) {
        return Ok(());
    }
    let rows = || view.rows.iter().filter(|row| row.kind == RowKind::Instalment && row.due_on > view.as_of);
    // An early settlement ends the interest on the principal that it paid, so only the rest must accrue.
    let accruing = |row: &ScheduleRow| {
        row.principal_scheduled()
            - if step.was_settled { row.principal_scheduled_paid() } else { Money::ZERO }
    };
    let mut balance: Money = rows().map(ScheduleRow::principal_scheduled).sum();
    let mut balance_min: Money = rows().map(accruing).sum();
    // The bounds of an instalment that defers its interest pass to the next one.
    let (mut charged_min, mut charged_max) = (0, 0);
    for row in rows() {
        let days = row.from.max(view.as_of).days_until(row.due_on);
        let charged = row.due.interest.get();
        // Months have 28 to 31 days, and a holiday moves a due date without changing a whole period.
        let slack =
            if step.product.holidays.is_some() { interest(view, balance, 4) } else { 0 } + ROUNDING_TOLERANCE;
        if !may_be_interest_free(step.after, row) {
            charged_min += interest(view, balance_min, days) * 90 / 100 - slack;
        }
        charged_max += interest(view, balance, days) * 110 / 100 + slack;
        // A waiver whose own day accrues leaves the interest up to today in an instalment that starts tomorrow.
        let starts_tomorrow = view.as_of.plus_days(1) == Some(row.from);
        let earlier_days =
            if starts_tomorrow { row.interest_settled.clamp_to_non_negative().get() } else { 0 };
        let is_deferred = charged == 0 && may_defer_interest(step.after, row);
        if !is_deferred || rows().next_back() == Some(row) {
            let is_started = row.from <= view.as_of || may_bill_deferred_interest(step.after, row);
            let is_within = charged >= charged_min && (is_started || charged - earlier_days <= charged_max);
            require!(is_within, "{}: {charged}, not {charged_min} to {charged_max}", row.due_on);
            (charged_min, charged_max) = (0, 0);
        }
        balance -= row.principal_scheduled();
        balance_min -= accruing(row);
    }
    Ok(())
}

/// Returns five days' interest at the highest rate of the current period, by which prorating it can change its cost.
fn proration_interest_max(state: &ObservedLoanState) -> i128 {
    let view = &state.view;
    let current = view.rows.iter().find(|row| row.kind == RowKind::Instalment && row.due_on >= view.as_of);
    let start = current.map_or(view.as_of, |row| row.from);
    let (earlier, later): (Vec<_>, Vec<_>) =
        rate_changes(state).into_iter().partition(|(event, _)| event.effective_on <= start);
    let first = earlier.last().map_or(state.loan.contract.terms.rate.percent, |(_, percent)| *percent);
    let percents = later.into_iter().map(|(_, percent)| percent).chain([first]);
    percents
        .map(|percent| simple_interest_at_rate(Rate { percent, ..view.rate }, view.drawn, 5))
        .max()
        .unwrap()
}

/// A further draw on a flat loan adds about the interest of the days until the last due date.
fn flat_draw_interest_is_bounded(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    let is_current = step.after.loan.contract.behaviour >= fen_book::Behaviour::V6;
    if !step.has_flat_interest()
        || !is_current
        || step.was_settled
        || !step.is_one_of_events_today(&["disburse"])
    {
        return Ok(());
    }
    let total = |view: &LoanView| view.rows.iter().map(|row| row.due.interest).sum::<Money>().get();
    let days = after.rows.iter().map(|row| after.as_of.days_until(row.due_on)).max().unwrap_or(0);
    // Months differ in length, and holidays move a due date without changing the interest of its period.
    let added_max = interest(after, after.drawn - before.drawn, days + days / 30 + 12);
    let added = total(after) - total(before);
    require!(added <= added_max, "the draw added {added} of interest for {days} days");
    Ok(())
}

/// A lower rate does not raise flat interest, and a higher one raises it at most in proportion.
fn flat_interest_follows_the_rate(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    if !step.has_flat_interest() || !step.sets_only_rate() {
        return Ok(());
    }
    let future = |view: &LoanView| -> i128 {
        view.rows.iter().filter(|row| row.due_on > view.as_of).map(|row| row.due.interest.get()).sum()
    };
    let [old, new] = [before, after].map(|view| interest(view, before.drawn, 360));
    let rounding = ROUNDING_TOLERANCE * i128::try_from(before.rows.len()).unwrap();
    // Months differ in length, and holidays move a due date without changing the interest of its period.
    let was_max = future(before) + rounding + interest(before, before.drawn, 12);
    let (was, is) = (future(before), future(after));
    require!(is * old <= was_max * old.max(new), "the new rate changed flat interest from {was} to {is}");
    Ok(())
}

fn no_unearned_income_is_booked(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (step.before, step.after);
    // Unearned fees are in suspense too, and have their own check.
    let suspense = |state: &ObservedLoanState| {
        state.control_balances[Role::Suspense] + state.pricing.unearned_fee.unwrap_or_default()
    };
    let released = (suspense(after) - suspense(before)).get();
    // A rescheduling can allocate more of an advance payment to interest or penalties, which are then paid.
    let paid = after.view.paid - before.view.paid;
    // Money that moves from the interest of future instalments to that of arrears leaves the total unchanged.
    let arrears_paid = arrears_interest_paid(&after.view) - arrears_interest_paid(&before.view);
    let newly_paid = (paid.interest.max(arrears_paid).clamp_to_non_negative()
        + paid.penalties.clamp_to_non_negative())
    .get();
    // An instalment that is moved to today bills its subsidy, which the borrower does not owe.
    let is_moved_to_today =
        step.operation.and_then(|event| Day::parse(event.option("to")?)) == Some(after.view.as_of);
    let subsidy =
        after.control_balances[Role::SubsidyReceivable] - before.control_balances[Role::SubsidyReceivable];
    let newly_billed = if is_moved_to_today { subsidy.clamp_to_non_negative().get() } else { 0 };
    let gain =
        interest_and_penalty_income(after) - interest_and_penalty_income(before) - newly_paid - newly_billed;
    if step.is_one_of_events_today(&["repay", "prepay"]) && before.view.given_up.is_none() {
        // Only billed interest is in suspense. A settlement pays it partly with the interest that it refunds
        // on future instalments, so the total paid is no measure of it.
        let paid_on = |view: &LoanView| -> Money {
            let billed =
                view.rows.iter().filter(|row| row.due_on <= view.as_of || row.kind == RowKind::Arrears);
            billed.map(|row| row.paid.interest).sum::<Money>() + view.paid.penalties + view.paid.fees
        };
        let paid = (paid_on(&after.view) - paid_on(&before.view)).get();
        require!(released <= paid + ROUNDING_TOLERANCE, "{released} left suspense, but {paid} was paid");
    } else if step.is_one_of_events_today(&[
        "reschedule",
        "write_off",
        "charge_off",
        "waive",
        "waive_debt",
        "disburse",
    ]) && before.view.overpaid.is_zero()
    {
        // Only a loan that accrues can gain: from proration, the settlement day, or rounding.
        let allowed = if before.view.standing.is_non_accrual {
            0
        } else {
            let accrued = proration_interest_max(before);
            ROUNDING_TOLERANCE
                + step.settlement_day_interest_max()
                + if step.is_one_of_events_today(&["reschedule"]) { accrued } else { 0 }
        };
        let is_exempt = step.has_flat_interest()
            && step.is_one_of_events_today(&["reschedule"])
            && !step.sets_only_rate()
            && !before.view.standing.is_non_accrual;
        require!(is_exempt || gain <= allowed, "income rose by {gain} without a payment");
    }
    Ok(())
}

/// Whatever happens to a loan, its total interest income is at least zero.
fn interest_income_is_not_negative(step: &LoanTransition<'_>) -> InvariantResult {
    let interest_and_penalty_income = -step.after.control_balances[Role::InterestIncome].get();
    require!(
        interest_and_penalty_income >= -ROUNDING_TOLERANCE,
        "the total interest income is {interest_and_penalty_income}"
    );
    Ok(())
}

/// Returns the interest that was paid on rescheduled arrears.
fn arrears_interest_paid(view: &LoanView) -> Money {
    view.rows.iter().filter(|row| row.kind == RowKind::Arrears).map(|row| row.paid.interest).sum()
}

fn only_repayment_improves_risk_class(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    if step.is_one_of_events_today(&["reschedule", "disburse", "waive", "waive_debt"])
        && after.outstanding.principal.is_positive()
        && before.outstanding.principal.is_positive()
    {
        let is_no_better =
            after.standing.class >= before.standing.class && after.standing.stage >= before.standing.stage;
        require!(is_no_better, "{:?} became {:?}", before.standing, after.standing);
    }
    if step.is_one_of_events_today(&["disburse"]) {
        require!(!before.standing.is_non_accrual, "a non-accrual loan took a draw");
        let is_overdue = before.overdue.principal.is_positive();
        require!(
            !is_overdue || after.watched_until.is_some(),
            "a draw by an overdue borrower is not watched"
        );
    }
    Ok(())
}

fn concession_starts_observation_period(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    let is_eased = is_percent_greater(before.rate.percent, after.rate.percent)
        || last_due_date(after) > last_due_date(before)
        || after.standing.days_past_due < before.standing.days_past_due;
    let is_concession = step.is_one_of_events_today(&["waive_debt"])
        || (is_eased && step.is_one_of_events_today(&["reschedule", "waive"]));
    if is_concession && before.standing.days_past_due > 0 && after.outstanding.principal.is_positive() {
        require!(after.watched_until.is_some(), "a concession to an overdue borrower is not watched");
    }
    Ok(())
}

fn last_due_date(view: &LoanView) -> Option<Day> {
    view.rows.iter().filter(|row| row.kind == RowKind::Instalment).map(|row| row.due_on).max()
}

fn is_percent_greater(one: Percent, other: Percent) -> bool {
    u128::from(one.numerator()) * u128::from(other.denominator())
        > u128::from(other.numerator()) * u128::from(one.denominator())
}

fn terms_stay_within_product_limits(step: &LoanTransition<'_>) -> InvariantResult {
    let (view, product) = (&step.after.view, step.product);
    let rate = view.rate.percent;
    let is_outside = product.rate.max.is_some_and(|max| is_percent_greater(rate, max))
        || product.rate.min.is_some_and(|min| is_percent_greater(min, rate));
    require!(!is_outside, "the rate is {rate}");
    let left =
        view.rows.iter().filter(|row| row.kind == RowKind::Instalment && row.due_on > view.as_of).count();
    let is_bullet = product.terms.amortisation == Some(Amortisation::Bullet);
    require!(
        is_bullet || product.periods.max.is_none_or(|max| left <= usize::from(max)),
        "{left} instalments"
    );
    let sets_term = step.operation.is_some_and(|event| event.option("periods").is_some());
    if sets_term && !is_bullet && step.is_one_of_events_today(&["reschedule"]) {
        let total = view.rows.iter().filter(|row| row.kind == RowKind::Instalment).count();
        require!(product.periods.min.is_none_or(|min| total >= usize::from(min)), "{total} instalments");
    }
    Ok(())
}

/// A rescheduling that defers the last due date leaves at most the product's longest term and one broken period.
fn maturity_stays_within_product_limit(step: &LoanTransition<'_>) -> InvariantResult {
    let (Some(periods_max), Some(period)) = (step.product.periods.max, step.product.terms.period) else {
        return Ok(());
    };
    let names_date =
        step.operation.is_some_and(|event| event.option("to").or(event.option("first_due_on")).is_some());
    let [before, after] = [step.before, step.after].map(|state| last_due_date(&state.view));
    if !step.is_one_of_events_today(&["reschedule"]) || !names_date || after <= before {
        return Ok(());
    }
    let today = step.after.view.as_of;
    let limit = today.plus_periods(period, u32::from(periods_max) + 1).unwrap();
    // Each day off can delay the later due dates by one day.
    let is_day_off =
        |day: &Day| step.product.holidays.as_ref().is_some_and(|table| !table.is_business_day(*day));
    let days =
        std::iter::successors(Some(today), |day| day.plus_days(1)).take_while(|day| Some(*day) <= after);
    let days_off = i64::try_from(days.filter(is_day_off).count()).unwrap();
    require!(after < limit.plus_days(days_off), "the loan ends on {after:?}, not before {limit}");
    Ok(())
}

fn write_off_equals_amount_owed(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    if step.is_one_of_events_today(&["write_off"]) && before.given_up.is_none() {
        let (taken, owed) = (
            after.given_up.map(|loss| loss.parts.total()),
            (before.payoff + before.overpaid).min(before.outstanding.total()),
        );
        let is_equal =
            taken.is_some_and(|taken| (taken - owed).get().abs() <= step.settlement_day_interest_max());
        require!(is_equal, "{taken:?} written off, {owed:?} owed");
        let shown: Money = after.rows.iter().map(|row| row.written_off.total()).sum();
        require!(Some(shown) <= taken, "the schedule shows {shown:?} as written off, not {taken:?}");
    }
    Ok(())
}

/// Checks the statuses of recovering everything that was written off, and then one minor unit more.
pub(crate) fn write_off_is_fully_recoverable(statuses: [LoanStatus; 2]) -> InvariantResult {
    require!(statuses == [LoanStatus::Created, LoanStatus::ExceedsWrittenOff], "recoveries: {statuses:?}");
    Ok(())
}
