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
use super::life::Life;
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
    let hundredth = accrual::ratio(share.numerator(), share.denominator()) / accrual::ratio(100, 1);
    accrual::round_down(&(accrual::exact(total) * hundredth))
}

/// What all funders together have of a total.
fn of_funders(total: Money, funders: &[Funder]) -> Money {
    split(total, funders).into_iter().sum()
}

/// What the bank has of a total; of one below nothing, as much with its sign.
pub(super) fn own(total: Money, funders: &[Funder]) -> Money {
    let size = total.max(-total);
    let own = size - of_funders(size, funders);
    if total.is_positive() { own } else { -own }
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
    fn of(life: &Life<'_>, as_of: Day) -> Self {
        let written_off_on = life.written_off_on.unwrap_or(Day::MAX);
        let given_up: Money = life.rows.iter().map(|row| row.written_off.principal).sum();
        let billed = life.rows.iter().filter(|row| row.due_on <= written_off_on);
        let interest_given_up: Money = billed.map(|row| row.written_off.interest).sum();
        // What comes in after a write-off pays principal and interest first, then the bank's fees and penalties.
        let recovered = life.recovered.min(given_up + interest_given_up);
        if let Some(before) = &life.charged_off {
            let credited: Money = life.rows.iter().map(|row| row.credited).sum();
            let paid: super::money::Parts = life.rows.iter().map(|row| row.paid).sum();
            let since = paid - before.paid;
            return Self {
                collected: before.paid.interest + subsidised(life, before.on),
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
            lost: given_up,
            recovered,
        };
        for row in &life.rows {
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
pub(super) fn share_with_funders(position: &mut Position, life: &Life<'_>, product: &Product, as_of: Day) {
    let funders = &product.funders;
    let SharedTotals { collected, waived, written_off, unpaid, lost, recovered } =
        SharedTotals::of(life, as_of);
    // Each part of the interest is what the total up to it comes to, less what the parts before it got.
    let of_collected = of_funders(collected, funders);
    let with_waived = of_funders(collected + waived, funders);
    let with_written_off = of_funders(collected + waived + written_off, funders);
    let of_unpaid = of_funders(collected + waived + written_off + unpaid, funders) - with_written_off;
    let is_suspended = !position[Role::Suspense].is_zero();
    position[if is_suspended { Role::Suspense } else { Role::InterestIncome }] += of_unpaid;
    position[Role::InterestIncome] += with_written_off;
    position[Role::InterestReceivable] -= of_unpaid;
    position[Role::Waived] -= with_waived - of_collected;
    position[Role::WrittenOff] -= with_written_off - with_waived;

    let made_good = product.compensation.as_ref().map_or(Money::ZERO, |compensation| {
        // What of it is for fees and penalties is the bank's.
        compensation.of(lost + written_off - recovered)
    });
    let stake = position[Role::Principal];
    let [stakes, losses, interest, back, good] =
        [stake, lost, collected, recovered, made_good].map(|total| split(total.or_zero(), funders));
    let part = |parts: &[Money], place: usize| parts.get(place).copied().unwrap_or_default();
    for place in 0..funders.len() {
        let Some(role) = Role::funder(place) else { continue };
        let of = |parts: &[Money]| part(parts, place);
        position[role] = of(&stakes) + of(&losses) - of(&interest) - of(&back) - of(&good);
        position[Role::Principal] -= of(&stakes);
        position[Role::WrittenOff] -= of(&losses) - of(&good);
        position[Role::Recovery] += of(&back);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bank_bears_the_odd_fen() {
        let third = Percent::new(100, 3).unwrap();
        let funders = [Funder { id: 1, share: third }, Funder { id: 2, share: third }];
        for total in [0, 1, 2, 3, 100, 1_000_001] {
            let parts = split(Money::new(total), &funders);
            let bank = total - parts.iter().map(|part| part.get()).sum::<i128>();
            assert!((0..3).contains(&(bank - total / 3)), "{total}");
            assert_eq!(
                [own(Money::new(total), &funders), own(Money::new(-total), &funders)].map(Money::get),
                [bank, -bank]
            );
        }
    }
}
