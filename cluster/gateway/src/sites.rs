//! Operator commands for a two-site deployment, and the calls that a fenced site or a removed node still
//! serves.

use super::call_operations::{is_operator_call, operates_cluster};
use super::feed::OutagePolicy;
use super::gauges::{GaugeWriter, format_extra_label, format_ms_as_seconds};
use super::{CallContext, Gateway, cross_shard_transfers, current_principal};
use axum::http::HeaderValue;
use axum::response::Response;
use fen_api::wire::change::ChangePayload;
use fen_api::{ErrorCause, RESPONSE_AGE_METADATA_KEY, records, wire};
use fen_base::error::ServeError;
use fen_book::clearing::{Step, is_clearing, step_id};
use fen_book::non_money::CALLER_RECORD_CODE;
use fen_book::{AccountId, Transfer, TransferId};
use fen_node::directory::{DirectoryChange, SiteChange, SiteFence};
use fen_node::{NodeContext, readiness};
use std::collections::BTreeMap;

/// Maximum number of payments and accounts in one response, except that a started feed page is completed.
const LOST_CHANGES_PER_PAGE_MAX: usize = 2_048;

/// Rejects a call that this site or this node does not serve. A fenced site serves only its status and the changes that
/// the other site is missing. The directory of a node that has left is frozen, so it serves nothing that needs the current
/// list of shards.
pub(super) fn check_call_is_served(context: &NodeContext, call: &str) -> Result<(), ServeError> {
    if let Some(fence) = context.shard_router.site_fence().filter(|_| !is_operator_call(call)) {
        return Err(ServeError::forbidden(ErrorCause::ReadOnlySite, fence.rejection_message()));
    }
    if !operates_cluster(call) && readiness::has_departed(context) {
        return Err(ServeError::not_ready(readiness::DEPARTURE_REASON));
    }
    Ok(())
}

/// Adds a standby site's replication lag to the staleness header of a response.
pub(super) fn add_standby_lag_to_staleness(context: &NodeContext, response: &mut Response) {
    let Some(standby) = context.standby_status(&context.shard_router.directory()) else { return };
    let replica_age_ms = response
        .headers()
        .get(RESPONSE_AGE_METADATA_KEY)
        .and_then(|age| age.to_str().ok()?.parse::<u64>().ok());
    let age = standby.behind_ms.saturating_add(replica_age_ms.unwrap_or(0));
    if let Ok(age) = HeaderValue::from_str(&age.to_string()) {
        response.headers_mut().insert(RESPONSE_AGE_METADATA_KEY, age);
    }
}

/// Adds the Prometheus gauges for standby lag and fencing.
pub(super) fn add_standby_gauges(context: &NodeContext, gauges: &mut GaugeWriter) {
    if let Some(standby) = context.standby_status(&context.shard_router.directory()) {
        let help = "On a standby site: age of the oldest change that has not been replicated yet";
        let site = format_extra_label("site", &standby.site);
        gauges.write_labelled_gauge(
            "fen_standby_behind_seconds",
            help,
            site,
            format_ms_as_seconds(standby.behind_ms),
        );
    }
    if context.shard_router.site_fence().is_some() {
        gauges.write_single_gauge(
            "fen_site_fenced",
            "1 if this site is fenced because another site has taken over",
            1,
        );
    }
}

impl Gateway {
    async fn change_site(&self, change: SiteChange, call: &CallContext) -> Result<(), ServeError> {
        let change = DirectoryChange::Site(Box::new(change));
        self.router().submit_directory_change(&change, call.deadline).await?;
        self.latest_directory(call).await.map(drop)
    }

    /// Promotes the standby site, or records the request until a second operator approves it.
    pub(super) async fn promote_standby(
        &self,
        request: wire::PromoteStandbyRequest,
        accept_data_loss: bool,
        is_switchover: bool,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let directory = self.latest_directory(call).await?;
        if directory.standby.is_none()
            && directory
                .site_takeover
                .as_ref()
                .is_some_and(|takeover| takeover.new_primary_site == request.site)
        {
            return Ok(());
        }
        let standby = directory.standby.as_ref();
        let standby = standby
            .ok_or_else(|| ServeError::conflict("this site is not a standby, so it cannot be promoted"))?;
        if standby.site_name != request.site {
            let reason =
                format!("this is site {}, not {}: nothing was changed", standby.site_name, request.site);
            return Err(ServeError::invalid(ErrorCause::for_field_path("site"), reason));
        }
        let by = current_principal();
        let change = SiteChange::Promote { by, at: self.now_ms(), accept_data_loss, is_switchover };
        self.change_site(change, call).await?;
        let directory = self.directory();
        let awaits_approval = directory
            .standby
            .as_ref()
            .is_some_and(|standby| !standby.is_promotion_approved(accept_data_loss, is_switchover));
        if awaits_approval && directory.access_control.are_grants_enforced() {
            return Err(ServeError::forbidden(
                ErrorCause::AccessRule,
                "awaiting approval: a second operator must run the same command within an hour",
            ));
        }
        self.record_operator_action(&format!("site {} promoted", request.site));
        Ok(())
    }

