//! The request of `put_deposit_product`.
//!
//! A product uses the field names of `fen interest`. Amounts are in minor units, as everywhere in `exec`. An
//! amount with a decimal point can only mean major units and is parsed as such.

use crate::FieldError;
use crate::deposits::InterestTerms;
use crate::read::{And, Object, Units};
use crate::values::{Id, TermsMoney};
use fen_book::deposit::product::{Charges, DepositProduct};
use fen_book::{Amount, LedgerCode};
use fen_terms::{Currency, Money};
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// The fields of the terms that hold amounts.
const AMOUNT_FIELDS: [&str; 11] = [
    "above",
    "amount",
    "free",
    "part",
    "to",
    "whole_units",
    "opening",
    "monthly",
    "payment",
    "overdraft_day",
    "overdraft_month_max",
];

/// The fields of `put_deposit_product`.
pub(crate) type PutDepositProduct = And<Identity, And<InterestTerms, Rules>>;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Identity {
    #[schemars(required)]
    id: Option<Id>,
    /// The currency, as an ISO 4217 numeric code.
    #[serde(deserialize_with = "currency_number")]
    ledger: u32,
}

fn currency_number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u32, D::Error> {
    let number = u32::deserialize(deserializer)?;
    Currency::from_number(number).map(|_| number).ok_or_else(|| {
        D::Error::custom(format!("{number} is not an ISO 4217 currency number, such as 156 for CNY"))
    })
}

/// A new deposit product, or a new version of one. It needs `annual_rate`, `tiers` or `overdraft`.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct Rules {
    charges: Option<DepositCharges>,
    dormant_after_months: Option<u16>,
}

/// An account's charges.
#[derive(Deserialize, JsonSchema)]
struct DepositCharges {
    opening: Option<TermsMoney>,
    monthly: Option<TermsMoney>,
    payment: Option<TermsMoney>,
    free_payments: Option<u16>,
    overdraft_day: Option<TermsMoney>,
    overdraft_month_max: Option<TermsMoney>,
    /// Whether charges may be paid from the overdraft; by default, if there is one.
    may_overdraw: Option<bool>,
}

/// Reads one deposit product.
pub(crate) fn read_put_deposit_product(object: Object) -> Result<DepositProduct, FieldError> {
    let mut object = object.ignoring_op();
    let currency = object.read_part().ok().and_then(|Identity { ledger, .. }| Currency::from_number(ledger));
    object.units = Units::Minor(currency);
    let And(identity, And(terms, rules)): PutDepositProduct = object.read()?;
    let terms = terms.into_terms(Units::Minor(currency))?;
    let dormant_after = rules.dormant_after_months.unwrap_or_default();
    if dormant_after > 0 && terms.term.is_some() {
        let reason =
            "cannot be combined with term; a term deposit has no movements, so it never becomes dormant";
        return Err(FieldError::new("dormant_after_months", reason));
    }
    let amount = |amount: Option<TermsMoney>| Amount::new(Money::from(amount.unwrap_or_default()).get());
    let charges = rules.charges.map(|charges| Charges {
        opening: amount(charges.opening),
        monthly: amount(charges.monthly),
        payment: amount(charges.payment),
        free_payments: charges.free_payments.unwrap_or_default(),
        overdraft_day: amount(charges.overdraft_day),
        overdraft_month_max: amount(charges.overdraft_month_max),
        may_overdraw: charges.may_overdraw.unwrap_or(terms.overdraft.is_some()),
    });
    Ok(DepositProduct {
        id: identity.id.unwrap_or_default().0,
        ledger: LedgerCode::new(identity.ledger),
        terms,
        charges: charges.unwrap_or_default(),
        dormant_after,
    })
}

