//! The relay's configuration, as described in `docs/events.md`. Unknown keys are rejected, and paths are
//! relative to the directory of the configuration file.

mod error;

use crate::error::RelayError;
use crate::signature::SigningKeys;
use error::{RelayConfigError, SettingError};
use fen_book::home::{Home, home};
use fen_json::parse_id;
use fen_ledger::AccountId;
use fen_tabular::AmountFormat;
use fen_terms::currency::Currency;
use hyper::Uri;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

/// Maximum number of in-flight requests to one endpoint.
const CONCURRENT_REQUESTS_MAX: usize = 256;
const DELIVERY_ATTEMPTS_MAX: u32 = 1_000;

/// The complete configuration.
#[derive(Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct RelayConfig {
    /// The client addresses of one or more nodes.
    #[serde(rename = "cluster")]
    pub(crate) cluster_addresses: Vec<String>,
    /// The directory that holds authority.pem, client.pem and client.key. Without it, the connection is
    /// plaintext.
    pub(crate) certificates: Option<PathBuf>,
    /// The file that holds a bearer token.
    #[serde(rename = "token")]
    pub(crate) token_file: Option<PathBuf>,
    /// The directory for positions and dead-lettered events.
    #[serde(rename = "state")]
    pub(crate) state_directory: PathBuf,
    /// The address that serves `/metrics` and `/status`.
    #[serde(rename = "watch_address", default = "watch_address")]
    pub(crate) metrics_address: SocketAddr,
    /// The `source` attribute of all events.
    #[serde(rename = "source")]
    pub(crate) event_source: Option<String>,
    /// Whether `/shards/N` is appended to the source, as the `CloudEvents` sequence extension requires.
    #[serde(default)]
    pub(crate) source_per_shard: bool,
    #[serde(default)]
    pub(crate) webhook: Vec<WebhookConfig>,
    pub(crate) kafka: Option<KafkaConfig>,
    #[serde(rename = "mark", default)]
    pub(crate) balance_thresholds: Vec<ThresholdConfig>,
}

fn watch_address() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 7480))
}

/// An HTTP endpoint.
#[derive(Clone, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct WebhookConfig {
    pub(crate) name: String,
    pub(crate) url: String,
    /// The file of signing keys, one per line. Every key signs each request.
    #[serde(rename = "secret")]
    pub(crate) signing_keys_file: PathBuf,
    /// CA certificates to trust instead of the system's.
    #[serde(rename = "authority")]
    pub(crate) ca_certificates_file: Option<PathBuf>,
    #[serde(default)]
    pub(crate) events: EventFilter,
    /// The position to start from on the first run.
    #[serde(rename = "from", default = "default_from")]
    pub(crate) start_position: String,
    #[serde(rename = "parallel", default = "parallel")]
    pub(crate) concurrency_max: usize,
    #[serde(rename = "tries", default = "tries")]
    pub(crate) attempts_max: u32,
    #[serde(rename = "pause_seconds_max", default = "pause_seconds_max")]
    pub(crate) retry_delay_seconds_max: u64,
    #[serde(rename = "answer_seconds_max", default = "answer_seconds_max")]
    pub(crate) response_timeout_seconds: u64,
}

fn default_from() -> String {
    "now".to_owned()
}

fn parallel() -> usize {
    8
}

fn tries() -> u32 {
    12
}

fn pause_seconds_max() -> u64 {
    600
}

fn answer_seconds_max() -> u64 {
    15
}

/// An Apache Kafka target.
#[derive(Clone, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
#[cfg_attr(not(feature = "kafka"), allow(dead_code, reason = "only read when the kafka feature is enabled"))]
pub(crate) struct KafkaConfig {
    /// Bootstrap servers.
    pub(crate) brokers: Vec<String>,
    pub(crate) topic: String,
    /// The topic that stores the relay's position. It must be dedicated to this relay.
    #[serde(rename = "positions")]
    pub(crate) positions_topic: String,
    #[serde(default)]
    pub(crate) events: EventFilter,
    /// The position to start from on the first run.
    #[serde(rename = "from")]
    pub(crate) start_position: Option<String>,
    /// Settings passed to librdkafka, under its own names.
    #[serde(rename = "client", default)]
    pub(crate) client_settings: BTreeMap<String, String>,
}

