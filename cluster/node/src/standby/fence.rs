//! Detects that another site has taken over. A node that finds a fence in the archive stops serving
//! immediately and records the fence in the cluster directory. A starting node checks before it opens its
//! listener.
//!
//! A fence file proves nothing by itself: the old site may not see the writes of the new one. The proof is the
//! `stopped` file. The directory's leader writes it after it has verified that every shard rejects writes. It holds
//! a log time later than every write, so a standby that has reached that time has lost nothing.

use crate::directory::{DirectoryChange, SiteChange, SiteFence};
use crate::log_archive;
use crate::router::ShardRouter;
use crate::site_state::{SiteFailoverState, cluster_dir};
use fen_raft::Executor;
use fen_store::disk::Disk;
use fen_store::log_archive::{self as files, ArchiveError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// The interval between two checks.
const FENCE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long a starting node waits for an unresponsive archive.
const INITIAL_CHECK_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for recording the fence in the cluster directory.
const FENCE_RECORD_TIMEOUT: Duration = Duration::from_secs(3);
/// The time for requests in flight to complete after the cluster directory records the fence. The proposers reject slower ones.
const FENCE_SETTLE_DELAY: Duration = Duration::from_secs(2);

const FENCE_FILE_NAME: &str = "fence";
const SITE_STOP_TIME_FILE_NAME: &str = "stopped";

/// The contents of the fence file.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct FenceFile {
    #[serde(flatten)]
    pub(super) fence: SiteFence,
    /// When the writer's promotion started, in milliseconds since the Unix epoch. It distinguishes standbys with the
    /// same site name, even if they have the same cluster id. Release 0.3.0 does not write it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) promoted_at: Option<u64>,
}

impl FenceFile {
    /// Returns whether this fence may be another standby's. An incomplete one names no site, and its writer may still be
    /// running.
    pub(super) fn is_from_another_standby(&self, own: &Self) -> bool {
        self.fence.new_primary_site != own.fence.new_primary_site
            || (self.promoted_at.is_some() && self.promoted_at != own.promoted_at)
    }
}

pub(super) fn read<T: DeserializeOwned>(disk: &dyn Disk, path: &Path) -> Result<Option<T>, ArchiveError> {
    let Some(bytes) = log_archive::read_file(disk, path)? else { return Ok(None) };
    let malformed =
        |error| ArchiveError::Io { file: path.display().to_string(), source: io::Error::other(error) };
    serde_json::from_slice(&bytes).map(Some).map_err(malformed)
}

pub(super) fn write(
    disk: &dyn Disk,
    path: &Path,
    value: &impl Serialize,
    writer: u64,
) -> Result<(), ArchiveError> {
    files::write_file_atomically(disk, path, &encode(value), writer)
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    let mut bytes = serde_json::to_vec(value).expect("plain data always serialises");
    bytes.push(b'\n');
    bytes
}

/// Writes a fence to a cluster's archive and returns it. If the file exists, returns that fence instead, even an incomplete
/// one: only the exclusive creation keeps two standbys from both taking over.
pub(super) fn write_site_fence(
    disk: &dyn Disk,
    cluster: u128,
    fence: &FenceFile,
) -> Result<FenceFile, ArchiveError> {
    let path = cluster_dir(cluster).join(FENCE_FILE_NAME);
    match fen_objects::create_exclusive(disk, &path, &encode(fence)) {
        Ok(()) => Ok(fence.clone()),
        Err(source) => read_site_fence(disk, cluster)?
            .ok_or_else(|| ArchiveError::Io { file: path.display().to_string(), source }),
    }
}

/// Returns the fence in a cluster's archive. Only a promotion creates the file, so an incomplete one is a fence too,
/// by an unknown site.
pub(super) fn read_site_fence(disk: &dyn Disk, cluster: u128) -> Result<Option<FenceFile>, ArchiveError> {
    let bytes = log_archive::read_file(disk, &cluster_dir(cluster).join(FENCE_FILE_NAME))?;
    Ok(bytes.map(|bytes| serde_json::from_slice(&bytes).unwrap_or_default()))
}

