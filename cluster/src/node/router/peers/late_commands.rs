//! Keeps a delayed copy of a command without an id from undoing a later change.
//!
//! A client that gets no response repeats its command on another node, and may then send a different one. The first copy must
//! not be applied after those. It can wait in three places:
//!
//! | place | protection |
//! |---|---|
//! | the socket of a paused node | The node rejects the commands that it reads just after a pause (`pause_detector.rs`). |
//! | a broken link between two nodes | Its log time is its send time, and the recipient rejects it after [`TRANSIT_NS_MAX`]. |
//! | the queue or log of a leader | Later commands queue behind it, and a deposed leader commits nothing. |
//!
//! A sender whose clock is behind learns the recipient's log time from the rejection, so its retry is accepted.
//!
//! **Limits.** This bounds the delay and does not recognise duplicates. `docs/concepts/consistency.md` lists the remaining cases.

use crate::error::ServeError;
use crate::log_time::LogTime;
use crate::peer_request::PeerRequest;
use crate::shard::caller::Caller;
use crate::shard::{kind, slot_check};

/// The first behaviour version in which all nodes put the send time on these commands.
pub(super) const SEND_TIME_BEHAVIOUR_MIN: u16 = 6;
/// The longest accepted time between two nodes. It is twice the clock skew that a node tolerates.
const TRANSIT_NS_MAX: u64 = 2_000_000_000;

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

/// Rejects such a request if the client's call may have waited through a pause. A client that is still waiting retries.
pub(in crate::node::router) fn check_not_delayed_by_pause(request: &PeerRequest) -> Result<(), ServeError> {
    if can_undo_later_change(request) && Caller::current_follows_pause() {
        return Err(ServeError::Busy);
    }
    Ok(())
}

/// Returns whether a command with this send time has been in transit for too long. `now_ns` is the recipient's clock.
pub(super) fn has_expired_in_transit(sent_at_ns: u64, now_ns: u64, log_time: &LogTime) -> bool {
    let has_expired = now_ns.saturating_sub(sent_at_ns) > TRANSIT_NS_MAX;
    if has_expired {
        // The response carries this time to the sender.
        log_time.observe(now_ns);
    }
    has_expired
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry_batch::PackedCommand;
    use bytes::Bytes;
    use std::sync::Arc;

    #[tokio::test]
    async fn only_settings_that_are_read_after_a_pause_are_rejected() {
        for (kind, follows_pause, expected) in [
            (kind::SET_LIMITS, true, Err(ServeError::Busy)),
            (kind::AGREEMENTS, true, Err(ServeError::Busy)),
            (kind::SET_LIMITS, false, Ok(())),
            (kind::CREATE_TRANSFERS, true, Ok(())),
        ] {
            let request = PeerRequest::SubmitCommand(PackedCommand { kind, body: Bytes::new() });
            let caller = Arc::new(Caller::new(None, "", None).with_follows_pause(follows_pause));
            assert_eq!(caller.run_in_scope(async { check_not_delayed_by_pause(&request) }).await, expected);
        }
    }
}
