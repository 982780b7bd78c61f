//! `fen model score`: scores each row of a file with a model.

use super::features::{ErrorJson, FeatureRow, FeatureRowReader, NonFeatureColumns};
use crate::encoding::parse_encoding;
use crate::exit::{Exit, Failure, print_stdout, to_json_line};
use clap::Args;
use fen_credit::{FeatureSchema, FileError, Scorer, ScorerScratch};
use fen_tabular::TextEncoding;
use fen_workflows::credit::case::ApplicationLineErrors;
use fen_workflows::credit::output::ReasonJson;
use serde::Serialize;
use std::io::Write as _;
use std::path::PathBuf;

/// Score each row of a file of features.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen model score risk.txt --features applicants.csv
  fen model score risk.txt --features applicants.csv --ignore id,name --json
  fen model score risk.txt --features sample.csv --expected score

A CSV needs the feature names as its header. An empty cell, or null, is an unknown value. With --expected, scores must be within 0.000001 of the
column, such as LightGBM's own predictions.
Exit codes: 0 every row was scored, and as expected; 1 otherwise, with line and feature.")]
pub(super) struct Arguments {
    /// The model file.
    file: PathBuf,
    /// The features, as CSV or JSON lines.
    #[arg(long, value_name = "FILE")]
    features: PathBuf,
    /// The encoding of the features, such as gb18030 [default: UTF-8, unless the file says otherwise].
    #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
    encoding: Option<TextEncoding>,
    /// Ignore these columns, separated by commas.
    #[arg(long, value_name = "COLUMN", value_delimiter = ',')]
    ignore: Vec<String>,
    /// Compare the scores with this column.
    #[arg(long, value_name = "COLUMN")]
    expected: Option<String>,
    /// Show this many reasons for each score.
    #[arg(long, value_name = "COUNT", default_value_t = 3, value_parser = clap::value_parser!(u8).range(0..=100))]
    reasons: u8,
}

#[derive(Serialize, Debug)]
struct ScoreJson<'a> {
    line: u64,
    score: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "expected")]
    expected_score: Option<String>,
    reasons: Vec<ReasonJson<'a>>,
    #[serde(rename = "unseen")]
    unseen_value_features: Vec<&'a str>,
    #[serde(rename = "features")]
    features_hash: String,
}

/// Maximum deviation from the expected score, in units of 10^-10.
const SCORE_TOLERANCE: u64 = 10_000;

/// Totals over all rows.
#[derive(Default)]
struct ScoringTotals {
    rows: u64,
    rejected_rows: u64,
    score_mismatches: u64,
}

pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let model = super::open(&arguments.file)?;
    let schema_failure = |message: String| {
        super::file_failure(&arguments.file, &FileError { line: None, field: String::new(), message })
    };
    let schema = FeatureSchema::merge_features([model.features()])
        .map_err(|error| schema_failure(error.to_string()))?;
    let scorer = Scorer::new(model, &schema)
        .ok_or_else(|| schema_failure("the model's features do not match the schema".to_owned()))?;
    let extra_columns = NonFeatureColumns {
        ignored: &arguments.ignore,
        expected_score_column: arguments.expected.as_deref(),
    };
    let mut source = FeatureRowReader::open(&arguments.features, arguments.encoding, &schema, extra_columns)?;
    let (mut tally, mut scratch) = (ScoringTotals::default(), ScorerScratch::default());
    let mut out = std::io::BufWriter::new(fen_export::lock_stdout());
    let stdout_failure = |error| Failure::unreachable(format!("cannot write standard output: {error}"));
    while let Some(row) = source.next()? {
        tally.rows += 1;
        let result = score_row(&row, &scorer, &schema, arguments, &mut scratch, &mut tally);
        let line = match result {
            Ok(score) if json => to_json_line(&score)?,
            Ok(score) => score_text(&score),
            Err(errors) if json => to_json_line(&ErrorJson { error: errors })?,
            Err(errors) => {
                eprint!("{}", errors.to_message());
                continue;
            }
        };
        out.write_all(line.as_bytes()).map_err(stdout_failure)?;
    }
    out.flush().map_err(stdout_failure)?;
    drop(out);
    if !json {
        print_stdout(&format_scoring_summary(&tally, arguments.expected.as_deref()))?;
    }
    Ok(if tally.rejected_rows + tally.score_mismatches == 0 { Exit::Success } else { Exit::Rejected })
}

fn score_row<'a>(
    row: &'a FeatureRow,
    scorer: &Scorer,
    schema: &'a FeatureSchema,
    arguments: &Arguments,
    scratch: &mut ScorerScratch,
    tally: &mut ScoringTotals,
) -> Result<ScoreJson<'a>, &'a ApplicationLineErrors> {
    let features = row.features.as_ref().inspect_err(|_| tally.rejected_rows += 1)?;
    let score = scorer.score(features, scratch);
    let is_expected = row.expected_score.is_some_and(|expected| expected.abs_diff(score) <= SCORE_TOLERANCE);
    let compares = arguments.expected.is_some();
    if compares && !is_expected {
        tally.score_mismatches += 1;
    }
    let reasons = scorer.strongest_contributions(scratch, None, usize::from(arguments.reasons));
    let expected = row.expected_score.map_or_else(|| "no number".to_owned(), |expected| expected.to_string());
    Ok(ScoreJson {
        line: row.line_number,
        score: score.to_string(),
        expected_score: (compares && !is_expected).then_some(expected),
        reasons: reasons.iter().map(|contribution| ReasonJson::new(schema, features, contribution)).collect(),
        unseen_value_features: scorer
            .out_of_range_features(scratch)
            .iter()
            .map(|index| schema.features()[*index].name.as_str())
            .collect(),
        features_hash: features.hash(schema).to_string(),
    })
}

fn score_text(score: &ScoreJson) -> String {
    let reasons: Vec<String> = score.reasons.iter().map(ReasonJson::to_text).collect();
    let expected = score.expected_score.as_ref().map_or_default(|expected| format!("  expected {expected}!"));
    format!("line {:<6} {:<12}{expected}  {}\n", score.line, score.score, reasons.join(", "))
}

fn format_scoring_summary(tally: &ScoringTotals, expected: Option<&str>) -> String {
    let ScoringTotals { rows, rejected_rows, score_mismatches } = tally;
    let compared = match expected {
        None => String::new(),
        Some(column) if *score_mismatches == 0 => format!("; all scores match '{column}' to within 0.000001"),
        Some(column) => format!("; {score_mismatches} differ from '{column}' by more than 0.000001"),
    };
    format!("\n{rows} rows, {rejected_rows} rejected{compared}\n")
}
