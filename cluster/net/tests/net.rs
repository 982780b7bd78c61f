//! Client and server over loopback: frame exchange, ordering, limits, malformed frames and unknown peers.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use bytes::Bytes;
use fen_net::{
    CertificateAuthority, ClusterId, Frame, FrameBody, FrameKind, HandshakeContext, Hello, LinkPool,
    ListenerHandle, NetError, NodeId, PeerListener, PeerRecords, PeerRejection, ReleaseVersions,
    ResponseQueue, SecurityMode, Session, SessionFactory, StreamKind, node_name,
};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const CLUSTER: ClusterId = ClusterId(7);
const REQUEST: FrameKind = FrameKind(FrameKind::FIRST_APPLICATION_KIND);
const TIMEOUT: Duration = Duration::from_secs(10);

/// Echoes every body in reverse.
struct ReverseEchoServer;

struct ReverseEchoSession(ResponseQueue);

impl SessionFactory for ReverseEchoServer {
    fn open(&self, _hello: &Hello, outbox: ResponseQueue) -> Box<dyn Session> {
        Box::new(ReverseEchoSession(outbox))
    }
}

impl Session for ReverseEchoSession {
    fn receive<'a>(&'a mut self, frame: Frame) -> Pin<Box<dyn Future<Output = ()> + Send + 'a>> {
        Box::pin(async move {
            let body: Vec<u8> = frame.body.clone().into_bytes().iter().rev().copied().collect();
            if body == b"!on" {
                self.0.send_failure(frame.raft_group_id, frame.request_id, "not that one").await;
            } else if frame.kind != FrameKind::END {
                self.0.send(Frame { body: FrameBody::from(body), ..frame }).await;
            }
        })
    }
}

async fn start_echo_server(security: SecurityMode) -> ListenerHandle {
    let listener =
        PeerListener::bind("127.0.0.1:0".parse().unwrap(), CLUSTER, NodeId(1), security).await.unwrap();
    listener.serve(Arc::new(ReverseEchoServer)).unwrap()
}

fn test_ca_and_node_security() -> (CertificateAuthority, SecurityMode, SecurityMode) {
    let ca = CertificateAuthority::create().unwrap();
    let issue = |node| {
        let (certificate, key) = ca.issue(&[node_name(NodeId(node))]).unwrap();
        SecurityMode::mutual_tls(ca.certificate(), &certificate, &key).unwrap()
    };
    let (one, two) = (issue(1), issue(2));
    (ca, one, two)
}

#[tokio::test(flavor = "multi_thread")]
async fn frames_of_all_sizes_round_trip_in_order_over_tls() {
    let (_ca, one, two) = test_ca_and_node_security();
    let server = start_echo_server(one).await;
    let links = LinkPool::new(CLUSTER, NodeId(2), two);
    let link = links.link_to(NodeId(1), &server.address().to_string(), StreamKind::AppendEntries);
    let mut call = link.start_call();
    for size in [0_usize, 1, 31, 70_000, 3_000_000] {
        let mut body = FrameBody::EMPTY;
        body.push(Bytes::from_static(b"head"));
        body.push(Bytes::from(vec![5; size]));
        call.send(REQUEST, 9, body).await.unwrap();
    }
    for size in [0_usize, 1, 31, 70_000, 3_000_000] {
        let frame = call.next().await.unwrap();
        let body = frame.body.into_bytes();
        assert_eq!((frame.raft_group_id, body.len()), (9, size + 4));
        assert!(body.ends_with(b"daeh") && body[..size].iter().all(|byte| *byte == 5));
    }
}

#[tokio::test]
async fn rejection_carries_reason_and_oversized_frame_is_not_sent() {
    let server = start_echo_server(SecurityMode::Plaintext).await;
    let links = LinkPool::new(CLUSTER, NodeId(2), SecurityMode::Plaintext);
    let link = links.link_to(NodeId(1), &server.address().to_string(), StreamKind::Control);
    let rejected = link.call(REQUEST, 0, FrameBody::from(b"no!".to_vec()), TIMEOUT).await;
    assert!(matches!(rejected, Err(NetError::Rejected(reason)) if reason == "not that one"));
    let large = vec![0; StreamKind::Control.body_bytes_max() + 1];
    assert!(matches!(
        link.call(REQUEST, 0, FrameBody::from(large), TIMEOUT).await,
        Err(NetError::Unreachable { .. })
    ));
}

