//! A running node: one log, the cluster directory, the shards assigned to the node, and the peer and client
//! listeners. Only this module and its shard supervisor wire all layers together.
//!
//! ```text
//! clients -> gateway -> router -> proposer -> group -> log writer (one log) -> disk
//!                          \        |         |  \-> peers
//!                           \-> peers' proposers  \--> machine (the book)
//! ```

mod departed_replicas;
mod log;
mod shard_supervisor;

use fen_base::config::Config;
use fen_base::environment::{ClientListenerMode, NodeEnvironment};
use fen_base::error::{FatalError, NodeError};
use fen_coordination::{security_courier, transactions};
use fen_gateway::listener::GatewayListener;
use fen_gateway::{CallContext, Gateway};
use fen_net::{
    ClusterId, Credentials, HandshakeContext, LinkPool, ListenerHandle, NodeId, PeerListener,
    ReleaseVersions, SecurityMode,
};
use fen_node::access::NodeAccess;
use fen_node::backup::{self, given_up, is_partially_restored, read_restore_origin, recovery};
use fen_node::directory::{self, Directory, DirectoryMachine};
use fen_node::disk_reports::PeerDiskReports;
use fen_node::files::NodeFiles;
use fen_node::health::{HealthProbeState, HostResources};
use fen_node::identity::DataDirectoryIdentity;
use fen_node::log_archive::LogArchiver;
use fen_node::router::ShardRouter;
use fen_node::router::timing::RequestTiming;
use fen_node::stale_disk::{self, DiskIdentityRecords};
use fen_node::upgrade::{self, release_too_old_reason};
use fen_node::{
    NodeContext, certificate_renewal, clock_monitor, customers, disk_space, failed_commands, last_hour,
    leadership_transfer, log_notices, reconciler, standby, zone,
};
use fen_raft::{GroupId, GroupRegistry, ReplicationGroup, SnapshotInbox};
use fen_store::disk_space::DiskSpace;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use shard_supervisor::ShardStarter;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// A running node. Stop it with [`Node::stop`]; dropping it stops it without waiting.
pub struct Node {
    context: Arc<NodeContext>,
    gateway: Gateway,
    log_failure: watch::Receiver<Option<String>>,
    /// The reason the node has stopped participating, once its disk is known to be a stale copy.
    stale_disk_reason: watch::Receiver<Option<String>>,
    /// The free space on the node's disk, as seen by the log.
    disk_space: DiskSpace,
    supported_versions: ReleaseVersions,
    cluster_directory_updates: watch::Receiver<Arc<Directory>>,
    config_sender: watch::Sender<Config>,
    client_listener: Option<GatewayListener>,
    shard_supervisor: JoinHandle<()>,
    background_tasks: JoinHandle<()>,
    peer_listener: ListenerHandle,
}

impl Node {
    /// Starts a node from its configuration and recovers its persisted state.
    pub async fn start(config: Config) -> Result<Self, NodeError> {
        let environment = NodeEnvironment::from_host_machine(&config)?;
        Self::start_in_environment(environment, config).await
    }

