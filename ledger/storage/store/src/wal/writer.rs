//! The log writer. Frames are staged in one aligned buffer, and a commit writes it and waits until it is
//! durable.

use super::frame::{EpochAndBatch, FRAME_BYTES_MAX, FrameType, HEADER_BYTES, WalFrameHeader, frame_bytes};
use super::reader::WalSegmentFiles;
use super::recovery::{FrameVisitor, SegmentScanner};
use super::segment::{self, FIRST_BATCH_OFFSET, SegmentInfo, parse_segment_file_name, segment_file_name};
use super::spares::{SpaceAllocation, SpareFile};
use super::{
    BODY_BYTES_MAX, CONTROL_BLOB_BYTES_MAX, FramePosition, GroupId, LogIndex, RecoveredFrame, SegmentNumber,
    SpareFilePool, VisitError, WalControl, WalEntry, WalError, WalOptions, WalReader, WalRecovery,
};
use crate::background::WRITE_CHUNK_BYTES;
use crate::disk::{BLOCK_BYTES, BlockAlignedBuffer, Disk, File};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use zerocopy::IntoBytes;

/// A log that is open for writing. It is owned by one thread.
pub struct Wal {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    options: WalOptions,
    segments: WalSegmentFiles,
    spares: Arc<SpareFilePool>,
    write_position: WritePosition,
    staged_batch: StagedBatch,
    persistent_controls: PersistentControlRecords,
    /// Whether data written after the last batch proves that the batch is complete.
    is_last_batch_confirmed: bool,
    /// The error after which the state of the log is unknown.
    fatal_error: Option<String>,
}

/// The write position of the log.
struct WritePosition {
    segment: SegmentNumber,
    file: Arc<dyn File>,
    /// The offset up to which batches may extend.
    offset_limit: u64,
    /// The offset of the next batch. It is block-aligned, except after a torn tail.
    offset: u64,
    /// The end of the file's previously written space. Space after it may only be preallocated.
    written_space_end: u64,
    /// The epoch and batch of the frames being staged.
    epoch_and_batch: EpochAndBatch,
}

impl WritePosition {
    /// Returns the write position of a log without segments. It has no capacity, so the first write starts a
    /// new segment.
    fn before_first_segment(spares: &SpareFilePool) -> Result<Self, WalError> {
        let spare = spares.take_or_create()?;
        let file = Arc::clone(&spare.file);
        spares.return_spare_file(spare);
        let segment = SegmentNumber::new(SegmentNumber::FIRST.get() - 1);
        Ok(Self {
            segment,
            file,
            offset_limit: 0,
            offset: 0,
            written_space_end: 0,
            epoch_and_batch: EpochAndBatch { epoch: 1, batch: 1 },
        })
    }
}

/// Batches below this size also zero-fill the unwritten space that follows them.
const SMALL_BATCH_BYTES: usize = 64 << 10;

impl WritePosition {
    /// Returns the number of unwritten bytes after a batch that are worth zero-filling in the same write. The
    /// file system records each first write to preallocated space with an extra write, so every small batch
    /// would otherwise pay for one: 0.3 ms instead of 0.2 ms on the reference machine.
    fn zero_fill_bytes(&self, batch_bytes: usize) -> usize {
        let end = self.offset + batch_bytes as u64;
        if batch_bytes >= SMALL_BATCH_BYTES
            || end <= self.written_space_end
            || !end.is_multiple_of(BLOCK_BYTES as u64)
        {
            return 0;
        }
        let range_end = end.next_multiple_of(WRITE_CHUNK_BYTES as u64).min(self.offset_limit);
        usize::try_from(range_end.saturating_sub(end)).unwrap_or(0)
    }
}

/// The batch that the next commit writes.
struct StagedBatch {
    buffer: BlockAlignedBuffer,
    used_bytes: usize,
    /// The offset and header of the batch's latest frame, which will be marked as its last.
    last_frame: Option<(usize, WalFrameHeader)>,
}

/// The control records that must outlive the segments in which they were written.
#[derive(Default)]
struct PersistentControlRecords {
    blobs: BTreeMap<(GroupId, u16), Vec<u8>>,
    last_purged_by_group: BTreeMap<GroupId, (LogIndex, u64)>,
}

