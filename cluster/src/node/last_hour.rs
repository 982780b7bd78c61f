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
const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);
/// An hour of them.
const SAMPLES_MAX: usize = 360;
/// Events that are kept.
const EVENTS_MAX: usize = 500;
/// A shard that is busy for longer is left out of a sample.
const SHARD_TIMEOUT: Duration = Duration::from_secs(1);

/// See the module.
#[derive(Default)]
pub(crate) struct RecentActivity {
    samples: Mutex<VecDeque<Sample>>,
    events: Mutex<VecDeque<Event>>,
    /// Who can tell how the node is, once it has started.
    context: OnceLock<Weak<NodeContext>>,
}

fn push<T>(buffer: &Mutex<VecDeque<T>>, capacity: usize, item: T) {
    let mut buffer = buffer.lock().unwrap_or_else(PoisonError::into_inner);
    if buffer.len() >= capacity {
        buffer.pop_front();
    }
    buffer.push_back(item);
}

fn to_vec<T: Clone>(buffer: &Mutex<VecDeque<T>>) -> Vec<T> {
    buffer.lock().unwrap_or_else(PoisonError::into_inner).iter().cloned().collect()
}

fn now_ms() -> u64 {
    u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or_default()
}

impl RecentActivity {
    /// Something has happened.
    pub(crate) fn record(&self, kind: EventKind, text: String) {
        push(&self.events, EVENTS_MAX, Event { at_ms: now_ms(), kind: kind.into(), text });
    }

    /// From now on it tells of this node.
    pub(crate) fn attach(&self, context: &Arc<NodeContext>) {
        // A node has one office.
        let _first = self.context.set(Arc::downgrade(context));
    }

    /// This node, once it has started.
    pub(crate) fn context(&self) -> Option<Arc<NodeContext>> {
        self.context.get().and_then(Weak::upgrade)
    }

    /// The report on this node; boxed, as a report asks shards, and shards may ask for a report.
    pub(crate) fn report(&self) -> BoxFuture<'static, Option<NodeReport>> {
        let context = self.context();
        Box::pin(async move {
            let context = context?;
            let health = context.health().await;
            Some(context.report_with(health))
        })
    }
}

impl NodeContext {
    fn report_with(&self, health: fen_api::wire::HealthReply) -> NodeReport {
        let recent = self.router.recent();
        NodeReport {
            status: Some(self.status()),
            health: Some(health),
            samples: to_vec(&recent.samples),
            events: to_vec(&recent.events),
        }
    }
}

/// What a node had done when it was looked at last.
#[derive(Default)]
struct WorkCounters {
    /// Records in the books of the shards that it leads.
    records: HashMap<GroupId, u64>,
    /// Entries that its groups have applied.
    entries: u64,
    cpu_ms: u64,
}

/// Processor time of the process so far; nought where the system does not say.
fn cpu_ms() -> u64 {
    /// Linux counts in hundredths of a second for programs, whatever its own clock does.
    const TICK_MS: u64 = 10;
    let text = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    // Behind the program's name, the time in the program and that in the kernel are fields 12 and 13.
    let fields = text.rsplit(')').next().unwrap_or_default().split_whitespace();
    fields.skip(11).take(2).filter_map(|ticks| ticks.parse::<u64>().ok()).sum::<u64>() * TICK_MS
}

/// Takes a sample every few seconds until the node stops.
pub(crate) async fn sample_loop(context: Arc<NodeContext>) {
    let (mut before, mut since) = (WorkCounters::default(), Instant::now());
    let mut is_first = true;
    loop {
        let current = read_counters(&context).await;
        let interval = since.elapsed();
        since = Instant::now();
        if !is_first {
            push(&context.router.recent().samples, SAMPLES_MAX, sample_of(&context, &before, &current, interval));
        }
        (before, is_first) = (current, false);
        tokio::time::sleep(SAMPLE_INTERVAL).await;
    }
}

async fn read_counters(context: &NodeContext) -> WorkCounters {
    let mut current = WorkCounters {
        entries: context.status().groups.iter().map(|group| group.applied_index).sum(),
        cpu_ms: cpu_ms(),
        ..WorkCounters::default()
    };
    for proposer in context.router.proposers() {
        if !proposer.group().status().is_leader {
            continue;
        }
        let records = proposer.group().read_local(|machine| {
            let open = machine.shard().book().tail().open_chunk();
            open.first().get().saturating_add(open.records.len() as u64)
        });
        if let Ok(Ok(records)) = tokio::time::timeout(SHARD_TIMEOUT, records).await {
            current.records.insert(proposer.group().id(), records);
        }
    }
    current
}

fn sample_of(context: &NodeContext, before: &WorkCounters, current: &WorkCounters, interval: Duration) -> Sample {
    // A shard that it did not lead before had its records from another node.
    let booked = current.records.iter().filter_map(|(group, records)| {
        before.records.get(group).map(|before| records.saturating_sub(*before))
    });
    let groups = context.status().groups;
    let lags = groups.iter().filter(|group| group.leader == context.node.0).flat_map(|group| &group.lags);
    Sample {
        at_ms: now_ms(),
        lasts_ms: u64::try_from(interval.as_millis()).unwrap_or(u64::MAX),
        transfers: booked.sum(),
        latency_p99_us: payment_latency::take_p99_us(),
        entries: current.entries.saturating_sub(before.entries),
        lag_entries: lags.map(|lag| lag.entries).max().unwrap_or(0),
        memory_bytes: super::health::memory_bytes(),
        disk_free_bytes: context.disk().map_or(0, |(free, _)| free),
        processor_ms: current.cpu_ms.saturating_sub(before.cpu_ms),
    }
}
