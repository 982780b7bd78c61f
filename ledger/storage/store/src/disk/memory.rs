//! A deterministic in-memory disk that can fail in every way that a real one can.
//!
//! It tracks written and durable data separately, in 512-byte sectors, the unit that a device writes
//! atomically. [`MemoryDisk::simulate_power_loss`] uses a seed to choose what survives of the changes since the last sync:
//! any subset of the sectors, and any prefix of the creations, renames and removals. [`MemoryDisk::inject_fault`]
//! makes a call fail, tear or halt the machine. [`MemoryDisk::flip_bit`] simulates bit rot.
//!
//! **Invariants.** There is no clock, no thread and no randomness beyond the given seeds. After a failed
//! sync, the unwritten sectors stay volatile until they are written again. As in Linux, a second sync does
//! not persist them.
//!
//! Not modelled, by design: latency (which the simulator adds), and crashes that lose a directory rather than
//! entries in it.

mod content;

use super::{Disk, File};
use content::{MemoryFileContent, SeededRng};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The kinds of call into which a fault can be injected.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum DiskCallKind {
    /// Reading from a file.
    Read,
    /// Writing to a file (a durable write is a write and a sync).
    Write,
    /// Syncing a file or a directory.
    Sync,
    /// Creating, renaming or removing a file.
    CreateRenameOrRemove,
    /// Reserving space.
    Allocate,
}

/// The effect of an injected fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum InjectedFaultEffect {
    /// The call fails with no effect. Later calls succeed.
    Fail,
    /// A write stores a seeded subset of its sectors and then fails. Any other call fails with no effect.
    TornWrite(u64),
    /// The machine halts: this call and all later ones fail until [`MemoryDisk::simulate_power_loss`]. A write or rename
    /// has already reached the device, so the crash determines how much of it survives.
    Halt,
}

/// A fault to inject.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct InjectedFault {
    /// The kind of call to count, or `None` for all calls.
    pub call_kind: Option<DiskCallKind>,
    /// The number of such calls that succeed first.
    pub calls_before_fault: u64,
    /// The effect, which is applied once.
    pub effect: InjectedFaultEffect,
}

/// An in-memory disk. Clones share the same state.
#[derive(Clone, Default)]
pub struct MemoryDisk {
    state: Arc<Mutex<MemoryDiskState>>,
}

#[derive(Default)]
struct MemoryDiskState {
    directories: BTreeSet<PathBuf>,
    files_by_path: ContentIndexByPath,
    durable_files_by_path: ContentIndexByPath,
    /// The directory changes that are not yet durable, in order.
    unsynced_name_changes: Vec<FileNameChange>,
    /// The file contents, by number. Unlinked files remain readable through open handles.
    contents: Vec<MemoryFileContent>,
    pending_faults: Vec<InjectedFault>,
    capacity: Option<u64>,
    call_count: u64,
    is_halted: bool,
    /// The number of crashes so far. A crash invalidates all open handles.
    crash_count: u64,
}

type ContentIndexByPath = BTreeMap<PathBuf, usize>;

enum FileNameChange {
    Create(PathBuf, usize),
    Rename(PathBuf, PathBuf),
    Remove(PathBuf),
}

impl FileNameChange {
    fn apply(&self, names: &mut ContentIndexByPath) {
        match self {
            Self::Create(path, content) => {
                names.insert(path.clone(), *content);
            }
            Self::Rename(from, to) => {
                if let Some(content) = names.remove(from) {
                    names.insert(to.clone(), content);
                }
            }
            Self::Remove(path) => {
                names.remove(path);
            }
        }
    }

    fn parent_directory(&self) -> Option<&Path> {
        match self {
            Self::Create(path, _) | Self::Remove(path) | Self::Rename(_, path) => path.parent(),
        }
    }
}

/// The outcome chosen for a counted call.
enum CallOutcome {
    Proceed,
    TornWrite(u64),
    /// Perform the call, then report a failure.
    Halt,
}

fn injected_error() -> io::Error {
    io::Error::other("injected input/output error")
}

fn halted_error() -> io::Error {
    io::Error::other("the machine has stopped")
}

impl MemoryDiskState {
    /// Counts a call and returns its outcome.
    fn register_call(&mut self, call: DiskCallKind) -> io::Result<CallOutcome> {
        if self.is_halted {
            return Err(halted_error());
        }
        self.call_count += 1;
        let mut due = None;
        for (index, injection) in self.pending_faults.iter_mut().enumerate() {
            if injection.call_kind.is_some_and(|kind| kind != call) {
                continue;
            }
            match injection.calls_before_fault.checked_sub(1) {
                Some(rest) => injection.calls_before_fault = rest,
                None => due = due.or(Some(index)),
            }
        }
        match due.map(|index| self.pending_faults.remove(index).effect) {
            None => Ok(CallOutcome::Proceed),
            Some(InjectedFaultEffect::TornWrite(seed)) if call == DiskCallKind::Write => {
                Ok(CallOutcome::TornWrite(seed))
            }
            Some(InjectedFaultEffect::TornWrite(_) | InjectedFaultEffect::Fail) => Err(injected_error()),
            Some(InjectedFaultEffect::Halt) => {
                self.is_halted = true;
                Ok(CallOutcome::Halt)
            }
        }
    }

