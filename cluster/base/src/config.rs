//! A node's configuration, read from one TOML file. Unknown keys are rejected, and the error names them.
//!
//! ```toml
//! cluster = "5f0c..."                  # 32 hex digits, random, generated once; the same on all nodes
//! node = 1                             # unique and never reused, not even after this node has lost its disk
//! data = "/var/lib/fen"
//! peer_address = "10.0.0.1:7101"       # the listen address for peers
//! client_address = "10.0.0.1:7001"     # the listen address for gRPC and REST clients
//! watch_address = "127.0.0.1:7201"     # optional: /metrics, /healthz and /readyz without certificates, on loopback
//! zone = "rack-1"                      # optional: the failure domain; a shard's replicas are spread over zones
//! ids_unique_per_shard = false         # optional; the same on all nodes: if true, ids are not registered on their home shards
//!
//! [security]                           # certificates in PEM; paths relative to this file
//! authority = "authority.pem"
//! certificate = "node-1.pem"
//! key = "node-1.key"
//! revoked = "revoked.pem"              # optional: certificate revocation lists, signed by the CA
//! backup_key = "backup.key"            # optional: encrypts the log archive; by default this file next to `key`
//! # or, on loopback only:
//! # plaintext = true
//!
//! [security.tokens]                    # optional: also accept bearer tokens of the bank's OpenID Connect issuer
//! issuer = "https://login.bank.example"
//! audience = "fen"
//! keys = "https://login.bank.example/keys"  # or a file
//! keys_authority = "bank.pem"          # the CA of an https URL
//! name_claim = "sub"                   # optional: the claim that holds the user name
//! services = ["payroll"]               # optional: the names that are service accounts
//!
//! [limits]                             # all optional
//! cache_mb = 64                        # the cache of recent log entries, per shard
//! replay_mb = 256                      # log size between checkpoints; each entry counts 4 KiB extra, and a day-end counts by its work
//! segment_mb = 64                      # the size of a log file; at least 4
//! kept_entries = 128                   # log entries (of up to 1 MiB) retained before a checkpoint, for lagging replicas
//!
//! [archive]                            # optional: the log archive; the same on all nodes
//! directory = "/mnt/archive/fen"       # shared by all nodes; it must exist only while it is mounted
//! every_seconds = 10                   # the maximum interval between files under load, and so the data loss if the site fails
//! log_mb_max = 2048                    # log retained per shard while the archive is unavailable; each entry counts 4 KiB extra
//!
//! [backup]                             # optional: the cluster takes backups itself; the same on all nodes
//! directory = "/backup/fen"            # shared by all nodes, or an s3:// URL
//! every_hours = 24
//! keep_days = 30                       # how far back every point in time stays restorable
//! trial_every_days = 7                 # the interval between trial restores
//!
//! [advertise]                          # optional: the external addresses, if they differ from the listen addresses; host names are allowed
//! peer = "node-1.bank.example:7101"
//! client = "node-1.bank.example:7001"
//!
//! [clients]                            # all optional: limits per client address
//! connections_max = 1024
//! unfinished_mb = 64                   # the total size of incomplete requests
//! request_seconds = 30                 # the time allowed for receiving a request
//! hosts = ["fen.bank.example"]         # additional host names that browsers may use
//! console_address = "127.0.0.1:7301"   # a loopback console for browsers without a certificate; log in with `fen console`
//!
//! [balancer]                           # all optional; the same on all nodes
//! settle_seconds = 30                  # the delay after a node joins, leaves, fails or returns
//! hold_seconds = 900                   # how long the balancer preserves a manual placement
//! lost_seconds = 900                   # the downtime after which a node's replicas are replaced
//! split_seconds = 15                   # the downtime after which a split restarts without the node
//!
//! [tempo]                              # all optional; the same on all nodes
//! heartbeat_ms = 25
//! election_ms_min = 60
//! election_ms_max = 130
//! ```

mod backup;
mod balancer;
mod tokens;

pub use backup::BackupConfig;
pub use balancer::BalancerConfig;
pub use tokens::TokensConfig;

use crate::error::{ConfigError, NodeError};
use fen_access::audit::AuditFileLimits;
use fen_api::{ClientSecurity, wire};
use fen_net::{ClusterId, NodeId, PemBundle};
use fen_raft::RaftTiming;
use fen_tabular::{from_toml, read_document_file};
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

/// Maximum request size, in MiB. Equal to the maximum line length of `fen exec`.
pub const REQUEST_MB_MAX: usize = 16;

