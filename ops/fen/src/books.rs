//! Selects the ledger that a command operates on: a local data directory or a running cluster.
//!
//! Commands use a single interface, [`fen_connection::Connection`], and so work identically on both.

use crate::connect::ClusterArgs;
use crate::errors::{open, open_existing};
use crate::exit::Failure;
use crate::{preview, print};
use clap::Args;
use fen_api::{Client, ClientOptions, ClusterConnection};
use fen_connection::Connection;
use fen_export::LedgerAddress;
use std::convert::identity;
use std::path::Path;
use std::sync::{Arc, Once};
use std::time::Duration;

/// Timeout for cluster requests, some of which scan every account or loan.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(2);
/// Timeout for retrying such a request while its shard is unavailable. It allows for several elections.
const UNAVAILABLE_SHARD_TIMEOUT: Duration = Duration::from_secs(15);

/// The location of the ledger, for commands that require one.
#[derive(Args, Clone, Debug)]
#[command(mut_arg("data", |data| data.required_unless_present("endpoint")))]
pub(crate) struct LedgerArguments {
    #[command(flatten)]
    address: LedgerAddress,
}

/// The location of a ledger.
pub(crate) enum LedgerLocation<'a> {
    /// A local data directory.
    Directory(&'a Path),
    /// A cluster.
    Cluster(ClusterArgs),
}

/// Connects to a cluster with the given request timeout.
pub(crate) fn connect_with_timeout(
    reach: &ClusterArgs,
    timeout: Duration,
) -> Result<ClusterConnection, Failure> {
    connect_with_options(reach, &reach.options_with_timeout(timeout)?, identity)
}

/// Like [`connect_with_timeout`], but reads fail if they cannot show one point in time across shards.
pub(crate) fn connect_with_snapshot_reads(
    reach: &ClusterArgs,
    timeout: Duration,
) -> Result<ClusterConnection, Failure> {
    connect_with_options(reach, &reach.options_with_timeout(timeout)?, Client::with_snapshot_reads)
}

fn connect_with_options(
    reach: &ClusterArgs,
    options: &ClientOptions,
    configure: fn(Client) -> Client,
) -> Result<ClusterConnection, Failure> {
    let connect = || {
        reach
            .connect(options.clone())
            .map(|client| configure(client.with_stale_callback(warn_stale_standby_data)))
    };
    ClusterConnection::connect(1, connect).map_err(Failure::from)
}

/// Warns once that a standby's data is stale, so that it is not mistaken for current.
fn warn_stale_standby_data(age: Duration) {
    static STALE_WARNING_ONCE: Once = Once::new();
    let seconds = age.as_millis().div_ceil(1_000);
    STALE_WARNING_ONCE.call_once(|| {
        eprintln!("fen: {}", translate!("cli-common-this-site-is-standby", seconds));
    });
}

/// Connects to a cluster for potentially slow queries.
pub(crate) fn connect_to_cluster(reach: &ClusterArgs) -> Result<ClusterConnection, Failure> {
    connect_with_options(reach, &reach.options_with_timeout(REQUEST_TIMEOUT)?, |client| {
        client.with_unavailable_shard_timeout(UNAVAILABLE_SHARD_TIMEOUT)
    })
}

/// Connects to a cluster for a long job of many commands that must survive leader changes.
pub(crate) fn connect_for_long_job(reach: &ClusterArgs) -> Result<ClusterConnection, Failure> {
    connect_with_options(reach, &reach.options_for_long_job()?, identity)
}

/// For commands whose ledger is optional, once one is specified.
impl From<LedgerAddress> for LedgerArguments {
    fn from(address: LedgerAddress) -> Self {
        Self { address }
    }
}

/// Returns the connection settings for the specified cluster.
pub(crate) fn cluster_args(address: &LedgerAddress) -> ClusterArgs {
    ClusterArgs::new(address.endpoint.clone(), address.certificates.clone())
}

impl LedgerArguments {
    /// Returns the data directory of a local ledger.
    pub(crate) fn data_directory(&self) -> Option<&Path> {
        self.address.data.as_deref()
    }

    /// Returns the ledger's location.
    pub(crate) fn location(&self) -> LedgerLocation<'_> {
        match &self.address.data {
            Some(directory) => LedgerLocation::Directory(directory),
            None => LedgerLocation::Cluster(cluster_args(&self.address)),
        }
    }

    /// Returns the arguments that identify this ledger, for commands printed for copy and paste.
    pub(crate) fn to_shell_arguments(&self) -> String {
        let option = |name: &str, value: &str| format!(" --{name} {}", print::shell_quote(value));
        let path = |name: &str, path: &Path| option(name, &path.display().to_string());
        let data = self.address.data.as_deref().map(|data| path("data", data));
        let endpoint =
            (!self.address.endpoint.is_empty()).then(|| option("endpoint", &self.address.endpoint.join(",")));
        let certificates =
            self.address.certificates.as_deref().map(|directory| path("certificates", directory));
        [data, endpoint, certificates].into_iter().flatten().collect()
    }

    /// Opens an existing ledger.
    pub(crate) fn open(&self) -> Result<Arc<dyn Connection>, Failure> {
        Ok(preview::intercept(match self.location() {
            LedgerLocation::Directory(directory) => Arc::new(open_existing(directory)?),
            LedgerLocation::Cluster(reach) => Arc::new(connect_to_cluster(&reach)?),
        }))
    }

    /// Opens the ledger, creating a local one if it does not exist.
    pub(crate) fn open_or_create(&self) -> Result<Arc<dyn Connection>, Failure> {
        match self.location() {
            LedgerLocation::Directory(directory) if !preview::is_requested() => {
                Ok(Arc::new(open(directory)?))
            }
            LedgerLocation::Directory(_) | LedgerLocation::Cluster(_) => self.open(),
        }
    }
}
