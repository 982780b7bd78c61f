//! Writes gauges in the Prometheus text format.

use std::fmt::{Display, Write as _};

/// Gauges that are read at scrape time, in the Prometheus text format.
pub(super) struct GaugeWriter {
    pub(super) node: u64,
    pub(super) prometheus_text: String,
}

impl GaugeWriter {
    /// Writes one line per value, with its labels after the node label. Writes nothing if there are no
    /// values.
    pub(super) fn write_gauge<V: Display>(
        &mut self,
        name: &str,
        help: &str,
        values: impl IntoIterator<Item = (String, V)>,
    ) {
        let mut lines = String::new();
        for (labels, value) in values {
            writeln!(lines, "{name}{{node=\"{}\"{labels}}} {value}", self.node)
                .expect("writing to a String cannot fail");
        }
        if !lines.is_empty() {
            write!(self.prometheus_text, "# HELP {name} {help}\n# TYPE {name} gauge\n{lines}")
                .expect("writing to a String cannot fail");
        }
    }

    /// Writes a gauge with a single value for the node.
    pub(super) fn write_single_gauge(&mut self, name: &str, help: &str, value: impl Display) {
        self.write_gauge(name, help, [(String::new(), value)]);
    }

    /// Writes a gauge with a single labelled value.
    pub(super) fn write_labelled_gauge(
        &mut self,
        name: &str,
        help: &str,
        labels: String,
        value: impl Display,
    ) {
        self.write_gauge(name, help, [(labels, value)]);
    }
}

/// Formats a label to append to other labels.
pub(super) fn format_extra_label(name: &str, value: impl Display) -> String {
    format!(",{name}=\"{value}\"")
}

/// Formats milliseconds as seconds, the unit of all time metrics.
pub(super) fn format_ms_as_seconds(milliseconds: impl TryInto<i64>) -> String {
    let milliseconds = milliseconds.try_into().unwrap_or(i64::MAX);
    let (sign, magnitude) = (if milliseconds < 0 { "-" } else { "" }, milliseconds.unsigned_abs());
    format!("{sign}{}.{:03}", magnitude / 1_000, magnitude % 1_000)
}
