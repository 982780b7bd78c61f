//! Sweeps: at the end of each day, a current account's balance above a ceiling moves to savings, and a
//! shortfall below a floor is topped up from savings as far as they cover it.
//!
//! What the account's loans collect on the next day is added to both limits. Day-end checks only accounts whose
//! balance changed, that are still below their floor, or that have a loan. Sweeps
//! run before interest is posted, so a day's closing balances include its sweeps.
//!
//! **Invariants.** Only available funds are swept: a sweep never violates a reservation, hold or spending
//! rule, and never debits a dormant account or the accounts of a customer who is blocked from paying. No
//! account is both the source of one sweep and the target of another, so there are no cycles. A sweep ends
//! when its target account stops earning interest.
//!
//! **Limits.** A sweep reads the balances, holds and states of both accounts at one instant, so it is
//! suspended once a split separates them.

mod register;

use crate::codec::{FieldReader, FieldWriter};
use crate::cow::{CowMap, CowSet};
use crate::layout;
use crate::quantity::{AccountId, Amount};
use fen_terms::Day;

/// The code of a sweep transfer between two deposits.
pub const SWEEP_CODE: u16 = 9_406;

/// An account's end-of-day sweep agreement.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Sweep {
    /// The target deposit.
    pub to: AccountId,
    /// The balance above this amount moves to the target.
    pub ceiling: Option<Amount>,
    /// A balance below this amount is topped up from the target.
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
    /// Index of the target deposit.
    pub(crate) target_deposit_index: u32,
    /// The day at whose start the account is next checked. `None` if its balance has not changed.
    pub(crate) next_check_on: Option<Day>,
}

/// All sweeps, keyed by the index of their source deposit.
#[derive(Clone, Default)]
pub(crate) struct Sweeps {
    by_deposit: CowMap<u32, SweepEntry>,
    pending_checks: CowSet<(Day, u32)>,
    /// Number of sweeps that target each deposit.
    pub(crate) sweep_count_by_target: CowMap<u32, u32>,
    /// The day at whose start sweeps last ran. Changes made at that point are checked one day later.
    pub(crate) last_run_on: Option<Day>,
}

impl Sweeps {
    pub(crate) fn is_empty(&self) -> bool {
        self.by_deposit.is_empty()
    }

    /// Returns the sweep on a deposit.
    pub(crate) fn get(&self, index: u32) -> Option<&Sweep> {
        self.by_deposit.get(&index).map(|entry| &entry.sweep)
    }

    /// Returns the earliest day at whose start an account must be checked.
    pub(crate) fn next_check_on(&self) -> Option<Day> {
        self.pending_checks.first().map(|(on, _)| *on)
    }

    pub(crate) fn insert(&mut self, index: u32, entry: SweepEntry) {
        self.remove(index);
        let count = self.sweep_count_by_target.entry(entry.target_deposit_index).or_default();
        *count = count.saturating_add(1);
        if let Some(on) = entry.next_check_on {
            self.pending_checks.insert((on, index));
        }
        self.by_deposit.insert(index, entry);
    }

    pub(crate) fn remove(&mut self, index: u32) {
        let Some(entry) = self.by_deposit.remove(&index) else { return };
        if let Some(on) = entry.next_check_on {
            self.pending_checks.remove(&(on, index));
        }
        match self.sweep_count_by_target.get_mut(&entry.target_deposit_index) {
            Some(count) if *count > 1 => *count = count.saturating_sub(1),
            Some(_) | None => {
                self.sweep_count_by_target.remove(&entry.target_deposit_index);
            }
        }
        if self.by_deposit.is_empty() {
            self.last_run_on = None;
        }
    }

    /// Records that a swept account's balance changed today, and schedules a check for the end of the day.
    pub(crate) fn mark_changed(&mut self, index: u32, today: Day) {
        let after = self.last_run_on.map_or(today, |through| through.max(today));
        if let Some(entry) = self.by_deposit.get_mut(&index).filter(|entry| entry.next_check_on.is_none())
            && let Some(on) = after.plus_days(1)
        {
            entry.next_check_on = Some(on);
            self.pending_checks.insert((on, index));
        }
    }

    /// Pops the first account that is due for a check by the given day. It is not checked again until its
    /// balance changes.
    pub(crate) fn pop_due(&mut self, deadline: Day) -> Option<(u32, SweepEntry)> {
        let (on, index) = *self.pending_checks.first().filter(|(on, _)| *on <= deadline)?;
        self.pending_checks.remove(&(on, index));
        let entry = self.by_deposit.get_mut(&index)?;
        entry.next_check_on = None;
        Some((index, *entry))
    }

    pub(crate) fn write(&self, writer: &mut FieldWriter) {
        writer.put(&self.last_run_on);
        writer.put(&self.by_deposit);
    }

    pub(crate) fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        let through = reader.get()?;
        let mut sweeps = Self::default();
        for _ in 0..reader.u32()? {
            sweeps.insert(reader.get()?, reader.get()?);
        }
        sweeps.last_run_on = through;
        Some(sweeps)
    }

    /// Returns whether every deposit index is less than `deposits`.
    pub(crate) fn indexes_in_bounds(&self, deposits: usize) -> bool {
        let is_in_bounds = |index: u32| usize::try_from(index).is_ok_and(|index| index < deposits);
        self.by_deposit
            .iter()
            .all(|(index, entry)| is_in_bounds(*index) && is_in_bounds(entry.target_deposit_index))
    }
}

layout!(Sweep { to, ceiling, floor });
layout!(SweepEntry { target_deposit_index, sweep, next_check_on });
