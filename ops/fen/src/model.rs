//! `fen model`: scorecard and boosted-tree model files. Shows the features that they need and scores rows of
//! features.
//!
//! Tested in `ops/fen/tests/decisions.rs`.

mod features;
mod score;

pub(crate) use features::ErrorJson;

use crate::exit::{Exit, Failure, print_json, print_text};
use crate::print::{Table, count};
use clap::{Args, Subcommand};
use fen_credit::{Feature, FeatureKind, FileError, Model, open_model, store_model};
use serde_json::json;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// Check credit scoring models, and score applicants with them.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen model check risk.txt
  fen model check risk.txt --keep models
  fen model score risk.txt --features applicants.csv
  fen model score risk.txt --features sample.csv --expected score

A model is a scorecard in TOML, or a boosted-tree model saved by LightGBM's save_model.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: ModelCommand,
}

#[derive(Subcommand, Debug)]
enum ModelCommand {
    Check(CheckModelArguments),
    Score(score::Arguments),
}

/// Check a model file, and show its hash and the features that it needs.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen model check risk.txt --keep models

Exit codes: 0 usable, 1 rejected, with line and field.")]
struct CheckModelArguments {
    /// The model file.
    file: PathBuf,
    /// Also copy the file to this directory, named by its hash.
    #[arg(long, value_name = "FOLDER")]
    keep: Option<PathBuf>,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.command {
        ModelCommand::Check(arguments) => check_model(arguments, json),
        ModelCommand::Score(arguments) => score::run(arguments, json),
    }
}

/// Opens a model file.
fn open(path: &Path) -> Result<Model, Failure> {
    open_model(path).map_err(|error| file_failure(path, &error))
}

/// Converts an error in a model or policy file to a command failure: unreachable if the file cannot be
/// opened, otherwise rejected.
pub(crate) fn file_failure(path: &Path, error: &FileError) -> Failure {
    let message = format!("{}: {error}", path.display());
    if std::fs::File::open(path).is_err() {
        Failure::unreachable(message)
    } else {
        Failure::rejected(message)
    }
}

fn check_model(arguments: &CheckModelArguments, json: bool) -> Result<Exit, Failure> {
    let model = open(&arguments.file)?;
    let saved_path = arguments.keep.as_ref().map(|directory| store_model(&arguments.file, directory));
    let saved_path = saved_path.transpose().map_err(|error| Failure::unreachable(error.to_string()))?;
    if json {
        let features = model.features().iter().map(|feature| {
            let values = if let FeatureKind::OneOf(values) = &feature.kind { Some(values) } else { None };
            let seen = feature.training_range.map(|(low, high)| [low.to_string(), high.to_string()]);
            json!({
                "name": feature.name, "kind": feature_kind_name(feature), "values": values, "seen": seen,
                "may_be_missing": feature.may_be_missing,
            })
        });
        let line = json!({
            "hash": model.hash().to_string(), "form": model.format_name(), "name": model.name(), "trees": model.tree_count(),
            "score": if model.is_probability() { "probability" } else { "points" },
            "features": features.collect::<Vec<_>>(), "kept": saved_path,
        });
        return print_json(&line);
    }
    print_text(&format_model_summary(&model, saved_path.as_deref()))
}

fn feature_kind_name(feature: &Feature) -> &'static str {
    match feature.kind {
        FeatureKind::Number => "number",
        FeatureKind::CategoryCode => "code",
        FeatureKind::OneOf(_) => "one_of",
    }
}

/// Maximum number of features listed in text output.
const LISTED_FEATURES_MAX: usize = 50;

fn format_model_summary(model: &Model, saved_path: Option<&Path>) -> String {
    let features = model.features();
    let trees =
        if model.tree_count() > 0 { format!(", {} trees", model.tree_count()) } else { String::new() };
    let name = model.name().map_or_default(|name| format!("{name}: "));
    let score = if model.is_probability() { "a probability from 0 to 1" } else { "points" };
    let mut out = format!(
        "{name}{}{trees}, {} features; the score is {score}\nSHA-256 {}\n\n",
        model.format_name(),
        count(u64::try_from(features.len()).unwrap_or(u64::MAX)),
        model.hash()
    );
    out += &Table::of(features.iter().take(LISTED_FEATURES_MAX))
        .text("feature", |feature| &feature.name)
        .text("values", |feature| match (&feature.kind, feature.training_range) {
            (FeatureKind::OneOf(values), _) => abbreviate_list(values),
            (FeatureKind::CategoryCode, _) => "category code".to_owned(),
            (FeatureKind::Number, Some((low, high))) => format!("{low} to {high} in training"),
            (FeatureKind::Number, None) => "number".to_owned(),
        })
        .text("if missing", |feature| if feature.may_be_missing { "scored" } else { "rejected" })
        .render();
    if features.len() > LISTED_FEATURES_MAX {
        let more = features.len() - LISTED_FEATURES_MAX;
        writeln!(out, "  and {more} more; --json lists them all").expect("writing to a string cannot fail");
    }
    if let Some(saved_path) = saved_path {
        writeln!(out, "\nsaved as {}", saved_path.display()).expect("writing to a string cannot fail");
    }
    out
}

fn abbreviate_list(values: &[String]) -> String {
    let first: Vec<&str> = values.iter().take(5).map(String::as_str).collect();
    let more = if values.len() > first.len() { ", ..." } else { "" };
    first.join(", ") + more
}
