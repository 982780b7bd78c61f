//! Manifests, which store the slot, checksum and hash of each page, and the writer's header.
//!
//! On-disk format: a fixed 64-byte prefix, the header, and one 32-byte entry per page in id order, all
//! covered by one checksum. A manifest is written to a temporary file, synced and renamed, so it appears
//! atomically.

use super::{
    CheckpointError, HEADER_BYTES_MAX, PAGE_BYTES, PageId, PageLocation, SLOT_BYTES, TEMP_MANIFEST_NAME,
};
use crate::disk::Disk;
use std::collections::BTreeMap;
use std::path::Path;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The format that this release writes, and the newest that it reads. Its pages may be packed by column.
pub(super) const FORMAT_VERSION: u32 = 3;

/// The format of releases 0.2.0 and 0.3.0: pages are uncompressed or LZ4 blocks.
const LZ4_FORMAT_VERSION: u32 = 2;

/// The format of release 0.1.0: uncompressed pages in page-sized slots.
const UNCOMPRESSED_FORMAT_VERSION: u32 = 1;

/// The number of current slots per slot of that legacy format.
const SLOTS_PER_LEGACY_SLOT: usize = PAGE_BYTES / SLOT_BYTES;

const MAGIC: [u8; 8] = *b"FEN-PAGE";
const FILE_NAME_PREFIX: &str = "MANIFEST-";

/// Returns the file name of a generation's manifest.
pub(super) fn manifest_file_name(generation: u64) -> String {
    format!("{FILE_NAME_PREFIX}{generation:020}")
}

/// Returns the generation number if `name` is a manifest's file name.
pub(super) fn parse_generation_number(name: &str) -> Option<u64> {
    let number = name.strip_prefix(FILE_NAME_PREFIX)?.parse().ok()?;
    (manifest_file_name(number) == name).then_some(number)
}

#[derive(Clone, Copy, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
struct ManifestPrefix {
    magic: [u8; 8],
    version: u32,
    /// See [`checksum`].
    checksum: u32,
    generation: u64,
    page_count: u64,
    header_bytes: u32,
    zero_padding: [u8; 28],
}

const MANIFEST_PREFIX_BYTES: usize = 64;
const CHECKSUMMED_START_OFFSET: usize = 16;
const _: () = assert!(size_of::<ManifestPrefix>() == MANIFEST_PREFIX_BYTES);

#[derive(Clone, Copy, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
struct PageEntry {
    hash: [u8; 16],
    table: u16,
    /// The compressed size of the page, or 0 if it is uncompressed.
    compressed_bytes: u16,
    page: u32,
    first_slot: u32,
    checksum: u32,
}

const ENTRY_BYTES: usize = 32;
const _: () = assert!(size_of::<PageEntry>() == ENTRY_BYTES);

/// Returns the checksum of everything after its own field. From version 3 it covers the version too.
fn checksum(version: u32, manifest: &[u8]) -> u32 {
    crc32c::crc32c_append(
        if version > LZ4_FORMAT_VERSION { version } else { 0 },
        &manifest[CHECKSUMMED_START_OFFSET..],
    )
}

/// The contents of a manifest.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Manifest {
    pub(super) generation: u64,
    pub(super) caller_header: Vec<u8>,
    pub(super) pages: BTreeMap<PageId, PageLocation>,
}

impl Manifest {
    pub(super) fn encode(&self) -> Vec<u8> {
        assert!(
            self.caller_header.len() <= HEADER_BYTES_MAX,
            "the header size was already checked against the limit"
        );
        let mut bytes = Vec::with_capacity(
            MANIFEST_PREFIX_BYTES + self.caller_header.len() + self.pages.len() * ENTRY_BYTES,
        );
        let mut head = ManifestPrefix {
            magic: MAGIC,
            version: FORMAT_VERSION,
            checksum: 0,
            generation: self.generation,
            page_count: self.pages.len() as u64,
            header_bytes: u32::try_from(self.caller_header.len()).unwrap_or(u32::MAX),
            zero_padding: [0; 28],
        };
        bytes.extend_from_slice(head.as_bytes());
        bytes.extend_from_slice(&self.caller_header);
        for (id, location) in &self.pages {
            let PageLocation { first_slot: slot, stored_bytes: stored, checksum, hash } = *location;
            // An uncompressed page has 2^16 bytes, which is stored as 0.
            let compressed_bytes = u16::try_from(stored).unwrap_or(0);
            let item = PageEntry {
                hash,
                table: id.table,
                compressed_bytes,
                page: id.page,
                first_slot: slot,
                checksum,
            };
            bytes.extend_from_slice(item.as_bytes());
        }
        head.checksum = checksum(head.version, &bytes);
        bytes[..MANIFEST_PREFIX_BYTES].copy_from_slice(head.as_bytes());
        bytes
    }

