//! A model of deposit interest: one day after the other, with fractions, by the words of the manual.

#[allow(clippy::wildcard_imports, reason = "terms name most of the crate")]
use fen_deposits::*;
use fen_terms::day::{days_in_month, is_leap_year};
use fen_terms::{Day, DayCount, Money, RoundingMode};
use num_bigint::BigInt;
use num_rational::BigRational;

type Fraction = BigRational;

fn whole(amount: i128) -> Fraction {
    Fraction::from_integer(amount.into())
}

fn units(money: Money) -> Fraction {
    Fraction::from_integer(money.get().into())
}

fn nothing() -> Fraction {
    whole(0)
}

/// A period of a year's months ends on this day.
fn ends_month_period(day: Day, months: u32, terms: &DepositTerms) -> bool {
    let (year, month, of_month) = day.ymd();
    let last = terms.posting.last_day.map_or(31, u32::from).min(days_in_month(year, month));
    month % months == u32::from(terms.year_ends_in.unwrap_or(12)) % months && of_month == last
}

fn ends_period(day: Day, terms: &DepositTerms) -> bool {
    match terms.posting.every {
        PostingEvery::Day => true,
        // The first day of 1970 was a Thursday.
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

/// The rate's share that a day bears.
fn share(count: Counting, day: Day) -> Fraction {
    let figures = |day: Day| {
        let (year, month, of_month) = day.ymd();
        i128::from(year) * 360 + i128::from(month) * 30 + i128::from(of_month.min(30))
    };
    let next = day.plus_days(1).unwrap();
    let (days, year) = match count {
        Counting::Days(DayCount::Actual365) => (1, 365),
        Counting::Days(DayCount::Actual360) => (1, 360),
        Counting::Days(DayCount::Actual364) => (1, 364),
        Counting::Days(DayCount::ActualActual) => (1, if is_leap_year(day.ymd().0) { 366 } else { 365 }),
        Counting::Days(DayCount::Thirty360) => (figures(next) - figures(day), 360),
        Counting::Days(DayCount::Thirty365) => (figures(next) - figures(day), 365),
        Counting::Days(DayCount::BondBasis | DayCount::EurobondBasis) | Counting::Months => unreachable!(),
    };
    whole(days) / whole(year)
}

fn rate(annual_rate: AnnualRate) -> Fraction {
    let text = annual_rate.to_string();
    let (digits, sign) = text.strip_prefix('-').map_or((text.as_str(), 1), |digits| (digits, -1));
    let (above, below) = digits.split_once('.').unwrap_or((digits, ""));
    let figure: BigInt = format!("{above}{below}").parse().unwrap();
    Fraction::new(figure * sign, BigInt::from(10).pow(u32::try_from(below.len()).unwrap() + 2))
}

/// The exact figure in whole units.
fn rounded(exact: &Fraction, mode: RoundingMode, unit: &Fraction) -> Fraction {
    let parts = exact / unit;
    let size = if parts < nothing() { -parts.clone() } else { parts.clone() };
    let down = size.floor();
    let rest = &size - &down;
    let half = whole(1) / whole(2);
    let is_odd = down.to_integer().bit(0);
    let up = match mode {
        RoundingMode::Up => rest > nothing(),
        RoundingMode::Down => false,
        RoundingMode::HalfUp => rest >= half,
        RoundingMode::HalfDown => rest > half,
        RoundingMode::HalfEven => rest > half || (rest == half && is_odd),
    };
    let size = if up { down + whole(1) } else { down };
    (if parts < nothing() { -size } else { size }) * unit
}

struct Model<'d> {
    deposit: &'d Deposit,
    /// Posted interest that earns interest.
    earning: Fraction,
    /// All that was posted.
    posted: Fraction,
    /// Posted interest that is still there and does not earn, by the day that it was booked on.
    idle: Vec<(Day, Fraction)>,
    /// What was withdrawn of it, where it does not earn.
    drawn: Vec<(Day, Fraction)>,
}

/// Every posting that is not nothing.
pub(crate) fn postings(deposit: &Deposit) -> Vec<(Day, What, i128)> {
    let terms = &deposit.terms;
    let (idle, drawn) = (Vec::new(), Vec::new());
    let mut model = Model { deposit, earning: nothing(), posted: nothing(), idle, drawn };
    let looks_at_months = matches!(terms.balance, BalanceRule::LowestFrom10th | BalanceRule::HalfMonths);
    let (year, month, _) = deposit.opened_on.ymd();
    let mut day = if looks_at_months { Day::from_ymd(year, month, 1).unwrap() } else { deposit.opened_on };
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
            let mut net = nothing();
            for (what, amount) in model.post(&period, if is_regular { day } else { next }) {
                net += &amount * whole(if what == What::Tax { -1 } else { 1 });
                if amount != nothing() {
                    lines.push((on, what, i128::try_from(amount.to_integer()).unwrap()));
                }
            }
            model.idle.push((on, net.clone()));
            // What moves on the day on which interest is booked comes before it.
            let last = if on == next && next < deposit.through { next } else { day };
            model.draw(last);
            model.bound_idle(last, on, &net);
            period.clear();
        }
        day = next;
    }
    lines
}

