//! Tests the choice of replicas and the errors that remain after retries.

use super::*;
use crate::directory::NodeEntry;
use fen_base::clock::SystemClock;
use fen_net::{
    Acceptor, BoxedStream, ClusterId, Frame, FrameBody, Hello, ListenerHandle, PeerListener, ResponseQueue,
    SecurityMode, Session, SessionFactory, Transport, TransportFuture,
};
use fen_shard::kind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use tokio::io::DuplexStream;

const LEADER_ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 1);

/// One end of a single in-memory connection. Unlike a socket, it works with a paused clock.
struct Pipe(Mutex<Option<DuplexStream>>);

impl Pipe {
    fn new(stream: Option<DuplexStream>) -> Self {
        Self(Mutex::new(stream))
    }

    fn take(&self) -> Option<DuplexStream> {
        self.0.lock().take()
    }
}

impl Transport for Pipe {
    fn listen(&self, _bind_address: SocketAddr) -> TransportFuture<'_, Box<dyn Acceptor>> {
        let acceptor: Box<dyn Acceptor> = Box::new(Self::new(self.take()));
        Box::pin(async move { Ok(acceptor) })
    }

    fn dial<'a>(&'a self, _to: &'a str) -> TransportFuture<'a, BoxedStream> {
        let stream: BoxedStream = Box::new(self.take().unwrap());
        Box::pin(async move { Ok(stream) })
    }
}

impl Acceptor for Pipe {
    fn address(&self) -> SocketAddr {
        LEADER_ADDRESS
    }

    fn accept(&mut self) -> TransportFuture<'_, (BoxedStream, SocketAddr)> {
        let Some(stream) = self.take() else { return Box::pin(std::future::pending()) };
        let stream: BoxedStream = Box::new(stream);
        Box::pin(async move { Ok((stream, LEADER_ADDRESS)) })
    }
}

/// A leader that returns these errors in order, and then stops responding.
struct ScriptedLeader(Vec<ServeError>);

struct ScriptedSession {
    errors: std::vec::IntoIter<ServeError>,
    responses: ResponseQueue,
}

impl SessionFactory for ScriptedLeader {
    fn open(&self, _hello: &Hello, responses: ResponseQueue) -> Box<dyn Session> {
        Box::new(ScriptedSession { errors: self.0.clone().into_iter(), responses })
    }
}

impl Session for ScriptedSession {
    fn receive(&mut self, frame: Frame) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let Some(error) = self.errors.next() else { return };
            let body = FrameBody::from(peer_request::encode_response(None, &Err(error)));
            assert!(self.responses.send(Frame { body, ..frame }).await);
        })
    }
}

/// A leader that sends an empty response to every request after this delay.
struct SlowLeader(Duration);

struct SlowSession {
    delay: Duration,
    responses: ResponseQueue,
}

impl SessionFactory for SlowLeader {
    fn open(&self, _hello: &Hello, responses: ResponseQueue) -> Box<dyn Session> {
        Box::new(SlowSession { delay: self.0, responses })
    }
}

impl Session for SlowSession {
    fn receive(&mut self, frame: Frame) -> BoxFuture<'_, ()> {
        let (delay, responses) = (self.delay, self.responses.clone());
        tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            let body = FrameBody::from(peer_request::encode_response(None, &Ok(Bytes::new())));
            responses.send(Frame { body, ..frame }).await
        });
        Box::pin(std::future::ready(()))
    }
}

