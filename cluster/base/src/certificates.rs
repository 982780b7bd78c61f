//! The CA directory, kept on a machine that runs no node. It issues and revokes the certificates of nodes and
//! clients.
//!
//! ```text
//! authority.pem   the CA certificate, trusted by every node and client
//! authority.key   the CA key, which issues node and client certificates
//! backup.key      the key of backups and of the log archive, for every node
//! revoked.pem     the list of revoked certificates, for every node
//! ```
//! Nodes reload their files when they change, so a certificate is renewed by replacing its file.

use crate::config::{BACKUP_KEY_FILE_NAME, Config};
use fen_access::Principal;
use fen_access::principal::PrincipalKind;
use fen_encryption::Keys;
use fen_net::{CertificateAuthority, NetError, NodeId, SHARED_NODE_DNS_NAME, certificate_expiry, node_name};
use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::net::IpAddr;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use thiserror::Error;

/// When a local cluster starts, it renews certificates that expire within this many days.
const RENEW_BEFORE_EXPIRY_DAYS: i64 = 30;

/// The name of a local cluster's own client certificate, which is its administrator.
pub(crate) const LOCAL_ADMINISTRATOR: &str = "client";

/// The maximum validity of a user or service certificate, in days.
const PRINCIPAL_DAYS_MAX: u16 = 825;

