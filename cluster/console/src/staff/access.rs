//! Pages for maker-checker approvals and the audit trail.

use super::forms::PageResult;
use super::proposals::{describe_proposals, list_proposals, now_ms, send_access_request};
use super::show;
use crate::components::{StatusColour, render_badge, render_tabs};
use crate::error::Error;
use crate::i18n::{Staff, fill, status_message};
use crate::layout::{self, render_warning};
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use crate::table::{Cell, ROWS_PER_PAGE, render_cursor_links, render_table};
use axum::extract::Path;
use fen_access::audit::{AuditEntry, AuditQuery, format_timestamp};
use fen_access::proposal::ProposalState;
use fen_access::request::{AccessControlRequest, AccessReply, ProposalEffect, ProposalView};
use fen_access::{Operation, Principal};
use maud::{Html, html};
use std::cmp::Reverse;

pub(super) async fn proposals_page(session: Session) -> PageResult {
    let messages = &session.messages().staff_pages;
    let Some(client) = &session.cluster_client else {
        return Ok(layout::page(&session, messages.proposals, &html! { p { (messages.no_approvals) } }));
    };
    let (mut all, now) = (list_proposals(client).await?, now_ms());
    all.sort_by_key(|view| Reverse((view.proposal.is_open_at(now), view.proposal.id)));
    let descriptions = describe_proposals(&session, &all, true).await?;
    let (open, closed): (Vec<_>, Vec<_>) =
        all.iter().zip(&descriptions).partition(|(view, _)| view.proposal.is_open_at(now));
    let body = html! {
        p.quiet { (messages.proposals_help) }
        @if open.is_empty() { p { (messages.nothing_pending) } }
        @for (view, description) in open { (render_open_proposal(&session, view, description)) }
        @if !closed.is_empty() { h2 { (messages.decided) } (render_closed_proposals(messages, &closed, now)) }
    };
    Ok(layout::page(&session, messages.proposals, &body))
}

/// Renders a proposal that awaits approval, or whose execution is unfinished.
fn render_open_proposal(session: &Session, view: &ProposalView, description: &Html) -> Html {
    let (messages, proposal) = (&session.messages().staff_pages, &view.proposal);
    let principal = proposal.requester.to_string();
    let is_unfinished = matches!(proposal.state, ProposalState::Approved { .. });
    let action = |verb: &str| format!("/console/proposals/{}/{verb}", proposal.id);
    // The hash ensures that exactly the displayed proposal is approved, whatever changes in the meantime.
    let approve_fields = html! {
        input type="hidden" name="hash" value=(proposal.approval_hash());
        button { @if is_unfinished { (messages.complete_proposal) } @else { (messages.approve) } }
    };
    html! {
        section id=(proposal.id) {
            h2 { (messages.proposal) " " (proposal.id) }
            div.request { (description) }
            p { (fill!(messages.requested_at, principal, made_at = truncate_to_minute(&format_timestamp(proposal.created_at_ms)), expires_at = truncate_to_minute(&format_timestamp(proposal.expires_at_ms)))) }
            @if !proposal.justification.is_empty() { p { (messages.reason) ": " (proposal.justification) } }
            @if !view.effects.is_empty() { (render_proposal_effects(messages, &view.effects)) }
            @if is_unfinished {
                p { strong { (messages.unfinished_proposal) } }
            } @else if principal == session.principal {
                p.quiet { (messages.own_proposal) }
                @if proposal.justification.is_empty() { (proposal_reason_form(session, proposal.id)) }
            }
            @if view.may_approve { (layout::render_post_form(session, &action("release"), &approve_fields)) }
            @if view.may_withdraw {
                (layout::render_post_form(session, &action("withdraw"), &html! { button.plain { (messages.withdraw) } }))
            }
        }
    }
}