#[tokio::test]
async fn wrong_cluster_node_or_name_is_rejected() {
    let (_ca, one, two) = test_ca_and_node_security();
    let server = start_echo_server(one).await;
    let address = server.address().to_string();
    let request = async |cluster, local, to, security| {
        let link = LinkPool::new(cluster, local, security).link_to(to, &address, StreamKind::Control);
        link.call(REQUEST, 0, FrameBody::from(b"abc".to_vec()), TIMEOUT).await
    };
    assert!(request(ClusterId(8), NodeId(2), NodeId(1), two.clone()).await.is_err());
    assert!(
        request(CLUSTER, NodeId(3), NodeId(1), two.clone()).await.is_err(),
        "the certificate is for node 2"
    );
    assert!(request(CLUSTER, NodeId(2), NodeId(4), two.clone()).await.is_err());
    let (_other, _one, untrusted) = test_ca_and_node_security();
    assert!(request(CLUSTER, NodeId(2), NodeId(1), untrusted).await.is_err(), "signed by a different CA");
    assert!(request(CLUSTER, NodeId(2), NodeId(1), SecurityMode::Plaintext).await.is_err());
    assert_eq!(request(CLUSTER, NodeId(2), NodeId(1), two).await.unwrap(), Bytes::from_static(b"cba"));
    assert!(server.rejected_connections() >= 3);
}

#[tokio::test]
async fn nodes_that_were_restored_differently_reject_each_other() {
    let restored_from = |origin: &str| HandshakeContext::default().with_restore_origin(origin.to_owned());
    let serve = async |node: u64, context: HandshakeContext| {
        let address = "127.0.0.1:0".parse().unwrap();
        let listener =
            PeerListener::bind(address, CLUSTER, NodeId(node), SecurityMode::Plaintext).await.unwrap();
        (NodeId(node), listener.with_handshake_context(context).serve(Arc::new(ReverseEchoServer)).unwrap())
    };
    let connects = async |node: u64, context: &HandshakeContext, server: &(NodeId, ListenerHandle)| {
        let links = LinkPool::new(CLUSTER, NodeId(node), SecurityMode::Plaintext)
            .with_handshake_context(context.clone());
        let link = links.link_to(server.0, &server.1.address().to_string(), StreamKind::Control);
        link.call(REQUEST, 0, FrameBody::from(b"abc".to_vec()), TIMEOUT).await.is_ok()
    };
    let (restored, joined) = (serve(1, restored_from("a.json")).await, serve(4, restored_from("")).await);
    assert!(connects(2, &restored_from("a.json"), &joined).await);

    let other = restored_from("b.json");
    assert!(!connects(3, &other, &restored).await);
    let (_, reason) = other.rejections_by_peers().remove(0);
    assert!(reason.contains("node 1 from a.json; node 3 from b.json"), "{reason}");
    assert!(reason.contains("empty its data directory"), "{reason}");
    assert!(connects(4, &restored_from(""), &restored).await, "one wrong peer must not separate the others");

    // A node without an origin must not relay the log to a node that differs from most of its peers.
    assert!(!connects(3, &other, &serve(2, restored_from("a.json")).await).await);
    assert!(!connects(3, &other, &joined).await);
    assert!(!connects(3, &other, &serve(5, restored_from("")).await).await);
    assert!(connects(2, &restored_from("a.json"), &restored).await);
    assert!(connects(3, &restored_from("a.json"), &restored).await, "node 3 was restored again");

    // A node that agrees with another peer does not report itself as rejected.
    let majority = restored_from("a.json");
    assert!(connects(2, &restored_from("a.json"), &serve(1, majority.clone()).await).await);
    assert!(!connects(1, &majority, &serve(3, restored_from("b.json")).await).await);
    assert!(majority.rejections_by_peers().is_empty());

    // Only the majority reports the other side as rejected, and only while that node is a member.
    let rejected_members = |context: &HandshakeContext, members: &[u64]| -> Vec<(u64, PeerRejection)> {
        let addresses = members.iter().map(|node| (*node, String::new())).collect();
        context.set_peers(PeerRecords { addresses, ..PeerRecords::default() });
        context.rejected_callers().into_iter().map(|(node, cause, _)| (node, cause)).collect()
    };
    assert_eq!(rejected_members(&majority, &[1, 2, 3]), [(3, PeerRejection::DifferentRestoreOrigin)]);
    assert!(rejected_members(&majority, &[1, 2, 4]).is_empty());
    assert!(rejected_members(&other, &[1, 2, 3]).is_empty());
}

