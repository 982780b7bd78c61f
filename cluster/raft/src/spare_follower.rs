//! Sends a burst of entries to one follower in a single request.
//!
//! ```text
//! entry              opens a burst   continues it   continues it   its commit must be announced
//! follower 1         request         request        request        commit notice
//! follower 2, spare  (held)          (held)         (held)         one request with all of these
//! ```
//! A request costs a follower a wake-up, a log flush and a response, whatever its size, and a quorum does not need every follower. The
//! state machine says which entries are soon followed by others ([`BurstRole`]). The first stream to see such an entry holds it, if the
//! other voters have acknowledged everything before it.
//!
//! **Invariants.** An entry still commits only when a quorum has flushed it. Holding is indistinguishable from a slow follower. At most one
//! stream of a group holds entries, for at most [`HOLD_TIMEOUT`], and never a commit that must be announced.
//!
//! **Limits.** A held entry waits for the other follower instead of the faster of two. If that one has just failed, it waits for the
//! timeout. No stream holds entries for [`SUSPENSION`] after a timeout, nor while the other voters lag.

use crate::types::{EntryBatch, RaftEntry, RaftTypes};
use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// The longest time for which an entry is held.
const HOLD_TIMEOUT: Duration = Duration::from_millis(200);
/// See the module documentation.
const SUSPENSION: Duration = Duration::from_secs(2);
/// The size limits of a combined request.
const COMBINED_ENTRIES_MAX: usize = 16;
const COMBINED_BYTES_MAX: usize = 1 << 20;

type AppendRequest = AppendEntriesRequest<RaftTypes>;

/// Whether another entry usually follows this one within milliseconds, and no client's latency depends much on its commit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BurstRole {
    /// That is so.
    Opens,
    /// That is so if a burst is open.
    Continues,
    /// All followers receive the entry at once.
    Ends,
}

/// Returns the role of an entry.
pub type BurstRoleFn = fn(&EntryBatch) -> BurstRole;

#[derive(Default)]
struct SpareState {
    is_taken: bool,
    suspended_until: Option<Instant>,
}

/// The right to hold entries, which a group's append streams share. Cheap to clone.
#[derive(Clone)]
pub(crate) struct SpareFollower {
    role_of: BurstRoleFn,
    state: Arc<Mutex<SpareState>>,
}

/// The entries that one append stream holds. Dropping it lets another stream hold entries.
pub(crate) struct HeldEntries {
    spare: SpareFollower,
    held: Option<(AppendRequest, Instant)>,
}

impl SpareFollower {
    pub(crate) fn new(role_of: BurstRoleFn) -> Self {
        Self { role_of, state: Arc::default() }
    }

    fn lock_state(&self) -> MutexGuard<'_, SpareState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn role(&self, entry: &RaftEntry) -> BurstRole {
        if let EntryPayload::Normal(batch) = &entry.payload { (self.role_of)(batch) } else { BurstRole::Ends }
    }

    fn try_take(&self) -> bool {
        let mut state = self.lock_state();
        state.suspended_until.is_none_or(|until| until <= Instant::now())
            && !std::mem::replace(&mut state.is_taken, true)
    }
}

fn fits_one_request<'a>(entries: impl Iterator<Item = &'a RaftEntry>) -> bool {
    let (mut count, mut bytes) = (0, 0);
    for entry in entries {
        count += 1;
        bytes += if let EntryPayload::Normal(batch) = &entry.payload { batch.body.len() } else { 0 };
    }
    count <= COMBINED_ENTRIES_MAX && bytes <= COMBINED_BYTES_MAX
}

impl HeldEntries {
    pub(crate) fn new(spare: SpareFollower) -> Self {
        Self { spare, held: None }
    }

    /// Returns the time at which [`Self::expire`] must be called, if entries are held.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.held.as_ref().map(|(_, deadline)| *deadline)
    }

    /// Takes a stream's next request, and returns those to send now, in order. `is_urgent` is whether it must announce a commit.
    /// `has_quorum_without_follower` tests whether the other voters have all entries before it.
    pub(crate) fn push(
        &mut self,
        request: AppendRequest,
        is_urgent: bool,
        has_quorum_without_follower: impl FnOnce(&AppendRequest) -> bool,
    ) -> [Option<AppendRequest>; 2] {
        let Some((held, _)) = &mut self.held else {
            let opens_burst = !is_urgent
                && request.entries.first().is_some_and(|entry| self.spare.role(entry) == BurstRole::Opens)
                && request.entries.iter().skip(1).all(|entry| self.spare.role(entry) != BurstRole::Ends)
                && fits_one_request(request.entries.iter());
            if !(opens_burst && has_quorum_without_follower(&request) && self.spare.try_take()) {
                return [None, Some(request)];
            }
            self.held = Some((request, Instant::now() + HOLD_TIMEOUT));
            return [None, None];
        };
        let is_adjacent =
            held.vote == request.vote && held.entries.last().map(|entry| entry.log_id) == request.prev_log_id;
        if !is_adjacent || !fits_one_request(held.entries.iter().chain(&request.entries)) {
            return [self.release(), Some(request)];
        }
        let ends_burst =
            is_urgent || request.entries.iter().any(|entry| self.spare.role(entry) == BurstRole::Ends);
        held.leader_commit = request.leader_commit;
        held.entries.extend(request.entries);
        [None, if ends_burst { self.release() } else { None }]
    }

    /// Returns the held entries when their time is up or the stream ends.
    pub(crate) fn expire(&mut self) -> Option<AppendRequest> {
        if self.held.is_some() {
            self.spare.lock_state().suspended_until = Some(Instant::now() + SUSPENSION);
        }
        self.release()
    }

    fn release(&mut self) -> Option<AppendRequest> {
        let (request, _) = self.held.take()?;
        self.spare.lock_state().is_taken = false;
        Some(request)
    }
}

