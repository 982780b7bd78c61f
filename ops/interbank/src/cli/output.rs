//! Formats the service's responses for people.

use serde_json::Value;

/// Returns a value as text. Other banks write some of it, so control characters are not passed to the terminal.
fn terminal_safe_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), |text| text.replace(char::is_control, " "))
}

/// Returns the exit code for the response to one or several orders.
pub(super) fn exit_code(value: &Value) -> u8 {
    match value["payments"].as_array() {
        Some(payments) => payments.iter().map(exit_code).max().unwrap_or(0),
        None if value["error"]["code"] == "unavailable" => 3,
        None => u8::from(value["status"] == "rejected" || value["error"].is_object()),
    }
}

pub(super) fn format_response(value: &Value) -> String {
    let mut lines = Vec::new();
    if let Some(payments) = value["payments"].as_array() {
        lines.extend(payments.iter().enumerate().map(|(index, payment)| match payment.get("error") {
            Some(error) => format!("item {}: {}", index + 1, terminal_safe_text(&error["message"])),
            None => format_payment_summary(payment),
        }));
        lines.extend(payments.is_empty().then(|| "No payments.".to_owned()));
    } else if let Some(history) = value["history"].as_array().filter(|_| value["phase"].is_string()) {
        lines.push(format_payment_summary(value));
        for key in
            ["order_id", "loan", "remittance", "reference", "original", "returned_by", "recall", "failure"]
        {
            append_field_lines(&mut lines, "  ", key, &value[key]);
        }
        for line in history {
            let evidence = [("message", &line["message"]), ("transfer", &line["transfer"])];
            let evidence = evidence
                .iter()
                .find(|(_, id)| id.is_string())
                .map(|(kind, id)| format!("; {kind} {}", terminal_safe_text(id)));
            lines.push(format!(
                "  {:<24}  {}{}",
                terminal_safe_text(&line["at"]),
                terminal_safe_text(&line["text"]),
                evidence.unwrap_or_default()
            ));
        }
    } else {
        for (key, value) in value.as_object().into_iter().flatten() {
            append_field_lines(&mut lines, "", key, value);
        }
    }
    lines.join("\n") + "\n"
}

fn format_payment_summary(payment: &Value) -> String {
    let [id, kind, amount, currency, status] = ["id", "kind", "amount", "currency", "status"]
        .map(|key| terminal_safe_text(&payment[key]).replace('_', " "));
    let [from, to] = ["debtor", "creditor"].map(|role| terminal_safe_text(&payment[role]["name"]));
    let age =
        payment["in_doubt_seconds"].as_i64().map_or_default(|seconds| format!(", sent {seconds} s ago"));
    let reason = payment.get("reason").filter(|reason| reason.is_object());
    let reason = reason.map(|reason| {
        format!(
            " ({})",
            format!("{} {}", terminal_safe_text(&reason["code"]), terminal_safe_text(&reason["text"])).trim()
        )
    });
    format!(
        "{id}  {kind}, {amount} {currency} from {from} to {to}: {status}{age}{}",
        reason.unwrap_or_default()
    )
}

/// Adds a field as `key: value`, with nested values indented below it.
fn append_field_lines(lines: &mut Vec<String>, indent: &str, key: &str, value: &Value) {
    let (key, deeper) = (key.replace('_', " "), format!("{indent}  "));
    match value {
        Value::Null => {}
        Value::Array(items) if items.is_empty() => lines.push(format!("{indent}{key}: none")),
        Value::Array(items) => {
            lines.push(format!("{indent}{key}:"));
            for (index, item) in items.iter().enumerate() {
                append_field_lines(lines, &deeper, &(index + 1).to_string(), item);
            }
        }
        Value::Object(fields) => {
            lines.push(format!("{indent}{key}:"));
            for (key, value) in fields {
                append_field_lines(lines, &deeper, key, value);
            }
        }
        Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            lines.push(format!("{indent}{key}: {}", terminal_safe_text(value)));
        }
    }
}
