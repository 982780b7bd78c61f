//! Two sites: a standby follows the first one's log archive while both have troubles of their own, and takes over when the first one is lost.
//!
//! The archive is copied over a line that breaks: files come late, in any order, and never twice the same way. Then the first site loses its power
//! for good. **The promise:** what was answered before the moment up to which the standby said that it had everything is there, no payment is half
//! there, and customers are served again within a minute. Where nothing was wrong for a while, that moment is five seconds ago at most. The first site
//! comes back, in some seeds on older copies of its disks, serves nobody, and lists what was lost with it.

mod judged;

use crate::clients::{History, SimClient, Street};
use crate::dice::Dice;
use crate::marks;
use crate::run::{RunOutcome, circles};
use crate::sim_cluster::{SimCluster, SiteArchives};
use crate::story::Story;
use crate::wire::Weather;
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use fen_cluster::{Config, Limits, TempoConfig, backup};
use fen_store::disk::{Disk, MemoryDisk};
use fen_store::log_archive;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;
use tonic::Request;

const ROUND: Duration = Duration::from_millis(50);
/// The longest that customers may wait when a site is lost.
const PATIENCE: Duration = Duration::from_mins(1);
/// What a site that is lost may cost where nothing else was wrong.
const LOST_MS_MAX: u64 = 5_000;
/// Nothing is wrong for so long before that is asked for.
const QUIET: Duration = Duration::from_secs(15);
/// Clocks differ by a millisecond, and answers take none.
const CLOCKS_MS: u64 = 10;
/// Two sites of some groups each have little to say in a quiet minute: slower than elsewhere, so that many seeds can be run.
const TEMPO: TempoConfig = TempoConfig { heartbeat_ms: 100, election_ms_min: 300, election_ms_max: 600 };
const NODES: usize = 3;
const NORTH: &str = "north";

struct Town {
    seed: u64,
    dice: Dice,
    story: Story,
    /// The first site, and the second one once it is there.
    sites: Vec<SimCluster>,
    street: Street,
    /// The first site's archive, and what has come of it to the second one.
    archive: MemoryDisk,
    copy: MemoryDisk,
    /// The line is broken until then.
    line_back: Instant,
    /// Files get lost on it now and then, and come with the next copy.
    loses_files: bool,
    /// Which nodes are to start again, and when.
    starting: Vec<(Instant, usize, usize)>,
    /// When the weather is fair again.
    fair: Option<Instant>,
    /// What was answered by then is not lost, by the standby's own words.
    promised_ms: u64,
    /// The last of them.
    behind_ms: u64,
}

/// All files below a folder, in order.
fn files(disk: &MemoryDisk, below: &Path, found: &mut Vec<PathBuf>) {
    for name in disk.list(below).unwrap_or_default() {
        let path = below.join(name);
        if disk.open(&path).is_ok() {
            found.push(path);
        } else {
            files(disk, &path, found);
        }
    }
}

fn copy_file(from: &MemoryDisk, path: &Path, to: &MemoryDisk) {
    let Ok(bytes) = log_archive::read(from, path) else { return };
    if log_archive::read(to, path).is_ok_and(|there| there == bytes) {
        return;
    }
    to.create_dir(path.parent().unwrap_or(Path::new(""))).expect("the copy's disk has no faults");
    log_archive::put(to, path, &bytes, 1).expect("the copy's disk has no faults");
}

/// A real folder becomes a disk in memory.
fn load(from: &Path, into: &MemoryDisk, below: &Path) -> io::Result<()> {
    let mut entries = std::fs::read_dir(from.join(below))?.collect::<io::Result<Vec<_>>>()?;
    entries.sort_by_key(std::fs::DirEntry::file_name);
    for entry in entries {
        let path = below.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            into.create_dir(&path)?;
            load(from, into, &path)?;
        } else {
            let file = into.create(&path)?;
            file.write_at(&std::fs::read(entry.path())?, 0)?;
            file.sync()?;
        }
    }
    into.sync_dir(below)
}

