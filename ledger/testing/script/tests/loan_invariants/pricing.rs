//! Invariants of waivers, settlements, sale prices, amortised fees, repricing, quotes and previews.

use super::advance::rate_changes;
use super::fees::{current_instalment_fee, future_instalment_fees};
use super::invariants::{
    Invariant, InvariantResult, LoanTransition, ROUNDING_TOLERANCE, bank_share_after_funders,
    interest_and_penalty_income, is_paid_ahead,
};
use super::scenario::ObservedLoanState;
use fen_book::loan::control::Role;
use fen_book::loan::money::{Money, Parts};
use fen_book::loan::pricing::Repricing;
use fen_book::loan::product::Product;
use fen_book::loan::quote::PayoffQuote;
use fen_book::loan::row::RowKind;
use fen_book::loan::status::LoanStatus;
use fen_book::loan::view::{LoanState, LoanView};
use fen_terms::Percent;
use std::collections::BTreeSet;

pub(crate) const PRICING_INVARIANTS: [Invariant; 5] = [
    ("quote", paying_payoff_amount_closes_loan),
    ("waiver", waiver_lowers_the_debt_by_its_amount),
    ("settlement", settlement_waives_the_rest),
    ("sale", loan_buyer_owes_the_sale_price),
    ("fee", fee_is_earned_once),
];

fn waived(view: &LoanView) -> i128 {
    view.rows.iter().map(|row| row.waived.total().get()).sum()
}

fn amount(step: &LoanTransition<'_>) -> i128 {
    step.operation.and_then(|event| event.amount).unwrap_or(0)
}

fn paying_payoff_amount_closes_loan(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    if step.is_one_of_events_today(&["prepay"])
        && amount(step) == before.payoff.get()
        && before.overpaid.is_zero()
    {
        let is_closed = after.outstanding.total().is_zero() && after.overpaid.is_zero();
        require!(is_closed, "the payoff amount left {:?}, overpaid {:?}", after.outstanding, after.overpaid);
    }
    if step.is_one_of_events_today(&["repay", "prepay"]) && amount(step) <= before.payoff.get() {
        require!(
            after.overpaid <= before.overpaid,
            "less than the payoff amount overpaid {:?}",
            after.overpaid
        );
    }
    Ok(())
}

fn waiver_lowers_the_debt_by_its_amount(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    if step.is_one_of_events_today(&["waive_debt"]) {
        require!(waived(after) - waived(before) == amount(step), "{} is waived in all", waived(after));
        // The payoff amount is never negative.
        // An advance payment may now cover more instalments, with their fees.
        let [was, is] = [before, after].map(|view| view.payoff - view.owed_today.fees - view.paid.fees);
        let lowered = (was - is).get();
        let is_equal =
            (lowered - amount(step)).abs() <= ROUNDING_TOLERANCE + step.settlement_day_interest_max();
        require!(is_equal || after.payoff.is_zero(), "the settlement amount fell by {lowered}");
    }
    Ok(())
}

fn settlement_waives_the_rest(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    if !step.is_one_of_events_today(&["settle"]) {
        return Ok(());
    }
    require!(
        after.outstanding.total().is_zero() && after.payoff.is_zero(),
        "{:?} is left",
        after.outstanding
    );
    require!(after.overpaid == before.overpaid, "{:?} is overpaid", after.overpaid);
    let forgiven = waived(after) - waived(before);
    let expected = (before.payoff + before.overpaid).get() - amount(step);
    require!(forgiven == expected, "{forgiven} was waived, not {expected}");
    if before.standing.is_non_accrual && step.product.subsidy.is_none() {
        let paid = |view: &LoanView| (view.paid.interest + view.paid.penalties).get();
        let gain = interest_and_penalty_income(step.after) - interest_and_penalty_income(step.before);
        require!(
            gain <= (paid(after) - paid(before)).max(0) + ROUNDING_TOLERANCE,
            "income rose by {gain} without a payment"
        );
    }
    Ok(())
}

