//! Copies consent withdrawals to all shards, because a decision on any shard can name the consent.
//!
//! The account's shard authorises and records a withdrawal first, so it takes effect there even while another shard is
//! down. The cluster then sends every shard a copy that names `CONSENT_COPY_ACCOUNT`. The change feed omits the copies.
//!
//! **Invariant.** A withdrawal succeeds only once every shard has it. A retry sends the copies again. A shard that is
//! being split rejects copies, so a new shard either inherits a withdrawal or is sent it. This is why the account's own
//! shard is sent a copy too, even if it is the only shard.

use super::{CallContext, Gateway};
use fen_api::wire;
use fen_base::error::ServeError;
use fen_book::agreement::command::{AgreementAction, AgreementOperation};
use fen_book::agreement::status::AgreementStatus as Status;
use fen_book::other_shards::CONSENT_COPY_ACCOUNT;
use fen_node::directory::Directory;
use fen_raft::GroupId;
use fen_shard::caller::Caller;
use fen_shard::command_subjects::is_consent_copy;
use std::collections::BTreeSet;
use std::sync::Arc;

fn withdrawn_consent(operation: &AgreementOperation) -> Option<u128> {
    if let AgreementAction::WithdrawConsent { consent } = operation.act { Some(consent) } else { None }
}

/// Rejects a client's withdrawal that would be taken for a copy.
pub(super) fn check_withdrawal_accounts(operations: &[AgreementOperation]) -> Result<(), ServeError> {
    if operations.iter().any(is_consent_copy) {
        let message = format!("{CONSENT_COPY_ACCOUNT} is not a valid account id");
        return Err(ServeError::invalid_field("account_id", message));
    }
    Ok(())
}

/// Splits a batch before each operation whose result depends on a withdrawal earlier in the same part.
pub(super) fn split_after_withdrawals(operations: &[AgreementOperation]) -> Vec<&[AgreementOperation]> {
    let (mut parts, mut start) = (Vec::new(), 0);
    let mut withdrawn: BTreeSet<u128> = BTreeSet::new();
    for (index, operation) in operations.iter().enumerate() {
        let depends_on_withdrawal = if let AgreementAction::Decide(decision) = &operation.act {
            decision.shared.iter().any(|shared| withdrawn.contains(&shared.consent))
        } else {
            withdrawn_consent(operation).is_some_and(|consent| withdrawn.contains(&consent))
        };
        if depends_on_withdrawal {
            parts.push(&operations[start..index]);
            start = index;
            withdrawn.clear();
        }
        withdrawn.extend(withdrawn_consent(operation));
    }
    parts.push(&operations[start..]);
    parts
}

impl Gateway {
    /// Sends every shard a copy of the withdrawals that their accounts' shards have accepted.
    pub(super) async fn copy_consent_withdrawals(
        &self,
        directory: &Directory,
        operations: &[AgreementOperation],
        results: &[wire::Result],
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let mut copies = Vec::new();
        for (operation, result) in operations.iter().zip(results) {
            if withdrawn_consent(operation).is_some()
                && [Status::Created, Status::Exists].iter().any(|status| status.name() == result.name)
            {
                let copy = AgreementOperation { account_id: CONSENT_COPY_ACCOUNT, ..operation.clone() };
                copies.extend(directory.shards.iter().map(|shard| (GroupId(shard.group), copy.clone())));
            }
        }
        if copies.is_empty() {
            return Ok(());
        }
        // Only the account's shard can check the caller's scope, and it has done so.
        Arc::new(Caller::cluster_internal().with_fail_fast(Caller::current_fails_fast()))
            .run_in_scope(self.submit_operations(copies, None, call))
            .await?;
        self.confirm_no_shard_added(directory, call).await
    }
}
