//! Statements on the wire: what is asked for and what is told, as messages and back, and the client's calls.

use crate::client::{Client, call, id_message};
use crate::error::ClientError;
use crate::mapping::{MessageField as _, field, message_mappings};
use crate::services::ledger;
use crate::{replies, records, wire};
use fen_book::{AccountId, BusinessDate, Timestamp, Transfer};
use fen_ledger::statement::LINES_MAX;
use fen_ledger::{Direction, LoanId, Period, Statement, StatementQuery, StatementLine};

message_mappings! {
    StatementLine as StatementLine { transfer, booked_on, value_on, balances } and { number: record }, ..wire::StatementLine::default();
}

/// A period as its message.
pub fn period_message(period: &Period) -> Option<wire::Period> {
    use wire::period::Of;
    let days = |first: BusinessDate, last: BusinessDate| wire::Days { first: first.get(), last: last.get() };
    let kind = match *period {
        Period::All => return None,
        Period::Stamps { min, max } => Of::Stamps(wire::Stamps { min: min.get(), max: max.get() }),
        Period::Booked { first, last } => Of::Booked(days(first, last)),
        Period::Valued { first, last } => Of::Valued(days(first, last)),
    };
    Some(wire::Period { of: Some(kind) })
}

/// A period from its message.
pub fn period(message: Option<&wire::Period>) -> Period {
    use wire::period::Of;
    let days = |days: &wire::Days| (BusinessDate::new(days.first), BusinessDate::new(days.last));
    match message.and_then(|period| period.of.as_ref()) {
        None => Period::All,
        Some(Of::Stamps(timestamps)) => {
            Period::Stamps { min: Timestamp::new(timestamps.min), max: Timestamp::new(timestamps.max) }
        }
        Some(Of::Booked(range)) => {
            let (first, last) = days(range);
            Period::Booked { first, last }
        }
        Some(Of::Valued(range)) => {
            let (first, last) = days(range);
            Period::Valued { first, last }
        }
    }
}

fn direction(newest_first: bool) -> Direction {
    if newest_first { Direction::NewestFirst } else { Direction::OldestFirst }
}

/// The lines that a message asks for.
fn line_limit(limit: u32) -> u32 {
    if limit == 0 { LINES_MAX } else { limit.min(LINES_MAX) }
}

/// What is asked of one shard; the cursor is read by the gateway, which knows of how many shards it tells.
pub fn read_statement_request(message: &wire::StatementRequest) -> StatementQuery {
    StatementQuery {
        account_id: AccountId::new(records::wide(message.account_id)),
        period: period(message.period.as_ref()),
        direction: direction(message.newest_first),
        after: None,
        limit: line_limit(message.limit),
    }
}

/// What is asked, as its message.
pub fn statement_request(request: &StatementQuery, after: &str) -> wire::StatementRequest {
    wire::StatementRequest {
        account_id: records::halves(request.account_id.get()),
        period: period_message(&request.period),
        newest_first: request.direction.is_reversed(),
        after: after.to_owned(),
        limit: request.limit,
    }
}

/// A shard's page as its message.
pub fn statement_message(shard: u32, statement: &Statement) -> wire::Statement {
    let line = |line: &StatementLine| wire::StatementLine { shard, ..line.to_wire() };
    wire::Statement {
        account: Some(records::account_message(&statement.account)),
        opening: statement.opening.to_wire(),
        closing: statement.closing.to_wire(),
        lines: statement.lines.iter().map(line).collect(),
        next: statement.next.map_or_else(String::new, |next| next.to_string()),
        faults: statement.faults.to_wire(),
    }
}

/// A line from its message.
pub fn statement_line(message: &wire::StatementLine) -> Result<StatementLine, String> {
    StatementLine::from_wire(message)
}

/// A page from its message, and where the next one begins; `None` where there is no such account.
pub fn statement(message: &wire::Statement) -> Result<Option<(Statement, Option<String>)>, String> {
    let Some(account) = &message.account else { return Ok(None) };
    let statement = Statement {
        account: records::account(account)?,
        opening: message.opening.map(replies::balances),
        closing: message.closing.map(replies::balances),
        lines: field("lines", &message.lines)?,
        // The cursor of a cluster may name several shards: it is a text to everybody but the gateway.
        next: None,
        faults: field("faults", &message.faults)?,
    };
    Ok(Some((statement, Some(message.next.clone()).filter(|next| !next.is_empty()))))
}

/// What is asked of a loan's postings.
pub fn read_loan_statement_request(message: &wire::LoanStatementRequest) -> (LoanId, Direction, u32) {
    (records::wide(message.loan_id), direction(message.newest_first), line_limit(message.limit))
}

/// A loan's postings from their message.
pub fn loan_postings(message: &wire::LoanStatement) -> Result<Vec<Transfer>, String> {
    let record = |posting: &wire::LoanPosting| records::transfer(&posting.transfer.unwrap_or_default());
    message.postings.iter().map(record).collect()
}

impl Client {
    /// A page of an account's statement, and where the next one begins; `None` for an unknown account. `after` is
    /// what the page before told, and empty for the first one.
    pub async fn statement(
        &self,
        request: &StatementQuery,
        after: &str,
    ) -> Result<Option<(Statement, Option<String>)>, ClientError> {
        let message = statement_request(request, after);
        statement(&call!(self.call, ledger.get_statement(message)).await?)
            .map_err(|_| ClientError::Garbled("an entry that no book could hold"))
    }

    /// What one loan's events posted.
    pub async fn loan_postings(
        &self,
        loan: LoanId,
        direction: Direction,
        limit: u32,
    ) -> Result<Vec<Transfer>, ClientError> {
        let message = wire::LoanStatementRequest {
            loan_id: Some(id_message(loan)),
            newest_first: direction.is_reversed(),
            limit,
        };
        loan_postings(&call!(self.call, ledger.get_loan_statement(message)).await?)
            .map_err(|_| ClientError::Garbled("a transfer that no book could hold"))
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{read_statement_request as statement_asked, read_loan_statement_request as loan_statement_asked};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statement_requests_round_trip() {
        let day = BusinessDate::new;
        let periods = [
            Period::All,
            Period::Stamps { min: Timestamp::new(1), max: Timestamp::new(u64::MAX) },
            Period::Booked { first: day(-3), last: day(20_000) },
            Period::Valued { first: day(i32::MIN), last: day(i32::MAX) },
        ];
        for period in periods {
            let request = StatementQuery {
                account_id: AccountId::new(7 << 64),
                period,
                direction: Direction::NewestFirst,
                after: None,
                limit: 20,
            };
            assert_eq!(read_statement_request(&statement_request(&request, "")), request);
        }
        let all = wire::StatementRequest::default();
        assert_eq!(read_statement_request(&all).limit, LINES_MAX);
        assert_eq!(statement(&wire::Statement::default()), Ok(None));
    }
}