impl Model<'_> {
    fn on_deposit(&self, day: Day) -> Fraction {
        let movements = self.deposit.movements.iter().filter(|movement| movement.on <= day);
        let drawn = self.drawn.iter().filter(|(on, _)| *on <= day).map(|(_, amount)| amount);
        whole(movements.map(|movement| movement.amount).sum()) + drawn.sum::<Fraction>()
    }

    /// A day that leaves less on the account takes interest first that was booked before and does not earn.
    fn draw(&mut self, day: Day) {
        let is_done = self.drawn.last().is_some_and(|(last, _)| *last >= day);
        if is_done || self.deposit.terms.compounding != Compounding::None {
            return;
        }
        let of_day = self.deposit.movements.iter().filter(|movement| movement.on == day);
        let moved: i128 = of_day.map(|movement| movement.amount).sum();
        let withdrawn = whole(moved.min(0).abs());
        let there: Fraction = self.idle.iter().filter(|(on, _)| *on < day).map(|(_, amount)| amount).sum();
        let drawn = there.max(nothing()).min(withdrawn);
        self.idle.push((day, -drawn.clone()));
        self.drawn.push((day, drawn));
    }

    /// There is no more such interest than the balance. Where an overdraft is agreed, what was charged is none: it lowers what earns.
    fn bound_idle(&mut self, today: Day, booked_on: Day, newest: &Fraction) {
        let drawn: Fraction = self.drawn.iter().map(|(_, amount)| amount).sum();
        let balance = self.on_deposit(today) - &drawn + &self.posted;
        let idle = &self.posted - &drawn - &self.earning;
        if self.deposit.terms.overdraft.is_none() && idle <= balance.clone().max(nothing()) {
            return;
        }
        let there = idle.min(balance).max(nothing());
        self.earning = &self.posted - drawn - &there;
        let newest = newest.clone().max(nothing()).min(there.clone());
        self.idle = vec![(self.deposit.opened_on, there - &newest), (booked_on, newest)];
    }

    /// Whether a day belongs to a part of a month that is looked at as a whole and does not end before the deposit does.
    fn is_unfinished(&self, day: Day) -> bool {
        let (year, month, of_month) = day.ymd();
        let last = match self.deposit.terms.balance {
            BalanceRule::EndOfDay | BalanceRule::Average => return false,
            BalanceRule::HalfMonths if of_month <= 15 => 15,
            BalanceRule::HalfMonths | BalanceRule::LowestFrom10th => days_in_month(year, month),
        };
        Day::from_ymd(year, month, last).unwrap() >= self.deposit.through
    }

    /// Whether interest so far begins to earn interest when a day ends.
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
        let looks_at_months = matches!(terms.balance, BalanceRule::LowestFrom10th | BalanceRule::HalfMonths);
        if terms.posting.every == PostingEvery::End && terms.posting.last_day.is_none() && !looks_at_months {
            let next = day.plus_days(1).unwrap();
            return (1..400).any(|count| self.deposit.opened_on.plus_months(count * months) == Some(next));
        }
        ends_month_period(day, months.unsigned_abs(), terms)
    }

    /// What of a day's deposits counts.
    fn counted(&self, day: Day, period: &[Day]) -> Fraction {
        let (year, month, of_month) = day.ymd();
        let last = Day::from_ymd(year, month, days_in_month(year, month)).unwrap();
        let date = |of_month| Day::from_ymd(year, month, of_month).unwrap();
        let lowest = |from: Day, to: Day| {
            if to >= self.deposit.through {
                return nothing();
            }
            let days = (from.number()..=to.number()).map(|number| Day::from_number(number).unwrap());
            days.map(|day| self.on_deposit(day)).min().unwrap()
        };
        match self.deposit.terms.balance {
            BalanceRule::EndOfDay => self.on_deposit(day),
            BalanceRule::Average => self.average(period) - &self.earning,
            BalanceRule::LowestFrom10th => lowest(date(10), last),
            BalanceRule::HalfMonths if of_month <= 15 => {
                self.lasting(date(1).plus_days(-1).unwrap(), date(15))
            }
            BalanceRule::HalfMonths => self.lasting(date(15), last),
        }
    }

    /// What was there on the eve of a half month, less what each of its days took; nothing where it does not end.
    fn lasting(&self, eve: Day, last: Day) -> Fraction {
        if last >= self.deposit.through {
            return nothing();
        }
        let days = (eve.number()..last.number()).map(|number| Day::from_number(number).unwrap());
        let went = days
            .map(|day| (self.on_deposit(day) - self.on_deposit(day.plus_days(1).unwrap())).max(nothing()));
        self.on_deposit(eve) - went.sum::<Fraction>()
    }

    /// The average of the days since the opening, what is overdrawn as nothing.
    fn average(&self, period: &[Day]) -> Fraction {
        let days: Vec<&Day> = period.iter().filter(|day| **day >= self.deposit.opened_on).collect();
        let balances = days.iter().map(|day| (self.on_deposit(**day) + &self.earning).max(nothing()));
        balances.sum::<Fraction>() / whole(i128::try_from(days.len()).unwrap())
    }

    fn post(&mut self, period: &[Day], rate_of: Day) -> [(What, Fraction); 3] {
        for day in period {
            self.draw(*day);
        }
        let terms = &self.deposit.terms;
        let unit = rounding_unit(terms.rounding.to);
        let round = |exact: &Fraction| rounded(exact, terms.rounding.mode, &unit);
        let by_average = terms.minimum.filter(|minimum| minimum.by == MinimumBy::Average);
        let earns = by_average.is_none_or(|minimum| self.average(period) >= units(minimum.amount));
        let mut tiers = vec![nothing(); 8];
        let mut overdrawn = nothing();
        let (mut compounded, mut compounded_overdraft) = (tiers.clone(), nothing());
        let mut compounds = false;
        for (index, day) in period.iter().enumerate() {
            let share = share(terms.day_count, *day);
            let balance = self.counted(*day, period) + &self.earning;
            let bore = if earns && !self.is_unfinished(*day) {
                self.bears(&balance, &compounded, *day, rate_of)
            } else {
                Vec::new()
            };
            let bore: Vec<(usize, Fraction)> =
                bore.into_iter().map(|(tier, a_year)| (tier, a_year * &share)).collect();
            if terms.rounding.each == RoundedEach::Day {
                let exact: Fraction = bore.iter().map(|(_, interest)| interest).sum();
                let reached = self
                    .rates(*day, rate_of)
                    .iter()
                    .filter(|tier| balance_earns(terms, &balance) > units(tier.above));
                tiers[reached.count().saturating_sub(1)] += round(&exact) - exact;
            }
            for (tier, interest) in bore {
                tiers[tier] += interest;
            }
            if let Some(overdraft) = terms.overdraft {
                let beyond =
                    self.on_deposit(*day) + &self.earning + &compounded_overdraft + units(overdraft.free);
                let charged = match terms.charged_overdraft {
                    ChargedOverdraft::AllBeyondFree if beyond < nothing() => beyond - units(overdraft.free),
                    ChargedOverdraft::AllBeyondFree | ChargedOverdraft::BeyondFree => beyond,
                };
                let cost = charged.min(nothing()) * rate(overdraft.annual_rate) * &share;
                overdrawn += if terms.rounding.each == RoundedEach::Day { round(&cost) } else { cost };
            }
            if self.compounds_after(*day) {
                compounds = true;
                if index + 1 < period.len() {
                    (compounded, compounded_overdraft) = (tiers.clone(), overdrawn.clone());
                }
            }
        }
        let post = |exact: &Fraction| rounded(&round(exact), terms.rounding.mode, &whole(1));
        let interest = match terms.rounding.each {
            RoundedEach::Posting | RoundedEach::Day => post(&tiers.iter().sum()),
            RoundedEach::Tier => tiers.iter().map(post).sum(),
        };
        let overdrawn = post(&overdrawn);
        let taxes = terms.withholding.iter().chain(&terms.further_taxes).map(|withholding| {
            let percent = withholding.percent;
            let share = Fraction::new(percent.numerator().into(), BigInt::from(percent.denominator()) * 100);
            rounded(&(interest.clone().max(nothing()) * share), withholding.mode, &whole(1))
        });
        let tax: Fraction = taxes.sum();
        self.posted += &interest + &overdrawn - &tax;
        if compounds || terms.compounding == Compounding::WhenPosted {
            self.earning = self.posted.clone();
        }
        [(What::Interest, interest), (What::Interest, overdrawn), (What::Tax, tax)]
    }

    fn rates(&self, day: Day, rate_of: Day) -> &[Tier] {
        let terms = &self.deposit.terms;
        let day = if terms.change_rule == ChangeRule::ByDays { day } else { rate_of };
        let changed = terms.changes.iter().rfind(|change| change.on <= day);
        changed.map_or(&terms.tiers, |change| &change.tiers)
    }

    /// What a balance, and unposted interest by the tier that bore it, bear in a year.
    fn bears(
        &self,
        balance: &Fraction,
        unposted: &[Fraction],
        day: Day,
        rate_of: Day,
    ) -> Vec<(usize, Fraction)> {
        let terms = &self.deposit.terms;
        let by_day = terms.minimum.filter(|minimum| minimum.by == MinimumBy::Day);
        if *balance <= nothing() || by_day.is_some_and(|minimum| *balance < units(minimum.amount)) {
            return Vec::new();
        }
        let balance = balance_earns(terms, balance);
        let rates = self.rates(day, rate_of);
        let Some(reached) = rates.iter().filter(|tier| balance > units(tier.above)).count().checked_sub(1)
        else {
            return Vec::new();
        };
        if terms.tier_rule == TierRule::WholeBalance {
            let all = balance + unposted.iter().sum::<Fraction>();
            return vec![(reached, all * rate(rates[reached].annual_rate))];
        }
        let mut bore = Vec::new();
        for (index, unposted) in unposted.iter().enumerate() {
            let part = match rates.get(index) {
                Some(tier) if index < reached => units(rates[index + 1].above) - units(tier.above),
                Some(tier) if index == reached => &balance - units(tier.above),
                Some(_) | None => nothing(),
            };
            let tier = rates.get(index).unwrap_or(&rates[rates.len() - 1]);
            bore.push((index, (part + unposted) * rate(tier.annual_rate)));
        }
        bore
    }
}

/// A balance in whole units, where only these earn.
fn balance_earns(terms: &DepositTerms, balance: &Fraction) -> Fraction {
    terms.whole_units.map_or_else(|| balance.clone(), |unit| (balance / units(unit)).floor() * units(unit))
}

/// The unit as a fraction of a cent, found by rounding up next to nothing.
fn rounding_unit(unit: RoundingUnit) -> Fraction {
    let known = [("0.01", 1, 1), ("0.00001", 1, 1_000), ("0.05", 5, 1), ("1", 100, 1)];
    let found = known.into_iter().find(|(text, ..)| RoundingUnit::parse(text, 2) == Some(unit));
    let (_, above, below) = found.unwrap();
    whole(above) / whole(below)
}
