//! Exports renamed metrics under both their standard name and their deprecated, released name.
//!
//! A metric is recorded once, under its released name, and is copied after the page has been rendered. Both
//! names therefore have the same samples in every scrape. Histograms are not supported, because their samples
//! have suffixed names.

/// The standard name and the released name of each renamed metric.
const RENAMED_METRICS: [(&str, &str); 11] = [
    ("fen_archive_errors_total", "fen_archive_faults_total"),
    ("fen_backup_verified", "fen_backup_checked"),
    ("fen_certificate_expiry_days", "fen_certificate_days"),
    ("fen_commands_skipped", "fen_commands_passed_over"),
    ("fen_connections_rejected_total", "fen_connections_refused_total"),
    ("fen_cross_shard_transfers_open", "fen_crossings_open"),
    ("fen_disk_size_bytes", "fen_disk_bytes"),
    ("fen_group_is_leader", "fen_group_leads"),
    ("fen_peer_rejected", "fen_peer_refused"),
    ("fen_replica_lag_entries", "fen_member_lag_entries"),
    ("fen_replica_stopped", "fen_member_stopped"),
];

/// Copies each renamed metric on a page in the Prometheus text format to its standard name, and marks the
/// released name as deprecated.
pub(super) fn with_standard_names(page: &str) -> String {
    let lines: Vec<&str> = page.split_inclusive('\n').collect();
    let mut output = String::with_capacity(page.len());
    // The format requires all lines of a metric to be adjacent.
    for family in lines.chunk_by(|line, next| metric_name(line) == metric_name(next)) {
        let name = metric_name(family[0]);
        if let Some((standard, released)) = RENAMED_METRICS.iter().find(|(_, released)| *released == name) {
            output.extend(family.iter().map(|line| line.replacen(released, standard, 1)));
            output.extend(["# HELP ", released, " Deprecated: use ", standard, "\n"]);
            output.extend(family.iter().copied().filter(|line| !line.starts_with("# HELP ")));
        } else {
            output.extend(family.iter().copied());
        }
    }
    output
}

/// Returns the metric name in a `HELP`, `TYPE` or sample line.
fn metric_name(line: &str) -> &str {
    let line = line.strip_prefix("# HELP ").or_else(|| line.strip_prefix("# TYPE ")).unwrap_or(line);
    line.split_once([' ', '{']).map_or(line, |(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gateway::gauges::{GaugeWriter, format_extra_label};
    use metrics_exporter_prometheus::PrometheusBuilder;

    /// Returns the labels and value of each sample of a metric.
    fn metric_samples<'a>(page: &'a str, name: &str) -> Vec<&'a str> {
        let suffixes = page.lines().filter_map(|line| line.strip_prefix(name));
        suffixes.filter(|suffix| suffix.starts_with([' ', '{'])).collect()
    }

    #[test]
    fn renamed_metric_and_its_alias_have_the_same_samples() {
        let mut gauges = GaugeWriter { node: 1, prometheus_text: String::new() };
        for (value, (_, released)) in RENAMED_METRICS.into_iter().enumerate() {
            let values = [1, 2].map(|group| (format_extra_label("group", group), value * 10 + group));
            gauges.write_gauge(released, "Description", values);
        }
        let page = with_standard_names(&gauges.prometheus_text);
        for (standard, released) in RENAMED_METRICS {
            let recorded = metric_samples(&gauges.prometheus_text, released);
            assert_eq!(recorded.len(), 2, "{released}");
            assert_eq!(metric_samples(&page, released), recorded, "{released}");
            assert_eq!(metric_samples(&page, standard), recorded, "{standard}");
            for (name, help) in
                [(standard, "Description"), (released, &format!("Deprecated: use {standard}"))]
            {
                assert!(page.contains(&format!("# HELP {name} {help}\n# TYPE {name} gauge\n")), "{page}");
                assert_eq!(page.matches(&format!("# HELP {name} ")).count(), 1, "{page}");
            }
        }
    }

    #[test]
    fn counters_are_exported_under_old_and_new_names() {
        let recorder = PrometheusBuilder::new().build_recorder();
        metrics::with_local_recorder(&recorder, || {
            metrics::counter!("fen_archive_faults_total").increment(3);
            metrics::counter!("fen_connections_refused_total", "reason" => "refused").increment(4);
        });
        let page = with_standard_names(&recorder.handle().render());
        for (name, sample) in [
            ("fen_archive_errors_total", " 3"),
            ("fen_archive_faults_total", " 3"),
            ("fen_connections_rejected_total", "{reason=\"refused\"} 4"),
            ("fen_connections_refused_total", "{reason=\"refused\"} 4"),
        ] {
            assert_eq!(metric_samples(&page, name), [sample], "{page}");
            assert!(page.contains(&format!("# TYPE {name} counter\n")), "{page}");
        }
    }

    #[test]
    fn other_metrics_are_unchanged() {
        let page = "# HELP fen_disk_bytes_read Not fen_disk_bytes\nfen_disk_bytes_read 1\n\n\
                    fen_calls_total{call=\"fen_group_leads\"} 2\n";
        assert_eq!(with_standard_names(page), page);
    }
}
