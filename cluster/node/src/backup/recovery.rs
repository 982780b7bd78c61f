//! Recovers every group that has lost its quorum for good: some shards, the cluster directory, or all of them. One
//! surviving node does the work, while the groups that have a quorum keep serving.
//!
//! ```text
//! 1. survey      which nodes respond, which groups are lost, and who has the longest log of each    survey.rs
//! 2. fence       every survivor rejects the lost nodes and drops its transactions; a split is       ../given_up.rs
//!                aborted or past aborting; the survey is repeated
//! 3. rebuild     each lost group's longest history                                                  ../history.rs
//! 4. reconcile   each lost shard repeats its side of what the other shards' logs prove              rebuild.rs
//! 5. install     the node restarts as the only voter of the lost groups, after a gap in their logs  install.rs
//! ```
//! A plan skips steps 2 and 5. After step 5 the reconciler adds replicas, and the transfers in flight complete.
//!
//! **Invariants.** No record of a shard with a quorum is changed. Steps 3 and 4 work in a scratch directory, and a failure
//! there lifts the fence. One file commits step 5, which the node then completes at its next start. The gap keeps every
//! reader of the log archive from joining an old log to a new one.
//!
//! **Limits.** Commands that involved no other shard and reached neither a survivor nor the archive leave no trace. The
//! node needs the memory and disk space for all lost shards and for one more.

mod install;
mod lending;
mod rebuild;
mod reconcile;
mod report;
mod steps;
mod survey;

pub use install::{finish_recovery, has_unfinished_recovery, install_recovered_groups};
pub use report::{RecoveredGroup, RecoveredTransfer, RecoveryReport, RecoveryRequest, RecoveryState};

use super::history::{Sources, remove_files};
use super::peers::{Peers, Request};
use super::{BackupDirectory, BackupError, file_error, rejection_error};
use crate::NodeContext;
use crate::directory::DirectoryChange;
use fen_base::config::{BackupConfig, Config};
use fen_base::environment::NodeEnvironment;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use survey::Survey;
use tokio::time::Instant;

/// The scratch directory within the node's data directory.
const SCRATCH_DIR: &str = "recovery";
const DIRECTORY_TIMEOUT: Duration = Duration::from_secs(10);

/// What a node needs to recover groups, and the state of its latest request.
pub struct NodeRecovery {
    pub(super) config: Config,
    pub(super) environment: NodeEnvironment,
    job: Mutex<Option<Job>>,
}

struct Job {
    request_id: u64,
    is_confirmed: bool,
    state: RecoveryState,
}

impl NodeRecovery {
    /// Creates the state of a starting node.
    pub fn new(config: &Config, environment: &NodeEnvironment) -> Self {
        let state = RecoveryState::Running("starting the recovered groups".to_owned());
        let job = Job { request_id: 0, is_confirmed: true, state };
        let job = has_unfinished_recovery(&*environment.disk).then_some(job);
        Self { config: config.clone(), environment: environment.clone(), job: Mutex::new(job) }
    }

    pub(crate) fn backup_schedule(&self) -> Option<&BackupConfig> {
        self.config.backup.as_ref()
    }

    pub(super) fn is_carrying_out(&self) -> bool {
        self.job
            .lock()
            .as_ref()
            .is_some_and(|job| job.is_confirmed && matches!(job.state, RecoveryState::Running(_)))
    }

    fn set_state(&self, state: RecoveryState) {
        if let Some(job) = &mut *self.job.lock() {
            job.state = state;
        }
    }

    fn report_step(&self, step: impl Into<String>) {
        let step = step.into();
        tracing::info!(step, "recovery");
        self.set_state(RecoveryState::Running(step));
    }

    /// Runs work that accesses files.
    pub(crate) async fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, BackupError> + Send + 'static,
    ) -> Result<T, BackupError> {
        self.environment.executor.run_blocking(work).await.map_err(rejection_error)?
    }

    /// Opens the node's log archive and a directory of backups. Blocks.
    pub(super) fn open_sources(&self, backups: Option<&Path>, scratch: &str) -> Result<Sources, BackupError> {
        let cluster = self.config.cluster_id().map_err(rejection_error)?.0;
        let backup_dir = backups.map(|path| self.open_backups(path)).transpose()?;
        let disk = self.environment.disk.clone();
        remove_files(&*disk, Path::new(scratch)).map_err(file_error(Path::new(scratch)))?;
        Ok(Sources {
            cluster,
            disk,
            scratch: PathBuf::from(scratch),
            archive: self.environment.log_archive_disk.clone(),
            backups: backup_dir
                .as_ref()
                .map(|backups| backups.backups_of(cluster))
                .transpose()?
                .unwrap_or_default(),
            backup_dir,
        })
    }

    /// Opens a directory of backups with the node's key. Blocks.
    pub(super) fn open_backups(&self, path: &Path) -> Result<BackupDirectory, BackupError> {
        let keys = fen_objects::load_backup_key(self.config.backup_key_path().as_deref())
            .map_err(rejection_error)?;
        Ok(BackupDirectory::from(path).with_encryption_keys(keys))
    }
}

