//! Parses loan events from JSON and writes them to the change feed.
//! A line is either a single event or has several in `events`.

use crate::command_fields::CommandFields;
use crate::line::{JsonField, parse_events};
use crate::terms::{
    ObjectFields, PRODUCT_TERM_FIELDS, parse_booking_date, parse_date, parse_percent, parse_period,
    parse_specified_terms,
};
use crate::{FieldError, FieldPath, Json, id, parse_boolean, parse_integer, parse_minor_units, parse_string};
use fen_book::loan::allocation::InAdvance;
use fen_book::loan::event::{ChargeKind, WaivedDebtKind};
use fen_book::loan::order::{
    ALL_AMOUNTS_DUE, LoanAction, LoanOperation, Opening, OriginationData, Reschedule,
};
use fen_book::operations::WriteOperation;
use fen_book::{AccountId, Amount, BusinessDate, EVENTS_MAX};
use fen_terms::Day;

/// The ops of loan events, in the order of [`LoanAction::number`].
pub const LOAN_OPS: [&str; LoanAction::NAMES.len()] = LoanAction::NAMES;

/// A loan event as sent by the client. The loan and the date may be omitted when the ledger can infer them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoanEventRequest {
    id: u128,
    loan_id: Option<u128>,
    effective_on: Option<Day>,
    action: LoanAction,
}

/// Parses the events of a line. `op` must be one of [`LOAN_OPS`].
pub fn parse_loan_events(
    op: &str,
    json: &Json,
    fields: &[JsonField],
) -> Result<Vec<LoanEventRequest>, FieldError> {
    let op = WriteOperation::from_name(op)
        .ok_or_else(|| FieldPath::Root.field("op").field_error(NOT_A_LOAN_EVENT_MESSAGE))?;
    let has_terms = matches!(op, WriteOperation::OpenLine | WriteOperation::Disburse);
    let terms: &[&str] = if has_terms { &PRODUCT_TERM_FIELDS } else { &[] };
    let known = [&["op"], op.spec().area.common_fields(), op.spec().fields, terms].concat();
    parse_events(json, fields, EVENTS_MAX, |json, path| {
        // An event has an `op` field only when it is the line itself.
        let known = if matches!(path, FieldPath::Root) { &known[..] } else { &known[1..] };
        parse_loan_event(op, &ObjectFields::from_json(json, path, known)?)
    })
}

const NOT_A_LOAN_EVENT_MESSAGE: &str = "is not a loan event";

fn parse_loan_event(op: WriteOperation, fields: &ObjectFields) -> Result<LoanEventRequest, FieldError> {
    Ok(LoanEventRequest {
        id: fields.parse_optional("id", id)?.unwrap_or_default(),
        loan_id: fields.parse_optional("loan_id", id)?,
        effective_on: fields.parse_optional("effective_on", parse_booking_date)?,
        action: parse_loan_action(op, fields)?,
    })
}

