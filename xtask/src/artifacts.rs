//! What cargo tells of the programs of the workspace, read from its messages as far as tests need it: this package has no dependencies.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// A program that cargo has built.
pub(crate) struct Artifact {
    /// The folder of its package.
    pub(crate) directory: PathBuf,
    pub(crate) name: String,
    /// Whether it is a program of tests, and no one that tests start.
    pub(crate) is_test: bool,
    pub(crate) program: PathBuf,
}

/// The text behind a key, the first one of that name.
fn value<'a>(message: &'a str, key: &str) -> Option<&'a str> {
    let (_, rest) = message.split_once(&format!("\"{key}\":\""))?;
    rest.split('"').next()
}

fn package_directory(manifest: &str) -> Option<PathBuf> {
    Path::new(manifest).parent().map(Path::to_owned)
}

impl Artifact {
    /// From a line that cargo prints with `--message-format=json`; none, where that tells of no program.
    pub(crate) fn parse(message: &str) -> Option<Self> {
        let program = PathBuf::from(value(message, "executable")?);
        // Both a target and its profile have a field `test`: whether it has tests, and whether these were built.
        let (_, target) = message.split_once("\"target\":")?;
        let (_, profile) = message.split_once("\"profile\":")?;
        let (profile, _) = profile.split_once('}')?;
        Some(Self {
            directory: package_directory(value(message, "manifest_path")?)?,
            name: value(target, "name")?.to_owned(),
            is_test: profile.contains("\"test\":true"),
            program,
        })
    }
}

/// The programs and examples of each package, by its folder, from what `cargo metadata` prints.
pub(crate) fn programs(metadata: &str) -> BTreeSet<(PathBuf, String)> {
    let mut programs = BTreeSet::new();
    for package in metadata.split("{\"name\":").filter(|package| package.contains("\"targets\":[")) {
        let Some(directory) = value(package, "manifest_path").and_then(package_directory) else { continue };
        for target in package.split("{\"kind\":[\"").skip(1) {
            if target.starts_with("bin\"") || target.starts_with("example\"") {
                programs.extend(value(target, "name").map(|name| (directory.clone(), name.to_owned())));
            }
        }
    }
    programs
}
