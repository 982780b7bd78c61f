//! Converts what a user entered to the values of a command, and validates them.
//!
//! **Invariant.** A value is rejected exactly if `fen exec` rejects it, with the same field name and reason.
//! The tests compare the two.

use fen_book::agreement::command::AgreementAction;
use fen_book::loan::event::ChargeKind;
use fen_book::loan::order::{LoanAction, Opening};
use fen_book::loan::product::SpecifiedTerms;
use fen_book::restriction::register::PARTIES_MAX;
use fen_book::restriction::rule::PAYEES_MAX;
use fen_book::{AccountId, Amount, BusinessDate, ProductNumber};
use fen_json::{FieldError, FieldPath, Json, terms};
use fen_terms::{Day, Percent, Rate};
use serde_json::Value;

/// Builds the validation error for a top-level input field.
pub fn field_error(field: &str, reason: impl Into<String>) -> FieldError {
    FieldPath::Root.field(field).field_error(reason)
}

/// Parses a date.
///
/// # Errors
/// Returns an error if the text is not a supported date.
pub fn parse_date(field: &str, text: &str) -> Result<Day, FieldError> {
    terms::parse_date(&Json::Text(text.into()), &FieldPath::Root.field(field))
}

/// Parses a percentage.
///
/// # Errors
/// Returns an error if the text is not a percentage from 0 to 10,000.
pub fn parse_percent_field(field: &str, text: &str) -> Result<Percent, FieldError> {
    terms::parse_percent(&Json::Text(text.into()), &FieldPath::Root.field(field))
}

/// Parses an annual or a daily interest rate. The annual rate takes precedence.
///
/// # Errors
/// Same as [`parse_percent_field`].
pub fn parse_interest_rate(annual: Option<&str>, daily: Option<&str>) -> Result<Option<Rate>, FieldError> {
    let annual = annual.map(|text| parse_percent_field("annual_rate", text).map(Rate::annual));
    annual.or_else(|| daily.map(|text| parse_percent_field("daily_rate", text).map(Rate::daily))).transpose()
}

/// Converts an annual penalty rate to millionths.
///
/// # Errors
/// Returns an error if the rate has more than four decimal places.
pub fn penalty_rate(rate: Percent) -> Result<u32, FieldError> {
    let (millionths, denominator) = (u128::from(rate.numerator()) * 10_000, u128::from(rate.denominator()));
    let exact = millionths.checked_div(denominator).filter(|quotient| quotient * denominator == millionths);
    exact.and_then(|quotient| u32::try_from(quotient).ok()).ok_or_else(|| {
        let reason = format!("{rate} is too precise: a penalty rate has at most four decimal places");
        field_error("penalty_rate", reason)
    })
}

/// Converts an effective date. Without one, the ledger uses its business date.
///
/// # Errors
/// Returns an error for a date before the first business date. 1970-01-01 would mean "no date".
pub fn to_effective_date(on: Option<Day>) -> Result<BusinessDate, FieldError> {
    match on {
        Some(day) if day.number() <= 0 => {
            Err(field_error("effective_on", format!("{day} is before 1970-01-02: check the year")))
        }
        Some(day) => Ok(BusinessDate::from(day)),
        None => Ok(BusinessDate::default()),
    }
}

/// Returns the id of the account that pays, or zero if none is given: the ledger then uses the loan's own
/// account.
pub fn payer_account_id(account: Option<u128>) -> AccountId {
    account.map_or_default(AccountId::new)
}

/// Builds a disbursement of `minor` units. The product supplies the terms that are `None`.
pub fn disbursement_action(
    product_id: u128,
    account: u128,
    minor: u128,
    rate: Option<Rate>,
    periods: Option<u16>,
) -> LoanAction {
    LoanAction::Disburse(Box::new(Opening {
        product_id: ProductNumber(product_id),
        account_id: AccountId::new(account),
        amount: Amount::new(minor),
        terms: SpecifiedTerms { rate, periods, ..SpecifiedTerms::default() },
        ..Opening::default()
    }))
}

/// Builds a charge. Without a due date it is due on `default_due_on`, its effective date.
pub fn build_charge_action(
    kind: ChargeKind,
    amount: Amount,
    due_on: Option<Day>,
    default_due_on: Option<Day>,
) -> LoanAction {
    LoanAction::Charge { kind, amount, due_on: due_on.or(default_due_on).map_or_default(BusinessDate::from) }
}

/// Pairs the old and the new date of a due date that moves.
///
/// # Errors
/// Returns an error if only one of them is specified.
pub fn due_date_shift(
    from: Option<Day>,
    to: Option<Day>,
) -> Result<Option<(BusinessDate, BusinessDate)>, FieldError> {
    match (from, to) {
        (Some(from), Some(to)) => Ok(Some((BusinessDate::from(from), BusinessDate::from(to)))),
        (None, None) => Ok(None),
        (Some(_), None) => Err(field_error("to", "is missing")),
        (None, Some(_)) => Err(field_error("from", "is missing")),
    }
}

/// Checks the constraints that an action's type does not express.
pub(crate) fn validate_agreement_action(action: &AgreementAction) -> Result<(), FieldError> {
    if let AgreementAction::Hold { amount, released_by, .. } = action {
        if *amount == Amount::ZERO {
            return Err(field_error("amount", "must be greater than 0"));
        }
        check_list_length("released_by", released_by.len(), PARTIES_MAX)?;
    }
    if let AgreementAction::SetRule(rule) = action {
        check_list_length("payees", rule.payees.len(), PAYEES_MAX)?;
        check_list_length("payee_codes", rule.payee_codes.len(), PAYEES_MAX)?;
    }
    if let AgreementAction::SetCustomer(record) = action {
        let limits = [record.day_max, record.year_max, record.balance_max, record.owed_max];
        if record.ledger.is_zero() && limits.iter().any(Option::is_some) {
            return Err(field_error("ledger", "is missing; limits need a currency, such as 156 for CNY"));
        }
    }
    Ok(())
}

