//! Funders' shares of a loan, exact to the fen.
//!
//! Rounding rule: each funder's share is rounded down to the fen, and the bank, which is never in the list,
//! gets the remainder. The parts therefore always add up, and each funder can calculate its share from the
//! total alone. Running totals are split rather than individual amounts, so no fen is lost however many
//! payments there are.
//!
//! **Shared amounts.** A funder provides its share of the principal and receives its share of collected
//! interest, recoveries after a loss, and third-party compensation. Of interest that is earned but unpaid,
//! the bank books only its own part: the funder's share is neither an asset nor income of the bank, and is a
//! loss to neither party if it is never paid. Fees and penalties go to the bank, which services the loan.

use crate::classes::Classes;
use crate::control::{Position, Role};
use crate::lifecycle::LoanLifecycle;
use crate::lifecycle::recognition::subsidy_billed_until;
use crate::money::Money;
use crate::product::{Funder, Product};
pub use crate::rational::share_of;
use fen_terms::Day;

/// Returns the funders' shares of a total, in list order. The remainder is the bank's.
pub fn split_among_funders(total: Money, funders: &[Funder]) -> Vec<Money> {
    funders.iter().map(|funder| share_of(total, funder.share)).collect()
}

/// Returns the funders' combined share of a total.
pub fn funders_share(total: Money, funders: &[Funder]) -> Money {
    funders.iter().map(|funder| share_of(total, funder.share)).sum()
}

/// Returns the bank's share of a total. A negative total is split by magnitude and keeps its sign.
pub fn bank_share(total: Money, funders: &[Funder]) -> Money {
    let magnitude = total.max(-total);
    let share = magnitude - funders_share(magnitude, funders);
    if total.is_positive() { share } else { -share }
}

/// The lifetime totals of a loan that funders share in.
struct FunderSharedTotals {
    /// Interest collected from the borrower or the subsidy provider.
    interest_collected: Money,
    /// Interest that was waived.
    interest_waived: Money,
    /// Interest that was billed and written off.
    interest_written_off: Money,
    /// Interest that was billed and is unpaid.
    interest_unpaid: Money,
    /// Principal that was written off.
    principal_written_off: Money,
    /// Principal and interest recovered after the write-off.
    recovered: Money,
}

impl FunderSharedTotals {
    fn from_lifecycle(state: &LoanLifecycle<'_>, classes: &Classes, as_of: Day) -> Self {
        let written_off_on = state.written_off_on.unwrap_or(Day::MAX);
        let principal_written_off: Money = state.rows.iter().map(|row| row.written_off.principal).sum();
        let billed = state.rows.iter().filter(|row| row.due_on <= written_off_on);
        let interest_written_off: Money = billed.map(|row| row.written_off.interest).sum();
        // Recoveries after a write-off pay principal and interest first, then the bank's fees and penalties.
        let recovered = state.recovered.min(principal_written_off + interest_written_off);
        if let Some(before) = &state.charged_off {
            let credited: Money = state.rows.iter().map(|row| row.credited).sum();
            let paid: crate::money::Parts = state.rows.iter().map(|row| row.paid).sum();
            let since = paid - before.paid;
            return Self {
                interest_collected: before.paid.interest + subsidy_billed_until(state, before.on),
                interest_waived: Money::ZERO,
                interest_written_off: Money::ZERO,
                interest_unpaid: Money::ZERO,
                principal_written_off: before.outstanding.principal + credited - before.credited,
                recovered: since.principal + since.interest + recovered,
            };
        }
        let mut totals = Self {
            interest_collected: Money::ZERO,
            interest_waived: Money::ZERO,
            interest_written_off: Money::ZERO,
            interest_unpaid: Money::ZERO,
            principal_written_off,
            recovered,
        };
        for interest in state.recognised_interest_by_row(classes, as_of.min(written_off_on)) {
            totals.interest_collected +=
                interest.earned - interest.waived - interest.written_off - interest.unpaid;
            totals.interest_waived += interest.waived;
            totals.interest_written_off += interest.written_off;
            totals.interest_unpaid += interest.unpaid;
        }
        totals
    }
}

