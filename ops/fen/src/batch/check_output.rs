//! The output of `fen batch check` and `submit` about a file, before any of it is executed.

use super::output::format_day_number_as_date;
use crate::i18n;
use crate::print::{count, decimal, plural};
use data_encoding::HEXLOWER;
use fen_book::payment_files::BatchState;
use fen_payments::booking_dates::DateShiftReason;
use fen_payments::booking_dates::RescheduledItems;
use fen_payments::file_store::{FileInspection, format_registry_total};
use fen_payments::reason::ItemError;
use fen_payments::repeats::{DuplicateItem, DuplicateReport};
use fen_payments::values::{currency_code, format_money};
use fen_workflows::files::FileCheckResult;
use serde_json::{Value, json};
use std::path::Path;

type ItemErrorEntry = (u64, String, ItemError);

fn item_errors_json(errors: &[ItemErrorEntry]) -> Vec<Value> {
    let error = |(position, id, error): &ItemErrorEntry| json!({"position": position, "id": id, "reason": error.reason.code(), "what": error.message.as_str()});
    errors.iter().map(error).collect()
}

/// Formats a check result as a JSON object.
pub(super) fn format_check_json(check: &FileCheckResult) -> String {
    let (checked, file) = (&check.inspection.validation_summary, &check.inspection.registry_record);
    let [transfers, disbursements, repayments] = checked.action_counts;
    let repeated = check.duplicates.samples.iter().map(|repeat| {
        json!({"position": repeat.position, "id": repeat.id, "amount": format_money(repeat.amount, repeat.ledger),
            "earlier_message_id": repeat.earlier_message_id, "earlier_amount": format_money(repeat.earlier_amount, repeat.ledger),
            "is_paid": repeat.is_paid})
    });
    let new_items = check.duplicates.new_samples.iter().map(
        |new| json!({"position": new.position, "id": new.id, "amount": format_money(new.amount, new.ledger)}),
    );
    let line = json!({
        "message_id": file.message_id,
        "initiator": file.initiator,
        "format": file.format,
        "items": checked.item_count,
        "transfers": transfers,
        "disbursements": disbursements,
        "repayments": repayments,
        "sum": format_registry_total(file, file.sum),
        "currency": currency_code(file.ledger.get()),
        "needs_release": file.needs_release,
        "first_on": format_day_number_as_date(file.first_on.get()),
        "faults": checked.invalid_item_count,
        "ids_twice": checked.duplicate_hashes.len(),
        "named": item_errors_json(&checked.error_samples),
        "moved": rescheduled_items_json(&check.rescheduled_items),
        "repeats": check.duplicates.count,
        "repeated": repeated.collect::<Vec<Value>>(),
        "new": check.duplicates.new_count,
        "new_items": new_items.collect::<Vec<Value>>(),
        "refusals": check.rejections.count,
        "refused": item_errors_json(&check.rejections.examples),
        "state": check.existing_state.map(BatchState::name),
        "sha256": HEXLOWER.encode(&file.content),
    });
    format!("{line}\n")
}

/// Formats the items that are booked on a different day than the file specifies.
pub(super) fn rescheduled_items_json(moved: &[RescheduledItems]) -> Value {
    let one = |moved: &RescheduledItems| {
        json!({"stated": moved.requested_on.to_string(), "booked_on": moved.booked_on.map(|day| day.to_string()),
            "items": moved.item_count, "why": moved.reason.name()})
    };
    moved.iter().map(one).collect()
}

