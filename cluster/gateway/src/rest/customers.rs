//! REST endpoints for customer records and payment descriptions. The gateway authorises and audits them like
//! the same requests from `fen customer`.
//!
//! **Invariant.** Personal data appears only in bodies, never in a path, a query string or an error message.

use super::body::{Parsed, read_body};
use super::reports::{invalid_field, parse_id};
use super::{JsonEndpointRequest, JsonEndpointResponse, to_json};
use crate::{ExecuteError, Gateway, malformed_response};
use fen_book::AccountId;
use fen_customers::{
    ContactNote, CustomerDetails, CustomerReply, CustomerRequest, DetailField, description_keys,
    payment_purpose_key,
};
use fen_json::responses::{Date, Id};
use fen_ledger::lookup::customer_of;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::str::FromStr;
use thiserror::Error;

/// The maximum length of a field or a description, in bytes.
const TEXT_BYTES_MAX: usize = 2_000;
const SEARCH_MATCHES_DEFAULT: u16 = 20;
const SEARCH_MATCHES_MAX: u16 = 200;

/// Returns the customer number for an id, which is either that number or one of the customer's account ids.
pub(super) fn customer_number(id: u128) -> u64 {
    customer_of(AccountId::new(id)).unwrap_or(u64::MAX)
}

/// A text of at most [`TEXT_BYTES_MAX`] bytes.
struct PersonalText(String);

#[derive(Debug, Error)]
#[error("is longer than {TEXT_BYTES_MAX} bytes")]
struct TextTooLong;

impl FromStr for PersonalText {
    type Err = TextTooLong;

    fn from_str(text: &str) -> Result<Self, TextTooLong> {
        if text.len() > TEXT_BYTES_MAX { Err(TextTooLong) } else { Ok(Self(text.to_owned())) }
    }
}

impl Parsed<PersonalText> {
    fn into_string(self) -> String {
        self.0.0
    }
}

async fn execute(
    page: JsonEndpointRequest<'_>,
    request: CustomerRequest,
) -> Result<CustomerReply, ExecuteError> {
    let reply = Box::pin(page.gateway.execute_customer_request(request, page.call_context));
    Ok(Gateway::audit_customer_request(reply).await?)
}

/// The result of a change to personal data.
#[derive(Serialize, JsonSchema)]
pub(super) struct CustomerChange {
    /// The nodes that have not received the change yet, each with the reason
    pub(super) missing: Vec<String>,
}

async fn change_customer_record(
    page: JsonEndpointRequest<'_>,
    request: CustomerRequest,
) -> Result<Option<String>, ExecuteError> {
    let CustomerReply::Done { missing } = execute(page, request).await? else {
        return Err(malformed_response().into());
    };
    Ok(Some(to_json(&CustomerChange { missing })))
}

/// A customer's personal data. Fields that are not set are absent.
#[derive(Serialize, JsonSchema)]
struct Customer {
    /// The customer number
    id: Id,
    /// The fields of [`PutCustomerRequest`], which the API description copies from there.
    #[serde(flatten)]
    #[schemars(skip)]
    details: CustomerDetails,
}

impl Customer {
    fn new(number: u64, details: CustomerDetails) -> Self {
        Self { id: Id(number.into()), details: details.without_contact_notes() }
    }
}

pub(super) fn lookup_customer(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let customer = customer_number(parse_id(page.path_id)?);
        let CustomerReply::Details(details) = execute(page, CustomerRequest::Read(customer)).await? else {
            return Err(malformed_response().into());
        };
        Ok(details.map(|details| to_json(&Customer::new(customer, details))))
    })
}

/// Personal data, at most 2,000 bytes a field. An omitted field is unchanged, and an empty string clears it.
#[derive(Deserialize, JsonSchema)]
pub(super) struct PutCustomerRequest {
    /// The name on statements and pages
    name: Option<Parsed<PersonalText>>,
    /// The name in another script, or a former name
    other_name: Option<Parsed<PersonalText>>,
    /// An identity card, passport or registration number
    identity: Option<Parsed<PersonalText>>,
    address: Option<Parsed<PersonalText>>,
    phone: Option<Parsed<PersonalText>>,
    email: Option<Parsed<PersonalText>>,
    notes: Option<Parsed<PersonalText>>,
}

impl PutCustomerRequest {
    fn into_details(self) -> CustomerDetails {
        let fields: [_; DetailField::ALL.len()] = [
            (DetailField::Name, self.name),
            (DetailField::OtherName, self.other_name),
            (DetailField::IdentityNumber, self.identity),
            (DetailField::Address, self.address),
            (DetailField::Phone, self.phone),
            (DetailField::Email, self.email),
            (DetailField::Notes, self.notes),
        ];
        let given = fields.into_iter().filter_map(|(field, text)| Some((field, text?.into_string())));
        given.fold(CustomerDetails::default(), |details, (field, text)| details.with(field, &text))
    }
}

