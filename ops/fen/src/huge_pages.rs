//! Enables huge pages for commands that use a lot of memory for a long time or allocate a lot at once. This
//! yields 10% more transfers with 10,000 accounts on one node, and large ledgers open faster.
//!
//! glibc requests huge pages only if an environment variable is set at program start. The program therefore
//! re-executes itself once, as the same process with the same arguments. If the user has set the variable,
//! even to an empty value, it is left unchanged.

use std::path::Path;

/// The checkpoint size from which a ledger counts as large: a few million accounts.
const LARGE_CHECKPOINT_BYTES_MIN: u64 = 64 << 20;

/// The allocator settings of servers and benchmarks.
pub(crate) const SERVER_GLIBC_TUNABLES: &str = "glibc.malloc.hugetlb=1";

/// The allocator settings of a command that opens a large ledger. Each heap also grows by 32 MiB at a time, because the
/// threads that read the checkpoint otherwise extend theirs for every page and block each other. That setting stops
/// glibc from raising the other two thresholds, so they start at their maximum. Servers do without it, because it
/// retains more free memory.
pub(crate) const LARGE_LEDGER_GLIBC_TUNABLES: &str = "glibc.malloc.hugetlb=1:glibc.malloc.top_pad=33554432:\
    glibc.malloc.mmap_threshold=33554432:glibc.malloc.trim_threshold=67108864";

/// Returns whether the ledger in a directory needs a lot of memory.
pub(crate) fn is_large_ledger(directory: &Path) -> bool {
    let Ok(files) = std::fs::read_dir(directory.join(fen_ledger::CHECKPOINT_DIRECTORY)) else { return false };
    files
        .flatten()
        .filter_map(|file| file.metadata().ok())
        .any(|file| file.len() >= LARGE_CHECKPOINT_BYTES_MIN)
}

/// Re-executes the program with these allocator settings. Returns only if that is unnecessary or fails.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub(crate) fn enable(tunables: &str) {
    use std::os::unix::process::CommandExt as _;
    use std::{env, process::Command};
    const GLIBC_TUNABLES_VARIABLE: &str = "GLIBC_TUNABLES";

    if env::var_os(GLIBC_TUNABLES_VARIABLE).is_some() {
        return;
    }
    let Ok(program) = env::current_exe() else { return };
    let mut arguments = env::args_os();
    let mut command = Command::new(program);
    if let Some(name) = arguments.next() {
        command.arg0(name);
    }
    // `exec` returns only on failure, in which case normal pages are used.
    let _exec_error = command.args(arguments).env(GLIBC_TUNABLES_VARIABLE, tunables).exec();
}

/// Does nothing: no equivalent is known on other platforms.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub(crate) fn enable(_tunables: &str) {}
