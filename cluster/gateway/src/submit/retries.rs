//! Recognises retries of events that were applied on one shard and that span shards after a split. No shard can execute
//! such an event, so the gateway looks it up and returns what one shard would. A batch without such events causes no
//! lookup.
//!
//! **Limit.** An account counts as a retry only if its fields, limit and opening balance equal the request. Otherwise
//! the batch is rejected because it spans shards.

use crate::cross_shard_transfers::{lookup_requested_transfers, lookup_transfers};
use crate::{CallContext, Gateway, as_cluster};
use bytes::{Bytes, BytesMut};
use fen_api::records::{self, PackedResult};
use fen_api::wire;
use fen_base::error::{ServeError, malformed_response};
use fen_book::{
    Account, AccountFlags, AccountOpening, CreateAccountStatus, CreateTransferStatus, Timestamp, Transfer,
    TransferId,
};
use fen_node::directory::Directory;
use fen_node::directory::batch_split::{
    self, BatchError, SplitTransferBatch, SubBatchesByShard, UnroutedTransfers,
};
use fen_shard::command_subjects::iter_packed_records;
use fen_shard::kind;
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use zerocopy::IntoBytes;

/// The results of the accounts that were created before a split, by event index.
type AppliedAccounts = BTreeMap<usize, (Timestamp, CreateAccountStatus)>;

/// Returns the chains that no shard can execute, each with its first event. A single event is a chain of one.
fn chains_across_shards(
    directory: &Directory,
    kind_number: u16,
    records: &[u8],
) -> Vec<(Range<usize>, AccountOpening)> {
    let openings: Vec<AccountOpening> = if kind_number == kind::OPEN_ACCOUNTS {
        iter_packed_records(records).collect()
    } else {
        let accounts = iter_packed_records::<Account>(records);
        accounts.map(|account| AccountOpening { account, ..AccountOpening::default() }).collect()
    };
    let ends_chain = |opening: &AccountOpening| !opening.account.flags.contains(AccountFlags::LINKED);
    let (mut chains, mut start) = (Vec::new(), 0);
    for chain in openings.split_inclusive(ends_chain) {
        let split = if kind_number == kind::OPEN_ACCOUNTS {
            batch_split::split_openings_by_shard(directory, chain.as_bytes(), &BTreeSet::new())
        } else {
            let accounts: Vec<Account> = chain.iter().map(|opening| opening.account).collect();
            batch_split::split_accounts_by_shard(directory, accounts.as_bytes(), &BTreeSet::new())
        };
        // A chain without an end is never applied.
        if split.is_err() && chain.last().is_some_and(ends_chain) {
            chains.push((start..start + chain.len(), chain[0]));
        }
        start += chain.len();
    }
    chains
}

impl Gateway {
    /// Returns the existing record, if any, of the first event of each chain that is sent to no shard.
    pub(super) async fn look_up_unrouted_transfers(
        &self,
        split: &SplitTransferBatch,
        call: &CallContext,
    ) -> Result<Vec<Option<Transfer>>, ServeError> {
        if split.sub_batches_by_shard.is_empty() && !split.unrouted_transfers.is_empty() {
            self.check_grants_unchanged(call).await?;
        }
        let first_events: Vec<Transfer> =
            split.unrouted_transfers.iter().map(|unrouted| unrouted.first_transfer).collect();
        lookup_requested_transfers(self.router(), &first_events, call.deadline).await
    }

    /// Splits a batch of accounts or account openings by shard. Events that span shards are accepted only as retries:
    /// they go to no shard, and their results are returned.
    pub(super) async fn split_new_accounts(
        &self,
        directory: &Directory,
        kind_number: u16,
        records: &[u8],
        call: &CallContext,
    ) -> Result<(SubBatchesByShard, AppliedAccounts), ServeError> {
        let split = |applied: BTreeSet<usize>| {
            if kind_number == kind::OPEN_ACCOUNTS {
                batch_split::split_openings_by_shard(directory, records, &applied)
            } else {
                batch_split::split_accounts_by_shard(directory, records, &applied)
            }
        };
        match split(BTreeSet::new()) {
            Ok(parts) => return Ok((parts, AppliedAccounts::new())),
            Err(error @ BatchError::NotInitialised) => return Err(error.into()),
            Err(_spans_shards) => {}
        }
        let chains = chains_across_shards(directory, kind_number, records);
        let applied = Box::pin(self.look_up_applied_accounts(chains, call)).await?;
        let parts = split(applied.keys().copied().collect())?;
        if parts.is_empty() {
            self.check_grants_unchanged(call).await?;
        }
        Ok((parts, applied))
    }

