//! Files that nobody reads without the bank's key, which comes from a file or a command and can be changed.
//!
//! [`keys`] encrypts what is read and written as a whole, as a backup's files are; [`pieces`] what is written from its beginning to its
//! end and read at places, as payment files are.

pub mod keys;
pub mod chunked;

pub use keys::Keys;
pub use chunked::{EncryptedWriter, FileContent};
