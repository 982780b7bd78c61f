//! SVG charts, rendered on the server from integers. Each chart has a table of its values below it.
//!
//! If all labels are dates in ascending order, the x-axis is a time axis: equal times get equal widths.
//! Colours come from the style sheet, by series index: `s0`, `s1`, and so on.

use crate::i18n::MessageCatalog;
use crate::table::{Cell, render_table};
use fen_terms::Day;
use maud::{Html, html};
use std::fmt::Write as _;

/// The width of the plot area, which is stretched to the available width. Text is placed outside it and keeps
/// its own size.
const PLOT_WIDTH: i128 = 1_000;
const PLOT_HEIGHT: i128 = 200;
/// Maximum number of horizontal grid lines.
const GRID_LINES_MAX: i128 = 5;
/// Maximum number of x-axis labels. Narrow screens show every other one.
const LABELS_MAX: usize = 8;
/// Maximum width of one label's bars, in hundredths.
const BAR_GROUP_WIDTH_MAX: i128 = PLOT_WIDTH * 12;
/// The number of series colours in the style sheet.
const SERIES_COLOUR_COUNT: usize = 6;

/// Maximum total characters of labels that fit on one line.
const LABEL_CHARS_PER_LINE_MAX: usize = 36;

/// Values are clamped to this magnitude, so that sums cannot overflow.
const CHART_VALUE_MAX: i128 = i128::MAX / 4;

/// One line, or the bars of one colour.
#[derive(Clone, Debug)]
pub(crate) struct Series {
    pub(crate) name: String,
    /// One value per label. A line with fewer values ends early.
    pub(crate) values: Vec<i128>,
}

/// A chart's content.
pub(crate) struct Chart<'a> {
    pub(crate) title: &'a str,
    /// The x-axis labels from left to right, such as days, classes or months.
    pub(crate) x_axis_labels: &'a [String],
    pub(crate) series: &'a [Series],
    /// Formats a value.
    pub(crate) format_value: &'a dyn Fn(i128) -> String,
    /// Whether the page already shows the values next to the chart, in which case it needs no table of its
    /// own.
    pub(crate) page_shows_values: bool,
}

/// The chart type.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ChartKind {
    Line,
    Bars,
    StackedBars,
}

/// Renders a line for each series.
pub(crate) fn render_line_chart(chart: &Chart<'_>) -> Html {
    render_chart(chart, ChartKind::Line)
}

/// Renders grouped bars.
pub(crate) fn render_bar_chart(chart: &Chart<'_>) -> Html {
    render_chart(chart, ChartKind::Bars)
}

/// Renders stacked bars. No value may be negative.
pub(crate) fn render_stacked_chart(chart: &Chart<'_>) -> Html {
    render_chart(chart, ChartKind::StackedBars)
}

/// The y-axis scale. It covers all values, and both ends lie on grid lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct AxisScale {
    min_value: i128,
    grid_step: i128,
    step_count: i128,
}

impl AxisScale {
    fn covering_range(min_value: i128, high: i128) -> Self {
        let (min_value, high) = (min_value.clamp(-CHART_VALUE_MAX, 0), high.clamp(0, CHART_VALUE_MAX));
        let span = high.saturating_sub(min_value).max(1);
        // Use 1, 2 or 5 times a power of ten, so that values between grid lines are easy to estimate.
        let mut grid_step = 1_i128;
        while span / grid_step >= GRID_LINES_MAX {
            let digit = grid_step.to_string().starts_with('2');
            grid_step = if digit { grid_step / 2 * 5 } else { grid_step.saturating_mul(2) };
        }
        let min_value = min_value.div_euclid(grid_step).saturating_mul(grid_step);
        let steps = high.saturating_sub(min_value).saturating_add(grid_step - 1) / grid_step;
        Self { min_value, grid_step, step_count: steps.max(1) }
    }

    /// Returns the value at a grid line, counted from the bottom.
    fn value_at_grid_line(self, tick: i128) -> i128 {
        self.min_value.saturating_add(self.grid_step.saturating_mul(tick))
    }

    /// Returns a value's y coordinate, measured from the top.
    fn y(self, value: i128) -> i128 {
        // A thousandth of a step is too small to see.
        let unit = (self.grid_step / 1_000).max(1);
        let value = value.clamp(-CHART_VALUE_MAX, CHART_VALUE_MAX);
        let up = value.saturating_sub(self.min_value) / unit * PLOT_HEIGHT
            / (self.grid_step / unit * self.step_count).max(1);
        PLOT_HEIGHT - up
    }
}

fn saturating_to_i128(number: usize) -> i128 {
    i128::try_from(number).unwrap_or(i128::MAX)
}

/// The start and width of a label's column, in hundredths.
type LabelColumn = (i128, i128);

