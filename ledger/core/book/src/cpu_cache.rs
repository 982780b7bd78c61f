//! Hints that load memory into the CPU cache before it is needed.
//!
//! An ordinary read would do the same, but it holds up all later instructions until the memory arrives, so only a
//! few cache misses overlap. Decision 0001 has the measured difference.

/// Starts loading a value into the cache, without waiting for it.
#[cfg(target_arch = "x86_64")]
#[inline]
#[allow(unsafe_code, reason = "the standard library has no stable, safe prefetch hint")]
pub(crate) fn prefetch<T: Copy>(value: &T) {
    use core::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
    const CACHE_LINE_BYTES: usize = 64;
    let start = core::ptr::from_ref(value).cast::<i8>();
    // SAFETY: the instruction needs SSE, which every x86-64 CPU has. It cannot fault and changes no memory.
    let prefetch_at = |offset| unsafe { _mm_prefetch::<_MM_HINT_T0>(start.wrapping_add(offset)) };
    (0..size_of::<T>()).step_by(CACHE_LINE_BYTES).for_each(prefetch_at);
    // A value whose size is not a power of two may extend into one more cache line. Tables of records with
    // power-of-two sizes are aligned so that this cannot happen.
    if size_of::<T>() > align_of::<T>() && !size_of::<T>().is_power_of_two() {
        prefetch_at(size_of::<T>().saturating_sub(1));
    }
}

/// Loads a value into the cache.
#[cfg(not(target_arch = "x86_64"))]
#[inline]
pub(crate) fn prefetch<T: Copy>(value: &T) {
    core::hint::black_box(*value);
}
