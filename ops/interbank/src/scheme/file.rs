//! Loads and validates profile files.

use super::profile::{SchemeProfile, UniqueKey};
use crate::iso::{self, CurrencyAmount, IsoMessageKind};
use fen_terms::Currency;
use toml::{Table, Value};

const BUILTIN_PROFILES: [(&str, &str); 3] = [
    ("sepa-instant", include_str!("../../profiles/sepa-instant.toml")),
    ("fednow", include_str!("../../profiles/fednow.toml")),
    ("batch", include_str!("../../profiles/batch.toml")),
];

/// A profile that cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum ProfileError {
    /// The file cannot be read.
    #[error("scheme '{path}' is not sepa-instant, fednow, batch or a readable profile file: {source}")]
    Unreadable {
        /// The name or path as given.
        path: String,
        /// The cause.
        source: std::io::Error,
    },
    /// The file is not TOML, or a key is unknown, missing or of the wrong type.
    #[error("invalid scheme profile: {0}")]
    Syntax(#[from] toml::de::Error),
    /// A key has an invalid value.
    #[error("invalid scheme profile: {key} {problem}")]
    Invalid {
        /// The key.
        key: &'static str,
        /// The rule that its value breaks.
        problem: &'static str,
    },
}

fn builtin_profile_text(name: &str) -> Option<&'static str> {
    BUILTIN_PROFILES.iter().find(|(builtin, _)| *builtin == name).map(|(_, text)| *text)
}

impl SchemeProfile {
    /// Returns the built-in profile `sepa-instant`, `fednow` or `batch`.
    pub fn builtin(name: &str) -> Option<Self> {
        Self::parse(builtin_profile_text(name)?).ok()
    }

    /// Loads a built-in profile by its name, or else a file by its path.
    pub fn load(name_or_path: &str) -> Result<Self, ProfileError> {
        if let Some(text) = builtin_profile_text(name_or_path) {
            return Self::parse(text);
        }
        let unreadable = |source| ProfileError::Unreadable { path: name_or_path.to_owned(), source };
        Self::parse(&fen_tabular::read_document_file(name_or_path.as_ref()).map_err(unreadable)?)
    }

    /// Parses a profile. With `extends = "NAME"` it overrides the keys of a built-in profile.
    pub fn parse(text: &str) -> Result<Self, ProfileError> {
        let mut table: Table = text.parse()?;
        if let Some(base) = table.remove("extends") {
            let problem = "must be sepa-instant, fednow or batch";
            let base = base
                .as_str()
                .and_then(builtin_profile_text)
                .ok_or(ProfileError::Invalid { key: "extends", problem })?;
            let overrides = std::mem::replace(&mut table, base.parse()?);
            merge(&mut table, overrides);
        }
        let amount_max = table.remove("amount_max");
        let mut profile: Self = table.try_into()?;
        profile.validate()?;
        if let Some(amount) = amount_max {
            let amount = amount.as_str().and_then(|amount| CurrencyAmount::parse(amount, &profile.currency));
            let problem = "must be an amount in quotes, such as \"1000.00\"";
            profile.amount_max =
                Some(amount.ok_or(ProfileError::Invalid { key: "amount_max", problem })?.minor);
        }
        Ok(profile)
    }

    fn validate(&self) -> Result<(), ProfileError> {
        let Self { wire_format, status_codes, message_limits, timeouts, .. } = self;
        let is_supported = |name: &String| {
            IsoMessageKind::from_message_name(name).is_some_and(|kind| self.message_name(kind) == name)
        };
        let is_status = |code: &String| iso::is_valid_xml_text(code, 4) && code != "RJCT";
        let codes = [&wire_format.clearing_system, &wire_format.service_level, &wire_format.local_instrument];
        let mut codes = codes.into_iter().chain([&wire_format.category_purpose]).flatten();
        let rules = [
            (Currency::from_code(&self.currency).is_some(), "currency", "must be an ISO 4217 code"),
            ((1..=140).contains(&self.name_length_max), "name_length_max", "must be 1 to 140"),
            (
                wire_format.versions.iter().all(is_supported),
                "messages.versions",
                "must have one supported version of a type",
            ),
            (
                codes.all(|code| iso::is_valid_xml_text(code, 35)),
                "messages",
                "codes must be 1 to 35 characters",
            ),
            (
                is_status(&status_codes.acceptance),
                "statuses.acceptance",
                "must be a status code other than RJCT",
            ),
            (
                !status_codes.settled.is_empty() && status_codes.settled.iter().all(is_status),
                "statuses.settled",
                "must list status codes other than RJCT",
            ),
            (
                (4 << 10..=1 << 30).contains(&message_limits.message_bytes_max),
                "limits.message_bytes_max",
                "must be 4 KiB to 1 GiB",
            ),
            (message_limits.transactions_max > 0, "limits.transactions_max", "must be positive"),
            (
                self.unique_key != UniqueKey::Message || message_limits.transactions_max == 1,
                "limits.transactions_max",
                "must be 1 if unique_key is \"message\"",
            ),
            (
                timeouts.restore_payer_after_ms.is_none_or(|ms| ms >= timeouts.status_request_after_ms),
                "clock.restore_payer_after_ms",
                "must not be less than status_request_after_ms",
            ),
        ];
        let broken = rules.into_iter().find(|(holds, ..)| !holds);
        broken.map_or(Ok(()), |(_, key, problem)| Err(ProfileError::Invalid { key, problem }))
    }
}

fn merge(base: &mut Table, overrides: Table) {
    for (key, value) in overrides {
        match (base.get_mut(&key), value) {
            (Some(Value::Table(base)), Value::Table(overrides)) => merge(base, overrides),
            (_, value) => drop(base.insert(key, value)),
        }
    }
}
