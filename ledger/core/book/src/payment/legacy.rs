//! Payment rules that only the replay of an old log uses. See [`behaviour`](crate::behaviour).

use super::plan::{BalanceEffect, PlanningView, TransferPlan};
use crate::Book;
use crate::home::customer_id_of;
use crate::quantity::AccountId;
use crate::transfer::Transfer;

impl PlanningView<'_> {
    /// Returns the sum and count of the debits from an account that earlier members of the chain have planned,
    /// whatever their purpose. From version 5 they are zero, because the view already counts that spending.
    pub(super) fn chain_debits_before_v5(&self, account: AccountId) -> (u128, u32) {
        let chain =
            self.planned_chain_changes.filter(|_| !self.book.behaviour().counts_chain_members_sequentially());
        let spends = |record: &&Transfer| record.debit_account_id == account && record.pending_id.is_zero();
        let debits = chain.into_iter().flat_map(|chain| chain.journal_records.values()).filter(spends);
        debits.fold((0, 0), |(sum, count), record| {
            (sum.saturating_add(record.amount.get()), count.saturating_add(1))
        })
    }
}

impl Book {
    /// Records spending as before behaviour version 5: every payment from an account under a rule or customer
    /// record counts, regardless of its currency and originator.
    pub(super) fn record_spending_before_v5(&mut self, plan: &TransferPlan) {
        let today = self.booking_date_of(plan.record.timestamp);
        let reserved_on = self
            .pendings
            .get(plan.record.pending_id)
            .map(|pending| self.booking_date_of(pending.transfer.timestamp));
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
