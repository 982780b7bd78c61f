//! A product: the terms and rules that its loans share, as data.
//!
//! A term that the product states holds for every loan; what it leaves open, each loan states for itself, within the
//! product's bands. Changing a product gives it a new version; loans keep the contract they were made under.

use super::allocation::{Allocation, InAdvance};
use super::classes::{Classes, Watch};
use super::contract::{Contract, DownPaymentFrom, InterestOn, Prepayment, SettlementDay};
use super::fees::Fees;
use super::holidays::Holidays;
use super::money::{MONEY_MAX, Money};
use super::status::LoanStatus;
use super::subsidy::{Compensation, Subsidy};
use crate::behaviour::Behaviour;
use crate::quantity::LedgerCode;
use fen_terms::{
    Accrual, Amortisation, Day, DayCount, FlatBase, Grace, InterestMethod, LaterDraws, Percent, Period, Rate,
    RateBasis, Rounding, Terms, Timing, named,
};
use std::sync::Arc;

/// Names a product.
pub type ProductId = u128;

/// The most products of a bank.
pub const PRODUCTS_MAX: usize = 1 << 16;

/// The most funders of a product, the bank not counted.
pub const FUNDERS_MAX: usize = 8;

/// The most regions of a product.
pub const REGIONS_MAX: usize = 1_024;

/// Terms as one side states them; `None` leaves a term open.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct SpecifiedTerms {
    /// The rate.
    pub rate: Option<Rate>,
    /// How many instalments.
    pub periods: Option<u16>,
    /// The distance between due days.
    pub period: Option<Period>,
    /// The first due day, and from then on the anchor.
    pub first_due_on: Option<Day>,
    /// The due days, one by one, instead of a count.
    pub due_dates: Option<Vec<Day>>,
    /// How principal comes back; equal instalments unless stated.
    pub amortisation: Option<Amortisation>,
    /// What interest is reckoned on; the declining balance unless stated.
    pub interest: Option<InterestMethod>,
    /// By the day, unless stated.
    pub accrual: Option<Accrual>,
    /// Actual days over 365, unless stated.
    pub day_count: Option<DayCount>,
    /// To the minor unit, half to even, unless stated.
    pub rounding: Option<Rounding>,
    /// None, unless stated.
    pub down_payment: Option<Percent>,
    /// What is financed, unless stated.
    pub flat_base: Option<FlatBase>,
    /// None, unless stated.
    pub grace: Option<Grace>,
    /// Over the remaining term, unless stated.
    pub later_draws: Option<LaterDraws>,
}

/// From and to, both inclusive; `None` is no bound.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Band<T> {
    /// At least.
    pub min: Option<T>,
    /// At most.
    pub max: Option<T>,
}

impl<T> Default for Band<T> {
    fn default() -> Self {
        Self { min: None, max: None }
    }
}

impl<T: PartialOrd + Copy> Band<T> {
    /// Whether a value lies below the band.
    pub fn is_below(&self, value: T) -> bool {
        self.min.is_some_and(|min| value < min)
    }

    /// Whether a value lies above the band.
    pub fn is_above(&self, value: T) -> bool {
        self.max.is_some_and(|max| value > max)
    }

    /// Whether nothing can lie in the band.
    pub fn is_empty(&self) -> bool {
        matches!((self.min, self.max), (Some(min), Some(max)) if min > max)
    }
}

/// What a regulator or the bank's risk department allows, enforced at the moment of disbursement.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Limits {
    /// Borrowers with an open loan of the product, at most.
    pub borrowers: Option<u32>,
    /// Outstanding principal of the product, at most.
    pub exposure: Option<Money>,
    /// Outstanding principal of the product per borrower, at most.
    pub exposure_per_borrower: Option<Money>,
    /// The regions served; empty is everywhere.
    pub regions: Vec<u32>,
    /// The last day on which it is lent.
    pub ends_on: Option<Day>,
}

/// Who lends beside the bank, and how much of every loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Funder {
    /// The client's own name of the funder.
    pub id: u128,
    /// The share of principal and interest, in per cent.
    pub share: Percent,
}

