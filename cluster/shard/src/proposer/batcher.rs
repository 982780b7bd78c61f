//! Packs queued commands into entry batches and proposes them.
//!
//! While a few entry batches are in flight, incoming commands queue up and go into the next one. A small
//! entry batch also waits briefly for clients that [just got a response](ExpectedCommands). A single client
//! therefore never waits, and many clients share their round trips.
//!
//! A gateway divides a batch job's request among the shards, so concurrent requests reach a shard as many parts, a few
//! milliseconds apart. If an entry batch holds only such large commands, it waits for the expected ones for as long as
//! the previous commit took. That time grows when the CPUs are saturated, which is when larger entries matter.
//!
//! The credits of a paced round arrive a few milliseconds apart, and much further apart from congested shards. An entry
//! batch that holds only such credits therefore waits for further ones (`waiting_credits.rs`). Any other command ends that wait.
//!
//! An entry batch with announced ids or settings is proposed only in the term in which they were announced or admitted.
//! Otherwise all its commands return `NotLeader`, and the router retries them. Such batches are proposed in queue order; others
//! can overtake each other.
//!
//! On a fenced site, only clock pulses are proposed. A command can wait for seconds after its admission, for example for
//! other shards. It must not be logged after the site has recorded the time of its last write, because the site that
//! takes over replays nothing later.

use super::expected_commands::{BatchStart, ExpectedCommands};
use super::queue::CommandQueues;
use super::waiting_credits::{CreditRoundProgress, WaitingCredits};
use super::{QueuedCommand, ResponseWaiter, backlog, disk_full_error};
use crate::ShardMachine;
use crate::caller::{CALLER_BYTES_MAX, LoggedIdentity};
use crate::cross_shard_transfer::steps;
use crate::kind;
use crate::new_ids::IdAnnouncementGuard;
use crate::proposer_hints::ProposerHints;
use bytes::Bytes;
use fen_api::BATCHING_DELAY_TIMEOUT;
use fen_base::clock::ProposalClock;
use fen_base::entry_batch::{EntryBatchPacker, PackedCommand};
use fen_base::error::ServeError;
use fen_base::peer_request::split_outcomes;
use fen_net::NodeId;
use fen_raft::{EntryBatch, MachineResponse, ReplicationGroup};
use fen_store::disk_space::DiskSpace;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::Instant;

/// Maximum number of entry batches in flight.
const ENTRY_BATCHES_MAX: usize = 4;
/// Batches below this size wait for the small entry batch that is in flight. An entry batch has a fixed cost,
/// so a few full ones are cheaper than many small ones. They wait for one commit, and then the batching delay.
const SMALL_BATCH_BYTES: usize = 64 << 10;
/// A client's command of at least this size is taken to be part of a batch job.
const BATCH_JOB_COMMAND_BYTES: usize = 4 << 10;
/// The size at which an entry batch of such commands stops waiting. It holds a full round of a gateway.
const BATCH_JOB_ENTRY_BYTES: usize = 128 << 10;
/// The longest time for which such commands wait for others.
const BATCH_JOB_DELAY_MAX: Duration = Duration::from_millis(32);

