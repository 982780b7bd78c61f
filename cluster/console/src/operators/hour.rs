//! The last hour, minute by minute, from the samples of all nodes.

use crate::charts::{Chart, Series, line};
use fen_api::report::{NodeReport, Sample};
use fen_terms::shown::count;
use maud::Markup;

const MINUTES: u64 = 60;
const MINUTE_MS: u64 = 60_000;

/// How a figure is written.
type Show = fn(u64) -> String;

/// The minutes that are shown, by their numbers since 1970: an hour up to the latest sample, or since the first one.
fn minutes(reports: &[(u64, NodeReport)]) -> Vec<u64> {
    let minute = |sample: &Sample| sample.at_ms / MINUTE_MS;
    let latest = reports.iter().filter_map(|(_, report)| report.samples.last()).map(minute).max();
    let first = reports.iter().filter_map(|(_, report)| report.samples.first()).map(minute).min();
    let (latest, first) = (latest.unwrap_or(0), first.unwrap_or(0));
    (first.max(latest.saturating_sub(MINUTES - 1))..=latest).collect()
}

/// `14:05`.
fn label(minute: u64) -> String {
    format!("{:02}:{:02}", minute / 60 % 24, minute % 60)
}

/// What a node did in a minute, by some figure of its samples.
fn figure(report: &NodeReport, minute: u64, of: &impl Fn(&[Sample]) -> u64) -> u64 {
    let first = report.samples.partition_point(|sample| sample.at_ms / MINUTE_MS < minute);
    let end = report.samples.partition_point(|sample| sample.at_ms / MINUTE_MS <= minute);
    of(&report.samples[first..end])
}

/// So many a second, in tenths.
pub(super) fn rate(samples: &[Sample], count: impl Fn(&Sample) -> u64) -> u64 {
    let all: u64 = samples.iter().map(count).sum();
    let lasts: u64 = samples.iter().map(|sample| sample.lasts_ms).sum();
    all.saturating_mul(10_000) / lasts.max(1)
}

/// Tenths as people read them: a small bank has less than one payment a second.
pub(super) fn tenths(value: u64) -> String {
    let whole = count(value / 10);
    if value < 100 && !value.is_multiple_of(10) { format!("{whole}.{}", value % 10) } else { whole }
}

/// The largest.
pub(super) fn most(samples: &[Sample], of: impl Fn(&Sample) -> u64) -> u64 {
    samples.iter().map(of).max().unwrap_or(0)
}

fn signed(value: u64) -> i128 {
    i128::from(value)
}

/// One line for all nodes together.
pub(super) fn together(
    (title, show): (&str, Show),
    reports: &[(u64, NodeReport)],
    of: impl Fn(&[Sample]) -> u64,
    join: impl Fn(u64, u64) -> u64,
) -> Markup {
    let minutes = minutes(reports);
    let of_all =
        |minute: &u64| signed(reports.iter().map(|(_, report)| figure(report, *minute, &of)).fold(0, &join));
    let series = [Series { name: String::new(), values: minutes.iter().map(of_all).collect() }];
    draw((title, show), &minutes, &series)
}

/// A line for each node.
pub(super) fn of_each(
    (title, show): (&str, Show),
    node: &str,
    reports: &[(u64, NodeReport)],
    of: impl Fn(&[Sample]) -> u64,
) -> Markup {
    let minutes = minutes(reports);
    let of_node = |(id, report): &(u64, NodeReport)| Series {
        name: format!("{node} {id}"),
        values: minutes.iter().map(|minute| signed(figure(report, *minute, &of))).collect(),
    };
    draw((title, show), &minutes, &reports.iter().map(of_node).collect::<Vec<_>>())
}

fn draw((title, show): (&str, Show), minutes: &[u64], series: &[Series]) -> Markup {
    let labels: Vec<String> = minutes.iter().copied().map(label).collect();
    let show = |value: i128| show(u64::try_from(value).unwrap_or(0));
    line(&Chart { title, labels: &labels, series, show: &show, has_table: false })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_and_minutes_follow_from_the_samples() {
        let sample = |minute| Sample {
            at_ms: minute * MINUTE_MS,
            lasts_ms: 10_000,
            transfers: 500,
            ..Sample::default()
        };
        let report = NodeReport { samples: vec![sample(0), sample(60)], ..NodeReport::default() };
        assert_eq!(rate(&report.samples, |sample| sample.transfers), 500);
        assert_eq!([0, 3, 30, 98, 104, 12_345].map(tenths), ["0", "0.3", "3", "9.8", "10", "1,234"]);
        assert_eq!((minutes(&[(1, report)]).len(), label(14 * 60 + 5)), (60, "14:05".to_owned()));
    }
}
