//! Node to node: frames over TCP (or another [`Wire`]), with TLS, in lanes.
//!
//! A *lane* is a connection with one purpose, so that a snapshot never delays a heartbeat and a heartbeat never
//! waits behind a megabyte of entries. Within a lane frames keep their order, and many requests are under way at
//! once, told apart by their id.
//!
//! **Invariants.** A frame is handed on only if the checksums over its header and its body are right. A length is
//! believed only after the header's checksum. Everything is bounded: the body by its lane's limit, the frames that
//! wait to be sent, the connections, the time that a stranger may take to say who he is. A peer speaks only after
//! a [`hello`](Hello) that names protocol, cluster, sender and receiver, and with TLS only under the name that its
//! certificate bears.
//!
//! Deliberately absent: what the frames say (the replication's business), retries (the caller knows whether a
//! request may be sent twice), discovery.
//!
//! Tested in `tests/net.rs`: exchange, order, limits, garbled and truncated frames, strangers.

mod authority;
mod connection;
mod credentials;
mod error;
mod frame;
mod hello;
mod ids;
mod known_peers;
mod links;
mod listener;
mod release;
mod log_limiter;
mod security;
mod stale_disk;
mod transport;

pub use authority::{CertificateAuthority, CERTIFICATE_DAYS};
pub use credentials::{
    ClientAuth, CertificateId, Credentials, Pem, certificate_expiry, newest_crls, revoked_certificates,
};
pub use error::NetError;
pub use frame::{Frame, FrameBody, HEADER_BYTES, Kind, StreamKind};
#[cfg(feature = "fuzz")]
pub use frame::{framed, frames};
pub use hello::Hello;
pub use ids::{ClusterId, NodeId};
pub use known_peers::{Peers, Incarnation, data_dir_mismatch_message};
pub use links::{CallSender, Link, LinkCall, Links};
pub use listener::{Listener, ListenerHandle, Outbox, SessionFactory, Session};
pub use release::{INITIAL_BEHAVIOUR, PeerVersions, Release};
pub use log_limiter::LogRateLimiter;
pub use security::{NODES_NAME, RemoteIdentity, ClientAcceptor, Security, certificate_names, node_name};
pub use stale_disk::{DiskHistory, NodeStart, ObservedDisk, ObservedLog};
pub use transport::{Acceptor, BoxedStream, Stream, Tcp, Transport, TransportFuture, listen_on};
