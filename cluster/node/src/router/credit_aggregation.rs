//! Combines the credits of a round on a few nodes, so that a shard sends a few messages instead of one to every other shard.
//!
//! ```text
//! source 1 --+                       +--> leader of shard 5     one message with the credits from all sources
//! source 2 --+--> aggregator of 5-7 -+--> leader of shard 6
//! source 3 --+                       +--> leader of shard 7
//! ```
//! The sources choose the aggregator and name each target's leader (`cross_shard_driver/aggregation.rs`). The aggregator waits
//! for the other sources as a target would, delivers the credits, and returns the decisions to each source in one response.
//!
//! **Invariants.** An aggregator stores nothing, changes no command and never retries. A source sends every credit for which it
//! gets no decision directly, which is safe because steps are idempotent. Every hop carries the log time, so a credit is still
//! logged after its reservation, and a decision after its credit.
//!
//! **Limits.** A source's response waits for the slowest of its targets, but only for `DELIVERY_TIMEOUT`.

mod messages;
mod open_rounds;

pub(super) use messages::CreditMessage;
pub use messages::{AddressedCredits, AggregationRequest, CreditDestination, DecisionList};
pub(super) use open_rounds::OpenRounds;

use super::{PEER_TIMEOUT, ShardRouter};
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_net::NodeId;
use fen_raft::GroupId;
use futures_util::future::join_all;
use messages::{decode_decisions, decompress_step, encode_decisions};
use open_rounds::{CollectedRound, Delivery, RoundProgress, collection_delay};
use std::time::Duration;

/// The longest wait for other sources that a source allows unless it is congested.
const USUAL_COLLECTION_DELAY_MAX: Duration = Duration::from_millis(128);
/// Timeout for a target's decisions. A long election timeout extends it.
const DELIVERY_TIMEOUT: Duration = PEER_TIMEOUT;
/// The time by which a source's timeout exceeds its aggregator's, so that one lost target does not discard the decisions of the others.
/// It also covers the longer wait that another, congested source may allow.
const AGGREGATOR_TIMEOUT_MARGIN: Duration = Duration::from_millis(250);

impl ShardRouter {
    /// Sends credits through an aggregator, which acts for `shard`. Returns the decisions in the order of the credits.
    pub async fn send_credits_through(
        &self,
        (aggregator, shard): (NodeId, GroupId),
        request: AggregationRequest,
    ) -> Result<DecisionList, ServeError> {
        let targets: Vec<GroupId> = request.credits.iter().map(|credits| credits.destination.shard).collect();
        let collection_delay = collection_delay(request.hint).max(USUAL_COLLECTION_DELAY_MAX);
        let timeout = collection_delay + self.delivery_timeout() + AGGREGATOR_TIMEOUT_MARGIN;
        let decisions = if aggregator == self.node {
            self.aggregate_credits(shard, request).await
        } else {
            self.send_credit_message(aggregator, shard, &CreditMessage::Aggregate(request), timeout).await?
        };
        for (target, _) in targets.iter().zip(&decisions).filter(|(_, decision)| decision.is_some()) {
            self.recent_shard_outages.record_response(*target);
            self.fail_fast_limiter.record_response(*target);
        }
        Ok(decisions)
    }

    /// Serves a peer's message. `log_time` is the one that the message carried.
    pub(super) async fn serve_credit_message(
        &self,
        shard: GroupId,
        message: Bytes,
        log_time: Option<u64>,
    ) -> Result<Bytes, ServeError> {
        if log_time.is_none() {
            return Err(ServeError::invalid_input("aggregated credits have no log time"));
        }
        let decisions = match CreditMessage::decode(message) {
            Some(CreditMessage::Aggregate(request)) => self.aggregate_credits(shard, request).await,
            Some(CreditMessage::Deliver(steps)) => self.submit_credits(shard, steps).await,
            None => return Err(ServeError::invalid_input("malformed aggregated credits")),
        };
        Ok(encode_decisions(&decisions))
    }

    /// Adds a source's credits to the current round, and waits for their decisions.
    async fn aggregate_credits(&self, shard: GroupId, request: AggregationRequest) -> DecisionList {
        let (receivers, progress) = self.open_credit_rounds.add(shard, request);
        let router = self.clone();
        // A task of its own delivers the round, so that it does not depend on any one source's request.
        match progress {
            RoundProgress::Complete(round) => drop(tokio::spawn(router.deliver_round(round))),
            RoundProgress::Started(number) => drop(tokio::spawn(async move {
                if let Some(round) = router.open_credit_rounds.take_at_deadline(shard, number).await {
                    router.deliver_round(round).await;
                }
            })),
            RoundProgress::Collecting => {}
        }
        let mut decisions = Vec::with_capacity(receivers.len());
        for receiver in receivers {
            decisions.push(receiver.await.ok());
        }
        decisions
    }

    async fn deliver_round(self, round: CollectedRound) {
        tracing::debug!(shards = round.len(), "delivering aggregated credits");
        let deliveries = round.into_iter().map(|(destination, delivery)| self.deliver(destination, delivery));
        join_all(deliveries).await;
    }

    /// Delivers the credits for one shard, and passes each decision to its source's request.
    async fn deliver(&self, CreditDestination { shard, leader }: CreditDestination, delivery: Delivery) {
        let (Delivery { steps, replies, .. }, timeout) = (delivery, self.delivery_timeout());
        let result = if leader == self.node {
            let submitted = tokio::time::timeout(timeout, self.submit_credits(shard, steps));
            submitted.await.map_err(|_elapsed| ServeError::timed_out())
        } else {
            self.send_credit_message(leader, shard, &CreditMessage::Deliver(steps), timeout).await
        };
        let decisions = result.unwrap_or_else(|error| {
            tracing::debug!(shard = shard.0, %error, "cannot deliver aggregated credits; their sources will retry");
            Vec::new()
        });
        for (reply, decision) in replies.into_iter().zip(decisions) {
            if let Some(decision) = decision {
                drop(reply.send(decision));
            }
        }
    }

    /// Submits `in` steps to this node's replica. They are queued together, so they usually share a log entry.
    async fn submit_credits(&self, shard: GroupId, steps: Vec<Bytes>) -> DecisionList {
        let Some(proposer) = &self.proposer(shard) else { return vec![None; steps.len()] };
        // All are decompressed first, so that the proposer does not start an entry with only some of them.
        let commands: Vec<_> = steps.into_iter().map(decompress_step).collect();
        let submit =
            |command: Option<_>| async move { self.submit_if_writable(proposer, command?).await.ok() };
        join_all(commands.into_iter().map(submit)).await
    }

    async fn send_credit_message(
        &self,
        node: NodeId,
        shard: GroupId,
        message: &CreditMessage,
        timeout: Duration,
    ) -> Result<DecisionList, ServeError> {
        let link = self.link_to_member(node).ok_or(ServeError::NotLeader(None))?;
        let encoded = message.encode(self.peer_clock_monitor.log_time().latest());
        let response = self.forward_to_peer(node, &link, shard, encoded, timeout).await;
        decode_decisions(self.decode_response(response.map_err(ServeError::peer_unreachable)?)?)
            .filter(|decisions| decisions.len() == message.step_count())
            .ok_or_else(|| ServeError::malformed("cannot decode the decisions on aggregated credits"))
    }

    fn delivery_timeout(&self) -> Duration {
        self.timing().slow_response_timeout(DELIVERY_TIMEOUT)
    }
}
