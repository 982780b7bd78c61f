//! Authorises client requests against the cluster directory's grants, and stores those that need
//! maker-checker approval. `proposals` executes them once they are approved.
//!
//! See [`admission`](super::admission) for authentication, and `docs/access.md` for the rules.

use super::event_outcomes::EventOutcomes;
use super::{Call, Gateway, status};
use crate::clock::ProposalClock as _;
use crate::command_subjects::{file_operation, is_standing};
use crate::directory::command_content::{CommandContent, GatewayFacts};
use crate::directory::{Directory, DirectoryChange, LEAVING_SINCE};
use crate::error::ServeError;
use crate::node::access::{forbidden, known_grants};
use crate::shard::books::grants::AUTHORIZATION_SINCE as GRANTS_SINCE;
use crate::shard::caller::Caller;
use fen_access::access::AccessCommand;
use fen_access::audit::{AuditEntry, AuditQuery};
use fen_access::check::{ApprovalRole, EffectivePermissions};
use fen_access::principal::PrincipalKind;
use fen_access::proposal::{Proposal, pending_message};
use fen_access::request::{AccessReply, Request as Asked};
use fen_access::role::Permission;
use fen_access::{AccessChange, Mode, Operation, Principal, Rejection, Role};
use fen_api::wire;
use fen_book::Behaviour;
use fen_book::batches::BatchOrder;
use fen_net::{CertificateId, newest_crls, revoked_certificates};
use fen_terms::shown::{currency, unsigned_money};
use std::sync::Arc;
use tonic::{Response, Status};

/// The maximum number of certificates from one revocation list that the audit stream names.
const AUDITED_REVOCATIONS_MAX: usize = 20;
/// The maximum number of audit stream lines per response.
const LINES_MAX: usize = 10_000;

/// Caps a query's limit at the maximum lines per response.
fn bounded(query: AuditQuery) -> AuditQuery {
    let limit = if query.limit == 0 { LINES_MAX } else { query.limit.min(LINES_MAX) };
    AuditQuery { limit, ..query }
}

/// The audit log's reason for a rejected request to the customer file.
const INVALID_DETAILS: &str = "the request to the customer file was rejected";

/// Why a merged batch is rejected.
const SEND_SEPARATELY: &str =
    "a merged batch cannot wait for approval or count towards a daily limit: send each call separately";

/// Whether a client may merge this caller's calls. A daily limit is charged per request, so a call that is
/// sent first in a merged batch and then alone would be charged twice.
pub(super) fn may_merge(directory: &Directory, caller: &Caller) -> bool {
    let permissions =
        caller.principal.as_ref().and_then(|principal| directory.access.holders().get(principal));
    !permissions.is_some_and(EffectivePermissions::has_daily_limit)
}

impl Gateway {
    /// Runs `work` on behalf of a principal, as if a certificate had authenticated them. For in-process
    /// callers.
    pub async fn on_behalf_of<T>(&self, principal: &Principal, work: impl Future<Output = T>) -> T {
        Arc::new(Caller::in_process(principal, known_grants(&self.context.router.directory())))
            .scope(work)
            .await
    }

    /// Authorises an operation whose permission does not depend on the request's content.
    pub(crate) fn authorize(&self, caller: &Caller, operation: Operation) -> Result<(), ServeError> {
        caller.record_operation(operation, String::new);
        let directory = self.context.router.directory();
        let mode = directory.access.mode();
        if mode == Mode::Open || caller.is_approved {
            return Ok(());
        }
        let decision =
            directory.access.authorize(caller.principal.as_ref(), operation).and_then(|permissions| {
                let principal = caller
                    .principal
                    .as_ref()
                    .filter(|_| !permissions.is_unrestricted(operation.permission()));
                match (operation, principal) {
                    (Operation::BackUp, Some(principal)) => {
                        let scope = "all ledgers and products, which a backup contains".to_owned();
                        Err(Rejection::OutOfScope { principal: principal.clone(), operation, subject: scope })
                    }
                    _any => Ok(()),
                }
            });
        caller.record_authorisation(directory.access.grants_version(), None);
        self.enforce(caller, mode, decision)
    }

