//! The configuration file, as described in `docs/interbank.md`. Unknown keys are rejected, and paths are
//! relative to the file's directory.

mod safeguards;
#[cfg(test)]
mod tests;

use crate::cards;
use crate::error::InterbankError;
pub(crate) use crate::role::ApiRole;
use crate::scheme::SchemeProfile;
use fen_book::AccountId;
use fen_encryption::Keys;
use fen_payments::values;
use fen_terms::Currency;
use safeguards::Safeguards;
use serde::Deserialize;
use std::net::SocketAddr;
use std::num::NonZeroU16;
use std::path::{Path, PathBuf};

/// The complete configuration.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct InterbankConfig {
    #[serde(rename = "cluster")]
    pub(crate) cluster_addresses: Vec<String>,
    pub(crate) certificates: Option<PathBuf>,
    #[serde(rename = "token")]
    pub(crate) token_file: Option<PathBuf>,
    #[serde(rename = "state")]
    pub(crate) state_directory: PathBuf,
    #[serde(rename = "key")]
    state_key_file: Option<PathBuf>,
    key_command: Option<String>,
    pub(crate) retention_days: Option<NonZeroU16>,
    #[serde(default = "default_listen")]
    pub(crate) listen: SocketAddr,
    pub(crate) tls: Option<ListenerTls>,
    scheme: String,
    #[serde(rename = "bank")]
    own_bank_id: String,
    clearing_house: String,
    iban_bank_code: Option<String>,
    position_limit: Option<String>,
    approve_above: Option<String>,
    #[serde(default)]
    #[serde(rename = "recalls")]
    recall_policy: RecallPolicy,
    accounts: AccountsConfig,
    pub(crate) transport: TransportConfig,
    #[serde(default)]
    #[serde(rename = "user")]
    pub(crate) users: Vec<ApiUser>,
    screening: Option<toml::Value>,
    pub(crate) cards: Option<cards::CardsConfig>,
}

fn default_listen() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 7490))
}

/// The certificate of the API and the pages.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct ListenerTls {
    pub(crate) certificate: PathBuf,
    pub(crate) key: PathBuf,
    /// The CA that the command line trusts, and the name that it expects in the certificate.
    pub(crate) ca: Option<PathBuf>,
    #[serde(rename = "name")]
    pub(crate) expected_server_name: Option<String>,
}

/// The policy for another bank's recall.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize, Debug)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RecallPolicy {
    #[default]
    Manual,
    Accept,
}

/// An account id. TOML integers have only 64 bits, so it may be a string.
#[derive(Deserialize, Debug)]
#[serde(untagged)]
enum ConfiguredAccountId {
    Number(u64),
    Text(String),
}

#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
struct AccountsConfig {
    settlement: ConfiguredAccountId,
    in_doubt: ConfiguredAccountId,
    suspense: ConfiguredAccountId,
}

/// The transport settings: either `inbox` and `outbox` for directories, or the other keys for HTTPS.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct TransportConfig {
    pub(crate) inbox: Option<PathBuf>,
    pub(crate) outbox: Option<PathBuf>,
    pub(crate) url: Option<String>,
    pub(crate) listen: Option<SocketAddr>,
    pub(crate) ca: Option<PathBuf>,
    pub(crate) certificate: Option<PathBuf>,
    pub(crate) key: Option<PathBuf>,
    /// The name in the clearing house's client certificate, if it is not the host of `url`.
    pub(crate) client_name: Option<String>,
}

/// A person or program that may use the API and the pages.
#[derive(Clone, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct ApiUser {
    pub(crate) name: String,
    pub(crate) token_sha256: String,
    pub(crate) roles: Vec<ApiRole>,
}

/// The bank's own accounts for one scheme.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SchemeAccounts {
    pub(crate) settlement: AccountId,
    pub(crate) in_doubt: AccountId,
    pub(crate) suspense: AccountId,
}

/// The validated rules for payments.
#[derive(Debug)]
pub(crate) struct PaymentRules {
    pub(crate) scheme_profile: SchemeProfile,
    pub(crate) currency: Currency,
    pub(crate) own_bank_id: String,
    pub(crate) clearing_house_id: String,
    iban_bank_code: Option<String>,
    pub(crate) safeguards: Safeguards,
    /// Whether no real payment can result. See [`InterbankConfig::is_trial`].
    pub(crate) is_trial: bool,
    pub(crate) recall_policy: RecallPolicy,
    pub(crate) accounts: SchemeAccounts,
}

/// An invalid configuration file.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InterbankConfigError {
    /// `diagnostic` replaces the parser's error, which holds the entire file, including `key_command`.
    #[error("{diagnostic}")]
    Toml { diagnostic: String },
    #[error("listen: an address other than loopback needs the table [tls]")]
    PlaintextListener,
    #[error("user '{user}': token_sha256 must have 64 lower-case hex digits")]
    InvalidTokenHash { user: String },
    #[error("user '{user}': another user has the same token")]
    DuplicateToken { user: String },
}

impl InterbankConfig {
    /// Reads and checks a configuration file.
    pub(crate) fn read(file: &Path) -> Result<Self, InterbankError> {
        let text = fen_tabular::read_document_file(file)
            .map_err(|error| InterbankError::invalid(file.display(), error))?;
        Self::parse(&text, file.parent().unwrap_or(Path::new(".")))
            .map_err(|error| InterbankError::invalid(file.display(), error))
    }

