//! The cases that lines hold, and what is wrong with a line.

use fen_credit::shared::{SHARED_MAX, take};
use fen_credit::{
    ConsentedRecord, FeatureError as WrongFeature, FeatureFault, FeatureReader, Features, Given, Policy,
};
use fen_json::{Json, Path, Wrong, boolean, list, money, parse, text, unknown_field};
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
    pub fn name(id: &str, what: &str) -> u128 {
        Uuid::new_v5(&Uuid::NAMESPACE_OID, format!("fen decide {what} {id}").as_bytes()).as_u128()
    }

    /// Who it is about, as far as the case tells.
    pub fn subject(&self) -> Option<&str> {
        self.customer.as_deref().or(self.id.as_deref())
    }
}

/// What is wrong with a line: its first fault, as `fen exec` tells it, and the others.
#[derive(Clone, PartialEq, Eq, Serialize, Debug)]
pub struct LineFaults {
    /// Counted from 1.
    pub line: u64,
    /// By its name; empty where it is the line itself.
    pub field: String,
    /// What is wrong with it.
    pub reason: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    more: Vec<Other>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Debug)]
struct Other {
    field: String,
    reason: String,
}

impl LineFaults {
    /// One fault.
    pub fn new(line: u64, field: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { line, field: field.into(), reason: reason.into(), more: Vec::new() }
    }

    /// All that is wrong with a line's features.
    pub fn of(line: u64, faults: &[FeatureFault]) -> Self {
        let mut all = faults.iter().map(|fault| {
            let reason = fault.to_string();
            let reason = reason.strip_prefix(&format!("{}: ", fault.feature)).unwrap_or(&reason);
            Other { field: fault.feature.clone(), reason: reason.to_owned() }
        });
        let first = all.next().map_or((String::new(), String::new()), |one| (one.field, one.reason));
        let more = all.collect();
        Self { line, field: first.0, reason: first.1, more }
    }

    /// For people, a fault a line.
    pub fn words(&self) -> String {
        let Self { line, field, reason, more } = self;
        let colon = if field.is_empty() { "" } else { ": " };
        let first = format!("line {line}: {field}{colon}{reason}\n");
        more.iter().fold(first, |all, one| format!("{all}line {line}: {}: {}\n", one.field, one.reason))
    }
}

/// A value of JSON, as a feature is given.
pub fn given<'j>(value: &'j Json) -> Given<'j> {
    match value {
        Json::Null => Given::Missing,
        Json::Boolean(is) => Given::Boolean(*is),
        Json::Number(digits) => Given::Number(digits),
        Json::Text(text) => Given::Text(text),
        Json::List(_) | Json::Object(_) => Given::Other,
    }
}

/// By what lines are read.
pub struct Edge<'a> {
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
struct Around<'j> {
    id: Option<String>,
    customer: Option<String>,
    account: Option<u128>,
    amount: Option<Money>,
    first_time_borrower: Option<bool>,
    records: Vec<&'j str>,
}

/// The case that a line holds, or all that is wrong with it.
pub fn read(line: &[u8], number: u64, reader: &mut FeatureReader, edge: &Edge) -> Result<Case, LineFaults> {
    let wrong = |wrong: Wrong| LineFaults::new(number, wrong.field, wrong.reason);
    let whole = Path::Line;
    let text = std::str::from_utf8(line)
        .map_err(|error| wrong(whole.wrong(format!("not UTF-8 after byte {}", error.valid_up_to()))))?;
    let json = parse(text).map_err(|malformed| wrong(whole.wrong(malformed.to_string())))?;
    let Json::Object(fields) = &json else {
        return Err(wrong(whole.wrong(format!("must be an object, not {}", json.kind()))));
    };
    of_fields(fields, number, reader, edge)
}

