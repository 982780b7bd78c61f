//! Which books a command speaks of: those of a ledger in a directory, or of a running cluster.
//!
//! Commands ask them through the one interface, [`fen_connection::Connection`], and so work alike on both.

use crate::exit::Failure;
use crate::faults::{open, open_existing};
use crate::print;
use crate::reach::Reach;
use clap::Args;
use fen_api::{ClientOptions, Network};
use fen_connection::Connection;
use fen_export::Address;
use std::path::Path;
use std::sync::{Arc, Once};
use std::time::Duration;

/// How long an answer of a cluster may take: some look at every account or loan.
const PATIENCE: Duration = Duration::from_mins(2);

/// Where books are that a command cannot do without.
#[derive(Args, Clone, Debug)]
#[command(mut_arg("data", |data| data.required_unless_present("endpoint")))]
pub(crate) struct At {
    #[command(flatten)]
    address: Address,
}

/// Where books are kept.
pub(crate) enum BooksLocation<'a> {
    /// In a directory.
    Directory(&'a Path),
    /// In a cluster.
    Cluster(Reach),
}

/// A cluster's books, whose answers may take so long.
pub(crate) fn cluster_within(reach: &Reach, patience: Duration) -> Result<Network, Failure> {
    network(reach, &reach.patient_options(patience)?)
}

fn network(reach: &Reach, options: &ClientOptions) -> Result<Network, Failure> {
    let connect = || reach.connect(options.clone()).map(|client| client.telling_age(say_age));
    Network::reach(1, connect).map_err(crate::reach::failure)
}

/// Nobody is to take what a standby says for the present.
fn say_age(age: Duration) {
    static SAID: Once = Once::new();
    let seconds = age.as_millis().div_ceil(1_000);
    SAID.call_once(|| {
        eprintln!("fen: {}", translate!("this site is a standby: its books are those of {} s ago", seconds));
    });
}

/// A cluster's books, reached for questions that may take their time.
pub(crate) fn cluster(reach: &Reach) -> Result<Network, Failure> {
    cluster_within(reach, PATIENCE)
}

/// A cluster's books for long work of many commands, which goes on while leaders change.
pub(crate) fn cluster_for_long_work(reach: &Reach) -> Result<Network, Failure> {
    network(reach, &reach.options_for_long_work()?)
}

/// For commands that may do without, once books are named.
impl From<Address> for At {
    fn from(address: Address) -> Self {
        Self { address }
    }
}

/// How a cluster that is named is reached.
pub(crate) fn reach(address: &Address) -> Reach {
    Reach::of(address.endpoint.clone(), address.certificates.clone())
}

impl At {
    /// The data directory, where they are in one.
    pub(crate) fn directory(&self) -> Option<&Path> {
        self.address.data.as_deref()
    }

    /// Where they are.
    pub(crate) fn place(&self) -> BooksLocation<'_> {
        match &self.address.data {
            Some(directory) => BooksLocation::Directory(directory),
            None => BooksLocation::Cluster(reach(&self.address)),
        }
    }

    /// The same books as arguments, for a command that is printed to be pasted.
    pub(crate) fn arguments(&self) -> String {
        let option = |name: &str, value: &str| format!(" --{name} {}", print::pasted(value));
        let path = |name: &str, path: &Path| option(name, &path.display().to_string());
        let data = self.address.data.as_deref().map(|data| path("data", data));
        let endpoint =
            (!self.address.endpoint.is_empty()).then(|| option("endpoint", &self.address.endpoint.join(",")));
        let certificates = self.address.certificates.as_deref().map(|folder| path("certificates", folder));
        [data, endpoint, certificates].into_iter().flatten().collect()
    }

    /// Books that are there.
    pub(crate) fn open(&self) -> Result<Arc<dyn Connection>, Failure> {
        Ok(match self.place() {
            BooksLocation::Directory(directory) => Arc::new(open_existing(directory)?),
            BooksLocation::Cluster(reach) => Arc::new(cluster(&reach)?),
        })
    }

    /// Books that may be new: in a directory they are made if there are none.
    pub(crate) fn open_or_new(&self) -> Result<Arc<dyn Connection>, Failure> {
        match self.place() {
            BooksLocation::Directory(directory) => Ok(Arc::new(open(directory)?)),
            BooksLocation::Cluster(_) => self.open(),
        }
    }
}
