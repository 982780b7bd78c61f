//! REST endpoints for proposals, grants and the audit trail. Each sends the request that `fen access` or
//! `fen approve` would send, so the gateway authorises and audits both alike.

use super::body::parse_body_fields;
use super::reports::invalid_field;
use super::{JsonEndpointRequest, JsonEndpointResponse};
use crate::{ExecuteError, malformed_response};
use fen_access::access::AccessCommand;
use fen_access::audit::{AuditQuery, format_timestamp};
use fen_access::request::{AccessControlRequest as AccessRequest, AccessReply, ProposalView};
use fen_access::{Grant, Principal, Role, Scope};
use fen_base::error::ServeError;
use fen_json::terms::ObjectFields;
use fen_json::{FieldError, FieldPath, Json, expect_list, id, parse_integer, parse_string};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const PROPOSAL_STATUSES: [&str; 6] = ["waiting", "expired", "released", "done", "refused", "withdrawn"];

/// Executes a command and returns its confirmation.
async fn execute(
    page: JsonEndpointRequest<'_>,
    request: AccessRequest,
) -> Result<Option<String>, ExecuteError> {
    let AccessReply::Done { text } = page.gateway.execute_access_request(request, page.call_context).await?
    else {
        return Err(malformed_response().into());
    };
    Ok(Some(json!({ "text": text }).to_string()))
}

fn proposal_json(view: &ProposalView, now_ms: u64) -> Value {
    let proposal = &view.proposal;
    let hash = if view.are_details_hidden { String::new() } else { proposal.approval_hash() };
    json!({
        "id": proposal.id, "operation": proposal.operation, "text": proposal.description, "reason": proposal.justification,
        "hash": hash, "by": proposal.requester, "made_at": format_timestamp(proposal.created_at_ms),
        "expires_at": format_timestamp(proposal.expires_at_ms), "status": proposal.status_at(now_ms),
        "decided_by": proposal.decided_by(), "rejection": proposal.rejection_reason(), "effects": view.effects,
        "may_approve": view.may_approve, "may_withdraw": view.may_withdraw, "hidden": view.are_details_hidden,
    })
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
        let proposals: Vec<Value> = views.map(|view| proposal_json(view, now_ms)).collect();
        Ok(Some(json!({ "proposals": proposals }).to_string()))
    })
}

pub(super) fn lookup_proposal(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let id = parse_proposal_id(page.path_id)?;
        let views = visible_proposals(page).await?;
        let view = views.iter().find(|view| view.proposal.id == id);
        Ok(view.map(|view| proposal_json(view, page.gateway.now_ms()).to_string()))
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

fn parse_owned_string(json: &Json, path: &FieldPath) -> Result<String, FieldError> {
    parse_string(json, path).map(str::to_owned)
}

pub(super) fn handle_approve_proposal(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let id = parse_proposal_id(page.path_id)?;
        let hash = parse_body_fields(page.body, &["hash"], |fields| {
            fields.parse_required("hash", parse_owned_string)
        })?;
        approve_or_withdraw_proposal(page, id, AccessRequest::ApproveProposal { id, hash }).await
    })
}

pub(super) fn handle_withdraw_proposal(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let id = parse_proposal_id(page.path_id)?;
        approve_or_withdraw_proposal(page, id, AccessRequest::WithdrawProposal { id }).await
    })
}

fn grant_json(grant: &Grant) -> Value {
    json!({
        "principal": grant.principal, "role": grant.role, "scope": grant.scope,
        "granted_at": format_timestamp(grant.granted_at), "granted_by": grant.granted_by,
        "approved_by": grant.approved_by, "revoked_at": grant.revoked_at.map(format_timestamp),
        "revoked_by": grant.revoked_by,
    })
}

