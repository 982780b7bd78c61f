//! Reasons why a deposit's interest cannot be calculated, and validation of its terms.

use crate::terms::{Backdated, Deposit, DepositTerms, EarlyWay, Movement, PostingEvery, Term, Tier};
use fen_terms::{Day, Money, named};

/// Maximum number of movements per deposit.
pub const MOVEMENTS_MAX: usize = 100_000;
/// Maximum number of compoundings before a posting: 54 years of daily compounding. Each one enlarges the
/// exact fraction.
pub const COMPOUNDINGS_MAX: usize = 20_000;
/// Maximum number of backdated entries and early withdrawals, each of which recalculates the deposit's whole
/// lifetime.
pub const CORRECTIONS_MAX: usize = 1_000;
/// Maximum number of taxes on a deposit's interest.
const TAXES_MAX: usize = 8;
/// Maximum number of rate changes per deposit, and of tiers per rate.
pub const CHANGES_MAX: usize = 1_000;

named! {
    /// The reason why a deposit's interest cannot be calculated, in validation order. The first that applies
    /// is returned.
    #[allow(missing_docs, reason = "each name describes its rule, and `help` gives the remedy")]
    DepositStatus: u16, field, help {
        ThroughMustFollowOpening = 0, "through_must_follow_opened_on", "through",
            "specify the first day that earns no interest, after opened_on";
        ClosedOutOfRange = 1, "closed_on_out_of_range", "closed_on", "specify a date after opened_on and no later than through";
        TooManyMovements = 2, "too_many_movements", "movements", "specify at most 100000 movements";
        MovementOutOfRange = 3, "movement_out_of_range", "movements",
            "date each movement between opened_on and the deposit's end date";
        TooManyCorrections = 4, "too_many_corrections", "movements",
            "specify at most 1000 backdated entries under correct_now, and 1000 withdrawals if early \
             sets a penalty";
        MovementTooLarge = 5, "movement_too_large", "movements", "limit each movement to 10^19 minor units";
        TiersMustRise = 6, "tiers_must_rise", "tiers", "list at least one tier, with strictly increasing thresholds";
        TooManyTiers = 7, "too_many_tiers", "tiers", "specify at most 1000 tiers and 1000 changes";
        ChangesMustRise = 8, "changes_must_rise", "changes", "list each day once, in order";
        LastDayOutOfRange = 9, "last_day_out_of_range", "posting.last_day", "specify a day of the month from 1 to 31";
        PeriodMustEndWithMonth = 10, "period_must_end_with_month", "posting.last_day",
            "omit it, and post monthly or less often: lowest_from_10th and half_months need whole months";
        WholeUnitMustNotBeZero = 11, "whole_unit_must_not_be_zero", "whole_units", "specify an amount, or true for one major unit";
        WithholdingTooLarge = 12, "withholding_too_large", "withholding.percent", "withhold at most 100 per cent";
        TermMustNotBeZero = 13, "term_must_not_be_zero", "term", "set the maturity date after opened_on and no later than 2200-12-31";
        TermMissing = 14, "term_missing", "term", "specify the deposit's term, or omit after_maturity (and, for a ledger product, early)";
        EarlyRateMissing = 15, "early_rate_missing", "early", "specify annual_rate for other_rate, less for rate_cut, days for lost_days";
        PartTooLarge = 16, "part_too_large", "early.part", "withdraw at most the balance on closed_on";
        CompoundedTooOften = 17, "compounded_too_often", "compounding",
            "post interest at least every 50 years, or compound monthly";
        AmountTooLarge = 18, "amount_too_large", "movements", "reduce the amount, the duration or the rate";
        YearEndOutOfRange = 19, "year_end_out_of_range", "posting.year_ends_in", "specify a month from 1 to 12";
        HeldRatesMustRise = 20, "held_rates_must_rise", "early.held_rates", "list each number of months once, in order";
        IntroductoryMustNotBeZero = 21, "introductory_must_not_be_zero", "introductory.months", "specify the number of months for which it applies";
    }
}

impl core::error::Error for DepositStatus {}

impl Deposit {
    /// Returns the maturity date of a term deposit.
    pub fn matures_on(&self) -> Option<Day> {
        match self.terms.term? {
            Term::Months(months) => self.opened_on.plus_months(i32::from(months)),
            Term::MaturesOn(day) => Some(day),
        }
    }

    /// Returns the first day that earns no interest.
    pub fn ends_on(&self) -> Day {
        let is_partial = self.terms.early.is_some_and(|early| early.part.is_some());
        self.closed_on.filter(|_| !is_partial).unwrap_or(self.through)
    }

    /// Checks that the interest can be calculated.
    pub(crate) fn check(&self) -> Result<(), DepositStatus> {
        if self.through <= self.opened_on {
            return Err(DepositStatus::ThroughMustFollowOpening);
        }
        if self.closed_on.is_some_and(|day| day <= self.opened_on || day > self.through) {
            return Err(DepositStatus::ClosedOutOfRange);
        }
        if self.movements.len() > MOVEMENTS_MAX {
            return Err(DepositStatus::TooManyMovements);
        }
        let lifetime = self.opened_on..=self.ends_on();
        if self.movements.iter().any(|movement| !lifetime.contains(&movement.on)) {
            return Err(DepositStatus::MovementOutOfRange);
        }
        if self.recalculation_count() > CORRECTIONS_MAX {
            return Err(DepositStatus::TooManyCorrections);
        }
        let is_large = |amount: i128| amount.unsigned_abs() > Money::PRINCIPAL_MAX.get();
        if self.movements.iter().any(|movement| is_large(movement.amount)) {
            return Err(DepositStatus::MovementTooLarge);
        }
        self.check_terms()
    }

