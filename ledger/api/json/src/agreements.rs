//! JSON parsing and feed output of account agreements: deposits and their products, spending rules and holds.
//!
//! A product uses the field names of `fen interest`. Amounts are in minor units, as everywhere in `exec`. An
//! amount with a decimal point can only mean major units and is parsed as such.

use crate::command_fields::CommandFields;
use crate::decisions;
use crate::deposits::{DEPOSIT_FIELDS, parse_deposit_terms};
use crate::fields::parse_each;
use crate::line::{JsonField, parse_events};
use crate::microfinance::{parse_microfinance_action, write_microfinance_fields};
use crate::receivables::{parse_receivable_command, write_receivable_command};
use crate::terms::{ObjectFields, choices, parse_booking_date, parse_date};
use crate::{
    FieldError, FieldPath, Json, expect_list, id, parse_boolean, parse_integer, parse_minor_units,
    parse_string,
};
use data_encoding::HEXLOWER;
use fen_book::agreement::command::{
    AGREEMENT_OPERATIONS_MAX, AgreementAction, AgreementOperation, Correction,
};
use fen_book::customer::{CustomerRecord, CustomerState};
use fen_book::deposit::product::{Charges, DepositProduct};
use fen_book::deposit::sweep::Sweep;
use fen_book::operations::{OperationArea, WriteOperation};
use fen_book::purpose::register::PARTIES_MAX;
use fen_book::purpose::rule::{PAYEES_MAX, SpendingRule};
use fen_book::{AccountId, Amount, BusinessDate, Code, LedgerCode, TransferId};
use fen_terms::{Currency, Money};
use serde_json::Value;
use std::borrow::Cow;

/// Fields that apply to an individual deposit but not to a product.
const DEPOSIT_ONLY_FIELDS: [&str; 5] = ["currency", "opened_on", "through", "closed_on", "movements"];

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

/// Parses the products in a line: those in its `events`, or the line itself as a single product.
pub fn parse_deposit_products(json: &Json, fields: &[JsonField]) -> Result<Vec<DepositProduct>, FieldError> {
    parse_events(json, fields, usize::MAX, parse_deposit_product)
}

/// Parses the events of a line for an operation on an agreement or a receivable.
pub fn parse_agreement_events(
    op: WriteOperation,
    json: &Json,
    fields: &[JsonField],
) -> Result<Vec<AgreementOperation>, FieldError> {
    let spec = op.spec();
    let known = [&["op"], spec.area.common_fields(), spec.fields].concat();
    let parse_event =
        if spec.area == OperationArea::Receivables { parse_receivable_command } else { parse_operation };
    parse_events(json, fields, AGREEMENT_OPERATIONS_MAX, |json, path| {
        parse_event(op, &ObjectFields::from_json(json, path, &known)?)
    })
}

fn parse_deposit_product(json: &Json, path: &FieldPath) -> Result<DepositProduct, FieldError> {
    let term_fields = DEPOSIT_FIELDS.into_iter().filter(|name| !DEPOSIT_ONLY_FIELDS.contains(name));
    let product_fields = ["op", "id", "ledger", "charges", "dormant_after_months"];
    let known: Vec<&str> = product_fields.into_iter().chain(term_fields).collect();
    let ledger: u32 = ObjectFields::from_json(json, path, &known)?.parse_required("ledger", parse_integer)?;
    let currency = Currency::from_number(ledger).ok_or_else(|| {
        path.field("ledger")
            .field_error(format!("{ledger} is not an ISO 4217 currency number, such as 156 for CNY"))
    })?;
    let json = to_major_units(json, currency);
    let fields = ObjectFields::from_json(&json, path, &known)?;
    let terms = parse_deposit_terms(&fields, currency)?;
    let charges = fields.parse_optional("charges", |json, path| {
        parse_charges(json, path, currency, terms.overdraft.is_some())
    })?;
    let dormant_after = fields.parse_optional("dormant_after_months", parse_integer)?.unwrap_or_default();
    if dormant_after > 0 && terms.term.is_some() {
        let reason =
            "cannot be combined with term; a term deposit has no movements, so it never becomes dormant";
        return Err(fields.path_of("dormant_after_months").field_error(reason));
    }
    Ok(DepositProduct {
        id: fields.parse_optional("id", id)?.unwrap_or_default(),
        ledger: LedgerCode::new(ledger),
        terms,
        charges: charges.unwrap_or_default(),
        dormant_after,
    })
}

