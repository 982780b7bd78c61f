//! The state of a transfer id. An ordinary lookup cannot distinguish an unused id from one that a rejection has consumed.

use fen_book::{Transfer, TransferFlags};

/// The result of [`Connection::transfer_id_states`](crate::Connection::transfer_id_states) for one id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TransferIdState {
    /// This transfer has the id.
    Found(Transfer),
    /// No transfer has the id, and a rejection has consumed it on at least one shard.
    Consumed,
    /// No transfer has the id, and no shard has consumed it.
    Unused,
    /// No transfer has the id. The ledger did not report whether it is consumed.
    NotFound,
}

impl TransferIdState {
    /// Returns the state of an id, given the journal record that has it.
    pub fn from_record(record: Option<Transfer>) -> Self {
        match record {
            Some(record) if record.is_money_transfer() => Self::Found(record),
            Some(record) if record.flags.contains(TransferFlags::BURNED) => Self::Consumed,
            Some(_) | None => Self::Unused,
        }
    }
}
