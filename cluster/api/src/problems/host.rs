//! Problems of the nodes' hosts: clock skew, low disk space, expiring certificates, and those that a node reports
//! about itself.

use super::diagnosis::Diagnosis;
use crate::wire;
use fen_terms::shown::{count, plural};

/// A node whose clock is off by more than this is reported. Network-synchronised clocks differ by a few milliseconds.
const CLOCK_SKEW_WARNING_MS: i64 = 250;
/// A disk is reported when its free space is below both its size divided by this number and `LOW_DISK_THRESHOLD_BYTES`.
const LOW_DISK_THRESHOLD_DIVISOR: u64 = 10;
const LOW_DISK_THRESHOLD_BYTES: u64 = 5 << 30;
/// A certificate that expires within this many days should be renewed.
const CERTIFICATE_EXPIRY_WARNING_DAYS: i32 = 21;

/// Returns the largest difference between the clocks of two responding nodes, in milliseconds.
pub(super) fn clock_spread_ms(healths: &[wire::HealthReply]) -> u64 {
    if let Some((_, difference_ms)) = clock_difference_of_two_nodes(healths) {
        return difference_ms;
    }
    let offsets = || healths.iter().map(|health| health.clock_ahead_ms);
    offsets().max().unwrap_or(0).abs_diff(offsets().min().unwrap_or(0))
}

/// Returns the ids of the only two responding nodes and the difference between their clocks in milliseconds, if each
/// reports its offset from the other. Nodes that can compare with a third clock report no offset for the correct one.
fn clock_difference_of_two_nodes(healths: &[wire::HealthReply]) -> Option<([u64; 2], u64)> {
    let [first, second] = healths else { return None };
    let (first_ms, second_ms) = (first.clock_ahead_ms.unsigned_abs(), second.clock_ahead_ms.unsigned_abs());
    let is_mirrored =
        first.clock_ahead_ms.saturating_add(second.clock_ahead_ms).unsigned_abs() < first_ms.min(second_ms);
    is_mirrored.then_some(([first.node, second.node], first_ms.max(second_ms)))
}

/// Reports each node whose clock differs from most others, or two nodes that differ from each other.
pub(super) fn clock_skew_problems(healths: &[wire::HealthReply]) -> Vec<Diagnosis> {
    let threshold_ms = CLOCK_SKEW_WARNING_MS.unsigned_abs();
    let seconds = |ms: u64| format!("{}.{:03}", ms / 1_000, ms % 1_000);
    if let Some(([first, second], ms)) = clock_difference_of_two_nodes(healths)
        && ms > threshold_ms
    {
        return vec![Diagnosis::new(
            "clock_skew",
            format!("the clocks of nodes {first} and {second} differ by {} s", seconds(ms)),
            "check both clocks (chronyc tracking, timedatectl); without a third node, the one with the wrong \
             clock can still lead and assign timestamps",
        )];
    }
    let problem = |health: &wire::HealthReply| {
        let direction = if health.clock_ahead_ms > 0 { "ahead of" } else { "behind" };
        let offset = seconds(health.clock_ahead_ms.unsigned_abs());
        Diagnosis::new(
            "clock_skew",
            format!("node {}: its clock is {offset} s {direction} most other nodes", health.node),
            "correct the clock (chronyc tracking, timedatectl); a node with a large clock skew does \
             not lead any group",
        )
    };
    healths.iter().filter(|health| health.clock_ahead_ms.unsigned_abs() > threshold_ms).map(problem).collect()
}

/// Reports conditions that may soon stop a node (low disk space, an expiring certificate), and the rejections and
/// stopped or blocked replicas that the node itself reports.
pub(super) fn append_host_problems(health: &wire::HealthReply, problems: &mut Vec<Diagnosis>) {
    let node = health.node;
    let free = health.disk_free_bytes;
    if health.disk_bytes > 0
        && free < LOW_DISK_THRESHOLD_BYTES
        && free < health.disk_bytes / LOW_DISK_THRESHOLD_DIVISOR
    {
        problems.push(Diagnosis::new(
            "disk_low",
            format!(
                "node {node}: only {} MiB of disk space is free ({} %)",
                count(free >> 20),
                free.saturating_mul(100) / health.disk_bytes
            ),
            "free disk space: a node with a full disk rejects writes (fen archive moves old history away)",
        ));
    }
    if let Some(days) = health.certificate_days.filter(|days| *days < CERTIFICATE_EXPIRY_WARNING_DAYS) {
        let expiry = if days < 0 {
            "has expired".to_owned()
        } else {
            format!("expires in {days} {}", plural(u64::from(days.unsigned_abs()), "day", "days"))
        };
        problems.push(Diagnosis::new(
            "certificate_expiring",
            format!("node {node}: its certificate {expiry}"),
            "replace it with one from fen cluster issue; the node reloads it automatically",
        ));
    }
    let rejected = |reason: &String| {
        Diagnosis::new(
            "node_excluded",
            format!("node {node}: {reason}"),
            "follow the remedy in the message; until then do not rely on the node's replicas",
        )
    };
    problems.extend(health.refusals.iter().map(rejected));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_status::ClusterStatus;

    #[test]
    fn clock_skew_between_two_nodes_is_reported_once_and_names_both() {
        let report = |offsets_ms: &[i64]| {
            let health = |(node, ms): (u64, &i64)| wire::HealthReply {
                node,
                clock_ahead_ms: *ms,
                ..Default::default()
            };
            let status = ClusterStatus {
                healths: (1..).zip(offsets_ms).map(health).collect(),
                ..ClusterStatus::default()
            };
            let problems: Vec<String> = status.problems().into_iter().map(|problem| problem.what).collect();
            (problems.join("; "), status.clock_spread_ms())
        };
        assert_eq!(
            report(&[-30_000, 30_002]),
            ("the clocks of nodes 1 and 2 differ by 30.002 s".to_owned(), 30_002)
        );
        assert_eq!(report(&[-200, 200]), (String::new(), 200));
        let (problems, spread_ms) = report(&[-2, 30_000]);
        assert_eq!(
            problems, "node 2: its clock is 30.000 s ahead of most other nodes",
            "both reach a third node"
        );
        assert_eq!(spread_ms, 30_002);
    }

    #[test]
    fn low_disk_clock_skew_and_expiring_certificate_are_reported() {
        let healthy = |node| {
            let groups = vec![wire::RaftGroupHealth { group: 1, ..Default::default() }];
            wire::HealthReply { node, groups, ..Default::default() }
        };
        let degraded = wire::HealthReply {
            disk_free_bytes: 3 << 30,
            disk_bytes: 100 << 30,
            clock_ahead_ms: -3_600_000,
            certificate_days: Some(2),
            refusals: vec!["rejected by node 1: a different data directory".to_owned()],
            ..healthy(2)
        };
        let group =
            wire::RaftGroupStatus { group: 1, leader: 1, voters: vec![1, 2, 3], ..Default::default() };
        let status = ClusterStatus {
            groups: vec![group],
            silent: vec![(3, "nothing".to_owned())],
            healths: vec![healthy(1), degraded],
            ..ClusterStatus::default()
        };
        let found: Vec<String> = status.problems().into_iter().map(|problem| problem.what).collect();
        assert_eq!(
            found,
            [
                "node 3 is not responding: nothing",
                "shard 1: one more node failure will stop it",
                "node 2: its clock is 3600.000 s behind most other nodes",
                "node 2: only 3,072 MiB of disk space is free (3 %)",
                "node 2: its certificate expires in 2 days",
                "node 2: rejected by node 1: a different data directory",
            ]
        );
    }
}
