//! A loan's position in its product's control accounts as of a date, derived from its state.
//!
//! Interest is recognised when its row falls due or when it is paid earlier, and charges when they are levied.
//! In non-accrual, the unpaid part of both is held in suspense instead of income (`suspense.rs`). After a
//! charge-off or write-off nothing further is recognised, and any receipts are recoveries.

use crate::accrual;
use crate::classes::{Class, ProbationPolicy};
use crate::control::{Position, Role};
use crate::legacy::share_with_funders_before_v5;
use crate::lifecycle::recognition::{
    RecognisedInterest, fees_deferred, income_earned_until, subsidy_billed_until,
};
use crate::lifecycle::{ChargedOff, LoanLifecycle};
use crate::money::{Money, Parts};
use crate::product::Product;
use crate::row::{RowKind, ScheduleRow};
use crate::share;
use fen_terms::{Day, Percent};

/// The credit classification of a loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Classification {
    /// Days past due of the oldest unpaid row.
    pub days_past_due: u32,
    /// The class.
    pub class: Class,
    /// The stage, 1 to 3.
    pub stage: u8,
    /// Whether the loan is in non-accrual, so that its interest is not income until paid.
    pub is_non_accrual: bool,
}

/// Classifies a loan as of a date.
pub fn classify(state: &LoanLifecycle<'_>, product: &Product, as_of: Day) -> Classification {
    let days = state.days_past_due(as_of);
    let (class, stage) = (product.classes.class(days), product.classes.stage(days));
    let (floor_class, floor_stage) = best_class_and_stage_in_probation(state, product, as_of);
    Classification {
        days_past_due: days,
        class: class.max(floor_class),
        stage: stage.max(floor_stage),
        is_non_accrual: product.classes.is_non_accrual(state.days_past_due_for_non_accrual(as_of)),
    }
}

/// Returns the best class and stage that a loan may have. While it is on watch, it can be no better than the
/// product allows or than it was before.
fn best_class_and_stage_in_probation(
    state: &LoanLifecycle<'_>,
    product: &Product,
    as_of: Day,
) -> (Class, u8) {
    let is_watched = watch_period_end(state, product).is_some_and(|end| as_of < end);
    let Some(watched) = state.watched.filter(|_| is_watched) else { return (Class::Normal, 1) };
    let ProbationPolicy { class, stage, .. } = product.watch.unwrap_or_default();
    let (classes, days) = (&product.classes, watched.days_past_due);
    (class.max(classes.class(days)), stage.max(classes.stage(days)))
}

/// Returns the first day after a loan's watch period, provided that nothing becomes past due before then. The
/// period starts on the first repayment date after the loan was restructured or was late again, and lasts at
/// least through the second.
pub fn watch_period_end(state: &LoanLifecycle<'_>, product: &Product) -> Option<Day> {
    let months = i32::from(product.watch.unwrap_or_default().months);
    // A fully repaid loan is not on watch.
    let watched = state.watched.filter(|_| state.outstanding_principal().is_positive())?;
    if !state.posting_behaviour.starts_probation_at_first_due_date() || months == 0 {
        return watched.since.plus_months(months);
    }
    let is_future = |row: &&ScheduleRow| row.kind == RowKind::Instalment && row.due_on > watched.since;
    let mut due = state.rows.iter().filter(is_future).map(|row| row.due_on);
    let first = due.next().unwrap_or(watched.since);
    let after_second = due.next().and_then(|second| second.plus_days(1));
    first.plus_months(months).max(after_second)
}

/// Computes the position of a loan, with a provision at the given rates by class.
pub fn compute_loan_position(
    state: &LoanLifecycle<'_>,
    product: &Product,
    provision_rates: &[Percent; 5],
    as_of: Day,
) -> Position {
    let mut position = match &state.charged_off {
        Some(snapshot) => charged_off_position(state, snapshot),
        None => on_balance_sheet_position(state, product, as_of),
    };
    position[Role::Overpaid] = -state.overpaid;
    position[Role::Recovery] -= state.recovered;
    position[Role::Waived] += state.forgiven_debt.principal_expensed;
    bill_loss_compensation(&mut position, product);
    if product.funders.is_empty() {
        // The bank holds the entire loan.
    } else if state.posting_behaviour.separates_funder_interest() {
        share::share_with_funders(&mut position, state, product, as_of);
    } else {
        share_with_funders_before_v5(&mut position, state, product);
    }
    if let Some(sold) = &state.sold {
        let accrued =
            if state.posting_behaviour.keeps_interest_before_sale() { sold.accrued } else { Money::ZERO };
        transfer_to_buyer(&mut position, state, sold.earned, accrued, as_of);
        state.add_sale_gain_to_position(&mut position);
    }
    state.defer_fees(&mut position, product, as_of);
    let rate = provision_rates[classify(state, product, as_of).class.index()];
    let provision = accrual::calculate_provision(position[Role::Principal], rate);
    position[Role::ProvisionExpense] = provision;
    position[Role::Provision] = -provision;
    position
}