/// Returns the column of each label. Dates are placed in proportion to the time between them, in columns as
/// wide as the shortest interval. Other labels are evenly spaced.
fn column_bounds(labels: &[String]) -> Vec<LabelColumn> {
    let days: Option<Vec<i128>> =
        labels.iter().map(|label| Day::parse(label).map(|day| i128::from(day.number()))).collect();
    let days = days.filter(|days| days.is_sorted_by(|earlier, later| earlier < later));
    let positions = days.unwrap_or_else(|| (0..labels.len()).map(saturating_to_i128).collect());
    let (Some(first), Some(last)) = (positions.first(), positions.last()) else { return Vec::new() };
    let interval = positions.windows(2).map(|pair| pair[1] - pair[0]).min().unwrap_or(1);
    let scaled = |length: i128| length * PLOT_WIDTH * 100 / (last - first + interval);
    positions.iter().map(|position| (scaled(position - first), scaled(interval))).collect()
}

/// Selects the labels to show, so that they are far enough apart not to overlap.
fn non_overlapping_label_indices(columns: &[LabelColumn]) -> Vec<usize> {
    // The margin allows for rounding in the columns' positions.
    let distance_min = PLOT_WIDTH * 100 / saturating_to_i128(LABELS_MAX) - 100;
    let mut shown: Vec<usize> = Vec::new();
    for (index, (x, _)) in columns.iter().enumerate() {
        if shown.last().is_none_or(|last| x - columns[*last].0 >= distance_min) {
            shown.push(index);
        }
    }
    shown
}

/// Drops the decimals of a round amount, to shorten a label of the y-axis.
fn without_zero_decimals(text: &str) -> String {
    let (number, unit) = text.split_at(text.find(' ').unwrap_or(text.len()));
    format!("{}{unit}", number.strip_suffix(".00").unwrap_or(number))
}

/// Splits a date label into its parts, such as `2026`, `03` and `02`. Returns `None` for other labels.
fn split_date_label(label: &str) -> Option<(&str, &str, &str)> {
    let (year, rest) = label.split_once('-').filter(|_| label.len() == 10)?;
    let (month, day) = rest.split_once('-')?;
    Some((year, month, day))
}

/// Returns the labels at the `shown` indexes, shortened to fit. Over many months, dates are shown as year and month.
/// Over a few, they are shown as month and day, with the year wherever it changes.
fn axis_labels(labels: &[String], shown: &[usize]) -> Vec<(usize, String)> {
    const DAY_LABEL_MONTHS_MAX: u32 = 8;
    let month = |label: Option<&String>| {
        let (year, month, _) = split_date_label(label?)?;
        Some(year.parse::<u32>().ok()? * 12 + month.parse::<u32>().ok()?)
    };
    let months = month(labels.last()).zip(month(labels.first()));
    let is_long = months.is_some_and(|(last, first)| last.saturating_sub(first) >= DAY_LABEL_MONTHS_MAX);
    let mut year_before = "";
    let mut out = Vec::new();
    for (index, label) in shown.iter().map(|index| (*index, &labels[*index])) {
        let text = match split_date_label(label) {
            None => label.clone(),
            Some((year, month, _)) if is_long => format!("{year}-{month}"),
            Some((year, month, day)) if year == year_before => format!("{month}-{day}"),
            Some((year, _, _)) => {
                year_before = year;
                label.clone()
            }
        };
        out.push((index, text));
    }
    out
}

fn format_hundredths(value: i128) -> String {
    format!("{}.{:02}", value / 100, value % 100)
}

fn series_value_or_zero(series: &Series, index: usize) -> i128 {
    series.values.get(index).copied().unwrap_or(0)
}

