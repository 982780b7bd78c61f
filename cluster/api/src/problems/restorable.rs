//! The latest time to which the whole bank can be restored, and what keeps it from advancing.
//!
//! Each replica checks its group's log archive against the last backup (`node/restorable.rs`). One replica's proof
//! suffices, so the best report counts for each group, and the worst group for the bank.

use super::diagnosis::Diagnosis;
use crate::cluster_status::{ClusterStatus, group_display_name};
use crate::wire;

/// A log archive that lags by more than this is reported. An archive file is written every few seconds, or as
/// configured.
const ARCHIVE_LAG_WARNING_MS: u64 = 120_000;

impl ClusterStatus {
    /// Returns the latest time to which the whole bank can be restored, in milliseconds since 1970, or `None` if no
    /// intact backup is known.
    pub fn restorable_until_ms(&self) -> Option<u64> {
        let backup_at_ms = self.latest_backup_reports().next()?.backup_at_ms?;
        let until_ms = |group| self.archive_health(group).map_or(0, |archive| archive.restorable_until_ms);
        let serving = self.groups.iter().filter(|group| !self.is_being_created(group));
        let archived_until_ms = serving.map(|group| until_ms(group.group)).min().unwrap_or(0);
        let is_intact = self.latest_backup_reports().all(|health| health.backup_fault.is_empty());
        is_intact.then_some(backup_at_ms.max(archived_until_ms))
    }

    /// Returns the report that describes a group's archive: a defect that only one replica can see, or else the best.
    pub fn archive_health(&self, group: u32) -> Option<&wire::LogArchiveHealth> {
        let archives = self.healths.iter().flat_map(|health| &health.archives);
        archives.filter(|archive| archive.group == group).max_by_key(|archive| {
            (archive.is_diverged, archive.is_keys, !archive.is_broken, archive.restorable_until_ms)
        })
    }

    pub(super) fn last_trial_restore(&self) -> Option<&wire::TrialRestore> {
        self.healths.iter().filter_map(|health| health.trial_restore.as_ref()).max_by_key(|trial| trial.at_ms)
    }

    /// Returns the reports of the nodes that know the latest backup. A node that was down knows only an earlier one.
    pub(super) fn latest_backup_reports(&self) -> impl Iterator<Item = &wire::HealthReply> {
        let latest = self.healths.iter().filter_map(|health| health.backup_at_ms).max();
        self.healths.iter().filter(move |health| latest.is_some() && health.backup_at_ms == latest)
    }
}

