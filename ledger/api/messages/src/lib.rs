//! The catalogue of user-facing messages and their translations, in the [Fluent](https://projectfluent.org)
//! format.
//!
//! Each language has a directory under `locales`, with one file for each area. A message's id starts with its
//! area: `cli-loan-…` is in `cli/loan.ftl`. The files are embedded, and each is parsed on first use.
//!
//! | To | Use |
//! |---|---|
//! | get a message by id | [`Language::text`], [`Language::format`] |
//! | get the message for a status or another code | [`Language::message_for_code`] |
//! | build a page or a document | the structs in [`labels`], and [`fill!`] |
//! | report an error before the reader's language is known | [`LocalizableMessage`], [`message!`] |
//!
//! An area has no English file if its English text is defined elsewhere: `--help` in the argument definitions,
//! and the names of states and statuses in the ledger.
//!
//! **Limits.** Arguments are preformatted text, so that amounts and ids never pass through floating point; a
//! message selects a plural with `COUNT($argument)`. Output has no Unicode isolation marks.

mod catalogue;
pub mod labels;
mod language;
mod message;

pub use catalogue::{MessageArguments, message_argument_names, message_ids};
pub use language::Language;
pub use message::LocalizableMessage;

/// Builds [`MessageArguments`] from `name = value` pairs. A bare `name` stands for `name = name`.
#[macro_export]
macro_rules! arguments {
    (@value $name:ident) => { &$name };
    (@value $name:ident $value:expr) => { &$value };
    ($($name:ident $(= $value:expr)?),* $(,)?) => {
        &[$((stringify!($name), $crate::arguments!(@value $name $($value)?) as &dyn ::std::fmt::Display)),*]
    };
}

/// Formats a [`labels::MessageTemplate`] with named arguments: `fill!(labels.page, number = 1, count = 2)`.
#[macro_export]
macro_rules! fill {
    ($template:expr, $($arguments:tt)*) => {
        $template.format($crate::arguments!($($arguments)*))
    };
}

/// Creates a [`LocalizableMessage`] from an id and named arguments.
#[macro_export]
macro_rules! message {
    ($id:literal $(, $($arguments:tt)*)?) => {
        $crate::LocalizableMessage::new($id, $crate::arguments!($($($arguments)*)?))
    };
}

#[cfg(test)]
mod tests;
