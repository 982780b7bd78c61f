//! The `Connection` implementation for an embedded ledger.

use crate::lines::execute_command;
use crate::preview::{Preview, PreviewLine, format_payment_preview, take_preview_flag};
use crate::products::lookup_products;
use crate::{
    Connection, ConnectionError, ExportResponse, LoanEventAmounts, PendingReply, Query, QueryResponse,
    TransferIdState,
};
use fen_book::{RecordNumber, TransferId};
use fen_json::FieldError;
use fen_json::command::ExecCommand;
use fen_json::loan_reply::LoanResponse;
use fen_json::reply::format_response;
use fen_json::report::{Report, ReportResults};
use fen_ledger::export::{self, ExportPageRequest, ExportRequest, LINES_MAX};
use fen_ledger::past::HistorySource as _;
use fen_ledger::payment::{self, PaymentCommand};
use fen_ledger::search::{self, Bounds};
use fen_ledger::{
    Account, AccountSearch, Body, Cursor, Direction, FoundTransfers, Ledger, LoanNumber, Period, Statement,
    StatementQuery, Timestamp, TransferSearch, history,
};

type ConnectionResult<T> = Result<T, ConnectionError>;

fn run_report(ledger: &Ledger, report: Report) -> ConnectionResult<ReportResults> {
    let results =
        ledger.look(move |book| report.check_against(book).map(|()| report.compute_results(book)))?;
    results.map_err(|error| ConnectionError::invalid_request(format!("{}: {}", error.field, error.reason)))
}

fn preview(ledger: &Ledger, command: Body) -> ConnectionResult<Preview> {
    Ok(ledger.preview_with(command, LoanResponse::from_book)?)
}

fn preview_payment(ledger: &Ledger, op: &str, command: &PaymentCommand) -> ConnectionResult<String> {
    payment::check_can_preview(command)?;
    match payment::run_blocking(payment::plan_preview(ledger, command))? {
        Err(outcome) => Ok(format_response(op, &[outcome])),
        Ok(chain) => format_payment_preview(op, &chain, &preview(ledger, Body::Transfers(chain.clone()))?)
            .ok_or_else(crate::response_mismatch),
    }
}

impl Connection for Ledger {
    fn submit(&self, command: Body) -> ConnectionResult<PendingReply> {
        Ok(PendingReply::Embedded(Ledger::submit(self, command)?))
    }

    fn read(&self, query: Query) -> ConnectionResult<QueryResponse> {
        Ok(match query {
            Query::Preview { command } => QueryResponse::Preview(preview(self, command)?),
            Query::Accounts { ids } => QueryResponse::Accounts(self.lookup_accounts(&ids)?),
            Query::Positions { ids } => QueryResponse::Positions(self.lookup_positions(&ids)?),
            Query::Transfers { ids } => QueryResponse::Transfers(self.lookup_transfers(&ids)?),
            Query::Report { request } => QueryResponse::Report(run_report(self, request)?),
            Query::Moved { loan, events } => QueryResponse::Moved(loan_event_amounts(self, loan, &events)?),
            Query::AccountTransfers { filter } => {
                QueryResponse::AccountTransfers(Ledger::account_transfers(self, &filter)?)
            }
            Query::Statement { request, after } => {
                QueryResponse::Statement(read_statement_page(self, request, after)?)
            }
            Query::LoanPostings { loan, direction, limit } => {
                QueryResponse::LoanPostings(Ledger::loan_postings(self, loan, direction, limit)?)
            }
            Query::RequestedBy { ids } => QueryResponse::RequestedBy(Ledger::requested_by(self, &ids)?),
            Query::OpenedBy { ids } => QueryResponse::OpenedBy(Ledger::opened_by(self, &ids)?),
            Query::FindTransfers { search, period, after } => {
                QueryResponse::FindTransfers(find_transfers(self, search, period, after.as_deref())?)
            }
            Query::FindAccounts { search, period, after } => {
                QueryResponse::FindAccounts(find_accounts(self, search, period, after.as_deref())?)
            }
            Query::Turnover { request } => QueryResponse::Turnover(Ledger::turnover(self, &request)?),
            Query::TrialBalance { as_of } => QueryResponse::TrialBalance(match as_of {
                Some(date) => self.trial_balance_as_of(date)?,
                None => Ledger::trial_balance(self)?,
            }),
            Query::Portfolio {} => QueryResponse::Portfolio(Ledger::portfolio(self)?),
            Query::Products { ids } => QueryResponse::Products(
                lookup_products(self, ids)?.into_iter().map(|found| found.map(Into::into)).collect(),
            ),
            Query::DayEnd {} => QueryResponse::DayEnd(Ledger::day_end_status(self)?),
            Query::BeginOfDay { date } => QueryResponse::BeginOfDay(Some(self.start_of_day(date)?)),
            Query::Digest {} => QueryResponse::Digest(Some(Ledger::digest(self)?)),
            Query::Batches { message_id } => {
                let mut entries = Ledger::batches(self)?;
                entries.retain(|entry| message_id.as_ref().is_none_or(|id| *id == entry.file.message_id));
                QueryResponse::Batches(entries)
            }
            Query::Standing { which: selector } => {
                QueryResponse::Standing(Ledger::standing_instructions(self, selector)?)
            }
            Query::Export { request, after } => {
                QueryResponse::Export(export_page(self, &request, after.as_deref())?)
            }
        })
    }

