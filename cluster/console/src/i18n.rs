//! The console's part of the message catalogue (`fen-messages`), and the language of the current request.
//!
//! A request uses the language that the browser prefers or that the user selected: `with_language` sets it
//! and [`MessageCatalog::current`] returns it.

mod rejection_fields;

pub(crate) use fen_messages::fill;
pub(crate) use fen_messages::labels::{
    Collections, Errors, Frame, MessageTemplate, Operators, People, Reports, Servicing, Staff,
};

use fen_messages::{Language, LocalizableMessage};
use fen_payments::reason::Reason;
use std::sync::OnceLock;

/// The console's messages in one language.
#[derive(Debug)]
pub(crate) struct MessageCatalog {
    pub(crate) language: Language,
    /// The layout shared by all pages.
    pub(crate) page_layout: Frame,
    /// Error pages.
    pub(crate) errors: Errors,
    /// Messages of the operators' cluster pages.
    pub(crate) operator_pages: Operators,
    /// Banking pages for staff.
    pub(crate) staff_pages: Staff,
    /// Customer records.
    pub(crate) customer_pages: People,
    /// The work list, contact notes and promises to pay.
    pub(crate) debt_collection: Collections,
    /// The dashboard, portfolio reports and financial statements.
    pub(crate) reports: Reports,
    /// Quotes, rescheduling, settlements, security and loans repaid from takings.
    pub(crate) loan_servicing: Servicing,
}

tokio::task_local! {
    static CURRENT: &'static MessageCatalog;
}

/// Runs a future with this language as the current one.
pub(crate) async fn with_language<T>(messages: &'static MessageCatalog, work: impl Future<Output = T>) -> T {
    CURRENT.scope(messages, work).await
}

/// Runs a closure on a blocking thread with this language as the current one.
pub(crate) fn with_language_sync<T>(messages: &'static MessageCatalog, work: impl FnOnce() -> T) -> T {
    CURRENT.sync_scope(messages, work)
}

impl MessageCatalog {
    /// Returns the messages in a language.
    pub(crate) fn for_language(language: Language) -> &'static Self {
        static LOADED_CATALOGS: [OnceLock<MessageCatalog>; Language::ALL.len()] =
            [const { OnceLock::new() }; Language::ALL.len()];
        LOADED_CATALOGS[language as usize].get_or_init(|| Self {
            language,
            page_layout: Frame::of(language).clone(),
            errors: Errors::of(language).clone(),
            operator_pages: Operators::of(language).clone(),
            staff_pages: Staff::of(language).clone(),
            customer_pages: People::of(language).clone(),
            debt_collection: Collections::of(language).clone(),
            reports: Reports::of(language).clone(),
            loan_servicing: Servicing::of(language).clone(),
        })
    }

    /// Returns the messages in the language of the current request.
    pub(crate) fn current() -> &'static Self {
        CURRENT.try_with(|messages| *messages).unwrap_or_else(|_| Self::for_language(Language::English))
    }

    /// Returns the messages in the first supported language of an `Accept-Language` list.
    pub(crate) fn for_accept_language(accepted: &str) -> &'static Self {
        Self::for_language(Language::from_accept_language(accepted))
    }
}

/// Explains a status with which the ledger rejected a command. An uncommon one is described by its name.
pub(crate) fn status_message(status: &str) -> String {
    let messages = MessageCatalog::current();
    let message = ["status", "cli-status"]
        .into_iter()
        .find_map(|area| messages.language.message_for_code(area, status));
    message.map_or_else(
        || fill!(messages.errors.rejected_with_status, status = status.replace('_', " ")),
        str::to_owned,
    )
}

/// Returns the form field that a status refers to, or an empty name.
pub(crate) fn field_of_status(status: &str) -> &'static str {
    rejection_fields::FORM_FIELD_BY_STATUS
        .iter()
        .find(|(name, _)| *name == status)
        .map_or("", |(_, field)| field)
}

/// Explains why a payment file or an item is rejected. A message without a translation gives way to that of its code.
pub(crate) fn file_problem(message: &LocalizableMessage, reason: Reason) -> String {
    let (language, code) = (MessageCatalog::current().language, reason.code());
    let text = message.render(language, str::to_owned);
    let fallback = language.message_for_code("term", code).filter(|_| text == message.as_str());
    format!("{} ({code})", fallback.unwrap_or(&text))
}
