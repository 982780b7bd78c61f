//! The handshake: the first frame on every connection names the sender, the recipient, the cluster and the
//! protocol version.

use crate::error::{HelloRejection, RejectionKind};
use crate::frame::{self, CoalescingFrameWriter, Frame, FrameBody, FrameKind, StreamKind};
use crate::ids::{ClusterId, NodeId};
use crate::known_peers::Incarnation;
use crate::release::{HandshakeContext, ReleaseVersions};
use crate::restore_origin::OriginError;
use crate::{NetError, SecurityMode, node_name};
use tokio::io::{AsyncRead, AsyncWrite};

/// Size of the fixed part of a hello. Later releases may append more fields.
const HELLO_BYTES: usize = 40;

/// The handshake message. See the module documentation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Hello {
    /// The sender's cluster.
    pub cluster: ClusterId,
    /// The sender.
    pub from: NodeId,
    /// The intended recipient.
    pub to: NodeId,
    /// The kind of traffic that the connection will carry.
    pub stream_kind: StreamKind,
    /// The versions that the sender's binary supports.
    pub supported_versions: ReleaseVersions,
}

impl Hello {
    /// Encodes the hello and appends `introduction`, the sender's identity and disk state.
    fn encode(self, introduction: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HELLO_BYTES + introduction.len());
        bytes.extend_from_slice(&self.supported_versions.protocol_version_max.to_le_bytes());
        bytes.extend_from_slice(&[self.stream_kind as u8, 0]);
        bytes.extend_from_slice(&self.cluster.0.to_le_bytes());
        bytes.extend_from_slice(&self.from.0.to_le_bytes());
        bytes.extend_from_slice(&self.to.0.to_le_bytes());
        bytes.extend_from_slice(&self.supported_versions.protocol_version_min.to_le_bytes());
        bytes.extend_from_slice(&self.supported_versions.behaviour_version_max.to_le_bytes());
        assert_eq!(bytes.len(), HELLO_BYTES, "a hello has a fixed size");
        bytes.extend_from_slice(introduction);
        bytes
    }

    fn decode(bytes: &[u8]) -> Result<Self, NetError> {
        let bytes = bytes
            .first_chunk::<HELLO_BYTES>()
            .ok_or(NetError::MalformedFrame("the hello message is too short"))?;
        let u16_at = |offset: usize| u16::from_le_bytes([bytes[offset], bytes[offset + 1]]);
        let supported_versions = ReleaseVersions {
            protocol_version_max: u16_at(0),
            protocol_version_min: u16_at(36),
            behaviour_version_max: u16_at(38),
        };
        let (mut cluster, mut from, mut to) = ([0; 16], [0; 8], [0; 8]);
        cluster.copy_from_slice(&bytes[4..20]);
        from.copy_from_slice(&bytes[20..28]);
        to.copy_from_slice(&bytes[28..36]);
        Ok(Self {
            cluster: ClusterId(u128::from_le_bytes(cluster)),
            from: NodeId(u64::from_le_bytes(from)),
            to: NodeId(u64::from_le_bytes(to)),
            stream_kind: StreamKind::from_wire(bytes[2])?,
            supported_versions,
        })
    }
}

/// Performs the caller's side of the handshake: sends a hello and waits for the peer's.
pub(crate) async fn client_handshake<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut S,
    hello: Hello,
    peer_versions: &HandshakeContext,
) -> Result<(), NetError> {
    let body = FrameBody::from(hello.encode(&peer_versions.hello_trailer(hello.to)));
    let frame = Frame { kind: FrameKind::HELLO, raft_group_id: 0, request_id: 0, body };
    let mut writer = CoalescingFrameWriter::new(&mut *stream, StreamKind::Control);
    writer.write(&frame).await?;
    writer.flush().await?;
    let response = frame::read(stream, StreamKind::Control)
        .await?
        .ok_or(NetError::MalformedFrame("no response to the hello message"))?;
    let body = response.body.into_bytes();
    if response.kind == FrameKind::REJECTED {
        let (kind, reason) =
            (RejectionKind::from_number(response.request_id), String::from_utf8_lossy(&body));
        return Err(peer_versions.record_rejection(hello.to, kind, reason.into_owned()));
    }
    let reply = Hello::decode(&body)?;
    peer_versions.check_release(reply.from, reply.supported_versions).map_err(|rejection| rejection.error)?;
    if reply.from != hello.to || reply.cluster != hello.cluster {
        return Err(NetError::Rejected(format!(
            "the address belongs to {} of {}",
            reply.from, reply.cluster
        )));
    }
    let incarnation = Incarnation::decode(&body[HELLO_BYTES..]);
    // The node that responds at its own address is authoritative for its start id, so skip that check.
    let admission = peer_versions.admit(reply.from, Incarnation { start_id: 0, ..incarnation });
    admission.map_err(|rejection| NetError::SecurityCheckFailed(rejection.error.reason()))?;
    let origin_check = peer_versions.check_restore_origin(hello.from, reply.from, &body[HELLO_BYTES..]);
    origin_check.map_err(|error| NetError::SecurityCheckFailed(error.to_string()))?;
    let disk_check = peer_versions.check_for_stale_disks(hello.from, reply.from, &body[HELLO_BYTES..], true);
    disk_check.map_err(|rejection| NetError::SecurityCheckFailed(rejection.error.reason()))?;
    peer_versions.record_response(reply.from, incarnation);
    Ok(())
}

