//! The chaos sandbox. Each node has its own network namespace on a common bridge, so that any link between
//! two nodes can be cut. One node has a small disk that can be filled.
//!
//! The entire run has its own namespaces (see [`reexec_in_namespaces`]): nothing is visible outside, and everything is
//! removed when the run ends, however it ends. It uses tools from `util-linux` and `iproute2`.
//!
//! **Invariants.** A cut is one-directional: packets from one node to another are dropped silently. The
//! client can always reach every node. Each cut or fill is undone by its matching call.
//!
//! Limits: the small disk is in memory, because a file system on its own device needs privileges that an
//! ordinary user lacks.

use crate::error::{LoadError, LoadResult};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// The environment variable that is set inside the sandbox.
const INSIDE_SANDBOX_ENV_VAR: &str = "FEN_CHAOS_INSIDE";
/// The client's address on the bridge. Node addresses start at [`FIRST_NODE_ADDRESS`].
const CLIENT_ADDRESS: &str = "10.77.0.254/24";
/// The first node's address.
pub const FIRST_NODE_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 1);
/// The mount point of the small disk inside the sandbox: a directory that exists on every machine and that
/// the run does not otherwise use.
const SMALL_DISK_MOUNT_POINT: &str = "/dev/shm";
/// The mount option that sizes the first node's in-memory disk. Large enough for a log, several checkpoints
/// and hours of journal, at 0.3 GB per million transfers. Memory is consumed only as it fills.
const SMALL_DISK_SIZE_OPTION: &str = "size=12g";
/// Maximum attempts to fill the disk. A concurrent write can make an attempt fail.
const DISK_FILL_ATTEMPTS_MAX: usize = 100;
/// Time limit for creating a namespace, which succeeds almost immediately or not at all.
const NAMESPACE_TIMEOUT: Duration = Duration::from_secs(5);
/// The interval at which to poll for the namespace.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Arguments that create new user, network, mount and PID namespaces. All processes end with the first one.
const UNSHARE_ARGS: [&str; 8] =
    ["--user", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];

/// The reason why the program cannot run in its own namespaces.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// Namespaces are not permitted, or a tool is missing.
    #[error(transparent)]
    NamespacesUnavailable(LoadError),
    /// The program cannot be located or re-executed.
    #[error(transparent)]
    Exec(std::io::Error),
}

/// Re-executes this program in its own namespaces, if the machine permits it. Returns `Ok` in the re-executed
/// process, or the reason if it cannot be re-executed.
///
/// # Errors
/// Returns an error if namespaces are not permitted or a tool is missing.
pub fn reexec_in_namespaces() -> Result<(), SandboxError> {
    use std::os::unix::process::CommandExt as _;
    if std::env::var_os(INSIDE_SANDBOX_ENV_VAR).is_some() {
        return Ok(());
    }
    let mut probe = Command::new("unshare");
    run_external_program(probe.args(UNSHARE_ARGS).args(["ip", "link", "add", "fen0", "type", "bridge"]))
        .map_err(SandboxError::NamespacesUnavailable)?;
    let executable = std::env::current_exe().map_err(SandboxError::Exec)?;
    let exec_error = Command::new("unshare")
        .args(UNSHARE_ARGS)
        .arg(executable)
        .args(std::env::args_os().skip(1))
        .env(INSIDE_SANDBOX_ENV_VAR, "1")
        .exec();
    Err(SandboxError::Exec(exec_error))
}

/// Runs a tool. On failure, its standard error becomes the error message.
fn run_external_program(command: &mut Command) -> LoadResult<()> {
    let name = command.get_program().display().to_string();
    let output = command.stdin(Stdio::null()).output();
    let output = output.map_err(|error| LoadError::ChildProcess(format!("{name}: {error}")))?;
    if output.status.success() {
        return Ok(());
    }
    Err(LoadError::ChildProcess(format!("{name}: {}", String::from_utf8_lossy(&output.stderr).trim())))
}

/// Runs a command whose words are separated by spaces. No shell is involved.
fn run_command_line(line: &str) -> LoadResult<()> {
    let mut words = line.split(' ');
    run_external_program(Command::new(words.next().unwrap_or_default()).args(words))
}

/// Keeps a node's network namespace alive while the node is not running.
struct NodeNetwork(Child);