/// Parses an account's charges. By default, an account with an overdraft may use it to pay them.
fn parse_charges(
    json: &Json,
    path: &FieldPath,
    currency: Currency,
    has_overdraft: bool,
) -> Result<Charges, FieldError> {
    let known = [
        "opening",
        "monthly",
        "payment",
        "free_payments",
        "overdraft_day",
        "overdraft_month_max",
        "may_overdraw",
    ];
    let fields = ObjectFields::from_json(json, path, &known)?;
    let amount = |name: &str| {
        let amount =
            fields.parse_optional(name, |json, path| crate::terms::parse_money(json, path, currency))?;
        Ok(Amount::new(amount.map_or(0, Money::get)))
    };
    Ok(Charges {
        opening: amount("opening")?,
        monthly: amount("monthly")?,
        payment: amount("payment")?,
        free_payments: fields.parse_optional("free_payments", parse_integer)?.unwrap_or_default(),
        overdraft_day: amount("overdraft_day")?,
        overdraft_month_max: amount("overdraft_month_max")?,
        may_overdraw: fields.parse_optional("may_overdraw", parse_boolean)?.unwrap_or(has_overdraft),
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

/// Converts every amount to major units, which the terms parser expects.
fn to_major_units<'a>(json: &Json<'a>, currency: Currency) -> Json<'a> {
    match json {
        Json::Object(fields) => Json::Object(
            fields
                .iter()
                .map(|(name, value)| {
                    let is_amount = AMOUNT_FIELDS.contains(&name.as_ref());
                    let major = if is_amount { amount_in_major_units(value, currency) } else { None };
                    (name.clone(), major.unwrap_or_else(|| to_major_units(value, currency)))
                })
                .collect(),
        ),
        Json::List(values) => {
            Json::List(values.iter().map(|value| to_major_units(value, currency)).collect())
        }
        Json::Null | Json::Boolean(_) | Json::Number(_) | Json::Text(_) => json.clone(),
    }
}

/// Converts an integer in minor units to a string in major units. Returns `None` for any other value.
fn amount_in_major_units<'a>(json: &Json<'a>, currency: Currency) -> Option<Json<'a>> {
    let digits = match json {
        Json::Number(digits) => *digits,
        Json::Text(text) => text.as_ref(),
        Json::Null | Json::Boolean(_) | Json::List(_) | Json::Object(_) => return None,
    };
    let minor = digits.parse().ok()?;
    Some(Json::Text(Cow::Owned(Money::new(minor).display(currency.decimals()).to_string())))
}

#[allow(clippy::wildcard_enum_match_arm, reason = "a test parses the example of every operation")]
fn parse_operation(op: WriteOperation, fields: &ObjectFields) -> Result<AgreementOperation, FieldError> {
    let on = fields.parse_optional("effective_on", parse_booking_date)?;
    let action = match op {
        WriteOperation::OpenDeposit => AgreementAction::OpenDeposit {
            product_id: fields.parse_required("product_id", id)?,
            renews: fields.parse_optional("renews", parse_boolean)?.unwrap_or_default(),
        },
        WriteOperation::CloseDeposit => AgreementAction::CloseDeposit,
        WriteOperation::SetRule => AgreementAction::SetRule(Box::new(parse_spending_rule(fields)?)),
        WriteOperation::EndRule => AgreementAction::EndRule,
        WriteOperation::Hold => AgreementAction::Hold {
            reference: fields.parse_required("reference", id)?,
            amount: fields.parse_optional("amount", parse_hold_amount)?.unwrap_or(Amount::MAX),
            released_by: parse_account_ids(fields, "released_by", PARTIES_MAX)?,
        },
        WriteOperation::Release => AgreementAction::Release {
            reference: fields.parse_required("reference", id)?,
            left: fields.parse_optional("left", parse_minor_units)?.map_or(Amount::ZERO, Amount::new),
            by: fields.parse_optional("by", id)?.map(AccountId::new),
        },
        WriteOperation::RecordDecision => {
            AgreementAction::Decide(Box::new(decisions::parse_credit_decision(fields)?))
        }
        WriteOperation::WithdrawConsent => {
            AgreementAction::WithdrawConsent { consent: fields.parse_required("consent", id)? }
        }
        WriteOperation::ValueTransfer => AgreementAction::ValueTransfer {
            transfer_id: TransferId::new(fields.parse_required("transfer_id", id)?),
            value_on: fields.parse_required("value_on", parse_date)?,
            correction: parse_interest_correction(fields)?,
        },
        WriteOperation::SetSweep => AgreementAction::SetSweep(Sweep {
            to: AccountId::new(fields.parse_required("to", id)?),
            ceiling: fields.parse_optional("ceiling", parse_minor_units)?.map(Amount::new),
            floor: fields.parse_optional("floor", parse_minor_units)?.map(Amount::new),
        }),
        _ if op.spec().area == OperationArea::Microfinance => {
            AgreementAction::Microfinance(parse_microfinance_action(op, fields)?)
        }
        WriteOperation::EndSweep => AgreementAction::EndSweep,
        WriteOperation::ReactivateDeposit => AgreementAction::Reactivate,
        WriteOperation::AssignLoan | WriteOperation::PromiseToPay | WriteOperation::Remind => {
            AgreementAction::Collections(crate::collections::operations::parse_collection_command(
                op, fields,
            )?)
        }
        WriteOperation::SetCustomer => AgreementAction::SetCustomer(Box::new(parse_customer_record(fields)?)),
        WriteOperation::ClosePeriod => {
            AgreementAction::ClosePeriod { through: fields.parse_required("through", parse_date)? }
        }
        WriteOperation::ReopenPeriod => {
            AgreementAction::ReopenPeriod { from: fields.parse_required("from", parse_date)? }
        }
        _ => return Err(fields.path_of("op").field_error("is not an operation on an agreement")),
    };
    let account_id = if let AgreementAction::Decide(decision) = &action {
        // A loan applicant may not have an account yet.
        fields.parse_optional("account_id", id)?.unwrap_or(decision.id)
    } else if action.is_bank_wide() {
        0
    } else {
        fields.parse_required("account_id", id)?
    };
    Ok(AgreementOperation {
        account_id: AccountId::new(account_id),
        effective_on: on.map_or(BusinessDate::default(), |on| BusinessDate::new(on.number())),
        act: action,
    })
}

