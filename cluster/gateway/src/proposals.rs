//! Maker-checker proposals: listing them to authorised users, approving and executing them, and recording the
//! outcome.
//!
//! A user who may not see the customers in a proposal sees only that it exists. Each proposal states whether
//! the caller may approve or withdraw it, so that no action is offered that would be rejected. Its effects
//! are looked up for each reader.
//!
//! A proposal whose execution was interrupted keeps the status `released` until an approver approves it again. A denial
//! ends a proposal only if no part of it can have been executed, or if the proposal has expired.

use super::effects::AffectedObjects;
use super::{CallContext, Gateway, current_principal};
use fen_access::access::AccessCommand;
use fen_access::check::ApprovalRole;
use fen_access::proposal::{Proposal, ProposalState};
use fen_access::request::{AccessReply, ProposalEffect, ProposalView};
use fen_access::role::Permission;
use fen_access::{AccessChange, AccessControl, Operation, Principal};
use fen_api::ErrorCause;
use fen_api::request_id::RequestId;
use fen_base::error::ServeError;
use fen_json::effects::KnownState;
use fen_node::access::known_grants_version;
use fen_node::directory::command_content::{CommandContent, DecodedProposal, GatewayAuthorisationFacts};
use fen_node::directory::{Directory, DirectoryChange};
use fen_shard::caller::{Caller, CommandDailyLimitShare};
use fen_shard::kind;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The placeholder for content that the caller may not see.
const HIDDEN_CONTENT_PLACEHOLDER: &str = "concerns customers that your role cannot view";

/// A checker's request to approve a proposal.
struct Approval<'a> {
    approver: &'a Principal,
    /// The hash of what the approver reviewed.
    hash: &'a str,
    /// The time that the approval is logged with, in milliseconds.
    at: u64,
}

/// The outcome of an approved proposal.
struct ProposalOutcome {
    description: String,
    effect: Effect,
}

impl ProposalOutcome {
    fn unknown(rejection: &str) -> Self {
        let description = format!("{rejection}; an earlier attempt may have taken effect");
        Self { description, effect: Effect::Unknown }
    }
}

/// Whether any part of an approved proposal took effect.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Applied,
    NotApplied,
    /// The ledger rejected the retry of a command that has no ids, so another retry would not reveal the outcome, or
    /// the retry of an expired proposal was denied.
    Unknown,
}

/// Returns whether an error rejects a request as such, so that a retry would get the same error.
fn is_denial(error: &ServeError) -> bool {
    matches!(
        error,
        ServeError::InvalidRequest(_)
            | ServeError::Forbidden(_)
            | ServeError::NeedsApproval(_)
            | ServeError::AwaitingApproval { .. }
    )
}

/// Returns the request id under which an approval executes a proposal. All approvals share that of the first, so a setting
/// is applied at most once. A shard rejects the id once it has discarded the results of that time.
fn execution_request_id(proposal: &Proposal, now_ms: u64) -> RequestId {
    let approved_at_ms = match proposal.state {
        ProposalState::Approved { at, .. }
        | ProposalState::Executed { at, .. }
        | ProposalState::RejectedByLedger { at, .. } => at,
        ProposalState::Pending | ProposalState::Withdrawn { .. } => now_ms,
    };
    // The lower half of the nonce is left for the positions in a batch.
    RequestId { issued_at_ns: approved_at_ms.saturating_mul(1_000_000), nonce: proposal.id << 32 }
}

/// Summarises how often each status occurred, and whether any of them indicates success.
fn summarize_statuses(names: impl Iterator<Item = String>) -> ProposalOutcome {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    names.for_each(|name| *counts.entry(name).or_default() += 1);
    let has_taken_effect =
        counts.is_empty() || ["created", "exists", "set"].iter().any(|done| counts.contains_key(*done));
    let parts =
        counts.into_iter().map(|(name, count)| if count == 1 { name } else { format!("{count} x {name}") });
    let effect = if has_taken_effect { Effect::Applied } else { Effect::NotApplied };
    ProposalOutcome { description: parts.collect::<Vec<_>>().join(", "), effect }
}