impl PersistentControlRecords {
    fn apply_control(&mut self, control: &WalControl<'_>) {
        match *control {
            WalControl::PersistBlob { group, blob_id, body } => {
                self.blobs.insert((group, blob_id), body.to_owned());
            }
            WalControl::Purge { group, up_to_index, term } => {
                let purged = self.last_purged_by_group.entry(group).or_insert((up_to_index, term));
                *purged = (*purged).max((up_to_index, term));
            }
            WalControl::RemoveGroup { group } => {
                self.blobs.retain(|(owner, _), _| *owner != group);
                self.last_purged_by_group.remove(&group);
            }
            WalControl::Truncate { .. } => {}
        }
    }

    fn controls(&self) -> impl Iterator<Item = WalControl<'_>> {
        let blobs = self.blobs.iter().map(|(&(group, name), body)| WalControl::PersistBlob {
            group,
            blob_id: name,
            body,
        });
        let purged = self.last_purged_by_group.iter().map(|(&group, &(up_to, term))| WalControl::Purge {
            group,
            up_to_index: up_to,
            term,
        });
        blobs.chain(purged)
    }
}

impl Wal {
    /// Opens the log in `directory`, creating it if necessary, and passes every frame to `visit` in order.
    ///
    /// Segments below `from` are not read, because a checkpoint covers them. They are retained until
    /// [`Self::release_segments`] frees them, so that an older checkpoint can be used instead. With
    /// [`SegmentNumber::FIRST`], all existing segments are read. Nothing on disk is changed until everything
    /// has been read and verified.
    ///
    /// # Errors
    /// See [`WalError`]. An error from `visit` is returned as a rejection.
    pub fn open(
        disk: Arc<dyn Disk>,
        directory: &Path,
        options: &WalOptions,
        from: SegmentNumber,
        visit: &mut dyn FnMut(FramePosition, RecoveredFrame<'_>) -> Result<(), VisitError>,
    ) -> Result<(Self, WalRecovery), WalError> {
        segment::validate_options(options)?;
        let directory_name = directory.display().to_string();
        disk.create_dir(directory).map_err(WalError::io_error_mapper(&directory_name, "creating"))?;
        let parent = directory.parent().unwrap_or(Path::new(""));
        disk.sync_dir(parent).map_err(WalError::io_error_mapper(&directory_name, "creating"))?;
        let names = disk.list(directory).map_err(WalError::io_error_mapper(&directory_name, "listing"))?;
        let (covered, live) = partition_segments(&names, from)?;

        let mut persistent_controls = PersistentControlRecords::default();
        let mut observe = |position: FramePosition, found: RecoveredFrame<'_>| {
            if let RecoveredFrame::Control(control) = &found {
                persistent_controls.apply_control(control);
            }
            visit(position, found)
        };
        let recovered = recover(&disk, directory, options, &live, &mut observe)?;

        let spares = Arc::new(SpareFilePool::open(&disk, directory, options, &names)?);
        for segment in covered {
            let name = segment_file_name(segment);
            let file =
                disk.open(&directory.join(&name)).map_err(WalError::io_error_mapper(&name, "opening"))?;
            recovered.segments.insert(segment, file);
        }
        disk.sync_dir(directory).map_err(WalError::io_error_mapper(&directory_name, "syncing"))?;

        let (write_position, is_mid_batch) = match recovered.resume_position {
            Some((write_position, is_mid_batch)) => (write_position, is_mid_batch),
            None => (WritePosition::before_first_segment(spares.as_ref())?, false),
        };
        let segment_bytes = usize::try_from(options.segment_bytes).unwrap_or(usize::MAX);
        let staging_bytes = options.staging_bytes.max(FRAME_BYTES_MAX).min(segment_bytes);
        let mut wal = Self {
            disk,
            directory: directory.to_owned(),
            options: *options,
            segments: recovered.segments,
            spares,
            write_position,
            staged_batch: StagedBatch {
                buffer: BlockAlignedBuffer::zeroed(staging_bytes.next_multiple_of(BLOCK_BYTES)),
                used_bytes: 0,
                last_frame: None,
            },
            persistent_controls,
            is_last_batch_confirmed: true,
            fatal_error: None,
        };
        wal.begin_epoch(is_mid_batch)?;
        let mut recovery = recovered.recovery;
        recovery.current_segment = wal.write_position.segment;
        recovery.oldest_segment = live.first().copied().unwrap_or(wal.write_position.segment);
        Ok((wal, recovery))
    }

