//! Collections: the work list of overdue loans, upcoming instalments, and each loan's case.

mod case;
mod work_list;

use super::show;
use crate::components::{Tone, badge};
use crate::i18n::MessageCatalog;
use crate::route::{get, post};
use crate::session::{Session, Site};
use axum::Router;
use fen_connection::report_query;
use fen_json::collections::{CollectionCase, PaymentPromise};
use maud::Markup;

pub(super) fn routes() -> Router<Site> {
    Router::new()
        .route("/console/collections", get(work_list::page).merge(post(work_list::remind)))
        .route("/console/collections/{loan}", get(case::page))
        .route("/console/collections/{loan}/{action}", post(case::submit))
}

/// Returns the loans that have a reminder letter: those that are overdue and have a schedule of instalments.
async fn loans_with_letters(session: &Session, cases: &[&CollectionCase]) -> Vec<u128> {
    let mut loans: Vec<u128> =
        cases.iter().filter(|case| case.overdue.0 > 0).map(|case| case.loan_id.0).collect();
    if !loans.is_empty() {
        let query = report_query::TakingsLoans(loans.clone());
        let takings = session.query(move |books| books.run_report(query)).await.unwrap_or_default();
        loans.retain(|loan| takings.iter().flatten().all(|found| found.id.0 != *loan));
    }
    loans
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
