//! Model performance: approval rates by month, loans and bad loans by score, first-time borrowers, and drift.

use crate::print::{self, Table, count};
use fen_json::report::models::{BandReport, LoansReport, ModelReport, MonthReport};
use fen_workflows::formatting::format_percentage;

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

fn format_month_table(months: &[MonthReport]) -> String {
    Table::of(months)
        .text(text!("cli-portfolio-month"), |month| &month.month)
        .number(text!("cli-portfolio-decisions"), |month| count(month.application_count()))
        .number(text!("cli-portfolio-approved"), |month| count(month.approved))
        .number(text!("cli-portfolio-approval-rate"), |month| {
            format_percentage(month.approved.into(), month.application_count().into())
        })
        .number(text!("cli-portfolio-referred"), |month| count(month.referred))
        .number(text!("cli-common-refused"), |month| count(month.refused))
        .render()
}

fn format_score_band_table(ledger: u32, bands: &[BandReport], first_time: &LoansReport) -> String {
    let name = |band: &BandReport| match (&band.from, &band.below) {
        (Some(from), Some(below)) => translate!("cli-common-first-to-last", first = from, last = below),
        (None, Some(below)) => translate!("cli-portfolio-below-below", below),
        (Some(from), None) => translate!("cli-portfolio-from-and-above", from),
        (None, None) => translate!("cli-common-all"),
    };
    let rows = bands.iter().map(|band| (name(band), count(band.decided), &band.loans));
    let rows: Vec<_> =
        rows.chain([(translate!("cli-portfolio-first-time-borrowers"), String::new(), first_time)]).collect();
    Table::of(&rows)
        .text(text!("cli-portfolio-score"), |(name, ..)| name)
        .number(text!("cli-portfolio-decisions"), |(_, decided, _)| decided)
        .number(text!("cli-portfolio-loans"), |(.., loans)| count(loans.loans))
        .number(text!("cli-common-drawn"), |(.., loans)| print::money(ledger, loans.drawn.0))
        .number(text!("cli-portfolio-bad-loans"), |(.., loans)| count(loans.bad_loans))
        .number(text!("cli-portfolio-bad"), |(.., loans)| print::money(ledger, loans.bad.0))
        .number(text!("cli-portfolio-of-drawn"), |(.., loans)| format_percentage(loans.bad.0, loans.drawn.0))
        .render()
}
