//! Finds the packages that a change affects: those whose files differ from a base commit, and all their
//! dependents.
//!
//! Dependencies are read from the `fen-...` lines of each `Cargo.toml`. Files outside any package (`docs`,
//! the README, examples) are read by the tests of `fen`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Files whose change affects every package.
const FILES_AFFECTING_ALL_PACKAGES: &[&str] =
    &["Cargo.toml", "Cargo.lock", "rust-toolchain.toml", "clippy.toml", ".cargo/config.toml"];

/// A package of the workspace.
#[derive(Default)]
struct WorkspacePackage {
    /// The path relative to the workspace.
    directory: PathBuf,
    name: String,
    /// The workspace packages that it depends on.
    dependencies: BTreeSet<String>,
    /// The additional workspace packages that its tests depend on.
    dev_dependencies: BTreeSet<String>,
}

impl WorkspacePackage {
    /// Parses a `Cargo.toml`. Returns `None` if it describes only a workspace.
    fn parse(directory: &Path, text: &str) -> Option<Self> {
        let mut package = Self { directory: directory.to_owned(), ..Self::default() };
        let mut section = "";
        for line in text.lines() {
            if line.starts_with('[') {
                section = line;
            }
            let key = line.split([' ', '.', '=']).next().unwrap_or_default();
            match section {
                "[package]" if key == "name" => line.split('"').nth(1)?.clone_into(&mut package.name),
                "[dev-dependencies]" if key.starts_with("fen-") => {
                    package.dev_dependencies.insert(key.to_owned());
                }
                _ if section.ends_with("dependencies]") && key.starts_with("fen-") => {
                    package.dependencies.insert(key.to_owned());
                }
                _ => {}
            }
        }
        (!package.name.is_empty()).then_some(package)
    }
}

/// Returns the directories of the packages to test when these files have changed.
fn affected_packages<'a>(packages: &'a [WorkspacePackage], files: &[&str]) -> BTreeSet<&'a Path> {
    if files.iter().any(|file| FILES_AFFECTING_ALL_PACKAGES.contains(file)) {
        return packages.iter().map(|package| &*package.directory).collect();
    }
    let owner = |file: &&str| {
        let owners = packages.iter().filter(|package| Path::new(file).starts_with(&package.directory));
        let nearest = owners.max_by_key(|package| package.directory.components().count());
        nearest.map_or("fen", |package| &package.name)
    };
    let mut rebuilt: BTreeSet<&str> = files.iter().map(owner).collect();
    // The tests of `fen` open the ledgers of released versions.
    if files.iter().any(|file| file.starts_with("compat/")) {
        rebuilt.insert("fen");
    }
    let uses = |dependencies: &BTreeSet<String>, rebuilt: &BTreeSet<&str>| {
        dependencies.iter().any(|name| rebuilt.contains(&**name))
    };
    loop {
        let dependents: Vec<&str> = packages
            .iter()
            .filter(|package| !rebuilt.contains(&*package.name) && uses(&package.dependencies, &rebuilt))
            .map(|package| &*package.name)
            .collect();
        if dependents.is_empty() {
            break;
        }
        rebuilt.extend(dependents);
    }
    let is_affected = |package: &&WorkspacePackage| {
        rebuilt.contains(&*package.name) || uses(&package.dev_dependencies, &rebuilt)
    };
    packages.iter().filter(is_affected).map(|package| &*package.directory).collect()
}

/// Runs git and returns its output.
fn run_git(arguments: &[&str]) -> Result<String, ExitCode> {
    let output = crate::command_without_package_env("git").args(arguments).output();
    match output {
        Ok(output) if output.status.success() => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        Ok(output) => {
            eprintln!("git {}: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr).trim());
            Err(ExitCode::from(3))
        }
        Err(error) => {
            eprintln!("cannot start git: {error}");
            Err(ExitCode::from(3))
        }
    }
}

/// Returns the directories of the packages to test, based on the changes since `base` or since the merge base
/// with `origin/main`.
pub(crate) fn packages_to_test(base: Option<&str>) -> Result<BTreeSet<PathBuf>, ExitCode> {
    let base = match base {
        Some(base) => base.to_owned(),
        None => run_git(&["merge-base", "HEAD", "origin/main"])?.trim().to_owned(),
    };
    let files = run_git(&["diff", "--name-only", &base])?
        + &run_git(&["ls-files", "--others", "--exclude-standard"])?;
    let files: Vec<&str> = files.lines().collect();
    let manifests = run_git(&["ls-files", "*Cargo.toml"])?;
    let read = |manifest: &str| {
        let text = std::fs::read_to_string(manifest).ok()?;
        WorkspacePackage::parse(Path::new(manifest).parent()?, &text)
    };
    let packages: Vec<WorkspacePackage> = manifests.lines().filter_map(read).collect();
    let affected = affected_packages(&packages, &files);
    let names: Vec<&str> = packages
        .iter()
        .filter(|package| affected.contains(&*package.directory))
        .map(|package| &*package.name)
        .collect();
    eprintln!("{} files differ from {base}; testing: {}", files.len(), names.join(" "));
    Ok(affected.into_iter().map(Path::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_packages_affected_by(files: &[&str]) -> Vec<String> {
        let package = |directory: &str, name: &str, rest: &str| {
            WorkspacePackage::parse(Path::new(directory), &format!("[package]\nname = \"{name}\"\n{rest}"))
        };
        let packages: Vec<WorkspacePackage> = [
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
        affected_packages(&packages, files).iter().map(|directory| directory.display().to_string()).collect()
    }

    #[test]
    fn changed_packages_and_dependents_are_tested() {
        assert_eq!(
            sample_packages_affected_by(&["ledger/core/book/src/lib.rs"]),
            ["ledger", "ledger/core/book", "ops/fen"]
        );
        assert_eq!(
            sample_packages_affected_by(&["ledger/storage/proof/src/lib.rs"]),
            ["ledger/storage/proof"]
        );
        assert_eq!(sample_packages_affected_by(&[]), Vec::<String>::new());
    }

    #[test]
    fn docs_and_compat_data_affect_the_cli_tests() {
        assert_eq!(sample_packages_affected_by(&["docs/loans.md"]), ["ops/fen"]);
        assert_eq!(
            sample_packages_affected_by(&["compat/0.2.0/ledger.txt"]),
            ["compat", "ledger/core/terms", "ops/fen"]
        );
    }

    #[test]
    fn global_file_change_affects_all_packages() {
        assert_eq!(sample_packages_affected_by(&["Cargo.lock"]).len(), 6);
    }
}
