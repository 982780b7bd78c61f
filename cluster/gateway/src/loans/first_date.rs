//! The cluster's first business date, which its first loan or deposit sets.
//!
//! The cluster directory records the date, and each shard receives it as a day-end through the previous day. A shard that
//! is down receives it later: from the reconciler, or before its first loan, deposit or receivable if that comes sooner.
//! Such a command would otherwise take its date from the request or the clock, and the shard could run ahead of the others.
//!
//! The date cannot be undone, so the shards first preview the operations, and a rejected one sets no date.

use crate::shard_parts::{RoutedOperation, ShardPart, encode_by_shard};
use crate::{CallContext, Gateway, as_cluster};
use bytes::Bytes;
use fen_api::{ErrorCause, wire};
use fen_base::clock::ProposalClock as _;
use fen_base::error::{ServeError, malformed_response};
use fen_base::peer_request::ShardQuery;
use fen_book::agreement::command::{AgreementAction, AgreementOperation};
use fen_book::loan::bank_days::calendar_day;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanOperation;
use fen_book::loan::status::LoanStatus;
use fen_book::{BusinessDate, Timestamp};
use fen_ledger::future_days;
use fen_node::directory::closed_day::day_end_rejection;
use fen_node::directory::{Directory, DirectoryChange};
use fen_node::router::gather::require_all_shard_results;
use fen_raft::GroupId;
use fen_shard::kind;
use fen_shard::reads::{FirstDatingOperation, decode_business_date};
use futures_util::future::join_all;
use std::collections::{BTreeMap, BTreeSet};

/// An operation that may set the first business date, and the shard that will execute it.
struct DatedOperation<T> {
    shard: GroupId,
    date: BusinessDate,
    operation: T,
}

/// Returns whether the cluster has several shards and its directory records no business date.
pub(crate) fn lacks_business_date(directory: &Directory) -> bool {
    directory.shards.len() > 1 && directory.last_closed_day.is_none()
}

pub(crate) fn opens_deposit(operation: &AgreementOperation) -> bool {
    matches!(operation.act, AgreementAction::OpenDeposit { .. })
}

fn explicit_date(date: BusinessDate) -> Option<BusinessDate> {
    (date != BusinessDate::default()).then_some(date)
}

impl Gateway {
    /// Rejects operations whose dates could give the cluster a first business date after this node's today, unless the
    /// caller or the node's process allows it.
    pub(crate) async fn check_first_date(
        &self,
        directory: &Directory,
        dates: Vec<BusinessDate>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        if call.allows_future_days || (directory.shards.len() > 1 && directory.last_closed_day.is_some()) {
            return Ok(());
        }
        let Err(error) = future_days::check_first_date(dates.into_iter()) else { return Ok(()) };
        if Box::pin(self.earliest_business_date(&call.with_leader_only_reads())).await?.is_some() {
            return Ok(());
        }
        Err(ServeError::invalid(ErrorCause::for_field_path("effective_on"), error))
    }

    /// Sets the first business date from the first of these events that its shard in `shards` would accept.
    pub(super) async fn set_first_date_from_loans(
        &self,
        directory: &Directory,
        events: &[LoanOperation],
        shards: &[GroupId],
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let mut candidates = Vec::new();
        if lacks_business_date(directory) {
            // Each shard would derive the same date from its clock, but would set it only for itself.
            let now = Timestamp::new(self.router().clocks().now());
            let clock_date = BusinessDate::from(calendar_day(now));
            for (event, shard) in events.iter().zip(shards) {
                let default_date = event.act.opening().map(|_| clock_date);
                if let Some(date) = explicit_date(event.effective_on).or(default_date) {
                    let operation = LoanOperation { effective_on: date, ..event.clone() };
                    candidates.push(DatedOperation { shard: *shard, date, operation });
                }
            }
        }
        self.set_first_date(candidates, ShardQuery::FirstDatingLoanEvent, call).await
    }

    /// Sets the first business date from the first deposit opening among these operations that its shard would accept.
    pub(crate) async fn set_first_date_from_deposits(
        &self,
        directory: &Directory,
        operations: &[(GroupId, AgreementOperation)],
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let candidates = operations
            .iter()
            .filter(|(_, operation)| lacks_business_date(directory) && opens_deposit(operation))
            .filter_map(|(shard, operation)| {
                let date = explicit_date(operation.effective_on)?;
                Some(DatedOperation { shard: *shard, date, operation: operation.clone() })
            })
            .collect();
        self.set_first_date(candidates, ShardQuery::FirstDatingDeposit, call).await
    }

