//! Decides when a shard's leader updates the key archive, and which files.
//!
//! **Invariants.** A shard has at most one update in flight, and it is not abandoned while the node runs. A hung archive
//! therefore blocks one thread for each shard, and a late write cannot overwrite a newer one from this node. The files of
//! a failed update stay outdated.

use super::key_archive::KEY_FILES_PER_SHARD;
use fen_api::ErrorCause;
use fen_base::error::ServeError;
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

/// The interval at which a leader checks all archived keys, in case a deposed leader has rewritten a file and could
/// not report it.
const FULL_CHECK_INTERVAL: Duration = Duration::from_mins(10);
/// The shortest and the longest delay after a failed update. Each attempt copies the keys of all outdated files.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(100);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(10);
/// How long an update may run before it is reported as overdue.
const UPDATE_OVERDUE_AFTER: Duration = Duration::from_mins(1);
/// How long updates must fail before the cluster status shows it. An election also fails an update.
const FAILURE_REPORT_DELAY: Duration = Duration::from_secs(30);

/// A shard's Raft term and its number of slots. All files are checked when either changes.
pub(super) type LeaderEpoch = (u64, u32);

/// The scope of one update.
#[derive(Clone, Debug)]
pub(super) struct KeyArchiveUpdate {
    pub(super) files: BTreeSet<u16>,
    pub(super) is_full_check: bool,
    /// Whether no full check has succeeded on this replica yet.
    pub(super) is_first_check: bool,
    epoch: LeaderEpoch,
    started_at: Instant,
}

type UpdateFuture = BoxFuture<'static, Result<(), ServeError>>;

/// The state of one replica's updates. See the module documentation.
#[derive(Default)]
pub(super) struct KeyArchiveSchedule {
    /// The numbers of the files that may be outdated, even after the update in flight.
    outdated_files: BTreeSet<u16>,
    last_full_check: Option<(Instant, LeaderEpoch)>,
    in_flight: Option<KeyArchiveUpdate>,
    /// Runs the update in flight. If it advanced only during a round, it could write keys long after it had read the
    /// records, and miss the deadline for reporting that write to a new leader.
    update_task: JoinSet<Result<(), ServeError>>,
    /// The time of the next attempt and the error, if the last update failed.
    failure: Option<(Instant, ServeError)>,
    /// The term of the last failed update, and the time since which all updates in that term have failed.
    failing_since: Option<(u64, Instant)>,
    retry_delay: Duration,
}

impl KeyArchiveSchedule {
    pub(super) fn mark_outdated(&mut self, files: impl IntoIterator<Item = u16>) {
        self.outdated_files.extend(files);
    }

    pub(super) fn has_update_in_flight(&self) -> bool {
        self.in_flight.is_some()
    }

    /// Returns the error of the last completed update, if it failed.
    pub(super) fn last_result(&self) -> Result<(), ServeError> {
        self.failure.as_ref().map_or(Ok(()), |(_, error)| Err(error.clone()))
    }

    /// Returns an error if the update in flight is overdue at `now`. The message is constant, so it is logged once.
    pub(super) fn check_not_overdue(&self, now: Instant) -> Result<(), ServeError> {
        if self.in_flight.as_ref().is_none_or(|update| now < update.started_at + UPDATE_OVERDUE_AFTER) {
            return Ok(());
        }
        let seconds = UPDATE_OVERDUE_AFTER.as_secs();
        Err(ServeError::unavailable(
            ErrorCause::Timeout,
            format!(
                "an update of the key archive has not completed within {seconds} s: erased keys may remain there"
            ),
        ))
    }

    /// Returns the error that needs an operator's attention at `now`: an overdue update, or updates that keep failing in
    /// the term in which this node is the leader.
    pub(super) fn lasting_error(&self, leader_term: Option<u64>, now: Instant) -> Option<ServeError> {
        if let Err(error) = self.check_not_overdue(now) {
            return Some(error);
        }
        let (term, since) = self.failing_since?;
        self.last_result().err().filter(|_| leader_term == Some(term) && now >= since + FAILURE_REPORT_DELAY)
    }

    /// Starts an update if one is due at `now`. [`Self::wait_for_update`] collects its result.
    pub(super) fn start_update_if_due(
        &mut self,
        epoch: LeaderEpoch,
        now: Instant,
        run: impl FnOnce(KeyArchiveUpdate) -> UpdateFuture,
    ) {
        if self.in_flight.is_some() || self.failure.as_ref().is_some_and(|(retry_at, _)| now < *retry_at) {
            return;
        }
        let is_full_check = self
            .last_full_check
            .is_none_or(|(time, checked)| checked != epoch || now > time + FULL_CHECK_INTERVAL);
        if is_full_check {
            self.mark_outdated(0..KEY_FILES_PER_SHARD);
        }
        if self.outdated_files.is_empty() {
            return;
        }
        let files = std::mem::take(&mut self.outdated_files);
        let update = KeyArchiveUpdate {
            files,
            is_full_check,
            is_first_check: self.last_full_check.is_none(),
            epoch,
            started_at: now,
        };
        self.in_flight = Some(update.clone());
        self.update_task.spawn(run(update));
    }

