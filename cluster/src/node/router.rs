//! Finds the node that leads a shard and asks it, wherever it is, until there is an answer or no time left.

mod directory;
mod keepers;
mod peers;
mod sites;
mod unique_ids;

use super::access::{asked_for, named};
use super::clocks::Clocks;
use super::last_hour::Recent;
use super::payer_texts::TextStore;
use super::plan::Plan;
use super::standby::SiteState;
use crate::ask::{self, Ask, ShardQuestion};
use crate::clock::ProposalClock;
use crate::directory::{Directory, DirectoryChange, DirectoryMachine};
use crate::fault::ServeFault;
use crate::shard::caller::Caller;
use crate::shard::passed_over::FailureBoard;
use crate::shard::proposer::Proposer;
use crate::traces;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use fen_api::wire;
use fen_net::{Lane, Links, NetFault, NodeId, Who};
use fen_raft::{GroupFault, GroupId, ReplicationGroup, StateMachine};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, RwLock};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use tracing::Instrument as _;

/// Between two attempts while nobody leads.
const PAUSE: Duration = Duration::from_millis(5);
/// A member that has heard from the leader so lately answers at once.
const HEARD_LATELY: Duration = Duration::from_secs(1);
/// How long a member tries to hear from the leader.
const HEARING: Duration = Duration::from_millis(500);
/// How long a member with room on its disk has to come to lead, where enough have some.
const ROOM_PATIENCE: Duration = Duration::from_secs(6);
/// How long a peer may take before another one is asked.
const PEER_PATIENCE: Duration = Duration::from_secs(1);
/// How often a call that waits for a leader's answer looks whether it still leads.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// The same for what looks at all of a large book.
const LONG_PATIENCE: Duration = Duration::from_mins(1);

/// See the module. Cheap to clone.
#[derive(Clone)]
pub struct Router {
    node: NodeId,
    links: Links,
    directory: watch::Receiver<Arc<Directory>>,
    proposers: Arc<RwLock<HashMap<GroupId, Proposer>>>,
    directory_group: Arc<RwLock<Option<ReplicationGroup<DirectoryMachine>>>>,
    plan: Arc<Mutex<Plan>>,
    /// The time, by which what goes into the registry of files is stamped too.
    clocks: Clocks,
    /// When this node last had all of a shard.
    heard: Arc<Mutex<HashMap<GroupId, Instant>>>,
    /// What this node remembers of the last hour.
    recent: Arc<Recent>,
    /// What payers wrote, as far as it lies on this node; once the node has started.
    pub(crate) texts: Arc<OnceLock<TextStore>>,
    /// At which commands this node's members of shards fail.
    failures: FailureBoard,
    /// What this node knows of another site.
    sites: Arc<SiteState>,
}

/// An answer, and who gave it.
pub struct Answered {
    /// As [`Ask`] says.
    pub bytes: Bytes,
    /// The shard's leader.
    pub leader: NodeId,
}

/// Waits until this member has applied all that its leader had, by the answer to [`Ask::ReadIndex`].
async fn catch_up<M: StateMachine>(
    group: &ReplicationGroup<M>,
    answer: &[u8],
    patience: Duration,
) -> Result<(), ServeFault> {
    let index = <[u8; 8]>::try_from(answer).map_or(u64::MAX, u64::from_le_bytes);
    let has_it = |status: &fen_raft::GroupStatus| {
        index == 0 || status.applied.is_some_and(|place| place.index >= index)
    };
    group.wait_for(patience, has_it).await?;
    Ok(())
}

impl Router {
    /// For a node that sees the cluster through `directory`.
    pub fn new(
        node: NodeId,
        links: Links,
        directory: watch::Receiver<Arc<Directory>>,
        clock: Arc<dyn ProposalClock>,
    ) -> Self {
        Self {
            node,
            links,
            directory,
            proposers: Arc::default(),
            directory_group: Arc::default(),
            plan: Arc::default(),
            clocks: Clocks::new(clock),
            heard: Arc::default(),
            recent: Arc::default(),
            texts: Arc::default(),
            failures: FailureBoard::default(),
            sites: Arc::default(),
        }
    }

    /// This node.
    pub(crate) fn node(&self) -> NodeId {
        self.node
    }

