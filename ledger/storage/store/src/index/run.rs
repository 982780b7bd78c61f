//! A run: one file with the sorted index entries of a range of segments.
//!
//! ```text
//! header      magic, format, first segment                            16 bytes
//! blocks      256 entries each: fingerprints, record numbers counted from the run's first
//! filter      the filter's lines
//! directory   segments, entries, spans of ids, ends and first fingerprints of the blocks, spans by class,
//!             ranges of ascending ids
//! trailer     the directory's offset, first segment, reader's format, magic    40 bytes
//! ```
//!
//! As in a segment, every section has a crc32c over its position and bytes.

use super::filter::{CACHE_LINE_BYTES, RunBloomFilter};
use super::key::{IndexKey, KeyKind};
use super::ranges::IdRanges;
use super::spans::{IdSpans, IdSpansByRole};
use crate::disk::File;
use crate::segment::{
    ByteCursor, FileSection, JournalError, MalformedError, SectionColumns, SectionReadContext,
    encode_columns, first_record, put_varint, seal, u32_to_usize, usize_to_u32,
};
use fen_book::{CHUNK_RECORDS, RecordNumber};
use parking_lot::Mutex;
use std::ops::{Range, RangeInclusive};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use zerocopy::{FromBytes, Immutable, IntoBytes};

/// The format version that this release writes in the header, and the newest that it reads.
const FORMAT_VERSION: u32 = 3;
/// The oldest format whose readers understand a run without ranges. It is in the trailer, where readers check it. Format 2
/// only appends the spans by class to the directory, so a node can still be rolled back. Ranges need format 3.
const READER_FORMAT_MIN: u32 = 1;
const MAGIC: [u8; 8] = *b"FEN-RUNS";
const HEADER_BYTES: u64 = 16;
pub(super) const TRAILER_BYTES: usize = 40;
/// The number of entries per block.
pub(crate) const ENTRIES_PER_BLOCK: usize = 256;
/// The amount of completed blocks to buffer before writing.
const WRITE_BUFFER_BYTES: usize = 1 << 20;

/// Returns the file name of a run from its first and last segment, such as `00000008-00000015.run`.
pub(crate) fn run_name(segments: &RangeInclusive<u32>) -> String {
    format!("{:08}-{:08}.run", segments.start(), segments.end())
}

/// Parses a run's file name into its segment range. Returns `None` for any other name.
pub(crate) fn parse_run_name(name: &str) -> Option<RangeInclusive<u32>> {
    let (first, last) = name.strip_suffix(".run")?.split_once('-')?;
    let segments = first.parse().ok()?..=last.parse().ok()?;
    (run_name(&segments) == name && !segments.is_empty()).then_some(segments)
}

/// An entry: a fingerprint and a record number relative to the run's first record.
pub(crate) type RunEntry = (u64, u64);

/// The metadata of a run that is known before its entries are written.
#[derive(Clone, Debug)]
pub(crate) struct RunMetadata {
    pub(crate) segments: RangeInclusive<u32>,
    pub(crate) entry_count: u64,
    pub(crate) id_bounds_by_role: IdSpansByRole,
    pub(crate) ascending_id_ranges: IdRanges,
}

impl RunMetadata {
    /// Returns the metadata for the merge of several adjacent runs.
    pub(crate) fn for_merged_runs(runs: &[Arc<JournalIndexRun>]) -> Option<Self> {
        let (first, last) = (runs.first()?, runs.last()?);
        let segments = *first.segment_range().start()..=*last.segment_range().end();
        let ascending_id_ranges = IdRanges::merged(runs.iter().map(|run| run.id_ranges()));
        let mut metadata = Self {
            segments,
            entry_count: 0,
            id_bounds_by_role: IdSpansByRole::default(),
            ascending_id_ranges,
        };
        for run in runs {
            metadata.entry_count += run.metadata.entry_count;
            metadata.id_bounds_by_role.merge_from(&run.metadata.id_bounds_by_role);
        }
        Some(metadata)
    }
}

