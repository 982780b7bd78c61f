//! Collection of receivables when their due date is closed. The debtor pays all holders pro rata, as far as
//! its balance allows. The guarantor of a part pays what the debtor does not.
//!
//! The gateway makes the payments to other shards between two day-end chunks. Until then, their amounts are
//! not available for other claims, and no further day is closed in the same chunk.

use crate::account::AccountFlags;
use crate::bank_ids::{Originator, bank_generated_transfer_id};
use crate::context::CommandContext;
use crate::customer::available_balance;
use crate::day_end_task::DayEndTask;
use crate::home::{Home, home};
use crate::loan::order::{LoanAction, LoanOperation, Opening};
use crate::loan::timestamps::TIMESTAMPS_PER_EVENT;
use crate::quantity::{AccountId, Amount, BusinessDate, Code, Timestamp, TransferId};
use crate::receivables::order::LatePaymentTerms;
use crate::receivables::register::day_from_number;
use crate::receivables::tables::{
    Assignment, AssignmentKind, Claim, ClaimPart, FLAG_FOLLOWS_REJECTION, FLAG_PAYMENT_IN_FLIGHT,
    FLAG_PAYMENT_REJECTED, FLAG_VALUE_DATED,
};
use crate::receivables::{CLAIM_DUE_PAYMENT_CODE, RECOURSE_CODE};
use crate::restriction::register::AccountRestrictions;
use crate::status::CreateTransferStatus;
use crate::transfer::Transfer;
use crate::{Book, ProductNumber};
use fen_loans::control::ROLES;
use fen_loans::product::SpecifiedTerms;
use fen_loans::status::LoanStatus;
use fen_terms::{Day, Percent, Rate};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

/// The number of timestamps that count as one unit of the day-end budget.
const TIMESTAMPS_PER_DAY_END_WORK_UNIT: u64 = 64;

/// A payment for one part of a claim.
struct ClaimPartPayment {
    claim_index: u32,
    assignment_kind: AssignmentKind,
    holder: AccountId,
    payer: AccountId,
    guarantor_link: u32,
    amount: u128,
    /// The total paid for the part of the claim, including penalty interest.
    total_paid: u128,
}

/// The penalty interest terms of a claim on the payment date.
#[derive(Clone, Copy)]
pub(super) struct LatePenalty {
    terms: LatePaymentTerms,
    days_late: u32,
}

impl LatePenalty {
    pub(super) fn for_payment_on(claim: &Claim, on: Day) -> Self {
        let days_late = u32::try_from(day_from_number(claim.due_on).days_until(on)).unwrap_or(0);
        Self { terms: claim.late_terms(), days_late }
    }

    fn penalty_on(self, amount: u128) -> u128 {
        self.terms.penalty(amount, self.days_late)
    }

    /// Returns the largest part of `amount` that `money` covers, including penalty interest.
    pub(super) fn max_amount_payable_after_penalty(self, money: u128, amount: u128) -> u128 {
        let total_cost = |amount: u128| amount.saturating_add(self.penalty_on(amount));
        if total_cost(amount) <= money {
            return amount;
        }
        // If the funds do not cover everything, both values are far below 2^64. Estimate, then adjust for
        // rounding.
        let denominator = LatePaymentTerms::PENALTY_RATE_DENOMINATOR
            .saturating_add(self.terms.penalty_rate_numerator(self.days_late));
        let mut payable_max = money
            .saturating_mul(LatePaymentTerms::PENALTY_RATE_DENOMINATOR)
            .checked_div(denominator)
            .unwrap_or(0)
            .min(amount);
        while total_cost(payable_max) > money {
            payable_max = payable_max.saturating_sub(1);
        }
        while total_cost(payable_max.saturating_add(1)) <= money {
            payable_max = payable_max.saturating_add(1);
        }
        payable_max
    }
}

/// Returns an id for a cross-shard payment that no client would choose. The high bits are the time in
/// milliseconds, as in a version 7 UUID. The low bits are a hash of the claim, the holder and the timestamp.
fn cross_shard_payment_id(claim: u128, holder: AccountId, timestamp: Timestamp) -> u128 {
    let mut hasher = Sha256::new();
    hasher.update(b"fen receivable");
    hasher.update(claim.to_le_bytes());
    hasher.update(holder.get().to_le_bytes());
    hasher.update(timestamp.get().to_le_bytes());
    let digest: [u8; 32] = hasher.finalize().into();
    let mut id_bytes = [0; 16];
    id_bytes.iter_mut().zip(digest).take(10).for_each(|(target, byte)| *target = byte);
    u128::from(timestamp.get() / 1_000_000) << 80 | u128::from_le_bytes(id_bytes)
}

