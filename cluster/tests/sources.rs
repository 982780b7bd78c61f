//! Reads the workspace's Rust sources as tokens, for the tests of its structure.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use std::path::{Path, PathBuf};
use std::{fs, io};

/// Collects all crates under a directory, as paths relative to the workspace.
pub(crate) fn collect_crates(workspace: &Path, directory: &Path, found: &mut Vec<String>) -> io::Result<()> {
    if directory != workspace && directory.join("Cargo.toml").is_file() && directory.join("src").is_dir() {
        found.push(directory.strip_prefix(workspace).unwrap().display().to_string());
    }
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if path.is_dir() && !name.starts_with('.') && !["src", "target", "tests"].contains(&&*name) {
            collect_crates(workspace, &path, found)?;
        }
    }
    Ok(())
}

/// Collects all Rust files under a directory, except tests.
fn collect_rust_files(directory: &Path, found: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.file_stem().is_some_and(|name| ["tests", "testing"].iter().any(|skipped| name == *skipped)) {
            continue;
        }
        if path.is_dir() {
            collect_rust_files(&path, found)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
    Ok(())
}

/// Reads the sources of a crate by module path. Binaries in `src/bin` are separate crates and are skipped.
pub(crate) fn read_sources(directory: &Path) -> io::Result<Vec<(String, String)>> {
    let (mut found, mut sources) = (Vec::new(), Vec::new());
    collect_rust_files(directory, &mut found)?;
    for file in found {
        let relative = file.strip_prefix(directory).unwrap().with_extension("");
        let segments: Vec<&str> = relative.iter().filter_map(|segment| segment.to_str()).collect();
        let module = match segments[..] {
            ["bin", ..] => continue,
            ["main"] if directory.join("lib.rs").is_file() => continue,
            ["lib" | "main"] => "crate".to_owned(),
            _ => format!("crate::{}", segments.join("::").trim_end_matches("::mod")),
        };
        sources.push((module, fs::read_to_string(file)?));
    }
    Ok(sources)
}

pub(crate) fn is_identifier_character(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// Returns the length of the comment or literal at the start of the text, if there is one.
fn comment_or_literal_length(text: &str) -> Option<usize> {
    if text.starts_with("//") {
        return Some(text.find('\n').unwrap_or(text.len()));
    }
    if let Some(raw) = text.strip_prefix('r').or_else(|| text.strip_prefix("br")) {
        let body = raw.trim_start_matches('#');
        let end = format!("\"{}", &raw[..raw.len() - body.len()]);
        let body = body.strip_prefix('"')?;
        return Some(text.len() - body.len() + body.find(&end)? + end.len());
    }
    let quote = text.chars().next().filter(|first| ['"', '\''].contains(first))?;
    let is_lifetime = quote == '\'' && !text.starts_with("'\\") && text.chars().nth(2) != Some('\'');
    if is_lifetime {
        return None;
    }
    let mut characters = text.char_indices().skip(1);
    while let Some((index, character)) = characters.next() {
        if character == quote {
            return Some(index + 1);
        } else if character == '\\' {
            characters.next();
        }
    }
    None
}

/// Splits a source into identifiers and punctuation, without comments, literals and the trailing test module.
pub(crate) fn tokens(source: &str) -> Vec<&str> {
    let mut rest = source.split("\n#[cfg(test)]\nmod tests {").next().unwrap_or_default().trim_start();
    let mut tokens = Vec::new();
    while let Some(first) = rest.chars().next() {
        let length = comment_or_literal_length(rest).unwrap_or_else(|| {
            let length = if is_identifier_character(first) {
                rest.find(|character| !is_identifier_character(character)).unwrap_or(rest.len())
            } else if rest.starts_with("::") {
                2
            } else {
                first.len_utf8()
            };
            tokens.push(&rest[..length]);
            length
        });
        rest = rest[length..].trim_start();
    }
    tokens
}