/// Performs the listener's side of the handshake: reads and validates the hello, then replies with a hello or
/// a rejection reason.
pub(crate) async fn server_handshake<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut S,
    local: (ClusterId, NodeId),
    certificate: Option<&[u8]>,
    peer_versions: &HandshakeContext,
) -> Result<Hello, NetError> {
    let frame = frame::read(stream, StreamKind::Control)
        .await?
        .ok_or(NetError::MalformedFrame("connection closed before the hello message"))?;
    let result = admit_caller(frame, local, certificate, peer_versions);
    let response = match &result {
        Ok(hello) => {
            let reply = Hello {
                from: local.1,
                to: hello.from,
                supported_versions: peer_versions.supported_versions(),
                ..*hello
            };
            let body = FrameBody::from(reply.encode(&peer_versions.hello_trailer(hello.from)));
            Frame { kind: FrameKind::HELLO, raft_group_id: 0, request_id: 0, body }
        }
        Err(HelloRejection { kind, error }) => Frame {
            kind: FrameKind::REJECTED,
            raft_group_id: 0,
            request_id: *kind as u64,
            body: FrameBody::from(error.reason().into_bytes()),
        },
    };
    let mut writer = CoalescingFrameWriter::new(&mut *stream, StreamKind::Control);
    writer.write(&response).await?;
    writer.flush().await?;
    result.map_err(|rejection| rejection.error)
}

/// Decodes a caller's hello, and checks its release, identity, restore origin and disk.
fn admit_caller(
    frame: Frame,
    local: (ClusterId, NodeId),
    certificate: Option<&[u8]>,
    context: &HandshakeContext,
) -> Result<Hello, HelloRejection> {
    if frame.kind != FrameKind::HELLO {
        return Err(NetError::MalformedFrame("the first frame is not a hello").into());
    }
    let bytes = frame.body.into_bytes();
    let hello = Hello::decode(&bytes)?;
    context.check_release(hello.from, hello.supported_versions)?;
    let hello = validate_hello(hello, local, certificate)?;
    let ((_, node), trailer) = (local, &bytes[HELLO_BYTES..]);
    context.admit(hello.from, Incarnation::decode(trailer))?;
    context.check_restore_origin(node, hello.from, trailer).map_err(|error| match error {
        OriginError::Mismatch(_) => HelloRejection::new(RejectionKind::RestoreMismatch, error),
        OriginError::LocalMinority { .. } => HelloRejection::new(RejectionKind::Other, error),
    })?;
    context.check_for_stale_disks(node, hello.from, trailer, false)?;
    Ok(hello)
}

fn validate_hello(
    hello: Hello,
    local: (ClusterId, NodeId),
    certificate: Option<&[u8]>,
) -> Result<Hello, NetError> {
    if hello.cluster != local.0 {
        return Err(NetError::Rejected(format!(
            "the caller belongs to {}; this node belongs to {}",
            hello.cluster, local.0
        )));
    }
    if hello.to != local.1 {
        return Err(NetError::Rejected(format!("the caller expected {}; this is {}", hello.to, local.1)));
    }
    if let Some(certificate) = certificate {
        SecurityMode::check_certificate_name(certificate, &node_name(hello.from))?;
    }
    Ok(hello)
}
