//! A sandbox: each node in a network namespace of its own, all joined by a bridge, where the way from any node to any
//! other can be cut; and one node on a small disk, which can be filled.
//!
//! The whole run is in namespaces of its own (see [`enter`]): nothing of it is seen outside, and all of it is gone with
//! the run, however it ends. The tools are those of `util-linux` and `iproute2`.
//!
//! **Invariants.** A way is cut in one direction: packets from one node to another vanish, without a word to either. The
//! client reaches every node all the time. What is cut or filled is put right by the call that says so.
//!
//! Limits: the small disk is in memory, since a file system on a device of its own asks for more rights than a user has.

use crate::error::{LoadError, LoadResult};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// Set for the run that is inside.
const SANDBOX_ENV: &str = "FEN_CHAOS_INSIDE";
/// The client's end of the bridge; the nodes count from [`FIRST`].
const CLIENT_ADDRESS: &str = "10.77.0.254/24";
/// The first node's address.
pub const FIRST_NODE_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 1);
/// Where the small disk is, as the run sees it: a folder that every machine has, and that no one here uses.
const SMALL_DISK: &str = "/dev/shm";
/// Holds a log, some checkpoints and the journal of hours, 0.3 GB for a million transfers. It takes memory as it fills.
const SMALL_SIZE: &str = "size=12g";
/// While it is being made full, somebody may write: then once more.
const FILL_ATTEMPTS_MAX: usize = 100;
/// A namespace is there at once, or not at all.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How often it is looked for.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// New namespaces for users, networks, mounts and processes; all processes end with the first.
const UNSHARE_ARGS: [&str; 8] =
    ["--user", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];

/// Runs this program again, in namespaces of its own, where the machine permits it; returns in that second run, and
/// where there is no such run, then with the reason.
///
/// # Errors
/// The namespaces are not permitted, or a tool is missing.
pub fn enter() -> Result<(), String> {
    use std::os::unix::process::CommandExt as _;
    if std::env::var_os(SANDBOX_ENV).is_some() {
        return Ok(());
    }
    let mut probe = Command::new("unshare");
    run_tool(probe.args(UNSHARE_ARGS).args(["ip", "link", "add", "fen0", "type", "bridge"]))
        .map_err(|fault| fault.to_string())?;
    let executable = std::env::current_exe().map_err(|error| error.to_string())?;
    let exec_error = Command::new("unshare")
        .args(UNSHARE_ARGS)
        .arg(executable)
        .args(std::env::args_os().skip(1))
        .env(SANDBOX_ENV, "1")
        .exec();
    Err(exec_error.to_string())
}

/// Calls a tool; what it says is the fault where it fails.
fn run_tool(command: &mut Command) -> LoadResult<()> {
    let name = command.get_program().display().to_string();
    let output = command.stdin(Stdio::null()).output();
    let output = output.map_err(|error| LoadError::Process(format!("{name}: {error}")))?;
    if output.status.success() {
        return Ok(());
    }
    Err(LoadError::Process(format!("{name}: {}", String::from_utf8_lossy(&output.stderr).trim())))
}

fn ip(args: &[&str]) -> LoadResult<()> {
    run_tool(Command::new("ip").args(args))
}

/// Keeps a node's network namespace while the node does not run.
struct NodeNetwork(Child);

