//! Errors in splitting a client's batch by shard.

use fen_api::ErrorCause;
use fen_base::error::ServeError;
use thiserror::Error;

/// The advice for an opening that matches no existing account. The account may have changed since it was opened.
const EARLIER_OPENING_ADVICE: &str =
    "If this is a retry, an attempt before a shard split may have been applied: look up the account first";

/// The reason why a whole batch is rejected before it reaches a shard.
#[derive(PartialEq, Eq, Debug, Error)]
pub enum BatchError {
    /// The cluster has no shards.
    #[error("the cluster has not been initialised yet")]
    NotInitialised,
    /// An account record has the wrong size.
    #[error("invalid account record size")]
    InvalidAccountRecordSize,
    /// An opening record has the wrong size.
    #[error("invalid opening record size")]
    InvalidOpeningRecordSize,
    /// A limit change record has the wrong size.
    #[error("invalid limit record size")]
    InvalidLimitRecordSize,
    /// A transfer record has the wrong size.
    #[error("invalid transfer record size")]
    InvalidTransferRecordSize,
    /// An account that spans all shards is opened with a limit or a balance.
    #[error(
        "openings[{event_index}].account.id: the bank's own accounts are spread over all shards; open the \
         account without a limit or balance, then post transfers. {advice}",
        advice = EARLIER_OPENING_ADVICE
    )]
    OpeningOfAllShardAccount {
        /// The event's index in the batch.
        event_index: usize,
    },
    /// An opening balance comes from an account on another shard.
    #[error(
        "openings[{event_index}].contra_account_id: is on another shard; use one of the bank's own accounts. \
         {advice}",
        advice = EARLIER_OPENING_ADVICE
    )]
    ContraAccountOnOtherShard {
        /// The event's index in the batch.
        event_index: usize,
    },
    /// A limit is set on an account that spans all shards.
    #[error(
        "changes[{event_index}].account_id: the bank's own accounts are spread over all shards and cannot have \
         a limit. If this is a retry, an attempt before a shard split may have been applied: look up the account's \
         limit"
    )]
    LimitOnAllShardAccount {
        /// The event's index in the batch.
        event_index: usize,
    },
    /// Receipts are requested for an event that involves several shards.
    #[error(
        "event {event_index} is a cross-shard transfer or is linked across shards, so its resulting balances \
         cannot be read atomically; send it without requesting receipts"
    )]
    ReceiptsAcrossShards {
        /// The event's index in the batch.
        event_index: usize,
    },
    /// An event is linked to one on another shard.
    #[error(
        "events {event} and {} are linked but belong to different shards: a chain is atomic within one shard. \
         {advice}",
        .event + 1,
        advice = EARLIER_OPENING_ADVICE
    )]
    LinkedChainAcrossShards {
        /// The index of the first of the two events.
        event: usize,
    },
    /// An event references a clearing account.
    #[error(
        "event {event_index} references a cross-shard clearing account, which is reserved for the cluster's \
         internal use"
    )]
    ReferencesClearingAccount {
        /// The event's index in the batch.
        event_index: usize,
    },
}

impl From<BatchError> for ServeError {
    fn from(error: BatchError) -> Self {
        let cause = match error {
            BatchError::NotInitialised => ErrorCause::NotBootstrapped,
            BatchError::InvalidAccountRecordSize
            | BatchError::InvalidOpeningRecordSize
            | BatchError::InvalidLimitRecordSize
            | BatchError::InvalidTransferRecordSize
            | BatchError::ReferencesClearingAccount { .. } => ErrorCause::InvalidInput,
            BatchError::OpeningOfAllShardAccount { .. }
            | BatchError::ContraAccountOnOtherShard { .. }
            | BatchError::LimitOnAllShardAccount { .. }
            | BatchError::ReceiptsAcrossShards { .. }
            | BatchError::LinkedChainAcrossShards { .. } => ErrorCause::SpansShards,
        };
        Self::invalid(cause, error)
    }
}
