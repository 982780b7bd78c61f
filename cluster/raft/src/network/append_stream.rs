//! One follower's append stream. It omits or delays commit notices ([`crate::commit_notices`]) and pauses
//! for the cluster directory's learners ([`crate::learner_pacing`]).
//!
//! **Invariants.** Requests are taken and sent only while the Raft library polls for a response, never by another task. No request can
//! therefore be taken between the check of a response ([`crate::in_flight`]) and the library's use of it.

use super::{
    FollowerContext, PeerClient, RPC_TIMEOUT, RemoteError, io_to_rpc_error, kind, net_to_rpc_error,
    with_durable_commit,
};
use crate::codec;
use crate::commit_notices::{CommitNotificationState, commit_notification_delay};
use crate::in_flight::InFlightAppends;
use crate::types::{LogPosition, RaftEntry, RaftTypes};
use fen_net::{CallSender, LinkCall, NetError};
use futures_util::{FutureExt, Stream, StreamExt, stream};
use openraft::EntryPayload;
use openraft::base::BoxStream;
use openraft::raft::{AppendEntriesRequest, AppendResult};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

/// Maximum number of in-flight requests per follower.
const IN_FLIGHT_APPENDS_MAX: usize = 16;

type AppendRequest = AppendEntriesRequest<RaftTypes>;
type AppendResponse = Result<AppendResult<RaftTypes>, RemoteError>;

/// Sends the library's requests and returns the responses, which the peer sends in request order. They end after the first failure.
pub(super) fn open(
    client: &PeerClient,
    input: impl Stream<Item = AppendRequest> + Send + Unpin + 'static,
) -> BoxStream<'_, AppendResponse> {
    let mut peer_call = client.data_link.start_call();
    peer_call.send_end_on_drop();
    let (window, has_entries) = mpsc::channel(IN_FLIGHT_APPENDS_MAX);
    let in_flight = InFlightAppends::default();
    let requests =
        RequestSender { client, call: peer_call.send_handle(), window, in_flight: in_flight.clone() };
    let responses = ResponseReceiver { peer_call, has_entries, follower: &client.follower, in_flight };
    let mut sending = requests.run(input).boxed().fuse();
    let mut responses = Box::pin(stream::unfold(Some(responses), |responses| async move {
        let mut responses = responses?;
        let response = responses.next().await?;
        let should_continue = matches!(response, Ok(Ok(_)));
        Some((response, should_continue.then_some(responses)))
    }));
    Box::pin(stream::poll_fn(move |context| {
        // The responses end after the last request's, because the sender drops the window when it finishes.
        let _finished = sending.poll_unpin(context);
        responses.poll_next_unpin(context)
    }))
}

struct RequestSender<'a> {
    client: &'a PeerClient,
    call: CallSender,
    /// For each in-flight request, whether it carries entries.
    window: mpsc::Sender<bool>,
    in_flight: InFlightAppends,
}

impl RequestSender<'_> {
    async fn run(self, input: impl Stream<Item = AppendRequest> + Unpin) {
        let PeerClient { group, follower, heartbeat_activity, can_defer_commit_notice, .. } = self.client;
        let mut input = input.fuse();
        let (mut notices, mut announced) = (CommitNotificationState::default(), None);
        let mut last_entry_bytes = 0;
        // A notice that waits for an entry to carry its commit index, and its deadline.
        let mut delayed: Option<(AppendRequest, Instant)> = None;
        loop {
            let next = match delayed.as_ref().map(|(_, deadline)| *deadline) {
                Some(deadline) => timeout_at(deadline, self.take(&mut input)).await.ok().flatten(),
                None => self.take(&mut input).await,
            };
            let Some(mut request) = next else {
                let Some((due, _)) = delayed.take() else { return };
                if self.send(due).await {
                    continue;
                }
                return;
            };
            let classify = |entry: &RaftEntry| {
                let batch = if let EntryPayload::Normal(batch) = &entry.payload { Some(batch) } else { None };
                let can_defer = match &follower.learner_pacing {
                    Some(pacing) => !pacing.is_urgent(entry),
                    None => batch.is_some_and(can_defer_commit_notice),
                };
                last_entry_bytes = batch.map_or(0, |batch| batch.body.len());
                (entry.log_id.index, can_defer)
            };
            let has_entries = !request.entries.is_empty();
            let committed = request.leader_commit.map(|committed| committed.index);
            let announces_commit = notices.record_request(request.entries.iter().map(classify), committed);
            heartbeat_activity.set_commit_deferred(follower.node, !announces_commit);
            if announces_commit {
                announced = request.leader_commit;
            } else if has_entries {
                request.leader_commit = announced;
            } else {
                // The library matches responses to requests by log position, so it misses none.
                continue;
            }
            let deadline = delayed.take().map(|(_, deadline)| deadline);
            if !has_entries && notices.has_sent_entries() {
                let delay = commit_notification_delay(*group, last_entry_bytes);
                delayed = Some((request, deadline.unwrap_or_else(|| Instant::now() + delay)));
                continue;
            }
            if !self.send(request).await {
                return;
            }
            if notices.allows_pause(committed)
                && let Some(pacing) = follower.pacing_if_learner()
            {
                pacing.pause_stream(notices.last_sent_entry_index()).await;
            }
        }
    }

    /// Takes the library's next request. Cancellation loses none.
    async fn take(&self, input: &mut (impl Stream<Item = AppendRequest> + Unpin)) -> Option<AppendRequest> {
        self.in_flight.wait_until_ready(|index| self.client.follower.wait_for_entry(index)).await;
        input.next().await.inspect(|request| self.in_flight.record_taken(request))
    }

    /// Returns whether the request was sent.
    async fn send(&self, request: AppendRequest) -> bool {
        self.in_flight.record_sent(&request);
        if self.window.send(!request.entries.is_empty()).await.is_err() {
            return false;
        }
        let request = with_durable_commit(request, &self.client.follower.log_tail);
        self.call
            .send(kind::APPEND, self.client.group.0, codec::encode_append_request(&request))
            .await
            .is_ok()
    }
}

struct ResponseReceiver<'a> {
    peer_call: LinkCall,
    /// The other end of [`RequestSender::window`].
    has_entries: mpsc::Receiver<bool>,
    follower: &'a FollowerContext,
    in_flight: InFlightAppends,
}

impl ResponseReceiver<'_> {
    /// Returns the next response that the library may see.
    async fn next(&mut self) -> Option<AppendResponse> {
        loop {
            let has_entries = self.has_entries.recv().await?;
            let response = self.receive().await;
            let Ok(Ok(matching)) = response else { return Some(response) };
            // A match reported for a request without entries may refer to the follower's snapshot rather than its log.
            if let Some(matching) = matching.filter(|_| has_entries) {
                let FollowerContext { node, leader_term, log_tail, .. } = self.follower;
                let position = LogPosition::from_log_id(matching);
                log_tail.lock_state().peer_log_progress.record_acknowledgement(*node, *leader_term, position);
            }
            if self.in_flight.record_acknowledged(matching) {
                return Some(response);
            }
        }
    }

    async fn receive(&mut self) -> AppendResponse {
        let frame = tokio::time::timeout(RPC_TIMEOUT, self.peer_call.next()).await;
        let frame = frame.unwrap_or(Err(NetError::Timeout { milliseconds: 2_000 }));
        let frame = frame.map_err(|reason| net_to_rpc_error(&reason))?;
        codec::decode_append_result(frame.body.into_bytes()).map_err(|error| io_to_rpc_error(&error))
    }
}
