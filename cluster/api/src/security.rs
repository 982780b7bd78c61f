//! A client's TLS identity and trusted CA.

use std::io;
use std::path::{Path, PathBuf};
use thiserror::Error;

/// A certificate, key or token file that cannot be read.
#[derive(Debug, Error)]
#[error("{}: {source}", .path.display())]
pub struct ReadFileError {
    /// The path of the file that cannot be read.
    pub path: PathBuf,
    /// The error from the operating system.
    pub source: io::Error,
}

pub(crate) fn read_text_file(path: &Path) -> Result<String, ReadFileError> {
    std::fs::read_to_string(path).map_err(|source| ReadFileError { path: path.to_owned(), source })
}

/// A client's TLS certificates and key, in PEM format.
#[derive(Clone, Debug)]
pub struct ClientSecurity {
    /// The cluster's CA certificate.
    pub authority: String,
    /// The client's own certificate.
    pub certificate: String,
    /// The client's private key.
    pub key: String,
    /// The server name that the nodes' certificates must contain.
    pub server_name: String,
}

impl ClientSecurity {
    /// Loads `authority.pem`, `client.pem` and `client.key` from a directory.
    ///
    /// # Errors
    /// Returns an error naming the file that cannot be read and the cause.
    pub fn from_directory(directory: &Path, server_name: &str) -> Result<Self, ReadFileError> {
        let read_file = |name: &str| read_text_file(&directory.join(name));
        Ok(Self {
            authority: read_file("authority.pem")?,
            certificate: read_file("client.pem")?,
            key: read_file("client.key")?,
            server_name: server_name.to_owned(),
        })
    }
}