/// The name of the backup key's file, in the CA's directory and next to each node's private key.
pub const BACKUP_KEY_FILE_NAME: &str = "backup.key";

/// Returns the backup key's file that the environment names. It takes precedence over a configuration's.
pub fn backup_key_path_from_environment() -> Option<PathBuf> {
    std::env::var_os("FEN_ARCHIVE_KEY_FILE").filter(|file| !file.is_empty()).map(PathBuf::from)
}

/// A node's configuration. See the module documentation.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The cluster's id in hex.
    #[serde(rename = "cluster")]
    pub cluster_id: String,
    /// The node's id.
    #[serde(rename = "node")]
    pub node_id: u64,
    /// The data directory.
    #[serde(rename = "data")]
    pub data_dir: PathBuf,
    /// The listen address for peers.
    pub peer_address: SocketAddr,
    /// The listen address for clients.
    pub client_address: SocketAddr,
    /// The listen address for plaintext metrics and health endpoints. Loopback only. These endpoints are
    /// always also served on the client address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "watch_address")]
    pub monitoring_address: Option<SocketAddr>,
    /// The node's failure domain, such as a rack or an availability zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Whether the node skips the registration of ids, so that payers on different shards can use the same one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub ids_unique_per_shard: bool,
    /// Connection security settings.
    pub security: SecurityConfig,
    /// Memory and disk limits.
    #[serde(default)]
    pub limits: NodeResourceLimits,
    /// Heartbeat and election timing.
    #[serde(default)]
    #[serde(rename = "tempo")]
    pub raft_timing: TimingConfig,
    /// The addresses at which others reach this node.
    #[serde(default, skip_serializing_if = "is_default")]
    pub advertise: AdvertiseConfig,
    /// Resource limits for clients.
    #[serde(default, skip_serializing_if = "is_default")]
    #[serde(rename = "clients")]
    pub client_limits: ClientLimits,
    /// The log archive, if enabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveConfig>,
    /// Scheduled backups, if enabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupConfig>,
    /// Audit trail retention.
    #[serde(default, skip_serializing_if = "is_default")]
    pub audit: AuditConfig,
    /// The balancer's grace periods.
    #[serde(default, skip_serializing_if = "is_default")]
    pub balancer: BalancerConfig,
}

/// Retention of a node's audit trail. The oldest lines are deleted first, once a backup has them.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct AuditConfig {
    /// The size to retain, excluding indexes.
    #[serde(rename = "kept_gb")]
    pub retained_gb: u64,
}

/// Maximum value of [`AuditConfig::retained_gb`], enough for several billion lines.
const AUDIT_GB_MAX: u64 = 1_024;

impl Default for AuditConfig {
    fn default() -> Self {
        Self { retained_gb: 4 }
    }
}

impl AuditConfig {
    /// Expresses the retention as a number of equally sized files.
    pub fn file_limits(&self) -> AuditFileLimits {
        let file_bytes_max = AuditFileLimits::default().file_bytes_max;
        let retained_files_max =
            usize::try_from((self.retained_gb << 30) / file_bytes_max).unwrap_or(usize::MAX);
        AuditFileLimits { file_bytes_max, retained_files_max }
    }
}

/// Returns whether a value is the default. Defaults are omitted when writing a file, so that earlier releases
/// can read it.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Log archive settings.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub struct ArchiveConfig {
    /// A directory shared by all nodes, or an `s3://` URL. It is never created automatically.
    pub directory: PathBuf,
    /// The maximum interval between archive files while there is activity.
    #[serde(default = "default_archive_interval_seconds")]
    #[serde(rename = "every_seconds")]
    pub interval_seconds: u64,
    /// The amount of log that each shard retains while it cannot be archived.
    #[serde(default = "log_mb_max")]
    #[serde(rename = "log_mb_max")]
    pub unarchived_log_mb_max: u64,
}

fn default_archive_interval_seconds() -> u64 {
    10
}

fn log_mb_max() -> u64 {
    2_048
}

impl ArchiveConfig {
    /// Creates a configuration for this directory, with defaults for everything else.
    pub fn for_directory(directory: &Path) -> Self {
        let directory = directory.to_owned();
        Self {
            directory,
            interval_seconds: default_archive_interval_seconds(),
            unarchived_log_mb_max: log_mb_max(),
        }
    }
}

