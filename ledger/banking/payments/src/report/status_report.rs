//! Writes `pain.002`: the status of a file, its blocks and its items. A rejected file gets only a group
//! status. The elements and codes used here are the same in versions .03, .10 and .12.
//!
//! **Ids.** Each report has its own `MsgId`. The ids that it refers to are the same in all reports: those of
//! the file, its blocks and its items, and for paid items `AcctSvcrRef`, which identifies the entry in the
//! account statement. **Sums** count every item as specified in the file, including rejected items.

use super::{ReportElement, ReportError, StatusTally, for_each_with_outcome, group_status, message_id};
use crate::file_store::StoredFile;
use crate::iso::writer::XmlWriter;
use crate::item::{AMOUNT_DUE_SENTINEL, ControlSum, FileHeader, ItemOperation, PaymentItem};
use crate::outcome::{IsoStatus, ItemOutcome, ItemStatus};
use crate::reason::{FileError, Reason};
use crate::rules::PaymentFileRules;
use crate::values::{currency_code, format_id, format_money};
use fen_book::payment_files::{BatchEntry, BatchState};
use std::io::Write;

/// Returns the report version that was published together with a file's format, unless the rules set one.
fn message_name(format: &str, rules: &PaymentFileRules) -> &'static str {
    match (rules.report.version, format) {
        (Some(3), _) | (None, "pain.001.001.03" | "pain.008.001.02") => "pain.002.001.03",
        (Some(10), _) | (None, "pain.001.001.09" | "pain.008.001.08") => "pain.002.001.10",
        _ => "pain.002.001.12",
    }
}

/// Maximum length of the additional information, in characters.
const ADDITIONAL_INFO_CHARACTERS_MAX: usize = 105;

/// Writes the report for a file that was rejected entirely, or that is held until an operator confirms its
/// duplicate payments (`AM05`). `created` is the creation time of the report, in ISO 8601.
///
/// # Errors
/// Returns an error if writing to `out` fails.
pub fn write_rejection(
    out: impl Write,
    head: &FileHeader,
    format: &str,
    rules: &PaymentFileRules,
    error: &FileError,
    created: &str,
) -> std::io::Result<()> {
    let mut writer = start_status_report(
        out,
        message_name(format, rules),
        &format!("{} {error}", head.message_id),
        created,
    )?;
    writer.open("OrgnlGrpInfAndSts")?;
    writer.write_text_element(
        "OrgnlMsgId",
        if head.message_id.is_empty() { "NOTPROVIDED" } else { &head.message_id },
    )?;
    writer.write_text_element("OrgnlMsgNmId", format)?;
    writer.optional_text("OrgnlCreDtTm", &head.created_at)?;
    if let Some(items) = head.declared_item_count {
        writer.write_text_element("OrgnlNbOfTxs", &items.to_string())?;
    }
    if let Some(sum) = head.declared_control_sum {
        writer.write_text_element("OrgnlCtrlSum", &sum.to_string())?;
    }
    writer.write_text_element("GrpSts", if error.reason == Reason::Duplicate { "PDNG" } else { "RJCT" })?;
    write_status_reason(&mut writer, error.reason.code(), &error.to_string())?;
    writer.finish()?;
    Ok(())
}

