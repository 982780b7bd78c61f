//! The cluster that a backup reads from.

use fen_api::{Client, ClientError, wire};

/// The source of a backup: a cluster client or, within a node's process, its gateway.
pub trait SnapshotSource: Sync {
    /// Makes all shards retain a snapshot of the same point in time.
    fn begin_backup(&self) -> impl Future<Output = Result<wire::BackupReply, ClientError>> + Send;
    /// Reads a chunk of the snapshot.
    fn read_backup(
        &self,
        request: &wire::BackupChunkRequest,
    ) -> impl Future<Output = Result<wire::BackupChunk, ClientError>> + Send;
}

impl SnapshotSource for Client {
    async fn begin_backup(&self) -> Result<wire::BackupReply, ClientError> {
        Self::begin_backup(self).await
    }

    async fn read_backup(
        &self,
        request: &wire::BackupChunkRequest,
    ) -> Result<wire::BackupChunk, ClientError> {
        Self::read_backup(self, request).await
    }
}
