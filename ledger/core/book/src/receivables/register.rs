//! Claims, their parts, and how these changed hands.
//!
//! **Invariants.** The parts of a claim are a list that adds up to what is outstanding; no two parts of it have the same holder, the
//! same backers and the same state. Every index follows from the tables, so a checkpoint holds tables alone.

use super::discounts::EarnedDiscounts;
use super::part_order::Order;
use super::tables::{
    Backer, Backers, Claim, Claims, FAILED, Handover, Handovers, IS_THE_BANKS, NEVER, Part, Parts, UNDER_WAY,
};
use crate::codec::{Reader, Writer};
use crate::pages::PageCopy;
use crate::quantity::AccountId;
use crate::tables::{Table, TablePage};
use fen_terms::Day;
use std::collections::{BTreeMap, BTreeSet};
use zerocopy::IntoBytes;

/// See the module.
#[derive(Default)]
pub struct Receivables {
    pub(super) claims: Claims,
    parts: Parts,
    handovers: Handovers,
    backers: Backers,
    /// The number, plus one, of a place for a part that is free; its `next` is another.
    free: u32,
    by_id: BTreeMap<u128, u32>,
    handed: BTreeMap<u128, u32>,
    /// Who owes or held a part, and of which claim.
    of_account: BTreeSet<(AccountId, u32)>,
    wakes: BTreeSet<(i32, u32)>,
    under_way: BTreeSet<u32>,
    known_backers: BTreeMap<(AccountId, u32), u32>,
    /// Where a holder's parts of a claim are, the oldest first.
    of_holder: BTreeMap<(u32, AccountId), Vec<u32>>,
    order: Order,
    /// What the bank's accounts earn on what they bought.
    pub(crate) discounts: BTreeMap<AccountId, EarnedDiscounts>,
}

/// The four tables and the free place, as a checkpoint has them.
#[derive(Default)]
pub(crate) struct ReceivableTables {
    pub(crate) bytes: Vec<u8>,
    pub(crate) claims: Claims,
    pub(crate) parts: Parts,
    pub(crate) handovers: Handovers,
    pub(crate) backers: Backers,
}

/// Which part of a holder's is meant.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Which {
    pub(crate) holder: AccountId,
    /// All, or those with this backer.
    pub(crate) backer: Option<u32>,
    pub(crate) aside: u32,
}

fn wide(number: u32) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

fn narrow(place: usize) -> u32 {
    u32::try_from(place).expect("a shard holds fewer than 2^32 claims, parts and handovers")
}

impl Receivables {
    pub(crate) fn has_claims(&self) -> bool {
        !self.claims.is_empty()
    }

    pub(crate) fn find(&self, id: u128) -> Option<u32> {
        self.by_id.get(&id).copied()
    }

    /// Who owes a claim, also where another shard serves its account.
    pub fn debtor_of(&self, id: u128) -> Option<AccountId> {
        self.find(id).map(|at| self.claim(at).debtor)
    }

    pub(crate) fn claim(&self, at: u32) -> &Claim {
        self.claims.get(wide(at))
    }

    pub(crate) fn find_handover(&self, id: u128) -> Option<(u32, &Handover)> {
        self.handed.get(&id).map(|at| (*at, self.handover(*at)))
    }

    pub(crate) fn handover(&self, at: u32) -> &Handover {
        self.handovers.get(wide(at))
    }

