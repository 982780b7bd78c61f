//! The causes of errors. An [`ErrorCode`](crate::ErrorCode) says whether a request was executed and whether to retry it.
//! The cause says why it failed, and has the fields that a program needs to react.
//!
//! Every interface uses the same JSON object, such as `{"name":"unknown_shard","shard":4}`.
//! `docs/reference/error-codes.md` lists the causes. Their names and fields are stable.

use serde_json::{Map, Value};
use std::fmt::Write as _;

/// The longest text of a header value. A field can quote the request, and proxies limit the size of headers.
const HEADER_BYTES_MAX: usize = 1_024;

macro_rules! error_causes {
    ($($(#[$doc:meta])* $variant:ident $name:literal $({ $($(#[$field_doc:meta])* $field:ident: $type:ty),* $(,)? })?;)*) => {
        /// The reason why a request failed.
        #[derive(Clone, PartialEq, Eq, Debug)]
        #[non_exhaustive]
        pub enum ErrorCause {
            $($(#[$doc])* $variant $({ $($(#[$field_doc])* $field: $type),* })?,)*
        }

        impl ErrorCause {
            /// The name of every cause, with the names of its fields.
            pub const NAMES_AND_FIELDS: &[(&str, &[&str])] = &[$(($name, &[$($(stringify!($field)),*)?])),*];

            /// Returns the stable name.
            pub const fn name(&self) -> &'static str {
                match self {
                    $(Self::$variant { .. } => $name,)*
                }
            }

            /// Returns the name and the fields as a JSON object.
            pub fn to_json(&self) -> Value {
                let mut object = Map::new();
                object.insert("name".to_owned(), self.name().into());
                match self {
                    $(Self::$variant { $($($field),*)? } => {
                        $($(object.insert(stringify!($field).to_owned(), Value::from($field.to_owned()));)*)?
                    })*
                }
                Value::Object(object)
            }

            /// Reads the result of [`ErrorCause::to_json`], and ignores unknown fields. Returns `None` for a cause of a
            /// later release, or if a field is missing.
            pub fn from_json(value: &Value) -> Option<Self> {
                Some(match value.get("name")?.as_str()? {
                    $($name => Self::$variant {
                        $($($field: serde_json::from_value(value.get(stringify!($field))?.clone()).ok()?),*)?
                    },)*
                    _unknown => return None,
                })
            }
        }
    };
}

error_causes! {
    /// The request cannot be decoded, or it breaks a rule that the message states.
    InvalidInput "invalid_input";
    /// One field of the request is invalid.
    InvalidField "invalid_field" {
        /// The field's path, such as `events[0].amount`.
        field: String,
    };
    /// The request has too many items or bytes.
    LimitExceeded "limit_exceeded" {
        /// The maximum number of items or bytes allowed, in one request or in the cluster.
        limit: u64,
    };
    /// The request must stay within one shard, but involves several.
    SpansShards "spans_shards";
    /// The cluster has no such shard.
    UnknownShard "unknown_shard" {
        /// The shard's number.
        shard: u32,
    };
    /// The cluster has no such node.
    UnknownNode "unknown_node" {
        /// The node's id.
        node: u64,
    };
    /// There is no such proposal.
    UnknownProposal "unknown_proposal" {
        /// The proposal's id.
        proposal: u64,
    };
    /// The current state of the cluster or of a record does not allow the request.
    Conflict "conflict";
    /// The proposal was approved, but the ledger rejected its command.
    ProposalRejected "proposal_rejected" {
        /// The proposal's id.
        proposal: u64,
    };
    /// The request needs a later behaviour version than the cluster's.
    UpgradeRequired "upgrade_required" {
        /// The behaviour version that the request needs.
        behaviour_version: u16,
    };
    /// A node's release does not support the behaviour version.
    NodeOutdated "node_outdated";
    /// The build or the configuration lacks the feature.
    FeatureDisabled "feature_disabled";

    /// The caller presented no credentials.
    CredentialsRequired "credentials_required" {
        /// The requested operation.
        operation: String,
    };
    /// The operation needs a client certificate. A token or a node's certificate is not enough.
    ClientCertificateRequired "client_certificate_required";
    /// None of the caller's roles allows the operation.
    MissingRole "missing_role" {
        /// The caller.
        principal: String,
        /// The requested operation.
        operation: String,
    };
    /// The request is outside the ledgers, products or amounts of the caller's role.
    OutOfScope "out_of_scope" {
        /// The caller.
        principal: String,
        /// The requested operation.
        operation: String,
    };
    /// The operation needs maker-checker approval.
    ApprovalNeeded "approval_needed" {
        /// The requested operation.
        operation: String,
    };
    /// Another rule of access control forbids the request, such as the one against approving one's own proposal.
    AccessRule "access_rule";
    /// The site is a standby, or is fenced.
    ReadOnlySite "read_only_site";

    /// A node's disk is full.
    NodeDiskFull "node_disk_full" {
        /// The node's id.
        node: u64,
    };
    /// A node cannot read or write a file.
    StorageFailure "storage_failure";
    /// The node does not belong to a cluster.
    NotBootstrapped "not_bootstrapped";
    /// A node or a replica is starting, catching up or stopping.
    NotReady "not_ready";
    /// A group of replicas has no leader or no quorum.
    NoQuorum "no_quorum";
    /// Another node cannot be reached.
    PeerUnreachable "peer_unreachable";
    /// The request did not complete within its timeout.
    Timeout "timeout";
    /// The request has not reached every shard yet. A retry completes it.
    Incomplete "incomplete";
    /// The state changed while the request was executed.
    ConcurrentChange "concurrent_change";
    /// A shard's or another node's response cannot be decoded.
    MalformedResponse "malformed_response";
    /// A task or a consistency check of the node failed.
    Internal "internal";
}

impl ErrorCause {
    /// Returns the JSON text in printable ASCII, or `None` if it is too long for a header.
    pub fn to_header_value(&self) -> Option<String> {
        let mut text = String::new();
        for unit in self.to_json().to_string().encode_utf16() {
            match u8::try_from(unit) {
                Ok(byte @ b' '..=b'~') => text.push(char::from(byte)),
                Ok(_) | Err(_) => write!(text, "\\u{unit:04x}").ok()?,
            }
        }
        (text.len() <= HEADER_BYTES_MAX).then_some(text)
    }

    /// Parses an error cause from JSON text, such as a header's value.
    pub fn parse(text: &str) -> Option<Self> {
        Self::from_json(&serde_json::from_str(text).ok()?)
    }

    /// Returns the cause of an invalid request that concerns the field with this path, or no single field if it is empty.
    pub fn for_field_path(path: &str) -> Self {
        if path.is_empty() {
            Self::InvalidInput
        } else {
            Self::InvalidField { field: fen_json::abbreviate(path).into() }
        }
    }
}