#[tokio::test]
async fn malformed_input_closes_only_its_connection() {
    let server = start_echo_server(SecurityMode::Plaintext).await;
    for garbage in [&b"GET / HTTP/1.1\r\n\r\n................"[..], &[0; 64], b"FEN1"] {
        let mut stream = tokio::net::TcpStream::connect(server.address()).await.unwrap();
        stream.write_all(garbage).await.unwrap();
        stream.shutdown().await.unwrap();
        let mut rest = Vec::new();
        // Either a clean rejection or a reset. Both close the connection.
        let _result = stream.read_to_end(&mut rest).await;
    }
    let link = LinkPool::new(CLUSTER, NodeId(2), SecurityMode::Plaintext).link_to(
        NodeId(1),
        &server.address().to_string(),
        StreamKind::Control,
    );
    assert_eq!(link.call(REQUEST, 0, FrameBody::from(b"abc".to_vec()), TIMEOUT).await.unwrap(), &b"cba"[..]);
}

#[tokio::test]
async fn calls_fail_while_peer_is_down_and_succeed_after_restart() {
    let server = start_echo_server(SecurityMode::Plaintext).await;
    let address = server.address();
    let link = LinkPool::new(CLUSTER, NodeId(2), SecurityMode::Plaintext).link_to(
        NodeId(1),
        &address.to_string(),
        StreamKind::Control,
    );
    assert!(link.call(REQUEST, 0, FrameBody::from(b"abc".to_vec()), TIMEOUT).await.is_ok());
    drop(server);
    while link.call(REQUEST, 0, FrameBody::from(b"abc".to_vec()), TIMEOUT).await.is_ok() {}
    let listener = PeerListener::bind(address, CLUSTER, NodeId(1), SecurityMode::Plaintext).await.unwrap();
    let _server = listener.serve(Arc::new(ReverseEchoServer)).unwrap();
    let retry = async {
        while link.call(REQUEST, 0, FrameBody::from(b"abc".to_vec()), TIMEOUT).await.is_err() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TIMEOUT, retry).await.unwrap();
}

#[tokio::test]
async fn nodes_without_a_common_protocol_version_reject_each_other_and_say_what_to_do() {
    let earlier =
        ReleaseVersions { protocol_version_min: 3, protocol_version_max: 5, behaviour_version_max: 6 };
    for (listening, calling) in [(earlier, ReleaseVersions::CURRENT), (ReleaseVersions::CURRENT, earlier)] {
        let address = "127.0.0.1:0".parse().unwrap();
        let listener =
            PeerListener::bind(address, CLUSTER, NodeId(1), SecurityMode::Plaintext).await.unwrap();
        let listener = listener.with_handshake_context(HandshakeContext::new(listening));
        let server = listener.serve(Arc::new(ReverseEchoServer)).unwrap();
        let links = LinkPool::new(CLUSTER, NodeId(2), SecurityMode::Plaintext)
            .with_handshake_context(HandshakeContext::new(calling));
        let link = links.link_to(NodeId(1), &server.address().to_string(), StreamKind::Control);
        assert!(link.call(REQUEST, 0, FrameBody::from(b"abc".to_vec()), TIMEOUT).await.is_err());
        let (_, reason) = links.handshake_context().rejections_by_peers().remove(0);
        assert!(reason.contains("stop all nodes, install the newer release"), "{reason}");
    }
}

#[tokio::test]
async fn plaintext_is_for_loopback_only() {
    let bound =
        PeerListener::bind("0.0.0.0:0".parse().unwrap(), CLUSTER, NodeId(1), SecurityMode::Plaintext).await;
    assert!(matches!(bound, Err(NetError::SecurityCheckFailed(_))));
}
