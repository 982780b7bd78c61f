//! Submits transfers together with their descriptions.
//!
//! The texts are encrypted first, so an invalid one rejects the request before money moves. They then enter the log in the
//! command of their transfers, and the shard stores those whose transfers it creates.
//!
//! Two kinds of transfer are created later than that, or by another command: one that waits for approval, and a linked
//! chain on several shards. Their texts are stored once the outcome is known. A retry stores those that are missing.

use crate::{CallContext, Gateway, as_cluster, cross_shard_transfers, current_principal, malformed_response};
use bytes::Bytes;
use fen_access::Operation;
use fen_base::error::ServeError;
use fen_book::{CreateTransferStatus as Status, TimestampedStatus, Transfer, TransferFlags, TransferId};
use fen_customers::{CustomerReply, CustomerRequest, payment_purpose_key};
use fen_json::descriptions::Description;
use fen_node::access::record_rejection;
use fen_shard::caller::Caller;
use futures_util::future::BoxFuture;
use zerocopy::IntoBytes as _;

impl Gateway {
    /// Like [`Self::submit_transfers`], for transfers with descriptions.
    pub(crate) fn submit_described_transfers<'a>(
        &'a self,
        transfers: &'a [Transfer],
        descriptions: &'a [Description],
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<Vec<TimestampedStatus<Status>>, ServeError>> {
        Box::pin(async move {
            let Some(caller) = Caller::current() else {
                return as_cluster(self.submit_described_transfers(transfers, descriptions, call)).await;
            };
            // The audit stream records the call as one that creates transfers, so this check records no operation.
            let directory = self.directory();
            if directory.access_control.are_grants_enforced() && !caller.has_second_user_approval {
                let decision =
                    directory.access_control.authorize(current_principal().as_ref(), Operation::KeepTexts);
                decision.map_err(ServeError::denied).inspect_err(record_rejection)?;
            }
            caller.set_descriptions(self.node_context.seal_descriptions(descriptions, call.deadline).await?);
            let result = self.submit_transfers(Bytes::copy_from_slice(transfers.as_bytes()), call).await;
            caller.set_descriptions(Bytes::new());
            let has_chain = transfers.iter().any(|transfer| transfer.flags.contains(TransferFlags::LINKED));
            match &result {
                Err(ServeError::AwaitingApproval { .. }) => {
                    let ids: Vec<TransferId> = descriptions.iter().map(|text| text.transfer_id).collect();
                    let lookup = cross_shard_transfers::lookup_transfers(self.router(), &ids, call.deadline);
                    let unused = descriptions
                        .iter()
                        .zip(as_cluster(lookup).await?)
                        .filter(|(_, found)| found.is_none());
                    let unused: Vec<&Description> = unused.map(|(text, _)| text).collect();
                    self.store_missing_descriptions(&unused, call).await?;
                }
                Ok(outcomes) if has_chain && self.directory().shards.len() > 1 => {
                    let posted: Vec<&Description> = descriptions
                        .iter()
                        .filter(|text| {
                            matches!(outcomes[text.event_index].status, Status::Created | Status::Exists)
                        })
                        .collect();
                    self.store_missing_descriptions(&posted, call).await?;
                }
                Ok(_) | Err(_) => {}
            }
            result
        })
    }

    /// Stores the descriptions of those transfers that have none.
    async fn store_missing_descriptions(
        &self,
        descriptions: &[&Description],
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let keys: Vec<u64> =
            descriptions.iter().map(|text| payment_purpose_key(text.transfer_id.get())).collect();
        let execute =
            |request| Box::pin(self.node_context.execute_customer_request(request, None, call.deadline));
        let CustomerReply::Names(stored) =
            as_cluster(execute(CustomerRequest::ReadPaymentPurposes(keys.clone()))).await?
        else {
            return Err(malformed_response());
        };
        for ((description, payment), stored) in descriptions.iter().zip(keys).zip(stored) {
            if stored.is_none() {
                let (payer, text) = (description.customer, description.text.clone());
                execute(CustomerRequest::SetPaymentPurpose { payment, payer, text }).await?;
            }
        }
        Ok(())
    }
}