/// Returns the log time of a fenced cluster's last change, if it has recorded one.
pub(super) fn read_stop_time(disk: &dyn Disk, cluster: u128) -> Result<Option<u64>, ArchiveError> {
    read(disk, &cluster_dir(cluster).join(SITE_STOP_TIME_FILE_NAME))
}

/// Polls the archive for a fence; see the module documentation. Cheap to clone.
#[derive(Clone)]
pub(crate) struct SiteFencePoller {
    router: ShardRouter,
    executor: Executor,
    /// This site's own archive, if it has one.
    log_archive_disk: Option<Arc<dyn Disk>>,
    cluster: u128,
}

impl SiteFencePoller {
    pub(crate) fn new(
        router: ShardRouter,
        executor: Executor,
        cluster: u128,
        log_archive_disk: Option<Arc<dyn Disk>>,
    ) -> Self {
        Self { router, executor, log_archive_disk, cluster }
    }

    fn site_state(&self) -> &SiteFailoverState {
        self.router.sites()
    }

    /// Checks once, before any client is served.
    pub(crate) async fn check_at_startup(&self) {
        if tokio::time::timeout(INITIAL_CHECK_TIMEOUT, self.check_archive_for_fence()).await.is_err() {
            tracing::warn!(
                "the log archive is not responding: cannot yet determine whether another site has \
                 taken over"
            );
        }
    }

    async fn check_archive_for_fence(&self) {
        let Some(disk) =
            self.log_archive_disk.clone().filter(|_| self.site_state().fence_read_from_archive().is_none())
        else {
            return;
        };
        let cluster = self.cluster;
        // An unavailable archive is reported by its writer.
        if let Ok(Ok(Some(FenceFile { fence, .. }))) =
            self.executor.run_blocking(move || read_site_fence(&*disk, cluster)).await
        {
            tracing::error!(
                reason = fence.rejection_message(),
                "site is fenced: this node has stopped serving clients"
            );
            self.site_state().set_archive_fence(fence);
        }
    }

    /// Runs until the node stops.
    pub(crate) async fn run(self) {
        let mut fenced_since = None;
        loop {
            self.check_archive_for_fence().await;
            let directory = self.router.directory();
            if let Some(fence) = self
                .site_state()
                .fence_read_from_archive()
                .filter(|_| directory.is_initialised() && directory.site_fence.is_none())
            {
                let change = DirectoryChange::Site(Box::new(SiteChange::Fence(fence)));
                if let Err(error) =
                    self.router.submit_directory_change(&change, Instant::now() + FENCE_RECORD_TIMEOUT).await
                {
                    tracing::warn!(fault = %error, "failed to record the fence in the cluster directory");
                }
            }
            if directory.site_fence.is_some() {
                let since = *fenced_since.get_or_insert_with(Instant::now);
                if self.site_state().last_change_log_time() == 0 && since.elapsed() > FENCE_SETTLE_DELAY {
                    self.record_stop_time().await;
                }
            }
            tokio::time::sleep(FENCE_POLL_INTERVAL).await;
        }
    }

    /// Records the log time of this site's last change, only once even if the leader changes.
    async fn record_stop_time(&self) {
        if !self.site_state().is_fence_confirmed() {
            if !self.router.all_shards_reject_writes(Instant::now() + FENCE_RECORD_TIMEOUT).await {
                return;
            }
            self.site_state().is_fence_confirmed.store(true, Ordering::Relaxed);
        }
        let Some(disk) = self.log_archive_disk.clone() else { return };
        let leads = self.router.directory_group().is_some_and(|group| group.status().is_leader);
        let (cluster, writer) = (self.cluster, self.router.node().0);
        let now = self.router.clocks().log_time().latest();
        let recorded = self.executor.run_blocking(move || {
            let existing = read_stop_time(&*disk, cluster)?;
            if existing.is_none() && leads {
                write(&*disk, &cluster_dir(cluster).join(SITE_STOP_TIME_FILE_NAME), &now, writer)?;
                return Ok::<_, ArchiveError>(Some(now));
            }
            Ok(existing)
        });
        if let Ok(Ok(Some(stop_time))) = recorded.await {
            self.site_state().last_write_log_time.store(stop_time, Ordering::Relaxed);
        }
    }
}
