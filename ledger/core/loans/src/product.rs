//! A loan product: the terms and rules shared by its loans, as data.
//!
//! A term that the product specifies applies to every loan. Each loan specifies the remaining terms itself,
//! within the product's bands. Changing a product creates a new version, and existing loans keep their
//! original contract.

use crate::allocation::{Allocation, InAdvance};
use crate::classes::{Classes, ProbationPolicy};
use crate::contract::{Contract, DownPaymentFrom, InterestOn, Prepayment, SettlementDay};
use crate::fees::Fees;
use crate::holidays::Holidays;
use crate::money::{MONEY_MAX, Money};
use crate::pricing::ProductPricingRules;
use crate::status::LoanStatus;
use crate::subsidy::{Compensation, Subsidy};
use fen_primitives::behaviour::Behaviour;
use fen_primitives::quantity::{LedgerCode, ProductNumber};
use fen_terms::{
    Accrual, Amortisation, Day, DayCount, FlatBase, Grace, InterestMethod, LaterDraws, Percent, Period, Rate,
    RateBasis, Rounding, Terms, Timing, named,
};
use std::sync::Arc;

/// The maximum number of products in a bank.
pub const PRODUCTS_MAX: usize = 1 << 16;

/// The maximum number of funders of a product, excluding the bank.
pub const FUNDERS_MAX: usize = 8;

/// The maximum number of regions of a product.
pub const REGIONS_MAX: usize = 1_024;

/// The terms specified by a product or by a loan. `None` leaves a term unspecified.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct SpecifiedTerms {
    /// The interest rate. The product or the loan must specify it, even if it is zero, unless the rate floats.
    pub rate: Option<Rate>,
    /// The number of instalments.
    pub periods: Option<u16>,
    /// The interval between due dates.
    pub period: Option<Period>,
    /// The first due date, which also anchors the later ones.
    pub first_due_on: Option<Day>,
    /// An explicit list of due dates, instead of a count.
    pub due_dates: Option<Vec<Day>>,
    /// How principal is repaid. Defaults to equal instalments.
    pub amortisation: Option<Amortisation>,
    /// The balance on which interest is calculated. Defaults to the declining balance.
    pub interest: Option<InterestMethod>,
    /// How interest accrues. Defaults to daily.
    pub accrual: Option<Accrual>,
    /// The day count convention. Defaults to Actual/365.
    pub day_count: Option<DayCount>,
    /// The rounding rule. Defaults to half to even, to the minor unit.
    pub rounding: Option<Rounding>,
    /// The down payment. Defaults to none.
    pub down_payment: Option<Percent>,
    /// The base for flat interest. Defaults to the amount financed.
    pub flat_base: Option<FlatBase>,
    /// The grace periods. Defaults to none.
    pub grace: Option<Grace>,
    /// How later draws are repaid. Defaults to over the remaining term.
    pub later_draws: Option<LaterDraws>,
}

/// An inclusive range. `None` means unbounded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Band<T> {
    /// The lower bound.
    pub min: Option<T>,
    /// The upper bound.
    pub max: Option<T>,
}

impl<T> Default for Band<T> {
    fn default() -> Self {
        Self { min: None, max: None }
    }
}

impl<T: PartialOrd + Copy> Band<T> {
    /// Returns whether a value is below the band.
    pub fn is_value_below(&self, value: T) -> bool {
        self.min.is_some_and(|min| value < min)
    }

    /// Returns whether a value is above the band.
    pub fn is_value_above(&self, value: T) -> bool {
        self.max.is_some_and(|max| value > max)
    }

    /// Returns whether the band contains no values.
    pub fn is_empty(&self) -> bool {
        matches!((self.min, self.max), (Some(min), Some(max)) if min > max)
    }
}

