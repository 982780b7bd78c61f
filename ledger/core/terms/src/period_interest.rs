//! Exact interest per period, on the declining balance or flat.
//!
//! Declining interest is the balance owed times the factor of the interval in which it was owed. Flat
//! interest uses the same formula on the total drawn so far, regardless of repayments. When charged per
//! period, it is a single total that the instalments share, with the last one taking the remainder. When
//! charged by the day, each period is calculated independently.

use crate::draws::ScheduledDraw;
use crate::factor::Factor;
use crate::level::{CommonDenominator, ExactFraction, LevelInstalmentWeights};
use crate::money::Money;
use crate::periods::Span;
use crate::rounding::Rounding;
use crate::terms::{Accrual, Amortisation, FlatBase, InterestMethod, Terms};
use num_bigint::BigUint;

/// The interest of each period, as numerators over a common denominator.
pub(crate) enum PeriodInterest {
    Declining(DecliningBalanceInterest),
    Flat(FlatInterest),
}

/// Interest on the outstanding balance.
pub(crate) struct DecliningBalanceInterest {
    denominator: BigUint,
    /// The interest on one unit owed for the whole of each period; zero in an interest-free period.
    unit_interest_by_period: Vec<BigUint>,
    /// The interest on one unit of each draw in the period that contains its date.
    unit_interest_by_draw: Vec<BigUint>,
    /// Present only if a level instalment must be solved.
    level_instalment_weights: Option<LevelInstalmentWeights>,
}

/// Interest on the amount lent.
pub(crate) struct FlatInterest {
    denominator: BigUint,
    /// The interest on one unit lent for the whole of each period; zero in an interest-free period.
    unit_interest_by_period: Vec<BigUint>,
    /// Each draw's interest base, and its interest in the period that contains its date.
    base_and_interest_by_draw: Vec<(Money, BigUint)>,
    /// The interest base so far.
    interest_base: BigUint,
    /// The total interest, if it is charged as a single total.
    total_interest: Option<BigUint>,
    rounding: Rounding,
}

/// The principal owed at one point of the iteration over the periods.
#[derive(Clone, Copy)]
pub(crate) struct PrincipalBalances {
    /// The balance before this period's draws.
    pub(crate) before_draws: Money,
    /// The balance including this period's draws.
    pub(crate) after_draws: Money,
    /// The total of all draws, less down payments.
    pub(crate) total_financed: Money,
}

impl PeriodInterest {
    pub(crate) fn new(terms: &Terms, spans: &[Span], draws: &[ScheduledDraw]) -> PeriodInterest {
        match terms.interest {
            InterestMethod::Declining => {
                PeriodInterest::Declining(DecliningBalanceInterest::new(terms, spans, draws))
            }
            InterestMethod::Flat => PeriodInterest::Flat(FlatInterest::new(terms, spans, draws)),
        }
    }

    /// Returns the common denominator.
    pub(crate) fn denominator(&self) -> &BigUint {
        match self {
            PeriodInterest::Declining(declining) => &declining.denominator,
            PeriodInterest::Flat(flat) => &flat.denominator,
        }
    }

    /// Returns the interest of period `index`. `new_draws` is the range of draws made in that period.
    pub(crate) fn interest_for_period(
        &mut self,
        index: usize,
        before: Money,
        draws: &[ScheduledDraw],
        new_draws: core::ops::Range<usize>,
    ) -> BigUint {
        match self {
            PeriodInterest::Declining(declining) => declining.period(index, before, draws, new_draws),
            PeriodInterest::Flat(flat) => flat.period(index, new_draws),
        }
    }

    /// Returns the loan's total interest, if it is charged as a single total.
    pub(crate) fn total_flat_interest(&self) -> Option<&BigUint> {
        match self {
            PeriodInterest::Declining(_) => None,
            PeriodInterest::Flat(flat) => flat.total_interest.as_ref(),
        }
    }

    /// Returns the level instalment that repays the balance from period `index` onwards, given that period's
    /// interest `period_interest`.
    pub(crate) fn level_instalment(
        &self,
        index: usize,
        owed: PrincipalBalances,
        period_interest: &BigUint,
    ) -> Option<ExactFraction> {
        match self {
            PeriodInterest::Declining(declining) => {
                let owed = &declining.denominator * owed.after_draws.get() + period_interest;
                declining.level_instalment_weights.as_ref()?.instalment_to_repay(index, &owed)
            }
            PeriodInterest::Flat(flat) => {
                flat.level(index, owed.after_draws, period_interest, &flat.interest_base)
            }
        }
    }

    /// Returns the level instalment that would repay all draws over the full term if they had been made at
    /// the start. `first` is the first period that repays principal.
    pub(crate) fn whole_term_level_instalment(
        &self,
        first: usize,
        owed: PrincipalBalances,
    ) -> Option<ExactFraction> {
        match self {
            PeriodInterest::Declining(declining) => {
                let owed = (&declining.denominator + declining.unit_interest_by_period.get(first)?)
                    * owed.total_financed.get();
                declining.level_instalment_weights.as_ref()?.instalment_to_repay(first, &owed)
            }
            PeriodInterest::Flat(flat) => {
                let lent: BigUint = flat.base_and_interest_by_draw.iter().map(|(base, _)| base.get()).sum();
                flat.level(
                    first,
                    owed.total_financed,
                    &(flat.unit_interest_by_period.get(first)? * &lent),
                    &lent,
                )
            }
        }
    }
}

