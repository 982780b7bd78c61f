//! Pages for maker-checker approvals and the audit trail.

use super::forms::PageResult;
use super::proposals::{now_ms, send_access_request};
use super::show::{self, PageQuery, query_param};
use crate::error::Error;
use crate::i18n::{Staff, fill};
use crate::layout::{self, Cell, MessageSeverity, render_responsive_table};
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use axum::extract::Path;
use axum::response::IntoResponse;
use fen_access::Operation;
use fen_access::audit::{AuditEntry, AuditQuery, format_timestamp};
use fen_access::proposal::ProposalState;
use fen_access::request::{AccessControlRequest, AccessReply, ProposalEffect, ProposalView};
use fen_api::Client;
use maud::{Markup, html};

/// The number of audit trail lines per page.
const AUDIT_LINES_PER_PAGE: usize = 200;

/// Returns the cluster client. An embedded ledger has neither proposals nor an audit trail.
fn cluster_client(session: &Session) -> Option<&Client> {
    session.cluster_client.as_ref()
}

fn unexpected_reply_error(messages: &Staff) -> Error {
    Error::service_unavailable(messages.unexpected_response)
}

pub(super) async fn proposals_page(session: Session) -> PageResult {
    let messages = &session.messages().staff_pages;
    let Some(client) = cluster_client(&session) else {
        return Ok(layout::render_page(
            &session,
            messages.proposals,
            &html! { p { (messages.no_approvals) } },
        )
        .into_response());
    };
    let AccessReply::Proposals(mut all) =
        send_access_request(client, &AccessControlRequest::ListProposals).await?
    else {
        return Err(unexpected_reply_error(messages));
    };
    all.reverse();
    let now = now_ms();
    let (open, closed): (Vec<&ProposalView>, Vec<&ProposalView>) =
        all.iter().partition(|view| view.proposal.is_open_at(now));
    let body = html! {
        p.quiet { (messages.proposals_help) }
        @if open.is_empty() { p { (messages.nothing_pending) } }
        @for view in open { (render_open_proposal(&session, view)) }
        @if !closed.is_empty() { h2 { (messages.decided) } (render_closed_proposals(messages, &closed, now)) }
    };
    Ok(layout::render_page(&session, messages.proposals, &body).into_response())
}

