//! Opens a node's write-ahead log.

use fen_base::config::Config;
use fen_net::ClusterId;
use fen_raft::{Executor, LogWriter};
use fen_store::disk::Disk;
use fen_store::wal::{WalError, WalOptions};
use std::path::Path;
use std::sync::Arc;

/// The log's directory within the node's data directory.
pub(crate) const LOG_DIR: &str = "log";
/// Maximum number of bytes that the log stages for one write.
const LOG_WRITE_BUFFER_BYTES_MAX: usize = 8 << 20;

/// Opens the log and recovers the entries of all its groups.
pub fn open(
    executor: &Executor,
    disk: Arc<dyn Disk>,
    config: &Config,
    cluster: ClusterId,
) -> Result<LogWriter, WalError> {
    // Log files carry the node id and cluster id, so that another node's files are never mistaken for this
    // node's.
    let identity =
        u64::try_from(cluster.0 & u128::from(u64::MAX)).unwrap_or(0) ^ config.node_id.rotate_left(32);
    let segment_bytes = config.limits.log_segment_mb << 20;
    let staging_bytes = usize::try_from(segment_bytes / 2)
        .map_or(LOG_WRITE_BUFFER_BYTES_MAX, |half| half.min(LOG_WRITE_BUFFER_BYTES_MAX));
    let options = WalOptions { segment_bytes, staging_bytes, ..WalOptions::new(identity) };
    LogWriter::open(executor, disk, Path::new(LOG_DIR), &options, config.limits.log_cache_mb << 20)
}
