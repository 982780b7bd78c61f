//! Identifies the data directory that a node runs on, and the current start of that node.
//!
//! A data directory gets a random id when it is created. Peers identify a node by it, so a node that lost its
//! disk or runs on a copy is not mistaken for the one that cast its votes (`fen_net::Incarnation`). The
//! directory also counts its starts, so that a stale copy is detected (`stale_disk.rs`).
//!
//! **The file** never grows, so a node can start on a full disk. It holds the id, and pages that are overwritten in
//! place, alternating between two per record kind. A torn write leaves the previous page intact.

use fen_net::{Incarnation, NodeStart};
use fen_store::disk::{Disk, File};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

const IDENTITY_FILE_NAME: &str = "IDENTITY";
const TEMP_FILE: &str = "IDENTITY.draft";
const PAGE_BYTES: usize = 4_096;
/// The size of a page header: sequence number and checksum.
const HEADER_BYTES: usize = 16;
/// The number of starts that are retained. A peer that has only seen earlier ones gives no evidence about
/// this disk.
const RETAINED_NODE_STARTS_MAX: usize = (PAGE_BYTES - HEADER_BYTES) / 8;
const PEER_RECORD_BYTES: usize = 32;

/// The kinds of record stored in pages. Each kind has two pages.
#[derive(Clone, Copy)]
enum IdentityPageKind {
    OwnStartHistory = 1,
    ObservedPeerStarts = 3,
}

/// The identity file of a data directory.
pub struct DataDirectoryIdentity {
    file: Arc<dyn File>,
    /// The identity of this start of the node.
    pub(crate) incarnation: Incarnation,
    /// The sequence number of this start of the node on this data directory. Zero if it could not be recorded
    /// because the disk was full.
    pub(crate) start_number: u64,
    /// The random id of each start, newest first.
    pub(crate) process_start_ids: Vec<u64>,
    /// The latest observed start of each peer.
    pub(crate) latest_start_by_peer: BTreeMap<u64, NodeStart>,
    peers_page_sequence: u64,
}

impl DataDirectoryIdentity {
    /// Reads the directory's id, generating one if there is none, and records this start.
    pub fn open(disk: &dyn Disk) -> io::Result<Self> {
        let (file, folder_id) = match disk.open(Path::new(IDENTITY_FILE_NAME)) {
            Ok(file) => {
                let folder_id = read_data_dir_id(&*file)?;
                (file, folder_id)
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => create_identity_file(disk)?,
            Err(error) => return Err(error),
        };
        let (previous_starts, starts) =
            read_latest_page(&*file, IdentityPageKind::OwnStartHistory)?.unwrap_or_default();
        let (peers_page_sequence, peers) =
            read_latest_page(&*file, IdentityPageKind::ObservedPeerStarts)?.unwrap_or_default();
        let start = random_id();
        let earlier = decode_u64s(&starts).take_while(|start| *start != 0);
        let mut identity = Self {
            file,
            incarnation: Incarnation { data_dir_id: folder_id, start_id: start },
            start_number: previous_starts + 1,
            process_start_ids: [start].into_iter().chain(earlier).take(RETAINED_NODE_STARTS_MAX).collect(),
            latest_start_by_peer: decode_peer_starts(&peers),
            peers_page_sequence,
        };
        let starts: Vec<u8> =
            identity.process_start_ids.iter().flat_map(|start| start.to_le_bytes()).collect();
        let pages = 1 + 2 * 2;
        let allocated = match identity.file.size()? {
            size if size >= (pages * PAGE_BYTES) as u64 => Ok(()),
            _earlier_release => identity.file.allocate((pages * PAGE_BYTES) as u64),
        };
        match allocated.and_then(|()| {
            overwrite_older_page(
                &*identity.file,
                IdentityPageKind::OwnStartHistory,
                identity.start_number,
                &starts,
            )
        }) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                tracing::warn!(
                    "the disk is full: this start is not recorded, so a stale copy of the disk would \
                     go undetected"
                );
                identity.start_number = 0;
            }
            Err(error) => return Err(error),
        }
        Ok(identity)
    }

    /// Returns the ids of the data directory and of this start.
    pub fn incarnation(&self) -> Incarnation {
        self.incarnation
    }

    /// Persists the latest starts of peers.
    pub(crate) fn write_peer_starts(&mut self, peers: BTreeMap<u64, NodeStart>) -> io::Result<()> {
        let fields = peers.iter().rev().flat_map(|(node, peer_start)| {
            [*node, peer_start.data_dir_id, peer_start.start_counter, peer_start.nonce]
        });
        let mut bytes: Vec<u8> = fields.flat_map(u64::to_le_bytes).collect();
        // If not all nodes fit, keep those that joined last.
        bytes.truncate((PAGE_BYTES - HEADER_BYTES) / PEER_RECORD_BYTES * PEER_RECORD_BYTES);
        self.peers_page_sequence += 1;
        overwrite_older_page(
            &*self.file,
            IdentityPageKind::ObservedPeerStarts,
            self.peers_page_sequence,
            &bytes,
        )?;
        self.latest_start_by_peer = peers;
        Ok(())
    }
}

