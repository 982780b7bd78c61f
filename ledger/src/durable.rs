//! A ledger in a directory: recovery, and the threads that run it.
//!
//! ```text
//! callers -> log thread (stamps, one sync for all that wait) -> apply thread (owns the book) -> callers
//!                 ^ frees segments                                |  full chunks -> seal thread -> journal
//!                 +------------- checkpoint thread <--- pages ----+
//! ```

use crate::apply::{Apply, Progress, Read};
use crate::body::Body;
use crate::checkpoint::Checkpoints;
use crate::clock::Clock;
use crate::fault::{Answer, Fault};
use crate::log::{Log, Submission};
use crate::lookup::Feeder;
use crate::note::Note;
use crate::passed_over::{PassedOver, PassedOverList};
use crate::recovery::{Recovered, Recovery, UnreadableEntry, checkpoint_header, recover};
use crate::seal::Sealer;
use crate::shard::Shard;
use crate::stop::{Stop, guarded, spawn};
use crate::tidy::Tidier;
use crossbeam_channel::{Sender, TrySendError, bounded, unbounded};
use fen_book::{Reply, Stamp};
use fen_lookup::Lookup;
use fen_store::disk::Disk;
use fen_store::disk_space::DiskSpace;
use fen_store::journal::Journal;
use fen_store::wal::LogIndex;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

/// How long opening waits for the secondary indexes that are there.
const INDEX_PATIENCE: Duration = Duration::from_secs(1);

/// How a durable ledger runs.
#[derive(Clone, Debug)]
pub struct Options {
    /// Commands that may wait for the log thread; more callers block.
    pub queue_commands_max: usize,
    /// A checkpoint begins when so many bytes were logged since the last one, a day-end counted by its work; a restart after a crash replays at most
    /// twice as much, one after the ledger was dropped an eighth.
    pub checkpoint_bytes: u64,
    /// Whether transfers by reference and accounts by customer are indexed; without, they are looked for.
    pub secondary_indexes: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { queue_commands_max: 64, checkpoint_bytes: 256 << 20, secondary_indexes: true }
    }
}

/// The running ledger.
pub(crate) struct Durable {
    submissions: Option<Sender<Submission>>,
    reads: Sender<Read>,
    threads: Vec<JoinHandle<()>>,
    next_expiry: Arc<AtomicU64>,
    clock: Arc<dyn Clock>,
    journal: Arc<Journal>,
    lookup: Option<Arc<Lookup>>,
    identity: u64,
    recovery: Recovery,
    /// Of all threads that write beside the book, but for the seal thread.
    room: DiskSpace,
    /// Of the seal thread.
    sealing: DiskSpace,
    /// Entries of the log that could not be read when it was opened.
    unreadable: Vec<UnreadableEntry>,
    /// Commands that failed an assertion.
    passed_over: PassedOverList,
    stop: Stop,
    /// Commands that were handed over.
    commands: AtomicU64,
}

impl Durable {
    pub(crate) fn open(
        disk: &Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
        options: &Options,
        lookup: Option<Lookup>,
    ) -> Answer<Self> {
        let Recovered { shard, store, wal, recovery, replayed_bytes, unreadable, recoverer } = recover(disk)?;
        let (identity, passed_over) = (recoverer.identity, recoverer.passed_over.clone());
        let (submissions, submitted) = bounded::<Submission>(options.queue_commands_max);
        let (reads, read_queue) = unbounded::<Read>();
        let (notes, note_queue) = unbounded::<Note>();
        let (durable, durable_queue) = bounded(2);
        let (to_seal, seal_queue) = bounded(1);
        let (to_checkpoint, checkpoint_queue) = bounded(8);
        let (sealed, sealed_queue) = bounded(1);
        let release = Arc::new(AtomicU64::new(0));
        let (room, sealing, stop) = (DiskSpace::default(), DiskSpace::default(), Stop::default());
        let header = checkpoint_header(&store);
        let settled = Arc::new(AtomicU32::new(header.book.chunk));
        // Known before the first reader comes, and not only once the apply thread runs.
        let next_expiry = shard.book().next_expiry().unwrap_or(Stamp::MAX);
        let next_expiry = Arc::new(AtomicU64::new(next_expiry.get()));
        let journal = Arc::clone(shard.journal());
        let log = Log {
            clock: Arc::clone(&clock),
            last_index: LogIndex::new(shard.applied().get()),
            last_stamp: shard.book().clock(),
            behaviour: shard.book().behaviour(),
            asks: Some(shard.book().asks()).filter(|name| !name.is_empty()).map(Arc::from),
            room: sealing.clone(),
            release: Arc::clone(&release),
            durable,
            wal,
            passed_over: passed_over.clone(),
        };
        let (untidy, untidy_queue) = bounded(1);
        let tidier = Tidier {
            journal: Arc::clone(&journal),
            spares: log.wal.spares(),
            notes: notes.clone(),
            settled: Arc::clone(&settled),
        };
        let (indexable, indexable_queue) = bounded(1);
        let sealer = Sealer {
            journal: Arc::clone(&journal),
            notes: notes.clone(),
            sealed,
            untidy,
            indexable,
            room: sealing.clone(),
        };
        let checkpoints = Checkpoints {
            replay_from: header.replay_from,
            store,
            journal: Arc::clone(&journal),
            sealed: sealed_queue,
            notes,
            release,
            room: room.clone(),
            settled,
        };
        let apply = Apply {
            shard,
            reads: read_queue,
            notes: note_queue,
            to_seal,
            room: sealing.clone(),
            to_checkpoint,
            next_expiry: Arc::clone(&next_expiry),
            checkpoint_bytes: options.checkpoint_bytes,
            progress: Progress::after(replayed_bytes, log.wal.segment()),
            recoverer,
        };
        let mut threads = vec![
            spawn("fen-log", &stop, move || log.run(&submitted))?,
            spawn("fen-apply", &stop, move || apply.run(&durable_queue))?,
            spawn("fen-seal", &stop, move || sealer.run(&seal_queue))?,
            spawn("fen-tidy", &stop, move || tidier.run(&untidy_queue))?,
            spawn("fen-checkpoint", &stop, move || checkpoints.run(&checkpoint_queue))?,
        ];
        let lookup = lookup.map(Arc::new);
        if let Some(lookup) = &lookup {
            let feeder = Feeder {
                journal: Arc::clone(&journal),
                lookup: Arc::clone(lookup),
                reads: reads.clone(),
                room: room.clone(),
                stop: stop.clone(),
            };
            let (opened, ready) = bounded(1);
            threads.push(spawn("fen-lookup", &stop, move || feeder.run(&indexable_queue, &opened))?);
            // Who asks at once should not have to look at everything; a slow or broken index hinders nobody.
            let _ready_or_later = ready.recv_timeout(INDEX_PATIENCE);
        }
        let submissions = Some(submissions);
        Ok(Self {
            submissions,
            reads,
            threads,
            next_expiry,
            clock,
            journal,
            lookup,
            identity,
            recovery,
            room,
            sealing,
            unreadable,
            passed_over,
            stop,
            commands: AtomicU64::new(0),
        })
    }

