//! Keeps a delayed copy of a command without an id from undoing a later change.
//!
//! A client that gets no response repeats its command on another node, and may then send a different one. The first copy must
//! not be applied after those. It can wait in three places:
//!
//! | place | protection |
//! |---|---|
//! | the socket of a paused node | The node delays it, and cancels it on finding that its client has disconnected (`pause_detector.rs`). |
//! | a broken link between two nodes | Its log time is its send time, and the recipient rejects it after [`TRANSIT_NS_MAX`]. |
//! | the queue or log of a leader | Later commands queue behind it, and a deposed leader commits nothing. |
//!
//! **Invariant.** Neither rule keeps a waiting client from succeeding. The first only delays. The second causes a retry, which is
//! accepted even if the link is slow or the sender's clock is behind; see [`TransitLimit`].
//!
//! **Limits.** This bounds the delay and does not recognise duplicates. `docs/concepts/consistency.md` lists the remaining cases.

use crate::log_time::LogTime;
use crate::peer_request::PeerRequest;
use crate::shard::caller::Caller;
use crate::shard::{kind, slot_check};
use std::sync::atomic::{AtomicU64, Ordering};

/// The first behaviour version in which all nodes put the send time on these commands.
pub(super) const SEND_TIME_BEHAVIOUR_MIN: u16 = 6;
/// The longest accepted time between two nodes. It is twice the clock skew that a node tolerates.
const TRANSIT_NS_MAX: u64 = 2_000_000_000;
/// How long after a rejection the commands that were sent since then are exempt from that limit.
const EXEMPTION_NS: u64 = 30_000_000_000;

/// Returns whether a request can overwrite a setting without an id by which a late copy would be recognised. Examples are
/// limits, holds, spending rules and certificate revocation lists.
pub(in crate::node::router) fn can_undo_later_change(request: &PeerRequest) -> bool {
    if let PeerRequest::OnBehalfOf(_, request) = request {
        return can_undo_later_change(request);
    }
    if let PeerRequest::SubmitCommand(command) = request {
        return matches!(slot_check::unwrap_command(command).0, kind::SET_LIMITS | kind::AGREEMENTS);
    }
    matches!(request, PeerRequest::ChangeClusterDirectory(_) | PeerRequest::PaymentFileCommand(_))
}

/// Delays such a request if the client's call may have waited through a pause.
pub(in crate::node::router) async fn delay_setting_after_pause(request: &PeerRequest) {
    if can_undo_later_change(request) {
        Caller::delay_current_after_pause().await;
    }
}

/// Rejects the commands that have been in transit for too long.
///
/// On a slow link or an overloaded node, every retry would be late too. A rejection therefore starts a period in which newer
/// commands are exempt. The copies that waited on a broken link are all older than the first rejection.
#[derive(Default)]
pub(in crate::node::router) struct TransitLimit {
    exemption_start_ns: AtomicU64,
}

impl TransitLimit {
    /// Returns whether a command with this send time must be rejected. `now_ns` is the recipient's clock.
    pub(super) fn rejects(&self, sent_at_ns: u64, now_ns: u64, log_time: &LogTime) -> bool {
        if now_ns.saturating_sub(sent_at_ns) <= TRANSIT_NS_MAX {
            return false;
        }
        let restart_if_ended =
            |start_ns: u64| (now_ns.saturating_sub(start_ns) > EXEMPTION_NS).then_some(now_ns);
        if let Err(start_ns) =
            self.exemption_start_ns.fetch_update(Ordering::AcqRel, Ordering::Acquire, restart_if_ended)
            && sent_at_ns >= start_ns
        {
            return false;
        }
        // The response carries this time to the sender, so the send time of its retry is not earlier.
        log_time.observe(now_ns);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry_batch::PackedCommand;
    use bytes::Bytes;
    use std::sync::Arc;
    use std::time::Duration;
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
    fn retries_on_a_slow_link_are_accepted_and_older_copies_are_not() {
        const SECOND_NS: u64 = 1_000_000_000;
        let (limit, log_time) = (TransitLimit::default(), LogTime::default());
        let rejects = |sent_at: u64, now: u64| limit.rejects(sent_at * SECOND_NS, now * SECOND_NS, &log_time);
        assert!(rejects(100, 103));
        assert!(rejects(101, 104), "a copy that was sent before the first rejection");
        assert!(!rejects(103, 106), "the retry of the first command");
        assert!(!rejects(104, 107), "the retry of the second command");
        assert!(rejects(110, 140), "the exemption has ended");
        assert!(!rejects(140, 143));
    }
}