impl NodeNetwork {
    fn new() -> LoadResult<Self> {
        let holder =
            Command::new("unshare").args(["--net", "sleep", "infinity"]).stdin(Stdio::null()).spawn();
        let holder = Self(holder.map_err(|error| LoadError::ChildProcess(format!("unshare: {error}")))?);
        let (own_namespace, deadline) =
            (std::fs::read_link("/proc/self/ns/net").ok(), Instant::now() + NAMESPACE_TIMEOUT);
        while std::fs::read_link(holder.namespace_path()).ok() == own_namespace {
            if Instant::now() > deadline {
                return Err(LoadError::ChildProcess(
                    "unshare: timed out creating a network namespace".to_owned(),
                ));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(holder)
    }

    fn namespace_path(&self) -> String {
        format!("/proc/{}/ns/net", self.0.id())
    }

    /// Returns the command prefix that runs a program in this namespace.
    fn command_prefix(&self) -> Vec<String> {
        vec!["nsenter".to_owned(), format!("--net={}", self.namespace_path()), "--".to_owned()]
    }

    /// Runs `ip` in this network namespace.
    fn run_ip(&self, arguments: &str) -> LoadResult<()> {
        run_command_line(&format!("{} ip {arguments}", self.command_prefix().join(" ")))
    }
}

impl Drop for NodeNetwork {
    fn drop(&mut self) {
        // The process sleeps forever. Reap it whether or not the kill succeeds.
        let _killed = self.0.kill();
        let _status = self.0.wait();
    }
}

/// The isolated environment of a chaos run: a network namespace for each node, and a small in-memory disk for
/// the first node, which can be made full.
pub struct Sandbox {
    networks: Vec<NodeNetwork>,
}

/// Returns the address of the node at a zero-based index.
fn node_address(index: usize) -> Ipv4Addr {
    Ipv4Addr::from_bits(FIRST_NODE_ADDRESS.to_bits() + u32::try_from(index).unwrap_or(0))
}

impl Sandbox {
    /// Creates `nodes` networks joined by a bridge, and makes `small_disk_link` a symbolic link to the small
    /// disk.
    ///
    /// # Errors
    /// Returns an error if a tool fails, because the process is not inside the sandbox (see [`reexec_in_namespaces`]) or the
    /// machine no longer permits the operation.
    pub fn new(nodes: u16, small_disk_link: &Path) -> LoadResult<Self> {
        run_command_line("ip link set lo up")?;
        run_command_line("ip link add fen0 type bridge")?;
        run_command_line(&format!("ip addr add {CLIENT_ADDRESS} dev fen0"))?;
        run_command_line("ip link set fen0 up")?;
        let mut networks = Vec::new();
        for index in 0..usize::from(nodes) {
            let network = NodeNetwork::new()?;
            let holder = network.0.id();
            run_command_line(&format!("ip link add fen0-{index} type veth peer name eth0 netns {holder}"))?;
            run_command_line(&format!("ip link set fen0-{index} master fen0 up"))?;
            network.run_ip(&format!("addr add {}/24 dev eth0", node_address(index)))?;
            network.run_ip("link set eth0 up")?;
            network.run_ip("link set lo up")?;
            networks.push(network);
        }
        run_command_line(&format!(
            "mount -t tmpfs -o {SMALL_DISK_SIZE_OPTION} fen {SMALL_DISK_MOUNT_POINT}"
        ))?;
        std::os::unix::fs::symlink(SMALL_DISK_MOUNT_POINT, small_disk_link).map_err(|error| {
            LoadError::DataDir {
                path: small_disk_link.to_owned(),
                message: format!("cannot be created: {error}"),
            }
        })?;
        Ok(Self { networks })
    }

    /// Returns the command prefix that starts a program in each node's network.
    pub fn command_prefixes(&self) -> Vec<Vec<String>> {
        self.networks.iter().map(NodeNetwork::command_prefix).collect()
    }

    /// Drops all packets from node `from` to node `to`.
    ///
    /// # Errors
    /// Returns an error if a tool fails.
    pub fn cut_link(&self, from: usize, to: usize) -> LoadResult<()> {
        self.networks[from].run_ip(&format!("route add blackhole {}", node_address(to)))
    }

    /// Restores delivery from node `from` to node `to`.
    ///
    /// # Errors
    /// Returns an error if a tool fails.
    pub fn restore_link(&self, from: usize, to: usize) -> LoadResult<()> {
        self.networks[from].run_ip(&format!("route del blackhole {}", node_address(to)))
    }

    /// Shrinks the small disk to its used size, so that it is full.
    ///
    /// # Errors
    /// Returns an error if the disk cannot be shrunk.
    pub fn make_small_disk_full(&self) -> LoadResult<()> {
        let fill = || {
            let fault = |error: rustix::io::Errno| LoadError::DataDir {
                path: SMALL_DISK_MOUNT_POINT.into(),
                message: format!("cannot determine its free space: {error}"),
            };
            let disk = rustix::fs::statfs(SMALL_DISK_MOUNT_POINT).map_err(fault)?;
            resize_small_disk(&format!("nr_blocks={}", disk.f_blocks - disk.f_bfree))
        };
        (1..DISK_FILL_ATTEMPTS_MAX).find_map(|_| fill().ok()).map_or_else(fill, Ok)
    }

    /// Restores the small disk to its original size.
    ///
    /// # Errors
    /// Returns an error if the disk cannot be enlarged.
    pub fn restore_disk(&self) -> LoadResult<()> {
        resize_small_disk(SMALL_DISK_SIZE_OPTION)
    }
}

fn resize_small_disk(size: &str) -> LoadResult<()> {
    run_command_line(&format!("mount -o remount,{size} {SMALL_DISK_MOUNT_POINT}"))
}
