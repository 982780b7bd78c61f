//! The erasures of an embedded ledger. Each backup lists them, so that a restore of an older one can repeat them.
//!
//! A tombstone cannot serve for this, because entering the customer again replaces it. An erasure therefore names the
//! key that it destroyed, and applies only to a record under that key.

use crate::sealed::{EntryKind, SealedEntry};
use data_encoding::HEXLOWER;
use ring::digest::{SHA256, digest};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;

const FILE_NAME: &str = "erasures";

/// The erasure of a customer's record or of a payment's purpose.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct RecordErasure {
    pub(crate) kind: EntryKind,
    pub(crate) number: u64,
    key_sha256: String,
}

impl RecordErasure {
    /// Returns the erasure that destroys this entry's key.
    pub(crate) fn of(entry: &SealedEntry) -> Self {
        let key_sha256 = HEXLOWER.encode(digest(&SHA256, &entry.key).as_ref());
        Self { kind: entry.kind, number: entry.subject_id, key_sha256 }
    }
}

/// The file `erasures` in the directory whose data was erased. Each line is one erasure, as JSON.
#[derive(Clone, Debug)]
pub struct ErasureList(pub PathBuf);

impl ErasureList {
    /// Reads the erasures. A line that a crash left incomplete is skipped.
    ///
    /// # Errors
    /// Returns an error if the file exists and cannot be read.
    pub fn read<T: DeserializeOwned + Ord>(&self) -> io::Result<BTreeSet<T>> {
        let bytes = match fs::read(self.0.join(FILE_NAME)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read?,
        };
        Ok(bytes.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok()).collect())
    }

    /// Appends erasures durably.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub fn append<'a, T: Serialize + 'a>(&self, erasures: impl IntoIterator<Item = &'a T>) -> io::Result<()> {
        let mut lines = Vec::new();
        for erasure in erasures {
            // The leading line break ends an incomplete line.
            lines.push(b'\n');
            serde_json::to_writer(&mut lines, erasure)?;
        }
        if lines.is_empty() {
            return Ok(());
        }
        fs::create_dir_all(&self.0)?;
        let mut file = File::options().create(true).append(true).mode(0o600).open(self.0.join(FILE_NAME))?;
        file.write_all(&lines)?;
        file.sync_all()?;
        File::open(&self.0)?.sync_all()
    }
}
