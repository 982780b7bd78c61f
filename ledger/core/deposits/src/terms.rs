//! The terms of a deposit: the options that differ between banks, expressed as data.

use crate::count::DepositDayCount;
use crate::rate::{AnnualRate, RoundingUnit};
use fen_terms::{Day, DayCount, Money, Percent, RoundingMode, named};
use std::borrow::Cow;

named! {
    /// The part of a balance that a tier's rate applies to.
    TierRule {
        /// The entire balance earns the rate of the tier that it reaches.
        WholeBalance = 1, "whole_balance";
        /// Each part of the balance earns the rate of its own tier.
        ByParts = 2, "by_parts";
    }
}

named! {
    /// How a rate change affects the period in which it occurs.
    ChangeRule {
        /// The new rate applies from its effective date.
        ByDays = 1, "by_days";
        /// The rate on the settlement day applies to the entire period.
        RateOfPostingDay = 2, "rate_of_posting_day";
    }
}

named! {
    /// How the interest-earning balance is determined.
    BalanceRule {
        /// Interest is calculated on the balance at the end of each day.
        EndOfDay = 1, "end_of_day";
        /// Interest is calculated on the average end-of-day balance over the period.
        Average = 2, "average";
        /// Interest is calculated on the lowest balance of each month from the end of the 10th day onwards.
        LowestFrom10th = 3, "lowest_from_10th";
        /// Interest is calculated on the balance held for an entire half month: from the 1st to the 15th, or from the 16th to
        /// the end of the month.
        HalfMonths = 4, "half_months";
    }
}

named! {
    /// How a minimum balance is checked.
    MinimumBy {
        /// The minimum balance is checked separately for each day.
        Day = 1, "day";
        /// The minimum balance is checked once for the entire period, against the period's average balance.
        Average = 2, "average";
    }
}

named! {
    /// How often interest is compounded.
    Compounding {
        /// Interest is never compounded.
        None = 1, "none";
        /// Interest is compounded daily.
        Daily = 2, "daily";
        /// Interest is compounded monthly.
        Monthly = 3, "monthly";
        /// Interest is compounded every three months.
        Quarterly = 4, "quarterly";
        /// Interest is compounded every six months.
        HalfYearly = 5, "half_yearly";
        /// Interest is compounded yearly.
        Yearly = 6, "yearly";
        /// Interest is compounded whenever it is posted.
        WhenPosted = 7, "when_posted";
    }
}

named! {
    /// How often interest is posted.
    PostingEvery {
        /// Interest is posted monthly.
        Month = 1, "month";
        /// Interest is posted quarterly.
        Quarter = 2, "quarter";
        /// Interest is posted half-yearly.
        HalfYear = 3, "half_year";
        /// Interest is posted yearly.
        Year = 4, "year";
        /// Interest is posted only at the end of the deposit.
        End = 5, "end";
        /// Interest is posted daily.
        Day = 6, "day";
        /// Interest is posted weekly. For savings, a week runs from Monday to Sunday.
        Week = 7, "week";
    }
}

named! {
    /// The day on which a period's interest is booked.
    Booked {
        /// Interest is booked on the last day of the period.
        LastDay = 1, "last_day";
        /// Interest is booked on the day after the period.
        NextDay = 2, "next_day";
    }
}

named! {
    /// The granularity at which interest is rounded.
    RoundedEach {
        /// The interest of an entire period is rounded once.
        Posting = 1, "posting";
        /// The interest of each day is rounded separately.
        Day = 2, "day";
        /// The interest of each tier in a period is rounded separately.
        Tier = 3, "tier";
    }
}

named! {
    /// How interest is calculated when a term deposit is withdrawn early.
    EarlyWay {
        /// An early withdrawal earns a different rate for the entire time held.
        OtherRate = 1, "other_rate";
        /// An early withdrawal earns the agreed rate, less the interest for a number of days.
        LostDays = 2, "lost_days";
        /// An early withdrawal earns the agreed rate less some percentage points, for the entire time held.
        RateCut = 3, "rate_cut";
        /// An early withdrawal earns the rate of the longest term the deposit would have completed, for the entire time held.
        RateOfTimeHeld = 4, "rate_of_time_held";
    }
}

