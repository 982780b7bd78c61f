//! Derives transfer ids from row keys, so that each row has a permanent id.
//!
//! If a key consists of a date, an amount and a text, two rows with the same key are two payments, and the
//! second one of a day gets its own id. The first keeps the plain id, so rows already in the ledger are
//! unaffected.

use crate::balance_check::BalanceCheckedRow;
use crate::key::KEY_SEPARATOR;
use crate::key::{RowKey, ZeroPadding};
use std::collections::HashMap;
use uuid::Uuid;

/// Maximum number of a day's rows that can be matched again after a spreadsheet has made them identical.
const IDENTICAL_ROWS_MAX: u32 = 4;

/// A row's identity in the ledger.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct RowId {
    /// The id of the row's transfer.
    pub(crate) id: u128,
    /// Whether an earlier row of the same day has this id and the two are one payment.
    pub(crate) is_duplicate: bool,
    /// Other ids that the row may have in the ledger. Present only if the ledger already has history.
    pub(crate) alternatives: Option<Box<AlternativeIds>>,
}

impl RowId {
    /// Derives the id for a retry, after the ledger has rejected the row and consumed the previous id.
    pub(crate) fn retry_id(id: u128) -> u128 {
        Uuid::new_v5(&Uuid::from_u128(id), b"again").as_u128()
    }
}

/// Alternative ids that a row may have in the ledger, because an earlier release assigned them or the file
/// was resaved. They are computed on demand, since most rows are found under their own id.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct AlternativeIds {
    key: RowKey,
    is_fee: bool,
    /// The row's occurrence number among the day's rows with the same key, by normalised key and by the key
    /// as written in the file.
    occurrence: u32,
    occurrence_as_written: u32,
    keeps_identical_rows: bool,
    namespace: Uuid,
    /// Whether the key has numbers that may have lost leading zeros.
    pub(crate) has_bare_numbers: bool,
}

impl AlternativeIds {
    /// Returns all alternative ids except those with leading zeros.
    pub(crate) fn all_except_zero_padded(&self) -> Vec<u128> {
        let former = self.key.legacy_keys();
        let mut ids: Vec<u128> = former.iter().map(|key| self.id(key, self.occurrence_as_written)).collect();
        // Rows may have been identical while the distinguishing part was missing, or may be identical now.
        let ids_for = |key: &String, limit| {
            candidate_occurrence_numbers(self.occurrence, limit)
                .map(|occurrence| self.id(key, occurrence))
                .collect::<Vec<u128>>()
        };
        let limit = if self.keeps_identical_rows { IDENTICAL_ROWS_MAX } else { 1 };
        ids.extend(self.key.spreadsheet_key_variants().iter().flat_map(|key| ids_for(key, limit)));
        ids.extend(self.key.full_width_variants().iter().map(|key| self.id(key, self.occurrence)));
        let limit = if self.key.has_seconds() { limit } else { self.occurrence.min(limit) };
        ids.extend(self.key.variants_with_seconds_toggled().iter().flat_map(|key| ids_for(key, limit)));
        ids
    }

    /// Returns the alternative ids with this zero padding.
    pub(crate) fn padded_ids(&self, padding: &ZeroPadding) -> Vec<u128> {
        let keys = self.key.padded_variants(padding);
        let limit = self.occurrence.min(IDENTICAL_ROWS_MAX);
        let ids = |key: &String| {
            candidate_occurrence_numbers(self.occurrence, limit)
                .map(|occurrence| self.id(key, occurrence))
                .collect::<Vec<u128>>()
        };
        keys.iter().flat_map(ids).collect()
    }

    /// Returns every possible zero padding.
    pub(crate) fn possible_zero_paddings(&self, pairs: bool) -> Vec<ZeroPadding> {
        self.key.possible_zero_paddings(pairs)
    }

    fn id(&self, key: &str, occurrence: u32) -> u128 {
        id(self.namespace, key, self.is_fee, occurrence)
    }
}

/// Assigns ids to rows.
#[derive(Debug)]
pub(crate) struct IdAssigner {
    namespace: Uuid,
    keeps_identical_rows: bool,
    has_history: bool,
}

impl IdAssigner {
    /// Creates an assigner from the mapping's namespace, whether rows with the same key are separate
    /// payments, and whether the ledger has history that rows may already be part of.
    pub(crate) fn new(namespace: Uuid, keeps_identical_rows: bool, has_history: bool) -> Self {
        Self { namespace, keeps_identical_rows, has_history }
    }

    /// Returns the ids of one day's rows.
    pub(crate) fn assign_ids_for_day(&self, day: &[BalanceCheckedRow]) -> Vec<RowId> {
        let mut seen: HashMap<(&str, bool), u32> = HashMap::with_capacity(day.len());
        let mut seen_written: HashMap<(&str, bool), u32> = HashMap::new();
        let mut row_ids = Vec::with_capacity(day.len());
        for BalanceCheckedRow { row, .. } in day {
            let count = seen.entry((&row.key.text, row.is_fee)).or_default();
            *count += 1;
            let occurrence = if self.keeps_identical_rows { *count } else { 1 };
            let (id, is_duplicate) = (
                id(self.namespace, &row.key.text, row.is_fee, occurrence),
                !self.keeps_identical_rows && *count > 1,
            );
            let alternatives = self.has_history.then(|| {
                let count = seen_written.entry((row.key.raw_text(), row.is_fee)).or_default();
                *count += 1;
                Box::new(AlternativeIds {
                    key: row.key.clone(),
                    is_fee: row.is_fee,
                    occurrence,
                    occurrence_as_written: if self.keeps_identical_rows { *count } else { 1 },
                    keeps_identical_rows: self.keeps_identical_rows,
                    namespace: self.namespace,
                    has_bare_numbers: row.key.has_unpadded_numbers(),
                })
            });
            row_ids.push(RowId { id, is_duplicate, alternatives });
        }
        row_ids
    }
}

/// Returns a row's own occurrence number, followed by the other numbers from 1 to `limit`.
fn candidate_occurrence_numbers(own_occurrence: u32, limit: u32) -> impl Iterator<Item = u32> {
    std::iter::once(own_occurrence).chain((1..=limit).filter(move |other| *other != own_occurrence))
}

/// Derives the id of a row, or of its fee, from its key and its occurrence number within the day.
fn id(namespace: Uuid, key: &str, is_fee: bool, occurrence: u32) -> u128 {
    let kind = if is_fee { "fee" } else { "transfer" };
    let occurrence = if occurrence > 1 { occurrence.to_string() } else { String::new() };
    Uuid::new_v5(&namespace, format!("{kind}{occurrence}{KEY_SEPARATOR}{key}").as_bytes()).as_u128()
}
