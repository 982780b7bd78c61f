//! The operator actions of a round. They use the same API calls as the `fen cluster` commands.
//!
//! An action has finished when the cluster reports no pending change and its placement shows the action's goal.
//! The cluster must complete a stored change by itself. Only a leadership transfer, which is not stored, and a
//! balancer run, which skips unavailable nodes, are requested again after the fault.
//!
//! **Invariants.** The first node has the sandbox's small disk, so it is never removed.

use crate::chaos::faults::{ChaosFault, ChaosRng, FaultInjector, FaultTargets};
use crate::error::{LoadError, LoadResult};
use crate::target::ClusterTarget;
use fen_api::{ClientError, wire};
use fen_cluster::config::read_node_entry;
use fen_cluster::local::{LocalCluster, LocalError};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The number of replicas per shard, which is also the minimum number of nodes.
const REPLICA_COUNT: usize = 3;
/// The maximum number of shards that a run adds.
const ADDED_SHARDS_MAX: usize = 6;
/// Time limit for an action to finish after the fault is healed.
const ACTION_TIMEOUT: Duration = Duration::from_mins(2);
/// The interval at which an action's progress is polled.
const ACTION_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The initial upper bound of the random delay between the start of an action and its fault.
const FAULT_DELAY_MS_INITIAL: u64 = 500;

/// The change that an operator makes in a round.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum OperatorAction {
    /// A shard is split onto random nodes.
    SplitShard,
    /// A split is started and then cancelled. If the cancellation is too late, the split must complete.
    CancelSplit,
    /// A replica moves to a node that has no replica of its shard.
    MoveReplica,
    /// A shard's leadership is transferred to a follower.
    TransferLeader,
    /// An empty node joins, and the balancer moves replicas and leaders to it.
    AddNode,
    /// A node's replicas move to other nodes, and it leaves the cluster.
    RemoveNode,
}

impl OperatorAction {
    /// One cycle of actions. Splits appear twice, because they have the most steps.
    const CYCLE: [Self; 7] = [
        Self::SplitShard,
        Self::SplitShard,
        Self::CancelSplit,
        Self::MoveReplica,
        Self::TransferLeader,
        Self::AddNode,
        Self::RemoveNode,
    ];

    /// Returns a short description of the action, for the progress output and the summary.
    pub const fn description(self) -> &'static str {
        match self {
            Self::SplitShard => "shard split",
            Self::CancelSplit => "split cancellation",
            Self::MoveReplica => "replica move",
            Self::TransferLeader => "leadership transfer",
            Self::AddNode => "node addition",
            Self::RemoveNode => "node removal",
        }
    }
}

/// The cluster's nodes and shards, and the schedule of actions that change them.
pub(super) struct Topology {
    /// The process indices of the cluster's nodes.
    members: Vec<usize>,
    /// The process indices that are free for new nodes.
    vacant: Vec<usize>,
    shard_count: usize,
    shard_count_max: usize,
    remaining_actions: Vec<OperatorAction>,
    /// The upper bound of each action's fault delay. It adapts to the action's duration on this machine, so that
    /// faults hit all its steps.
    fault_delay_ms_max: BTreeMap<OperatorAction, u64>,
}

impl Topology {
    /// Creates the initial topology, and stops the last process so that a node can be added in its place.
    pub(super) fn new(shards: u32, processes: &mut LocalCluster) -> Self {
        let (shard_count, last) = (shards as usize, processes.node_count() - 1);
        processes.kill_node(last);
        Self {
            members: (0..last).collect(),
            vacant: vec![last],
            shard_count,
            shard_count_max: shard_count + ADDED_SHARDS_MAX,
            remaining_actions: Vec::new(),
            fault_delay_ms_max: BTreeMap::new(),
        }
    }

    pub(super) fn members(&self) -> &[usize] {
        &self.members
    }

    pub(super) fn shard_count(&self) -> usize {
        self.shard_count
    }

    /// Initialises a cluster of the members.
    pub(super) fn bootstrap(
        &self,
        processes: &LocalCluster,
        cluster: &ClusterTarget,
        shards: u32,
    ) -> LoadResult<()> {
        let nodes = self.members.iter().map(|index| node_entry(processes, *index));
        let nodes = nodes.collect::<LoadResult<Vec<_>>>()?;
        Ok(cluster.block_on(processes.bootstrap_nodes(nodes, shards))?)
    }