fn on_balance_sheet_position(state: &LoanLifecycle<'_>, product: &Product, as_of: Day) -> Position {
    let until = state.written_off_on.map_or(as_of, |day| day.min(as_of));
    let interest: Vec<RecognisedInterest> =
        state.recognised_interest_by_row(&product.classes, until).collect();
    let sum = |part: fn(&RecognisedInterest) -> Money| interest.iter().map(part).sum::<Money>();
    let due: Parts = state.rows.iter().map(|row| row.due).sum();
    let waived: Parts = state.rows.iter().map(|row| row.waived).sum();
    let written_off: Parts = state.rows.iter().map(|row| row.written_off).sum();
    let outstanding = state.outstanding();
    let mut position = Position::default();
    position[Role::Principal] = outstanding.principal;
    position[Role::InterestReceivable] = sum(|row| row.unpaid);
    let deferred = fees_deferred(state, until);
    position[Role::SubsidyReceivable] = subsidy_billed_until(state, until);
    position[Role::FeeReceivable] = outstanding.fees - deferred.0;
    position[Role::PenaltyReceivable] = outstanding.penalties;
    position[Role::InterestIncome] = -sum(|row| row.earned);
    position[Role::FeeIncome] = deferred.0 + deferred.1 - due.fees;
    position[Role::PenaltyIncome] = -due.penalties;
    position[Role::Waived] = sum(|row| row.waived) + waived.fees + waived.penalties;
    position[Role::WrittenOff] =
        sum(|row| row.written_off) + written_off.principal + written_off.fees + written_off.penalties
            - deferred.1;
    let suspended = state.suspended_income(&product.classes, as_of);
    let (waived_in_suspense, lost_in_suspense) = state.charges_cancelled_in_suspense(&product.classes, until);
    let unearned = suspended + waived_in_suspense + lost_in_suspense;
    position[Role::InterestIncome] += unearned.interest;
    position[Role::FeeIncome] += unearned.fees;
    position[Role::PenaltyIncome] += unearned.penalties;
    position[Role::Suspense] = -suspended.total();
    position[Role::Waived] -= waived_in_suspense.total();
    position[Role::WrittenOff] -= lost_in_suspense.total();
    position
}

/// Computes the position of a charged-off loan. The outstanding amount is an expense, and later receipts are
/// recoveries.
fn charged_off_position(state: &LoanLifecycle<'_>, snapshot: &ChargedOff) -> Position {
    let ChargedOff { on, outstanding, paid, credited } = snapshot;
    let subsidy = subsidy_billed_until(state, *on);
    let paid_now: Parts = state.rows.iter().map(|row| row.paid).sum();
    let credited_now: Money = state.rows.iter().map(|row| row.credited).sum();
    let mut position = Position::default();
    position[Role::InterestIncome] = -(paid.interest + subsidy);
    position[Role::SubsidyReceivable] = subsidy;
    position[Role::FeeIncome] = -paid.fees;
    position[Role::PenaltyIncome] = -paid.penalties;
    position[Role::WrittenOff] = outstanding.principal + credited_now - *credited;
    position[Role::Recovery] = -(paid_now - *paid).total();
    position
}

/// Bills the compensation provider for its share of the unrecovered loss.
pub fn bill_loss_compensation(position: &mut Position, product: &Product) {
    let Some(compensation) = &product.compensation else { return };
    let billed = compensation.amount_for_loss(position[Role::WrittenOff] + position[Role::Recovery]);
    position[Role::CompensationReceivable] = billed;
    position[Role::WrittenOff] -= billed;
}

/// Transfers a sold loan's assets to the buyer, including interest accrued before the sale. The buyer also
/// receives the income earned since.
fn transfer_to_buyer(
    position: &mut Position,
    state: &LoanLifecycle<'_>,
    billed: Parts,
    accrued: Money,
    as_of: Day,
) {
    for role in [Role::Principal, Role::InterestReceivable, Role::FeeReceivable, Role::PenaltyReceivable] {
        let amount = position[role];
        position[role] = Money::ZERO;
        position[Role::Sold] += amount;
    }
    if state.charged_off.is_some() {
        return;
    }
    let now = income_earned_until(state, as_of);
    let before = Parts { interest: billed.interest + accrued, ..billed };
    let since = Parts { principal: Money::ZERO, ..now - before };
    position[Role::InterestIncome] += since.interest;
    position[Role::FeeIncome] += since.fees;
    position[Role::PenaltyIncome] += since.penalties;
    position[Role::Sold] -= since.total();
}

/// Returns the next date after `as_of` on which the position changes without an event.
pub fn next_position_change_date(state: &LoanLifecycle<'_>, product: &Product, as_of: Day) -> Option<Day> {
    let open = state.rows.iter().filter(|row| !row.is_settled());
    let billed = state.rows.iter().filter(|row| row.due_on > as_of).map(|row| row.due_on);
    let missed = open.clone().filter(|row| row.due_on >= as_of).filter_map(|row| row.due_on.plus_days(1));
    let overdue = state.overdue_since(as_of);
    let runs_daily = (overdue.is_some() && (state.accrues_penalty_interest() || product.collects))
        || state.uncharged_chargeback_principal(as_of).is_positive();
    let tomorrow = if runs_daily { as_of.plus_days(1) } else { None };
    let late_fee = product.fees.late.and_then(|late| {
        let unpaid = open.clone().filter(|row| !row.has_late_fee && row.kind == RowKind::Instalment);
        let days = unpaid.filter_map(|row| row.due_on.plus_days(i64::from(late.after_days)));
        days.filter(|day| *day > as_of).min()
    });
    let write_off_on = overdue.and_then(|since| since.plus_days(i64::from(product.write_off_days?)));
    let aged = overdue.and_then(|since| {
        let days = since.days_until(as_of).max(0).unsigned_abs();
        since.plus_days(i64::from(product.classes.next_threshold(days)?))
    });
    // A watch period does not end while anything is past due.
    let watched = watch_period_end(state, product).filter(|_| overdue.is_none());
    if state.written_off_on.is_some() {
        return None;
    }
    billed
        .chain(watched)
        .chain(missed)
        .chain(tomorrow)
        .chain(late_fee)
        .chain(write_off_on)
        .chain(aged)
        .chain(state.next_fee_recognition_date(product, as_of))
        .filter(|day| *day > as_of)
        .min()
}