/// Writes the report for a registered file: its group status and the outcome of every item.
///
/// # Errors
/// See [`ReportError`].
pub fn write(
    out: impl Write,
    entry: &BatchEntry,
    stored_file: &StoredFile,
    created: &str,
) -> Result<(), ReportError> {
    let is_cancelled = entry.state == BatchState::Cancelled;
    // All funds are reserved, so every item not posted yet will be posted.
    let is_accepted = entry.state == BatchState::Posts;
    let (head, groups) = tally_block_statuses(stored_file, is_cancelled)?;
    let mut file_tally = StatusTally::default();
    for tally in &groups {
        for (sum, part) in file_tally.iter_mut().zip(tally) {
            *sum = (sum.0 + part.0, sum.1.saturating_add(part.1));
        }
    }
    let subject = format!("{:032x} {}", entry.file.key, entry.changed_at);
    let mut writer =
        start_status_report(out, message_name(&entry.file.format, &stored_file.rules), &subject, created)?;
    writer.open("OrgnlGrpInfAndSts")?;
    writer.write_text_element("OrgnlMsgId", &entry.file.message_id)?;
    writer.write_text_element("OrgnlMsgNmId", &entry.file.format)?;
    writer.optional_text("OrgnlCreDtTm", &head.created_at)?;
    writer.write_text_element("OrgnlNbOfTxs", &entry.file.items.to_string())?;
    writer.write_text_element("OrgnlCtrlSum", &tally_control_sum(&file_tally).to_string())?;
    writer.write_text_element("GrpSts", group_status(&file_tally, is_accepted))?;
    write_totals_per_status(&mut writer, &file_tally, is_accepted)?;
    writer.close()?;
    let mut groups = groups.into_iter();
    let mut is_open = false;
    for_each_with_outcome(stored_file, is_cancelled, |element| {
        match element {
            ReportElement::Block(block) => {
                if std::mem::replace(&mut is_open, true) {
                    writer.close()?;
                }
                let tally = groups.next().unwrap_or_default();
                writer.open("OrgnlPmtInfAndSts")?;
                writer.write_text_element(
                    "OrgnlPmtInfId",
                    if block.id.is_empty() { "NOTPROVIDED" } else { &block.id },
                )?;
                writer.write_text_element(
                    "OrgnlNbOfTxs",
                    &tally.iter().map(|(count, _)| count).sum::<u64>().to_string(),
                )?;
                writer.write_text_element("OrgnlCtrlSum", &tally_control_sum(&tally).to_string())?;
                writer.write_text_element("PmtInfSts", group_status(&tally, is_accepted))?;
                write_totals_per_status(&mut writer, &tally, is_accepted)?;
            }
            ReportElement::Item(position, item, outcome) => {
                // An item collected in parts is posted under separate ids.
                let is_single_posting = item.operation != ItemOperation::Repay
                    || !stored_file.rules.collect.allows_partial_or_retry();
                let id = is_single_posting.then(|| stored_file.ids.item_id(&item, position));
                write_item_status(&mut writer, &item, &outcome, id, is_accepted)?;
            }
        }
        Ok(())
    })?;
    writer.finish()?;
    Ok(())
}

/// Returns the file's header and each block's tally of item statuses.
fn tally_block_statuses(
    stored_file: &StoredFile,
    is_cancelled: bool,
) -> Result<(FileHeader, Vec<StatusTally>), ReportError> {
    let mut groups: Vec<StatusTally> = Vec::new();
    for_each_with_outcome(stored_file, is_cancelled, |element| {
        match element {
            ReportElement::Block(_) => groups.push(StatusTally::default()),
            ReportElement::Item(_, item, outcome) => {
                let status = outcome.status.iso_status();
                let index = IsoStatus::ALL.iter().position(|known| *known == status).unwrap_or(0);
                let sum = match item.amount {
                    AMOUNT_DUE_SENTINEL => {
                        ControlSum::from_minor_units(outcome.transferred_amount, item.ledger)
                            .unwrap_or_default()
                    }
                    _ => item.control_sum(),
                };
                if let Some((count, total)) = groups.last_mut().and_then(|tally| tally.get_mut(index)) {
                    (*count, *total) = (*count + 1, total.saturating_add(sum.0));
                }
            }
        }
        Ok(())
    })?;
    let head = match stored_file.open_items()?.next_element()? {
        Some(crate::item::FileElement::Header(head)) => *head,
        Some(_) | None => FileHeader::default(),
    };
    Ok((head, groups))
}

/// Returns the sum of all items in a tally.
fn tally_control_sum(tally: &StatusTally) -> ControlSum {
    ControlSum(tally.iter().fold(0, |sum, (_, part)| sum.saturating_add(*part)))
}

fn start_status_report<W: Write>(
    out: W,
    name: &str,
    subject: &str,
    created: &str,
) -> std::io::Result<XmlWriter<W>> {
    let mut writer = XmlWriter::start_message(out, name, "CstmrPmtStsRpt")?;
    writer.open("GrpHdr")?;
    writer.write_text_element("MsgId", &message_id(subject, created))?;
    writer.write_text_element("CreDtTm", created)?;
    writer.close()?;
    Ok(writer)
}

/// Returns the ISO 20022 status code for an item or for all items with one status.
fn iso_status_code(status: IsoStatus, is_accepted: bool) -> &'static str {
    if status == IsoStatus::Pending && is_accepted { "ACSP" } else { status.code() }
}