    /// Starts a node in the given environment.
    ///
    /// The future is boxed, as in [`Self::stop`]; otherwise the entire node would be compiled again in every
    /// program that starts one.
    pub fn start_in_environment(
        environment: NodeEnvironment,
        config: Config,
    ) -> BoxFuture<'static, Result<Self, NodeError>> {
        Box::pin(Self::open(environment, config))
    }

    async fn open(environment: NodeEnvironment, config: Config) -> Result<Self, NodeError> {
        #[cfg(feature = "fault-injection")]
        failed_commands::inject_failures();
        let error = |reason| NodeError::Config { file: "configuration".to_owned(), reason };
        let cluster = config.cluster_id().map_err(error)?;
        let node_id = config.node_id();
        let credentials = config.read_tls_credentials()?.map(Credentials::new).transpose()?;
        reject_partial_restore(&environment)?;
        let security = credentials.clone().map_or(SecurityMode::Plaintext, SecurityMode::MutualTls);
        let identity = DataDirectoryIdentity::open(&*environment.disk)?;
        let handshake = || {
            let context = HandshakeContext::new(environment.supported_versions)
                .with_identity(identity.incarnation())
                .with_restore_origin(read_restore_origin(&*environment.disk)?);
            given_up::load(&*environment.disk, &context).map(|()| context)
        };
        let peer_versions = handshake()?;
        let log_writer =
            log::open_or_repair(&environment, &config, (cluster, &security), handshake()?).await?;
        recovery::install_recovered_groups(&environment, &config, &log_writer).await?;
        let (log_failure, disk_space) = (log_writer.failed(), log_writer.disk_space().clone());
        let records = Arc::new(DiskIdentityRecords::new(identity, log_writer.witness()));
        let peer_versions = peer_versions.with_disk_history(records.clone());
        let peer_connections =
            LinkPool::with_transport(environment.peer_transport.clone(), cluster, node_id, security.clone())
                .with_handshake_context(peer_versions.clone());
        let (machine, cluster_directory_updates) =
            DirectoryMachine::open(environment.disk.clone(), Path::new(directory::DIRECTORY_STATE_DIR))?;
        let stored_directory = cluster_directory_updates.borrow().clone();
        if let Some(reason) = release_too_old_reason(environment.supported_versions, &stored_directory) {
            return Err(NodeError::DataDirectory(reason));
        }
        let router = ShardRouter::with_timing(
            node_id,
            peer_connections.clone(),
            cluster_directory_updates.clone(),
            environment.clock.clone(),
            RequestTiming::new(config.raft_timing()),
        );
        let (disk, executor) = (&environment.disk, &environment.executor);
        let snapshot_inbox = SnapshotInbox::new(disk.clone(), Path::new("incoming"), executor.clone())?;
        let raft_groups = GroupRegistry::new(snapshot_inbox.clone(), Arc::new(router.clone()));
        // Shards take their timestamps from the clock that is compared with the peers' clocks.
        let environment = NodeEnvironment { clock: Arc::new(router.clocks().clone()), ..environment };
        let machine = machine.with_log_time(router.clocks().log_time().clone());
        let builder = ShardStarter {
            config,
            environment,
            log_writer,
            peer_connections,
            snapshot_inbox,
            raft_groups,
            router,
            started_at: tokio::time::Instant::now(),
        };
        let (wire, address) = (&*builder.environment.peer_transport, builder.config.peer_address);
        let listener = PeerListener::bind_with_transport(wire, address, cluster, node_id, security)
            .await?
            .with_handshake_context(peer_versions);
        let peer_listener = builder.start_directory_group(machine, listener).await?;
        let context = build_node_context(&builder, cluster, credentials.clone())?;
        let (router, backup_key) = (builder.router.clone(), builder.config.backup_key_path());
        let sites = standby::start(router.clone(), &builder.environment, cluster.0, backup_key).await;
        let gateway = Gateway::new(context.clone());
        let client_listener = match builder.environment.client_listener_mode {
            ClientListenerMode::Network => {
                let (gateway, log_failure) = (gateway.clone(), log_failure.clone());
                Some(GatewayListener::open(&builder.config, gateway, log_failure, credentials.clone()).await?)
            }
            ClientListenerMode::InProcess => None,
        };
        let config_sender = watch::Sender::new(builder.config.clone());
        let certificates = certificate_renewal::watch_certificate_files(
            config_sender.subscribe(),
            credentials,
            router.clone(),
        );
        let (stale_tx, stale_disk_reason) = watch::channel(None);
        let (peer_connections, executor) =
            (builder.peer_connections.clone(), builder.environment.executor.clone());
        let peers = log::store_peers(router.clone(), cluster_directory_updates.clone(), stored_directory);
        let stale_disks =
            stale_disk::watch_for_stale_disks(records, executor, peer_connections, router, stale_tx);
        let mut loops = builder.periodic_tasks(&context, gateway.clone(), cluster);
        loops.extend([certificates.boxed(), stale_disks.boxed(), sites.boxed(), peers.boxed()]);
        // Unlike `join!`, this polls only the loops whose timers have fired.
        let background_tasks =
            tokio::spawn(loops.into_iter().collect::<FuturesUnordered<_>>().collect::<()>());
        let supported_versions = builder.environment.supported_versions;
        let shard_supervisor = tokio::spawn(builder.supervise_shards(cluster_directory_updates.clone()));
        Ok(Self {
            context,
            gateway,
            log_failure,
            stale_disk_reason,
            disk_space,
            supported_versions,
            cluster_directory_updates,
            config_sender,
            client_listener,
            shard_supervisor,
            background_tasks,
            peer_listener,
        })
    }

    /// Returns the context shared by the node's listeners.
    pub fn context(&self) -> &Arc<NodeContext> {
        &self.context
    }

    /// Returns the gateway that handles client calls.
    pub fn gateway(&self) -> &Gateway {
        &self.gateway
    }

    /// Returns the client listener's address, if the node has one.
    pub fn client_address(&self) -> Option<SocketAddr> {
        self.client_listener.as_ref().map(|client_listener| client_listener.address)
    }

    /// Applies a changed configuration: certificates and client limits. Returns the names of the settings
    /// that take effect only after a restart.
    pub fn reload_config(&self, config: Config) -> Vec<&'static str> {
        let before = self.config_sender.borrow().clone();
        if let Some(client_listener) = &self.client_listener {
            client_listener.set_limits(&config.client_limits);
        }
        let needs_restart = before.changes_requiring_restart(&config);
        self.config_sender.send_replace(config);
        needs_restart
    }

    /// Sets the configuration file used for restarts. The node rejects a restart while this file is
    /// unreadable, because it would fail to come back.
    pub fn set_config_file(&self, config_file: std::path::PathBuf) {
        self.context.config_file.get_or_init(|| config_file);
    }

    /// Waits until an operator requests a restart. The caller should then [`Self::stop`] the node and start
    /// the installed binary.
    pub async fn wait_for_restart_request(&self) {
        self.context.restart_requested.notified().await;
    }

    /// Waits until the node fails fatally, and returns the error.
    pub async fn wait_until_failed(&self) -> FatalError {
        let (mut failed, mut changes, mut stale) = (
            self.log_failure.clone(),
            self.cluster_directory_updates.clone(),
            self.stale_disk_reason.clone(),
        );
        let too_old = changes
            .wait_for(|directory| release_too_old_reason(self.supported_versions, directory).is_some());
        tokio::select! {
            failed = failed.wait_for(Option::is_some) => match failed {
                Ok(reason) => FatalError::LogWriteFailed(reason.clone().unwrap_or_default()),
                Err(_closed) => FatalError::LogWriteFailed("the log writer thread has exited".to_owned()),
            },
            Ok(directory) = too_old => {
                FatalError::ReleaseTooOld(release_too_old_reason(self.supported_versions, &directory).unwrap_or_default())
            }
            Ok(reason) = stale.wait_for(Option::is_some) => {
                FatalError::StaleDisk(reason.clone().unwrap_or_default())
            }
        }
    }

    /// Transfers all leaderships to other nodes before a shutdown, so that no payment waits for an election.
    /// Takes at most two seconds.
    pub async fn transfer_leaderships(&self) {
        leadership_transfer::transfer_all_leaderships(&self.context.shard_router).await;
    }

    /// Shuts down gracefully: rejects new calls, completes those in flight, then stops the groups. Durable
    /// data is kept. Writes that are waiting for disk space are aborted.
    pub fn stop(self) -> BoxFuture<'static, ()> {
        let Self {
            context,
            disk_space,
            client_listener,
            shard_supervisor,
            background_tasks,
            peer_listener,
            ..
        } = self;
        Box::pin(async move {
            disk_space.close();
            shard_supervisor.abort();
            background_tasks.abort();
            if let Some(client_listener) = client_listener {
                client_listener.close().await;
            }
            drop(peer_listener);
            context.shard_router.close().await;
        })
    }
}

