//! One run of one seed: found the simulated cluster, let clients live while things go wrong, heal everything, wait until all is
//! quiet, and judge.

mod members;
mod old_disks;
mod troubles;

use crate::clients::lender::Lender;
use crate::clients::officers::{self, Officers};
use crate::clients::payroll::Payroll;
use crate::clients::trader::Trader;
use crate::clients::{BANK, History, SimClient, Street};
use crate::dice::Dice;
use crate::marks;
use crate::oracle::{self, Digests};
use crate::plan::RunPlan;
use crate::sim_cluster::SimCluster;
use crate::story::Story;
use crate::wire::Weather;
use fen_book::AccountId;
use fen_cluster::Limits;
use fen_net::Release;
use fen_raft::GroupId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// How a run ended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RunOutcome {
    /// The seed.
    pub seed: u64,
    /// Of everything that happened.
    pub hash: u64,
    /// Virtual time.
    pub virtual_ms: u64,
    /// Transfers acknowledged.
    pub acknowledged: u64,
    /// Faults done, by kind.
    pub faults: BTreeMap<String, u64>,
    /// Rare things reached.
    pub marks: BTreeMap<String, u64>,
    /// What an oracle said first.
    pub failure: Option<String>,
}

/// How often the simulated cluster is looked after.
const ROUND: Duration = Duration::from_millis(50);
/// After everything is healed all must be answered within this.
const PATIENCE: Duration = Duration::from_mins(2);
/// A shard that does not run so long after all nodes do refuses to: where it can be repaired, it was by then.
const REFUSED_AFTER: Duration = Duration::from_secs(15);

/// Runs a seed on a clock of its own, on this thread.
pub fn run(seed: u64, aloud: bool) -> RunOutcome {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    let runtime = runtime.expect("a runtime needs nothing");
    runtime.block_on(async {
        let plan = RunPlan::draw(seed);
        let story = Story::begin(aloud);
        story.line(&format!(
            "seed {seed}: {} nodes, {} shards, {} clients, {} lenders, {} payrolls, {} traders, {} troubles",
            plan.nodes,
            plan.shards,
            plan.clients,
            plan.lenders.0,
            plan.payrolls.0,
            plan.traders.0,
            plan.troubles.len()
        ));
        let mut day = SimRun::begin(seed, plan, story.clone()).await;
        day.troubled().await;
        if !story.has_failed() {
            day.healed().await;
        }
        if !story.has_failed() {
            day.judged().await;
        }
        let acknowledged = day.street.history.lock().unwrap_or_else(PoisonError::into_inner);
        let acknowledged = acknowledged.orders.iter().filter(|order| order.answer.is_some()).count() as u64;
        let virtual_ms = story.milliseconds();
        let (failure, hash, faults, mut marks) = story.end();
        marks.extend(marks::logged());
        RunOutcome { seed, hash, virtual_ms, acknowledged, faults, marks, failure }
    })
}

/// A panic anywhere in the shipped code is a failure of the run.
pub fn listen_for_panics() -> Arc<Mutex<Option<String>>> {
    let heard: Arc<Mutex<Option<String>>> = Arc::default();
    let hearing = heard.clone();
    std::panic::set_hook(Box::new(move |panic| {
        let mut heard = hearing.lock().unwrap_or_else(PoisonError::into_inner);
        heard.get_or_insert_with(|| panic.to_string());
    }));
    heard
}

struct SimRun {
    seed: u64,
    plan: RunPlan,
    story: Story,
    sim_cluster: SimCluster,
    street: Street,
    accounts: Vec<AccountId>,
    clients: Vec<JoinHandle<()>>,
    digests: Digests,
    dice: Dice,
    /// Who is to start again, and when.
    starting: BTreeMap<usize, Instant>,
    /// What ends, and when.
    ending: Vec<(Instant, FaultEnd)>,
    terms: BTreeMap<u32, u64>,
}

enum FaultEnd {
    Partition(Vec<(u64, u64)>),
    Storm,
    Slow(usize),
    SlowDisk(usize),
    Full(usize),
    Oversleep(usize),
}

/// Customers' accounts, each circle on a shard of its own.
pub(crate) fn circles(sim_cluster: &SimCluster) -> Vec<Vec<AccountId>> {
    let Some(place) = sim_cluster.places.iter().find_map(|place| place.running.as_ref()) else {
        return Vec::new();
    };
    let directory = place.0.office().router.directory();
    let mut circles: BTreeMap<u32, Vec<AccountId>> = BTreeMap::new();
    for customer in 1..=u128::from(sim_cluster.shards) * 6 {
        let account = AccountId::new(customer << 64 | 7);
        if let Some(shard) = oracle::shard_of_account(&directory, account) {
            circles.entry(shard).or_default().push(account);
        }
    }
    circles.into_values().collect()
}

