//! Loan details as shown by commands and pages.

pub use fen_json::loan_reply::{ComponentAmounts, InstalmentView, LoanResponse};
pub use fen_json::responses::MinorUnits;

use fen_terms::{AnnualCost, Draw, Money, Schedule, Terms};

/// Returns the borrower's annual cost of a loan, from all disbursements and each schedule row on its due
/// date. Returns `None` if less is repaid than was lent.
pub fn annual_cost(terms: &Terms, schedule: &Schedule) -> Option<AnnualCost> {
    let single_draw = [Draw { on: terms.disbursed_on, amount: terms.principal }];
    let draws = if terms.disbursements.is_empty() { &single_draw[..] } else { &terms.disbursements[..] };
    let minor = |money: Money| i128::try_from(money.get()).ok();
    let lent = draws.iter().map(|draw| Some((draw.on, -minor(draw.amount)?)));
    let paid = schedule.instalments.iter().map(|row| Some((row.due, minor(row.total)?)));
    AnnualCost::of(&lent.chain(paid).collect::<Option<Vec<_>>>()?)
}
