//! A node's metrics endpoint: Prometheus counters, histograms and health gauges.
//!
//! Counters are updated where the events occur. Group state, such as replica lag, is read at scrape time.
//! There is one recorder per process.

use super::gauges::{GaugeWriter, format_extra_label, format_ms_as_seconds};
use fen_api::wire;
use fen_net::NodeId;
use fen_node::{NodeContext, payment_latency};
use fen_shard::proposer::Proposer;
use metrics::{Counter, Histogram};
use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle};
use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};
use std::sync::OnceLock;
use std::time::Duration;
use tokio::time::Instant;

static RECORDER: OnceLock<Option<PrometheusHandle>> = OnceLock::new();

/// Histogram buckets in seconds, from a fast write to a stalled disk.
const LATENCY_BUCKETS_SECONDS: [f64; 12] =
    [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 2.0];

/// A shard that stays busy for longer than this is omitted from the scrape.
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(1);

/// Interval between histogram upkeep runs.
const HISTOGRAM_UPKEEP_INTERVAL: Duration = Duration::from_secs(5);

/// Installs the metrics recorder, once per process.
pub(crate) fn install_metrics_recorder() {
    RECORDER.get_or_init(|| {
        let builder = PrometheusBuilder::new()
            .set_buckets_for_metric(Matcher::Suffix("_seconds".to_owned()), &LATENCY_BUCKETS_SECONDS)
            .ok()?;
        let handle = builder.install_recorder().ok()?;
        register_metric_descriptions();
        // Aggregate samples into their histograms even if metrics are never scraped.
        let upkeep = handle.clone();
        let upkeep_thread = std::thread::Builder::new().name("fen-figures".to_owned());
        let upkeep_thread = upkeep_thread.spawn(move || {
            loop {
                std::thread::sleep(HISTOGRAM_UPKEEP_INTERVAL);
                upkeep.run_upkeep();
            }
        });
        if let Err(error) = upkeep_thread {
            tracing::warn!(%error, "cannot start the metrics upkeep thread; histograms are aggregated only when scraped");
        }
        Some(handle)
    });
}

fn register_metric_descriptions() {
    metrics::describe_counter!("fen_calls_total", "Client calls, by call and outcome");
    metrics::describe_counter!(
        "fen_calls_shed_total",
        "Client calls rejected because the node was saturated"
    );
    metrics::describe_histogram!("fen_call_seconds", "Latency of a call, from arrival to response");
    metrics::describe_histogram!("fen_log_write_seconds", "Latency of one durable write to the node's log");
    metrics::describe_histogram!(
        "fen_apply_seconds",
        "Time for a group's state machine to apply one entry batch"
    );
    metrics::describe_counter!("fen_peer_sent_frames_total", "Frames that this node has sent to other nodes");
    metrics::describe_counter!("fen_peer_sent_bytes_total", "Size of those frames, before encryption");
    metrics::describe_counter!("fen_archive_bytes_total", "Bytes of log that this node has archived");
    metrics::describe_counter!(
        "fen_damage_total",
        "Corrupt data on this node's disk that was found, or mended"
    );
    metrics::describe_counter!(
        "fen_connections_rejected_total",
        "Peer and client connections that were rejected or aborted, by listener (label door) and reason"
    );
    // Alerts use the increase of these counters. Prometheus misses the first increase unless the counter was
    // exported as zero before.
    for kind in ["index", "segment", "books"] {
        metrics::counter!("fen_damage_total", "what" => kind, "mended" => "found").increment(0);
    }
    metrics::counter!("fen_calls_shed_total").increment(0);
    for listener in ["peers", "clients"] {
        for reason in ["stranger", "refused", "garbled", "too_large"] {
            metrics::counter!("fen_connections_rejected_total", "door" => listener, "reason" => reason)
                .increment(0);
        }
    }
}

