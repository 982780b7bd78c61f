//! What each period bears, exactly: on the declining balance, or flat.
//!
//! Declining interest is what is owed times the factor of the stretch it was owed in. Flat interest is the same on all
//! that was drawn so far, whatever was paid back of it. Charged per period, it is one sum that the instalments share and
//! the last of them completes; by the day, each period stands for itself.

use crate::draws::ScheduledDraw;
use crate::factor::Factor;
use crate::level::{CommonDenominator, ExactFraction, Levels};
use crate::money::Money;
use crate::periods::Span;
use crate::rounding::Rounding;
use crate::terms::{Accrual, Amortisation, FlatBase, InterestMethod, Terms};
use num_bigint::BigUint;

/// What a period bears, as numerators over one denominator.
pub(crate) enum PeriodInterest {
    Declining(Declining),
    Flat(Flat),
}

/// Interest on what is owed.
pub(crate) struct Declining {
    denominator: BigUint,
    /// What a unit owed over all of each period bears; nothing in an interest-free one.
    periods: Vec<BigUint>,
    /// What a unit of each draw bears in the period that holds its day.
    draws: Vec<BigUint>,
    /// Only where a level is to be solved.
    levels: Option<Levels>,
}

/// Interest on what was lent.
pub(crate) struct Flat {
    denominator: BigUint,
    /// What a unit lent over all of each period bears; nothing in an interest-free one.
    periods: Vec<BigUint>,
    /// What interest on each draw is reckoned on, and what the draw bears in the period that holds its day.
    draws: Vec<(Money, BigUint)>,
    /// What interest is reckoned on so far.
    lent: BigUint,
    /// All that is charged, where it is one sum.
    total: Option<BigUint>,
    rounding: Rounding,
}

/// What is owed at a point of the walk through the periods.
#[derive(Clone, Copy)]
pub(crate) struct Owed {
    /// Before the draws of this period.
    pub(crate) before: Money,
    /// With the draws of this period.
    pub(crate) current: Money,
    /// All that is ever drawn, less down payments.
    pub(crate) lent: Money,
}

impl PeriodInterest {
    pub(crate) fn new(terms: &Terms, spans: &[Span], draws: &[ScheduledDraw]) -> PeriodInterest {
        match terms.interest {
            InterestMethod::Declining => PeriodInterest::Declining(Declining::new(terms, spans, draws)),
            InterestMethod::Flat => PeriodInterest::Flat(Flat::new(terms, spans, draws)),
        }
    }

    /// The denominator of everything here.
    pub(crate) fn denominator(&self) -> &BigUint {
        match self {
            PeriodInterest::Declining(declining) => &declining.denominator,
            PeriodInterest::Flat(flat) => &flat.denominator,
        }
    }

    /// What period `index` bears; `arrived` are its draws, as a range of all draws.
    pub(crate) fn period(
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

    /// All interest of the loan, where it is one sum.
    pub(crate) fn total(&self) -> Option<&BigUint> {
        match self {
            PeriodInterest::Declining(_) => None,
            PeriodInterest::Flat(flat) => flat.total.as_ref(),
        }
    }

    /// The level that clears what is owed from period `index` on, its interest being `own`.
    pub(crate) fn level(&self, index: usize, owed: Owed, period_interest: &BigUint) -> Option<ExactFraction> {
        match self {
            PeriodInterest::Declining(declining) => {
                let owed = &declining.denominator * owed.current.get() + period_interest;
                declining.levels.as_ref()?.repaying(index, &owed)
            }
            PeriodInterest::Flat(flat) => flat.level(index, owed.current, period_interest, &flat.lent),
        }
    }

    /// The level that would clear all draws over the whole term, had they been made at the start; `first` is the first
    /// period with principal.
    pub(crate) fn whole_term_level(&self, first: usize, owed: Owed) -> Option<ExactFraction> {
        match self {
            PeriodInterest::Declining(declining) => {
                let owed = (&declining.denominator + declining.periods.get(first)?) * owed.lent.get();
                declining.levels.as_ref()?.repaying(first, &owed)
            }
            PeriodInterest::Flat(flat) => {
                let lent: BigUint = flat.draws.iter().map(|(base, _)| base.get()).sum();
                flat.level(first, owed.lent, &(flat.periods.get(first)? * &lent), &lent)
            }
        }
    }
}

/// The factors of every period, and of every draw in the period that holds its day; nothing where grace charges none.
fn factors(terms: &Terms, spans: &[Span], draws: &[ScheduledDraw]) -> (Vec<Factor>, Vec<Factor>) {
    let accruing = terms.accruing();
    let factor = |index: usize, span: &Span, from| {
        let is_free = index < usize::from(terms.grace.interest_free);
        if is_free { Factor::ZERO } else { accruing.factor(span, from, span.due) }
    };
    let periods = spans.iter().enumerate().map(|(index, span)| factor(index, span, span.from)).collect();
    let draw_factor = |draw: &ScheduledDraw| {
        spans.get(draw.period).map_or(Factor::ZERO, |span| factor(draw.period, span, draw.on))
    };
    (periods, draws.iter().map(draw_factor).collect())
}

impl Declining {
    fn new(terms: &Terms, spans: &[Span], draws: &[ScheduledDraw]) -> Declining {
        let (periods, first) = factors(terms, spans, draws);
        let common = CommonDenominator::of(periods.iter().chain(&first).copied());
        let periods: Vec<BigUint> = periods.into_iter().map(|factor| common.numerator(factor)).collect();
        let draws = first.into_iter().map(|factor| common.numerator(factor)).collect();
        let levels = match terms.amortisation {
            Amortisation::EqualInstalment => Some(Levels::new(&periods, &common.denominator)),
            Amortisation::EqualPrincipal | Amortisation::InterestOnly | Amortisation::Bullet => None,
        };
        Declining { denominator: common.denominator, periods, draws, levels }
    }

