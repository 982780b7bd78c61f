//! Client calls for accounts and transfers, including the requests that merge concurrent transfer calls.

use super::retry::is_definite_failure;
use super::{Client, call};
use crate::batching::{
    self, BatchSender, Batcher, CallMergeOutcome, MergedBatchSendOutcome, SubmissionResults,
};
use crate::error::ClientError;
use crate::records::{self, PackedResult};
use crate::services::new_ledger_client;
use crate::{
    MERGED_BATCH_METADATA_KEY, READ_CONSISTENCY_METADATA_KEY, RETRIED_METADATA_KEY, retried_chains, wire,
};
use bytes::Bytes;
use fen_book::{
    Account, AccountFilter, AccountId, CreateAccountStatus, CreateTransferStatus, OpenPending,
    TimestampedStatus, Transfer, TransferId,
};
use fen_connection::TransferIdState;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use std::time::Duration;
use tokio::time::Instant;
use tonic::Request;
use tonic::metadata::MetadataValue;

/// Timeout of a request that merges several calls, if the cluster may have several shards, one of which could be down.
/// Capped at a third of the client's timeout.
const MERGED_REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

impl Client {
    /// Opens accounts, and returns one outcome for each.
    pub(crate) async fn send_accounts(
        &self,
        accounts: &[Account],
    ) -> Result<Vec<TimestampedStatus<CreateAccountStatus>>, ClientError> {
        let packed = records::pack_accounts(accounts);
        let submitted = Box::pin(self.submit_with_remaining_timeout(
            Instant::now(),
            false,
            wire::PackedRecordKind::Accounts,
            packed,
        ))
        .await?;
        let mut outcomes = require_one_result_per_event(
            records::decode_outcomes(&submitted.results, CreateAccountStatus::from_number),
            accounts.len(),
        )?;
        if submitted.was_retried {
            let look_up = |events: Vec<Account>| async move {
                let ids: Vec<AccountId> = events.into_iter().map(|event| event.id).collect();
                self.lookup_accounts_per_shard(&ids).await
            };
            Box::pin(retried_chains::correct_retried_chain_outcomes(accounts, &mut outcomes, look_up)).await;
        }
        Ok(outcomes)
    }

    /// Posts transfers, and returns one outcome for each.
    pub(crate) async fn send_transfers(
        &self,
        transfers: &[Transfer],
    ) -> Result<Vec<TimestampedStatus<CreateTransferStatus>>, ClientError> {
        let submitted = self.submit_with_merging(transfers).await?;
        let mut outcomes = require_one_result_per_event(
            records::decode_outcomes(&submitted.results, CreateTransferStatus::from_number),
            transfers.len(),
        )?;
        if submitted.was_retried {
            let look_up = |events: Vec<Transfer>| async move {
                let ids: Vec<TransferId> = events.into_iter().map(|event| event.id).collect();
                self.lookup_transfers(&ids).await
            };
            Box::pin(retried_chains::correct_retried_chain_outcomes(transfers, &mut outcomes, look_up)).await;
        }
        Ok(outcomes)
    }

    /// Submits transfers, in one request with those of concurrent calls if merging cannot change the results.
    async fn submit_with_merging(&self, transfers: &[Transfer]) -> Result<SubmissionResults, ClientError> {
        let started = Instant::now();
        let (in_flight, was_sent) =
            match batching::merge_with_concurrent_calls(self, transfers, Vec::new()).await {
                CallMergeOutcome::Merged(submitted) => return Ok(submitted),
                CallMergeOutcome::SoleCall(in_flight) => (Some(in_flight), false),
                CallMergeOutcome::Unmerged { was_sent } => (None, was_sent),
            };
        let packed = records::pack_transfers(transfers);
        // Box the retry loop's future, which is large and would otherwise be embedded in every caller's future.
        let submitted = Box::pin(self.submit_with_remaining_timeout(
            started,
            was_sent,
            wire::PackedRecordKind::Transfers,
            packed,
        ))
        .await?;
        drop(in_flight);
        Ok(SubmissionResults { was_retried: submitted.was_retried || was_sent, ..submitted })
    }

    /// Submits at most 8,189 accounts or transfers that are already packed as binary records.
    pub async fn submit(
        &self,
        kind: wire::PackedRecordKind,
        records: Bytes,
    ) -> Result<Vec<PackedResult>, ClientError> {
        Ok(self.submit_with_remaining_timeout(Instant::now(), false, kind, records).await?.results)
    }

    /// Submits packed accounts or transfers, counting the client's timeout from `started`. `was_sent` states whether
    /// a merged request may have applied them.
    async fn submit_with_remaining_timeout(
        &self,
        started: Instant,
        was_sent: bool,
        kind: wire::PackedRecordKind,
        records: Bytes,
    ) -> Result<SubmissionResults, ClientError> {
        let message = wire::PackedBatch { kind: kind.into(), records };
        let mut attempts = 0_u32;
        let send = |connection| {
            attempts += 1;
            let (message, is_retry) = (message.clone(), attempts > 1);
            async move {
                let response = new_ledger_client(connection).submit(message).await?;
                let was_retried = is_retry || response.metadata().contains_key(RETRIED_METADATA_KEY);
                Ok(response.map(|reply| (reply, was_retried)))
            }
        };
        let timeout = self.shared.options.patience.saturating_sub(started.elapsed());
        let (reply, was_retried) = self.submit_with_timeout(timeout, was_sent, send).await?;
        let results = records::unpack_results(&reply.results)
            .ok_or(ClientError::Garbled("results have an invalid length"))?;
        Ok(SubmissionResults { results, was_retried })
    }

