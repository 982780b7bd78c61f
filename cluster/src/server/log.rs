//! Opens a starting node's write-ahead log, and has it repaired if it is corrupt.

use fen_base::config::Config;
use fen_base::environment::NodeEnvironment;
use fen_base::error::NodeError;
use fen_net::{ClusterId, HandshakeContext, LinkPool, SecurityMode};
use fen_node::backup::{is_log_being_repaired, repair_log};
use fen_node::directory::{DIRECTORY_STATE_DIR, Directory, DirectoryMachine};
use fen_node::router::ShardRouter;
use fen_raft::LogWriter;
use fen_store::wal::WalError;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::watch;

/// Opens the log and recovers the entries of all its groups. `handshake` claims nothing about the node's disk.
pub(super) async fn open_or_repair(
    environment: &NodeEnvironment,
    config: &Config,
    (cluster, security): (ClusterId, &SecurityMode),
    handshake: HandshakeContext,
) -> Result<LogWriter, NodeError> {
    let (disk, executor, own) = (environment.disk.clone(), environment.executor.clone(), config.clone());
    let open = move || {
        if is_log_being_repaired(&*disk) {
            return Ok(Err("the repair of the write-ahead log was interrupted".to_owned()));
        }
        match fen_node::write_ahead_log::open(&executor, disk, &own, cluster) {
            Err(damage @ (WalError::Corrupt { .. } | WalError::Missing { .. })) => {
                Ok(Err(damage.to_string()))
            }
            opened => opened.map(Ok),
        }
    };
    let log_writer = match environment.executor.run_blocking(open).await?? {
        Ok(log_writer) => log_writer,
        Err(damage) => {
            let (_machine, directory) =
                DirectoryMachine::open(environment.disk.clone(), Path::new(DIRECTORY_STATE_DIR))?;
            handshake.activate_behaviour(directory.borrow().behaviour_version);
            let (node, transport) = (config.node_id(), environment.peer_transport.clone());
            let links = LinkPool::with_transport(transport, cluster, node, security.clone())
                .with_handshake_context(handshake);
            let router = ShardRouter::new(node, links, directory, environment.clock.clone());
            Box::pin(repair_log(environment, config, (&router, cluster), damage)).await?
        }
    };
    Ok(match &config.archive {
        Some(archive) => log_writer.with_retention(archive.unarchived_log_mb_max << 20),
        None => log_writer,
    })
}

/// Writes a checkpoint of the cluster directory whenever its nodes differ from the `stored` ones, so that a node
/// without a log still finds its peers.
pub(super) async fn store_peers(
    router: ShardRouter,
    mut changes: watch::Receiver<Arc<Directory>>,
    mut stored: Arc<Directory>,
) {
    while let Ok(latest) =
        changes.wait_for(|latest| latest.nodes != stored.nodes).await.map(|latest| latest.clone())
    {
        if let Some(group) = router.directory_group() {
            // A group that has stopped stops the node.
            let _stopped = group.trigger_snapshot().await;
        }
        stored = latest;
    }
}
