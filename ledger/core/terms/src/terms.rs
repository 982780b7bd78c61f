//! The terms of a loan and their validation.
//!
//! Invalid terms are rejected with the first applicable status, in the order of [`TermsStatus`]. Every value
//! is exact: money is in minor units, rates are fractions of a percent, and dates are day numbers.

use crate::day::{Day, Period};
use crate::day_count::DayCount;
use crate::money::Money;
use crate::rate::{Percent, Rate};
use crate::rounding::Rounding;

/// The maximum number of instalments of a loan: 100 years of monthly instalments.
pub const PERIODS_MAX: u16 = 1_200;
/// The maximum number of draws on a loan.
pub const DRAWS_MAX: usize = 360;
/// The maximum number of fees in a schedule.
pub const FEES_MAX: usize = 10_000;

named! {
    /// How the principal is repaid.
    Amortisation {
        /// Principal plus interest is the same in every instalment (annuity).
        EqualInstalment = 1, "equal_instalment";
        /// The principal part is the same in every instalment.
        EqualPrincipal = 2, "equal_principal";
        /// Every instalment pays interest, and the last repays all principal.
        InterestOnly = 3, "interest_only";
        /// A single instalment at the end of the term pays all principal and interest.
        Bullet = 4, "bullet";
    }
}

named! {
    /// The balance on which interest is calculated.
    InterestMethod {
        /// The outstanding principal.
        Declining = 1, "declining";
        /// The original principal over the entire term, spread evenly over the instalments.
        Flat = 2, "flat";
    }
}

named! {
    /// How interest accrues over a period.
    Accrual {
        /// By the number of days, according to the day count convention.
        Daily = 1, "daily";
        /// The annual rate divided by the periods per year (12 months, 52 weeks, 365 days), regardless of the
        /// period's length in days.
        PerPeriod = 2, "per_period";
    }
}

named! {
    /// The base for flat interest if there is a down payment.
    FlatBase {
        /// The amount remaining after the down payment.
        Financed = 1, "financed";
        /// The amount drawn, including the down payment.
        Drawn = 2, "drawn";
    }
}

named! {
    /// How draws after the first are repaid.
    LaterDraws {
        /// Spread over the instalments due after it.
        RemainingTerm = 1, "remaining_term";
        /// Spread over the entire term. The instalments are calculated as if all draws had been made at the
        /// start, each is capped at the outstanding amount, and the last takes the remainder.
        WholeTerm = 2, "whole_term";
    }
}

/// The due dates of the instalments.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Timing {
    /// `periods` instalments at regular intervals, calculated from the anchor date.
    Regular {
        /// The number of instalments, from 1 to [`PERIODS_MAX`].
        periods: u16,
        /// The interval between instalments.
        period: Period,
        /// The first due date, if it is not one period after `disbursed_on`. It then becomes the anchor date.
        first_due_on: Option<Day>,
    },
    /// Explicit due dates in ascending order.
    Dates {
        /// The due dates.
        due_dates: Vec<Day>,
        /// The nominal period between them, if interest is charged per period.
        period: Option<Period>,
    },
}

/// The grace periods for principal, for billing interest, and for accruing interest, each counted from the
/// first instalment.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Debug)]
pub struct Grace {
    /// The number of initial instalments that repay no principal.
    pub principal: u16,
    /// The number of initial periods whose interest is billed with the instalment that follows them.
    pub interest: u16,
    /// The number of initial periods that accrue no interest.
    pub interest_free: u16,
}

/// A disbursement to the borrower.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Draw {
    /// The date of the draw, from which it accrues interest.
    pub on: Day,
    /// The amount drawn.
    pub amount: Money,
}

/// A fee. It is billed with the first instalment due on or after its date, or in a separate row if it falls
/// after the last one.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Fee {
    /// The date of the fee.
    pub on: Day,
    /// The amount of the fee.
    pub amount: Money,
}

