//! Parses `put_product` from JSON: the terms and rules shared by a product's loans.

use super::loans::parse_advance_allocation;
use crate::fields::parse_each;
use crate::line::{JsonField, parse_events};
use crate::terms::{
    ObjectFields, PRODUCT_TERM_FIELDS, choices, parse_date, parse_date_list, parse_minor_units,
    parse_percent, parse_specified_terms,
};
use crate::{FieldError, FieldPath, Json, id, parse_boolean, parse_integer, parse_string};
use fen_book::LedgerCode;
use fen_book::loan::allocation::{ALLOCATION_TARGET_COUNT, Allocation, AllocationTarget, Direction};
use fen_book::loan::classes::{Class, Classes, ProbationPolicy};
use fen_book::loan::contract::{DownPaymentFrom, InterestOn, Prepayment, SettlementDay};
use fen_book::loan::fees::{FeeRule, Fees, LateFee};
use fen_book::loan::holidays::{Holidays, Roll, WEEKDAYS};
use fen_book::loan::money::{MONEY_MAX, Money};
use fen_book::loan::product::{Band, Funder, LendingLimits, LineKind, Product};
use fen_book::loan::subsidy::{Compensation, Subsidy};
use fen_terms::{Currency, Percent, RateBasis};
use std::sync::Arc;

/// The fields of a product other than its terms.
const PRODUCT_NON_TERM_FIELDS: [&str; 37] = [
    "op",
    "id",
    "ledger",
    "amount_min",
    "amount_max",
    "periods_min",
    "periods_max",
    "rate_min",
    "rate_max",
    "rate_per",
    "allocation",
    "in_advance",
    "prepayment",
    "interest_on",
    "settlement_day_bears_interest",
    "settlement_bears_interest_to",
    "down_payment_from",
    "penalty_multiple",
    "auto_debit",
    "partial_collection",
    "classification",
    "provisioning",
    "limits",
    "funders",
    "stopped",
    "stages",
    "fees",
    "holidays",
    "draws_max",
    "line",
    "write_off_after_days",
    "subsidy",
    "compensation",
    "watch",
    "floating",
    "repricing",
    "amortise_disbursement_fee",
];

/// The default penalty interest multiple: 1.5 times the loan's rate.
pub(crate) const DEFAULT_PENALTY_MULTIPLE: Option<Percent> = Percent::new(3, 2);

/// Parses the products of a line: each element of `events`, or the line itself as a single product.
pub fn parse_products(json: &Json, fields: &[JsonField]) -> Result<Vec<Product>, FieldError> {
    parse_events(json, fields, usize::MAX, parse_loan_product)
}