    /// Decodes the contents of the manifest file for `generation`.
    pub(super) fn decode(bytes: &[u8], generation: u64) -> Result<Self, CheckpointError> {
        let file = manifest_file_name(generation);
        let corrupt = |reason| CheckpointError::Corrupt { file: file.clone(), reason };
        let Ok((head, rest)) = ManifestPrefix::read_from_prefix(bytes) else {
            return Err(corrupt("it is too short to be a manifest"));
        };
        if head.magic != MAGIC {
            return Err(corrupt("it is not a manifest"));
        }
        if head.version > FORMAT_VERSION {
            return Err(CheckpointError::NewerFormat {
                file,
                found: head.version,
                supported: FORMAT_VERSION,
            });
        }
        if head.version == 0 || head.checksum != checksum(head.version, bytes) {
            return Err(corrupt("its checksum does not match"));
        }
        if head.generation != generation || generation == 0 {
            return Err(corrupt("its generation number does not match its file name"));
        }
        let header_bytes = usize::try_from(head.header_bytes).unwrap_or(usize::MAX);
        if header_bytes > HEADER_BYTES_MAX || header_bytes > rest.len() {
            return Err(corrupt("its header is too long"));
        }
        let (header, items) = rest.split_at(header_bytes);
        let (items, remainder) = items.as_chunks::<ENTRY_BYTES>();
        if items.len() as u64 != head.page_count || !remainder.is_empty() {
            return Err(corrupt("its length does not match its page count"));
        }
        let slot_scale = if head.version == UNCOMPRESSED_FORMAT_VERSION {
            u32::try_from(SLOTS_PER_LEGACY_SLOT).unwrap_or(0)
        } else {
            1
        };
        let pages =
            decode_page_entries(items, slot_scale).ok_or_else(|| corrupt("its pages are out of order"))?;
        Ok(Self { generation, caller_header: header.to_owned(), pages })
    }

    /// Reads the manifest of a generation.
    pub(super) fn read(disk: &dyn Disk, directory: &Path, generation: u64) -> Result<Self, CheckpointError> {
        let name = manifest_file_name(generation);
        let file =
            disk.open(&directory.join(&name)).map_err(CheckpointError::map_disk_error(&name, "opening"))?;
        Self::decode(&file.read_all().map_err(CheckpointError::map_disk_error(&name, "reading"))?, generation)
    }

    /// Writes the manifest atomically and durably.
    pub(super) fn write(&self, disk: &dyn Disk, directory: &Path) -> Result<(), CheckpointError> {
        let (temp_path, name) = (directory.join(TEMP_MANIFEST_NAME), manifest_file_name(self.generation));
        disk.remove_if_present(&temp_path)
            .map_err(CheckpointError::map_disk_error(TEMP_MANIFEST_NAME, "removing"))?;
        let file = disk
            .create(&temp_path)
            .map_err(CheckpointError::map_disk_error(TEMP_MANIFEST_NAME, "creating"))?;
        file.write_at(&self.encode(), 0)
            .map_err(CheckpointError::map_disk_error(TEMP_MANIFEST_NAME, "writing"))?;
        file.sync().map_err(CheckpointError::map_sync_or_rename_error(TEMP_MANIFEST_NAME, "syncing"))?;
        let swapped = disk.rename(&temp_path, &directory.join(&name)).and_then(|()| disk.sync_dir(directory));
        swapped.map_err(CheckpointError::map_sync_or_rename_error(&name, "naming"))
    }
}

