//! The terms of deposits and deposit products, and the file of a deposit with its movements.
//!
//! In such a file, money is in major units and may be negative for a withdrawal. Rates are percentages.

use crate::read::{And, Units, convert_each};
use crate::terms::read_in_currency;
use crate::values::{Date, Named, Percentage, TermsMoney, text_field};
use crate::{FieldError, Json};
use fen_deposits::{
    self as deposits, AnnualRate, Backdated, BalanceRule, Booked, ChangeRule, ChargedOverdraft, Compounding,
    Deposit, DepositDayCount, DepositTerms, EarlyWay, EarlyWithdrawalTerms, HoldingPeriodRate,
    InterestPostingSchedule, MaturedOn, MinimumBy, PostingEvery, RoundedEach, RoundingUnit, Term, TierRule,
};
use fen_terms::{Currency, DayCount, Money, RoundingMode};
use schemars::JsonSchema;
use serde::Deserialize;
use std::convert::Infallible;

/// What the file of a deposit has besides its terms.
#[derive(Deserialize, JsonSchema)]
struct History {
    opened_on: Date,
    through: Option<Date>,
    closed_on: Option<Date>,
    movements: Vec<Movement>,
}

#[derive(Deserialize, JsonSchema)]
struct Movement {
    on: Date,
    amount: Digits,
    booked_on: Option<Date>,
}

/// Parses a deposit and its currency.
pub fn parse_deposit(json: &Json) -> Result<(Deposit, Currency), FieldError> {
    let (And(history, terms), currency) = read_in_currency::<And<History, InterestTerms>>(json)?;
    let (opened_on, closed_on) = (history.opened_on.0, history.closed_on.map(|day| day.0));
    let movements = convert_each("movements", history.movements, |movement| {
        let amount = parse_signed_money(&movement.amount.0, currency)?;
        Ok(deposits::Movement { on: movement.on.0, amount, booked_on: movement.booked_on.map(|day| day.0) })
    })?;
    let terms = terms.into_terms(Units::Major(currency))?;
    let mut deposit = Deposit { opened_on, through: opened_on, closed_on, movements, terms };
    // The closing or maturity date determines how long the deposit earns interest.
    let is_partial = deposit.terms.early.is_some_and(|early| early.part.is_some());
    let closed_on = closed_on.filter(|_| !is_partial);
    let through = history.through.map(|day| day.0).or(closed_on).or_else(|| deposit.matures_on());
    if deposit.terms.term.is_some() && deposit.matures_on().is_none_or(|day| day <= opened_on) {
        return Err(FieldError::new("term", "must end after opened_on, and by 2200-12-31"));
    }
    deposit.through = through.ok_or_else(|| FieldError::new("through", "is missing"))?;
    Ok((deposit, currency))
}

fn parse_signed_money(digits: &str, currency: Currency) -> Result<i128, FieldError> {
    let decimals = currency.decimals();
    let (amount, sign) = digits.strip_prefix('-').map_or((digits, 1), |amount| (amount, -1));
    let minor = Money::parse(amount, decimals).and_then(|money| i128::try_from(money.get()).ok());
    minor.map(|minor| sign * minor).ok_or_else(|| {
        let example = Money::new(1_000_000).display(decimals);
        let reason = format!(
            "'{digits}' is not a valid {currency} amount; write it like \"{example}\", or \
             \"-{example}\" for a withdrawal, with at most {decimals} decimals"
        );
        FieldError::new("amount", reason)
    })
}

/// A decimal whose meaning depends on the currency.
struct Digits(String);
text_field!(Digits, "text", "a string such as \"0.01\"", |text| Ok::<_, Infallible>(text.to_owned()));

/// A rate in percent per year, which may be negative.
#[derive(Clone, Copy)]
struct Rate(AnnualRate);
text_field!(Rate, "decimal", "a string such as \"2.5\"", |text| {
    AnnualRate::parse(text).ok_or_else(|| {
        format!("'{text}' is not a rate; write it like \"2.5\" or \"-0.5\", from -100 to 10000")
    })
});

