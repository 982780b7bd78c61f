//! The proposer of one shard on one node: gathers commands into entry batches and proposes them.
//!
//! While a few entry batches are on their way, whatever comes in waits and goes together with the next one, and a small entry batch
//! waits a moment for those who were [just answered](BatchingDelay): a lone client never waits, and a crowd shares its round
//! trips. What waits is bounded; past that the answer is `Busy`, at once.

mod check;

use crate::clock::ProposalClock;
use crate::entry_batch::{self, BODY_BYTES_MAX, PackedCommand, Packer};
use crate::environment::Environment;
use crate::fault::ServeFault;
use crate::shard::books::{ELSEWHERE, refusal_in};
use crate::shard::caller::{CALLER_ROOM, Caller, Written};
use crate::shard::crossing::orders;
use crate::shard::crossing::outcome_board::OutcomeBoard;
use crate::shard::kind;
use crate::shard::new_ids::{AnnouncedIds, Announcement};
use crate::shard::passed_over::ShardFailures;
use crate::shard::reads::AddedUp;
use crate::shard::snapshot::SnapshotLeader;
use crate::shard::tally::ClearingTally;
use crate::shard::{ShardMachine, folder_of};
use bytes::Bytes;
use check::check;
use fen_api::{BATCHING_DELAY_PATIENCE, BatchingDelay};
use fen_lookup::Lookup;
use fen_net::NodeId;
use fen_raft::{EntryBatch, Executor, ReplicationGroup, StateSnapshot};
use fen_store::disk_space::DiskSpace;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{Notify, OwnedRwLockReadGuard, OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::Instant;

/// Commands that may wait for an entry batch.
const WAITING_MAX: usize = 1_024;
/// Bytes of commands that may wait or be on their way, in KiB.
const WAITING_KIB_MAX: usize = 64 << 10;
/// Entry batches on their way at once.
const ENTRY_BATCHES_MAX: usize = 4;
/// Commands below this wait for the entry batch of small ones that is on its way: an entry batch costs the same whatever it holds, so
/// a few full ones cost less than many that hold little. They wait for one commit at most.
const SMALL_BYTES: usize = 64 << 10;
/// How late a leader sees that something has lapsed.
const PULSE_EVERY: Duration = Duration::from_millis(100);
/// Reservations last for a second at least, so that none lapses that was not known so long before.
const PULSE_AHEAD: Duration = Duration::from_secs(1);

/// How long a snapshot is kept that nobody asks for any more: it keeps pages on disk.
const LENT_FOR: Duration = Duration::from_mins(1);

type Lent = Arc<Mutex<Option<(Instant, StateSnapshot)>>>;

struct WaitingCommand {
    command: PackedCommand,
    /// The principal who asks, for history.
    by: Option<Written>,
    asker: Asker,
}

impl WaitingCommand {
    /// Who has given up asks again. To do it for nobody would keep the next ones waiting until they give up, too.
    fn is_asked_by_nobody(&self) -> bool {
        self.asker.answer.is_closed()
    }
}

/// Who waits for an answer, and the room that the command takes until then.
struct Asker {
    answer: oneshot::Sender<Result<Bytes, ServeFault>>,
    _room: Option<OwnedSemaphorePermit>,
    /// While a backup's snapshot is taken, no step that another shard asks for is.
    _step: Option<OwnedRwLockReadGuard<()>>,
    /// Other shards leave these ids alone, also where the caller has gone.
    _new_ids: Option<Announcement>,
}

/// See the module. Cheap to clone.
#[derive(Clone)]
pub struct Proposer {
    group: ReplicationGroup<ShardMachine>,
    queue: mpsc::Sender<WaitingCommand>,
    room: Arc<Semaphore>,
    next_expiry: Arc<AtomicU64>,
    board: Arc<OutcomeBoard>,
    clock: Arc<dyn ProposalClock>,
    executor: Executor,
    lookup: Option<Arc<Lookup>>,
    disk: DiskSpace,
    node: NodeId,
    /// The node's data, where it lies on a disk of the machine's own.
    data: Option<PathBuf>,
    /// The snapshot that another member repairs its books from.
    lent: Lent,
    added_up: AddedUp,
    snapshot_leader: SnapshotLeader,
    tally: ClearingTally,
    announced: AnnouncedIds,
    alarm: Arc<Notify>,
    /// Commands that are known to fail are not proposed again.
    failures: ShardFailures,
}

impl Proposer {
    /// Opens the counter; it closes when the last clone is gone.
    pub fn start(
        group: ReplicationGroup<ShardMachine>,
        next_expiry: Arc<AtomicU64>,
        board: Arc<OutcomeBoard>,
        (node, Environment { clock, executor, indexes: data, .. }): (NodeId, Environment),
        (disk, lookup): (DiskSpace, Option<Arc<Lookup>>),
    ) -> Self {
        let (queue, waiting) = mpsc::channel(WAITING_MAX);
        tokio::spawn(gather(group.clone(), clock.clone(), waiting, (disk.clone(), node)));
        let room = Arc::new(Semaphore::new(WAITING_KIB_MAX));
        let (lent, snapshot_leader) = (Lent::default(), SnapshotLeader::default());
        let added_up = AddedUp::default();
        let proposer = Self {
            group,
            queue,
            room,
            next_expiry,
            board,
            clock,
            executor,
            lookup,
            disk,
            node,
            data,
            lent,
            added_up,
            snapshot_leader,
            tally: ClearingTally::default(),
            announced: AnnouncedIds::default(),
            alarm: Arc::default(),
            failures: ShardFailures::default(),
        };
        tokio::spawn(pulse(
            proposer.queue.downgrade(),
            proposer.group.clone(),
            proposer.next_expiry.clone(),
            proposer.clock.clone(),
            proposer.disk.clone(),
            (proposer.lent.clone(), proposer.added_up.clone()),
        ));
        proposer
    }

    /// Where this shard's archive of old history lies, and where it is to lie below another folder.
    pub(crate) fn archive_below(&self, folder: &Path) -> Option<(PathBuf, PathBuf)> {
        let group = self.group.id().0;
        let here = self.data.as_ref()?.join(folder_of(group)).join("journal").join("archive");
        Some((here, folder.join(format!("node-{}", self.node.0)).join(format!("shard-{group}"))))
    }

    /// The same, on a node that knows at which commands this shard's members fail.
    #[must_use]
    pub(crate) fn refusing(self, failures: ShardFailures) -> Self {
        Self { failures, ..self }
    }

    /// Whether both are clones of one.
    pub(crate) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.room, &other.room)
    }

    /// The group behind it.
    pub fn group(&self) -> &ReplicationGroup<ShardMachine> {
        &self.group
    }

    /// What the machine tells of transfers between shards.
    pub(crate) fn board(&self) -> &OutcomeBoard {
        &self.board
    }

    /// How many transfers between shards have begun here and not come to their end.
    pub fn crossings_open(&self) -> usize {
        self.board.open()
    }

    /// Memory that waiting commands take, in KiB.
    pub(crate) fn waiting_kib(&self) -> u64 {
        WAITING_KIB_MAX.saturating_sub(self.room.available_permits()) as u64
    }

    /// Commands that wait for an entry batch.
    pub(crate) fn waiting_commands(&self) -> u64 {
        WAITING_MAX.saturating_sub(self.queue.capacity()) as u64
    }

    /// What has lapsed by now is released before anybody looks.
    pub(crate) async fn let_time_pass(&self) -> Result<(), ServeFault> {
        if self.next_expiry.load(Ordering::Relaxed) <= self.clock.now() {
            match self.submit(PackedCommand { kind: kind::PULSE, body: Bytes::new() }).await {
                // Nothing is written on a full disk, not even that time has passed; what there is can be read.
                Ok(_) | Err(ServeFault::NoRoom(_)) => {}
                Err(fault) => return Err(fault),
            }
        }
        Ok(())
    }

    /// Whether the disk is full: then nothing is written, not even a vote.
    pub(crate) fn is_without_room(&self) -> bool {
        self.disk.is_short()
    }

    /// Puts a command into the log; answers when it is applied, with what the book answered.
    pub async fn submit(&self, command: PackedCommand) -> Result<Bytes, ServeFault> {
        self.submit_announced(command, None).await
    }

    /// The same for one that takes ids which are unique in the cluster.
    pub(crate) async fn submit_announced(
        &self,
        command: PackedCommand,
        new_ids: Option<Announcement>,
    ) -> Result<Bytes, ServeFault> {
        check(&command)?;
        if let Some(reason) = self.failures.refusal(&command) {
            return Err(ServeFault::Refused(reason));
        }
        // Nobody asks for time to pass.
        let by =
            Caller::current().filter(|_| command.kind != kind::PULSE).and_then(|caller| caller.written());
        if by.is_some() && command.body.len() > BODY_BYTES_MAX - CALLER_ROOM {
            let most = BODY_BYTES_MAX - CALLER_ROOM;
            return Err(ServeFault::Refused(format!(
                "{} bytes; the most in one command are {most}",
                command.body.len()
            )));
        }
        if self.is_without_room() {
            return Err(no_room(self.node));
        }
        let kib = u32::try_from(command.body.len() >> 10).unwrap_or(u32::MAX).saturating_add(1);
        let room = self.room.clone().try_acquire_many_owned(kib).map_err(|_| ServeFault::Busy)?;
        let is_asked_for = orders::kind::is_asked_by_another(command.kind);
        let step = if is_asked_for { Some(self.snapshot_leader.pass()?) } else { None };
        let (answer, receiver) = oneshot::channel();
        let asker = Asker { answer, _room: Some(room), _step: step, _new_ids: new_ids };
        match self.queue.try_send(WaitingCommand { command, by, asker }) {
            Ok(()) => {
                let answer = receiver.await;
                let answer =
                    answer.map_err(|_| ServeFault::Unavailable("the shard has stopped".to_owned()))??;
                // Who is on the way to another shard is found there in a moment, and grants come in a moment.
                if &answer[..] == ELSEWHERE {
                    return Err(ServeFault::Busy);
                }
                refusal_in(&answer).map_or(Ok(answer), |reason| Err(ServeFault::Forbidden(reason)))
            }
            Err(mpsc::error::TrySendError::Full(_)) => Err(ServeFault::Busy),
            Err(mpsc::error::TrySendError::Closed(_)) => {
                Err(ServeFault::Unavailable("the shard has stopped".to_owned()))
            }
        }
    }

    /// The shard's secondary indexes, where it keeps some.
    pub(crate) fn lookup(&self) -> Option<Arc<Lookup>> {
        self.lookup.clone()
    }

    /// Who takes snapshots of it for backups.
    pub(crate) fn snapshot_leader(&self) -> &SnapshotLeader {
        &self.snapshot_leader
    }

    /// How far money between shards was added up here.
    pub(crate) fn tally(&self) -> &ClearingTally {
        &self.tally
    }

    /// The ids that this node is about to take for the shard.
    pub(crate) fn announced(&self) -> &AnnouncedIds {
        &self.announced
    }

    /// Rung when something was found damaged, for the repair.
    pub(crate) fn alarm(&self) -> &Notify {
        &self.alarm
    }

    /// What its clock shows.
    pub(crate) fn now(&self) -> u64 {
        self.clock.now()
    }

    /// Who does its work.
    pub(crate) fn executor(&self) -> &Executor {
        &self.executor
    }

    /// Keeps a snapshot at hand for the member that asks for its pieces; one at a time, and not for ever.
    pub(crate) fn lend(&self, state_snapshot: StateSnapshot) {
        *self.lent.lock().unwrap_or_else(PoisonError::into_inner) = Some((Instant::now(), state_snapshot));
    }

    /// What this member has added up of its history.
    pub(crate) fn added_up(&self) -> &AddedUp {
        &self.added_up
    }

    /// The snapshot that was lent last, if it is still asked for.
    pub(crate) fn lent(&self) -> Option<StateSnapshot> {
        let mut lent = self.lent.lock().unwrap_or_else(PoisonError::into_inner);
        let (asked_at, state_snapshot) = lent.as_mut()?;
        *asked_at = Instant::now();
        Some(state_snapshot.clone())
    }

    /// Reads the sealed journal where it may wait for the disk.
    pub(crate) async fn behind<T: Send + 'static>(
        &self,
        look: impl FnOnce() -> Result<T, fen_ledger::Fault> + Send + 'static,
    ) -> Result<T, ServeFault> {
        let looked = self.executor.aside(look).await;
        let looked = looked.map_err(|error| ServeFault::Unavailable(error.to_string()))?;
        looked.map_err(|fault| ServeFault::Refused(fault.to_string()))
    }
}