/// Decodes the page entries if their ids are strictly ascending. Slot numbers are multiplied by the given
/// factor to convert them to the current slot size.
fn decode_page_entries(
    items: &[[u8; ENTRY_BYTES]],
    slot_scale: u32,
) -> Option<BTreeMap<PageId, PageLocation>> {
    let mut pages = BTreeMap::new();
    for item in items {
        let PageEntry { hash, table, compressed_bytes, page, first_slot, checksum } =
            PageEntry::read_from_bytes(item).ok()?;
        let id = PageId { table, page };
        if pages.last_key_value().is_some_and(|(last, _)| *last >= id) {
            return None;
        }
        let first_slot = first_slot.checked_mul(slot_scale)?;
        let stored_bytes = if compressed_bytes == 0 { PAGE_BYTES } else { compressed_bytes.into() };
        pages.insert(id, PageLocation { first_slot, stored_bytes, checksum, hash });
    }
    Some(pages)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn sample_manifest() -> Manifest {
        let mut pages = BTreeMap::new();
        for page in 0..5 {
            let stored_bytes = if page == 3 { PAGE_BYTES } else { 9_000 };
            let location =
                PageLocation { first_slot: 9 - page, stored_bytes, checksum: page * 7, hash: [3; 16] };
            pages.insert(PageId { table: 2, page }, location);
        }
        Manifest { generation: 12, caller_header: b"header".to_vec(), pages }
    }

    fn with_valid_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
        let checksum = checksum(bytes[8].into(), &bytes);
        bytes[12..16].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    #[test]
    fn names_sort_by_generation() {
        assert_eq!(manifest_file_name(3), "MANIFEST-00000000000000000003");
        assert_eq!(parse_generation_number(&manifest_file_name(u64::MAX)), Some(u64::MAX));
        assert_eq!(parse_generation_number("MANIFEST-3"), None);
        assert_eq!(parse_generation_number(TEMP_MANIFEST_NAME), None);
    }

    #[test]
    fn manifest_round_trips_and_detects_bit_flips() {
        let manifest = &sample_manifest();
        let bytes = manifest.encode();
        assert_eq!(Manifest::decode(&bytes, 12).unwrap(), *manifest);
        assert!(Manifest::decode(&bytes, 13).is_err());
        for bit in 0..bytes.len() * 8 {
            let mut corrupted = bytes.clone();
            corrupted[bit / 8] ^= 1 << (bit % 8);
            assert!(Manifest::decode(&corrupted, 12).is_err(), "bit {bit}");
        }
        for length in 0..bytes.len() {
            assert!(Manifest::decode(&bytes[..length], 12).is_err(), "truncated at {length}");
        }
    }

    #[test]
    fn lz4_format_is_read() {
        let mut bytes = sample_manifest().encode();
        bytes[8] = 2;
        assert_eq!(Manifest::decode(&with_valid_checksum(bytes), 12).unwrap(), sample_manifest());
    }

    #[test]
    fn uncompressed_legacy_format_is_read() {
        let mut bytes = sample_manifest().encode();
        bytes[8] = 1;
        for item in bytes[MANIFEST_PREFIX_BYTES + 6..].as_chunks_mut::<ENTRY_BYTES>().0 {
            item[18..20].fill(0);
        }
        let manifest = Manifest::decode(&with_valid_checksum(bytes), 12).unwrap();
        let location = manifest.pages.values().map(|location| (location.offset(), location.stored_bytes));
        assert!(location.eq((0..5).map(|page| ((9 - page) * 65_536, 65_536))));
    }

    #[test]
    fn newer_version_is_reported() {
        let mut bytes = sample_manifest().encode();
        bytes[8] = 4;
        let text = Manifest::decode(&bytes, 12).unwrap_err().to_string();
        let name = "MANIFEST-00000000000000000012";
        assert_eq!(
            text,
            format!(
                "{name} has format version 4, but this release supports only up to 3: start the newer release"
            )
        );
    }

    #[test]
    fn unordered_pages_are_rejected_despite_valid_checksum() {
        let mut bytes = sample_manifest().encode();
        let first = MANIFEST_PREFIX_BYTES + 6;
        bytes.copy_within(first..first + ENTRY_BYTES, first + ENTRY_BYTES);
        let text = Manifest::decode(&with_valid_checksum(bytes), 12).unwrap_err().to_string();
        assert!(text.contains("out of order"), "{text}");
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_are_rejected(bytes in proptest::collection::vec(any::<u8>(), 0..400)) {
            prop_assert!(Manifest::decode(&bytes, 1).is_err());
        }

        /// With a valid checksum, arbitrary field values cause neither a panic nor an allocation larger than
        /// the input.
        #[test]
        fn arbitrary_manifest_fields_cannot_cause_large_allocations(bytes in proptest::collection::vec(any::<u8>(), 48..400)) {
            let mut bytes = [[0; 16].as_slice(), &bytes].concat();
            bytes[..8].copy_from_slice(&MAGIC);
            bytes[8] = 1;
            bytes[16..24].copy_from_slice(&5_u64.to_le_bytes());
            if let Ok(manifest) = Manifest::decode(&with_valid_checksum(bytes.clone()), 5) {
                prop_assert!(manifest.caller_header.len() + manifest.pages.len() * ENTRY_BYTES <= bytes.len());
            }
        }
    }
}
