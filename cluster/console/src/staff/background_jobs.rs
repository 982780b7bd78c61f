//! Background jobs of the console: executing payment files and closing days.
//!
//! Progress is stored in the ledger. This module tracks only what this process is running and why a job
//! stopped. A stopped file resumes when a user requests it again, on this node or another.

use crate::session::Session;
use fen_api::{Client, ClusterConnection};
use fen_book::BusinessDate;
use fen_book::payment_files::BatchEntry;
use fen_connection::Connection;
use fen_payments::rules::PaymentFileRules;
use fen_payments::run_at_low_priority;
use fen_workflows::day_end::{self, DayEndProgress};
use fen_workflows::files::PaymentFiles;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::runtime::Handle;

/// The maximum number of submitted uploads that are remembered.
const REMEMBERED_UPLOADS_MAX: usize = 256;

/// The state of a job: running, or stopped with a reason.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum JobState {
    Running,
    Stopped(String),
}

/// A running or finished day-end job.
#[derive(Clone, Debug)]
pub(super) struct DayEndJob {
    pub(super) last_date_to_close: BusinessDate,
    pub(super) progress: DayEndProgress,
    /// Whether the job is still running and, if it stopped, why.
    pub(super) state: Option<JobState>,
}

/// The console's background jobs. See the module documentation.
#[derive(Clone, Default)]
pub(super) struct BackgroundJobs(Arc<JobRegistry>);

#[derive(Default)]
struct JobRegistry {
    payment_file_jobs: Mutex<BTreeMap<u128, JobState>>,
    day_end_job: Mutex<Option<DayEndJob>>,
    submitted_uploads: Mutex<SubmittedUploads>,
}

/// Submitted uploads, so that a resubmission is recognised even after the uploaded file was removed.
#[derive(Default)]
pub(super) struct SubmittedUploads(BTreeMap<u128, BatchEntry>);

impl SubmittedUploads {
    pub(super) fn get(&self, upload: u128) -> Option<&BatchEntry> {
        self.0.get(&upload)
    }

    pub(super) fn insert(&mut self, upload: u128, entry: BatchEntry) {
        if self.0.len() >= REMEMBERED_UPLOADS_MAX {
            // Upload ids increase with time.
            self.0.pop_first();
        }
        self.0.insert(upload, entry);
    }
}

fn lock_ignoring_poison<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Takes the lock that is held while a file is registered. A process has one draft in the payment file
/// directory, whichever listener or API submits the file.
pub(super) fn lock_file_registration() -> MutexGuard<'static, ()> {
    static FILE_REGISTRATION_LOCK: Mutex<()> = Mutex::new(());
    lock_ignoring_poison(&FILE_REGISTRATION_LOCK)
}

/// Returns a connection for jobs of many commands, each of which completes before the next starts.
pub(super) fn sequential_connection(
    cluster: Option<&Client>,
    books: &Arc<dyn Connection>,
) -> Arc<dyn Connection> {
    let Some(client) = cluster else { return books.clone() };
    Arc::new(ClusterConnection::from_client(Handle::current(), client.clone()).with_sequential_commands())
}

impl BackgroundJobs {
    /// Locks the record of submitted uploads, so that a form that is sent twice submits its file once.
    pub(super) fn lock_submitted_uploads(&self) -> MutexGuard<'_, SubmittedUploads> {
        lock_ignoring_poison(&self.0.submitted_uploads)
    }

    /// Returns this process's job state for a file: running, or why it stopped.
    pub(super) fn file_job_state(&self, key: u128) -> Option<JobState> {
        lock_ignoring_poison(&self.0.payment_file_jobs).get(&key).cloned()
    }

    /// Returns the running or most recent day-end job of this process.
    pub(super) fn day_end_job(&self) -> Option<DayEndJob> {
        lock_ignoring_poison(&self.0.day_end_job).clone()
    }

    /// Executes the due items of a file, unless a job for it is already running.
    pub(super) fn start_file_job(&self, session: &Session, directory: PathBuf, entry: BatchEntry) {
        let connection = sequential_connection(session.cluster_client.as_ref(), &session.ledger_connection);
        let (jobs, key) = (self.clone(), entry.file.key);
        let (sums, user, customers) =
            (session.memory.totals.clone(), session.principal.clone(), session.customer_file.clone());
        if lock_ignoring_poison(&self.0.payment_file_jobs).insert(key, JobState::Running)
            == Some(JobState::Running)
        {
            return;
        }
        tokio::task::spawn_blocking(move || {
            let result = run_at_low_priority(|| {
                PaymentFiles::new(&*connection, directory, customers).execute_due_items(&entry)
            });
            sums.invalidate_for_user(&user);
            let mut files = lock_ignoring_poison(&jobs.0.payment_file_jobs);
            match result {
                Ok(_finished) => files.remove(&key),
                Err(error) => files.insert(key, JobState::Stopped(error.to_string())),
            };
        });
    }

    /// Closes all days through `last_date_to_close`. Returns `false` if a day-end job is already running.
    pub(super) fn start_day_end_job(
        &self,
        session: &Session,
        directory: PathBuf,
        import_rules: PaymentFileRules,
        last_date_to_close: BusinessDate,
    ) -> bool {
        let connection = sequential_connection(session.cluster_client.as_ref(), &session.ledger_connection);
        let jobs = self.clone();
        let (sums, user, customers) =
            (session.memory.totals.clone(), session.principal.clone(), session.customer_file.clone());
        let job = DayEndJob {
            last_date_to_close,
            progress: DayEndProgress::default(),
            state: Some(JobState::Running),
        };
        {
            let mut days = lock_ignoring_poison(&self.0.day_end_job);
            if days.as_ref().is_some_and(|day_end_job| day_end_job.state == Some(JobState::Running)) {
                return false;
            }
            *days = Some(job.clone());
        }
        tokio::task::spawn_blocking(move || {
            let report_progress = |progress: &DayEndProgress, state: Option<JobState>| {
                *lock_ignoring_poison(&jobs.0.day_end_job) =
                    Some(DayEndJob { progress: progress.clone(), state, ..job.clone() });
            };
            // Day-end includes the payment files that are due on these days.
            let closed = run_at_low_priority(|| {
                let bank = PaymentFiles::new(&*connection, directory, customers);
                day_end::close_days_through(
                    &*connection,
                    &bank,
                    &import_rules,
                    last_date_to_close,
                    &mut |progress| {
                        report_progress(progress, Some(JobState::Running));
                    },
                )
            });
            sums.invalidate_for_user(&user);
            match closed {
                Ok(progress) => report_progress(&progress, None),
                Err(error) => {
                    let last_progress = jobs.day_end_job().map_or_default(|day_end_job| day_end_job.progress);
                    report_progress(&last_progress, Some(JobState::Stopped(error.to_string())));
                }
            }
        });
        true
    }
}
