//! Applies guarantees, collateral and cover policies, and keeps holds in step with their loans.

use super::lookups::SecuredLoanSummary;
use super::takings::require_positive;
use super::{OperationResult, check_id, require};
use crate::home::customer_id_of;
use crate::microfinance::remote::{SecurityLink, SecurityProviderRole};
use crate::microfinance::security::{
    Collateral, CollateralKey, Guarantee, LoanSecurity, RETAINED_VALUATIONS_MAX, SECURITIES_PER_LOAN_MAX,
};
use crate::microfinance::{CollateralKind, MicrofinanceStatus as Status, ProvisionCoverPolicy};
use crate::quantity::{AccountId, Amount, LedgerCode};
use crate::restriction::register::HOLDS_MAX;
use crate::status::agreement::AgreementStatus;
use crate::{Book, LoanNumber, ProductNumber};
use fen_loans::money::Money;
use fen_loans::status::LoanStatus;
use fen_terms::Day;
use std::collections::BTreeSet;

impl Book {
    /// Finds a loan of either kind that belongs to an account.
    pub(crate) fn find_securable_loan(
        &self,
        account: AccountId,
        id: LoanNumber,
    ) -> Result<SecuredLoanSummary, AgreementStatus> {
        let exposure = self.secured_loan_summary(id).filter(|exposure| exposure.account_id == account);
        exposure.ok_or(AgreementStatus::Loan(LoanStatus::LoanNotFound))
    }

    /// Returns a loan's security, which is created if necessary.
    pub(super) fn security_mut(&mut self, loan: &SecuredLoanSummary) -> &mut LoanSecurity {
        self.microfinance.security_by_loan.entry(loan.id).or_insert_with(|| LoanSecurity {
            borrower: loan.account_id,
            product_id: loan.product_id,
            ..LoanSecurity::default()
        })
    }

    /// Updates a loan's security after any change to the loan.
    #[inline]
    pub(crate) fn update_security(&mut self, id: LoanNumber) {
        if self.microfinance.security_by_loan.contains_key(&id) {
            self.update_guarantee_holds(id);
        }
    }

    /// Adjusts the guarantors' holds to the loan's debt, and schedules its provision relief for day-end.
    #[cold]
    fn update_guarantee_holds(&mut self, id: LoanNumber) {
        let debt = self.secured_loan_summary(id).map_or(Money::ZERO, |exposure| exposure.debt);
        let Some(security) = self.microfinance.security_by_loan.get_mut(&id) else { return };
        let was_owed = core::mem::replace(&mut security.has_outstanding_debt, debt.is_positive());
        let mut changes = Vec::new();
        for (guarantor, guarantee) in &mut security.guarantees {
            let liability = guarantee.liability_for(debt, self.loans.behaviour);
            changes
                .push((*guarantor, liability - core::mem::replace(&mut guarantee.amount_on_hold, liability)));
        }
        // Loans that are secured by the same item of collateral share its value, so their cover changes when this
        // loan is repaid or becomes owed again.
        let items = security.pledges.keys().copied().filter(|_| was_owed != debt.is_positive());
        let items: Vec<CollateralKey> = items.collect();
        let links = security.links(id);
        for item in items {
            self.schedule_relief_for_collateral(item);
        }
        for (guarantor, change) in changes {
            self.adjust_guarantee_hold(guarantor, id, change);
        }
        for link in links {
            self.sync_remote_security_link(link);
        }
        self.schedule_provision_relief(id, self.next_business_date());
    }

    pub(crate) fn next_business_date(&self) -> Day {
        self.loans.today().plus_days(1).unwrap_or(Day::MAX)
    }

    /// Schedules the recalculation of a loan's provision relief for the day-end that starts `day`. Does nothing if
    /// the loan is not secured.
    #[inline]
    pub(crate) fn schedule_provision_relief(&mut self, id: LoanNumber, day: Day) {
        if self.microfinance.security_by_loan.contains_key(&id) {
            self.microfinance.relief_recalculations.insert((day, id));
        }
    }

    pub(crate) fn schedule_relief_for_collateral(&mut self, key: CollateralKey) {
        if self.is_local_account(key.0) {
            let role = SecurityProviderRole::CollateralOwner(key.1);
            self.microfinance.cross_shard_security.queue_cover_reports(key.0, role);
        }
        let day = self.next_business_date();
        let loans = self.microfinance.collateral.get(&key).into_iter().flat_map(|item| &item.loans);
        self.microfinance.relief_recalculations.extend(loans.map(|id| (day, *id)));
    }

