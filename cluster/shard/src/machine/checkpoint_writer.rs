//! Writes a shard's checkpoints in the background. The state machine only copies changed pages between its
//! jobs.
//!
//! **Invariants.** Each page is handed over once, so only one checkpoint runs at a time, and a failed one stops the
//! state machine. If blocking is not allowed (a simulation has one thread), all pages are collected first and then
//! written at once. A finished checkpoint allows inactive records to be retired, that is, evicted from memory. It
//! is reported as durable only after that, so that the next checkpoint lists them.

use crate::customer_records::{self, CustomerRecords};
use crate::error::ledger_io_error;
use crate::id_records::{self, ForwardingPageChanges};
use crate::setting_requests::SETTING_RESULTS_TABLE_ID;
use crossbeam_channel::{Receiver, Sender, TryRecvError, TrySendError, bounded, unbounded};
use fen_book::snapshot::TablePage;
use fen_ledger::checkpoint::{self, CheckpointWork};
use fen_ledger::shard::Shard;
use fen_raft::{BackgroundWorker, Executor, SnapshotMetadata};
use fen_store::checkpoint::{Generation, PageId, PageStore};
use fen_store::disk_space::DiskSpace;
use fen_store::journal::Journal;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

/// The number of pages copied from the book per step, 2 MiB in total.
const PAGES_PER_STEP: usize = 32;
/// The number of steps that may be queued for the disk.
const QUEUED_CHECKPOINT_STEPS_MAX: usize = 4;

/// The state machine's handle to the background checkpoint writer.
pub(super) struct CheckpointWriter {
    writer: BackgroundWorker<CheckpointJob>,
    may_block: bool,
    in_progress: Option<CheckpointInProgress>,
}

/// Everything in a checkpoint except the book's pages, which are handed over in steps.
pub(super) struct CheckpointContents {
    pub(super) header: Vec<u8>,
    pub(super) journal_chunk_number: u32,
    pub(super) extra_pages: Vec<(PageId, Vec<u8>)>,
    pub(super) forwarding_record_pages: ForwardingPageChanges,
    /// The frozen customer records. The writer encodes them, because they can be large.
    pub(super) customer_records: CustomerRecords,
}

/// A checkpoint job for the writer.
struct CheckpointJob {
    contents: CheckpointContents,
    work_receiver: Receiver<CheckpointWork>,
    result_sender: Sender<io::Result<Arc<Generation>>>,
}

struct CheckpointInProgress {
    snapshot_metadata: SnapshotMetadata,
    journal_chunk_number: u32,
    /// The page channel, until the writer has all pages.
    page_sender: Option<Sender<CheckpointWork>>,
    /// The work item that did not fit into the channel.
    unsent_work_item: Option<CheckpointWork>,
    /// The job, held back until all pages are collected if blocking is not allowed.
    deferred_job: Option<Box<CheckpointJob>>,
    result_receiver: Receiver<io::Result<Arc<Generation>>>,
    /// The finished checkpoint, kept here while the inactive records that it stores are evicted from memory.
    finished_generation: Option<Arc<Generation>>,
}

/// A checkpoint that is complete and durable.
pub(super) struct DurableCheckpoint {
    pub(super) snapshot_metadata: SnapshotMetadata,
    pub(super) journal_chunk_number: u32,
    pub(super) generation: Arc<Generation>,
}

/// The progress of a checkpoint.
pub(super) enum CheckpointWriteProgress {
    Durable(DurableCheckpoint),
    /// More pages remain to be handed over.
    MorePagesToSend,
    /// The writer is busy.
    WriterBusy,
}

/// Returns a function that checks whether a checkpoint has a page with the given bytes. It reads no page.
fn has_page_in(checkpoint: Arc<Generation>) -> impl Fn(PageId, &[u8]) -> bool {
    move |id: PageId, page: &[u8]| {
        checkpoint.location(id).is_some_and(|location| fen_proof::sha256(&[page]).starts_with(&location.hash))
    }
}

/// Removes the pages of a table that are already stored, and returns their numbers.
fn remove_stored_pages(
    pages: &mut Vec<(PageId, Vec<u8>)>,
    table: u16,
    is_stored: impl Fn(PageId, &[u8]) -> bool,
) -> BTreeSet<u32> {
    let stored = pages.extract_if(.., |(id, page)| id.table == table && is_stored(*id, page.as_slice()));
    stored.map(|(id, _page)| id.page).collect()
}

