//! The output of `fen batch check` and `submit` about a file, before any of it is executed.

use super::output::day;
use crate::i18n::{translate, translate_error};
use crate::print::{count, decimal, plural};
use data_encoding::HEXLOWER;
use fen_book::batches::BatchState;
use fen_payments::booking_dates::MovedItems;
use fen_payments::file_store::{FileInspection, format_sum};
use fen_payments::reason::ItemError;
use fen_payments::repeats::{Duplicate, Duplicates};
use fen_payments::values::{currency_code, money};
use fen_workflows::files::Check;
use serde_json::{Value, json};
use std::path::Path;

type ItemErrorEntry = (u64, String, ItemError);

fn item_errors_json(errors: &[ItemErrorEntry]) -> Vec<Value> {
    let error = |(position, id, error): &ItemErrorEntry| json!({"position": position, "id": id, "reason": error.reason.code(), "what": error.message});
    errors.iter().map(error).collect()
}

/// Formats a check result as a JSON object.
pub(super) fn json(check: &Check) -> String {
    let (checked, file) = (&check.inspection.checked, &check.inspection.file);
    let [transfers, disbursements, repayments] = checked.action_counts;
    let repeated = check.repeats.samples.iter().map(|repeat| {
        json!({"position": repeat.position, "id": repeat.id, "amount": money(repeat.amount, repeat.ledger),
            "earlier_message_id": repeat.earlier_message_id, "earlier_amount": money(repeat.earlier_amount, repeat.ledger),
            "is_paid": repeat.is_paid})
    });
    let new_items =
        check.repeats.new_samples.iter().map(
            |new| json!({"position": new.position, "id": new.id, "amount": money(new.amount, new.ledger)}),
        );
    let line = json!({
        "message_id": file.message_id,
        "initiator": file.initiator,
        "format": file.format,
        "items": checked.items,
        "transfers": transfers,
        "disbursements": disbursements,
        "repayments": repayments,
        "sum": format_sum(file, file.sum),
        "currency": currency_code(file.ledger.get()),
        "needs_release": file.needs_release,
        "first_on": day(file.first_on.get()),
        "faults": checked.errors,
        "ids_twice": checked.duplicates.len(),
        "named": item_errors_json(&checked.listed_errors),
        "moved": moved_json(&check.rescheduled),
        "repeats": check.repeats.count,
        "repeated": repeated.collect::<Vec<Value>>(),
        "new": check.repeats.new_count,
        "new_items": new_items.collect::<Vec<Value>>(),
        "refusals": check.rejections.count,
        "refused": item_errors_json(&check.rejections.examples),
        "state": check.existing_state.map(BatchState::name),
        "sha256": HEXLOWER.encode(&file.content),
    });
    format!("{line}\n")
}

/// Formats the items that are booked on a different day than the file specifies.
pub(super) fn moved_json(moved: &[MovedItems]) -> Value {
    let one = |moved: &MovedItems| {
        json!({"stated": moved.requested_on.to_string(), "booked_on": moved.booked_on.map(|day| day.to_string()),
            "items": moved.items, "why": moved.reason.name()})
    };
    moved.iter().map(one).collect()
}

/// Formats a check result as text.
pub(super) fn check_text(path: &Path, check: &Check) -> String {
    let (checked, file, today) = (&check.inspection.checked, &check.inspection.file, check.today);
    let [transfers, disbursements, repayments] = checked.action_counts;
    let mut out = translate!(
        "{}: {}, message id '{}'\n  {} {} ({} transfers, {} disbursements, {} repayments), {} {}\n",
        path.display(),
        file.format,
        file.message_id,
        count(checked.items),
        plural(checked.items, "item", "items"),
        count(transfers),
        count(disbursements),
        count(repayments),
        decimal(&format_sum(file, file.sum)),
        currency_code(file.ledger.get())
    );
    let mut push_line = |text: &str| {
        out.push_str("  ");
        out.push_str(text);
        out.push('\n');
    };
    if let Some(state) = check.existing_state {
        push_line(&translate!(
            "it was already submitted and is {}: submitting it again resumes it",
            translate(state.name())
        ));
    }
    if file.needs_release {
        push_line(translate("it needs approval by a second person"));
    }
    if let Some(day) = day(file.first_on.get()).filter(|_| file.first_on.get() > today.number()) {
        let requested = checked.first_on.unwrap_or(today);
        let reason = if requested <= today {
            translate(": the cut-off has passed, or today is not a business day")
        } else {
            ""
        };
        push_line(&translate!("its first items are due on {}{}", day, reason));
    }
    for line in moved_lines(&check.inspection, &check.rescheduled) {
        push_line(&line);
    }
    push_errors(&mut push_line, checked.errors, "would be refused as written", &checked.listed_errors);
    push_errors(
        &mut push_line,
        check.rejections.count,
        "would be rejected by the ledger",
        &check.rejections.examples,
    );
    if !checked.duplicates.is_empty() {
        push_line(&translate!(
            "{} ids occur more than once; only the first item with each would be executed",
            checked.duplicates.len()
        ));
    }
    if check.repeats.count > 0 {
        push_line(&repeats_text(&check.repeats));
        push_line(translate(
            "`fen batch submit` holds the file; with --only-new it pays what is new, with --confirm-repeats all of it",
        ));
    }
    if !check.needs_review() {
        push_line(translate("no problems found"));
    }
    out
}

