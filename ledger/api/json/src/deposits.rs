//! JSON parsing of deposits: their terms, with the field names of a deposit product, and their movements.
//!
//! Money is in major units and may be negative for a withdrawal. Rates are percentages. Both are strings or
//! JSON numbers, parsed exactly as written.

use crate::fields::parse_each;
use crate::terms::{
    ObjectFields, choices, parse_currency, parse_date, parse_decimal_digits, parse_money, parse_percent,
    rounding_mode,
};
use crate::{FieldError, FieldPath, Json, parse_integer, parse_string};
use fen_deposits::{
    AfterMaturity, AnnualRate, Backdated, BalanceRule, Booked, ChangeRule, ChargedOverdraft, Compounding,
    Deposit, DepositDayCount, DepositTerms, EarlyWay, EarlyWithdrawalTerms, HoldingPeriodRate,
    InterestPostingSchedule, InterestRounding, IntroductoryRates, MaturedOn, MinimumBalance, MinimumBy,
    Movement, Overdraft, PostingEvery, RateChange, RoundedEach, RoundingUnit, Term, Tier, TierRule,
    Withholding,
};
use fen_terms::{Currency, DayCount, Money, RoundingMode};

/// All fields of a deposit.
pub(crate) const DEPOSIT_FIELDS: [&str; 24] = [
    "currency",
    "opened_on",
    "through",
    "closed_on",
    "movements",
    "annual_rate",
    "tiers",
    "tier_rule",
    "changes",
    "change_rule",
    "balance",
    "minimum",
    "day_count",
    "compounding",
    "posting",
    "rounding",
    "whole_units",
    "overdraft",
    "withholding",
    "term",
    "early",
    "after_maturity",
    "backdated",
    "introductory",
];

choices! {
    tier_rule(TierRule);
    change_rule(ChangeRule);
    balance_rule(BalanceRule);
    minimum_by(MinimumBy);
    compounding(Compounding);
    posting_every(PostingEvery);
    booked(Booked);
    rounded_each(RoundedEach);
    early_way(EarlyWay);
    matured_on(MaturedOn);
    charged_overdraft(ChargedOverdraft);
    backdated(Backdated);
}

/// Parses a deposit and its currency.
pub fn parse_deposit(json: &Json) -> Result<(Deposit, Currency), FieldError> {
    let fields = ObjectFields::from_json(json, &FieldPath::Root, &DEPOSIT_FIELDS)?;
    let currency = fields.parse_required("currency", parse_currency)?;
    let opened_on = fields.parse_required("opened_on", parse_date)?;
    let terms = parse_deposit_terms(&fields, currency)?;
    let closed_on = fields.parse_optional("closed_on", parse_date)?;
    let mut deposit = Deposit {
        opened_on,
        through: opened_on,
        closed_on,
        movements: fields
            .parse_required("movements", |json, path| parse_balance_movements(json, path, currency))?,
        terms,
    };
    // The closing or maturity date determines how long the deposit earns interest.
    let is_partial = deposit.terms.early.is_some_and(|early| early.part.is_some());
    let closed_on = closed_on.filter(|_| !is_partial);
    let through =
        fields.parse_optional("through", parse_date)?.or(closed_on).or_else(|| deposit.matures_on());
    let ends_too_early = |day: &fen_terms::Day| deposit.terms.term.is_some() && *day <= opened_on;
    if deposit.terms.term.is_some() && deposit.matures_on().as_ref().is_none_or(ends_too_early) {
        return Err(FieldPath::Root.field("term").field_error("must end after opened_on, and by 2200-12-31"));
    }
    deposit.through = through.ok_or_else(|| FieldPath::Root.field("through").field_error("is missing"))?;
    Ok((deposit, currency))
}

