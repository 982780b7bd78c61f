//! Command submission: splits a command by shard, forwards each part to its leader and merges the responses.

mod chain_ends;
mod chains;
mod merging;
mod retries;
mod reversals;
mod rounds;

pub(super) use merging::TransferMerger;

use super::new_shards::check_daily_limit_covers_shards;
use super::pending_routes::ReservationRoutes;
use super::shard_parts::{RoutedOperation, ShardPart, encode_by_shard};
use super::{CallContext, Gateway, as_current_caller, malformed_response};
use crate::cross_shard_transfers;
use bytes::Bytes;
use fen_api::records::{self, PackedResult, RECORD_BYTES};
use fen_api::request_id::RequestId;
use fen_api::wire;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request;
use fen_book::clearing::is_clearing;
use fen_book::home::{Home, SlotRoute, home, slot_route};
use fen_book::reversal::reversed_payment_id;
use fen_book::{
    Account, AccountOpening, CreateAccountStatus, CreateTransferStatus, EVENTS_MAX, LimitChange,
    TimestampedStatus, Transfer,
};
use fen_node::access::record_rejection;
use fen_node::directory::Directory;
use fen_node::directory::batch_split::{self, BatchError, SplitTransferBatch, SubBatchesByShard};
use fen_node::directory::command_content::CommandContent;
use fen_raft::GroupId;
use fen_shard::caller::Caller;
use fen_shard::command_subjects::iter_packed_records;
use fen_shard::kind;
use fen_shard::setting_requests::attach_request_id;
use fen_shard::slot_check::wrap_command;
use futures_util::future::{BoxFuture, Either, join_all};
use prost::Message;
use tokio_util::task::AbortOnDropHandle;

impl Gateway {
    /// Submits accounts or transfers as packed records and returns packed results.
    pub(super) fn submit_records<'a>(
        &'a self,
        kind_number: u16,
        records: Bytes,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<Bytes, ServeError>> {
        Box::pin(async move {
            let events = records.len() / RECORD_BYTES;
            if records.len() != events * RECORD_BYTES {
                return Err(ServeError::invalid_input(format!(
                    "{} bytes is not a multiple of the record size",
                    records.len()
                )));
            }
            if events > EVENTS_MAX {
                return Err(ServeError::limit_exceeded(
                    EVENTS_MAX,
                    format!("{events} events exceed the maximum of {EVENTS_MAX} per call"),
                ));
            }
            batch_split::reject_clearing_accounts(kind_number, &records)?;
            let content = CommandContent::PackedRecords(kind_number, &records);
            let submit = || self.submit_authorized_records(kind_number, records.clone(), call);
            let reply = self.authorize_and_run(content, call, submit).await?;
            if kind_number == kind::CREATE_TRANSFERS {
                self.audit_rejected_transfer(&reply);
            }
            Ok(reply)
        })
    }

    /// Adds the status of the first rejected transfer to the audit line of a call, if the call has one.
    fn audit_rejected_transfer(&self, reply: &[u8]) {
        self.audit_first_rejection(|| {
            let results = records::unpack_results(reply).unwrap_or_default();
            let outcomes = records::decode_outcomes(&results, CreateTransferStatus::from_number);
            outcomes.unwrap_or_default().iter().map(|outcome| outcome.status.name()).collect()
        });
    }