fn loan_buyer_owes_the_sale_price(step: &LoanTransition<'_>) -> InvariantResult {
    let (posted, gain) = (step.after.sale_gain_or_loss, step.after.pricing.sale_gain.unwrap_or_default());
    require!(posted == gain, "the gain is {gain:?}, but {posted:?} is posted");
    let price = step
        .operation
        .and_then(|event| event.option("price"))
        .filter(|_| step.is_one_of_events_today(&["sell"]));
    if let Some(price) = price {
        let (owed, price) = (step.after.control_balances[Role::Sold].get(), price.parse::<i128>().unwrap());
        require!(owed == price, "the buyer owes {owed}");
        let losses = |state: &ObservedLoanState| {
            state.control_balances[Role::Recovery] + state.control_balances[Role::WrittenOff]
        };
        require!(losses(step.after) == losses(step.before), "the sale changed the credit losses");
        let before = &step.before.view;
        if before.state == LoanState::Active
            && step.product.subsidy.is_none()
            && !is_paid_ahead(before)
            && !step.was_settled
        {
            // Advance payments in the current period can only have lowered the payoff amount.
            let excess = gain.get() - (price - (before.payoff - current_instalment_fee(before)).get());
            require!(
                excess <= ROUNDING_TOLERANCE + step.settlement_day_interest_max(),
                "the gain is {excess} too high"
            );
        }
    }
    Ok(())
}

/// Returns the fees that must be earned, given those charged and the unpaid income in suspense. That is one amount, unless
/// the loan has left non-accrual with income in suspense or had something waived in it. The view does not show which rows
/// that concerns, so each row's unpaid and waived fees may then be missing, but only as a whole.
fn possible_fee_income(step: &LoanTransition<'_>, charged: Money, suspended: Money) -> BTreeSet<Money> {
    let ObservedLoanState { view, control_balances, .. } = step.after;
    let waived: Parts = view.rows.iter().map(|row| row.waived).sum();
    let expensed = bank_share_after_funders(step.product, waived.principal + waived.interest)
        + (waived.fees + waived.penalties).get();
    let is_cancelled = control_balances[Role::Waived].get() < expensed - ROUNDING_TOLERANCE;
    let mut amounts =
        BTreeSet::from([if view.standing.is_non_accrual { view.paid.fees + waived.fees } else { charged }]);
    for row in &view.rows {
        let is_held = suspended.is_positive() && !view.standing.is_non_accrual;
        let unpaid = row.outstanding().fees - row.fees_deferred(view.as_of).0;
        for missing in
            [is_held.then_some(unpaid), is_cancelled.then_some(row.waived.fees)].into_iter().flatten()
        {
            amounts.extend(amounts.clone().into_iter().map(|amount| amount - missing));
        }
    }
    amounts
}

fn fee_is_earned_once(step: &LoanTransition<'_>) -> InvariantResult {
    let ObservedLoanState { view, control_balances, pricing, .. } = step.after;
    let (Some(unearned), Some(before)) = (pricing.unearned_fee, step.before.pricing.unearned_fee) else {
        return Ok(());
    };
    let withheld: Money =
        view.rows.iter().filter(|row| row.kind == RowKind::DrawFee).map(|row| row.paid.fees).sum();
    require!((Money::ZERO..=withheld).contains(&unearned), "{unearned:?} of {withheld:?} is unearned");
    let is_asset = view.given_up.is_none() && view.owner.is_none();
    require!(
        unearned.is_zero() || (is_asset && view.outstanding.principal.is_positive()),
        "{unearned:?} is left"
    );
    if is_asset {
        let charged: Money = view.rows.iter().map(|row| row.due.fees).sum();
        let charged = charged - future_instalment_fees(view).sum::<Money>();
        let earned = unearned - control_balances[Role::FeeIncome];
        let allowed = possible_fee_income(step, charged, -control_balances[Role::Suspense] - unearned);
        require!(allowed.contains(&earned), "{earned:?} of {charged:?} is earned, not {allowed:?}");
    }
    if step.is_one_of_events_today(&["reschedule", "write_off"])
        && view.outstanding.principal == step.before.view.outstanding.principal
    {
        require!(unearned >= before, "{before:?} of fees fell to {unearned:?} without time or payment");
    }
    if step.is_one_of_events_today(&["write_off"]) && step.before.view.given_up.is_none() {
        let earned = step.before.control_balances[Role::FeeIncome] - control_balances[Role::FeeIncome];
        require!(
            earned.get() <= ROUNDING_TOLERANCE || is_paid_ahead(&step.before.view),
            "a write-off earned {earned:?} of fees"
        );
        let is_kept = earned.get() >= -ROUNDING_TOLERANCE || is_paid_ahead(&step.before.view);
        require!(is_kept, "a write-off took back {earned:?} of fees");
    }
    Ok(())
}

