//! ISO 20022's `camt.053`, of any version: elements by their names, whatever stands around them.
//!
//! A file may have several documents, one behind the other. An entry without a day is of its statement's last one. A balance of
//! midnight is that of the day which ends with it, unless the bank writes plain days so.

use super::{BankEntry, BankStatement, NotBooked, amount};
use fen_payments::iso::xml::{Token, Xml};
use fen_terms::{Currency, Day};

/// A day, or an instant of one as the bank's clock shows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Moment {
    day: Day,
    /// Seconds of the day, where a time stands there.
    seconds: Option<i64>,
    /// Seconds that the clock is ahead of Greenwich.
    offset: Option<i64>,
}

impl Moment {
    /// `2026-03-02`, `2026-03-02+01:00` or `2026-03-02T09:00:00.5+01:00`.
    fn parse(text: &str) -> Option<Self> {
        let day = Day::parse(text.get(..10)?)?;
        let pair = |text: &str, from: usize| text.get(from..from + 2)?.parse::<i64>().ok();
        let time = text.get(10..)?.strip_prefix('T');
        let seconds = time
            .and_then(|time| Some(pair(time, 0)? * 3_600 + pair(time, 3)? * 60 + pair(time, 6).unwrap_or(0)));
        let zone = time.and_then(|time| time.find(['Z', '+', '-']).map(|place| &time[place..]));
        let offset = zone.and_then(|zone| {
            let sign = if zone.starts_with('-') { -1 } else { 1 };
            if zone == "Z" { Some(0) } else { Some(sign * (pair(zone, 1)? * 3_600 + pair(zone, 4)? * 60)) }
        });
        Some(Self { day, seconds, offset })
    }

    fn is_midnight(self) -> bool {
        self.seconds == Some(0)
    }

    /// The day that a clock of this offset shows.
    fn day_at(self, offset: Option<i64>) -> Day {
        let (Some(seconds), Some(own), Some(there)) = (self.seconds, self.offset, offset) else {
            return self.day;
        };
        self.day.plus_days((seconds + there - own).div_euclid(86_400)).unwrap_or(self.day)
    }
}

/// An entry or a balance that is being read.
#[derive(Default)]
struct CamtReading {
    amount: Option<i128>,
    is_debit: bool,
    on: Option<Moment>,
    /// Of a balance: `OPBD`, `CLBD`; of an entry: `BOOK`, `PDNG`.
    code: String,
    /// Of a balance: `ITBD` where it is that of a page.
    kind: String,
    references: Vec<String>,
    text: Vec<String>,
    /// Of an entry: the payments behind it.
    parts: Vec<BankEntry>,
}

impl CamtReading {
    fn signed(&self) -> Option<i128> {
        self.amount.map(|amount| if self.is_debit { -amount } else { amount })
    }

    /// The payments of an entry that sums up several.
    fn parts_of(&mut self, amount: i128) -> Vec<BankEntry> {
        let parts = std::mem::take(&mut self.parts);
        let sum = parts.iter().try_fold(0_i128, |sum, part| sum.checked_add(part.amount));
        if parts.len() < 2 || sum != Some(amount) { Vec::new() } else { parts }
    }
}

/// A statement that is being read: days are known when all of it was.
#[derive(Default)]
struct CamtStatement {
    statement: BankStatement,
    entries: Vec<(Option<Moment>, Option<NotBooked>, BankEntry)>,
    opening: Option<(Option<Moment>, i128)>,
    closing: Option<(Option<Moment>, i128)>,
    /// When it was made, and the end of the time that it tells of.
    made: Option<Moment>,
    until: Option<Moment>,
    is_interim: bool,
}

impl CamtStatement {
    /// The last day of a statement.
    fn last_day(&self, offset: Option<i64>) -> Option<Day> {
        let closing = self.closing.and_then(|(on, _)| on);
        let Some(closing) = closing else {
            return self.until.or(self.made).map(|moment| moment.day_at(offset));
        };
        // A bank that writes days as instants writes all of them so.
        let mut times =
            self.entries.iter().filter_map(|(on, ..)| *on).filter(|on| on.seconds.is_some()).peekable();
        let writes_days_so = times.peek().is_some() && times.all(Moment::is_midnight);
        let is_of_day =
            self.entries.iter().any(|(on, ..)| on.is_some_and(|on| on.day_at(offset) >= closing.day));
        let begins_there = self.opening.and_then(|(on, _)| on).is_some_and(|on| on.day >= closing.day);
        if closing.is_midnight() && !writes_days_so && !is_of_day && !begins_there {
            return closing.day.plus_days(-1);
        }
        Some(closing.day)
    }

