//! The messages of console pages and customer documents, as one struct for each area. The structs are generated
//! from the English files: `console-staff-trial-balance` is the field [`Staff::trial_balance`].

use crate::catalogue::MessageArguments;
use crate::language::Language;
use std::sync::OnceLock;

/// A message that has arguments, in one language.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MessageTemplate {
    language: Language,
    id: &'static str,
}

impl MessageTemplate {
    /// Formats the message. [`fill!`](crate::fill) is the usual way to call this.
    pub fn format(self, arguments: &MessageArguments<'_>) -> String {
        self.language.format(self.id, arguments)
    }
}

include!(concat!(env!("OUT_DIR"), "/labels.rs"));
