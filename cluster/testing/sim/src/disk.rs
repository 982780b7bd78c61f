//! A node's disk for one run of the node, from start to crash or stop. The underlying memory disk outlives
//! this session.
//!
//! The simulator ends the session to model a crash, either between disk calls or during a chosen one.
//! After that, every call
//! fails without effect: tasks of the ended run may keep running briefly and must not change what the next
//! run reads.

use crate::trace::RunTrace;
use fen_store::disk::{Disk, File, MemoryDisk};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::Notify;

/// A node's disk session, from start to crash or stop.
#[derive(Clone)]
pub struct DiskSession {
    inner: Arc<DiskSessionState>,
}

struct DiskSessionState {
    disk: MemoryDisk,
    trace: RunTrace,
    has_ended: AtomicBool,
    /// Number of calls until power is lost. Negative if no power loss is scheduled.
    calls_until_power_loss: AtomicI64,
    /// Number of writes to ledger files (not the log) until a write fault is injected. Negative if none is
    /// scheduled.
    writes_until_fault: AtomicI64,
    scheduled_write_fault: Mutex<SilentWriteFault>,
    end_notifier: Notify,
    on_end_callback: Box<dyn Fn() + Send + Sync>,
}

/// A fault injected into one write that the disk reports as successful.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum SilentWriteFault {
    /// The write is lost.
    #[default]
    Lost,
    /// The write lands one block past its offset.
    Misdirected,
    /// One bit of the data is flipped.
    BitFlip,
}

fn stopped_error() -> io::Error {
    io::Error::other("the simulated node has stopped")
}

impl DiskSession {
    /// Starts a session. `on_end` is called once, within the call that ends the session.
    pub fn begin(disk: MemoryDisk, trace: RunTrace, on_end: impl Fn() + Send + Sync + 'static) -> Self {
        let inner = DiskSessionState {
            disk,
            trace,
            has_ended: AtomicBool::new(false),
            calls_until_power_loss: AtomicI64::new(-1),
            writes_until_fault: AtomicI64::new(-1),
            scheduled_write_fault: Mutex::default(),
            end_notifier: Notify::new(),
            on_end_callback: Box::new(on_end),
        };
        Self { inner: Arc::new(inner) }
    }

    /// Ends the session.
    pub fn end(&self) {
        if !self.inner.has_ended.swap(true, Ordering::SeqCst) {
            (self.inner.on_end_callback)();
            self.inner.end_notifier.notify_waiters();
        }
    }

    /// Returns whether the session has ended.
    pub fn has_ended(&self) -> bool {
        self.inner.has_ended.load(Ordering::SeqCst)
    }

    /// Waits for the session to end.
    pub async fn wait_until_ended(&self) {
        let ended = self.inner.end_notifier.notified();
        if !self.has_ended() {
            ended.await;
        }
    }

    /// Schedules a power loss in the middle of a call, after `calls` more calls.
    pub fn lose_power_after(&self, calls: u64) {
        self.inner.calls_until_power_loss.store(i64::try_from(calls).unwrap_or(i64::MAX), Ordering::SeqCst);
    }

    /// Schedules a silent fault in one of the next writes to ledger files.
    pub fn inject_silent_write_fault(&self, writes: u64, kind: SilentWriteFault) {
        *self.inner.scheduled_write_fault.lock().unwrap_or_else(PoisonError::into_inner) = kind;
        self.inner.writes_until_fault.store(i64::try_from(writes).unwrap_or(i64::MAX), Ordering::SeqCst);
    }

    /// Performs a call. Fails if the session has ended or ends during the call.
    fn run_disk_operation<T>(&self, operation: impl FnOnce(&MemoryDisk) -> io::Result<T>) -> io::Result<T> {
        let inner = &*self.inner;
        if self.has_ended() {
            return Err(stopped_error());
        }
        if inner.calls_until_power_loss.load(Ordering::SeqCst) >= 0
            && inner.calls_until_power_loss.fetch_sub(1, Ordering::SeqCst) == 0
        {
            // The device receives the call. The RNG decides how much of it survives the crash.
            drop(operation(&inner.disk));
            inner.trace.record_coverage("power failed during a disk call");
            self.end();
            return Err(stopped_error());
        }
        operation(&inner.disk)
    }

