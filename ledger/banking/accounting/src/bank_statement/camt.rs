//! Parser for ISO 20022 `camt.053`, any version. Elements are matched by name, regardless of the enclosing
//! envelope.
//!
//! A file may contain several concatenated documents. An undated entry takes the last day of its statement. A
//! balance timed at midnight belongs to the day that just ended, unless the bank writes all plain dates as
//! midnight.

use super::error::{BankStatementError, StatementContentError};
use super::{BankStatement, BankStatementEntry, UnbookedReason, parse_amount};
use fen_payments::iso::xml::{XmlReader, XmlToken};
use fen_terms::{Currency, Day};

/// A date, or a date and time in the bank's local time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct CamtDateTime {
    day: Day,
    /// Seconds since midnight, if a time is given.
    seconds_since_midnight: Option<i64>,
    /// UTC offset in seconds.
    utc_offset_seconds: Option<i64>,
}

impl CamtDateTime {
    /// Parses `2026-03-02`, `2026-03-02+01:00` or `2026-03-02T09:00:00.5+01:00`.
    fn parse(text: &str) -> Option<Self> {
        let day = Day::parse(text.get(..10)?)?;
        let pair = |text: &str, from: usize| text.get(from..from + 2)?.parse::<i64>().ok();
        let time = text.get(10..)?.strip_prefix('T');
        let seconds_since_midnight = time
            .and_then(|time| Some(pair(time, 0)? * 3_600 + pair(time, 3)? * 60 + pair(time, 6).unwrap_or(0)));
        let zone = time.and_then(|time| time.find(['Z', '+', '-']).map(|index| &time[index..]));
        let utc_offset_seconds = zone.and_then(|zone| {
            let sign = if zone.starts_with('-') { -1 } else { 1 };
            if zone == "Z" { Some(0) } else { Some(sign * (pair(zone, 1)? * 3_600 + pair(zone, 4)? * 60)) }
        });
        Some(Self { day, seconds_since_midnight, utc_offset_seconds })
    }

    fn is_midnight(self) -> bool {
        self.seconds_since_midnight == Some(0)
    }

    /// Returns the date at the given UTC offset.
    fn day_at_utc_offset(self, offset: Option<i64>) -> Day {
        let (Some(seconds), Some(own_offset), Some(target_offset)) =
            (self.seconds_since_midnight, self.utc_offset_seconds, offset)
        else {
            return self.day;
        };
        self.day.plus_days((seconds + target_offset - own_offset).div_euclid(86_400)).unwrap_or(self.day)
    }
}

/// A partially parsed entry or balance.
#[derive(Default)]
struct PartialEntryOrBalance {
    amount: Option<i128>,
    is_debit: bool,
    date: Option<CamtDateTime>,
    /// Balance type (`OPBD`, `CLBD`) or entry status (`BOOK`, `PDNG`).
    type_or_status_code: String,
    /// Balance subtype: `ITBD` for the intermediate balance of a page.
    balance_subtype: String,
    references: Vec<String>,
    text: Vec<String>,
    /// The individual payments of an entry.
    batched_payments: Vec<BankStatementEntry>,
}

impl PartialEntryOrBalance {
    fn signed_amount(&self) -> Option<i128> {
        self.amount.map(|amount| if self.is_debit { -amount } else { amount })
    }

    /// Returns the individual payments of a batch entry.
    fn take_batch_payments(&mut self, amount: i128) -> Vec<BankStatementEntry> {
        let parts = std::mem::take(&mut self.batched_payments);
        let sum = parts.iter().try_fold(0_i128, |sum, part| sum.checked_add(part.amount));
        if parts.len() < 2 || sum != Some(amount) { Vec::new() } else { parts }
    }
}

/// A partially parsed statement. Dates are resolved once all of it has been read.
#[derive(Default)]
struct CamtStatement {
    statement: BankStatement,
    entries: Vec<(Option<CamtDateTime>, Option<UnbookedReason>, BankStatementEntry)>,
    opening_balance: Option<(Option<CamtDateTime>, i128)>,
    closing_balance: Option<(Option<CamtDateTime>, i128)>,
    /// Creation time, and the end of the reporting period.
    created_at: Option<CamtDateTime>,
    period_end: Option<CamtDateTime>,
    is_interim: bool,
}

