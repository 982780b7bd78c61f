//! Writes `camt.053.001.08` statements (an account's entries for a period, with opening and closing balances)
//! and `camt.054.001.08` notifications (the entries only).
//!
//! The pages come from the ledger, and the payers' details from the customer file. Entries posted while
//! the message is being written are excluded: the entries written are exactly those counted, and the closing
//! balance is the balance after the last of them.
//!
//! **Balances.** A closed day has a closing balance (`CLBD`), and the current day an interim balance
//! (`ITBD`). **Ids.** `Stmt/Id` is derived from the account, kind, period and entries, so a closed period
//! always gets the same id and any other statement a different one. `MsgId` is unique to each message.
//!
//! Reservations and their releases do not change the balance and produce no entry. An entry's amount is the
//! difference between the balances before and after it, so the entries sum to the difference between the
//! opening and closing balances.

use super::entry::{account_id, write_statement_entry};
use super::{message_id, short_hash};
use crate::iso::writer::XmlWriter;
use crate::texts::{RemittanceInfo, RemittanceStore};
use crate::values::currency_code;
use fen_ledger::{Account, Balances, BusinessDate, Period, Statement, StatementLine};
use fen_terms::Day;
use std::io::{self, Write};

/// The message type.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StatementMessageType {
    /// A statement for a period: `camt.053`.
    Statement,
    /// A debit and credit notification: `camt.054`.
    Notification,
}

impl StatementMessageType {
    /// Returns the message name and version.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Statement => "camt.053.001.08",
            Self::Notification => "camt.054.001.08",
        }
    }
}

/// The parameters of a statement request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StatementRequest<'a> {
    /// The message type.
    pub kind: StatementMessageType,
    /// The first and last day, as printed in the message.
    pub period: (Day, Day),
    /// The creation time of the response, in ISO 8601.
    pub created_at: &'a str,
}

/// The inputs of a statement other than the ledger's pages.
#[derive(Debug)]
pub struct StatementContext<'a> {
    /// The current business date, which is not closed yet.
    pub today: Day,
    /// The details supplied by payers.
    pub payment_details: RemittanceStore<'a>,
}

/// A callback that returns a page of an account's statement, oldest entry first, and the cursor of the next
/// page; `None` if the account does not exist. Its argument is the cursor of the requested page, or `None`
/// for the first.
pub type StatementPageFetcher<'a, E> =
    dyn FnMut(Option<&str>) -> Result<Option<(Statement, Option<String>)>, E> + 'a;

/// An error while generating a statement.
#[derive(Debug)]
pub enum StatementError<E> {
    /// The account does not exist.
    NotFound,
    /// The account history is corrupt; contains a description.
    Corrupt(String),
    /// The ledger query failed.
    Ledger(E),
    /// The statement cannot be written.
    Write(io::Error),
}

impl<E> From<io::Error> for StatementError<E> {
    fn from(error: io::Error) -> Self {
        Self::Write(error)
    }
}

/// The count and sum of the debit or credit entries.
#[derive(Clone, Copy, Default)]
struct DebitOrCreditTotals {
    count: u64,
    sum: u128,
}

/// Writes the message page by page, so that memory use does not grow with the number of entries.
///
/// # Errors
/// See [`StatementError`]. A statement that would be incomplete is not written.
pub fn write_with_context<E>(
    out: impl Write,
    request: &StatementRequest<'_>,
    context: &mut StatementContext<'_>,
    pages: &mut StatementPageFetcher<'_, E>,
) -> Result<(), StatementError<E>> {
    let (mut credits, mut debits) = (DebitOrCreditTotals::default(), DebitOrCreditTotals::default());
    let (mut iban, mut lookups) = (String::new(), 0);
    let scanned = for_each_entry(pages, u64::MAX, |line, credit, amount| {
        let side = if credit { &mut credits } else { &mut debits };
        (side.count, side.sum) = (side.count + 1, side.sum.saturating_add(amount));
        if iban.is_empty() && lookups < IBAN_LOOKUPS_MAX {
            lookups += 1;
            iban = context
                .payment_details
                .remittance_for_statement_line(line)
                .map_or_default(|details| own_account_name(details, credit));
        }
        Ok(())
    })?;
    let (account, ledger) = (&scanned.account, scanned.account.ledger.get());
    let is_statement = request.kind == StatementMessageType::Statement;
    let (message, body) =
        if is_statement { ("BkToCstmrStmt", "Stmt") } else { ("BkToCstmrDbtCdtNtfctn", "Ntfctn") };
    let (from, requested_to) = request.period;
    let is_closed = requested_to < context.today;
    let to = if is_closed { requested_to } else { context.today };
    let from = from.min(to);
    let id = statement_id(request, from, to, is_closed, &scanned);
    let mut writer = XmlWriter::start_message(out, request.kind.name(), message)?;
    writer.open("GrpHdr")?;
    writer.write_text_element("MsgId", &message_id(&id, request.created_at))?;
    writer.write_text_element("CreDtTm", request.created_at)?;
    writer.close()?;
    writer.open(body)?;
    writer.write_text_element("Id", &id)?;
    writer.write_text_element("CreDtTm", request.created_at)?;
    writer.open("FrToDt")?;
    writer.write_text_element("FrDtTm", &format!("{from}T00:00:00"))?;
    writer.write_text_element("ToDtTm", &format!("{to}T23:59:59"))?;
    writer.close()?;
    writer.open("Acct")?;
    account_id(&mut writer, account.id, &iban)?;
    writer.write_text_element("Ccy", currency_code(ledger))?;
    writer.close()?;
    if is_statement {
        write_balance(&mut writer, "OPBD", from, &scanned.opening_balances, ledger)?;
        let closing_kind = if is_closed { "CLBD" } else { "ITBD" };
        write_balance(&mut writer, closing_kind, to, &scanned.closing_balances, ledger)?;
    }
    write_transaction_summary(&mut writer, credits, debits, ledger)?;
    for_each_entry(pages, scanned.entry_count, |line, credit, amount| {
        let details = context.payment_details.remittance_for_statement_line(line);
        write_statement_entry(&mut writer, line, credit, amount, ledger, details.as_ref())
            .map_err(StatementError::from)
    })?;
    writer.finish()?;
    Ok(())
}

