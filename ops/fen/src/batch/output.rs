//! Text and JSON output of `fen batch`.

use crate::exit::{Exit, Failure, print_text};
use crate::print::{Table, count, shell_quote};
use data_encoding::HEXLOWER;
use fen_book::Timestamp;
use fen_book::payment_files::{
    BatchEntry, BatchFile, BatchProgress, BatchState, PROGRESS_REPORT_TIMEOUT_NANOSECONDS,
};
use fen_payments::file_store::format_registry_total;
use fen_payments::run::RunResult;
use fen_payments::values::currency_code;
use fen_terms::Day;
use serde_json::{Value, json};
use std::time::Duration;

pub(super) fn format_day_number_as_date(number: i32) -> Option<String> {
    Day::from_number(number).filter(|_| number != 0).map(|day| day.to_string())
}

/// Formats one file as a JSON object.
fn payment_file_json(entry: &BatchEntry) -> Value {
    let file = &entry.file;
    json!({
        "message_id": file.message_id,
        "initiator": file.initiator,
        "format": file.format,
        "state": entry.state.name(),
        "items": file.items,
        "sum": format_registry_total(file, file.sum),
        "currency": currency_code(file.ledger.get()),
        "position": entry.progress.position,
        "taken": entry.progress.taken,
        "taken_sum": format_registry_total(file, entry.progress.taken_sum),
        "refused": entry.progress.refused,
        "next_on": if entry.state == BatchState::Waits { format_day_number_as_date(entry.next_on.get()) } else { None },
        "submitted_by": file.submitted_by,
        "released_by": entry.released_by,
        "cancelled_by": entry.cancelled_by,
        "submitted_at": entry.submitted_at.get(),
        "changed_at": entry.changed_at.get(),
        "key": format!("0x{:032x}", file.key),
        "sha256": HEXLOWER.encode(&file.content),
        "per_second": rate_and_seconds_remaining(entry).map(|(rate, _)| rate.round()),
        "seconds_left": rate_and_seconds_remaining(entry).map(|(_, left)| left.round()),
    })
}

/// Returns the items per second of a running file since it last resumed, and the seconds remaining at that
/// rate.
fn rate_and_seconds_remaining(entry: &BatchEntry) -> Option<(f64, f64)> {
    let is_running = matches!(entry.state, BatchState::GoesOn | BatchState::Posts | BatchState::Voids);
    let nanoseconds = entry.changed_at.get().saturating_sub(entry.goes_since.get());
    let items = entry.progress.position.saturating_sub(entry.goes_from);
    if !is_running || nanoseconds == 0 || items == 0 {
        return None;
    }
    let to_f64 = |count: u64| u32::try_from(count).map_or(f64::from(u32::MAX), f64::from);
    let rate = to_f64(items) / Duration::from_nanos(nanoseconds).as_secs_f64();
    Some((rate, to_f64(entry.file.items.saturating_sub(entry.progress.position)) / rate))
}

/// Formats a file's total with its currency, or returns an empty string if it is hidden from the caller. A file
/// that collects amounts due has no total in advance, and shows what it has collected.
fn format_file_total(entry: &BatchEntry) -> String {
    let (file, ledger) = (&entry.file, entry.file.ledger.get());
    if ledger == 0 {
        String::new()
    } else {
        let sum = if file.sum.is_zero() { entry.progress.taken_sum } else { file.sum };
        format!("{} {}", format_registry_total(file, sum), currency_code(ledger))
    }
}

/// Formats the amount paid so far, with its currency. Amounts in different currencies have no total.
pub(super) fn format_amount_paid(file: &BatchFile, progress: &BatchProgress) -> String {
    if file.ledger.is_zero() {
        return translate!("cli-batch-no-total");
    }
    format!("{} {}", format_registry_total(file, progress.taken_sum), currency_code(file.ledger.get()))
}

/// Prints files as a table, or as one JSON object per line. `now` is as for [`format_files_table`].
pub(super) fn print_files(
    entries: &[BatchEntry],
    now: Option<Timestamp>,
    json: bool,
) -> Result<Exit, Failure> {
    if json {
        return print_text(
            &entries.iter().map(|entry| payment_file_json(entry).to_string() + "\n").collect::<String>(),
        );
    }
    print_text(&format_files_table(entries, now))
}

/// Formats files as a table. `now` is set if another process may be executing them.
fn format_files_table(entries: &[BatchEntry], now: Option<Timestamp>) -> String {
    Table::of(entries)
        .text(text!("cli-batch-message-id"), |entry| &entry.file.message_id)
        .text(text!("cli-batch-format"), |entry| &entry.file.format)
        .text(text!("cli-common-state"), |entry| format_batch_state(entry, now))
        .number(text!("cli-batch-items"), |entry| count(entry.file.items))
        .number(text!("cli-batch-done"), |entry| count(entry.progress.taken))
        .number(text!("cli-common-rejected"), |entry| count(entry.progress.refused))
        .number(text!("cli-batch-sum"), format_file_total)
        .text(text!("cli-batch-by"), |entry| {
            let names = [&*entry.file.submitted_by, &entry.released_by].into_iter();
            names.filter(|name| !name.is_empty()).collect::<Vec<_>>().join(", ")
        })
        .render_or(&translate_line!("cli-batch-no-files-have-been-submitted-yet"))
}

