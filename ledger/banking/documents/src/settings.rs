//! What a bank says of itself on its papers: `paper.toml` beside its payment files.

use crate::fault::PaperFault;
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
pub struct PaperSettings {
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

impl PaperSettings {
    /// Reads a file; usual settings where there is none.
    ///
    /// # Errors
    /// Where it cannot be read, or says something else.
    pub fn read(path: &Path) -> Result<Self, PaperFault> {
        let wrong =
            |what: &dyn std::fmt::Display| PaperFault::Settings(format!("{}: {what}", path.display()));
        let text = match std::fs::read_to_string(path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Self::default()),
            read => read.map_err(|error| wrong(&error))?,
        };
        toml::from_str(&text).map_err(|error| wrong(&error.message()))
    }

    /// The file in the folder of the bank's payment files.
    ///
    /// # Errors
    /// See [`PaperSettings::read`].
    pub fn beside(files: &Path) -> Result<Self, PaperFault> {
        Self::read(&files.join(FILE))
    }

    /// The language of papers for which none is asked.
    pub fn usual_language(&self) -> Language {
        Language::named(&self.language).unwrap_or_default()
    }

    /// The bank's own text for a paper, with its parts in the places of `{name}`, `{amount}` and so on.
    pub(crate) fn own_text(&self, paper: &str, language: Language, parts: &[(&str, &str)]) -> Option<String> {
        let texts = self.texts.get(paper)?;
        let text = texts.iter().find(|(name, _)| Language::named(name) == Some(language))?.1;
        let put = |text: String, (name, part): &(&str, &str)| text.replace(&format!("{{{name}}}"), part);
        Some(parts.iter().fold(text.clone(), put))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bank_says_what_it_likes() {
        let text = "bank = 'Small Bank'\n[texts.reminder]\nen = 'Dear {name}, pay {amount}.'\nzh = '请还款 {amount}。'\n";
        let settings: PaperSettings = toml::from_str(text).expect("settings");
        let parts = [("name", "Anna {amount}"), ("amount", "5.00")];
        let own = settings.own_text("reminder", Language::Chinese, &parts[1..]);
        assert_eq!(
            (own.as_deref(), settings.own_text("rate", Language::English, &[])),
            (Some("请还款 5.00。"), None)
        );
        assert!(toml::from_str::<PaperSettings>("bnak = 'x'").is_err(), "a misspelt key is told");
    }
}
