//! What all layers of a node share: its configuration, errors and clocks, the format of log entries, and the
//! requests that nodes send each other.

pub mod certificates;
pub mod cgroup;
pub mod clock;
pub mod config;
pub mod diagnostics;
pub mod entry_batch;
pub mod environment;
pub mod error;
pub mod local;
pub mod log_time;
pub mod pause_detector;
pub mod peer_request;
pub mod poll_tick;
pub mod thread_cpu;
pub mod traces;
