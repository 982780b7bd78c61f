//! Calculates the repayment schedule from a loan's terms.
//!
//! The calculation proceeds period by period. Interest accrues exactly and is rounded only when it is billed.
//! The part of an instalment that is not interest is principal, and the last instalment takes the remainder,
//! so the principal parts always add up.

use crate::day::{Day, DueDays, PeriodUnit};
use crate::draws::{ScheduledDraw, schedule_draws};
pub use crate::instalment::{Instalment, RowKind};
use crate::level::ExactFraction;
use crate::money::Money;
use crate::period_interest::{PeriodInterest, PrincipalBalances};
use crate::periods::Span;
use crate::plain::Plain;
use crate::terms::{Amortisation, LaterDraws, Terms, TermsStatus, Timing};
use num_bigint::BigUint;

/// A repayment schedule. The principal parts add up to the loan amount, and the last `outstanding` is zero.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Schedule {
    /// The rows in order of due date. An instalment precedes the down payment of a draw on the same date.
    pub instalments: Vec<Instalment>,
    /// The total interest.
    pub total_interest: Money,
    /// The total payable: principal, interest and fees.
    pub total: Money,
}

/// Calculates the schedule for `terms`, using the fast path for plain terms and exact arithmetic otherwise.
/// Both give the same result.
///
/// # Errors
/// Returns the first applicable status if the terms are invalid.
pub fn schedule(terms: &Terms) -> Result<Schedule, TermsStatus> {
    match fast_path_schedule(terms) {
        Some(schedule) => Ok(schedule),
        None => exact_schedule(terms),
    }
}

/// Calculates the schedule with machine integers, if possible.
fn fast_path_schedule(terms: &Terms) -> Option<Schedule> {
    let plain = Plain::of(terms).or_else(|| Plain::of(&with_regular_timing(terms)?))?;
    let mut rows = vec![Instalment::EMPTY; plain.row_count()];
    plain.rows(terms.principal, terms.disbursed_on, &mut rows)?;
    let total_interest = rows.iter().try_fold(Money::ZERO, |sum, row| sum.checked_add(row.interest))?;
    let total = total_interest.checked_add(terms.principal)?;
    Some(Schedule { instalments: rows, total_interest, total })
}

/// Returns the same terms with regular timing, if their listed due dates give the same periods. A rescheduled loan has such dates.
fn with_regular_timing(terms: &Terms) -> Option<Terms> {
    let Timing::Dates { due_dates, period: Some(period) } = &terms.timing else { return None };
    // From the 29th on, a short month makes a listed period count differently.
    let has_whole_months = period.unit != PeriodUnit::Month || terms.disbursed_on.ymd().2 <= 28;
    let regular_dates = DueDays::after(terms.disbursed_on, *period).take(due_dates.len());
    let timing =
        Timing::Regular { periods: due_dates.len().try_into().ok()?, period: *period, first_due_on: None };
    (has_whole_months && regular_dates.eq(due_dates.iter().copied()))
        .then(|| Terms { timing, ..terms.clone() })
}

/// Calculates the schedule with arbitrary-precision integers. Supports all terms, and is the reference
/// against which the fast path is tested.
///
/// # Errors
/// Returns the first applicable status if the terms are invalid.
pub fn exact_schedule(terms: &Terms) -> Result<Schedule, TermsStatus> {
    let spans = terms.check()?;
    let draws = schedule_draws(terms, &spans)?;
    let parts = ScheduleCalculator::new(terms, &spans, &draws)
        .calculate_instalments()
        .ok_or(TermsStatus::AmountTooLarge)?;
    build_rows(terms, &spans, &draws, &parts).ok_or(TermsStatus::AmountTooLarge)
}

/// The principal and interest of one instalment.
#[derive(Clone, Copy, Debug)]
struct PrincipalAndInterest {
    principal: Money,
    interest: Money,
}

/// The state of the period-by-period calculation.
struct ScheduleCalculator<'a> {
    terms: &'a Terms,
    period_count: usize,
    draws: &'a [ScheduledDraw],
    period_interest: PeriodInterest,
    principal_balances: PrincipalBalances,
    /// The number of draws made so far.
    draws_made: usize,
    /// Accrued interest that has not been billed yet, as a numerator over the common denominator.
    unbilled_interest: BigUint,
    billed_interest: Money,
    /// The level instalment or the equal principal part, once it has been calculated.
    level_amount: Option<Money>,
}