    fn transfer_id_states(&self, ids: &[TransferId]) -> ConnectionResult<Vec<TransferIdState>> {
        let owned_ids = ids.to_vec();
        let mut records = self.look(move |book| history::tail_lookup(book, &owned_ids))?;
        if let Some(journal) = self.journal() {
            records = history::lookup_records(journal, ids, records)?;
        }
        Ok(records.into_iter().map(TransferIdState::from_record).collect())
    }

    fn execute_line(&self, line: &str) -> ConnectionResult<String> {
        let invalid_command =
            |reason: String| ConnectionError::invalid_request(format!("invalid command: {reason}"));
        let invalid_field = |error: FieldError| invalid_command(format!("{}: {}", error.field, error.reason));
        let (line, is_preview) = take_preview_flag(line);
        let json = fen_json::parse(&line).map_err(|error| invalid_command(error.to_string()))?;
        let command = fen_json::command::parse_command(&json).map_err(invalid_field)?;
        if !is_preview {
            return self.execute_parsed(&line, command);
        }
        if let ExecCommand::Payment(payment, _) = &command {
            return preview_payment(self, command.operation_name(), payment);
        }
        let line = PreviewLine::try_from(command).map_err(invalid_field)?;
        line.customer.map_or(Ok(()), |customer| self.require_customer(customer))?;
        line.format(&preview(self, line.command.clone())?)
            .map_err(|error| ConnectionError::Ledger(error.into()))
    }

    fn execute_parsed(&self, _line: &str, command: ExecCommand) -> ConnectionResult<String> {
        if let ExecCommand::Report(report) = command {
            let op = report.operation_name();
            return Ok(format_response(op, &run_report(self, report)?.into_documents()));
        }
        Ok(execute_command(self, command)?)
    }

    fn clock(&self) -> Timestamp {
        Ledger::clock(self)
    }

    fn shard_count(&self) -> Option<usize> {
        None
    }

    fn received_command_count(&self) -> u64 {
        Ledger::commands(self)
    }
}

fn loan_event_amounts(
    ledger: &Ledger,
    loan: LoanNumber,
    events: &[u128],
) -> ConnectionResult<LoanEventAmounts> {
    let loan_view = ledger.lookup_loans(&[loan])?.pop().flatten();
    let amount = |event: &u128| {
        loan_view.as_ref().and_then(|view| view.event_amount(*event)).map(fen_ledger::Amount::get)
    };
    Ok(LoanEventAmounts {
        account: loan_view.as_ref().map(|view| view.account_id),
        amounts: events.iter().map(amount).collect(),
        collects_in_full: loan_view.as_ref().is_some_and(|view| view.collects_in_full),
    })
}

