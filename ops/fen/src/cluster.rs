//! `fen cluster`: bootstraps and operates a cluster.
//!
//! The cluster itself stores and carries out a membership change. The command only monitors it, and can be
//! killed and rerun at any time.

mod archive;
mod backup;
mod certificates;
mod check;
mod debug_bundle;
mod drain;
mod init;
mod locate;
mod membership_change;
mod prepare;
mod ready;
mod rebalance;
mod recover;
mod restart;
mod seed;
mod sites;
mod split;
mod status;
mod status_tables;

pub(crate) use backup::{BackupKeyArguments, backup_key_notice};

use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure, print_stdout};
use clap::{Args, Subcommand};
use fen_api::wire;
use fen_cluster::Config;
use membership_change::ClusterChangeArguments;
use std::path::{Path, PathBuf};

/// Create and operate a cluster.
#[derive(Args, Debug)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    Prepare(prepare::PrepareClusterArguments),
    Init(init::InitClusterArguments),
    Status(ClusterStatusArguments),
    Check(check::CheckClusterArguments),
    Locate(locate::LocateArguments),
    Ready(ready::ReadinessArguments),
    DebugBundle(debug_bundle::DebugBundleArguments),
    AddNode(AddNodeArguments),
    ReplaceNode(ReplaceNodeArguments),
    Drain(DrainNodeArguments),
    Restart(RestartNodesArguments),
    RemoveNode(RemoveNodeArguments),
    MoveNode(MoveNodeArguments),
    MoveReplica(MoveReplicaArguments),
    Rebalance(rebalance::RebalanceArguments),
    AddShard(AddShardArguments),
    CancelSplit(split::CancelSplitArguments),
    TransferLeader(TransferLeaderArguments),
    Upgrade(UpgradeClusterArguments),
    Issue(certificates::IssueCertificateArguments),
    Revoke(certificates::RevokeCertificateArguments),
    Backup(backup::ClusterBackupArguments),
    Restore(backup::ClusterRestoreArguments),
    Seed(seed::SeedArguments),
    Archive(archive::LogArchiveArguments),
    Recover(recover::RecoverArguments),
    Follow(sites::FollowPrimaryArguments),
    Promote(sites::promote::PromoteStandbyArguments),
    Fence(sites::fence::FenceSiteArguments),
    Switchover(sites::switchover::SwitchoverArguments),
}

/// Show whether payments work, what is wrong and what to do; then all nodes, groups and leaders.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster status --endpoint 127.0.0.1:7001 --certificates fen-dev

Every shard commits a test entry, so `all is well` means that payments work now.
Exit codes: 0 all is well, 1 something needs attention.")]
struct ClusterStatusArguments {
    #[command(flatten)]
    reach: ClusterArgs,
}

/// Add a running node that belongs to no cluster yet. It joins shards that lack replicas, and the balancer gives it its share.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen start --config node-4.toml &
  fen cluster add-node node-4.toml --endpoint 127.0.0.1:7001

The cluster finishes the change even if the command is interrupted. The command can be repeated.")]
struct AddNodeArguments {
    /// The new node's configuration file, with the cluster's id and a node id that was never used.
    config: PathBuf,
    #[command(flatten)]
    watch: ClusterChangeArguments,
}

/// Replace a lost node by a new one, which takes over all of its replicas.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen start --config node-4.toml &
  fen cluster replace-node --lost 2 node-4.toml --endpoint 127.0.0.1:7001

Never start the lost node again, and never use its id again: without its disk it could vote twice.")]
struct ReplaceNodeArguments {
    /// The lost node's id.
    #[arg(long)]
    lost: u64,
    /// The new node's configuration file, with a node id that was never used. It may have the lost node's addresses.
    config: PathBuf,
    #[command(flatten)]
    watch: ClusterChangeArguments,
}

/// Move all leaderships away from a node before it is stopped for a while.
#[derive(Args, Debug)]
#[command(after_help = "Example, before a machine is restarted:
  fen cluster drain --node 2 --endpoint 127.0.0.1:7001
  systemctl stop fen

