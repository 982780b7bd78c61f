//! Loan details as shown by commands and pages.

pub use fen_json::loan_reply::{ComponentAmounts, InstalmentView, LoanResponse};
pub use fen_json::responses::MinorUnits;

use fen_book::AccountId;
use fen_book::loan::money::Money as SignedMoney;
use fen_book::loan::product::Product;
use fen_terms::{AnnualCost, Draw, Fee, Money, RowKind, Schedule, Terms, TermsStatus, schedule};

/// The schedule and the cost of a loan that is not disbursed.
#[derive(Clone, Debug)]
pub struct LoanEstimate {
    /// The schedule.
    pub schedule: Schedule,
    /// The borrower's annual cost, from all disbursements and each schedule row on its due date. It is `None` if less
    /// is repaid than was lent.
    pub annual_cost: Option<AnnualCost>,
}

/// Calculates a loan on these terms. A product adds its rounding, grace periods, down payment and fees.
///
/// # Errors
/// Returns the reason why the terms have no schedule.
pub fn estimate_loan(terms: &Terms, product: Option<&Product>) -> Result<LoanEstimate, TermsStatus> {
    let mut terms = terms.clone();
    let signed = |money: Money| SignedMoney::new(i128::try_from(money.get()).unwrap_or(i128::MAX));
    if let Some(product) = product {
        terms.rounding = product.terms.rounding.unwrap_or(terms.rounding);
        terms.grace = product.terms.grace.unwrap_or(terms.grace);
        terms.down_payment = product.terms.down_payment.or(terms.down_payment);
        terms.flat_base = product.terms.flat_base.unwrap_or(terms.flat_base);
        if let Some(rule) = product.fees.instalment {
            for row in schedule(&terms)?.instalments.iter().filter(|row| row.kind == RowKind::Instalment) {
                let fee = rule.of(signed(row.principal) + signed(row.interest), &terms.rounding);
                terms.fees.push(Fee { on: row.due, amount: Money::new(fee.get().unsigned_abs()) });
            }
        }
    }
    let schedule = schedule(&terms)?;
    let lent = terms.draws().into_iter().map(|Draw { on, amount }| {
        let withheld =
            product.map(|product| product.fees.fee_withheld_from_draw(signed(amount), &terms.rounding));
        (on, (withheld.unwrap_or_default() - signed(amount)).get())
    });
    let paid = schedule.instalments.iter().map(|row| (row.due, signed(row.total).get()));
    let annual_cost = AnnualCost::of(&lent.chain(paid).collect::<Vec<_>>());
    Ok(LoanEstimate { schedule, annual_cost })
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
