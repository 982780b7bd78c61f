//! Serves the access control API: grants, proposals, the audit trail, login links and certificate revocation.

use crate::{CallContext, Gateway, current_principal};
use fen_access::access::AccessCommand;
use fen_access::audit::{AuditEntry, AuditQuery};
use fen_access::proposal::Proposal;
use fen_access::request::{AccessControlRequest as AccessRequest, AccessReply};
use fen_access::role::Permission;
use fen_access::{AccessChange, AccessDenial, Operation, Principal};
use fen_api::ErrorCause;
use fen_base::error::ServeError;
use fen_net::{CertificateId, newest_crls, revoked_certificates};
use fen_shard::caller::Caller;
use futures_util::future::BoxFuture;

/// The maximum number of certificates from one revocation list that the audit stream names.
const AUDITED_REVOCATIONS_MAX: usize = 20;
/// The maximum number of audit stream lines per response.
const AUDIT_LINES_PER_RESPONSE_MAX: usize = 10_000;

/// Caps a query's limit at the maximum lines per response.
fn cap_audit_query_limit(query: AuditQuery) -> AuditQuery {
    let limit = if query.limit == 0 {
        AUDIT_LINES_PER_RESPONSE_MAX
    } else {
        query.limit.min(AUDIT_LINES_PER_RESPONSE_MAX)
    };
    AuditQuery { limit, ..query }
}

/// The audit log's reason for a rejected request to the customer file.
const REDACTED_REJECTION_REASON: &str = "the request to the customer file was rejected";

/// Records the reason for a failure in the audit stream.
fn record_failure_for_audit(error: &ServeError, is_personal: bool) {
    if let Some(caller) = Caller::current() {
        // A validation error can quote a customer's details.
        let is_redacted = is_personal && matches!(error, ServeError::InvalidRequest(_));
        caller.record_rejection(if is_redacted {
            REDACTED_REJECTION_REASON.to_owned()
        } else {
            error.to_string()
        });
    }
}

impl Gateway {
    /// Executes an access control command given as JSON, and returns its reply as JSON.
    pub(crate) async fn execute_access_command(
        &self,
        json: &str,
        call: &CallContext,
    ) -> Result<String, ServeError> {
        let request: AccessRequest = serde_json::from_str(json)
            .map_err(|error| ServeError::invalid_input(format!("invalid access command: {error}")))?;
        // Admission does not wait for this gRPC method, because an operator also needs it to diagnose an upgrade that is stuck.
        if !matches!(
            request,
            AccessRequest::CreateLoginLink
                | AccessRequest::QueryNodeAuditLog(_)
                | AccessRequest::QueryAllAuditLogs(_)
        ) {
            self.node_context.wait_until_upgraded(call.deadline).await?;
        }
        serde_json::to_string(&self.execute_access_request(request, call).await?)
            .map_err(ServeError::internal)
    }

    /// Executes an access control request, and records the reason for a failure in the audit stream.
    pub(crate) fn execute_access_request<'a>(
        &'a self,
        request: AccessRequest,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<AccessReply, ServeError>> {
        Box::pin(async move {
            let is_personal = matches!(request, AccessRequest::CustomerFileRequest(_));
            let result = Box::pin(self.dispatch_access_request(request, call)).await;
            result.inspect_err(|error| record_failure_for_audit(error, is_personal))
        })
    }

    /// Runs a typed request to the customer file, and records the reason for a failure like
    /// [`execute_access_request`](Self::execute_access_request).
    pub(crate) async fn audit_customer_request<T>(
        request: impl Future<Output = Result<T, ServeError>>,
    ) -> Result<T, ServeError> {
        request.await.inspect_err(|error| record_failure_for_audit(error, true))
    }