/// Returns the effects of a proposal that changes grants.
fn grant_effects(directory: &Directory, proposal: &Proposal) -> Vec<ProposalEffect> {
    let order = serde_json::from_slice::<AccessCommand>(proposal.encoded_request.as_bytes());
    order.iter().map(|order| order.effect_on(&directory.access_control)).collect()
}

/// Returns a proposal as it is shown to a user who may not see its content.
fn redacted(proposal: &Proposal) -> Proposal {
    let (description, justification, encoded_request) =
        (HIDDEN_CONTENT_PLACEHOLDER.to_owned(), String::new(), String::new());
    let mut hidden = Proposal { description, justification, encoded_request, ..proposal.clone() };
    hidden.redact_rejection_reason();
    hidden
}

/// The user who is viewing proposals.
struct ProposalViewer<'a> {
    cluster_directory: &'a Directory,
    access: &'a AccessControl,
    principal: Option<&'a Principal>,
}

impl ProposalViewer<'_> {
    fn is_maker(&self, proposal: &Proposal) -> bool {
        let person = |principal| self.access.resolve_person_alias(principal);
        self.principal.is_some_and(|principal| person(principal) == person(&proposal.requester))
    }

    /// Returns whether the user may see the proposal's content.
    fn can_view(
        &self,
        proposal: &Proposal,
        subjects: Option<&AffectedObjects>,
        lookups: &KnownState,
    ) -> bool {
        let operation = Operation::from_name(&proposal.operation);
        let is_about_customers = operation.is_none_or(Operation::is_about_customers);
        if !self.access.are_grants_enforced() || !is_about_customers || self.is_maker(proposal) {
            return true;
        }
        let permissions = self.access.effective_permissions(self.principal);
        let Some(permissions) =
            permissions.filter(|permissions| permissions.has_permission(Permission::ReadCustomers))
        else {
            return false;
        };
        if permissions.is_unrestricted(Permission::ReadCustomers) {
            return true;
        }
        let Some(subjects) = subjects else { return false };
        let ledgers = permissions.permitted_ledgers(Permission::ReadCustomers);
        let has_ledger = |ledger: &u32| ledgers.as_ref().is_none_or(|ledgers| ledgers.contains(ledger));
        let has_nothing = subjects.ledgers.is_empty()
            && subjects.accounts.is_empty()
            && subjects.loans.is_empty()
            && subjects.reservations.is_empty();
        !has_nothing
            && subjects.reservations.iter().all(|reservation| lookups.reservations.contains_key(reservation))
            && subjects.ledgers.iter().all(has_ledger)
            && subjects.accounts.iter().all(|account| lookups.accounts.contains_key(account))
            && subjects
                .loans
                .iter()
                .all(|loan| lookups.loans.contains_key(loan) || subjects.products.len() == 1)
    }

    /// Returns whether the user may approve the proposal.
    fn may_approve(&self, proposal: &Proposal, content: Option<&CommandContent<'_>>) -> bool {
        if self.is_maker(proposal) {
            return false;
        }
        let (Some(principal), true) = (self.principal, self.access.are_grants_enforced()) else {
            return !self.access.are_grants_enforced();
        };
        let facts = GatewayAuthorisationFacts::from_directory(self.cluster_directory);
        let is_authorized = content.is_none_or(|content| {
            content.authorise(&facts.authoriser_for(Some(principal), ApprovalRole::Checker)).is_ok()
        });
        self.access.check_may_decide_proposal(proposal, principal).is_ok() && is_authorized
    }

    fn may_withdraw(&self, proposal: &Proposal, content: Option<&CommandContent<'_>>) -> bool {
        self.principal.is_some_and(|principal| *principal == proposal.requester)
            || self.may_approve(proposal, content)
    }

    fn build_proposal_view(
        &self,
        proposal: &Proposal,
        decoded: Option<&DecodedProposal>,
        lookups: &KnownState,
        now: u64,
        effects: impl FnOnce() -> Vec<ProposalEffect>,
    ) -> ProposalView {
        let encoded_request = decoded.and_then(DecodedProposal::command_content);
        let subjects = encoded_request.as_ref().map(AffectedObjects::from_command);
        if !self.can_view(proposal, subjects.as_ref(), lookups) {
            return ProposalView {
                proposal: redacted(proposal),
                effects: Vec::new(),
                may_approve: false,
                may_withdraw: false,
                are_details_hidden: true,
            };
        }
        let is_pending = proposal.status_at(now) == "waiting";
        let is_unfinished = matches!(proposal.state, ProposalState::Approved { .. });
        ProposalView {
            proposal: proposal.clone(),
            effects: if is_pending { effects() } else { Vec::new() },
            may_approve: (is_pending || is_unfinished)
                && self.may_approve(proposal, encoded_request.as_ref()),
            may_withdraw: is_pending && self.may_withdraw(proposal, encoded_request.as_ref()),
            are_details_hidden: false,
        }
    }
}

