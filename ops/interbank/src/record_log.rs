//! Append-only logs whose records are transfers in the ledger.
//!
//! A record's id is derived from the log's name and the record's position. The ledger accepts each id once, so an
//! append is a compare-and-swap: of two writers that have read the same records, one succeeds and the other gets
//! [`AppendOutcome::PositionTaken`]. Transfers that are linked to a record are posted with it or not at all.
//!
//! A rejection of the record itself, for example on a closed account, consumes its id. Writers skip such a position once
//! the accounts are open again, but never so many that readers would miss the next record.

use fen_api::ClusterConnection;
use fen_book::{
    AccountFlags, CreateTransferStatus as Status, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_connection::{Connection, ConnectionError};
use sha2::{Digest as _, Sha256};

/// The maximum distance, in positions, from one record to the next.
const RECORD_POSITION_GAP_MAX: u64 = 8;
/// The number of positions in the first lookup. It suffices for most logs.
const LOOKUP_WINDOW_MIN: u64 = 2 * RECORD_POSITION_GAP_MAX;
const LOOKUP_WINDOW_MAX: u64 = 4_096;

/// Returns 128 bits of the SHA-256 hash of a list of fields. Stored ids depend on it, so it must never change.
pub(crate) fn hash_fields(fields: &[&[u8]]) -> u128 {
    let mut hasher = Sha256::new();
    for field in fields {
        hasher.update((field.len() as u64).to_be_bytes());
        hasher.update(field);
    }
    hasher.finalize().iter().take(16).fold(0, |value, byte| value << 8 | u128::from(*byte))
}

/// Returns the upper and the lower half of a value.
pub(crate) fn split_high_low(value: u128) -> (u64, u64) {
    let lower = |value: u128| u64::try_from(value & u128::from(u64::MAX)).unwrap_or_default();
    (lower(value >> 64), lower(value))
}

/// Returns the customer to whom an account id belongs.
pub(crate) fn account_customer_number(account: u128) -> u64 {
    match split_high_low(account) {
        (0, customer) | (customer, _) => customer,
    }
}

/// A ledger that holds record logs.
pub(crate) trait RecordLogLedger: Connection {
    /// Looks up transfers between two of the bank's own accounts. A cluster needs only the shards that store them.
    fn lookup_record_transfers(&self, ids: Vec<TransferId>)
    -> Result<Vec<Option<Transfer>>, ConnectionError>;
}

impl RecordLogLedger for ClusterConnection {
    fn lookup_record_transfers(
        &self,
        ids: Vec<TransferId>,
    ) -> Result<Vec<Option<Transfer>>, ConnectionError> {
        Ok(self.block_on(self.client().lookup_transfers_between_bank_accounts(&ids))?)
    }
}

#[cfg(test)]
impl RecordLogLedger for fen_ledger::Ledger {
    fn lookup_record_transfers(
        &self,
        ids: Vec<TransferId>,
    ) -> Result<Vec<Option<Transfer>>, ConnectionError> {
        <dyn Connection>::transfers(self, ids)
    }
}

/// The result of [`RecordLog::append`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AppendOutcome {
    /// The record and its linked transfers were posted at this time.
    Appended(Timestamp),
    /// The position is taken. Read the log and decide again.
    PositionTaken,
    /// A linked transfer was rejected with this status, and nothing was posted.
    LinkedTransferRejected(Status),
}

type RecordLookup<'a> = &'a dyn Fn(Vec<TransferId>) -> Result<Vec<Option<Transfer>>, ConnectionError>;

/// A cursor at the end of the records that have been read.
#[derive(Clone, Debug)]
pub(crate) struct RecordLog {
    log_id: u128,
    customer: u64,
    /// The position after the last record.
    next_position: u64,
}

impl RecordLog {
    /// Returns a cursor at the start of a log. Records between two of the bank's own accounts are stored on the shard
    /// of `customer`, so they can be linked to that customer's transfers.
    pub(crate) fn new(log_id: u128, customer: u64) -> Self {
        Self { log_id, customer, next_position: 0 }
    }

