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
use crate::figure::currency_code;
use crate::iso::print::Print;
use crate::texts::{Writings, Written};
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
pub struct Beside {
    /// The bank's day, which is not closed yet.
    pub today: Day,
    /// What payers wrote.
    pub writings: Writings,
}

/// A page of an account's statement, oldest entry first, and the cursor of the next one; nothing where there is no such
/// account. The cursor that is handed in is that of the page that is wanted, or none for the first.
pub type Pages<'a, E> = dyn FnMut(Option<&str>) -> Result<Option<(Statement, Option<String>)>, E> + 'a;

/// Why there is no statement.
#[derive(Debug)]
pub enum StatementFault<E> {
    /// There is no such account.
    NotFound,
    /// History is damaged, in words.
    Damaged(String),
    /// The books could not be asked.
    Books(E),
    /// The statement can't be written.
    Written(io::Error),
}

impl<E> From<io::Error> for StatementFault<E> {
    fn from(fault: io::Error) -> Self {
        Self::Written(fault)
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
    asked: &StatementRequest<'_>,
    pages: &mut Pages<'_, E>,
) -> Result<(), StatementFault<E>> {
    let today = asked.days.1.plus_days(1).unwrap_or(asked.days.1);
    write_beside(out, asked, &mut Beside { today, writings: Writings::new(HashMap::new()) }, pages)
}

/// Writes the message; page after page, so that memory does not grow with the entries.
///
/// # Errors
/// See [`StatementFault`]. A statement that would be incomplete is not written.
pub fn write_beside<E>(
    out: impl Write,
    asked: &StatementRequest<'_>,
    beside: &mut Beside,
    pages: &mut Pages<'_, E>,
) -> Result<(), StatementFault<E>> {
    let (mut credits, mut debits) = (SideTotals::default(), SideTotals::default());
    let (mut iban, mut looked_up) = (String::new(), 0);
    let read = each_entry(pages, u64::MAX, |line, credit, amount| {
        let side = if credit { &mut credits } else { &mut debits };
        (side.count, side.sum) = (side.count + 1, side.sum.saturating_add(amount));
        if iban.is_empty() && looked_up < LOOKED_UP_MAX {
            looked_up += 1;
            iban = beside.writings.of(line).map(|written| own_account(written, credit)).unwrap_or_default();
        }
        Ok(())
    })?;
    let (account, ledger) = (&read.account, read.account.ledger.get());
    let is_statement = asked.kind == Kind::Statement;
    let (message, body) =
        if is_statement { ("BkToCstmrStmt", "Stmt") } else { ("BkToCstmrDbtCdtNtfctn", "Ntfctn") };
    let (from, asked_to) = asked.days;
    let is_closed = asked_to < beside.today;
    let to = if is_closed { asked_to } else { beside.today };
    let id = statement_id(asked, (from.min(to), to, is_closed), &read);
    let mut print = Print::message(out, asked.kind.name(), message)?;
    print.open("GrpHdr")?;
    print.text("MsgId", &message_id(&id, asked.created))?;
    print.text("CreDtTm", asked.created)?;
    print.close()?;
    print.open(body)?;
    print.text("Id", &id)?;
    print.text("CreDtTm", asked.created)?;
    print.open("FrToDt")?;
    print.text("FrDtTm", &format!("{}T00:00:00", from.min(to)))?;
    print.text("ToDtTm", &format!("{to}T23:59:59"))?;
    print.close()?;
    print.open("Acct")?;
    account_id(&mut print, account.id, &iban)?;
    print.text("Ccy", currency_code(ledger))?;
    print.close()?;
    if is_statement {
        balance(&mut print, ("OPBD", from.min(to)), &read.opening, ledger)?;
        balance(&mut print, (if is_closed { "CLBD" } else { "ITBD" }, to), &read.closing, ledger)?;
    }
    summary(&mut print, (credits, debits), ledger)?;
    each_entry(pages, read.lines, |line, credit, amount| {
        let written = beside.writings.of(line);
        entry(&mut print, line, (credit, amount, ledger), written.as_ref()).map_err(StatementFault::from)
    })?;
    print.end()?;
    Ok(())
}

/// Entries whose payers are asked what they call this account.
const LOOKED_UP_MAX: u32 = 64;

/// The account as the other party to the payment named it.
fn own_account(written: Written, is_credit: bool) -> String {
    let texts = written.texts;
    if is_credit { texts.creditor.account } else { texts.debtor.account }
}

/// Names this very statement: 34 characters, its period in front for people.
fn statement_id(
    asked: &StatementRequest<'_>,
    (from, to, is_closed): (Day, Day, bool),
    read: &StatementAccount,
) -> String {
    let StatementAccount { account, opening, closing, lines } = read;
    let digits = |day: Day| day.to_string().replace('-', "");
    let what = format!(
        "{} {} {from} {to} {is_closed} {lines} {opening:?} {closing:?}",
        asked.kind.name(),
        account.id
    );
    format!("{}-{}-{}", digits(from), digits(to), short_hash(&what))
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
fn each_entry<E>(
    pages: &mut Pages<'_, E>,
    lines_max: u64,
    mut tell: impl FnMut(&StatementLine, bool, u128) -> Result<(), StatementFault<E>>,
) -> Result<StatementAccount, StatementFault<E>> {
    let mut read: Option<StatementAccount> = None;
    let mut cursor: Option<String> = None;
    loop {
        let asked = pages(cursor.as_deref()).map_err(StatementFault::Books)?;
        let (page, next) = asked.ok_or(StatementFault::NotFound)?;
        if let Some(fault) = page.faults.first() {
            return Err(StatementFault::Damaged(fault.to_string()));
        }
        let mut so_far = if let Some(read) = read.take() {
            read
        } else {
            let opening = balances(page.opening)?;
            StatementAccount { account: page.account, opening, closing: opening, lines: 0 }
        };
        for line in &page.lines {
            if so_far.lines == lines_max {
                return Ok(so_far);
            }
            so_far.lines += 1;
            let before = so_far.closing;
            let credit = line.balances.credits_posted.saturating_sub(before.credits_posted).get();
            let debit = line.balances.debits_posted.saturating_sub(before.debits_posted).get();
            if credit > 0 {
                tell(line, true, credit)?;
            }
            if debit > 0 {
                tell(line, false, debit)?;
            }
            so_far.closing = line.balances;
        }
        if next.is_none() {
            return Ok(so_far);
        }
        (read, cursor) = (Some(so_far), next);
    }
}

fn balances<E>(told: Option<Balances>) -> Result<Balances, StatementFault<E>> {
    told.ok_or_else(|| {
        StatementFault::Damaged("the piece of history that tells the balance is damaged".to_owned())
    })
}

fn balance<W: Write>(
    print: &mut Print<W>,
    (kind, on): (&str, Day),
    balances: &Balances,
    ledger: u32,
) -> io::Result<()> {
    let (credits, debits) = (balances.credits_posted.get(), balances.debits_posted.get());
    print.open("Bal")?;
    print.nested(&["Tp", "CdOrPrtry", "Cd"], kind)?;
    print.amount("Amt", credits.abs_diff(debits), ledger)?;
    print.text("CdtDbtInd", if credits >= debits { "CRDT" } else { "DBIT" })?;
    print.nested(&["Dt", "Dt"], &on.to_string())?;
    print.close()
}

fn summary<W: Write>(
    print: &mut Print<W>,
    (credits, debits): (SideTotals, SideTotals),
    ledger: u32,
) -> io::Result<()> {
    let money = |sum| crate::figure::money(sum, ledger);
    print.open("TxsSummry")?;
    print.open("TtlNtries")?;
    print.text("NbOfNtries", &(credits.count + debits.count).to_string())?;
    print.text("Sum", &money(credits.sum.saturating_add(debits.sum)))?;
    print.open("TtlNetNtry")?;
    print.text("Amt", &money(credits.sum.abs_diff(debits.sum)))?;
    print.text("CdtDbtInd", if credits.sum >= debits.sum { "CRDT" } else { "DBIT" })?;
    print.close()?;
    print.close()?;
    for (name, side) in [("TtlCdtNtries", credits), ("TtlDbtNtries", debits)] {
        print.open(name)?;
        print.text("NbOfNtries", &side.count.to_string())?;
        print.text("Sum", &money(side.sum))?;
        print.close()?;
    }
    print.close()
}

/// The entries of some days, by the day on which they were booked.
pub fn booked(first: Day, last: Day) -> Period {
    Period::Booked { first: BusinessDate::new(first.number()), last: BusinessDate::new(last.number()) }
}