/// Reports a damaged backup, and each group whose archive is broken or stalled.
pub(super) fn restore_problems(status: &ClusterStatus) -> Vec<Diagnosis> {
    let damaged = status.latest_backup_reports().find(|health| !health.backup_fault.is_empty());
    let backup =
        damaged.map(|health| format!("the latest backup cannot be restored: {}", health.backup_fault));
    let unscheduled = status.healths.iter().filter(|health| !health.backup_schedule_fault.is_empty());
    let unscheduled =
        unscheduled.map(|health| format!("the scheduled backup fails: {}", health.backup_schedule_fault));
    let trial = status.last_trial_restore().filter(|trial| !trial.fault.is_empty());
    let trial = trial.map(|trial| format!("the last trial restore has failed: {}", trial.fault));
    // The logs of a standby or a fenced site do not follow the clock.
    let is_serving = status.reply.standby.is_none() && status.reply.fence.is_none();
    let archives = status.groups.iter().filter_map(|group| {
        let archive = status.archive_health(group.group)?;
        let (name, fault) = (group_display_name(group.group), &archive.fault);
        if archive.is_broken {
            return Some(format!("{name}: its latest changes cannot be restored: {fault}"));
        }
        let cause = if fault.is_empty() { String::new() } else { format!(": {fault}") };
        (is_serving && archive.behind_ms > ARCHIVE_LAG_WARNING_MS)
            .then(|| format!("{name}: its log archive is {} s behind{cause}", archive.behind_ms / 1_000))
    });
    let remedy = "payments are not affected; fix the cause, and see that a backup is taken: \
                  ops/runbooks/FenNotRestorable.md";
    backup
        .into_iter()
        .chain(unscheduled)
        .chain(trial)
        .chain(archives)
        .map(|what| Diagnosis::new("not_restorable", what, remedy))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn archive(group: u32, restorable_until_ms: u64) -> wire::LogArchiveHealth {
        wire::LogArchiveHealth { group, restorable_until_ms, ..Default::default() }
    }

    fn broken(group: u32, until_ms: u64) -> wire::LogArchiveHealth {
        wire::LogArchiveHealth { is_broken: true, fault: "gap".to_owned(), ..archive(group, until_ms) }
    }

    fn node(backup_at_ms: u64, archives: &[wire::LogArchiveHealth]) -> wire::HealthReply {
        wire::HealthReply {
            backup_at_ms: Some(backup_at_ms),
            archives: archives.to_vec(),
            ..Default::default()
        }
    }

    /// Returns the restorable time of a cluster with shards 1 and 2, and its problems.
    fn verdict(healths: &[wire::HealthReply]) -> (Option<u64>, String) {
        let groups = [1, 2].map(|group| wire::RaftGroupStatus { group, leader: 1, ..Default::default() });
        let status =
            ClusterStatus { groups: groups.to_vec(), healths: healths.to_vec(), ..Default::default() };
        let problems: Vec<String> = status.problems().into_iter().map(|problem| problem.what).collect();
        (status.restorable_until_ms(), problems.join("; "))
    }

    #[test]
    fn best_replica_of_the_worst_shard_sets_the_restorable_time() {
        let current = node(10, &[archive(1, 50), archive(2, 70)]);
        assert_eq!(verdict(&[current.clone(), node(10, &[broken(1, 20)])]), (Some(50), String::new()));
        let (until_ms, problem) = verdict(&[node(10, &[archive(1, 50), broken(2, 30)])]);
        assert_eq!(
            (until_ms, &problem[..]),
            (Some(30), "shard 2: its latest changes cannot be restored: gap")
        );
        assert_eq!(
            verdict(&[node(10, &[archive(1, 50)])]),
            (Some(10), String::new()),
            "shard 2 is unchecked"
        );
        assert_eq!(verdict(&[wire::HealthReply { backup_at_ms: None, ..current }]), (None, String::new()));
    }

    #[test]
    fn defect_that_only_one_node_sees_is_reported() {
        let current = node(10, &[archive(1, 50), archive(2, 70)]);
        for defect in [
            wire::LogArchiveHealth { is_keys: true, ..broken(1, 0) },
            wire::LogArchiveHealth { is_diverged: true, ..broken(1, 0) },
        ] {
            let (until_ms, problem) = verdict(&[current.clone(), node(10, &[defect])]);
            assert_eq!((until_ms, problem.is_empty()), (Some(10), false));
        }
        let damaged = |at_ms| wire::HealthReply { backup_fault: "gone".to_owned(), ..node(at_ms, &[]) };
        let (until_ms, problem) = verdict(&[current.clone(), damaged(10)]);
        assert_eq!((until_ms, &problem[..]), (None, "the latest backup cannot be restored: gone"));
        assert_eq!(
            verdict(&[current, damaged(5)]),
            (Some(50), String::new()),
            "an earlier backup was deleted"
        );
    }

    #[test]
    fn archive_lag_is_reported_only_if_all_replicas_agree() {
        let stalled =
            wire::LogArchiveHealth { behind_ms: 500_000, fault: "no mount".to_owned(), ..archive(1, 20) };
        let stalled = node(10, &[stalled]);
        assert_eq!(verdict(&[stalled.clone(), node(10, &[archive(1, 50)])]).1, "");
        assert_eq!(verdict(&[stalled]).1, "shard 1: its log archive is 500 s behind: no mount");
    }
}
