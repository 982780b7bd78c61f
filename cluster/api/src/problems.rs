//! Cluster problems that need an operator's attention, most severe first, each with a remedy.
//!
//! The primary check is whether customers can pay, that is, whether each shard can commit now. The other checks find
//! conditions that may soon stop payments.

mod diagnosis;
mod host;
mod production;
mod restorable;
mod zones;

pub use diagnosis::{Diagnosis, Problem};

use crate::cluster_status::{ClusterStatus, decode_rejected_node, group_display_name};
use crate::wire;
use fen_terms::shown::count;
use std::collections::{BTreeMap, BTreeSet};

/// A replica that lags by more log entries than this is reported. A smaller lag is normal replication in flight.
const REPLICA_LAG_WARNING_ENTRIES: u64 = 1_000;
/// A shard whose timestamps are further ahead of the wall clock than this is reported. Timestamps briefly run ahead
/// when many transfers are posted at once.
const TIMESTAMP_LEAD_WARNING_MS: u64 = 1_000;
/// A standby site that lags by more than this is reported. A standby is normally a few seconds behind.
const STANDBY_LAG_WARNING_MS: u64 = 60_000;

const UNDER_REPLICATED_CODE: &str = "under_replicated";

impl ClusterStatus {
    /// Returns the cluster's problems with their codes, most severe first.
    pub fn diagnoses(&self) -> Vec<Diagnosis> {
        collect_problems(self)
    }

    /// Like [`Self::diagnoses`], without the codes.
    pub fn problems(&self) -> Vec<Problem> {
        self.diagnoses().into_iter().map(|diagnosis| diagnosis.problem).collect()
    }

    /// Returns the largest difference between the clocks of two responding nodes, in milliseconds.
    pub fn clock_spread_ms(&self) -> u64 {
        host::clock_spread_ms(&self.healths)
    }

    /// Returns whether the cluster is initialised and has no problems. Under-replication alone is no failure: a cluster
    /// may have been reduced on purpose, and cannot record that.
    pub fn is_healthy(&self) -> bool {
        self.diagnoses().iter().all(|diagnosis| diagnosis.code == UNDER_REPLICATED_CODE)
            && !self.reply.nodes.is_empty()
    }
}

fn collect_problems(status: &ClusterStatus) -> Vec<Diagnosis> {
    let serving = status.groups.iter().filter(|group| !status.is_being_created(group));
    let mut problems: Vec<Diagnosis> =
        serving.filter_map(|group| cannot_commit_problem(status, group)).collect();
    problems.extend(blocking_split_problem(status).or_else(|| waiting_split_problem(status)));
    if status.has_left {
        problems.push(Diagnosis::new(
            "node_removed",
            format!("node {} has left the cluster: its view of the other nodes is stale", status.reply.node),
            "stop it (systemctl stop fen) and query another node",
        ));
    }
    let rejected = node_rejection_reasons(status);
    // A node that its peers reject is not also reported as unresponsive: the peers' reason explains why it does not
    // respond, and that starting it will not help.
    let is_rejected = |node: &u64| rejected.iter().any(|reason| decode_rejected_node(reason) == Some(*node));
    let rejection_problems = rejected.iter().map(|reason| {
        Diagnosis::new(
            "node_rejected",
            (*reason).clone(),
            "follow the remedy in the message; until then its peers reject its connections",
        )
    });
    problems.extend(rejection_problems);
    let unresponsive = status.silent.iter().filter(|(node, _)| !is_rejected(node)).map(|(node, error)| {
        Diagnosis::new(
            "node_unresponsive",
            format!("node {node} is not responding: {error}"),
            "start it (systemctl start fen); if its addresses have changed: fen cluster move-node; if its disk is lost: fen cluster replace-node",
        )
    });
    problems.extend(unresponsive);
    problems.extend(unreachable_replica_problems(status));
    problems.extend(future_timestamp_problems(status));
    problems.extend(status.groups.iter().filter_map(|group| network_partition_problem(status, group)));
    for group in &status.groups {
        problems.extend(replica_problems(status, group));
    }
    problems.extend(status.reply.under_replicated_shards.iter().map(under_replication_problem));
    let shards = status.groups.iter().filter(|group| group.group > 0);
    problems.extend(shards.filter_map(|shard| zones::zone_quorum_problem(status, shard)));
    problems.extend(host::clock_skew_problems(&status.healths));
    for health in &status.healths {
        host::append_host_problems(health, &mut problems);
    }
    problems.extend(restorable::restore_problems(status));
    problems.extend(fenced_or_lagging_site_problem(status));
    problems.extend(stalled_standby_problems(status));
    problems
}

