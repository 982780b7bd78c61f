//! The cluster's business date and last closed day, which are those of the shard that is furthest behind.
//!
//! Clients read the business date before most loan commands, statements and payment files, so the read must not
//! involve every shard. A gateway caches the status when all shards report the same date. Dates only advance, so the
//! cached status is current for as long as any one shard still reports that date.
//!
//! **Invariant.** The cached status is valid for one version of the cluster directory, because a new or recovered
//! shard may have an earlier date.

use super::{CallContext, Gateway, malformed_response};
use bytes::Bytes;
use fen_api::reports;
use fen_base::error::ServeError;
use fen_base::peer_request::{ShardQuery, decode_message};
use fen_book::BusinessDate;
use fen_ledger::reports::DayEndStatus;
use fen_node::directory::Directory;
use fen_node::router::gather::ShardResponses;
use fen_raft::GroupId;
use futures_util::FutureExt;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

/// A status that all shards agreed on, with the cluster directory at that time.
type AgreedStatus = (Arc<Directory>, DayEndStatus);

/// A gateway's knowledge of the shards' business dates. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct DayEndStatusCache(Arc<CachedDates>);

#[derive(Default)]
struct CachedDates {
    agreed_status: Mutex<Option<AgreedStatus>>,
    /// The shards that have reported a business date.
    dated_shards: Mutex<BTreeSet<GroupId>>,
}

impl DayEndStatusCache {
    fn get(&self, directory: &Arc<Directory>) -> Option<DayEndStatus> {
        let entry = self.0.agreed_status.lock().unwrap_or_else(PoisonError::into_inner);
        entry.as_ref().filter(|(cached, _)| Arc::ptr_eq(cached, directory)).map(|(_, status)| *status)
    }

    /// Merges the shards' statuses, and caches the result if all shards report the same date.
    fn merge_and_record(
        &self,
        directory: Arc<Directory>,
        statuses: &[DayEndStatus],
    ) -> Result<DayEndStatus, ServeError> {
        let merged = merge_statuses(statuses)?;
        let current = statuses.iter().filter(|status| has_same_dates(status, &merged));
        if directory.shards.len() > 1 && current.count() == directory.shards.len() {
            *self.0.agreed_status.lock().unwrap_or_else(PoisonError::into_inner) = Some((directory, merged));
        }
        Ok(merged)
    }

    pub(super) fn has_business_date(&self, group: GroupId) -> bool {
        self.0.dated_shards.lock().unwrap_or_else(PoisonError::into_inner).contains(&group)
    }

    pub(super) fn record_business_date(&self, group: GroupId) {
        self.0.dated_shards.lock().unwrap_or_else(PoisonError::into_inner).insert(group);
    }
}

impl Gateway {
    /// Returns the day-end status across all shards.
    pub(crate) async fn day_end_status(&self, call: &CallContext) -> Result<DayEndStatus, ServeError> {
        merge_statuses(&decode_statuses(self.query_all_shards(&ShardQuery::DayEndStatus, call).await?)?)
    }

    /// Returns the day-end status of the shards that are not down.
    pub(super) async fn day_end_status_of_live_shards(
        &self,
        call: &CallContext,
    ) -> Result<DayEndStatus, ServeError> {
        let directory = self.directory();
        if let Some(cached) = self.day_end_status_cache.get(&directory)
            && self.one_shard_confirms(&cached, call).await?
        {
            return Ok(cached);
        }
        let mut statuses =
            decode_statuses(self.query_reachable_shards(&ShardQuery::DayEndStatus, call).await?)?;
        if directory.last_closed_day.is_some() {
            omit_undated_shards(&mut statuses);
        }
        self.day_end_status_cache.merge_and_record(directory, &statuses)
    }

    /// Returns the earliest business date of the shards that are not down, or `None` if none has one. Unlike the day-end
    /// status, it includes a first date that only some shards have and that this node's directory does not record.
    pub(super) async fn business_date_of_live_shards(
        &self,
        call: &CallContext,
    ) -> Result<Option<BusinessDate>, ServeError> {
        let directory = self.directory();
        // One shard cannot confirm that no other has received the first date.
        if let Some(cached) = self.day_end_status_cache.get(&directory)
            && cached.business_date.is_some()
            && self.one_shard_confirms(&cached, call).await?
        {
            return Ok(cached.business_date);
        }
        let mut statuses =
            decode_statuses(self.query_reachable_shards(&ShardQuery::DayEndStatus, call).await?)?;
        omit_undated_shards(&mut statuses);
        Ok(self.day_end_status_cache.merge_and_record(directory, &statuses)?.business_date)
    }

