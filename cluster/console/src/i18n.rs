//! All words that people read in the console, in one table, so that another language is another table: `chinese.rs` is one.
//!
//! A request speaks the language that its browser asks for, or that was chosen by hand: [`speaking`] begins it, [`Words::current`] is it.
//! Each part of the console has its part of the table, in a file of its own. `{}` in a sentence stands for what
//! [`fill`] puts there.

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

/// Each line is a name and what it says in English.
macro_rules! words {
    ($(#[$doc:meta])* $table:ident { $($name:ident: $text:literal,)* }) => {
        $(#[$doc])*
        #[allow(missing_docs, reason = "each says itself what it says")]
        #[derive(Debug)]
        pub struct $table { $(pub $name: &'static str,)* }

        impl $table {
            /// In English.
            pub const ENGLISH: Self = Self { $($name: $text,)* };

            #[cfg(test)]
            pub(super) fn all(&self) -> Vec<(&'static str, &'static str)> {
                vec![$((stringify!($name), self.$name)),*]
            }
        }
    };
}
use words;

/// See the module.
#[derive(Debug)]
pub struct MessageCatalog {
    /// As browsers name the language.
    pub language: &'static str,
    /// As its own speakers do.
    pub native_name: &'static str,
    /// What stands around every page.
    pub frame: Frame,
    /// What went wrong.
    pub errors: Errors,
    /// The cluster.
    pub operators: Operators,
    /// The bank.
    pub staff: Staff,
    /// Customers as people.
    pub people: People,
    /// Refusals that people meet most: the status, and what it says.
    pub rejections: &'static [(&'static str, &'static str)],
    /// What all others say.
    pub rejected: &'static str,
}

tokio::task_local! {
    static SPOKEN: &'static MessageCatalog;
}

/// Does something for who reads these words.
pub(crate) async fn with_language<T>(translations: &'static MessageCatalog, work: impl Future<Output = T>) -> T {
    SPOKEN.scope(translations, work).await
}

/// The same on a thread that waits.
pub(crate) fn with_language_sync<T>(translations: &'static MessageCatalog, work: impl FnOnce() -> T) -> T {
    SPOKEN.sync_scope(translations, work)
}

impl MessageCatalog {
    /// All languages.
    pub const ALL: &'static [&'static Self] = &[&Self::ENGLISH, &Self::CHINESE];

    /// Those of who reads what is being written.
    pub fn current() -> &'static Self {
        SPOKEN.try_with(|translations| *translations).unwrap_or(&Self::ENGLISH)
    }

    /// The first language of a list as browsers send it (`zh-CN,zh;q=0.9,en;q=0.8`) that there is; browsers put the best first.
    pub fn negotiate(accepted: &str) -> &'static Self {
        let primary_tag =
            |language: &str| language.split(['-', ';']).next().unwrap_or_default().trim().to_lowercase();
        let mut requested = accepted.split(',').map(primary_tag);
        let find_supported = |requested: String| Self::ALL.iter().copied().find(|translations| primary_tag(translations.language) == requested);
        requested.find_map(find_supported).unwrap_or(&Self::ENGLISH)
    }

    /// In English.
    pub const ENGLISH: Self = Self {
        language: "en",
        native_name: "English",
        frame: Frame::ENGLISH,
        errors: Errors::ENGLISH,
        operators: Operators::ENGLISH,
        staff: Staff::ENGLISH,
        people: People::ENGLISH,
        rejections: staff::REJECTIONS,
        rejected: "The books refuse it: {}.",
    };
}

/// Puts each part in the place of the next `{}`.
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
            assert_eq!(translations.rejections.len(), MessageCatalog::ENGLISH.rejections.len(), "{}", translations.language);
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
