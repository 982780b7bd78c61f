//! What accounts with a rule, and customers with limits, have spent: counted as a transfer is posted.

use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::loan::register::customer;
use crate::plan::{Effect, Spending, TransferPlan};
use crate::quantity::Stamp;
use fen_terms::Day;

impl Book {
    /// Counts what an account with a rule spends, or has back.
    #[cold]
    pub(crate) fn note_spending(&mut self, plan: &TransferPlan) {
        if self.behaviour() < Behaviour::FIFTH {
            return self.note_spending_before_fifth(plan);
        }
        if let (Effect::Reserve(_), Spending::Free(counted_at)) = (plan.effect, plan.spending) {
            self.purposes.counted.insert(plan.record.id, counted_at);
        }
        if let (Effect::Reserve(_), Spending::TakesBack(_)) = (plan.effect, plan.spending) {
            self.purposes.counted.insert(plan.record.id, Stamp::ZERO);
        }
        self.purposes.rests.remove(&plan.record.id);
        let reserved = self.pendings.get(plan.ended_id());
        let Some(change) = self.spending_change(plan, reserved) else { return };
        self.count_spending(&change);
    }

    /// As it was: whatever an account under a rule or a record pays counts, in any currency and by whomever it is posted.
    fn note_spending_before_fifth(&mut self, plan: &TransferPlan) {
        let days = &self.loans.days;
        let day_of = |stamp: Stamp| Day::from_number(days.day_of(stamp).get()).unwrap_or(Day::MAX);
        let today = day_of(plan.record.timestamp);
        let reserved_on =
            self.pendings.get(plan.record.pending_id).map(|pending| day_of(pending.transfer.timestamp));
        let amount = plan.record.amount.get();
        let (more, less, ends) = match plan.effect {
            Effect::Post | Effect::Reserve(_) => (amount, 0, false),
            Effect::Settle { reserved } => (0, reserved.get().saturating_sub(amount), false),
            Effect::Release { reserved, .. } => (0, reserved.get(), true),
        };
        let [payer, payee] = [plan.debit, plan.credit].map(|slot| self.accounts.get(slot).id);
        if customer(payer) != customer(payee) {
            self.purposes.customers.note(payer, today, (more, less), reserved_on);
        }
        if self.purposes.get(plan.debit).is_none() {
            return;
        }
        self.purposes.change(plan.debit, |standing| {
            if standing.rule.is_none() {
                return;
            }
            standing.spent = standing.spent.saturating_add(more).saturating_sub(less);
            if more > 0 {
                standing.spent_today = standing.spent_on(today).saturating_add(more);
                (standing.day, standing.payments) = (Some(today), standing.payments.saturating_add(1));
            } else if reserved_on == standing.day {
                standing.spent_today = standing.spent_today.saturating_sub(less);
            }
            if ends {
                standing.payments = standing.payments.saturating_sub(1);
            }
        });
    }
}
