//! The two shards' parts of a loan event with a [remote account](crate::remote_account).

use super::posting::PostingTransferChain;
use crate::Book;
use crate::account::AccountFlags;
use crate::bank_ids::Originator;
use crate::context::{CommandContext, CrossShardFacts};
use crate::loan::order::{LoanAction, LoanOperation, PaymentDirection};
use crate::loan::plan::LoanPlan;
use crate::loan::timestamps::TIMESTAMPS_PER_EVENT;
use crate::payment::clearing::{Step, step_id, to_submitted_transfer};
use crate::payment::plan::{BalanceEffect, SpendingKind, TransferPlan};
use crate::payment::side::SideAction;
use crate::prefetch::Prefetch;
use crate::quantity::{AccountId, Amount, Timestamp, TransferId};
use crate::remote_account::{AccountStanding, LoanSideResult, RemoteAccount};
use crate::transfer::Transfer;
use fen_loans::control::{Role, control_account, write_legs_for_change};
use fen_loans::money::Money;
use fen_loans::status::LoanStatus;

/// What a loan event moves into or out of an account.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LoanPayment {
    /// The account.
    pub account: AccountId,
    /// Whether the account is debited.
    pub is_debit: bool,
    /// The amount.
    pub amount: Amount,
    /// One of the product's control accounts, or zero if it is not known.
    pub control_account: AccountId,
}

impl LoanPayment {
    /// Sums an account's legs, which are given from payer to payee.
    pub fn of_legs(account: AccountId, legs: &[Transfer]) -> Self {
        let first = legs.first().copied().unwrap_or_default();
        let is_debit = first.debit_account_id == account;
        let control_account = if is_debit { first.credit_account_id } else { first.debit_account_id };
        let amount = legs.iter().fold(Amount::ZERO, |sum, leg| sum.saturating_add(leg.amount));
        Self { account, is_debit, amount, control_account }
    }

    /// Returns the payee that spending rules see. The lowest byte of a control account's id is its role.
    fn principal_account(&self) -> AccountId {
        AccountId::new(self.control_account.get() & !0xff | u128::from(Role::Principal.number()))
    }
}

impl Book {
    /// Returns the payment that an event requests, or that it reverses. The amount is the stated one.
    pub fn requested_loan_payment(&self, operation: &LoanOperation) -> Option<LoanPayment> {
        let reversed = if let LoanAction::Reverse { event_id } = operation.act {
            Some(self.applied_loan_operation(event_id)?.0)
        } else {
            None
        };
        let event = reversed.as_ref().unwrap_or(operation);
        let is_collected = event.act.payment_direction()? == PaymentDirection::Collected;
        let stated = event.act.payment_account().filter(|account| !account.is_zero());
        Some(LoanPayment {
            account: stated.or_else(|| self.borrower_of(event.loan_id))?,
            is_debit: is_collected == reversed.is_none(),
            amount: event.act.amount()?,
            control_account: AccountId::ZERO,
        })
    }

    /// Returns the standing of an account for an event's payment towards another customer's loan, or from it.
    pub fn account_standing(&self, operation: &LoanOperation, payment: &LoanPayment) -> AccountStanding {
        let Some(slot) = self.accounts.slot_of(payment.account) else { return AccountStanding::default() };
        let (account, amount) = (self.accounts.get(slot), payment.amount);
        let repays = operation.act.payment_direction() == Some(PaymentDirection::Collected);
        let voluntary =
            self.third_party_payment(slot, payment.principal_account(), amount).filter(|_| repays);
        let context =
            &CommandContext { prefetch: &Prefetch::empty(), cross_shard: &CrossShardFacts::default() };
        let restriction = voluntary
            .and_then(|paid| self.repayment_rejection(operation.id, &paid, self.clock.plus(1), context))
            .filter(|_| !account.flags.contains(AccountFlags::CLOSED));
        let total = if payment.is_debit {
            account.debits_posted.saturating_add(account.debits_pending)
        } else {
            account.credits_posted.saturating_add(account.credits_pending)
        };
        let money = Money::from_amount(amount).filter(|_| total.checked_add(amount).is_some());
        let rejection = restriction.map(LoanStatus::Payment).or_else(|| match money {
            Some(money) => self.posting_rejection(slot, if payment.is_debit { money } else { -money }),
            None => Some(LoanStatus::Overflows),
        });
        AccountStanding {
            spendable: self.spendable_amount(slot).to_amount(),
            counted_spending: voluntary.map_or(0, |paid| paid.counted_amount()),
            ledger: account.ledger,
            rejection: rejection.map_or(0, LoanStatus::number),
            is_closed: account.flags.contains(AccountFlags::CLOSED).into(),
            is_customer_closed: self.account_restrictions.customers.is_closed(payment.account).into(),
        }
    }

    /// Applies a log entry with a client's event on its loan's shard. [`SideAction::Check`] returns the event's legs. So does
    /// any other action if they are not those in [`CrossShardFacts::remote_account`].
    ///
    /// # Panics
    /// Panics like [`Book::apply`].
    pub fn apply_loan_side(
        &mut self,
        (action, operation): (SideAction, &LoanOperation),
        last: Timestamp,
        prefetch: &Prefetch,
        facts: &CrossShardFacts,
    ) -> LoanSideResult {
        let (context, operation) = (&CommandContext { prefetch, cross_shard: facts }, &mut operation.clone());
        let now = self.begin_command(usize::try_from(TIMESTAMPS_PER_EVENT).unwrap_or(usize::MAX), last);
        self.expire_pending_transfers(now);
        let planned = self.plan_loan_operation(operation, Originator::Client, last, context, None);
        let legs = planned.as_ref().map_or_default(|plan| self.remote_legs(operation, plan, facts));
        let assumed = facts.remote_account.iter().flat_map(|remote| &remote.legs);
        let result = match planned {
            Err(rejection) if action != SideAction::Check => LoanSideResult::Decided(rejection),
            Ok(plan)
                if action != SideAction::Check
                    && assumed.map(to_submitted_transfer).eq(legs.iter().copied()) =>
            {
                self.record_caller();
                LoanSideResult::Decided(self.post_loan_operation(
                    operation,
                    plan,
                    Originator::Client,
                    last,
                    context,
                ))
            }
            Ok(_) | Err(_) => LoanSideResult::Legs(legs),
        };
        self.end_command(last);
        result
    }