    /// Visits the durable frames from a segment onwards, in order, until `visit` returns false. Intended for
    /// a reader that runs concurrently with the writer.
    ///
    /// # Errors
    /// See [`WalError`]. An error from `visit` is returned as a rejection.
    pub fn read_from(
        disk: &Arc<dyn Disk>,
        directory: &Path,
        options: &WalOptions,
        from: SegmentNumber,
        visit: &mut dyn FnMut(RecoveredFrame<'_>) -> Result<bool, VisitError>,
    ) -> Result<(), WalError> {
        let directory_name = directory.display().to_string();
        let names = disk.list(directory).map_err(WalError::io_error_mapper(&directory_name, "listing"))?;
        let (_covered, live) = partition_segments(&names, from)?;
        let mut is_done = false;
        let mut visit_until_done = |_, found: RecoveredFrame<'_>| {
            is_done = !visit(found)?;
            // Stop here, because later frames may still be in flight.
            if is_done { Err(StopReading.into()) } else { Ok(()) }
        };
        let read = read_all_segments(disk, directory, options, &live, &mut visit_until_done);
        if is_done { Ok(()) } else { read }
    }

    /// Marks the start of this epoch, so that leftovers from an earlier one cannot be mistaken for part of
    /// it. If the earlier epoch left a partial batch (`is_mid_batch`), its valid part shares a block with the
    /// next write position, so a new segment is started.
    fn begin_epoch(&mut self, is_mid_batch: bool) -> Result<(), WalError> {
        if !is_mid_batch && self.remaining_bytes() >= BLOCK_BYTES as u64 {
            self.stage_frame(WalFrameHeader::blank(FrameType::EpochStart), &[]);
            let written = self.write_staged();
            return self.poison_on_error(written);
        }
        self.rotate_segment()
    }

    /// Stages an entry for the next commit and returns its future position. If the buffer or the segment is
    /// full, the frames already staged are committed first.
    ///
    /// # Errors
    /// `TooLarge` and `Full` leave the log unchanged. Any other error poisons it.
    pub fn append(&mut self, entry: &WalEntry<'_>) -> Result<FramePosition, WalError> {
        self.append_frame(WalFrameHeader::for_entry(entry), entry.body, BODY_BYTES_MAX)
    }

    /// Stages a control record, in the same way as [`Self::append`] stages an entry.
    ///
    /// # Errors
    /// Returns the same errors as [`Self::append`].
    pub fn append_control(&mut self, control: &WalControl<'_>) -> Result<FramePosition, WalError> {
        let position =
            self.append_frame(WalFrameHeader::for_control(control), control.body(), CONTROL_BLOB_BYTES_MAX)?;
        self.persistent_controls.apply_control(control);
        Ok(position)
    }

    fn append_frame(
        &mut self,
        header: WalFrameHeader,
        body: &[u8],
        limit: usize,
    ) -> Result<FramePosition, WalError> {
        self.check_not_poisoned()?;
        let bytes = body.len();
        let segment_capacity = self.options.segment_bytes - FIRST_BATCH_OFFSET;
        let limit = limit.min(usize::try_from(segment_capacity).unwrap_or(usize::MAX) - HEADER_BYTES);
        if bytes > limit {
            return Err(WalError::TooLarge { bytes, limit });
        }
        let frame = frame_bytes(bytes);
        let staged_max = self.options.staging_bytes.min(self.staged_batch.buffer.len());
        if self.staged_batch.used_bytes > 0 && self.staged_batch.used_bytes + frame > staged_max {
            self.commit()?;
        }
        if padded_batch_bytes(self.staged_batch.used_bytes + frame) > self.remaining_bytes() {
            self.commit()?;
            self.rotate_segment()?;
        }
        if padded_batch_bytes(frame) > self.remaining_bytes() {
            let limit =
                usize::try_from(self.remaining_bytes()).unwrap_or(usize::MAX).saturating_sub(HEADER_BYTES);
            return Err(WalError::TooLarge { bytes, limit });
        }
        Ok(self.stage_frame(header, body))
    }

