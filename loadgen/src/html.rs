//! Renders a report as a single self-contained HTML file.

use crate::charts::{render_bar_chart, render_line_chart};
use crate::compare;
use crate::measure::to_f64;
use crate::report::{RunReport, format_thousands, rate_unit, report_summary_rows, verification_summary};
use crate::timing::{Latency, TIME_SERIES_INTERVAL, micros_to_millis};
use std::fmt::Write as _;

const STYLESHEET: &str = "
:root { color-scheme: light dark; --line: #1466b8; --grid: #8884; }
body { font: 15px/1.5 system-ui, sans-serif; max-width: 960px; margin: 2rem auto; padding: 0 1rem; }
h1 { font-size: 1.5rem; margin-bottom: 0; } h2 { font-size: 1.05rem; margin: 2rem 0 .3rem; }
.rate { font-size: 2.2rem; margin: .6rem 0 0; } .bad { color: #b3261e; font-weight: 600; }
table { border-collapse: collapse; } td { padding: .15rem 1rem .15rem 0; vertical-align: top; }
th { text-align: left; padding-right: 1rem; } thead + tbody td + td, th + th { text-align: right; font-variant-numeric: tabular-nums; }
td:first-child { opacity: .7; white-space: nowrap; }
svg { width: 100%; height: auto; } svg text { font-size: 12px; fill: currentColor; }
.start { text-anchor: start; } .mid { text-anchor: middle; } .end { text-anchor: end; }
.grid { stroke: var(--grid); } .line { fill: none; stroke: var(--line); stroke-width: 1.8; }
.ideal { fill: none; stroke: currentColor; stroke-dasharray: 6 4; opacity: .6; }
.area { fill: var(--line); opacity: .15; } .bar { fill: var(--line); opacity: .8; }
";

pub(crate) fn escape_html(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

/// Renders the page for one report.
pub fn render_report_page(report: &RunReport) -> String {
    let name = escape_html(&report.scenario);
    let mut page = render_page_head(&name);
    page += &render_summary(report);
    if !report.time_series.is_empty() {
        page += &render_time_series_charts(report);
    }
    if !report.phases.is_empty() {
        page += &render_phases(report);
    }
    if let Some(latency) = &report.latency_ms {
        page += &render_latency_chart("Command latency", latency);
    }
    if let Some(latency) = &report.read_latency_ms {
        page += &render_latency_chart("Read latency", latency);
    }
    if !report.disk_bytes_by_directory.is_empty() {
        let parts: Vec<(&str, f64)> = report
            .disk_bytes_by_directory
            .iter()
            .map(|(name, bytes)| (name.as_str(), to_f64(*bytes) / 1_048_576.0))
            .collect();
        page += "<h2>Disk after the run</h2>\n";
        page += &render_bar_chart("Disk after the run", "MiB", &parts);
    }
    let figures = report_summary_rows(report).into_iter().map(|(name, value)| [name.to_owned(), value]);
    page + "<h2>Figures</h2>\n" + &render_table::<&str, _>(&[], figures) + "</body></html>\n"
}

/// Renders a table. If it has a header, every column but the first holds figures.
pub(crate) fn render_table<H: AsRef<str>, R: AsRef<[String]>>(
    header: &[H],
    rows: impl IntoIterator<Item = R>,
) -> String {
    let mut table = "<table>".to_owned();
    if !header.is_empty() {
        let _infallible = write!(table, "<thead><tr>{}</tr></thead>", render_each("th", header));
    }
    for row in rows {
        let _infallible = write!(table, "\n<tr>{}</tr>", render_each("td", row.as_ref()));
    }
    table + "</table>\n"
}

pub(crate) fn render_list(items: &[String]) -> String {
    format!("<ul>{}</ul>\n", render_each("li", items))
}

/// Renders each text as an element.
fn render_each(tag: &str, texts: &[impl AsRef<str>]) -> String {
    texts
        .iter()
        .map(|text| format!("<{tag}>{}</{tag}>", escape_html(text.as_ref())))
        .collect::<Vec<_>>()
        .concat()
}

/// Renders a page that compares two reports side by side.
pub fn comparison_page(first: &RunReport, second: &RunReport) -> String {
    let mut page =
        render_page_head(&format!("{} vs. {}", escape_html(&first.scenario), escape_html(&second.scenario)));
    let differences = compare::differing_parameters(first, second);
    if !differences.is_empty() {
        page += "<h2>What differed</h2>\n";
        let rows = differences.into_iter().map(|(name, first, second)| [name.to_owned(), first, second]);
        page += &render_table(&["", "first", "second"], rows);
    }
    page += "<h2>Figures</h2>\n";
    page += &render_table(&["", "first", "second", "ratio"], compare::compared_metrics(first, second));
    for (label, report) in [("first", first), ("second", second)] {
        let series: Vec<f64> = report.per_second_series.iter().map(|done| to_f64(*done)).collect();
        let title = format!("Throughput per second, {label}");
        let chart = render_line_chart(&title, "/s", &series, 1.0);
        let _infallible = writeln!(page, "<h2>{title}</h2>\n{chart}");
    }
    page + "</body></html>\n"
}

pub(crate) fn render_page_head(name: &str) -> String {
    format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\
         <meta name=\"viewport\" content=\"width=device-width\">\
         <title>fen bench {name}</title><style>{STYLESHEET}</style></head><body>\n<h1>fen bench {name}</h1>\n"
    )
}

fn render_summary(report: &RunReport) -> String {
    if !report.verified {
        let errors = render_list(&report.verification_errors);
        return format!("<p class=\"bad\">Verification failed, so no throughput is reported.</p>{errors}");
    }
    let rate = match (report.transfers_per_second, report.startup_ms) {
        (_, Some(ready)) => format!("ready after {ready:.0} ms"),
        (Some(rate), None) => format!("{} {}/s", format_thousands(rate), rate_unit(report)),
        (None, None) => "no rate: debug builds are not measured".to_owned(),
    };
    format!("<p class=\"rate\">{rate}</p>\n<p>Verified: {}.</p>\n", verification_summary(report))
}

fn render_time_series_charts(report: &RunReport) -> String {
    let step_seconds = TIME_SERIES_INTERVAL.as_secs_f64();
    // Drop the last slice: it is usually partial, so its rate would be misleading.
    let complete_slices = &report.time_series[..report.time_series.len().saturating_sub(1).max(1)];
    let rates: Vec<f64> =
        complete_slices.iter().map(|slice| to_f64(slice.completed_transfers) / step_seconds).collect();
    let max_latencies: Vec<f64> =
        complete_slices.iter().map(|slice| micros_to_millis(slice.latency_us_max)).collect();
    let rate = render_line_chart("Transfers per second over time", "/s", &rates, step_seconds);
    let tail = render_line_chart("Maximum latency over time", "ms", &max_latencies, step_seconds);
    format!(
        "<h2>Transfers per second, in intervals of 100 ms</h2>\n{rate}\
         <h2>Maximum latency in each interval of 100 ms</h2>\n{tail}"
    )
}

/// Renders the count and throughput of each phase of a multi-phase scenario.
fn render_phases(report: &RunReport) -> String {
    let rates: Vec<(&str, f64)> = report
        .phases
        .iter()
        .map(|phase| (phase.name.as_str(), phase.per_second.map_or(0.0, to_f64)))
        .collect();
    let rows = report.phases.iter().map(|phase| {
        let latency = |percentile: fn(Latency) -> f64| {
            phase.latency_ms.map_or_default(|latency| format!("{:.2}", percentile(latency)))
        };
        [
            phase.name.clone(),
            format_thousands(phase.completed_operations),
            format!("{:.2}", phase.seconds),
            phase.per_second.map_or_default(format_thousands),
            latency(|latency| latency.p50),
            latency(|latency| latency.p99),
        ]
    });
    let table = render_table(&["", "operations", "seconds", "per second", "p50 ms", "p99 ms"], rows);
    format!("<h2>Throughput by phase</h2>\n{}{table}", render_bar_chart("Throughput by phase", "/s", &rates))
}

fn render_latency_chart(title: &str, latency: &Latency) -> String {
    let Latency { p50, p90, p99, p999, max } = *latency;
    let values = [("p50", p50), ("p90", p90), ("p99", p99), ("p99.9", p999), ("max", max)];
    format!("<h2>{title}</h2>\n{}", render_bar_chart(title, "ms", &values))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::timing::TimeSeriesPoint;

    #[test]
    fn html_report_needs_no_external_resources() {
        let report = RunReport {
            scenario: "a<b".to_owned(),
            verified: true,
            transfers_per_second: Some(1_000_000),
            latency_ms: Some(Latency::default()),
            time_series: vec![TimeSeriesPoint { completed_transfers: 100, latency_us_max: 5 }; 20],
            ..RunReport::default()
        };
        let page = render_report_page(&report);
        assert!(
            page.contains("1,000,000 transfers/s") && page.contains("a&lt;b") && page.contains("<polyline")
        );
        for external_reference in ["http", "src=", "<script", "@import", "url("] {
            assert!(!page.contains(external_reference), "{external_reference}");
        }
    }

    #[test]
    fn comparison_page_shows_both_reports() {
        let first = RunReport {
            scenario: "transfers".to_owned(),
            transfers_per_second: Some(100),
            ..RunReport::default()
        };
        let second = RunReport { transfers_per_second: Some(150), accounts: 7, ..first.clone() };
        let page = comparison_page(&first, &second);
        assert!(page.contains("1.50") && page.contains("<td>accounts</td>") && !page.contains("http"));
    }

    #[test]
    fn failed_verification_hides_the_throughput() {
        let report =
            RunReport { verification_errors: vec!["account 7 is short".to_owned()], ..RunReport::default() };
        let page = render_report_page(&report);
        assert!(page.contains("account 7 is short") && !page.contains("transfers/s"));
    }
}
