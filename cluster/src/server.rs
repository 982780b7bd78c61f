//! A running node: one log, one directory, the shards that the directory gives it, and the two doors, for peers and for
//! clients. Only here all layers are put together.
//!
//! ```text
//! clients -> gateway -> router -> proposer -> group -> log writer (one log) -> disk
//!                          \        |         |  \-> peers
//!                           \-> peers' proposers  \--> machine (the book)
//! ```

use crate::config::Config;
use crate::directory::{self, Directory, DirectoryMachine, ShardEntry};
use crate::environment::{ClientDoor, Environment};
use crate::fault::NodeFault;
use crate::gateway::Gateway;
use crate::gateway::door::Door;
use crate::node::access::Control;
use crate::node::backup::is_half_restored;
use crate::node::crossing_driver::Driver;
use crate::node::health::{Health, Host};
use crate::node::identity::Identity;
use crate::node::indexes::keep_indexes;
use crate::node::log_archive::Archiver;
use crate::node::payer_texts::{TextStore, catch_up};
use crate::node::repair::{self, Fetcher};
use crate::node::router::Router;
use crate::node::stale_disk::{self, DiskRecords};
use crate::node::upgrade::is_too_old;
use crate::node::{
    NodeContext, certificate_renewal, clock_watch, customers, disk_room, failed_commands, hand_over,
    last_hour, log_notices, reconciler, standby,
};
use crate::shard::proposer::Proposer;
use crate::shard::shard_folder::{Damage, ShardFolder};
use crate::shard::{ShardMachine, folder_of, read_mark};
use fen_customers::CustomerStore;
use fen_lookup::Lookup;
use fen_net::{
    ClusterId, Credentials, Links, Listener, ListenerStop, NodeId, PeerVersions, Release, Security,
};
use fen_raft::{GroupId, Groups, Inbox, LogWriter, Mark, Members, Peer, ReplicationGroup, Site};
use fen_store::disk_space::DiskSpace;
use fen_store::wal::WalOptions;
use futures_util::future::BoxFuture;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// A running node. Stopped by [`Node::stop`]; dropped, it stops without waiting.
pub struct Node {
    office: Arc<NodeContext>,
    gateway: Gateway,
    failed: watch::Receiver<Option<String>>,
    /// Why it takes part in nothing any more, once its disk is known to be an older copy.
    stale: watch::Receiver<Option<String>>,
    /// On its disk, as the log sees it.
    room: DiskSpace,
    release: Release,
    changes: watch::Receiver<Arc<Directory>>,
    settings: watch::Sender<Config>,
    door: Option<Door>,
    following: JoinHandle<()>,
    caring: JoinHandle<()>,
    peers: ListenerStop,
}

/// The most that the log stages for one write.
const STAGING_BYTES_MAX: usize = 8 << 20;

/// How long a founder waits for the one before it.
const FOUNDING_TURN: Duration = Duration::from_secs(1);

/// Between two attempts to copy another shard's books.
const COPY_AGAIN: Duration = Duration::from_millis(200);

/// Between two attempts to start a shard that could not be started: who has to help may not be there yet.
const START_AGAIN: Duration = Duration::from_secs(5);

/// Whether a shard could be started.
enum Started {
    Yes,
    /// What it begins with is not there yet.
    NotYet,
}

/// What it takes to start a shard.
struct Builder {
    config: Config,
    environment: Environment,
    log_writer: LogWriter,
    links: Links,
    inbox: Inbox,
    groups: Groups,
    router: Router,
}

impl Node {
    /// Starts a node from its configuration, with all that it held when it stopped.
    pub async fn start(config: Config) -> Result<Self, NodeFault> {
        let environment = Environment::machine(&config)?;
        Self::start_in(environment, config).await
    }

