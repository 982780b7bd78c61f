//! The merged statement of an account that has a part on every shard, which is one of the bank's own
//! accounts.
//!
//! Each shard returns a page of its part, and the entries are merged in timestamp order. Shard clocks may
//! differ slightly, so entries that close together may be out of order. The balance after an entry is the sum
//! of the parts' balances at that point. A cursor lists the last entry returned from each shard:
//! `1:CURSOR,3:CURSOR`.
//!
//! **Invariants.** Consecutive pages return every entry of every part exactly once. The balance after an
//! entry equals the balance after the previous entry, changed by this entry alone.

use super::all_shards::add_account_part;
use fen_api::{statements, wire};
use fen_base::error::ServeError;
use fen_ledger::statement::LINES_MAX;
use fen_ledger::{Balances, Cursor, LedgerError};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use thiserror::Error;

/// The reason why a page of a merged statement cannot be built.
#[derive(Debug, Error)]
pub(super) enum StatementError {
    #[error(
        "invalid cursor: it is a single-shard cursor, but this account spans several shards: pass the \
         value of `next` unchanged"
    )]
    SingleShardCursor,
    #[error("invalid cursor: missing shard number")]
    CursorLacksShardNumber,
    #[error(transparent)]
    InvalidCursor(LedgerError),
    /// The parts of the account cannot be summed.
    #[error(transparent)]
    CannotSumShardBalances(ServeError),
    #[error(
        "cannot read history: the balance of one shard's part of the account is unknown, or the total \
         overflows"
    )]
    UnknownBalance,
    #[error(transparent)]
    MalformedLine(fen_api::FieldError),
}

/// The position at which the previous page ended on each shard.
#[derive(Default, Debug)]
pub(super) struct ShardCursors(BTreeMap<u32, Cursor>);

impl ShardCursors {
    /// Parses a cursor that was returned to a caller.
    pub(super) fn parse(text: &str) -> Result<Self, StatementError> {
        let mut cursors = BTreeMap::new();
        for entry in text.split(',').filter(|entry| !entry.is_empty()) {
            let (shard, cursor) = entry.split_once(':').ok_or(StatementError::SingleShardCursor)?;
            let shard: u32 = shard.parse().map_err(|_| StatementError::CursorLacksShardNumber)?;
            let cursor = cursor.parse::<Cursor>().map_err(StatementError::InvalidCursor)?;
            cursors.insert(shard, cursor);
        }
        Ok(Self(cursors))
    }

    /// Returns the cursor of one shard.
    pub(super) fn cursor_of_shard(&self, shard: u32) -> Option<String> {
        self.0.get(&shard).map(ToString::to_string)
    }

    /// Returns the request that reads a part's balances after its last returned entry. Returns `None` if no
    /// entry was returned yet or the earlier entries are not needed.
    pub(super) fn prior_balances_request(
        &self,
        shard: u32,
        request: &wire::StatementRequest,
    ) -> Option<wire::StatementRequest> {
        let cursor = self.0.get(&shard).filter(|_| !request.newest_first)?;
        let timestamps = wire::TimestampRange { min: 0, max: cursor.timestamp().get() };
        Some(wire::StatementRequest {
            account_id: request.account_id,
            period: Some(wire::HistoryPeriod { of: Some(wire::period::PeriodBounds::Stamps(timestamps)) }),
            newest_first: true,
            after: String::new(),
            limit: 1,
        })
    }
}

/// Returns the request to send to the shards and the range of value dates to keep. The parts' balances
/// between entries in that range can be derived only from all entries, so the shards return everything booked
/// since the range began and the gateway filters it.
pub(super) fn to_booking_date_request(
    request: wire::StatementRequest,
) -> (wire::StatementRequest, Option<RangeInclusive<i32>>) {
    let of = request.period.as_ref().and_then(|period| period.of);
    let Some(wire::period::PeriodBounds::Valued(days)) = of else { return (request, None) };
    let booked = wire::period::PeriodBounds::Booked(wire::DateRange { first: days.first, last: i32::MAX });
    let period = Some(wire::HistoryPeriod { of: Some(booked) });
    (wire::StatementRequest { period, limit: LINES_MAX, ..request }, Some(days.first..=days.last))
}

