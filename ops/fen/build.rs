//! Tells `fen` which commit it is built from, and by which profile, for `fen --version` and the reports of `fen bench`.
//!
//! A release build follows every commit. A build for work does not, as each commit would then build the program and its
//! tests again: it names the commit of the first build in its folder, and a plus says "or later".

use std::path::Path;
use std::process::Command;

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    (output.status.success() && !text.trim().is_empty()).then(|| text.trim().to_owned())
}

/// The profile by its name, which is that of the folder in which cargo builds: `PROFILE` has only `release` or `debug`.
fn profile() -> String {
    let out = std::env::var("OUT_DIR").unwrap_or_default();
    let dir = Path::new(&out).ancestors().skip_while(|dir| !dir.ends_with("build")).nth(1);
    let name = dir.and_then(Path::file_name).and_then(|name| name.to_str());
    name.map(str::to_owned).or_else(|| std::env::var("PROFILE").ok()).unwrap_or_default()
}

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    println!("cargo:rerun-if-env-changed=FEN_COMMIT");
    // A package that is built from an archive of the sources can state it.
    let commit_override = std::env::var("FEN_COMMIT").ok().filter(|commit| !commit.is_empty());
    let is_release = std::env::var("PROFILE").is_ok_and(|profile| profile == "release");
    // A crate that was unpacked inside of somebody else's repository is not of that repository.
    let is_tracked = git(&["ls-files", "build.rs"]).is_some();
    let head = is_tracked.then(|| git(&["rev-parse", "--short=12", "HEAD"])).flatten();
    println!("cargo:rustc-env=FEN_PROFILE={}", profile());
    let suffix = if is_release { "" } else { "+" };
    let commit = commit_override.or_else(|| head.map(|commit| commit + suffix)).unwrap_or_else(|| "unknown".to_owned());
    println!("cargo:rustc-env=FEN_COMMIT={commit}");
    if is_release && is_tracked {
        // Every commit and checkout writes a line there.
        let log = git(&["rev-parse", "--path-format=absolute", "--git-path", "logs/HEAD"]);
        if let Some(path) = log.filter(|path| Path::new(path).exists()) {
            println!("cargo:rerun-if-changed={path}");
        }
    }
}
