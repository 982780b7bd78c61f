//! The change feed as newline-delimited JSON.
//!
//! A command that moved no money is told by the names that `fen exec` takes it by, as far as its fields are of a fixed
//! size, and whole by its bytes in `encoded`: as the log keeps them, and as gRPC takes loan commands.

use crate::loans::LOAN_OPS;
use crate::receivables::write_receivable;
use crate::reply::JsonAnswer as _;
use crate::write_text;
use data_encoding::HEXLOWER;
use fen_book::BusinessDate;
use fen_book::agreement::command::{AgreementAct, AgreementCommand, AgreementOrder};
use fen_book::batches::{BatchOrder, Decision};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::{LoanAct, LoanOrder, Reschedule};
use fen_book::non_money::{Applied, NonMoneyRecord};
use fen_ledger::Change;
use fen_terms::Day;
use std::fmt::Write as _;

/// Appends formatted text; writing to a string has no way to fail.
macro_rules! put {
    ($out:expr, $($format:tt)*) => { write!($out, $($format)*).expect("writing to a string cannot fail") };
}

/// A change and the position behind it, as one line.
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
    put!(out, ",\"change\":\"{kind}\",\"{field}\":");
    match change {
        Change::Opened(account) => account.write(out),
        Change::Transfer(record) | Change::Expired(record) | Change::Burned(record) => record.write(out),
        Change::Applied(non_money) => write_non_money(out, non_money),
    }
    out.push_str("}\n");
}

