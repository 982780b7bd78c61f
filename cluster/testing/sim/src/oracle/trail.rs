//! Reconstructs the events applied on each shard from the clients' responses and, for cross-shard transfers,
//! from the records left by their steps.
//!
//! **Invariants.** A cross-shard payment either has one record on each side, with the same amount, or has
//! none and is rejected on both. A pending transfer, or a payment started before single-record payments were
//! introduced, has one reservation, at most one leg, and at most one resolution of each. If the leg moved
//! money, both sides moved the same amount. If it was rejected or the reservation expired, both sides
//! released their reservations. Anything that contradicts this or the client's response fails the run.

use crate::clients::{ClientHistory, POST_OR_VOID, SubmittedTransfer, decode_transfer_status};
use crate::oracle::shard_of_account;
use crate::sim_cluster::SimCluster;
use crate::trace::RunTrace;
use fen_book::clearing::{Step, clearing_account, step_id};
use fen_book::{
    AccountId, CreateTransferStatus as Status, TimeoutSeconds, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_cluster::directory::Directory;
use fen_raft::GroupId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Timeout for inspecting a node's state machine.
const INSPECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The time of a transfer that is known to be posted, although no response has its timestamp.
pub const UNKNOWN_TIME: Timestamp = Timestamp::ZERO;

/// A request to one shard's ledger and its expected result.
#[derive(Clone, Debug)]
pub struct ReconstructedEvent {
    /// The timestamp of the last transfer. A rejected leg has the timestamp of the transfer before it.
    pub timestamp: Timestamp,
    /// A chain or a single transfer, as submitted to the ledger.
    pub transfers: Vec<Transfer>,
    /// The statuses that the ledger returned.
    pub expected_statuses: Vec<Status>,
    /// The client's request and response times, in virtual milliseconds. `None` for an expiry, which no
    /// client requests.
    pub request_interval_ms: Option<(u64, u64)>,
    /// Whether the event left a marker after another record instead of a record of its own.
    pub is_stored_as_marker: bool,
}

/// The reconstructed events. See the module documentation.
#[derive(Default, Debug)]
pub struct ReconstructedHistory {
    /// Events by shard, in log order.
    pub events_by_shard: BTreeMap<u32, Vec<ReconstructedEvent>>,
    /// For each request, the timestamp at which it was posted, if it was.
    pub posted_at_by_request: Vec<Option<Timestamp>>,
}

/// The shard or shards that a transfer is routed to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum TransferRoute {
    SingleShard(u32),
    CrossShard(u32, u32),
}

impl TransferRoute {
    /// Returns the payer's and the payee's shard.
    fn shards(self) -> [u32; 2] {
        match self {
            Self::SingleShard(shard) => [shard; 2],
            Self::CrossShard(source, target) => [source, target],
        }
    }

    /// Returns a transfer as one of its shards records it.
    fn side(self, shard: u32, transfer: &Transfer) -> Transfer {
        let Self::CrossShard(source, target) = self else { return *transfer };
        let clearing = clearing_account_of(source, target, transfer);
        if shard == source {
            Transfer { credit_account_id: clearing, ..*transfer }
        } else {
            Transfer { debit_account_id: clearing, ..*transfer }
        }
    }

    /// Returns the shard that finds a rejection.
    fn rejecting_shard(self, status: Status) -> u32 {
        self.shards()[usize::from(status == Status::CreditAccountNotFound)]
    }
}

/// Returns whether the events with these routes are a chain on several shards.
fn spans_shards(routes: &[TransferRoute]) -> bool {
    routes.len() > 1 && routes.iter().any(|route| route.shards() != [routes[0].shards()[0]; 2])
}

fn clearing_account_of(source: u32, target: u32, transfer: &Transfer) -> AccountId {
    clearing_account(source, target, transfer.ledger).unwrap_or(AccountId::ZERO)
}

struct HistoryReconstructor<'a> {
    run_trace: &'a RunTrace,
    client_history: &'a ClientHistory,
    cluster_directory: &'a Directory,
    stored_transfers: BTreeMap<(u32, TransferId), Transfer>,
    /// For each reservation, the request that posted or voided it.
    resolving_request_by_id: BTreeMap<TransferId, usize>,
    reconstructed_history: ReconstructedHistory,
}

