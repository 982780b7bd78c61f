//! What was agreed for a deposit: the options in which banks differ, as data.

use crate::count::Counting;
use crate::rate::{AnnualRate, RoundingUnit};
use fen_terms::{Day, DayCount, Money, Percent, RoundingMode, named};
use std::borrow::Cow;

named! {
    /// What of a balance a tier's rate is paid on.
    TierRule {
        /// On all of it, by the tier that it reaches.
        WholeBalance = 1, "whole_balance";
        /// On the part that lies in the tier.
        ByParts = 2, "by_parts";
    }
}

named! {
    /// What a new rate does to the period that it falls in.
    ChangeRule {
        /// It counts from its day on.
        ByDays = 1, "by_days";
        /// The rate on the day of settlement counts for the whole period.
        RateOfPostingDay = 2, "rate_of_posting_day";
    }
}

named! {
    /// The balance that earns.
    BalanceRule {
        /// What is there at the end of each day.
        EndOfDay = 1, "end_of_day";
        /// The average of these over the period.
        Average = 2, "average";
        /// The lowest of each month, from the end of the 10th day on.
        LowestFrom10th = 3, "lowest_from_10th";
        /// What is there for the whole of a half month: from the 1st to the 15th, from the 16th to the month's end.
        HalfMonths = 4, "half_months";
    }
}

named! {
    /// By what a minimum is judged.
    MinimumBy {
        /// Each day for itself.
        Day = 1, "day";
        /// The average of the period, for all of it.
        Average = 2, "average";
    }
}

named! {
    /// When interest begins to earn interest.
    Compounding {
        /// Never.
        None = 1, "none";
        /// Each day.
        Daily = 2, "daily";
        /// Each month.
        Monthly = 3, "monthly";
        /// Every three months.
        Quarterly = 4, "quarterly";
        /// Every six months.
        HalfYearly = 5, "half_yearly";
        /// Each year.
        Yearly = 6, "yearly";
        /// When it is posted.
        WhenPosted = 7, "when_posted";
    }
}

named! {
    /// How often interest is posted.
    PostingEvery {
        /// Each month.
        Month = 1, "month";
        /// Each quarter.
        Quarter = 2, "quarter";
        /// Each half-year.
        HalfYear = 3, "half_year";
        /// Each year.
        Year = 4, "year";
        /// At the end alone.
        End = 5, "end";
        /// Each day.
        Day = 6, "day";
        /// Each week: of savings from Monday to Sunday.
        Week = 7, "week";
    }
}

named! {
    /// On which day a period's interest is booked.
    Booked {
        /// On the last day of the period.
        LastDay = 1, "last_day";
        /// On the day after.
        NextDay = 2, "next_day";
    }
}

named! {
    /// What is rounded.
    RoundedEach {
        /// The interest of a whole period.
        Posting = 1, "posting";
        /// The interest of each day.
        Day = 2, "day";
        /// What each tier bore in a period.
        Tier = 3, "tier";
    }
}

named! {
    /// What a term deposit that is taken out early earns.
    EarlyWay {
        /// Another rate for all of its time.
        OtherRate = 1, "other_rate";
        /// The agreed rate, less the interest of some days.
        LostDays = 2, "lost_days";
        /// The agreed rate less some points, for all of its time.
        RateCut = 3, "rate_cut";
        /// The rate of the longest term that it would have reached, for all of its time.
        RateOfTimeHeld = 4, "rate_of_time_held";
    }
}

named! {
    /// What an overdraft costs interest on, where a part of it is free.
    ChargedOverdraft {
        /// What is beyond the free part.
        BeyondFree = 1, "beyond_free";
        /// All of it, once it is beyond the free part.
        AllBeyondFree = 2, "all_beyond_free";
    }
}

named! {
    /// What earns interest after maturity.
    MaturedOn {
        /// What was deposited.
        Deposit = 1, "deposit";
        /// That and its interest.
        DepositAndInterest = 2, "deposit_and_interest";
    }
}

named! {
    /// What a movement that is booked after its value date does to interest that is posted already.
    Backdated {
        /// The old postings are made anew.
        Rebook = 1, "rebook";
        /// They stay, and the difference is posted when the movement is booked.
        CorrectNow = 2, "correct_now";
    }
}

/// The rate of balances above an amount.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Tier {
    /// What the balance must exceed.
    pub above: Money,
    /// Its rate.
    pub annual_rate: AnnualRate,
}

/// Rates from a day on.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct RateChange {
    /// The first day of the new rates.
    pub on: Day,
    /// The new rates.
    pub tiers: Vec<Tier>,
}

