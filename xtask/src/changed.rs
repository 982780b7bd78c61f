//! Which packages a change touches: those whose files differ from a base, and all that are built from them.
//!
//! Dependencies are read from the lines `fen-...` of each `Cargo.toml`. What stands in no package (`docs`, the README, examples) is read
//! by the tests of `fen`; the tests of `fen-kept` read all sources.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// With a change of these, everything is built anew.
const OF_ALL: &[&str] =
    &["Cargo.toml", "Cargo.lock", "rust-toolchain.toml", "clippy.toml", ".cargo/config.toml"];

/// A package of the workspace.
#[derive(Default)]
struct Package {
    /// From the workspace.
    folder: PathBuf,
    name: String,
    /// What it is built from.
    needs: BTreeSet<String>,
    /// What its tests use besides.
    tests_need: BTreeSet<String>,
}

impl Package {
    /// From its `Cargo.toml`; none, where that describes a workspace alone.
    fn read(folder: &Path, text: &str) -> Option<Self> {
        let mut package = Self { folder: folder.to_owned(), ..Self::default() };
        let mut section = "";
        for line in text.lines() {
            if line.starts_with('[') {
                section = line;
            }
            let key = line.split([' ', '.', '=']).next().unwrap_or_default();
            match section {
                "[package]" if key == "name" => line.split('"').nth(1)?.clone_into(&mut package.name),
                "[dev-dependencies]" if key.starts_with("fen-") => {
                    package.tests_need.insert(key.to_owned());
                }
                _ if section.ends_with("dependencies]") && key.starts_with("fen-") => {
                    package.needs.insert(key.to_owned());
                }
                _ => {}
            }
        }
        (!package.name.is_empty()).then_some(package)
    }
}

/// The folders of the packages to test after these files have changed.
fn touched<'a>(packages: &'a [Package], files: &[&str]) -> BTreeSet<&'a Path> {
    if files.iter().any(|file| OF_ALL.contains(file)) {
        return packages.iter().map(|package| &*package.folder).collect();
    }
    let owner = |file: &&str| {
        let owners = packages.iter().filter(|package| Path::new(file).starts_with(&package.folder));
        let nearest = owners.max_by_key(|package| package.folder.components().count());
        nearest.map_or("fen", |package| &package.name)
    };
    let mut built: BTreeSet<&str> = files.iter().map(owner).collect();
    // Books of released versions are opened by the program's tests.
    if files.iter().any(|file| file.starts_with("compat/")) {
        built.insert("fen");
    }
    let uses =
        |needs: &BTreeSet<String>, built: &BTreeSet<&str>| needs.iter().any(|name| built.contains(&**name));
    loop {
        let more: Vec<&str> = packages
            .iter()
            .filter(|package| !built.contains(&*package.name) && uses(&package.needs, &built))
            .map(|package| &*package.name)
            .collect();
        if more.is_empty() {
            break;
        }
        built.extend(more);
    }
    let is_touched = |package: &&Package| {
        let reads_sources = package.name == "fen-kept" && !files.is_empty();
        reads_sources || built.contains(&*package.name) || uses(&package.tests_need, &built)
    };
    packages.iter().filter(is_touched).map(|package| &*package.folder).collect()
}

/// What git prints.
fn git(arguments: &[&str]) -> Result<String, ExitCode> {
    let output = crate::command("git").args(arguments).output();
    match output {
        Ok(output) if output.status.success() => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        Ok(output) => {
            eprintln!("git {}: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr).trim());
            Err(ExitCode::from(3))
        }
        Err(error) => {
            eprintln!("git cannot be started: {error}");
            Err(ExitCode::from(3))
        }
    }
}

/// The folders of the packages to test: what differs from `base`, or from where this branch left `origin/main`.
pub(crate) fn packages(base: Option<&str>) -> Result<BTreeSet<PathBuf>, ExitCode> {
    let base = match base {
        Some(base) => base.to_owned(),
        None => git(&["merge-base", "HEAD", "origin/main"])?.trim().to_owned(),
    };
    let files =
        git(&["diff", "--name-only", &base])? + &git(&["ls-files", "--others", "--exclude-standard"])?;
    let files: Vec<&str> = files.lines().collect();
    let manifests = git(&["ls-files", "*Cargo.toml"])?;
    let read = |manifest: &str| {
        let text = std::fs::read_to_string(manifest).ok()?;
        Package::read(Path::new(manifest).parent()?, &text)
    };
    let packages: Vec<Package> = manifests.lines().filter_map(read).collect();
    let touched = touched(&packages, &files);
    let names: Vec<&str> = packages
        .iter()
        .filter(|package| touched.contains(&*package.folder))
        .map(|package| &*package.name)
        .collect();
    eprintln!("{} files differ from {base}; tested are: {}", files.len(), names.join(" "));
    Ok(touched.into_iter().map(Path::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(files: &[&str]) -> Vec<String> {
        let package = |folder: &str, name: &str, rest: &str| {
            Package::read(Path::new(folder), &format!("[package]\nname = \"{name}\"\n{rest}"))
        };
        let packages: Vec<Package> = [
            package("ledger/core/terms", "fen-terms", "[dev-dependencies]\nfen-kept.workspace = true\n"),
            package("ledger/core/book", "fen-book", "[dependencies]\nfen-terms = { workspace = true }\n"),
            package("ledger", "fen-ledger", "[dependencies]\nfen-book.workspace = true\n"),
            package("ledger/storage/proof", "fen-proof", "[dependencies]\nring = \"1\"\n"),
            package("ops/fen", "fen", "[dependencies]\nfen-ledger.workspace = true\n"),
            package("compat", "fen-kept", ""),
        ]
        .into_iter()
        .flatten()
        .collect();
        touched(&packages, files).iter().map(|folder| folder.display().to_string()).collect()
    }

    #[test]
    fn tested_is_what_changed_and_what_is_built_from_it() {
        assert_eq!(
            after(&["ledger/core/book/src/lib.rs"]),
            ["compat", "ledger", "ledger/core/book", "ops/fen"]
        );
        assert_eq!(after(&["ledger/storage/proof/src/lib.rs"]), ["compat", "ledger/storage/proof"]);
        assert_eq!(after(&[]), Vec::<String>::new());
    }

    #[test]
    fn pages_and_kept_books_are_read_by_the_tests_of_the_program() {
        assert_eq!(after(&["docs/loans.md"]), ["compat", "ops/fen"]);
        assert_eq!(after(&["compat/0.2.0/ledger.txt"]), ["compat", "ledger/core/terms", "ops/fen"]);
    }

    #[test]
    fn a_change_of_what_all_are_built_with_touches_all() {
        assert_eq!(after(&["Cargo.lock"]).len(), 6);
    }
}
