//! What somebody has to look at in a cluster, the worst first, each with what to do about it.
//!
//! The first question is whether customers can pay: whether each shard can commit now. All else is what may keep it from that soon.

#[allow(deprecated, reason = "programs written for release 0.2.0 know it by this name")]
pub use crate::released::Trouble;

pub use crate::standing::name;

use crate::standing::Standing;
use crate::wire;
use fen_terms::shown::{count, plural};
use std::collections::{BTreeMap, BTreeSet};

/// A member that lacks more entries than this is behind; fewer are on their way.
const BEHIND: u64 = 1_000;
/// Clocks that the network sets differ by some milliseconds.
const CLOCK_OFF_MS: i64 = 250;
/// Of a disk that has less than this part free, and less than so much, somebody should know.
const DISK_PART: u64 = 10;
const DISK_FREE_BYTES: u64 = 5 << 30;
/// Stamps rise faster than the clock for a moment where much is posted at once.
const TIME_AHEAD_MS: u64 = 1_000;
/// A file is written every few seconds, or so often as the configuration says.
const ARCHIVE_BEHIND_MS: u64 = 120_000;
/// A standby is a few seconds behind.
const STANDBY_BEHIND_MS: u64 = 60_000;
/// A certificate that ends sooner is to be renewed.
const CERTIFICATE_DAYS: i32 = 21;

/// One thing to look at.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Problem {
    /// What is the case.
    pub what: String,
    /// What to do.
    pub help: &'static str,
}

impl Problem {
    fn new(what: String, help: &'static str) -> Self {
        Self { what, help }
    }
}

impl Standing {
    /// What is to be looked at, the worst first.
    pub fn troubles(&self) -> Vec<Problem> {
        of(self)
    }

    /// Whether the cluster is founded and there is nothing to look at.
    pub fn is_well(&self) -> bool {
        self.troubles().is_empty() && !self.reply.nodes.is_empty()
    }
}

fn of(told: &Standing) -> Vec<Problem> {
    let mut troubles: Vec<Problem> = told.groups.iter().filter_map(|group| standstill(told, group)).collect();
    troubles.extend(blocking_split(told));
    if told.has_left {
        troubles.push(Problem::new(
            format!("node {} has left the cluster: what it says of the others is old", told.reply.node),
            "stop it (systemctl stop fen), and ask another node",
        ));
    }
    let refused = refused_nodes(told);
    // Its peers' reason says why it does not answer, and that starting it does not help.
    let is_refused = |node: &u64| refused.iter().any(|reason| reason.starts_with(&format!("node {node} ")));
    let refusals = refused.iter().map(|reason| {
        Problem::new(
            (*reason).clone(),
            "the reason says what to do; until then its peers do not talk with it",
        )
    });
    troubles.extend(refusals);
    let silent = told.silent.iter().filter(|(node, _)| !is_refused(node)).map(|(node, fault)| {
        Problem::new(
            format!("node {node} does not answer: {fault}"),
            "start it (systemctl start fen); if its addresses have changed: fen cluster move-node; if its disk is lost: fen cluster replace-node",
        )
    });
    troubles.extend(silent);
    troubles.extend(unreached(told));
    troubles.extend(time_ahead(told));
    troubles.extend(told.groups.iter().filter_map(|group| cut_off(told, group)));
    for group in &told.groups {
        troubles.extend(members(told, group));
    }
    for health in &told.healths {
        machine(health, &mut troubles);
    }
    archives(told, &mut troubles);
    troubles.extend(sites(told));
    troubles.extend(stalled_standbys(told));
    troubles
}

/// A shard split in the phase in which the customers that move cannot pay.
fn blocking_split(standing: &Standing) -> Option<Problem> {
    let split = standing.reply.split.as_ref().filter(|split| split.blocks_customers)?;
    Some(Problem::new(
        format!(
            "customers that move from {} to {} cannot pay until the split completes",
            name(split.parent),
            name(split.shard)
        ),
        "this normally takes seconds; if a node of the new shard is down, start it or run fen cluster replace-node",
    ))
}

