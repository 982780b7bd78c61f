//! The requests between nodes for a recovery, the repair of a log and the scheduled backups. Each concerns the receiving
//! node alone, and needs no quorum of the cluster directory.

use super::given_up;
use crate::NodeContext;
use crate::directory::Directory;
use crate::router::ShardRouter;
use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use fen_api::wire;
use fen_base::error::ServeError;
use fen_base::peer_request::{self, PeerRequest};
use fen_net::NodeId;
use fen_raft::{CommittedEntry, GroupId, LogPosition, Replica, StateMachine};
use futures_util::future::join_all;
use prost::Message as _;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// How long a node may take to respond. One that takes longer counts as silent.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a leader may take to confirm its quorum.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(1);
/// A response ends once it has this size. One more entry still fits into a frame.
const RESPONSE_BYTES_TARGET: usize = 2 << 20;
/// How long a node may take to write a checkpoint of the cluster directory.
const CHECKPOINT_TIMEOUT: Duration = Duration::from_secs(10);
const CHECKPOINT_POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Serialize, Deserialize)]
pub(super) enum Request {
    /// Returns a [`NodeSurvey`].
    Survey,
    /// Returns the next entries of a replica's log, committed or not.
    Entries { group: u32, from: u64 },
    /// Returns the index and size of the cluster directory's checkpoint, and its bytes from an offset.
    DirectoryCheckpoint { index_min: u64, offset: usize },
    /// Makes a leader commit an entry, and returns its [`ReplicaSurvey`] afterwards.
    Commit { group: u32 },
    /// Rejects these nodes from now on, or admits them again.
    GiveUp { nodes: BTreeSet<u64>, is_given_up: bool },
    /// Returns the part of the node's health that describes backups and the log archive.
    Restorability,
    /// Records an encoded [`wire::BackupCompletedRequest`].
    BackupTaken(Vec<u8>),
}

/// What a node has.
#[derive(Serialize, Deserialize)]
pub(super) struct NodeSurvey {
    pub(super) replicas: BTreeMap<u32, ReplicaSurvey>,
    /// The shards that are assigned to the node and have not started, each with whether its start has failed.
    pub(super) unstarted_shards: BTreeMap<u32, bool>,
    pub(super) is_recovering: bool,
}

/// What a replica has. A position is a term and an index.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ReplicaSurvey {
    pub(super) term: u64,
    pub(super) purged: Option<(u64, u64)>,
    pub(super) committed: Option<(u64, u64)>,
    pub(super) last: Option<(u64, u64)>,
    pub(super) voter_sets: Vec<BTreeSet<u64>>,
    /// Whether it is the leader, and a quorum has just confirmed that.
    pub(super) is_serving: bool,
}

pub(super) fn log_position((term, index): (u64, u64)) -> LogPosition {
    LogPosition { term, index }
}

async fn survey_replica(replica: &Replica) -> ReplicaSurvey {
    let is_serving = replica.status().is_leader
        && matches!(timeout(QUORUM_TIMEOUT, replica.read_index()).await, Ok(Ok(_)));
    let (log, pair) = (replica.log_extent(), |at: LogPosition| (at.term, at.index));
    ReplicaSurvey {
        term: replica.term_and_leader().0,
        purged: log.purged.map(pair),
        committed: log.committed.map(pair),
        last: log.last.map(pair),
        voter_sets: log.voter_sets,
        is_serving,
    }
}

fn encode_json(value: &impl Serialize) -> Result<Bytes, ServeError> {
    serde_json::to_vec(value).map(Bytes::from).map_err(ServeError::internal)
}

fn encode_entries(entries: &[CommittedEntry]) -> Bytes {
    let mut bytes = BytesMut::new();
    for entry in entries {
        if bytes.len() >= RESPONSE_BYTES_TARGET {
            break;
        }
        for number in [entry.position.term, entry.position.index, entry.timestamp, entry.body.len() as u64] {
            bytes.put_u64_le(number);
        }
        bytes.put_u16_le(entry.kind);
        bytes.put_slice(&entry.body);
    }
    bytes.freeze()
}

