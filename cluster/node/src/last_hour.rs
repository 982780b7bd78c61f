//! The node's in-memory record of the last hour for the console: workload samples and events.
//!
//! The overhead for payments is negligible: a sample sends each shard one small query every few seconds, and
//! a call increments one counter.

use super::{NodeContext, payment_latency};
use crate::access::now_ms;
use fen_api::node_reports::{EventKind, MetricsSample, NodeEvent, NodeReport};
use fen_raft::GroupId;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// The sampling interval.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);
/// The number of samples retained, which covers one hour.
const ACTIVITY_SAMPLES_MAX: usize = 360;
/// The number of events retained.
const ACTIVITY_EVENTS_MAX: usize = 500;
/// A shard that does not respond within this time is omitted from a sample.
const SHARD_SAMPLE_TIMEOUT: Duration = Duration::from_secs(1);

/// The recent samples and events of a node.
#[derive(Default)]
pub struct RecentActivity {
    metric_samples: Mutex<VecDeque<MetricsSample>>,
    events: Mutex<VecDeque<NodeEvent>>,
    /// The node's context, which provides its status once it has started.
    node_context: OnceLock<Weak<NodeContext>>,
}

fn push<T>(buffer: &Mutex<VecDeque<T>>, capacity: usize, item: T) {
    let mut buffer = buffer.lock();
    if buffer.len() >= capacity {
        buffer.pop_front();
    }
    buffer.push_back(item);
}

fn copy_buffer<T: Clone>(buffer: &Mutex<VecDeque<T>>) -> Vec<T> {
    buffer.lock().iter().cloned().collect()
}

impl RecentActivity {
    /// Records an event.
    pub fn record_event(&self, kind: EventKind, text: String) {
        push(&self.events, ACTIVITY_EVENTS_MAX, NodeEvent { at_ms: now_ms(), kind: kind.into(), text });
    }

    /// Attaches the context of the node to report on.
    pub fn attach_context(&self, context: &Arc<NodeContext>) {
        // A node has only one context.
        let _first = self.node_context.set(Arc::downgrade(context));
    }

    /// Returns the node's context, once it has started.
    pub(crate) fn node_context(&self) -> Option<Arc<NodeContext>> {
        self.node_context.get().and_then(Weak::upgrade)
    }

    /// Returns this node's report. The future is boxed because it is recursive: a report queries shards,
    /// which may request a report.
    pub(crate) fn build_node_report(&self) -> BoxFuture<'static, Option<NodeReport>> {
        let context = self.node_context();
        Box::pin(async move {
            let context = context?;
            let health = context.probe_health().await;
            Some(context.build_report_with_health(health))
        })
    }
}

impl NodeContext {
    fn build_report_with_health(&self, health: fen_api::wire::HealthReply) -> NodeReport {
        let recent = self.shard_router.recent_activity();
        NodeReport {
            status: Some(self.status()),
            health: Some(health),
            samples: copy_buffer(&recent.metric_samples),
            events: copy_buffer(&recent.events),
        }
    }
}

/// A node's cumulative work counters at one sampling time.
#[derive(Default)]
struct WorkCounters {
    /// The number of ledger records in each shard that the node leads.
    ledger_records_by_shard: HashMap<GroupId, u64>,
    /// The number of entries that its groups have applied.
    applied_log_entries: u64,
    cpu_ms: u64,
}

/// Returns the CPU time of the process so far, or zero if the system does not report it.
fn process_cpu_time_ms() -> u64 {
    /// Linux reports times to programs in hundredths of a second, regardless of the kernel's tick rate.
    const CPU_TICK_MS: u64 = 10;
    let text = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    // User time and kernel time are fields 12 and 13 after the program name.
    let fields = text.rsplit(')').next().unwrap_or_default().split_whitespace();
    fields.skip(11).take(2).filter_map(|ticks| ticks.parse::<u64>().ok()).sum::<u64>() * CPU_TICK_MS
}

/// Takes a sample every few seconds until the node stops.
pub async fn run_activity_sampler(context: Arc<NodeContext>) {
    let (mut before, mut since) = (read_counters(&context).await, Instant::now());
    loop {
        tokio::time::sleep(SAMPLE_INTERVAL).await;
        let current = read_counters(&context).await;
        let interval = std::mem::replace(&mut since, Instant::now()).elapsed();
        let sample = build_activity_sample(&context, &before, &current, interval).await;
        push(&context.shard_router.recent_activity().metric_samples, ACTIVITY_SAMPLES_MAX, sample);
        before = current;
    }
}

async fn read_counters(context: &NodeContext) -> WorkCounters {
    let mut current = WorkCounters {
        applied_log_entries: context.status().groups.iter().map(|group| group.applied_index).sum(),
        cpu_ms: process_cpu_time_ms(),
        ..WorkCounters::default()
    };
    for proposer in context.shard_router.proposers() {
        if !proposer.group().status().is_leader {
            continue;
        }
        let records = proposer.group().read_local(|machine| {
            let open = machine.shard().book().journal_tail().open_chunk();
            open.first_record_number().get().saturating_add(open.records.len() as u64)
        });
        if let Ok(Ok(records)) = tokio::time::timeout(SHARD_SAMPLE_TIMEOUT, records).await {
            current.ledger_records_by_shard.insert(proposer.group().id(), records);
        }
    }
    current
}

async fn build_activity_sample(
    context: &NodeContext,
    before: &WorkCounters,
    current: &WorkCounters,
    interval: Duration,
) -> MetricsSample {
    let disk_usage = context.health_probe.free_and_total_disk_bytes().await;
    // Skip shards that this node did not lead before, because another node booked their records.
    let booked = current.ledger_records_by_shard.iter().filter_map(|(group, records)| {
        before.ledger_records_by_shard.get(group).map(|before| records.saturating_sub(*before))
    });
    let groups = context.status().groups;
    let lags = groups.iter().filter(|group| group.leader == context.node_id.0).flat_map(|group| &group.lags);
    MetricsSample {
        at_ms: now_ms(),
        lasts_ms: u64::try_from(interval.as_millis()).unwrap_or(u64::MAX),
        transfers: booked.sum(),
        latency_p99_us: payment_latency::take_p99_us(),
        entries: current.applied_log_entries.saturating_sub(before.applied_log_entries),
        lag_entries: lags.map(|lag| lag.entries).max().unwrap_or(0),
        memory_bytes: super::memory::resident_memory_bytes(),
        disk_free_bytes: disk_usage.map_or(0, |(free, _)| free),
        processor_ms: current.cpu_ms.saturating_sub(before.cpu_ms),
    }
}
