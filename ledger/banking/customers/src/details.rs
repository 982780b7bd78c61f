//! What is kept of a customer: texts under the names of their fields.

use fen_tabular::tidy;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The longest text of a field, in bytes.
const TEXT_BYTES_MAX: usize = 2_000;

/// A field of the customer file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DetailField {
    /// As statements and pages show it.
    Name,
    /// In another script, or from before.
    OtherName,
    /// The number of an identity card, a passport, a register.
    Identity,
    /// Where letters go.
    Address,
    /// A telephone number.
    Phone,
    /// An e-mail address.
    Email,
    /// Whatever else.
    Notes,
}

impl DetailField {
    /// All of them, in the order in which they are shown.
    pub const ALL: [Self; 7] =
        [Self::Name, Self::OtherName, Self::Identity, Self::Address, Self::Phone, Self::Email, Self::Notes];

    /// As JSON, commands and forms name it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Name => "name",
            Self::OtherName => "other_name",
            Self::Identity => "identity",
            Self::Address => "address",
            Self::Phone => "phone",
            Self::Email => "email",
            Self::Notes => "notes",
        }
    }
}

/// What is kept of one customer, or what of it is to be changed: then an empty text takes a field away. A field that a later release has
/// stays as it is.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CustomerDetails(BTreeMap<String, String>);

/// Logs get no names.
impl std::fmt::Debug for CustomerDetails {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} fields of a customer", self.0.len())
    }
}

impl CustomerDetails {
    /// A field's text; empty where there is none.
    pub fn get(&self, field: DetailField) -> &str {
        self.0.get(field.name()).map_or("", String::as_str)
    }

    /// The same, with this text in a field: letters in one form, without signs that are not seen.
    #[must_use]
    pub fn with(mut self, field: DetailField, text: &str) -> Self {
        self.0.insert(field.name().to_owned(), sanitize(text));
        self
    }

    /// Whether nothing is said.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// What is wrong with it, if anything is.
    pub fn validation_error(&self) -> Option<String> {
        let is_known = |name: &str| DetailField::ALL.iter().any(|field| field.name() == name);
        self.0.iter().find_map(|(name, text)| {
            if !is_known(name) {
                return Some(format!("{name}: the customer file has no such field"));
            }
            (text.len() > TEXT_BYTES_MAX)
                .then(|| format!("{name}: the text is longer than {TEXT_BYTES_MAX} bytes"))
        })
    }

    /// Says what `later` says, too.
    pub(crate) fn merge(&mut self, later: &Self) {
        self.0.extend(later.0.clone());
    }

    /// Takes over what `changes` says.
    pub(crate) fn apply(&mut self, changes: &Self) {
        for (name, text) in &changes.0 {
            if text.is_empty() {
                self.0.remove(name);
            } else {
                self.0.insert(name.clone(), sanitize(text));
            }
        }
    }
}

fn sanitize(text: &str) -> String {
    let replace_control = |character: char| if character.is_control() && character != '\n' { ' ' } else { character };
    tidy(text).replace("\r\n", "\n").chars().map(replace_control).collect()
}
