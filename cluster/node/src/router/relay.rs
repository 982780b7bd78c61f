//! Sends requests through a third node while the direct link to a peer is down.
//!
//! Raft keeps a leader that reaches a quorum, so one broken link causes no election. Without a relay, the nodes at its ends
//! could not use each other's shards, and cross-shard transfers between those shards would stay in flight until it is repaired.
//!
//! ```text
//! node 1 ---x--- node 2      node 1 prefixes its request with the id of node 2 and sends it to node 3,
//!      \         /           which forwards it unchanged and returns the response unchanged
//!       node 3
//! ```
//!
//! **Invariants.** A relay is chosen only if the peer responds to a probe through it and misses a direct one that is sent at the
//! same time. A peer that is down or slow therefore gets no relayed requests.
//! A relay uses only its direct link, so requests cannot loop. A node uses no relay to a peer after
//! either has rejected the other's identity or certificate.
//!
//! **Cost.** While all peers respond to their clock probes, nothing here sets a timer.
//!
//! **Limits.** Raft messages and clock probes are not relayed: a follower that is cut off from its leader falls behind. A
//! request that was sent on the broken link can arrive after its relayed retry, until TCP closes that connection. Requests
//! whose late copy could [undo a later change](can_undo_later_change) are therefore relayed only after that, unless they carry an
//! ordering token.

use super::peers::late_commands::can_undo_later_change;
use super::{LEADER_POLL_INTERVAL, PEER_TIMEOUT, ShardRouter};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use fen_api::node_reports::EventKind;
use fen_base::error::ServeError;
use fen_base::peer_request::{self, PeerRequest};
use fen_net::{Link, NetError, NodeId};
use fen_raft::GroupId;
use futures_util::future::join_all;
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

/// The first byte of a request for a relay. No [`PeerRequest`] has this tag.
const RELAY_TAG: u8 = 200;
/// The tag, the target's id, and the timeout in milliseconds.
const RELAY_HEADER_BYTES: usize = 1 + 8 + 4;
/// The pause between two rounds of probes, while a peer misses its clock probes.
const ROUND_INTERVAL: Duration = Duration::from_millis(250);
/// The longest pause between two searches for a relay to one peer. Every node searches for as long as that peer is down.
const SEARCH_BACKOFF_MAX: Duration = Duration::from_secs(8);
/// The number of nodes that are tried as relays to one peer in each round.
const CANDIDATES_PER_ROUND: usize = 3;
/// The timeout of a probe through a candidate. It is shorter than that of a direct probe, so that a slow peer fails it first.
const CANDIDATE_TIMEOUT: Duration = Duration::from_millis(400);
/// The longest backoff of a link. Until it has passed, a peer that has just restarted may respond only through another node.
const RECONNECT_DELAY: Duration = Duration::from_millis(500);
/// How long one attempt waits for the direct link to drain. It exceeds the timeout of a connection attempt.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

/// The relay of each peer that this node cannot reach directly.
#[derive(Default)]
pub(super) struct RelayTable {
    relays_by_peer: RwLock<BTreeMap<NodeId, NodeId>>,
    changed: Notify,
}

impl RelayTable {
    fn relay_to(&self, peer: NodeId) -> Option<NodeId> {
        self.relays_by_peer.read().get(&peer).copied()
    }

    /// Replaces all relays, and returns the previous ones.
    fn replace(&self, relays: &BTreeMap<NodeId, NodeId>) -> BTreeMap<NodeId, NodeId> {
        let previous = std::mem::replace(&mut *self.relays_by_peer.write(), relays.clone());
        if previous != *relays {
            self.changed.notify_waiters();
        }
        previous
    }

    /// Waits until a peer has a relay.
    async fn wait_for_relay_to(&self, peer: NodeId) {
        loop {
            // Created before the check, so that no change is missed.
            let changed = self.changed.notified();
            if self.relay_to(peer).is_some() {
                return;
            }
            changed.await;
        }
    }
}

