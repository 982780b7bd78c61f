//! The operator: who belongs to the cluster changes while everything else goes on, and goes wrong.
//!
//! Each change is asked of any node until it is kept; the reconciler on the directory's leader carries it out, and may
//! be killed at any step.

use super::SimRun;
use crate::clients::SimClient;
use crate::oracle::backups;
use crate::plan::MembershipChange;
use crate::sim_cluster::{NodePlace, address};
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use fen_cluster::directory::Directory;
use fen_cluster::gateway::Gateway;
use fen_net::{NodeId, Release};
use fen_store::disk::MemoryDisk;
use std::sync::Arc;
use std::time::Duration;
use tonic::{Request, Status};

/// A node that is silent for so long will not have what was ordered for it.
const ASKED_AGAIN_MAX: u32 = 10;
/// A backup that takes longer is given up.
const BACKUP_PATIENCE: Duration = Duration::from_secs(10);

/// What the operator asks for.
#[derive(Clone, Debug)]
pub(super) enum OperatorRequest {
    Join(wire::Node),
    Replace(wire::ReplaceNodeRequest),
    Move(wire::MoveReplicaRequest),
    Upgrade(wire::UpgradeRequest),
    Part(wire::AddShardRequest),
}

async fn ask(gateway: Gateway, asked: OperatorRequest) -> Result<(), Status> {
    match asked {
        OperatorRequest::Join(node) => gateway.add_node(Request::new(node)).await,
        OperatorRequest::Replace(request) => gateway.replace_node(Request::new(request)).await,
        OperatorRequest::Move(request) => gateway.move_replica(Request::new(request)).await,
        OperatorRequest::Upgrade(request) => gateway.upgrade(Request::new(request)).await,
        OperatorRequest::Part(request) => gateway.add_shard(Request::new(request)).await,
    }
    .map(|_kept| ())
}

impl SimRun {
    /// The directory as the first node that runs has it.
    pub(super) fn directory(&self) -> Option<Arc<Directory>> {
        let running = self.sim_cluster.places.iter().find_map(|place| place.running.as_ref());
        running.map(|(node, _)| node.office().router.directory())
    }

    pub(super) async fn change(&mut self, change: MembershipChange) {
        let asked = match change {
            MembershipChange::Replace { node } => self.replace(node, false).await,
            MembershipChange::Wipe { node } => self.replace(node, true).await,
            MembershipChange::Join => Some(OperatorRequest::Join(self.newcomer().await)),
            MembershipChange::Move { shard, drawn } => self.move_away(shard, drawn),
            MembershipChange::Renew { node } => {
                self.sim_cluster.places[node].release = Release::NEXT;
                let down = self.dice.pause(0, 1_000);
                return self.stop(node, false, down).await;
            }
            MembershipChange::Upgrade => Some(OperatorRequest::Upgrade(wire::UpgradeRequest::default())),
            MembershipChange::Part { drawn } => self.part(drawn),
        };
        match asked {
            Some(asked) => self.order(asked),
            None => self.story.mark("a change of members was not possible"),
        }
    }

    /// The operator asks for a change until it is kept.
    pub(super) fn order(&mut self, asked: OperatorRequest) {
        let number = 300 + self.clients.len() as u64;
        let mut operator = SimClient::new(self.seed, number, self.street.clone());
        self.clients.push(tokio::spawn(async move {
            let mut kept = operator.ask_plainly(|counter| ask(counter.gateway, asked.clone())).await;
            // A node that is to have a part in it may be down or cut off at the moment: the operator sees to that, and asks again.
            for _again in 0..ASKED_AGAIN_MAX {
                if !kept.as_ref().is_err_and(|reason| reason.contains("does not answer")) {
                    break;
                }
                operator.street.story.mark("a change was refused while a node was silent");
                tokio::time::sleep(operator.dice.pause(100, 1_000)).await;
                kept = operator.ask_plainly(|counter| ask(counter.gateway, asked.clone())).await;
            }
            operator.street.story.mark(match (&asked, kept) {
                (OperatorRequest::Upgrade(_), Err(_refused)) => {
                    "an upgrade was refused while a node did not know it"
                }
                (_, Err(_refused)) => "a change of members was refused",
                (OperatorRequest::Join(_), _) => "a node joined",
                (OperatorRequest::Replace(_), _) => "a lost node was replaced",
                (OperatorRequest::Move(_), _) => "a replica moved",
                (OperatorRequest::Upgrade(_), _) => "a newer release's ways came into force",
                (OperatorRequest::Part(_), _) => "a shard was asked for",
            });
        }));
    }

    /// Backups, taken at any node; where one cannot be had, the next is tried.
    pub(super) fn back_up(&mut self, count: u64) {
        let number = 300 + self.clients.len() as u64;
        let mut operator = SimClient::new(self.seed, number, self.street.clone());
        self.clients.push(tokio::spawn(async move {
            for _backup in 0..count {
                tokio::time::sleep(operator.dice.pause(0, 200)).await;
                let counter = operator.street.somebody(&mut operator.dice);
                let Some(counter) = counter else { continue };
                let story = operator.street.story.clone();
                let taken = tokio::select! {
                    biased;
                    () = counter.life.ended() => Err("the node is gone".to_owned()),
                    taken = tokio::time::timeout(BACKUP_PATIENCE, backups::try_one(&counter, &story)) => {
                        taken.unwrap_or_else(|_late| Err("it takes too long".to_owned()))
                    }
                };
                if let Err(why) = taken {
                    story.line(&format!("there is no backup: {why}"));
                }
            }
        }));
    }