    /// What this node remembers of the last hour.
    pub(crate) fn recent(&self) -> &Recent {
        &self.recent
    }

    /// At which commands this node's members of shards fail.
    pub(crate) fn failures(&self) -> &FailureBoard {
        &self.failures
    }

    /// This node's clock, and what it knows of others'.
    pub(crate) fn clocks(&self) -> &Clocks {
        &self.clocks
    }

    /// The directory as this node has it.
    pub fn directory(&self) -> Arc<Directory> {
        self.directory.borrow().clone()
    }

    /// The directory's changes, as this node sees them.
    pub(crate) fn directory_changes(&self) -> watch::Receiver<Arc<Directory>> {
        self.directory.clone()
    }

    /// What the directory's leader on this node is about to do; filled by the [`reconciler`](crate::node::reconciler).
    pub(crate) fn plan(&self) -> Arc<Mutex<Plan>> {
        self.plan.clone()
    }

    /// Waits until the directory, as this node has it, is as wanted; `false` where it is not in time.
    pub async fn directory_becomes(&self, wanted: impl Fn(&Directory) -> bool, deadline: Instant) -> bool {
        let mut changes = self.directory.clone();
        let waiting = changes.wait_for(|directory| wanted(directory));
        tokio::time::timeout_at(deadline, waiting).await.is_ok_and(|seen| seen.is_ok())
    }

    /// The directory with all that was in force anywhere when this was asked.
    pub(crate) async fn directory_now(&self, deadline: Instant) -> Result<Arc<Directory>, ServeFault> {
        let answer = self.ask_directory(&Ask::ReadIndex, deadline).await?;
        let group = self
            .directory_group()
            .ok_or_else(|| ServeFault::Unavailable("this node has no directory at the moment".to_owned()))?;
        catch_up(&group, &answer, deadline.saturating_duration_since(Instant::now())).await?;
        Ok(self.directory())
    }

    /// Waits until this node's replica of a group has applied everything that the leader has committed by now.
    pub(crate) async fn await_local_replica(
        &self,
        group: GroupId,
        timeout: Duration,
    ) -> Result<(), ServeFault> {
        let deadline = Instant::now() + timeout;
        if group == GroupId::DIRECTORY {
            return self.directory_now(deadline).await.map(drop);
        }
        let proposer =
            self.proposer(group).ok_or_else(|| ServeFault::Unavailable("it is not open yet".to_owned()))?;
        let response = self.ask(group, &Ask::ReadIndex, deadline).await?;
        catch_up(proposer.group(), &response.bytes, deadline.saturating_duration_since(Instant::now())).await
    }

    /// A shard is not served on this node any more; its log and its books stay where they are.
    pub fn remove(&self, group: GroupId) -> Option<Proposer> {
        self.proposers.write().unwrap_or_else(PoisonError::into_inner).remove(&group)
    }

    /// A shard is served on this node from now on.
    pub fn add(&self, group: GroupId, proposer: Proposer) {
        self.proposers.write().unwrap_or_else(PoisonError::into_inner).insert(group, proposer);
    }

    /// The proposer of a shard, if this node holds it.
    pub fn proposer(&self, group: GroupId) -> Option<Proposer> {
        self.proposers.read().unwrap_or_else(PoisonError::into_inner).get(&group).cloned()
    }

    /// Whether a shard is still served by this proposer; not after the node stops, the shard moves away, or begins again.
    pub(crate) fn serves(&self, proposer: &Proposer) -> bool {
        self.proposer(proposer.group().id()).is_some_and(|serving| serving.is(proposer))
    }

    /// The directory's group runs on this node from now on.
    pub fn set_directory_group(&self, group: ReplicationGroup<DirectoryMachine>) {
        *self.directory_group.write().unwrap_or_else(PoisonError::into_inner) = Some(group);
    }

