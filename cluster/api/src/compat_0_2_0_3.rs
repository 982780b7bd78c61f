//! The fixed phrases by which releases 0.2.0 and 0.3.0 mark the kind of an error, or of a problem in a health or
//! verification reply.
//!
//! Nodes of those releases send no error codes, and their health and verification replies have only text fields. The
//! phrases are therefore part of the protocol and must not be reworded. This is the only module of the client that
//! reads the phrases, and an error that has a code is never decoded here.

use fen_connection::ErrorCode;

const PENDING_PROPOSAL_PHRASE: &str = "; it waits as proposal ";
const NEEDS_APPROVAL_SUFFIX: &str = ": a second person has to release it";
const ACCESS_DENIED_PHRASES: [&str; 2] = ["lacks the role", "does not reach"];
const UNKNOWN_COMMAND_PREFIX: &str = "invalid access command: unknown variant";
const CLEARING_ERROR_PREFIX: &str = "clearing account ";

/// Infers the code of a rejection from its message, for nodes that send no codes. Returns `default` if the message
/// contains none of the known phrases.
pub fn infer_error_code_from_message(message: &str, default: ErrorCode) -> ErrorCode {
    let proposal = message
        .split_once(PENDING_PROPOSAL_PHRASE)
        .and_then(|(_, rest)| rest.split(':').next()?.parse().ok());
    if let Some(proposal) = proposal {
        ErrorCode::AwaitingApproval { proposal_id: proposal }
    } else if message.ends_with(NEEDS_APPROVAL_SUFFIX) {
        ErrorCode::ApprovalRequired
    } else if ACCESS_DENIED_PHRASES.iter().any(|marker| message.contains(marker)) {
        ErrorCode::PermissionDenied
    } else if message.starts_with(UNKNOWN_COMMAND_PREFIX) {
        ErrorCode::Unsupported
    } else {
        default
    }
}

/// Returns the prefix of the entry in `HealthReply::refusals` that reports a stopped replica of a Raft group.
pub(crate) fn stopped_replica_message_prefix(group: u32) -> String {
    if group == 0 {
        "directory has stopped there".to_owned()
    } else {
        format!("shard {group} has stopped there")
    }
}

/// Returns whether an entry of `HealthReply::refusals` reports a stopped replica of this Raft group.
pub(crate) fn is_stopped_replica_message(entry: &str, group: u32) -> bool {
    entry.starts_with(&stopped_replica_message_prefix(group))
}

/// Formats an entry of `HealthReply::refused` so that it starts with `node` and the rejected node's id, whatever the
/// wording of `reason`.
pub fn encode_rejected_node(node: u64, reason: String) -> String {
    if parse_rejected_node_id(&reason) == Some(node) {
        reason
    } else {
        format!("node {node} is rejected: {reason}")
    }
}

/// Parses the id of the rejected node from an entry of `HealthReply::refused`.
pub(crate) fn parse_rejected_node_id(entry: &str) -> Option<u64> {
    entry.strip_prefix("node ")?.split(' ').next()?.parse().ok()
}

/// Returns the start of an entry of `VerifyReply::faults` that reports an unbalanced clearing account.
pub fn clearing_error_prefix(account: u128) -> String {
    format!("{CLEARING_ERROR_PREFIX}{account}")
}

/// Returns whether an entry of `VerifyReply::faults` reports an unbalanced clearing account.
pub fn is_clearing_error(entry: &str) -> bool {
    entry.starts_with(CLEARING_ERROR_PREFIX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_of_a_rejected_peer_is_decoded_whatever_the_message() {
        for reason in ["", "any wording", "node 4 has seen a later start", "node 3 was replaced"] {
            assert_eq!(parse_rejected_node_id(&encode_rejected_node(3, reason.to_owned())), Some(3));
        }
        assert_eq!(encode_rejected_node(3, "node 3 was replaced".to_owned()), "node 3 was replaced");
    }
}
