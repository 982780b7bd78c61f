//! Displays, changes and erases a customer's details in the customer file.

use super::customer_changes::{self, render_request_id_field};
use super::forms::{FormFieldKind, FormInput, PageResult, rejected_page};
use super::review;
use super::show::{self, parse_path_id};
use crate::components::render_labelled_values;
use crate::error::Error;
use crate::i18n::{MessageCatalog, People, fill};
use crate::layout;
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use axum::extract::Path;
use fen_access::Operation;
use fen_access::role::{Permission, Permissions};
use fen_connection::ConnectionError;
use fen_customers::{
    CustomerDetails, CustomerFile, CustomerReply, CustomerRequest, DetailField, ErasureGuard,
};
use fen_paper::SentStatementDirectory;
use fen_workflows::customer::{self, UnsettledObligation};
use fen_workflows::files::{EraseRemittanceTextsResult, PaymentFiles, PaymentFilesError};
use maud::{Html, html};

/// The hidden field with the digest of the details that prefilled the form.
const DETAILS_DIGEST_FIELD: &str = "details_digest";

/// Returns the label of a field.
pub(super) fn field_label(strings: &People, field: DetailField) -> &'static str {
    match field {
        DetailField::Name => strings.name,
        DetailField::OtherName => strings.other_name,
        DetailField::IdentityNumber => strings.identity,
        DetailField::Address => strings.address,
        DetailField::Phone => strings.phone,
        DetailField::Email => strings.email,
        DetailField::Notes => strings.notes,
    }
}

/// Renders the form fields, prefilled with the current details. The name is required.
pub(super) fn render_detail_fields(
    strings: &People,
    details: &CustomerDetails,
    input: FormInput<'_>,
) -> Html {
    html! {
        @for field in DetailField::ALL {
            @let (label, initial) = (field_label(strings, field), details.get(field));
            @if field == DetailField::Name {
                (input.render_required_field(label, field.name(), FormFieldKind::Text, initial))
            } @else {
                (input.render_optional_field(label, field.name(), FormFieldKind::Text, initial))
            }
        }
    }
}

/// Rejects a field whose text is too long for the customer file.
pub(super) fn check_text_length(posted: &PostedForm, field: &str) -> Result<(), Error> {
    let error =
        CustomerDetails::default().with(DetailField::Notes, posted.field_text(field)).validation_error();
    error.map_or(Ok(()), |_| {
        Err(Error::for_field(field, MessageCatalog::current().customer_pages.text_too_long))
    })
}

/// Asks for a confirmation if a customer other than `own_number` has the same identity number.
pub(super) async fn confirm_duplicate_identity(
    posted: &PostedForm,
    back: &str,
    details: &CustomerDetails,
    own_number: u64,
) -> Result<(), Error> {
    let (session, identity) = (&posted.session, details.get(DetailField::IdentityNumber).to_owned());
    let found = session.query_customer_file(move |file| customer::find_by_identity(file, &identity)).await;
    let others: Vec<_> =
        found.ok().flatten().into_iter().flatten().filter(|found| found.customer != own_number).collect();
    let facts = html! {
        p.request { (details.get(DetailField::Name)) ", " (details.get(DetailField::IdentityNumber)) }
        @for other in &others {
            (review::render_warning(html! { (session.messages().customer_pages.identity_exists) " " (show::customer_link(other.customer)) }))
        }
    };
    if others.is_empty() { Ok(()) } else { review::confirm(posted, back, &facts, Html::default) }
}

/// Parses the input of [`render_detail_fields`]. An empty field clears its value.
pub(super) fn parse_details(posted: &PostedForm) -> Result<CustomerDetails, Error> {
    let mut details = CustomerDetails::default();
    for field in DetailField::ALL {
        check_text_length(posted, field.name())?;
        details = details.with(field, posted.field_text(field.name()));
    }
    let missing =
        || Error::for_field(DetailField::Name.name(), MessageCatalog::current().customer_pages.name_missing);
    if details.get(DetailField::Name).is_empty() { Err(missing()) } else { Ok(details) }
}

/// Saves a customer's details. Returns a warning to show with the confirmation, if any.
async fn save_customer_details(
    posted: &PostedForm,
    customer: u64,
    details: CustomerDetails,
) -> Result<&'static str, Error> {
    let digest = posted.field_text(DETAILS_DIGEST_FIELD).parse().ok();
    let guard = digest.map(|digest| ErasureGuard::ExistingRecord { digest });
    let request = CustomerRequest::Change(vec![(customer, details)]);
    let reply = customer_changes::submit_with_guard(posted, request, guard).await?;
    let is_lagging = matches!(reply, Some(CustomerReply::Done { missing }) if !missing.is_empty());
    Ok(if is_lagging { posted.session.messages().customer_pages.not_yet_replicated } else { "" })
}

