//! Loan terms in JSON: converts the names that users write to the types used in calculations.
//!
//! Money is in major units with the currency's decimal places, and rates are in percent. Both are strings, so
//! that no intermediate parser converts them to floats. A JSON number is also accepted and is parsed from its
//! literal digits.

use crate::fields::parse_each;
use crate::{FieldError, FieldPath, Json, expect_object, parse_integer, parse_string, unknown_field};
use fen_book::loan::product::SpecifiedTerms;
use fen_terms::{
    Accrual, Amortisation, Currency, Day, DayCount, Draw, Fee, FlatBase, Grace, InterestMethod, LaterDraws,
    Money, Percent, Period, PeriodUnit, Rate, Rounding, RoundingMode, Terms, Timing,
};
use std::borrow::Cow;

/// All fields of loan terms.
const LOAN_TERM_FIELDS: [&str; 20] = [
    "principal",
    "currency",
    "annual_rate",
    "daily_rate",
    "periods",
    "period",
    "due_dates",
    "first_due_on",
    "amortisation",
    "interest",
    "interest_accrual",
    "day_count",
    "disbursed_on",
    "rounding",
    "down_payment_percent",
    "flat_base",
    "grace",
    "disbursements",
    "later_draws",
    "fees",
];

/// Parses loan terms from an object. Also returns the currency of their amounts.
pub fn parse_loan_terms(json: &Json) -> Result<(Terms, Currency), FieldError> {
    let fields = ObjectFields::from_json(json, &FieldPath::Root, &LOAN_TERM_FIELDS)?;
    let currency = fields.parse_required("currency", parse_currency)?;
    let terms = Terms {
        principal: fields.parse_required("principal", |json, at| parse_money(json, at, currency))?,
        rate: parse_rate(&fields)?,
        timing: parse_instalment_timing(&fields)?,
        amortisation: fields.parse_required("amortisation", amortisation)?,
        interest: fields.parse_required("interest", interest)?,
        accrual: fields.parse_required("interest_accrual", accrual)?,
        day_count: fields.parse_required("day_count", parse_day_count_convention)?,
        disbursed_on: fields.parse_required("disbursed_on", parse_date)?,
        rounding: fields.parse_required("rounding", |json, at| {
            parse_rounding(json, at, |json, at| parse_money(json, at, currency))
        })?,
        down_payment: fields.parse_optional("down_payment_percent", parse_percent)?,
        flat_base: fields.parse_optional("flat_base", flat_base)?.unwrap_or(FlatBase::Financed),
        grace: fields.parse_optional("grace", parse_grace_periods)?.unwrap_or_default(),
        disbursements: fields
            .parse_optional("disbursements", |json, at| {
                parse_dated_amounts(json, at, currency, |on, amount| Draw { on, amount })
            })?
            .unwrap_or_default(),
        later_draws: fields.parse_optional("later_draws", later_draws)?.unwrap_or(LaterDraws::RemainingTerm),
        fees: fields
            .parse_optional("fees", |json, at| {
                parse_dated_amounts(json, at, currency, |on, amount| Fee { on, amount })
            })?
            .unwrap_or_default(),
    };
    Ok((terms, currency))
}

/// The terms that a product or one of its loans may specify, under the same field names.
pub const PRODUCT_TERM_FIELDS: [&str; 15] = [
    "annual_rate",
    "daily_rate",
    "periods",
    "period",
    "first_due_on",
    "due_dates",
    "amortisation",
    "interest",
    "interest_accrual",
    "day_count",
    "rounding",
    "down_payment_percent",
    "flat_base",
    "grace",
    "later_draws",
];

/// Parses the fields of [`PRODUCT_TERM_FIELDS`] that an object specifies. Money is in minor units here. An
/// amount with a decimal point can only mean major units, and is parsed that way if the currency is known.
pub fn parse_specified_terms(
    fields: &ObjectFields,
    currency: Option<Currency>,
) -> Result<SpecifiedTerms, FieldError> {
    let rate = if fields.has_field("annual_rate") || fields.has_field("daily_rate") {
        Some(parse_rate(fields)?)
    } else {
        None
    };
    Ok(SpecifiedTerms {
        rate,
        periods: fields.parse_optional("periods", parse_integer)?,
        period: fields.parse_optional("period", parse_period)?,
        first_due_on: fields.parse_optional("first_due_on", parse_date)?,
        due_dates: fields.parse_optional("due_dates", parse_date_list)?,
        amortisation: fields.parse_optional("amortisation", amortisation)?,
        interest: fields.parse_optional("interest", interest)?,
        accrual: fields.parse_optional("interest_accrual", accrual)?,
        day_count: fields.parse_optional("day_count", parse_day_count_convention)?,
        rounding: fields.parse_optional("rounding", |json, at| {
            parse_rounding(json, at, |json, at| parse_minor_units(json, at, currency))
        })?,
        down_payment: fields.parse_optional("down_payment_percent", parse_percent)?,
        flat_base: fields.parse_optional("flat_base", flat_base)?,
        grace: fields.parse_optional("grace", parse_grace_periods)?,
        later_draws: fields.parse_optional("later_draws", later_draws)?,
    })
}

