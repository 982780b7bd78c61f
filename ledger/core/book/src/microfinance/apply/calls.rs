//! Calls guarantees and groups, that is, collects a loan's overdue amount from a guarantor or from the members of a
//! joint-liability group. Also undoes a call whose repayment is reversed.
//!
//! A party on another shard pays through the product's clearing account, a moment after the call. Until then, the
//! amount cannot be called again.

use super::lookups::SecuredLoanSummary;
use super::{OperationResult, require};
use crate::bank_ids::{Originator, bank_generated_transfer_id};
use crate::context::CommandContext;
use crate::loan::order::{LoanAction, LoanOperation};
use crate::loan::timestamps::TIMESTAMPS_PER_EVENT;
use crate::microfinance::MicrofinanceStatus as Status;
use crate::microfinance::remote::{SecurityLink, SecurityProviderRole};
use crate::quantity::{AccountId, BusinessDate, Timestamp};
use crate::status::agreement::AgreementStatus;
use crate::{Book, LoanNumber};
use fen_loans::control::{Role, control_account};
use fen_loans::money::Money;
use fen_loans::status::LoanStatus;

/// Divides an amount equally. The part that a member cannot pay is divided among those with more funds.
fn divide_among_members(
    mut amount: Money,
    mut funds: Vec<(Money, SecurityLink)>,
) -> Vec<(SecurityLink, Money)> {
    funds.sort_by_key(|(available, _)| *available);
    let mut remaining = i128::try_from(funds.len()).unwrap_or(i128::MAX);
    let mut parts = Vec::new();
    for (available, link) in funds {
        let part = Money::new(amount.get().checked_div(remaining).unwrap_or(0)).min(available);
        amount -= part;
        remaining = remaining.saturating_sub(1);
        parts.extend(part.is_positive().then_some((link, part)));
    }
    parts
}

impl Book {
    /// Returns the overdue amount that no call in flight covers.
    fn arrears_not_yet_called(&self, loan: &SecuredLoanSummary) -> Result<Money, Status> {
        let amount = loan.overdue - self.microfinance.cross_shard_security.uncollected_calls_total(loan.id);
        if amount.is_positive() { Ok(amount) } else { Err(Status::NothingOverdue) }
    }

    /// Returns a guarantor's current liability.
    pub(super) fn guarantor_liability(&self, link: &SecurityLink) -> Option<Money> {
        Some(
            self.microfinance
                .security_by_loan
                .get(&link.loan_id)?
                .guarantees
                .get(&link.provider_account)?
                .amount_on_hold,
        )
    }

    pub(super) fn call_guarantee(
        &mut self,
        account: AccountId,
        loan_id: LoanNumber,
        guarantor: AccountId,
        after: Timestamp,
        context: &CommandContext<'_>,
    ) -> OperationResult {
        let loan = self.find_securable_loan(account, loan_id)?;
        let link = loan.security_link(guarantor, SecurityProviderRole::Guarantor);
        let liability = self.guarantor_liability(&link).ok_or(Status::GuaranteeNotFound)?;
        let callable = self.funded_guarantee_amount(guarantor, loan.id, liability)
            - self.microfinance.cross_shard_security.security_link_state(&link).called_uncollected;
        let amount = self.arrears_not_yet_called(&loan)?.min(callable);
        require(amount.is_positive(), Status::NothingToCall)?;
        self.call_on_security_provider(&loan, (link, amount), after, context)
    }

    pub(super) fn call_group_guarantee(
        &mut self,
        account: AccountId,
        loan_id: LoanNumber,
        mut after: Timestamp,
        context: &CommandContext<'_>,
    ) -> OperationResult {
        let loan = self.find_securable_loan(account, loan_id)?;
        let leader = self
            .microfinance
            .security_by_loan
            .get(&loan.id)
            .and_then(|security| security.liable_group_leader);
        let members = self.microfinance.group_members_of(leader.ok_or(Status::GroupNotFound)?);
        let funds_of = |member: &AccountId| {
            let link = loan.security_link(*member, SecurityProviderRole::GroupMember);
            let state = self.microfinance.cross_shard_security.security_link_state(&link);
            let remote = (state.available_cover.unwrap_or_default() - state.called_uncollected)
                .clamp_to_non_negative();
            (
                self.accounts
                    .slot_of(*member)
                    .map_or(remote, |slot| self.unencumbered_balance(slot, Money::ZERO)),
                link,
            )
        };
        let funds = members.iter().filter(|member| **member != loan.account_id).map(funds_of).collect();
        let mut result = Err(Status::NothingToCall.into());
        for part in divide_among_members(self.arrears_not_yet_called(&loan)?, funds) {
            // The call has succeeded once any member has paid.
            result = result.or(self.call_on_security_provider(&loan, part, after, context));
            after = after.plus(TIMESTAMPS_PER_EVENT);
        }
        result
    }

    fn call_on_security_provider(
        &mut self,
        loan: &SecuredLoanSummary,
        (link, amount): (SecurityLink, Money),
        after: Timestamp,
        context: &CommandContext<'_>,
    ) -> OperationResult {
        if self.is_local_account(link.provider_account) {
            return self.repay_from_security_provider(loan, link, amount, after, context);
        }
        self.request_remote_party_payment(link, amount);
        Ok(())
    }

