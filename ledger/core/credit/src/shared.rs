//! Facts that others share with the lender, and the consent that they stand on.
//!
//! Social insurance, a tax office, an employer or a landlord signs what it tells of a customer. A signed record is a JSON Web Token
//! under `EdDSA` (Ed25519), with these claims:
//!
//! | claim | holds |
//! |---|---|
//! | `iss` | the source, as the policy names it |
//! | `sub` | the customer, as the case names it |
//! | `purpose` | what the customer agreed to |
//! | `consent` | the consent's id: a UUID or a whole number |
//! | `exp` | when the consent ends, in seconds since 1970 |
//! | `facts` | features with their values |
//!
//! **Invariants.** Nothing of a record is used unless all of it holds. Whether a consent was withdrawn, the books know.

use crate::hash::RecordHash;
use crate::schema::{FeatureReader, FeatureInput};
use core::fmt;
use data_encoding::BASE64URL_NOPAD;
use fen_terms::Day;
use ring::signature::{ED25519, UnparsedPublicKey};
use serde::Deserialize;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// The most signed records of one decision.
pub const SHARED_MAX: usize = 32;
/// The longest record.
const RECORD_BYTES_MAX: usize = 64 << 10;

/// Who may share facts, and which.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FactSource {
    /// Its name, as its records bear it.
    pub name: String,
    /// Its public key.
    pub key: [u8; 32],
    /// What consents must be for.
    pub purpose: String,
    /// What it may tell; these features come from nobody else.
    pub features: Vec<String>,
}

/// A record that a decision was made from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ConsentedRecord {
    /// The consent.
    pub consent: u128,
    /// The record, as it came.
    pub record: RecordHash,
}

/// Why a record is not used.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SharedRecordError {
    /// It is no signed record, or a claim is missing.
    Malformed(String),
    /// The policy trusts no such source.
    UnknownSource(String),
    /// Somebody else signed it, or it was changed.
    Signature(String),
    /// It is about somebody else.
    OtherCustomer(String),
    /// The consent is for something else.
    OtherPurpose(String),
    /// The consent is over.
    Expired(String),
    /// The source may not tell this feature.
    Feature(String),
}

impl fmt::Display for SharedRecordError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Malformed(reason) => write!(f, "is no signed record: {reason}"),
            Self::UnknownSource(name) => write!(f, "the policy has no source '{name}'"),
            Self::Signature(name) => {
                write!(f, "the signature is not that of '{name}', or the record was changed")
            }
            Self::OtherCustomer(name) => write!(f, "is about '{name}', not about the customer of this case"),
            Self::OtherPurpose(name) => {
                write!(f, "the consent is for '{name}', not for what the policy asks")
            }
            Self::Expired(day) => {
                write!(f, "the consent ended on {day}; leave the record out, or ask for a new one")
            }
            Self::Feature(name) => {
                write!(f, "tells '{name}', which the policy does not take from this source")
            }
        }
    }
}

#[derive(Deserialize)]
struct TokenHeader {
    alg: String,
}

#[derive(Deserialize)]
struct Claims {
    iss: String,
    sub: String,
    purpose: String,
    consent: Consent,
    exp: u64,
    facts: BTreeMap<String, Box<RawValue>>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Consent {
    Number(u64),
    Text(String),
}

impl Consent {
    fn id(&self) -> Option<u128> {
        let text = match self {
            Self::Number(number) => return Some(u128::from(*number)),
            Self::Text(text) => text,
        };
        let is_uuid = text.len() == 36
            && text.bytes().enumerate().all(|(position, byte)| (byte == b'-') == matches!(position, 8 | 13 | 18 | 23));
        if is_uuid { u128::from_str_radix(&text.replace('-', ""), 16).ok() } else { text.parse().ok() }
    }
}

/// Checks a record, and puts its facts among the features.
///
/// `customer` is whom the case is about, `now` the moment of the decision in seconds since 1970.
///
/// # Errors
/// The first thing that does not hold; then nothing of it was put.
pub fn verify_record(
    record: &str,
    (sources, customer, now): (&[FactSource], &str, u64),
    reader: &mut FeatureReader,
) -> Result<ConsentedRecord, SharedRecordError> {
    let malformed = |reason: &str| SharedRecordError::Malformed(reason.to_owned());
    if record.len() > RECORD_BYTES_MAX {
        return Err(malformed("it is too long"));
    }
    let parts: Vec<&str> = record.split('.').collect();
    let (Some((signed, _)), &[header, claims, signature]) = (record.rsplit_once('.'), &parts[..]) else {
        return Err(malformed("it has not three parts with points between them"));
    };
    let bytes = |part: &str| {
        BASE64URL_NOPAD.decode(part.as_bytes()).map_err(|_| malformed("a part is not in base64url"))
    };
    let header: TokenHeader =
        serde_json::from_slice(&bytes(header)?).map_err(|error| malformed(&error.to_string()))?;
    if header.alg != "EdDSA" {
        return Err(malformed("its algorithm must be EdDSA"));
    }
    let claims: Claims =
        serde_json::from_slice(&bytes(claims)?).map_err(|error| malformed(&error.to_string()))?;
    let Some(source) = sources.iter().find(|source| source.name == claims.iss) else {
        return Err(SharedRecordError::UnknownSource(claims.iss));
    };
    let key = UnparsedPublicKey::new(&ED25519, source.key);
    if key.verify(signed.as_bytes(), &bytes(signature)?).is_err() {
        return Err(SharedRecordError::Signature(claims.iss));
    }
    let consent =
        claims.consent.id().ok_or_else(|| malformed("its consent is neither a UUID nor a number"))?;
    check_consent(&claims, source, (customer, now))?;
    for (name, value) in &claims.facts {
        put(reader, name, value.get());
    }
    Ok(ConsentedRecord { consent, record: RecordHash::of(record.as_bytes()) })
}

/// Whether a consent covers this use.
fn check_consent(claims: &Claims, source: &FactSource, (customer, now): (&str, u64)) -> Result<(), SharedRecordError> {
    if claims.sub != customer {
        return Err(SharedRecordError::OtherCustomer(claims.sub.clone()));
    }
    if claims.purpose != source.purpose {
        return Err(SharedRecordError::OtherPurpose(claims.purpose.clone()));
    }
    if claims.exp <= now {
        let day = i32::try_from(claims.exp / 86_400).ok().and_then(Day::from_number);
        return Err(SharedRecordError::Expired(day.map_or_else(|| claims.exp.to_string(), |day| day.to_string())));
    }
    match claims.facts.keys().find(|name| !source.features.contains(name)) {
        Some(name) => Err(SharedRecordError::Feature(name.clone())),
        None => Ok(()),
    }
}

/// A value as its source wrote it: a number keeps its digits.
fn put(reader: &mut FeatureReader, name: &str, json: &str) {
    match json.as_bytes().first() {
        Some(b'n') => reader.put(name, FeatureInput::Missing),
        Some(b't' | b'f') => reader.put(name, FeatureInput::Boolean(json == "true")),
        Some(b'"') => {
            let text: String = serde_json::from_str(json).unwrap_or_default();
            reader.put(name, FeatureInput::Text(&text));
        }
        Some(b'[' | b'{') | None => reader.put(name, FeatureInput::Other),
        Some(_digit) => reader.put(name, FeatureInput::Number(json)),
    }
}