    /// Authorises an operation for the current task's caller, if the request came from outside.
    pub(super) fn authorize_current(&self, operation: Operation) -> Result<(), ServeError> {
        Caller::current().map_or(Ok(()), |caller| self.authorize(&caller, operation))
    }

    fn enforce(
        &self,
        caller: &Caller,
        mode: Mode,
        decision: Result<(), Rejection>,
    ) -> Result<(), ServeError> {
        let Err(rejection) = decision else { return Ok(()) };
        let message = rejection.to_string();
        if mode == Mode::Watched {
            self.context.access.warn(caller, &message);
            return Ok(());
        }
        caller.record_rejection(message.clone());
        let needs_approval = matches!(rejection, Rejection::NeedsApproval { .. });
        Err(if needs_approval { ServeError::NeedsApproval(message) } else { forbidden(message) })
    }

    /// Authorises everything in a command. A command that needs maker-checker approval is stored as a
    /// proposal.
    pub(super) async fn admit(&self, content: CommandContent<'_>, call: &Call) -> Result<(), ServeError> {
        let Some(caller) = Caller::current() else { return Ok(()) };
        let operation = content.operation();
        let directory = self.context.router.directory();
        let mode = directory.access.mode();
        if mode == Mode::Open || caller.is_approved {
            caller.record_operation(operation, String::new);
            return Ok(());
        }
        if caller.is_merged && !may_merge(&directory, &caller) {
            return Err(forbidden(SEND_SEPARATELY));
        }
        // Transfers by programs are only recorded in the ledger; those by people are also described in the
        // audit stream.
        let is_person =
            caller.principal.as_ref().is_some_and(|principal| principal.kind() == PrincipalKind::Person);
        let is_described = operation != Operation::CreateTransfers || is_person;
        let description = if is_described && caller.details().operation.is_none() {
            self.describe(&content, call).await
        } else {
            String::new()
        };
        caller.record_operation(operation, || description);
        let revealed = if operation == Operation::CreateAccounts {
            Box::pin(self.check_revealed_customers(&content, call)).await?
        } else {
            None
        };
        let decision = match (&caller.principal, revealed) {
            (Some(principal), None) if mode == Mode::Closed => {
                let check = Box::pin(self.authorise_daily_limit(
                    &directory,
                    &content,
                    (principal, ApprovalRole::Maker),
                    call,
                ));
                let (decision, allowed) = check.await?;
                caller.set_allowance(allowed);
                decision
            }
            (principal, revealed) => content
                .authorise(&GatewayFacts::of(&directory).authoriser(principal.as_ref(), ApprovalRole::Maker))
                .and(revealed.map_or(Ok(()), Err)),
        };
        let grants = directory.access.grants_version();
        if let (Err(rejection @ Rejection::NeedsApproval { .. }), Mode::Closed, Some(_)) =
            (&decision, mode, &caller.principal)
        {
            let approver = self.require_approval(&content, &rejection.to_string(), call).await?;
            caller.record_authorisation(grants, Some(&approver));
            return Ok(());
        }
        caller.record_authorisation(grants, None);
        self.enforce(&caller, mode, decision)
    }

    /// Authorises and executes a command. Facts that only the ledger knows, such as a loan's owner or the
    /// caller's total for today, may still require approval. The command is then stored as a proposal too.
    pub(super) async fn authorize_and_run<T: EventOutcomes, W: Future<Output = Result<T, ServeError>>>(
        &self,
        content: CommandContent<'_>,
        call: &Call,
        work: impl Fn() -> W,
    ) -> Result<T, ServeError> {
        self.admit(content, call).await?;
        let result = Box::pin(work()).await;
        self.settle_allowance(&result, call).await;
        let Some(caller) = Caller::current().filter(|caller| !caller.is_approved) else { return result };
        match result {
            Err(ServeError::NeedsApproval(message)) => {
                let approver = self.require_approval(&content, &message, call).await?;
                caller.record_authorisation(
                    self.context.router.directory().access.grants_version(),
                    Some(&approver),
                );
                Box::pin(work()).await
            }
            result => result,
        }
    }

