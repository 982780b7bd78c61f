//! Makes this node's customer keys match the records of its replicas.
//!
//! Each round looks only at the slots whose records or keys have changed. It destroys the keys of erased records,
//! fetches missing keys and, on a leader, updates the key archive and the name index. The keys of a shard that
//! this node no longer holds are passed to that shard's replicas and then destroyed, because no erasure would reach
//! them here.

use super::key_archive::{ArchiveSource, ArchivedKeys, KEY_FILES_PER_SHARD, key_file_number};
use super::key_archive_schedule::{KeyArchiveSchedule, KeyArchiveUpdate};
use super::key_exchange::needs_keys_of_slot;
use super::key_ring::{KeyRef, KeyRing, StoredKey, erasure_rows};
use super::protocol::CustomerLeaderRequest;
use super::run_blocking;
use crate::NodeContext;
use crate::directory::Directory;
use fen_base::error::ServeError;
use fen_book::home::Slot;
use fen_raft::GroupId;
use fen_shard::customer_records::CustomerRecords;
use fen_store::disk::Disk;
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

/// The longest and the shortest time between two rounds.
const KEY_SYNC_INTERVAL_MAX: Duration = Duration::from_secs(1);
const KEY_SYNC_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// The longest delay between attempts to fetch keys that were not found.
const FETCH_DELAY_MAX: Duration = Duration::from_mins(1);
/// How long a round waits for an update of the key archive. A slow archive must not delay the destruction of keys.
const ARCHIVE_UPDATE_WAIT_MAX: Duration = Duration::from_secs(1);
/// Timeout for a deposed leader to report a write to the key archive to its successor.
const ARCHIVE_CHECK_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval between checks for keys of shards that are not held here.
const KEY_HANDOVER_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Timeout for one shard's part of a round. Unfinished work is resumed in the next round.
const KEY_SYNC_SHARD_TIMEOUT: Duration = Duration::from_mins(1);
/// The number of slots whose keys are fetched together.
const SLOTS_PER_KEY_FETCH: usize = 256;

/// The work that is left for one replica.
#[derive(Default)]
struct KeySyncBacklog {
    /// The records as of the last round.
    last_seen_records: CustomerRecords,
    /// The slots whose keys have not been compared with their records yet.
    unchecked_slots: BTreeSet<Slot>,
    /// The slots that lack keys, and when to look for them next.
    slots_missing_keys: BTreeSet<Slot>,
    next_fetch_at: Option<Instant>,
    fetch_delay: Duration,
    archive_schedule: KeyArchiveSchedule,
}

impl KeySyncBacklog {
    async fn run_round(&mut self, context: &Arc<NodeContext>, group: GroupId) -> Result<(), ServeError> {
        // A replica that has stopped is reported elsewhere.
        let Ok(records) = context.read_local_replica_records(group).await.map(|view| view.records) else {
            self.archive_schedule.wait_for_update(Duration::ZERO).await;
            return Ok(());
        };
        if records.has_no_applied_commands() {
            return Ok(());
        }
        self.unchecked_slots.extend(records.changed_slots(&self.last_seen_records));
        self.last_seen_records = records;
        self.archive_schedule.mark_outdated(self.unchecked_slots.iter().map(|slot| key_file_number(*slot)));
        self.reconcile_keys_with_records(context).await?;
        let archived = self.update_archive(context, group).await;
        self.fetch_missing_keys(context, group).await?;
        context.maintain_name_index(group, &self.last_seen_records).await?;
        archived
    }

    /// Destroys obsolete keys and notes the slots that lack keys.
    async fn reconcile_keys_with_records(&mut self, context: &NodeContext) -> Result<(), ServeError> {
        if self.unchecked_slots.is_empty() {
            return Ok(());
        }
        let (records, slots) = (self.last_seen_records.clone(), self.unchecked_slots.clone());
        let incomplete = context
            .customer_record_state
            .run_with_key_ring(move |ring| ring.destroy_obsolete_keys(&records, slots))
            .await?;
        self.unchecked_slots.clear();
        if !incomplete.is_empty() {
            (self.next_fetch_at, self.fetch_delay) = (None, Duration::ZERO);
        }
        self.slots_missing_keys.extend(incomplete);
        Ok(())
    }

