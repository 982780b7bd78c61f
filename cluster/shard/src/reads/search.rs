//! A shard's part of searches, turnover and exports, served as in an embedded ledger.
//!
//! For internal bank accounts it returns every account that matches on its immutable fields, with this
//! shard's partial balances. Only the sum of all parts determines whether the account matches the search.

use super::past::{ShardHistory, restrict_period};
use super::{ShardReader, cross_shard_turnover, encode_protobuf};
use bytes::Bytes;
use fen_api::{ErrorCause, export, records, search, wire};
use fen_base::error::ServeError;
use fen_book::clearing::to_submitted_transfer;
use fen_book::home::{Home, home};
use fen_book::{Account, RecordNumber, Timestamp};
use fen_ledger::past::HistorySource;
use fen_ledger::search::{AccountOwnerFilter, Bounds, SEARCH_LIMIT_MAX};
use fen_ledger::{
    AccountSearch, Direction, LedgerResult, TransferSearch, TurnoverQuery, search as searching, turnover,
};

/// Maximum number of internal bank accounts examined for one page.
const INTERNAL_ACCOUNTS_MAX: usize = 65_536;

impl ShardReader<'_> {
    pub(super) async fn search_transfers(&self, message: wire::TransferSearch) -> Result<Bytes, ServeError> {
        let (search, period) = search::decode_transfer_search(&message).map_err(ServeError::invalid_input)?;
        let after = parse_cursor(&message.after)?;
        // A customer's entire history is reported by the shard that serves them. Other shards find nothing.
        let begin = if search.customer_account().is_some() {
            Timestamp::ZERO
        } else {
            self.own_history_start().await?
        };
        let find = move |past: &ShardHistory<'_>| {
            let period = restrict_period(past, period, begin)?;
            let timestamp = bounds_after_cursor(
                &searching::booking_timestamp_bounds(past, period)?,
                search.direction,
                after,
            );
            searching::transfers(past, &TransferSearch { timestamp, ..search })
        };
        let found = self.run_history_query(find).await?;
        let client_view = found.transfers.iter().map(to_submitted_transfer);
        let transfers = client_view.map(|transfer| records::encode_transfer(&transfer)).collect();
        let errors = found.faults.iter().map(ToString::to_string).collect();
        Ok(encode_protobuf(&wire::FoundTransfers { transfers, next: String::new(), faults: errors }))
    }

    pub(super) async fn search_accounts(&self, message: wire::AccountSearch) -> Result<Bytes, ServeError> {
        let (search, period) = search::decode_account_search(&message).map_err(ServeError::invalid_input)?;
        let after = parse_cursor(&message.after)?;
        let find = move |past: &ShardHistory<'_>| {
            let booked = searching::booking_timestamp_bounds(past, period)?;
            let timestamp = bounds_after_cursor(&booked, search.direction, after);
            let customers =
                AccountSearch { holders: AccountOwnerFilter::Customers, timestamp, ..search.clone() };
            let found = searching::accounts(past, &customers)?;
            // A search by customer cannot match an internal bank account.
            let internal_parts =
                if search.customer.is_some() { Vec::new() } else { internal_account_parts(past, &search)? };
            Ok((found, internal_parts, booked))
        };
        let (accounts, mut internal_parts, booked) = self.run_history_query(find).await?;
        let slot_ownership =
            self.proposer.group().read_local(|machine| machine.books().slot_ownership().cloned()).await?;
        if let Some(slot_ownership) = slot_ownership {
            for account in &mut internal_parts {
                *account = slot_ownership.reported_account(*account, Timestamp::MAX);
            }
        }
        let is_within = |account: &Account| {
            let timestamp = account.timestamp;
            booked.ends().is_none_or(|(min, max)| min <= timestamp && timestamp <= max)
        };
        let internal_parts = internal_parts.iter().map(|account| wire::BankSubAccount {
            account: Some(records::encode_account(account)),
            is_within: is_within(account),
        });
        let accounts = accounts.iter().map(records::encode_account).collect();
        Ok(encode_protobuf(&wire::ShardAccountSearchResult { accounts, own: internal_parts.collect() }))
    }

    pub(super) async fn read_turnover(&self, message: wire::TurnoverRequest) -> Result<Bytes, ServeError> {
        let request = search::decode_turnover_request(&message).map_err(ServeError::invalid_input)?;
        // A customer's entire history is reported by the shard that serves them.
        let customer = request.account_id.filter(|account| home(*account) != Home::Everywhere);
        let begin = if customer.is_some() { Timestamp::ZERO } else { self.own_history_start().await? };
        let sums = move |past: &ShardHistory<'_>| {
            let request = TurnoverQuery { period: restrict_period(past, request.period, begin)?, ..request };
            let mut found = turnover::turnover(past, &request)?;
            cross_shard_turnover::exclude_internal_steps(past, &request, &mut found)?;
            Ok(found)
        };
        let sums = self.run_history_query(sums).await?;
        if let Some(customer) = customer {
            self.check_account_still_served(customer).await?;
        }
        Ok(encode_protobuf(&search::encode_turnover_totals(&sums)))
    }

    pub(super) async fn read_has_parent(&self) -> Result<Bytes, ServeError> {
        self.read_if_serving_accounts(Vec::new(), |books, _| {
            encode_protobuf(
                &books.slot_ownership().is_some_and(|ownership| ownership.own_history_start.is_some()),
            )
        })
        .await
    }

    pub(super) async fn read_shard_export_page(
        &self,
        message: wire::ShardExportRequest,
    ) -> Result<Bytes, ServeError> {
        let (request, mut cursor) = export::decode_shard_export_request(&message);
        let shard_split = self.proposer.group().read_local(|machine| {
            machine.books().slot_ownership().and_then(|slot_ownership| slot_ownership.own_history_start)
        });
        if let Some(shard_split) = shard_split.await? {
            cursor.from = cursor.from.max(RecordNumber::new(shard_split.first_own_record_number));
        }
        let page =
            self.run_history_query(move |past| fen_ledger::export::page(past, &request, cursor)).await?;
        Ok(encode_protobuf(&export::encode_shard_export_page(self.proposer.group().id().0, &page)))
    }
}

