//! The request of `put_product`: the terms and rules shared by a product's loans.

use crate::read::{And, Object, Units};
use crate::schema::string_type;
use crate::terms::{LoanTerms, annual_or_daily_rate};
use crate::values::{Choice, Date, Id, Named, Percentage, TermsMoney, text_field};
use crate::{FieldError, IntegerError};
use fen_book::LedgerCode;
use fen_book::loan::allocation::{self, ALLOCATION_TARGET_COUNT, AllocationTarget, Direction, InAdvance};
use fen_book::loan::classes::{Class, Classes, ProbationPolicy};
use fen_book::loan::contract::{DownPaymentFrom, InterestOn, Prepayment, SettlementDay};
use fen_book::loan::fees::{self, FeeRule};
use fen_book::loan::holidays::{self, Roll};
use fen_book::loan::money::{MONEY_MAX, Money};
use fen_book::loan::pricing::{self, ProductPricingRules, SignedPercent};
use fen_book::loan::product::{Band, Funder, LendingLimits, LineKind, Product};
use fen_book::loan::subsidy;
use fen_terms::{Currency, Percent, RateBasis, Weekday};
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// The default penalty interest multiple: 1.5 times the loan's rate.
pub(crate) const DEFAULT_PENALTY_MULTIPLE: Option<Percent> = Percent::new(3, 2);

/// The fields of `put_product`.
pub(crate) type PutProduct = And<Identity, And<LoanTerms, Rules>>;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Identity {
    #[schemars(required)]
    id: Option<Id>,
    /// The currency, as an ISO 4217 numeric code.
    #[schemars(required)]
    ledger: Option<u32>,
}

/// A new loan product, or a new version of one.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct Rules {
    amount_min: Option<LoanAmount>,
    amount_max: Option<LoanAmount>,
    periods_min: Option<u16>,
    periods_max: Option<u16>,
    rate_min: Option<Percentage>,
    rate_max: Option<Percentage>,
    /// The period of `rate_min` and `rate_max`.
    rate_per: Option<Named<RateBasis>>,
    allocation: Option<Allocation>,
    in_advance: Option<Named<InAdvance>>,
    prepayment: Option<Named<Prepayment>>,
    interest_on: Option<Named<InterestOn>>,
    settlement_day_bears_interest: Option<bool>,
    settlement_bears_interest_to: Option<Named<SettlementInterestEnd>>,
    down_payment_from: Option<Named<DownPaymentFrom>>,
    /// The penalty rate as a multiple of the loan's rate; defaults to 1.5.
    penalty_multiple: Option<Percentage>,
    /// Whether the day-end collects what is due.
    auto_debit: Option<bool>,
    /// Whether it collects a part if funds are insufficient; defaults to true.
    partial_collection: Option<bool>,
    classification: Option<Classification>,
    provisioning: Option<Provisioning>,
    limits: Option<ProductLimits>,
    /// At most 8.
    funders: Option<Vec<FunderShare>>,
    /// Whether new loans are rejected.
    stopped: Option<bool>,
    stages: Option<Stages>,
    fees: Option<Fees>,
    holidays: Option<Holidays>,
    draws_max: Option<u16>,
    line: Option<Named<LineKind>>,
    write_off_after_days: Option<u16>,
    subsidy: Option<Subsidy>,
    compensation: Option<Compensation>,
    watch: Option<Watch>,
    floating: Option<FloatingRate>,
    repricing: Option<Repricing>,
    /// Whether the disbursement fee is earned over the loan's term.
    amortise_disbursement_fee: Option<bool>,
}

