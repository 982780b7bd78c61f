//! What payers wrote about standing instructions: told with every payment that one of them makes.
//!
//! The registry has instructions without it. It lies in a folder for each file by which some were given, as the texts of payment files
//! do, and on a cluster on every node. A day's file takes it over when it is made (`standing.rs`); what was erased by then is gone.
//!
//! **Invariants.** An instruction has the text that it was first given with.
//! **Limits.** Which folder has an instruction is tried out, beginning with the one that had the last.

use super::{NAMES, Recording, index, upper};
use crate::encrypted::{self, PaymentFilePart};
use crate::ids::FileIds;
use crate::item::{FilePiece, Format};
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
pub struct Given {
    /// How many were taken.
    pub given: u64,
    /// How many were known already.
    pub known: u64,
    /// The others by their names, with the reason.
    pub refused: Vec<(String, String)>,
    /// Where what payers wrote about them lies, and the key of it.
    pub texts: Option<(PathBuf, u128)>,
}

/// The upper half of the keys of such folders, by which they are told from payment files'.
fn half() -> u64 {
    upper(FileIds::new(INITIATOR, "as they were given").key())
}

/// Whether a key is of such a folder.
pub(crate) fn is_given(key: u128) -> bool {
    upper(key) == half()
}

/// Writes down what was written about instructions, while their file is read.
pub(crate) struct Giving {
    /// The folder in which all files lie.
    desk: PathBuf,
    /// Removed unless it takes its place.
    draft: TempDir,
    part: PaymentFilePart,
    recording: Recording<PaymentFilePart>,
    items: u64,
}

impl Giving {
    /// In a folder of its own among these.
    pub(crate) fn begin(desk: &Path) -> io::Result<Self> {
        fs::create_dir_all(desk)?;
        let draft = tempfile::Builder::new().prefix("given-").tempdir_in(desk)?;
        let part = PaymentFilePart::create(&draft.path().join(NAMES[0]))?;
        let recording = Recording::new(part.clone());
        Ok(Self { desk: desk.to_owned(), draft, part, recording, items: 0 })
    }

    /// Takes a block, or an item whose text is to be kept.
    pub(crate) fn piece(&mut self, piece: &FilePiece, format: Format) -> io::Result<()> {
        self.items += u64::from(matches!(piece, FilePiece::Item(_)));
        self.recording.piece(piece, format)
    }

    /// Puts it in its place, durable, and gives its folder and key; nothing where no item came.
    pub(crate) fn finish(self) -> io::Result<Option<(PathBuf, u128)>> {
        self.recording.finish()?;
        self.part.finish()?;
        if self.items == 0 {
            return Ok(None);
        }
        let draft = self.draft.path();
        let mut texts = encrypted::read(&draft.join(NAMES[0]))?;
        let mut hash = Sha256::new();
        io::copy(&mut texts, &mut hash)?;
        let content: [u8; 32] = hash.finalize().into();
        let own = content.iter().take(8).fold(0, |own: u128, byte| own << 8 | u128::from(*byte));
        let key = u128::from(half()) << 64 | own;
        index(draft, FileIds::of_key(key))?;
        let folder = self.desk.join(format!("{key:032x}-{}", HEXLOWER.encode(&content[..4])));
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        fs::rename(draft, &folder)?;
        File::open(&self.desk)?.sync_all()?;
        Ok(Some((folder, key)))
    }
}
