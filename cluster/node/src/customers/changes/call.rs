//! A client's change on the node that routes it: numbers its items, and converts the shards' outcomes to its result.

use super::plan::changed_record_ids;
use crate::customers::protocol::{self, ChangeOutcome, ChangePart};
use fen_api::request_id::RequestId;
use fen_base::error::ServeError;
use fen_customers::{CustomerRequest, ErasureGuard};
use fen_shard::customer_records::{CustomerRecordId, Rejection, RejectionReason};
use sha2::{Digest as _, Sha256};

/// One call that changes customer records. Every copy of the call gives the same value, on any node.
pub(in crate::customers) struct ChangeCall {
    id: RequestId,
    /// The distinct records, in order. The position of each is its item number.
    records: Vec<CustomerRecordId>,
    guard: Option<ErasureGuard>,
}

pub(in crate::customers) fn missing_name_error(customer: u64) -> ServeError {
    ServeError::invalid_field("name", format!("customer {customer} has no name"))
}

pub(in crate::customers) fn missing_key_error(customer: u64) -> ServeError {
    ServeError::conflict(format!(
        "the key of customer {customer} was not restored: run fen customer restore, or erase the customer and \
         enter the details again"
    ))
}

impl ChangeCall {
    /// Derives the call's id from the client's id, the operation and the records. An id that is reused for other customers or for
    /// an erasure is therefore not mistaken for a retry. The details are left out, because the id outlives an erasure.
    pub(in crate::customers) fn new(
        id: RequestId,
        request: &CustomerRequest,
        guard: Option<ErasureGuard>,
    ) -> Self {
        let mut records = changed_record_ids(request);
        records.sort_unstable();
        records.dedup();
        let mut bytes = id.nonce.to_le_bytes().to_vec();
        bytes.push(matches!(request, CustomerRequest::Erase(_)).into());
        for record in &records {
            record.encode(&mut bytes);
        }
        let nonce = Sha256::digest(bytes).first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
        Self { id: RequestId { nonce, ..id }, records, guard }
    }

    /// Returns the message for a request that names some of the call's records, each once.
    pub(in crate::customers) fn part(&self, request: CustomerRequest) -> ChangePart {
        let item = |id: &CustomerRecordId| u16::try_from(self.records.binary_search(id).ok()?).ok();
        let items = changed_record_ids(&request).iter().filter_map(item).collect();
        ChangePart {
            issued_at_ns: self.id.issued_at_ns,
            nonce: self.id.nonce,
            items,
            request,
            guard: self.guard,
        }
    }

    /// Returns the replicas that have not destroyed an erased key yet, or `None` if the part must be divided.
    pub(in crate::customers) fn result(
        &self,
        outcome: ChangeOutcome,
    ) -> Result<Option<Vec<String>>, ServeError> {
        match outcome {
            ChangeOutcome::Applied { missing } => Ok(Some(missing)),
            ChangeOutcome::TooLarge => Ok(None),
            ChangeOutcome::Rejected(rejection) => Err(self.rejection_error(rejection)),
            ChangeOutcome::Expired => Err(ServeError::unusable_request_id(
                "the request has expired, or the nodes' clocks differ: check the customer's current details, \
                 and make the change again if it is missing",
            )),
        }
    }

    fn rejection_error(&self, rejection: Rejection) -> ServeError {
        let Some(record) = self.records.get(usize::from(rejection.item)) else {
            return protocol::malformed_message_error();
        };
        let customer = record.customer_id;
        match rejection.reason {
            RejectionReason::MissingName => missing_name_error(customer),
            RejectionReason::MissingRecord => {
                ServeError::conflict(format!("customer {customer} has no entry in the customer file"))
            }
            RejectionReason::MissingKey => missing_key_error(customer),
            RejectionReason::ErasedSince => ServeError::conflict(format!(
                "customer {customer} was changed or erased after this request was started"
            )),
        }
    }
}
