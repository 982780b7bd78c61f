//! The router's operations on payment texts.

use crate::router::ShardRouter;
use crate::text_store::{TEXT_KEYS_PER_RESPONSE_MAX, keys_to_wire_ids};
use bytes::Bytes;
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{PeerRequest, RemittanceTextsRequest};
use fen_net::NodeId;
use futures_util::future::join_all;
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

    /// Sends a request to all nodes concurrently and returns each node's result. Queries fail at once for frozen nodes,
    /// which would delay every statement by a timeout. An upload waits for those only briefly, because they catch up later.
    async fn broadcast_texts_request(
        &self,
        request: &RemittanceTextsRequest,
        deadline: Instant,
    ) -> Vec<(NodeId, Result<Bytes, ServeError>)> {
        let directory = self.directory();
        let is_query = matches!(request, RemittanceTextsRequest::Read(_) | RemittanceTextsRequest::List(_));
        let requests = directory.nodes.iter().map(|(id, entry)| async move {
            let node = NodeId(*id);
            if is_query && self.clocks().is_frozen(*id) {
                return (node, Err(ServeError::timed_out()));
            }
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
    pub async fn apply_texts_on_all_nodes(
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

    /// Reads a chunk from this node, or else from any other node that has it. If none has, also returns the nodes that
    /// did not respond.
    pub async fn read_texts_chunk(
        &self,
        query: wire::RemittanceTextQuery,
        deadline: Instant,
    ) -> Result<(wire::RemittanceTextChunk, Vec<NodeId>), ServeError> {
        let read = |response: Bytes| -> Result<wire::RemittanceTextChunk, ServeError> {
            fen_base::peer_request::decode_message(response)
        };
        let local = read(self.serve_texts_request(RemittanceTextsRequest::Read(query)).await?)?;
        if local.size > 0 {
            return Ok((local, Vec::new()));
        }
        let mut unreachable = Vec::new();
        for (node, response) in
            self.broadcast_texts_request(&RemittanceTextsRequest::Read(query), deadline).await
        {
            match response.and_then(read) {
                Ok(chunk) if chunk.size > 0 => {
                    let store = self.remittance_texts.get().ok_or_else(ServeError::still_starting)?;
                    return Ok((store.run_blocking(move |store| store.redact(chunk)).await?, Vec::new()));
                }
                Ok(_) => {}
                Err(_) => unreachable.push(node),
            }
        }
        Ok((local, unreachable))
    }

    /// Lists the keys of the payment files for which any node has texts. Also returns the nodes that did not respond.
    /// They have further texts only if the others were down during the upload.
    pub async fn list_cluster_text_keys(
        &self,
        query: wire::RemittanceTextQuery,
        deadline: Instant,
    ) -> (wire::Ids, Vec<NodeId>) {
        let (mut keys, mut unreachable) = (BTreeSet::new(), Vec::new());
        for (node, response) in
            self.broadcast_texts_request(&RemittanceTextsRequest::List(query), deadline).await
        {
            match response.and_then(fen_base::peer_request::decode_message::<wire::Ids>) {
                Ok(found) => keys.extend(found.ids.into_iter().map(|id| records::u128_from_wire(Some(id)))),
                Err(_) => unreachable.push(node),
            }
        }
        (keys_to_wire_ids(keys.into_iter().take(TEXT_KEYS_PER_RESPONSE_MAX)), unreachable)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{Directory, NodeEntry};
    use crate::text_store::RemittanceTextStore;
    use fen_base::clock::SystemClock;
    use fen_net::{ClusterId, LinkPool, SecurityMode};
    use fen_raft::Executor;
    use fen_store::disk::MemoryDisk;
    use std::sync::Arc;
    use std::time::Duration;

    #[tokio::test]
    async fn queries_succeed_and_name_the_nodes_that_did_not_respond() {
        let mut directory = Directory::default();
        let entry = || NodeEntry { peer_address: String::new(), client_address: String::new() };
        directory.nodes.extend([(1, entry()), (2, entry())]);
        let (_sender, receiver) = tokio::sync::watch::channel(Arc::new(directory));
        let links = LinkPool::new(ClusterId(1), NodeId(1), SecurityMode::Plaintext);
        let router = ShardRouter::new(NodeId(1), links, receiver, Arc::new(SystemClock));
        router
            .remittance_texts
            .get_or_init(|| RemittanceTextStore::new(Arc::new(MemoryDisk::new()), Executor::Threads));
        router.clocks().record_probe(3, true);
        while !router.clocks().is_unresponsive(2) {
            router.clocks().record_probe(2, false);
        }
        let query = wire::RemittanceTextQuery { key: records::u128_to_wire(7), ..Default::default() };
        let deadline = Instant::now() + Duration::from_mins(1);
        let (chunk, unreachable) = router.read_texts_chunk(query, deadline).await.unwrap();
        assert_eq!((chunk.size, unreachable), (0, vec![NodeId(2)]));
        let (keys, unreachable) = router.list_cluster_text_keys(query, deadline).await;
        assert_eq!((keys.ids.len(), unreachable), (0, vec![NodeId(2)]));
    }
}
