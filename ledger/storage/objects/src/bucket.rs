//! The operations that Fen needs from a bucket.

use std::io;
use std::ops::Range;
use std::path::Path;

/// The objects below one prefix of a bucket. Paths are relative to that prefix. A missing object gives `NotFound`.
pub trait Bucket: Send + Sync {
    /// Reads an object.
    fn get(&self, path: &Path) -> io::Result<Vec<u8>>;
    /// Reads a range of an object, which must lie within it.
    fn get_range(&self, path: &Path, range: Range<u64>) -> io::Result<Vec<u8>>;
    /// Returns an object's length in bytes.
    fn size(&self, path: &Path) -> io::Result<u64>;
    /// Writes or replaces an object atomically and durably.
    fn put(&self, path: &Path, bytes: &[u8]) -> io::Result<()>;
    /// Writes an object only if it does not exist, and returns `AlreadyExists` otherwise.
    fn put_if_absent(&self, path: &Path, bytes: &[u8]) -> io::Result<()>;
    /// Returns the sorted names of the objects and prefixes directly below a path.
    fn list(&self, directory: &Path) -> io::Result<Vec<String>>;
    /// Deletes an object. Succeeds if it does not exist.
    fn remove(&self, path: &Path) -> io::Result<()>;
}