/// An encoded request that a relay is to forward.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct RelayedRequest {
    target: NodeId,
    timeout: Duration,
    request: Bytes,
}

impl RelayedRequest {
    fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::with_capacity(RELAY_HEADER_BYTES + self.request.len());
        bytes.put_u8(RELAY_TAG);
        bytes.put_u64_le(self.target.0);
        bytes.put_u32_le(u32::try_from(self.timeout.as_millis()).unwrap_or(u32::MAX));
        bytes.put_slice(&self.request);
        bytes.freeze()
    }

    /// Returns `None` if the message is a request for the receiving node itself.
    pub(super) fn decode(message: &Bytes) -> Option<Self> {
        if message.first() != Some(&RELAY_TAG) || message.len() < RELAY_HEADER_BYTES {
            return None;
        }
        let mut request = message.slice(1..);
        let target = NodeId(request.get_u64_le());
        let timeout = Duration::from_millis(u64::from(request.get_u32_le()));
        Some(Self { target, timeout, request })
    }
}

/// The consecutive searches that have found no relay to a peer.
#[derive(Clone, Copy, Default)]
struct FailedSearches {
    count: u32,
    last_at: Option<Instant>,
}

impl FailedSearches {
    fn record(&mut self) {
        *self = Self { count: self.count.saturating_add(1), last_at: Some(Instant::now()) };
    }

    fn is_retry_due(self) -> bool {
        let backoff = ROUND_INTERVAL.saturating_mul(self.count).min(SEARCH_BACKOFF_MAX);
        self.last_at.is_none_or(|at| at.elapsed() >= backoff)
    }
}

/// Returns the nodes to try as relays in a round. Consecutive rounds cover all of them.
fn candidates_in_round(nodes: &[NodeId], round: usize) -> Vec<NodeId> {
    let first = round.wrapping_mul(CANDIDATES_PER_ROUND).checked_rem(nodes.len()).unwrap_or(0);
    nodes.iter().cycle().skip(first).take(CANDIDATES_PER_ROUND.min(nodes.len())).copied().collect()
}

