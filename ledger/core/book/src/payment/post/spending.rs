//! Tracks, at posting time, the spending of accounts with a rule and of customers with limits.

use crate::Book;
use crate::payment::plan::{BalanceEffect, SpendingKind, TransferPlan};
use crate::quantity::Timestamp;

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
}
