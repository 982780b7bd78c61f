//! The operations of the deposit register on sweeps.

use crate::deposit::register::Deposits;
use crate::quantity::AccountSlot;

impl Deposits {
    /// Returns the index of an account's deposit, if it is open and has no fixed term.
    pub(crate) fn sweepable_deposit(&self, slot: AccountSlot) -> Option<u32> {
        let index = self.index_of_account(slot)?;
        let record = self.record(index);
        (record.is_open() && self.product_version_by_index(record.product_version_index).terms.term.is_none())
            .then_some(index)
    }
}
