//! Durable storage for one node: write-ahead log, journal segments, id index, checkpoints.

pub mod background;
pub mod checkpoint;
pub mod disk;
pub mod disk_space;
pub mod hash_sort;
mod index;
pub mod journal;
pub mod log_archive;
pub mod segment;
pub mod wal;
