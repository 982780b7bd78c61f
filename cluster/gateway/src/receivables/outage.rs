//! Keeps a lost shard from blocking the receivable payments and remainders between healthy shards.
//!
//! A batch that times out is neither value-dated nor settled, so payments that need a lost shard form later batches.

use super::PaymentStatusesById;
use crate::placement::shard_of_customer;
use crate::{CallContext, Gateway};
use fen_base::error::ServeError;
use fen_book::Transfer;
use fen_book::restriction::RULE_REMAINDER_TRANSFER_CODE;
use fen_node::directory::Directory;
use fen_raft::GroupId;
use futures_util::future::join_all;
use std::collections::BTreeSet;
use tokio::time::Instant;

/// Returns whether a payment is the remainder of a spending rule.
pub(super) fn is_remainder(payment: &Transfer) -> bool {
    payment.code.get() == RULE_REMAINDER_TRANSFER_CODE
}

/// Returns the shards of a payment's customers.
pub(super) fn customer_shards(directory: &Directory, payment: &Transfer) -> BTreeSet<GroupId> {
    [payment.debit_account_id, payment.credit_account_id]
        .into_iter()
        .filter_map(|account| shard_of_customer(directory, account))
        .collect()
}

/// Returns the shards of the customers who receive the remainders among these payments.
pub(super) fn remainder_payee_shards(directory: &Directory, payments: &[Transfer]) -> BTreeSet<GroupId> {
    let remainders = payments.iter().filter(|payment| is_remainder(payment));
    remainders.filter_map(|payment| shard_of_customer(directory, payment.credit_account_id)).collect()
}

/// Divides payments into the batches to submit in order: the unblocked payments, the blocked payments for receivables,
/// and the blocked remainders. The second batch reserves the debtors' funds, while the third stays queued during an outage.
fn split_blocked_payments(due: Vec<Transfer>, is_blocked: impl Fn(&Transfer) -> bool) -> [Vec<Transfer>; 3] {
    let (blocked, unblocked): (Vec<Transfer>, Vec<Transfer>) = due.into_iter().partition(is_blocked);
    let (remainders, receivables): (Vec<Transfer>, Vec<Transfer>) =
        blocked.into_iter().partition(is_remainder);
    [unblocked, receivables, remainders]
}

impl Gateway {
    /// Makes and settles the payments that `group` has ordered, those between available shards first.
    pub(super) async fn pay_available_shards_first(
        &self,
        group: GroupId,
        due: Vec<Transfer>,
        call: &CallContext,
    ) -> Result<PaymentStatusesById, ServeError> {
        let directory = self.directory();
        let mut shards = BTreeSet::new();
        if due.len() > 1 {
            for payment in &due {
                shards.extend(customer_shards(&directory, payment));
            }
            shards.remove(&group);
        }
        let unavailable = self.find_unavailable_payment_shards(shards, call).await;
        let batches = split_blocked_payments(due, |payment| {
            !customer_shards(&directory, payment).is_disjoint(&unavailable)
        });
        let mut payments = PaymentStatusesById::new();
        for batch in batches {
            if !batch.is_empty() {
                payments.extend(self.pay_and_settle_due_receivables(group, &batch, call).await?);
            }
        }
        Ok(payments)
    }

    /// Returns those of `shards` that have an outage or do not respond within half of the call's remaining time.
    async fn find_unavailable_payment_shards(
        &self,
        shards: BTreeSet<GroupId>,
        call: &CallContext,
    ) -> BTreeSet<GroupId> {
        let router = self.router();
        let deadline = call.deadline - call.deadline.saturating_duration_since(Instant::now()) / 2;
        let mut checks = Vec::new();
        for shard in shards {
            checks.push(async move {
                let result = router.require_available_shards(BTreeSet::from([shard]), deadline).await;
                result.is_err().then_some(shard)
            });
        }
        join_all(checks).await.into_iter().flatten().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::AccountId;
    use fen_book::Code;
    use fen_book::receivables::CLAIM_DUE_PAYMENT_CODE;

    #[test]
    fn payments_to_a_lost_shard_follow_the_others() {
        let [healthy, lost] = [1, 2].map(AccountId::new);
        let payments_to = |credit_account_id| {
            [RULE_REMAINDER_TRANSFER_CODE, CLAIM_DUE_PAYMENT_CODE].map(|code| Transfer {
                credit_account_id,
                code: Code::new(code),
                ..Transfer::default()
            })
        };
        let ([remainder, receivable], unblocked) = (payments_to(lost), payments_to(healthy));
        let due = vec![remainder, unblocked[0], receivable, unblocked[1]];
        let batches = split_blocked_payments(due, |payment| payment.credit_account_id == lost);
        assert_eq!(batches, [unblocked.to_vec(), vec![receivable], vec![remainder]]);
    }
}
