//! Models and policies on disk. A model may be kept under its hash, with any ending: then its name says what it must contain.

use crate::decide::Decider;
use crate::fault::FileFault;
use crate::hash::FileHash;
use crate::model::{FILE_BYTES_MAX, Model};
use crate::policy::Policy;
use std::path::{Path, PathBuf};

/// Reads a model. Where the file is named by a hash, it must have that hash.
pub fn open_model(path: &Path) -> Result<Model, FileFault> {
    let model = Model::read(&read(path)?)?;
    let named = path.file_stem().and_then(|stem| FileHash::parse(stem.to_str()?));
    if named.is_some_and(|named| named != model.hash()) {
        let what = format!("the file was changed: it is named by its hash, but now has {}", model.hash());
        return Err(FileFault::whole(what));
    }
    Ok(model)
}

/// Reads a policy and its models, which are beside it.
pub fn open_policy(path: &Path) -> Result<Decider, FileFault> {
    let policy = Policy::read(&read(path)?)?;
    let folder = path.parent().unwrap_or(Path::new("")).to_owned();
    Decider::new(policy, |name| {
        let path = match FileHash::parse(name) {
            Some(hash) => kept(&folder, hash)?,
            None => folder.join(name),
        };
        open_model(&path).map_err(|fault| {
            let part = if fault.field.is_empty() { String::new() } else { format!(": {}", fault.field) };
            FileFault { field: format!("model {name}{part}"), ..fault }
        })
    })
}

/// Keeps a model's file in a folder, under its hash.
pub fn keep(path: &Path, folder: &Path) -> Result<PathBuf, FileFault> {
    let bytes = read(path)?;
    let model = Model::read(&bytes)?;
    let kept = folder.join(format!("{}.model", model.hash()));
    let part = folder.join(format!("{}.part", model.hash()));
    let written = std::fs::create_dir_all(folder)
        .and_then(|()| std::fs::write(&part, &bytes))
        .and_then(|()| std::fs::rename(&part, &kept));
    written.map_err(|error| FileFault::whole(format!("{} cannot be written: {error}", kept.display())))?;
    Ok(kept)
}

/// The file that is named by a hash, whatever its ending.
fn kept(folder: &Path, hash: FileHash) -> Result<PathBuf, FileFault> {
    let name = hash.to_string();
    let mut files = std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let found = files.find(|path| path.file_stem().is_some_and(|stem| stem.eq_ignore_ascii_case(&name)));
    found.ok_or_else(|| {
        FileFault::field(
            "model",
            format!(
                "no file in {} is named {name}; `fen model check FILE --keep FOLDER` makes one",
                folder.display()
            ),
        )
    })
}

fn read(path: &Path) -> Result<Vec<u8>, FileFault> {
    let failed = |error: std::io::Error| FileFault::whole(format!("cannot be read: {error}"));
    let size = std::fs::metadata(path).map_err(failed)?.len();
    if usize::try_from(size).is_ok_and(|size| size <= FILE_BYTES_MAX) {
        return std::fs::read(path).map_err(failed);
    }
    Err(FileFault::whole(format!("has {size} bytes; at most {FILE_BYTES_MAX} are read")))
}
