//! The bank's own names for its products and accounts, from files in the node's files directory.
//!
//! The ledger knows products and account codes by number only. `console.toml` names the products and has the
//! address of `fen-interbank`, and `chart.toml` is the chart of accounts. Both are optional and are read again every
//! few seconds. A request sees one version of them, through [`BankSettings::current`].

use crate::i18n::MessageCatalog;
use fen_accounting::Chart;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use thiserror::Error;

/// How long the files are cached.
const CACHE_TTL: Duration = Duration::from_secs(3);

/// A name in every language, or one name for each language tag.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum LocalizedName {
    Plain(String),
    Translated(BTreeMap<String, String>),
}

/// The contents of `console.toml`. Each table maps a number to its name.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ConsoleToml {
    /// The address of the pages of `fen-interbank`.
    #[serde(rename = "interbank")]
    interbank_url: Option<String>,
    #[serde(rename = "loan_products")]
    loan_product_names: BTreeMap<String, LocalizedName>,
    #[serde(rename = "deposit_products")]
    deposit_product_names: BTreeMap<String, LocalizedName>,
}

/// The parsed files. See the module documentation.
#[derive(Debug, Default)]
pub(crate) struct BankSettings {
    console_toml: ConsoleToml,
    /// The chart of accounts, if the file exists and is valid.
    pub(crate) chart_of_accounts: Option<Arc<Chart>>,
    /// The problems in either file, each with the file's name.
    pub(crate) load_errors: Vec<String>,
}

tokio::task_local! {
    static CURRENT: Arc<BankSettings>;
}

impl LocalizedName {
    /// Returns the name in the current language, or else in any language.
    fn localized_text(&self) -> Option<&str> {
        match self {
            Self::Plain(text) => Some(text),
            Self::Translated(texts) => {
                let tag = MessageCatalog::current().language.tag();
                texts.get(tag).or_else(|| texts.values().next()).map(String::as_str)
            }
        }
    }
}

impl BankSettings {
    /// Returns the settings of the current request.
    pub(crate) fn current() -> Arc<Self> {
        CURRENT.try_with(Arc::clone).unwrap_or_default()
    }

    /// Runs a future with these settings as the current ones.
    pub(crate) async fn run_as_current<T>(self: Arc<Self>, work: impl Future<Output = T>) -> T {
        CURRENT.scope(self, work).await
    }

    /// Like [`Self::run_as_current`], for a closure on a blocking thread.
    pub(crate) fn run_as_current_sync<T>(self: Arc<Self>, work: impl FnOnce() -> T) -> T {
        CURRENT.sync_scope(self, work)
    }

    pub(crate) fn loan_product_name(&self, id: &str) -> Option<&str> {
        self.console_toml.loan_product_names.get(id)?.localized_text()
    }

    pub(crate) fn deposit_product_name(&self, id: &str) -> Option<&str> {
        self.console_toml.deposit_product_names.get(id)?.localized_text()
    }

    /// Returns the address of the pages of `fen-interbank`, without a final slash.
    pub(crate) fn interbank_url(&self) -> Option<&str> {
        self.console_toml.interbank_url.as_deref().map(|url| url.trim_end_matches('/'))
    }

    /// Reads the files in a directory.
    pub(crate) fn read(directory: &Path) -> Self {
        let mut settings = Self::default();
        if let Some(text) = settings.read_file(directory, "console.toml") {
            match parse_console_toml(&text) {
                Ok(names) => settings.console_toml = names,
                Err(error) => settings.load_errors.push(format!("console.toml: {error}")),
            }
        }
        match settings.read_file(directory, "chart.toml").map(|text| Chart::parse(&text)) {
            Some(Ok(chart)) => settings.chart_of_accounts = Some(Arc::new(chart)),
            Some(Err(errors)) => {
                settings.load_errors.extend(errors.iter().map(|error| format!("chart.toml: {error}")));
            }
            None => {}
        }
        settings
    }

    fn read_file(&mut self, directory: &Path, name: &str) -> Option<String> {
        match fen_tabular::read_document_file(&directory.join(name)) {
            Ok(text) => Some(text),
            Err(error) => {
                if error.kind() != ErrorKind::NotFound {
                    self.load_errors.push(format!("{name}: {error}"));
                }
                None
            }
        }
    }
}

/// The reason why `console.toml` is invalid.
#[derive(Debug, Error)]
enum ConsoleTomlError {
    #[error(transparent)]
    Parse(fen_tabular::TomlError),
    #[error("interbank must begin with https:// or http://")]
    InvalidInterbankUrl,
}

fn parse_console_toml(text: &str) -> Result<ConsoleToml, ConsoleTomlError> {
    let names: ConsoleToml = fen_tabular::from_toml(text).map_err(ConsoleTomlError::Parse)?;
    if names
        .interbank_url
        .as_ref()
        .is_some_and(|url| !url.starts_with("https://") && !url.starts_with("http://"))
    {
        return Err(ConsoleTomlError::InvalidInterbankUrl);
    }
    Ok(names)
}

/// The most recently read settings, and the time at which they were read.
#[derive(Default)]
pub(crate) struct SettingsCache(Mutex<Option<(Instant, Arc<BankSettings>)>>);

impl SettingsCache {
    /// Returns the settings in a directory. Reads the files on a blocking thread if the cached ones are stale.
    pub(crate) async fn get_or_load(&self, directory: Option<PathBuf>) -> Arc<BankSettings> {
        let Some(directory) = directory else { return Arc::default() };
        let cached = self.0.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some((_, settings)) = cached.filter(|(read_at, _)| read_at.elapsed() < CACHE_TTL) {
            return settings;
        }
        let read = tokio::task::spawn_blocking(move || BankSettings::read(&directory)).await;
        let settings = Arc::new(read.unwrap_or_default());
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some((Instant::now(), settings.clone()));
        settings
    }
}
