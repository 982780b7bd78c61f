//! The frame format: a 32-byte header followed by the body. All integers are little-endian.
//!
//! ```text
//! 0  magic  "FEN1"     8  group   u32     16  id          u64     28  body crc32c  u32
//! 4  kind   u16       12  length  u32     24  header crc32c over bytes 0..24, u32
//! 6  stream kind u8, zero u8
//! ```

use crate::NetError;
use bytes::{Buf, Bytes, BytesMut};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// Size of a frame header in bytes.
pub const HEADER_BYTES: usize = 32;
/// Time limit for receiving a frame, from its first byte to its last.
const FRAME_READ_TIMEOUT_SECONDS: u64 = 30;
const MAGIC: [u8; 4] = *b"FEN1";
/// The size from which a part of a frame body is written without copying; smaller parts are buffered first.
const COALESCE_BELOW_BYTES: usize = 16 * 1024;
/// Maximum buffer that a reader allocates before any body bytes arrive, so that a declared length alone
/// cannot exhaust memory. A full batch of transfers fits, so it is not copied to a larger buffer.
const BODY_PREALLOCATION_BYTES_MAX: usize = 1_280 * 1024;
/// The alignment of a received frame body's end, in bytes from the start of its buffer. Log entries are at the end
/// of a body and their length is a multiple of this, so their records are aligned and can be applied in place.
const BODY_END_ALIGNMENT: usize = 16;

/// The kind of traffic that a connection carries. Each kind has its own connection.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[repr(u8)]
pub enum StreamKind {
    /// Votes, heartbeats and read barriers: small and latency-sensitive.
    Control = 1,
    /// Log entries.
    AppendEntries = 2,
    /// Snapshot chunks.
    Snapshot = 3,
    /// Client requests forwarded to the leader.
    ForwardedRequests = 4,
}

impl StreamKind {
    /// All stream kinds.
    pub const ALL: [Self; 4] = [Self::Control, Self::AppendEntries, Self::Snapshot, Self::ForwardedRequests];

    /// Returns the maximum body size on this stream.
    pub const fn body_bytes_max(self) -> usize {
        match self {
            Self::Control => 1 << 20,
            Self::AppendEntries => 12 << 20,
            Self::Snapshot | Self::ForwardedRequests => 4 << 20,
        }
    }

    pub(crate) fn from_wire(byte: u8) -> Result<Self, NetError> {
        Self::ALL
            .into_iter()
            .find(|stream_kind| *stream_kind as u8 == byte)
            .ok_or(NetError::MalformedFrame("unknown stream kind"))
    }
}

/// The message type of a frame. Values below 16 are reserved for this crate; the rest are available to its
/// users.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct FrameKind(pub u16);

impl FrameKind {
    pub(crate) const HELLO: Self = Self(1);
    pub(crate) const REJECTED: Self = Self(2);
    /// The response to a request that cannot be served. The body is the error message.
    pub const FAILED: Self = Self(3);
    /// Indicates that the caller wants no further responses for this id.
    pub const END: Self = Self(4);
    /// The response to a request that the receiver has no capacity for. The body is empty.
    pub const OVERLOADED: Self = Self(5);
    /// The first frame kind available to users of this crate.
    pub const FIRST_APPLICATION_KIND: u16 = 16;
}

/// A frame body in one or more parts, so that entries can be sent without copying.
#[derive(Clone, Default, Debug)]
pub struct FrameBody(Vec<Bytes>);

impl FrameBody {
    /// An empty body.
    pub const EMPTY: Self = Self(Vec::new());

    /// Appends a part.
    pub fn push(&mut self, part: Bytes) {
        if !part.is_empty() {
            self.0.push(part);
        }
    }
    /// Returns the total size of all parts in bytes.
    pub fn size_bytes(&self) -> usize {
        self.0.iter().map(Bytes::len).sum()
    }
    /// Joins all parts into one buffer, copying only if there are several.
    pub fn into_bytes(mut self) -> Bytes {
        match self.0.len() {
            0 => Bytes::new(),
            1 => self.0.swap_remove(0),
            _several => {
                let mut joined = BytesMut::with_capacity(self.size_bytes());
                self.0.iter().for_each(|part| joined.extend_from_slice(part));
                joined.freeze()
            }
        }
    }
    fn checksum(&self) -> u32 {
        self.0.iter().fold(0, |sum, part| crc32c::crc32c_append(sum, part))
    }
}

impl From<Bytes> for FrameBody {
    fn from(bytes: Bytes) -> Self {
        let mut body = Self::EMPTY;
        body.push(bytes);
        body
    }
}

impl From<Vec<u8>> for FrameBody {
    fn from(bytes: Vec<u8>) -> Self {
        Self::from(Bytes::from(bytes))
    }
}