/// Limits set by a regulator or the bank's risk department, enforced at disbursement.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct LendingLimits {
    /// The maximum number of borrowers with an open loan of the product.
    pub borrowers: Option<u32>,
    /// The maximum outstanding principal of the product.
    pub exposure: Option<Money>,
    /// The maximum outstanding principal of the product per borrower.
    pub exposure_per_borrower: Option<Money>,
    /// The regions served. Empty means all regions.
    pub regions: Vec<u32>,
    /// The last day on which loans are disbursed.
    pub ends_on: Option<Day>,
}

/// A co-lender and its share of every loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Funder {
    /// The client-assigned id of the funder.
    pub id: u128,
    /// The funder's share of each loan's principal and interest, in percent.
    pub share: Percent,
}

/// A loan product.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Product {
    /// The product id, as its definition states it. Loans refer to it as a [`Product::number`].
    pub id: u128,
    /// The product's currency, as an ISO 4217 numeric code.
    pub ledger: LedgerCode,
    /// The terms that the product specifies.
    pub terms: SpecifiedTerms,
    /// The allowed loan amount, over all draws.
    pub amount: Band<Money>,
    /// The allowed number of instalments.
    pub periods: Band<u16>,
    /// The allowed interest rates, in percent per the period given by `rate_per`.
    pub rate: Band<Percent>,
    /// Whether `rate` is annual or daily. For `None`, see [`Product::rate_limit_basis`].
    pub rate_per: Option<RateBasis>,
    /// How repayments are allocated.
    pub allocation: Allocation,
    /// How advance repayments are allocated.
    pub in_advance: InAdvance,
    /// The effect of an early repayment.
    pub prepayment: Prepayment,
    /// Whether interest is based on the scheduled principal or the actual balance when payments deviate from the schedule.
    pub interest_on: InterestOn,
    /// Whether interest on an early repayment stops before the settlement day, includes that day or, for a full settlement only,
    /// runs to the next due date.
    pub settlement_day: SettlementDay,
    /// How a draw's down payment is collected.
    pub down_payment_from: DownPaymentFrom,
    /// The interest on overdue principal, as a multiple of the rate. `None` charges none.
    pub penalty_multiple: Option<Percent>,
    /// Whether day-end collects amounts due from the borrower's account.
    pub collects: bool,
    /// Whether a collection, by day-end or by a payment file, takes the full requested amount or nothing.
    pub collects_in_full: bool,
    /// How overdue loans are classified and provisioned.
    pub classes: Classes,
    /// The lending limits.
    pub limits: LendingLimits,
    /// The bank's co-lenders.
    pub funders: Vec<Funder>,
    /// The stop switch, which blocks new lending while it is on.
    pub is_stopped: bool,
    /// The fees that are charged automatically.
    pub fees: Fees,
    /// How due dates are rolled off non-business days, if at all.
    pub holidays: Option<Arc<Holidays>>,
    /// The maximum number of draws on a loan. With `None`, only the general limit `fen_terms::DRAWS_MAX` applies.
    pub draws_max: Option<u16>,
    /// Whether repaid amounts of a credit line can be drawn again.
    pub line: LineKind,
    /// The number of days past due at which day-end writes a loan off.
    pub write_off_days: Option<u16>,
    /// A subsidy by which a third party pays part of the interest.
    pub subsidy: Option<Subsidy>,
    /// A guarantee by which a third party compensates part of a loss.
    pub compensation: Option<Compensation>,
    /// How a restructured loan is classified. Defaults to [`ProbationPolicy::default`]. Loans under the first behaviour
    /// version have no watch period.
    pub watch: Option<ProbationPolicy>,
    /// The floating rate, the repricing of open loans and the amortisation of fees.
    pub pricing: ProductPricingRules,
}

named! {
    /// Whether repaid amounts of a credit line can be drawn again.
    LineKind [2] {
        /// Repaid amounts can be drawn again.
        Revolving, "revolving";
        /// The total of all draws is limited to the credit line.
        ClosedEnd, "closed_end";
    }
}

/// Compares two percentages exactly.
pub fn percent_exceeds(a: Percent, b: Percent) -> bool {
    scaled_percent_exceeds((a, 1), (b, 1))
}

