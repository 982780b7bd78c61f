//! A complete cluster on one machine: a directory of certificates and configurations, and one process per
//! node.
//!
//! **Invariants.** A node process exits when its parent does, because its standard input closes. A directory
//! is initialised once and reused unchanged on later runs.
//!
//! Used by `fen dev`, the load generator and tests. A production cluster runs one node per machine.

mod spread;

pub use spread::{SHARED_CPU_TIMING, write_raft_timing_config};

use crate::certificates::{self, CaDirectory, CertificateError, LOCAL_ADMINISTRATOR, write_owner_only_file};
use crate::config::{
    AdvertiseConfig, AuditConfig, BalancerConfig, ClientLimits, Config, NodeResourceLimits, SecurityConfig,
    TimingConfig,
};
use crate::error::NodeError;
use fen_api::{Client, ClientError, ClientOptions, ClientSecurity, wire};
use fen_net::{CERTIFICATE_VALIDITY_DAYS, SHARED_NODE_DNS_NAME};
use parking_lot::Mutex;
use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use thiserror::Error;

/// The offset of the peer ports from the client ports.
const PEER_PORT_OFFSET: u16 = 100;
/// The range searched for free base ports. Checks that do not [reserve](RESERVED_PORTS) their ports must stay above it: the object storage
/// drill uses ports from 21,300, and `compat/` and the end-to-end checks from 21,600. Linux allocates ephemeral ports from 32,768.
const FREE_PORT_SEARCH_RANGE: Range<u16> = 10_000..21_000;
/// The maximum number of base ports to try.
const BASE_PORT_ATTEMPTS_MAX: usize = 1_000;

/// The ports that [`LocalClusterLayout::reserve_base_port`] allocated, reserved against its other callers on
/// this machine until this process exits. Nodes listen on TCP, so a UDP socket on the same port does not
/// conflict with them.
static RESERVED_PORTS: Mutex<Vec<UdpSocket>> = Mutex::new(Vec::new());

/// The environment variable that sets the number of worker threads in a node's runtime. The default is the
/// number of CPUs.
const WORKER_THREADS_VARIABLE: &str = "TOKIO_WORKER_THREADS";

#[derive(Debug, Error)]
#[error("port {base_port} plus offset {offset} is out of range")]
struct PortOutOfRange {
    base_port: u16,
    offset: u16,
}

/// An error in setting up, starting or bootstrapping a local cluster.
#[derive(Debug, Error)]
pub enum LocalError {
    /// The directory was set up for a different layout.
    #[error(
        "{0} was set up for a different number of nodes; specify the same number as before, or another \
         directory"
    )]
    LayoutMismatch(String),
    /// The directory was set up with certificates but plaintext was requested, or vice versa.
    #[error("{directory} was set up {advice}, or specify another directory")]
    SecurityMismatch {
        /// The directory.
        directory: String,
        /// The existing setup and the remedy.
        advice: &'static str,
    },
    /// The directory cannot be written, or a process cannot be started.
    #[error("{path}: {reason}")]
    Io {
        /// The directory or the program.
        path: String,
        /// The cause.
        reason: String,
    },
    /// A configuration is invalid.
    #[error(transparent)]
    Config(#[from] NodeError),
    /// Certificates cannot be issued.
    #[error(transparent)]
    Certificates(#[from] CertificateError),
    /// The nodes are not responding.
    #[error(transparent)]
    Client(#[from] ClientError),
}

/// The layout of a local cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LocalClusterLayout {
    /// The number of nodes.
    pub node_count: u16,
    /// The first client port. Peer ports start 100 higher.
    pub first_client_port: u16,
    /// Whether to run without certificates, which loopback does not need.
    pub is_plaintext: bool,
    /// The IP addresses of the nodes.
    pub ip_assignment: NodeIpAssignment,
}

/// The IP addresses of the nodes in a layout.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NodeIpAssignment {
    /// All nodes use 127.0.0.1.
    Loopback,
    /// Each node has its own network namespace and address, counting up from this one.
    SequentialFrom(Ipv4Addr),
}