    /// Returns the transfer id of the record at a position. A cluster routes a transfer between the bank's own accounts
    /// by the XOR of its id's halves, so the halves are chosen to give `customer`.
    fn id(&self, position: u64) -> TransferId {
        let (hash, _) =
            split_high_low(hash_fields(&[b"record", &self.log_id.to_be_bytes(), &position.to_be_bytes()]));
        TransferId::new(u128::from(hash) << 64 | u128::from(hash ^ self.customer))
    }

    /// Returns the records after the cursor, and advances it.
    pub(crate) fn read(&mut self, ledger: &dyn Connection) -> Result<Vec<Transfer>, ConnectionError> {
        self.read_with_lookup(&|ids| ledger.transfers(ids))
    }

    /// Like [`Self::read`], for a log between two accounts of which every shard holds a part. It needs only one shard.
    pub(crate) fn read_from_single_shard(
        &mut self,
        ledger: &dyn RecordLogLedger,
    ) -> Result<Vec<Transfer>, ConnectionError> {
        self.read_with_lookup(&|ids| ledger.lookup_record_transfers(ids))
    }

    fn read_with_lookup(&mut self, look_up: RecordLookup<'_>) -> Result<Vec<Transfer>, ConnectionError> {
        let (mut records, mut window) = (Vec::new(), LOOKUP_WINDOW_MIN);
        loop {
            let positions = self.next_position..self.next_position + window;
            let found = look_up(positions.clone().map(|position| self.id(position)).collect())?;
            for (position, record) in positions.clone().zip(found) {
                if let Some(record) = record {
                    records.push(record);
                    self.next_position = position + 1;
                }
            }
            if self.next_position + RECORD_POSITION_GAP_MAX <= positions.end {
                return Ok(records);
            }
            window = LOOKUP_WINDOW_MAX.min(4 * window);
        }
    }

    /// Appends a record at the cursor, atomically with `linked`.
    pub(crate) fn append(
        &mut self,
        ledger: &dyn Connection,
        record: &Transfer,
        linked: &[Transfer],
    ) -> Result<AppendOutcome, ConnectionError> {
        let mut chain = [std::slice::from_ref(record), linked].concat();
        for transfer in &mut chain[..linked.len()] {
            transfer.flags = transfer.flags.with(TransferFlags::LINKED);
        }
        let rejected = |reason: &dyn std::fmt::Display| {
            ConnectionError::InvalidConfig(format!(
                "cannot write a record between the accounts {} and {}: {reason}",
                record.debit_account_id, record.credit_account_id
            ))
        };
        for position in self.next_position..self.next_position + RECORD_POSITION_GAP_MAX {
            chain[0].id = self.id(position);
            let outcomes = ledger.create_transfers(&chain)?;
            let cause =
                outcomes.iter().enumerate().find(|(_, outcome)| outcome.status != Status::LinkedEventFailed);
            match cause.map(|(index, outcome)| (index, outcome.status, outcome.timestamp)) {
                Some((0, Status::Created, timestamp)) => {
                    self.next_position = position + 1;
                    return Ok(AppendOutcome::Appended(timestamp));
                }
                Some((0, Status::IdAlreadyFailed, _)) => {
                    let accounts =
                        ledger.accounts_per_shard(&[record.debit_account_id, record.credit_account_id])?;
                    if accounts
                        .iter()
                        .any(|found| found.is_none_or(|account| account.flags.contains(AccountFlags::CLOSED)))
                    {
                        return Err(rejected(&"one of them is closed or missing"));
                    }
                }
                Some((0, status, _)) if status.means_id_is_used() => {
                    return Ok(AppendOutcome::PositionTaken);
                }
                Some((0, status, _)) => return Err(rejected(&status)),
                Some((_, status, _)) => return Ok(AppendOutcome::LinkedTransferRejected(status)),
                None => {
                    return Err(ConnectionError::Unreachable("a chain failed without a cause".to_owned()));
                }
            }
        }
        Err(rejected(&"too many earlier records were rejected"))
    }
}