impl Drop for HeldEntries {
    fn drop(&mut self) {
        self.release();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{LogPosition, Vote};
    use BurstRole::{Continues, Ends, Opens};

    const ROLES: [BurstRole; 3] = [Opens, Continues, Ends];

    fn two_streams() -> [HeldEntries; 2] {
        let spare = SpareFollower::new(|batch| ROLES[usize::from(batch.body[0])]);
        [HeldEntries::new(spare.clone()), HeldEntries::new(spare)]
    }

    fn request(index: u64, role: BurstRole, bytes: usize) -> AppendRequest {
        let log_id = |index| LogPosition { term: 1, index }.log_id();
        let payload = EntryPayload::Normal(EntryBatch { timestamp: 1, body: vec![role as u8; bytes].into() });
        let (prev_log_id, entries) =
            (Some(log_id(index - 1)), vec![RaftEntry { log_id: log_id(index), payload }]);
        AppendRequest { vote: Vote::new_committed(1, 1), prev_log_id, entries, leader_commit: prev_log_id }
    }

    /// Returns the indexes in each request, which must follow its previous log id.
    fn indexes(requests: impl IntoIterator<Item = Option<AppendRequest>>) -> Vec<Vec<u64>> {
        let of_request = |request: AppendRequest| {
            assert_eq!(request.prev_log_id.unwrap().index + 1, request.entries[0].log_id.index);
            request.entries.iter().map(|entry| entry.log_id.index).collect()
        };
        requests.into_iter().flatten().map(of_request).collect()
    }

    fn push(stream: &mut HeldEntries, index: u64, role: BurstRole) -> Vec<Vec<u64>> {
        indexes(stream.push(request(index, role, 1), false, |_| true))
    }

    #[test]
    fn only_one_stream_combines_a_burst() {
        let (mut streams, mut sent) = (two_streams(), [Vec::new(), Vec::new()]);
        for (index, role) in (1..).zip([Continues, Opens, Continues, Ends, Ends]) {
            for (stream, sent) in streams.iter_mut().zip(&mut sent) {
                sent.extend(push(stream, index, role));
            }
        }
        assert_eq!(sent[0], [vec![1], vec![2, 3, 4], vec![5]]);
        assert_eq!(sent[1], [[1], [2], [3], [4], [5]]);
        assert!(push(&mut streams[1], 6, Opens).is_empty());
        let [mut first, second] = streams;
        drop(second);
        assert!(push(&mut first, 6, Opens).is_empty(), "a stream that has ended holds nothing");
    }

    #[test]
    fn nothing_is_held_that_the_quorum_needs_or_that_announces_a_commit() {
        let [mut stream, _] = two_streams();
        assert_eq!(indexes(stream.push(request(1, Opens, 1), false, |_| false)), [[1]]);
        assert_eq!(indexes(stream.push(request(2, Opens, 1), true, |_| true)), [[2]]);
        assert!(push(&mut stream, 3, Opens).is_empty());
        let [_, combined] = stream.push(request(4, Continues, 1), true, |_| true);
        assert_eq!(combined.as_ref().unwrap().leader_commit.unwrap().index, 3);
        assert_eq!(indexes([combined]), [[3, 4]]);
    }

    #[test]
    fn a_request_that_does_not_fit_or_follow_is_sent_after_the_held_entries() {
        for (index, bytes) in [(2, COMBINED_BYTES_MAX), (3, 1)] {
            let [mut stream, _] = two_streams();
            assert!(push(&mut stream, 1, Opens).is_empty());
            assert_eq!(
                indexes(stream.push(request(index, Continues, bytes), false, |_| true)),
                [[1], [index]]
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_timeout_suspends_holding_on_all_streams() {
        let ([mut first, mut second], started) = (two_streams(), Instant::now());
        assert!(push(&mut first, 1, Opens).is_empty());
        tokio::time::advance(HOLD_TIMEOUT / 2).await;
        assert!(push(&mut first, 2, Opens).is_empty());
        assert_eq!(first.deadline(), Some(started + HOLD_TIMEOUT));
        assert_eq!(indexes([first.expire()]), [[1, 2]]);
        assert_eq!(push(&mut second, 3, Opens), [[3]]);
        tokio::time::advance(SUSPENSION).await;
        assert!(push(&mut second, 4, Opens).is_empty());
    }
}
