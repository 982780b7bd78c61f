//! Pages for loans repaid from takings, and for the security of any loan: guarantors, collateral and groups.

mod actions;
mod commands;
mod security;
mod takings;

pub(super) use actions::provision_relief_policy_form;
pub(super) use takings::{render_account_actions, render_takings_terms};

use crate::session::ConsoleState;
use axum::Router;
use axum::routing::{get, post};

pub(super) fn routes() -> Router<ConsoleState> {
    Router::new()
        .route("/console/loans/{loan}/security", get(security::loan_collateral_page))
        .route("/console/accounts/{account}/security", get(security::account_collateral_page))
        .route("/console/microfinance/{operation}", post(actions::submit))
}