/// This site's standbys that report an error.
fn stalled_standbys(standing: &Standing) -> impl Iterator<Item = Problem> {
    standing.reply.standbys.iter().filter(|standby| !standby.fault.is_empty()).map(|standby| {
        Problem::new(
            format!("standby {} cannot follow this site: {}", standby.site, standby.fault),
            "a failover would lose data: ops/runbooks/FenStandbyBehind.md",
        )
    })
}

/// A standby that does not follow, and a site whose place was taken.
fn sites(told: &Standing) -> Option<Problem> {
    if let Some(fence) = &told.reply.fence {
        let place = if fence.site.is_empty() { "another site" } else { &fence.site };
        return Some(Problem::new(
            format!("this site is shut out: {place} takes its place"),
            "its customers are served there; the way home is in ops/runbooks/SecondSite.md",
        ));
    }
    let standby = told.reply.standby.as_ref()?;
    let seconds = count(standby.behind_ms / 1_000);
    let what = if !standby.fault.is_empty() {
        format!("standby {} cannot follow, and is {seconds} s behind: {}", standby.site, standby.fault)
    } else if standby.behind_ms > STANDBY_BEHIND_MS {
        format!("standby {} is {seconds} s behind: so much would be lost with the other site", standby.site)
    } else {
        return None;
    };
    Some(Problem::new(
        what,
        "see that the other site archives its logs, and that they come here: ops/runbooks/FenStandbyBehind.md",
    ))
}

/// Why nodes are refused: what each peer says of the same, in its own words, is told once, by who says most.
fn refused_nodes(told: &Standing) -> Vec<&String> {
    let mut reasons: BTreeMap<&str, &String> = BTreeMap::new();
    for reason in told.healths.iter().flat_map(|health| &health.refused) {
        let matter = reason.split(':').next().unwrap_or(reason);
        let known = reasons.entry(matter).or_insert(reason);
        if reason.len() > known.len() {
            *known = reason;
        }
    }
    reasons.into_values().collect()
}

/// Nodes that answer clients, and not the leaders of their groups.
fn unreached(told: &Standing) -> Vec<Problem> {
    let lost = told.lost_nodes();
    let silent = told
        .groups
        .iter()
        .flat_map(|group| group.lags.iter().filter(|lag| lag.is_silent).map(|lag| (lag.node, group.leader)));
    let silent: BTreeSet<(u64, u64)> = silent.filter(|(node, _)| !lost.contains(node)).collect();
    let problem = |(node, leader): (u64, u64)| {
        Problem::new(
            format!("node {node} runs, but does not answer node {leader}: it gets no entries from there"),
            "see to the network and the firewall between the two, at its address for peers",
        )
    };
    silent.into_iter().map(problem).collect()
}

/// Shards whose stamps are ahead of the time of day, as every member finds that says so.
fn time_ahead(told: &Standing) -> Vec<Problem> {
    let mut least: BTreeMap<u32, u64> = BTreeMap::new();
    for group in told.healths.iter().flat_map(|health| &health.groups).filter(|group| group.time_ahead_ms > 0)
    {
        let known = least.entry(group.group).or_insert(u64::MAX);
        *known = group.time_ahead_ms.min(*known);
    }
    let ahead = least.into_iter().filter(|(_, ms)| *ms > TIME_AHEAD_MS);
    let problem = |(group, ms): (u32, u64)| {
        Problem::new(
            format!("{}: its payments are stamped {} s ahead of the clock", name(group), count(ms / 1_000)),
            "a leader's clock was wrong; see that all are right now (chronyc tracking). The stamps go half as fast until they are met",
        )
    };
    ahead.map(problem).collect()
}

/// Whether a group can commit: where any node finds that it does, it does.
fn standstill(told: &Standing, group: &wire::GroupStatus) -> Option<Problem> {
    let tried = told.healths.iter().flat_map(|health| &health.groups);
    let tried: Vec<&wire::GroupHealth> = tried.filter(|tried| tried.group == group.group).collect();
    let name = name(group.group);
    let stops = if group.group == 0 {
        "nothing about the cluster can be changed"
    } else {
        "its customers cannot pay"
    };
    let help = "start the nodes that do not answer, make room where a disk is full; most of its voters have to run and reach each other";
    let reason = match tried.first() {
        Some(_) if tried.iter().any(|tried| tried.fault.is_empty()) => return None,
        Some(first) => first.fault.clone(),
        // Nodes of an earlier release do not try.
        None if group.leader == 0 => "nobody leads it".to_owned(),
        None => return None,
    };
    Some(Problem::new(format!("{name} cannot commit, {stops}: {reason}"), help))
}

