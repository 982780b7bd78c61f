//! The ids of transfers, made of the rows' keys, so that a row has one id for ever.
//!
//! Where a key is made of a day, an amount and a text, two rows with one key are two payments: the second of a day has an
//! id of its own. The first keeps the plain one, so rows that are in the books stay what they are.

use super::balance_check::CheckedRow;
use super::key::{Key, Padding};
use super::row::KEY_SEPARATOR;
use std::collections::HashMap;
use uuid::Uuid;

/// Rows of a day that a spreadsheet has made equal, and that are found again.
const EQUAL_MAX: u32 = 4;

/// A row's name in the books.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct RowId {
    /// The id of its transfer.
    pub(crate) id: u128,
    /// Whether a row of the same day had it before, and the two are one payment.
    pub(crate) is_duplicate: bool,
    /// Under what else it may be in the books; only where these have a past.
    pub(crate) alternatives: Option<Box<AlternativeIds>>,
}

impl RowId {
    /// The id for a further attempt, where the books have refused the row and used up the id before.
    pub(crate) fn retry_id(id: u128) -> u128 {
        Uuid::new_v5(&Uuid::from_u128(id), b"again").as_u128()
    }
}

/// The ids that a row may have in the books, beside its own: earlier releases gave them, or its file was saved in between. They are made
/// when they are asked for, as most rows are found by their own.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct AlternativeIds {
    key: Key,
    is_fee: bool,
    /// The row's number among its equals of the day, by its key and by that as it stands in the file.
    occurrence: u32,
    occurrence_as_written: u32,
    distinguishes_equal_rows: bool,
    namespace: Uuid,
    /// Whether it has numbers that may have had zeros in front.
    pub(crate) has_bare_numbers: bool,
}

impl AlternativeIds {
    /// All but those with zeros in front of numbers.
    pub(crate) fn ids(&self) -> Vec<u128> {
        let former = self.key.legacy_keys();
        let mut ids: Vec<u128> = former.iter().map(|key| self.id(key, self.occurrence_as_written)).collect();
        // Rows were one another's equals while what tells them apart was missing, or are so now.
        let ids_for = |key: &String, limit| {
            occurrences(self.occurrence, limit).map(|occurrence| self.id(key, occurrence)).collect::<Vec<u128>>()
        };
        let limit = if self.distinguishes_equal_rows { EQUAL_MAX } else { 1 };
        ids.extend(self.key.resaved_variants().iter().flat_map(|key| ids_for(key, limit)));
        let limit = if self.key.has_seconds() { limit } else { self.occurrence.min(limit) };
        ids.extend(self.key.seconds_variants().iter().flat_map(|key| ids_for(key, limit)));
        ids
    }

    /// Those with these zeros.
    pub(crate) fn padded_ids(&self, padding: &Padding) -> Vec<u128> {
        let keys = self.key.padded(padding);
        let limit = self.occurrence.min(EQUAL_MAX);
        let ids = |key: &String| {
            occurrences(self.occurrence, limit).map(|occurrence| self.id(key, occurrence)).collect::<Vec<u128>>()
        };
        keys.iter().flat_map(ids).collect()
    }

    /// Every way in which zeros may have stood there.
    pub(crate) fn paddings(&self, pairs: bool) -> Vec<Padding> {
        self.key.paddings(pairs)
    }

    fn id(&self, key: &str, occurrence: u32) -> u128 {
        id(self.namespace, key, self.is_fee, occurrence)
    }
}

/// Gives ids.
#[derive(Debug)]
pub(crate) struct IdAssigner {
    namespace: Uuid,
    distinguishes_equal_rows: bool,
    has_history: bool,
}

impl IdAssigner {
    /// With a mapping's namespace, whether rows with one key are several payments, and whether there is anything in the
    /// books that rows may have been posted to before.
    pub(crate) fn new(namespace: Uuid, distinguishes_equal_rows: bool, has_history: bool) -> Self {
        Self { namespace, distinguishes_equal_rows, has_history }
    }

    /// The names of a day's rows.
    pub(crate) fn assign_day(&self, day: &[CheckedRow]) -> Vec<RowId> {
        let mut seen: HashMap<(&str, bool), u32> = HashMap::with_capacity(day.len());
        let mut seen_written: HashMap<(&str, bool), u32> = HashMap::new();
        let mut row_ids = Vec::with_capacity(day.len());
        for CheckedRow { row, .. } in day {
            let count = seen.entry((&row.key.text, row.is_fee)).or_default();
            *count += 1;
            let occurrence = if self.distinguishes_equal_rows { *count } else { 1 };
            let (id, is_duplicate) =
                (id(self.namespace, &row.key.text, row.is_fee, occurrence), !self.distinguishes_equal_rows && *count > 1);
            let alternatives = self.has_history.then(|| {
                let count = seen_written.entry((row.key.raw_text(), row.is_fee)).or_default();
                *count += 1;
                Box::new(AlternativeIds {
                    key: row.key.clone(),
                    is_fee: row.is_fee,
                    occurrence,
                    occurrence_as_written: if self.distinguishes_equal_rows { *count } else { 1 },
                    distinguishes_equal_rows: self.distinguishes_equal_rows,
                    namespace: self.namespace,
                    has_bare_numbers: row.key.has_unpadded_numbers(),
                })
            });
            row_ids.push(RowId { id, is_duplicate, alternatives });
        }
        row_ids
    }
}

/// A row's number among its equals, and the first ones.
fn occurrences(own_occurrence: u32, limit: u32) -> impl Iterator<Item = u32> {
    std::iter::once(own_occurrence).chain((1..=limit).filter(move |other| *other != own_occurrence))
}

/// The id of the row with this key, or of its fee, and this number among its equals of the day.
fn id(namespace: Uuid, key: &str, is_fee: bool, occurrence: u32) -> u128 {
    let kind = if is_fee { "fee" } else { "transfer" };
    let occurrence = if occurrence > 1 { occurrence.to_string() } else { String::new() };
    Uuid::new_v5(&namespace, format!("{kind}{occurrence}{KEY_SEPARATOR}{key}").as_bytes()).as_u128()
}