/// The least balance that earns.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Minimum {
    /// What must be there.
    pub amount: Money,
    /// At the end of a day, or on average.
    pub by: MinimumBy,
}

/// When interest is posted.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Posting {
    /// How often.
    pub every: PostingEvery,
    /// The last day of a period in its last month; the month's end where it is not stated or the month is shorter.
    pub last_day: Option<u8>,
    /// The day that it is booked on.
    pub booked: Option<Booked>,
}

/// How interest becomes money.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct InterestRounding {
    /// Which neighbour.
    pub mode: RoundingMode,
    /// To what.
    pub to: RoundingUnit,
    /// What is rounded.
    pub each: RoundedEach,
}

/// What a balance below zero costs.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Overdraft {
    /// Its rate.
    pub annual_rate: AnnualRate,
    /// The part of it that costs nothing.
    pub free: Money,
}

/// Tax that the bank keeps back from interest.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Withholding {
    /// How much of the interest.
    pub percent: Percent,
    /// Which neighbour, ...
    pub mode: RoundingMode,
    /// ... of what.
    pub to: RoundingUnit,
}

/// The rate of a deposit that was held for so long.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct HeldRate {
    /// For how many whole months at least.
    pub months: u16,
    /// Its rate.
    pub annual_rate: AnnualRate,
}

/// Rates of a deposit's first months.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct IntroductoryRates {
    /// For how many months from its opening.
    pub months: u16,
    /// The rates.
    pub tiers: Vec<Tier>,
}

/// How long a term deposit lasts.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Term {
    /// So many months from its opening.
    Months(u16),
    /// Until a day.
    MaturesOn(Day),
}

/// What happens when a term deposit is taken out before it matures.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Early {
    /// The way.
    pub way: EarlyWay,
    /// The rate for the time that it lasted; the agreed one where none is stated.
    pub annual_rate: Option<AnnualRate>,
    /// Points that are taken off the rate.
    pub less: AnnualRate,
    /// Days whose interest is lost.
    pub days: u16,
    /// The part that is taken out; all, where none is stated.
    pub part: Option<Money>,
}

/// What a deposit earns that stays after it matured.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct AfterMaturity {
    /// Its rate.
    pub annual_rate: AnnualRate,
    /// What earns it.
    pub on: MaturedOn,
}

/// The terms of a deposit.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct DepositTerms {
    /// The rates at the opening, by balance; one tier above nothing is a single rate.
    pub tiers: Vec<Tier>,
    /// What a tier's rate is paid on.
    pub tier_rule: TierRule,
    /// Later rates, by day.
    pub changes: Vec<RateChange>,
    /// What a change does to the period that it falls in.
    pub change_rule: ChangeRule,
    /// The balance that earns.
    pub balance: BalanceRule,
    /// The least balance that earns.
    pub minimum: Option<Minimum>,
    /// How days become a fraction of a year.
    pub day_count: Counting,
    /// When interest begins to earn interest.
    pub compounding: Compounding,
    /// When interest is posted.
    pub posting: Posting,
    /// How it becomes money.
    pub rounding: InterestRounding,
    /// Balances earn in whole numbers of this; what is left over earns nothing.
    pub whole_units: Option<Money>,
    /// What a balance below zero costs; nothing, where this is not stated.
    pub overdraft: Option<Overdraft>,
    /// Tax on interest.
    pub withholding: Option<Withholding>,
    /// How long it lasts, if it is a term deposit.
    pub term: Option<Term>,
    /// What happens when it is taken out early.
    pub early: Option<Early>,
    /// What it earns when it stays.
    pub after_maturity: Option<AfterMaturity>,
    /// What late bookings do.
    pub backdated: Backdated,
    /// Taxes beside [`Self::withholding`], each rounded by itself.
    pub further_taxes: Vec<Withholding>,
    /// What of an overdraft costs interest.
    pub charged_overdraft: ChargedOverdraft,
    /// The month in which the posting year ends, from 1 to 12; December where none is stated.
    pub year_ends_in: Option<u8>,
    /// What [`EarlyWay::RateOfTimeHeld`] pays, by time.
    pub held_rates: Vec<HeldRate>,
    /// Rates of the first months, in place of all others.
    pub introductory: Option<IntroductoryRates>,
}

