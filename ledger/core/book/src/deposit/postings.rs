//! Records the effects of a posting on deposits: the closing balances of previous days, and chargeable
//! payments.

use crate::Book;
use crate::account::AccountFlags;
use crate::bank_ids::LOW_64_BITS_MASK;
use crate::deposit::register::holder_balance;
use crate::deposit::{INTEREST_CODE, PENALTY_CODE, TAX_CODE};
use crate::home::customer_id_of;
use crate::payment::plan::{BalanceEffect, SpendingKind, TransferPlan};
use crate::payment::reversal::returned_payment;
use crate::quantity::{AccountSlot, Timestamp};
use crate::transfer::TransferFlags;

/// The codes of postings that follow from a deposit's terms and are not payments by its holder.
const INTEREST_POSTING_CODES: [u16; 3] = [INTEREST_CODE, TAX_CODE, PENALTY_CODE];

impl Book {
    /// Records the closing balances of previous days before the posted balance of an interest-bearing account
    /// changes.
    #[cold]
    pub(crate) fn record_closing_balance(&mut self, slot: AccountSlot) {
        let Some(index) = self.deposits.index_of_account(slot) else { return };
        let (balance, today) = (holder_balance(self.accounts.get(slot)), self.loans.today());
        self.deposits.record_closing_balance(index, balance, today);
    }

    /// Records a payment from or to a deposit that the bank did not originate. A payment to another customer
    /// is counted if the product charges for it.
    #[cold]
    pub(crate) fn record_deposit_payment(&mut self, plan: &TransferPlan) {
        let is_paid = match plan.effect {
            BalanceEffect::Post | BalanceEffect::PostReservation { .. } => !plan.record.amount.is_zero(),
            BalanceEffect::Reserve(_) | BalanceEffect::Release { .. } => false,
        };
        let is_by_bank = plan.record.id.get() >> 64 == LOW_64_BITS_MASK;
        if !is_paid || is_by_bank && INTEREST_POSTING_CODES.contains(&plan.record.code.get()) {
            return;
        }
        let is_deposit =
            |slot: &AccountSlot| self.accounts.get(*slot).flags.contains(AccountFlags::INTEREST_BEARING);
        let [debited_deposit, credited_deposit] = [plan.debit, plan.credit]
            .map(|slot| Some(slot).filter(is_deposit).and_then(|slot| self.deposits.index_of_account(slot)));
        let tracks_by_day = self.behaviour().tracks_paid_interest_by_day();
        if let Some(index) =
            debited_deposit.filter(|index| tracks_by_day || self.deposits.is_term_deposit(*index))
        {
            self.record_withdrawal(index, plan.record.amount);
        }
        // Between shards, the payment of a due receivable and the reversal of a payment do not carry a
        // bank-generated id.
        let is_cross_shard = plan.record.flags.intersects(TransferFlags::CROSS_SHARD);
        if is_by_bank || is_cross_shard && plan.spending_kind == SpendingKind::Exempt(Timestamp::ZERO) {
            return;
        }
        if let SpendingKind::Reversal(paid_at) = plan.spending_kind {
            self.reinstate_non_compounding_interest(
                plan,
                [debited_deposit, credited_deposit],
                paid_at.posted_at,
            );
            return self.reverse_chargeable_payment(plan, credited_deposit, paid_at.posted_at);
        }
        let today = self.loans.today();
        for index in debited_deposit.into_iter().chain(credited_deposit) {
            if self.deposits.record(index).last_activity_on != today.number() {
                self.deposits.record_mut(index).last_activity_on = today.number();
            }
        }
        let [payer, payee] = [plan.debit, plan.credit].map(|slot| self.accounts.get(slot).id);
        let is_counted = |index: &u32| {
            customer_id_of(payer) != customer_id_of(payee) && self.deposits.has_payment_charge(*index)
        };
        if let Some(index) = debited_deposit.filter(is_counted) {
            if self.behaviour().counts_free_payments_by_month() {
                self.deposits.count_payment(index, today);
            } else {
                let record = self.deposits.record_mut(index);
                record.uncharged_payment_count = record.uncharged_payment_count.saturating_add(1);
            }
        }
        for index in debited_deposit.into_iter().chain(credited_deposit) {
            self.deposits.mark_up_to_date(index, today);
        }
    }

    /// Handles a reversed payment: the non-compounding interest that it withdrew becomes non-compounding
    /// interest again.
    pub(crate) fn reinstate_non_compounding_interest(
        &mut self,
        plan: &TransferPlan,
        [payee, payer]: [Option<u32>; 2],
        paid_at: Timestamp,
    ) {
        let Some(payment) = returned_payment(&plan.record) else { return };
        let amount = i128::try_from(plan.record.amount.get()).unwrap_or(i128::MAX);
        if let Some(index) = payee {
            self.restore_paid_interest_on_reversal(index, payment, amount, paid_at);
        }
        if let Some(index) = payer {
            self.restore_paid_interest_on_reversal(index, payment, amount.saturating_neg(), paid_at);
        }
    }

    /// Handles a reversed payment: it is no longer chargeable, and any fee charged for it is refunded with
    /// the next charge.
    fn reverse_chargeable_payment(&mut self, plan: &TransferPlan, payer: Option<u32>, paid_at: Timestamp) {
        let [payee_id, payer_id] = [plan.debit, plan.credit].map(|slot| self.accounts.get(slot).id);
        let is_counted = |index: &u32| {
            customer_id_of(payee_id) != customer_id_of(payer_id) && self.deposits.has_payment_charge(*index)
        };
        if let Some(index) = payer.filter(is_counted).filter(|_| !paid_at.is_zero()) {
            let (paid_on, today) = (self.booking_date_of(paid_at), self.loans.today());
            self.deposits.decrement_payment_count(index, paid_on, today);
        }
    }
}
