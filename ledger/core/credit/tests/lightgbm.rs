//! Models that `LightGBM` made, on rows that it scored: see `check/models.py`, which writes both.

#![allow(clippy::unwrap_used, reason = "a panic is a test's report")]

mod common;

use common::{cells, folder, scored};
use fen_credit::{FeatureKind, Model};

/// Every row of every file, in all formats and with all rules for missing values.
#[test]
fn scores_are_lightgbms() {
    let mut models = 0;
    for entry in std::fs::read_dir(folder("tests/models")).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_none_or(|ending| ending != "txt") {
            continue;
        }
        let model =
            Model::read(&std::fs::read(&path).unwrap()).unwrap_or_else(|fault| panic!("{path:?}: {fault}"));
        let table = std::fs::read_to_string(path.with_extension("csv")).unwrap();
        let rows = scored(&model, &table);
        assert_eq!(rows.len(), 80, "{path:?}");
        for (at, (found, wanted)) in rows.iter().enumerate() {
            assert!((found - wanted).abs() < 1e-7, "{path:?}, row {}: {found}, not {wanted}", at + 1);
        }
        models += 1;
    }
    assert_eq!(models, 12);
}

#[test]
fn a_file_says_what_it_asks_for() {
    let read = |name: &str| Model::read(&std::fs::read(folder("tests/models").join(name)).unwrap()).unwrap();
    let plain = read("plain-2.1.0.txt");
    assert_eq!((plain.form().as_str(), plain.trees(), plain.is_probability()), ("LightGBM v2", 12, true));
    let names: Vec<&str> = plain.features().iter().map(|feature| feature.name.as_str()).collect();
    assert_eq!(names, ["income", "months_employed", "debt", "region", "age"]);
    assert_eq!(plain.features()[3].kind, FeatureKind::Code);
    let (low, high) = plain.features()[4].seen.unwrap();
    assert_eq!((low.to_string(), high.to_string()), ("18".into(), "79".into()));

    let named = read("named-4.7.0.txt");
    let kinds: Vec<&FeatureKind> = named.features().iter().map(|feature| &feature.kind).collect();
    let texts = |texts: &[&str]| FeatureKind::OneOf(texts.iter().map(|text| (*text).to_owned()).collect());
    assert_eq!(*kinds[3], texts(&["east, far", "north", "south", "west"]));
    assert_eq!(*kinds[5], texts(&["10", "25", "300"]));
    assert_eq!(*kinds[6], texts(&["false", "true"]));
    assert!(!read("regression-4.7.0.txt").is_probability());
}

/// A file that was cut anywhere is refused, and one that ends within its last list of parameters still is a whole model.
#[test]
fn cut_off_files_are_refused_with_the_place() {
    let whole = std::fs::read_to_string(folder("tests/models").join("named-4.7.0.txt")).unwrap();
    let end = whole.find("pandas_categorical").unwrap();
    let lines: Vec<usize> = whole.match_indices('\n').map(|(at, _)| at).collect();
    for cut in lines.into_iter().chain((0..end).step_by(97)).chain([end + 25, whole.len() - 3]) {
        let Some(part) = whole.get(..cut) else { continue };
        match Model::read(part.as_bytes()) {
            Err(fault) => assert!(!fault.what.is_empty()),
            // Saved by another program than Python's, it has no such last line.
            Ok(_) => assert!(part.trim_end().ends_with("end of parameters") || part.ends_with("]]"), "{cut}"),
        }
    }
    let cut = whole.find("Tree=5").unwrap();
    let fault = Model::read(&whole.as_bytes()[..cut]).unwrap_err();
    let told = "tree_sizes: the file is cut off or changed: 12 trees are stated, 5 are there";
    assert_eq!(fault.to_string(), told);
}

#[test]
fn what_cannot_be_repeated_is_refused_by_name() {
    let whole = std::fs::read_to_string(folder("tests/models").join("plain-4.7.0.txt")).unwrap();
    let first = |name: &str| whole.lines().find(|line| line.starts_with(name)).unwrap().to_owned();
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
        assert!(whole.contains(&from), "{from}");
        let fault = Model::read(whole.replacen(&from, to, 1).as_bytes()).unwrap_err();
        assert_eq!(fault.field, field, "{fault}");
    }
    for (bytes, told) in [
        (&b""[..], "the file is empty"),
        (
            b"{\"name\": \"tree\"}",
            "this is JSON; a LightGBM model is saved as text by save_model, a scorecard is TOML",
        ),
        (b"\x80\x04\x95", "line 1: this is not text in UTF-8; a pickled model must be saved with save_model"),
    ] {
        assert_eq!(Model::read(bytes).unwrap_err().to_string(), told);
    }
    // An editor on Windows changes line ends and adds a mark; the model is the same.
    let windows = format!("\u{feff}{}", whole.replace('\n', "\r\n"));
    let table = std::fs::read_to_string(folder("tests/models").join("plain-4.7.0.csv")).unwrap();
    let model = Model::read(windows.as_bytes()).unwrap();
    assert_eq!(scored(&model, &table), scored(&Model::read(whole.as_bytes()).unwrap(), &table));
    assert_eq!(cells("a,\"b, \"\"c\"\"\",").len(), 3);
}

/// Any changed character gives a model or a fault, never a panic, and the model can be used.
#[test]
fn changed_files_never_panic() {
    let whole = std::fs::read(folder("tests/models").join("named-4.7.0.txt")).unwrap();
    let table = std::fs::read_to_string(folder("tests/models").join("named-4.7.0.csv")).unwrap();
    let few = table.lines().take(3).collect::<Vec<_>>().join("\n");
    let trees = whole.windows(13).position(|text| text == b"end of trees\n").unwrap();
    for (step, at) in (0..trees).step_by(41).enumerate() {
        let mut changed = whole.clone();
        changed[at] = b"0 9-.=\n1e"[step % 9];
        if let Ok(model) = Model::read(&changed)
            && model.features().iter().map(|feature| &feature.name).eq(common::NAMED.iter())
        {
            scored(&model, &few);
        }
    }
}
