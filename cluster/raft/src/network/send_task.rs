//! Sends the requests of one follower's append stream. It omits or delays commit notices ([`crate::commit_notices`]), combines the
//! entries of a burst ([`crate::spare_follower`]) and pauses for the cluster directory's learners ([`crate::learner_pacing`]).

use super::{FollowerContext, kind, with_durable_commit};
use crate::codec;
use crate::commit_notices::{CommitNotificationState, DeferCommitNotificationFn, commit_notification_delay};
use crate::idle::HeartbeatActivity;
use crate::spare_follower::HeldEntries;
use crate::tail::SharedLogTail;
use crate::task;
use crate::types::{GroupId, RaftEntry, RaftTypes};
use fen_net::FrameBody;
use futures_util::{Stream, StreamExt};
use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

fn encode_append(request: AppendEntriesRequest<RaftTypes>, tail: &SharedLogTail) -> FrameBody {
    codec::encode_append_request(&with_durable_commit(request, tail))
}

/// A task that sends requests as they arrive while another task awaits the responses. It ends with the call.
pub(super) struct SendTask(tokio::task::JoinHandle<()>);

impl SendTask {
    pub(super) fn start<S>(
        input: S,
        sender: fen_net::CallSender,
        (group, follower, activity): (GroupId, FollowerContext, HeartbeatActivity),
        window: mpsc::Sender<bool>,
        is_deferrable: DeferCommitNotificationFn,
    ) -> Self
    where
        S: Stream<Item = AppendEntriesRequest<RaftTypes>> + Send + Unpin + 'static,
    {
        let mut input = input.fuse();
        Self(task::spawn(async move {
            let (mut notices, mut announced) = (CommitNotificationState::default(), None);
            let send = async |request: AppendEntriesRequest<RaftTypes>| {
                window.send(!request.entries.is_empty()).await.is_ok()
                    && sender
                        .send(kind::APPEND, group.0, encode_append(request, &follower.log_tail))
                        .await
                        .is_ok()
            };
            let mut last_entry_bytes = 0;
            // A notice that waits for an entry to carry its commit index, and its deadline.
            let mut delayed: Option<(AppendEntriesRequest<RaftTypes>, Instant)> = None;
            // While entries are held, no notice is delayed.
            let mut held = HeldEntries::new(follower.spare_follower.clone());
            loop {
                let next = match delayed.as_ref().map(|(_, deadline)| *deadline).or(held.deadline()) {
                    Some(deadline) => timeout_at(deadline, input.next()).await.ok().flatten(),
                    None => input.next().await,
                };
                let Some(mut request) = next else {
                    let Some(due) = held.expire().or_else(|| Some(delayed.take()?.0)) else { return };
                    if send(due).await {
                        continue;
                    }
                    return;
                };
                let classify = |entry: &RaftEntry| {
                    let batch =
                        if let EntryPayload::Normal(batch) = &entry.payload { Some(batch) } else { None };
                    let can_defer = match &follower.learner_pacing {
                        Some(pacing) => !pacing.is_urgent(entry),
                        None => batch.is_some_and(is_deferrable),
                    };
                    last_entry_bytes = batch.map_or(0, |batch| batch.body.len());
                    (entry.log_id.index, can_defer)
                };
                let has_entries = !request.entries.is_empty();
                let committed = request.leader_commit.map(|committed| committed.index);
                let announces_commit =
                    notices.record_request(request.entries.iter().map(classify), committed);
                activity.set_commit_deferred(follower.node, !announces_commit);
                if announces_commit {
                    announced = request.leader_commit;
                } else {
                    if !has_entries {
                        // The library matches responses to requests by log position, so it misses none.
                        continue;
                    }
                    request.leader_commit = announced;
                }
                let deadline = delayed.take().map(|(_, deadline)| deadline);
                if !has_entries && notices.has_sent_entries() && held.deadline().is_none() {
                    delayed = Some((
                        request,
                        deadline.unwrap_or_else(|| {
                            Instant::now() + commit_notification_delay(group, last_entry_bytes)
                        }),
                    ));
                    continue;
                }
                let is_urgent = announces_commit || deadline.is_some();
                for due in held.push(request, is_urgent, |request| follower.is_spare_voter(request)) {
                    if let Some(due) = due
                        && !send(due).await
                    {
                        return;
                    }
                }
                if notices.allows_pause(committed)
                    && let Some(pacing) = follower.pacing_if_learner()
                {
                    pacing.pause_stream(notices.last_sent_entry_index()).await;
                }
            }
        }))
    }
}

impl Drop for SendTask {
    fn drop(&mut self) {
        self.0.abort();
    }
}
