//! A file in pieces, each encrypted by itself, so that it is written and read without all of it being in memory.
//!
//! ```text
//! "FENPARTS", 16 bytes that are this file's alone, then pieces of 64 KiB as `keys` seals them; the last one is shorter, or empty
//! ```
//! **Invariants.** A piece opens in its own place of its own file only, and the last one as the last: what was cut off, exchanged or put
//! together from two files is refused. Plain files are read, too: what a file is, its beginning says.

use crate::keys::{Keys, SEAL_BYTES};
use ring::rand::{SecureRandom as _, SystemRandom};
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

const MAGIC: &[u8; 8] = b"FENPARTS";
const OWN_BYTES: usize = 16;
const HEAD_BYTES: u64 = (MAGIC.len() + OWN_BYTES) as u64;
/// What a piece holds.
const PIECE_BYTES: usize = 64 << 10;
const SEALED_BYTES: u64 = PIECE_BYTES as u64 + SEAL_BYTES;

type Own = [u8; OWN_BYTES];

/// Under which name a piece is sealed.
fn name_of(own: &Own, number: u64, is_last: bool) -> String {
    let own = u128::from_be_bytes(*own);
    format!("{own:032x} {number}{}", if is_last { " last" } else { "" })
}

/// Writes a file from its beginning to its end.
pub struct EncryptedWriter<W: Write> {
    to: W,
    keys: Arc<Keys>,
    own: Own,
    number: u64,
    piece: Vec<u8>,
}

impl<W: Write> EncryptedWriter<W> {
    /// A new file, under the first of the keys.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn new(mut to: W, keys: Arc<Keys>) -> io::Result<Self> {
        let mut own = [0; OWN_BYTES];
        SystemRandom::new().fill(&mut own).map_err(|_| io::Error::other("the system has no randomness"))?;
        to.write_all(MAGIC)?;
        to.write_all(&own)?;
        Ok(Self { to, keys, own, number: 0, piece: Vec::with_capacity(PIECE_BYTES) })
    }

    fn seal(&mut self, is_last: bool) -> io::Result<()> {
        let name = name_of(&self.own, self.number, is_last);
        let sealed = self.keys.seal(&name, &self.piece).map_err(io::Error::other)?;
        self.to.write_all(&sealed)?;
        self.number += 1;
        self.piece.clear();
        Ok(())
    }

    /// Ends the file; without it, it cannot be read.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn finish(mut self) -> io::Result<W> {
        self.seal(true)?;
        self.to.flush()?;
        Ok(self.to)
    }
}

impl<W: Write> Write for EncryptedWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // A full piece waits for more: it may be the last one.
        if self.piece.len() == PIECE_BYTES {
            self.seal(false)?;
        }
        let size = bytes.len().min(PIECE_BYTES - self.piece.len());
        self.piece.extend_from_slice(&bytes[..size]);
        Ok(size)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A file that is read at places, encrypted or not.
#[derive(Debug)]
pub struct FileContent {
    file: File,
    size: u64,
    sealed: Option<EncryptedParts>,
}

#[derive(Debug)]
struct EncryptedParts {
    keys: Arc<Keys>,
    own: Own,
    /// How many there are.
    pieces: u64,
    /// The one that was read last.
    last: Mutex<Option<(u64, Vec<u8>)>>,
}

/// Whether a file is encrypted in pieces.
///
/// # Errors
/// It cannot be read.
pub fn is_encrypted(file: &File) -> io::Result<bool> {
    let mut magic = [0; MAGIC.len()];
    Ok(file.read_at(&mut magic, 0)? == magic.len() && magic == *MAGIC)
}

impl FileContent {
    /// Opens a file; `keys` is asked where it is encrypted.
    ///
    /// # Errors
    /// It cannot be read, there is no key, or it is cut off.
    pub fn open(path: &Path, keys: impl FnOnce() -> io::Result<Option<Arc<Keys>>>) -> io::Result<Self> {
        let file = File::open(path)?;
        let length = file.metadata()?.len();
        if !is_encrypted(&file)? {
            return Ok(Self { file, size: length, sealed: None });
        }
        let keys = keys()?.ok_or_else(|| io::Error::other("it is encrypted, and no key is named"))?;
        let mut own = [0; OWN_BYTES];
        file.read_exact_at(&mut own, MAGIC.len() as u64)?;
        let content = length.saturating_sub(HEAD_BYTES);
        let pieces = content.div_ceil(SEALED_BYTES);
        let size = content.checked_sub(pieces * SEAL_BYTES).filter(|_| pieces > 0);
        let size = size.ok_or_else(|| io::Error::other("it is encrypted, and cut off"))?;
        let mut sealed = EncryptedParts { keys, own, pieces, last: Mutex::default() };
        // What ends too early is told before anything of it is used.
        let last = pieces.saturating_sub(1);
        sealed.last = Mutex::new(Some((last, piece(&file, &sealed, last)?)));
        Ok(Self { file, size, sealed: Some(sealed) })
    }

    /// How many bytes it has, as they were written.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Whether the newest key opens it; a plain file needs none.
    ///
    /// # Errors
    /// It cannot be read.
    pub fn is_under_newest_key(&self) -> io::Result<bool> {
        let Some(sealed) = &self.sealed else { return Ok(false) };
        let mut head = [0; crate::keys::HEAD_BYTES];
        self.file.read_exact_at(&mut head, HEAD_BYTES)?;
        Ok(sealed.keys.is_newest(&head))
    }

