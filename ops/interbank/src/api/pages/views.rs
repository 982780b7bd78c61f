//! The read-only parts of the pages.

use crate::engine::PaymentEngine;
use crate::error::InterbankError;
use crate::ids::PaymentId;
use crate::payment::{PaymentKind, PaymentParty, PaymentRecord, now_ms, timestamp_from_ms};
use crate::store::StoreTable;
use crate::tracker::WorkList;
use maud::{Html, html};
use serde_json::Value;

const OVERVIEW_ROWS_MAX: usize = 10;
const LIST_ROWS_MAX: usize = 200;

fn json_value_text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| if value.is_null() { String::new() } else { value.to_string() }, str::to_owned)
}

fn format_age(seconds: i64) -> String {
    match seconds {
        ..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        7_200..172_800 => format!("{} h", seconds / 3_600),
        _ => format!("{} days", seconds / 86_400),
    }
}

fn render_status_badge(payment: &PaymentRecord) -> Html {
    html! {
        span class={ "status " (payment.status_name()) } {
            (payment.status_name().replace('_', " "))
            @if payment.state.is_in_doubt() { ", sent " (format_age((now_ms() - payment.sent_ms) / 1_000)) " ago" }
            @if payment.follow_up.returned_amount > 0 { ", returned" }
        }
    }
}

fn payment_link(id: &str) -> Html {
    html! { a href={ "/payments/" (id) } { code { (id) } } }
}

fn message_link(hash: &str) -> Html {
    html! { a href={ "/messages/" (hash) } { "Message " code { (hash.get(..12).unwrap_or(hash)) } } }
}

pub(super) fn payment_title(payment: &PaymentRecord) -> String {
    let kind = match payment.kind {
        PaymentKind::Outgoing => "Outgoing payment",
        PaymentKind::Incoming => "Incoming payment",
        PaymentKind::OutgoingReturn => "Outgoing return",
        PaymentKind::IncomingReturn => "Incoming return",
    };
    format!("{kind} of {}", payment.currency_amount())
}

fn render_payments_table(payments: &[PaymentRecord]) -> Html {
    html! {
        table {
            tr { th { "Payment" } th { "Payer" } th { "Payee" } th { "Status" } th { "Age" } }
            @for payment in payments {
                tr {
                    td { a href={ "/payments/" (payment.id) } { (payment_title(payment)) } }
                    td { (payment.terms.debtor.name) }
                    td { (payment.terms.creditor.name) }
                    td { (render_status_badge(payment)) }
                    td { (format_age((now_ms() - payment.created_ms) / 1_000)) }
                }
            }
        }
    }
}

pub(super) fn render_payment_list(
    engine: &PaymentEngine,
    list: Option<WorkList>,
    name: &str,
    after: Option<PaymentId>,
) -> Result<Html, InterbankError> {
    let payments = engine.list_payments(list, after, LIST_ROWS_MAX)?;
    Ok(html! {
        (render_payments_table(&payments))
        @if let Some(last) = payments.get(LIST_ROWS_MAX - 1) {
            p { a href={ "/lists/" (name) "?after=" (last.id) } { "Next page" } }
        }
    })
}

pub(super) fn render_overview(engine: &PaymentEngine) -> Result<Html, InterbankError> {
    let (status, currency) = (engine.status_json()?, &engine.rules.scheme_profile.currency);
    let rejected = engine.newest_records(StoreTable::RejectedMessages, OVERVIEW_ROWS_MAX)?;
    Ok(html! {
        @for key in ["transport_error", "failure"] {
            @if let Some(error) = status[key].as_str() { p role="alert" { (error) } }
        }
        dl {
            dt { "Scheme" } dd { (engine.rules.scheme_profile.name) }
            @for (key, label) in [("position", "Settlement position"), ("reserved", "Reserved"), ("available", "Available within the limit")] {
                @if let Some(amount) = status[key].as_str() { dt { (label) } dd { (amount) " " (currency) } }
            }
            @if status["in_doubt"] != 0 {
                dt { "Oldest payment in doubt" } dd { (format_age(status["oldest_in_doubt_seconds"].as_i64().unwrap_or(0))) }
            }
            dt { "Screening" } dd { @if engine.screening.is_some() { "On" } @else { "Off" } }
        }
        @for (list, name, heading) in WorkList::ALL {
            h2 { a href={ "/lists/" (name) } { (heading) } ": " (json_value_text(&status[name])) }
            @if status[name] != 0 { (render_payments_table(&engine.list_payments(Some(list), None, OVERVIEW_ROWS_MAX)?)) }
        }
        p { a href="/lists/all" { "All payments" } }
        h2 { "Reconciliations" }
        @for report in engine.newest_records(StoreTable::Reconciliations, OVERVIEW_ROWS_MAX)? { (render_reconciliation(&report)) }
        @if !rejected.is_empty() {
            h2 { "Rejected and unmatched messages" }
            table {
                @for entry in &rejected {
                    tr { td { time { (json_value_text(&entry["at"])) } } td { (json_value_text(&entry["text"])) } td { (message_link(&json_value_text(&entry["message"]))) } }
                }
            }
        }
    })
}

