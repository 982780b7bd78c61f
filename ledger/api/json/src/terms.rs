//! Loan terms in JSON: converts the names that users write to the types used in calculations.
//!
//! Money is in major units in a file of terms, and in minor units in a product or a loan. Rates are in percent.

use crate::read::{And, Object, Units};
use crate::values::{self, CurrencyCode, Date, Named, Percentage, TermsMoney};
use crate::{FieldError, FieldPath, Json, parse_string};
use fen_book::loan::product::SpecifiedTerms;
use fen_terms::{
    Accrual, Amortisation, Currency, Day, DayCount, Draw, Fee, FlatBase, InterestMethod, LaterDraws, Percent,
    PeriodUnit, Rate, RoundingMode, Terms, Timing,
};
use schemars::JsonSchema;
use serde::Deserialize;

/// The terms that a product specifies or leaves to each loan.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct LoanTerms {
    /// In percent per year; excludes `daily_rate`.
    annual_rate: Option<Percentage>,
    /// In percent per day.
    daily_rate: Option<Percentage>,
    /// The number of instalments.
    periods: Option<u16>,
    period: Option<Period>,
    first_due_on: Option<Date>,
    /// The due dates, instead of `periods`.
    due_dates: Option<Vec<Date>>,
    amortisation: Option<Named<Amortisation>>,
    interest: Option<Named<InterestMethod>>,
    interest_accrual: Option<Named<Accrual>>,
    day_count: Option<Named<DayCount>>,
    rounding: Option<Rounding>,
    down_payment_percent: Option<Percentage>,
    flat_base: Option<Named<FlatBase>>,
    grace: Option<Grace>,
    later_draws: Option<Named<LaterDraws>>,
}

/// The interval between instalments.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct Period {
    unit: Named<PeriodUnit>,
    /// Defaults to 1.
    every: Option<u16>,
}

impl From<Period> for fen_terms::Period {
    fn from(period: Period) -> Self {
        Self { unit: period.unit.0, every: period.every.unwrap_or(1) }
    }
}

/// The rounding of a loan's amounts.
#[derive(Deserialize, JsonSchema)]
struct Rounding {
    mode: Named<RoundingMode>,
    /// The rounding unit.
    to: TermsMoney,
    /// The rounding unit of the regular instalment.
    instalment_to: Option<TermsMoney>,
}

/// Grace periods, in instalments.
#[derive(Deserialize, JsonSchema)]
struct Grace {
    principal: Option<u16>,
    interest: Option<u16>,
    interest_free: Option<u16>,
}

impl TryFrom<LoanTerms> for SpecifiedTerms {
    type Error = FieldError;

    fn try_from(terms: LoanTerms) -> Result<Self, FieldError> {
        Ok(Self {
            rate: annual_or_daily_rate(terms.annual_rate, terms.daily_rate)?,
            periods: terms.periods,
            period: terms.period.map(Into::into),
            first_due_on: terms.first_due_on.map(|day| day.0),
            due_dates: terms.due_dates.map(|days| days.into_iter().map(|day| day.0).collect()),
            amortisation: terms.amortisation.map(|choice| choice.0),
            interest: terms.interest.map(|choice| choice.0),
            accrual: terms.interest_accrual.map(|choice| choice.0),
            day_count: terms.day_count.map(|choice| choice.0),
            rounding: terms.rounding.map(|rounding| fen_terms::Rounding {
                mode: rounding.mode.0,
                to: rounding.to.into(),
                instalment_to: rounding.instalment_to.map(Into::into),
            }),
            down_payment: terms.down_payment_percent.map(|share| share.0),
            flat_base: terms.flat_base.map(|choice| choice.0),
            grace: terms.grace.map(|grace| fen_terms::Grace {
                principal: grace.principal.unwrap_or_default(),
                interest: grace.interest.unwrap_or_default(),
                interest_free: grace.interest_free.unwrap_or_default(),
            }),
            later_draws: terms.later_draws.map(|choice| choice.0),
        })
    }
}

