//! Loads models and policies from disk. A model may be stored under its hash, with any extension, in which
//! case its name verifies its content.

use crate::decide::Decider;
use crate::error::FileError;
use crate::hash::FileHash;
use crate::model::{FILE_BYTES_MAX, Model};
use crate::policy::Policy;
use std::path::{Path, PathBuf};

/// Reads a model. If the file is named after a hash, its content must have that hash.
pub fn open_model(path: &Path) -> Result<Model, FileError> {
    let model = Model::read(&read(path)?)?;
    let expected_hash = path.file_stem().and_then(|stem| FileHash::parse(stem.to_str()?));
    if expected_hash.is_some_and(|expected_hash| expected_hash != model.hash()) {
        let message = format!(
            "the file was modified: it is named after its hash, but its hash is now {}",
            model.hash()
        );
        return Err(FileError::for_whole_file(message));
    }
    Ok(model)
}

/// Reads a policy and its models, which are in the same directory.
pub fn open_policy(path: &Path) -> Result<Decider, FileError> {
    let policy = Policy::read(&read(path)?)?;
    let directory = path.parent().unwrap_or(Path::new("")).to_owned();
    Decider::new(policy, |name| {
        let path = match FileHash::parse(name) {
            Some(hash) => find_by_hash(&directory, hash)?,
            None => directory.join(name),
        };
        open_model(&path).map_err(|error| {
            let suffix = if error.field.is_empty() { String::new() } else { format!(": {}", error.field) };
            FileError { field: format!("model {name}{suffix}"), ..error }
        })
    })
}

/// Stores a copy of a model file in a directory, named after its hash.
pub fn store_model(path: &Path, directory: &Path) -> Result<PathBuf, FileError> {
    let bytes = read(path)?;
    let model = Model::read(&bytes)?;
    let stored_path = directory.join(format!("{}.model", model.hash()));
    let temp_path = directory.join(format!("{}.part", model.hash()));
    let written = std::fs::create_dir_all(directory)
        .and_then(|()| std::fs::write(&temp_path, &bytes))
        .and_then(|()| std::fs::rename(&temp_path, &stored_path));
    written.map_err(|error| {
        FileError::for_whole_file(format!("{} cannot be written: {error}", stored_path.display()))
    })?;
    Ok(stored_path)
}

/// Finds the file named after a hash, with any extension.
fn find_by_hash(directory: &Path, hash: FileHash) -> Result<PathBuf, FileError> {
    let name = hash.to_string();
    let mut files = std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let found = files.find(|path| path.file_stem().is_some_and(|stem| stem.eq_ignore_ascii_case(&name)));
    found.ok_or_else(|| {
        FileError::in_field(
            "model",
            format!(
                "no file in {} is named {name}; create it with `fen model check FILE --keep FOLDER`",
                directory.display()
            ),
        )
    })
}

fn read(path: &Path) -> Result<Vec<u8>, FileError> {
    let read_error = |error: std::io::Error| FileError::for_whole_file(format!("cannot be read: {error}"));
    let size = std::fs::metadata(path).map_err(read_error)?.len();
    if usize::try_from(size).is_ok_and(|size| size <= FILE_BYTES_MAX) {
        return std::fs::read(path).map_err(read_error);
    }
    Err(FileError::for_whole_file(format!("has {size} bytes; the limit is {FILE_BYTES_MAX}")))
}
