//! Self-contained inline SVG charts, with no scripts, fonts or external resources.

use crate::measure::to_f64;
use std::fmt::Write as _;

const CHART_WIDTH: f64 = 900.0;
const CHART_HEIGHT: f64 = 220.0;
const MARGIN_LEFT: f64 = 80.0;
const MARGIN_BOTTOM: f64 = 28.0;
const MARGIN_TOP: f64 = 12.0;

/// Rounds `largest` up to 1, 2 or 5 times a power of ten.
fn round_axis_max(largest: f64) -> f64 {
    if largest <= 0.0 {
        return 1.0;
    }
    let power = 10f64.powf(largest.log10().floor());
    let steps = [1.0, 2.0, 5.0, 10.0];
    steps.iter().map(|step| step * power).find(|step| *step >= largest).unwrap_or(largest)
}

/// Formats a number with at most two decimals and a suffix for thousands or millions: `1.5 M`, `200 k`, `0.25`.
pub fn format_compact_number(value: f64) -> String {
    let trimmed = |value: f64| {
        let text = format!("{value:.2}");
        text.trim_end_matches('0').trim_end_matches('.').to_owned()
    };
    match value.abs() {
        size if size >= 1e6 => format!("{} M", trimmed(value / 1e6)),
        size if size >= 1e3 => format!("{} k", trimmed(value / 1e3)),
        _ => trimmed(value),
    }
}

/// Returns the vertical position of a value that is this fraction of the axis.
fn y_of(fraction: f64) -> f64 {
    CHART_HEIGHT - MARGIN_BOTTOM - fraction * (CHART_HEIGHT - MARGIN_BOTTOM - MARGIN_TOP)
}

/// Returns the start of a chart: its title, and the grid lines of an axis from zero to `top`.
fn start_chart(title: &str, top: f64, unit: &str) -> String {
    let mut svg = format!(
        "<svg viewBox=\"0 0 {CHART_WIDTH} {CHART_HEIGHT}\" role=\"img\" aria-label=\"{title}\"><title>{title}</title>\n"
    );
    for quarter in [0.0, 0.25, 0.5, 0.75, 1.0] {
        let (y, value) = (y_of(quarter), format_compact_number(top * quarter));
        let (text_x, text_y) = (MARGIN_LEFT - 6.0, y + 4.0);
        let _infallible = writeln!(
            svg,
            "<line class=\"grid\" x1=\"{MARGIN_LEFT}\" y1=\"{y:.1}\" x2=\"{CHART_WIDTH}\" y2=\"{y:.1}\"/>\
             <text x=\"{text_x:.1}\" y=\"{text_y:.1}\" class=\"end\">{value} {unit}</text>"
        );
    }
    svg
}

/// Draws values that are `step_seconds` apart as a line, with the area below it filled.
pub fn render_line_chart(title: &str, unit: &str, values: &[f64], step_seconds: f64) -> String {
    let top = round_axis_max(values.iter().copied().fold(0.0, f64::max));
    let mut svg = start_chart(title, top, unit);
    let (count, mut points) = (to_f64(values.len() as u64), String::new());
    for (index, value) in (0..).zip(values) {
        let x = MARGIN_LEFT + (to_f64(index) + 0.5) / count * (CHART_WIDTH - MARGIN_LEFT);
        let _infallible = write!(points, "{x:.1},{:.1} ", y_of(value / top));
    }
    let base = CHART_HEIGHT - MARGIN_BOTTOM;
    let _infallible = writeln!(
        svg,
        "<polygon class=\"area\" points=\"{MARGIN_LEFT},{base} {points}{CHART_WIDTH},{base}\"/>\
         <polyline class=\"line\" points=\"{points}\"/>"
    );
    for quarter in [0.0, 0.25, 0.5, 0.75, 1.0] {
        let x = MARGIN_LEFT + quarter * (CHART_WIDTH - MARGIN_LEFT);
        let anchor = if quarter < 1.0 { "start" } else { "end" };
        let seconds = format_compact_number(count * step_seconds * quarter);
        let y = CHART_HEIGHT - 8.0;
        let _infallible = writeln!(svg, "<text x=\"{x:.1}\" y=\"{y}\" class=\"{anchor}\">{seconds} s</text>");
    }
    svg + "</svg>\n"
}