    /// Stores a command for maker-checker approval and returns an error with the proposal's id. If the same
    /// command was approved recently, returns the approver instead: its ids are known, so the retry gets the
    /// original response.
    async fn require_approval(
        &self,
        content: &CommandContent<'_>,
        reason: &str,
        call: &Call,
    ) -> Result<Principal, ServeError> {
        let caller = Caller::current();
        // No single caller would receive the proposal's id, and approving it would post the transfers of all
        // of them.
        if caller.as_ref().is_some_and(|caller| caller.is_merged) {
            return Err(forbidden(SEND_SEPARATELY));
        }
        let principal =
            caller.as_ref().and_then(|caller| caller.principal.clone()).ok_or_else(|| forbidden(reason))?;
        let directory = self.context.router.directory();
        if let Some(permissions) = directory.access.holders().get(&principal)
            && let Some(scope) = self.find_out_of_scope(content, permissions, call).await?
        {
            return Err(forbidden(Rejection::OutOfScope {
                principal,
                operation: content.operation(),
                subject: scope,
            }));
        }
        let stored = serde_json::to_string(&content.proposed_command()).map_err(forbidden)?;
        let text = Box::pin(self.describe_proposal(content, call)).await;
        let proposal = Proposal::new(content.operation(), text, stored, principal, self.now_ms());
        let directory = self.context.router.directory();
        let approver =
            directory.access.proposals().approver_of_duplicate(&proposal).filter(|_| content.is_idempotent());
        if let Some(approver) = approver {
            return Ok(approver.clone());
        }
        self.propose(caller.as_deref(), reason, proposal, call).await?;
        Err(forbidden(reason))
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.context.router.clocks().now() / 1_000_000
    }

    pub(super) async fn change_access(&self, change: AccessChange, call: &Call) -> Result<(), ServeError> {
        let active = self.context.router.directory().behaviour;
        if active < LEAVING_SINCE {
            return Err(ServeError::Rejected(format!(
                "grants require behaviour version {LEAVING_SINCE}, but {active} is active: install \
                 the newer release on all nodes, then run fen cluster upgrade"
            )));
        }
        self.context.router.change(&DirectoryChange::Access(Box::new(change)), call.deadline).await?;
        // Refresh, so that the next call to this node is authorised against the change.
        self.context.router.latest_directory(call.deadline).await.map(|_| ())
    }

    /// Requires a retry if the grants have changed since the caller was authorised. Used for commands that
    /// this node handles alone, which no shard authorises again.
    pub(super) async fn check_grants_unchanged(&self, call: &Call) -> Result<(), ServeError> {
        let router = &self.context.router;
        let recorded = Caller::current().and_then(|caller| caller.logged_identity());
        let Some(recorded) = recorded.filter(|_| router.directory().access.mode() == Mode::Closed) else {
            return Ok(());
        };
        let current = router.latest_directory(call.deadline).await?.access.grants_version();
        if current > recorded.grants() { Err(ServeError::Busy) } else { Ok(()) }
    }

    /// Waits until every shard enforces the current grants, so that a revoked role is revoked everywhere.
    pub(super) async fn wait_for_grants(&self, call: &Call) -> Result<(), ServeError> {
        let directory = self.context.router.latest_directory(call.deadline).await?;
        let version = directory.access.grants_version();
        if directory.behaviour < GRANTS_SINCE {
            return Ok(());
        }
        let is_propagated =
            |directory: &Directory| directory.shards.iter().all(|shard| shard.grants >= version);
        if self.context.router.wait_for_directory(is_propagated, call.deadline).await {
            return Ok(());
        }
        Err(ServeError::Unavailable(
            "the change is stored, but not every shard has received it yet: retry; `fen cluster \
             status` shows what is missing"
                .to_owned(),
        ))
    }

    /// Stores a proposal for approval. The returned rejection explains how to proceed.
    async fn propose(
        &self,
        caller: Option<&Caller>,
        reason: &str,
        mut proposal: Proposal,
        call: &Call,
    ) -> Result<(), ServeError> {
        // Nodes of an earlier release do not support reasons.
        if Behaviour::new(self.context.router.directory().behaviour).records_proposal_reasons() {
            proposal.reason = caller.map_or_else(String::new, |caller| caller.reason.clone());
        }
        self.change_access(AccessChange::Propose(proposal.clone()), call).await?;
        let directory = self.context.router.latest_directory(call.deadline).await?;
        let id = directory.access.proposals().find_pending_duplicate(&proposal).map(|proposal| proposal.id);
        let id =
            id.ok_or_else(|| ServeError::Unavailable("the proposal was decided in the meantime".to_owned()))?;
        let message = pending_message(reason, id);
        if let Some(caller) = caller {
            caller.record_rejection(message.clone());
        }
        Err(ServeError::AwaitingApproval { proposal: id, message })
    }

