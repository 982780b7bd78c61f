//! Aliases that keep the method names of earlier releases for the programs that use them.

use crate::account::Balances;
use crate::book::Book;
use crate::command::{AccountFilter, BalanceLine, QueryFilter};
use crate::home::{Side, Slots};
use crate::quantity::{AccountSlot, RecordNumber, Timestamp};
use crate::tail::Tail;
use crate::transfer::Transfer;

#[doc(hidden)]
#[allow(missing_docs, reason = "each is an alias of the method that it calls")]
impl Book {
    pub fn young(&self) -> &Tail {
        self.tail()
    }

    pub fn first_young(&self) -> RecordNumber {
        self.tail_start()
    }

    pub fn young_record(&self, number: RecordNumber) -> Option<&Transfer> {
        self.tail_record(number)
    }

    pub fn young_number_at_stamp(&self, timestamp: Timestamp) -> Option<RecordNumber> {
        self.tail_number_at_stamp(timestamp)
    }

    pub fn young_balances_before(&self, slot: AccountSlot, number: RecordNumber) -> Option<Balances> {
        self.tail_balances_before(slot, number)
    }

    pub fn young_account_transfers(&self, filter: &AccountFilter) -> Vec<Transfer> {
        self.tail_account_transfers(filter)
    }

    pub fn young_account_balances(&self, filter: &AccountFilter) -> Vec<BalanceLine> {
        self.tail_account_balances(filter)
    }

    pub fn query_young_transfers(&self, filter: &QueryFilter) -> Vec<Transfer> {
        self.query_tail_transfers(filter)
    }

    pub fn part_loans(&mut self, moving: &Slots, side: Side) {
        self.split_loans(moving, side);
    }
}
