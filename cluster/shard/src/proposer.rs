//! The proposer of one shard on one node: collects commands into entry batches and proposes them.
//!
//! Commands wait in a queue, from which `proposer/batcher.rs` fills entry batches. The queue is bounded; when it is
//! full, the response is an immediate `Busy`. The steps of cross-shard transfers in flight have their own queue,
//! so that new commands cannot crowd them out.

mod archive_check;
mod backlog;
mod batcher;
mod check;
pub mod cross_shard;
pub mod followed;
mod queue;
mod snapshots;

use crate::audit_cache::AuditCache;
use crate::caller::{CALLER_BYTES_MAX, Caller, LoggedIdentity};
use crate::carried_reservation_cache::CarriedReservationCache;
use crate::cross_shard_transfer::tracker::CrossShardTracker;
use crate::kind;
use crate::machine::MachineHandles;
use crate::new_ids::{IdAnnouncementGuard, PendingCreationIds};
use crate::proposer_hints::ProposerHints;
use crate::setting_order::{OrderingToken, SettingOrder, setting_subjects};
use crate::skipped::ShardFailures;
use crate::tally::ClearingTally;
use crate::{ShardMachine, shard_dir};
use archive_check::ArchiveCheck;
use batcher::run_batcher;
use bytes::Bytes;
use check::check_command_decodes;
use fen_api::ErrorCause;
use fen_base::clock::ProposalClock;
use fen_base::entry_batch::{BODY_BYTES_MAX, PackedCommand};
use fen_base::environment::NodeEnvironment;
use fen_base::error::{ErrorDetail, ServeError};
use fen_base::poll_tick::PollTick;
use fen_lookup::Lookup;
use fen_net::NodeId;
use fen_raft::{Executor, ReplicationGroup, StateSnapshot};
use fen_store::disk_space::DiskSpace;
use parking_lot::Mutex;
use queue::CommandQueues;
use snapshots::ShardSnapshotCoordinator;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{Notify, OwnedRwLockReadGuard, OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::Instant;

/// Maximum number of commands in each of the two queues.
const QUEUE_COMMANDS_MAX: usize = 1_024;
/// Maximum size of queued and in-flight commands, in KiB.
const PENDING_KIB_MAX: usize = 64 << 10;
/// Maximum size of queued and in-flight steps of cross-shard transfers, in KiB.
const PENDING_STEP_KIB_MAX: usize = 32 << 10;
/// Maximum delay before a leader notices an expiry.
const PULSE_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// Maximum sleep between expiry checks. Reservations last at least a second, so every expiry is known this
/// far in advance.
const PULSE_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// How long an unused snapshot is retained. It pins pages on disk.
const SNAPSHOT_RETENTION: Duration = Duration::from_mins(1);

struct QueuedCommand {
    command: PackedCommand,
    /// The calling principal, recorded in history.
    principal: Option<LoggedIdentity>,
    waiter: ResponseWaiter,
    queued_at: Instant,
    /// For a setting, the term in which it was admitted. It is not proposed in any other.
    required_term: Option<u64>,
}

impl QueuedCommand {
    /// Returns whether the caller has timed out. Such a caller retries, and executing its abandoned command
    /// would delay the following ones until they time out too.
    fn is_abandoned(&self) -> bool {
        self.waiter.reply.is_closed()
    }
}

/// The caller waiting for a response, and the resources that its command holds until then.
struct ResponseWaiter {
    reply: oneshot::Sender<Result<Bytes, ServeError>>,
    _memory_permit: Option<OwnedSemaphorePermit>,
    /// Ensures that no cross-shard step is applied while a backup's snapshot is being taken.
    _snapshot_exclusion_guard: Option<OwnedRwLockReadGuard<()>>,
    /// Keeps these ids reserved against other shards, even if the caller has gone.
    id_announcement: Option<IdAnnouncementGuard>,
}

impl ResponseWaiter {
    /// Sends the result, unless the caller has gone.
    fn respond(self, result: Result<Bytes, ServeError>) {
        // The caller removes the forwarding records of unused ids next, which fails while the ids are announced.
        drop(self.id_announcement);
        drop(self.reply.send(result));
    }
}

/// Batches and proposes a shard's commands; see the module documentation. Cheap to clone.
#[derive(Clone)]
pub struct Proposer(Arc<ProposerState>);

impl std::ops::Deref for Proposer {
    type Target = ProposerState;

    fn deref(&self) -> &ProposerState {
        &self.0
    }
}

/// The state that the clones of a [`Proposer`] share. Every request clones the proposer, so it has one reference
/// count.
pub struct ProposerState {
    raft_group: ReplicationGroup<ShardMachine>,
    client_command_queue: mpsc::Sender<QueuedCommand>,
    memory_budget: Arc<Semaphore>,
    /// The separate queue and memory budget for the steps that result from another shard's log.
    cross_shard_step_queue: mpsc::Sender<QueuedCommand>,
    cross_shard_memory_budget: Arc<Semaphore>,
    state_machine_hints: Arc<ProposerHints>,
    cross_shard_tracker: Arc<CrossShardTracker>,
    clock: Arc<dyn ProposalClock>,
    executor: Executor,
    /// Owned by the task that maintains them, because closing them blocks on the disk.
    secondary_indexes: Option<Weak<Lookup>>,
    disk_space: DiskSpace,
    node: NodeId,
    /// The node's data directory, if it is on a real local disk.
    data_dir: Option<PathBuf>,
    /// The snapshot from which another replica is repairing its ledger state.
    retained_snapshot: Mutex<Option<(Instant, StateSnapshot)>>,
    audit_cache: AuditCache,
    carried_reservation_cache: CarriedReservationCache,
    snapshot_coordinator: ShardSnapshotCoordinator,
    clearing_totals: ClearingTally,
    ids_pending_creation: PendingCreationIds,
    repair_signal: Notify,
    page_scrub_signal: Notify,
    /// Used to avoid proposing commands that are known to fail.
    failed_commands: ShardFailures,
    archive_check: ArchiveCheck,
    setting_order: Arc<SettingOrder>,
}

impl Proposer {
    /// Starts the proposer, which stops when the last clone is dropped. It rejects the commands that are known to
    /// fail on this shard's replicas.
    pub fn start(
        raft_group: ReplicationGroup<ShardMachine>,
        machine: MachineHandles,
        node: NodeId,
        environment: &NodeEnvironment,
        disk_space: DiskSpace,
        secondary_indexes: Option<Weak<Lookup>>,
    ) -> Self {
        let (client_command_queue, commands) = mpsc::channel(QUEUE_COMMANDS_MAX);
        let (cross_shard_step_queue, steps) = mpsc::channel(QUEUE_COMMANDS_MAX);
        let queued = CommandQueues::new(commands, steps, |queued: &QueuedCommand| queued.command.body.len());
        tokio::spawn(run_batcher(
            raft_group.clone(),
            environment.clock.clone(),
            queued,
            disk_space.clone(),
            node,
            machine.hints.clone(),
        ));
        let proposer = Self(Arc::new(ProposerState {
            raft_group,
            client_command_queue,
            memory_budget: Arc::new(Semaphore::new(PENDING_KIB_MAX)),
            cross_shard_step_queue,
            cross_shard_memory_budget: Arc::new(Semaphore::new(PENDING_STEP_KIB_MAX)),
            state_machine_hints: machine.hints,
            cross_shard_tracker: machine.cross_shard_tracker,
            clock: environment.clock.clone(),
            executor: environment.executor.clone(),
            secondary_indexes,
            disk_space,
            node,
            data_dir: environment.secondary_index_dir.clone(),
            retained_snapshot: Mutex::default(),
            audit_cache: AuditCache::default(),
            carried_reservation_cache: CarriedReservationCache::default(),
            snapshot_coordinator: ShardSnapshotCoordinator::default(),
            clearing_totals: ClearingTally::default(),
            ids_pending_creation: PendingCreationIds::default(),
            repair_signal: Notify::new(),
            page_scrub_signal: Notify::new(),
            failed_commands: machine.failed_commands,
            archive_check: ArchiveCheck::new(machine.journal, environment.executor.clone()),
            setting_order: Arc::default(),
        }));
        tokio::spawn(advance_clock_when_idle(Arc::downgrade(&proposer.0), PollTick::new(proposer.now())));
        proposer
    }

    /// Returns the current path of this shard's history archive, and its path under another directory or URL. The
    /// replicas share a path in a bucket.
    pub(crate) fn archive_paths(&self, dir: &Path) -> Option<(PathBuf, PathBuf)> {
        let group = self.raft_group.id().0;
        let current = self.data_dir.as_ref()?.join(shard_dir(group)).join("journal").join("archive");
        let base =
            if fen_objects::is_url(dir) { dir.to_owned() } else { dir.join(format!("node-{}", self.node.0)) };
        Some((current, base.join(format!("shard-{group}"))))
    }

    /// Returns whether both are clones of the same proposer.
    pub fn is_same_instance(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Returns the shard's replication group.
    pub fn group(&self) -> &ReplicationGroup<ShardMachine> {
        &self.raft_group
    }

    /// Returns the outcomes of cross-shard transfers that the state machine reports.
    pub(crate) fn outcomes(&self) -> &CrossShardTracker {
        &self.cross_shard_tracker
    }

    /// Returns the number of cross-shard transfers that started here and have not finished.
    pub fn open_cross_shard_transfers(&self) -> usize {
        self.cross_shard_tracker.open_transfer_count()
    }

    /// Returns whether the shard exceeds its share of a loan product's limits, as of the last applied entry.
    pub fn exceeds_lending_quota(&self) -> bool {
        self.state_machine_hints.exceeds_lending_quota()
    }

    /// Returns whether the shard has open claims, as of the last applied entry.
    pub fn has_claims(&self) -> bool {
        self.state_machine_hints.has_claims()
    }

    /// Returns whether the book's outbox may hold messages, as of the last applied entry.
    pub fn may_have_security_messages(&self) -> bool {
        self.state_machine_hints.may_have_security_messages()
    }

    /// Returns whether the shard had payment texts when its checkpoint was completed or opened.
    pub fn has_payment_texts(&self) -> bool {
        self.state_machine_hints.has_payment_texts()
    }

    /// Returns the customers' details as of this replica's last entry, without the payment texts.
    pub fn customer_details(&self) -> Arc<crate::books::CustomerRecordsView> {
        self.state_machine_hints.customer_details()
    }

    /// Permanently rejects every command except clock pulses, including those that were admitted earlier and are not in an
    /// entry batch yet.
    pub fn fence(&self, error: &ServeError) {
        self.state_machine_hints.set_fence_error(error);
    }

    /// Returns the memory used by pending commands, in KiB.
    pub fn pending_command_memory_kib(&self) -> u64 {
        let available =
            self.memory_budget.available_permits() + self.cross_shard_memory_budget.available_permits();
        (PENDING_KIB_MAX + PENDING_STEP_KIB_MAX).saturating_sub(available) as u64
    }

    /// Returns the number of commands queued for an entry batch.
    pub fn queued_command_count(&self) -> u64 {
        (2 * QUEUE_COMMANDS_MAX)
            .saturating_sub(self.client_command_queue.capacity() + self.cross_shard_step_queue.capacity())
            as u64
    }

    /// Releases expired reservations before a read.
    pub(crate) async fn release_expired_reservations(&self) -> Result<(), ServeError> {
        if self.state_machine_hints.next_expiry() <= self.clock.now() {
            match self.submit(PackedCommand { kind: kind::PULSE, body: Bytes::new() }).await {
                // A full disk accepts no writes, not even a clock pulse, but the existing state can still be
                // read.
                Ok(_) | Err(ServeError::DiskFull(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Returns whether the disk is full, in which case nothing is written, not even a vote.
    pub fn is_disk_full(&self) -> bool {
        self.disk_space.has_waiters()
    }

    /// Returns an error if the disk is full.
    pub fn check_disk_space(&self) -> Result<(), ServeError> {
        if self.is_disk_full() { Err(disk_full_error(self.node)) } else { Ok(()) }
    }

    /// Appends a command to the log and returns the book's result once it is applied.
    pub async fn submit(&self, command: PackedCommand) -> Result<Bytes, ServeError> {
        self.submit_with_announced_ids(command, None).await
    }

    /// Submits a command that uses ids which must be unique in the cluster. Returns `NotLeader` if the term of
    /// their announcement ends before the command is proposed.
    pub async fn submit_with_announced_ids(
        &self,
        command: PackedCommand,
        new_ids: Option<IdAnnouncementGuard>,
    ) -> Result<Bytes, ServeError> {
        let command = crate::slot_check::attach_descriptions(command, &Caller::current_descriptions());
        check_command_decodes(&command)?;
        if let Some(reason) = self.failed_commands.rejection_reason(&command) {
            return Err(ServeError::invalid(ErrorCause::Internal, reason));
        }
        // A clock pulse has no caller.
        let principal = Caller::current()
            .filter(|_| command.kind != kind::PULSE)
            .and_then(|caller| caller.logged_identity());
        if principal.is_some() && command.body.len() > BODY_BYTES_MAX - CALLER_BYTES_MAX {
            let max_bytes = BODY_BYTES_MAX - CALLER_BYTES_MAX;
            return Err(ServeError::limit_exceeded(
                max_bytes,
                format!("{} bytes exceed the maximum of {max_bytes} per command", command.body.len()),
            ));
        }
        self.check_disk_space()?;
        // A follower only redirects the command.
        if let Some(keys) = self.archive_check.keys_to_check(&command)
            && self.raft_group.active_leader_term().is_some()
        {
            // Boxed so that the future of an ordinary command stays small.
            Box::pin(self.archive_check.check_keys(&self.raft_group, keys)).await?;
        }
        let kib = u32::try_from(command.body.len() >> 10).unwrap_or(u32::MAX).saturating_add(1);
        let (queue, memory_budget) = if kind::is_from_another_shard(command.kind) {
            (&self.cross_shard_step_queue, &self.cross_shard_memory_budget)
        } else {
            (&self.client_command_queue, &self.memory_budget)
        };
        let memory_budget =
            memory_budget.clone().try_acquire_many_owned(kib).map_err(|_| ServeError::Busy)?;
        // These commands pause during a backup like cross-shard steps. A backup that contains an object must also
        // contain its forwarding record or id marker, and one that contains a quota grant must contain the freezes
        // that preceded it.
        let is_cross_shard_step = kind::is_from_another_shard(command.kind)
            || matches!(
                command.kind,
                kind::CHANGE_FORWARDING_RECORDS
                    | kind::ADVANCE_BACKFILL_STAGE
                    | kind::REGISTER_IDS
                    | kind::LENDING_QUOTA
            );
        let step = if is_cross_shard_step {
            Some(self.snapshot_coordinator.admit_cross_shard_step()?)
        } else {
            None
        };
        let (response, receiver) = oneshot::channel();
        let waiter = ResponseWaiter {
            reply: response,
            _memory_permit: Some(memory_budget),
            _snapshot_exclusion_guard: step,
            id_announcement: new_ids,
        };
        let subjects = setting_subjects(&command);
        let queued =
            QueuedCommand { command, principal, waiter, queued_at: Instant::now(), required_term: None };
        if subjects.is_empty() {
            enqueue(queue, queued)?;
        } else {
            // Boxed so that the future of a payment stays small.
            Box::pin(self.enqueue_setting(queue, queued, subjects)).await?;
        }
        receiver.await.map_err(|_| ServeError::not_ready("the shard has stopped"))?
    }

    /// Queues a setting in its turn. It is checked only here, because a later one can overtake it during any earlier wait.
    async fn enqueue_setting(
        &self,
        queue: &mpsc::Sender<QueuedCommand>,
        queued: QueuedCommand,
        subjects: Vec<u128>,
    ) -> Result<(), ServeError> {
        let (token, term) = (OrderingToken::current(self.raft_group.id()), self.raft_group.leader_term());
        let send = move || {
            enqueue(queue, QueuedCommand { queued_at: Instant::now(), required_term: term, ..queued })
        };
        let admitted = self.setting_order.admit_in_turn(token, term, &subjects, send).await;
        admitted.ok_or_else(|| self.invalid_token_error())?
    }

    /// Returns the order of this shard's settings.
    pub fn setting_order(&self) -> &Arc<SettingOrder> {
        &self.setting_order
    }

    /// Issues a token for a setting that is about to wait for its admission.
    pub fn issue_ordering_token(&self) -> OrderingToken {
        self.setting_order.issue_token(self.raft_group.leader_term())
    }

    /// Admits a setting that has already waited for its turn, and that its caller keeps in order until it is applied.
    pub fn admit_setting(&self, token: OrderingToken, subjects: &[u128]) -> Result<(), ServeError> {
        let admitted = self.setting_order.admit(Some(token), self.raft_group.leader_term(), subjects, || ());
        admitted.ok_or_else(|| self.invalid_token_error())
    }

    /// Returns the error for a setting whose token is superseded or from another term. The router retries on it.
    fn invalid_token_error(&self) -> ServeError {
        if self.raft_group.leader_term().is_none() {
            return ServeError::NotLeader(self.raft_group.status().leader);
        }
        ServeError::concurrent_change(format!(
            "later commands on shard {} overtook this one: retry it, or send it to the shard's leader",
            self.raft_group.id().0
        ))
    }

    /// Returns the shard's secondary indexes, if it has any and they have not been closed.
    pub(crate) fn lookup(&self) -> Option<Arc<Lookup>> {
        self.secondary_indexes.as_ref()?.upgrade()
    }

    /// Returns the coordinator of this shard's backup snapshots.
    pub(crate) fn snapshot_leader(&self) -> &ShardSnapshotCoordinator {
        &self.snapshot_coordinator
    }

    /// Returns the running totals of cross-shard transfers on this replica.
    pub(crate) fn clearing_tally(&self) -> &ClearingTally {
        &self.clearing_totals
    }

    /// Returns the ids that this node is about to use on the shard.
    pub fn announced_ids(&self) -> &PendingCreationIds {
        &self.ids_pending_creation
    }

    /// Returns the signal that wakes the repair task when corruption is found.
    pub fn repair_signal(&self) -> &Notify {
        &self.repair_signal
    }

    /// Returns the signal that wakes the page scrubber when a checkpoint page could not be read, or when the replica
    /// stops, so that the scrubber releases it.
    pub fn page_scrub_signal(&self) -> &Notify {
        &self.page_scrub_signal
    }

    /// Returns the current time of the proposer's clock.
    pub fn now(&self) -> u64 {
        self.clock.now()
    }

    /// Returns the executor for the proposer's work.
    pub fn executor(&self) -> &Executor {
        &self.executor
    }

    /// Retains a snapshot for the replica that fetches its chunks. Only one is retained, for a limited time.
    pub(crate) fn retain_snapshot(&self, state_snapshot: StateSnapshot) {
        *self.retained_snapshot.lock() = Some((Instant::now(), state_snapshot));
    }

    /// Returns this replica's cached audit totals of its history.
    pub(crate) fn audit_cache(&self) -> &AuditCache {
        &self.audit_cache
    }

    /// Returns this replica's cache of the reservations that splits carried over.
    pub(crate) fn carried_reservation_cache(&self) -> &CarriedReservationCache {
        &self.carried_reservation_cache
    }

    /// Returns the retained snapshot, if it is still in use, and extends its retention.
    pub(crate) fn retained_snapshot(&self) -> Option<StateSnapshot> {
        let mut retained_snapshot = self.retained_snapshot.lock();
        let (requested_at, state_snapshot) = retained_snapshot.as_mut()?;
        *requested_at = Instant::now();
        Some(state_snapshot.clone())
    }

    /// Reads the sealed journal on a thread that may block on disk I/O.
    pub(crate) async fn read_journal<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> Result<T, fen_ledger::LedgerError> + Send + 'static,
    ) -> Result<T, ServeError> {
        let result = self.executor.run_blocking(read).await;
        let result = result.map_err(ServeError::internal)?;
        result.map_err(ServeError::unreadable)
    }
}

fn enqueue(queue: &mpsc::Sender<QueuedCommand>, queued: QueuedCommand) -> Result<(), ServeError> {
    match queue.try_send(queued) {
        Ok(()) => Ok(()),
        Err(mpsc::error::TrySendError::Full(_)) => Err(ServeError::Busy),
        Err(mpsc::error::TrySendError::Closed(_)) => Err(ServeError::not_ready("the shard has stopped")),
    }
}

fn disk_full_error(node: NodeId) -> ServeError {
    let reason =
        format!("the disk of {node} is full: it rejects writes until space is freed; reads are still served");
    ServeError::DiskFull(ErrorDetail::new(ErrorCause::NodeDiskFull { node: node.0 }, reason))
}

impl ProposerState {
    /// Frees the caches that are no longer used.
    fn evict_expired(&self) {
        self.retained_snapshot
            .lock()
            .take_if(|(requested_at, _)| requested_at.elapsed() > SNAPSHOT_RETENTION);
        self.audit_cache.evict_expired();
    }

    fn time_to_expiry(&self) -> Duration {
        Duration::from_nanos(self.state_machine_hints.next_expiry().saturating_sub(self.clock.now()))
    }

    /// Queues a clock pulse if a reservation has expired, and returns the receiver of its response.
    fn queue_due_pulse(&self) -> Option<oneshot::Receiver<Result<Bytes, ServeError>>> {
        if !self.time_to_expiry().is_zero()
            || !self.raft_group.status().is_leader
            || self.disk_space.has_waiters()
        {
            return None;
        }
        let (reply, response) = oneshot::channel();
        let pulse = QueuedCommand {
            command: PackedCommand { kind: kind::PULSE, body: Bytes::new() },
            principal: None,
            queued_at: Instant::now(),
            required_term: None,
            waiter: ResponseWaiter {
                reply,
                _memory_permit: None,
                _snapshot_exclusion_guard: None,
                id_announcement: None,
            },
        };
        // If the queue is full, its commands advance the clock anyway.
        self.client_command_queue.try_send(pulse).is_ok().then_some(response)
    }
}

/// Advances the book's clock when no other commands do. It does not keep the proposer alive while it waits.
async fn advance_clock_when_idle(proposer: Weak<ProposerState>, poll_tick: PollTick) {
    while let Some(time_to_expiry) = proposer.upgrade().map(|proposer| proposer.time_to_expiry()) {
        if time_to_expiry > PULSE_INTERVAL_MAX {
            poll_tick.sleep_at_most(PULSE_INTERVAL_MAX).await;
        } else {
            tokio::time::sleep(time_to_expiry.max(PULSE_INTERVAL_MIN)).await;
        }
        let pulse = proposer.upgrade().and_then(|proposer| {
            proposer.evict_expired();
            proposer.queue_due_pulse()
        });
        if let Some(response) = pulse {
            drop(response.await);
        }
    }
}