/// Nodes that do not reach a group which others reach: their clients cannot pay there.
fn cut_off(told: &Standing, group: &wire::GroupStatus) -> Option<Problem> {
    let tried = |health: &wire::HealthReply| {
        let tried = health.groups.iter().find(|tried| tried.group == group.group)?;
        Some((health.node, tried.fault.clone()))
    };
    let (failed, committed): (Vec<_>, Vec<_>) =
        told.healths.iter().filter_map(tried).partition(|(_, fault)| !fault.is_empty());
    let (_, reason) = failed.first().filter(|_| !committed.is_empty())?;
    let nodes: Vec<String> = failed.iter().map(|(node, _)| node.to_string()).collect();
    let (nodes, name) = (nodes.join(", "), name(group.group));
    Some(Problem::new(
        format!("{name} commits, but not what is asked of node {nodes}: {reason}"),
        "see to the network between it and the leader; until then another member may lead: fen cluster transfer-leader",
    ))
}

/// Log archives that have stopped, of which some member knows the most.
fn archives(told: &Standing, troubles: &mut Vec<Problem>) {
    let mut all: BTreeMap<u32, &wire::ArchiveHealth> = BTreeMap::new();
    for archive in told.healths.iter().flat_map(|health| &health.archives) {
        let known = all.entry(archive.group).or_insert(archive);
        if (!archive.is_diverged, archive.behind_ms) < (!known.is_diverged, known.behind_ms) {
            *known = archive;
        }
    }
    for archive in
        all.into_values().filter(|archive| archive.is_diverged || archive.behind_ms > ARCHIVE_BEHIND_MS)
    {
        if archive.is_diverged {
            troubles.push(Problem::new(
                format!("{}: its log is not archived: {}", name(archive.group), archive.fault),
                "acknowledged payments may be missing from this cluster: ops/runbooks/FenArchiveBehind.md",
            ));
            continue;
        }
        let why = if archive.fault.is_empty() { String::new() } else { format!(": {}", archive.fault) };
        troubles.push(Problem::new(
            format!("{}: its log archive is {} s behind{why}", name(archive.group), archive.behind_ms / 1_000),
            "payments go on; see whether the folder of [archive] is there and has room: ops/runbooks/FenArchiveBehind.md",
        ));
    }
}

/// Members that are lost or behind.
fn members(told: &Standing, group: &wire::GroupStatus) -> Vec<Problem> {
    let name = name(group.group);
    let (lost, voters) = (told.lost_voters(group), group.voters.len());
    let mut troubles = Vec::new();
    // Of one that has stopped, this is no news; nor of one that was never meant to outlive a node.
    if voters > 1 && voters.saturating_sub(lost + 1) <= voters / 2 && told.commits(group) {
        let help = if lost > 0 {
            "bring the lost nodes back before anything else is stopped"
        } else {
            "add a node, so that one can be lost: fen cluster add-node"
        };
        troubles.push(Problem::new(format!("{name}: with one more node lost it stops"), help));
    }
    // What one lacks that has not answered a new leader yet is not known.
    for lag in group.lags.iter().filter(|lag| lag.entries > BEHIND && !lag.is_unheard) {
        troubles.push(Problem::new(
            format!("{name}: node {} lacks {} entries", lag.node, count(lag.entries)),
            "wait if the number falls; else see whether the node runs, and how fast its disk and network are",
        ));
    }
    troubles
}

