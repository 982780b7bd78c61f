//! Chunked file encryption. Each chunk is encrypted separately, so a file can be written and read without
//! holding all of it in memory.
//!
//! ```text
//! "FENPARTS", 16 bytes unique to this file, then 64 KiB chunks encrypted by `keys`; the last is shorter or empty
//! ```
//! **Invariants.** A chunk decrypts only at its own position in its own file, and the last chunk only as the
//! last. A file that was truncated, reordered or spliced from two files is rejected. Plaintext files can be
//! read too; the first bytes identify the format.

use crate::keys::{ENCRYPTION_OVERHEAD_BYTES, Keys};
use ring::rand::{SecureRandom as _, SystemRandom};
use std::borrow::Borrow;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

const MAGIC: &[u8; 8] = b"FENPARTS";
const FILE_ID_BYTES: usize = 16;
const HEADER_BYTES: u64 = (MAGIC.len() + FILE_ID_BYTES) as u64;
/// The plaintext size of a chunk.
const CHUNK_BYTES: usize = 64 << 10;
const ENCRYPTED_CHUNK_BYTES: u64 = CHUNK_BYTES as u64 + ENCRYPTION_OVERHEAD_BYTES;

type FileId = [u8; FILE_ID_BYTES];

/// Returns the name under which a chunk is sealed.
fn chunk_associated_data(file_id: &FileId, number: u64, is_last: bool) -> String {
    let file_id = u128::from_be_bytes(*file_id);
    format!("{file_id:032x} {number}{}", if is_last { " last" } else { "" })
}

/// Writes an encrypted file sequentially.
pub struct EncryptedWriter<W: Write> {
    inner: W,
    keys: Arc<Keys>,
    file_id: FileId,
    chunk_index: u64,
    chunk_buffer: Vec<u8>,
}

impl<W: Write> EncryptedWriter<W> {
    /// Starts a new file, encrypted with the first key.
    ///
    /// # Errors
    /// Returns an error if the header cannot be written.
    pub fn new(mut inner: W, keys: Arc<Keys>) -> io::Result<Self> {
        let mut file_id = [0; FILE_ID_BYTES];
        SystemRandom::new()
            .fill(&mut file_id)
            .map_err(|_| io::Error::other("the system's random number generator failed"))?;
        inner.write_all(MAGIC)?;
        inner.write_all(&file_id)?;
        Ok(Self { inner, keys, file_id, chunk_index: 0, chunk_buffer: Vec::with_capacity(CHUNK_BYTES) })
    }

    fn seal(&mut self, is_last: bool) -> io::Result<()> {
        let name = chunk_associated_data(&self.file_id, self.chunk_index, is_last);
        let sealed = self.keys.seal(&name, &self.chunk_buffer).map_err(io::Error::other)?;
        self.inner.write_all(&sealed)?;
        self.chunk_index += 1;
        self.chunk_buffer.clear();
        Ok(())
    }

    /// Writes the last chunk. Without this call, the file cannot be read.
    ///
    /// # Errors
    /// Returns an error if the chunk cannot be written.
    pub fn finish(mut self) -> io::Result<W> {
        self.seal(true)?;
        self.inner.flush()?;
        Ok(self.inner)
    }
}

impl<W: Write> Write for EncryptedWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // A full chunk is buffered until more data arrives, because it may be the last one.
        if self.chunk_buffer.len() == CHUNK_BYTES {
            self.seal(false)?;
        }
        let size = bytes.len().min(CHUNK_BYTES - self.chunk_buffer.len());
        self.chunk_buffer.extend_from_slice(&bytes[..size]);
        Ok(size)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A random-access reader for a file, encrypted or not.
#[derive(Debug)]
pub struct FileContentReader {
    file: File,
    size: u64,
    encrypted_chunks: Option<EncryptedChunks>,
}

#[derive(Debug)]
struct EncryptedChunks {
    keys: Arc<Keys>,
    file_id: FileId,
    /// Number of chunks.
    chunk_count: u64,
    /// The most recently read chunk.
    cached_chunk: Mutex<Option<(u64, Vec<u8>)>>,
}