/// Writes a run from entries in sorted order.
pub(crate) struct RunWriter<W> {
    metadata: RunMetadata,
    /// The sink for the file's bytes.
    sink: W,
    buffer: Vec<u8>,
    bytes_written: u64,
    pending_entries: Vec<RunEntry>,
    first_fingerprints: Vec<u64>,
    block_ends: Vec<u64>,
    filter: RunBloomFilter,
}

impl<E, W: FnMut(&[u8]) -> Result<(), E>> RunWriter<W> {
    pub(crate) fn new(metadata: RunMetadata, sink: W) -> Self {
        let first = *metadata.segments.start();
        let filter = RunBloomFilter::sized_for_keys(metadata.entry_count);
        let mut buffer = Vec::with_capacity(2 * WRITE_BUFFER_BYTES);
        buffer.extend_from_slice(&MAGIC);
        buffer.extend_from_slice(&FORMAT_VERSION.to_le_bytes());
        buffer.extend_from_slice(&first.to_le_bytes());
        let pending_entries = Vec::with_capacity(ENTRIES_PER_BLOCK);
        Self {
            metadata,
            sink,
            buffer,
            bytes_written: 0,
            pending_entries,
            first_fingerprints: Vec::new(),
            block_ends: Vec::new(),
            filter,
        }
    }

    fn first_segment(&self) -> u32 {
        *self.metadata.segments.start()
    }

    fn end_offset(&self) -> u64 {
        self.bytes_written + self.buffer.len() as u64
    }

    fn flush(&mut self) -> Result<(), E> {
        (self.sink)(&self.buffer)?;
        self.bytes_written = self.end_offset();
        self.buffer.clear();
        Ok(())
    }

    /// Adds the next entry, which must not be smaller than the previous one.
    pub(crate) fn add_entry(&mut self, entry: RunEntry) -> Result<(), E> {
        self.filter.insert(entry.0);
        self.pending_entries.push(entry);
        if self.pending_entries.len() == ENTRIES_PER_BLOCK { self.write_block() } else { Ok(()) }
    }

    fn write_block(&mut self) -> Result<(), E> {
        assert!(self.pending_entries.is_sorted(), "a run's entries are sorted");
        let Some((first, _)) = self.pending_entries.first() else { return Ok(()) };
        self.first_fingerprints.push(*first);
        let fingerprints: Vec<u64> = self.pending_entries.iter().map(|entry| entry.0).collect();
        let numbers: Vec<u64> = self.pending_entries.iter().map(|entry| entry.1).collect();
        self.pending_entries.clear();
        let start = self.buffer.len();
        encode_columns(&[&fingerprints[..], &numbers[..]], &mut self.buffer);
        seal(
            FileSection::Block(usize_to_u32(self.block_ends.len())),
            self.first_segment(),
            start,
            &mut self.buffer,
        );
        self.block_ends.push(self.end_offset());
        if self.buffer.len() >= WRITE_BUFFER_BYTES { self.flush() } else { Ok(()) }
    }