/// Parses the terms of a deposit or a product.
pub(crate) fn parse_deposit_terms(
    fields: &ObjectFields,
    currency: Currency,
) -> Result<DepositTerms, FieldError> {
    let balance = fields.parse_optional("balance", balance_rule)?.unwrap_or(BalanceRule::EndOfDay);
    let rounding = fields
        .parse_optional("rounding", |json, path| parse_rounding(json, path, currency, RoundingMode::HalfUp))?
        .unwrap_or(InterestRounding {
            mode: RoundingMode::HalfUp,
            to: RoundingUnit::MINOR,
            each: RoundedEach::Posting,
        });
    let posting = fields.parse_optional("posting", parse_posting_schedule)?;
    let (posting, year_ends_in) = posting.unzip();
    let overdraft = fields.parse_optional("overdraft", |json, path| parse_overdraft(json, path, currency))?;
    let (overdraft, charged_overdraft) = overdraft.unzip();
    let (early, held_rates) =
        fields.parse_optional("early", |json, path| parse_early_withdrawal(json, path, currency))?.unzip();
    let taxes = fields
        .parse_optional("withholding", |json, path| parse_withholdings(json, path, currency, rounding))?;
    let mut taxes = taxes.unwrap_or_default().into_iter();
    let rates = parse_rates(fields, currency)?;
    // An account may earn no interest and still be charged for an overdraft.
    let zero_rate = || overdraft.map(|_| vec![Tier { above: Money::ZERO, annual_rate: AnnualRate::ZERO }]);
    Ok(DepositTerms {
        tiers: rates
            .or_else(zero_rate)
            .ok_or_else(|| fields.path_of("annual_rate").field_error("is missing; specify it or tiers"))?,
        tier_rule: fields.parse_optional("tier_rule", tier_rule)?.unwrap_or(TierRule::WholeBalance),
        changes: fields
            .parse_optional("changes", |json, path| parse_rate_changes(json, path, currency))?
            .unwrap_or_default(),
        change_rule: fields.parse_optional("change_rule", change_rule)?.unwrap_or(ChangeRule::ByDays),
        balance,
        minimum: fields
            .parse_optional("minimum", |json, path| parse_minimum_balance(json, path, currency))?,
        day_count: fields.parse_optional("day_count", parse_day_count)?.unwrap_or(default_day_count(balance)),
        compounding: fields.parse_optional("compounding", compounding)?.unwrap_or(Compounding::WhenPosted),
        posting: posting.unwrap_or(InterestPostingSchedule {
            every: PostingEvery::End,
            last_day: None,
            booked: None,
        }),
        rounding,
        whole_units: fields
            .parse_optional("whole_units", |json, path| parse_interest_bearing_unit(json, path, currency))?
            .flatten(),
        overdraft,
        withholding: taxes.next(),
        term: fields.parse_optional("term", parse_deposit_duration)?,
        early,
        after_maturity: fields.parse_optional("after_maturity", parse_post_maturity_terms)?,
        backdated: fields.parse_optional("backdated", backdated)?.unwrap_or(Backdated::Rebook),
        further_taxes: taxes.collect(),
        charged_overdraft: charged_overdraft.unwrap_or(ChargedOverdraft::BeyondFree),
        year_ends_in: year_ends_in.flatten(),
        held_rates: held_rates.unwrap_or_default(),
        introductory: fields
            .parse_optional("introductory", |json, path| parse_introductory_rates(json, path, currency))?,
    })
}

/// Returns the default day count. Interest on a month's lowest balance is one twelfth of the annual interest.
fn default_day_count(balance: BalanceRule) -> DepositDayCount {
    match balance {
        BalanceRule::EndOfDay | BalanceRule::Average => DepositDayCount::Days(DayCount::Actual365),
        BalanceRule::LowestFrom10th | BalanceRule::HalfMonths => DepositDayCount::Days(DayCount::Thirty360),
    }
}

fn parse_balance_movements(
    json: &Json,
    path: &FieldPath,
    currency: Currency,
) -> Result<Vec<Movement>, FieldError> {
    parse_each(json, path, |json, path| {
        let fields = ObjectFields::from_json(json, path, &["on", "amount", "booked_on"])?;
        Ok(Movement {
            on: fields.parse_required("on", parse_date)?,
            amount: fields.parse_required("amount", |json, path| parse_signed_money(json, path, currency))?,
            booked_on: fields.parse_optional("booked_on", parse_date)?,
        })
    })
}

