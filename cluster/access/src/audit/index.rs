//! The index of a closed log file, which maps principals and subjects to line offsets. A query for one
//! customer over a year then costs reads proportional to the number of files, not lines.
//!
//! ```text
//! FENAUDX1   the entry count, as u64
//! fences     the key of every 1,024th entry, as u32
//! entries    key and offset of a line, both u32, ascending
//! ```
//! A key is a hash, so every line found through it is still checked against the query. The index can be
//! rebuilt at any time.

use super::AuditEntry;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, BufWriter, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

const MAGIC: &[u8; 8] = b"FENAUDX1";
const HEADER_BYTES: u64 = 16;
/// The number of entries in a block. The sparse index stores one key for each block.
const INDEX_ENTRIES_PER_BLOCK: usize = 1_024;
const ENTRY_BYTES: usize = 8;

/// An index entry: a key and the offset of a line.
pub(super) type IndexEntry = (u32, u32);

/// Returns the path of a log file's index.
pub(super) fn index_path(log_path: &Path) -> PathBuf {
    log_path.with_extension("idx")
}

/// Returns the audit log index key, a hash, of a principal's name or a subject.
pub(super) fn index_key(text: &str) -> u32 {
    // FNV-1a, which must stay the same in every release.
    let hash = text.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    u32::try_from((hash ^ hash >> 32) & 0xffff_ffff).unwrap_or(u32::MAX)
}

/// Extracts the subjects from a text: numbers, message ids, serials and principals. Amounts are excluded
/// because they contain a point or commas. An account id also yields its customer, and `person/li` also
/// yields `li`.
pub fn extract_search_terms(about: &str) -> Vec<String> {
    let is_edge = |character: char| ",;:()'\"".contains(character);
    let words = about.split_whitespace().map(|word| word.trim_matches(is_edge));
    let is_name = |word: &&str| {
        let has_digit = word.chars().any(|character| character.is_ascii_digit());
        word.contains('/') || has_digit && !word.contains([',', '.'])
    };
    let mut extracted = Vec::new();
    for word in words.filter(is_name) {
        let customer = word.parse::<u128>().map_or(0, |id| id >> 64);
        if customer != 0 {
            extracted.push(customer.to_string());
        }
        extracted.extend(word.split_once('/').map(|(_, name)| name.to_owned()));
        extracted.push(word.to_owned());
    }
    extracted
}

/// Returns the subject of a query: the last subject in it, or else its last word.
pub fn query_search_term(query: &str) -> Option<String> {
    extract_search_terms(query).pop().or_else(|| query.split_whitespace().next_back().map(str::to_owned))
}

/// Returns all keys under which an audit log line is indexed.
pub(super) fn entry_index_keys(entry: &AuditEntry) -> impl Iterator<Item = u32> {
    let names = [&entry.principal, &entry.approved_by]
        .into_iter()
        .filter(|name| !name.is_empty())
        .map(|name| index_key(name));
    names.chain(extract_search_terms(&entry.subject).into_iter().map(|subject| index_key(&subject)))
}

/// Builds the index entries by reading a log file.
pub(super) fn build_index_entries(log_path: &Path) -> io::Result<Vec<IndexEntry>> {
    let (mut line_entries, mut position, mut line) = (Vec::new(), 0_u64, Vec::new());
    let mut file = BufReader::new(File::open(log_path)?);
    loop {
        line.clear();
        let length = file.read_until(b'\n', &mut line)?;
        if length == 0 {
            return Ok(line_entries);
        }
        if let (Ok(entry), Ok(offset)) =
            (serde_json::from_slice::<AuditEntry>(&line), u32::try_from(position))
        {
            line_entries.extend(entry_index_keys(&entry).map(|key| (key, offset)));
        }
        position += length as u64;
    }
}

/// Writes the index of a log file atomically.
pub(super) fn write(log_path: &Path, mut line_entries: Vec<IndexEntry>) -> io::Result<()> {
    line_entries.sort_unstable();
    line_entries.dedup();
    let path = index_path(log_path);
    let temp_path = path.with_extension("idx-draft");
    let mut out = BufWriter::new(File::create(&temp_path)?);
    out.write_all(MAGIC)?;
    out.write_all(&(line_entries.len() as u64).to_le_bytes())?;
    for (key, _) in line_entries.iter().step_by(INDEX_ENTRIES_PER_BLOCK) {
        out.write_all(&key.to_le_bytes())?;
    }
    for (key, offset) in &line_entries {
        out.write_all(&key.to_le_bytes())?;
        out.write_all(&offset.to_le_bytes())?;
    }
    out.into_inner().map_err(io::IntoInnerError::into_error)?;
    std::fs::rename(temp_path, path)
}

fn read_u32(bytes: &[u8]) -> u32 {
    bytes.first_chunk::<4>().map_or(0, |bytes| u32::from_le_bytes(*bytes))
}

/// Returns the offsets of a key's lines in ascending order, or `None` if the file has no index yet.
pub(super) fn find_line_offsets_for_key(log_path: &Path, target_key: u32) -> io::Result<Option<Vec<u32>>> {
    let index = match File::open(index_path(log_path)) {
        Ok(index) => index,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let mut header = [0; 16];
    if index.read_exact_at(&mut header, 0).is_err() || !header.starts_with(MAGIC) {
        return Ok(None);
    }
    let count =
        usize::try_from(u64::from_le_bytes(*header.last_chunk::<8>().unwrap_or(&[0; 8]))).unwrap_or(0);
    let mut fences = vec![0; count.div_ceil(INDEX_ENTRIES_PER_BLOCK) * 4];
    index.read_exact_at(&mut fences, HEADER_BYTES)?;
    // The first match may be at the end of the block before the first fence that is at least the key.
    let fences: Vec<u32> = fences.as_chunks().0.iter().copied().map(u32::from_le_bytes).collect();
    let mut block = fences.partition_point(|fence| *fence < target_key).saturating_sub(1);
    let entries = HEADER_BYTES + fences.len() as u64 * 4;
    let mut found = Vec::new();
    while block < fences.len() && fences[block] <= target_key {
        let length = INDEX_ENTRIES_PER_BLOCK.min(count - block * INDEX_ENTRIES_PER_BLOCK) * ENTRY_BYTES;
        let mut bytes = vec![0; length];
        index.read_exact_at(&mut bytes, entries + (block * INDEX_ENTRIES_PER_BLOCK * ENTRY_BYTES) as u64)?;
        let line_entries =
            bytes.as_chunks::<ENTRY_BYTES>().0.iter().filter(|entry| read_u32(*entry) == target_key);
        found.extend(line_entries.map(|entry| read_u32(&entry[4..])));
        block += 1;
    }
    Ok(Some(found))
}
