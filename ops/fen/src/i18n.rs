//! What people read, in their language.
//!
//! English stands in the code, where it is said. Each other language is a table from English in a file of its own, such as
//! `words/chinese.rs`; what it lacks stays English. `FEN_LANG` chooses the language, else the locale does. Programs read JSON, CSV and
//! names as they always were: nothing of that is looked up here.
//!
//! `{}` in a text stands for a part. A translation may number its parts (`{1}`), to put them in another order, or to leave out an
//! English plural.

mod chinese;
mod errors;
mod help;

pub(crate) use errors::translate_error;
pub(crate) use help::parse;

use std::collections::HashMap;
use std::fmt::{Display, Write as _};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// English texts, each with what it says in another language.
type Translations = &'static [(&'static str, &'static str)];

/// Another language than English.
struct Language {
    /// What the names of its locales begin with.
    locale: &'static str,
    /// By the English text, without line feeds around it. Where one English word means several things, what is meant stands behind it
    /// in brackets: see [`sense`].
    texts: &'static [Translations],
    /// By the status. The first that has it counts.
    rejections: &'static [Translations],
}

/// A further language is a further one of these.
static LANGUAGES: [&Language; 1] = [&chinese::CHINESE];

/// The variables that name a language, the strongest first.
const VARIABLES: [&str; 4] = ["FEN_LANG", "LC_ALL", "LC_MESSAGES", "LANG"];

/// The language that this program speaks; `None` for English.
static DICTIONARY: LazyLock<Option<Dictionary>> = LazyLock::new(|| {
    let language = select_language(|name| std::env::var(name).ok());
    // Tests say what they expect in English, whoever runs them.
    language.filter(|_| !cfg!(test)).map(Dictionary::new)
});

/// Whether programs read what is said now.
static IN_ENGLISH: AtomicBool = AtomicBool::new(false);

/// A language's texts, to be looked up.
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

    /// A text; a name that programs read too, `written_off`, is found by its words.
    fn get(&self, english: &str) -> Option<&'static str> {
        let found = self.texts.get(english).copied();
        found.or_else(|| self.texts.get(&*english.replace('_', " ")).copied())
    }
}

/// The language that the first variable with a value names, if it is not English.
fn select_language(variable: impl Fn(&str) -> Option<String>) -> Option<&'static Language> {
    let name = VARIABLES.into_iter().find_map(|name| variable(name).filter(|value| !value.is_empty()))?;
    LANGUAGES.into_iter().find(|language| name.to_lowercase().starts_with(language.locale))
}

fn active_dictionary() -> Option<&'static Dictionary> {
    DICTIONARY.as_ref().filter(|_| !IN_ENGLISH.load(Ordering::Relaxed))
}

/// Does something that programs will read, so that all it says is English.
pub(crate) fn in_english<T>(work: impl FnOnce() -> T) -> T {
    let before = IN_ENGLISH.swap(true, Ordering::Relaxed);
    let result = work();
    IN_ENGLISH.store(before, Ordering::Relaxed);
    result
}

/// A text without parts.
pub(crate) fn translate(english: &str) -> &str {
    active_dictionary().and_then(|dictionary| dictionary.get(english)).unwrap_or(english)
}

/// A word that means several things in English; which one stands behind it in brackets, for the translation alone.
pub(crate) fn sense(english: &str) -> &str {
    let word = || english.split(" (").next().unwrap_or_default();
    active_dictionary().and_then(|dictionary| dictionary.get(english)).unwrap_or_else(word)
}

/// A name that programs read too, such as that of a state, in words.
pub(crate) fn display_name(name: &str) -> String {
    let found = active_dictionary().and_then(|dictionary| dictionary.get(name));
    found.map_or_else(|| name.replace('_', " "), str::to_owned)
}

/// What a refusal's status says; `None` where its name has to do.
pub(crate) fn rejection(status: &str) -> Option<&'static str> {
    Some(active_dictionary()?.rejections.get(status)?.trim_end_matches('。'))
}

/// A text with its parts, for `translate!`. Line feeds around it are no part of what is translated.
pub(crate) fn fill(english: &'static str, parts: &[&dyn Display]) -> String {
    let key = english.trim_matches('\n');
    let (before, after) = english.split_once(key).unwrap_or_default();
    [before, &substitute(translate(key), parts), after].concat()
}

/// Puts parts in their places: `{}` is the next one, `{1}` the second.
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

/// An English text, which has a place for each of these parts.
pub(crate) const fn checked_template(english: &'static str, parts: &[&str]) -> &'static str {
    assert!(placeholder_count(english) == parts.len(), "each part has its place in the text");
    english
}

/// How many parts an English text has.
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