    /// Returns the state of the accounts at one point in time.
    pub async fn lookup_accounts(&self, ids: &[AccountId]) -> Result<Vec<Option<Account>>, ClientError> {
        let message = wire::Ids::new(ids.iter().map(|id| id.get()));
        decode_found_accounts(&call!(self.call_with_retry, new_ledger_client.lookup_accounts(message)).await?)
    }

    /// Like [`Self::lookup_accounts`], but reads each shard at a different instant. That is faster, but money in flight can
    /// appear twice or not at all.
    pub async fn lookup_accounts_per_shard(
        &self,
        ids: &[AccountId],
    ) -> Result<Vec<Option<Account>>, ClientError> {
        self.lookup_accounts_in_mode(ids, "per-shard").await
    }

    /// Like [`Self::lookup_accounts_per_shard`], but finds one of the bank's own accounts only if every shard has its part. A
    /// client that uses snapshot reads finds it if any shard does.
    pub async fn lookup_complete_accounts(
        &self,
        ids: &[AccountId],
    ) -> Result<Vec<Option<Account>>, ClientError> {
        self.lookup_accounts_in_mode(ids, "complete").await
    }

    async fn lookup_accounts_in_mode(
        &self,
        ids: &[AccountId],
        read_mode: &str,
    ) -> Result<Vec<Option<Account>>, ClientError> {
        let message = wire::Ids::new(ids.iter().map(|id| id.get()));
        let send = |connection| {
            let request = lookup_request(&message, read_mode);
            async move { new_ledger_client(connection).lookup_accounts(request).await }
        };
        decode_found_accounts(&self.call_with_retry(send).await?)
    }

    /// Returns the transfers with these ids.
    pub async fn lookup_transfers(&self, ids: &[TransferId]) -> Result<Vec<Option<Transfer>>, ClientError> {
        let message = wire::Ids::new(ids.iter().map(|id| id.get()));
        decode_found_transfers(
            &call!(self.call_with_retry, new_ledger_client.lookup_transfers(message)).await?,
        )
    }

    /// Returns the accounts with these ids, except for those on shards that are down.
    pub(crate) async fn lookup_available_accounts(
        &self,
        ids: &[AccountId],
    ) -> Result<Vec<Option<Account>>, ClientError> {
        self.lookup_accounts_in_mode(ids, "available").await
    }

    /// Returns the first candidate that its shard reports as unused. The lookups are hedged, so that a shard that is down
    /// delays the result only briefly.
    pub(crate) async fn find_unused_account_id(
        &self,
        candidates: &[AccountId],
    ) -> Result<Option<AccountId>, ClientError> {
        const HEDGING_INTERVAL: Duration = Duration::from_millis(100);
        let mut lookups = FuturesUnordered::new();
        for (position, &id) in (0..).zip(candidates) {
            lookups.push(async move {
                tokio::time::sleep(HEDGING_INTERVAL * position).await;
                (id, self.lookup_accounts(&[id]).await)
            });
        }
        while let Some((id, found)) = lookups.next().await {
            if found? == [None] {
                return Ok(Some(id));
            }
        }
        Ok(None)
    }

    /// Returns the transfers with these ids from the shard of `required` and from the other shards that are not down.
    pub(crate) async fn lookup_available_transfers(
        &self,
        ids: &[TransferId],
        required: Option<AccountId>,
    ) -> Result<Vec<Option<Transfer>>, ClientError> {
        let mode = required.map_or("available".to_owned(), |account| format!("available={}", account.get()));
        self.lookup_transfers_in_mode(ids, &mode).await
    }

    async fn lookup_transfers_in_mode(
        &self,
        ids: &[TransferId],
        read_mode: &str,
    ) -> Result<Vec<Option<Transfer>>, ClientError> {
        let message = wire::Ids::new(ids.iter().map(|id| id.get()));
        let send = |connection| {
            let request = lookup_request(&message, read_mode);
            async move { new_ledger_client(connection).lookup_transfers(request).await }
        };
        decode_found_transfers(&self.call_with_retry(send).await?)
    }

    /// Returns the state of each transfer id.
    pub(crate) async fn lookup_transfer_id_states(
        &self,
        ids: &[TransferId],
    ) -> Result<Vec<TransferIdState>, ClientError> {
        let entries = self.lookup_transfers_in_mode(ids, "id-states").await?;
        if entries.len() != ids.len() {
            return Err(ClientError::Garbled("expected one result per id"));
        }
        let state = |entry: Option<Transfer>| match entry {
            None => TransferIdState::NotFound,
            Some(record) if record.id.is_zero() => TransferIdState::Unused,
            Some(record) => TransferIdState::from_record(Some(record)),
        };
        Ok(entries.into_iter().map(state).collect())
    }