/// A product.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Product {
    /// Who it is.
    pub id: ProductId,
    /// The currency: the ISO 4217 number.
    pub ledger: LedgerCode,
    /// The terms that it states.
    pub terms: SpecifiedTerms,
    /// How large a loan may be, all draws together.
    pub amount: Band<Money>,
    /// How many instalments a loan may have.
    pub periods: Band<u16>,
    /// Which rates a loan may bear, in per cent for what `rate_per` says.
    pub rate: Band<Percent>,
    /// Whether `rate` is by the year or by the day. `None`, as in products of the first release, compares it with the
    /// bare figure of a loan's rate, whatever that is stated for.
    pub rate_per: Option<RateBasis>,
    /// Where repayments go.
    pub allocation: Allocation,
    /// Where repayments in advance go.
    pub in_advance: InAdvance,
    /// What an early repayment does.
    pub prepayment: Prepayment,
    /// What interest is reckoned on.
    pub interest_on: InterestOn,
    /// Whether the settlement day bears interest.
    pub settlement_day: SettlementDay,
    /// How a draw's down payment comes in.
    pub down_payment_from: DownPaymentFrom,
    /// Interest on overdue principal, as a multiple of the rate; `None` charges none.
    pub penalty_multiple: Option<Percent>,
    /// Whether day-end collects from the borrower's account what is due.
    pub collects: bool,
    /// Whether a collection, by day-end or by a payment file, takes all it asks for or nothing.
    pub collects_in_full: bool,
    /// How overdue loans are classed and provided for.
    pub classes: Classes,
    /// Limits.
    pub limits: Limits,
    /// Who lends beside the bank.
    pub funders: Vec<Funder>,
    /// The stop switch: no new money while it is on.
    pub is_stopped: bool,
    /// What is charged of itself.
    pub fees: Fees,
    /// How due days avoid days off, if they do.
    pub holidays: Option<Arc<Holidays>>,
    /// How often a loan may be drawn upon; `None` is no bound but that of schedules.
    pub draws_max: Option<u16>,
    /// Whether what is repaid of a line can be drawn again.
    pub line: LineKind,
    /// So many days past due, day-end writes a loan off.
    pub write_off_days: Option<u16>,
    /// Who bears a part of the interest.
    pub subsidy: Option<Subsidy>,
    /// Who makes good a part of the loss.
    pub compensation: Option<Compensation>,
    /// How a loan is classed that was spread anew; [`Watch::default`] unless stated. Loans of the first rules know no watch.
    pub watch: Option<Watch>,
}

named! {
    /// Whether what is repaid of a line can be drawn again.
    LineKind [2] {
        /// It can.
        Revolving, "revolving";
        /// All draws together stay within the line.
        ClosedEnd, "closed_end";
    }
}

/// Compares two percentages exactly.
pub(super) fn exceeds(a: Percent, b: Percent) -> bool {
    exceeds_by_days((a, 1), (b, 1))
}

/// Compares two percentages exactly, each taken so many times: a rate a day as often as a year has days.
fn exceeds_by_days((a, a_days): (Percent, u64), (b, b_days): (Percent, u64)) -> bool {
    // A percentage is below 10^19 over at most 10^15: even times the days of a year that stays within 128 bits.
    let product = |a: u64, b: u64, days: u64| {
        u128::from(a).saturating_mul(u128::from(b)).saturating_mul(u128::from(days))
    };
    product(a.numerator(), b.denominator(), a_days) > product(b.numerator(), a.denominator(), b_days)
}

impl SpecifiedTerms {
    /// The first rules that know all that is stated: a cluster of mixed releases takes no more than its oldest member reads.
    pub fn needs(&self) -> Behaviour {
        let is_newer_day_count = matches!(self.day_count, Some(DayCount::BondBasis | DayCount::EurobondBasis));
        if is_newer_day_count { Behaviour::SECOND } else { Behaviour::FIRST }
    }
}

impl Product {
    /// The first rules that know all that is stated, as [`StatedTerms::needs`].
    pub fn needs(&self) -> Behaviour {
        let has_extended_fields = self.rate_per.is_some() || self.watch.is_some();
        if has_extended_fields { Behaviour::SECOND } else { self.terms.needs() }
    }

    pub(super) fn bank_retains_a_share(&self) -> bool {
        let shares = self
            .funders
            .iter()
            .map(|funder| super::accrual::ratio(funder.share.numerator(), funder.share.denominator()));
        shares.sum::<num_rational::BigRational>() < super::accrual::ratio(100, 1)
    }

    pub(super) fn has_duplicate_funder(&self) -> bool {
        let mut ids: Vec<u128> = self.funders.iter().map(|funder| funder.id).collect();
        ids.sort_unstable();
        ids.windows(2).any(|pair| pair[0] == pair[1])
    }

    /// Whether the bare figure of a rate lies outside the product's band; [`Self::is_outside_band`] knows what the rate
    /// is stated for.
    pub fn is_rate_outside(&self, rate: Percent) -> bool {
        self.rate.min.is_some_and(|min| exceeds(min, rate))
            || self.rate.max.is_some_and(|max| exceeds(rate, max))
    }

    /// Whether a rate lies outside the product's band, whichever of the two is by the year and whichever by the day: a
    /// year has the days of the day count then.
    pub fn is_outside_band(&self, rate: Rate, day_count: DayCount) -> bool {
        let band = self.rate_per.unwrap_or(rate.basis);
        let is_converted = band != rate.basis;
        let days = |basis| if is_converted && basis == RateBasis::Daily { day_count.year_days() } else { 1 };
        let (rate_days, band_days) = (days(rate.basis), days(band));
        self.rate.min.is_some_and(|min| exceeds_by_days((min, band_days), (rate.percent, rate_days)))
            || self.rate.max.is_some_and(|max| exceeds_by_days((rate.percent, rate_days), (max, band_days)))
    }