    /// Executes an access control command given as JSON.
    pub(super) async fn access(
        &self,
        json: &str,
        call: &Call,
    ) -> Result<Response<wire::AccessReply>, Status> {
        let request: Asked = serde_json::from_str(json)
            .map_err(|error| Status::invalid_argument(format!("invalid access command: {error}")))?;
        let reply = self.execute_access(request, call).await.map_err(status)?;
        let json = serde_json::to_string(&reply).map_err(|error| Status::internal(error.to_string()))?;
        Ok(Response::new(wire::AccessReply { json }))
    }

    /// Executes an access control request, and records the reason for a failure in the audit stream.
    pub(super) async fn execute_access(
        &self,
        request: Asked,
        call: &Call,
    ) -> Result<AccessReply, ServeError> {
        let is_personal = matches!(request, Asked::Customers(_));
        Box::pin(self.handle_access(request, call)).await.inspect_err(|error| {
            if let Some(caller) = Caller::current() {
                // A validation error can quote a customer's details.
                let is_redacted = is_personal && matches!(error, ServeError::Rejected(_));
                caller.record_rejection(if is_redacted {
                    INVALID_DETAILS.to_owned()
                } else {
                    error.to_string()
                });
            }
        })
    }

    async fn handle_access(&self, request: Asked, call: &Call) -> Result<AccessReply, ServeError> {
        let caller = Caller::current();
        let principal = caller.as_ref().and_then(|caller| caller.principal.clone());
        let require_principal =
            |operation| principal.clone().ok_or_else(|| forbidden(Rejection::Unauthenticated { operation }));
        match request {
            Asked::List => {
                self.authorize_current(Operation::ReadAccess)?;
                let directory = self.context.router.latest_directory(call.deadline).await?;
                let (mode, grants) = (directory.access.mode(), directory.access.grants().to_vec());
                Ok(AccessReply::List { mode: mode.name().to_owned(), you: principal, grants })
            }
            Asked::Proposals => self.proposals(call).await,
            Asked::Audit(query) => {
                self.authorize_current(Operation::ReadAudit)?;
                Self::set_audit_subject(|| describe_query(&query));
                let mut lines = self.context.audit_lines(bounded(query.clone())).await?;
                self.redact_customers(&mut lines, &query);
                Ok(AccessReply::Audit(lines))
            }
            Asked::AuditOfAll(query) => {
                self.authorize_current(Operation::ReadAudit)?;
                Self::set_audit_subject(|| describe_query(&query));
                let (mut lines, unresponsive) =
                    self.context.audit_lines_of_all(bounded(query.clone())).await?;
                self.redact_customers(&mut lines, &query);
                Ok(AccessReply::AuditOfAll { lines, silent: unresponsive })
            }
            Asked::Link => self.console_link(caller.as_deref()),
            Asked::Customers(request) => Box::pin(self.customers(request, call)).await,
            Asked::AskedBy(ids) => {
                self.authorize_current(Operation::ReadTransfers)?;
                Ok(AccessReply::AskedBy(self.transfer_initiators(&parse_ids(&ids)?, call).await?))
            }
            Asked::OpenedBy(ids) => {
                self.authorize_current(Operation::ReadAccounts)?;
                Ok(AccessReply::AskedBy(self.account_initiators(&parse_ids(&ids)?, call).await?))
            }
            Asked::Order(command) => self.change_grant(command, caller.as_deref(), call).await,
            Asked::RevokeCertificates { lists } => {
                self.authorize_current(Operation::RevokeCertificates)?;
                self.revoke_certificates(&lists, principal, call).await
            }
            Asked::Revoked => {
                Self::set_audit_subject(|| "which certificates are revoked".to_owned());
                self.authorize_current(Operation::RevokeCertificates)?;
                let directory = self.context.router.latest_directory(call.deadline).await?;
                Ok(AccessReply::Revoked { lists: directory.access.revoked().to_owned() })
            }
            Asked::Close => {
                self.authorize_current(Operation::CloseAccess)?;
                let by = require_principal(Operation::CloseAccess)?;
                self.change_access(AccessChange::Close { by: by.clone(), at: self.now_ms() }, call).await?;
                tracing::warn!(%by, "grants are now enforced");
                self.wait_for_grants(call).await?;
                Ok(AccessReply::Done { text: "grants are in force".to_owned() })
            }
            Asked::Reason { id, reason } => {
                self.authorize_current(Operation::ReadProposals)?;
                self.directory_supporting(Behaviour::since(Behaviour::records_proposal_reasons), call)
                    .await?;
                let by = require_principal(Operation::ReadProposals)?;
                self.change_access(AccessChange::Reason { id, by, reason }, call).await?;
                Ok(AccessReply::Done { text: format!("the reason is recorded with proposal {id}") })
            }
            Asked::Withdraw { id } => {
                self.authorize_current(Operation::DecideProposal)?;
                let by = require_principal(Operation::DecideProposal)?;
                self.may_withdraw(id, &by, call).await?;
                self.change_access(AccessChange::Withdraw { id, by, at: self.now_ms() }, call).await?;
                Ok(AccessReply::Done { text: format!("proposal {id} is withdrawn") })
            }
            Asked::Release { id, hash } => {
                self.authorize_current(Operation::DecideProposal)?;
                Box::pin(self.approve(id, hash, require_principal(Operation::DecideProposal)?, call)).await
            }
        }
    }