pub(super) fn put_customer_details(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let customer = customer_number(parse_id(page.path_id)?);
        let details = read_body::<PutCustomerRequest>(page.body)?.into_details();
        if details.is_empty() {
            return Err(invalid_field("", "specify at least one field"));
        }
        change_customer_record(page, CustomerRequest::Change(vec![(customer, details)])).await
    })
}

/// Contact notes, newest first.
#[derive(Serialize, JsonSchema)]
pub(super) struct ContactNoteList {
    notes: Vec<StoredContactNote>,
}

/// A stored contact note.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ContactNote")]
struct StoredContactNote {
    /// The fields of [`AddContactNoteRequest`], which the API description copies from there.
    #[serde(flatten)]
    #[schemars(skip)]
    fields: serde_json::Value,
}

pub(super) fn list_contact_notes(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let customer = customer_number(parse_id(page.path_id)?);
        let CustomerReply::Details(details) = execute(page, CustomerRequest::Read(customer)).await? else {
            return Err(malformed_response().into());
        };
        Ok(details.map(|details| {
            let notes = details.contact_notes();
            let notes = notes.iter().map(|note| StoredContactNote { fields: note.to_json() }).collect();
            to_json(&ContactNoteList { notes })
        }))
    })
}

/// A collector's note about a contact with a borrower.
#[derive(Deserialize, JsonSchema)]
pub(super) struct AddContactNoteRequest {
    /// The idempotency key: a note replaces the one with the same id
    id: Id,
    /// The day of the contact
    on: Date,
    loan_id: Id,
    /// At most 64 bytes
    author: Parsed<PersonalText>,
    /// At most 1,800 bytes
    text: Parsed<PersonalText>,
}

pub(super) fn add_contact_note(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let customer = customer_number(parse_id(page.path_id)?);
        let request: AddContactNoteRequest = read_body(page.body)?;
        let note = ContactNote {
            id: request.id.0,
            contacted_on: request.on.0.to_string(),
            loan_id: request.loan_id.0,
            author: request.author.into_string(),
            text: request.text.into_string(),
        };
        if let Some(error) = note.validation_error() {
            return Err(invalid_field(error.field(), error));
        }
        let details = CustomerDetails::default().with_contact_note(&note);
        change_customer_record(page, CustomerRequest::Change(vec![(customer, details)])).await
    })
}

/// A search for customers.
#[derive(Deserialize, JsonSchema)]
pub(super) struct SearchCustomersRequest {
    /// Words of a name, an identity number or a telephone number
    text: Parsed<PersonalText>,
    /// Defaults to 20
    #[schemars(range(min = 1, max = SEARCH_MATCHES_MAX))]
    limit: Option<u16>,
}

/// The customers that a search found.
#[derive(Serialize, JsonSchema)]
pub(super) struct CustomerMatches {
    customers: Vec<Customer>,
    /// The shards that did not respond; their customers were not searched
    missing_shards: Vec<u32>,
}

pub(super) fn search_customers(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let SearchCustomersRequest { text, limit } = read_body(page.body)?;
        let limit = limit.unwrap_or(SEARCH_MATCHES_DEFAULT);
        if !(1..=SEARCH_MATCHES_MAX).contains(&limit) {
            return Err(invalid_field("limit", format!("must be from 1 to {SEARCH_MATCHES_MAX}")));
        }
        let search =
            Box::pin(page.gateway.search_customers(text.into_string(), limit.into(), page.call_context));
        let matches = Gateway::audit_customer_request(search).await?;
        let customers =
            matches.found.into_iter().map(|found| Customer::new(found.customer, found.details)).collect();
        Ok(Some(to_json(&CustomerMatches { customers, missing_shards: matches.missing_shards })))
    })
}

/// The description of a payment.
#[derive(Serialize, JsonSchema)]
pub(super) struct PaymentDescription {
    text: String,
}

pub(super) fn lookup_payment_description(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let request = CustomerRequest::ReadPaymentPurposes(description_keys(parse_id(page.path_id)?).into());
        let CustomerReply::Names(texts) = execute(page, request).await? else {
            return Err(malformed_response().into());
        };
        Ok(texts.into_iter().flatten().next().map(|text| to_json(&PaymentDescription { text })))
    })
}

/// The description of a payment, as shown on statements.
#[derive(Deserialize, JsonSchema)]
pub(super) struct PutPaymentDescriptionRequest {
    /// The payer's account; erasing the payer also erases the text
    debit_account_id: Id,
    /// At most 2,000 bytes
    text: Parsed<PersonalText>,
}

pub(super) fn put_payment_description(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let payment = payment_purpose_key(parse_id(page.path_id)?);
        let PutPaymentDescriptionRequest { debit_account_id, text } = read_body(page.body)?;
        let (payer, text) = (customer_number(debit_account_id.0), text.into_string());
        change_customer_record(page, CustomerRequest::SetPaymentPurpose { payment, payer, text }).await
    })
}
