//! The keys of customer records in a backup. A backup reads them after its snapshot, so each of the snapshot's records has
//! either its key or a later erasure among them.
//!
//! **Invariants.** A restore installs no key that a known erasure covers. It leaves the erasures in the node's local file,
//! and the running node logs them (`upgrade/customer_file.rs`). The restored shards are therefore identical on all nodes, even if
//! these have learned of different erasures.

use super::key_archive::decode_key_rows;
use super::key_ring::{KeyRef, KeyRing, StoredKey};
use super::protocol::CustomerLeaderRequest;
use super::{CUSTOMER_KEYS_DIR, LOCAL_FILE_DIR};
use crate::NodeContext;
use crate::directory::Directory;
use data_encoding::BASE64;
use fen_base::error::ServeError;
use fen_book::Behaviour;
use fen_book::home::Slot;
use fen_customers::{CustomerStore, EntryKind, ErasureList, SealedEntry};
use fen_raft::GroupId;
use fen_shard::books::CustomerRecordsView;
use fen_shard::customer_records::{CustomerRecordId, RecordHeader};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use tokio::time::Instant;

const RECORDS_PER_PAGE: usize = 8_192;

/// The directories of a node's data that a restore of the keys writes.
pub(crate) const KEY_DIRECTORIES: [&str; 2] = [CUSTOMER_KEYS_DIR, LOCAL_FILE_DIR];

/// A position among all keys of a cluster. The default is the start.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub struct KeyCursor {
    shard: u32,
    after: Option<CustomerRecordId>,
}

/// Some keys of one shard.
#[derive(Default, Serialize, Deserialize)]
pub struct KeyPage {
    /// Keys and erasures as rows of the key file, in base64.
    pub(crate) rows: String,
    /// The number of records whose key no node has.
    pub(crate) unreadable_count: u64,
    pub(crate) next: Option<KeyCursor>,
}

/// Returns the next records that a shard serves, ordered by slot and id.
fn records_after(
    view: &CustomerRecordsView,
    after: Option<CustomerRecordId>,
) -> Vec<(CustomerRecordId, RecordHeader)> {
    let after = after.map(|id| (id.slot(), id));
    let slots = view.records.occupied_slots();
    let slots = slots.filter(|slot| view.serves_slot(*slot) && after.is_none_or(|(first, _)| *slot >= first));
    let records = slots.flat_map(|slot| {
        let records = view.records.records_in_slot(slot).filter(|(id, _)| Some((slot, *id)) > after);
        records.collect::<BTreeMap<_, _>>()
    });
    records.take(RECORDS_PER_PAGE).collect()
}

impl NodeContext {
    /// Reads a page of a shard's keys, as its leader.
    pub(super) async fn read_key_page(
        &self,
        group: GroupId,
        after: Option<CustomerRecordId>,
        has_rows: bool,
    ) -> Result<KeyPage, ServeError> {
        // The file may have records, keys and erasures that the shard does not have yet.
        if self.check_site_is_writable().is_ok() && self.has_local_customer_file().await {
            return Err(ServeError::Busy);
        }
        let records = records_after(&self.read_records_as_leader(group).await?, after);
        let live = records.iter().filter(|(_, record)| !record.is_erased());
        let mut missing: BTreeSet<KeyRef> =
            live.map(|(id, record)| KeyRef::for_record(*id, *record)).collect();
        let mut rows = self.obtain_keys(group, missing.clone()).await?;
        rows.retain(|key| missing.remove(&key.key_ref()));
        if !missing.is_empty() {
            // An erasure may have destroyed a key since the records were read.
            let now = self.read_records_as_leader(group).await?.records;
            let current_key = |id| now.live_record(id).map(|record| KeyRef::for_record(id, record));
            if missing.iter().any(|key| current_key(key.record) != Some(*key)) {
                return Err(ServeError::Busy);
            }
        }
        rows.extend(records.iter().filter_map(|(id, record)| StoredKey::for_erasure(*id, *record)));
        let rows: Vec<u8> = rows.iter().filter(|_| has_rows).flat_map(StoredKey::encode).collect();
        let last = records.last().filter(|_| records.len() == RECORDS_PER_PAGE);
        Ok(KeyPage {
            rows: BASE64.encode(&rows),
            unreadable_count: missing.len() as u64,
            next: last.map(|(id, _)| KeyCursor { shard: group.0, after: Some(*id) }),
        })
    }

