//! Loan details as shown by commands and pages.

pub use fen_json::loan_reply::{ComponentAmounts, InstalmentView, LoanResponse};
pub use fen_json::responses::MinorUnits;

use fen_book::AccountId;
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

/// A part of what is paid on a loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LoanComponent {
    /// The amount lent.
    Principal,
    /// Billed or accrued interest.
    Interest,
    /// Charges for services.
    Fees,
    /// Charges for being late.
    Penalties,
    /// A payment beyond what is owed.
    Overpayment,
    /// A payment after a write-off.
    Recovery,
}

impl LoanComponent {
    /// Returns the component that a control account represents.
    pub fn of_account(account: AccountId) -> Option<Self> {
        Some(match fen_ledger::control_role(account)? {
            "principal" => Self::Principal,
            "interest_receivable" | "interest_income" | "interest_accrued" | "suspense" => Self::Interest,
            "fee_receivable" | "fee_income" => Self::Fees,
            "penalty_receivable" | "penalty_income" => Self::Penalties,
            "overpaid" => Self::Overpayment,
            "recovery" => Self::Recovery,
            _ => return None,
        })
    }
}

/// Returns how a repayment was allocated, from the loan before and after it. Components that got nothing are omitted.
pub fn repayment_allocation(before: &LoanResponse, after: &LoanResponse) -> Vec<(LoanComponent, i128)> {
    let parts = [
        (LoanComponent::Principal, after.paid.principal.0 - before.paid.principal.0),
        (LoanComponent::Interest, after.paid.interest.0 - before.paid.interest.0),
        (LoanComponent::Fees, after.paid.fees.0 - before.paid.fees.0),
        (LoanComponent::Penalties, after.paid.penalties.0 - before.paid.penalties.0),
        (LoanComponent::Overpayment, after.overpaid.0 - before.overpaid.0),
    ];
    parts.into_iter().filter(|(_, amount)| *amount != 0).collect()
}

/// Returns the next due date from today on, and everything that falls due on it.
pub fn next_due_date_and_amount(loan: &LoanResponse) -> Option<(&str, i128)> {
    let open =
        || loan.instalments.iter().filter(|row| row.due_on >= loan.as_of && row.outstanding.total().0 > 0);
    let due_on = open().map(|row| row.due_on.as_str()).min()?;
    Some((due_on, open().filter(|row| row.due_on == due_on).map(|row| row.outstanding.total().0).sum()))
}