    /// Checks that the terms are supported.
    pub(crate) fn check_terms(&self) -> Result<(), DepositStatus> {
        self.terms.check()?;
        self.check_maturity()
    }

    /// Returns the number of movements that trigger a recalculation of the deposit's lifetime.
    fn recalculation_count(&self) -> usize {
        let corrects = self.terms.backdated == Backdated::CorrectNow;
        let is_early = self.terms.early.is_some();
        let is_correction = |movement: &&Movement| {
            let is_late = movement.booked_on.is_some_and(|day| day > movement.on);
            (corrects && is_late) || (is_early && movement.amount < 0)
        };
        self.movements.iter().filter(is_correction).count()
    }

    fn check_maturity(&self) -> Result<(), DepositStatus> {
        let has_invalid_maturity =
            self.terms.term.is_some() && self.matures_on().is_none_or(|day| day <= self.opened_on);
        match self.terms.check_withdrawal_and_maturity_terms() {
            Err(DepositStatus::TermMissing) => Err(DepositStatus::TermMissing),
            _ if has_invalid_maturity => Err(DepositStatus::TermMustNotBeZero),
            checked => checked,
        }
    }
}

impl crate::terms::EarlyWithdrawalTerms {
    fn is_complete(&self) -> bool {
        match self.way {
            EarlyWay::OtherRate => self.annual_rate.is_some(),
            EarlyWay::RateCut => self.annual_rate.is_some() || self.less.parts() > 0,
            EarlyWay::LostDays => self.days > 0,
            EarlyWay::RateOfTimeHeld => true,
        }
    }
}

impl DepositTerms {
    /// Checks that the terms define the interest for early withdrawal and after maturity.
    ///
    /// # Errors
    /// Returns the first rule that the terms violate.
    pub fn check_withdrawal_and_maturity_terms(&self) -> Result<(), DepositStatus> {
        if self.term.is_none() && self.after_maturity.is_some() {
            return Err(DepositStatus::TermMissing);
        }
        let is_complete = self.early.is_none_or(|early| match early.way {
            EarlyWay::RateOfTimeHeld => !self.held_rates.is_empty(),
            EarlyWay::OtherRate | EarlyWay::RateCut | EarlyWay::LostDays => early.is_complete(),
        });
        if is_complete { Ok(()) } else { Err(DepositStatus::EarlyRateMissing) }
    }

    /// Checks that interest can be calculated from these terms.
    ///
    /// # Errors
    /// Returns the first rule that the terms violate.
    pub fn check(&self) -> Result<(), DepositStatus> {
        let is_increasing = |tiers: &[Tier]| {
            !tiers.is_empty() && tiers.is_sorted_by(|earlier, later| earlier.above < later.above)
        };
        let all = || {
            let changed = self.changes.iter().map(|change| &change.tiers);
            let first = self.introductory.iter().map(|first| &first.tiers);
            core::iter::once(&self.tiers).chain(changed).chain(first)
        };
        if !all().all(|tiers| is_increasing(tiers)) {
            return Err(DepositStatus::TiersMustRise);
        }
        if self.changes.len() > CHANGES_MAX || all().any(|tiers| tiers.len() > CHANGES_MAX) {
            return Err(DepositStatus::TooManyTiers);
        }
        if !self.changes.is_sorted_by(|earlier, later| earlier.on < later.on) {
            return Err(DepositStatus::ChangesMustRise);
        }
        if self.posting.last_day.is_some_and(|day| !(1..=31).contains(&day)) {
            return Err(DepositStatus::LastDayOutOfRange);
        }
        let is_within_months = matches!(self.posting.every, PostingEvery::Day | PostingEvery::Week)
            || self.posting.last_day.is_some_and(|day| day < 31);
        if self.balance.depends_on_day_of_month() && is_within_months {
            return Err(DepositStatus::PeriodMustEndWithMonth);
        }
        if self.whole_units.is_some_and(Money::is_zero) {
            return Err(DepositStatus::WholeUnitMustNotBeZero);
        }
        if self.withholding_taxes().any(|tax| tax.percent.exceeds_hundred())
            || self.withholding_taxes().count() > TAXES_MAX
        {
            return Err(DepositStatus::WithholdingTooLarge);
        }
        if self.year_ends_in.is_some_and(|month| !(1..=12).contains(&month)) {
            return Err(DepositStatus::YearEndOutOfRange);
        }
        if !self.held_rates.is_sorted_by(|one, next| one.months < next.months)
            || self.held_rates.len() > CHANGES_MAX
        {
            return Err(DepositStatus::HeldRatesMustRise);
        }
        if self.introductory.as_ref().is_some_and(|first| first.months == 0) {
            return Err(DepositStatus::IntroductoryMustNotBeZero);
        }
        Ok(())
    }
}
