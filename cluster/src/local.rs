//! A whole cluster on this machine: a folder with certificates and configurations, and a process for each node.
//!
//! **Invariants.** A node's process ends with the process that started it: its standard input closes. A folder is laid out
//! once; found again, it is used as it is.
//!
//! Used by `fen dev`, by the load generator and by tests; a cluster for customers is one node a machine.

use crate::certificates::{self, CaDirectory, CertificateError, write_private};
use crate::config::{AdvertiseConfig, AuditConfig, ClientLimits, Config, Limits, SecurityConfig, TimingConfig};
use crate::error::NodeError;
use fen_api::{Client, ClientError, ClientOptions, wire};
use fen_net::CERTIFICATE_DAYS;
use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Mutex, PoisonError};
use thiserror::Error;

/// Peers' ports are counted from so far above the clients'.
const PEER_PORT_OFFSET: u16 = 100;
/// Where free ports are looked for: Linux draws those of outgoing connections from 32,768 on.
const PORTS: Range<u16> = 10_000..32_000;
/// So many first ports are tried.
const ATTEMPTS_MAX: usize = 1_000;

/// What [`Layout::free_port`] gave out, held against all others who ask it on this machine until this process ends. Nodes
/// listen by TCP, so that a socket for datagrams on the same port is in nobody's way.
static RESERVED_PORTS: Mutex<Vec<UdpSocket>> = Mutex::new(Vec::new());

/// The variable that says to a node's runtime how many threads serve its tasks; else it is as many as there are processors.
const WORKER_THREADS_VARIABLE: &str = "TOKIO_WORKER_THREADS";

/// Why a cluster could not be laid out, started or founded.
#[derive(Debug, Error)]
pub enum LocalError {
    /// What is in the folder is for another layout.
    #[error("{0} holds another number of nodes; name the same number as before, or another folder")]
    LayoutMismatch(String),
    /// What is in the folder has certificates, and is to have none, or the other way round.
    #[error("{directory} was set up {advice}, or name another folder")]
    SecurityMismatch {
        /// Which.
        directory: String,
        /// How it is, and what to do.
        advice: &'static str,
    },
    /// The folder cannot be written, or a process not be started.
    #[error("{path}: {reason}")]
    Io {
        /// The folder or the program.
        path: String,
        /// Why.
        reason: String,
    },
    /// A configuration is wrong.
    #[error(transparent)]
    Config(#[from] NodeError),
    /// Certificates cannot be issued.
    #[error(transparent)]
    Certificates(#[from] CertificateError),
    /// The nodes do not answer.
    #[error(transparent)]
    Client(#[from] ClientError),
}

/// How a cluster is laid out.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Layout {
    /// How many nodes.
    pub nodes: u16,
    /// Clients' ports are counted from this one, peers' from a hundred above.
    pub port: u16,
    /// No certificates: loopback needs none.
    pub is_plaintext: bool,
    /// At which addresses the nodes are.
    pub hosts: Hosts,
}

/// At which addresses the nodes of a layout are.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Hosts {
    /// All at 127.0.0.1.
    Loopback,
    /// Each at one of its own, from this one upwards: they are in network namespaces.
    From(Ipv4Addr),
}

impl Layout {
    /// A first port such that every port of the layout was free a moment ago, and is given to nobody else who asks here. It
    /// lies below those that the system draws for outgoing connections, so that none of them takes a node's port while the
    /// node is down.
    ///
    /// # Errors
    /// Where the system gives out no port.
    pub fn free_port(nodes: u16) -> io::Result<u16> {
        for _attempt in 0..ATTEMPTS_MAX {
            let [.., high, low] = *uuid::Uuid::now_v7().as_bytes();
            let random = u16::from_be_bytes([high, low]);
            let first = PORTS.start + random % (PORTS.end - PORTS.start);
            let ports = (0..nodes).flat_map(|node| [first + node, first + PEER_PORT_OFFSET + node]);
            let claimed: io::Result<Vec<UdpSocket>> = ports
                .map(|port| {
                    let claim = UdpSocket::bind((Ipv4Addr::LOCALHOST, port))?;
                    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map(|_is_free| claim)
                })
                .collect();
            if let Ok(claimed) = claimed {
                RESERVED_PORTS.lock().unwrap_or_else(PoisonError::into_inner).extend(claimed);
                return Ok(first);
            }
        }
        Err(io::ErrorKind::AddrNotAvailable.into())
    }