impl Gateway {
    /// Returns all proposals, redacted for the caller.
    pub(super) async fn list_proposals(&self, call: &CallContext) -> Result<AccessReply, ServeError> {
        self.authorize_current_caller(Operation::ReadProposals)?;
        let directory = self.latest_directory(call).await?;
        let principal = current_principal();
        let reader = ProposalViewer {
            cluster_directory: &directory,
            access: &directory.access_control,
            principal: principal.as_ref(),
        };
        let decoded: Vec<(&Proposal, Option<DecodedProposal>)> = directory
            .access_control
            .proposals()
            .iter()
            .map(|proposal| (proposal, DecodedProposal::decode(&proposal.encoded_request).ok()))
            .collect();
        let permissions = reader.access.effective_permissions(reader.principal);
        let is_scoped = reader.access.are_grants_enforced()
            && permissions.is_some_and(|permissions| !permissions.is_unrestricted(Permission::ReadCustomers));
        let can_read = !reader.access.are_grants_enforced()
            || permissions.is_some_and(|permissions| permissions.has_permission(Permission::ReadCustomers));
        let now = self.now_ms();
        // The subjects of finished proposals need to be looked up only for callers with a limited customer
        // scope.
        let needs_lookup =
            |proposal: &Proposal| can_read && (is_scoped || proposal.status_at(now) == "waiting");
        let subjects = decoded.iter().filter(|(proposal, _)| needs_lookup(proposal));
        let subjects: Vec<AffectedObjects> = subjects
            .filter_map(|(_, decoded)| {
                Some(AffectedObjects::from_command(&decoded.as_ref()?.command_content()?))
            })
            .collect();
        let lookups = self.look_up_affected_objects(&subjects, call).await;
        let views = decoded.iter().map(|(proposal, decoded)| {
            let effects = || match decoded.as_ref().and_then(DecodedProposal::command_content) {
                Some(content) => self.proposal_effects(&content, &lookups),
                None => grant_effects(&directory, proposal),
            };
            reader.build_proposal_view(proposal, decoded.as_ref(), &lookups, now, effects)
        });
        Ok(AccessReply::Proposals(views.collect()))
    }

    /// Checks that the caller may withdraw a proposal: they must be its maker or be able to approve it.
    pub(super) async fn check_may_withdraw(
        &self,
        id: u64,
        principal: &Principal,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let directory = self.latest_directory(call).await?;
        let Some(proposal) = directory.access_control.proposals().get(id) else { return Ok(()) };
        if !directory.access_control.are_grants_enforced() || proposal.requester == *principal {
            return Ok(());
        }
        let decoded = DecodedProposal::decode(&proposal.encoded_request).ok();
        let Some(content) = decoded.as_ref().and_then(DecodedProposal::command_content) else {
            return Ok(());
        };
        self.check_may_decide(&directory, &content, principal, call).await
    }

