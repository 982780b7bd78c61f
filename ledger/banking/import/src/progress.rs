//! Progress reports of an import.

use std::io::Read;
use std::rc::Rc;

/// A step in the progress of an import.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProgressEvent {
    /// Checking has started.
    Checking {
        /// The total size of the files.
        bytes: u64,
    },
    /// Posting has started.
    Posting {
        /// The total number of rows.
        rows: u64,
    },
    /// This many more bytes or rows of the current phase are done.
    Advanced(u64),
    /// The current phase is complete.
    Finished,
}

/// The callback that receives the progress of an import.
pub type ImportProgress = Rc<dyn Fn(ProgressEvent)>;

/// A reader that reports its progress and passes each chunk to `on_chunk`.
pub(crate) struct ProgressReader<R, W> {
    reader: R,
    progress: ImportProgress,
    on_chunk: W,
}

impl<R, W> ProgressReader<R, W> {
    /// Wraps `reader`.
    pub(crate) fn new(reader: R, progress: ImportProgress, on_chunk: W) -> Self {
        Self { reader, progress, on_chunk }
    }
}

impl<R: Read, W: FnMut(&[u8])> Read for ProgressReader<R, W> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let size = self.reader.read(buffer)?;
        (self.on_chunk)(&buffer[..size]);
        (self.progress)(ProgressEvent::Advanced(u64::try_from(size).unwrap_or_default()));
        Ok(size)
    }
}