#[allow(clippy::wildcard_enum_match_arm, reason = "a test parses the example of every operation")]
fn parse_loan_action(op: WriteOperation, fields: &ObjectFields) -> Result<LoanAction, FieldError> {
    let account_id = fields.parse_optional("account_id", id)?.map(AccountId::new).unwrap_or_default();
    let read: fn(&Json, &FieldPath) -> Result<u128, FieldError> =
        if op == WriteOperation::Repay { parse_money_or_due } else { parse_minor_units };
    let amount = || fields.parse_required("amount", read).map(Amount::new);
    let event_id = fields.parse_optional("event_id", id)?.unwrap_or_default();
    Ok(match op {
        WriteOperation::OpenLine => {
            LoanAction::OpenLine(Box::new(parse_loan_opening(fields, account_id, amount()?)?))
        }
        WriteOperation::Disburse => {
            LoanAction::Disburse(Box::new(parse_loan_opening(fields, account_id, amount()?)?))
        }
        WriteOperation::Repay => LoanAction::Repay {
            account_id,
            amount: amount()?,
            in_advance: fields.parse_optional("in_advance", parse_advance_allocation)?,
        },
        WriteOperation::Prepay => LoanAction::Prepay { account_id, amount: amount()? },
        WriteOperation::Charge => LoanAction::Charge {
            kind: fields.parse_required("kind", parse_charge_kind)?,
            amount: amount()?,
            due_on: match fields.parse_optional("due_on", parse_date)? {
                Some(due_on) => business_date(due_on),
                None => {
                    fields.parse_optional("effective_on", parse_date)?.map(business_date).unwrap_or_default()
                }
            },
        },
        WriteOperation::Waive => LoanAction::Waive {
            event_id,
            forgive: match fields.parse_optional("kind", parse_charge_kind)? {
                Some(kind) => Some((kind, amount()?)),
                None => fields.parse_optional("amount", read).map(|_| None)?,
            },
        },
        WriteOperation::Reverse => LoanAction::Reverse { event_id },
        WriteOperation::Chargeback => LoanAction::Chargeback { account_id, amount: amount()? },
        WriteOperation::Refund => LoanAction::Refund { account_id, amount: amount()? },
        WriteOperation::Reschedule => LoanAction::Reschedule(parse_reschedule(fields)?),
        WriteOperation::ChargeOff => LoanAction::ChargeOff,
        WriteOperation::WriteOff => LoanAction::WriteOff,
        WriteOperation::Recover => LoanAction::Recover { account_id, amount: amount()? },
        WriteOperation::SellLoan => {
            let owner = fields.parse_optional("owner", id)?.unwrap_or_default();
            match fields.parse_optional("price", parse_minor_units)? {
                Some(price) => LoanAction::SellAt { owner, price: Amount::new(price) },
                None => LoanAction::Sell { owner },
            }
        }
        WriteOperation::WaiveDebt => LoanAction::WaiveDebt {
            kind: fields.parse_required("kind", parse_waived_debt_kind)?,
            amount: amount()?,
        },
        WriteOperation::SettleLoan => LoanAction::Settle { account_id, amount: amount()? },
        _ => return Err(fields.path_of("op").field_error(NOT_A_LOAN_EVENT_MESSAGE)),
    })
}

/// Parses an amount, or `"due"` for the amount currently due.
fn parse_money_or_due(json: &Json, path: &FieldPath) -> Result<u128, FieldError> {
    let is_due = matches!(json, Json::Text(text) if text == "due");
    if is_due { Ok(ALL_AMOUNTS_DUE.get()) } else { parse_minor_units(json, path) }
}

fn parse_loan_opening(
    fields: &ObjectFields,
    account_id: AccountId,
    amount: Amount,
) -> Result<Opening, FieldError> {
    Ok(Opening {
        product_id: fields.parse_optional("product_id", id)?.unwrap_or_default(),
        account_id,
        amount,
        terms: parse_specified_terms(fields, None)?,
        facts: OriginationData {
            decision: fields.parse_optional("decision", id)?.unwrap_or_default(),
            model_version: fields.parse_optional("model_version", parse_integer)?.unwrap_or_default(),
            score: fields.parse_optional("score", parse_integer)?.unwrap_or_default(),
            region: fields.parse_optional("region", parse_integer)?.unwrap_or_default(),
            is_first_time_borrower: fields
                .parse_optional("first_time_borrower", parse_boolean)?
                .unwrap_or_default(),
            collateral: fields.parse_optional("collateral", id)?.unwrap_or_default(),
        },
    })
}

