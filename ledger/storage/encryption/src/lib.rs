//! File encryption with the bank's key, which is loaded from a file or a command and can be rotated.
//!
//! [`keys`] encrypts files that are read and written whole, such as backup files. [`chunked`] encrypts files
//! that are written sequentially and read at arbitrary offsets, such as payment files.

pub mod chunked;
mod error;
pub mod keys;

pub use chunked::{EncryptedWriter, FileContentReader};
pub use error::{CipherError, LoadKeysError, ParseKeysError};
pub use keys::Keys;
