//! Serializes deposit terms with the field names that `fen interest` accepts, so that anyone can recalculate
//! the interest.
//!
//! **Invariant.** Serializing terms and parsing the result yields the same terms. The tests here check this.

use crate::FieldError;
use crate::deposits::InterestTerms;
use crate::fields::object_without_absent_fields;
use crate::product_values::read_value;
use crate::read::{Object, Units};
use fen_deposits::{
    ChargedOverdraft, DepositTerms, IntroductoryRates, MinimumBy, Overdraft, RoundingUnit, Term, Tier,
    TierRule, Withholding,
};
use fen_terms::{Currency, Money, RoundingMode};
use serde_json::{Map, Value, json};

/// The maximum precision of a rounding unit, in decimal places of the major unit.
const ROUNDING_UNIT_DECIMALS_MAX: u8 = 9;

/// Reads the terms in a response.
///
/// # Errors
/// Returns an error that names the invalid field.
pub fn parse_terms(terms: &Value, currency: Currency) -> Result<DepositTerms, FieldError> {
    read_value(terms, |json| {
        let mut terms = Object::new(json)?;
        terms.units = Units::Major(currency);
        terms.read::<InterestTerms>()?.into_terms(Units::Major(currency))
    })
}

/// Serializes parts of the terms, with money in major units.
#[derive(Clone, Copy)]
struct TermsSerializer(Currency);

impl TermsSerializer {
    fn money_json(self, money: Money) -> Value {
        json!(money.display(self.0.decimals()).to_string())
    }

    fn rate_tiers_field(self, tiers: &[Tier]) -> (&'static str, Value) {
        if let [Tier { above: Money::ZERO, annual_rate }] = tiers {
            return ("annual_rate", json!(annual_rate.to_string()));
        }
        let tier = |tier: &Tier| json!({"above": self.money_json(tier.above), "annual_rate": tier.annual_rate.to_string()});
        ("tiers", tiers.iter().map(tier).collect())
    }

    fn rounding_unit_json(self, unit: RoundingUnit) -> Value {
        let (minor, denominator) = unit.fraction();
        let scale = 10_u128.pow(u32::from(ROUNDING_UNIT_DECIMALS_MAX.saturating_sub(self.0.decimals())));
        json!(
            Money::new(minor.saturating_mul(scale) / denominator)
                .display(ROUNDING_UNIT_DECIMALS_MAX)
                .to_string()
        )
    }

    fn rounding_fields(self, mode: RoundingMode, to: RoundingUnit) -> Map<String, Value> {
        let rounding = [("mode", json!(mode.name())), ("to", self.rounding_unit_json(to))];
        rounding.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }

    fn overdraft_json(self, overdraft: Overdraft, charged: ChargedOverdraft) -> Value {
        let charged = Some(charged).filter(|charged| *charged != ChargedOverdraft::BeyondFree);
        object_without_absent_fields([
            ("annual_rate", Some(json!(overdraft.annual_rate.to_string()))),
            ("free", Some(self.money_json(overdraft.free))),
            ("charged", charged.map(|charged| json!(charged.name()))),
        ])
    }

    fn withholding_tax_json(self, tax: &Withholding) -> Value {
        json!({"percent": tax.percent.to_string(), "rounding": self.rounding_fields(tax.mode, tax.to)})
    }

    fn introductory_rates_json(self, intro: &IntroductoryRates) -> Value {
        let (name, rates) = self.rate_tiers_field(&intro.tiers);
        object_without_absent_fields([("months", Some(json!(intro.months))), (name, Some(rates))])
    }

