//! The external view of a product: each term under its `put_product` name, with the source of its value.
//!
//! **Invariant.** Passing a product's response back to `put_product` yields the same product. The test below
//! checks this for all examples.

use crate::fields::object_without_absent_fields;
use crate::product_values::read_product;
use crate::products::rate_period_name;
use crate::reply::JsonResponse;
use fen_book::loan::allocation::Allocation;
use fen_book::loan::classes::{Class, Classes, ProbationPolicy};
use fen_book::loan::contract::SettlementDay;
use fen_book::loan::fees::{FeeRule, Fees};
use fen_book::loan::holidays::{Holidays, WEEKDAYS};
use fen_book::loan::money::Money;
use fen_book::loan::pricing::{FloatingRate, ProductPricingRules, Repricing};
use fen_book::loan::product::{LendingLimits, Product, SpecifiedTerms};
use fen_terms::{
    Accrual, Amortisation, DayCount, FlatBase, InterestMethod, LaterDraws, Percent, RateBasis, Rounding,
};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Map, Value, json};

/// Parses a product from fields as accepted by `put_product` or returned by `lookup_products`.
pub fn parse_product(fields: &Value) -> Option<Product> {
    let response_only_fields = ["product_version", "defaults", "left_to_loans"];
    let fields =
        fields.as_object()?.iter().filter(|(name, _)| !response_only_fields.contains(&name.as_str()));
    let fields: Map<String, Value> = fields.map(|(name, value)| (name.clone(), value.clone())).collect();
    read_product(&Value::Object(fields)).ok()
}

/// The source of a term's value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TermSource {
    /// The product specifies the value.
    Product,
    /// The product omits the term, so the default applies.
    Default,
    /// Each loan specifies the value. The term's value is the default for loans that omit it; without a
    /// value, the loan must specify it.
    SetPerLoan,
}

/// A term of a product.
#[derive(Clone, PartialEq, Debug)]
pub struct ProductTerm {
    /// Its name in `put_product`.
    pub name: &'static str,
    /// The value, in the format that `put_product` accepts.
    pub value: Option<Value>,
    /// The source of the value.
    pub source: TermSource,
}

/// A product response: its version, its terms, and which terms are defaults or are left to each loan.
#[derive(Clone, PartialEq, Debug)]
pub struct ProductResponse {
    /// The product.
    pub product: Product,
    /// The version number, starting at one.
    pub version: u32,
}

/// The current version of a loan product.
#[derive(Serialize, JsonSchema)]
pub(crate) struct LoanProduct {
    /// The fields of `put_product`, which the API description copies from that request.
    #[serde(flatten)]
    #[schemars(skip)]
    definition: Map<String, Value>,
    product_version: u32,
    /// The fields that have their default value
    defaults: Vec<&'static str>,
    /// The fields that each loan specifies
    left_to_loans: Vec<&'static str>,
}

impl ProductResponse {
    /// Returns the fields of the response.
    pub fn to_json_object(&self) -> Value {
        let terms = list_product_terms(&self.product);
        let names = |source: TermSource| -> Vec<&'static str> {
            terms.iter().filter(|term| term.source == source).map(|term| term.name).collect()
        };
        json!(LoanProduct {
            definition: product_definition_fields(&self.product),
            product_version: self.version,
            defaults: names(TermSource::Default),
            left_to_loans: names(TermSource::SetPerLoan),
        })
    }
}

impl JsonResponse for ProductResponse {
    fn append_json(&self, out: &mut String) {
        out.push_str(&self.to_json_object().to_string());
    }
}

