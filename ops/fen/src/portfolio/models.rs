//! Model performance: approval rates by month, loans and bad loans by score, first-time borrowers, and drift.

use crate::exit::Failure;
use crate::i18n::translate;
use crate::print::{self, Column, count};
use fen_connection::{Connection, ConnectionError, question};
use fen_json::report::models::{BandReport, LoansReport, ModelReport, MonthReport};
use fen_workflows::formatting;

/// Returns the reports of all models that have made a decision.
pub(super) fn fetch(books: &dyn Connection) -> Result<Vec<ModelReport>, Failure> {
    match books.run_report(question::Models(())) {
        // A cluster of an earlier release does not support decisions.
        Err(ConnectionError::Rejected(_)) => Ok(Vec::new()),
        found => Ok(found?.into_iter().flatten().collect()),
    }
}

/// Formats a model's report as text.
pub(super) fn to_text(model: &ModelReport) -> String {
    let ledger = model.ledger;
    let short = model.model.get(..12).unwrap_or(&model.model);
    let score = translate(if model.is_risk() { "the probability of default" } else { "points" });
    let drift = model.drift.as_ref().map_or_else(
        || translate!("needs 100 decisions in the last month and 100 before it"),
        |index| format!("{index} ({})", translate(interpret_drift(index))),
    );
    translate!(
        "model {}, amounts in {}; scores are {}\n\n{}\n{}\ndrift of scores: {}\n",
        short,
        print::currency(ledger),
        score,
        months(&model.months),
        bands(ledger, &model.bands, &model.first_time_borrowers),
        drift
    )
}

/// Returns the conventional interpretation of a population stability index.
fn interpret_drift(index: &str) -> &'static str {
    match index.parse::<f64>() {
        Ok(index) if index < 0.1 => "steady",
        Ok(index) if index <= 0.25 => "moderate shift",
        Ok(_) | Err(_) => "significant shift in applicants",
    }
}

fn share(part: u64, total: u64) -> String {
    formatting::ratio(i128::from(part), i128::from(total))
}

fn months(months: &[MonthReport]) -> String {
    let columns = [
        Column::Text("month"),
        Column::Number("decisions"),
        Column::Number("approved"),
        Column::Number("approval rate"),
        Column::Number("referred"),
        Column::Number("refused"),
    ];
    let rows = months.iter().map(|month| {
        vec![
            month.month.clone(),
            count(month.decided()),
            count(month.approved),
            share(month.approved, month.decided()),
            count(month.referred),
            count(month.refused),
        ]
    });
    print::table(&columns, rows)
}

fn bands(ledger: u32, bands: &[BandReport], first_time: &LoansReport) -> String {
    let columns = [
        Column::Text("score"),
        Column::Number("decisions"),
        Column::Number("loans"),
        Column::Number("drawn"),
        Column::Number("bad loans"),
        Column::Number("bad"),
        Column::Number("of drawn"),
    ];
    let row = |name: String, decided: String, loans: &LoansReport| {
        vec![
            name,
            decided,
            count(loans.loans),
            print::money(ledger, loans.drawn.0),
            count(loans.bad_loans),
            print::money(ledger, loans.bad.0),
            formatting::ratio(loans.bad.0, loans.drawn.0),
        ]
    };
    let name = |band: &BandReport| match (&band.from, &band.below) {
        (Some(from), Some(below)) => translate!("{} to {}", from, below),
        (None, Some(below)) => translate!("below {}", below),
        (Some(from), None) => translate!("{} and above", from),
        (None, None) => translate!("all"),
    };
    let rows = bands.iter().map(|band| row(name(band), count(band.decided), &band.loans));
    print::table(&columns, rows.chain([row(translate!("first-time borrowers"), String::new(), first_time)]))
}
