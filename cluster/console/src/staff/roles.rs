//! The users' roles, and the forms that grant and revoke them.

use super::forms::{FormFieldKind, FormInput, PageResult, rejected_page};
use super::proposals::send_access_request;
use super::{review, show};
use crate::error::Error;
use crate::layout;
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use crate::table::{Cell, render_table};
use fen_access::access::{AccessCommand, Scope};
use fen_access::request::{AccessControlRequest, AccessReply};
use fen_access::role::Permission;
use fen_access::{Principal, Role};
use fen_book::Amount;
use fen_terms::shown::{currency, unsigned_money};
use maud::{Html, html};

const ROLES_PATH: &str = "/console/roles";

/// Returns the cells of a grant. Each restriction has a column only if some grant has it.
fn grant_cells(session: &Session, principal: &Principal, role: Role, scope: &Scope) -> Vec<Cell> {
    let (staff, ledger) = (&session.messages().staff_pages, scope.ledgers.first().copied().unwrap_or(0));
    let list = |column, items: Vec<String>| Cell::text(column, items.join(", ")).optional(!items.is_empty());
    let limit = |column, minor: Option<u128>| {
        list(column, minor.iter().map(|minor| unsigned_money(ledger, *minor)).collect())
    };
    vec![
        Cell::text(staff.user, principal.to_string()),
        Cell::text(staff.role, show::localized_ledger_term(role.name())),
        list(staff.currency, scope.ledgers.iter().copied().map(currency).collect()),
        list(staff.products, scope.products.iter().cloned().collect()),
        list(staff.account_code, scope.cash_codes.iter().map(u16::to_string).collect()),
        limit(staff.payment_max, scope.amount_limit),
        limit(staff.day_max, scope.daily_limit),
    ]
}

pub(super) async fn roles_page(session: Session) -> PageResult {
    let (staff, client) =
        (&session.messages().staff_pages, session.cluster_client.as_ref().ok_or_else(Error::page_not_found)?);
    let AccessReply::GrantList { grants, .. } =
        send_access_request(client, &AccessControlRequest::ListGrants).await?
    else {
        return Err(Error::service_unavailable(staff.unexpected_response));
    };
    let current = grants.iter().filter(|grant| grant.revoked_at.is_none());
    let body = html! {
        @if session.has_permission(Permission::GrantAccess) { (render_form(&session, FormInput::default())) }
        (render_table(current.map(|grant| grant_cells(&session, &grant.principal, grant.role, &grant.scope))))
    };
    Ok(layout::page(&session, staff.roles, &body))
}

fn render_form(session: &Session, input: FormInput<'_>) -> Html {
    let staff = &session.messages().staff_pages;
    let roles = Role::ALL.map(|role| (role.name().to_owned(), show::localized_ledger_term(role.name())));
    let fields = html! {
        p.quiet { (staff.roles_help) }
        (input.render_required_field(staff.user, "user", FormFieldKind::Text, ""))
        (input.render_select(staff.role, "role", &roles, ""))
        (input.render_optional_field(staff.currency, "currency", FormFieldKind::Text, ""))
        (input.render_optional_field(staff.payment_max, "up_to", FormFieldKind::Decimal, ""))
        (input.render_optional_field(staff.day_max, "per_day", FormFieldKind::Decimal, ""))
        button { (staff.grant) }
        button.plain name="revoke" value="yes" { (staff.revoke) }
    };
    layout::render_post_form(session, ROLES_PATH, &fields)
}

async fn change_role(form: &PostedForm) -> PageResult {
    let (session, staff) = (&form.session, &form.session.messages().staff_pages);
    let principal: Principal =
        form.field_text("user").parse().map_err(|_| Error::for_field("user", staff.invalid_user))?;
    let role = form.choice("role", &Role::ALL, Role::name)?;
    // An amount needs a currency.
    let limit = |field| {
        form.optional(field, |form, field| {
            form.amount(field, form.currency("currency")?.number()).map(Amount::get)
        })
    };
    let ledgers =
        form.optional("currency", PostedForm::currency)?.iter().map(|found| found.number()).collect();
    let scope =
        Scope { ledgers, amount_limit: limit("up_to")?, daily_limit: limit("per_day")?, ..Scope::default() };
    let (title, shown, command) = if form.field_text("revoke").is_empty() {
        (
            staff.grant,
            scope.clone(),
            AccessCommand::Grant { principal: principal.clone(), role, scope, person: None },
        )
    } else {
        (
            staff.revoke,
            Scope::default(),
            AccessCommand::Revoke { principal: principal.clone(), role: Some(role) },
        )
    };
    let facts = html! { p.request { b { (title) } } (render_table([grant_cells(session, &principal, role, &shown)])) };
    if let Some(page) = form.response_if_already_processed(ROLES_PATH)? {
        return Ok(page);
    }
    review::confirm(form, ROLES_PATH, &facts, Html::default)?;
    let client = session.cluster_client.as_ref().ok_or_else(Error::page_not_found)?;
    send_access_request(client, &AccessControlRequest::GrantOrRevokeRole(command)).await?;
    form.mark_processed();
    Ok(redirect_with_flash(session, ROLES_PATH, staff.roles_changed))
}

pub(super) async fn submit(posted: PostedForm) -> PageResult {
    let (session, title) = (&posted.session, posted.session.messages().staff_pages.roles);
    change_role(&posted).await.or_else(|error| {
        rejected_page(&posted, title, ROLES_PATH, error, |input| render_form(session, input))
    })
}
