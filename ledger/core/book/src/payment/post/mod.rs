//! Posting: writes what a plan specifies. Nothing here can fail or reject.

mod cross_shard;
mod spending;

use crate::Book;
use crate::account::AccountFlags;
use crate::accounts::slot_to_index;
use crate::journal::NO_SLOT;
use crate::journal::tail::rejected_id_record;
use crate::payment::pendings::{IndexRemoval, Pending};
use crate::payment::plan::{AccountPlan, BalanceEffect, SpendingKind, TransferPlan};
use crate::quantity::{AccountSlot, Amount, Timestamp, TransferId};
use crate::status::CreateTransferStatus;
use crate::transfer::{Transfer, TransferFlags};
use fen_loans::control::counterparty_product_and_role;
use fen_loans::money::Money;

impl Book {
    /// Opens the planned account.
    pub(crate) fn open_planned_account(&mut self, plan: &AccountPlan) {
        let slot = self.accounts.open_account(plan.account);
        if !self.account_restrictions.customers.is_empty()
            && self.account_restrictions.customers.register_account(plan.account.id, slot)
        {
            let account = self.accounts.get_mut(slot);
            account.flags = account.flags.with(AccountFlags::RESTRICTED);
        }
        if !plan.limit.is_zero() {
            self.accounts.set_limit(slot, plan.limit);
            if self.behaviour().compares_opening_on_account_retry() {
                self.accounts.mark_limit_as_set_at_opening(slot);
            }
            self.record_limit_change(plan.account.id, plan.limit, plan.account.timestamp);
        }
    }

    /// Writes a planned transfer to both accounts, the open pending transfers and the journal.
    #[inline]
    pub(crate) fn post_transfer(&mut self, plan: &TransferPlan) {
        if !plan.record.flags.contains(TransferFlags::TO_OTHER_SHARD) {
            return self.post_recorded_transfer(plan);
        }
        match plan.effect {
            BalanceEffect::PostReservation { .. } => {
                self.post_outgoing_payment(plan);
                self.remove_open_pending(plan.record.id);
            }
            BalanceEffect::Release { .. } => self.void_outgoing_payment(plan),
            BalanceEffect::Reserve(_) => self.reserve_outgoing_payment(plan),
            BalanceEffect::Post => self.post_recorded_transfer(plan),
        }
    }

    /// Posts a transfer that gets its journal record at once, as all do except payments to other shards.
    #[inline(always)]
    fn post_recorded_transfer(&mut self, plan: &TransferPlan) {
        let record = &plan.record;
        if self.accounts.get(plan.spending_account()).flags.contains(AccountFlags::RESTRICTED) {
            self.record_spending(plan);
        }
        self.move_planned_funds(plan);
        if let BalanceEffect::PostReservation { reserved } = plan.effect
            && reserved != record.amount
        {
            self.journal_tail.record_partial_post(reserved);
        }
        self.journal_tail.push(record, [plan.debit, plan.credit]);
        if record.flags.contains(TransferFlags::PENDING) {
            self.pendings.open(plan.build_pending());
        }
        if !record.ended_pending_id().is_zero() {
            self.move_pending_to_resolved(record.pending_id);
        }
    }

    /// Posts a client's transfer. If either account holds the balance with an external party to loans, such as a
    /// funder, also records the payment as settling that balance.
    #[inline(always)]
    pub(crate) fn post_client_transfer(&mut self, plan: &TransferPlan) {
        self.post_transfer(plan);
        self.record_counterparty_payments(plan);
    }

    /// Like [`Book::post_client_transfer`], for a step that reserves or credits a cross-shard payment.
    #[inline(always)]
    pub(crate) fn post_payment_step(&mut self, plan: &TransferPlan) {
        if plan.record.flags.contains(TransferFlags::TO_OTHER_SHARD) {
            self.reserve_outgoing_payment(plan);
        } else {
            self.post_recorded_transfer(plan);
        }
        self.record_counterparty_payments(plan);
    }

    /// Like [`Book::post_client_transfer`], for the post of the cross-shard payment at this position.
    #[inline(always)]
    pub(crate) fn post_accepted_payment(
        &mut self,
        plan: &TransferPlan,
        position: usize,
        removal: IndexRemoval,
    ) {
        self.post_outgoing_payment(plan);
        self.remove_reservation_details(plan.record.id);
        self.pendings.close_payment_at(position, removal);
        self.record_counterparty_payments(plan);
    }

    #[inline(always)]
    fn record_counterparty_payments(&mut self, plan: &TransferPlan) {
        let Transfer { debit_account_id, credit_account_id, amount, .. } = plan.record;
        for (account, sign) in [(debit_account_id, 1), (credit_account_id, -1)] {
            if counterparty_product_and_role(account).is_some() {
                let amount = i128::try_from(amount.get()).unwrap_or(0).saturating_mul(sign);
                self.loans.record_counterparty_payment(account, Money::new(amount));
            }
        }
    }