impl NodeContext {
    /// Returns the state of a request, and starts it if it is new and no other is running.
    pub fn recover(self: &Arc<Self>, request: RecoveryRequest) -> RecoveryState {
        let mut job = self.recovery.job.lock();
        let is_reported =
            |job: &&Job| job.request_id == request.id || matches!(job.state, RecoveryState::Running(_));
        if let Some(job) = job.as_ref().filter(is_reported) {
            return job.state.clone();
        }
        let state = RecoveryState::Running("looking at what survives".to_owned());
        *job = Some(Job { request_id: request.id, is_confirmed: request.is_confirmed, state: state.clone() });
        let context = self.clone();
        tokio::spawn(async move {
            let state = Box::pin(run(&context, &request)).await.unwrap_or_else(|error| {
                tracing::error!(fault = %error, "recovery is not possible");
                RecoveryState::Failed(error.to_string())
            });
            if !matches!(state, RecoveryState::Running(_)) {
                let disk = context.recovery.environment.disk.clone();
                // The next request or start removes what is left.
                let _left = context.recovery.run_blocking(move || Ok(install::discard_scratch(&*disk))).await;
            }
            context.recovery.set_state(state);
        });
        state
    }
}

async fn run(context: &Arc<NodeContext>, request: &RecoveryRequest) -> Result<RecoveryState, BackupError> {
    let recovery = &context.recovery;
    let configured = recovery.config.backup.as_ref().map(|backup| backup.directory.clone());
    let backups = request.backups.clone().or(configured).or_else(|| context.last_backup_directory());
    let node = context.clone();
    let sources =
        recovery.run_blocking(move || node.recovery.open_sources(backups.as_deref(), SCRATCH_DIR)).await?;
    if let Some(named) = request.backups.as_ref().filter(|_| sources.backups.is_empty()) {
        return Err(rejection_error(format!(
            "{}: node {} finds no backup of this cluster there",
            named.display(),
            context.node_id.0
        )));
    }
    let sources = Arc::new(sources);
    let survey = Survey::take(context, &sources, request).await?;
    if survey.lost_groups.is_empty() {
        let disk = sources.disk.clone();
        let last = recovery.run_blocking(move || install::read_last_report(&*disk)).await?;
        // The caller may have been interrupted before it received this report.
        let is_repeated =
            |last: &RecoveryReport| request.is_confirmed && request.lost_nodes.is_subset(&last.lost_nodes);
        let report = last
            .filter(is_repeated)
            .unwrap_or_else(|| RecoveryReport::new(context.node_id.0, survey.lost_nodes));
        return Ok(RecoveryState::Finished(report));
    }
    survey.wait_until_archive_is_silent(context, &sources).await?;
    if !request.is_confirmed {
        return Ok(RecoveryState::Finished(
            rebuild::rebuild(context, &sources, survey, request).await?.report,
        ));
    }
    let carry_out = async {
        fence(context, &survey, &survey.lost_nodes, true).await?;
        settle_split(context, &survey).await?;
        let request = RecoveryRequest { lost_nodes: survey.lost_nodes.clone(), ..request.clone() };
        let survey = Survey::take(context, &sources, &request).await?;
        let rebuilt = rebuild::rebuild(context, &sources, survey, &request).await?;
        let sources = sources.clone();
        recovery.run_blocking(move || install::stage(&sources, rebuilt)).await
    };
    if let Err(error) = carry_out.await {
        if !has_unfinished_recovery(&*sources.disk) {
            // An earlier recovery may have given up the departing nodes.
            let nodes = &survey.lost_nodes - &survey.directory.departing_nodes;
            let _still_fenced = fence(context, &survey, &nodes, false).await;
            return Err(error);
        }
        tracing::warn!(fault = %error, "the recovery is stored despite an error");
    }
    context.restart_requested.notify_one();
    Ok(RecoveryState::Running(format!("node {} is restarting", context.node_id.0)))
}

/// Aborts a split whose new shard cannot have taken over. A cluster directory with a quorum could otherwise let it take over
/// while its parent is rebuilt with all its customers.
async fn settle_split(context: &NodeContext, survey: &Survey) -> Result<(), BackupError> {
    if survey.rebuilt_directory.is_some() {
        return Ok(());
    }
    let change =
        DirectoryChange::Recover { lost: BTreeSet::new(), node: context.node_id.0, shards: Vec::new() };
    let submitted =
        context.shard_router.submit_directory_change(&change, Instant::now() + DIRECTORY_TIMEOUT).await;
    submitted.map_err(rejection_error)
}

/// Makes all surviving nodes reject some nodes, or admit them again.
async fn fence(
    context: &NodeContext,
    survey: &Survey,
    nodes: &BTreeSet<u64>,
    is_given_up: bool,
) -> Result<(), BackupError> {
    let peers = Peers { router: &context.shard_router, directory: &survey.directory };
    let mut responses = peers.send_to_all(&Request::GiveUp { nodes: nodes.clone(), is_given_up }).await;
    for node in survey.nodes.keys() {
        let response =
            responses.remove(node).ok_or_else(|| rejection_error(format!("node {node} does not respond")))?;
        response
            .map_err(|error| rejection_error(format!("node {node} cannot fence the lost nodes: {error}")))?;
    }
    Ok(())
}