impl CamtStatement {
    /// Returns the last day that the statement covers.
    fn last_day(&self, offset: Option<i64>) -> Option<Day> {
        let closing = self.closing_balance.and_then(|(on, _)| on);
        let Some(closing) = closing else {
            return self.period_end.or(self.created_at).map(|date_time| date_time.day_at_utc_offset(offset));
        };
        // A bank that writes dates as midnight timestamps does so for all of them.
        let mut times = self
            .entries
            .iter()
            .filter_map(|(on, ..)| *on)
            .filter(|on| on.seconds_since_midnight.is_some())
            .peekable();
        let uses_midnight_dates = times.peek().is_some() && times.all(CamtDateTime::is_midnight);
        let has_entry_on_day = self
            .entries
            .iter()
            .any(|(on, ..)| on.is_some_and(|on| on.day_at_utc_offset(offset) >= closing.day));
        let opens_on_day =
            self.opening_balance.and_then(|(on, _)| on).is_some_and(|on| on.day >= closing.day);
        if closing.is_midnight() && !uses_midnight_dates && !has_entry_on_day && !opens_on_day {
            return closing.day.plus_days(-1);
        }
        Some(closing.day)
    }

    fn finish(self) -> Result<BankStatement, StatementContentError> {
        let utc_offset = self
            .closing_balance
            .and_then(|(on, _)| on?.utc_offset_seconds)
            .or(self.created_at.and_then(|created_at| created_at.utc_offset_seconds));
        let last = self.last_day(utc_offset);
        let last_entry_day = || {
            self.entries.iter().filter_map(|(on, ..)| *on).map(|on| on.day_at_utc_offset(utc_offset)).max()
        };
        let last = last.or_else(last_entry_day);
        let mut statement = self.statement;
        for (on, reason, mut entry) in self.entries {
            entry.booked_on = on
                .map(|on| on.day_at_utc_offset(utc_offset))
                .or(last)
                .ok_or(StatementContentError::EntryWithoutDate)?;
            for part in &mut entry.batched_payments {
                part.booked_on = entry.booked_on;
            }
            match if self.is_interim { Some(UnbookedReason::Interim) } else { reason } {
                Some(reason) => statement.unbooked_entries.push((reason, entry)),
                None => statement.entries.push(entry),
            }
        }
        if !self.is_interim {
            let day = last.unwrap_or(Day::MIN);
            statement.opening_balance =
                self.opening_balance.map(|(on, balance)| (on.map_or(day, |on| on.day), balance));
            statement.closing_balance = self.closing_balance.map(|(_, balance)| (day, balance));
        }
        Ok(statement)
    }
}

/// Splits a file into its documents, skipping any envelope.
fn split_documents(text: &str) -> Vec<&str> {
    let mut documents = Vec::new();
    let mut rest = text;
    while let Some((begin, end)) = find_document_span(rest) {
        documents.push(&rest[begin..end]);
        rest = &rest[end..];
    }
    documents
}

/// Returns the start and end offsets of the next `Document` element, with any namespace prefix.
fn find_document_span(text: &str) -> Option<(usize, usize)> {
    let tag = |from: usize, is_end: bool| {
        text[from..].match_indices("Document").map(|(index, _)| from + index).find_map(|index| {
            let begin = text[..index].rfind('<')?;
            let before = &text[begin + 1..index];
            let prefix = if is_end { before.strip_prefix('/')? } else { before };
            let is_name = prefix.is_empty()
                || prefix.strip_suffix(':').is_some_and(|name| {
                    name.bytes()
                        .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.'))
                });
            let next_char = text[index + "Document".len()..].chars().next();
            let ends = next_char.is_none_or(|ch| ch == '>' || ch == '/' || ch.is_whitespace());
            (is_name && ends).then_some((begin, index))
        })
    };
    let (begin, name) = tag(0, false)?;
    let Some((_, closing)) = tag(name, true) else { return Some((begin, text.len())) };
    let end = text[closing..].find('>').map_or(text.len(), |end| closing + end + 1);
    Some((begin, end))
}

