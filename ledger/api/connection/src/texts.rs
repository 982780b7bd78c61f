//! What payers wrote in payment files: the nodes of a cluster keep it beside the books, until it is erased.
//!
//! It is personal data, so no command and no question has it. What the bytes mean is `fen-payments`' matter.

use crate::ConnectionError;
use std::fmt::Debug;

/// A piece of a file's texts on its way to the nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TextsChunk {
    /// The file's key.
    pub key: u128,
    /// Whether the file pays loans out or repays them.
    pub has_loans: bool,
    /// Where the piece begins.
    pub offset: u64,
    /// Its bytes.
    pub content: Vec<u8>,
    /// How long all of it is.
    pub size: u64,
}

/// The nodes of a cluster, as far as they keep texts.
pub trait TextNodes: Debug + Send + Sync {
    /// Has all nodes keep a piece; names those that don't, with the reason.
    ///
    /// # Errors
    /// Where no node can be asked; so with all that follow.
    fn store(&self, chunk: TextsChunk) -> Result<Vec<String>, ConnectionError>;

    /// Some bytes of a file's texts, and how long all of it is; zero where no node has it.
    ///
    /// # Errors
    /// See above.
    fn read(&self, key: u128, offset: u64, length: u64) -> Result<(Vec<u8>, u64), ConnectionError>;

    /// The files of which there are texts, or those of them with loans.
    ///
    /// # Errors
    /// See above.
    fn keys(&self, loans_only: bool) -> Result<Vec<u128>, ConnectionError>;

    /// Has all nodes erase a file's texts, or so many bytes from a place on; names those that don't.
    ///
    /// # Errors
    /// See above.
    fn erase(&self, key: u128, range: Option<(u64, u64)>) -> Result<Vec<String>, ConnectionError>;
}