/// The terms of a deposit or a deposit product.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct InterestTerms {
    /// In percent; excludes `tiers`.
    annual_rate: Option<Rate>,
    tiers: Option<Vec<Tier>>,
    tier_rule: Option<Named<TierRule>>,
    changes: Option<Vec<RateChange>>,
    change_rule: Option<Named<ChangeRule>>,
    balance: Option<Named<BalanceRule>>,
    minimum: Option<MinimumBalance>,
    day_count: Option<Named<DepositDayCount>>,
    compounding: Option<Named<Compounding>>,
    posting: Option<InterestPosting>,
    #[schemars(with = "Option<InterestRounding>")]
    rounding: Option<ModeOrRounding>,
    /// Only whole multiples of this amount earn interest.
    #[schemars(with = "Option<TermsMoney>")]
    whole_units: Option<WholeUnits>,
    overdraft: Option<Overdraft>,
    #[schemars(with = "Option<Vec<Withholding>>")]
    withholding: Option<Withholdings>,
    term: Option<DepositTerm>,
    early: Option<EarlyWithdrawal>,
    after_maturity: Option<AfterMaturity>,
    backdated: Option<Named<Backdated>>,
    introductory: Option<IntroductoryRates>,
}

impl InterestTerms {
    /// Applies the defaults. `units` are those in which the terms were read.
    pub(crate) fn into_terms(self, units: Units) -> Result<DepositTerms, FieldError> {
        let balance = self.balance.map_or(BalanceRule::EndOfDay, |rule| rule.0);
        let rounding = interest_rounding(self.rounding, RoundingMode::HalfUp, units)?;
        let taxes = self.withholding.map(|taxes| taxes.into_taxes(rounding.mode, units)).transpose()?;
        let mut taxes = taxes.into_iter().flatten();
        // An account may earn no interest and still be charged for an overdraft.
        let only_overdraft = self.overdraft.is_some() && self.tiers.is_none();
        let annual_rate = self.annual_rate.or(only_overdraft.then_some(Rate(AnnualRate::ZERO)));
        let mut changes = convert_each("changes", self.changes.unwrap_or_default(), |change| {
            Ok(deposits::RateChange { on: change.on.0, tiers: rate_tiers(change.annual_rate, change.tiers)? })
        })?;
        changes.sort_by_key(|change| change.on);
        let posting = self.posting.as_ref();
        Ok(DepositTerms {
            tiers: rate_tiers(annual_rate, self.tiers)?,
            tier_rule: self.tier_rule.map_or(TierRule::WholeBalance, |rule| rule.0),
            changes,
            change_rule: self.change_rule.map_or(ChangeRule::ByDays, |rule| rule.0),
            balance,
            minimum: self.minimum.map(|minimum| deposits::MinimumBalance {
                amount: minimum.amount.into(),
                by: minimum.by.map_or(MinimumBy::Day, |by| by.0),
            }),
            day_count: self.day_count.map_or(default_day_count(balance), |count| count.0),
            compounding: self.compounding.map_or(Compounding::WhenPosted, |rule| rule.0),
            posting: InterestPostingSchedule {
                every: posting.map_or(PostingEvery::End, |posting| posting.every.0),
                last_day: posting.and_then(|posting| posting.last_day),
                booked: posting.and_then(|posting| posting.booked).map(|day| day.0),
            },
            year_ends_in: posting.and_then(|posting| posting.year_ends_in),
            rounding,
            whole_units: self.whole_units.and_then(|unit| match unit {
                WholeUnits::Boolean(is_set) => Money::parse("1", units.decimals()).filter(|_| is_set),
                WholeUnits::Amount(amount) => Some(amount.into()),
            }),
            charged_overdraft: (self.overdraft.as_ref().and_then(|overdraft| overdraft.charged))
                .map_or(ChargedOverdraft::BeyondFree, |charged| charged.0),
            overdraft: self.overdraft.map(|overdraft| deposits::Overdraft {
                annual_rate: overdraft.annual_rate.0,
                free: overdraft.free.unwrap_or_default().into(),
            }),
            withholding: taxes.next(),
            further_taxes: taxes.collect(),
            term: self.term.map(TryInto::try_into).transpose()?,
            held_rates: self.early.as_ref().map_or_default(EarlyWithdrawal::sorted_held_rates),
            early: self.early.map(Into::into),
            after_maturity: self.after_maturity.map(|after| deposits::AfterMaturity {
                annual_rate: after.annual_rate.0,
                on: after.on.map_or(MaturedOn::Deposit, |on| on.0),
            }),
            backdated: self.backdated.map_or(Backdated::Rebook, |rule| rule.0),
            introductory: self.introductory.map(TryInto::try_into).transpose()?,
        })
    }
}

