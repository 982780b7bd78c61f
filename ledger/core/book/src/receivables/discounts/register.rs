//! The operations of the receivables register on discounts.

use super::{DiscountsByAccrualPeriod, EarnedDiscounts, total_discount_earned_by};
use crate::payment::reversal::rejected_attempts_before;
use crate::quantity::{AccountId, TransferId};
use crate::receivables::register::Receivables;
use crate::receivables::tables::{
    Assignment, AssignmentKind, FLAG_BOUGHT_BY_BANK, FLAG_CANCELS_DISCOUNT, FLAG_PAYMENT_IN_FLIGHT,
    FLAG_PAYMENT_REJECTED,
};
use std::collections::{BTreeMap, VecDeque};

/// A part of a claim that one account bought and holds, as reconstructed from the assignments to calculate its discount.
pub(super) struct PurchasedClaimPart {
    /// The id of the assignment by which the account acquired the part.
    assignment_id: u128,
    acquired_on: i32,
    amount: u128,
    discount: u128,
}

impl Receivables {
    /// Returns the discounts on the parts of a claim that an account bought and still holds, disposing of its
    /// oldest parts first. `without` excludes one assignment.
    pub(crate) fn discounts_on_held_parts(
        &self,
        claim: u32,
        holder: AccountId,
        without: Option<u32>,
    ) -> DiscountsByAccrualPeriod {
        let mut held: VecDeque<PurchasedClaimPart> = VecDeque::new();
        let mut next = self.claim_at(claim).first_assignment_link;
        while let Some(index) = next.checked_sub(1) {
            let assignment = *self.assignment_at(index);
            next = assignment.next_assignment_link;
            if without == Some(index)
                || assignment.has_state_flag(FLAG_PAYMENT_IN_FLIGHT)
                || assignment.has_state_flag(FLAG_PAYMENT_REJECTED)
            {
                continue;
            }
            if assignment.from == holder && assignment.kind() != Some(AssignmentKind::Confirmed) {
                move_reversed_part_to_front(&mut held, &assignment);
                reduce_parts_oldest_first(&mut held, assignment.amount);
            }
            if assignment.to == holder && assignment.kind() != Some(AssignmentKind::Paid) {
                let discount = if assignment.has_state_flag(FLAG_BOUGHT_BY_BANK) {
                    assignment.amount.saturating_sub(assignment.price)
                } else {
                    0
                };
                held.push_back(PurchasedClaimPart {
                    assignment_id: assignment.id,
                    acquired_on: assignment.assigned_on,
                    amount: assignment.amount,
                    discount,
                });
            }
        }
        let due_on = self.claim_at(claim).due_on;
        let mut lines = DiscountsByAccrualPeriod::new();
        for part in held.iter().filter(|part| part.discount > 0) {
            let line = lines.entry((part.acquired_on, due_on)).or_default();
            *line = line.saturating_add(i128::try_from(part.discount).unwrap_or(0));
        }
        lines
    }

    /// Updates the discounts after a completed assignment: a bought part starts to earn, and a part that
    /// leaves its holder is settled. The flags indicate whether the assignor and the assignee are accounts of
    /// the bank.
    pub(crate) fn update_discounts(&mut self, index: u32, is_bank_side: [bool; 2]) {
        let assignment = *self.assignment_at(index);
        let Assignment { claim_index, from, to, amount, price, .. } = assignment;
        let signed = |amount: u128| i128::try_from(amount).unwrap_or(0);
        let price_excess = signed(price).saturating_sub(signed(amount));
        for (side, (holder, is_bank_account)) in [from, to].into_iter().zip(is_bank_side).enumerate() {
            if !is_bank_account {
                continue;
            }
            // By the invariant, a holder without accrual entries has no discount. That is the common case, and it
            // avoids scanning the claim's history.
            let has_lines =
                self.discount_income.get(&holder).is_some_and(|earned| !earned.by_accrual_period.is_empty());
            let buys = holder == to && assignment.has_state_flag(FLAG_BOUGHT_BY_BANK);
            let lines = |without| {
                if has_lines || buys {
                    self.discounts_on_held_parts(claim_index, holder, without)
                } else {
                    DiscountsByAccrualPeriod::new()
                }
            };
            let (before, after) = (lines(Some(index)), lines(None));
            let released_discount: i128 = before.values().sum::<i128>().saturating_sub(after.values().sum());
            let gain = match (assignment.kind(), side) {
                // Recognise the rest of the discount, plus any excess of the price over the amount, or less
                // any shortfall.
                (Some(AssignmentKind::Sold | AssignmentKind::Paid | AssignmentKind::Returned), 0) => {
                    released_discount.saturating_add(price_excess)
                }
                (Some(AssignmentKind::Passed), 0) => released_discount,
                // The party liable under recourse also pays the part's penalty interest.
                (Some(AssignmentKind::Returned), _) => price_excess.saturating_neg(),
                (
                    Some(
                        AssignmentKind::Confirmed
                        | AssignmentKind::Passed
                        | AssignmentKind::Sold
                        | AssignmentKind::Paid,
                    )
                    | None,
                    _,
                ) => 0,
            };
            if before == after && gain == 0 {
                continue;
            }
            let earned = self.discount_income.entry(holder).or_default();
            earned.replace_discount_accruals(&before, &after);
            earned.unposted_income = earned.unposted_income.saturating_add(gain);
            if earned.is_empty() {
                self.discount_income.remove(&holder);
            }
        }
    }