    /// Writes the last block, the filter, the directory and the trailer.
    pub(crate) fn finish(mut self) -> Result<(), E> {
        self.write_block()?;
        self.flush()?;
        let first = self.first_segment();
        self.buffer.extend_from_slice(self.filter.bytes());
        seal(FileSection::BloomFilter, first, 0, &mut self.buffer);
        self.flush()?;
        let start = self.bytes_written;
        put_varint(u128::from(*self.metadata.segments.end()), &mut self.buffer);
        put_varint(u128::from(self.metadata.entry_count), &mut self.buffer);
        self.metadata.id_bounds_by_role.encode_overall_spans(&mut self.buffer);
        for (block_ends, first_fingerprints) in
            self.block_ends.chunks(ENTRIES_PER_BLOCK).zip(self.first_fingerprints.chunks(ENTRIES_PER_BLOCK))
        {
            encode_columns(&[block_ends, first_fingerprints], &mut self.buffer);
        }
        self.metadata.id_bounds_by_role.encode_id_ranges_by_bit_length(&mut self.buffer);
        self.metadata.ascending_id_ranges.encode(&mut self.buffer);
        seal(FileSection::Directory, first, 0, &mut self.buffer);
        let reader_format =
            if self.metadata.ascending_id_ranges.is_empty() { READER_FORMAT_MIN } else { FORMAT_VERSION };
        let mut trailer = RunTrailer {
            directory_start: start,
            directory_length: self.buffer.len() as u64,
            first_segment: first,
            reader_format,
            checksum: 0,
            zero_padding: 0,
            magic: MAGIC,
        };
        trailer.checksum = trailer.expected_checksum();
        self.buffer.extend_from_slice(trailer.as_bytes());
        self.flush()
    }
}

/// An open run. Its directory is in memory, its filter is loaded on demand, and its entries stay on disk.
pub(crate) struct JournalIndexRun {
    file: Arc<dyn File>,
    path: PathBuf,
    metadata: RunMetadata,
    first_fingerprints: Vec<u64>,
    pub(super) block_ends: Vec<u64>,
    /// The byte range of the filter: a whole number of lines plus a checksum.
    pub(super) filter_byte_range: Range<u64>,
    filter: Mutex<Option<Arc<RunBloomFilter>>>,
    shared_filter: OnceLock<Arc<RunBloomFilter>>,
}

impl std::fmt::Debug for JournalIndexRun {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Run").field("path", &self.path).finish_non_exhaustive()
    }
}

impl JournalIndexRun {
    /// Returns the number of the first record that the run covers.
    pub(crate) fn first_record_number(&self) -> RecordNumber {
        RecordNumber::new(u64::from(*self.metadata.segments.start()) * CHUNK_RECORDS as u64)
    }

    /// Opens a run, reading and validating its trailer and directory.
    pub(crate) fn open(file: Arc<dyn File>, path: &Path) -> Result<Self, JournalError> {
        let size = file.size().map_err(|source| JournalError::from_io(path, "reading its size", source))?;
        let source = SectionReadContext { file: &*file, path, segment_number: 0 };
        let (range, first) = read_trailer(&source, size)?;
        let source = SectionReadContext { segment_number: first, ..source };
        let body = source.read(FileSection::Directory, &range)?;
        let mut cursor = ByteCursor::new(body.bytes(), body.unpadded_length());
        let (metadata, block_ends, first_fingerprints) = parse_directory(&mut cursor, body.bytes(), first)
            .map_err(|malformed| source.malformed_error(FileSection::Directory, range.start, malformed))?;
        let blocks_end = block_ends.last().copied().unwrap_or(HEADER_BYTES);
        let in_order = block_ends.is_sorted_by(|a, b| a < b)
            && block_ends.first().is_none_or(|end| *end > HEADER_BYTES)
            && first_fingerprints.is_sorted()
            && range.start.checked_sub(blocks_end).is_some_and(|length| length > 4 && length % 64 == 4);
        if !in_order {
            return Err(source.corruption_error(
                FileSection::Directory,
                range.start,
                "its sections are not contiguous and in order",
            ));
        }
        let filter_byte_range = blocks_end..range.start;
        Ok(Self {
            path: path.to_path_buf(),
            metadata,
            first_fingerprints,
            block_ends,
            filter_byte_range,
            filter: Mutex::default(),
            shared_filter: OnceLock::new(),
            file,
        })
    }

    /// Returns the segments that the run covers.
    pub(crate) fn segment_range(&self) -> &RangeInclusive<u32> {
        &self.metadata.segments
    }

