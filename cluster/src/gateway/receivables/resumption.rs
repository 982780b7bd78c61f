//! Makes the cross-shard payments that a day-end has ordered and its caller has abandoned.
//!
//! The caller makes these payments after each chunk. If it disconnects or fails after a shard's last chunk, that shard's
//! day is closed, so the reconciler has nothing to resume. Each shard's leader therefore watches for such payments itself.
//!
//! While the shard's day is open, its payments are left to the sender of the next chunk. A remainder leaves the shard's
//! list before it arrives, so that sender would not wait for one that the leader is paying.

use super::retain_day_end_payments;
use crate::gateway::{CallContext, Gateway};
use crate::join::join_all;
use crate::shard::proposer::Proposer;
use crate::shard::reads::RECEIVABLE_PAYMENTS_MAX;
use fen_book::TransferId;
use fen_raft::GroupId;
use std::collections::BTreeSet;
use std::time::Duration;

/// How often a leader checks its shard. A payment that two consecutive checks find first in line counts as abandoned.
const PAYMENT_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Returns the first of the payments that day-end has ordered on a shard, if that shard has closed `last_closed_day`.
/// A stale result is safe, because paying reads the list again.
async fn first_day_end_payment(proposer: &Proposer, last_closed_day: i32) -> Option<TransferId> {
    let first = proposer.group().read_local(move |machine| {
        let book = machine.shard().book();
        if book.loans().business_date()?.get() <= last_closed_day {
            return None;
        }
        let mut due = book.spending_rule_remainder_payments(RECEIVABLE_PAYMENTS_MAX);
        due.extend(book.receivable_payments(RECEIVABLE_PAYMENTS_MAX));
        retain_day_end_payments(&mut due);
        due.first().map(|payment| payment.id)
    });
    // A stalled replica must not stop the checks of the node's other shards.
    tokio::time::timeout(PAYMENT_POLL_INTERVAL, first).await.ok()?.ok().flatten()
}

impl Gateway {
    /// Makes the abandoned payments of the shards that this node leads. Runs until the node stops.
    pub(crate) async fn resume_day_end_payments(self) {
        let mut previous: BTreeSet<(GroupId, TransferId)> = BTreeSet::new();
        loop {
            tokio::time::sleep(PAYMENT_POLL_INTERVAL).await;
            let current = self.first_day_end_payments_of_led_shards().await;
            let mut payments = Vec::new();
            for (group, _payment) in &current & &previous {
                payments.push(self.make_abandoned_payments(group));
            }
            join_all(payments).await;
            previous = current;
        }
    }

    async fn first_day_end_payments_of_led_shards(&self) -> BTreeSet<(GroupId, TransferId)> {
        let router = &self.node_context.shard_router;
        let (directory, mut payments) = (router.directory(), BTreeSet::new());
        if directory.shards.len() < 2 || router.read_only_reason().is_some() {
            return payments;
        }
        let Some(last_closed_day) = directory.last_closed_day else { return payments };
        for shard in &directory.shards {
            let group = GroupId(shard.group);
            if let Some(proposer) = router.proposer(group)
                && proposer.group().status().is_leader
                && let Some(id) = first_day_end_payment(&proposer, last_closed_day).await
            {
                payments.insert((group, id));
            }
        }
        payments
    }

    async fn make_abandoned_payments(&self, group: GroupId) {
        let call = CallContext::with_timeout(None, false);
        if let Err(error) = self.pay_for_receivables_of_shard(group, &call).await {
            tracing::debug!(shard = group.0, %error, "day-end payments will be retried");
        }
    }
}