/// Fills entry batches from the queue and proposes them, a few at a time, until the queue is closed.
pub(super) async fn run_batcher(
    group: ReplicationGroup<ShardMachine>,
    clock: Arc<dyn ProposalClock>,
    mut queue: CommandQueues<QueuedCommand>,
    disk: DiskSpace,
    node: NodeId,
    hints: Arc<ProposerHints>,
) {
    let in_flight = Arc::new(Semaphore::new(ENTRY_BATCHES_MAX));
    // Locked while a small entry batch is in flight. It holds the time that the previous one took to commit.
    let small_slot = Arc::new(Mutex::new(Duration::ZERO));
    let (mut carried_over, mut predictor): (Option<QueuedCommand>, _) = (None, ExpectedCommands::default());
    let mut credit_round = CreditRoundProgress::default();
    loop {
        let first = match carried_over.take() {
            Some(queued) => queued,
            None => match queue.recv().await {
                Some(queued) => queued,
                None => return,
            },
        };
        // Wait before packing, so that the entry batch fills up while earlier ones are in flight.
        let Ok(batch_permit) = in_flight.clone().acquire_owned().await else { return };
        if first.is_abandoned() {
            continue;
        }
        // Steps from other shards complete transfers that were already admitted.
        if !kind::is_from_another_shard(first.command.kind)
            && backlog::should_shed(
                first.queued_at.elapsed(),
                first.command.body.len(),
                queue.client_command_count(),
            )
        {
            first.waiter.respond(Err(ServeError::Busy));
            continue;
        }
        // Reject commands admitted before the disk filled up. Otherwise the state machine would block until
        // it could store them, and reads would queue behind it.
        if disk.has_waiters() {
            first.waiter.respond(Err(disk_full_error(node)));
            continue;
        }
        let mut builder = BatchBuilder::from_first_command(first);
        let mut small_permit = if builder.is_small() {
            let was_idle = small_slot.try_lock().is_ok();
            let last_commit = small_slot.clone().lock_owned().await;
            let start = BatchStart {
                queued_count: 1 + queue.len(),
                was_idle,
                is_large: builder.has_only_large_commands,
            };
            let expected = predictor.predict(start);
            carried_over = if builder.has_only_waiting_credits() {
                builder.fill_with_credits(&mut queue, &credit_round).await
            } else {
                builder.fill_until_batch_ready(&mut queue, expected, *last_commit).await
            };
            predictor.record_sent(
                start,
                expected,
                builder.client_command_count,
                builder.has_only_large_commands,
            );
            Some(last_commit)
        } else {
            carried_over = builder.fill_from_queue(&mut queue);
            None
        };
        if let Some(credits) = builder.waiting_credits {
            credit_round.record_proposed(credits);
        }
        let (required_term, has_writes) = (builder.required_term, builder.has_writes);
        let (body, waiters) = builder.finish(clock.next_log_time());
        if let Some(error) = hints.fence_error().filter(|_| has_writes) {
            send_responses(Err(error.clone()), waiters);
            continue;
        }
        let entry_batch = EntryBatch { timestamp: clock.now(), body };
        let proposed_at = Instant::now();
        let proposal = group.start_proposal(entry_batch, required_term);
        tokio::spawn(async move {
            let result = proposal.await.map_err(ServeError::from);
            if let Some(last_commit) = &mut small_permit {
                **last_commit = proposed_at.elapsed();
            }
            // Release the permits before responding, because clients may send their next command immediately.
            drop((batch_permit, small_permit));
            send_responses(result, waiters);
        });
    }
}

/// An entry batch under construction.
struct BatchBuilder {
    packer: EntryBatchPacker,
    /// One slot per command. Caller markers have no waiter.
    waiters: Vec<Option<ResponseWaiter>>,
    client_command_count: usize,
    command_bytes: usize,
    /// Whether all commands are clients' and have at least [`BATCH_JOB_COMMAND_BYTES`].
    has_only_large_commands: bool,
    /// The incoming legs of cross-shard transfers whose sources let them wait.
    waiting_credits: Option<WaitingCredits>,
    /// Whether any command is not a clock pulse.
    has_writes: bool,
    /// The caller of the last command.
    last_caller: Option<LoggedIdentity>,
    /// The earliest term in which any of the commands announced ids or was admitted as a setting. Terms only increase,
    /// so if that is the current term, all announcements and admissions are valid.
    required_term: Option<u64>,
}

impl BatchBuilder {
    fn from_first_command(first: QueuedCommand) -> Self {
        let mut builder = Self {
            packer: EntryBatchPacker::default(),
            waiters: Vec::new(),
            client_command_count: 0,
            command_bytes: 0,
            has_only_large_commands: true,
            waiting_credits: None,
            has_writes: false,
            last_caller: None,
            required_term: None,
        };
        builder.add(first);
        builder
    }

    fn add(&mut self, queued: QueuedCommand) {
        if queued.is_abandoned() {
            return;
        }
        self.append_caller_marker_if_changed(queued.principal);
        self.command_bytes += queued.command.body.len();
        self.has_only_large_commands &= queued.command.body.len() >= BATCH_JOB_COMMAND_BYTES
            && !kind::is_from_another_shard(queued.command.kind);
        if queued.command.kind == kind::APPLY_LEG_ON_TARGET
            && let Some(hint) = steps::RoundHint::read(&queued.command.body)
        {
            self.waiting_credits = Some(WaitingCredits::add(self.waiting_credits, hint, queued.queued_at));
        }
        self.has_writes |= queued.command.kind != kind::PULSE;
        let announced_in = queued.waiter.id_announcement.as_ref().map(IdAnnouncementGuard::term);
        for term in announced_in.into_iter().chain(queued.required_term) {
            self.required_term = Some(self.required_term.map_or(term, |earliest| earliest.min(term)));
        }
        self.packer.add_command(&queued.command);
        self.waiters.push(Some(queued.waiter));
        self.client_command_count += 1;
    }