/// Renders a proposal that awaits approval, or whose execution is unfinished.
fn render_open_proposal(session: &Session, view: &ProposalView) -> Markup {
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
            h2 { (proposal.id) ": " (show::message_with_customer_names(&proposal.description)) }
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
pub(crate) fn proposal_reason_form(session: &Session, proposal: u64) -> Markup {
    let messages = &session.messages().staff_pages;
    let fields = html! {
        (layout::render_required_field(messages.reason, "reason", "text", ""))
        button.plain { (messages.give_reason) }
    };
    layout::render_post_form(session, &format!("/console/proposals/{proposal}/reason"), &fields)
}

/// Renders the changes that the proposal would make to the current state.
fn render_proposal_effects(messages: &Staff, effects: &[ProposalEffect]) -> Markup {
    let row = |effect: &ProposalEffect| {
        [
            Cell::text(messages.what, &effect.subject),
            Cell::number(messages.before, &effect.value_before),
            Cell::number(messages.after, &effect.value_after),
        ]
    };
    render_responsive_table(effects.iter().map(row))
}

/// Truncates a timestamp such as `2026-03-02T09:30:00.123Z` to the minute.
fn truncate_to_minute(timestamp: &str) -> String {
    timestamp.get(..16).unwrap_or(timestamp).replace('T', " ")
}

fn render_closed_proposals(messages: &Staff, proposals: &[&ProposalView], now: u64) -> Markup {
    let row = |view: &&ProposalView| {
        let proposal = &view.proposal;
        let reason = proposal.rejection_reason().filter(|reason| !reason.is_empty());
        [
            Cell::number(messages.number, html! { span id=(proposal.id) { (proposal.id) } }),
            Cell::text(messages.what, &proposal.description),
            Cell::text(messages.requested_by, proposal.requester.to_string()),
            Cell::text(
                messages.decided_by,
                html! { @if let Some(principal) = proposal.decided_by() { (principal.to_string()) } },
            ),
            Cell::text(
                messages.state,
                html! { (proposal.status_at(now)) @if let Some(reason) = reason { ": " (crate::i18n::rejection_field_and_message(reason).1) } },
            ),
        ]
    };
    render_responsive_table(proposals.iter().map(row))
}

pub(super) async fn decide_proposal(Path((id, verb)): Path<(u64, String)>, form: PostedForm) -> PageResult {
    let (session, messages) = (&form.session, &form.session.messages().staff_pages);
    let client = cluster_client(session).ok_or_else(Error::page_not_found)?;
    let request = match verb.as_str() {
        "release" => AccessControlRequest::ApproveProposal { id, hash: form.field_text("hash").to_owned() },
        "withdraw" => AccessControlRequest::WithdrawProposal { id },
        "reason" => {
            AccessControlRequest::SetProposalReason { id, reason: form.field_text("reason").to_owned() }
        }
        _ => return Err(Error::page_not_found()),
    };
    let AccessReply::Done { text } = send_access_request(client, &request).await? else {
        return Err(unexpected_reply_error(messages));
    };
    Ok(redirect_with_flash(session, &format!("/console/proposals#{id}"), &text))
}

pub(super) async fn audit_page(session: Session, params: PageQuery) -> PageResult {
    let messages = &session.messages().staff_pages;
    let Some(client) = cluster_client(&session) else {
        return Ok(layout::render_page(&session, messages.audit, &html! { p { (messages.no_audit) } })
            .into_response());
    };
    let text = |name: &str| query_param(&params, name).to_owned();
    let principal = match text("who") {
        principal if principal.is_empty() || principal.contains('/') => principal,
        principal => format!("person/{principal}"),
    };
    let subject = match show::read(&text("about")) {
        Some(number) => number.to_string(),
        None => text("about"),
    };
    // One extra line reveals whether there are more.
    let limit = AUDIT_LINES_PER_PAGE + 1;
    let (op, earliest_time, latest_time) = (text("op"), text("from"), text("to"));
    let query = AuditQuery {
        principal,
        operation: op,
        earliest_time,
        latest_time,
        subject,
        limit,
        ..AuditQuery::default()
    };
    let request = AccessControlRequest::QueryAllAuditLogs(query);
    let AccessReply::ClusterAuditEntries { mut lines, unresponsive_nodes: unresponsive } =
        send_access_request(client, &request).await?
    else {
        return Err(unexpected_reply_error(messages));
    };
    lines.reverse();
    let has_more = lines.len() > AUDIT_LINES_PER_PAGE;
    lines.truncate(AUDIT_LINES_PER_PAGE);
    let (changes, reads): (Vec<AuditEntry>, Vec<AuditEntry>) =
        lines.into_iter().partition(AuditEntry::is_change);
    let mut operations: Vec<(String, String)> = vec![(String::new(), messages.every_operation.to_owned())];
    operations.extend(
        Operation::ALL
            .iter()
            .map(|operation| (operation.name().to_owned(), show::localized_ledger_term(operation.name()))),
    );
    let body = html! {
        form method="get" action="/console/audit" {
            (layout::render_optional_field(messages.user, "who", "text", query_param(&params, "who")))
            (layout::render_optional_field(messages.audit_subject, "about", "text", query_param(&params, "about")))
            (layout::render_select(messages.operation, "op", &operations, query_param(&params, "op")))
            (layout::render_optional_field(messages.from_day, "from", "date", query_param(&params, "from")))
            (layout::render_optional_field(messages.to_day, "to", "date", query_param(&params, "to")))
            button.plain { (messages.show) }
        }
        p.quiet { (messages.audit_help) }
        @if !unresponsive.is_empty() {
            (layout::render_message(MessageSeverity::Warning, &html! {
                (messages.audit_unresponsive)
                ul { @for (node, reason) in &unresponsive { li { (session.messages().operator_pages.node) " " (node) ": " (reason) } } }
            }))
        }
        @if has_more { (layout::render_message(MessageSeverity::Warning, &html! { p { (fill!(messages.audit_more, lines_max = AUDIT_LINES_PER_PAGE)) } })) }
        h2 { (messages.audit_changes) }
        (audit_table(messages, &changes))
        details open[changes.is_empty()] {
            summary { (fill!(messages.audit_reads, reads = reads.len())) }
            (audit_table(messages, &reads))
        }
    };
    Ok(layout::render_page(&session, messages.audit, &body).into_response())
}

fn audit_table(messages: &Staff, lines: &[AuditEntry]) -> Markup {
    let row = |entry: &AuditEntry| {
        let at = entry.timestamp.get(..19).unwrap_or(&entry.timestamp).replace('T', " ");
        [
            Cell::text(messages.when, at),
            Cell::text(messages.user, &entry.principal),
            Cell::text(messages.operation, show::localized_ledger_term(&entry.operation)),
            Cell::text(messages.about, show::message_with_customer_names(&entry.subject)),
            Cell::text(messages.outcome, show::localized_ledger_term(&entry.outcome)),
            Cell::text(messages.audit_reason, &entry.rejection_reason),
            Cell::text(messages.node, entry.node),
        ]
    };
    render_responsive_table(lines.iter().map(row))
}