    pub(crate) fn parse(text: &str, base: &Path) -> Result<Self, InterbankConfigError> {
        let mut config: Self = toml::from_str(text)
            .map_err(|error| InterbankConfigError::Toml { diagnostic: error.to_string() })?;
        let TransportConfig { inbox, outbox, ca, certificate, key, .. } = &mut config.transport;
        let optional =
            [&mut config.certificates, &mut config.token_file, inbox, outbox, ca, certificate, key];
        let mut paths: Vec<&mut PathBuf> = optional.into_iter().flatten().collect();
        paths.push(&mut config.state_directory);
        paths.extend(&mut config.state_key_file);
        if let Some(tls) = &mut config.tls {
            paths.extend([&mut tls.certificate, &mut tls.key].into_iter().chain(&mut tls.ca));
        }
        for path in paths {
            *path = base.join(&path);
        }
        if SchemeProfile::builtin(&config.scheme).is_none() {
            config.scheme = base.join(&config.scheme).display().to_string();
        }
        if config.tls.is_none() && !config.listen.ip().is_loopback() {
            return Err(InterbankConfigError::PlaintextListener);
        }
        for (index, user) in config.users.iter().enumerate() {
            let hash = &user.token_sha256;
            if hash.len() != 64 || !hash.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f')) {
                return Err(InterbankConfigError::InvalidTokenHash { user: user.name.clone() });
            }
            if config.users[..index].iter().any(|other| other.token_sha256 == *hash) {
                return Err(InterbankConfigError::DuplicateToken { user: user.name.clone() });
            }
        }
        Ok(config)
    }

    /// Loads the bank's keys for the state directory, if there are any.
    pub(crate) fn load_keys(&self) -> Result<Option<Keys>, InterbankError> {
        let keys = match (&self.state_key_file, &self.key_command) {
            (None, None) => return Ok(None),
            (Some(file), None) => Keys::from_file(file),
            (None, Some(command)) => Keys::from_command(command),
            (Some(_), Some(_)) => {
                return Err(InterbankError::field("key", "give either key or key_command"));
            }
        };
        keys.map(Some).map_err(|cause| InterbankError::invalid("key", cause))
    }

    /// Loads the scheme's profile and converts the settings that depend on it.
    pub(crate) fn load_payment_rules(&self) -> Result<PaymentRules, InterbankError> {
        let scheme_profile =
            SchemeProfile::load(&self.scheme).map_err(|error| InterbankError::invalid("scheme", error))?;
        let currency = Currency::from_code(&scheme_profile.currency)
            .ok_or(InterbankError::field("scheme", "the currency is not in ISO 4217"))?;
        for (key, id) in [("bank", &self.own_bank_id), ("clearing_house", &self.clearing_house)] {
            if !scheme_profile.is_valid_bank_id(id) {
                return Err(InterbankError::field(key, "not a BIC or routing number of this scheme"));
            }
        }
        let account = |key: &'static str, setting: &ConfiguredAccountId| {
            let id = match setting {
                ConfiguredAccountId::Number(number) => Some(u128::from(*number)),
                ConfiguredAccountId::Text(text) => {
                    values::parse_id(text).or_else(|| values::lenient_iban_account_id(text))
                }
            };
            id.map(AccountId::new).ok_or(InterbankError::field(key, "expected an account id or IBAN"))
        };
        let accounts = SchemeAccounts {
            settlement: account("accounts.settlement", &self.accounts.settlement)?,
            in_doubt: account("accounts.in_doubt", &self.accounts.in_doubt)?,
            suspense: account("accounts.suspense", &self.accounts.suspense)?,
        };
        let SchemeAccounts { settlement, in_doubt, suspense } = accounts;
        if settlement == in_doubt || settlement == suspense || in_doubt == suspense {
            return Err(InterbankError::field("accounts", "the three accounts must differ"));
        }
        Ok(PaymentRules {
            safeguards: self.parse_safeguards(currency)?,
            is_trial: self.is_trial(),
            scheme_profile,
            currency,
            own_bank_id: self.own_bank_id.clone(),
            clearing_house_id: self.clearing_house.clone(),
            iban_bank_code: self.iban_bank_code.clone(),
            recall_policy: self.recall_policy,
            accounts,
        })
    }
}

/// Returns a bank's id in the form used for comparison: a BIC without the default branch code.
pub(crate) fn normalize_bank_id(id: &str) -> &str {
    id.strip_suffix("XXX").filter(|_| id.len() == 11).unwrap_or(id)
}

impl PaymentRules {
    /// Returns the ledger account for an account number of this bank. The settlement account and the account
    /// for payments in doubt have no number.
    pub(crate) fn resolve_account_number(&self, number: &str) -> Option<AccountId> {
        let id = match values::account_id_from_iban(number) {
            Ok(derived) => {
                let code = self.iban_bank_code.as_deref();
                let digits = code.and_then(|code| number.get(4..)?.strip_prefix(code));
                digits.and_then(|digits| digits.parse().ok()).unwrap_or(derived)
            }
            Err(_) => values::parse_id(number)?,
        };
        Some(AccountId::new(id)).filter(|id| ![self.accounts.settlement, self.accounts.in_doubt].contains(id))
    }

    pub(crate) fn is_own_bank(&self, id: &str) -> bool {
        normalize_bank_id(id) == normalize_bank_id(&self.own_bank_id)
    }

    /// Formats a signed amount of the scheme's currency as a plain decimal.
    pub(crate) fn format_amount(&self, minor: i128) -> String {
        let sign = if minor < 0 { "-" } else { "" };
        format!("{sign}{}", values::format_decimal(minor.unsigned_abs(), self.currency.decimals()))
    }
}