    /// Redacts customers and amounts for callers who may not read customer data, such as security officers.
    /// They still see who did what. If the query names a customer, they see who accessed that customer.
    fn redact_customers(&self, lines: &mut [AuditEntry], query: &AuditQuery) {
        let directory = self.context.router.directory();
        let caller = Caller::current();
        let principal = caller.as_ref().and_then(|caller| caller.principal.as_ref());
        let permissions = principal.and_then(|principal| directory.access.holders().get(principal));
        let may_read_customers =
            permissions.is_some_and(|permissions| permissions.is_unrestricted(Permission::ReadCustomers));
        if directory.access.mode() != Mode::Closed || may_read_customers {
            return;
        }
        for line in lines {
            let operation = Operation::from_name(&line.op);
            if operation.is_none_or(Operation::is_about_customers) {
                line.about.clone_from(&query.about);
            }
        }
    }

    /// Creates a login link to this node's console for the caller. A certificate is required, because a link
    /// login must not outlive a token.
    fn console_link(&self, caller: Option<&Caller>) -> Result<AccessReply, ServeError> {
        let certificate = caller.and_then(|caller| caller.certificate.as_ref());
        if let Some(caller) = caller {
            let serial = certificate.map_or("", |certificate| certificate.serial());
            caller.record_operation(Operation::LogIn, || {
                format!("a link to the console, certificate {serial}")
            });
        }
        if !caller.is_none_or(Caller::is_identified_by_connection) {
            return Err(forbidden("a login link requires a client certificate"));
        }
        let console = self.context.console.get();
        let console =
            console.ok_or_else(|| ServeError::Unavailable("the node is still starting".to_owned()))?;
        let principal =
            caller.and_then(|caller| caller.principal.as_ref()).map(Principal::to_string).unwrap_or_default();
        let link =
            self.context.logins.link_with_certificate(&principal, certificate.map(CertificateId::text));
        Ok(AccessReply::Link { url: format!("{console}{link}") })
    }

