//! Checks that no shipped function has a string as its error type.
//!
//! **Limits.** Only signatures that spell out `Result<_, String>` or `Result<_, &'static str>` are seen, not type aliases.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::sources::{collect_crates, read_sources, tokens};
use std::collections::BTreeSet;
use std::path::Path;

/// Returns the names of the functions whose return type contains a `Result` with a string error.
fn functions_with_string_errors(source: &str) -> BTreeSet<&str> {
    let tokens = tokens(source);
    let mut names = BTreeSet::new();
    for start in (0..tokens.len()).filter(|index| tokens[*index] == "fn") {
        let mut depth = 0;
        let is_in_signature = |token: &&&str| {
            depth += i32::from(["(", "["].contains(token)) - i32::from([")", "]"].contains(token));
            depth > 0 || !["{", ";"].contains(token)
        };
        let signature = &tokens[start..][..tokens[start..].iter().take_while(is_in_signature).count()];
        let returned =
            signature.windows(2).position(|pair| pair == ["-", ">"]).map(|arrow| &signature[arrow + 2..]);
        if returned.is_some_and(has_string_error) {
            names.insert(signature[1]);
        }
    }
    names
}

fn has_string_error(tokens: &[&str]) -> bool {
    let mut open_generics = Vec::new();
    for (index, token) in tokens.iter().enumerate() {
        let before = &tokens[..index];
        if *token == "<" {
            open_generics.extend(before.last());
        } else if *token == ">" && open_generics.pop() == Some(&"Result") {
            let before = before.strip_suffix(&[","]).unwrap_or(before);
            if before.ends_with(&[",", "String"]) || before.ends_with(&[",", "&", "'", "static", "str"]) {
                return true;
            }
        }
    }
    false
}

#[test]
fn no_function_returns_a_string_error() {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let (mut crates, mut found) = (Vec::new(), BTreeSet::new());
    collect_crates(workspace, workspace, &mut crates).unwrap();
    let is_shipped =
        |name: &&String| !["/testing/", "benches", "compat", "xtask"].iter().any(|part| name.contains(part));
    for name in crates.iter().filter(is_shipped) {
        for (module, source) in read_sources(&workspace.join(name).join("src")).unwrap() {
            let module = module.replacen("crate", name, 1);
            found.extend(
                functions_with_string_errors(&source).iter().map(|function| format!("{module}::{function}")),
            );
        }
    }
    assert!(found.is_empty(), "return an error enum: {found:#?}");
}

#[test]
fn string_errors_are_detected_in_return_types() {
    let source = "fn plain(id: [u8; 16]) -> Result<(), String> {}
        fn nested() -> io::Result<Result<Vec<u8>, &'static str>>;
        fn typed() -> Result<HashMap<u64, String>, Error> {}
        fn value() -> Result<String> { let _: Result<(), String>; }";
    assert_eq!(functions_with_string_errors(source), BTreeSet::from(["nested", "plain"]));
}
