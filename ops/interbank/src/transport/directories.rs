//! The directory transport: one file for each message. A file is written under a temporary name and then renamed to
//! `*.xml`.
//!
//! Outgoing files are not flushed. One that a power failure loses is a lost message, which status requests
//! recover like any other.

use crate::engine::{OutboundMessage, PaymentEngine};
use crate::error::InterbankError;
use crate::private_files;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::mpsc::UnboundedReceiver;

const POLL_INTERVAL: Duration = Duration::from_millis(4);
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The number of files that are read before their commits are awaited.
const BATCH_FILES_MAX: usize = 256;
/// The size up to which a file takes a single read.
const MESSAGE_BYTES_TYPICAL: usize = 4 << 10;
/// The number of files of one listing. They are processed oldest first.
const FILES_PER_INBOX_SCAN_MAX: usize = 65_536;

/// See the module documentation.
pub(crate) struct DirectoryTransport {
    inbox: PathBuf,
    outbox: PathBuf,
}

impl DirectoryTransport {
    pub(super) fn new(inbox: &Path, outbox: &Path) -> Result<Self, InterbankError> {
        let create = |directory: &Path| {
            let created =
                private_files::restrict_directory(directory).and_then(|()| directory.canonicalize());
            created.map_err(|error| InterbankError::unavailable(directory.display(), error))
        };
        let (inbox, outbox) = (create(inbox)?, create(outbox)?);
        if inbox == outbox {
            return Err(InterbankError::field("transport", "inbox and outbox must differ"));
        }
        Ok(Self { inbox, outbox })
    }

    pub(super) fn start(
        self,
        engine: Arc<PaymentEngine>,
        mut messages: UnboundedReceiver<OutboundMessage>,
    ) -> Result<(), InterbankError> {
        let (Self { inbox, outbox }, sender, runtime) = (self, engine.clone(), Handle::current());
        thread::Builder::new().spawn(move || {
            while let Some(message) = messages.blocking_recv() {
                while let Err(error) = write(&outbox, &message) {
                    sender.record_delivery_failure(&format!("{}: {error}", outbox.display()));
                    thread::sleep(RETRY_DELAY);
                }
                sender.mark_delivered(&message);
            }
        })?;
        thread::Builder::new().spawn(move || {
            loop {
                match runtime.block_on(import_inbox_files(&inbox, &engine)) {
                    Ok(0) => thread::sleep(POLL_INTERVAL),
                    Ok(_) => {}
                    Err(error) => {
                        tracing::warn!(inbox = %inbox.display(), %error, "cannot read the inbox; retrying");
                        thread::sleep(RETRY_DELAY);
                    }
                }
            }
        })?;
        Ok(())
    }
}

fn write(outbox: &Path, message: &OutboundMessage) -> io::Result<()> {
    let partial = outbox.join(format!(".{}.part", message.hash));
    fs::write(&partial, &message.bytes)?;
    fs::rename(partial, outbox.join(format!("{}.xml", message.hash)))
}

/// Moves the inbox's files into the store, and returns their number.
async fn import_inbox_files(inbox: &Path, engine: &Arc<PaymentEngine>) -> io::Result<usize> {
    let messages = fs::read_dir(inbox)?.flatten().filter_map(|entry| {
        let path =
            Some(entry.path()).filter(|path| path.extension().is_some_and(|extension| extension == "xml"))?;
        let metadata = entry.metadata().ok().filter(fs::Metadata::is_file)?;
        Some((metadata.modified().ok(), path))
    });
    let mut files: Vec<_> = messages.take(FILES_PER_INBOX_SCAN_MAX).collect();
    files.sort_unstable();
    // A listing can repeat a name while files are renamed.
    files.dedup();
    let bytes_max = engine.rules.scheme_profile.message_limits.message_bytes_max as u64;
    for batch in files.chunks(BATCH_FILES_MAX) {
        let mut commits = Vec::with_capacity(batch.len());
        for (_, path) in batch {
            let mut bytes = Vec::with_capacity(MESSAGE_BYTES_TYPICAL);
            match File::open(path)
                .and_then(|file| file.take(bytes_max.saturating_add(1)).read_to_end(&mut bytes))
            {
                Ok(_) => commits.push((engine.receive(bytes.into()).await, path)),
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                    tracing::warn!(file = %path.display(), %error, "renaming an unreadable file");
                    fs::rename(path, path.with_extension("unreadable"))?;
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        for (commit, path) in commits {
            commit.wait_until_durable().await.map_err(io::Error::other)?;
            fs::remove_file(path)?;
        }
    }
    Ok(files.len())
}
