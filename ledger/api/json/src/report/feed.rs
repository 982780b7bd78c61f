//! The change feed as newline-delimited JSON.
//!
//! A command that moved no money is reported in two forms. Its fixed-size fields appear under the names that
//! `fen exec` accepts. `encoded` holds the complete command as bytes, in the encoding that the log stores and
//! that gRPC accepts for loan commands.

use crate::loans::LOAN_OPS;
use crate::receivables::write_receivable;
use crate::reply::JsonResponse as _;
use crate::write_text;
use data_encoding::HEXLOWER;
use fen_book::BusinessDate;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOrder};
use fen_book::batches::{BatchOrder, Decision};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::{LoanAction, LoanOrder, Reschedule};
use fen_book::non_money::{Applied, NonMoneyRecord};
use fen_ledger::Change;
use fen_terms::Day;
use std::fmt::Write as _;

/// Appends formatted text. Writing to a string cannot fail.
macro_rules! append {
    ($out:expr, $($format:tt)*) => { write!($out, $($format)*).expect("writing to a string cannot fail") };
}

/// Appends one line with a change and the feed position after it.
pub fn change(out: &mut String, position: &str, change: &Change) {
    let (kind, field) = match change {
        Change::Opened(_) => ("opened", "account"),
        Change::Transfer(_) => ("transfer", "transfer"),
        Change::Expired(_) => ("expired", "transfer"),
        Change::Burned(_) => ("burned", "transfer"),
        Change::Applied(_) => ("applied", "command"),
    };
    out.push_str("{\"position\":");
    write_text(out, position);
    append!(out, ",\"change\":\"{kind}\",\"{field}\":");
    match change {
        Change::Opened(account) => account.write(out),
        Change::Transfer(record) | Change::Expired(record) | Change::Burned(record) => record.write(out),
        Change::Applied(non_money) => write_non_money(out, non_money),
    }
    out.push_str("}\n");
}

/// Writes an applied command as an object: its timestamp, its fields under the names that `fen exec` accepts,
/// and the complete command in `encoded`.
pub fn write_non_money(out: &mut String, non_money: &NonMoneyRecord) {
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
                write_agreement(out, order, non_money.day);
            }
        }
        Ok(Applied::File(order)) => write_file(out, &order),
        Ok(Applied::Caller(name)) => {
            out.push_str(",\"op\":\"caller\",\"who\":");
            write_text(out, &name);
        }
        // The grants are already JSON.
        Ok(Applied::Grants(grants)) => append!(out, ",\"op\":\"grants\",\"grants\":{grants}"),
        // A loan with its decision is reported as two separate changes. A command from a newer release
        // appears only as encoded bytes.
        Ok(Applied::Agreements(AgreementCommand::Lend(_))) | Err(_) => {}
    }
    out.push_str(",\"encoded\":\"");
    HEXLOWER.encode_append(&non_money.body, out);
    out.push_str("\"}");
}

fn write_date(out: &mut String, name: &str, date: BusinessDate) {
    if let Some(day) = Day::from_number(date.get()) {
        append!(out, ",\"{name}\":\"{day}\"");
    }
}

fn write_agreement(out: &mut String, order: &AgreementOrder, day: BusinessDate) {
    if let AgreementAction::Receivable(receivable) = &order.act {
        out.push(',');
        write_receivable(out, order.account_id, receivable);
        write_date(out, "effective_on", day);
        return;
    }
    let op = match &order.act {
        AgreementAction::OpenDeposit { .. } => "open_deposit",
        AgreementAction::CloseDeposit => "close_deposit",
        AgreementAction::SetRule(_) => "set_rule",
        AgreementAction::EndRule => "end_rule",
        AgreementAction::Hold { .. } => "hold",
        AgreementAction::Release { .. } => "release",
        AgreementAction::Decide(_) => "record_decision",
        AgreementAction::WithdrawConsent { .. } => "withdraw_consent",
        AgreementAction::ValueTransfer { .. } => "value_transfer",
        AgreementAction::SetSweep(_) => "set_sweep",
        AgreementAction::EndSweep => "end_sweep",
        AgreementAction::Reactivate => "reactivate_deposit",
        AgreementAction::SetCustomer(_) => "set_customer",
        AgreementAction::ClosePeriod { .. } => "close_period",
        AgreementAction::ReopenPeriod { .. } => "reopen_period",
        AgreementAction::Receivable(_) => "receivable",
    };
    append!(out, ",\"op\":\"{op}\",\"account_id\":\"{}\"", order.account_id);
    match &order.act {
        AgreementAction::OpenDeposit { product_id, .. } => append!(out, ",\"product_id\":\"{product_id}\""),
        AgreementAction::Hold { reference, .. } => append!(out, ",\"reference\":\"{reference}\""),
        AgreementAction::Release { reference, left: remaining, by } => {
            append!(out, ",\"reference\":\"{reference}\",\"left\":\"{remaining}\"");
            if let Some(by) = by {
                append!(out, ",\"by\":\"{by}\"");
            }
        }
        AgreementAction::Decide(decision) => {
            append!(out, ",\"id\":\"{}\",\"decision\":\"{}\"", decision.id, decision.outcome.name());
            append!(
                out,
                ",\"score\":\"{}\",\"hash\":\"{}\"",
                decision.score,
                HEXLOWER.encode(&decision.hash)
            );
        }
        AgreementAction::WithdrawConsent { consent } => append!(out, ",\"consent\":\"{consent}\""),
        AgreementAction::ValueTransfer { transfer_id, value_on, correction } => {
            append!(out, ",\"transfer_id\":\"{transfer_id}\",\"value_on\":\"{value_on}\"");
            if let Some(correction) = correction {
                append!(out, ",\"interest\":\"{}\",\"tax\":\"{}\"", correction.interest, correction.tax);
            }
        }
        AgreementAction::SetCustomer(record) => {
            append!(out, ",\"state\":\"{}\",\"reference\":\"{}\"", record.state, record.reference);
        }
        AgreementAction::SetSweep(sweep) => {
            append!(out, ",\"to\":\"{}\"", sweep.to);
            for (name, amount) in [("ceiling", sweep.ceiling), ("floor", sweep.floor)] {
                if let Some(amount) = amount {
                    append!(out, ",\"{name}\":\"{amount}\"");
                }
            }
        }
        AgreementAction::ClosePeriod { through } => append!(out, ",\"through\":\"{through}\""),
        AgreementAction::ReopenPeriod { from } => append!(out, ",\"from\":\"{from}\""),
        AgreementAction::CloseDeposit
        | AgreementAction::SetRule(_)
        | AgreementAction::EndRule
        | AgreementAction::EndSweep
        | AgreementAction::Reactivate
        | AgreementAction::Receivable(_) => {}
    }
    write_date(out, "effective_on", day);
}

