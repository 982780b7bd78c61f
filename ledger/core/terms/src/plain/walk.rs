//! A plain schedule, calculated lazily row by row, so that a caller that needs only the next due date does
//! not pay for the other nineteen.
//!
//! **Invariant.** The rows equal those of [`Plain::rows`], which runs this walk to its end.

use super::{ACT_ACT_TICKS_PER_YEAR, AccrualUnit, OPERAND_MAX, Plain, build_instalment};
use crate::day::{Day, DueDays, PeriodUnit};
use crate::instalment::Instalment;
use crate::money::Money;
use crate::terms::Amortisation;

/// The largest rounding unit for which none of the sums below can overflow.
const ROUNDING_UNIT_MAX: Money = Money::new(1 << 60);

/// A cursor over the instalments of one loan.
#[derive(Clone, Debug)]
pub struct InstalmentCursor<'a> {
    terms: &'a Plain,
    /// The level instalment, or the constant principal part of each row.
    level_amount: Money,
    disbursed_on: Day,
    period_start: Day,
    outstanding_principal: Money,
    due_days: DueDays,
    /// Number of rows returned so far.
    rows_returned: u16,
}

impl Plain {
    /// Starts the schedule of one loan. Returns `None` if there is no schedule or a value overflows, as in
    /// [`Plain::rows`].
    pub fn walk(&self, principal: Money, disbursed_on: Day) -> Option<InstalmentCursor<'_>> {
        if principal.is_zero() || principal > Money::PRINCIPAL_MAX {
            return None;
        }
        let level_amount = match self.amortisation {
            Amortisation::EqualInstalment => self.level_instalment(principal, disbursed_on)?,
            Amortisation::EqualPrincipal => {
                self.rounding.mode.divide(principal.get(), u128::from(self.periods), self.rounding.to)?
            }
            Amortisation::InterestOnly | Amortisation::Bullet => Money::ZERO,
        };
        let due_days = DueDays::after(disbursed_on, self.period);
        Some(InstalmentCursor {
            terms: self,
            level_amount,
            disbursed_on,
            period_start: disbursed_on,
            outstanding_principal: principal,
            due_days,
            rows_returned: 0,
        })
    }

    /// Returns whether a loan disbursed on this day is guaranteed a schedule for any principal. If not, only
    /// a walk to the end can decide.
    pub fn always_has_schedule(&self, disbursed_on: Day) -> bool {
        let is_level = self.amortisation == Amortisation::EqualInstalment;
        let days = match self.period.unit {
            PeriodUnit::Day => 1,
            PeriodUnit::Week => 7,
            PeriodUnit::Month => 31,
        };
        let units_per_day = match self.accrual_unit {
            AccrualUnit::PerPeriod | AccrualUnit::Days => 1_u128,
            AccrualUnit::ActualActualDays => ACT_ACT_TICKS_PER_YEAR,
        };
        let units_max = u128::from(self.period.every) * days * units_per_day;
        let fits = self.numerator.checked_mul(units_max).is_some_and(|factor| factor < OPERAND_MAX);
        let last = disbursed_on.plus_periods(self.period, u32::from(self.periods));
        !is_level
            && self.amortisation != Amortisation::Bullet
            && fits
            && self.rounding.to <= ROUNDING_UNIT_MAX
            && last.is_some()
    }
}

impl InstalmentCursor<'_> {
    /// Returns the next row, or `None` after the last one or if a value overflows.
    pub fn step(&mut self) -> Option<Instalment> {
        let plain = self.terms;
        if usize::from(self.rows_returned) >= plain.row_count() {
            return None;
        }
        self.rows_returned = self.rows_returned.checked_add(1)?;
        if plain.amortisation == Amortisation::Bullet {
            return plain.bullet_instalment(self.outstanding_principal, self.disbursed_on);
        }
        let due = self.due_days.next()?;
        let interest = plain
            .period_interest(self.outstanding_principal, plain.period_factor(self.period_start, due)?)?;
        let principal_part = if self.rows_returned == plain.periods {
            self.outstanding_principal
        } else if plain.amortisation == Amortisation::EqualInstalment {
            // A period whose interest exceeds the level instalment is not handled by this fast path.
            self.level_amount.checked_sub(interest)?.min(self.outstanding_principal)
        } else {
            self.level_amount.min(self.outstanding_principal)
        };
        self.outstanding_principal = self.outstanding_principal.checked_sub(principal_part)?;
        let row = build_instalment(
            u32::from(self.rows_returned),
            (self.period_start, due),
            principal_part,
            interest,
            self.outstanding_principal,
        )?;
        self.period_start = due;
        Some(row)
    }
}
