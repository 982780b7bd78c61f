//! Compares two reports: lists the parameters that differ, and each metric with its ratio.
//!
//! There is deliberately no pass or fail result. Two runs on a shared machine differ by a few percent, so a
//! comparison should use three runs of each.

use crate::error::{LoadError, LoadResult};
use crate::measure::{ratio_or_zero, to_f64};
use crate::report::{RunReport, format_thousands, rate_unit};
use std::fmt::Write as _;

/// Extracts a metric from a report, if present.
type MetricFn = fn(&RunReport) -> Option<f64>;

/// Returns the name of each metric to compare, and the function that reads it from a report.
fn metric_extractors() -> [(&'static str, MetricFn); 15] {
    [
        ("per second", |report| report.transfers_per_second.map(to_f64)),
        ("p50 ms", |report| report.latency_ms.map(|latency| latency.p50)),
        ("p90 ms", |report| report.latency_ms.map(|latency| latency.p90)),
        ("p99 ms", |report| report.latency_ms.map(|latency| latency.p99)),
        ("max ms", |report| report.latency_ms.map(|latency| latency.max)),
        ("CPU us per event", |report| microseconds_per_event(report.cpu_seconds, report)),
        ("client CPU us per event", |report| microseconds_per_event(report.cpu_client_seconds, report)),
        ("disk bytes per event", |report| some_if_positive(report.disk_bytes_per_record)),
        ("written bytes per event", |report| report.written_bytes_per_record),
        ("network bytes per event", |report| report.network_bytes_per_record),
        ("memory MiB", |report| some_if_positive(to_f64(report.rss_bytes) / 1_048_576.0)),
        ("memory bytes per account", |report| some_if_positive(report.rss_bytes_per_account)),
        ("failover outage ms", |report| report.failover_outage_ms),
        ("startup ms", |report| report.startup_ms),
        ("day-end ms", |report| report.day_end.map(|days| days.median_ms)),
    ]
}

fn some_if_positive(value: f64) -> Option<f64> {
    (value > 0.0).then_some(value)
}

fn microseconds_per_event(seconds: f64, report: &RunReport) -> Option<f64> {
    some_if_positive(ratio_or_zero(seconds * 1e6, to_f64(report.measured_transfers)))
}

/// Returns a row for each metric that both reports have: its name, both values, and the second divided by the first.
pub(crate) fn compared_metrics(first: &RunReport, second: &RunReport) -> Vec<[String; 4]> {
    let both = metric_extractors().into_iter().filter_map(|(name, metric)| {
        let (first, second) = (metric(first)?, metric(second)?);
        let ratio = if first > 0.0 { format!("{:.2}", second / first) } else { String::new() };
        Some([name.to_owned(), format_value(first), format_value(second), ratio])
    });
    both.collect()
}

/// Returns the parameters that differ between the runs. A ratio may reflect these instead of a change in the
/// program.
pub fn differing_parameters(first: &RunReport, second: &RunReport) -> Vec<(&'static str, String, String)> {
    let pairs = parameters(first).into_iter().zip(parameters(second));
    let pairs = pairs.map(|((name, first), (_, second))| (name, first, second));
    pairs.filter(|(_, first, second)| first != second).collect()
}

fn parameters(report: &RunReport) -> [(&'static str, String); 17] {
    [
        ("scenario", report.scenario.clone()),
        ("commit", report.commit.clone()),
        ("build", report.build_profile.clone()),
        ("setting", report.setup_description.clone()),
        ("seed", report.seed.to_string()),
        ("replicas", report.replicas.to_string()),
        ("shards", report.shards.to_string()),
        ("accounts", format_thousands(report.accounts)),
        ("loans", format_thousands(report.loans)),
        ("batch", report.batch_size.to_string()),
        ("clients", report.clients.to_string()),
        ("in flight", report.in_flight_per_client.to_string()),
        ("ids, distribution", format!("{}, {}", report.id_scheme, report.account_distribution)),
        ("filled fields", report.has_random_user_data.to_string()),
        ("all loans due on one day", report.all_loans_due_same_day.to_string()),
        ("connections", report.connections.unwrap_or(0).to_string()),
        ("machine", format!("{} x {}", report.machine.cpu_count, report.machine.cpu_model)),
    ]
}

/// Checks that both reports are verified and that their rates have the same unit.
///
/// # Errors
/// Returns [`LoadError::InvalidParameter`] with the reason if they are not.
pub fn check_comparable(first: &RunReport, second: &RunReport) -> LoadResult<()> {
    for (ordinal, report) in [("first", first), ("second", second)] {
        if !report.verified {
            let message = format!("the {ordinal} report has no metrics, because its run failed verification");
            return Err(LoadError::InvalidParameter(message));
        }
    }
    if rate_unit(first) != rate_unit(second) {
        let message =
            format!("the reports have different units: {} and {}", rate_unit(first), rate_unit(second));
        return Err(LoadError::InvalidParameter(message));
    }
    Ok(())
}

/// Formats the comparison for a terminal.
pub fn format_comparison(first_report: &RunReport, second_report: &RunReport) -> String {
    let mut out = format!("{} against {}\n", first_report.scenario, second_report.scenario);
    for (name, first_run_value, second_run_value) in differing_parameters(first_report, second_report) {
        let _infallible = writeln!(out, "  {name:<24}{first_run_value}  |  {second_run_value}");
    }
    let _infallible = writeln!(out, "\n  {:<24}{:>14}{:>14}{:>9}", "", "first", "second", "ratio");
    for [name, first, second, ratio] in compared_metrics(first_report, second_report) {
        let _infallible = writeln!(out, "  {name:<24}{first:>14}{second:>14}{ratio:>9}");
    }
    out
}

/// Formats a value with only as many decimals as are meaningful.
fn format_value(value: f64) -> String {
    if value >= 1_000.0 {
        return format!("{value:.0}");
    }
    format!("{value:.2}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::timing::Latency;

    fn sample_report(per_second: u64, p99: f64) -> RunReport {
        RunReport {
            scenario: "transfers".to_owned(),
            verified: true,
            transfers_per_second: Some(per_second),
            latency_ms: Some(Latency { p99, ..Latency::default() }),
            ..RunReport::default()
        }
    }

    #[test]
    fn ratio_divides_second_by_first() {
        let (first, second) =
            (sample_report(1_000_000, 50.0), RunReport { clients: 8, ..sample_report(1_500_000, 25.0) });
        let rows = compared_metrics(&first, &second);
        let ratio = |name: &str| rows.iter().find(|row| row[0] == name).map(|row| row[3].as_str());
        assert_eq!((ratio("per second"), ratio("p99 ms")), (Some("1.50"), Some("0.50")));
        assert_eq!(differing_parameters(&first, &second), [("clients", "0".to_owned(), "8".to_owned())]);
        let text = format_comparison(&first, &second);
        assert!(text.contains("1000000") && text.contains("1.50"), "{text}");
    }

    #[test]
    fn failed_or_mismatched_runs_are_not_comparable() {
        let failed = RunReport { verified: false, ..sample_report(1, 1.0) };
        assert!(check_comparable(&failed, &sample_report(1, 1.0)).is_err());
        assert!(
            check_comparable(
                &sample_report(1, 1.0),
                &RunReport { scenario: "repay".to_owned(), ..sample_report(1, 1.0) }
            )
            .is_err()
        );
    }

    #[test]
    fn report_is_read_from_the_last_line() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("run.json");
        std::fs::write(
            &path,
            format!("a word before\n{}\n\n", serde_json::to_string(&sample_report(7, 1.0)).unwrap()),
        )
        .unwrap();
        assert_eq!(crate::cost::read_report(&path).unwrap().transfers_per_second, Some(7));
        std::fs::write(&path, "nothing").unwrap();
        assert!(crate::cost::read_report(&path).unwrap_err().to_string().contains("is not a report"));
    }
}
