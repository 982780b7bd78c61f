//! All tests in this directory, built as one binary because each extra binary takes seconds to link. To run
//! one file: `cargo test --workspace --test cluster FILE::`.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod access;
mod archive;
mod backup;
mod business_date;
mod cluster;
mod console;
mod cross_shard;
mod cross_shard_batches;
mod customers;
mod error_causes;
mod failure_isolation;
mod id_homes;
mod late_settings;
mod layers;
mod preview;
mod reconciler;
mod request_merging;
mod shard_split;
mod sharding;
mod sources;
mod stale_directory;
mod stale_disks;
mod standby_site;
mod test_cluster;
mod typed_errors;
mod unique_ids;
mod upgrade;
