//! Payment descriptions: their lookup for display, and their storage in an embedded ledger, whose customer file is outside
//! its log. A cluster stores a description in its transfer's log entry instead.

use fen_book::{CreateTransferStatus as Status, TimestampedStatus, Transfer};
use fen_connection::{Connection, ConnectionError};
use fen_customers::{
    CustomerFile, CustomerStore, EntryKind, build_payment_purpose_entry, description_keys,
    payment_purpose_key,
};
use fen_json::descriptions::Description;
use std::collections::BTreeMap;

/// Returns each transfer's description for display. Without the customer file or the right to read it, a statement has
/// no descriptions but is still correct.
pub fn displayed_descriptions(
    file: Option<&dyn CustomerFile>,
    transfers: &[Transfer],
) -> Vec<Option<String>> {
    let found = file.and_then(|file| file.lookup_displayed_descriptions(transfers).ok());
    found.unwrap_or_else(|| vec![None; transfers.len()])
}

/// Creates transfers, and stores the descriptions of those that are created. After a crash between the two steps, a retry
/// stores the descriptions that are missing, but none that was erased.
///
/// # Errors
/// Returns an error if a text is invalid, in which case nothing is posted, or if the ledger or the file fails.
pub fn create_described_transfers(
    books: &dyn Connection,
    file: &CustomerStore,
    transfers: &[Transfer],
    descriptions: &[Description],
) -> Result<Vec<TimestampedStatus<Status>>, ConnectionError> {
    for Description { customer, text, .. } in descriptions {
        if let Some(error) = build_payment_purpose_entry(*customer, text).validation_error() {
            return Err(ConnectionError::invalid_request(error.to_string()));
        }
    }
    let failed = |error| ConnectionError::Unreachable(format!("customer file: {error}"));
    let ids: Vec<_> = descriptions.iter().map(|description| description.transfer_id).collect();
    let found = books.transfers(ids)?;
    let (outcomes, mut entries) = (books.create_transfers(transfers)?, BTreeMap::new());
    for (description, stored) in descriptions.iter().zip(found) {
        let Description { event_index, transfer_id, customer, text } = description;
        let (id, status) = (transfer_id.get(), outcomes[*event_index].status);
        // An erased text leaves a tombstone.
        let is_missing = description.is_retry_of(transfers, stored)
            && file.sealed_entries(EntryKind::Payment, &description_keys(id)).map_err(failed)?.is_empty();
        if status == Status::Created || is_missing {
            entries.insert(payment_purpose_key(id), build_payment_purpose_entry(*customer, text));
        }
    }
    file.store_descriptions(entries).map_err(failed)?;
    Ok(outcomes)
}
