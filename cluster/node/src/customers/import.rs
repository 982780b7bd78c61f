//! Imports entries of a local customer file into the shards' logs; see `upgrade/customer_file.rs`.
//!
//! **Invariants.** An imported entry replaces only an older version, and never one that was erased after it. An
//! imported erasure also applies to a record that has been changed since.

use super::changes::CustomerWritePlan;
use super::key_ring::{KeyRef, StoredKey};
use super::protocol::{self, CustomerLeaderRequest, RECORD_BYTES_PER_MESSAGE};
use super::{RELEASED_TEXTS_DIR, run_blocking};
use crate::NodeContext;
use crate::directory::Directory;
use fen_base::error::ServeError;
use fen_customers::{CustomerDetails, DetailField, EntryKind, SealedEntry};
use fen_raft::GroupId;
use fen_shard::customer_records::{CustomerRecordId, CustomerRecords};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for a shard to import one chunk.
const IMPORT_TIMEOUT: Duration = Duration::from_secs(10);
/// The approximate size of an entry without its content, in a message or a command.
const ENTRY_OVERHEAD_BYTES: usize = 64;

/// Returns the record that an entry belongs to. A corrupt entry has none, and neither has an erased payment text,
/// which the erasure of its payer covers.
fn record_id_of_entry(entry: &SealedEntry) -> Option<CustomerRecordId> {
    let details = entry.clone().open().ok()?;
    Some(match entry.kind {
        EntryKind::Customer => CustomerRecordId::for_customer_details(entry.subject_id),
        EntryKind::Payment => CustomerRecordId {
            customer_id: details.get(DetailField::Name).parse().ok()?,
            payment_id_low_bits: Some(entry.subject_id),
        },
    })
}

/// Decrypts each entry to find its shard.
fn group_by_shard(entries: Vec<SealedEntry>, directory: &Directory) -> BTreeMap<GroupId, Vec<SealedEntry>> {
    let mut by_shard: BTreeMap<GroupId, Vec<SealedEntry>> = BTreeMap::new();
    for entry in entries {
        if let Some(group) = record_id_of_entry(&entry).and_then(|id| directory.shard_of_slot(id.slot())) {
            by_shard.entry(group).or_default().push(entry);
        }
    }
    by_shard
}

fn plan_import(
    plan: &mut CustomerWritePlan,
    records: &CustomerRecords,
    id: CustomerRecordId,
    entry: &SealedEntry,
) {
    if entry.version <= records.last_erasure_version(id.customer_id) {
        return;
    }
    if entry.is_erased() {
        if records.live_record(id).is_none_or(|record| record.key_first_used_version < entry.version) {
            plan.erase_customer(records, id.customer_id, entry.version);
        }
        return;
    }
    // A restored cluster has the record, but not its key.
    if let Some(record) = records.live_record(id) {
        let key =
            StoredKey { record: id, first_record_version: record.key_first_used_version, key: entry.key() };
        plan.keys_to_replicate.extend((key.id() == record.key_id).then_some(key));
    }
    if entry.version > records.record_version(id) {
        plan.replace_record(records, id, entry);
    }
}

impl NodeContext {
    /// Returns the directory of this node's local file. A node without a client listener has none.
    pub(crate) fn local_customer_file_dir(&self) -> Option<&Path> {
        self.customer_record_state.local_file_dir.as_deref()
    }

    /// Returns whether this node has a local file, or an earlier release's texts. It is assumed to if the node stops before
    /// the check has run.
    pub(crate) async fn has_local_customer_file(&self) -> bool {
        let Some(dir) = self.local_customer_file_dir().map(Path::to_owned) else { return false };
        run_blocking(move || Ok(dir.exists() || dir.with_file_name(RELEASED_TEXTS_DIR).exists()))
            .await
            .unwrap_or(true)
    }

    /// Asks a node whether it has a local file.
    pub(crate) async fn fetch_has_local_customer_file(&self, node: u64) -> Result<bool, ServeError> {
        self.send_key_request(node, protocol::KeyRequest::HasLocalFile).await
    }

    /// Sends distinct entries of one kind to their shards.
    pub(crate) async fn import_customer_entries(&self, entries: Vec<SealedEntry>) -> Result<(), ServeError> {
        let directory = self.shard_router.directory();
        for (group, entries) in run_blocking(move || Ok(group_by_shard(entries, &directory))).await? {
            let (mut start, mut bytes) = (0, 0);
            for (index, entry) in entries.iter().enumerate() {
                bytes += entry.content().len() + ENTRY_OVERHEAD_BYTES;
                if bytes >= RECORD_BYTES_PER_MESSAGE || index + 1 == entries.len() {
                    let request =
                        CustomerLeaderRequest::Import(protocol::encode_entries(&entries[start..=index]));
                    let deadline = Instant::now() + IMPORT_TIMEOUT;
                    self.request_customer_shard_when_free::<()>(group, &request, deadline).await?;
                    (start, bytes) = (index + 1, 0);
                }
            }
        }
        Ok(())
    }

    /// Serves a `CustomerLeaderRequest::Import`.
    pub(super) async fn import_as_leader(
        self: &Arc<Self>,
        group: GroupId,
        entries: &[SealedEntry],
    ) -> Result<(), ServeError> {
        let state = self.customer_record_state.leader_state(group);
        let _changing = state.record_change_lock.lock().await;
        let (view, mut plan) = (self.read_records_as_leader(group).await?, CustomerWritePlan::default());
        for entry in entries {
            let Some(id) = record_id_of_entry(entry) else { continue };
            if !view.serves_slot(id.slot()) {
                return Err(ServeError::Busy);
            }
            let key_holder = view.records.live_record(id).filter(|record| {
                record.ciphertext_bytes == SealedEntry::EMPTY_CONTENT_BYTES
                    && entry.version > record.last_erasure_version
                    && !entry.is_erased()
            });
            if let Some(record) = key_holder
                && let Some(key) =
                    self.obtain_keys(group, [KeyRef::for_record(id, record)].into()).await?.pop()
            {
                // Descriptions were stored before the details arrived, so the details take their key.
                let seal = |details: CustomerDetails| {
                    SealedEntry::seal(
                        (entry.kind, entry.subject_id),
                        record.version + 1,
                        Some(key.key),
                        &details,
                    )
                };
                let entry = entry.clone().open().and_then(seal).map_err(ServeError::internal)?;
                plan.replace_record(&view.records, id, &entry);
            } else {
                plan_import(&mut plan, &view.records, id, entry);
            }
        }
        self.commit_records(group, plan).await
    }
}
