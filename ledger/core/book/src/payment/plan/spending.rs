//! Classifies a transfer for spending rules and limits, and computes its effect on the amounts spent.
//!
//! A transfer with a reversal's id is exempt only if it mirrors the payment; otherwise it is an ordinary payment.
//! Across shards, each shard compares it with its own record of the payment.
//!
//! If a cross-shard payment was reserved first and posted later, the payee's shard does not know the id of the post.
//! The owner of its log marks the reversal with the id of the local record that posted the leg
//! ([`PaymentStep::TakesBack`]). Without that mark, the debited account is checked as for an ordinary payment.

use super::{BalanceEffect, PlanningView, TransferPlan, TransferRequest};
use crate::Book;
use crate::bank_ids::{Originator, is_bank_generated_id};
use crate::context::PaymentStep;
use crate::customer::CustomerState;
use crate::customer::spending_change::SpendingChange;
use crate::home::customer_id_of;
use crate::payment::clearing::{Step, is_clearing, step_id, to_submitted_transfer};
use crate::payment::pendings::Pending;
use crate::payment::reversal::{
    REVERSAL_ATTEMPTS_MAX, earlier_attempt_ids, is_reversal, previous_attempt_id, reversed_payment_id,
};
use crate::quantity::{Amount, Timestamp, TransferId};
use crate::restriction::RULE_REMAINDER_TRANSFER_CODE;
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{CLAIM_DUE_PAYMENT_CODE, RECOURSE_CODE, Transfer, TransferFlags};
use fen_loans::codes::{DAY_END_CODE, EVENT_CODE};
use fen_terms::Day;

/// The classification of a transfer for spending rules and limits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SpendingKind {
    /// The payer's own payment, which is checked and counted.
    CountedPayment,
    /// A payment that the bank initiates or that is owed, which is not checked. If it is a reservation that
    /// replaces an earlier one, the timestamp is when that one was counted as spent; zero means never.
    Exempt(Timestamp),
    /// The reversal of a payment.
    Reversal(PaymentTimestamps),
}

/// The timestamps of a payment. They are zero if the bank made it or only another shard knows them.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct PaymentTimestamps {
    /// The time at which the payment was counted as spent, which is the time of reservation if there was one.
    pub(crate) counted_as_spent_at: Timestamp,
    /// The time at which the payment's funds moved.
    pub(crate) posted_at: Timestamp,
}

/// A completed payment, according to its local record.
struct CompletedPayment {
    record: Transfer,
    amount: Amount,
    timestamps: PaymentTimestamps,
}

impl CompletedPayment {
    fn is_irreversible(&self) -> bool {
        is_reversal(&self.record) || is_loan_code(self.record.code.get())
    }

    /// Classifies this shard's side of a cross-shard transfer that has the id of the payment's reversal.
    ///
    /// # Errors
    /// Returns an error if an incoming transfer does not mirror the payment and its source shard may have treated it
    /// as a reversal.
    fn classify_cross_shard_reversal(&self, side: &Transfer) -> Result<SpendingKind, Status> {
        let (paid, reversal) = (to_submitted_transfer(&self.record), to_submitted_transfer(side));
        let is_incoming = side.flags.contains(TransferFlags::FROM_OTHER_SHARD);
        // The records of a reservation have a clearing account in place of the other shard's account.
        let (knows_payer, knows_payee) =
            (!is_clearing(paid.debit_account_id), !is_clearing(paid.credit_account_id));
        let credits_payer = paid.debit_account_id == reversal.credit_account_id;
        let debits_payee = paid.credit_account_id == reversal.debit_account_id;
        let has_same_accounts = if is_incoming {
            credits_payer && (debits_payee || !knows_payee)
        } else {
            debits_payee && (credits_payer || !knows_payer)
        };
        // The payee's shard has an equally complete record, so it has found the same difference.
        let is_ordinary_on_source = debits_payee && knows_payer;
        if has_same_accounts && self.amount == reversal.amount {
            Ok(SpendingKind::Reversal(self.timestamps))
        } else if is_incoming && !is_ordinary_on_source {
            Err(Status::PayeeNotAllowed)
        } else {
            Ok(SpendingKind::CountedPayment)
        }
    }
}

