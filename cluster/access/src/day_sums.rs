//! The amounts that users have moved without approval on one day, for comparison with the daily limits in
//! their grants.
//!
//! For each ledger, a user's payments, repayments and opening balances form one total and their lending forms
//! another, so a disbursement does not reduce the limit for counter payments. Aliases of one person are
//! counted together. An approved operation is the approver's responsibility. Posting a reservation counts for
//! the user who posts it, but reserving and posting by the same user on the same day counts as one payment.
//!
//! Each shard counts its own operations. With several shards, [`allowed_sums`](crate::allowed_sums) holds the
//! combined totals, and only those include cross-shard transfers.
//!
//! **Invariant.** Only the latest day is stored, and only users with a daily limit are counted.

use crate::operation::Operation;
use crate::principal::Principal;
use crate::role::Permission;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The daily total that an amount counts towards.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DailyTotalKind {
    /// The daily total of payments, repayments and opening balances.
    Paid,
    /// The daily total of loans and other lending operations.
    Lent,
    /// Reservations. They also count as paid. This total is the part that the user can still post without it
    /// counting again.
    Reserved,
    /// Posted reservations. A shard keeps no separate total for them: see [`DailyTotals::add`].
    #[serde(rename = "posted")]
    PostedReservations,
}

impl DailyTotalKind {
    /// Returns the total that an operation counts towards.
    pub const fn for_operation(operation: Operation) -> Self {
        if matches!(operation.permission(), Permission::Lend) { Self::Lent } else { Self::Paid }
    }
}

/// One daily total: its ledger, its kind, and its amount as a decimal string.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DailyTotal(u32, DailyTotalKind, String);

impl DailyTotal {
    /// Creates a total for a ledger and kind.
    pub fn new(ledger: u32, kind: DailyTotalKind, amount: u128) -> Self {
        Self(ledger, kind, amount.to_string())
    }

    /// Returns the ledger and kind.
    pub fn ledger_and_kind(&self) -> (u32, DailyTotalKind) {
        (self.0, self.1)
    }

    /// Returns the amount in minor units.
    pub fn amount(&self) -> u128 {
        self.2.parse().unwrap_or(0)
    }

    /// Adds this amount to the matching total in `sums`.
    pub fn add_to(&self, sums: &mut Vec<Self>) {
        Self::adjust_total(sums, self, u128::saturating_add);
    }

    /// Adds an amount to the matching total in `sums`, or subtracts it. Zero totals are removed, and the list
    /// stays sorted.
    pub(crate) fn adjust_total(sums: &mut Vec<Self>, by: &Self, add: impl Fn(u128, u128) -> u128) {
        let before =
            sums.iter().find(|sum| sum.ledger_and_kind() == by.ledger_and_kind()).map_or(0, Self::amount);
        let after = add(before, by.amount());
        sums.retain(|sum| sum.ledger_and_kind() != by.ledger_and_kind());
        if after > 0 {
            sums.push(Self::new(by.0, by.1, after));
            sums.sort_by_key(Self::ledger_and_kind);
        }
    }
}

/// The daily totals of all users. See the module documentation.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct DailyTotals {
    day: i32,
    #[serde(rename = "of")]
    totals_by_person: BTreeMap<Principal, Vec<DailyTotal>>,
}

impl DailyTotals {
    /// Returns whether no totals are recorded.
    pub fn is_empty(&self) -> bool {
        self.totals_by_person.is_empty()
    }

    /// Returns one of a user's totals for a day.
    pub fn total_for(&self, person: &Principal, day: i32, ledger: u32, kind: DailyTotalKind) -> u128 {
        let sums =
            self.totals_by_person.get(person).filter(|_| self.day == day).map_or(&[][..], Vec::as_slice);
        sums.iter().find(|sum| sum.ledger_and_kind() == (ledger, kind)).map_or(0, DailyTotal::amount)
    }

    /// Adds an amount to a user's totals. Totals from an earlier day are discarded.
    pub fn add(&mut self, person: &Principal, day: i32, (ledger, kind): (u32, DailyTotalKind), amount: u128) {
        if amount == 0 {
            return;
        }
        if self.day != day {
            (self.day, self.totals_by_person) = (day, BTreeMap::new());
        }
        let own_reserved = self.total_for(person, day, ledger, DailyTotalKind::Reserved).min(amount);
        let sums = self.totals_by_person.entry(person.clone()).or_default();
        let mut change = |kind, amount, add: fn(u128, u128) -> u128| {
            DailyTotal::adjust_total(sums, &DailyTotal::new(ledger, kind, amount), add);
        };
        match kind {
            DailyTotalKind::Paid | DailyTotalKind::Lent => change(kind, amount, u128::saturating_add),
            DailyTotalKind::Reserved => {
                change(DailyTotalKind::Paid, amount, u128::saturating_add);
                change(DailyTotalKind::Reserved, amount, u128::saturating_add);
            }
            DailyTotalKind::PostedReservations => {
                change(DailyTotalKind::Reserved, own_reserved, u128::saturating_sub);
                change(DailyTotalKind::Paid, amount - own_reserved, u128::saturating_add);
            }
        }
    }

    /// Returns all of a user's totals for a day.
    pub fn totals_of(&self, person: &Principal, day: i32) -> &[DailyTotal] {
        self.totals_by_person.get(person).filter(|_| self.day == day).map_or(&[][..], Vec::as_slice)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn totals_reset_daily_and_lending_is_separate() {
        let (li, mut sums) = ("li".parse().unwrap(), DailyTotals::default());
        sums.add(&li, 1, (156, DailyTotalKind::Paid), 30);
        sums.add(&li, 1, (156, DailyTotalKind::Paid), 20);
        sums.add(&li, 1, (156, DailyTotalKind::Lent), 7);
        sums.add(&li, 1, (840, DailyTotalKind::Paid), 0);
        assert_eq!(sums.total_for(&li, 1, 156, DailyTotalKind::Paid), 50);
        assert_eq!(sums.total_for(&li, 1, 156, DailyTotalKind::Lent), 7);
        assert_eq!(sums.total_for(&li, 2, 156, DailyTotalKind::Paid), 0);
        assert_eq!(sums.totals_of(&li, 1).len(), 2);
        let serialized = serde_json::to_string(&sums).unwrap();
        assert_eq!(serde_json::from_str::<DailyTotals>(&serialized).unwrap(), sums);
        sums.add(&li, 2, (156, DailyTotalKind::Paid), 5);
        assert_eq!(
            (
                sums.total_for(&li, 1, 156, DailyTotalKind::Paid),
                sums.total_for(&li, 2, 156, DailyTotalKind::Paid)
            ),
            (0, 5)
        );
    }

    #[test]
    fn reserving_and_posting_counts_once() {
        let (li, mut sums) = ("li".parse().unwrap(), DailyTotals::default());
        let paid = |sums: &DailyTotals| sums.total_for(&li, 1, 156, DailyTotalKind::Paid);
        sums.add(&li, 1, (156, DailyTotalKind::Reserved), 30);
        assert_eq!(paid(&sums), 30);
        sums.add(&li, 1, (156, DailyTotalKind::PostedReservations), 20);
        assert_eq!(paid(&sums), 30);
        sums.add(&li, 1, (156, DailyTotalKind::PostedReservations), 25);
        assert_eq!(paid(&sums), 45, "15 of it was reserved by another user");
    }
}
