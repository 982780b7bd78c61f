//! Imports a node's local customer file into the shards' logs. The file holds the records of a cluster that was
//! upgraded to behaviour version 6, those that `fen customer restore` has written, or the erasures that
//! `fen cluster restore` has learned of.
//!
//! Before its first change, a shard's leader merges all reachable nodes' files into its own, imports the shard's
//! customers and logs that the migration is complete. Until then, it serves reads from its file. Independently,
//! every node that has a file sends it to the shards and then destroys it, so an entry that only an unreachable node
//! had is not lost.
//!
//! **Invariants.** An imported entry replaces only an older version, and never one that was erased after it. An
//! imported erasure also applies to a record that has been changed since.

use super::changes::CustomerWritePlan;
use super::key_ring::StoredKey;
use super::protocol::{self, CustomerLeaderRequest, RECORD_BYTES_PER_MESSAGE};
use super::replicates_customer_records;
use crate::NodeContext;
use crate::directory::Directory;
use fen_base::error::ServeError;
use fen_customers::{
    CustomerReply, CustomerRequest, CustomerStore, DetailField, EntryKind, SealedEntry, TOTAL_BUCKET_COUNT,
};
use fen_raft::GroupId;
use fen_shard::customer_records::{CustomerRecordId, CustomerRecords, slot_of_customer};
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The interval between checks for a local file.
const LOCAL_FILE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout for a shard to import one chunk.
const IMPORT_TIMEOUT: Duration = Duration::from_secs(10);
/// The number of the local file's buckets that are read at a time. The buckets of customer details precede all
/// buckets of payment texts.
const BUCKETS_PER_IMPORT_STEP: usize = 512;
const _: () = assert!(
    (TOTAL_BUCKET_COUNT / 2).is_multiple_of(BUCKETS_PER_IMPORT_STEP),
    "a step has entries of one kind"
);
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

/// Reads one step of a local file, and divides its entries into chunks for each shard.
fn read_import_chunks(
    store: &CustomerStore,
    directory: &Directory,
    first_bucket: usize,
) -> std::io::Result<BTreeMap<u32, Vec<Vec<SealedEntry>>>> {
    let (mut chunks, mut sizes) = (BTreeMap::<u32, Vec<Vec<SealedEntry>>>::new(), BTreeMap::new());
    for bucket in first_bucket..first_bucket + BUCKETS_PER_IMPORT_STEP {
        for entry in store.bucket_entries(bucket)? {
            let Some(group) = record_id_of_entry(&entry).and_then(|id| directory.shard_of_slot(id.slot()))
            else {
                continue;
            };
            let (chunks, size) = (
                chunks.entry(group.0).or_default(),
                sizes.entry(group.0).or_insert(RECORD_BYTES_PER_MESSAGE),
            );
            if *size >= RECORD_BYTES_PER_MESSAGE {
                chunks.push(Vec::new());
                *size = 0;
            }
            *size += entry.content().len() + ENTRY_OVERHEAD_BYTES;
            chunks.last_mut().expect("the first entry starts a chunk").push(entry);
        }
    }
    Ok(chunks)
}

impl NodeContext {
    /// Checks that this node, as a shard's leader, can change records, and migrates the shard if necessary.
    pub(super) async fn ensure_migrated(self: &Arc<Self>, group: GroupId) -> Result<(), ServeError> {
        self.check_site_is_writable()?;
        if self.read_local_replica_records(group).await?.records.is_migrated() {
            return Ok(());
        }
        // A large migration outlasts the request that starts it.
        let context = self.clone();
        let migration = tokio::spawn(async move { context.migrate_shard(group).await });
        migration.await.map_err(ServeError::internal)?
    }

    async fn migrate_shard(self: &Arc<Self>, group: GroupId) -> Result<(), ServeError> {
        let state = self.customer_record_state.leader_state(group);
        let _changing = state.record_change_lock.lock().await;
        let view = self.read_records_as_leader(group).await?;
        if view.records.is_migrated() {
            return Ok(());
        }
        if !view.accepts_commands {
            return Err(ServeError::Busy);
        }
        self.merge_local_files().await;
        let directory = if self.customer_record_state.local_customer_file.exists().await {
            // A stale slot map would omit the customers of a new shard.
            self.shard_router.read_latest_directory(Instant::now() + IMPORT_TIMEOUT).await?
        } else {
            self.shard_router.directory()
        };
        for first_bucket in (0..TOTAL_BUCKET_COUNT).step_by(BUCKETS_PER_IMPORT_STEP) {
            let directory = directory.clone();
            let mut chunks = self
                .with_local_file(move |store| read_import_chunks(store, &directory, first_bucket))
                .await?;
            for chunk in chunks.remove(&group.0).unwrap_or_default() {
                self.import_entries(group, &chunk).await?;
            }
        }
        let mut plan = CustomerWritePlan::default();
        plan.command.completes_migration = true;
        self.commit_records(group, plan).await
    }

