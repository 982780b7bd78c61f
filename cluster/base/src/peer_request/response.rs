//! The encoding of a response or an error, between nodes and from a state machine to its proposer.
//!
//! ```text
//! response:                    tag u8, then the payload (tag 0) or the error's fields
//! outcomes of an entry batch:  for each command, length u32 and its response
//! ```
//!
//! **Invariant.** Only the tag tells a payload from an error, so a payload can hold any bytes.

use super::put_log_time;
use crate::error::{ErrorDetail, ServeError};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use fen_net::NodeId;

/// The response to a logged command, or the reason why its state machine rejected it as a whole.
///
/// [`ServeError::Busy`] asks for a retry: a customer who is moving will shortly be found on another shard, and missing
/// grants will shortly arrive.
pub type CommandOutcome = Result<Bytes, ServeError>;

/// Encodes a response or error, with the latest log time known to the responding node.
pub fn encode_response(log_time: Option<u64>, response: &Result<Bytes, ServeError>) -> Bytes {
    let mut bytes = BytesMut::new();
    put_log_time(&mut bytes, log_time);
    put_response(&mut bytes, response);
    bytes.freeze()
}

fn put_response(bytes: &mut BytesMut, response: &Result<Bytes, ServeError>) {
    let mut put = |tag: u8, parts: &[&[u8]]| {
        bytes.reserve(1 + parts.iter().map(|part| part.len()).sum::<usize>());
        bytes.put_u8(tag);
        for part in parts {
            bytes.put_slice(part);
        }
    };
    match response {
        Ok(response) => put(0, &[response]),
        Err(ServeError::NotLeader(leader)) => put(1, &[&leader.map_or(0, |node| node.0).to_le_bytes()]),
        Err(ServeError::Busy) => put(2, &[]),
        Err(ServeError::InvalidRequest(reason)) => put(3, &[reason.to_text().as_bytes()]),
        // The receiving router names the shard to which it sent the request.
        Err(ServeError::Unavailable(reason)) => put(4, &[reason.to_text().as_bytes()]),
        Err(ServeError::DiskFull(reason)) => put(5, &[reason.to_text().as_bytes()]),
        Err(ServeError::Forbidden(reason)) => put(6, &[reason.to_text().as_bytes()]),
        // The shard may be another one that the request depends on.
        Err(ServeError::ShardUnavailable { shard, reason }) => {
            put(7, &[&shard.to_le_bytes(), reason.to_text().as_bytes()]);
        }
        Err(ServeError::NeedsApproval(reason)) => put(8, &[reason.to_text().as_bytes()]),
        Err(ServeError::AwaitingApproval { proposal_id, message }) => {
            put(9, &[&proposal_id.to_le_bytes(), message.as_bytes()]);
        }
    }
}

/// Decodes the output of [`encode_response`].
pub fn decode_response(mut bytes: Bytes) -> Result<Bytes, ServeError> {
    let malformed = || ServeError::malformed("malformed response from a peer");
    if bytes.is_empty() {
        return Err(malformed());
    }
    let detail = |bytes: &Bytes| ErrorDetail::from_text(&String::from_utf8_lossy(bytes));
    match bytes.get_u8() {
        0 => Ok(bytes),
        1 if bytes.len() == 8 => {
            let node = bytes.get_u64_le();
            Err(ServeError::NotLeader((node != 0).then_some(NodeId(node))))
        }
        2 => Err(ServeError::Busy),
        3 => Err(ServeError::InvalidRequest(detail(&bytes))),
        4 => Err(ServeError::Unavailable(detail(&bytes))),
        5 => Err(ServeError::DiskFull(detail(&bytes))),
        6 => Err(ServeError::Forbidden(detail(&bytes))),
        7 if bytes.len() >= 4 => {
            let shard = bytes.get_u32_le();
            Err(ServeError::ShardUnavailable { shard, reason: detail(&bytes) })
        }
        8 => Err(ServeError::NeedsApproval(detail(&bytes))),
        9 if bytes.len() >= 8 => {
            let proposal_id = bytes.get_u64_le();
            Err(ServeError::AwaitingApproval {
                proposal_id,
                message: String::from_utf8_lossy(&bytes).into_owned(),
            })
        }
        _unknown => Err(malformed()),
    }
}

/// Appends one command's outcome to the outcomes of an entry batch.
pub fn append_outcome(outcomes: &mut BytesMut, outcome: &CommandOutcome) {
    outcomes.put_u32_le(0);
    let start = outcomes.len();
    put_response(outcomes, outcome);
    let length = u32::try_from(outcomes.len() - start).expect("a response is shorter than 4 GiB");
    outcomes[start - size_of::<u32>()..start].copy_from_slice(&length.to_le_bytes());
}

/// Splits the outcomes of an entry batch's commands, in command order. Returns `None` if they are truncated.
pub fn split_outcomes(mut outcomes: Bytes) -> Option<Vec<CommandOutcome>> {
    let mut all = Vec::new();
    while !outcomes.is_empty() {
        let length = usize::try_from(outcomes.try_get_u32_le().ok()?).ok()?;
        if outcomes.len() < length {
            return None;
        }
        all.push(decode_response(outcomes.split_to(length)));
    }
    Some(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_raft::GroupId;

    #[test]
    fn errors_round_trip_whatever_their_message() {
        for message in ["", "any wording", "write_off: a second person has to release it"] {
            let detail = ErrorDetail::new(fen_api::ErrorCause::AccessRule, message);
            for error in [
                ServeError::NotLeader(Some(NodeId(3))),
                ServeError::Busy,
                ServeError::InvalidRequest(detail.clone()),
                ServeError::Unavailable(detail.clone()),
                ServeError::DiskFull(detail.clone()),
                ServeError::Forbidden(detail.clone()),
                ServeError::NeedsApproval(detail),
                ServeError::AwaitingApproval { proposal_id: 7, message: message.to_owned() },
                ServeError::timed_out().attribute_to_shard(GroupId(7)),
            ] {
                let response = Err(error);
                assert_eq!(decode_response(encode_response(None, &response)), response);
            }
        }
    }

    #[test]
    fn no_payload_is_taken_for_a_rejection() {
        let denied = Err(ServeError::forbidden(fen_api::ErrorCause::AccessRule, "denied"));
        let mut outcomes = vec![Ok(encode_response(None, &denied)), denied, Err(ServeError::Busy)];
        for byte in 0..=u8::MAX {
            outcomes.extend((0..=33).map(|length| Ok(Bytes::from(vec![byte; length]))));
        }
        let mut packed = BytesMut::new();
        for outcome in &outcomes {
            append_outcome(&mut packed, outcome);
        }
        let packed = packed.freeze();
        assert_eq!(split_outcomes(packed.slice(..packed.len() - 1)), None);
        assert_eq!(split_outcomes(packed), Some(outcomes));
    }
}
