//! `camt.053.001.08` and `camt.054.001.08`: an account's entries of a period with its opening and closing balances, or
//! its entries alone, as notifications.
//!
//! The pages come from the books, and what payers wrote from the files that lie here. Entries that come while
//! the message is being written are not in it: what was counted is what is printed, and the closing balance is the one after
//! the last entry.
//!
//! **Balances.** A closing balance (`CLBD`) is told of a day that is closed; of one that goes on, the balance so far (`ITBD`).
//! **Ids.** `Stmt/Id` follows from account, kind, period and entries: a closed period has the same one whenever it is asked for,
//! any other statement another. `MsgId` is each message's own.
//!
//! What is only reserved or released moves no balance and is no entry. An entry's amount is what the balances beside it
//! differ by, so the entries come to the difference of opening and closing balance.

use super::entry::{account_id, entry};
use super::{message_id, short_hash};
use crate::values::currency_code;
use crate::iso::writer::XmlWriter;
use crate::texts::{RemittanceStore, RemittanceInfo};
use fen_ledger::{Account, Balances, BusinessDate, Period, Statement, StatementLine};
use fen_terms::Day;
use std::collections::HashMap;
use std::io::{self, Write};

/// Which of the two.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// The statement of a period: `camt.053`.
    Statement,
    /// What was debited and credited: `camt.054`.
    Notification,
}

impl Kind {
    /// The message and its version.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Statement => "camt.053.001.08",
            Self::Notification => "camt.054.001.08",
        }
    }
}

/// What is asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StatementRequest<'a> {
    /// Which message.
    pub kind: Kind,
    /// The first day and the last one, as they are printed.
    pub days: (Day, Day),
    /// The instant of the answer, in ISO 8601.
    pub created: &'a str,
}

/// What a statement tells beside the books.
#[derive(Debug)]
pub struct StatementContext {
    /// The bank's day, which is not closed yet.
    pub today: Day,
    /// What payers wrote.
    pub payment_details: RemittanceStore,
}

/// A page of an account's statement, oldest entry first, and the cursor of the next one; nothing where there is no such
/// account. The cursor that is handed in is that of the page that is wanted, or none for the first.
pub type Pages<'a, E> = dyn FnMut(Option<&str>) -> Result<Option<(Statement, Option<String>)>, E> + 'a;

/// Why there is no statement.
#[derive(Debug)]
pub enum StatementError<E> {
    /// There is no such account.
    NotFound,
    /// History is damaged, in words.
    Corrupt(String),
    /// The books could not be asked.
    Ledger(E),
    /// The statement can't be written.
    Write(io::Error),
}

impl<E> From<io::Error> for StatementError<E> {
    fn from(error: io::Error) -> Self {
        Self::Write(error)
    }
}

/// The entries of one side: how many, and what they come to.
#[derive(Clone, Copy, Default)]
struct SideTotals {
    count: u64,
    sum: u128,
}

/// Writes the message of a closed period, without what payers wrote; see [`write_beside`].
///
/// # Errors
/// See [`StatementFault`].
pub fn write<E>(
    out: impl Write,
    request: &StatementRequest<'_>,
    pages: &mut Pages<'_, E>,
) -> Result<(), StatementError<E>> {
    let today = request.days.1.plus_days(1).unwrap_or(request.days.1);
    write_with_context(out, request, &mut StatementContext { today, payment_details: RemittanceStore::new(HashMap::new()) }, pages)
}

/// Writes the message; page after page, so that memory does not grow with the entries.
///
/// # Errors
/// See [`StatementFault`]. A statement that would be incomplete is not written.
pub fn write_with_context<E>(
    out: impl Write,
    request: &StatementRequest<'_>,
    context: &mut StatementContext,
    pages: &mut Pages<'_, E>,
) -> Result<(), StatementError<E>> {
    let (mut credits, mut debits) = (SideTotals::default(), SideTotals::default());
    let (mut iban, mut lookups) = (String::new(), 0);
    let scanned = for_each_entry(pages, u64::MAX, |line, credit, amount| {
        let side = if credit { &mut credits } else { &mut debits };
        (side.count, side.sum) = (side.count + 1, side.sum.saturating_add(amount));
        if iban.is_empty() && lookups < IBAN_LOOKUPS_MAX {
            lookups += 1;
            iban = context.payment_details.for_line(line).map(|details| own_account(details, credit)).unwrap_or_default();
        }
        Ok(())
    })?;
    let (account, ledger) = (&scanned.account, scanned.account.ledger.get());
    let is_statement = request.kind == Kind::Statement;
    let (message, body) =
        if is_statement { ("BkToCstmrStmt", "Stmt") } else { ("BkToCstmrDbtCdtNtfctn", "Ntfctn") };
    let (from, requested_to) = request.days;
    let is_closed = requested_to < context.today;
    let to = if is_closed { requested_to } else { context.today };
    let id = statement_id(request, (from.min(to), to, is_closed), &scanned);
    let mut writer = XmlWriter::message(out, request.kind.name(), message)?;
    writer.open("GrpHdr")?;
    writer.text("MsgId", &message_id(&id, request.created))?;
    writer.text("CreDtTm", request.created)?;
    writer.close()?;
    writer.open(body)?;
    writer.text("Id", &id)?;
    writer.text("CreDtTm", request.created)?;
    writer.open("FrToDt")?;
    writer.text("FrDtTm", &format!("{}T00:00:00", from.min(to)))?;
    writer.text("ToDtTm", &format!("{to}T23:59:59"))?;
    writer.close()?;
    writer.open("Acct")?;
    account_id(&mut writer, account.id, &iban)?;
    writer.text("Ccy", currency_code(ledger))?;
    writer.close()?;
    if is_statement {
        balance(&mut writer, ("OPBD", from.min(to)), &scanned.opening, ledger)?;
        balance(&mut writer, (if is_closed { "CLBD" } else { "ITBD" }, to), &scanned.closing, ledger)?;
    }
    summary(&mut writer, (credits, debits), ledger)?;
    for_each_entry(pages, scanned.lines, |line, credit, amount| {
        let details = context.payment_details.for_line(line);
        entry(&mut writer, line, (credit, amount, ledger), details.as_ref()).map_err(StatementError::from)
    })?;
    writer.end()?;
    Ok(())
}