    async fn fetch_missing_keys(&mut self, context: &NodeContext, group: GroupId) -> Result<(), ServeError> {
        let directory = context.shard_router.directory();
        self.slots_missing_keys.retain(|slot| needs_keys_of_slot(&directory, group, *slot));
        if self.slots_missing_keys.is_empty() || self.next_fetch_at.is_some_and(|time| Instant::now() < time)
        {
            return Ok(());
        }
        self.fetch_delay = (self.fetch_delay * 2).clamp(KEY_SYNC_INTERVAL_MIN, FETCH_DELAY_MAX);
        self.next_fetch_at = Some(Instant::now() + self.fetch_delay);
        let slots: Vec<Slot> = self.slots_missing_keys.iter().copied().collect();
        for chunk in slots.chunks(SLOTS_PER_KEY_FETCH) {
            let (records, slots) = (self.last_seen_records.clone(), chunk.to_vec());
            let listing = context.customer_record_state.run_with_key_ring(move |ring| {
                Ok(slots.iter().flat_map(|slot| ring.missing_keys(&records, *slot)).collect())
            });
            let mut missing: BTreeSet<KeyRef> = listing.await?;
            let wanted: Vec<KeyRef> = missing.iter().copied().collect();
            for key in context.fetch_keys(group, wanted).await? {
                missing.remove(&key.key_ref());
            }
            self.slots_missing_keys.retain(|slot| chunk.binary_search(slot).is_err());
            self.slots_missing_keys.extend(missing.iter().map(|key| key.record.slot()));
        }
        Ok(())
    }

    /// Starts an update of the key archive if one is due, and waits briefly for the one in flight.
    async fn update_archive(&mut self, context: &Arc<NodeContext>, group: GroupId) -> Result<(), ServeError> {
        let Some(disk) = context.customer_record_state.log_archive_disk.clone() else { return Ok(()) };
        let state = context.customer_record_state.leader_state(group);
        if state.is_archive_check_requested.swap(false, Ordering::AcqRel) {
            self.archive_schedule.mark_outdated(0..KEY_FILES_PER_SHARD);
        }
        // Collect an update that has completed since the last round, so that the next one starts in this round.
        self.archive_schedule.wait_for_update(Duration::ZERO).await;
        let status = context.shard_router.proposer(group).map(|proposer| proposer.group().status());
        let leader_term = status.filter(|status| status.is_leader).map(|status| status.term);
        if let Some(term) = leader_term {
            let epoch = (term, context.shard_router.directory().slot_count(group));
            self.archive_schedule.start_update_if_due(epoch, Instant::now(), |update| {
                write_key_archive(context.clone(), disk, group, update).boxed()
            });
        }
        self.archive_schedule.wait_for_update(ARCHIVE_UPDATE_WAIT_MAX).await;
        // A deposed leader reports this too, because its write may still restore an erased key.
        self.archive_schedule.check_not_overdue(Instant::now())?;
        if leader_term.is_some() { self.archive_schedule.last_result() } else { Ok(()) }
    }
}

/// Reads a shard's records as its leader, with a timeout, because an update of the key archive has none.
async fn read_leader_records(context: &NodeContext, group: GroupId) -> Result<CustomerRecords, ServeError> {
    let read = timeout(KEY_SYNC_SHARD_TIMEOUT, context.read_records_as_leader(group)).await;
    Ok(read.map_err(|_elapsed| ServeError::timed_out())??.records)
}