/// Reads one product.
pub(crate) fn read_loan_product(object: Object) -> Result<Product, FieldError> {
    let mut object = object.ignoring_op();
    let ledger = object.read_part().ok().and_then(|identity: Identity| identity.ledger);
    object.units = Units::Minor(ledger.and_then(Currency::from_number));
    let And(identity, And(terms, rules)): PutProduct = object.read()?;
    Ok(Product {
        id: identity.id.unwrap_or_default().0,
        ledger: LedgerCode::new(ledger.unwrap_or_default()),
        terms: terms.try_into()?,
        amount: Band { min: rules.amount_min.map(|min| min.0), max: rules.amount_max.map(|max| max.0) },
        periods: Band { min: rules.periods_min, max: rules.periods_max },
        rate: Band { min: rules.rate_min.map(|min| min.0), max: rules.rate_max.map(|max| max.0) },
        rate_per: rules.rate_per.map(|basis| basis.0),
        settlement_day: rules.settlement_day(),
        classes: rules.classes(),
        allocation: rules.allocation.map(TryInto::try_into).transpose()?.unwrap_or_default(),
        in_advance: rules.in_advance.unwrap_or_default().0,
        prepayment: rules.prepayment.unwrap_or_default().0,
        interest_on: rules.interest_on.unwrap_or_default().0,
        down_payment_from: rules.down_payment_from.unwrap_or_default().0,
        penalty_multiple: rules.penalty_multiple.map(|multiple| multiple.0).or(DEFAULT_PENALTY_MULTIPLE),
        collects: rules.auto_debit.unwrap_or_default(),
        collects_in_full: !rules.partial_collection.unwrap_or(true),
        limits: rules.limits.map_or_default(Into::into),
        funders: rules
            .funders
            .into_iter()
            .flatten()
            .map(|one| Funder { id: one.id.0, share: one.share.0 })
            .collect(),
        is_stopped: rules.stopped.unwrap_or_default(),
        fees: rules.fees.map_or_default(Into::into),
        holidays: rules.holidays.map(|holidays| Arc::new(holidays.into())),
        draws_max: rules.draws_max,
        line: rules.line.unwrap_or_default().0,
        write_off_days: rules.write_off_after_days,
        subsidy: rules.subsidy.map(|subsidy| subsidy::Subsidy {
            party: subsidy.party.0,
            points: subsidy.points.0,
            share_max: subsidy.share_max.0,
            borrower_max: subsidy.per_borrower.map(|max| max.0),
        }),
        compensation: rules.compensation.map(|compensation| subsidy::Compensation {
            party: compensation.party.0,
            share: compensation.share.0,
            loan_max: compensation.per_loan.map(|max| max.0),
        }),
        // An explicit default is normalised to `None`, so that a product returned term by term parses to the
        // same product.
        watch: rules
            .watch
            .map(TryInto::try_into)
            .transpose()?
            .filter(|watch| *watch != ProbationPolicy::default()),
        pricing: ProductPricingRules {
            floating_rate: rules.floating.map(|rate| pricing::FloatingRate {
                reference: rate.reference.0,
                from: rate.from.0,
                margin: rate.margin.map(|margin| margin.0),
            }),
            repricing: rules.repricing.map(TryInto::try_into).transpose()?,
            amortises_fee: rules.amortise_disbursement_fee.unwrap_or_default(),
        },
    })
}

impl Rules {
    /// Returns the day up to which interest accrues on a loan that is settled early.
    fn settlement_day(&self) -> SettlementDay {
        match (self.settlement_bears_interest_to, self.settlement_day_bears_interest) {
            (Some(Named(SettlementInterestEnd::NextDueDay)), _) => SettlementDay::BearsToNextDueDay,
            (_, Some(true)) => SettlementDay::BearsInterest,
            (_, Some(false) | None) => SettlementDay::Free,
        }
    }

    /// Returns the classification rules. Omitted values keep the regulatory defaults.
    fn classes(&self) -> Classes {
        // IFRS 9 presumes a significant increase in credit risk when a loan is more than 30 days past due.
        let mut classes = Classes { stage_days: [31, 90], ..Classes::default() };
        if let Some(given) = &self.classification {
            let thresholds = [given.special_mention, given.substandard, given.doubtful, given.loss];
            for (days, given) in classes.more_days_than.iter_mut().zip(thresholds) {
                *days = given.unwrap_or(*days);
            }
            classes.non_accrual_days = given.non_accrual.unwrap_or(classes.non_accrual_days);
        }
        if let Some(given) = &self.stages {
            let stage_3 = given.stage_3.unwrap_or(classes.stage_days[1]);
            // If only stage 3 is specified, for example from day 31, stage 2 must start earlier.
            let default_stage_2 = classes.stage_days[0].min(stage_3.saturating_sub(1));
            classes.stage_days = [given.stage_2.unwrap_or(default_stage_2), stage_3];
        }
        if let Some(given) = &self.provisioning {
            let rates = [given.normal, given.special_mention, given.substandard, given.doubtful, given.loss];
            for (rate, given) in classes.provision.iter_mut().zip(rates) {
                *rate = given.map_or(*rate, |given| given.0);
            }
        }
        classes
    }
}

/// An amount up to the maximum for loans.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(try_from = "TermsMoney")]
struct LoanAmount(Money);
string_type!(LoanAmount, "money");

impl TryFrom<TermsMoney> for LoanAmount {
    type Error = IntegerError;

    fn try_from(amount: TermsMoney) -> Result<Self, IntegerError> {
        let amount = fen_terms::Money::from(amount).get();
        let bounded = i128::try_from(amount).ok().filter(|_| amount <= MONEY_MAX);
        bounded.map(|amount| Self(Money::new(amount))).ok_or(IntegerError::TooLarge { max: MONEY_MAX })
    }
}

