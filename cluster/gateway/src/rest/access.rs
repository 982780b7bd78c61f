//! REST endpoints for proposals, grants and the audit trail. Each sends the request that `fen access` or
//! `fen approve` would send, so the gateway authorises and audits both alike.

use super::body::{Parsed, read_body};
use super::reports::invalid_field;
use super::{JsonEndpointRequest, JsonEndpointResponse, described, to_json};
use crate::{ExecuteError, malformed_response};
use fen_access::access::AccessCommand;
use fen_access::audit::{AuditEntry, AuditQuery, format_timestamp};
use fen_access::request::{AccessControlRequest as AccessRequest, AccessReply, ProposalEffect, ProposalView};
use fen_access::{Principal, Role, Scope};
use fen_base::error::ServeError;
use fen_json::ExactMoney;
use fen_json::responses::Id;
use fen_json::schema::StringKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub(super) const PROPOSAL_STATUSES: [&str; 6] =
    ["waiting", "expired", "released", "done", "refused", "withdrawn"];

/// The result of a command that was executed.
#[derive(Serialize, JsonSchema)]
pub(super) struct Confirmation {
    /// A message for a person
    text: String,
}

/// Executes a command and returns its confirmation.
async fn execute(
    page: JsonEndpointRequest<'_>,
    request: AccessRequest,
) -> Result<Option<String>, ExecuteError> {
    let AccessReply::Done { text } = page.gateway.execute_access_request(request, page.call_context).await?
    else {
        return Err(malformed_response().into());
    };
    Ok(Some(to_json(&Confirmation { text })))
}

/// Proposals, oldest first.
#[derive(Serialize, JsonSchema)]
pub(super) struct ProposalList<'a> {
    proposals: Vec<Proposal<'a>>,
}

/// A request that needs maker-checker approval.
#[derive(Serialize, JsonSchema)]
struct Proposal<'a> {
    id: u64,
    operation: &'a str,
    /// A description of the request
    text: &'a str,
    /// The requester's justification
    reason: &'a str,
    /// Identifies the content; pass it to the approval. Empty if the proposal is hidden
    hash: String,
    /// The requester
    by: String,
    #[schemars(transform = StringKind("time"))]
    made_at: String,
    #[schemars(transform = StringKind("time"))]
    expires_at: String,
    #[schemars(transform = StringKind("ProposalStatus"))]
    status: &'a str,
    /// The approver, or the user who withdrew it
    decided_by: Option<String>,
    /// With status `refused`: the ledger's reason
    rejection: Option<&'a str>,
    /// The changes that it would make if approved now
    #[schemars(with = "Vec<described::ProposalEffect>")]
    effects: &'a [ProposalEffect],
    /// Whether the caller may approve it
    may_approve: bool,
    /// Whether the caller may withdraw it
    may_withdraw: bool,
    /// Whether it concerns customers that the caller may not see
    hidden: bool,
}

impl<'a> Proposal<'a> {
    fn new(view: &'a ProposalView, now_ms: u64) -> Self {
        let proposal = &view.proposal;
        Self {
            id: proposal.id,
            operation: &proposal.operation,
            text: &proposal.description,
            reason: &proposal.justification,
            hash: if view.are_details_hidden { String::new() } else { proposal.approval_hash() },
            by: proposal.requester.to_string(),
            made_at: format_timestamp(proposal.created_at_ms),
            expires_at: format_timestamp(proposal.expires_at_ms),
            status: proposal.status_at(now_ms),
            decided_by: proposal.decided_by().map(ToString::to_string),
            rejection: proposal.rejection_reason(),
            effects: &view.effects,
            may_approve: view.may_approve,
            may_withdraw: view.may_withdraw,
            hidden: view.are_details_hidden,
        }
    }
}

async fn visible_proposals(page: JsonEndpointRequest<'_>) -> Result<Vec<ProposalView>, ExecuteError> {
    let reply = page.gateway.execute_access_request(AccessRequest::ListProposals, page.call_context).await?;
    let AccessReply::Proposals(views) = reply else { return Err(malformed_response().into()) };
    Ok(views)
}