    /// The same in any environment.
    ///
    /// Boxed here, as [`Self::stop`] is: else all that a node does would be compiled once more in every program that starts one.
    pub fn start_in(environment: Environment, config: Config) -> BoxFuture<'static, Result<Self, NodeFault>> {
        Box::pin(Self::open(environment, config))
    }

    async fn open(environment: Environment, config: Config) -> Result<Self, NodeFault> {
        #[cfg(feature = "planted-failures")]
        failed_commands::plant();
        let fault = |reason: String| NodeFault::Config { file: "configuration".to_owned(), reason };
        let cluster = config.cluster_id().map_err(fault)?;
        let node = config.node_id();
        let credentials = config.pem()?.map(Credentials::new).transpose()?;
        if is_half_restored(&*environment.disk) {
            let reason = "half a restored backup: give fen cluster restore once more";
            return Err(NodeFault::Data(reason.to_owned()));
        }
        let security = credentials.clone().map_or(Security::Plain, Security::Mutual);
        let log_writer = open_log(&environment, &config, (cluster, node)).await?;
        let (failed, room) = (log_writer.failed(), log_writer.room().clone());
        let records = Arc::new(DiskRecords::new(Identity::open(&*environment.disk)?, log_writer.witness()));
        let speech = PeerVersions::new(environment.release).of(records.who()).remembering(records.clone());
        let links =
            Links::over(environment.wire.clone(), cluster, node, security.clone()).speaking(speech.clone());
        let (machine, changes) =
            DirectoryMachine::open(environment.disk.clone(), Path::new(directory::FOLDER))?;
        if let Some(reason) = is_too_old(environment.release, &changes.borrow()) {
            return Err(NodeFault::Data(reason));
        }
        let router = Router::new(node, links.clone(), changes.clone(), environment.clock.clone());
        router.texts.get_or_init(|| TextStore::new(environment.disk.clone(), environment.executor.clone()));
        let inbox =
            Inbox::new(environment.disk.clone(), Path::new("incoming"), environment.executor.clone())?;
        let groups = Groups::new(inbox.clone(), Arc::new(router.clone()));
        // Shards are stamped by the time that is compared with the others'.
        let environment = Environment { clock: Arc::new(router.clocks().clone()), ..environment };
        let machine = machine.timed_by(router.clocks().log_time().clone());
        let builder = Builder { config, environment, log_writer, links, inbox, groups, router };
        let (wire, address) = (&*builder.environment.wire, builder.config.peer_address);
        let listener = Listener::bind_on(wire, address, cluster, node, security).await?.speaking(speech);
        let peers = builder.start_directory(machine, listener).await?;
        let machine = match builder.environment.door {
            ClientDoor::Open => {
                Some(Host { data: builder.config.data.clone(), credentials: credentials.clone() })
            }
            ClientDoor::Shut => None,
        };
        let (archiver, access) = (builder.archiver(cluster), builder.access(node)?);
        let office = Arc::new(NodeContext {
            node,
            router: builder.router.clone(),
            cluster: format!("{:032x}", cluster.0),
            health: Health::of(machine),
            archiver: archiver.clone(),
            access,
            logins: Arc::default(),
            console: OnceLock::new(),
            customers: Arc::new(CustomerStore::new(builder.config.data.join("customers"), node.0)),
            files: builder.config.data.join("batches"),
            restart: tokio::sync::Notify::new(),
            config_file: OnceLock::new(),
        });
        office.router.recent().belongs_to(&office);
        let sites = standby::begin(office.router.clone(), &builder.environment, cluster.0).await;
        let gateway = Gateway::new(office.clone());
        let door = match builder.environment.door {
            ClientDoor::Open => {
                let (gateway, failed) = (gateway.clone(), failed.clone());
                Some(Door::open(&builder.config, gateway, failed, credentials.clone()).await?)
            }
            ClientDoor::Shut => None,
        };
        let settings = watch::Sender::new(builder.config.clone());
        let (router, renewing) = (
            builder.router.clone(),
            certificate_renewal::watch(settings.subscribe(), credentials, builder.router.clone()),
        );
        let giving_way = disk_room::watch(router.clone(), room.clone());
        let failing = failed_commands::watch(office.clone());
        // Where nobody looks, nothing is remembered.
        let watched = door.as_ref().map(|_| office.clone());
        let (found_stale, stale) = watch::channel(None);
        let (links, executor) = (builder.links.clone(), builder.environment.executor.clone());
        let disks = stale_disk::watch(records, executor, (links, router.clone()), found_stale);
        let caring = tokio::spawn(async move {
            let caring = reconciler::work(router.clone(), router.plan());
            let archiving = async {
                if let Some(archiver) = archiver {
                    archiver.work().await;
                }
            };
            let sampling = async {
                if let Some(office) = watched {
                    tokio::join!(last_hour::sample(office.clone()), customers::catch_up(office));
                }
            };
            let (texts, noticing) = (catch_up::work(router.clone()), log_notices::watch(router.clone()));
            let watching = async { tokio::join!(clock_watch::watch(router), noticing, sampling) };
            tokio::join!(caring, watching, texts, renewing, archiving, giving_way, disks, failing, sites);
        });
        let (release, seen) = (builder.environment.release, changes.clone());
        let following = tokio::spawn(builder.follow(changes));
        let changes = seen;
        Ok(Self {
            office,
            gateway,
            failed,
            stale,
            room,
            release,
            changes,
            settings,
            door,
            following,
            caring,
            peers,
        })
    }

    /// What its doors share.
    pub fn office(&self) -> &Arc<NodeContext> {
        &self.office
    }

    /// What clients call.
    pub fn gateway(&self) -> &Gateway {
        &self.gateway
    }

    /// Where clients reach it over the network, if they can.
    pub fn client_address(&self) -> Option<SocketAddr> {
        self.door.as_ref().map(|door| door.address)
    }

    /// Goes on with what has changed in its configuration: certificates, and how much clients may take. The names of the parts that
    /// count from the next start only.
    pub fn reload(&self, config: Config) -> Vec<&'static str> {
        let before = self.settings.borrow().clone();
        if let Some(door) = &self.door {
            door.change(&config.clients);
        }
        let later = before.counts_later(&config);
        self.settings.send_replace(config);
        later
    }

    /// From now on it refuses to start again while this configuration cannot be read: it would not come back.
    pub fn starts_again_from(&self, config_file: std::path::PathBuf) {
        self.office.config_file.get_or_init(|| config_file);
    }

    /// Waits until an operator wants the node to start again: [`Self::stop`] it, then start it with the program that is installed.
    pub async fn asked_to_restart(&self) {
        self.office.restart.notified().await;
    }

    /// Waits until the node can no longer go on, and says why.
    pub async fn failed(&self) -> String {
        let (mut failed, mut changes, mut stale) =
            (self.failed.clone(), self.changes.clone(), self.stale.clone());
        let too_old = changes.wait_for(|directory| is_too_old(self.release, directory).is_some());
        tokio::select! {
            failed = failed.wait_for(Option::is_some) => match failed {
                Ok(reason) => reason.clone().unwrap_or_default(),
                Err(_closed) => "the log's thread has ended".to_owned(),
            },
            Ok(directory) = too_old => is_too_old(self.release, &directory).unwrap_or_default(),
            Ok(reason) = stale.wait_for(Option::is_some) => reason.clone().unwrap_or_default(),
        }
    }

    /// Has others lead what this node leads, before it is stopped: so no payment waits for an election. Takes two seconds at most.
    pub async fn hand_over(&self) {
        hand_over::hand_over_all(&self.office.router).await;
    }

    /// Stops in order: no new calls, those under way get their answers, then the groups. What is durable stays. What waits
    /// for room on a full disk is given up.
    pub fn stop(self) -> BoxFuture<'static, ()> {
        let Self { office, room, door, following, caring, peers, .. } = self;
        Box::pin(async move {
            room.close();
            following.abort();
            caring.abort();
            if let Some(door) = door {
                door.close().await;
            }
            drop(peers);
            office.router.close().await;
        })
    }
}