    /// Writes all staged frames and waits until they are durable. Does nothing if none is staged.
    ///
    /// # Errors
    /// Any error poisons the log, because it is unknown whether the batch is durable.
    pub fn commit(&mut self) -> Result<(), WalError> {
        self.check_not_poisoned()?;
        if self.staged_batch.used_bytes == 0 {
            return Ok(());
        }
        let written = self.write_staged();
        self.is_last_batch_confirmed = false;
        self.poison_on_error(written)
    }

    /// Commits, then writes a marker that proves the last batch complete. Bit rot in that batch is then
    /// detected as corruption instead of being truncated as a torn tail. Call this when the queue is empty.
    /// It costs one block, once.
    ///
    /// # Errors
    /// Returns the same errors as [`Self::commit`].
    pub fn commit_and_mark_complete(&mut self) -> Result<(), WalError> {
        self.commit()?;
        // If the segment has no space for another block, the next segment settles it.
        if self.is_last_batch_confirmed || self.remaining_bytes() < BLOCK_BYTES as u64 {
            return Ok(());
        }
        self.stage_frame(WalFrameHeader::blank(FrameType::BatchCompleteMarker), &[]);
        let written = self.write_staged();
        self.poison_on_error(written)?;
        self.is_last_batch_confirmed = true;
        Ok(())
    }

    /// Returns the number of staged bytes.
    pub fn staged_bytes(&self) -> usize {
        self.staged_batch.used_bytes
    }

    /// Returns the segment being written.
    pub fn current_segment(&self) -> SegmentNumber {
        self.write_position.segment
    }

    /// Returns a group's latest blob with this name, if there is one.
    pub fn latest_control_blob(&self, group: GroupId, name: u16) -> Option<&[u8]> {
        self.persistent_controls.blobs.get(&(group, name)).map(Vec::as_slice)
    }

    /// Returns the pool of spare segments, for another thread to fill.
    pub fn spare_pool(&self) -> Arc<SpareFilePool> {
        Arc::clone(&self.spares)
    }

    /// Returns a reader of committed frames that can be used from any thread.
    pub fn reader(&self) -> WalReader {
        WalReader::new(self.segments.clone(), self.options.log_id)
    }

    /// Releases the segments below `before` for reuse. The segment being written is never released.
    ///
    /// # Errors
    /// Any error poisons the log.
    pub fn release_segments(&mut self, before: SegmentNumber) -> Result<(), WalError> {
        self.check_not_poisoned()?;
        let released = self.release_files(before.min(self.write_position.segment));
        self.poison_on_error(released)
    }

    fn release_files(&self, before: SegmentNumber) -> Result<(), WalError> {
        let mut any = false;
        while let Some((segment, file)) = self.segments.pop_below(before) {
            self.spares.recycle_segment(&segment_file_name(segment), file)?;
            any = true;
        }
        if any {
            self.sync_directory()?;
        }
        Ok(())
    }

    fn sync_directory(&self) -> Result<(), WalError> {
        let name = self.directory.display().to_string();
        self.disk.sync_dir(&self.directory).map_err(WalError::io_error_mapper(&name, "syncing"))
    }

    fn check_not_poisoned(&self) -> Result<(), WalError> {
        match &self.fatal_error {
            Some(cause) => Err(WalError::Poisoned { cause: cause.clone() }),
            None => Ok(()),
        }
    }

    fn poison_on_error<T>(&mut self, result: Result<T, WalError>) -> Result<T, WalError> {
        if let Err(error) = &result {
            self.fatal_error = Some(error.to_string());
        }
        result
    }

    /// Returns the number of bytes left in the segment for the batch being staged.
    fn remaining_bytes(&self) -> u64 {
        self.write_position.offset_limit.saturating_sub(self.write_position.offset)
    }