/// Selects the events that a target receives. An omitted field matches everything.
#[derive(Clone, Deserialize, Default, Debug)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct EventFilter {
    /// Event types, or type prefixes followed by `*`.
    pub(crate) types: Vec<String>,
    pub(crate) accounts: Vec<String>,
    pub(crate) ledger: Option<u32>,
    pub(crate) product: Option<String>,
    #[serde(rename = "personal_texts")]
    pub(crate) includes_personal_data: bool,
}

/// A balance threshold.
#[derive(Clone, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub(crate) struct ThresholdConfig {
    pub(crate) name: String,
    pub(crate) account: String,
    /// The ISO 4217 alphabetic code.
    pub(crate) currency: String,
    /// The threshold in major units. Exactly one of `above` and `below` must be set.
    pub(crate) above: Option<String>,
    pub(crate) below: Option<String>,
}

fn is_valid_name(text: &str) -> bool {
    let is_allowed =
        |character: char| character.is_ascii_alphanumeric() || character == '-' || character == '_';
    !text.is_empty() && text.len() <= 64 && text.chars().all(is_allowed)
}

/// Returns the part of a parser's message that is known to quote no value. Any other message is withheld, so a
/// change in the parser's wording loses detail but cannot reveal a password.
fn redact_toml_message(message: &str) -> String {
    let starts_with = |prefixes: [&str; 2]| prefixes.iter().any(|prefix| message.starts_with(prefix));
    if starts_with(["unknown field `", "missing field `"]) {
        message.to_owned()
    } else if starts_with(["invalid type: ", "invalid value: "])
        && let Some((_, expected)) = message.rsplit_once(", expected ")
    {
        format!("expected {expected}")
    } else {
        "invalid TOML syntax or value".to_owned()
    }
}

/// Converts a TOML error without the source line or the value, either of which may be a password.
fn redact_toml_error(text: &str, error: &toml::de::Error) -> RelayConfigError {
    let before = error.span().and_then(|span| text.get(..span.start));
    let line = before.map(|before| before.matches('\n').count() + 1);
    RelayConfigError::Toml { line, redacted: redact_toml_message(error.message()) }
}

impl RelayConfig {
    /// Reads and validates a configuration file.
    pub(crate) fn read(file: &Path) -> Result<Self, RelayError> {
        let text = fen_tabular::read_document_file(file)
            .map_err(|error| RelayError::usage(format!("{}: {error}", file.display())))?;
        let dir = file.parent().unwrap_or(Path::new("."));
        Self::parse(&text, dir).map_err(|error| RelayError::usage(format!("{}: {error}", file.display())))
    }

    fn parse(text: &str, dir: &Path) -> Result<Self, RelayConfigError> {
        let mut config: Self = toml::from_str(text).map_err(|error| redact_toml_error(text, &error))?;
        // Errors name the file that cannot be read, so a secret in place of a path would be printed.
        let starts_with = |path: &Path, prefix: &str| path.to_string_lossy().starts_with(prefix);
        if config.token_file.as_deref().is_some_and(|token| starts_with(token, "eyJ")) {
            return Err(RelayConfigError::TokenInsteadOfPath);
        }
        if config.webhook.iter().any(|webhook| {
            starts_with(&webhook.signing_keys_file, "whsec_")
                && !dir.join(&webhook.signing_keys_file).exists()
        }) {
            return Err(RelayConfigError::KeyInsteadOfPath);
        }
        let mut resolve = |path: &mut PathBuf| *path = dir.join(&*path);
        config.certificates.iter_mut().chain(&mut config.token_file).for_each(&mut resolve);
        resolve(&mut config.state_directory);
        for webhook in &mut config.webhook {
            resolve(&mut webhook.signing_keys_file);
            webhook.ca_certificates_file.iter_mut().for_each(&mut resolve);
        }
        config.validate()?;
        Ok(config)
    }

    fn validate(&self) -> Result<(), RelayConfigError> {
        if self.cluster_addresses.is_empty() {
            return Err(RelayConfigError::NoNodes);
        }
        if self.webhook.is_empty() && self.kafka.is_none() {
            return Err(RelayConfigError::NoTargets);
        }
        if self.kafka.is_some() && !cfg!(feature = "kafka") {
            return Err(RelayConfigError::KafkaUnsupported);
        }
        let mut names = BTreeSet::new();
        for webhook in &self.webhook {
            webhook
                .check()
                .map_err(|source| RelayConfigError::Webhook { name: webhook.name.clone(), source })?;
            if !names.insert(&webhook.name) {
                return Err(RelayConfigError::DuplicateWebhook { name: webhook.name.clone() });
            }
        }
        if let Some(kafka) = &self.kafka {
            kafka.check().map_err(RelayConfigError::Kafka)?;
        }
        for mark in &self.balance_thresholds {
            mark.parse_threshold().map_err(|source| RelayConfigError::InvalidBalanceThreshold {
                name: mark.name.clone(),
                source,
            })?;
            if !names.insert(&mark.name) {
                return Err(RelayConfigError::DuplicateThreshold { name: mark.name.clone() });
            }
        }
        Ok(())
    }
}

