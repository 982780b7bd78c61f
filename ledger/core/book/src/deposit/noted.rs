//! A cache of the accounts whose deposit records are up to date for the day.
//!
//! What a payment leaves in a deposit's record is nearly always the first one's of its day: the closing balance of the days before,
//! and that it moved. The later ones would look the record up for nothing, in memory that no cache holds; two bytes say so here.
//!
//! **Invariant.** Looking a record up in spite of its entry changes nothing. So checkpoints leave the cache out, and a restored book
//! starts with an empty one.

use crate::accounts::wide;
use crate::quantity::AccountSlot;
use fen_terms::Day;

#[derive(Default)]
pub(crate) struct Noted {
    /// Counts days and whatever else ends all that is said here.
    turn: u16,
    day: Option<Day>,
    /// By account: the turn in which it was noted.
    of: Vec<u16>,
}

impl Noted {
    /// Whether an account's record is up to date for that day.
    #[inline]
    pub(crate) fn has(&self, slot: AccountSlot, today: Day) -> bool {
        self.day == Some(today) && self.of.get(wide(slot)) == Some(&self.turn)
    }

    #[inline]
    pub(crate) fn peek(&self, slot: AccountSlot) -> u64 {
        self.of.get(wide(slot)).copied().map_or(0, u64::from)
    }

    pub(crate) fn insert(&mut self, slot: AccountSlot, today: Day) {
        if self.day != Some(today) {
            self.forget_all();
            self.day = Some(today);
        }
        if self.of.len() <= wide(slot) {
            self.of.resize(wide(slot).saturating_add(1), 0);
        }
        self.of[wide(slot)] = self.turn;
    }

    pub(crate) fn remove(&mut self, slot: AccountSlot) {
        if let Some(turn) = self.of.get_mut(wide(slot)) {
            *turn = 0;
        }
    }

    pub(crate) fn forget_all(&mut self) {
        self.turn = self.turn.checked_add(1).unwrap_or_else(|| {
            self.of.clear();
            1
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_holds_for_its_day_until_something_changes() {
        let (one, other) = (AccountSlot::new(3), AccountSlot::new(7));
        let day = |number| Day::from_number(number).unwrap();
        let mut noted = Noted::default();
        assert!(!noted.has(one, day(1)));
        noted.insert(one, day(1));
        noted.insert(other, day(1));
        assert!(noted.has(one, day(1)) && !noted.has(one, day(2)));
        noted.remove(one);
        assert!(!noted.has(one, day(1)) && noted.has(other, day(1)));
        noted.insert(one, day(2));
        assert!(noted.has(one, day(2)) && !noted.has(other, day(2)) && !noted.has(other, day(1)));
        for _ in 0..=u16::MAX {
            noted.forget_all();
            assert!(!noted.has(one, day(2)), "a turn that comes again forgets the last time");
        }
    }
}