/// Reports a shard split that is blocking the payments of the customers who move to the new shard.
fn blocking_split_problem(status: &ClusterStatus) -> Option<Diagnosis> {
    let split = status.reply.split.as_ref().filter(|split| split.blocks_customers)?;
    Some(Diagnosis::new(
        "split_blocks_customers",
        format!(
            "customers that move from {} to {} cannot pay until the split completes",
            group_display_name(split.parent),
            group_display_name(split.shard)
        ),
        "this normally takes seconds; if it persists, start the new shard's nodes or run fen cluster cancel-split",
    ))
}

/// Reports a shard split whose new shard has no leader. The parent still serves the customers who are to move.
fn waiting_split_problem(status: &ClusterStatus) -> Option<Diagnosis> {
    let split = status.reply.split.as_ref()?;
    let is_waiting =
        |group: &wire::RaftGroupStatus| status.is_being_created(group) && !status.can_commit(group);
    status.groups.iter().any(is_waiting).then(|| {
        Diagnosis::new(
            "split_waiting",
            format!(
                "the split of {} is waiting for the replicas of {}, which has no customers yet",
                group_display_name(split.parent),
                group_display_name(split.shard)
            ),
            "if this persists, start the new shard's nodes or run fen cluster cancel-split",
        )
    })
}

/// Reports each standby site of this cluster that has a replication error.
fn stalled_standby_problems(status: &ClusterStatus) -> impl Iterator<Item = Diagnosis> {
    status.reply.standbys.iter().filter(|standby| !standby.fault.is_empty()).map(|standby| {
        Diagnosis::new(
            "standby_stalled",
            format!("standby {} cannot follow this site: {}", standby.site, standby.fault),
            "a failover would lose data: ops/runbooks/FenStandbyBehind.md",
        )
    })
}

/// Reports that this site is fenced (stopped from serving clients), or is a standby whose replication fails or lags.
fn fenced_or_lagging_site_problem(status: &ClusterStatus) -> Option<Diagnosis> {
    if let Some(fence) = &status.reply.fence {
        let successor = if fence.site.is_empty() { "another site" } else { &fence.site };
        return Some(Diagnosis::new(
            "site_fenced",
            format!("this site is fenced: {successor} has taken over"),
            "customers are served by that site; to fail back, see ops/runbooks/SecondSite.md",
        ));
    }
    let standby = status.reply.standby.as_ref()?;
    let seconds = count(standby.behind_ms / 1_000);
    let description = if !standby.fault.is_empty() {
        format!("standby {} cannot replicate and is {seconds} s behind: {}", standby.site, standby.fault)
    } else if standby.behind_ms > STANDBY_LAG_WARNING_MS {
        format!(
            "standby {} is {seconds} s behind: this much data would be lost if the other site failed",
            standby.site
        )
    } else {
        return None;
    };
    Some(Diagnosis::new(
        "standby_behind",
        description,
        "check that the other site archives its logs and that they reach this site: \
         ops/runbooks/FenStandbyBehind.md",
    ))
}

/// Returns the reasons why nodes are rejected by their peers. If several peers reject the same node, only the longest
/// message is kept.
fn node_rejection_reasons(status: &ClusterStatus) -> Vec<&String> {
    let mut reasons: BTreeMap<Result<u64, &String>, &String> = BTreeMap::new();
    for reason in status.healths.iter().flat_map(|health| &health.refused) {
        let existing = reasons.entry(decode_rejected_node(reason).ok_or(reason)).or_insert(reason);
        if reason.len() > existing.len() {
            *existing = reason;
        }
    }
    reasons.into_values().collect()
}

/// Reports nodes that respond to clients but not to the leaders of their Raft groups.
fn unreachable_replica_problems(status: &ClusterStatus) -> Vec<Diagnosis> {
    let lost = status.unresponsive_or_rejected_nodes();
    let unresponsive = status
        .groups
        .iter()
        .flat_map(|group| group.lags.iter().filter(|lag| lag.is_silent).map(|lag| (lag.node, group.leader)));
    let unresponsive: BTreeSet<(u64, u64)> = unresponsive.filter(|(node, _)| !lost.contains(node)).collect();
    let problem = |(node, leader): (u64, u64)| {
        Diagnosis::new(
            "replica_unreachable",
            format!(
                "node {node} is running but not responding to node {leader}, so it receives no entries \
                 from it"
            ),
            "check the network and firewall between the two nodes, at the peer address",
        )
    };
    unresponsive.into_iter().map(problem).collect()
}