    pub(crate) fn commands(&self) -> u64 {
        self.commands.load(Ordering::Relaxed)
    }

    pub(crate) fn lookup(&self) -> Option<&Lookup> {
        self.lookup.as_deref()
    }

    pub(crate) fn recovery(&self) -> Recovery {
        self.recovery
    }

    pub(crate) fn unreadable(&self) -> &[UnreadableEntry] {
        &self.unreadable
    }

    pub(crate) fn passed_over(&self) -> Vec<PassedOver> {
        self.passed_over.all()
    }

    /// Says why it stopped, once it has.
    pub(crate) fn stop(&self) -> &Stop {
        &self.stop
    }

    pub(crate) fn identity(&self) -> u64 {
        self.identity
    }

    pub(crate) fn journal(&self) -> &Arc<Journal> {
        &self.journal
    }

    pub(crate) fn clock(&self) -> Stamp {
        self.clock.now()
    }

    /// As [`Durable::submit`], where the queue has room; else the command comes back.
    pub(crate) fn try_submit(
        &self,
        body: Body,
        actor: Option<Arc<str>>,
    ) -> Answer<Result<oneshot::Receiver<Answer<Reply>>, Body>> {
        let (reply, answer) = oneshot::channel();
        let submissions =
            self.submissions.as_ref().expect("submissions are open until the ledger is dropped");
        match submissions.try_send(Submission { body, actor, reply }) {
            Ok(()) => {
                self.commands.fetch_add(1, Ordering::Relaxed);
                Ok(Ok(answer))
            }
            Err(TrySendError::Full(submission)) => Ok(Err(submission.body)),
            Err(TrySendError::Disconnected(_)) => Err(self.stop.fault()),
        }
    }

    /// Hands a command to the log; the answer comes when it is durable and applied.
    pub(crate) fn submit(
        &self,
        body: Body,
        actor: Option<Arc<str>>,
    ) -> Answer<oneshot::Receiver<Answer<Reply>>> {
        let (reply, answer) = oneshot::channel();
        let submissions =
            self.submissions.as_ref().expect("submissions are open until the ledger is dropped");
        submissions.send(Submission { body, actor, reply }).map_err(|_| self.stop.fault())?;
        self.commands.fetch_add(1, Ordering::Relaxed);
        Ok(answer)
    }

    /// Reads the shard between two commits, all that was answered before included. Money whose reservation has
    /// lapsed by the clock is released first.
    pub(crate) fn read<T: Send + 'static>(
        &self,
        look: impl FnOnce(&Shard) -> T + Send + 'static,
    ) -> Answer<T> {
        if self.next_expiry.load(Ordering::Acquire) <= self.clock.now().get() {
            match self.submit(Body::Pulse, None)?.recv().map_err(|_| self.stop.fault())? {
                // Reservations lapse when there is room again; questions are answered meanwhile.
                Ok(_) | Err(Fault::DiskFull(_)) => {}
                Err(fault) => return Err(fault),
            }
        }
        let (reply, answer) = bounded(1);
        let read: Read = Box::new(move |shard| {
            let _gone = reply.send(guarded(|| look(shard)));
        });
        self.reads.send(read).map_err(|_| self.stop.fault())?;
        answer.recv().map_err(|_| self.stop.fault())?
    }
}

impl Drop for Durable {
    /// Waits until what was submitted is durable, applied and answered, and until a checkpoint holds it where it is much.
    fn drop(&mut self) {
        self.submissions = None;
        self.room.close();
        self.sealing.close();
        for thread in self.threads.drain(..) {
            let _panicked = thread.join();
        }
    }
}
