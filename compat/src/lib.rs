//! What released versions of Fen promised: `compat/VERSION` has it, and tests hold the present sources to it. README.md says
//! what is kept, which test looks at it, and how a release is added.
//!
//! Here is what the tests share: the folders, the words that programs see ([`words`]), and the bytes of files ([`formats`]).

pub mod formats;
mod words;

pub use words::words;

use std::path::{Path, PathBuf};

/// The whole workspace.
pub fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// The folders of the releases that are kept.
pub fn releases() -> Vec<PathBuf> {
    let entries = std::fs::read_dir(env!("CARGO_MANIFEST_DIR")).expect("the folder that this lies in");
    let directories = entries.map(|entry| entry.expect("an entry").path());
    let mut releases: Vec<PathBuf> = directories.filter(|path| path.join("words.txt").is_file()).collect();
    releases.sort();
    releases
}

/// What was kept and is not there any more.
pub fn missing_entries<'a>(recorded: &'a str, current: &std::collections::BTreeSet<String>) -> Vec<&'a str> {
    recorded.lines().filter(|line| !line.starts_with('#') && !line.is_empty() && !current.contains(*line)).collect()
}
