//! Keeps the shards' day-ends in lockstep on every day on which a receivable or a rule's remainder is due.
//!
//! One book ends a day in this order: loans and their auto-debits, deposits, remainders, receivables, takings loans. The
//! payee's auto-debits therefore see such a payment on the next day, neither earlier nor later. To keep that order between
//! shards, each round of chunks goes only as far as the first day at whose end any shard collects:
//!
//! ```text
//! day-end through 6 May; a receivable of shard 1 is due on 2 May
//!
//! shard 1   --- through 2 May ---| waits            | pays |--- through 6 May ---|
//! shard 2   --- through 2 May, in more chunks ------|      |--- through 6 May ---|
//! ```
//!
//! If a loan has a guarantor or another party on a different shard, every day is a round, and the messages about loan security are
//! delivered before it. A hold that one day's repayment releases is then free on the next day.
//!
//! **Invariant.** A day's payments are made only when each shard has closed that day or has stopped within it for its
//! own payments, and so has run the day's loans and deposits. No shard starts the next day before they are made. Each
//! round is derived from the shards' state alone, so callers, retries and the reconciler can alternate or overlap.
//!
//! **Limits.** A shard that is down is left out, and so is one whose payments need it, so that the others can continue.
//! The latter first finishes the day on which it stopped, because its receivables may be due to healthy shards.
//! A remainder leaves its shard's list just before it arrives, so a concurrent sender can start the next day too early.

use super::outage::{customer_shards, is_remainder};
use super::{decode_payments, retain_day_end_payments, retain_ordered_through};
use crate::scatter::decode_by_shard;
use crate::{CallContext, Gateway};
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_book::loan::command::LoanCommand;
use fen_book::{BusinessDate, Transfer};
use fen_coordination::security_courier::drain_outboxes;
use fen_node::directory::Directory;
use fen_node::directory::closed_day::is_too_far_ahead;
use fen_node::router::gather::ShardResponses;
use fen_raft::GroupId;
use fen_shard::kind;
use fen_shard::reads::{DayEndProgress, RECEIVABLE_PAYMENTS_MAX, is_day_end_payment};
use futures_util::future::join_all;
use std::collections::{BTreeMap, BTreeSet};

type ProgressByShard = BTreeMap<GroupId, DayEndProgress>;

/// One round of day-end chunks on the shards that are in lockstep.
pub(crate) struct DayEndRound {
    /// The last day that the round's chunks may close.
    through: i32,
    shards: ProgressByShard,
}

impl DayEndRound {
    /// Plans the next round of a day-end through `requested`.
    fn new(shards: ProgressByShard, requested: BusinessDate) -> Self {
        let stops = shards.values().flat_map(|shard| [shard.unpaid_day, shard.next_collection_day]);
        let through = stops.flatten().fold(requested.get(), i32::min);
        Self { through, shards }
    }

    /// Returns the last day that the round's chunks may close.
    pub(crate) fn through(&self) -> BusinessDate {
        BusinessDate::new(self.through)
    }

    /// Returns whether a shard is in lockstep. The payments of any other shard must be made before its chunk.
    pub(crate) fn includes(&self, group: GroupId) -> bool {
        self.shards.contains_key(&group)
    }

    /// Returns the business date of a shard that has stopped within the round's last day for its payments. Such a shard
    /// receives no chunk.
    pub(crate) fn waiting_date(&self, group: GroupId) -> Option<i32> {
        let shard = self.shards.get(&group)?;
        (!shard.has_closed(self.through) && shard.has_unpaid_through(self.through))
            .then(|| shard.business_date.unwrap_or(self.through))
    }

    fn needs_chunk(&self, group: GroupId) -> bool {
        self.shards
            .get(&group)
            .is_some_and(|shard| !shard.has_closed(self.through) && !shard.has_unpaid_through(self.through))
    }

    /// Returns the shards whose payments are to be made now: none while any shard needs a chunk.
    fn payers(&self) -> Vec<GroupId> {
        if self.shards.keys().any(|group| self.needs_chunk(*group)) {
            return Vec::new();
        }
        let payers = self.shards.iter().filter(|(_, shard)| shard.has_unpaid_through(self.through));
        payers.map(|(group, _)| *group).collect()
    }
}

fn decode_progress(responses: ShardResponses) -> Result<ProgressByShard, ServeError> {
    Ok(decode_by_shard(responses)?.into_iter().collect())
}

/// Returns whether a shard with these outstanding payments may defer a chunk: it does so for a receivable that is due, but
/// not for a remainder or a sale. A full list of sales may hide such a receivable.
fn may_defer_chunk(mut outstanding: Vec<Transfer>) -> bool {
    outstanding.retain(|payment| !is_remainder(payment));
    outstanding.len() >= RECEIVABLE_PAYMENTS_MAX || outstanding.iter().any(is_day_end_payment)
}

