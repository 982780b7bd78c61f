//! The results of a run, as one JSON object or as a few human-readable lines.

use crate::machine::Machine;
use crate::timing::{Latency, TimeSeriesPoint};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The parameters and metrics of one `fen bench` run. Metrics that do not apply to the scenario are absent,
/// as are all rates if verification failed or the build is a debug build.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct RunReport {
    /// The scenario name.
    pub scenario: String,
    /// The setup: where the client ran and which durability applied.
    #[serde(rename = "setting")]
    pub setup_description: String,
    /// The commit that the program was built from.
    pub commit: String,
    /// The Cargo profile of the measured binary, such as `release` or `debug`.
    #[serde(rename = "build")]
    pub build_profile: String,
    /// The start time of the run, in seconds since 1970-01-01T00:00Z.
    #[serde(rename = "began")]
    pub started_at_unix_seconds: u64,
    /// The workload's seed.
    pub seed: u64,
    /// The number of replicas per shard.
    pub replicas: u32,
    /// The number of shards.
    pub shards: u32,
    /// The number of accounts.
    pub accounts: u64,
    /// The number of loans, in loan scenarios.
    pub loans: u64,
    /// The number of clients.
    pub clients: u32,
    /// The percentage of cross-shard transfers, if configured.
    #[serde(rename = "crossing_percent")]
    pub cross_shard_percent: Option<u8>,
    /// The percentage of transfers generated so that the ledger rejects them for insufficient funds.
    #[serde(rename = "refused_percent")]
    pub rejected_percent: u8,
    /// The number of transfers per command.
    #[serde(rename = "batch")]
    pub batch_size: u32,
    /// The number of commands that each client keeps in flight.
    #[serde(rename = "under_way")]
    pub in_flight_per_client: u32,
    /// The scheduled commands per second, or `None` in a closed loop.
    #[serde(rename = "rate")]
    pub commands_per_second: Option<u64>,
    /// The scheme used to generate transfer ids.
    #[serde(rename = "ids")]
    pub id_scheme: String,
    /// The distribution from which accounts were selected.
    #[serde(rename = "hot")]
    pub account_distribution: String,
    /// Whether the user-data fields and transfer codes were filled with random values.
    #[serde(default)]
    #[serde(rename = "filled_fields")]
    pub has_random_user_data: bool,
    /// Whether all loans fell due on one day.
    #[serde(default)]
    #[serde(rename = "all_due")]
    pub all_loans_due_same_day: bool,
    /// The number of connections from all clients, or `None` if the ledger was embedded.
    #[serde(default)]
    pub connections: Option<u32>,
    /// Transfers created during the warm-up or, in loan scenarios, loans disbursed before the measured phase.
    #[serde(rename = "warm_up")]
    pub warm_up_transfers: u64,
    /// Operations completed during the measured phase: transfers or, depending on the scenario, loans,
    /// repayments, payment file items or other events.
    #[serde(rename = "done")]
    pub measured_transfers: u64,
    /// The throughput of the measured phase: `measured_transfers` per second.
    #[serde(rename = "per_second")]
    pub transfers_per_second: Option<u64>,
    /// The time from the first command to the last response.
    #[serde(rename = "seconds")]
    pub elapsed_seconds: f64,
    /// The latency from command submission to response. In scenarios with concurrent single transfers, it is
    /// their latency.
    pub latency_ms: Option<Latency>,
    /// The number of reads issued alongside the commands.
    pub reads: u64,
    /// The latency of the account lookups and statement queries issued alongside the commands.
    pub read_latency_ms: Option<Latency>,
    /// The size of the data directory after the run, in bytes of allocated blocks.
    pub disk_bytes: u64,
    /// The size of the data directory per transfer in the ledger or, in loan and interest scenarios, per
    /// borrower or saver.
    pub disk_bytes_per_record: f64,
    /// The size of the data directory by subdirectory name, summed over all nodes and shards.
    #[serde(rename = "disk_parts")]
    pub disk_bytes_by_directory: BTreeMap<String, u64>,
    /// Bytes written to storage per transfer over the entire run, including warm-up and account creation.
    pub written_bytes_per_record: Option<f64>,
    /// Loopback bytes per transfer during the measured phase, in both directions, between client and nodes
    /// and among nodes. `None` if the ledger is embedded in the client's process.
    pub network_bytes_per_record: Option<f64>,
    /// Resident memory after the measured phase, before the checker allocates: the ledger, the clients'
    /// in-flight batches and the program.
    pub rss_bytes: u64,
    /// Peak resident memory of the ledger's processes, up to the end of the measured phase.
    pub rss_peak_bytes: u64,
    /// Resident memory before the first account was created.
    pub rss_empty_bytes: u64,
    /// The ledger's memory per account, before any transfer. In loan scenarios, the memory per borrower for
    /// the account and the loan together, including all associated data.
    pub rss_bytes_per_account: f64,
    /// CPU time of the ledger and the clients during the measured phase. In the transfer, disbursement and
    /// repayment scenarios, it is counted until background work has ended.
    pub cpu_seconds: f64,
    /// The part of `cpu_seconds` that background work used after the last response.
    #[serde(default)]
    pub cpu_background_seconds: f64,
    /// The time from the last response until background work ended.
    #[serde(default)]
    pub background_seconds: f64,
    /// The part of `cpu_seconds` that the clients used.
    pub cpu_client_seconds: f64,
    /// The time without any response after a leader was lost.
    #[serde(rename = "gap_ms")]
    pub failover_outage_ms: Option<f64>,
    /// The time from process start to its first response.
    #[serde(rename = "ready_ms")]
    pub startup_ms: Option<f64>,
    /// The number of log entries replayed on restart.
    pub replayed_entries: Option<u64>,
    /// The number and duration of the day-ends, in the `day-end` and `shenzhen` scenarios.
    pub day_end: Option<DayEndSummary>,
    /// The measurements of the payment file scenario.
    #[serde(rename = "file")]
    pub payment_file: Option<PaymentFileSummary>,
    /// The phases of a multi-phase scenario.
    pub phases: Vec<Phase>,
    /// Whether the ledger contains exactly what was acknowledged and its audit is clean.
    pub verified: bool,
    /// The errors that verification found.
    #[serde(rename = "faults")]
    pub verification_errors: Vec<String>,
    /// Transfers that were not created, by status.
    #[serde(rename = "refused")]
    pub rejections_by_status: BTreeMap<String, u64>,
    /// Transfers created in each second.
    pub per_second_series: Vec<u64>,
    /// The machine on which the run took place.
    pub machine: Machine,
    /// The throughput series at 100 ms resolution, for charts.
    #[serde(skip)]
    pub time_series: Vec<TimeSeriesPoint>,
}

