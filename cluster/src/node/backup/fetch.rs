//! Reads a snapshot of all shards into the folder: only what is not there.

use super::{BackupFault, BackupWatch, Folder, Manifest, Progress, ShardPart, Turn, VERSION, at};
use crate::shard::snapshot::{Contents, PagePart, SegmentPart, number_of};
use bytes::Bytes;
use fen_api::wire::{self, backup_piece_request::What};
use fen_api::{Client, ClientFault};
use fen_store::checkpoint::PAGE_BYTES;
use fen_store::segment::{SegmentHash, file_name};
use futures_util::future::try_join_all;
use sha2::{Digest, Sha256};
use std::collections::HashSet;
use std::fs;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// A snapshot is lost where its shard's leader changes; a new one is taken so often. What was fetched counts.
const SNAPSHOTS_MAX: u32 = 20;
/// Pages in one piece.
const PAGES_PER_PIECE: usize = 32;

/// A backup that was taken.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Taken {
    /// Its file's name in the folder.
    pub name: String,
    /// What it came to.
    pub progress: Progress,
    /// Whether the cluster has held its shards against each other; nodes of an earlier release do not.
    pub is_checked: bool,
    /// What does not add up between them: so it is in the books, not only in the backup.
    pub faults: Vec<String>,
    /// Files of earlier backups that are damaged, and that the cluster cannot give again.
    pub damaged: Vec<String>,
}

/// Whom a backup is asked of: a client of the cluster, or in one process with a node its gateway.
pub trait SnapshotSource: Sync {
    /// Has all shards keep a snapshot of one moment.
    fn begin_backup(&self) -> impl Future<Output = Result<wire::BackupReply, ClientFault>> + Send;
    /// Reads a piece of it.
    fn read_backup(
        &self,
        asked: &wire::BackupPieceRequest,
    ) -> impl Future<Output = Result<wire::BackupPiece, ClientFault>> + Send;
}

impl SnapshotSource for Client {
    async fn begin_backup(&self) -> Result<wire::BackupReply, ClientFault> {
        Self::begin_backup(self).await
    }

    async fn read_backup(&self, asked: &wire::BackupPieceRequest) -> Result<wire::BackupPiece, ClientFault> {
        Self::read_backup(self, asked).await
    }
}

/// As [`take_checked`]: the backup's name, and what it came to.
pub async fn take(
    client: &impl SnapshotSource,
    folder: impl Into<Folder>,
    reads_all: bool,
    watch: &BackupWatch<'_>,
) -> Result<(String, Progress), BackupFault> {
    let taken = take_checked(client, folder, reads_all, watch).await?;
    Ok((taken.name, taken.progress))
}

/// Takes a backup into `folder`, which may hold earlier ones. What lies there is read as well, a seventh each day or with `reads_all` all
/// of it, and fetched anew where it is damaged.
pub async fn take_checked(
    client: &impl SnapshotSource,
    folder: impl Into<Folder>,
    reads_all: bool,
    watch: &BackupWatch<'_>,
) -> Result<Taken, BackupFault> {
    let folder: Folder = folder.into();
    fs::create_dir_all(&folder.path).map_err(at(&folder.path))?;
    folder.refuse_to_mix()?;
    let mut snapshots = 0;
    let (manifest, taken) = loop {
        snapshots += 1;
        let begun = client.begin_backup().await?;
        let fetch = Fetch {
            client,
            folder: &folder,
            snapshot: begun.picture,
            turn: if reads_all { Turn::All } else { Turn::today() },
            watch,
            progress: Mutex::default(),
        };
        let shards = try_join_all(begun.parts.iter().map(|part| fetch.shard(part))).await;
        match shards {
            Ok(shards) => {
                let directory = folder.keep_contents(&begun.directory, fetch.turn)?;
                let manifest = Manifest { version: VERSION, cluster: begun.cluster_id, directory, shards };
                let progress = *fetch.progress.lock().unwrap_or_else(PoisonError::into_inner);
                let (is_checked, faults) = (begun.is_checked, begun.faults);
                let damaged = folder.damaged(fetch.turn)?;
                let damaged = damaged.iter().map(|path| path.display().to_string()).collect();
                break (manifest, Taken { name: String::new(), progress, is_checked, faults, damaged });
            }
            // The leader that kept the snapshot leads no more, or cannot be reached.
            Err(BackupFault::Client(ClientFault::Refused(_) | ClientFault::Unreachable { .. }))
                if snapshots < SNAPSHOTS_MAX => {}
            Err(fault) => return Err(fault),
        }
    };
    Ok(Taken { name: folder.conclude(&manifest)?, ..taken })
}

struct Fetch<'a, S> {
    client: &'a S,
    folder: &'a Folder,
    snapshot: u64,
    turn: Turn,
    watch: &'a BackupWatch<'a>,
    progress: Mutex<Progress>,
}