/// Checks an earlier quote for today against the loan.
pub(crate) fn payoff_quote_matches_loan(
    quote: Result<PayoffQuote, LoanStatus>,
    view: &LoanView,
) -> InvariantResult {
    match quote {
        Ok(quote) => {
            let (quoted, actual) =
                ((quote.on, quote.payoff, quote.owed), (view.as_of, view.payoff, view.owed_today));
            require!(quoted == actual || view.state == LoanState::WrittenOff, "{quoted:?} became {actual:?}");
        }
        Err(status) => {
            require!(view.given_up.is_some() || view.drawn.is_zero(), "no quote: {status}");
        }
    }
    Ok(())
}

/// Checks a preview against the status of the event and the loan after it.
pub(crate) fn reschedule_preview_matches_loan(
    preview: Result<LoanView, LoanStatus>,
    status: LoanStatus,
    view: &LoanView,
) -> InvariantResult {
    let predicted = preview.as_ref().err().copied().unwrap_or(LoanStatus::Created);
    require!(predicted == status, "{predicted} became {status}");
    if let Ok(preview) = preview {
        // The effects differ in the event's id.
        let preview = LoanView { effects: view.effects.clone(), ..preview };
        require!(preview == *view, "the preview differs from the loan: {preview:?}");
    }
    Ok(())
}

fn percent_to_basis_points(percent: Percent) -> i128 {
    i128::from(percent.numerator()) * 100 / i128::from(percent.denominator())
}

/// Checks after a day-end that an open loan has the rate with the latest date that has passed, unless staff set one since.
pub(crate) fn announced_rate_is_applied(
    announced: &[Repricing],
    state: &ObservedLoanState,
    product: &Product,
) -> InvariantResult {
    let is_open = state.view.state == LoanState::Active && state.view.outstanding.principal.is_positive();
    let Some(change) = announced.iter().rfind(|change| change.from < state.view.as_of).filter(|_| is_open)
    else {
        return Ok(());
    };
    // The scenario's own events have small ids.
    let agreed = rate_changes(state).into_iter().rfind(|(event, _)| u32::try_from(event.id).is_ok());
    if agreed.is_some_and(|(event, _)| event.effective_on >= change.from) {
        return Ok(());
    }
    let mut expected = percent_to_basis_points(change.rate.percent);
    if let Some(floating) = product.pricing.floating_rate {
        let earlier = agreed
            .and_then(|(event, _)| announced.iter().rfind(|earlier| earlier.from <= event.effective_on));
        let reference =
            earlier.map_or(floating.reference.clamp_to_non_negative(), |earlier| earlier.rate.percent);
        let rate = agreed.map_or(state.loan.contract.terms.rate.percent, |(_, rate)| rate);
        expected += percent_to_basis_points(rate) - percent_to_basis_points(reference);
    }
    let expected = expected.clamp(
        product.rate.min.map_or(0, percent_to_basis_points),
        product.rate.max.map_or(i128::MAX, percent_to_basis_points),
    );
    require!(
        percent_to_basis_points(state.view.rate.percent) == expected,
        "the rate is {}",
        state.view.rate.percent
    );
    Ok(())
}
