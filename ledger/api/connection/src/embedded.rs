//! The books of a ledger in this process.

use crate::{Answer, BooksFault, Connection, ExportFound, Moved, PendingReply, Query};
use fen_book::RecordNumber;
use fen_json::order::ExecCommand;
use fen_ledger::export::{self, ExportAsked, LINES_MAX, PageAsked};
use fen_ledger::past::Past as _;
use fen_ledger::search::{self, Bounds};
use fen_ledger::{
    Account, AccountSearch, Body, Cursor, Direction, FoundTransfers, Ledger, LoanId, Period, Stamp,
    Statement, StatementAsked, TransferSearch,
};

type BooksResult<T> = Result<T, BooksFault>;

impl Connection for Ledger {
    fn submit(&self, command: Body) -> BooksResult<PendingReply> {
        Ok(PendingReply::Ledger(Ledger::submit(self, command)?))
    }

    fn read(&self, query: Query) -> BooksResult<Answer> {
        Ok(match query {
            Query::Accounts { ids } => Answer::Accounts(self.lookup_accounts(&ids)?),
            Query::Positions { ids } => Answer::Positions(self.lookup_positions(&ids)?),
            Query::Transfers { ids } => Answer::Transfers(self.lookup_transfers(&ids)?),
            Query::Report { asked } => Answer::Report(self.look(move |book| asked.answer(book))?),
            Query::Moved { loan, events } => Answer::Moved(moved(self, loan, &events)?),
            Query::AccountTransfers { filter } => {
                Answer::AccountTransfers(Ledger::account_transfers(self, &filter)?)
            }
            Query::Statement { asked, after } => Answer::Statement(statement(self, asked, after)?),
            Query::LoanPostings { loan, direction, limit } => {
                Answer::LoanPostings(Ledger::loan_postings(self, loan, direction, limit)?)
            }
            Query::AskedBy { ids } => Answer::AskedBy(Ledger::asked_by(self, &ids)?),
            Query::OpenedBy { ids } => Answer::OpenedBy(Ledger::opened_by(self, &ids)?),
            Query::FindTransfers { search, period, after } => {
                Answer::FindTransfers(find_transfers(self, search, period, after.as_deref())?)
            }
            Query::FindAccounts { search, period, after } => {
                Answer::FindAccounts(find_accounts(self, search, period, after.as_deref())?)
            }
            Query::Turnover { asked } => Answer::Turnover(Ledger::turnover(self, &asked)?),
            Query::TrialBalance { as_of } => Answer::TrialBalance(match as_of {
                Some(date) => self.trial_balance_as_of(date)?,
                None => Ledger::trial_balance(self)?,
            }),
            Query::Portfolio {} => Answer::Portfolio(Ledger::portfolio(self)?),
            Query::DayEnd {} => Answer::DayEnd(Ledger::day_end_status(self)?),
            Query::BeginOfDay { date } => Answer::BeginOfDay(Some(self.begin_of(date)?)),
            Query::Digest {} => Answer::Digest(Some(Ledger::digest(self)?)),
            Query::Batches { message_id } => {
                let mut entries = Ledger::batches(self)?;
                entries.retain(|entry| message_id.as_ref().is_none_or(|id| *id == entry.file.message_id));
                Answer::Batches(entries)
            }
            Query::Standing { which } => Answer::Standing(Ledger::standing(self, which)?),
            Query::Export { asked, after } => Answer::Export(export_page(self, &asked, after.as_deref())?),
        })
    }

    fn execute_line(&self, line: &str) -> BooksResult<String> {
        let wrong = |reason: String| BooksFault::Refused(format!("this is not a command: {reason}"));
        let json = fen_json::parse(line).map_err(|malformed| wrong(malformed.to_string()))?;
        let order = fen_json::order::order(&json)
            .map_err(|refused| wrong(format!("{}: {}", refused.field, refused.reason)))?;
        self.execute_order(line, order)
    }

    fn execute_order(&self, _line: &str, order: ExecCommand) -> BooksResult<String> {
        Ok(crate::answer(self, order)?)
    }