fn check_list_length(field: &str, count: usize, count_max: usize) -> Result<(), FieldError> {
    if count > count_max {
        return Err(field_error(field, format!("{count} elements; at most {count_max} are allowed")));
    }
    Ok(())
}

/// An unquoted TOML date is deserialized as an object with this single field.
const TOML_DATETIME_FIELD: &str = "$__toml_private_datetime";

/// Replaces the unquoted dates in a product file with their text.
pub fn dates_as_text(value: Value) -> Value {
    match value {
        Value::Object(mut fields) => match fields.remove(TOML_DATETIME_FIELD) {
            Some(date) => date,
            None => fields.into_iter().map(|(name, value)| (name, dates_as_text(value))).collect(),
        },
        Value::Array(values) => values.into_iter().map(dates_as_text).collect(),
        other @ (Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_)) => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::Code;
    use fen_book::loan::order::{LoanOperation, Reschedule};
    use fen_book::receivables::order::ReceivableAction;
    use fen_book::restriction::rule::SpendingRule;
    use fen_json::command::{ExecCommand, parse_command};
    use serde_json::{Value, json};

    fn parse_exec_line(line: &Value) -> Result<ExecCommand, FieldError> {
        parse_command(&fen_json::parse(&line.to_string()).unwrap())
    }

    fn parse_exec_agreement(line: &Value) -> Result<AgreementAction, FieldError> {
        let ExecCommand::Agreements(_, mut orders) = parse_exec_line(line)? else { panic!("{line}") };
        Ok(orders.remove(0).act)
    }

    fn parse_exec_loan_event(line: &Value) -> Result<LoanOperation, FieldError> {
        let ExecCommand::LoanEvents(_, mut events) = parse_exec_line(line)? else { panic!("{line}") };
        Ok(events.remove(0).into_command())
    }

    #[test]
    fn holds_and_rules_are_validated_as_in_exec() {
        let checked = |action: AgreementAction| validate_agreement_action(&action).map(|()| action);
        for (minor, parties) in [(0, 0), (1, PARTIES_MAX), (1, PARTIES_MAX + 1)] {
            let line = json!({"op": "hold", "account_id": 1, "reference": 5, "amount": minor.to_string(),
                "released_by": vec![7; parties]});
            let released_by = vec![AccountId::new(7); parties];
            let hold = AgreementAction::Hold { reference: 5, amount: Amount::new(minor), released_by };
            assert_eq!(checked(hold), parse_exec_agreement(&line));
        }
        for (payees, codes) in [(PAYEES_MAX, PAYEES_MAX), (PAYEES_MAX + 1, 0), (0, PAYEES_MAX + 1)] {
            let line = json!({"op": "set_rule", "account_id": 1, "payees": vec![7; payees],
                "payee_codes": vec![8; codes]});
            let (payees, payee_codes) = (vec![AccountId::new(7); payees], vec![Code::new(8); codes]);
            let rule = SpendingRule { payees, payee_codes, ..SpendingRule::default() };
            assert_eq!(checked(AgreementAction::SetRule(Box::new(rule))), parse_exec_agreement(&line));
        }
    }

    #[test]
    fn penalty_rates_are_converted_as_in_exec() {
        for text in ["0", "18.25", "0.0001", "0.00001", "10000"] {
            let line = json!({"op": "confirm_receivable", "id": 1, "debtor_account_id": 2, "amount": 4,
                "supplier_account_id": 3, "due_on": "2026-06-30", "penalty_rate": text});
            let expected = parse_exec_agreement(&line).map(|action| {
                let AgreementAction::Receivable(order) = action else { panic!("{line}") };
                let ReceivableAction::Confirm { late, .. } = order.act else { panic!("{line}") };
                late.penalty_rate
            });
            assert_eq!(penalty_rate(Percent::parse(text).unwrap()), expected);
        }
    }

    #[test]
    fn dates_of_loan_events_are_converted_as_in_exec() {
        let dates = [None, Some("1969-12-31"), Some("1970-01-01"), Some("1970-01-02"), Some("2026-03-02")];
        for (first, second) in dates.into_iter().flat_map(|first| dates.map(|second| (first, second))) {
            let [first_day, second_day] = [first, second].map(|text| text.and_then(Day::parse));
            let line =
                json!({"op": "charge", "kind": "fee", "amount": 9, "due_on": first, "effective_on": second});
            let action = build_charge_action(ChargeKind::Fee, Amount::new(9), first_day, second_day);
            assert_eq!(
                to_effective_date(second_day).map(|on| (on, action)),
                parse_exec_loan_event(&line).map(|order| (order.effective_on, order.act))
            );
            let line = json!({"op": "reschedule", "from": first, "to": second});
            let moved = |shift| LoanAction::Reschedule(Reschedule { shift, ..Reschedule::default() });
            assert_eq!(
                due_date_shift(first_day, second_day).map(moved),
                parse_exec_loan_event(&line).map(|order| order.act)
            );
        }
    }

    #[test]
    fn disbursements_are_built_as_in_exec() {
        for (annual, daily) in [(None, None), (Some("7.2"), None), (None, Some("0.05")), (Some("x"), None)] {
            let line = json!({"op": "disburse", "product_id": 1, "account_id": 2, "amount": 3, "periods": 4,
                "annual_rate": annual, "daily_rate": daily});
            let action =
                parse_interest_rate(annual, daily).map(|rate| disbursement_action(1, 2, 3, rate, Some(4)));
            assert_eq!(action, parse_exec_loan_event(&line).map(|order| order.act));
        }
    }
}
