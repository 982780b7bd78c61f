//! A setting that was delayed between two nodes does not undo a later change.

use crate::test_cluster::{TestCluster, customer, wait_until};
use bytes::Bytes;
use fen_api::ErrorCause;
use fen_book::command::kind;
use fen_book::{AccountId, Amount, LimitChange};
use fen_cluster::ServeError;
use fen_cluster::directory::DirectoryChange;
use fen_cluster::entry_batch::PackedCommand;
use fen_cluster::peer_request::{PeerRequest, decode_response};
use fen_raft::{ForwardHandler, GroupId};
use std::time::Duration;
use tokio::time::Instant;
use zerocopy::IntoBytes;

const SHARD: GroupId = GroupId(1);
/// The tags of a request for an ordering token, and of a request that carries one.
const TOKEN_REQUEST_TAG: u8 = 201;
const ORDERED_REQUEST_TAG: u8 = 202;

fn set_limit(account_id: AccountId, limit: u128) -> PeerRequest {
    let change = LimitChange { account_id, limit: Amount::new(limit) };
    let body = Bytes::copy_from_slice(change.as_bytes());
    PeerRequest::SubmitCommand(PackedCommand { kind: kind::SET_LIMITS, body })
}

/// Delivers a peer's message to a node.
async fn deliver(node: &impl ForwardHandler, group: GroupId, message: Vec<u8>) -> Result<Bytes, ServeError> {
    decode_response(node.serve(group, message.into()).await.unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn delayed_setting_is_rejected_after_a_later_change_through_any_node() {
    let cluster = TestCluster::bootstrap(1, None).await;
    let (changed, unchanged) = (customer(1), customer(2));
    cluster.open_accounts(&[changed, unchanged]).await;
    let routers: Vec<_> =
        cluster.nodes.iter().flatten().map(|node| node.context().shard_router.clone()).collect();
    for gateway in &routers {
        // An election invalidates the token for every account, in which case the steps are repeated.
        wait_until("the token stays valid for another account", async || {
            let leader = &routers[cluster.leader_of(SHARD.0).unwrap()];
            let Ok(token) = deliver(leader, SHARD, vec![TOKEN_REQUEST_TAG]).await else { return false };
            let delayed = |account| {
                [&[ORDERED_REQUEST_TAG][..], &token[..], &set_limit(account, 100).encode()[..]].concat()
            };
            let (later, deadline) = (set_limit(changed, 5), Instant::now() + Duration::from_mins(3));
            gateway.request_from_leader(SHARD, &later, deadline).await.unwrap();
            let error = deliver(leader, SHARD, delayed(changed)).await.unwrap_err();
            if matches!(error, ServeError::NotLeader(_)) {
                return false;
            }
            assert_eq!(error.cause(), Some(&ErrorCause::ConcurrentChange), "{error:?}");
            deliver(leader, SHARD, delayed(unchanged)).await.is_ok()
        })
        .await;
    }

    // No node has this id, so the change is ordered and logged but has no effect.
    let change = DirectoryChange::Remove { node: 99 };
    wait_until("an overtaken directory change reports a concurrent change", async || {
        let group = GroupId::DIRECTORY;
        let leader = &routers[cluster.leader_of(group.0).unwrap()];
        let token = deliver(leader, group, vec![TOKEN_REQUEST_TAG]).await.unwrap();
        let _later = leader.submit_directory_change(&change, Instant::now() + Duration::from_mins(3)).await;
        let request = PeerRequest::ChangeClusterDirectory(change.encode()).encode();
        let delayed = [&[ORDERED_REQUEST_TAG][..], &token[..], &request[..]].concat();
        deliver(leader, group, delayed).await.unwrap_err().cause() == Some(&ErrorCause::ConcurrentChange)
    })
    .await;
}
