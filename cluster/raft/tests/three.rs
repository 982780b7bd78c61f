//! Tests three nodes over loopback: agreement, leader failure, a follower rejoining, a snapshot for a replica
//! that is far behind, and a restart from the local disk.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod delaying;

use bytes::Bytes;
use delaying::{DelayingTransport, Flow};
use fen_net::{ClusterId, LinkPool, ListenerHandle, NodeId, PeerListener, SecurityMode};
use fen_raft::{
    CheckpointProgress, EntryBatch, Executor, ForwardHandler, ForwardHandlerError, GroupContext, GroupError,
    GroupId, GroupRegistry, LogPosition, LogWriter, MachineResponse, Members, Peer, RaftTiming,
    ReplicationGroup, ResponseRecipient, SnapshotInbox, SnapshotMetadata, StateMachine, StateSnapshot,
};
use fen_store::disk::MemoryDisk;
use fen_store::wal::WalOptions;
use std::collections::BTreeSet;
use std::future::Future;
use std::io;
use std::net::Ipv4Addr;
use std::path::Path;
use std::pin::Pin;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

const CLUSTER: ClusterId = ClusterId(1);
const GROUP: GroupId = GroupId(5);
const TIMEOUT: Duration = Duration::from_mins(2);
/// With the default timing, a stall of 200 ms causes an election, and a busy machine stalls that long all the time.
const TIMING: RaftTiming =
    RaftTiming { heartbeat_ms: 100, election_timeout_ms_min: 1_000, election_timeout_ms_max: 1_500 };

/// The body of entries whose commit followers learn only from heartbeats.
const DEFERRABLE_BODY: &[u8] = b"deferrable";

/// Waits before a condition is checked again, without taking the CPU from the nodes.
async fn sleep_before_next_poll() {
    tokio::time::sleep(Duration::from_millis(2)).await;
}

/// A state machine that counts entry batches and hashes their bytes. Its snapshot is kept in a stand-in for
/// the node's disk.
struct HashingStateMachine {
    applied_batch_count: u64,
    hash: u64,
    stored_snapshot: Arc<Mutex<Option<StateSnapshot>>>,
}

impl HashingStateMachine {
    fn open(stored_snapshot: &Arc<Mutex<Option<StateSnapshot>>>) -> Self {
        let mut machine = Self { applied_batch_count: 0, hash: 0, stored_snapshot: stored_snapshot.clone() };
        if let Some(state_snapshot) = machine.state_snapshot().unwrap() {
            machine.restore(&state_snapshot);
        }
        machine
    }
    fn restore(&mut self, state_snapshot: &StateSnapshot) {
        let mut bytes = [0; 16];
        state_snapshot.content.read(0, &mut bytes).unwrap();
        self.applied_batch_count = u64::from_le_bytes(bytes[..8].try_into().unwrap());
        self.hash = u64::from_le_bytes(bytes[8..].try_into().unwrap());
    }
}

impl StateMachine for HashingStateMachine {
    fn meta(&self) -> SnapshotMetadata {
        self.stored_snapshot
            .lock()
            .unwrap()
            .as_ref()
            .map_or_default(|state_snapshot| state_snapshot.meta.clone())
    }
    fn apply(
        &mut self,
        _position: LogPosition,
        entry_batch: &EntryBatch,
        _audience: ResponseRecipient,
    ) -> io::Result<MachineResponse> {
        self.applied_batch_count += 1;
        for byte in &entry_batch.body {
            self.hash = self.hash.wrapping_mul(31).wrapping_add(u64::from(*byte));
        }
        Ok(MachineResponse(Bytes::copy_from_slice(&self.applied_batch_count.to_le_bytes())))
    }
    fn commit_deferral_predicate(&self) -> fen_raft::DeferCommitNotificationFn {
        |entry_batch| entry_batch.body == DEFERRABLE_BODY
    }
    fn checkpoint(&mut self, snapshot_meta: SnapshotMetadata) -> io::Result<CheckpointProgress> {
        let bytes: Vec<u8> = [self.applied_batch_count.to_le_bytes(), self.hash.to_le_bytes()].concat();
        let state_snapshot = StateSnapshot { meta: snapshot_meta, content: Arc::new(Bytes::from(bytes)) };
        *self.stored_snapshot.lock().unwrap() = Some(state_snapshot.clone());
        Ok(CheckpointProgress::Complete(state_snapshot))
    }
    fn state_snapshot(&mut self) -> io::Result<Option<StateSnapshot>> {
        Ok(self.stored_snapshot.lock().unwrap().clone())
    }
    fn install(&mut self, state_snapshot: StateSnapshot) -> io::Result<()> {
        self.restore(&state_snapshot);
        *self.stored_snapshot.lock().unwrap() = Some(state_snapshot);
        Ok(())
    }
}