    /// Checks a checker's role, scope and limits against a command, without today's totals.
    async fn check_may_decide(
        &self,
        directory: &Directory,
        content: &CommandContent<'_>,
        principal: &Principal,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let mut facts = GatewayAuthorisationFacts::from_directory(directory);
        self.look_up_bank_accounts(content, principal, &mut facts, call).await?;
        let permissions = directory.access_control.permission_table().get(principal);
        let permission = content.access_operation().permission();
        if permissions
            .is_some_and(|held| held.has_permission(permission) && !held.is_unrestricted(permission))
        {
            Box::pin(self.look_up_authorisation_facts(content, &mut facts, call)).await?;
        }
        content
            .authorise(&facts.authoriser_for(Some(principal), ApprovalRole::Checker))
            .map_err(ServeError::denied)
    }

    /// Approves a proposal as the checker and executes it immediately. A retry executes it again, which is
    /// idempotent because commands carry ids, or get one from [`execution_request_id`].
    pub(super) async fn approve_proposal(
        &self,
        id: u64,
        hash: String,
        approver: Principal,
        call: &CallContext,
    ) -> Result<AccessReply, ServeError> {
        let directory = self.latest_directory(call).await?;
        let not_found = || {
            ServeError::invalid(
                ErrorCause::UnknownProposal { proposal: id },
                format!("proposal {id} does not exist"),
            )
        };
        let proposal = directory.access_control.proposals().get(id).cloned().ok_or_else(not_found)?;
        if let Some(caller) = Caller::current() {
            caller.set_subject(format!("proposal {id}: {}", proposal.description));
        }
        let (at, is_grant_change) = (self.now_ms(), proposal.operation == Operation::Grant.name());
        let decoded = if is_grant_change {
            None
        } else {
            Some(DecodedProposal::decode(&proposal.encoded_request).map_err(ServeError::invalid_input)?)
        };
        let allowed = match decoded.as_ref().and_then(DecodedProposal::command_content) {
            Some(content) if directory.access_control.are_grants_enforced() => {
                let approval = Approval { approver: &approver, hash: &hash, at };
                Box::pin(self.authorise_approval(&directory, &proposal, &content, approval, call)).await?
            }
            Some(_) | None => None,
        };
        // A shard relies on this version to decide whether the approver's daily limit was reserved.
        let grants_version = known_grants_version(&directory);
        if let Err(error) = self
            .change_access(AccessChange::ApproveProposal { id, hash, by: approver.clone(), at }, call)
            .await
        {
            self.release_daily_allowance(allowed, call).await;
            return Err(error);
        }
        let directory = self.latest_directory(call).await?;
        if directory.access_control.proposals().is_done(id) {
            self.release_daily_allowance(allowed, call).await;
            self.wait_for_grants_on_all_shards(call).await?;
            return Ok(AccessReply::Done {
                text: format!("proposal {id} was already approved and executed"),
            });
        }
        tracing::info!(proposal = id, operation = proposal.operation, made_by = %proposal.requester, released_by = %approver, "proposal approved");
        let Some(decoded) = decoded else {
            let order = serde_json::from_slice(proposal.encoded_request.as_bytes())
                .map_err(ServeError::invalid_input)?;
            let change = AccessChange::GrantOrRevokeRole {
                command: order,
                by: Some(proposal.requester.clone()),
                at,
                proposal: Some(id),
            };
            self.change_access(change, call).await?;
            self.wait_for_grants_on_all_shards(call).await?;
            self.node_context.access_control.audit_approval(&proposal, &approver, "done", "answered");
            return Ok(AccessReply::Done { text: format!("proposal {id} approved: done") });
        };
        let maker = Arc::new(Caller::from_approved_proposal(&proposal.requester, &approver, grants_version));
        maker.set_allowance(allowed);
        maker.set_relies_on_single_shard(Caller::take_current_reliance_on_single_shard());
        maker.inherit_assumed_slot_counts();
        // The directory keeps the first approval, which may be a concurrent one.
        let own_approval = ProposalState::Approved { by: approver.clone(), at };
        let current = directory.access_control.proposals().get(id).unwrap_or(&proposal);
        let is_repeat = proposal.state != ProposalState::Pending || current.state != own_approval;
        let is_expired = at >= proposal.expires_at_ms;
        let execution = Box::pin(self.execute_as_maker(maker, decoded, is_repeat, call));
        let outcome = match execution_request_id(current, at).run_in_scope(execution).await {
            Err(error) if error.needs_new_request_id() => {
                ProposalOutcome::unknown("the result of the first approval is no longer stored")
            }
            // The denial may be permanent, and an approved proposal cannot be withdrawn.
            Err(error) if is_repeat && is_expired && is_denial(&error) => {
                ProposalOutcome::unknown(&error.to_string())
            }
            result => result?,
        };
        self.record_proposal_outcome(&proposal, &approver, outcome, call).await
    }