/// Returns the default day count. Interest on a month's lowest balance is one twelfth of the annual interest.
fn default_day_count(balance: BalanceRule) -> DepositDayCount {
    match balance {
        BalanceRule::EndOfDay | BalanceRule::Average => DepositDayCount::Days(DayCount::Actual365),
        BalanceRule::LowestFrom10th | BalanceRule::HalfMonths => DepositDayCount::Days(DayCount::Thirty360),
    }
}

/// The rate for balances above an amount.
#[derive(Deserialize, JsonSchema)]
struct Tier {
    above: Option<TermsMoney>,
    annual_rate: Rate,
}

/// Returns the rates in the fields `annual_rate` and `tiers`, of which exactly one must be given.
fn rate_tiers(
    annual_rate: Option<Rate>,
    tiers: Option<Vec<Tier>>,
) -> Result<Vec<deposits::Tier>, FieldError> {
    let tiers = match (annual_rate, tiers) {
        (Some(annual_rate), None) => vec![Tier { above: None, annual_rate }],
        (None, Some(tiers)) => tiers,
        (None, None) => return Err(FieldError::new("annual_rate", "is missing; specify it or tiers")),
        (Some(_), Some(_)) => {
            return Err(FieldError::new("tiers", "cannot be combined with annual_rate; specify only one"));
        }
    };
    let convert = |tier: Tier| deposits::Tier {
        above: tier.above.unwrap_or_default().into(),
        annual_rate: tier.annual_rate.0,
    };
    let mut tiers: Vec<_> = tiers.into_iter().map(convert).collect();
    tiers.sort_by_key(|tier| tier.above);
    Ok(tiers)
}

/// New rates from a date: `annual_rate` or `tiers`.
#[derive(Deserialize, JsonSchema)]
struct RateChange {
    on: Date,
    annual_rate: Option<Rate>,
    tiers: Option<Vec<Tier>>,
}

/// The rates for the first months: `annual_rate` or `tiers`.
#[derive(Deserialize, JsonSchema)]
struct IntroductoryRates {
    months: u16,
    annual_rate: Option<Rate>,
    tiers: Option<Vec<Tier>>,
}

impl TryFrom<IntroductoryRates> for deposits::IntroductoryRates {
    type Error = FieldError;

    fn try_from(rates: IntroductoryRates) -> Result<Self, FieldError> {
        let tiers =
            rate_tiers(rates.annual_rate, rates.tiers).map_err(|error| error.under("introductory"))?;
        Ok(Self { months: rates.months, tiers })
    }
}

/// The balance below which no interest is earned.
#[derive(Deserialize, JsonSchema)]
struct MinimumBalance {
    amount: TermsMoney,
    by: Option<Named<MinimumBy>>,
}

/// When interest is posted.
#[derive(Deserialize, JsonSchema)]
struct InterestPosting {
    every: Named<PostingEvery>,
    /// The day of the month on which a period ends.
    last_day: Option<u8>,
    booked: Option<Named<Booked>>,
    /// The month in which the posting year ends.
    year_ends_in: Option<u8>,
}

/// The rounding of deposit interest or tax.
#[derive(Default, Deserialize, JsonSchema)]
struct InterestRounding {
    mode: Option<Named<RoundingMode>>,
    /// The rounding unit in major units, with a decimal point, such as 0.01.
    to: Option<Digits>,
    each: Option<Named<RoundedEach>>,
}

#[derive(Deserialize)]
enum ModeOrRounding {
    Text(Named<RoundingMode>),
    Object(InterestRounding),
}

/// Returns the rounding in the field `rounding`. Its unit may be finer than the currency's minor unit.
fn interest_rounding(
    given: Option<ModeOrRounding>,
    default_mode: RoundingMode,
    units: Units,
) -> Result<deposits::InterestRounding, FieldError> {
    let InterestRounding { mode, to, each } = match given {
        Some(ModeOrRounding::Object(rounding)) => rounding,
        Some(ModeOrRounding::Text(mode)) => InterestRounding { mode: Some(mode), to: None, each: None },
        None => InterestRounding::default(),
    };
    let parse_unit = |Digits(digits)| {
        let major = match (units, digits.parse()) {
            (Units::Minor(_), Ok(minor)) => Money::new(minor).display(units.decimals()).to_string(),
            (Units::Major(_), _) | (_, Err(_)) => digits,
        };
        RoundingUnit::parse(&major, units.decimals()).ok_or_else(|| {
            let reason = format!(
                "'{major}' is not a valid rounding unit; write it like \"0.01\", with at most 9 decimals"
            );
            FieldError::new("rounding.to", reason)
        })
    };
    Ok(deposits::InterestRounding {
        mode: mode.map_or(default_mode, |mode| mode.0),
        to: to.map_or(Ok(RoundingUnit::MINOR), parse_unit)?,
        each: each.map_or(RoundedEach::Posting, |each| each.0),
    })
}