    fn finish(self) -> Result<BankStatement, String> {
        let clock = self.closing.and_then(|(on, _)| on?.offset).or(self.made.and_then(|made| made.offset));
        let last = self.last_day(clock);
        let of_entries = || self.entries.iter().filter_map(|(on, ..)| *on).map(|on| on.day_at(clock)).max();
        let last = last.or_else(of_entries);
        let mut statement = self.statement;
        let unknown = || "an entry without a day, in a statement without one".to_owned();
        for (on, why, mut entry) in self.entries {
            entry.booked_on = on.map(|on| on.day_at(clock)).or(last).ok_or_else(unknown)?;
            for part in &mut entry.parts {
                part.booked_on = entry.booked_on;
            }
            match if self.is_interim { Some(NotBooked::Interim) } else { why } {
                Some(why) => statement.left_out.push((why, entry)),
                None => statement.entries.push(entry),
            }
        }
        if !self.is_interim {
            let day = last.unwrap_or(Day::MIN);
            statement.opening = self.opening.map(|(on, balance)| (on.map_or(day, |on| on.day), balance));
            statement.closing = self.closing.map(|(_, balance)| (day, balance));
        }
        Ok(statement)
    }
}

/// The documents of a file; whatever envelope stands around them is passed over.
fn documents(text: &str) -> Vec<&str> {
    let mut documents = Vec::new();
    let mut rest = text;
    while let Some((begin, end)) = document(rest) {
        documents.push(&rest[begin..end]);
        rest = &rest[end..];
    }
    documents
}

/// Where the next element `Document` begins and ends, with whatever prefix.
fn document(text: &str) -> Option<(usize, usize)> {
    let tag = |from: usize, is_end: bool| {
        text[from..].match_indices("Document").map(|(place, _)| from + place).find_map(|place| {
            let begin = text[..place].rfind('<')?;
            let before = &text[begin + 1..place];
            let prefix = if is_end { before.strip_prefix('/')? } else { before };
            let is_name = prefix.is_empty()
                || prefix.strip_suffix(':').is_some_and(|name| {
                    name.bytes()
                        .all(|letter| letter.is_ascii_alphanumeric() || matches!(letter, b'_' | b'-' | b'.'))
                });
            let behind = text[place + "Document".len()..].chars().next();
            let ends = behind.is_none_or(|sign| sign == '>' || sign == '/' || sign.is_whitespace());
            (is_name && ends).then_some((begin, place))
        })
    };
    let (begin, name) = tag(0, false)?;
    let Some((_, closing)) = tag(name, true) else { return Some((begin, text.len())) };
    let end = text[closing..].find('>').map_or(text.len(), |end| closing + end + 1);
    Some((begin, end))
}

pub(super) fn read(text: &str) -> Result<Vec<BankStatement>, String> {
    let documents = documents(text);
    if documents.is_empty() {
        return Err("this XML is no statement of an account: it has no element Document".to_owned());
    }
    let mut statements = Vec::new();
    for document in documents {
        read_document(document, &mut statements)?;
    }
    Ok(statements)
}

fn read_document(text: &str, statements: &mut Vec<BankStatement>) -> Result<(), String> {
    let mut xml = Xml::new(text.as_bytes());
    let mut path: Vec<String> = Vec::new();
    let mut statement: Option<CamtStatement> = None;
    let (mut reading, mut part) = (CamtReading::default(), CamtReading::default());
    let mut made = None;
    loop {
        match xml.next().map_err(|fault| fault.to_string())? {
            Token::End => return Ok(()),
            Token::Open => {
                let name = xml.name();
                let name = name.rsplit_once(':').map_or(name, |(_, name)| name).to_owned();
                match &name[..] {
                    "Stmt" | "Rpt" | "Ntfctn" if statement.is_none() => {
                        let is_interim = name != "Stmt";
                        statement = Some(CamtStatement { made, is_interim, ..CamtStatement::default() });
                    }
                    "Bal" | "Ntry" => reading = CamtReading::default(),
                    "TxDtls" => part = CamtReading { is_debit: reading.is_debit, ..CamtReading::default() },
                    _ => {}
                }
                path.push(name);
            }
            Token::Close => {
                let at = path.iter().position(|name| matches!(&name[..], "Stmt" | "Rpt" | "Ntfctn"));
                let within: Vec<&str> =
                    path[at.map_or(path.len(), |place| place + 1)..].iter().map(String::as_str).collect();
                let wrong = |what: &str| format!("byte {}: {what}", xml.position());
                let text = xml.text().trim();
                if let Some(open) = &mut statement {
                    let value = (text, xml.attribute("Ccy"));
                    let taken = match &within[..] {
                        ["Ntry", "NtryDtls", "TxDtls", within @ ..] => {
                            take_payment(open.statement.currency, &mut reading, &mut part, (within, value))
                        }
                        _ => take(open, &mut reading, &within, value),
                    };
                    taken.map_err(|what| wrong(&what))?;
                } else if path.last().is_some_and(|name| name == "CreDtTm") {
                    made = Moment::parse(text);
                }
                if within.is_empty() && at.is_some() {
                    let read = statement.take().map(CamtStatement::finish).transpose();
                    statements.extend(read.map_err(|what| wrong(&what))?);
                }
                path.pop();
            }
        }
    }
}

