//! Requests to the cluster's access control, such as those about proposals.

use super::{review, show};
use crate::components::is_blank;
use crate::error::Error;
use crate::i18n::MessageCatalog;
use crate::posted::redirect_with_flash;
use crate::session::Session;
use axum::response::Response;
use fen_access::request::{AccessControlRequest, AccessReply, ProposalView};
use fen_access::role::Permission;
use fen_api::Client;
use fen_api::preview::decode_proposed_command;
use fen_ledger::Body;
use maud::{Html, html};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::time::timeout;

/// The number of proposals on a page whose commands are described in full, which takes lookups.
const DESCRIBED_PROPOSALS_MAX: usize = 50;

/// How long a page that is usable without proposals waits for them.
pub(super) const WAITING_LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// Describes each proposal as its requester's review did, and an open one in full if `is_review`. The others keep the cluster's summary.
pub(super) async fn describe_proposals(
    session: &Session,
    views: &[ProposalView],
    is_review: bool,
) -> Result<Vec<Html>, Error> {
    let views = views.to_vec();
    let described = session.query_ledger(move |books| {
        let described =
            views.iter().enumerate().map(|(index, ProposalView { proposal, may_withdraw, .. })| {
                let command = decode_proposed_command(&proposal.encoded_request)
                    .filter(|_| index < DESCRIBED_PROPOSALS_MAX);
                let lines = command.as_ref().map(|command| review::render_command(books, command));
                // A preview needs the right to write, which the requester and the approvers have.
                let reviewed = command.filter(|_| is_review && *may_withdraw);
                html! {
                    @if let Some(lines) = lines.filter(|lines| !is_blank(lines)) { (lines) }
                    @else { div { (show::render_logged_text(&proposal.description)) } }
                    @if let Some(command) = reviewed { (review::render_for_approver(books, &command)) }
                }
            });
        Ok(described.collect())
    });
    described.await
}

pub(super) async fn send_access_request(
    client: &Client,
    request: &AccessControlRequest,
) -> Result<AccessReply, Error> {
    let malformed = |error: serde_json::Error| Error::service_unavailable(error.to_string());
    let reply = client.send_access_command(&serde_json::to_string(request).map_err(malformed)?).await?;
    serde_json::from_str(&reply).map_err(malformed)
}

/// Returns all proposals that the user may see.
pub(super) async fn list_proposals(client: &Client) -> Result<Vec<ProposalView>, Error> {
    let AccessReply::Proposals(all) =
        send_access_request(client, &AccessControlRequest::ListProposals).await?
    else {
        return Err(Error::service_unavailable(MessageCatalog::current().staff_pages.unexpected_response));
    };
    Ok(all)
}

/// Renders each open proposal that is `wanted`, as an item of a list. An embedded ledger has none.
pub(super) async fn render_open_proposals(
    session: &Session,
    wanted: impl Fn(&ProposalView) -> bool,
) -> Result<Html, Error> {
    let client = session
        .cluster_client
        .as_ref()
        .filter(|_| session.has_permission(Permission::ViewProductsAndProposals));
    let Some(client) = client else { return Ok(html! {}) };
    let mut views = list_proposals(client).await?;
    views.retain(|view| view.proposal.is_open_at(now_ms()) && wanted(view));
    let descriptions = describe_proposals(session, &views, false).await?;
    Ok(html! { @for (view, description) in views.iter().zip(descriptions) {
        li { a href={ "/console/proposals#" (view.proposal.id) } { (session.messages().staff_pages.proposal) " " (view.proposal.id) } (description) }
    } })
}

/// Renders the proposals about an account or a loan, whose page stays usable without them.
pub(super) async fn render_waiting(session: &Session, is_about: impl Fn(&Body) -> bool) -> Html {
    let open = render_open_proposals(session, move |view| {
        decode_proposed_command(&view.proposal.encoded_request).is_some_and(|command| is_about(&command))
    });
    let items = timeout(WAITING_LOOKUP_TIMEOUT, open).await.ok().and_then(Result::ok).unwrap_or_default();
    html! { @if !is_blank(&items) { h2 { (session.messages().errors.awaiting_approval_title) } ul.people { (items) } } }
}

pub(super) fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// If a form's request is now awaiting approval, attaches the form's reason to the proposal and redirects to
/// it.
pub(super) async fn attach_reason_to_proposal(
    session: &Session,
    rejected: &Error,
    reason: &str,
) -> Option<Response> {
    let id = rejected.proposal.filter(|_| !reason.is_empty())?;
    let request = AccessControlRequest::SetProposalReason { id, reason: reason.to_owned() };
    // If this fails, the proposal still exists, and its page prompts for the reason.
    send_access_request(session.cluster_client.as_ref()?, &request).await.ok()?;
    let messages = session.messages();
    let flash = format!("{} {} {id}", messages.errors.awaiting_approval, messages.errors.proposal);
    Some(redirect_with_flash(session, &format!("/console/proposals#{id}"), &flash))
}
