//! The tables that a cluster stores in a shard's checkpoint besides those of the book.

use crate::books::{ClockSlew, ShardLedger};
use crate::cross_shard_transfer::table::{self, CrossShardTable};
use crate::customer_records::{self, RecordPages};
use crate::error::CheckpointTableError;
use crate::id_records::{self, ForwardingRecords};
use crate::lending_quotas;
use crate::setting_requests::SETTING_RESULTS_TABLE_ID;
use crate::shard_dir::CorruptionError;
use crate::slot_ownership::{self, OwnershipPages};
use crate::transaction::claims::Claims;
use fen_ledger::LedgerError;
use fen_ledger::shard::Shard;
use fen_ledger::spill_file::SpillFile;
use fen_net::INITIAL_BEHAVIOUR;
use fen_store::checkpoint::{PAGE_BYTES, PageId, PageStore};
use fen_store::journal::Journal;
use std::io;
use std::sync::Arc;

/// The checkpoint table whose single page starts with the shard's last proposed time, the latest log time and, on a
/// standby, its position in the primary's log. Present from behaviour version 2.
const CHECKPOINT_TIME_TABLE_ID: u16 = 258;
/// The page of a checkpoint that holds its log time.
pub const CHECKPOINT_TIME_PAGE: PageId = PageId { table: CHECKPOINT_TIME_TABLE_ID, page: 0 };

/// The checkpoint table with the grants at the checkpoint's log position. Present from behaviour version 3.
const GRANTS_TABLE: u16 = 259;

/// The checkpoint table with the initiators of open cross-shard payments. Present from behaviour version 5.
const INITIATORS_TABLE: u16 = 260;

/// The checkpoint table with the open claims. Present from behaviour version 7.
const CLAIMS_TABLE: u16 = 261;

/// Encodes a [`CHECKPOINT_TIME_PAGE`], leaving a standby's position in the primary's log unset.
pub(super) fn encode_time_page(books: &ShardLedger, latest_log_time: u64) -> Vec<u8> {
    let mut page = vec![0; PAGE_BYTES];
    page[..8].copy_from_slice(&books.clock_slew().last_proposed_time_ns.to_le_bytes());
    page[8..16].copy_from_slice(&latest_log_time.to_le_bytes());
    page
}

/// Returns the pages of the tables that every checkpoint writes in full. Forwarding records and customer records are
/// written separately.
pub(super) fn encode_cluster_table_pages(
    books: &ShardLedger,
    time_page: Vec<u8>,
) -> io::Result<Vec<(PageId, Vec<u8>)>> {
    let paged = |table, pages: Vec<Vec<u8>>| {
        (0..).zip(pages).map(move |(page, bytes)| (PageId { table, page }, bytes))
    };
    let mut pages: Vec<_> =
        paged(table::CROSS_SHARD_TABLE_ID, books.cross_shard_transfers().to_checkpoint_pages()).collect();
    let slot_ownership =
        books.slot_ownership().map_or_default(slot_ownership::SlotOwnership::to_checkpoint_pages);
    pages.extend(paged(slot_ownership::SLOT_OWNERSHIP_TABLE_ID, slot_ownership));
    if !books.grants().is_empty() {
        let grants = serde_json::to_vec(books.grants()).map_err(io::Error::other)?;
        pages.extend(paged(GRANTS_TABLE, slot_ownership::split_into_pages(&grants)));
    }
    let open_transfers = books.cross_shard_transfers();
    let initiators = open_transfers.initiators().all();
    if !initiators.is_empty() {
        let initiators = serde_json::to_vec(initiators).map_err(io::Error::other)?;
        pages.extend(paged(INITIATORS_TABLE, slot_ownership::split_into_pages(&initiators)));
    }
    if books.behaviour() > INITIAL_BEHAVIOUR {
        pages.push((CHECKPOINT_TIME_PAGE, time_page));
    }
    pages.extend(paged(CLAIMS_TABLE, slot_ownership::split_into_pages(&books.claims().to_json_bytes())));
    let quotas = slot_ownership::split_into_pages(&books.lending_quotas().to_json_bytes());
    pages.extend(paged(lending_quotas::QUOTAS_TABLE_ID, quotas));
    let setting_results = slot_ownership::split_into_pages(&books.setting_results().to_json_bytes());
    pages.extend(paged(SETTING_RESULTS_TABLE_ID, setting_results));
    Ok(pages)
}