    async fn dispatch_access_request(
        &self,
        request: AccessRequest,
        call: &CallContext,
    ) -> Result<AccessReply, ServeError> {
        let caller = Caller::current();
        let principal = caller.as_ref().and_then(|caller| caller.principal.clone());
        let require_principal = |operation| {
            principal.clone().ok_or_else(|| ServeError::denied(AccessDenial::Unauthenticated { operation }))
        };
        match request {
            AccessRequest::ListGrants => {
                self.authorize_current_caller(Operation::ReadAccess)?;
                let directory = self.latest_directory(call).await?;
                let (mode, grants) =
                    (directory.access_control.mode_name(), directory.access_control.grants().to_vec());
                Ok(AccessReply::GrantList { mode: mode.to_owned(), caller: principal, grants })
            }
            AccessRequest::ListProposals => self.list_proposals(call).await,
            AccessRequest::QueryNodeAuditLog(query) => {
                self.authorize_current_caller(Operation::ReadAudit)?;
                Self::set_audit_subject(|| describe_audit_query(&query));
                let mut lines =
                    self.node_context.local_audit_lines(cap_audit_query_limit(query.clone())).await?;
                self.redact_customers(&mut lines, &query);
                Ok(AccessReply::NodeAuditEntries(lines))
            }
            AccessRequest::QueryAllAuditLogs(query) => {
                self.authorize_current_caller(Operation::ReadAudit)?;
                Self::set_audit_subject(|| describe_audit_query(&query));
                let (mut lines, unresponsive) =
                    self.node_context.cluster_audit_lines(cap_audit_query_limit(query.clone())).await?;
                self.redact_customers(&mut lines, &query);
                Ok(AccessReply::ClusterAuditEntries { lines, unresponsive_nodes: unresponsive })
            }
            AccessRequest::CreateLoginLink => self.create_console_login_link(caller.as_deref()),
            AccessRequest::CustomerFileRequest(request) => {
                Box::pin(self.execute_customer_json_request(request, call)).await
            }
            AccessRequest::LookUpTransferSubmitters(ids) => {
                self.authorize_current_caller(Operation::ReadTransfers)?;
                Ok(AccessReply::RecordedCallers(self.transfer_initiators(&parse_ids(&ids)?, call).await?))
            }
            AccessRequest::LookUpAccountOpeners(ids) => {
                self.authorize_current_caller(Operation::ReadAccounts)?;
                Ok(AccessReply::RecordedCallers(self.account_initiators(&parse_ids(&ids)?, call).await?))
            }
            AccessRequest::GrantOrRevokeRole(command) => {
                self.change_grant(command, caller.as_deref(), call).await
            }
            AccessRequest::RevokeCertificates { lists } => {
                self.authorize_current_caller(Operation::RevokeCertificates)?;
                self.revoke_certificates(&lists, principal, call).await
            }
            AccessRequest::GetRevocationLists => {
                Self::set_audit_subject(|| "which certificates are revoked".to_owned());
                self.authorize_current_caller(Operation::RevokeCertificates)?;
                let directory = self.latest_directory(call).await?;
                Ok(AccessReply::RevocationLists {
                    lists: directory.access_control.revocation_lists_pem().to_owned(),
                })
            }
            AccessRequest::EnforceGrants => {
                self.authorize_current_caller(Operation::CloseAccess)?;
                let by = require_principal(Operation::CloseAccess)?;
                self.change_access(AccessChange::EnforceGrants { by: by.clone(), at: self.now_ms() }, call)
                    .await?;
                tracing::warn!(%by, "access is closed");
                self.wait_for_grants_on_all_shards(call).await?;
                Ok(AccessReply::Done { text: "grants are in force".to_owned() })
            }
            AccessRequest::SetProposalReason { id, reason } => {
                self.authorize_current_caller(Operation::ReadProposals)?;
                let by = require_principal(Operation::ReadProposals)?;
                self.change_access(AccessChange::SetProposalReason { id, by, reason }, call).await?;
                Ok(AccessReply::Done { text: format!("the reason is recorded with proposal {id}") })
            }
            AccessRequest::WithdrawProposal { id } => {
                self.authorize_current_caller(Operation::DecideProposal)?;
                let by = require_principal(Operation::DecideProposal)?;
                self.check_may_withdraw(id, &by, call).await?;
                self.change_access(AccessChange::WithdrawProposal { id, by, at: self.now_ms() }, call)
                    .await?;
                Ok(AccessReply::Done { text: format!("proposal {id} is withdrawn") })
            }
            AccessRequest::ApproveProposal { id, hash } => {
                self.authorize_current_caller(Operation::DecideProposal)?;
                Box::pin(self.approve_proposal(id, hash, require_principal(Operation::DecideProposal)?, call))
                    .await
            }
        }
    }

