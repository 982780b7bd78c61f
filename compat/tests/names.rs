//! Checks that type names are descriptive: no name is declared in more than two crates, and none is a known
//! vague word.
//!
//! Scans the sources of all crates, except tests, benchmarks, examples, generated code and deprecated
//! aliases.

use fen_kept::workspace;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// A third crate must choose a more specific name.
const CRATES_PER_TYPE_NAME_MAX: usize = 2;

/// Names that could mean anything. Good examples are `StatementRow`, `SearchRequest`, `LogPosition`,
/// `ShardReader` and `ExecuteError`.
const VAGUE_TYPE_NAMES: &[&str] = &[
    "Acquaintances",
    "Aside",
    "Asked",
    "Born",
    "Deeds",
    "Desk",
    "Errand",
    "Found",
    "Kept",
    "LetGo",
    "Near",
    "Office",
    "Place",
    "Porter",
    "Settled",
    "Shelf",
    "Speech",
    "Told",
    "Trouble",
    "Vault",
];

/// Directories that contain no production code.
const EXCLUDED_DIRECTORIES: &[&str] = &["benches", "examples", "generate", "target", "tests"];

/// Collects all Rust files under a directory, each with the directory of its crate.
fn sources(directory: &Path, package: &Path, found: &mut Vec<(PathBuf, PathBuf)>) {
    let package = if directory.join("Cargo.toml").is_file() { directory } else { package };
    for entry in std::fs::read_dir(directory).expect("the workspace directory is readable") {
        let path = entry.expect("the directory entry is readable").path();
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        if path.is_dir() {
            // Under `src`, `testing` holds a crate's test helpers. Elsewhere it groups whole crates.
            let is_test_helpers = name == "testing" && path.starts_with(package.join("src"));
            // The load generator's tests create and remove such directories while this runs.
            let is_temporary = name.starts_with('.') || name.starts_with("fen-bench-");
            if !is_temporary && !EXCLUDED_DIRECTORIES.contains(&name) && !is_test_helpers {
                sources(&path, package, found);
            }
        } else if path.extension().is_some_and(|extension| extension == "rs")
            && !name.contains(".generated.")
            && !["tests.rs", "released.rs", "deprecated.rs"].contains(&name)
        {
            found.push((path, package.to_owned()));
        }
    }
}

/// Returns the type that a line declares. An indented `type` is an associated type and is ignored.
fn declared_type(line: &str) -> Option<&str> {
    let declaration = line.trim_start();
    let declaration = match declaration.strip_prefix("pub") {
        Some(rest) if rest.starts_with('(') => rest.split_once(") ")?.1,
        Some(rest) => rest.strip_prefix(' ')?,
        None => declaration,
    };
    let (kind, rest) = declaration.split_once(' ')?;
    let is_type =
        matches!(kind, "struct" | "enum" | "trait" | "union") || kind == "type" && !line.starts_with(' ');
    let end =
        rest.find(|character: char| !character.is_alphanumeric() && character != '_').unwrap_or(rest.len());
    (is_type && rest.starts_with(|first: char| first.is_ascii_uppercase())).then(|| &rest[..end])
}

/// Maps each type name to the crates that declare it.
fn crates_by_type_name() -> BTreeMap<String, BTreeSet<PathBuf>> {
    let workspace = workspace();
    let (mut files, mut types) = (Vec::new(), BTreeMap::<String, BTreeSet<PathBuf>>::new());
    for directory in ["ledger", "cluster", "loadgen", "ops", "xtask"] {
        sources(&workspace.join(directory), &workspace, &mut files);
    }
    for (file, package) in files {
        let text = std::fs::read_to_string(&file).expect("the source file is readable");
        let code = text.split("\n#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        for name in code.lines().filter_map(declared_type) {
            types.entry(name.to_owned()).or_default().insert(package.clone());
        }
    }
    types
}

#[test]
fn no_type_name_is_declared_in_more_than_two_crates() {
    let types = crates_by_type_name();
    assert!(types.len() > 1_000, "too few types found: check the source paths");
    let overused: Vec<_> =
        types.iter().filter(|(_, packages)| packages.len() > CRATES_PER_TYPE_NAME_MAX).collect();
    assert!(overused.is_empty(), "give these types more specific names: {overused:#?}");
}

#[test]
fn no_type_has_a_vague_name() {
    let types = crates_by_type_name();
    let vague: Vec<_> = VAGUE_TYPE_NAMES.iter().filter_map(|name| types.get_key_value(*name)).collect();
    assert!(vague.is_empty(), "give these types descriptive names: {vague:#?}");
}