impl ShardStarter {
    /// Returns the loops for reconciliation, archiving, monitoring, catch-up and the upgrade. Metrics history,
    /// customer catch-up and the check of backups run only on a node with a client listener.
    fn periodic_tasks(
        &self,
        context: &Arc<NodeContext>,
        gateway: Gateway,
        cluster: ClusterId,
    ) -> Vec<BoxFuture<'static, ()>> {
        let (router, config) = (&self.router, &self.config);
        let day_end_payments = after_upgrade(router, gateway.clone().resume_day_end_payments());
        let backups = after_upgrade(router, backup::run_schedule(context.clone(), gateway.clone()));
        let links = self.peer_connections.handshake_context().clone();
        let prepare_day_end_chunks: reconciler::PrepareDayEndChunks =
            Box::new(move |groups, through, timeout| {
                let (gateway, call) = (gateway.clone(), CallContext::with_timeout(Some(timeout), false));
                async move { gateway.prepare_resumed_chunks(groups, through, &call).await }.boxed()
            });
        let disk_reports = PeerDiskReports::default();
        let mut loops = vec![
            reconciler::run(
                router.clone(),
                router.plan(),
                config.balancer.clone(),
                disk_reports.clone(),
                prepare_day_end_chunks,
            )
            .boxed(),
            zone::report_node_zone(router.clone(), config.zone.clone()).boxed(),
            after_upgrade(router, security_courier::run_outbox_delivery(router.clone())),
            transactions::run_claim_recovery(router.clone()).boxed(),
            day_end_payments,
            after_upgrade(router, router.clone().run_quota_corrections()),
            router.clone().maintain_relays().boxed(),
            clock_monitor::monitor_clock_skew(router.clone(), disk_reports).boxed(),
            log_notices::log_leader_and_peer_changes(router.clone()).boxed(),
            disk_space::yield_leadership_when_disk_full(router.clone(), self.log_writer.disk_space().clone())
                .boxed(),
            failed_commands::report_failed_commands(context.clone()).boxed(),
            upgrade::run(context.clone()).boxed(),
            recovery::finish_recovery(context.clone()).boxed(),
            given_up::watch_archive(self.environment.clone(), links, cluster.0, config.node_id()).boxed(),
            backups,
        ];
        if self.environment.client_listener_mode == ClientListenerMode::Network {
            loops.push(last_hour::run_activity_sampler(context.clone()).boxed());
            loops.push(customers::maintain_keys(context.clone()).boxed());
            loops.push(fen_node::restorable::run(context.clone()).boxed());
        }
        loops.extend(context.log_archiver.clone().map(|archiver| archiver.run(context.clone()).boxed()));
        loops
    }

    /// Creates the log archiver, if an archive is configured.
    fn build_archiver(&self, cluster: ClusterId) -> Option<LogArchiver> {
        let archive = self.config.archive.as_ref().zip(self.environment.log_archive_disk.clone());
        archive.map(|(archive, disk)| {
            LogArchiver::new(archive, disk, self.environment.executor.clone(), cluster.0, self.router.clone())
        })
    }

    /// Creates the access control for this node's client listener.
    fn build_node_access(&self, node: NodeId) -> Result<NodeAccess, NodeError> {
        Ok(match self.environment.client_listener_mode {
            ClientListenerMode::Network => {
                let Config { data_dir, audit, security, .. } = &self.config;
                NodeAccess::open(node.0, data_dir, audit.file_limits(), security.tokens.as_ref())?
            }
            ClientListenerMode::InProcess => NodeAccess::for_internal_node(node.0),
        })
    }

    /// Starts the cluster directory, which lists the peers. No peer is accepted before it has been read.
    /// Until the peers have been contacted, the group is unreachable on this node and does not request votes.
    async fn start_directory_group(
        &self,
        machine: DirectoryMachine,
        listener: PeerListener,
    ) -> Result<ListenerHandle, NodeError> {
        let machine = machine.with_disk_space(self.log_writer.disk_space(), &self.environment.executor);
        let directory = ReplicationGroup::start(&self.group_context(), GroupId::DIRECTORY, machine).await?;
        directory.set_election_enabled(false);
        self.peer_connections.handshake_context().set_peers(self.router.directory().peer_identities());
        let peers = listener.serve(Arc::new(self.raft_groups.clone()))?;
        if let Err(stale) = stale_disk::handshake_with_peers(&self.peer_connections, &self.router).await {
            directory.stop().await;
            return Err(stale);
        }
        clock_monitor::compare_clocks_at_startup(&self.router).await;
        directory.set_election_enabled(true);
        self.raft_groups.add(directory.clone());
        self.router.set_directory_group(directory);
        Ok(peers)
    }
}