/// Returns whether a record is one of the ledger's own postings or pays an amount owed, such as a loan repayment or
/// a due claim. Such a record never counted as spending.
fn is_bank_posting(record: &Transfer) -> bool {
    let code = record.code.get();
    is_bank_generated_id(record.id.get())
        || is_loan_code(code)
        || matches!(code, CLAIM_DUE_PAYMENT_CODE | RECOURSE_CODE | RULE_REMAINDER_TRANSFER_CODE)
}

/// Returns whether a record posts the leg of a cross-shard reservation on the payee's shard.
fn is_post_of_leg(record: &Transfer) -> bool {
    record.flags.contains(TransferFlags::POST_PENDING_TRANSFER) && is_clearing(record.debit_account_id)
}

fn is_loan_code(code: u16) -> bool {
    code > EVENT_CODE && code <= DAY_END_CODE
}

impl PlanningView<'_> {
    /// Classifies a transfer for blocks, limits, rules, holds and refunds.
    ///
    /// # Errors
    /// Returns an error if the transfer reverses a cross-shard payment that does not match or was never made.
    pub(crate) fn classify_spending(&self, request: TransferRequest<'_>) -> Result<SpendingKind, Status> {
        let transfer = request.transfer;
        if request.initiator == Originator::Bank
            || self.context.cross_shard.claim_payments.contains(&transfer.id)
            || self.is_payment_head(transfer)
        {
            return Ok(SpendingKind::Exempt(Timestamp::ZERO));
        }
        let payment = match self.context.cross_shard.payment_steps.get(&transfer.id) {
            Some(PaymentStep::CarriesOver(counted_at)) => return Ok(SpendingKind::Exempt(*counted_at)),
            Some(PaymentStep::TakesBack(payment)) => Some(*payment),
            Some(PaymentStep::GivenUp) => None,
            None if !self.book.behaviour().exempts_reversals_from_limits()
                || request.has_flags(TransferFlags::PENDING) =>
            {
                None
            }
            None => reversed_payment_id(transfer),
        };
        let Some(payment) = payment else { return Ok(SpendingKind::CountedPayment) };
        if !is_clearing(transfer.debit_account_id) && !self.follows_rejected_attempts(transfer) {
            return Ok(SpendingKind::CountedPayment);
        }
        let is_cross_shard = transfer.flags.intersects(TransferFlags::CROSS_SHARD);
        if !(is_cross_shard && self.book.behaviour().verifies_cross_shard_reversals()) {
            return self.classify_by_local_record(transfer, payment);
        }
        let paid = if self.reverses_posted_leg(transfer) {
            self.completed_payment(payment)
        } else {
            // A client cannot name the post of a leg, because its id means nothing to the payer's shard.
            self.reversed_payment(transfer, payment).filter(|paid| !is_post_of_leg(&paid.record))
        };
        // `plan_transfer_in_command` rejects a client's reversal of an unknown payment.
        let Some(paid) = paid else { return Ok(SpendingKind::CountedPayment) };
        // The source shard may have another record with the payment's id, so the accounts are always compared.
        let kind = paid.classify_cross_shard_reversal(transfer)?;
        Ok(if paid.is_irreversible() { SpendingKind::CountedPayment } else { kind })
    }

    /// Classifies a reversal within one shard, or a step of one that is made through a clearing account.
    fn classify_by_local_record(
        &self,
        reversal: &Transfer,
        payment: TransferId,
    ) -> Result<SpendingKind, Status> {
        let (to_clearing, from_clearing) =
            (is_clearing(reversal.credit_account_id), is_clearing(reversal.debit_account_id));
        let mismatch =
            if from_clearing { Err(Status::PayeeNotAllowed) } else { Ok(SpendingKind::CountedPayment) };
        let Some(paid) = self.reversed_payment(reversal, payment) else {
            // Only the payer's shard knows about a payment that was reserved first and posted later.
            return if to_clearing {
                Ok(SpendingKind::Reversal(PaymentTimestamps::default()))
            } else {
                mismatch
            };
        };
        if paid.is_irreversible() {
            return Ok(SpendingKind::CountedPayment);
        }
        let is_same = paid.amount == reversal.amount
            && (to_clearing || paid.record.debit_account_id == reversal.credit_account_id)
            && (from_clearing || paid.record.credit_account_id == reversal.debit_account_id);
        if is_same { Ok(SpendingKind::Reversal(paid.timestamps)) } else { mismatch }
    }

    /// Returns this shard's record of the payment that a transfer reverses.
    fn reversed_payment(&self, reversal: &Transfer, payment: TransferId) -> Option<CompletedPayment> {
        // A payment is stored under its own id only on the payer's shard.
        let leg = step_id(payment, Step::Leg);
        let ids = if is_clearing(reversal.credit_account_id) { [leg, payment] } else { [payment, leg] };
        ids.into_iter().find_map(|id| self.completed_payment(id))
    }

    /// Returns whether an outgoing transfer is marked as the reversal of a posted cross-shard reservation.
    pub(super) fn reverses_posted_leg(&self, transfer: &Transfer) -> bool {
        transfer.flags.contains(TransferFlags::TO_OTHER_SHARD)
            && self.book.behaviour().verifies_cross_shard_reversals()
            && matches!(
                self.context.cross_shard.payment_steps.get(&transfer.id),
                Some(PaymentStep::TakesBack(_))
            )
    }

    /// Returns whether a transfer replaces an earlier reservation. Whatever was allowed then remains allowed,
    /// even on closed accounts, as for cross-shard payments.
    #[cold]
    pub(super) fn replaces_earlier_reservation(&self, request: TransferRequest<'_>) -> bool {
        matches!(
            self.context.cross_shard.payment_steps.get(&request.transfer.id),
            Some(PaymentStep::CarriesOver(_))
        )
    }

    /// Returns whether the attempts that precede a reversal were rejected. Only the shard of the debited account
    /// knows this.
    pub(super) fn follows_rejected_attempts(&self, reversal: &Transfer) -> bool {
        if self.book.behaviour().reverses_payments_once() {
            reversal.user_data_64 < REVERSAL_ATTEMPTS_MAX
                && earlier_attempt_ids(reversal).all(|id| self.is_permanently_rejected(id))
        } else {
            previous_attempt_id(reversal).is_none_or(|id| self.is_permanently_rejected(id))
        }
    }

    /// Returns whether an id was permanently rejected, by this shard or another.
    fn is_permanently_rejected(&self, id: TransferId) -> bool {
        let voids = |resolving: &Transfer| resolving.flags.contains(TransferFlags::VOID_PENDING_TRANSFER);
        self.find_record(id).is_some_and(|record| record.flags.contains(TransferFlags::BURNED))
            || self.resolving_transfer(id).is_some_and(voids)
    }

    /// Returns whether a transfer reverses a payment that moved no money. For a cross-shard payment, the
    /// original payer's shard checks this.
    pub(super) fn reverses_unposted_payment(&self, reversal: &Transfer, payment: TransferId) -> bool {
        !is_clearing(reversal.credit_account_id)
            && self
                .completed_payment(payment)
                .or_else(|| self.completed_payment(step_id(payment, Step::Leg)))
                .is_none()
    }

    /// Returns the payment with this id if it moved money. A reservation qualifies if it carried a payment to
    /// another shard.
    fn completed_payment(&self, id: TransferId) -> Option<CompletedPayment> {
        let record = *self.find_record(id).filter(|record| record.is_money_transfer())?;
        if record.flags.contains(TransferFlags::VOID_PENDING_TRANSFER) {
            return None;
        }
        let mut amount = record.amount;
        let mut at = PaymentTimestamps { counted_as_spent_at: record.timestamp, posted_at: record.timestamp };
        if record.flags.contains(TransferFlags::PENDING) {
            let resolving =
                self.resolving_transfer(id).filter(|resolving| resolving.id == step_id(id, Step::Settle))?;
            if !resolving.flags.contains(TransferFlags::POST_PENDING_TRANSFER) {
                return None;
            }
            (amount, at.posted_at) = (resolving.amount, resolving.timestamp);
        } else if record.flags.contains(TransferFlags::POST_PENDING_TRANSFER) {
            at.counted_as_spent_at = self.find_reservation_record(record.pending_id)?.timestamp;
        }
        let at = if is_bank_posting(&record) { PaymentTimestamps::default() } else { at };
        Some(CompletedPayment { record, amount, timestamps: at })
    }

    /// Returns whether an account may not receive a reversal because its customer is closed.
    pub(super) fn is_customer_closed(&self, payee: &crate::account::Account) -> bool {
        self.customer_of(payee.id).is_some_and(|entry| entry.record.state == CustomerState::Closed)
    }
}

