//! The payer shard's side of a payment to a customer on another shard. Until that shard decides, the funds
//! are reserved and nothing is in the journal. Afterwards the payment gets exactly one record, or its id is
//! marked as rejected.

use crate::Book;
use crate::account::AccountFlags;
use crate::accounts::slot_to_index;
use crate::payment::pendings::Pending;
use crate::payment::plan::{BalanceEffect, SpendingKind, TransferPlan};
use crate::quantity::{AccountSlot, Amount, Timestamp, TransferId};
use crate::transfer::TransferFlags;

impl Book {
    /// Reserves the funds of an outgoing payment.
    #[inline(always)]
    pub(in crate::payment) fn reserve_outgoing_payment(&mut self, plan: &TransferPlan) {
        self.record_outgoing_spending(plan);
        if !self.account_restrictions.cross_shard_remainders.is_empty()
            && self.behaviour().counts_queued_remainders()
        {
            // The account's rule may have been removed since its remainder was queued.
            self.account_restrictions.cross_shard_remainders.remove(&plan.record.id);
        }
        let is_customer_initiated =
            !matches!(plan.spending_kind, SpendingKind::Reversal(_) | SpendingKind::Exempt(Timestamp::ZERO));
        if !is_customer_initiated && self.behaviour().exempts_cross_shard_bank_payments() {
            self.account_restrictions.spending_timestamps.insert(plan.record.id, Timestamp::ZERO);
            if let SpendingKind::Reversal(paid_at) = plan.spending_kind
                && self.accounts.get(plan.debit).flags.contains(AccountFlags::INTEREST_BEARING)
            {
                self.deposits.sparse_details.begin_payment_return(plan.record.id, paid_at.posted_at);
            }
        }
        self.update_pending_balances(plan.effect, plan.record.amount, [plan.debit, plan.credit]);
        self.pendings.open_payment(plan.build_pending());
    }

    /// Posts the reserved funds of an outgoing payment. The caller must then remove its reservation.
    #[inline(always)]
    pub(super) fn post_outgoing_payment(&mut self, plan: &TransferPlan) {
        let id = plan.record.id;
        if self.accounts.get(plan.debit).flags.contains(AccountFlags::RESTRICTED) {
            let outgoing = *self.pendings.get(id).expect("only a reserved payment is posted");
            self.count_spending_on_posting_date(plan, &outgoing);
        }
        // A payment made by the bank costs the customer nothing and does not count as customer activity.
        let is_customer_initiated =
            self.account_restrictions.spending_timestamps.get(&id) != Some(&Timestamp::ZERO);
        let spending_kind =
            if is_customer_initiated { plan.spending_kind } else { SpendingKind::Exempt(Timestamp::ZERO) };
        self.move_planned_funds(&TransferPlan { spending_kind, ..*plan });
        if let Some(paid_at) = self.deposits.sparse_details.end_payment_return(id) {
            self.reinstate_non_compounding_interest(
                plan,
                [self.deposits.index_of_account(plan.debit), None],
                paid_at,
            );
        }
        self.journal_tail.push(&plan.record, [plan.debit, plan.credit]);
    }

    /// Releases the reserved funds. The id is burned, and its marker stores the other shard's rejection
    /// reason.
    pub(super) fn void_outgoing_payment(&mut self, plan: &TransferPlan) {
        self.release_outgoing_payment(plan);
        self.mark_id_rejected_with_reason(plan.record.id, plan.record.user_data_32);
    }

    /// Releases the reserved funds, and leaves no record.
    pub(in crate::payment) fn release_outgoing_payment(&mut self, plan: &TransferPlan) {
        self.record_outgoing_spending(plan);
        self.update_pending_balances(plan.effect, plan.record.amount, [plan.debit, plan.credit]);
        self.remove_open_pending(plan.record.id);
    }

    /// Drops an outgoing payment that has moved to another shard together with its payer, leaving no trace
    /// here. Called by the owner of the log, which knows about the move. A payment that already has a record
    /// is left unchanged.
    pub fn discard_moved_payment(&mut self, id: TransferId) {
        let Some(outgoing) = self.pendings.find_in_flight_payment(id).copied() else { return };
        let effect =
            BalanceEffect::Release { reserved: outgoing.transfer.amount, flags: TransferFlags::NONE };
        self.update_pending_balances(effect, outgoing.transfer.amount, [outgoing.debit, outgoing.credit]);
        self.remove_open_pending(id);
    }

    #[inline(always)]
    fn record_outgoing_spending(&mut self, plan: &TransferPlan) {
        if self.accounts.get(plan.debit).flags.contains(AccountFlags::RESTRICTED) {
            self.record_spending(plan);
        }
    }

    /// Changes only the pending balances, without writing to history.
    #[inline(always)]
    fn update_pending_balances(
        &mut self,
        effect: BalanceEffect,
        amount: Amount,
        [debit, credit]: [AccountSlot; 2],
    ) {
        effect.apply_to_debit_account(self.accounts.table.get_mut(slot_to_index(debit)), amount);
        effect.apply_to_credit_account(self.accounts.table.get_mut(slot_to_index(credit)), amount);
    }

    /// Counts a payment as spent on the date of its record, which is the date used if it is reversed. It was
    /// reserved shortly before, usually on the same day.
    fn count_spending_on_posting_date(&mut self, plan: &TransferPlan, outgoing: &Pending) {
        let timestamps = [outgoing.transfer.timestamp, plan.record.timestamp];
        let [reserved_on, posted_on] = timestamps.map(|timestamp| self.booking_date_of(timestamp));
        let has_spending_override =
            self.account_restrictions.spending_timestamps.contains_key(&plan.record.id);
        if reserved_on == posted_on || has_spending_override {
            return self.record_spending(plan);
        }
        let (reserved, flags) = (outgoing.transfer.amount, TransferFlags::NONE);
        self.record_spending(&TransferPlan { effect: BalanceEffect::Release { reserved, flags }, ..*plan });
        self.record_spending(&TransferPlan { effect: BalanceEffect::Post, ..*plan });
    }
}