    /// Redacts customers and amounts for callers who may not read customer data, such as security officers.
    /// They still see who did what. If the query names a customer, they see who accessed that customer.
    fn redact_customers(&self, lines: &mut [AuditEntry], query: &AuditQuery) {
        let directory = self.directory();
        let permissions = directory.access_control.effective_permissions(current_principal().as_ref());
        let may_read_customers =
            permissions.is_some_and(|permissions| permissions.is_unrestricted(Permission::ReadCustomers));
        if !directory.access_control.are_grants_enforced() || may_read_customers {
            return;
        }
        for line in lines {
            let operation = Operation::from_name(&line.operation);
            if operation.is_none_or(Operation::is_about_customers) {
                line.subject.clone_from(&query.subject);
            }
        }
    }

    /// Creates a login link to this node's console for the caller. A certificate is required, because a login
    /// created with a token could outlive that token.
    fn create_console_login_link(&self, caller: Option<&Caller>) -> Result<AccessReply, ServeError> {
        let certificate = caller.and_then(|caller| caller.certificate.as_ref());
        if let Some(caller) = caller {
            let serial = certificate.map_or("", |certificate| certificate.serial_hex());
            caller.record_operation(Operation::LogIn, || {
                format!("a link to the console, certificate {serial}")
            });
        }
        if !caller.is_none_or(Caller::is_identified_by_connection) {
            return Err(ServeError::forbidden(
                ErrorCause::ClientCertificateRequired,
                "a login link requires a client certificate",
            ));
        }
        let console = self.node_context.console_url.get();
        let console = console.ok_or_else(ServeError::still_starting)?;
        let principal =
            caller.and_then(|caller| caller.principal.as_ref()).map_or_default(Principal::to_string);
        let link = self
            .node_context
            .console_logins
            .issue_link_for_certificate(&principal, certificate.map(CertificateId::as_str));
        Ok(AccessReply::LoginLink { url: format!("{console}{link}") })
    }

