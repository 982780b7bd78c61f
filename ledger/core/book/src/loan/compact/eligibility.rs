//! Which loans can have a compact state: those whose product and contract hold nothing that it does not know.
//!
//! Every field of a product, a contract and its terms is named here, one by one: a change that adds a field must say here
//! whether a loan that uses it is still ordinary, or it does not compile.

use super::super::allocation::{Age, Allocation, Direction, InAdvance};
use super::super::classes::Classes;
use super::super::contract::{Contract, InterestOn};
use super::super::fees::Fees;
use super::super::money::{Component, Money};
use super::super::position::Classification;
use super::super::product::Product;
use fen_terms::{DayCount, Instalment, Plain, RateBasis, Rounding, Terms, TickRate};

/// Figures of the interest for lateness stay below this, so that no product passes 128 bits.
const RATE_FACTOR_MAX: u128 = 1 << 60;

/// The largest principal, in minor units: times the days of three centuries it still fits 64 bits.
pub(super) const PRINCIPAL_MAX: i128 = 1 << 46;

/// How overdue principal bears interest: this much for each unit and day.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct PenaltyRate {
    pub(super) numerator: u128,
    pub(super) denominator: u128,
}

/// What all loans of one contract share in the compact state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct CompactTerms {
    pub(super) plain: Plain,
    pub(super) penalty_rate: Option<PenaltyRate>,
    pub(super) rounding: Rounding,
    /// The components in the order in which they are paid, by age.
    components: [[Component; 4]; 3],
    pub(super) in_advance: InAdvance,
    pub(super) auto_debit: bool,
    pub(super) classes: Classes,
    pub(super) write_off_days: Option<u16>,
}

impl CompactTerms {
    /// How loans of a contract run, or `None` where any of it asks for the fold.
    pub(crate) fn of(contract: &Contract, product: &Product) -> Option<Self> {
        // Those not looked at bear on whether a loan is made, or only on events that are folded anyway.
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
        } = product;
        let Contract {
            terms,
            allocation,
            in_advance,
            prepayment: _,
            interest_on,
            settlement_day: _,
            // Terms with a down payment are not plain.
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
            plain: Plain::of(terms)?,
            penalty_rate: daily_penalty_rate(contract)?,
            rounding: terms.rounding,
            components: components(allocation)?,
            in_advance: *in_advance,
            auto_debit: *auto_debit,
            classes: *classes,
            write_off_days: *write_off_days,
        })
    }

    /// Whether the plain way can tell the instalments of a loan.
    pub(crate) fn supports(&self, principal: Money, disbursed_on: fen_terms::Day) -> bool {
        let is_bounded = principal.is_positive() && principal.get() <= PRINCIPAL_MAX;
        is_bounded && (self.plain.is_sure(disbursed_on) || self.rows(principal, disbursed_on).is_some())
    }

    /// The instalments of a loan; `None` where the plain way cannot tell them.
    pub(crate) fn rows(&self, principal: Money, disbursed_on: fen_terms::Day) -> Option<Vec<Instalment>> {
        if !principal.is_positive() || principal.get() > PRINCIPAL_MAX {
            return None;
        }
        let mut rows = vec![Instalment::EMPTY; self.plain.row_count()];
        let written = self.plain.rows(super::super::lifecycle::to_terms(principal), disbursed_on, &mut rows)?;
        (written == rows.len() && u16::try_from(written).is_ok()).then_some(rows)
    }

    /// How a loan stands so many days past due.
    pub(super) fn risk_status(&self, days: u32) -> Classification {
        Classification {
            days_past_due: days,
            class: self.classes.class(days),
            stage: self.classes.stage(days),
            is_non_accrual: self.classes.is_non_accrual(days),
        }
    }

    /// What bears the interest of an instalment, and how much for each tick.
    pub(super) fn accrual_basis(&self, row: &Instalment) -> (TickRate, Money) {
        let (rate, sum) = self.plain.running(row);
        (rate, super::super::lifecycle::from_terms(sum))
    }

    /// The components in the order in which a row of an age is paid.
    pub(super) fn components(&self, age: Age) -> [Component; 4] {
        match age {
            Age::PastDue => self.components[0],
            Age::Due => self.components[1],
            Age::InAdvance => self.components[2],
        }
    }

    /// Whether anything is charged for lateness.
    pub(super) fn has_penalty_interest(&self) -> bool {
        self.penalty_rate.is_some()
    }
}

/// The orders of the components; `None` unless older debts come first, instalment by instalment.
fn components(allocation: &Allocation) -> Option<[[Component; 4]; 3]> {
    if allocation.direction != Direction::Horizontal || !allocation.ages().eq(Age::ALL) {
        return None;
    }
    let order_for = |age| allocation.components(age).collect::<Vec<_>>().try_into().ok();
    Some([order_for(Age::PastDue)?, order_for(Age::Due)?, order_for(Age::InAdvance)?])
}

/// What overdue principal bears for each day, or `Some(None)` where it bears nothing.
#[allow(clippy::option_option, reason = "the outer one is 'not ordinary', the inner one 'nothing'")]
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
        // A day's share changes with the year: the fold counts that.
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
    let fits = numerator < RATE_FACTOR_MAX && denominator < RATE_FACTOR_MAX;
    fits.then_some(Some(PenaltyRate { numerator, denominator }))
}