/// Reports shards whose timestamps are ahead of the wall clock, using the smallest offset that any replica
/// reports.
fn future_timestamp_problems(status: &ClusterStatus) -> Vec<Diagnosis> {
    let mut smallest: BTreeMap<u32, u64> = BTreeMap::new();
    for group in
        status.healths.iter().flat_map(|health| &health.groups).filter(|group| group.time_ahead_ms > 0)
    {
        let existing = smallest.entry(group.group).or_insert(u64::MAX);
        *existing = group.time_ahead_ms.min(*existing);
    }
    let ahead = smallest.into_iter().filter(|(_, ms)| *ms > TIMESTAMP_LEAD_WARNING_MS);
    let problem = |(group, ms): (u32, u64)| {
        Diagnosis::new(
            "timestamps_ahead",
            format!(
                "{}: payment timestamps are {} s ahead of the clock",
                group_display_name(group),
                count(ms / 1_000)
            ),
            "a leader's clock was wrong; check that all clocks are correct now (chronyc tracking). \
             Timestamps advance at half speed until the clock catches up",
        )
    };
    ahead.map(problem).collect()
}

/// Reports a Raft group that cannot commit. One successful probe, from any node, shows that the group can commit.
fn cannot_commit_problem(status: &ClusterStatus, group: &wire::RaftGroupStatus) -> Option<Diagnosis> {
    let probes = status.healths.iter().flat_map(|health| &health.groups);
    let probes: Vec<&wire::RaftGroupHealth> = probes.filter(|probes| probes.group == group.group).collect();
    let name = group_display_name(group.group);
    let impact = if group.group == 0 {
        "the cluster configuration cannot be changed"
    } else {
        "its customers cannot pay"
    };
    let remedy = "start the unresponsive nodes and free space on full disks; a quorum of voters must be running \
         and able to reach each other; if their disks are lost: ops/runbooks/Recovery.md";
    let reason = match probes.first() {
        Some(_) if probes.iter().any(|probes| probes.fault.is_empty()) => return None,
        Some(first) => first.fault.clone(),
        // Nodes do not probe a group that their directory lacks, so check for a leader instead.
        None if group.leader == 0 => "it has no leader".to_owned(),
        None => return None,
    };
    Some(Diagnosis::new("cannot_commit", format!("{name} cannot commit, {impact}: {reason}"), remedy))
}

/// Reports nodes that cannot reach a Raft group that other nodes can reach. Payments in that group fail if they are
/// sent through those nodes.
fn network_partition_problem(status: &ClusterStatus, group: &wire::RaftGroupStatus) -> Option<Diagnosis> {
    let probe = |health: &wire::HealthReply| {
        let probe = health.groups.iter().find(|probe| probe.group == group.group)?;
        Some((health.node, probe.fault.clone()))
    };
    let (failed, committed): (Vec<_>, Vec<_>) =
        status.healths.iter().filter_map(probe).partition(|(_, error)| !error.is_empty());
    let (_, reason) = failed.first().filter(|_| !committed.is_empty())?;
    let nodes: Vec<String> = failed.iter().map(|(node, _)| node.to_string()).collect();
    let (nodes, name) = (nodes.join(", "), group_display_name(group.group));
    Some(Diagnosis::new(
        "partial_partition",
        format!("{name} can commit, but not directly through node {nodes}: {reason}"),
        "check the network between that node and the leader; as a workaround, move leadership to \
         another replica: fen cluster transfer-leader",
    ))
}

