//! Draws: the amount and date of each disbursement, its down payment, and the period in which the rest starts
//! to accrue interest.

use crate::day::Day;
use crate::money::Money;
use crate::periods::Span;
use crate::terms::{Terms, TermsStatus};

/// A draw located in the schedule.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ScheduledDraw {
    /// The period that contains the draw's date. A draw on a due date belongs to the period that starts on
    /// that date.
    pub(crate) period_index: usize,
    /// The date of the draw.
    pub(crate) drawn_on: Day,
    /// The total amount disbursed.
    pub(crate) drawn: Money,
    /// The down payment, repaid on the same day.
    pub(crate) down_payment: Money,
}

impl ScheduledDraw {
    /// Returns the amount left after the down payment, which accrues interest.
    pub(crate) fn financed_amount(&self) -> Money {
        self.drawn.saturating_sub(self.down_payment)
    }
}

/// Locates every draw in the schedule, in date order.
pub(crate) fn schedule_draws(terms: &Terms, spans: &[Span]) -> Result<Vec<ScheduledDraw>, TermsStatus> {
    (terms.draws().iter())
        .map(|draw| {
            let period_index = spans.partition_point(|span| span.due <= draw.on);
            let down_payment = terms.down_payment_of(draw.amount).ok_or(TermsStatus::AmountTooLarge)?;
            Ok(ScheduledDraw { period_index, drawn_on: draw.on, drawn: draw.amount, down_payment })
        })
        .collect()
}

impl Terms {
    /// Returns the down payment of a draw, rounded once and capped at the draw. Returns `None` on overflow of
    /// 128 bits.
    pub fn down_payment_of(&self, drawn: Money) -> Option<Money> {
        let Some(percent) = self.down_payment else { return Some(Money::ZERO) };
        let numerator = drawn.get().checked_mul(u128::from(percent.numerator()))?;
        let denominator = u128::from(percent.denominator()).checked_mul(100)?;
        let down_payment =
            self.rounding.mode.divide(numerator, denominator, self.rounding.instalment_unit())?;
        Some(down_payment.min(drawn))
    }
}