    /// Releases an expired pending transfer. Like a void, the journal marker has the reservation's user data.
    pub(crate) fn post_expiry(&mut self, pending: &Pending, now: Timestamp) {
        let reserved = &pending.transfer;
        let effect = BalanceEffect::Release { reserved: reserved.amount, flags: reserved.flags };
        let slots = [pending.debit, pending.credit];
        self.apply_effect_to_accounts(effect, reserved.amount, slots);
        let record = Transfer {
            debit_account_id: reserved.debit_account_id,
            credit_account_id: reserved.credit_account_id,
            amount: reserved.amount,
            pending_id: reserved.id,
            ledger: reserved.ledger,
            code: reserved.code,
            flags: TransferFlags::EXPIRY,
            ..Transfer::default()
        };
        let record = if self.behaviour().dates_expiries_and_rejections() {
            let Transfer { user_data_128, user_data_64, user_data_32, .. } = *reserved;
            Transfer { user_data_128, user_data_64, user_data_32, timestamp: now, ..record }
        } else {
            let timestamp = self.journal_tail.last_transfer_timestamp();
            Transfer { user_data_64: now.get(), timestamp, ..record }
        };
        if self.accounts.get(pending.debit).flags.contains(AccountFlags::RESTRICTED) {
            let record = Transfer { timestamp: now, ..record };
            let [debit, credit] = slots;
            let spending_kind = SpendingKind::CountedPayment;
            self.record_spending(&TransferPlan {
                record,
                debit,
                credit,
                chain_start_timestamp: now,
                effect,
                spending_kind,
            });
        }
        self.journal_tail.push(&record, slots);
        self.move_pending_to_resolved(reserved.id);
    }

    /// Marks an id as permanently rejected.
    pub(crate) fn mark_id_permanently_rejected(&mut self, id: TransferId) {
        self.mark_id_rejected_with_reason(id, 0);
    }

    /// Like [`Book::mark_id_permanently_rejected`], but stores the reason in `user_data_32`, because the source
    /// shard may request it again.
    pub(crate) fn mark_leg_id_rejected(&mut self, id: TransferId, status: CreateTransferStatus) {
        self.mark_id_rejected_with_reason(id, u32::from(status.number()));
    }

    /// Burns an id with a numeric reason; zero means no reason.
    fn mark_id_rejected_with_reason(&mut self, id: TransferId, reason: u32) {
        self.journal_tail.reserve_record_space();
        let record = Transfer {
            // The change feed places the marker after the accounts that were open then.
            user_data_64: if self.behaviour().dates_expiries_and_rejections() { self.clock.get() } else { 0 },
            user_data_32: reason,
            ..rejected_id_record(id, self.journal_tail.last_transfer_timestamp())
        };
        self.journal_tail.push(&record, [NO_SLOT, NO_SLOT]);
    }

    fn move_pending_to_resolved(&mut self, id: TransferId) {
        let resolved = self.remove_open_pending(id);
        self.ended_pendings.insert(id, resolved.transfer);
    }

    /// Removes a reservation from the open ones.
    fn remove_open_pending(&mut self, id: TransferId) -> Pending {
        self.remove_reservation_details(id);
        self.pendings.close(id)
    }

    /// Discards how a reservation was counted as spending, and which payment it returns.
    #[inline]
    fn remove_reservation_details(&mut self, id: TransferId) {
        if !self.account_restrictions.spending_timestamps.is_empty() {
            self.account_restrictions.spending_timestamps.remove(&id);
        }
        self.deposits.sparse_details.end_payment_return(id);
    }

    /// Moves the funds of a planned transfer and updates the affected deposits.
    #[inline(always)]
    fn move_planned_funds(&mut self, plan: &TransferPlan) {
        let needs_deposit_update =
            self.needs_deposit_update(plan.debit) || self.needs_deposit_update(plan.credit);
        self.apply_effect_to_accounts(plan.effect, plan.record.amount, [plan.debit, plan.credit]);
        if needs_deposit_update {
            self.record_deposit_payment(plan);
        }
    }

    /// Returns whether a posting may need to update the account's deposit record.
    #[inline(always)]
    fn needs_deposit_update(&self, slot: AccountSlot) -> bool {
        self.accounts.get(slot).flags.contains(AccountFlags::INTEREST_BEARING)
            && !self.deposits.is_up_to_date(slot, self.loans.today())
    }

    #[inline(always)]
    fn apply_effect_to_accounts(
        &mut self,
        effect: BalanceEffect,
        amount: Amount,
        [debit, credit]: [AccountSlot; 2],
    ) {
        for slot in [debit, credit] {
            if self.needs_deposit_update(slot) {
                self.record_closing_balance(slot);
            }
        }
        let chunk_marker = self.journal_tail.reserve_record_space();
        let account = self.accounts.table.get_mut(slot_to_index(debit));
        if account.reserved != chunk_marker {
            let opening = self.pendings.to_journal_balances(debit, account.balances());
            self.journal_tail.record_first_account_entry(debit, opening, account.reserved);
            account.reserved = chunk_marker;
        }
        effect.apply_to_debit_account(account, amount);
        let account = self.accounts.table.get_mut(slot_to_index(credit));
        if account.reserved != chunk_marker {
            let opening = self.pendings.to_journal_balances(credit, account.balances());
            self.journal_tail.record_first_account_entry(credit, opening, account.reserved);
            account.reserved = chunk_marker;
        }
        effect.apply_to_credit_account(account, amount);
    }
}
