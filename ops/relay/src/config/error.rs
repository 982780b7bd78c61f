//! Errors in the relay's configuration. None holds a password, a token or a key.

use crate::signature::KeyFileError;
use fen_tabular::AmountError;
use hyper::http::uri::InvalidUri;

/// An invalid configuration file.
#[derive(Debug, thiserror::Error)]
pub(super) enum RelayConfigError {
    /// `redacted` replaces the parser's error, which holds the text of the file.
    #[error("{}{redacted}", line.map_or_default(|line| format!("line {line}: ")))]
    Toml { line: Option<usize>, redacted: String },
    #[error("token: specify the file that contains the token, not the token")]
    TokenInsteadOfPath,
    #[error("secret: specify the file that contains the key, not the key")]
    KeyInsteadOfPath,
    #[error("cluster: specify the client address of at least one node")]
    NoNodes,
    #[error("no targets are configured: add a [[webhook]] or [kafka] section")]
    NoTargets,
    #[error(
        "kafka: this fen-relay was built without Apache Kafka: install librdkafka-dev, then \
         `cargo build --release -p fen-relay --features kafka`"
    )]
    KafkaUnsupported,
    #[error("webhook '{name}': {source}")]
    Webhook { name: String, source: SettingError },
    #[error("webhook '{name}': duplicate name")]
    DuplicateWebhook { name: String },
    #[error("kafka: {0}")]
    Kafka(#[source] SettingError),
    #[error("balance threshold (mark) '{name}': {source}")]
    InvalidBalanceThreshold { name: String, source: SettingError },
    #[error("balance threshold (mark) '{name}': the name is already in use")]
    DuplicateThreshold { name: String },
}

/// An invalid setting in a `[[webhook]]`, `[kafka]` or `[[mark]]` section.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SettingError {
    #[error("name: use up to 64 letters, digits, - and _")]
    Name,
    #[error("url: {0}")]
    Url(#[from] InvalidUri),
    #[error("url: https is required for hosts other than localhost")]
    PlaintextUrl,
    #[error("url: expected a URL such as https://shop.example/fen")]
    UrlScheme,
    #[error("parallel: must be from 1 to {max}")]
    ConcurrencyOutOfRange { max: usize },
    #[error("tries: must be from 1 to {max}")]
    AttemptsOutOfRange { max: u32 },
    #[error("pause_seconds_max and answer_seconds_max: must be at least 1")]
    ZeroDuration,
    #[error("secret: {0}")]
    KeyFile(#[from] KeyFileError),
    #[error("brokers: specify at least one, as host:port")]
    NoBrokers,
    #[error("positions: must differ from the events topic")]
    PositionsTopicSameAsEvents,
    #[error("client: {setting} is set by the relay and cannot be overridden")]
    ReservedClientSetting { setting: &'static str },
    #[error("{key}: {source}")]
    Id { key: &'static str, source: fen_json::IntegerError },
    #[error("events.types: '{pattern}' is invalid: types begin with 'fen.'")]
    EventType { pattern: String },
    #[error("account: internal product accounts are split across all shards and cannot have a mark")]
    ThresholdOnInternalAccount,
    #[error("currency: '{code}' is not a currency code; use one such as CNY")]
    Currency { code: String },
    #[error("specify either above or below, with an amount such as \"100.00\"")]
    NeedsEitherAboveOrBelow,
    #[error(transparent)]
    Amount(#[from] AmountError),
}