    /// Adds the first of the `statuses` that is a rejection to the audit line of a call, if the call has one.
    pub(super) fn audit_first_rejection<'a>(&self, statuses: impl FnOnce() -> Vec<&'a str>) {
        let is_enforced = || self.directory().access_control.are_grants_enforced();
        let Some(caller) = Caller::current().filter(|caller| caller.has_subject() && is_enforced()) else {
            return;
        };
        let is_rejection = |status: &&str| !["created", "exists", "linked_event_failed"].contains(status);
        if let Some(status) = statuses().into_iter().find(is_rejection) {
            caller.record_rejection(status.to_owned());
        }
    }

    /// Like [`Self::submit_records`] for accounts, with decoded results.
    pub(super) async fn submit_accounts(
        &self,
        records: Bytes,
        call: &CallContext,
    ) -> Result<Vec<TimestampedStatus<CreateAccountStatus>>, ServeError> {
        let results = unpack_results(&self.submit_records(kind::CREATE_ACCOUNTS, records, call).await?)?;
        records::decode_outcomes(&results, CreateAccountStatus::from_number).ok_or_else(malformed_response)
    }

    /// Like [`Self::submit_records`] for transfers, with decoded results.
    pub(super) async fn submit_transfers(
        &self,
        records: Bytes,
        call: &CallContext,
    ) -> Result<Vec<TimestampedStatus<CreateTransferStatus>>, ServeError> {
        let results = unpack_results(&self.submit_records(kind::CREATE_TRANSFERS, records, call).await?)?;
        records::decode_outcomes(&results, CreateTransferStatus::from_number).ok_or_else(malformed_response)
    }

    async fn submit_authorized_records(
        &self,
        kind_number: u16,
        records: Bytes,
        call: &CallContext,
    ) -> Result<Bytes, ServeError> {
        let events = records.len() / RECORD_BYTES;
        let directory = self.directory();
        check_daily_limit_covers_shards(&directory)?;
        let creates_bank_account = kind_number == kind::CREATE_ACCOUNTS
            && iter_packed_records::<Account>(&records).any(|account| home(account.id) == Home::Everywhere);
        let needs = if kind_number == kind::CREATE_TRANSFERS {
            SingleShardChecks::for_transfers(&directory, &records)
        } else {
            SingleShardChecks::default()
        };
        if needs.before_submission {
            self.confirm_if_single_shard(&directory, call).await?;
        }
        let reply = match &directory.shards[..] {
            [] => return Err(ServeError::not_bootstrapped()),
            [only] if !directory.may_use_clearing_accounts() => {
                self.submit_to_shard(GroupId(only.group), kind_number, records, call).await?
            }
            _several if kind_number == kind::CREATE_ACCOUNTS => {
                let (parts, applied) =
                    self.split_new_accounts(&directory, kind_number, &records, call).await?;
                let mut responses = self.submit_sub_batches(kind_number, parts, call).await?;
                responses.push(retries::pack_account_results(&applied));
                batch_split::merge_results(events, &responses).ok_or_else(malformed_response)?
            }
            _several => {
                let batch = self.route_transfers(&directory, &records, call).await?;
                match chains::plan_transactions(&directory, &records, &batch.split) {
                    None => self.submit_in_rounds(&directory, batch, call).await?,
                    Some(runs) => {
                        Box::pin(self.submit_with_transactions(&directory, batch, runs, call)).await?
                    }
                }
            }
        };
        if creates_bank_account {
            self.confirm_no_shard_added(&directory, call).await?;
        }
        if needs.after_missing_reservation {
            let results = unpack_results(&reply)?;
            if results.iter().any(|result| reports_missing_reservation(u32::from(result.status))) {
                self.confirm_if_single_shard(&directory, call).await?;
            }
        }
        Ok(reply)
    }

    async fn route_transfers<'a>(
        &self,
        directory: &Directory,
        records: &'a [u8],
        call: &CallContext,
    ) -> Result<RoutedTransfers<'a>, ServeError> {
        let routes = self.route_posts_and_voids(directory, records, call).await?;
        let rejected = self.invalid_sale_payment_reversals(directory, records, call).await?;
        let split = routes.split_by_shard(directory, records, &rejected)?;
        Ok(RoutedTransfers { records, routes, split })
    }

    /// Submits each shard's part of a batch once, and returns the packed results, of which some may be open.
    async fn submit_routed_transfers(
        &self,
        batch: RoutedTransfers<'_>,
        call: &CallContext,
    ) -> Result<Bytes, ServeError> {
        let RoutedTransfers { records, routes, mut split } = batch;
        self.mark_reversed_reservations(&mut split.sub_batches_by_shard, call).await?;
        rounds::mark_followers(&mut split.sub_batches_by_shard);
        let existing = self.look_up_unrouted_transfers(&split, call).await?;
        let mut responses =
            self.submit_sub_batches(kind::CREATE_TRANSFERS, split.sub_batches_by_shard, call).await?;
        responses.push(batch_split::results_for_unrouted_transfers(&split.unrouted_transfers, &existing));
        let results = batch_split::merge_results(records.len() / RECORD_BYTES, &responses)
            .ok_or_else(malformed_response)?;
        self.consume_unmatched_event_ids(&routes, || status_numbers(&results), call).await?;
        Ok(results)
    }

    /// Submits a command to one shard.
    pub(super) async fn submit_to_shard(
        &self,
        group: GroupId,
        kind_number: u16,
        body: Bytes,
        call: &CallContext,
    ) -> Result<Bytes, ServeError> {
        let slot_count = Caller::current_assumed_slot_count(group);
        let command = wrap_command(PackedCommand { kind: kind_number, body }, slot_count);
        let response = self.transfer_merger.submit(self.router(), group, command, call.deadline).await;
        record_possible_execution(&response);
        let response = response.inspect_err(record_rejection)?;
        call.record_leader(response.leader);
        Ok(response.bytes)
    }

    pub(super) async fn submit_sub_batches(
        &self,
        kind_number: u16,
        parts: SubBatchesByShard,
        call: &CallContext,
    ) -> Result<Vec<(Vec<usize>, Bytes)>, ServeError> {
        let bodies: Vec<_> = parts.iter().map(|(group, part)| (*group, &part.records[..])).collect();
        self.authorise_sub_batches(kind_number, bodies.clone(), call).await?;
        self.register_ids(kind_number, bodies, call).await?;
        let request_id = RequestId::current().filter(|_| kind_number == kind::SET_LIMITS);
        let mut tasks = Vec::new();
        for (group, part) in parts {
            let (router, merger, deadline) =
                (self.router().clone(), self.transfer_merger.clone(), call.deadline);
            let command = attach_request_id(
                PackedCommand { kind: kind_number, body: part.records.freeze() },
                request_id,
            );
            let work = async move {
                if part.is_cross_shard && kind_number == kind::CREATE_TRANSFERS {
                    return cross_shard_transfers::submit_cross_shard(&router, group, command.body, deadline)
                        .await;
                }
                let slot_count = Caller::current_assumed_slot_count(group);
                let command = wrap_command(command, slot_count);
                Ok(merger.submit(&router, group, command, deadline).await?.bytes)
            };
            let task = tokio::spawn(as_current_caller(work));
            // A limit change may have no id. If it were retried after its client has left, it could undo a later one.
            let task = if kind_number == kind::SET_LIMITS {
                Either::Left(AbortOnDropHandle::new(task))
            } else {
                Either::Right(task)
            };
            tasks.push((part.original_event_indexes, task));
        }
        let mut responses = Vec::new();
        for (events, task) in tasks {
            let response = task.await.unwrap_or_else(|error| Err(ServeError::internal(error)));
            record_possible_execution(&response);
            responses.push(response.map(|response| (events, response)));
        }
        responses.into_iter().collect::<Result<Vec<_>, _>>().inspect_err(record_rejection)
    }

    /// Submits transfers and returns their receipts.
    pub(super) async fn submit_with_receipts(
        &self,
        records: Bytes,
        call: &CallContext,
    ) -> Result<wire::TransferReceipts, ServeError> {
        let content = CommandContent::PackedRecords(kind::CREATE_TRANSFERS_WITH_BALANCES, &records);
        self.authorize_and_run(content, call, || self.submit_authorized_with_receipts(&records, call)).await
    }

    async fn submit_authorized_with_receipts(
        &self,
        records: &Bytes,
        call: &CallContext,
    ) -> Result<wire::TransferReceipts, ServeError> {
        let directory = self.directory();
        check_daily_limit_covers_shards(&directory)?;
        let events = records.len() / RECORD_BYTES;
        let needs = SingleShardChecks::for_transfers(&directory, records);
        if needs.before_submission {
            self.confirm_if_single_shard(&directory, call).await?;
        }
        let routes = self.route_posts_and_voids(&directory, records, call).await?;
        batch_split::reject_clearing_accounts(kind::CREATE_TRANSFERS, records)?;
        let mut rejected = self.invalid_sale_payment_reversals(&directory, records, call).await?;
        let mut split = routes.split_by_shard(&directory, records, &rejected)?;
        // No shard can return the balances of these events, so they are accepted only as retries.
        let across_shards = split.events_across_shards();
        if !across_shards.is_empty() {
            rejected.extend(across_shards.iter().copied());
            split = routes.split_by_shard(&directory, records, &rejected)?;
        }
        let existing = Box::pin(self.look_up_unrouted_transfers(&split, call)).await?;
        for (unrouted, existing) in split.unrouted_transfers.iter().zip(&existing) {
            let event_index = unrouted.event_indexes.start;
            if existing.is_none() && across_shards.contains(&event_index) {
                return Err(BatchError::ReceiptsAcrossShards { event_index }.into());
            }
        }
        let mut responses = self
            .submit_sub_batches(kind::CREATE_TRANSFERS_WITH_BALANCES, split.sub_batches_by_shard, call)
            .await?;
        responses.push(retries::encode_unrouted_receipts(&split.unrouted_transfers, &existing)?);
        let receipts = merge_responses(events, &responses, |part: wire::TransferReceipts| part.receipts)?;
        self.consume_unmatched_event_ids(
            &routes,
            || receipts.iter().map(|receipt| receipt.status).collect(),
            call,
        )
        .await?;
        if needs.after_missing_reservation
            && receipts.iter().any(|receipt| reports_missing_reservation(receipt.status))
        {
            self.confirm_if_single_shard(&directory, call).await?;
        }
        Ok(wire::TransferReceipts { receipts })
    }

    /// Opens accounts with limits and opening balances.
    pub(super) async fn submit_account_openings(
        &self,
        records: Bytes,
        call: &CallContext,
    ) -> Result<wire::AccountOpeningResults, ServeError> {
        let uses_clearing = |opening: AccountOpening| {
            is_clearing(opening.account.id) || is_clearing(opening.contra_account_id)
        };
        let first_invalid = iter_packed_records::<AccountOpening>(&records).position(uses_clearing);
        if let Some(event_index) = first_invalid {
            return Err(BatchError::ReferencesClearingAccount { event_index }.into());
        }
        let content = CommandContent::PackedRecords(kind::OPEN_ACCOUNTS, &records);
        self.authorize_and_run(content, call, || self.submit_authorized_openings(&records, call)).await
    }

    async fn submit_authorized_openings(
        &self,
        records: &Bytes,
        call: &CallContext,
    ) -> Result<wire::AccountOpeningResults, ServeError> {
        let directory = self.directory();
        check_daily_limit_covers_shards(&directory)?;
        let events = records.len() / size_of::<AccountOpening>();
        let opens_bank_account = iter_packed_records::<AccountOpening>(records)
            .any(|opening| home(opening.account.id) == Home::Everywhere);
        if opens_bank_account {
            self.confirm_if_single_shard(&directory, call).await?;
        }
        let (parts, applied) =
            self.split_new_accounts(&directory, kind::OPEN_ACCOUNTS, records, call).await?;
        let mut responses = self.submit_sub_batches(kind::OPEN_ACCOUNTS, parts, call).await?;
        responses.push(retries::encode_opening_results(&applied));
        let openings =
            merge_responses(events, &responses, |part: wire::AccountOpeningResults| part.openings)?;
        Ok(wire::AccountOpeningResults { openings })
    }

    /// Submits limit changes.
    pub(super) async fn submit_limit_changes(
        &self,
        records: Bytes,
        call: &CallContext,
    ) -> Result<wire::Results, ServeError> {
        let content = CommandContent::PackedRecords(kind::SET_LIMITS, &records);
        self.authorize_and_run(content, call, || self.submit_authorized_limit_changes(&records, call)).await
    }

    async fn submit_authorized_limit_changes(
        &self,
        records: &Bytes,
        call: &CallContext,
    ) -> Result<wire::Results, ServeError> {
        let directory = self.directory();
        let (events, parts) = batch_split::split_limit_changes_by_shard(&directory, records)?;
        let limits_bank_account = iter_packed_records::<LimitChange>(records)
            .any(|change| home(change.account_id) == Home::Everywhere);
        if limits_bank_account {
            self.confirm_if_single_shard(&directory, call).await?;
        }
        let responses = self.submit_sub_batches(kind::SET_LIMITS, parts, call).await?;
        let results = merge_responses(events, &responses, |part: wire::Results| part.results)?;
        Ok(wire::Results { results })
    }

    /// Posts or voids chains of reservations.
    pub(super) async fn submit_chain_ends(
        &self,
        records: Bytes,
        call: &CallContext,
    ) -> Result<wire::PendingChainResults, ServeError> {
        let content = CommandContent::PackedRecords(kind::END_CHAINS, &records);
        let directory = self.directory();
        let chains = self
            .authorize_and_run(content, call, || self.submit_authorized_chain_ends(&records, call))
            .await?;
        if chains.results.iter().any(|result| reports_missing_reservation(result.status)) {
            self.confirm_if_single_shard(&directory, call).await?;
        }
        Ok(chains)
    }

    /// Sends each operation to its shard and returns the results in the original order. With a request id, each shard
    /// applies its operations at most once.
    pub(super) async fn submit_operations<T: RoutedOperation>(
        &self,
        operations: Vec<(GroupId, T)>,
        request_id: Option<RequestId>,
        call: &CallContext,
    ) -> Result<Vec<wire::Result>, ServeError> {
        let (count, parts) = (operations.len(), encode_by_shard(operations));
        let bodies: Vec<_> = parts.iter().map(|part| (part.group, &part.body[..])).collect();
        self.authorise_sub_batches(T::KIND, bodies.clone(), call).await?;
        self.register_ids(T::KIND, bodies, call).await?;
        let tasks = parts.into_iter().map(|ShardPart { group, positions, body }| async move {
            let command = attach_request_id(PackedCommand { kind: T::KIND, body: body.into() }, request_id);
            Ok((positions, self.submit_to_shard(group, command.kind, command.body, call).await?))
        });
        let responses: Vec<(Vec<usize>, Bytes)> =
            join_all(tasks).await.into_iter().collect::<Result<_, ServeError>>()?;
        merge_loan_results(count, &responses)
    }
}