    fn is_possible(&self, action: OperatorAction) -> bool {
        match action {
            OperatorAction::SplitShard | OperatorAction::CancelSplit => {
                self.shard_count < self.shard_count_max
            }
            OperatorAction::MoveReplica | OperatorAction::RemoveNode => self.members.len() > REPLICA_COUNT,
            OperatorAction::TransferLeader => true,
            OperatorAction::AddNode => !self.vacant.is_empty(),
        }
    }

    /// Removes a random possible action from the current cycle. Starts a new cycle if there is none.
    pub(super) fn draw_action(&mut self, rng: &mut ChaosRng) -> OperatorAction {
        if !self.remaining_actions.iter().any(|action| self.is_possible(*action)) {
            self.remaining_actions = OperatorAction::CYCLE.to_vec();
        }
        let positions = 0..self.remaining_actions.len();
        let position = rng.choose(positions.filter(|at| self.is_possible(self.remaining_actions[*at])));
        self.remaining_actions.swap_remove(position)
    }

    fn fault_delay_ms_max(&mut self, action: OperatorAction) -> &mut u64 {
        self.fault_delay_ms_max.entry(action).or_insert(FAULT_DELAY_MS_INITIAL)
    }
}

fn node_entry(processes: &LocalCluster, index: usize) -> LoadResult<wire::Node> {
    let (_, _, config_path, _) = processes.node_details(index);
    Ok(read_node_entry(config_path).map_err(LocalError::from)?)
}

/// The state in which an action must end. Nodes are given by id, unless the field is an index.
#[derive(Clone, Copy, Debug)]
enum Goal {
    ShardAdded,
    SplitCancelled,
    ReplicaMoved { shard: u32, from: u64, to: u64 },
    LeaderTransferred { shard: u32, to: u64 },
    Balanced,
    NodeRemoved { index: usize },
}

impl Goal {
    fn departing_index(self) -> Option<usize> {
        if let Self::NodeRemoved { index } = self { Some(index) } else { None }
    }
}

/// Runs an operator action and a fault against a cluster.
pub(super) struct Operator<'a> {
    pub topology: &'a mut Topology,
    pub injector: FaultInjector<'a>,
}

