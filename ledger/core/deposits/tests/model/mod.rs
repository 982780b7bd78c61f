//! A reference model of deposit interest. It follows the manual literally, one day at a time, in exact
//! fractions.

#[allow(clippy::wildcard_imports, reason = "the terms use most of the crate's types")]
use fen_deposits::*;
use fen_terms::day::{days_in_month, is_leap_year};
use fen_terms::{Day, DayCount, Money, RoundingMode};
use num_bigint::BigInt;
use num_rational::BigRational;

type Fraction = BigRational;

fn integer(amount: i128) -> Fraction {
    Fraction::from_integer(amount.into())
}

fn money_to_fraction(money: Money) -> Fraction {
    Fraction::from_integer(money.get().into())
}

fn zero() -> Fraction {
    integer(0)
}

/// Returns whether a period of `months` months within the posting year ends on this day.
fn ends_month_period(day: Day, months: u32, terms: &DepositTerms) -> bool {
    let (year, month, day_of_month) = day.ymd();
    let last = terms.posting.last_day.map_or(31, u32::from).min(days_in_month(year, month));
    month % months == u32::from(terms.year_ends_in.unwrap_or(12)) % months && day_of_month == last
}

fn ends_period(day: Day, terms: &DepositTerms) -> bool {
    match terms.posting.every {
        PostingEvery::Day => true,
        // 1 January 1970 was a Thursday.
        PostingEvery::Week => (day.number() + 4) % 7 == 0,
        every @ (PostingEvery::Month
        | PostingEvery::Quarter
        | PostingEvery::HalfYear
        | PostingEvery::Year
        | PostingEvery::End) => months_of(every).is_some_and(|months| ends_month_period(day, months, terms)),
    }
}

fn months_of(every: PostingEvery) -> Option<u32> {
    match every {
        PostingEvery::Month => Some(1),
        PostingEvery::Quarter => Some(3),
        PostingEvery::HalfYear => Some(6),
        PostingEvery::Year => Some(12),
        PostingEvery::End | PostingEvery::Day | PostingEvery::Week => None,
    }
}

/// Returns the fraction of the annual rate that a day accrues.
fn day_year_fraction(count: DepositDayCount, day: Day) -> Fraction {
    let day_ordinal = |day: Day| {
        let (year, month, day_of_month) = day.ymd();
        i128::from(year) * 360 + i128::from(month) * 30 + i128::from(day_of_month.min(30))
    };
    let next = day.plus_days(1).unwrap();
    let (days, year) = match count {
        DepositDayCount::Days(DayCount::Actual365) => (1, 365),
        DepositDayCount::Days(DayCount::Actual360) => (1, 360),
        DepositDayCount::Days(DayCount::Actual364) => (1, 364),
        DepositDayCount::Days(DayCount::ActualActual) => {
            (1, if is_leap_year(day.ymd().0) { 366 } else { 365 })
        }
        DepositDayCount::Days(DayCount::Thirty360) => (day_ordinal(next) - day_ordinal(day), 360),
        DepositDayCount::Days(DayCount::Thirty365) => (day_ordinal(next) - day_ordinal(day), 365),
        DepositDayCount::Days(DayCount::BondBasis | DayCount::EurobondBasis) | DepositDayCount::Months => {
            unreachable!()
        }
    };
    integer(days) / integer(year)
}

fn rate(annual_rate: AnnualRate) -> Fraction {
    let text = annual_rate.to_string();
    let (digits, sign) = text.strip_prefix('-').map_or((text.as_str(), 1), |digits| (digits, -1));
    let (integer_part, fraction_part) = digits.split_once('.').unwrap_or((digits, ""));
    let mantissa: BigInt = format!("{integer_part}{fraction_part}").parse().unwrap();
    Fraction::new(mantissa * sign, BigInt::from(10).pow(u32::try_from(fraction_part.len()).unwrap() + 2))
}

