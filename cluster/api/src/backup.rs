//! The client's calls for backups: see `ReadBackup` in the protocol.

use crate::client::Client;
use crate::error::ClientError;
use crate::services::cluster;
use crate::{MESSAGE_BYTES_MAX, wire};

/// The directory with the registry of payment files comes in one message.
const DIRECTORY_BYTES_MAX: usize = 1 << 30;

impl Client {
    /// Has a picture taken of all shards at one moment, which can be read for a while.
    pub async fn begin_backup(&self) -> Result<wire::BackupReply, ClientError> {
        let call = |channel| async move {
            let mut cluster = cluster(channel).max_decoding_message_size(DIRECTORY_BYTES_MAX);
            cluster.begin_backup(wire::BackupRequest {}).await
        };
        self.call_long(call).await
    }

    /// A piece of a shard's picture. Refused where the picture is gone: begin again, what was read stays good.
    pub async fn read_backup(
        &self,
        request: &wire::BackupPieceRequest,
    ) -> Result<wire::BackupPiece, ClientError> {
        let call = |channel| {
            let request = request.clone();
            async move { cluster(channel).max_decoding_message_size(MESSAGE_BYTES_MAX).read_backup(request).await }
        };
        self.call(call).await
    }
}