/// One phase of a multi-phase scenario.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct Phase {
    /// The name shown for the phase in reports, such as `salaries`.
    pub name: String,
    /// The number of operations completed.
    #[serde(rename = "done")]
    pub completed_operations: u64,
    /// The total time spent in the phase.
    pub seconds: f64,
    /// The operations completed per second during the phase.
    pub per_second: Option<u64>,
    /// The latency of the phase's commands.
    pub latency_ms: Option<Latency>,
}

/// The counts and durations of a benchmark run's day-ends.
#[derive(Clone, Copy, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct DayEndSummary {
    /// The number of business days closed.
    pub days: u64,
    /// The number of loans that day-end processing changed, summed over all days.
    #[serde(rename = "loans")]
    pub loans_changed: u64,
    /// The number of day-end commands sent for all days. Each processes one chunk of loans.
    #[serde(rename = "chunks")]
    pub command_count: u64,
    /// The median time to close one business day.
    pub median_ms: f64,
    /// The longest time to close one business day.
    pub max_ms: f64,
}

/// The results of processing a payment file. The latency of concurrent transfers is in [`RunReport::latency_ms`].
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct PaymentFileSummary {
    /// The type of payment file: `csv` or `pain.001` for disbursements, `collection` or `pain.008` for instalments.
    pub kind: String,
    /// The size of the timed payment file.
    pub bytes: u64,
    /// The time from reading the first byte until the file was copied, validated and durable in its
    /// directory.
    #[serde(rename = "check_seconds")]
    pub validation_seconds: f64,
    /// The peak memory increase of the process that executed the file. With several replicas this covers only
    /// the file; in a single process it includes the ledger's state for the file's items.
    pub memory_bytes: u64,
    /// The number of items rejected, over all files of the run.
    #[serde(rename = "refused")]
    pub rejected_items: u64,
    /// The latency of single transfers while no file was being processed.
    #[serde(rename = "alone_ms")]
    pub idle_transfer_latency_ms: Latency,
    /// Payment file items processed per second while single transfers ran concurrently.
    #[serde(rename = "beside_per_second")]
    pub contended_items_per_second: Option<u64>,
}

