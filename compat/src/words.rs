//! Extracts the names that external programs depend on: JSON commands, fields and statuses, TOML keys,
//! metrics, routes and Cargo features.
//!
//! The names come from source tokens: the contents of string literals, and the struct fields and enum
//! variants that serde reads or writes. The location of a name is ignored, so code can move.
//!
//! Limitation: a field that is removed from one response but remains in another is not detected here. The
//! responses of the recorded ledgers cover that case (`ops/fen/tests/kept.rs`).

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use std::collections::BTreeSet;
use std::path::Path;

/// Directories that contain no externally visible names.
const INTERNAL_DIRECTORIES: &[&str] =
    &["benches", "fuzz", "generate", "compat", "model", "script", "sim", "target", "tests", "xtask"];

/// Returns all externally visible names in the sources under a directory.
///
/// # Errors
/// Returns an error if a file cannot be read or is not valid Rust.
pub fn externally_visible_names(directory: &Path) -> Result<BTreeSet<String>, Box<dyn std::error::Error>> {
    let mut words = BTreeSet::new();
    let mut directories = vec![directory.to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in std::fs::read_dir(&directory)? {
            let path = entry?.path();
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            // The load generator's tests create and remove such directories while this runs.
            let is_temporary = name.starts_with('.') || name.starts_with("fen-bench-");
            if path.is_dir() && !is_temporary && !INTERNAL_DIRECTORIES.contains(&name) {
                directories.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs")
                && !name.contains(".generated.")
            {
                let text = std::fs::read_to_string(&path)?;
                let tokens: TokenStream =
                    text.parse().map_err(|error| format!("{}: {error}", path.display()))?;
                collect(tokens, false, &mut words);
            } else if name == "Cargo.toml" {
                words.extend(feature_names(&std::fs::read_to_string(&path)?).map(str::to_owned));
            }
        }
    }
    Ok(words)
}

/// Returns the keys of a manifest's `[features]` table.
fn feature_names(manifest: &str) -> impl Iterator<Item = &str> {
    let table = manifest.lines().skip_while(|line| *line != "[features]").skip(1);
    let keys = table.take_while(|line| !line.starts_with('[')).filter_map(|line| line.split_once(" = "));
    keys.map(|(key, _)| key).filter(|key| is_external_name(key))
}

fn is_external_name(text: &str) -> bool {
    let is_allowed = |character: char| {
        character.is_ascii_lowercase() || character.is_ascii_digit() || "_-./{}".contains(character)
    };
    text.len() > 1
        && text.starts_with(|first: char| first.is_ascii_lowercase() || first == '/')
        && text.ends_with(|last: char| last.is_ascii_alphanumeric() || last == '}')
        && text.chars().all(is_allowed)
}

/// Collects names from a literal, which is either a name itself or JSON text with quoted names.
fn collect_from_literal(literal: &str, words: &mut BTreeSet<String>) {
    let Some(text) =
        literal.split_once('"').and_then(|(_, text)| text.rsplit_once('"')).map(|(text, _)| text)
    else {
        return;
    };
    let text = text.replace("\\\"", "\"");
    let found = text.split('"').filter(|part| is_external_name(part));
    words.extend(found.map(str::to_owned));
}

fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for character in name.chars() {
        if character.is_ascii_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.push(character.to_ascii_lowercase());
    }
    snake
}

fn literal_to_snake_case(literal: &str) -> String {
    format!("\"{}\"", snake_case(literal.trim_matches('"')))
}

/// Collects field or variant names. Each follows any attributes and precedes `:`, `,`, `=`, a group or the
/// end.
fn collect_field_and_variant_names(body: TokenStream, words: &mut BTreeSet<String>) {
    let mut is_at_name = true;
    // Commas inside angle brackets separate type parameters, not fields.
    let mut depth = 0_i32;
    for token in body {
        match token {
            TokenTree::Ident(name) if is_at_name && name != "pub" => {
                words.insert(snake_case(name.to_string().trim_start_matches("r#")));
                is_at_name = false;
            }
            TokenTree::Punct(punct) => match punct.as_char() {
                '<' => depth += 1,
                '>' => depth -= 1,
                ',' if depth == 0 => is_at_name = true,
                _ => {}
            },
            TokenTree::Ident(_) | TokenTree::Group(_) | TokenTree::Literal(_) => {}
        }
    }
}

/// Collects names from a token stream. Every type inside `responses! { ... }` counts as a serde type.
fn collect(tokens: TokenStream, in_response_macro: bool, words: &mut BTreeSet<String>) {
    // Track whether an attribute since the last item derives serde's traits, and whether a type body follows.
    let (mut is_serde, mut is_type, mut previous_ident) = (in_response_macro, false, String::new());
    for token in tokens {
        match token {
            TokenTree::Literal(literal) => {
                let literal = literal.to_string();
                // A variant's name is collected in snake case, so the same applies to a name that replaces it.
                let literal =
                    if previous_ident == "rename" { literal_to_snake_case(&literal) } else { literal };
                collect_from_literal(&literal, words);
            }
            TokenTree::Ident(name) if name == "struct" || name == "enum" => is_type = true,
            TokenTree::Punct(punct) if punct.as_char() == ';' => {
                (is_serde, is_type) = (in_response_macro, false);
            }
            TokenTree::Group(group) => {
                let text = group.stream().to_string();
                if group.delimiter() == Delimiter::Bracket && text.starts_with("derive") {
                    is_serde |= text.contains("Serialize") || text.contains("Deserialize");
                }
                if group.delimiter() == Delimiter::Brace {
                    if is_serde && is_type {
                        collect_field_and_variant_names(group.stream(), words);
                    }
                    (is_serde, is_type) = (in_response_macro, false);
                }
                collect(group.stream(), previous_ident == "responses", words);
            }
            TokenTree::Ident(name) => previous_ident = name.to_string(),
            TokenTree::Punct(_) => {}
        }
    }
}
