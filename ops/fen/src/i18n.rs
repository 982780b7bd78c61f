//! Localisation of user-facing text.
//!
//! English text is inline in the code. Each other language is a table keyed by the English text, in its own
//! file such as `i18n/chinese.rs`; missing entries fall back to English. `FEN_LANG` selects the language, or
//! else the locale does. Machine-readable JSON, CSV and names are never translated.
//!
//! `{}` in a text is a placeholder. A translation may number its placeholders (`{1}`) to reorder them or to
//! omit an English plural.

mod chinese;
mod errors;
mod help;

pub(crate) use errors::translate_error;
pub(crate) use help::parse;

use std::collections::HashMap;
use std::fmt::{Display, Write as _};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// Pairs of an English text and its translation.
type Translations = &'static [(&'static str, &'static str)];

/// A language other than English.
struct Language {
    /// The prefix of its locale names.
    locale: &'static str,
    /// Translations keyed by the English text, without surrounding newlines. An ambiguous English word is
    /// followed by its meaning in parentheses; see [`sense`].
    texts: &'static [Translations],
    /// Rejection messages keyed by status. The first table with an entry wins.
    rejections: &'static [Translations],
}

/// The supported languages. Add new ones here.
static LANGUAGES: [&Language; 1] = [&chinese::CHINESE];

/// The environment variables that select a language, in order of precedence.
const VARIABLES: [&str; 4] = ["FEN_LANG", "LC_ALL", "LC_MESSAGES", "LANG"];

/// The active language, or `None` for English.
static DICTIONARY: LazyLock<Option<Dictionary>> = LazyLock::new(|| {
    let language = select_language(|name| std::env::var(name).ok());
    // Tests expect English regardless of the developer's locale.
    language.filter(|_| !cfg!(test)).map(Dictionary::new)
});

/// Whether the current output is machine-readable and must stay in English.
static IN_ENGLISH: AtomicBool = AtomicBool::new(false);

/// A language's lookup tables.
struct Dictionary {
    texts: HashMap<&'static str, &'static str>,
    rejections: HashMap<&'static str, &'static str>,
}

impl Dictionary {
    fn new(language: &Language) -> Self {
        let merge =
            |lists: &[Translations]| lists.iter().rev().flat_map(|texts| texts.iter().copied()).collect();
        Self { texts: merge(language.texts), rejections: merge(language.rejections) }
    }

    /// Looks up a text. An identifier such as `written_off` is also looked up with spaces for its
    /// underscores.
    fn get(&self, english: &str) -> Option<&'static str> {
        let found = self.texts.get(english).copied();
        found.or_else(|| self.texts.get(&*english.replace('_', " ")).copied())
    }
}

/// Returns the language selected by the first non-empty variable, or `None` for English.
fn select_language(variable: impl Fn(&str) -> Option<String>) -> Option<&'static Language> {
    let name = VARIABLES.into_iter().find_map(|name| variable(name).filter(|value| !value.is_empty()))?;
    LANGUAGES.into_iter().find(|language| name.to_lowercase().starts_with(language.locale))
}

fn active_dictionary() -> Option<&'static Dictionary> {
    DICTIONARY.as_ref().filter(|_| !IN_ENGLISH.load(Ordering::Relaxed))
}

/// Runs a closure with translation disabled, for machine-readable output.
pub(crate) fn in_english<T>(work: impl FnOnce() -> T) -> T {
    let before = IN_ENGLISH.swap(true, Ordering::Relaxed);
    let result = work();
    IN_ENGLISH.store(before, Ordering::Relaxed);
    result
}

/// Translates a text without placeholders.
pub(crate) fn translate(english: &str) -> &str {
    active_dictionary().and_then(|dictionary| dictionary.get(english)).unwrap_or(english)
}

/// Translates an ambiguous English word. The meaning that follows it in parentheses is used only to select
/// the translation.
pub(crate) fn sense(english: &str) -> &str {
    let word = || english.split(" (").next().unwrap_or_default();
    active_dictionary().and_then(|dictionary| dictionary.get(english)).unwrap_or_else(word)
}

/// Returns the display text for an identifier, such as the name of a state.
pub(crate) fn display_name(name: &str) -> String {
    let found = active_dictionary().and_then(|dictionary| dictionary.get(name));
    found.map_or_else(|| name.replace('_', " "), str::to_owned)
}

/// Returns the translated message for a rejection status, or `None` if the status name must be used.
pub(crate) fn rejection(status: &str) -> Option<&'static str> {
    Some(active_dictionary()?.rejections.get(status)?.trim_end_matches('。'))
}

/// Translates a text and fills its placeholders, for `translate!`. Surrounding newlines are not part of the
/// key.
pub(crate) fn fill(english: &'static str, parts: &[&dyn Display]) -> String {
    let key = english.trim_matches('\n');
    let (before, after) = english.split_once(key).unwrap_or_default();
    [before, &substitute(translate(key), parts), after].concat()
}

/// Substitutes arguments: `{}` is the next one, and `{1}` is the second.
fn substitute(text: &str, parts: &[&dyn Display]) -> String {
    let (mut out, mut rest, mut next) = (String::with_capacity(text.len() * 2), text, 0);
    while let Some((before, (placeholder, after))) =
        rest.split_once('{').and_then(|(before, placeholder)| Some((before, placeholder.split_once('}')?)))
    {
        next = placeholder.parse().unwrap_or(next);
        out.push_str(before);
        if let Some(part) = parts.get(next) {
            write!(out, "{part}").expect("writing to a string cannot fail");
        }
        (next, rest) = (next + 1, after);
    }
    out + rest
}

/// Returns the English text after asserting that it has a placeholder for each argument.
pub(crate) const fn checked_template(english: &'static str, parts: &[&str]) -> &'static str {
    assert!(
        placeholder_count(english) == parts.len(),
        "the number of placeholders must match the number of arguments"
    );
    english
}

/// Counts the placeholders in an English text.
const fn placeholder_count(english: &str) -> usize {
    let (bytes, mut index, mut count) = (english.as_bytes(), 0, 0);
    while index < bytes.len() {
        if bytes[index] == b'{' {
            count += 1;
        }
        index += 1;
    }
    count
}

#[cfg(test)]
mod tests;
