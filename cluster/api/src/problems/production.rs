//! What a cluster lacks for production, beyond its current problems. A test cluster is healthy without any of it.

use super::diagnosis::Diagnosis;
use super::zones::{ZONES_MIN, zone_quorum_problem};
use crate::cluster_status::ClusterStatus;
use crate::wire;

/// A nightly backup may fail once.
const BACKUP_AGE_MAX_MS: u64 = 2 * 86_400_000;
const TRIAL_AGE_MAX_MS: u64 = 35 * 86_400_000;

impl ClusterStatus {
    /// Returns the cluster's current problems, followed by everything else that it lacks for production.
    pub fn production_findings(&self) -> Vec<Diagnosis> {
        [self.diagnoses(), self.set_up_findings()].concat()
    }

    fn set_up_findings(&self) -> Vec<Diagnosis> {
        let directory = self.groups.iter().find(|group| group.group == 0);
        let mut findings: Vec<Diagnosis> =
            directory.and_then(|group| zone_quorum_problem(self, group)).into_iter().collect();
        let mut check = |is_missing: bool, code, what: &str, remedy| {
            findings.extend(is_missing.then(|| Diagnosis::new(code, what.to_owned(), remedy)));
        };
        check(
            self.zones().len() < ZONES_MIN
                || self.reply.nodes.iter().any(|node| self.zone_of(node.id).is_none()),
            "too_few_zones",
            "not all nodes have a zone, or they span fewer than three",
            "run nodes in three failure domains, set `zone` in each configuration, and run fen cluster restart",
        );
        check(
            self.healths.iter().any(|health| health.certificate_days.is_none()),
            "plaintext",
            "connections are not authenticated or encrypted, and backups need no key",
            "use certificates from fen cluster prepare or fen cluster issue",
        );
        check(
            self.reply.access != "closed",
            "roles_not_closed",
            "roles are not enforced, or an administrator may do everything without approval",
            "grant the roles and run fen access close: docs/access.md",
        );
        check(
            self.version_notice().is_some(),
            "upgrade_unfinished",
            "a node supports newer rules than the cluster uses",
            "install the same release on all nodes, and run fen cluster upgrade",
        );
        check(
            self.healths.iter().any(|health| health.archives.is_empty()),
            "no_archive",
            "not all nodes archive their logs, so a restore can lose everything since the last backup",
            "set [archive] directory on every node: ops/runbooks/Backup.md",
        );
        check(
            self.healths.iter().any(|health| health.backup_every_hours == 0),
            "no_backup_schedule",
            "not all nodes are configured to take backups and to try restoring them",
            "set [backup] directory on every node: ops/runbooks/Backup.md",
        );
        // A standby takes no backups.
        findings.extend(self.backup_finding().filter(|_| self.reply.standby.is_none()));
        findings
    }

    fn backup_finding(&self) -> Option<Diagnosis> {
        let oldest_ms = (self.reply.log_time / 1_000_000).saturating_sub(BACKUP_AGE_MAX_MS);
        let mut recent = self.latest_backup_reports().filter(|health| health.backup_at_ms > Some(oldest_ms));
        if !recent.any(|health| health.backup_is_checked) {
            return Some(Diagnosis::new(
                "no_backup",
                "there is no verified backup from the last two days".to_owned(),
                "schedule backups, or run fen cluster backup: ops/runbooks/Backup.md",
            ));
        }
        let is_recent =
            |trial: &wire::TrialRestore| trial.at_ms + TRIAL_AGE_MAX_MS > self.reply.log_time / 1_000_000;
        if !self.last_trial_restore().is_some_and(is_recent) {
            return Some(Diagnosis::new(
                "no_trial_restore",
                "no backup has been restored on trial in the last five weeks".to_owned(),
                "the cluster does that after a scheduled backup: ops/runbooks/Backup.md",
            ));
        }
        self.latest_backup_reports().all(|health| !health.checks_backup).then(|| {
            Diagnosis::new(
                "backup_unwatched",
                "no node can read the latest backup, so its loss would go unnoticed".to_owned(),
                "back up with the cluster's backup key, to a bucket or a directory that a node can read",
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn codes(change: impl FnOnce(&mut ClusterStatus)) -> Vec<&'static str> {
        let reply = wire::StatusReply {
            nodes: (1..=3).map(|id| wire::Node { id, ..Default::default() }).collect(),
            zones: ["a", "b", "c"].map(str::to_owned).to_vec(),
            access: "closed".to_owned(),
            log_time: 1_000_000 * BACKUP_AGE_MAX_MS,
            ..Default::default()
        };
        let health = wire::HealthReply {
            certificate_days: Some(90),
            archives: vec![wire::LogArchiveHealth::default()],
            backup_at_ms: Some(1),
            backup_is_checked: true,
            checks_backup: true,
            backup_every_hours: 24,
            trial_restore: Some(wire::TrialRestore::default()),
            ..Default::default()
        };
        let mut status = ClusterStatus { reply, healths: vec![health], ..Default::default() };
        change(&mut status);
        status.set_up_findings().iter().map(|finding| finding.code).collect()
    }

    #[test]
    fn each_omission_has_its_own_finding() {
        assert_eq!(codes(|_| {}), [""; 0]);
        assert_eq!(codes(|status| status.reply.zones[2] = "a".to_owned()), ["too_few_zones"]);
        assert_eq!(codes(|status| status.healths[0].certificate_days = None), ["plaintext"]);
        assert_eq!(codes(|status| status.reply.access = "administered".to_owned()), ["roles_not_closed"]);
        assert_eq!(codes(|status| status.healths[0].archives.clear()), ["no_archive"]);
        assert_eq!(codes(|status| status.reply.log_time += 1_000_000), ["no_backup"]);
        assert_eq!(codes(|status| status.healths[0].backup_is_checked = false), ["no_backup"]);
        assert_eq!(codes(|status| status.healths[0].checks_backup = false), ["backup_unwatched"]);
        assert_eq!(codes(|status| status.healths[0].backup_every_hours = 0), ["no_backup_schedule"]);
        assert_eq!(codes(|status| status.healths[0].trial_restore = None), ["no_trial_restore"]);
    }
}