    /// Appends a marker that names the caller of the following commands, if the caller has changed.
    fn append_caller_marker_if_changed(&mut self, principal: Option<LoggedIdentity>) {
        if principal != self.last_caller {
            let body = principal.as_ref().map(LoggedIdentity::encode).unwrap_or_default();
            self.packer.add_command(&PackedCommand { kind: kind::SET_CALLER, body });
            self.waiters.push(None);
            self.last_caller = principal;
        }
    }

    /// Returns whether the command fits, together with its caller marker and the marker that ends the entry.
    fn has_capacity_for(&self, queued: &QueuedCommand) -> bool {
        let overhead =
            if self.last_caller.is_none() && queued.principal.is_none() { 0 } else { CALLER_BYTES_MAX };
        self.packer
            .has_capacity_with_extra(queued.command.body.len() + overhead, if overhead == 0 { 0 } else { 2 })
    }

    /// Returns the entry's bytes and the waiters for its responses.
    fn finish(mut self, log_time: u64) -> (Bytes, Vec<Option<ResponseWaiter>>) {
        self.append_caller_marker_if_changed(None);
        (self.packer.finish_with_log_time(log_time), self.waiters)
    }

    fn is_small(&self) -> bool {
        self.command_bytes < SMALL_BATCH_BYTES
    }

    fn has_only_waiting_credits(&self) -> bool {
        self.waiting_credits.is_some_and(|credits| credits.count() == self.client_command_count)
    }

    fn is_worth_filling(&self) -> bool {
        self.command_bytes
            < if self.has_only_large_commands { BATCH_JOB_ENTRY_BYTES } else { SMALL_BATCH_BYTES }
    }

    /// Drains the queue into the batch, and returns the first command that does not fit.
    fn fill_from_queue(&mut self, queue: &mut CommandQueues<QueuedCommand>) -> Option<QueuedCommand> {
        while let Some(next) = queue.try_recv() {
            if !self.has_capacity_for(&next) {
                return Some(next);
            }
            self.add(next);
        }
        None
    }

    /// Drains the queue until the batch is full, or until the time that `deadline` returns for its current content.
    /// `None` means that it is ready. Returns the first command that does not fit.
    async fn fill_until(
        &mut self,
        queue: &mut CommandQueues<QueuedCommand>,
        deadline: impl Fn(&Self) -> Option<Instant>,
    ) -> Option<QueuedCommand> {
        loop {
            if let Some(left_over) = self.fill_from_queue(queue) {
                return Some(left_over);
            }
            let next = tokio::time::timeout_at(deadline(self)?, queue.recv()).await.ok()??;
            if !self.has_capacity_for(&next) {
                return Some(next);
            }
            self.add(next);
        }
    }

    /// Drains the queue until the credits' round is complete or their wait ends, or until the batch is full or has a command that
    /// must not wait.
    async fn fill_with_credits(
        &mut self,
        queue: &mut CommandQueues<QueuedCommand>,
        round: &CreditRoundProgress,
    ) -> Option<QueuedCommand> {
        let deadline = |batch: &Self| {
            round.deadline(batch.waiting_credits.filter(|_| batch.has_only_waiting_credits())?)
        };
        self.fill_until(queue, deadline).await
    }

    /// Drains the queue until the expected number of clients has arrived, the batch is large enough, or
    /// the batching delay expires. `last_commit` is the time that the previous small batch took to commit.
    async fn fill_until_batch_ready(
        &mut self,
        queue: &mut CommandQueues<QueuedCommand>,
        expected: usize,
        last_commit: Duration,
    ) -> Option<QueuedCommand> {
        let started = Instant::now();
        let deadline = |batch: &Self| {
            let delay_max =
                if batch.has_only_large_commands { BATCH_JOB_DELAY_MAX } else { BATCHING_DELAY_TIMEOUT };
            let is_waiting = batch.client_command_count < expected && batch.is_worth_filling();
            is_waiting.then(|| started + last_commit.clamp(BATCHING_DELAY_TIMEOUT, delay_max))
        };
        self.fill_until(queue, deadline).await
    }
}