    /// Executes an approved proposal on behalf of its maker. `is_repeat` states whether an earlier approval may have
    /// executed it. After an error, the proposal stays approved.
    async fn execute_as_maker(
        &self,
        maker: Arc<Caller>,
        decoded: DecodedProposal,
        is_repeat: bool,
        call: &CallContext,
    ) -> Result<ProposalOutcome, ServeError> {
        let is_idempotent = decoded.command_content().is_some_and(|content| content.is_idempotent());
        let result = Box::pin(maker.clone().run_in_scope(self.execute_approved(decoded, call))).await;
        let may_have_executed = is_repeat || maker.may_have_executed();
        match result {
            Err(error) if is_denial(&error) && !may_have_executed => {
                Ok(ProposalOutcome { description: error.to_string(), effect: Effect::NotApplied })
            }
            Ok(outcome) if outcome.effect == Effect::NotApplied => {
                // Without ids, the ledger may reject a command precisely because an earlier attempt applied it.
                let is_uncertain = !is_idempotent && (is_repeat || maker.was_retried());
                Ok(if is_uncertain { ProposalOutcome::unknown(&outcome.description) } else { outcome })
            }
            result => {
                if may_have_executed || result.is_ok() {
                    Caller::record_current_execution();
                }
                result
            }
        }
    }

    /// Records the outcome of a proposal in the directory and the audit stream, and returns the approver's reply.
    async fn record_proposal_outcome(
        &self,
        proposal: &Proposal,
        approver: &Principal,
        ProposalOutcome { description, effect }: ProposalOutcome,
        call: &CallContext,
    ) -> Result<AccessReply, ServeError> {
        let (id, is_applied) = (proposal.id, effect == Effect::Applied);
        let rejected = (!is_applied).then(|| description.clone());
        self.change_access(AccessChange::MarkProposalExecuted { id, rejection_reason: rejected }, call)
            .await?;
        let audit_outcome = if is_applied { "answered" } else { "refused" };
        self.node_context.access_control.audit_approval(proposal, approver, &description, audit_outcome);
        let message = match effect {
            Effect::Applied => {
                return Ok(AccessReply::Done { text: format!("proposal {id} approved: {description}") });
            }
            Effect::NotApplied => {
                format!(
                    "proposal {id} was approved but had no effect, because the ledger rejected it: {description}"
                )
            }
            Effect::Unknown => {
                format!("proposal {id} was approved, but the ledger rejected its retry: {description}")
            }
        };
        Err(ServeError::invalid(ErrorCause::ProposalRejected { proposal: id }, message))
    }