/// Compares two percentages exactly, each with a multiplier, such as the days in a year for a daily rate.
fn scaled_percent_exceeds((a, a_days): (Percent, u64), (b, b_days): (Percent, u64)) -> bool {
    // A percentage has a numerator below 10^19 and a denominator of at most 10^15. The product fits in 128
    // bits even when multiplied by the days in a year.
    let product = |a: u64, b: u64, days: u64| {
        u128::from(a).saturating_mul(u128::from(b)).saturating_mul(u128::from(days))
    };
    product(a.numerator(), b.denominator(), a_days) > product(b.numerator(), a.denominator(), b_days)
}

impl Product {
    /// Returns the typed id.
    pub const fn number(&self) -> ProductNumber {
        ProductNumber(self.id)
    }

    /// Returns whether the product has a fixed or floating rate, so that its loans need not specify one.
    pub fn has_rate(&self) -> bool {
        self.terms.rate.is_some() || self.pricing.floating_rate.is_some()
    }

    pub(crate) fn bank_retains_a_share(&self) -> bool {
        let shares = self
            .funders
            .iter()
            .map(|funder| crate::rational::ratio(funder.share.numerator(), funder.share.denominator()));
        shares.sum::<num_rational::BigRational>() < crate::rational::ratio(100, 1)
    }

    pub(crate) fn has_duplicate_funder(&self) -> bool {
        let mut ids: Vec<u128> = self.funders.iter().map(|funder| funder.id).collect();
        ids.sort_unstable();
        ids.windows(2).any(|pair| pair[0] == pair[1])
    }

    /// Returns the basis of the rate limits, if it is known. A product that does not state it has the basis of its own
    /// rate, or else annual limits if the maximum is at least 1 %. Lower limits are compared with the bare number.
    pub fn rate_limit_basis(&self, behaviour: Behaviour) -> Option<RateBasis> {
        if self.rate_per.is_some() || !behaviour.infers_basis_of_rate_limits() {
            return self.rate_per;
        }
        let is_annual = self.rate.max.is_some_and(|max| max.numerator() >= max.denominator());
        self.terms.rate.map(|rate| rate.basis).or(is_annual.then_some(RateBasis::Annual))
    }

    /// Returns whether a rate is outside the product's band. If one is annual and the other daily, the day
    /// count's year length converts between them.
    pub fn is_rate_outside_band(&self, rate: Rate, day_count: DayCount, behaviour: Behaviour) -> bool {
        let band = self.rate_limit_basis(behaviour).unwrap_or(rate.basis);
        let is_converted = band != rate.basis;
        let days = |basis| if is_converted && basis == RateBasis::Daily { day_count.year_days() } else { 1 };
        let (rate_days, band_days) = (days(rate.basis), days(band));
        self.rate.min.is_some_and(|min| scaled_percent_exceeds((min, band_days), (rate.percent, rate_days)))
            || self
                .rate
                .max
                .is_some_and(|max| scaled_percent_exceeds((rate.percent, rate_days), (max, band_days)))
    }

    pub(crate) fn is_period_count_outside_band(&self, periods: u16) -> bool {
        self.periods.is_value_below(periods) || self.periods.is_value_above(periods)
    }

    /// Builds the contract of a loan that specifies `loan_terms` for the terms that the product leaves open.
    ///
    /// # Errors
    /// Returns an error if the loan contradicts a term of the product, or if a term is missing or outside its
    /// band.
    pub fn contract(&self, loan_terms: &SpecifiedTerms) -> Result<Contract, LoanStatus> {
        self.contract_for_behaviour(loan_terms, Behaviour::NEWEST)
    }

