//! Errors in a node's configuration. Each message names the key to correct.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use thiserror::Error;

/// The reason why a node's configuration cannot be used.
#[derive(Debug, Error)]
pub enum ConfigError {
    /// The configuration or a PEM file that it names cannot be read.
    #[error(transparent)]
    Read(io::Error),
    /// The file is not valid TOML, or has an unknown, missing or mistyped key.
    #[error("{}", format_parse_error(&.0.to_string()))]
    Parse(fen_tabular::TomlError),
    /// The cluster id is malformed or zero.
    #[error("cluster: up to 32 hex digits, not all zero")]
    InvalidClusterId,
    /// The node id is zero.
    #[error("node: 0 is not a valid node id; ids start at 1")]
    ZeroNodeId,
    /// A listener without TLS is reachable from other hosts.
    #[error("{key}: allowed on loopback addresses only")]
    NotLoopback {
        /// The key.
        key: &'static str,
    },
    /// A number is out of range.
    #[error("{key}: {value} is out of range; it must be {min} to {max}")]
    OutOfRange {
        /// The key.
        key: &'static str,
        /// The configured value.
        value: u64,
        /// The smallest valid value.
        min: u64,
        /// The largest valid value.
        max: u64,
    },
    /// The client limits would reject valid requests.
    #[error(
        "clients: connections_max and request_seconds must be at least 1, and unfinished_mb at least \
         {request_mb_max}, the maximum request size"
    )]
    ClientLimitsTooLow {
        /// The maximum request size, in MiB.
        request_mb_max: usize,
    },
    /// An advertised address lacks its host or port.
    #[error("advertise.{key}: '{address}' is not a host and port, such as node-1.bank:7101")]
    InvalidAdvertisedAddress {
        /// `peer` or `client`.
        key: &'static str,
        /// The configured address.
        address: String,
    },
    /// A wildcard listen address has no advertised address.
    #[error(
        "{key}_address: {address} is a wildcard address; set advertise.{key} to the address at which \
         others reach this node"
    )]
    WildcardAddress {
        /// `peer` or `client`.
        key: &'static str,
        /// The listen address.
        address: SocketAddr,
    },
    /// The zone's name is empty, too long or has an invalid character.
    #[error("zone: must be 1 to {bytes_max} ASCII letters, digits, '-', '_' or '.'")]
    InvalidZone {
        /// The maximum length.
        bytes_max: usize,
    },
    /// The balancer would not wait for an unresponsive node.
    #[error("balancer: lost_seconds and split_seconds must be at least 1")]
    ZeroBalancerGracePeriod,
    /// The archive interval is out of range.
    #[error("archive.every_seconds: must be 1 to 60")]
    InvalidArchiveInterval,
    /// The log archive cannot be opened.
    #[error("archive.directory: {directory}: {source}")]
    CannotOpenArchive {
        /// The directory or URL.
        directory: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// Both plaintext and certificates are configured.
    #[error("security: either plaintext or certificates, not both")]
    PlaintextWithCertificates,
    /// A file that TLS requires is not configured.
    #[error("security: all three of authority, certificate and key are required")]
    IncompleteCertificates,
}

/// Formats a parse error, suggesting the closest valid key if one is misspelt.
fn format_parse_error(message: &str) -> String {
    let message = message.trim_end();
    let quoted = |text: &str| text.split('`').skip(1).step_by(2).map(str::to_owned).collect::<Vec<_>>();
    let Some(line) = message.lines().find(|line| line.contains("unknown field")) else {
        return message.to_owned();
    };
    let names = quoted(line);
    let Some((unknown_key, valid_keys)) = names.split_first() else { return message.to_owned() };
    let nearest = valid_keys.iter().min_by_key(|name| edit_distance(unknown_key, name));
    match nearest.filter(|name| edit_distance(unknown_key, name) <= name.len().div_ceil(2)) {
        Some(nearest) => format!("{message}; did you mean `{nearest}`?"),
        None => message.to_owned(),
    }
}

/// Returns the Levenshtein distance between two words.
fn edit_distance(source: &str, other: &str) -> usize {
    let other: Vec<char> = other.chars().collect();
    let mut row: Vec<usize> = (0..=other.len()).collect();
    for (row_index, character) in source.chars().enumerate() {
        let mut diagonal = row[0];
        row[0] = row_index + 1;
        for (column, target) in other.iter().enumerate() {
            let substitution = diagonal + usize::from(character != *target);
            diagonal = row[column + 1];
            row[column + 1] = substitution.min(row[column] + 1).min(diagonal + 1);
        }
    }
    row[other.len()]
}