impl LocalClusterLayout {
    /// Returns a plaintext layout on loopback ports that are reserved for this process.
    ///
    /// # Errors
    /// Returns an error if no range of ports is free.
    pub fn on_free_ports(node_count: u16) -> Result<Self, LocalError> {
        let first_client_port = Self::reserve_base_port(node_count).map_err(io_error("loopback ports"))?;
        Ok(Self {
            node_count,
            first_client_port,
            is_plaintext: true,
            ip_assignment: NodeIpAssignment::Loopback,
        })
    }

    /// Returns a base port for which every port of the layout was just free, and reserves those ports against
    /// other callers. They are below the ephemeral range, so no outgoing connection takes a node's port while
    /// the node is down.
    ///
    /// # Errors
    /// Returns an error if no free ports are found.
    pub fn reserve_base_port(nodes: u16) -> io::Result<u16> {
        for _attempt in 0..BASE_PORT_ATTEMPTS_MAX {
            let [.., high, low] = *uuid::Uuid::now_v7().as_bytes();
            let random = u16::from_be_bytes([high, low]);
            let first = FREE_PORT_SEARCH_RANGE.start
                + random % (FREE_PORT_SEARCH_RANGE.end - FREE_PORT_SEARCH_RANGE.start);
            let ports = (0..nodes).flat_map(|node| [first + node, first + PEER_PORT_OFFSET + node]);
            let claimed: io::Result<Vec<UdpSocket>> = ports
                .map(|port| {
                    let claim = UdpSocket::bind((Ipv4Addr::LOCALHOST, port))?;
                    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map(|_is_free| claim)
                })
                .collect();
            if let Ok(claimed) = claimed {
                RESERVED_PORTS.lock().extend(claimed);
                return Ok(first);
            }
        }
        Err(io::ErrorKind::AddrNotAvailable.into())
    }

    /// Returns the nodes' configuration files in a directory, creating them on the first run. Certificates
    /// that expire soon are renewed.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be written or was set up for a different number of nodes.
    pub fn ensure_config_files(&self, directory: &Path) -> Result<Vec<PathBuf>, LocalError> {
        let files: Vec<PathBuf> =
            (1..=self.node_count).map(|node| directory.join(format!("node-{node}.toml"))).collect();
        if files.iter().all(|file| file.exists()) {
            let configs = files.iter().map(|file| Config::read(file)).collect::<Result<Vec<_>, _>>()?;
            if configs.iter().any(|existing| existing.security.plaintext != self.is_plaintext) {
                let advice = if self.is_plaintext {
                    "with certificates: leave --plaintext out"
                } else {
                    "without certificates: add --plaintext"
                };
                return Err(LocalError::SecurityMismatch {
                    directory: directory.display().to_string(),
                    advice,
                });
            }
            certificates::renew_expiring_certificates(directory, &configs)?;
            return Ok(files);
        }
        if files.iter().any(|file| file.exists()) {
            return Err(LocalError::LayoutMismatch(directory.display().to_string()));
        }
        std::fs::create_dir_all(directory).map_err(io_error(directory))?;
        let cluster = uuid::Uuid::now_v7().simple().to_string();
        let ca = if self.is_plaintext { None } else { Some(CaDirectory::open_or_create(directory)?) };
        if let Some(ca) = &ca {
            ca.issue_client_certificate(LOCAL_ADMINISTRATOR, directory, CERTIFICATE_VALIDITY_DAYS)?;
        }
        for (index, file) in (0..self.node_count).zip(&files) {
            write_config(file, &self.build_node_config(index, &cluster).map_err(io_error(directory))?)?;
            if let Some(ca) = &ca {
                ca.issue_node_certificate(&Config::read(file)?, CERTIFICATE_VALIDITY_DAYS)?;
            }
        }
        Ok(files)
    }

    fn build_node_config(self, index: u16, cluster: &str) -> Result<Config, PortOutOfRange> {
        let node_id = u64::from(index) + 1;
        let security = if self.is_plaintext {
            SecurityConfig { plaintext: true, ..SecurityConfig::default() }
        } else {
            node_security_config(node_id)
        };
        Ok(Config {
            cluster_id: cluster.to_owned(),
            node_id,
            data_dir: format!("node-{node_id}").into(),
            peer_address: self.node_socket_address(index, PEER_PORT_OFFSET)?,
            client_address: self.node_socket_address(index, 0)?,
            monitoring_address: None,
            security,
            limits: NodeResourceLimits::default(),
            raft_timing: TimingConfig::default(),
            advertise: AdvertiseConfig::default(),
            client_limits: ClientLimits::default(),
            archive: None,
            audit: AuditConfig::default(),
            ids_unique_per_shard: false,
            zone: None,
            backup: None,
            balancer: BalancerConfig::default(),
        })
    }

