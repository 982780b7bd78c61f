//! Deposits in JSON: their terms, by the names that a deposit product has, and their movements.
//!
//! Money is in major units and may be below zero where it can go; rates are per cent. Both are strings, or JSON numbers in
//! the digits that they were written with.

use crate::fields::each;
use crate::terms::{Fields, choices, currency, day, figure, money, percent, rounding_mode};
use crate::{Json, Path, Wrong, integer, text};
use fen_deposits::{
    AfterMaturity, AnnualRate, Backdated, BalanceRule, Booked, ChangeRule, ChargedOverdraft, Compounding,
    Counting, Deposit, DepositTerms, Early, EarlyWay, HeldRate, InterestRounding, IntroductoryRates,
    MaturedOn, Minimum, MinimumBy, Movement, Overdraft, Posting, PostingEvery, RateChange, RoundedEach,
    RoundingUnit, Term, Tier, TierRule, Withholding,
};
use fen_terms::{Currency, DayCount, Money, RoundingMode};

/// Every field that a deposit has.
pub(crate) const FIELDS: [&str; 24] = [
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

/// A deposit, and the currency that its money is in.
pub fn deposit(json: &Json) -> Result<(Deposit, Currency), Wrong> {
    let fields = Fields::of(json, &Path::Line, &FIELDS)?;
    let currency = fields.must("currency", currency)?;
    let opened_on = fields.must("opened_on", day)?;
    let terms = terms(&fields, currency)?;
    let closed_on = fields.may("closed_on", day)?;
    let mut deposit = Deposit {
        opened_on,
        through: opened_on,
        closed_on,
        movements: fields.must("movements", |json, at| movements(json, at, currency))?,
        terms,
    };
    // A deposit that was closed, or that matures, says by that how long it earns.
    let is_partial = deposit.terms.early.is_some_and(|early| early.part.is_some());
    let closed_on = closed_on.filter(|_| !is_partial);
    let through = fields.may("through", day)?.or(closed_on).or_else(|| deposit.matures_on());
    let is_over = |day: &fen_terms::Day| deposit.terms.term.is_some() && *day <= opened_on;
    if deposit.terms.term.is_some() && deposit.matures_on().as_ref().is_none_or(is_over) {
        return Err(Path::Line.field("term").wrong("must end after opened_on, and by 2200-12-31"));
    }
    deposit.through = through.ok_or_else(|| Path::Line.field("through").wrong("is missing"))?;
    Ok((deposit, currency))
}

/// The terms that a deposit, or a product, states.
pub(crate) fn terms(fields: &Fields, currency: Currency) -> Result<DepositTerms, Wrong> {
    let balance = fields.may("balance", balance_rule)?.unwrap_or(BalanceRule::EndOfDay);
    let rounding = fields
        .may("rounding", |json, at| rounding(json, at, currency, RoundingMode::HalfUp))?
        .unwrap_or(InterestRounding {
            mode: RoundingMode::HalfUp,
            to: RoundingUnit::MINOR,
            each: RoundedEach::Posting,
        });
    let posting = fields.may("posting", posting)?;
    let (posting, year_ends_in) = posting.unzip();
    let overdraft = fields.may("overdraft", |json, at| overdraft(json, at, currency))?;
    let (overdraft, charged_overdraft) = overdraft.unzip();
    let (early, held_rates) = fields.may("early", |json, at| early(json, at, currency))?.unzip();
    let taxes = fields.may("withholding", |json, at| withholdings(json, at, currency, rounding))?;
    let mut taxes = taxes.unwrap_or_default().into_iter();
    let rates = rates(fields, currency)?;
    // An account may earn nothing and still cost something.
    let nothing = || overdraft.map(|_| vec![Tier { above: Money::ZERO, annual_rate: AnnualRate::ZERO }]);
    Ok(DepositTerms {
        tiers: rates
            .or_else(nothing)
            .ok_or_else(|| fields.at("annual_rate").wrong("is missing; state it or tiers"))?,
        tier_rule: fields.may("tier_rule", tier_rule)?.unwrap_or(TierRule::WholeBalance),
        changes: fields.may("changes", |json, at| changes(json, at, currency))?.unwrap_or_default(),
        change_rule: fields.may("change_rule", change_rule)?.unwrap_or(ChangeRule::ByDays),
        balance,
        minimum: fields.may("minimum", |json, at| minimum(json, at, currency))?,
        day_count: fields.may("day_count", counting)?.unwrap_or(usual_count(balance)),
        compounding: fields.may("compounding", compounding)?.unwrap_or(Compounding::WhenPosted),
        posting: posting.unwrap_or(Posting { every: PostingEvery::End, last_day: None, booked: None }),
        rounding,
        whole_units: fields.may("whole_units", |json, at| whole_units(json, at, currency))?.flatten(),
        overdraft,
        withholding: taxes.next(),
        term: fields.may("term", term)?,
        early,
        after_maturity: fields.may("after_maturity", after_maturity)?,
        backdated: fields.may("backdated", backdated)?.unwrap_or(Backdated::Rebook),
        further_taxes: taxes.collect(),
        charged_overdraft: charged_overdraft.unwrap_or(ChargedOverdraft::BeyondFree),
        year_ends_in: year_ends_in.flatten(),
        held_rates: held_rates.unwrap_or_default(),
        introductory: fields.may("introductory", |json, at| introductory(json, at, currency))?,
    })
}

/// What a month's lowest balance earns is a twelfth of the year's, unless another day count is stated.
fn usual_count(balance: BalanceRule) -> Counting {
    match balance {
        BalanceRule::EndOfDay | BalanceRule::Average => Counting::Days(DayCount::Actual365),
        BalanceRule::LowestFrom10th | BalanceRule::HalfMonths => Counting::Days(DayCount::Thirty360),
    }
}

fn movements(json: &Json, at: &Path, currency: Currency) -> Result<Vec<Movement>, Wrong> {
    each(json, at, |json, at| {
        let fields = Fields::of(json, at, &["on", "amount", "booked_on"])?;
        Ok(Movement {
            on: fields.must("on", day)?,
            amount: fields.must("amount", |json, at| signed_money(json, at, currency))?,
            booked_on: fields.may("booked_on", day)?,
        })
    })
}

/// Money that may be below zero.
fn signed_money(json: &Json, at: &Path, currency: Currency) -> Result<i128, Wrong> {
    let example = Money::new(1_000_000).display(currency.decimals()).to_string();
    let digits = figure(json, at, &format!("\"{example}\" or \"-{example}\""))?;
    let (amount, sign) = digits.strip_prefix('-').map_or((digits, 1), |amount| (amount, -1));
    let minor = Money::parse(amount, currency.decimals()).and_then(|money| i128::try_from(money.get()).ok());
    minor.map(|minor| sign * minor).ok_or_else(|| {
        at.wrong(format!(
            "'{digits}' is not an amount of {currency}; write it like \"{example}\", or \"-{example}\" for a withdrawal, {} decimals at most",
            currency.decimals()
        ))
    })
}

fn annual_rate(json: &Json, at: &Path) -> Result<AnnualRate, Wrong> {
    let digits = figure(json, at, "\"2.5\"")?;
    AnnualRate::parse(digits).ok_or_else(|| {
        at.wrong(format!("'{digits}' is not a rate; write it like \"2.5\" or \"-0.5\", from -100 to 10000"))
    })
}

/// `annual_rate`, or `tiers`.
fn rates(fields: &Fields, currency: Currency) -> Result<Option<Vec<Tier>>, Wrong> {
    let tiers = fields.may("tiers", |json, at| tiers(json, at, currency))?;
    match (fields.may("annual_rate", annual_rate)?, tiers) {
        (Some(annual_rate), None) => Ok(Some(vec![Tier { above: Money::ZERO, annual_rate }])),
        (None, tiers) => Ok(tiers),
        (Some(_), Some(_)) => Err(fields.at("tiers").wrong("is given beside annual_rate; state one")),
    }
}

fn tiers(json: &Json, at: &Path, currency: Currency) -> Result<Vec<Tier>, Wrong> {
    let mut tiers = each(json, at, |json, at| {
        let fields = Fields::of(json, at, &["above", "annual_rate"])?;
        Ok(Tier {
            above: fields.may("above", |json, at| money(json, at, currency))?.unwrap_or(Money::ZERO),
            annual_rate: fields.must("annual_rate", annual_rate)?,
        })
    })?;
    tiers.sort_by_key(|tier| tier.above);
    Ok(tiers)
}

fn changes(json: &Json, at: &Path, currency: Currency) -> Result<Vec<RateChange>, Wrong> {
    let mut changes = each(json, at, |json, at| {
        let fields = Fields::of(json, at, &["on", "annual_rate", "tiers"])?;
        let tiers = rates(&fields, currency)?;
        Ok(RateChange {
            on: fields.must("on", day)?,
            tiers: tiers.ok_or_else(|| at.field("annual_rate").wrong("is missing; state it or tiers"))?,
        })
    })?;
    changes.sort_by_key(|change| change.on);
    Ok(changes)
}

fn minimum(json: &Json, at: &Path, currency: Currency) -> Result<Minimum, Wrong> {
    let fields = Fields::of(json, at, &["amount", "by"])?;
    Ok(Minimum {
        amount: fields.must("amount", |json, at| money(json, at, currency))?,
        by: fields.may("by", minimum_by)?.unwrap_or(MinimumBy::Day),
    })
}

/// A day count, by its own or another common name, or `months`.
fn counting(json: &Json, at: &Path) -> Result<Counting, Wrong> {
    Counting::from_name(text(json, at)?).ok_or_else(|| {
        let known: Vec<&str> = DayCount::ALL.iter().map(|choice| choice.name()).collect();
        at.wrong(format!("must be one of {}, months", known.join(", ")))
    })
}

/// When interest is posted, and the month in which a posting year ends.
fn posting(json: &Json, at: &Path) -> Result<(Posting, Option<u8>), Wrong> {
    let fields = Fields::of(json, at, &["every", "last_day", "booked", "year_ends_in"])?;
    let small = |name: &str, what: &str| {
        fields.may(name, |json, at| {
            let number: u16 = integer(json, at)?;
            u8::try_from(number).map_err(|_| at.wrong(what))
        })
    };
    let posting = Posting {
        every: fields.must("every", posting_every)?,
        last_day: small("last_day", "must be a day of the month, from 1 to 31")?,
        booked: fields.may("booked", booked)?,
    };
    Ok((posting, small("year_ends_in", "must be a month, from 1 to 12")?))
}

/// What is rounded to, which may be finer than the currency's minor unit.
fn unit(json: &Json, at: &Path, currency: Currency) -> Result<RoundingUnit, Wrong> {
    let digits = figure(json, at, "\"0.01\"")?;
    RoundingUnit::parse(digits, currency.decimals()).ok_or_else(|| {
        at.wrong(format!("'{digits}' is nothing to round to; write it like \"0.01\", 9 decimals at most"))
    })
}

/// How interest or tax becomes money: a mode, or a mode, a unit and what is rounded.
fn rounding(
    json: &Json,
    at: &Path,
    currency: Currency,
    usual: RoundingMode,
) -> Result<InterestRounding, Wrong> {
    if let Json::Text(_) = json {
        return Ok(InterestRounding {
            mode: rounding_mode(json, at)?,
            to: RoundingUnit::MINOR,
            each: RoundedEach::Posting,
        });
    }
    let fields = Fields::of(json, at, &["mode", "to", "each"])?;
    Ok(InterestRounding {
        mode: fields.may("mode", rounding_mode)?.unwrap_or(usual),
        to: fields.may("to", |json, at| unit(json, at, currency))?.unwrap_or(RoundingUnit::MINOR),
        each: fields.may("each", rounded_each)?.unwrap_or(RoundedEach::Posting),
    })
}

/// `true` for whole major units, or the amount whose multiples earn.
fn whole_units(json: &Json, at: &Path, currency: Currency) -> Result<Option<Money>, Wrong> {
    match json {
        Json::Boolean(false) => Ok(None),
        Json::Boolean(true) => Ok(Money::parse("1", currency.decimals())),
        Json::Null | Json::Number(_) | Json::Text(_) | Json::List(_) | Json::Object(_) => {
            money(json, at, currency).map(Some)
        }
    }
}

/// What a balance below zero costs, and what of it is charged.
fn overdraft(json: &Json, at: &Path, currency: Currency) -> Result<(Overdraft, ChargedOverdraft), Wrong> {
    let fields = Fields::of(json, at, &["annual_rate", "free", "charged"])?;
    let overdraft = Overdraft {
        annual_rate: fields.must("annual_rate", annual_rate)?,
        free: fields.may("free", |json, at| money(json, at, currency))?.unwrap_or(Money::ZERO),
    };
    let charged = fields.may("charged", charged_overdraft)?;
    Ok((overdraft, charged.unwrap_or(ChargedOverdraft::BeyondFree)))
}

/// Rates of the first months.
fn introductory(json: &Json, at: &Path, currency: Currency) -> Result<IntroductoryRates, Wrong> {
    let fields = Fields::of(json, at, &["months", "annual_rate", "tiers"])?;
    let tiers = rates(&fields, currency)?;
    Ok(IntroductoryRates {
        months: fields.must("months", integer)?,
        tiers: tiers.ok_or_else(|| at.field("annual_rate").wrong("is missing; state it or tiers"))?,
    })
}

/// One tax, or a list of them, each of which is rounded by itself.
fn withholdings(
    json: &Json,
    at: &Path,
    currency: Currency,
    usual: InterestRounding,
) -> Result<Vec<Withholding>, Wrong> {
    if !matches!(json, Json::List(_)) {
        return Ok(vec![withholding(json, at, currency, usual)?]);
    }
    each(json, at, |json, at| withholding(json, at, currency, usual))
}

/// Tax is rounded as interest is, unless it has a rounding of its own: a mode, or a mode and a unit.
fn withholding(
    json: &Json,
    at: &Path,
    currency: Currency,
    usual: InterestRounding,
) -> Result<Withholding, Wrong> {
    let fields = Fields::of(json, at, &["percent", "rounding"])?;
    let own = fields.may("rounding", |json, at| rounding(json, at, currency, usual.mode))?;
    let (mode, to) = own.map_or((usual.mode, RoundingUnit::MINOR), |own| (own.mode, own.to));
    Ok(Withholding { percent: fields.must("percent", percent)?, mode, to })
}

fn term(json: &Json, at: &Path) -> Result<Term, Wrong> {
    let fields = Fields::of(json, at, &["months", "matures_on"])?;
    match (fields.may("months", integer)?, fields.may("matures_on", day)?) {
        (Some(months), None) => Ok(Term::Months(months)),
        (None, Some(day)) => Ok(Term::MaturesOn(day)),
        (None, None) => Err(at.field("months").wrong("is missing; state it or matures_on")),
        (Some(_), Some(_)) => Err(at.field("matures_on").wrong("is given beside months; state one")),
    }
}

/// Rates by the time that a deposit was held.
fn held_rates(json: &Json, at: &Path) -> Result<Vec<HeldRate>, Wrong> {
    each(json, at, |json, at| {
        let fields = Fields::of(json, at, &["months", "annual_rate"])?;
        Ok(HeldRate {
            months: fields.must("months", integer)?,
            annual_rate: fields.must("annual_rate", annual_rate)?,
        })
    })
}

/// What a deposit earns that is taken out early, and the rates of the time that it was held.
fn early(json: &Json, at: &Path, currency: Currency) -> Result<(Early, Vec<HeldRate>), Wrong> {
    let fields = Fields::of(json, at, &["way", "annual_rate", "less", "days", "part", "held_rates"])?;
    let mut held_rates = fields.may("held_rates", held_rates)?.unwrap_or_default();
    held_rates.sort_by_key(|held| held.months);
    let early = Early {
        way: fields.must("way", early_way)?,
        annual_rate: fields.may("annual_rate", annual_rate)?,
        less: fields.may("less", annual_rate)?.unwrap_or(AnnualRate::ZERO),
        days: fields.may("days", integer)?.unwrap_or(0),
        part: fields.may("part", |json, at| money(json, at, currency))?,
    };
    Ok((early, held_rates))
}

fn after_maturity(json: &Json, at: &Path) -> Result<AfterMaturity, Wrong> {
    let fields = Fields::of(json, at, &["annual_rate", "on"])?;
    Ok(AfterMaturity {
        annual_rate: fields.must("annual_rate", annual_rate)?,
        on: fields.may("on", matured_on)?.unwrap_or(MaturedOn::Deposit),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse;

    const PLAIN: &str = r#"{"currency":"CNY","opened_on":"2026-01-05","through":"2026-07-01","annual_rate":"0.35",
        "movements":[{"on":"2026-01-05","amount":"10000.00"},{"on":"2026-04-10","amount":"-4000"}]}"#;

    fn read(text: &str) -> Result<(Deposit, Currency), Wrong> {
        deposit(&parse(text).unwrap())
    }

    #[test]
    fn a_plain_deposit_is_read() {
        let (deposit, currency) = read(PLAIN).unwrap();
        assert_eq!(currency.code(), "CNY");
        let amounts: Vec<i128> = deposit.movements.iter().map(|movement| movement.amount).collect();
        assert_eq!(amounts, [1_000_000, -400_000]);
        assert_eq!(deposit.terms, DepositTerms::simple(AnnualRate::parse("0.35").unwrap()));
    }

    #[test]
    fn what_is_not_stated_follows_from_the_rest() {
        let with = |more: &str| read(&PLAIN.replace("\"through\":\"2026-07-01\"", more)).unwrap().0;
        assert_eq!(with("\"closed_on\":\"2026-05-01\"").through.to_string(), "2026-05-01");
        assert_eq!(with("\"term\":{\"months\":12}").through.to_string(), "2027-01-05");
        let lowest = with("\"through\":\"2026-07-01\",\"balance\":\"lowest_from_10th\"");
        assert_eq!(lowest.terms.day_count, Counting::Days(DayCount::Thirty360));
        let overdrawn = PLAIN.replace("\"annual_rate\":\"0.35\"", "\"overdraft\":{\"annual_rate\":\"12\"}");
        assert_eq!(read(&overdrawn).unwrap().0.terms.tiers[0].annual_rate, AnnualRate::ZERO);
        let tiers = "\"tiers\":[{\"above\":\"500\",\"annual_rate\":\"2\"},{\"annual_rate\":\"1\"}]";
        let tiers = read(&PLAIN.replace("\"annual_rate\":\"0.35\"", tiers)).unwrap().0.terms.tiers;
        assert_eq!(tiers.iter().map(|tier| tier.above.get()).collect::<Vec<_>>(), [0, 50_000]);
        let whole = |value: &str| {
            with(&format!("\"through\":\"2026-07-01\",\"whole_units\":{value}")).terms.whole_units
        };
        assert_eq!((whole("true"), whole("false")), (Some(Money::new(100)), None));
        assert_eq!(whole("\"10\""), Some(Money::new(1_000)));
        let rounding = with("\"through\":\"2026-07-01\",\"rounding\":\"down\"").terms.rounding;
        assert_eq!((rounding.mode, rounding.to), (RoundingMode::Down, RoundingUnit::MINOR));
    }

    #[test]
    fn every_mistake_is_named_by_its_path() {
        let with = |from: &str, to: &str| {
            assert!(PLAIN.contains(from), "{from}");
            read(&PLAIN.replace(from, to)).unwrap_err().field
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
