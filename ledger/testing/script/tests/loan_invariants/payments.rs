//! L1 for money that moves: the settlement amount changes by the amount that was paid, drawn or charged back.

use super::advance::interest_saved_by_prepayment;
use super::invariants::{Invariant, InvariantResult, LoanTransition, ROUNDING_TOLERANCE};
use fen_book::loan::row::RowKind;
use fen_book::loan::view::{LoanState, LoanView};
use fen_terms::Amortisation;

pub(crate) const PAYMENT_INVARIANTS: [Invariant; 2] =
    [("L1", payoff_changes_by_amount_moved), ("L1", settled_loan_refunds_no_interest)];

fn amount(step: &LoanTransition<'_>) -> i128 {
    step.operation.and_then(|event| event.amount).unwrap_or(0)
}

fn payoff_changes_by_amount_moved(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    let expected = if step.is_one_of_events_today(&["repay", "prepay"]) {
        -amount(step)
    } else if step.is_one_of_events_today(&["disburse", "chargeback", "refund"]) {
        amount(step)
    } else {
        return Ok(());
    };
    if amount(step) == 0 || before.given_up.is_some() {
        return Ok(());
    }
    // Fees have their own invariants. The settlement amount is net of an overpayment, but never negative.
    let debt = |view: &LoanView| {
        let net =
            if view.payoff.is_positive() { view.payoff } else { view.owed_today.total() - view.overpaid };
        // A disbursement fee is withheld from the draw, so no payment pays it.
        let rows = view.rows.iter().filter(|row| row.kind != RowKind::DrawFee);
        net - view.owed_today.fees - rows.map(|row| row.paid.fees).sum()
    };
    let change = (debt(after) - debt(before)).get();
    let tolerance = ROUNDING_TOLERANCE + step.settlement_day_interest_max();
    // A documented limitation: from a further draw on, a bullet loan's settlement follows the actual principal. That
    // saves at most the interest on the principal that was paid in advance.
    let is_bullet = step.product.terms.amortisation == Some(Amortisation::Bullet);
    let is_bullet_draw = is_bullet && step.is_one_of_events_today(&["disburse"]);
    let saving_max = if is_bullet_draw { interest_saved_by_prepayment(step.before).get() } else { 0 };
    let is_equal = (expected - saving_max - tolerance..=expected + tolerance).contains(&change);
    require!(is_equal, "the debt changed by {change}, not by {expected}");
    Ok(())
}

/// The tolerance of [`payoff_changes_by_amount_moved`] would hide a refund of the settlement day's interest.
fn settled_loan_refunds_no_interest(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after, amount) = (&step.before.view, &step.after.view, amount(step));
    if !matches!(before.state, LoanState::Closed | LoanState::Overpaid) {
        return Ok(());
    }
    let surplus = (after.overpaid - before.overpaid).get();
    if step.is_one_of_events_today(&["repay", "prepay"]) {
        require!(surplus == amount, "a payment of {amount} to a settled loan overpaid {surplus}");
    } else if step.is_one_of_events_today(&["chargeback"]) {
        let reopened = after.payoff.get() + before.overpaid.get();
        require!(reopened >= amount, "a chargeback of {amount} adds only {reopened}");
    }
    Ok(())
}
