//! A snapshot of all shards at one moment, for a backup: what each shard's leader does for it.
//!
//! **One moment.** A transfer between shards is steps in two logs. A snapshot in which a shard has taken a step, and the
//! other one not yet the step before it, would lose money or double it. The other way round does no harm: the leader
//! takes the next step from the books as they are. So a snapshot has to hold, with each step, the steps before it:
//! ```text
//! prepare       each shard makes a checkpoint, so that the next one begins at once and is small
//! stand still   each takes no step that another shard asks for; those under way are finished first
//!               the directory is read
//! take          each begins the checkpoint that becomes its snapshot, with all that it has applied by then
//!               the directory is read again: it must be the same
//! go on         each says whether it has led and stood still until now; if one has not, all of it is done again
//! finish        each says what its snapshot has of money between shards, and the gateway holds that against the others'
//! ```
//! A snapshot has to hold what its shard had applied when *all* stood still, not when it did so itself: until the last one
//! stands still, that one may answer what the first one has asked for meanwhile.
//!
//! Between the second line and the last one no shard learns anything from another one, so it does not matter at which
//! moments of it the checkpoints begin. That takes some milliseconds, in which payments between shards wait; all others go on.
//! What a client was told before the snapshot was asked for is in it.
//!
//! **Invariants.** A snapshot stays readable while it is read. The leader's part is `snapshot/leader.rs`, the gateway's
//! `gateway/backup.rs`, the folder and the way back `node/backup.rs`; tested in `tests/backup.rs` and by the simulator, which opens
//! what it has taken.

mod contents;
mod cut;
pub(crate) mod install;
mod leader;

pub(crate) use contents::{Contents, HEAD_BYTES, PagePart, SegmentPart, length_of, number_of};
pub(crate) use cut::ClearingSlots;
pub(crate) use leader::SnapshotLeader;

use bytes::Bytes;
use fen_api::wire::{self, backup_piece_request::What};
use fen_raft::{LogPlace, SnapshotPart, StateSnapshotContent};
use fen_store::checkpoint::{Generation, PAGE_BYTES, PageId};
use fen_store::disk::Disk;
use fen_store::journal::Journal;
use fen_store::segment::{JournalFault, Segment};
use std::sync::{Arc, Mutex, PoisonError};
use std::{io, iter};
use tokio::sync::watch;

/// The longest piece.
pub(crate) const PIECE_BYTES_MAX: usize = 2 << 20;

/// How far the machine is with a checkpoint that was asked for.
pub(crate) enum Stage {
    Asked,
    /// What is applied from now on is not in it.
    Begun,
    /// With what it has of money between shards.
    Whole(Arc<Snapshot>, Arc<wire::PictureCut>),
}

/// A checkpoint that the machine is asked for: see [`crate::shard::ShardMachine`].
pub(crate) struct Sought {
    from: u64,
    place: Option<LogPlace>,
    stage: watch::Sender<Stage>,
}

impl Sought {
    pub(crate) fn new(from: u64) -> (Self, watch::Receiver<Stage>) {
        let (stage, seen) = watch::channel(Stage::Asked);
        (Self { from, place: None, stage }, seen)
    }

    /// A checkpoint begins at this place of the log.
    pub(crate) fn begins(&mut self, place: Option<LogPlace>) {
        if self.place.is_none() && place.is_some_and(|place| place.index >= self.from) {
            self.place = place;
            self.stage.send_replace(Stage::Begun);
        }
    }

    /// Whether it is this checkpoint that was begun.
    pub(crate) fn is(&self, place: Option<LogPlace>) -> bool {
        self.place.is_some() && self.place == place
    }

    pub(crate) fn finish(self, snapshot: Snapshot, cut: Arc<wire::PictureCut>) {
        self.stage.send_replace(Stage::Whole(Arc::new(snapshot), cut));
    }
}

/// One shard's checkpoint, with the segments that it stands on. As a snapshot it is its contents, its pages, its segments.
///
/// It is never put together in memory: pages are read from the checkpoint's generation, which stays readable as long
/// as somebody holds it, and segments from their files, which never change.
pub(crate) struct Snapshot {
    generation: Arc<Generation>,
    journal: Arc<Journal>,
    /// How many segments the checkpoint stands on.
    chunks: u32,
    disk: Arc<dyn Disk>,
    /// Listed when somebody asks, as most snapshots are never looked at.
    listed: Mutex<Option<Arc<Listed>>>,
}

/// What a snapshot consists of.
struct Listed {
    bytes: Bytes,
    contents: Contents,
}

impl Snapshot {
    pub(crate) fn new(
        generation: Arc<Generation>,
        journal: Arc<Journal>,
        chunks: u32,
        disk: Arc<dyn Disk>,
    ) -> Self {
        Self { generation, journal, chunks, disk, listed: Mutex::default() }
    }

    fn listed(&self) -> io::Result<Arc<Listed>> {
        let mut listed = self.listed.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(listed) = &*listed {
            return Ok(listed.clone());
        }
        let mut segments = Vec::new();
        for (number, hash) in self.journal.segment_hashes() {
            if number < self.chunks {
                let size = self.segment(number)?.size();
                segments.push(SegmentPart { number, hash, size });
            }
        }
        let pages = self.generation.pages().map(|(id, placed)| PagePart { id, hash: placed.hash }).collect();
        let header = Bytes::copy_from_slice(self.generation.header());
        let contents = Contents { header, segments, pages };
        Ok(listed.insert(Arc::new(Listed { bytes: contents.encode(), contents })).clone())
    }