/// Returns the period of a rate, as named in products and loans.
pub const fn rate_period_name(basis: RateBasis) -> &'static str {
    match basis {
        RateBasis::Annual => "year",
        RateBasis::Daily => "day",
    }
}

impl Choice for RateBasis {
    const NAME: &'static str = "RatePer";

    fn choices() -> impl Iterator<Item = (&'static str, Self)> {
        Self::ALL.iter().map(|basis| (rate_period_name(*basis), *basis))
    }
}

#[derive(Clone, Copy)]
enum SettlementInterestEnd {
    SettlementDay,
    NextDueDay,
}

impl Choice for SettlementInterestEnd {
    const NAME: &'static str = "SettlementInterestEnd";

    fn choices() -> impl Iterator<Item = (&'static str, Self)> {
        [("settlement_day", Self::SettlementDay), ("next_due_day", Self::NextDueDay)].into_iter()
    }
}

/// The order in which a repayment is allocated.
#[derive(Deserialize, JsonSchema)]
struct Allocation {
    /// Each of the 12 values once.
    order: Option<Vec<Named<AllocationTarget>>>,
    direction: Option<Named<Direction>>,
}

impl TryFrom<Allocation> for allocation::Allocation {
    type Error = FieldError;

    fn try_from(given: Allocation) -> Result<Self, FieldError> {
        let order: Vec<AllocationTarget> = match given.order {
            Some(order) => order.into_iter().map(|target| target.0).collect(),
            None => Self::default().order().to_vec(),
        };
        Self::new(&order, given.direction.unwrap_or_default().0).ok_or_else(|| {
            let reason = format!("must list each of the {ALLOCATION_TARGET_COUNT} entries exactly once");
            FieldError::new("allocation.order", reason)
        })
    }
}

/// The days past due after which a loan enters each class.
#[derive(Deserialize, JsonSchema)]
struct Classification {
    special_mention: Option<u16>,
    substandard: Option<u16>,
    doubtful: Option<u16>,
    loss: Option<u16>,
    non_accrual: Option<u16>,
}

/// The provision rate of each class, in percent.
#[derive(Deserialize, JsonSchema)]
struct Provisioning {
    normal: Option<Percentage>,
    special_mention: Option<Percentage>,
    substandard: Option<Percentage>,
    doubtful: Option<Percentage>,
    loss: Option<Percentage>,
}

/// The days past due from which a loan is in each IFRS 9 stage.
#[derive(Deserialize, JsonSchema)]
struct Stages {
    stage_2: Option<u16>,
    stage_3: Option<u16>,
}

/// Limits on a product's loans.
#[derive(Deserialize, JsonSchema)]
struct ProductLimits {
    borrowers: Option<u32>,
    exposure: Option<LoanAmount>,
    exposure_per_borrower: Option<LoanAmount>,
    regions: Option<Vec<u32>>,
    ends_on: Option<Date>,
}

impl From<ProductLimits> for LendingLimits {
    fn from(limits: ProductLimits) -> Self {
        Self {
            borrowers: limits.borrowers,
            exposure: limits.exposure.map(|max| max.0),
            exposure_per_borrower: limits.exposure_per_borrower.map(|max| max.0),
            regions: limits.regions.unwrap_or_default(),
            ends_on: limits.ends_on.map(|day| day.0),
        }
    }
}

/// A party that funds a share of each loan.
#[derive(Deserialize, JsonSchema)]
struct FunderShare {
    id: Id,
    /// In percent.
    share: Percentage,
}

/// Fees that are charged automatically.
#[derive(Deserialize, JsonSchema)]
struct Fees {
    disbursement: Option<Fee>,
    instalment: Option<Fee>,
    late: Option<LateFee>,
}

/// A fixed amount plus a percentage.
#[derive(Deserialize, JsonSchema)]
struct Fee {
    amount: Option<LoanAmount>,
    percent: Option<Percentage>,
}

/// The fee for a late instalment.
#[derive(Deserialize, JsonSchema)]
struct LateFee {
    amount: Option<LoanAmount>,
    percent: Option<Percentage>,
    /// Defaults to 1.
    after_days: Option<u16>,
}

impl From<Fees> for fees::Fees {
    fn from(given: Fees) -> Self {
        let rule = |Fee { amount, percent }| FeeRule {
            amount: amount.unwrap_or_default().0,
            percent: percent.map_or(Percent::ZERO, |percent| percent.0),
        };
        let late = |LateFee { amount, percent, after_days }| fees::LateFee {
            rule: rule(Fee { amount, percent }),
            after_days: after_days.unwrap_or(1),
        };
        Self {
            disbursement: given.disbursement.map(rule),
            instalment: given.instalment.map(rule),
            late: given.late.map(late),
        }
    }
}