struct RejectingHandler;

impl ForwardHandler for RejectingHandler {
    fn serve(
        &self,
        _group: GroupId,
        _request: Bytes,
    ) -> Pin<Box<dyn Future<Output = Result<Bytes, ForwardHandlerError>> + Send>> {
        Box::pin(async { Err("forwarded requests are not supported in this test".into()) })
    }
}

struct Node {
    id: NodeId,
    group_id: GroupId,
    address: String,
    transport: Arc<DelayingTransport>,
    disk: MemoryDisk,
    stored_snapshot: Arc<Mutex<Option<StateSnapshot>>>,
    /// Whether the log is retained for archiving.
    retains_log_for_archive: bool,
    running_replica: Option<(ReplicationGroup<HashingStateMachine>, ListenerHandle, LogWriter)>,
}

impl Node {
    async fn new(id: u64) -> Self {
        // No outgoing connection or other listener uses this loopback host, so a restarted node finds its port free.
        static NODES: AtomicU32 = AtomicU32::new(2);
        let number = NODES.fetch_add(1, Ordering::Relaxed);
        let host = Ipv4Addr::from(0x7f00_0000 | (std::process::id() & 0x3fff) << 10 | number);
        let probe = tokio::net::TcpListener::bind((host, 0)).await.unwrap();
        let address = probe.local_addr().unwrap().to_string();
        let (disk, stored_snapshot) = (MemoryDisk::new(), Arc::default());
        Self {
            id: NodeId(id),
            group_id: GROUP,
            address,
            transport: Arc::default(),
            disk,
            stored_snapshot,
            retains_log_for_archive: false,
            running_replica: None,
        }
    }

    async fn start(&mut self) {
        let disk = Arc::new(self.disk.clone());
        let options = WalOptions { segment_bytes: 4 << 20, staging_bytes: 2 << 20, ..WalOptions::new(1) };
        let log_writer =
            LogWriter::open(&Executor::Threads, disk.clone(), Path::new("wal"), &options, 1 << 20).unwrap();
        let log_writer =
            if self.retains_log_for_archive { log_writer.with_retention(64 << 20) } else { log_writer };
        let peer_connections =
            LinkPool::with_transport(self.transport.clone(), CLUSTER, self.id, SecurityMode::Plaintext);
        let timing = TIMING;
        let (replay_bytes_max, retained_log_entries) = (u64::MAX, 100);
        let snapshot_inbox = SnapshotInbox::new(disk, Path::new("inbox"), Executor::Threads).unwrap();
        let groups = GroupRegistry::new(snapshot_inbox.clone(), Arc::new(RejectingHandler));
        let context = GroupContext {
            node: self.id,
            log_writer: &log_writer,
            peer_connections,
            snapshot_inbox,
            timing,
            replay_bytes_max,
            retained_log_entries,
        };
        let group = ReplicationGroup::start(
            &context,
            self.group_id,
            HashingStateMachine::open(&self.stored_snapshot),
        )
        .await
        .unwrap();
        groups.add(group.clone());
        let address = self.address.parse().unwrap();
        // The previous listener closes its socket only when its task ends.
        let deadline = Instant::now() + TIMEOUT;
        let listener = loop {
            match PeerListener::bind(address, CLUSTER, self.id, SecurityMode::Plaintext).await {
                Ok(listener) => break listener,
                Err(error) => assert!(Instant::now() < deadline, "{error}"),
            }
            sleep_before_next_poll().await;
        };
        let stop = listener.serve(Arc::new(groups)).unwrap();
        self.running_replica = Some((group, stop, log_writer));
    }

    async fn stop(&mut self) {
        let (group, stop, _log_writer) = self.running_replica.take().unwrap();
        drop(stop);
        group.stop().await;
    }

    fn group(&self) -> &ReplicationGroup<HashingStateMachine> {
        &self.running_replica.as_ref().unwrap().0
    }

    fn peer(&self) -> Peer {
        Peer { address: self.address.clone() }
    }

    async fn state(&self) -> (u64, u64) {
        self.group().read_local(|machine| (machine.applied_batch_count, machine.hash)).await.unwrap()
    }
}