fn read_statement_page(
    ledger: &Ledger,
    request: StatementQuery,
    after: Option<String>,
) -> ConnectionResult<Option<(Statement, Option<String>)>> {
    let cursor = after.map(|after| after.parse::<Cursor>());
    let after = cursor.transpose().map_err(|error| ConnectionError::InvalidCursor(error.to_string()))?;
    let page = ledger.statement(&StatementQuery { after, ..request })?;
    Ok(page.map(|statement| {
        let next = statement.next.map(|next| next.to_string());
        (statement, next)
    }))
}

/// Narrows a timestamp range to the part after a cursor. For an embedded ledger the cursor is a timestamp.
fn range_after_cursor(
    booked: &Bounds<Timestamp>,
    direction: Direction,
    after: Option<&str>,
) -> ConnectionResult<Bounds<Timestamp>> {
    let Some(after) = after else { return Ok(booked.clone()) };
    let timestamp: u64 = after.parse().map_err(|_| {
        ConnectionError::InvalidCursor(format!(
            "invalid search cursor {after:?}: a local ledger expects a timestamp"
        ))
    })?;
    Ok(booked.after(Timestamp::new(timestamp), direction))
}

/// Returns the cursor of the next page, if this page is full.
fn next_page_cursor<T>(limit: u32, items: &[T], timestamp: impl Fn(&T) -> Timestamp) -> Option<String> {
    let is_full = items.len() >= usize::try_from(limit).unwrap_or(usize::MAX);
    items.last().filter(|_| is_full).map(|last| timestamp(last).to_string())
}

fn find_transfers(
    ledger: &Ledger,
    search: TransferSearch,
    period: Period,
    after: Option<&str>,
) -> ConnectionResult<(FoundTransfers, Option<String>)> {
    let timestamp =
        range_after_cursor(&search::booking_timestamp_bounds(ledger, period)?, search.direction, after)?;
    let limit = search.limit;
    let matches = ledger.search_transfers(&TransferSearch { timestamp, ..search })?;
    let next = next_page_cursor(limit, &matches.transfers, |transfer| transfer.timestamp);
    Ok((matches, next))
}

fn find_accounts(
    ledger: &Ledger,
    search: AccountSearch,
    period: Period,
    after: Option<&str>,
) -> ConnectionResult<(Vec<Account>, Option<String>)> {
    let timestamp =
        range_after_cursor(&search::booking_timestamp_bounds(ledger, period)?, search.direction, after)?;
    let limit = search.limit;
    let accounts = ledger.search_accounts(&AccountSearch { timestamp, ..search })?;
    let next = next_page_cursor(limit, &accounts, |account| account.timestamp);
    Ok((accounts, next))
}

/// Reads one page of an export. The cursor holds the next record number and the exclusive upper bound set by
/// the first page.
fn export_page(
    ledger: &Ledger,
    request: &ExportRequest,
    after: Option<&str>,
) -> ConnectionResult<ExportResponse> {
    let parse_cursor = |text: &str| {
        let (from, below) = text.split_once('-')?;
        Some((RecordNumber::new(from.parse().ok()?), Some(RecordNumber::new(below.parse().ok()?))))
    };
    let (from, below) = match after {
        None => (RecordNumber::default(), None),
        Some(text) => parse_cursor(text)
            .ok_or_else(|| ConnectionError::InvalidCursor(format!("invalid export cursor {text:?}")))?,
    };
    let page = export::page(ledger, request, ExportPageRequest { from, below, lines_max: LINES_MAX })?;
    Ok(ExportResponse {
        lines: page.lines.into_iter().map(|line| (0, line)).collect(),
        next_cursor: page.next.map(|next| format!("{}-{}", next.get(), page.below.get())),
        errors: page.faults.iter().map(ToString::to_string).collect(),
    })
}
