//! REST endpoints for customer records and payment descriptions. The gateway authorises and audits them like
//! the same requests from `fen customer`.
//!
//! **Invariant.** Personal data appears only in bodies, never in a path, a query string or an error message.

use super::body::parse_body_fields;
use super::reports::{invalid_field, parse_id};
use super::{JsonEndpointRequest, JsonEndpointResponse};
use crate::{ExecuteError, Gateway, malformed_response};
use fen_book::AccountId;
use fen_customers::{
    ContactNote, CustomerDetails, CustomerReply, CustomerRequest, DetailField, payment_purpose_key,
};
use fen_json::terms::{ObjectFields, parse_date};
use fen_json::{FieldError, FieldPath, Json, id, parse_integer, parse_string};
use fen_ledger::lookup::customer_of;
use serde_json::{Value, json};

/// The maximum length of a field or a description, in bytes.
const TEXT_BYTES_MAX: usize = 2_000;
const SEARCH_MATCHES_DEFAULT: u16 = 20;
const SEARCH_MATCHES_MAX: u16 = 200;

/// Returns the customer number for an id, which is either that number or one of the customer's account ids.
pub(super) fn customer_number(id: u128) -> u64 {
    customer_of(AccountId::new(id)).unwrap_or(u64::MAX)
}

fn parse_personal_text(json: &Json, path: &FieldPath) -> Result<String, FieldError> {
    let value = parse_string(json, path)?;
    if value.len() > TEXT_BYTES_MAX {
        return Err(path.field_error(format!("is longer than {TEXT_BYTES_MAX} bytes")));
    }
    Ok(value.to_owned())
}

async fn execute(
    page: JsonEndpointRequest<'_>,
    request: CustomerRequest,
) -> Result<CustomerReply, ExecuteError> {
    let reply = Box::pin(page.gateway.execute_customer_request(request, page.call_context));
    Ok(Gateway::audit_customer_request(reply).await?)
}

async fn change_customer_record(
    page: JsonEndpointRequest<'_>,
    request: CustomerRequest,
) -> Result<Option<String>, ExecuteError> {
    let CustomerReply::Done { missing } = execute(page, request).await? else {
        return Err(malformed_response().into());
    };
    Ok(Some(json!({ "missing": missing }).to_string()))
}

fn customer_json(customer: u64, details: &CustomerDetails) -> Value {
    let mut fields = json!(details.clone().without_contact_notes());
    fields["id"] = json!(customer.to_string());
    fields
}

pub(super) fn lookup_customer(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let customer = customer_number(parse_id(page.path_id)?);
        let CustomerReply::Details(details) = execute(page, CustomerRequest::Read(customer)).await? else {
            return Err(malformed_response().into());
        };
        Ok(details.map(|details| customer_json(customer, &details).to_string()))
    })
}

fn parse_details(fields: &ObjectFields) -> Result<CustomerDetails, FieldError> {
    let mut details = CustomerDetails::default();
    for field in DetailField::ALL {
        if let Some(value) = fields.parse_optional(field.name(), parse_personal_text)? {
            details = details.with(field, &value);
        }
    }
    Ok(details)
}

pub(super) fn put_customer_details(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let customer = customer_number(parse_id(page.path_id)?);
        let details = parse_body_fields(page.body, &DetailField::ALL.map(DetailField::name), parse_details)?;
        if details.is_empty() {
            return Err(invalid_field("", "specify at least one field"));
        }
        change_customer_record(page, CustomerRequest::Change(vec![(customer, details)])).await
    })
}

pub(super) fn list_contact_notes(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let customer = customer_number(parse_id(page.path_id)?);
        let CustomerReply::Details(details) = execute(page, CustomerRequest::Read(customer)).await? else {
            return Err(malformed_response().into());
        };
        Ok(details.map(|details| {
            let notes: Vec<Value> = details.contact_notes().iter().map(ContactNote::to_json).collect();
            json!({ "notes": notes }).to_string()
        }))
    })
}

fn parse_contact_note(fields: &ObjectFields) -> Result<CustomerDetails, FieldError> {
    let note = ContactNote {
        id: fields.parse_required("id", id)?,
        contacted_on: fields.parse_required("on", parse_date)?.to_string(),
        loan_id: fields.parse_required("loan_id", id)?,
        author: fields.parse_required("author", parse_personal_text)?,
        text: fields.parse_required("text", parse_personal_text)?,
    };
    match note.validation_error() {
        Some(error) => Err(fields.path_of(error.field()).field_error(error.to_string())),
        None => Ok(CustomerDetails::default().with_contact_note(&note)),
    }
}

pub(super) fn add_contact_note(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let customer = customer_number(parse_id(page.path_id)?);
        let note =
            parse_body_fields(page.body, &["id", "on", "loan_id", "author", "text"], parse_contact_note)?;
        change_customer_record(page, CustomerRequest::Change(vec![(customer, note)])).await
    })
}

fn parse_search(fields: &ObjectFields) -> Result<(String, usize), FieldError> {
    let text = fields.parse_required("text", parse_personal_text)?;
    let limit: u16 = fields.parse_optional("limit", parse_integer)?.unwrap_or(SEARCH_MATCHES_DEFAULT);
    if !(1..=SEARCH_MATCHES_MAX).contains(&limit) {
        return Err(fields.path_of("limit").field_error(format!("must be from 1 to {SEARCH_MATCHES_MAX}")));
    }
    Ok((text, usize::from(limit)))
}

pub(super) fn search_customers(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let (text, limit) = parse_body_fields(page.body, &["text", "limit"], parse_search)?;
        let search = Box::pin(page.gateway.search_customers(text, limit, page.call_context));
        let matches = Gateway::audit_customer_request(search).await?;
        let customers: Vec<Value> =
            matches.found.iter().map(|found| customer_json(found.customer, &found.details)).collect();
        Ok(Some(json!({"customers": customers, "missing_shards": matches.missing_shards}).to_string()))
    })
}

pub(super) fn lookup_payment_description(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let request =
            CustomerRequest::ReadPaymentPurposes(vec![payment_purpose_key(parse_id(page.path_id)?)]);
        let CustomerReply::Names(texts) = execute(page, request).await? else {
            return Err(malformed_response().into());
        };
        Ok(texts.into_iter().flatten().next().map(|text| json!({ "text": text }).to_string()))
    })
}

fn parse_payment_description(fields: &ObjectFields) -> Result<(u128, String), FieldError> {
    Ok((fields.parse_required("debit_account_id", id)?, fields.parse_required("text", parse_personal_text)?))
}

pub(super) fn put_payment_description(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    Box::pin(async move {
        let payment = payment_purpose_key(parse_id(page.path_id)?);
        let (account, text) =
            parse_body_fields(page.body, &["debit_account_id", "text"], parse_payment_description)?;
        change_customer_record(
            page,
            CustomerRequest::SetPaymentPurpose { payment, payer: customer_number(account), text },
        )
        .await
    })
}