fn render_chart(chart: &Chart<'_>, shape: ChartKind) -> Html {
    let (indexes, bounds) = (0..chart.x_axis_labels.len(), column_bounds(chart.x_axis_labels));
    // A line needs two points.
    let shape =
        if shape == ChartKind::Line && chart.x_axis_labels.len() == 1 { ChartKind::Bars } else { shape };
    let sum = |index| {
        chart.series.iter().map(|series| series_value_or_zero(series, index)).fold(0, i128::saturating_add)
    };
    let all: Vec<i128> = if shape == ChartKind::StackedBars {
        indexes.clone().map(sum).collect()
    } else {
        chart.series.iter().flat_map(|series| &series.values).copied().collect()
    };
    let scale = AxisScale::covering_range(
        all.iter().copied().min().unwrap_or(0),
        all.iter().copied().max().unwrap_or(0),
    );
    html! {
        figure.chart {
            figcaption { (chart.title) }
            @if chart.series.len() > 1 {
                ul.legend { @for (index, series) in chart.series.iter().enumerate() {
                    li class=(format!("s{}", index % SERIES_COLOUR_COUNT)) { (series.name) }
                } }
            }
            div.plot {
                div.scale aria-hidden="true" {
                    @for tick in (0..=scale.step_count).rev() { span { (without_zero_decimals(&(chart.format_value)(scale.value_at_grid_line(tick)))) } }
                }
                svg.area viewBox=(format!("0 0 {PLOT_WIDTH} {PLOT_HEIGHT}")) preserveAspectRatio="none" role="img" aria-label=(chart.title) {
                    @for tick in 0..=scale.step_count {
                        @let y = scale.y(scale.value_at_grid_line(tick));
                        line.across x1="0" x2=(PLOT_WIDTH) y1=(y) y2=(y) {}
                    }
                    @for (index, series) in chart.series.iter().enumerate() {
                        @match shape {
                            ChartKind::Line => (render_series_line(chart, &bounds, index, series, scale)),
                            ChartKind::Bars | ChartKind::StackedBars => (render_series_bars(chart, &bounds, index, scale, shape)),
                        }
                    }
                    @for (index, (x, width)) in bounds.iter().copied().enumerate() {
                        rect.touch x=(format_hundredths(x)) y="0" width=(format_hundredths(width)) height=(PLOT_HEIGHT) {
                            title { (tooltip_text(chart, index)) }
                        }
                    }
                }
                (render_x_axis(chart, &bounds))
            }
            @if !chart.page_shows_values { details { summary { (MessageCatalog::current().page_layout.as_table) } (render_data_table(chart)) } }
        }
    }
}

/// Renders the x-axis labels: a subset if there are many, or all of them on two lines if there are a few long
/// ones.
fn render_x_axis(chart: &Chart<'_>, bounds: &[LabelColumn]) -> Html {
    let labels = axis_labels(chart.x_axis_labels, &non_overlapping_label_indices(bounds));
    let char_count: usize = labels.iter().map(|(_, label)| label.chars().count()).sum();
    let uses_two_lines =
        labels.len() == bounds.len() && bounds.len() <= LABELS_MAX && char_count > LABEL_CHARS_PER_LINE_MAX;
    html! {
        svg.below.two[uses_two_lines] aria-hidden="true" {
            @for (position, (index, label)) in labels.iter().enumerate() {
                @let (x, width) = bounds[*index];
                @let is_other = position % 2 == 1;
                text class=[(is_other && !uses_two_lines).then_some("more")] x=(format!("{}%", format_hundredths((x + width / 2) / 10)))
                    y=(if is_other && uses_two_lines { "30" } else { "14" }) { (label) }
            }
        }
    }
}

/// Renders a series as a line. If it is the only series, the area under it is shaded.
fn render_series_line(
    chart: &Chart<'_>,
    bounds: &[LabelColumn],
    index: usize,
    series: &Series,
    scale: AxisScale,
) -> Html {
    let line = svg_path_data(bounds, series, scale);
    let column = |index: usize| bounds.get(index).copied().unwrap_or_default();
    let (first, last) = (column(0), column(series.values.len().min(bounds.len()).saturating_sub(1)));
    let (from, to, baseline) = (first.0 + first.1 / 2, last.0 + last.1 / 2, scale.y(0));
    html! {
        @if chart.series.len() == 1 && !line.is_empty() {
            path.under d=(format!("{line}L{} {baseline}L{} {baseline}Z", format_hundredths(to), format_hundredths(from))) {}
        }
        path class=(format!("line s{}", index % SERIES_COLOUR_COUNT)) d=(line) {}
    }
}

fn svg_path_data(bounds: &[LabelColumn], series: &Series, scale: AxisScale) -> String {
    let mut out = String::new();
    for (index, (value, (x, width))) in series.values.iter().zip(bounds).enumerate() {
        let pen = if index == 0 { 'M' } else { 'L' };
        write!(out, "{pen}{} {}", format_hundredths(x + width / 2), scale.y(*value))
            .expect("writing to a string cannot fail");
    }
    out
}

/// Renders the bars of one series.
fn render_series_bars(
    chart: &Chart<'_>,
    bounds: &[LabelColumn],
    series: usize,
    scale: AxisScale,
    shape: ChartKind,
) -> Html {
    let (series_count, class) =
        (saturating_to_i128(chart.series.len().max(1)), format!("bar s{}", series % SERIES_COLOUR_COUNT));
    html! {
        @for (index, (x, width)) in bounds.iter().copied().enumerate() {
            @let value_here = series_value_or_zero(&chart.series[series], index);
            @let base: i128 = if shape == ChartKind::StackedBars {
                chart.series[..series].iter().map(|base| series_value_or_zero(base, index)).fold(0, i128::saturating_add)
            } else { 0 };
            @let all = (width * 7 / 10).min(BAR_GROUP_WIDTH_MAX);
            @let x = x + (width - all) / 2;
            @let (x, width) = if shape == ChartKind::StackedBars { (x, all) } else { (x + all * saturating_to_i128(series) / series_count, all / series_count) };
            @let (one, other) = (scale.y(base), scale.y(base.saturating_add(value_here)));
            rect class=(class) x=(format_hundredths(x)) width=(format_hundredths(width)) y=(one.min(other)) height=((one - other).abs()) {}
        }
    }
}

