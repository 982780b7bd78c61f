//! The page of a loan that is repaid from takings, and a customer's list of such loans.

use super::actions::{product_choices, render_permitted_forms};
use super::commands::MicrofinanceForm;
use crate::components::{StatusColour, render_badge, render_labelled_values, render_share_bar};
use crate::i18n::{MessageCatalog, fill};
use crate::layout::{self, render_key_metrics};
use crate::session::Session;
use crate::staff::show;
use crate::table::{Cell, render_table};
use fen_book::{Account, AccountId, LoanNumber};
use fen_json::microfinance::TakingsLoanResponse;
use fen_json::responses::MinorUnits;
use fen_terms::shown::{currency, decimal, money};
use fen_workflows::formatting::{format_id, format_percentage};
use fen_workflows::takings;
use maud::{Markup, html};

fn render_loan_status(loan: &TakingsLoanResponse) -> Markup {
    if loan.state == "active" {
        show::arrears_badge(loan.days_past_due)
    } else {
        show::status_badge(&loan.state)
    }
}

pub(in crate::staff) fn takings_loan_page(session: &Session, loan: &TakingsLoanResponse) -> Markup {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().loan_servicing);
    let amount = |sum: MinorUnits| html! { (money(loan.ledger, sum.0)) };
    let unless_zero = |sum: MinorUnits| html! { @if sum.0 != 0 { (amount(sum)) } };
    let percent = |value: Option<&str>| html! { @if let Some(value) = value { (decimal(value)) " %" } };
    let total = loan.amount.0 + loan.fee.0;
    let mut metrics = vec![
        (strings.still_owed, html! { (amount(loan.owed)) " " small { (currency(loan.ledger)) } }),
        (staff.past_due, html! { span.bad-word[loan.overdue.0 > 0] { (amount(loan.overdue)) } }),
        (
            staff.paid_so_far,
            html! { (amount(loan.repaid)) " " small { (format_percentage(loan.repaid.0, total)) } (render_share_bar(StatusColour::Neutral, loan.repaid.0, total)) },
        ),
    ];
    if let Some(day) = loan.next_due_on {
        metrics.push((
            strings.next_minimum,
            html! { (amount(loan.next_due)) " " small.day { (fill!(staff.on_day, due_on = day.0)) } },
        ));
    }
    let terms = [
        (staff.account, show::account_with_holder(AccountId::new(loan.account_id.0))),
        (staff.product, show::product_link(&loan.product_id.0.to_string())),
        (staff.drawn, amount(loan.amount)),
        (strings.fixed_fee, amount(loan.fee)),
        (strings.share_of_sales, percent(Some(&loan.share))),
        (strings.minimum, unless_zero(loan.minimum)),
        (strings.period_days, html! { @if loan.minimum.0 > 0 { (loan.period_days) } }),
        (staff.disbursed_on, show::render_date_cell(loan.disbursed_on.0)),
        (strings.final_date, show::render_date_cell(loan.final_on.0)),
        (strings.expected_cost, percent(loan.expected_annual_cost.as_deref())),
        (strings.actual_cost, percent(loan.annual_cost.as_deref())),
        (staff.principal_owed, amount(loan.principal)),
        (strings.fee_earned, amount(loan.fee_earned)),
        (staff.provisions, amount(loan.provision)),
        (staff.written_off_total, unless_zero(loan.written_off)),
        (staff.recovered, unless_zero(loan.recovered)),
    ];
    let commands: &[MicrofinanceForm] = match loan.state.as_str() {
        "active" => &[MicrofinanceForm::Repay, MicrofinanceForm::WriteOff],
        "written_off" => &[MicrofinanceForm::Repay],
        _ => &[],
    };
    let subject = [("account_id", format_id(loan.account_id.0)), ("loan_id", format_id(loan.id.0))];
    let body = html! {
        p.badges {
            (render_loan_status(loan)) " "
            @if loan.class != "normal" { (show::status_badge(&loan.class)) " " }
            (render_badge(StatusColour::Neutral, strings.repaid_from_takings))
        }
        (render_key_metrics(&metrics))
        (render_labelled_values(&terms))
        (layout::render_action_row(&html! {
            (render_permitted_forms(session, commands, &subject, &[]))
            @if loan.state == "active" {
                a href=(format!("/console/collections/{}", format_id(loan.id.0))) { (session.messages().debt_collection.open_case) }
            }
            a href=(format!("/console/loans/{}/security", format_id(loan.id.0))) { (strings.security) }
            a href=(format!("/console/accounts/{}", format_id(loan.account_id.0))) { (strings.sales_and_repayments) }
        }))
    };
    layout::render_page(session, &format!("{} {}", staff.loan, format_id(loan.id.0)), &body)
}

fn takings_loan_table(loans: &[TakingsLoanResponse]) -> Markup {
    let (staff, strings) =
        (&MessageCatalog::current().staff_pages, &MessageCatalog::current().loan_servicing);
    render_table(loans.iter().map(|loan| {
        [
            Cell::text(staff.loan, show::loan_link(LoanNumber(loan.id.0))),
            Cell::text(staff.product, show::product_link(&loan.product_id.0.to_string())),
            Cell::text(staff.state, render_loan_status(loan)),
            Cell::number(strings.share_of_sales, decimal(&loan.share) + " %"),
            Cell::number(staff.drawn, money(loan.ledger, loan.amount.0)),
            Cell::number(strings.still_owed, money(loan.ledger, loan.owed.0)),
            Cell::number(staff.past_due, money(loan.ledger, loan.overdue.0)),
        ]
    }))
}

/// Renders a customer's takings loans, and for each account the form for a new one and a link to its security.
pub(in crate::staff) async fn render_customer_takings_loans(
    session: &Session,
    accounts: &[Account],
) -> Markup {
    let strings = &session.messages().loan_servicing;
    let ids: Vec<AccountId> = accounts.iter().map(|account| account.id).collect();
    let found = session.query_ledger(move |books| takings::takings_loans_of_accounts(books, &ids)).await;
    let may_lend = session.has_permission(MicrofinanceForm::Disburse.operation().permission());
    let products = if may_lend { product_choices(session).await } else { Vec::new() };
    html! {
        @match &found {
            Ok(loans) => { @if !loans.is_empty() { h2 { (strings.takings_loans) } (takings_loan_table(loans)) } },
            Err(error) => (show::unavailable_section(error)),
        }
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