/// Parses a cursor: the timestamp after which results are returned, or 0 to start at the beginning.
fn parse_cursor(text: &str) -> Result<u64, ServeError> {
    if text.is_empty() {
        return Ok(0);
    }
    text.parse().map_err(|_| {
        ServeError::invalid(ErrorCause::for_field_path("after"), "invalid cursor: it is not a timestamp")
    })
}

/// Returns the part of the bounds that remains after the cursor.
fn bounds_after_cursor(booked: &Bounds<Timestamp>, direction: Direction, after: u64) -> Bounds<Timestamp> {
    if after == 0 { booked.clone() } else { booked.after(Timestamp::new(after), direction) }
}

/// Returns this shard's parts of the internal bank accounts that could match the search.
fn internal_account_parts(past: &impl HistorySource, search: &AccountSearch) -> LedgerResult<Vec<Account>> {
    let unbounded = Bounds::default;
    let mut request = AccountSearch {
        holders: AccountOwnerFilter::Bank,
        debits_pending: unbounded(),
        debits_posted: unbounded(),
        credits_pending: unbounded(),
        credits_posted: unbounded(),
        timestamp: Bounds::default(),
        direction: Direction::OldestFirst,
        limit: SEARCH_LIMIT_MAX,
        ..search.clone()
    };
    let mut found: Vec<Account> = Vec::new();
    loop {
        let page = searching::accounts(past, &request)?;
        let is_last = page.len() < usize::try_from(SEARCH_LIMIT_MAX).unwrap_or(usize::MAX);
        let last = page.last().map(|account| account.timestamp);
        found.extend(page);
        match last {
            Some(last) if !is_last && found.len() <= INTERNAL_ACCOUNTS_MAX => {
                request.timestamp = Bounds::default().after(last, Direction::OldestFirst);
            }
            Some(_) if !is_last => {
                return Err(fen_ledger::InvalidRequest::TooManyBankAccounts(INTERNAL_ACCOUNTS_MAX).into());
            }
            Some(_) | None => return Ok(found),
        }
    }
}