    /// Repays a loan of either kind from a party's account, or from the clearing account if the party is on
    /// another shard. Uses the timestamps of one loan event.
    pub(crate) fn repay_from_security_provider(
        &mut self,
        loan: &SecuredLoanSummary,
        link: SecurityLink,
        amount: Money,
        after: Timestamp,
        context: &CommandContext<'_>,
    ) -> OperationResult {
        if !self.behaviour().keeps_security_until_repaid() {
            return self.repay_from_security_provider_before_v7(loan, link, amount, after, context);
        }
        let liability = self.guarantor_liability(&link).unwrap_or_default();
        // The guarantees are set aside meanwhile, so that the repayment lowers no hold, not even for a moment on
        // another shard.
        let guarantees = core::mem::take(&mut self.security_mut(loan).guarantees);
        let posted = self.post_called_repayment(loan, link, amount, after, context);
        self.security_mut(loan).guarantees = guarantees;
        posted.map(|()| self.record_guarantee_call_payment(link, liability, amount))
    }

    pub(super) fn post_called_repayment(
        &mut self,
        loan: &SecuredLoanSummary,
        link: SecurityLink,
        amount: Money,
        after: Timestamp,
        context: &CommandContext<'_>,
    ) -> OperationResult {
        let is_local = self.is_local_account(link.provider_account);
        let account_id =
            if is_local { link.provider_account } else { control_account(loan.product_id, Role::Clearing) };
        let payer = self.accounts.slot_of(account_id).ok_or(AgreementStatus::AccountNotFound)?;
        let id = bank_generated_transfer_id(after.plus(1)).get();
        if let Some(key) = self.microfinance.takings_loans_by_id.get(&loan.id).copied() {
            let today = self.loans.today();
            self.collect_for_takings_loan(key, (payer, amount), 0, (today, today), after);
        } else {
            let act = LoanAction::collection(account_id, amount, loan.is_written_off);
            let effective_on = BusinessDate::from(self.loans.today());
            let mut operation = LoanOperation { id, loan_id: loan.id, effective_on, act };
            let last = after.plus(TIMESTAMPS_PER_EVENT);
            let status = self.apply_loan_operation(&mut operation, Originator::Bank, last, context).status;
            require(status == LoanStatus::Created, AgreementStatus::Loan(status))?;
        }
        if self.applied_loan_operation(id).is_some() {
            self.microfinance.security_call_repayments.insert(id, (link, amount));
        }
        self.record_remote_party_clearing(link, amount);
        Ok(())
    }

    /// Records that a loan took an amount from the clearing account, or returned it if it is negative. Does nothing
    /// for a party in this book.
    fn record_remote_party_clearing(&mut self, link: SecurityLink, amount: Money) {
        if self.is_local_account(link.provider_account) {
            return;
        }
        self.microfinance
            .cross_shard_security
            .borrower_side_links
            .entry(link)
            .or_default()
            .payments_applied += amount;
        if let Some(versions) = self.loans.products.get_mut(&link.product_id) {
            versions.third_party_settlements[Role::Clearing] += amount;
        }
    }

    /// Records a party's payment, or its reversal if the amount is negative. `liability` is the guarantor's
    /// liability before the loan changed.
    pub(super) fn record_guarantee_call_payment(
        &mut self,
        link: SecurityLink,
        liability: Money,
        amount: Money,
    ) {
        let (behaviour, is_by_member) = (self.behaviour(), link.role == SecurityProviderRole::GroupMember);
        let debt = self.secured_loan_summary(link.loan_id).map_or(Money::ZERO, |loan| loan.debt);
        let Some(security) = self.microfinance.security_by_loan.get_mut(&link.loan_id) else { return };
        if is_by_member {
            security.paid_by_group += amount;
        }
        for (guarantor, guarantee) in &mut security.guarantees {
            if *guarantor == link.provider_account && !is_by_member {
                guarantee.record_payment(liability, amount, debt, behaviour);
            } else if behaviour.keeps_security_until_repaid() {
                guarantee.disregard_payment(amount, debt);
            }
        }
        self.update_security(link.loan_id);
    }

    /// Updates a loan's security after an event. Reversing a called repayment refunds the party and restores their
    /// liability. The event itself refunds a party who paid directly, before a split moved them away.
    #[inline]
    pub(crate) fn update_security_after_event(&mut self, operation: &LoanOperation, is_refunded: bool) {
        if let LoanAction::Reverse { event_id } = &operation.act
            && let Some((link, amount)) = self.microfinance.security_call_repayments.remove(event_id)
        {
            if !is_refunded {
                self.record_remote_party_clearing(link, -amount);
            }
            self.record_guarantee_call_payment(
                link,
                self.guarantor_liability(&link).unwrap_or_default(),
                -amount,
            );
            self.sync_remote_security_link(link);
        }
        self.update_security(operation.loan_id);
        if matches!(operation.act, LoanAction::WriteOff | LoanAction::ChargeOff) {
            self.bar_borrower_of(operation.loan_id);
        }
        if !self.microfinance.cross_shard_security.provider_commitments.is_empty() {
            self.report_guarantees_of_borrower(operation.loan_id);
        }
    }

    /// Reports the cover from a borrower's guarantees to other shards, because the borrower's own loan can collect
    /// from the held savings.
    #[cold]
    fn report_guarantees_of_borrower(&mut self, loan_id: LoanNumber) {
        let is_reported = self.behaviour().keeps_security_until_repaid();
        if let Some(borrower) = self.borrower_of(loan_id).filter(|_| is_reported) {
            self.microfinance
                .cross_shard_security
                .queue_cover_reports(borrower, SecurityProviderRole::Guarantor);
        }
    }
}