/// Reduces a loan's position to the bank's share, and assigns each funder its stake less the amount owed to
/// it. Third-party compensation has already been billed.
pub(crate) fn share_with_funders(
    position: &mut Position,
    state: &LoanLifecycle<'_>,
    product: &Product,
    as_of: Day,
) {
    let funders = &product.funders;
    let FunderSharedTotals {
        interest_collected,
        interest_waived,
        interest_written_off,
        interest_unpaid,
        principal_written_off,
        recovered,
    } = FunderSharedTotals::from_lifecycle(state, &product.classes, as_of);
    // Each interest component's share is the share of the cumulative total, less the shares of the preceding
    // components.
    let collected_share = funders_share(interest_collected, funders);
    let with_waived = funders_share(interest_collected + interest_waived, funders);
    let with_written_off =
        funders_share(interest_collected + interest_waived + interest_written_off, funders);
    let billed = interest_collected + interest_waived + interest_written_off + interest_unpaid;
    let unpaid_share = funders_share(billed, funders) - with_written_off;
    // A charged-off loan has no unpaid interest in the books.
    let suspended = state.suspended_income(&product.classes, as_of).interest.min(interest_unpaid);
    let suspended_share = funders_share(billed, funders) - funders_share(billed - suspended, funders);
    position[Role::Suspense] += suspended_share;
    position[Role::InterestIncome] += unpaid_share - suspended_share;
    position[Role::InterestIncome] += with_written_off;
    position[Role::InterestReceivable] -= unpaid_share;
    position[Role::Waived] -= with_waived - collected_share;
    position[Role::WrittenOff] -= with_written_off - with_waived;

    let compensated = product.compensation.as_ref().map_or(Money::ZERO, |compensation| {
        // Compensation for fees and penalties belongs to the bank.
        compensation.amount_for_loss(principal_written_off + interest_written_off - recovered)
    });
    let forgiven = state.forgiven_debt.principal_expensed;
    let amounts = SharedAmounts {
        lost: principal_written_off,
        forgiven,
        interest: interest_collected,
        recovered,
        compensated,
    };
    amounts.assign_to_funders(position, funders);
}

/// What a loan of any kind has lost and collected, besides the principal in its position.
pub struct SharedAmounts {
    /// The principal that was written off.
    pub lost: Money,
    /// The principal that was waived.
    pub forgiven: Money,
    /// The interest that was collected. The caller removes the funders' share of it from the income.
    pub interest: Money,
    /// What was recovered after a write-off.
    pub recovered: Money,
    /// The compensation for the loss.
    pub compensated: Money,
}

impl SharedAmounts {
    /// Moves each funder's share of the principal and of these amounts to its own account.
    pub fn assign_to_funders(&self, position: &mut Position, funders: &[Funder]) {
        let Self { lost, forgiven, interest, recovered, compensated } = *self;
        let totals = [position[Role::Principal], lost, forgiven, interest, recovered, compensated];
        for (index, funder) in funders.iter().enumerate() {
            let Some(role) = Role::funder(index) else { continue };
            let [stake, loss, waiver, interest, recovery, compensation] =
                totals.map(|total| share_of(total.clamp_to_non_negative(), funder.share));
            position[role] = stake + loss + waiver - interest - recovery - compensation;
            position[Role::Principal] -= stake;
            position[Role::WrittenOff] -= loss - compensation;
            position[Role::Waived] -= waiver;
            position[Role::Recovery] += recovery;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_terms::Percent;

    #[test]
    fn bank_takes_the_rounding_remainder() {
        let third = Percent::new(100, 3).unwrap();
        let funders = [Funder { id: 1, share: third }, Funder { id: 2, share: third }];
        for total in [0, 1, 2, 3, 100, 1_000_001] {
            let parts = split_among_funders(Money::new(total), &funders);
            let bank = total - parts.iter().map(|part| part.get()).sum::<i128>();
            assert!((0..3).contains(&(bank - total / 3)), "{total}");
            assert_eq!(
                [bank_share(Money::new(total), &funders), bank_share(Money::new(-total), &funders)]
                    .map(Money::get),
                [bank, -bank]
            );
        }
    }
}
