//! Two-site deployment: a standby site that replicates another cluster's log archive, and the fencing of the
//! primary site when the standby takes over.
//!
//! ```text
//! <archive>/<cluster>/fence      the site that replaces the cluster, whose nodes then stop serving
//! <archive>/<cluster>/stopped    the log time of that cluster's last activity, once it has stopped serving
//! <archive>/<cluster>/standbys/  each standby's progress, see `progress.rs`
//! ```
//! | module | purpose |
//! |---|---|
//! | `follower` | on the standby's directory leader: appends archived entries to the standby's own logs, and performs the failover |
//! | `source_log` | reads one group's archived log and cuts it at a point in time |
//! | `splits` | decides how far the standby may advance while the primary splits a shard |
//! | `promotion` | decides when a promoted standby may take over |
//! | `progress` | reports a standby's progress to the primary |
//! | `status` | reports the state of both sites |
//! | `fence` | on every node: checks whether another site has taken over |
//!
//! **Consistent cuts.** All logs are replicated up to one log time, then up to the next. The standby is
//! therefore always in a state that the primary site was in, with no partial payments, and can take over from
//! any such state (`log_time.rs`).

mod error;
pub(crate) mod fence;
pub(crate) mod follower;
mod progress;
mod promotion;
mod source_log;
mod splits;
pub(crate) mod status;

use super::router::ShardRouter;
use fen_base::environment::NodeEnvironment;
use fence::SiteFencePoller;
use follower::StandbyReplicator;
use std::path::PathBuf;

/// Checks whether this site is fenced, then returns the node's two-site background task, which runs until the
/// node stops.
pub async fn start(
    router: ShardRouter,
    environment: &NodeEnvironment,
    cluster: u128,
    backup_key_path: Option<PathBuf>,
) -> impl Future<Output = ()> + Send + use<> {
    let (executor, archive) = (environment.executor.clone(), environment.log_archive_disk.clone());
    let reports = progress::poll_standby_reports(router.clone(), executor.clone(), cluster, archive.clone());
    let fence = SiteFencePoller::new(router.clone(), executor.clone(), cluster, archive);
    fence.check_at_startup().await;
    let follower =
        StandbyReplicator::new(router, executor, environment.primary_site_archive.clone(), backup_key_path);
    async move {
        tokio::join!(fence.run(), follower.run(), reports);
    }
}
