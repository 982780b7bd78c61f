//! The encoding of denials that releases 0.2.0 and 0.3.0 use in shard responses and between peers.
//!
//! These formats have no field for the kind of denial. A fixed suffix marks one that approval can overcome.
//! The encoder sets the suffix from the kind, so the wording of a message cannot change how it is decoded.

use crate::error::ServeError;
use fen_access::check::NEEDS_APPROVAL_SUFFIX;

/// Encodes a denial so that it ends with the suffix if and only if approval can overcome it.
pub(crate) fn encode_denial(message: &str, needs_approval: bool) -> String {
    // Shard responses are padded with spaces, which the reader removes.
    let message = message.trim_end();
    match (needs_approval, message.ends_with(NEEDS_APPROVAL_SUFFIX)) {
        (true, false) => format!("{message}{NEEDS_APPROVAL_SUFFIX}"),
        (false, true) => format!("{message}."),
        (true, true) | (false, false) => message.to_owned(),
    }
}

/// Decodes a denial from a shard or a peer.
pub(crate) fn decode_denial(encoded: String) -> ServeError {
    if encoded.ends_with(NEEDS_APPROVAL_SUFFIX) {
        ServeError::NeedsApproval(encoded)
    } else {
        ServeError::Forbidden(encoded)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RELEASED: &str = "write_off: it always takes two: a second person has to release it";

    #[test]
    fn kind_of_denial_does_not_depend_on_its_message() {
        for message in ["", "any wording", RELEASED, &format!("{RELEASED} ")] {
            assert_eq!(decode_denial(encode_denial(message, true)).code(), "approval_required");
            assert_eq!(decode_denial(encode_denial(message, false)).code(), "permission_denied");
        }
    }

    #[test]
    fn released_encoding_is_unchanged() {
        assert_eq!(encode_denial(RELEASED, true), RELEASED);
        assert_eq!(decode_denial(RELEASED.to_owned()), ServeError::NeedsApproval(RELEASED.to_owned()));
    }
}