pub(crate) fn parse_minor_units(
    json: &Json,
    at: &FieldPath,
    currency: Option<Currency>,
) -> Result<Money, FieldError> {
    match (json, currency) {
        (Json::Text(text), Some(currency)) if text.contains('.') => parse_money(json, at, currency),
        (Json::Number(digits), Some(currency)) if digits.contains('.') => parse_money(json, at, currency),
        _ => parse_integer(json, at).map(Money::new),
    }
}

/// The fields of one object, checked to contain no unknown name.
pub struct ObjectFields<'j, 'a> {
    fields: &'j [(Cow<'a, str>, Json<'a>)],
    path: &'j FieldPath<'j>,
}

impl<'j, 'a> ObjectFields<'j, 'a> {
    /// Returns the fields of `json`, which must all be in `known`.
    pub fn from_json(
        json: &'j Json<'a>,
        path: &'j FieldPath<'j>,
        known: &[&str],
    ) -> Result<Self, FieldError> {
        let fields = expect_object(json, path)?;
        match fields.iter().find(|(name, _)| !known.contains(&name.as_ref())) {
            Some((name, _)) => Err(unknown_field(&path.field(name), known)),
            None => Ok(Self { fields, path }),
        }
    }

    /// Returns whether a field is present. `null` counts as absent.
    pub fn has_field(&self, name: &str) -> bool {
        self.fields.iter().any(|(field, json)| field == name && *json != Json::Null)
    }

    /// Returns the path of a field, whether or not it is present.
    pub fn path_of<'p>(&'p self, name: &'p str) -> FieldPath<'p> {
        self.path.field(name)
    }

    /// Parses an optional field. `null` counts as absent.
    pub fn parse_optional<T>(
        &self,
        name: &str,
        read: impl FnOnce(&Json, &FieldPath) -> Result<T, FieldError>,
    ) -> Result<Option<T>, FieldError> {
        let field = self.fields.iter().find(|(field, json)| field == name && *json != Json::Null);
        field.map(|(_, json)| read(json, &self.path.field(name))).transpose()
    }

    /// Parses a required field.
    pub fn parse_required<T>(
        &self,
        name: &str,
        read: impl FnOnce(&Json, &FieldPath) -> Result<T, FieldError>,
    ) -> Result<T, FieldError> {
        self.parse_optional(name, read)?.ok_or_else(|| self.path.field(name).field_error("is missing"))
    }
}

/// Defines a parser for each enum whose variants are selected by name.
macro_rules! choices {
    ($($function:ident($choice:ty);)*) => {
        $(pub(crate) fn $function(json: &Json, at: &FieldPath) -> Result<$choice, FieldError> {
            <$choice>::from_name(parse_string(json, at)?).ok_or_else(|| {
                let known: Vec<&str> = <$choice>::ALL.iter().map(|choice| choice.name()).collect();
                at.field_error(format!("must be one of {}", known.join(", ")))
            })
        })*
    };
}

pub(crate) use choices;

choices! {
    amortisation(Amortisation);
    interest(InterestMethod);
    accrual(Accrual);
    period_unit(PeriodUnit);
    rounding_mode(RoundingMode);
    flat_base(FlatBase);
    later_draws(LaterDraws);
}

/// Parses a day count convention from its canonical name or a common alias.
fn parse_day_count_convention(json: &Json, at: &FieldPath) -> Result<DayCount, FieldError> {
    DayCount::from_common_name(parse_string(json, at)?).ok_or_else(|| {
        let known: Vec<&str> = DayCount::ALL.iter().map(|choice| choice.name()).collect();
        at.field_error(format!("must be one of {}", known.join(", ")))
    })
}

/// Returns the digits of a decimal value, given as either a string or a number.
pub(crate) fn parse_decimal_digits<'j>(
    json: &'j Json<'_>,
    at: &FieldPath,
    example: &str,
) -> Result<&'j str, FieldError> {
    match json {
        Json::Text(text) => Ok(text),
        Json::Number(digits) => Ok(digits),
        Json::Null | Json::Boolean(_) | Json::List(_) | Json::Object(_) => {
            Err(at.field_error(format!("must be a string such as {example}, not {}", json.type_name())))
        }
    }
}

pub(crate) fn parse_currency(json: &Json, at: &FieldPath) -> Result<Currency, FieldError> {
    let code = parse_string(json, at)?;
    Currency::from_code(code)
        .ok_or_else(|| at.field_error(format!("'{code}' is not an ISO 4217 code such as CNY")))
}

pub(crate) fn parse_money(json: &Json, at: &FieldPath, currency: Currency) -> Result<Money, FieldError> {
    let decimals = currency.decimals();
    let example = format!("\"{}\"", Money::new(1_000_000).display(decimals));
    let digits = parse_decimal_digits(json, at, &example)?;
    Money::parse(digits, decimals).ok_or_else(|| {
        at.field_error(format!(
            "'{digits}' is not an amount of {currency}; write it like {example}, with at most \
             {decimals} decimal places"
        ))
    })
}