impl SimRun {
    async fn begin(seed: u64, plan: RunPlan, story: Story) -> Self {
        let limits = Limits { cache_mb: 1, replay_mb: 1, segment_mb: 4, kept_entries: plan.kept_entries };
        let mut sim_cluster = SimCluster::build(seed, plan.nodes, plan.shards, limits, story.clone());
        sim_cluster.replicas = plan.replicas;
        sim_cluster.found().await;
        let circles = circles(&sim_cluster);
        let accounts = std::iter::once(BANK).chain(circles.iter().flatten().copied()).collect();
        let counters = (0..sim_cluster.places.len()).map(|index| sim_cluster.counter(index)).collect();
        let street = Street {
            counters: Arc::new(Mutex::new(counters)),
            history: Arc::new(Mutex::new(History::default())),
            circles: Arc::new(circles),
            story: story.clone(),
        };
        SimClient::new(seed, 0, street.clone()).open_accounts().await;
        let client = |number| SimClient::new(seed, number, street.clone());
        let officers = match plan.grants {
            0 => None,
            changes => Some(Officers::begin(client(300), plan.clients).await.live(changes)),
        };
        let name = |payer| (plan.grants > 0).then(|| officers::name(payer));
        let payers = (1..=plan.clients)
            .map(|number| tokio::spawn(client(number).named(name(number)).live(plan.things)));
        let (lenders, loans) = plan.lenders;
        let lenders = (1..=lenders).map(|lender| tokio::spawn(Lender::new(client(100 + lender)).live(loans)));
        let (payrolls, files) = plan.payrolls;
        let payrolls =
            (1..=payrolls).map(|payroll| tokio::spawn(Payroll::new(client(200 + payroll)).live(files)));
        let (traders, things) = plan.traders;
        let traders =
            (1..=traders).map(|trader| tokio::spawn(Trader::new(client(500 + trader)).live(things)));
        let officers = officers.into_iter().map(tokio::spawn);
        let clients = payers.chain(lenders).chain(payrolls).chain(traders).chain(officers).collect();
        Self {
            seed,
            story,
            sim_cluster,
            street,
            accounts,
            clients,
            digests: Digests::default(),
            dice: Dice::new(seed, "town"),
            starting: BTreeMap::new(),
            ending: Vec::new(),
            terms: BTreeMap::new(),
            plan,
        }
    }

    /// First: things go wrong, and nothing may be wrong.
    async fn troubled(&mut self) {
        let begun = Instant::now();
        for (at, trouble) in self.plan.troubles.clone() {
            while begun.elapsed() < Duration::from_millis(at) && !self.story.has_failed() {
                self.round().await;
            }
            self.strike(trouble).await;
        }
    }

    /// Looks after the simulated cluster for a moment, as an operator's supervisor does.
    async fn round(&mut self) {
        tokio::time::sleep(ROUND).await;
        let now = Instant::now();
        for index in 0..self.sim_cluster.places.len() {
            let Some((_, life)) = &self.sim_cluster.places[index].running else { continue };
            if life.is_over() {
                let down = self.dice.pause(0, 3_000);
                self.stop(index, true, down).await;
            } else if let Some((node, _)) = &self.sim_cluster.places[index].running
                && let Ok(reason) = tokio::time::timeout(Duration::ZERO, node.failed()).await
            {
                self.story.line(&format!("node {} stops by itself: {reason}", index + 1));
                self.story.mark("a node stopped by itself after a fault of its disk");
                let down = self.dice.pause(0, 1_000);
                self.stop(index, false, down).await;
            }
        }
        let due: Vec<usize> =
            self.starting.iter().filter(|(_, at)| **at <= now).map(|(index, _)| *index).collect();
        for index in due {
            self.starting.remove(&index);
            self.start(index).await;
        }
        let (over, still): (Vec<_>, Vec<_>) = self.ending.drain(..).partition(|(at, _)| *at <= now);
        self.ending = still;
        for (_, end) in over {
            if let FaultEnd::Oversleep(sleeper) = end {
                // The others keep only what is behind their snapshots: he cannot go on from their logs.
                for node in (0..self.sim_cluster.places.len()).filter(|node| *node != sleeper) {
                    self.make_state_snapshots(node).await;
                }
            }
            self.put_right(end);
        }
        if self.dice.happens(200_000) {
            self.digests.look(&self.sim_cluster).await;
        }
        self.watch_terms();
    }

    fn watch_terms(&mut self) {
        for place in &self.sim_cluster.places {
            let Some((node, _)) = &place.running else { continue };
            for group in node.office().status().groups {
                let known = self.terms.entry(group.group).or_insert(group.term);
                if group.term > *known {
                    *known = group.term;
                    self.story.mark("a shard had a new term");
                    let crossings = node.office().router.proposer(GroupId(group.group));
                    if crossings.is_some_and(|proposer| proposer.crossings_open() > 0) {
                        self.story.mark("a new leader found transfers on their way");
                    }
                }
            }
        }
    }

