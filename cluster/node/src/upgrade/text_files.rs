//! Moves a node's copies of the texts of payment files into the shards, and deletes them.
//!
//! ```text
//! KEY.plain, KEY.loans      the file's staged texts, their index, and the length of the first in 8 bytes
//! KEY.erased                the file was erased
//! KEY.erased-OFFSET-LENGTH  a range of its texts was erased
//! ```
//! Releases up to 0.4.0 kept these files on every node. Every node imports its own, and the first copy of a file counts. A
//! crash of release 0.3.0 could leave texts beside their tombstone, so the tombstones are applied first.

use super::REQUEST_TIMEOUT;
use crate::NodeContext;
use crate::customers::run_blocking;
use fen_base::error::ServeError;
use fen_connection::ConnectionError;
use fen_customers::{CustomerFile, CustomerReply, CustomerRequest, TextFile, TextRequest};
use fen_payments::run::RunError;
use fen_payments::texts::StagedTexts;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

/// The shards' customer file, for a blocking thread. Its requests fail once the node stops.
struct Shards(mpsc::Sender<(CustomerRequest, oneshot::Sender<Result<CustomerReply, ServeError>>)>);

impl CustomerFile for Shards {
    fn execute(&self, request: CustomerRequest) -> Result<CustomerReply, ConnectionError> {
        let (sender, receiver) = oneshot::channel();
        let reply = self.0.blocking_send((request, sender)).ok().and_then(|()| receiver.blocking_recv().ok());
        let reply = reply.unwrap_or_else(|| Err(ServeError::timed_out()));
        reply.map_err(|error| ConnectionError::Unreachable(error.to_string()))
    }
}

/// Imports the directory, if it exists.
pub(super) async fn import(context: &NodeContext, dir: PathBuf) -> Result<(), ServeError> {
    let (sender, mut requests) = mpsc::channel(1);
    let importing =
        run_blocking(move || if dir.exists() { import_files(&Shards(sender), &dir) } else { Ok(()) });
    let serving = async {
        while let Some((request, reply)) = requests.recv().await {
            let deadline = Instant::now() + REQUEST_TIMEOUT;
            drop(reply.send(Box::pin(context.execute_customer_request(request, None, deadline)).await));
        }
    };
    tokio::join!(importing, serving).0
}

fn import_files(shards: &dyn CustomerFile, dir: &Path) -> io::Result<()> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        let (key, kind) = name.split_once('.').unwrap_or_default();
        files.extend(u128::from_str_radix(key, 16).ok().map(|key| (key, kind.to_owned())));
    }
    // `erased` sorts before `loans` and `plain`.
    files.sort_unstable();
    for files in files.chunk_by(|one, other| one.0 == other.0) {
        let mut erased_ranges = Vec::new();
        for (key, kind) in files {
            let path = dir.join(format!("{key:032x}.{kind}"));
            match kind.split('-').collect::<Vec<_>>()[..] {
                ["erased"] => {
                    shards
                        .change_texts(TextRequest::EraseFile(TextFile::new(*key)))
                        .map_err(io::Error::other)?;
                    break;
                }
                ["erased", offset, length] => {
                    erased_ranges.extend(offset.parse().ok().zip(length.parse().ok()));
                }
                ["plain" | "loans"] => {
                    // Only the registry knows whether the file was held, and further index entries do no harm.
                    let file = StagedTexts {
                        key: *key,
                        has_loans: kind == "loans",
                        is_held: true,
                        is_of_instructions: false,
                    };
                    match file.store(shards, open_texts(&path, &erased_ranges)?) {
                        Err(RunError::OutcomeStorage(error))
                            if error.kind() == io::ErrorKind::InvalidData =>
                        {
                            tracing::warn!(?path, %error, "skipping corrupt texts; another node may have them");
                        }
                        stored => stored.map_err(io::Error::other)?,
                    }
                    fs::remove_file(path)?;
                }
                _ => {}
            }
        }
    }
    fs::remove_dir_all(dir)
}

/// Overwrites the erased ranges of a file, and opens its staged texts.
fn open_texts(path: &Path, erased_ranges: &[(u64, usize)]) -> io::Result<io::Take<File>> {
    let file = File::options().read(true).write(true).open(path)?;
    let (mut length, size) = ([0; 8], file.metadata()?.len());
    file.read_at(&mut length, size.saturating_sub(8))?;
    for (offset, length) in
        erased_ranges.iter().filter(|(offset, length)| offset.saturating_add(*length as u64) < size)
    {
        file.write_all_at(&vec![0; *length], *offset)?;
    }
    Ok(file.take(u64::from_le_bytes(length)))
}