/// Parses a signed amount of money.
fn parse_signed_money(json: &Json, path: &FieldPath, currency: Currency) -> Result<i128, FieldError> {
    let example = Money::new(1_000_000).display(currency.decimals()).to_string();
    let digits = parse_decimal_digits(json, path, &format!("\"{example}\" or \"-{example}\""))?;
    let (amount, sign) = digits.strip_prefix('-').map_or((digits, 1), |amount| (amount, -1));
    let minor = Money::parse(amount, currency.decimals()).and_then(|money| i128::try_from(money.get()).ok());
    minor.map(|minor| sign * minor).ok_or_else(|| {
        path.field_error(format!(
            "'{digits}' is not a valid {currency} amount; write it like \"{example}\", or \
             \"-{example}\" for a withdrawal, with at most {} decimals",
            currency.decimals()
        ))
    })
}

fn parse_annual_rate(json: &Json, path: &FieldPath) -> Result<AnnualRate, FieldError> {
    let digits = parse_decimal_digits(json, path, "\"2.5\"")?;
    AnnualRate::parse(digits).ok_or_else(|| {
        path.field_error(format!(
            "'{digits}' is not a rate; write it like \"2.5\" or \"-0.5\", from -100 to 10000"
        ))
    })
}

/// Parses either `annual_rate` or `tiers`.
fn parse_rates(fields: &ObjectFields, currency: Currency) -> Result<Option<Vec<Tier>>, FieldError> {
    let tiers = fields.parse_optional("tiers", |json, path| parse_tiers(json, path, currency))?;
    match (fields.parse_optional("annual_rate", parse_annual_rate)?, tiers) {
        (Some(annual_rate), None) => Ok(Some(vec![Tier { above: Money::ZERO, annual_rate }])),
        (None, tiers) => Ok(tiers),
        (Some(_), Some(_)) => {
            Err(fields.path_of("tiers").field_error("cannot be combined with annual_rate; specify only one"))
        }
    }
}

fn parse_tiers(json: &Json, path: &FieldPath, currency: Currency) -> Result<Vec<Tier>, FieldError> {
    let mut tiers = parse_each(json, path, |json, path| {
        let fields = ObjectFields::from_json(json, path, &["above", "annual_rate"])?;
        Ok(Tier {
            above: fields
                .parse_optional("above", |json, path| parse_money(json, path, currency))?
                .unwrap_or(Money::ZERO),
            annual_rate: fields.parse_required("annual_rate", parse_annual_rate)?,
        })
    })?;
    tiers.sort_by_key(|tier| tier.above);
    Ok(tiers)
}

fn parse_rate_changes(
    json: &Json,
    path: &FieldPath,
    currency: Currency,
) -> Result<Vec<RateChange>, FieldError> {
    let mut changes = parse_each(json, path, |json, path| {
        let fields = ObjectFields::from_json(json, path, &["on", "annual_rate", "tiers"])?;
        let tiers = parse_rates(&fields, currency)?;
        Ok(RateChange {
            on: fields.parse_required("on", parse_date)?,
            tiers: tiers
                .ok_or_else(|| path.field("annual_rate").field_error("is missing; specify it or tiers"))?,
        })
    })?;
    changes.sort_by_key(|change| change.on);
    Ok(changes)
}

fn parse_minimum_balance(
    json: &Json,
    path: &FieldPath,
    currency: Currency,
) -> Result<MinimumBalance, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["amount", "by"])?;
    Ok(MinimumBalance {
        amount: fields.parse_required("amount", |json, path| parse_money(json, path, currency))?,
        by: fields.parse_optional("by", minimum_by)?.unwrap_or(MinimumBy::Day),
    })
}

/// Parses a day count convention by its name or a common alias, or `months`.
fn parse_day_count(json: &Json, path: &FieldPath) -> Result<DepositDayCount, FieldError> {
    DepositDayCount::from_name(parse_string(json, path)?).ok_or_else(|| {
        let known: Vec<&str> = DayCount::ALL.iter().map(|choice| choice.name()).collect();
        path.field_error(format!("must be one of {}, months", known.join(", ")))
    })
}