/// Returns whether a file uses chunked encryption.
///
/// # Errors
/// Returns an error if the file cannot be read.
pub fn is_encrypted(file: &File) -> io::Result<bool> {
    let mut magic = [0; MAGIC.len()];
    Ok(file.read_at(&mut magic, 0)? == magic.len() && magic == *MAGIC)
}

/// Returns whether an encrypted file's first chunk names a key that is not among `keys`.
///
/// # Errors
/// Returns an error if the file cannot be read or is truncated.
pub fn lacks_key_for(file: &File, keys: &Keys) -> io::Result<bool> {
    let mut header = [0; crate::keys::HEADER_BYTES];
    file.read_exact_at(&mut header, HEADER_BYTES)?;
    Ok(keys.lacks_key_for(&header))
}

impl FileContentReader {
    /// Opens a file. `keys` is called only if the file is encrypted.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read, no key is available, or the file is truncated.
    pub fn open(path: &Path, keys: impl FnOnce() -> io::Result<Option<Arc<Keys>>>) -> io::Result<Self> {
        let file = File::open(path)?;
        let length = file.metadata()?.len();
        if !is_encrypted(&file)? {
            return Ok(Self { file, size: length, encrypted_chunks: None });
        }
        let keys = keys()?.ok_or_else(|| io::Error::other("it is encrypted, and no key is specified"))?;
        let mut file_id = [0; FILE_ID_BYTES];
        file.read_exact_at(&mut file_id, MAGIC.len() as u64)?;
        let content = length.saturating_sub(HEADER_BYTES);
        let chunk_count = content.div_ceil(ENCRYPTED_CHUNK_BYTES);
        let size = content.checked_sub(chunk_count * ENCRYPTION_OVERHEAD_BYTES).filter(|_| chunk_count > 0);
        let size = size.ok_or_else(|| io::Error::other("the encrypted file is truncated"))?;
        let mut sealed = EncryptedChunks { keys, file_id, chunk_count, cached_chunk: Mutex::default() };
        // Decrypt the last chunk now, to report truncation before any content is used.
        let last = chunk_count.saturating_sub(1);
        sealed.cached_chunk = Mutex::new(Some((last, read_chunk(&file, &sealed, last)?)));
        Ok(Self { file, size, encrypted_chunks: Some(sealed) })
    }

    /// Returns the plaintext size in bytes.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Returns whether the file is encrypted with the newest key; `false` for a plaintext file, which needs
    /// no key.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read.
    pub fn is_under_newest_key(&self) -> io::Result<bool> {
        let Some(sealed) = &self.encrypted_chunks else { return Ok(false) };
        let mut header = [0; crate::keys::HEADER_BYTES];
        self.file.read_exact_at(&mut header, HEADER_BYTES)?;
        Ok(sealed.keys.uses_newest_key(&header))
    }

    /// Reads plaintext at an offset, like [`FileExt::read_at`](std::os::unix::fs::FileExt::read_at).
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or was modified.
    pub fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let Some(sealed) = &self.encrypted_chunks else { return self.file.read_at(buffer, offset) };
        let number = offset / CHUNK_BYTES as u64;
        if number >= sealed.chunk_count {
            return Ok(0);
        }
        let mut last = sealed.cached_chunk.lock().unwrap_or_else(PoisonError::into_inner);
        if last.as_ref().is_none_or(|(cached_number, _)| *cached_number != number) {
            *last = Some((number, read_chunk(&self.file, sealed, number)?));
        }
        let chunk = last.as_ref().map_or(&[][..], |(_, chunk)| chunk);
        let offset_in_chunk = usize::try_from(offset % CHUNK_BYTES as u64).unwrap_or(usize::MAX);
        let available = chunk.get(offset_in_chunk..).unwrap_or_default();
        let size = available.len().min(buffer.len());
        buffer[..size].copy_from_slice(&available[..size]);
        Ok(size)
    }

    /// Returns a reader that starts at an offset.
    pub fn reader_at(&self, offset: u64) -> DecryptingReader<&Self> {
        DecryptingReader { content_reader: self, offset }
    }
}