/// Reports a Raft group that one more node failure would stop, and the group's lagging replicas.
fn replica_problems(status: &ClusterStatus, group: &wire::RaftGroupStatus) -> Vec<Diagnosis> {
    let name = group_display_name(group.group);
    let (lost, voters) = (status.unavailable_voter_count(group), group.voters.len());
    let mut problems = Vec::new();
    // A quorum at risk is not reported for a group that has already stopped, or that has only one voter and so was
    // never meant to survive a node failure.
    if voters > 1 && voters.saturating_sub(lost + 1) <= voters / 2 && status.can_commit(group) {
        let remedy = if lost > 0 {
            "restore or reconnect the lost nodes before stopping any other"
        } else {
            "add a node so that one failure can be tolerated: fen cluster add-node"
        };
        problems.push(Diagnosis::new(
            "quorum_at_risk",
            format!("{name}: one more node failure will stop it"),
            remedy,
        ));
    }
    for (_, node) in status.unstarted_replicas.range((group.group, 0)..=(group.group, u64::MAX)) {
        problems.push(Diagnosis::new(
            "replica_not_started",
            format!("{name}: node {node} has not started its replica"),
            "wait while it replays its log or copies the ledger; otherwise read that node's log",
        ));
    }
    // The lag of a replica that has not yet responded to a new leader is unknown.
    for lag in group.lags.iter().filter(|lag| lag.entries > REPLICA_LAG_WARNING_ENTRIES && !lag.is_unheard) {
        problems.push(Diagnosis::new(
            "replica_behind",
            format!("{name}: node {} is {} entries behind", lag.node, count(lag.entries)),
            "wait if the lag is falling; otherwise check that the node is running, and the speed of \
             its disk and network",
        ));
    }
    problems
}