fn parse_proposal_id(text: &str) -> Result<u64, ExecuteError> {
    text.parse().map_err(|_| invalid_field("id", "must be a number"))
}

pub(super) fn list_proposals(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let status = page.query.parameter_text("status");
        if status.is_some_and(|status| !PROPOSAL_STATUSES.contains(&status)) {
            return Err(invalid_field("status", format!("must be one of {}", PROPOSAL_STATUSES.join(", "))));
        }
        let (views, now_ms) = (visible_proposals(page).await?, page.gateway.now_ms());
        let views =
            views.iter().filter(|view| status.is_none_or(|status| view.proposal.status_at(now_ms) == status));
        Ok(Some(to_json(&ProposalList {
            proposals: views.map(|view| Proposal::new(view, now_ms)).collect(),
        })))
    })
}

pub(super) fn lookup_proposal(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let id = parse_proposal_id(page.path_id)?;
        let views = visible_proposals(page).await?;
        let view = views.iter().find(|view| view.proposal.id == id);
        Ok(view.map(|view| to_json(&Proposal::new(view, page.gateway.now_ms()))))
    })
}

/// Approves or withdraws a proposal. Returns `None` if the request fails because there is no such proposal.
async fn approve_or_withdraw_proposal(
    page: JsonEndpointRequest<'_>,
    id: u64,
    request: AccessRequest,
) -> Result<Option<String>, ExecuteError> {
    let result = execute(page, request).await;
    let is_rejected = matches!(result, Err(ExecuteError::Serve(ServeError::InvalidRequest(_))));
    if is_rejected && page.gateway.directory().access_control.proposals().get(id).is_none() {
        return Ok(None);
    }
    result
}

/// An approval.
#[derive(Deserialize, JsonSchema)]
pub(super) struct ApproveProposalRequest {
    /// The `hash` of the proposal that was reviewed
    hash: String,
}

pub(super) fn handle_approve_proposal(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let id = parse_proposal_id(page.path_id)?;
        let ApproveProposalRequest { hash } = read_body(page.body)?;
        approve_or_withdraw_proposal(page, id, AccessRequest::ApproveProposal { id, hash }).await
    })
}

pub(super) fn handle_withdraw_proposal(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let id = parse_proposal_id(page.path_id)?;
        approve_or_withdraw_proposal(page, id, AccessRequest::WithdrawProposal { id }).await
    })
}

/// All current and past grants.
#[derive(Serialize, JsonSchema)]
pub(super) struct GrantList {
    /// `closed` if grants are enforced
    #[schemars(transform = StringKind("AccessMode"))]
    mode: String,
    /// The caller, as the cluster identifies them
    you: Option<String>,
    grants: Vec<Grant>,
}

/// A current or past grant of a role.
#[derive(Serialize, JsonSchema)]
struct Grant {
    principal: String,
    #[schemars(with = "String", transform = StringKind("Role"))]
    role: Role,
    #[schemars(with = "GrantScope")]
    scope: Scope,
    #[schemars(transform = StringKind("time"))]
    granted_at: String,
    granted_by: Option<String>,
    approved_by: Option<String>,
    #[schemars(transform = StringKind("time"))]
    revoked_at: Option<String>,
    revoked_by: Option<String>,
}

impl From<fen_access::Grant> for Grant {
    fn from(grant: fen_access::Grant) -> Self {
        Self {
            principal: grant.principal.into(),
            role: grant.role,
            scope: grant.scope,
            granted_at: format_timestamp(grant.granted_at),
            granted_by: grant.granted_by.map(Into::into),
            approved_by: grant.approved_by.map(Into::into),
            revoked_at: grant.revoked_at.map(format_timestamp),
            revoked_by: grant.revoked_by.map(Into::into),
        }
    }
}

pub(super) fn list_grants(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let reply = page.gateway.execute_access_request(AccessRequest::ListGrants, page.call_context).await?;
        let AccessReply::GrantList { mode, caller, grants } = reply else {
            return Err(malformed_response().into());
        };
        let grants = grants.into_iter().map(Into::into).collect();
        Ok(Some(to_json(&GrantList { mode, you: caller.map(Into::into), grants })))
    })
}