fn parse_loan_product(json: &Json, path: &FieldPath) -> Result<Product, FieldError> {
    let known: Vec<&str> = PRODUCT_NON_TERM_FIELDS.into_iter().chain(PRODUCT_TERM_FIELDS).collect();
    let fields = ObjectFields::from_json(json, path, &known)?;
    let ledger = fields.parse_optional("ledger", parse_integer)?.unwrap_or_default();
    let currency = Currency::from_number(ledger);
    let band = |min: &str, max: &str| {
        Ok(Band { min: parse_amount(&fields, min, currency)?, max: parse_amount(&fields, max, currency)? })
    };
    Ok(Product {
        id: fields.parse_optional("id", id)?.unwrap_or_default(),
        ledger: LedgerCode::new(ledger),
        terms: parse_specified_terms(&fields, currency)?,
        amount: band("amount_min", "amount_max")?,
        periods: Band {
            min: fields.parse_optional("periods_min", parse_integer)?,
            max: fields.parse_optional("periods_max", parse_integer)?,
        },
        rate: Band {
            min: fields.parse_optional("rate_min", parse_percent)?,
            max: fields.parse_optional("rate_max", parse_percent)?,
        },
        rate_per: fields.parse_optional("rate_per", parse_rate_basis)?,
        allocation: fields.parse_optional("allocation", parse_allocation)?.unwrap_or_default(),
        in_advance: fields.parse_optional("in_advance", parse_advance_allocation)?.unwrap_or_default(),
        prepayment: fields.parse_optional("prepayment", prepayment)?.unwrap_or_default(),
        interest_on: fields.parse_optional("interest_on", parse_interest_basis)?.unwrap_or_default(),
        settlement_day: parse_settlement_day(&fields)?,
        down_payment_from: fields
            .parse_optional("down_payment_from", parse_down_payment_source)?
            .unwrap_or_default(),
        penalty_multiple: fields
            .parse_optional("penalty_multiple", parse_percent)?
            .map_or(DEFAULT_PENALTY_MULTIPLE, Some),
        collects: fields.parse_optional("auto_debit", parse_boolean)?.unwrap_or_default(),
        collects_in_full: !fields.parse_optional("partial_collection", parse_boolean)?.unwrap_or(true),
        classes: parse_classification_rules(&fields)?,
        limits: fields
            .parse_optional("limits", |json, path| parse_limits(json, path, currency))?
            .unwrap_or_default(),
        funders: fields.parse_optional("funders", parse_funders)?.unwrap_or_default(),
        is_stopped: fields.parse_optional("stopped", parse_boolean)?.unwrap_or_default(),
        fees: fields
            .parse_optional("fees", |json, path| parse_fees(json, path, currency))?
            .unwrap_or_default(),
        holidays: fields.parse_optional("holidays", parse_holidays)?.map(Arc::new),
        draws_max: fields.parse_optional("draws_max", parse_integer)?,
        line: fields.parse_optional("line", parse_credit_line_kind)?.unwrap_or_default(),
        write_off_days: fields.parse_optional("write_off_after_days", parse_integer)?,
        subsidy: fields
            .parse_optional("subsidy", |json, path| parse_interest_subsidy(json, path, currency))?,
        compensation: fields
            .parse_optional("compensation", |json, path| parse_loss_compensation(json, path, currency))?,
        // An explicit default is normalised to `None`, so that a product returned term by term parses to the
        // same product.
        watch: fields
            .parse_optional("watch", parse_observation_period)?
            .filter(|watch| *watch != ProbationPolicy::default()),
        pricing: crate::pricing::parse_pricing(&fields)?,
    })
}

/// Parses the classification that applies to a re-amortised loan.
fn parse_observation_period(json: &Json, path: &FieldPath) -> Result<ProbationPolicy, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["months", "class", "stage"])?;
    let defaults = ProbationPolicy::default();
    let class = |json: &Json, path: &FieldPath| {
        let name = parse_string(json, path)?;
        let class = Class::ALL.into_iter().find(|class| class.name() == name);
        class.ok_or_else(|| {
            path.field_error(format!("must be one of {}", Class::ALL.map(Class::name).join(", ")))
        })
    };
    let stage = |json: &Json, path: &FieldPath| {
        let stage: u16 = parse_integer(json, path)?;
        let stage = u8::try_from(stage).ok().filter(|stage| (1..=3).contains(stage));
        stage.ok_or_else(|| path.field_error("must be 1, 2 or 3"))
    };
    Ok(ProbationPolicy {
        months: fields.parse_optional("months", parse_integer)?.unwrap_or(defaults.months),
        class: fields.parse_optional("class", class)?.unwrap_or(defaults.class),
        stage: fields.parse_optional("stage", stage)?.unwrap_or(defaults.stage),
    })
}

/// Parses the day up to which interest accrues on a loan that is settled early.
fn parse_settlement_day(fields: &ObjectFields) -> Result<SettlementDay, FieldError> {
    let accrues_interest =
        fields.parse_optional("settlement_day_bears_interest", parse_boolean)?.unwrap_or_default();
    let same_day_rule = if accrues_interest { SettlementDay::BearsInterest } else { SettlementDay::Free };
    let accrues_until = fields.parse_optional("settlement_bears_interest_to", |json, path| {
        match parse_string(json, path)? {
            "settlement_day" => Ok(same_day_rule),
            "next_due_day" => Ok(SettlementDay::BearsToNextDueDay),
            _ => Err(path.field_error("must be settlement_day or next_due_day")),
        }
    })?;
    Ok(accrues_until.unwrap_or(same_day_rule))
}