fn running(nodes: &[Node]) -> impl Iterator<Item = &Node> {
    nodes.iter().filter(|node| node.running_replica.is_some())
}

/// Proposes to the current leader. Each entry batch is counted once, because it is never retried after it may
/// have been applied.
async fn propose(nodes: &[Node], body: &[u8]) -> u64 {
    let attempts = async {
        loop {
            for node in running(nodes) {
                let entry_batch = EntryBatch { timestamp: 1, body: Bytes::copy_from_slice(body) };
                match node.group().propose(entry_batch).await {
                    Ok(response) => return u64::from_le_bytes(response.0[..].try_into().unwrap()),
                    Err(GroupError::NotLeader { .. }) => sleep_before_next_poll().await,
                    Err(error) => panic!("{error}"),
                }
            }
        }
    };
    tokio::time::timeout(TIMEOUT, attempts).await.unwrap()
}

async fn leader(nodes: &[Node]) -> usize {
    let any = running(nodes).next().unwrap();
    let down: BTreeSet<NodeId> =
        nodes.iter().filter(|node| node.running_replica.is_none()).map(|node| node.id).collect();
    let has_live_leader =
        |status: &fen_raft::GroupStatus| status.leader.is_some_and(|leader| !down.contains(&leader));
    let status = any.group().wait_for_status(TIMEOUT, has_live_leader).await.unwrap();
    nodes.iter().position(|node| Some(node.id) == status.leader).unwrap()
}

async fn assert_converged(nodes: &[Node], count: u64) {
    let mut states = BTreeSet::new();
    for node in running(nodes) {
        let catch_up = async {
            while node.state().await.0 < count {
                sleep_before_next_poll().await;
            }
        };
        tokio::time::timeout(TIMEOUT, catch_up).await.unwrap();
        states.insert(node.state().await);
    }
    assert_eq!(states.len(), 1, "all replicas must have the same state: {states:?}");
    assert_eq!(states.first().unwrap().0, count);
}

async fn bootstrap(count: u64) -> Vec<Node> {
    bootstrap_group(GROUP, count).await
}

