//! Roll rates: where the principal of each ageing bucket went during a month.

use super::{ageing_bucket_label, format_optional_percent, render_report_sections};
use crate::components::{StatusColour, render_badge};
use crate::i18n::MessageCatalog;
use crate::table::{Cell, render_table};
use fen_book::collections::{DAYS_PAST_DUE_BUCKETS, GroupBy, ROLL_RATE_STATES};
use fen_json::collections::{RollRates, RollRow};
use fen_terms::shown::money;
use maud::{Html, html};

pub(super) fn render(by: GroupBy, rates: &RollRates) -> Html {
    html! {
        (render_report_sections(by, &rates.rows, |row| (row.ledger, row.group.as_str()), render_roll_rate_matrix))
        p.quiet { (MessageCatalog::current().reports.roll_rates_help) }
    }
}

/// Returns whether a move is an improvement, a deterioration or neither.
fn roll_rate_cell_colour(from: &str, to: &str) -> StatusColour {
    let position = |name: &str| DAYS_PAST_DUE_BUCKETS.iter().position(|bucket| *bucket == name);
    match (position(from), position(to)) {
        (Some(from), Some(to)) if to > from => StatusColour::Bad,
        (Some(from), Some(to)) if to < from => StatusColour::Good,
        _ if to == "repaid" => StatusColour::Good,
        _ => StatusColour::from_status_name(to),
    }
}

fn render_roll_rate_matrix(ledger: u32, moves: &[&RollRow]) -> Html {
    let (staff, strings) = (&MessageCatalog::current().staff_pages, &MessageCatalog::current().reports);
    let row = |from: &str| -> Vec<Cell> {
        let outgoing = || moves.iter().filter(move |row| row.from == from);
        let cell = |to: &&str| {
            let percent = outgoing()
                .find(|row| row.to == *to)
                .map(|row| format_optional_percent(row.percent.as_deref()));
            let badge = percent.map(|percent| render_badge(roll_rate_cell_colour(from, to), &percent));
            Cell::number(&ageing_bucket_label(to), badge.unwrap_or_default())
        };
        let principal: i128 = outgoing().map(|row| row.principal.0).sum();
        let head = [
            Cell::text(strings.at_month_start, html! { span.day { (ageing_bucket_label(from)) } }),
            Cell::number(staff.principal, money(ledger, principal)),
        ];
        head.into_iter().chain(ROLL_RATE_STATES.iter().map(cell)).collect()
    };
    let used = DAYS_PAST_DUE_BUCKETS.into_iter().filter(|from| moves.iter().any(|row| row.from == *from));
    render_table(used.map(row))
}