/// Renders a form that prompts the proposal's author for a reason.
pub(crate) fn proposal_reason_form(session: &Session, proposal: u64) -> Html {
    let messages = &session.messages().staff_pages;
    let fields = html! {
        (layout::render_required_field(messages.reason, "reason", "text", ""))
        button.plain { (messages.give_reason) }
    };
    layout::render_post_form(session, &format!("/console/proposals/{proposal}/reason"), &fields)
}

/// Renders the changes that the proposal would make to the current state.
fn render_proposal_effects(messages: &Staff, effects: &[ProposalEffect]) -> Html {
    let row = |effect: &ProposalEffect| {
        [
            Cell::text(messages.what, show::render_logged_text(&effect.subject)),
            Cell::number(messages.before, show::render_logged_text(&effect.value_before)),
            Cell::number(messages.after, show::render_logged_text(&effect.value_after)),
        ]
    };
    render_table(effects.iter().map(row))
}

/// Truncates a timestamp such as `2026-03-02T09:30:00.123Z` to the minute.
fn truncate_to_minute(timestamp: &str) -> String {
    timestamp.get(..16).unwrap_or(timestamp).replace('T', " ")
}

fn render_closed_proposals(messages: &Staff, proposals: &[(&ProposalView, &Html)], now: u64) -> Html {
    let row = |&(view, description): &(&ProposalView, &Html)| {
        let proposal = &view.proposal;
        let reason = proposal.rejection_reason().filter(|reason| !reason.is_empty());
        [
            Cell::number(messages.proposal, html! { span id=(proposal.id) { (proposal.id) } }),
            Cell::text(messages.what, description),
            Cell::text(messages.requested_by, proposal.requester.to_string()),
            Cell::text(
                messages.decided_by,
                html! { @if let Some(principal) = proposal.decided_by() { (principal.to_string()) } },
            ),
            Cell::text(
                messages.state,
                html! { (show::localized_ledger_term(proposal.status_at(now))) @if let Some(reason) = reason { ": " (status_message(reason)) } },
            ),
        ]
    };
    render_table(proposals.iter().map(row))
}

pub(super) async fn decide_proposal(Path((id, verb)): Path<(u64, String)>, form: PostedForm) -> PageResult {
    let (session, messages) = (&form.session, &form.session.messages().staff_pages);
    let client = session.cluster_client.as_ref().ok_or_else(Error::page_not_found)?;
    let text = |field: &str| form.field_text(field).to_owned();
    let (request, done) = match verb.as_str() {
        "release" => {
            (AccessControlRequest::ApproveProposal { id, hash: text("hash") }, messages.proposal_approved)
        }
        "withdraw" => (AccessControlRequest::WithdrawProposal { id }, messages.proposal_withdrawn),
        "reason" => (
            AccessControlRequest::SetProposalReason { id, reason: text("reason") },
            messages.proposal_reason_saved,
        ),
        _ => return Err(Error::page_not_found()),
    };
    if let Err(mut error) = send_access_request(client, &request).await {
        let decided = list_proposals(client).await.into_iter().flatten().find(|view| view.proposal.id == id);
        if let Some(status) = decided.as_ref().and_then(|view| view.proposal.rejection_reason()) {
            error.message = fill!(messages.proposal_rejected, id, reason = status_message(status));
        }
        return Err(error);
    }
    Ok(redirect_with_flash(session, &format!("/console/proposals#{id}"), &fill!(done, id)))
}

fn parse_audit_query(session: &Session) -> AuditQuery {
    let text = |name: &str| session.parameter(name).to_owned();
    AuditQuery {
        principal: text("who")
            .parse::<Principal>()
            .map_or_else(|_| text("who"), |principal| principal.to_string()),
        operation: text("op"),
        earliest_time: text("from"),
        latest_time: text(if text("after").is_empty() { "to" } else { "after" }),
        subject: show::read(&text("about")).map_or_else(|| text("about"), |number| number.to_string()),
        // The extra line is the first of the next page.
        limit: ROWS_PER_PAGE + 1,
        excludes_reads: text("reads").is_empty(),
    }
}