/// Restores the ledger from a checkpoint.
pub fn restore_ledger(
    number: u32,
    behaviour_max: u16,
    store: &PageStore,
    journal: &Arc<Journal>,
    spill_file: Option<SpillFile>,
) -> io::Result<ShardLedger> {
    let mut cross_shard_table = CrossShardTable::default();
    let (mut ownership_pages, mut grants, mut initiators): (OwnershipPages, OwnershipPages, OwnershipPages) =
        Default::default();
    let mut pace = ClockSlew::default();
    let mut forwarding_records = ForwardingRecords::default();
    let (mut record_pages, mut quotas) = (RecordPages::default(), OwnershipPages::default());
    let (mut setting_results, mut claims) = (OwnershipPages::default(), OwnershipPages::default());
    let mut restore_page = |page: PageId, bytes: &[u8]| match page.table {
        table::CROSS_SHARD_TABLE_ID => cross_shard_table.restore(bytes),
        customer_records::CUSTOMER_RECORDS_TABLE_ID => record_pages.push_page(bytes),
        customer_records::PAYMENT_TEXTS_TABLE_ID => record_pages.push_text_page(page.page, bytes),
        slot_ownership::SLOT_OWNERSHIP_TABLE_ID => ownership_pages.push_page(bytes),
        id_records::FORWARDING_RECORDS_TABLE_ID => forwarding_records.restore(bytes),
        lending_quotas::QUOTAS_TABLE_ID => quotas.push_page(bytes),
        SETTING_RESULTS_TABLE_ID => setting_results.push_page(bytes),
        CLAIMS_TABLE => claims.push_page(bytes),
        GRANTS_TABLE => grants.push_page(bytes),
        INITIATORS_TABLE => initiators.push_page(bytes),
        CHECKPOINT_TIME_TABLE_ID => {
            pace.last_proposed_time_ns = bytes.first_chunk().map_or(0, |word| u64::from_le_bytes(*word));
            Ok(())
        }
        unknown => Err(CheckpointTableError::UnknownTable(unknown)),
    };
    let restored = Shard::restore_with_other_tables(store, journal.clone(), &mut |page, bytes| {
        Ok(restore_page(page, bytes)?)
    });
    let mut shard = restored.map_err(|error| {
        if matches!(error, LedgerError::CorruptHistory(_)) {
            CorruptionError::new_io_error(error)
        } else {
            io::Error::other(error)
        }
    })?;
    let slot_ownership = ownership_pages.decode("the slot ownership table").map_err(io::Error::other)?;
    let grants = grants.decode("the grants table").map_err(io::Error::other)?;
    let initiators = initiators.decode("the payment initiator table").map_err(io::Error::other)?;
    cross_shard_table.restore_initiators(initiators.unwrap_or_default());
    if !table::OpenTransfers::new(&cross_shard_table, shard.book()).has_all_reservations() {
        return Err(io::Error::other(CheckpointTableError::CorruptCrossShardTransfers));
    }
    let claims = claims.decode("the claims table").map_err(io::Error::other)?;
    let claims = Claims::restore(number, claims.unwrap_or_default())
        .ok_or_else(|| io::Error::other(CheckpointTableError::CorruptCrossShardTransfers))?;
    if let Some(file) = spill_file {
        shard.set_spill_storage(Box::new(file));
    }
    let mut records = record_pages.decode().map_err(io::Error::other)?;
    records.attach_checkpoint(store.pin_current_generation());
    let behaviour = shard.book().behaviour().get();
    Ok(ShardLedger::new(number, shard, cross_shard_table, slot_ownership)
        .with_claims(claims)
        .with_customer_records(records)
        .with_behaviour(behaviour, behaviour_max)?
        .with_forwarding_records(forwarding_records)
        .with_lending_quotas(
            quotas.decode("the lending quotas").map_err(io::Error::other)?.unwrap_or_default(),
        )
        .with_setting_results(
            setting_results.decode("the results of settings").map_err(io::Error::other)?.unwrap_or_default(),
        )
        .with_clock_slew(pace)
        .with_grants(grants.unwrap_or_default()))
}

/// Returns the latest log time in a checkpoint's [`CHECKPOINT_TIME_PAGE`].
pub fn decode_latest_log_time(page: &[u8]) -> u64 {
    page.get(8..).and_then(<[u8]>::first_chunk).map_or(0, |time| u64::from_le_bytes(*time))
}