impl Town {
    async fn founded(seed: u64, story: Story) -> Self {
        let mut dice = Dice::new(seed, "two sites");
        let kept_entries = [1, 10, 1_000][dice.index(3)];
        let limits = Limits { cache_mb: 1, replay_mb: 1, segment_mb: 4, kept_entries };
        let shards = u32::try_from(dice.within(2, 4)).unwrap_or(2);
        let (archive, copy) = (MemoryDisk::new(), MemoryDisk::new());
        let mut first = SimCluster::build(seed, NODES as u64, shards, limits, story.clone());
        first.archives = SiteArchives { own: Some(archive.clone()), followed: None };
        first.tempo = TEMPO;
        first.found().await;
        let counters = (0..NODES).map(|index| first.counter(index)).collect();
        let street = Street {
            counters: Arc::new(Mutex::new(counters)),
            history: Arc::new(Mutex::new(History::default())),
            circles: Arc::new(circles(&first)),
            story: story.clone(),
        };
        SimClient::new(seed, 0, street.clone()).open_accounts().await;
        Self {
            seed,
            dice,
            story,
            sites: vec![first],
            street,
            archive,
            copy,
            line_back: Instant::now(),
            loses_files: true,
            starting: Vec::new(),
            fair: None,
            promised_ms: 0,
            behind_ms: 0,
        }
    }

    /// A backup, and a standby that begins with it.
    async fn follow(&mut self) -> Result<(), String> {
        let folder = std::env::temp_dir().join(format!("fen-sim-{}-{}", std::process::id(), self.seed));
        let begun = self.follow_in(&folder).await;
        drop(std::fs::remove_dir_all(&folder));
        begun
    }

    async fn follow_in(&mut self, folder: &Path) -> Result<(), String> {
        let backups = folder.join("backup");
        loop {
            let counter = self.street.somebody(&mut self.dice);
            let taken = match counter {
                Some(counter) => {
                    backup::take(&counter.gateway, &backups, true, &|_progress| {}).await.map(drop)
                }
                None => Err(backup::BackupFault::Refused("nobody is there".to_owned())),
            };
            match taken {
                Ok(()) => break,
                Err(fault) => self.story.line(&format!("the backup is taken again: {fault}")),
            }
            self.round().await;
        }
        let first = &self.sites[0];
        let (limits, shards, story) = (first.limits.clone(), first.shards, self.story.clone());
        let mut north = SimCluster::build(!self.seed, NODES as u64, shards, limits, story);
        "beef".clone_into(&mut north.cluster);
        north.archives = SiteArchives { own: None, followed: Some(self.copy.clone()) };
        north.tempo = TEMPO;
        let configs: Vec<Config> = (0..NODES)
            .map(|index| Config { data: folder.join(index.to_string()), ..north.config(index) })
            .collect();
        let archive = Path::new("archive");
        backup::follow(&backups, (None, NORTH, archive), &configs, None, &|_progress| {})
            .map_err(|fault| fault.to_string())?;
        let since_first_ms = i64::try_from(self.now_ms()).unwrap_or(0);
        for (index, config) in configs.iter().enumerate() {
            // Its clock began later.
            north.places[index].clock.set_skew_ms(since_first_ms);
            load(&config.data, &north.places[index].disk, Path::new(""))
                .map_err(|error| error.to_string())?;
            north.start(index).await;
        }
        self.sites.push(north);
        self.story.line("the standby follows");
        Ok(())
    }

    fn now_ms(&self) -> u64 {
        self.story.milliseconds()
    }

    /// Copies what has come, in any order, as far as the line goes.
    fn carry(&mut self) {
        if Instant::now() < self.line_back {
            return;
        }
        self.line_back = Instant::now() + self.dice.pause(200, 1_000);
        let mut found = Vec::new();
        files(&self.archive, Path::new(""), &mut found);
        let count = if self.loses_files && self.dice.happens(300_000) {
            self.dice.index(found.len() + 1)
        } else {
            found.len()
        };
        for _file in 0..count {
            let path = found.swap_remove(self.dice.index(found.len()));
            copy_file(&self.archive, &path, &self.copy);
        }
    }

    /// What a standby's node says: how far it is behind, and whether it has taken over.
    fn north_status(&self) -> Option<wire::StatusReply> {
        let north = self.sites.get(1)?;
        north.places.iter().find_map(|place| Some(place.running.as_ref()?.0.office().status()))
    }

    /// Whether the standby rejects a promotion that does not accept data loss.
    fn north_reports_data_loss(&self) -> bool {
        let running = self.sites[1].places.iter().filter_map(|place| place.running.as_ref());
        running
            .filter_map(|(node, _)| node.office().status().standby)
            .any(|standby| !standby.data_loss.is_empty())
    }