fn corrupt_identity_error() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{IDENTITY_FILE_NAME} is corrupt"))
}

fn read_data_dir_id(file: &dyn File) -> io::Result<u64> {
    let mut bytes = [0; 16];
    file.read_at(&mut bytes, 0)?;
    let mut fields = decode_u64s(&bytes);
    let (folder_id, inverse) = (fields.next().unwrap_or(0), fields.next().unwrap_or(0));
    if folder_id == 0 || inverse != !folder_id { Err(corrupt_identity_error()) } else { Ok(folder_id) }
}

fn create_identity_file(disk: &dyn Disk) -> io::Result<(Arc<dyn File>, u64)> {
    let folder_id = random_id();
    let bytes = [folder_id.to_le_bytes(), (!folder_id).to_le_bytes()].concat();
    let file = disk.replace(Path::new(IDENTITY_FILE_NAME), Path::new(TEMP_FILE), &bytes)?;
    Ok((file, folder_id))
}

fn decode_u64s(bytes: &[u8]) -> impl Iterator<Item = u64> {
    bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes)
}

fn decode_peer_starts(bytes: &[u8]) -> BTreeMap<u64, NodeStart> {
    let peers = bytes.as_chunks::<PEER_RECORD_BYTES>().0.iter().filter_map(|peer| {
        let peer: Vec<u64> = decode_u64s(peer).collect();
        let start = NodeStart { data_dir_id: peer[1], start_counter: peer[2], nonce: peer[3] };
        (peer[0] != 0).then_some((peer[0], start))
    });
    peers.collect()
}

fn checksum(sequence: u64, content: &[u8]) -> [u8; 8] {
    let digest = Sha256::new().chain_update(sequence.to_le_bytes()).chain_update(content).finalize();
    digest.first_chunk().copied().unwrap_or_default()
}

/// Returns the latest intact page of a kind and its sequence number, or `None` if there is none yet.
fn read_latest_page(file: &dyn File, kind: IdentityPageKind) -> io::Result<Option<(u64, Vec<u8>)>> {
    let mut latest = None;
    for page in 0..2 {
        let mut bytes = vec![0; PAGE_BYTES];
        match file.read_at(&mut bytes, ((kind as usize + page) * PAGE_BYTES) as u64) {
            Ok(()) => {}
            // The file is from an earlier release.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
            Err(error) => return Err(error),
        }
        let content = bytes.split_off(HEADER_BYTES);
        let sequence = decode_u64s(&bytes).next().unwrap_or(0);
        let is_intact = sequence != 0 && bytes[8..] == checksum(sequence, &content);
        if is_intact && latest.as_ref().is_none_or(|(latest_sequence, _)| sequence > *latest_sequence) {
            latest = Some((sequence, content));
        }
    }
    Ok(latest)
}

