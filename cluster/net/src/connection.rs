//! Code shared by both ends of a connection: the byte stream and its write half.

use crate::NetError;
use crate::frame::{Frame, StreamKind, Writer};
use tokio::io::AsyncWrite;
use tokio::sync::mpsc::Receiver;

/// Maximum number of frames queued for writing before senders get backpressure.
pub(crate) const QUEUE_FRAMES_MAX: usize = 64;
/// Time limit for an unauthenticated peer to complete the handshake.
pub(crate) const HANDSHAKE_SECONDS_MAX: u64 = 5;

/// Writes queued frames until the queue is closed. All frames that are already queued are sent in one flush.
pub(crate) async fn write_all<W: AsyncWrite + Unpin>(
    stream: W,
    lane: StreamKind,
    queue: &mut Receiver<Frame>,
) -> Result<(), NetError> {
    let mut writer = Writer::new(stream, lane);
    while let Some(frame) = queue.recv().await {
        writer.write(&frame).await?;
        while let Ok(frame) = queue.try_recv() {
            writer.write(&frame).await?;
        }
        writer.flush().await?;
    }
    Ok(())
}