/// Traces every transfer request.
pub async fn reconstruct_history(
    sim_cluster: &SimCluster,
    client_history: &ClientHistory,
) -> ReconstructedHistory {
    let Some(index) = sim_cluster.hosts.iter().find_map(|index| index.running_node.as_ref()) else {
        return ReconstructedHistory::default();
    };
    let directory = index.0.context().shard_router.directory();
    let mut tracer = HistoryReconstructor {
        run_trace: &sim_cluster.trace,
        client_history,
        cluster_directory: &directory,
        stored_transfers: BTreeMap::new(),
        resolving_request_by_id: BTreeMap::new(),
        reconstructed_history: ReconstructedHistory {
            posted_at_by_request: vec![None; client_history.transfers.len()],
            ..ReconstructedHistory::default()
        },
    };
    if sim_cluster.has_split_shards {
        tracer.derive_posted_from_responses();
        return tracer.reconstructed_history;
    }
    let mut steps = BTreeSet::new();
    for request in &client_history.transfers {
        if let Some(TransferRoute::CrossShard(source, target)) = tracer.transfer_route(&request.transfer) {
            let id = request.transfer.id;
            steps.extend([(source, id), (source, step_id(id, Step::Settle)), (target, id)]);
            steps.extend([(target, step_id(id, Step::Leg)), (target, step_id(id, Step::LegEnd))]);
        } else if let Some(TransferRoute::SingleShard(shard)) = tracer.transfer_route(&request.transfer) {
            steps.extend((request.linked_chain_indices.len() > 1).then_some((shard, request.transfer.id)));
        }
    }
    tracer.stored_transfers = read_cross_shard_step_records(sim_cluster, &steps).await;
    for (index, request) in client_history.transfers.iter().enumerate() {
        let status = request.response.and_then(|(_, result)| decode_transfer_status(result));
        if request.transfer.flags.intersects(POST_OR_VOID)
            && matches!(status, Some(Status::Created | Status::Exists))
        {
            tracer.resolving_request_by_id.insert(request.transfer.pending_id, index);
        }
    }
    for (index, request) in client_history.transfers.iter().enumerate() {
        if request.linked_chain_indices.start == index {
            tracer.reconstruct_linked_chain(
                &client_history.transfers[request.linked_chain_indices.clone()],
                index,
            );
        }
    }
    for events in tracer.reconstructed_history.events_by_shard.values_mut() {
        events.sort_by_key(|event| (event.timestamp, event.is_stored_as_marker));
    }
    tracer.reconstructed_history
}

/// Reads the records left by cross-shard steps from one replica of each shard.
async fn read_cross_shard_step_records(
    sim_cluster: &SimCluster,
    steps: &BTreeSet<(u32, TransferId)>,
) -> BTreeMap<(u32, TransferId), Transfer> {
    let mut records = BTreeMap::new();
    for shard in 1..=sim_cluster.highest_shard_number {
        let ids: Vec<TransferId> =
            steps.iter().filter(|(step_shard, _)| *step_shard == shard).map(|(_, id)| *id).collect();
        let intact_hosts = sim_cluster.hosts.iter().filter(|host| !host.is_disk_corrupted);
        let mut proposers = intact_hosts
            .filter_map(|host| host.running_node.as_ref()?.0.context().shard_router.proposer(GroupId(shard)));
        let Some(proposer) = proposers.next() else { continue };
        let inspection = proposer.group().read_local(move |machine| {
            let found = |id: TransferId| (id, machine.shard().find_record(id).ok().flatten());
            ids.into_iter().map(found).collect::<Vec<_>>()
        });
        match tokio::time::timeout(INSPECT_TIMEOUT, inspection).await {
            Ok(Ok(found)) => {
                let existing = found.into_iter().filter_map(|(id, record)| Some(((shard, id), record?)));
                records.extend(existing);
            }
            Ok(Err(_)) | Err(_) => sim_cluster.trace.record_failure(&format!("cannot inspect shard {shard}")),
        }
    }
    records
}