/// An amount, or `true` for one major unit.
#[derive(Deserialize)]
enum WholeUnits {
    Boolean(bool),
    Amount(TermsMoney),
}

/// The interest on a negative balance.
#[derive(Deserialize, JsonSchema)]
struct Overdraft {
    annual_rate: Rate,
    /// The interest-free amount.
    free: Option<TermsMoney>,
    charged: Option<Named<ChargedOverdraft>>,
}

/// A tax that is withheld from interest.
#[derive(Deserialize, JsonSchema)]
struct Withholding {
    percent: Percentage,
    #[schemars(with = "Option<InterestRounding>")]
    rounding: Option<ModeOrRounding>,
}

#[derive(Deserialize)]
enum Withholdings {
    List(Vec<Withholding>),
    One(Withholding),
}

impl Withholdings {
    /// Each tax is rounded separately, by the mode of the interest unless it has its own.
    fn into_taxes(self, mode: RoundingMode, units: Units) -> Result<Vec<deposits::Withholding>, FieldError> {
        let convert = |tax: Withholding| {
            let rounding = interest_rounding(tax.rounding, mode, units)?;
            Ok(deposits::Withholding { percent: tax.percent.0, mode: rounding.mode, to: rounding.to })
        };
        match self {
            Self::List(taxes) => convert_each("withholding", taxes, convert),
            Self::One(tax) => convert(tax).map(|tax| vec![tax]).map_err(|error| error.under("withholding")),
        }
    }
}

/// The term of a deposit: `months` or `matures_on`.
#[derive(Deserialize, JsonSchema)]
struct DepositTerm {
    months: Option<u16>,
    matures_on: Option<Date>,
}

impl TryFrom<DepositTerm> for Term {
    type Error = FieldError;

    fn try_from(term: DepositTerm) -> Result<Self, FieldError> {
        match (term.months, term.matures_on) {
            (Some(months), None) => Ok(Self::Months(months)),
            (None, Some(day)) => Ok(Self::MaturesOn(day.0)),
            (None, None) => Err(FieldError::new("term.months", "is missing; specify it or matures_on")),
            (Some(_), Some(_)) => {
                Err(FieldError::new("term.matures_on", "cannot be combined with months; specify only one"))
            }
        }
    }
}

/// The interest on a term deposit that is withdrawn early.
#[derive(Deserialize, JsonSchema)]
struct EarlyWithdrawal {
    way: Named<EarlyWay>,
    annual_rate: Option<Rate>,
    /// Percentage points deducted from the rate.
    less: Option<Rate>,
    /// Days of interest that are forfeited.
    days: Option<u16>,
    part: Option<TermsMoney>,
    held_rates: Option<Vec<HeldRate>>,
}

impl EarlyWithdrawal {
    fn sorted_held_rates(&self) -> Vec<HoldingPeriodRate> {
        let convert =
            |held: &HeldRate| HoldingPeriodRate { months: held.months, annual_rate: held.annual_rate.0 };
        let mut rates: Vec<_> = self.held_rates.iter().flatten().map(convert).collect();
        rates.sort_by_key(|held| held.months);
        rates
    }
}

impl From<EarlyWithdrawal> for EarlyWithdrawalTerms {
    fn from(early: EarlyWithdrawal) -> Self {
        Self {
            way: early.way.0,
            annual_rate: early.annual_rate.map(|rate| rate.0),
            less: early.less.map_or(AnnualRate::ZERO, |rate| rate.0),
            days: early.days.unwrap_or_default(),
            part: early.part.map(Into::into),
        }
    }
}

/// The rate for a deposit that was held for a number of months.
#[derive(Deserialize, JsonSchema)]
struct HeldRate {
    months: u16,
    annual_rate: Rate,
}

/// The interest after maturity.
#[derive(Deserialize, JsonSchema)]
struct AfterMaturity {
    annual_rate: Rate,
    on: Option<Named<MaturedOn>>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse;

