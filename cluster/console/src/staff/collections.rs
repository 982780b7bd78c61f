//! Collections: the work list of overdue loans, upcoming instalments, and each loan's case.

mod case;
mod work_list;

use super::{documents, show};
use crate::components::{StatusColour, render_badge};
use crate::i18n::MessageCatalog;
use crate::session::ConsoleState;
use axum::Router;
use axum::routing::{get, post};
use fen_json::collections::PaymentPromise;
use maud::Html;

pub(super) fn routes() -> Router<ConsoleState> {
    Router::new()
        .route(
            "/console/collections",
            get(work_list::work_list_page).merge(post(work_list::handle_reminder_form)),
        )
        .route("/console/collections/letters.pdf", get(documents::download_reminder_letters))
        .route("/console/collections/{loan}", get(case::case_page))
        .route("/console/collections/{loan}/{action}", post(case::submit))
}

/// Renders the state of a promise to pay as a badge.
fn promise_state_badge(promise: &PaymentPromise) -> Html {
    let strings = &MessageCatalog::current().debt_collection;
    let text = match promise.state.as_str() {
        "open" => strings.promise_open,
        "kept" => strings.promise_kept,
        "broken" => strings.promise_broken,
        "replaced" => strings.promise_replaced,
        other => return show::status_badge(other),
    };
    render_badge(StatusColour::from_status_name(&promise.state), text)
}
