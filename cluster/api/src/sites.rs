//! The client's calls where there are two sites.

use crate::client::ClientFuture;
use crate::services::cluster;
use crate::{Client, ClientError, MESSAGE_BYTES_MAX, wire};

impl Client {
    /// The standby site of this name takes over. Where grants are in force, it is refused until a second person asks for the same.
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

    /// The cluster with this id serves nobody any more, for a site takes its place under this term, as far as they are known.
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

    /// What a cluster that was shut out has done behind this position of its feed: a page.
    pub async fn lost(&self, from: &str) -> Result<wire::LostReply, ClientError> {
        let request = |channel| {
            let message = wire::LostRequest { from: from.to_owned() };
            async move { cluster(channel).max_decoding_message_size(MESSAGE_BYTES_MAX).list_lost(message).await }
        };
        self.call(request).await
    }
}
