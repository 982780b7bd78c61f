//! Counts the messages and bytes that nodes send to each other.

use fen_net::HEADER_BYTES;

/// The offset of the body's length in a frame header.
const FRAME_LENGTH_OFFSET: usize = 12;

/// An amount of traffic between nodes, before encryption.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct PeerTraffic {
    /// The number of frames.
    pub message_count: u64,
    /// Their size, including headers.
    pub bytes: u64,
}

/// Finds the frame boundaries in one direction of a connection.
#[derive(Default)]
pub(crate) struct FrameCounter {
    partial_header_bytes: Vec<u8>,
    body_bytes_left: usize,
}

impl FrameCounter {
    /// Adds the next bytes of the stream to `traffic`.
    pub(crate) fn count_stream_bytes(&mut self, mut chunk: &[u8], traffic: &mut PeerTraffic) {
        traffic.bytes += chunk.len() as u64;
        while !chunk.is_empty() {
            let skipped = self.body_bytes_left.min(chunk.len());
            self.body_bytes_left -= skipped;
            let rest = &chunk[skipped..];
            let (header, rest) =
                rest.split_at(rest.len().min(HEADER_BYTES - self.partial_header_bytes.len()));
            self.partial_header_bytes.extend_from_slice(header);
            chunk = rest;
            if self.partial_header_bytes.len() == HEADER_BYTES {
                let length = self.partial_header_bytes[FRAME_LENGTH_OFFSET..]
                    .first_chunk()
                    .map_or(0, |bytes| u32::from_le_bytes(*bytes));
                self.body_bytes_left = length as usize;
                self.partial_header_bytes.clear();
                traffic.message_count += 1;
            }
        }
    }
}
