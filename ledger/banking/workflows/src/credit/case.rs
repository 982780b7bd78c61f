//! Parses credit applications (cases) from input lines and reports their errors.

use fen_credit::shared::{SIGNED_RECORDS_MAX, verify_record};
use fen_credit::{
    ConsentedRecord, FeatureErrorKind, FeatureInput, FeatureReader, FeatureValues, InvalidFeature, Policy,
};
use fen_json::{
    FieldError, FieldPath, Json, expect_list, parse, parse_boolean, parse_minor_units, parse_string,
    unknown_field,
};
use fen_terms::Money;
use serde::Serialize;
use std::borrow::Cow;
use uuid::Uuid;

/// A credit application parsed from an input line.
pub struct CreditApplication {
    /// The lender's id for the application.
    pub id: Option<String>,
    /// The lender's own identifier for the customer.
    pub customer: Option<String>,
    /// The requested amount.
    pub amount: Option<Money>,
    /// The borrower's account.
    pub account: Option<u128>,
    /// Whether, to the lender's knowledge, the borrower has never had a loan.
    pub first_time_borrower: Option<bool>,
    /// All features that the models require.
    pub features: FeatureValues,
    /// The signed records that supplied some of the features.
    pub consented_records: Vec<ConsentedRecord>,
}

impl CreditApplication {
    /// Derives a deterministic id for an object created for an application, so that retries use the same id.
    pub fn derive_id(id: &str, kind: &str) -> u128 {
        // Stored ids are hashes of this text. If it changed, a retry could disburse twice.
        Uuid::new_v5(&Uuid::NAMESPACE_OID, format!("fen decide {kind} {id}").as_bytes()).as_u128()
    }

    /// Returns the subject of the application: the customer if given, otherwise the application id.
    pub fn subject(&self) -> Option<&str> {
        self.customer.as_deref().or(self.id.as_deref())
    }
}

/// The errors in a credit application's input line: the first in the format of `fen exec`, followed by any
/// others.
#[derive(Clone, PartialEq, Eq, Serialize, Debug)]
pub struct ApplicationLineErrors {
    /// The 1-based line number.
    pub line: u64,
    /// The name of the field with the first error. Empty if that error concerns the entire line.
    pub field: String,
    /// The message of the first error.
    pub reason: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "more")]
    other_errors: Vec<ApplicationFieldError>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Debug)]
struct ApplicationFieldError {
    field: String,
    reason: String,
}

impl ApplicationLineErrors {
    /// Creates the error list for an input line that has a single error.
    pub fn new(line: u64, field: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { line, field: field.into(), reason: reason.into(), other_errors: Vec::new() }
    }

    /// Collects all errors in a line's features.
    pub fn from_invalid_features(line: u64, errors: &[InvalidFeature]) -> Self {
        let mut errors = errors.iter().map(|error| ApplicationFieldError {
            field: error.feature.clone(),
            reason: error.kind.to_string(),
        });
        let first = errors.next().map_or((String::new(), String::new()), |error| (error.field, error.reason));
        let other_errors = errors.collect();
        Self { line, field: first.0, reason: first.1, other_errors }
    }

    /// Formats the errors for display, one per line.
    pub fn to_message(&self) -> String {
        let Self { line, field, reason, other_errors } = self;
        let colon = if field.is_empty() { "" } else { ": " };
        let first = format!("line {line}: {field}{colon}{reason}\n");
        other_errors.iter().fold(first, |message, error| {
            format!("{message}line {line}: {}: {}\n", error.field, error.reason)
        })
    }
}

/// Converts a JSON value to a feature input.
pub fn feature_input<'j>(value: &'j Json) -> FeatureInput<'j> {
    match value {
        Json::Null => FeatureInput::Missing,
        Json::Boolean(flag) => FeatureInput::Boolean(*flag),
        Json::Number(digits) => FeatureInput::Number(digits),
        Json::Text(text) => FeatureInput::Text(text),
        Json::List(_) | Json::Object(_) => FeatureInput::ListOrObject,
    }
}

/// The policy and the decision times that are needed to parse credit applications.
pub struct ParseContext<'a> {
    /// The policy, which determines the source that may supply each feature.
    pub policy: &'a Policy,
    /// Returns the time at which the application with this id was or is decided, in seconds since the Unix
    /// epoch.
    pub decided_at: &'a dyn Fn(Option<&str>) -> u64,
}

/// The name and value of a field of a JSON object.
pub type JsonField<'a> = (Cow<'a, str>, Json<'a>);

/// The fields allowed at the top level of a line that nests its features.
const TOP_LEVEL_FIELDS: [&str; 7] =
    ["id", "customer", "account", "amount", "first_time_borrower", "shared", "features"];

/// The fields of an application other than its features.
#[derive(Default)]
struct ApplicationEnvelope<'j> {
    id: Option<String>,
    customer: Option<String>,
    account: Option<u128>,
    amount: Option<Money>,
    first_time_borrower: Option<bool>,
    consented_records: Vec<&'j str>,
}