impl NodeNetwork {
    fn new() -> LoadResult<Self> {
        let holder = Command::new("unshare").args(["--net", "sleep", "infinity"]).stdin(Stdio::null()).spawn();
        let holder = Self(holder.map_err(|error| LoadError::Process(format!("unshare: {error}")))?);
        let (own_namespace, deadline) = (std::fs::read_link("/proc/self/ns/net").ok(), Instant::now() + TIMEOUT);
        while std::fs::read_link(holder.path()).ok() == own_namespace {
            if Instant::now() > deadline {
                return Err(LoadError::Process("unshare: no network of its own".to_owned()));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(holder)
    }

    fn path(&self) -> String {
        format!("/proc/{}/ns/net", self.0.id())
    }

    /// The words that run a program in it.
    fn command_prefix(&self) -> Vec<String> {
        vec!["nsenter".to_owned(), format!("--net={}", self.path()), "--".to_owned()]
    }

    fn run(&self, command_prefix: &[&str]) -> LoadResult<()> {
        let prefix = self.command_prefix();
        run_tool(Command::new(&prefix[0]).args(&prefix[1..]).args(command_prefix))
    }
}

impl Drop for NodeNetwork {
    fn drop(&mut self) {
        // It sleeps for ever; either way it is waited for.
        let _killed = self.0.kill();
        let _status = self.0.wait();
    }
}

/// Networks for some nodes, and a small disk for the first.
pub struct Sandbox {
    networks: Vec<NodeNetwork>,
}

/// The address of the node at a place, counted from nought.
fn node_address(index: usize) -> Ipv4Addr {
    Ipv4Addr::from_bits(FIRST_NODE_ADDRESS.to_bits() + u32::try_from(index).unwrap_or(0))
}

impl Sandbox {
    /// Joins `nodes` networks by a bridge, and makes `small` lead to a small disk.
    ///
    /// # Errors
    /// A tool fails: this is not run inside (see [`enter`]), or the machine permits less than it did a moment ago.
    pub fn new(nodes: u16, small_disk_link: &Path) -> LoadResult<Self> {
        ip(&["link", "set", "lo", "up"])?;
        ip(&["link", "add", "fen0", "type", "bridge"])?;
        ip(&["addr", "add", CLIENT_ADDRESS, "dev", "fen0"])?;
        ip(&["link", "set", "fen0", "up"])?;
        let mut networks = Vec::new();
        for index in 0..usize::from(nodes) {
            let network = NodeNetwork::new()?;
            let (port, holder) = (format!("fen0-{index}"), network.0.id().to_string());
            ip(&["link", "add", &port, "type", "veth", "peer", "name", "eth0", "netns", &holder])?;
            ip(&["link", "set", &port, "master", "fen0", "up"])?;
            network.run(&["ip", "addr", "add", &format!("{}/24", node_address(index)), "dev", "eth0"])?;
            network.run(&["ip", "link", "set", "eth0", "up"])?;
            network.run(&["ip", "link", "set", "lo", "up"])?;
            networks.push(network);
        }
        run_tool(Command::new("mount").args(["-t", "tmpfs", "-o", SMALL_SIZE, "fen", SMALL_DISK]))?;
        std::os::unix::fs::symlink(SMALL_DISK, small_disk_link).map_err(|error| LoadError::DataDir {
            path: small_disk_link.to_owned(),
            message: format!("cannot be made: {error}"),
        })?;
        Ok(Self { networks })
    }

    /// What starts a program in each node's network.
    pub fn launchers(&self) -> Vec<Vec<String>> {
        self.networks.iter().map(NodeNetwork::command_prefix).collect()
    }

    /// From now on no packet of one node reaches the other.
    ///
    /// # Errors
    /// A tool fails.
    pub fn cut(&self, from: usize, to: usize) -> LoadResult<()> {
        self.networks[from].run(&["ip", "route", "add", "blackhole", &node_address(to).to_string()])
    }

    /// They do again.
    ///
    /// # Errors
    /// A tool fails.
    pub fn heal(&self, from: usize, to: usize) -> LoadResult<()> {
        self.networks[from].run(&["ip", "route", "del", "blackhole", &node_address(to).to_string()])
    }

    /// From now on the small disk is as large as what is on it.
    ///
    /// # Errors
    /// It cannot be made smaller.
    pub fn fill(&self) -> LoadResult<()> {
        let fill = || {
            let fault = |error: rustix::io::Errno| LoadError::DataDir {
                path: SMALL_DISK.into(),
                message: format!("its room cannot be told: {error}"),
            };
            let disk = rustix::fs::statfs(SMALL_DISK).map_err(fault)?;
            resize(&format!("nr_blocks={}", disk.f_blocks - disk.f_bfree))
        };
        (1..FILL_ATTEMPTS_MAX).find_map(|_| fill().ok()).map_or_else(fill, Ok)
    }

    /// There is room again.
    ///
    /// # Errors
    /// The disk cannot be made larger.
    pub fn restore_disk(&self) -> LoadResult<()> {
        resize(SMALL_SIZE)
    }
}

fn resize(size: &str) -> LoadResult<()> {
    run_tool(Command::new("mount").args(["-o", &format!("remount,{size}"), SMALL_DISK]))
}
