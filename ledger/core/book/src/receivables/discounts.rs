//! The bank's income on parts of claims that it bought at a discount.
//!
//! The discount on a part is recognised as income on a straight-line basis, daily from the sale to the due
//! date. Each day-end posts the change since the previous day, from the holder's account to income, in one
//! transfer per bank account. When the debtor pays, the account that bought the part is therefore back at
//! zero.
//!
//! Discounts with the same two dates are merged into one line, so the cost of a day-end is proportional to
//! the number of distinct date pairs among the parts held. When a part leaves, its line is removed and the
//! proceeds above its carrying amount are recognised immediately: the rest of the discount, penalty interest,
//! or a loss if it was sold for less.
//!
//! **Invariant.** A holder's lines are those of the parts that it bought and still holds, according to the
//! claims' assignments ([`Receivables::bought_by`]). **Limit.** A part bought by an account on a different
//! shard from the debtor's earns nothing here.

use super::register::Receivables;
use super::tables::{Assignment, BOUGHT_BY_BANK, FAILED, Hand, IN_FLIGHT};
use crate::codec::{Reader, Writer};
use crate::quantity::AccountId;
use num_bigint::BigInt;
use num_rational::BigRational;
use num_traits::{ToPrimitive, Zero};
use std::collections::{BTreeMap, VecDeque};

/// The first day of a discount's accrual and the day by which it is fully earned.
type AccrualPeriod = (i32, i32);

/// Discounts in minor units.
pub(crate) type DiscountLines = BTreeMap<AccrualPeriod, i128>;

/// The discount income of one of the bank's accounts.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct EarnedDiscounts {
    pub(crate) lines: DiscountLines,
    /// The part of the lines that is already posted to the general ledger.
    pub(crate) posted: i128,
    /// Other income that is earned but not posted yet.
    pub(crate) due: i128,
}

impl EarnedDiscounts {
    /// Returns the discount earned by the start of a day, rounded half to even to the minor unit.
    pub(crate) fn earned_by(&self, day: i32) -> i128 {
        earned_by(&self.lines, day)
    }

    /// Returns the amount to post at the start of a day.
    pub(crate) fn to_post(&self, day: i32) -> i128 {
        self.earned_by(day).saturating_sub(self.posted).saturating_add(self.due)
    }

    /// Replaces the lines `before` with the lines `after`.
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

/// Returns the discount earned on `lines` by the start of a day.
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

/// A part of a claim held by one account.
struct BoughtPart {
    from: i32,
    amount: u128,
    discount: u128,
}

impl Receivables {
    /// Returns the discounts on the parts of a claim that an account bought and still holds, disposing of its
    /// oldest parts first. `without` excludes one assignment.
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

    /// Updates the discounts after a completed assignment: a bought part starts to earn, and a part that
    /// leaves its holder is settled. The flags indicate whether the assignor and the assignee are accounts of
    /// the bank.
    pub(crate) fn update_discounts(&mut self, index: u32, is_bank_side: [bool; 2]) {
        let assignment = *self.assignment(index);
        let Assignment { claim, from, to, amount, price, .. } = assignment;
        let signed = |amount: u128| i128::try_from(amount).unwrap_or(0);
        let price_excess = signed(price).saturating_sub(signed(amount));
        for (side, (holder, is_bank_account)) in [from, to].into_iter().zip(is_bank_side).enumerate() {
            if !is_bank_account {
                continue;
            }
            // By the invariant, a holder without lines has no discount. That is the common case, and it
            // avoids scanning the claim's history.
            let has_lines = self.discounts.get(&holder).is_some_and(|earned| !earned.lines.is_empty());
            let buys = holder == to && assignment.has(BOUGHT_BY_BANK);
            let lines = |without| {
                if has_lines || buys { self.bought_by(claim, holder, without) } else { DiscountLines::new() }
            };
            let (before, after) = (lines(Some(index)), lines(None));
            let released_discount: i128 = before.values().sum::<i128>().saturating_sub(after.values().sum());
            let gain = match (assignment.kind(), side) {
                // Recognise the rest of the discount, plus any excess of the price over the amount, or less
                // any shortfall.
                (Some(Hand::Sold | Hand::Paid | Hand::Returned), 0) => {
                    released_discount.saturating_add(price_excess)
                }
                (Some(Hand::Passed), 0) => released_discount,
                // The party liable under recourse also pays the part's penalty interest.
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

    /// Returns whether any discount is accruing or waiting to be posted.
    pub(crate) fn has_discounts(&self) -> bool {
        !self.discounts.is_empty()
    }

    /// Records that the amount due at the start of a day has been posted.
    pub(crate) fn mark_posted(&mut self, holder: AccountId, day: i32) {
        let Some(earned) = self.discounts.get_mut(&holder) else { return };
        (earned.posted, earned.due) = (earned.earned_by(day), 0);
        if earned.lines.is_empty() {
            self.discounts.remove(&holder);
        }
    }

    /// Separates the discounts on claims whose debtors move to another shard from the rest. The income earned
    /// on them by `day` moves with them.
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

/// Removes an amount from the parts, oldest first, reducing each part's discount pro rata.
fn remove_fifo(held: &mut VecDeque<BoughtPart>, mut amount: u128) {
    while amount > 0
        && let Some(oldest) = held.front_mut()
    {
        if oldest.amount <= amount {
            amount = amount.saturating_sub(oldest.amount);
            held.pop_front();
            continue;
        }
        // Both factors are at most the maximum claim amount, so the product does not overflow.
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