fn write_loan_command(out: &mut String, order: &LoanOrder) {
    let index = usize::from(order.act.number()).checked_sub(1);
    let op = index.and_then(|index| LOAN_OPS.get(index)).copied().unwrap_or_default();
    append!(out, ",\"op\":\"{op}\",\"id\":\"{}\",\"loan_id\":\"{}\"", order.id, order.loan_id);
    write_date(out, "effective_on", order.effective_on);
    if let Some(account_id) = order.act.account() {
        append!(out, ",\"account_id\":\"{account_id}\"");
    }
    if let Some(amount) = order.act.amount() {
        append!(out, ",\"amount\":\"{amount}\"");
    }
    if let Some(event_id) = order.act.event() {
        append!(out, ",\"event_id\":\"{event_id}\"");
    }
    match &order.act {
        LoanAction::Charge { kind, due_on, .. } => {
            append!(out, ",\"kind\":\"{}\"", kind.name());
            write_date(out, "due_on", *due_on);
        }
        LoanAction::Waive { forgive: Some((kind, _)), .. } => append!(out, ",\"kind\":\"{}\"", kind.name()),
        LoanAction::Reschedule(change) => write_reschedule(out, change),
        LoanAction::Sell { owner } => append!(out, ",\"owner\":\"{owner}\""),
        LoanAction::OpenLine(_)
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

fn write_reschedule(out: &mut String, change: &Reschedule) {
    if let Some((from, to)) = change.shift {
        write_date(out, "from", from);
        write_date(out, "to", to);
    }
    if let Some(periods) = change.periods {
        append!(out, ",\"periods\":{periods}");
    }
    if let Some(first_due_on) = change.first_due_on {
        write_date(out, "first_due_on", first_due_on);
    }
    if change.is_reamortisation {
        out.push_str(",\"reamortise\":true");
    }
}

fn write_file(out: &mut String, order: &BatchOrder) {
    append!(out, ",\"op\":\"batch\",\"file\":\"{:032x}\",\"order\":", order.key());
    match order {
        BatchOrder::Enter(file) => {
            out.push_str("\"enter\",\"message_id\":");
            write_text(out, &file.message_id);
            out.push_str(",\"initiator\":");
            write_text(out, &file.initiator);
            append!(out, ",\"items\":{},\"sum\":\"{}\"", file.items, file.sum);
        }
        BatchOrder::Release { by, .. } | BatchOrder::Cancel { by, .. } => {
            let is_release = matches!(order, BatchOrder::Release { .. });
            out.push_str(if is_release { "\"release\",\"by\":" } else { "\"cancel\",\"by\":" });
            write_text(out, by);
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
            write_text(out, &instruction.name);
            let amount = instruction.amount.map_or_else(|| "due".to_owned(), |amount| amount.to_string());
            append!(out, ",\"amount\":\"{amount}\"");
            write_date(out, "first_on", instruction.first_on);
        }
        BatchOrder::Withdraw { name, by } => {
            out.push_str("\"withdraw\",\"name\":");
            write_text(out, name);
            out.push_str(",\"by\":");
            write_text(out, by);
        }
        BatchOrder::Begin { day } => {
            out.push_str("\"begin\"");
            write_date(out, "day", *day);
        }
    }
}

/// Appends one line with an inclusive range of unreadable records and the feed position after it.
pub fn gap(out: &mut String, position: &str, records: (u64, u64), reason: &str) {
    out.push_str("{\"position\":");
    write_text(out, position);
    write!(out, ",\"gap\":{{\"records\":\"{} to {}\",\"reason\":", records.0, records.1)
        .expect("writing to a string cannot fail");
    write_text(out, reason);
    out.push_str("}}\n");
}