/// Overwrites the older page of a kind.
fn overwrite_older_page(
    file: &dyn File,
    kind: IdentityPageKind,
    sequence: u64,
    content: &[u8],
) -> io::Result<()> {
    let mut page = vec![0; PAGE_BYTES];
    page[HEADER_BYTES..HEADER_BYTES + content.len()].copy_from_slice(content);
    let digest = checksum(sequence, &page[HEADER_BYTES..]);
    page[..8].copy_from_slice(&sequence.to_le_bytes());
    page[8..HEADER_BYTES].copy_from_slice(&digest);
    let slot = usize::from(sequence % 2 == 1);
    file.write_at(&page, ((kind as usize + slot) * PAGE_BYTES) as u64)?;
    file.sync()
}

/// Returns a unique random number. It is never zero, which means unset. Only random bits are used: version 7
/// ids also depend on the machine's clock, which would make simulation runs irreproducible.
pub fn random_id() -> u64 {
    uuid::Uuid::new_v4().as_u64_pair().1.max(1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::disk::MemoryDisk;

    #[test]
    fn data_directory_keeps_its_id_and_counts_node_starts() {
        let disk = MemoryDisk::new();
        let (first, second) =
            (DataDirectoryIdentity::open(&disk).unwrap(), DataDirectoryIdentity::open(&disk).unwrap());
        assert_eq!(first.incarnation.data_dir_id, second.incarnation.data_dir_id);
        assert_eq!((first.start_number, second.start_number), (1, 2));
        assert_eq!(second.process_start_ids, [second.incarnation.start_id, first.incarnation.start_id]);
        assert_ne!(
            DataDirectoryIdentity::open(&MemoryDisk::new()).unwrap().incarnation.data_dir_id,
            first.incarnation.data_dir_id
        );
        disk.flip_bit(Path::new(IDENTITY_FILE_NAME), 3, 2);
        assert!(
            DataDirectoryIdentity::open(&disk).err().unwrap().to_string().contains("IDENTITY is corrupt")
        );
    }

    #[test]
    fn peer_starts_survive_power_loss_during_write() {
        for seed in 0..40 {
            let disk = MemoryDisk::new();
            let seen =
                |start_counter| BTreeMap::from([(7, NodeStart { data_dir_id: 9, start_counter, nonce: 5 })]);
            let mut identity = DataDirectoryIdentity::open(&disk).unwrap();
            identity.write_peer_starts(seen(1)).unwrap();
            disk.inject_fault(fen_store::disk::InjectedFault {
                call_kind: Some(fen_store::disk::DiskCallKind::Write),
                calls_before_fault: 0,
                effect: fen_store::disk::InjectedFaultEffect::Halt,
            });
            assert!(identity.write_peer_starts(seen(2)).is_err());
            disk.simulate_power_loss(seed);
            let reopened = DataDirectoryIdentity::open(&disk).unwrap();
            assert!(
                reopened.latest_start_by_peer == seen(1) || reopened.latest_start_by_peer == seen(2),
                "seed {seed}: {:?}",
                reopened.latest_start_by_peer
            );
            assert_eq!(reopened.start_number, 2, "seed {seed}");
        }
    }

    #[test]
    fn data_directory_of_earlier_release_opens_on_full_disk() {
        let disk = MemoryDisk::new();
        let file = disk.create(Path::new(IDENTITY_FILE_NAME)).unwrap();
        file.write_at(&[7_u64.to_le_bytes(), (!7_u64).to_le_bytes()].concat(), 0).unwrap();
        disk.set_capacity(Some(disk.used_bytes()));
        let uncounted = DataDirectoryIdentity::open(&disk).unwrap();
        assert_eq!((uncounted.incarnation.data_dir_id, uncounted.start_number), (7, 0));
        disk.set_capacity(None);
        assert_eq!(DataDirectoryIdentity::open(&disk).unwrap().start_number, 1);
        disk.set_capacity(Some(disk.used_bytes()));
        assert_eq!(
            DataDirectoryIdentity::open(&disk).unwrap().start_number,
            2,
            "the pages are already allocated"
        );
    }
}
