//! Wire conversions and client calls for account and loan statements.

use crate::client::{Client, call};
use crate::error::ClientError;
use crate::mapping::{FieldError, MessageField as _, decode_field, message_mappings};
use crate::services::new_ledger_client;
use crate::{records, replies, wire};
use fen_book::{AccountId, BusinessDate, Timestamp, Transfer};
use fen_ledger::statement::LINES_MAX;
use fen_ledger::{Direction, LoanNumber, Period, Statement, StatementLine, StatementQuery};

message_mappings! {
    StatementLine as StatementLine { transfer, booked_on, value_on, balances } and { number: record }, ..wire::StatementLine::default();
}

/// Converts a query's time period to its message. Returns `None` for all time.
pub fn encode_period(period: &Period) -> Option<wire::HistoryPeriod> {
    use wire::period::PeriodBounds;
    let days =
        |first: BusinessDate, last: BusinessDate| wire::DateRange { first: first.get(), last: last.get() };
    let kind = match *period {
        Period::All => return None,
        Period::Stamps { min, max } => {
            PeriodBounds::Stamps(wire::TimestampRange { min: min.get(), max: max.get() })
        }
        Period::Booked { first, last } => PeriodBounds::Booked(days(first, last)),
        Period::Valued { first, last } => PeriodBounds::Valued(days(first, last)),
    };
    Some(wire::HistoryPeriod { of: Some(kind) })
}

/// Converts a message to a query's time period. An absent message means all time.
pub fn decode_period(message: Option<&wire::HistoryPeriod>) -> Period {
    use wire::period::PeriodBounds;
    let days = |days: &wire::DateRange| (BusinessDate::new(days.first), BusinessDate::new(days.last));
    match message.and_then(|period| period.of.as_ref()) {
        None => Period::All,
        Some(PeriodBounds::Stamps(timestamps)) => {
            Period::Stamps { min: Timestamp::new(timestamps.min), max: Timestamp::new(timestamps.max) }
        }
        Some(PeriodBounds::Booked(range)) => {
            let (first, last) = days(range);
            Period::Booked { first, last }
        }
        Some(PeriodBounds::Valued(range)) => {
            let (first, last) = days(range);
            Period::Valued { first, last }
        }
    }
}

pub(crate) fn sort_direction(newest_first: bool) -> Direction {
    if newest_first { Direction::NewestFirst } else { Direction::OldestFirst }
}

/// Returns the number of statement lines to fetch: `limit` capped at the maximum, or the maximum if `limit` is 0.
fn effective_line_limit(limit: u32) -> u32 {
    if limit == 0 { LINES_MAX } else { limit.min(LINES_MAX) }
}

/// Converts a message to the statement query for one shard, without the page cursor. The node's gateway parses the
/// cursor, because only the gateway knows how many shards the cursor covers.
pub fn decode_statement_request(message: &wire::StatementRequest) -> StatementQuery {
    StatementQuery {
        account_id: AccountId::new(records::u128_from_wire(message.account_id)),
        period: decode_period(message.period.as_ref()),
        direction: sort_direction(message.newest_first),
        after: None,
        limit: effective_line_limit(message.limit),
    }
}

/// Converts a statement request to its message.
pub fn encode_statement_request(request: &StatementQuery, after: &str) -> wire::StatementRequest {
    wire::StatementRequest {
        account_id: records::u128_to_wire(request.account_id.get()),
        period: encode_period(&request.period),
        newest_first: request.direction.is_reversed(),
        after: after.to_owned(),
        limit: request.limit,
    }
}

/// Converts one shard's statement page to its message.
pub fn encode_statement(shard: u32, statement: &Statement) -> wire::Statement {
    let line = |line: &StatementLine| wire::StatementLine { shard, ..line.to_wire() };
    wire::Statement {
        account: Some(records::encode_account(&statement.account)),
        opening: statement.opening.to_wire(),
        closing: statement.closing.to_wire(),
        lines: statement.lines.iter().map(line).collect(),
        next: statement.next.map_or_else(String::new, |next| next.to_string()),
        faults: statement.faults.to_wire(),
    }
}

/// Converts a message to a statement line.
pub fn decode_statement_line(message: &wire::StatementLine) -> Result<StatementLine, FieldError> {
    StatementLine::from_wire(message)
}

/// Converts a message to a statement page and the cursor of the next page. Returns `None` if the account does
/// not exist.
pub fn decode_statement(
    message: &wire::Statement,
) -> Result<Option<(Statement, Option<String>)>, FieldError> {
    let Some(account) = &message.account else { return Ok(None) };
    let statement = Statement {
        account: records::decode_account(account)?,
        opening: message.opening.map(replies::decode_balances),
        closing: message.closing.map(replies::decode_balances),
        lines: decode_field("lines", &message.lines)?,
        // A cluster's page cursor may cover several shards, and only the node's gateway parses it. It is returned
        // separately, as opaque text.
        next: None,
        faults: decode_field("faults", &message.faults)?,
    };
    Ok(Some((statement, Some(message.next.clone()).filter(|next| !next.is_empty()))))
}

/// Converts a message to the parameters of a loan statement request.
pub fn decode_loan_statement_request(message: &wire::LoanStatementRequest) -> (LoanNumber, Direction, u32) {
    (
        LoanNumber(records::u128_from_wire(message.loan_id)),
        sort_direction(message.newest_first),
        effective_line_limit(message.limit),
    )
}

/// Converts a message to a loan's postings.
pub fn decode_loan_postings(message: &wire::LoanStatement) -> Result<Vec<Transfer>, FieldError> {
    let record =
        |posting: &wire::LoanPosting| records::decode_transfer(&posting.transfer.unwrap_or_default());
    message.postings.iter().map(record).collect()
}

impl Client {
    /// Returns a page of an account's statement and the cursor of the next page, or `None` for an unknown
    /// account. `after` is the cursor from the previous page, or empty for the first.
    pub async fn statement(
        &self,
        request: &StatementQuery,
        after: &str,
    ) -> Result<Option<(Statement, Option<String>)>, ClientError> {
        let message = encode_statement_request(request, after);
        decode_statement(&call!(self.call_with_retry, new_ledger_client.get_statement(message)).await?)
            .map_err(|_| ClientError::Garbled("a statement entry is invalid"))
    }

    /// Returns the postings made by one loan's events.
    pub async fn loan_postings(
        &self,
        loan: LoanNumber,
        direction: Direction,
        limit: u32,
    ) -> Result<Vec<Transfer>, ClientError> {
        let message = wire::LoanStatementRequest {
            loan_id: Some(loan.get().into()),
            newest_first: direction.is_reversed(),
            limit,
        };
        decode_loan_postings(
            &call!(self.call_with_retry, new_ledger_client.get_loan_statement(message)).await?,
        )
        .map_err(|_| ClientError::Garbled("a transfer record is invalid"))
    }
}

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
            assert_eq!(decode_statement_request(&encode_statement_request(&request, "")), request);
        }
        let all = wire::StatementRequest::default();
        assert_eq!(decode_statement_request(&all).limit, LINES_MAX);
        assert_eq!(decode_statement(&wire::Statement::default()), Ok(None));
    }
}
