//! The form for an order, and the forms for the decisions that a payment's state allows.

use crate::api::FormFields;
use crate::api::auth::ApiCaller;
use crate::config::ApiRole;
use crate::engine::{OrderRequest, PaymentEngine};
use crate::machine::PaymentPhase;
use crate::payment::{PaymentKind, PaymentParty, PaymentRecord};
use maud::{Html, html};

/// The fields of the order form: name, label, and whether the field is required.
const ORDER_FIELDS: [(&str, &str, bool); 7] = [
    ("debtor_account", "Payer's account", true),
    ("creditor_account", "Payee's account", true),
    ("creditor_name", "Payee's name", true),
    ("creditor_bank", "Payee's bank (BIC or routing number)", true),
    ("amount", "Amount, such as 1234.50", true),
    ("remittance", "Message to the payee (optional)", false),
    ("loan", "Loan that this pays out (optional)", false),
];

pub(super) fn render_order_form(engine: &PaymentEngine, caller: &ApiCaller<'_>, fields: &FormFields) -> Html {
    html! {
        p { "Paid in " (engine.rules.scheme_profile.currency) " through " (engine.rules.scheme_profile.name) "." }
        form.order method="post" action="/new" {
            input type="hidden" name="key" value=(caller.csrf_token());
            input type="hidden" name="id" value=[fields.get("id")];
            @for (name, label, is_required) in ORDER_FIELDS {
                label { (label) input name=(name) value=[fields.get(name)] required[is_required]; }
            }
            button { "Pay" }
        }
    }
}

pub(super) fn parse_order_form(fields: &FormFields) -> OrderRequest {
    let field = |name: &str| fields.get(name).map(|value| value.trim().to_owned());
    let party = |role: &str| {
        let [name, account, bank] =
            ["name", "account", "bank"].map(|part| field(&format!("{role}_{part}")).unwrap_or_default());
        PaymentParty { name, account, bank, ..PaymentParty::default() }
    };
    OrderRequest {
        // For a loan payout, drop the form's id. The default id is derived from the loan, so the loan is paid out only
        // once.
        id: field("id").filter(|_| !fields.contains_key("loan")),
        amount: field("amount"),
        debtor: party("debtor"),
        creditor: party("creditor"),
        remittance: field("remittance"),
        loan: field("loan"),
        ..OrderRequest::default()
    }
}

fn render_select_field(label: &str, name: &str, options: &[(&str, &str)]) -> Html {
    html! {
        label { (label) select name=(name) required {
            option value="" { "Choose" }
            @for (value, text) in options { option value=(value) { (text) } }
        } }
    }
}

fn render_text_field(label: &str, name: &str) -> Html {
    html! { label { (label) input name=(name); } }
}

pub(super) fn render_operation_forms(caller: &ApiCaller<'_>, payment: &PaymentRecord) -> Html {
    let (state, follow_up) = (payment.state, &payment.follow_up);
    let is_unreturned = state.is_posted_to_settlement() && follow_up.latest_return_id.is_none();
    let (is_incoming, is_recalled) =
        (payment.kind == PaymentKind::Incoming, payment.unresolved_recall().is_some());
    let mut forms: Vec<(&str, &str, Html)> = Vec::new();
    if state.phase == PaymentPhase::Held {
        if follow_up.approved_by.is_none() && payment.ordered_by.as_deref() != Some(caller.name()) {
            forms.push(("approve", "Approve", html! {}));
        }
        forms.push(("cancel", "Cancel the payment", html! {}));
    }
    if state.is_in_doubt() {
        let outcome =
            render_select_field("Outcome", "outcome", &[("settled", "Settled"), ("rejected", "Rejected")]);
        let fields = html! { (outcome) (render_text_field("Evidence from the clearing house", "evidence")) };
        forms.push((
            "resolve",
            if follow_up.proposed_outcome.is_some() { "Confirm" } else { "Propose" },
            fields,
        ));
    }
    if payment.is_in_suspense() && is_unreturned {
        forms.push((
            "assign",
            "Assign",
            html! { (render_text_field("Account", "account")) (render_text_field("or loan", "loan")) },
        ));
    }
    if is_incoming && is_unreturned && is_recalled {
        let reasons = [
            ("CUST", "The customer objects"),
            ("AM04", "Insufficient funds"),
            ("NOAS", "No answer from the customer"),
            ("LEGL", "Legal reasons"),
        ];
        forms.push(("accept-recall", "Accept the recall and return the money", html! {}));
        forms.push(("reject-recall", "Reject the recall", render_select_field("Reason", "reason", &reasons)));
    } else if is_incoming && is_unreturned {
        let reasons = [
            ("MS02", "The payee refuses it"),
            ("AC01", "Wrong account"),
            ("AC04", "Closed account"),
            ("AM05", "Duplicate"),
            ("RR04", "Regulatory reasons"),
        ];
        forms.push(("return", "Return the money", render_select_field("Reason", "reason", &reasons)));
    } else if payment.kind == PaymentKind::Outgoing && is_unreturned && !is_recalled {
        let reasons = [
            ("DUPL", "Duplicate"),
            ("TECH", "Technical error"),
            ("FRAD", "Fraud"),
            ("CUST", "The payer requests it"),
        ];
        forms.push(("recall", "Recall", render_select_field("Reason", "reason", &reasons)));
    }
    html! {
        @if caller.has_role(ApiRole::Payments) && !forms.is_empty() {
            h2 { "Actions" }
            @for (operation, button, fields) in &forms {
                form method="post" action={ "/payments/" (payment.id) "/" (operation) } {
                    input type="hidden" name="key" value=(caller.csrf_token());
                    (fields) button { (button) }
                }
            }
        }
    }
}