pub(crate) fn parse_reschedule(fields: &ObjectFields) -> Result<Reschedule, FieldError> {
    let shift = match (fields.parse_optional("from", parse_date)?, fields.parse_optional("to", parse_date)?) {
        (Some(from), Some(to)) => Some((business_date(from), business_date(to))),
        (None, None) => None,
        (Some(from), None) => {
            Some((business_date(from), business_date(fields.parse_required("to", parse_date)?)))
        }
        (None, Some(to)) => {
            Some((business_date(fields.parse_required("from", parse_date)?), business_date(to)))
        }
    };
    Ok(Reschedule {
        shift,
        rate: fields.parse_optional("rate", parse_percent)?,
        periods: fields.parse_optional("periods", parse_integer)?,
        first_due_on: fields.parse_optional("first_due_on", parse_date)?.map(business_date),
        period: fields.parse_optional("period", parse_period)?,
        is_reamortisation: fields.parse_optional("reamortise", parse_boolean)?.unwrap_or_default(),
    })
}

/// Parses how an advance repayment is allocated.
pub fn parse_advance_allocation(json: &Json, path: &FieldPath) -> Result<InAdvance, FieldError> {
    InAdvance::from_name(parse_string(json, path)?)
        .ok_or_else(|| path.field_error("must be one of next_instalments, last_instalments, spread"))
}

fn parse_charge_kind(json: &Json, path: &FieldPath) -> Result<ChargeKind, FieldError> {
    match parse_string(json, path)? {
        "fee" => Ok(ChargeKind::Fee),
        "penalty" => Ok(ChargeKind::Penalty),
        _ => Err(path.field_error("must be fee or penalty")),
    }
}

fn parse_waived_debt_kind(json: &Json, path: &FieldPath) -> Result<WaivedDebtKind, FieldError> {
    let name = parse_string(json, path)?;
    let kind = WaivedDebtKind::ALL.into_iter().find(|kind| kind.name() == name);
    kind.ok_or_else(|| path.field_error("must be interest or principal"))
}

/// Converts a calendar day to the ledger's business date.
pub fn business_date(day: Day) -> BusinessDate {
    BusinessDate::new(day.number())
}

impl LoanEventRequest {
    /// Converts the event to a ledger command. The ledger fills in omitted values: the loan of the event
    /// being waived or reversed, and the business date. A waiver or reversal without an id gets the bitwise
    /// complement of its target event's id, which makes retries idempotent.
    pub fn into_command(self) -> LoanOperation {
        let targets_event_only = !matches!(self.action, LoanAction::Waive { forgive: Some(_), .. });
        let id = match self.action.referenced_event_id() {
            Some(event_id) if self.id == 0 && targets_event_only => !event_id,
            Some(_) | None => self.id,
        };
        LoanOperation {
            id,
            loan_id: self.loan_id.unwrap_or_default(),
            effective_on: self.effective_on.map(business_date).unwrap_or_default(),
            act: self.action,
        }
    }
}

/// Appends the fields of an applied loan event for the change feed.
pub(crate) fn write_loan_command(out: &mut CommandFields, order: &LoanOperation) {
    let op = order.act.operation().name();
    out.text("op", op).text("id", order.id).text("loan_id", order.loan_id);
    out.date("effective_on", order.effective_on);
    if let Some(account_id) = order.act.account() {
        out.text("account_id", account_id);
    }
    if let Some(amount) = order.act.amount() {
        out.text("amount", amount);
    }
    if let Some(event_id) = order.act.referenced_event_id() {
        out.text("event_id", event_id);
    }
    match &order.act {
        LoanAction::Charge { kind, due_on, .. } => {
            out.text("kind", kind.name());
            out.date("due_on", *due_on);
        }
        LoanAction::Waive { forgive: Some((kind, _)), .. } => _ = out.text("kind", kind.name()),
        LoanAction::Reschedule(change) => write_reschedule(out, change),
        LoanAction::Sell { owner } => _ = out.text("owner", owner),
        LoanAction::SellAt { owner, price } => _ = out.text("owner", owner).text("price", price),
        LoanAction::WaiveDebt { kind, .. } => _ = out.text("kind", kind.name()),
        LoanAction::OpenLine(_)
        | LoanAction::Settle { .. }
        | LoanAction::Disburse(_)
        | LoanAction::Repay { .. }
        | LoanAction::Prepay { .. }
        | LoanAction::Waive { forgive: None, .. }
        | LoanAction::Reverse { .. }
        | LoanAction::Chargeback { .. }
        | LoanAction::Refund { .. }
        | LoanAction::ChargeOff
        | LoanAction::WriteOff
        | LoanAction::Recover { .. } => {}
    }
}

