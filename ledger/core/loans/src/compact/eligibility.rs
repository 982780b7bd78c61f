//! Decides which loans are eligible for a compact state: those whose product and contract use only features
//! that it supports.
//!
//! Every field of a product, a contract and its terms is destructured here. A change that adds a field does
//! not compile until it decides whether a loan that uses the field is still eligible.

use crate::allocation::{Age, Allocation, Direction, InAdvance};
use crate::classes::Classes;
use crate::contract::{Contract, InterestOn};
use crate::fees::Fees;
use crate::money::{Component, Money};
use crate::position::Classification;
use crate::product::Product;
use fen_terms::{DayCount, Instalment, Percent, Plain, RateBasis, Rounding, Terms, TickRate};

/// Upper bound on the numerator and denominator of the penalty rate, so that no multiplication overflows 128
/// bits.
const PENALTY_RATE_COMPONENT_MAX: u128 = 1 << 60;

/// The maximum principal, in minor units. Multiplied by the days of three centuries, it still fits in 64
/// bits.
pub(super) const COMPACT_PRINCIPAL_MAX: i128 = 1 << 46;

/// The penalty interest rate per unit of overdue principal and day.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct PenaltyRate {
    pub(super) numerator: u128,
    pub(super) denominator: u128,
}

/// The parameters that all compact loans of one contract share.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CompactLoanTerms {
    pub(super) schedule_terms: Plain,
    pub(super) penalty_rate: Option<PenaltyRate>,
    pub(super) rounding: Rounding,
    /// The allocation order of the components, for each age.
    allocation_order: [[Component; 4]; 3],
    pub(super) advance_payment_rule: InAdvance,
    /// Whether day-end collects the amounts due from the borrower's account.
    pub auto_debit: bool,
    pub(super) classification_rules: Classes,
    pub(super) write_off_days: Option<u16>,
}

impl CompactLoanTerms {
    /// Returns the compact parameters of a contract, or `None` if it uses a feature that requires replaying the events.
    pub fn from_contract(contract: &Contract, product: &Product) -> Option<Self> {
        // The ignored fields affect only whether a loan is granted, or events that always cause a full replay.
        let Product {
            id: _,
            ledger: _,
            terms: _,
            amount: _,
            periods: _,
            rate: _,
            rate_per: _,
            allocation: _,
            in_advance: _,
            prepayment: _,
            interest_on: _,
            settlement_day: _,
            down_payment_from: _,
            penalty_multiple: _,
            collects: auto_debit,
            collects_in_full: _,
            classes,
            limits: _,
            funders,
            is_stopped: _,
            fees: _,
            holidays: _,
            draws_max: _,
            line: _,
            write_off_days,
            subsidy: _,
            compensation: _,
            watch: _,
            // A repricing is an event, and a loan with fees is never compact.
            pricing: _,
        } = product;
        let Contract {
            terms,
            allocation,
            in_advance,
            prepayment: _,
            interest_on,
            settlement_day: _,
            // `fen_terms::Plain` already rejects terms with a down payment.
            down_payment_from: _,
            penalty_multiple: _,
            fees,
            holidays,
            subsidy,
            subsidy_room: _,
            behaviour: _,
        } = contract;
        let requires_fold = !funders.is_empty()
            || *interest_on != InterestOn::Schedule
            || *fees != Fees::default()
            || holidays.is_some()
            || subsidy.is_some();
        if requires_fold {
            return None;
        }
        Some(Self {
            schedule_terms: Plain::of(terms)?,
            penalty_rate: daily_penalty_rate(contract)?,
            rounding: terms.rounding,
            allocation_order: component_order_by_age(allocation)?,
            advance_payment_rule: *in_advance,
            auto_debit: *auto_debit,
            classification_rules: *classes,
            write_off_days: *write_off_days,
        })
    }

    /// Replaces the provision rates.
    pub fn set_provision_rates(&mut self, rates: [Percent; 5]) {
        self.classification_rules.provision = rates;
    }

    /// Returns whether `fen_terms::Plain` can calculate a loan's instalments.
    #[inline]
    pub fn can_calculate_schedule(&self, principal: Money, disbursed_on: fen_terms::Day) -> bool {
        let is_bounded = principal.is_positive() && principal.get() <= COMPACT_PRINCIPAL_MAX;
        is_bounded
            && (self.schedule_terms.always_has_schedule(disbursed_on)
                || self.calculate_instalments(principal, disbursed_on).is_some())
    }