impl HistoryReconstructor<'_> {
    fn transfer_route(&self, transfer: &Transfer) -> Option<TransferRoute> {
        let shard = |account| shard_of_account(self.cluster_directory, account);
        match (shard(transfer.debit_account_id), shard(transfer.credit_account_id)) {
            (Some(source), Some(target)) if source != target => {
                Some(TransferRoute::CrossShard(source, target))
            }
            (Some(shard), _) | (None, Some(shard)) => Some(TransferRoute::SingleShard(shard)),
            (None, None) => None,
        }
    }

    fn add_event(&mut self, shard: u32, event: ReconstructedEvent) {
        self.reconstructed_history.events_by_shard.entry(shard).or_default().push(event);
    }

    fn report_violation(&self, transfer: &Transfer, message: &str) {
        self.run_trace.record_failure(&format!("transfer {}: {message}", transfer.id.get()));
    }

    /// Takes the responses at face value. After customers have moved to another shard, the current cluster
    /// directory no longer shows which shard served a request, so only the set of posted transfers is known,
    /// not their order.
    fn derive_posted_from_responses(&mut self) {
        let history = self.client_history;
        for (first, request) in history
            .transfers
            .iter()
            .enumerate()
            .filter(|(index, request)| request.linked_chain_indices.start == *index)
        {
            let requests = &history.transfers[request.linked_chain_indices.clone()];
            let results = |request: &SubmittedTransfer| {
                request
                    .response
                    .and_then(|(_, result)| Some((result.timestamp, decode_transfer_status(result)?)))
            };
            let results: Vec<(Timestamp, Status)> = requests.iter().filter_map(results).collect();
            if results.len() != requests.len() {
                self.report_violation(&request.transfer, "no response, or an invalid status");
            } else if results.iter().all(|(_, status)| *status != Status::LinkedEventsCrossShards) {
                self.reconstruct_local_transfer(0, requests, first, &results, (0, u64::MAX));
                let routes: Vec<_> =
                    requests.iter().filter_map(|one| self.transfer_route(&one.transfer)).collect();
                if spans_shards(&routes) {
                    // Each shard has assigned timestamps of its own, and a retry reports only the first.
                    let posted = self.reconstructed_history.posted_at_by_request[first..].iter_mut();
                    for (posted, (timestamp, status)) in
                        posted.zip(results).filter(|(posted, _)| posted.is_some())
                    {
                        *posted =
                            Some(if status == Status::LinkedEventFailed { UNKNOWN_TIME } else { timestamp });
                    }
                }
            }
        }
        self.reconstructed_history.events_by_shard.clear();
    }

    /// Traces a chain or a single transfer.
    fn reconstruct_linked_chain(&mut self, requests: &[SubmittedTransfer], first: usize) {
        let mut responses = Vec::with_capacity(requests.len());
        for request in requests {
            let response =
                request.response.and_then(|(at, result)| Some((at, result, decode_transfer_status(result)?)));
            let Some(response) = response else {
                return self.report_violation(&request.transfer, "no response, or an invalid status");
            };
            responses.push(response);
        }
        let routes: Vec<TransferRoute> =
            requests.iter().filter_map(|request| self.transfer_route(&request.transfer)).collect();
        if routes.len() != requests.len() {
            return self.report_violation(&requests[0].transfer, "not routed to any shard");
        }
        let (responded_ms, result, status) = responses[0];
        let window = (requests[0].requested_at_ms, responded_ms);
        match routes[0] {
            _ if spans_shards(&routes) => {
                let results: Vec<_> =
                    responses.iter().map(|(_, result, status)| (result.timestamp, *status)).collect();
                self.reconstruct_cross_shard_chain(requests, &routes, first, &results, window);
            }
            TransferRoute::SingleShard(shard) => {
                let results: Vec<(Timestamp, Status)> =
                    responses.iter().map(|(_, result, status)| (result.timestamp, *status)).collect();
                self.reconstruct_local_transfer(shard, requests, first, &results, window);
            }
            TransferRoute::CrossShard(source, target)
                if requests[0].transfer.flags.intersects(POST_OR_VOID) =>
            {
                // On the source shard, the clearing account takes the place of the payee.
                let mut request = requests[0].clone();
                let clearing = clearing_account_of(source, target, &request.transfer);
                request.transfer.credit_account_id = clearing;
                self.reconstruct_local_transfer(
                    source,
                    &[request],
                    first,
                    &[(result.timestamp, status)],
                    window,
                );
            }
            TransferRoute::CrossShard(source, target) => {
                let request = &requests[0];
                self.reconstruct_cross_shard_transfer(
                    (source, target),
                    request,
                    first,
                    (result.timestamp, status),
                    window,
                );
            }
        }
    }

    /// Traces a chain on several shards. Either every side has its records, or none has and the model of one shard confirms
    /// the rejection.
    fn reconstruct_cross_shard_chain(
        &mut self,
        requests: &[SubmittedTransfer],
        routes: &[TransferRoute],
        first: usize,
        results: &[(Timestamp, Status)],
        window: (u64, u64),
    ) {
        let members = || requests.iter().map(|request| &request.transfer).zip(routes.iter().copied());
        let reservations = members().filter(|(transfer, _)| transfer.flags.contains(TransferFlags::PENDING));
        let is_supported =
            reservations.flat_map(|(_, route)| route.shards()).collect::<BTreeSet<u32>>().len() < 2;
        if results.iter().any(|(_, status)| (*status == Status::LinkedEventsCrossShards) == is_supported) {
            return self.report_violation(
                &requests[0].transfer,
                "only reservations on two shards reject a chain as such",
            );
        }
        let is_posted = matches!(results[0].1, Status::Created | Status::Exists);
        self.run_trace.record_coverage(if is_posted {
            "cross-shard chain posted"
        } else {
            "cross-shard chain rejected"
        });
        let event = |timestamp, transfers, expected_statuses| ReconstructedEvent {
            timestamp,
            transfers,
            expected_statuses,
            request_interval_ms: Some(window),
            is_stored_as_marker: false,
        };
        let unlinked = |transfer: Transfer| Transfer {
            flags: transfer.flags.without(TransferFlags::LINKED),
            ..transfer
        };
        for (member, (transfer, route)) in members().enumerate() {
            for shard in BTreeSet::from(route.shards()) {
                let record = self
                    .stored_transfers
                    .get(&(shard, transfer.id))
                    .copied()
                    .filter(Transfer::is_money_transfer);
                if record.map(|record| record.amount) != is_posted.then_some(transfer.amount) {
                    return self.report_violation(
                        transfer,
                        &format!("shard {shard} has {record:?} after {results:?}"),
                    );
                }
                let Some(Transfer { timestamp, .. }) = record else { continue };
                self.add_event(
                    shard,
                    event(timestamp, vec![unlinked(route.side(shard, transfer))], vec![Status::Created]),
                );
                if shard == route.shards()[0] {
                    let (reported, status) = results[member];
                    let reported = if status == Status::LinkedEventFailed { timestamp } else { reported };
                    self.reconstructed_history.posted_at_by_request[first + member] = Some(reported);
                }
            }
        }
        let failed = results.iter().position(|(_, status)| *status != Status::LinkedEventFailed);
        let Some(failed) = failed.filter(|_| is_supported && !is_posted) else { return };
        let (timestamp, status) = results[failed];
        if status != Status::IdAlreadyFailed {
            let shard = routes[failed].rejecting_shard(status);
            let earlier = members().take(failed).filter(|(_, route)| route.shards().contains(&shard));
            let mut transfers: Vec<Transfer> =
                earlier.map(|(transfer, route)| route.side(shard, transfer)).collect();
            let mut statuses = vec![Status::LinkedEventFailed; transfers.len()];
            transfers.push(unlinked(routes[failed].side(shard, &requests[failed].transfer)));
            statuses.push(status);
            self.add_event(shard, event(timestamp, transfers, statuses));
        }
    }

    fn reconstruct_local_transfer(
        &mut self,
        shard: u32,
        requests: &[SubmittedTransfer],
        first: usize,
        results: &[(Timestamp, Status)],
        window: (u64, u64),
    ) {
        // Rejected by an earlier attempt at an unknown time. It changed no balance.
        if results.iter().any(|(_, status)| *status == Status::IdAlreadyFailed) {
            return self
                .run_trace
                .record_coverage("retry after a lost rejection returned `id_already_failed`");
        }
        // Posted by an earlier attempt whose response was lost. A chain reports this once and stops there.
        let existing_index = results.iter().position(|(_, status)| *status == Status::Exists);
        let (last, expected_statuses) = match existing_index {
            Some(index) => {
                self.run_trace.record_coverage("retry after a lost response returned `exists`");
                let following = u64::try_from(requests.len() - 1 - index).unwrap_or(0);
                let last = Timestamp::new(results[index].0.get() + following);
                (last, vec![Status::Created; requests.len()])
            }
            None => (results[results.len() - 1].0, results.iter().map(|(_, status)| *status).collect()),
        };
        let posted = expected_statuses.iter().all(|status| *status == Status::Created);
        if requests.len() > 1 {
            self.run_trace.record_coverage(if posted { "chain posted" } else { "chain rejected" });
        }
        for (member, request) in requests.iter().enumerate() {
            let following = u64::try_from(requests.len() - 1 - member).unwrap_or(0);
            let timestamp = Timestamp::new(last.get() - following);
            if expected_statuses[member] == Status::Created {
                self.reconstructed_history.posted_at_by_request[first + member] = Some(timestamp);
            }
            let reserves = request.transfer.flags.contains(TransferFlags::PENDING);
            self.run_trace.record_coverage(match (posted, reserves) {
                (true, true) => "funds reserved",
                (true, false) => "transfer posted",
                (false, _) => "transfer rejected",
            });
        }
        let transfers = requests.iter().map(|request| request.transfer).collect();
        self.add_event(
            shard,
            ReconstructedEvent {
                timestamp: last,
                transfers,
                expected_statuses,
                request_interval_ms: Some(window),
                is_stored_as_marker: false,
            },
        );
    }

    /// Traces a cross-shard transfer through the records of its steps.
    fn reconstruct_cross_shard_transfer(
        &mut self,
        (source, target): (u32, u32),
        request: &SubmittedTransfer,
        index: usize,
        (client_timestamp, client_status): (Timestamp, Status),
        request_interval_ms: (u64, u64),
    ) {
        let requested = request.transfer;
        let hold =
            self.stored_transfers.get(&(source, requested.id)).filter(|record| record.is_money_transfer());
        let is_reserved = hold.is_some_and(|hold| hold.flags.contains(TransferFlags::PENDING));
        if !requested.flags.contains(TransferFlags::PENDING) && !is_reserved {
            return self.reconstruct_cross_shard_payment(
                (source, target),
                request,
                index,
                (client_timestamp, client_status),
                request_interval_ms,
            );
        }
        let clearing = clearing_account_of(source, target, &requested);
        let hold = Transfer {
            credit_account_id: clearing,
            flags: requested.flags.with(TransferFlags::PENDING),
            ..requested
        };
        let record = |tracer: &Self, shard, id| tracer.stored_transfers.get(&(shard, id)).copied();
        let leg_record = record(self, target, step_id(requested.id, Step::Leg));
        let single_event = |timestamp, transfer, status, request_interval_ms| ReconstructedEvent {
            timestamp,
            transfers: vec![transfer],
            expected_statuses: vec![status],
            request_interval_ms,
            is_stored_as_marker: false,
        };
        let Some(held) = record(self, source, requested.id).filter(Transfer::is_money_transfer) else {
            if leg_record.is_some() || matches!(client_status, Status::Created | Status::Exists) {
                return self.report_violation(&requested, "posted without a reservation");
            }
            self.run_trace.record_coverage("cross-shard transfer rejected by the payer's shard");
            if client_status != Status::IdAlreadyFailed {
                let route = TransferRoute::CrossShard(source, target);
                let shard = route.rejecting_shard(client_status);
                let side = Transfer { flags: hold.flags, ..route.side(shard, &requested) };
                self.add_event(
                    shard,
                    single_event(client_timestamp, side, client_status, Some(request_interval_ms)),
                );
            }
            return;
        };
        self.add_event(
            source,
            single_event(held.timestamp, hold, Status::Created, Some(request_interval_ms)),
        );
        let Some(leg_record) = leg_record else {
            return self.report_violation(&requested, "reserved but never decided");
        };
        let leg = Transfer {
            id: step_id(requested.id, Step::Leg),
            debit_account_id: clearing,
            timeout: TimeoutSeconds::ZERO,
            ..requested
        };
        if leg_record.is_money_transfer() {
            self.add_event(
                target,
                single_event(leg_record.timestamp, leg, Status::Created, Some(request_interval_ms)),
            );
            if !matches!(client_status, Status::Created | Status::Exists)
                || client_timestamp != held.timestamp
            {
                self.report_violation(
                    &requested,
                    &format!("posted, but the client received {client_status}"),
                );
            }
            self.reconstructed_history.posted_at_by_request[index] = Some(held.timestamp);
        } else {
            let stored_status = u16::try_from(leg_record.user_data_32).ok().and_then(Status::from_number);
            let rejection_status = stored_status.unwrap_or(Status::IdAlreadyFailed);
            let rejected = single_event(leg_record.timestamp, leg, rejection_status, None);
            self.add_event(target, ReconstructedEvent { is_stored_as_marker: true, ..rejected });
            if client_status != rejection_status && client_status != Status::IdAlreadyFailed {
                self.report_violation(&requested, &format!("the payee's shard returned {rejection_status}, but the client received {client_status}"));
            }
            self.run_trace.record_coverage("cross-shard transfer rejected by the payee's shard");
        }
        self.reconstruct_settlement(
            (source, target),
            &requested,
            leg_record.is_money_transfer(),
            request_interval_ms,
        );
    }

    /// Traces a cross-shard payment that has one record on each side.
    fn reconstruct_cross_shard_payment(
        &mut self,
        (source, target): (u32, u32),
        request: &SubmittedTransfer,
        index: usize,
        (client_timestamp, client_status): (Timestamp, Status),
        request_interval_ms: (u64, u64),
    ) {
        let requested = request.transfer;
        let clearing = clearing_account_of(source, target, &requested);
        let (outgoing, incoming) = (
            Transfer { credit_account_id: clearing, ..requested },
            Transfer { debit_account_id: clearing, ..requested },
        );
        let [paid, arrived] =
            [source, target].map(|shard| self.stored_transfers.get(&(shard, requested.id)).copied());
        let single_event = |timestamp, transfer, status, request_interval_ms| ReconstructedEvent {
            timestamp,
            transfers: vec![transfer],
            expected_statuses: vec![status],
            request_interval_ms,
            is_stored_as_marker: false,
        };
        match (paid.filter(Transfer::is_money_transfer), arrived) {
            (Some(paid), Some(arrived)) if arrived.is_money_transfer() => {
                if [paid.amount, arrived.amount] != [requested.amount; 2] {
                    return self.report_violation(
                        &requested,
                        "the debited or credited amount differs from the requested amount",
                    );
                }
                if !matches!(client_status, Status::Created | Status::Exists)
                    || client_timestamp != paid.timestamp
                {
                    self.report_violation(
                        &requested,
                        &format!("posted, but the client received {client_status}"),
                    );
                }
                self.reconstructed_history.posted_at_by_request[index] = Some(paid.timestamp);
                self.add_event(
                    source,
                    single_event(paid.timestamp, outgoing, Status::Created, Some(request_interval_ms)),
                );
                self.add_event(
                    target,
                    single_event(arrived.timestamp, incoming, Status::Created, Some(request_interval_ms)),
                );
                self.run_trace.record_coverage("cross-shard transfer settled");
            }
            (Some(_), _) => {
                self.report_violation(&requested, "the payer was debited, but the payee was not credited");
            }
            (None, Some(arrived)) if arrived.is_money_transfer() => {
                self.report_violation(&requested, "the payee was credited, but the payer was not debited");
            }
            (None, Some(marker)) => {
                let stored_status = u16::try_from(marker.user_data_32).ok().and_then(Status::from_number);
                let rejection_status = stored_status.unwrap_or(Status::IdAlreadyFailed);
                let rejected = single_event(marker.timestamp, incoming, rejection_status, None);
                self.add_event(target, ReconstructedEvent { is_stored_as_marker: true, ..rejected });
                if client_status != rejection_status && client_status != Status::IdAlreadyFailed {
                    let message = format!(
                        "the payee's shard returned {rejection_status}, but the client received \
                         {client_status}"
                    );
                    self.report_violation(&requested, &message);
                }
                if paid.is_none() {
                    self.report_violation(&requested, "rejected but still reserved");
                }
                self.run_trace.record_coverage("cross-shard transfer rejected by the payee's shard");
            }
            (None, None) => {
                if matches!(client_status, Status::Created | Status::Exists) {
                    return self.report_violation(&requested, "acknowledged as posted, but no record exists");
                }
                self.run_trace.record_coverage("cross-shard transfer rejected by the payer's shard");
                if client_status != Status::IdAlreadyFailed {
                    // The payee's shard leaves no marker if it has only checked its side.
                    let route = TransferRoute::CrossShard(source, target);
                    let shard = route.rejecting_shard(client_status);
                    let side = route.side(shard, &requested);
                    self.add_event(
                        shard,
                        single_event(client_timestamp, side, client_status, Some(request_interval_ms)),
                    );
                }
            }
        }
    }

    /// Traces how both sides of a cross-shard transfer were resolved.
    fn reconstruct_settlement(
        &mut self,
        (source, target): (u32, u32),
        requested: &Transfer,
        moved: bool,
        request_interval_ms: (u64, u64),
    ) {
        let settle = self.stored_transfers.get(&(source, step_id(requested.id, Step::Settle))).copied();
        let leg_end = self.stored_transfers.get(&(target, step_id(requested.id, Step::LegEnd))).copied();
        let reserves = requested.flags.contains(TransferFlags::PENDING);
        let expires = !requested.timeout.is_zero();
        let resolution = |posts: bool, step: Step, pending_id: TransferId, amount| Transfer {
            id: step_id(requested.id, step),
            pending_id,
            amount,
            flags: if posts {
                TransferFlags::POST_PENDING_TRANSFER
            } else {
                TransferFlags::VOID_PENDING_TRANSFER
            },
            ..Transfer::default()
        };
        let posts = |record: &Transfer| record.flags.contains(TransferFlags::POST_PENDING_TRANSFER);
        let event = |record: &Transfer, transfer, request_interval_ms| ReconstructedEvent {
            timestamp: record.timestamp,
            transfers: vec![transfer],
            expected_statuses: vec![Status::Created],
            request_interval_ms,
            is_stored_as_marker: false,
        };
        match settle {
            Some(record) => {
                if reserves && moved {
                    return self.report_violation(requested, "a pending transfer was settled by the cluster");
                }
                if posts(&record) != moved || (moved && record.amount != requested.amount) {
                    return self.report_violation(
                        requested,
                        "the debited or credited amount differs from the requested amount",
                    );
                }
                let amount = if moved { record.amount } else { fen_book::Amount::ZERO };
                let settle = resolution(moved, Step::Settle, requested.id, amount);
                self.add_event(source, event(&record, settle, moved.then_some(request_interval_ms)));
                self.run_trace.record_coverage("cross-shard transfer settled");
            }
            None if moved && !reserves => {
                return self
                    .report_violation(requested, "the payee was credited, but the payer was not debited");
            }
            None if !moved && !expires => {
                return self.report_violation(requested, "rejected but still reserved");
            }
            None => {}
        }
        match leg_end {
            None if moved && reserves => {
                self.report_violation(
                    requested,
                    "a cross-shard reservation was never resolved on the payee's shard",
                );
            }
            None => {}
            Some(_) if !moved || !reserves => {
                self.report_violation(requested, "a leg that reserved nothing has a resolution");
            }
            Some(record) => {
                let resolver = self
                    .resolving_request_by_id
                    .get(&requested.id)
                    .map(|index| &self.client_history.transfers[*index]);
                let posted = resolver
                    .filter(|request| request.transfer.flags.contains(TransferFlags::POST_PENDING_TRANSFER));
                let amount = posted.map(|request| request.transfer.amount);
                if posts(&record) != posted.is_some() || amount.is_some_and(|amount| amount != record.amount)
                {
                    self.report_violation(
                        requested,
                        "the reservation was resolved differently on the two shards",
                    );
                }
                let requested_ms = resolver.map(|request| request.requested_at_ms);
                let request_interval_ms =
                    resolver.and_then(|request| Some((requested_ms?, request.response?.0)));
                let pending_id = step_id(requested.id, Step::Leg);
                let amount = amount.unwrap_or(fen_book::Amount::ZERO);
                self.add_event(
                    target,
                    event(
                        &record,
                        resolution(posted.is_some(), Step::LegEnd, pending_id, amount),
                        request_interval_ms,
                    ),
                );
                self.run_trace.record_coverage(if resolver.is_some() {
                    "cross-shard reservation resolved"
                } else {
                    "cross-shard reservation expired"
                });
            }
        }
    }
}