/// Returns the `put_product` fields that recreate the product.
pub fn product_definition_fields(product: &Product) -> Map<String, Value> {
    let identity = [("id", json!(product.id.to_string())), ("ledger", json!(product.ledger.get()))];
    let product_terms =
        list_product_terms(product).into_iter().filter(|term| term.source != TermSource::SetPerLoan);
    let product_terms = product_terms.filter_map(|term| Some((term.name, term.value?)));
    identity.into_iter().chain(product_terms).map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Returns all terms of a product, except those that are unspecified and have no default.
pub fn list_product_terms(product: &Product) -> Vec<ProductTerm> {
    let default_product = Product {
        id: product.id,
        ledger: product.ledger,
        // The value that `put_product` uses when the field is omitted.
        penalty_multiple: crate::products::DEFAULT_PENALTY_MULTIPLE,
        ..Product::default()
    };
    let defaults = product_rule_fields(&default_product);
    let rule_terms =
        product_rule_fields(product).into_iter().zip(defaults).filter_map(|((name, value), (_, default))| {
            let source = if value == default { TermSource::Default } else { TermSource::Product };
            value.map(|value| ProductTerm { name, value: Some(value), source })
        });
    list_schedule_terms(&product.terms).into_iter().chain(rule_terms).collect()
}

/// Returns the schedule terms, which a product either specifies or leaves to each loan.
fn list_schedule_terms(terms: &SpecifiedTerms) -> Vec<ProductTerm> {
    let rate = terms.rate.map(|rate| (rate.basis.name(), json!(rate.percent.to_string())));
    let (rate_name, rate) = rate.map_or((RateBasis::Annual.name(), None), |(name, rate)| (name, Some(rate)));
    let text = |name: Option<&str>| name.map(Value::from);
    let dates = |days: &Vec<fen_terms::Day>| json!(days.iter().map(ToString::to_string).collect::<Vec<_>>());
    let specified = [
        (rate_name, rate, None),
        ("periods", terms.periods.map(Value::from), None),
        ("due_dates", terms.due_dates.as_ref().map(dates), None),
        ("period", terms.period.map(|period| json!({"unit": period.unit.name(), "every": period.every})), None),
        ("first_due_on", terms.first_due_on.map(|day| json!(day.to_string())), None),
        ("amortisation", text(terms.amortisation.map(Amortisation::name)), Some(json!("equal_instalment"))),
        ("interest", text(terms.interest.map(InterestMethod::name)), Some(json!("declining"))),
        ("interest_accrual", text(terms.accrual.map(Accrual::name)), Some(json!("daily"))),
        ("day_count", text(terms.day_count.map(DayCount::name)), Some(json!("act/365"))),
        ("rounding", terms.rounding.map(rounding_json), Some(rounding_json(Rounding::BANKERS))),
        ("down_payment_percent", terms.down_payment.map(percent_json), None),
        ("flat_base", text(terms.flat_base.map(FlatBase::name)), Some(json!("financed"))),
        (
            "grace",
            terms.grace.map(|grace| {
                json!({"principal": grace.principal, "interest": grace.interest, "interest_free": grace.interest_free})
            }),
            None,
        ),
        ("later_draws", text(terms.later_draws.map(LaterDraws::name)), Some(json!("remaining_term"))),
    ];
    // Either field determines the number of instalments. The other terms without a default have no effect
    // when they are unspecified.
    let has_count = terms.periods.is_some() || terms.due_dates.is_some();
    let is_required = |name: &str| match name {
        "annual_rate" => true,
        "periods" => !has_count,
        "period" => terms.due_dates.is_none(),
        _ => false,
    };
    let terms = specified.into_iter().filter_map(|(name, value, default)| match (value, default) {
        (Some(value), _) => Some(ProductTerm { name, value: Some(value), source: TermSource::Product }),
        (None, None) if !is_required(name) => None,
        (None, default) => Some(ProductTerm { name, value: default, source: TermSource::SetPerLoan }),
    });
    terms.collect()
}

/// Returns the rules other than the schedule terms, in the order in which `put_product` lists them. An unset
/// rule is `None`.
fn product_rule_fields(product: &Product) -> Vec<(&'static str, Option<Value>)> {
    let count = |count: Option<u16>| count.map(Value::from);
    let mut rules = vec![
        ("amount_min", product.amount.min.map(minor_units_json)),
        ("amount_max", product.amount.max.map(minor_units_json)),
        ("periods_min", count(product.periods.min)),
        ("periods_max", count(product.periods.max)),
        ("rate_min", product.rate.min.map(percent_json)),
        ("rate_max", product.rate.max.map(percent_json)),
        ("rate_per", product.rate_per.map(|basis| json!(rate_period_name(basis)))),
        ("allocation", Some(repayment_order_json(&product.allocation))),
        ("in_advance", Some(json!(product.in_advance.name()))),
        ("prepayment", Some(json!(product.prepayment.name()))),
        ("interest_on", Some(json!(product.interest_on.name()))),
        settlement_day_field(product.settlement_day),
        ("down_payment_from", Some(json!(product.down_payment_from.name()))),
        ("penalty_multiple", Some(percent_json(product.penalty_multiple.unwrap_or(Percent::ZERO)))),
        ("auto_debit", Some(json!(product.collects))),
        ("partial_collection", Some(json!(!product.collects_in_full))),
        ("fees", fees_json(&product.fees)),
        ("holidays", product.holidays.as_deref().map(holidays_json)),
        ("draws_max", count(product.draws_max)),
        ("line", Some(json!(product.line.name()))),
        ("write_off_after_days", count(product.write_off_days)),
        ("stopped", Some(json!(product.is_stopped))),
        ("limits", limits_json(&product.limits)),
        ("watch", Some(observation_period_json(product.watch.unwrap_or_default()))),
    ];
    rules.extend(classification_rule_fields(&product.classes));
    rules.extend(funder_and_subsidy_fields(product));
    rules.extend(pricing_rule_fields(&product.pricing));
    rules
}

fn settlement_day_field(day: SettlementDay) -> (&'static str, Option<Value>) {
    match day {
        SettlementDay::Free => ("settlement_day_bears_interest", Some(json!(false))),
        SettlementDay::BearsInterest => ("settlement_day_bears_interest", Some(json!(true))),
        SettlementDay::BearsToNextDueDay => ("settlement_bears_interest_to", Some(json!("next_due_day"))),
    }
}

fn classification_rule_fields(classes: &Classes) -> [(&'static str, Option<Value>); 3] {
    let Classes { more_days_than, stage_days, non_accrual_days, provision } = classes;
    let class_thresholds = Class::ALL.iter().skip(1).zip(more_days_than);
    let mut thresholds: Map<String, Value> =
        class_thresholds.map(|(class, days)| (class.name().to_owned(), json!(days))).collect();
    thresholds.insert("non_accrual".to_owned(), json!(non_accrual_days));
    let provisions = Class::ALL.iter().zip(provision);
    let provisions: Map<String, Value> =
        provisions.map(|(class, rate)| (class.name().to_owned(), percent_json(*rate))).collect();
    [
        ("classification", Some(Value::Object(thresholds))),
        ("stages", Some(json!({"stage_2": stage_days[0], "stage_3": stage_days[1]}))),
        ("provisioning", Some(Value::Object(provisions))),
    ]
}

/// Returns the rules for funders, subsidy and compensation. An unset rule is `None`.
fn funder_and_subsidy_fields(product: &Product) -> [(&'static str, Option<Value>); 3] {
    let funders: Vec<Value> = (product.funders.iter())
        .map(|funder| json!({"id": funder.id.to_string(), "share": percent_json(funder.share)}))
        .collect();
    let subsidy = product.subsidy.map(|subsidy| {
        object_without_absent_fields([
            ("party", Some(json!(subsidy.party.to_string()))),
            ("points", Some(percent_json(subsidy.points))),
            ("share_max", Some(percent_json(subsidy.share_max))),
            ("per_borrower", subsidy.borrower_max.map(minor_units_json)),
        ])
    });
    let compensation = product.compensation.map(|compensation| {
        object_without_absent_fields([
            ("party", Some(json!(compensation.party.to_string()))),
            ("share", Some(percent_json(compensation.share))),
            ("per_loan", compensation.loan_max.map(minor_units_json)),
        ])
    });
    [
        ("funders", (!funders.is_empty()).then_some(Value::Array(funders))),
        ("subsidy", subsidy),
        ("compensation", compensation),
    ]
}

/// Returns the pricing rules under their names in `put_product`. An unset rule is `None`.
fn pricing_rule_fields(pricing: &ProductPricingRules) -> [(&'static str, Option<Value>); 3] {
    let floating = pricing.floating_rate.map(|FloatingRate { reference, from, margin }| {
        let mut value = json!({"reference": reference.to_string(), "from": from.to_string()});
        if let Some(margin) = margin {
            value["margin"] = json!(margin.to_string());
        }
        value
    });
    let repricing = pricing.repricing.map(|Repricing { rate, from }| {
        let mut value = json!({"from": from.to_string()});
        value[rate.basis.name()] = json!(rate.percent.to_string());
        value
    });
    let amortises_fee = pricing.amortises_fee.then_some(Value::Bool(true));
    [("floating", floating), ("repricing", repricing), ("amortise_disbursement_fee", amortises_fee)]
}

fn observation_period_json(watch: ProbationPolicy) -> Value {
    json!({"months": watch.months, "class": watch.class.name(), "stage": watch.stage})
}

fn limits_json(limits: &LendingLimits) -> Option<Value> {
    let regions = (!limits.regions.is_empty()).then(|| json!(limits.regions));
    let fields = object_without_absent_fields([
        ("borrowers", limits.borrowers.map(Value::from)),
        ("exposure", limits.exposure.map(minor_units_json)),
        ("exposure_per_borrower", limits.exposure_per_borrower.map(minor_units_json)),
        ("regions", regions),
        ("ends_on", limits.ends_on.map(|day| json!(day.to_string()))),
    ]);
    (*limits != LendingLimits::default()).then_some(fields)
}

fn fees_json(fees: &Fees) -> Option<Value> {
    let rule = |rule: FeeRule| json!({"amount": minor_units_json(rule.amount), "percent": percent_json(rule.percent)});
    let late = fees.late.map(|late| {
        json!({
            "amount": minor_units_json(late.rule.amount),
            "percent": percent_json(late.rule.percent),
            "after_days": late.after_days
        })
    });
    let fields = [
        ("disbursement", fees.disbursement.map(rule)),
        ("instalment", fees.instalment.map(rule)),
        ("late", late),
    ];
    (*fees != Fees::default()).then(|| object_without_absent_fields(fields))
}

fn holidays_json(table: &Holidays) -> Value {
    let weekend = WEEKDAYS.iter().filter(|(day, _)| table.weekend.contains(day)).map(|(_, name)| *name);
    let days = |days: &[fen_terms::Day]| days.iter().map(ToString::to_string).collect::<Vec<_>>();
    json!({"roll": table.roll.name(), "weekend": weekend.collect::<Vec<_>>(), "days": days(&table.days_off),
        "working_days": days(&table.working_days)})
}

fn repayment_order_json(allocation: &Allocation) -> Value {
    let order: Vec<&str> = allocation.order().iter().map(|target| target.name()).collect();
    json!({"order": order, "direction": allocation.direction.name()})
}

fn rounding_json(rounding: Rounding) -> Value {
    object_without_absent_fields([
        ("mode", Some(json!(rounding.mode.name()))),
        ("to", Some(json!(rounding.to.get().to_string()))),
        ("instalment_to", rounding.instalment_to.map(|unit| json!(unit.get().to_string()))),
    ])
}

fn percent_json(percent: Percent) -> Value {
    json!(percent.to_string())
}

fn minor_units_json(money: Money) -> Value {
    json!(money.get().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_test_product(fields: &Value) -> Product {
        parse_product(fields).expect("the fields are a valid put_product command")
    }

    fn term_value_and_source(product: &Product, name: &str) -> Option<(Option<Value>, TermSource)> {
        let term = list_product_terms(product).into_iter().find(|term| term.name == name)?;
        Some((term.value, term.source))
    }

    #[test]
    fn product_response_round_trips() {
        for fields in [
            json!({"id": "1"}),
            json!({"id": "101", "ledger": 156, "rate_min": "0.02", "rate_max": "0.05", "rate_per": "day", "amount_min": "50000",
                "period": {"unit": "month", "every": 1}, "amortisation": "equal_principal", "settlement_day_bears_interest": true,
                "rounding": {"mode": "half_up", "to": "1", "instalment_to": "100"}, "auto_debit": true,
                "classification": {"non_accrual": 90}, "provisioning": {"normal": "1.5"}, "penalty_multiple": "0"}),
            json!({"id": "7", "ledger": 978, "annual_rate": "3.7", "due_dates": ["2026-03-01", "2026-04-01"],
                "grace": {"interest": 1}, "down_payment_percent": "20", "down_payment_from": "draw",
                "fees": {"disbursement": {"percent": "1"}, "late": {"amount": "500", "after_days": 3}},
                "holidays": {"roll": "preceding", "weekend": ["sunday"], "days": ["2026-05-01"]}, "line": "closed_end",
                "settlement_bears_interest_to": "next_due_day", "partial_collection": false, "draws_max": 4,
                "limits": {"borrowers": 7, "regions": [31]}, "funders": [{"id": "9", "share": "70"}], "stopped": true,
                "allocation": {"direction": "vertical"}, "write_off_after_days": 540,
                "subsidy": {"party": "3", "points": "1", "share_max": "50", "per_borrower": "300000"},
                "compensation": {"party": "2", "share": "80"}}),
        ] {
            let product = parse_test_product(&fields);
            assert_eq!(
                parse_test_product(&Value::Object(product_definition_fields(&product))),
                product,
                "{fields}"
            );
        }
    }

    #[test]
    fn each_term_reports_its_source() {
        let product = parse_test_product(&json!({"id": "200", "ledger": 156, "day_count": "act/360"}));
        assert_eq!(
            term_value_and_source(&product, "day_count"),
            Some((Some(json!("act/360")), TermSource::Product))
        );
        assert_eq!(
            term_value_and_source(&product, "interest"),
            Some((Some(json!("declining")), TermSource::SetPerLoan))
        );
        assert_eq!(term_value_and_source(&product, "annual_rate"), Some((None, TermSource::SetPerLoan)));
        assert_eq!(term_value_and_source(&product, "periods"), Some((None, TermSource::SetPerLoan)));
        assert_eq!(
            term_value_and_source(&product, "penalty_multiple"),
            Some((Some(json!("1.5")), TermSource::Default))
        );
        assert_eq!(term_value_and_source(&product, "draws_max"), None, "no limit is set");
        let mut response = String::new();
        ProductResponse { product, version: 2 }.append_json(&mut response);
        let response: Value = serde_json::from_str(&response).unwrap();
        assert_eq!((&response["id"], &response["product_version"]), (&json!("200"), &json!(2)));
        assert!(response["defaults"].as_array().unwrap().contains(&json!("penalty_multiple")), "{response}");
    }
}
