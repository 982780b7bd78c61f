//! Embeds the commit and the build profile in `fen`, for `fen --version` and the reports of `fen bench`.
//!
//! A release build tracks every commit. A development build does not, since each commit would rebuild the
//! program and its tests. It reports the commit of the first build in its target directory, followed by a
//! plus that means "or later".

use std::path::Path;
use std::process::Command;

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    (output.status.success() && !text.trim().is_empty()).then(|| text.trim().to_owned())
}

/// Returns the profile name, taken from Cargo's output directory because `PROFILE` is only ever `release` or
/// `debug`.
fn profile() -> String {
    let out = std::env::var("OUT_DIR").unwrap_or_default();
    let dir = Path::new(&out).ancestors().skip_while(|dir| !dir.ends_with("build")).nth(1);
    let name = dir.and_then(Path::file_name).and_then(|name| name.to_str());
    name.map(str::to_owned).or_else(|| std::env::var("PROFILE").ok()).unwrap_or_default()
}

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    println!("cargo:rerun-if-env-changed=FEN_COMMIT");
    // A package built from a source archive can set the commit explicitly.
    let commit_override = std::env::var("FEN_COMMIT").ok().filter(|commit| !commit.is_empty());
    let is_release = std::env::var("PROFILE").is_ok_and(|profile| profile == "release");
    // A crate unpacked inside another repository must not report that repository's commit.
    let is_tracked = git(&["ls-files", "build.rs"]).is_some();
    let head = is_tracked.then(|| git(&["rev-parse", "--short=12", "HEAD"])).flatten();
    println!("cargo:rustc-env=FEN_PROFILE={}", profile());
    let suffix = if is_release { "" } else { "+" };
    let commit = commit_override
        .or_else(|| head.map(|commit| commit + suffix))
        .unwrap_or_else(|| "unknown".to_owned());
    println!("cargo:rustc-env=FEN_COMMIT={commit}");
    if is_release && is_tracked {
        // Every commit and checkout appends a line to this file.
        let log = git(&["rev-parse", "--path-format=absolute", "--git-path", "logs/HEAD"]);
        if let Some(path) = log.filter(|path| Path::new(path).exists()) {
            println!("cargo:rerun-if-changed={path}");
        }
    }
}
