//! Takes data of an earlier release to the rules of this one: **read every version, serve only the newest**.
//!
//! It makes no difference whether the data was opened in place, restored from a backup or promoted from a standby. The
//! replicas replay their logs with the rules under which they were written. Then the directory's leader takes these steps.
//! A new cluster takes them too, with nothing to convert.
//!
//! ```text
//! step             taken by          logged in
//! RaiseVersion     this module       the directory
//! FinishSplit      the reconciler    as for any split
//! ActivateShards   the reconciler    each shard, then the directory; transfers between shards resume after it
//! ConvertData      `ids`             each shard: forwarding records, then a mark
//!                  `customer_file`   each shard: customer records; a node then destroys its file
//!                  `text_files`      each shard: the texts of payment files; a node then deletes its copies
//!                  this module       the directory: the upgrade is complete
//! ```
//! **Invariants.** The next step follows from the directory alone, and every step is idempotent, so any node can be killed
//! at any point. Until the last entry, no client request is served ([`NodeContext::wait_until_upgraded`]), no day is closed
//! and no split starts. No other code therefore has to ask which version is active, except the state machines, for replay.
//!
//! A split finishes under the old rules. Its new shard accepts no activation before it has taken over, so the two shards
//! would otherwise divide one ledger by different rules, and the new one would start to serve under the old ones.
//!
//! No node is asked for its consent, because one that is down may never return. An earlier release cannot rejoin: it
//! shares no protocol version with this one.
//!
//! **Limits.** The upgrade needs a quorum of every shard. A standby takes no step. It is upgraded by its primary's log, or
//! after its promotion. A fenced site is never upgraded.
//!
//! Tested on released data in `ops/fen/tests/kept.rs`, and with crashes by `fen-sim --upgrade`.

mod activation;
mod customer_file;
mod ids;
mod text_files;

pub use activation::release_too_old_reason;

use crate::NodeContext;
use crate::directory::{Directory, DirectoryChange};
use fen_base::error::ServeError;
use fen_book::Behaviour;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The oldest behaviour version under which this release serves requests. Later ones are activated by an operator.
pub(crate) const SERVED_BEHAVIOUR_MIN: u16 = Behaviour::V7.get();

/// Timeout for one request of a step.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The delay before a step is tried again.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// How long a client's request waits for the upgrade. It then gets an error that names the step.
const CLIENT_WAIT_MAX: Duration = Duration::from_secs(5);

/// A step of the upgrade; see the module documentation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, derive_more::Display)]
pub(crate) enum UpgradeStep {
    #[display("raising the behaviour version")]
    RaiseVersion,
    #[display("finishing the shard split in progress")]
    FinishSplit,
    #[display("activating the behaviour version on every shard")]
    ActivateShards,
    #[display("recording the ids of loans and importing the nodes' customer files and texts")]
    ConvertData,
}

impl Directory {
    /// Returns whether the data follows the rules of this release.
    pub fn is_upgraded(&self) -> bool {
        self.upgraded_version >= SERVED_BEHAVIOUR_MIN
    }

    /// Returns whether every shard applies new entries under the rules of this release. Once true, it stays true.
    pub fn are_shards_activated(&self) -> bool {
        self.is_upgraded() || self.next_upgrade_step() == Some(UpgradeStep::ConvertData)
    }

    /// Returns the next step, or `None` if the upgrade is complete or there is no cluster yet.
    pub(crate) fn next_upgrade_step(&self) -> Option<UpgradeStep> {
        if self.is_upgraded() || !self.is_initialised() {
            None
        } else if self.behaviour_version < SERVED_BEHAVIOUR_MIN {
            Some(UpgradeStep::RaiseVersion)
        } else if self.split_in_progress.is_some() {
            Some(UpgradeStep::FinishSplit)
        } else if self.shards.iter().any(|shard| shard.behaviour_version < SERVED_BEHAVIOUR_MIN) {
            Some(UpgradeStep::ActivateShards)
        } else {
            Some(UpgradeStep::ConvertData)
        }
    }
}

impl NodeContext {
    /// Waits until the cluster's data follows the rules of this release.
    ///
    /// # Errors
    /// Returns a retryable error if the upgrade is still running at the deadline or after a few seconds, if this site
    /// cannot upgrade itself, or if the node belongs to no cluster.
    pub async fn wait_until_upgraded(&self, deadline: Instant) -> Result<(), ServeError> {
        let router = &self.shard_router;
        if router.is_upgraded() {
            return Ok(());
        }
        let directory = router.directory();
        if !directory.is_initialised() {
            return Err(ServeError::not_bootstrapped());
        }
        if directory.standby.is_some() && !directory.is_taking_over() {
            return Err(ServeError::not_ready(
                "this standby has the data of an earlier release: upgrade its primary, or run fen cluster promote",
            ));
        }
        if router.site_fence().is_some() {
            return Err(ServeError::not_ready(
                "this fenced site keeps the data of an earlier release: it serves only its status and fen cluster fence --lost",
            ));
        }
        router
            .wait_for_directory(Directory::is_upgraded, deadline.min(Instant::now() + CLIENT_WAIT_MAX))
            .await;
        router.directory().next_upgrade_step().map_or(Ok(()), |step| {
            Err(ServeError::not_ready(format!("the cluster is upgrading its data ({step}): retry")))
        })
    }