/// Returns the tooltip text for a label.
fn tooltip_text(chart: &Chart<'_>, index: usize) -> String {
    let mut out = chart.x_axis_labels[index].clone();
    for series in chart.series.iter().filter(|series| index < series.values.len()) {
        write!(out, "\n{}: {}", series.name, (chart.format_value)(series_value_or_zero(series, index)))
            .expect("writing to a string cannot fail");
    }
    out
}

fn render_data_table(chart: &Chart<'_>) -> Html {
    render_table(chart.x_axis_labels.iter().enumerate().map(|(index, label)| {
        let value = |series: &Series| series.values.get(index).map(|value| (chart.format_value)(*value));
        let mut row = vec![Cell::text(MessageCatalog::current().page_layout.at, label)];
        row.extend(
            chart.series.iter().map(|series| Cell::number(&series.name, value(series).unwrap_or_default())),
        );
        row
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scales_have_round_steps_and_hold_all_values() {
        assert_eq!(AxisScale::covering_range(0, 4), AxisScale { min_value: 0, grid_step: 1, step_count: 4 });
        assert_eq!(
            AxisScale::covering_range(0, 1_234),
            AxisScale { min_value: 0, grid_step: 500, step_count: 3 }
        );
        assert_eq!(
            AxisScale::covering_range(-120, 900),
            AxisScale { min_value: -500, grid_step: 500, step_count: 3 }
        );
        assert_eq!(AxisScale::covering_range(0, 0), AxisScale { min_value: 0, grid_step: 1, step_count: 1 });
        let scale = AxisScale::covering_range(0, 10_000);
        assert_eq!((scale.y(0), scale.y(10_000)), (PLOT_HEIGHT, 0));
        // The largest amounts are drawn without a panic.
        let scale = AxisScale::covering_range(i128::MIN, i128::MAX);
        assert!((0..=PLOT_HEIGHT).contains(&scale.y(i128::MAX)), "{scale:?}");
    }

    #[test]
    fn date_labels_show_the_year_when_it_changes() {
        let formatted = |labels: &[&str], every| {
            let labels: Vec<String> = labels.iter().map(|label| (*label).to_owned()).collect();
            let shown: Vec<usize> = (0..labels.len()).step_by(every).collect();
            axis_labels(&labels, &shown).into_iter().map(|(_, label)| label).collect::<Vec<_>>()
        };
        let around_new_year = ["2026-12-30", "2026-12-31", "2027-01-01", "2027-01-02"];
        assert_eq!(formatted(&around_new_year, 1), ["2026-12-30", "12-31", "2027-01-01", "01-02"]);
        assert_eq!(formatted(&around_new_year, 3), ["2026-12-30", "2027-01-02"]);
        assert_eq!(
            formatted(&["2026-03-22", "2026-10-22", "2027-03-22"], 1),
            ["2026-03", "2026-10", "2027-03"]
        );
        assert_eq!(formatted(&["14:05", "special mention"], 1), ["14:05", "special mention"]);
    }

    #[test]
    fn dates_are_placed_in_proportion_to_time() {
        let bounds = |labels: [&str; 3]| column_bounds(&labels.map(str::to_owned));
        let dated = bounds(["2026-01-01", "2026-01-02", "2026-01-10"]);
        assert_eq!(dated, [(0, 10_000), (10_000, 10_000), (90_000, 10_000)]);
        assert_eq!(non_overlapping_label_indices(&dated), [0, 2], "the second label would overlap the first");
        for labels in [["a", "b", "c"], ["2026-01-01", "2026-01-01", "2026-01-10"]] {
            assert_eq!(bounds(labels), [(0, 33_333), (33_333, 33_333), (66_666, 33_333)]);
        }
    }

    #[test]
    fn chart_shows_values_and_escapes_text() {
        let series = [Series { name: "<b>".to_owned(), values: vec![1, 3] }];
        let labels = ["March".to_owned(), "April".to_owned()];
        let format_value = |value: i128| value.to_string();
        let chart = Chart {
            title: "Loans",
            x_axis_labels: &labels,
            series: &series,
            format_value: &format_value,
            page_shows_values: false,
        };
        for markup in [render_line_chart(&chart), render_bar_chart(&chart), render_stacked_chart(&chart)] {
            let text = markup.into_string();
            assert!(
                text.contains("April") && text.contains("&lt;b&gt;: 3") && !text.contains("<b>"),
                "{text}"
            );
        }
    }
}
