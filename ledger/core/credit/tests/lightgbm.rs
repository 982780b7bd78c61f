//! Tests against models trained by `LightGBM` and rows that it scored. `check/models.py` generates both.

use crate::common;
use crate::common::{cells, crate_dir, score_rows};
use fen_credit::{FeatureKind, Model};

/// Checks every row of every file, covering all formats and all rules for missing values.
#[test]
fn scores_match_lightgbm() {
    let mut models = 0;
    for entry in std::fs::read_dir(crate_dir("tests/models")).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_none_or(|extension| extension != "txt") {
            continue;
        }
        let model =
            Model::read(&std::fs::read(&path).unwrap()).unwrap_or_else(|error| panic!("{path:?}: {error}"));
        let table = std::fs::read_to_string(path.with_extension("csv")).unwrap();
        let rows = score_rows(&model, &table);
        assert_eq!(rows.len(), 80, "{path:?}");
        for (position, (actual, expected)) in rows.iter().enumerate() {
            assert!(
                (actual - expected).abs() < 1e-7,
                "{path:?}, row {}: got {actual}, expected {expected}",
                position + 1
            );
        }
        models += 1;
    }
    assert_eq!(models, 12);
}

#[test]
fn model_file_declares_its_features() {
    let read =
        |name: &str| Model::read(&std::fs::read(crate_dir("tests/models").join(name)).unwrap()).unwrap();
    let plain = read("plain-2.1.0.txt");
    assert_eq!(
        (plain.format_name().as_str(), plain.tree_count(), plain.is_probability()),
        ("LightGBM v2", 12, true)
    );
    let names: Vec<&str> = plain.features().iter().map(|feature| feature.name.as_str()).collect();
    assert_eq!(names, ["income", "months_employed", "debt", "region", "age"]);
    assert_eq!(plain.features()[3].kind, FeatureKind::CategoryCode);
    let (low, high) = plain.features()[4].training_range.unwrap();
    assert_eq!((low.to_string(), high.to_string()), ("18".into(), "79".into()));

    let named = read("named-4.7.0.txt");
    let kinds: Vec<&FeatureKind> = named.features().iter().map(|feature| &feature.kind).collect();
    let texts = |texts: &[&str]| FeatureKind::OneOf(texts.iter().map(|text| (*text).to_owned()).collect());
    assert_eq!(*kinds[3], texts(&["east, far", "north", "south", "west"]));
    assert_eq!(*kinds[5], texts(&["10", "25", "300"]));
    assert_eq!(*kinds[6], texts(&["false", "true"]));
    assert!(!read("regression-4.7.0.txt").is_probability());
}

/// A truncated file is rejected, unless it ends within its final parameter list, where the model is still
/// complete.
#[test]
fn truncated_files_are_rejected_with_location() {
    let original = std::fs::read_to_string(crate_dir("tests/models").join("named-4.7.0.txt")).unwrap();
    let end = original.find("pandas_categorical").unwrap();
    let lines: Vec<usize> = original.match_indices('\n').map(|(position, _)| position).collect();
    for cut in lines.into_iter().chain((0..end).step_by(97)).chain([end + 25, original.len() - 3]) {
        let Some(truncated) = original.get(..cut) else { continue };
        match Model::read(truncated.as_bytes()) {
            Err(error) => assert!(!error.message.is_empty()),
            // A model that was not saved from Python lacks this last line.
            Ok(_) => assert!(
                truncated.trim_end().ends_with("end of parameters") || truncated.ends_with("]]"),
                "{cut}"
            ),
        }
    }
    let cut = original.find("Tree=5").unwrap();
    let error = Model::read(&original.as_bytes()[..cut]).unwrap_err();
    let expected_message =
        "tree_sizes: the file is truncated or modified: it declares 12 trees but contains 5";
    assert_eq!(error.to_string(), expected_message);
}

#[test]
fn unsupported_models_are_rejected_by_field() {
    let original = std::fs::read_to_string(crate_dir("tests/models").join("plain-4.7.0.txt")).unwrap();
    let first = |name: &str| original.lines().find(|line| line.starts_with(name)).unwrap().to_owned();
    for (from, to, field) in [
        ("version=v4".to_owned(), "version=v9", "version"),
        ("num_class=1".to_owned(), "num_class=3", "num_class"),
        ("objective=binary sigmoid:1".to_owned(), "objective=poisson", "objective"),
        ("objective=binary sigmoid:1".to_owned(), "objective=binary sigmoid:-1", "objective"),
        ("is_linear=0".to_owned(), "is_linear=1", "is_linear"),
        ("feature_names=income months_employed".to_owned(), "feature_names=income income", "feature_names"),
        ("max_feature_idx=4".to_owned(), "max_feature_idx=2400", "feature_names"),
        (first("left_child="), "left_child=0 0 0 0 0 0 0", "left_child"),
        (first("left_child="), "left_child=1 2 3 4 5 6 70", "left_child"),
        (first("leaf_value="), "leaf_value=nan 0 0 0 0 0 0 0", "leaf_value"),
        (first("leaf_value="), "leaf_value=0 0", "leaf_value"),
        (first("threshold="), "threshold=x 0 0 0 0 0 0", "threshold"),
        (first("split_feature="), "split_feature=9 9 9 9 9 9 9", "split_feature"),
        (first("decision_type="), "decision_type=12 12 12 12 12 12 12", "decision_type"),
    ] {
        assert!(original.contains(&from), "{from}");
        let error = Model::read(original.replacen(&from, to, 1).as_bytes()).unwrap_err();
        assert_eq!(error.field, field, "{error}");
    }
    for (bytes, expected_message) in [
        (&b""[..], "the file is empty"),
        (
            b"{\"name\": \"tree\"}",
            "this file is JSON; expected a LightGBM model saved as text by save_model, or a scorecard in TOML",
        ),
        (b"\x80\x04\x95", "line 1: this is not UTF-8 text; a pickled model must be saved with save_model"),
    ] {
        assert_eq!(Model::read(bytes).unwrap_err().to_string(), expected_message);
    }
    // A Windows editor changes line endings and adds a byte order mark, which must not change the model.
    let windows = format!("\u{feff}{}", original.replace('\n', "\r\n"));
    let table = std::fs::read_to_string(crate_dir("tests/models").join("plain-4.7.0.csv")).unwrap();
    let model = Model::read(windows.as_bytes()).unwrap();
    assert_eq!(score_rows(&model, &table), score_rows(&Model::read(original.as_bytes()).unwrap(), &table));
    assert_eq!(cells("a,\"b, \"\"c\"\"\",").len(), 3);
}

/// Changing any character yields either a usable model or an error, never a panic.
#[test]
fn corrupted_files_never_panic() {
    let original = std::fs::read(crate_dir("tests/models").join("named-4.7.0.txt")).unwrap();
    let table = std::fs::read_to_string(crate_dir("tests/models").join("named-4.7.0.csv")).unwrap();
    let sample_rows = table.lines().take(3).collect::<Vec<_>>().join("\n");
    let trees = original.windows(13).position(|text| text == b"end of trees\n").unwrap();
    for (step, position) in (0..trees).step_by(41).enumerate() {
        let mut changed = original.clone();
        changed[position] = b"0 9-.=\n1e"[step % 9];
        if let Ok(model) = Model::read(&changed)
            && model.features().iter().map(|feature| &feature.name).eq(common::NAMED_CATEGORY_FEATURES.iter())
        {
            score_rows(&model, &sample_rows);
        }
    }
}
