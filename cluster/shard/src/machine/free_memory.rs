//! Returns the memory that a shard split has freed to the operating system.
//!
//! glibc shrinks a heap only from its end, so a few live allocations keep the pages of the other shard's customers
//! resident, as well as every earlier copy that a new shard has loaded. Trimming is not done periodically, because
//! it breaks up huge pages and the next commands would fault the memory in again.

use fen_raft::Executor;
use std::time::Duration;

/// The pauses before each trim. The later ones release what the split's checkpoint and snapshot transfers have used.
const TRIM_DELAYS: [Duration; 3] = [Duration::ZERO, Duration::from_secs(4), Duration::from_secs(16)];

/// Releases the allocator's free pages in the background. Does nothing in a simulation.
pub(super) fn release_free_memory(executor: &Executor) {
    if executor.may_block_on_workers() {
        let trim_repeatedly = || {
            for delay in TRIM_DELAYS {
                std::thread::sleep(delay);
                trim_heap();
            }
        };
        // If no thread can be started, the memory stays available to this process.
        drop(std::thread::Builder::new().name("fen-trim".to_owned()).spawn(trim_repeatedly));
    }
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[allow(unsafe_code, reason = "the standard library cannot trim the heap")]
fn trim_heap() {
    // SAFETY: this is glibc's signature. The function takes no pointer, locks each arena, and changes only free memory.
    unsafe extern "C" {
        safe fn malloc_trim(pad: usize) -> std::ffi::c_int;
    }
    malloc_trim(0);
}

/// Does nothing: other allocators have no such call.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
fn trim_heap() {}