fn format_batch_state(entry: &BatchEntry, now: Option<Timestamp>) -> String {
    let is_active = now.is_some_and(|now| {
        now.get().saturating_sub(entry.changed_at.get()) <= PROGRESS_REPORT_TIMEOUT_NANOSECONDS
    });
    match entry.state {
        BatchState::AwaitsRelease => translate!("cli-batch-awaiting-approval"),
        BatchState::GoesOn if is_active => {
            let rate = rate_and_seconds_remaining(entry).map_or_else(String::new, |(rate, _)| {
                translate!("cli-batch-rate-second", rate = format_args!("{rate:.0}"))
            });
            translate!(
                "cli-batch-at-position-of-items-rate",
                position = count(entry.progress.position),
                items = count(entry.file.items),
                rate
            )
        }
        BatchState::GoesOn => {
            translate!("cli-batch-stopped-at-position", position = count(entry.progress.position))
        }
        BatchState::Posts => {
            translate!("cli-batch-reserved-posted-up-to", position = count(entry.progress.position))
        }
        BatchState::Voids => translate!("cli-batch-voided-up-to", position = count(entry.progress.position)),
        BatchState::Waits => format_day_number_as_date(entry.next_on.get()).map_or_else(
            || translate!("cli-batch-waits"),
            |day| translate!("cli-batch-scheduled-for-day", day),
        ),
        BatchState::Done => translate!("cli-batch-done"),
        BatchState::Cancelled => {
            translate!("cli-batch-cancelled-at-position", position = count(entry.progress.position))
        }
    }
}

/// Formats a file's state after a run as a JSON object.
pub(super) fn format_file_run_json(
    current: &BatchEntry,
    outcome: Option<&RunResult>,
    seconds: f64,
    moved: Option<Value>,
) -> String {
    let mut object = payment_file_json(current);
    object["seconds"] = json!((seconds * 1_000.0).round() / 1_000.0);
    object["looked_at"] = json!(outcome.map_or(0, |outcome| outcome.progress.position));
    if let Some(moved) = moved {
        object["moved"] = moved;
    }
    format!("{object}\n")
}

/// Formats a file's state after a run as text. `books` holds the arguments that identify the ledger.
pub(super) fn format_file_run_summary(
    current: &BatchEntry,
    outcome: Option<&RunResult>,
    seconds: f64,
    books: &str,
) -> String {
    let (file, progress) = (&current.file, &current.progress);
    let mut out = format!("{}: {}\n", file.message_id, format_batch_state(current, None));
    if progress.position > 0 || outcome.is_some() {
        let open = file.items.saturating_sub(progress.taken + progress.refused);
        out += &translate_line!(
            "cli-batch-of-items-done",
            taken = count(progress.taken),
            items = count(file.items),
            amount = format_amount_paid(file, progress),
            refused = count(progress.refused),
            open = count(open)
        );
    }
    if outcome.is_some() && seconds > 0.0 {
        out += &translate_line!("cli-batch-in-seconds-s", seconds = format_args!("{seconds:.1}"));
    }
    if current.state == BatchState::AwaitsRelease {
        let (id, by) = (shell_quote(&file.message_id), &file.submitted_by);
        out += &translate_line!("cli-batch-someone-other-than-must-approve-it", by, id, books);
    } else if progress.refused > 0 {
        out += &translate_line!("cli-batch-to-see-why", message_id = shell_quote(&file.message_id), books);
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::payment_files::{BatchNextStep, BatchOperation, Batches};

    #[test]
    fn file_without_recent_progress_is_shown_as_stopped() {
        let file = BatchFile { key: 7, message_id: "M".to_owned(), items: 50_000, ..BatchFile::default() };
        let progress = BatchProgress { position: 20_000, ..BatchProgress::default() };
        let mut batches = Batches::default();
        batches.apply_command(&BatchOperation::Enter(Box::new(file)), Timestamp::new(0));
        let report = BatchOperation::Report { key: 7, progress, next: BatchNextStep::GoesOn };
        let entry = batches.apply_command(&report, Timestamp::new(2_000_000_000)).entry.unwrap();
        let seconds = |seconds: u64| Some(Timestamp::new(seconds * 1_000_000_000));
        assert_eq!(format_batch_state(&entry, seconds(3)), "at 20,000 of 50,000, 10000 per second");
        assert_eq!(format_batch_state(&entry, seconds(13)), "stopped at 20,000");
        assert_eq!(
            format_batch_state(&entry, None),
            "stopped at 20,000",
            "a data directory is opened exclusively"
        );
    }
}
