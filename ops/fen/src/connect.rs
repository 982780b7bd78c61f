//! How commands connect to a cluster: the addresses of some of its nodes, the caller's certificates or token, and
//! the runtime that runs the calls.

use crate::exit::Failure;
use clap::Args;
use fen_api::{Client, ClientError, ClientOptions, ClientSecurity, Token};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// The file specified by `--token`, used for every connection of this process.
static TOKEN_FILE: OnceLock<PathBuf> = OnceLock::new();

/// The reason for a request, shown to the approver if one is needed.
static APPROVAL_REQUEST_REASON: OnceLock<String> = OnceLock::new();

/// Sets the reason that all connections send with their requests.
pub(crate) fn set_approval_request_reason(reason: Option<String>) {
    if let Some(reason) = reason {
        let _already_set = APPROVAL_REQUEST_REASON.set(reason);
    }
}

/// Sets the file with the token that all connections present.
pub(crate) fn set_token_file(file: Option<PathBuf>) {
    if let Some(file) = file {
        let _already_set = TOKEN_FILE.set(file);
    }
}

/// Returns the bearer token, if there is one.
fn load_bearer_token() -> Result<Option<Token>, ClientError> {
    let token = match TOKEN_FILE.get() {
        Some(file) => Token::from_file(file).map(Some).map_err(|reason| format!("--token: {reason}")),
        None => Token::from_environment().map_err(|error| error.to_string()),
    };
    token.map_err(ClientError::Setup)
}

/// The cluster's addresses and the client's credentials.
#[derive(Args, Clone, Debug)]
pub(crate) struct ClusterArgs {
    /// A node's client address, as host:port. Several, separated by commas, are tried in turn.
    #[arg(long, value_name = "ADDRESS", required = true, value_delimiter = ',')]
    endpoint: Vec<String>,
    /// The directory with authority.pem, client.pem and client.key. Without it the connection is not encrypted.
    #[arg(long, value_name = "DIR")]
    certificates: Option<PathBuf>,
}

/// Timeout for an unresponsive cluster.
pub(crate) const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

/// Timeout for a node to report its status.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Timeout for reaching any node at all.
pub(crate) const FIRST_RESPONSE_TIMEOUT: Duration = Duration::from_millis(3_500);

/// Overall and per-node timeouts for each command of a long-running job.
const LONG_JOB_TIMEOUT: Duration = Duration::from_mins(1);
const LONG_JOB_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);

impl ClusterArgs {
    /// Creates connection options for commands that also support targets other than a cluster.
    pub(crate) fn new(endpoint: Vec<String>, certificates: Option<PathBuf>) -> Self {
        Self { endpoint, certificates }
    }

    /// Returns the directory with the client's certificate. A plaintext connection has none.
    pub(crate) fn certificates(&self) -> Option<&Path> {
        self.certificates.as_deref()
    }

    /// Returns options for another cluster with the same credentials. Comma-separated addresses are tried in
    /// turn.
    pub(crate) fn with_endpoints(&self, addresses: &str) -> Self {
        let endpoint = addresses.split(',').map(|address| address.trim().to_owned()).collect();
        Self { endpoint, certificates: self.certificates.clone() }
    }

    /// Returns options for the same cluster, with an additional node that is tried first.
    pub(crate) fn with_preferred_node(&self, address: &str) -> Self {
        let endpoint = std::iter::once(address.to_owned()).chain(self.endpoint.iter().cloned()).collect();
        Self { endpoint, certificates: self.certificates.clone() }
    }

    /// Creates a client. Must be called inside the async runtime; see [`block_on`].
    pub(crate) fn create_client(&self) -> Result<Client, Failure> {
        self.client_with_timeout(DEFAULT_TIMEOUT)
    }

    /// Connects to the cluster and makes calls on a new runtime.
    pub(crate) fn call<T>(
        &self,
        calls: impl AsyncFnOnce(&Client) -> Result<T, ClientError>,
    ) -> Result<T, Failure> {
        block_on(async { Ok(calls(&self.create_client()?).await?) })
    }

    /// Creates a client that authenticates with its certificate only, even if a token was given.
    pub(crate) fn client_without_token(&self) -> Result<Client, Failure> {
        let security = self.read_security(false).map_err(|error| Failure::unreachable(error.to_string()))?;
        let options = ClientOptions { security, ..ClientOptions::default() }.with_timeout(DEFAULT_TIMEOUT);
        Client::new(&self.endpoint, options).map_err(Failure::from)
    }