    fn put_right(&mut self, end: FaultEnd) {
        match end {
            FaultEnd::Partition(ways) => self.sim_cluster.network.unblock(&ways),
            FaultEnd::Storm => self.sim_cluster.network.set_weather(Weather::FAIR),
            FaultEnd::Slow(index) => self.sim_cluster.places[index].pace.set_slowest_ms(0),
            FaultEnd::SlowDisk(index) => self.sim_cluster.places[index].pace.set_slowest_disk_ms(0),
            FaultEnd::Full(index) => self.sim_cluster.places[index].disk.set_capacity(None),
            FaultEnd::Oversleep(_) => {}
        }
    }

    async fn stop(&mut self, index: usize, power: bool, down: Duration) {
        self.sim_cluster.stop(index, power).await;
        self.tell_clients(index);
        self.starting.insert(index, Instant::now() + down);
    }

    async fn start(&mut self, index: usize) {
        self.sim_cluster.start(index).await;
        self.tell_clients(index);
        if self.sim_cluster.places[index].running.is_none() && self.sim_cluster.places[index].lost.is_none() {
            self.starting.insert(index, Instant::now() + Duration::from_millis(500));
        }
    }

    fn tell_clients(&self, index: usize) {
        let mut counters = self.street.counters.lock().unwrap_or_else(PoisonError::into_inner);
        counters[index] = self.sim_cluster.counter(index);
    }

    fn ends_in(&mut self, milliseconds: u64, end: FaultEnd) {
        self.ending.push((Instant::now() + Duration::from_millis(milliseconds), end));
    }

    /// Second: nothing goes wrong any more, and everything must come to its end.
    async fn healed(&mut self) {
        self.story.line("everything is put right");
        self.sim_cluster.network.open_all();
        self.sim_cluster.network.set_weather(Weather::FAIR);
        self.ending.clear();
        let is_renewed = self.sim_cluster.places.iter().any(|place| place.release == Release::NEXT);
        for index in 0..self.sim_cluster.places.len() {
            let place = &mut self.sim_cluster.places[index];
            if is_renewed {
                place.release = Release::NEXT;
            }
            place.disk.heal();
            place.disk.set_capacity(None);
            place.pace.set_slowest_ms(0);
            place.pace.set_slowest_disk_ms(0);
            place.clock.set_skew_ms(0);
            // Whatever its disk did to it: the operator starts it anew.
            if place.running.is_some() {
                self.stop(index, false, Duration::ZERO).await;
            }
        }
        let end = Instant::now() + PATIENCE;
        self.answered(end).await;
        if self.plan.traders.0 > 0 && !self.story.has_failed() {
            let client = SimClient::new(self.seed, 600, self.street.clone());
            self.clients.push(tokio::spawn(Trader::finish(client)));
            self.answered(end).await;
        }
        if self.story.has_failed() {
            return;
        }
        self.story.line("all clients have their answers");
        while !self.is_upgraded().await || !self.nothing_is_planned().await {
            if Instant::now() > end {
                return self.story.fail("the directory's plan does not come to its end");
            }
            self.round().await;
        }
        while !self.replicas_agree() {
            if Instant::now() > end {
                return self.story.fail("the replicas do not come to one place of the log");
            }
            self.round().await;
        }
        self.count_shards();
        while let Some(waiting) = self.on_its_way().await {
            if Instant::now() > end {
                self.story.line(&waiting);
                return self.story.fail("transfers between shards do not come to their end");
            }
            self.round().await;
        }
        self.digests.look(&self.sim_cluster).await;
    }

    /// Until all clients have their answers.
    async fn answered(&mut self, end: Instant) {
        while !self.clients.iter().all(JoinHandle::is_finished) {
            if self.story.has_failed() {
                return;
            }
            if Instant::now() > end {
                let waiting = self.clients.iter().filter(|client| !client.is_finished()).count();
                return self.story.fail(&format!("{waiting} clients still wait for an answer"));
            }
            self.round().await;
        }
    }

    /// Whether everything is as the directory wants it: products on every shelf, days closed, members where they belong.
    async fn nothing_is_planned(&self) -> bool {
        let Some(place) = self.sim_cluster.places.iter().find_map(|place| place.running.as_ref()) else {
            return false;
        };
        let plan = place.0.office().plan(Instant::now() + Duration::from_secs(1)).await;
        plan.is_ok_and(|plan| plan.steps.is_empty())
    }