    /// Grants or revokes a role: immediately for an administrator or on an open cluster, otherwise after approval by
    /// a second security officer.
    async fn change_grant(
        &self,
        command: AccessCommand,
        caller: Option<&Caller>,
        call: &CallContext,
    ) -> Result<AccessReply, ServeError> {
        let content = serde_json::to_string(&command)
            .map_err(|error| ServeError::forbidden(ErrorCause::Internal, error))?;
        if let Some(caller) = caller {
            caller.record_operation(Operation::Grant, || command.to_string());
        }
        self.authorize_current_caller(Operation::Grant)?;
        let (by, at) = (caller.and_then(|caller| caller.principal.clone()), self.now_ms());
        let directory = self.latest_directory(call).await?;
        let access = &directory.access_control;
        let needs_approval =
            access.are_grants_enforced() && !access.permission_table().acts_alone(by.as_ref());
        if let (true, Some(caller), Some(by)) = (needs_approval, caller, &by) {
            let proposal = Proposal::new(Operation::Grant, command.to_string(), content, by.clone(), at);
            self.propose_for_approval(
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
        self.change_access(
            AccessChange::GrantOrRevokeRole { command, by: by.clone(), at, proposal: None },
            call,
        )
        .await?;
        tracing::info!(by = ?by.map(|by| by.to_string()), order = text, "grants changed");
        self.wait_for_grants_on_all_shards(call).await?;
        Ok(AccessReply::Done { text })
    }

    /// Revokes certificates. The cluster directory distributes the list to every node, including those that
    /// are down once they are back.
    async fn revoke_certificates(
        &self,
        lists: &str,
        by: Option<Principal>,
        call: &CallContext,
    ) -> Result<AccessReply, ServeError> {
        let credentials = self.node_context.health_probe.tls_credentials();
        let credentials = credentials.ok_or_else(|| {
            ServeError::invalid(ErrorCause::FeatureDisabled, "this cluster runs without certificates")
        })?;
        let to_rejection = |error: fen_net::NetError| ServeError::invalid_input(error);
        if newest_crls(lists).map_err(to_rejection)?.is_empty() {
            return Err(ServeError::invalid_input(
                "the input contains no certificate revocation list: create one with `fen cluster \
                 revoke --authority` on the machine that has the CA directory",
            ));
        }
        let directory = self.latest_directory(call).await?;
        let (before, given) = (
            directory.access_control.revocation_lists_pem().to_owned(),
            newest_crls(lists).map_err(to_rejection)?,
        );
        let merged = newest_crls(&format!("{before}\n{given}")).map_err(to_rejection)?;
        let parse = |lists: &str| revoked_certificates(lists).map_err(to_rejection);
        let (earlier, requested, later) = (parse(&before)?, parse(&given)?, parse(&merged)?);
        if !requested.is_subset(&later) {
            return Err(ServeError::conflict(
                "the cluster has a later list of this authority, without these certificates: give --authority and --endpoint together, and they \
                 are added to the next list",
            ));
        }
        credentials.check_crl(&merged).map_err(to_rejection)?;
        let new: Vec<CertificateId> = requested.difference(&earlier).cloned().collect();
        Self::set_audit_subject(|| {
            let serials: Vec<&str> =
                new.iter().take(AUDITED_REVOCATIONS_MAX).map(CertificateId::serial_hex).collect();
            let reinstated = earlier.difference(&later).count();
            let reinstated =
                if reinstated == 0 { String::new() } else { format!("; {reinstated} are valid again") };
            format!("certificates {}{reinstated}", serials.join(", "))
        });
        let change = AccessChange::RevokeCertificates { lists: merged, by: by.clone(), at: self.now_ms() };
        self.change_access(change, call).await?;
        tracing::info!(by = ?by.map(|by| by.to_string()), "revoked certificates are now rejected");
        let unresponsive = self.node_context.await_revocation(&new, call.deadline).await;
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
}

/// Parses decimal ids.
fn parse_ids(ids: &[String]) -> Result<Vec<u128>, ServeError> {
    let read = |id: &String| {
        id.parse().map_err(|_| ServeError::invalid_input(format!("'{id}' is not a decimal id")))
    };
    ids.iter().map(read).collect()
}

/// The kinds of object that the audit stream names by id.
const AUDIT_SUBJECT_KINDS: [&str; 6] = ["account", "customer", "loan", "proposal", "receivable", "transfer"];

/// Describes an audit query, for recording in the audit stream.
fn describe_audit_query(query: &AuditQuery) -> String {
    // Only an id, optionally preceded by its kind, is recorded. Any other text may be a customer's name.
    let id = query.subject.split_once(' ').filter(|(kind, _)| AUDIT_SUBJECT_KINDS.contains(kind));
    let id = id.map_or(query.subject.as_str(), |(_, id)| id);
    let is_id = id.bytes().all(|byte| byte.is_ascii_digit() || byte == b'/');
    let about = if is_id { query.subject.clone() } else { "a text".to_owned() };
    let parts = [
        ("by", &query.principal),
        ("about", &about),
        ("operation", &query.operation),
        ("from", &query.earliest_time),
    ];
    let filters =
        parts.iter().filter(|(_, text)| !text.is_empty()).map(|(name, text)| format!("{name} {text}"));
    format!("the audit trail {}", filters.collect::<Vec<_>>().join(", ")).trim_end().to_owned()
}
