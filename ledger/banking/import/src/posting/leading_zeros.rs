//! Matches rows whose numbers lost their leading zeros in a spreadsheet to the ledger's transfers, which use
//! the numbers as the bank wrote them.
//!
//! The original width is determined from one existing row and then applied to all.

use super::{BatchPoster, QueuedTransfer, RowOutcome};
use crate::error::ImportError;
use crate::key::ZeroPadding;
use fen_book::{EVENTS_MAX, Transfer, TransferId};

/// Maximum number of ids looked up per import to determine the zero padding, not counting their retry ids.
pub(super) const ZERO_PADDING_LOOKUPS_MAX: usize = 200_000;

/// Number of rows per batch for which padding of two numbers at once is tried.
const TWO_NUMBER_PADDING_PROBE_ROWS: usize = 8;

impl BatchPoster<'_> {
    /// Counts the rows that are in the ledger under zero-padded numbers, which a spreadsheet stripped when it
    /// resaved the file.
    pub(super) fn skip_rows_posted_zero_padded(
        &mut self,
        mut requested: Vec<QueuedTransfer>,
    ) -> Result<Vec<QueuedTransfer>, ImportError> {
        let until = self.timestamps.latest_in_ledger;
        let may_exist = |(transfer, pending): &QueuedTransfer| {
            pending.alternative_ids.as_ref().is_some_and(|alternatives| alternatives.has_bare_numbers)
                && (until.requires_current_time || transfer.timestamp <= until.transfers)
        };
        while requested.iter().any(may_exist) {
            let padded_ids_of = |(_, pending): &QueuedTransfer| -> Vec<TransferId> {
                let alternatives =
                    pending.alternative_ids.iter().filter(|alternatives| alternatives.has_bare_numbers);
                let ids = alternatives.flat_map(|alternatives| {
                    self.known_zero_paddings.iter().flat_map(|padding| alternatives.padded_ids(padding))
                });
                ids.map(TransferId::new).collect()
            };
            let ids: Vec<TransferId> = requested.iter().flat_map(padded_ids_of).collect();
            let existing = self.lookup_with_retry_ids(&ids)?;
            let mut new = Vec::with_capacity(requested.len());
            for row in requested {
                let ids =
                    padded_ids_of(&row).into_iter().filter(|id| !self.claimed_transfer_ids.contains(id));
                let same = ids
                    .filter_map(|id| Some((id, Transfer { id: row.0.id, ..*existing.get(&id)? })))
                    .find(|(_, existing)| self.is_same_transfer(existing, &row.0));
                match same {
                    Some((id, existing)) => {
                        self.claimed_transfer_ids.insert(id);
                        let row_outcome = RowOutcome::for_existing_transfer(
                            self.original_date_field.belongs_to_day(&existing, row.1.day),
                        );
                        self.counts.count_outcome(row_outcome, row.1, "exists");
                    }
                    None => new.push(row),
                }
            }
            requested = new;
            let rows: Vec<&QueuedTransfer> = requested.iter().filter(|row| may_exist(row)).collect();
            let Some(padding) = self.detect_zero_padding(&rows)? else { break };
            self.known_zero_paddings.push(padding);
        }
        Ok(requested)
    }

    /// Returns the zero padding under which one of these rows exists in the ledger, if any does.
    fn detect_zero_padding(&mut self, rows: &[&QueuedTransfer]) -> Result<Option<ZeroPadding>, ImportError> {
        let mut candidates: Vec<(TransferId, ZeroPadding, &Transfer)> = Vec::new();
        for (index, (transfer, pending)) in rows.iter().enumerate() {
            let Some(alternatives) = &pending.alternative_ids else { continue };
            for padding in alternatives.possible_zero_paddings(index < TWO_NUMBER_PADDING_PROBE_ROWS) {
                let ids = alternatives.padded_ids(&padding).into_iter().map(TransferId::new);
                let ids = ids.filter(|id| !self.claimed_transfer_ids.contains(id));
                candidates.extend(ids.map(|id| (id, padding.clone(), transfer)));
            }
            let is_last = index + 1 == rows.len() || candidates.len() >= self.padding_lookups_left;
            if candidates.len() < EVENTS_MAX && !is_last {
                continue;
            }
            self.padding_lookups_left = self.padding_lookups_left.saturating_sub(candidates.len());
            let ids: Vec<TransferId> = candidates.iter().map(|(id, ..)| *id).collect();
            let existing = self.lookup_with_retry_ids(&ids)?;
            let found = candidates.drain(..).find(|(id, _, transfer)| {
                let stored = existing.get(id).map(|existing| Transfer { id: transfer.id, ..*existing });
                stored.is_some_and(|stored| self.is_same_transfer(&stored, transfer))
            });
            if let Some((_, padding, _)) = found {
                return Ok(Some(padding));
            }
            if self.padding_lookups_left == 0 {
                break;
            }
        }
        Ok(None)
    }
}
