//! Grants and revocations with a request id, which the cluster directory applies at most once.
//!
//! Until grants are enforced, they take effect without approval, so a delayed copy could restore a revoked role. Afterwards, a copy
//! only creates a proposal, and each proposal is executed once.
//!
//! **Limits.** A rejection is not recorded, because a rejected change leaves the directory unmodified. See also `request_table.rs`.

use super::Directory;
use super::error::ChangeError;
use fen_access::access::AccessCommand;
use fen_access::{AccessChange, Principal};
use fen_shard::request_table::{RequestStatus, StoredRequestId, command_digest};
use serde::{Deserialize, Serialize};

/// The number of ids that the directory keeps. It is small, because every change copies the directory.
const GRANT_REQUESTS_MAX: usize = 1_024;

/// A grant or revocation that needs no approval, with the id of its request.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub struct GrantRequest {
    pub(super) id: StoredRequestId,
    pub(super) command: AccessCommand,
    pub(super) requester: Option<Principal>,
    /// The time at which the directory's leader received this copy, in milliseconds since the Unix epoch.
    pub(super) received_at_ms: u64,
}

impl Directory {
    /// Applies a grant or revocation, unless it is a copy of one that was applied.
    pub(super) fn apply_grant_request(&mut self, request: GrantRequest) -> Result<(), ChangeError> {
        let GrantRequest { id: StoredRequestId(id), command, requester, received_at_ms } = request;
        let content = serde_json::to_vec(&(&command, &requester)).expect("a grant is always serializable");
        let (digest, now_ns) = (command_digest(&[&content[..]]), received_at_ms.saturating_mul(1_000_000));
        match self.grant_requests.status(id, digest, now_ns) {
            RequestStatus::New => {}
            RequestStatus::Applied(()) => return Ok(()),
            RequestStatus::Unusable => return Err(ChangeError::UnusableRequestId),
        }
        let change =
            AccessChange::GrantOrRevokeRole { command, by: requester, at: received_at_ms, proposal: None };
        self.access_control.apply_change(change).map_err(ChangeError::AccessChangeRejected)?;
        self.grant_requests.insert(id, digest, ());
        self.grant_requests.evict(GRANT_REQUESTS_MAX, now_ns);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{DirectoryChange, NodeEntry};
    use fen_access::{Role, Scope};
    use fen_api::request_id::RequestId;

    const NOW_MS: u64 = 1_800_000_000_000;
    const DAY_MS: u64 = 86_400_000;

    fn grant() -> AccessCommand {
        let principal = "li".parse().unwrap();
        AccessCommand::Grant { principal, role: Role::Teller, scope: Scope::default(), person: None }
    }

    fn revocation() -> AccessCommand {
        AccessCommand::Revoke { principal: "li".parse().unwrap(), role: None }
    }

    /// Applies a command that reaches the leader at time `at`, and then reloads the directory, as after a restart.
    fn submit(
        directory: &mut Directory,
        command: AccessCommand,
        issued_at_ms: u64,
        at: u64,
    ) -> Result<(), ChangeError> {
        let id = RequestId { issued_at_ns: issued_at_ms * 1_000_000, nonce: 7 };
        let change = AccessChange::GrantOrRevokeRole { command, by: None, at: issued_at_ms, proposal: None };
        let change = DirectoryChange::for_access_change(change, Some(id));
        let encoded = change.encode_with_leader_time(at * 1_000_000).unwrap();
        directory.apply_change(DirectoryChange::decode(&encoded).unwrap())?;
        *directory = serde_json::from_slice(&serde_json::to_vec(&*directory).unwrap()).unwrap();
        Ok(())
    }

    fn has_role(directory: &Directory) -> bool {
        directory.access_control.grants().iter().any(|grant| grant.revoked_at.is_none())
    }

    #[test]
    fn delayed_copy_undoes_neither_a_revocation_nor_a_grant() {
        let mut directory = Directory::default();
        let node = NodeEntry { peer_address: "h:1".into(), client_address: "h:2".into() };
        let found = DirectoryChange::Found { nodes: [(1, node)].into(), shards: 1, replicas: 0 };
        directory.apply_change(found).unwrap();
        submit(&mut directory, grant(), NOW_MS, NOW_MS).unwrap();
        submit(&mut directory, revocation(), NOW_MS + 1, NOW_MS + 1).unwrap();
        submit(&mut directory, grant(), NOW_MS, NOW_MS + 2).unwrap();
        assert!(!has_role(&directory));

        submit(&mut directory, grant(), NOW_MS + 3, NOW_MS + 3).unwrap();
        submit(&mut directory, revocation(), NOW_MS + 1, NOW_MS + 4).unwrap();
        assert!(has_role(&directory));
        let other_command = submit(&mut directory, revocation(), NOW_MS + 3, NOW_MS + 5);
        assert!(matches!(other_command, Err(ChangeError::UnusableRequestId)));

        submit(&mut directory, revocation(), NOW_MS + DAY_MS, NOW_MS + DAY_MS).unwrap();
        let evicted = submit(&mut directory, grant(), NOW_MS + 3, NOW_MS + DAY_MS);
        assert!(matches!(evicted, Err(ChangeError::UnusableRequestId)));

        // This raises the floor far above the time at which the gateway sent the copy.
        submit(&mut directory, revocation(), NOW_MS + 2 * DAY_MS, NOW_MS + 2 * DAY_MS).unwrap();
        let delayed = submit(&mut directory, grant(), NOW_MS + 3, NOW_MS + 2 * DAY_MS);
        assert!(matches!(delayed, Err(ChangeError::UnusableRequestId)));
    }

    #[test]
    fn gateway_recognises_a_rejected_request_id() {
        let decode = |error: ChangeError| {
            let response = fen_base::peer_request::encode_response(None, &Err(error.to_serve_error()));
            fen_base::peer_request::decode_response(response).unwrap_err()
        };
        let error = decode(ChangeError::UnusableRequestId);
        assert!(error.needs_new_request_id());
        assert_eq!(error.cause(), Some(&fen_api::ErrorCause::Conflict));
        assert!(!decode(ChangeError::PromotionOfPrimary).needs_new_request_id());
    }
}
