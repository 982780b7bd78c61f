//! The security of loans: guarantees, collateral and joint-liability groups.

use super::action::CollateralKind;
use super::remote::{SecurityLink, SecurityProviderRole};
use crate::behaviour::Behaviour;
use crate::quantity::AccountId;
use crate::{LoanNumber, ProductNumber};
use fen_loans::money::Money;
use fen_terms::Day;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of guarantees, and of pledges, for one loan.
pub(crate) const SECURITIES_PER_LOAN_MAX: usize = 30;

/// The number of valuations that an item retains. History has all of them.
pub(crate) const RETAINED_VALUATIONS_MAX: usize = 100;

/// An item of collateral: its owner's account and its id.
pub(crate) type CollateralKey = (AccountId, u128);

/// Returns `amount * part / total`, rounded down, where `part` is at most `total`.
pub(crate) fn pro_rata(amount: Money, part: Money, total: Money) -> Money {
    let scaled = amount.get().saturating_mul(part.min(total).get());
    Money::new(scaled.checked_div(total.get()).unwrap_or(0))
}

/// One guarantor's commitment. The hold on their account has the loan's id as its reference.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Guarantee {
    /// The amount originally guaranteed.
    pub(crate) amount: Money,
    /// The guarantor's liability when the guarantee was given or a party last paid, and the loan's debt at that time.
    pub(crate) baseline_liability: Money,
    pub(crate) baseline_loan_debt: Money,
    /// The guarantor's liability when the hold on their account was last adjusted.
    pub(crate) amount_on_hold: Money,
    /// The total that the guarantor has paid.
    pub(crate) paid_by_guarantor: Money,
}

impl Guarantee {
    /// Returns the liability for a debt. It follows the debt in proportion, up to the unpaid part of the guarantee.
    pub(crate) fn liability_for(&self, debt: Money, behaviour: Behaviour) -> Money {
        let (liability, baseline) = (self.baseline_liability, self.baseline_loan_debt);
        if debt.is_zero() {
            Money::ZERO
        } else if debt > baseline && behaviour.keeps_security_until_repaid() {
            // Rounded up like a falling liability, so that a reversal leaves no less security than there was.
            let scaled = liability.get().saturating_mul(debt.get());
            let raised = scaled.saturating_add(baseline.get().saturating_sub(1)).checked_div(baseline.get());
            raised.map_or(liability, Money::new).min(self.amount - self.paid_by_guarantor)
        } else {
            liability - pro_rata(liability, (baseline - debt).clamp_to_non_negative(), baseline)
        }
    }

    /// Records the guarantor's own payment, or its reversal if the amount is negative. `debt` is the debt after it.
    pub(crate) fn record_payment(
        &mut self,
        liability: Money,
        amount: Money,
        debt: Money,
        behaviour: Behaviour,
    ) {
        // A call that repaid the loan ended the hold, and left the rest of the liability in the baseline.
        let has_ended = self.baseline_loan_debt.is_zero() && behaviour.keeps_security_until_repaid();
        let liability = if has_ended { self.baseline_liability } else { liability };
        // Clamping to the guaranteed amount matters only if the guarantee was released and given again between
        // a payment and its reversal.
        self.paid_by_guarantor = (self.paid_by_guarantor + amount).clamp_to_non_negative().min(self.amount);
        self.baseline_liability =
            (liability - amount).clamp_to_non_negative().min(self.amount - self.paid_by_guarantor);
        self.baseline_loan_debt = debt;
    }

    /// Keeps the liability unchanged by another party's payment, or by its reversal if the amount is negative.
    pub(crate) fn disregard_payment(&mut self, amount: Money, debt: Money) {
        if amount.is_positive() {
            (self.baseline_liability, self.baseline_loan_debt) = (self.amount_on_hold, debt);
        } else {
            self.baseline_loan_debt = self.baseline_loan_debt.max(debt);
        }
    }
}

/// The security of one loan.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct LoanSecurity {
    pub(crate) borrower: AccountId,
    pub(crate) product_id: ProductNumber,
    /// Whether the borrower owed anything after the loan's last change. Only then do its pledges count.
    pub(crate) has_outstanding_debt: bool,
    pub(crate) guarantees: BTreeMap<AccountId, Guarantee>,
    pub(crate) pledges: BTreeMap<CollateralKey, Money>,
    /// The leader of the group that is liable for the loan.
    pub(crate) liable_group_leader: Option<AccountId>,
    /// The total that the group's members have paid.
    pub(crate) paid_by_group: Money,
    /// The posted reduction of the loan's provision.
    pub(crate) provision_relief: Money,
}

impl LoanSecurity {
    /// Returns the links to the guarantors and to the owners of pledged items.
    pub(crate) fn links(&self, loan_id: LoanNumber) -> Vec<SecurityLink> {
        let (borrower, product_id) = (self.borrower, self.product_id);
        let guarantors =
            self.guarantees.keys().map(|guarantor| (*guarantor, SecurityProviderRole::Guarantor));
        let parties = guarantors.chain(
            self.pledges.keys().map(|(owner, id)| (*owner, SecurityProviderRole::CollateralOwner(*id))),
        );
        parties
            .map(|(provider_account, role)| SecurityLink {
                loan_id,
                provider_account,
                role,
                borrower,
                product_id,
            })
            .collect()
    }
}

/// An item of collateral.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Collateral {
    pub(crate) kind: CollateralKind,
    /// The collateral item's latest valuations, oldest first.
    pub(crate) valuations: Vec<(Day, Money)>,
    /// The loans for which the item is pledged.
    pub(crate) loans: BTreeSet<LoanNumber>,
}

impl Collateral {
    pub(crate) fn latest_valuation(&self) -> Money {
        self.valuations.last().map_or(Money::ZERO, |(_, value)| *value)
    }
}

/// A joint-liability group.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct JointLiabilityGroup {
    /// The members' accounts, the leader's first.
    pub(crate) members: Vec<AccountId>,
    /// The loans for which the group is liable.
    pub(crate) loans: BTreeSet<LoanNumber>,
}