    /// The directory's group on this node, while it runs.
    pub fn directory_group(&self) -> Option<ReplicationGroup<DirectoryMachine>> {
        self.directory_group.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Stops all groups of this node.
    pub async fn close(&self) {
        let proposers = std::mem::take(&mut *self.proposers.write().unwrap_or_else(PoisonError::into_inner));
        for proposer in proposers.into_values() {
            proposer.group().stop().await;
        }
        let directory = self.directory_group.write().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(directory) = directory {
            directory.stop().await;
        }
    }

    /// Changes the directory, wherever its leader is.
    pub async fn change(&self, change: &DirectoryChange, deadline: Instant) -> Result<(), ServeFault> {
        let question = Ask::Change(asked_for(change, &self.directory()).encode());
        let reason = self.ask_directory(&question, deadline).await?;
        refusal(&reason)
    }

    /// Asks the directory's leader, wherever it is.
    pub(crate) fn ask_directory<'a>(
        &'a self,
        question: &'a Ask,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Bytes, ServeFault>> {
        let span = traces::of_group(GroupId::DIRECTORY);
        self.ask_keepers(question, deadline).instrument(span).boxed()
    }

    async fn ask_keepers(&self, question: &Ask, deadline: Instant) -> Result<Bytes, ServeFault> {
        let mut turn = 0_usize;
        loop {
            let fault = match self.directory_here(question, deadline, &mut turn).await {
                Err(GroupFault::NotLeader { leader: Some((node, peer)) }) if node != self.node => {
                    match self.pass_on(node, &peer.address, question).await {
                        Ok(answer) => return Ok(answer),
                        Err(fault) => fault,
                    }
                }
                Ok(answer) => return Ok(answer),
                Err(fault) => fault.into(),
            };
            if let ServeFault::Refused(_) | ServeFault::Forbidden(_) | ServeFault::NoRoom(_) = fault {
                return Err(fault);
            }
            if let Some(refused) = self.refused_by(GroupId::DIRECTORY) {
                return Err(refused);
            }
            if Instant::now() + PAUSE >= deadline {
                return Err(match fault {
                    ServeFault::NotLeader(_) => {
                        ServeFault::Unavailable("nobody leads the directory at the moment".to_owned())
                    }
                    ServeFault::Busy
                    | ServeFault::NoRoom(_)
                    | ServeFault::Refused(_)
                    | ServeFault::Forbidden(_)
                    | ServeFault::Unavailable(_) => fault,
                });
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// What a node says of its binary, wherever it is, in the cluster or about to join.
    pub(crate) async fn release_of(
        &self,
        node: NodeId,
        address: &str,
    ) -> Result<wire::NodeRelease, ServeFault> {
        let answer = if node == self.node {
            self.serve_directory(Ask::Release).await?
        } else {
            let link = self.links.link(node, address, Lane::Forward);
            let asked =
                fen_raft::forward(&link, GroupId::DIRECTORY, Ask::Release.encode(), PEER_PATIENCE).await;
            ask::decode_answer(asked.map_err(|fault| ServeFault::Unavailable(fault.to_string()))?)?
        };
        let told: wire::NodeRelease = ask::read(answer).map_err(ServeFault::Unavailable)?;
        self.links.speech().hear(node, Who { folder: told.folder, start: told.start });
        Ok(told)
    }

    /// The same of a node that is at this very address, whatever the directory says of it.
    pub(crate) async fn release_at(
        &self,
        node: NodeId,
        address: &str,
    ) -> Result<wire::NodeRelease, ServeFault> {
        if node == self.node {
            return self.release_of(node, address).await;
        }
        let link = self.links.visit(node, address, Lane::Forward);
        let asked = fen_raft::forward(&link, GroupId::DIRECTORY, Ask::Release.encode(), PEER_PATIENCE).await;
        let answer = ask::decode_answer(asked.map_err(|fault| ServeFault::Unavailable(fault.to_string()))?)?;
        ask::read(answer).map_err(ServeFault::Unavailable)
    }

    /// The data folder that a node runs on, if it was heard lately.
    pub(crate) fn folder_of(&self, node: u64) -> Option<u64> {
        let own = self.links.speech().who().folder;
        if node == self.node.0 { Some(own) } else { self.clocks.folder_of(node) }
    }

    /// All proposers of this node.
    pub fn proposers(&self) -> Vec<Proposer> {
        self.proposers.read().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    /// Asks a shard's leader. Asked again where a leader was lost on the way: commands bear ids, so nothing is done
    /// twice.
    ///
    /// Boxed, as nearly all that a node does waits for this: each of those futures would hold this one, and be compiled with it.
    pub fn ask<'a>(
        &'a self,
        group: GroupId,
        question: &'a Ask,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Answered, ServeFault>> {
        self.ask_in_turn(group, question, deadline).instrument(traces::of_group(group)).boxed()
    }

    async fn ask_in_turn(
        &self,
        group: GroupId,
        question: &Ask,
        deadline: Instant,
    ) -> Result<Answered, ServeFault> {
        let (mut hint, mut full) = (None, BTreeSet::new());
        let mut turn = 0_usize;
        let hands_over_until = Instant::now() + ROOM_PATIENCE;
        loop {
            let target = hint.take().unwrap_or_else(|| self.next_holder(group, &mut turn));
            let sent_at = Instant::now();
            let asking = tokio::time::timeout_at(deadline, self.ask_leader(target, group, question));
            let fault = match asking.await {
                Ok(Ok(bytes)) => {
                    traces::answered_by(target.0);
                    return Ok(Answered { bytes, leader: target });
                }
                Ok(Err(fault)) => fault,
                Err(_elapsed) => ServeFault::Unavailable("no answer in time".to_owned()),
            };
            if matches!(fault, ServeFault::NoRoom(_)) {
                full.insert(target.0);
            }
            let pause = match &fault {
                // One full disk keeps nobody from paying: the leader hands over.
                ServeFault::NoRoom(_)
                    if Instant::now() < hands_over_until && self.can_commit_without(group, &full) =>
                {
                    PAUSE
                }
                ServeFault::Busy
                | ServeFault::NoRoom(_)
                | ServeFault::Refused(_)
                | ServeFault::Forbidden(_) => return Err(fault),
                ServeFault::NotLeader(Some(leader)) if *leader != target => {
                    hint = Some(*leader);
                    Duration::ZERO
                }
                ServeFault::NotLeader(_) | ServeFault::Unavailable(_) => match self.refused_by(group) {
                    Some(refused) => return Err(refused),
                    None => PAUSE,
                },
            };
            if Instant::now() + pause >= deadline {
                return Err(match fault {
                    ServeFault::NotLeader(_) => {
                        ServeFault::Unavailable("nobody leads this shard at the moment".to_owned())
                    }
                    ServeFault::Busy
                    | ServeFault::NoRoom(_)
                    | ServeFault::Refused(_)
                    | ServeFault::Forbidden(_)
                    | ServeFault::Unavailable(_) => fault,
                });
            }
            // A follower redirects at once. A late `NotLeader` comes from a deposed leader, which may have replicated the command.
            let may_be_applied =
                matches!(fault, ServeFault::Unavailable(_)) || sent_at.elapsed() >= LOOK_EVERY;
            if may_be_applied && matches!(question, Ask::Submit(_) | Ask::Cross(_)) {
                Caller::note_retry();
            }
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
            }
        }
    }

    /// Asks any member of a shard, this node first: the answer, and how old it is at most, in milliseconds.
    pub async fn near(
        &self,
        group: GroupId,
        question: &ShardQuestion,
        deadline: Instant,
    ) -> Result<(Bytes, u64), ServeFault> {
        let question = Ask::StaleRead(question.clone());
        let mut turn = 0_usize;
        loop {
            let target = self.next_holder(group, &mut turn);
            let asking = tokio::time::timeout_at(deadline, self.ask_node(target, group, &question));
            let fault = match asking.await {
                Ok(Ok(mut answer)) if answer.len() >= 8 => {
                    let age = answer.get_u64_le();
                    return Ok((answer, age));
                }
                Ok(Ok(_short)) => ServeFault::Unavailable("a peer's answer cannot be read".to_owned()),
                Ok(Err(fault)) => fault,
                Err(_elapsed) => ServeFault::Unavailable("no answer in time".to_owned()),
            };
            if matches!(fault, ServeFault::Busy | ServeFault::Refused(_))
                || Instant::now() + PAUSE >= deadline
            {
                return Err(fault);
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Asks what goes through a whole book of a member that does not lead, so that payments do not wait for it on the leader. All that
    /// had been answered when it was asked is in it. The leader answers where no other member does in time.
    pub(crate) async fn ask_aside(
        &self,
        group: GroupId,
        question: &ShardQuestion,
        deadline: Instant,
    ) -> Result<Bytes, ServeFault> {
        if let Some(member) = self.follower(group) {
            let patience = deadline.saturating_duration_since(Instant::now()) / 2;
            let question = Ask::FollowerRead(question.clone());
            let asking = self.ask_node_within(member, group, &question, patience);
            if let Ok(Ok(answer)) = tokio::time::timeout(patience, asking).await {
                return Ok(answer);
            }
        }
        Ok(self.ask(group, &Ask::Read(question.clone()), deadline).await?.bytes)
    }

    /// A member that holds a shard and does not lead it: this node, or the one that lacks least.
    fn follower(&self, group: GroupId) -> Option<NodeId> {
        let status = self.proposer(group)?.group().status();
        if !status.leads {
            return status.leader.map(|_leader| self.node);
        }
        let heard = status.lag.iter().filter(|(member, _)| !status.unheard.contains(member));
        heard.min_by_key(|(_, entries)| **entries).map(|(member, _)| *member)
    }

    /// Asks one member of a shard to look into its own books, however long that takes.
    pub(crate) async fn ask_member(
        &self,
        member: NodeId,
        group: GroupId,
        question: &ShardQuestion,
        deadline: Instant,
    ) -> Result<Bytes, ServeFault> {
        let question = Ask::StaleRead(question.clone());
        let patience = deadline.saturating_duration_since(Instant::now());
        let asking = self.ask_node_within(member, group, &question, patience);
        let late = |_elapsed| ServeFault::Unavailable(format!("{member}: no answer in time"));
        let mut answer = tokio::time::timeout_at(deadline, asking).await.map_err(late)??;
        if answer.len() < 8 {
            return Err(ServeFault::Unavailable(format!("{member}: its answer cannot be read")));
        }
        answer.advance(8);
        Ok(answer)
    }

    /// Whether a node has a shard, as far as can be heard from it.
    pub(crate) async fn is_on(&self, node: NodeId, group: GroupId) -> bool {
        self.ask_node(node, group, &Ask::IsHere).await.is_ok()
    }

    /// Serves a question on this node; a member's answer bears its age.
    async fn serve_here(&self, group: GroupId, question: Ask) -> Result<Bytes, ServeFault> {
        let proposer = self.proposer(group).ok_or(ServeFault::NotLeader(None))?;
        self.takes(&question)?;
        if let Ask::Submit(command) = question {
            return self.submit_here(&proposer, command).await;
        }
        if let Ask::FollowerRead(read) = question {
            self.catch_up(group, &proposer).await?;
            return proposer.serve(Ask::StaleRead(read)).await;
        }
        if !matches!(question, Ask::StaleRead(_)) {
            return proposer.serve(question).await;
        }
        let (heard, older) = self.heard(group, &proposer).await?;
        let answer = proposer.serve(question).await?;
        let age = u64::try_from((heard.elapsed() + older).as_millis()).unwrap_or(u64::MAX);
        let mut aged = BytesMut::with_capacity(8 + answer.len());
        aged.put_u64_le(age);
        aged.put_slice(&answer);
        Ok(aged.freeze())
    }

    /// A moment of which this member has all that had been answered so much earlier. Asked of the leader where the last one
    /// is some time ago; where nobody leads, the last one there is, or what the stamps in the books say.
    async fn heard(&self, group: GroupId, proposer: &Proposer) -> Result<(Instant, Duration), ServeFault> {
        let known = || self.heard.lock().unwrap_or_else(PoisonError::into_inner).get(&group).copied();
        if let Some(heard) = known().filter(|heard| heard.elapsed() < HEARD_LATELY) {
            return Ok((heard, Duration::ZERO));
        }
        let begun = Instant::now();
        match self.catch_up(group, proposer).await {
            Ok(()) => {
                self.heard.lock().unwrap_or_else(PoisonError::into_inner).insert(group, begun);
                Ok((begun, Duration::ZERO))
            }
            Err(_nobody) => {
                if let Some(heard) = known() {
                    return Ok((heard, Duration::ZERO));
                }
                // Stamps rise along the log: what was answered before the latest one is there.
                let stamp = proposer.group().peek(|machine| machine.shard().book().clock().get()).await?;
                Ok((Instant::now(), Duration::from_nanos(self.clocks.shown().saturating_sub(stamp))))
            }
        }
    }

    /// Waits until this member has all that the leader has by now.
    async fn catch_up(&self, group: GroupId, proposer: &Proposer) -> Result<(), ServeFault> {
        let answered = self.ask(group, &Ask::ReadIndex, Instant::now() + HEARING).await?;
        catch_up(proposer.group(), &answered.bytes, HEARING).await
    }

    /// Whether most members of a shard may have room on their disks, where these have none.
    fn can_commit_without(&self, group: GroupId, full: &BTreeSet<u64>) -> bool {
        let directory = self.directory();
        let has_room = |holder: &&u64| !full.contains(holder);
        directory
            .shard(group)
            .is_some_and(|shard| shard.holders.iter().filter(has_room).count() * 2 > shard.holders.len())
    }

    /// This node first, if it holds the shard and can write; then the others in turn.
    fn next_holder(&self, group: GroupId, turn: &mut usize) -> NodeId {
        let directory = self.directory();
        let shard = directory.shard(group);
        let holders = shard.map_or(&[][..], |shard| &shard.holders);
        let own = holders.iter().position(|holder| *holder == self.node.0).unwrap_or(0);
        // One without room on its disk does not hear who leads; if it still does, the others know.
        let own = own + usize::from(self.proposer(group).is_some_and(|proposer| proposer.is_without_room()));
        let holder = holders.get((own + *turn) % holders.len().max(1)).copied();
        *turn += 1;
        holder.map_or(self.node, NodeId)
    }

    /// Asks a node that should lead, for as long as this node knows of no later leader: a leader with much to do is
    /// not asked twice for the same, which would give it more.
    async fn ask_leader(&self, target: NodeId, group: GroupId, question: &Ask) -> Result<Bytes, ServeFault> {
        let Some(proposer) = self.proposer(group) else {
            return self.ask_node(target, group, question).await;
        };
        let term = proposer.group().status().term;
        let later_leader = async {
            loop {
                tokio::time::sleep(LOOK_EVERY).await;
                let now = proposer.group().status();
                let leader = now.leader.filter(|leader| *leader != target && now.term > term);
                if let Some(leader) = leader {
                    return leader;
                }
            }
        };
        tokio::select! {
            answer = self.ask_node_within(target, group, question, LONG_PATIENCE) => answer,
            leader = later_leader => Err(ServeFault::NotLeader(Some(leader))),
        }
    }

    async fn ask_node(&self, target: NodeId, group: GroupId, question: &Ask) -> Result<Bytes, ServeFault> {
        let takes_long = matches!(question, Ask::Read(read) | Ask::StaleRead(read) if read.takes_long());
        let patience = if takes_long { LONG_PATIENCE } else { PEER_PATIENCE };
        self.ask_node_within(target, group, question, patience).await
    }

    async fn ask_node_within(
        &self,
        target: NodeId,
        group: GroupId,
        question: &Ask,
        patience: Duration,
    ) -> Result<Bytes, ServeFault> {
        if target == self.node {
            // Boxed: a member's read asks the leader in its turn.
            return Box::pin(self.serve_here(group, question.clone())).await;
        }
        let directory = self.directory();
        let entry = directory.node(target).ok_or(ServeFault::NotLeader(None))?;
        let link = self.links.link(target, &entry.peer_address, Lane::Forward);
        let question = self.written_for(&named(question), link.protocol());
        match fen_raft::forward(&link, group, question, patience).await {
            Ok(answer) => self.read_answer(answer),
            Err(NetFault::Refused(reason)) if reason == "busy" => Err(ServeFault::Busy),
            Err(fault) => Err(ServeFault::Unavailable(fault.to_string())),
        }
    }
}

fn refusal(reason: &Bytes) -> Result<(), ServeFault> {
    if reason.is_empty() {
        return Ok(());
    }
    Err(ServeFault::Refused(String::from_utf8_lossy(reason).into_owned()))
}