named! {
    /// The amount that accrues overdraft interest when part of the overdraft is interest-free.
    ChargedOverdraft {
        /// Overdraft interest is charged only on the amount beyond the interest-free part.
        BeyondFree = 1, "beyond_free";
        /// Overdraft interest is charged on the entire overdraft, once it exceeds the interest-free part.
        AllBeyondFree = 2, "all_beyond_free";
    }
}

named! {
    /// The amount that earns interest after maturity.
    MaturedOn {
        /// Only the principal earns interest after maturity.
        Deposit = 1, "deposit";
        /// Both the principal and its interest earn interest after maturity.
        DepositAndInterest = 2, "deposit_and_interest";
    }
}

named! {
    /// How a backdated movement affects interest that is already posted.
    Backdated {
        /// The earlier postings are recalculated and replaced.
        Rebook = 1, "rebook";
        /// The earlier postings remain, and the difference is posted when the movement is booked.
        CorrectNow = 2, "correct_now";
    }
}

/// The rate for balances above a threshold.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Tier {
    /// The threshold that the balance must exceed for the tier's rate to apply.
    pub above: Money,
    /// The tier's rate.
    pub annual_rate: AnnualRate,
}

/// A set of rates that applies from a given day.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct RateChange {
    /// The first day of the new rates.
    pub on: Day,
    /// The new rates.
    pub tiers: Vec<Tier>,
}

/// The minimum balance for earning interest.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct MinimumBalance {
    /// The required balance.
    pub amount: Money,
    /// Whether the end-of-day or the average balance is checked.
    pub by: MinimumBy,
}

/// When interest is posted.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct InterestPostingSchedule {
    /// The posting frequency.
    pub every: PostingEvery,
    /// The day on which a period ends in its last month. The end of the month is used if this is unset or the
    /// month is shorter.
    pub last_day: Option<u8>,
    /// Whether a period's interest is booked on its last day or on the following day.
    pub booked: Option<Booked>,
}

/// How interest is rounded to an amount.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct InterestRounding {
    /// The rounding mode.
    pub mode: RoundingMode,
    /// The unit to round to.
    pub to: RoundingUnit,
    /// The granularity of rounding.
    pub each: RoundedEach,
}

/// The interest terms for a negative balance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Overdraft {
    /// The overdraft rate.
    pub annual_rate: AnnualRate,
    /// The interest-free part of the overdraft.
    pub free: Money,
}

/// A tax that the bank withholds from interest.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Withholding {
    /// The tax rate, as a percentage of the interest.
    pub percent: Percent,
    /// The rounding mode.
    pub mode: RoundingMode,
    /// The unit to round to.
    pub to: RoundingUnit,
}

/// The rate for a deposit that was held for a minimum time.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct HoldingPeriodRate {
    /// The minimum number of complete months for which the deposit must be held.
    pub months: u16,
    /// The rate that an early withdrawal earns after this holding period.
    pub annual_rate: AnnualRate,
}

/// Introductory rates for a deposit's first months.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct IntroductoryRates {
    /// The duration of the introductory rates, in months from the opening date.
    pub months: u16,
    /// The introductory rates, by balance tier.
    pub tiers: Vec<Tier>,
}

/// The duration of a term deposit.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Term {
    /// The deposit matures this number of months after its opening date.
    Months(u16),
    /// A fixed maturity date.
    MaturesOn(Day),
}

/// The terms for withdrawing a term deposit before maturity.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct EarlyWithdrawalTerms {
    /// The method of calculating the interest on an early withdrawal.
    pub way: EarlyWay,
    /// The rate that an early withdrawal earns for the time held. Defaults to the agreed rate.
    pub annual_rate: Option<AnnualRate>,
    /// The percentage points deducted from the rate on early withdrawal.
    pub less: AnnualRate,
    /// The number of days of interest that are forfeited.
    pub days: u16,
    /// The amount withdrawn early. Defaults to the entire deposit.
    pub part: Option<Money>,
}

