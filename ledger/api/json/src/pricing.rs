//! A product's pricing rules in JSON: `floating`, `repricing` and `amortise_disbursement_fee`.

use crate::terms::{ObjectFields, parse_date, parse_percent};
use crate::{FieldError, FieldPath, Json, parse_boolean};
use fen_book::loan::pricing::{FloatingRate, ProductPricingRules, Repricing};
use fen_terms::Rate;
use serde_json::{Value, json};

/// Parses the pricing rules among a product's fields.
pub(crate) fn parse_pricing(fields: &ObjectFields) -> Result<ProductPricingRules, FieldError> {
    Ok(ProductPricingRules {
        floating_rate: fields.parse_optional("floating", parse_floating_rate)?,
        repricing: fields.parse_optional("repricing", parse_repricing)?,
        amortises_fee: fields.parse_optional("amortise_disbursement_fee", parse_boolean)?.unwrap_or_default(),
    })
}

fn parse_floating_rate(json: &Json, path: &FieldPath) -> Result<FloatingRate, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["reference", "from", "margin"])?;
    Ok(FloatingRate {
        reference: fields.parse_required("reference", parse_percent)?,
        from: fields.parse_required("from", parse_date)?,
        margin: fields.parse_optional("margin", parse_percent)?,
    })
}

fn parse_repricing(json: &Json, path: &FieldPath) -> Result<Repricing, FieldError> {
    let fields = ObjectFields::from_json(json, path, &["annual_rate", "daily_rate", "from"])?;
    let rate = match (
        fields.parse_optional("annual_rate", parse_percent)?,
        fields.parse_optional("daily_rate", parse_percent)?,
    ) {
        (Some(annual), None) => Rate::annual(annual),
        (None, Some(daily)) => Rate::daily(daily),
        (Some(_), Some(_)) => {
            return Err(fields.path_of("daily_rate").field_error("conflicts with annual_rate"));
        }
        (None, None) => {
            return Err(fields.path_of("annual_rate").field_error("is required without daily_rate"));
        }
    };
    Ok(Repricing { rate, from: fields.parse_required("from", parse_date)? })
}

/// Returns the pricing rules under their names in `put_product`. An unset rule is `None`.
pub(crate) fn pricing_rule_fields(pricing: &ProductPricingRules) -> [(&'static str, Option<Value>); 3] {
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
