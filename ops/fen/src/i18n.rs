//! The language of the command, and lookups in the message catalogue (`fen-messages`).
//!
//! `text!`, `translate!` and `translate_line!` look up a message by id; the functions here look one up by code.
//! `FEN_LANG` selects the language, or else the locale does. Machine-readable JSON, CSV and names are never
//! translated. A translation is selected by an id, a code or an error's variant, never by its English text.

mod help;

pub(crate) use help::parse;

use fen_messages::{Language, LocalizableMessage};
use fen_payments::reason::Reason;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// The user's language. Unit tests expect English regardless of the developer's locale.
static USER_LANGUAGE: LazyLock<Language> =
    LazyLock::new(|| Language::from_environment(|name| std::env::var(name).ok().filter(|_| !cfg!(test))));

/// Whether the current output is machine-readable and must stay in English.
static IS_ENGLISH_FORCED: AtomicBool = AtomicBool::new(false);

/// Returns the language of the current output.
pub(crate) fn output_language() -> Language {
    if IS_ENGLISH_FORCED.load(Ordering::Relaxed) { Language::English } else { *USER_LANGUAGE }
}

/// Runs a closure with translation disabled, for machine-readable output.
pub(crate) fn in_english<T>(work: impl FnOnce() -> T) -> T {
    let before = IS_ENGLISH_FORCED.swap(true, Ordering::Relaxed);
    let result = work();
    IS_ENGLISH_FORCED.store(before, Ordering::Relaxed);
    result
}

/// Renders an error or a remedy from a lower layer.
pub(crate) fn render(message: &LocalizableMessage) -> String {
    message.render(output_language(), translate_status)
}

/// Translates an argument that is a rejection status, spelled with spaces. Other text is returned unchanged.
fn translate_status(argument: &str) -> String {
    let status = argument.contains(' ').then(|| argument.replace(' ', "_"));
    status.and_then(|status| rejection_message(&status)).unwrap_or(argument).to_owned()
}

/// Returns a detailed error that exists only in English, or else a summary in the user's language.
pub(crate) fn english_detail_or_summary(detail: String, summary: &str) -> String {
    if output_language() == Language::English { detail } else { summary.to_owned() }
}

/// Renders the error of a payment file or of one of its items, like their `Display` does in English.
pub(crate) fn render_payment_file_error(
    location: &str,
    message: &LocalizableMessage,
    reason: Reason,
) -> String {
    let message = render(message);
    let message = if location.is_empty() { message } else { join_subject_and_reason(location, &message) };
    format!("{message} ({})", reason.code())
}

/// Renders a rejected request. Nodes write English, so the translation of the code precedes the message.
pub(crate) fn render_rejected_request(code: &str, message: &str) -> String {
    let summary = output_language().message_for_code("error-code", code);
    summary.map_or_else(|| message.to_owned(), |summary| join_subject_and_reason(summary, message))
}

/// Joins a subject and a message with the language's colon.
pub(crate) fn join_subject_and_reason(subject: &str, message: &str) -> String {
    subject.to_owned() + &translate!("cli-usage-reason-suffix", message)
}

fn find_name_translation(name: &str) -> Option<&'static str> {
    output_language().message_for_code("cli-name", &name.replace('_', " "))
}

/// Translates the ledger's name for a state, a role or a kind of posting. An unknown name is returned unchanged.
pub(crate) fn translate_name(name: &str) -> &str {
    find_name_translation(name).unwrap_or(name)
}

/// Like [`translate_name`], but an untranslated name has spaces for its underscores.
pub(crate) fn display_name(name: &str) -> String {
    find_name_translation(name).map_or_else(|| name.replace('_', " "), str::to_owned)
}

/// Translates the state of a customer, which some languages word differently from that of a loan.
pub(crate) fn translate_customer_state(state: &str) -> &str {
    output_language().message_for_code("customer-state", state).unwrap_or(state)
}

/// Returns the translated message for a rejection status, or `None` if the status name must be used.
pub(crate) fn rejection_message(status: &str) -> Option<&'static str> {
    let language = Some(output_language()).filter(|language| *language != Language::English)?;
    let message = language
        .message_for_code("cli-status", status)
        .or_else(|| language.message_for_code("status", status))?;
    Some(message.trim_end_matches(['.', '。']))
}

/// Returns the remedy for a rejection status, if there is one.
pub(crate) fn remedy_for_status(status: &str) -> Option<&'static str> {
    output_language().message_for_code("cli-remedy", status)
}

/// Returns the remedy for invalid terms of a `product`, `loan` or `deposit`. The status defines the English text.
pub(crate) fn remedy_for_invalid_terms(subject: &str, status: &str, english: &'static str) -> &'static str {
    output_language().message_for_code("terms-remedy", &format!("{subject}-{status}")).unwrap_or(english)
}

#[cfg(test)]
mod tests;
