//! Read access to one checkpoint.

use super::manifest::Manifest;
use super::page_location::{DecodedPage, PageLocation};
use super::{CheckpointError, PAGE_BYTES, PAGES_FILE_NAME, PageId, SLOT_BYTES};
use crate::disk::{BlockAlignedBuffer, File};
use crossbeam_channel::bounded;
use fen_book::pages::{LoadedPage, PageSourceError};
use std::sync::Arc;
use std::{iter, thread};

/// The maximum number of contiguous pages read at once.
const PAGES_PER_READ_MAX: usize = 32;

/// The minimum number of pages for which read-ahead pays off (64 MiB).
const READ_AHEAD_PAGES_MIN: usize = 1024;

const READ_AHEAD_THREADS: usize = 3;

/// The number of runs that each thread reads ahead (4 MiB).
const READ_AHEAD_RUNS: usize = 2;

/// The same for runs of column-packed pages, if the visitor keeps them in that form, so that they cost no extra memory.
const READ_AHEAD_PACKED_RUNS: usize = 256;

/// A run of contiguous pages.
type PageRun<'g> = Vec<(PageId, &'g PageLocation)>;

/// A callback that receives each page. Returning an error stops the read.
pub type PageVisitor<'v> = dyn FnMut(PageId, &[u8]) -> Result<(), PageSourceError> + 'v;

/// Like [`PageVisitor`], for a callback that accepts column-packed pages.
pub type LoadedPageVisitor<'v> = dyn FnMut(PageId, LoadedPage<'_>) -> Result<(), PageSourceError> + 'v;

/// A finished checkpoint. Its pages do not change as long as it is held.
pub struct Generation {
    manifest: Manifest,
    page_file: Arc<dyn File>,
}

impl Generation {
    pub(super) fn empty(page_file: Arc<dyn File>) -> Self {
        Self { manifest: Manifest::default(), page_file }
    }

    pub(super) fn new(manifest: Manifest, page_file: Arc<dyn File>) -> Self {
        Self { manifest, page_file }
    }

    /// Checks that every slot is within the file.
    pub(super) fn open(manifest: Manifest, page_file: Arc<dyn File>) -> Result<Self, CheckpointError> {
        let size = page_file.size().map_err(CheckpointError::map_disk_error(PAGES_FILE_NAME, "reading"))?;
        for (id, location) in &manifest.pages {
            if location.offset() + (location.slot_count() * SLOT_BYTES) as u64 > size {
                return Err(corrupt_page_error(*id, location));
            }
        }
        Ok(Self { manifest, page_file })
    }

    /// Returns the generation number, which starts at 1.
    pub fn number(&self) -> u64 {
        self.manifest.generation
    }

    /// Returns the header that the writer stored with the checkpoint.
    pub fn header(&self) -> &[u8] {
        &self.manifest.caller_header
    }

    /// Returns all pages in id order.
    pub fn pages(&self) -> impl ExactSizeIterator<Item = (PageId, &PageLocation)> {
        self.manifest.pages.iter().map(|(id, location)| (*id, location))
    }

    /// Returns the location of a page, or `None` if the page does not exist.
    pub fn location(&self, id: PageId) -> Option<&PageLocation> {
        self.manifest.pages.get(&id)
    }

    /// Returns the manifest, from which the next checkpoint starts.
    pub(super) fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    pub(super) fn pages_file(&self) -> &Arc<dyn File> {
        &self.page_file
    }

    /// Reads one page. Returns false if the page does not exist.
    ///
    /// # Errors
    /// Returns [`CheckpointError::CorruptPage`] or a disk error.
    ///
    /// # Panics
    /// Panics if `page` is not [`PAGE_BYTES`] bytes long.
    pub fn read(&self, id: PageId, page: &mut [u8]) -> Result<bool, CheckpointError> {
        assert!(page.len() == PAGE_BYTES, "a page must be {PAGE_BYTES} bytes");
        let Some(location) = self.manifest.pages.get(&id) else { return Ok(false) };
        let mut stored = vec![0; location.stored_bytes];
        let read_result = self.page_file.read_at(&mut stored, location.offset());
        read_result.map_err(CheckpointError::map_disk_error(PAGES_FILE_NAME, "reading"))?;
        let decoded = location.verify_and_decode(&stored, page);
        if let DecodedPage::Columns(columns) = decoded.ok_or_else(|| corrupt_page_error(id, location))? {
            columns.unpack_into(page);
        }
        Ok(true)
    }