impl<'a> ScheduleCalculator<'a> {
    fn new(terms: &'a Terms, spans: &[Span], draws: &'a [ScheduledDraw]) -> ScheduleCalculator<'a> {
        // The draws add up to the principal, which is bounded, so the sum cannot overflow.
        let total_financed = Money::new(draws.iter().map(|draw| draw.financed_amount().get()).sum());
        ScheduleCalculator {
            terms,
            period_count: spans.len(),
            draws,
            period_interest: PeriodInterest::new(terms, spans, draws),
            principal_balances: PrincipalBalances {
                before_draws: Money::ZERO,
                after_draws: Money::ZERO,
                total_financed,
            },
            draws_made: 0,
            unbilled_interest: BigUint::ZERO,
            billed_interest: Money::ZERO,
            level_amount: None,
        }
    }

    /// Returns the principal and interest of every instalment, or `None` if an amount overflows 128 bits.
    fn calculate_instalments(mut self) -> Option<Vec<PrincipalAndInterest>> {
        (0..self.period_count).map(|index| self.calculate_instalment(index)).collect()
    }

    fn calculate_instalment(&mut self, index: usize) -> Option<PrincipalAndInterest> {
        let new_draws = self.draws_made..self.draws.partition_point(|draw| draw.period_index <= index);
        self.draws_made = new_draws.end;
        self.principal_balances.before_draws = self.principal_balances.after_draws;
        for draw in self.draws.iter().take(new_draws.end).skip(new_draws.start) {
            self.principal_balances.after_draws =
                self.principal_balances.after_draws.checked_add(draw.financed_amount())?;
        }
        if !new_draws.is_empty() {
            self.level_amount = None;
        }
        let own_interest = self.period_interest.interest_for_period(
            index,
            self.principal_balances.before_draws,
            self.draws,
            new_draws,
        );
        let principal = self.principal_part(index, &own_interest)?.min(self.principal_balances.after_draws);
        self.principal_balances.after_draws = self.principal_balances.after_draws.checked_sub(principal)?;
        let interest = self.bill_interest(index, own_interest)?;
        Some(PrincipalAndInterest { principal, interest })
    }

    fn is_last(&self, index: usize) -> bool {
        index.saturating_add(1) == self.period_count
    }

    /// Returns the interest billed with an instalment: its own plus any deferred by grace, rounded once. The
    /// last instalment of a flat-rate loan takes the remainder of the total.
    fn bill_interest(&mut self, index: usize, own_interest: BigUint) -> Option<Money> {
        self.unbilled_interest += own_interest;
        let is_deferred = match self.terms.amortisation {
            Amortisation::Bullet => true,
            Amortisation::EqualInstalment | Amortisation::EqualPrincipal | Amortisation::InterestOnly => {
                index < usize::from(self.terms.grace.interest)
            }
        };
        if is_deferred && !self.is_last(index) {
            return Some(Money::ZERO);
        }
        let interest = match self.period_interest.total_flat_interest() {
            Some(total) if self.is_last(index) => {
                self.round_to_money(total)?.saturating_sub(self.billed_interest)
            }
            Some(_) | None => self.round_to_money(&self.unbilled_interest)?,
        };
        self.unbilled_interest = BigUint::ZERO;
        self.billed_interest = self.billed_interest.checked_add(interest)?;
        Some(interest)
    }

    fn round_to_money(&self, numerator: &BigUint) -> Option<Money> {
        let rounding = &self.terms.rounding;
        rounding.mode.divide_big_integers(numerator, self.period_interest.denominator(), rounding.to)
    }

    /// Returns the principal part of an instalment whose own interest is `own_interest`. The amount actually
    /// taken is capped at the outstanding principal.
    fn principal_part(&mut self, index: usize, own_interest: &BigUint) -> Option<Money> {
        if self.is_last(index) {
            return Some(self.principal_balances.after_draws);
        }
        if index < usize::from(self.terms.grace.principal) {
            return Some(Money::ZERO);
        }
        match self.terms.amortisation {
            Amortisation::InterestOnly | Amortisation::Bullet => Some(Money::ZERO),
            Amortisation::EqualPrincipal => {
                let part = match self.level_amount {
                    Some(part) => part,
                    None => self.equal_principal_part(index)?,
                };
                self.level_amount = Some(part);
                Some(part)
            }
            Amortisation::EqualInstalment => {
                let level = match self.level_amount {
                    Some(level) => level,
                    None => self.level_instalment(index, own_interest)?,
                };
                // If a period's interest exceeds the level instalment (a very long first period), it pays
                // only its interest, and the level is solved again over the remaining periods.
                let principal = level.checked_sub(self.round_to_money(own_interest)?);
                self.level_amount = principal.map(|_| level);
                Some(principal.unwrap_or(Money::ZERO))
            }
        }
    }

    fn equal_principal_part(&self, index: usize) -> Option<Money> {
        let (amount, first) = match self.terms.later_draws {
            LaterDraws::RemainingTerm => (self.principal_balances.after_draws, index),
            LaterDraws::WholeTerm => {
                (self.principal_balances.total_financed, usize::from(self.terms.grace.principal))
            }
        };
        let instalments = u128::try_from(self.period_count.checked_sub(first)?).ok()?;
        self.terms.rounding.mode.divide(amount.get(), instalments, self.terms.rounding.to)
    }

    fn level_instalment(&self, index: usize, own_interest: &BigUint) -> Option<Money> {
        let ExactFraction { numerator, denominator } = match self.terms.later_draws {
            LaterDraws::RemainingTerm => {
                self.period_interest.level_instalment(index, self.principal_balances, own_interest)?
            }
            LaterDraws::WholeTerm => self.period_interest.whole_term_level_instalment(
                usize::from(self.terms.grace.principal),
                self.principal_balances,
            )?,
        };
        let rounding = &self.terms.rounding;
        rounding.mode.divide_big_integers(&numerator, &denominator, rounding.instalment_unit())
    }
}