    /// Returns the number of segments that the run covers.
    pub(crate) fn segment_count(&self) -> u32 {
        self.metadata.segments.end() - self.metadata.segments.start() + 1
    }

    /// Returns the path of the run's file.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the number of entries.
    pub(crate) fn entry_count(&self) -> u64 {
        self.metadata.entry_count
    }

    pub(crate) fn id_ranges(&self) -> &IdRanges {
        &self.metadata.ascending_id_ranges
    }

    pub(crate) fn block_count(&self) -> u32 {
        usize_to_u32(self.block_ends.len())
    }

    /// Returns whether the run may contain, in this role, an id within these ranges.
    pub(crate) fn may_contain_ids(&self, kind: KeyKind, ids: &IdSpans) -> bool {
        self.metadata.id_bounds_by_role.for_role(kind).intersects(ids)
    }

    /// Returns whether the id ranges of the two runs overlap in either role.
    pub(super) fn has_overlapping_ids(&self, other: &Self) -> bool {
        self.metadata.id_bounds_by_role.intersects(&other.metadata.id_bounds_by_role)
    }

    /// Reads and verifies all blocks and the filter.
    pub(crate) fn verify(&self) -> Result<(), JournalError> {
        (0..self.block_count()).try_for_each(|number| self.read_block(number).map(drop))?;
        self.read_filter().map(drop)
    }

    /// Reads and verifies the share of the blocks that falls to one of the run's segments. The last segment's share
    /// includes the filter, so all shares together check the same as [`Self::verify`].
    pub(crate) fn verify_share(&self, segment: u32) -> Result<(), JournalError> {
        let blocks_per_share = self.block_count().div_ceil(self.segment_count());
        let first = (segment - self.metadata.segments.start()) * blocks_per_share;
        let end = (first + blocks_per_share).min(self.block_count());
        (first..end).try_for_each(|number| self.read_block(number).map(drop))?;
        if segment == *self.metadata.segments.end() { self.read_filter().map(drop) } else { Ok(()) }
    }

    /// Returns whether the key is within the run's id range for its role.
    #[inline]
    pub(crate) fn may_contain(&self, key: IndexKey) -> bool {
        self.metadata.id_bounds_by_role.for_role(key.kind()).contains(key.id())
    }

