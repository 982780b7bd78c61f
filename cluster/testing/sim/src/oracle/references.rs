//! Oracle for the references between shards: every loan, receivable and decision can be found by its id, and no id is used twice.

use crate::clients::ClientContext;
use crate::rng::Rng;
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use tonic::Request;

/// Verifies a shard's references through a random node. Returns the errors and notes, or `None` if a request failed.
pub async fn find_broken_references(
    clients: &ClientContext,
    shard: u32,
    rng: &mut Rng,
) -> Option<Vec<String>> {
    let (endpoint, mut problems) = (clients.random_endpoint(rng)?, Vec::new());
    for page in 0.. {
        let request = Request::new(wire::VerifyReferencesRequest { shard, page });
        let reply = endpoint.gateway.verify_references(request).await.ok()?.into_inner();
        problems.extend(reply.errors.into_iter().chain(reply.notes));
        if !reply.has_more {
            break;
        }
    }
    Some(problems)
}