    /// Who answers for a part, the one who is asked first before the others.
    pub(crate) fn backers_of(&self, backer: u32) -> impl Iterator<Item = AccountId> + '_ {
        let of = |number: u32| number.checked_sub(1).map(|place| self.backers.get(wide(place)));
        core::iter::successors(of(backer), move |backer| of(backer.before)).map(|backer| backer.account)
    }

    /// Who answered for a part before its last backer did.
    pub(crate) fn backer_before(&self, backer: u32) -> u32 {
        backer.checked_sub(1).map_or(0, |place| self.backers.get(wide(place)).before)
    }

    /// The backers of a part that comes to an account: nobody answers to himself.
    pub(crate) fn without(&self, holder: AccountId, mut backer: u32) -> u32 {
        while self.backers_of(backer).next() == Some(holder) {
            backer = self.backer_before(backer);
        }
        backer
    }

    /// The number, plus one, of somebody who answers, and of who answered before.
    pub(crate) fn backed_by(&mut self, account: AccountId, before: u32) -> u32 {
        if let Some(known) = self.known_backers.get(&(account, before)) {
            return *known;
        }
        let number =
            narrow(self.backers.push(Backer { account, before, reserved: [0; 3] })).saturating_add(1);
        self.known_backers.insert((account, before), number);
        number
    }

    /// The parts of a claim, the oldest first.
    pub(crate) fn parts_of(&self, at: u32) -> impl Iterator<Item = &Part> + '_ {
        let of = |number: u32| number.checked_sub(1).map(|place| self.parts.get(wide(place)));
        core::iter::successors(of(self.claim(at).first_part), move |part| of(part.next))
    }

    /// The handovers of a claim, the first first.
    pub(crate) fn handovers_of(&self, at: u32) -> impl Iterator<Item = &Handover> + '_ {
        let of = |number: u32| number.checked_sub(1).map(|place| self.handover(place));
        core::iter::successors(of(self.claim(at).first_handover), move |handover| of(handover.next))
    }

    /// Claims that an account owes, or has held a part of, in the order in which they were confirmed.
    pub(crate) fn claims_of(&self, account: AccountId) -> impl Iterator<Item = u32> + '_ {
        self.of_account.range((account, 0)..=(account, u32::MAX)).map(|(_, at)| *at)
    }

    pub(crate) fn open(&mut self, claim: Claim) -> u32 {
        let at = narrow(self.claims.push(claim));
        self.index_claim(at);
        at
    }

    fn index_claim(&mut self, at: u32) {
        let Claim { id, debtor, wakes_on, .. } = *self.claim(at);
        self.by_id.insert(id, at);
        self.of_account.insert((debtor, at));
        if wakes_on != NEVER {
            self.wakes.insert((wakes_on, at));
        }
    }

    /// Writes down that a part changes hands.
    pub(crate) fn hand_over(&mut self, handover: Handover) -> u32 {
        let at = narrow(self.handovers.push(handover));
        let name = at.saturating_add(1);
        let claim = *self.claim(handover.claim);
        match claim.last_handover.checked_sub(1) {
            Some(last) => self.handovers.get_mut(wide(last)).next = name,
            None => self.claims.get_mut(wide(handover.claim)).first_handover = name,
        }
        self.claims.get_mut(wide(handover.claim)).last_handover = name;
        self.index_handover(at);
        at
    }

    fn index_handover(&mut self, at: u32) {
        let handover = *self.handover(at);
        // A claim's first handover bears its id, which is no handover's own.
        if self.claim(handover.claim).first_handover == at.saturating_add(1) {
            self.of_account.insert((handover.from, handover.claim));
        } else {
            self.handed.insert(handover.id, at);
        }
        debug_assert!(
            self.of_account.contains(&(handover.from, handover.claim)),
            "who hands a part on has got one"
        );
        self.of_account.insert((handover.to, handover.claim));
        if handover.has(UNDER_WAY) {
            self.under_way.insert(at);
        }
    }

    /// The money for a part has arrived, although its payment was taken for refused.
    pub(crate) fn arrive_after_all(&mut self, at: u32) {
        self.handovers.get_mut(wide(at)).state &= !FAILED;
    }

    /// The bank bought a part, so that what it paid less is income.
    pub(crate) fn note_bought_by_the_bank(&mut self, at: u32) {
        self.handovers.get_mut(wide(at)).state |= IS_THE_BANKS;
    }

    /// A payment over shards has arrived, or was refused.
    pub(crate) fn arrive(&mut self, at: u32, is_paid: bool) {
        self.under_way.remove(&at);
        let handover = self.handovers.get_mut(wide(at));
        handover.state &= !UNDER_WAY;
        if !is_paid {
            handover.state |= FAILED;
        }
    }

    /// Handovers whose payment is under way, the oldest first.
    pub(crate) fn all_under_way(&self) -> impl Iterator<Item = &Handover> + '_ {
        self.under_way.iter().map(|at| self.handover(*at))
    }

    /// What somebody holds of a claim, without what is set aside.
    pub(crate) fn held_by(&self, at: u32, holder: AccountId) -> u128 {
        let own = self.places_of(at, holder).iter().map(|place| self.parts.get(wide(*place)));
        own.filter(|part| part.aside == 0).fold(0, |sum, part| sum.saturating_add(part.amount))
    }

    /// Where somebody's parts of a claim are, the oldest first.
    fn places_of(&self, at: u32, holder: AccountId) -> &[u32] {
        self.of_holder.get(&(at, holder)).map_or(&[], Vec::as_slice)
    }

    /// Takes an amount out of parts, the oldest first, and says what came from which backer's.
    pub(crate) fn take(&mut self, at: u32, which: Which, amount: u128) -> Vec<(u32, u128)> {
        let (mut left, mut taken) = (amount, Vec::new());
        for place in self.places_of(at, which.holder).to_vec() {
            let part = *self.parts.get(wide(place));
            let is_meant =
                part.aside == which.aside && which.backer.is_none_or(|backer| part.backer == backer);
            let some = if is_meant { part.amount.min(left) } else { 0 };
            if some == 0 {
                continue;
            }
            left = left.saturating_sub(some);
            taken.push((part.backer, some));
            if some == part.amount {
                self.unlink(at, place);
            } else {
                self.parts.get_mut(wide(place)).amount = part.amount.saturating_sub(some);
            }
        }
        assert!(left == 0, "the plan proved that the holder has so much");
        taken
    }

    /// Takes a part out of its claim's list.
    fn unlink(&mut self, at: u32, place: u32) {
        let Part { next, holder, .. } = *self.parts.get(wide(place));
        let before = self.order.remove(at, place, next);
        match before.checked_sub(1) {
            Some(before) => self.parts.get_mut(wide(before)).next = next,
            None => self.claims.get_mut(wide(at)).first_part = next,
        }
        if let Some(places) = self.of_holder.get_mut(&(at, holder)) {
            places.retain(|other| *other != place);
            if places.is_empty() {
                self.of_holder.remove(&(at, holder));
            }
        }
        *self.parts.get_mut(wide(place)) = Part { next: self.free, ..Part::default() };
        self.free = place.saturating_add(1);
        let claim = self.claims.get_mut(wide(at));
        claim.parts = claim.parts.saturating_sub(1);
    }

    /// Gives somebody a part of a claim; `aside` is the handover for which it is set aside.
    pub(crate) fn give(&mut self, at: u32, (holder, backer, aside): (AccountId, u32, u32), amount: u128) {
        let is_same = |part: &Part| (part.backer, part.aside) == (backer, aside);
        let known = self.places_of(at, holder).iter().find(|place| is_same(self.parts.get(wide(**place))));
        if let Some(place) = known.copied() {
            let part = self.parts.get_mut(wide(place));
            part.amount = part.amount.saturating_add(amount);
            return;
        }
        let part = Part { holder, amount, backer, next: 0, aside, reserved: 0 };
        let place = if let Some(free) = self.free.checked_sub(1) {
            let place = self.parts.get_mut(wide(free));
            self.free = place.next;
            *place = part;
            free
        } else {
            narrow(self.parts.push(part))
        };
        match self.order.last(at).checked_sub(1) {
            Some(last) => self.parts.get_mut(wide(last)).next = place.saturating_add(1),
            None => self.claims.get_mut(wide(at)).first_part = place.saturating_add(1),
        }
        self.index_part(at, place);
        let claim = self.claims.get_mut(wide(at));
        claim.parts = claim.parts.saturating_add(1);
    }

    /// Takes the last part of a claim's list into the indexes.
    fn index_part(&mut self, at: u32, place: u32) {
        let holder = self.parts.get(wide(place)).holder;
        self.order.push(at, place);
        self.of_holder.entry((at, holder)).or_default().push(place);
    }

    /// The debtor has paid so much.
    pub(crate) fn pay(&mut self, at: u32, amount: u128) {
        let claim = self.claims.get_mut(wide(at));
        claim.outstanding = claim.outstanding.saturating_sub(amount);
    }

    /// The first day at whose beginning a claim is to be paid.
    pub(crate) fn first_wake(&self) -> Option<Day> {
        self.wakes.first().map(|(on, _)| day(*on))
    }

    /// The first claim that is to be paid by a day.
    pub(crate) fn next_due(&self, by: Day) -> Option<u32> {
        self.wakes.first().filter(|(on, _)| *on <= by.number()).map(|(_, at)| *at)
    }

    pub(crate) fn wake_on(&mut self, at: u32, on: Option<Day>) {
        let before = self.claim(at).wakes_on;
        self.wakes.remove(&(before, at));
        let on = on.map_or(NEVER, Day::number);
        self.claims.get_mut(wide(at)).wakes_on = on;
        if on != NEVER {
            self.wakes.insert((on, at));
        }
    }

    /// Each claim whose parts do not add up, in words.
    pub fn faults(&self) -> Vec<String> {
        let mut faults = Vec::new();
        for at in 0..narrow(self.claims.len()) {
            let claim = self.claim(at);
            let (count, sum) = self.parts_of(at).fold((0_u32, 0_u128), |(count, sum), part| {
                (count.saturating_add(1), sum.saturating_add(part.amount))
            });
            if sum != claim.outstanding || count != claim.parts {
                faults.push(format!(
                    "receivable {}: its {count} parts add up to {sum}, and {} of it is not paid",
                    claim.id, claim.outstanding
                ));
            }
        }
        faults
    }

    pub(crate) fn freeze(&mut self) {
        self.claims.freeze();
        self.parts.freeze();
        self.handovers.freeze();
        self.backers.freeze();
    }

    pub(crate) fn take_frozen(&mut self, pages_max: usize, pages: &mut Vec<TablePage>) {
        let named = |table| move |copy: PageCopy| TablePage { table, page: copy.page, bytes: copy.bytes };
        let rest = |pages: &Vec<TablePage>| pages_max.saturating_sub(pages.len());
        pages.extend(self.claims.take_frozen(rest(pages)).into_iter().map(named(Table::Claims)));
        pages.extend(self.parts.take_frozen(rest(pages)).into_iter().map(named(Table::ClaimParts)));
        pages.extend(self.handovers.take_frozen(rest(pages)).into_iter().map(named(Table::Handovers)));
        pages.extend(self.backers.take_frozen(rest(pages)).into_iter().map(named(Table::Backers)));
    }

    pub(crate) fn has_frozen(&self) -> bool {
        self.claims.has_frozen()
            || self.parts.has_frozen()
            || self.handovers.has_frozen()
            || self.backers.has_frozen()
    }

    /// The lengths of the tables, as bytes; none for a book without receivables.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut writer = Writer::default();
        if !self.claims.is_empty() {
            let lengths =
                [self.claims.len(), self.parts.len(), self.handovers.len(), self.backers.len()].map(narrow);
            lengths.into_iter().chain([self.free]).for_each(|number| writer.u32(number));
            if !self.discounts.is_empty() {
                writer.discounts(&self.discounts);
            }
        }
        writer.bytes
    }

    /// The receivables of a checkpoint.
    ///
    /// # Errors
    /// In words, where bytes and tables are not those of one book.
    pub(crate) fn restore(tables: ReceivableTables) -> Result<Self, String> {
        Self::read(tables).ok_or_else(|| "the receivables of the checkpoint make no sense".to_owned())
    }

    fn read(tables: ReceivableTables) -> Option<Self> {
        let ReceivableTables { bytes, claims, parts, handovers, backers } = tables;
        let mut all = Self { claims, parts, handovers, backers, ..Self::default() };
        let mut reader = Reader::new(&bytes);
        let mut lengths = [0_u32; 5];
        if !reader.is_at_end() {
            for length in &mut lengths {
                *length = reader.u32()?;
            }
            if !reader.has_only_zeros() {
                all.discounts = reader.discounts()?;
            }
        }
        let [claims, parts, handovers, backers, free] = lengths;
        all.free = free;
        let fits = all.claims.restore_len(wide(claims))
            && all.parts.restore_len(wide(parts))
            && all.handovers.restore_len(wide(handovers))
            && all.backers.restore_len(wide(backers));
        if !fits || !reader.has_only_zeros() || !all.makes_sense(lengths) {
            return None;
        }
        (0..claims).for_each(|at| all.index_claim(at));
        (0..handovers).for_each(|at| all.index_handover(at));
        for at in 0..claims {
            let mut next = all.claim(at).first_part;
            while let Some(place) = next.checked_sub(1) {
                next = all.parts.get(wide(place)).next;
                all.index_part(at, place);
            }
        }
        for place in 0..backers {
            let backer = *all.backers.get(wide(place));
            all.known_backers.insert((backer.account, backer.before), place.saturating_add(1));
        }
        Some(all)
    }

    /// Whether every number names a record that is there, and no list bites its tail.
    fn makes_sense(&self, [claims, parts, handovers, backers, free]: [u32; 5]) -> bool {
        let of_claims = self.claims.iter().all(|claim| {
            claim.first_part <= parts && claim.first_handover <= handovers && claim.last_handover <= handovers
        });
        let of_handovers = (0..handovers).all(|at| {
            let handover = self.handover(at);
            handover.claim < claims
                && handover.next <= handovers
                && (handover.next == 0 || handover.next > at.saturating_add(1))
        });
        let of_backers = (0..backers).all(|at| self.backers.get(wide(at)).before <= at);
        let of_parts = self
            .parts
            .iter()
            .all(|part| part.next <= parts && part.backer <= backers && part.aside <= handovers);
        of_claims && of_handovers && of_backers && of_parts && free <= parts && self.lists_end(parts)
    }

    /// Whether the claims' lists of parts have no more parts than there are.
    fn lists_end(&self, parts: u32) -> bool {
        let mut left = wide(parts);
        (0..narrow(self.claims.len())).all(|at| {
            let count = self.parts_of(at).take(left.saturating_add(1)).count();
            let fits = count <= left && count == wide(self.claim(at).parts);
            left = left.saturating_sub(count);
            fits
        })
    }

    /// Hands out all that receivables are, as bytes: equal for equal books.
    pub fn feed(&self, take: &mut dyn FnMut(&[u8])) {
        if self.claims.is_empty() {
            return;
        }
        take(&self.to_bytes());
        self.claims.iter().for_each(|record| take(record.as_bytes()));
        self.parts.iter().for_each(|record| take(record.as_bytes()));
        self.handovers.iter().for_each(|record| take(record.as_bytes()));
        self.backers.iter().for_each(|record| take(record.as_bytes()));
    }
}