pub(crate) fn write_reschedule(out: &mut CommandFields, change: &Reschedule) {
    if let Some(rate) = change.rate {
        out.text("rate", rate);
    }
    if let Some((from, to)) = change.shift {
        out.date("from", from);
        out.date("to", to);
    }
    if let Some(periods) = change.periods {
        out.value("periods", periods);
    }
    if let Some(first_due_on) = change.first_due_on {
        out.date("first_due_on", first_due_on);
    }
    if let Some(period) = change.period {
        let mut fields = CommandFields::default();
        fields.text("unit", period.unit.name()).value("every", period.every);
        out.object("period", fields);
    }
    if change.is_reamortisation {
        out.value("reamortise", true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{expect_object, parse};

    fn parse_test_events(op: &str, text: &str) -> Result<Vec<LoanEventRequest>, String> {
        let json = parse(text).unwrap();
        parse_loan_events(op, &json, expect_object(&json, &FieldPath::Root).unwrap())
            .map_err(|error| error.field)
    }

    #[test]
    fn event_parses_inline_or_from_a_list() {
        let flat =
            r#"{"op":"repay","id":"7","loan_id":1,"account_id":2,"amount":"50","effective_on":"2026-03-02"}"#;
        let batched = r#"{"op":"repay","events":[{"id":7,"loan_id":1,"account_id":2,"amount":50,"effective_on":"2026-03-02"}]}"#;
        assert_eq!(parse_test_events("repay", flat).unwrap(), parse_test_events("repay", batched).unwrap());
        assert_eq!(parse_test_events("repay", &flat.replace("amount", "amont")), Err("amont".into()));
        assert_eq!(
            parse_test_events("repay", &batched.replace("amount", "amont")),
            Err("events[0].amont".into())
        );
        assert_eq!(parse_test_events("repay", &batched.replace("]}", "],\"id\":1}")), Err("id".into()));
        assert_eq!(parse_test_events("repay", &flat.replace("03-02", "02-30")), Err("effective_on".into()));
    }

    #[test]
    fn each_op_accepts_only_its_own_fields() {
        for op in LOAN_OPS {
            let extra_fields = match op {
                "charge" => r#","kind":"penalty","due_on":"2026-04-01","amount":"5""#,
                "reschedule" => r#","from":"2026-04-01","to":"2026-04-15""#,
                "waive_debt" => r#","kind":"interest","amount":"5""#,
                "settle" => r#","amount":"0""#,
                "open_line" | "repay" | "prepay" | "chargeback" | "refund" | "recover" => r#","amount":"5""#,
                "disburse" => {
                    r#","product_id":1,"amount":"5","rounding":{"mode":"half_up","to":"1"},"score":600"#
                }
                _ => "",
            };
            let line =
                format!(r#"{{"op":"{op}","id":1,"loan_id":2,"effective_on":"2026-03-02"{extra_fields}}}"#);
            assert!(parse_test_events(op, &line).is_ok(), "{op}");
            assert_eq!(
                parse_test_events(op, &line.replace("loan_id", "lone_id")),
                Err("lone_id".into()),
                "{op}"
            );
        }
        assert_eq!(parse_test_events("settle", r#"{"id":1,"loan_id":2}"#), Err("amount".into()));
        assert_eq!(parse_test_events("charge", r#"{"kind":"tax"}"#), Err("kind".into()));
        assert_eq!(parse_test_events("reschedule", r#"{"from":"2026-04-01"}"#), Err("to".into()));
    }
}
