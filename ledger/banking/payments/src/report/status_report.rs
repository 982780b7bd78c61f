//! `pain.002.001.12`: what became of a file, its blocks and items. A file that was refused is answered by its group
//! alone.
//!
//! **Ids.** Each answer has a `MsgId` of its own. What it is about has the same ids in all of them: the file's, its blocks', its
//! items' own, and for what was paid `AcctSvcrRef`, under which the account's statement has the entry.
//! **Sums** count every item as the file states it, those that are refused too.

use super::{ReportFault, ReportPiece, StatusTally, group_word, message_id, side_by_side};
use crate::figure::{currency_code, money, print_id};
use crate::file_folder::Filed;
use crate::iso::print::Print;
use crate::item::{Act, DUE, Head, Item, Sum};
use crate::outcome::{ItemStatus, Outcome, Word};
use crate::reason::{FileFault, Reason};
use fen_book::batches::{BatchEntry, BatchState};
use std::io::Write;

/// The message and its version.
pub const NAME: &str = "pain.002.001.12";

/// The longest additional information, in characters.
const WORDS_MAX: usize = 105;

/// About a file that was refused as a whole, or is held until somebody confirms that it pays twice (`AM05`). `created` is the instant
/// of the answer, in ISO 8601.
///
/// # Errors
/// Where `out` can't be written.
pub fn refused(
    out: impl Write,
    (head, format): (&Head, &str),
    fault: &FileFault,
    created: &str,
) -> std::io::Result<()> {
    let mut print = begin(out, &format!("{} {fault}", head.message_id), created)?;
    print.open("OrgnlGrpInfAndSts")?;
    print.text("OrgnlMsgId", if head.message_id.is_empty() { "NOTPROVIDED" } else { &head.message_id })?;
    print.text("OrgnlMsgNmId", format)?;
    print.maybe("OrgnlCreDtTm", &head.created)?;
    if let Some(items) = head.items {
        print.text("OrgnlNbOfTxs", &items.to_string())?;
    }
    if let Some(sum) = head.sum {
        print.text("OrgnlCtrlSum", &sum.to_string())?;
    }
    print.text("GrpSts", if fault.reason == Reason::Duplicate { "PDNG" } else { "RJCT" })?;
    reason(&mut print, fault.reason.code(), &fault.to_string())?;
    print.end()?;
    Ok(())
}

/// About a file in the registry: its group, and with their outcomes all its items.
///
/// # Errors
/// See [`ReportFault`].
pub fn write(out: impl Write, entry: &BatchEntry, filed: &Filed, created: &str) -> Result<(), ReportFault> {
    let is_cancelled = entry.state == BatchState::Cancelled;
    // All of it is reserved, and what is not posted yet will be.
    let is_accepted = entry.state == BatchState::Posts;
    let (head, groups) = tallies(filed, is_cancelled)?;
    let mut whole = StatusTally::default();
    for tally in &groups {
        for (sum, part) in whole.iter_mut().zip(tally) {
            *sum = (sum.0 + part.0, sum.1.saturating_add(part.1));
        }
    }
    let about = format!("{:032x} {}", entry.file.key, entry.changed_at);
    let mut print = begin(out, &about, created)?;
    print.open("OrgnlGrpInfAndSts")?;
    print.text("OrgnlMsgId", &entry.file.message_id)?;
    print.text("OrgnlMsgNmId", &entry.file.format)?;
    print.maybe("OrgnlCreDtTm", &head.created)?;
    print.text("OrgnlNbOfTxs", &entry.file.items.to_string())?;
    print.text("OrgnlCtrlSum", &total(&whole).to_string())?;
    print.text("GrpSts", group_word(&whole, is_accepted))?;
    per_status(&mut print, &whole, is_accepted)?;
    print.close()?;
    let mut groups = groups.into_iter();
    let mut is_open = false;
    side_by_side(filed, is_cancelled, |told| {
        match told {
            ReportPiece::Block(block) => {
                if std::mem::replace(&mut is_open, true) {
                    print.close()?;
                }
                let tally = groups.next().unwrap_or_default();
                print.open("OrgnlPmtInfAndSts")?;
                print.text("OrgnlPmtInfId", if block.id.is_empty() { "NOTPROVIDED" } else { &block.id })?;
                print.text("OrgnlNbOfTxs", &tally.iter().map(|(count, _)| count).sum::<u64>().to_string())?;
                print.text("OrgnlCtrlSum", &total(&tally).to_string())?;
                print.text("PmtInfSts", group_word(&tally, is_accepted))?;
                per_status(&mut print, &tally, is_accepted)?;
            }
            ReportPiece::Item(position, item, outcome) => {
                // What is collected in parts is posted under ids of its own.
                let is_whole = item.act != Act::Repay || !filed.rules.collect.goes_on();
                let id = is_whole.then(|| filed.names.item(&item, position));
                self::item(&mut print, &item, &outcome, (id, is_accepted))?;
            }
        }
        Ok(())
    })?;
    print.end()?;
    Ok(())
}

