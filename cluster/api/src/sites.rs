//! Client calls for failover between two sites: a primary cluster and its standby.

use crate::client::call;
use crate::services::new_cluster_client;
use crate::{Client, ClientError, wire};
use tonic::Request;
use tonic::metadata::MetadataValue;

/// The metadata key that lets a standby site be promoted despite data loss.
const ACCEPT_DATA_LOSS_METADATA_KEY: &str = "fen-accept-data-loss";
/// The metadata key that marks a promotion as a planned switchover.
const SWITCHOVER_METADATA_KEY: &str = "fen-switchover";

/// Builds the request that promotes the standby `site`, so that it takes over from the site that it follows.
pub fn promote_request(site: &str, accept_data_loss: bool) -> Request<wire::PromoteStandbyRequest> {
    promote_request_with_flag(site, accept_data_loss.then_some(ACCEPT_DATA_LOSS_METADATA_KEY))
}

fn promote_request_with_flag(
    site: &str,
    metadata_key: Option<&'static str>,
) -> Request<wire::PromoteStandbyRequest> {
    let mut request = Request::new(wire::PromoteStandbyRequest { site: site.to_owned() });
    if let Some(key) = metadata_key {
        request.metadata_mut().insert(key, MetadataValue::from_static("1"));
    }
    request
}

/// Returns whether a request to promote a standby site accepts data loss.
pub fn accepts_data_loss(request: &Request<wire::PromoteStandbyRequest>) -> bool {
    request.metadata().get(ACCEPT_DATA_LOSS_METADATA_KEY).is_some_and(|value| value == "1")
}

/// Returns whether a request to promote a standby site is part of a planned switchover.
pub fn is_switchover(request: &Request<wire::PromoteStandbyRequest>) -> bool {
    request.metadata().get(SWITCHOVER_METADATA_KEY).is_some_and(|value| value == "1")
}

impl Client {
    /// Promotes the standby site with this name, so that it takes over from the site that it follows. If access grants
    /// are enforced, the call is rejected until a second user requests the same promotion.
    pub async fn promote(&self, site: &str) -> Result<(), ClientError> {
        self.send_promote_request(site, None).await
    }

    /// Like [`Client::promote`], but the standby takes over even if it has detected that it lacks data: see
    /// `StandbyStatus::data_loss`.
    pub async fn promote_accepting_data_loss(&self, site: &str) -> Result<(), ClientError> {
        self.send_promote_request(site, Some(ACCEPT_DATA_LOSS_METADATA_KEY)).await
    }

    /// Like [`Client::promote`], but the standby takes over only after the primary has confirmed the fence, so nothing
    /// is lost. A later [`Client::promote`] turns the promotion into a failover.
    pub async fn promote_for_switchover(&self, site: &str) -> Result<(), ClientError> {
        self.send_promote_request(site, Some(SWITCHOVER_METADATA_KEY)).await
    }

    async fn send_promote_request(
        &self,
        site: &str,
        metadata_key: Option<&'static str>,
    ) -> Result<(), ClientError> {
        let request = |channel| {
            let message = promote_request_with_flag(site, metadata_key);
            async move { new_cluster_client(channel).promote(message).await }
        };
        self.call_with_retry(request).await.map(drop)
    }

    /// Fences the cluster with this id so that it stops serving clients. `site` and `term` identify the site that
    /// replaces the cluster, if known.
    pub async fn fence(&self, id: &str, site: &str, term: u64) -> Result<(), ClientError> {
        let message = wire::FenceSiteRequest { cluster: id.to_owned(), site: site.to_owned(), term };
        call!(self.call_with_retry, new_cluster_client.fence(message)).await.map(drop)
    }

    /// Returns a page of the records that a fenced cluster committed after the change feed position `from`. These
    /// identify the payments lost in a failover.
    pub async fn list_lost_records(&self, from: &str) -> Result<wire::FailoverLossPage, ClientError> {
        let message = wire::FailoverLossRequest { from: from.to_owned() };
        call!(self.call_with_retry, new_cluster_client.list_lost(message)).await
    }
}
