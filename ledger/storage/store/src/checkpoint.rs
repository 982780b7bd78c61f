//! Checkpoints: the book's tables stored as pages on disk. A checkpoint is replaced atomically, and only
//! changed pages are written.
//!
//! A directory holds one file of page slots (`pages`) and small manifests that map each page to its slots. A
//! new checkpoint (a [`CheckpointDraft`]) writes the changed pages to slots that no retained generation uses, makes
//! them durable, and then swaps in a manifest that references both old and new slots. A slot is never
//! overwritten while a manifest that references it, or a reader of that manifest, exists.
//!
//! **Invariants**
//! - Opening returns the last checkpoint whose [`CheckpointDraft::finish`] returned, or a later one, and never a
//!   mixture.
//! - Two generations are retained with all their pages. A caller that truncates the log only up to the older
//!   one can repair a corrupt page of the newer one from this disk alone, by opening the older one and
//!   replaying the log.
//! - Every page is verified against its checksum whenever it is read, and so is every manifest.
//! - A [`Generation`] remains readable as long as it is held, however many checkpoints follow.
//!
//! Limits: pages of [`PAGE_BYTES`], a header of [`HEADER_BYTES_MAX`], 2^32 slots of [`SLOT_BYTES`].
//!
//! Deliberately out of scope: the meaning of the pages (the caller owns the header and the tables; only their record
//! sizes are known here, for packing by column), returning
//! space in the slot file to the file system, and threads (the owner writes a draft concurrently with the
//! book).
//!
//! Tested in `checkpoint/tests` against a model, with a failure or crash at every disk call, with bit flips,
//! and with arbitrary bytes as a manifest.

mod draft;
mod error;
mod generation;
mod manifest;
mod marker;
mod page_location;
#[cfg(test)]
mod tests;

pub use draft::CheckpointDraft;
pub use error::CheckpointError;
pub use generation::{Generation, LoadedPageVisitor, PageVisitor};
pub use marker::CorruptionMarker;
pub use page_location::PageLocation;

use crate::disk::{BLOCK_BYTES, Disk, File};
use manifest::{Manifest, manifest_file_name, parse_generation_number};
use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

/// The size of every page.
pub const PAGE_BYTES: usize = 65_536;

/// The size of a slot. A compressed page occupies as many slots as it needs.
pub const SLOT_BYTES: usize = BLOCK_BYTES;

/// The maximum size of a checkpoint's header.
pub const HEADER_BYTES_MAX: usize = 65_536;

/// The file that holds the page slots.
const PAGES_FILE_NAME: &str = "pages";

/// The temporary name of a manifest while it is being written.
const TEMP_MANIFEST_NAME: &str = "MANIFEST.new";

/// Identifies a page by its table and its number within that table.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct PageId {
    /// The table number, as assigned by the book.
    pub table: u16,
    /// The page number within the table.
    pub page: u32,
}

/// The checkpoints of one book.
pub struct PageStore {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    current_generation: Arc<Generation>,
    previous_generation: Option<Arc<Generation>>,
    /// Generations that may still have readers.
    generations_in_use: Mutex<Vec<Weak<Generation>>>,
    /// The highest generation that has ever had a manifest in this directory.
    highest_generation: u64,
    fatal_error: Option<String>,
}

impl PageStore {
    /// Opens the newest checkpoint in `directory`. If there is none, the store is empty and at generation
    /// zero.
    ///
    /// # Errors
    /// See [`CheckpointError`]. If the newest manifest is corrupt, [`Self::open_generation`] may be able to
    /// open the previous one.
    pub fn open(disk: Arc<dyn Disk>, directory: &Path) -> Result<Self, CheckpointError> {
        let numbers = Self::prepare_directory(&disk, directory)?;
        let newest = numbers.last().copied();
        Self::open_at_generation(disk, directory, &numbers, newest)
    }

    /// Opens an older checkpoint instead of the newest. The next checkpoint is numbered after both.
    ///
    /// # Errors
    /// Returns the same errors as [`Self::open`], or [`CheckpointError::Missing`] if the generation does not
    /// exist.
    pub fn open_generation(
        disk: Arc<dyn Disk>,
        directory: &Path,
        number: u64,
    ) -> Result<Self, CheckpointError> {
        let numbers = Self::prepare_directory(&disk, directory)?;
        if !numbers.contains(&number) {
            return Err(CheckpointError::Missing { file: manifest_file_name(number) });
        }
        Self::open_at_generation(disk, directory, &numbers, Some(number))
    }

    /// Lists the generations that have a manifest, oldest first, without opening any.
    ///
    /// # Errors
    /// Returns [`CheckpointError::Disk`] if the directory cannot be listed.
    pub fn list_generations(disk: &dyn Disk, directory: &Path) -> Result<Vec<u64>, CheckpointError> {
        let location = directory.display().to_string();
        let names = disk.list(directory).map_err(CheckpointError::map_disk_error(&location, "listing"))?;
        Ok(names.iter().filter_map(|name| parse_generation_number(name)).collect())
    }

    fn prepare_directory(disk: &Arc<dyn Disk>, directory: &Path) -> Result<Vec<u64>, CheckpointError> {
        let location = directory.display().to_string();
        disk.create_dir(directory).map_err(CheckpointError::map_disk_error(&location, "creating"))?;
        let parent = directory.parent().unwrap_or(Path::new(""));
        disk.sync_dir(parent).map_err(CheckpointError::map_disk_error(&location, "creating"))?;
        disk.sync_dir(directory).map_err(CheckpointError::map_disk_error(&location, "syncing"))?;
        Self::list_generations(disk.as_ref(), directory)
    }