    /// The nodes' configurations in a folder: made on the first run, found on later ones. Certificates that end soon are renewed.
    ///
    /// # Errors
    /// The folder cannot be written, or holds another number of nodes.
    pub fn files(&self, directory: &Path) -> Result<Vec<PathBuf>, LocalError> {
        let files: Vec<PathBuf> =
            (1..=self.nodes).map(|node| directory.join(format!("node-{node}.toml"))).collect();
        if files.iter().all(|file| file.exists()) {
            let configs = files.iter().map(|file| Config::read(file)).collect::<Result<Vec<_>, _>>()?;
            if configs.iter().any(|existing| existing.security.plaintext != self.is_plaintext) {
                let advice = if self.is_plaintext {
                    "with certificates: leave --plaintext out"
                } else {
                    "without certificates: add --plaintext"
                };
                return Err(LocalError::SecurityMismatch { directory: directory.display().to_string(), advice });
            }
            certificates::renew_all(directory, &configs)?;
            return Ok(files);
        }
        if files.iter().any(|file| file.exists()) {
            return Err(LocalError::LayoutMismatch(directory.display().to_string()));
        }
        let io_error = |reason| LocalError::Io { path: directory.display().to_string(), reason };
        std::fs::create_dir_all(directory).map_err(|error| io_error(error.to_string()))?;
        let cluster = uuid::Uuid::now_v7().simple().to_string();
        let ca = if self.is_plaintext { None } else { Some(CaDirectory::open_or_create(directory)?) };
        if let Some(ca) = &ca {
            ca.issue_client("client", directory, CERTIFICATE_DAYS)?;
        }
        for (index, file) in (0..self.nodes).zip(&files) {
            let config = self.config(index, &cluster).map_err(io_error)?;
            let text = toml::to_string(&config).map_err(|error| io_error(error.to_string()))?;
            write_private(file, &text).map_err(|error| io_error(error.to_string()))?;
            if let Some(ca) = &ca {
                ca.issue_node(&Config::read(file)?, CERTIFICATE_DAYS)?;
            }
        }
        Ok(files)
    }

    fn config(self, index: u16, cluster: &str) -> Result<Config, String> {
        let node = u64::from(index) + 1;
        let security = if self.is_plaintext {
            SecurityConfig { plaintext: true, ..SecurityConfig::default() }
        } else {
            security_of(node)
        };
        Ok(Config {
            cluster: cluster.to_owned(),
            node,
            data: format!("node-{node}").into(),
            peer_address: self.address(index, PEER_PORT_OFFSET)?,
            client_address: self.address(index, 0)?,
            watch_address: None,
            security,
            limits: Limits::default(),
            tempo: TimingConfig::default(),
            advertise: AdvertiseConfig::default(),
            clients: ClientLimits::default(),
            archive: None,
            audit: AuditConfig::default(),
        })
    }

    /// Where the node at a place, counted from nought, is.
    fn host(self, index: u16) -> IpAddr {
        IpAddr::V4(match self.hosts {
            Hosts::Loopback => Ipv4Addr::LOCALHOST,
            Hosts::From(first) => Ipv4Addr::from_bits(first.to_bits() + u32::from(index)),
        })
    }

