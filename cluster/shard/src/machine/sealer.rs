//! Seals full chunks into segments, off the state machine's thread. On a full disk the sealer waits but the
//! state machine does not, because reads queue behind its jobs. A second worker then merges the index, which
//! may take seconds and delays no payment.

use super::seal_schedule::{
    SEALER_THREAD_NAME, SealingThrottle, TYPICAL_SEAL_CPU_TIME, allowed_seal_delay, run_on_shared_thread,
};
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded, unbounded};
use fen_base::cgroup::has_cpu_quota;
use fen_base::thread_cpu::ThreadCpuStopwatch;
use fen_book::Chunk;
use fen_ledger::shard::touched_ids;
use fen_raft::{BackgroundWorker, Executor};
use fen_store::disk_space::DiskSpace;
use fen_store::journal::{Journal, JournalError};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use thiserror::Error;

/// The number of full chunks that may be queued before the state machine blocks.
const QUEUED_CHUNKS_MAX: usize = 2;
/// How often a blocked state machine checks whether the disk is full.
const DISK_FULL_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How long a stopping shard waits for a chunk, in case the disk hangs.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

/// The reason why sealing a chunk or merging the index failed.
#[derive(Debug, Error)]
enum SealError {
    #[error(transparent)]
    Journal(JournalError),
    #[error("cannot write a journal segment: the disk is full")]
    DiskFull,
}

/// The state machine's handle to the background sealer.
pub(super) struct JournalChunkSealer {
    /// Ends the delay of the chunk that is being sealed.
    end_delay_signal: Sender<()>,
    /// Discards a signal that no chunk has consumed.
    end_delay_receiver: Receiver<()>,
    /// The time at which the last chunk was full. `None` in a simulation, where sealing must not be delayed.
    last_chunk_filled_at: Option<Instant>,
    /// The number of records in the chunk that is being filled, by which sealing is paced.
    open_chunk_record_count: Arc<AtomicUsize>,
    /// Takes a chunk and the time by which its sealing may be delayed.
    sealing_worker: BackgroundWorker<(Arc<Chunk>, Duration)>,
    result_receiver: Receiver<Result<u32, SealError>>,
    /// Sealing results that were received but not yet consumed.
    unconsumed_results: VecDeque<Result<u32, SealError>>,
    /// The number of submitted chunks without a result yet.
    in_flight_chunk_count: usize,
    /// Chunks that are not submitted yet. While the disk is full, this can grow to as many as fitted into the
    /// log.
    unsubmitted_chunks: VecDeque<(Arc<Chunk>, Duration)>,
    disk_space: DiskSpace,
    /// The first journal chunk that the current checkpoint does not depend on. Index runs are merged up to it.
    first_uncheckpointed_chunk: Arc<AtomicU32>,
}

impl JournalChunkSealer {
    /// Starts the sealer. The returned receiver is notified whenever the journal has a new chunk.
    pub(super) fn start(
        executor: &Executor,
        journal: Arc<Journal>,
        first_uncheckpointed_chunk: u32,
        disk_space: DiskSpace,
    ) -> io::Result<(Self, Receiver<u32>)> {
        let first_uncheckpointed_chunk = Arc::new(AtomicU32::new(first_uncheckpointed_chunk));
        let (done, result_receiver) = unbounded();
        let space_handle = disk_space.clone();
        let mut merger =
            start_index_merger(executor, journal.clone(), first_uncheckpointed_chunk.clone(), done.clone())?;
        let (notify_sender, notify_receiver): (Sender<u32>, Receiver<u32>) = bounded(1);
        let (end_delay_signal, end_delay_receiver) = bounded(1);
        let hurry_receiver = end_delay_receiver.clone();
        let open_chunk_record_count = Arc::new(AtomicUsize::new(0));
        let next_chunk_record_count = open_chunk_record_count.clone();
        let mut last_seal_cpu_time = TYPICAL_SEAL_CPU_TIME;
        let work = move |(chunk, mut delay): (Arc<Chunk>, Duration)| {
            let number = chunk.number;
            let result = disk_space.retry_while_full(JournalError::is_full, || {
                seal_within(
                    std::mem::take(&mut delay),
                    &hurry_receiver,
                    &next_chunk_record_count,
                    &mut last_seal_cpu_time,
                    &journal,
                    &chunk,
                )
            });
            let result = match result {
                Some(result) => result.map(|()| number).map_err(SealError::Journal),
                None => Err(SealError::DiskFull),
            };
            // If the state machine is gone, the chunk stays sealed. One notification covers all earlier
            // chunks.
            drop((done.send(result), notify_sender.try_send(number)));
            merger.submit_or_drop(());
        };
        let sealing_worker = executor.spawn_background(SEALER_THREAD_NAME, QUEUED_CHUNKS_MAX, work)?;
        let (unconsumed_results, unsubmitted_chunks) = (VecDeque::new(), VecDeque::new());
        Ok((
            Self {
                end_delay_signal,
                end_delay_receiver,
                last_chunk_filled_at: executor.may_block_on_workers().then(Instant::now),
                open_chunk_record_count,
                sealing_worker,
                result_receiver,
                unconsumed_results,
                in_flight_chunk_count: 0,
                unsubmitted_chunks,
                disk_space: space_handle,
                first_uncheckpointed_chunk,
            },
            notify_receiver,
        ))
    }

