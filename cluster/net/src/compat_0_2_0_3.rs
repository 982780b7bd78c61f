//! The encoding of rejections between peers, as in releases 0.2.0 and 0.3.0.
//!
//! A rejection frame has no field for its kind, so fixed phrases mark it. They are part of the protocol and
//! must not be reworded.

use crate::error::NetError;
use crate::ids::NodeId;

const REJECTED_PREFIX: &str = "refused: ";

/// The whole reason with which an overloaded node rejects a forwarded request.
pub const OVERLOADED_REASON: &str = "busy";

/// Encodes the reason why a handshake failed.
pub(crate) fn encode_rejection(error: &NetError) -> String {
    if let NetError::Rejected(reason) = error {
        format!("{REJECTED_PREFIX}{reason}")
    } else {
        error.to_string()
    }
}

/// Returns the reason in the output of [`encode_rejection`].
pub(crate) fn decode_rejection(encoded: &str) -> &str {
    encoded.strip_prefix(REJECTED_PREFIX).unwrap_or(encoded)
}

/// Returns the prefix of every reason that reports a stale disk on this node.
pub(crate) fn stale_disk_prefix(node: NodeId) -> String {
    format!("{node} runs on an older copy of its disk")
}

/// Returns whether a reason reports a stale disk on this node.
pub(crate) fn is_stale_disk(reason: &str, node: NodeId) -> bool {
    reason.starts_with(&stale_disk_prefix(node))
}

impl NetError {
    /// Returns whether the peer rejected a request because it is overloaded.
    pub fn is_overloaded(&self) -> bool {
        matches!(self, Self::Rejected(reason) if reason == OVERLOADED_REASON)
    }
}