    /// A moment in which supervisors and the line do their work.
    async fn round(&mut self) {
        tokio::time::sleep(ROUND).await;
        self.carry();
        if let Some(standby) = self.north_status().and_then(|status| status.standby) {
            self.behind_ms = standby.behind_ms;
            let promised = self.now_ms().saturating_sub(standby.behind_ms + CLOCKS_MS);
            self.promised_ms = self.promised_ms.max(promised);
        }
        let now = Instant::now();
        for site in 0..self.sites.len() {
            for index in 0..NODES {
                let Some((node, life)) = &self.sites[site].places[index].running else { continue };
                let has_failed = tokio::time::timeout(Duration::ZERO, node.failed()).await.is_ok();
                if life.is_over() || has_failed {
                    self.stop(site, index, 500).await;
                }
            }
        }
        let (due, later) = self.starting.drain(..).partition(|(at, _, _)| *at <= now);
        self.starting = later;
        for (_, site, index) in Vec::<(Instant, usize, usize)>::from_iter(due) {
            self.sites[site].start(index).await;
            if self.sites[site].places[index].running.is_none() {
                self.starting.push((now + Duration::from_millis(500), site, index));
            }
            self.tell_clients();
        }
        if self.fair.take_if(|at| *at <= now).is_some() {
            self.sites.iter().for_each(|site| site.network.set_weather(Weather::FAIR));
        }
    }

    async fn rounds(&mut self, lasts: Duration) {
        let end = Instant::now() + lasts;
        while Instant::now() < end && !self.story.has_failed() {
            self.round().await;
        }
    }

    /// Customers go to the first site, as long as it is there.
    fn tell_clients(&self) {
        let mut counters = self.street.counters.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(serving) = self.sites.iter().find(|site| !site.is_lost) {
            *counters = (0..NODES).map(|index| serving.counter(index)).collect();
        }
    }

    async fn stop(&mut self, site: usize, index: usize, down_ms: u64) {
        self.sites[site].stop(index, true).await;
        self.tell_clients();
        self.starting.push((Instant::now() + Duration::from_millis(down_ms), site, index));
    }

    /// Lets one thing go wrong.
    async fn strike(&mut self) {
        let (site, index) = (self.dice.index(self.sites.len()), self.dice.index(NODES));
        let lasts = self.dice.within(100, 5_000);
        match self.dice.below(6) {
            0..=2 => {
                self.story.fault("Power", &format!("site {site}, node {}, for {lasts} ms", index + 1));
                if self.sites[site].places[index].running.is_some() {
                    self.stop(site, index, lasts).await;
                }
            }
            3 => {
                self.story.fault("Storm", &format!("site {site}, for {lasts} ms"));
                let delay_ms_max = self.dice.within(5, 200);
                let breaks = self.dice.below(20_000);
                self.sites[site].network.set_weather(Weather { delay_ms_max, breaks, ..Weather::FAIR });
                self.fair = Some(Instant::now() + Duration::from_millis(lasts));
            }
            4 => {
                self.story.fault("Line", &format!("broken for {} ms", 3 * lasts));
                self.line_back = Instant::now() + Duration::from_millis(3 * lasts);
            }
            _image => {
                let place = &mut self.sites[site].places[index];
                place.image = Some((place.disk.image(), place.starts));
            }
        }
    }

    async fn troubled(&mut self) {
        let end = Instant::now() + self.dice.pause(3_000, 30_000);
        while Instant::now() < end && !self.story.has_failed() {
            self.strike().await;
            let pause = self.dice.pause(100, 4_000);
            self.rounds(pause).await;
        }
    }

    /// A machine of the standby is restored from its image. Its peers know better, or it lacks nothing.
    async fn restore_image(&mut self) {
        let index = self.dice.index(NODES);
        let Some((image, _)) = self.sites[1].places[index].image.take() else { return };
        self.story.fault("OldDisk", &format!("the standby's node {}", index + 1));
        self.sites[1].stop(index, true).await;
        self.sites[1].places[index].disk = image;
        self.sites[1].start(index).await;
        let is_refused = match &self.sites[1].places[index].running {
            Some((node, _)) => tokio::time::timeout(Duration::from_secs(3), node.failed()).await.is_ok(),
            None => true,
        };
        if is_refused {
            self.story.mark("a standby's node on an older copy of its disk was refused");
            self.sites[1].stop(index, true).await;
            self.sites[1].places[index].lost = Some("its disk is an older copy".to_owned());
        }
    }

