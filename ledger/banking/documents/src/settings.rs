//! The bank's document settings, read from `paper.toml` in the payment files directory.

use crate::error::DocumentError;
use fen_messages::Language;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The name of the settings file.
const SETTINGS_FILE_NAME: &str = "paper.toml";
/// The environment variable that overrides the path of the settings file.
const SETTINGS_PATH_ENV_VAR: &str = "FEN_PAPER_CONFIG";

/// Settings for outgoing mail.
#[derive(Clone, PartialEq, Eq, Deserialize, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct MailSettings {
    /// The sender's address.
    pub from: String,
    /// The mail command and its arguments. It reads the message and takes the recipient from the headers.
    pub command: Vec<String>,
}

impl Default for MailSettings {
    fn default() -> Self {
        let command = ["/usr/sbin/sendmail", "-t", "-i"].map(str::to_owned).to_vec();
        Self { from: String::new(), command }
    }
}

/// The bank's document settings. Every field is optional.
#[derive(Clone, PartialEq, Eq, Default, Deserialize, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct DocumentSettings {
    /// The bank's name, printed at the top of each page.
    pub bank: String,
    /// The lines below the name: postal address and contact details.
    pub address: Vec<String>,
    /// The footer line of each page.
    pub footer: String,
    /// The default document language: `en` or `zh`.
    pub language: String,
    /// A TrueType or OpenType font that covers the customers' names. If unset, an installed font is used.
    pub font: Option<PathBuf>,
    /// The settings for sending documents by mail.
    pub mail: MailSettings,
    /// Custom texts, keyed by document type (`statement`, `receipt`, `schedule`, `reminder`, `rate`) and
    /// language. `mail` is the e-mail body for all types.
    pub texts: BTreeMap<String, BTreeMap<String, String>>,
}

impl DocumentSettings {
    /// Reads a settings file. Returns the defaults if it does not exist.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or is invalid.
    pub fn read(path: &Path) -> Result<Self, DocumentError> {
        let settings_error =
            |cause: &dyn std::fmt::Display| DocumentError::Settings(format!("{}: {cause}", path.display()));
        let text = match fen_tabular::read_document_file(path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Self::default()),
            read => read.map_err(|error| settings_error(&error))?,
        };
        toml::from_str(&text).map_err(|error| settings_error(&error.message()))
    }

    /// Reads the settings file that `FEN_PAPER_CONFIG` names, or else the one in the bank's payment files directory.
    ///
    /// # Errors
    /// See [`DocumentSettings::read`].
    pub fn read_from_dir(files: &Path) -> Result<Self, DocumentError> {
        let override_path = std::env::var_os(SETTINGS_PATH_ENV_VAR).filter(|file| !file.is_empty());
        Self::read(&override_path.map_or_else(|| files.join(SETTINGS_FILE_NAME), PathBuf::from))
    }

    /// Returns the default document language.
    pub fn default_language(&self) -> Language {
        Language::from_tag(&self.language).unwrap_or_default()
    }

    /// Returns the bank's custom text for a document type, with placeholders such as `{name}` and `{amount}`
    /// substituted.
    pub(crate) fn custom_text(
        &self,
        document_type: &str,
        language: Language,
        placeholders: &[(&str, &str)],
    ) -> Option<String> {
        let texts = self.texts.get(document_type)?;
        let text = texts.iter().find(|(name, _)| Language::from_tag(name) == Some(language))?.1;
        let substitute =
            |text: String, (name, value): &(&str, &str)| text.replace(&format!("{{{name}}}"), value);
        Some(placeholders.iter().fold(text.clone(), substitute))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn custom_texts_are_parsed_and_substituted() {
        let text = "bank = 'Small Bank'\n[texts.reminder]\nen = 'Dear {name}, pay {amount}.'\nzh = '请还款 {amount}。'\n";
        let settings: DocumentSettings = toml::from_str(text).expect("settings");
        let placeholders = [("name", "Anna {amount}"), ("amount", "5.00")];
        let custom = settings.custom_text("reminder", Language::Chinese, &placeholders[1..]);
        assert_eq!(
            (custom.as_deref(), settings.custom_text("rate", Language::English, &[])),
            (Some("请还款 5.00。"), None)
        );
        assert!(toml::from_str::<DocumentSettings>("bnak = 'x'").is_err(), "a misspelt key is rejected");
    }
}
