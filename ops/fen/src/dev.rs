//! `fen dev`: a whole cluster on this machine, in one command.
//!
//! Each node is a process of its own, so that one can be killed to see what happens; it is started again after a
//! moment. Everything lies in one folder: an authority drawn for it, certificates, configurations, data.

use crate::exit::{Exit, Failure, print_stdout};
use crate::connect::{ClusterArgs, block_on};
use clap::Args;
use fen_cluster::local::{Hosts, Layout, LocalCluster, LocalError, open_consoles};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};

/// The ports of the console, for browsers without a certificate, are counted from so far above the clients'.
pub(crate) const CONSOLE_PORT_OFFSET: u16 = 300;
/// How long a node that ended stays down.
const RESTART_DELAY: Duration = Duration::from_secs(2);
/// How often the nodes are looked after.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Run a test cluster on this machine.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen dev --data fen-dev
  fen cluster status --endpoint 127.0.0.1:7001 --certificates fen-dev

Ctrl-C stops the cluster; the same command continues with its data. To try a failure, kill a node: it is restarted after two seconds.")]
pub(crate) struct Arguments {
    /// The folder for data, configuration and certificates. Created if missing.
    #[arg(long, value_name = "DIR", default_value = "fen-dev")]
    data: PathBuf,
    /// How many nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: u16,
    /// How many shards.
    #[arg(long, default_value_t = 1)]
    shards: u32,
    /// The first node's client port; further nodes follow. Ports between nodes begin 100 higher.
    #[arg(long, default_value_t = 7001)]
    port: u16,
    /// Use no certificates. Only this machine can connect.
    #[arg(long)]
    plaintext: bool,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments) -> Result<Exit, Failure> {
    let &Arguments { nodes, port, plaintext: is_plaintext, .. } = arguments;
    let files = Layout { nodes, port, is_plaintext, hosts: Hosts::Loopback }
        .files(&arguments.data)
        .map_err(failure)?;
    let program = std::env::current_exe()
        .map_err(|error| Failure::unreachable(format!("this program cannot be found: {error}")))?;
    if !is_plaintext {
        open_consoles(&files, port.saturating_add(CONSOLE_PORT_OFFSET)).map_err(failure)?;
    }
    let mut cluster = LocalCluster::start(&program, &files).map_err(failure)?;
    block_on(until_stopped(async {
        cluster.bootstrap(arguments.shards).await.map_err(failure)?;
        let certificates = if is_plaintext {
            String::new()
        } else {
            format!(" --certificates {}", arguments.data.display())
        };
        for index in 0..cluster.size() {
            let (id, process, _, address) = cluster.node(index);
            print_stdout(&format!("node {id}: process {}, clients {address}\n", process.unwrap_or_default()))?;
        }
        let directory = (!is_plaintext).then_some(arguments.data.as_path());
        let console = console_link(&cluster, directory).await?;
        // At once: who waits for the nodes may close the output when it reads that they are up.
        print_stdout(&format!(
            "{} nodes are up; Ctrl-C stops them\n  fen cluster status --endpoint {}{certificates}\nconsole: {console}\n",
            cluster.size(),
            cluster.endpoints().join(",")
        ))?;
        supervise(&mut cluster).await
    }))?;
    Ok(Exit::Done)
}

/// A link to the console of the first node, for the holder of the client's certificate in a folder.
pub(crate) async fn console_link(cluster: &LocalCluster, directory: Option<&Path>) -> Result<String, Failure> {
    let reach = ClusterArgs::new(cluster.endpoints().into_iter().take(1).collect(), directory.map(Path::to_owned));
    // A token of the bank's issuer means nothing to these nodes.
    crate::console::login_link(&reach.client_without_token()?).await
}

fn failure(error: LocalError) -> Failure {
    match error {
        LocalError::LayoutMismatch(_) | LocalError::SecurityMismatch { .. } | LocalError::Config(_) => {
            Failure::usage(error.to_string())
        }
        LocalError::Io { .. } | LocalError::Certificates(_) => Failure::unreachable(error.to_string()),
        LocalError::Client(error) => crate::connect::failure(error),
    }
}

/// Works until it is told to stop. It listens from the beginning: in the background of a script, an interrupt that nobody listens for is lost.
pub(crate) async fn until_stopped(work: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
    let listen = |kind| signal(kind).map_err(|error| Failure::unreachable(format!("signals: {error}")));
    let (mut terminated, mut interrupted) =
        (listen(SignalKind::terminate())?, listen(SignalKind::interrupt())?);
    tokio::select! {
        _signal = terminated.recv() => Ok(()),
        _signal = interrupted.recv() => Ok(()),
        result = work => result,
    }
}

/// Starts nodes again that have ended, for ever.
pub(crate) async fn supervise(cluster: &mut LocalCluster) -> Result<(), Failure> {
    let mut down_since: Vec<Option<Instant>> = vec![None; cluster.size()];
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        for (index, down_since) in down_since.iter_mut().enumerate() {
            if let Some(status) = cluster.exit_status(index) {
                let (_, _, file, _) = cluster.node(index);
                print_stdout(&format!("{} ended ({status}); it is started again\n", file.display()))?;
                *down_since = Some(Instant::now());
            } else if down_since.is_some_and(|since| since.elapsed() >= RESTART_DELAY) {
                cluster.start_node(index).map_err(failure)?;
                *down_since = None;
                let (_, process, file, _) = cluster.node(index);
                print_stdout(&format!("{} is process {}\n", file.display(), process.unwrap_or_default()))?;
            }
        }
    }
}
