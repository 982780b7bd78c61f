//! Invariants that protect the borrower: L9, L10 and L12.

use super::invariants::{Invariant, InvariantResult, LoanTransition};
use fen_book::loan::money::Money;
use fen_book::loan::view::LoanView;

pub(crate) const BORROWER_INVARIANTS: [Invariant; 3] = [
    ("L9", backdated_terms_cause_no_arrears),
    ("L10", only_money_counts_as_paid),
    ("L12", day_end_collects_only_what_is_owed),
];

fn received(view: &LoanView) -> Money {
    view.paid.total() + view.overpaid
}

/// A borrower who has paid every bill is not late after a backdated rate or term. Moving a due date into the past is exempt,
/// because that is its purpose.
fn backdated_terms_cause_no_arrears(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    let is_backdated = step.operation.map_or(step.changes_rate_retroactively(), |event| {
        event.op == "reschedule" && event.effective_on < before.as_of && event.option("to").is_none()
    });
    let unpaid = |view: &LoanView| -> Money {
        view.rows.iter().filter(|row| row.due_on < before.as_of).map(|row| row.outstanding().total()).sum()
    };
    if is_backdated && unpaid(before).is_zero() {
        require!(unpaid(after).is_zero(), "{:?} is overdue that was never billed", unpaid(after));
    }
    Ok(())
}

/// Waivers, settlements, reschedulings, losses and sales show no more as paid than the money that they collect.
fn only_money_counts_as_paid(step: &LoanTransition<'_>) -> InvariantResult {
    let collected = if step.is_one_of_events_today(&["settle"]) {
        step.operation.and_then(|event| event.amount).unwrap_or(0)
    } else if step.is_one_of_events_today(&[
        "waive",
        "waive_debt",
        "reschedule",
        "charge_off",
        "write_off",
        "sell",
    ]) {
        0
    } else {
        return Ok(());
    };
    let shown = (received(&step.after.view) - received(&step.before.view)).get();
    require!(shown == collected, "{shown} more is shown as paid, but {collected} was collected");
    Ok(())
}

/// Day-end collects nothing for a loan that is repaid or written off, and overpays no loan.
fn day_end_collects_only_what_is_owed(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    let collected = received(after) - received(before);
    // A lower rate can turn advance payments into an overpayment.
    if step.operation.is_none() && collected.is_positive() && after.rate == before.rate {
        require!(
            before.outstanding.total().is_positive(),
            "{collected:?} was collected, but nothing was owed"
        );
        require!(
            after.overpaid <= before.overpaid,
            "a collection of {collected:?} overpaid {:?}",
            after.overpaid
        );
    }
    Ok(())
}
