//! What the bank earns on parts of claims that it has bought for less than they are worth.
//!
//! The discount on a part is income over its time: evenly for each day from that of the sale to the due day. A day-end posts the
//! difference to the day before, holder's account against income, in one transfer for each of the bank's accounts. So when the
//! debtor pays, nothing is left standing on the account that bought the part.
//!
//! Discounts of the same two days are one line, so a day costs as much as there are such pairs among the parts that are held.
//! When a part goes, its line does too, and what the bank got for it beyond what it stood at is earned at once: the rest of the
//! discount, penalty interest, or a loss where it was sold for less.
//!
//! **Invariant.** The lines of a holder are those of the parts that it bought and has, by the claims' handovers
//! ([`Receivables::bought_by`]). **Limit.** Bought by an account on another shard than the debtor's, a part earns nothing here.

use super::register::Receivables;
use super::tables::{FAILED, Hand, Assignment, BOUGHT_BY_BANK, IN_FLIGHT};
use crate::codec::{Reader, Writer};
use crate::quantity::AccountId;
use num_bigint::BigInt;
use num_rational::BigRational;
use num_traits::{ToPrimitive, Zero};
use std::collections::{BTreeMap, VecDeque};

/// The day from which a discount is earned, and the one by which it is.
type AccrualPeriod = (i32, i32);

/// Discounts in minor units.
pub(crate) type DiscountLines = BTreeMap<AccrualPeriod, i128>;

/// What one of the bank's accounts earns.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct EarnedDiscounts {
    pub(crate) lines: DiscountLines,
    /// What of the lines stands in the general ledger.
    pub(crate) posted: i128,
    /// What is earned beside the lines and is still to be posted.
    pub(crate) due: i128,
}

impl EarnedDiscounts {
    /// What of the lines is earned when a day begins, to the minor unit, half to even.
    pub(crate) fn earned_by(&self, day: i32) -> i128 {
        earned_by(&self.lines, day)
    }

    /// What is to be posted when a day begins.
    pub(crate) fn to_post(&self, day: i32) -> i128 {
        self.earned_by(day).saturating_sub(self.posted).saturating_add(self.due)
    }

    /// Lines that were some are others.
    pub(crate) fn replace_lines(&mut self, before: &DiscountLines, after: &DiscountLines) {
        let before = before.iter().map(|(days, discount)| (*days, discount.saturating_neg()));
        for (days, discount) in before.chain(after.iter().map(|(days, discount)| (*days, *discount))) {
            let line = self.lines.entry(days).or_default();
            *line = line.saturating_add(discount);
            if *line == 0 {
                self.lines.remove(&days);
            }
        }
    }

    fn is_empty(&self) -> bool {
        self.lines.is_empty() && self.posted == 0 && self.due == 0
    }
}

/// What of some lines is earned when a day begins.
pub(crate) fn earned_by(lines: &DiscountLines, day: i32) -> i128 {
    let rational = |number: i128| BigRational::from_integer(BigInt::from(number));
    let mut exact = BigRational::zero();
    for ((from, to), discount) in lines {
        let days = i128::from(to.saturating_sub(*from)).max(1);
        let elapsed = i128::from(day.saturating_sub(*from)).clamp(0, days);
        exact += rational(*discount) * rational(elapsed) / rational(days);
    }
    let floor = exact.floor();
    let twice_fraction = (&exact - &floor) * rational(2);
    let floor = floor.to_integer();
    let rounds_up = twice_fraction > rational(1) || (twice_fraction == rational(1) && floor.bit(0));
    floor.to_i128().unwrap_or(0).saturating_add(i128::from(rounds_up))
}

/// A part that somebody holds.
struct BoughtPart {
    from: i32,
    amount: u128,
    discount: u128,
}

impl Receivables {
    /// The discounts that an account bought and still has of a claim, those of its oldest parts going first; `without` one handover.
    pub(crate) fn bought_by(&self, claim: u32, holder: AccountId, without: Option<u32>) -> DiscountLines {
        let mut held: VecDeque<BoughtPart> = VecDeque::new();
        let mut next = self.claim(claim).first_assignment;
        while let Some(index) = next.checked_sub(1) {
            let assignment = *self.assignment(index);
            next = assignment.next;
            if without == Some(index) || assignment.has(IN_FLIGHT) || assignment.has(FAILED) {
                continue;
            }
            if assignment.from == holder && assignment.kind() != Some(Hand::Confirmed) {
                remove_fifo(&mut held, assignment.amount);
            }
            if assignment.to == holder && assignment.kind() != Some(Hand::Paid) {
                let discount = if assignment.has(BOUGHT_BY_BANK) {
                    assignment.amount.saturating_sub(assignment.price)
                } else {
                    0
                };
                held.push_back(BoughtPart { from: assignment.on, amount: assignment.amount, discount });
            }
        }
        let due_on = self.claim(claim).due_on;
        let mut lines = DiscountLines::new();
        for part in held.iter().filter(|part| part.discount > 0) {
            let line = lines.entry((part.from, due_on)).or_default();
            *line = line.saturating_add(i128::try_from(part.discount).unwrap_or(0));
        }
        lines
    }