/// The terms of one loan.
///
/// [`Terms::check`] validates them, and [`crate::schedule()`] calculates their schedule.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Terms {
    /// The total amount lent: the sum of the draws.
    pub principal: Money,
    /// The interest rate.
    pub rate: Rate,
    /// The due dates of the instalments.
    pub timing: Timing,
    /// How the principal is repaid.
    pub amortisation: Amortisation,
    /// The balance on which interest is calculated.
    pub interest: InterestMethod,
    /// How interest accrues over a period.
    pub accrual: Accrual,
    /// The day count convention, which converts days to a fraction of a year.
    pub day_count: DayCount,
    /// The date of the first draw. Interest accrues from it, and due dates are calculated from it.
    pub disbursed_on: Day,
    /// How amounts are rounded.
    pub rounding: Rounding,
    /// The share of each draw that is repaid on the day of the draw, if any.
    pub down_payment: Option<Percent>,
    /// The base for flat interest.
    pub flat_base: FlatBase,
    /// The grace periods.
    pub grace: Grace,
    /// The draws, if there are several. Empty means a single draw of the principal on `disbursed_on`.
    pub disbursements: Vec<Draw>,
    /// How later draws are repaid.
    pub later_draws: LaterDraws,
    /// The fees.
    pub fees: Vec<Fee>,
}

impl Terms {
    /// Returns the draws in date order, or a single draw of the entire principal if none is listed.
    pub fn draws(&self) -> Vec<Draw> {
        if self.disbursements.is_empty() {
            return vec![Draw { on: self.disbursed_on, amount: self.principal }];
        }
        let mut draws = self.disbursements.clone();
        draws.sort_by_key(|draw| draw.on);
        draws
    }
}

named! {
    /// Reasons why terms are invalid, in validation order. The first that applies is returned. The numbers
    /// never change and are spaced by ten, so that later rules can be inserted in order.
    #[allow(missing_docs, reason = "each name describes its rule, and `help` gives the remedy")]
    TermsStatus: u16, field, help {
        PrincipalMustNotBeZero = 10, "principal_must_not_be_zero", "principal", "specify a principal greater than zero";
        PrincipalTooLarge = 20, "principal_too_large", "principal", "lend at most 10^19 minor units";
        RateTooLarge = 30, "rate_too_large", "annual_rate or daily_rate",
            "specify at most 10000 percent per year or 100 percent per day";
        PeriodsOutOfRange = 40, "periods_out_of_range", "periods", "specify 1 to 1200 instalments";
        PeriodMustNotBeZero = 50, "period_must_not_be_zero", "period.every", "make the period at least one unit long";
        FirstDueMustFollowDisbursement = 60, "first_due_must_follow_disbursement", "first_due_on",
            "the first instalment must fall due after disbursed_on";
        DueDatesMustRise = 70, "due_dates_must_rise", "due_dates",
            "list each date once, in ascending order, all after disbursed_on";
        DueDateOutOfRange = 80, "due_date_out_of_range", "periods", "end the loan by 2200-12-31";

        RoundingUnitMustNotBeZero = 100, "rounding_unit_must_not_be_zero", "rounding.to", "round to at least one minor unit";
        RoundingUnitTooLarge = 110, "rounding_unit_too_large", "rounding.to", "round to at most 10^19 minor units";
        InstalmentUnitMustNotBeZero = 120, "instalment_unit_must_not_be_zero", "rounding.instalment_to",
            "round to at least one minor unit, or omit it";
        InstalmentUnitTooLarge = 130, "instalment_unit_too_large", "rounding.instalment_to",
            "round to at most 10^19 minor units";
        DownPaymentTooLarge = 140, "down_payment_too_large", "down_payment_percent", "specify a down payment below 100 percent";
        GraceTooLong = 150, "grace_too_long", "grace", "end the grace period before the last instalment";
        TooManyDraws = 160, "too_many_disbursements", "disbursements", "specify at most 360 draws";
        DrawMustNotBeZero = 170, "disbursement_must_not_be_zero", "disbursements", "each draw must be greater than zero";
        DrawMustNotPrecedeDisbursement = 180, "disbursement_must_not_precede_disbursed_on", "disbursements",
            "set disbursed_on to the date of the first draw";
        DrawMustPrecedeLastDue = 190, "disbursement_must_precede_last_due", "disbursements",
            "each draw must precede the last due date";
        DrawsMustAddUp = 200, "disbursements_must_add_up", "disbursements", "the draws must add up to the principal";
        TooManyFees = 210, "too_many_fees", "fees", "specify at most 10000 fees";
        FeeMustNotPrecedeDisbursement = 220, "fee_must_not_precede_disbursed_on", "fees",
            "date each fee on or after disbursed_on";
        FeesTooLarge = 230, "fees_too_large", "fees", "charge at most 10^19 minor units in total";
        AmountTooLarge = 240, "amount_too_large", "principal",
            "reduce the principal, the term, the rate or the rounding unit";
    }
}

impl core::error::Error for TermsStatus {}
