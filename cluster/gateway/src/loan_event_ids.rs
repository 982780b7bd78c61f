//! Finds loan events by id on all shards. An unregistered id is unique only on one shard, so a reversal or waiver
//! that does not name the loan can be ambiguous. It is then rejected.
//!
//! **Limit.** Once an event is found, a shard that does not respond in time is left out, so that an outage does not
//! block other customers. An event with the same id on that shard goes unnoticed.

use super::{CallContext, Gateway};
use fen_api::{ErrorCause, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{self, ShardQuery};
use fen_ledger::LoanNumber;
use fen_node::router::gather::{DUPLICATE_ID_SEARCH_WAIT, ShardResponses};
use fen_raft::GroupId;
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::Instant;

/// Decodes the responses to a [`ShardQuery::LoansHere`] into the shards that have each id.
fn decode_shards_by_id(responses: &ShardResponses) -> Result<BTreeMap<u128, Vec<GroupId>>, ServeError> {
    let mut shards: BTreeMap<u128, Vec<GroupId>> = BTreeMap::new();
    for (group, response) in responses {
        for id in peer_request::decode_message::<wire::Ids>(response.clone())?.to_vec() {
            shards.entry(id).or_default().push(*group);
        }
    }
    Ok(shards)
}

/// Describes where an event is. The loan is unknown if the shard did not respond.
fn describe_match(loan: Option<LoanNumber>, group: GroupId) -> String {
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
        let query = ShardQuery::LoansHere(wire::Ids::new(ids.iter().copied()));
        let has_all = |responses: &ShardResponses| {
            decode_shards_by_id(responses).is_ok_and(|found| found.len() == ids.len())
        };
        let wait = DUPLICATE_ID_SEARCH_WAIT.min(call.deadline.saturating_duration_since(Instant::now()) / 4);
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
            matches.into_iter().map(|(loan, group)| describe_match(loan.map(LoanNumber), group)).collect();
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
        let query = ShardQuery::LoansOfEvents(wire::Ids::new([id]));
        let read = (group, self.read_shard(group, &query, call));
        let response = self.router().read_unless_shard_down(read).await?.ok()?;
        peer_request::decode_message::<wire::Ids>(response).ok()?.to_vec().pop()
    }
}