    /// Returns whether any discount is accruing or waiting to be posted.
    pub(crate) fn has_discounts(&self) -> bool {
        !self.discount_income.is_empty()
    }

    /// Records that the amount due at the start of a day has been posted.
    pub(crate) fn mark_discount_posted(&mut self, holder: AccountId, day: i32) {
        let Some(earned) = self.discount_income.get_mut(&holder) else { return };
        (earned.posted_income, earned.unposted_income) = (earned.discount_earned_by(day), 0);
        if earned.by_accrual_period.is_empty() {
            self.discount_income.remove(&holder);
        }
    }

    /// Separates the discounts on claims whose debtors move to another shard from the rest. The income earned
    /// on them by `day` moves with them.
    pub(crate) fn divide_discounts_for_shard_split(
        &mut self,
        moves: impl Fn(AccountId) -> bool,
        is_parent: bool,
        day: i32,
    ) {
        if self.discount_income.is_empty() {
            return;
        }
        let mut moved: BTreeMap<AccountId, DiscountsByAccrualPeriod> = BTreeMap::new();
        for index in 0..u32::try_from(self.claims.len()).unwrap_or(u32::MAX) {
            let claim = *self.claim_at(index);
            if claim.outstanding == 0 || !moves(claim.debtor) {
                continue;
            }
            for holder in self.discount_income.keys() {
                for (days, discount) in self.discounts_on_held_parts(index, *holder, None) {
                    let line = moved.entry(*holder).or_default().entry(days).or_default();
                    *line = line.saturating_add(discount);
                }
            }
        }
        for (holder, earned) in &mut self.discount_income {
            let by_accrual_period = moved.remove(holder).unwrap_or_default();
            let moved_income = total_discount_earned_by(&by_accrual_period, day);
            if is_parent {
                earned.replace_discount_accruals(&by_accrual_period, &DiscountsByAccrualPeriod::new());
                earned.posted_income = earned.posted_income.saturating_sub(moved_income);
            } else {
                *earned =
                    EarnedDiscounts { by_accrual_period, posted_income: moved_income, unposted_income: 0 };
            }
        }
        self.discount_income.retain(|_, earned| !earned.is_empty());
    }
}

/// If an assignment reverses a sale, moves the part bought in that sale to the front, so that it is removed first.
fn move_reversed_part_to_front(held: &mut VecDeque<PurchasedClaimPart>, assignment: &Assignment) {
    let is_reversed = |part: &PurchasedClaimPart| {
        assignment.has_state_flag(FLAG_CANCELS_DISCOUNT)
            && rejected_attempts_before(TransferId::new(assignment.id), TransferId::new(part.assignment_id))
                .is_some()
    };
    if let Some(part) = held.iter().rposition(is_reversed).and_then(|position| held.remove(position)) {
        held.push_front(part);
    }
}

/// Removes an amount from the parts, oldest first, reducing each part's discount pro rata.
fn reduce_parts_oldest_first(held: &mut VecDeque<PurchasedClaimPart>, mut amount: u128) {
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