    /// Whether the newer release's ways are in force, where there is one: by now every node has it. Of a member that is given up
    /// nobody can say what it knows, and the old ways stay.
    pub(super) async fn is_upgraded(&self) -> bool {
        let Some(directory) = self.directory() else { return false };
        let is_old = self.sim_cluster.places.iter().all(|place| place.release == Release::THIS);
        if is_old || self.is_one_gone(&directory) {
            return true;
        }
        let running = self.sim_cluster.places.iter().find_map(|place| place.running.as_ref());
        let Some((node, _)) = running else { return false };
        ask(node.gateway().clone(), OperatorRequest::Upgrade(wire::UpgradeRequest::default())).await.is_ok()
    }

    /// Whether a member will never come back, and nobody has its place yet.
    fn is_one_gone(&self, directory: &Directory) -> bool {
        let is_gone = |place: &NodePlace| place.lost.is_some() && directory.nodes.contains_key(&place.id);
        self.sim_cluster.places.iter().any(is_gone)
    }

    /// A node that nobody has seen before, with an empty disk.
    pub(super) async fn newcomer(&mut self) -> wire::Node {
        let index = self.sim_cluster.add_place();
        self.street.add_counter();
        self.start(index).await;
        let id = self.sim_cluster.places[index].id;
        let address = address(id).to_string();
        wire::Node { id, peer_address: address.clone(), client_address: address }
    }

    /// A node is gone with its disk. Not while another one's place is still being taken: of every shard a majority
    /// keeps its disks.
    async fn replace(&mut self, node: usize, comes_back: bool) -> Option<OperatorRequest> {
        let id = self.sim_cluster.places[node].id;
        let directory = self.directory()?;
        // Its folder is written down a moment after it has joined.
        if comes_back && !directory.is_identified(NodeId(id)) {
            return None;
        }
        // That one is lost is planned for only once the directory has heard of it.
        let may_go = directory.nodes.contains_key(&id) && !self.is_one_gone(&directory);
        if !may_go || !self.nothing_is_planned().await {
            return None;
        }
        self.sim_cluster.stop(node, true).await;
        self.starting.remove(&node);
        self.tell_clients(node);
        if comes_back {
            self.come_back_empty(node).await;
        }
        self.sim_cluster.places[node].lost = Some("its disk is gone".to_owned());
        Some(OperatorRequest::Replace(wire::ReplaceNodeRequest {
            lost: id,
            node: Some(self.newcomer().await),
        }))
    }

    /// An operator who knows no better starts a node that has lost its disk once more.
    async fn come_back_empty(&mut self, node: usize) {
        self.sim_cluster.places[node].disk = MemoryDisk::new();
        self.sim_cluster.start(node).await;
        tokio::time::sleep(self.dice.pause(500, 3_000)).await;
        let others = self.sim_cluster.places.iter().filter_map(|place| place.running.as_ref());
        let mut refused = others.flat_map(|(node, _)| node.office().router.refused());
        if refused.any(|(_, reason)| reason.contains("another data folder")) {
            self.story.mark("a node that had lost its disk was refused");
        }
        self.sim_cluster.stop(node, true).await;
    }

    /// Nodes that can take something in: not those that are gone, nor the one whose disk lies.
    fn able(&self, directory: &Directory) -> Vec<u64> {
        let is_able = |node: &u64| {
            let place = self.sim_cluster.places.iter().find(|place| place.id == *node);
            !directory.leaving.contains(node)
                && place.is_some_and(|place| place.lost.is_none() && Some(place.id) != self.plan.liar)
        };
        directory.nodes.keys().copied().filter(is_able).collect()
    }

    /// A further shard, on three nodes that can take it in.
    fn part(&mut self, drawn: usize) -> Option<OperatorRequest> {
        let directory = self.directory()?;
        let mut nodes = self.able(&directory);
        let count = nodes.len();
        nodes.rotate_left(drawn.checked_rem(count)?);
        nodes.truncate(3);
        let group = directory.next_shard();
        Some(OperatorRequest::Part(wire::AddShardRequest { group, nodes, from: 0 }))
    }

    /// How many shards there are, now that nothing is planned and every node knows what the directory says.
    pub(super) fn count_shards(&mut self) {
        let Some(directory) = self.directory() else { return };
        let highest = directory.shards.iter().map(|shard| shard.group).max().unwrap_or(0);
        if highest > self.sim_cluster.shards {
            self.story.mark("a shard was born");
            (self.sim_cluster.shards, self.sim_cluster.has_grown) = (highest, true);
        }
    }

    fn move_away(&self, shard: u32, drawn: usize) -> Option<OperatorRequest> {
        let directory = self.directory()?;
        let members = &directory.shards.iter().find(|entry| entry.group == shard)?.wanted;
        let others: Vec<u64> =
            self.able(&directory).into_iter().filter(|node| !members.contains(node)).collect();
        let from = *members.get(drawn % members.len().max(1))?;
        let to = *others.get(drawn % others.len().max(1))?;
        Some(OperatorRequest::Move(wire::MoveReplicaRequest { group: shard, from, to }))
    }
}
