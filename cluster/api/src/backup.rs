//! Client calls for backups. See `ReadBackup` in the protocol.

use crate::client::Client;
use crate::error::ClientError;
use crate::services::new_cluster_client;
use crate::{MESSAGE_BYTES_MAX, wire};

/// Size limit of the response that begins a backup. That single message holds the cluster directory (the cluster's
/// metadata), including the registry of payment files.
const BEGIN_BACKUP_REPLY_BYTES_MAX: usize = 1 << 30;

impl Client {
    /// Takes a point-in-time snapshot of all shards, which stays readable for a limited time.
    pub async fn begin_backup(&self) -> Result<wire::BackupReply, ClientError> {
        let call = |channel| async move {
            let mut cluster =
                new_cluster_client(channel).max_decoding_message_size(BEGIN_BACKUP_REPLY_BYTES_MAX);
            cluster.begin_backup(wire::BackupRequest {}).await
        };
        self.call_with_long_timeout(call).await
    }

    /// Reads a chunk of a shard's backup snapshot. The call is rejected if the snapshot has expired; in that case begin
    /// the backup again. The chunks already read remain valid.
    pub async fn read_backup(
        &self,
        request: &wire::BackupChunkRequest,
    ) -> Result<wire::BackupChunk, ClientError> {
        let call = |channel| {
            let request = request.clone();
            async move {
                new_cluster_client(channel)
                    .max_decoding_message_size(MESSAGE_BYTES_MAX)
                    .read_backup(request)
                    .await
            }
        };
        self.call_with_retry(call).await
    }
}
