//! Per-account totals of the reservations that have a record in the journal.
//!
//! An account's pending balances also include payments in flight to other shards, which get their records
//! only once the payee's shard has decided. History does not contain these, so an opening balance, and
//! anything else that is reconciled against records, uses [these totals](RecordedReservationTotals::recorded_balances)
//! instead. The recorded reservations are the ones summed because they are few and long-lived, while
//! in-flight payments start and finish by the thousand.
//!
//! **Invariants.** An account has a total if and only if it has a reservation with a record.

use crate::account::Balances;
use crate::cow::CowVec;
use crate::journal::movement::AccountSide;
use crate::quantity::{AccountSlot, Amount};
use crate::slots::{SlotIndex, hash_of};

/// The totals of one account.
#[derive(Clone, Copy, Default)]
struct AccountReservationTotals {
    account: AccountSlot,
    reservation_count: u32,
    debits: Amount,
    credits: Amount,
}

/// The totals of recorded reservations by account. See the module documentation.
#[derive(Clone, Default)]
pub(crate) struct RecordedReservationTotals {
    index: SlotIndex,
    account_totals: CowVec<AccountReservationTotals>,
    free_slots: CowVec<u32>,
}

const RESERVED_TOTAL_WITHIN_PENDING_BALANCE: &str =
    "the reserved total fits in the account's pending balance";

fn position_to_usize(position: u32) -> usize {
    usize::try_from(position).unwrap_or(usize::MAX)
}

fn hash_account_slot(account: AccountSlot) -> u32 {
    hash_of(u128::from(account.get()))
}

impl AccountReservationTotals {
    fn side_total_mut(&mut self, side: AccountSide) -> &mut Amount {
        match side {
            AccountSide::Debit => &mut self.debits,
            AccountSide::Credit => &mut self.credits,
        }
    }
}

impl RecordedReservationTotals {
    fn find_position(&self, account: AccountSlot) -> Option<u32> {
        if self.index.is_empty() {
            return None;
        }
        self.index.find(hash_account_slot(account), |position| {
            self.account_totals[position_to_usize(position)].account == account
        })
    }

    /// Adds a reservation.
    pub(crate) fn add(&mut self, account: AccountSlot, side: AccountSide, amount: Amount) {
        let position = self.find_position(account).unwrap_or_else(|| self.insert_account(account));
        let sum = &mut self.account_totals[position_to_usize(position)];
        sum.reservation_count =
            sum.reservation_count.checked_add(1).expect("a shard has fewer than 2^32 reservations");
        *sum.side_total_mut(side) =
            sum.side_total_mut(side).checked_add(amount).expect(RESERVED_TOTAL_WITHIN_PENDING_BALANCE);
    }

    fn insert_account(&mut self, account: AccountSlot) -> u32 {
        let sum = AccountReservationTotals { account, ..AccountReservationTotals::default() };
        let position = self.free_slots.pop().unwrap_or_else(|| {
            self.account_totals.push(AccountReservationTotals::default());
            u32::try_from(self.account_totals.len().saturating_sub(1))
                .expect("a shard has fewer than 2^32 accounts")
        });
        self.account_totals[position_to_usize(position)] = sum;
        self.index.insert(hash_account_slot(account), position);
        position
    }

    /// Removes a reservation that has ended and released `amount`.
    pub(crate) fn release(&mut self, account: AccountSlot, side: AccountSide, amount: Amount) {
        let position = self.find_position(account).expect("a released amount must have been reserved");
        let sum = &mut self.account_totals[position_to_usize(position)];
        *sum.side_total_mut(side) =
            sum.side_total_mut(side).checked_sub(amount).expect(RESERVED_TOTAL_WITHIN_PENDING_BALANCE);
        sum.reservation_count = sum.reservation_count.saturating_sub(1);
        if sum.reservation_count == 0 {
            self.index.remove(hash_account_slot(account), position);
            self.free_slots.push(position);
        }
    }

    /// Returns the account's current balances with only the recorded reservations as pending amounts.
    pub(crate) fn recorded_balances(&self, account: AccountSlot, balances: Balances) -> Balances {
        let sum = self
            .find_position(account)
            .map_or_default(|position| self.account_totals[position_to_usize(position)]);
        Balances { debits_pending: sum.debits, credits_pending: sum.credits, ..balances }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recorded_balances_exclude_in_flight_payments() {
        let account = |slot| AccountSlot::new(slot);
        let balances = |debits, credits| Balances {
            debits_pending: Amount::new(debits),
            credits_pending: Amount::new(credits),
            debits_posted: Amount::new(9),
            ..Balances::default()
        };
        let now = balances(900, 900);
        let mut sums = RecordedReservationTotals::default();
        for slot in 0..40 {
            sums.add(account(slot), AccountSide::Debit, Amount::new(5));
            sums.add(account(slot), AccountSide::Debit, Amount::new(2));
            sums.add(account(99), AccountSide::Credit, Amount::new(7));
        }
        assert_eq!(sums.recorded_balances(account(3), now), balances(7, 0));
        assert_eq!(sums.recorded_balances(account(99), now), balances(0, 280));
        assert_eq!(sums.recorded_balances(account(98), now), balances(0, 0));
        for slot in 0..40 {
            sums.release(account(slot), AccountSide::Debit, Amount::new(5));
            assert_eq!(sums.recorded_balances(account(slot), now), balances(2, 0));
            sums.release(account(slot), AccountSide::Debit, Amount::new(2));
            assert_eq!(sums.recorded_balances(account(slot), now), balances(0, 0));
        }
        assert!(sums.index.len() == 1, "only accounts with reservations have an entry");
    }
}
