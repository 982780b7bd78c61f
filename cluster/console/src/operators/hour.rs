//! Per-minute charts of the last hour, built from the samples of all nodes.

use crate::charts::{Chart, Series, render_line_chart};
use fen_api::node_reports::{MetricsSample, NodeReport};
use fen_terms::shown::count;
use maud::Html;

const CHART_SPAN_MINUTES: u64 = 60;
const MINUTE_MS: u64 = 60_000;

/// Formats a metric's value.
type MetricFormatter = fn(u64) -> String;

/// Returns the minutes to display, numbered since 1970: the hour up to the latest sample, starting no earlier
/// than the first sample.
fn displayed_minutes(reports: &[(u64, NodeReport)]) -> Vec<u64> {
    let minute = |sample: &MetricsSample| sample.at_ms / MINUTE_MS;
    let latest = reports.iter().filter_map(|(_, report)| report.samples.last()).map(minute).max();
    let first = reports.iter().filter_map(|(_, report)| report.samples.first()).map(minute).min();
    let (latest, first) = (latest.unwrap_or(0), first.unwrap_or(0));
    (first.max(latest.saturating_sub(CHART_SPAN_MINUTES - 1))..=latest).collect()
}

/// Formats a minute as `14:05`.
fn format_minute(minute: u64) -> String {
    format!("{:02}:{:02}", minute / 60 % 24, minute % 60)
}

/// Aggregates a node's samples for one minute into a metric.
fn metric_for_minute(report: &NodeReport, minute: u64, extract: &impl Fn(&[MetricsSample]) -> u64) -> u64 {
    let first = report.samples.partition_point(|sample| sample.at_ms / MINUTE_MS < minute);
    let end = report.samples.partition_point(|sample| sample.at_ms / MINUTE_MS <= minute);
    extract(&report.samples[first..end])
}

/// Returns a rate per second, in tenths.
pub(super) fn rate_per_second_tenths(
    samples: &[MetricsSample],
    count: impl Fn(&MetricsSample) -> u64,
) -> u64 {
    let all: u64 = samples.iter().map(count).sum();
    let duration_ms: u64 = samples.iter().map(|sample| sample.lasts_ms).sum();
    all.saturating_mul(10_000) / duration_ms.max(1)
}

/// Formats a value given in tenths. A small bank has less than one payment per second.
pub(super) fn format_tenths(value: u64) -> String {
    let integer_part = count(value / 10);
    if value < 100 && !value.is_multiple_of(10) {
        format!("{integer_part}.{}", value % 10)
    } else {
        integer_part
    }
}

/// Returns the maximum over the samples.
pub(super) fn max_over_samples(samples: &[MetricsSample], extract: impl Fn(&MetricsSample) -> u64) -> u64 {
    samples.iter().map(extract).max().unwrap_or(0)
}

/// Renders a chart with one line for all nodes combined.
pub(super) fn render_all_nodes_chart(
    title: &str,
    format_value: MetricFormatter,
    reports: &[(u64, NodeReport)],
    extract: impl Fn(&[MetricsSample]) -> u64,
    join: impl Fn(u64, u64) -> u64,
) -> Html {
    let minutes = displayed_minutes(reports);
    let combined_value = |minute: &u64| {
        i128::from(
            reports.iter().map(|(_, report)| metric_for_minute(report, *minute, &extract)).fold(0, &join),
        )
    };
    let series = [Series { name: String::new(), values: minutes.iter().map(combined_value).collect() }];
    render_minute_chart(title, format_value, &minutes, &series)
}

/// Renders a chart with one line per node.
pub(super) fn per_node_chart(
    title: &str,
    format_value: MetricFormatter,
    node: &str,
    reports: &[(u64, NodeReport)],
    extract: impl Fn(&[MetricsSample]) -> u64,
) -> Html {
    let minutes = displayed_minutes(reports);
    let node_series = |(id, report): &(u64, NodeReport)| Series {
        name: format!("{node} {id}"),
        values: minutes
            .iter()
            .map(|minute| i128::from(metric_for_minute(report, *minute, &extract)))
            .collect(),
    };
    render_minute_chart(title, format_value, &minutes, &reports.iter().map(node_series).collect::<Vec<_>>())
}

fn render_minute_chart(
    title: &str,
    format_value: MetricFormatter,
    minutes: &[u64],
    series: &[Series],
) -> Html {
    let labels: Vec<String> = minutes.iter().copied().map(format_minute).collect();
    let format_value = |value: i128| format_value(u64::try_from(value).unwrap_or(0));
    render_line_chart(&Chart {
        title,
        x_axis_labels: &labels,
        series,
        format_value: &format_value,
        page_shows_values: false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_and_minutes_are_derived_from_samples() {
        let sample = |minute| MetricsSample {
            at_ms: minute * MINUTE_MS,
            lasts_ms: 10_000,
            transfers: 500,
            ..MetricsSample::default()
        };
        let report = NodeReport { samples: vec![sample(0), sample(60)], ..NodeReport::default() };
        assert_eq!(rate_per_second_tenths(&report.samples, |sample| sample.transfers), 500);
        assert_eq!([0, 3, 30, 98, 104, 12_345].map(format_tenths), ["0", "0.3", "3", "9.8", "10", "1,234"]);
        assert_eq!(
            (displayed_minutes(&[(1, report)]).len(), format_minute(14 * 60 + 5)),
            (60, "14:05".to_owned())
        );
    }
}
