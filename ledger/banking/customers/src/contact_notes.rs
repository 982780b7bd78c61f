//! Collectors' notes about their contacts with a borrower.
//!
//! Each note is a field of the customer's record, so it is encrypted, replicated, backed up and erased with
//! the other details, and two collectors never overwrite each other's notes. The field's value has the date,
//! the loan and the author on one line each, followed by the text.

use crate::details::{CONTACT_NOTE_PREFIX, CustomerDetails, sanitize};
use serde_json::{Value, json};

/// The maximum length of a note's text, in bytes. The rest of the field holds its date, loan and author.
const TEXT_BYTES_MAX: usize = 1_800;

/// The maximum length of an author's name, in bytes.
const AUTHOR_BYTES_MAX: usize = 64;

/// A note about a contact with a borrower. It has no `Debug` implementation, because it is personal data.
#[derive(Clone, PartialEq, Eq)]
pub struct ContactNote {
    /// The idempotency key: a note replaces the one with the same id. Notes of one day are ordered by it.
    pub id: u128,
    /// The day of the contact, such as 2026-03-02.
    pub contacted_on: String,
    /// The loan that the contact was about.
    pub loan_id: u128,
    /// The name of the collector.
    pub author: String,
    /// The text.
    pub text: String,
}

/// The reason why a note is invalid. The message follows the name of the [field](Self::field).
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ContactNoteError {
    /// The author's name is too long.
    #[error("is longer than {AUTHOR_BYTES_MAX} bytes")]
    AuthorTooLong,
    /// The text is empty or too long.
    #[error("must be 1 to {TEXT_BYTES_MAX} bytes")]
    InvalidTextLength,
}

impl ContactNoteError {
    /// Returns the name of the invalid field.
    pub const fn field(self) -> &'static str {
        match self {
            Self::AuthorTooLong => "author",
            Self::InvalidTextLength => "text",
        }
    }
}

impl ContactNote {
    /// Returns the error of the first invalid field, if there is one.
    pub fn validation_error(&self) -> Option<ContactNoteError> {
        if self.author.len() > AUTHOR_BYTES_MAX {
            return Some(ContactNoteError::AuthorTooLong);
        }
        let is_valid = (1..=TEXT_BYTES_MAX).contains(&sanitize(&self.text).len());
        (!is_valid).then_some(ContactNoteError::InvalidTextLength)
    }

    /// Returns the note as REST and `--json` show it.
    pub fn to_json(&self) -> Value {
        json!({
            "id": self.id.to_string(), "on": self.contacted_on, "loan_id": self.loan_id.to_string(),
            "author": self.author, "text": self.text,
        })
    }

    fn parse(name: &str, value: &str) -> Option<Self> {
        let mut parts = value.splitn(4, '\n');
        Some(Self {
            id: name.strip_prefix(CONTACT_NOTE_PREFIX)?.parse().ok()?,
            contacted_on: parts.next()?.to_owned(),
            loan_id: parts.next()?.parse().ok()?,
            author: parts.next().unwrap_or_default().to_owned(),
            text: parts.next().unwrap_or_default().to_owned(),
        })
    }
}

impl CustomerDetails {
    /// Returns the details with a contact note.
    #[must_use]
    pub fn with_contact_note(mut self, note: &ContactNote) -> Self {
        let line = |text: &str| text.replace(['\r', '\n'], " ");
        let value =
            format!("{}\n{}\n{}\n{}", line(&note.contacted_on), note.loan_id, line(&note.author), note.text);
        self.0.insert(format!("{CONTACT_NOTE_PREFIX}{}", note.id), sanitize(&value));
        self
    }

    /// Returns the details without their contact notes.
    #[must_use]
    pub fn without_contact_notes(mut self) -> Self {
        self.0.retain(|name, _| !name.starts_with(CONTACT_NOTE_PREFIX));
        self
    }

    /// Returns the contact notes, newest first.
    pub fn contact_notes(&self) -> Vec<ContactNote> {
        let mut notes: Vec<ContactNote> =
            self.0.iter().filter_map(|(name, value)| ContactNote::parse(name, value)).collect();
        notes.sort_by(|one, other| (&other.contacted_on, other.id).cmp(&(&one.contacted_on, one.id)));
        notes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::details::{CONTACT_NOTES_MAX, DetailField};

    fn sample_note(id: u128, on: &str) -> ContactNote {
        let (author, text) = ("Anna".to_owned(), "No answer.\nCall again.".to_owned());
        ContactNote { id, contacted_on: on.to_owned(), loan_id: 9, author, text }
    }

    #[test]
    fn notes_accumulate_and_the_oldest_is_dropped() {
        let named = CustomerDetails::default().with(DetailField::Name, "Li Wei");
        let mut details = named.clone();
        let mut add = |note: &ContactNote| {
            let change = CustomerDetails::default().with_contact_note(note);
            assert_eq!(change.validation_error(), None);
            details.apply(&change);
        };
        add(&sample_note(999, "2026-01-31"));
        for id in (1..).take(CONTACT_NOTES_MAX) {
            add(&sample_note(id, "2026-02-01"));
        }
        add(&sample_note(1, "2026-02-01"));
        let notes = details.contact_notes();
        assert_eq!(notes.len(), CONTACT_NOTES_MAX);
        assert!(notes[0] == sample_note(200, "2026-02-01") && notes[199] == sample_note(1, "2026-02-01"));
        assert_eq!(details.without_contact_notes(), named);
    }
}
