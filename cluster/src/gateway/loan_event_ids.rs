//! Finds loan events by id on all shards. An event id is unique only on its loan's shard, so a reversal or waiver
//! that does not name the loan can be ambiguous. It is then rejected, and verification notes such ids.
//!
//! **Limit.** Once an event is found, a shard that does not respond in time is left out, so that an outage does not
//! block other customers. An event with the same id on that shard goes unnoticed.

use super::execute::to_wire_ids;
use super::{CallContext, Gateway};
use crate::error::ServeError;
use crate::node::router::gather::ShardResponses;
use crate::peer_request::{self, ShardQuery};
use fen_api::{ErrorCause, records, wire};
use fen_book::EVENTS_MAX;
use fen_net::NodeId;
use fen_raft::GroupId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// How long a search waits for all shards before it tries to do without some.
const DUPLICATE_EVENT_WAIT: Duration = Duration::from_secs(1);
/// The maximum number of duplicate ids to report for one batch of loans and one other shard.
const DUPLICATES_REPORTED_MAX: usize = 10;

fn ids_from_wire(message: wire::Ids) -> Vec<u128> {
    message.ids.into_iter().map(|id| records::u128_from_wire(Some(id))).collect()
}

/// Decodes the responses to a [`ShardQuery::LoansHere`] into the shards that have each id.
fn decode_shards_by_id(responses: &ShardResponses) -> Result<BTreeMap<u128, Vec<GroupId>>, ServeError> {
    let mut shards: BTreeMap<u128, Vec<GroupId>> = BTreeMap::new();
    for (group, response) in responses {
        for id in ids_from_wire(peer_request::decode_message(response.clone())?) {
            shards.entry(id).or_default().push(*group);
        }
    }
    Ok(shards)
}

/// Describes where an event is. The loan is unknown if the shard runs an earlier release.
fn describe_match(loan: Option<u128>, group: GroupId) -> String {
    let loan = loan.map_or_else(|| "a loan".to_owned(), |loan| format!("loan {loan}"));
    format!("{loan} on shard {}", group.0)
}

impl Gateway {
    /// Returns the shard of each loan event that exists, or an error if an id is ambiguous.
    pub(super) async fn locate_loan_events(
        &self,
        ids: &BTreeSet<u128>,
        call: &CallContext,
    ) -> Result<BTreeMap<u128, GroupId>, ServeError> {
        let mut located = BTreeMap::new();
        if ids.is_empty() {
            return Ok(located);
        }
        let query = ShardQuery::LoansHere(to_wire_ids(ids.iter().copied()));
        let has_all = |responses: &ShardResponses| {
            decode_shards_by_id(responses).is_ok_and(|found| found.len() == ids.len())
        };
        let wait = DUPLICATE_EVENT_WAIT.min(call.deadline.saturating_duration_since(Instant::now()) / 4);
        let responses = match tokio::time::timeout(wait, self.query_all_shards(&query, call)).await {
            Ok(Ok(responses)) => responses,
            Ok(Err(_)) | Err(_) => self.query_shards_until_conclusive(&query, &has_all, call).await?,
        };
        for (id, shards) in decode_shards_by_id(&responses)? {
            if let Some(group) = self.only_shard_with_event(id, shards, call).await? {
                located.insert(id, group);
            }
        }
        Ok(located)
    }

    /// Chooses among the shards that have an event or a loan with this id.
    async fn only_shard_with_event(
        &self,
        id: u128,
        shards: Vec<GroupId>,
        call: &CallContext,
    ) -> Result<Option<GroupId>, ServeError> {
        if shards.len() < 2 {
            return Ok(shards.first().copied());
        }
        let mut matches = Vec::new();
        for group in shards {
            let loan = self.loan_of_event(group, id, call).await;
            if loan != Some(0) {
                matches.push((loan, group));
            }
        }
        // During a split, both shards can report the same loan.
        matches.dedup_by(|later, earlier| later.0.is_some() && later.0 == earlier.0);
        if matches.len() < 2 {
            return Ok(matches.first().map(|(_, group)| *group));
        }
        let matches: Vec<String> =
            matches.into_iter().map(|(loan, group)| describe_match(loan, group)).collect();
        Err(ServeError::invalid(
            ErrorCause::InvalidField { field: "event_id".to_owned() },
            format!(
                "event_id: {id} is ambiguous, because {} each have an event with this id: choose one with \
                 loan_id, or with `fen reverse --loan`",
                matches.join(" and ")
            ),
        ))
    }

    /// Returns the loan of an event on a shard, zero if the shard has no such event, or `None` if the query fails.
    async fn loan_of_event(&self, group: GroupId, id: u128, call: &CallContext) -> Option<u128> {
        self.loans_of_events(group, &[id], call).await?.pop()
    }

    /// Like [`Self::loan_of_event`], for several events.
    async fn loans_of_events(&self, group: GroupId, ids: &[u128], call: &CallContext) -> Option<Vec<u128>> {
        let router = &self.node_context.shard_router;
        let mut loans = Vec::with_capacity(ids.len());
        for chunk in ids.chunks(EVENTS_MAX) {
            let query = ShardQuery::LoansOfEvents(to_wire_ids(chunk.iter().copied()));
            let read = (group, self.read_shard(group, &query, call));
            let response = router.read_unless_shard_down(read).await?.ok()?;
            loans.extend(ids_from_wire(peer_request::decode_message(response).ok()?));
        }
        Some(loans)
    }

    /// Describes the event ids of a batch of loans that another shard has too. Only a shard's first replica is compared,
    /// and only with higher-numbered shards, so that each pair of shards is compared once.
    pub(super) async fn describe_duplicate_loan_events(
        &self,
        request: wire::VerifyLoansRequest,
        call: &CallContext,
    ) -> Vec<String> {
        let router = &self.node_context.shard_router;
        let (directory, group) = (router.directory(), GroupId(request.group));
        let first_replica =
            directory.shard_entry(group).and_then(|shard| shard.replica_nodes.first().copied());
        let others: Vec<GroupId> = directory
            .shards
            .iter()
            .map(|shard| GroupId(shard.group))
            .filter(|other| *other > group)
            .collect();
        if others.is_empty() || first_replica != Some(request.node) {
            return Vec::new();
        }
        let not_checked =
            format!("shard {}: not all loan event ids could be checked for duplicates", group.0);
        let query = ShardQuery::LoanEventIds(request);
        let response = router.query_replica(NodeId(request.node), group, &query, call.deadline).await;
        let Ok(ids) = response.and_then(peer_request::decode_message::<wire::Ids>).map(ids_from_wire) else {
            return vec![not_checked];
        };
        let (mut notes, mut is_complete) = (Vec::new(), true);
        for other in others {
            let loans = self.loans_of_events(other, &ids, call).await;
            is_complete &= loans.is_some();
            let mut duplicates: Vec<(u128, u128)> =
                ids.iter().copied().zip(loans.unwrap_or_default()).collect();
            duplicates.retain(|(_, loan)| *loan != 0);
            duplicates.truncate(DUPLICATES_REPORTED_MAX);
            for (id, other_loan) in duplicates {
                let loan = self.loan_of_event(group, id, call).await;
                // A split can move the loan between the two queries.
                if loan != Some(0) && loan != Some(other_loan) {
                    notes.push(format!(
                        "loan event id {id} was used twice: for {} and for {}",
                        describe_match(loan, group),
                        describe_match(Some(other_loan), other)
                    ));
                }
            }
        }
        if !is_complete {
            notes.push(not_checked);
        }
        notes
    }
}
