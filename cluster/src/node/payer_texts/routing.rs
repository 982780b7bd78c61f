//! The router's operations on payment texts.

use super::{TEXT_KEYS_PER_RESPONSE_MAX, keys_to_wire_ids};
use crate::error::ServeError;
use crate::join::join_all;
use crate::node::router::ShardRouter;
use crate::peer_request::{PeerRequest, RemittanceTextsRequest};
use bytes::Bytes;
use fen_api::{records, wire};
use fen_net::NodeId;
use std::collections::BTreeSet;
use tokio::time::Instant;

impl ShardRouter {
    /// Handles a request on this node, whether or not it is the leader.
    pub(crate) async fn serve_texts_request(
        &self,
        request: RemittanceTextsRequest,
    ) -> Result<Bytes, ServeError> {
        match self.remittance_texts.get() {
            Some(store) => store.serve(request).await,
            None => Err(ServeError::still_starting()),
        }
    }

    /// Sends a request to all nodes concurrently and returns each node's result. Queries skip frozen nodes, which
    /// would delay every statement by a timeout. An upload waits for those only briefly, because they catch up later.
    async fn broadcast_texts_request(
        &self,
        request: &RemittanceTextsRequest,
        deadline: Instant,
    ) -> Vec<(NodeId, Result<Bytes, ServeError>)> {
        let directory = self.directory();
        let is_query = matches!(request, RemittanceTextsRequest::Read(_) | RemittanceTextsRequest::List(_));
        let mut nodes: Vec<_> = directory.nodes.iter().collect();
        nodes.retain(|(id, _)| !(is_query && self.clocks().is_frozen(**id)));
        let requests = nodes.into_iter().map(|(id, entry)| async move {
            let node = NodeId(*id);
            let response = self.send_texts_request(node, &entry.peer_address, request);
            let mut timeout = deadline.saturating_duration_since(Instant::now());
            if matches!(request, RemittanceTextsRequest::Store(_)) {
                timeout = self.clocks().broadcast_timeout(*id, timeout);
            }
            let timed_out = |_elapsed| Err(ServeError::timed_out());
            (node, tokio::time::timeout(timeout, response).await.unwrap_or_else(timed_out))
        });
        join_all(requests).await
    }

    pub(super) async fn send_texts_request(
        &self,
        node: NodeId,
        address: &str,
        request: &RemittanceTextsRequest,
    ) -> Result<Bytes, ServeError> {
        if node == self.node() {
            return self.serve_texts_request(request.clone()).await;
        }
        self.request_directory_node(
            node,
            address,
            self.encode_request(&PeerRequest::RemittanceTexts(request.clone())),
        )
        .await
    }

    /// Runs a command on every node and reports the nodes on which it failed.
    pub(crate) async fn apply_texts_on_all_nodes(
        &self,
        request: &RemittanceTextsRequest,
        deadline: Instant,
    ) -> wire::RemittanceTextWriteResult {
        let mut nodes = wire::RemittanceTextWriteResult::default();
        for (node, response) in self.broadcast_texts_request(request, deadline).await {
            match response {
                Ok(_) => nodes.done += 1,
                Err(error) => nodes.missing.push(format!("{node}: {error}")),
            }
        }
        nodes
    }

    /// Reads a chunk from this node, or else from any other node that has it.
    pub(crate) async fn read_texts_chunk(
        &self,
        query: wire::RemittanceTextQuery,
        deadline: Instant,
    ) -> Result<wire::RemittanceTextChunk, ServeError> {
        let read = |response: Bytes| -> Result<wire::RemittanceTextChunk, ServeError> {
            crate::peer_request::decode_message(response)
        };
        let local = read(self.serve_texts_request(RemittanceTextsRequest::Read(query)).await?)?;
        if local.size > 0 {
            return Ok(local);
        }
        for (_node, response) in
            self.broadcast_texts_request(&RemittanceTextsRequest::Read(query), deadline).await
        {
            if let Ok(chunk) = response.and_then(read)
                && chunk.size > 0
            {
                return Ok(chunk);
            }
        }
        Ok(local)
    }

    /// Lists the keys of the payment files for which any node has texts. Unreachable nodes are skipped: they have
    /// no texts that the others lack, unless the others were down during the upload.
    pub(crate) async fn list_cluster_text_keys(
        &self,
        query: wire::RemittanceTextQuery,
        deadline: Instant,
    ) -> wire::Ids {
        let mut keys = BTreeSet::new();
        for (_node, response) in
            self.broadcast_texts_request(&RemittanceTextsRequest::List(query), deadline).await
        {
            let found = response
                .ok()
                .and_then(|response| crate::peer_request::decode_message::<wire::Ids>(response).ok());
            keys.extend(
                found.unwrap_or_default().ids.into_iter().map(|id| records::u128_from_wire(Some(id))),
            );
        }
        keys_to_wire_ids(keys.into_iter().take(TEXT_KEYS_PER_RESPONSE_MAX))
    }
}
