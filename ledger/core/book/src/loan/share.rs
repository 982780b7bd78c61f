//! What funders of a loan have of it, to the fen.
//!
//! The rule for odd fen: each funder gets its share rounded down to the fen, and the bank, which is never on the list,
//! gets what is left of the whole. So the parts always add up, and every funder can reckon its own from the total
//! alone. Running totals are split, never single amounts, so no fen is lost however often money moves.
//!
//! **What is shared.** A funder bears its share of the principal, and gets its share of what comes in of interest, comes back after
//! a loss, and is made good by others. Interest that is earned and not paid is ours alone: the funder's share of it is none of our
//! assets and none of our income, and no loss of ours or of the funder's if it never comes. Fees and penalties stay with the bank,
//! which does the work.

use super::accrual;
use super::control::{Position, Role};
use super::lifecycle::LoanLifecycle;
use super::money::Money;
use super::position::{recognised, subsidised};
use super::product::{Funder, Product};
use fen_terms::{Day, Percent};

/// The funders' parts of a total, in the order of the list; the bank's is the rest.
pub fn split(total: Money, funders: &[Funder]) -> Vec<Money> {
    funders.iter().map(|funder| share_of(total, funder.share)).collect()
}

/// A share of a total, rounded down to the fen.
pub fn share_of(total: Money, share: Percent) -> Money {
    let fraction = accrual::ratio(share.numerator(), share.denominator()) / accrual::ratio(100, 1);
    accrual::round_down(&(accrual::exact(total) * fraction))
}

/// What all funders together have of a total.
fn funders_share(total: Money, funders: &[Funder]) -> Money {
    split(total, funders).into_iter().sum()
}

/// What the bank has of a total; of one below nothing, as much with its sign.
pub(super) fn share(total: Money, funders: &[Funder]) -> Money {
    let magnitude = total.max(-total);
    let share = magnitude - funders_share(magnitude, funders);
    if total.is_positive() { share } else { -share }
}

/// Totals of a loan's life in which funders have their parts.
struct SharedTotals {
    /// Interest that came in, from the borrower or from who subsidises it.
    collected: Money,
    /// Interest that was forgiven.
    waived: Money,
    /// Interest that was billed and written off.
    written_off: Money,
    /// Interest that was billed and is owed.
    unpaid: Money,
    /// Principal that was given up.
    lost: Money,
    /// What came back of principal and interest after that.
    recovered: Money,
}

impl SharedTotals {
    fn of(state: &LoanLifecycle<'_>, as_of: Day) -> Self {
        let written_off_on = state.written_off_on.unwrap_or(Day::MAX);
        let principal_written_off: Money = state.rows.iter().map(|row| row.written_off.principal).sum();
        let billed = state.rows.iter().filter(|row| row.due_on <= written_off_on);
        let interest_written_off: Money = billed.map(|row| row.written_off.interest).sum();
        // What comes in after a write-off pays principal and interest first, then the bank's fees and penalties.
        let recovered = state.recovered.min(principal_written_off + interest_written_off);
        if let Some(before) = &state.charged_off {
            let credited: Money = state.rows.iter().map(|row| row.credited).sum();
            let paid: super::money::Parts = state.rows.iter().map(|row| row.paid).sum();
            let since = paid - before.paid;
            return Self {
                collected: before.paid.interest + subsidised(state, before.on),
                waived: Money::ZERO,
                written_off: Money::ZERO,
                unpaid: Money::ZERO,
                lost: before.outstanding.principal + credited - before.credited,
                recovered: since.principal + since.interest + recovered,
            };
        }
        let mut totals = Self {
            collected: Money::ZERO,
            waived: Money::ZERO,
            written_off: Money::ZERO,
            unpaid: Money::ZERO,
            lost: principal_written_off,
            recovered,
        };
        for row in &state.rows {
            let interest = recognised(row, as_of.min(written_off_on));
            totals.collected += interest.earned - interest.waived - interest.written_off - interest.unpaid;
            totals.waived += interest.waived;
            totals.written_off += interest.written_off;
            totals.unpaid += interest.unpaid;
        }
        totals
    }
}

/// Leaves the bank its own part of a loan's position, and gives each funder what it has at stake, less what it is owed.
/// What others make good is billed already.
pub(super) fn share_with_funders(position: &mut Position, state: &LoanLifecycle<'_>, product: &Product, as_of: Day) {
    let funders = &product.funders;
    let SharedTotals { collected, waived, written_off, unpaid, lost, recovered } =
        SharedTotals::of(state, as_of);
    // Each part of the interest is what the total up to it comes to, less what the parts before it got.
    let collected_share = funders_share(collected, funders);
    let with_waived = funders_share(collected + waived, funders);
    let with_written_off = funders_share(collected + waived + written_off, funders);
    let unpaid_share = funders_share(collected + waived + written_off + unpaid, funders) - with_written_off;
    let is_suspended = !position[Role::Suspense].is_zero();
    position[if is_suspended { Role::Suspense } else { Role::InterestIncome }] += unpaid_share;
    position[Role::InterestIncome] += with_written_off;
    position[Role::InterestReceivable] -= unpaid_share;
    position[Role::Waived] -= with_waived - collected_share;
    position[Role::WrittenOff] -= with_written_off - with_waived;

    let compensated = product.compensation.as_ref().map_or(Money::ZERO, |compensation| {
        // What of it is for fees and penalties is the bank's.
        compensation.of(lost + written_off - recovered)
    });
    let stake = position[Role::Principal];
    let [stakes, losses, interest, recoveries, compensations] =
        [stake, lost, collected, recovered, compensated].map(|total| split(total.or_zero(), funders));
    let part = |parts: &[Money], index: usize| parts.get(index).copied().unwrap_or_default();
    for index in 0..funders.len() {
        let Some(role) = Role::funder(index) else { continue };
        let funder_part = |parts: &[Money]| part(parts, index);
        position[role] = funder_part(&stakes) + funder_part(&losses) - funder_part(&interest) - funder_part(&recoveries) - funder_part(&compensations);
        position[Role::Principal] -= funder_part(&stakes);
        position[Role::WrittenOff] -= funder_part(&losses) - funder_part(&compensations);
        position[Role::Recovery] += funder_part(&recoveries);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bank_takes_the_rounding_remainder() {
        let third = Percent::new(100, 3).unwrap();
        let funders = [Funder { id: 1, share: third }, Funder { id: 2, share: third }];
        for total in [0, 1, 2, 3, 100, 1_000_001] {
            let parts = split(Money::new(total), &funders);
            let bank = total - parts.iter().map(|part| part.get()).sum::<i128>();
            assert!((0..3).contains(&(bank - total / 3)), "{total}");
            assert_eq!(
                [share(Money::new(total), &funders), share(Money::new(-total), &funders)].map(Money::get),
                [bank, -bank]
            );
        }
    }
}
