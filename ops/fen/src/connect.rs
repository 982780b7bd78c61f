//! How commands reach a cluster: addresses of some of its nodes, and the caller's certificates or token.

use crate::exit::Failure;
use clap::Args;
use fen_api::{Client, ClientError, ClientOptions, ClientSecurity, Token};
use std::future::Future;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

/// The file that `--token` names, for every connection of this program.
static TOKEN_FILE: OnceLock<PathBuf> = OnceLock::new();

/// Why something is to be done, for the person who may have to approve it.
static REASON: OnceLock<String> = OnceLock::new();

/// All connections say so with what they ask for.
pub(crate) fn set_reason(reason: Option<String>) {
    if let Some(reason) = reason {
        let _already_set = REASON.set(reason);
    }
}

/// All connections show the token in this file.
pub(crate) fn set_token_file(file: Option<PathBuf>) {
    if let Some(file) = file {
        let _already_set = TOKEN_FILE.set(file);
    }
}

/// The token that is shown, if one is.
fn token() -> Result<Option<Token>, ClientError> {
    let token = match TOKEN_FILE.get() {
        Some(file) => Token::in_file(file).map(Some).map_err(|reason| format!("--token: {reason}")),
        None => Token::from_environment(),
    };
    token.map_err(ClientError::Setup)
}

/// Which cluster, and as whom.
#[derive(Args, Clone, Debug)]
pub(crate) struct ClusterArgs {
    /// A node's client address, as host:port. Several, separated by commas, are tried in turn.
    #[arg(long, value_name = "ADDRESS", required = true, value_delimiter = ',')]
    endpoint: Vec<String>,
    /// The folder with authority.pem, client.pem and client.key. Without it the connection is not encrypted.
    #[arg(long, value_name = "DIR")]
    certificates: Option<PathBuf>,
}

/// How long a command waits for a cluster that does not answer.
pub(crate) const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a node may take to say how it stands.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a command tries to reach anybody at all.
pub(crate) const FIRST_RESPONSE_TIMEOUT: Duration = Duration::from_millis(3_500);

/// How long work of many commands waits for one of them, and how long for one node.
const LONG_JOB_TIMEOUT: Duration = Duration::from_mins(1);
const LONG_JOB_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);

impl ClusterArgs {
    /// For commands that know more places than a cluster.
    pub(crate) fn new(endpoint: Vec<String>, certificates: Option<PathBuf>) -> Self {
        Self { endpoint, certificates }
    }

    /// Another cluster, as the same caller; of several addresses, with commas between, each is tried in turn.
    pub(crate) fn with_endpoints(&self, addresses: &str) -> Self {
        let endpoint = addresses.split(',').map(|address| address.trim().to_owned()).collect();
        Self { endpoint, certificates: self.certificates.clone() }
    }

    /// The same cluster, of which one more node is asked before the others.
    pub(crate) fn preferring(&self, address: &str) -> Self {
        let endpoint = std::iter::once(address.to_owned()).chain(self.endpoint.iter().cloned()).collect();
        Self { endpoint, certificates: self.certificates.clone() }
    }

    /// A client for it; to be made where something waits for the network, see [`wait`].
    pub(crate) fn client(&self) -> Result<Client, Failure> {
        self.client_with_timeout(DEFAULT_TIMEOUT)
    }

    /// The same, known by the certificate alone, whatever token this program was given.
    pub(crate) fn client_without_token(&self) -> Result<Client, Failure> {
        let security = self.certificates.as_deref().map(|dir| security(dir, false)).transpose();
        let security = security.map_err(Failure::unreachable)?;
        let options = ClientOptions { patience: DEFAULT_TIMEOUT, security, ..ClientOptions::default() };
        Client::new(&self.endpoint, options).map_err(failure)
    }