/// A message sent on a stream.
#[derive(Clone, Debug)]
pub struct Frame {
    /// The message type.
    pub kind: FrameKind,
    /// The replication group that the frame belongs to, or zero for none.
    pub raft_group_id: u32,
    /// Correlates a response with its request. Chosen by the caller.
    pub request_id: u64,
    /// The payload.
    pub body: FrameBody,
}

impl Frame {
    fn encode_header(&self, stream_kind: StreamKind, length: u32) -> [u8; HEADER_BYTES] {
        let mut header = [0; HEADER_BYTES];
        header[0..4].copy_from_slice(&MAGIC);
        header[4..6].copy_from_slice(&self.kind.0.to_le_bytes());
        header[6] = stream_kind as u8;
        header[8..12].copy_from_slice(&self.raft_group_id.to_le_bytes());
        header[12..16].copy_from_slice(&length.to_le_bytes());
        header[16..24].copy_from_slice(&self.request_id.to_le_bytes());
        let header_checksum = crc32c::crc32c(&header[..24]);
        header[24..28].copy_from_slice(&header_checksum.to_le_bytes());
        header[28..32].copy_from_slice(&self.body.checksum().to_le_bytes());
        header
    }
}

/// Coalesces small frames into one write and sends large parts without copying.
pub(crate) struct CoalescingFrameWriter<W> {
    stream: W,
    stream_kind: StreamKind,
    buffer: BytesMut,
}

impl<W: AsyncWrite + Unpin> CoalescingFrameWriter<W> {
    pub(crate) fn new(stream: W, stream_kind: StreamKind) -> Self {
        Self { stream, stream_kind, buffer: BytesMut::with_capacity(2 * COALESCE_BELOW_BYTES) }
    }

    /// Buffers a frame. It is sent no later than the next [`CoalescingFrameWriter::flush`].
    pub(crate) async fn write(&mut self, frame: &Frame) -> Result<(), NetError> {
        let (bytes, limit) = (frame.body.size_bytes(), self.stream_kind.body_bytes_max());
        let length = u32::try_from(bytes).ok().filter(|_| bytes <= limit);
        let length = length.ok_or(NetError::FrameTooLarge { bytes, limit })?;
        self.buffer.extend_from_slice(&frame.encode_header(self.stream_kind, length));
        for part in &frame.body.0 {
            if part.len() >= COALESCE_BELOW_BYTES {
                self.write_buffer().await?;
                self.stream.write_all(part).await?;
            } else {
                self.buffer.extend_from_slice(part);
                if self.buffer.len() >= COALESCE_BELOW_BYTES {
                    self.write_buffer().await?;
                }
            }
        }
        Ok(())
    }

    pub(crate) async fn flush(&mut self) -> Result<(), NetError> {
        self.write_buffer().await?;
        self.stream.flush().await?;
        Ok(())
    }

    async fn write_buffer(&mut self) -> Result<(), NetError> {
        self.stream.write_all(&self.buffer).await?;
        self.buffer.clear();
        Ok(())
    }
}

/// Reads the next frame, or returns `None` if the stream ends at a frame boundary. Once started, a frame must
/// arrive completely within [`FRAME_READ_TIMEOUT_SECONDS`].
pub(crate) async fn read<R: AsyncRead + Unpin>(
    stream: &mut R,
    stream_kind: StreamKind,
) -> Result<Option<Frame>, NetError> {
    let mut header = [0; HEADER_BYTES];
    let bytes_read = stream.read(&mut header).await?;
    if bytes_read == 0 {
        return Ok(None);
    }
    let limit = Duration::from_secs(FRAME_READ_TIMEOUT_SECONDS);
    let rest = tokio::time::timeout(limit, read_rest_of_frame(stream, stream_kind, header, bytes_read)).await;
    rest.unwrap_or(Err(NetError::Timeout { milliseconds: FRAME_READ_TIMEOUT_SECONDS * 1_000 })).map(Some)
}