/// TLS certificates, or plaintext.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub struct SecurityConfig {
    /// Disables TLS. Loopback only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plaintext: bool,
    /// The cluster's CA certificate, PEM.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "authority")]
    pub ca_certificate_path: Option<PathBuf>,
    /// This node's certificate, PEM.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificate: Option<PathBuf>,
    /// This node's private key, PEM.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "key")]
    pub private_key_path: Option<PathBuf>,
    /// Certificate revocation lists, PEM.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "revoked")]
    pub revocation_list_path: Option<PathBuf>,
    /// The backup key; see [`Config::backup_key_path`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup_key: Option<PathBuf>,
    /// The issuer whose bearer tokens authenticate callers, in addition to certificates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tokens: Option<TokensConfig>,
}

impl SecurityConfig {
    /// Returns the backup key's file, regardless of the environment.
    pub(crate) fn backup_key_path(&self) -> Option<PathBuf> {
        let default = || Some(self.private_key_path.as_ref()?.with_file_name(BACKUP_KEY_FILE_NAME));
        self.backup_key.clone().or_else(default)
    }
}

/// A node's memory and disk limits.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct NodeResourceLimits {
    /// The size of the in-memory cache of recent log entries, per shard.
    #[serde(rename = "cache_mb")]
    pub log_cache_mb: usize,
    /// The amount of log after which a checkpoint is due.
    #[serde(rename = "replay_mb")]
    pub checkpoint_after_log_mb: u64,
    /// The size of a log segment file.
    #[serde(rename = "segment_mb")]
    pub log_segment_mb: u64,
    /// The number of entries retained behind a checkpoint for slightly lagging replicas. Replicas further
    /// behind receive the checkpoint.
    #[serde(rename = "kept_entries")]
    pub retained_log_entries: u64,
}

impl Default for NodeResourceLimits {
    fn default() -> Self {
        Self { log_cache_mb: 64, checkpoint_after_log_mb: 256, log_segment_mb: 64, retained_log_entries: 128 }
    }
}

/// See [`RaftTiming`].
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct TimingConfig {
    /// The heartbeat interval.
    pub heartbeat_ms: u64,
    /// The minimum election timeout.
    pub election_ms_min: u64,
    /// The maximum election timeout.
    pub election_ms_max: u64,
}

impl Default for TimingConfig {
    fn default() -> Self {
        let RaftTiming {
            heartbeat_ms,
            election_timeout_ms_min: election_ms_min,
            election_timeout_ms_max: election_ms_max,
        } = RaftTiming::default();
        Self { heartbeat_ms, election_ms_min, election_ms_max }
    }
}

/// The addresses at which others reach a node, if they differ from its listen addresses: a DNS name, a
/// published port, or a wildcard bind.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct AdvertiseConfig {
    /// The host and port for peers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// The host and port for clients.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
}

/// Limits per client address. Anything in excess is rejected, and the client retries.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct ClientLimits {
    /// The maximum number of concurrent connections.
    pub connections_max: usize,
    /// The maximum total size of partially received requests, in MiB.
    #[serde(rename = "unfinished_mb")]
    pub partial_requests_mb_max: usize,
    /// The timeout for receiving a complete request.
    #[serde(rename = "request_seconds")]
    pub request_timeout_seconds: u64,
    /// Additional host names of this node. Browsers may address it only by one of its names.
    #[serde(rename = "hosts")]
    pub allowed_host_names: Vec<String>,
    /// An additional plaintext address for the console, for users who log in with a link or a token. Loopback
    /// only.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub console_address: Option<SocketAddr>,
}

impl Default for ClientLimits {
    fn default() -> Self {
        Self {
            connections_max: 1_024,
            partial_requests_mb_max: 64,
            request_timeout_seconds: 30,
            allowed_host_names: Vec::new(),
            console_address: None,
        }
    }
}

/// Reads a configuration file and returns the node's entry, with the addresses at which others reach it.
///
/// # Errors
/// Returns an error if the file cannot be read or is invalid.
pub fn read_node_entry(file: &Path) -> Result<wire::Node, NodeError> {
    let config_error = |reason| NodeError::Config { file: file.display().to_string(), reason };
    Config::read(file)?.node_entry().map_err(config_error)
}

fn check_range(key: &'static str, value: u64, min: u64, max: u64) -> Result<(), ConfigError> {
    if (min..=max).contains(&value) { Ok(()) } else { Err(ConfigError::OutOfRange { key, value, min, max }) }
}

fn has_port(address: &str) -> bool {
    let port = address.rsplit_once(':').filter(|(host, _)| !host.is_empty());
    port.is_some_and(|(_, port)| port.parse::<u16>().is_ok_and(|port| port != 0))
}

