//! Work that goes on behind the pages: payment files that are carried out, days that are closed.
//!
//! Where it stands is in the books; what is kept here is only what this process is at, and why something stopped. A file that was
//! stopped goes on when somebody asks for it again, here or elsewhere.

use crate::session::Session;
use fen_api::Network;
use fen_book::BusinessDate;
use fen_book::batches::BatchEntry;
use fen_connection::Connection;
use fen_payments::run_at_low_priority;
use fen_workflows::day_end::{self, DayEndProgress};
use fen_workflows::files::{PaymentFiles, LoadedRules};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::runtime::Handle;

/// Uploads that are remembered once they were submitted.
const SUBMITTED_MAX: usize = 256;

/// How a piece of work ended, or that it goes on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum JobState {
    Running,
    Stopped(String),
}

/// Days that are being closed, or were.
#[derive(Clone, Debug)]
pub(super) struct DayEndJob {
    pub(super) through: BusinessDate,
    pub(super) progress: DayEndProgress,
    /// Whether it goes on, and if it was stopped why.
    pub(super) state: Option<JobState>,
}

/// See the module.
#[derive(Clone, Default)]
pub(super) struct BackgroundJobs(Arc<JobRegistry>);

#[derive(Default)]
struct JobRegistry {
    files: Mutex<BTreeMap<u128, JobState>>,
    days: Mutex<Option<DayEndJob>>,
    submitted: Mutex<Submitted>,
}

/// Uploads that were submitted: one that is sent again is known, though it lies here no more.
#[derive(Default)]
pub(super) struct Submitted(BTreeMap<u128, BatchEntry>);

impl Submitted {
    pub(super) fn get(&self, upload: u128) -> Option<&BatchEntry> {
        self.0.get(&upload)
    }

    pub(super) fn insert(&mut self, upload: u128, entry: BatchEntry) {
        if self.0.len() >= SUBMITTED_MAX {
            // Their names rise with time.
            self.0.pop_first();
        }
        self.0.insert(upload, entry);
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Books for work of many commands, each of which is done before the next.
fn sequential_connection(session: &Session) -> Arc<dyn Connection> {
    match &session.cluster {
        Some(client) => Arc::new(Network::on(Handle::current(), client.clone()).in_order()),
        None => session.books.clone(),
    }
}

impl BackgroundJobs {
    /// Held while a file is submitted: the folder of files has room for one draft.
    pub(super) fn lock_submissions(&self) -> MutexGuard<'_, Submitted> {
        locked(&self.0.submitted)
    }

    /// What this process is at with a file, or why it was stopped.
    pub(super) fn file_state(&self, key: u128) -> Option<JobState> {
        locked(&self.0.files).get(&key).cloned()
    }

    /// The days that are being closed here, or were closed last.
    pub(super) fn day_end_job(&self) -> Option<DayEndJob> {
        locked(&self.0.days).clone()
    }

    /// Carries out what of a file is due, unless that goes on already.
    pub(super) fn execute_file(&self, session: &Session, directory: PathBuf, entry: BatchEntry) {
        let (connection, jobs, key) = (sequential_connection(session), self.clone(), entry.file.key);
        let (sums, user) = (session.sums.clone(), session.principal.clone());
        if locked(&self.0.files).insert(key, JobState::Running) == Some(JobState::Running) {
            return;
        }
        tokio::task::spawn_blocking(move || {
            let result = run_at_low_priority(|| PaymentFiles::new(&*connection, directory).resume(&entry));
            sums.invalidate(&user);
            let mut files = locked(&jobs.0.files);
            match result {
                Ok(_finished) => files.remove(&key),
                Err(error) => files.insert(key, JobState::Stopped(error.to_string())),
            };
        });
    }

    /// Closes all days up to this one. False where days are being closed already.
    pub(super) fn close_days(
        &self,
        session: &Session,
        directory: PathBuf,
        import_rules: LoadedRules,
        through: BusinessDate,
    ) -> bool {
        let (connection, jobs) = (sequential_connection(session), self.clone());
        let (sums, user) = (session.sums.clone(), session.principal.clone());
        let job = DayEndJob { through, progress: DayEndProgress::default(), state: Some(JobState::Running) };
        {
            let mut days = locked(&self.0.days);
            if days.as_ref().is_some_and(|day_end_job| day_end_job.state == Some(JobState::Running)) {
                return false;
            }
            *days = Some(job.clone());
        }
        tokio::task::spawn_blocking(move || {
            let report_progress = |progress: &DayEndProgress, state: Option<JobState>| {
                *locked(&jobs.0.days) = Some(DayEndJob { progress: progress.clone(), state, ..job.clone() });
            };
            // Payment files that are due on these days are part of it.
            let closed = run_at_low_priority(|| {
                let bank = PaymentFiles::new(&*connection, directory);
                day_end::close(&*connection, &bank, &import_rules, through, &mut |progress| {
                    report_progress(progress, Some(JobState::Running));
                })
            });
            sums.invalidate(&user);
            match closed {
                Ok(progress) => report_progress(&progress, None),
                Err(error) => {
                    let last_progress = jobs.day_end_job().map(|day_end_job| day_end_job.progress).unwrap_or_default();
                    report_progress(&last_progress, Some(JobState::Stopped(error.to_string())));
                }
            }
        });
        true
    }
}