/// Formats a check result as text.
pub(super) fn format_check_text(path: &Path, check: &FileCheckResult) -> String {
    let (checked, file, today) =
        (&check.inspection.validation_summary, &check.inspection.registry_record, check.today);
    let [transfers, disbursements, repayments] = checked.action_counts;
    let sums: Vec<String> =
        checked.formatted_totals().map(|(sum, currency)| format!("{} {currency}", decimal(&sum))).collect();
    let mut out = translate_line!(
        "cli-batch-message-id-transfers-disbursements-repayments",
        path = path.display(),
        format = file.format,
        message_id = file.message_id,
        items = count(checked.item_count),
        transfers = count(transfers),
        disbursements = count(disbursements),
        repayments = count(repayments),
        sums = if sums.is_empty() { translate!("cli-batch-no-total") } else { sums.join(", ") }
    );
    let mut push_line = |text: &str| {
        out.push_str("  ");
        out.push_str(text);
        out.push('\n');
    };
    if let Some(state) = check.existing_state {
        push_line(&translate!(
            "cli-batch-it-was-already-submitted",
            state = i18n::translate_name(state.name())
        ));
    }
    if file.needs_release {
        push_line(text!("cli-batch-it-needs-approval-by-second-person"));
    }
    if let Some(day) =
        format_day_number_as_date(file.first_on.get()).filter(|_| file.first_on.get() > today.number())
    {
        let requested = checked.first_execution_date.unwrap_or(today);
        let reason = if requested <= today { text!("cli-batch-cut-off-has-passed-or-today") } else { "" };
        push_line(&translate!("cli-batch-its-first-items-are-due-on", day, reason));
    }
    for line in rescheduled_item_lines(&check.inspection, &check.rescheduled_items) {
        push_line(&line);
    }
    append_item_errors(
        &mut push_line,
        checked.invalid_item_count,
        text!("cli-batch-would-be-rejected-as-invalid"),
        &checked.error_samples,
    );
    append_item_errors(
        &mut push_line,
        check.rejections.count,
        text!("cli-batch-would-be-rejected-by-ledger"),
        &check.rejections.examples,
    );
    if !checked.duplicate_hashes.is_empty() {
        push_line(&translate!(
            "cli-batch-ids-occur-more-than-once",
            duplicates = checked.duplicate_hashes.len()
        ));
    }
    if check.duplicates.count > 0 {
        push_line(&format_duplicate_payments(&check.duplicates));
        push_line(text!("cli-batch-fen-batch-submit-holds-file"));
    }
    if !check.needs_review() {
        push_line(text!("cli-batch-no-problems-found"));
    }
    out
}

fn append_item_errors(
    push_line: &mut impl FnMut(&str),
    total: u64,
    heading: &str,
    listed: &[ItemErrorEntry],
) {
    if total == 0 {
        return;
    }
    push_line(&translate!("cli-batch-counted-heading", total = count(total), heading));
    for (position, id, error) in listed {
        push_line(&translate!(
            "cli-batch-item-item-id-reason",
            item = position,
            id,
            reason = i18n::render_payment_file_error("", &error.message, error.reason)
        ));
    }
}

/// Formats the payments that repeat an earlier file, one line per listed item.
pub(super) fn format_duplicate_payments(repeats: &DuplicateReport) -> String {
    let mut out = translate!("cli-batch-paid-by-earlier-file-same-party", repeats = count(repeats.count));
    for repeat in &repeats.samples {
        if repeat.is_changed() {
            out += &format_changed_amount(repeat);
            continue;
        }
        let (amount, currency) = (format_money(repeat.amount, repeat.ledger), currency_code(repeat.ledger));
        let payment_state =
            if repeat.is_paid { text!("cli-batch-paid-by") } else { text!("cli-batch-to-be-paid-by") };
        out += &translate_on_new_line!(
            "cli-batch-item-item-repeat-amount-currency-payment-state",
            item = repeat.position,
            repeat = repeat.id,
            amount,
            currency,
            payment_state,
            earlier_message_id = repeat.earlier_message_id
        );
    }
    append_unlisted_count(&mut out, repeats.count, repeats.samples.len());
    if repeats.changed_amount_count > 0 {
        out.push_str("\n  ");
        out.push_str(text!("cli-batch-to-correct-amount"));
    }
    out.push_str("\n  ");
    out.push_str(&if repeats.new_count == 0 {
        translate!("cli-batch-file-has-no-new-items")
    } else {
        format_new_items(repeats)
    });
    out
}