/// Records a completed call, by name and outcome.
pub(crate) fn record_completed_call(call: &str, started: Instant, outcome: &'static str) {
    type SeriesByCall = HashMap<String, (Histogram, Counter)>;
    thread_local! {
        /// The series of each outcome and call. The registry would allocate their labels for every lookup.
        static SERIES: RefCell<HashMap<&'static str, SeriesByCall>> = RefCell::default();
    }
    let elapsed = started.elapsed();
    if payment_latency::is_payment_call(call) {
        payment_latency::record_latency(elapsed);
    }
    SERIES.with_borrow_mut(|series| {
        let series = series.entry(outcome).or_default();
        if !series.contains_key(call) {
            let seconds = metrics::histogram!("fen_call_seconds", "call" => call.to_owned());
            let total = metrics::counter!("fen_calls_total", "call" => call.to_owned(), "outcome" => outcome);
            series.insert(call.to_owned(), (seconds, total));
        }
        let (seconds, total) = &series[call];
        seconds.record(elapsed.as_secs_f64());
        total.increment(1);
    });
}

/// Counts a client connection that was rejected or aborted.
pub(crate) fn count_rejected_connection(reason: &'static str) {
    metrics::counter!("fen_connections_rejected_total", "door" => "clients", "reason" => reason).increment(1);
}

fn group_label(group: u32) -> String {
    format_extra_label("group", group)
}

/// Renders all metrics in the Prometheus text format.
pub(crate) async fn render_prometheus_metrics(context: &NodeContext) -> String {
    let rendered = RECORDER.get().and_then(Option::as_ref).map_or_default(PrometheusHandle::render);
    let mut gauges = GaugeWriter { node: context.node_id.0, prometheus_text: rendered };
    write_group_gauges(context, &mut gauges);
    write_shard_gauges(context, &mut gauges);
    write_health_gauges(context, &mut gauges).await;
    super::sites::add_standby_gauges(context, &mut gauges);
    let is_blocking = context
        .shard_router
        .directory()
        .split_in_progress
        .as_ref()
        .is_some_and(|split| split.parent_release_log_index.is_some());
    gauges.write_single_gauge(
        "fen_split_blocks_customers",
        "1 while a shard split blocks the customers that move",
        u8::from(is_blocking),
    );
    write_cross_shard_gauges(context, &mut gauges).await;
    super::process_metrics::write_process_metrics(&mut gauges.prometheus_text);
    gauges.prometheus_text
}

/// Writes the gauges of this node's replicas.
fn write_group_gauges(context: &NodeContext, gauges: &mut GaugeWriter) {
    let wire::StatusReply { node, groups, .. } = context.status();
    let mut put_each = |name: &str, help: &str, value: &dyn Fn(&wire::RaftGroupStatus) -> u64| {
        gauges.write_gauge(
            name,
            help,
            groups.iter().map(|status| (group_label(status.group), value(status))),
        );
    };
    put_each("fen_group_is_leader", "1 if this node is the group's leader", &|group| {
        u64::from(group.leader == node)
    });
    put_each("fen_group_has_leader", "1 if this node knows a leader of the group", &|group| {
        u64::from(group.leader != 0)
    });
    put_each("fen_group_term", "The group's Raft term, which increases with every election", &|group| {
        group.term
    });
    put_each("fen_group_last_index", "Index of the last entry in this node's log", &|group| group.last_index);
    put_each("fen_group_applied_index", "Index of the last entry that this node has applied", &|group| {
        group.applied_index
    });
    put_each(
        "fen_group_purged_index",
        "Index of the last entry purged from this node's log; a replica that is missing it needs a \
         snapshot",
        &|group| group.purged_index,
    );
    put_each("fen_group_voters", "Number of voting replicas", &|group| group.voters.len() as u64);
    // Only the leader knows which replicas are reachable. A single-replica group is not meant to survive a
    // node failure.
    let led_groups = groups.iter().filter(|group| group.leader == node && group.voters.len() > 1);
    let spare = led_groups.map(|status| {
        let is_unreachable = |voter: u64| {
            context.shard_router.last_connection_error(NodeId(voter)).is_some()
                || context.shard_router.clocks().is_unresponsive(voter)
        };
        let is_reachable = |voter: &&u64| **voter == node || !is_unreachable(**voter);
        let reachable = status.voters.iter().filter(is_reachable).count();
        (group_label(status.group), reachable.saturating_sub(status.voters.len() / 2 + 1))
    });
    gauges.write_gauge(
        "fen_group_spare_voters",
        "On the leader: how many more voters the group can lose before it stops",
        spare,
    );
    let lags = groups.iter().flat_map(|status| {
        // The lag of a replica that has not yet responded to a new leader is unknown.
        let known_lags = status.lags.iter().filter(|lag| !lag.is_unheard);
        known_lags
            .map(|lag| (group_label(status.group) + &format_extra_label("member", lag.node), lag.entries))
    });
    gauges.write_gauge(
        "fen_replica_lag_entries",
        "On the leader: the number of entries by which a replica lags",
        lags,
    );
}