/// The days on which no instalment falls due.
#[derive(Deserialize, JsonSchema)]
struct Holidays {
    roll: Option<Named<Roll>>,
    weekend: Option<Vec<Named<Weekday>>>,
    days: Option<Vec<Date>>,
    /// Weekend days that are business days.
    working_days: Option<Vec<Date>>,
}

impl From<Holidays> for holidays::Holidays {
    fn from(given: Holidays) -> Self {
        Self {
            roll: given.roll.unwrap_or_default().0,
            weekend: given.weekend.into_iter().flatten().map(|day| day.0).collect(),
            days_off: given.days.into_iter().flatten().map(|day| day.0).collect(),
            working_days: given.working_days.into_iter().flatten().map(|day| day.0).collect(),
        }
    }
}

/// Interest that a third party pays.
#[derive(Deserialize, JsonSchema)]
struct Subsidy {
    party: Id,
    /// Percentage points per year.
    points: Percentage,
    /// The maximum share of the interest, in percent.
    share_max: Percentage,
    /// The maximum per borrower.
    per_borrower: Option<LoanAmount>,
}

/// A third party's share of losses.
#[derive(Deserialize, JsonSchema)]
struct Compensation {
    party: Id,
    /// In percent.
    share: Percentage,
    /// The maximum per loan.
    per_loan: Option<LoanAmount>,
}

/// The classification of a re-amortised loan while it is under observation.
#[derive(Deserialize, JsonSchema)]
struct Watch {
    months: Option<u16>,
    class: Option<Named<Class>>,
    #[schemars(range(min = 1, max = 3))]
    stage: Option<u8>,
}

impl TryFrom<Watch> for ProbationPolicy {
    type Error = FieldError;

    fn try_from(watch: Watch) -> Result<Self, FieldError> {
        if watch.stage.is_some_and(|stage| !(1..=3).contains(&stage)) {
            return Err(FieldError::new("watch.stage", "must be 1, 2 or 3"));
        }
        let defaults = Self::default();
        Ok(Self {
            months: watch.months.unwrap_or(defaults.months),
            class: watch.class.map_or(defaults.class, |class| class.0),
            stage: watch.stage.unwrap_or(defaults.stage),
        })
    }
}

/// A percentage that can be negative.
struct SignedPercentage(SignedPercent);
text_field!(SignedPercentage, "decimal", "a string such as \"7.2\"", parse_signed_percent);

/// Text that is not a reference rate.
#[derive(Debug, thiserror::Error)]
#[error("'{0}' is not a percentage; write it like \"3.1\" or \"-0.5\"")]
pub struct NotSignedPercentage(String);

/// Parses a percentage that can be negative.
///
/// # Errors
/// Returns an error if the text is not a percentage.
pub fn parse_signed_percent(text: &str) -> Result<SignedPercent, NotSignedPercentage> {
    SignedPercent::parse(text).ok_or_else(|| NotSignedPercentage(text.to_owned()))
}

/// A rate that follows a reference rate. Each loan keeps its margin.
#[derive(Deserialize, JsonSchema)]
struct FloatingRate {
    /// In percent a year. It may be negative.
    reference: SignedPercentage,
    /// The first day of this reference. It applies until the next date that any version of the product has stated.
    from: Date,
    /// The margin of a loan for which no rate is specified, in percentage points.
    margin: Option<Percentage>,
}

/// A new rate for the open fixed-rate loans of earlier versions. Specify one of the two rates.
#[derive(Deserialize, JsonSchema)]
struct Repricing {
    /// In percent.
    annual_rate: Option<Percentage>,
    /// In percent.
    daily_rate: Option<Percentage>,
    /// The first day at that rate.
    from: Date,
}

impl TryFrom<Repricing> for pricing::Repricing {
    type Error = FieldError;

    fn try_from(given: Repricing) -> Result<Self, FieldError> {
        let rate = annual_or_daily_rate(given.annual_rate, given.daily_rate).and_then(|rate| {
            rate.ok_or_else(|| FieldError::new("annual_rate", "is required without daily_rate"))
        });
        Ok(Self { rate: rate.map_err(|error| error.under("repricing"))?, from: given.from.0 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse;

    fn parse_test_product(text: &str) -> Result<Product, String> {
        read_loan_product(Object::new(&parse(text).unwrap()).unwrap()).map_err(|error| error.field)
    }

    #[test]
    fn product_terms_and_rules_are_parsed() {
        let read = parse_test_product(
            r#"{"id":"5","ledger":156,"daily_rate":"0.05","period":{"unit":"month","every":1},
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