    fn wrap_file(&self, path: &Path, file: Arc<dyn File>) -> Arc<dyn File> {
        Arc::new(DiskSessionFile { session: self.clone(), path: path.to_owned(), file })
    }

    /// Returns the fault to inject into the current write to a ledger file, if any.
    fn next_silent_write_fault(&self, path: &Path) -> Option<SilentWriteFault> {
        let inner = &*self.inner;
        if path.starts_with("log") || inner.writes_until_fault.load(Ordering::SeqCst) < 0 {
            return None;
        }
        (inner.writes_until_fault.fetch_sub(1, Ordering::SeqCst) == 0).then(|| {
            let kind = *inner.scheduled_write_fault.lock().unwrap_or_else(PoisonError::into_inner);
            inner.trace.record_coverage(match kind {
                SilentWriteFault::Lost => "ledger write lost",
                SilentWriteFault::Misdirected => "ledger write misdirected",
                SilentWriteFault::BitFlip => "ledger write corrupted",
            });
            kind
        })
    }
}

impl Disk for DiskSession {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.run_disk_operation(|disk| disk.open(path)).map(|file| self.wrap_file(path, file))
    }
    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.run_disk_operation(|disk| disk.create(path)).map(|file| self.wrap_file(path, file))
    }
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.run_disk_operation(|disk| disk.create_dir(path))
    }
    fn list(&self, directory: &Path) -> io::Result<Vec<String>> {
        self.run_disk_operation(|disk| disk.list(directory))
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        if to.ends_with("CURRENT") {
            self.inner.trace.record_coverage("snapshot from a peer installed");
        }
        self.run_disk_operation(|disk| disk.rename(from, to))
    }
    fn remove(&self, path: &Path) -> io::Result<()> {
        self.run_disk_operation(|disk| disk.remove(path))
    }
    fn sync_dir(&self, directory: &Path) -> io::Result<()> {
        self.run_disk_operation(|disk| disk.sync_dir(directory))
    }
}

struct DiskSessionFile {
    session: DiskSession,
    path: PathBuf,
    file: Arc<dyn File>,
}

const BLOCK_BYTES: u64 = 4_096;

impl File for DiskSessionFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.session.run_disk_operation(|_| self.file.read_at(buffer, offset))
    }
    fn write_at(&self, buffer: &[u8], offset: u64) -> io::Result<()> {
        self.session.inner.trace.mix_into_hash(offset << 32 | u64::from(crc32c::crc32c(buffer)));
        self.session.run_disk_operation(|_| match self.session.next_silent_write_fault(&self.path) {
            None => self.file.write_at(buffer, offset),
            // The file still grows to its full length.
            Some(SilentWriteFault::Lost) => self.file.allocate(offset + buffer.len() as u64),
            Some(SilentWriteFault::Misdirected) => self.file.write_at(buffer, offset + BLOCK_BYTES),
            Some(SilentWriteFault::BitFlip) => {
                let mut corrupted = buffer.to_vec();
                if let Some(byte) = corrupted.get_mut(buffer.len() / 2) {
                    *byte ^= 1;
                }
                self.file.write_at(&corrupted, offset)
            }
        })
    }
    fn sync(&self) -> io::Result<()> {
        self.session.run_disk_operation(|_| self.file.sync())
    }
    fn size(&self) -> io::Result<u64> {
        self.session.run_disk_operation(|_| self.file.size())
    }
    fn allocate(&self, size: u64) -> io::Result<()> {
        self.session.run_disk_operation(|_| self.file.allocate(size))
    }
}

/// Returns the paths in a real directory, in order.
pub(crate) fn sorted_entries(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(directory)?;
    let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

/// Returns an in-memory disk with the contents of a real directory.
pub(crate) fn load_directory(source: &Path) -> io::Result<MemoryDisk> {
    let disk = MemoryDisk::new();
    copy_to_disk(source, &disk, Path::new(""))?;
    Ok(disk)
}

fn copy_to_disk(source: &Path, disk: &MemoryDisk, target: &Path) -> io::Result<()> {
    for path in sorted_entries(source)? {
        let copy = target.join(path.file_name().unwrap_or_default());
        if path.is_dir() {
            disk.create_dir(&copy)?;
            copy_to_disk(&path, disk, &copy)?;
        } else {
            let file = disk.create(&copy)?;
            file.write_at(&std::fs::read(&path)?, 0)?;
            file.sync()?;
        }
    }
    disk.sync_dir(target)
}
