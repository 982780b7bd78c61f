//! Running a folder of scripts against their blessed answers, or blessing what they answer now.

use crate::run::{self, ScriptRun};
use crate::{Subject, file};
use fen_book::Timestamp;
use std::fs;
use std::path::{Path, PathBuf};

/// What is wrong with a script, or with the books under it.
#[derive(Debug, thiserror::Error)]
pub enum ScriptError {
    /// The file cannot be read or written.
    #[error("{path}: {source}")]
    File {
        /// Which.
        path: PathBuf,
        /// Why not.
        source: std::io::Error,
    },
    /// A line makes no sense, or the books do not balance.
    #[error("{path}: {reason}")]
    Line {
        /// In which file.
        path: PathBuf,
        /// Which line, and why.
        reason: String,
    },
    /// The answers are not the blessed ones.
    #[error("{path}, act {section}: answers `{actual}`, blessed is `{blessed}` (to bless: cargo xtask bless)")]
    OutputMismatch {
        /// In which file.
        path: PathBuf,
        /// In which act, from 1.
        section: usize,
        /// The first blessed line that is not met.
        blessed: String,
        /// What came in its place.
        actual: String,
    },
}

/// What to do where answers are not the blessed ones.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Blessing {
    /// Complain.
    Check,
    /// Write them into the file.
    Bless,
}

impl Blessing {
    /// `Bless` where the environment says `FEN_BLESS=1`, as `cargo xtask bless` does.
    pub fn from_environment() -> Self {
        if std::env::var_os("FEN_BLESS").is_some_and(|value| value == "1") {
            Self::Bless
        } else {
            Self::Check
        }
    }
}

/// The scripts of accounts and transfers, `scripts/*.fen`, in order of their names.
pub fn all() -> Result<Vec<PathBuf>, ScriptError> {
    scripts_in("scripts")
}

/// The scripts of loans, `scripts/loans/*.fen`, in order of their names. The model knows no loans: these are told on
/// the book and on ledgers.
pub fn loans() -> Result<Vec<PathBuf>, ScriptError> {
    scripts_in("scripts/loans")
}

/// The scripts of money with a purpose and of receivables, `scripts/agreements/*.fen`, told as those of loans are.
pub fn agreements() -> Result<Vec<PathBuf>, ScriptError> {
    scripts_in("scripts/agreements")
}

/// The scripts of accounts that earn, `scripts/deposits/*.fen`, told as those of loans are.
pub fn deposits() -> Result<Vec<PathBuf>, ScriptError> {
    scripts_in("scripts/deposits")
}

fn scripts_in(name: &str) -> Result<Vec<PathBuf>, ScriptError> {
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

/// Runs one script on the subject that `open` makes, given the moment at which its clock must stand.
pub fn script<'s>(
    path: &Path,
    blessing: Blessing,
    open: impl FnOnce(Timestamp) -> Box<dyn Subject + 's>,
) -> Result<ScriptRun, ScriptError> {
    let file = |source| ScriptError::File { path: path.to_owned(), source };
    let text = fs::read_to_string(path).map_err(file)?;
    let sections = file::read(&text);
    let run = run::run(&sections, open(run::start(&sections)))
        .map_err(|reason| ScriptError::Line { path: path.to_owned(), reason })?;
    if blessing == Blessing::Bless {
        let blessed = file::write(&sections, &run.output);
        if blessed != text {
            fs::write(path, blessed).map_err(file)?;
        }
        return Ok(run);
    }
    for (index, (section, output)) in sections.iter().zip(&run.output).enumerate() {
        let longest = section.output.len().max(output.len());
        let line = |lines: &[String], line_index: usize| lines.get(line_index).cloned().unwrap_or_default();
        let first_mismatch = (0..longest).find(|line_index| line(&section.output, *line_index) != line(output, *line_index));
        if let Some(line_index) = first_mismatch {
            return Err(ScriptError::OutputMismatch {
                path: path.to_owned(),
                section: index + 1,
                blessed: line(&section.output, line_index),
                actual: line(output, line_index),
            });
        }
    }
    Ok(run)
}
