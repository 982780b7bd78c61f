//! Reads takings loans and security, for queries and for the operations that depend on them.

use crate::loan::quote::LoanPricing;
use crate::loan::view::LoanState;
use crate::microfinance::register::TakingsLoanKey;
use crate::microfinance::remote::{
    SecurityLink, SecurityLinkRequest, SecurityProviderCommitment, SecurityProviderRole,
};
use crate::microfinance::security::{CollateralKey, LoanSecurity};
use crate::microfinance::takings::percent_of;
use crate::microfinance::view::{
    AccountSecurityView, CollateralView, GuaranteeView, LoanSecurityView, PledgeView, TakingsLoanSummary,
    TakingsLoanView,
};
use crate::microfinance::{MicrofinanceRegister, TakingsTerms};
use crate::quantity::{AccountId, LedgerCode};
use crate::{Book, LoanNumber, ProductNumber};
use fen_loans::classes::Class;
use fen_loans::control::Role;
use fen_loans::money::Money;
use fen_loans::position::Classification;

/// The properties of a loan of either kind that its security depends on.
#[derive(Clone, Copy)]
pub(crate) struct SecuredLoanSummary {
    pub(crate) id: LoanNumber,
    pub(crate) account_id: AccountId,
    pub(crate) product_id: ProductNumber,
    pub(crate) ledger: LedgerCode,
    /// The borrower's debt. Guarantees are released in proportion as it falls. A write-off does not reduce it.
    pub(crate) debt: Money,
    /// The loan's principal on the balance sheet.
    pub(super) principal: Money,
    /// The amount for which security can be called: the arrears, or everything after a write-off.
    pub(crate) overdue: Money,
    /// The loan's posted provision, before any relief.
    pub(super) provision: Money,
    pub(super) is_written_off: bool,
    /// Whether the loan was written off or charged off.
    pub(super) is_lost: bool,
    /// The loan's class, stage and days past due.
    pub(super) classification: Classification,
}

impl SecuredLoanSummary {
    /// Returns the link between this loan and a party.
    pub(crate) const fn security_link(
        &self,
        provider_account: AccountId,
        role: SecurityProviderRole,
    ) -> SecurityLink {
        SecurityLink {
            loan_id: self.id,
            provider_account,
            role,
            borrower: self.account_id,
            product_id: self.product_id,
        }
    }
}

impl Book {
    /// Returns the state of takings loans and security.
    pub fn microfinance(&self) -> &MicrofinanceRegister {
        &self.microfinance
    }

    /// Returns the borrower's account for a loan of either kind, even if it has moved to another shard.
    pub fn borrower_of(&self, id: LoanNumber) -> Option<AccountId> {
        let takings =
            self.microfinance.takings_loans_by_id.get(&id).map(|(slot, _)| self.accounts.get(*slot).id);
        takings.or_else(|| self.loans.borrower_account(id, &self.accounts))
    }

    /// Returns the ids of all takings loans in ascending order, including those that have moved to another shard.
    pub fn takings_loan_ids(&self) -> impl ExactSizeIterator<Item = LoanNumber> {
        self.microfinance.takings_loans_by_id.keys().copied().collect::<Vec<_>>().into_iter()
    }

    /// Returns a takings loan's balances and classification, unless the loan has moved to another shard.
    pub(super) fn takings_loan_summary(&self, key: TakingsLoanKey) -> Option<TakingsLoanSummary> {
        let (loan, account) = (self.microfinance.loan(key), self.accounts.get_copy(key.0));
        if !self.accounts.serves(account.id) {
            return None;
        }
        let today = self.loans.today().max(loan.as_of);
        let (overdue, days_past_due) = loan.arrears(today);
        let standing = loan.classify(today, days_past_due, self.loans.own_and_current_product(loan).0);
        let is_written_off = loan.repaid_at_write_off.is_some();
        let state = match loan.amendments.sale {
            Some(_) => LoanState::Sold,
            None if loan.amendments.is_cancelled => LoanState::Cancelled,
            None if is_written_off => LoanState::WrittenOff,
            None if loan.amount_owed().is_zero() => LoanState::Closed,
            None => LoanState::Active,
        };
        Some(TakingsLoanSummary {
            id: loan.id,
            account_id: account.id,
            product_id: loan.product_id,
            ledger: account.ledger,
            state,
            disbursed_on: loan.disbursed_on,
            amount: loan.agreed().principal,
            repaid: loan.repaid,
            waived: loan.waived(),
            owed: loan.amount_owed(),
            principal: loan.carrying_principal(),
            overdue: if is_written_off { loan.amount_owed() } else { overdue },
            days_past_due,
            class: if is_written_off { Class::Loss } else { standing.class },
            stage: if is_written_off { 3 } else { standing.stage },
            is_non_accrual: standing.is_non_accrual,
            provision: loan.provision,
            lost_principal: is_written_off.then(|| loan.principal_before_write_off()),
            recovered: loan.recovered_amount(),
            next_due: loan.next_due_date_and_amount(today),
        })
    }