/// A batch of transfers with the shards of its events.
struct RoutedTransfers<'a> {
    records: &'a [u8],
    routes: ReservationRoutes,
    split: SplitTransferBatch,
}

fn status_numbers(packed: &[u8]) -> Vec<u32> {
    records::unpack_results(packed)
        .unwrap_or_default()
        .iter()
        .map(|result| u32::from(result.status))
        .collect()
}

/// When a batch of transfers needs a confirmation that the only shard has not been split.
#[derive(Clone, Copy, Default)]
struct SingleShardChecks {
    /// Whether the batch has a reversal, which can depend on a claim or a payment on another shard.
    before_submission: bool,
    /// Whether the batch has a post or void that does not name the payer.
    after_missing_reservation: bool,
}

impl SingleShardChecks {
    fn for_transfers(directory: &Directory, records: &[u8]) -> Self {
        let mut checks = Self::default();
        if directory.shards.len() == 1 {
            for event in iter_packed_records::<Transfer>(records) {
                checks.before_submission |= reversed_payment_id(&event).is_some();
                checks.after_missing_reservation |= slot_route(&event) == SlotRoute::WithPending;
            }
        }
        checks
    }
}

/// Unpacks the results of accounts or transfers.
pub(super) fn unpack_results(packed: &[u8]) -> Result<Vec<PackedResult>, ServeError> {
    records::unpack_results(packed).ok_or_else(malformed_response)
}

