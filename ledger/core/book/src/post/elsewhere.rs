//! What the payer's shard writes of a payment to another shard's customer. While that shard has not decided, the money is reserved and
//! nothing is in the journal; then the payment has its one record, or its id is marked as refused.

use crate::account::AccountFlags;
use crate::accounts::wide;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::pendings::Pending;
use crate::plan::{Effect, Spending, TransferPlan};
use crate::quantity::{AccountSlot, Amount, Stamp, TransferId};
use crate::transfer::TransferFlags;

impl Book {
    /// Reserves it.
    pub(super) fn send(&mut self, plan: &TransferPlan) {
        self.note_spending_of_sent(plan);
        let is_the_customers = !matches!(plan.spending, Spending::TakesBack(_) | Spending::Free(Stamp::ZERO));
        if !is_the_customers && self.behaviour() >= Behaviour::FIFTH {
            self.purposes.counted.insert(plan.record.id, Stamp::ZERO);
            if let Spending::TakesBack(paid_at) = plan.spending
                && self.accounts.get(plan.debit).flags.contains(AccountFlags::EARNS)
            {
                self.deposits.details.note_returning(plan.record.id, paid_at.posted);
            }
        }
        self.move_reserved(plan.effect, plan.record.amount, [plan.debit, plan.credit]);
        self.pendings.open(plan.pending());
    }

    /// Posts what was reserved.
    pub(super) fn settle_sent(&mut self, plan: &TransferPlan) {
        let id = plan.record.id;
        if self.accounts.get(plan.debit).flags.contains(AccountFlags::AGREED) {
            let sent = *self.pendings.get(id).expect("only what is reserved is posted");
            self.count_on_its_day(plan, &sent);
        }
        // What the bank does costs its customer nothing, and is no sign of life from him.
        let is_the_customers = self.purposes.counted.get(&id) != Some(&Stamp::ZERO);
        let spending = if is_the_customers { plan.spending } else { Spending::Free(Stamp::ZERO) };
        self.move_planned(&TransferPlan { spending, ..*plan });
        if let Some(paid_at) = self.deposits.details.end_returning(id) {
            self.return_interest(plan, [self.deposits.of_account(plan.debit), None], paid_at);
        }
        self.tail.push(&plan.record, [plan.debit, plan.credit]);
        self.close_pending(id);
    }

    /// Lets go of what was reserved. The id is used up, and its mark keeps the other shard's reason.
    pub(super) fn release_sent(&mut self, plan: &TransferPlan) {
        self.note_spending_of_sent(plan);
        self.move_reserved(plan.effect, plan.record.amount, [plan.debit, plan.credit]);
        self.close_pending(plan.record.id);
        self.burn_for(plan.record.id, plan.record.user_data_32);
    }

    /// A payment that was sent is another shard's from here on, with its payer: nothing of it is left here. For a keeper of a log who knows;
    /// what has a record is left as it is.
    pub fn forget_sent(&mut self, id: TransferId) {
        let Some(sent) = self.pendings.unrecorded_with(id).copied() else { return };
        let effect = Effect::Release { reserved: sent.transfer.amount, flags: TransferFlags::NONE };
        self.move_reserved(effect, sent.transfer.amount, [sent.debit, sent.credit]);
        self.close_pending(id);
    }

    fn note_spending_of_sent(&mut self, plan: &TransferPlan) {
        if self.accounts.get(plan.debit).flags.contains(AccountFlags::AGREED) {
            self.note_spending(plan);
        }
    }

    /// Changes pending balances alone, of which history is told nothing.
    fn move_reserved(&mut self, effect: Effect, amount: Amount, [debit, credit]: [AccountSlot; 2]) {
        effect.on_debit(self.accounts.table.get_mut(wide(debit)), amount);
        effect.on_credit(self.accounts.table.get_mut(wide(credit)), amount);
    }

    /// A payment counts as spent on the day of its record, by which it is found if it is taken back. It was reserved just before: mostly on
    /// the same day.
    fn count_on_its_day(&mut self, plan: &TransferPlan, sent: &Pending) {
        let stamps = [sent.transfer.timestamp, plan.record.timestamp];
        let [reserved_on, posted_on] = stamps.map(|stamp| self.spending_day(stamp));
        let is_counted_otherwise = self.purposes.counted.contains_key(&plan.record.id);
        if reserved_on == posted_on || is_counted_otherwise {
            return self.note_spending(plan);
        }
        let (reserved, flags) = (sent.transfer.amount, TransferFlags::NONE);
        self.note_spending(&TransferPlan { effect: Effect::Release { reserved, flags }, ..*plan });
        self.note_spending(&TransferPlan { effect: Effect::Post, ..*plan });
    }
}
