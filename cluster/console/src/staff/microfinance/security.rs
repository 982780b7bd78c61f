//! The security of a loan, and the collateral, guarantees and group of an account.

use super::actions::render_permitted_forms;
use super::commands::MicrofinanceForm;
use crate::components::render_labelled_values;
use crate::error::Error;
use crate::i18n::fill;
use crate::layout::{self, render_key_metrics};
use crate::session::Session;
use crate::staff::forms::PageResult;
use crate::staff::show::{self, parse_path_id};
use crate::table::{Cell, render_table};
use axum::extract::Path;
use fen_book::{AccountId, LoanNumber};
use fen_connection::report_query;
use fen_json::microfinance::{CollateralResponse, GuaranteeResponse, LoanSecurityResponse, PledgeResponse};
use fen_json::responses::{Id, MinorUnits};
use fen_terms::shown::{currency, decimal, money};
use fen_workflows::formatting::format_id;
use maud::{Html, html};

fn render_account_link(account: Id) -> Html {
    show::account_with_holder(AccountId::new(account.0))
}

fn account_collateral_link(account: Id, label: &str) -> Html {
    show::render_link(&format!("/console/accounts/{}/security", format_id(account.0)), label)
}

pub(super) async fn loan_collateral_page(session: Session, Path(loan_param): Path<String>) -> PageResult {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().loan_servicing);
    let loan = parse_path_id(&loan_param)?;
    let found = session
        .query_ledger(move |books| books.run_report(report_query::LoanSecurity(vec![LoanNumber(loan)])))
        .await?
        .pop()
        .flatten();
    let security = found.ok_or_else(|| Error::not_found(fill!(staff.no_loan, loan = loan_param)))?;
    let amount = |sum: MinorUnits| html! { (money(security.ledger, sum.0)) };
    let metrics = [
        (
            strings.cover_ratio,
            html! { @match &security.coverage { Some(percent) => { (decimal(percent)) " %" }, None => "–" } },
        ),
        (strings.secured, html! { (amount(security.secured)) " " small { (currency(security.ledger)) } }),
        (staff.principal_owed, amount(security.principal)),
        (strings.provision_relief, amount(security.provision_relief)),
    ];
    let leader = security.group_leader_account_id;
    let parties = [
        (staff.loan, show::loan_link(LoanNumber(loan))),
        (staff.account, render_account_link(security.account_id)),
        (staff.past_due, amount(security.overdue)),
        (strings.group_leader, leader.map_or_default(render_account_link)),
        (strings.called_from_group, html! { @if leader.is_some() { (amount(security.group_called)) } }),
    ];
    let mut commands = vec![MicrofinanceForm::AddGuarantee, MicrofinanceForm::PledgeCollateral];
    match leader {
        None => commands.push(MicrofinanceForm::SecureByGroupGuarantee),
        Some(_) if security.overdue.0 > 0 => commands.push(MicrofinanceForm::CallGroupGuarantee),
        Some(_) => {}
    }
    let body = html! {
        (render_key_metrics(&metrics))
        (render_labelled_values(&parties))
        (layout::render_action_row(&html! {
            @if security.principal.0 > 0 || security.overdue.0 > 0 { (render_permitted_forms(&session, &commands, &loan_preset_fields(&security), &[])) }
            (account_collateral_link(security.account_id, strings.account_security))
        }))
        h2 { (strings.guarantors) }
        (render_guarantors(&session, &security))
        h2 { (strings.collateral) }
        (render_pledges(&session, &security))
    };
    Ok(layout::page(&session, &fill!(strings.security_of, loan = format_id(loan)), &body))
}

fn loan_preset_fields(security: &LoanSecurityResponse) -> Vec<(&'static str, String)> {
    vec![("account_id", format_id(security.account_id.0)), ("loan_id", format_id(security.loan_id.0))]
}

fn render_guarantors(session: &Session, security: &LoanSecurityResponse) -> Html {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().loan_servicing);
    let row = |guarantee: &GuaranteeResponse| {
        let mut subject = loan_preset_fields(security);
        subject.push(("guarantor_account_id", format_id(guarantee.guarantor_account_id.0)));
        let actions = html! { div.toolbar {
            @if security.overdue.0 > 0 { (render_permitted_forms(session, &[MicrofinanceForm::CallGuarantee], &subject, &[])) }
            (render_permitted_forms(session, &[MicrofinanceForm::ReleaseGuarantee], &subject, &[]))
        } };
        [
            Cell::text(staff.account, render_account_link(guarantee.guarantor_account_id)),
            Cell::amount(strings.guaranteed, money(security.ledger, guarantee.amount.0)),
            Cell::amount(strings.held, money(security.ledger, guarantee.held.0)),
            Cell::amount(strings.called, money(security.ledger, guarantee.called.0)),
            Cell::text(staff.action, actions),
        ]
    };
    render_table(security.guarantees.iter().map(row))
}

