//! Model performance: approval rates by month, loans and bad loans by score, first-time borrowers, and drift.

use crate::print::{self, Column, count};
use fen_json::report::models::{BandReport, LoansReport, ModelReport, MonthReport};
use fen_workflows::formatting;

/// Formats a model's report as text.
pub(super) fn format_model_report(model: &ModelReport) -> String {
    let ledger = model.ledger;
    let short = model.model.get(..12).unwrap_or(&model.model);
    let score = if model.is_risk_score() {
        text!("cli-portfolio-probability-of-default")
    } else {
        text!("cli-portfolio-points")
    };
    let drift = model.drift.as_ref().map_or_else(
        || translate!("cli-portfolio-needs-100-decisions-in-last-month"),
        |index| format!("{index} ({})", interpret_drift(index)),
    );
    translate_line!(
        "cli-portfolio-model-amounts-in-scores-are-drift",
        model = short,
        currency = print::currency(ledger),
        score,
        months = format_month_table(&model.months),
        first_time_borrowers = format_score_band_table(ledger, &model.bands, &model.first_time_borrowers),
        drift
    )
}

/// Returns the conventional interpretation of a population stability index.
fn interpret_drift(index: &str) -> &'static str {
    match index.parse::<f64>() {
        Ok(index) if index < 0.1 => text!("cli-portfolio-steady"),
        Ok(index) if index <= 0.25 => text!("cli-portfolio-moderate-shift"),
        Ok(_) | Err(_) => text!("cli-portfolio-significant-shift-in-applicants"),
    }
}

fn format_count_percentage(part: u64, total: u64) -> String {
    formatting::format_percentage(i128::from(part), i128::from(total))
}

fn format_month_table(months: &[MonthReport]) -> String {
    let columns = [
        Column::Text(text!("cli-portfolio-month")),
        Column::Number(text!("cli-portfolio-decisions")),
        Column::Number(text!("cli-portfolio-approved")),
        Column::Number(text!("cli-portfolio-approval-rate")),
        Column::Number(text!("cli-portfolio-referred")),
        Column::Number(text!("cli-common-refused")),
    ];
    let rows = months.iter().map(|month| {
        vec![
            month.month.clone(),
            count(month.application_count()),
            count(month.approved),
            format_count_percentage(month.approved, month.application_count()),
            count(month.referred),
            count(month.refused),
        ]
    });
    print::render_table(&columns, rows)
}

fn format_score_band_table(ledger: u32, bands: &[BandReport], first_time: &LoansReport) -> String {
    let columns = [
        Column::Text(text!("cli-portfolio-score")),
        Column::Number(text!("cli-portfolio-decisions")),
        Column::Number(text!("cli-portfolio-loans")),
        Column::Number(text!("cli-common-drawn")),
        Column::Number(text!("cli-portfolio-bad-loans")),
        Column::Number(text!("cli-portfolio-bad")),
        Column::Number(text!("cli-portfolio-of-drawn")),
    ];
    let row = |name: String, decided: String, loans: &LoansReport| {
        vec![
            name,
            decided,
            count(loans.loans),
            print::money(ledger, loans.drawn.0),
            count(loans.bad_loans),
            print::money(ledger, loans.bad.0),
            formatting::format_percentage(loans.bad.0, loans.drawn.0),
        ]
    };
    let name = |band: &BandReport| match (&band.from, &band.below) {
        (Some(from), Some(below)) => translate!("cli-common-first-to-last", first = from, last = below),
        (None, Some(below)) => translate!("cli-portfolio-below-below", below),
        (Some(from), None) => translate!("cli-portfolio-from-and-above", from),
        (None, None) => translate!("cli-common-all"),
    };
    let rows = bands.iter().map(|band| row(name(band), count(band.decided), &band.loans));
    print::render_table(
        &columns,
        rows.chain([row(translate!("cli-portfolio-first-time-borrowers"), String::new(), first_time)]),
    )
}