/// Waits until the requests that were sent on a link have been delivered or discarded. A probe queues behind them, and fails as
/// unreachable only once the link has dropped its connection and its queue.
async fn wait_until_drained(link: &Link) -> Result<(), NetError> {
    let probe = PeerRequest::GetSupportedVersions.encode();
    match fen_raft::forward_to_leader(link, GroupId::DIRECTORY, probe, DRAIN_TIMEOUT).await {
        Ok(_) | Err(NetError::Unreachable { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

impl ShardRouter {
    /// Returns the node through which requests to a peer are sent, if they are not sent directly.
    pub(crate) fn relay_to(&self, peer: NodeId) -> Option<NodeId> {
        self.relays.relay_to(peer)
    }

    /// Sends an encoded request to a peer, over `link` or through a relay. Fails as soon as that route is found to be broken,
    /// so that the caller can retry on the next one.
    pub(super) async fn forward_to_peer(
        &self,
        target: NodeId,
        link: &Link,
        group: GroupId,
        request: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, NetError> {
        let relay = self.relay_to(target);
        let response = async {
            match relay {
                None => fen_raft::forward_to_leader(link, group, request, timeout).await,
                Some(relay) => {
                    // A request with an ordering token does not decode here, and need not wait.
                    let (_log_time, encoded) = peer_request::split_log_time(request.clone());
                    if PeerRequest::decode(encoded).is_ok_and(|decoded| can_undo_later_change(&decoded)) {
                        Box::pin(wait_until_drained(link)).await?;
                    }
                    let relayed = RelayedRequest { target, timeout, request };
                    Box::pin(self.send_directly(relay, group, relayed.encode(), timeout)).await
                }
            }
        };
        tokio::select! {
            biased;
            response = response => response,
            () = self.wait_for_route_failure(target, relay) => {
                let reason = "the route to it has failed".to_owned();
                Err(NetError::Unreachable { peer: target.to_string(), reason })
            }
        }
    }

    /// Waits until the route to an unresponsive peer differs from `relay`, where `None` is the direct link.
    async fn wait_for_route_failure(&self, target: NodeId, relay: Option<NodeId>) {
        if relay.is_none() {
            self.relays.wait_for_relay_to(target).await;
        }
        // A relay that is dropped because the direct link is back still returns its responses.
        while self.relay_to(target) == relay || !self.clocks().has_missed_probe(target.0) {
            // Boxed so that the future of a direct request stays small.
            Box::pin(sleep(LEADER_POLL_INTERVAL)).await;
        }
    }

    /// Forwards another node's request, and returns the target's encoded response.
    pub(super) async fn serve_as_relay(
        &self,
        group: GroupId,
        relayed: RelayedRequest,
    ) -> Result<Bytes, ServeError> {
        let RelayedRequest { target, timeout, request } = relayed;
        match self.send_directly(target, group, request, timeout).await {
            Ok(response) => Ok(response),
            Err(NetError::Overloaded) => Err(ServeError::Busy),
            Err(error) => {
                Err(ServeError::peer_unreachable(format!("{} cannot relay to {target}: {error}", self.node)))
            }
        }
    }

    async fn send_directly(
        &self,
        target: NodeId,
        group: GroupId,
        request: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, NetError> {
        let Some(link) = self.link_to_member(target) else {
            let reason = "it is not in the cluster".to_owned();
            return Err(NetError::Unreachable { peer: target.to_string(), reason });
        };
        fen_raft::forward_to_leader(&link, group, request, timeout).await
    }

    /// Looks for relays to the peers that miss their clock probes, until the node stops.
    pub async fn maintain_relays(self) {
        let mut failures_by_peer: BTreeMap<NodeId, FailedSearches> = BTreeMap::new();
        let mut is_idle = true;
        loop {
            if is_idle {
                self.clocks().wait_for_missed_probe().await;
            } else {
                sleep(ROUND_INTERVAL).await;
            }
            let (mut unresponsive, responsive) = self.unresponsive_and_responsive_peers();
            // A round without unresponsive peers drops all relays, so later ones would have nothing to do.
            is_idle = unresponsive.is_empty();
            failures_by_peer.retain(|peer, _| unresponsive.contains(peer));
            unresponsive
                .retain(|peer| failures_by_peer.get(peer).is_none_or(|failures| failures.is_retry_due()));
            let mut searches = Vec::new();
            for peer in &unresponsive {
                // Each pair starts at its own position of the rotation, so that they do not all choose the same relay.
                let failures = failures_by_peer.get(peer).map_or(0, |failures| failures.count);
                let round = self.node.0.wrapping_add(peer.0).wrapping_add(u64::from(failures));
                let candidates = candidates_in_round(&responsive, usize::try_from(round).unwrap_or(0));
                searches.push(self.choose_relay(*peer, candidates));
            }
            let results = join_all(searches).await;
            let mut relays = BTreeMap::new();
            for (peer, relay) in unresponsive.into_iter().zip(results) {
                if let Some(relay) = relay {
                    failures_by_peer.remove(&peer);
                    relays.insert(peer, relay);
                } else {
                    failures_by_peer.entry(peer).or_default().record();
                }
            }
            self.replace_relays(&relays);
        }
    }

    /// Returns the peers that missed their latest clock probe, and the others. Peers that reject this node or are rejected
    /// by it are in neither list.
    fn unresponsive_and_responsive_peers(&self) -> (Vec<NodeId>, Vec<NodeId>) {
        let mut excluded = vec![self.node.0];
        excluded.extend(self.rejected_peers().into_iter().map(|(node, _, _)| node));
        let (directory, handshakes) = (self.directory(), self.peer_connections.handshake_context());
        let peers = directory.nodes.keys().copied().map(NodeId);
        let peers =
            peers.filter(|peer| !excluded.contains(&peer.0) && !handshakes.has_failed_handshake(*peer));
        peers.partition(|peer| self.clocks().has_missed_probe(peer.0))
    }

    /// Returns the current relay to a peer, or else one of the candidates, if only that route works.
    async fn choose_relay(&self, peer: NodeId, candidates: Vec<NodeId>) -> Option<NodeId> {
        if let Some(current) = self.relay_to(peer) {
            let (responds_relayed, responds_directly) =
                self.probe_both_routes(peer, current, PEER_TIMEOUT).await;
            if responds_directly {
                return None;
            }
            if responds_relayed {
                return Some(current);
            }
        }
        let mut probes = Vec::new();
        for candidate in &candidates {
            probes.push(self.probe_route(peer, Some(*candidate), CANDIDATE_TIMEOUT));
        }
        let results = join_all(probes).await;
        let relay = candidates[results.iter().position(|has_responded| *has_responded)?];
        sleep(RECONNECT_DELAY).await;
        let (responds_relayed, responds_directly) =
            self.probe_both_routes(peer, relay, CANDIDATE_TIMEOUT).await;
        (responds_relayed && !responds_directly).then_some(relay)
    }

    /// Returns whether a peer responds through a relay, and whether it responds directly. The probes are concurrent, so that
    /// a stall of the peer fails both.
    async fn probe_both_routes(&self, peer: NodeId, relay: NodeId, relay_timeout: Duration) -> (bool, bool) {
        tokio::join!(
            self.probe_route(peer, Some(relay), relay_timeout),
            self.probe_route(peer, None, PEER_TIMEOUT)
        )
    }

    /// Returns whether a peer responds through a relay, or directly if there is none.
    async fn probe_route(&self, target: NodeId, relay: Option<NodeId>, timeout: Duration) -> bool {
        let request = PeerRequest::GetSupportedVersions.encode();
        let (first_hop, message) = match relay {
            Some(relay) => (relay, RelayedRequest { target, timeout, request }.encode()),
            None => (target, request),
        };
        let is_overloaded = match self.send_directly(first_hop, GroupId::DIRECTORY, message, timeout).await {
            Ok(response) => match peer_request::decode_response(response) {
                Ok(_) => return true,
                Err(error) => matches!(error, ServeError::Busy),
            },
            Err(error) => matches!(error, NetError::Overloaded),
        };
        // An overloaded route works, and leaving it would resend every request in flight. It is not chosen as a new relay.
        is_overloaded && (relay.is_none() || relay == self.relay_to(target))
    }

    fn replace_relays(&self, relays: &BTreeMap<NodeId, NodeId>) {
        let previous = self.relays.replace(relays);
        for (peer, relay) in relays {
            if previous.get(peer) != Some(relay) {
                tracing::warn!(
                    peer = peer.0,
                    relay = relay.0,
                    "the link to a peer is down; relaying requests"
                );
                let text = format!("the link to {peer} is down; requests are relayed by {relay}");
                self.recent_activity().record_event(EventKind::Peer, text);
            }
        }
        for peer in previous.keys().filter(|peer| !relays.contains_key(*peer)) {
            tracing::info!(peer = peer.0, "requests to a peer are no longer relayed");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::Directory;
    use fen_base::clock::SystemClock;
    use fen_base::entry_batch::PackedCommand;
    use fen_base::peer_request::CallerContext;
    use fen_net::{ClusterId, LinkPool, SecurityMode};
    use fen_shard::{kind, slot_check};
    use futures_util::FutureExt as _;
    use std::collections::BTreeSet;
    use std::pin::pin;
    use std::sync::Arc;
    use tokio::sync::watch;

    #[tokio::test(start_paused = true)]
    async fn direct_route_fails_without_a_timer_once_its_peer_has_a_relay() {
        let (_sender, directory) = watch::channel(Arc::new(Directory::default()));
        let links = LinkPool::new(ClusterId(1), NodeId(1), SecurityMode::Plaintext);
        let router = ShardRouter::new(NodeId(1), links, directory, Arc::new(SystemClock));
        let (peer, relay) = (NodeId(2), NodeId(3));
        let mut failure = pin!(router.wait_for_route_failure(peer, None));
        router.clocks().record_probe(peer.0, false);
        assert!(failure.as_mut().now_or_never().is_none());
        router.relays.replace(&BTreeMap::from([(NodeId(4), relay)]));
        assert!(failure.as_mut().now_or_never().is_none(), "the relay is for another peer");
        router.relays.replace(&BTreeMap::from([(peer, relay)]));
        assert!(failure.now_or_never().is_some());
    }

    #[test]
    fn settings_wait_for_the_direct_link_to_drain_and_payments_do_not() {
        for (kind, waits) in
            [(kind::SET_LIMITS, true), (kind::AGREEMENTS, true), (kind::CREATE_TRANSFERS, false)]
        {
            for slot_count in [None, Some(8)] {
                let command =
                    slot_check::wrap_command(PackedCommand { kind, body: Bytes::new() }, slot_count);
                let request = PeerRequest::SubmitCommand(command);
                assert_eq!(can_undo_later_change(&request), waits);
                let caller =
                    CallerContext { caller: "teller".into(), grants_version: 1, descriptions: Vec::new() };
                assert_eq!(can_undo_later_change(&PeerRequest::OnBehalfOf(caller, Box::new(request))), waits);
            }
        }
        assert!(can_undo_later_change(&PeerRequest::ChangeClusterDirectory(Bytes::new())));
        assert!(!can_undo_later_change(&PeerRequest::ReadIndex));
    }

    #[test]
    fn relayed_requests_round_trip_and_differ_from_all_others() {
        let request = PeerRequest::ReadIndex.encode_with_log_time(Some(77));
        assert_eq!(RelayedRequest::decode(&request), None);
        let relayed = RelayedRequest { target: NodeId(7), timeout: Duration::from_millis(1_500), request };
        let message = relayed.encode();
        assert_eq!(RelayedRequest::decode(&message), Some(relayed));
        assert_eq!(RelayedRequest::decode(&message.slice(..RELAY_HEADER_BYTES - 1)), None);
        assert_eq!(PeerRequest::decode(message), Err(peer_request::PeerRequestError::UnknownTag(RELAY_TAG)));
    }

    #[tokio::test(start_paused = true)]
    async fn searches_for_a_peer_that_stays_down_back_off() {
        let mut failures = FailedSearches::default();
        let mut searches_by_minute = [0; 4];
        for searches in &mut searches_by_minute {
            for _round in 0..240 {
                if failures.is_retry_due() {
                    failures.record();
                    *searches += 1;
                }
                tokio::time::advance(ROUND_INTERVAL).await;
            }
        }
        assert!(searches_by_minute[0] >= 20, "{searches_by_minute:?}");
        assert!((7..=8).contains(&searches_by_minute[3]), "{searches_by_minute:?}");
    }

    #[test]
    fn candidates_per_round_are_bounded_and_include_every_node() {
        for count in [0, 1, 3, 4, 40] {
            let nodes: Vec<NodeId> = (1..=count).map(NodeId).collect();
            let mut tried = BTreeSet::new();
            for round in 7..7 + nodes.len().div_ceil(CANDIDATES_PER_ROUND) {
                let candidates = candidates_in_round(&nodes, round);
                assert_eq!(candidates.len(), CANDIDATES_PER_ROUND.min(nodes.len()));
                tried.extend(candidates);
            }
            assert!(tried.iter().eq(&nodes));
        }
    }
}
