//! The cluster's first business date, which its first loan or deposit sets.
//!
//! The cluster directory records the date, and each shard receives it as a day-end through the previous day. A shard that
//! is down receives it later: from the reconciler, or before its first loan, deposit or receivable if that comes sooner.
//! Such a command would otherwise take its date from the request or the clock, and the shard could run ahead of the others.

use crate::directory::closed_day::day_end_rejection;
use crate::directory::{Directory, DirectoryChange};
use crate::error::ServeError;
use crate::gateway::{CallContext, Gateway};
use crate::join::join_all;
use crate::node::router::gather::require_all_shard_results;
use crate::peer_request::ShardQuery;
use crate::shard::caller::Caller;
use crate::shard::kind;
use crate::shard::reads::decode_business_date;
use bytes::Bytes;
use fen_book::BusinessDate;
use fen_book::loan::command::LoanCommand;
use fen_raft::GroupId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Gateway {
    /// Sets the business date that all shards share, from the effective date of the first loan or deposit.
    pub(in crate::gateway) async fn set_first_business_date(
        &self,
        directory: &Directory,
        first: Option<BusinessDate>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        if let (Some(first), None, true) = (first, directory.last_closed_day, directory.shards.len() > 1) {
            Box::pin(self.open_first_day(first, call)).await?;
        }
        self.move_allowance_to_first_business_date(call).await
    }

    /// Records the first business date in the cluster directory, and sets it on every shard that is not down.
    async fn open_first_day(&self, first: BusinessDate, call: &CallContext) -> Result<(), ServeError> {
        let router = &self.node_context.shard_router;
        let directory = router.read_latest_directory(call.deadline).await?;
        // If this node has missed the first date, a day-end would close every day up to this effective date.
        if directory.last_closed_day.is_some() {
            return Ok(());
        }
        // A first loan or deposit before the first split sets a date that the directory does not record.
        let dates = self.business_dates_by_shard(&call.with_leader_only_reads()).await?;
        let date = dates.values().flatten().min().copied().unwrap_or(first);
        let Some(through) = date.get().checked_sub(1) else { return Ok(()) };
        if day_end_rejection(None, BusinessDate::new(through)).is_some() {
            return Ok(());
        }
        // The steps run as the cluster itself, so the caller needs no permission to close days.
        let cluster = Arc::new(Caller::cluster_internal());
        if dates.len() >= directory.shards.len() {
            cluster.run_in_scope(Box::pin(self.run_day_end(BusinessDate::new(through), call))).await?;
            return Ok(());
        }
        let change = DirectoryChange::CloseDay { through };
        cluster.run_in_scope(Box::pin(router.submit_directory_change(&change, call.deadline))).await?;
        router.read_latest_directory(call.deadline).await?;
        let available: BTreeSet<GroupId> = dates.into_keys().collect();
        self.ensure_business_date(available, call).await
    }

    /// Sets the directory's business date on those of `shards` that have none, because they were down when it was recorded or
    /// have not received it yet. A gateway reads a shard's date only until it has found one.
    pub(in crate::gateway) async fn ensure_business_date(
        &self,
        mut shards: BTreeSet<GroupId>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        shards.retain(|group| !self.day_end_status_cache.has_business_date(*group));
        if shards.is_empty() {
            return Ok(());
        }
        let directory = self.node_context.shard_router.directory();
        let (Some(through), true) = (directory.last_closed_day, directory.shards.len() > 1) else {
            return Ok(());
        };
        let mut checks = Vec::with_capacity(shards.len());
        for group in shards {
            checks.push(self.ensure_business_date_on_shard(group, BusinessDate::new(through), call));
        }
        require_all_shard_results(join_all(checks).await).map(drop)
    }

    async fn ensure_business_date_on_shard(
        &self,
        group: GroupId,
        through: BusinessDate,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let (query, leader_call) = (ShardQuery::BusinessDate, call.with_leader_only_reads());
        let response = self.read_shard(group, &query, &leader_call).await?;
        if decode_business_date(&response)?.is_some() {
            self.day_end_status_cache.record_business_date(group);
            return Ok(());
        }
        // A shard without a date has no loans or deposits to process. The reconciler resumes an unfinished day-end.
        let body = Bytes::from(LoanCommand::DayEnd { through, loans_max: 0 }.encode());
        let day_end = Box::pin(self.submit_to_shard(group, kind::LOANS, body, call));
        Arc::new(Caller::cluster_internal()).run_in_scope(day_end).await.map(drop)
    }

    /// Returns the earliest business date of the available shards, or `None` if none has one. A date from before the first
    /// split is on every shard, so a lost one does not matter.
    pub(in crate::gateway) async fn earliest_business_date(
        &self,
        call: &CallContext,
    ) -> Result<Option<BusinessDate>, ServeError> {
        Ok(self.business_dates_by_shard(call).await?.into_values().flatten().min())
    }

    /// Reads the business date of each shard that is not down.
    async fn business_dates_by_shard(
        &self,
        call: &CallContext,
    ) -> Result<BTreeMap<GroupId, Option<BusinessDate>>, ServeError> {
        let mut dates = BTreeMap::new();
        for (group, response) in self.query_reachable_shards(&ShardQuery::BusinessDate, call).await? {
            dates.insert(group, decode_business_date(&response)?);
        }
        Ok(dates)
    }
}