    /// The first site is gone: two of the second one's three nodes are enough.
    async fn lose_first(&mut self) -> Result<wire::TakeoverStatus, String> {
        self.story.fault("SiteLost", &format!("promised until {} ms", self.promised_ms));
        let lost_at = Instant::now();
        self.sites[0].is_lost = true;
        self.starting.retain(|(_, site, _)| *site != 0);
        for index in 0..NODES {
            self.sites[0].stop(index, true).await;
        }
        self.line_back = Instant::now() + Duration::from_hours(1);
        self.tell_clients();
        let (mut is_asked, mut accept_data_loss) = (false, false);
        loop {
            if let Some(takeover) = self.north_status().and_then(|status| status.takeover) {
                break self.served(lost_at).await.map(|()| takeover);
            }
            // The operator follows the runbook: the missing files were lost with the site.
            if !accept_data_loss && self.north_reports_data_loss() {
                self.story.mark("a promotion had to accept data loss");
                (is_asked, accept_data_loss) = (false, true);
            }
            if let Some(counter) = self.street.somebody(&mut self.dice).filter(|_| !is_asked) {
                let promote = wire::PromoteRequest { site: NORTH.to_owned(), accept_data_loss };
                let asked = Cluster::promote(&counter.gateway, Request::new(promote));
                let asked = tokio::time::timeout(Duration::from_secs(5), asked).await;
                is_asked = asked.is_ok_and(|answer| answer.is_ok());
            }
            if lost_at.elapsed() > PATIENCE {
                let fault =
                    self.north_status().and_then(|status| status.standby).map(|standby| standby.fault);
                break Err(format!("the standby has not taken over within a minute: {fault:?}"));
            }
            self.round().await;
        }
    }

    async fn served(&mut self, lost_at: Instant) -> Result<(), String> {
        let since = self.now_ms();
        let is_served = |history: &History| {
            history.orders.iter().any(|order| order.answer.is_some_and(|(at, _)| at > since))
        };
        while !is_served(&self.street.history.lock().unwrap_or_else(PoisonError::into_inner)) {
            if lost_at.elapsed() > PATIENCE {
                return Err("customers are not served within a minute".to_owned());
            }
            self.round().await;
        }
        Ok(())
    }
}

async fn lived(seed: u64, story: &Story) -> Result<u64, String> {
    let mut town = Town::founded(seed, story.clone()).await;
    let clients = 1..=town.dice.within(2, 6);
    let client = |number| SimClient::new(seed, number, town.street.clone());
    let clients: Vec<_> = clients.map(|number| tokio::spawn(client(number).live(u64::MAX))).collect();
    let pause = town.dice.pause(100, 8_000);
    town.rounds(pause).await;
    town.follow().await?;
    town.troubled().await;
    if town.dice.happens(500_000) {
        town.story.line("everything is put right");
        town.fair = Some(Instant::now());
        town.line_back = Instant::now();
        town.loses_files = false;
        town.rounds(QUIET).await;
        if town.dice.happens(600_000) {
            town.restore_image().await;
            town.rounds(QUIET).await;
        }
        if town.behind_ms > LOST_MS_MAX {
            return Err(format!("the standby is {} ms behind, and nothing is wrong", town.behind_ms));
        }
    }
    let takeover = town.lose_first().await?;
    if takeover.is_fence_confirmed {
        return Err("the takeover reports a confirmed fence, but the first site was down".to_owned());
    }
    town.story.mark("a second site took over");
    let pause = town.dice.pause(1_000, 8_000);
    town.rounds(pause).await;
    clients.iter().for_each(tokio::task::JoinHandle::abort);
    let missing = town.judged().await?;
    if !missing.is_empty() {
        town.story.mark("payments were lost with a site");
    }
    town.first_comes_back(&takeover.feed, &missing).await?;
    let history = town.street.history.lock().unwrap_or_else(PoisonError::into_inner);
    Ok(history.orders.iter().filter(|order| order.answer.is_some()).count() as u64)
}

/// Runs a seed on a clock of its own, on this thread.
pub fn run(seed: u64, aloud: bool) -> RunOutcome {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    let runtime = runtime.expect("a runtime needs nothing");
    runtime.block_on(async {
        let story = Story::begin(aloud);
        let lived = lived(seed, &story).await;
        if let Err(reason) = &lived {
            story.fail(reason);
        }
        let virtual_ms = story.milliseconds();
        let (failure, hash, faults, mut marks) = story.end();
        marks.extend(marks::logged());
        RunOutcome { seed, hash, virtual_ms, acknowledged: lived.unwrap_or(0), faults, marks, failure }
    })
}
