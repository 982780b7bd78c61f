//! Takings loans (repaid by a share of each sale) and loan security (guarantees, collateral and groups) at the
//! gateway: the checks that concern other shards, and the description of an operation for its approver.

use super::{CallContext, Gateway};
use fen_base::error::ServeError;
use fen_book::agreement::command::{AgreementAction, AgreementOperation};
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::microfinance::{MicrofinanceAction as Action, MicrofinanceStatus, SecurityMessage};
use fen_book::{AccountId, LoanNumber};
use fen_coordination::security_courier as courier;
use fen_node::directory::Directory;
use fen_shard::new_ids::{IdKind, OwningCustomer};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// How long a release or a valuation waits for other shards. It succeeds without them.
const BEST_EFFORT_DELIVERY_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns whether an operation can concern accounts on other shards than its own.
pub(super) fn may_involve_other_shards(operation: &AgreementOperation) -> bool {
    operation.act.as_microfinance().is_some_and(Action::may_involve_other_accounts)
}

fn is_safe_if_late(action: &Action) -> bool {
    matches!(
        action,
        Action::ReleaseGuarantee { .. } | Action::ReleaseCollateral { .. } | Action::PutCollateral { .. }
    )
}

/// Returns whether an operation fails unless a party of its loan receives its messages. An operation on one guarantee or pledge
/// does not depend on the loan's other parties.
fn must_reach_party(action: &Action, party: AccountId) -> bool {
    if let Action::AddGuarantee { guarantor: named, .. }
    | Action::CallGuarantee { guarantor: named, .. }
    | Action::PledgeCollateral { owner: named, .. } = action
    {
        return *named == party;
    }
    !is_safe_if_late(action)
}

fn loan_security_message_of(operation: &AgreementOperation) -> Option<&SecurityMessage> {
    operation.act.as_microfinance()?.message()
}

/// Rejects the operations that are internal to the cluster.
pub(super) fn reject_security_messages(operations: &[AgreementOperation]) -> Result<(), ServeError> {
    if operations.iter().any(|operation| loan_security_message_of(operation).is_some()) {
        return Err(ServeError::invalid_input("only the cluster itself can send security messages"));
    }
    Ok(())
}

impl Gateway {
    /// Checks an operation on the shards of its parties. Returns the first rejection; if there is none, submits
    /// their replies to the operation's shard.
    pub(super) async fn check_loan_security_parties(
        &self,
        operation: &AgreementOperation,
        call: &CallContext,
    ) -> Result<Option<MicrofinanceStatus>, ServeError> {
        let router = self.router();
        let inquiries =
            courier::preview_loan_security_replies(router, vec![operation.clone()], call.deadline).await?;
        let replies = courier::preview_loan_security_replies(router, inquiries, call.deadline).await?;
        let rejection = replies.iter().find_map(|reply| loan_security_message_of(reply)?.rejection());
        if rejection.is_none() {
            courier::submit(router, replies, call.deadline).await?;
        }
        Ok(rejection)
    }

    /// Delivers the messages that an operation caused, so that its client sees the effect on every party. After a
    /// failure, the shard's leader completes the delivery.
    pub(super) async fn deliver_messages_to_parties(
        &self,
        operation: &AgreementOperation,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        if operation.act.as_microfinance().is_some_and(is_safe_if_late) {
            let deadline = call.deadline.min(Instant::now() + BEST_EFFORT_DELIVERY_TIMEOUT);
            return self.deliver_outbox(operation, deadline).await.or(Ok(()));
        }
        self.deliver_outbox(operation, call.deadline).await
    }

    async fn deliver_outbox(
        &self,
        operation: &AgreementOperation,
        deadline: Instant,
    ) -> Result<(), ServeError> {
        let router = self.router();
        let loan_id = operation.act.as_microfinance().and_then(Action::loan_id).unwrap_or(LoanNumber::ZERO);
        let act =
            AgreementAction::Microfinance(Action::Message(Box::new(SecurityMessage::outbox_query(loan_id))));
        let outbox = AgreementOperation { act, ..operation.clone() };
        for _ in 0..courier::OUTBOX_DELIVERY_ROUNDS {
            let messages =
                courier::preview_loan_security_replies(router, vec![outbox.clone()], deadline).await?;
            let (required, others): (Vec<_>, Vec<_>) = messages.into_iter().partition(|message| {
                operation
                    .act
                    .as_microfinance()
                    .is_some_and(|action| must_reach_party(action, message.account_id))
            });
            let has_required = !required.is_empty();
            courier::deliver_loan_security_messages(router, required, deadline).await?;
            if courier::deliver_to_available_shards(router, others, deadline).await == 0 && !has_required {
                break;
            }
        }
        Ok(())
    }

    /// Returns, by index, the disbursements whose loan id is in use on another shard.
    pub(super) async fn duplicate_loan_id_rejections(
        &self,
        directory: &Directory,
        operations: &[AgreementOperation],
        call: &CallContext,
    ) -> Result<BTreeMap<usize, AgreementStatus>, ServeError> {
        let (mut rejections, mut new_loans) = (BTreeMap::new(), Vec::new());
        let shard_of = |account: AccountId| directory.shard_of_owner(OwningCustomer::from_account(account));
        for (index, operation) in operations.iter().enumerate().filter(|_| directory.shards.len() > 1) {
            let Some(action) = operation.act.as_microfinance() else { continue };
            let shard = shard_of(operation.account_id);
            new_loans.extend(action.new_loan_id().map(|id| (index, id, shard)));
        }
        if new_loans.is_empty() {
            return Ok(rejections);
        }
        let wanted = new_loans.iter().map(|(_, id, shard)| (id.get(), Some(*shard))).collect();
        let holders = self
            .locate_owning_shards(directory, IdKind::Loan, wanted, &call.with_leader_only_reads())
            .await?;
        for (index, id, shard) in new_loans {
            if holders.get(&id.get()).is_some_and(|holder| *holder != shard) {
                rejections.insert(index, AgreementStatus::Loan(LoanStatus::LoanExists));
            }
        }
        Ok(rejections)
    }
}