/// Returns the rate per second, or `None` in a debug build, whose timings are meaningless.
pub fn rate_per_second(done: u64, elapsed: std::time::Duration) -> Option<u64> {
    let nanoseconds = elapsed.as_nanos();
    if cfg!(debug_assertions) || nanoseconds == 0 {
        return None;
    }
    u64::try_from(u128::from(done) * 1_000_000_000 / nanoseconds).ok()
}

/// Rounds to one decimal place, the useful precision of a per-record metric.
pub(crate) fn round_to_tenth(value: f64) -> f64 {
    (value * 10.0).round() / 10.0
}

/// Formats a number with thousands separators: `1234567` becomes `1,234,567`.
pub fn format_thousands(number: u64) -> String {
    fen_terms::shown::group_thousands(&number.to_string())
}

/// Formats a byte count in MiB or GiB.
pub fn format_size(bytes: u64) -> String {
    let mebibytes = crate::measure::to_f64(bytes) / 1_048_576.0;
    if mebibytes >= 1_024.0 {
        format!("{:.2} GiB", mebibytes / 1_024.0)
    } else {
        format!("{mebibytes:.1} MiB")
    }
}

/// Returns the sentence that states which checks a verified run has passed.
pub(crate) fn verification_summary(report: &RunReport) -> &'static str {
    if report.replicas > 1 {
        "every account matches the acknowledged operations exactly, and all replicas are identical \
         and pass the audit"
    } else {
        "the ledger matches the acknowledged operations exactly and passes the audit"
    }
}

/// Returns the unit that a scenario's rate counts.
pub(crate) fn rate_unit(report: &RunReport) -> &'static str {
    match report.scenario.as_str() {
        "disburse" | "day-end" | "decisions" => "loans",
        "repay" => "repayments",
        "batch" => "items",
        "shenzhen" => "events",
        _ => "transfers",
    }
}