/// Returns the rate in the fields `annual_rate` and `daily_rate`, of which at most one may be given.
pub(crate) fn annual_or_daily_rate(
    annual: Option<Percentage>,
    daily: Option<Percentage>,
) -> Result<Option<Rate>, FieldError> {
    if annual.is_some() && daily.is_some() {
        return Err(FieldError::new("daily_rate", "conflicts with annual_rate; specify only one"));
    }
    Ok(annual.map(|rate| Rate::annual(rate.0)).or(daily.map(|rate| Rate::daily(rate.0))))
}

/// The currency of a file whose amounts are in major units.
#[derive(Deserialize, JsonSchema)]
struct InCurrency {
    currency: CurrencyCode,
}

/// Reads a file that has a `currency`, and amounts in its major units.
pub(crate) fn read_in_currency<T: crate::read::Fields>(json: &Json) -> Result<(T, Currency), FieldError> {
    let mut file = Object::new(json)?;
    if let Ok(InCurrency { currency }) = file.read_part() {
        file.units = Units::Major(currency.0);
    }
    file.read().map(|And(InCurrency { currency }, fields)| (fields, currency.0))
}

/// What a file of terms has besides the [`LoanTerms`].
#[derive(Deserialize, JsonSchema)]
struct LoanAmounts {
    principal: TermsMoney,
    disbursed_on: Date,
    disbursements: Option<Vec<DatedAmount>>,
    fees: Option<Vec<DatedAmount>>,
}

#[derive(Deserialize, JsonSchema)]
struct DatedAmount {
    on: Date,
    amount: TermsMoney,
}

/// Parses loan terms from an object. Also returns the currency of their amounts.
pub fn parse_loan_terms(json: &Json) -> Result<(Terms, Currency), FieldError> {
    let (And(loan, terms), currency) = read_in_currency::<And<LoanAmounts, LoanTerms>>(json)?;
    let terms = SpecifiedTerms::try_from(terms)?;
    let missing = |name| move || FieldError::new(name, "is missing");
    let dated =
        |list: Option<Vec<DatedAmount>>| list.into_iter().flatten().map(|one| (one.on.0, one.amount.into()));
    let terms = Terms {
        principal: loan.principal.into(),
        rate: terms
            .rate
            .ok_or_else(|| FieldError::new("annual_rate", "is missing; specify it or daily_rate"))?,
        timing: instalment_timing(&terms)?,
        amortisation: terms.amortisation.ok_or_else(missing("amortisation"))?,
        interest: terms.interest.ok_or_else(missing("interest"))?,
        accrual: terms.accrual.ok_or_else(missing("interest_accrual"))?,
        day_count: terms.day_count.ok_or_else(missing("day_count"))?,
        disbursed_on: loan.disbursed_on.0,
        rounding: terms.rounding.ok_or_else(missing("rounding"))?,
        down_payment: terms.down_payment,
        flat_base: terms.flat_base.unwrap_or(FlatBase::Financed),
        grace: terms.grace.unwrap_or_default(),
        disbursements: dated(loan.disbursements).map(|(on, amount)| Draw { on, amount }).collect(),
        later_draws: terms.later_draws.unwrap_or(LaterDraws::RemainingTerm),
        fees: dated(loan.fees).map(|(on, amount)| Fee { on, amount }).collect(),
    };
    Ok((terms, currency))
}

fn instalment_timing(terms: &SpecifiedTerms) -> Result<Timing, FieldError> {
    let SpecifiedTerms { periods, period, first_due_on, .. } = *terms;
    let Some(due_dates) = terms.due_dates.clone() else {
        return Ok(Timing::Regular {
            periods: periods.ok_or_else(|| FieldError::new("periods", "is missing"))?,
            period: period.ok_or_else(|| FieldError::new("period", "is missing"))?,
            first_due_on,
        });
    };
    // `due_dates` implies `periods` and `first_due_on`. Both may still be specified if they agree with it.
    if periods.is_some_and(|periods| usize::from(periods) != due_dates.len()) {
        return Err(FieldError::new(
            "periods",
            format!("must be {}, the number of due_dates", due_dates.len()),
        ));
    }
    if first_due_on.is_some() && first_due_on != due_dates.first().copied() {
        return Err(FieldError::new("first_due_on", "must be the first of due_dates"));
    }
    Ok(Timing::Dates { due_dates, period })
}