/// Writes the gauges for the shards' queues, skipped commands and missing replicas.
fn write_shard_gauges(context: &NodeContext, gauges: &mut GaugeWriter) {
    let directory = context.shard_router.directory();
    let shards = directory.shards.iter().map(|shard| shard.group);
    gauges.write_gauge(
        "fen_commands_skipped",
        "Commands in the shard's log that are skipped because they failed an assertion on a quorum \
         of replicas",
        shards.map(|shard| (group_label(shard), directory.skipped_commands_of_shard(shard).len())),
    );
    let under_replicated = directory.under_replicated_shards();
    gauges.write_gauge(
        "fen_shard_missing_replicas",
        "For an under-replicated shard: the number of replicas that are not assigned to any node",
        under_replicated
            .iter()
            .map(|shard| (group_label(shard.shard), shard.expected_replicas - shard.replicas)),
    );
    let proposers = context.shard_router.proposers();
    let mut put_each = |name: &str, help: &str, value: &dyn Fn(&Proposer) -> u64| {
        let values = proposers.iter().map(|proposer| (group_label(proposer.group().id().0), value(proposer)));
        gauges.write_gauge(name, help, values);
    };
    put_each("fen_shard_waiting_bytes", "Size of the queued commands; the limit is 64 MiB", &|proposer| {
        proposer.pending_command_memory_kib() << 10
    });
    put_each(
        "fen_shard_waiting_commands",
        "Commands queued for an entry batch; the limit is 1024",
        &|proposer| proposer.queued_command_count(),
    );
}