    /// Returns the IP address of the node at a zero-based index.
    fn node_ip_address(self, index: u16) -> IpAddr {
        IpAddr::V4(match self.ip_assignment {
            NodeIpAssignment::Loopback => Ipv4Addr::LOCALHOST,
            NodeIpAssignment::SequentialFrom(first) => {
                Ipv4Addr::from_bits(first.to_bits() + u32::from(index))
            }
        })
    }

    fn node_socket_address(self, index: u16, port_offset: u16) -> Result<SocketAddr, PortOutOfRange> {
        let offset = port_offset + index;
        let port = self
            .first_client_port
            .checked_add(offset)
            .ok_or(PortOutOfRange { base_port: self.first_client_port, offset })?;
        Ok(SocketAddr::from((self.node_ip_address(index), port)))
    }
}

/// Configures the nodes of a layout to also serve the console to browsers without a certificate, each on an
/// extra loopback port starting at `port`. Nodes that already do so are unchanged.
///
/// # Errors
/// Returns an error if a configuration cannot be read or written.
pub fn enable_browser_consoles(files: &[PathBuf], port: u16) -> Result<(), LocalError> {
    for (port, file) in (port..).zip(files) {
        let mut config = read_config_table(file)?;
        let clients = config.entry("clients").or_insert_with(|| toml::Table::new().into());
        if let Some(clients) = clients.as_table_mut()
            && !clients.contains_key("console_address")
        {
            let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
            clients.insert("console_address".to_owned(), address.to_string().into());
            write_config(file, &config)?;
        }
    }
    Ok(())
}

/// Returns a node's certificate paths, which are next to its configuration file.
fn node_security_config(node: u64) -> SecurityConfig {
    SecurityConfig {
        plaintext: false,
        ca_certificate_path: Some("authority.pem".into()),
        certificate: Some(format!("node-{node}.pem").into()),
        private_key_path: Some(format!("node-{node}.key").into()),
        tokens: None,
        revocation_list_path: None,
        backup_key: None,
    }
}

/// One node and its process.
struct LocalNode {
    config_path: PathBuf,
    config: Config,
    child_process: Option<Child>,
}

/// The processes of a local cluster. Dropping it shuts them down gracefully.
pub struct LocalCluster {
    executable_path: PathBuf,
    /// Whether the nodes' log output is redirected away from the terminal.
    suppresses_log_output: bool,
    /// The command prefix that launches the program for each node.
    launch_command_prefixes: Vec<Vec<String>>,
    nodes: Vec<LocalNode>,
}

impl LocalCluster {
    /// Starts a process of `program`, which must be `fen`, for each configuration.
    ///
    /// # Errors
    /// Returns an error if a configuration is invalid or a process cannot be started.
    pub fn start(program: &Path, files: &[PathBuf]) -> Result<Self, LocalError> {
        Self::start_all_nodes(program, files, false, Vec::new())
    }

    /// Like [`LocalCluster::start`], but writes each node's log output to a file next to its configuration,
    /// such as `node-1.log`.
    ///
    /// # Errors
    /// Returns the same errors as [`LocalCluster::start`].
    pub fn start_with_log_files(program: &Path, files: &[PathBuf]) -> Result<Self, LocalError> {
        Self::start_all_nodes(program, files, true, Vec::new())
    }

    /// Like [`LocalCluster::start_with_log_files`], but starts each node through its own launcher, such as `nsenter`
    /// with its options. The launcher must exec the program, so that the child process is the node.
    ///
    /// # Errors
    /// Returns the same errors as [`LocalCluster::start`].
    pub fn start_with_launchers(
        launchers: Vec<Vec<String>>,
        program: &Path,
        files: &[PathBuf],
    ) -> Result<Self, LocalError> {
        Self::start_all_nodes(program, files, true, launchers)
    }

