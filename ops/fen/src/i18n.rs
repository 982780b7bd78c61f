//! The language of the command, and lookups in the message catalogue (`fen-messages`).
//!
//! `text!`, `translate!` and `translate_line!` look up a message by id; the functions here look one up by code.
//! `FEN_LANG` selects the language, or else the locale does. Machine-readable JSON, CSV and names are never
//! translated.

mod help;
mod uncoded;

pub(crate) use help::parse;
pub(crate) use uncoded::translate_uncoded;

use fen_messages::{Language, LocalizableMessage};
use fen_payments::reason::Reason;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// The user's language. Unit tests expect English regardless of the developer's locale.
static SELECTED: LazyLock<Language> =
    LazyLock::new(|| Language::from_environment(|name| std::env::var(name).ok().filter(|_| !cfg!(test))));

/// Whether the current output is machine-readable and must stay in English.
static IN_ENGLISH: AtomicBool = AtomicBool::new(false);

/// Returns the language of the current output.
pub(crate) fn language() -> Language {
    if IN_ENGLISH.load(Ordering::Relaxed) { Language::English } else { *SELECTED }
}

/// Runs a closure with translation disabled, for machine-readable output.
pub(crate) fn in_english<T>(work: impl FnOnce() -> T) -> T {
    let before = IN_ENGLISH.swap(true, Ordering::Relaxed);
    let result = work();
    IN_ENGLISH.store(before, Ordering::Relaxed);
    result
}

/// Renders an error or a remedy from a lower layer.
pub(crate) fn render(message: &LocalizableMessage) -> String {
    message.render(language(), uncoded::translate_argument)
}

/// Renders the error of a payment file or of one of its items, like their `Display` does in English.
pub(crate) fn payment_error(location: &str, message: &LocalizableMessage, reason: Reason) -> String {
    let message = render(message);
    let message =
        if location.is_empty() { message } else { translate_uncoded(&format!("{location}: {message}")) };
    format!("{message} ({})", reason.code())
}

/// Renders a rejected request. If its message has no translation, the translation of its code precedes it.
pub(crate) fn rejected_request(code: &str, message: &str) -> String {
    let translated = translate_uncoded(message);
    match language().by_code("error-code", code).filter(|_| translated == message) {
        Some(summary) => summary.to_owned() + &translate!("cli-usage-reason-suffix", message),
        None => translated,
    }
}

fn find_name(name: &str) -> Option<&'static str> {
    language().by_code("cli-name", &name.replace('_', " "))
}

/// Translates the ledger's name for a state, a role or a kind of posting. An unknown name is returned unchanged.
pub(crate) fn translate_name(name: &str) -> &str {
    find_name(name).unwrap_or(name)
}

/// Like [`translate_name`], but an untranslated name has spaces for its underscores.
pub(crate) fn display_name(name: &str) -> String {
    find_name(name).map_or_else(|| name.replace('_', " "), str::to_owned)
}

/// Translates the state of a customer, which some languages word differently from that of a loan.
pub(crate) fn customer_state(state: &str) -> &str {
    language().by_code("customer-state", state).unwrap_or(state)
}

/// Returns the translated message for a rejection status, or `None` if the status name must be used.
pub(crate) fn rejection(status: &str) -> Option<&'static str> {
    let language = Some(language()).filter(|language| *language != Language::English)?;
    let message = language.by_code("cli-status", status).or_else(|| language.by_code("status", status))?;
    Some(message.trim_end_matches(['.', '。']))
}

/// Returns the remedy for a rejection status, if there is one.
pub(crate) fn remedy(status: &str) -> Option<&'static str> {
    language().by_code("cli-remedy", status)
}

/// Returns the remedy for invalid terms of a `product`, `loan` or `deposit`. The status defines the English text.
pub(crate) fn terms_remedy(subject: &str, status: &str, english: &'static str) -> &'static str {
    language().by_code("terms-remedy", &format!("{subject}-{status}")).unwrap_or(english)
}

#[cfg(test)]
mod tests;
