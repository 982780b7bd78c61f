//! Review, then confirm: the step between a form and a write that moves money or cannot be undone.
//!
//! A form's action runs twice, against a connection that intercepts its first command and has the ledger preview it.
//! The first run ends there, with a page that shows the command and its effects. That page submits the form again,
//! with a digest of what it showed, and the second run executes the command only if its review has the same digest.
//!
//! **Invariants.** No form has review code of its own, so a review cannot differ from the write. A review stores
//! nothing, so any node can accept its confirmation.
//!
//! **Limit.** The digest guards against mistakes, not against the user: the ledger authorises the write.

mod command;
mod effects;

pub(super) use command::{named_accounts, named_loans, render_command};

use super::show;
use crate::cookies::encode_hex;
use crate::error::Error;
use crate::i18n::status_message;
use crate::layout;
use crate::posted::{PostedForm, REVIEWED_FIELD};
use fen_book::agreement::command::{AgreementAction, AgreementCommand};
use fen_book::loan::command::LoanReply;
use fen_book::{Reply, TimestampedStatus};
use fen_connection::{Connection, ConnectionError, ErrorCause, Interceptor, Preview};
use fen_ledger::Body;
use maud::{Html, html};
use sha2::{Digest as _, Sha256};
use std::sync::OnceLock;

/// Returns the review page, unless the form confirms exactly these `facts`. The page also shows `context`, which may
/// change without a new review. `back` is where the user goes instead of confirming.
pub(super) fn confirm(
    posted: &PostedForm,
    back: &str,
    facts: &Html,
    context: impl FnOnce() -> Html,
) -> Result<(), Error> {
    let reviewed = posted.field_text(REVIEWED_FIELD);
    let current = encode_hex(&Sha256::digest(facts.clone().into_string())[..16]);
    if reviewed == current {
        return Ok(());
    }
    let strings = &posted.session.messages().customer_pages;
    let body = html! {
        @if reviewed.is_empty() { p.quiet { (strings.confirm_help) } } @else { (render_warning(strings.facts_changed)) }
        (facts)
        (context())
        form method="post" action=(posted.session.request_path) {
            (posted.render_hidden_copy())
            input type="hidden" name=(REVIEWED_FIELD) value=(current);
            button { (strings.confirm_yes) }
        }
        p { (show::render_link(back, strings.confirm_no)) }
    };
    Err(Error::interruption(layout::render_page(&posted.session, strings.confirm_title, &body)))
}

/// Renders something that the user should notice before confirming.
pub(super) fn render_warning(text: impl maud::ToHtml) -> Html {
    html! { div role="alert" { (layout::render_warning(text)) } }
}

/// Runs a form's action. Returns the review page instead of its result, unless the form confirms the review.
pub(super) fn run_reviewed<T>(
    books: &dyn Connection,
    posted: &PostedForm,
    back: &str,
    action: impl FnOnce(&dyn Connection) -> T,
) -> Result<T, Error> {
    // Whether the first command was confirmed, or else its review page.
    let verdict: OnceLock<Result<(), Error>> = OnceLock::new();
    let on_write = |books: &dyn Connection, command: Body| -> Result<Reply, ConnectionError> {
        if verdict.get().is_none() && !is_harmless(&command) {
            let preview = match books.preview(command.clone()) {
                Ok(preview) => match rejection(&preview).as_deref() {
                    // A repetition needs no review. A rejection is not sent, so that it uses up no id.
                    Some("exists") => return books.execute(command),
                    Some(_) => return Ok(preview.reply),
                    None => Some(preview),
                },
                Err(error) if error.cause() == Some(&ErrorCause::SpansShards) => None,
                Err(error) => return Err(error),
            };
            verdict.get_or_init(|| ask(books, posted, back, &command, preview.as_ref()));
        }
        if let Some(Err(_review_page)) = verdict.get() {
            return Err(ConnectionError::invalid_request("the command awaits its review"));
        }
        books.execute(command)
    };
    let result = action(&Interceptor { books, on_write, unsupported: "this write cannot be reviewed" });
    verdict.into_inner().unwrap_or(Ok(())).map(|()| result)
}

/// Renders what the requester of a command that awaits approval saw below its description, as of now.
pub(super) fn render_for_approver(books: &dyn Connection, command: &Body) -> Html {
    let preview = books.preview(command.clone()).ok();
    html! {
        @if let Some(status) = preview.as_ref().and_then(rejection) { (render_warning(status_message(&status))) }
        (effects::render_effects(books, command, preview.as_ref()))
        (effects::render_context(books, command, preview.as_ref()))
    }
}

fn ask(
    books: &dyn Connection,
    posted: &PostedForm,
    back: &str,
    command: &Body,
    preview: Option<&Preview>,
) -> Result<(), Error> {
    let strings = &posted.session.messages().customer_pages;
    let facts = html! {
        div.request { (render_command(books, command)) }
        @for text in ["purpose", "narrative", "reason"].map(|field| posted.field_text(field)) {
            @if !text.is_empty() { p { q { (text) } } }
        }
        @if preview.is_none() { p.message.careful { (strings.no_preview_across_shards) } }
        @if preview.is_some_and(|preview| preview.needs_approval) { p.message.careful { (strings.will_need_approval) } }
        (effects::render_effects(books, command, preview))
    };
    confirm(posted, back, &facts, || effects::render_context(books, command, preview))
}

/// Returns whether a command only changes a setting that the same form can change back.
fn is_harmless(command: &Body) -> bool {
    use AgreementAction::{Collections, EndRule, Hold, SetRule};
    let Body::Agreements(body) = command else { return false };
    let Ok(AgreementCommand::Orders(orders)) = AgreementCommand::decode(body) else { return false };
    orders.iter().all(|order| matches!(order.act, Collections(_) | SetRule(_) | EndRule | Hold { .. }))
}

/// Returns the status of a command that would have no effect. It is `exists` for a repetition.
fn rejection(preview: &Preview) -> Option<String> {
    fn names<S: ToString>(outcomes: &[TimestampedStatus<S>]) -> Vec<String> {
        outcomes.iter().map(|outcome| outcome.status.to_string()).collect()
    }
    let names = match &preview.reply {
        Reply::Transfers(outcomes) => names(outcomes),
        Reply::Limits(outcomes) => names(outcomes),
        Reply::Agreements(outcomes) => names(outcomes),
        Reply::Loans(LoanReply::Orders(outcomes)) => names(outcomes),
        Reply::Loans(LoanReply::Product(outcome)) => vec![outcome.status.name().to_owned()],
        Reply::Loans(LoanReply::DayEnd(_))
        | Reply::Accounts(_)
        | Reply::Receipts(_)
        | Reply::Openings(_)
        | Reply::ChainEnds(_)
        | Reply::Batch(_)
        | Reply::Done => return None,
    };
    let has_effect = names.iter().any(|name| name == "created" || name == "set");
    names
        .into_iter()
        .min_by_key(|name| (name != "exists", name == "linked_event_failed"))
        .filter(|_| !has_effect)
}
