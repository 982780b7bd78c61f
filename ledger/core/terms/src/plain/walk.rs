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
    plain: &'a Plain,
    /// The level instalment, or the constant principal part of each row.
    regular: Money,
    disbursed_on: Day,
    from: Day,
    owed: Money,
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
        let regular = match self.amortisation {
            Amortisation::EqualInstalment => self.level_instalment(principal, disbursed_on)?,
            Amortisation::EqualPrincipal => {
                self.rounding.mode.divide(principal.get(), u128::from(self.periods), self.rounding.to)?
            }
            Amortisation::InterestOnly | Amortisation::Bullet => Money::ZERO,
        };
        let due_days = DueDays::after(disbursed_on, self.period);
        Some(InstalmentCursor {
            plain: self,
            regular,
            disbursed_on,
            from: disbursed_on,
            owed: principal,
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
            AccrualUnit::DaysOfYears => ACT_ACT_TICKS_PER_YEAR,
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
        let plain = self.plain;
        if usize::from(self.rows_returned) >= plain.row_count() {
            return None;
        }
        self.rows_returned = self.rows_returned.checked_add(1)?;
        if plain.amortisation == Amortisation::Bullet {
            return plain.bullet_instalment(self.owed, self.disbursed_on);
        }
        let due = self.due_days.next()?;
        let interest = plain.period_interest(self.owed, plain.period_factor(self.from, due)?)?;
        let principal_part = if self.rows_returned == plain.periods {
            self.owed
        } else if plain.amortisation == Amortisation::EqualInstalment {
            // A period whose interest exceeds the level instalment is not handled by this fast path.
            self.regular.checked_sub(interest)?.min(self.owed)
        } else {
            self.regular.min(self.owed)
        };
        self.owed = self.owed.checked_sub(principal_part)?;
        let row = build_instalment(
            u32::from(self.rows_returned),
            (self.from, due),
            principal_part,
            interest,
            self.owed,
        )?;
        self.from = due;
        Some(row)
    }
}