impl Book {
    pub(crate) fn booking_date_of(&self, timestamp: Timestamp) -> Day {
        self.loans.business_days.day_of(timestamp).day().unwrap_or(Day::MAX)
    }

    /// Returns the time at which an open reservation was counted as spent, or zero if it never was.
    pub fn counted_as_spent_at(&self, pending: &Pending) -> Timestamp {
        let recorded = self.account_restrictions.spending_timestamps.get(&pending.transfer.id);
        recorded.copied().unwrap_or(pending.transfer.timestamp)
    }

    /// Returns a plan's effect on the amounts spent. `reserved` is the reservation that it resolves.
    pub(crate) fn spending_change(
        &self,
        plan: &TransferPlan,
        reserved: Option<&Pending>,
    ) -> Option<SpendingChange> {
        let record = &plan.record;
        let amount = record.amount.get();
        let (mut account, mut account_slot, mut counterparty) =
            (record.debit_account_id, plan.debit, record.credit_account_id);
        let (mut pays, mut refunded, mut is_final) = (None, 0, false);
        let mut counted_at = reserved.map_or(Timestamp::ZERO, |reserved| self.counted_as_spent_at(reserved));
        match (plan.spending_kind, plan.effect) {
            (SpendingKind::Reversal(at), BalanceEffect::Post) => {
                (account, account_slot, counterparty) =
                    (record.credit_account_id, plan.credit, record.debit_account_id);
                (refunded, is_final, counted_at) = (amount, true, at.counted_as_spent_at);
            }
            (SpendingKind::CountedPayment, BalanceEffect::Post | BalanceEffect::Reserve(_)) => {
                pays = Some(amount);
            }
            (SpendingKind::CountedPayment, BalanceEffect::PostReservation { reserved }) => {
                refunded = reserved.get().saturating_sub(amount);
            }
            (SpendingKind::CountedPayment, BalanceEffect::Release { reserved, .. }) => {
                (refunded, is_final) = (reserved.get(), true);
            }
            (SpendingKind::Exempt(_) | SpendingKind::Reversal(_), _) => return None,
        }
        Some(SpendingChange {
            account,
            account_slot,
            ledger: record.ledger,
            is_to_other_customer: customer_id_of(account) != customer_id_of(counterparty),
            today: self.booking_date_of(record.timestamp),
            paid: pays,
            returned: refunded,
            is_fully_returned: is_final,
            counted_at,
            counted_on: self.booking_date_of(counted_at),
        })
    }
}