    /// Grants or revokes a role: immediately while grants are not enforced, otherwise after approval by a
    /// second security officer.
    async fn change_grant(
        &self,
        command: AccessCommand,
        caller: Option<&Caller>,
        call: &Call,
    ) -> Result<AccessReply, ServeError> {
        let content = serde_json::to_string(&command).map_err(forbidden)?;
        if let Some(caller) = caller {
            caller.record_operation(Operation::Grant, || command.to_string());
        }
        self.authorize_current(Operation::Grant)?;
        if let AccessCommand::Grant { scope, role, .. } = &command
            && (scope.per_day.is_some() || *role == Role::Relay)
        {
            // A node of an earlier release would ignore the daily limit or not know the role.
            self.directory_supporting(Behaviour::since(Behaviour::supports_extended_grants), call).await?;
        }
        let (by, at) = (caller.and_then(|caller| caller.principal.clone()), self.now_ms());
        let is_enforced =
            self.context.router.latest_directory(call.deadline).await?.access.mode() == Mode::Closed;
        if let (true, Some(caller), Some(by)) = (is_enforced, caller, &by) {
            let proposal = Proposal::new(Operation::Grant, command.to_string(), content, by.clone(), at);
            self.propose(
                Some(caller),
                "grants are in force, and change by two security officers",
                proposal,
                call,
            )
            .await?;
            return Ok(AccessReply::Done {
                text: "awaiting approval by a second security officer".to_owned(),
            });
        }
        let text = command.to_string();
        self.change_access(AccessChange::Order { order: command, by: by.clone(), at, proposal: None }, call)
            .await?;
        tracing::info!(by = ?by.map(|by| by.to_string()), order = text, "grants changed");
        self.wait_for_grants(call).await?;
        Ok(AccessReply::Done { text })
    }

    /// Revokes certificates. The cluster directory distributes the list to every node, including those that
    /// are down once they are back.
    async fn revoke_certificates(
        &self,
        lists: &str,
        by: Option<Principal>,
        call: &Call,
    ) -> Result<AccessReply, ServeError> {
        let credentials = self.context.health.credentials();
        let credentials = credentials
            .ok_or_else(|| ServeError::Rejected("this cluster runs without certificates".to_owned()))?;
        let to_rejection = |error: fen_net::NetError| ServeError::Rejected(error.to_string());
        if newest_crls(lists).map_err(to_rejection)?.is_empty() {
            return Err(ServeError::Rejected(
                "the input contains no certificate revocation list: create one with `fen cluster \
                 revoke --authority` on the machine that has the CA directory"
                    .to_owned(),
            ));
        }
        let directory = self.context.router.latest_directory(call.deadline).await?;
        let (before, given) =
            (directory.access.revoked().to_owned(), newest_crls(lists).map_err(to_rejection)?);
        let merged = newest_crls(&format!("{before}\n{given}")).map_err(to_rejection)?;
        let parse = |lists: &str| revoked_certificates(lists).map_err(to_rejection);
        let (earlier, requested, later) = (parse(&before)?, parse(&given)?, parse(&merged)?);
        if !requested.is_subset(&later) {
            return Err(ServeError::Rejected(
                "the cluster has a later list of this authority, without these certificates: give --authority and --endpoint together, and they \
                 go on the next one"
                    .to_owned(),
            ));
        }
        credentials.check_crl(&merged).map_err(to_rejection)?;
        let new: Vec<CertificateId> = requested.difference(&earlier).cloned().collect();
        Self::set_audit_subject(|| {
            let serials: Vec<&str> =
                new.iter().take(AUDITED_REVOCATIONS_MAX).map(CertificateId::serial).collect();
            let reinstated = earlier.difference(&later).count();
            let reinstated =
                if reinstated == 0 { String::new() } else { format!("; {reinstated} are let in again") };
            format!("certificates {}{reinstated}", serials.join(", "))
        });
        let change = AccessChange::RevokeCertificates { lists: merged, by: by.clone(), at: self.now_ms() };
        self.change_access(change, call).await?;
        tracing::info!(by = ?by.map(|by| by.to_string()), "revoked certificates are now rejected");
        let unresponsive = self.context.await_revocation(&new, call.deadline).await;
        let text = if unresponsive.is_empty() {
            "every node rejects them".to_owned()
        } else {
            let unresponsive: Vec<String> = unresponsive.iter().map(u64::to_string).collect();
            format!(
                "all nodes except {} reject them; nodes that are down will once they are back",
                unresponsive.join(", ")
            )
        };
        Ok(AccessReply::Done { text })
    }