fn write_totals_per_status<W: Write>(
    writer: &mut XmlWriter<W>,
    tally: &StatusTally,
    is_accepted: bool,
) -> std::io::Result<()> {
    for (status, (count, sum)) in IsoStatus::ALL.into_iter().zip(tally).filter(|(_, (count, _))| *count > 0) {
        writer.open("NbOfTxsPerSts")?;
        writer.write_text_element("DtldNbOfTxs", &count.to_string())?;
        writer.write_text_element("DtldSts", iso_status_code(status, is_accepted))?;
        writer.write_text_element("DtldCtrlSum", &ControlSum(*sum).to_string())?;
        writer.close()?;
    }
    Ok(())
}

fn write_item_status<W: Write>(
    writer: &mut XmlWriter<W>,
    item: &PaymentItem,
    outcome: &ItemOutcome,
    id: Option<u128>,
    is_accepted: bool,
) -> std::io::Result<()> {
    let status = outcome.status.iso_status();
    writer.open("TxInfAndSts")?;
    writer.optional_text("OrgnlInstrId", &item.instruction_id)?;
    writer.optional_text("OrgnlEndToEndId", &item.end_to_end_id)?;
    writer.write_text_element("TxSts", iso_status_code(status, is_accepted))?;
    if let Some(status_reason) = outcome.status.reason() {
        let info = match &item.error {
            Some(error) => error.message.to_string(),
            None if is_partial_collection(outcome) => partial_collection_info(item, outcome),
            None => outcome.status.name().to_owned(),
        };
        write_status_reason(writer, status_reason.code(), &info)?;
    }
    let is_booked = status == IsoStatus::Settled && outcome.status != ItemStatus::NothingDue;
    if let Some(id) = id.filter(|_| is_booked) {
        writer.write_text_element("AcctSvcrRef", &format_id(id))?;
    }
    write_amounts(writer, item, outcome)?;
    writer.close()
}

/// Returns whether less than the requested amount was collected.
fn is_partial_collection(outcome: &ItemOutcome) -> bool {
    matches!(outcome.status, ItemStatus::ShortfallToRetry | ItemStatus::PartiallyCollected)
        && outcome.transferred_amount > 0
}

fn partial_collection_info(item: &PaymentItem, outcome: &ItemOutcome) -> String {
    let collected = format_money(outcome.transferred_amount, item.ledger);
    let rest = if outcome.status == ItemStatus::ShortfallToRetry {
        "the rest will be retried"
    } else {
        "insufficient funds"
    };
    let currency = currency_code(item.ledger);
    if item.amount == AMOUNT_DUE_SENTINEL {
        return format!("collected {collected} {currency} of the amount due; {rest}");
    }
    format!("collected {collected} of {} {currency}; {rest}", format_money(item.amount, item.ledger))
}

/// Writes the requested amount (`InstdAmt`) and, for a partial collection, the settled amount
/// (`IntrBkSttlmAmt`).
fn write_amounts<W: Write>(
    writer: &mut XmlWriter<W>,
    item: &PaymentItem,
    outcome: &ItemOutcome,
) -> std::io::Result<()> {
    let requested = if item.amount == AMOUNT_DUE_SENTINEL { outcome.transferred_amount } else { item.amount };
    if requested == 0 && item.declared_amount == ControlSum::default() && item.amount != AMOUNT_DUE_SENTINEL {
        return Ok(());
    }
    writer.open("OrgnlTxRef")?;
    if is_partial_collection(outcome) {
        writer.write_amount_element("IntrBkSttlmAmt", outcome.transferred_amount, item.ledger)?;
    }
    writer.open("Amt")?;
    if requested == 0 && item.amount != AMOUNT_DUE_SENTINEL {
        // Echo the amount as written, even if it is invalid.
        writer.write_decimal_amount(
            "InstdAmt",
            &item.declared_amount.to_string(),
            currency_code(item.ledger),
        )?;
    } else {
        writer.write_amount_element("InstdAmt", requested, item.ledger)?;
    }
    writer.close()?;
    writer.close()
}

fn write_status_reason<W: Write>(writer: &mut XmlWriter<W>, code: &str, info: &str) -> std::io::Result<()> {
    writer.open("StsRsnInf")?;
    writer.write_text_element("Rsn/Cd", code)?;
    let info: String = info.chars().take(ADDITIONAL_INFO_CHARACTERS_MAX).collect();
    writer.optional_text("AddtlInf", &info)?;
    writer.close()
}