/// Formats the line for an item whose amount differs from the one already paid.
fn format_changed_amount(repeat: &DuplicateItem) -> String {
    let [before, amount] =
        [repeat.earlier_amount, repeat.amount].map(|amount| format_money(amount, repeat.ledger));
    let (position, id, earlier) = (repeat.position, &repeat.id, &repeat.earlier_message_id);
    let currency = currency_code(repeat.ledger);
    if repeat.is_paid {
        translate_on_new_line!(
            "cli-batch-item-was-paid-by-but-this-file",
            item = position,
            id,
            before,
            currency,
            earlier,
            amount
        )
    } else {
        translate_on_new_line!(
            "cli-batch-item-is-to-be-paid",
            item = position,
            id,
            before,
            currency,
            earlier,
            amount
        )
    }
}

/// Formats the items that no earlier file has paid, one line per listed item.
fn format_new_items(repeats: &DuplicateReport) -> String {
    let total = repeats.new_count;
    let mut out = translate!("cli-batch-total-new", total = count(total));
    for new in &repeats.new_samples {
        let (amount, currency) = (format_money(new.amount, new.ledger), currency_code(new.ledger));
        out += &translate_on_new_line!(
            "cli-batch-item-item-id-amount-currency",
            item = new.position,
            id = new.id,
            amount,
            currency
        );
    }
    append_unlisted_count(&mut out, total, repeats.new_samples.len());
    out
}

fn append_unlisted_count(out: &mut String, total: u64, listed_count: usize) {
    let rest = total.saturating_sub(u64::try_from(listed_count).unwrap_or(0));
    if rest > 0 {
        *out += &translate_on_new_line!("cli-batch-and-rest-more", rest = count(rest));
    }
}

/// Formats which items are skipped and which are paid when earlier files have paid part of a file.
pub(super) fn format_skipped_duplicates(repeats: &DuplicateReport) -> String {
    let skipped =
        plural(repeats.count, text!("cli-batch-item-is-skipped"), text!("cli-batch-items-are-skipped"));
    let mut out = format!("{} {}", count(repeats.count), skipped);
    out.extend(repeats.samples.iter().filter(|repeat| repeat.is_changed()).map(format_changed_amount));
    if repeats.changed_amount_count > 0 {
        out = format!("{out}\n  {}", text!("cli-batch-to-correct-amount"));
    }
    format!("{out}\n{}\n", format_new_items(repeats))
}

fn rescheduled_item_lines(validated: &FileInspection, moved: &[RescheduledItems]) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(day) = validated.initial_business_date {
        lines.push(translate!("cli-batch-ledger-has-no-business-date-yet", day));
    }
    lines.extend(moved.iter().map(|moved| {
        let (items, specified) = (count(moved.item_count), moved.requested_on);
        let reason = match moved.reason {
            DateShiftReason::Past => text!("cli-batch-that-day-is-in-past"),
            DateShiftReason::CutOff => text!("cli-batch-cut-off-of-that-day-has-passed"),
            DateShiftReason::NonBusinessDay => text!("cli-batch-that-day-is-not-business-day"),
        };
        match moved.booked_on {
            Some(day) if moved.item_count == 1 => {
                translate!("cli-batch-item-for-will-be-booked-on-instead", items, specified, day, reason)
            }
            Some(day) => {
                translate!("cli-batch-items-for-will-be-booked-on-instead", items, specified, day, reason)
            }
            None if moved.item_count == 1 => {
                translate!("cli-batch-item-for-will-be-rejected", items, specified, reason)
            }
            None => translate!("cli-batch-items-for-will-be-rejected", items, specified, reason),
        }
    }));
    lines
}

/// Formats the items that are booked on a different day than the file specifies, one line per group.
pub(super) fn format_rescheduled_items(validated: &FileInspection, moved: &[RescheduledItems]) -> String {
    rescheduled_item_lines(validated, moved).iter().fold(String::new(), |out, line| out + line + "\n")
}
