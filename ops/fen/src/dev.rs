//! `fen dev`: starts a complete local cluster with one command.
//!
//! Each node is a separate process, so that one can be killed to observe a failure; it is restarted shortly
//! afterwards. Everything is stored in one directory: a generated CA, certificates, configuration files and
//! data.

mod memory;

use crate::connect::{ClusterArgs, block_on, run_until_stop_signal};
use crate::exit::{Exit, Failure, current_program, print_stdout};
use clap::Args;
use fen_cluster::local::{
    LocalCluster, LocalClusterLayout, NodeIpAssignment, SHARED_CPU_TIMING, enable_browser_consoles,
    write_raft_timing_config,
};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Offset from the client ports to the console ports, which browsers use without a certificate.
pub(crate) const CONSOLE_PORT_OFFSET: u16 = 300;
/// Delay before a node that exited is restarted.
const RESTART_DELAY: Duration = Duration::from_secs(2);
/// Interval between checks of the node processes.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The number of shards of a new cluster.
const DEFAULT_SHARD_COUNT: u32 = 3;
/// A cluster with more nodes than this gets longer Raft timeouts, because its nodes wait for CPUs.
const DEFAULT_RAFT_TIMEOUTS_NODES_MAX: u16 = 9;
/// How long a new cluster may take to spread its replicas and leaders.
const INITIAL_REBALANCE_TIMEOUT: Duration = Duration::from_mins(1);

/// Run a test cluster on this machine.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen dev --data fen-dev
  fen dev --data fen-large --nodes 12 --shards 12
  fen cluster status --endpoint 127.0.0.1:7001 --certificates fen-dev
  fen dev --memory --port 0

Ctrl-C stops the cluster; the same command continues with its data. To try a failure, kill a node: it is restarted after two seconds.")]
pub(crate) struct Arguments {
    /// The directory for data, configuration and certificates. Created if missing.
    #[arg(long, value_name = "DIR", default_value = "fen-dev")]
    data: PathBuf,
    /// How many nodes, up to 24.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=24))]
    nodes: u16,
    /// How many shards a new cluster has. Their replicas and leaders are spread evenly over the nodes [default: 3].
    #[arg(long)]
    shards: Option<u32>,
    /// The first node's client port; further nodes follow. Ports between nodes begin 100 higher. With 0, a new
    /// cluster takes free ports.
    #[arg(long, default_value_t = 7001)]
    port: u16,
    /// Use no certificates. Only this machine can connect.
    #[arg(long)]
    plaintext: bool,
    /// Run one plaintext node that keeps nothing, for an application's tests. It prints its address, and a control address
    /// that takes `POST /advance/SECONDS` and `POST /reset`.
    #[arg(long, conflicts_with_all = ["data", "nodes"])]
    memory: bool,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let port = match arguments.port {
        0 => LocalClusterLayout::on_free_ports(arguments.nodes)?.first_client_port,
        port => port,
    };
    if arguments.memory {
        memory::run(port, arguments.shards.unwrap_or(DEFAULT_SHARD_COUNT), json)
    } else {
        run_processes(arguments, port)
    }
}

fn run_processes(arguments: &Arguments, port: u16) -> Result<Exit, Failure> {
    let &Arguments { nodes, plaintext: is_plaintext, .. } = arguments;
    let is_new = !arguments.data.join("node-1.toml").exists();
    // An existing cluster must have at least this many.
    let shards = arguments.shards.unwrap_or(if is_new { DEFAULT_SHARD_COUNT } else { 1 });
    let files = LocalClusterLayout {
        node_count: nodes,
        first_client_port: port,
        is_plaintext,
        ip_assignment: NodeIpAssignment::Loopback,
    }
    .ensure_config_files(&arguments.data)?;
    if !is_plaintext {
        enable_browser_consoles(&files, port.saturating_add(CONSOLE_PORT_OFFSET))?;
    }
    if is_new && nodes > DEFAULT_RAFT_TIMEOUTS_NODES_MAX {
        write_raft_timing_config(&files, &SHARED_CPU_TIMING)?;
    }
    let mut cluster = LocalCluster::start(&current_program()?, &files)?;
    block_on(run_until_stop_signal(async {
        cluster.bootstrap(shards).await?;
        if is_new
            && shards > 1
            && !cluster.spread_replicas_and_leaders(shards, INITIAL_REBALANCE_TIMEOUT).await?
        {
            eprintln!("fen: the shards are not yet spread evenly; see `fen cluster status`");
        }
        let certificates = if is_plaintext {
            String::new()
        } else {
            format!(" --certificates {}", arguments.data.display())
        };
        for index in 0..cluster.node_count() {
            let (id, process, _, address) = cluster.node_details(index);
            print_stdout(&format!(
                "node {id}: process {}, clients {address}\n",
                process.unwrap_or_default()
            ))?;
        }
        if !is_plaintext {
            let backup_key = arguments.data.join(fen_cluster::config::BACKUP_KEY_FILE_NAME);
            print_stdout(&(crate::cluster::backup_key_notice(&backup_key) + "\n"))?;
        }
        let directory = (!is_plaintext).then_some(arguments.data.as_path());
        // After `fen access close`, the cluster's own certificate has no role.
        let console =
            console_link(&cluster, directory).await.unwrap_or_else(|error| format!("no link: {error}"));
        // Written in one call: a script that waits for the nodes may close the pipe as soon as it reads that
        // they are up.
        print_stdout(&format!(
            "{} nodes are up; Ctrl-C stops them\n  fen cluster status --endpoint {}{certificates}\nconsole: {console}\n",
            cluster.node_count(),
            cluster.endpoints().join(",")
        ))?;
        supervise_nodes(&mut cluster).await
    }))?;
    Ok(Exit::Success)
}

/// Returns a login link to the first node's console, for the holder of the client certificate in a directory.
pub(crate) async fn console_link(
    cluster: &LocalCluster,
    directory: Option<&Path>,
) -> Result<String, Failure> {
    let reach =
        ClusterArgs::new(cluster.endpoints().into_iter().take(1).collect(), directory.map(Path::to_owned));
    // These nodes do not accept tokens from the bank's issuer.
    crate::console::login_link(&reach.client_without_token()?).await
}

/// Restarts nodes that exit, indefinitely.
pub(crate) async fn supervise_nodes(cluster: &mut LocalCluster) -> Result<(), Failure> {
    let mut down_since: Vec<Option<Instant>> = vec![None; cluster.node_count()];
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        for (index, down_since) in down_since.iter_mut().enumerate() {
            if let Some(status) = cluster.exit_status(index) {
                let (_, _, file, _) = cluster.node_details(index);
                print_stdout(&format!("{} exited ({status}); restarting it\n", file.display()))?;
                *down_since = Some(Instant::now());
            } else if down_since.is_some_and(|since| since.elapsed() >= RESTART_DELAY) {
                cluster.start_node(index)?;
                *down_since = None;
                let (_, process, file, _) = cluster.node_details(index);
                print_stdout(&format!("{} is process {}\n", file.display(), process.unwrap_or_default()))?;
            }
        }
    }
}
