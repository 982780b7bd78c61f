//! Packs queued commands into entry batches and proposes them.
//!
//! At most two entry batches are in flight. A command that finds fewer is proposed at once, and those that arrive
//! meanwhile form the next batch. Batches therefore grow with the load, and no command waits for a timer.
//!
//! An entry batch with announced ids or settings is proposed only in the term in which they were announced or admitted.
//! Otherwise all its commands return `NotLeader`, and the router retries them. Such batches are proposed in queue order; others
//! can overtake each other.
//!
//! On a fenced site, only clock pulses are proposed. A command can wait for seconds after its admission, for example for
//! other shards. It must not be logged after the site has recorded the time of its last write, because the site that
//! takes over replays nothing later.

use super::queue::CommandQueues;
use super::{QueuedCommand, ResponseWaiter, backlog, disk_full_error};
use crate::ShardMachine;
use crate::caller::{CALLER_BYTES_MAX, LoggedIdentity};
use crate::kind;
use crate::new_ids::IdAnnouncementGuard;
use crate::proposer_hints::ProposerHints;
use bytes::Bytes;
use fen_base::clock::ProposalClock;
use fen_base::entry_batch::{EntryBatchPacker, PackedCommand};
use fen_base::error::ServeError;
use fen_base::peer_request::split_outcomes;
use fen_net::NodeId;
use fen_raft::{EntryBatch, MachineResponse, ReplicationGroup};
use fen_store::disk_space::DiskSpace;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Maximum number of entry batches in flight. With two, one is replicated while the other is applied.
const ENTRY_BATCHES_MAX: usize = 2;

/// Fills entry batches from the queue and proposes them, until the queue is closed.
pub(super) async fn run_batcher(
    group: ReplicationGroup<ShardMachine>,
    clock: Arc<dyn ProposalClock>,
    mut queue: CommandQueues<QueuedCommand>,
    disk: DiskSpace,
    node: NodeId,
    hints: Arc<ProposerHints>,
) {
    let in_flight = Arc::new(Semaphore::new(ENTRY_BATCHES_MAX));
    let mut carried_over: Option<QueuedCommand> = None;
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
        carried_over = builder.fill_from_queue(&mut queue);
        let (required_term, has_writes) = (builder.required_term, builder.has_writes);
        let (body, waiters) = builder.finish(clock.next_log_time());
        if let Some(error) = hints.fence_error().filter(|_| has_writes) {
            send_responses(Err(error.clone()), waiters);
            continue;
        }
        let entry_batch = EntryBatch { timestamp: clock.now(), body };
        let proposal = group.start_proposal(entry_batch, required_term);
        tokio::spawn(async move {
            let result = proposal.await.map_err(ServeError::from);
            // Release the permit before responding, because clients may send their next command immediately.
            drop(batch_permit);
            send_responses(result, waiters);
        });
    }
}

/// An entry batch under construction.
struct BatchBuilder {
    packer: EntryBatchPacker,
    /// One slot per command. Caller markers have no waiter.
    waiters: Vec<Option<ResponseWaiter>>,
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
        self.has_writes |= queued.command.kind != kind::PULSE;
        let announced_in = queued.waiter.id_announcement.as_ref().map(IdAnnouncementGuard::term);
        for term in announced_in.into_iter().chain(queued.required_term) {
            self.required_term = Some(self.required_term.map_or(term, |earliest| earliest.min(term)));
        }
        self.packer.add_command(&queued.command);
        self.waiters.push(Some(queued.waiter));
    }

    /// Appends a marker that names the caller of the following commands, if the caller has changed.
    fn append_caller_marker_if_changed(&mut self, principal: Option<LoggedIdentity>) {
        if principal != self.last_caller {
            let body = principal.as_ref().map_or_default(LoggedIdentity::encode);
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
    use std::time::Duration;
    use tokio::sync::{mpsc, oneshot};
    use tokio::time::Instant;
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

    #[test]
    fn setting_binds_its_entry_batch_to_the_term_of_its_admission() {
        let (queued, _caller) = queued_command(kind::SET_LIMITS, 32);
        let setting = QueuedCommand { required_term: Some(3), ..queued };
        assert_eq!(BatchBuilder::from_first_command(setting).required_term, Some(3));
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