    fn section_read_context(&self) -> SectionReadContext<'_> {
        SectionReadContext {
            file: &*self.file,
            path: &self.path,
            segment_number: *self.metadata.segments.start(),
        }
    }

    /// Returns the size of the filter in bytes.
    pub(super) fn filter_bytes(&self) -> u64 {
        self.filter_byte_range.end - self.filter_byte_range.start - 4
    }

    fn read_filter(&self) -> Result<RunBloomFilter, JournalError> {
        let bytes = usize::try_from(self.filter_bytes()).unwrap_or(0);
        let source = self.section_read_context();
        let read =
            |out: &mut [u8]| source.read_into(FileSection::BloomFilter, self.filter_byte_range.start, out);
        RunBloomFilter::read_with(bytes / CACHE_LINE_BYTES * CACHE_LINE_BYTES, read)
    }

    /// Returns the filter, loading it unless it is in memory.
    pub(super) fn load_filter(&self) -> Result<Arc<RunBloomFilter>, JournalError> {
        let mut cached = self.filter.lock();
        if let Some(filter) = &*cached {
            return Ok(Arc::clone(filter));
        }
        Ok(Arc::clone(cached.insert(Arc::new(self.read_filter()?))))
    }

    /// Frees the filter.
    pub(super) fn release_filter(&self) {
        *self.filter.lock() = None;
    }

    /// Returns the filter shared with adjacent runs, if any. A key that fails it is in none of them.
    pub(crate) fn shared_filter(&self) -> Option<&Arc<RunBloomFilter>> {
        self.shared_filter.get()
    }

    /// Sets a filter that covers this run and its neighbours. Has no effect if one is already set.
    pub(super) fn set_shared_filter(&self, filter: &Arc<RunBloomFilter>) {
        let _already_set = self.shared_filter.set(Arc::clone(filter));
    }

    /// Reads a block of entries.
    pub(crate) fn read_block(&self, number: u32) -> Result<RunBlock, JournalError> {
        let section = FileSection::Block(number);
        let index = u32_to_usize(number);
        let start = index.checked_sub(1).map_or(HEADER_BYTES, |before| self.block_ends[before]);
        let range = start..self.block_ends[index];
        let source = self.section_read_context();
        let body = source.read(section, &range)?;
        let capacity = self.block_ends.len() * ENTRIES_PER_BLOCK;
        let entries = usize::try_from(self.metadata.entry_count).unwrap_or(capacity);
        let entry_count = entries.saturating_sub(index * ENTRIES_PER_BLOCK).min(ENTRIES_PER_BLOCK);
        let columns =
            SectionColumns::parse(&mut ByteCursor::new(body.bytes(), body.unpadded_length()), entry_count)
                .map_err(|malformed| source.malformed_error(section, range.start, malformed))?;
        Ok(RunBlock { body, columns, entry_count })
    }

    /// Returns the error for a file whose segments do not match its name.
    pub(crate) fn name_mismatch_error(&self) -> JournalError {
        self.section_read_context().corruption_error(
            FileSection::HeaderOrTrailer,
            0,
            "its segments do not match its name",
        )
    }

    /// Returns the error for a block whose entries are not sorted.
    pub(crate) fn out_of_order_error(&self, number: u32) -> JournalError {
        self.section_read_context().corruption_error(
            FileSection::Block(number),
            0,
            "its entries are out of order",
        )
    }

    /// Calls the callback with every record number stored under the key's fingerprint.
    pub(crate) fn for_each_candidate(
        &self,
        key: IndexKey,
        mut on_candidate: impl FnMut(RecordNumber),
    ) -> Result<(), JournalError> {
        let target = key.fingerprint();
        let base = first_record(*self.metadata.segments.start()).get();
        // Matching entries may start at the end of the block before the first one that begins with this
        // fingerprint.
        let begin = self.first_fingerprints.partition_point(|first| *first < target).saturating_sub(1);
        for index in begin..self.first_fingerprints.len() {
            if self.first_fingerprints[index] > target {
                break;
            }
            let block = self.read_block(usize_to_u32(index))?;
            for row in block.lower_bound(target)..block.entry_count {
                let (fingerprint, number) = block.entry(row);
                if fingerprint != target {
                    break;
                }
                on_candidate(RecordNumber::new(base.saturating_add(number)));
            }
        }
        Ok(())
    }
}

/// A block of entries read from disk.
pub(crate) struct RunBlock {
    body: crate::segment::SectionBody,
    columns: SectionColumns<2>,
    entry_count: usize,
}

impl RunBlock {
    pub(crate) fn count(&self) -> usize {
        self.entry_count
    }

    #[inline]
    pub(crate) fn entry(&self, row: usize) -> RunEntry {
        let bytes = self.body.bytes();
        (self.columns.get(bytes, 0, row), self.columns.get(bytes, 1, row))
    }

    /// Appends all entries, adding `base` to each record number.
    pub(super) fn append_entries_to(&self, base: u64, entries: &mut Vec<RunEntry>) {
        let (mut fingerprints, mut numbers) = ([0; ENTRIES_PER_BLOCK], [0; ENTRIES_PER_BLOCK]);
        let (fingerprints, numbers) =
            (&mut fingerprints[..self.entry_count], &mut numbers[..self.entry_count]);
        self.columns.column(0).fill(self.body.bytes(), fingerprints);
        self.columns.column(1).fill(self.body.bytes(), numbers);
        let rows = fingerprints.iter().zip(&*numbers);
        entries.extend(rows.map(|(fingerprint, number)| (*fingerprint, number.saturating_add(base))));
    }

