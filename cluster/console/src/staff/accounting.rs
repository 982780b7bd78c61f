//! The general ledger: financial statements, the daily journal and manual journal vouchers.
//!
//! Account names come from the bank's chart of accounts; see [`BankSettings`](crate::bank_settings::BankSettings).

mod statements;
mod vouchers;

use super::show;
use crate::error::Error;
use crate::layout;
use crate::session::{ConsoleState, Session};
use axum::Router;
use axum::routing::{get, post};
use fen_terms::Day;
use maud::html;

pub(super) fn routes() -> Router<ConsoleState> {
    Router::new()
        .route("/console/balance-sheet", get(statements::balance_sheet_page))
        .route("/console/income-statement", get(statements::income_statement_page))
        .route("/console/journal", get(statements::journal_page))
        .route("/console/vouchers", get(vouchers::vouchers_page).merge(post(vouchers::post_voucher)))
        .route("/console/vouchers/{voucher}/reverse", post(vouchers::reverse_voucher))
}

/// Returns the business date, or else a page with this title that explains how the bank gets one.
async fn require_business_date(session: &Session, title: &str) -> Result<Day, Error> {
    let notice =
        || layout::render_page(session, title, &html! { p { (session.messages().reports.not_set_up) } });
    show::fetch_business_date(session).await?.ok_or_else(|| Error::interruption(notice()))
}
