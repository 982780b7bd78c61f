//! Data that third parties share with the lender, and the consent that authorises it.
//!
//! A source such as social insurance, a tax office, an employer or a landlord signs the data that it provides
//! about a customer. A signed record is a JSON Web Token signed with `EdDSA` (Ed25519), with these claims:
//!
//! | claim | content |
//! |---|---|
//! | `iss` | the source, as named in the policy |
//! | `sub` | the customer, as named in the case |
//! | `purpose` | the purpose to which the customer consented |
//! | `consent` | the consent's id: a UUID or an integer |
//! | `exp` | the consent's expiry, in seconds since 1970 |
//! | `facts` | features with their values |
//!
//! **Invariants.** No part of a record is used unless all of it is valid. The ledger tracks whether a consent
//! has been withdrawn.

use crate::hash::RecordHash;
use crate::schema::{FeatureInput, FeatureReader};
use data_encoding::BASE64URL_NOPAD;
use fen_terms::Day;
use ring::signature::{ED25519, UnparsedPublicKey};
use serde::Deserialize;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// The maximum number of signed records per decision.
pub const SIGNED_RECORDS_MAX: usize = 32;
/// The maximum size of a record.
const RECORD_BYTES_MAX: usize = 64 << 10;

/// A trusted source of shared data, and the features that it may provide.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TrustedDataSource {
    /// The source's name, as it appears in its records.
    pub name: String,
    /// The source's public key.
    pub public_key: [u8; 32],
    /// The purpose that consents must specify.
    pub consent_purpose: String,
    /// The features that it may provide. They are accepted from no other source.
    pub features: Vec<String>,
}

/// A record that was used in a decision.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ConsentedRecord {
    /// The consent's id.
    pub consent_id: u128,
    /// The hash of the record as received.
    pub record_hash: RecordHash,
}

/// The reason why a record is rejected.
#[derive(Clone, PartialEq, Eq, Debug, derive_more::Display)]
pub enum SharedRecordError {
    /// The record is malformed or lacks a claim.
    #[display("is not a valid signed record: {_0}")]
    Malformed(String),
    /// The policy does not trust the source.
    #[display("the policy has no source '{_0}'")]
    UnknownSource(String),
    /// The record was signed with another key or has been modified.
    #[display("the signature is not from '{_0}', or the record was modified")]
    InvalidSignature(String),
    /// The record is about a different customer.
    #[display("is about '{_0}', not about the customer of this case")]
    OtherCustomer(String),
    /// The consent is for a different purpose.
    #[display("the consent is for '{_0}', not for the purpose that the policy requires")]
    OtherPurpose(String),
    /// The consent has expired.
    #[display("the consent expired on {_0}; omit the record or request a new one")]
    Expired(String),
    /// The source may not provide this feature.
    #[display("contains '{_0}', which the policy does not accept from this source")]
    FeatureNotAllowed(String),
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
            && text
                .bytes()
                .enumerate()
                .all(|(position, byte)| (byte == b'-') == matches!(position, 8 | 13 | 18 | 23));
        if is_uuid { u128::from_str_radix(&text.replace('-', ""), 16).ok() } else { text.parse().ok() }
    }
}

/// Verifies a record and adds its facts to the feature set.
///
/// `customer` is the subject of the case, and `now` is the time of the decision in seconds since 1970.
///
/// # Errors
/// Returns the first check that failed. In that case nothing from the record was added.
pub fn verify_record(
    record: &str,
    (sources, customer, now): (&[TrustedDataSource], &str, u64),
    reader: &mut FeatureReader,
) -> Result<ConsentedRecord, SharedRecordError> {
    let malformed = |reason: &str| SharedRecordError::Malformed(reason.to_owned());
    if record.len() > RECORD_BYTES_MAX {
        return Err(malformed("it is too long"));
    }
    let parts: Vec<&str> = record.split('.').collect();
    let (Some((signed, _)), &[header, claims, signature]) = (record.rsplit_once('.'), &parts[..]) else {
        return Err(malformed("it does not have three dot-separated parts"));
    };
    let bytes = |part: &str| {
        BASE64URL_NOPAD.decode(part.as_bytes()).map_err(|_| malformed("a part is not valid base64url"))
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
    let key = UnparsedPublicKey::new(&ED25519, source.public_key);
    if key.verify(signed.as_bytes(), &bytes(signature)?).is_err() {
        return Err(SharedRecordError::InvalidSignature(claims.iss));
    }
    let consent_id =
        claims.consent.id().ok_or_else(|| malformed("its consent is neither a UUID nor a number"))?;
    check_consent(&claims, source, customer, now)?;
    for (name, value) in &claims.facts {
        add_json_feature(reader, name, value.get());
    }
    Ok(ConsentedRecord { consent_id, record_hash: RecordHash::of(record.as_bytes()) })
}

/// Whether a consent covers this use.
fn check_consent(
    claims: &Claims,
    source: &TrustedDataSource,
    customer: &str,
    now: u64,
) -> Result<(), SharedRecordError> {
    if claims.sub != customer {
        return Err(SharedRecordError::OtherCustomer(claims.sub.clone()));
    }
    if claims.purpose != source.consent_purpose {
        return Err(SharedRecordError::OtherPurpose(claims.purpose.clone()));
    }
    if claims.exp <= now {
        let day = i32::try_from(claims.exp / 86_400).ok().and_then(Day::from_number);
        return Err(SharedRecordError::Expired(
            day.map_or_else(|| claims.exp.to_string(), |day| day.to_string()),
        ));
    }
    match claims.facts.keys().find(|name| !source.features.contains(name)) {
        Some(name) => Err(SharedRecordError::FeatureNotAllowed(name.clone())),
        None => Ok(()),
    }
}

/// A value as its source wrote it: a number keeps its digits.
fn add_json_feature(reader: &mut FeatureReader, name: &str, json: &str) {
    match json.as_bytes().first() {
        Some(b'n') => reader.add_feature(name, FeatureInput::Missing),
        Some(b't' | b'f') => reader.add_feature(name, FeatureInput::Boolean(json == "true")),
        Some(b'"') => {
            let text: String = serde_json::from_str(json).unwrap_or_default();
            reader.add_feature(name, FeatureInput::Text(&text));
        }
        Some(b'[' | b'{') | None => reader.add_feature(name, FeatureInput::ListOrObject),
        Some(_digit) => reader.add_feature(name, FeatureInput::Number(json)),
    }
}
