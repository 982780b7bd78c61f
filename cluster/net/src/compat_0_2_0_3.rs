//! The encoding of rejections between peers, as in releases 0.2.0 and 0.3.0.
//!
//! A rejection frame has no field for its kind, so fixed phrases mark it. They are part of the protocol and
//! must not be reworded.

use crate::error::NetError;
use crate::ids::NodeId;
use crate::known_peers::DATA_DIR_MISMATCH;

const REJECTED_PREFIX: &str = "refused: ";

/// The wire form of [`DATA_DIR_MISMATCH`]. A rejected node compares the whole reason with its own wording.
const ENCODED_DATA_DIR_MISMATCH: &str = "comes with another data folder than it had: with that it lost the \
    votes that it gave. Start it on its own folder, or put a new node in its place";

/// The whole reason with which an overloaded node rejects a forwarded request.
pub const OVERLOADED_REASON: &str = "busy";

/// Encodes the reason why a handshake failed.
pub(crate) fn encode_rejection(error: &NetError) -> String {
    if let NetError::Rejected(reason) = error {
        format!("{REJECTED_PREFIX}{reason}").replace(DATA_DIR_MISMATCH, ENCODED_DATA_DIR_MISMATCH)
    } else {
        error.to_string()
    }
}

/// Returns the reason in the output of [`encode_rejection`].
pub(crate) fn decode_rejection(encoded: &str) -> String {
    let reason = encoded.strip_prefix(REJECTED_PREFIX).unwrap_or(encoded);
    reason.replace(ENCODED_DATA_DIR_MISMATCH, DATA_DIR_MISMATCH)
}

/// Returns the prefix of every rejection reason that reports a stale disk on `node`.
pub(crate) fn stale_disk_message_prefix(node: NodeId) -> String {
    format!("{node} runs on an older copy of its disk")
}

/// Returns whether a rejection reason reports a stale disk on `node`.
pub(crate) fn reports_stale_disk(reason: &str, node: NodeId) -> bool {
    reason.starts_with(&stale_disk_message_prefix(node))
}

impl NetError {
    /// Returns whether the peer rejected a request because it is overloaded.
    pub fn is_overloaded(&self) -> bool {
        matches!(self, Self::Rejected(reason) if reason == OVERLOADED_REASON)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::known_peers::data_dir_mismatch_message;

    #[test]
    fn data_directory_mismatch_is_encoded_as_in_release_0_3_0() {
        let released = "refused: node 3 comes with another data folder than it had: with that it lost the votes \
            that it gave. Start it on its own folder, or put a new node in its place: fen cluster replace-node \
            --lost 3";
        let message = data_dir_mismatch_message(NodeId(3));
        assert_eq!(decode_rejection(released), message);
        assert_eq!(encode_rejection(&NetError::Rejected(message)), released);
    }
}
