//! Creates described transfers in an embedded ledger, whose customer file is outside its log. A cluster stores a description
//! in its transfer's log entry instead.

use fen_book::{CreateTransferStatus as Status, TimestampedStatus, Transfer};
use fen_connection::{Connection, ConnectionError};
use fen_customers::{CustomerFile, CustomerRequest, build_payment_purpose_entry, payment_purpose_key};
use fen_json::descriptions::Description;

/// Creates transfers, and stores the descriptions of those that are created. After a crash between the two steps, a retry
/// stores the descriptions that are missing.
///
/// # Errors
/// Returns an error if a text is invalid, in which case nothing is posted, or if the ledger or the file fails.
pub fn create_described_transfers(
    books: &dyn Connection,
    file: &dyn CustomerFile,
    transfers: &[Transfer],
    descriptions: Vec<Description>,
) -> Result<Vec<TimestampedStatus<Status>>, ConnectionError> {
    for Description { customer, text, .. } in &descriptions {
        if let Some(error) = build_payment_purpose_entry(*customer, text).validation_error() {
            return Err(ConnectionError::invalid_request(error.to_string()));
        }
    }
    let ids: Vec<u128> = descriptions.iter().map(|description| description.transfer_id.get()).collect();
    let stored = file.lookup_descriptions(&ids)?;
    let outcomes = books.create_transfers(transfers)?;
    for (Description { event_index, transfer_id, customer, text }, stored) in
        descriptions.into_iter().zip(stored)
    {
        let status = outcomes[event_index].status;
        if status == Status::Created || (status == Status::Exists && stored.is_none()) {
            let payment = payment_purpose_key(transfer_id.get());
            file.execute(CustomerRequest::SetPaymentPurpose { payment, payer: customer, text })?;
        }
    }
    Ok(outcomes)
}