    fn address(self, index: u16, port_offset: u16) -> Result<SocketAddr, String> {
        let offset = port_offset + index;
        let port =
            self.port.checked_add(offset).ok_or_else(|| format!("no port {offset} above {}", self.port))?;
        Ok(SocketAddr::from((self.host(index), port)))
    }
}

/// Has the nodes of a layout serve the console to browsers, which have no certificate, too: each at a further port of loopback,
/// counted from this one. Nodes that do already stay as they are.
///
/// # Errors
/// A configuration cannot be read or written.
pub fn open_consoles(files: &[PathBuf], port: u16) -> Result<(), LocalError> {
    for (port, file) in (port..).zip(files) {
        let io_error = |reason| LocalError::Io { path: file.display().to_string(), reason };
        let text = std::fs::read_to_string(file).map_err(|error| io_error(error.to_string()))?;
        let mut config: toml::Table =
            text.parse().map_err(|error: toml::de::Error| io_error(error.to_string()))?;
        let clients = config.entry("clients").or_insert_with(|| toml::Table::new().into());
        if let Some(clients) = clients.as_table_mut()
            && !clients.contains_key("console_address")
        {
            let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
            clients.insert("console_address".to_owned(), address.to_string().into());
            write_private(file, &config.to_string()).map_err(|error| io_error(error.to_string()))?;
        }
    }
    Ok(())
}

/// Where a node's certificates lie, beside its configuration.
fn security_of(node: u64) -> SecurityConfig {
    SecurityConfig {
        plaintext: false,
        authority: Some("authority.pem".into()),
        certificate: Some(format!("node-{node}.pem").into()),
        key: Some(format!("node-{node}.key").into()),
        tokens: None,
        revoked: None,
    }
}

/// One node and its process.
struct LocalNode {
    file: PathBuf,
    config: Config,
    child: Option<Child>,
}

/// The processes of a cluster. Dropped, it stops them in order.
pub struct LocalCluster {
    program: PathBuf,
    /// Whether the nodes' words to operators go nowhere.
    is_quiet: bool,
    /// What starts the program at a place: the words before it.
    launchers: Vec<Vec<String>>,
    nodes: Vec<LocalNode>,
}

impl LocalCluster {
    /// Starts a process of `program`, which must be `fen`, for each configuration.
    ///
    /// # Errors
    /// A configuration is wrong, or a process cannot be started.
    pub fn start(program: &Path, files: &[PathBuf]) -> Result<Self, LocalError> {
        Self::start_all(program, files, false, Vec::new())
    }

    /// As [`LocalCluster::start`]; what the nodes tell operators goes to a file beside each configuration, `node-1.log`.
    ///
    /// # Errors
    /// As [`LocalCluster::start`].
    pub fn start_quietly(program: &Path, files: &[PathBuf]) -> Result<Self, LocalError> {
        Self::start_all(program, files, true, Vec::new())
    }

    /// As [`LocalCluster::start_quietly`], each node by a launcher of its own, which ends in the program itself, so
    /// that the process is the node's: `nsenter` with its options, say.
    ///
    /// # Errors
    /// As [`LocalCluster::start`].
    pub fn start_with_launchers(
        launchers: Vec<Vec<String>>,
        program: &Path,
        files: &[PathBuf],
    ) -> Result<Self, LocalError> {
        Self::start_all(program, files, true, launchers)
    }

    fn start_all(
        program: &Path,
        files: &[PathBuf],
        is_quiet: bool,
        launchers: Vec<Vec<String>>,
    ) -> Result<Self, LocalError> {
        let read =
            |file: &PathBuf| Ok(LocalNode { file: file.clone(), config: Config::read(file)?, child: None });
        let nodes = files.iter().map(read).collect::<Result<_, LocalError>>()?;
        let mut cluster = Self { program: program.to_owned(), is_quiet, launchers, nodes };
        (0..files.len()).try_for_each(|index| cluster.start_node(index))?;
        Ok(cluster)
    }

    /// How many nodes there are.
    pub fn size(&self) -> usize {
        self.nodes.len()
    }

    /// Starts the process at a place, counted from nought; one that runs is left alone.
    ///
    /// # Errors
    /// It cannot be started.
    pub fn start_node(&mut self, index: usize) -> Result<(), LocalError> {
        self.start_node_under(index, &[])
    }