/// Rounds an exact amount to a multiple of `unit`.
fn rounded(exact: &Fraction, mode: RoundingMode, unit: &Fraction) -> Fraction {
    let parts = exact / unit;
    let magnitude = if parts < zero() { -parts.clone() } else { parts.clone() };
    let down = magnitude.floor();
    let remainder = &magnitude - &down;
    let half = integer(1) / integer(2);
    let is_odd = down.to_integer().bit(0);
    let up = match mode {
        RoundingMode::Up => remainder > zero(),
        RoundingMode::Down => false,
        RoundingMode::HalfUp => remainder >= half,
        RoundingMode::HalfDown => remainder > half,
        RoundingMode::HalfEven => remainder > half || (remainder == half && is_odd),
    };
    let magnitude = if up { down + integer(1) } else { down };
    (if parts < zero() { -magnitude } else { magnitude }) * unit
}

struct Model<'d> {
    deposit: &'d Deposit,
    /// Posted interest that compounds.
    capitalised_interest: Fraction,
    /// The total posted.
    total_posted: Fraction,
    /// Posted, non-compounding interest that is still in the account, by booking date.
    non_compounding: Vec<(Day, Fraction)>,
    /// Withdrawals of non-compounding interest.
    withdrawn_interest: Vec<(Day, Fraction)>,
}

/// Returns all non-zero postings.
pub(crate) fn postings(deposit: &Deposit) -> Vec<(Day, PostingKind, i128)> {
    let terms = &deposit.terms;
    let (non_compounding, withdrawn_interest) = (Vec::new(), Vec::new());
    let mut model = Model {
        deposit,
        capitalised_interest: zero(),
        total_posted: zero(),
        non_compounding,
        withdrawn_interest,
    };
    let is_month_based = matches!(terms.balance, BalanceRule::LowestFrom10th | BalanceRule::HalfMonths);
    let (year, month, _) = deposit.opened_on.ymd();
    let mut day = if is_month_based { Day::from_ymd(year, month, 1).unwrap() } else { deposit.opened_on };
    let mut lines = Vec::new();
    let mut period = Vec::new();
    while day < deposit.through {
        period.push(day);
        let next = day.plus_days(1).unwrap();
        let is_regular = ends_period(day, terms);
        if is_regular || next == deposit.through {
            let on = match terms.posting.booked {
                _ if !is_regular => next,
                Some(Booked::NextDay) => next,
                Some(Booked::LastDay) | None => day,
            };
            let mut net = zero();
            for (kind, amount) in model.post(&period, if is_regular { day } else { next }) {
                net += &amount * integer(if kind == PostingKind::Tax { -1 } else { 1 });
                if amount != zero() {
                    lines.push((on, kind, i128::try_from(amount.to_integer()).unwrap()));
                }
            }
            model.non_compounding.push((on, net.clone()));
            // Movements on the booking date of the interest are applied before it.
            let last = if on == next && next < deposit.through { next } else { day };
            model.apply_withdrawal(last);
            model.cap_non_compounding(last, on, &net);
            period.clear();
        }
        day = next;
    }
    lines
}

