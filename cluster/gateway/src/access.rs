//! Authorises client requests against the cluster directory's grants, and stores those that need
//! maker-checker approval. `proposals` executes them once they are approved.
//!
//! See [`admission`](super::admission) for authentication, and `docs/access.md` for the rules.

mod bank_accounts;
mod requests;

use super::event_outcomes::EventOutcomes;
use super::{CallContext, Gateway};
use fen_access::access::AccessCommand;
use fen_access::check::{ApprovalRole, EffectivePermissions};
use fen_access::proposal::{Proposal, pending_message};
use fen_access::{AccessChange, AccessDenial, Operation, Principal};
use fen_api::ErrorCause;
use fen_api::request_id::RequestId;
use fen_base::clock::ProposalClock as _;
use fen_base::error::{ErrorDetail, ServeError};
use fen_book::payment_files::BatchOperation;
use fen_node::access::known_grants_version;
use fen_node::directory::command_content::{CommandContent, GatewayAuthorisationFacts};
use fen_node::directory::{Directory, DirectoryChange};
use fen_shard::caller::Caller;
use fen_shard::command_subjects::{is_standing_instruction_file, payment_file_operation};
use fen_terms::shown::{currency, unsigned_money};
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// Why a merged batch is rejected.
const MERGED_BATCH_REJECTION: &str =
    "a merged batch cannot wait for approval or count towards a daily limit: send each call separately";

/// Whether a client may merge this caller's calls. A daily limit is charged per request, so a call that is
/// sent first in a merged batch and then alone would be charged twice.
pub(super) fn may_merge_calls(directory: &Directory, caller: &Caller) -> bool {
    let permissions = directory.access_control.effective_permissions(caller.principal.as_ref());
    !permissions.is_some_and(EffectivePermissions::has_daily_limit)
}

/// Turns a denial into the caller's error, and records it for the audit log.
pub(super) fn enforce_access_decision(
    caller: &Caller,
    decision: Result<(), AccessDenial>,
) -> Result<(), ServeError> {
    let Err(rejection) = decision else { return Ok(()) };
    let detail = ErrorDetail::from(&rejection);
    caller.record_rejection(detail.message.clone());
    let needs_approval = matches!(rejection, AccessDenial::NeedsApproval { .. });
    Err(if needs_approval { ServeError::NeedsApproval(detail) } else { ServeError::Forbidden(detail) })
}

impl Gateway {
    /// Runs `work` on behalf of a principal, as if a certificate had authenticated them. For in-process
    /// callers.
    pub async fn run_as_principal<T>(&self, principal: &Principal, work: impl Future<Output = T>) -> T {
        Arc::new(Caller::in_process(principal, known_grants_version(&self.directory())))
            .run_in_scope(work)
            .await
    }

    /// Authorises an operation whose permission does not depend on the request's content.
    pub(crate) fn authorize_operation(
        &self,
        caller: &Caller,
        operation: Operation,
    ) -> Result<(), ServeError> {
        caller.record_operation(operation, String::new);
        let directory = self.directory();
        if !directory.access_control.are_grants_enforced() || caller.has_second_user_approval {
            return Ok(());
        }
        let decision = directory.access_control.authorize(caller.principal.as_ref(), operation).and_then(
            |permissions| match &caller.principal {
                Some(principal)
                    if operation == Operation::BackUp
                        && !permissions.is_unrestricted(operation.permission()) =>
                {
                    let subject = "all ledgers and products, which a backup contains".to_owned();
                    Err(AccessDenial::OutOfScope { principal: principal.clone(), operation, subject })
                }
                Some(_) | None => Ok(()),
            },
        );
        caller.record_authorisation(directory.access_control.grants_version(), None);
        enforce_access_decision(caller, decision)
    }

    /// Authorises an operation for the current task's caller, if the request came from outside.
    pub(super) fn authorize_current_caller(&self, operation: Operation) -> Result<(), ServeError> {
        Caller::current().map_or(Ok(()), |caller| self.authorize_operation(&caller, operation))
    }

    /// Authorises the current task's caller again, because this node may have received newer grants while it waited
    /// for a shard or the directory. A shard accepts a caller whose node has caught up.
    pub(super) fn reauthorize_current_caller(&self, operation: Operation) -> Result<(), ServeError> {
        if self.directory().access_control.are_grants_enforced() {
            self.authorize_current_caller(operation)
        } else {
            Ok(())
        }
    }

