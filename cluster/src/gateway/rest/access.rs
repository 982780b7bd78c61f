//! REST endpoints for proposals, grants and the audit trail. Each sends the request that `fen access` or
//! `fen approve` would send, so the gateway authorises and audits both alike.

use super::body::read_fields;
use super::reports::invalid_field;
use super::{PageRequest, PageResponse};
use crate::error::ServeError;
use crate::gateway::{ExecuteError, malformed_response};
use fen_access::access::AccessCommand;
use fen_access::audit::{AuditQuery, format_timestamp};
use fen_access::request::{AccessReply, ProposalView, Request as AccessRequest};
use fen_access::{Grant, Principal, Role, Scope};
use fen_json::terms::Fields;
use fen_json::{FieldError, Json, Path, id, integer, list, text};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const PROPOSAL_STATUSES: [&str; 6] = ["waiting", "expired", "released", "done", "refused", "withdrawn"];

/// Executes a command and returns its confirmation.
async fn execute(page: PageRequest<'_>, request: AccessRequest) -> Result<Option<String>, ExecuteError> {
    let AccessReply::Done { text } = page.gateway.execute_access(request, page.call).await? else {
        return Err(malformed_response().into());
    };
    Ok(Some(json!({ "text": text }).to_string()))
}

fn proposal_json(view: &ProposalView, now_ms: u64) -> Value {
    let proposal = &view.proposal;
    let hash = if view.is_hidden { String::new() } else { proposal.hash() };
    json!({
        "id": proposal.id, "operation": proposal.operation, "text": proposal.text, "reason": proposal.reason,
        "hash": hash, "by": proposal.by, "made_at": format_timestamp(proposal.made_at),
        "expires_at": format_timestamp(proposal.expires_at), "status": proposal.status_at(now_ms),
        "decided_by": proposal.decided_by(), "rejection": proposal.rejection(), "effects": view.effects,
        "may_approve": view.may_release, "may_withdraw": view.may_withdraw, "hidden": view.is_hidden,
    })
}

async fn visible_proposals(page: PageRequest<'_>) -> Result<Vec<ProposalView>, ExecuteError> {
    let reply = page.gateway.execute_access(AccessRequest::Proposals, page.call).await?;
    let AccessReply::Proposals(views) = reply else { return Err(malformed_response().into()) };
    Ok(views)
}

fn proposal_id(text: &str) -> Result<u64, ExecuteError> {
    text.parse().map_err(|_| invalid_field("id", "must be a number"))
}