fn push_errors(push_line: &mut impl FnMut(&str), total: u64, heading: &str, listed: &[ItemErrorEntry]) {
    if total == 0 {
        return;
    }
    push_line(&translate!("{} {}:", count(total), translate(heading)));
    for (position, id, error) in listed {
        push_line(&translate!("  item {} '{}': {}", position, id, translate_error(&error.to_string())));
    }
}

/// Formats the payments that repeat an earlier file, one line per listed item.
pub(super) fn repeats_text(repeats: &Duplicates) -> String {
    let mut out = translate!(
        "{} {} paid by an earlier file (same party, id and payee):",
        count(repeats.count),
        plural(repeats.count, "item is", "items are")
    );
    for repeat in &repeats.samples {
        if repeat.is_changed() {
            out += &changed_amount_text(repeat);
            continue;
        }
        let (amount, currency) = (money(repeat.amount, repeat.ledger), currency_code(repeat.ledger));
        let payment_state = translate(if repeat.is_paid { "paid by" } else { "to be paid by" });
        out += &translate!(
            "\n    item {} '{}': {} {}, {} '{}'",
            repeat.position,
            repeat.id,
            amount,
            currency,
            payment_state,
            repeat.earlier_message_id
        );
    }
    push_remainder(&mut out, repeats.count, repeats.samples.len());
    if repeats.changed > 0 {
        out.push_str("\n  ");
        out.push_str(translate(CHANGED_AMOUNT_HELP));
    }
    out.push_str("\n  ");
    out.push_str(&if repeats.new_count == 0 {
        translate!("the file has no new items")
    } else {
        new_items_text(repeats)
    });
    out
}

/// Formats the line for an item whose amount differs from the one already paid.
fn changed_amount_text(repeat: &Duplicate) -> String {
    let [before, amount] = [repeat.earlier_amount, repeat.amount].map(|amount| money(amount, repeat.ledger));
    let (position, id, earlier) = (repeat.position, &repeat.id, &repeat.earlier_message_id);
    let currency = currency_code(repeat.ledger);
    if repeat.is_paid {
        translate!(
            "\n    item {} '{}': {} {} was paid by '{}', but this file has {}",
            position,
            id,
            before,
            currency,
            earlier,
            amount
        )
    } else {
        translate!(
            "\n    item {} '{}': {} {} is to be paid by '{}', but this file has {}",
            position,
            id,
            before,
            currency,
            earlier,
            amount
        )
    }
}

/// The remedy for an amount that differs from the one already paid.
const CHANGED_AMOUNT_HELP: &str = "to correct an amount, pay the difference in an item with a new id, or reverse the first payment and \
     confirm this one";

/// Formats the items that no earlier file has paid, one line per listed item.
fn new_items_text(repeats: &Duplicates) -> String {
    let total = repeats.new_count;
    let mut out = translate!("{} {} new:", count(total), plural(total, "item is", "items are"));
    for new in &repeats.new_samples {
        let (amount, currency) = (money(new.amount, new.ledger), currency_code(new.ledger));
        out += &translate!("\n    item {} '{}': {} {}", new.position, new.id, amount, currency);
    }
    push_remainder(&mut out, total, repeats.new_samples.len());
    out
}

fn push_remainder(out: &mut String, total: u64, listed_count: usize) {
    let rest = total.saturating_sub(u64::try_from(listed_count).unwrap_or(0));
    if rest > 0 {
        *out += &translate!("\n    and {} more", count(rest));
    }
}

/// Formats which items are skipped and which are paid when earlier files have paid part of a file.
pub(super) fn skipped_text(repeats: &Duplicates) -> String {
    let skipped = plural(
        repeats.count,
        "item is skipped: an earlier file has paid it",
        "items are skipped: earlier files have paid them",
    );
    let mut out = format!("{} {}", count(repeats.count), translate(skipped));
    out.extend(repeats.samples.iter().filter(|repeat| repeat.is_changed()).map(changed_amount_text));
    if repeats.changed > 0 {
        out = format!("{out}\n  {}", translate(CHANGED_AMOUNT_HELP));
    }
    format!("{out}\n{}\n", new_items_text(repeats))
}

fn moved_lines(validated: &FileInspection, moved: &[MovedItems]) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(day) = validated.starts_on {
        lines.push(translate!(
            "the ledger has no business date yet: it will start on {}, the date of the first loan",
            day
        ));
    }
    lines.extend(moved.iter().map(|moved| {
        let (items, specified) = (count(moved.items), moved.requested_on);
        let reason = translate(moved.reason.description());
        match moved.booked_on {
            Some(day) if moved.items == 1 => {
                translate!("{} item for {} will be booked on {} instead: {}", items, specified, day, reason)
            }
            Some(day) => {
                translate!("{} items for {} will be booked on {} instead: {}", items, specified, day, reason)
            }
            None if moved.items == 1 => {
                translate!("{} item for {} will be refused: {}", items, specified, reason)
            }
            None => translate!("{} items for {} will be refused: {}", items, specified, reason),
        }
    }));
    lines
}

/// Formats the items that are booked on a different day than the file specifies, one line per group.
pub(super) fn moved_text(validated: &FileInspection, moved: &[MovedItems]) -> String {
    moved_lines(validated, moved).iter().fold(String::new(), |out, line| out + line + "\n")
}