    /// Takes the next step, unless it is the reconciler's.
    async fn take_upgrade_step(&self) -> Result<(), ServeError> {
        let (router, version) = (&self.shard_router, SERVED_BEHAVIOUR_MIN);
        let directory = router.read_latest_directory(Instant::now() + REQUEST_TIMEOUT).await?;
        let change = match directory.next_upgrade_step() {
            Some(UpgradeStep::RaiseVersion) => DirectoryChange::RaiseBehaviour { version },
            Some(UpgradeStep::ConvertData) => {
                ids::record_existing_ids(router, &directory).await?;
                customer_file::wait_for_imports(self).await;
                DirectoryChange::UpgradeCompleted { version }
            }
            Some(UpgradeStep::FinishSplit | UpgradeStep::ActivateShards) | None => return Ok(()),
        };
        router.submit_directory_change(&change, Instant::now() + REQUEST_TIMEOUT).await?;
        tracing::info!(?change, "upgrade");
        Ok(())
    }
}

/// Runs until the node stops.
pub async fn run(context: Arc<NodeContext>) {
    // The simulation runs nodes that support only an earlier version, to put old data into states that no fixture has.
    if context.shard_router.supported_versions().behaviour_version_max < SERVED_BEHAVIOUR_MIN {
        return;
    }
    tokio::join!(take_steps_as_leader(&context), customer_file::import_whenever_present(&context));
}

/// Takes the steps whenever this node leads the directory, and returns once the upgrade is complete.
async fn take_steps_as_leader(context: &NodeContext) {
    let router = &context.shard_router;
    let (mut changes, mut failures) = (router.subscribe_to_directory(), FailureLog::default());
    while !changes.borrow_and_update().is_upgraded() {
        let is_leader = router.directory_group().is_some_and(|group| group.status().is_leader);
        if is_leader && router.read_only_reason().is_none() {
            failures.record("the upgrade cannot continue yet", context.take_upgrade_step().await);
        }
        if matches!(tokio::time::timeout(RETRY_DELAY, changes.changed()).await, Ok(Err(_))) {
            return;
        }
    }
}

/// Logs the error of a retried step whenever it differs from the previous one.
#[derive(Default)]
struct FailureLog(Option<ServeError>);

impl FailureLog {
    fn record(&mut self, message: &str, result: Result<(), ServeError>) {
        let error = result.err();
        if let Some(new) = error.as_ref().filter(|_| error != self.0) {
            tracing::warn!(fault = %new, "{message}; will retry");
        }
        self.0 = error;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::NodeEntry;

    #[test]
    fn steps_follow_from_the_directory_and_a_split_ends_before_any_shard_is_activated() {
        let mut directory = Directory::default();
        assert_eq!(directory.next_upgrade_step(), None);
        assert!(!directory.is_upgraded() && !directory.are_shards_activated());
        let (version, node) =
            (SERVED_BEHAVIOUR_MIN, NodeEntry { peer_address: "h:1".into(), client_address: "h:2".into() });
        let activated = |group| DirectoryChange::ShardBehaviourVersionReached { group, version };
        for (change, next) in [
            (
                DirectoryChange::Found { nodes: [(1, node)].into(), shards: 2, replicas: 0 },
                UpgradeStep::RaiseVersion,
            ),
            (DirectoryChange::AddShard { group: 3, nodes: vec![1], from: 1 }, UpgradeStep::RaiseVersion),
            (DirectoryChange::RaiseBehaviour { version }, UpgradeStep::FinishSplit),
            (DirectoryChange::OpenNewShard { group: 3 }, UpgradeStep::FinishSplit),
            (DirectoryChange::SplitDone { group: 3 }, UpgradeStep::ActivateShards),
            (activated(1), UpgradeStep::ActivateShards),
            (activated(2), UpgradeStep::ActivateShards),
            (activated(3), UpgradeStep::ConvertData),
        ] {
            directory.apply_change(change).unwrap();
            assert_eq!(directory.next_upgrade_step(), Some(next));
            assert_eq!(directory.are_shards_activated(), next == UpgradeStep::ConvertData);
        }
        directory.apply_change(DirectoryChange::UpgradeCompleted { version }).unwrap();
        assert!(directory.is_upgraded() && directory.next_upgrade_step().is_none());
    }
}