/// The case that an object holds, or all that is wrong with it.
pub fn of_fields(
    fields: &[Field],
    number: u64,
    reader: &mut FeatureReader,
    edge: &Edge,
) -> Result<Case, LineFaults> {
    let wrong = |wrong: Wrong| LineFaults::new(number, wrong.field, wrong.reason);
    let (around, features) = match fields.iter().find(|(name, _)| name == "features") {
        Some((_, Json::Object(within))) => (around(fields).map_err(wrong)?, within.as_slice()),
        Some(_) | None => (Around::default(), fields),
    };
    let shared = take_shared(&around, reader, edge).map_err(|fault| {
        // What was read of this line is none of the next one's.
        let _left = reader.finish();
        wrong(fault)
    })?;
    for (name, value) in features {
        match edge.policy.source_of(name) {
            Some(source) if *value != Json::Null => {
                reader.fault(name, WrongFeature::MustBeShared(source.name.clone()));
                reader.put(name, Given::Missing);
            }
            // That nothing was shared may be said beside a record that tells it after all.
            Some(_) if reader.has(name) => {}
            Some(_) | None => reader.put(name, given(value)),
        }
    }
    let features = reader.finish().map_err(|faults| LineFaults::of(number, &faults))?;
    let Around { id, customer, account, amount, first_time_borrower, records: _ } = around;
    Ok(Case { id, customer, amount, account, first_time_borrower, features, shared })
}

fn around<'j>(fields: &'j [Field]) -> Result<Around<'j>, Wrong> {
    let mut around = Around::default();
    for (at, (name, value)) in fields.iter().enumerate() {
        let field = Path::Line.field(name);
        if fields[..at].iter().any(|(earlier, _)| earlier == name) {
            return Err(field.wrong("is given twice"));
        }
        match name.as_ref() {
            "features" => {}
            "id" => around.id = Some(name_of(value, &field)?),
            "customer" => around.customer = Some(name_of(value, &field)?),
            "account" => around.account = Some(fen_json::id(value, &field)?),
            "amount" => around.amount = Some(amount_of(value, &field)?),
            "first_time_borrower" => around.first_time_borrower = Some(boolean(value, &field)?),
            "shared" => {
                let records = list(value, &field)?.iter().enumerate();
                around.records =
                    records.map(|(at, json)| text(json, &field.element(at))).collect::<Result<_, _>>()?;
                if around.records.len() > SHARED_MAX {
                    return Err(field.wrong(format!("at most {SHARED_MAX} records are taken")));
                }
            }
            _ => return Err(unknown_field(&field, &FIELDS)),
        }
    }
    Ok(around)
}

/// Puts the facts of signed records among the features.
fn take_shared(
    around: &Around,
    reader: &mut FeatureReader,
    edge: &Edge,
) -> Result<Vec<ConsentedRecord>, Wrong> {
    if around.records.is_empty() {
        return Ok(Vec::new());
    }
    let at = Path::Line.field("shared");
    let Some(customer) = around.customer.as_deref().or(around.id.as_deref()) else {
        return Err(at.wrong("needs the customer, whom signed records name"));
    };
    let now = (edge.decided_at)(around.id.as_deref());
    let known = (edge.policy.sources.as_slice(), customer, now);
    let records = around.records.iter().enumerate();
    let take = |(place, record): (usize, &&str)| {
        take(record, known, reader).map_err(|fault| at.element(place).wrong(fault.to_string()))
    };
    records.map(take).collect()
}

/// An id of the lender's own: any text, or a number.
fn name_of(value: &Json, field: &Path) -> Result<String, Wrong> {
    match value {
        Json::Text(text) if !text.is_empty() => Ok(text.to_string()),
        Json::Number(digits) => Ok((*digits).to_owned()),
        Json::Text(_) | Json::Null | Json::Boolean(_) | Json::List(_) | Json::Object(_) => {
            Err(field.wrong("must be a text that is not empty, or a number"))
        }
    }
}

fn amount_of(value: &Json, field: &Path) -> Result<Money, Wrong> {
    let amount = Money::new(money(value, field)?);
    let is_amount = !amount.is_zero() && amount <= Money::PRINCIPAL_MAX;
    if is_amount {
        Ok(amount)
    } else {
        Err(field.wrong("must be more than 0, and an amount that can be lent"))
    }
}