    fn start_all_nodes(
        program: &Path,
        files: &[PathBuf],
        suppresses_log_output: bool,
        launch_command_prefixes: Vec<Vec<String>>,
    ) -> Result<Self, LocalError> {
        let read = |file: &PathBuf| {
            Ok(LocalNode { config_path: file.clone(), config: Config::read(file)?, child_process: None })
        };
        let nodes = files.iter().map(read).collect::<Result<_, LocalError>>()?;
        let mut cluster = Self {
            executable_path: program.to_owned(),
            suppresses_log_output,
            launch_command_prefixes,
            nodes,
        };
        (0..files.len()).try_for_each(|index| cluster.start_node(index))?;
        Ok(cluster)
    }

    /// Returns the number of nodes.
    pub fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// Starts the node at a zero-based index, unless it is already running.
    ///
    /// # Errors
    /// Returns an error if the process cannot be started.
    pub fn start_node(&mut self, index: usize) -> Result<(), LocalError> {
        self.start_node_with_wrapper(index, &[])
    }

    /// Like [`LocalCluster::start_node`], but for this start only, runs the node through a wrapper command
    /// that execs it.
    ///
    /// # Errors
    /// Returns the same errors as [`LocalCluster::start_node`].
    pub fn start_node_with_wrapper(&mut self, index: usize, wrapper: &[&str]) -> Result<(), LocalError> {
        let threads = self.threads_per_node();
        let node = &mut self.nodes[index];
        if node.child_process.is_some() {
            return Ok(());
        }
        let launcher = self.launch_command_prefixes.get(index).into_iter().flatten().map(OsStr::new);
        let mut command_line =
            launcher.chain(wrapper.iter().map(OsStr::new)).chain([self.executable_path.as_os_str()]);
        let mut command = Command::new(command_line.next().unwrap_or_default());
        command.args(command_line);
        command.arg("start").arg("--config").arg(&node.config_path).arg("--until-stdin-closes");
        command.env(WORKER_THREADS_VARIABLE, threads.to_string());
        let cannot_start =
            |error: io::Error| io_error(&self.executable_path)(format!("cannot be started: {error}"));
        if self.suppresses_log_output {
            let log = File::options().create(true).append(true).open(node.config_path.with_extension("log"));
            command.stderr(log.map_err(cannot_start)?);
        }
        let started = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn();
        node.child_process = Some(started.map_err(cannot_start)?);
        Ok(())
    }

    /// Returns each node's share of the CPUs.
    fn threads_per_node(&self) -> usize {
        let cpus = std::thread::available_parallelism().map_or(1, usize::from);
        (cpus / self.nodes.len()).max(1)
    }

    /// Kills a node's process with SIGKILL, simulating a power failure.
    pub fn kill_node(&mut self, index: usize) {
        if let Some(mut child) = self.nodes[index].child_process.take() {
            // The process may have exited already; reap it in either case.
            let _result = child.kill();
            let _status = child.wait();
        }
    }

    /// Stops a node's process gracefully and waits for it to exit.
    pub fn stop_node(&mut self, index: usize) {
        if let Some(mut child) = self.nodes[index].child_process.take() {
            drop(child.stdin.take());
            // An error only means that the process has already exited.
            let _result = child.wait();
        }
    }

    /// Suspends a node's process (SIGSTOP) until it is [resumed](Self::resume_node).
    ///
    /// # Errors
    /// Returns an error if the process is not running.
    pub fn suspend_node(&mut self, index: usize) -> Result<(), LocalError> {
        self.signal_node(index, rustix::process::Signal::STOP)
    }

    /// Resumes a suspended process (SIGCONT).
    ///
    /// # Errors
    /// Returns an error if the process is not running.
    pub fn resume_node(&mut self, index: usize) -> Result<(), LocalError> {
        self.signal_node(index, rustix::process::Signal::CONT)
    }

