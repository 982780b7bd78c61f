//! Keeps a delayed copy of a command without an id from undoing a later change.
//!
//! A client that gets no response repeats its command on another node, and may then send a different one. The first copy must
//! not be applied after those. It can wait in three places:
//!
//! | place | protection |
//! |---|---|
//! | the socket of a paused node | The node delays it, and cancels it on finding that its client has disconnected (`pause_detector.rs`). |
//! | a link between two nodes, or a relay | It carries an ordering token, and the leader rejects it after a later change (`shard/setting_order.rs`). |
//! | the queue or log of a leader | Later commands queue behind it, and it is proposed only in the term of its admission. |
//!
//! ```text
//! request for a token:  TOKEN_REQUEST_TAG
//! ordered request:      ORDERED_REQUEST_TAG, the token, the encoded request
//! ```
//!
//! **Cost.** Forwarding such a command takes one more round trip to the leader. A token needs no quorum and no log entry.
//!
//! **Limits.** A node obtains a new token for each attempt, for as long as it believes that its client is waiting. Only a request id
//! identifies a copy that is delayed before then (`shard/setting_requests.rs`). `docs/concepts/consistency.md` lists those cases.

use crate::router::ShardRouter;
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_net::{Link, NetError, NodeId};
use fen_raft::GroupId;
use fen_shard::caller::Caller;
use fen_shard::setting_order::{OrderingToken, SettingOrder, is_customer_change, setting_subjects};
use fen_shard::{kind, slot_check};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

/// The only byte of a request for an ordering token. No [`PeerRequest`] has this tag.
const TOKEN_REQUEST_TAG: u8 = 201;
/// The first byte of a request that carries an ordering token. No [`PeerRequest`] has this tag.
const ORDERED_REQUEST_TAG: u8 = 202;

/// Returns whether a request can overwrite a setting without an id by which a late copy would be recognised. Examples are
/// limits, holds, spending rules and certificate revocation lists.
pub(in crate::router) fn can_undo_later_change(request: &PeerRequest) -> bool {
    if let PeerRequest::OnBehalfOf(_, request) = request {
        return can_undo_later_change(request);
    }
    if let PeerRequest::SubmitCommand(command) = request {
        return matches!(slot_check::unwrap_command(command).0, kind::SET_LIMITS | kind::AGREEMENTS);
    }
    matches!(request, PeerRequest::ChangeClusterDirectory(_) | PeerRequest::PaymentFileCommand(_))
}

/// Returns whether a request must be forwarded with an ordering token.
pub(in crate::router) fn needs_ordering_token(request: &PeerRequest) -> bool {
    if let PeerRequest::SubmitCommand(command) = request {
        !setting_subjects(command).is_empty()
    } else if let PeerRequest::CustomerRecords(message) = request {
        is_customer_change(message)
    } else {
        can_undo_later_change(request)
    }
}

/// Delays a request that can undo a later change if the client's call may have waited through a pause.
pub(in crate::router) async fn delay_setting_after_pause(request: &PeerRequest) {
    if can_undo_later_change(request) {
        Caller::delay_current_after_pause().await;
    }
}

/// Returns whether a peer's message is a request for an ordering token.
pub(super) fn is_token_request(message: &[u8]) -> bool {
    matches!(message, [TOKEN_REQUEST_TAG])
}

/// Splits a peer's message into its ordering token and its request. Returns `None` unless it has exactly one token.
pub(super) fn split_ordering_token(message: &Bytes) -> Option<(OrderingToken, Bytes)> {
    let (token, request) = OrderingToken::decode(message.strip_prefix(&[ORDERED_REQUEST_TAG])?)?;
    (*request.first()? != ORDERED_REQUEST_TAG).then(|| (token, message.slice_ref(request)))
}

fn prepend_token(token: &[u8], request: &[u8]) -> Bytes {
    Bytes::from([&[ORDERED_REQUEST_TAG][..], token, request].concat())
}