/// What a node's machine may soon keep it from.
fn machine(health: &wire::HealthReply, troubles: &mut Vec<Problem>) {
    let node = health.node;
    let free = health.disk_free_bytes;
    if health.disk_bytes > 0 && free < DISK_FREE_BYTES && free < health.disk_bytes / DISK_PART {
        troubles.push(Problem::new(
            format!(
                "node {node}: {} MiB of its disk are free, {} %",
                count(free >> 20),
                free.saturating_mul(100) / health.disk_bytes
            ),
            "make room before it is full: then the node takes no writes (fen archive moves old history away)",
        ));
    }
    if health.clock_ahead_ms.abs() > CLOCK_OFF_MS {
        let (ms, way) = (
            health.clock_ahead_ms.unsigned_abs(),
            if health.clock_ahead_ms > 0 { "ahead of" } else { "behind" },
        );
        troubles.push(Problem::new(
            format!("node {node}: its clock is {}.{:03} s {way} most others'", ms / 1_000, ms % 1_000),
            "set it right (chronyc tracking, timedatectl); until then the node leads nothing if it is far off",
        ));
    }
    if let Some(days) = health.certificate_days.filter(|days| *days < CERTIFICATE_DAYS) {
        let ends = if days < 0 {
            "has expired".to_owned()
        } else {
            format!("ends in {days} {}", plural(u64::from(days.unsigned_abs()), "day", "days"))
        };
        troubles.push(Problem::new(
            format!("node {node}: its certificate {ends}"),
            "fen cluster issue writes a new one; put it in place of the old: the node reads it by itself",
        ));
    }
    let refused = |reason: &String| {
        Problem::new(
            format!("node {node}: {reason}"),
            "the reason says what to do; until then the node takes no part",
        )
    };
    troubles.extend(health.refusals.iter().map(refused));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::standing::has_stopped;

    fn group(number: u32, leader: u64) -> wire::GroupStatus {
        wire::GroupStatus { group: number, leader, voters: vec![1, 2, 3], ..wire::GroupStatus::default() }
    }

    fn health(node: u64, fault: &str) -> wire::HealthReply {
        let groups = vec![wire::GroupHealth { group: 1, fault: fault.to_owned(), time_ahead_ms: 0 }];
        wire::HealthReply { node, groups, ..wire::HealthReply::default() }
    }

    fn words(
        groups: &[wire::GroupStatus],
        silent: &[(u64, String)],
        healths: &[wire::HealthReply],
    ) -> Vec<String> {
        let standing = Standing {
            groups: groups.to_vec(),
            silent: silent.to_vec(),
            healths: healths.to_vec(),
            ..Standing::default()
        };
        standing.troubles().into_iter().map(|trouble| trouble.what).collect()
    }

    #[test]
    fn a_shard_that_commits_anywhere_commits() {
        let groups = [group(1, 2)];
        assert!(words(&groups, &[], &[health(1, ""), health(2, "")]).is_empty());
        let found = words(&groups, &[], &[health(1, "late"), health(2, "")]);
        assert_eq!(found, ["shard 1 commits, but not what is asked of node 1: late"]);
        let found = words(&groups, &[], &[health(1, "no room"), health(2, "no room")]);
        assert_eq!(found, ["shard 1 cannot commit, its customers cannot pay: no room"]);
        assert!(words(&[group(1, 0)], &[], &[])[0].contains("nobody leads it"), "told by an earlier release");
    }

    #[test]
    fn the_next_loss_that_stops_a_group_is_told_for_every_number_of_voters() {
        let stops = |voters: u64, silent: u64| {
            let group = wire::GroupStatus { voters: (1..=voters).collect(), ..group(1, voters) };
            let silent: Vec<(u64, String)> = (1..=silent).map(|node| (node, "gone".to_owned())).collect();
            words(&[group], &silent, &[health(voters, "")])
                .iter()
                .any(|what| what.contains("one more node lost"))
        };
        // A majority of 2 is 2, of 3 is 2, of 4 is 3, of 5 is 3.
        let found: Vec<(u64, u64)> = (1..=5)
            .flat_map(|voters| (0..=2).map(move |silent| (voters, silent)))
            .filter(|(v, s)| s < v && stops(*v, *s))
            .collect();
        assert_eq!(found, [(2, 0), (2, 1), (3, 1), (3, 2), (4, 1), (4, 2), (5, 2)]);
    }

    #[test]
    fn a_node_that_is_refused_is_not_to_be_started_again() {
        let reason = "node 3 runs on an older copy of its disk: fen cluster replace-node --lost 3";
        let knows = wire::HealthReply { refused: vec![reason.to_owned()], ..health(1, "") };
        let less = "node 3 runs on an older copy of its disk: so it says".to_owned();
        let knows_less = wire::HealthReply { refused: vec![less], ..health(2, "") };
        let found = words(&[group(1, 1)], &[(3, "nothing".to_owned())], &[knows_less, knows]);
        assert_eq!(found, [reason, "shard 1: with one more node lost it stops"]);
        let knows = wire::HealthReply { refused: vec![reason.to_owned()], ..health(1, "") };
        let found = words(&[group(1, 1)], &[], &[knows]);
        assert_eq!(found, [reason, "shard 1: with one more node lost it stops"], "it runs, and is no voter");
    }

    #[test]
    fn a_node_that_its_leader_does_not_reach_is_lost_though_it_answers_clients() {
        let lags = vec![wire::Lag { node: 3, entries: 24, is_unheard: false, is_silent: true }];
        let groups = [wire::GroupStatus { lags, ..group(1, 1) }];
        let stops = "shard 1: with one more node lost it stops";
        let found = words(&groups, &[], &[health(1, ""), health(3, "")]);
        assert_eq!(found, ["node 3 runs, but does not answer node 1: it gets no entries from there", stops]);
        let found = words(&groups, &[(3, "nothing".to_owned())], &[health(1, "")]);
        assert_eq!(found, ["node 3 does not answer: nothing", stops]);
    }

    #[test]
    fn a_member_that_has_stopped_is_lost_to_its_own_group() {
        let stopped =
            wire::HealthReply { refusals: vec![format!("{}: why", has_stopped(1))], ..health(3, "") };
        let found = words(&[group(1, 1), group(10, 1)], &[], &[health(1, ""), stopped]);
        assert_eq!(
            found,
            ["shard 1: with one more node lost it stops", "node 3: shard 1 has stopped there: why"]
        );
    }

    #[test]
    fn stamps_ahead_of_the_clock_are_told() {
        let ahead = |node, time_ahead_ms| {
            let groups = vec![wire::GroupHealth { group: 1, fault: String::new(), time_ahead_ms }];
            wire::HealthReply { node, groups, ..wire::HealthReply::default() }
        };
        assert!(
            words(&[group(1, 1)], &[], &[ahead(1, 900), ahead(2, 40_000)]).is_empty(),
            "the second one's clock is behind"
        );
        let found = words(&[group(1, 1)], &[], &[ahead(1, 3_600_000), ahead(2, 3_601_000)]);
        assert_eq!(found, ["shard 1: its payments are stamped 3,600 s ahead of the clock"]);
    }

    #[test]
    fn an_archive_is_behind_where_every_member_says_so() {
        let archived = |node, behind_ms, fault: &str| {
            let archive =
                wire::ArchiveHealth { group: 1, behind_ms, fault: fault.to_owned(), is_diverged: false };
            wire::HealthReply { archives: vec![archive], ..health(node, "") }
        };
        let groups = [group(1, 1)];
        assert!(words(&groups, &[], &[archived(1, 500_000, "x"), archived(2, 3_000, "")]).is_empty());
        let found = words(&groups, &[], &[archived(1, 500_000, "no mount"), archived(2, 600_000, "")]);
        assert_eq!(found, ["shard 1: its log archive is 500 s behind: no mount"]);
    }

    #[test]
    fn what_will_stop_it_soon_is_told_before() {
        let tight = wire::HealthReply {
            disk_free_bytes: 3 << 30,
            disk_bytes: 100 << 30,
            clock_ahead_ms: -3_600_000,
            certificate_days: Some(2),
            refusals: vec!["node 1 refuses it: another data folder".to_owned()],
            ..health(2, "")
        };
        let found = words(&[group(1, 1)], &[(3, "nothing".to_owned())], &[health(1, ""), tight]);
        assert_eq!(
            found,
            [
                "node 3 does not answer: nothing",
                "shard 1: with one more node lost it stops",
                "node 2: 3,072 MiB of its disk are free, 3 %",
                "node 2: its clock is 3600.000 s behind most others'",
                "node 2: its certificate ends in 2 days",
                "node 2: node 1 refuses it: another data folder",
            ]
        );
    }
}