    /// Imports distinct entries of one kind. The caller holds the shard's lock for changes.
    pub(super) async fn import_entries(
        self: &Arc<Self>,
        group: GroupId,
        entries: &[SealedEntry],
    ) -> Result<(), ServeError> {
        let (view, mut plan) = (self.read_records_as_leader(group).await?, CustomerWritePlan::default());
        for entry in entries {
            let Some(id) = record_id_of_entry(entry) else { continue };
            if !view.serves_slot(id.slot()) {
                return Err(ServeError::Busy);
            }
            plan_import(&mut plan, &view.records, id, entry);
        }
        self.commit_records(group, plan).await
    }

    /// Serves a query from the local file, for the customers of a shard that has not been migrated.
    pub(super) async fn query_unmigrated_shard(
        &self,
        group: GroupId,
        request: CustomerRequest,
    ) -> Result<CustomerReply, ServeError> {
        let directory = self.shard_router.directory();
        let querying = self.with_local_file(move |store| {
            let is_here = |customer: u64| directory.shard_of_slot(slot_of_customer(customer)) == Some(group);
            let mut reply = store.query(&request)?;
            if let CustomerReply::Found(found) = &mut reply {
                found.retain(|found| is_here(found.customer));
            }
            if let (CustomerRequest::ReadPaymentPurposes(payments), CustomerReply::Names(texts)) =
                (&request, &mut reply)
            {
                for (payment, text) in payments.iter().zip(texts) {
                    let entry = store.sealed_entries(EntryKind::Payment, &[*payment])?.pop();
                    if !entry.as_ref().and_then(record_id_of_entry).is_some_and(|id| is_here(id.customer_id))
                    {
                        *text = None;
                    }
                }
            }
            Ok(reply)
        });
        querying.await
    }

    async fn send_import(&self, group: u32, entries: &[SealedEntry]) -> Result<(), ServeError> {
        let request = CustomerLeaderRequest::Import(protocol::encode_entries(entries));
        self.request_customer_shard(GroupId(group), &request, Instant::now() + IMPORT_TIMEOUT).await
    }

    /// Sends the local file to the shards, and destroys it unless it has changed in the meantime.
    async fn import_local_file(&self, directory: &Arc<Directory>) -> Result<(), ServeError> {
        // Every shard must have stopped reading from local files, including those with no customer in this one.
        let mut migrations = Vec::new();
        for shard in &directory.shards {
            migrations.push(self.send_import(shard.group, &[]));
        }
        join_all(migrations).await.into_iter().collect::<Result<(), _>>()?;
        let digests = self.reload_local_file().await?;
        for first_bucket in (0..TOTAL_BUCKET_COUNT).step_by(BUCKETS_PER_IMPORT_STEP) {
            let directory = directory.clone();
            let step = self
                .with_local_file(move |store| read_import_chunks(store, &directory, first_bucket))
                .await?;
            for (group, chunks) in step {
                for chunk in chunks {
                    self.send_import(group, &chunk).await?;
                }
            }
        }
        self.destroy_local_file(digests).await
    }
}

/// Imports this node's local file whenever it has one, until the node stops.
pub(super) async fn run_local_file_import(context: &NodeContext) {
    let mut last_error = String::new();
    loop {
        context.shard_router.clocks().poll_tick().sleep_at_most(LOCAL_FILE_POLL_INTERVAL).await;
        let directory = context.shard_router.directory();
        if !replicates_customer_records(&directory)
            || context.check_site_is_writable().is_err()
            || !context.customer_record_state.local_customer_file.exists().await
        {
            continue;
        }
        match context.import_local_file(&directory).await.map_err(|error| error.to_string()) {
            Ok(()) => tracing::info!("the local customer file was imported into the shards"),
            Err(error) if error == last_error => {}
            Err(error) => {
                tracing::warn!(fault = %error, "the local customer file cannot be imported yet; will retry");
                last_error = error;
            }
        }
    }
}