    /// Returns a loan's instalments, or `None` if `fen_terms::Plain` cannot calculate them.
    pub(crate) fn calculate_instalments(
        &self,
        principal: Money,
        disbursed_on: fen_terms::Day,
    ) -> Option<Vec<Instalment>> {
        if !principal.is_positive() || principal.get() > COMPACT_PRINCIPAL_MAX {
            return None;
        }
        let mut rows = vec![Instalment::EMPTY; self.schedule_terms.row_count()];
        let written = self.schedule_terms.rows(
            crate::conversion::to_schedule_money(principal),
            disbursed_on,
            &mut rows,
        )?;
        (written == rows.len() && u16::try_from(written).is_ok()).then_some(rows)
    }

    /// Returns the risk classification of a loan that is `days` days past due.
    pub(super) fn classify_days_past_due(&self, days: u32) -> Classification {
        Classification {
            days_past_due: days,
            class: self.classification_rules.class(days),
            stage: self.classification_rules.stage(days),
            is_non_accrual: self.classification_rules.is_non_accrual(days),
        }
    }

    /// Returns the rate per tick of an instalment and the amount on which its interest accrues.
    pub(super) fn accrual_rate_and_base(&self, row: &Instalment) -> (TickRate, Money) {
        let (rate, sum) = self.schedule_terms.accrual_rate_and_base(row);
        (rate, crate::conversion::from_schedule_money(sum))
    }

    /// Returns the allocation order of the components for a row of the given age.
    pub(super) fn allocation_order(&self, age: Age) -> [Component; 4] {
        match age {
            Age::PastDue => self.allocation_order[0],
            Age::Due => self.allocation_order[1],
            Age::InAdvance => self.allocation_order[2],
        }
    }

    /// Returns whether penalty interest is charged.
    pub(super) fn has_penalty_interest(&self) -> bool {
        self.penalty_rate.is_some()
    }
}

/// Returns the allocation order of the components for each age, or `None` unless the oldest debt is paid
/// first, instalment by instalment.
fn component_order_by_age(allocation: &Allocation) -> Option<[[Component; 4]; 3]> {
    if allocation.direction != Direction::Horizontal || !allocation.ages().eq(Age::ALL) {
        return None;
    }
    let order_for = |age| allocation.components(age).collect::<Vec<_>>().try_into().ok();
    Some([order_for(Age::PastDue)?, order_for(Age::Due)?, order_for(Age::InAdvance)?])
}

/// Returns the daily penalty rate on overdue principal, or `Some(None)` if there is no penalty interest.
#[allow(
    clippy::option_option,
    reason = "the outer None means 'not eligible', the inner None 'no penalty interest'"
)]
fn daily_penalty_rate(contract: &Contract) -> Option<Option<PenaltyRate>> {
    let Terms {
        principal: _,
        rate,
        timing: _,
        amortisation: _,
        interest: _,
        accrual: _,
        day_count,
        disbursed_on: _,
        rounding: _,
        down_payment: _,
        flat_base: _,
        grace: _,
        disbursements: _,
        later_draws: _,
        fees: _,
    } = &contract.terms;
    let Some(multiple) = contract.penalty_multiple else { return Some(None) };
    if multiple.is_zero() || rate.percent.is_zero() {
        return Some(None);
    }
    let year_days: u128 = match (rate.basis, day_count) {
        (RateBasis::Daily, _) => 1,
        // The daily rate depends on the year, which only the fold handles.
        (RateBasis::Annual, DayCount::ActualActual) => return None,
        (RateBasis::Annual, DayCount::Actual365 | DayCount::Thirty365) => 365,
        (
            RateBasis::Annual,
            DayCount::Actual360 | DayCount::Thirty360 | DayCount::BondBasis | DayCount::EurobondBasis,
        ) => 360,
        (RateBasis::Annual, DayCount::Actual364) => 364,
    };
    let (rate_numerator, rate_denominator) = (rate.percent.numerator(), rate.percent.denominator());
    let numerator = u128::from(rate_numerator).checked_mul(u128::from(multiple.numerator()))?;
    let denominator = u128::from(rate_denominator)
        .checked_mul(u128::from(multiple.denominator()))?
        .checked_mul(100)?
        .checked_mul(year_days)?;
    let fits = numerator < PENALTY_RATE_COMPONENT_MAX && denominator < PENALTY_RATE_COMPONENT_MAX;
    fits.then_some(Some(PenaltyRate { numerator, denominator }))
}