/// Returns a report's metrics as human-readable name and value pairs.
pub(crate) fn report_summary_rows(report: &RunReport) -> Vec<(&'static str, String)> {
    let mut lines = vec![
        (
            "parameters",
            format!(
                "{}, batch {}, {} clients with {} in flight{}, ids by {}, {} fields, seed {}",
                describe_accounts(report),
                format_thousands(u64::from(report.batch_size)),
                report.clients,
                report.in_flight_per_client,
                report
                    .commands_per_second
                    .map_or_default(|rate| format!(" at {} commands/s", format_thousands(rate))),
                report.id_scheme,
                if report.has_random_user_data { "filled" } else { "zero" },
                report.seed
            ),
        ),
        ("setting", report.setup_description.clone()),
    ];
    lines.extend(report.connections.map(|connections| ("connections", connections.to_string())));
    if let Some(rate) = report.transfers_per_second {
        let done = format_thousands(report.measured_transfers);
        let unit = rate_unit(report);
        lines.push((
            "rate",
            format!("{} {unit}/s: {done} in {:.2} s", format_thousands(rate), report.elapsed_seconds),
        ));
    }
    if let Some(DayEndSummary { days, median_ms, max_ms, command_count, .. }) = report.day_end {
        let durations = format!("{days} days, median {median_ms:.0} ms, max {max_ms:.0} ms");
        lines.push(("day-end", format!("{durations}; {} chunks", format_thousands(command_count))));
    }
    if let Some(file) = &report.payment_file {
        lines.extend(payment_file_summary_rows(file, report));
    }
    for phase in &report.phases {
        lines.push(("phase", format_phase_summary(phase)));
    }
    lines.extend(report.latency_ms.map(|latency| ("latency", format_latency_percentiles(&latency))));
    if let Some(latency) = report.read_latency_ms {
        lines.push((
            "reads",
            format!("{}: {}", format_thousands(report.reads), format_latency_percentiles(&latency)),
        ));
    }
    if let Some(ready) = report.startup_ms {
        let replayed =
            report.replayed_entries.map(|entries| format!("{} entries replayed", format_thousands(entries)));
        let replayed =
            replayed.unwrap_or_else(|| "measured from the last response before the kill".to_owned());
        lines.push(("startup", format!("{ready:.0} ms from start to first response; {replayed}")));
    }
    if let Some(gap) = report.failover_outage_ms {
        lines.push(("outage", format!("{gap:.0} ms without a response after the leader was killed")));
    }
    lines.push(("disk", format_disk_usage_summary(report)));
    lines.push(("memory", format_memory_usage_summary(report)));
    if report.cpu_seconds > 0.0 {
        let (total, client) = (report.cpu_seconds, report.cpu_client_seconds);
        lines.push(("CPU time", format!("{total:.2} s, including {client:.2} s in the clients")));
    }
    if report.background_seconds > 0.0 {
        let (seconds, cpu) = (report.background_seconds, report.cpu_background_seconds);
        lines.push((
            "background",
            format!("{cpu:.2} s of the CPU time was used in the {seconds:.2} s after the last response"),
        ));
    }
    for (status, count) in &report.rejections_by_status {
        lines.push(("rejected", format!("{} {status}", format_thousands(*count))));
    }
    lines.push(("machine", format_machine_description(&report.machine)));
    lines.push(("commit", format!("{} ({} build)", report.commit, report.build_profile)));
    lines
}

fn payment_file_summary_rows(file: &PaymentFileSummary, report: &RunReport) -> Vec<(&'static str, String)> {
    let concurrent = report.latency_ms.unwrap_or_default();
    let baseline = file.idle_transfer_latency_ms;
    let slowdown = crate::measure::ratio_or_zero(concurrent.p99, baseline.p99);
    let check_seconds = file.validation_seconds;
    let scope = if report.replicas > 1 {
        "for the payment file only"
    } else {
        "for the file and its loans in the ledger"
    };
    let rate = file
        .contended_items_per_second
        .map_or_default(|rate| format!(" at {} items/s", format_thousands(rate)));
    vec![
        (
            "file",
            format!(
                "{}, {}; {check_seconds:.2} s of the total spent copying and validating the file",
                file.kind,
                format_size(file.bytes)
            ),
        ),
        ("file memory", format!("{} peak increase, {scope}", format_size(file.memory_bytes))),
        ("baseline", format!("online transfers without a file: {}", format_latency_percentiles(&baseline))),
        (
            "online",
            format!(
                "p99 {:.2} ms during file processing{rate}, {slowdown:.1} times the baseline of {:.2} ms",
                concurrent.p99, baseline.p99
            ),
        ),
    ]
}

fn describe_accounts(report: &RunReport) -> String {
    if report.loans > 0 {
        let due = if report.all_loans_due_same_day { ", all due on one day" } else { "" };
        return format!("{} borrowers with an account and a loan each{due}", format_thousands(report.loans));
    }
    let cross_shard =
        report.cross_shard_percent.map_or_default(|percent| format!(", {percent} % cross-shard"));
    let rejected = match report.rejected_percent {
        0 => String::new(),
        percent => format!(", {percent} % to be rejected"),
    };
    format!(
        "{} accounts ({}){cross_shard}{rejected}",
        format_thousands(report.accounts),
        report.account_distribution
    )
}