impl Gateway {
    /// Makes the payments that all shards have reached, and plans the next round of a day-end through `through`. Returns
    /// `None` if the shards run independently.
    pub(crate) async fn prepare_day_end_round(
        &self,
        directory: &Directory,
        through: BusinessDate,
        call: &CallContext,
    ) -> Result<Option<DayEndRound>, ServeError> {
        let Some(shards) = self.read_lockstep_progress(directory, through, call).await? else {
            return Ok(None);
        };
        self.pay_until_chunk_is_needed(shards, through, call).await.map(Some)
    }

    /// Prepares the chunks with which the reconciler resumes the day-ends of `groups`. Returns for each, in order, the last
    /// day that its chunk may close, or `None` if the shard must wait for others.
    pub async fn prepare_resumed_chunks(
        &self,
        groups: Vec<GroupId>,
        through: BusinessDate,
        call: &CallContext,
    ) -> Result<Vec<Result<Option<BusinessDate>, ServeError>>, ServeError> {
        let directory = self.directory();
        let Some(shards) = self.read_lockstep_progress(&directory, through, call).await? else {
            // A shard whose payments are blocked must not use up the others' time.
            let mut payments = Vec::new();
            for group in groups {
                payments.push(self.pay_before_resumed_chunk(group, call));
            }
            let results = join_all(payments).await;
            return Ok(results.into_iter().map(|result| result.map(|()| Some(through))).collect());
        };
        // The payments of the last chunks are left to the caller; see `resumption.rs`.
        if groups.iter().all(|group| shards.get(group).is_none_or(|shard| shard.has_closed(through.get()))) {
            return Ok(groups.iter().map(|_| Ok(None)).collect());
        }
        let round = self.pay_until_chunk_is_needed(shards, through, call).await?;
        Ok(groups.into_iter().map(|group| Ok(round.needs_chunk(group).then_some(round.through()))).collect())
    }

    /// Makes the payments that follow a round: those for sales and, if the day-end is complete, those of its last day.
    /// Another caller may already be closing later days.
    pub(crate) async fn pay_after_day_end_round(
        &self,
        round: &DayEndRound,
        is_done: bool,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let through = round.through;
        let select = move |due: &mut Vec<Transfer>| {
            due.retain(|payment| is_done || !is_day_end_payment(payment));
            retain_ordered_through(due, through);
        };
        Box::pin(self.pay_for_receivables_on_shards(None, &select, call)).await.map(drop)
    }

    /// Reads the progress of the shards that are not down, or returns `None` if the shards run independently.
    async fn read_lockstep_progress(
        &self,
        directory: &Directory,
        through: BusinessDate,
        call: &CallContext,
    ) -> Result<Option<ProgressByShard>, ServeError> {
        if directory.shards.len() < 2 {
            return Ok(None);
        }
        let (query, leader_call) = (ShardQuery::DayEndProgress, call.with_leader_only_reads());
        let shards = decode_progress(self.query_reachable_shards(&query, &leader_call).await?)?;
        // A day-end that is rejected must not close any of its earlier days.
        let is_rejected = shards
            .values()
            .filter_map(|shard| shard.business_date)
            .any(|date| is_too_far_ahead(date, through.get()));
        Ok((!is_rejected).then_some(shards))
    }

    async fn pay_until_chunk_is_needed(
        &self,
        mut shards: ProgressByShard,
        through: BusinessDate,
        call: &CallContext,
    ) -> Result<DayEndRound, ServeError> {
        let router = self.router();
        let senders: Vec<GroupId> =
            shards.iter().filter(|(_, shard)| shard.has_security_messages).map(|(group, _)| *group).collect();
        Box::pin(drain_outboxes(router, senders, call.deadline)).await;
        let directory = router.directory();
        let mut down: BTreeSet<GroupId> = directory.shards.iter().map(|shard| GroupId(shard.group)).collect();
        down.retain(|group| !shards.contains_key(group));
        let (query, leader_call) = (ShardQuery::DayEndProgress, call.with_leader_only_reads());
        loop {
            let round = DayEndRound::new(shards, through);
            let (payers, day) = (round.payers(), round.through);
            if payers.is_empty() {
                return Ok(round);
            }
            let select = |due: &mut Vec<Transfer>| {
                retain_day_end_payments(due);
                retain_ordered_through(due, day);
                due.retain(|payment| customer_shards(&directory, payment).is_disjoint(&down));
            };
            loop {
                Box::pin(self.pay_for_receivables_on_shards(Some(payers.clone()), &select, call)).await?;
                if down.is_empty() || !Box::pin(self.continue_stopped_day(payers.clone(), day, call)).await? {
                    break;
                }
            }
            let groups: Vec<GroupId> = round.shards.keys().copied().collect();
            shards = decode_progress(self.query_shards(groups, &query, &leader_call).await?)?;
            if !down.is_empty() {
                shards.retain(|_, shard| !shard.has_unpaid_through(day));
            }
        }
    }