/// Takes an element of one payment behind an entry, which is said of the entry as well.
fn take_payment(
    own: Option<Currency>,
    entry: &mut CamtReading,
    part: &mut CamtReading,
    (within, (text, currency)): (&[&str], (&str, Option<&str>)),
) -> Result<(), String> {
    match within {
        ["Amt"] | ["AmtDtls", "TxAmt", "Amt"] => {
            let currency = currency.and_then(Currency::from_code).or(own);
            if currency == own {
                part.amount = Some(amount(text, currency)?);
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
            if let Some(amount) = part.signed() {
                entry.parts.push(BankEntry {
                    booked_on: Day::MIN,
                    amount,
                    references: std::mem::take(&mut part.references),
                    text: part.text.join(" "),
                    parts: Vec::new(),
                });
            }
        }
        _ => {}
    }
    Ok(())
}

/// Takes an element that closes, with its text and currency.
fn take(
    open: &mut CamtStatement,
    reading: &mut CamtReading,
    within: &[&str],
    (text, currency): (&str, Option<&str>),
) -> Result<(), String> {
    let statement = &mut open.statement;
    match within {
        ["CreDtTm"] => open.made = Moment::parse(text).or(open.made),
        ["FrToDt", "ToDtTm" | "ToDt"] => open.until = Moment::parse(text),
        ["StmtPgntn" | "RptPgntn", "LastPgInd"] => statement.has_next_page = matches!(text, "false" | "0"),
        ["Acct", "Id", "IBAN"] | ["Acct", "Id", "Othr", "Id"] => text.clone_into(&mut statement.account),
        ["Acct", "Ccy"] => statement.currency = Currency::from_code(text),
        ["Bal" | "Ntry", "Amt"] => {
            let currency = currency.and_then(Currency::from_code).or(statement.currency);
            reading.amount = Some(amount(text, currency)?);
            statement.currency = statement.currency.or(currency);
        }
        ["Bal" | "Ntry", "CdtDbtInd"] => reading.is_debit = text == "DBIT",
        ["Bal", "Tp", "CdOrPrtry", "Cd"] | ["Ntry", "Sts"] | ["Ntry", "Sts", "Cd"] if !text.is_empty() => {
            text.clone_into(&mut reading.code);
        }
        ["Bal", "Tp", "SubTp", "Cd"] => text.clone_into(&mut reading.kind),
        ["Bal", "Dt", _] | ["Ntry", "BookgDt", _] => reading.on = Moment::parse(text),
        ["Ntry", "ValDt", _] => reading.on = reading.on.or_else(|| Moment::parse(text)),
        ["Ntry", "NtryRef" | "AcctSvcrRef"] if !text.is_empty() && text != "NOTPROVIDED" => {
            reading.references.push(text.to_owned());
        }
        ["Ntry", "AddtlNtryInf"] => reading.text.push(text.to_owned()),
        ["Bal"] => {
            let balance = reading.signed().ok_or("a balance without an amount")?;
            match &reading.code[..] {
                "OPBD" | "PRCD" => open.opening = Some((reading.on, balance)),
                "CLBD" => {
                    statement.has_next_page |= reading.kind == "ITBD";
                    open.closing = Some((reading.on, balance));
                }
                _ => {}
            }
        }
        ["Ntry"] => {
            let amount = reading.signed().ok_or("an entry without an amount")?;
            let why = (!reading.code.is_empty() && reading.code != "BOOK").then_some(NotBooked::Expected);
            let (references, text) = (std::mem::take(&mut reading.references), reading.text.join(" "));
            let parts = reading.parts_of(amount);
            let entry = BankEntry { booked_on: Day::MIN, amount, references, text, parts };
            open.entries.push((reading.on, why, entry));
        }
        _ => {}
    }
    Ok(())
}