    /// Returns the remote account of a plan, in which the product's clearing account stands in for it.
    #[inline]
    pub(super) fn remote_account_of<'a>(
        &self,
        plan: &LoanPlan,
        facts: &'a CrossShardFacts,
    ) -> Option<&'a RemoteAccount> {
        let (remote, (slot, _)) = (facts.remote_account.as_ref()?, plan.external_account_change?);
        (self.accounts.get(slot).id == control_account(plan.product_id, Role::Clearing)).then_some(remote)
    }

    /// Returns the transfers of a plan that debit or credit its remote account. They precede the others. Two shards generate
    /// the same ids for their own postings, so a leg's id derives from the event's instead.
    fn remote_legs(
        &self,
        operation: &LoanOperation,
        plan: &LoanPlan,
        facts: &CrossShardFacts,
    ) -> Vec<Transfer> {
        let remote = self.remote_account_of(plan, facts).zip(plan.external_account_change);
        let Some((remote, (stand_in, _))) = remote else { return Vec::new() };
        let (product, mut legs) = (&self.loans.products[&plan.product_id], Vec::new());
        let (change, _) = self.posted_change(operation, plan);
        write_legs_for_change(
            &product.control_account_slots,
            &change,
            plan.external_account_change,
            &mut legs,
        );
        legs.extend(self.merchant_fee_leg(plan));
        let count = legs.iter().take_while(|leg| [leg.debit, leg.credit].contains(&stand_in)).count();
        let chain = PostingTransferChain {
            legs: &legs,
            remote_legs: &[],
            shared_fields: &super::shared_fields_of(operation, 0),
            ledger: product.current().ledger,
            first_timestamp: 1,
        };
        let ids = core::iter::successors(Some(TransferId::new(operation.id)), |id| {
            Some(step_id(*id, Step::LoanLeg))
        });
        let account = |slot| if slot == stand_in { remote.id } else { self.accounts.get(slot).id };
        let build = |(index, id): (usize, TransferId)| Transfer {
            id,
            debit_account_id: account(legs[index].debit),
            credit_account_id: account(legs[index].credit),
            ..chain.build_transfer(self, index)
        };
        (0..count).zip(ids).map(build).collect()
    }

    /// Applies a log entry that claims, posts or releases an event's legs on their account's shard. `facts` has this shard's
    /// records of them, and the standing that accepted them. Each leg uses one timestamp.
    ///
    /// # Panics
    /// Panics like [`Book::apply`], and if legs that must be claimed are not.
    pub fn apply_account_side(
        &mut self,
        (action, operation): (SideAction, &LoanOperation),
        last: Timestamp,
        prefetch: &Prefetch,
        facts: &CrossShardFacts,
    ) {
        let RemoteAccount { id, standing, legs } =
            facts.remote_account.as_ref().expect("a side has its legs");
        let now = self.begin_command(legs.len(), last);
        self.expire_pending_transfers(now);
        if action != SideAction::Claim {
            let claim =
                self.pendings.find_in_flight_payment(legs[0].id).expect("the side is claimed").transfer;
            self.return_counted_repayment(&claim, last);
            self.release_claims(legs, now);
        }
        if action == SideAction::PostClaimed {
            self.record_caller();
            self.remove_repayment_from_spending(
                operation,
                last,
                &CommandContext { prefetch, cross_shard: facts },
            );
        }
        if action != SideAction::Release {
            let counted = standing.map_or(0, |standing| standing.counted_spending);
            self.write_legs(action, legs, counted, now);
            let submitted: Vec<Transfer> = legs.iter().map(to_submitted_transfer).collect();
            let payment = LoanPayment::of_legs(*id, &submitted);
            if let Some(payer) = self.accounts.slot_of(*id).filter(|_| counted > 0) {
                self.count_operation_as_spending(
                    payer,
                    payment.principal_account(),
                    payment.amount,
                    now.plus(1),
                );
            }
        }
        self.end_command(last);
    }

    /// Claims or posts legs, with the timestamps that follow `after`.
    fn write_legs(&mut self, action: SideAction, legs: &[Transfer], counted_spending: u64, after: Timestamp) {
        for (position, leg) in (1..).zip(legs) {
            let (timestamp, is_first) = (after.plus(position), position == 1);
            let slot_of =
                |account| self.accounts.slot_of(account).expect("a claim's accounts stay on their shard");
            // A deposit counts the event as one payment of its holder, like the one transfer that has the client's id.
            let is_holders = is_first && action != SideAction::Claim;
            let plan = TransferPlan {
                record: Transfer {
                    timestamp,
                    user_data_64: if is_first { counted_spending } else { 0 },
                    ..*leg
                },
                debit: slot_of(leg.debit_account_id),
                credit: slot_of(leg.credit_account_id),
                chain_start_timestamp: after.plus(1),
                effect: BalanceEffect::Post,
                spending_kind: SpendingKind::Exempt(if is_holders { timestamp } else { Timestamp::ZERO }),
            };
            if action == SideAction::Claim { self.claim(&plan) } else { self.post_transfer(&plan) }
        }
    }
}
