//! The JSON form of the [labels](fen_ledger::payment::label) of customers, accounts and loans.

use crate::payments::{Details, PaymentTexts};
use crate::read::Object;
use crate::reply::{JsonResponse, to_json};
use crate::responses::{Id, responses};
use crate::values::not_null;
use crate::{FieldError, Json};
use fen_book::{LoanNumber, Transfer};
use fen_ledger::payment::label::{NewLabel, Subject};
use fen_ledger::payment::reference_number;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;

/// An application's own texts on one customer, account or loan. They replace the earlier ones.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct PutLabel {
    /// The idempotency key.
    id: Id,
    #[serde(default, deserialize_with = "not_null")]
    customer_id: Option<Id>,
    #[serde(default, deserialize_with = "not_null")]
    account_id: Option<Id>,
    #[serde(default, deserialize_with = "not_null")]
    loan_id: Option<Id>,
    /// The application's own text, such as an order number, by which the label can be found.
    #[serde(default)]
    reference: String,
    /// The application's own texts by name.
    #[serde(default)]
    metadata: BTreeMap<String, String>,
}

#[derive(Deserialize, JsonSchema)]
#[expect(clippy::struct_field_names, reason = "they are the names in JSON")]
struct LookupLabel {
    #[serde(default, deserialize_with = "not_null")]
    customer_id: Option<Id>,
    #[serde(default, deserialize_with = "not_null")]
    account_id: Option<Id>,
    #[serde(default, deserialize_with = "not_null")]
    loan_id: Option<Id>,
}

fn subject(ids: [Option<Id>; 3]) -> Result<Subject, FieldError> {
    match ids.map(|id| id.map(|id| id.0)) {
        [Some(number), None, None] => (number.try_into().map(Subject::Customer))
            .map_err(|_| FieldError::new("customer_id", "is not a customer number")),
        [None, Some(account), None] => Ok(Subject::Account(account.into())),
        [None, None, Some(loan)] => Ok(Subject::Loan(LoanNumber(loan))),
        _ => Err(FieldError::new("account_id", "or else customer_id or loan_id is required, but only one")),
    }
}

impl PutLabel {
    pub(crate) fn into_command(self) -> Result<(NewLabel, PaymentTexts), FieldError> {
        let subject = subject([self.customer_id, self.account_id, self.loan_id])?;
        let label = NewLabel { id: self.id.into(), subject, reference: reference_number(&self.reference) };
        let details = Details { reference: self.reference, metadata: self.metadata };
        Ok((label, PaymentTexts::new(String::new(), &details)?))
    }
}

pub(crate) fn read_subject(line: Object) -> Result<Subject, FieldError> {
    let LookupLabel { customer_id, account_id, loan_id } = line.read()?;
    subject([customer_id, account_id, loan_id])
}

/// Reads an object that names a customer, an account or a loan.
///
/// # Errors
/// Returns the first invalid field.
pub fn parse_subject(request: &Json) -> Result<Subject, FieldError> {
    read_subject(Object::new(request)?)
}

responses! {
    /// The label of a customer, an account or a loan. Its texts are empty if they were erased or the caller may not read them.
    struct LabelResponse {
        customer_id: Option<Id>,
        account_id: Option<Id>,
        loan_id: Option<Id>,
        /// When it was last set, in nanoseconds since 1970
        timestamp: u64,
        reference: String,
        metadata: BTreeMap<String, String>,
    }
}

impl LabelResponse {
    /// Describes a version of a label, given its description.
    pub fn new(subject: Subject, version: &Transfer, text: Option<&str>) -> Self {
        let Details { reference, metadata } = Details::from_text(text);
        let (customer_id, account_id, loan_id) = match subject {
            Subject::Customer(number) => (Some(Id(number.into())), None, None),
            Subject::Account(id) => (None, Some(Id(id.get())), None),
            Subject::Loan(id) => (None, None, Some(Id(id.get()))),
        };
        Self { customer_id, account_id, loan_id, timestamp: version.timestamp.get(), reference, metadata }
    }
}

impl JsonResponse for LabelResponse {
    fn append_json(&self, out: &mut String) {
        out.push_str(&to_json(self));
    }
}