/// Starts a loop that submits commands once the data follows the rules of this release.
fn after_upgrade(
    router: &ShardRouter,
    work: impl Future<Output = ()> + Send + 'static,
) -> BoxFuture<'static, ()> {
    let mut changes = router.subscribe_to_directory();
    Box::pin(async move {
        if changes.wait_for(|directory| directory.is_upgraded()).await.is_ok() {
            work.await;
        }
    })
}

fn reject_partial_restore(environment: &NodeEnvironment) -> Result<(), NodeError> {
    if is_partially_restored(&*environment.disk) {
        let reason = "the data directory holds a partially restored backup: run fen cluster restore again";
        return Err(NodeError::DataDirectory(reason.to_owned()));
    }
    Ok(())
}

/// Builds the context that the node's listeners and background tasks share.
fn build_node_context(
    builder: &ShardStarter,
    cluster: fen_net::ClusterId,
    credentials: Option<Credentials>,
) -> Result<Arc<NodeContext>, NodeError> {
    let node_id = builder.config.node_id();
    let host_resources = match builder.environment.client_listener_mode {
        ClientListenerMode::Network => {
            Some(HostResources { data_dir: builder.config.data_dir.clone(), credentials })
        }
        ClientListenerMode::InProcess => None,
    };
    let (archiver, access_control) = (builder.build_archiver(cluster), builder.build_node_access(node_id)?);
    let context = Arc::new(NodeContext {
        node_id,
        shard_router: builder.router.clone(),
        cluster_id: format!("{:032x}", cluster.0),
        advertised_addresses: builder.config.node_entry().ok(),
        health_probe: HealthProbeState::from_host_resources(host_resources),
        log_archiver: archiver,
        access_control,
        console_logins: Arc::default(),
        console_url: OnceLock::new(),
        customer_record_state: customers::NodeCustomerRecordState::new(&builder.config, &builder.environment),
        recovery: recovery::NodeRecovery::new(&builder.config, &builder.environment),
        files: NodeFiles::new(&builder.config, &builder.environment),
        payment_files_dir: builder.config.data_dir.join("batches"),
        replay_bytes_max: builder.config.limits.checkpoint_after_log_mb << 20,
        registers_ids: !builder.config.ids_unique_per_shard,
        restart_requested: tokio::sync::Notify::new(),
        config_file: OnceLock::new(),
    });
    context.shard_router.recent_activity().attach_context(&context);
    Ok(context)
}