/// A node's PEM-encoded credentials.
#[derive(Clone, Debug)]
pub struct PemCredentials {
    /// The cluster's CA certificate.
    pub ca_certificate: String,
    /// The node's certificate.
    pub certificate: String,
    /// The node's private key.
    pub private_key: String,
}

impl Config {
    /// Returns the sections that differ in another configuration and take effect only after a restart.
    pub fn changes_requiring_restart(&self, other: &Self) -> Vec<&'static str> {
        let identity = |config: &Self| (config.cluster_id.clone(), config.node_id, config.data_dir.clone());
        let addresses = |config: &Self| {
            (config.peer_address, config.client_address, config.monitoring_address, config.advertise.clone())
        };
        let console = |config: &Self| {
            (config.client_limits.allowed_host_names.clone(), config.client_limits.console_address)
        };
        let authentication = |config: &Self| (config.security.plaintext, config.security.tokens.clone());
        let sections = [
            ("cluster, node, data", identity(self) != identity(other)),
            ("addresses", addresses(self) != addresses(other)),
            ("clients.hosts, clients.console_address", console(self) != console(other)),
            ("security.plaintext, security.tokens", authentication(self) != authentication(other)),
            ("limits", self.limits != other.limits),
            ("zone, balancer", self.zone != other.zone || self.balancer != other.balancer),
            ("tempo", self.raft_timing != other.raft_timing),
            ("archive", self.archive != other.archive),
            ("backup", self.backup != other.backup),
            ("security.backup_key", self.backup_key_path() != other.backup_key_path()),
        ];
        sections.into_iter().filter(|(_, differs)| *differs).map(|(name, _)| name).collect()
    }

    /// Reads a configuration file. Relative paths are resolved against the file's directory.
    pub fn read(file: &Path) -> Result<Self, NodeError> {
        let config_error = |reason| NodeError::Config { file: file.display().to_string(), reason };
        let text = read_document_file(file).map_err(|error| config_error(ConfigError::Read(error)))?;
        let mut config: Self = from_toml(&text).map_err(|error| config_error(ConfigError::Parse(error)))?;
        let dir = file.parent().unwrap_or(Path::new(""));
        config.data_dir = dir.join(&config.data_dir);
        let security = &mut config.security;
        let SecurityConfig {
            ca_certificate_path,
            certificate,
            private_key_path,
            revocation_list_path,
            backup_key,
            tokens: _,
            plaintext: _,
        } = security;
        for path in [ca_certificate_path, certificate, private_key_path, revocation_list_path, backup_key]
            .into_iter()
            .flatten()
        {
            *path = dir.join(&*path);
        }
        if let Some(archive) = &mut config.archive {
            archive.directory = fen_objects::resolve_location(dir, &archive.directory);
        }
        if let Some(backup) = &mut config.backup {
            backup.directory = fen_objects::resolve_location(dir, &backup.directory);
        }
        if let Some(tokens) = &mut config.security.tokens {
            tokens.resolve_paths(dir);
        }
        config.validate().map_err(config_error)?;
        Ok(config)
    }

    fn validate(&self) -> Result<(), ConfigError> {
        self.cluster_id()?;
        if self.node_id == 0 {
            return Err(ConfigError::ZeroNodeId);
        }
        if self.monitoring_address.is_some_and(|address| !address.ip().is_loopback()) {
            return Err(ConfigError::NotLoopback { key: "watch_address" });
        }
        if self.client_limits.console_address.is_some_and(|address| !address.ip().is_loopback()) {
            return Err(ConfigError::NotLoopback { key: "clients.console_address" });
        }
        check_range("limits.segment_mb", self.limits.log_segment_mb, 4, 4_096)?;
        check_range("audit.kept_gb", self.audit.retained_gb, 1, AUDIT_GB_MAX)?;
        let clients = &self.client_limits;
        if clients.connections_max == 0
            || clients.partial_requests_mb_max < REQUEST_MB_MAX
            || clients.request_timeout_seconds == 0
        {
            return Err(ConfigError::ClientLimitsTooLow { request_mb_max: REQUEST_MB_MAX });
        }
        self.check_advertised_addresses()?;
        self.zone.as_deref().map_or(Ok(()), balancer::check_zone)?;
        self.balancer.validate()?;
        if self.archive.as_ref().is_some_and(|archive| !(1..=60).contains(&archive.interval_seconds)) {
            return Err(ConfigError::InvalidArchiveInterval);
        }
        let security = &self.security;
        let files = [&security.ca_certificate_path, &security.certificate, &security.private_key_path];
        let file_count = files.iter().filter(|file| file.is_some()).count();
        match (security.plaintext, file_count) {
            (true, 0) => {
                let loopback = self.peer_address.ip().is_loopback() && self.client_address.ip().is_loopback();
                if loopback { Ok(()) } else { Err(ConfigError::NotLoopback { key: "security.plaintext" }) }
            }
            (false, 3) => Ok(()),
            (true, _) => Err(ConfigError::PlaintextWithCertificates),
            (false, _) => Err(ConfigError::IncompleteCertificates),
        }
    }

    fn check_advertised_addresses(&self) -> Result<(), ConfigError> {
        let AdvertiseConfig { peer, client } = &self.advertise;
        for (key, address) in [("peer", peer), ("client", client)] {
            if let Some(address) = address.as_ref().filter(|address| !has_port(address)) {
                return Err(ConfigError::InvalidAdvertisedAddress { key, address: address.clone() });
            }
        }
        Ok(())
    }

    /// Returns the node's entry, with the addresses at which others reach it.
    ///
    /// # Errors
    /// Returns an error if the node listens on a wildcard address and has no corresponding advertised
    /// address.
    pub fn node_entry(&self) -> Result<wire::Node, ConfigError> {
        let reachable_address =
            |advertised: &Option<String>, listen_address: SocketAddr, key: &'static str| match advertised {
                Some(address) => Ok(address.clone()),
                None if listen_address.ip().is_unspecified() => {
                    Err(ConfigError::WildcardAddress { key, address: listen_address })
                }
                None => Ok(listen_address.to_string()),
            };
        Ok(wire::Node {
            id: self.node_id,
            peer_address: reachable_address(&self.advertise.peer, self.peer_address, "peer")?,
            client_address: reachable_address(&self.advertise.client, self.client_address, "client")?,
        })
    }

    /// Parses the cluster id.
    pub fn cluster_id(&self) -> Result<ClusterId, ConfigError> {
        let id = u128::from_str_radix(&self.cluster_id, 16)
            .ok()
            .filter(|id| *id != 0 && self.cluster_id.len() <= 32);
        id.map(ClusterId).ok_or(ConfigError::InvalidClusterId)
    }

    /// Returns the file of the key that encrypts backups, the log archive and old history in a bucket. Only a plaintext
    /// node can have none.
    pub fn backup_key_path(&self) -> Option<PathBuf> {
        backup_key_path_from_environment().or_else(|| self.security.backup_key_path())
    }

    /// Returns the node id.
    pub fn node_id(&self) -> NodeId {
        NodeId(self.node_id)
    }

    /// Returns the heartbeat and election timing.
    pub fn raft_timing(&self) -> RaftTiming {
        let TimingConfig { heartbeat_ms, election_ms_min, election_ms_max } = self.raft_timing;
        RaftTiming {
            heartbeat_ms,
            election_timeout_ms_min: election_ms_min,
            election_timeout_ms_max: election_ms_max,
        }
    }

    /// Reads the node's current credentials and trust settings from their files. Returns `None` in plaintext
    /// mode.
    pub fn read_tls_credentials(&self) -> Result<Option<PemBundle>, NodeError> {
        let Some(PemCredentials { ca_certificate: authority, certificate, private_key }) =
            self.read_pem_credentials()?
        else {
            return Ok(None);
        };
        let revocation_lists =
            self.security.revocation_list_path.as_deref().map(read_pem).transpose()?.unwrap_or_default();
        Ok(Some(PemBundle {
            ca_certificates: authority,
            certificate_chain: certificate,
            private_key,
            revocation_lists,
        }))
    }

    /// Reads the certificate and key files, if they are configured.
    pub fn read_pem_credentials(&self) -> Result<Option<PemCredentials>, NodeError> {
        let security = &self.security;
        let (Some(authority), Some(certificate), Some(key)) =
            (&security.ca_certificate_path, &security.certificate, &security.private_key_path)
        else {
            return Ok(None);
        };
        Ok(Some(PemCredentials {
            ca_certificate: read_pem(authority)?,
            certificate: read_pem(certificate)?,
            private_key: read_pem(key)?,
        }))
    }
}