/// Renders a customer's details and the forms that change them.
pub(super) fn render(session: &Session, customer: u64, details: Option<&CustomerDetails>) -> Html {
    let strings = &session.messages().customer_pages;
    if session.customer_file.is_none() {
        return html! {};
    }
    let empty = CustomerDetails::default();
    let details = details.unwrap_or(&empty);
    let values = DetailField::ALL.map(|field| (field_label(strings, field), html! { (details.get(field)) }));
    html! {
        (render_labelled_values(&values[1..]))
        @if session.has_permission(Permission::OpenAccounts) {
            (layout::render_action_row(&html! {
                (layout::render_action(strings.change, &render_details_form(session, customer, details, FormInput::default())))
                // A record whose key is lost has no details to show, and must be erased too.
                @if session.has_permission(Permission::Lend) {
                    (layout::render_action(strings.erase, &render_erase_customer_form(session, customer)))
                }
            }))
        }
    }
}

fn render_details_form(
    session: &Session,
    customer: u64,
    details: &CustomerDetails,
    input: FormInput<'_>,
) -> Html {
    let strings = &session.messages().customer_pages;
    let digest = details.fields_digest().to_string();
    let body = html! {
        (render_request_id_field(session))
        input type="hidden" name=(DETAILS_DIGEST_FIELD) value=(input.submitted_or_initial_value(DETAILS_DIGEST_FIELD, &digest));
        (render_detail_fields(strings, details, input))
        button { (strings.save) }
    };
    layout::render_post_form(session, &format!("/console/customers/{customer}/details"), &body)
}

fn render_erase_customer_form(session: &Session, customer: u64) -> Html {
    let strings = &session.messages().customer_pages;
    let body = html! {
        (render_request_id_field(session))
        button.grave { (strings.erase) }
    };
    layout::render_post_form(session, &format!("/console/customers/{customer}/erase"), &body)
}

pub(super) async fn update_customer_details(
    Path(customer_param): Path<String>,
    posted: PostedForm,
) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().customer_pages);
    let customer = customer::customer_number(parse_path_id(&customer_param)?);
    let back = format!("/console/customers/{customer}");
    if let Some(page) = posted.response_if_already_processed(&back)? {
        return Ok(page);
    }
    let details = match parse_details(&posted) {
        Ok(details) => details,
        Err(error) => {
            return rejected_page(&posted, strings.change, &back, error, |input| {
                render_details_form(session, customer, &CustomerDetails::default(), input)
            });
        }
    };
    confirm_duplicate_identity(&posted, &back, &details, customer).await?;
    let warning = save_customer_details(&posted, customer, details).await?;
    posted.mark_processed();
    Ok(redirect_with_flash(session, &back, format!("{} {warning}", fill!(strings.saved, customer)).trim()))
}

/// Empties the copies of mailed statements and letters that name an erased customer.
pub(super) fn truncate_erased_documents(
    files_directory: Option<&std::path::Path>,
    customers: &dyn CustomerFile,
) -> Result<(), ConnectionError> {
    let Some(directory) = files_directory else { return Ok(()) };
    SentStatementDirectory::truncate_erased_files_in_all(directory, customers)
        .map_err(|error| ConnectionError::Unreachable(error.to_string()))
}

/// Erases a customer from payment files and standing instructions. This precedes
/// the erasure of the record, so it does nothing for a user to whom that will be denied.
pub(super) fn erase_payment_texts(
    permissions: Permissions,
    files: &PaymentFiles<'_>,
    customer: u64,
) -> Result<EraseRemittanceTextsResult, PaymentFilesError> {
    if !permissions.has(Operation::EraseCustomer.permission()) {
        return Ok(EraseRemittanceTextsResult::default());
    }
    files.erase_customer(customer)
}

/// Explains what prevents closing an account or erasing a customer.
pub(super) fn obligation_error(obligation: &UnsettledObligation) -> Error {
    let strings = &MessageCatalog::current().customer_pages;
    let reason = match obligation {
        UnsettledObligation::Account(account) => {
            fill!(strings.account_unsettled, account = show::name(account.get()))
        }
        UnsettledObligation::Loan(loan) => fill!(strings.loan_unsettled, loan),
    };
    Error::for_field("", reason)
}

/// Erases a customer who has no remaining balances or loans at the bank.
pub(super) async fn erase_customer(Path(customer_param): Path<String>, posted: PostedForm) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().customer_pages);
    let number = customer::customer_number(parse_path_id(&customer_param)?);
    let back = format!("/console/customers/{number}");
    if let Some(page) = posted.response_if_already_processed(&back)? {
        return Ok(page);
    }
    let (books, directory) = (session.ledger_connection.clone(), session.backend_host.files_directory());
    let obstacle = session.query_customer_file(move |file| customer::erasure_obstacle(&*books, file, number));
    if let Some(obligation) = obstacle.await?.ok_or_else(Error::page_not_found)? {
        return Err(obligation_error(&obligation));
    }
    let facts = html! { p.request { b { (strings.erase) } " · " (show::customer_link(number)) } };
    review::confirm(&posted, &back, &facts, || review::render_warning(strings.erase_help))?;
    let permissions = session.permissions;
    let erase_texts = move |files: PaymentFiles<'_>| erase_payment_texts(permissions, &files, number);
    super::files::with_payment_files(session, directory.clone().unwrap_or_default(), erase_texts).await?;
    customer_changes::submit(&posted, CustomerRequest::Erase(number)).await?;
    session.query_customer_file(move |file| truncate_erased_documents(directory.as_deref(), file)).await?;
    posted.mark_processed();
    Ok(redirect_with_flash(session, &back, &fill!(strings.erased, customer = number)))
}