impl WebhookConfig {
    fn check(&self) -> Result<(), SettingError> {
        if !is_valid_name(&self.name) {
            return Err(SettingError::Name);
        }
        let url: Uri = self.url.parse()?;
        let host = url.host().unwrap_or_default();
        let is_loopback = ["localhost", "127.0.0.1", "[::1]"].contains(&host);
        match url.scheme_str() {
            Some("https") => {}
            Some("http") if is_loopback => {}
            Some("http") => return Err(SettingError::PlaintextUrl),
            _ => return Err(SettingError::UrlScheme),
        }
        if !(1..=CONCURRENT_REQUESTS_MAX).contains(&self.concurrency_max) {
            return Err(SettingError::ConcurrencyOutOfRange { max: CONCURRENT_REQUESTS_MAX });
        }
        if !(1..=DELIVERY_ATTEMPTS_MAX).contains(&self.attempts_max) {
            return Err(SettingError::AttemptsOutOfRange { max: DELIVERY_ATTEMPTS_MAX });
        }
        if self.retry_delay_seconds_max == 0 || self.response_timeout_seconds == 0 {
            return Err(SettingError::ZeroDuration);
        }
        SigningKeys::read(&self.signing_keys_file)?;
        self.events.check()
    }
}

impl KafkaConfig {
    fn check(&self) -> Result<(), SettingError> {
        if self.brokers.is_empty() {
            return Err(SettingError::NoBrokers);
        }
        if self.topic == self.positions_topic {
            return Err(SettingError::PositionsTopicSameAsEvents);
        }
        let reserved = ["bootstrap.servers", "transactional.id", "isolation.level", "enable.idempotence"];
        if let Some(setting) = reserved.into_iter().find(|name| self.client_settings.contains_key(*name)) {
            return Err(SettingError::ReservedClientSetting { setting });
        }
        self.events.check()
    }
}

impl EventFilter {
    fn check(&self) -> Result<(), SettingError> {
        for (key, text) in self
            .accounts
            .iter()
            .map(|id| ("events.accounts", id))
            .chain(self.product.iter().map(|id| ("events.product", id)))
        {
            parse_id(text).map_err(|source| SettingError::Id { key, source })?;
        }
        if let Some(other) = self.types.iter().find(|kind| !kind.starts_with("fen.") && *kind != "*") {
            return Err(SettingError::EventType { pattern: other.clone() });
        }
        Ok(())
    }

    /// Returns whether the filter matches an event type.
    pub(crate) fn matches_type(&self, kind: &str) -> bool {
        let is_match = |pattern: &String| match pattern.strip_suffix('*') {
            Some(prefix) => kind.starts_with(prefix),
            None => kind == pattern,
        };
        self.types.is_empty() || self.types.iter().any(is_match)
    }
}

/// A parsed balance threshold: the level (credits minus debits, in minor units) and the side that triggers
/// it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct BalanceThreshold {
    pub(crate) account: u128,
    pub(crate) ledger: u32,
    pub(crate) level_minor_units: i128,
    pub(crate) triggers_when_above: bool,
}

impl BalanceThreshold {
    /// Returns whether a balance is on the triggering side of the threshold.
    pub(crate) fn is_breached_by(&self, balance: i128) -> bool {
        if self.triggers_when_above {
            balance > self.level_minor_units
        } else {
            balance < self.level_minor_units
        }
    }
}