/// A command that was applied, as an object: when, by the names that `fen exec` takes it by, and whole in `encoded`.
pub fn write_non_money(out: &mut String, non_money: &NonMoneyRecord) {
    put!(
        out,
        "{{\"timestamp\":{},\"ledger\":{},\"code\":{}",
        non_money.stamp,
        non_money.ledger,
        non_money.code
    );
    match non_money.applied() {
        Ok(Applied::Limit(change)) => {
            put!(out, ",\"op\":\"set_limits\",\"account_id\":\"{}\"", change.account_id);
            put!(out, ",\"limit\":\"{}\"", change.limit);
        }
        Ok(Applied::Loans(LoanCommand::PutProduct(product))) => {
            put!(out, ",\"op\":\"put_product\",\"id\":\"{}\",\"stopped\":{}", product.id, product.is_stopped);
        }
        Ok(Applied::Loans(LoanCommand::DayEnd { through, .. })) => {
            out.push_str(",\"op\":\"day_end\"");
            write_date(out, "through", through);
            write_date(out, "business_date", non_money.day);
        }
        Ok(Applied::Loans(LoanCommand::Orders(orders))) => {
            for order in &orders {
                put!(out, ",\"product_id\":\"{}\"", non_money.product_id);
                write_order(out, order);
            }
        }
        Ok(Applied::Agreements(AgreementCommand::PutProduct(product))) => {
            put!(out, ",\"op\":\"put_deposit_product\",\"id\":\"{}\"", product.id);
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
        // It is JSON already.
        Ok(Applied::Grants(grants)) => put!(out, ",\"op\":\"grants\",\"grants\":{grants}"),
        // Loans with their decisions are told as one and the other. What is of a newer release, its bytes tell.
        Ok(Applied::Agreements(AgreementCommand::Lend(_))) | Err(_) => {}
    }
    out.push_str(",\"encoded\":\"");
    HEXLOWER.encode_append(&non_money.body, out);
    out.push_str("\"}");
}

fn write_date(out: &mut String, name: &str, date: BusinessDate) {
    if let Some(day) = Day::from_number(date.get()) {
        put!(out, ",\"{name}\":\"{day}\"");
    }
}

fn write_agreement(out: &mut String, order: &AgreementOrder, day: BusinessDate) {
    if let AgreementAct::Receivable(receivable) = &order.act {
        out.push(',');
        write_receivable(out, order.account_id, receivable);
        write_date(out, "effective_on", day);
        return;
    }
    let op = match &order.act {
        AgreementAct::OpenDeposit { .. } => "open_deposit",
        AgreementAct::CloseDeposit => "close_deposit",
        AgreementAct::SetRule(_) => "set_rule",
        AgreementAct::EndRule => "end_rule",
        AgreementAct::Hold { .. } => "hold",
        AgreementAct::Release { .. } => "release",
        AgreementAct::Decide(_) => "record_decision",
        AgreementAct::WithdrawConsent { .. } => "withdraw_consent",
        AgreementAct::ValueTransfer { .. } => "value_transfer",
        AgreementAct::SetSweep(_) => "set_sweep",
        AgreementAct::EndSweep => "end_sweep",
        AgreementAct::Reactivate => "reactivate_deposit",
        AgreementAct::SetCustomer(_) => "set_customer",
        AgreementAct::ClosePeriod { .. } => "close_period",
        AgreementAct::ReopenPeriod { .. } => "reopen_period",
        AgreementAct::Receivable(_) => "receivable",
    };
    put!(out, ",\"op\":\"{op}\",\"account_id\":\"{}\"", order.account_id);
    match &order.act {
        AgreementAct::OpenDeposit { product_id, .. } => put!(out, ",\"product_id\":\"{product_id}\""),
        AgreementAct::Hold { reference, .. } => put!(out, ",\"reference\":\"{reference}\""),
        AgreementAct::Release { reference, left, by } => {
            put!(out, ",\"reference\":\"{reference}\",\"left\":\"{left}\"");
            if let Some(by) = by {
                put!(out, ",\"by\":\"{by}\"");
            }
        }
        AgreementAct::Decide(decision) => {
            put!(out, ",\"id\":\"{}\",\"decision\":\"{}\"", decision.id, decision.outcome.name());
            put!(out, ",\"score\":\"{}\",\"hash\":\"{}\"", decision.score, HEXLOWER.encode(&decision.hash));
        }
        AgreementAct::WithdrawConsent { consent } => put!(out, ",\"consent\":\"{consent}\""),
        AgreementAct::ValueTransfer { transfer_id, value_on, correction } => {
            put!(out, ",\"transfer_id\":\"{transfer_id}\",\"value_on\":\"{value_on}\"");
            if let Some(correction) = correction {
                put!(out, ",\"interest\":\"{}\",\"tax\":\"{}\"", correction.interest, correction.tax);
            }
        }
        AgreementAct::SetCustomer(record) => {
            put!(out, ",\"state\":\"{}\",\"reference\":\"{}\"", record.state, record.reference);
        }
        AgreementAct::SetSweep(sweep) => {
            put!(out, ",\"to\":\"{}\"", sweep.to);
            for (name, amount) in [("ceiling", sweep.ceiling), ("floor", sweep.floor)] {
                if let Some(amount) = amount {
                    put!(out, ",\"{name}\":\"{amount}\"");
                }
            }
        }
        AgreementAct::ClosePeriod { through } => put!(out, ",\"through\":\"{through}\""),
        AgreementAct::ReopenPeriod { from } => put!(out, ",\"from\":\"{from}\""),
        AgreementAct::CloseDeposit
        | AgreementAct::SetRule(_)
        | AgreementAct::EndRule
        | AgreementAct::EndSweep
        | AgreementAct::Reactivate
        | AgreementAct::Receivable(_) => {}
    }
    write_date(out, "effective_on", day);
}

fn write_order(out: &mut String, order: &LoanOrder) {
    let place = usize::from(order.act.number()).checked_sub(1);
    let op = place.and_then(|place| LOAN_OPS.get(place)).copied().unwrap_or_default();
    put!(out, ",\"op\":\"{op}\",\"id\":\"{}\",\"loan_id\":\"{}\"", order.id, order.loan_id);
    write_date(out, "effective_on", order.effective_on);
    if let Some(account_id) = order.act.account() {
        put!(out, ",\"account_id\":\"{account_id}\"");
    }
    if let Some(amount) = order.act.amount() {
        put!(out, ",\"amount\":\"{amount}\"");
    }
    if let Some(event_id) = order.act.event() {
        put!(out, ",\"event_id\":\"{event_id}\"");
    }
    match &order.act {
        LoanAct::Charge { kind, due_on, .. } => {
            put!(out, ",\"kind\":\"{}\"", kind.name());
            write_date(out, "due_on", *due_on);
        }
        LoanAct::Waive { forgive: Some((kind, _)), .. } => put!(out, ",\"kind\":\"{}\"", kind.name()),
        LoanAct::Reschedule(change) => write_change(out, change),
        LoanAct::Sell { owner } => put!(out, ",\"owner\":\"{owner}\""),
        LoanAct::OpenLine(_)
        | LoanAct::Disburse(_)
        | LoanAct::Repay { .. }
        | LoanAct::Prepay { .. }
        | LoanAct::Waive { forgive: None, .. }
        | LoanAct::Reverse { .. }
        | LoanAct::Chargeback { .. }
        | LoanAct::Refund { .. }
        | LoanAct::ChargeOff
        | LoanAct::WriteOff
        | LoanAct::Recover { .. } => {}
    }
}

fn write_change(out: &mut String, change: &Reschedule) {
    if let Some((from, to)) = change.shift {
        write_date(out, "from", from);
        write_date(out, "to", to);
    }
    if let Some(periods) = change.periods {
        put!(out, ",\"periods\":{periods}");
    }
    if let Some(first_due_on) = change.first_due_on {
        write_date(out, "first_due_on", first_due_on);
    }
    if change.is_reamortisation {
        out.push_str(",\"reamortise\":true");
    }
}

fn write_file(out: &mut String, order: &BatchOrder) {
    put!(out, ",\"op\":\"batch\",\"file\":\"{:032x}\",\"order\":", order.key());
    match order {
        BatchOrder::Enter(file) => {
            out.push_str("\"enter\",\"message_id\":");
            write_text(out, &file.message_id);
            out.push_str(",\"initiator\":");
            write_text(out, &file.initiator);
            put!(out, ",\"items\":{},\"sum\":\"{}\"", file.items, file.sum);
        }
        BatchOrder::Release { by, .. } | BatchOrder::Cancel { by, .. } => {
            let is_release = matches!(order, BatchOrder::Release { .. });
            out.push_str(if is_release { "\"release\",\"by\":" } else { "\"cancel\",\"by\":" });
            write_text(out, by);
        }
        BatchOrder::Report { progress, .. } => {
            put!(out, "\"report\",\"taken\":{},\"refused\":{}", progress.taken, progress.refused);
        }
        BatchOrder::Decide { decision, .. } => {
            let word = match decision {
                Decision::Post => "post",
                Decision::Void => "void",
            };
            put!(out, "\"decide\",\"decision\":\"{word}\"");
        }
        BatchOrder::Instruct(asked) => {
            out.push_str("\"instruct\",\"name\":");
            write_text(out, &asked.name);
            let amount = asked.amount.map_or_else(|| "due".to_owned(), |amount| amount.to_string());
            put!(out, ",\"amount\":\"{amount}\"");
            write_date(out, "first_on", asked.first_on);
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

/// Records that cannot be read, both inclusive, and the position behind them, as one line.
pub fn gap(out: &mut String, position: &str, records: (u64, u64), reason: &str) {
    out.push_str("{\"position\":");
    write_text(out, position);
    write!(out, ",\"gap\":{{\"records\":\"{} to {}\",\"reason\":", records.0, records.1)
        .expect("writing to a string cannot fail");
    write_text(out, reason);
    out.push_str("}}\n");
}
