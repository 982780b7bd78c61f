//! A transfer that is being planned.

use super::{TransferRejection, reject};
use crate::bank_ids::Originator;
use crate::quantity::Timestamp;
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{Transfer, TransferFlags};

/// One event of `create_transfers`, with its own timestamp and that of its chain.
#[derive(Clone, Copy)]
pub(crate) struct TransferRequest<'a> {
    pub(crate) transfer: &'a Transfer,
    pub(crate) timestamp: Timestamp,
    pub(crate) chain_start_timestamp: Timestamp,
    pub(crate) initiator: Originator,
}

impl TransferRequest<'_> {
    pub(super) fn reject_with<T>(&self, status: Status) -> Result<T, TransferRejection> {
        Err(reject(status, self.timestamp))
    }

    pub(super) fn has_flags(&self, flags: TransferFlags) -> bool {
        self.transfer.flags.contains(flags)
    }
}
