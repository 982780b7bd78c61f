//! Node-to-node transport: frames over TCP (or another [`Transport`]), with TLS, on separate streams.
//!
//! A *stream* is a connection dedicated to one kind of traffic, so that a heartbeat never waits behind a
//! snapshot or a megabyte of log entries. Frames on a stream stay in order. Many requests can be in flight at
//! once and are distinguished by id.
//!
//! **Invariants.** A frame is delivered only if its header and body checksums are valid. A length is trusted
//! only after the header checksum is verified. Everything is bounded: the body size (per stream), the send
//! queue, the number of connections and the handshake time. A peer can send only after a [`hello`](Hello)
//! that names the protocol, cluster, sender and recipient, and with TLS only under the name in its
//! certificate.
//!
//! Deliberately out of scope: the meaning of frames (defined by the replication layer), retries (only the
//! caller knows whether a request is idempotent) and discovery.
//!
//! `tests/net.rs` covers request-response exchange, ordering, limits, corrupt and truncated frames, and
//! unknown peers.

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
mod log_limiter;
mod release;
mod restore_origin;
mod security;
mod stale_disk;
mod transport;

pub use authority::{CERTIFICATE_VALIDITY_DAYS, CertificateAuthority};
pub use credentials::{
    CertificateId, ClientAuth, Credentials, PemBundle, certificate_expiry, crypto_provider, newest_crls,
    revoked_certificates,
};
pub use error::NetError;
pub use frame::{Frame, FrameBody, FrameKind, HEADER_BYTES, StreamKind};
#[cfg(feature = "fuzz")]
pub use frame::{decode_frames, encode_forward_frame};
pub use hello::Hello;
pub use ids::{ClusterId, NodeId};
pub use known_peers::{Incarnation, PeerRecords, PeerRejection};
pub use links::{CallSender, Link, LinkCall, LinkPool};
pub use listener::{ListenerHandle, PeerListener, ResponseQueue, Session, SessionFactory};
pub use log_limiter::LogRateLimiter;
pub use release::{HandshakeContext, INITIAL_BEHAVIOUR, ReleaseVersions};
pub use security::{
    ClientAcceptor, RemoteIdentity, SHARED_NODE_DNS_NAME, SecurityMode, certificate_names, node_name,
};
pub use stale_disk::{DiskHistory, NodeStart, ObservedDiskState, ObservedLogState, StaleDiskError};
pub use transport::{
    Acceptor, BoxedStream, Stream, TcpTransport, Transport, TransportFuture, bind_tcp_listener,
};
