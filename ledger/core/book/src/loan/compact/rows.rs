//! The instalments of a loan as far as they are settled, and the next ones when they are asked for.
//!
//! A loan of twenty instalments that is in its third needs four of them. They follow from the contract, the principal and
//! the day, one after the other, so the rest is not reckoned.

use super::super::lifecycle::{from_terms, to_terms};
use super::super::money::Money;
use super::eligibility::CompactTerms;
use fen_terms::{Day, Instalment, plain::Walk};

/// So many are kept in place; of longer loans near their end, the rest on the heap.
const INLINE_ROWS: usize = 12;

/// What of an instalment the compact state looks at.
#[derive(Clone, Copy, Debug)]
pub(super) struct CompactRow {
    /// The first day of its period.
    pub(super) from: Day,
    pub(super) due: Day,
    pub(super) principal: Money,
    pub(super) interest: Money,
    /// The principal owed after it, if all is paid as planned.
    pub(super) outstanding: Money,
}

impl CompactRow {
    const EMPTY: Self = Self {
        from: Day::MIN,
        due: Day::MIN,
        principal: Money::ZERO,
        interest: Money::ZERO,
        outstanding: Money::ZERO,
    };

    /// The same as an instalment of the terms.
    pub(super) fn instalment(&self) -> Instalment {
        Instalment {
            from: self.from,
            due: self.due,
            principal: to_terms(self.principal),
            interest: to_terms(self.interest),
            outstanding: to_terms(self.outstanding),
            ..Instalment::EMPTY
        }
    }
}

impl From<Instalment> for CompactRow {
    fn from(row: Instalment) -> Self {
        Self {
            from: row.from,
            due: row.due,
            principal: from_terms(row.principal),
            interest: from_terms(row.interest),
            outstanding: from_terms(row.outstanding),
        }
    }
}

/// See the module's words.
#[derive(Clone)]
pub(super) struct Rows<'a> {
    walk: Walk<'a>,
    inline: [CompactRow; INLINE_ROWS],
    spilled: Vec<CompactRow>,
    /// How many are known.
    calculated: usize,
    /// How many there are.
    count: usize,
}

impl<'a> Rows<'a> {
    /// Those of a loan whose contract was found to have them, none of them reckoned yet.
    pub(super) fn of(compact_terms: &'a CompactTerms, principal: Money, disbursed_on: Day) -> Self {
        let walk = compact_terms.plain.walk(to_terms(principal), disbursed_on);
        Self {
            walk: walk.expect("the instalments of a compact state were told when it began"),
            inline: [CompactRow::EMPTY; INLINE_ROWS],
            spilled: Vec::new(),
            calculated: 0,
            count: compact_terms.plain.row_count(),
        }
    }

    /// Makes known the row of an index, and all rows up to the first that is due after a day.
    pub(super) fn calculate_through(&mut self, index: usize, day: Day) {
        while self.calculated < self.count
            && (self.calculated <= index || self.last().is_none_or(|last| last.due <= day))
        {
            let row = self.walk.step().expect("the instalments of a compact state were told when it began");
            match self.inline.get_mut(self.calculated) {
                Some(slot) => *slot = row.into(),
                None => self.spilled.push(row.into()),
            }
            self.calculated = self.calculated.saturating_add(1);
        }
    }

    fn last(&self) -> Option<&CompactRow> {
        self.get(self.calculated.checked_sub(1)?)
    }

    /// A row that is known; none behind the last of all.
    pub(super) fn get(&self, index: usize) -> Option<&CompactRow> {
        if index >= self.calculated {
            assert!(self.calculated == self.count, "a row is made known before it is looked at");
            return None;
        }
        match self.inline.get(index) {
            Some(row) => Some(row),
            None => self.spilled.get(index.checked_sub(INLINE_ROWS)?),
        }
    }

    /// Those known, in order.
    pub(super) fn iter(&self) -> impl Iterator<Item = &CompactRow> {
        self.inline.iter().take(self.calculated).chain(&self.spilled)
    }
}