    /// As [`LocalCluster::start_node`], this once under another program, which is called with these words and ends in the
    /// node's.
    ///
    /// # Errors
    /// As [`LocalCluster::start_node`].
    pub fn start_node_under(&mut self, index: usize, wrapper: &[&str]) -> Result<(), LocalError> {
        let threads = self.threads_per_node();
        let node = &mut self.nodes[index];
        if node.child.is_some() {
            return Ok(());
        }
        let launcher = self.launchers.get(index).into_iter().flatten().map(OsStr::new);
        let mut command_line = launcher.chain(wrapper.iter().map(OsStr::new)).chain([self.program.as_os_str()]);
        let mut command = Command::new(command_line.next().unwrap_or_default());
        command.args(command_line);
        command.arg("start").arg("--config").arg(&node.file).arg("--until-stdin-closes");
        command.env(WORKER_THREADS_VARIABLE, threads.to_string());
        let io_error = |error: io::Error| LocalError::Io {
            path: self.program.display().to_string(),
            reason: format!("cannot be started: {error}"),
        };
        if self.is_quiet {
            let log = File::options().create(true).append(true).open(node.file.with_extension("log"));
            command.stderr(log.map_err(io_error)?);
        }
        let started = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn();
        node.child = Some(started.map_err(io_error)?);
        Ok(())
    }

    /// The processors are there for all nodes.
    fn threads_per_node(&self) -> usize {
        let cpus = std::thread::available_parallelism().map_or(1, usize::from);
        (cpus / self.nodes.len()).max(1)
    }

    /// Kills a node's process with SIGKILL, as a power cut would end it.
    pub fn kill(&mut self, index: usize) {
        if let Some(mut child) = self.nodes[index].child.take() {
            // It may have ended by itself; either way it is waited for.
            let _result = child.kill();
            let _status = child.wait();
        }
    }

    /// Stops a node's process in order, and waits for its end.
    pub fn stop_node(&mut self, index: usize) {
        if let Some(mut child) = self.nodes[index].child.take() {
            drop(child.stdin.take());
            // One that has already ended needs no waiting.
            let _result = child.wait();
        }
    }

    /// A node's process stands still (SIGSTOP), until it [goes on](Self::go_on).
    ///
    /// # Errors
    /// It does not run.
    pub fn suspend(&mut self, index: usize) -> Result<(), LocalError> {
        self.signal(index, rustix::process::Signal::STOP)
    }

    /// A process that stands still goes on (SIGCONT).
    ///
    /// # Errors
    /// It does not run.
    pub fn resume(&mut self, index: usize) -> Result<(), LocalError> {
        self.signal(index, rustix::process::Signal::CONT)
    }

    fn signal(&self, index: usize, signal: rustix::process::Signal) -> Result<(), LocalError> {
        let node = &self.nodes[index];
        let process = node.child.as_ref().map(rustix::process::Pid::from_child);
        let sent = process.ok_or(rustix::io::Errno::SRCH);
        let sent = sent.and_then(|process| rustix::process::kill_process(process, signal));
        let io_error = |error| LocalError::Io {
            path: node.file.display().to_string(),
            reason: format!("its process cannot be signalled: {error}"),
        };
        sent.map_err(io_error)
    }

    /// A node is gone for good, with its disk: it is killed, and an empty one is started in its place, under an id and
    /// addresses of its own, which are returned; the cluster has to be told.
    ///
    /// # Errors
    /// The folder cannot be written, or the process not be started.
    pub fn replace(&mut self, index: usize) -> Result<(u64, SocketAddr, SocketAddr), LocalError> {
        self.kill(index);
        let id = 1 + self.nodes.iter().map(|node| node.config.node).max().unwrap_or(0);
        let node = &mut self.nodes[index];
        let io_error = |reason: String| LocalError::Io { path: node.file.display().to_string(), reason };
        let port = Layout::free_port(1).map_err(|error| io_error(error.to_string()))?;
        let address_at = |port_offset| SocketAddr::new(node.config.client_address.ip(), port + port_offset);
        let is_plaintext = node.config.security.plaintext;
        let config = Config {
            node: id,
            data: format!("node-{id}").into(),
            peer_address: address_at(PEER_PORT_OFFSET),
            client_address: address_at(0),
            security: if is_plaintext { node.config.security.clone() } else { security_of(id) },
            ..node.config.clone()
        };
        let text = toml::to_string(&config).map_err(|error| io_error(error.to_string()))?;
        let file = node.file.with_file_name(format!("node-{id}.toml"));
        write_private(&file, &text).map_err(|error| io_error(error.to_string()))?;
        let config = Config::read(&file)?;
        if !is_plaintext {
            let data_directory = file.parent().unwrap_or(Path::new(""));
            CaDirectory::open(data_directory)?.issue_node(&config, CERTIFICATE_DAYS)?;
        }
        let addresses = (id, config.peer_address, config.client_address);
        *node = LocalNode { file, config, child: None };
        self.start_node(index)?;
        Ok(addresses)
    }

