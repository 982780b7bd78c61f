//! Checks the layering of a node, and that no crate has an import cycle, direct or indirect, between its
//! top-level modules.
//!
//! Imports are found by a text search for `crate::` paths, including names that the crate root re-exports.
//! Test code is exempt.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The layers of a node (`cluster/src`), from top to bottom. No layer may import one above it. Shared types
/// are below all of them.
const LAYERS: [&str; 5] = ["server", "gateway", "node", "directory", "shard"];

/// For each top-level module of a crate, the modules that it imports and one file that contains each import.
type Imports = BTreeMap<String, BTreeMap<String, PathBuf>>;

/// Collects all crates under a directory, as paths relative to the workspace.
fn crates(workspace: &Path, directory: &Path, found: &mut Vec<String>) -> io::Result<()> {
    if directory != workspace && directory.join("Cargo.toml").is_file() && directory.join("src").is_dir() {
        found.push(directory.strip_prefix(workspace).unwrap().display().to_string());
    }
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if path.is_dir() && !name.starts_with('.') && !["src", "target", "tests"].contains(&&*name) {
            crates(workspace, &path, found)?;
        }
    }
    Ok(())
}

/// Collects all Rust files under a directory, except test files.
fn files(directory: &Path, found: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.file_stem().is_some_and(|name| name == "tests" || name == "testing") {
            continue;
        }
        if path.is_dir() {
            files(&path, found)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
    Ok(())
}

/// Returns a file's source without comments and without its trailing test module.
fn strip_comments_and_tests(text: &str) -> String {
    let text = text.split("\n#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    text.lines().map(|line| line.split("//").next().unwrap_or_default()).collect::<Vec<_>>().join("\n")
}

/// Returns the identifier at the start of the text.
fn leading_identifier(text: &str) -> &str {
    let end = text.find(|character: char| !character.is_alphanumeric() && character != '_');
    &text[..end.unwrap_or(text.len())]
}

/// Splits a brace group into its comma-separated items. The text starts just after the opening brace.
fn parts(text: &str) -> Vec<&str> {
    let (mut depth, mut start, mut parts) = (0_u32, 0, Vec::new());
    for (index, character) in text.char_indices() {
        match character {
            '{' => depth += 1,
            '}' if depth == 0 => {
                parts.push(text[start..index].trim());
                return parts;
            }
            '}' => depth -= 1,
            ',' if depth == 0 => {
                parts.push(text[start..index].trim());
                start = index + 1;
            }
            _ => {}
        }
    }
    parts
}

/// Returns the first path segments that follow each `crate::`.
fn imported_names(source: &str) -> Vec<&str> {
    let suffixes = source.split("crate::").skip(1);
    suffixes
        .flat_map(|rest| match rest.strip_prefix('{') {
            Some(group) => parts(group).into_iter().map(leading_identifier).collect(),
            None => vec![leading_identifier(rest)],
        })
        .collect()
}

/// Maps each name that a crate root imports to the module that it comes from.
fn reexported(root: &str) -> BTreeMap<&str, &str> {
    let statements = root.split("use ").skip(1).filter_map(|rest| rest.split(';').next());
    statements
        .flat_map(|statement| {
            let leaves = statement.split(['{', '}', ',']).map(str::trim);
            let leaves =
                leaves.filter_map(|leaf| leaf.rsplit([':', ' ']).next().filter(|leaf| !leaf.is_empty()));
            leaves.map(move |leaf| (leaf, leading_identifier(statement)))
        })
        .collect()
}

/// Returns the imports between the top-level modules of a crate.
fn imports(source: &Path) -> io::Result<Imports> {
    let mut found = Vec::new();
    files(source, &mut found)?;
    let root = ["lib.rs", "main.rs"].map(|name| source.join(name)).into_iter().find(|root| root.is_file());
    let root = root.map_or_else(|| Ok(String::new()), fs::read_to_string)?;
    let root = strip_comments_and_tests(&root);
    let reexported = reexported(&root);
    let module = |file: &Path| {
        let first = file.strip_prefix(source).ok()?.iter().next()?.to_str()?;
        Some(first.strip_suffix(".rs").unwrap_or(first).to_owned())
    };
    let modules: BTreeSet<String> = found.iter().filter_map(|file| module(file)).collect();
    let mut imports = Imports::new();
    for file in &found {
        let Some(importer) =
            module(file).filter(|importer| importer != "lib" && importer != "main" && importer != "bin")
        else {
            continue;
        };
        for name in imported_names(&strip_comments_and_tests(&fs::read_to_string(file)?)) {
            let name =
                if modules.contains(name) { name } else { reexported.get(name).copied().unwrap_or(name) };
            // `released` and `deprecated` contain only aliases, which stay at their original paths.
            if name != importer && !matches!(name, "released" | "deprecated") && modules.contains(name) {
                imports
                    .entry(importer.clone())
                    .or_default()
                    .entry(name.to_owned())
                    .or_insert_with(|| file.clone());
            }
        }
    }
    Ok(imports)
}

/// Returns the shortest import path from one module to another, or back to itself.
fn path(imports: &Imports, from: &str, to: &str) -> Option<Vec<String>> {
    let mut paths = VecDeque::from([vec![from.to_owned()]]);
    let mut seen = BTreeSet::new();
    while let Some(path) = paths.pop_front() {
        for next in path.last().and_then(|last| imports.get(last)).into_iter().flat_map(BTreeMap::keys) {
            let longer: Vec<String> = path.iter().chain([next]).cloned().collect();
            if next == to {
                return Some(longer);
            }
            if seen.insert(next) {
                paths.push_back(longer);
            }
        }
    }
    None
}

/// Describes an import cycle in a crate, if there is one.
fn cycle(source: &str, imports: &Imports) -> Option<String> {
    let cycle = imports.keys().find_map(|module| path(imports, module, module))?;
    let files = cycle.windows(2).map(|pair| imports[&pair[0]][&pair[1]].display().to_string());
    let files = files.collect::<Vec<_>>().join(", ");
    Some(format!("{source}: import cycle {}: {files}", cycle.join(" -> ")))
}

/// Describes every import of a higher layer by a lower one.
fn layer_violations(imports: &Imports) -> Vec<String> {
    let mut violations = Vec::new();
    for (index, layer) in LAYERS.iter().enumerate() {
        for (above, file) in imports.get(*layer).into_iter().flatten() {
            if LAYERS[..index].contains(&above.as_str()) {
                violations
                    .push(format!("{}: {layer} lies below {above} and must not import it", file.display()));
            }
        }
    }
    violations
}

#[test]
fn imports_are_acyclic_and_layered() {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let (mut names, mut violations) = (Vec::new(), Vec::new());
    crates(workspace, workspace, &mut names).unwrap();
    for name in &names {
        let imports = imports(&workspace.join(name).join("src")).unwrap();
        violations.extend(cycle(name, &imports));
        if name == "cluster" {
            assert!(imports.contains_key("gateway"), "the layer modules were not found");
            violations.extend(layer_violations(&imports));
        }
    }
    assert!(names.len() > 30, "{names:?}");
    assert!(violations.is_empty(), "{}", violations.join("\n"));
}

#[test]
fn all_import_syntaxes_are_detected() {
    let text = "use crate::a::B;\nuse crate::{c::{D, e}, F};\n// crate::g\nfn h() { crate::i::j() }\n\n#[cfg(test)]\nmod tests {\n use crate::k; }";
    assert_eq!(imported_names(&strip_comments_and_tests(text)), ["a", "c", "F", "i"]);
    let root = "pub use a::{B, c::D as E};\nuse f::G;";
    assert_eq!(reexported(root), [("B", "a"), ("E", "a"), ("G", "f")].into());
    let file = PathBuf::from("a.rs");
    let edge = |from: &str, to: &str| (from.to_owned(), BTreeMap::from([(to.to_owned(), file.clone())]));
    let imports = Imports::from([edge("a", "b"), edge("b", "c"), edge("c", "b"), edge("gateway", "server")]);
    assert_eq!(path(&imports, "a", "a"), None);
    assert_eq!(path(&imports, "b", "b"), Some(vec!["b".to_owned(), "c".to_owned(), "b".to_owned()]));
    assert!(cycle("x", &imports).unwrap().contains("b -> c -> b"));
    assert_eq!(layer_violations(&imports), ["a.rs: gateway lies below server and must not import it"]);
}