    /// Verifies and visits every page in id order. The page buffers are aligned to 4,096 bytes.
    ///
    /// # Errors
    /// Returns an error for the first page that is corrupt or that `visit` rejects.
    pub fn load(&self, visit: &mut PageVisitor<'_>) -> Result<(), CheckpointError> {
        self.load_where(&|_| true, visit)
    }

    /// Like [`Self::load`], for the pages that `is_wanted` selects. The others are not read.
    ///
    /// # Errors
    /// Returns the same errors as [`Self::load`].
    pub fn load_where(
        &self,
        is_wanted: &dyn Fn(PageId) -> bool,
        visit: &mut PageVisitor<'_>,
    ) -> Result<(), CheckpointError> {
        let mut unpacked = BlockAlignedBuffer::zeroed(PAGE_BYTES);
        self.load_pages(is_wanted, READ_AHEAD_RUNS, &mut |id, page| match page {
            LoadedPage::Plain(bytes) => visit(id, bytes),
            LoadedPage::Columns(columns) => {
                columns.unpack_into(unpacked.as_mut_slice());
                visit(id, unpacked.as_slice())
            }
        })
    }

    /// Like [`Self::load_where`], for a visitor that keeps column-packed pages in memory.
    ///
    /// # Errors
    /// Returns the same errors as [`Self::load`].
    pub fn load_packed_where(
        &self,
        is_wanted: &dyn Fn(PageId) -> bool,
        visit: &mut LoadedPageVisitor<'_>,
    ) -> Result<(), CheckpointError> {
        self.load_pages(is_wanted, READ_AHEAD_PACKED_RUNS, visit)
    }

    fn load_pages(
        &self,
        is_wanted: &dyn Fn(PageId) -> bool,
        runs_ahead: usize,
        visit: &mut LoadedPageVisitor<'_>,
    ) -> Result<(), CheckpointError> {
        let wanted: PageRun<'_> = self.pages().filter(|(id, _)| is_wanted(*id)).collect();
        if wanted.len() >= READ_AHEAD_PAGES_MIN {
            return self.load_ahead(wanted, runs_ahead, visit);
        }
        let buffer_bytes = wanted.len().min(PAGES_PER_READ_MAX) * PAGE_BYTES;
        let (mut stored, mut pages) =
            (BlockAlignedBuffer::zeroed(buffer_bytes), BlockAlignedBuffer::zeroed(buffer_bytes));
        for run in group_into_runs(wanted) {
            let decoded = self.read_run(&run, &mut stored, &mut pages)?;
            visit_run(&run, decoded, pages.as_slice(), visit)?;
        }
        Ok(())
    }

