//! Parses the parts of cargo's JSON messages that the test runner needs. The parsing is hand-written because
//! this package has no dependencies.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// An executable that cargo has built.
pub(crate) struct BuiltExecutable {
    /// The directory of its package.
    pub(crate) package_dir: PathBuf,
    pub(crate) name: String,
    /// Whether it is a test binary, as opposed to a program that tests start.
    pub(crate) is_test: bool,
    pub(crate) path: PathBuf,
}

/// Returns the string value of the first occurrence of a key.
fn json_string_value<'a>(message: &'a str, key: &str) -> Option<&'a str> {
    let (_, rest) = message.split_once(&format!("\"{key}\":\""))?;
    rest.split('"').next()
}

fn package_directory(manifest: &str) -> Option<PathBuf> {
    Path::new(manifest).parent().map(Path::to_owned)
}

impl BuiltExecutable {
    /// Parses a line of cargo's `--message-format=json` output. Returns `None` if it describes no executable.
    pub(crate) fn parse(message: &str) -> Option<Self> {
        let path = PathBuf::from(json_string_value(message, "executable")?);
        // Both the target and its profile have a `test` field: whether the target has tests, and whether this
        // build is of those tests.
        let (_, target) = message.split_once("\"target\":")?;
        let (_, profile) = message.split_once("\"profile\":")?;
        let (profile, _) = profile.split_once('}')?;
        Some(Self {
            package_dir: package_directory(json_string_value(message, "manifest_path")?)?,
            name: json_string_value(target, "name")?.to_owned(),
            is_test: profile.contains("\"test\":true"),
            path,
        })
    }
}

/// Returns the binaries and examples of each package, by package directory, from `cargo metadata` output.
pub(crate) fn parse_binaries_and_examples(metadata: &str) -> BTreeSet<(PathBuf, String)> {
    let mut programs = BTreeSet::new();
    for package in metadata.split("{\"name\":").filter(|package| package.contains("\"targets\":[")) {
        let Some(directory) = json_string_value(package, "manifest_path").and_then(package_directory) else {
            continue;
        };
        for target in package.split("{\"kind\":[\"").skip(1) {
            if target.starts_with("bin\"") || target.starts_with("example\"") {
                programs.extend(
                    json_string_value(target, "name").map(|name| (directory.clone(), name.to_owned())),
                );
            }
        }
    }
    programs
}