    fn apply_name_change(&mut self, change: FileNameChange) -> io::Result<()> {
        let outcome = self.register_call(DiskCallKind::CreateRenameOrRemove)?;
        change.apply(&mut self.files_by_path);
        self.unsynced_name_changes.push(change);
        finish(&outcome)
    }

    fn linked_files(&self) -> BTreeSet<usize> {
        self.files_by_path.values().chain(self.durable_files_by_path.values()).copied().collect()
    }

    fn used_bytes(&self) -> u64 {
        self.linked_files().into_iter().map(|content| self.contents[content].size()).sum()
    }

    fn check_capacity(&self, content: usize, size: u64) -> io::Result<()> {
        let Some(capacity) = self.capacity else { return Ok(()) };
        let linked = self.linked_files();
        let mut used: u64 =
            linked.iter().filter(|&&other| other != content).map(|&other| self.contents[other].size()).sum();
        used += size.max(self.contents[content].size());
        if used <= capacity { Ok(()) } else { Err(io::ErrorKind::StorageFull.into()) }
    }

    fn check_directory(&self, path: &Path) -> io::Result<()> {
        let directory = path.parent().unwrap_or(Path::new(""));
        if directory == Path::new("") || self.directories.contains(directory) {
            Ok(())
        } else {
            Err(io::ErrorKind::NotFound.into())
        }
    }
}

fn finish(outcome: &CallOutcome) -> io::Result<()> {
    match outcome {
        CallOutcome::Proceed => Ok(()),
        CallOutcome::TornWrite(_) => Err(injected_error()),
        CallOutcome::Halt => Err(halted_error()),
    }
}

impl MemoryDisk {
    /// Creates an empty disk with unlimited capacity.
    pub fn new() -> Self {
        Self::default()
    }

    /// Simulates a power loss and restart. The seed determines which non-durable data survives. Open handles
    /// become invalid, and pending faults are cleared.
    pub fn simulate_power_loss(&self, seed: u64) {
        let state = &mut *self.state.lock();
        let mut rng = SeededRng::new(seed);
        let surviving = rng.next_below(state.unsynced_name_changes.len() as u64 + 1);
        for change in
            state.unsynced_name_changes.drain(..).take(usize::try_from(surviving).unwrap_or(usize::MAX))
        {
            change.apply(&mut state.durable_files_by_path);
        }
        state.files_by_path = state.durable_files_by_path.clone();
        for content in &mut state.contents {
            content.simulate_power_loss(&mut rng);
        }
        state.pending_faults.clear();
        state.is_halted = false;
        state.crash_count += 1;
    }

    /// Simulates killing the process but not the machine. All written data survives, and open handles become
    /// invalid.
    pub fn simulate_process_kill(&self) {
        let state = &mut *self.state.lock();
        state.pending_faults.clear();
        state.is_halted = false;
        state.crash_count += 1;
    }

    /// Returns an independent disk with the same contents, like a machine image.
    #[must_use]
    pub fn durable_copy(&self) -> Self {
        let state = self.state.lock();
        let image = MemoryDiskState {
            directories: state.directories.clone(),
            files_by_path: state.files_by_path.clone(),
            durable_files_by_path: state.files_by_path.clone(),
            contents: state.contents.iter().map(MemoryFileContent::durable_copy).collect(),
            ..MemoryDiskState::default()
        };
        Self { state: Arc::new(Mutex::new(image)) }
    }

    /// Schedules a fault.
    pub fn inject_fault(&self, injection: InjectedFault) {
        self.state.lock().pending_faults.push(injection);
    }

    /// Clears all pending faults.
    pub fn clear_faults(&self) {
        self.state.lock().pending_faults.clear();
    }

    /// Returns the number of calls so far, excluding opens and listings.
    pub fn call_count(&self) -> u64 {
        self.state.lock().call_count
    }

    /// Limits the total size of all files. `None` removes the limit.
    pub fn set_capacity(&self, bytes: Option<u64>) {
        self.state.lock().capacity = bytes;
    }

    /// Returns the total size of all files, as counted against the limit.
    pub fn used_bytes(&self) -> u64 {
        self.state.lock().used_bytes()
    }

    /// Durably inverts bit `bit` (0 to 7) of the byte at `offset`. Returns `false` if there is no such byte.
    pub fn flip_bit(&self, path: &Path, offset: u64, bit: u8) -> bool {
        let state = &mut *self.state.lock();
        match state.files_by_path.get(path) {
            Some(&content) => state.contents[content].flip_bit(offset, bit),
            None => false,
        }
    }
}