impl Model<'_> {
    fn deposited_balance(&self, day: Day) -> Fraction {
        let movements = self.deposit.movements.iter().filter(|movement| movement.on <= day);
        let withdrawn_interest =
            self.withdrawn_interest.iter().filter(|(on, _)| *on <= day).map(|(_, amount)| amount);
        integer(movements.map(|movement| movement.amount).sum()) + withdrawn_interest.sum::<Fraction>()
    }

    /// Applies a day's net withdrawal first to non-compounding interest that was booked earlier.
    fn apply_withdrawal(&mut self, day: Day) {
        let is_done = self.withdrawn_interest.last().is_some_and(|(last, _)| *last >= day);
        if is_done || self.deposit.terms.compounding != Compounding::None {
            return;
        }
        let day_movements = self.deposit.movements.iter().filter(|movement| movement.on == day);
        let moved: i128 = day_movements.map(|movement| movement.amount).sum();
        let withdrawn = integer(moved.min(0).abs());
        let available: Fraction =
            self.non_compounding.iter().filter(|(on, _)| *on < day).map(|(_, amount)| amount).sum();
        let withdrawn_interest = available.max(zero()).min(withdrawn);
        self.non_compounding.push((day, -withdrawn_interest.clone()));
        self.withdrawn_interest.push((day, withdrawn_interest));
    }

    /// Caps non-compounding interest at the balance. If an overdraft is agreed, charged interest is excluded
    /// and reduces the earning balance instead.
    fn cap_non_compounding(&mut self, today: Day, booked_on: Day, newest: &Fraction) {
        let withdrawn_interest: Fraction = self.withdrawn_interest.iter().map(|(_, amount)| amount).sum();
        let balance = self.deposited_balance(today) - &withdrawn_interest + &self.total_posted;
        let non_compounding = &self.total_posted - &withdrawn_interest - &self.capitalised_interest;
        if self.deposit.terms.overdraft.is_none() && non_compounding <= balance.clone().max(zero()) {
            return;
        }
        let available = non_compounding.min(balance).max(zero());
        self.capitalised_interest = &self.total_posted - withdrawn_interest - &available;
        let newest = newest.clone().max(zero()).min(available.clone());
        self.non_compounding = vec![(self.deposit.opened_on, available - &newest), (booked_on, newest)];
    }

    /// Returns whether a day is in a month or half month that is evaluated as a unit and does not end before
    /// the deposit does.
    fn is_in_incomplete_window(&self, day: Day) -> bool {
        let (year, month, day_of_month) = day.ymd();
        let last = match self.deposit.terms.balance {
            BalanceRule::EndOfDay | BalanceRule::Average => return false,
            BalanceRule::HalfMonths if day_of_month <= 15 => 15,
            BalanceRule::HalfMonths | BalanceRule::LowestFrom10th => days_in_month(year, month),
        };
        Day::from_ymd(year, month, last).unwrap() >= self.deposit.through
    }

    /// Returns whether accrued interest is compounded at the end of this day.
    fn compounds_after(&self, day: Day) -> bool {
        let terms = &self.deposit.terms;
        let months = match terms.compounding {
            Compounding::None | Compounding::WhenPosted => return false,
            Compounding::Daily => return true,
            Compounding::Monthly => 1,
            Compounding::Quarterly => 3,
            Compounding::HalfYearly => 6,
            Compounding::Yearly => 12,
        };
        let is_month_based = matches!(terms.balance, BalanceRule::LowestFrom10th | BalanceRule::HalfMonths);
        if terms.posting.every == PostingEvery::End && terms.posting.last_day.is_none() && !is_month_based {
            let next = day.plus_days(1).unwrap();
            return (1..400).any(|count| self.deposit.opened_on.plus_months(count * months) == Some(next));
        }
        ends_month_period(day, months.unsigned_abs(), terms)
    }

    /// Returns the balance that counts for a day under the balance rule.
    fn qualifying_balance(&self, day: Day, period: &[Day]) -> Fraction {
        let (year, month, day_of_month) = day.ymd();
        let last = Day::from_ymd(year, month, days_in_month(year, month)).unwrap();
        let date = |day_of_month| Day::from_ymd(year, month, day_of_month).unwrap();
        let lowest = |from: Day, to: Day| {
            if to >= self.deposit.through {
                return zero();
            }
            let days = (from.number()..=to.number()).map(|number| Day::from_number(number).unwrap());
            days.map(|day| self.deposited_balance(day)).min().unwrap()
        };
        match self.deposit.terms.balance {
            BalanceRule::EndOfDay => self.deposited_balance(day),
            BalanceRule::Average => self.average(period) - &self.capitalised_interest,
            BalanceRule::LowestFrom10th => lowest(date(10), last),
            BalanceRule::HalfMonths if day_of_month <= 15 => {
                self.half_month_balance(date(1).plus_days(-1).unwrap(), date(15))
            }
            BalanceRule::HalfMonths => self.half_month_balance(date(15), last),
        }
    }

    /// Returns the balance on the day before a half month, less each day's net withdrawal. Returns zero if
    /// the half month does not end.
    fn half_month_balance(&self, day_before: Day, last: Day) -> Fraction {
        if last >= self.deposit.through {
            return zero();
        }
        let days = (day_before.number()..last.number()).map(|number| Day::from_number(number).unwrap());
        let withdrawals = days.map(|day| {
            (self.deposited_balance(day) - self.deposited_balance(day.plus_days(1).unwrap())).max(zero())
        });
        self.deposited_balance(day_before) - withdrawals.sum::<Fraction>()
    }

    /// Returns the average balance of the days since opening, counting overdrawn days as zero.
    fn average(&self, period: &[Day]) -> Fraction {
        let days: Vec<&Day> = period.iter().filter(|day| **day >= self.deposit.opened_on).collect();
        let balances =
            days.iter().map(|day| (self.deposited_balance(**day) + &self.capitalised_interest).max(zero()));
        balances.sum::<Fraction>() / integer(i128::try_from(days.len()).unwrap())
    }

    fn post(&mut self, period: &[Day], rate_date: Day) -> [(PostingKind, Fraction); 3] {
        for day in period {
            self.apply_withdrawal(*day);
        }
        let terms = &self.deposit.terms;
        let unit = rounding_unit(terms.rounding.to);
        let round = |exact: &Fraction| rounded(exact, terms.rounding.mode, &unit);
        let by_average = terms.minimum.filter(|minimum| minimum.by == MinimumBy::Average);
        let earns =
            by_average.is_none_or(|minimum| self.average(period) >= money_to_fraction(minimum.amount));
        let mut tiers = vec![zero(); 8];
        let mut overdrawn = zero();
        let (mut compounded, mut compounded_overdraft) = (tiers.clone(), zero());
        let mut compounds = false;
        for (index, day) in period.iter().enumerate() {
            let share = day_year_fraction(terms.day_count, *day);
            let balance = self.qualifying_balance(*day, period) + &self.capitalised_interest;
            let accrued = if earns && !self.is_in_incomplete_window(*day) {
                self.annual_interest(&balance, &compounded, *day, rate_date)
            } else {
                Vec::new()
            };
            let accrued: Vec<(usize, Fraction)> =
                accrued.into_iter().map(|(tier, annual)| (tier, annual * &share)).collect();
            if terms.rounding.each == RoundedEach::Day {
                let exact: Fraction = accrued.iter().map(|(_, interest)| interest).sum();
                let reached = self
                    .rates(*day, rate_date)
                    .iter()
                    .filter(|tier| earning_balance(terms, &balance) > money_to_fraction(tier.above));
                tiers[reached.count().saturating_sub(1)] += round(&exact) - exact;
            }
            for (tier, interest) in accrued {
                tiers[tier] += interest;
            }
            if let Some(overdraft) = terms.overdraft {
                let beyond = self.deposited_balance(*day)
                    + &self.capitalised_interest
                    + &compounded_overdraft
                    + money_to_fraction(overdraft.free);
                let charged = match terms.charged_overdraft {
                    ChargedOverdraft::AllBeyondFree if beyond < zero() => {
                        beyond - money_to_fraction(overdraft.free)
                    }
                    ChargedOverdraft::AllBeyondFree | ChargedOverdraft::BeyondFree => beyond,
                };
                let cost = charged.min(zero()) * rate(overdraft.annual_rate) * &share;
                overdrawn += if terms.rounding.each == RoundedEach::Day { round(&cost) } else { cost };
            }
            if self.compounds_after(*day) {
                compounds = true;
                if index + 1 < period.len() {
                    (compounded, compounded_overdraft) = (tiers.clone(), overdrawn.clone());
                }
            }
        }
        let post = |exact: &Fraction| rounded(&round(exact), terms.rounding.mode, &integer(1));
        let interest = match terms.rounding.each {
            RoundedEach::Posting | RoundedEach::Day => post(&tiers.iter().sum()),
            RoundedEach::Tier => tiers.iter().map(post).sum(),
        };
        let overdrawn = post(&overdrawn);
        let taxes = terms.withholding.iter().chain(&terms.further_taxes).map(|withholding| {
            let percent = withholding.percent;
            let share = Fraction::new(percent.numerator().into(), BigInt::from(percent.denominator()) * 100);
            rounded(&(interest.clone().max(zero()) * share), withholding.mode, &integer(1))
        });
        let tax: Fraction = taxes.sum();
        self.total_posted += &interest + &overdrawn - &tax;
        if compounds || terms.compounding == Compounding::WhenPosted {
            self.capitalised_interest = self.total_posted.clone();
        }
        [(PostingKind::Interest, interest), (PostingKind::Interest, overdrawn), (PostingKind::Tax, tax)]
    }

    fn rates(&self, day: Day, rate_date: Day) -> &[Tier] {
        let terms = &self.deposit.terms;
        let day = if terms.change_rule == ChangeRule::ByDays { day } else { rate_date };
        let changed = terms.changes.iter().rfind(|change| change.on <= day);
        changed.map_or(&terms.tiers, |change| &change.tiers)
    }

    /// Returns the annual interest, by tier, on a balance and on each tier's unposted interest.
    fn annual_interest(
        &self,
        balance: &Fraction,
        unposted: &[Fraction],
        day: Day,
        rate_date: Day,
    ) -> Vec<(usize, Fraction)> {
        let terms = &self.deposit.terms;
        let by_day = terms.minimum.filter(|minimum| minimum.by == MinimumBy::Day);
        if *balance <= zero() || by_day.is_some_and(|minimum| *balance < money_to_fraction(minimum.amount)) {
            return Vec::new();
        }
        let balance = earning_balance(terms, balance);
        let rates = self.rates(day, rate_date);
        let Some(reached) =
            rates.iter().filter(|tier| balance > money_to_fraction(tier.above)).count().checked_sub(1)
        else {
            return Vec::new();
        };
        if terms.tier_rule == TierRule::WholeBalance {
            let all = balance + unposted.iter().sum::<Fraction>();
            return vec![(reached, all * rate(rates[reached].annual_rate))];
        }
        let mut accrued = Vec::new();
        for (index, unposted) in unposted.iter().enumerate() {
            let part = match rates.get(index) {
                Some(tier) if index < reached => {
                    money_to_fraction(rates[index + 1].above) - money_to_fraction(tier.above)
                }
                Some(tier) if index == reached => &balance - money_to_fraction(tier.above),
                Some(_) | None => zero(),
            };
            let tier = rates.get(index).unwrap_or(&rates[rates.len() - 1]);
            accrued.push((index, (part + unposted) * rate(tier.annual_rate)));
        }
        accrued
    }
}

/// Rounds a balance down to whole units, if only those earn interest.
fn earning_balance(terms: &DepositTerms, balance: &Fraction) -> Fraction {
    terms.whole_units.map_or_else(
        || balance.clone(),
        |unit| (balance / money_to_fraction(unit)).floor() * money_to_fraction(unit),
    )
}

/// Returns the rounding unit as a fraction of a cent.
fn rounding_unit(unit: RoundingUnit) -> Fraction {
    let known = [("0.01", 1, 1), ("0.00001", 1, 1_000), ("0.05", 5, 1), ("1", 100, 1)];
    let found = known.into_iter().find(|(text, ..)| RoundingUnit::parse(text, 2) == Some(unit));
    let (_, numerator, denominator) = found.unwrap();
    integer(numerator) / integer(denominator)
}