/// Parses a percentage.
pub fn parse_percent(json: &Json, at: &FieldPath) -> Result<Percent, FieldError> {
    let digits = parse_decimal_digits(json, at, "\"7.2\"")?;
    Percent::parse(digits).ok_or_else(|| {
        at.field_error(format!("'{digits}' is not a percentage; write it like \"7.2\", from 0 to 10000"))
    })
}

/// Parses a date.
pub fn parse_date(json: &Json, at: &FieldPath) -> Result<Day, FieldError> {
    let date = parse_string(json, at)?;
    Day::parse(date).ok_or_else(|| {
        at.field_error(format!("'{date}' is not a date from {} to {} like 2026-03-02", Day::MIN, Day::MAX))
    })
}

/// Parses a booking date. Business dates start at the same epoch as timestamps.
pub fn parse_booking_date(json: &Json, at: &FieldPath) -> Result<Day, FieldError> {
    let day = parse_date(json, at)?;
    if day.number() > 0 {
        Ok(day)
    } else {
        Err(at.field_error(format!("{day} is before 1970-01-02: check the year")))
    }
}

fn parse_rate(fields: &ObjectFields) -> Result<Rate, FieldError> {
    match (
        fields.parse_optional("annual_rate", parse_percent)?,
        fields.parse_optional("daily_rate", parse_percent)?,
    ) {
        (Some(annual), None) => Ok(Rate::annual(annual)),
        (None, Some(daily)) => Ok(Rate::daily(daily)),
        (None, None) => {
            Err(fields.path.field("annual_rate").field_error("is missing; specify it or daily_rate"))
        }
        (Some(_), Some(_)) => {
            Err(fields.path.field("daily_rate").field_error("conflicts with annual_rate; specify only one"))
        }
    }
}

fn parse_instalment_timing(fields: &ObjectFields) -> Result<Timing, FieldError> {
    let period = fields.parse_optional("period", parse_period)?;
    let Some(due_dates) = fields.parse_optional("due_dates", parse_date_list)? else {
        let periods = fields.parse_required("periods", parse_integer)?;
        let period = period.ok_or_else(|| fields.path.field("period").field_error("is missing"))?;
        return Ok(Timing::Regular {
            periods,
            period,
            first_due_on: fields.parse_optional("first_due_on", parse_date)?,
        });
    };
    // `due_dates` implies `periods` and `first_due_on`. Both may still be specified if they agree with it.
    let matches_due_dates = |periods: u16| usize::from(periods) == due_dates.len();
    if !fields.parse_optional("periods", parse_integer)?.is_none_or(matches_due_dates) {
        return Err(fields
            .path
            .field("periods")
            .field_error(format!("must be {}, the number of due_dates", due_dates.len())));
    }
    let first_due_on = fields.parse_optional("first_due_on", parse_date)?;
    if first_due_on.is_some() && first_due_on != due_dates.first().copied() {
        return Err(fields.path.field("first_due_on").field_error("must be the first of due_dates"));
    }
    Ok(Timing::Dates { due_dates, period })
}

pub(crate) fn parse_date_list(json: &Json, at: &FieldPath) -> Result<Vec<Day>, FieldError> {
    parse_each(json, at, parse_date)
}

pub(crate) fn parse_period(json: &Json, at: &FieldPath) -> Result<Period, FieldError> {
    let fields = ObjectFields::from_json(json, at, &["unit", "every"])?;
    Ok(Period {
        unit: fields.parse_required("unit", period_unit)?,
        every: fields.parse_optional("every", parse_integer)?.unwrap_or(1),
    })
}

fn parse_rounding(
    json: &Json,
    at: &FieldPath,
    unit: impl Fn(&Json, &FieldPath) -> Result<Money, FieldError>,
) -> Result<Rounding, FieldError> {
    let fields = ObjectFields::from_json(json, at, &["mode", "to", "instalment_to"])?;
    Ok(Rounding {
        mode: fields.parse_required("mode", rounding_mode)?,
        to: fields.parse_required("to", &unit)?,
        instalment_to: fields.parse_optional("instalment_to", &unit)?,
    })
}

fn parse_grace_periods(json: &Json, at: &FieldPath) -> Result<Grace, FieldError> {
    let fields = ObjectFields::from_json(json, at, &["principal", "interest", "interest_free"])?;
    let count = |name| fields.parse_optional(name, parse_integer).map(Option::unwrap_or_default);
    Ok(Grace {
        principal: count("principal")?,
        interest: count("interest")?,
        interest_free: count("interest_free")?,
    })
}

/// Parses a list of dated amounts.
fn parse_dated_amounts<T>(
    json: &Json,
    at: &FieldPath,
    currency: Currency,
    make: impl Fn(Day, Money) -> T,
) -> Result<Vec<T>, FieldError> {
    parse_each(json, at, |json, at| {
        let fields = ObjectFields::from_json(json, at, &["on", "amount"])?;
        Ok(make(
            fields.parse_required("on", parse_date)?,
            fields.parse_required("amount", |json, at| parse_money(json, at, currency))?,
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse;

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