    /// Waits at most `wait_max` for the update in flight, and records its result if it has completed.
    pub(super) async fn wait_for_update(&mut self, wait_max: Duration) {
        let Ok(Some(result)) = timeout(wait_max, self.update_task.join_next()).await else { return };
        let Some(update) = self.in_flight.take() else { return };
        if let Err(error) = result.map_err(ServeError::internal).flatten() {
            let (term, _slot_count) = update.epoch;
            if self.failing_since.is_none_or(|(failed_term, _)| failed_term != term) {
                self.failing_since = Some((term, Instant::now()));
            }
            self.mark_outdated(update.files);
            self.retry_delay = (self.retry_delay * 2).clamp(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
            self.failure = Some((Instant::now() + self.retry_delay, error));
            return;
        }
        (self.failure, self.failing_since, self.retry_delay) = (None, None, Duration::ZERO);
        if update.is_full_check {
            self.last_full_check = Some((Instant::now(), update.epoch));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use tokio::sync::oneshot;

    type ResultSender = oneshot::Sender<Result<(), ServeError>>;

    /// Returns the files of the update that is due, if any, and a sender that completes it.
    fn start(schedule: &mut KeyArchiveSchedule, now: Instant) -> Option<(BTreeSet<u16>, ResultSender)> {
        let mut started = None;
        schedule.start_update_if_due((1, 4_096), now, |update| {
            let (sender, result) = oneshot::channel::<Result<(), ServeError>>();
            started = Some((update.files, sender));
            async move { result.await.unwrap() }.boxed()
        });
        started
    }

    #[tokio::test]
    async fn update_runs_between_rounds() {
        let (mut schedule, (sender, completed)) = (KeyArchiveSchedule::default(), oneshot::channel::<()>());
        schedule.start_update_if_due((1, 4_096), Instant::now(), |_update| {
            async move { sender.send(()).map_err(|()| ServeError::Busy) }.boxed()
        });
        completed.await.unwrap();
    }

    #[tokio::test]
    async fn hung_update_is_reported_until_it_completes() {
        let (mut schedule, now) = (KeyArchiveSchedule::default(), Instant::now());
        let (_files, sender) = start(&mut schedule, now).unwrap();
        assert_eq!(schedule.check_not_overdue(now), Ok(()));
        let error = schedule.check_not_overdue(now + UPDATE_OVERDUE_AFTER).unwrap_err();
        assert_eq!(schedule.check_not_overdue(now + UPDATE_OVERDUE_AFTER * 2), Err(error));
        sender.send(Ok(())).unwrap();
        schedule.wait_for_update(Duration::MAX).await;
        assert_eq!(schedule.check_not_overdue(now + UPDATE_OVERDUE_AFTER * 2), Ok(()));
    }

    #[tokio::test]
    async fn hung_update_is_not_repeated() {
        let (mut schedule, now) = (KeyArchiveSchedule::default(), Instant::now());
        let (files, sender) = start(&mut schedule, now).unwrap();
        assert_eq!(files.len(), usize::from(KEY_FILES_PER_SHARD));
        schedule.wait_for_update(Duration::ZERO).await;
        schedule.mark_outdated([7]);
        assert!(start(&mut schedule, now + Duration::from_hours(24)).is_none());
        sender.send(Ok(())).unwrap();
        schedule.wait_for_update(Duration::MAX).await;
        let (files, _sender) = start(&mut schedule, now).unwrap();
        assert_eq!(files, BTreeSet::from([7]), "the file changed after the update had started");
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_lasting_failure_of_the_leader_is_reported() {
        let mut schedule = KeyArchiveSchedule::default();
        let failure = || Err(ServeError::Busy);
        for (result, expected) in [(failure(), None), (failure(), Some(ServeError::Busy)), (Ok(()), None)] {
            start(&mut schedule, Instant::now()).unwrap().1.send(result).unwrap();
            schedule.wait_for_update(RETRY_DELAY_MIN).await;
            assert_eq!(schedule.lasting_error(Some(1), Instant::now()), expected);
            assert_eq!(schedule.lasting_error(Some(2), Instant::now()), None);
            assert_eq!(schedule.lasting_error(None, Instant::now()), None);
            tokio::time::advance(FAILURE_REPORT_DELAY).await;
        }
    }

    #[tokio::test]
    async fn failed_update_is_retried_after_a_delay() {
        let (mut schedule, now) = (KeyArchiveSchedule::default(), Instant::now());
        schedule.last_full_check = Some((now, (1, 4_096)));
        schedule.mark_outdated([7]);
        start(&mut schedule, now).unwrap().1.send(Err(ServeError::Busy)).unwrap();
        schedule.wait_for_update(Duration::MAX).await;
        assert!(start(&mut schedule, now).is_none());
        assert_eq!(schedule.last_result(), Err(ServeError::Busy));
        let (files, sender) = start(&mut schedule, Instant::now() + RETRY_DELAY_MAX).unwrap();
        assert_eq!(files, BTreeSet::from([7]));
        sender.send(Ok(())).unwrap();
        schedule.wait_for_update(Duration::MAX).await;
        assert_eq!(schedule.last_result(), Ok(()));
        assert!(start(&mut schedule, now).is_none());
    }
}