impl CheckpointWriter {
    /// Starts the writer. `sealed` is notified when the journal has a new chunk.
    pub(super) fn start(
        executor: &Executor,
        mut store: PageStore,
        journal: Arc<Journal>,
        sealed: Receiver<u32>,
        disk_space: DiskSpace,
    ) -> io::Result<Self> {
        // The resident records in the last checkpoint that this writer wrote. Its first checkpoint encodes all of them.
        let mut previous = CustomerRecords::default();
        let work = move |CheckpointJob { mut contents, work_receiver, result_sender }| {
            let unchanged_settings = remove_stored_pages(
                &mut contents.extra_pages,
                SETTING_RESULTS_TABLE_ID,
                has_page_in(store.current()),
            );
            let mut customers =
                contents.customer_records.page_changes_since(&previous, has_page_in(store.current()));
            previous = contents.customer_records.without_paged_texts();
            match contents.customer_records.changed_text_pages() {
                Ok(pages) => contents.extra_pages.extend(pages),
                Err(error) => {
                    drop(result_sender.send(Err(error)));
                    return;
                }
            }
            contents.extra_pages.append(&mut contents.forwarding_record_pages.pages_to_write);
            contents.extra_pages.append(&mut customers.pages_to_write);
            let is_unchanged = |id: PageId| match id.table {
                id_records::FORWARDING_RECORDS_TABLE_ID => {
                    contents.forwarding_record_pages.unchanged_pages.contains(&id.page)
                }
                customer_records::CUSTOMER_RECORDS_TABLE_ID => customers.keeps_page(id.page),
                customer_records::PAYMENT_TEXTS_TABLE_ID => {
                    contents.customer_records.keeps_text_page(id.page)
                }
                SETTING_RESULTS_TABLE_ID => unchanged_settings.contains(&id.page),
                _rewritten => false,
            };
            let request = checkpoint::Checkpoint {
                header: &contents.header,
                chunk: contents.journal_chunk_number,
                beside: &contents.extra_pages,
                is_unchanged: &is_unchanged,
            };
            let written =
                checkpoint::write(&mut store, &request, &work_receiver, &journal, &sealed, &disk_space);
            let result = match written {
                Ok(true) => Ok(store.current()),
                Ok(false) => Err(io::Error::other(
                    "the checkpoint was aborted: the state machine is stopping or the disk is full",
                )),
                Err(error) => Err(io::Error::other(error)),
            };
            // If the state machine is gone, the checkpoint is still valid.
            drop(result_sender.send(result));
        };
        let writer = executor.spawn_background("fen-checkpoint", 1, work)?;
        Ok(Self { writer, may_block: executor.may_block_on_workers(), in_progress: None })
    }

    /// Starts a checkpoint of a frozen shard, given its first pages.
    pub(super) fn begin_checkpoint(
        &mut self,
        contents: CheckpointContents,
        first_pages: Vec<TablePage>,
        snapshot_metadata: SnapshotMetadata,
    ) -> io::Result<()> {
        let (page_sender, work_receiver) =
            if self.may_block { bounded(QUEUED_CHECKPOINT_STEPS_MAX) } else { unbounded() };
        let (result_sender, result_receiver) = bounded(1);
        let journal_chunk_number = contents.journal_chunk_number;
        let job = CheckpointJob { contents, work_receiver, result_sender };
        let deferred_job = if self.may_block {
            self.writer.send(job)?;
            None
        } else {
            Some(Box::new(job))
        };
        self.in_progress = Some(CheckpointInProgress {
            snapshot_metadata,
            journal_chunk_number,
            page_sender: Some(page_sender),
            unsent_work_item: Some(CheckpointWork::Pages(first_pages)),
            deferred_job,
            result_receiver,
            finished_generation: None,
        });
        Ok(())
    }

    /// Hands over more pages, or reports that the checkpoint is durable.
    pub(super) fn advance_checkpoint(&mut self, shard: &mut Shard) -> io::Result<CheckpointWriteProgress> {
        let Some(in_progress) = &mut self.in_progress else {
            return Err(io::Error::other("no checkpoint is in progress"));
        };
        if let Some(pages) = &in_progress.page_sender {
            let next = if let Some(next) = in_progress.unsent_work_item.take() {
                next
            } else {
                let taken = shard.catch_storage_failure(|shard| shard.take_frozen(PAGES_PER_STEP));
                taken.map_err(ledger_io_error)?.map_or(CheckpointWork::End, CheckpointWork::Pages)
            };
            let is_last = matches!(next, CheckpointWork::End);
            match pages.try_send(next) {
                Ok(()) if is_last => in_progress.page_sender = None,
                Ok(()) => return Ok(CheckpointWriteProgress::MorePagesToSend),
                Err(TrySendError::Full(next)) => {
                    in_progress.unsent_work_item = Some(next);
                    return Ok(CheckpointWriteProgress::WriterBusy);
                }
                // The writer has failed; its error is received below.
                Err(TrySendError::Disconnected(_)) => in_progress.page_sender = None,
            }
        }
        if let Some(job) = in_progress.deferred_job.take() {
            self.writer.send(*job)?;
        }
        let generation = match in_progress.finished_generation.take() {
            Some(generation) => generation,
            None => match in_progress.result_receiver.try_recv() {
                Ok(generation) => {
                    generation.inspect(|generation| shard.attach_checkpoint(generation.clone()))?
                }
                Err(TryRecvError::Empty) => return Ok(CheckpointWriteProgress::WriterBusy),
                Err(TryRecvError::Disconnected) => {
                    return Err(io::Error::other("the checkpoint writer thread has stopped"));
                }
            },
        };
        if shard.run_retirement_step().map_err(ledger_io_error)? {
            in_progress.finished_generation = Some(generation);
            return Ok(CheckpointWriteProgress::MorePagesToSend);
        }
        let durable = DurableCheckpoint {
            snapshot_metadata: in_progress.snapshot_metadata.clone(),
            journal_chunk_number: in_progress.journal_chunk_number,
            generation,
        };
        self.in_progress = None;
        Ok(CheckpointWriteProgress::Durable(durable))
    }
}