/// One shard's part of the page.
pub(super) struct ShardStatementPage {
    shard: u32,
    /// The cursor after which this part's page starts.
    start_after_cursor: Option<String>,
    account: Option<wire::Account>,
    opening_balances: Option<wire::Balances>,
    closing_balances: Option<wire::Balances>,
    /// The part's balances at the start of its page.
    page_start_balances: Option<wire::Balances>,
    statement_lines: std::iter::Peekable<std::vec::IntoIter<wire::StatementLine>>,
    has_more: bool,
    errors: Vec<String>,
}

impl ShardStatementPage {
    /// Wraps a page, with the cursor that it was requested after and the part's balances at that point.
    pub(super) fn new(
        shard: u32,
        start_after_cursor: Option<String>,
        page_start_balances: Option<wire::Balances>,
        page: wire::Statement,
    ) -> Self {
        Self {
            shard,
            start_after_cursor,
            account: page.account,
            opening_balances: page.opening,
            closing_balances: page.closing,
            page_start_balances,
            statement_lines: page.lines.into_iter().peekable(),
            has_more: !page.next.is_empty(),
            errors: page.faults,
        }
    }

    /// Returns the part's balances at this point of the merged page. Oldest first, these are the balances
    /// after its last line. Newest first, they are the balances after its next line, which is older.
    fn current_balances(&mut self, newest_first: bool) -> Option<wire::Balances> {
        match self.statement_lines.peek() {
            _ if self.account.is_none() => Some(wire::Balances::default()),
            _ if !newest_first => self.page_start_balances,
            Some(line) => line.balances,
            None => self.opening_balances,
        }
    }
}

fn checked_add_balances(left: Balances, right: Balances) -> Option<Balances> {
    Some(Balances {
        debits_pending: left.debits_pending.checked_add(right.debits_pending)?,
        debits_posted: left.debits_posted.checked_add(right.debits_posted)?,
        credits_pending: left.credits_pending.checked_add(right.credits_pending)?,
        credits_posted: left.credits_posted.checked_add(right.credits_posted)?,
    })
}

/// Sums all parts. Returns `None` if one is unknown or the sum overflows.
fn sum_shard_balances(parts: impl Iterator<Item = Option<wire::Balances>>) -> Option<wire::Balances> {
    let parts = parts.map(|part| part.map(fen_api::replies::decode_balances));
    let sum = parts.into_iter().try_fold(Balances::default(), |sum, part| checked_add_balances(sum, part?));
    sum.map(|sum| fen_api::replies::encode_balances(&sum))
}

