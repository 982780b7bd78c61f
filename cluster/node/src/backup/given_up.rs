//! Fences the nodes that a recovery has given up. If their disks turn up again, they would still be a quorum.
//!
//! Each surviving node stores their ids in a file of its own, because the cluster directory may have no quorum, and
//! rejects them. A rejected node stops. For one that reaches no survivor, the log archive has the same file.

use crate::log_archive::{group_dir, read_file};
use fen_base::environment::NodeEnvironment;
use fen_net::{HandshakeContext, NodeId};
use fen_store::disk::Disk;
use fen_store::log_archive::{LogOwner, write_file_atomically};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

const FILE_NAME: &str = "GIVEN_UP";
/// The interval at which a node looks for its own id in the log archive.
const ARCHIVE_POLL_INTERVAL: Duration = Duration::from_secs(5);

fn read(disk: &dyn Disk, path: &Path) -> io::Result<BTreeSet<u64>> {
    let Some(bytes) = read_file(disk, path).map_err(io::Error::other)? else { return Ok(BTreeSet::new()) };
    serde_json::from_slice(&bytes).map_err(|error| io::Error::other(format!("{}: {error}", path.display())))
}

fn archive_path(cluster: u128) -> PathBuf {
    group_dir(LogOwner { cluster, group: 0 }).join(FILE_NAME)
}

/// Makes a starting node reject the nodes that its data directory lists.
pub fn load(disk: &dyn Disk, links: &HandshakeContext) -> io::Result<()> {
    read(disk, Path::new(FILE_NAME)).map(|nodes| links.set_given_up_nodes(nodes))
}

/// Adds nodes to this node's list, or removes them.
pub(super) fn change(
    disk: &dyn Disk,
    links: &HandshakeContext,
    nodes: &BTreeSet<u64>,
    is_given_up: bool,
) -> io::Result<()> {
    let (path, before) = (Path::new(FILE_NAME), read(disk, Path::new(FILE_NAME))?);
    let after = if is_given_up { &before | nodes } else { &before - nodes };
    disk.replace(path, &path.with_extension("draft"), &serde_json::to_vec(&after)?)?;
    links.set_given_up_nodes(after);
    Ok(())
}

/// Copies this node's list to the log archive.
pub(super) fn publish(disk: &dyn Disk, archive: &dyn Disk, cluster: u128, writer: u64) -> io::Result<()> {
    let path = archive_path(cluster);
    let nodes = &read(disk, Path::new(FILE_NAME))? | &read(archive, &path)?;
    archive.create_dir(&group_dir(LogOwner { cluster, group: 0 }))?;
    write_file_atomically(archive, &path, &serde_json::to_vec(&nodes)?, !writer).map_err(io::Error::other)
}

/// Stops this node once the log archive lists it.
pub async fn watch_archive(
    environment: NodeEnvironment,
    links: HandshakeContext,
    cluster: u128,
    node: NodeId,
) {
    let Some(archive) = environment.log_archive_disk else { return };
    loop {
        let archive = archive.clone();
        // The archiver reports an archive that cannot be read.
        let listed = environment.executor.run_blocking(move || read(&*archive, &archive_path(cluster))).await;
        if listed.flatten().is_ok_and(|nodes| nodes.contains(&node.0)) {
            return links.mark_given_up(node);
        }
        tokio::time::sleep(ARCHIVE_POLL_INTERVAL).await;
    }
}