    /// For work that goes on while leaders change and nodes are started again.
    pub(crate) fn options_for_long_work(&self) -> Result<ClientOptions, Failure> {
        let security = self.certificates.as_deref().map(load_security).transpose()?;
        Ok(ClientOptions { patience: LONG_JOB_TIMEOUT, attempt: LONG_JOB_ATTEMPT_TIMEOUT, security })
    }

    /// A client with these options.
    pub(crate) fn connect(&self, options: ClientOptions) -> Result<Client, ClientError> {
        let client =
            Client::bearing(token()?, &self.endpoint, options)?.reaching_somebody_within(FIRST_RESPONSE_TIMEOUT);
        if let Some(reason) = REASON.get() { client.giving_reason(reason) } else { Ok(client) }
    }

    /// A client of each address by itself.
    pub(crate) fn client_per_node(&self) -> impl Iterator<Item = Client> {
        self.endpoint.iter().filter_map(|address| self.probe_client(address).ok())
    }

    /// The addresses, for people.
    pub(crate) fn addresses(&self) -> String {
        self.endpoint.join(",")
    }

    /// A client of one node, for who wants to know now whether it answers.
    pub(crate) fn probe_client(&self, address: &str) -> Result<Client, ClientError> {
        let token = token()?;
        let security = self.certificates.as_deref().map(|dir| security(dir, token.is_some()));
        let security = security.transpose().map_err(ClientError::Setup)?;
        let options = ClientOptions { patience: PROBE_TIMEOUT, attempt: PROBE_TIMEOUT, security };
        Client::bearing(token, &[address.to_owned()], options)
    }

    /// The same, for calls that take their time.
    pub(crate) fn client_with_timeout(&self, timeout: Duration) -> Result<Client, Failure> {
        self.connect(self.options_with_timeout(timeout)?).map_err(failure)
    }

    /// For calls that take their time.
    pub(crate) fn options_with_timeout(&self, timeout: Duration) -> Result<ClientOptions, Failure> {
        let security = self.certificates.as_deref().map(load_security).transpose()?;
        let attempt_timeout = if timeout > DEFAULT_TIMEOUT { timeout / 2 } else { ClientOptions::default().attempt };
        Ok(ClientOptions { patience: timeout, attempt: attempt_timeout, security })
    }
}

/// Who shows a token needs no certificate of their own.
fn security(dir: &Path, has_token: bool) -> Result<ClientSecurity, String> {
    if has_token {
        ClientSecurity::for_token(dir, fen_net::NODES_NAME)
    } else {
        ClientSecurity::in_folder(dir, fen_net::NODES_NAME)
    }
}

fn load_security(dir: &Path) -> Result<ClientSecurity, Failure> {
    let has_token = token().map_err(failure)?.is_some();
    security(dir, has_token).map_err(|reason| {
        Failure::unreachable(reason)
            .help("name the folder that holds authority.pem, client.pem and client.key")
    })
}

/// A client's fault as a command's.
pub(crate) fn failure(error: ClientError) -> Failure {
    match error {
        ClientError::Refused(reason) => Failure::rejected(reason),
        ClientError::Setup(reason) => Failure::usage(reason),
        ClientError::Unreachable { .. } | ClientError::NoRoom(_) | ClientError::Garbled(_) => {
            unreachable_failure(error.to_string())
        }
    }
}

/// Nobody answers, or not what was asked.
pub(crate) fn unreachable_failure(reason: String) -> Failure {
    // As `ClientFault::NoRoom` says it.
    let help = if reason.starts_with("no room") {
        "make room on the disk that `fen cluster status` names; nothing was done, and may be sent again"
    } else {
        "is the cluster running, is the address its address for clients, are the certificates its own?"
    };
    Failure::unreachable(reason).help(help)
}

/// Threads for what waits for the network.
pub(crate) fn runtime() -> Result<tokio::runtime::Runtime, Failure> {
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::unreachable(translate!("no thread can be started: {}", error)))
}

/// Runs what waits for the network to its end.
pub(crate) fn block_on<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    runtime()?.block_on(work)
}