    /// Records how many records the chunk that is being filled has.
    pub(super) fn set_open_chunk_record_count(&self, count: usize) {
        self.open_chunk_record_count.store(count, Ordering::Relaxed);
    }

    /// Submits a chunk for sealing. Blocks while the queue is full, unless the disk is full.
    pub(super) fn seal(&mut self, chunk: Arc<Chunk>) -> io::Result<()> {
        let fill_time =
            self.last_chunk_filled_at.as_mut().map(|at| std::mem::replace(at, Instant::now()).elapsed());
        if self.in_flight_chunk_count == 0 {
            let _meant_for_an_earlier_chunk = self.end_delay_receiver.try_recv();
        }
        self.hurry();
        // Only a chunk with none ahead of it is delayed, so one request to hurry is enough.
        let delay = fill_time.filter(|_| self.in_flight_chunk_count == 0).map(allowed_seal_delay);
        self.unsubmitted_chunks.push_back((chunk, delay.unwrap_or_default()));
        self.submit_queued_chunks()?;
        while !self.unsubmitted_chunks.is_empty() && !self.disk_space.has_waiters() {
            match self.result_receiver.recv_timeout(DISK_FULL_POLL_INTERVAL) {
                Ok(sealed) => self.record_seal_result(sealed),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    return Err(io::Error::other("the sealer thread has stopped"));
                }
            }
            self.submit_queued_chunks()?;
        }
        Ok(())
    }

    /// Seals the submitted chunks without further delay, because a checkpoint or another chunk waits for them.
    pub(super) fn hurry(&self) {
        if self.in_flight_chunk_count > 0 {
            let _already_requested = self.end_delay_signal.try_send(());
        }
    }

    /// Submits as many chunks as fit: one in progress and the rest queued.
    fn submit_queued_chunks(&mut self) -> io::Result<()> {
        while self.in_flight_chunk_count <= QUEUED_CHUNKS_MAX {
            let Some(chunk) = self.unsubmitted_chunks.pop_front() else { break };
            self.sealing_worker.send(chunk)?;
            self.in_flight_chunk_count += 1;
        }
        Ok(())
    }

    fn record_seal_result(&mut self, sealed: Result<u32, SealError>) {
        self.in_flight_chunk_count = self.in_flight_chunk_count.saturating_sub(1);
        self.unconsumed_results.push_back(sealed);
    }

    /// Returns the next chunk that has been sealed, if any.
    pub(super) fn poll_sealed_chunk(&mut self) -> io::Result<Option<u32>> {
        while let Ok(sealed) = self.result_receiver.try_recv() {
            self.record_seal_result(sealed);
        }
        self.submit_queued_chunks()?;
        self.unconsumed_results.pop_front().transpose().map_err(io::Error::other)
    }

    /// Records that the current checkpoint starts at this chunk.
    pub(super) fn set_checkpoint_chunk(&self, chunk: u32) {
        self.first_uncheckpointed_chunk.store(chunk, Ordering::Release);
    }
}

impl Drop for JournalChunkSealer {
    /// Waits for the submitted chunks, so that no segment is written after the shard's files are reopened or removed.
    fn drop(&mut self) {
        self.hurry();
        for _chunk in 0..self.in_flight_chunk_count {
            if self.result_receiver.recv_timeout(STOP_TIMEOUT).is_err() {
                return;
            }
        }
    }
}

