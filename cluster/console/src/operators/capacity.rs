//! Capacity planning: each node's daily resource use at the rate of the last hour, and when its disk will be
//! full.

use super::hour;
use crate::i18n::{Operators, fill};
use crate::table::{Cell, render_table};
use fen_access::audit::format_timestamp;
use fen_api::node_reports::{MetricsSample, NodeReport};
use fen_terms::shown::count;
use maud::{Html, html};

const DAY_MS: u64 = 86_400_000;
/// The minimum observation time. A shorter one is dominated by log files being created and deleted.
const DISK_GROWTH_WINDOW_MS_MIN: u64 = 600_000;

/// The rate at which a node's disk is filling.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct DiskGrowth {
    bytes_per_day: u64,
    free_bytes: u64,
    /// The time at which the free space was measured, in milliseconds since 1970.
    measured_at_ms: u64,
}

impl DiskGrowth {
    /// Returns `None` if the node has not been running long enough.
    pub(super) fn from_report(report: &NodeReport) -> Option<Self> {
        let (first, last) = (report.samples.first()?, report.samples.last()?);
        let elapsed_ms =
            last.at_ms.checked_sub(first.at_ms).filter(|elapsed| *elapsed >= DISK_GROWTH_WINDOW_MS_MIN)?;
        let bytes_per_day =
            scale_to_daily_rate(first.disk_free_bytes.saturating_sub(last.disk_free_bytes), elapsed_ms);
        Some(Self { bytes_per_day, free_bytes: last.disk_free_bytes, measured_at_ms: last.at_ms })
    }

    /// Returns the whole days until the disk is full, or `None` if that is more than a year.
    pub(super) fn days_until_full(self) -> Option<u64> {
        self.free_bytes.checked_div(self.bytes_per_day).filter(|days| *days < 366)
    }

    fn projected_full_date(self) -> Option<String> {
        self.days_until_full()?;
        let remaining_ms = scale_to_daily_rate(self.free_bytes, self.bytes_per_day);
        format_timestamp(self.measured_at_ms.saturating_add(remaining_ms)).get(..10).map(str::to_owned)
    }
}

fn scale_to_daily_rate(amount: u64, elapsed_ms: u64) -> u64 {
    u64::try_from(u128::from(amount) * u128::from(DAY_MS) / u128::from(elapsed_ms.max(1))).unwrap_or(u64::MAX)
}

/// Extrapolates the sum of a node's samples to one day.
fn extrapolate_to_day(report: &NodeReport, metric: impl Fn(&MetricsSample) -> u64) -> u64 {
    scale_to_daily_rate(
        report.samples.iter().map(metric).sum(),
        report.samples.iter().map(|sample| sample.lasts_ms).sum(),
    )
}

/// Renders one row per node.
pub(super) fn render_capacity_table(messages: &Operators, reports: &[(u64, NodeReport)]) -> Html {
    let row = |(node, report): &(u64, NodeReport)| {
        let cpu_hundredths = extrapolate_to_day(report, |sample| sample.processor_ms) / (DAY_MS / 100);
        let growth = DiskGrowth::from_report(report);
        let or_unknown = |text: Option<String>| html! { (text.as_deref().unwrap_or(messages.unknown)) };
        [
            Cell::text(messages.node, node),
            Cell::number(messages.cpus, format!("{}.{:02}", cpu_hundredths / 100, cpu_hundredths % 100)),
            Cell::number(
                messages.memory,
                html! { (count(hour::max_over_samples(&report.samples, |sample| sample.memory_bytes) >> 20)) " MiB" },
            ),
            Cell::number(
                messages.disk_per_day,
                or_unknown(growth.map(|growth| format!("{} MiB", count(growth.bytes_per_day >> 20)))),
            ),
            Cell::text(
                messages.disk_full_on,
                or_unknown(growth.map(|growth| {
                    growth.projected_full_date().unwrap_or_else(|| messages.over_a_year.to_owned())
                })),
            ),
        ]
    };
    let transfers: u64 =
        reports.iter().map(|(_, report)| extrapolate_to_day(report, |sample| sample.transfers)).sum();
    html! {
        h2 { (messages.capacity) }
        p.quiet { (fill!(messages.capacity_help, transfers = count(transfers))) }
        (render_table(reports.iter().map(row)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_node_report(minutes: u64, free: [u64; 2]) -> NodeReport {
        let sample = |at_ms, disk_free_bytes| MetricsSample {
            at_ms,
            lasts_ms: 10_000,
            transfers: 500,
            disk_free_bytes,
            ..MetricsSample::default()
        };
        NodeReport {
            samples: vec![sample(0, free[0]), sample(minutes * 60_000, free[1])],
            ..NodeReport::default()
        }
    }

    #[test]
    fn daily_usage_is_extrapolated_from_the_last_hour() {
        // 240 GB free, filling at one gigabyte per hour: ten days.
        let filling = sample_node_report(60, [241_000_000_000, 240_000_000_000]);
        let growth = DiskGrowth::from_report(&filling).unwrap();
        assert_eq!(
            (growth.days_until_full(), growth.projected_full_date().as_deref()),
            (Some(10), Some("1970-01-11"))
        );
        assert_eq!(extrapolate_to_day(&filling, |sample| sample.transfers), 50 * 86_400);
        assert_eq!(
            DiskGrowth::from_report(&sample_node_report(1, [9, 1])),
            None,
            "one minute of samples is not enough"
        );
        assert_eq!(
            DiskGrowth::from_report(&sample_node_report(60, [5, 9])).unwrap().projected_full_date(),
            None,
            "disk space was freed"
        );
    }
}