    /// Returns whether a shard that this node leads, or else the first, reports the cached business date and closed period.
    /// Returns `false` if that shard is down.
    async fn one_shard_confirms(
        &self,
        cached: &DayEndStatus,
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        let router = self.router();
        let led = router.proposers().into_iter().find(|proposer| proposer.group().status().is_leader);
        let led = led.map(|proposer| proposer.group().id());
        // The new shard of a split has a leader before it serves customers.
        let is_serving =
            |group: &GroupId| router.directory().shards.iter().any(|shard| shard.group == group.0);
        let group = led.filter(is_serving).unwrap_or(GroupId(1));
        let read = self.read_shard(group, &ShardQuery::DayEndStatus, call).boxed();
        let Some(response) = router.read_unless_shard_down((group, read)).await else { return Ok(false) };
        Ok(has_same_dates(&decode_status(response?)?, cached))
    }
}

fn has_same_dates(one: &DayEndStatus, other: &DayEndStatus) -> bool {
    (one.business_date, one.closed_period_end) == (other.business_date, other.closed_period_end)
}

fn decode_status(response: Bytes) -> Result<DayEndStatus, ServeError> {
    Ok(reports::decode_day_end_status(&decode_message(response)?))
}

fn decode_statuses(responses: ShardResponses) -> Result<Vec<DayEndStatus>, ServeError> {
    responses.into_iter().map(|(_group, response)| decode_status(response)).collect()
}

/// Omits the shards that have not received the first business date yet, unless none has. Clients would otherwise conclude
/// that the cluster has no date, and use the calendar's.
fn omit_undated_shards(statuses: &mut Vec<DayEndStatus>) {
    if statuses.iter().any(|status| status.business_date.is_some()) {
        statuses.retain(|status| status.business_date.is_some());
    }
}

fn merge_statuses(statuses: &[DayEndStatus]) -> Result<DayEndStatus, ServeError> {
    let (first, others) = statuses.split_first().ok_or_else(malformed_response)?;
    let mut merged = *first;
    for status in others {
        reports::merge_day_end_status(&mut merged, status);
    }
    if merged.last_closed.is_none() {
        // A shard that received its first date from a later day-end has closed no day itself. The other shards at the
        // same date have the cluster's last closed day.
        merged.last_closed = statuses
            .iter()
            .filter_map(|status| status.last_closed)
            .filter(|(day, _)| day.get().checked_add(1).map(BusinessDate::new) == merged.business_date)
            .max();
    }
    Ok(merged)
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::Timestamp;

    #[test]
    fn shard_dated_by_a_later_day_end_does_not_hide_the_closed_day() {
        let first = |day: i32| DayEndStatus {
            business_date: Some(BusinessDate::new(day)),
            ..DayEndStatus::default()
        };
        let closed = |day: i32, timestamp: u64| DayEndStatus {
            last_closed: Some((BusinessDate::new(day), Timestamp::new(timestamp))),
            ..first(day + 1)
        };
        for (statuses, expected) in [
            ([closed(7, 5), first(8), closed(7, 3)], closed(7, 5)),
            ([first(8), closed(8, 9), closed(7, 3)], closed(7, 3)),
            // One shard has not closed the cluster's first day yet.
            ([closed(7, 5), first(7), closed(7, 3)], first(7)),
            ([first(7); 3], first(7)),
        ] {
            assert_eq!(merge_statuses(&statuses).unwrap(), expected);
        }
    }

    #[test]
    fn shard_that_missed_the_first_date_does_not_hide_it() {
        let status = |day: Option<i32>| DayEndStatus {
            business_date: day.map(BusinessDate::new),
            ..DayEndStatus::default()
        };
        for (days, expected) in [([None, Some(8), Some(7)], Some(7)), ([None; 3], None)] {
            let mut statuses = Vec::from(days.map(status));
            omit_undated_shards(&mut statuses);
            assert_eq!(merge_statuses(&statuses).unwrap().business_date.map(BusinessDate::get), expected);
        }
    }
}