impl Disk for MemoryDisk {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let state = self.state.lock();
        if state.is_halted {
            return Err(halted_error());
        }
        let content_index = *state.files_by_path.get(path).ok_or(io::ErrorKind::NotFound)?;
        Ok(Arc::new(MemoryFile { disk: self.clone(), content_index, crash_count_at_open: state.crash_count }))
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let state = &mut *self.state.lock();
        state.check_directory(path)?;
        if state.files_by_path.contains_key(path) || state.directories.contains(path) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        let content_index = state.contents.len();
        state.contents.push(MemoryFileContent::default());
        state.apply_name_change(FileNameChange::Create(path.to_owned(), content_index))?;
        Ok(Arc::new(MemoryFile { disk: self.clone(), content_index, crash_count_at_open: state.crash_count }))
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        let state = &mut *self.state.lock();
        if state.is_halted {
            return Err(halted_error());
        }
        for directory in path.ancestors().filter(|ancestor| *ancestor != Path::new("")) {
            if state.files_by_path.contains_key(directory) {
                return Err(io::ErrorKind::AlreadyExists.into());
            }
            state.directories.insert(directory.to_owned());
        }
        Ok(())
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<String>> {
        let state = self.state.lock();
        if state.is_halted {
            return Err(halted_error());
        }
        state.check_directory(&directory.join("any"))?;
        let paths = state.files_by_path.keys().chain(&state.directories);
        let mut names: Vec<String> = paths
            .filter(|path| path.parent() == Some(directory))
            .filter_map(|path| Some(path.file_name()?.to_str()?.to_owned()))
            .collect();
        names.sort_unstable();
        Ok(names)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let state = &mut *self.state.lock();
        state.check_directory(to)?;
        if !state.files_by_path.contains_key(from) {
            return Err(io::ErrorKind::NotFound.into());
        }
        state.apply_name_change(FileNameChange::Rename(from.to_owned(), to.to_owned()))
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let state = &mut *self.state.lock();
        if !state.files_by_path.contains_key(path) {
            return Err(io::ErrorKind::NotFound.into());
        }
        state.apply_name_change(FileNameChange::Remove(path.to_owned()))
    }

    fn sync_dir(&self, directory: &Path) -> io::Result<()> {
        let state = &mut *self.state.lock();
        finish(&state.register_call(DiskCallKind::Sync)?)?;
        let (synced, rest): (Vec<_>, Vec<_>) = state
            .unsynced_name_changes
            .drain(..)
            .partition(|change| change.parent_directory() == Some(directory));
        for change in synced {
            change.apply(&mut state.durable_files_by_path);
        }
        state.unsynced_name_changes = rest;
        Ok(())
    }
}

struct MemoryFile {
    disk: MemoryDisk,
    content_index: usize,
    crash_count_at_open: u64,
}

impl MemoryFile {
    fn state(&self) -> io::Result<MutexGuard<'_, MemoryDiskState>> {
        let state = self.disk.state.lock();
        if state.crash_count == self.crash_count_at_open && !state.is_halted {
            Ok(state)
        } else {
            Err(halted_error())
        }
    }
}

impl File for MemoryFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let state = &mut *self.state()?;
        finish(&state.register_call(DiskCallKind::Read)?)?;
        state.contents[self.content_index].read(buffer, offset)
    }

    fn write_at(&self, buffer: &[u8], offset: u64) -> io::Result<()> {
        let state = &mut *self.state()?;
        let outcome = state.register_call(DiskCallKind::Write)?;
        let end = offset.checked_add(buffer.len() as u64).ok_or(io::ErrorKind::FileTooLarge)?;
        state.check_capacity(self.content_index, end)?;
        let content = &mut state.contents[self.content_index];
        match outcome {
            CallOutcome::TornWrite(seed) => content.write_torn(buffer, offset, &mut SeededRng::new(seed))?,
            CallOutcome::Proceed | CallOutcome::Halt => content.write(buffer, offset)?,
        }
        finish(&outcome)
    }

    fn sync(&self) -> io::Result<()> {
        let state = &mut *self.state()?;
        match state.register_call(DiskCallKind::Sync) {
            Ok(CallOutcome::Proceed) => {
                state.contents[self.content_index].sync();
                Ok(())
            }
            Ok(outcome) => finish(&outcome),
            Err(error) => {
                state.contents[self.content_index].fail_sync();
                Err(error)
            }
        }
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.state()?.contents[self.content_index].size())
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        let state = &mut *self.state()?;
        let outcome = state.register_call(DiskCallKind::Allocate)?;
        state.check_capacity(self.content_index, size)?;
        state.contents[self.content_index].extend(size)?;
        finish(&outcome)
    }
}

#[cfg(test)]
mod tests;