/// Returns whether a shard found no reservation for a post or void, possibly in an earlier attempt.
fn reports_missing_reservation(status: u32) -> bool {
    [CreateTransferStatus::PendingTransferNotFound, CreateTransferStatus::IdAlreadyFailed]
        .iter()
        .any(|missing| u32::from(missing.number()) == status)
}

/// Notes that a shard has executed its part of the caller's request, or may have.
fn record_possible_execution<T>(response: &Result<T, ServeError>) {
    if response.as_ref().err().is_none_or(|error| error.is_outcome_unknown() || error.needs_new_request_id())
    {
        Caller::record_current_execution();
    }
}

/// Like [`merge_responses`] for loan results, with one decoding buffer for all parts.
fn merge_loan_results(count: usize, parts: &[(Vec<usize>, Bytes)]) -> Result<Vec<wire::Result>, ServeError> {
    let mut merged = vec![wire::Result::default(); count];
    let largest = parts.iter().map(|(positions, _)| positions.len()).max().unwrap_or(0);
    let mut part = wire::LoanCommandReply { results: Vec::with_capacity(largest), day_end: None };
    for (positions, response) in parts {
        if part.merge(&response[..]).is_err() || part.results.len() != positions.len() {
            return Err(malformed_response());
        }
        for (position, result) in positions.iter().zip(part.results.drain(..)) {
            merged[*position] = result;
        }
    }
    Ok(merged)
}

