//! The encoding of denials that releases 0.2.0 and 0.3.0 use in shard responses and between peers.
//!
//! These formats have no field for the kind of denial. A fixed suffix marks one that approval can overcome.
//! The encoder sets the suffix from the kind, so the wording of a message cannot change how it is decoded.

use crate::error::{ErrorDetail, ServeError};
use fen_access::check::NEEDS_APPROVAL_SUFFIX;
use fen_api::ErrorCode;
use fen_api::compat_0_2_0_3::infer_error_code_from_message;
use fen_net::{NodeId, data_dir_mismatch_message};

/// Encodes a denial so that it ends with the suffix if and only if approval can overcome it.
pub fn encode_denial(message: &str, needs_approval: bool) -> String {
    // Shard responses are padded with spaces, which the reader removes.
    let message = message.trim_end();
    match (needs_approval, message.ends_with(NEEDS_APPROVAL_SUFFIX)) {
        (true, false) => format!("{message}{NEEDS_APPROVAL_SUFFIX}"),
        (false, true) => format!("{message}."),
        (true, true) | (false, false) => message.to_owned(),
    }
}

/// Decodes a denial from a shard or a peer.
pub fn decode_denial(encoded: &str) -> ServeError {
    let detail = ErrorDetail::from_text(encoded);
    if encoded.ends_with(NEEDS_APPROVAL_SUFFIX) {
        ServeError::NeedsApproval(detail)
    } else {
        ServeError::Forbidden(detail)
    }
}

/// Decodes the reason for which the cluster directory rejected a change. Its leader may run any release.
pub fn decode_directory_rejection(reason: &str) -> ServeError {
    let detail = ErrorDetail::from_text(reason);
    if let Some((message, needs_approval)) = fen_access::denial::decode(&detail.message) {
        let detail = detail.clone().with_message(message.to_owned());
        if needs_approval { ServeError::NeedsApproval(detail) } else { ServeError::Forbidden(detail) }
    } else if detail.cause().is_none()
        && infer_error_code_from_message(reason, ErrorCode::InvalidRequest) == ErrorCode::PermissionDenied
    {
        ServeError::Forbidden(detail)
    } else {
        ServeError::InvalidRequest(detail)
    }
}

/// Returns whether a peer rejected `node` because its data directory has changed. A rejection frame has no field
/// for its kind.
pub fn is_data_dir_mismatch(reason: &str, node: NodeId) -> bool {
    reason == data_dir_mismatch_message(node)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEGACY_DENIAL_MESSAGE: &str = "write_off: it always takes two: a second person has to release it";

    #[test]
    fn kind_of_denial_does_not_depend_on_its_message() {
        for message in ["", "any wording", LEGACY_DENIAL_MESSAGE, &format!("{LEGACY_DENIAL_MESSAGE} ")] {
            assert_eq!(decode_denial(&encode_denial(message, true)).code().name(), "approval_required");
            assert_eq!(decode_denial(&encode_denial(message, false)).code().name(), "permission_denied");
        }
    }

    #[test]
    fn kind_of_directory_denial_does_not_depend_on_its_message() {
        use fen_access::denial::encode_denial;
        for message in ["", "any wording", LEGACY_DENIAL_MESSAGE] {
            let decode = |needs_approval| decode_directory_rejection(&encode_denial(message, needs_approval));
            assert_eq!(decode(false), ServeError::Forbidden(ErrorDetail::from_text(message)));
            assert_eq!(decode(true), ServeError::NeedsApproval(ErrorDetail::from_text(message)));
        }
        // Released peers look for these phrases in the whole response.
        let released = |encoded: String| infer_error_code_from_message(&encoded, ErrorCode::InvalidRequest);
        assert_eq!(
            released(encode_denial("grant: person/li lacks the role", false)),
            ErrorCode::PermissionDenied
        );
        assert_eq!(released(encode_denial(LEGACY_DENIAL_MESSAGE, true)), ErrorCode::ApprovalRequired);
    }

    #[test]
    fn released_clients_recognise_current_denials() {
        use fen_access::{AccessDenial, Operation};
        let (principal, operation): (fen_access::Principal, _) = ("li".parse().unwrap(), Operation::Grant);
        let decode = |message: &str| infer_error_code_from_message(message, ErrorCode::InvalidRequest);
        let missing = AccessDenial::MissingRole { principal: principal.clone(), operation };
        let out_of_scope = AccessDenial::OutOfScope { principal, operation, subject: String::new() };
        for denial in [missing, out_of_scope] {
            assert_eq!(decode_directory_rejection(&denial.to_string()).code(), ErrorCode::PermissionDenied);
        }
        assert_eq!(decode(&encode_denial("", true)), ErrorCode::ApprovalRequired);
        let pending = fen_access::proposal::pending_message(LEGACY_DENIAL_MESSAGE, 7);
        assert_eq!(decode(&pending), ErrorCode::AwaitingApproval { proposal_id: 7 });
    }

    #[test]
    fn released_encoding_is_unchanged() {
        assert_eq!(encode_denial(LEGACY_DENIAL_MESSAGE, true), LEGACY_DENIAL_MESSAGE);
        assert_eq!(
            decode_denial(LEGACY_DENIAL_MESSAGE),
            ServeError::NeedsApproval(ErrorDetail::from_text(LEGACY_DENIAL_MESSAGE))
        );
    }
}
