//! The personal data stored for a customer: text values keyed by field name.

use fen_tabular::normalize_preserving_case;
use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Maximum length of a field value, in bytes.
const TEXT_BYTES_MAX: usize = 2_000;

/// The prefix of the fields that hold contact notes. The note's id follows it, and its value starts with its
/// date.
pub(crate) const CONTACT_NOTE_PREFIX: &str = "contact_note_";

/// The number of contact notes that a customer keeps. Adding another one removes the oldest.
pub const CONTACT_NOTES_MAX: usize = 200;

/// A field of the customer file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DetailField {
    /// The name shown on statements and web pages.
    Name,
    /// The name in another script, or a former name.
    OtherName,
    /// An identity card, passport or registration number.
    IdentityNumber,
    /// The postal address.
    Address,
    /// A telephone number.
    Phone,
    /// An e-mail address.
    Email,
    /// Free-form notes.
    Notes,
}

impl DetailField {
    /// All fields, in display order.
    pub const ALL: [Self; 7] = [
        Self::Name,
        Self::OtherName,
        Self::IdentityNumber,
        Self::Address,
        Self::Phone,
        Self::Email,
        Self::Notes,
    ];

    /// Returns the field's name as used in JSON, commands and forms.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Name => "name",
            Self::OtherName => "other_name",
            Self::IdentityNumber => "identity",
            Self::Address => "address",
            Self::Phone => "phone",
            Self::Email => "email",
            Self::Notes => "notes",
        }
    }
}

/// The reason why a customer's details cannot be stored. It names the field and never contains its value.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DetailError {
    /// No field has this name.
    #[error("{0}: unknown customer field")]
    UnknownField(String),
    /// The value of this field is too long.
    #[error("{0}: the text is longer than {TEXT_BYTES_MAX} bytes")]
    TooLong(String),
}

/// The stored details of one customer, or an update to them, in which an empty value removes the field.
/// Fields added by a later release are preserved.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CustomerDetails(pub(crate) BTreeMap<String, String>);

/// Omits the values, so that personal data never reaches the logs.
impl std::fmt::Debug for CustomerDetails {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} customer fields", self.0.len())
    }
}

impl CustomerDetails {
    /// Returns the value of a field, or an empty string if it is not set.
    pub fn get(&self, field: DetailField) -> &str {
        self.0.get(field.name()).map_or("", String::as_str)
    }

    /// Returns the details with `field` set to `text`, normalised and stripped of invisible characters.
    #[must_use]
    pub fn with(mut self, field: DetailField, text: &str) -> Self {
        self.0.insert(field.name().to_owned(), sanitize(text));
        self
    }

    /// Returns a hash of the values of [`DetailField::ALL`]. Contact notes do not affect it.
    pub fn fields_digest(&self) -> u64 {
        let mut context = Context::new(&SHA256);
        for field in DetailField::ALL {
            context.update(self.get(field).as_bytes());
            // This byte never occurs in UTF-8.
            context.update(&[0xff]);
        }
        let digest = context.finish();
        digest.as_ref().first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes))
    }

    /// Returns whether no field is set.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the error of the first invalid field, if any.
    pub fn validation_error(&self) -> Option<DetailError> {
        let is_known = |name: &str| {
            let note_id = name.strip_prefix(CONTACT_NOTE_PREFIX);
            DetailField::ALL.iter().any(|field| field.name() == name)
                || note_id.is_some_and(|id| id.len() <= 39 && id.parse::<u128>().is_ok())
        };
        self.0.iter().find_map(|(name, text)| {
            if !is_known(name) {
                return Some(DetailError::UnknownField(name.clone()));
            }
            (text.len() > TEXT_BYTES_MAX).then(|| DetailError::TooLong(name.clone()))
        })
    }

    /// Merges a later update into this one. Values in `later` take precedence.
    pub fn merge(&mut self, later: &Self) {
        self.0.extend(later.0.clone());
    }

    /// Applies the update `changes`.
    pub fn apply(&mut self, changes: &Self) {
        for (name, text) in &changes.0 {
            if text.is_empty() {
                self.0.remove(name);
            } else {
                self.0.insert(name.clone(), sanitize(text));
            }
        }
        self.remove_oldest_contact_notes();
    }

    fn remove_oldest_contact_notes(&mut self) {
        let notes = self.0.iter().filter(|(name, _)| name.starts_with(CONTACT_NOTE_PREFIX));
        let mut notes: Vec<(Option<&str>, &String)> =
            notes.map(|(name, text)| (text.lines().next(), name)).collect();
        notes.sort_unstable();
        let excess = notes.len().saturating_sub(CONTACT_NOTES_MAX);
        let oldest: Vec<String> = notes.into_iter().take(excess).map(|(_, name)| name.clone()).collect();
        for name in oldest {
            self.0.remove(&name);
        }
    }
}

pub(crate) fn sanitize(text: &str) -> String {
    let replace_control =
        |character: char| if character.is_control() && character != '\n' { ' ' } else { character };
    normalize_preserving_case(text).replace("\r\n", "\n").chars().map(replace_control).collect()
}