/// Merges the responses of the parts into the batch's order.
pub(super) fn merge_responses<M: Message + Default, T>(
    events: usize,
    parts: &[(Vec<usize>, Bytes)],
    extract: impl Fn(M) -> Vec<T>,
) -> Result<Vec<T>, ServeError> {
    let mut merged: Vec<Option<T>> = std::iter::repeat_with(|| None).take(events).collect();
    for (indices, response) in parts {
        let responses = extract(peer_request::decode_message(response.clone())?);
        if responses.len() != indices.len() {
            return Err(malformed_response());
        }
        for (index, response) in indices.iter().zip(responses) {
            *merged.get_mut(*index).ok_or_else(malformed_response)? = Some(response);
        }
    }
    merged.into_iter().collect::<Option<Vec<T>>>().ok_or_else(malformed_response)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{rest, to_grpc_status};
    use fen_api::error::unknown_outcome_message;
    use fen_api::{
        ERROR_CAUSE_METADATA_KEY, ERROR_CODE_METADATA_KEY, ErrorCause, OUTCOME_UNKNOWN_METADATA_KEY,
    };
    use fen_base::error::ErrorDetail;
    use std::sync::Arc;

    /// Checks the gRPC and REST responses to a request that fails with `error` after the step `earlier`.
    async fn check_responses(earlier: impl FnOnce(), error: &ServeError, is_marked: bool) {
        let request = async {
            earlier();
            record_possible_execution(&Err::<(), _>(error.clone()));
            (to_grpc_status(error.clone()), rest::serve_error_response(error))
        };
        let (status, response) = Arc::new(Caller::new(None, "", None)).run_in_scope(request).await;
        assert_eq!(status.metadata().contains_key(OUTCOME_UNKNOWN_METADATA_KEY), is_marked, "{error}");
        assert_eq!(response.headers().contains_key(OUTCOME_UNKNOWN_METADATA_KEY), is_marked, "{error}");
        let plain = to_grpc_status(error.clone());
        let message =
            if is_marked { unknown_outcome_message(plain.message()) } else { plain.message().to_owned() };
        assert_eq!((status.code(), status.message()), (plain.code(), message.as_str()));
        assert_eq!(response.status(), rest::serve_error_response(error).status());
        for key in [ERROR_CODE_METADATA_KEY, ERROR_CAUSE_METADATA_KEY] {
            assert_eq!(status.metadata().get(key), plain.metadata().get(key));
        }
    }

    #[tokio::test]
    async fn rejection_after_a_possible_execution_keeps_its_code_and_reports_an_unknown_outcome() {
        let other_part = |result: Result<(), ServeError>| move || record_possible_execution(&result);
        for error in [
            ServeError::Busy,
            ServeError::DiskFull(ErrorDetail::new(ErrorCause::NodeDiskFull { node: 2 }, "full")),
            ServeError::forbidden(ErrorCause::ReadOnlySite, "fenced"),
            ServeError::conflict("conflict"),
        ] {
            check_responses(other_part(Err(ServeError::Busy)), &error, false).await;
            check_responses(other_part(Ok(())), &error, true).await;
            check_responses(other_part(Err(ServeError::timed_out())), &error, true).await;
            check_responses(Caller::record_retry, &error, true).await;
        }
        let awaiting = ServeError::AwaitingApproval { proposal_id: 7, message: "stored".to_owned() };
        check_responses(other_part(Ok(())), &awaiting, false).await;
    }
}