    /// Builds a loan's contract under the rules of a given behaviour version.
    ///
    /// # Errors
    /// Returns the same errors as [`Product::contract`].
    pub fn contract_for_behaviour(
        &self,
        loan_terms: &SpecifiedTerms,
        behaviour: Behaviour,
    ) -> Result<Contract, LoanStatus> {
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
            rate: self.loan_rate(loan_terms)?,
            amortisation: merge_product_and_loan_term(product.amortisation, loan_terms.amortisation)?
                .unwrap_or(Amortisation::EqualInstalment),
            interest: merge_product_and_loan_term(product.interest, loan_terms.interest)?
                .unwrap_or(InterestMethod::Declining),
            accrual: merge_product_and_loan_term(product.accrual, loan_terms.accrual)?
                .unwrap_or(Accrual::Daily),
            day_count: merge_product_and_loan_term(product.day_count, loan_terms.day_count)?
                .unwrap_or(DayCount::Actual365),
            disbursed_on: Day::MIN,
            rounding: merge_product_and_loan_term(product.rounding, loan_terms.rounding)?
                .unwrap_or(Rounding::BANKERS),
            down_payment: merge_product_and_loan_term(product.down_payment, loan_terms.down_payment)?,
            flat_base: merge_product_and_loan_term(product.flat_base, loan_terms.flat_base)?
                .unwrap_or(FlatBase::Financed),
            grace: merge_product_and_loan_term(product.grace, loan_terms.grace)?.unwrap_or_default(),
            disbursements: Vec::new(),
            later_draws: merge_product_and_loan_term(product.later_draws, loan_terms.later_draws)?
                .unwrap_or(LaterDraws::RemainingTerm),
            fees: Vec::new(),
            // Evaluated last, so that a conflicting term is reported before a missing one.
            timing: self.resolve_timing(loan_terms)?,
        };
        if behaviour.requires_stated_rate() && !self.has_rate() && loan_terms.rate.is_none() {
            return Err(LoanStatus::TermMissing);
        }
        if self.is_rate_outside_band(terms.rate, terms.day_count, behaviour) {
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

    /// Returns a new loan's rate. A floating rate is annual, and defaults to the reference plus the margin.
    /// Without any rate it is zero, which is accepted only before [`Behaviour::requires_stated_rate`].
    fn loan_rate(&self, loan_terms: &SpecifiedTerms) -> Result<Rate, LoanStatus> {
        let specified = merge_product_and_loan_term(self.terms.rate, loan_terms.rate)?;
        let Some(floating) = self.pricing.floating_rate else {
            return Ok(specified.unwrap_or(Rate::annual(Percent::ZERO)));
        };
        let rate = specified.or_else(|| floating.rate()).ok_or(LoanStatus::TermMissing)?;
        if rate.basis == RateBasis::Annual { Ok(rate) } else { Err(LoanStatus::RateOutsideProduct) }
    }

    fn resolve_timing(&self, loan_terms: &SpecifiedTerms) -> Result<Timing, LoanStatus> {
        let product = &self.terms;
        let period = merge_product_and_loan_term(product.period, loan_terms.period)?;
        if let Some(due_dates) = product.due_dates.as_ref().or(loan_terms.due_dates.as_ref()) {
            return Ok(Timing::Dates { due_dates: due_dates.clone(), period });
        }
        let periods = product.periods.or(loan_terms.periods).ok_or(LoanStatus::TermMissing)?;
        if self.is_period_count_outside_band(periods) {
            return Err(LoanStatus::PeriodsOutsideProduct);
        }
        let first_due_on = merge_product_and_loan_term(product.first_due_on, loan_terms.first_due_on)?;
        Ok(Timing::Regular { periods, period: period.ok_or(LoanStatus::TermMissing)?, first_due_on })
    }
}

/// Merges the product's and the loan's values for one term.
fn merge_product_and_loan_term<T: PartialEq>(
    product: Option<T>,
    loan_terms: Option<T>,
) -> Result<Option<T>, LoanStatus> {
    match (product, loan_terms) {
        (Some(product), Some(loan_terms)) if product != loan_terms => Err(LoanStatus::TermFixedByProduct),
        (Some(product), _) => Ok(Some(product)),
        (None, loan_terms) => Ok(loan_terms),
    }
}
