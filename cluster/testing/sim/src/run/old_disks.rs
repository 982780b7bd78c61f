//! Machines that are restored from an image: any node, an image of any age.
//!
//! **The promise.** Where the other nodes run and can be heard, they know of every later start, and of every committed entry that the
//! image lacks. So the node is refused, and replaced like one whose disk is lost; or the image lacks nothing that anybody relies on.
//! Either way nothing that was answered is missing at the end.

use super::members::OperatorRequest;
use super::{FaultEnd, SimRun};
use fen_api::wire;
use fen_net::NodeId;
use std::time::Duration;
use tokio::time::Instant;

/// A node that was started again has been heard by its peers after this.
const HEARD_WITHIN: Duration = Duration::from_secs(3);
/// So long the operator waits for a quiet moment.
const QUIET_WITHIN: Duration = Duration::from_secs(30);

impl SimRun {
    /// Whether any other node refuses this one for its disk.
    fn is_refused(&self, id: u64) -> bool {
        let others = self.sim_cluster.places.iter().filter(|place| place.id != id);
        let others = others.filter_map(|place| place.running.as_ref());
        let mut refused = others.flat_map(|(node, _)| node.office().router.refused());
        refused.any(|(refused, reason)| refused == id && reason.contains("older copy of its disk"))
    }

    pub(super) fn make_disk_image(&mut self, node: usize) {
        let place = &mut self.sim_cluster.places[node];
        if place.running.is_some() {
            place.image = Some((place.disk.image(), place.starts));
        }
    }

    /// Whether there is an image, every other node runs, and all hear each other: so that who knows better can be heard.
    fn can_restore(&self, node: usize) -> bool {
        let cuts_off = |end: &FaultEnd| {
            !matches!(end, FaultEnd::Slow(_) | FaultEnd::SlowDisk(_) | FaultEnd::Oversleep(_))
        };
        let (place, directory) = (&self.sim_cluster.places[node], self.directory());
        let is_member =
            |id: u64| directory.as_ref().is_some_and(|directory| directory.nodes.contains_key(&id));
        place.image.is_some()
            // With one that has lied, most of a shard's disks would be gone.
            && self.sim_cluster.places.iter().all(|place| !place.disk_lied || !is_member(place.id))
            && directory.as_ref().is_some_and(|directory| directory.is_identified(NodeId(place.id)))
            && self.sim_cluster.places.iter().all(|place| place.running.is_some() || !is_member(place.id))
            && self.sim_cluster.last_start.elapsed() > HEARD_WITHIN
            && self.can_lose_a_voter()
            && !self.ending.iter().any(|(_, end)| cuts_off(end))
    }

    /// Whether every shard goes on without any one of its voters: one that was split off a moment ago has two.
    fn can_lose_a_voter(&self) -> bool {
        let running = self.sim_cluster.places.iter().filter_map(|place| place.running.as_ref());
        let proposers = running.flat_map(|(node, _)| node.office().router.proposers());
        let mut led = proposers.map(|proposer| proposer.group().status()).filter(|status| status.leads);
        led.all(|status| status.voters.len() > 2)
    }

    pub(super) async fn restore_disk_image(&mut self, node: usize) {
        let id = self.sim_cluster.places[node].id;
        let until = Instant::now() + QUIET_WITHIN;
        while !self.can_restore(node) || !self.nothing_is_planned().await || !self.can_restore(node) {
            if self.sim_cluster.places[node].image.is_none() || Instant::now() > until {
                return self.story.mark("an older copy of a disk was not tried");
            }
            self.round().await;
        }
        let place = &mut self.sim_cluster.places[node];
        let Some((image, starts)) = place.image.take() else { return };
        let was_started_since = place.starts > starts;
        self.sim_cluster.stop(node, true).await;
        self.tell_clients(node);
        self.sim_cluster.places[node].disk = image;
        let until = Instant::now() + QUIET_WITHIN;
        self.start(node).await;
        // Its disk may fail as any other does, and the node is started once more.
        while self.sim_cluster.places[node].running.is_none()
            && !self.is_refused(id)
            && Instant::now() < until
        {
            self.round().await;
        }
        if let Some((started, _)) = &self.sim_cluster.places[node].running {
            // A peer that was busy says it a little later.
            let _late = tokio::time::timeout(HEARD_WITHIN, started.failed()).await;
        }
        if self.is_refused(id) {
            self.story.mark("a node that ran on an older copy of its disk was refused");
            self.sim_cluster.stop(node, true).await;
            self.starting.remove(&node);
            self.tell_clients(node);
            self.sim_cluster.places[node].lost = Some("its disk is an older copy".to_owned());
            let newcomer = self.newcomer().await;
            self.order(OperatorRequest::Replace(wire::ReplaceNodeRequest { lost: id, node: Some(newcomer) }));
        } else if was_started_since {
            self.story.fail("a node runs on an older copy of its disk, and nobody refuses it");
        } else {
            self.story.mark("an older copy of a disk lacked nothing");
        }
    }
}