    /// Returns the transfers with these ids, each of which must be between two bank-owned accounts (accounts that have
    /// a part on every shard). The id determines the shard of such a transfer, so the other shards need not be
    /// available.
    pub async fn lookup_transfers_between_bank_accounts(
        &self,
        ids: &[TransferId],
    ) -> Result<Vec<Option<Transfer>>, ClientError> {
        self.lookup_transfers_in_mode(ids, "internal").await
    }

    /// Returns an account's transfers.
    pub async fn account_transfers(&self, filter: &AccountFilter) -> Result<Vec<Transfer>, ClientError> {
        let message = records::encode_account_filter(filter);
        let found = call!(self.call_with_retry, new_ledger_client.get_account_transfers(message)).await?;
        Ok(decode_found_transfers(&found)?.into_iter().flatten().collect())
    }

    /// Returns an account and its open pending transfers, read atomically.
    pub async fn lookup_position(
        &self,
        id: AccountId,
    ) -> Result<Option<(Account, Vec<OpenPending>)>, ClientError> {
        let message =
            wire::AccountWithPendingTransfersRequest { account_id: records::u128_to_wire(id.get()) };
        let position = call!(self.call_with_retry, new_ledger_client.get_position(message)).await?;
        let position = records::decode_account_position(&position)
            .map_err(|_| ClientError::Garbled("invalid account record"))?;
        Ok(position.map(|position| (position.account, position.pendings)))
    }
}

impl BatchSender for Client {
    fn batcher(&self) -> &Batcher {
        &self.shared.batcher
    }

    async fn send_merged(&self, transfers: &[Transfer], _attachments: Vec<u8>) -> MergedBatchSendOutcome {
        let (index, connection) = self.preferred_node();
        // A client without a token or certificate causes no approval requests, so it can send merged batches to a node
        // of any release.
        let shared = &self.shared;
        let is_anonymous =
            shared.follows_leader_hints && shared.token.is_none() && shared.options.security.is_none();
        let (shards, is_responsive) =
            self.with_node_pool(|nodes| (nodes.announced_shard_count(index), nodes.is_responsive(index)));
        if shards.is_none() && !(is_anonymous && is_responsive) {
            return MergedBatchSendOutcome::NotSent;
        }
        let (kind, records) = (wire::PackedRecordKind::Transfers.into(), records::pack_transfers(transfers));
        let timeout = if shards == Some(1) { shared.options.attempt } else { MERGED_REQUEST_TIMEOUT };
        let timeout = timeout.min(shared.options.patience / 3);
        let mut request = Request::new(wire::PackedBatch { kind, records });
        request.metadata_mut().insert(MERGED_BATCH_METADATA_KEY, MetadataValue::from_static("true"));
        request.set_timeout(timeout);
        let mut service = new_ledger_client(connection);
        let response = match tokio::time::timeout(timeout, service.submit(request)).await {
            Ok(Ok(response)) => response,
            Ok(Err(status)) if is_definite_failure(&status) => return MergedBatchSendOutcome::Failed,
            Ok(Err(_)) | Err(_) => return MergedBatchSendOutcome::MaybeApplied,
        };
        shared.first_contact_timeout.record_if_node_responded(Some(&Ok(())));
        self.record_response(index, response.metadata());
        let was_retried = response.metadata().contains_key(RETRIED_METADATA_KEY);
        records::unpack_results(&response.get_ref().results)
            .map_or(MergedBatchSendOutcome::MaybeApplied, |results| {
                MergedBatchSendOutcome::Succeeded(SubmissionResults { results, was_retried })
            })
    }
}

/// Builds a lookup request whose `fen-read` header is `read_mode`.
fn lookup_request(ids: &wire::Ids, read_mode: &str) -> Request<wire::Ids> {
    let mut request = Request::new(ids.clone());
    let read_mode = read_mode.parse().expect("the value is printable ASCII");
    request.metadata_mut().insert(READ_CONSISTENCY_METADATA_KEY, read_mode);
    request
}

pub(crate) fn decode_found_accounts(message: &wire::Accounts) -> Result<Vec<Option<Account>>, ClientError> {
    records::decode_found_accounts(message).map_err(|_| ClientError::Garbled("invalid account record"))
}

pub(crate) fn decode_found_transfers(
    message: &wire::Transfers,
) -> Result<Vec<Option<Transfer>>, ClientError> {
    records::decode_found_transfers(message).map_err(|_| ClientError::Garbled("invalid transfer record"))
}

/// Checks that a response has one result for each event, and that all could be decoded.
pub(crate) fn require_one_result_per_event<T>(
    decoded: Option<Vec<T>>,
    count: usize,
) -> Result<Vec<T>, ClientError> {
    let decoded = decoded.ok_or(ClientError::Garbled("status not supported by this release"))?;
    if decoded.len() == count {
        Ok(decoded)
    } else {
        Err(ClientError::Garbled("expected one result per event"))
    }
}