/// Builds a page of at most `limit` lines from all parts, filtered by value date if a range is given. The
/// page may be short if a part's page runs out.
pub(super) fn merge_page(
    mut parts: Vec<ShardStatementPage>,
    request: &wire::StatementRequest,
    valued_on: Option<&RangeInclusive<i32>>,
    limit: usize,
) -> Result<wire::Statement, StatementError> {
    let newest_first = request.newest_first;
    let mut account: Option<wire::Account> = None;
    for part in &parts {
        add_account_part(&mut account, part.account).map_err(StatementError::CannotSumShardBalances)?;
    }
    let total_of = |of: fn(&ShardStatementPage) -> Option<wire::Balances>| {
        let present = parts.iter().filter(|part| part.account.is_some());
        sum_shard_balances(present.map(of))
    };
    let (opening, closing) = (total_of(|part| part.opening_balances), total_of(|part| part.closing_balances));
    let mut lines = Vec::new();
    while lines.len() < limit
        && parts.iter_mut().all(|part| part.statement_lines.peek().is_some() || !part.has_more)
    {
        let timestamps = parts.iter_mut().enumerate().filter_map(|(index, part)| {
            let timestamp = part.statement_lines.peek()?.transfer?.timestamp;
            Some((timestamp, part.shard, index))
        });
        let next = if newest_first { timestamps.max() } else { timestamps.min() };
        let Some((_, _, index)) = next else { break };
        let balances = |parts: &mut Vec<ShardStatementPage>| {
            sum_shard_balances(parts.iter_mut().map(|part| part.current_balances(newest_first)))
                .ok_or(StatementError::UnknownBalance)
        };
        // Newest first, sum the parts before the line is consumed. Oldest first, sum them afterwards.
        let before = if newest_first { Some(balances(&mut parts)?) } else { None };
        let part = &mut parts[index];
        let Some(line) = part.statement_lines.next() else { break };
        part.start_after_cursor = Some(cursor_after(request, &line)?);
        part.page_start_balances = line.balances;
        let balances = match before {
            Some(balances) => balances,
            None => balances(&mut parts)?,
        };
        if valued_on.is_none_or(|days| days.contains(&line.value_on)) {
            lines.push(wire::StatementLine { balances: Some(balances), ..line });
        }
    }
    let has_more = parts.iter_mut().any(|part| part.has_more || part.statement_lines.peek().is_some());
    let cursors =
        parts.iter().filter_map(|part| Some(format!("{}:{}", part.shard, part.start_after_cursor.as_ref()?)));
    let next = if has_more { cursors.collect::<Vec<_>>().join(",") } else { String::new() };
    let errors = parts.iter_mut().flat_map(|part| std::mem::take(&mut part.errors));
    Ok(wire::Statement { account, opening, closing, lines, next, faults: errors.collect() })
}