/// The day of a number that a record holds.
pub(crate) fn day(number: i32) -> Day {
    Day::from_number(number).unwrap_or(Day::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parts go about at random; what the indexes say of a holder is what a walk through all parts says.
    #[test]
    fn parts_are_found_as_by_looking_at_all() {
        let holders = [1, 2, 3, 4, 5].map(AccountId::new);
        let mut all = Receivables::default();
        for id in 1..=3 {
            let at = all.open(Claim {
                id,
                amount: 1_000,
                outstanding: 1_000,
                wakes_on: NEVER,
                ..Claim::default()
            });
            all.give(at, (holders[0], 0, 0), 1_000);
        }
        let mut state = 7_u32;
        let mut draw = |end: u32| {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            (state >> 16) % end
        };
        for _ in 0..20_000 {
            let (at, from, to) = (draw(3), holders[wide(draw(5))], holders[wide(draw(5))]);
            let held = all.held_by(at, from);
            let amount = u128::from(draw(400)).min(held);
            let backed = if draw(2) == 0 { all.backed_by(from, 0) } else { 0 };
            for (_, some) in all.take(at, Which { holder: from, backer: None, aside: 0 }, amount) {
                all.give(at, (to, backed, 0), some);
            }
            for holder in holders {
                let own = all.parts_of(at).filter(|part| part.holder == holder);
                assert_eq!(all.held_by(at, holder), own.map(|part| part.amount).sum::<u128>());
            }
        }
        assert_eq!(all.faults(), Vec::<String>::new());
    }
}