impl DepositTerms {
    /// A single rate on each day's balance, actual days over 365, posted at the end and rounded half up to the minor unit.
    pub fn simple(annual_rate: AnnualRate) -> DepositTerms {
        DepositTerms {
            tiers: vec![Tier { above: Money::ZERO, annual_rate }],
            tier_rule: TierRule::WholeBalance,
            changes: Vec::new(),
            change_rule: ChangeRule::ByDays,
            balance: BalanceRule::EndOfDay,
            minimum: None,
            day_count: Counting::Days(DayCount::Actual365),
            compounding: Compounding::WhenPosted,
            posting: Posting { every: PostingEvery::End, last_day: None, booked: None },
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

    /// Whether more is stated than the first products could: books take that from behaviour version 5 on.
    pub fn has_later_fields(&self) -> bool {
        !self.further_taxes.is_empty()
            || self.charged_overdraft != ChargedOverdraft::BeyondFree
            || self.year_ends_in.is_some()
            || !self.held_rates.is_empty()
            || self.introductory.is_some()
            || self.early.is_some_and(|early| early.way == EarlyWay::RateOfTimeHeld)
            || matches!(self.posting.every, PostingEvery::Day | PostingEvery::Week)
    }

    /// Whether rates of its first months hold on a day for a deposit that was opened on another.
    pub fn has_first_rates(&self, opened_on: Day, today: Day) -> bool {
        let ends_on = self.introductory.as_ref().map(|introductory| opened_on.plus_months(i32::from(introductory.months)));
        ends_on.is_some_and(|ends_on| ends_on.is_none_or(|ends_on| today < ends_on))
    }

    /// The terms of a deposit that was opened on a day: the rates of its first months are changes by date.
    pub fn since_opening(&self, opened_on: Day) -> Cow<'_, DepositTerms> {
        let Some(introductory) = &self.introductory else { return Cow::Borrowed(self) };
        let ends_on = opened_on.plus_months(i32::from(introductory.months)).unwrap_or(Day::MAX);
        let later = self.changes.partition_point(|change| change.on <= ends_on);
        let in_force = later.checked_sub(1).and_then(|last| self.changes.get(last));
        let tiers = in_force.map_or(&self.tiers, |change| &change.tiers).clone();
        let regular_rates = RateChange { on: ends_on, tiers };
        Cow::Owned(DepositTerms {
            tiers: introductory.tiers.clone(),
            changes: core::iter::once(regular_rates).chain(self.changes.iter().skip(later).cloned()).collect(),
            introductory: None,
            ..self.clone()
        })
    }

    /// All taxes on interest.
    pub(crate) fn taxes(&self) -> impl Iterator<Item = &Withholding> {
        self.withholding.iter().chain(&self.further_taxes)
    }
}

impl BalanceRule {
    /// Whether it looks at parts of a calendar month.
    pub(crate) const fn follows_months(self) -> bool {
        match self {
            Self::LowestFrom10th | Self::HalfMonths => true,
            Self::EndOfDay | Self::Average => false,
        }
    }
}

impl DepositTerms {
    /// How days are counted: a half month is half of a month, where months count.
    pub(crate) fn effective_day_count(&self) -> Counting {
        if self.balance == BalanceRule::HalfMonths && self.day_count == Counting::Months {
            Counting::Days(DayCount::Thirty360)
        } else {
            self.day_count
        }
    }
}

/// Money that comes or goes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Movement {
    /// Its value date: a deposit earns from this day on, a withdrawal no more.
    pub on: Day,
    /// Minor units; below zero is a withdrawal.
    pub amount: i128,
    /// When the books learned of it, if that was later.
    pub booked_on: Option<Day>,
}

/// A payment that was taken back, with the value dates of both. From the later one on, what of a balance is interest that was paid and
/// earns nothing is as if neither had been.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct TakenBack {
    /// The payment's.
    pub paid_on: Day,
    /// That of what took it back.
    pub back_on: Day,
    /// What the payment brought, in minor units; below zero is what it took.
    pub amount: i128,
}

impl TakenBack {
    /// The day from which it never was.
    pub fn since(&self) -> Day {
        self.paid_on.max(self.back_on)
    }

    /// What the two brought on a day.
    pub fn moved(&self, on: Day) -> i128 {
        let part = |day: Day, amount: i128| if day == on { amount } else { 0 };
        part(self.paid_on, self.amount) + part(self.back_on, self.amount.saturating_neg())
    }
}

/// One deposit: its life and its terms.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Deposit {
    /// The day that it was opened.
    pub opened_on: Day,
    /// The first day that earns nothing.
    pub through: Day,
    /// The day that it was closed, if that is earlier.
    pub closed_on: Option<Day>,
    /// What came and went.
    pub movements: Vec<Movement>,
    /// What was agreed.
    pub terms: DepositTerms,
}
