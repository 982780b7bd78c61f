//! The handshake: the first frame on every connection names the sender, the recipient, the cluster and the
//! protocol version.

use crate::error::{HelloRejection, RejectionKind};
use crate::frame::{self, CoalescingFrameWriter, Frame, FrameBody, FrameKind, StreamKind};
use crate::ids::{ClusterId, NodeId};
use crate::known_peers::Incarnation;
use crate::release::{HandshakeContext, HelloTrailer, ReleaseVersions};
use crate::restore_origin::OriginError;
use crate::{NetError, SecurityMode, node_name};
use fen_primitives::codec::{FieldReader, FieldWriter};
use tokio::io::{AsyncRead, AsyncWrite};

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
    /// Encodes the hello and its trailer. The hello's layout is the same in every release.
    fn to_frame(self, context: &HandshakeContext) -> Frame {
        let (versions, mut writer) = (self.supported_versions, FieldWriter::default());
        writer.put(&(versions.protocol_version_max, [self.stream_kind as u8, 0]));
        writer.put(&(self.cluster.0, self.from.0, self.to.0));
        writer.put(&(versions.protocol_version_min, versions.behaviour_version_max));
        writer.put(&context.hello_trailer(self.to));
        Frame { kind: FrameKind::HELLO, raft_group_id: 0, request_id: 0, body: FrameBody::from(writer.bytes) }
    }

    /// Decodes a hello and checks the sender's release, without which its trailer cannot be read.
    fn decode(bytes: &[u8], context: &HandshakeContext) -> Result<(Self, HelloTrailer), HelloRejection> {
        let malformed = || NetError::MalformedFrame("the hello message is too short");
        let mut reader = FieldReader::new(bytes);
        let (protocol_version_max, [kind, _]): (u16, [u8; 2]) = reader.get().ok_or_else(malformed)?;
        let (cluster, from, to) = reader.get().ok_or_else(malformed)?;
        let (protocol_version_min, behaviour_version_max) = reader.get().ok_or_else(malformed)?;
        let hello = Self {
            cluster: ClusterId(cluster),
            from: NodeId(from),
            to: NodeId(to),
            stream_kind: StreamKind::from_wire(kind)?,
            supported_versions: ReleaseVersions {
                protocol_version_min,
                protocol_version_max,
                behaviour_version_max,
            },
        };
        context.check_release(hello.from, hello.supported_versions)?;
        Ok((hello, reader.get().ok_or_else(malformed)?))
    }
}

/// Performs the caller's side of the handshake: sends a hello and waits for the peer's.
pub(crate) async fn client_handshake<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut S,
    hello: Hello,
    peer_versions: &HandshakeContext,
) -> Result<(), NetError> {
    let mut writer = CoalescingFrameWriter::new(&mut *stream, StreamKind::Control);
    writer.write(&hello.to_frame(peer_versions)).await?;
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
    let (reply, trailer) = Hello::decode(&body, peer_versions).map_err(|rejection| rejection.error)?;
    if reply.from != hello.to || reply.cluster != hello.cluster {
        return Err(NetError::Rejected(format!(
            "the address belongs to {} of {}",
            reply.from, reply.cluster
        )));
    }
    let incarnation = trailer.incarnation;
    // The node that responds at its own address is authoritative for its start id, so skip that check.
    let admission = peer_versions.admit(reply.from, Incarnation { start_id: 0, ..incarnation });
    admission.map_err(|rejection| NetError::SecurityCheckFailed(rejection.error.reason()))?;
    let origin_check = peer_versions.check_restore_origin(hello.from, reply.from, &trailer);
    origin_check.map_err(|error| NetError::SecurityCheckFailed(error.to_string()))?;
    let disk_check = peer_versions.check_for_stale_disks(hello.from, reply.from, &trailer, true);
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
            let supported_versions = peer_versions.supported_versions();
            Hello { from: local.1, to: hello.from, supported_versions, ..*hello }.to_frame(peer_versions)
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
    let (hello, trailer) = Hello::decode(&frame.body.into_bytes(), context)?;
    let hello = validate_hello(hello, local, certificate)?;
    let ((_, node), trailer) = (local, &trailer);
    context.admit(hello.from, trailer.incarnation)?;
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