pub(super) fn list_proposals(page: PageRequest<'_>) -> PageResponse<'_> {
    Box::pin(async move {
        let status = page.query.text("status");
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

pub(super) fn lookup_proposal(page: PageRequest<'_>) -> PageResponse<'_> {
    Box::pin(async move {
        let id = proposal_id(page.id)?;
        let views = visible_proposals(page).await?;
        let view = views.iter().find(|view| view.proposal.id == id);
        Ok(view.map(|view| proposal_json(view, page.gateway.now_ms()).to_string()))
    })
}

/// Approves or withdraws a proposal. Returns `None` if the request fails because there is no such proposal.
async fn decide(
    page: PageRequest<'_>,
    id: u64,
    request: AccessRequest,
) -> Result<Option<String>, ExecuteError> {
    let result = execute(page, request).await;
    let is_rejected = matches!(result, Err(ExecuteError::Serve(ServeError::Rejected(_))));
    if is_rejected && page.gateway.context.router.directory().access.proposals().get(id).is_none() {
        return Ok(None);
    }
    result
}

fn owned_text(json: &Json, path: &Path) -> Result<String, FieldError> {
    text(json, path).map(str::to_owned)
}

pub(super) fn approve(page: PageRequest<'_>) -> PageResponse<'_> {
    Box::pin(async move {
        let id = proposal_id(page.id)?;
        let hash = read_fields(page.body, &["hash"], |fields| fields.required("hash", owned_text))?;
        decide(page, id, AccessRequest::Release { id, hash }).await
    })
}

pub(super) fn withdraw(page: PageRequest<'_>) -> PageResponse<'_> {
    Box::pin(async move {
        let id = proposal_id(page.id)?;
        decide(page, id, AccessRequest::Withdraw { id }).await
    })
}

fn grant_json(grant: &Grant) -> Value {
    json!({
        "principal": grant.principal, "role": grant.role, "scope": grant.scope,
        "granted_at": format_timestamp(grant.granted_at), "granted_by": grant.granted_by,
        "approved_by": grant.released_by, "revoked_at": grant.revoked_at.map(format_timestamp),
        "revoked_by": grant.revoked_by,
    })
}

pub(super) fn list_grants(page: PageRequest<'_>) -> PageResponse<'_> {
    Box::pin(async move {
        let reply = page.gateway.execute_access(AccessRequest::List, page.call).await?;
        let AccessReply::List { mode, you, grants } = reply else { return Err(malformed_response().into()) };
        let grants: Vec<Value> = grants.iter().map(grant_json).collect();
        Ok(Some(json!({"mode": mode, "you": you, "grants": grants}).to_string()))
    })
}

fn principal(json: &Json, path: &Path) -> Result<Principal, FieldError> {
    text(json, path)?.parse::<Principal>().map_err(|reason| path.error(reason))
}

fn role(json: &Json, path: &Path) -> Result<Role, FieldError> {
    text(json, path)?.parse::<Role>().map_err(|reason| path.error(reason))
}

fn ledgers(json: &Json, path: &Path) -> Result<BTreeSet<u32>, FieldError> {
    list(json, path)?.iter().enumerate().map(|(index, json)| integer(json, &path.element(index))).collect()
}

/// Parses product ids into the decimal form in which scopes compare them.
fn products(json: &Json, path: &Path) -> Result<BTreeSet<String>, FieldError> {
    let elements = list(json, path)?.iter().enumerate();
    elements.map(|(index, json)| id(json, &path.element(index)).map(|product| product.to_string())).collect()
}

/// Parses a scope. An unknown field is an error, because a misspelt restriction would widen the grant.
fn scope(json: &Json, path: &Path) -> Result<Scope, FieldError> {
    let fields = Fields::of(json, path, &["ledgers", "products", "up_to", "per_day"])?;
    Ok(Scope {
        ledgers: fields.optional("ledgers", ledgers)?.unwrap_or_default(),
        products: fields.optional("products", products)?.unwrap_or_default(),
        up_to: fields.optional("up_to", integer)?,
        per_day: fields.optional("per_day", integer)?,
    })
}

fn parse_grant(fields: &Fields) -> Result<AccessCommand, FieldError> {
    Ok(AccessCommand::Grant {
        principal: fields.required("principal", principal)?,
        role: fields.required("role", role)?,
        scope: fields.optional("scope", scope)?.unwrap_or_default(),
        person: fields.optional("person", principal)?,
    })
}

pub(super) fn grant(page: PageRequest<'_>) -> PageResponse<'_> {
    Box::pin(async move {
        let command = read_fields(page.body, &["principal", "role", "scope", "person"], parse_grant)?;
        execute(page, AccessRequest::Order(command)).await
    })
}

fn parse_revocation(fields: &Fields) -> Result<AccessCommand, FieldError> {
    Ok(AccessCommand::Revoke {
        principal: fields.required("principal", principal)?,
        role: fields.optional("role", role)?,
    })
}

pub(super) fn revoke(page: PageRequest<'_>) -> PageResponse<'_> {
    Box::pin(async move {
        let command = read_fields(page.body, &["principal", "role"], parse_revocation)?;
        execute(page, AccessRequest::Order(command)).await
    })
}

pub(super) fn audit(page: PageRequest<'_>) -> PageResponse<'_> {
    Box::pin(async move {
        let filter = |name: &str| page.query.text(name).unwrap_or_default().to_owned();
        let who = page.query.text("who").map(str::parse::<Principal>).transpose();
        let who = who.map_err(|reason| invalid_field("who", reason))?;
        let query = AuditQuery {
            who: who.map(|who| who.to_string()).unwrap_or_default(),
            op: filter("op"),
            from: filter("from"),
            to: filter("to"),
            limit: usize::try_from(page.query.parse_limit()?).unwrap_or(usize::MAX),
            about: filter("about"),
            changes: page.query.is_set("changes")?,
        };
        let reply = page.gateway.execute_access(AccessRequest::AuditOfAll(query), page.call).await?;
        let AccessReply::AuditOfAll { lines, silent } = reply else {
            return Err(malformed_response().into());
        };
        let missing: Vec<Value> =
            silent.iter().map(|(node, reason)| json!({"node": node, "reason": reason})).collect();
        Ok(Some(json!({"entries": lines, "missing_nodes": missing}).to_string()))
    })
}
