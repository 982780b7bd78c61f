//! Runs a directory of scripts against their expected output, or blesses their current output.

use crate::run::{self, ScriptRun};
use crate::{Subject, file};
use fen_book::Timestamp;
use std::fs;
use std::path::{Path, PathBuf};

/// An error in a script, or in the ledger that it runs on.
#[derive(Debug, thiserror::Error)]
pub enum ScriptError {
    /// The file cannot be read or written.
    #[error("{path}: {source}")]
    File {
        /// The file's path.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// A line is invalid, or the ledger does not balance.
    #[error("{path}: {reason}")]
    Line {
        /// The script's path.
        path: PathBuf,
        /// The line and the reason.
        reason: String,
    },
    /// The output differs from the expected output.
    #[error("{path}, section {section}: got `{actual}`, expected `{expected}` (to bless: cargo xtask bless)")]
    OutputMismatch {
        /// The script's path.
        path: PathBuf,
        /// The 1-based section number.
        section: usize,
        /// The first expected line that does not match.
        expected: String,
        /// The actual line.
        actual: String,
    },
}

/// The action to take when the output differs from the expected output.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MismatchAction {
    /// Report an error.
    ReportError,
    /// Write the new output to the file.
    UpdateFile,
}

impl MismatchAction {
    /// Returns `UpdateFile` if `FEN_BLESS=1` is set, as it is by `cargo xtask bless`.
    pub fn from_environment() -> Self {
        if std::env::var_os("FEN_BLESS").is_some_and(|value| value == "1") {
            Self::UpdateFile
        } else {
            Self::ReportError
        }
    }
}

/// Returns the scripts for accounts and transfers, `scripts/*.fen`, sorted by name.
pub fn transfer_script_paths() -> Result<Vec<PathBuf>, ScriptError> {
    script_paths_in("scripts")
}

/// Returns the loan scripts, `scripts/loans/*.fen`, sorted by name. The model has no loans, so these run only
/// on the book and on ledgers.
pub fn loan_script_paths() -> Result<Vec<PathBuf>, ScriptError> {
    script_paths_in("scripts/loans")
}

/// Returns the scripts for spending rules, holds and receivables, `scripts/agreements/*.fen`. They run like
/// the loan scripts.
pub fn agreement_script_paths() -> Result<Vec<PathBuf>, ScriptError> {
    script_paths_in("scripts/agreements")
}

/// Returns the scripts for interest-bearing accounts, `scripts/deposits/*.fen`. They run like the loan
/// scripts.
pub fn deposit_script_paths() -> Result<Vec<PathBuf>, ScriptError> {
    script_paths_in("scripts/deposits")
}

fn script_paths_in(name: &str) -> Result<Vec<PathBuf>, ScriptError> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join(name);
    let file = |source| ScriptError::File { path: directory.clone(), source };
    let mut paths = Vec::new();
    for entry in fs::read_dir(&directory).map_err(file)? {
        let path = entry.map_err(file)?.path();
        if path.extension().is_some_and(|extension| extension == "fen") {
            paths.push(path);
        }
    }
    paths.sort();
    Ok(paths)
}

/// Runs one script on the subject that `open` creates. `open` receives the initial time for the subject's
/// clock.
pub fn run_script<'s>(
    path: &Path,
    blessing: MismatchAction,
    open: impl FnOnce(Timestamp) -> Box<dyn Subject + 's>,
) -> Result<ScriptRun, ScriptError> {
    let file = |source| ScriptError::File { path: path.to_owned(), source };
    let text = fs::read_to_string(path).map_err(file)?;
    let sections = file::read(&text);
    let run = run::run(&sections, open(run::initial_time(&sections)))
        .map_err(|reason| ScriptError::Line { path: path.to_owned(), reason })?;
    if blessing == MismatchAction::UpdateFile {
        let blessed = file::write(&sections, &run.output);
        if blessed != text {
            fs::write(path, blessed).map_err(file)?;
        }
        return Ok(run);
    }
    for (index, (section, output)) in sections.iter().zip(&run.output).enumerate() {
        let longest = section.expected_output.len().max(output.len());
        let line = |lines: &[String], line_index: usize| lines.get(line_index).cloned().unwrap_or_default();
        let first_mismatch = (0..longest)
            .find(|line_index| line(&section.expected_output, *line_index) != line(output, *line_index));
        if let Some(line_index) = first_mismatch {
            return Err(ScriptError::OutputMismatch {
                path: path.to_owned(),
                section: index + 1,
                expected: line(&section.expected_output, line_index),
                actual: line(output, line_index),
            });
        }
    }
    Ok(run)
}