    /// Appends a frame to the staging buffer, which must have capacity for it.
    fn stage_frame(&mut self, mut header: WalFrameHeader, body: &[u8]) -> FramePosition {
        let start = self.staged_batch.used_bytes;
        let body_start = start + HEADER_BYTES;
        let body_end = body_start + body.len();
        let end = start + frame_bytes(body.len());
        assert!(end <= self.staged_batch.buffer.len(), "the staging buffer must have capacity for the frame");
        let bytes = self.staged_batch.buffer.as_mut_slice();
        bytes[body_start..body_end].copy_from_slice(body);
        bytes[body_end..end].fill(0);
        // Checksum the copy, so that the checksum covers exactly the bytes that are written.
        header.set_location(
            self.write_position.segment,
            self.write_position.epoch_and_batch,
            &bytes[body_start..body_end],
        );
        header.seal(self.options.log_id);
        bytes[start..body_start].copy_from_slice(header.as_bytes());
        self.staged_batch.last_frame = Some((start, header));
        self.staged_batch.used_bytes = end;
        header.position_at(self.write_position.offset + start as u64)
    }

    fn write_staged(&mut self) -> Result<(), WalError> {
        let StagedBatch { buffer, used_bytes, last_frame } = &mut self.staged_batch;
        let Some((start, mut header)) = last_frame.take() else { return Ok(()) };
        let bytes = buffer.as_mut_slice();
        header.mark_last();
        header.seal(self.options.log_id);
        bytes[start..start + HEADER_BYTES].copy_from_slice(header.as_bytes());
        let padded_bytes = used_bytes.next_multiple_of(BLOCK_BYTES);
        let zero_filled = self.write_position.zero_fill_bytes(padded_bytes).min(bytes.len() - padded_bytes);
        bytes[*used_bytes..padded_bytes + zero_filled].fill(0);

        let written = self
            .write_position
            .file
            .write_durable_at(&bytes[..padded_bytes + zero_filled], self.write_position.offset);
        written
            .map_err(WalError::io_error_mapper(&segment_file_name(self.write_position.segment), "writing"))?;
        self.write_position.written_space_end = self
            .write_position
            .written_space_end
            .max(self.write_position.offset + (padded_bytes + zero_filled) as u64);
        self.write_position.offset += padded_bytes as u64;
        self.write_position.epoch_and_batch.batch += 1;
        *used_bytes = 0;
        Ok(())
    }

    /// Continues in a new segment. The staging buffer must be empty.
    fn rotate_segment(&mut self) -> Result<(), WalError> {
        assert!(self.staged_batch.used_bytes == 0, "a batch must not span segments");
        let spare = self.spares.take_or_create()?;
        let rotated = self.rotate_into_spare(spare);
        self.poison_on_error(rotated)
    }

    /// Writes the header and the persistent control records durably to the spare file, then renames it to
    /// make it the new segment.
    fn rotate_into_spare(&mut self, spare: SpareFile) -> Result<(), WalError> {
        let segment = self.write_position.segment.next();
        let name = segment_file_name(segment);
        let (limit, when) = (self.options.segment_bytes, self.write_position.epoch_and_batch);
        let info = SegmentInfo {
            segment,
            capacity_bytes: limit,
            previous_segment_end: self.write_position.offset,
            first_epoch_and_batch: when,
        };
        let block = info.encode(self.options.log_id);
        spare
            .file
            .write_durable_at(block.as_slice(), 0)
            .map_err(WalError::io_error_mapper(&name, "writing"))?;
        let written_space_end =
            if spare.allocation == SpaceAllocation::Written { limit } else { FIRST_BATCH_OFFSET };
        self.write_position = WritePosition {
            segment,
            file: Arc::clone(&spare.file),
            offset_limit: limit,
            offset: FIRST_BATCH_OFFSET,
            written_space_end,
            epoch_and_batch: when,
        };
        self.rewrite_control_records()?;
        let renamed = self.disk.rename(&self.directory.join(&spare.name), &self.directory.join(&name));
        renamed.map_err(WalError::io_error_mapper(&name, "naming"))?;
        self.sync_directory()?;
        self.segments.insert(segment, spare.file);
        self.is_last_batch_confirmed = true;
        Ok(())
    }

