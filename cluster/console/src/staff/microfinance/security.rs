//! The security of a loan, and the collateral, guarantees and group of an account.

use super::actions::{collateral_kind, offered, row_action};
use super::commands::MicrofinanceForm;
use crate::components::facts;
use crate::error::Error;
use crate::i18n::fill;
use crate::layout::{self, TableColumn, items, list};
use crate::session::Session;
use crate::staff::forms::PageResult;
use crate::staff::show::{self, path_id};
use axum::extract::Path;
use axum::response::IntoResponse;
use fen_book::AccountId;
use fen_connection::report_query;
use fen_json::microfinance::{CollateralResponse, GuaranteeResponse, LoanSecurityResponse, PledgeResponse};
use fen_json::responses::{Id, MinorUnits};
use fen_terms::shown::{currency, decimal, money};
use fen_workflows::formatting::format_id;
use maud::{Markup, html};

fn account_of(account: Id) -> Markup {
    show::account(AccountId::new(account.0))
}

fn register_link(account: Id, label: &str) -> Markup {
    show::link(&format!("/console/accounts/{}/security", format_id(account.0)), label)
}

pub(super) async fn loan_page(session: Session, Path(loan_param): Path<String>) -> PageResult {
    let (staff, strings) = (&session.messages().staff, &session.messages().servicing);
    let loan = path_id(&loan_param)?;
    let found = session
        .query(move |books| books.run_report(report_query::LoanSecurity(vec![loan])))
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
        (staff.loan, show::loan(loan)),
        (staff.account, account_of(security.account_id)),
        (staff.past_due, amount(security.overdue)),
        (strings.group_leader, leader.map(account_of).unwrap_or_default()),
        (strings.called_from_group, html! { @if leader.is_some() { (amount(security.group_called)) } }),
    ];
    let mut commands = vec![MicrofinanceForm::AddGuarantee, MicrofinanceForm::PledgeCollateral];
    match leader {
        None => commands.push(MicrofinanceForm::SecureByGroup),
        Some(_) if security.overdue.0 > 0 => commands.push(MicrofinanceForm::CallGroup),
        Some(_) => {}
    }
    let body = html! {
        (items(&metrics))
        (facts(&parties))
        (layout::content(&html! {
            @if security.principal.0 > 0 || security.overdue.0 > 0 { (offered(&session, &commands, &subject(&security), &[])) }
            (register_link(security.account_id, strings.account_security))
        }))
        h2 { (strings.guarantors) }
        (guarantors(&session, &security))
        h2 { (strings.collateral) }
        (pledges(&session, &security))
    };
    Ok(layout::page(&session, &fill!(strings.security_of, loan = format_id(loan)), &body).into_response())
}

fn subject(security: &LoanSecurityResponse) -> Vec<(&'static str, String)> {
    vec![("account_id", format_id(security.account_id.0)), ("loan_id", format_id(security.loan_id.0))]
}

fn guarantors(session: &Session, security: &LoanSecurityResponse) -> Markup {
    let (staff, strings) = (&session.messages().staff, &session.messages().servicing);
    let columns = [
        TableColumn::Text(staff.account),
        TableColumn::Number(strings.guaranteed),
        TableColumn::Number(strings.held),
        TableColumn::Number(strings.called),
        TableColumn::Text(staff.action),
    ];
    let row = |guarantee: &GuaranteeResponse| {
        let mut subject = subject(security);
        subject.push(("guarantor_account_id", format_id(guarantee.guarantor_account_id.0)));
        let mut cells = vec![account_of(guarantee.guarantor_account_id)];
        cells.extend(
            [guarantee.amount, guarantee.held, guarantee.called]
                .map(|sum| html! { (money(security.ledger, sum.0)) }),
        );
        cells.push(html! { div.toolbar {
            @if security.overdue.0 > 0 { (row_action(session, MicrofinanceForm::CallGuarantee, &subject)) }
            (row_action(session, MicrofinanceForm::ReleaseGuarantee, &subject))
        } });
        cells
    };
    list(&columns, &security.guarantees.iter().map(row).collect::<Vec<_>>())
}