    /// As [`FileExt::read_at`](std::os::unix::fs::FileExt::read_at).
    ///
    /// # Errors
    /// It cannot be read, or was changed.
    pub fn read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        let Some(sealed) = &self.sealed else { return self.file.read_at(buffer, at) };
        let number = at / PIECE_BYTES as u64;
        if number >= sealed.pieces {
            return Ok(0);
        }
        let mut last = sealed.last.lock().unwrap_or_else(PoisonError::into_inner);
        if last.as_ref().is_none_or(|(known, _)| *known != number) {
            *last = Some((number, piece(&self.file, sealed, number)?));
        }
        let piece = last.as_ref().map_or(&[][..], |(_, piece)| piece);
        let from = usize::try_from(at % PIECE_BYTES as u64).unwrap_or(usize::MAX);
        let there = piece.get(from..).unwrap_or_default();
        let size = there.len().min(buffer.len());
        buffer[..size].copy_from_slice(&there[..size]);
        Ok(size)
    }

    /// Reads it from a place on.
    pub fn from(&self, at: u64) -> ContentReader<'_> {
        ContentReader { content: self, at }
    }
}

fn piece(file: &File, sealed: &EncryptedParts, number: u64) -> io::Result<Vec<u8>> {
    let at = HEAD_BYTES + number * SEALED_BYTES;
    let mut bytes = Vec::new();
    let mut part = FilePart { file, at, left: SEALED_BYTES };
    part.read_to_end(&mut bytes)?;
    let name = name_of(&sealed.own, number, number + 1 == sealed.pieces);
    sealed.keys.open(&name, bytes).map_err(io::Error::other)
}

struct FilePart<'a> {
    file: &'a File,
    at: u64,
    left: u64,
}

impl Read for FilePart<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let most = buffer.len().min(usize::try_from(self.left).unwrap_or(usize::MAX));
        let size = self.file.read_at(&mut buffer[..most], self.at)?;
        let read = u64::try_from(size).unwrap_or_default();
        (self.at, self.left) = (self.at + read, self.left - read);
        Ok(size)
    }
}

/// See [`FileContent::from`].
#[derive(Debug)]
pub struct ContentReader<'a> {
    content: &'a FileContent,
    at: u64,
}

impl Read for ContentReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let size = self.content.read_at(buffer, self.at)?;
        self.at += u64::try_from(size).unwrap_or_default();
        Ok(size)
    }
}

/// The same for who keeps the file open itself.
#[derive(Debug)]
pub struct OwnReader {
    content: FileContent,
    at: u64,
}

impl From<FileContent> for OwnReader {
    fn from(content: FileContent) -> Self {
        Self { content, at: 0 }
    }
}

impl Read for OwnReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let size = self.content.read_at(buffer, self.at)?;
        self.at += u64::try_from(size).unwrap_or_default();
        Ok(size)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic in a test is its report")]

    use super::*;

    fn keys(text: &str) -> Arc<Keys> {
        Arc::new(Keys::read(text).unwrap())
    }

    fn open(path: &Path, keys: &Arc<Keys>) -> io::Result<FileContent> {
        FileContent::open(path, || Ok(Some(keys.clone())))
    }

    #[test]
    fn any_place_is_read_and_no_change_passes() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        let (old, new) = ("11".repeat(32), "22".repeat(32));
        let (before, after) = (keys(&old), keys(&format!("{new}\n{old}")));
        for size in [0, 1, PIECE_BYTES - 1, PIECE_BYTES, PIECE_BYTES + 1, 3 * PIECE_BYTES] {
            let plain: Vec<u8> = (0..=250).cycle().take(size).collect();
            let mut writer = EncryptedWriter::new(Vec::new(), before.clone()).unwrap();
            plain.chunks(1_000).for_each(|part| writer.write_all(part).unwrap());
            let written = writer.finish().unwrap();
            std::fs::write(&path, &written).unwrap();
            let content = open(&path, &after).unwrap();
            assert_eq!(content.size(), size as u64);
            assert!(
                !content.is_under_newest_key().unwrap()
                    && open(&path, &before).unwrap().is_under_newest_key().unwrap()
            );
            let mut read = Vec::new();
            OwnReader::from(content).read_to_end(&mut read).unwrap();
            assert_eq!(read, plain);
            let mut end = Vec::new();
            open(&path, &after).unwrap().from(size as u64 / 2).read_to_end(&mut end).unwrap();
            assert_eq!(end, plain[size / 2..]);

            assert!(open(&path, &keys(&new)).unwrap_err().to_string().contains("not given"));
            assert!(
                FileContent::open(&path, || Ok(None)).unwrap_err().to_string().contains("no key is named")
            );
            for cut in [
                written.len() - 1,
                written.len().saturating_sub(usize::try_from(SEALED_BYTES).unwrap()).max(24),
            ] {
                std::fs::write(&path, &written[..cut]).unwrap();
                assert!(open(&path, &after).is_err(), "{size} bytes, cut at {cut}");
            }
            let mut changed = written.clone();
            *changed.last_mut().unwrap() ^= 1;
            std::fs::write(&path, &changed).unwrap();
            assert!(open(&path, &after).is_err());
        }
        std::fs::write(&path, b"plain").unwrap();
        let content = FileContent::open(&path, || unreachable!("nothing is encrypted")).unwrap();
        let mut read = String::new();
        content.from(2).read_to_string(&mut read).unwrap();
        assert_eq!((content.size(), read.as_str()), (5, "ain"));
    }
}
