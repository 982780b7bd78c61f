//! Memory in huge pages, for programs that move much of it for long, or take much of it at once: a tenth more transfers with 10,000 accounts on one
//! node, and large books that open sooner.
//!
//! The C library asks the system for them where a variable says so at the start of a program, and at no other time. So the program
//! takes its own place once: the same process with the same arguments. Who sets the variable himself, even to nothing, is left alone.

use std::path::Path;

/// Books are large from a checkpoint of this size on: some million accounts.
const LARGE_BYTES: u64 = 64 << 20;

/// Whether the books in a directory take much memory.
pub(crate) fn is_large_ledger(directory: &Path) -> bool {
    let Ok(files) = std::fs::read_dir(directory.join(fen_ledger::CHECKPOINT_FOLDER)) else { return false };
    files.flatten().filter_map(|file| file.metadata().ok()).any(|file| file.len() >= LARGE_BYTES)
}

/// Starts the program anew with huge pages, where there is something to gain; comes back where not.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub(crate) fn enable() {
    use std::os::unix::process::CommandExt as _;
    use std::{env, process::Command};
    const VARIABLE: &str = "GLIBC_TUNABLES";

    if env::var_os(VARIABLE).is_some() {
        return;
    }
    let Ok(program) = env::current_exe() else { return };
    let mut arguments = env::args_os();
    let mut command = Command::new(program);
    if let Some(name) = arguments.next() {
        command.arg0(name);
    }
    // It comes back only with a fault: then small pages do.
    let _exec_error = command.args(arguments).env(VARIABLE, "glibc.malloc.hugetlb=1").exec();
}

/// Elsewhere nothing is known to help.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub(crate) fn enable() {}