/// Parses the interest posting schedule and the month in which the posting year ends.
fn parse_posting_schedule(
    json: &Json,
    path: &FieldPath,
) -> Result<(InterestPostingSchedule, Option<u8>), FieldError> {
    let fields = ObjectFields::from_json(json, path, &["every", "last_day", "booked", "year_ends_in"])?;
    let parse_u8 = |name: &str, message: &str| {
        fields.parse_optional(name, |json, path| {
            let number: u16 = parse_integer(json, path)?;
            u8::try_from(number).map_err(|_| path.field_error(message))
        })
    };
    let posting = InterestPostingSchedule {
        every: fields.parse_required("every", posting_every)?,
        last_day: parse_u8("last_day", "must be a day of the month, from 1 to 31")?,
        booked: fields.parse_optional("booked", booked)?,
    };
    Ok((posting, parse_u8("year_ends_in", "must be a month, from 1 to 12")?))
}

/// Parses a rounding unit, which may be finer than the currency's minor unit.
fn parse_rounding_unit(
    json: &Json,
    path: &FieldPath,
    currency: Currency,
) -> Result<RoundingUnit, FieldError> {
    let digits = parse_decimal_digits(json, path, "\"0.01\"")?;
    RoundingUnit::parse(digits, currency.decimals()).ok_or_else(|| {
        path.field_error(format!(
            "'{digits}' is not a valid rounding unit; write it like \"0.01\", with at most 9 decimals"
        ))
    })
}

/// Parses the rounding of interest or tax: either a mode, or an object with a mode, a unit and the step at
/// which to round.
fn parse_rounding(
    json: &Json,
    path: &FieldPath,
    currency: Currency,
    fallback: RoundingMode,
) -> Result<InterestRounding, FieldError> {
    if let Json::Text(_) = json {
        return Ok(InterestRounding {
            mode: rounding_mode(json, path)?,
            to: RoundingUnit::MINOR,
            each: RoundedEach::Posting,
        });
    }
    let fields = ObjectFields::from_json(json, path, &["mode", "to", "each"])?;
    Ok(InterestRounding {
        mode: fields.parse_optional("mode", rounding_mode)?.unwrap_or(fallback),
        to: fields
            .parse_optional("to", |json, path| parse_rounding_unit(json, path, currency))?
            .unwrap_or(RoundingUnit::MINOR),
        each: fields.parse_optional("each", rounded_each)?.unwrap_or(RoundedEach::Posting),
    })
}

/// Parses the unit whose whole multiples earn interest: an amount, or `true` for one major unit.
fn parse_interest_bearing_unit(
    json: &Json,
    path: &FieldPath,
    currency: Currency,
) -> Result<Option<Money>, FieldError> {
    match json {
        Json::Boolean(false) => Ok(None),
        Json::Boolean(true) => Ok(Money::parse("1", currency.decimals())),
        Json::Null | Json::Number(_) | Json::Text(_) | Json::List(_) | Json::Object(_) => {
            parse_money(json, path, currency).map(Some)
        }
    }
}

/// Parses the overdraft rate and the part of a negative balance that it applies to.
fn parse_overdraft(
    json: &Json,
    path: &FieldPath,
    currency: Currency,
) -> Result<(Overdraft, ChargedOverdraft), FieldError> {
    let fields = ObjectFields::from_json(json, path, &["annual_rate", "free", "charged"])?;
    let overdraft = Overdraft {
        annual_rate: fields.parse_required("annual_rate", parse_annual_rate)?,
        free: fields
            .parse_optional("free", |json, path| parse_money(json, path, currency))?
            .unwrap_or(Money::ZERO),
    };
    let charged = fields.parse_optional("charged", charged_overdraft)?;
    Ok((overdraft, charged.unwrap_or(ChargedOverdraft::BeyondFree)))
}