/// Makes some of a shard's key files in the archive match its records.
async fn write_key_archive(
    context: Arc<NodeContext>,
    disk: Arc<dyn Disk>,
    group: GroupId,
    update: KeyArchiveUpdate,
) -> Result<(), ServeError> {
    let directory = context.shard_router.directory();
    // A deposed leader must not write a key that its successor has erased.
    let records = read_leader_records(&context, group).await?;
    let written = write_key_files(&context, disk, group, update, directory, records).await;
    // A successor may have updated a file before this write. If the successor is this node, its next update checks
    // all files, because the term has changed.
    if read_leader_records(&context, group).await.is_err() {
        let deadline = Instant::now() + ARCHIVE_CHECK_REQUEST_TIMEOUT;
        context
            .request_customer_shard::<()>(group, &CustomerLeaderRequest::CheckKeyArchive, deadline)
            .await?;
    }
    written
}

/// Writes the files of an update one after the other, so that only the keys of one file are in memory.
async fn write_key_files(
    context: &NodeContext,
    disk: Arc<dyn Disk>,
    group: GroupId,
    update: KeyArchiveUpdate,
    directory: Arc<Directory>,
    records: CustomerRecords,
) -> Result<(), ServeError> {
    let KeyArchiveUpdate { files, is_full_check, is_first_check, .. } = update;
    let (cluster, node) = (context.cluster_id.clone(), context.node_id.0);
    let is_encrypted = context.customer_record_state.backup_key_path.is_some();
    let opening = run_blocking(move || {
        let archive = ArchivedKeys::open(disk, &cluster, group, node)?;
        if is_full_check {
            archive.remove_temporary_files()?;
        }
        if is_first_check && is_encrypted {
            archive.reencrypt_files()?;
        }
        Ok(archive)
    });
    let archive: Arc<ArchivedKeys> = Arc::new(opening.await?);
    for file in files {
        let slot_map = directory.clone();
        let listing = context.customer_record_state.run_with_key_ring(move |ring| {
            let is_in_file =
                |slot: &Slot| key_file_number(*slot) == file && slot_map.shard_of_slot(*slot) == Some(group);
            let slots: Vec<Slot> = ring.slots().filter(is_in_file).collect();
            ring.read_keys_in_slots(&slots)
        });
        let keys: Vec<StoredKey> = listing.await?;
        let (archive, directory, records) = (archive.clone(), directory.clone(), records.clone());
        let updating = run_blocking(move || {
            let is_served = |slot: Slot| directory.shard_of_slot(slot) == Some(group);
            let slots =
                records.occupied_slots().filter(|slot| key_file_number(*slot) == file && is_served(*slot));
            let erasures = slots.flat_map(|slot| erasure_rows(&records, slot)).collect();
            archive.update(file, keys, erasures, |key| {
                is_served(key.record.slot()) && !key.is_obsolete(&records)
            })
        });
        updating.await?;
    }
    Ok(())
}

/// Runs until the node stops.
pub(super) async fn run_key_sync(context: &Arc<NodeContext>) {
    let poll_tick = context.shard_router.clocks().poll_tick();
    let (mut replicas, mut handover_due_at) =
        (HashMap::new(), poll_tick.deadline(KEY_HANDOVER_CHECK_INTERVAL));
    let mut last_error = String::new();
    loop {
        let mut result = run_key_sync_round(context, &mut replicas).await;
        context.record_key_archive_errors(replicas.iter().map(|(id, sync)| (*id, &sync.archive_schedule)));
        if Instant::now() >= handover_due_at {
            result = result.and(hand_over_keys(context).await);
            handover_due_at = poll_tick.deadline(KEY_HANDOVER_CHECK_INTERVAL);
        }
        let error = result.err().map_or_default(|error| error.to_string());
        if !error.is_empty() && error != last_error {
            tracing::warn!(fault = %error, "customer key maintenance failed; will retry");
        }
        last_error = error;
        let earliest = Instant::now() + KEY_SYNC_INTERVAL_MIN;
        let latest = poll_tick.deadline(KEY_SYNC_INTERVAL_MAX);
        if timeout_at(latest, context.customer_record_state.keys_changed.notified()).await.is_ok() {
            sleep_until(earliest).await;
        }
    }
}

