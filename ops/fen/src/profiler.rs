//! A sampling CPU profiler for a running node. It costs nothing until a profile is requested.
//!
//! A profile contains only the names of threads and functions, in the folded format that flame graph tools read.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

/// The samples per second of CPU time. Not 100, which would be in phase with periodic work.
const SAMPLING_FREQUENCY_HZ: i32 = 99;
/// Libraries in which a sample is skipped, because unwinding there can deadlock.
const PROFILER_SKIPPED_LIBRARIES: [&str; 4] = ["libc", "libgcc", "pthread", "vdso"];

/// A failure of the profiler.
#[derive(Debug, thiserror::Error)]
#[error("cannot take a CPU profile: {0}")]
pub(crate) struct ProfilerError(#[from] pprof::Error);

/// Samples the process for a duration. Fails while another profile is in progress.
pub(crate) fn capture_cpu_profile(duration: Duration) -> Result<String, ProfilerError> {
    let builder = pprof::ProfilerGuardBuilder::default()
        .frequency(SAMPLING_FREQUENCY_HZ)
        .blocklist(&PROFILER_SKIPPED_LIBRARIES);
    let guard = builder.build()?;
    std::thread::sleep(duration);
    let report = guard.report().build()?;
    let mut stacks: BTreeMap<String, isize> = BTreeMap::new();
    for (frames, samples) in &report.data {
        let functions = frames.frames.iter().flatten().rev().map(|symbol| symbol.name().replace(';', ","));
        let stack: Vec<String> = std::iter::once(frames.thread_name_or_id()).chain(functions).collect();
        *stacks.entry(stack.join(";")).or_default() += samples;
    }
    let mut folded = String::new();
    for (stack, samples) in stacks {
        writeln!(folded, "{stack} {samples}").expect("writing to a String cannot fail");
    }
    Ok(folded)
}
