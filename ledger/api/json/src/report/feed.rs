//! The change feed as newline-delimited JSON.
//!
//! A command that moved no money is reported in two forms. Its fixed-size fields appear under the names that
//! `fen exec` accepts. `encoded` holds the complete command as bytes, in the encoding that the log stores and
//! that gRPC accepts for loan commands.

use crate::agreements::write_agreement_fields;
use crate::loans::write_loan_command;
use crate::reply::JsonResponse as _;
use crate::write::{append, write_date};
use crate::write_json_string;
use data_encoding::HEXLOWER;
use fen_book::agreement::command::AgreementCommand;
use fen_book::loan::command::LoanCommand;
use fen_book::non_money::{Applied, NonMoneyRecord};
use fen_book::payment_files::{BatchOrder, Decision};
use fen_ledger::Change;
use std::fmt::Write as _;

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
        Change::Transfer(record) | Change::Expired(record) | Change::Burned(record) => {
            record.append_json(out);
        }
        Change::Applied(non_money) => write_non_monetary_record(out, non_money),
    }
    out.push_str("}\n");
}

/// Writes an applied command as an object: its timestamp, its fields under the names that `fen exec` accepts,
/// and the complete command in `encoded`.
pub fn write_non_monetary_record(out: &mut String, non_money: &NonMoneyRecord) {
    append!(
        out,
        "{{\"timestamp\":{},\"ledger\":{},\"code\":{}",
        non_money.stamp,
        non_money.ledger,
        non_money.code
    );
    match non_money.applied() {
        Ok(Applied::Limit(change)) => {
            append!(out, ",\"op\":\"set_limits\",\"account_id\":\"{}\"", change.account_id);
            append!(out, ",\"limit\":\"{}\"", change.limit);
        }
        Ok(Applied::Loans(LoanCommand::PutProduct(product))) => {
            append!(
                out,
                ",\"op\":\"put_product\",\"id\":\"{}\",\"stopped\":{}",
                product.id,
                product.is_stopped
            );
        }
        Ok(Applied::Loans(LoanCommand::DayEnd { through, .. })) => {
            out.push_str(",\"op\":\"day_end\"");
            write_date(out, "through", through);
            write_date(out, "business_date", non_money.day);
        }
        Ok(Applied::Loans(LoanCommand::Orders(orders))) => {
            for order in &orders {
                append!(out, ",\"product_id\":\"{}\"", non_money.product_id);
                write_loan_command(out, order);
            }
        }
        Ok(Applied::Agreements(AgreementCommand::PutProduct(product))) => {
            append!(out, ",\"op\":\"put_deposit_product\",\"id\":\"{}\"", product.id);
        }
        Ok(Applied::Agreements(AgreementCommand::Orders(orders))) => {
            for order in &orders {
                write_agreement_fields(out, order, non_money.day);
            }
        }
        Ok(Applied::File(order)) => write_payment_file_command(out, &order),
        Ok(Applied::Caller(name)) => {
            out.push_str(",\"op\":\"caller\",\"who\":");
            write_json_string(out, &name);
        }
        // The permission grants are stored as JSON, so they are copied without escaping.
        Ok(Applied::Grants(grants)) => append!(out, ",\"op\":\"grants\",\"grants\":{grants}"),
        // A loan with its decision is reported as two separate changes. A command from a newer release
        // appears only as encoded bytes.
        Ok(Applied::Agreements(AgreementCommand::Lend(_))) | Err(_) => {}
    }
    out.push_str(",\"encoded\":\"");
    HEXLOWER.encode_append(&non_money.body, out);
    out.push_str("\"}");
}

fn write_payment_file_command(out: &mut String, order: &BatchOrder) {
    append!(out, ",\"op\":\"batch\",\"file\":\"{:032x}\",\"order\":", order.key());
    match order {
        BatchOrder::Enter(file) => {
            out.push_str("\"enter\",\"message_id\":");
            write_json_string(out, &file.message_id);
            out.push_str(",\"initiator\":");
            write_json_string(out, &file.initiator);
            append!(out, ",\"items\":{},\"sum\":\"{}\"", file.items, file.sum);
        }
        BatchOrder::Release { by, .. } | BatchOrder::Cancel { by, .. } => {
            let is_release = matches!(order, BatchOrder::Release { .. });
            out.push_str(if is_release { "\"release\",\"by\":" } else { "\"cancel\",\"by\":" });
            write_json_string(out, by);
        }
        BatchOrder::Report { progress, .. } => {
            append!(out, "\"report\",\"taken\":{},\"refused\":{}", progress.taken, progress.refused);
        }
        BatchOrder::Decide { decision, .. } => {
            let decision_name = match decision {
                Decision::Post => "post",
                Decision::Void => "void",
            };
            append!(out, "\"decide\",\"decision\":\"{decision_name}\"");
        }
        BatchOrder::Instruct(instruction) => {
            out.push_str("\"instruct\",\"name\":");
            write_json_string(out, &instruction.name);
            let amount = instruction.amount.map_or_else(|| "due".to_owned(), |amount| amount.to_string());
            append!(out, ",\"amount\":\"{amount}\"");
            write_date(out, "first_on", instruction.first_on);
        }
        BatchOrder::Withdraw { name, by } => {
            out.push_str("\"withdraw\",\"name\":");
            write_json_string(out, name);
            out.push_str(",\"by\":");
            write_json_string(out, by);
        }
        BatchOrder::Begin { day } => {
            out.push_str("\"begin\"");
            write_date(out, "day", *day);
        }
    }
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