    /// Authorises a command to the payment file registry, and checks that the user name in it is the
    /// caller's.
    pub(super) fn authorize_batch_command(&self, mut command: BatchOrder) -> Result<BatchOrder, ServeError> {
        Self::set_audit_subject(|| describe_batch_command(&command));
        self.authorize_current(file_operation(&command))?;
        let directory = self.context.router.directory();
        let (Some(caller), Mode::Watched | Mode::Closed) = (Caller::current(), directory.access.mode())
        else {
            return Ok(command);
        };
        let Some(principal) = &caller.principal else { return Ok(command) };
        let actor_name = match &mut command {
            // The standing instructions were authorised when they were created.
            BatchOrder::Enter(file) if is_standing(file) => return Ok(command),
            BatchOrder::Enter(file) => &mut file.submitted_by,
            BatchOrder::Release { by, .. }
            | BatchOrder::Cancel { by, .. }
            | BatchOrder::Withdraw { by, .. } => by,
            BatchOrder::Instruct(instruction) => &mut instruction.given_by,
            BatchOrder::Report { .. } | BatchOrder::Decide { .. } | BatchOrder::Begin { .. } => {
                return Ok(command);
            }
        };
        let person = directory.access.person_of(principal);
        let is_own_name =
            actor_name.is_empty() || principal.matches_name(actor_name) || person.matches_name(actor_name);
        let mode = directory.access.mode();
        if !is_own_name {
            let message =
                format!("by '{actor_name}': the caller is {principal} and cannot act under another name");
            if mode == Mode::Closed {
                caller.record_rejection(message.clone());
                return Err(forbidden(message));
            }
            self.context.access.warn(&caller, &message);
        } else if mode == Mode::Closed {
            // The registry compares names, so a person must have the same one regardless of the certificate.
            *actor_name = person.short();
        }
        Ok(command)
    }
}

/// Parses decimal ids.
fn parse_ids(ids: &[String]) -> Result<Vec<u128>, ServeError> {
    let read =
        |id: &String| id.parse().map_err(|_| ServeError::Rejected(format!("'{id}' is not a decimal id")));
    ids.iter().map(read).collect()
}

/// The kinds of object that the audit stream names by id.
const SUBJECT_KINDS: [&str; 6] = ["account", "customer", "loan", "proposal", "receivable", "transfer"];

/// Describes an audit query, for recording in the audit stream.
fn describe_query(query: &AuditQuery) -> String {
    // An id is preceded by its kind, if anything. Any other text may be a customer's name.
    let id = query.about.split_once(' ').filter(|(kind, _)| SUBJECT_KINDS.contains(kind));
    let id = id.map_or(query.about.as_str(), |(_, id)| id);
    let is_id = id.bytes().all(|byte| byte.is_ascii_digit() || byte == b'/');
    let about = if is_id { query.about.clone() } else { "a text".to_owned() };
    let parts = [("by", &query.who), ("about", &about), ("operation", &query.op), ("from", &query.from)];
    let filters =
        parts.iter().filter(|(_, text)| !text.is_empty()).map(|(name, text)| format!("{name} {text}"));
    format!("the audit trail {}", filters.collect::<Vec<_>>().join(", ")).trim_end().to_owned()
}

/// Describes a payment file registry command for the audit stream.
fn describe_batch_command(command: &BatchOrder) -> String {
    match command {
        BatchOrder::Enter(file) => {
            let sum = format!(
                "{} {}",
                unsigned_money(file.ledger.get(), file.sum.get()),
                currency(file.ledger.get())
            );
            let sum = if file.ledger.is_zero() { "several currencies".to_owned() } else { sum };
            format!("payment file '{}' ({:x}), {} items, {sum}", file.message_id, file.key, file.items)
        }
        BatchOrder::Release { key, .. }
        | BatchOrder::Cancel { key, .. }
        | BatchOrder::Report { key, .. }
        | BatchOrder::Decide { key, .. } => format!("payment file {key:x}"),
        BatchOrder::Instruct(instruction) => format!(
            "standing instruction '{}', account {} to account {}",
            instruction.name, instruction.debit_account_id, instruction.credit_account_id
        ),
        BatchOrder::Withdraw { name, .. } => format!("standing instruction '{name}'"),
        BatchOrder::Begin { day } => format!("standing instructions of day {}", day.get()),
    }
}