fn under_replication_problem(shard: &wire::UnderReplicatedShard) -> Diagnosis {
    Diagnosis::new(
        UNDER_REPLICATED_CODE,
        format!(
            "{} has only {} of {} replicas",
            group_display_name(shard.shard),
            shard.replicas,
            shard.expected_replicas
        ),
        "add a node, which receives a replica automatically: fen cluster add-node",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_status::replica_stopped_prefix;

    fn sample_group_status(number: u32, leader: u64) -> wire::RaftGroupStatus {
        wire::RaftGroupStatus {
            group: number,
            leader,
            voters: vec![1, 2, 3],
            ..wire::RaftGroupStatus::default()
        }
    }

    fn sample_health_reply(node: u64, error: &str) -> wire::HealthReply {
        let groups = vec![wire::RaftGroupHealth { group: 1, fault: error.to_owned(), time_ahead_ms: 0 }];
        wire::HealthReply { node, groups, ..wire::HealthReply::default() }
    }

    fn problem_descriptions(
        groups: &[wire::RaftGroupStatus],
        unresponsive: &[(u64, String)],
        healths: &[wire::HealthReply],
    ) -> Vec<String> {
        let status = ClusterStatus {
            groups: groups.to_vec(),
            silent: unresponsive.to_vec(),
            healths: healths.to_vec(),
            ..ClusterStatus::default()
        };
        status.problems().into_iter().map(|problem| problem.what).collect()
    }

    #[test]
    fn problem_codes_do_not_depend_on_the_reported_text() {
        let codes = |healths: Vec<wire::HealthReply>| -> Vec<&'static str> {
            let status = ClusterStatus {
                groups: vec![sample_group_status(1, 2)],
                healths,
                ..ClusterStatus::default()
            };
            status.diagnoses().iter().map(|diagnosis| diagnosis.code).collect()
        };
        assert_eq!(
            codes(vec![sample_health_reply(1, "any"), sample_health_reply(2, "")]),
            ["partial_partition"]
        );
        assert_eq!(
            codes(vec![sample_health_reply(1, "any"), sample_health_reply(2, "other")]),
            ["cannot_commit"]
        );
    }

    #[test]
    fn shard_is_available_if_any_node_can_commit() {
        let groups = [sample_group_status(1, 2)];
        assert!(
            problem_descriptions(&groups, &[], &[sample_health_reply(1, ""), sample_health_reply(2, "")])
                .is_empty()
        );
        let found =
            problem_descriptions(&groups, &[], &[sample_health_reply(1, "late"), sample_health_reply(2, "")]);
        assert_eq!(found, ["shard 1 can commit, but not directly through node 1: late"]);
        let found = problem_descriptions(
            &groups,
            &[],
            &[sample_health_reply(1, "no room"), sample_health_reply(2, "no room")],
        );
        assert_eq!(found, ["shard 1 cannot commit, its customers cannot pay: no room"]);
        assert!(
            problem_descriptions(&[sample_group_status(1, 0)], &[], &[])[0].contains("it has no leader"),
            "as reported by an earlier release"
        );
    }

    #[test]
    fn quorum_at_risk_is_reported_for_every_voter_count() {
        let at_risk = |voters: u64, unresponsive: u64| {
            let group =
                wire::RaftGroupStatus { voters: (1..=voters).collect(), ..sample_group_status(1, voters) };
            let unresponsive: Vec<(u64, String)> =
                (1..=unresponsive).map(|node| (node, "gone".to_owned())).collect();
            problem_descriptions(&[group], &unresponsive, &[sample_health_reply(voters, "")])
                .iter()
                .any(|description| description.contains("one more node failure"))
        };
        // The quorum is 2 of 2, 2 of 3, 3 of 4, and 3 of 5.
        let found: Vec<(u64, u64)> = (1..=5)
            .flat_map(|voters| (0..=2).map(move |unresponsive| (voters, unresponsive)))
            .filter(|(v, s)| s < v && at_risk(*v, *s))
            .collect();
        assert_eq!(found, [(2, 0), (2, 1), (3, 1), (3, 2), (4, 1), (4, 2), (5, 2)]);
    }

    #[test]
    fn rejected_node_is_not_reported_as_needing_a_restart() {
        let reason = "node 3 runs on an older copy of its disk: fen cluster replace-node --lost 3";
        let detailed = wire::HealthReply { refused: vec![reason.to_owned()], ..sample_health_reply(1, "") };
        let brief_reason = "node 3 runs on an older copy of its disk: so it says".to_owned();
        let brief = wire::HealthReply { refused: vec![brief_reason], ..sample_health_reply(2, "") };
        let found = problem_descriptions(
            &[sample_group_status(1, 1)],
            &[(3, "nothing".to_owned())],
            &[brief, detailed],
        );
        assert_eq!(found, [reason, "shard 1: one more node failure will stop it"]);
        let detailed = wire::HealthReply { refused: vec![reason.to_owned()], ..sample_health_reply(1, "") };
        let found = problem_descriptions(&[sample_group_status(1, 1)], &[], &[detailed]);
        assert_eq!(
            found,
            [reason, "shard 1: one more node failure will stop it"],
            "the node is running but does not count as a voter"
        );
    }

    #[test]
    fn node_unreachable_from_leader_counts_as_lost() {
        let lags = vec![wire::ReplicationLag { node: 3, entries: 24, is_unheard: false, is_silent: true }];
        let groups = [wire::RaftGroupStatus { lags, ..sample_group_status(1, 1) }];
        let at_risk = "shard 1: one more node failure will stop it";
        let found =
            problem_descriptions(&groups, &[], &[sample_health_reply(1, ""), sample_health_reply(3, "")]);
        assert_eq!(
            found,
            ["node 3 is running but not responding to node 1, so it receives no entries from it", at_risk]
        );
        let found =
            problem_descriptions(&groups, &[(3, "nothing".to_owned())], &[sample_health_reply(1, "")]);
        assert_eq!(found, ["node 3 is not responding: nothing", at_risk]);
    }

    #[test]
    fn stopped_replica_counts_as_lost_only_for_its_group() {
        let stopped = wire::HealthReply {
            refusals: vec![format!("{}: why", replica_stopped_prefix(1))],
            ..sample_health_reply(3, "")
        };
        let found = problem_descriptions(
            &[sample_group_status(1, 1), sample_group_status(10, 1)],
            &[],
            &[sample_health_reply(1, ""), stopped],
        );
        assert_eq!(
            found,
            ["shard 1: one more node failure will stop it", "node 3: shard 1 has stopped there: why"]
        );
    }

    #[test]
    fn timestamps_ahead_of_the_clock_are_reported() {
        let ahead = |node, time_ahead_ms| {
            let groups = vec![wire::RaftGroupHealth { group: 1, fault: String::new(), time_ahead_ms }];
            wire::HealthReply { node, groups, ..wire::HealthReply::default() }
        };
        assert!(
            problem_descriptions(&[sample_group_status(1, 1)], &[], &[ahead(1, 900), ahead(2, 40_000)])
                .is_empty(),
            "the second node's clock is behind"
        );
        let found = problem_descriptions(
            &[sample_group_status(1, 1)],
            &[],
            &[ahead(1, 3_600_000), ahead(2, 3_601_000)],
        );
        assert_eq!(found, ["shard 1: payment timestamps are 3,600 s ahead of the clock"]);
    }
}
