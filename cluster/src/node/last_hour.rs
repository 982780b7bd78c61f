//! What a node remembers of the last hour, for the console: samples of its work, and what happened. Kept in memory.
//!
//! It costs payments nothing: a sample asks each shard one small question every few seconds, and a call adds one to a counter.

use super::{NodeContext, payment_latency};
use fen_api::report::{Event, EventKind, NodeReport, Sample};
use fen_raft::GroupId;
use futures_util::future::BoxFuture;
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// Between two samples.
const EVERY: Duration = Duration::from_secs(10);
/// An hour of them.
const SAMPLES_MAX: usize = 360;
/// Events that are kept.
const EVENTS_MAX: usize = 500;
/// A shard that is busy for longer is left out of a sample.
const PATIENCE: Duration = Duration::from_secs(1);

/// See the module.
#[derive(Default)]
pub(crate) struct Recent {
    samples: Mutex<VecDeque<Sample>>,
    events: Mutex<VecDeque<Event>>,
    /// Who can tell how the node is, once it has started.
    office: OnceLock<Weak<NodeContext>>,
}

fn push<T>(kept: &Mutex<VecDeque<T>>, most: usize, new: T) {
    let mut kept = kept.lock().unwrap_or_else(PoisonError::into_inner);
    if kept.len() >= most {
        kept.pop_front();
    }
    kept.push_back(new);
}

fn all<T: Clone>(kept: &Mutex<VecDeque<T>>) -> Vec<T> {
    kept.lock().unwrap_or_else(PoisonError::into_inner).iter().cloned().collect()
}

fn now_ms() -> u64 {
    u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or_default()
}

impl Recent {
    /// Something has happened.
    pub(crate) fn note(&self, kind: EventKind, text: String) {
        push(&self.events, EVENTS_MAX, Event { at_ms: now_ms(), kind: kind.into(), text });
    }

    /// From now on it tells of this node.
    pub(crate) fn belongs_to(&self, office: &Arc<NodeContext>) {
        // A node has one office.
        let _first = self.office.set(Arc::downgrade(office));
    }

    /// This node, once it has started.
    pub(crate) fn office(&self) -> Option<Arc<NodeContext>> {
        self.office.get().and_then(Weak::upgrade)
    }

    /// The report on this node; boxed, as a report asks shards, and shards may ask for a report.
    pub(crate) fn report(&self) -> BoxFuture<'static, Option<NodeReport>> {
        let office = self.office();
        Box::pin(async move {
            let office = office?;
            let health = office.health().await;
            Some(office.report_with(health))
        })
    }
}

impl NodeContext {
    fn report_with(&self, health: fen_api::wire::HealthReply) -> NodeReport {
        let recent = self.router.recent();
        NodeReport {
            status: Some(self.status()),
            health: Some(health),
            samples: all(&recent.samples),
            events: all(&recent.events),
        }
    }
}

/// What a node had done when it was looked at last.
#[derive(Default)]
struct WorkDone {
    /// Records in the books of the shards that it leads.
    records: HashMap<GroupId, u64>,
    /// Entries that its groups have applied.
    entries: u64,
    processor_ms: u64,
}

/// Processor time of the process so far; nought where the system does not say.
fn processor_ms() -> u64 {
    /// Linux counts in hundredths of a second for programs, whatever its own clock does.
    const TICK_MS: u64 = 10;
    let text = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    // Behind the program's name, the time in the program and that in the kernel are fields 12 and 13.
    let fields = text.rsplit(')').next().unwrap_or_default().split_whitespace();
    fields.skip(11).take(2).filter_map(|ticks| ticks.parse::<u64>().ok()).sum::<u64>() * TICK_MS
}

/// Takes a sample every few seconds until the node stops.
pub(crate) async fn sample(office: Arc<NodeContext>) {
    let (mut before, mut since) = (WorkDone::default(), Instant::now());
    let mut is_first = true;
    loop {
        let done = look(&office).await;
        let lasts = since.elapsed();
        since = Instant::now();
        if !is_first {
            push(&office.router.recent().samples, SAMPLES_MAX, sample_of(&office, &before, &done, lasts));
        }
        (before, is_first) = (done, false);
        tokio::time::sleep(EVERY).await;
    }
}

async fn look(office: &NodeContext) -> WorkDone {
    let mut done = WorkDone {
        entries: office.status().groups.iter().map(|group| group.applied_index).sum(),
        processor_ms: processor_ms(),
        ..WorkDone::default()
    };
    for proposer in office.router.proposers() {
        if !proposer.group().status().leads {
            continue;
        }
        let records = proposer.group().peek(|machine| {
            let open = machine.shard().book().tail().open_chunk();
            open.first().get().saturating_add(open.records.len() as u64)
        });
        if let Ok(Ok(records)) = tokio::time::timeout(PATIENCE, records).await {
            done.records.insert(proposer.group().id(), records);
        }
    }
    done
}

fn sample_of(office: &NodeContext, before: &WorkDone, done: &WorkDone, lasts: Duration) -> Sample {
    // A shard that it did not lead before had its records from another node.
    let booked = done.records.iter().filter_map(|(group, records)| {
        before.records.get(group).map(|before| records.saturating_sub(*before))
    });
    let groups = office.status().groups;
    let lags = groups.iter().filter(|group| group.leader == office.node.0).flat_map(|group| &group.lags);
    Sample {
        at_ms: now_ms(),
        lasts_ms: u64::try_from(lasts.as_millis()).unwrap_or(u64::MAX),
        transfers: booked.sum(),
        latency_p99_us: payment_latency::take_p99_us(),
        entries: done.entries.saturating_sub(before.entries),
        lag_entries: lags.map(|lag| lag.entries).max().unwrap_or(0),
        memory_bytes: super::health::memory_bytes(),
        disk_free_bytes: office.disk().map_or(0, |(free, _)| free),
        processor_ms: done.processor_ms.saturating_sub(before.processor_ms),
    }
}