    /// Fences this site, so that it stops serving clients.
    pub(super) async fn fence_site(
        &self,
        request: wire::FenceSiteRequest,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let cluster_id = self.node_context.cluster_id();
        let is_own =
            u128::from_str_radix(&request.cluster, 16).ok() == u128::from_str_radix(cluster_id, 16).ok();
        if !is_own {
            let reason =
                format!("this is cluster {cluster_id}, not {}: nothing was changed", request.cluster);
            return Err(ServeError::invalid(ErrorCause::for_field_path("cluster"), reason));
        }
        // Unlike a promotion, a fence is logged without its caller.
        self.check_grants_unchanged(call).await?;
        let fence = SiteFence { new_primary_site: request.site, site_failover_count: request.term };
        self.change_site(SiteChange::Fence(fence), call).await?;
        self.record_operator_action("site fenced: it no longer serves clients");
        Ok(())
    }

    /// Returns a page of the changes that this site made after a feed position.
    pub(super) async fn list_changes_lost_in_failover(
        &self,
        request: wire::FailoverLossRequest,
        call: &CallContext,
    ) -> Result<wire::FailoverLossPage, ServeError> {
        if self.router().site_fence().is_none() {
            let reason = "this site is not fenced, so no changes were lost with it (see fen cluster fence)";
            return Err(ServeError::conflict(reason));
        }
        let request = wire::FeedRequest { from: request.from, ..wire::FeedRequest::default() };
        let mut pages = self.start_change_feed(&request, OutagePolicy::Wait)?.pages;
        let mut reply = wire::FailoverLossPage::default();
        // The key includes the accounts, because an id is unique only on its payer's shard.
        let mut records: BTreeMap<(TransferId, AccountId, AccountId), Transfer> = BTreeMap::new();
        while !reply.is_end
            && records.len() + reply.accounts.len() + reply.expired.len() < LOST_CHANGES_PER_PAGE_MAX
        {
            let Some(page) = pages.recv().await.transpose()? else { return Err(super::malformed_response()) };
            (reply.position, reply.is_end) = (page.position, page.is_end);
            for change in page.changes {
                match change.what {
                    Some(ChangePayload::Opened(account)) => reply.accounts.extend(account.id),
                    Some(ChangePayload::Transfer(record)) => {
                        let record = records::decode_transfer(&record).map_err(ServeError::malformed)?;
                        if let Some(id) = payment_id_of_record(&record) {
                            let key = (id, record.debit_account_id, record.credit_account_id);
                            records.entry(key).or_insert(record);
                        }
                    }
                    // A caller record only names the user behind the changes after it.
                    Some(ChangePayload::Applied(applied)) => {
                        reply.others += u64::from(applied.code != u32::from(CALLER_RECORD_CODE));
                    }
                    Some(ChangePayload::Expired(record)) => reply.expired.extend(record.pending_id),
                    // A rejected transfer must not be resubmitted.
                    Some(ChangePayload::Burned(_)) | None => {}
                }
            }
        }
        let requested: Vec<Transfer> =
            records.iter().map(|((id, _, _), record)| Transfer { id: *id, ..*record }).collect();
        let router = self.router();
        let resolved =
            cross_shard_transfers::lookup_requested_transfers(router, &requested, call.deadline).await?;
        for (record, resolved) in records.into_values().zip(resolved) {
            reply.transfers.push(records::encode_transfer(&to_lost_payment(&record, resolved.as_ref())?));
        }
        Ok(reply)
    }
}

/// Returns the client's view of a record from the feed, given the result of a lookup of its payment.
fn to_lost_payment(record: &Transfer, found: Option<&Transfer>) -> Result<Transfer, ServeError> {
    // Only a record against a clearing account lacks its payee. An undecided payment is returned as stored.
    let Some(found) = found.filter(|_| is_clearing(record.credit_account_id)) else { return Ok(*record) };
    if found.debit_account_id != record.debit_account_id {
        return Err(ServeError::incomplete("the payer's shard did not respond to a lookup in time"));
    }
    // Unlike a lookup, the feed names the client's reservation if a split has carried it over.
    Ok(if found.id == record.id { Transfer { pending_id: record.pending_id, ..*found } } else { *found })
}

/// Returns the id of the payment that a record belongs to, or `None` for the payee shard's record of a
/// cross-shard payment.
fn payment_id_of_record(record: &Transfer) -> Option<TransferId> {
    if is_clearing(record.debit_account_id) {
        return None;
    }
    let settles =
        is_clearing(record.credit_account_id) && record.id == step_id(record.pending_id, Step::Settle);
    Some(if settles { record.pending_id } else { record.id })
}