async fn read_rest_of_frame<R: AsyncRead + Unpin>(
    stream: &mut R,
    stream_kind: StreamKind,
    mut header: [u8; HEADER_BYTES],
    bytes_read: usize,
) -> Result<Frame, NetError> {
    stream.read_exact(&mut header[bytes_read..]).await?;
    let u32_at = |offset: usize| {
        u32::from_le_bytes([header[offset], header[offset + 1], header[offset + 2], header[offset + 3]])
    };
    if header[0..4] != MAGIC {
        return Err(NetError::MalformedFrame("not Fen's protocol"));
    }
    if crc32c::crc32c(&header[..24]) != u32_at(24) {
        return Err(NetError::MalformedFrame("header checksum mismatch"));
    }
    if StreamKind::from_wire(header[6])? != stream_kind {
        return Err(NetError::MalformedFrame("the frame belongs to another stream kind"));
    }
    let limit = stream_kind.body_bytes_max();
    let bytes = usize::try_from(u32_at(12)).unwrap_or(usize::MAX);
    if bytes > limit {
        return Err(NetError::FrameTooLarge { bytes, limit });
    }
    let padding = bytes.next_multiple_of(BODY_END_ALIGNMENT) - bytes;
    let padded_bytes = padding + bytes;
    let mut body = BytesMut::with_capacity(padded_bytes.min(BODY_PREALLOCATION_BYTES_MAX));
    body.resize(padding, 0);
    let mut rest = stream.take(u64::from(u32_at(12)));
    while body.len() < padded_bytes {
        if body.len() == body.capacity() {
            body.reserve((padded_bytes - body.len()).min(body.len()));
        }
        if rest.read_buf(&mut body).await? == 0 {
            return Err(NetError::MalformedFrame("the stream ended in the middle of a frame"));
        }
    }
    body.advance(padding);
    if crc32c::crc32c(&body) != u32_at(28) {
        return Err(NetError::MalformedFrame("body checksum mismatch"));
    }
    let mut id = [0; 8];
    id.copy_from_slice(&header[16..24]);
    Ok(Frame {
        kind: FrameKind(u16::from_le_bytes([header[4], header[5]])),
        raft_group_id: u32_at(8),
        request_id: u64::from_le_bytes(id),
        body: FrameBody::from(body.freeze()),
    })
}

/// Decodes frames from `bytes`, stopping at the first invalid one.
///
/// # Panics
/// Panics if a runtime cannot be created.
#[cfg(any(test, feature = "fuzz"))]
pub fn decode_frames(bytes: &[u8], stream_kind: StreamKind) -> (Vec<Frame>, Result<(), NetError>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    let (mut stream, mut frames) = (bytes, Vec::new());
    runtime.expect("failed to build a single-threaded runtime").block_on(async {
        loop {
            match read(&mut stream, stream_kind).await {
                Ok(Some(frame)) => frames.push(frame),
                Ok(None) => return (frames, Ok(())),
                Err(error) => return (frames, Err(error)),
            }
        }
    })
}

/// Encodes `body` as a valid frame for [`StreamKind::ForwardedRequests`].
#[cfg(feature = "fuzz")]
pub fn encode_forward_frame(body: &Bytes) -> Vec<u8> {
    let length = u32::try_from(body.len()).unwrap_or(u32::MAX);
    let frame =
        Frame { kind: FrameKind(1), raft_group_id: 1, request_id: 1, body: FrameBody::from(body.clone()) };
    [&frame.encode_header(StreamKind::ForwardedRequests, length)[..], body].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn encode_frames(frames: &[Frame], stream_kind: StreamKind) -> Vec<u8> {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let mut bytes = Vec::new();
        runtime.block_on(async {
            let mut writer = CoalescingFrameWriter::new(&mut bytes, stream_kind);
            for frame in frames {
                writer.write(frame).await.unwrap();
            }
            writer.flush().await.unwrap();
        });
        bytes
    }

    fn comparable_fields(frame: &Frame) -> (u16, u32, u64, Bytes) {
        (frame.kind.0, frame.raft_group_id, frame.request_id, frame.body.clone().into_bytes())
    }

    proptest! {
        #[test]
        fn random_bytes_are_rejected(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            prop_assert!(decode_frames(&bytes, StreamKind::AppendEntries).0.is_empty(), "random bytes never have a valid checksum");
        }

        #[test]
        fn corrupted_frames_are_never_delivered(
            bodies in prop::collection::vec((any::<u16>(), prop::collection::vec(any::<u8>(), 0..100)), 1..5),
            at in any::<prop::sample::Index>(),
            bit in 0..8_u8,
        ) {
            let sent: Vec<Frame> = bodies
                .into_iter()
                .map(|(kind, body)| Frame { kind: FrameKind(kind), raft_group_id: 5, request_id: 9, body: FrameBody::from(body) })
                .collect();
            let bytes = encode_frames(&sent, StreamKind::ForwardedRequests);
            let (decoded, end) = decode_frames(&bytes, StreamKind::ForwardedRequests);
            prop_assert!(end.is_ok());
            prop_assert_eq!(decoded.iter().map(comparable_fields).collect::<Vec<_>>(), sent.iter().map(comparable_fields).collect::<Vec<_>>());
            let mut corrupted = bytes.clone();
            corrupted[at.index(bytes.len())] ^= 1 << bit;
            // The byte after the stream kind is unused, but the checksum still covers it.
            let (good, end) = decode_frames(&corrupted, StreamKind::ForwardedRequests);
            prop_assert!(end.is_err() && good.len() < sent.len());
            let pairs = good.iter().zip(&sent);
            prop_assert!(pairs.into_iter().all(|(good, sent)| comparable_fields(good) == comparable_fields(sent)));
        }
    }
}
