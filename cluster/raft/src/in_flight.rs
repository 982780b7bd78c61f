//! Keeps a response on an append stream from being credited to a request that is younger than the one it answers.
//!
//! The Raft library timestamps each request when the stream takes it. It credits a response to *every* taken request that ends at or
//! before the acknowledged entry, and the latest of those timestamps confirms reads and renews the leader's lease. A commit notice has
//! no entries, so it ends where the previous request ends:
//!
//! ```text
//! entry 7 sent     another leader is elected     a read begins     notice taken, ends at 7     response to entry 7 arrives
//! ```
//! That response would confirm the read, although the follower sent it before the election.
//!
//! **Invariants.** The library sees a response only if all requests that it covers were taken before the answered request was sent. Any
//! other response is withheld, and the response to a later request acknowledges its entries. So that commits do not wait for this, a stream
//! takes no request while that could be a notice behind an unanswered request. Entries are always taken at once.
//!
//! **Limits.** Unless another entry follows, a follower gets the notice for an entry only after it has acknowledged that entry.

#[cfg(feature = "mutations")]
use crate::mutations::{self, InjectableBug};
use crate::types::{LogId, RaftTypes};
use openraft::raft::AppendEntriesRequest;
use std::collections::VecDeque;
use tokio::sync::watch;

/// A request that has no response yet. An *end* is the index after a request's last entry.
struct SentRequest {
    end: u64,
    /// The end of the first request that was taken after this one was sent.
    next_end: Option<u64>,
}

#[derive(Default)]
struct StreamState {
    /// Oldest first, which is the order of the responses.
    unanswered: VecDeque<SentRequest>,
    /// The end of the last request that was taken. It may have been delayed or omitted since.
    taken_end: u64,
}

/// The unanswered requests of one append stream. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct InFlightAppends(watch::Sender<StreamState>);

fn end_of(last: Option<LogId>) -> u64 {
    last.map_or(0, |id| id.index + 1)
}

fn request_end(request: &AppendEntriesRequest<RaftTypes>) -> u64 {
    end_of(request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id))
}

impl InFlightAppends {
    /// Waits until the next request can be taken without a response being withheld. `wait_for_entry` completes once the library
    /// can send the entry with the given index.
    pub(crate) async fn wait_until_ready<F: Future<Output = ()>>(
        &self,
        wait_for_entry: impl FnOnce(u64) -> F,
    ) {
        let (mut state, next_index) = (self.0.subscribe(), self.0.borrow().taken_end);
        let is_ready = |state: &StreamState| state.unanswered.back().is_none_or(|sent| sent.end < next_index);
        tokio::select! {
            biased;
            () = async { drop(state.wait_for(is_ready).await) } => {}
            () = wait_for_entry(next_index) => {}
        }
    }

    /// Records a request that the library has just timestamped.
    pub(crate) fn record_taken(&self, request: &AppendEntriesRequest<RaftTypes>) {
        let end = request_end(request);
        self.0.send_modify(|state| {
            state.taken_end = end;
            for sent in &mut state.unanswered {
                sent.next_end.get_or_insert(end);
            }
        });
    }

    /// Records a request that is about to be sent.
    pub(crate) fn record_sent(&self, request: &AppendEntriesRequest<RaftTypes>) {
        #[cfg(feature = "mutations")]
        if mutations::is_injected(InjectableBug::EarlierResponseCredited) {
            return;
        }
        let sent = SentRequest { end: request_end(request), next_end: None };
        self.0.send_modify(|state| state.unanswered.push_back(sent));
    }

    /// Records that the oldest request was acknowledged, and returns whether the library may see the response. It must see it before
    /// another request is taken.
    pub(crate) fn record_acknowledged(&self, matching: Option<LogId>) -> bool {
        let mut next_end = None;
        self.0.send_modify(|state| next_end = state.unanswered.pop_front().and_then(|sent| sent.next_end));
        next_end.is_none_or(|next_end| end_of(matching) < next_end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{LogPosition, RaftEntry, Vote};
    use futures_util::FutureExt;
    use openraft::EntryPayload;

    fn log_id(index: u64) -> LogId {
        LogPosition { term: 1, index }.log_id()
    }

    /// Returns a request with the entries after `previous` through `last`.
    fn request(previous: u64, last: u64) -> AppendEntriesRequest<RaftTypes> {
        let entry = |index| RaftEntry { log_id: log_id(index), payload: EntryPayload::Blank };
        AppendEntriesRequest {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(log_id(previous)),
            entries: (previous + 1..=last).map(entry).collect(),
            leader_commit: None,
        }
    }

    fn take_and_send(stream: &InFlightAppends, previous: u64, last: u64) {
        stream.record_taken(&request(previous, last));
        stream.record_sent(&request(previous, last));
    }

    fn is_ready(stream: &InFlightAppends, last_log_index: u64) -> bool {
        let wait_for_entry = async |index| {
            if index > last_log_index {
                std::future::pending::<()>().await;
            }
        };
        stream.wait_until_ready(wait_for_entry).now_or_never().is_some()
    }

    #[test]
    fn entries_are_pipelined_but_a_notice_waits_for_the_response() {
        let stream = InFlightAppends::default();
        take_and_send(&stream, 6, 7);
        assert!(!is_ready(&stream, 7) && is_ready(&stream, 8));
        take_and_send(&stream, 7, 8);
        assert!(stream.record_acknowledged(Some(log_id(7))) && !is_ready(&stream, 8));
        assert!(stream.record_acknowledged(Some(log_id(8))) && is_ready(&stream, 8));
        take_and_send(&stream, 8, 8);
        assert!(!is_ready(&stream, 8), "a second notice would be credited with the response to the first");
    }

    #[test]
    fn response_is_withheld_if_a_notice_was_taken_after_its_request_was_sent() {
        let stream = InFlightAppends::default();
        take_and_send(&stream, 5, 6);
        take_and_send(&stream, 6, 7);
        stream.record_taken(&request(7, 7));
        take_and_send(&stream, 7, 8);
        assert_eq!(
            [6, 7, 8].map(|index| stream.record_acknowledged(Some(log_id(index)))),
            [true, false, true]
        );
    }
}
