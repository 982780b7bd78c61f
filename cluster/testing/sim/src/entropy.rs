//! Derives all randomness in the process from one seed.
//!
//! The runtime, the hash maps and the replication library request entropy from the operating system on first
//! use. This module overrides the `getrandom` symbol with seeded output; the standard library looks up that
//! symbol precisely so that it can be overridden. The production code stays unchanged, yet the same seed
//! gives the same elections, the same hash map iteration order and the same choice in every `select!`.
//!
//! **Invariants.** One seed per process. Entropy that was already consumed cannot be replaced, so each seed
//! runs in its own process, which uses no randomness before [`set_seed`].

#![allow(unsafe_code, reason = "the symbol that the standard library calls has a C signature")]

use std::ffi::{c_uint, c_void};
use std::sync::atomic::{AtomicU64, Ordering};

static ENTROPY_RNG_STATE: AtomicU64 = AtomicU64::new(0);

/// Makes all subsequent randomness a function of the seed.
pub fn set_seed(seed: u64) {
    ENTROPY_RNG_STATE.store(seed, Ordering::SeqCst);
}

/// A deterministic replacement for the operating system's `getrandom`.
///
/// # Safety
/// Same contract as the system function: `buffer` must be valid for writes of `length` bytes.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut c_void, length: usize, _flags: c_uint) -> isize {
    // SAFETY: the caller guarantees that the buffer is valid for `length` bytes and is not aliased during the
    // call.
    let bytes = unsafe { std::slice::from_raw_parts_mut(buffer.cast::<u8>(), length) };
    for chunk in bytes.chunks_mut(8) {
        let state = ENTROPY_RNG_STATE.fetch_add(crate::rng::SPLITMIX_INCREMENT, Ordering::SeqCst);
        chunk.copy_from_slice(&crate::rng::splitmix64(state).to_le_bytes()[..chunk.len()]);
    }
    isize::try_from(length).unwrap_or(isize::MAX)
}
