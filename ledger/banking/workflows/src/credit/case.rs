//! The cases that lines hold, and what is wrong with a line.

use fen_credit::shared::{SHARED_MAX, verify_record};
use fen_credit::{
    ConsentedRecord, FeatureErrorKind as WrongFeature, InvalidFeature, FeatureReader, Features, FeatureInput, Policy,
};
use fen_json::{Json, Path, FieldError, boolean, list, money, parse, text, unknown_field};
use fen_terms::Money;
use serde::Serialize;
use std::borrow::Cow;
use uuid::Uuid;

/// A case, as a line has it.
pub struct Case {
    /// The lender's name for it.
    pub id: Option<String>,
    /// Whom it is about, in the lender's own words.
    pub customer: Option<String>,
    /// What is asked for.
    pub amount: Option<Money>,
    /// The borrower's account.
    pub account: Option<u128>,
    /// Whether the borrower never had a loan, as the lender knows it.
    pub first_time_borrower: Option<bool>,
    /// All that the models ask for.
    pub features: Features,
    /// The signed records that some of them came from.
    pub shared: Vec<ConsentedRecord>,
}

impl Case {
    /// The id of what is done about a case: the same one however often it is sent.
    pub fn derive_id(id: &str, kind: &str) -> u128 {
        Uuid::new_v5(&Uuid::NAMESPACE_OID, format!("fen decide {kind} {id}").as_bytes()).as_u128()
    }

    /// Who it is about, as far as the case tells.
    pub fn subject(&self) -> Option<&str> {
        self.customer.as_deref().or(self.id.as_deref())
    }
}

/// What is wrong with a line: its first fault, as `fen exec` tells it, and the others.
#[derive(Clone, PartialEq, Eq, Serialize, Debug)]
pub struct LineErrors {
    /// Counted from 1.
    pub line: u64,
    /// By its name; empty where it is the line itself.
    pub field: String,
    /// What is wrong with it.
    pub reason: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    more: Vec<CaseFieldError>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Debug)]
struct CaseFieldError {
    field: String,
    reason: String,
}

impl LineErrors {
    /// One fault.
    pub fn new(line: u64, field: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { line, field: field.into(), reason: reason.into(), more: Vec::new() }
    }

    /// All that is wrong with a line's features.
    pub fn of(line: u64, errors: &[InvalidFeature]) -> Self {
        let mut errors = errors.iter().map(|error| {
            let reason = error.to_string();
            let reason = reason.strip_prefix(&format!("{}: ", error.feature)).unwrap_or(&reason);
            CaseFieldError { field: error.feature.clone(), reason: reason.to_owned() }
        });
        let first = errors.next().map_or((String::new(), String::new()), |error| (error.field, error.reason));
        let more = errors.collect();
        Self { line, field: first.0, reason: first.1, more }
    }

    /// For people, a fault a line.
    pub fn to_message(&self) -> String {
        let Self { line, field, reason, more } = self;
        let colon = if field.is_empty() { "" } else { ": " };
        let first = format!("line {line}: {field}{colon}{reason}\n");
        more.iter().fold(first, |message, error| format!("{message}line {line}: {}: {}\n", error.field, error.reason))
    }
}

/// A value of JSON, as a feature is given.
pub fn feature_input<'j>(value: &'j Json) -> FeatureInput<'j> {
    match value {
        Json::Null => FeatureInput::Missing,
        Json::Boolean(flag) => FeatureInput::Boolean(*flag),
        Json::Number(digits) => FeatureInput::Number(digits),
        Json::Text(text) => FeatureInput::Text(text),
        Json::List(_) | Json::Object(_) => FeatureInput::Other,
    }
}

/// By what lines are read.
pub struct ParseContext<'a> {
    /// It says who may tell what.
    pub policy: &'a Policy,
    /// When a case was or is decided, by its id; in seconds since 1970.
    pub decided_at: &'a dyn Fn(Option<&str>) -> u64,
}

/// A field of an object.
pub type Field<'a> = (Cow<'a, str>, Json<'a>);

/// What a line may have around the features.
const FIELDS: [&str; 7] =
    ["id", "customer", "account", "amount", "first_time_borrower", "shared", "features"];

/// What stands around the features.
#[derive(Default)]
struct CaseEnvelope<'j> {
    id: Option<String>,
    customer: Option<String>,
    account: Option<u128>,
    amount: Option<Money>,
    first_time_borrower: Option<bool>,
    records: Vec<&'j str>,
}

/// The case that a line holds, or all that is wrong with it.
pub fn read(line: &[u8], number: u64, reader: &mut FeatureReader, context: &ParseContext) -> Result<Case, LineErrors> {
    let line_error = |line_error: FieldError| LineErrors::new(number, line_error.field, line_error.reason);
    let root = Path::Root;
    let text = std::str::from_utf8(line)
        .map_err(|error| line_error(root.error(format!("not UTF-8 after byte {}", error.valid_up_to()))))?;
    let json = parse(text).map_err(|error| line_error(root.error(error.to_string())))?;
    let Json::Object(fields) = &json else {
        return Err(line_error(root.error(format!("must be an object, not {}", json.kind()))));
    };
    from_fields(fields, number, reader, context)
}

