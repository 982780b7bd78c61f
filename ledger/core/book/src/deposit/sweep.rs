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
    pub(crate) fn contradicts_itself(&self) -> bool {
        match (self.ceiling, self.floor) {
            (None, None) => true,
            (Some(ceiling), Some(floor)) => ceiling < floor,
            (Some(_), None) | (None, Some(_)) => false,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Agreed {
    pub(crate) sweep: Sweep,
    /// The place of the other deposit.
    pub(crate) to: u32,
    /// The day at whose beginning the account is looked at; nothing where it did not change.
    pub(crate) looks_on: Option<Day>,
}

/// Sweeps by the place of the deposit that they are agreed on.
#[derive(Default)]
pub(crate) struct Sweeps {
    of: BTreeMap<u32, Agreed>,
    looks: BTreeSet<(Day, u32)>,
    /// How many sweeps go to a deposit.
    pub(crate) taking: BTreeMap<u32, u32>,
    /// The day at whose beginning all was swept last: what changes then is looked at a day later.
    pub(crate) through: Option<Day>,
}

impl Sweeps {
    pub(crate) fn is_empty(&self) -> bool {
        self.of.is_empty()
    }

    /// What is agreed on a deposit.
    pub(crate) fn get(&self, at: u32) -> Option<&Sweep> {
        self.of.get(&at).map(|agreed| &agreed.sweep)
    }

    /// The first day at whose beginning an account is to be looked at.
    pub(crate) fn first_look(&self) -> Option<Day> {
        self.looks.first().map(|(on, _)| *on)
    }

    pub(crate) fn insert(&mut self, at: u32, agreed: Agreed) {
        self.remove(at);
        let count = self.taking.entry(agreed.to).or_default();
        *count = count.saturating_add(1);
        if let Some(on) = agreed.looks_on {
            self.looks.insert((on, at));
        }
        self.of.insert(at, agreed);
    }

    pub(crate) fn remove(&mut self, at: u32) {
        let Some(agreed) = self.of.remove(&at) else { return };
        if let Some(on) = agreed.looks_on {
            self.looks.remove(&(on, at));
        }
        match self.taking.get_mut(&agreed.to) {
            Some(count) if *count > 1 => *count = count.saturating_sub(1),
            Some(_) | None => {
                self.taking.remove(&agreed.to);
            }
        }
        if self.of.is_empty() {
            self.through = None;
        }
    }

    /// The balance of a swept account changes on a day: it is looked at when that is over.
    pub(crate) fn note(&mut self, at: u32, today: Day) {
        let after = self.through.map_or(today, |through| through.max(today));
        if let Some(agreed) = self.of.get_mut(&at).filter(|agreed| agreed.looks_on.is_none())
            && let Some(on) = after.plus_days(1)
        {
            agreed.looks_on = Some(on);
            self.looks.insert((on, at));
        }
    }

    /// The first account that is to be looked at by a day; its balance has to change before it is looked at again.
    pub(crate) fn next(&mut self, by: Day) -> Option<(u32, Agreed)> {
        let (on, at) = *self.looks.first().filter(|(on, _)| *on <= by)?;
        self.looks.remove(&(on, at));
        let agreed = self.of.get_mut(&at)?;
        agreed.looks_on = None;
        Some((at, *agreed))
    }

    pub(crate) fn write(&self, writer: &mut Writer) {
        writer.maybe(self.through, Writer::day);
        writer.u32(u32::try_from(self.of.len()).unwrap_or(u32::MAX));
        for (at, agreed) in &self.of {
            writer.u32(*at);
            writer.u32(agreed.to);
            writer.sweep(&agreed.sweep);
            writer.maybe(agreed.looks_on, Writer::day);
        }
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let through = reader.maybe(Reader::day)?;
        let mut sweeps = Self::default();
        for _ in 0..reader.u32()? {
            let (at, to) = (reader.u32()?, reader.u32()?);
            let (sweep, looks_on) = (reader.sweep()?, reader.maybe(Reader::day)?);
            sweeps.insert(at, Agreed { sweep, to, looks_on });
        }
        sweeps.through = through;
        Some(sweeps)
    }

    /// Whether every place is that of one of so many deposits.
    pub(crate) fn fits(&self, deposits: usize) -> bool {
        let is_one = |at: u32| usize::try_from(at).is_ok_and(|at| at < deposits);
        self.of.iter().all(|(at, agreed)| is_one(*at) && is_one(agreed.to))
    }
}

impl Deposits {
    /// The place of an account's deposit, if it is open and has no term.
    pub(crate) fn sweeps_with(&self, slot: AccountSlot) -> Option<u32> {
        let at = self.of_account(slot)?;
        let record = self.record(at);
        (record.is_open() && self.version(record.version).terms.term.is_none()).then_some(at)
    }
}
