//! Vintage curves: the bad share of each month's disbursements, by months on book.

use super::{
    format_basis_points_as_percent, format_optional_percent, parse_percent_hundredths, render_report_sections,
};
use crate::charts::{self, Chart, Series};
use crate::i18n::MessageCatalog;
use crate::table::{Cell, render_table};
use fen_book::collections::GroupBy;
use fen_json::collections::{VintageCurves, VintagePoint};
use fen_terms::shown::money;
use maud::{Html, html};
use std::collections::BTreeMap;

/// The maximum number of curves in the chart. With more vintages, it shows an even selection.
const VINTAGE_CURVES_MAX: usize = 6;

pub(super) fn render(by: GroupBy, curves: &VintageCurves) -> Html {
    html! {
        (render_report_sections(by, &curves.rows, |point| (point.ledger, point.group.as_str()), render_vintage_section))
        p.quiet { (MessageCatalog::current().reports.vintages_help) }
    }
}

fn render_vintage_section(ledger: u32, points: &[&VintagePoint]) -> Html {
    let (staff, strings) = (&MessageCatalog::current().staff_pages, &MessageCatalog::current().reports);
    let mut vintages: BTreeMap<&str, BTreeMap<u32, &VintagePoint>> = BTreeMap::new();
    for point in points {
        vintages.entry(&point.vintage).or_default().insert(point.months_on_book, point);
    }
    let oldest = points.iter().map(|point| point.months_on_book).max().unwrap_or(0);
    let labels: Vec<String> = (0..=oldest).map(|months| months.to_string()).collect();
    // A curve starts at the origin, so a vintage that is older than the first month-end report has none.
    let complete: Vec<_> = vintages.iter().filter(|(_, curve)| curve.contains_key(&0)).collect();
    let series: Vec<Series> = (complete.iter().step_by(complete.len().div_ceil(VINTAGE_CURVES_MAX).max(1)))
        .map(|(vintage, curve)| Series {
            name: (**vintage).to_owned(),
            values: curve
                .values()
                .map(|point| parse_percent_hundredths(point.bad_30_percent.as_deref()))
                .collect(),
        })
        .collect();
    let rows = vintages.iter().map(|(vintage, curve)| {
        let disbursed = curve.values().next_back().map_or(0, |point| point.disbursed.0);
        let cell = |months: u32| {
            let percent =
                curve.get(&months).map(|point| format_optional_percent(point.bad_30_percent.as_deref()));
            Cell::number(&months.to_string(), percent.unwrap_or_default())
        };
        let head = [Cell::date(staff.month, vintage), Cell::number(staff.drawn, money(ledger, disbursed))];
        head.into_iter().chain((0..=oldest).map(cell)).collect::<Vec<_>>()
    });
    html! {
        (charts::render_line_chart(&Chart { title: strings.bad_share, x_axis_labels: &labels, series: &series, format_value: &format_basis_points_as_percent, page_shows_values: true }))
        (render_table(rows))
    }
}