/// Parses an application from a line, or returns all of its errors.
pub fn parse_application(
    line: &[u8],
    number: u64,
    reader: &mut FeatureReader,
    context: &ParseContext,
) -> Result<CreditApplication, ApplicationLineErrors> {
    let line_error =
        |line_error: FieldError| ApplicationLineErrors::new(number, line_error.field, line_error.reason);
    let root = FieldPath::Root;
    let text = std::str::from_utf8(line).map_err(|error| {
        line_error(root.field_error(format!("not UTF-8 after byte {}", error.valid_up_to())))
    })?;
    let json = parse(text).map_err(|error| line_error(root.field_error(error.to_string())))?;
    let Json::Object(fields) = &json else {
        return Err(line_error(root.field_error(format!("must be an object, not {}", json.type_name()))));
    };
    from_fields(fields, number, reader, context)
}

/// Parses an application from an object's fields, or returns all of its errors.
pub fn from_fields(
    fields: &[JsonField],
    number: u64,
    reader: &mut FeatureReader,
    context: &ParseContext,
) -> Result<CreditApplication, ApplicationLineErrors> {
    let line_error =
        |line_error: FieldError| ApplicationLineErrors::new(number, line_error.field, line_error.reason);
    let (envelope, features) = match fields.iter().find(|(name, _)| name == "features") {
        Some((_, Json::Object(nested))) => (parse_envelope(fields).map_err(line_error)?, nested.as_slice()),
        Some(_) | None => (ApplicationEnvelope::default(), fields),
    };
    let consented_records = add_consented_record_features(&envelope, reader, context).map_err(|error| {
        // Discard this line's partial input so that it does not leak into the next line.
        let _discarded = reader.finish();
        line_error(error)
    })?;
    for (name, value) in features {
        match context.policy.required_source_of(name) {
            Some(source) if *value != Json::Null => {
                reader.record_error(name, FeatureErrorKind::RequiresSignedRecord(source.name.clone()));
                reader.add_feature(name, FeatureInput::Missing);
            }
            // A null value is allowed even if a signed record supplies the feature.
            Some(_) if reader.has_feature(name) => {}
            Some(_) | None => reader.add_feature(name, feature_input(value)),
        }
    }
    let features =
        reader.finish().map_err(|errors| ApplicationLineErrors::from_invalid_features(number, &errors))?;
    let ApplicationEnvelope { id, customer, account, amount, first_time_borrower, consented_records: _ } =
        envelope;
    Ok(CreditApplication { id, customer, amount, account, first_time_borrower, features, consented_records })
}

fn parse_envelope<'j>(fields: &'j [JsonField]) -> Result<ApplicationEnvelope<'j>, FieldError> {
    let mut envelope = ApplicationEnvelope::default();
    for (index, (name, value)) in fields.iter().enumerate() {
        let field = FieldPath::Root.field(name);
        if fields[..index].iter().any(|(earlier, _)| earlier == name) {
            return Err(field.field_error("is given twice"));
        }
        match name.as_ref() {
            "features" => {}
            "id" => envelope.id = Some(parse_external_id(value, &field)?),
            "customer" => envelope.customer = Some(parse_external_id(value, &field)?),
            "account" => envelope.account = Some(fen_json::id(value, &field)?),
            "amount" => envelope.amount = Some(parse_amount(value, &field)?),
            "first_time_borrower" => envelope.first_time_borrower = Some(parse_boolean(value, &field)?),
            "shared" => {
                let records = expect_list(value, &field)?.iter().enumerate();
                envelope.consented_records = records
                    .map(|(index, json)| parse_string(json, &field.element(index)))
                    .collect::<Result<_, _>>()?;
                if envelope.consented_records.len() > SIGNED_RECORDS_MAX {
                    return Err(
                        field.field_error(format!("at most {SIGNED_RECORDS_MAX} records are accepted"))
                    );
                }
            }
            _ => return Err(unknown_field(&field, &TOP_LEVEL_FIELDS)),
        }
    }
    Ok(envelope)
}

/// Adds the facts from signed records to the features.
fn add_consented_record_features(
    envelope: &ApplicationEnvelope,
    reader: &mut FeatureReader,
    context: &ParseContext,
) -> Result<Vec<ConsentedRecord>, FieldError> {
    if envelope.consented_records.is_empty() {
        return Ok(Vec::new());
    }
    let path = FieldPath::Root.field("shared");
    let Some(customer) = envelope.customer.as_deref().or(envelope.id.as_deref()) else {
        return Err(path.field_error("requires the customer that the signed records refer to"));
    };
    let now = (context.decided_at)(envelope.id.as_deref());
    let verification = (context.policy.trusted_data_sources.as_slice(), customer, now);
    let records = envelope.consented_records.iter().enumerate();
    let take = |(index, record): (usize, &&str)| {
        verify_record(record, verification, reader)
            .map_err(|error| path.element(index).field_error(error.to_string()))
    };
    records.map(take).collect()
}

/// Parses a lender-defined id: any non-empty string, or a number.
fn parse_external_id(value: &Json, field: &FieldPath) -> Result<String, FieldError> {
    match value {
        Json::Text(text) if !text.is_empty() => Ok(text.to_string()),
        Json::Number(digits) => Ok((*digits).to_owned()),
        Json::Text(_) | Json::Null | Json::Boolean(_) | Json::List(_) | Json::Object(_) => {
            Err(field.field_error("must be a non-empty string or a number"))
        }
    }
}

fn parse_amount(value: &Json, field: &FieldPath) -> Result<Money, FieldError> {
    let amount = Money::new(parse_minor_units(value, field)?);
    let is_valid = !amount.is_zero() && amount <= Money::PRINCIPAL_MAX;
    if is_valid {
        Ok(amount)
    } else {
        Err(field.field_error("must be greater than 0 and within the maximum loan principal"))
    }
}
