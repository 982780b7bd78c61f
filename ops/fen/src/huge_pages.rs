//! Enables huge pages for commands that use a lot of memory for a long time or allocate a lot at once. This
//! yields 10% more transfers with 10,000 accounts on one node, and large ledgers open faster.
//!
//! glibc requests huge pages only if an environment variable is set at program start. The program therefore
//! re-executes itself once, as the same process with the same arguments. If the user has set the variable,
//! even to an empty value, it is left unchanged.

use std::path::Path;

/// The checkpoint size from which a ledger counts as large: a few million accounts.
const LARGE_CHECKPOINT_BYTES_MIN: u64 = 64 << 20;

/// Returns whether the ledger in a directory needs a lot of memory.
pub(crate) fn is_large_ledger(directory: &Path) -> bool {
    let Ok(files) = std::fs::read_dir(directory.join(fen_ledger::CHECKPOINT_FOLDER)) else { return false };
    files
        .flatten()
        .filter_map(|file| file.metadata().ok())
        .any(|file| file.len() >= LARGE_CHECKPOINT_BYTES_MIN)
}

/// Re-executes the program with huge pages enabled. Returns only if that is unnecessary or fails.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub(crate) fn enable() {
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
    let _exec_error = command.args(arguments).env(GLIBC_TUNABLES_VARIABLE, "glibc.malloc.hugetlb=1").exec();
}

/// Does nothing: no equivalent is known on other platforms.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub(crate) fn enable() {}