/// Returns the interest factor of every period, and of every draw in the period that contains its date.
/// Factors are zero during an interest-free grace period.
fn interest_factors(terms: &Terms, spans: &[Span], draws: &[ScheduledDraw]) -> (Vec<Factor>, Vec<Factor>) {
    let accruing = terms.accruing();
    let factor = |index: usize, span: &Span, from| {
        let is_free = index < usize::from(terms.grace.interest_free);
        if is_free { Factor::ZERO } else { accruing.factor(span, from, span.due) }
    };
    let periods = spans.iter().enumerate().map(|(index, span)| factor(index, span, span.from)).collect();
    let draw_factor = |draw: &ScheduledDraw| {
        spans
            .get(draw.period_index)
            .map_or(Factor::ZERO, |span| factor(draw.period_index, span, draw.drawn_on))
    };
    (periods, draws.iter().map(draw_factor).collect())
}

impl DecliningBalanceInterest {
    fn new(
        terms: &Terms,
        spans: &[Span],
        unit_interest_by_draw: &[ScheduledDraw],
    ) -> DecliningBalanceInterest {
        let (unit_interest_by_period, first) = interest_factors(terms, spans, unit_interest_by_draw);
        let common = CommonDenominator::from_factors(unit_interest_by_period.iter().chain(&first).copied());
        let unit_interest_by_period: Vec<BigUint> =
            unit_interest_by_period.into_iter().map(|factor| common.numerator(factor)).collect();
        let unit_interest_by_draw = first.into_iter().map(|factor| common.numerator(factor)).collect();
        let level_instalment_weights = match terms.amortisation {
            Amortisation::EqualInstalment => {
                Some(LevelInstalmentWeights::new(&unit_interest_by_period, &common.denominator))
            }
            Amortisation::EqualPrincipal | Amortisation::InterestOnly | Amortisation::Bullet => None,
        };
        DecliningBalanceInterest {
            denominator: common.denominator,
            unit_interest_by_period,
            unit_interest_by_draw,
            level_instalment_weights,
        }
    }

    fn period(
        &self,
        index: usize,
        before: Money,
        draws: &[ScheduledDraw],
        new_draws: core::ops::Range<usize>,
    ) -> BigUint {
        let on_balance = self
            .unit_interest_by_period
            .get(index)
            .map_or(BigUint::ZERO, |numerator| numerator * before.get());
        let first = self.unit_interest_by_draw.iter().zip(draws).take(new_draws.end).skip(new_draws.start);
        first.fold(on_balance, |sum, (numerator, draw)| sum + numerator * draw.financed_amount().get())
    }
}

impl FlatInterest {
    fn new(terms: &Terms, spans: &[Span], draws: &[ScheduledDraw]) -> FlatInterest {
        let (unit_interest_by_period, first) = interest_factors(terms, spans, draws);
        let common = CommonDenominator::from_factors(unit_interest_by_period.iter().chain(&first).copied());
        let unit_interest_by_period: Vec<BigUint> =
            unit_interest_by_period.into_iter().map(|factor| common.numerator(factor)).collect();
        let base = |draw: &ScheduledDraw| match terms.flat_base {
            FlatBase::Financed => draw.financed_amount(),
            FlatBase::Drawn => draw.drawn,
        };
        let draw_interest = |(draw, factor)| (base(draw), common.numerator(factor) * base(draw).get());
        let draw_interest: Vec<(Money, BigUint)> = draws.iter().zip(first).map(draw_interest).collect();
        let total_interest = (terms.accrual == Accrual::PerPeriod).then(|| {
            let later = draws.iter().zip(&draw_interest).map(|(draw, (base, first))| {
                first
                    + unit_interest_by_period
                        .iter()
                        .skip(draw.period_index.saturating_add(1))
                        .sum::<BigUint>()
                        * base.get()
            });
            later.sum()
        });
        FlatInterest {
            denominator: common.denominator,
            unit_interest_by_period,
            base_and_interest_by_draw: draw_interest,
            interest_base: BigUint::ZERO,
            total_interest,
            rounding: terms.rounding,
        }
    }

    fn period(&mut self, index: usize, new_draws: core::ops::Range<usize>) -> BigUint {
        let on_earlier = self
            .unit_interest_by_period
            .get(index)
            .map_or(BigUint::ZERO, |factor| factor * &self.interest_base);
        let new_draws = self.base_and_interest_by_draw.iter().take(new_draws.end).skip(new_draws.start);
        new_draws.fold(on_earlier, |sum, (base, period_interest)| {
            self.interest_base += base.get();
            sum + period_interest
        })
    }

    /// Spreads the balance and the interest billed from period `index` onwards evenly over the remaining
    /// instalments. `period_interest` is the interest of that period.
    fn level(
        &self,
        index: usize,
        balance: Money,
        period_interest: &BigUint,
        lent: &BigUint,
    ) -> Option<ExactFraction> {
        let later =
            self.unit_interest_by_period.iter().skip(index.saturating_add(1)).map(|factor| factor * lent);
        let all = core::iter::once(period_interest.clone()).chain(later);
        let interest: BigUint = match self.total_interest {
            Some(_) => all.sum(),
            None => {
                all.map(|period_interest| self.round_as_billed(&period_interest)).sum::<Option<BigUint>>()?
            }
        };
        let instalments = self.unit_interest_by_period.len().checked_sub(index).filter(|count| *count > 0)?;
        Some(ExactFraction {
            numerator: &self.denominator * balance.get() + interest,
            denominator: &self.denominator * instalments,
        })
    }

    /// Rounds interest as it is billed.
    fn round_as_billed(&self, exact: &BigUint) -> Option<BigUint> {
        let rounded = self.rounding.mode.divide_big_integers(exact, &self.denominator, self.rounding.to)?;
        Some(&self.denominator * rounded.get())
    }
}
