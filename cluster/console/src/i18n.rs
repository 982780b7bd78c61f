//! All user-facing text of the console in one table. Each language is another such table, for example
//! `chinese.rs`.
//!
//! A request uses the language that the browser prefers or that the user selected: `with_language` sets it
//! and [`MessageCatalog::current`] returns it. Each part of the console has its own section of the table in a
//! separate file. `{}` in a message is a placeholder for [`fill`].

mod chinese;
mod frame;
mod operators;
mod people;
mod staff;

pub use frame::{Errors, Frame};
pub use operators::Operators;
pub use people::People;
pub use staff::{Staff, rejection};

use std::fmt::{Display, Write as _};

/// Defines a table section. Each line is a key and its English text.
macro_rules! words {
    ($(#[$doc:meta])* $table:ident { $($name:ident: $text:literal,)* }) => {
        $(#[$doc])*
        #[allow(missing_docs, reason = "each field is documented by its text")]
        #[derive(Debug)]
        pub struct $table { $(pub $name: &'static str,)* }

        impl $table {
            /// The English text.
            pub const ENGLISH: Self = Self { $($name: $text,)* };

            #[cfg(test)]
            pub(super) fn all(&self) -> Vec<(&'static str, &'static str)> {
                vec![$((stringify!($name), self.$name)),*]
            }
        }
    };
}
use words;

/// The console's text in one language. See the module documentation.
#[derive(Debug)]
pub struct MessageCatalog {
    /// The language tag, as browsers send it.
    pub language: &'static str,
    /// The native name of the language.
    pub native_name: &'static str,
    /// The layout shared by all pages.
    pub frame: Frame,
    /// Error pages.
    pub errors: Errors,
    /// Cluster pages for operators.
    pub operators: Operators,
    /// Banking pages for staff.
    pub staff: Staff,
    /// Customer records.
    pub people: People,
    /// The most common rejections: the status and its message.
    pub rejections: &'static [(&'static str, &'static str)],
    /// The message for all other rejections.
    pub rejected: &'static str,
}

tokio::task_local! {
    static SPOKEN: &'static MessageCatalog;
}

/// Runs a future with this language as the current one.
pub(crate) async fn with_language<T>(
    translations: &'static MessageCatalog,
    work: impl Future<Output = T>,
) -> T {
    SPOKEN.scope(translations, work).await
}

/// Runs a closure on a blocking thread with this language as the current one.
pub(crate) fn with_language_sync<T>(translations: &'static MessageCatalog, work: impl FnOnce() -> T) -> T {
    SPOKEN.sync_scope(translations, work)
}

impl MessageCatalog {
    /// All supported languages.
    pub const ALL: &'static [&'static Self] = &[&Self::ENGLISH, &Self::CHINESE];

    /// Returns the language of the current request.
    pub fn current() -> &'static Self {
        SPOKEN.try_with(|translations| *translations).unwrap_or(&Self::ENGLISH)
    }

    /// Returns the first supported language in an `Accept-Language` list (`zh-CN,zh;q=0.9,en;q=0.8`).
    /// Browsers list the preferred language first.
    pub fn negotiate(accepted: &str) -> &'static Self {
        let primary_tag =
            |language: &str| language.split(['-', ';']).next().unwrap_or_default().trim().to_lowercase();
        let mut requested = accepted.split(',').map(primary_tag);
        let find_supported = |requested: String| {
            Self::ALL.iter().copied().find(|translations| primary_tag(translations.language) == requested)
        };
        requested.find_map(find_supported).unwrap_or(&Self::ENGLISH)
    }

    /// The English text.
    pub const ENGLISH: Self = Self {
        language: "en",
        native_name: "English",
        frame: Frame::ENGLISH,
        errors: Errors::ENGLISH,
        operators: Operators::ENGLISH,
        staff: Staff::ENGLISH,
        people: People::ENGLISH,
        rejections: staff::REJECTIONS,
        rejected: "Rejected by the ledger: {}.",
    };
}

/// Replaces each `{}` with the next argument.
pub fn fill(template: &str, parts: &[&dyn Display]) -> String {
    let mut literals = template.split("{}");
    let mut out = literals.next().unwrap_or_default().to_owned();
    for (literal, part) in literals.zip(parts) {
        write!(out, "{part}{literal}").expect("writing to a string cannot fail");
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_languages_have_the_same_keys_and_placeholders() {
        for translations in MessageCatalog::ALL {
            let all = |translations: &MessageCatalog| {
                [
                    translations.frame.all(),
                    translations.errors.all(),
                    translations.operators.all(),
                    translations.staff.all(),
                    translations.people.all(),
                ]
                .concat()
            };
            for ((name, english), (_, text)) in all(&MessageCatalog::ENGLISH).iter().zip(all(translations)) {
                let parts = |text: &str| text.matches("{}").count();
                assert_eq!(parts(english), parts(text), "{}: {name}: {text}", translations.language);
                assert!(!text.is_empty(), "{}: {name}", translations.language);
            }
            for (status, _) in MessageCatalog::ENGLISH.rejections {
                assert!(
                    translations.rejections.iter().any(|(known, _)| known == status),
                    "{}: {status}",
                    translations.language
                );
            }
            assert_eq!(
                translations.rejections.len(),
                MessageCatalog::ENGLISH.rejections.len(),
                "{}",
                translations.language
            );
        }
    }

    #[test]
    fn first_supported_language_is_selected() {
        for (accepted, language) in [
            ("zh-CN,zh;q=0.9,en;q=0.8", "zh-Hans"),
            ("de-DE, en;q=0.5, zh;q=0.3", "en"),
            ("fr", "en"),
            ("", "en"),
            ("ZH", "zh-Hans"),
        ] {
            assert_eq!(MessageCatalog::negotiate(accepted).language, language, "{accepted}");
        }
    }

    #[test]
    fn placeholders_are_filled_in_order() {
        assert_eq!(fill("node {} lacks {} entries", &[&3, &"1,200"]), "node 3 lacks 1,200 entries");
        assert_eq!(fill("all is well", &[]), "all is well");
    }
}
