//! What a bank says of itself on its papers: `paper.toml` beside its payment files.

use crate::error::DocumentError;
use fen_workflows::language::Language;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The file's name.
const FILE: &str = "paper.toml";

/// How the bank sends mail.
#[derive(Clone, PartialEq, Eq, Deserialize, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct MailSettings {
    /// The sender's address.
    pub from: String,
    /// The program and its arguments. It reads the message, and from its head whom it is for.
    pub command: Vec<String>,
}

impl Default for MailSettings {
    fn default() -> Self {
        let command = ["/usr/sbin/sendmail", "-t", "-i"].map(str::to_owned).to_vec();
        Self { from: String::new(), command }
    }
}

/// See the module. All of it may be left out.
#[derive(Clone, PartialEq, Eq, Default, Deserialize, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct DocumentSettings {
    /// The bank's name, at the head of each page.
    pub bank: String,
    /// Lines under it: where it is, how it is reached.
    pub address: Vec<String>,
    /// A line at the foot of each page.
    pub footer: String,
    /// The language of papers for which none is asked: `en` or `zh`.
    pub language: String,
    /// A font with the letters of the customers' names, TrueType or OpenType; without it, one of the machine's is taken.
    pub font: Option<PathBuf>,
    /// How papers are sent.
    pub mail: MailSettings,
    /// Texts of the bank's own, by the paper (`statement`, `receipt`, `schedule`, `reminder`, `rate`) and the language; `mail` is that of
    /// an e-mail with any of them.
    pub texts: BTreeMap<String, BTreeMap<String, String>>,
}

impl DocumentSettings {
    /// Reads a file; usual settings where there is none.
    ///
    /// # Errors
    /// Where it cannot be read, or says something else.
    pub fn read(path: &Path) -> Result<Self, DocumentError> {
        let settings_error =
            |cause: &dyn std::fmt::Display| DocumentError::Settings(format!("{}: {cause}", path.display()));
        let text = match std::fs::read_to_string(path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Self::default()),
            read => read.map_err(|error| settings_error(&error))?,
        };
        toml::from_str(&text).map_err(|error| settings_error(&error.message()))
    }

    /// The file in the folder of the bank's payment files.
    ///
    /// # Errors
    /// See [`PaperSettings::read`].
    pub fn read_from_dir(files: &Path) -> Result<Self, DocumentError> {
        Self::read(&files.join(FILE))
    }

    /// The language of papers for which none is asked.
    pub fn default_language(&self) -> Language {
        Language::from_tag(&self.language).unwrap_or_default()
    }

    /// The bank's own text for a paper, with its parts in the places of `{name}`, `{amount}` and so on.
    pub(crate) fn custom_text(&self, document_type: &str, language: Language, placeholders: &[(&str, &str)]) -> Option<String> {
        let texts = self.texts.get(document_type)?;
        let text = texts.iter().find(|(name, _)| Language::from_tag(name) == Some(language))?.1;
        let substitute = |text: String, (name, value): &(&str, &str)| text.replace(&format!("{{{name}}}"), value);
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
        assert!(toml::from_str::<DocumentSettings>("bnak = 'x'").is_err(), "a misspelt key is told");
    }
}