impl ThresholdConfig {
    /// Validates and parses the threshold.
    pub(crate) fn parse_threshold(&self) -> Result<BalanceThreshold, SettingError> {
        if !is_valid_name(&self.name) {
            return Err(SettingError::Name);
        }
        let account =
            parse_id(&self.account).map_err(|source| SettingError::Id { key: "account", source })?;
        if !matches!(home(AccountId::new(account)), Home::Slot(_)) {
            return Err(SettingError::ThresholdOnInternalAccount);
        }
        let currency = Currency::from_code(&self.currency)
            .ok_or_else(|| SettingError::Currency { code: self.currency.clone() })?;
        let (amount, triggers_when_above) = match (&self.above, &self.below) {
            (Some(amount), None) => (amount, true),
            (None, Some(amount)) => (amount, false),
            _ => return Err(SettingError::NeedsEitherAboveOrBelow),
        };
        let level_minor_units = AmountFormat::with_decimals(currency.decimals()).read(amount)?;
        Ok(BalanceThreshold { account, ledger: currency.number(), level_minor_units, triggers_when_above })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXAMPLE_CONFIG: &str = include_str!("../../examples/relay.toml");

    /// Parses the modified example configuration in a temporary directory that contains its key file.
    fn parse(change: impl Fn(String) -> String) -> Result<RelayConfig, RelayConfigError> {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("shop.secret"), "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLjSw\n").unwrap();
        let text = EXAMPLE_CONFIG.to_owned();
        let text =
            if cfg!(feature = "kafka") { text } else { text.split("[kafka]").next().unwrap().to_owned() };
        RelayConfig::parse(&change(text), dir.path())
    }

    #[test]
    fn example_config_is_valid() {
        let config = parse(|text| text).unwrap();
        assert_eq!((config.webhook[0].attempts_max, config.webhook[0].concurrency_max), (12, 8));
        assert!(config.webhook[0].events.matches_type("fen.transfer.posted"));
        assert!(!config.webhook[0].events.matches_type("fen.account.opened"));
        let mark = config.balance_thresholds[0].parse_threshold().unwrap();
        assert!(
            mark.is_breached_by(mark.level_minor_units - 1) && !mark.is_breached_by(mark.level_minor_units)
        );
    }

    #[test]
    fn errors_never_print_a_secret() {
        let kafka = "[kafka]\nbrokers = ['b:9092']\ntopic = 'a'\npositions = 'b'\n";
        for mistake in [
            format!("{kafka}pasword = '31415926'"),
            format!("{kafka}client = {{ 'sasl.password' = 31415926 }}"),
            format!("{kafka}client = 'sasl.password=31415926'"),
            format!("{kafka}[kafka.client]\n'sasl.password' = '31415926"),
            "token = 'eyJ31415926'".to_owned(),
            "[[webhook]]\nname = 'a'\nurl = 'https://a.example'\nsecret = 'whsec_31415926'".to_owned(),
        ] {
            let error = parse(|_| format!("cluster = ['a:1']\nstate = 's'\n{mistake}")).unwrap_err();
            assert!(
                matches!(
                    error,
                    RelayConfigError::Toml { line: Some(_), .. }
                        | RelayConfigError::TokenInsteadOfPath
                        | RelayConfigError::KeyInsteadOfPath
                ),
                "{error}"
            );
            assert!(!format!("{error} {error:?}").contains("31415926"), "{error}");
        }
    }

    #[test]
    fn only_recognised_parser_messages_are_printed() {
        assert_eq!(redact_toml_message("cannot use '31415926' here"), "invalid TOML syntax or value");
        for (text, expected) in [
            ("colour = 1", "unknown field `colour`"),
            ("cluster = ['a:1']", "missing field `state`"),
            ("source_per_shard = 'yes'", "line 1: expected a boolean"),
            ("[[webhook]]\ntries = -1", "line 2: expected u32"),
        ] {
            let error = parse(|_| text.to_owned()).unwrap_err().to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }

    #[test]
    fn each_config_error_is_reported() {
        for (valid, invalid, expected_message) in [
            ("cluster = ", "clusters = ", "clusters"),
            ("https://shop.example", "http://shop.example", "https is required"),
            ("https://shop.example", "shop.example", "url"),
            ("shop.secret", "other.secret", "other.secret"),
            ("name = \"shop\"", "name = \"my shop\"", "name: use"),
            ("\"fen.transfer.*\"", "\"transfer\"", "types begin with"),
            ("below = \"1000.00\"", "below = \"1000.005\"", "1000.005"),
            ("below = \"1000.00\"", "", "either above or below"),
            ("currency = \"CNY\"", "currency = \"yuan\"", "'yuan' is not a currency code"),
        ] {
            assert!(EXAMPLE_CONFIG.contains(valid), "{valid}");
            let rejection = parse(|text| text.replacen(valid, invalid, 1)).unwrap_err().to_string();
            assert!(rejection.contains(expected_message), "{invalid}: {rejection}");
        }
    }
}