    /// Authorises everything in a command. A command that needs maker-checker approval is stored as a
    /// proposal.
    pub(super) fn authorise_command<'a>(
        &'a self,
        content: CommandContent<'a>,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<(), ServeError>> {
        Box::pin(async move {
            let Some(caller) = Caller::current() else { return Ok(()) };
            let operation = content.access_operation();
            let directory = self.directory();
            if !directory.access_control.are_grants_enforced() || caller.has_second_user_approval {
                caller.record_operation(operation, String::new);
                return Ok(());
            }
            if caller.is_merged_batch && !may_merge_calls(&directory, &caller) {
                return Err(ServeError::forbidden(ErrorCause::AccessRule, MERGED_BATCH_REJECTION));
            }
            // Transfers by programs are only recorded in the ledger; those by people are also described in the
            // audit stream.
            let is_program = caller
                .principal
                .as_ref()
                .is_some_and(|principal| directory.access_control.is_program(principal));
            let is_described = operation != Operation::CreateTransfers || !is_program;
            let description = if is_described && caller.lock_audit_details().operation.is_none() {
                self.describe_command(&content, call).await
            } else {
                String::new()
            };
            caller.record_operation(operation, || description);
            let revealed = if operation == Operation::CreateAccounts {
                Box::pin(self.check_customer_data_exposure(&content, call)).await?
            } else {
                None
            };
            let decision = match (&caller.principal, revealed) {
                (Some(principal), None) => {
                    let check = Box::pin(self.authorise_daily_limit(
                        &directory,
                        &content,
                        principal,
                        ApprovalRole::Maker,
                        call,
                    ));
                    let (decision, allowed) = check.await?;
                    caller.set_allowance(allowed);
                    decision
                }
                (principal, revealed) => content
                    .authorise(
                        &GatewayAuthorisationFacts::from_directory(&directory)
                            .authoriser_for(principal.as_ref(), ApprovalRole::Maker),
                    )
                    .and(revealed.map_or(Ok(()), Err)),
            };
            let grants = directory.access_control.grants_version();
            if let Err(rejection @ AccessDenial::NeedsApproval { .. }) = &decision {
                return self.authorise_by_approval(&caller, &content, &rejection.into(), call).await;
            }
            caller.record_authorisation(grants, None);
            enforce_access_decision(&caller, decision)
        })
    }

    /// Authorises and executes a command. Facts that only the ledger knows, such as a loan's owner or the
    /// caller's total for today, may still require approval. The command is then stored as a proposal too.
    pub(super) async fn authorize_and_run<T: EventOutcomes, W: Future<Output = Result<T, ServeError>>>(
        &self,
        content: CommandContent<'_>,
        call: &CallContext,
        work: impl Fn() -> W,
    ) -> Result<T, ServeError> {
        self.authorise_command(content, call).await?;
        self.run_authorised(content, call, work).await
    }

    /// The second half of [`Self::authorize_and_run`], for a command that [`Self::authorise_command`] has permitted.
    pub(super) async fn run_authorised<T: EventOutcomes, W: Future<Output = Result<T, ServeError>>>(
        &self,
        content: CommandContent<'_>,
        call: &CallContext,
        work: impl Fn() -> W,
    ) -> Result<T, ServeError> {
        let result = Box::pin(work()).await;
        self.settle_daily_allowance(&result, call).await;
        let Some(caller) = Caller::current().filter(|caller| !caller.has_second_user_approval) else {
            return result;
        };
        match result {
            Err(ServeError::NeedsApproval(message)) => {
                self.authorise_by_approval(&caller, &content, &message, call).await?;
                let result = Box::pin(work()).await;
                self.settle_daily_allowance(&result, call).await;
                result
            }
            result => result,
        }
    }

    /// Stores a command as a proposal or, if it was approved recently, authorises it against the approver's limits.
    /// Events that the ledger rejected the first time may be applied by the retry.
    fn authorise_by_approval<'a>(
        &'a self,
        caller: &'a Caller,
        content: &'a CommandContent<'a>,
        reason: &'a ErrorDetail,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<(), ServeError>> {
        Box::pin(async move {
            let approver = self.require_approval(content, reason, call).await?;
            let directory = self.directory();
            let (decision, allowed) = self
                .authorise_daily_limit(&directory, content, &approver, ApprovalRole::Checker, call)
                .await?;
            caller.set_allowance(allowed);
            caller.record_authorisation(directory.access_control.grants_version(), Some(&approver));
            enforce_access_decision(caller, decision)
        })
    }

    /// Stores a command for maker-checker approval and returns an error with the proposal's id. If the same
    /// command was approved recently, returns the approver instead: the ledger has the ids of the applied events,
    /// so the retry gets their original results.
    async fn require_approval(
        &self,
        content: &CommandContent<'_>,
        reason: &ErrorDetail,
        call: &CallContext,
    ) -> Result<Principal, ServeError> {
        let caller = Caller::current();
        // A merged batch cannot become a proposal: none of its callers would receive the proposal's id, and
        // approving it would post the transfers of all of them.
        if caller.as_ref().is_some_and(|caller| caller.is_merged_batch) {
            return Err(ServeError::forbidden(ErrorCause::AccessRule, MERGED_BATCH_REJECTION));
        }
        let principal = caller
            .as_ref()
            .and_then(|caller| caller.principal.clone())
            .ok_or_else(|| ServeError::Forbidden(reason.clone()))?;
        let directory = self.directory();
        if let Some(permissions) = directory.access_control.permission_table().get(&principal)
            && let Some(scope) = self.find_out_of_scope_object(content, permissions, call).await?
        {
            return Err(ServeError::denied(AccessDenial::OutOfScope {
                principal,
                operation: content.access_operation(),
                subject: scope,
            }));
        }
        let stored = serde_json::to_string(&content.proposed_command())
            .map_err(|error| ServeError::forbidden(ErrorCause::Internal, error))?;
        let text = Box::pin(self.describe_proposal(content, call)).await;
        let proposal = Proposal::new(content.access_operation(), text, stored, principal, self.now_ms());
        let directory = self.directory();
        let approver = directory
            .access_control
            .proposals()
            .approver_of_duplicate(&proposal)
            .filter(|_| content.is_idempotent());
        if let Some(approver) = approver {
            return Ok(approver.clone());
        }
        self.propose_for_approval(caller.as_deref(), &reason.message, proposal, call).await?;
        Err(ServeError::Forbidden(reason.clone()))
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.router().clocks().now() / 1_000_000
    }

    pub(super) async fn change_access(
        &self,
        change: AccessChange,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        if !is_submitted_through_relay(&change) {
            // A relay would deliver the change, but this node could neither confirm nor enforce it.
            self.router().check_directory_link()?;
        }
        let change = DirectoryChange::for_access_change(change, RequestId::current());
        let result = self.router().submit_directory_change(&change, call.deadline).await;
        if result.as_ref().is_err_and(ServeError::needs_new_request_id) {
            // An earlier copy may have been applied. Unless the response reports that, the client adds its own advice to retry.
            Caller::record_current_execution();
        }
        result?;
        // Refresh, so that the next call to this node is authorised against the change.
        self.latest_directory(call).await.map(|_| ())
    }

    /// Requires a retry if the grants have changed since the caller was authorised. Used for commands that
    /// neither a shard nor the directory authorises again in full. Needs the directory's quorum if grants are enforced.
    pub(super) async fn check_grants_unchanged(&self, call: &CallContext) -> Result<(), ServeError> {
        let router = self.router();
        let recorded = Caller::current().and_then(|caller| caller.logged_identity());
        let Some(recorded) = recorded.filter(|_| self.directory().access_control.are_grants_enforced())
        else {
            return Ok(());
        };
        let current = router.read_latest_directory(call.deadline).await?.access_control.grants_version();
        if current > recorded.grants_version() { Err(ServeError::Busy) } else { Ok(()) }
    }

    /// Waits until every shard enforces the current grants, so that a revoked role is revoked everywhere.
    pub(super) async fn wait_for_grants_on_all_shards(&self, call: &CallContext) -> Result<(), ServeError> {
        let directory = self.latest_directory(call).await?;
        let version = directory.access_control.grants_version();
        let is_propagated =
            |directory: &Directory| directory.shards.iter().all(|shard| shard.grants_version >= version);
        if self.router().wait_for_directory(is_propagated, call.deadline).await {
            return Ok(());
        }
        Err(ServeError::incomplete(
            "the change is stored, but not every shard has received it yet: retry; `fen cluster \
             status` shows what is missing",
        ))
    }

    /// Stores a proposal for approval. The returned rejection explains how to proceed.
    async fn propose_for_approval(
        &self,
        caller: Option<&Caller>,
        reason: &str,
        mut proposal: Proposal,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        proposal.justification = caller.map_or_else(String::new, |caller| caller.reason_for_approver.clone());
        // The cluster directory checks this too, but a large request would not fit in its log.
        proposal.check_size().map_err(|error| {
            ServeError::limit_exceeded(fen_access::proposal::PROPOSAL_CONTENT_BYTES_MAX, error)
        })?;
        self.change_access(AccessChange::Propose(proposal.clone()), call).await?;
        let directory = self.latest_directory(call).await?;
        let id = directory
            .access_control
            .proposals()
            .find_pending_duplicate(&proposal)
            .map(|proposal| proposal.id);
        let id =
            id.ok_or_else(|| ServeError::concurrent_change("the proposal was decided in the meantime"))?;
        let message = pending_message(reason, id);
        if let Some(caller) = caller {
            caller.record_rejection(message.clone());
        }
        Err(ServeError::AwaitingApproval { proposal_id: id, message })
    }

    /// Authorises a command to the payment file registry, and checks that the user name in it is the
    /// caller's.
    pub(super) fn authorize_batch_command(
        &self,
        mut command: BatchOperation,
    ) -> Result<BatchOperation, ServeError> {
        Self::set_audit_subject(|| describe_batch_command(&command));
        self.authorize_current_caller(payment_file_operation(&command))?;
        let directory = self.directory();
        let Some(caller) = Caller::current().filter(|_| directory.access_control.are_grants_enforced())
        else {
            return Ok(command);
        };
        let Some(principal) = &caller.principal else { return Ok(command) };
        let actor_name = match &mut command {
            // The standing instructions were authorised when they were created.
            BatchOperation::Enter(file) if is_standing_instruction_file(file) => return Ok(command),
            BatchOperation::Enter(file) => &mut file.submitted_by,
            BatchOperation::Release { by, .. }
            | BatchOperation::Cancel { by, .. }
            | BatchOperation::Withdraw { by, .. } => by,
            BatchOperation::Instruct(instruction) => &mut instruction.given_by,
            BatchOperation::Report { .. } | BatchOperation::Decide { .. } | BatchOperation::Begin { .. } => {
                return Ok(command);
            }
        };
        let person = directory.access_control.resolve_person_alias(principal);
        let is_own_name =
            actor_name.is_empty() || principal.matches_name(actor_name) || person.matches_name(actor_name);
        // An administrator may be both the maker and the checker. The audit log has the real name.
        if !is_own_name && directory.access_control.permission_table().acts_alone(Some(principal)) {
            return Ok(command);
        }
        if !is_own_name {
            let message =
                format!("by '{actor_name}': the caller is {principal} and cannot act under another name");
            caller.record_rejection(message.clone());
            return Err(ServeError::forbidden(ErrorCause::AccessRule, message));
        }
        // The registry compares names, so a person must have the same name whichever certificate they use.
        *actor_name = person.short_name();
        Ok(command)
    }
}