    fn signal_node(&self, index: usize, signal: rustix::process::Signal) -> Result<(), LocalError> {
        let node = &self.nodes[index];
        let process = node.child_process.as_ref().map(rustix::process::Pid::from_child);
        let sent = process.ok_or(rustix::io::Errno::SRCH);
        let sent = sent.and_then(|process| rustix::process::kill_process(process, signal));
        sent.map_err(|error| {
            io_error(&node.config_path)(format!("cannot signal the node's process: {error}"))
        })
    }

    /// Simulates the permanent loss of a node and its disk: kills it and starts an empty replacement. Returns
    /// the replacement's new id and addresses, which the caller must register with the cluster.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be written or the process cannot be started.
    pub fn replace_node(&mut self, index: usize) -> Result<(u64, SocketAddr, SocketAddr), LocalError> {
        self.kill_node(index);
        let id = 1 + self.nodes.iter().map(|node| node.config.node_id).max().unwrap_or(0);
        let node = &mut self.nodes[index];
        let port = LocalClusterLayout::on_free_ports(1)?.first_client_port;
        let address_at = |port_offset| SocketAddr::new(node.config.client_address.ip(), port + port_offset);
        let is_plaintext = node.config.security.plaintext;
        let config = Config {
            node_id: id,
            data_dir: format!("node-{id}").into(),
            peer_address: address_at(PEER_PORT_OFFSET),
            client_address: address_at(0),
            security: if is_plaintext { node.config.security.clone() } else { node_security_config(id) },
            ..node.config.clone()
        };
        let config_path = node.config_path.with_file_name(format!("node-{id}.toml"));
        write_config(&config_path, &config)?;
        let config = Config::read(&config_path)?;
        if !is_plaintext {
            let data_directory = config_path.parent().unwrap_or(Path::new(""));
            CaDirectory::open(data_directory)?.issue_node_certificate(&config, CERTIFICATE_VALIDITY_DAYS)?;
        }
        let addresses = (id, config.peer_address, config.client_address);
        *node = LocalNode { config_path, config, child_process: None };
        self.start_node(index)?;
        Ok(addresses)
    }

    /// Returns the exit status if a node's process has exited on its own.
    pub fn exit_status(&mut self, index: usize) -> Option<ExitStatus> {
        let status = self.nodes[index].child_process.as_mut()?.try_wait().ok()??;
        self.nodes[index].child_process = None;
        Some(status)
    }

    /// Returns a node's id, its process id if it is running, its configuration file and its client address.
    pub fn node_details(&self, index: usize) -> (u64, Option<u32>, &Path, SocketAddr) {
        let LocalNode { config_path, config, child_process } = &self.nodes[index];
        (config.node_id, child_process.as_ref().map(Child::id), config_path, config.client_address)
    }

    /// Returns a node's data directory.
    pub fn data_directory(&self, index: usize) -> &Path {
        &self.nodes[index].config.data_dir
    }

    /// Returns the ids of the running processes.
    pub fn process_ids(&self) -> Vec<u32> {
        self.nodes.iter().filter_map(|node| node.child_process.as_ref().map(Child::id)).collect()
    }

