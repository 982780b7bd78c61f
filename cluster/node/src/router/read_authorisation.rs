//! Checks a client's read against the grants in the log of the shard that serves it.
//!
//! The gateway authorises a read against its copy of the cluster directory, which is stale on a node that is
//! partitioned or has just started. It therefore sends the reader, the operation and its grants version with the
//! read. A shard with newer grants rejects a reader who has lost the role. If the role has a scope, which only the
//! gateway can apply, the read is retried until the gateway has caught up. If the reader's own grants have changed since
//! the gateway's check, the read fails with a retryable error, so that the client's retry is checked against the new ones.
//!
//! The log entry that changes a customer record has no caller, so the gateway precedes it with a read that is checked
//! in the same way ([`ShardRouter::check_change_against_grants`]).
//!
//! **Limit.** A replica that serves a stale read uses the grants that it has applied.

use super::ShardRouter;
use fen_access::{Operation, Permission, Principal, ShardGrants};
use fen_base::error::ServeError;
use fen_base::peer_request::{CallerContext, PeerRequest, ShardQuery};
use fen_raft::GroupId;
use fen_shard::caller::Caller;
use std::sync::Arc;
use tokio::time::Instant;

/// Separates the principal from the operation in a [`CallerContext`]. Neither contains a space.
const PRINCIPAL_OPERATION_SEPARATOR: &str = " reads ";

/// A client's read, as its gateway authorised it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct AuthorisedRead {
    principal: Principal,
    operation: Operation,
    grants_version: u32,
}

/// Returns whether a request can return customer data.
pub(super) fn can_return_customer_data(request: &PeerRequest) -> bool {
    matches!(
        request,
        PeerRequest::Read(_)
            | PeerRequest::StaleRead(_)
            | PeerRequest::FollowerRead(_)
            | PeerRequest::CustomerRecords(_)
    )
}

/// Returns whether a shard checks this request of an operation. The check follows the request, so a request that
/// changes something never qualifies.
fn is_checked_by_shard(operation: Operation, request: &PeerRequest) -> bool {
    if matches!(operation, Operation::ChangeNames | Operation::EraseCustomer | Operation::KeepTexts) {
        return matches!(request, PeerRequest::Read(ShardQuery::BusinessDate));
    }
    if operation == Operation::BackUp {
        return matches!(request, PeerRequest::CustomerRecords(_));
    }
    matches!(
        operation.permission(),
        Permission::ReadCustomers | Permission::FollowChangeFeed | Permission::ReadAggregates
    )
}

impl AuthorisedRead {
    /// Attaches the reader to a request for a peer.
    pub(super) fn attach_to_request(&self, request: &PeerRequest) -> PeerRequest {
        let caller =
            Arc::from(format!("{}{PRINCIPAL_OPERATION_SEPARATOR}{}", self.principal, self.operation.name()));
        let context = CallerContext { caller, grants_version: self.grants_version, descriptions: Vec::new() };
        PeerRequest::OnBehalfOf(context, Box::new(request.clone()))
    }

    /// Parses the reader that a peer has attached.
    pub(super) fn parse(context: &CallerContext) -> Option<Self> {
        let (principal, operation) = context.caller.split_once(PRINCIPAL_OPERATION_SEPARATOR)?;
        Some(Self {
            principal: principal.parse().ok()?,
            operation: Operation::from_name(operation)?,
            grants_version: context.grants_version,
        })
    }

    fn recheck_against_grants(&self, shard: u32, grants: &ShardGrants) -> Result<(), ServeError> {
        if !grants.is_enforced()
            || !grants.has_complete_grants_for_shard(shard)
            || grants.version() <= self.grants_version
        {
            return Ok(());
        }
        let permissions = grants
            .permission_table()
            .check_role(Some(&self.principal), self.operation)
            .map_err(ServeError::denied)?;
        if permissions.is_unrestricted(self.operation.permission()) {
            return Ok(());
        }
        Err(ServeError::not_ready("this node has not received the latest grants yet"))
    }
}

