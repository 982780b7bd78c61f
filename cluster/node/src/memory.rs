//! Measures the memory that the process uses.

/// The page size, which is the unit of `/proc/self/statm`.
const PAGE_BYTES: u64 = 4_096;

/// Returns the resident memory of the process, or zero if the system does not report it.
pub(crate) fn resident_memory_bytes() -> u64 {
    let text = std::fs::read_to_string("/proc/self/statm").unwrap_or_default();
    let pages = text.split_whitespace().nth(1).and_then(|pages| pages.parse::<u64>().ok());
    pages.unwrap_or(0).saturating_mul(PAGE_BYTES)
}