fn no_room(node: NodeId) -> ServeFault {
    let reason = format!("the disk of {node} is full: it takes no writes until there is room; reads go on");
    ServeFault::NoRoom(reason)
}

/// Fills entry batches from the queue and sends them off, a few at a time, until the queue is closed.
async fn gather(
    group: ReplicationGroup<ShardMachine>,
    clock: Arc<dyn ProposalClock>,
    mut queue: mpsc::Receiver<WaitingCommand>,
    (disk, node): (DiskSpace, NodeId),
) {
    let (under_way, small) = (Arc::new(Semaphore::new(ENTRY_BATCHES_MAX)), Arc::new(Semaphore::new(1)));
    let (mut held, mut batching_delay): (Option<WaitingCommand>, _) = (None, BatchingDelay::default());
    loop {
        let first = match held.take() {
            Some(waiting) => waiting,
            None => match queue.recv().await {
                Some(waiting) => waiting,
                None => return,
            },
        };
        // Waiting here, not after packing, lets the entry batch fill while the earlier ones are on their way.
        let Ok(place) = under_way.clone().acquire_owned().await else { return };
        if first.is_asked_by_nobody() {
            continue;
        }
        // What was let in before the disk was full: the machine would wait for room to put it away, and reads behind it.
        if disk.is_short() {
            drop(first.asker.answer.send(Err(no_room(node))));
            continue;
        }
        let mut filling = Filling::with(first);
        let alone = if filling.is_small() {
            let is_first = small.available_permits() > 0;
            let Ok(alone) = small.clone().acquire_owned().await else { return };
            let expected = batching_delay.expected(if is_first { 0 } else { 1 + queue.len() });
            held = filling.take_until(&mut queue, expected).await;
            batching_delay.sets_out(filling.clients, expected);
            Some(alone)
        } else {
            held = filling.take(&mut queue);
            None
        };
        let (body, askers) = filling.finish(clock.next_log_time());
        let entry_batch = EntryBatch { stamp: clock.now(), body };
        let group = group.clone();
        tokio::spawn(async move {
            let result = group.propose(entry_batch).await.map_err(ServeFault::from);
            // Before they are told: from then on they may come back.
            drop((place, alone));
            hand_out(result, askers);
        });
    }
}

