//! The texts of payment files in the customer file, and the erasure of single texts.
//!
//! A record for each item would cost a key and an index entry each. A file's texts are therefore stored in numbered
//! *parts*, each a record with a key of its own. `fen-payments` defines their content. This module knows only that parts 1
//! and up begin with one line for each item, [`LINES_PER_PART`] to a part.
//!
//! **Invariants.** A part is written once, and no part is written after its file was erased. Erasing a line encrypts the
//! rest of its part under a new key and destroys the old one. Every request is idempotent.

use crate::details::{CustomerDetails, DetailField};
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

/// The number of lines in a part.
pub const LINES_PER_PART: u64 = 64;

/// The field of a record that holds a part.
const PART_FIELD: &str = "texts";

/// The key of a payment file or of a standing instruction. It has two halves, because JSON numbers have 64 bits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, Debug)]
pub struct TextFile(u64, u64);

/// A file and the number of one of its parts.
pub type TextPart = (TextFile, u64);

fn hash_pair(first: u64, second: u64) -> u64 {
    let hash = digest(&SHA256, [*b"fen text", first.to_le_bytes(), second.to_le_bytes()].as_flattened());
    hash.as_ref().first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes))
}

impl TextFile {
    /// The list of the files that disburse or repay loans: one key in each part. It has no personal data.
    pub const LOAN_FILES: Self = Self(0, 1);

    /// Names the texts with this key.
    pub fn new(key: u128) -> Self {
        let half = |bits: u128| u64::try_from(bits & u128::from(u64::MAX)).unwrap_or_default();
        Self(half(key >> 64), half(key))
    }

    /// Returns the key.
    pub fn key(self) -> u128 {
        u128::from(self.0) << 64 | u128::from(self.1)
    }

    /// Returns the customer number that stands for the file. It selects the shard, and erasing it erases all parts.
    pub fn owner(self) -> u64 {
        hash_pair(self.0, self.1) >> 2 | 1 << 63
    }
}

/// Returns the key under which a part is stored, beside those of descriptions.
pub fn part_key(owner: u64, part: u64) -> u64 {
    hash_pair(owner, part)
}

/// Returns the number of the part that has a line.
pub fn part_of_line(line: u64) -> u64 {
    1 + line / LINES_PER_PART
}

/// A query or an update of texts. The reply to an update is [`CustomerReply::Done`](crate::CustomerReply::Done).
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum TextRequest {
    /// Reads parts. The reply is [`CustomerReply::Names`](crate::CustomerReply::Names).
    Read(Vec<TextPart>),
    /// Stores those of the parts that do not exist yet.
    Store(Vec<(TextPart, String)>),
    /// Erases all parts of a file.
    EraseFile(TextFile),
    /// Erases the texts of the items at these positions.
    EraseLines(TextFile, Vec<u64>),
    /// Erases those of some descriptions that [name](CustomerDetails::is_named_in) a customer. It needs every shard.
    EraseMentions {
        /// The customer.
        customer: u64,
        /// The [keys](crate::description_keys) of the descriptions.
        payments: Vec<u64>,
    },
}

impl TextRequest {
    pub(crate) fn item_count(&self) -> usize {
        match self {
            Self::Read(parts) => parts.len(),
            Self::Store(parts) => parts.len(),
            Self::EraseFile(_) => 1,
            Self::EraseLines(_, numbers) | Self::EraseMentions { payments: numbers, .. } => numbers.len(),
        }
    }
}

impl CustomerDetails {
    /// Returns the record of a part.
    pub fn of_part(text: String) -> Self {
        Self([(PART_FIELD.to_owned(), text)].into())
    }

    /// Returns the part that this record holds.
    pub fn part(&self) -> Option<&str> {
        self.0.get(PART_FIELD).map(String::as_str)
    }

    /// Returns the record of a part with some of its lines emptied. They are numbered from the start of the file.
    #[must_use]
    pub fn without_lines(&self, erased: &[u64]) -> Self {
        let lines = (0..).zip(self.part().unwrap_or_default().split_inclusive('\n'));
        let is_erased = |index: u64| erased.iter().any(|line| line % LINES_PER_PART == index);
        Self::of_part(lines.map(|(index, line)| if is_erased(index) { "\n" } else { line }).collect())
    }

    /// Returns whether a text has a word of the customer's names, or one of their other details in full.
    pub fn is_named_in(&self, text: &str) -> bool {
        let text = text.to_lowercase();
        // Only Latin letters and digits continue a word, because Chinese has no spaces.
        let has = |part: &str| {
            let is_word = |ch: char| ch.is_ascii_alphanumeric();
            let is_whole = |start: usize| {
                !(part.starts_with(is_word) && text[..start].ends_with(is_word)
                    || part.ends_with(is_word) && text[start + part.len()..].starts_with(is_word))
            };
            part.len() > 1 && text.match_indices(part).any(|(start, _)| is_whole(start))
        };
        DetailField::ALL.into_iter().filter(|field| *field != DetailField::Notes).any(|field| {
            let value = self.get(field).to_lowercase();
            if matches!(field, DetailField::Name | DetailField::OtherName) {
                value.split(|ch: char| !ch.is_alphanumeric()).any(has)
            } else {
                has(&value)
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_names_a_customer_by_a_whole_word_or_detail() {
        let details = CustomerDetails::default()
            .with(DetailField::Name, "Ray J. Müller")
            .with(DetailField::OtherName, "李娜")
            .with(DetailField::Phone, "555 0100")
            .with(DetailField::Notes, "rent");
        for text in ["Rent for RAY", "müller, flat 7", "给李娜的房租", "Call 555 0100."] {
            assert!(details.is_named_in(text), "{text}");
        }
        for text in ["Disk array", "Rent, block J", "Invoice 555", "房租", ""] {
            assert!(!details.is_named_in(text), "{text}");
        }
    }
}