/// An error in issuing or revoking a certificate.
#[derive(Debug, Error)]
pub enum CertificateError {
    /// A file cannot be read or written.
    #[error("{path}: {source}")]
    File {
        /// The path of the file.
        path: String,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// An error from the CA.
    #[error(transparent)]
    CertificateAuthority(#[from] NetError),
    /// The request is invalid, for the given reason.
    #[error("{0}")]
    InvalidRequest(String),
}

fn file_error(path: &Path) -> impl FnOnce(io::Error) -> CertificateError {
    let path = path.display().to_string();
    move |source| CertificateError::File { path, source }
}

/// A CA stored in a directory. See the module documentation.
pub struct CaDirectory {
    dir: PathBuf,
    certificate_authority: CertificateAuthority,
    /// Whether the CA was just generated.
    pub is_newly_generated: bool,
}

impl CaDirectory {
    /// Opens the CA in a directory, generating a new one if there is none.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be read or written, or holds only one of the CA's certificate
    /// and key.
    pub fn open_or_create(dir: &Path) -> Result<Self, CertificateError> {
        let (certificate, key) = (dir.join("authority.pem"), dir.join("authority.key"));
        if certificate.exists() || key.exists() {
            return Self::open(dir);
        }
        fs::create_dir_all(dir).map_err(file_error(dir))?;
        let certificate_authority = CertificateAuthority::create()?;
        write_owner_only_file(&key, certificate_authority.key()).map_err(file_error(&key))?;
        write_owner_only_file(&certificate, certificate_authority.certificate())
            .map_err(file_error(&certificate))?;
        Ok(Self { dir: dir.to_path_buf(), certificate_authority, is_newly_generated: true })
    }

    /// Opens the CA in a directory.
    ///
    /// # Errors
    /// Returns an error if the CA is missing or cannot be read.
    pub fn open(dir: &Path) -> Result<Self, CertificateError> {
        let read = |name: &str| {
            let path = dir.join(name);
            fs::read_to_string(&path).map_err(file_error(&path))
        };
        let certificate_authority =
            CertificateAuthority::load(&read("authority.pem")?, &read("authority.key")?)?;
        Ok(Self { dir: dir.to_path_buf(), certificate_authority, is_newly_generated: false })
    }

    /// Writes a node's certificate, key, trusted CA certificate and backup key to the files named in its configuration.
    ///
    /// # Errors
    /// Returns an error if the configuration names no files or they cannot be written.
    pub fn issue_node_certificate(&self, config: &Config, days: u16) -> Result<(), CertificateError> {
        let security = &config.security;
        let (Some(authority), Some(certificate), Some(key)) =
            (&security.ca_certificate_path, &security.certificate, &security.private_key_path)
        else {
            return Err(CertificateError::InvalidRequest(format!(
                "node {} is configured for plaintext: set authority, certificate and key under \
                 [security] in its configuration",
                config.node_id
            )));
        };
        let (certificate_pem, key_pem) =
            self.certificate_authority.issue_for_days(&node_certificate_names(config), days)?;
        write_owner_only_file(key, &key_pem).map_err(file_error(key))?;
        write_owner_only_file(certificate, &certificate_pem).map_err(file_error(certificate))?;
        self.write_trust_anchor(authority)?;
        if let Some(revoked) = &security.revocation_list_path {
            write_owner_only_file(revoked, &self.read_crl()?).map_err(file_error(revoked))?;
        }
        security.backup_key_path().map_or(Ok(()), |file| self.provide_backup_key(&file))
    }

    /// Returns the file with the CA's copy of the backup key.
    pub fn backup_key_path(&self) -> PathBuf {
        self.dir.join(BACKUP_KEY_FILE_NAME)
    }

    /// Copies the backup key to a file. If the CA has none yet, it adopts the file's key or generates one. No key is
    /// ever overwritten, because backups may depend on it.
    ///
    /// # Errors
    /// Returns an error if a file cannot be read or written.
    pub fn provide_backup_key(&self, file: &Path) -> Result<(), CertificateError> {
        let own = self.backup_key_path();
        let text = match [own.as_path(), file].into_iter().find(|path| path.exists()) {
            Some(path) => fs::read_to_string(path).map_err(file_error(path))?,
            None => Keys::generate_text().map_err(io::Error::other).map_err(file_error(&own))?,
        };
        for path in [own.as_path(), file].into_iter().filter(|path| !path.exists()) {
            write_owner_only_file(path, &text).map_err(file_error(path))?;
        }
        Ok(())
    }

    /// Writes `node-ID.pem`, `node-ID.key`, `authority.pem` and `backup.key` to a directory, for nodes that are configured
    /// externally, as in Kubernetes. `hosts` lists additional names that clients use to reach the node.
    ///
    /// # Errors
    /// Returns an error if a name is not valid in a certificate or the directory cannot be written.
    pub fn issue_node_certificate_to_dir(
        &self,
        node: u64,
        hosts: &[String],
        dir: &Path,
        days: u16,
    ) -> Result<PathBuf, CertificateError> {
        fs::create_dir_all(dir).map_err(file_error(dir))?;
        let node_names = [node_name(NodeId(node)), SHARED_NODE_DNS_NAME.to_owned()];
        let names: Vec<String> = node_names.into_iter().chain(hosts.iter().cloned()).collect();
        let (text, key) = self.certificate_authority.issue_for_days(&names, days)?;
        let certificate = dir.join(format!("node-{node}.pem"));
        for (path, text) in [(certificate.with_extension("key"), &key), (certificate.clone(), &text)] {
            write_owner_only_file(&path, text).map_err(file_error(&path))?;
        }
        self.write_trust_anchor(&dir.join("authority.pem"))?;
        self.provide_backup_key(&dir.join(BACKUP_KEY_FILE_NAME))?;
        Ok(certificate)
    }

    /// Writes `authority.pem`, `client.pem` and `client.key` to a directory, in the layout that
    /// `--certificates` expects.
    ///
    /// # Errors
    /// Returns an error if the name is not valid in a certificate or the directory cannot be written.
    pub fn issue_client_certificate(
        &self,
        name: &str,
        dir: &Path,
        days: u16,
    ) -> Result<(), CertificateError> {
        let is_allowed = |character: char| character.is_ascii_alphanumeric() || character == '-';
        if name.is_empty() || name.len() > 60 || name.starts_with('-') || !name.chars().all(is_allowed) {
            let reason = format!("'{name}': a client name must be 1 to 60 letters, digits or '-'");
            return Err(CertificateError::InvalidRequest(reason));
        }
        fs::create_dir_all(dir).map_err(file_error(dir))?;
        // Client names have their own suffix, so that a client cannot be mistaken for a node.
        let (text, key) = self.certificate_authority.issue_for_days(&[format!("{name}.client.fen")], days)?;
        for (name, text) in [("client.key", &key), ("client.pem", &text)] {
            let path = dir.join(name);
            write_owner_only_file(&path, text).map_err(file_error(&path))?;
        }
        self.write_trust_anchor(&dir.join("authority.pem"))
    }

    /// Writes `authority.pem` and `client.pem` to a directory for a user or service. Without a signing
    /// request, also generates a key and writes it to `client.key`.
    ///
    /// # Errors
    /// Returns an error if the request cannot be parsed, the principal is a node, or the directory cannot be
    /// written.
    pub fn issue_principal_certificate(
        &self,
        principal: &Principal,
        request: Option<&str>,
        dir: &Path,
        days: u16,
    ) -> Result<(), CertificateError> {
        if principal.kind() == PrincipalKind::Node {
            let reason = format!("{principal}: node certificates are issued with `fen cluster issue`");
            return Err(CertificateError::InvalidRequest(reason));
        }
        if !(1..=PRINCIPAL_DAYS_MAX).contains(&days) {
            let reason = format!("{days} days: validity must be 1 to {PRINCIPAL_DAYS_MAX} days");
            return Err(CertificateError::InvalidRequest(reason));
        }
        let generated =
            request.is_none().then(|| fen_access::issue::generate_key_and_csr(principal)).transpose();
        let generated = generated.map_err(|error| CertificateError::InvalidRequest(error.to_string()))?;
        let csr = request.or_else(|| generated.as_ref().map(|(_, csr)| csr.as_str())).unwrap_or_default();
        let text =
            self.certificate_authority.sign_request(csr, (&principal.to_string(), &principal.uri()), days)?;
        fs::DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(file_error(dir))?;
        for (name, text) in
            generated.iter().map(|(key, _)| ("client.key", key)).chain([("client.pem", &text)])
        {
            let path = dir.join(name);
            write_owner_only_file(&path, text).map_err(file_error(&path))?;
        }
        self.write_trust_anchor(&dir.join("authority.pem"))
    }

    /// Adds a certificate to the certificate revocation list (CRL) and returns the path of the CRL.
    ///
    /// # Errors
    /// Returns an error if the file is not a certificate of this CA, or the CRL cannot be read or written.
    pub fn revoke(&self, certificate: &Path) -> Result<PathBuf, CertificateError> {
        self.revoke_and_merge("", certificate)
    }

    /// Revokes a certificate and also carries over this CA's entries from `cluster_crls`, the CRLs that a
    /// cluster currently uses.
    ///
    /// # Errors
    /// Returns the same errors as [`Self::revoke`].
    pub fn revoke_and_merge(
        &self,
        cluster_crls: &str,
        certificate: &Path,
    ) -> Result<PathBuf, CertificateError> {
        let text = fs::read_to_string(certificate).map_err(file_error(certificate))?;
        let crl = self
            .certificate_authority
            .issue_crl_revoking(&format!("{}\n{cluster_crls}", self.read_crl()?), &text)?;
        let path = self.dir.join("revoked.pem");
        write_owner_only_file(&path, &crl).map_err(file_error(&path))?;
        Ok(path)
    }

    /// Reads the CRL, which is empty if nothing has been revoked.
    fn read_crl(&self) -> Result<String, CertificateError> {
        let path = self.dir.join("revoked.pem");
        match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
            read => read.map_err(file_error(&path)),
        }
    }

    fn write_trust_anchor(&self, path: &Path) -> Result<(), CertificateError> {
        // Leave a file that already contains this CA unchanged: it may be the CA's own file, or list several
        // CAs.
        let is_present = fs::read_to_string(path)
            .is_ok_and(|text| text.contains(self.certificate_authority.certificate().trim()));
        if is_present {
            Ok(())
        } else {
            write_owner_only_file(path, self.certificate_authority.certificate()).map_err(file_error(path))
        }
    }
}

/// Returns the names for a node's certificate: its identities for peers and clients, and its host names and
/// addresses.
fn node_certificate_names(config: &Config) -> Vec<String> {
    let mut names = vec![node_name(config.node_id()), SHARED_NODE_DNS_NAME.to_owned()];
    let advertised = [&config.advertise.client, &config.advertise.peer].into_iter().flatten();
    let advertised =
        advertised.filter_map(|address| address.rsplit_once(':')).map(|(host, _)| host.to_owned());
    let listen_addresses = [config.client_address.ip(), config.peer_address.ip()];
    // Users usually address the local machine by this name.
    let local = listen_addresses.iter().any(IpAddr::is_loopback).then(|| "localhost".to_owned());
    let listen_addresses =
        listen_addresses.iter().filter(|address| !address.is_unspecified()).map(IpAddr::to_string);
    for name in advertised
        .chain(listen_addresses)
        .chain(local)
        .chain(config.client_limits.allowed_host_names.iter().cloned())
    {
        let name = name.trim_matches(['[', ']']).to_owned();
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

/// Renews soon-to-expire certificates in a directory that holds the CA, the nodes and a client together, as
/// in a development cluster. Also creates the backup key if it is missing.
pub(crate) fn renew_expiring_certificates(dir: &Path, nodes: &[Config]) -> Result<(), CertificateError> {
    let now = jiff::Timestamp::now().as_second();
    let expires_soon = |path: &Path| {
        let expiry = fs::read_to_string(path).ok().and_then(|text| certificate_expiry(&text));
        expiry.is_some_and(|expiry| expiry - now < RENEW_BEFORE_EXPIRY_DAYS * 86_400)
    };
    if let Some(file) =
        nodes.first().and_then(|node| node.security.backup_key_path()).filter(|file| !file.exists())
    {
        CaDirectory::open(dir)?.provide_backup_key(&file)?;
    }
    let client = dir.join("client.pem");
    let nodes = nodes.iter().filter(|node| node.security.certificate.as_deref().is_some_and(expires_soon));
    let nodes: Vec<&Config> = nodes.collect();
    if nodes.is_empty() && !expires_soon(&client) {
        return Ok(());
    }
    let authority = CaDirectory::open(dir)?;
    nodes
        .into_iter()
        .try_for_each(|node| authority.issue_node_certificate(node, fen_net::CERTIFICATE_VALIDITY_DAYS))?;
    if expires_soon(&client) {
        authority.issue_client_certificate(LOCAL_ADMINISTRATOR, dir, fen_net::CERTIFICATE_VALIDITY_DAYS)
    } else {
        Ok(())
    }
}

/// Atomically writes a file that only its owner can access.
pub fn write_owner_only_file(path: &Path, text: &str) -> io::Result<()> {
    use std::os::unix::fs::OpenOptionsExt as _;
    let mut temp_path = path.as_os_str().to_owned();
    temp_path.push(".draft");
    let temp_path = PathBuf::from(temp_path);
    match fs::remove_file(&temp_path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(()) | Err(_) => {}
    }
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temp_path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(&temp_path, path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::{LocalClusterLayout, NodeIpAssignment};

    #[test]
    fn ca_directory_issues_and_revokes_certificates() {
        let dir = tempfile::tempdir().unwrap();
        let layout = LocalClusterLayout {
            node_count: 1,
            first_client_port: 7001,
            is_plaintext: false,
            ip_assignment: NodeIpAssignment::Loopback,
        };
        let file = layout.ensure_config_files(&dir.path().join("nodes")).unwrap().remove(0);
        let mut config = Config::read(&file).unwrap();
        config.advertise.client = Some("node-1.bank.example:7001".to_owned());
        let authority = CaDirectory::open_or_create(&dir.path().join("authority")).unwrap();
        assert!(
            authority.is_newly_generated
                && !CaDirectory::open_or_create(&authority.dir).unwrap().is_newly_generated
        );
        authority.issue_node_certificate(&config, 90).unwrap();
        let pem = config.read_pem_credentials().unwrap().unwrap();
        assert_eq!(
            fen_net::certificate_names(&pem.certificate),
            ["node-1.fen", "nodes.fen", "node-1.bank.example", "localhost"],
        );
        assert_eq!(
            pem.ca_certificate,
            authority.certificate_authority.certificate(),
            "the node trusts its issuer"
        );
        let days =
            (certificate_expiry(&pem.certificate).unwrap() - jiff::Timestamp::now().as_second()) / 86_400;
        assert!((89..=90).contains(&days), "{days}");

        let client = dir.path().join("payroll");
        authority.issue_client_certificate("payroll", &client, 90).unwrap();
        assert!(authority.issue_client_certificate("node-1.fen", &client, 90).is_err());
        assert_eq!(fs::read_to_string(client.join("authority.pem")).unwrap(), pem.ca_certificate);
        let crl = authority.revoke(&client.join("client.pem")).unwrap();
        config.security.revocation_list_path = Some(crl);
        fen_net::Credentials::new(config.read_tls_credentials().unwrap().unwrap()).unwrap();
        let (teller, manager): (Principal, Principal) =
            ("clerk-1".parse().unwrap(), "chief".parse().unwrap());
        let (_, request) = fen_access::issue::generate_key_and_csr(&manager).unwrap();
        let out = dir.path().join("clerk-1");
        authority.issue_principal_certificate(&teller, Some(&request), &out, 90).unwrap();
        let issued = fs::read_to_string(out.join("client.pem")).unwrap();
        let (_, pem) = x509_parser::pem::parse_x509_pem(issued.as_bytes()).unwrap();
        let principal = Principal::from_certificate(&pem.contents).unwrap();
        assert_eq!(
            principal,
            Some(teller.clone()),
            "the CA determines the principal, not the signing request"
        );
        assert!(!out.join("client.key").exists(), "the key stays with the requester");
        authority.issue_principal_certificate(&teller, None, &out, 90).unwrap();
        assert!(out.join("client.key").exists());
        let error = authority
            .issue_principal_certificate(&teller, Some("no request"), &out, 90)
            .unwrap_err()
            .to_string();
        assert!(error.contains("signing request"), "{error}");
        assert!(
            authority
                .issue_principal_certificate(&teller, None, &out, 0)
                .unwrap_err()
                .to_string()
                .contains("1 to 825")
        );
        assert!(authority.issue_principal_certificate(&"node/1".parse().unwrap(), None, &out, 90).is_err());

        let foreign_certificate = dir.path().join("nodes/client.pem");
        assert!(
            authority
                .revoke(&foreign_certificate)
                .unwrap_err()
                .to_string()
                .contains("was not issued by this CA")
        );
    }
}