    fn open_at_generation(
        disk: Arc<dyn Disk>,
        directory: &Path,
        numbers: &[u64],
        number: Option<u64>,
    ) -> Result<Self, CheckpointError> {
        let pages = Self::open_pages(disk.as_ref(), directory, number.is_some())?;
        let load = |number: u64| -> Result<Arc<Generation>, CheckpointError> {
            let manifest = Manifest::read(disk.as_ref(), directory, number)?;
            Ok(Arc::new(Generation::open(manifest, Arc::clone(&pages))?))
        };
        let current_generation = match number {
            Some(number) => load(number)?,
            None => Arc::new(Generation::empty(Arc::clone(&pages))),
        };
        // A corrupt older generation is useless, but is no reason to reject the intact newer one.
        let older = numbers.iter().copied().rfind(|older| *older < current_generation.number());
        let previous_generation = older.and_then(|older| load(older).ok());
        let highest_generation = numbers.last().copied().unwrap_or(0);
        let (directory, generations_in_use) = (directory.to_owned(), Mutex::default());
        Ok(Self {
            disk,
            directory,
            current_generation,
            previous_generation,
            generations_in_use,
            highest_generation,
            fatal_error: None,
        })
    }

    fn open_pages(
        disk: &dyn Disk,
        directory: &Path,
        must_exist: bool,
    ) -> Result<Arc<dyn File>, CheckpointError> {
        let path = directory.join(PAGES_FILE_NAME);
        let opened = match disk.open(&path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound && must_exist => {
                return Err(CheckpointError::Missing { file: PAGES_FILE_NAME.to_owned() });
            }
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => disk.create(&path),
            opened => opened,
        };
        opened.map_err(CheckpointError::map_disk_error(PAGES_FILE_NAME, "opening"))
    }

    /// Returns the checkpoint that was last opened or written. Any thread can read it for as long as it holds
    /// it.
    pub fn current(&mut self) -> Arc<Generation> {
        self.pin_current_generation()
    }

    /// Like [`Self::current`], through a shared reference.
    pub fn pin_current_generation(&self) -> Arc<Generation> {
        let mut readers = self.generations_in_use.lock();
        readers.retain(|reader| reader.strong_count() > 0);
        readers.push(Arc::downgrade(&self.current_generation));
        Arc::clone(&self.current_generation)
    }

    /// Returns the marker that asks the next start to verify every page.
    pub fn corruption_marker(&self) -> CorruptionMarker {
        CorruptionMarker::new(Arc::clone(&self.disk), &self.directory)
    }

    /// Returns the number of the current checkpoint, or zero if there is none yet.
    pub fn generation_number(&self) -> u64 {
        self.current_generation.number()
    }

    /// Returns the number of the previous checkpoint, if it is retained.
    pub fn previous_generation(&self) -> Option<u64> {
        self.previous_generation.as_ref().map(|previous| previous.number())
    }

    /// Returns the header of the current checkpoint, which is empty if there is none yet.
    pub fn header(&self) -> &[u8] {
        self.current_generation.header()
    }

    /// Visits every page of the current checkpoint, like [`Generation::load`].
    ///
    /// # Errors
    /// Returns the same errors as [`Generation::load`].
    pub fn load(&self, visit: &mut PageVisitor<'_>) -> Result<(), CheckpointError> {
        self.current_generation.load(visit)
    }

    /// Starts the next checkpoint. It contains all pages of the current one until they are replaced or
    /// removed.
    ///
    /// # Errors
    /// Returns [`CheckpointError::Poisoned`] after a failed write or sync.
    pub fn begin_draft(&mut self) -> Result<CheckpointDraft<'_>, CheckpointError> {
        if let Some(cause) = &self.fatal_error {
            return Err(CheckpointError::Poisoned { cause: cause.clone() });
        }
        CheckpointDraft::begin(self)
    }

    /// Writes the next checkpoint in one call, replacing the given pages and keeping all others.
    ///
    /// # Errors
    /// Returns the same errors as [`CheckpointDraft::put_page`] and [`CheckpointDraft::finish`].
    pub fn write_checkpoint<'p>(
        &mut self,
        pages: impl IntoIterator<Item = (PageId, &'p [u8])>,
        header: &[u8],
    ) -> Result<u64, CheckpointError> {
        let mut draft = self.begin_draft()?;
        for (id, page) in pages {
            draft.put_page(id, page)?;
        }
        draft.finish(header)
    }

    /// Returns the slots that must not be overwritten: those of both retained generations and of any
    /// generation that still has a reader.
    fn slots_in_use(&self) -> Vec<bool> {
        let mut used = Vec::new();
        let readers = self.generations_in_use.lock().clone();
        let readers: Vec<_> = readers.iter().filter_map(Weak::upgrade).collect();
        for generation in readers.iter().chain(&self.previous_generation).chain([&self.current_generation]) {
            for (_, location) in generation.pages() {
                let slot = usize::try_from(location.first_slot).unwrap_or(usize::MAX);
                let end = slot + location.slot_count();
                if used.len() < end {
                    used.resize(end, false);
                }
                used[slot..end].fill(true);
            }
        }
        used
    }

    /// Poisons the store after an error, so that nothing more is written. A full disk does not poison it.
    fn poison_on_error<T>(&mut self, result: Result<T, CheckpointError>) -> Result<T, CheckpointError> {
        match &result {
            Ok(_) | Err(CheckpointError::DiskFull { .. } | CheckpointError::HeaderTooLarge { .. }) => {}
            Err(error) => self.fatal_error = Some(error.to_string()),
        }
        result
    }
}