fn take_entry(bytes: &mut Bytes) -> Option<CommittedEntry> {
    let mut number = || bytes.try_get_u64_le().ok();
    let position = LogPosition { term: number()?, index: number()? };
    let (timestamp, length) = (number()?, usize::try_from(number()?).ok()?);
    let kind = bytes.try_get_u16_le().ok()?;
    (length <= bytes.len()).then(|| CommittedEntry {
        position,
        kind,
        timestamp,
        body: bytes.split_to(length),
    })
}

impl NodeContext {
    async fn survey(&self) -> NodeSurvey {
        let (router, running) = (&self.shard_router, self.shard_router.replicas());
        let surveys = join_all(running.iter().map(survey_replica)).await;
        let replicas: BTreeMap<_, _> = running.iter().map(|replica| replica.id().0).zip(surveys).collect();
        let directory = router.directory();
        let assigned =
            directory.all_shard_entries().filter(|shard| shard.replica_nodes.contains(&self.node_id.0));
        let unstarted = assigned.map(|shard| shard.group).filter(|group| !replicas.contains_key(group));
        let has_failed = |group| router.failed_command_registry().for_shard(group).blocked_reason().is_some();
        NodeSurvey {
            unstarted_shards: unstarted.map(|group| (group, has_failed(group))).collect(),
            replicas,
            is_recovering: self.recovery.is_carrying_out(),
        }
    }

    async fn read_directory_checkpoint(&self, index_min: u64, offset: usize) -> Result<Bytes, ServeError> {
        let group = self.shard_router.directory_group().ok_or_else(ServeError::still_starting)?;
        let snapshot = group.read_local(StateMachine::state_snapshot).await?;
        let snapshot = snapshot.map_err(ServeError::storage_failure)?;
        let found = snapshot.and_then(|snapshot| Some((snapshot.meta.position?.index, snapshot.content)));
        let Some((index, content)) = found.filter(|(index, _)| *index >= index_min) else {
            group.trigger_snapshot().await?;
            return Err(ServeError::Busy);
        };
        let size = content.size().map_err(ServeError::storage_failure)?;
        let rest = usize::try_from(size).map_err(ServeError::internal)?.saturating_sub(offset);
        let mut chunk = vec![0; rest.min(RESPONSE_BYTES_TARGET)];
        content.read(offset as u64, &mut chunk).map_err(ServeError::storage_failure)?;
        Ok([&index.to_le_bytes(), &size.to_le_bytes(), &chunk[..]].concat().into())
    }
}

/// The other end of these requests.
#[derive(Clone, Copy)]
pub(super) struct Peers<'a> {
    pub(super) router: &'a ShardRouter,
    /// Has the nodes' addresses. It can be later than the router's.
    pub(super) directory: &'a Directory,
}