pub(super) fn list_grants(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let reply = page.gateway.execute_access_request(AccessRequest::ListGrants, page.call_context).await?;
        let AccessReply::GrantList { mode, caller, grants } = reply else {
            return Err(malformed_response().into());
        };
        let grants: Vec<Value> = grants.iter().map(grant_json).collect();
        Ok(Some(json!({"mode": mode, "you": caller, "grants": grants}).to_string()))
    })
}

fn parse_principal(json: &Json, path: &FieldPath) -> Result<Principal, FieldError> {
    parse_string(json, path)?.parse::<Principal>().map_err(|error| path.field_error(error.to_string()))
}

fn parse_role(json: &Json, path: &FieldPath) -> Result<Role, FieldError> {
    parse_string(json, path)?.parse::<Role>().map_err(|error| path.field_error(error.to_string()))
}

fn parse_set<T: Ord>(
    json: &Json,
    path: &FieldPath,
    parse: fn(&Json, &FieldPath) -> Result<T, FieldError>,
) -> Result<BTreeSet<T>, FieldError> {
    expect_list(json, path)?
        .iter()
        .enumerate()
        .map(|(index, json)| parse(json, &path.element(index)))
        .collect()
}

/// Parses product ids into the decimal form in which scopes compare them.
fn parse_product_ids(json: &Json, path: &FieldPath) -> Result<BTreeSet<String>, FieldError> {
    parse_set(json, path, |json, path| id(json, path).map(|product| product.to_string()))
}

/// Parses a scope. An unknown field is an error, because a misspelt restriction would widen the grant.
fn parse_scope(json: &Json, path: &FieldPath) -> Result<Scope, FieldError> {
    let fields =
        ObjectFields::from_json(json, path, &["ledgers", "products", "up_to", "per_day", "cash_codes"])?;
    Ok(Scope {
        ledgers: fields
            .parse_optional("ledgers", |json, path| parse_set(json, path, parse_integer))?
            .unwrap_or_default(),
        products: fields.parse_optional("products", parse_product_ids)?.unwrap_or_default(),
        amount_limit: fields.parse_optional("up_to", parse_integer)?,
        daily_limit: fields.parse_optional("per_day", parse_integer)?,
        cash_codes: fields
            .parse_optional("cash_codes", |json, path| parse_set(json, path, parse_integer))?
            .unwrap_or_default(),
    })
}

fn parse_grant(fields: &ObjectFields) -> Result<AccessCommand, FieldError> {
    Ok(AccessCommand::Grant {
        principal: fields.parse_required("principal", parse_principal)?,
        role: fields.parse_required("role", parse_role)?,
        scope: fields.parse_optional("scope", parse_scope)?.unwrap_or_default(),
        person: fields.parse_optional("person", parse_principal)?,
    })
}

pub(super) fn handle_grant_role(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let command = parse_body_fields(page.body, &["principal", "role", "scope", "person"], parse_grant)?;
        execute(page, AccessRequest::GrantOrRevokeRole(command)).await
    })
}

fn parse_revocation(fields: &ObjectFields) -> Result<AccessCommand, FieldError> {
    Ok(AccessCommand::Revoke {
        principal: fields.parse_required("principal", parse_principal)?,
        role: fields.parse_optional("role", parse_role)?,
    })
}

pub(super) fn handle_revoke_role(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let command = parse_body_fields(page.body, &["principal", "role"], parse_revocation)?;
        execute(page, AccessRequest::GrantOrRevokeRole(command)).await
    })
}

pub(super) fn query_audit_stream(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let filter = |name: &str| page.query.parameter_text(name).unwrap_or_default().to_owned();
        let who = page.query.parameter_text("who").map(str::parse::<Principal>).transpose();
        let who = who.map_err(|reason| invalid_field("who", reason))?;
        let query = AuditQuery {
            principal: who.map(|who| who.to_string()).unwrap_or_default(),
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
        let missing: Vec<Value> =
            unresponsive_nodes.iter().map(|(node, reason)| json!({"node": node, "reason": reason})).collect();
        Ok(Some(json!({"entries": lines, "missing_nodes": missing}).to_string()))
    })
}
