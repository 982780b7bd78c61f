//! The general ledger: financial statements, the daily journal and manual journal vouchers.
//!
//! Account names come from the bank's chart of accounts; see [`BankSettings`].

mod statements;
mod vouchers;

use super::show;
use crate::bank_settings::BankSettings;
use crate::i18n::MessageCatalog;
use crate::layout::{self, MessageSeverity};
use crate::session::ConsoleState;
use axum::Router;
use axum::routing::{get, post};
use fen_accounting::{AccountingError, Chart};
use fen_connection::ConnectionError;
use maud::{Html, html};
use std::sync::Arc;

pub(super) fn routes() -> Router<ConsoleState> {
    Router::new()
        .route("/console/balance-sheet", get(statements::balance_sheet_page))
        .route("/console/income-statement", get(statements::income_statement_page))
        .route("/console/journal", get(statements::journal_page))
        .route("/console/vouchers", get(vouchers::vouchers_page).merge(post(vouchers::post_voucher)))
        .route("/console/vouchers/{voucher}/reverse", post(vouchers::reverse_voucher))
}

/// Returns the chart of accounts, or a notice that explains how to provide one.
fn chart_of_accounts_or_notice() -> Result<Arc<Chart>, Html> {
    BankSettings::current().chart_of_accounts.clone().ok_or_else(|| {
        let notice = html! { p { (MessageCatalog::current().reports.no_chart) } };
        html! { (layout::render_message(MessageSeverity::Warning, &notice)) (show::render_settings_errors()) }
    })
}

/// Separates a failed request to the ledger from a report that cannot be produced, whose reason the page shows.
fn propagate_connection_error<T>(
    result: Result<T, AccountingError>,
) -> Result<Result<T, AccountingError>, ConnectionError> {
    match result {
        Err(AccountingError::Ledger(error)) => Err(error),
        other => Ok(other),
    }
}

/// Renders the reason why a report cannot be produced.
fn render_accounting_error(error: &AccountingError) -> Html {
    let language = MessageCatalog::current().language;
    let text = match error {
        AccountingError::Rejected { message, .. } => message.render(language, str::to_owned),
        AccountingError::Ledger(_) | AccountingError::Corrupt(_) => error.to_string(),
    };
    layout::render_message(MessageSeverity::Error, &html! { p role="alert" { (text) } })
}