/// Entries whose payers are asked what they call this account.
const IBAN_LOOKUPS_MAX: u32 = 64;

/// The account as the other party to the payment named it.
fn own_account(details: RemittanceInfo, is_credit: bool) -> String {
    let texts = details.texts;
    if is_credit { texts.creditor.account } else { texts.debtor.account }
}

/// Names this very statement: 34 characters, its period in front for people.
fn statement_id(
    request: &StatementRequest<'_>,
    (from, to, is_closed): (Day, Day, bool),
    scanned: &StatementAccount,
) -> String {
    let StatementAccount { account, opening, closing, lines } = scanned;
    let digits = |day: Day| day.to_string().replace('-', "");
    let subject = format!(
        "{} {} {from} {to} {is_closed} {lines} {opening:?} {closing:?}",
        request.kind.name(),
        account.id
    );
    format!("{}-{}-{}", digits(from), digits(to), short_hash(&subject))
}

/// What was read of an account.
struct StatementAccount {
    account: Account,
    opening: Balances,
    /// After the last entry.
    closing: Balances,
    /// How many entries there were, those that move no balance among them.
    lines: u64,
}

/// Goes through pages, as far as so many entries, and tells each that moves the balance: whether it is a credit, and how
/// much.
fn for_each_entry<E>(
    pages: &mut Pages<'_, E>,
    lines_max: u64,
    mut visit: impl FnMut(&StatementLine, bool, u128) -> Result<(), StatementError<E>>,
) -> Result<StatementAccount, StatementError<E>> {
    let mut scanned: Option<StatementAccount> = None;
    let mut cursor: Option<String> = None;
    loop {
        let response = pages(cursor.as_deref()).map_err(StatementError::Ledger)?;
        let (page, next) = response.ok_or(StatementError::NotFound)?;
        if let Some(error) = page.faults.first() {
            return Err(StatementError::Corrupt(error.to_string()));
        }
        let mut progress = if let Some(scanned) = scanned.take() {
            scanned
        } else {
            let opening = balances(page.opening)?;
            StatementAccount { account: page.account, opening, closing: opening, lines: 0 }
        };
        for line in &page.lines {
            if progress.lines == lines_max {
                return Ok(progress);
            }
            progress.lines += 1;
            let before = progress.closing;
            let credit = line.balances.credits_posted.saturating_sub(before.credits_posted).get();
            let debit = line.balances.debits_posted.saturating_sub(before.debits_posted).get();
            if credit > 0 {
                visit(line, true, credit)?;
            }
            if debit > 0 {
                visit(line, false, debit)?;
            }
            progress.closing = line.balances;
        }
        if next.is_none() {
            return Ok(progress);
        }
        (scanned, cursor) = (Some(progress), next);
    }
}

fn balances<E>(reported: Option<Balances>) -> Result<Balances, StatementError<E>> {
    reported.ok_or_else(|| {
        StatementError::Corrupt("the piece of history that tells the balance is damaged".to_owned())
    })
}

fn balance<W: Write>(
    writer: &mut XmlWriter<W>,
    (kind, date): (&str, Day),
    balances: &Balances,
    ledger: u32,
) -> io::Result<()> {
    let (credits, debits) = (balances.credits_posted.get(), balances.debits_posted.get());
    writer.open("Bal")?;
    writer.nested(&["Tp", "CdOrPrtry", "Cd"], kind)?;
    writer.amount("Amt", credits.abs_diff(debits), ledger)?;
    writer.text("CdtDbtInd", if credits >= debits { "CRDT" } else { "DBIT" })?;
    writer.nested(&["Dt", "Dt"], &date.to_string())?;
    writer.close()
}

fn summary<W: Write>(
    writer: &mut XmlWriter<W>,
    (credits, debits): (SideTotals, SideTotals),
    ledger: u32,
) -> io::Result<()> {
    let money = |sum| crate::values::money(sum, ledger);
    writer.open("TxsSummry")?;
    writer.open("TtlNtries")?;
    writer.text("NbOfNtries", &(credits.count + debits.count).to_string())?;
    writer.text("Sum", &money(credits.sum.saturating_add(debits.sum)))?;
    writer.open("TtlNetNtry")?;
    writer.text("Amt", &money(credits.sum.abs_diff(debits.sum)))?;
    writer.text("CdtDbtInd", if credits.sum >= debits.sum { "CRDT" } else { "DBIT" })?;
    writer.close()?;
    writer.close()?;
    for (name, side) in [("TtlCdtNtries", credits), ("TtlDbtNtries", debits)] {
        writer.open(name)?;
        writer.text("NbOfNtries", &side.count.to_string())?;
        writer.text("Sum", &money(side.sum))?;
        writer.close()?;
    }
    writer.close()
}

/// The entries of some days, by the day on which they were booked.
pub fn booking_period(first: Day, last: Day) -> Period {
    Period::Booked { first: BusinessDate::new(first.number()), last: BusinessDate::new(last.number()) }
}