    /// Returns options for work that must survive leader changes and node restarts.
    pub(crate) fn options_for_long_job(&self) -> Result<ClientOptions, Failure> {
        let security = self.load_security()?;
        Ok(ClientOptions::new(LONG_JOB_TIMEOUT, LONG_JOB_ATTEMPT_TIMEOUT, security))
    }

    /// Creates a client with these options.
    pub(crate) fn connect(&self, options: ClientOptions) -> Result<Client, ClientError> {
        let client = Client::with_token(load_bearer_token()?, &self.endpoint, options)?
            .with_first_contact_timeout(FIRST_RESPONSE_TIMEOUT);
        if let Some(reason) = APPROVAL_REQUEST_REASON.get() {
            client.with_approval_reason(reason)
        } else {
            Ok(client)
        }
    }

    /// Returns the addresses formatted for display.
    pub(crate) fn format_addresses(&self) -> String {
        self.endpoint.join(",")
    }

    /// Reads the certificates, if there are any. With a token, only the CA's is required.
    fn read_security(&self, has_token: bool) -> Result<Option<ClientSecurity>, impl std::fmt::Display> {
        let read = |dir| ClientSecurity::from_tls_directory(dir, fen_net::SHARED_NODE_DNS_NAME, has_token);
        self.certificates().map(read).transpose()
    }

    fn load_security(&self) -> Result<Option<ClientSecurity>, Failure> {
        let help = text!("cli-connect-specify-directory-that-contains-authority-pem");
        let security = self.read_security(load_bearer_token()?.is_some());
        security.map_err(|error| Failure::unreachable(error.to_string()).with_help(help))
    }

    /// Creates a client for one node with a short timeout, to check quickly whether it responds.
    pub(crate) fn probe_client(&self, address: &str) -> Result<Client, ClientError> {
        let token = load_bearer_token()?;
        let security =
            self.read_security(token.is_some()).map_err(|error| ClientError::Setup(error.to_string()))?;
        let options = ClientOptions::new(PROBE_TIMEOUT, PROBE_TIMEOUT, security);
        Client::with_token(token, &[address.to_owned()], options)
    }

    /// Creates a client with the given timeout, for slow calls.
    pub(crate) fn client_with_timeout(&self, timeout: Duration) -> Result<Client, Failure> {
        self.connect(self.options_with_timeout(timeout)?).map_err(Failure::from)
    }

    /// Returns client options with the given timeout, for slow calls.
    pub(crate) fn options_with_timeout(&self, timeout: Duration) -> Result<ClientOptions, Failure> {
        let security = self.load_security()?;
        let attempt_timeout =
            if timeout > DEFAULT_TIMEOUT { timeout / 2 } else { ClientOptions::default().attempt };
        Ok(ClientOptions::new(timeout, attempt_timeout, security))
    }
}

/// Converts a client error to a command failure.
impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        fen_connection::ConnectionError::from(error).into()
    }
}

/// Returns the failure for a cluster that is unreachable or sent an unexpected response.
pub(crate) fn unreachable_failure(reason: String) -> Failure {
    Failure::unreachable(reason).with_help(text!("cli-connect-check-that-cluster-is-running"))
}

/// Returns the failure for a cluster whose disk is full.
pub(crate) fn disk_full_failure(reason: String) -> Failure {
    Failure::unreachable(reason).with_help(text!("cli-connect-free-space-on-disk-that-fen-cluster"))
}

/// Creates the async runtime for network calls.
pub(crate) fn create_runtime() -> Result<tokio::runtime::Runtime, Failure> {
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::unreachable(translate!("cli-connect-cannot-start-thread", error)))
}

/// Runs a future to completion on a new runtime.
pub(crate) fn block_on<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    create_runtime()?.block_on(work)
}

/// Installs a handler for a signal.
pub(crate) fn listen_for(kind: SignalKind) -> Result<Signal, Failure> {
    signal(kind).map_err(|error| Failure::unreachable(format!("cannot install signal handlers: {error}")))
}

/// Runs `work` until a stop signal arrives. Handlers are installed first, because a script's background job
/// loses an interrupt that has no handler.
pub(crate) async fn run_until_stop_signal(
    work: impl Future<Output = Result<(), Failure>>,
) -> Result<(), Failure> {
    let mut terminated = listen_for(SignalKind::terminate())?;
    let mut interrupted = listen_for(SignalKind::interrupt())?;
    tokio::select! {
        _signal = terminated.recv() => Ok(()),
        _signal = interrupted.recv() => Ok(()),
        result = work => result,
    }
}