    /// Returns a page of the cluster's keys, for a backup. The shards are read in order. A split moves customers only to a
    /// shard with a higher number, so none is missed.
    pub async fn export_keys(&self, cursor: KeyCursor, deadline: Instant) -> Result<KeyPage, ServeError> {
        let first_shard = |directory: &Directory, from: u32| {
            directory.shards.iter().map(|shard| shard.group).find(|group| *group >= from)
        };
        let directory = self.shard_router.read_latest_directory(deadline).await?;
        let Some(shard) = first_shard(&directory, cursor.shard) else { return Ok(KeyPage::default()) };
        let request = CustomerLeaderRequest::Keys { after: cursor.after, has_rows: true };
        let page: KeyPage = self.request_customer_shard_when_free(GroupId(shard), &request, deadline).await?;
        let directory = self.shard_router.read_latest_directory(deadline).await?;
        if directory.active_split().is_some() {
            return Err(ServeError::not_ready("a shard is being created: retry when it is ready"));
        }
        let next_shard = first_shard(&directory, shard + 1).map(|shard| KeyCursor { shard, after: None });
        Ok(KeyPage { next: page.next.or(next_shard), ..page })
    }

    /// Returns the number of a shard's records whose key no node has.
    pub async fn count_unreadable_records(
        &self,
        group: GroupId,
        deadline: Instant,
    ) -> Result<u64, ServeError> {
        let (mut count, mut after) = (0, None);
        loop {
            let request = CustomerLeaderRequest::Keys { after, has_rows: false };
            let page: KeyPage = self.request_customer_shard_when_free(group, &request, deadline).await?;
            count += page.unreadable_count;
            let Some(next) = page.next else { return Ok(count) };
            after = next.after;
        }
    }
}

/// Returns those of some rows of keys whose slots are wanted.
pub(crate) fn rows_in_slots(rows: &[u8], is_wanted: impl Fn(Slot) -> bool) -> Vec<u8> {
    decode_key_rows(rows).filter(|key| is_wanted(key.record.slot())).flat_map(|key| key.encode()).collect()
}

/// The erasures that a restore knows of: the version of the latest one of each customer and text.
#[derive(Default)]
pub(crate) struct KnownErasures(BTreeMap<CustomerRecordId, u64>);

impl KnownErasures {
    /// Adds the erasures among some rows of keys.
    pub(crate) fn add_rows(&mut self, rows: &[u8]) {
        for row in decode_key_rows(rows).filter(StoredKey::is_erasure) {
            if !self.covers(&row) {
                self.0.insert(row.record, row.first_record_version);
            }
        }
    }

    fn covers(&self, key: &StoredKey) -> bool {
        [key.record, CustomerRecordId::for_customer_details(key.record.customer_id)]
            .iter()
            .any(|id| self.0.get(id).is_some_and(|version| key.first_record_version <= *version))
    }
}

/// Writes keys into the data directory of a node that is being restored.
pub(crate) struct KeyInstaller<'a> {
    ring: KeyRing,
    local_file_dir: PathBuf,
    node: u64,
    directory: &'a Directory,
    erasures: &'a KnownErasures,
}

impl<'a> KeyInstaller<'a> {
    pub(crate) fn new(
        data: &Path,
        node: u64,
        directory: &'a Directory,
        erasures: &'a KnownErasures,
    ) -> io::Result<Self> {
        let ring = KeyRing::load(&data.join(CUSTOMER_KEYS_DIR))?;
        Ok(Self { ring, local_file_dir: data.join(LOCAL_FILE_DIR), node, directory, erasures })
    }

    /// Installs the keys among these rows that belong to the node's shards.
    pub(crate) fn add_rows(&mut self, rows: &[u8]) -> io::Result<()> {
        let is_held = |key: &StoredKey| {
            let shard = self.directory.shard_of_slot(key.record.slot());
            let shard = shard.and_then(|group| self.directory.shard_entry(group));
            shard.is_some_and(|shard| shard.replica_nodes.contains(&self.node))
        };
        let keys = decode_key_rows(rows)
            .filter(|key| !key.is_erasure() && !self.erasures.covers(key) && is_held(key));
        self.ring.insert(keys.collect())
    }

    /// Writes the erasures to the local file.
    pub(crate) fn finish(self) -> io::Result<()> {
        let is_logged = Behaviour::new(self.directory.behaviour_version).logs_customer_records();
        // A standby receives the erasures in the primary's log.
        if self.directory.standby.is_some() && is_logged {
            return Ok(());
        }
        let (texts, customers): (Vec<_>, Vec<_>) =
            self.erasures.0.iter().partition(|(id, _)| id.payment_id_low_bits.is_some());
        ErasureList(self.local_file_dir.clone()).append(&texts)?;
        let tombstones = customers.into_iter().map(|(id, version)| {
            SealedEntry::from_parts((EntryKind::Customer, id.customer_id), *version, [0; 32], Vec::new())
        });
        CustomerStore::new(self.local_file_dir, self.node).store_if_newer(tombstones.collect()).map(drop)
    }
}