    /// Rewrites the persistent control records into the current segment, so that older segments can be
    /// released.
    fn rewrite_control_records(&mut self) -> Result<(), WalError> {
        let persistent_controls = core::mem::take(&mut self.persistent_controls);
        for control in persistent_controls.controls() {
            let body = control.body();
            let frame = frame_bytes(body.len());
            if self.staged_batch.used_bytes + frame > self.staged_batch.buffer.len() {
                self.write_staged()?;
            }
            if padded_batch_bytes(self.staged_batch.used_bytes + frame) > self.remaining_bytes() {
                return Err(WalError::InvalidOptions {
                    rule: "a segment must be large enough for the persistent control records of all groups",
                });
            }
            self.stage_frame(WalFrameHeader::for_control(&control), body);
        }
        self.persistent_controls = persistent_controls;
        self.write_staged()
    }
}

/// Returns the size of a batch on disk.
fn padded_batch_bytes(bytes: usize) -> u64 {
    bytes.next_multiple_of(BLOCK_BYTES) as u64
}

/// Splits the segments among `names` into those below `from` and the rest, which must be contiguous.
fn partition_segments(
    names: &[String],
    from: SegmentNumber,
) -> Result<(Vec<SegmentNumber>, Vec<SegmentNumber>), WalError> {
    let segments = names.iter().filter_map(|name| parse_segment_file_name(name));
    let (covered, live): (Vec<_>, Vec<_>) = segments.partition(|segment| *segment < from);
    let missing = |segment| WalError::Missing { file: segment_file_name(segment) };
    let first = live.first().copied();
    if from > SegmentNumber::FIRST && first != Some(from) {
        return Err(missing(from));
    }
    for pair in live.windows(2) {
        if pair[1] != pair[0].next() {
            return Err(missing(pair[0].next()));
        }
    }
    Ok((covered, live))
}

struct RecoveredLog {
    segments: WalSegmentFiles,
    /// The position at which writing continues in a new epoch, and whether it is inside a torn batch.
    resume_position: Option<(WritePosition, bool)>,
    recovery: WalRecovery,
}

/// Reads all segments and prepares the log for writing.
fn recover(
    disk: &Arc<dyn Disk>,
    directory: &Path,
    options: &WalOptions,
    live: &[SegmentNumber],
    visit: &mut FrameVisitor<'_>,
) -> Result<RecoveredLog, WalError> {
    let (oldest_segment, current_segment) = (SegmentNumber::FIRST, SegmentNumber::FIRST);
    let recovery = WalRecovery {
        oldest_segment,
        current_segment,
        frame_count: 0,
        body_bytes: 0,
        torn_commit_position: None,
        is_new_log: live.is_empty(),
    };
    let mut recovered =
        RecoveredLog { segments: WalSegmentFiles::default(), resume_position: None, recovery };
    let mut previous: Option<SegmentFile> = None;
    for &segment in live {
        let opened = SegmentFile::open(disk.as_ref(), directory, segment, options.log_id)?;
        recovered.segments.insert(segment, Arc::clone(&opened.file));
        let info = opened.info;
        if let Some(segment_file) = previous.replace(opened) {
            segment_file.read_up_to_next_segment(&info, options.log_id, &mut recovered.recovery, visit)?;
        }
    }
    if let Some(segment_file) = previous {
        recovered.resume_position =
            Some(segment_file.read_last_segment(options.log_id, &mut recovered.recovery, visit)?);
    }
    Ok(recovered)
}

/// Ends a scan early. [`Wal::read_from`] never returns it.
#[derive(Debug, thiserror::Error)]
#[error("the callback needs no more frames")]
struct StopReading;