    /// Returns the first row whose fingerprint is at least the given one.
    fn lower_bound(&self, target: u64) -> usize {
        let (mut low, mut high) = (0, self.entry_count);
        while low < high {
            let middle = low.midpoint(high);
            if self.columns.get(self.body.bytes(), 0, middle) < target {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }
}

fn parse_directory(
    cursor: &mut ByteCursor<'_>,
    bytes: &[u8],
    first: u32,
) -> Result<(RunMetadata, Vec<u64>, Vec<u64>), MalformedError> {
    let begin = cursor.malformed_error();
    let last = u32::try_from(cursor.read_varint()?).map_err(|_| begin)?;
    let entry_count = cursor.read_varint()?;
    let overall = IdSpansByRole::decode_overall_spans(cursor)?;
    // A record has at most two entries.
    let records = u64::from(last.checked_sub(first).ok_or(begin)?).saturating_add(1) << 16;
    if entry_count > 2 * records {
        return Err(begin);
    }
    let blocks = usize::try_from(entry_count.div_ceil(ENTRIES_PER_BLOCK as u64)).map_err(|_| begin)?;
    let (mut block_ends, mut first_fingerprints) = (Vec::new(), Vec::new());
    for group in (0..blocks).step_by(ENTRIES_PER_BLOCK) {
        let rows = (blocks - group).min(ENTRIES_PER_BLOCK);
        let columns: SectionColumns<2> = SectionColumns::parse(cursor, rows)?;
        block_ends.extend((0..rows).map(|row| columns.get(bytes, 0, row)));
        first_fingerprints.extend((0..rows).map(|row| columns.get(bytes, 1, row)));
    }
    let id_bounds_by_role =
        if cursor.is_at_end() { overall } else { IdSpansByRole::decode_id_ranges_by_bit_length(cursor)? };
    let ascending_id_ranges = IdRanges::decode(cursor, &(first..=last))?;
    Ok((
        RunMetadata { segments: first..=last, entry_count, id_bounds_by_role, ascending_id_ranges },
        block_ends,
        first_fingerprints,
    ))
}

/// The little-endian trailer at the end of a run.
#[derive(FromBytes, IntoBytes, Immutable)]
#[repr(C)]
struct RunTrailer {
    directory_start: u64,
    directory_length: u64,
    first_segment: u32,
    reader_format: u32,
    /// The crc32c of the preceding fields.
    checksum: u32,
    zero_padding: u32,
    magic: [u8; 8],
}

const _: () = assert!(size_of::<RunTrailer>() == TRAILER_BYTES);

impl RunTrailer {
    fn expected_checksum(&self) -> u32 {
        crc32c::crc32c(&self.as_bytes()[..std::mem::offset_of!(Self, checksum)])
    }
}

/// Reads the trailer and returns the directory's byte range and the first segment.
fn read_trailer(source_file: &SectionReadContext<'_>, size: u64) -> Result<(Range<u64>, u32), JournalError> {
    let (trailer, offset) = source_file.read_trailer::<RunTrailer>(size)?;
    let corrupt = |reason| Err(source_file.corruption_error(FileSection::HeaderOrTrailer, offset, reason));
    if trailer.magic != MAGIC {
        return corrupt("it does not end with the magic number of an index run");
    }
    if trailer.checksum != trailer.expected_checksum() {
        return corrupt("its checksum differs");
    }
    if trailer.reader_format > FORMAT_VERSION {
        let (file, found) = (source_file.path.to_path_buf(), trailer.reader_format);
        return Err(JournalError::UnsupportedFormat { file, found, supported: FORMAT_VERSION });
    }
    if trailer.directory_start.checked_add(trailer.directory_length) != Some(offset) {
        return corrupt("its directory offset is invalid");
    }
    Ok((trailer.directory_start..offset, trailer.first_segment))
}
