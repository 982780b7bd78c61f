//! Removes the data of erased customers from the copies of mailed statements.
//!
//! A directory of sent statements has an index of the customers that each file names. A file that names an
//! erased customer is emptied rather than deleted, because its name records that the statement was sent. The
//! bank's files directory lists these directories, so that an erasure can find them.

use fen_customers::CustomerFile;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// The index: one line for each file, with its name and the numbers of its customers, separated by spaces.
const CUSTOMER_INDEX_FILE: &str = ".customers";

/// The list of directories, one on each line.
const OUTBOX_LIST_FILE: &str = "outboxes";

/// A directory of sent statements.
#[derive(Clone, Debug)]
pub struct SentStatementDirectory(pub PathBuf);

fn read_if_present(path: &Path) -> io::Result<String> {
    match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        read => read,
    }
}

fn append_line(path: &Path, line: &str) -> io::Result<()> {
    // The leading line break ends a line that a crash left incomplete.
    File::options().create(true).append(true).open(path)?.write_all(format!("\n{line}").as_bytes())
}

impl SentStatementDirectory {
    /// Completes an erasure in every directory that is registered in the bank's files directory.
    ///
    /// # Errors
    /// Same as [`Self::truncate_erased_customer_files`]. The error names the directory.
    pub fn truncate_erased_files_in_all(files: &Path, customers: &dyn CustomerFile) -> io::Result<()> {
        let with_path = |path: &Path, error: io::Error| {
            io::Error::new(error.kind(), format!("{}: {error}", path.display()))
        };
        for outbox in Self::registered_directories(files).map_err(|error| with_path(files, error))? {
            outbox.truncate_erased_customer_files(customers).map_err(|error| with_path(&outbox.0, error))?;
        }
        Ok(())
    }

    /// Returns the directories that are registered in the bank's files directory.
    fn registered_directories(files: &Path) -> io::Result<Vec<Self>> {
        let list = read_if_present(&files.join(OUTBOX_LIST_FILE))?;
        Ok(list.lines().filter(|line| !line.is_empty()).map(|line| Self(line.into())).collect())
    }

    /// Registers the directory in the bank's files directory.
    ///
    /// # Errors
    /// Returns an error if the list cannot be written.
    pub fn register(&self, files: &Path) -> io::Result<()> {
        let path = self.0.canonicalize()?;
        if Self::registered_directories(files)?.iter().any(|known| known.0 == path) {
            return Ok(());
        }
        fs::create_dir_all(files)?;
        append_line(&files.join(OUTBOX_LIST_FILE), &path.to_string_lossy())
    }

    /// Records the customers that a file names. Call this before moving the file into the directory.
    ///
    /// # Errors
    /// Returns an error if the index cannot be written.
    pub fn record_customers_in_file(&self, file_name: &str, customers: &BTreeSet<u64>) -> io::Result<()> {
        let numbers: Vec<String> = customers.iter().map(u64::to_string).collect();
        append_line(&self.0.join(CUSTOMER_INDEX_FILE), &format!("{file_name} {} ", numbers.join(" ")))
    }

    /// Empties each file that names a customer who no longer has an entry in the customer file.
    ///
    /// # Errors
    /// Returns an error if the customer file is unreachable or a file cannot be written.
    pub fn truncate_erased_customer_files(&self, customers: &dyn CustomerFile) -> io::Result<()> {
        let index = read_if_present(&self.0.join(CUSTOMER_INDEX_FILE))?;
        let complete_lines = index.lines().filter(|line| line.ends_with(' '));
        let files: Vec<(&str, Vec<u64>)> = complete_lines
            .filter_map(|line| line.split_once(' '))
            .map(|(name, numbers)| (name, numbers.split(' ').filter_map(|text| text.parse().ok()).collect()))
            .collect();
        let named: BTreeSet<u64> = files.iter().flat_map(|(_, numbers)| numbers.iter().copied()).collect();
        let present =
            customers.lookup_names(&named.into_iter().collect::<Vec<u64>>()).map_err(io::Error::other)?;
        for (name, numbers) in &files {
            let Some(name) = Path::new(name).file_name() else { continue };
            let path = self.0.join(name);
            let is_erased = numbers.iter().any(|number| !present.contains_key(number));
            if is_erased && path.symlink_metadata().is_ok_and(|file| file.is_file() && file.len() > 0) {
                File::create(path)?.sync_all()?;
            }
        }
        Ok(())
    }
}