/// Converts a product file for `put_deposit_product`. Amounts in a file are in major units, with or without a
/// decimal point.
pub fn deposit_product_from_file(product: Value) -> Value {
    let ledger = product["ledger"].as_u64().and_then(|ledger| u32::try_from(ledger).ok());
    match ledger.and_then(Currency::from_number) {
        Some(currency) => mark_amounts_as_major_units(product, currency.decimals()),
        None => product,
    }
}

fn mark_amounts_as_major_units(value: Value, decimals: u8) -> Value {
    match value {
        Value::Object(fields) => {
            let fields = fields.into_iter().map(|(name, value)| {
                let digits = match &value {
                    Value::String(digits) => digits.clone(),
                    Value::Number(number) => number.to_string(),
                    Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => String::new(),
                };
                let is_integer = !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit());
                let value = if is_integer && decimals > 0 && AMOUNT_FIELDS.contains(&name.as_str()) {
                    Value::String(format!("{digits}.{}", "0".repeat(decimals.into())))
                } else {
                    mark_amounts_as_major_units(value, decimals)
                };
                (name, value)
            });
            Value::Object(fields.collect())
        }
        Value::Array(values) => {
            values.into_iter().map(|value| mark_amounts_as_major_units(value, decimals)).collect()
        }
        other @ (Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_)) => other,
    }
}

#[cfg(test)]
mod tests {
    use crate::command::{ExecCommand, parse_command};
    use crate::parse;

    #[test]
    fn product_amounts_are_minor_units_without_a_decimal_point() {
        let read = |tier: &str| {
            let line = format!(
                r#"{{"op":"put_deposit_product","id":7,"ledger":156,"tiers":[{{"annual_rate":"0.1"}},{{"above":{tier},"annual_rate":"1"}}]}}"#
            );
            match parse_command(&parse(&line).unwrap()) {
                Ok(ExecCommand::PutDepositProducts(products)) => Ok(products[0].terms.tiers[1].above.get()),
                Ok(other) => panic!("unexpected command: {other:?}"),
                Err(error) => Err(error.field),
            }
        };
        assert_eq!(read("\"50000\""), Ok(50_000));
        assert_eq!(read("50000"), Ok(50_000));
        assert_eq!(read("\"500.00\""), Ok(50_000));
        assert_eq!(read("\"5,000\""), Err("tiers[1].above".to_owned()));
    }

    #[test]
    fn product_file_amounts_are_major_units() {
        let read = |ledger: u32| {
            let product = serde_json::json!({"ledger": ledger, "annual_rate": "1", "minimum": {"amount": 5}, "whole_units": "10",
                "overdraft": {"annual_rate": "12", "free": "5000"}, "charges": {"monthly": "5", "opening": "0.5", "free_payments": 3}});
            super::deposit_product_from_file(product).to_string()
        };
        for text in [
            "\"amount\":\"5.00\"",
            "\"free\":\"5000.00\"",
            "\"monthly\":\"5.00\"",
            "\"whole_units\":\"10.00\"",
        ] {
            assert!(read(978).contains(text), "{text}: {}", read(978));
        }
        assert!(read(978).contains("\"opening\":\"0.5\"") && read(978).contains("\"free_payments\":3"));
        assert!(read(392).contains("\"free\":\"5000\""), "the yen has no minor unit");
    }

    #[test]
    fn hold_with_zero_amount_or_too_many_parties_is_rejected() {
        let read = |extra_fields: &str| {
            let line = format!(r#"{{"op":"hold","account_id":1,"reference":5{extra_fields}}}"#);
            parse_command(&parse(&line).unwrap()).map(|_| ()).map_err(|error| error.field)
        };
        let parties = |count: u32| format!(",\"released_by\":{:?}", (1..=count).collect::<Vec<_>>());
        assert_eq!([read(""), read(&parties(16))], [Ok(()), Ok(())]);
        assert_eq!(read(&parties(17)), Err("released_by".to_owned()));
        assert_eq!(read(",\"amount\":\"0\""), Err("amount".to_owned()));
    }
}