    /// Changes a guarantee's hold by a difference, so that a part that the bank released stays released. Does
    /// nothing for a guarantor on another shard.
    pub(crate) fn adjust_guarantee_hold(&mut self, guarantor: AccountId, loan_id: LoanNumber, change: Money) {
        let Some(slot) = self.accounts.slot_of(guarantor).filter(|_| !change.is_zero()) else { return };
        self.update_account_restrictions(slot, |restrictions| {
            if restrictions.holds.len() >= HOLDS_MAX && !restrictions.holds.contains_key(&loan_id.get()) {
                return;
            }
            let hold = restrictions.holds.entry(loan_id.get()).or_default();
            hold.amount = Amount::new(hold.amount.get().saturating_add_signed(change.get()));
            if hold.amount.is_zero() {
                restrictions.holds.remove(&loan_id.get());
            }
        });
    }

    /// Returns whether an account's hold with this reference belongs to a guarantee, and so cannot be released.
    pub(crate) fn is_guarantee_hold(&self, account: AccountId, reference: u128) -> bool {
        let (state, loan_id) = (&self.microfinance, LoanNumber(reference));
        let mut remote = state.cross_shard_security.commitments_of(account, SecurityProviderRole::Guarantor);
        self.behaviour().keeps_security_until_repaid()
            && (state.loans_by_guarantor.contains(&(account, loan_id))
                || remote.any(|commitment| commitment.link.loan_id == loan_id))
    }

    /// Checks that an account in this book can guarantee an amount.
    pub(crate) fn check_guarantor(
        &self,
        link: &SecurityLink,
        ledger: LedgerCode,
        amount: Money,
    ) -> Result<(), Status> {
        let slot = self.eligible_customer_account_slot(link.provider_account).ok();
        let slot = slot.filter(|slot| self.accounts.get(*slot).ledger == ledger);
        let slot = slot.ok_or(Status::GuarantorNotFound)?;
        let holds = self.account_restrictions.get(slot).map(|restrictions| &restrictions.holds);
        if customer_id_of(link.provider_account) == customer_id_of(link.borrower) {
            Err(Status::GuarantorIsTheBorrower)
        } else if holds
            .is_some_and(|holds| holds.len() >= HOLDS_MAX || holds.contains_key(&link.loan_id.get()))
        {
            Err(Status::GuarantorCannotBeHeld)
        } else if amount > self.unencumbered_balance(slot, Money::ZERO) {
            Err(Status::ExceedsFreeFunds)
        } else {
            Ok(())
        }
    }

    /// Checks that an item in this book can secure a further amount.
    pub(crate) fn check_collateral_item(
        &self,
        key: CollateralKey,
        ledger: LedgerCode,
        amount: Money,
    ) -> Result<(), Status> {
        let has_same_ledger =
            self.accounts.slot_of(key.0).is_some_and(|slot| self.accounts.get(slot).ledger == ledger);
        let item = self.microfinance.collateral.get(&key).filter(|_| has_same_ledger);
        let value = item.ok_or(Status::CollateralNotFound)?.latest_valuation();
        if self.microfinance.pledged_amount(key) + amount > value {
            Err(Status::CollateralOverPledged)
        } else {
            Ok(())
        }
    }

    pub(super) fn add_guarantee(
        &mut self,
        account: AccountId,
        loan_id: LoanNumber,
        guarantor: AccountId,
        amount: Amount,
    ) -> OperationResult {
        let (loan, amount) = (self.find_securable_loan(account, loan_id)?, require_positive(amount)?);
        let guarantees =
            self.microfinance.security_by_loan.get(&loan.id).map(|security| &security.guarantees);
        if let Some(existing) = guarantees.and_then(|guarantees| guarantees.get(&guarantor)) {
            // A guarantee whose hold is gone or has no funds must be released, and given again.
            let is_held = !self.behaviour().keeps_security_until_repaid()
                || self.funded_guarantee_amount(guarantor, loan.id, existing.amount_on_hold)
                    == existing.amount_on_hold;
            require(existing.amount == amount && is_held, Status::SecurityHasDifferentAmount)?;
            return Err(AgreementStatus::Exists);
        }
        require(loan.debt.is_positive(), Status::NothingOwed)?;
        if !self.is_confirmed_remote_account(guarantor) {
            self.check_guarantor(
                &loan.security_link(guarantor, SecurityProviderRole::Guarantor),
                loan.ledger,
                amount,
            )?;
        }
        require(
            guarantees.is_none_or(|guarantees| guarantees.len() < SECURITIES_PER_LOAN_MAX),
            Status::TooMuchSecurity,
        )?;
        let guarantee = Guarantee {
            amount,
            baseline_liability: amount,
            baseline_loan_debt: loan.debt,
            amount_on_hold: Money::ZERO,
            paid_by_guarantor: Money::ZERO,
        };
        self.security_mut(&loan).guarantees.insert(guarantor, guarantee);
        self.microfinance.loans_by_guarantor.insert((guarantor, loan.id));
        self.update_security(loan.id);
        Ok(())
    }