/// Returns the router of node 1, and the listener of node 2, which serves `sessions`. `listed_replica` is the only replica of
/// shard 1 in the directory.
async fn connect_to_leader(
    sessions: Arc<dyn SessionFactory>,
    listed_replica: u64,
    timing: RequestTiming,
) -> (ShardRouter, ListenerHandle) {
    let (cluster, node, leader) = (ClusterId(1), NodeId(1), NodeId(2));
    let (near, far) = tokio::io::duplex(64 << 10);
    let (near, far) = (Pipe::new(Some(near)), Pipe::new(Some(far)));
    let listener =
        PeerListener::bind_with_transport(&far, LEADER_ADDRESS, cluster, leader, SecurityMode::Plaintext);
    let listener = listener.await.unwrap().serve(sessions).unwrap();
    let mut directory = Directory::default();
    directory.shards.push(serde_json::from_str(r#"{"group": 1, "founders": [2], "holders": [2]}"#).unwrap());
    directory.shards[0].replica_nodes = vec![listed_replica];
    let entry = NodeEntry { peer_address: LEADER_ADDRESS.to_string(), client_address: String::new() };
    directory.nodes.insert(leader.0, entry);
    let (_sender, receiver) = watch::channel(Arc::new(directory));
    let links = LinkPool::with_transport(Arc::new(near), cluster, node, SecurityMode::Plaintext);
    (ShardRouter::with_timing(node, links, receiver, Arc::new(SystemClock), timing), listener)
}

/// Sends a command for shard 1 to node 2, a [`ScriptedLeader`], and returns the final error. Attempts without a leader hint go to
/// `listed_replica`, the shard's only replica in the directory.
async fn final_error_after(errors: Vec<ServeError>, listed_replica: u64) -> Option<ServeError> {
    let (router, _listener) =
        connect_to_leader(Arc::new(ScriptedLeader(errors)), listed_replica, RequestTiming::default()).await;
    let command = PackedCommand { kind: kind::CREATE_TRANSFERS, body: vec![1; 128].into() };
    let (request, deadline) =
        (PeerRequest::SubmitCommand(command), Instant::now() + OTHER_SHARD_RETRY_DELAY * 2);
    router.request_with_leader_hint(Some(NodeId(2)), GroupId(1), &request, deadline).await.err()
}

/// Returns the shard in the final error, if the [`ScriptedLeader`] is the only replica.
async fn unavailable_shard_after(errors: Vec<ServeError>) -> Option<u32> {
    let error = final_error_after(errors, 2).await?;
    if let ServeError::ShardUnavailable { shard, .. } = error { Some(shard) } else { None }
}

#[tokio::test(start_paused = true)]
async fn leader_that_names_itself_gets_one_retry() {
    let redirect = || ServeError::NotLeader(Some(NodeId(2)));
    assert_eq!(final_error_after(vec![redirect(), ServeError::Busy], 3).await, Some(ServeError::Busy));
    let error = final_error_after(vec![redirect(), redirect(), ServeError::Busy], 3).await;
    assert!(matches!(error, Some(ServeError::ShardUnavailable { shard: 1, .. })), "{error:?}");
}

#[tokio::test(start_paused = true)]
async fn overtaken_setting_is_retried_on_the_leader_and_keeps_its_cause() {
    let mut errors = vec![ServeError::concurrent_change("overtaken"); 3];
    let error = final_error_after(errors.clone(), 3).await.unwrap();
    assert_eq!(error.cause(), Some(&ErrorCause::ConcurrentChange), "the deadline interrupts the last retry");
    errors.push(ServeError::Busy);
    assert_eq!(final_error_after(errors, 3).await, Some(ServeError::Busy));
}

#[tokio::test(start_paused = true)]
async fn other_shard_is_named_only_until_a_later_attempt_fails() {
    let other_shard = || ServeError::timed_out().attribute_to_shard(GroupId(2));
    assert_eq!(
        unavailable_shard_after(vec![other_shard()]).await,
        Some(2),
        "the deadline interrupts the retry"
    );
    assert_eq!(unavailable_shard_after(vec![other_shard(), ServeError::NotLeader(None)]).await, Some(1));
}

#[tokio::test(start_paused = true)]
async fn long_election_timeout_keeps_a_slow_shard_from_being_considered_down() {
    for (election_timeout_ms, latency_ms, is_down) in
        [(130, 1_500, true), (5_000, 1_500, false), (5_000, 2_500, true)]
    {
        let leader = Arc::new(SlowLeader(Duration::from_millis(latency_ms)));
        let timing = RequestTiming::with_election_timeout_ms(election_timeout_ms);
        let (router, _listener) = connect_to_leader(leader, 2, timing).await;
        let outage =
            tokio::time::timeout(Duration::from_secs(10), router.wait_until_shard_is_down(GroupId(1))).await;
        assert_eq!(
            outage.is_ok(),
            is_down,
            "election timeout {election_timeout_ms} ms, latency {latency_ms} ms"
        );
    }
}

#[tokio::test]
async fn unresponsive_replica_is_tried_last_and_named_in_errors() {
    let mut directory = Directory::default();
    let shard = r#"{"group": 1, "founders": [2, 3, 4], "holders": [2, 3, 4]}"#;
    directory.shards.push(serde_json::from_str(shard).unwrap());
    let (_sender, receiver) = watch::channel(Arc::new(directory));
    let links = LinkPool::new(ClusterId(1), NodeId(5), SecurityMode::Plaintext);
    let router = ShardRouter::new(NodeId(5), links, receiver, Arc::new(SystemClock));
    let order = || [0_usize, 1, 2].map(|mut attempt| router.next_replica(GroupId(1), &mut attempt).0);
    assert_eq!(order(), [2, 3, 4]);
    router.clocks().record_probe(2, false);
    assert_eq!(order(), [3, 4, 2]);
    assert_eq!(
        router.shard_failure_error(GroupId(1), ServeError::timed_out()).to_string(),
        "shard 1 is unavailable: the request timed out; node 5 gets no response from node 2"
    );
    router.clocks().record_probe(2, true);
    assert_eq!(order(), [2, 3, 4]);
}