/// Draws measurements over the number of nodes, beside a dashed line for the linear ideal. Each point is the
/// number of nodes, the measured value and the ideal value.
pub fn render_scaling_chart(title: &str, unit: &str, points: &[[f64; 3]]) -> String {
    let top =
        round_axis_max(points.iter().map(|[_, measured, ideal]| measured.max(*ideal)).fold(0.0, f64::max));
    let nodes_max = points.iter().map(|point| point[0]).fold(1.0, f64::max);
    let x_of = |nodes: f64| MARGIN_LEFT + nodes / nodes_max * (CHART_WIDTH - MARGIN_LEFT - 40.0);
    let y_of = |value: f64| y_of(value.max(0.0) / top);
    let mut svg = start_chart(title, top, unit);
    for (class, column) in [("ideal", 2), ("line", 1)] {
        let path = points.iter().map(|point| format!("{:.1},{:.1}", x_of(point[0]), y_of(point[column])));
        let path = path.collect::<Vec<_>>().join(" ");
        let _infallible = writeln!(svg, "<polyline class=\"{class}\" points=\"{path}\"/>");
    }
    for [nodes, measured, _] in points {
        let (x, y, below) = (x_of(*nodes), y_of(*measured), CHART_HEIGHT - 8.0);
        let _infallible = writeln!(
            svg,
            "<circle class=\"bar\" cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"4\"/>\
             <text x=\"{x:.1}\" y=\"{below}\" class=\"mid\">{nodes} nodes</text>"
        );
    }
    let (x, y) = (MARGIN_LEFT + 8.0, MARGIN_TOP + 14.0);
    let _infallible = writeln!(svg, "<text x=\"{x}\" y=\"{y}\">solid: measured; dashed: linear ideal</text>");
    svg + "</svg>\n"
}

/// Draws a bar chart with one bar per name.
pub fn render_bar_chart(title: &str, unit: &str, values: &[(&str, f64)]) -> String {
    let top = round_axis_max(values.iter().map(|(_, value)| *value).fold(0.0, f64::max));
    let mut svg = start_chart(title, top, unit);
    let slot_width = (CHART_WIDTH - MARGIN_LEFT) / to_f64(values.len() as u64);
    let mut x = MARGIN_LEFT;
    for (name, value) in values {
        let height = value / top * (CHART_HEIGHT - MARGIN_BOTTOM - MARGIN_TOP);
        let (y, width) = (CHART_HEIGHT - MARGIN_BOTTOM - height, slot_width * 0.5);
        let (bar, middle) = (x + slot_width * 0.25, x + slot_width * 0.5);
        let (above, below) = (y.max(MARGIN_TOP + 10.0) - 3.0, CHART_HEIGHT - 8.0);
        let label = format_compact_number(*value);
        let _infallible = writeln!(
            svg,
            "<rect class=\"bar\" x=\"{bar:.1}\" y=\"{y:.1}\" width=\"{width:.1}\" height=\"{height:.1}\"/>\
             <text x=\"{middle:.1}\" y=\"{above:.1}\" class=\"mid\">{label} {unit}</text>\
             <text x=\"{middle:.1}\" y=\"{below}\" class=\"mid\">{name}</text>"
        );
        x += slot_width;
    }
    svg + "</svg>\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn axes_end_at_round_numbers() {
        let maxima = [0.0, 0.3, 1.0, 18.0, 2_100_000.0].map(round_axis_max);
        assert_eq!(maxima.map(format_compact_number), ["1", "0.5", "1", "20", "5 M"].map(str::to_owned));
    }

    #[test]
    fn empty_series_renders_an_empty_chart() {
        assert!(render_line_chart("nothing", "/s", &[], 0.1).ends_with("</svg>\n"));
        assert!(render_bar_chart("nothing", "ms", &[]).contains("<title>nothing</title>"));
    }
}