fn read_pem(path: &Path) -> Result<String, NodeError> {
    let config_error = |error: std::io::Error| NodeError::Config {
        file: path.display().to_string(),
        reason: ConfigError::Read(error),
    };
    std::fs::read_to_string(path).map_err(config_error)
}

impl PemCredentials {
    /// Returns the TLS settings for a local client that uses the node's own certificate.
    pub fn client_security(&self) -> ClientSecurity {
        ClientSecurity {
            authority: self.ca_certificate.clone(),
            certificate: self.certificate.clone(),
            key: self.private_key.clone(),
            server_name: fen_net::SHARED_NODE_DNS_NAME.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VALID_CONFIG_TOML: &str = "cluster = \"c0ffee\"\nnode = 1\ndata = \"d\"\npeer_address = \"127.0.0.1:1\"\n\
                         client_address = \"127.0.0.1:2\"\n[security]\nplaintext = true\n";

    fn read(text: &str) -> Result<Config, String> {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("node.toml");
        std::fs::write(&file, text).unwrap();
        Config::read(&file).map_err(|config_error| config_error.to_string())
    }

    #[test]
    fn misspelt_key_suggests_the_closest_valid_key() {
        assert!(read(VALID_CONFIG_TOML).is_ok());
        let error_for = |from: &str, to: &str| read(&VALID_CONFIG_TOML.replace(from, to)).unwrap_err();
        assert!(error_for("client_address", "client_adress").contains("did you mean `client_address`?"));
        assert!(error_for("plaintext", "plain_text").contains("did you mean `plaintext`?"));
        let tempo = format!("{VALID_CONFIG_TOML}[tempo]\nheartbeat = 40\n");
        assert!(read(&tempo).unwrap_err().contains("did you mean `heartbeat_ms`?"));
        let unrelated_error = error_for("node = 1", "node = 1\nzzzzzzzzzzzz = 1");
        assert!(
            unrelated_error.contains("zzzzzzzzzzzz") && !unrelated_error.contains("did you mean"),
            "{unrelated_error}"
        );
    }

    #[test]
    fn node_entry_uses_advertised_or_listen_address() {
        let entry = |text: &str| {
            let dir = tempfile::tempdir().unwrap();
            let file = dir.path().join("node.toml");
            std::fs::write(&file, text).unwrap();
            read_node_entry(&file).map_err(|config_error| config_error.to_string())
        };
        let plain = entry(VALID_CONFIG_TOML).unwrap();
        assert_eq!((&plain.peer_address[..], &plain.client_address[..]), ("127.0.0.1:1", "127.0.0.1:2"));
        let named =
            format!("{VALID_CONFIG_TOML}[advertise]\npeer = \"node-1.bank:7101\"\n[limits]\ncache_mb = 8\n");
        assert_eq!(entry(&named).unwrap().peer_address, "node-1.bank:7101");
        assert_eq!(read(&named).unwrap().limits.log_cache_mb, 8);
        assert!(entry(&named.replace(":7101", "")).unwrap_err().contains("not a host and port"));
        assert!(entry(&named.replace("peer =", "peers =")).unwrap_err().contains("did you mean `peer`?"));
    }

    #[test]
    fn invalid_values_are_rejected_with_their_key() {
        let error_for = |from: &str, to: &str| read(&VALID_CONFIG_TOML.replace(from, to)).unwrap_err();
        assert!(error_for("node = 1", "node = 0").contains("node: 0 is not a valid node id"));
        assert!(error_for("c0ffee", "coffee").contains("cluster: up to 32 hex digits"));
        assert!(error_for("127.0.0.1:2", "10.0.0.1:2").contains("security.plaintext"));
        assert!(error_for("plaintext = true", "plaintext = false").contains("all three"));
        assert!(error_for("node = 1", "node = 1\nwatch_address = \"10.0.0.1:3\"").contains("watch_address"));
        let with_retention =
            |kept_gb: u32| read(&format!("{VALID_CONFIG_TOML}[audit]\nkept_gb = {kept_gb}\n"));
        assert_eq!(
            with_retention(22).unwrap().audit.file_limits().retained_files_max,
            352,
            "files of 64 MiB each"
        );
        assert!(with_retention(0).unwrap_err().contains("audit.kept_gb"));
        let archived = format!("{VALID_CONFIG_TOML}[archive]\ndirectory = \"log\"\n");
        let archive = read(&archived).unwrap().archive.unwrap();
        assert!(archive.directory.ends_with("log") && archive.directory.is_absolute());
        assert_eq!((archive.interval_seconds, archive.unarchived_log_mb_max), (10, 2_048));
        let zero_interval_error = read(&format!("{archived}every_seconds = 0\n")).unwrap_err();
        assert!(zero_interval_error.contains("archive.every_seconds"), "{zero_interval_error}");
    }
}