fn read_chunk(file: &File, sealed: &EncryptedChunks, number: u64) -> io::Result<Vec<u8>> {
    let offset = HEADER_BYTES + number * ENCRYPTED_CHUNK_BYTES;
    let length = file.metadata()?.len().saturating_sub(offset).min(ENCRYPTED_CHUNK_BYTES);
    let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
    file.read_exact_at(&mut bytes, offset)?;
    let name = chunk_associated_data(&sealed.file_id, number, number + 1 == sealed.chunk_count);
    sealed.keys.open(&name, bytes).map_err(io::Error::other)
}

/// A sequential reader of a borrowed or owned [`FileContentReader`].
#[derive(Debug)]
pub struct DecryptingReader<R> {
    content_reader: R,
    offset: u64,
}

/// A sequential reader that owns the file.
pub type OwnedDecryptingReader = DecryptingReader<FileContentReader>;

impl From<FileContentReader> for OwnedDecryptingReader {
    fn from(content_reader: FileContentReader) -> Self {
        Self { content_reader, offset: 0 }
    }
}

impl<R: Borrow<FileContentReader>> Read for DecryptingReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let size = self.content_reader.borrow().read_at(buffer, self.offset)?;
        self.offset += u64::try_from(size).unwrap_or_default();
        Ok(size)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

    use super::*;

    fn test_keys(text: &str) -> Arc<Keys> {
        Arc::new(Keys::read(text).unwrap())
    }

    fn open(path: &Path, keys: &Arc<Keys>) -> io::Result<FileContentReader> {
        FileContentReader::open(path, || Ok(Some(keys.clone())))
    }

    #[test]
    fn reads_at_any_offset_and_detects_tampering() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let (old, new) = ("11".repeat(32), "22".repeat(32));
        let (old_keys, rotated_keys) = (test_keys(&old), test_keys(&format!("{new}\n{old}")));
        for size in [0, 1, CHUNK_BYTES - 1, CHUNK_BYTES, CHUNK_BYTES + 1, 3 * CHUNK_BYTES] {
            let plain: Vec<u8> = (0..=250).cycle().take(size).collect();
            let mut writer = EncryptedWriter::new(Vec::new(), old_keys.clone()).unwrap();
            plain.chunks(1_000).for_each(|part| writer.write_all(part).unwrap());
            let written = writer.finish().unwrap();
            std::fs::write(&path, &written).unwrap();
            let content = open(&path, &rotated_keys).unwrap();
            assert_eq!(content.size(), size as u64);
            assert!(
                !content.is_under_newest_key().unwrap()
                    && open(&path, &old_keys).unwrap().is_under_newest_key().unwrap()
            );
            let mut read = Vec::new();
            OwnedDecryptingReader::from(content).read_to_end(&mut read).unwrap();
            assert_eq!(read, plain);
            let mut end = Vec::new();
            open(&path, &rotated_keys).unwrap().reader_at(size as u64 / 2).read_to_end(&mut end).unwrap();
            assert_eq!(end, plain[size / 2..]);

            assert!(open(&path, &test_keys(&new)).unwrap_err().to_string().contains("not given"));
            assert!(
                FileContentReader::open(&path, || Ok(None))
                    .unwrap_err()
                    .to_string()
                    .contains("no key is specified")
            );
            for cut in [
                written.len() - 1,
                written.len().saturating_sub(usize::try_from(ENCRYPTED_CHUNK_BYTES).unwrap()).max(24),
            ] {
                std::fs::write(&path, &written[..cut]).unwrap();
                assert!(open(&path, &rotated_keys).is_err(), "{size} bytes, truncated at {cut}");
            }
            let mut tampered = written.clone();
            *tampered.last_mut().unwrap() ^= 1;
            std::fs::write(&path, &tampered).unwrap();
            assert!(open(&path, &rotated_keys).is_err());
        }
        std::fs::write(&path, b"plain").unwrap();
        let content =
            FileContentReader::open(&path, || unreachable!("a plaintext file needs no keys")).unwrap();
        let mut read = String::new();
        content.reader_at(2).read_to_string(&mut read).unwrap();
        assert_eq!((content.size(), read.as_str()), (5, "ain"));
    }
}