    /// Returns the nodes' client addresses.
    pub fn endpoints(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.config.client_address.to_string()).collect()
    }

    /// Returns a client that uses the nodes' own certificates.
    ///
    /// # Errors
    /// Returns an error if the certificates cannot be read.
    pub fn client(&self) -> Result<Client, LocalError> {
        self.client_for_endpoints(&self.endpoints())
    }

    /// Returns a client that connects to a single node.
    ///
    /// # Errors
    /// Returns the same errors as [`LocalCluster::client`].
    pub fn client_for_node(&self, index: usize) -> Result<Client, LocalError> {
        self.client_for_endpoints(&[self.nodes[index].config.client_address.to_string()])
    }

    /// Returns a client for these addresses, with the administrator's certificate if the cluster has certificates.
    ///
    /// # Errors
    /// Returns the same errors as [`LocalCluster::client`].
    pub fn client_for_endpoints(&self, endpoints: &[String]) -> Result<Client, LocalError> {
        let first = self.first_node()?;
        let directory = first.config_path.parent().filter(|_| !first.config.security.plaintext);
        let security =
            directory.map(|directory| ClientSecurity::from_directory(directory, SHARED_NODE_DNS_NAME));
        let security = security.transpose().map_err(io_error(&first.config_path))?;
        let options = ClientOptions { security, ..ClientOptions::default() };
        Ok(Client::new(endpoints, options)?)
    }

    fn first_node(&self) -> Result<&LocalNode, LocalError> {
        self.nodes.first().ok_or_else(|| LocalError::LayoutMismatch("a layout of no nodes".to_owned()))
    }

    /// Bootstraps the cluster. Does nothing if it is already bootstrapped.
    ///
    /// # Errors
    /// Returns an error if no node responds.
    pub async fn bootstrap(&self, shards: u32) -> Result<(), LocalError> {
        let entry = |node: &LocalNode| node.config.node_entry().map_err(io_error(&node.config_path));
        self.bootstrap_nodes(self.nodes.iter().map(entry).collect::<Result<_, _>>()?, shards).await
    }

    /// Like [`Self::bootstrap`], for some of the nodes.
    ///
    /// # Errors
    /// Returns an error if none of them responds.
    pub async fn bootstrap_nodes(&self, nodes: Vec<wire::Node>, shards: u32) -> Result<(), LocalError> {
        let security = self.first_node()?.config.read_pem_credentials()?.map(|pem| pem.client_security());
        let administrator =
            if security.is_some() { format!("service/{LOCAL_ADMINISTRATOR}") } else { String::new() };
        let endpoints: Vec<String> = nodes.iter().map(|node| node.client_address.clone()).collect();
        let client = Client::new(&endpoints, ClientOptions { security, ..ClientOptions::default() })?;
        let request = wire::InitClusterRequest { nodes, shards, administrator, ..Default::default() };
        client.init_with(request).await?;
        Ok(())
    }
}

impl Drop for LocalCluster {
    /// Closes every node's standard input, which makes it shut down, and waits for it to exit.
    fn drop(&mut self) {
        for index in 0..self.nodes.len() {
            // A suspended process would not notice the closed input. The error for an exited one is ignored.
            let _resumed = self.resume_node(index);
        }
        let mut children: Vec<Child> =
            self.nodes.iter_mut().filter_map(|node| node.child_process.take()).collect();
        for child in &mut children {
            drop(child.stdin.take());
        }
        for mut child in children {
            // An error only means that the process has already exited.
            let _result = child.wait();
        }
    }
}

/// Returns a function that adds the path to an error.
fn io_error<E: std::fmt::Display>(path: impl AsRef<Path>) -> impl Fn(E) -> LocalError {
    move |error| LocalError::Io { path: path.as_ref().display().to_string(), reason: error.to_string() }
}

/// Reads a configuration as plain TOML, so that rewriting it keeps its relative paths.
fn read_config_table(file: &Path) -> Result<toml::Table, LocalError> {
    std::fs::read_to_string(file).map_err(io_error(file))?.parse().map_err(io_error(file))
}

fn write_config(file: &Path, config: &impl serde::Serialize) -> Result<(), LocalError> {
    write_owner_only_file(file, &toml::to_string(config).map_err(io_error(file))?).map_err(io_error(file))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_is_initialised_once() {
        let directory = tempfile::tempdir().unwrap();
        let layout = LocalClusterLayout {
            node_count: 3,
            first_client_port: 7001,
            is_plaintext: false,
            ip_assignment: NodeIpAssignment::Loopback,
        };
        let files = layout.ensure_config_files(directory.path()).unwrap();
        let first = std::fs::read_to_string(&files[2]).unwrap();
        assert_eq!(layout.ensure_config_files(directory.path()).unwrap(), files);
        assert_eq!(std::fs::read_to_string(&files[2]).unwrap(), first, "existing files are unchanged");
        let config = Config::read(&files[2]).unwrap();
        assert_eq!(
            (config.node_id, config.client_address.port(), config.peer_address.port()),
            (3, 7003, 7103)
        );
        let more = LocalClusterLayout { node_count: 5, ..layout };
        assert!(matches!(more.ensure_config_files(directory.path()), Err(LocalError::LayoutMismatch(_))));
        let plain = LocalClusterLayout { is_plaintext: true, ..layout }
            .ensure_config_files(directory.path())
            .unwrap_err()
            .to_string();
        assert!(plain.contains("leave --plaintext out"), "{plain}");
    }
}