    const BASIC_DEPOSIT_JSON: &str = r#"{"currency":"CNY","opened_on":"2026-01-05","through":"2026-07-01","annual_rate":"0.35",
        "movements":[{"on":"2026-01-05","amount":"10000.00"},{"on":"2026-04-10","amount":"-4000"}]}"#;

    fn parse_test_deposit(text: &str) -> Result<(Deposit, Currency), FieldError> {
        parse_deposit(&parse(text).unwrap())
    }

    #[test]
    fn plain_deposit_is_parsed() {
        let (deposit, currency) = parse_test_deposit(BASIC_DEPOSIT_JSON).unwrap();
        assert_eq!(currency.code(), "CNY");
        let amounts: Vec<i128> = deposit.movements.iter().map(|movement| movement.amount).collect();
        assert_eq!(amounts, [1_000_000, -400_000]);
        assert_eq!(deposit.terms, DepositTerms::simple(AnnualRate::parse("0.35").unwrap()));
    }

    #[test]
    fn omitted_fields_are_derived() {
        let with = |extra_fields: &str| {
            parse_test_deposit(&BASIC_DEPOSIT_JSON.replace("\"through\":\"2026-07-01\"", extra_fields))
                .unwrap()
                .0
        };
        assert_eq!(with("\"closed_on\":\"2026-05-01\"").through.to_string(), "2026-05-01");
        assert_eq!(with("\"term\":{\"months\":12}").through.to_string(), "2027-01-05");
        let lowest = with("\"through\":\"2026-07-01\",\"balance\":\"lowest_from_10th\"");
        assert_eq!(lowest.terms.day_count, DepositDayCount::Days(DayCount::Thirty360));
        let overdrawn =
            BASIC_DEPOSIT_JSON.replace("\"annual_rate\":\"0.35\"", "\"overdraft\":{\"annual_rate\":\"12\"}");
        assert_eq!(parse_test_deposit(&overdrawn).unwrap().0.terms.tiers[0].annual_rate, AnnualRate::ZERO);
        let tiers = "\"tiers\":[{\"above\":\"500\",\"annual_rate\":\"2\"},{\"annual_rate\":\"1\"}]";
        let tiers = parse_test_deposit(&BASIC_DEPOSIT_JSON.replace("\"annual_rate\":\"0.35\"", tiers))
            .unwrap()
            .0
            .terms
            .tiers;
        assert_eq!(tiers.iter().map(|tier| tier.above.get()).collect::<Vec<_>>(), [0, 50_000]);
        let parse_whole_units = |value: &str| {
            with(&format!("\"through\":\"2026-07-01\",\"whole_units\":{value}")).terms.whole_units
        };
        assert_eq!((parse_whole_units("true"), parse_whole_units("false")), (Some(Money::new(100)), None));
        assert_eq!(parse_whole_units("\"10\""), Some(Money::new(1_000)));
        let rounding = with("\"through\":\"2026-07-01\",\"rounding\":\"down\"").terms.rounding;
        assert_eq!((rounding.mode, rounding.to), (RoundingMode::Down, RoundingUnit::MINOR));
    }

    #[test]
    fn errors_name_the_field_path() {
        let with = |from: &str, to: &str| {
            assert!(BASIC_DEPOSIT_JSON.contains(from), "{from}");
            parse_test_deposit(&BASIC_DEPOSIT_JSON.replace(from, to)).unwrap_err().field
        };
        assert_eq!(with("\"through\":\"2026-07-01\",", ""), "through");
        assert_eq!(with("-4000", "-4,000"), "movements[1].amount");
        assert_eq!(with("-4000", "1.005"), "movements[1].amount");
        assert_eq!(with("2026-04-10", "10.04.2026"), "movements[1].on");
        assert_eq!(with("\"0.35\"", "\"0,35\""), "annual_rate");
        assert_eq!(with("\"annual_rate\":\"0.35\",", ""), "annual_rate");
        assert_eq!(with("\"annual_rate\"", "\"tiers\":[],\"annual_rate\""), "tiers");
        assert_eq!(with("\"annual_rate\"", "\"day_count\":\"31/360\",\"annual_rate\""), "day_count");
        assert_eq!(
            with("\"annual_rate\"", "\"posting\":{\"every\":\"fortnight\"},\"annual_rate\""),
            "posting.every"
        );
        assert_eq!(with("\"annual_rate\"", "\"term\":{},\"annual_rate\""), "term.months");
        assert_eq!(with("\"annual_rate\"", "\"early\":{\"way\":\"other\"},\"annual_rate\""), "early.way");
        assert_eq!(
            with("\"annual_rate\"", "\"rounding\":{\"mode\":\"up\",\"to\":\"0\"},\"annual_rate\""),
            "rounding.to"
        );
        assert_eq!(with("\"annual_rate\"", "\"colour\":1,\"annual_rate\""), "colour");
    }
}
