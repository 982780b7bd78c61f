//! Code shared by both ends of a connection: the byte stream and its write half.

use crate::NetError;
use crate::frame::{CoalescingFrameWriter, Frame, HEADER_BYTES, StreamKind};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, BufReader, ReadHalf, WriteHalf};
use tokio::sync::mpsc::Receiver;
use tokio::time::error::Elapsed;

/// Maximum number of frames queued for writing before senders get backpressure.
pub(crate) const QUEUE_FRAMES_MAX: usize = 64;
/// Time limit for an unauthenticated peer to complete the handshake.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// The size of a connection's read buffer. A frame that fits takes one system call instead of three.
const READ_BUFFER_BYTES: usize = 16 << 10;

/// Returns the error of a handshake that has exceeded [`HANDSHAKE_TIMEOUT`].
pub(crate) fn handshake_timed_out(_elapsed: Elapsed) -> NetError {
    NetError::Timeout { milliseconds: HANDSHAKE_TIMEOUT.as_secs() * 1_000 }
}

/// Splits a connection into a buffered read half and a write half.
pub(crate) fn split_buffered<S: AsyncRead + AsyncWrite>(stream: S) -> (BufReader<ReadHalf<S>>, WriteHalf<S>) {
    let (reader, writer) = tokio::io::split(stream);
    (BufReader::with_capacity(READ_BUFFER_BYTES, reader), writer)
}

/// Writes `first`, and then queued frames until the queue is closed. All frames that are already queued are sent in one
/// flush.
pub(crate) async fn write_queued_frames<W: AsyncWrite + Unpin>(
    stream: W,
    stream_kind: StreamKind,
    mut first: Option<Frame>,
    queue: &mut Receiver<Frame>,
) -> Result<(), NetError> {
    let mut writer = CoalescingFrameWriter::new(stream, stream_kind);
    loop {
        let next = if first.is_some() { first.take() } else { queue.recv().await };
        let Some(frame) = next else { return Ok(()) };
        let (mut frames, mut bytes) = (1_usize, frame.body.size_bytes());
        writer.write(&frame).await?;
        while let Ok(frame) = queue.try_recv() {
            (frames, bytes) = (frames + 1, bytes + frame.body.size_bytes());
            writer.write(&frame).await?;
        }
        metrics::counter!("fen_peer_sent_frames_total").increment(frames as u64);
        metrics::counter!("fen_peer_sent_bytes_total").increment((frames * HEADER_BYTES + bytes) as u64);
        writer.flush().await?;
    }
}
