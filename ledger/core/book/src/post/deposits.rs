//! What deposits note of a posting: the closing balances of the days before, and payments that cost something.

use crate::account::AccountFlags;
use crate::bank_ids::ONES;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::deposit::register::balance;
use crate::deposit::{INTEREST_CODE, PENALTY_CODE, TAX_CODE};
use crate::loan::register::customer;
use crate::plan::{Effect, Spending, TransferPlan};
use crate::quantity::{AccountSlot, Timestamp};
use crate::reversal::returned_payment;
use crate::transfer::TransferFlags;

/// What a deposit bears by its terms: no payment of its holder.
const INTEREST_POSTING_CODES: [u16; 3] = [INTEREST_CODE, TAX_CODE, PENALTY_CODE];

impl Book {
    /// Before the posted balance of an account that earns changes: what stood at the end of the days before is noted.
    #[cold]
    pub(crate) fn record_closing_balance(&mut self, slot: AccountSlot) {
        let Some(index) = self.deposits.of_account(slot) else { return };
        let (balance, today) = (balance(self.accounts.get(slot)), self.loans.today());
        self.deposits.record_closing_balance(index, balance, today);
    }

    /// A deposit has paid or was paid, and not by the bank itself: that is noted, and what went to another customer is counted
    /// where it costs something.
    #[cold]
    pub(crate) fn count_payment(&mut self, plan: &TransferPlan) {
        let is_paid = match plan.effect {
            Effect::Post | Effect::Settle { .. } => !plan.record.amount.is_zero(),
            Effect::Reserve(_) | Effect::Release { .. } => false,
        };
        let is_by_bank = plan.record.id.get() >> 64 == ONES;
        if !is_paid || is_by_bank && INTEREST_POSTING_CODES.contains(&plan.record.code.get()) {
            return;
        }
        let is_deposit = |slot: &AccountSlot| self.accounts.get(*slot).flags.contains(AccountFlags::EARNS);
        let [debited_deposit, credited_deposit] = [plan.debit, plan.credit]
            .map(|slot| Some(slot).filter(is_deposit).and_then(|slot| self.deposits.of_account(slot)));
        let is_version_5 = self.behaviour() >= Behaviour::FIFTH;
        if let Some(index) = debited_deposit.filter(|index| is_version_5 || self.deposits.is_term(*index)) {
            self.record_withdrawal(index, plan.record.amount);
        }
        // What is due of a claim, and what takes a payment back, bears no id of the bank's on its way between shards.
        let is_cross_shard = plan.record.flags.intersects(TransferFlags::ELSEWHERE);
        if is_by_bank || is_cross_shard && plan.spending == Spending::Exempt(Timestamp::ZERO) {
            return;
        }
        if let Spending::Reversal(paid_at) = plan.spending {
            self.restore_interest(plan, [debited_deposit, credited_deposit], paid_at.posted);
            return self.uncount_payment(plan, credited_deposit, paid_at.posted);
        }
        let today = self.loans.today();
        for index in debited_deposit.into_iter().chain(credited_deposit) {
            if self.deposits.record(index).last_activity_on != today.number() {
                self.deposits.record_mut(index).last_activity_on = today.number();
            }
        }
        let [payer, payee] = [plan.debit, plan.credit].map(|slot| self.accounts.get(slot).id);
        let is_counted =
            |index: &u32| customer(payer) != customer(payee) && self.deposits.charges_for_payments(*index);
        if let Some(index) = debited_deposit.filter(is_counted) {
            if is_version_5 {
                self.deposits.count_payment(index, today);
            } else {
                let record = self.deposits.record_mut(index);
                record.payments = record.payments.saturating_add(1);
            }
        }
        for index in debited_deposit.into_iter().chain(credited_deposit) {
            self.deposits.mark_up_to_date(index, today);
        }
    }

    /// A payment is taken back: what it took of interest that earns nothing is such interest again.
    pub(super) fn restore_interest(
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

    /// A payment is taken back: it costs nothing, and what was charged for it is given back with the next charge.
    fn uncount_payment(&mut self, plan: &TransferPlan, payer: Option<u32>, paid_at: Timestamp) {
        let [payee_id, payer_id] = [plan.debit, plan.credit].map(|slot| self.accounts.get(slot).id);
        let is_counted =
            |index: &u32| customer(payee_id) != customer(payer_id) && self.deposits.charges_for_payments(*index);
        if let Some(index) = payer.filter(is_counted).filter(|_| !paid_at.is_zero()) {
            let (paid_on, today) = (self.spending_day(paid_at), self.loans.today());
            self.deposits.uncount_payment(index, paid_on, today);
        }
    }
}