    /// In words, a transfer that another shard has to hear of, or an entry that a replica has to.
    async fn on_its_way(&self) -> Option<String> {
        for place in &self.sim_cluster.places {
            let Some((node, _)) = &place.running else { continue };
            for shard in 1..=self.sim_cluster.shards {
                let Some(proposer) = node.office().router.proposer(GroupId(shard)) else { continue };
                let group = proposer.group();
                let open = group.peek(|machine| machine.books().crossings().iter().next().copied()).await;
                if let Ok(Some(open)) = open {
                    return Some(format!("node {}, shard {shard}: {:?}, {open:?}", place.id, open.stage()));
                }
            }
        }
        (!self.replicas_agree()).then(|| "the replicas differ".to_owned())
    }

    /// Shards that do not run where they should. Where the disk lied, refusing to go on is right.
    fn missing_shards(&self) -> usize {
        let mut missing = 0;
        let is_late = self.sim_cluster.last_start.elapsed() > REFUSED_AFTER;
        for place in &self.sim_cluster.places {
            let Some((node, _)) = &place.running else { continue };
            let router = &node.office().router;
            let directory = router.directory();
            let ours = directory.shards.iter().filter(|shard| shard.holders.contains(&place.id));
            let absent = ours.filter(|shard| router.proposer(GroupId(shard.group)).is_none()).count();
            if place.disk_lied && is_late && absent > 0 {
                self.story.mark("a shard refused to go on from a disk that lied");
            } else {
                missing += absent;
            }
        }
        missing
    }

    /// Whether each shard's members that run have applied the same, and the leader's all.
    fn replicas_agree(&self) -> bool {
        let all = self.sim_cluster.places.iter().all(|place| place.running.is_some() || place.lost.is_some());
        let mut applied: BTreeMap<u32, Vec<(u64, u64)>> = BTreeMap::new();
        for place in &self.sim_cluster.places {
            let Some((node, _)) = &place.running else { continue };
            for group in node.office().status().groups {
                applied.entry(group.group).or_default().push((group.applied_index, group.last_index));
            }
        }
        if self.missing_shards() > 0 {
            return false;
        }
        let groups = self.directory().map_or(0, |directory| directory.shards.len()) + 1;
        let same =
            |places: &Vec<(u64, u64)>| places.iter().all(|(at, last)| *at == places[0].0 && at == last);
        all && applied.len() == groups && applied.values().all(same)
    }

    /// Third: the books, the answers and the model; then all of it again after everybody was gone.
    async fn judged(&mut self) {
        let history = {
            let mut history = self.street.history.lock().unwrap_or_else(PoisonError::into_inner);
            std::mem::take(&mut *history)
        };
        let trail = oracle::trail::follow(&self.sim_cluster, &history).await;
        let models = if self.sim_cluster.has_grown {
            BTreeMap::new()
        } else {
            oracle::answers::judge_answers(&self.sim_cluster, &trail, &history, &self.accounts)
        };
        oracle::judge_presence(&self.sim_cluster, &history, &trail).await;
        oracle::judge_clearing(&self.sim_cluster).await;
        oracle::judge_replicas(&self.sim_cluster, &models, &self.accounts).await;
        for index in 0..self.sim_cluster.places.len() {
            self.stop(index, true, Duration::ZERO).await;
        }
        let end = Instant::now() + PATIENCE;
        while !self.replicas_agree() && !self.story.has_failed() {
            if Instant::now() > end {
                return self.story.fail("after everybody was gone, the replicas do not come to one place");
            }
            self.round().await;
        }
        self.digests.look(&self.sim_cluster).await;
        oracle::judge_presence(&self.sim_cluster, &history, &trail).await;
        oracle::judge_clearing(&self.sim_cluster).await;
        oracle::judge_replicas(&self.sim_cluster, &models, &self.accounts).await;
        let again = |shard| (shard, self.sim_cluster.chronicle.again(shard, &self.digests));
        let told = (1..=self.sim_cluster.shards).map(again).collect();
        if !self.sim_cluster.has_grown {
            let mut dice = Dice::new(self.seed, "moment");
            oracle::backups::judge(self.sim_cluster.chronicle.at_some_moment(&mut dice), &self.story);
            self.story.mark("all logs were cut at one moment");
        }
        oracle::loans::judge_loans(&self.story, &history, &told);
        oracle::claims::judge_claims(&self.sim_cluster, &history).await;
        if let Some(directory) = self.directory().filter(|_| !self.sim_cluster.has_grown) {
            for (shard, retold) in &told {
                oracle::claims::judge_rules(&self.story, &directory, *shard, &retold.commands);
            }
        }
        oracle::loans::judge_files(&self.story, &history, &trail);
        oracle::registers::judge_registers(&self.story, &history);
        oracle::grants::judge_barred(&self.story, &history);
        *self.street.history.lock().unwrap_or_else(PoisonError::into_inner) = history;
    }
}
