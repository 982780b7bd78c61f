//! Submits transfers together with their descriptions.
//!
//! The texts are encrypted first, so an invalid one rejects the request before money moves. They then enter the log in the
//! command of their transfers, and the shard stores those whose transfers it creates.
//!
//! Two kinds of transfer are created later than that, or by another command: one that waits for approval, and a linked
//! chain on several shards. Their texts are stored once the outcome is known. A retry stores those that are missing,
//! unless their customer was ever erased.

use crate::{CallContext, Gateway, as_cluster, cross_shard_transfers, current_principal, malformed_response};
use bytes::Bytes;
use fen_access::Operation;
use fen_api::ErrorCause;
use fen_base::error::ServeError;
use fen_book::{CreateTransferStatus as Status, TimestampedStatus, Transfer, TransferFlags, TransferId};
use fen_customers::{
    CustomerReply, CustomerRequest, DetailField, ErasureGuard, build_payment_purpose_entry, description_keys,
    payment_purpose_key,
};
use fen_json::descriptions::Description;
use fen_ledger::lookup::customer_of;
use fen_node::access::record_rejection;
use fen_shard::caller::Caller;
use futures_util::future::BoxFuture;
use zerocopy::IntoBytes as _;

/// The state of a transfer whose description may not have been logged with it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LateWrite {
    Proposed,
    Created,
    Retried,
}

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
            let payee = |text: &Description| customer_of(transfers[text.event_index].credit_account_id);
            let payees: Vec<Option<u64>> = descriptions.iter().map(payee).collect();
            caller.set_descriptions(
                self.node_context.seal_descriptions(descriptions, &payees, call.deadline).await?,
            );
            let result = self.submit_transfers(Bytes::copy_from_slice(transfers.as_bytes()), call).await;
            caller.set_descriptions(Bytes::new());
            let has_chain = transfers.iter().any(|transfer| transfer.flags.contains(TransferFlags::LINKED));
            let lookup = || {
                let ids: Vec<TransferId> = descriptions.iter().map(|text| text.transfer_id).collect();
                as_cluster(async move {
                    cross_shard_transfers::lookup_transfers(self.router(), &ids, call.deadline).await
                })
            };
            let mut late = Vec::new();
            match &result {
                Err(ServeError::AwaitingApproval { .. }) => {
                    let unused =
                        descriptions.iter().zip(lookup().await?).filter(|(_, found)| found.is_none());
                    late.extend(unused.map(|(text, _)| (text, LateWrite::Proposed)));
                }
                Ok(outcomes) if has_chain && self.directory().shards.len() > 1 => {
                    let is_retry = outcomes.iter().any(|outcome| outcome.status == Status::Exists);
                    let mut found = if is_retry { lookup().await? } else { Vec::new() }.into_iter();
                    for text in descriptions {
                        let stored = found.next().flatten();
                        if outcomes[text.event_index].status == Status::Created {
                            late.push((text, LateWrite::Created));
                        } else if text.is_retry_of(transfers, stored) {
                            late.push((text, LateWrite::Retried));
                        }
                    }
                }
                Ok(_) | Err(_) => {}
            }
            if !late.is_empty() {
                self.store_late_descriptions(late, call).await?;
            }
            result
        })
    }

    /// Stores the descriptions that are missing. A created transfer also replaces the text of a declined proposal.
    async fn store_late_descriptions(
        &self,
        descriptions: Vec<(&Description, LateWrite)>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let mut keys = Vec::new();
        for (description, _) in &descriptions {
            keys.extend(description_keys(description.transfer_id.get()));
        }
        let execute = |request, guard| {
            Box::pin(self.node_context.execute_customer_request(request, guard, call.deadline))
        };
        let CustomerReply::Names(stored) =
            as_cluster(execute(CustomerRequest::ReadPaymentPurposes(keys), None)).await?
        else {
            return Err(malformed_response());
        };
        for ((description, state), stored) in descriptions.into_iter().zip(stored.chunks(2)) {
            let (payer, text) = (description.customer, description.text.clone());
            let is_due = match state {
                LateWrite::Proposed => stored[0].is_none(),
                LateWrite::Created => {
                    stored[0].as_deref()
                        != Some(build_payment_purpose_entry(payer, &text).get(DetailField::OtherName))
                }
                LateWrite::Retried => stored.iter().all(Option::is_none),
            };
            if is_due {
                let payment = payment_purpose_key(description.transfer_id.get());
                let guard = (state == LateWrite::Retried).then_some(ErasureGuard::NewCustomer);
                match execute(CustomerRequest::SetPaymentPurpose { payment, payer, text }, guard).await {
                    Err(error) if guard.is_some() && error.cause() == Some(&ErrorCause::Conflict) => {}
                    result => drop(result?),
                }
            }
        }
        Ok(())
    }
}
