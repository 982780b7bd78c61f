//! What people have moved alone on one day, held against the sum that their grants name for it.
//!
//! A person's payments, repayments and opening balances are one sum for each ledger, and what the person lends another one: a loan that is
//! paid out leaves no less for the counter. Names of one person count together. What a second person has released is on that one's word.
//! Whoever posts a reservation moves it, but what somebody has reserved and posts on the same day is one payment.
//!
//! Each shard counts what it does itself. Where there are several, [`allowed_sums`](crate::allowed_sums) has what they come to.
//!
//! **Invariant.** Only the latest day is kept, and only people whose grants name a sum are counted.

use crate::operation::Operation;
use crate::principal::Principal;
use crate::role::Permission;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Which sum something counts to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SumKind {
    /// Payments, repayments, opening balances.
    Paid,
    /// Loans, and what is done with them.
    Lent,
    /// Reservations. They count as paid, too; this sum is what of them the person can still post without moving more.
    Reserved,
    /// What is posted of reservations. On a shard it is no sum of its own: see [`DaySums::add`].
    Posted,
}

impl SumKind {
    /// The one of an operation.
    pub const fn of(operation: Operation) -> Self {
        if matches!(operation.permission(), Permission::Lend) { Self::Lent } else { Self::Paid }
    }
}

/// One sum: its ledger, its kind, and what it comes to in decimal digits.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DaySum(u32, SumKind, String);

impl DaySum {
    /// So much of a ledger.
    pub fn new(ledger: u32, kind: SumKind, amount: u128) -> Self {
        Self(ledger, kind, amount.to_string())
    }

    /// The currency, and which sum.
    pub fn of(&self) -> (u32, SumKind) {
        (self.0, self.1)
    }

    /// In minor units.
    pub fn amount(&self) -> u128 {
        self.2.parse().unwrap_or(0)
    }

    /// Adds it to the sum of its kind among these.
    pub fn add_to(&self, sums: &mut Vec<Self>) {
        Self::change(sums, self, u128::saturating_add);
    }

    /// Adds an amount to the sum of its kind among these, or takes it off. What comes to nothing is none; they stay in their order.
    pub(crate) fn change(sums: &mut Vec<Self>, by: &Self, add: impl Fn(u128, u128) -> u128) {
        let before = sums.iter().find(|sum| sum.of() == by.of()).map_or(0, Self::amount);
        let after = add(before, by.amount());
        sums.retain(|sum| sum.of() != by.of());
        if after > 0 {
            sums.push(Self::new(by.0, by.1, after));
            sums.sort_by_key(Self::of);
        }
    }
}

/// See the module.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct DaySums {
    day: i32,
    of: BTreeMap<Principal, Vec<DaySum>>,
}

impl DaySums {
    /// Whether nobody has moved anything.
    pub fn is_empty(&self) -> bool {
        self.of.is_empty()
    }

    /// What a person has moved on a day.
    pub fn of(&self, person: &Principal, day: i32, ledger: u32, kind: SumKind) -> u128 {
        let sums = self.of.get(person).filter(|_| self.day == day).map_or(&[][..], Vec::as_slice);
        sums.iter().find(|sum| sum.of() == (ledger, kind)).map_or(0, DaySum::amount)
    }

    /// Counts what a person has moved. An earlier day is forgotten.
    pub fn add(&mut self, person: &Principal, day: i32, (ledger, kind): (u32, SumKind), amount: u128) {
        if amount == 0 {
            return;
        }
        if self.day != day {
            (self.day, self.of) = (day, BTreeMap::new());
        }
        let own_reserved = self.of(person, day, ledger, SumKind::Reserved).min(amount);
        let sums = self.of.entry(person.clone()).or_default();
        let mut change = |kind, amount, add: fn(u128, u128) -> u128| {
            DaySum::change(sums, &DaySum::new(ledger, kind, amount), add);
        };
        match kind {
            SumKind::Paid | SumKind::Lent => change(kind, amount, u128::saturating_add),
            SumKind::Reserved => {
                change(SumKind::Paid, amount, u128::saturating_add);
                change(SumKind::Reserved, amount, u128::saturating_add);
            }
            SumKind::Posted => {
                change(SumKind::Reserved, own_reserved, u128::saturating_sub);
                change(SumKind::Paid, amount - own_reserved, u128::saturating_add);
            }
        }
    }

    /// All sums of a person on a day.
    pub fn totals_of(&self, person: &Principal, day: i32) -> &[DaySum] {
        self.of.get(person).filter(|_| self.day == day).map_or(&[][..], Vec::as_slice)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn totals_reset_daily_and_lending_is_separate() {
        let (li, mut sums) = ("li".parse().unwrap(), DaySums::default());
        sums.add(&li, 1, (156, SumKind::Paid), 30);
        sums.add(&li, 1, (156, SumKind::Paid), 20);
        sums.add(&li, 1, (156, SumKind::Lent), 7);
        sums.add(&li, 1, (840, SumKind::Paid), 0);
        assert_eq!(sums.of(&li, 1, 156, SumKind::Paid), 50);
        assert_eq!(sums.of(&li, 1, 156, SumKind::Lent), 7);
        assert_eq!(sums.of(&li, 2, 156, SumKind::Paid), 0);
        assert_eq!(sums.totals_of(&li, 1).len(), 2);
        let serialized = serde_json::to_string(&sums).unwrap();
        assert_eq!(serde_json::from_str::<DaySums>(&serialized).unwrap(), sums);
        sums.add(&li, 2, (156, SumKind::Paid), 5);
        assert_eq!((sums.of(&li, 1, 156, SumKind::Paid), sums.of(&li, 2, 156, SumKind::Paid)), (0, 5));
    }

    #[test]
    fn reserving_and_posting_counts_once() {
        let (li, mut sums) = ("li".parse().unwrap(), DaySums::default());
        let paid = |sums: &DaySums| sums.of(&li, 1, 156, SumKind::Paid);
        sums.add(&li, 1, (156, SumKind::Reserved), 30);
        assert_eq!(paid(&sums), 30);
        sums.add(&li, 1, (156, SumKind::Posted), 20);
        assert_eq!(paid(&sums), 30);
        sums.add(&li, 1, (156, SumKind::Posted), 25);
        assert_eq!(paid(&sums), 45, "15 of it were somebody else's");
    }
}