impl ShardRouter {
    /// Returns the client's read that a request of the current task is part of, if shards must check it. Returns `Busy`
    /// if the reader's grants have changed since they were authorised.
    pub(super) fn authorised_read(
        &self,
        request: &PeerRequest,
    ) -> Result<Option<AuthorisedRead>, ServeError> {
        if !can_return_customer_data(request) {
            return Ok(None);
        }
        let Some(caller) = Caller::current().filter(|caller| !caller.has_second_user_approval) else {
            return Ok(None);
        };
        let Some(operation) = caller.lock_audit_details().operation else { return Ok(None) };
        let directory = self.directory();
        let access = &directory.access_control;
        let is_checked = access.are_grants_enforced() && is_checked_by_shard(operation, request);
        let Some(principal) = caller.principal.clone().filter(|_| is_checked) else { return Ok(None) };
        // The gateway's check holds for the current version only if the reader's grants are the same in both.
        if let Some(checked) = caller.logged_identity()
            && access.have_permissions_changed_since(&principal, checked.grants_version())
        {
            return Err(ServeError::Busy);
        }
        Ok(Some(AuthorisedRead { principal, operation, grants_version: access.grants_version() }))
    }

    /// Checks the current caller against a shard's latest grants before they change its customer records. This
    /// node's grants may advance meanwhile, so the gateway must authorise the caller again afterwards.
    pub async fn check_change_against_grants(
        &self,
        group: GroupId,
        operation: Operation,
        deadline: Instant,
    ) -> Result<(), ServeError> {
        let Some(caller) = Caller::current().filter(|caller| !caller.has_second_user_approval) else {
            return Ok(());
        };
        // The caller's own record names the first operation of the call, which may be another one.
        let reader = Caller::new(caller.principal.clone(), caller.auth_method, caller.remote_ip)
            .with_fail_fast(Caller::current_fails_fast());
        reader.record_operation(operation, String::new);
        let request = PeerRequest::Read(ShardQuery::BusinessDate);
        Arc::new(reader).run_in_scope(self.request_from_leader(group, &request, deadline)).await.map(drop)
    }

    /// Checks a read that this node's replica has just served, so its grants are at least as new as the data.
    pub(super) async fn check_read_against_grants(
        &self,
        group: GroupId,
        read: AuthorisedRead,
    ) -> Result<(), ServeError> {
        let Some(proposer) = self.proposer(group) else { return Ok(()) };
        proposer
            .group()
            .read_local(move |machine| read.recheck_against_grants(group.0, machine.books().grants()))
            .await?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(name: &str, grants_version: u32) -> AuthorisedRead {
        AuthorisedRead {
            principal: name.parse().unwrap(),
            operation: Operation::ReadAccounts,
            grants_version,
        }
    }

    #[test]
    fn shard_with_newer_grants_reauthorises_the_read() {
        let update = r#"{"version":7,"is_last":true,"is_closed":true,"changed":[
            {"who":"person/full","roles":[{"role":"reader"}]},
            {"who":"person/scoped","roles":[{"role":"reader","scope":{"ledgers":[156]}}]}]}"#;
        let mut grants = ShardGrants::default();
        grants.apply(1, serde_json::from_str(update).unwrap());
        assert!(matches!(
            read("revoked", 6).recheck_against_grants(1, &grants),
            Err(ServeError::Forbidden(_))
        ));
        assert!(matches!(
            read("scoped", 6).recheck_against_grants(1, &grants),
            Err(ServeError::Unavailable(_))
        ));
        assert!(read("full", 6).recheck_against_grants(1, &grants).is_ok());
        assert!(read("scoped", 7).recheck_against_grants(1, &grants).is_ok());
        assert!(read("just-granted", 8).recheck_against_grants(1, &grants).is_ok());
    }

    #[test]
    fn authorised_read_round_trips_through_peer_encoding() {
        let (reader, request) = (read("service/reports", 3), PeerRequest::Read(ShardQuery::BusinessDate));
        let Ok(PeerRequest::OnBehalfOf(context, inner)) =
            PeerRequest::decode(reader.attach_to_request(&request).encode())
        else {
            panic!("the request has no caller")
        };
        assert!(can_return_customer_data(&inner));
        assert_eq!(AuthorisedRead::parse(&context), Some(reader));
    }
}