/// Writes the gauges for group availability and host health.
async fn write_health_gauges(context: &NodeContext, gauges: &mut GaugeWriter) {
    let health = context.probe_health().await;
    gauges.write_gauge(
        "fen_group_can_commit",
        "1 if the group has just committed a probe from this node",
        health.groups.iter().map(|health| (group_label(health.group), u8::from(health.fault.is_empty()))),
    );
    let shards = health.groups.iter().filter(|health| health.group > 0);
    gauges.write_gauge(
        "fen_shard_time_ahead_seconds",
        "How far the shard's ledger time is ahead of the node's clock",
        shards.map(|health| (group_label(health.group), format_ms_as_seconds(health.time_ahead_ms))),
    );
    gauges.write_single_gauge(
        "fen_log_write_pending_seconds",
        "How long the current log write has been waiting for the disk",
        format_ms_as_seconds(context.pending_log_write_time().as_millis()),
    );
    if health.disk_bytes > 0 {
        gauges.write_single_gauge(
            "fen_disk_free_bytes",
            "Free space on the node's data disk",
            health.disk_free_bytes,
        );
        gauges.write_single_gauge(
            "fen_disk_size_bytes",
            "Total size of the node's data disk",
            health.disk_bytes,
        );
    }
    gauges.write_single_gauge(
        "fen_clock_ahead_seconds",
        "How far the node's clock is ahead of most other nodes; negative if it is behind",
        format_ms_as_seconds(health.clock_ahead_ms),
    );
    let clocks = context.shard_router.clocks().peer_offsets_ms().into_iter();
    gauges.write_gauge(
        "fen_clock_offset_seconds",
        "How far a peer's clock is ahead of this node's",
        clocks.map(|(peer, ms)| (format_extra_label("peer", peer), format_ms_as_seconds(ms))),
    );
    gauges.write_gauge(
        "fen_replica_stopped",
        "1 if this node's replica of the group has stopped because its log or ledger diverges from \
         the others",
        context.stopped_replicas().into_iter().map(|(stopped, _)| (group_label(stopped), 1)),
    );
    let rejected: BTreeSet<u64> =
        context.shard_router.rejected_peers().into_iter().map(|(peer, ..)| peer).collect();
    gauges.write_gauge(
        "fen_peer_rejected",
        "1 for a peer that this node rejects because its disk is stale or different, or because it \
         was replaced or restored differently",
        rejected.into_iter().map(|peer| (format_extra_label("peer", peer), 1)),
    );
    write_restorable_gauge(&health, gauges);
    if let Some(days) = health.certificate_days {
        gauges.write_single_gauge(
            "fen_certificate_expiry_days",
            "Days until the node's certificate expires",
            days,
        );
    }
    gauges.write_single_gauge("fen_memory_bytes", "Memory used by the node's process", health.memory_bytes);
    let release = format_extra_label("release", env!("CARGO_PKG_VERSION"));
    gauges.write_labelled_gauge("fen_build_info", "The release that the node runs; always 1", release, 1);
}

/// Writes the time up to which each part of a restore is intact: the backup, each log, and any broken key archive.
fn write_restorable_gauge(health: &wire::HealthReply, gauges: &mut GaugeWriter) {
    let is_intact = health.backup_is_checked && health.backup_fault.is_empty();
    let backup = health.backup_at_ms.map(|at_ms| ("backup".to_owned(), if is_intact { at_ms } else { 0 }));
    let archives = health.archives.iter().map(|archive| {
        let kind = if archive.is_keys { "keys" } else { "log" };
        (format!("{kind}-{}", archive.group), archive.restorable_until_ms)
    });
    gauges.write_gauge(
        "fen_restorable_timestamp_seconds",
        "The time up to which this part of a restore was found intact; 0 if it is unusable",
        backup.into_iter().chain(archives).map(|(part, ms)| (format_extra_label("part", part), ms / 1_000)),
    );
}

/// Writes the count and amount of in-flight cross-shard transfers from the shards that this node leads.
async fn write_cross_shard_gauges(context: &NodeContext, gauges: &mut GaugeWriter) {
    let (mut counts, mut sums) = (Vec::new(), Vec::new());
    for proposer in context.shard_router.proposers() {
        let status = proposer.group().status();
        if !status.is_leader {
            continue;
        }
        let shard_totals = proposer.group().read_local(|machine| {
            let transfers = machine.books().cross_shard_transfers();
            (transfers.len(), transfers.in_flight_totals())
        });
        // A stopped shard is omitted here; its other metrics show that it has stopped.
        let shard_totals = tokio::time::timeout(SCRAPE_TIMEOUT, shard_totals);
        let Ok(Ok((open, in_flight))) = shard_totals.await else { continue };
        let shard = group_label(proposer.group().id().0);
        sums.extend(
            in_flight
                .into_iter()
                .map(|(ledger, sum)| (shard.clone() + &format_extra_label("ledger", ledger), sum)),
        );
        counts.push((shard, open));
    }
    gauges.write_gauge(
        "fen_cross_shard_transfers_open",
        "On the leader: transfers to other shards that are in flight or pending",
        counts,
    );
    gauges.write_gauge(
        "fen_in_flight_minor_units",
        "On the leader: the amount of open transfers to other shards, by ledger",
        sums,
    );
}