fn pledges(session: &Session, security: &LoanSecurityResponse) -> Markup {
    let (staff, strings) = (&session.messages().staff, &session.messages().servicing);
    let columns = [
        TableColumn::Text(strings.item_number),
        TableColumn::Text(strings.owner),
        TableColumn::Number(strings.pledged),
        TableColumn::Number(strings.cover),
        TableColumn::Text(staff.action),
    ];
    let row = |pledge: &PledgeResponse| {
        let mut subject = subject(security);
        subject.extend([
            ("owner_account_id", format_id(pledge.owner_account_id.0)),
            ("collateral_id", format_id(pledge.collateral_id.0)),
        ]);
        vec![
            register_link(pledge.owner_account_id, &format_id(pledge.collateral_id.0)),
            account_of(pledge.owner_account_id),
            html! { (money(security.ledger, pledge.amount.0)) },
            html! { (money(security.ledger, pledge.cover.0)) },
            row_action(session, MicrofinanceForm::ReleaseCollateral, &subject),
        ]
    };
    list(&columns, &security.pledges.iter().map(row).collect::<Vec<_>>())
}

pub(super) async fn account_page(session: Session, Path(account_param): Path<String>) -> PageResult {
    let (staff, strings) = (&session.messages().staff, &session.messages().servicing);
    let account = AccountId::new(path_id(&account_param)?);
    let found = session
        .query(move |books| books.run_report(report_query::AccountSecurity(account)))
        .await?
        .pop()
        .flatten();
    let security = found.ok_or_else(|| Error::not_found(fill!(staff.no_account, account = account_param)))?;
    let (ledger, members) = (security.ledger, &security.group_members);
    let others: Vec<String> = members.iter().skip(1).map(|member| show::name(member.0)).collect();
    let is_leader = members.first().is_none_or(|leader| leader.0 == account.get());
    let columns = [
        TableColumn::Text(staff.loan),
        TableColumn::Number(strings.guaranteed),
        TableColumn::Number(strings.held),
        TableColumn::Number(strings.called),
    ];
    let given = security.guarantees.iter().map(|guarantee| {
        let sums =
            [guarantee.amount, guarantee.held, guarantee.called].map(|sum| html! { (money(ledger, sum.0)) });
        [show::loan(guarantee.loan_id.0)].into_iter().chain(sums).collect()
    });
    let subject = [("account_id", format_id(account.get())), ("members", others.join(", "))];
    let body = html! {
        p { (staff.account) " " (show::account(account)) " · " (currency(ledger)) }
        (layout::content(&html! {
            (offered(&session, &[MicrofinanceForm::PutCollateral], &subject[..1], &[]))
            @if is_leader { (offered(&session, &[MicrofinanceForm::SetGroup], &subject, &[])) }
        }))
        h2 { (strings.collateral) }
        (register(&session, ledger, &security.collateral))
        h2 { (strings.guarantees_given) }
        (list(&columns, &given.collect::<Vec<_>>()))
        h2 { (strings.group) }
        @if members.is_empty() { p.quiet { (strings.no_group) } }
        ul.people { @for (index, member) in members.iter().enumerate() {
            li { (account_of(*member)) @if index == 0 { " " span.badge { (strings.group_leader) } } }
        } }
    };
    Ok(layout::page(&session, strings.account_security, &body).into_response())
}

fn register(session: &Session, ledger: u32, collateral: &[CollateralResponse]) -> Markup {
    let (staff, strings) = (&session.messages().staff, &session.messages().servicing);
    let columns = [
        TableColumn::Text(strings.item_number),
        TableColumn::Text(staff.kind),
        TableColumn::Number(strings.valuation),
        TableColumn::Number(strings.pledged),
        TableColumn::Text(staff.loans),
        TableColumn::Text(strings.valuations),
    ];
    let row = |item: &CollateralResponse| {
        vec![
            html! { (format_id(item.collateral_id.0)) },
            html! { (collateral_kind(&item.kind)) },
            html! { (money(ledger, item.value.0)) },
            html! { span.bad-word[item.pledged > item.value] { (money(ledger, item.pledged.0)) } },
            html! { @for pledge in &item.pledges { div { (show::loan(pledge.loan_id.0)) " " (money(ledger, pledge.amount.0)) } } },
            html! { @for valuation in &item.valuations { div { (show::day(valuation.on.0)) " " (money(ledger, valuation.value.0)) } } },
        ]
    };
    list(&columns, &collateral.iter().map(row).collect::<Vec<_>>())
}
