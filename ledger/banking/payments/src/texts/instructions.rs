//! What payers wrote about standing instructions: told with every payment that one of them makes.
//!
//! The registry has instructions without it. It lies in a folder for each file by which some were given, as the texts of payment files
//! do, and on a cluster on every node. A day's file takes it over when it is made (`standing.rs`); what was erased by then is gone.
//!
//! **Invariants.** An instruction has the text that it was first given with.
//! **Limits.** Which folder has an instruction is tried out, beginning with the one that had the last.

use super::{FILE_NAMES, RecordWriter, index, upper_half};
use crate::encrypted::{self, PaymentFilePart};
use crate::ids::FileIds;
use crate::item::{FileElement, Format};
use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// Who makes these files.
pub(crate) const INITIATOR: &str = "standing instructions";

/// What became of a file of instructions.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct RegistrationSummary {
    /// How many were taken.
    pub created: u64,
    /// How many were known already.
    pub existing: u64,
    /// The others by their names, with the reason.
    pub rejected: Vec<(String, String)>,
    /// Where what payers wrote about them lies, and the key of it.
    pub texts: Option<(PathBuf, u128)>,
}

/// The upper half of the keys of such folders, by which they are told from payment files'.
fn key_prefix() -> u64 {
    upper_half(FileIds::new(INITIATOR, "as they were given").key())
}

/// Whether a key is of such a folder.
pub(crate) fn is_instruction_key(key: u128) -> bool {
    upper_half(key) == key_prefix()
}

/// Writes down what was written about instructions, while their file is read.
pub(crate) struct InstructionTextWriter {
    /// The folder in which all files lie.
    root: PathBuf,
    /// Removed unless it takes its place.
    draft: TempDir,
    part: PaymentFilePart,
    writer: RecordWriter<PaymentFilePart>,
    items: u64,
}

impl InstructionTextWriter {
    /// In a folder of its own among these.
    pub(crate) fn begin(root: &Path) -> io::Result<Self> {
        fs::create_dir_all(root)?;
        let draft = tempfile::Builder::new().prefix("given-").tempdir_in(root)?;
        let part = PaymentFilePart::create(&draft.path().join(FILE_NAMES[0]))?;
        let writer = RecordWriter::new(part.clone());
        Ok(Self { root: root.to_owned(), draft, part, writer, items: 0 })
    }

    /// Takes a block, or an item whose text is to be kept.
    pub(crate) fn append(&mut self, append: &FileElement, format: Format) -> io::Result<()> {
        self.items += u64::from(matches!(append, FileElement::Item(_)));
        self.writer.append(append, format)
    }

    /// Puts it in its place, durable, and gives its folder and key; nothing where no item came.
    pub(crate) fn finish(self) -> io::Result<Option<(PathBuf, u128)>> {
        self.writer.finish()?;
        self.part.finish()?;
        if self.items == 0 {
            return Ok(None);
        }
        let draft = self.draft.path();
        let mut texts = encrypted::read(&draft.join(FILE_NAMES[0]))?;
        let mut hash = Sha256::new();
        io::copy(&mut texts, &mut hash)?;
        let content: [u8; 32] = hash.finalize().into();
        let hash_prefix = content.iter().take(8).fold(0, |hash_prefix: u128, byte| hash_prefix << 8 | u128::from(*byte));
        let key = u128::from(key_prefix()) << 64 | hash_prefix;
        index(draft, FileIds::from_key(key))?;
        let directory = self.root.join(format!("{key:032x}-{}", HEXLOWER.encode(&content[..4])));
        if directory.exists() {
            fs::remove_dir_all(&directory)?;
        }
        fs::rename(draft, &directory)?;
        File::open(&self.root)?.sync_all()?;
        Ok(Some((directory, key)))
    }
}