    async fn set_first_date<T: RoutedOperation>(
        &self,
        candidates: Vec<DatedOperation<T>>,
        preview: fn(Bytes) -> ShardQuery,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        if !candidates.is_empty()
            && let Some(date) = Box::pin(self.date_of_first_acceptable(candidates, preview, call)).await?
        {
            Box::pin(self.open_first_day(Some(date), call)).await?;
        }
        self.move_allowance_to_first_business_date(call).await
    }

    /// Returns the date of the first operation that its shard would accept.
    async fn date_of_first_acceptable<T: RoutedOperation>(
        &self,
        candidates: Vec<DatedOperation<T>>,
        preview: fn(Bytes) -> ShardQuery,
        call: &CallContext,
    ) -> Result<Option<BusinessDate>, ServeError> {
        let dates: Vec<BusinessDate> = candidates.iter().map(|candidate| candidate.date).collect();
        let routed = candidates.into_iter().map(|candidate| (candidate.shard, candidate.operation)).collect();
        let call = &call.with_leader_only_reads();
        let mut previews = Vec::new();
        for ShardPart { group, positions, body } in encode_by_shard(routed) {
            previews.push(async move {
                let FirstDatingOperation { index } =
                    self.read_message(group, &preview(body.into()), call).await?;
                let position = |index| positions.get(index as usize).copied().ok_or_else(malformed_response);
                index.map(position).transpose()
            });
        }
        let positions = require_all_shard_results(join_all(previews).await)?;
        Ok(positions.into_iter().flatten().min().map(|position| dates[position]))
    }

    /// Gives all shards the date of one that has accepted a loan or deposit although its preview was rejected, for example
    /// because the account was opened in between. `directory` is the one with which the operations were previewed.
    pub(crate) async fn share_unexpected_first_date(
        &self,
        directory: &Directory,
        results: &[wire::Result],
        call: &CallContext,
    ) {
        if lacks_business_date(directory)
            && lacks_business_date(&self.directory())
            && results.iter().any(|result| result.name == LoanStatus::Created.name())
            && let Err(error) = Box::pin(self.open_first_day(None, call)).await
        {
            // The results stand, and the next loan or deposit with a date repeats this step.
            tracing::warn!(%error, "the first business date has not reached all shards yet");
        }
    }

    /// Records the first business date in the cluster directory, and sets it on every shard that is not down. A date that a
    /// shard already has takes precedence over `first`.
    async fn open_first_day(
        &self,
        first: Option<BusinessDate>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let router = self.router();
        let directory = router.read_latest_directory(call.deadline).await?;
        // If this node has missed the first date, a day-end would close every day up to this effective date.
        if directory.last_closed_day.is_some() {
            return Ok(());
        }
        // A first loan or deposit before the first split sets a date that the directory does not record.
        let dates = self.business_dates_by_shard(&call.with_leader_only_reads()).await?;
        let date = dates.values().flatten().min().copied().or(first);
        let Some(through) = date.and_then(|date| date.get().checked_sub(1)) else { return Ok(()) };
        if day_end_rejection(None, BusinessDate::new(through)).is_some() {
            return Ok(());
        }
        // The steps run as the cluster itself, so the caller needs no permission to close days.
        if dates.len() >= directory.shards.len() {
            as_cluster(Box::pin(self.run_day_end(BusinessDate::new(through), call))).await?;
            return Ok(());
        }
        let change = DirectoryChange::CloseDay { through };
        as_cluster(Box::pin(router.submit_directory_change(&change, call.deadline))).await?;
        router.read_latest_directory(call.deadline).await?;
        let available: BTreeSet<GroupId> = dates.into_keys().collect();
        self.ensure_business_date(available, call).await
    }

    /// Sets the directory's business date on those of `shards` that have none, because they were down when it was recorded or
    /// have not received it yet. A gateway reads a shard's date only until it has found one.
    pub(crate) async fn ensure_business_date(
        &self,
        mut shards: BTreeSet<GroupId>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        shards.retain(|group| !self.day_end_status_cache.has_business_date(*group));
        if shards.is_empty() {
            return Ok(());
        }
        let directory = self.directory();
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
        as_cluster(day_end).await.map(drop)
    }

    /// Returns the earliest business date of the available shards, or `None` if none has one. A date from before the first
    /// split is on every shard, so a lost one does not matter.
    pub(crate) async fn earliest_business_date(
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
