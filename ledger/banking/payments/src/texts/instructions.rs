//! Remittance texts of standing instructions. They are shown with every payment that an instruction makes.
//!
//! The registry stores instructions without their texts. Like the texts of payment files, they are stored in
//! one directory per submitted file, and on every node of a cluster. A day's file copies them when it is
//! generated (`standing.rs`), so texts erased before then are omitted.
//!
//! **Invariants.** An instruction keeps the text that it was created with. **Limits.** An instruction is
//! located by trying each directory, starting with the one that matched last.

use super::{FILE_NAMES, RecordWriter, build_text_index, upper_half};
use crate::encrypted::{self, StorePartWriter};
use crate::ids::{FileIds, INITIATING_PARTY};
use crate::item::{FileElement, PaymentFileFormat};
use data_encoding::HEXLOWER;
use digest_io::IoWrapper;
use fen_book::payment_files::BatchAcceptanceMode;
use sha2::{Digest as _, Sha256};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// The result of registering a file of instructions.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct RegistrationSummary {
    /// The number of instructions created.
    pub created: u64,
    /// The number of instructions that already existed.
    pub existing: u64,
    /// The names of the rejected instructions, each with the reason.
    pub rejected: Vec<(String, String)>,
    /// The directory and key of their remittance texts.
    pub remittance_location: Option<(PathBuf, u128)>,
}

/// Returns the upper half shared by the keys of these directories, which distinguishes them from payment
/// files.
fn instruction_key_prefix() -> u64 {
    /// An input to the derivation of stored keys, which must not change.
    const KEY_DERIVATION_SEED: &str = "as they were given";
    upper_half(FileIds::new(INITIATING_PARTY, KEY_DERIVATION_SEED).key())
}

/// Returns whether a key belongs to a directory of instruction texts.
pub(crate) fn is_instruction_key(key: u128) -> bool {
    upper_half(key) == instruction_key_prefix()
}

/// Writes the texts of instructions while their file is being read.
pub(crate) struct InstructionTextWriter {
    /// The root directory of all payment files.
    root_dir: PathBuf,
    /// A temporary directory, removed unless it is renamed into place.
    temp_dir: TempDir,
    writer: RecordWriter<StorePartWriter>,
    item_count: u64,
}

impl InstructionTextWriter {
    /// Starts writing in a new temporary directory under the root.
    pub(crate) fn begin(root: &Path) -> io::Result<Self> {
        fs::create_dir_all(root)?;
        let temp_dir = tempfile::Builder::new().prefix("given-").tempdir_in(root)?;
        let writer = RecordWriter::new(StorePartWriter::create(&temp_dir.path().join(FILE_NAMES[0]))?);
        Ok(Self { root_dir: root.to_owned(), temp_dir, writer, item_count: 0 })
    }

    /// Appends a block, or an item whose text is to be stored.
    pub(crate) fn append(&mut self, append: &FileElement, format: PaymentFileFormat) -> io::Result<()> {
        self.item_count += u64::from(matches!(append, FileElement::Item(_)));
        self.writer.append(append, format)
    }

    /// Syncs the directory and moves it into place. Returns its path and key, or `None` if no item was
    /// written.
    pub(crate) fn finish(self) -> io::Result<Option<(PathBuf, u128)>> {
        self.writer.finish()?.finish()?;
        if self.item_count == 0 {
            return Ok(None);
        }
        let draft = self.temp_dir.path();
        let mut hash = IoWrapper(Sha256::new());
        io::copy(&mut encrypted::read(&draft.join(FILE_NAMES[0]))?, &mut hash)?;
        let content = hash.0.finalize();
        let hash_prefix =
            content.iter().take(8).fold(0, |hash_prefix: u128, byte| hash_prefix << 8 | u128::from(*byte));
        let key = u128::from(instruction_key_prefix()) << 64 | hash_prefix;
        build_text_index(draft, FileIds::from_key(key), BatchAcceptanceMode::Items)?;
        let directory = self.root_dir.join(format!("{key:032x}-{}", HEXLOWER.encode(&content[..4])));
        if directory.exists() {
            fs::remove_dir_all(&directory)?;
        }
        fs::rename(draft, &directory)?;
        File::open(&self.root_dir)?.sync_all()?;
        Ok(Some((directory, key)))
    }
}