/// Returns the period of a rate, as named in products and loans.
pub const fn rate_period_name(basis: RateBasis) -> &'static str {
    match basis {
        RateBasis::Annual => "year",
        RateBasis::Daily => "day",
    }
}

/// Parses the period that `rate_min` and `rate_max` refer to.
fn parse_rate_basis(json: &Json, path: &FieldPath) -> Result<RateBasis, FieldError> {
    let name = parse_string(json, path)?;
    let known = RateBasis::ALL.iter().copied().find(|basis| rate_period_name(*basis) == name);
    known.ok_or_else(|| path.field_error("must be year or day"))
}

fn parse_down_payment_source(json: &Json, path: &FieldPath) -> Result<DownPaymentFrom, FieldError> {
    DownPaymentFrom::from_name(parse_string(json, path)?)
        .ok_or_else(|| path.field_error("must be repayment or draw"))
}

/// Parses the automatic fees: at disbursement, with each instalment, and for a late instalment.
fn parse_fees(json: &Json, path: &FieldPath, currency: Option<Currency>) -> Result<Fees, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["disbursement", "instalment", "late"])?;
    let simple_fee = |json: &Json, path: &FieldPath| {
        parse_fee_rule(&ObjectFields::from_json(json, path, &["amount", "percent"])?, currency)
    };
    Ok(Fees {
        disbursement: fields.parse_optional("disbursement", simple_fee)?,
        instalment: fields.parse_optional("instalment", simple_fee)?,
        late: fields.parse_optional("late", |json, path| {
            let fields = ObjectFields::from_json(json, path, &["amount", "percent", "after_days"])?;
            let after_days = fields.parse_optional("after_days", parse_integer)?.unwrap_or(1);
            Ok(LateFee { rule: parse_fee_rule(&fields, currency)?, after_days })
        })?,
    })
}

fn parse_fee_rule(fields: &ObjectFields, currency: Option<Currency>) -> Result<FeeRule, FieldError> {
    Ok(FeeRule {
        amount: parse_amount(fields, "amount", currency)?.unwrap_or_default(),
        percent: fields.parse_optional("percent", parse_percent)?.unwrap_or(Percent::ZERO),
    })
}

fn parse_holidays(json: &Json, path: &FieldPath) -> Result<Holidays, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["roll", "weekend", "days", "working_days"])?;
    let weekday = |json: &Json, path: &FieldPath| {
        let name = parse_string(json, path)?;
        let known = WEEKDAYS.iter().find(|(_, known)| *known == name);
        known
            .map(|(day, _)| *day)
            .ok_or_else(|| path.field_error("must be a day of the week, such as sunday"))
    };
    Ok(Holidays {
        roll: fields.parse_optional("roll", roll)?.unwrap_or_default(),
        weekend: fields
            .parse_optional("weekend", |json, path| parse_each(json, path, weekday))?
            .unwrap_or_default(),
        days_off: fields.parse_optional("days", parse_date_list)?.unwrap_or_default(),
        working_days: fields.parse_optional("working_days", parse_date_list)?.unwrap_or_default(),
    })
}

fn parse_credit_line_kind(json: &Json, path: &FieldPath) -> Result<LineKind, FieldError> {
    LineKind::from_name(parse_string(json, path)?)
        .ok_or_else(|| path.field_error("must be revolving or closed_end"))
}