/// Arranges instalments, down payments and fees into ordered rows.
fn build_rows(
    terms: &Terms,
    spans: &[Span],
    draws: &[ScheduledDraw],
    parts: &[PrincipalAndInterest],
) -> Option<Schedule> {
    let mut builder = RowBuilder::new(draws);
    for (index, (span, part)) in spans.iter().zip(parts).enumerate() {
        for draw in draws.iter().filter(|draw| draw.period_index == index && !draw.down_payment.is_zero()) {
            builder.push(
                RowKind::DownPayment,
                (draw.drawn_on, draw.drawn_on),
                draw.down_payment,
                Money::ZERO,
            )?;
        }
        let is_row = match terms.amortisation {
            Amortisation::Bullet => index.saturating_add(1) == spans.len(),
            Amortisation::EqualInstalment | Amortisation::EqualPrincipal | Amortisation::InterestOnly => true,
        };
        if is_row {
            let from =
                if terms.amortisation == Amortisation::Bullet { terms.disbursed_on } else { span.from };
            builder.push(RowKind::Instalment, (from, span.due), part.principal, part.interest)?;
        }
    }
    for fee in &terms.fees {
        builder.bill_fee(fee.on, fee.amount)?;
    }
    builder.finish()
}

/// A builder for the rows of a schedule.
struct RowBuilder<'a> {
    draws: &'a [ScheduledDraw],
    rows: Vec<Instalment>,
    repaid: Money,
}

impl<'a> RowBuilder<'a> {
    fn new(draws: &'a [ScheduledDraw]) -> RowBuilder<'a> {
        RowBuilder { draws, rows: Vec::new(), repaid: Money::ZERO }
    }

    fn push(
        &mut self,
        kind: RowKind,
        (from, due): (Day, Day),
        principal: Money,
        interest: Money,
    ) -> Option<()> {
        self.repaid = self.repaid.checked_add(principal)?;
        let before = self.draws.iter().take_while(|draw| draw.drawn_on <= due);
        let drawn = before.map(|draw| draw.drawn).try_fold(Money::ZERO, Money::checked_add)?;
        self.rows.push(Instalment {
            kind,
            from,
            due,
            principal,
            interest,
            outstanding: drawn.checked_sub(self.repaid)?,
            ..Instalment::EMPTY
        });
        Some(())
    }

    /// Bills a fee with the first instalment due on or after its date, or otherwise in a separate row on that
    /// date at the end.
    fn bill_fee(&mut self, on: Day, amount: Money) -> Option<()> {
        let billed_with = |row: &&mut Instalment| match row.kind {
            RowKind::Instalment => row.due >= on,
            RowKind::Fees => row.due == on,
            RowKind::DownPayment => false,
        };
        if let Some(row) = self.rows.iter_mut().find(billed_with) {
            row.fees = row.fees.checked_add(amount)?;
            return Some(());
        }
        if amount.is_zero() {
            return Some(());
        }
        let position = self.rows.partition_point(|row| row.due < on);
        self.rows.insert(
            position,
            Instalment { kind: RowKind::Fees, from: on, due: on, fees: amount, ..Instalment::EMPTY },
        );
        Some(())
    }

    /// Numbers the rows and calculates the totals.
    fn finish(mut self) -> Option<Schedule> {
        let (mut total_interest, mut total) = (Money::ZERO, Money::ZERO);
        for (n, row) in (1_u32..).zip(&mut self.rows) {
            row.n = n;
            row.total = row.principal.checked_add(row.interest)?.checked_add(row.fees)?;
            total_interest = total_interest.checked_add(row.interest)?;
            total = total.checked_add(row.total)?;
        }
        Some(Schedule { instalments: self.rows, total_interest, total })
    }
}
