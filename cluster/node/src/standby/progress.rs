//! A standby reports its progress to the primary in `<archive>/<cluster>/standbys/<site name in hex>/progress`.
//!
//! The primary shows the reports in its status, and `fen cluster fence` waits for one before a planned switchover.
//! They arrive only if both sites share the archive. A copy in one direction carries none.

use super::fence;
use crate::log_archive;
use crate::router::ShardRouter;
use crate::site_state::cluster_dir;
use crate::site_state::position::StandbyProgressReport;
use data_encoding::HEXLOWER;
use fen_raft::Executor;
use fen_store::disk::Disk;
use fen_store::log_archive::ArchiveError;
use std::sync::Arc;
use std::time::Duration;

const STANDBYS_DIR: &str = "standbys";
const PROGRESS_FILE_NAME: &str = "progress";
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Writes a report, unless the archive has no directory for the cluster, which means that it is not mounted.
pub(super) fn write(
    disk: &dyn Disk,
    cluster: u128,
    progress: &StandbyProgressReport,
    writer: u64,
) -> Result<(), ArchiveError> {
    if log_archive::list_directory(disk, &cluster_dir(cluster))?.is_empty() {
        return Ok(());
    }
    let directory =
        cluster_dir(cluster).join(STANDBYS_DIR).join(HEXLOWER.encode(progress.standby_site_name.as_bytes()));
    disk.create_dir(&directory)
        .map_err(|source| ArchiveError::Io { file: directory.display().to_string(), source })?;
    fence::write(disk, &directory.join(PROGRESS_FILE_NAME), progress, writer)
}

/// Returns all readable reports. An unreadable report is treated as missing.
fn read_progress_reports(disk: &dyn Disk, cluster: u128) -> Vec<StandbyProgressReport> {
    let directory = cluster_dir(cluster).join(STANDBYS_DIR);
    let sites = log_archive::list_directory(disk, &directory).unwrap_or_default();
    sites
        .iter()
        .filter_map(|site| fence::read(disk, &directory.join(site).join(PROGRESS_FILE_NAME)).ok()?)
        .collect()
}

/// Polls this site's own archive for reports until the node stops.
pub(super) async fn poll_standby_reports(
    router: ShardRouter,
    executor: Executor,
    cluster: u128,
    archive: Option<Arc<dyn Disk>>,
) {
    let Some(archive) = archive else { return };
    loop {
        let disk = archive.clone();
        let reports = executor.run_blocking(move || read_progress_reports(&*disk, cluster)).await;
        router.sites().set_standby_reports(reports.unwrap_or_default());
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