impl Peers<'_> {
    /// Sends a request to a node, which may be this one. Returns `None` if it does not respond.
    pub(super) async fn try_send(self, node: u64, request: &Request) -> Option<Result<Bytes, ServeError>> {
        let request = encode_json(request).ok()?;
        if node == self.router.node().0 {
            return Some(Box::pin(self.router.serve_recovery(&request)).await);
        }
        let (address, request) =
            (&self.directory.nodes.get(&node)?.peer_address, PeerRequest::Recovery(request));
        self.router.request_node(NodeId(node), address, &request, REQUEST_TIMEOUT).await
    }

    pub(super) async fn send(self, node: u64, request: &Request) -> Result<Bytes, ServeError> {
        let silent = || Err(ServeError::not_ready(format!("node {node} does not respond")));
        self.try_send(node, request).await.unwrap_or_else(silent)
    }

    /// Sends a request to all nodes at once, and returns the responses of those that respond.
    pub(super) async fn send_to_all(self, request: &Request) -> BTreeMap<u64, Result<Bytes, ServeError>> {
        let nodes = self.directory.nodes.keys().copied();
        let responses = join_all(nodes.clone().map(|node| self.try_send(node, request))).await;
        nodes.zip(responses).filter_map(|(node, response)| Some((node, response?))).collect()
    }

    pub(super) async fn survey_all(self) -> Result<BTreeMap<u64, NodeSurvey>, ServeError> {
        let decode = |(node, response): (u64, Result<Bytes, ServeError>)| {
            let response =
                response.map_err(|error| ServeError::not_ready(format!("node {node}: {error}")))?;
            Ok((node, serde_json::from_slice(&response).map_err(ServeError::internal)?))
        };
        self.send_to_all(&Request::Survey).await.into_iter().map(decode).collect()
    }

    /// Reads a replica's log up to an index. If the replica purges entries meanwhile, the result starts after them.
    pub(super) async fn read_log(
        self,
        node: u64,
        group: u32,
        last: u64,
    ) -> Result<Vec<CommittedEntry>, ServeError> {
        let (mut entries, mut from) = (Vec::new(), 0);
        while from <= last {
            let mut bytes = self.send(node, &Request::Entries { group, from }).await?;
            if bytes.is_empty() {
                break;
            }
            while !bytes.is_empty() {
                let entry =
                    take_entry(&mut bytes).ok_or_else(|| ServeError::malformed("a log entry is cut off"))?;
                if entry.position.index != from {
                    entries.clear();
                }
                from = entry.position.index + 1;
                entries.extend((entry.position.index <= last).then_some(entry));
            }
        }
        Ok(entries)
    }

    /// Reads a node's checkpoint of the cluster directory, which it renews if it ends before `index_min`.
    pub(super) async fn read_directory_checkpoint(
        self,
        node: u64,
        index_min: u64,
    ) -> Result<Vec<u8>, ServeError> {
        let (deadline, mut first_index, mut bytes) = (Instant::now() + CHECKPOINT_TIMEOUT, None, Vec::new());
        loop {
            let request = Request::DirectoryCheckpoint { index_min, offset: bytes.len() };
            let mut chunk = match self.send(node, &request).await {
                Err(ServeError::Busy) if Instant::now() < deadline => {
                    sleep(CHECKPOINT_POLL_INTERVAL).await;
                    continue;
                }
                response => response?,
            };
            let mut number = || chunk.try_get_u64_le().map_err(ServeError::internal);
            let (index, size) = (number()?, number()?);
            if *first_index.get_or_insert(index) != index {
                return Err(ServeError::concurrent_change("the cluster directory has a new checkpoint"));
            }
            bytes.extend_from_slice(&chunk);
            if bytes.len() as u64 >= size {
                return Ok(bytes);
            }
        }
    }
}

impl ShardRouter {
    /// Serves an encoded [`Request`].
    pub(crate) async fn serve_recovery(&self, request: &[u8]) -> Result<Bytes, ServeError> {
        let context = self.recent_activity().node_context().ok_or_else(ServeError::still_starting)?;
        let replica = |group: u32| {
            let replica = self.replicas().into_iter().find(|replica| replica.id().0 == group);
            replica.ok_or_else(|| ServeError::not_ready(format!("group {group} does not run on this node")))
        };
        match serde_json::from_slice(request).map_err(ServeError::invalid_input)? {
            Request::Survey => encode_json(&context.survey().await),
            Request::Entries { group, from } => {
                Ok(encode_entries(&replica(group)?.read_all_entries(from).await?))
            }
            Request::DirectoryCheckpoint { index_min, offset } => {
                context.read_directory_checkpoint(index_min, offset).await
            }
            Request::Commit { group } => {
                self.commit_idle_entry(GroupId(group)).await?;
                encode_json(&survey_replica(&replica(group)?).await)
            }
            Request::GiveUp { nodes, is_given_up } => {
                let (environment, links) = (&context.recovery.environment, self.handshake_context().clone());
                let disk = environment.disk.clone();
                let change = move || given_up::change(&*disk, &links, &nodes, is_given_up);
                environment
                    .executor
                    .run_blocking(change)
                    .await
                    .flatten()
                    .map_err(ServeError::storage_failure)?;
                Ok(Bytes::new())
            }
            Request::Restorability => Ok(context.restorability_health().encode_to_vec().into()),
            Request::BackupTaken(backup) => {
                let backup: wire::BackupCompletedRequest = peer_request::decode_message(backup.into())?;
                context.record_backup(backup).await.map(|()| Bytes::new())
            }
        }
    }
}
