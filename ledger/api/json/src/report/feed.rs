//! The change feed as newline-delimited JSON.
//!
//! A command that moved no money is reported in two forms. Its fixed-size fields appear under the names that
//! `fen exec` accepts. `encoded` holds the complete command as bytes, in the encoding that the log stores and
//! that gRPC accepts for loan commands.

use crate::command_fields::CommandFields;
use crate::reply::{JsonResponse as _, to_json};
use crate::requests::accounts::write_agreement_fields;
use crate::requests::loans::write_loan_command;
use crate::responses::{Id, MinorUnits, responses};
use crate::write::append;
use crate::write_json_string;
use data_encoding::HEXLOWER;
use fen_book::agreement::command::AgreementCommand;
use fen_book::loan::command::LoanCommand;
use fen_book::non_money::{NonMoneyCommand, NonMoneyRecord};
use fen_book::payment_files::{BatchOperation, BatchReservationDecision};
use fen_ledger::{BusinessEvent, Change, EntryKind};
use serde_json::{Map, Value};
use std::fmt::Write as _;

responses! {
    /// Something that happened to a payment or a loan: the `event` of a line of the change feed.
    struct BusinessEventResponse of |event: &BusinessEvent| {
        kind: String as BusinessEventKind,
        /// Nanoseconds since the Unix epoch
        timestamp: u64,
        ledger: u32,
        /// The payer's or the borrower's account
        account_id: Id,
        /// The amount that was captured, released or refunded, or that is past due
        amount: Option<MinorUnits<u128>>,
        /// The reservation or the refunded payment
        payment_id: Option<Id>,
        /// The reservation's `user_data_128`
        reference: Option<Id>,
        loan_id: Option<Id>,
    }
}

/// Appends one line with a change and the feed position after it.
pub fn write_change_feed_line(out: &mut String, position: &str, change: &Change) {
    let (kind, field) = match change {
        Change::Opened(_) => ("opened", "account"),
        Change::Transfer(_) => ("transfer", "transfer"),
        Change::Expired(_) => ("expired", "transfer"),
        Change::Burned(_) => ("burned", "transfer"),
        Change::Applied(_) => ("applied", "command"),
    };
    out.push_str("{\"position\":");
    write_json_string(out, position);
    append!(out, ",\"change\":\"{kind}\",\"{field}\":");
    match change {
        Change::Opened(account) => account.append_json(out),
        Change::Transfer(record) | Change::Expired(record) => {
            record.append_json(out);
            append!(out, ",\"kind\":\"{}\"", EntryKind::of(record).name());
        }
        Change::Burned(record) => record.append_json(out),
        Change::Applied(non_money) => write_non_monetary_record(out, non_money),
    }
    if let Some(event) = BusinessEvent::of(change) {
        append!(out, ",\"event\":{}", to_json(&BusinessEventResponse::from(&event)));
    }
    out.push_str("}\n");
}

/// Writes an applied command as an object: its timestamp, its fields under the names that `fen exec` accepts,
/// and the complete command in `encoded`.
pub fn write_non_monetary_record(out: &mut String, non_money: &NonMoneyRecord) {
    command_fields(non_money).write_object(out);
}

/// Returns the fields that [`write_non_monetary_record`] writes.
pub fn non_monetary_record_fields(non_money: &NonMoneyRecord) -> Map<String, Value> {
    command_fields(non_money).into_map()
}

fn command_fields(non_money: &NonMoneyRecord) -> CommandFields {
    let mut fields = CommandFields::default();
    fields.value("timestamp", non_money.stamp.get());
    fields.value("ledger", non_money.ledger.get()).value("code", non_money.code.get());
    write_applied_command(&mut fields, non_money);
    fields.text("encoded", HEXLOWER.encode(&non_money.body));
    fields
}

fn write_applied_command(out: &mut CommandFields, non_money: &NonMoneyRecord) {
    match non_money.decode_command() {
        Ok(NonMoneyCommand::Limit(change)) => {
            out.text("op", "set_limits").text("account_id", change.account_id);
            out.text("limit", change.limit);
        }
        Ok(NonMoneyCommand::Loans(LoanCommand::PutProduct(product))) => {
            out.text("op", "put_product").text("id", product.id).value("stopped", product.is_stopped);
        }
        Ok(NonMoneyCommand::Loans(LoanCommand::DayEnd { through, .. })) => {
            out.text("op", "day_end");
            out.date("through", through);
            out.date("business_date", non_money.day);
        }
        Ok(NonMoneyCommand::Loans(LoanCommand::Orders(orders))) => {
            for order in &orders {
                out.text("product_id", non_money.product_id);
                write_loan_command(out, order);
            }
        }
        Ok(NonMoneyCommand::Agreements(AgreementCommand::PutProduct(product))) => {
            out.text("op", "put_deposit_product").text("id", product.id);
        }
        Ok(NonMoneyCommand::Agreements(AgreementCommand::Orders(orders))) => {
            for order in &orders {
                write_agreement_fields(out, order, non_money.day);
            }
        }
        Ok(NonMoneyCommand::File(order)) => write_payment_file_command(out, &order),
        Ok(NonMoneyCommand::Caller(name)) => _ = out.text("op", "caller").text("who", name),
        Ok(NonMoneyCommand::Grants(grants)) => _ = out.text("op", "grants").stored_json("grants", grants),
        // A loan with its decision is reported as two separate changes. A notice, or a command from a newer release,
        // appears only as encoded bytes.
        Ok(NonMoneyCommand::Agreements(AgreementCommand::Lend(_))) | Err(_) => {}
    }
}

fn write_payment_file_command(out: &mut CommandFields, order: &BatchOperation) {
    out.text("op", "batch").text("file", format_args!("{:032x}", order.key()));
    match order {
        BatchOperation::Enter(file) => {
            out.text("order", "enter")
                .text("message_id", &file.message_id)
                .text("initiator", &file.initiator);
            out.value("items", file.items).text("sum", file.sum)
        }
        BatchOperation::Release { by, .. } => out.text("order", "release").text("by", by),
        BatchOperation::Cancel { by, .. } => out.text("order", "cancel").text("by", by),
        BatchOperation::Report { progress, .. } => {
            out.text("order", "report").value("taken", progress.taken).value("refused", progress.refused)
        }
        BatchOperation::Decide { decision, .. } => {
            let decision_name = match decision {
                BatchReservationDecision::Post => "post",
                BatchReservationDecision::Void => "void",
            };
            out.text("order", "decide").text("decision", decision_name)
        }
        BatchOperation::Instruct(instruction) => {
            let amount = instruction.amount.map_or_else(|| "due".to_owned(), |amount| amount.to_string());
            out.text("order", "instruct").text("name", &instruction.name);
            out.text("amount", amount).date("first_on", instruction.first_on)
        }
        BatchOperation::Withdraw { name, by } => {
            out.text("order", "withdraw").text("name", name).text("by", by)
        }
        BatchOperation::Begin { day } => out.text("order", "begin").date("day", *day),
    };
}

/// Appends one line with an inclusive range of unreadable records and the feed position after it.
pub fn write_feed_gap_line(out: &mut String, position: &str, records: (u64, u64), reason: &str) {
    out.push_str("{\"position\":");
    write_json_string(out, position);
    write!(out, ",\"gap\":{{\"records\":\"{} to {}\",\"reason\":", records.0, records.1)
        .expect("writing to a string cannot fail");
    write_json_string(out, reason);
    out.push_str("}}\n");
}