/// What the file says of itself, and for each block how many items came to what.
fn tallies(filed: &Filed, is_cancelled: bool) -> Result<(Head, Vec<StatusTally>), ReportFault> {
    let mut groups: Vec<StatusTally> = Vec::new();
    side_by_side(filed, is_cancelled, |told| {
        match told {
            ReportPiece::Block(_) => groups.push(StatusTally::default()),
            ReportPiece::Item(_, item, outcome) => {
                let word = outcome.status.word();
                let place = Word::ALL.iter().position(|known| *known == word).unwrap_or(0);
                let sum = match item.amount {
                    DUE => Sum::of(outcome.moved, item.ledger).unwrap_or_default(),
                    _ => item.control(),
                };
                if let Some((count, total)) = groups.last_mut().and_then(|tally| tally.get_mut(place)) {
                    (*count, *total) = (*count + 1, total.saturating_add(sum.0));
                }
            }
        }
        Ok(())
    })?;
    let head = match filed.source()?.next_piece()? {
        Some(crate::item::FilePiece::Head(head)) => *head,
        Some(_) | None => Head::default(),
    };
    Ok((head, groups))
}

/// What all items of a tally come to.
fn total(tally: &StatusTally) -> Sum {
    Sum(tally.iter().fold(0, |sum, (_, part)| sum.saturating_add(*part)))
}

fn begin<W: Write>(out: W, about: &str, created: &str) -> std::io::Result<Print<W>> {
    let mut print = Print::message(out, NAME, "CstmrPmtStsRpt")?;
    print.open("GrpHdr")?;
    print.text("MsgId", &message_id(about, created))?;
    print.text("CreDtTm", created)?;
    print.close()?;
    Ok(print)
}

/// What banks call an item, or all items of a word.
fn code(word: Word, is_accepted: bool) -> &'static str {
    if word == Word::Pending && is_accepted { "ACSP" } else { word.code() }
}

fn per_status<W: Write>(print: &mut Print<W>, tally: &StatusTally, is_accepted: bool) -> std::io::Result<()> {
    for (word, (count, sum)) in Word::ALL.into_iter().zip(tally).filter(|(_, (count, _))| *count > 0) {
        print.open("NbOfTxsPerSts")?;
        print.text("DtldNbOfTxs", &count.to_string())?;
        print.text("DtldSts", code(word, is_accepted))?;
        print.text("DtldCtrlSum", &Sum(*sum).to_string())?;
        print.close()?;
    }
    Ok(())
}

fn item<W: Write>(
    print: &mut Print<W>,
    item: &Item,
    outcome: &Outcome,
    (id, is_accepted): (Option<u128>, bool),
) -> std::io::Result<()> {
    let word = outcome.status.word();
    print.open("TxInfAndSts")?;
    print.maybe("OrgnlInstrId", &item.instruction_id)?;
    print.maybe("OrgnlEndToEndId", &item.end_to_end_id)?;
    print.text("TxSts", code(word, is_accepted))?;
    if let Some(why) = outcome.status.reason() {
        let words = match &item.fault {
            Some(fault) => fault.what.clone(),
            None if is_part(outcome) => part_taken(item, outcome),
            None => outcome.status.name().to_owned(),
        };
        reason(print, why.code(), &words)?;
    }
    let is_booked = word == Word::Settled && outcome.status != ItemStatus::NothingDue;
    if let Some(id) = id.filter(|_| is_booked) {
        print.text("AcctSvcrRef", &print_id(id))?;
    }
    amounts(print, item, outcome)?;
    print.close()
}

/// Whether less was taken than was asked for.
fn is_part(outcome: &Outcome) -> bool {
    matches!(outcome.status, ItemStatus::Short | ItemStatus::Partly) && outcome.moved > 0
}

fn part_taken(item: &Item, outcome: &Outcome) -> String {
    let taken = money(outcome.moved, item.ledger);
    let rest =
        if outcome.status == ItemStatus::Short { "the rest is asked for again" } else { "no more was there" };
    let currency = currency_code(item.ledger);
    if item.amount == DUE {
        return format!("taken: {taken} {currency} of what was due; {rest}");
    }
    format!("taken: {taken} of {} {currency}; {rest}", money(item.amount, item.ledger))
}

/// What was asked for (`InstdAmt`), and where only a part of it was taken, how much moved (`IntrBkSttlmAmt`).
fn amounts<W: Write>(print: &mut Print<W>, item: &Item, outcome: &Outcome) -> std::io::Result<()> {
    let asked_for = if item.amount == DUE { outcome.moved } else { item.amount };
    if asked_for == 0 && item.claimed == Sum::default() && item.amount != DUE {
        return Ok(());
    }
    print.open("OrgnlTxRef")?;
    if is_part(outcome) {
        print.amount("IntrBkSttlmAmt", outcome.moved, item.ledger)?;
    }
    print.open("Amt")?;
    if asked_for == 0 && item.amount != DUE {
        // As it is written, whatever is wrong with it.
        print.amount_of("InstdAmt", item.claimed, item.ledger)?;
    } else {
        print.amount("InstdAmt", asked_for, item.ledger)?;
    }
    print.close()?;
    print.close()
}

fn reason<W: Write>(print: &mut Print<W>, code: &str, words: &str) -> std::io::Result<()> {
    print.open("StsRsnInf")?;
    print.nested(&["Rsn", "Cd"], code)?;
    let words: String = words.chars().take(WORDS_MAX).collect();
    print.maybe("AddtlInf", &words)?;
    print.close()
}