    pub(super) fn release_guarantee(
        &mut self,
        account: AccountId,
        loan_id: LoanNumber,
        guarantor: AccountId,
    ) -> OperationResult {
        let loan = self.find_securable_loan(account, loan_id)?;
        let security = self.microfinance.security_by_loan.get_mut(&loan.id);
        let guarantee = security.and_then(|security| security.guarantees.remove(&guarantor));
        let guarantee = guarantee.ok_or(Status::GuaranteeNotFound)?;
        self.microfinance.loans_by_guarantor.remove(&(guarantor, loan.id));
        self.adjust_guarantee_hold(guarantor, loan.id, -guarantee.amount_on_hold);
        self.sync_remote_security_link(loan.security_link(guarantor, SecurityProviderRole::Guarantor));
        self.update_security(loan.id);
        Ok(())
    }

    pub(super) fn put_collateral(
        &mut self,
        key: CollateralKey,
        kind: CollateralKind,
        value: Amount,
    ) -> OperationResult {
        check_id(key.1)?;
        self.eligible_customer_account_slot(key.0)?;
        let value = Money::from_amount(value).ok_or(Status::ValueOutOfRange)?;
        let today = self.loans.business_date.ok_or(Status::NoBusinessDate)?;
        if let Some(item) = self.microfinance.collateral.get(&key) {
            require(item.kind == kind, Status::CollateralHasDifferentKind)?;
            require(item.valuations.last() != Some(&(today, value)), AgreementStatus::Exists)?;
        }
        let new = || Collateral { kind, valuations: Vec::new(), loans: BTreeSet::new() };
        let valuations = &mut self.microfinance.collateral.entry(key).or_insert_with(new).valuations;
        if valuations.len() == RETAINED_VALUATIONS_MAX {
            valuations.remove(0);
        }
        valuations.push((today, value));
        self.schedule_relief_for_collateral(key);
        Ok(())
    }

    pub(super) fn pledge_collateral(
        &mut self,
        account: AccountId,
        loan_id: LoanNumber,
        key: CollateralKey,
        amount: Amount,
    ) -> OperationResult {
        let (loan, amount) = (self.find_securable_loan(account, loan_id)?, require_positive(amount)?);
        let pledges = self.microfinance.security_by_loan.get(&loan.id).map(|security| &security.pledges);
        if let Some(existing) = pledges.and_then(|pledges| pledges.get(&key)) {
            require(*existing == amount, Status::SecurityHasDifferentAmount)?;
            return Err(AgreementStatus::Exists);
        }
        require(loan.debt.is_positive(), Status::NothingOwed)?;
        if !self.is_confirmed_remote_account(key.0) {
            self.check_collateral_item(key, loan.ledger, amount)?;
        }
        require(
            pledges.is_none_or(|pledges| pledges.len() < SECURITIES_PER_LOAN_MAX),
            Status::TooMuchSecurity,
        )?;
        self.security_mut(&loan).pledges.insert(key, amount);
        if let Some(item) = self.microfinance.collateral.get_mut(&key) {
            item.loans.insert(loan.id);
        }
        self.update_security(loan.id);
        Ok(())
    }

    pub(super) fn release_collateral(
        &mut self,
        account: AccountId,
        loan_id: LoanNumber,
        key: CollateralKey,
    ) -> OperationResult {
        let loan = self.find_securable_loan(account, loan_id)?;
        let security = self.microfinance.security_by_loan.get_mut(&loan.id);
        security.and_then(|security| security.pledges.remove(&key)).ok_or(Status::PledgeNotFound)?;
        self.schedule_relief_for_collateral(key);
        if let Some(item) = self.microfinance.collateral.get_mut(&key) {
            item.loans.remove(&loan.id);
        }
        self.sync_remote_security_link(
            loan.security_link(key.0, SecurityProviderRole::CollateralOwner(key.1)),
        );
        self.schedule_provision_relief(loan.id, self.next_business_date());
        Ok(())
    }

    pub(super) fn set_cover_policy(
        &mut self,
        product_id: ProductNumber,
        policy: ProvisionCoverPolicy,
    ) -> OperationResult {
        let weights = [policy.guarantee_weight, policy.collateral, policy.group];
        require(!weights.iter().any(|weight| weight.exceeds_hundred()), Status::WeightAboveHundred)?;
        require(self.loans.product(product_id).is_some(), AgreementStatus::ProductNotFound)?;
        let previous = self.microfinance.provision_cover_policies.insert(product_id, policy);
        require(previous != Some(policy), AgreementStatus::Exists)?;
        let day = self.next_business_date();
        let loans = self.microfinance.security_by_loan.iter();
        let loans =
            loans.filter(|(_, security)| security.has_outstanding_debt && security.product_id == product_id);
        self.microfinance.relief_recalculations.extend(loans.map(|(id, _)| (day, *id)));
        Ok(())
    }
}