/// Parses an interest subsidy: the paying party, percentage points per year, the maximum share of the
/// interest, and the cap per borrower.
fn parse_interest_subsidy(
    json: &Json,
    path: &FieldPath,
    currency: Option<Currency>,
) -> Result<Subsidy, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["party", "points", "share_max", "per_borrower"])?;
    Ok(Subsidy {
        party: fields.parse_required("party", id)?,
        points: fields.parse_required("points", parse_percent)?,
        share_max: fields.parse_required("share_max", parse_percent)?,
        borrower_max: parse_amount(&fields, "per_borrower", currency)?,
    })
}

/// Parses loss compensation: the paying party, its share of the loss, and the cap per loan.
fn parse_loss_compensation(
    json: &Json,
    path: &FieldPath,
    currency: Option<Currency>,
) -> Result<Compensation, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["party", "share", "per_loan"])?;
    Ok(Compensation {
        party: fields.parse_required("party", id)?,
        share: fields.parse_required("share", parse_percent)?,
        loan_max: parse_amount(&fields, "per_loan", currency)?,
    })
}

/// Parses an optional amount, up to the maximum for loans. It is in minor units unless it has a decimal point.
fn parse_amount(
    fields: &ObjectFields,
    name: &str,
    currency: Option<Currency>,
) -> Result<Option<Money>, FieldError> {
    fields.parse_optional(name, |json, path| {
        let amount = parse_minor_units(json, path, currency)?.get();
        let bounded = if amount > MONEY_MAX { None } else { i128::try_from(amount).ok() };
        bounded.map(Money::new).ok_or_else(|| path.field_error(format!("exceeds the maximum of {MONEY_MAX}")))
    })
}

fn parse_allocation(json: &Json, path: &FieldPath) -> Result<Allocation, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["order", "direction"])?;
    let direction = fields.parse_optional("direction", parse_allocation_direction)?.unwrap_or_default();
    let Some(order) = fields.parse_optional("order", parse_allocation_targets)? else {
        let mut allocation = Allocation::default();
        allocation.direction = direction;
        return Ok(allocation);
    };
    Allocation::new(&order, direction).ok_or_else(|| {
        path.field("order")
            .field_error(format!("must list each of the {ALLOCATION_TARGET_COUNT} entries exactly once"))
    })
}

fn parse_allocation_targets(json: &Json, path: &FieldPath) -> Result<Vec<AllocationTarget>, FieldError> {
    parse_each(json, path, |json, path| {
        AllocationTarget::from_name(parse_string(json, path)?).ok_or_else(|| {
            path.field_error(
                "must be past_due, due or in_advance, followed by a dot and penalty, fee, interest or \
                 principal",
            )
        })
    })
}

fn parse_allocation_direction(json: &Json, path: &FieldPath) -> Result<Direction, FieldError> {
    Direction::from_name(parse_string(json, path)?)
        .ok_or_else(|| path.field_error("must be horizontal or vertical"))
}

choices! {
    prepayment(Prepayment);
    roll(Roll);
}

fn parse_interest_basis(json: &Json, path: &FieldPath) -> Result<InterestOn, FieldError> {
    InterestOn::from_name(parse_string(json, path)?)
        .ok_or_else(|| path.field_error("must be schedule or balance"))
}

