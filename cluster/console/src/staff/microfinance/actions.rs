//! The forms for takings loans and security, and their handler.
//!
//! Each form carries its subject in hidden fields, so a rejected one is rendered again without a query.

use super::commands::{MicrofinanceForm, parse_action};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout;
use crate::named::Named;
use crate::posted::PostedForm;
use crate::session::Session;
use crate::staff::forms::{
    Done, FormFieldKind, FormInput, PageResult, rejected_page, require_account, run_setting_form,
};
use crate::staff::{products, show};
use axum::extract::Path;
use fen_book::agreement::command::AgreementAction;
use fen_book::microfinance::{CollateralKind, MicrofinanceStatus};
use fen_book::{AccountId, LoanNumber};
use fen_connection::Connection;
use fen_workflows::formatting::format_id;
use fen_workflows::order::change_agreement;
use maud::{Html, html};

/// The fields that can identify a form's subject.
const TARGET_ID_FIELDS: [&str; 6] =
    ["account_id", "loan_id", "guarantor_account_id", "owner_account_id", "collateral_id", "product_id"];

/// A visible field: its name, its label, its type, and its initial value or `None` if it is optional.
type VisibleField = (&'static str, &'static str, FormFieldKind, Option<&'static str>);

/// The hidden fields of a form, or the initial values of visible ones.
pub(super) type PresetFields<'a> = &'a [(&'static str, String)];

fn explanation(command: MicrofinanceForm) -> &'static str {
    let strings = &MessageCatalog::current().loan_servicing;
    match command {
        MicrofinanceForm::Disburse => strings.disburse_takings_help,
        MicrofinanceForm::AddGuarantee => strings.add_guarantor_help,
        MicrofinanceForm::CallGuarantee => strings.call_guarantee_help,
        MicrofinanceForm::RegisterCollateral => strings.put_collateral_help,
        MicrofinanceForm::PledgeCollateral => strings.pledge_collateral_help,
        MicrofinanceForm::SetLendingGroupMembers => strings.set_group_help,
        MicrofinanceForm::SecureByGroupGuarantee => strings.secure_by_group_help,
        MicrofinanceForm::CallGroupGuarantee => strings.call_group_help,
        MicrofinanceForm::SetCoverPolicy => strings.set_cover_policy_help,
        MicrofinanceForm::ReleaseGuarantee | MicrofinanceForm::ReleaseCollateral => "",
    }
}

fn visible_fields(command: MicrofinanceForm) -> Vec<VisibleField> {
    use FormFieldKind::{Date, Decimal, Integer, Text};
    const REQUIRED: Option<&str> = Some("");
    let (staff, strings) =
        (&MessageCatalog::current().staff_pages, &MessageCatalog::current().loan_servicing);
    let amount = ("amount", staff.amount, Decimal, REQUIRED);
    let item = ("collateral_id", strings.item_number, Text, REQUIRED);
    match command {
        MicrofinanceForm::Disburse => vec![
            ("product_id", staff.product, Text, REQUIRED),
            amount,
            ("fee", strings.fixed_fee, Decimal, REQUIRED),
            ("share", strings.share_percent, Decimal, REQUIRED),
            ("final_on", strings.final_date, Date, REQUIRED),
            ("minimum", strings.minimum, Decimal, None),
            ("period_days", strings.period_days, Integer, Some("30")),
            ("yearly_takings", strings.yearly_takings, Decimal, None),
            ("sale_code", strings.sale_code, Integer, None),
        ],
        MicrofinanceForm::AddGuarantee => {
            vec![("guarantor_account_id", strings.guarantor_account, Text, REQUIRED), amount]
        }
        MicrofinanceForm::RegisterCollateral => {
            vec![item, ("kind", staff.kind, Text, REQUIRED), ("value", strings.valuation, Decimal, REQUIRED)]
        }
        MicrofinanceForm::PledgeCollateral => {
            vec![item, amount, ("owner_account_id", strings.owner_account, Text, None)]
        }
        MicrofinanceForm::SetLendingGroupMembers => vec![("members", strings.member_accounts, Text, None)],
        MicrofinanceForm::SetCoverPolicy => vec![
            ("guarantee", strings.guarantee_weight, Decimal, REQUIRED),
            ("collateral", strings.collateral_weight, Decimal, REQUIRED),
            ("group", strings.group_weight, Decimal, REQUIRED),
        ],
        MicrofinanceForm::ReleaseGuarantee
        | MicrofinanceForm::CallGuarantee
        | MicrofinanceForm::ReleaseCollateral
        | MicrofinanceForm::SecureByGroupGuarantee
        | MicrofinanceForm::CallGroupGuarantee => Vec::new(),
    }
}

/// The selectable loan products, as (id, name) pairs.
pub(super) async fn product_choices(session: &Session) -> Vec<(String, String)> {
    let choice = |product: products::ProductChoice| (product.id.clone(), show::product_name(&product.id));
    products::cached_product_choices(session).await.into_iter().map(choice).collect()
}

fn render_command_form(
    session: &Session,
    command: MicrofinanceForm,
    subject: PresetFields<'_>,
    products: &[(String, String)],
    input: FormInput<'_>,
) -> Html {
    let (help, fields) = (explanation(command), visible_fields(command));
    let kinds: Vec<(String, String)> = CollateralKind::ALL
        .iter()
        .map(|kind| (kind.name().to_owned(), show::localized_ledger_term(kind.name())))
        .collect();
    let given =
        |name: &str| subject.iter().find(|(field, _)| *field == name).map(|(_, value)| value.as_str());
    let is_destructive =
        matches!(command, MicrofinanceForm::CallGuarantee | MicrofinanceForm::CallGroupGuarantee);
    let body = html! {
        @if !help.is_empty() { p.quiet { (help) } }
        @for (name, value) in subject {
            @if fields.iter().all(|(visible, ..)| visible != name) { input type="hidden" name=(name) value=(value); }
        }
        @for (name, label, kind, initial) in fields.iter().copied() {
            @if name == "kind" {
                (input.render_select(label, name, &kinds, ""))
            } @else if name == "product_id" && !products.is_empty() {
                (input.render_select(label, name, products, ""))
            } @else if let Some(initial) = initial {
                (input.render_required_field(label, name, kind, initial))
            } @else {
                (input.render_optional_field(label, name, kind, given(name).unwrap_or_default()))
            }
        }
        button.grave[is_destructive].plain[fields.is_empty() && !is_destructive] { (command.title()) }
    };
    layout::render_post_form(session, &format!("/console/microfinance/{}", command.name()), &body)
}

/// Renders the forms that the user may submit, as a row of actions.
pub(super) fn render_permitted_forms(
    session: &Session,
    commands: &[MicrofinanceForm],
    subject: PresetFields<'_>,
    products: &[(String, String)],
) -> Html {
    html! { @for command in commands.iter().copied() {
        @if command.is_offered(session) {
                (layout::render_action(command.title(), &render_command_form(session, command, subject, products, FormInput::default())))
            }
    } }
}

/// Renders the form that sets how cover lowers a product's provisions.
pub(in crate::staff) fn provision_relief_policy_form(session: &Session, product: &str) -> Html {
    render_permitted_forms(
        session,
        &[MicrofinanceForm::SetCoverPolicy],
        &[("product_id", product.to_owned())],
        &[],
    )
}

/// Returns the page that shows the result of a command.
fn result_page_url(form: &PostedForm, command: MicrofinanceForm, loan: LoanNumber) -> String {
    let [account, product] =
        ["account_id", "product_id"].map(|field| form.object_id(field).unwrap_or_default());
    match command {
        MicrofinanceForm::Disburse if loan.is_zero() => {
            format!("/console/customers/{}", fen_workflows::customer::customer_number(account))
        }
        MicrofinanceForm::Disburse => {
            format!("/console/loans/{}", format_id(loan.get()))
        }
        MicrofinanceForm::RegisterCollateral | MicrofinanceForm::SetLendingGroupMembers => {
            format!("/console/accounts/{}/security", format_id(account))
        }
        MicrofinanceForm::SetCoverPolicy => format!("/console/products/{product}"),
        MicrofinanceForm::AddGuarantee
        | MicrofinanceForm::ReleaseGuarantee
        | MicrofinanceForm::CallGuarantee
        | MicrofinanceForm::PledgeCollateral
        | MicrofinanceForm::ReleaseCollateral
        | MicrofinanceForm::SecureByGroupGuarantee
        | MicrofinanceForm::CallGroupGuarantee => {
            format!("/console/loans/{}/security", format_id(loan.get()))
        }
    }
}

/// Explains a microfinance rejection, with the label of its field if the form shows that field.
fn rejection_to_form_error(command: MicrofinanceForm, status: MicrofinanceStatus) -> Error {
    let visible = visible_fields(command).into_iter().find(|(name, ..)| *name == status.field());
    let label = visible.map_or_else(
        || show::localized_ledger_term(status.field().trim_end_matches("_id")),
        |(_, label, ..)| label.to_owned(),
    );
    let translated = MessageCatalog::current().language.message_for_code("cli-status", status.name());
    Error::for_field(
        status.field(),
        translated.map_or_else(|| format!("{label}: {}.", status.reason()), str::to_owned),
    )
}

/// Sends a form's command.
fn send(books: &dyn Connection, form: &PostedForm, command: MicrofinanceForm) -> Result<Done, Error> {
    let (messages, account) = (MessageCatalog::current(), form.object_id("account_id").unwrap_or_default());
    let is_for_product = command == MicrofinanceForm::SetCoverPolicy;
    let ledger = if is_for_product { 0 } else { require_account(books, account, "")?.ledger.get() };
    let action = parse_action(books, form, command, AccountId::new(account), ledger)?;
    let page = result_page_url(form, command, action.loan_id().unwrap_or_default());
    let outcome = change_agreement(books, account, None, AgreementAction::Microfinance(action))?;
    if let Some(status) = MicrofinanceStatus::from_name(&outcome.status) {
        return Err(rejection_to_form_error(command, status));
    }
    Done::of(outcome, page, &fill!(messages.loan_servicing.completed, action = command.title()))
}

pub(super) async fn submit(Path(name): Path<String>, posted: PostedForm) -> PageResult {
    let session = &posted.session;
    let command = MicrofinanceForm::from_name(&name)?;
    let back = result_page_url(&posted, command, LoanNumber(posted.object_id("loan_id").unwrap_or_default()));
    let error = match run_setting_form(&posted, &back, move |books, form| send(books, form, command)).await {
        Ok(page) => return Ok(page),
        Err(error) => error.into_form_rejection()?,
    };
    let subject = TARGET_ID_FIELDS.map(|field| (field, posted.field_text(field).to_owned()));
    let products =
        if command == MicrofinanceForm::Disburse { product_choices(session).await } else { Vec::new() };
    rejected_page(&posted, command.title(), &back, error, |input| {
        render_command_form(session, command, &subject, &products, input)
    })
}
