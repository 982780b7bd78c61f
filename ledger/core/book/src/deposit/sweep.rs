//! Sweeps: what a current account has above a ceiling goes to savings at the end of each day, and what it lacks to a floor comes
//! back, as far as the savings go.
//!
//! A day-end looks at accounts whose balance changed, and at those that are still below their floor; at no others. Money is swept
//! before interest is posted, so that a day's closing balances are those after its sweeps.
//!
//! **Invariants.** Only what is free is swept: no reservation, hold or spending rule is broken by it, and nothing leaves the accounts
//! of a customer who may not pay, or a dormant one. No account gives and takes by two sweeps, so money never goes in a circle. A sweep
//! whose other account earns no more ends.

use super::register::Deposits;
use crate::codec::{Reader, Writer};
use crate::quantity::{AccountId, AccountSlot, Amount};
use fen_terms::Day;
use std::collections::{BTreeMap, BTreeSet};

/// The code of a transfer between two deposits of a sweep.
pub const SWEEP_CODE: u16 = 9_406;

/// What is agreed on an account's money at the end of a day.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Sweep {
    /// The other deposit.
    pub to: AccountId,
    /// What is above goes there.
    pub ceiling: Option<Amount>,
    /// What is missing to this comes back.
    pub floor: Option<Amount>,
}

impl Sweep {
    pub(crate) fn is_invalid(&self) -> bool {
        match (self.ceiling, self.floor) {
            (None, None) => true,
            (Some(ceiling), Some(floor)) => ceiling < floor,
            (Some(_), None) | (None, Some(_)) => false,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct SweepEntry {
    pub(crate) sweep: Sweep,
    /// The place of the other deposit.
    pub(crate) to: u32,
    /// The day at whose beginning the account is looked at; nothing where it did not change.
    pub(crate) check_on: Option<Day>,
}

/// Sweeps by the place of the deposit that they are agreed on.
#[derive(Default)]
pub(crate) struct Sweeps {
    by_deposit: BTreeMap<u32, SweepEntry>,
    pending_checks: BTreeSet<(Day, u32)>,
    /// How many sweeps go to a deposit.
    pub(crate) inbound_counts: BTreeMap<u32, u32>,
    /// The day at whose beginning all was swept last: what changes then is looked at a day later.
    pub(crate) through: Option<Day>,
}

impl Sweeps {
    pub(crate) fn is_empty(&self) -> bool {
        self.by_deposit.is_empty()
    }

    /// What is agreed on a deposit.
    pub(crate) fn get(&self, index: u32) -> Option<&Sweep> {
        self.by_deposit.get(&index).map(|entry| &entry.sweep)
    }

    /// The first day at whose beginning an account is to be looked at.
    pub(crate) fn next_check_on(&self) -> Option<Day> {
        self.pending_checks.first().map(|(on, _)| *on)
    }

    pub(crate) fn insert(&mut self, index: u32, entry: SweepEntry) {
        self.remove(index);
        let count = self.inbound_counts.entry(entry.to).or_default();
        *count = count.saturating_add(1);
        if let Some(on) = entry.check_on {
            self.pending_checks.insert((on, index));
        }
        self.by_deposit.insert(index, entry);
    }

    pub(crate) fn remove(&mut self, index: u32) {
        let Some(entry) = self.by_deposit.remove(&index) else { return };
        if let Some(on) = entry.check_on {
            self.pending_checks.remove(&(on, index));
        }
        match self.inbound_counts.get_mut(&entry.to) {
            Some(count) if *count > 1 => *count = count.saturating_sub(1),
            Some(_) | None => {
                self.inbound_counts.remove(&entry.to);
            }
        }
        if self.by_deposit.is_empty() {
            self.through = None;
        }
    }

    /// The balance of a swept account changes on a day: it is looked at when that is over.
    pub(crate) fn mark_changed(&mut self, index: u32, today: Day) {
        let after = self.through.map_or(today, |through| through.max(today));
        if let Some(entry) = self.by_deposit.get_mut(&index).filter(|entry| entry.check_on.is_none())
            && let Some(on) = after.plus_days(1)
        {
            entry.check_on = Some(on);
            self.pending_checks.insert((on, index));
        }
    }

    /// The first account that is to be looked at by a day; its balance has to change before it is looked at again.
    pub(crate) fn pop_due(&mut self, deadline: Day) -> Option<(u32, SweepEntry)> {
        let (on, index) = *self.pending_checks.first().filter(|(on, _)| *on <= deadline)?;
        self.pending_checks.remove(&(on, index));
        let entry = self.by_deposit.get_mut(&index)?;
        entry.check_on = None;
        Some((index, *entry))
    }

    pub(crate) fn write(&self, writer: &mut Writer) {
        writer.optional(self.through, Writer::day);
        writer.u32(u32::try_from(self.by_deposit.len()).unwrap_or(u32::MAX));
        for (index, entry) in &self.by_deposit {
            writer.u32(*index);
            writer.u32(entry.to);
            writer.sweep(&entry.sweep);
            writer.optional(entry.check_on, Writer::day);
        }
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let through = reader.optional(Reader::day)?;
        let mut sweeps = Self::default();
        for _ in 0..reader.u32()? {
            let (index, to) = (reader.u32()?, reader.u32()?);
            let (sweep, check_on) = (reader.sweep()?, reader.optional(Reader::day)?);
            sweeps.insert(index, SweepEntry { sweep, to, check_on });
        }
        sweeps.through = through;
        Some(sweeps)
    }

    /// Whether every place is that of one of so many deposits.
    pub(crate) fn indexes_in_bounds(&self, deposits: usize) -> bool {
        let is_in_bounds = |index: u32| usize::try_from(index).is_ok_and(|index| index < deposits);
        self.by_deposit.iter().all(|(index, entry)| is_in_bounds(*index) && is_in_bounds(entry.to))
    }
}

impl Deposits {
    /// The place of an account's deposit, if it is open and has no term.
    pub(crate) fn sweepable_deposit(&self, slot: AccountSlot) -> Option<u32> {
        let index = self.of_account(slot)?;
        let record = self.record(index);
        (record.is_open() && self.version(record.version).terms.term.is_none()).then_some(index)
    }
}