pub(super) fn read(text: &str) -> Result<Vec<BankStatement>, BankStatementError> {
    let documents = split_documents(text);
    if documents.is_empty() {
        return Err(BankStatementError::NoDocument);
    }
    let mut statements = Vec::new();
    for document in documents {
        read_document(document, &mut statements)?;
    }
    Ok(statements)
}

fn read_document(text: &str, statements: &mut Vec<BankStatement>) -> Result<(), BankStatementError> {
    let mut xml = XmlReader::new(text.as_bytes());
    let mut path: Vec<String> = Vec::new();
    let mut statement: Option<CamtStatement> = None;
    let (mut item, mut part) = (PartialEntryOrBalance::default(), PartialEntryOrBalance::default());
    let mut created_at = None;
    // The pagination of the entire message, from its group header.
    let (first, mut page, mut has_next_page) = (statements.len(), None, false);
    loop {
        match xml.next().map_err(BankStatementError::Xml)? {
            XmlToken::EndOfDocument => {
                if let Some(last) = statements[first..].last_mut() {
                    last.has_next_page |= has_next_page;
                }
                for statement in &mut statements[first..] {
                    statement.page = statement.page.or(page);
                }
                return Ok(());
            }
            XmlToken::StartTag => {
                let name = xml.name();
                let name = name.rsplit_once(':').map_or(name, |(_, name)| name).to_owned();
                match &name[..] {
                    "Stmt" | "Rpt" | "Ntfctn" if statement.is_none() => {
                        let is_interim = name != "Stmt";
                        statement =
                            Some(CamtStatement { created_at, is_interim, ..CamtStatement::default() });
                    }
                    "Bal" | "Ntry" => item = PartialEntryOrBalance::default(),
                    "TxDtls" => {
                        part = PartialEntryOrBalance {
                            is_debit: item.is_debit,
                            ..PartialEntryOrBalance::default()
                        }
                    }
                    _ => {}
                }
                path.push(name);
            }
            XmlToken::EndTag => {
                let at = path.iter().position(|name| matches!(&name[..], "Stmt" | "Rpt" | "Ntfctn"));
                let subpath: Vec<&str> =
                    path[at.map_or(path.len(), |index| index + 1)..].iter().map(String::as_str).collect();
                let error_at_position =
                    |error| BankStatementError::InvalidCamtElement { offset: xml.byte_offset(), error };
                let text = xml.text().trim();
                if let Some(current) = &mut statement {
                    let value = (text, xml.attribute("Ccy"));
                    let result = match &subpath[..] {
                        ["Ntry", "NtryDtls", "TxDtls", subpath @ ..] => handle_payment_element(
                            current.statement.currency,
                            &mut item,
                            &mut part,
                            (subpath, value),
                        ),
                        _ => handle_element(current, &mut item, &subpath, value),
                    };
                    result.map_err(error_at_position)?;
                } else {
                    match path.last().map(String::as_str) {
                        Some("CreDtTm") => created_at = CamtDateTime::parse(text),
                        Some("PgNb") => page = text.parse().ok(),
                        Some("LastPgInd") => has_next_page = matches!(text, "false" | "0"),
                        _ => {}
                    }
                }
                if subpath.is_empty() && at.is_some() {
                    let read = statement.take().map(CamtStatement::finish).transpose();
                    statements.extend(read.map_err(error_at_position)?);
                }
                path.pop();
            }
        }
    }
}