/// Parses a hold amount, which must not be zero.
fn parse_hold_amount(json: &Json, path: &FieldPath) -> Result<Amount, FieldError> {
    Some(parse_minor_units(json, path)?)
        .filter(|minor| *minor > 0)
        .map(Amount::new)
        .ok_or_else(|| path.field_error("must be greater than 0"))
}

fn parse_customer_level(json: &Json, path: &FieldPath) -> Result<u8, FieldError> {
    let level: u16 = parse_integer(json, path)?;
    u8::try_from(level).map_err(|_| path.field_error("must be from 0 to 255"))
}

choices! {
    customer_state(CustomerState);
}

fn parse_customer_record(fields: &ObjectFields) -> Result<CustomerRecord, FieldError> {
    let amount = |name: &str| Ok(fields.parse_optional(name, parse_minor_units)?.map(Amount::new));
    let state = fields.parse_optional("state", customer_state)?;
    let record = CustomerRecord {
        state: state.unwrap_or(CustomerState::Active),
        level: fields.parse_optional("level", parse_customer_level)?.unwrap_or_default(),
        ledger: LedgerCode::new(fields.parse_optional("ledger", parse_integer)?.unwrap_or_default()),
        day_max: amount("day_max")?,
        year_max: amount("year_max")?,
        balance_max: amount("balance_max")?,
        owed_max: amount("owed_max")?,
        shares_facts: fields.parse_optional("shares_facts", parse_boolean)?.unwrap_or_default(),
        reference: fields.parse_optional("reference", id)?.unwrap_or_default(),
    };
    let limits = [record.day_max, record.year_max, record.balance_max, record.owed_max];
    if record.ledger.is_zero() && limits.iter().any(Option::is_some) {
        return Err(fields
            .path_of("ledger")
            .field_error("is missing; limits need a currency, such as 156 for CNY"));
    }
    Ok(record)
}

fn parse_account_ids(
    fields: &ObjectFields,
    name: &str,
    count_max: usize,
) -> Result<Vec<AccountId>, FieldError> {
    let ids = fields
        .parse_optional(name, |json, path| parse_bounded_list(json, path, count_max, id))?
        .unwrap_or_default();
    Ok(ids.into_iter().map(AccountId::new).collect())
}