    fn shards(&self) -> Option<usize> {
        None
    }

    fn commands(&self) -> u64 {
        Ledger::commands(self)
    }
}

fn moved(ledger: &Ledger, loan: LoanId, events: &[u128]) -> BooksResult<Moved> {
    let found = ledger.lookup_loans(&[loan])?.pop().flatten();
    let amount =
        |event: &u128| found.as_ref().and_then(|view| view.moved_by(*event)).map(fen_ledger::Amount::get);
    Ok(Moved {
        account: found.as_ref().map(|view| view.account_id),
        amounts: events.iter().map(amount).collect(),
        collects_in_full: found.as_ref().is_some_and(|view| view.collects_in_full),
    })
}

fn statement(
    ledger: &Ledger,
    asked: StatementAsked,
    after: Option<String>,
) -> BooksResult<Option<(Statement, Option<String>)>> {
    let cursor = after.map(|after| after.parse::<Cursor>());
    let after = cursor.transpose().map_err(|fault| BooksFault::Cursor(fault.to_string()))?;
    let found = ledger.statement(&StatementAsked { after, ..asked })?;
    Ok(found.map(|statement| {
        let next = statement.next.map(|next| next.to_string());
        (statement, next)
    }))
}

/// What is left of the stamps behind a cursor, which is a stamp here.
fn behind(booked: &Bounds<Stamp>, direction: Direction, after: Option<&str>) -> BooksResult<Bounds<Stamp>> {
    let Some(after) = after else { return Ok(booked.clone()) };
    let stamp: u64 = after.parse().map_err(|_| {
        BooksFault::Cursor(format!("{after:?} is not a cursor of a search in a directory, which is a stamp"))
    })?;
    Ok(booked.behind(Stamp::new(stamp), direction))
}

/// Where the page behind a full one begins.
fn next_page<T>(limit: u32, found: &[T], stamp: impl Fn(&T) -> Stamp) -> Option<String> {
    let is_full = found.len() >= usize::try_from(limit).unwrap_or(usize::MAX);
    found.last().filter(|_| is_full).map(|last| stamp(last).to_string())
}

fn find_transfers(
    ledger: &Ledger,
    search: TransferSearch,
    period: Period,
    after: Option<&str>,
) -> BooksResult<(FoundTransfers, Option<String>)> {
    let timestamp = behind(&search::booked_in(ledger, period)?, search.direction, after)?;
    let limit = search.limit;
    let found = ledger.search_transfers(&TransferSearch { timestamp, ..search })?;
    let next = next_page(limit, &found.transfers, |transfer| transfer.timestamp);
    Ok((found, next))
}

fn find_accounts(
    ledger: &Ledger,
    search: AccountSearch,
    period: Period,
    after: Option<&str>,
) -> BooksResult<(Vec<Account>, Option<String>)> {
    let timestamp = behind(&search::booked_in(ledger, period)?, search.direction, after)?;
    let limit = search.limit;
    let found = ledger.search_accounts(&AccountSearch { timestamp, ..search })?;
    let next = next_page(limit, &found, |account| account.timestamp);
    Ok((found, next))
}

/// A cursor is the next record's number, and the number below which the first page found all there was.
fn export_page(ledger: &Ledger, asked: &ExportAsked, after: Option<&str>) -> BooksResult<ExportFound> {
    let place = |text: &str| {
        let (from, below) = text.split_once('-')?;
        Some((RecordNumber::new(from.parse().ok()?), Some(RecordNumber::new(below.parse().ok()?))))
    };
    let (from, below) = match after {
        None => (RecordNumber::default(), None),
        Some(text) => {
            place(text).ok_or_else(|| BooksFault::Cursor(format!("{text:?} is not a cursor of an export")))?
        }
    };
    let page = export::page(ledger, asked, PageAsked { from, below, lines_max: LINES_MAX })?;
    Ok(ExportFound {
        lines: page.lines.into_iter().map(|line| (0, line)).collect(),
        next: page.next.map(|next| format!("{}-{}", next.get(), page.below.get())),
        faults: page.faults.iter().map(ToString::to_string).collect(),
    })
}