    fn period(
        &self,
        index: usize,
        before: Money,
        draws: &[ScheduledDraw],
        new_draws: core::ops::Range<usize>,
    ) -> BigUint {
        let on_balance = self.periods.get(index).map_or(BigUint::ZERO, |numerator| numerator * before.get());
        let first = self.draws.iter().zip(draws).take(new_draws.end).skip(new_draws.start);
        first.fold(on_balance, |sum, (numerator, draw)| sum + numerator * draw.financed().get())
    }
}

impl Flat {
    fn new(terms: &Terms, spans: &[Span], draws: &[ScheduledDraw]) -> Flat {
        let (periods, first) = factors(terms, spans, draws);
        let common = CommonDenominator::of(periods.iter().chain(&first).copied());
        let periods: Vec<BigUint> = periods.into_iter().map(|factor| common.numerator(factor)).collect();
        let base = |draw: &ScheduledDraw| match terms.flat_base {
            FlatBase::Financed => draw.financed(),
            FlatBase::Drawn => draw.drawn,
        };
        let draw_interest = |(draw, factor)| (base(draw), common.numerator(factor) * base(draw).get());
        let draw_interest: Vec<(Money, BigUint)> = draws.iter().zip(first).map(draw_interest).collect();
        let total = (terms.accrual == Accrual::PerPeriod).then(|| {
            let later = draws.iter().zip(&draw_interest).map(|(draw, (base, first))| {
                first + periods.iter().skip(draw.period.saturating_add(1)).sum::<BigUint>() * base.get()
            });
            later.sum()
        });
        Flat {
            denominator: common.denominator,
            periods,
            draws: draw_interest,
            lent: BigUint::ZERO,
            total,
            rounding: terms.rounding,
        }
    }

    fn period(&mut self, index: usize, new_draws: core::ops::Range<usize>) -> BigUint {
        let on_earlier = self.periods.get(index).map_or(BigUint::ZERO, |factor| factor * &self.lent);
        let new_draws = self.draws.iter().take(new_draws.end).skip(new_draws.start);
        new_draws.fold(on_earlier, |sum, (base, period_interest)| {
            self.lent += base.get();
            sum + period_interest
        })
    }

    /// The balance and the interest that is billed from period `index` on, whose own is `own`, spread evenly over the
    /// instalments from there.
    fn level(&self, index: usize, balance: Money, period_interest: &BigUint, lent: &BigUint) -> Option<ExactFraction> {
        let later = self.periods.iter().skip(index.saturating_add(1)).map(|factor| factor * lent);
        let all = core::iter::once(period_interest.clone()).chain(later);
        let interest: BigUint = match self.total {
            Some(_) => all.sum(),
            None => all.map(|period_interest| self.billed(&period_interest)).sum::<Option<BigUint>>()?,
        };
        let instalments = self.periods.len().checked_sub(index).filter(|count| *count > 0)?;
        Some(ExactFraction {
            numerator: &self.denominator * balance.get() + interest,
            denominator: &self.denominator * instalments,
        })
    }

    /// Interest as it is billed.
    fn billed(&self, exact: &BigUint) -> Option<BigUint> {
        let rounded = self.rounding.mode.divide_any(exact, &self.denominator, self.rounding.to)?;
        Some(&self.denominator * rounded.get())
    }
}
