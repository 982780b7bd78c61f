//! The bytes of each kind of file, by the number under which a release wrote them: `compat/formats.txt`.
//!
//! A crate whose files are its own holds them against the list in a test of its own, by [`hold`].

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::{Read as _, Seek as _, Write as _};
use std::path::Path;

/// SHA-256 over these parts, in hexadecimal digits.
pub fn hash(parts: &[&[u8]]) -> String {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update(part);
    }
    HEXLOWER.encode(&hasher.finalize())
}

/// Holds the bytes that a kind of file has now against those that a release wrote under the same number; `kind` ends with that number.
/// While a release is being kept (`FEN_KEEP`), those of a new number are added to the list.
///
/// # Panics
/// Where they differ.
pub fn assert_unchanged(kind: &str, parts: &[&[u8]]) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("formats.txt");
    let mut file = File::options().read(true).append(true).open(&path).expect("the list can be opened");
    file.lock().expect("tests add to it one after the other");
    let mut text = String::new();
    file.read_to_string(&mut text).expect("the list can be read");
    let current = hash(parts);
    let released = text
        .lines()
        .filter(|line| !line.starts_with('#'))
        .find_map(|line| line.rsplit_once(' ').filter(|(known, _)| *known == kind));
    match released {
        Some((_, released)) => assert_eq!(
            released, current,
            "{kind}: its bytes are others than a released version wrote. Give this kind of file the next number where it is written, \
             read the old one on, and keep both in the table of docs/storage.md"
        ),
        // What no release has written may still change.
        None if std::env::var_os("FEN_KEEP").is_some() => {
            file.seek(std::io::SeekFrom::End(0)).expect("the list has an end");
            writeln!(file, "{kind} {current}").expect("the list can be written");
        }
        None => {}
    }
}