async fn run_key_sync_round(
    context: &Arc<NodeContext>,
    replicas: &mut HashMap<GroupId, KeySyncBacklog>,
) -> Result<(), ServeError> {
    let directory = context.shard_router.directory();
    if !directory.is_initialised() {
        return Ok(());
    }
    if let Some(standby) = &directory.standby {
        // Store the primary's archive location on disk: the cluster directory drops it at the promotion, when this
        // node may still lack the last keys.
        let source = ArchiveSource {
            log_archive_path: standby.primary_archive_path.clone(),
            cluster: standby.primary_cluster_id.clone(),
        };
        let keys_dir = context.customer_record_state.encryption_keys_dir.clone();
        run_blocking(move || source.write(&keys_dir)).await?;
    }
    let changed = context.customer_record_state.run_with_key_index(KeyRing::take_changed_slots).await?;
    let groups: Vec<GroupId> =
        context.shard_router.proposers().iter().map(|proposer| proposer.group().id()).collect();
    replicas.retain(|group, sync| groups.contains(group) || sync.archive_schedule.has_update_in_flight());
    context.customer_record_state.drop_leader_state_except(&groups);
    for group in groups {
        let sync = replicas.entry(group).or_default();
        // A shard that a split is creating has no slots in the directory yet.
        let is_new = directory.slot_count(group) == 0;
        sync.unchecked_slots
            .extend(changed.iter().filter(|slot| is_new || directory.shard_of_slot(**slot) == Some(group)));
    }
    let mut rounds = Vec::new();
    for (group, sync) in replicas {
        rounds.push(timeout(KEY_SYNC_SHARD_TIMEOUT, sync.run_round(context, *group)));
    }
    join_all(rounds).await.into_iter().flatten().collect()
}

/// Passes the keys of shards that this node does not hold to their replicas, then destroys them here.
async fn hand_over_keys(context: &Arc<NodeContext>) -> Result<(), ServeError> {
    let slots: Vec<Slot> =
        context.customer_record_state.run_with_key_index(|ring| ring.slots().collect()).await?;
    if unhosted_slots_by_shard(context, &slots).is_empty() {
        return Ok(());
    }
    // This node may hold more shards than a stale directory shows.
    context.shard_router.read_latest_directory(Instant::now() + KEY_SYNC_INTERVAL_MAX).await?;
    let mut result = Ok(());
    for (group, slots) in unhosted_slots_by_shard(context, &slots) {
        result = result.and(hand_over_keys_of_slots(context, group, slots).await);
    }
    result
}

/// Groups by shard those of `slots` whose shard this node does not hold. The result is empty during a split.
fn unhosted_slots_by_shard(context: &NodeContext, slots: &[Slot]) -> BTreeMap<u32, Vec<Slot>> {
    let (directory, mut foreign) = (context.shard_router.directory(), BTreeMap::<u32, Vec<Slot>>::new());
    for slot in slots.iter().filter(|_| directory.split_in_progress.is_none()) {
        let shard = directory.shard_of_slot(*slot).and_then(|group| directory.shard_entry(group));
        if let Some(shard) = shard.filter(|shard| !shard.replica_nodes.contains(&context.node_id.0))
            && context.shard_router.proposer(GroupId(shard.group)).is_none()
        {
            foreign.entry(shard.group).or_default().push(*slot);
        }
    }
    foreign
}

async fn hand_over_keys_of_slots(
    context: &Arc<NodeContext>,
    group: u32,
    slots: Vec<Slot>,
) -> Result<(), ServeError> {
    let listed = slots.clone();
    let listing =
        context.customer_record_state.run_with_key_ring(move |ring| ring.read_keys_in_slots(&listed));
    let keys: Vec<StoredKey> = listing.await?;
    context.replicate_keys(GroupId(group), &keys).await?;
    let sent: BTreeSet<KeyRef> = keys.iter().map(StoredKey::key_ref).collect();
    context
        .customer_record_state
        .run_with_key_ring(move |ring| ring.destroy_matching_keys(slots, |key| sent.contains(&key.key_ref())))
        .await
}