/// Starts a worker that merges index runs when triggered. On a full disk the merge is retried after the next
/// chunk.
fn start_index_merger(
    executor: &Executor,
    journal: Arc<Journal>,
    checkpoint_chunk: Arc<AtomicU32>,
    done: Sender<Result<u32, SealError>>,
) -> io::Result<BackgroundWorker<()>> {
    let merge = move |()| {
        loop {
            match journal.merge_once(checkpoint_chunk.load(Ordering::Acquire)) {
                Ok(true) => {}
                Ok(false) => return,
                Err(error) if error.is_full() => return,
                Err(error) => return drop(done.send(Err(SealError::Journal(error)))),
            }
        }
    };
    executor.spawn_background("fen-merge", 1, merge)
}

/// Seals a chunk, and makes use of `delay` as `seal_schedule` describes.
fn seal_within(
    delay: Duration,
    hurry: &Receiver<()>,
    next_chunk_record_count: &AtomicUsize,
    last_seal_cpu_time: &mut Duration,
    journal: &Arc<Journal>,
    chunk: &Arc<Chunk>,
) -> Result<(), JournalError> {
    if delay.is_zero() {
        return seal(journal, chunk, &mut || {});
    }
    if has_cpu_quota() {
        let (mut throttle, stopwatch) =
            (SealingThrottle::spread_over(delay, *last_seal_cpu_time), ThreadCpuStopwatch::start());
        throttle.wait_for_start(hurry);
        seal(journal, chunk, &mut || {
            throttle.pause(stopwatch.lap(), hurry, next_chunk_record_count.load(Ordering::Relaxed));
        })?;
        // A chunk that was sealed before a restart has no steps.
        if !throttle.used_cpu_time().is_zero() {
            *last_seal_cpu_time = throttle.used_cpu_time();
        }
        return Ok(());
    }
    let (shared_journal, shared_chunk) = (journal.clone(), chunk.clone());
    run_on_shared_thread(delay, hurry, move || seal(&shared_journal, &shared_chunk, &mut || {}))
        .unwrap_or_else(|| seal(journal, chunk, &mut || {}))
}

fn seal(journal: &Journal, chunk: &Chunk, pause: &mut dyn FnMut()) -> Result<(), JournalError> {
    // After a restart the log is replayed from the checkpoint, so the chunk may be sealed already.
    if journal.sealed_chunk_count() <= chunk.number {
        let account_ids = touched_ids(chunk);
        pause();
        journal.seal_with_pauses(chunk, &account_ids, pause)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::disk::MemoryDisk;
    use std::path::Path;

    fn empty_chunk(number: u32) -> Arc<Chunk> {
        let (records, touches, slots, part_posts) = Default::default();
        Arc::new(Chunk { number, records, touches, slots, part_posts })
    }

    #[test]
    fn a_stale_request_to_hurry_does_not_end_the_delay_of_the_next_chunk() {
        let journal = Arc::new(Journal::open(Arc::new(MemoryDisk::new()), Path::new("journal")).unwrap());
        let (mut sealer, _notifications) =
            JournalChunkSealer::start(&Executor::Threads, journal, 0, DiskSpace::default()).unwrap();
        // The test replaces the worker, so it decides when a chunk is sealed, and no request is consumed.
        let (result_sender, result_receiver) = unbounded();
        sealer.sealing_worker = BackgroundWorker::Inline(Box::new(|_job| {}));
        sealer.result_receiver = result_receiver;

        sealer.seal(empty_chunk(0)).unwrap();
        sealer.hurry();
        result_sender.send(Ok(0)).unwrap();
        assert_eq!(sealer.poll_sealed_chunk().unwrap(), Some(0));
        assert!(!sealer.end_delay_receiver.is_empty(), "chunk 0 did not consume the request");

        sealer.seal(empty_chunk(1)).unwrap();
        assert!(sealer.end_delay_receiver.is_empty(), "the request for chunk 0 must not hurry chunk 1");

        sealer.seal(empty_chunk(2)).unwrap();
        assert!(!sealer.end_delay_receiver.is_empty(), "chunk 2 waits for chunk 1 and must hurry it");
    }
}