/// An entry batch that is being filled.
struct Filling {
    packer: Packer,
    /// One for each command; nobody waits for an answer to who asks.
    askers: Vec<Option<Asker>>,
    clients: usize,
    bytes: usize,
    /// Who asked for the last command.
    by: Option<Written>,
}

impl Filling {
    fn with(first: WaitingCommand) -> Self {
        let (packer, askers) = (Packer::default(), Vec::new());
        let mut filling = Self { packer, askers, clients: 0, bytes: 0, by: None };
        filling.add(first);
        filling
    }

    fn add(&mut self, waiting: WaitingCommand) {
        if waiting.is_asked_by_nobody() {
            return;
        }
        self.is_asked_by(waiting.by);
        self.bytes += waiting.command.body.len();
        self.packer.add(&waiting.command);
        self.askers.push(Some(waiting.asker));
        self.clients += 1;
    }

    /// Names who asks for the commands from here on, if it is somebody else.
    fn is_asked_by(&mut self, by: Option<Written>) {
        if by != self.by {
            let body = by.as_ref().map(Written::encode).unwrap_or_default();
            self.packer.add(&PackedCommand { kind: orders::kind::CALLER, body });
            self.askers.push(None);
            self.by = by;
        }
    }

    /// Whether there is room for a command, for who asks for it, and for the word that the entry ends.
    fn fits(&self, waiting: &WaitingCommand) -> bool {
        let room = if self.by.is_none() && waiting.by.is_none() { 0 } else { CALLER_ROOM };
        self.packer.fits_beside(waiting.command.body.len() + room, if room == 0 { 0 } else { 2 })
    }