pub(super) async fn audit_page(session: Session) -> PageResult {
    let messages = &session.messages().staff_pages;
    let Some(client) = &session.cluster_client else {
        return Ok(layout::page(&session, messages.audit, &html! { p { (messages.no_audit) } }));
    };
    let request = AccessControlRequest::QueryAllAuditLogs(parse_audit_query(&session));
    let AccessReply::ClusterAuditEntries { mut lines, unresponsive_nodes: unresponsive } =
        send_access_request(client, &request).await?
    else {
        return Err(Error::service_unavailable(messages.unexpected_response));
    };
    lines.reverse();
    let next = lines.get(ROWS_PER_PAGE).map(|first| first.timestamp.clone());
    lines.truncate(ROWS_PER_PAGE);
    let reads = session.parameter("reads");
    let tabs = [("", messages.audit_changes), ("yes", messages.audit_all)];
    let url = |reads| session.address(&[("reads", reads), ("after", ""), ("before", "")]);
    let tabs = tabs.map(|(value, label)| (url(value), label, value == reads));
    let mut operations: Vec<(String, String)> = vec![(String::new(), messages.every_operation.to_owned())];
    operations.extend(
        Operation::ALL
            .iter()
            .map(|operation| (operation.name().to_owned(), show::localized_ledger_term(operation.name()))),
    );
    let body = html! {
        (render_tabs(messages.audit, &tabs))
        form method="get" action="/console/audit" {
            input type="hidden" name="reads" value=(reads);
            (layout::render_optional_field(messages.user, "who", "text", session.parameter("who")))
            (layout::render_optional_field(messages.audit_subject, "about", "text", session.parameter("about")))
            (layout::render_select(messages.operation, "op", &operations, session.parameter("op")))
            (layout::render_optional_field(messages.from_day, "from", "date", session.parameter("from")))
            (layout::render_optional_field(messages.to_day, "to", "date", session.parameter("to")))
            button.plain { (messages.show) }
        }
        p.quiet { (messages.audit_help) }
        @if !unresponsive.is_empty() {
            (render_warning(html! {
                (messages.audit_unresponsive)
                ul { @for (node, reason) in &unresponsive { li { (session.messages().operator_pages.node) " " (node) ": " (layout::render_untranslated(reason)) } } }
            }))
        }
        (audit_table(messages, &lines))
        (render_cursor_links(&session, next.as_deref()))
    };
    Ok(layout::page(&session, messages.audit, &body))
}

fn audit_table(messages: &Staff, lines: &[AuditEntry]) -> Html {
    let row = |entry: &AuditEntry| {
        let at = entry.timestamp.get(..19).unwrap_or(&entry.timestamp).replace('T', " ");
        // The ledger's rejection of a command that was authorised is an answer with a reason.
        let is_answered = entry.outcome == "answered";
        let outcome = match (is_answered && entry.rejection_reason.is_empty(), entry.is_change()) {
            (true, true) => render_badge(StatusColour::Good, messages.audit_change),
            (true, false) => render_badge(StatusColour::Neutral, messages.audit_read),
            (false, _) if is_answered => render_badge(StatusColour::Bad, messages.rejected),
            // The call was denied, or became a proposal.
            (false, _) if entry.outcome == "refused" => {
                render_badge(StatusColour::Severe, messages.audit_not_executed)
            }
            (false, _) => render_badge(StatusColour::Warning, messages.audit_unknown),
        };
        let reason = match entry.rejection_reason.as_str() {
            "" => html! {},
            status if is_answered => html! { (status_message(status)) },
            denial => layout::render_untranslated(denial),
        };
        [
            Cell::date(messages.when, at),
            Cell::text(messages.user, &entry.principal),
            Cell::text(messages.operation, show::localized_ledger_term(&entry.operation)),
            Cell::text(messages.about, show::render_logged_text(&entry.subject)),
            Cell::text(messages.outcome, outcome),
            Cell::text(messages.audit_reason, reason),
            Cell::text(messages.node, entry.node),
        ]
    };
    render_table(lines.iter().map(row))
}
