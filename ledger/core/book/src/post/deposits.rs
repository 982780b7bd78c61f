//! What deposits note of a posting: the closing balances of the days before, and payments that cost something.

use crate::account::AccountFlags;
use crate::bank_ids::ONES;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::deposit::register::balance;
use crate::deposit::{INTEREST_CODE, PENALTY_CODE, TAX_CODE};
use crate::loan::register::customer;
use crate::plan::{Effect, Spending, TransferPlan};
use crate::quantity::{AccountSlot, Stamp};
use crate::reversal::returned_payment;
use crate::transfer::TransferFlags;

/// What a deposit bears by its terms: no payment of its holder.
const OWN_CODES: [u16; 3] = [INTEREST_CODE, TAX_CODE, PENALTY_CODE];

impl Book {
    /// Before the posted balance of an account that earns changes: what stood at the end of the days before is noted.
    #[cold]
    pub(crate) fn note_closing(&mut self, slot: AccountSlot) {
        let Some(at) = self.deposits.of_account(slot) else { return };
        let (balance, today) = (balance(self.accounts.get(slot)), self.loans.today());
        self.deposits.note_closing(at, balance, today);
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
        if !is_paid || is_by_bank && OWN_CODES.contains(&plan.record.code.get()) {
            return;
        }
        let earns = |slot: &AccountSlot| self.accounts.get(*slot).flags.contains(AccountFlags::EARNS);
        let [gives, takes] = [plan.debit, plan.credit]
            .map(|slot| Some(slot).filter(earns).and_then(|slot| self.deposits.of_account(slot)));
        let is_fifth = self.behaviour() >= Behaviour::FIFTH;
        if let Some(at) = gives.filter(|at| is_fifth || self.deposits.is_term(*at)) {
            self.take_out(at, plan.record.amount);
        }
        // What is due of a claim, and what takes a payment back, bears no id of the bank's on its way between shards.
        let is_between_shards = plan.record.flags.intersects(TransferFlags::ELSEWHERE);
        if is_by_bank || is_between_shards && plan.spending == Spending::Free(Stamp::ZERO) {
            return;
        }
        if let Spending::TakesBack(paid_at) = plan.spending {
            self.return_interest(plan, [gives, takes], paid_at.posted);
            return self.uncount_payment(plan, takes, paid_at.posted);
        }
        let today = self.loans.today();
        for at in gives.into_iter().chain(takes) {
            if self.deposits.record(at).moved_on != today.number() {
                self.deposits.record_mut(at).moved_on = today.number();
            }
        }
        let [payer, payee] = [plan.debit, plan.credit].map(|slot| self.accounts.get(slot).id);
        let is_counted =
            |at: &u32| customer(payer) != customer(payee) && self.deposits.charges_for_payments(*at);
        if let Some(at) = gives.filter(is_counted) {
            if is_fifth {
                self.deposits.count_payment(at, today);
            } else {
                let record = self.deposits.record_mut(at);
                record.payments = record.payments.saturating_add(1);
            }
        }
        for at in gives.into_iter().chain(takes) {
            self.deposits.note(at, today);
        }
    }

    /// A payment is taken back: what it took of interest that earns nothing is such interest again.
    pub(super) fn return_interest(
        &mut self,
        plan: &TransferPlan,
        [payee, payer]: [Option<u32>; 2],
        paid_at: Stamp,
    ) {
        let Some(payment) = returned_payment(&plan.record) else { return };
        let amount = i128::try_from(plan.record.amount.get()).unwrap_or(i128::MAX);
        if let Some(at) = payee {
            self.return_paid_interest(at, payment, amount, paid_at);
        }
        if let Some(at) = payer {
            self.return_paid_interest(at, payment, amount.saturating_neg(), paid_at);
        }
    }

    /// A payment is taken back: it costs nothing, and what was charged for it is given back with the next charge.
    fn uncount_payment(&mut self, plan: &TransferPlan, payer: Option<u32>, paid_at: Stamp) {
        let [taker, payer_id] = [plan.debit, plan.credit].map(|slot| self.accounts.get(slot).id);
        let is_counted =
            |at: &u32| customer(taker) != customer(payer_id) && self.deposits.charges_for_payments(*at);
        if let Some(at) = payer.filter(is_counted).filter(|_| !paid_at.is_zero()) {
            let (paid_on, today) = (self.spending_day(paid_at), self.loans.today());
            self.deposits.uncount_payment(at, paid_on, today);
        }
    }
}