    /// The entry's bytes, and who waits for its answers.
    fn finish(mut self, log_time: u64) -> (Bytes, Vec<Option<Asker>>) {
        self.is_asked_by(None);
        (self.packer.finish_at(log_time), self.askers)
    }

    fn is_small(&self) -> bool {
        self.bytes < SMALL_BYTES
    }

    /// Takes what waits; gives back what has no more room.
    fn take(&mut self, queue: &mut mpsc::Receiver<WaitingCommand>) -> Option<WaitingCommand> {
        while let Ok(next) = queue.try_recv() {
            if !self.fits(&next) {
                return Some(next);
            }
            self.add(next);
        }
        None
    }

    /// The same, until as many are there as are expected, or it has grown large, or they don't come.
    async fn take_until(
        &mut self,
        queue: &mut mpsc::Receiver<WaitingCommand>,
        expected: usize,
    ) -> Option<WaitingCommand> {
        let until = Instant::now() + BATCHING_DELAY_PATIENCE;
        loop {
            let left_over = self.take(queue);
            if left_over.is_some() || self.clients >= expected || !self.is_small() {
                return left_over;
            }
            match tokio::time::timeout_at(until, queue.recv()).await {
                Ok(Some(next)) if self.fits(&next) => self.add(next),
                Ok(Some(next)) => return Some(next),
                Ok(None) | Err(_) => return None,
            }
        }
    }
}