impl Builder {
    /// Archives the logs, where the configuration says where to.
    fn archiver(&self, cluster: ClusterId) -> Option<Archiver> {
        let archive = self.config.archive.as_ref().zip(self.environment.archive.clone());
        archive.map(|(archive, disk)| {
            let (executor, data) = (self.environment.executor.clone(), self.config.data.clone());
            Archiver::new(archive, (disk, executor), (cluster.0, data), self.router.clone())
        })
    }

    /// Who may do what, as this node's door asks.
    fn access(&self, node: NodeId) -> Result<Control, NodeFault> {
        Ok(match self.environment.door {
            ClientDoor::Open => {
                let kept = (self.config.data.as_path(), self.config.audit.limits());
                Control::open(node.0, kept, self.config.security.tokens.as_ref())?
            }
            ClientDoor::Shut => Control::closed_off(node.0),
        })
    }

    fn site(&self) -> Site<'_> {
        Site {
            node: self.config.node_id(),
            log_writer: &self.log_writer,
            links: self.links.clone(),
            inbox: self.inbox.clone(),
            tempo: self.config.tempo(),
            replay_bytes_max: self.config.limits.replay_mb << 20,
            kept_entries: self.config.limits.kept_entries,
        }
    }

    /// The directory says who the peers are. None of them is let in before it is read; none reaches its group here, and it asks for no vote,
    /// before they were heard.
    async fn start_directory(
        &self,
        machine: DirectoryMachine,
        listener: Listener,
    ) -> Result<ListenerStop, NodeFault> {
        let directory = ReplicationGroup::start(&self.site(), GroupId::DIRECTORY, machine).await?;
        directory.may_lead(false);
        self.links.speech().know(self.router.directory().peers());
        let peers = listener.serve(Arc::new(self.groups.clone()))?;
        if let Err(stale) = stale_disk::hear_peers(&self.links, &self.router).await {
            directory.stop().await;
            return Err(stale);
        }
        directory.may_lead(true);
        self.groups.add(directory.clone());
        self.router.set_directory_group(directory);
        Ok(peers)
    }

    fn fetcher(&self) -> Fetcher<'_> {
        Fetcher { router: &self.router, inbox: &self.inbox, executor: &self.environment.executor }
    }

    /// Starts the shards that the directory gives this node, and stops those that it takes away, as it changes.
    async fn follow(self, mut changes: watch::Receiver<Arc<Directory>>) {
        let mut failed = self.router.failures().changes();
        loop {
            let directory = changes.borrow_and_update().clone();
            self.links.speech().put_in_force(directory.behaviour);
            self.links.speech().know(directory.peers());
            let is_ours = |shard: &ShardEntry| shard.holders.contains(&self.config.node);
            for proposer in self.router.proposers() {
                if !directory.shard(proposer.group().id()).is_some_and(is_ours) {
                    self.stop_shard(&proposer).await;
                    tracing::info!(shard = proposer.group().id().0, "a shard has moved away from this node");
                }
            }
            let mut again = None;
            for shard in directory.groups().filter(|shard| is_ours(shard)) {
                let failures = self.router.failures().of(shard.group);
                failures.list(directory.passed_over_in(shard.group));
                // It stopped at a command that is passed over by now: it opens again from its checkpoint.
                if failures.may_begin_again()
                    && let Some(proposer) = self.router.proposer(GroupId(shard.group))
                {
                    self.stop_shard(&proposer).await;
                } else if failures.stays_stopped() {
                    continue;
                }
                if let Some(proposer) = self.router.proposer(GroupId(shard.group)) {
                    let has_begun = !proposer.group().status().voters.is_empty();
                    if has_begun || !self.founds_on_a_copy(shard, &directory) {
                        continue;
                    }
                    // Its early copy makes way for the one that counts.
                    self.stop_shard(&proposer).await;
                }
                match Box::pin(self.start_shard(shard, &directory)).await {
                    Ok(Started::Yes) => {}
                    Ok(Started::NotYet) => again = Some(COPY_AGAIN),
                    Err(fault) => {
                        tracing::error!(shard = shard.group, %fault, "a shard does not start; it is tried again");
                        again = again.or(Some(START_AGAIN));
                    }
                }
            }
            // A member that stops may have to begin again at once: others may have stopped there before.
            let changed = async {
                tokio::select! {
                    changed = changes.changed() => changed,
                    changed = failed.changed() => changed,
                }
            };
            let changed = match again {
                Some(again) => tokio::time::timeout(again, changed).await.unwrap_or(Ok(())),
                None => changed.await,
            };
            if changed.is_err() {
                return;
            }
        }
    }

    async fn stop_shard(&self, proposer: &Proposer) {
        let group = proposer.group().id();
        self.router.remove(group);
        self.groups.remove(group);
        proposer.group().stop().await;
    }

    /// Whether it is for this node now to make the copy that a further shard begins with.
    fn founds_on_a_copy(&self, shard: &ShardEntry, directory: &Directory) -> bool {
        let shard_split = directory.open_split().filter(|shard_split| shard_split.shard.group == shard.group);
        shard_split.is_some_and(|shard_split| shard_split.let_go_at.is_some())
            && shard.founders.first() == Some(&self.config.node)
    }

    /// A further shard begins with a copy of another's books. Every member gets one early, while customers are served; so
    /// little is left to be fetched when they wait, and the first founder makes the copy that counts. `false` where one cannot
    /// be made yet, or not now.
    async fn has_copy(&self, shard: &ShardEntry, directory: &Directory) -> Result<bool, NodeFault> {
        let Some(shard_split) =
            directory.open_split().filter(|shard_split| shard_split.shard.group == shard.group)
        else {
            return Ok(true);
        };
        let vault = ShardFolder::open(self.environment.disk.clone(), folder_of(shard.group))?;
        let (has_any, has_begun) = {
            let store = vault.store()?;
            (store.generation() > 0, read_mark(store.header())?.place.is_some())
        };
        let (at_least, mark) = if self.founds_on_a_copy(shard, directory) {
            let (Some(at), Some(entry)) = (shard_split.let_go_at, directory.node(self.config.node_id()))
            else {
                return Ok(false);
            };
            let own = Peer { address: entry.peer_address.clone() };
            (at, Mark::first(&[(self.config.node_id(), own)].into()))
        } else {
            (0, Mark::default())
        };
        // Once customers wait, the others get what they lack from the first founder.
        if has_begun || mark.place.is_none() && (has_any || shard_split.let_go_at.is_some()) {
            return Ok(true);
        }
        let groups = (GroupId(shard_split.parent), GroupId(shard.group));
        match self.fetcher().copy(groups, vault, at_least, mark).await {
            Ok(from) => tracing::info!(shard = shard.group, %from, "a shard has a copy of another"),
            Err(fault) => {
                tracing::warn!(shard = shard.group, %fault, "the copy that a shard begins with cannot be made now");
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn start_shard(&self, shard: &ShardEntry, directory: &Directory) -> Result<Started, NodeFault> {
        let id = GroupId(shard.group);
        if !self.has_copy(shard, directory).await? {
            return Ok(Started::NotYet);
        }
        let (disk, executor) = (self.environment.disk.clone(), self.environment.executor.clone());
        let folder = folder_of(shard.group);
        let (number, knows, room) =
            (shard.group, self.environment.release.behaviour, self.log_writer.room().clone());
        let open =
            move || ShardMachine::open(number, knows, executor, ShardFolder::open(disk, folder)?, &room);
        let machine = match self.environment.executor.aside(open.clone()).await? {
            Err(fault) if Damage::is(&fault) => {
                tracing::error!(shard = shard.group, %fault, "its books are damaged; another member's take their place");
                let vault = ShardFolder::open(self.environment.disk.clone(), folder_of(shard.group))?;
                let from = self.fetcher().books(id, vault, self.log_writer.purged(id)).await?;
                tracing::warn!(shard = shard.group, %from, "the books are repaired");
                self.environment.executor.aside(open).await?
            }
            opened => opened,
        }?;
        let journal = machine.shard().journal().clone();
        let repairer = repair::repairer(self.router.clone(), self.environment.executor.clone(), id, journal);
        let log_time = self.router.clocks().log_time().clone();
        let machine =
            machine.before(self.environment.witness.clone()).repaired_by(repairer).timed_by(log_time);
        let failures = self.router.failures().of(shard.group);
        let machine = machine.failing_into(failures.clone());
        let (next_expiry, board) = (machine.next_expiry(), machine.board());
        let group = ReplicationGroup::start(&self.site(), id, machine).await?;
        self.groups.add(group.clone());
        let rank = shard.founders.iter().position(|founder| *founder == self.config.node);
        if let Some(rank) = rank.filter(|_| !shard.is_copy) {
            let address = |node: &u64| {
                let entry = directory.node(NodeId(*node));
                entry.map(|entry| (NodeId(*node), Peer { address: entry.peer_address.clone() }))
            };
            let members: Members = shard.founders.iter().filter_map(address).collect();
            tokio::spawn(found_in_turn(group.clone(), members, rank));
        }
        let folder = |data: &PathBuf| data.join(folder_of(shard.group)).join("lookup");
        let lookup = self.environment.indexes.as_ref().map(|data| Arc::new(Lookup::new(&folder(data))));
        let of_node = (self.config.node_id(), self.environment.clone());
        let files = (self.log_writer.room().clone(), lookup);
        let proposer = Proposer::start(group, next_expiry, board.clone(), of_node, files).refusing(failures);
        self.router.add(id, proposer.clone());
        tokio::spawn(keep_indexes(self.router.clone(), proposer.clone()));
        tokio::spawn(repair::watch(self.router.clone(), proposer.clone()));
        Driver::start(self.router.clone(), proposer, board);
        Ok(Started::Yes)
    }
}

/// A node's log, with all that its groups had in it.
async fn open_log(
    environment: &Environment,
    config: &Config,
    (cluster, node): (ClusterId, NodeId),
) -> Result<LogWriter, NodeFault> {
    // The log's files bear the node's and the cluster's id, so that another's are never taken for its own.
    let identity = u64::try_from(cluster.0 & u128::from(u64::MAX)).unwrap_or(0) ^ node.0.rotate_left(32);
    let cache_bytes = config.limits.cache_mb << 20;
    let segment_bytes = config.limits.segment_mb << 20;
    let staging_bytes =
        usize::try_from(segment_bytes / 2).map_or(STAGING_BYTES_MAX, |half| half.min(STAGING_BYTES_MAX));
    let options = WalOptions { segment_bytes, staging_bytes, ..WalOptions::new(identity) };
    let (disk, executor) = (environment.disk.clone(), environment.executor.clone());
    let open = move || LogWriter::open(&executor, disk, Path::new("log"), &options, cache_bytes);
    let log_writer = environment.executor.aside(open).await??;
    Ok(match &config.archive {
        Some(archive) => log_writer.holding(archive.log_mb_max << 20),
        None => log_writer,
    })
}

/// The first founder founds the group, so that no two stand for election at once; the others stand by, in case it is
/// not there.
async fn found_in_turn(group: ReplicationGroup<ShardMachine>, members: Members, rank: usize) {
    let turn = FOUNDING_TURN.saturating_mul(u32::try_from(rank).unwrap_or(u32::MAX));
    let founded = group.wait_for(turn, |status| !status.voters.is_empty()).await;
    if founded.is_err()
        && let Err(fault) = group.found(&members).await
    {
        tracing::error!(group = group.id().0, %fault, "a shard cannot be founded");
    }
}