/// Handles an element of one payment within an entry. Its references and text are also added to the entry.
fn handle_payment_element(
    account_currency: Option<Currency>,
    entry: &mut PartialEntryOrBalance,
    part: &mut PartialEntryOrBalance,
    (subpath, (text, currency)): (&[&str], (&str, Option<&str>)),
) -> Result<(), StatementContentError> {
    match subpath {
        ["Amt"] | ["AmtDtls", "TxAmt", "Amt"] => {
            let currency = currency.and_then(Currency::from_code).or(account_currency);
            if currency == account_currency {
                part.amount = Some(parse_amount(text, currency)?);
            }
        }
        ["CdtDbtInd"] => part.is_debit = text == "DBIT",
        ["Refs", _] if !text.is_empty() && text != "NOTPROVIDED" => {
            part.references.push(text.to_owned());
            entry.references.push(text.to_owned());
        }
        ["RmtInf", "Ustrd"] => {
            part.text.push(text.to_owned());
            entry.text.push(text.to_owned());
        }
        [] => {
            if let Some(amount) = part.signed_amount() {
                entry.batched_payments.push(BankStatementEntry {
                    booked_on: Day::MIN,
                    amount,
                    references: std::mem::take(&mut part.references),
                    text: part.text.join(" "),
                    batched_payments: Vec::new(),
                });
            }
        }
        _ => {}
    }
    Ok(())
}

/// Handles a closing element, given its text and currency.
fn handle_element(
    current: &mut CamtStatement,
    item: &mut PartialEntryOrBalance,
    subpath: &[&str],
    (text, currency): (&str, Option<&str>),
) -> Result<(), StatementContentError> {
    let statement = &mut current.statement;
    match subpath {
        ["CreDtTm"] => current.created_at = CamtDateTime::parse(text).or(current.created_at),
        ["FrToDt", "ToDtTm" | "ToDt"] => current.period_end = CamtDateTime::parse(text),
        ["StmtPgntn" | "RptPgntn", "LastPgInd"] => statement.has_next_page = matches!(text, "false" | "0"),
        ["StmtPgntn" | "RptPgntn", "PgNb"] => statement.page = text.parse().ok(),
        ["Acct", "Id", "IBAN"] | ["Acct", "Id", "Othr", "Id"] => text.clone_into(&mut statement.account),
        ["Acct", "Ccy"] => statement.currency = Currency::from_code(text),
        ["Bal" | "Ntry", "Amt"] => {
            let currency = currency.and_then(Currency::from_code).or(statement.currency);
            item.amount = Some(parse_amount(text, currency)?);
            statement.currency = statement.currency.or(currency);
        }
        ["Bal" | "Ntry", "CdtDbtInd"] => item.is_debit = text == "DBIT",
        ["Bal", "Tp", "CdOrPrtry", "Cd"] | ["Ntry", "Sts"] | ["Ntry", "Sts", "Cd"] if !text.is_empty() => {
            text.clone_into(&mut item.type_or_status_code);
        }
        ["Bal", "Tp", "SubTp", "Cd"] => text.clone_into(&mut item.balance_subtype),
        ["Bal", "Dt", _] | ["Ntry", "BookgDt", _] => item.date = CamtDateTime::parse(text),
        ["Ntry", "ValDt", _] => item.date = item.date.or_else(|| CamtDateTime::parse(text)),
        ["Ntry", "NtryRef" | "AcctSvcrRef"] if !text.is_empty() && text != "NOTPROVIDED" => {
            item.references.push(text.to_owned());
        }
        ["Ntry", "AddtlNtryInf"] => item.text.push(text.to_owned()),
        ["Bal"] => {
            let balance = item.signed_amount().ok_or(StatementContentError::BalanceWithoutAmount)?;
            match &item.type_or_status_code[..] {
                "OPBD" | "PRCD" => current.opening_balance = Some((item.date, balance)),
                "CLBD" => {
                    statement.has_next_page |= item.balance_subtype == "ITBD";
                    current.closing_balance = Some((item.date, balance));
                }
                _ => {}
            }
        }
        ["Ntry"] => {
            let amount = item.signed_amount().ok_or(StatementContentError::EntryWithoutAmount)?;
            let reason = (!item.type_or_status_code.is_empty() && item.type_or_status_code != "BOOK")
                .then_some(UnbookedReason::Expected);
            let (references, text) = (std::mem::take(&mut item.references), item.text.join(" "));
            let batched_payments = item.take_batch_payments(amount);
            let entry =
                BankStatementEntry { booked_on: Day::MIN, amount, references, text, batched_payments };
            current.entries.push((item.date, reason, entry));
        }
        _ => {}
    }
    Ok(())
}