    /// Serializes the deposit's term, early withdrawal rules and post-maturity rules.
    fn maturity_fields(self, terms: &DepositTerms) -> [(&'static str, Option<Value>); 3] {
        let term = terms.term.map(|term| match term {
            Term::Months(months) => json!({"months": months}),
            Term::MaturesOn(day) => json!({"matures_on": day.to_string()}),
        });
        let early = terms.early.map(|early| {
            object_without_absent_fields([
                ("way", Some(json!(early.way.name()))),
                ("annual_rate", early.annual_rate.map(|rate| json!(rate.to_string()))),
                ("less", Some(json!(early.less.to_string()))),
                ("days", Some(json!(early.days))),
                ("part", early.part.map(|part| self.money_json(part))),
                ("held_rates", holding_period_rates_json(terms)),
            ])
        });
        let after = terms.after_maturity;
        let after =
            after.map(|after| json!({"annual_rate": after.annual_rate.to_string(), "on": after.on.name()}));
        [("term", term), ("early", early), ("after_maturity", after)]
    }
}

fn holding_period_rates_json(terms: &DepositTerms) -> Option<Value> {
    let held = terms.held_rates.iter();
    let held = held.map(|held| json!({"months": held.months, "annual_rate": held.annual_rate.to_string()}));
    (!terms.held_rates.is_empty()).then(|| held.collect())
}

/// Serializes terms with the field names of `fen interest`. Money is in major units.
pub fn terms_to_json(terms: &DepositTerms, currency: Currency) -> Value {
    let serializer = TermsSerializer(currency);
    let changes = terms.changes.iter().map(|change| {
        let (name, rates) = serializer.rate_tiers_field(&change.tiers);
        object_without_absent_fields([("on", Some(json!(change.on.to_string()))), (name, Some(rates))])
    });
    let changes: Vec<Value> = changes.collect();
    let minimum = terms.minimum.map(|minimum| {
        let by: MinimumBy = minimum.by;
        json!({"amount": serializer.money_json(minimum.amount), "by": by.name()})
    });
    let posting = object_without_absent_fields([
        ("every", Some(json!(terms.posting.every.name()))),
        ("last_day", terms.posting.last_day.map(Value::from)),
        ("booked", terms.posting.booked.map(|booked| json!(booked.name()))),
        ("year_ends_in", terms.year_ends_in.map(Value::from)),
    ]);
    let mut rounding = serializer.rounding_fields(terms.rounding.mode, terms.rounding.to);
    rounding.insert("each".to_owned(), json!(terms.rounding.each.name()));
    let withholding = terms.withholding.map(|tax| {
        let all = core::iter::once(&tax)
            .chain(&terms.further_taxes)
            .map(|tax| serializer.withholding_tax_json(tax));
        if terms.further_taxes.is_empty() { serializer.withholding_tax_json(&tax) } else { all.collect() }
    });
    let (name, rates) = serializer.rate_tiers_field(&terms.tiers);
    let has_tiers = terms.tier_rule != TierRule::WholeBalance;
    let has_changes = !changes.is_empty();
    let mut output = object_without_absent_fields([
        (name, Some(rates)),
        ("tier_rule", has_tiers.then(|| json!(terms.tier_rule.name()))),
        ("changes", has_changes.then_some(Value::Array(changes))),
        ("change_rule", Some(json!(terms.change_rule.name()))),
        ("balance", Some(json!(terms.balance.name()))),
        ("minimum", minimum),
        ("day_count", Some(json!(terms.day_count.name()))),
        ("compounding", Some(json!(terms.compounding.name()))),
        ("posting", Some(posting)),
        ("rounding", Some(Value::Object(rounding))),
        ("whole_units", terms.whole_units.map(|unit| serializer.money_json(unit))),
        (
            "overdraft",
            terms.overdraft.map(|overdraft| serializer.overdraft_json(overdraft, terms.charged_overdraft)),
        ),
        ("withholding", withholding),
        ("backdated", Some(json!(terms.backdated.name()))),
        ("introductory", terms.introductory.as_ref().map(|intro| serializer.introductory_rates_json(intro))),
    ]);
    for (name, value) in serializer.maturity_fields(terms) {
        if let Some(value) = value {
            output[name] = value;
        }
    }
    output
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_round_trip() {
        let currency = Currency::from_code("EUR").unwrap();
        for text in [
            r#"{"annual_rate":"-0.5"}"#,
            r#"{"tiers":[{"annual_rate":"1"},{"above":"5000","annual_rate":"2"}],"tier_rule":"by_parts","day_count":"act/act",
                "changes":[{"on":"2026-07-01","annual_rate":"3"}],"change_rule":"rate_of_posting_day","whole_units":true,
                "minimum":{"amount":"100","by":"average"},"balance":"average"}"#,
            r#"{"overdraft":{"annual_rate":"12","free":"100.00"},"posting":{"every":"quarter","last_day":20,"booked":"next_day"},
                "rounding":{"mode":"down","to":"0.00001","each":"day"},"withholding":{"percent":"26.375","rounding":"down"}}"#,
            r#"{"annual_rate":"3","term":{"months":36},"early":{"way":"other_rate","annual_rate":"0.05","part":"10"},
                "after_maturity":{"annual_rate":"0.36","on":"deposit_and_interest"},"backdated":"correct_now"}"#,
            r#"{"annual_rate":"3","day_count":"months","term":{"matures_on":"2027-01-01"},"early":{"way":"lost_days","days":90}}"#,
            r#"{"annual_rate":"3","posting":{"every":"week","year_ends_in":3},"overdraft":{"annual_rate":"12","free":"100.00",
                "charged":"all_beyond_free"},"withholding":[{"percent":"15.315","rounding":"down"},{"percent":"5","rounding":"down"}],
                "introductory":{"months":6,"annual_rate":"4"}}"#,
            r#"{"annual_rate":"3","term":{"months":12},"early":{"way":"rate_of_time_held",
                "held_rates":[{"months":6,"annual_rate":"2"},{"months":3,"annual_rate":"1"}]}}"#,
        ] {
            let parsed = parse_terms(&text.parse().unwrap(), currency).unwrap();
            let output = terms_to_json(&parsed, currency).to_string();
            assert_eq!(parse_terms(&output.parse().unwrap(), currency).unwrap(), parsed, "{output}");
        }
    }
}