    pub(super) fn is_periods_outside(&self, periods: u16) -> bool {
        self.periods.is_below(periods) || self.periods.is_above(periods)
    }

    /// The contract of a loan that states `own` where the product leaves terms open.
    ///
    /// # Errors
    /// Where the loan states otherwise what the product states, or a term is missing, or outside its band.
    pub fn contract(&self, loan_terms: &SpecifiedTerms) -> Result<Contract, LoanStatus> {
        self.contract_under(loan_terms, Behaviour::NEWEST)
    }

    /// The same under the rules of a version.
    ///
    /// # Errors
    /// As [`Product::contract`].
    pub fn contract_under(&self, loan_terms: &SpecifiedTerms, behaviour: Behaviour) -> Result<Contract, LoanStatus> {
        let product = &self.terms;
        let has_product_count = product.periods.is_some() || product.due_dates.is_some();
        let has_loan_count = loan_terms.periods.is_some() || loan_terms.due_dates.is_some();
        if has_product_count
            && has_loan_count
            && (product.periods, &product.due_dates) != (loan_terms.periods, &loan_terms.due_dates)
        {
            return Err(LoanStatus::TermFixedByProduct);
        }
        let terms = Terms {
            principal: fen_terms::Money::ZERO,
            rate: merge_term(product.rate, loan_terms.rate)?.unwrap_or(Rate::annual(Percent::ZERO)),
            amortisation: merge_term(product.amortisation, loan_terms.amortisation)?
                .unwrap_or(Amortisation::EqualInstalment),
            interest: merge_term(product.interest, loan_terms.interest)?.unwrap_or(InterestMethod::Declining),
            accrual: merge_term(product.accrual, loan_terms.accrual)?.unwrap_or(Accrual::Daily),
            day_count: merge_term(product.day_count, loan_terms.day_count)?.unwrap_or(DayCount::Actual365),
            disbursed_on: Day::MIN,
            rounding: merge_term(product.rounding, loan_terms.rounding)?.unwrap_or(Rounding::BANKERS),
            down_payment: merge_term(product.down_payment, loan_terms.down_payment)?,
            flat_base: merge_term(product.flat_base, loan_terms.flat_base)?.unwrap_or(FlatBase::Financed),
            grace: merge_term(product.grace, loan_terms.grace)?.unwrap_or_default(),
            disbursements: Vec::new(),
            later_draws: merge_term(product.later_draws, loan_terms.later_draws)?.unwrap_or(LaterDraws::RemainingTerm),
            fees: Vec::new(),
            // Last, so that a term that both sides state is told before one that none does.
            timing: self.timing(loan_terms)?,
        };
        if self.is_outside_band(terms.rate, terms.day_count) {
            return Err(LoanStatus::RateOutsideProduct);
        }
        Ok(Contract {
            terms,
            allocation: self.allocation,
            in_advance: self.in_advance,
            prepayment: self.prepayment,
            interest_on: self.interest_on,
            settlement_day: self.settlement_day,
            penalty_multiple: self.penalty_multiple,
            down_payment_from: self.down_payment_from,
            fees: self.fees,
            holidays: self.holidays.clone(),
            subsidy: self.subsidy,
            subsidy_room: match self.subsidy {
                Some(Subsidy { borrower_max: Some(_), .. }) | None => Money::ZERO,
                Some(Subsidy { borrower_max: None, .. }) => Money::from_minor(MONEY_MAX),
            },
            behaviour,
        })
    }

    fn timing(&self, loan_terms: &SpecifiedTerms) -> Result<Timing, LoanStatus> {
        let product = &self.terms;
        let period = merge_term(product.period, loan_terms.period)?;
        if let Some(due_dates) = product.due_dates.as_ref().or(loan_terms.due_dates.as_ref()) {
            return Ok(Timing::Dates { due_dates: due_dates.clone(), period });
        }
        let periods = product.periods.or(loan_terms.periods).ok_or(LoanStatus::TermMissing)?;
        if self.is_periods_outside(periods) {
            return Err(LoanStatus::PeriodsOutsideProduct);
        }
        let first_due_on = merge_term(product.first_due_on, loan_terms.first_due_on)?;
        Ok(Timing::Regular { periods, period: period.ok_or(LoanStatus::TermMissing)?, first_due_on })
    }
}

/// What both sides together state of one term.
fn merge_term<T: PartialEq>(product: Option<T>, loan_terms: Option<T>) -> Result<Option<T>, LoanStatus> {
    match (product, loan_terms) {
        (Some(product), Some(loan_terms)) if product != loan_terms => Err(LoanStatus::TermFixedByProduct),
        (Some(product), _) => Ok(Some(product)),
        (None, loan_terms) => Ok(loan_terms),
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{SpecifiedTerms as StatedTerms};