/// The interest terms for a deposit that is not withdrawn at maturity.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct AfterMaturity {
    /// The rate after maturity.
    pub annual_rate: AnnualRate,
    /// The amount that earns the rate after maturity.
    pub on: MaturedOn,
}

/// The terms of a deposit.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct DepositTerms {
    /// The rates at opening, by balance. A single tier above zero is a flat rate.
    pub tiers: Vec<Tier>,
    /// The part of the balance that a tier's rate applies to.
    pub tier_rule: TierRule,
    /// Later rate changes, by date.
    pub changes: Vec<RateChange>,
    /// How a rate change affects the period in which it occurs.
    pub change_rule: ChangeRule,
    /// How the interest-earning balance is determined.
    pub balance: BalanceRule,
    /// The minimum balance for earning interest.
    pub minimum: Option<MinimumBalance>,
    /// The day count convention.
    pub day_count: DepositDayCount,
    /// How often interest is compounded.
    pub compounding: Compounding,
    /// When interest is posted.
    pub posting: InterestPostingSchedule,
    /// How interest is rounded.
    pub rounding: InterestRounding,
    /// Balances earn interest in whole multiples of this amount; the remainder earns nothing.
    pub whole_units: Option<Money>,
    /// The interest on a negative balance. If unset, none is charged.
    pub overdraft: Option<Overdraft>,
    /// The withholding tax on interest.
    pub withholding: Option<Withholding>,
    /// The deposit's duration, if it is a term deposit.
    pub term: Option<Term>,
    /// The terms for early withdrawal.
    pub early: Option<EarlyWithdrawalTerms>,
    /// The interest after maturity.
    pub after_maturity: Option<AfterMaturity>,
    /// How backdated movements are handled.
    pub backdated: Backdated,
    /// Taxes in addition to [`Self::withholding`], each rounded separately.
    pub further_taxes: Vec<Withholding>,
    /// The part of an overdraft that accrues interest.
    pub charged_overdraft: ChargedOverdraft,
    /// The month in which the deposit's interest posting year ends, from 1 to 12. Defaults to December.
    pub year_ends_in: Option<u8>,
    /// The deposit's rates by holding period, which an early withdrawal earns under [`EarlyWay::RateOfTimeHeld`].
    pub held_rates: Vec<HoldingPeriodRate>,
    /// Introductory rates, which replace all other rates in the first months.
    pub introductory: Option<IntroductoryRates>,
}

impl DepositTerms {
    /// Returns terms with a single rate on the daily balance, actual/365, posted at the end and rounded half
    /// up to the minor unit.
    pub fn simple(annual_rate: AnnualRate) -> DepositTerms {
        DepositTerms {
            tiers: vec![Tier { above: Money::ZERO, annual_rate }],
            tier_rule: TierRule::WholeBalance,
            changes: Vec::new(),
            change_rule: ChangeRule::ByDays,
            balance: BalanceRule::EndOfDay,
            minimum: None,
            day_count: DepositDayCount::Days(DayCount::Actual365),
            compounding: Compounding::WhenPosted,
            posting: InterestPostingSchedule { every: PostingEvery::End, last_day: None, booked: None },
            rounding: InterestRounding {
                mode: RoundingMode::HalfUp,
                to: RoundingUnit::MINOR,
                each: RoundedEach::Posting,
            },
            whole_units: None,
            overdraft: None,
            withholding: None,
            term: None,
            early: None,
            after_maturity: None,
            backdated: Backdated::Rebook,
            further_taxes: Vec::new(),
            charged_overdraft: ChargedOverdraft::BeyondFree,
            year_ends_in: None,
            held_rates: Vec::new(),
            introductory: None,
        }
    }

    /// Returns whether the terms use fields that the first products lacked. The ledger accepts those from
    /// behaviour version 5.
    pub fn has_extended_fields(&self) -> bool {
        !self.further_taxes.is_empty()
            || self.charged_overdraft != ChargedOverdraft::BeyondFree
            || self.year_ends_in.is_some()
            || !self.held_rates.is_empty()
            || self.introductory.is_some()
            || self.early.is_some_and(|early| early.way == EarlyWay::RateOfTimeHeld)
            || matches!(self.posting.every, PostingEvery::Day | PostingEvery::Week)
    }