    /// Iterates over the takings loans of the customers that this book serves, in order of id.
    pub fn takings_loans(&self) -> impl Iterator<Item = TakingsLoanSummary> + '_ {
        self.microfinance.takings_loans_by_id.values().filter_map(|key| self.takings_loan_summary(*key))
    }

    /// Returns a takings loan as of the business date.
    pub fn takings_loan(&self, id: LoanNumber) -> Option<TakingsLoanView> {
        let key = *self.microfinance.takings_loans_by_id.get(&id)?;
        let loan = self.microfinance.loan(key);
        let (sale_price, sale_gain) = loan.amendments.sale.and_then(|sale| sale.price_and_gain).unzip();
        let (minimum, final_due_date) = (loan.minimum_payment().to_amount(), loan.final_due_date());
        let unearned_fee = Some(loan.outstanding().interest);
        Some(TakingsLoanView {
            summary: self.takings_loan_summary(key)?,
            terms: TakingsTerms { final_due_date, minimum, ..loan.terms },
            pricing: LoanPricing { unearned_fee, sale_price, sale_gain, ..LoanPricing::default() },
            written_off_on: loan.repaid_at_write_off.and(loan.amendments.last).map(|(_, day)| day),
            fee_earned: loan.amendments.sale.map_or(loan.fee_earned, |sale| sale.fee_earned),
            written_off: (loan.owed_before_write_off() - loan.outstanding()).total(),
            expected_daily_payment: Money::from_minor(loan.amortisation.daily_payment),
            expected_payment_count: loan.amortisation.payment_count,
            daily_rate: loan.amortisation.daily_rate(),
            expected_annual_cost: loan.expected_annual_cost(),
            annual_cost: loan.annual_cost_at_actual_pace(self.loans.today()),
        })
    }

    /// Returns an account's takings loans, oldest first.
    pub fn takings_loans_of(&self, account: AccountId) -> Vec<TakingsLoanView> {
        self.loans_of_account(account).into_iter().filter_map(|id| self.takings_loan(id)).collect()
    }

    pub(crate) fn secured_loan_summary(&self, id: LoanNumber) -> Option<SecuredLoanSummary> {
        let Some(key) = self.microfinance.takings_loans_by_id.get(&id) else {
            return self.ordinary_loan_summary(id);
        };
        let loan = self.takings_loan_summary(*key)?;
        Some(SecuredLoanSummary {
            id,
            account_id: loan.account_id,
            product_id: loan.product_id,
            ledger: loan.ledger,
            debt: loan.owed,
            principal: loan.principal,
            overdue: loan.overdue,
            provision: loan.provision,
            is_written_off: loan.lost_principal.is_some(),
            is_lost: loan.lost_principal.is_some(),
            classification: loan.classification(),
        })
    }

    fn ordinary_loan_summary(&self, id: LoanNumber) -> Option<SecuredLoanSummary> {
        let (slot, loan) = (self.loans.register.slot_of(id)?, self.loans.view(id, &self.accounts)?);
        let follows_debt = self.behaviour().keeps_security_until_repaid();
        let (debt, overdue) = match (loan.state, loan.given_up) {
            (LoanState::WrittenOff, Some(lost)) => {
                let claim = (lost.parts.total() - lost.recovered).clamp_to_non_negative();
                (claim.min(lost.parts.principal), claim)
            }
            (LoanState::Sold, _) if !follows_debt => (Money::ZERO, Money::ZERO),
            (LoanState::Active | LoanState::ChargedOff | LoanState::Sold, _) => {
                // Arrears of interest or fees stay secured after the last principal is repaid.
                let (principal, overdue) = (loan.outstanding.principal, loan.overdue.total());
                (if principal.is_zero() && follows_debt { overdue } else { principal }, overdue)
            }
            _ => (Money::ZERO, Money::ZERO),
        };
        Some(SecuredLoanSummary {
            id,
            account_id: loan.account_id,
            product_id: loan.product_id,
            ledger: self.loans.product(loan.product_id)?.ledger,
            debt,
            principal: if loan.state == LoanState::Active { loan.outstanding.principal } else { Money::ZERO },
            overdue,
            provision: -self.loans.posted_position_and_accrual(slot, &self.accounts).0[Role::Provision],
            is_written_off: loan.state == LoanState::WrittenOff,
            is_lost: loan.given_up.is_some(),
            classification: loan.standing,
        })
    }

    /// Returns the part of a guarantor's liability that is on hold in this book.
    pub(super) fn locally_held_liability(
        &self,
        guarantor: AccountId,
        loan_id: LoanNumber,
        liability: Money,
    ) -> Money {
        let restrictions =
            self.accounts.slot_of(guarantor).and_then(|slot| self.account_restrictions.get(slot));
        let hold = restrictions.and_then(|restrictions| restrictions.holds.get(&loan_id.get()));
        Money::from_minor(hold.map_or(0, |hold| hold.amount.get()).min(liability.to_amount().get()))
    }

    /// Returns the part of a guarantor's hold that the account's balance covers after all other holds.
    pub(crate) fn local_funded_guarantee_amount(
        &self,
        guarantor: AccountId,
        loan_id: LoanNumber,
        liability: Money,
    ) -> Money {
        let held = self.locally_held_liability(guarantor, loan_id, liability);
        self.accounts
            .slot_of(guarantor)
            .map_or(Money::ZERO, |slot| held.min(self.unencumbered_balance(slot, held)))
    }

    /// Returns the amount that a party on another shard last reported as available.
    fn remote_party_available_amount(
        &self,
        loan_id: LoanNumber,
        provider_account: AccountId,
        role: SecurityProviderRole,
    ) -> Option<Money> {
        let LoanSecurity { borrower, product_id, .. } = *self.microfinance.security_by_loan.get(&loan_id)?;
        self.microfinance
            .cross_shard_security
            .security_link_state(&SecurityLink { loan_id, provider_account, role, borrower, product_id })
            .available_cover
    }

    /// Returns the part of a guarantor's liability that their held savings cover, on whichever shard they are.
    pub(super) fn funded_guarantee_amount(
        &self,
        guarantor: AccountId,
        loan_id: LoanNumber,
        liability: Money,
    ) -> Money {
        if self.is_local_account(guarantor) {
            return self.local_funded_guarantee_amount(guarantor, loan_id, liability);
        }
        self.remote_party_available_amount(loan_id, guarantor, SecurityProviderRole::Guarantor)
            .unwrap_or(liability)
            .min(liability)
    }

    /// Returns a loan's cover from guarantees and from collateral.
    fn guarantee_and_collateral_cover(&self, id: LoanNumber, security: &LoanSecurity) -> (Money, Money) {
        let guarantees = security.guarantees.iter();
        let held = guarantees
            .map(|(guarantor, guarantee)| {
                self.funded_guarantee_amount(*guarantor, id, guarantee.amount_on_hold)
            })
            .sum();
        let pledges = security.pledges.keys().filter_map(|key| self.pledge_view(id, *key));
        (held, pledges.map(|pledge| pledge.covered_amount).sum())
    }

    /// Returns the part of a loan's principal that its product exempts from provisioning.
    pub(super) fn principal_exempt_from_provision(&self, loan: &SecuredLoanSummary) -> Money {
        let state = &self.microfinance;
        let (Some(security), Some(policy)) =
            (state.security_by_loan.get(&loan.id), state.provision_cover_policies.get(&loan.product_id))
        else {
            return Money::ZERO;
        };
        let (held, pledged) = self.guarantee_and_collateral_cover(loan.id, security);
        let has_group = security.liable_group_leader.is_some();
        let by_group = if has_group { percent_of(loan.principal, policy.group) } else { Money::ZERO };
        (percent_of(held, policy.guarantee_weight) + percent_of(pledged, policy.collateral) + by_group)
            .min(loan.principal)
    }

    fn guarantee_view(&self, loan_id: LoanNumber, guarantor: AccountId) -> Option<GuaranteeView> {
        let guarantee = self.microfinance.security_by_loan.get(&loan_id)?.guarantees.get(&guarantor)?;
        Some(GuaranteeView {
            loan_id,
            guarantor_account_id: guarantor,
            amount: guarantee.amount,
            held: self.funded_guarantee_amount(guarantor, loan_id, guarantee.amount_on_hold),
            paid_by_guarantor: guarantee.paid_by_guarantor,
        })
    }

    /// Describes a guarantee for a loan on another shard.
    fn remote_guarantee_view(
        &self,
        SecurityProviderCommitment { link, fulfilled_request, paid_by_guarantor }: &SecurityProviderCommitment,
    ) -> GuaranteeView {
        let SecurityLinkRequest { amount, amount_on_hold: held, .. } = *fulfilled_request;
        let held = self.local_funded_guarantee_amount(link.provider_account, link.loan_id, held);
        GuaranteeView {
            loan_id: link.loan_id,
            guarantor_account_id: link.provider_account,
            amount,
            held,
            paid_by_guarantor: *paid_by_guarantor,
        }
    }

    /// Iterates over an item's pledges for loans on other shards.
    fn remote_pledge_views(&self, key: CollateralKey) -> impl Iterator<Item = PledgeView> + '_ {
        self.microfinance
            .cross_shard_security
            .commitments_of(key.0, SecurityProviderRole::CollateralOwner(key.1))
            .map(move |one| PledgeView {
                loan_id: one.link.loan_id,
                owner_account_id: key.0,
                collateral_id: key.1,
                amount: one.fulfilled_request.amount,
                covered_amount: self.microfinance.pledge_cover(key, one.fulfilled_request.amount_on_hold),
            })
    }

    fn pledge_view(&self, loan_id: LoanNumber, key: CollateralKey) -> Option<PledgeView> {
        let security = self.microfinance.security_by_loan.get(&loan_id)?;
        let amount = *security.pledges.get(&key)?;
        let covered_amount = if security.has_outstanding_debt {
            let reported = self.remote_party_available_amount(
                loan_id,
                key.0,
                SecurityProviderRole::CollateralOwner(key.1),
            );
            reported.unwrap_or_else(|| self.microfinance.pledge_cover(key, amount)).min(amount)
        } else {
            Money::ZERO
        };
        Some(PledgeView { loan_id, owner_account_id: key.0, collateral_id: key.1, amount, covered_amount })
    }

    /// Returns the security of a loan of either kind, which may be empty, or `None` if there is no such loan.
    pub fn loan_security(&self, id: LoanNumber) -> Option<LoanSecurityView> {
        let (loan, unsecured) = (self.secured_loan_summary(id)?, LoanSecurity::default());
        let security = self.microfinance.security_by_loan.get(&id).unwrap_or(&unsecured);
        let (held, pledged) = self.guarantee_and_collateral_cover(id, security);
        Some(LoanSecurityView {
            loan_id: id,
            product_id: loan.product_id,
            account_id: loan.account_id,
            ledger: loan.ledger,
            principal: loan.principal,
            overdue: loan.overdue,
            secured_amount: held + pledged,
            provision_exempt_principal: self.principal_exempt_from_provision(&loan),
            provision_relief: security.provision_relief,
            guarantees: security.guarantees.keys().filter_map(|one| self.guarantee_view(id, *one)).collect(),
            pledges: security.pledges.keys().filter_map(|key| self.pledge_view(id, *key)).collect(),
            group_leader_account_id: security.liable_group_leader,
            paid_by_group: security.paid_by_group,
        })
    }

    /// Returns a product's cover policy, if it has one.
    pub fn cover_policy(
        &self,
        product: crate::ProductNumber,
    ) -> Option<crate::microfinance::ProvisionCoverPolicy> {
        self.microfinance.provision_cover_policies.get(&product).copied()
    }

    /// Returns the guarantees, the collateral and the group of an account, or `None` if it does not exist.
    pub fn account_security(&self, account_id: AccountId) -> Option<AccountSecurityView> {
        let (state, slot) = (&self.microfinance, self.accounts.slot_of(account_id)?);
        let own = (account_id, LoanNumber::ZERO)..=(account_id, LoanNumber::MAX);
        let guarantees = state.loans_by_guarantor.range(own);
        let remote = state.cross_shard_security.commitments_of(account_id, SecurityProviderRole::Guarantor);
        let mut guarantees: Vec<GuaranteeView> = (guarantees
            .filter_map(|(_, id)| self.guarantee_view(*id, account_id)))
        .chain(remote.map(|commitment| self.remote_guarantee_view(commitment)))
        .collect();
        guarantees.sort_by_key(|guarantee| guarantee.loan_id);
        let collateral =
            state.collateral.range((account_id, 0)..=(account_id, u128::MAX)).map(|(key, item)| {
                let local = item.loans.iter().filter_map(|id| self.pledge_view(*id, *key));
                let mut pledges: Vec<PledgeView> = local.chain(self.remote_pledge_views(*key)).collect();
                pledges.sort_by_key(|pledge| pledge.loan_id);
                CollateralView {
                    collateral_id: key.1,
                    kind: item.kind,
                    value: item.latest_valuation(),
                    pledged: state.pledged_amount(*key),
                    valuations: item.valuations.clone(),
                    pledges,
                }
            });
        let members = state.group_leader_of(account_id).map(|leader| state.group_members_of(leader).to_vec());
        Some(AccountSecurityView {
            account_id,
            ledger: self.accounts.get(slot).ledger,
            guarantees,
            collateral: collateral.collect(),
            group_members: members.unwrap_or_default(),
        })
    }
}
