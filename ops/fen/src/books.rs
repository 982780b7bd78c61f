//! Which books a command speaks of: those of a ledger in a directory, or of a running cluster.
//!
//! Commands ask them through the one interface, [`fen_connection::Connection`], and so work alike on both.

use crate::exit::Failure;
use crate::errors::{open, open_existing};
use crate::print;
use crate::connect::ClusterArgs;
use clap::Args;
use fen_api::{ClientOptions, Network};
use fen_connection::Connection;
use fen_export::Address;
use std::path::Path;
use std::sync::{Arc, Once};
use std::time::Duration;

/// How long an answer of a cluster may take: some look at every account or loan.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(2);

/// Where books are that a command cannot do without.
#[derive(Args, Clone, Debug)]
#[command(mut_arg("data", |data| data.required_unless_present("endpoint")))]
pub(crate) struct LedgerArguments {
    #[command(flatten)]
    address: Address,
}

/// Where books are kept.
pub(crate) enum LedgerLocation<'a> {
    /// In a directory.
    Directory(&'a Path),
    /// In a cluster.
    Cluster(ClusterArgs),
}

/// A cluster's books, whose answers may take so long.
pub(crate) fn cluster_with_timeout(reach: &ClusterArgs, timeout: Duration) -> Result<Network, Failure> {
    network(reach, &reach.options_with_timeout(timeout)?)
}

fn network(reach: &ClusterArgs, options: &ClientOptions) -> Result<Network, Failure> {
    let connect = || reach.connect(options.clone()).map(|client| client.telling_age(warn_stale));
    Network::reach(1, connect).map_err(crate::connect::failure)
}

/// Nobody is to take what a standby says for the present.
fn warn_stale(age: Duration) {
    static WARNED: Once = Once::new();
    let seconds = age.as_millis().div_ceil(1_000);
    WARNED.call_once(|| {
        eprintln!("fen: {}", translate!("this site is a standby: its books are those of {} s ago", seconds));
    });
}

/// A cluster's books, reached for questions that may take their time.
pub(crate) fn cluster(reach: &ClusterArgs) -> Result<Network, Failure> {
    cluster_with_timeout(reach, REQUEST_TIMEOUT)
}

/// A cluster's books for long work of many commands, which goes on while leaders change.
pub(crate) fn cluster_for_long_work(reach: &ClusterArgs) -> Result<Network, Failure> {
    network(reach, &reach.options_for_long_work()?)
}

/// For commands that may do without, once books are named.
impl From<Address> for LedgerArguments {
    fn from(address: Address) -> Self {
        Self { address }
    }
}

/// How a cluster that is named is reached.
pub(crate) fn reach(address: &Address) -> ClusterArgs {
    ClusterArgs::new(address.endpoint.clone(), address.certificates.clone())
}

impl LedgerArguments {
    /// The data directory, where they are in one.
    pub(crate) fn directory(&self) -> Option<&Path> {
        self.address.data.as_deref()
    }

    /// Where they are.
    pub(crate) fn location(&self) -> LedgerLocation<'_> {
        match &self.address.data {
            Some(directory) => LedgerLocation::Directory(directory),
            None => LedgerLocation::Cluster(reach(&self.address)),
        }
    }

    /// The same books as arguments, for a command that is printed to be pasted.
    pub(crate) fn arguments(&self) -> String {
        let option = |name: &str, value: &str| format!(" --{name} {}", print::shell_quote(value));
        let path = |name: &str, path: &Path| option(name, &path.display().to_string());
        let data = self.address.data.as_deref().map(|data| path("data", data));
        let endpoint =
            (!self.address.endpoint.is_empty()).then(|| option("endpoint", &self.address.endpoint.join(",")));
        let certificates = self.address.certificates.as_deref().map(|directory| path("certificates", directory));
        [data, endpoint, certificates].into_iter().flatten().collect()
    }

    /// Books that are there.
    pub(crate) fn open(&self) -> Result<Arc<dyn Connection>, Failure> {
        Ok(match self.location() {
            LedgerLocation::Directory(directory) => Arc::new(open_existing(directory)?),
            LedgerLocation::Cluster(reach) => Arc::new(cluster(&reach)?),
        })
    }

    /// Books that may be new: in a directory they are made if there are none.
    pub(crate) fn open_or_create(&self) -> Result<Arc<dyn Connection>, Failure> {
        match self.location() {
            LedgerLocation::Directory(directory) => Ok(Arc::new(open(directory)?)),
            LedgerLocation::Cluster(_) => self.open(),
        }
    }
}