    /// Returns whether introductory rates apply on `today` to a deposit opened on `opened_on`.
    pub fn is_in_introductory_period(&self, opened_on: Day, today: Day) -> bool {
        let ends_on = self
            .introductory
            .as_ref()
            .map(|introductory| opened_on.plus_months(i32::from(introductory.months)));
        ends_on.is_some_and(|ends_on| ends_on.is_none_or(|ends_on| today < ends_on))
    }

    /// Returns the terms for a deposit opened on a given day, with the introductory rates converted to dated
    /// rate changes.
    pub fn with_dated_introductory_rates(&self, opened_on: Day) -> Cow<'_, DepositTerms> {
        let Some(introductory) = &self.introductory else { return Cow::Borrowed(self) };
        let ends_on = opened_on.plus_months(i32::from(introductory.months)).unwrap_or(Day::MAX);
        let later = self.changes.partition_point(|change| change.on <= ends_on);
        let in_force = later.checked_sub(1).and_then(|last| self.changes.get(last));
        let tiers = in_force.map_or(&self.tiers, |change| &change.tiers).clone();
        let regular_rates = RateChange { on: ends_on, tiers };
        Cow::Owned(DepositTerms {
            tiers: introductory.tiers.clone(),
            changes: core::iter::once(regular_rates)
                .chain(self.changes.iter().skip(later).cloned())
                .collect(),
            introductory: None,
            ..self.clone()
        })
    }

    /// Returns all taxes on interest.
    pub(crate) fn withholding_taxes(&self) -> impl Iterator<Item = &Withholding> {
        self.withholding.iter().chain(&self.further_taxes)
    }
}

impl BalanceRule {
    /// Returns whether the rule is based on parts of a calendar month.
    pub(crate) const fn depends_on_day_of_month(self) -> bool {
        match self {
            Self::LowestFrom10th | Self::HalfMonths => true,
            Self::EndOfDay | Self::Average => false,
        }
    }
}

impl DepositTerms {
    /// Returns the effective day count. When counting by months, a half month counts as half of a month.
    pub(crate) fn effective_day_count(&self) -> DepositDayCount {
        if self.balance == BalanceRule::HalfMonths && self.day_count == DepositDayCount::Months {
            DepositDayCount::Days(DayCount::Thirty360)
        } else {
            self.day_count
        }
    }
}

/// A deposit or withdrawal.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Movement {
    /// The movement's value date. A deposit earns interest from this day, and a withdrawal stops earning on it.
    pub on: Day,
    /// The movement's amount in minor units; negative for a withdrawal.
    pub amount: i128,
    /// The movement's booking date, if it is later than the value date.
    pub booked_on: Option<Day>,
}

/// A reversed payment, with the value dates of the payment and its reversal. From the later date, the
/// non-compounding interest in the balance is calculated as if neither had occurred.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct ReversedPayment {
    /// The value date of the payment.
    pub paid_on: Day,
    /// The value date of the reversal.
    pub back_on: Day,
    /// The amount of the payment in minor units; negative for a withdrawal.
    pub amount: i128,
}

impl ReversedPayment {
    /// Returns the day from which the payment is treated as never made.
    pub fn disregarded_from(&self) -> Day {
        self.paid_on.max(self.back_on)
    }

    /// Returns the net amount that the payment and its reversal moved on a day.
    pub fn net_amount_on(&self, on: Day) -> i128 {
        let part = |day: Day, amount: i128| if day == on { amount } else { 0 };
        part(self.paid_on, self.amount) + part(self.back_on, self.amount.saturating_neg())
    }
}

/// A deposit with its history and terms.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Deposit {
    /// The opening date.
    pub opened_on: Day,
    /// The calculation's exclusive end date: the first day that earns no interest.
    pub through: Day,
    /// The deposit's closing date, if it is earlier than [`Self::through`].
    pub closed_on: Option<Day>,
    /// The deposits and withdrawals.
    pub movements: Vec<Movement>,
    /// The agreed terms.
    pub terms: DepositTerms,
}