    /// Like [`Self::load`], but other threads read ahead while pages are visited. They take the runs in turn, so that
    /// one decompresses while another waits for the disk.
    fn load_ahead(
        &self,
        wanted: PageRun<'_>,
        runs_ahead: usize,
        visit: &mut LoadedPageVisitor<'_>,
    ) -> Result<(), CheckpointError> {
        let runs: Vec<PageRun<'_>> = group_into_runs(wanted).collect();
        thread::scope(|scope| {
            let mut readers = Vec::new();
            for first in 0..READ_AHEAD_THREADS {
                let (filled_tx, filled_rx) = bounded(runs_ahead);
                let (empty_tx, empty_rx) = bounded(READ_AHEAD_RUNS);
                for _ in 0..READ_AHEAD_RUNS {
                    let _sent = empty_tx.send(BlockAlignedBuffer::zeroed(PAGES_PER_READ_MAX * PAGE_BYTES));
                }
                let mut own_runs = runs.iter().skip(first).step_by(READ_AHEAD_THREADS);
                let read_all = move || {
                    let mut stored = BlockAlignedBuffer::zeroed(PAGES_PER_READ_MAX * PAGE_BYTES);
                    let mut unused = None;
                    own_runs.try_for_each(|run| {
                        let mut pages = unused.take().or_else(|| empty_rx.recv().ok())?;
                        let result = self.read_run(run, &mut stored, &mut pages);
                        let is_used =
                            result.iter().flatten().any(|page| matches!(page, DecodedPage::InBuffer));
                        unused = Some(pages);
                        filled_tx.send(result.map(|decoded| (decoded, unused.take_if(|_| is_used)))).ok()
                    })
                };
                let spawned =
                    thread::Builder::new().name("fen-read-ahead".to_owned()).spawn_scoped(scope, read_all);
                spawned.map_err(CheckpointError::map_disk_error(
                    PAGES_FILE_NAME,
                    "starting a read-ahead thread for",
                ))?;
                readers.push((filled_rx, empty_tx));
            }
            for (run, (filled_rx, empty_tx)) in runs.iter().zip(readers.iter().cycle()) {
                let (decoded, pages) =
                    filled_rx.recv().expect("a read-ahead thread sends each of its runs")?;
                visit_run(run, decoded, pages.as_ref().map_or(&[], BlockAlignedBuffer::as_slice), visit)?;
                let _returned = pages.map(|pages| empty_tx.send(pages));
            }
            Ok(())
        })
    }

    /// Reads a run of contiguous pages in their stored form and decodes them.
    fn read_run(
        &self,
        run: &PageRun<'_>,
        stored: &mut BlockAlignedBuffer,
        pages: &mut BlockAlignedBuffer,
    ) -> Result<Vec<DecodedPage>, CheckpointError> {
        let slots: usize = run.iter().map(|(_, location)| location.slot_count()).sum();
        let offset = run.first().map_or(0, |(_, first)| first.offset());
        let stored = &mut stored.as_mut_slice()[..slots * SLOT_BYTES];
        let read_result = self.page_file.read_once_at(stored, offset);
        read_result.map_err(CheckpointError::map_disk_error(PAGES_FILE_NAME, "reading"))?;
        let (mut rest, mut decoded) = (&*stored, Vec::with_capacity(run.len()));
        for ((id, location), page) in run.iter().zip(pages.as_mut_slice().as_chunks_mut::<PAGE_BYTES>().0) {
            let page = location.verify_and_decode(&rest[..location.stored_bytes], page);
            decoded.push(page.ok_or_else(|| corrupt_page_error(*id, location))?);
            rest = &rest[location.slot_count() * SLOT_BYTES..];
        }
        Ok(decoded)
    }
}

/// Groups pages into contiguous runs, keeping their order.
fn group_into_runs(pages: PageRun<'_>) -> impl Iterator<Item = PageRun<'_>> {
    let mut rest = pages.into_iter().peekable();
    iter::from_fn(move || {
        let mut run = vec![rest.next()?];
        while run.len() < PAGES_PER_READ_MAX
            && let Some((_, next)) = rest.peek()
            && run.last().is_some_and(|(_, last)| last.end_slot() == Some(next.first_slot))
        {
            run.extend(rest.next());
        }
        Some(run)
    })
}

fn visit_run(
    run: &PageRun<'_>,
    decoded: Vec<DecodedPage>,
    pages: &[u8],
    visit: &mut LoadedPageVisitor<'_>,
) -> Result<(), CheckpointError> {
    for (index, ((id, _), decoded)) in run.iter().zip(decoded).enumerate() {
        let loaded = match decoded {
            DecodedPage::InBuffer => LoadedPage::Plain(&pages[index * PAGE_BYTES..][..PAGE_BYTES]),
            DecodedPage::Columns(columns) => LoadedPage::Columns(columns),
        };
        let PageId { table, page } = *id;
        visit(*id, loaded).map_err(|error| CheckpointError::PageRejected {
            table,
            page,
            reason: error.to_string(),
        })?;
    }
    Ok(())
}

fn corrupt_page_error(id: PageId, location: &PageLocation) -> CheckpointError {
    let PageId { table, page } = id;
    CheckpointError::CorruptPage { table, page, file: PAGES_FILE_NAME.to_owned(), offset: location.offset() }
}