/// Maximum number of entries whose payment details are searched for this account's name.
const IBAN_LOOKUPS_MAX: u32 = 64;

/// Returns the account's name as specified by the other party to the payment.
fn own_account_name(details: RemittanceInfo, is_credit: bool) -> String {
    let texts = details.payer_texts;
    if is_credit { texts.creditor.account } else { texts.debtor.account }
}

/// Returns a 34-character id unique to this statement, prefixed with its period for readability.
fn statement_id(
    request: &StatementRequest<'_>,
    from: Day,
    to: Day,
    is_closed: bool,
    scanned: &StatementAccount,
) -> String {
    let StatementAccount { account, opening_balances, closing_balances, entry_count } = scanned;
    let digits = |day: Day| day.to_string().replace('-', "");
    let subject = format!(
        "{} {} {from} {to} {is_closed} {entry_count} {opening_balances:?} {closing_balances:?}",
        request.kind.name(),
        account.id
    );
    format!("{}-{}-{}", digits(from), digits(to), short_hash(&subject))
}

/// The result of scanning an account's entries.
struct StatementAccount {
    account: Account,
    opening_balances: Balances,
    /// The balances after the last entry.
    closing_balances: Balances,
    /// Number of entries, including those that do not change the balance.
    entry_count: u64,
}

/// Iterates over up to `lines_max` entries. For each one that changes the balance, calls the callback with
/// whether it is a credit and its amount.
fn for_each_entry<E>(
    pages: &mut StatementPageFetcher<'_, E>,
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
            let opening_balances = require_balances(page.opening)?;
            StatementAccount {
                account: page.account,
                opening_balances,
                closing_balances: opening_balances,
                entry_count: 0,
            }
        };
        for line in &page.lines {
            if progress.entry_count == lines_max {
                return Ok(progress);
            }
            progress.entry_count += 1;
            let before = progress.closing_balances;
            let credit = line.balances.credits_posted.saturating_sub(before.credits_posted).get();
            let debit = line.balances.debits_posted.saturating_sub(before.debits_posted).get();
            if credit > 0 {
                visit(line, true, credit)?;
            }
            if debit > 0 {
                visit(line, false, debit)?;
            }
            progress.closing_balances = line.balances;
        }
        if next.is_none() {
            return Ok(progress);
        }
        (scanned, cursor) = (Some(progress), next);
    }
}

fn require_balances<E>(reported: Option<Balances>) -> Result<Balances, StatementError<E>> {
    reported.ok_or_else(|| {
        StatementError::Corrupt("the history chunk that holds the balance is corrupt".to_owned())
    })
}

fn write_balance<W: Write>(
    writer: &mut XmlWriter<W>,
    kind: &str,
    date: Day,
    balances: &Balances,
    ledger: u32,
) -> io::Result<()> {
    let (credits, debits) = (balances.credits_posted.get(), balances.debits_posted.get());
    writer.open("Bal")?;
    writer.write_text_element("Tp/CdOrPrtry/Cd", kind)?;
    writer.write_amount_element("Amt", credits.abs_diff(debits), ledger)?;
    writer.write_text_element("CdtDbtInd", if credits >= debits { "CRDT" } else { "DBIT" })?;
    writer.write_text_element("Dt/Dt", &date.to_string())?;
    writer.close()
}

fn write_transaction_summary<W: Write>(
    writer: &mut XmlWriter<W>,
    credits: DebitOrCreditTotals,
    debits: DebitOrCreditTotals,
    ledger: u32,
) -> io::Result<()> {
    let money = |sum| crate::values::format_money(sum, ledger);
    writer.open("TxsSummry")?;
    writer.open("TtlNtries")?;
    writer.write_text_element("NbOfNtries", &(credits.count + debits.count).to_string())?;
    writer.write_text_element("Sum", &money(credits.sum.saturating_add(debits.sum)))?;
    writer.open("TtlNetNtry")?;
    writer.write_text_element("Amt", &money(credits.sum.abs_diff(debits.sum)))?;
    writer.write_text_element("CdtDbtInd", if credits.sum >= debits.sum { "CRDT" } else { "DBIT" })?;
    writer.close()?;
    writer.close()?;
    for (name, side) in [("TtlCdtNtries", credits), ("TtlDbtNtries", debits)] {
        writer.open(name)?;
        writer.write_text_element("NbOfNtries", &side.count.to_string())?;
        writer.write_text_element("Sum", &money(side.sum))?;
        writer.close()?;
    }
    writer.close()
}

/// Returns the period that selects entries by booking date.
pub fn booking_period(first: Day, last: Day) -> Period {
    Period::Booked { first: BusinessDate::from(first), last: BusinessDate::from(last) }
}
