//! Collections: the work list of overdue loans, upcoming instalments, and each loan's case.

mod case;
mod work_list;

use super::{documents, show};
use crate::components::{Tone, badge};
use crate::i18n::MessageCatalog;
use crate::route::{get, post};
use crate::session::Site;
use axum::Router;
use fen_json::collections::PaymentPromise;
use maud::Markup;

pub(super) fn routes() -> Router<Site> {
    Router::new()
        .route("/console/collections", get(work_list::page).merge(post(work_list::remind)))
        .route("/console/collections/letters.pdf", get(documents::reminder_letters))
        .route("/console/collections/{loan}", get(case::page))
        .route("/console/collections/{loan}/{action}", post(case::submit))
}

/// Renders the state of a promise to pay as a badge.
fn promise_state(promise: &PaymentPromise) -> Markup {
    let strings = &MessageCatalog::current().collections;
    let text = match promise.state.as_str() {
        "open" => strings.promise_open,
        "kept" => strings.promise_kept,
        "broken" => strings.promise_broken,
        "replaced" => strings.promise_replaced,
        other => return show::status(other),
    };
    badge(Tone::of_status(&promise.state), text)
}