async fn bootstrap_group(group_id: GroupId, count: u64) -> Vec<Node> {
    let mut nodes = Vec::new();
    for id in 1..=count {
        let mut node = Node { group_id, ..Node::new(id).await };
        node.start().await;
        nodes.push(node);
    }
    let members: Members = nodes.iter().map(|node| (node.id, node.peer())).collect();
    nodes[0].group().bootstrap(&members).await.unwrap();
    nodes
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_writes_survive_each_replica_restart() {
    let mut nodes = bootstrap(3).await;
    let mut count = 0;
    for round in 0..3_usize {
        for size in [0, 1, 5_000, 700_000] {
            count += 1;
            assert_eq!(propose(&nodes, &vec![7; size]).await, count);
        }
        let leader = leader(&nodes).await;
        let victim = if round == 1 { (leader + 1) % 3 } else { leader };
        nodes[victim].stop().await;
        for _entry_batch in 0..20 {
            count += 1;
            assert_eq!(propose(&nodes, &[1, 2, 3]).await, count);
        }
        assert_converged(&nodes, count).await;
        nodes[victim].start().await;
        assert_converged(&nodes, count).await;
    }
    for node in &mut nodes {
        node.stop().await;
    }
    for node in &mut nodes {
        node.start().await;
    }
    count += 1;
    assert_eq!(propose(&nodes, b"after all were gone").await, count);
    assert_converged(&nodes, count).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_replica_installs_snapshot_and_becomes_voter() {
    let mut nodes = bootstrap(1).await;
    for entry_batch in 0..3_000_u64 {
        propose(&nodes, &entry_batch.to_le_bytes()).await;
    }
    nodes[0].group().trigger_snapshot().await.unwrap();
    while nodes[0].stored_snapshot.lock().unwrap().is_none() {
        sleep_before_next_poll().await;
    }
    propose(&nodes, b"after the snapshot").await;
    for id in [2, 3] {
        let mut node = Node::new(id).await;
        node.start().await;
        nodes[0].group().add_learner(node.id, node.peer()).await.unwrap();
        nodes.push(node);
    }
    let voters: BTreeSet<NodeId> = nodes.iter().map(|node| node.id).collect();
    nodes[0].group().set_voters(voters.clone()).await.unwrap();
    assert_converged(&nodes, 3_001).await;
    assert!(
        nodes[1].stored_snapshot.lock().unwrap().is_some(),
        "the new replica must have installed the snapshot"
    );
    let status = nodes[2].group().wait_for_status(TIMEOUT, |status| status.voters == voters).await.unwrap();
    assert_eq!(status.leader, Some(NodeId(1)));
    nodes[0].group().transfer_leadership(NodeId(2)).await.unwrap();
    nodes[2].group().wait_for_status(TIMEOUT, |status| status.leader == Some(NodeId(2))).await.unwrap();
    propose(&nodes, b"under the new leader").await;
    assert_converged(&nodes, 3_002).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn interrupted_change_of_voters_is_reported_and_can_be_completed() {
    let mut nodes = bootstrap(1).await;
    propose(&nodes, b"first").await;
    // Adding only one voter needs no joint configuration.
    let mut added = [Node::new(2).await, Node::new(3).await];
    for node in &mut added {
        node.start().await;
        nodes[0].group().add_learner(node.id, node.peer()).await.unwrap();
        node.stop().await;
    }
    let (group, voters) = (nodes[0].group(), BTreeSet::from([1, 2, 3].map(NodeId)));
    let joint = tokio::select! {
        result = group.set_voters(voters.clone()) => panic!("committed without the new voters: {result:?}"),
        status = group.wait_for_status(TIMEOUT, |status| status.next_voters.is_some()) => status.unwrap(),
    };
    assert!(!joint.is_membership_committed);

    for mut node in added {
        node.start().await;
        nodes.push(node);
    }
    propose(&nodes, b"second").await;
    let group = nodes[leader(&nodes).await].group();
    let joint = group.wait_for_status(TIMEOUT, |status| status.is_membership_committed).await.unwrap();
    assert_eq!((&joint.voters, joint.next_voters.as_ref()), (&voters, Some(&voters)));
    group.set_voters(voters.clone()).await.unwrap();
    let is_settled =
        |status: &fen_raft::GroupStatus| status.is_membership_committed && status.next_voters.is_none();
    assert_eq!(group.wait_for_status(TIMEOUT, is_settled).await.unwrap().voters, voters);
}

/// A busy leader omits heartbeats, but not those that must carry a commit index.
#[tokio::test(flavor = "multi_thread")]
async fn followers_apply_deferrable_entries_under_continuous_load() {
    let nodes = bootstrap(3).await;
    let deadline = Instant::now() + TIMEOUT;
    let mut count = 0;
    for _round in 0..5 {
        let target = count + 10;
        for node in &nodes {
            while node.state().await.0 < target {
                assert!(Instant::now() < deadline, "node {} has not applied entry {target}", node.id);
                count = propose(&nodes, DEFERRABLE_BODY).await;
            }
        }
    }
    assert_converged(&nodes, count).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn directory_learner_receives_all_entries_but_reads_wait_only_for_urgent_ones() {
    let mut nodes = Vec::new();
    for id in 1..=2 {
        let mut node = Node { group_id: GroupId::DIRECTORY, ..Node::new(id).await };
        node.start().await;
        nodes.push(node);
    }
    let group = nodes[0].group();
    let members: Members = nodes[..1].iter().map(|node| (node.id, node.peer())).collect();
    group.bootstrap(&members).await.unwrap();
    propose(&nodes, b"first").await;
    group.add_learner(nodes[1].id, nodes[1].peer()).await.unwrap();
    propose(&nodes, DEFERRABLE_BODY).await;
    let urgent_count = propose(&nodes, b"urgent").await;
    let urgent_index = group.read_index().await.unwrap();
    let count = propose(&nodes, DEFERRABLE_BODY).await;
    assert_eq!(group.read_index().await.unwrap(), urgent_index + 1);
    assert_eq!(group.urgent_read_index().await.unwrap(), urgent_index);
    let has_applied =
        |status: &fen_raft::GroupStatus| status.last_applied.is_some_and(|at| at.index >= urgent_index);
    nodes[1].group().wait_for_status(TIMEOUT, has_applied).await.unwrap();
    assert!(nodes[1].state().await.0 >= urgent_count);
    assert_converged(&nodes, count).await;
}

/// The followers could have elected another leader since they sent these responses. The first one commits the entry, and the commit
/// notice for the other follower is then younger than the read.
#[tokio::test(flavor = "multi_thread")]
async fn responses_sent_before_a_read_do_not_confirm_it() {
    for (group_id, body) in
        [(GROUP, &b"urgent"[..]), (GROUP, DEFERRABLE_BODY), (GroupId::DIRECTORY, b"urgent")]
    {
        let mut nodes = bootstrap_group(group_id, 3).await;
        assert_converged(&nodes, propose(&nodes, b"first").await).await;
        let position = leader(&nodes).await;
        let leader = nodes.swap_remove(position);
        let responses: Vec<Flow> =
            nodes.iter().map(|node| Flow::ResponsesFrom(node.address.clone())).collect();
        let index = leader.group().read_index().await.unwrap() + 1;
        for flow in &responses {
            leader.transport.hold(flow.clone());
        }
        let write = leader.group().start_proposal(EntryBatch { timestamp: 1, body: body.into() }, None);
        let write = tokio::spawn(write);
        for node in &nodes {
            node.group()
                .wait_for_status(TIMEOUT, |status| status.last_log_index >= Some(index))
                .await
                .unwrap();
            leader.transport.hold(Flow::RequestsTo(node.address.clone()));
        }
        let deliver_responses = async {
            leader.transport.release(&responses[0]);
            tokio::time::timeout(TIMEOUT, write).await.unwrap().unwrap().unwrap();
            leader.transport.release(&responses[1]);
        };
        let (read, ()) = tokio::join!(biased; leader.group().read_index(), deliver_responses);
        assert!(
            read.is_err(),
            "{group_id}: confirmed although no follower has heard from the leader since the read began"
        );
    }
}

/// A split copies its parent at the read index, so a lower one would lose acknowledged commands.
#[tokio::test(flavor = "multi_thread")]
async fn read_index_covers_every_acknowledged_write() {
    let nodes = bootstrap(1).await;
    propose(&nodes, b"first").await;
    let group = nodes[0].group();
    let before = group.wait_for_status(TIMEOUT, |status| status.last_applied.is_some_and(|at| at.index >= 2));
    let first_index = before.await.unwrap().last_applied.unwrap().index;
    for written in 1..=5_000 {
        propose(&nodes, b"next").await;
        let read_index = group.read_index().await.unwrap();
        assert!(read_index >= first_index + written, "{read_index} after write {}", first_index + written);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn proposals_with_a_term_are_logged_in_the_order_of_their_start() {
    let nodes = bootstrap(1).await;
    propose(&nodes, b"first").await;
    let group = nodes[0].group();
    group.wait_for_leader_term_change(None).await;
    let start = || group.start_proposal(EntryBatch { timestamp: 1, body: Bytes::new() }, group.leader_term());
    let (earlier, later) = (start(), start());
    // The later proposal is polled first.
    let (later, earlier) = futures_util::future::join(later, earlier).await;
    let counts = [earlier, later].map(|result| u64::from_le_bytes(result.unwrap().0[..].try_into().unwrap()));
    assert_eq!(counts, [2, 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn stopped_leader_has_no_active_term() {
    let nodes = bootstrap(1).await;
    let group = nodes[0].group();
    let status = group.wait_for_status(TIMEOUT, |status| status.is_leader).await.unwrap();
    assert_eq!(group.active_leader_term(), Some(status.term));
    group.stop().await;
    assert!(!group.status().is_leader);
    assert_eq!(group.active_leader_term(), None);
}

/// Waits until the leader is idle and returns its index.
async fn wait_until_idle(nodes: &[Node]) -> usize {
    let poll = async {
        loop {
            if let Some(leader) = nodes
                .iter()
                .position(|node| node.running_replica.as_ref().is_some_and(|(group, ..)| group.is_idle()))
            {
                return leader;
            }
            sleep_before_next_poll().await;
        }
    };
    tokio::time::timeout(TIMEOUT, poll).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_group_accepts_writes_immediately_and_fails_over_in_time() {
    let mut nodes = bootstrap(3).await;
    propose(&nodes, b"the first").await;
    for count in 2..4 {
        let leader = wait_until_idle(&nodes).await;
        let entry_batch = EntryBatch { timestamp: 1, body: Bytes::from_static(b"after a rest") };
        nodes[leader].group().propose(entry_batch).await.unwrap();
        assert_converged(&nodes, count).await;
    }
    let leader = wait_until_idle(&nodes).await;
    let stopped_at = Instant::now();
    nodes[leader].stop().await;
    assert_eq!(propose(&nodes, b"under another leader").await, 4);
    assert!(
        stopped_at.elapsed() < Duration::from_millis(10 * TIMING.election_timeout_ms_max),
        "{:?}",
        stopped_at.elapsed()
    );
    nodes[leader].start().await;
    assert_converged(&nodes, 4).await;

    let leader = wait_until_idle(&nodes).await;
    let next = nodes[(leader + 1) % 3].id;
    nodes[leader].group().transfer_leadership(next).await.unwrap();
    nodes[leader].group().wait_for_status(TIMEOUT, |status| status.leader == Some(next)).await.unwrap();
    assert_eq!(propose(&nodes, b"under the next").await, 5);
    assert_converged(&nodes, 5).await;
}

/// One replica is down and another restarts from an older disk image. Those two continue without the entries
/// that the third acknowledged, and may have purged their logs by the time it returns.
#[tokio::test(flavor = "multi_thread")]
async fn replica_halts_and_keeps_entries_missing_on_its_leader() {
    for is_purged in [false, true] {
        let mut nodes = bootstrap(3).await;
        propose(&nodes, b"on all").await;
        assert_converged(&nodes, 1).await;
        let first = leader(&nodes).await;
        nodes.swap(0, first);
        nodes[2].stop().await;
        let image = nodes[1].disk.durable_copy();
        for _entry_batch in 0..20 {
            propose(&nodes, b"answered").await;
        }
        assert_converged(&nodes, 21).await;
        let (term, acknowledged_state) = (nodes[0].group().status().term, nodes[0].state().await);
        nodes[0].stop().await;
        nodes[1].stop().await;
        nodes[1].disk = image;
        // Repeat until they reach a term that the third replica has never seen.
        loop {
            for node in &mut nodes[1..] {
                node.start().await;
            }
            propose(&nodes, b"instead").await;
            if nodes[1].group().status().term > term {
                break;
            }
            for node in &mut nodes[1..] {
                node.stop().await;
            }
        }
        for _entry_batch in 0..200 {
            propose(&nodes, b"instead").await;
        }
        if is_purged {
            assert_converged(&nodes, propose(&nodes, b"the last").await).await;
            for node in &mut nodes[1..] {
                node.group().trigger_snapshot().await.unwrap();
                node.group().wait_for_status(TIMEOUT, |status| status.last_purged.is_some()).await.unwrap();
                node.stop().await;
                node.start().await;
            }
        }
        nodes[0].start().await;
        let stopping = async {
            while nodes[0].group().status().stop_reason.is_none() {
                sleep_before_next_poll().await;
            }
        };
        tokio::time::timeout(TIMEOUT, stopping).await.unwrap();
        assert!(nodes[0].group().status().stop_reason.unwrap().contains("its leader lacks them"));
        assert_eq!(nodes[0].state().await, acknowledged_state);
    }
}

/// Waits until a node's log starts at index `first`.
async fn wait_for_log_start(node: &Node, first: u64) {
    let poll = async {
        while node.group().first_log_index() != first {
            sleep_before_next_poll().await;
        }
    };
    tokio::time::timeout(TIMEOUT, poll).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn unarchived_entries_survive_snapshots_and_restarts() {
    let mut nodes = vec![Node::new(1).await];
    nodes[0].retains_log_for_archive = true;
    nodes[0].start().await;
    nodes[0].group().bootstrap(&[(nodes[0].id, nodes[0].peer())].into()).await.unwrap();
    for entry_batch in 0..300_u64 {
        propose(&nodes, &entry_batch.to_le_bytes()).await;
    }
    nodes[0].group().trigger_snapshot().await.unwrap();
    nodes[0].group().wait_for_status(TIMEOUT, |status| status.last_purged.is_some()).await.unwrap();
    nodes[0].stop().await;
    nodes[0].start().await;
    propose(&nodes, b"after the restart").await;

    let (mut all, mut next) = (Vec::new(), 0);
    loop {
        let entries = nodes[0].group().read_committed_entries(next).await.unwrap();
        let Some(last) = entries.last() else { break };
        next = last.position.index + 1;
        all.extend(entries);
    }
    assert!(
        (0..).zip(&all).all(|(index, entry)| entry.position.index == index),
        "the entries must have no gaps"
    );
    let bodies: Vec<Bytes> = all.iter().filter_map(|entry| Some(entry.entry_batch()?.body)).collect();
    assert_eq!((bodies.len(), &bodies[299][..]), (301, &299_u64.to_le_bytes()[..]));

    nodes[0].group().mark_archived(150);
    nodes[0].group().trigger_snapshot().await.unwrap();
    wait_for_log_start(&nodes[0], 151).await;
    assert_eq!(nodes[0].group().read_committed_entries(0).await.unwrap()[0].position.index, 151);
}
