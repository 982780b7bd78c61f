//! Reads from an export of transfers what a replay must know before it reaches the rows.

use super::rows::{ExportedRows, ExportedTransfer};
use crate::error::ImportError;
use fen_book::clearing::NO_TRANSFER;
use fen_book::reversal::{earlier_attempt_ids, reversed_payment_id};
use fen_book::{Transfer, TransferFlags, TransferId};
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::path::Path;

/// Returns a void of a nonexistent reservation for each rejected attempt that preceded an exported reversal, including
/// the payment of a reversed sale. An export omits rejected ids. Unless they are used up again, the ledger rejects the
/// reversal as out of sequence, or accepts an earlier attempt as a second reversal.
pub(super) fn voids_of_rejected_attempts(path: &Path) -> Result<Vec<Transfer>, ImportError> {
    let mut voids: BTreeMap<TransferId, Transfer> = BTreeMap::new();
    let mut rows = ExportedRows::open(path)?;
    while let Some(record) = rows.next()? {
        let transfer = rows.parse_transfer(&record)?.transfer;
        if reversed_payment_id(&transfer).is_none() {
            continue;
        }
        for id in earlier_attempt_ids(&transfer) {
            // The accounts route the void to the reversal's shard.
            let void = Transfer {
                id,
                debit_account_id: transfer.debit_account_id,
                credit_account_id: transfer.credit_account_id,
                pending_id: NO_TRANSFER,
                flags: TransferFlags::VOID_PENDING_TRANSFER,
                ..Transfer::default()
            };
            voids.insert(id, void);
        }
    }
    // An earlier attempt may have a record: a voided reservation, or any transfer before behaviour version 6.
    let mut rows = ExportedRows::open(path)?;
    while !voids.is_empty()
        && let Some(record) = rows.next()?
    {
        voids.remove(&rows.parse_transfer(&record)?.transfer.id);
    }
    Ok(voids.into_values().collect())
}

/// Returns the timestamps of reservations that have a timeout and were never ended. Only those open at the
/// same time are held in memory.
pub(super) fn unresolved_expiring_reservations(path: &Path) -> Result<VecDeque<u64>, ImportError> {
    let mut rows = ExportedRows::open(path)?;
    let mut open: HashMap<TransferId, u64> = HashMap::new();
    while let Some(record) = rows.next()? {
        let ExportedTransfer { transfer, timeout, .. } = rows.parse_transfer(&record)?;
        if timeout > 0 {
            open.insert(transfer.id, transfer.timestamp.get());
        }
        if !transfer.pending_id.is_zero() {
            open.remove(&transfer.pending_id);
        }
    }
    let mut timestamps: Vec<u64> = open.into_values().collect();
    timestamps.sort_unstable();
    Ok(timestamps.into())
}