/// The restrictions on a grant. An empty scope is unrestricted.
// An unknown field must be an error, because a misspelt restriction would widen the grant.
#[derive(Deserialize, JsonSchema)]
struct GrantScope {
    ledgers: Option<Vec<u32>>,
    products: Option<Vec<Id>>,
    /// The maximum amount of one operation without approval
    up_to: Option<ExactMoney>,
    /// The maximum total per day without approval
    per_day: Option<ExactMoney>,
    /// The codes of the bank's accounts that are a teller's cash; 1001 if omitted
    cash_codes: Option<Vec<u16>>,
}

impl From<GrantScope> for Scope {
    fn from(scope: GrantScope) -> Self {
        Self {
            ledgers: scope.ledgers.into_iter().flatten().collect(),
            // Scopes compare product ids in decimal form.
            products: scope.products.into_iter().flatten().map(|id| id.0.to_string()).collect(),
            amount_limit: scope.up_to.map(|amount| amount.0.get()),
            daily_limit: scope.per_day.map(|amount| amount.0.get()),
            cash_codes: scope.cash_codes.into_iter().flatten().collect(),
        }
    }
}

/// A role to grant.
#[derive(Deserialize, JsonSchema)]
pub(super) struct GrantRoleRequest {
    /// Such as person/clerk-1 or service/payroll
    principal: Parsed<Principal>,
    #[schemars(transform = StringKind("Role"))]
    role: Parsed<Role>,
    scope: Option<GrantScope>,
    /// The person for whom the principal is an alias
    person: Option<Parsed<Principal>>,
}

pub(super) fn handle_grant_role(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let request: GrantRoleRequest = read_body(page.body)?;
        let command = AccessCommand::Grant {
            principal: request.principal.0,
            role: request.role.0,
            scope: request.scope.map_or_default(Into::into),
            person: request.person.map(|person| person.0),
        };
        execute(page, AccessRequest::GrantOrRevokeRole(command)).await
    })
}

/// A role to revoke.
#[derive(Deserialize, JsonSchema)]
pub(super) struct RevokeRoleRequest {
    principal: Parsed<Principal>,
    /// Omit it to revoke all roles
    #[serde(default)]
    #[schemars(with = "String", transform = StringKind("Role"))]
    role: Option<Parsed<Role>>,
}

pub(super) fn handle_revoke_role(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let RevokeRoleRequest { principal, role } = read_body(page.body)?;
        let command = AccessCommand::Revoke { principal: principal.0, role: role.map(|role| role.0) };
        execute(page, AccessRequest::GrantOrRevokeRole(command)).await
    })
}

/// The most recent matching entries of all nodes, oldest first.
#[derive(Serialize, JsonSchema)]
pub(super) struct AuditTrail {
    #[schemars(with = "Vec<described::AuditEntry>")]
    entries: Vec<AuditEntry>,
    /// The nodes whose entries are missing
    missing_nodes: Vec<MissingNode>,
}

/// A node that did not respond.
#[derive(Serialize, JsonSchema)]
struct MissingNode {
    node: u64,
    reason: String,
}

pub(super) fn query_audit_stream(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let filter = |name: &str| page.query.parameter_text(name).unwrap_or_default().to_owned();
        let who = page.query.parameter_text("who").map(str::parse::<Principal>).transpose();
        let who = who.map_err(|reason| invalid_field("who", reason))?;
        let query = AuditQuery {
            principal: who.map_or_default(|who| who.to_string()),
            operation: filter("op"),
            earliest_time: filter("from"),
            latest_time: filter("to"),
            limit: usize::try_from(page.query.parse_limit()?).unwrap_or(usize::MAX),
            subject: filter("about"),
            excludes_reads: page.query.parse_boolean_parameter("changes")?,
        };
        let reply = page
            .gateway
            .execute_access_request(AccessRequest::QueryAllAuditLogs(query), page.call_context)
            .await?;
        let AccessReply::ClusterAuditEntries { lines, unresponsive_nodes } = reply else {
            return Err(malformed_response().into());
        };
        let missing_nodes =
            unresponsive_nodes.into_iter().map(|(node, reason)| MissingNode { node, reason }).collect();
        Ok(Some(to_json(&AuditTrail { entries: lines, missing_nodes })))
    })
}
