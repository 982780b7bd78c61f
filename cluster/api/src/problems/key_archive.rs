//! A failing archive of customer keys, as reported in a health reply.
//!
//! The reply has no field for it, so a shard's leader adds a second entry for the shard to `archives`, with the largest
//! possible lag. Releases up to 0.3.0 use each shard's smallest lag, and so ignore that entry.

use super::diagnosis::Diagnosis;
use crate::wire;

const KEY_ARCHIVE_MARKER_MS: u64 = u64::MAX;

/// Returns the entry with which a node reports that it cannot archive a shard's customer keys.
pub fn key_archive_failure(group: u32, error: String) -> wire::LogArchiveHealth {
    wire::LogArchiveHealth { group, behind_ms: KEY_ARCHIVE_MARKER_MS, fault: error, is_diverged: false }
}

/// Returns the entries of a health reply that describe archived logs.
pub fn log_archives(health: &wire::HealthReply) -> impl Iterator<Item = &wire::LogArchiveHealth> + Clone {
    health.archives.iter().filter(|archive| archive.behind_ms != KEY_ARCHIVE_MARKER_MS)
}

/// Reports each shard whose customer keys a node cannot archive.
pub(super) fn key_archive_problems(health: &wire::HealthReply) -> impl Iterator<Item = Diagnosis> {
    let (node, archives) = (health.node, health.archives.iter());
    archives.filter(|archive| archive.behind_ms == KEY_ARCHIVE_MARKER_MS).map(move |archive| {
        Diagnosis::new(
            "key_archive_failing",
            format!("shard {}: node {node} cannot archive its customer keys: {}", archive.group, archive.fault),
            "a standby or a restored cluster would lack new customer details; check that the node can write to \
             customer-keys in the [archive] directory: ops/runbooks/FenKeyArchiveFailing.md",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_status::ClusterStatus;

    #[test]
    fn failing_key_archive_is_reported_apart_from_the_log_archive() {
        let failure = key_archive_failure(1, "permission denied".to_owned());
        let current_log = wire::LogArchiveHealth { group: 1, ..Default::default() };
        for archives in [vec![current_log, failure.clone()], vec![failure]] {
            let healths = vec![wire::HealthReply { node: 2, archives, ..Default::default() }];
            let diagnoses = ClusterStatus { healths, ..ClusterStatus::default() }.diagnoses();
            let found: Vec<_> =
                diagnoses.iter().map(|found| (found.code, found.problem.what.as_str())).collect();
            let description = "shard 1: node 2 cannot archive its customer keys: permission denied";
            assert_eq!(found, [("key_archive_failing", description)]);
        }
    }
}