fn hand_out(result: Result<fen_raft::MachineAnswer, ServeFault>, askers: Vec<Option<Asker>>) {
    let split = result.and_then(|answer| {
        entry_batch::split_answers(answer.0)
            .filter(|answers| answers.len() == askers.len())
            .ok_or_else(|| ServeFault::Unavailable("the shard's answer cannot be read".to_owned()))
    });
    match split {
        Ok(answers) => {
            for (answer, asker) in answers.into_iter().zip(askers) {
                // A client may have gone; what was posted stays posted.
                drop(asker.map(|asker| asker.answer.send(Ok(answer))));
            }
        }
        Err(fault) => {
            for asker in askers.into_iter().flatten() {
                drop(asker.answer.send(Err(fault.clone())));
            }
        }
    }
}

/// Lets time pass in the book where nobody else does.
async fn pulse(
    queue: mpsc::WeakSender<WaitingCommand>,
    group: ReplicationGroup<ShardMachine>,
    next_expiry: Arc<AtomicU64>,
    clock: Arc<dyn ProposalClock>,
    disk: DiskSpace,
    (lent, added_up): (Lent, AddedUp),
) {
    loop {
        let left = next_expiry.load(Ordering::Relaxed).saturating_sub(clock.now());
        tokio::time::sleep(Duration::from_nanos(left).clamp(PULSE_EVERY, PULSE_AHEAD)).await;
        lent.lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take_if(|(asked_at, _)| asked_at.elapsed() > LENT_FOR);
        added_up.forget_old();
        let Some(queue) = queue.upgrade() else { return };
        if next_expiry.load(Ordering::Relaxed) <= clock.now() && group.status().leads && !disk.is_short() {
            let command = PackedCommand { kind: kind::PULSE, body: Bytes::new() };
            let (answer, done) = oneshot::channel();
            // A full queue lets time pass by itself.
            if queue
                .try_send(WaitingCommand {
                    command,
                    by: None,
                    asker: Asker { answer, _room: None, _step: None, _new_ids: None },
                })
                .is_ok()
            {
                drop(done.await);
            }
        }
    }
}