/// The case that an object holds, or all that is wrong with it.
pub fn from_fields(
    fields: &[Field],
    number: u64,
    reader: &mut FeatureReader,
    context: &ParseContext,
) -> Result<Case, LineErrors> {
    let line_error = |line_error: FieldError| LineErrors::new(number, line_error.field, line_error.reason);
    let (envelope, features) = match fields.iter().find(|(name, _)| name == "features") {
        Some((_, Json::Object(nested))) => (envelope(fields).map_err(line_error)?, nested.as_slice()),
        Some(_) | None => (CaseEnvelope::default(), fields),
    };
    let shared = apply_shared_records(&envelope, reader, context).map_err(|error| {
        // What was read of this line is none of the next one's.
        let _discarded = reader.finish();
        line_error(error)
    })?;
    for (name, value) in features {
        match context.policy.source_of(name) {
            Some(source) if *value != Json::Null => {
                reader.record_error(name, WrongFeature::MustBeShared(source.name.clone()));
                reader.put(name, FeatureInput::Missing);
            }
            // That nothing was shared may be said beside a record that tells it after all.
            Some(_) if reader.has(name) => {}
            Some(_) | None => reader.put(name, feature_input(value)),
        }
    }
    let features = reader.finish().map_err(|errors| LineErrors::of(number, &errors))?;
    let CaseEnvelope { id, customer, account, amount, first_time_borrower, records: _ } = envelope;
    Ok(Case { id, customer, amount, account, first_time_borrower, features, shared })
}

fn envelope<'j>(fields: &'j [Field]) -> Result<CaseEnvelope<'j>, FieldError> {
    let mut envelope = CaseEnvelope::default();
    for (index, (name, value)) in fields.iter().enumerate() {
        let field = Path::Root.field(name);
        if fields[..index].iter().any(|(earlier, _)| earlier == name) {
            return Err(field.error("is given twice"));
        }
        match name.as_ref() {
            "features" => {}
            "id" => envelope.id = Some(parse_external_id(value, &field)?),
            "customer" => envelope.customer = Some(parse_external_id(value, &field)?),
            "account" => envelope.account = Some(fen_json::id(value, &field)?),
            "amount" => envelope.amount = Some(parse_amount(value, &field)?),
            "first_time_borrower" => envelope.first_time_borrower = Some(boolean(value, &field)?),
            "shared" => {
                let records = list(value, &field)?.iter().enumerate();
                envelope.records =
                    records.map(|(index, json)| text(json, &field.element(index))).collect::<Result<_, _>>()?;
                if envelope.records.len() > SHARED_MAX {
                    return Err(field.error(format!("at most {SHARED_MAX} records are taken")));
                }
            }
            _ => return Err(unknown_field(&field, &FIELDS)),
        }
    }
    Ok(envelope)
}

/// Puts the facts of signed records among the features.
fn apply_shared_records(
    envelope: &CaseEnvelope,
    reader: &mut FeatureReader,
    context: &ParseContext,
) -> Result<Vec<ConsentedRecord>, FieldError> {
    if envelope.records.is_empty() {
        return Ok(Vec::new());
    }
    let path = Path::Root.field("shared");
    let Some(customer) = envelope.customer.as_deref().or(envelope.id.as_deref()) else {
        return Err(path.error("needs the customer, whom signed records name"));
    };
    let now = (context.decided_at)(envelope.id.as_deref());
    let verification = (context.policy.sources.as_slice(), customer, now);
    let records = envelope.records.iter().enumerate();
    let take = |(index, record): (usize, &&str)| {
        verify_record(record, verification, reader).map_err(|error| path.element(index).error(error.to_string()))
    };
    records.map(take).collect()
}

/// An id of the lender's own: any text, or a number.
fn parse_external_id(value: &Json, field: &Path) -> Result<String, FieldError> {
    match value {
        Json::Text(text) if !text.is_empty() => Ok(text.to_string()),
        Json::Number(digits) => Ok((*digits).to_owned()),
        Json::Text(_) | Json::Null | Json::Boolean(_) | Json::List(_) | Json::Object(_) => {
            Err(field.error("must be a text that is not empty, or a number"))
        }
    }
}

fn parse_amount(value: &Json, field: &Path) -> Result<Money, FieldError> {
    let amount = Money::new(money(value, field)?);
    let is_valid = !amount.is_zero() && amount <= Money::PRINCIPAL_MAX;
    if is_valid {
        Ok(amount)
    } else {
        Err(field.error("must be more than 0, and an amount that can be lent"))
    }
}