fn render_reconciliation(report: &Value) -> Html {
    html! {
        p {
            "Statement " (json_value_text(&report["statement"])) ": " (json_value_text(&report["matched"])) " entries matched, "
            (json_value_text(&report["difference_count"])) " differences. " (message_link(&json_value_text(&report["message"])))
        }
        table {
            @for difference in report["differences"].as_array().into_iter().flatten().take(OVERVIEW_ROWS_MAX) {
                tr {
                    td { (json_value_text(&difference["kind"]).replace('_', " ")) }
                    td {
                        @if let Some(id) = difference["payment"].as_str() { (payment_link(id)) }
                        @else { (json_value_text(&difference["transaction_id"])) }
                    }
                    td.amount { (json_value_text(&difference["amount"])) }
                }
            }
        }
    }
}

fn format_party(party: &PaymentParty) -> String {
    let parts = [&party.name, &party.account, &party.bank].map(String::as_str);
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(", ")
}

pub(super) fn render_payment_details(engine: &PaymentEngine, payment: &PaymentRecord) -> Html {
    let (terms, follow_up) = (&payment.terms, &payment.follow_up);
    let recall = follow_up.recall.as_ref().map(|recall| {
        let status = format!("{:?}", recall.status).to_lowercase();
        format!("{}, {status}; to be answered by {}", recall.reason, recall.response_deadline)
    });
    let facts = [
        ("Reason", payment.reason.as_ref().map(|reason| format!("{} {}", reason.code, reason.text))),
        ("Payer", Some(format_party(&terms.debtor))),
        ("Payee", Some(format_party(&terms.creditor))),
        ("Message to the payee", terms.remittance.clone()),
        ("Reference", terms.reference.clone()),
        ("Loan", payment.loan.map(|loan| loan.to_string())),
        ("Recall", recall),
        ("Payment id", Some(payment.id.to_string())),
        ("Order id", payment.order_id.clone()),
        ("Transaction id", (!payment.kind.is_outgoing()).then(|| payment.references.transaction_id.clone())),
        ("End-to-end id", Some(terms.end_to_end_id.clone())),
        ("Settlement date", payment.references.settlement_date.clone()),
        ("Statement", payment.settlement_statement_id.clone()),
    ];
    html! {
        @if let Some(problem) = engine.step_failure_reason(payment.id) { p role="alert" { "The next step keeps failing: " (problem) } }
        dl {
            dt { "Status" } dd { (render_status_badge(payment)) }
            @for (label, value) in &facts { @if let Some(value) = value { dt { (label) } dd { (value) } } }
            @for (label, id) in [("Return of", follow_up.original_payment_id), ("Returned by", follow_up.latest_return_id)] {
                @if let Some(id) = id { dt { (label) } dd { (payment_link(&id.to_string())) } }
            }
        }
        h2 { "History" }
        table {
            tr { th { "Time (UTC)" } th { "Event" } th { "Evidence" } }
            @for line in &payment.history {
                tr {
                    td { time { (timestamp_from_ms(line.at_ms).strftime("%Y-%m-%d %H:%M:%S%.3f")) } }
                    td { (line.text) }
                    td {
                        @if let Some(hash) = &line.message_hash { (message_link(hash)) }
                        @if let Some(transfer) = &line.transfer { "Transfer " code { (transfer) } }
                    }
                }
            }
        }
    }
}