/// Describes a payment file registry command for the audit stream.
fn describe_batch_command(command: &BatchOperation) -> String {
    match command {
        BatchOperation::Enter(file) => {
            let sum = format!(
                "{} {}",
                unsigned_money(file.ledger.get(), file.sum.get()),
                currency(file.ledger.get())
            );
            let sum = if file.ledger.is_zero() { "several currencies".to_owned() } else { sum };
            format!("payment file '{}' ({:x}), {} items, {sum}", file.message_id, file.key, file.items)
        }
        BatchOperation::Release { key, .. }
        | BatchOperation::Cancel { key, .. }
        | BatchOperation::Report { key, .. }
        | BatchOperation::Decide { key, .. } => format!("payment file {key:x}"),
        BatchOperation::Instruct(instruction) => format!(
            "standing instruction '{}', account {} to account {}",
            instruction.name, instruction.debit_account_id, instruction.credit_account_id
        ),
        BatchOperation::Withdraw { name, .. } => format!("standing instruction '{name}'"),
        BatchOperation::Begin { day } => format!("standing instructions of day {}", day.get()),
    }
}

/// Returns whether a node that is cut off from the directory's leader submits a change although it cannot confirm it. A
/// revocation must take effect even if the operator reaches no other node. An executed proposal must not stay approved.
const fn is_submitted_through_relay(change: &AccessChange) -> bool {
    match change {
        AccessChange::RevokeCertificates { .. }
        | AccessChange::WithdrawProposal { .. }
        | AccessChange::MarkProposalExecuted { .. } => true,
        AccessChange::GrantOrRevokeRole { command, .. } => matches!(command, AccessCommand::Revoke { .. }),
        AccessChange::AppointAdministrator { .. }
        | AccessChange::EnforceGrants { .. }
        | AccessChange::Propose(_)
        | AccessChange::SetProposalReason { .. }
        | AccessChange::ApproveProposal { .. } => false,
    }
}
