//! Writes files with incremental syncs, chunk by chunk. Syncing a whole file or large parts of it at once
//! would block the disk for all payments.

use fen_store::background::WRITE_CHUNK_BYTES;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt as _;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

/// Maximum number of queued chunks. Beyond that, the writer blocks.
const QUEUED_CHUNKS_MAX: usize = 16;

/// A file offset and the bytes to write there.
type WriteChunk = (u64, Vec<u8>);

/// Writes to a file on a background thread, which syncs each chunk before it takes the next.
#[derive(Debug)]
pub(crate) struct BackgroundSyncWriter {
    file: File,
    worker: Option<(SyncSender<WriteChunk>, JoinHandle<io::Result<()>>)>,
}

impl BackgroundSyncWriter {
    pub(crate) fn new(file: File) -> Self {
        Self { file, worker: None }
    }

    /// Queues bytes for writing. An error is returned by this call or a later one, at the latest by
    /// [`Self::finish`].
    pub(crate) fn queue_write(&mut self, mut offset: u64, bytes: &[u8]) -> io::Result<()> {
        for chunk in bytes.chunks(WRITE_CHUNK_BYTES) {
            if self.worker.is_none() {
                let (sender, receiver) = sync_channel(QUEUED_CHUNKS_MAX);
                let file = self.file.try_clone()?;
                let thread = std::thread::Builder::new().name("fen-trickle".to_owned());
                self.worker = Some((sender, thread.spawn(move || write_queued_chunks(&file, &receiver))?));
            }
            let sent = self.worker.as_ref().map(|(sender, _)| sender.send((offset, chunk.to_vec())));
            if !matches!(sent, Some(Ok(()))) {
                return self.finish().and(Err(io::Error::other("a write was aborted")));
            }
            offset += u64::try_from(chunk.len()).unwrap_or(0);
        }
        Ok(())
    }

    /// Makes all writes durable, including those of other threads.
    pub(crate) fn finish(&mut self) -> io::Result<()> {
        let Some((sender, thread)) = self.worker.take() else { return self.file.sync_data() };
        drop(sender);
        thread.join().map_err(|_panic| io::Error::other("a write was aborted"))?
    }
}

impl Drop for BackgroundSyncWriter {
    /// Waits for the background thread, so that nothing is written after the drop.
    fn drop(&mut self) {
        if let Some((sender, thread)) = self.worker.take() {
            drop(sender);
            drop(thread.join());
        }
    }
}

fn write_queued_chunks(file: &File, chunks: &Receiver<WriteChunk>) -> io::Result<()> {
    let mut unsynced = 0;
    for (offset, bytes) in chunks {
        file.write_all_at(&bytes, offset)?;
        unsynced += bytes.len();
        if unsynced >= WRITE_CHUNK_BYTES {
            file.sync_data()?;
            unsynced = 0;
        }
    }
    file.sync_data()
}

/// A new file that is written sequentially.
pub(crate) struct SequentialFileWriter {
    writer: BackgroundSyncWriter,
    end: u64,
}

impl SequentialFileWriter {
    pub(crate) fn new(file: File) -> Self {
        Self { writer: BackgroundSyncWriter::new(file), end: 0 }
    }

    /// Makes the whole file durable.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.writer.finish()
    }
}

impl Write for SequentialFileWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.writer.queue_write(self.end, bytes)?;
        self.end += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_are_persisted_and_errors_reported() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let bytes: Vec<u8> = (0..=250_u8).cycle().take(3 * WRITE_CHUNK_BYTES + 7).collect();
        let mut stream = SequentialFileWriter::new(File::create(&path).unwrap());
        stream.write_all(&bytes[..5]).unwrap();
        stream.write_all(&bytes[5..]).unwrap();
        stream.finish().unwrap();
        assert!(std::fs::read(&path).unwrap() == bytes);
        // The file is opened read-only.
        let mut unwritable = BackgroundSyncWriter::new(File::open(&path).unwrap());
        let result = unwritable.queue_write(0, b"x").and_then(|()| unwritable.finish());
        assert!(result.is_err());
    }
}