fn cursor_after(
    request: &wire::StatementRequest,
    line: &wire::StatementLine,
) -> Result<String, StatementError> {
    let request = statements::decode_statement_request(request);
    let line = statements::decode_statement_line(line).map_err(StatementError::MalformedLine)?;
    Ok(Cursor::after(request.account_id, request.direction, &line).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_api::records;
    use proptest::prelude::*;

    const SAMPLE_ACCOUNT_ID: u128 = (u64::MAX as u128) << 64 | 5;

    fn balances_with_debits(debits: u128) -> wire::Balances {
        wire::Balances { debits_posted: records::u128_to_wire(debits), ..wire::Balances::default() }
    }

    /// A shard's part of the account: entries of amount 1 with these timestamps, paged as a real shard would.
    struct MockShardStatement {
        shard_number: u32,
        timestamps: Vec<u64>,
    }

    impl MockShardStatement {
        fn sample_line(&self, index: usize) -> wire::StatementLine {
            let transfer = wire::Transfer {
                id: records::u128_to_wire(u128::from(self.shard_number) << 32 | index as u128),
                debit_account_id: records::u128_to_wire(SAMPLE_ACCOUNT_ID),
                amount: records::u128_to_wire(1),
                timestamp: self.timestamps[index],
                ..wire::Transfer::default()
            };
            wire::StatementLine {
                shard: self.shard_number,
                record: index as u64,
                value_on: i32::try_from(self.timestamps[index]).unwrap(),
                transfer: Some(transfer),
                balances: Some(balances_with_debits(index as u128 + 1)),
                ..wire::StatementLine::default()
            }
        }

        fn statement_page(
            &self,
            request: &wire::StatementRequest,
            after: Option<&Cursor>,
            limit: usize,
        ) -> wire::Statement {
            let mut indexes: Vec<usize> = (0..self.timestamps.len()).collect();
            if request.newest_first {
                indexes.reverse();
            }
            let is_after_cursor = |index: &usize| match after {
                None => true,
                Some(cursor) if request.newest_first => self.timestamps[*index] < cursor.timestamp().get(),
                Some(cursor) => self.timestamps[*index] > cursor.timestamp().get(),
            };
            let all: Vec<usize> = indexes.into_iter().filter(is_after_cursor).collect();
            let lines: Vec<_> = all.iter().take(limit).map(|index| self.sample_line(*index)).collect();
            let next = if all.len() > limit { "more".to_owned() } else { String::new() };
            let account = wire::Account {
                id: records::u128_to_wire(SAMPLE_ACCOUNT_ID),
                debits_posted: records::u128_to_wire(self.timestamps.len() as u128),
                ..wire::Account::default()
            };
            wire::Statement {
                account: Some(account),
                opening: Some(balances_with_debits(0)),
                closing: Some(balances_with_debits(self.timestamps.len() as u128)),
                lines,
                next,
                faults: Vec::new(),
            }
        }
    }

    fn collect_pages(
        shards: &[MockShardStatement],
        newest_first: bool,
        limit: usize,
        valued_on: Option<&RangeInclusive<i32>>,
    ) -> Vec<(u64, u128)> {
        let mut request = wire::StatementRequest {
            account_id: records::u128_to_wire(SAMPLE_ACCOUNT_ID),
            newest_first,
            ..wire::StatementRequest::default()
        };
        let mut all = Vec::new();
        loop {
            let cursors = ShardCursors::parse(&request.after).unwrap();
            let part = |shard: &MockShardStatement| {
                let cursor = cursors.0.get(&shard.shard_number);
                let page = shard.statement_page(&request, cursor, limit);
                let before = match cursors.prior_balances_request(shard.shard_number, &request) {
                    None => page.opening,
                    Some(query) => {
                        let Some(wire::period::PeriodBounds::Stamps(timestamps)) = query.period.unwrap().of
                        else {
                            panic!("expected a timestamp period")
                        };
                        let entry_count =
                            shard.timestamps.iter().filter(|timestamp| **timestamp <= timestamps.max).count();
                        Some(balances_with_debits(entry_count as u128))
                    }
                };
                ShardStatementPage::new(
                    shard.shard_number,
                    cursors.cursor_of_shard(shard.shard_number),
                    before,
                    page,
                )
            };
            let page = merge_page(shards.iter().map(part).collect(), &request, valued_on, limit).unwrap();
            assert!(page.lines.len() <= limit);
            let entries: u128 = shards.iter().map(|shard| shard.timestamps.len() as u128).sum();
            assert_eq!(page.closing, Some(balances_with_debits(entries)));
            assert_eq!(records::u128_from_wire(page.account.unwrap().debits_posted), entries);
            all.extend(page.lines.iter().map(|line| {
                (
                    line.transfer.unwrap().timestamp,
                    records::u128_from_wire(line.balances.unwrap().debits_posted),
                )
            }));
            if page.next.is_empty() {
                return all;
            }
            request.after = page.next;
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn pages_return_every_entry_once_with_summed_balances(
            owners in prop::collection::vec(0_usize..3, 0..40),
            limit in 1_usize..9,
        ) {
            let mut shards: Vec<MockShardStatement> =
                (1..=3).map(|shard_number| MockShardStatement { shard_number, timestamps: Vec::new() }).collect();
            for (timestamp, owner) in (10_u64..).zip(&owners) {
                shards[*owner].timestamps.push(timestamp);
            }
            let expected: Vec<(u64, u128)> = (10_u64..).zip(1..=owners.len() as u128).collect();
            for days in [None, Some(&(12..=19))] {
                let is_included = |(timestamp, _): &&(u64, u128)| days.is_none() || (12..=19).contains(timestamp);
                let mut expected: Vec<_> = expected.iter().filter(is_included).copied().collect();
                prop_assert_eq!(collect_pages(&shards, false, limit, days), expected.clone());
                expected.reverse();
                prop_assert_eq!(collect_pages(&shards, true, limit, days), expected);
            }
        }
    }

    #[test]
    fn single_shard_cursor_is_rejected_for_merged_statement() {
        for text in ["00", "x:00", "1:zz", "1"] {
            assert!(ShardCursors::parse(text).unwrap_err().to_string().contains("invalid cursor"), "{text}");
        }
        assert!(ShardCursors::parse("").unwrap().0.is_empty());
    }
}