/// Parses a percentage that is given as a string.
pub fn parse_percent(json: &Json, at: &FieldPath) -> Result<Percent, FieldError> {
    values::parse_percent(parse_string(json, at)?).map_err(|error| at.field_error(error.to_string()))
}

/// Parses a date.
pub fn parse_date(json: &Json, at: &FieldPath) -> Result<Day, FieldError> {
    values::parse_date(parse_string(json, at)?).map_err(|error| at.field_error(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse;
    use fen_terms::Money;

    const BASIC_LOAN_JSON: &str = r#"{"principal":"10000.00","currency":"CNY","annual_rate":"7.2","periods":12,
        "period":{"unit":"month","every":1},"amortisation":"equal_instalment","interest":"declining",
        "interest_accrual":"daily","day_count":"act/365","disbursed_on":"2026-01-31",
        "rounding":{"mode":"half_even","to":"0.01"}}"#;

    fn field_of_parse_error(text: &str) -> String {
        parse_loan_terms(&parse(text).unwrap()).unwrap_err().field
    }

    #[test]
    fn parses_basic_terms() {
        let (terms, currency) = parse_loan_terms(&parse(BASIC_LOAN_JSON).unwrap()).unwrap();
        assert_eq!(currency.code(), "CNY");
        assert_eq!(terms.principal, Money::new(1_000_000));
        assert_eq!(terms.rounding.to, Money::new(1));
        assert!(matches!(terms.timing, Timing::Regular { periods: 12, first_due_on: None, .. }));
    }

    #[test]
    fn null_is_absent_and_periods_may_accompany_due_dates() {
        let text = BASIC_LOAN_JSON.replace(
            "\"periods\":12",
            "\"periods\":2,\"due_dates\":[\"2026-02-28\",\"2026-03-31\"],\"first_due_on\":\"2026-02-28\",\"grace\":null",
        );
        let (terms, _) = parse_loan_terms(&parse(&text).unwrap()).unwrap();
        assert!(matches!(terms.timing, Timing::Dates { due_dates, .. } if due_dates.len() == 2));
        assert_eq!(field_of_parse_error(&BASIC_LOAN_JSON.replace("\"CNY\"", "null")), "currency");
    }

    #[test]
    fn errors_report_the_field_path() {
        let with = |from: &str, to: &str| {
            assert!(BASIC_LOAN_JSON.contains(from), "{from}");
            field_of_parse_error(&BASIC_LOAN_JSON.replace(from, to))
        };
        assert_eq!(with("\"currency\":\"CNY\",", ""), "currency");
        assert_eq!(with("CNY", "cny"), "currency");
        assert_eq!(with("10000.00", "10000.001"), "principal");
        assert_eq!(with("\"10000.00\"", "-1"), "principal");
        assert_eq!(with("\"7.2\"", "\"seven\""), "annual_rate");
        assert_eq!(with("\"annual_rate\":\"7.2\",", ""), "annual_rate");
        assert_eq!(with("\"annual_rate\"", "\"daily_rate\":\"0.02\",\"annual_rate\""), "daily_rate");
        assert_eq!(with("month", "moon"), "period.unit");
        assert_eq!(with("half_even", "half_odd"), "rounding.mode");
        assert_eq!(with("2026-01-31", "2026-02-30"), "disbursed_on");
        assert_eq!(with("act/365", "act/366"), "day_count");
        assert_eq!(with("\"periods\":12", "\"periods\":65536"), "periods");
        assert_eq!(with("\"periods\":12", "\"due_dates\":[\"2026-02-28\"],\"periods\":12"), "periods");
        assert_eq!(with("\"periods\":12", "\"due_dates\":[\"2026-02-28\",\"x\"]"), "due_dates[1]");
        assert_eq!(
            with("\"periods\":12", "\"first_due_on\":\"2026-03-01\",\"due_dates\":[\"2026-02-28\"]"),
            "first_due_on"
        );
        assert_eq!(
            with("\"periods\":12", "\"periods\":12,\"fees\":[{\"on\":\"2026-02-28\"}]"),
            "fees[0].amount"
        );
        assert_eq!(with("\"periods\":12", "\"periods\":12,\"grace\":{\"principle\":1}"), "grace.principle");
        assert_eq!(with("\"periods\":12", "\"periods\":12,\"colour\":1"), "colour");
    }
}