impl Operator<'_> {
    /// Starts an action, injects and heals a fault, and waits for the action to finish. Returns whether the action
    /// was still in progress just before the fault.
    ///
    /// # Errors
    /// Returns an error if the action is rejected or does not finish in time.
    pub(super) fn run_action_with_fault(
        &mut self,
        action: OperatorAction,
        fault_kind: ChaosFault,
    ) -> LoadResult<bool> {
        let cluster = self.injector.cluster;
        let placement = cluster.block_on(cluster.next_client().rebalance_plan())?;
        let shard = self.injector.rng.choose(placement.shards);
        // The directory's leader carries out the action, so it is a target too.
        let leader = self.injector.rng.choose([shard.leader, shard.leader, cluster.wait_for_leader(0)?]);
        let (goal, involved) = self.start_action(action, &shard)?;
        let (targets, member_ids) = (self.choose_targets(goal, leader, &involved), self.member_ids());
        let was_in_progress = if let Goal::LeaderTransferred { shard, to } = goal {
            // A transfer takes a few milliseconds, so the fault does not wait for the response.
            let client = cluster.next_client().clone();
            let request =
                cluster.runtime_handle().spawn(async move { client.transfer_leader(shard, to).await });
            self.injector.rng.sleep_random_ms(0, 5);
            !request.is_finished()
        } else {
            let delay_ms_max = self.topology.fault_delay_ms_max(action);
            self.injector.rng.sleep_random_ms(0, *delay_ms_max);
            let is_in_progress =
                !cluster.block_on(cluster.next_client().pending_cluster_changes())?.is_empty();
            *delay_ms_max = if is_in_progress { *delay_ms_max * 5 / 4 + 1 } else { *delay_ms_max / 2 };
            is_in_progress
        };
        self.injector.inject_on_targets_and_heal(fault_kind, &targets)?;
        let lost_node = member_ids.difference(&self.member_ids()).next().copied();
        self.wait_for_goal(goal, lost_node)?;
        if let Some(index) = goal.departing_index() {
            self.discard_node(index)?;
        }
        Ok(was_in_progress)
    }

    fn node_id(&self, index: usize) -> u64 {
        self.injector.node_processes.node_details(index).0
    }

    fn member_ids(&self) -> BTreeSet<u64> {
        self.topology.members.iter().map(|index| self.node_id(*index)).collect()
    }

    /// Starts an action, except for a leadership transfer, which is only planned. Returns its goal and the ids of
    /// the nodes that it involves.
    fn start_action(
        &mut self,
        action: OperatorAction,
        placement: &wire::ShardPlacement,
    ) -> LoadResult<(Goal, Vec<u64>)> {
        let (cluster, shard) = (self.injector.cluster, placement.shard);
        let (client, replicas) = (cluster.next_client(), placement.replicas.iter().copied());
        match action {
            OperatorAction::SplitShard => Ok((Goal::ShardAdded, self.start_split(shard)?.1)),
            OperatorAction::CancelSplit => {
                let (new_shard, nodes) = self.start_split(shard)?;
                let delay_ms_max = *self.topology.fault_delay_ms_max(OperatorAction::SplitShard);
                self.injector.rng.sleep_random_ms(0, delay_ms_max);
                match cluster.block_on(client.cancel_split(new_shard)) {
                    Ok(()) => Ok((Goal::SplitCancelled, nodes)),
                    // The split has taken effect.
                    Err(ClientError::Refused(_)) => Ok((Goal::ShardAdded, nodes)),
                    Err(error) => Err(error.into()),
                }
            }
            OperatorAction::MoveReplica => {
                let others = self.member_ids().into_iter().filter(|node| !placement.replicas.contains(node));
                let (from, to) = (self.injector.rng.choose(replicas), self.injector.rng.choose(others));
                cluster.block_on(client.move_replica(shard, from, to))?;
                Ok((Goal::ReplicaMoved { shard, from, to }, vec![from, to]))
            }
            OperatorAction::TransferLeader => {
                let to = self.injector.rng.choose(replicas.filter(|node| *node != placement.leader));
                Ok((Goal::LeaderTransferred { shard, to }, vec![to]))
            }
            OperatorAction::AddNode => {
                let index = self.topology.vacant.pop().expect("a node is added only if an index is vacant");
                let (node, ..) = self.injector.node_processes.replace_node(index)?;
                self.topology.members.push(index);
                self.wait_until_node_responds(index)?;
                cluster.block_on(client.add_node(node_entry(self.injector.node_processes, index)?))?;
                cluster.block_on(client.rebalance(wire::RebalanceAction::Run))?;
                Ok((Goal::Balanced, vec![node]))
            }
            OperatorAction::RemoveNode => {
                let removable = self.topology.members.iter().copied().filter(|index| *index != 0);
                let index = self.injector.rng.choose(removable);
                let node = self.node_id(index);
                cluster.block_on(client.remove_node(node))?;
                Ok((Goal::NodeRemoved { index }, vec![node]))
            }
        }
    }

    /// Starts a split of `parent` onto random nodes. Returns the new shard's number and nodes.
    fn start_split(&mut self, parent: u32) -> LoadResult<(u32, Vec<u64>)> {
        let cluster = self.injector.cluster;
        let mut candidates: Vec<u64> = self.member_ids().into_iter().collect();
        let mut nodes = Vec::new();
        while nodes.len() < REPLICA_COUNT {
            let position = self.injector.rng.random_index(candidates.len());
            nodes.push(candidates.swap_remove(position));
        }
        let shard = cluster.block_on(cluster.next_client().status())?.shards_last + 1;
        cluster.block_on(cluster.next_client().add_shard(shard, nodes.clone(), parent))?;
        Ok((shard, nodes))
    }

    fn wait_until_node_responds(&self, index: usize) -> LoadResult<()> {
        let cluster = self.injector.cluster;
        // A client is bound to the runtime on which it is created.
        let client = cluster.block_on(async { self.injector.node_processes.client_for_node(index) })?;
        cluster.block_on(client.status())?;
        Ok(())
    }

    /// Aims the faults for a follower at one of the `involved` nodes, if possible.
    fn choose_targets(&mut self, goal: Goal, leader: u64, involved: &[u64]) -> FaultTargets {
        let members = self.topology.members.clone();
        // During an election, any node will do.
        let leader_index = members.iter().copied().find(|index| self.node_id(*index) == leader).unwrap_or(0);
        let mut followers: Vec<usize> =
            members.iter().copied().filter(|index| *index != leader_index).collect();
        let is_involved = |index: &usize| involved.contains(&self.node_id(*index));
        if followers.iter().any(is_involved) {
            followers.retain(is_involved);
        }
        FaultTargets {
            members,
            leader_index,
            follower_index: self.injector.rng.choose(followers),
            departing_index: goal.departing_index(),
            is_placement_fixed: false,
        }
    }

    /// Waits until the action has finished. `lost_node` is the node that the fault replaced, if any.
    fn wait_for_goal(&mut self, goal: Goal, lost_node: Option<u64>) -> LoadResult<()> {
        let (cluster, deadline) = (self.injector.cluster, Instant::now() + ACTION_TIMEOUT);
        let client = cluster.next_client();
        loop {
            let steps = cluster.block_on(client.pending_cluster_changes())?;
            let state = if steps.is_empty() {
                let placement = cluster.block_on(client.rebalance_plan())?;
                if self.is_goal_reached(goal, lost_node, &placement) {
                    self.topology.shard_count = placement.shards.len();
                    return Ok(());
                }
                let failure = self.repeat_request(goal).err();
                let failure = failure.map(|error| format!("; the repeated request failed: {error}"));
                format!(
                    "nothing is pending, and the placement is {placement:?}{}",
                    failure.unwrap_or_default()
                )
            } else {
                steps.join("; ")
            };
            if Instant::now() > deadline {
                return Err(LoadError::ChildProcess(format!(
                    "the operator action did not reach {goal:?} within {} s after the fault: {state}",
                    ACTION_TIMEOUT.as_secs()
                )));
            }
            std::thread::sleep(ACTION_POLL_INTERVAL);
        }
    }

    fn is_goal_reached(&self, goal: Goal, lost_node: Option<u64>, placement: &wire::RebalancePlan) -> bool {
        let staying = self.topology.members.iter().filter(|index| Some(**index) != goal.departing_index());
        let expected_nodes: BTreeSet<u64> = staying.map(|index| self.node_id(*index)).collect();
        let nodes: BTreeSet<u64> = placement.nodes.iter().map(|node| node.node).collect();
        let is_healthy =
            |shard: &wire::ShardPlacement| shard.replicas.len() == REPLICA_COUNT && shard.leader != 0;
        if nodes != expected_nodes || !placement.shards.iter().all(is_healthy) {
            return false;
        }
        let find = |number: u32| placement.shards.iter().find(|shard| shard.shard == number);
        let is_shard_count_unchanged = placement.shards.len() == self.topology.shard_count;
        match goal {
            // Replacing a node of the new shard may abort the split.
            Goal::ShardAdded => {
                placement.shards.len() == self.topology.shard_count + 1
                    || (lost_node.is_some() && is_shard_count_unchanged)
            }
            Goal::SplitCancelled | Goal::NodeRemoved { .. } => is_shard_count_unchanged,
            Goal::ReplicaMoved { shard, from, to } => find(shard).is_some_and(|found| {
                !found.replicas.contains(&from) && (found.replicas.contains(&to) || lost_node == Some(to))
            }),
            Goal::LeaderTransferred { shard, to } => {
                lost_node == Some(to) || find(shard).is_some_and(|found| found.leader == to)
            }
            Goal::Balanced => placement.moves.is_empty(),
        }
    }

    /// Repeats the request for a goal that a fault may legitimately prevent.
    fn repeat_request(&self, goal: Goal) -> Result<(), ClientError> {
        let cluster = self.injector.cluster;
        let client = cluster.next_client();
        match goal {
            Goal::LeaderTransferred { shard, to } => cluster.block_on(client.transfer_leader(shard, to)),
            Goal::Balanced => cluster.block_on(client.rebalance(wire::RebalanceAction::Run)),
            Goal::ShardAdded
            | Goal::SplitCancelled
            | Goal::ReplicaMoved { .. }
            | Goal::NodeRemoved { .. } => Ok(()),
        }
    }

    /// Stops a node that has left the cluster, and deletes its data. Its log file is retained.
    fn discard_node(&mut self, index: usize) -> LoadResult<()> {
        self.injector.node_processes.kill_node(index);
        self.topology.members.retain(|member| *member != index);
        self.topology.vacant.push(index);
        let path = self.injector.node_processes.data_directory(index);
        std::fs::remove_dir_all(path).map_err(|error| LoadError::File { path: path.to_owned(), error })
    }
}