This way no payment has to wait for an election. The node keeps its data and rejoins when it is started again.")]
struct DrainNodeArguments {
    /// The node's id.
    #[arg(long)]
    node: u64,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// Restart one node after another, without interrupting payments.
#[derive(Args, Debug)]
#[command(after_help = "Example, after a new release was installed on all machines:
  fen cluster restart --endpoint 127.0.0.1:7001

Each node in turn transfers its leaderships, stops, starts with the currently installed binary and catches up. If the cluster becomes
unhealthy, the remaining nodes are not restarted. The command can be repeated.")]
struct RestartNodesArguments {
    /// Only this node.
    #[arg(long, value_name = "ID")]
    node: Option<u64>,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// Remove a node permanently. Its replicas move to other nodes, if there are enough.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster remove-node --node 4 --endpoint 127.0.0.1:7001

Keep the node running until the command returns, then stop it. Its id cannot be used again. To replace a lost node, use `fen cluster replace-node`.")]
struct RemoveNodeArguments {
    /// The node's id.
    #[arg(long)]
    node: u64,
    #[command(flatten)]
    watch: ClusterChangeArguments,
}

/// Change a node's addresses.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  systemctl stop fen; change the addresses in its configuration; systemctl start fen
  fen cluster move-node node-2.toml --endpoint 127.0.0.1:7001

The node must be running at the new address, with its old data.")]
struct MoveNodeArguments {
    /// The node's configuration file, with the new addresses.
    config: PathBuf,
    #[command(flatten)]
    watch: ClusterChangeArguments,
}

/// Move a shard's replica to another node.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster move-replica --group 1 --from 1 --to 4 --endpoint 127.0.0.1:7001")]
struct MoveReplicaArguments {
    /// The shard's number.
    #[arg(long)]
    group: u32,
    /// The node that has the replica.
    #[arg(long)]
    from: u64,
    /// The node that gets it.
    #[arg(long)]
    to: u64,
    #[command(flatten)]
    watch: ClusterChangeArguments,
}

/// Add a shard, which takes over half of another shard's customers. All other customers are served as usual.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster add-shard --nodes 3,4,5 --endpoint 127.0.0.1:7001

While their data is copied, the customers being moved can read but not pay; their clients retry automatically. The cluster finishes the change even
if the command is interrupted: `fen cluster status` shows progress.

Shards cannot be merged. Without --shard, running the command again after the split has completed adds another shard.")]
struct AddShardArguments {
    /// The new shard's number, which must be the next one. Repeating the command with it never adds a second shard
    /// [default: the next number].
    #[arg(long)]
    shard: Option<u32>,
    /// The nodes that get its replicas, separated by commas. The first one copies the ledger.
    #[arg(long, value_delimiter = ',', required = true)]
    nodes: Vec<u64>,
    /// The shard to take customers from [default: the largest one that has a quorum].
    #[arg(long, default_value_t = 0, hide_default_value = true)]
    from: u32,
    #[command(flatten)]
    watch: ClusterChangeArguments,
}

/// Finish an upgrade: enable the new release's rules once all nodes run it.
#[derive(Args, Debug)]
#[command(after_help = "Example, one node after another:
  systemctl stop fen; install the new release; systemctl start fen
  fen cluster status --endpoint 127.0.0.1:7001       until no node is behind
and when all are done:
  fen cluster upgrade --endpoint 127.0.0.1:7001

Before this command you can go back to the older release; afterwards you cannot. ops/runbooks/Upgrade.md explains all steps.")]
struct UpgradeClusterArguments {
    /// The version [default: the newest that any node knows].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    to: Option<u16>,
    #[command(flatten)]
    watch: ClusterChangeArguments,
}

/// Make another node the leader of a group.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster transfer-leader --group 1 --to 2 --endpoint 127.0.0.1:7001 --certificates fen-dev")]
struct TransferLeaderArguments {
    /// The group: 0 is the directory, other numbers are shards.
    #[arg(long)]
    group: u32,
    /// The new leader's node id.
    #[arg(long)]
    to: u64,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.command {
        Command::Prepare(options) => prepare::prepare_cluster(options, json),
        Command::Init(options) => init::run(options, json),
        Command::Status(status) => status::run(&status.reach, json),
        Command::Check(options) => check::run(options, json),
        Command::Locate(options) => locate::run(options, json),
        Command::DebugBundle(options) => debug_bundle::run(options, json),
        Command::Seed(options) => seed::run(options, json),
        Command::Ready(options) => ready::run(options, json),
        Command::AddNode(AddNodeArguments { config, watch }) => {
            let node = read_node_entry(config)?;
            watch.apply(json, &format!("node {} has joined", node.id), async |client| {
                client.add_node(node).await
            })
        }
        Command::ReplaceNode(ReplaceNodeArguments { lost, config, watch }) => {
            let node = read_node_entry(config)?;
            let text = format!("node {} has replaced node {lost}", node.id);
            watch.apply(json, &text, async |client| client.replace_node(*lost, node).await)
        }
        Command::Drain(drain) => drain::drain_node(&drain.reach, drain.node, json),
        Command::Restart(options) => restart::restart_nodes(&options.reach, options.node, json),
        Command::RemoveNode(RemoveNodeArguments { node, watch }) => {
            let text = format!("node {node} has left the cluster: stop it");
            watch.apply(json, &text, async |client| client.remove_node(*node).await)
        }
        Command::MoveNode(MoveNodeArguments { config, watch }) => {
            let node = read_node_entry(config)?;
            let text = format!("node {} now has the address {}", node.id, node.peer_address);
            // If the moved node is a leader, the others cannot reach it yet, so contact it first.
            let reach = watch.reach.with_preferred_node(&node.client_address);
            let watch = ClusterChangeArguments { reach, detach: watch.detach };
            watch.apply(json, &text, async |client| client.change_node_addresses(node).await)
        }
        Command::MoveReplica(arguments) => move_replica(arguments, json),
        Command::Rebalance(options) => rebalance::run(options, json),
        Command::AddShard(options) => split::add_shard(options, json),
        Command::CancelSplit(options) => split::cancel_split(options, json),
        Command::TransferLeader(transfer) => {
            let was_leader = block_on(transfer_leader(&transfer.reach, transfer.group, transfer.to))?;
            if was_leader && !json {
                print_stdout(&format!("node {} is already the leader: nothing to do\n", transfer.to))?;
            }
            Ok(Exit::Success)
        }
        Command::Upgrade(UpgradeClusterArguments { to, watch }) => {
            let text = "the newest version that all nodes support is now active";
            watch.apply(json, text, async |client| client.upgrade(*to).await)
        }
        Command::Issue(options) => certificates::run_issue(options, json),
        Command::Revoke(options) => certificates::run_revoke(options, json),
        Command::Backup(options) => backup::back_up(options, json),
        Command::Restore(options) => backup::restore(options, json),
        Command::Archive(options) => archive::show_restorable_time_range(options, json),
        Command::Recover(options) => recover::run(options, json),
        Command::Follow(options) => sites::restore_standby_site(options, json),
        Command::Promote(options) => sites::promote::run(options, json),
        Command::Switchover(options) => sites::switchover::run(options, json),
        Command::Fence(options) => sites::fence::run(options, json),
    }
}

/// Moves a replica. The request is sent even if the move appears to be complete, because a node's status can be stale.
fn move_replica(arguments: &MoveReplicaArguments, json: bool) -> Result<Exit, Failure> {
    let MoveReplicaArguments { group, from, to, watch } = arguments;
    let status = block_on(async {
        let status = watch.reach.create_client()?.status().await?;
        // A node reports only the shards that it hosts.
        if !status.groups.iter().any(|shard| shard.group == *group)
            && let Some(target) = status.nodes.iter().find(|node| node.id == *to)
            && let Ok(status) = watch.reach.probe_client(&target.client_address)?.status().await
        {
            return Ok(status);
        }
        Ok(status)
    })?;
    let is_on_target = |nodes: &[u64]| nodes.contains(to) && !nodes.contains(from);
    let is_complete = status
        .groups
        .iter()
        .any(|shard| shard.group == *group && is_on_target(&shard.wanted) && is_on_target(&shard.voters));
    let text = if is_complete {
        format!("shard {group} is already on node {to} and not on node {from}: nothing changed")
    } else {
        format!("shard {group} has moved from node {from} to node {to}")
    };
    watch.apply(json, &text, async |client| client.move_replica(*group, *from, *to).await)
}

/// Transfers a group's leadership to a node. Returns whether the node was already the leader.
async fn transfer_leader(reach: &ClusterArgs, group: u32, to: u64) -> Result<bool, Failure> {
    let client = reach.create_client()?;
    let status = client.status().await?;
    // A leader accepts no commands during a transfer, even if the target never takes over, so check the
    // target first.
    if let Some(node) = status.nodes.iter().find(|node| node.id == to)
        && let Ok(health) = reach.probe_client(&node.client_address)?.health().await
        && let Some(reason) = fen_api::cluster_status::replica_stop_reason(&health, group)
    {
        return Err(Failure::rejected(format!("node {to} cannot become the leader: {reason}")));
    }
    client.transfer_leader(group, to).await?;
    Ok(status.groups.iter().any(|group_status| (group_status.group, group_status.leader) == (group, to)))
}

/// Reads a node's id and advertised addresses from its configuration.
fn read_node_entry(file: &Path) -> Result<wire::Node, Failure> {
    fen_cluster::config::read_node_entry(file).map_err(Failure::usage)
}

/// Reads the configurations of several nodes.
fn read_configs(files: &[PathBuf]) -> Result<Vec<Config>, Failure> {
    files.iter().map(|file| Config::read(file).map_err(Failure::usage)).collect()
}
