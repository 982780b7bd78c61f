//! Client calls for two-site deployments.

use crate::client::ClientFuture;
use crate::services::cluster;
use crate::{Client, ClientError, MESSAGE_BYTES_MAX, wire};

impl Client {
    /// Promotes the standby site with this name. If grants are enforced, the call is rejected until a second
    /// user requests the same promotion.
    pub fn promote(&self, site: &str) -> ClientFuture<'_, ()> {
        self.send_promote(wire::PromoteRequest { site: site.to_owned(), accept_data_loss: false })
    }

    /// Like [`Client::promote`], but the standby takes over even if it knows that it lacks data: see `StandbyStatus::data_loss`.
    pub fn promote_accepting_data_loss(&self, site: &str) -> ClientFuture<'_, ()> {
        self.send_promote(wire::PromoteRequest { site: site.to_owned(), accept_data_loss: true })
    }

    fn send_promote(&self, message: wire::PromoteRequest) -> ClientFuture<'_, ()> {
        Box::pin(async move {
            let request = |channel| {
                let message = message.clone();
                async move { cluster(channel).promote(message).await }
            };
            self.call(request).await.map(drop)
        })
    }

    /// Fences the cluster with this id so that it stops serving clients. `site` and `term` identify the site
    /// that replaces it, if known.
    pub fn fence(&self, id: &str, site: &str, term: u64) -> ClientFuture<'_, ()> {
        let message = wire::FenceRequest { cluster: id.to_owned(), site: site.to_owned(), term };
        Box::pin(async move {
            let request = |channel| {
                let message = message.clone();
                async move { cluster(channel).fence(message).await }
            };
            self.call(request).await.map(drop)
        })
    }

    /// Returns a page of what a fenced cluster committed after this feed position.
    pub async fn lost(&self, from: &str) -> Result<wire::LostReply, ClientError> {
        let request = |channel| {
            let message = wire::LostRequest { from: from.to_owned() };
            async move { cluster(channel).max_decoding_message_size(MESSAGE_BYTES_MAX).list_lost(message).await }
        };
        self.call(request).await
    }
}