    /// Authorises the approver of a proposal. Returns any reserved allowance.
    async fn authorise_approval(
        &self,
        directory: &Directory,
        proposal: &Proposal,
        content: &CommandContent<'_>,
        Approval { approver, hash, at }: Approval<'_>,
        call: &CallContext,
    ) -> Result<Option<CommandDailyLimitShare>, ServeError> {
        // Such a proposal is not executed again, and today's totals may already include it.
        if !proposal.is_open_at(at) {
            return self.check_may_decide(directory, content, approver, call).await.map(|()| None);
        }
        if hash == redacted(proposal).approval_hash() {
            self.check_may_decide(directory, content, approver, call).await?;
            // The two cases are not distinguished, because that would reveal which accounts exist.
            let message = format!(
                "proposal {} refers to an account or loan that does not exist or that your role cannot view: \
                 a user who can view it must approve it, or its requester can withdraw it",
                proposal.id
            );
            return Err(ServeError::forbidden(ErrorCause::AccessRule, message));
        }
        let (decision, allowed) =
            self.authorise_daily_limit(directory, content, approver, ApprovalRole::Checker, call).await?;
        decision.map_err(ServeError::denied)?;
        Ok(allowed)
    }

    /// Executes an approved proposal and returns its outcome.
    async fn execute_approved(
        &self,
        decoded: DecodedProposal,
        call: &CallContext,
    ) -> Result<ProposalOutcome, ServeError> {
        let summarize = |results: Vec<fen_api::wire::Result>| {
            summarize_statuses(results.into_iter().map(|result| result.name))
        };
        Ok(match decoded {
            DecodedProposal::DirectoryChange(change) => {
                self.check_involved_nodes_reachable(&change, call).await?;
                let change: DirectoryChange =
                    Box::pin(self.node_context.fit_to_disk_space(&change, call.deadline)).await?;
                self.node_context.commit_directory_change(&change, call.deadline).await?;
                ProposalOutcome { description: "in progress".to_owned(), effect: Effect::Applied }
            }
            DecodedProposal::Agreements(command) => {
                summarize(self.execute_agreement_command(&command.encode(), call).await?)
            }
            DecodedProposal::Loans(command) => {
                summarize(self.execute_loan_command(&command.encode(), call).await?.results)
            }
            DecodedProposal::PackedRecords(kind::OPEN_ACCOUNTS, records) => {
                let openings = self.submit_account_openings(records, call).await?.openings;
                summarize_statuses(openings.into_iter().map(|opening| opening.name))
            }
            DecodedProposal::PackedRecords(kind::SET_LIMITS, records) => {
                summarize(self.submit_limit_changes(records, call).await?.results)
            }
            DecodedProposal::PackedRecords(kind::END_CHAINS, records) => {
                let results = self.submit_chain_ends(records, call).await?.results;
                summarize_statuses(results.into_iter().map(|result| result.name))
            }
            DecodedProposal::PackedRecords(kind::CREATE_TRANSFERS_WITH_BALANCES, records) => {
                let receipts = self.submit_with_receipts(records, call).await?.receipts;
                summarize_statuses(receipts.into_iter().map(|receipt| receipt.name))
            }
            DecodedProposal::PackedRecords(kind::CREATE_ACCOUNTS, records) => {
                let outcomes = self.submit_accounts(records, call).await?;
                summarize_statuses(outcomes.iter().map(|outcome| outcome.status.to_string()))
            }
            DecodedProposal::PackedRecords(_transfers, records) => {
                let outcomes = self.submit_transfers(records, call).await?;
                summarize_statuses(outcomes.iter().map(|outcome| outcome.status.to_string()))
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn approvals_share_a_request_id() {
        const HOUR_MS: u64 = 3_600_000;
        let by: Principal = "chief".parse().unwrap();
        let mut proposal = Proposal::new(Operation::SetLimits, String::new(), String::new(), by.clone(), 0);
        proposal.state = ProposalState::Approved { by, at: HOUR_MS };
        let first = execution_request_id(&proposal, HOUR_MS);
        assert_eq!(execution_request_id(&proposal, 72 * HOUR_MS), first);
        assert_ne!(execution_request_id(&Proposal { id: 1, ..proposal }, HOUR_MS), first);
    }
}
