//! Tracks, at posting time, the spending of accounts with a rule and of customers with limits.

use crate::Book;
use crate::home::customer_id_of;
use crate::payment::plan::{BalanceEffect, SpendingKind, TransferPlan};
use crate::quantity::Timestamp;
use fen_terms::Day;

impl Book {
    /// Records the spending, or the returned spending, of an account with a rule.
    #[cold]
    pub(crate) fn record_spending(&mut self, plan: &TransferPlan) {
        if !self.behaviour().counts_spending_by_origin() {
            return self.record_spending_before_v5(plan);
        }
        if let (BalanceEffect::Reserve(_), SpendingKind::Exempt(counted_at)) =
            (plan.effect, plan.spending_kind)
        {
            self.account_restrictions.spending_timestamps.insert(plan.record.id, counted_at);
        }
        if let (BalanceEffect::Reserve(_), SpendingKind::Reversal(_)) = (plan.effect, plan.spending_kind) {
            self.account_restrictions.spending_timestamps.insert(plan.record.id, Timestamp::ZERO);
        }
        self.account_restrictions.cross_shard_remainders.remove(&plan.record.id);
        let reserved = self.pendings.get(plan.resolved_pending_id());
        let Some(change) = self.spending_change(plan, reserved) else { return };
        self.count_spending(&change);
    }

    /// Records spending as before behaviour version 5: every payment from an account under a rule or customer
    /// record counts, regardless of its currency and originator.
    fn record_spending_before_v5(&mut self, plan: &TransferPlan) {
        let days = &self.loans.business_days;
        let day_of =
            |timestamp: Timestamp| Day::from_number(days.day_of(timestamp).get()).unwrap_or(Day::MAX);
        let today = day_of(plan.record.timestamp);
        let reserved_on =
            self.pendings.get(plan.record.pending_id).map(|pending| day_of(pending.transfer.timestamp));
        let amount = plan.record.amount.get();
        let (increase, decrease, is_released) = match plan.effect {
            BalanceEffect::Post | BalanceEffect::Reserve(_) => (amount, 0, false),
            BalanceEffect::PostReservation { reserved } => (0, reserved.get().saturating_sub(amount), false),
            BalanceEffect::Release { reserved, .. } => (0, reserved.get(), true),
        };
        let [payer, payee] = [plan.debit, plan.credit].map(|slot| self.accounts.get(slot).id);
        if customer_id_of(payer) != customer_id_of(payee) {
            self.account_restrictions.customers.record_spending(
                payer,
                today,
                (increase, decrease),
                reserved_on,
            );
        }
        if self.account_restrictions.get(plan.debit).is_none() {
            return;
        }
        self.account_restrictions.update_restrictions(plan.debit, |restrictions| {
            if restrictions.rule.is_none() {
                return;
            }
            restrictions.spent = restrictions.spent.saturating_add(increase).saturating_sub(decrease);
            if increase > 0 {
                restrictions.spent_today = restrictions.amount_spent_on(today).saturating_add(increase);
                (restrictions.day, restrictions.payments) =
                    (Some(today), restrictions.payments.saturating_add(1));
            } else if reserved_on == restrictions.day {
                restrictions.spent_today = restrictions.spent_today.saturating_sub(decrease);
            }
            if is_released {
                restrictions.payments = restrictions.payments.saturating_sub(1);
            }
        });
    }
}
