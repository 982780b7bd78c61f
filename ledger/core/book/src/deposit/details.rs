//! What few deposits have beside their records, and their products beside their terms: since when a version is in force, penalties that
//! were taken, transfers that are good later, overdrawn days that were charged for within a month, payments of months that are over, and
//! payments that were taken back.
//!
//! **Invariant.** Books under the rules before behaviour version 5 have none of this, and their checkpoints no bytes of it.

use super::product::{DepositProduct, OverdrawnDays};
use crate::codec::{Reader, Writer};
use crate::quantity::{Stamp, TransferId};
use fen_deposits::TakenBack;
use fen_terms::Day;
use std::collections::{BTreeMap, BTreeSet};

/// See the module.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct DepositDetails {
    /// By the place of a product's version: the bank's day on which it was put in force, where that is known.
    put_on: BTreeMap<u32, Day>,
    /// By the place of a deposit: what was taken for breaking its term, in minor units.
    pub(crate) penalties: BTreeMap<u32, i128>,
    /// Penalties of earlier days were taken by older rules, and are in no sum of this book.
    pub(crate) penalties_from: Option<Day>,
    /// By deposit and transfer: what counts from a day that is to come, and how much it is.
    awaited: BTreeMap<(u32, u128), (Day, i128)>,
    /// The same by day.
    due: BTreeSet<(Day, u32, u128)>,
    /// By the place of a deposit: what was charged for the month in which its last period ended.
    overdrawn: BTreeMap<u32, OverdrawnDays>,
    /// By deposit and month: how many payments to others there were, where those were more than are free.
    paid: BTreeMap<(u32, i32), u16>,
    /// By deposit and payment, where interest that earns nothing goes first when money is withdrawn.
    taken_back: BTreeMap<(u32, u128), TakenBack>,
    /// By what is on its way to another shard, to take back what a deposit was paid: when that was.
    returning: BTreeMap<TransferId, Stamp>,
}

impl DepositDetails {
    /// Whether there is nothing of all this.
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// A version of a product comes into force.
    pub(crate) fn put(&mut self, version: u32, on: Day) {
        self.put_on.insert(version, on);
    }

    /// The day on which a version came into force; the first of all where none was noted.
    pub(crate) fn put_on(&self, version: u32) -> Day {
        self.put_on.get(&version).copied().unwrap_or(Day::MIN)
    }

    /// What of a deposit's balance does not count yet.
    pub(crate) fn awaited(&self, at: u32) -> i128 {
        if self.awaited.is_empty() {
            return 0;
        }
        let own = self.awaited.range((at, 0)..=(at, u128::MAX));
        own.fold(0, |sum, (_, (_, amount))| sum.saturating_add(*amount))
    }

    /// Has a transfer count from a day to come; or from today on, where none is given.
    pub(crate) fn await_transfer(&mut self, at: u32, transfer: u128, later: Option<(Day, i128)>) {
        if let Some((on, _)) = self.awaited.remove(&(at, transfer)) {
            self.due.remove(&(on, at, transfer));
        }
        if let Some((on, amount)) = later {
            self.awaited.insert((at, transfer), (on, amount));
            self.due.insert((on, at, transfer));
        }
    }

    /// The overdrawn days of a month that a deposit was charged for last.
    pub(crate) fn overdrawn(&self, at: u32) -> OverdrawnDays {
        self.overdrawn.get(&at).copied().unwrap_or_default()
    }

    /// Notes them; none where there were none.
    pub(crate) fn note_overdrawn(&mut self, at: u32, charged: OverdrawnDays) {
        if charged != OverdrawnDays::default() {
            self.overdrawn.insert(at, charged);
        }
    }

    /// More payments than are free were made in a month that is over. Months before `since` are forgotten.
    pub(crate) fn note_payments(&mut self, at: u32, (month, count): (i32, u16), since: i32) {
        self.forget_payments(at, since);
        if month >= since {
            self.paid.insert((at, month), count);
        }
    }

    fn forget_payments(&mut self, at: u32, before: i32) {
        while let Some(month) = self.paid.range((at, i32::MIN)..(at, before)).next().map(|(month, _)| *month)
        {
            self.paid.remove(&month);
        }
    }

    /// A payment of such a month was taken back. How many there were with it; zero where that is not known.
    pub(crate) fn uncount_payment(&mut self, at: u32, month: i32) -> u16 {
        let Some(count) = self.paid.get_mut(&(at, month)) else { return 0 };
        let before = *count;
        *count = before.saturating_sub(1);
        before
    }

    /// The payments of a deposit that were taken back, as far as that is remembered.
    pub(super) fn taken_back_of(&self, at: u32) -> Vec<(u128, TakenBack)> {
        let own = self.taken_back.range((at, 0)..=(at, u128::MAX));
        own.map(|((_, payment), back)| (*payment, *back)).collect()
    }

    /// Notes them all.
    pub(super) fn note_taken_back(&mut self, at: u32, taken_back: &[(u128, TakenBack)]) {
        for (payment, _) in self.taken_back_of(at) {
            self.taken_back.remove(&(at, payment));
        }
        self.taken_back.extend(taken_back.iter().map(|(payment, back)| ((at, *payment), *back)));
    }

    /// What a deposit was paid at a moment is on its way back to another shard.
    pub(crate) fn note_returning(&mut self, id: TransferId, paid_at: Stamp) {
        self.returning.insert(id, paid_at);
    }

    /// It has arrived, or was refused.
    pub(crate) fn end_returning(&mut self, id: TransferId) -> Option<Stamp> {
        if self.returning.is_empty() { None } else { self.returning.remove(&id) }
    }