impl<S: SnapshotSource> Fetch<'_, S> {
    fn tell(&self, change: impl FnOnce(&mut Progress)) {
        let mut progress = self.progress.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut progress);
        (self.watch)(*progress);
    }

    async fn piece(&self, part: &wire::BackupPart, what: What) -> Result<wire::BackupPiece, BackupFault> {
        let (group, node) = (part.group, part.node);
        let asked = wire::BackupPieceRequest { picture: self.snapshot, group, node, what: Some(what) };
        let piece = self.client.read_backup(&asked).await?;
        if piece.content.is_empty() {
            return Err(garbled());
        }
        Ok(piece)
    }

    /// All of something that comes in pieces.
    async fn pieces(
        &self,
        part: &wire::BackupPart,
        what: impl Fn(u64) -> What,
    ) -> Result<Vec<u8>, BackupFault> {
        let mut all = Vec::new();
        loop {
            let piece = self.piece(part, what(all.len() as u64)).await?;
            all.extend_from_slice(&piece.content);
            if all.len() as u64 >= piece.size {
                return Ok(all);
            }
        }
    }

    async fn shard(&self, part: &wire::BackupPart) -> Result<ShardPart, BackupFault> {
        let listed = self.pieces(part, What::ContentsFrom).await?;
        let contents = Contents::decode(Bytes::from(listed.clone())).ok_or_else(garbled)?;
        let segments: u64 = contents.segments.iter().map(|segment| segment.size).sum();
        self.tell(|progress| progress.bytes += segments + (contents.pages.len() * PAGE_BYTES) as u64);
        for segment in &contents.segments {
            self.segment(part, segment).await?;
        }
        self.pages(part, &contents.pages).await?;
        Ok(ShardPart { group: part.group, contents: self.folder.keep_contents(&listed, self.turn)? })
    }

    /// Whether a file is there; read where it is its turn, else known by its name and length.
    fn has(&self, path: &Path, size: u64, is_sound: impl Fn(&[u8]) -> bool) -> bool {
        let is_sound: &dyn Fn(&[u8]) -> bool = &is_sound;
        self.folder.has(path, size, self.turn.is_of(path).then_some(is_sound))
    }

    async fn segment(&self, part: &wire::BackupPart, segment: &SegmentPart) -> Result<(), BackupFault> {
        let SegmentPart { number, hash, size } = *segment;
        let path = self.folder.segment(&file_name(number, &hash));
        let is_there = self.has(&path, size, |bytes| SegmentHash::of(bytes) == hash);
        if !is_there {
            let what = |offset| What::Segment(wire::SegmentPieceRequest { number, offset });
            let bytes = self.pieces(part, what).await?;
            if SegmentHash::of(&bytes) != hash {
                return Err(damaged(part, &format!("segment {number}")));
            }
            self.folder.write(&path, &bytes)?;
        }
        self.tell(|progress| progress.add(size, !is_there));
        Ok(())
    }

    async fn pages(&self, part: &wire::BackupPart, pages: &[PagePart]) -> Result<(), BackupFault> {
        let mut seen = HashSet::new();
        let mut missing = Vec::new();
        for page in pages {
            let path = self.folder.page(page.hash);
            let is_sound = |bytes: &[u8]| Sha256::digest(bytes)[..page.hash.len()] == page.hash;
            if seen.insert(page.hash) && !self.has(&path, PAGE_BYTES as u64, is_sound) {
                missing.push(*page);
            } else {
                self.tell(|progress| progress.add(PAGE_BYTES as u64, false));
            }
        }
        for some in missing.chunks(PAGES_PER_PIECE) {
            let ids = some.iter().map(|page| number_of(page.id)).collect();
            let piece = self.piece(part, What::Pages(wire::BackupPages { ids })).await?;
            if piece.content.len() != some.len() * PAGE_BYTES {
                return Err(garbled());
            }
            for (page, bytes) in some.iter().zip(piece.content.chunks_exact(PAGE_BYTES)) {
                if Sha256::digest(bytes)[..page.hash.len()] != page.hash {
                    return Err(damaged(part, &format!("page {} of table {}", page.id.page, page.id.table)));
                }
                self.folder.write(&self.folder.page(page.hash), bytes)?;
            }
            self.tell(|progress| progress.add(piece.content.len() as u64, true));
        }
        Ok(())
    }
}

impl Progress {
    fn add(&mut self, bytes: u64, is_fetched: bool) {
        self.bytes_done += bytes;
        self.bytes_fetched += if is_fetched { bytes } else { 0 };
    }
}

fn garbled() -> BackupFault {
    BackupFault::Client(ClientFault::Garbled("a piece of a backup"))
}

fn damaged(part: &wire::BackupPart, what: &str) -> BackupFault {
    BackupFault::Refused(format!(
        "shard {} on node {}: {what} is damaged there; the node repairs it from the others: back up again in a while",
        part.group, part.node
    ))
}