    /// Whether a node's process has ended by itself, and how.
    pub fn exit_status(&mut self, index: usize) -> Option<ExitStatus> {
        let status = self.nodes[index].child.as_mut()?.try_wait().ok()??;
        self.nodes[index].child = None;
        Some(status)
    }

    /// A node's id, its process if it runs, its configuration's file, and its address for clients.
    pub fn node(&self, index: usize) -> (u64, Option<u32>, &Path, SocketAddr) {
        let LocalNode { file, config, child } = &self.nodes[index];
        (config.node, child.as_ref().map(Child::id), file, config.client_address)
    }

    /// The folder with a node's data.
    pub fn data_directory(&self, index: usize) -> &Path {
        &self.nodes[index].config.data
    }

    /// The processes that run.
    pub fn processes(&self) -> Vec<u32> {
        self.nodes.iter().filter_map(|node| node.child.as_ref().map(Child::id)).collect()
    }

    /// Where clients reach the nodes.
    pub fn endpoints(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.config.client_address.to_string()).collect()
    }

    /// A client with the nodes' own certificates.
    ///
    /// # Errors
    /// The certificates cannot be read.
    pub fn client(&self) -> Result<Client, LocalError> {
        self.client_to(&self.endpoints())
    }

    /// The same of one node alone.
    ///
    /// # Errors
    /// As [`LocalCluster::client`].
    pub fn client_of(&self, index: usize) -> Result<Client, LocalError> {
        self.client_to(&[self.nodes[index].config.client_address.to_string()])
    }

    fn client_to(&self, endpoints: &[String]) -> Result<Client, LocalError> {
        let Some(first) = self.nodes.first() else {
            return Err(LocalError::LayoutMismatch("a layout of no nodes".to_owned()));
        };
        let security = first.config.certificates()?.map(|pem| pem.client_security());
        let options = ClientOptions { security, ..ClientOptions::default() };
        Ok(Client::new(endpoints, options)?)
    }

    /// Founds the cluster; one that is founded stays as it is.
    ///
    /// # Errors
    /// No node answers.
    pub async fn bootstrap(&self, shards: u32) -> Result<(), LocalError> {
        let node = |node: &LocalNode| wire::Node {
            id: node.config.node,
            peer_address: node.config.peer_address.to_string(),
            client_address: node.config.client_address.to_string(),
        };
        self.client()?.init(self.nodes.iter().map(node).collect(), shards).await?;
        Ok(())
    }
}

impl Drop for LocalCluster {
    /// Closes every node's standard input, which tells it to stop, and waits.
    fn drop(&mut self) {
        for index in 0..self.nodes.len() {
            // One that stands still would not hear of it; one that has ended needs not.
            let _resumed = self.resume(index);
        }
        let mut children: Vec<Child> = self.nodes.iter_mut().filter_map(|node| node.child.take()).collect();
        for child in &mut children {
            drop(child.stdin.take());
        }
        for mut child in children {
            // One that has already ended needs no waiting.
            let _result = child.wait();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_is_initialised_once() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout { nodes: 3, port: 7001, is_plaintext: false, hosts: Hosts::Loopback };
        let files = layout.files(directory.path()).unwrap();
        let first = std::fs::read_to_string(&files[2]).unwrap();
        assert_eq!(layout.files(directory.path()).unwrap(), files);
        assert_eq!(std::fs::read_to_string(&files[2]).unwrap(), first, "what is there stays");
        let config = Config::read(&files[2]).unwrap();
        assert_eq!((config.node, config.client_address.port(), config.peer_address.port()), (3, 7003, 7103));
        let more = Layout { nodes: 5, ..layout };
        assert!(matches!(more.files(directory.path()), Err(LocalError::LayoutMismatch(_))));
        let plain = Layout { is_plaintext: true, ..layout }.files(directory.path()).unwrap_err().to_string();
        assert!(plain.contains("leave --plaintext out"), "{plain}");
    }
}