    /// Follows a handover that is done: what a holder bought earns, what leaves a holder is settled. `banks` says which of the
    /// two sides, giver and taker, are accounts of the bank.
    pub(crate) fn update_discounts(&mut self, index: u32, is_bank_side: [bool; 2]) {
        let assignment = *self.assignment(index);
        let Assignment { claim, from, to, amount, price, .. } = assignment;
        let signed = |amount: u128| i128::try_from(amount).unwrap_or(0);
        let price_excess = signed(price).saturating_sub(signed(amount));
        for (side, (holder, is_bank_account)) in [from, to].into_iter().zip(is_bank_side).enumerate() {
            if !is_bank_account {
                continue;
            }
            // By the invariant a holder without lines has no discount, and most have none: then the claim's history is not gone through.
            let has_lines = self.discounts.get(&holder).is_some_and(|earned| !earned.lines.is_empty());
            let buys = holder == to && assignment.has(BOUGHT_BY_BANK);
            let lines = |without| {
                if has_lines || buys { self.bought_by(claim, holder, without) } else { DiscountLines::new() }
            };
            let (before, after) = (lines(Some(index)), lines(None));
            let released_discount: i128 = before.values().sum::<i128>().saturating_sub(after.values().sum());
            let gain = match (assignment.kind(), side) {
                // The rest of the discount is earned, and what is paid beyond the amount, or lost what is not.
                (Some(Hand::Sold | Hand::Paid | Hand::Returned), 0) => released_discount.saturating_add(price_excess),
                (Some(Hand::Passed), 0) => released_discount,
                // Who answers for a part pays penalty interest with it.
                (Some(Hand::Returned), _) => price_excess.saturating_neg(),
                (Some(Hand::Confirmed | Hand::Passed | Hand::Sold | Hand::Paid) | None, _) => 0,
            };
            if before == after && gain == 0 {
                continue;
            }
            let earned = self.discounts.entry(holder).or_default();
            earned.replace_lines(&before, &after);
            earned.due = earned.due.saturating_add(gain);
            if earned.is_empty() {
                self.discounts.remove(&holder);
            }
        }
    }

    /// Whether something is earned or to be posted.
    pub(crate) fn has_discounts(&self) -> bool {
        !self.discounts.is_empty()
    }

    /// Notes that what was to be posted when a day began is.
    pub(crate) fn mark_posted(&mut self, holder: AccountId, day: i32) {
        let Some(earned) = self.discounts.get_mut(&holder) else { return };
        (earned.posted, earned.due) = (earned.earned_by(day), 0);
        if earned.lines.is_empty() {
            self.discounts.remove(&holder);
        }
    }

    /// Parts what is earned on claims of debtors who move to another shard from all else; what was earned of it by a day goes
    /// with it.
    pub(crate) fn split_discounts(&mut self, moves: impl Fn(AccountId) -> bool, is_parent: bool, day: i32) {
        if self.discounts.is_empty() {
            return;
        }
        let mut moved: BTreeMap<AccountId, DiscountLines> = BTreeMap::new();
        for index in 0..u32::try_from(self.claims.len()).unwrap_or(u32::MAX) {
            let claim = *self.claim(index);
            if claim.outstanding == 0 || !moves(claim.debtor) {
                continue;
            }
            for holder in self.discounts.keys() {
                for (days, discount) in self.bought_by(index, *holder, None) {
                    let line = moved.entry(*holder).or_default().entry(days).or_default();
                    *line = line.saturating_add(discount);
                }
            }
        }
        for (holder, earned) in &mut self.discounts {
            let lines = moved.remove(holder).unwrap_or_default();
            let moved_income = earned_by(&lines, day);
            if is_parent {
                earned.replace_lines(&lines, &DiscountLines::new());
                earned.posted = earned.posted.saturating_sub(moved_income);
            } else {
                *earned = EarnedDiscounts { lines, posted: moved_income, due: 0 };
            }
        }
        self.discounts.retain(|_, earned| !earned.is_empty());
    }
}

/// Takes an amount out of parts, the oldest first: of each part's discount as much as of the part.
fn remove_fifo(held: &mut VecDeque<BoughtPart>, mut amount: u128) {
    while amount > 0
        && let Some(oldest) = held.front_mut()
    {
        if oldest.amount <= amount {
            amount = amount.saturating_sub(oldest.amount);
            held.pop_front();
            continue;
        }
        // Both are at most the largest claim, so their product fits.
        let discount = oldest.discount.saturating_mul(amount).checked_div(oldest.amount).unwrap_or(0);
        oldest.discount = oldest.discount.saturating_sub(discount);
        oldest.amount = oldest.amount.saturating_sub(amount);
        amount = 0;
    }
}

impl Writer {
    pub(crate) fn discounts(&mut self, discounts: &BTreeMap<AccountId, EarnedDiscounts>) {
        self.u32(u32::try_from(discounts.len()).unwrap_or(u32::MAX));
        for (holder, earned) in discounts {
            self.u128(holder.get());
            self.u128(earned.posted.cast_unsigned());
            self.u128(earned.due.cast_unsigned());
            self.u32(u32::try_from(earned.lines.len()).unwrap_or(u32::MAX));
            for ((from, to), discount) in &earned.lines {
                self.i32(*from);
                self.i32(*to);
                self.u128(discount.cast_unsigned());
            }
        }
    }
}

impl Reader<'_> {
    pub(crate) fn discounts(&mut self) -> Option<BTreeMap<AccountId, EarnedDiscounts>> {
        let mut discounts = BTreeMap::new();
        for _ in 0..self.u32()? {
            let holder = AccountId::new(self.u128()?);
            let (posted, due) = (self.u128()?.cast_signed(), self.u128()?.cast_signed());
            let mut lines = DiscountLines::new();
            for _ in 0..self.u32()? {
                lines.insert((self.i32()?, self.i32()?), self.u128()?.cast_signed());
            }
            discounts.insert(holder, EarnedDiscounts { lines, posted, due });
        }
        Some(discounts)
    }
}