/// Parses the introductory rates for the first months.
fn parse_introductory_rates(
    json: &Json,
    path: &FieldPath,
    currency: Currency,
) -> Result<IntroductoryRates, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["months", "annual_rate", "tiers"])?;
    let tiers = parse_rates(&fields, currency)?;
    Ok(IntroductoryRates {
        months: fields.parse_required("months", parse_integer)?,
        tiers: tiers
            .ok_or_else(|| path.field("annual_rate").field_error("is missing; specify it or tiers"))?,
    })
}

/// Parses one withholding tax or a list of them. Each tax is rounded separately.
fn parse_withholdings(
    json: &Json,
    path: &FieldPath,
    currency: Currency,
    fallback: InterestRounding,
) -> Result<Vec<Withholding>, FieldError> {
    if !matches!(json, Json::List(_)) {
        return Ok(vec![parse_withholding(json, path, currency, fallback)?]);
    }
    parse_each(json, path, |json, path| parse_withholding(json, path, currency, fallback))
}

/// Parses a withholding tax. It is rounded like interest unless it specifies its own rounding: a mode, or a
/// mode and a unit.
fn parse_withholding(
    json: &Json,
    path: &FieldPath,
    currency: Currency,
    fallback: InterestRounding,
) -> Result<Withholding, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["percent", "rounding"])?;
    let specified = fields
        .parse_optional("rounding", |json, path| parse_rounding(json, path, currency, fallback.mode))?;
    let (mode, to) =
        specified.map_or((fallback.mode, RoundingUnit::MINOR), |specified| (specified.mode, specified.to));
    Ok(Withholding { percent: fields.parse_required("percent", parse_percent)?, mode, to })
}

fn parse_deposit_duration(json: &Json, path: &FieldPath) -> Result<Term, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["months", "matures_on"])?;
    match (fields.parse_optional("months", parse_integer)?, fields.parse_optional("matures_on", parse_date)?)
    {
        (Some(months), None) => Ok(Term::Months(months)),
        (None, Some(day)) => Ok(Term::MaturesOn(day)),
        (None, None) => Err(path.field("months").field_error("is missing; specify it or matures_on")),
        (Some(_), Some(_)) => {
            Err(path.field("matures_on").field_error("cannot be combined with months; specify only one"))
        }
    }
}

/// Parses rates that depend on how long the deposit was held.
fn parse_holding_period_rates(json: &Json, path: &FieldPath) -> Result<Vec<HoldingPeriodRate>, FieldError> {
    parse_each(json, path, |json, path| {
        let fields = ObjectFields::from_json(json, path, &["months", "annual_rate"])?;
        Ok(HoldingPeriodRate {
            months: fields.parse_required("months", parse_integer)?,
            annual_rate: fields.parse_required("annual_rate", parse_annual_rate)?,
        })
    })
}

/// Parses the early withdrawal terms and the rates by holding period.
fn parse_early_withdrawal(
    json: &Json,
    path: &FieldPath,
    currency: Currency,
) -> Result<(EarlyWithdrawalTerms, Vec<HoldingPeriodRate>), FieldError> {
    let fields =
        ObjectFields::from_json(json, path, &["way", "annual_rate", "less", "days", "part", "held_rates"])?;
    let mut held_rates = fields.parse_optional("held_rates", parse_holding_period_rates)?.unwrap_or_default();
    held_rates.sort_by_key(|held| held.months);
    let early = EarlyWithdrawalTerms {
        way: fields.parse_required("way", early_way)?,
        annual_rate: fields.parse_optional("annual_rate", parse_annual_rate)?,
        less: fields.parse_optional("less", parse_annual_rate)?.unwrap_or(AnnualRate::ZERO),
        days: fields.parse_optional("days", parse_integer)?.unwrap_or(0),
        part: fields.parse_optional("part", |json, path| parse_money(json, path, currency))?,
    };
    Ok((early, held_rates))
}

fn parse_post_maturity_terms(json: &Json, path: &FieldPath) -> Result<AfterMaturity, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["annual_rate", "on"])?;
    Ok(AfterMaturity {
        annual_rate: fields.parse_required("annual_rate", parse_annual_rate)?,
        on: fields.parse_optional("on", matured_on)?.unwrap_or(MaturedOn::Deposit),
    })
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