    /// Returns the results of the chains that were applied. As on one shard, the first event exists and fails the rest.
    async fn look_up_applied_accounts(
        &self,
        chains: Vec<(Range<usize>, AccountOpening)>,
        call: &CallContext,
    ) -> Result<AppliedAccounts, ServeError> {
        let account_ids = wire::Ids::new(chains.iter().map(|(_, first)| first.account.id.get()));
        let with_balance = chains.iter().filter(|(_, first)| first.has_balance());
        let transfer_ids: Vec<TransferId> = with_balance.map(|(_, first)| first.transfer_id).collect();
        let call = call.with_leader_only_reads();
        let lookup = self.lookup_positions(&account_ids, &call);
        let positions = as_cluster(lookup).await?.found;
        let transfers = lookup_transfers(self.router(), &transfer_ids, call.deadline).await?;
        let transfers: BTreeMap<TransferId, Transfer> =
            transfers.into_iter().flatten().map(|transfer| (transfer.id, transfer)).collect();
        let mut applied = AppliedAccounts::new();
        for ((events, first), position) in chains.into_iter().zip(&positions) {
            if let Some(existing) =
                records::decode_account_position(position).map_err(ServeError::malformed)?
                && first.is_applied(&existing.account, existing.limit, transfers.get(&first.transfer_id))
            {
                applied.insert(events.start, (existing.account.timestamp, CreateAccountStatus::Exists));
                for event in events.skip(1) {
                    applied.insert(event, (Timestamp::ZERO, CreateAccountStatus::LinkedEventFailed));
                }
            }
        }
        Ok(applied)
    }
}

/// Returns the indexes and the packed results of applied accounts.
pub(super) fn pack_account_results(applied: &AppliedAccounts) -> (Vec<usize>, Bytes) {
    let mut results = BytesMut::new();
    for &(timestamp, status) in applied.values() {
        records::pack_result(&mut results, PackedResult { timestamp, status: status.number() });
    }
    (applied.keys().copied().collect(), results.freeze())
}

/// Returns the indexes and the encoded results of applied account openings.
pub(super) fn encode_opening_results(applied: &AppliedAccounts) -> (Vec<usize>, Bytes) {
    let openings = applied.values().map(|&(timestamp, status)| wire::AccountOpeningResult {
        timestamp: timestamp.get(),
        status: u32::from(status.number()),
        name: status.name().to_owned(),
        ..wire::AccountOpeningResult::default()
    });
    let results = wire::AccountOpeningResults { openings: openings.collect() };
    (applied.keys().copied().collect(), Bytes::from(results.encode_to_vec()))
}

/// Returns the indexes and the encoded receipts of the events that were sent to no shard. They have no balances.
pub(super) fn encode_unrouted_receipts(
    unrouted: &[UnroutedTransfers],
    existing: &[Option<Transfer>],
) -> Result<(Vec<usize>, Bytes), ServeError> {
    let (indexes, results) = batch_split::results_for_unrouted_transfers(unrouted, existing);
    let mut receipts = Vec::with_capacity(indexes.len());
    for result in records::unpack_results(&results).ok_or_else(malformed_response)? {
        let status = CreateTransferStatus::from_number(result.status).ok_or_else(malformed_response)?;
        receipts.push(wire::TransferReceipt {
            timestamp: result.timestamp.get(),
            status: u32::from(result.status),
            name: status.name().to_owned(),
            ..wire::TransferReceipt::default()
        });
    }
    Ok((indexes, Bytes::from(wire::TransferReceipts { receipts }.encode_to_vec())))
}