    /// A deposit earns no more, or begins anew.
    pub(crate) fn forget(&mut self, at: u32) {
        self.forget_payments(at, i32::MAX);
        self.penalties.remove(&at);
        self.overdrawn.remove(&at);
        self.note_taken_back(at, &[]);
        let own = self.awaited.range((at, 0)..=(at, u128::MAX));
        let transfers: Vec<u128> = own.map(|((_, transfer), _)| *transfer).collect();
        for transfer in transfers {
            self.await_transfer(at, transfer, None);
        }
    }

    /// A deposit of which something counts from a day on, or from one before.
    pub(crate) fn next_awaited(&self, by: Day) -> Option<(u32, u128)> {
        self.due.first().filter(|(on, ..)| *on <= by).map(|(_, at, transfer)| (*at, *transfer))
    }

    pub(crate) fn write(&self, writer: &mut Writer, versions: &[DepositProduct]) {
        let later = (0_u32..).zip(versions).filter(|(_, product)| product.terms.has_later_fields());
        let later: Vec<(u32, &DepositProduct)> = later.collect();
        writer.list(&later, |writer, (place, product)| {
            writer.u32(*place);
            writer.later_terms(&product.terms);
        });
        let put_on: Vec<(&u32, &Day)> = self.put_on.iter().collect();
        writer.list(&put_on, |writer, (version, on)| {
            writer.u32(**version);
            writer.day(**on);
        });
        writer.maybe(self.penalties_from, Writer::day);
        writer.u32(u32::try_from(self.penalties.len()).unwrap_or(u32::MAX));
        for (at, penalty) in &self.penalties {
            writer.u32(*at);
            writer.u128(penalty.cast_unsigned());
        }
        writer.u32(u32::try_from(self.awaited.len()).unwrap_or(u32::MAX));
        for ((at, transfer), (on, amount)) in &self.awaited {
            writer.u32(*at);
            writer.u128(*transfer);
            writer.day(*on);
            writer.u128(amount.cast_unsigned());
        }
        writer.u32(u32::try_from(self.overdrawn.len()).unwrap_or(u32::MAX));
        for (at, OverdrawnDays { month, days }) in &self.overdrawn {
            writer.u32(*at);
            writer.u32(month.cast_unsigned());
            writer.u32(*days);
        }
        writer.u32(u32::try_from(self.paid.len()).unwrap_or(u32::MAX));
        for ((at, month), count) in &self.paid {
            writer.u32(*at);
            writer.u32(month.cast_unsigned());
            writer.u32(u32::from(*count));
        }
    }

    /// The part of it that stands behind all others.
    pub(crate) fn write_taken_back(&self, writer: &mut Writer) {
        writer.map(&self.taken_back, |writer, ((at, payment), back)| {
            writer.u32(*at);
            writer.u128(*payment);
            writer.day(back.paid_on);
            writer.day(back.back_on);
            writer.u128(back.amount.cast_unsigned());
        });
        writer.map(&self.returning, |writer, (id, paid_at)| {
            writer.u128(id.get());
            writer.u64(paid_at.get());
        });
    }

    pub(crate) fn read_taken_back(&mut self, reader: &mut Reader<'_>) -> Option<()> {
        self.taken_back = reader.map(|reader| {
            let key = (reader.u32()?, reader.u128()?);
            let (paid_on, back_on) = (reader.day()?, reader.day()?);
            Some((key, TakenBack { paid_on, back_on, amount: reader.u128()?.cast_signed() }))
        })?;
        self.returning =
            reader.map(|reader| Some((TransferId::new(reader.u128()?), Stamp::new(reader.u64()?))))?;
        Some(())
    }

    pub(crate) fn read(reader: &mut Reader<'_>, versions: &mut [DepositProduct]) -> Option<Self> {
        let mut details = Self::default();
        reader.list(super::PRODUCTS_MAX, |reader| {
            let place = usize::try_from(reader.u32()?).ok()?;
            let product = versions.get_mut(place)?;
            product.terms = reader.later_terms(product.terms.clone())?;
            Some(())
        })?;
        let put_on = reader.list(super::PRODUCTS_MAX, |reader| Some((reader.u32()?, reader.day()?)))?;
        details.put_on = put_on.into_iter().collect();
        details.penalties_from = reader.maybe(Reader::day)?;
        for _ in 0..reader.u32()? {
            details.penalties.insert(reader.u32()?, reader.u128()?.cast_signed());
        }
        for _ in 0..reader.u32()? {
            let (at, transfer) = (reader.u32()?, reader.u128()?);
            details.await_transfer(at, transfer, Some((reader.day()?, reader.u128()?.cast_signed())));
        }
        for _ in 0..reader.u32()? {
            let (at, month) = (reader.u32()?, reader.u32()?.cast_signed());
            details.overdrawn.insert(at, OverdrawnDays { month, days: reader.u32()? });
        }
        for _ in 0..reader.u32()? {
            let key = (reader.u32()?, reader.u32()?.cast_signed());
            details.paid.insert(key, u16::try_from(reader.u32()?).ok()?);
        }
        Some(details)
    }

    /// Whether every place is that of one of so many deposits.
    pub(crate) fn fits(&self, deposits: usize) -> bool {
        let of_transfers = self.awaited.keys().chain(self.taken_back.keys()).map(|(at, _)| at);
        let of_one = self.penalties.keys().chain(self.overdrawn.keys());
        let places = of_one.chain(of_transfers).chain(self.paid.keys().map(|(at, _)| at));
        places.copied().all(|at| usize::try_from(at).is_ok_and(|at| at < deposits))
    }
}
