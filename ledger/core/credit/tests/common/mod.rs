//! Test helpers for CSV rows with their expected scores.

#![allow(dead_code, reason = "each test file uses only some of the helpers")]

use fen_credit::{FeatureInput, FeatureReader, FeatureSchema, Model, Scorer, ScorerScratch};
use std::path::PathBuf;

/// The features of the models that have named categories.
pub(crate) const NAMED_CATEGORY_FEATURES: [&str; 7] =
    ["income", "months_employed", "debt", "region", "age", "branch", "is_known"];

/// Returns the path of a directory in this crate.
pub(crate) fn crate_dir(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(name)
}

/// Splits a CSV line into cells, some of which may be quoted.
pub(crate) fn cells(line: &str) -> Vec<String> {
    let (mut cells, mut is_quoted) = (vec![String::new()], false);
    for character in line.chars() {
        match character {
            '"' => is_quoted = !is_quoted,
            ',' if !is_quoted => cells.push(String::new()),
            other => cells.last_mut().unwrap().push(other),
        }
    }
    cells
}

/// Returns each row's actual score and the expected score from its last column.
pub(crate) fn score_rows(model: &Model, table: &str) -> Vec<(f64, f64)> {
    let schema = FeatureSchema::merge_features([model.features()]).unwrap();
    let scorer = Scorer::new(model.clone(), &schema).unwrap();
    let (mut reader, mut scratch) = (FeatureReader::new(&schema), ScorerScratch::default());
    let mut lines = table.lines();
    let names = cells(lines.next().unwrap());
    let row = |line: &str| {
        let cells = cells(line);
        for (name, cell) in names.iter().zip(&cells).filter(|(name, _)| *name != "score") {
            let input = match cell.as_str() {
                "" => FeatureInput::Missing,
                "True" | "False" => FeatureInput::Boolean(cell == "True"),
                text => FeatureInput::Text(text),
            };
            reader.add_feature(name, input);
        }
        let features = reader.finish().unwrap_or_else(|errors| panic!("{line}: {}", errors[0]));
        let score = scorer.score(&features, &mut scratch);
        (score.to_string().parse().unwrap(), cells.last().unwrap().parse().unwrap())
    };
    lines.map(row).collect()
}