/// Reads all segments without changing anything.
fn read_all_segments(
    disk: &Arc<dyn Disk>,
    directory: &Path,
    options: &WalOptions,
    live: &[SegmentNumber],
    visit: &mut FrameVisitor<'_>,
) -> Result<(), WalError> {
    let open = |segment| SegmentFile::open(disk.as_ref(), directory, segment, options.log_id);
    for (index, &segment) in live.iter().enumerate() {
        let SegmentFile { name, file, info } = open(segment)?;
        let mut scanner = SegmentScanner::open(file.as_ref(), &name, info, options.log_id)?;
        match live.get(index + 1) {
            Some(&next) => scanner.scan_to(open(next)?.info.previous_segment_end, visit)?,
            None => {
                let _torn = scanner.scan_to_tail(visit)?;
            }
        }
    }
    Ok(())
}

/// An open segment file that is waiting to be read.
struct SegmentFile {
    name: String,
    file: Arc<dyn File>,
    info: SegmentInfo,
}

impl SegmentFile {
    fn open(
        disk: &dyn Disk,
        directory: &Path,
        segment: SegmentNumber,
        log_id: u64,
    ) -> Result<Self, WalError> {
        let name = segment_file_name(segment);
        let file = disk.open(&directory.join(&name)).map_err(WalError::io_error_mapper(&name, "opening"))?;
        let info = SegmentInfo::read(file.as_ref(), segment, log_id)?;
        Ok(Self { name, file, info })
    }

    /// Reads the segment up to the end offset that `next` records.
    fn read_up_to_next_segment(
        &self,
        next: &SegmentInfo,
        identity: u64,
        recovery: &mut WalRecovery,
        visit: &mut FrameVisitor<'_>,
    ) -> Result<(), WalError> {
        let mut scanner = SegmentScanner::open(self.file.as_ref(), &self.name, self.info, identity)?;
        scanner.scan_to(next.previous_segment_end, visit)?;
        scanner.add_totals_to(recovery);
        if next.first_epoch_and_batch.batch != scanner.last_epoch_and_batch.batch + 1
            || next.first_epoch_and_batch.epoch < scanner.last_epoch_and_batch.epoch
        {
            let reason = "the segment does not continue the previous one";
            return Err(WalError::Corrupt { file: segment_file_name(next.segment), offset: 0, reason });
        }
        Ok(())
    }

    /// Rewrites the last batch in place. It may exist only in the page cache: either the process was killed
    /// before its sync, or the sync failed, after which a later sync does not save the data that the kernel
    /// dropped. All earlier batches were durable before this one was started.
    fn rewrite_last_batch(&self, from: u64, to: u64) -> Result<(), WalError> {
        let bytes = to.next_multiple_of(BLOCK_BYTES as u64) - from;
        let mut batch = BlockAlignedBuffer::zeroed(usize::try_from(bytes).unwrap_or(usize::MAX));
        if bytes == 0 {
            return self.file.sync().map_err(WalError::io_error_mapper(&self.name, "syncing"));
        }
        self.file
            .read_at(batch.as_mut_slice(), from)
            .map_err(WalError::io_error_mapper(&self.name, "reading"))?;
        self.file
            .write_durable_at(batch.as_slice(), from)
            .map_err(WalError::io_error_mapper(&self.name, "writing"))
    }

    /// Reads the last segment up to its tail.
    fn read_last_segment(
        self,
        identity: u64,
        recovery: &mut WalRecovery,
        visit: &mut FrameVisitor<'_>,
    ) -> Result<(WritePosition, bool), WalError> {
        let segment = self.info.segment;
        let mut scanner = SegmentScanner::open(self.file.as_ref(), &self.name, self.info, identity)?;
        recovery.torn_commit_position = scanner.scan_to_tail(visit)?;
        scanner.add_totals_to(recovery);
        self.rewrite_last_batch(scanner.batch_start, scanner.offset)?;
        let epoch_and_batch = EpochAndBatch {
            epoch: scanner.last_epoch_and_batch.epoch + 1,
            batch: scanner.last_epoch_and_batch.batch + 1,
        };
        let (offset, is_mid_batch) = (scanner.offset, scanner.is_mid_batch);
        let offset_limit = self.info.capacity_bytes;
        Ok((
            WritePosition {
                segment,
                file: self.file,
                offset_limit,
                offset,
                written_space_end: offset,
                epoch_and_batch,
            },
            is_mid_batch,
        ))
    }
}
