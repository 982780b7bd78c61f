//! `fen start`: runs one cluster node until it is stopped.

use crate::connect::{self, listen_for};
use crate::exit::{Exit, Failure, print_stdout};
use crate::log::{self, LogLevel};
use clap::{Args, ValueEnum as _};
use fen_cluster::error::FatalError;
use fen_cluster::{Config, Node, NodeError, TimingConfig};
use std::path::{Path, PathBuf};
use tokio::signal::unix::SignalKind;

/// Run one node of a cluster.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen start --config /etc/fen/node-1.toml

The configuration file:
  cluster = \"5f0c...\"                # the cluster's id: 32 hexadecimal digits, the same on all nodes
  node = 1                           # the node's id: never changes, and is never used again after its data is lost
  data = \"/var/lib/fen\"
  peer_address = \"10.0.0.1:7101\"     # where it listens for other nodes
  client_address = \"10.0.0.1:7001\"   # where it listens for clients (gRPC and REST)
  watch_address = \"127.0.0.1:7201\"   # optional: /metrics, /healthz and /readyz without certificates; loopback only
  [security]
  authority = \"authority.pem\"        # paths are relative to this file; changed files are reloaded
  certificate = \"node-1.pem\"
  key = \"node-1.key\"
  revoked = \"revoked.pem\"            # optional: revoked certificates
  [limits]                           # optional
  cache_mb = 64
  replay_mb = 256
  kept_entries = 128
  [advertise]                        # optional: the addresses by which others reach the node, if different
  peer = \"node-1.bank.example:7101\"
  client = \"node-1.bank.example:7001\"
  [clients]                          # optional: limits per client address
  connections_max = 1024
  unfinished_mb = 64                 # size of incomplete requests
  request_seconds = 30               # time for a request to arrive completely
  hosts = [\"fen.bank.example\"]      # further host names for browsers
  [audit]                            # optional
  kept_gb = 4                        # how much of the audit trail is kept
  [tempo]                            # optional
  heartbeat_ms = 25
  election_ms_min = 60
  election_ms_max = 130

SIGTERM and SIGINT shut the node down cleanly: it first transfers its leaderships. SIGHUP reloads certificates and the limits in [clients]. After a crash it recovers automatically.")]
pub(crate) struct Arguments {
    /// The node's configuration file.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// The log level; logs go to standard error [default: `FEN_LOG`, or info].
    #[arg(long, value_name = "LEVEL", value_enum)]
    log: Option<LogLevel>,
    /// Log one JSON object per line.
    #[arg(long)]
    log_json: bool,
    /// Send traces to an OpenTelemetry collector on this machine (gRPC), such as `http://127.0.0.1:4317` [default: `FEN_TRACES`, or
    /// none].
    #[arg(long, value_name = "URL")]
    traces: Option<String>,
    /// The node's failure domain, instead of `zone` in the configuration.
    #[arg(long, value_name = "NAME")]
    zone: Option<String>,
    /// Stop when standard input is closed: for a parent process that may exit without stopping its nodes.
    #[arg(long, hide = true)]
    until_stdin_closes: bool,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments) -> Result<Exit, Failure> {
    let from_environment = std::env::var("FEN_LOG").ok().map(|level| LogLevel::from_str(&level, true));
    let level = arguments.log.map(Ok).or(from_environment).transpose();
    let level = level.map_err(|_| Failure::usage("FEN_LOG must be error, warn, info, debug or trace"))?;
    let config = read_config(arguments).map_err(Failure::usage)?;
    if std::env::var_os("FEN_CREATE_ARCHIVE").is_some_and(|value| value == "1") {
        let (archive, backup) = (config.archive.as_ref(), config.backup.as_ref());
        let directories = archive
            .map(|archive| &archive.directory)
            .into_iter()
            .chain(backup.map(|backup| &backup.directory));
        directories.map(PathBuf::as_path).try_for_each(create_shared_directory)?;
    }
    #[cfg(feature = "profiling")]
    fen_cluster::diagnostics::set_profiler(|duration| Ok(crate::profiler::capture_cpu_profile(duration)?));
    let from_environment = std::env::var("FEN_TRACES").ok().filter(|address| !address.is_empty());
    let traces = arguments.traces.clone().or(from_environment);
    connect::block_on(async {
        let _flush_guard = log::init(
            level.unwrap_or(LogLevel::Info),
            arguments.log_json,
            traces.as_deref(),
            config.node_id,
        )?;
        serve(config, arguments).await
    })
}

/// Creates the directory of the log archive or the backups. By default a node does not, because a missing one means that
/// the shared file system is not mounted. A container starts only after its volumes are mounted.
fn create_shared_directory(directory: &Path) -> Result<(), Failure> {
    use std::os::unix::fs::DirBuilderExt as _;
    if fen_objects::is_url(directory) {
        return Ok(());
    }
    match std::fs::DirBuilder::new().mode(0o700).create(directory) {
        Err(error) if error.kind() != std::io::ErrorKind::AlreadyExists => {
            Err(Failure::unreachable(format!("cannot create {}: {error}", directory.display())))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// An invalid configuration file, or an invalid option that overrides it.
#[derive(Debug, thiserror::Error)]
enum StartConfigError {
    #[error(transparent)]
    File(#[from] NodeError),
    /// The cause begins with the key, which is also the name of the option.
    #[error("--{0}")]
    InvalidZoneOption(#[source] fen_cluster::ConfigError),
}

/// Reads the configuration, and applies the command line to it.
fn read_config(arguments: &Arguments) -> Result<Config, StartConfigError> {
    let config = with_test_raft_timeouts(Config::read(&arguments.config)?);
    let Some(zone) = &arguments.zone else { return Ok(config) };
    config.with_zone(zone).map_err(StartConfigError::InvalidZoneOption)
}

/// In a debug build, `FEN_TEST_SLOW_ELECTIONS` replaces the default Raft timing. With the default, a stall of
/// 200 ms causes an election, and nodes that share a saturated machine stall that long all the time.
fn with_test_raft_timeouts(mut config: Config) -> Config {
    let is_requested = cfg!(debug_assertions) && std::env::var_os("FEN_TEST_SLOW_ELECTIONS").is_some();
    if is_requested && config.raft_timing == TimingConfig::default() {
        config.raft_timing =
            TimingConfig { heartbeat_ms: 100, election_ms_min: 1_000, election_ms_max: 1_500 };
    }
    config
}

/// Warns if the data directory is world-accessible. The first release created it that way, and changing its
/// permissions is left to the owner.
fn warn_if_world_accessible(data: &Path) {
    use std::os::unix::fs::PermissionsExt as _;
    let is_world_accessible =
        std::fs::metadata(data).is_ok_and(|metadata| metadata.permissions().mode() & 0o007 != 0);
    if is_world_accessible {
        tracing::warn!(folder = %data.display(), "the node's data directory is accessible to all users: run chmod o= FOLDER");
    }
}

async fn serve(config: Config, arguments: &Arguments) -> Result<Exit, Failure> {
    // Install this handler first: an unhandled SIGHUP would terminate a node that is still loading its
    // ledger.
    let mut hangups = listen_for(SignalKind::hangup())?;
    warn_if_world_accessible(&config.data_dir);
    let node_label = format!("node {} of cluster {}", config.node_id, config.cluster_id);
    let addresses = format!("peers {}, clients {}", config.peer_address, config.client_address);
    let node = Node::start(config).await.map_err(|error| {
        let failure = Failure::unreachable(error.to_string());
        if matches!(error, NodeError::StaleDisk(_) | NodeError::CorruptLog(_)) {
            // The error message already includes the remedy.
            failure
        } else if matches!(error, NodeError::Config { .. }) {
            Failure::usage(error)
        } else {
            failure.with_help("is another node using this directory or these addresses?")
        }
    })?;
    node.set_config_file(arguments.config.clone());
    // A node that has restarted itself may have lost its reader.
    let _unread = print_stdout(&format!("{node_label} is up: {addresses}\n"));
    tracing::info!(release = env!("CARGO_PKG_VERSION"), "started {node_label}: {addresses}");
    let (mut terminated, mut interrupted) =
        (listen_for(SignalKind::terminate())?, listen_for(SignalKind::interrupt())?);
    let parent = async {
        if arguments.until_stdin_closes {
            wait_for_stdin_close().await;
        } else {
            std::future::pending::<()>().await;
        }
    };
    let reloading = async {
        while hangups.recv().await.is_some() {
            reload_config(&node, arguments);
        }
    };
    let should_restart = tokio::select! {
        () = reloading => false,
        _signal = terminated.recv() => false,
        _signal = interrupted.recv() => false,
        () = parent => false,
        () = node.wait_for_restart_request() => true,
        reason = node.wait_until_failed() => {
            let includes_remedy = !matches!(reason, FatalError::LogWriteFailed(_));
            let failure = Failure::unreachable(format!("the node is stopping: {reason}"));
            return Err(if includes_remedy {
                failure
            } else {
                failure.with_help("check the disk, then restart the node; it recovers all durable data")
            });
        }
    };
    tracing::info!("{node_label} is shutting down");
    log::silence_raft_logs_for_shutdown();
    node.transfer_leaderships().await;
    node.stop().await;
    tracing::info!("{node_label} has stopped");
    if should_restart {
        return Err(exec_installed_binary());
    }
    Ok(Exit::Success)
}

/// Reloads the configuration. An invalid configuration changes nothing.
fn reload_config(node: &Node, arguments: &Arguments) {
    match read_config(arguments) {
        Ok(config) => {
            let needs_restart = node.reload_config(config);
            tracing::info!("configuration reloaded: certificates and client limits are applied");
            if !needs_restart.is_empty() {
                tracing::warn!("these changes take effect after a restart: {}", needs_restart.join("; "));
            }
        }
        Err(error) => {
            tracing::error!(fault = %error, "invalid configuration; keeping the previous one");
        }
    }
}

/// Re-executes the currently installed binary in this process with the same arguments. Returns only on
/// failure.
fn exec_installed_binary() -> Failure {
    use std::os::unix::process::CommandExt as _;
    let restart_failure =
        |error: std::io::Error| Failure::unreachable(format!("cannot restart the node: {error}"));
    let program = match std::env::current_exe() {
        Ok(program) => program,
        Err(error) => return restart_failure(error),
    };
    // Linux appends this suffix to the path of an executable whose file was replaced.
    let name = program.to_string_lossy();
    let installed = name.strip_suffix(" (deleted)").unwrap_or(&name);
    let mut arguments = std::env::args_os();
    let mut command = std::process::Command::new(installed);
    if let Some(name) = arguments.next() {
        command.arg0(name);
    }
    restart_failure(command.args(arguments).exec())
}

async fn wait_for_stdin_close() {
    // Use a dedicated thread, so that nothing else blocks on a read that may never return.
    let (sender, closed) = tokio::sync::oneshot::channel::<()>();
    std::thread::spawn(move || {
        let _read = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        drop(sender);
    });
    let _closed = closed.await;
}