    /// Sends a chunk through `day` to each of `payers` that has stopped within that day, and returns whether it sent any.
    ///
    /// A remainder ends its chunk before the day's receivables are collected, and cannot be paid while its payee's shard is
    /// down. That day's steps count it as paid, and no later day starts. A shard that may defer the chunk is skipped, so that repeated
    /// calls end.
    async fn continue_stopped_day(
        &self,
        payers: Vec<GroupId>,
        day: i32,
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        let leader_call = call.with_leader_only_reads();
        let progress = self.query_shards(payers, &ShardQuery::DayEndProgress, &leader_call).await?;
        let mut stopped = decode_progress(progress)?;
        stopped.retain(|_, shard| shard.business_date == Some(day));
        if stopped.is_empty() {
            return Ok(false);
        }
        let groups: Vec<GroupId> = stopped.into_keys().collect();
        let responses = self.query_shards(groups, &ShardQuery::ReceivablePayments, &leader_call).await?;
        let body =
            Bytes::from(LoanCommand::DayEnd { through: BusinessDate::new(day), loans_max: 0 }.encode());
        let mut has_sent = false;
        for (group, response) in responses {
            let outstanding = decode_payments(response)?;
            if !may_defer_chunk(outstanding) {
                self.submit_to_shard(group, kind::LOANS, body.clone(), call).await?;
                has_sent = true;
            }
        }
        Ok(has_sent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::Code;
    use fen_book::receivables::{CLAIM_DUE_PAYMENT_CODE, RECOURSE_CODE, SALE_CODE};
    use fen_book::restriction::RULE_REMAINDER_TRANSFER_CODE;

    fn shard(date: i32, unpaid_day: Option<i32>, next_collection_day: Option<i32>) -> DayEndProgress {
        DayEndProgress {
            business_date: Some(date),
            unpaid_day,
            next_collection_day,
            has_security_messages: false,
        }
    }

    /// Plans a round of a day-end through day 6 on shards 1 and 2.
    fn plan(first: DayEndProgress, second: DayEndProgress) -> DayEndRound {
        DayEndRound::new(BTreeMap::from([(GroupId(1), first), (GroupId(2), second)]), BusinessDate::new(6))
    }

    #[test]
    fn round_ends_with_the_first_day_on_which_any_shard_collects() {
        assert_eq!(plan(shard(1, None, Some(4)), shard(1, None, Some(2))).through, 2);
        assert_eq!(plan(shard(1, None, Some(7)), shard(1, None, None)).through, 6);
    }

    #[test]
    fn payments_wait_until_every_shard_has_closed_their_day() {
        let payer = shard(3, Some(2), None);
        let round = plan(payer, shard(2, None, None));
        assert_eq!(round.through, 2);
        assert!(round.payers().is_empty());
        assert_eq!(plan(payer, shard(3, None, None)).payers(), [GroupId(1)]);
    }

    #[test]
    fn shards_that_stop_within_a_day_do_not_wait_for_each_other() {
        let stopped = shard(2, Some(2), Some(2));
        let round = plan(stopped, shard(2, None, Some(2)));
        assert_eq!([1, 2].map(|group| round.waiting_date(GroupId(group))), [Some(2), None]);
        assert!(round.payers().is_empty());
        assert_eq!(plan(stopped, stopped).payers(), [GroupId(1), GroupId(2)]);
    }

    #[test]
    fn stopped_day_continues_behind_remainders_but_not_behind_receivables() {
        let [remainder, sale, receivable, recourse] =
            [RULE_REMAINDER_TRANSFER_CODE, SALE_CODE, CLAIM_DUE_PAYMENT_CODE, RECOURSE_CODE]
                .map(|code| Transfer { code: Code::new(code), ..Transfer::default() });
        assert!(!may_defer_chunk(vec![remainder, sale]));
        assert!(!may_defer_chunk(vec![remainder; RECEIVABLE_PAYMENTS_MAX]));
        assert!(may_defer_chunk(vec![remainder, receivable]));
        assert!(may_defer_chunk(vec![remainder, recourse]));
        assert!(may_defer_chunk(vec![sale; RECEIVABLE_PAYMENTS_MAX]));
    }

    #[test]
    fn shard_that_is_behind_pays_before_one_that_is_ahead() {
        assert_eq!(plan(shard(5, Some(4), None), shard(3, Some(2), None)).payers(), [GroupId(2)]);
    }
}