/// Parses the classification rules. Omitted values keep the regulatory defaults.
fn parse_classification_rules(fields: &ObjectFields) -> Result<Classes, FieldError> {
    // IFRS 9 presumes a significant increase in credit risk when a loan is more than 30 days past due.
    let mut classes = Classes { stage_days: [31, 90], ..Classes::default() };
    let thresholds = ["special_mention", "substandard", "doubtful", "loss"];
    fields.parse_optional("classification", |json, path| {
        let known: Vec<&str> = thresholds.into_iter().chain(["non_accrual"]).collect();
        let fields = ObjectFields::from_json(json, path, &known)?;
        for (days, name) in classes.more_days_than.iter_mut().zip(thresholds) {
            *days = fields.parse_optional(name, parse_integer)?.unwrap_or(*days);
        }
        classes.non_accrual_days =
            fields.parse_optional("non_accrual", parse_integer)?.unwrap_or(classes.non_accrual_days);
        Ok(())
    })?;
    fields.parse_optional("stages", |json, path| {
        let fields = ObjectFields::from_json(json, path, &["stage_2", "stage_3"])?;
        let [stage_2, stage_3] =
            ["stage_2", "stage_3"].map(|name| fields.parse_optional(name, parse_integer));
        let stage_3_days = stage_3?.unwrap_or(classes.stage_days[1]);
        // If only stage 3 is specified, for example from day 31, stage 2 must start earlier.
        let default_stage_2_days = classes.stage_days[0].min(stage_3_days.saturating_sub(1));
        classes.stage_days = [stage_2?.unwrap_or(default_stage_2_days), stage_3_days];
        Ok(())
    })?;
    fields.parse_optional("provisioning", |json, path| {
        let names = ["normal", "special_mention", "substandard", "doubtful", "loss"];
        let fields = ObjectFields::from_json(json, path, &names)?;
        for (rate, name) in classes.provision.iter_mut().zip(names) {
            *rate = fields.parse_optional(name, parse_percent)?.unwrap_or(*rate);
        }
        Ok(())
    })?;
    Ok(classes)
}

fn parse_limits(
    json: &Json,
    path: &FieldPath,
    currency: Option<Currency>,
) -> Result<LendingLimits, FieldError> {
    let fields = ObjectFields::from_json(
        json,
        path,
        &["borrowers", "exposure", "exposure_per_borrower", "regions", "ends_on"],
    )?;
    Ok(LendingLimits {
        borrowers: fields.parse_optional("borrowers", parse_integer)?,
        exposure: parse_amount(&fields, "exposure", currency)?,
        exposure_per_borrower: parse_amount(&fields, "exposure_per_borrower", currency)?,
        regions: fields
            .parse_optional("regions", |json, path| parse_each(json, path, parse_integer))?
            .unwrap_or_default(),
        ends_on: fields.parse_optional("ends_on", parse_date)?,
    })
}