    fn read_page(&self, id: PageId, page: &mut [u8]) -> io::Result<()> {
        let is_there = self.generation.read(id, page).map_err(io::Error::other)?;
        if is_there { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }

    /// Reads from a segment where it lies by now: it may have been moved to the archive.
    fn read_segment(&self, number: u32, piece: &mut [u8], offset: u64) -> io::Result<()> {
        let segment = self.segment(number)?;
        let named = |error: io::Error| {
            let path = segment.path().display();
            io::Error::new(
                error.kind(),
                format!("{path}: {error}; if it is on a disk of its own, is that there?"),
            )
        };
        self.disk.open(segment.path()).map_err(named)?.read_at(piece, offset)
    }

    /// One that is away, with the disk of the archive, is [`io::ErrorKind::NotFound`].
    fn segment(&self, number: u32) -> io::Result<Arc<Segment>> {
        self.journal.segment(number).map_err(|fault| {
            let is_away = matches!(fault, JournalFault::Missing { .. });
            io::Error::new(if is_away { io::ErrorKind::NotFound } else { io::ErrorKind::Other }, fault)
        })
    }

    fn piece(&self, what: &What) -> io::Result<wire::BackupPiece> {
        let end = || io::Error::from(io::ErrorKind::UnexpectedEof);
        let length = |offset: u64, size: u64| {
            let rest = size.checked_sub(offset).ok_or_else(end)?;
            Ok::<_, io::Error>(
                usize::try_from(rest).map_or(PIECE_BYTES_MAX, |rest| rest.min(PIECE_BYTES_MAX)),
            )
        };
        let (content, size) = match what {
            What::ContentsFrom(offset) => {
                let contents = &self.listed()?.bytes;
                let size = contents.len() as u64;
                let (bytes, start) = (length(*offset, size)?, usize::try_from(*offset).map_err(|_| end())?);
                (contents[start..start + bytes].to_vec(), size)
            }
            What::Pages(asked) => {
                if asked.ids.len() > PIECE_BYTES_MAX / PAGE_BYTES {
                    return Err(io::Error::other("more pages than go into one piece"));
                }
                let mut pages = vec![0; asked.ids.len() * PAGE_BYTES];
                for (id, page) in asked.ids.iter().zip(pages.chunks_exact_mut(PAGE_BYTES)) {
                    self.read_page(contents::page_of(*id).ok_or_else(end)?, page)?;
                }
                let size = pages.len() as u64;
                (pages, size)
            }
            What::Segment(asked) => {
                let size = self.segment(asked.number)?.size();
                let mut piece = vec![0; length(asked.offset, size)?];
                self.read_segment(asked.number, &mut piece, asked.offset)?;
                (piece, size)
            }
        };
        Ok(wire::BackupPiece { content, size })
    }
}

impl StateSnapshotContent for Snapshot {
    fn parts(&self) -> io::Result<Vec<SnapshotPart>> {
        let listed = self.listed()?;
        Ok(iter::once(SnapshotPart::of(&listed.bytes)).chain(listed.contents.parts()).collect())
    }

    fn size(&self) -> io::Result<u64> {
        let listed = self.listed()?;
        let parts: u64 = listed.contents.parts().map(|part| part.bytes).sum();
        Ok(listed.bytes.len() as u64 + parts)
    }

    fn read(&self, mut offset: u64, mut buffer: &mut [u8]) -> io::Result<()> {
        let listed = self.listed()?;
        let (head, page_bytes) = (listed.bytes.len() as u64, PAGE_BYTES as u64);
        let pages_end = head + listed.contents.pages.len() as u64 * page_bytes;
        let place = |offset: u64| usize::try_from(offset).map_err(io::Error::other);
        while !buffer.is_empty() {
            let read = if offset < head {
                let rest = &listed.bytes[place(offset)?..];
                let bytes = rest.len().min(buffer.len());
                buffer[..bytes].copy_from_slice(&rest[..bytes]);
                bytes
            } else if offset < pages_end {
                let (page, within) = ((offset - head) / page_bytes, place((offset - head) % page_bytes)?);
                let id = listed.contents.pages[place(page)?].id;
                let bytes = (PAGE_BYTES - within).min(buffer.len());
                if bytes == PAGE_BYTES {
                    self.read_page(id, &mut buffer[..bytes])?;
                } else {
                    let mut page = vec![0; PAGE_BYTES];
                    self.read_page(id, &mut page)?;
                    buffer[..bytes].copy_from_slice(&page[within..within + bytes]);
                }
                bytes
            } else {
                let (segment, within) = listed.contents.segment_at(offset - pages_end)?;
                let bytes = place(segment.size - within)?.min(buffer.len());
                self.read_segment(segment.number, &mut buffer[..bytes], within)?;
                bytes
            };
            offset += read as u64;
            buffer = &mut buffer[read..];
        }
        Ok(())
    }
}
