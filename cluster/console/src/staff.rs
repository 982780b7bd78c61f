//! Pages for bank staff: tellers, loan officers and managers.
//!
//! Each page is a function from ledger query results to markup, and each form is a `fen exec` command that
//! uses the form's id. Logic shared with CLI commands lives in `fen-workflows`.

mod access;
mod account;
mod accounting;
mod agreements;
mod background_jobs;
mod calculator;
mod cash;
mod collections;
mod corrections;
mod customer;
mod customer_changes;
mod day_end;
mod deposit_products;
mod details;
mod documents;
mod fields;
mod files;
mod forms;
mod home;
mod lending;
mod loan;
mod loan_actions;
mod loan_filter;
mod loan_quotes;
mod loan_view;
mod microfinance;
mod migration;
mod opening_form;
mod payment;
mod payment_forms;
mod period;
mod picker;
mod portfolio;
mod products;
mod proposals;
mod reports;
mod repricing;
mod review;
mod roles;
mod search;
pub mod services;
mod setup;
mod show;
mod standing;
mod suspense;
mod transfer;
mod trial_balance;

pub(crate) use access::proposal_reason_form;
pub(crate) use files::clean_up_uploads;

use crate::layout;
use crate::session::{ConsoleState, Session};
use axum::extract::Path;
use axum::routing::{get, post};
use axum::{Extension, Router};
use maud::{Html, html};
use serde_json::Value;

fn render_product_actions(session: &Session, product: &Value) -> Html {
    let id = product["id"].as_str().unwrap_or_default();
    layout::render_action_row(
        &html! { (repricing::render_form_if_permitted(session, product)) (microfinance::provision_relief_policy_form(session, id)) },
    )
}

/// Renders a product with its forms, which themselves depend on the list of products.
async fn product_page(session: Session, Path(product): Path<String>) -> forms::PageResult {
    products::product_page(session, product, render_product_actions).await
}

/// Returns the routes of the staff pages.
pub(crate) fn routes() -> Router<ConsoleState> {
    Router::new()
        .route("/console", get(home::home_page))
        .route("/console/", get(home::home_page))
        .route("/console/setup", post(setup::submit))
        .route("/console/periods", post(period::close_accounting_period))
        .route("/console/search", get(search::search_page))
        .route("/console/customers", get(search::search_page))
        .route("/console/customers/{customer}", get(customer::customer_page))
        .route("/console/customers/{customer}/loans", post(lending::disburse_loan))
        .route("/console/customers/{customer}/details", post(details::update_customer_details))
        .route("/console/customers/{customer}/erase", post(details::erase_customer))
        .route("/console/bank-accounts", get(cash::bank_accounts_page).merge(post(cash::open_bank_account)))
        .route("/console/accounts", post(customer::open))
        .route("/console/accounts/{account}", get(account::account_page))
        .route("/console/accounts/{account}/pay", post(transfer::handle_payment_form))
        .route("/console/accounts/{account}/reserve", post(transfer::handle_reservation_form))
        .route("/console/accounts/{account}/cash", post(transfer::handle_cash_form))
        .route("/console/accounts/{account}/standing", post(standing::create_standing_order))
        .route("/console/accounts/{account}/standing/cancel", post(standing::cancel_standing_order))
        .route(
            "/console/accounts/{account}/{act}",
            get(documents::download_account_statement).merge(post(agreements::handle_agreement_form)),
        )
        .route("/console/transfers/{transfer}", get(transfer::transfer_page))
        .route("/console/transfers/{transfer}/receipt.pdf", get(documents::download_receipt))
        .route("/console/transfers/{transfer}/post", post(transfer::post_reservation))
        .route("/console/transfers/{transfer}/release", post(transfer::void_reservation))
        .route("/console/transfers/{transfer}/reverse", post(transfer::reverse_transfer))
        .route("/console/payments/{payment}/{step}", post(payment::submit_step))
        .route("/console/loans/{loan}", get(loan::loan_page))
        .route("/console/loans/{loan}/quote", get(loan_quotes::payoff_quote_page))
        .route(
            "/console/loans/{loan}/{act}",
            get(documents::download_loan_document).merge(post(loan_actions::handle_loan_action)),
        )
        .route("/console/files", get(files::files_page))
        .route("/console/files/check", post(files::check_uploaded_file))
        .route("/console/files/submit", post(files::submit))
        .route("/console/files/template/{name}", get(files::download_template))
        .route("/console/files/{file}", get(files::file_page))
        .route(
            "/console/files/{file}/{what}",
            get(documents::download_status_report).merge(post(files::handle_file_decision)),
        )
        .route("/console/corrections", get(corrections::corrections_page))
        .route("/console/corrections/{kind}", post(corrections::submit))
        .route("/console/suspense", get(suspense::suspense_page))
        .route("/console/suspense/{receipt}/{verb}", post(suspense::submit))
        .route("/console/day-end", get(day_end::day_end_page).merge(post(day_end::start_day_end)))
        .route("/console/day-end/due", post(day_end::execute_due))
        .route("/console/portfolio", get(portfolio::portfolio_page))
        .route("/console/products", get(products::products_page).merge(post(products::register_product)))
        .route("/console/migration", get(migration::migration_page).merge(post(migration::upload_report)))
        .route("/console/roles", get(roles::roles_page).merge(post(roles::submit)))
        .route("/console/products/{product}", get(product_page))
        .route("/console/products/{product}/reprice", post(repricing::submit))
        .route("/console/schedule", get(calculator::calculator_page))
        .route("/console/trial-balance", get(trial_balance::trial_balance_page))
        .route("/console/trial-balance/{ledger}/{code}", get(trial_balance::trial_balance_accounts_page))
        .route("/console/proposals", get(access::proposals_page))
        .route("/console/proposals/{proposal}/{what}", post(access::decide_proposal))
        .route("/console/audit", get(access::audit_page))
        .merge(accounting::routes())
        .merge(collections::routes())
        .merge(microfinance::routes())
        .merge(reports::routes())
        .layer(Extension(background_jobs::BackgroundJobs::default()))
}