fn parse_funders(json: &Json, path: &FieldPath) -> Result<Vec<Funder>, FieldError> {
    parse_each(json, path, |json, path| {
        let fields = ObjectFields::from_json(json, path, &["id", "share"])?;
        Ok(Funder {
            id: fields.parse_required("id", id)?,
            share: fields.parse_required("share", parse_percent)?,
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse;

    fn parse_test_product(text: &str) -> Result<Product, String> {
        parse_loan_product(&parse(text).unwrap(), &FieldPath::Root).map_err(|error| error.field)
    }

    #[test]
    fn product_terms_and_rules_are_parsed() {
        let read = parse_test_product(
            r#"{"op":"put_product","id":"5","ledger":156,"daily_rate":"0.05","period":{"unit":"month","every":1},
            "day_count":"act/360","rounding":{"mode":"half_even","to":"1","instalment_to":"100"},
            "allocation":{"direction":"vertical"},"prepayment":"shorten_term","interest_on":"balance",
            "penalty_multiple":"1.5","amount_min":"50000","amount_max":"30000000","periods_min":5,
            "classification":{"substandard":60,"non_accrual":60},"stages":{"stage_3":61},
            "provisioning":{"normal":"1.5","loss":"100"},"limits":{"borrowers":10,"regions":[31],"ends_on":"2027-01-01"},
            "funders":[{"id":9,"share":"70"}],"stopped":true}"#,
        )
        .unwrap();
        assert_eq!(read.classes.more_days_than, [0, 60, 270, 360]);
        assert_eq!(read.classes.stage_days, [31, 61]);
        assert_eq!(Some(read.classes.provision_rate(Class::Normal)), Percent::new(3, 2));
        assert_eq!(read.allocation.direction, Direction::Vertical);
        assert_eq!(read.amount.max, Some(Money::new(30_000_000)));
        assert!(read.first_validation_error().is_none(), "{:?}", read.first_validation_error());
    }

    #[test]
    fn penalty_multiple_defaults_to_one_and_a_half() {
        assert_eq!(parse_test_product(r#"{"id":1}"#).unwrap().penalty_multiple, Percent::new(3, 2));
        assert_eq!(
            parse_test_product(r#"{"id":1,"penalty_multiple":"0"}"#).unwrap().penalty_multiple,
            Some(Percent::ZERO)
        );
    }

    #[test]
    fn fees_holidays_and_subsidies_are_parsed() {
        let read = parse_test_product(
            r#"{"id":"5","ledger":156,"fees":{"disbursement":{"percent":"1"},"instalment":{"amount":"200"},
            "late":{"amount":"1000","percent":"5","after_days":3}},
            "holidays":{"roll":"modified_following","weekend":["saturday","sunday"],"days":["2026-10-01"]},
            "draws_max":4,"line":"closed_end","write_off_after_days":540,
            "subsidy":{"party":"9","points":"1","share_max":"50","per_borrower":"300000"},
            "compensation":{"party":"8","share":"80","per_loan":"5000000"}}"#,
        )
        .unwrap();
        assert_eq!(read.fees.late.map(|late| late.after_days), Some(3));
        assert_eq!(read.holidays.as_ref().map(|table| table.weekend.len()), Some(2));
        assert_eq!(
            (read.line, read.draws_max, read.write_off_days),
            (LineKind::ClosedEnd, Some(4), Some(540))
        );
        assert_eq!(read.subsidy.and_then(|subsidy| subsidy.borrower_max), Some(Money::new(300_000)));
        assert!(read.first_validation_error().is_none(), "{:?}", read.first_validation_error());
    }

    #[test]
    fn fractional_rounding_unit_is_read_as_major_units() {
        let unit = |to: &str| {
            let text = format!(r#"{{"ledger":156,"rounding":{{"mode":"half_even","to":"{to}"}}}}"#);
            parse_test_product(&text).unwrap().terms.rounding.unwrap().to.get()
        };
        assert_eq!((unit("1"), unit("0.01"), unit("100"), unit("1.00")), (1, 1, 100, 100));
    }

    #[test]
    fn amounts_with_a_decimal_point_are_in_major_units() {
        let product = |amount: &str| {
            let text = r#"{"ledger":156,"amount_max":"X","fees":{"late":{"amount":"X"}},"limits":{"exposure":"X"},
                "subsidy":{"party":"9","points":"1","share_max":"50","per_borrower":"X"},
                "compensation":{"party":"8","share":"80","per_loan":"X"}}"#;
            parse_test_product(&text.replace('X', amount)).unwrap()
        };
        assert_eq!(product("5000.00"), product("500000"));
    }

    #[test]
    fn product_error_reports_its_field() {
        for (text, field) in [
            (r#"{"allocation":{"order":["past_due.penalty"]}}"#, "allocation.order"),
            (r#"{"allocation":{"order":["past_due.tax"]}}"#, "allocation.order[0]"),
            (r#"{"provisioning":{"normal":"many"}}"#, "provisioning.normal"),
            (r#"{"limits":{"regions":[1,"x"]}}"#, "limits.regions[1]"),
            (r#"{"funders":[{"id":1}]}"#, "funders[0].share"),
            (r#"{"amount_max":"9999999999999999999999"}"#, "amount_max"),
            (r#"{"rounding":{"mode":"half_even","to":"0.01"}}"#, "rounding.to"),
            (r#"{"ledger":392,"rounding":{"mode":"half_even","to":"0.01"}}"#, "rounding.to"),
            (r#"{"fees":{"late":{"percent":"x"}}}"#, "fees.late.percent"),
            (r#"{"holidays":{"weekend":["someday"]}}"#, "holidays.weekend[0]"),
            (r#"{"subsidy":{"party":1}}"#, "subsidy.points"),
            (r#"{"line":"round"}"#, "line"),
            (r#"{"colour":1}"#, "colour"),
        ] {
            assert_eq!(parse_test_product(text), Err(field.into()), "{text}");
        }
    }
}
