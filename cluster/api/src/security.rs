//! What a client shows and whom it trusts.

use std::path::Path;

/// Certificates, in PEM.
#[derive(Clone, Debug)]
pub struct ClientSecurity {
    /// The cluster's authority.
    pub authority: String,
    /// The client's own certificate.
    pub certificate: String,
    /// And its key.
    pub key: String,
    /// The name in the nodes' certificates under which clients reach them.
    pub server_name: String,
}

impl ClientSecurity {
    /// From a folder with `authority.pem`, `client.pem` and `client.key`.
    ///
    /// # Errors
    /// The file that cannot be read, and why.
    pub fn in_folder(directory: &Path, server_name: &str) -> Result<Self, String> {
        let read_file = |name: &str| {
            let path = directory.join(name);
            std::fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))
        };
        Ok(Self {
            authority: read_file("authority.pem")?,
            certificate: read_file("client.pem")?,
            key: read_file("client.key")?,
            server_name: server_name.to_owned(),
        })
    }
}
