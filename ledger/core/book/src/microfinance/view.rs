//! The results of lookups of takings loans and security, as of the business date.

use super::action::CollateralKind;
use super::terms::TakingsTerms;
use crate::loan::quote::LoanPricing;
use crate::loan::view::LoanState;
use crate::quantity::{AccountId, LedgerCode};
use crate::{LoanNumber, ProductNumber};
use fen_loans::classes::Class;
use fen_loans::money::{Money, Parts};
use fen_loans::position::Classification;
use fen_terms::{AnnualCost, Day};

/// The balances and the classification of a takings loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct TakingsLoanSummary {
    /// The loan's id.
    pub id: LoanNumber,
    /// The borrower's account.
    pub account_id: AccountId,
    /// The loan's product.
    pub product_id: ProductNumber,
    /// The loan's currency.
    pub ledger: LedgerCode,
    /// The loan's state.
    pub state: LoanState,
    /// The day of disbursement.
    pub disbursed_on: Day,
    /// The amount disbursed.
    pub amount: Money,
    /// The total repaid on the loan, including recoveries.
    pub repaid: Money,
    /// The principal and, as interest, the fee that were waived.
    pub waived: Parts,
    /// The amount disbursed plus the fee, less the totals repaid and waived. A write-off does not change it.
    pub owed: Money,
    /// The principal on the balance sheet: the amount owed less the unearned fee, or zero after a write-off or sale.
    pub principal: Money,
    /// The overdue part of the amount owed.
    pub overdue: Money,
    /// The number of days since the oldest overdue amount fell due.
    pub days_past_due: u32,
    /// The loan's risk class. A written-off loan is a loss.
    pub class: Class,
    /// The loan's IFRS 9 stage.
    pub stage: u8,
    /// Whether the loan is past the product's non-accrual threshold.
    pub is_non_accrual: bool,
    /// The loan's provision, before any relief from cover.
    pub provision: Money,
    /// The principal that was lost, if the loan was written off.
    pub lost_principal: Option<Money>,
    /// The amount repaid since the write-off.
    pub recovered: Money,
    /// The next due date and the amount that must still be repaid by then, without arrears.
    pub next_due: Option<(Day, Money)>,
}

impl TakingsLoanSummary {
    pub(crate) const fn classification(&self) -> Classification {
        let Self { days_past_due, class, stage, is_non_accrual, .. } = *self;
        Classification { days_past_due, class, stage, is_non_accrual }
    }
}

/// A takings loan with its terms and its cost.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct TakingsLoanView {
    /// The loan's balances and classification.
    pub summary: TakingsLoanSummary,
    /// The loan's terms, with the minimum and the final date of any rescheduling.
    pub terms: TakingsTerms,
    /// The unearned fee, and the result of a sale.
    pub pricing: LoanPricing,
    /// The date of the write-off, if it was recorded.
    pub written_off_on: Option<Day>,
    /// The part of the fee that is income.
    pub fee_earned: Money,
    /// The amount that was owed at the write-off, or zero.
    pub written_off: Money,
    /// The expected daily payment.
    pub expected_daily_payment: Money,
    /// The number of expected daily payments. The last one is the remainder.
    pub expected_payment_count: u32,
    /// The effective daily interest rate, in units of 10^-8.
    pub daily_rate: u64,
    /// The loan's effective annual cost if the takings are as expected.
    pub expected_annual_cost: Option<AnnualCost>,
    /// The effective annual cost of the repayments so far, continued at their daily average.
    pub annual_cost: Option<AnnualCost>,
}

/// A guarantee.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct GuaranteeView {
    /// The guaranteed loan.
    pub loan_id: LoanNumber,
    /// The guarantor's account.
    pub guarantor_account_id: AccountId,
    /// The amount originally guaranteed.
    pub amount: Money,
    /// The amount on hold in the guarantor's account, as far as its balance covers the hold.
    pub held: Money,
    /// The amount that the guarantor has paid.
    pub paid_by_guarantor: Money,
}

/// A pledge of collateral.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct PledgeView {
    /// The loan that the pledge secures.
    pub loan_id: LoanNumber,
    /// The account of the collateral item's owner.
    pub owner_account_id: AccountId,
    /// The id of the pledged collateral item.
    pub collateral_id: u128,
    /// The amount pledged.
    pub amount: Money,
    /// The part of the pledged amount that the collateral item's value covers; zero once the loan is repaid.
    pub covered_amount: Money,
}

/// The security of a loan.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct LoanSecurityView {
    /// The secured loan.
    pub loan_id: LoanNumber,
    /// The loan's product.
    pub product_id: ProductNumber,
    /// The borrower's account.
    pub account_id: AccountId,
    /// The loan's currency.
    pub ledger: LedgerCode,
    /// The loan's principal on the balance sheet.
    pub principal: Money,
    /// The loan's overdue amount, for which security can be called.
    pub overdue: Money,
    /// The guarantors' held savings plus the cover from collateral.
    pub secured_amount: Money,
    /// The part of the principal that the product's cover policy exempts from provisioning.
    pub provision_exempt_principal: Money,
    /// The posted reduction of the loan's provision.
    pub provision_relief: Money,
    /// The loan's guarantees.
    pub guarantees: Vec<GuaranteeView>,
    /// The pledges of collateral for the loan.
    pub pledges: Vec<PledgeView>,
    /// The leader of the group that is liable for the loan.
    pub group_leader_account_id: Option<AccountId>,
    /// The amount that the liable group has paid for the loan.
    pub paid_by_group: Money,
}

/// An item of collateral.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct CollateralView {
    /// The collateral item's id.
    pub collateral_id: u128,
    /// The kind of collateral.
    pub kind: CollateralKind,
    /// The collateral item's latest valuation.
    pub value: Money,
    /// The amount of the collateral item's value that is pledged for loans that are still owed.
    pub pledged: Money,
    /// The collateral item's latest valuations, oldest first.
    pub valuations: Vec<(Day, Money)>,
    /// The collateral item's pledges.
    pub pledges: Vec<PledgeView>,
}

/// The security that an account provides.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct AccountSecurityView {
    /// The account that provides the security.
    pub account_id: AccountId,
    /// The account's currency.
    pub ledger: LedgerCode,
    /// The guarantees that the account has given.
    pub guarantees: Vec<GuaranteeView>,
    /// The collateral that the account owns.
    pub collateral: Vec<CollateralView>,
    /// The members of the account's group, the leader first; empty if it is in none.
    pub group_members: Vec<AccountId>,
}