impl ShardRouter {
    /// Obtains an ordering token from a peer, and prefixes an encoded request for that peer with it.
    pub(in crate::router) async fn attach_ordering_token(
        &self,
        peer: NodeId,
        link: &Link,
        group: GroupId,
        request: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, ServeError> {
        match self.forward_to_peer(peer, link, group, Bytes::from_static(&[TOKEN_REQUEST_TAG]), timeout).await
        {
            Ok(response) => Ok(prepend_token(&self.decode_response(response)?, &request)),
            Err(NetError::Overloaded) => Err(ServeError::Busy),
            Err(error) => Err(ServeError::peer_unreachable(error)),
        }
    }

    /// Returns the order of a group's settings, and the current term if this node is its leader. Returns `None` for a shard that
    /// this node does not hold.
    fn setting_order_and_term(&self, group: GroupId) -> Option<(Arc<SettingOrder>, Option<u64>)> {
        if group == GroupId::DIRECTORY {
            let leader_term = self.directory_group().and_then(|directory| directory.leader_term());
            return Some((Arc::clone(&self.directory_setting_order), leader_term));
        }
        let proposer = self.proposer(group)?;
        Some((Arc::clone(proposer.setting_order()), proposer.group().leader_term()))
    }

    /// Issues a token to a peer. A follower issues an invalid one, so that the request itself gets the redirect, or the more
    /// specific error of a full disk or a read-only site.
    pub(super) fn issue_ordering_token(&self, group: GroupId) -> Result<Bytes, ServeError> {
        let (order, leader_term) = self.setting_order_and_term(group).ok_or(ServeError::NotLeader(None))?;
        Ok(order.issue_token(leader_term).encode().into())
    }

    /// Serves a request that carries a token, and releases the token even if the request ends before its admission.
    pub(super) async fn run_with_ordering_token<T>(
        &self,
        group: GroupId,
        token: OrderingToken,
        work: impl Future<Output = T>,
    ) -> T {
        let order = self.setting_order_and_term(group).map(|(order, _leader_term)| order);
        let _guard = order.as_ref().map(|order| order.release_on_drop(token));
        token.run_in_scope(group, work).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_base::entry_batch::PackedCommand;
    use fen_base::peer_request::PeerRequestError;
    use tokio::time::Instant;

    #[tokio::test(start_paused = true)]
    async fn only_the_first_setting_of_a_call_is_delayed_after_a_pause() {
        let (started_at, delay) = (Instant::now(), Duration::from_secs(1));
        let caller =
            Arc::new(Caller::new(None, "", None).with_settings_delayed_until(Some(started_at + delay)));
        for (kind, expected) in
            [(kind::CREATE_TRANSFERS, Duration::ZERO), (kind::SET_LIMITS, delay), (kind::AGREEMENTS, delay)]
        {
            let request = PeerRequest::SubmitCommand(PackedCommand { kind, body: Bytes::new() });
            caller.clone().run_in_scope(delay_setting_after_pause(&request)).await;
            assert_eq!(started_at.elapsed().as_secs(), expected.as_secs(), "{kind}");
        }
    }

    #[test]
    fn ordered_requests_round_trip_and_differ_from_all_others() {
        let token = SettingOrder::default().issue_token(Some(3));
        let request = PeerRequest::ReadIndex.encode_with_log_time(Some(77));
        assert_eq!(split_ordering_token(&request), None);
        let message = prepend_token(&token.encode(), &request);
        assert_eq!(split_ordering_token(&message), Some((token, request)));
        assert_eq!(split_ordering_token(&message.slice(..9)), None);
        assert_eq!(split_ordering_token(&prepend_token(&token.encode(), &message)), None);
        for tag in [TOKEN_REQUEST_TAG, ORDERED_REQUEST_TAG] {
            assert_eq!(PeerRequest::decode(vec![tag].into()), Err(PeerRequestError::UnknownTag(tag)));
        }
    }
}
