//! Pages for bank staff: tellers, loan officers and managers.
//!
//! Each page is a function from ledger query results to markup, and each form is a `fen exec` command that
//! uses the form's id. Logic shared with CLI commands lives in `fen-workflows`.

mod access;
mod account;
mod accounting;
mod agreements;
mod background_jobs;
mod cash;
mod collections;
mod customer;
mod day_end;
mod deposit_products;
mod details;
mod documents;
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
mod opening_form;
mod payee;
mod payment_forms;
mod period;
mod portfolio;
mod products;
mod reports;
mod repricing;
mod search;
pub mod services;
mod show;
mod standing;
mod transfer;
mod trial_balance;

pub(crate) use access::reason_form;
pub(crate) use files::clean_up_uploads;

use crate::layout;
use crate::route::{get, post};
use crate::session::{Session, Site};
use axum::extract::Path;
use axum::{Extension, Router};
use maud::{Markup, html};
use serde_json::Value;

fn product_actions(session: &Session, product: &Value) -> Markup {
    let id = product["id"].as_str().unwrap_or_default();
    layout::content(
        &html! { (repricing::offered(session, product)) (microfinance::cover_policy_form(session, id)) },
    )
}

/// Renders a product with its forms, which themselves depend on the list of products.
async fn product_page(session: Session, Path(product): Path<String>) -> forms::PageResult {
    products::page(session, product, product_actions).await
}

/// Returns the routes of the staff pages.
pub(crate) fn routes() -> Router<Site> {
    Router::new()
        .route("/console", get(home::page))
        .route("/console/", get(home::page))
        .route("/console/periods", post(period::close))
        .route("/console/search", get(search::page))
        .route("/console/customers", get(customer::start))
        .route("/console/customers/{customer}", get(customer::page))
        .route("/console/customers/{customer}/loans", post(lending::disburse))
        .route("/console/customers/{customer}/details", post(details::change))
        .route("/console/customers/{customer}/erase", post(details::erase))
        .route("/console/accounts", post(customer::open))
        .route("/console/accounts/{account}", get(account::page))
        .route("/console/accounts/{account}/pay", post(transfer::pay))
        .route("/console/accounts/{account}/reserve", post(transfer::reserve))
        .route("/console/accounts/{account}/cash", post(transfer::cash))
        .route("/console/accounts/{account}/standing", post(standing::create))
        .route("/console/accounts/{account}/standing/cancel", post(standing::cancel))
        .route(
            "/console/accounts/{account}/{act}",
            get(documents::account_document).merge(post(agreements::agree)),
        )
        .route("/console/transfers/{transfer}", get(transfer::page))
        .route("/console/transfers/{transfer}/receipt.pdf", get(documents::receipt))
        .route("/console/transfers/{transfer}/post", post(transfer::post))
        .route("/console/transfers/{transfer}/release", post(transfer::release))
        .route("/console/transfers/{transfer}/reverse", post(transfer::reverse))
        .route("/console/loans/{loan}", get(loan::page))
        .route("/console/loans/{loan}/quote", get(loan_quotes::quote))
        .route(
            "/console/loans/{loan}/{act}",
            get(documents::loan_document).merge(post(loan_actions::handle_action)),
        )
        .route("/console/files", get(files::page))
        .route("/console/files/check", post(files::check))
        .route("/console/files/submit", post(files::submit))
        .route("/console/files/template/{name}", get(files::template))
        .route("/console/files/{file}", get(files::file_page))
        .route("/console/files/{file}/{what}", get(files::status_report).merge(post(files::decide)))
        .route("/console/day-end", get(day_end::page).merge(post(day_end::close)))
        .route("/console/portfolio", get(portfolio::page))
        .route("/console/products", get(products::list))
        .route("/console/products/{product}", get(product_page))
        .route("/console/products/{product}/reprice", post(repricing::submit))
        .route("/console/schedule", get(products::calculator))
        .route("/console/trial-balance", get(trial_balance::page))
        .route("/console/trial-balance/{ledger}/{code}", get(trial_balance::line))
        .route("/console/proposals", get(access::proposals))
        .route("/console/proposals/{proposal}/{what}", post(access::decide))
        .route("/console/audit", get(access::audit))
        .merge(accounting::routes())
        .merge(collections::routes())
        .merge(microfinance::routes())
        .merge(reports::routes())
        .layer(Extension(background_jobs::BackgroundJobs::default()))
}