fn format_phase_summary(phase: &Phase) -> String {
    let rate = phase.per_second.map_or_default(|rate| format!(", {}/s", format_thousands(rate)));
    let tail = phase
        .latency_ms
        .map_or_default(|latency| format!("; p50 {:.2}, p99 {:.2} ms", latency.p50, latency.p99));
    format!(
        "{}: {} in {:.2} s{rate}{tail}",
        phase.name,
        format_thousands(phase.completed_operations),
        phase.seconds
    )
}

fn format_latency_percentiles(latency: &Latency) -> String {
    let Latency { p50, p90, p99, p999, max } = latency;
    format!("p50 {p50:.2}, p90 {p90:.2}, p99 {p99:.2}, p99.9 {p999:.2}, max {max:.2} ms")
}

fn format_disk_usage_summary(report: &RunReport) -> String {
    let parts: Vec<String> = report
        .disk_bytes_by_directory
        .iter()
        .map(|(name, bytes)| format!("{name} {}", format_size(*bytes)))
        .collect();
    let bytes_per_item = report.disk_bytes_per_record;
    let record = if report.loans > 0 { "per borrower" } else { "per transfer" };
    let text =
        format!("{} ({}); {bytes_per_item} bytes {record}", format_size(report.disk_bytes), parts.join(", "));
    let written = report.written_bytes_per_record.map_or_default(|bytes| format!(", {bytes} written"));
    let sent = report.network_bytes_per_record.map_or_default(|bytes| format!("; {bytes} sent"));
    text + &written + &sent
}

fn format_memory_usage_summary(report: &RunReport) -> String {
    let (current, peak) = (format_size(report.rss_bytes), format_size(report.rss_peak_bytes));
    let text = format!("{current} resident, {peak} peak");
    let bytes_per_item = report.rss_bytes_per_account;
    match (bytes_per_item > 0.0, report.loans > 0) {
        (true, true) => format!("{text}, {bytes_per_item} bytes per borrower"),
        (true, false) => format!("{text}, {bytes_per_item} bytes per newly opened account"),
        (false, _) => text,
    }
}

pub(crate) fn format_machine_description(machine: &Machine) -> String {
    let Machine { cpu_model, cpu_count, memory_bytes, kernel, file_system } = machine;
    format!("{cpu_count} x {cpu_model}, {}, Linux {kernel}, {file_system}", format_size(*memory_bytes))
}

impl fmt::Display for RunReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.scenario)?;
        for (name, text) in report_summary_rows(self) {
            writeln!(f, "  {name:<12}{text}")?;
        }
        if self.verified {
            writeln!(f, "  verified    {}", verification_summary(self))?;
            if self.build_profile == "debug" {
                writeln!(f, "  no rate     debug builds are not measured; build with --release")?;
            } else if self.build_profile == "quick" {
                writeln!(
                    f,
                    "  warning     built with the quick profile, which is slower than a release build"
                )?;
            }
            return Ok(());
        }
        writeln!(f, "  NOT VERIFIED, so no throughput is reported:")?;
        self.verification_errors.iter().try_for_each(|error| writeln!(f, "    {error}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_round_trips_through_json() {
        let report =
            RunReport { scenario: "transfers".to_owned(), measured_transfers: 7, ..RunReport::default() };
        let decoded: RunReport = serde_json::from_str(&serde_json::to_string(&report).unwrap()).unwrap();
        assert_eq!(decoded, report);
        assert!(report.to_string().contains("NOT VERIFIED"));
    }

    #[test]
    fn counts_have_thousands_separators() {
        assert_eq!(
            (format_thousands(0), format_thousands(1_234_567)),
            ("0".to_owned(), "1,234,567".to_owned())
        );
    }
}
