//! The data directory of a run: either one that the caller specifies, or a temporary one that is removed
//! afterwards.
//!
//! In-memory file systems are rejected, because they would measure the ledger without its disk. A temporary
//! directory is also removed if the run is interrupted.

use crate::error::{LoadError, LoadResult};
use crate::machine::is_on_in_memory_file_system;
use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::sync::Once;
use tempfile::TempDir;
use tokio::signal::unix::{SignalKind, signal};

/// The temporary directories of this process.
static TEMP_DIRS: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());
/// Maximum number of removal attempts. Child processes may still create files while a directory is being
/// removed.
const REMOVE_ATTEMPTS_MAX: usize = 100;
/// The exit status that a shell reports for a program terminated by Ctrl-C.
const INTERRUPTED_EXIT_CODE: i32 = 130;

/// The data directory of one run.
#[derive(Debug)]
pub struct RunDir {
    path: PathBuf,
    /// Removes the directory when the run ends.
    temp_dir_guard: Option<TempDir>,
}

impl RunDir {
    /// Opens the directory `named`, which must be new or empty. Without one, creates a temporary directory
    /// under `$TMPDIR`, or in the current directory if `$TMPDIR` is in memory.
    ///
    /// # Errors
    /// Returns an error if the directory is not empty, cannot be created, or is in memory.
    pub fn open(named: Option<&Path>) -> LoadResult<Self> {
        install_signal_handler();
        match named {
            Some(path) => Self::create_at(path),
            None => Self::create_temporary(),
        }
    }

    fn create_at(path: &Path) -> LoadResult<Self> {
        let dir_error = |message: String| LoadError::DataDir { path: path.to_owned(), message };
        std::fs::create_dir_all(path).map_err(|error| dir_error(format!("cannot be created: {error}")))?;
        let mut entries =
            std::fs::read_dir(path).map_err(|error| dir_error(format!("cannot be read: {error}")))?;
        if entries.next().is_some() {
            return Err(dir_error(
                "is not empty; a run needs its own ledger, so specify a new directory".to_owned(),
            ));
        }
        if is_on_in_memory_file_system(path) {
            return Err(dir_error(
                "is on an in-memory file system; specify a directory on a disk".to_owned(),
            ));
        }
        Ok(Self { path: path.to_owned(), temp_dir_guard: None })
    }

    fn create_temporary() -> LoadResult<Self> {
        let candidates = [std::env::var_os("TMPDIR").map(PathBuf::from), Some(PathBuf::from("."))];
        let chosen =
            candidates.into_iter().flatten().find(|path| path.is_dir() && !is_on_in_memory_file_system(path));
        let Some(parent) = chosen else {
            let message = "is on an in-memory file system, and so is $TMPDIR; specify a directory on a disk with --data".to_owned();
            return Err(LoadError::DataDir { path: PathBuf::from("."), message });
        };
        let temp_dir = tempfile::Builder::new().prefix("fen-bench-").tempdir_in(&parent);
        let temp_dir = temp_dir.map_err(|error| LoadError::DataDir {
            path: parent,
            message: format!("is not writable: {error}; specify a directory with --data"),
        })?;
        TEMP_DIRS.lock().push(temp_dir.path().to_owned());
        Ok(Self { path: temp_dir.path().to_owned(), temp_dir_guard: Some(temp_dir) })
    }

    /// Returns the directory's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Preserves the directory after the run, so that the outcome can be investigated.
    pub fn keep_after_run(&mut self) {
        if let Some(temporary) = &mut self.temp_dir_guard {
            temporary.disable_cleanup(true);
            TEMP_DIRS.lock().retain(|path| *path != self.path);
        }
    }
}

/// Installs a handler that removes the temporary directories, and the nodes and cgroups of a scale-out run,
/// and exits on Ctrl-C or SIGTERM.
fn install_signal_handler() {
    static SIGNAL_HANDLER_INSTALLED: Once = Once::new();
    SIGNAL_HANDLER_INSTALLED.call_once(|| {
        // If the thread cannot be spawned, a signal terminates the process as usual and the directories
        // remain.
        let _listener = std::thread::Builder::new().name("interrupted".to_owned()).spawn(|| {
            if wait_for_termination_signal().is_err() {
                return;
            }
            // The lock is held until the exit, so that the run cannot create anything more.
            let mut resources = crate::teardown::TEARDOWN_REGISTRY.lock();
            resources.kill_processes_and_remove_cgroups();
            for path in TEMP_DIRS.lock().iter() {
                let try_remove = |_: &usize| std::fs::remove_dir_all(path).is_ok() || !path.exists();
                let _removal = (0..REMOVE_ATTEMPTS_MAX).find(try_remove);
            }
            std::process::exit(INTERRUPTED_EXIT_CODE);
        });
    });
}

fn wait_for_termination_signal() -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    runtime.block_on(async {
        let mut terminated = signal(SignalKind::terminate())?;
        let mut interrupted = signal(SignalKind::interrupt())?;
        tokio::select! {
            _signal = terminated.recv() => {}
            _signal = interrupted.recv() => {}
        }
        Ok(())
    })
}