impl Book {
    /// Pays claims whose due date has passed, until the day-end budget or the timestamps run out. Returns the
    /// budget consumed.
    pub(crate) fn collect_receivables(
        &mut self,
        starting_day: Day,
        budget: usize,
        timestamp: &mut Timestamp,
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> usize {
        let Some(yesterday) = starting_day.plus_days(-1) else { return 0 };
        let mut used = 0_usize;
        let in_flight = self.receivables.in_flight_count();
        while used < budget {
            let Some(claim_index) = self.receivables.next_due_claim(starting_day) else { break };
            if self.lacks_conversion_loan_id(&self.receivables.claim_at(claim_index), context.cross_shard) {
                return budget;
            }
            self.current_day_end_task = Some(DayEndTask::Receivable(claim_index));
            let parts = self.receivables.claim_at(claim_index).part_count;
            // Each part needs at most two payments, plus one for the bank's parts after conversion to a loan.
            // The per-product loan accruals are posted afterwards.
            let needed = u64::from(parts).saturating_mul(3).saturating_add(TIMESTAMPS_PER_EVENT);
            let reserve =
                u64::try_from(fen_loans::product::PRODUCTS_MAX.saturating_add(ROLES)).unwrap_or(u64::MAX);
            let remaining = last.get().saturating_sub(timestamp.get()).saturating_sub(reserve);
            if needed > remaining {
                return budget;
            }
            let before = *timestamp;
            self.loans.business_date = Some(yesterday.max(self.loans.today()));
            let next = if self.collect_receivable(claim_index, yesterday, timestamp, context) {
                Some(starting_day)
            } else {
                None
            };
            self.receivables.schedule_processing_day(claim_index, next.and_then(|next| next.plus_days(1)));
            let timestamps = timestamp.get().saturating_sub(before.get()) / TIMESTAMPS_PER_DAY_END_WORK_UNIT;
            used = used.saturating_add(1).saturating_add(usize::try_from(timestamps).unwrap_or(usize::MAX));
        }
        let has_ordered = self.receivables.in_flight_count() > in_flight;
        if has_ordered && self.behaviour().pays_remote_holders_on_the_due_date() { budget } else { used }
    }

    /// Pays one claim. Returns whether an amount is still outstanding.
    fn collect_receivable(
        &mut self,
        claim_index: u32,
        on: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> bool {
        let claim = *self.receivables.claim_at(claim_index);
        if !self.serves_claims_of(claim.debtor) {
            return false;
        }
        let parts: Vec<(AccountId, u32, u128)> = (self.receivables.parts_of(claim_index))
            .filter(|part| part.reserving_assignment_link == 0)
            .map(|part| (part.holder, part.guarantor_link, part.amount))
            .collect();
        let total = parts.iter().fold(0_u128, |sum, (_, _, amount)| sum.saturating_add(*amount));
        let late = LatePenalty::for_payment_on(&claim, on);
        let payable = late.max_amount_payable_after_penalty(self.debtor_funds_for_claim(&claim), total);
        // Each share is the difference between two cumulative amounts, so nothing is lost to rounding.
        let cumulative_share = |sum: u128| payable.saturating_mul(sum).checked_div(total).unwrap_or(0);
        let rejected_recourse = self.rejected_recourse_of_bank(claim_index);
        let mut recourse_after_conversion = Vec::new();
        let mut before = 0_u128;
        for (holder, guarantor_link, amount) in parts {
            let after = before.saturating_add(amount);
            let share = cumulative_share(after).saturating_sub(cumulative_share(before));
            let penalty = late
                .penalty_on(cumulative_share(after))
                .saturating_sub(late.penalty_on(cumulative_share(before)));
            before = after;
            let due = ClaimPartPayment {
                claim_index,
                assignment_kind: AssignmentKind::Paid,
                holder,
                payer: claim.debtor,
                guarantor_link,
                amount: share,
                total_paid: share.saturating_add(penalty),
            };
            let is_paid = self.pay_claim_part(&due, on, timestamp, context);
            let unpaid = if is_paid { amount.saturating_sub(share) } else { amount };
            let payer = self.receivables.guarantors_of(guarantor_link).next();
            if let Some(payer) = payer {
                let amount =
                    late.max_amount_payable_after_penalty(self.collectable_amount_max(payer), unpaid);
                let total_paid = amount.saturating_add(late.penalty_on(amount));
                let recourse = ClaimPartPayment {
                    claim_index,
                    assignment_kind: AssignmentKind::Returned,
                    holder,
                    payer,
                    guarantor_link,
                    amount,
                    total_paid,
                };
                if rejected_recourse.contains(&(holder, payer)) {
                    // Another request would reserve the part again, and a reserved part is not converted.
                    recourse_after_conversion.push(recourse);
                } else {
                    self.pay_claim_part(&recourse, on, timestamp, context);
                }
            }
        }
        if !self.convert_unpaid_to_loan(claim_index, on, timestamp, context) {
            for recourse in &recourse_after_conversion {
                self.pay_claim_part(recourse, on, timestamp, context);
            }
        }
        self.receivables.claim_at(claim_index).outstanding > 0
    }

    /// Returns the holder and the guarantor of each rejected cross-shard recourse payment to the bank, if the
    /// claim can become a loan.
    fn rejected_recourse_of_bank(&self, claim_index: u32) -> BTreeSet<(AccountId, AccountId)> {
        let has_product =
            self.receivables.claim_at(claim_index).overdue_loan_product_id != ProductNumber::ZERO;
        if !has_product || !self.behaviour().converts_after_rejected_recourse() {
            return BTreeSet::new();
        }
        self.receivables
            .assignments_of(claim_index)
            .filter(|payment| {
                payment.kind() == Some(AssignmentKind::Returned)
                    && payment.has_state_flag(FLAG_PAYMENT_REJECTED)
                    && self.is_bank_account(payment.from)
            })
            .map(|payment| (payment.from, payment.to))
            .collect()
    }

    /// Converts the unpaid parts held by the bank into a loan to the debtor, due the next day. It then
    /// accrues interest, ages, and is classified, provisioned and collected like any other loan. Returns whether
    /// a loan was created.
    fn convert_unpaid_to_loan(
        &mut self,
        claim_index: u32,
        on: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> bool {
        let claim = *self.receivables.claim_at(claim_index);
        let Some(product) = self.loans.product(claim.overdue_loan_product_id) else { return false };
        let periods = (product.terms.periods.is_none() && product.terms.due_dates.is_none()).then_some(1);
        // The debt exists, so it is converted even if the product's rate was removed after the confirmation. Only a
        // receivable that is older than the rule can have a product that never had one.
        let lacks_rate = self.behaviour().requires_stated_rate() && !product.has_rate();
        let rate = lacks_rate
            .then(|| self.loans.last_stated_rate(product.number()).unwrap_or(Rate::annual(Percent::ZERO)));
        let terms =
            SpecifiedTerms { rate, periods, first_due_on: on.plus_days(1), ..SpecifiedTerms::default() };
        let parts: Vec<ClaimPart> = self.receivables.parts_of(claim_index).copied().collect();
        let bank_parts = parts
            .into_iter()
            .filter(|part| part.reserving_assignment_link == 0 && self.is_bank_account(part.holder));
        let bank_parts: Vec<ClaimPart> = bank_parts.collect();
        let amount = bank_parts.iter().fold(0_u128, |sum, part| sum.saturating_add(part.amount));
        if amount == 0 {
            return false;
        }
        let id = bank_generated_transfer_id(timestamp.plus(1)).get();
        *timestamp = timestamp.plus(TIMESTAMPS_PER_EVENT);
        let Some(loan_id) = self.conversion_loan_id(&claim, id, *timestamp, context.cross_shard) else {
            return false;
        };
        let mut operation = LoanOperation {
            id,
            loan_id,
            effective_on: BusinessDate::from(on),
            act: LoanAction::Disburse(Box::new(Opening {
                product_id: claim.overdue_loan_product_id,
                account_id: claim.debtor,
                amount: Amount::new(amount),
                terms,
                ..Opening::default()
            })),
        };
        if self.apply_loan_operation(&mut operation, Originator::Bank, *timestamp, context).status
            != LoanStatus::Created
        {
            // The claim remains overdue, and the next day-end retries.
            return false;
        }
        for ClaimPart { holder, guarantor_link, amount, .. } in bank_parts {
            let payer = claim.debtor;
            let due = ClaimPartPayment {
                claim_index,
                assignment_kind: AssignmentKind::Paid,
                holder,
                payer,
                guarantor_link,
                amount,
                total_paid: amount,
            };
            self.pay_claim_part(&due, on, timestamp, context);
        }
        true
    }

    /// Returns whether an account belongs to the bank: one of its own, or a local account that may go
    /// negative without limit.
    pub(super) fn is_bank_account(&self, account: AccountId) -> bool {
        let Some(slot) = self.accounts.slot_of(account) else { return false };
        home(account) == Home::Everywhere
            || !self.accounts.get(slot).flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
    }

    /// Returns how much a debtor can pay towards a claim. Funds that were on hold when the claim was
    /// confirmed are excluded while the hold lasts.
    fn debtor_funds_for_claim(&self, claim: &Claim) -> u128 {
        let payable_max = self.collectable_amount_max(claim.debtor);
        let slot = self.accounts.slot_of(claim.debtor).filter(|_| claim.amount_on_hold() > 0);
        let held = slot
            .and_then(|slot| self.account_restrictions.get(slot))
            .map_or(0, AccountRestrictions::total_held);
        let (Some(slot), true) = (slot, held > 0) else { return payable_max };
        let free = available_balance(self.accounts.get(slot))
            .saturating_sub_unsigned(held.min(u128::from(claim.amount_on_hold())));
        payable_max.min(
            u128::try_from(free).unwrap_or(0).saturating_sub(self.in_flight_amount_due_from(claim.debtor)),
        )
    }

    /// Returns the maximum amount by which an account can be debited. For an account on another shard, returns
    /// `u128::MAX`, so that the full amount due is requested.
    fn collectable_amount_max(&self, account: AccountId) -> u128 {
        let capacity =
            |slot| self.debit_amount_max(slot).saturating_sub(self.in_flight_amount_due_from(account));
        self.accounts.slot_of(account).map_or(u128::MAX, capacity)
    }

    /// Returns the amount due that an account has been ordered to pay to other shards but has not paid yet,
    /// including the remainder of its spending rule.
    fn in_flight_amount_due_from(&self, payer: AccountId) -> u128 {
        let in_flight = self.receivables.in_flight_assignments();
        let ordered = in_flight.filter(|payment| {
            payment.to == payer
                && payment.has_state_flag(FLAG_VALUE_DATED)
                && !payment.has_state_flag(FLAG_FOLLOWS_REJECTION)
        });
        let remainder = self.accounts.slot_of(payer).map_or(0, |slot| self.queued_remainder_amount(slot));
        ordered.fold(remainder, |sum: u128, payment| sum.saturating_add(payment.price))
    }

    /// Returns the flags of a payment that is ordered across shards.
    fn cross_shard_payment_flags(&self, due: &ClaimPartPayment) -> u16 {
        let earlier = self.receivables.assignments_of(due.claim_index).filter(|other| {
            (other.kind(), other.from, other.to) == (Some(due.assignment_kind), due.holder, due.payer)
                && !other.has_state_flag(FLAG_PAYMENT_IN_FLIGHT)
        });
        let follows_rejection = self.behaviour().collects_past_rejected_payments()
            && earlier.last().is_some_and(|previous| previous.has_state_flag(FLAG_PAYMENT_REJECTED));
        let retry = if follows_rejection { FLAG_FOLLOWS_REJECTION } else { 0 };
        let value_dated =
            if self.behaviour().pays_remote_holders_on_the_due_date() { FLAG_VALUE_DATED } else { 0 };
        FLAG_PAYMENT_IN_FLIGHT | value_dated | retry
    }

    fn is_closed_local_account(&self, account: AccountId) -> bool {
        self.accounts
            .slot_of(account)
            .is_some_and(|slot| self.accounts.get(slot).flags.contains(AccountFlags::CLOSED))
    }

    /// Pays for a part of a claim, or reserves it until the gateway has made the cross-shard payment. Returns
    /// `false` if the payment is rejected.
    fn pay_claim_part(
        &mut self,
        due: &ClaimPartPayment,
        on: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> bool {
        if due.amount == 0 {
            return false;
        }
        *timestamp = timestamp.plus(1);
        let claim = *self.receivables.claim_at(due.claim_index);
        let is_local = |account| self.accounts.slot_of(account).is_some();
        let is_same_shard = is_local(due.holder) && is_local(due.payer);
        let id = if is_same_shard {
            bank_generated_transfer_id(*timestamp).get()
        } else {
            cross_shard_payment_id(claim.id, due.holder, *timestamp)
        };
        if is_same_shard {
            let payment = Transfer {
                id: TransferId::new(id),
                debit_account_id: due.payer,
                credit_account_id: due.holder,
                amount: Amount::new(due.total_paid),
                user_data_128: claim.id,
                ledger: claim.ledger,
                code: Code::new(if due.assignment_kind == AssignmentKind::Paid {
                    CLAIM_DUE_PAYMENT_CODE
                } else {
                    RECOURSE_CODE
                }),
                ..Transfer::default()
            };
            let paid = self.post_bank_transfers(&[payment], *timestamp, context);
            if paid.first().is_none_or(|outcome| outcome.status != CreateTransferStatus::Created) {
                return false;
            }
        } else if self.behaviour().collects_past_rejected_payments()
            && self.is_closed_local_account(due.payer)
        {
            return false;
        }
        let flags = if is_same_shard { 0 } else { self.cross_shard_payment_flags(due) };
        let assignment = self.receivables.append_assignment_to_history(Assignment {
            id,
            from: due.holder,
            to: due.payer,
            amount: due.amount,
            price: due.total_paid,
            claim_index: due.claim_index,
            assigned_on: on.number(),
            kind: u16::from(due.assignment_kind.number()),
            flags,
            ..Assignment::default()
        });
        self.reserve_claim_parts(assignment, Some(due.guarantor_link));
        if is_same_shard {
            self.complete_assignment(assignment, true);
            self.update_discounts(assignment);
        }
        true
    }
}