fn send_responses(result: Result<MachineResponse, ServeError>, waiters: Vec<Option<ResponseWaiter>>) {
    let split = result.and_then(|response| {
        split_outcomes(response.0)
            .filter(|outcomes| outcomes.len() == waiters.len())
            .ok_or_else(|| ServeError::malformed("malformed response from the shard"))
    });
    match split {
        Ok(outcomes) => {
            for (outcome, waiter) in outcomes.into_iter().zip(waiters) {
                if let Some(waiter) = waiter {
                    waiter.respond(outcome);
                }
            }
        }
        Err(error) => {
            for waiter in waiters.into_iter().flatten() {
                waiter.respond(Err(error.clone()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::new_ids::PendingCreationIds;
    use crate::shard_dir::ShardDir;
    use crate::testing::{customer_account_id, sample_account};
    use fen_base::clock::SystemClock;
    use fen_net::{ClusterId, LinkPool, ReleaseVersions, SecurityMode};
    use fen_raft::{
        Executor, GroupContext, GroupId, GroupStatus, LogWriter, Members, Peer, RaftTiming, SnapshotInbox,
    };
    use fen_store::disk::MemoryDisk;
    use fen_store::wal::WalOptions;
    use std::path::{Path, PathBuf};
    use tokio::sync::{mpsc, oneshot};
    use zerocopy::IntoBytes;

    const NODE: NodeId = NodeId(1);

    /// Returns a command and the receiver of its response, without which it counts as abandoned.
    fn queued_command(
        kind: u16,
        bytes: usize,
    ) -> (QueuedCommand, oneshot::Receiver<Result<Bytes, ServeError>>) {
        let (reply, caller) = oneshot::channel();
        let waiter = ResponseWaiter {
            reply,
            _memory_permit: None,
            _snapshot_exclusion_guard: None,
            id_announcement: None,
        };
        let command = PackedCommand { kind, body: vec![0; bytes].into() };
        (
            QueuedCommand {
                command,
                principal: None,
                waiter,
                queued_at: Instant::now(),
                required_term: None,
            },
            caller,
        )
    }

    /// Starts a batch with a command of `first_bytes`, while three clients are expected and commands of `later_bytes`
    /// arrive after 5 and 50 ms. Returns the batch's number of clients and how long it waited, in milliseconds.
    async fn fill_batch(first_bytes: usize, later_bytes: usize, last_commit_ms: u64) -> (usize, u128) {
        let mut callers = Vec::new();
        let mut command = |bytes: usize| {
            let (command, caller) = queued_command(kind::LOANS, bytes);
            callers.push(caller);
            command
        };
        let ((sender, clients), (_step_sender, steps)) = (mpsc::channel(2), mpsc::channel(1));
        for delay_ms in [5, 50] {
            let (sender, later) = (sender.clone(), command(later_bytes));
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_millis(delay_ms)).await;
                drop(sender.send(later).await);
            });
        }
        let mut queue =
            CommandQueues::new(clients, steps, |queued: &QueuedCommand| queued.command.body.len());
        let mut builder = BatchBuilder::from_first_command(command(first_bytes));
        let started = Instant::now();
        builder.fill_until_batch_ready(&mut queue, 3, Duration::from_millis(last_commit_ms)).await;
        (builder.client_command_count, started.elapsed().as_millis())
    }

    #[test]
    fn setting_binds_its_entry_batch_to_the_term_of_its_admission() {
        let (queued, _caller) = queued_command(kind::SET_LIMITS, 32);
        let setting = QueuedCommand { required_term: Some(3), ..queued };
        assert_eq!(BatchBuilder::from_first_command(setting).required_term, Some(3));
    }

    #[tokio::test(start_paused = true)]
    async fn batch_jobs_wait_as_long_as_the_last_commit_within_limits() {
        assert_eq!(fill_batch(8_192, 8_192, 0).await, (1, 1));
        assert_eq!(fill_batch(8_192, 8_192, 20).await, (2, 20));
        assert_eq!(fill_batch(8_192, 8_192, 900).await, (2, 32));
    }

    #[tokio::test(start_paused = true)]
    async fn a_small_command_or_a_full_batch_ends_the_wait() {
        assert_eq!(fill_batch(128, 8_192, 20).await, (1, 1));
        assert_eq!(fill_batch(8_192, 128, 20).await, (2, 5));
        assert_eq!(fill_batch(8_192, BATCH_JOB_ENTRY_BYTES, 20).await, (2, 5));
    }

    /// Returns a credit of a round of five that may wait for this long, or one without a hint for zero.
    fn queued_credit(delay_ms_max: u16) -> (QueuedCommand, oneshot::Receiver<Result<Bytes, ServeError>>) {
        let (mut queued, caller) = queued_command(kind::APPLY_LEG_ON_TARGET, 0);
        let body = steps::encode_step((1, 2), &[fen_book::Transfer::default()]);
        queued.command.body = steps::RoundHint { delay_ms_max, request_count: 5 }.attach(body);
        (queued, caller)
    }

    /// Starts a batch with a credit that may wait for 100 ms, while these commands arrive 20 ms apart. Returns the batch's
    /// number of commands and how long it waited, in milliseconds.
    async fn fill_credit_batch(
        later_commands: impl IntoIterator<Item = (QueuedCommand, oneshot::Receiver<Result<Bytes, ServeError>>)>,
    ) -> (usize, u128) {
        let ((_client_sender, clients), (sender, steps)) = (mpsc::channel(1), mpsc::channel(4));
        let (first, caller) = queued_credit(100);
        let mut callers = vec![caller];
        for (position, (later, caller)) in (1..).zip(later_commands) {
            let sender = sender.clone();
            callers.push(caller);
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_millis(20 * position)).await;
                drop(sender.send(later).await);
            });
        }
        let mut queue =
            CommandQueues::new(clients, steps, |queued: &QueuedCommand| queued.command.body.len());
        let (mut builder, started) = (BatchBuilder::from_first_command(first), Instant::now());
        builder.fill_with_credits(&mut queue, &CreditRoundProgress::default()).await;
        (builder.client_command_count, started.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn credits_wait_until_their_round_is_complete_or_their_delay_ends() {
        assert_eq!(fill_credit_batch([100; 2].map(queued_credit)).await, (3, 100));
        assert_eq!(fill_credit_batch([100; 5].map(queued_credit)).await, (5, 80));
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_credits_delay_no_other_command_and_no_more_urgent_credit() {
        assert_eq!(fill_credit_batch([queued_command(kind::LOANS, 128), queued_credit(100)]).await, (2, 20));
        assert_eq!(fill_credit_batch([0, 100].map(queued_credit)).await, (2, 20));
        assert_eq!(fill_credit_batch([30, 100].map(queued_credit)).await, (2, 30));
    }

    /// Starts a shard with one replica, and waits until that replica has committed an entry as the leader.
    async fn start_single_replica() -> (ReplicationGroup<ShardMachine>, LogWriter) {
        let disk = Arc::new(MemoryDisk::new());
        let options = WalOptions { segment_bytes: 4 << 20, staging_bytes: 2 << 20, ..WalOptions::new(1) };
        let log_writer =
            LogWriter::open(&Executor::Threads, disk.clone(), Path::new("wal"), &options, 1 << 20).unwrap();
        let directory = ShardDir::open(disk.clone(), PathBuf::from("shards/1")).unwrap();
        let behaviour_max = ReleaseVersions::CURRENT.behaviour_version_max;
        let machine =
            ShardMachine::open(1, behaviour_max, Executor::Threads, directory, log_writer.disk_space())
                .unwrap();
        let context = GroupContext {
            node: NODE,
            log_writer: &log_writer,
            peer_connections: LinkPool::new(ClusterId(1), NODE, SecurityMode::Plaintext),
            snapshot_inbox: SnapshotInbox::new(disk, Path::new("inbox"), Executor::Threads).unwrap(),
            timing: RaftTiming {
                heartbeat_ms: 100,
                election_timeout_ms_min: 1_000,
                election_timeout_ms_max: 1_500,
            },
            replay_bytes_max: u64::MAX,
            retained_log_entries: 100,
        };
        let group = ReplicationGroup::start(&context, GroupId(1), machine).await.unwrap();
        group.bootstrap(&Members::from([(NODE, Peer::default())])).await.unwrap();
        group.wait_for_leader_term_change(None).await;
        let is_ready = |status: &GroupStatus| {
            status.is_leader && status.last_applied.is_some_and(|applied| applied.term == status.term)
        };
        group.wait_for_status(Duration::from_mins(2), is_ready).await.unwrap();
        (group, log_writer)
    }

    /// Queues commands that create the accounts of customers 1, 2 and so on, each with an announcement from the
    /// given term, and then starts the batcher. Returns each command's error and whether its account exists.
    async fn run_queued_commands(
        group: &ReplicationGroup<ShardMachine>,
        terms: &[Option<u64>],
    ) -> Vec<(Option<ServeError>, bool)> {
        let ((sender, clients), (_step_sender, steps)) = (mpsc::channel(terms.len()), mpsc::channel(1));
        let (announced, mut callers) = (PendingCreationIds::default(), Vec::new());
        for (account, term) in (1..).map(customer_account_id).zip(terms) {
            let (mut queued, caller) = queued_command(kind::CREATE_ACCOUNTS, 0);
            queued.command.body = Bytes::copy_from_slice(sample_account(account).as_bytes());
            queued.waiter.id_announcement = term.map(|term| announced.announce(&[], term));
            assert!(sender.try_send(queued).is_ok());
            callers.push((account, caller));
        }
        let queue = CommandQueues::new(clients, steps, |queued: &QueuedCommand| queued.command.body.len());
        let (clock, disk) = (Arc::new(SystemClock), DiskSpace::default());
        tokio::spawn(run_batcher(group.clone(), clock, queue, disk, NODE, Arc::default()));
        let mut outcomes = Vec::new();
        for (account, caller) in callers {
            let error = caller.await.unwrap().err();
            let exists = group.read_local(move |machine| machine.shard().book().account(account).is_some());
            outcomes.push((error, exists.await.unwrap()));
        }
        outcomes
    }

    /// A node that has lost and regained leadership finds commands of its earlier term in the queue.
    #[tokio::test(flavor = "multi_thread")]
    async fn ids_announced_in_an_earlier_term_are_not_logged() {
        let (group, _log_writer) = start_single_replica().await;
        let term = group.leader_term().unwrap();
        let (current, earlier) = (Some(term), Some(term - 1));
        for terms in [&[earlier][..], &[current, earlier, None], &[None, earlier, current]] {
            let rejected = vec![(Some(ServeError::NotLeader(Some(NODE))), false); terms.len()];
            assert_eq!(run_queued_commands(&group, terms).await, rejected, "{terms:?}");
        }
        assert_eq!(run_queued_commands(&group, &[None, current]).await, [(None, true), (None, true)]);
        group.stop().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn command_that_was_queued_before_the_fence_is_not_logged() {
        let (group, _log_writer) = start_single_replica().await;
        let ((sender, clients), (_step_sender, steps)) = (mpsc::channel(1), mpsc::channel(1));
        let account = customer_account_id(1);
        let (mut queued, caller) = queued_command(kind::CREATE_ACCOUNTS, 0);
        queued.command.body = Bytes::copy_from_slice(sample_account(account).as_bytes());
        assert!(sender.try_send(queued).is_ok());
        let hints = Arc::new(ProposerHints::default());
        let fenced = ServeError::forbidden(fen_api::ErrorCause::ReadOnlySite, "this site is fenced");
        hints.set_fence_error(&fenced);
        let queue = CommandQueues::new(clients, steps, |queued: &QueuedCommand| queued.command.body.len());
        let (clock, disk) = (Arc::new(SystemClock), DiskSpace::default());
        tokio::spawn(run_batcher(group.clone(), clock, queue, disk, NODE, hints));
        assert_eq!(caller.await.unwrap(), Err(fenced));

        let (pulse, caller) = queued_command(kind::PULSE, 0);
        assert!(sender.try_send(pulse).is_ok());
        caller.await.unwrap().unwrap();
        let exists = group.read_local(move |machine| machine.shard().book().account(account).is_some());
        assert!(!exists.await.unwrap());
        group.stop().await;
    }
}
