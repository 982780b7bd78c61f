//! Checks the bytes of each file format against those that a release wrote under the same version number, as
//! listed in `compat/formats.txt`.
//!
//! A crate with its own file formats checks them against the list in its own test, using
//! [`assert_unchanged`].

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::{Read as _, Seek as _, Write as _};
use std::path::Path;

/// Returns the hex-encoded SHA-256 of the concatenated parts.
pub fn hash(parts: &[&[u8]]) -> String {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update(part);
    }
    HEXLOWER.encode(&hasher.finalize())
}

/// Asserts that a file format's current bytes match those that a release wrote under the same version number;
/// `kind` ends with that number. While a release is being recorded (`FEN_KEEP`), new version numbers are
/// appended to the list.
///
/// # Panics
/// Panics if the bytes differ.
pub fn assert_unchanged(kind: &str, parts: &[&[u8]]) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("formats.txt");
    let mut file = File::options().read(true).append(true).open(&path).expect("formats.txt can be opened");
    file.lock().expect("formats.txt can be locked against concurrent tests");
    let mut text = String::new();
    file.read_to_string(&mut text).expect("formats.txt can be read");
    let current = hash(parts);
    let released = text
        .lines()
        .filter(|line| !line.starts_with('#'))
        .find_map(|line| line.rsplit_once(' ').filter(|(known, _)| *known == kind));
    match released {
        Some((_, released)) => assert_eq!(
            released, current,
            "{kind}: the bytes differ from those written by a released version. Increment the format \
             version in the writer, keep reading the old version, and list both in the table in \
             docs/storage.md"
        ),
        // A format that has not been released may still change.
        None if std::env::var_os("FEN_KEEP").is_some() => {
            file.seek(std::io::SeekFrom::End(0)).expect("seeking to the end of formats.txt succeeds");
            writeln!(file, "{kind} {current}").expect("formats.txt can be written");
        }
        None => {}
    }
}
