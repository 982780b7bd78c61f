//! Files that go to disk while they are written, piece by piece. Made durable all at once, or in large portions, one would keep the
//! disk from everybody's payments meanwhile.

use fen_store::background::PIECE_BYTES;
use std::cell::RefCell;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt as _;
use std::rc::Rc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

/// So many pieces wait for the disk at most; a writer with more waits, too.
const WAITING_MAX: usize = 16;

/// Bytes, and where in the file they belong.
type TricklePiece = (u64, Vec<u8>);

/// Writes to a file on a thread of its own, which makes every piece durable before it takes the next.
#[derive(Debug)]
pub(crate) struct Trickle {
    file: File,
    beside: Option<(SyncSender<TricklePiece>, JoinHandle<io::Result<()>>)>,
}

impl Trickle {
    pub(crate) fn new(file: File) -> Self {
        Self { file, beside: None }
    }

    /// Has bytes written. A fault is told by this call or a later one, at the latest by [`Self::finish`].
    pub(crate) fn put(&mut self, mut at: u64, bytes: &[u8]) -> io::Result<()> {
        for piece in bytes.chunks(PIECE_BYTES) {
            if self.beside.is_none() {
                let (pieces, taken) = sync_channel(WAITING_MAX);
                let file = self.file.try_clone()?;
                let thread = std::thread::Builder::new().name("fen-trickle".to_owned());
                self.beside = Some((pieces, thread.spawn(move || write_all(&file, &taken))?));
            }
            let sent = self.beside.as_ref().map(|(pieces, _)| pieces.send((at, piece.to_vec())));
            if !matches!(sent, Some(Ok(()))) {
                return self.finish().and(Err(io::Error::other("a write was broken off")));
            }
            at += u64::try_from(piece.len()).unwrap_or(0);
        }
        Ok(())
    }

    /// Makes all that was written durable, by any thread.
    pub(crate) fn finish(&mut self) -> io::Result<()> {
        let Some((pieces, thread)) = self.beside.take() else { return self.file.sync_data() };
        drop(pieces);
        thread.join().map_err(|_panic| io::Error::other("a write was broken off"))?
    }
}

impl Drop for Trickle {
    /// Nothing is written any more once nobody has it.
    fn drop(&mut self) {
        if let Some((pieces, thread)) = self.beside.take() {
            drop(pieces);
            drop(thread.join());
        }
    }
}

fn write_all(file: &File, pieces: &Receiver<TricklePiece>) -> io::Result<()> {
    let mut unsynced = 0;
    for (at, bytes) in pieces {
        file.write_all_at(&bytes, at)?;
        unsynced += bytes.len();
        if unsynced >= PIECE_BYTES {
            file.sync_data()?;
            unsynced = 0;
        }
    }
    file.sync_data()
}

/// A new file that is written from its beginning to its end; clones are the same one.
#[derive(Clone)]
pub(crate) struct Stream(Rc<RefCell<(Trickle, u64)>>);

impl Stream {
    pub(crate) fn new(file: File) -> Self {
        Self(Rc::new(RefCell::new((Trickle::new(file), 0))))
    }

    /// Makes all of it durable.
    pub(crate) fn finish(&self) -> io::Result<()> {
        self.0.borrow_mut().0.finish()
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let (trickle, end) = &mut *self.0.borrow_mut();
        trickle.put(*end, bytes)?;
        *end += u64::try_from(bytes.len()).unwrap_or(0);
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
    fn what_was_written_is_there_and_a_fault_is_told() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        let bytes: Vec<u8> = (0..=250_u8).cycle().take(3 * PIECE_BYTES + 7).collect();
        let mut stream = Stream::new(File::create(&path).unwrap());
        stream.write_all(&bytes[..5]).unwrap();
        stream.write_all(&bytes[5..]).unwrap();
        stream.finish().unwrap();
        assert!(std::fs::read(&path).unwrap() == bytes);
        // Opened to be read only.
        let mut unwritable = Trickle::new(File::open(&path).unwrap());
        let told = unwritable.put(0, b"x").and_then(|()| unwritable.finish());
        assert!(told.is_err());
    }
}
