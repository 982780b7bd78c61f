//! The terms of a loan that is repaid from takings, and the form for a new one.

use super::actions::{product_choices, render_permitted_forms};
use super::commands::MicrofinanceForm;
use crate::components::render_labelled_values;
use crate::i18n::MessageCatalog;
use crate::layout;
use crate::session::Session;
use crate::staff::show;
use fen_book::Account;
use fen_json::microfinance::TakingsLoanResponse;
use fen_json::responses::MinorUnits;
use fen_terms::shown::{decimal, money};
use fen_workflows::formatting::format_id;
use maud::{Html, html};

pub(in crate::staff) fn render_takings_terms(loan: &TakingsLoanResponse) -> Html {
    let (staff, strings) =
        (&MessageCatalog::current().staff_pages, &MessageCatalog::current().loan_servicing);
    let amount = |sum: MinorUnits| html! { (money(loan.ledger, sum.0)) };
    let percent = |value: Option<&str>| html! { @if let Some(value) = value { (decimal(value)) " %" } };
    let terms = [
        (strings.fixed_fee, amount(loan.fee)),
        (strings.fee_earned, amount(loan.fee_earned)),
        (strings.share_of_sales, percent(Some(&loan.share))),
        (strings.minimum, html! { @if loan.minimum.0 > 0 { (amount(loan.minimum)) } }),
        (strings.period_days, html! { @if loan.minimum.0 > 0 { (loan.period_days) } }),
        (staff.disbursed_on, show::render_date_cell(loan.disbursed_on.0)),
        (strings.final_date, show::render_date_cell(loan.final_on.0)),
        (strings.expected_cost, percent(loan.expected_annual_cost.as_deref())),
        (strings.actual_cost, percent(loan.annual_cost.as_deref())),
    ];
    html! { h2 { (strings.repaid_from_takings) } (render_labelled_values(&terms)) }
}

/// Renders for each account the form for a new takings loan, and a link to the account's security.
pub(in crate::staff) async fn render_account_actions(session: &Session, accounts: &[Account]) -> Html {
    let strings = &session.messages().loan_servicing;
    let may_lend = MicrofinanceForm::Disburse.is_offered(session);
    let products = if may_lend { product_choices(session).await } else { Vec::new() };
    html! {
        @for account in accounts {
            @let number = format_id(account.id.get());
            @if accounts.len() > 1 { h3 { (session.messages().staff_pages.account) " " (show::name(account.id.get())) } }
            (layout::render_action_row(&html! {
                (render_permitted_forms(session, &[MicrofinanceForm::Disburse], &[("account_id", number.clone())], &products))
                a href=(format!("/console/accounts/{number}/security")) { (strings.account_security) }
            }))
        }
    }
}