fn render_pledges(session: &Session, security: &LoanSecurityResponse) -> Html {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().loan_servicing);
    let row = |pledge: &PledgeResponse| {
        let mut subject = loan_preset_fields(security);
        subject.extend([
            ("owner_account_id", format_id(pledge.owner_account_id.0)),
            ("collateral_id", format_id(pledge.collateral_id.0)),
        ]);
        [
            Cell::text(
                strings.item_number,
                account_collateral_link(pledge.owner_account_id, &format_id(pledge.collateral_id.0)),
            ),
            Cell::text(strings.owner, render_account_link(pledge.owner_account_id)),
            Cell::number(strings.pledged, money(security.ledger, pledge.amount.0)),
            Cell::amount(strings.cover, money(security.ledger, pledge.cover.0)),
            Cell::text(
                staff.action,
                render_permitted_forms(session, &[MicrofinanceForm::ReleaseCollateral], &subject, &[]),
            ),
        ]
    };
    render_table(security.pledges.iter().map(row))
}

pub(super) async fn account_collateral_page(
    session: Session,
    Path(account_param): Path<String>,
) -> PageResult {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().loan_servicing);
    let account = AccountId::new(parse_path_id(&account_param)?);
    let found = session
        .query_ledger(move |books| books.run_report(report_query::AccountSecurity(account)))
        .await?
        .pop()
        .flatten();
    let security = found.ok_or_else(|| Error::not_found(fill!(staff.no_account, account = account_param)))?;
    let (ledger, members) = (security.ledger, &security.group_members);
    let others: Vec<String> = members.iter().skip(1).map(|member| show::name(member.0)).collect();
    let is_leader = members.first().is_none_or(|leader| leader.0 == account.get());
    let given = security.guarantees.iter().map(|guarantee| {
        [
            Cell::text(staff.loan, show::loan_link(LoanNumber(guarantee.loan_id.0))),
            Cell::amount(strings.guaranteed, money(ledger, guarantee.amount.0)),
            Cell::amount(strings.held, money(ledger, guarantee.held.0)),
            Cell::amount(strings.called, money(ledger, guarantee.called.0)),
        ]
    });
    let subject = [("account_id", format_id(account.get())), ("members", others.join(", "))];
    let body = html! {
        p { (staff.account) " " (show::account_with_holder(account)) " · " (currency(ledger)) }
        (layout::render_action_row(&html! {
            (render_permitted_forms(&session, &[MicrofinanceForm::RegisterCollateral], &subject[..1], &[]))
            @if is_leader { (render_permitted_forms(&session, &[MicrofinanceForm::SetLendingGroupMembers], &subject, &[])) }
        }))
        h2 { (strings.collateral) }
        (render_collateral_register(&session, ledger, &security.collateral))
        h2 { (strings.guarantees_given) }
        (render_table(given))
        h2 { (strings.group) }
        @if members.is_empty() { p.quiet { (strings.no_group) } }
        ul.people { @for (index, member) in members.iter().enumerate() {
            li { (render_account_link(*member)) @if index == 0 { " " span.badge { (strings.group_leader) } } }
        } }
    };
    Ok(layout::page(&session, strings.account_security, &body))
}

fn render_collateral_register(session: &Session, ledger: u32, collateral: &[CollateralResponse]) -> Html {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().loan_servicing);
    let row = |item: &CollateralResponse| {
        [
            Cell::text(strings.item_number, format_id(item.collateral_id.0)),
            Cell::text(staff.kind, show::localized_ledger_term(&item.kind)),
            Cell::amount(strings.valuation, money(ledger, item.value.0)),
            Cell::number(
                strings.pledged,
                html! { span.bad-word[item.pledged > item.value] { (money(ledger, item.pledged.0)) } },
            ),
            Cell::text(
                staff.loans,
                html! { @for pledge in &item.pledges { div { (show::loan_link(LoanNumber(pledge.loan_id.0))) " " (money(ledger, pledge.amount.0)) } } },
            ),
            Cell::text(
                strings.valuations,
                html! { @for valuation in &item.valuations { div { (show::render_date_cell(valuation.on.0)) " " (money(ledger, valuation.value.0)) } } },
            ),
        ]
    };
    render_table(collateral.iter().map(row))
}