fn parse_spending_rule(fields: &ObjectFields) -> Result<SpendingRule, FieldError> {
    let amount = |name: &str| Ok(fields.parse_optional(name, parse_minor_units)?.map(Amount::new));
    Ok(SpendingRule {
        payees: parse_account_ids(fields, "payees", PAYEES_MAX)?,
        payee_codes: fields
            .parse_optional("payee_codes", |json, path| {
                parse_bounded_list(json, path, PAYEES_MAX, parse_integer)
            })?
            .unwrap_or_default()
            .into_iter()
            .map(Code::new)
            .collect(),
        from: fields.parse_optional("from", parse_date)?,
        until: fields.parse_optional("until", parse_date)?,
        payment_max: amount("payment_max")?,
        day_max: amount("day_max")?,
        total_max: amount("total_max")?,
        payments_max: fields.parse_optional("payments_max", parse_integer)?,
        rest_to: fields.parse_optional("rest_to", id)?.map(AccountId::new),
    })
}

fn parse_bounded_list<T>(
    json: &Json,
    path: &FieldPath,
    count_max: usize,
    read: impl Fn(&Json, &FieldPath) -> Result<T, FieldError>,
) -> Result<Vec<T>, FieldError> {
    let values = expect_list(json, path)?;
    if values.len() > count_max {
        return Err(path.field_error(format!("{} elements; at most {count_max} are allowed", values.len())));
    }
    parse_each(json, path, read)
}

/// Parses the correction that a value date makes to posted interest: `interest` and the `tax` on it.
fn parse_interest_correction(fields: &ObjectFields) -> Result<Option<Correction>, FieldError> {
    let interest = fields.parse_optional("interest", parse_signed_amount)?;
    let tax = fields.parse_optional("tax", parse_signed_amount)?;
    let is_specified = interest.is_some() || tax.is_some();
    Ok(is_specified.then(|| Correction { interest: interest.unwrap_or(0), tax: tax.unwrap_or(0) }))
}

/// Parses a signed amount in minor units.
fn parse_signed_amount(json: &Json, path: &FieldPath) -> Result<i128, FieldError> {
    let digits = crate::terms::parse_decimal_digits(json, path, "\"-12\"")?;
    digits.parse().map_err(|_| path.field_error(format!("'{digits}' is not a whole number of minor units")))
}

/// Appends the fields of an applied operation for the change feed.
pub(crate) fn write_agreement_fields(out: &mut CommandFields, order: &AgreementOperation, day: BusinessDate) {
    if let AgreementAction::Receivable(receivable) = &order.act {
        write_receivable_command(out, order.act.operation(), order.account_id, receivable);
        out.date("effective_on", day);
        return;
    }
    let op = order.act.operation().name();
    out.text("op", op).text("account_id", order.account_id);
    match &order.act {
        AgreementAction::OpenDeposit { product_id, .. } => _ = out.text("product_id", product_id),
        AgreementAction::Hold { reference, .. } => _ = out.text("reference", reference),
        AgreementAction::Release { reference, left: remaining, by } => {
            out.text("reference", reference).text("left", remaining);
            if let Some(by) = by {
                out.text("by", by);
            }
        }
        AgreementAction::Decide(decision) => {
            out.text("id", decision.id).text("decision", decision.outcome.name());
            out.text("score", decision.score).text("hash", HEXLOWER.encode(&decision.hash));
        }
        AgreementAction::WithdrawConsent { consent } => _ = out.text("consent", consent),
        AgreementAction::ValueTransfer { transfer_id, value_on, correction } => {
            out.text("transfer_id", transfer_id).text("value_on", value_on);
            if let Some(correction) = correction {
                out.text("interest", correction.interest).text("tax", correction.tax);
            }
        }
        AgreementAction::SetCustomer(record) => {
            out.text("state", record.state).text("reference", record.reference);
        }
        AgreementAction::SetSweep(sweep) => {
            out.text("to", sweep.to);
            for (name, amount) in [("ceiling", sweep.ceiling), ("floor", sweep.floor)] {
                if let Some(amount) = amount {
                    out.text(name, amount);
                }
            }
        }
        AgreementAction::Microfinance(action) => write_microfinance_fields(out, action),
        AgreementAction::ClosePeriod { through } => _ = out.text("through", through),
        AgreementAction::ReopenPeriod { from } => _ = out.text("from", from),
        AgreementAction::Collections(order) => {
            crate::collections::operations::write_collection_command(out, order);
        }
        AgreementAction::CloseDeposit
        | AgreementAction::SetRule(_)
        | AgreementAction::EndRule
        | AgreementAction::EndSweep
        | AgreementAction::Reactivate
        | AgreementAction::Receivable(_) => {}
    }
    out.date("effective_on", day);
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
