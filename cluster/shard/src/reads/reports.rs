//! A shard's part of statements and reports: a read of the book followed by a read of the journal, as in an
//! embedded ledger.

use super::past::{ShardHistory, restrict_period};
use super::{ShardReader, encode_protobuf};
use bytes::Bytes;
use fen_api::{ErrorCause, feed, records, reports, statements, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::local_responses::{respond, respond_with_json};
use fen_base::peer_request::to_wire_documents;
use fen_book::agreement::command::{AgreementAction, AgreementCommand};
use fen_book::clearing::{is_clearing, to_submitted_transfer};
use fen_book::home::{Home, Slots, home};
use fen_book::non_money::{NonMoneyCommand, NonMoneyRecord};
use fen_book::other_shards::CONSENT_COPY_ACCOUNT;
use fen_book::{
    Account, AccountId, Balances, Book, BusinessDate, RecordNumber, Timestamp, Transfer, TransferId,
};
use fen_json::report::Report;
use fen_ledger::feed::Gap;
use fen_ledger::reports::TrialBalance;
use fen_ledger::search::booking_timestamp_bounds;
use fen_ledger::{
    Change, Cursor, FeedPage, FeedPosition, Statement, StatementQuery, actor, as_of, loan_postings, statement,
};
use std::sync::Arc;
use std::time::Duration;

/// How long a shard waits for new changes before returning an empty feed page.
const FEED_LONG_POLL_TIMEOUT: Duration = Duration::from_millis(500);

impl ShardReader<'_> {
    pub(super) async fn read_statement_page(
        &self,
        message: wire::StatementRequest,
    ) -> Result<Bytes, ServeError> {
        let cursor = Some(&message.after).filter(|after| !after.is_empty());
        let cursor = cursor.map(|after| after.parse::<Cursor>()).transpose();
        let mut request = statements::decode_statement_request(&message);
        request.after =
            cursor.map_err(|error| ServeError::invalid(ErrorCause::for_field_path("after"), error))?;
        let account = request.account_id;
        let page = if home(account) == Home::Everywhere {
            self.read_internal_statement_part(request).await?
        } else {
            let mut page = self.run_history_query(move |past| statement::statement(past, &request)).await?;
            self.check_account_still_served(account).await?;
            if let Some(page) = &mut page {
                let records: Vec<Transfer> = page.lines.iter().map(|line| line.transfer).collect();
                let carried = self.find_carried_reservations(records).await?;
                for reason in page.lines.iter().filter_map(|line| carried.corruption_of(&line.transfer)) {
                    if !page.faults.contains(reason) {
                        page.faults.push(Arc::clone(reason));
                    }
                }
                page.lines.retain_mut(|line| carried.convert_record(&mut line.transfer));
            }
            page
        };
        let shard = self.proposer.group().id().0;
        let message = page.map(|mut page| {
            // For a clearing account, records are returned as stored.
            for line in page.lines.iter_mut().filter(|_| !is_clearing(account)) {
                line.transfer = to_submitted_transfer(&line.transfer);
            }
            statements::encode_statement(shard, &page)
        });
        Ok(encode_protobuf(&message.unwrap_or_default()))
    }

    /// Returns the callers that submitted the given transfers, according to this shard's history.
    pub(super) async fn read_transfer_submitters(&self, ids: wire::Ids) -> Result<Bytes, ServeError> {
        let ids: Vec<TransferId> =
            ids.ids.into_iter().map(|id| TransferId::new(records::u128_from_wire(Some(id)))).collect();
        respond_with_json(self.run_history_query(move |past| actor::requested_by(past, &ids)).await?)
    }

    /// Returns the callers that opened the given accounts, according to this shard's history.
    pub(super) async fn read_account_openers(&self, ids: wire::Ids) -> Result<Bytes, ServeError> {
        let ids: Vec<AccountId> =
            ids.ids.into_iter().map(|id| AccountId::new(records::u128_from_wire(Some(id)))).collect();
        respond_with_json(self.run_history_query(move |past| actor::opened_by(past, &ids)).await?)
    }

    /// Returns this shard's part of the statement of an internal bank account.
    async fn read_internal_statement_part(
        &self,
        request: StatementQuery,
    ) -> Result<Option<Statement>, ServeError> {
        let begin = self.own_history_start().await?;
        let page = self.run_history_query(move |past| {
            let period = restrict_period(past, request.period, begin)?;
            let range =
                booking_timestamp_bounds(past, period)?.ends().unwrap_or((Timestamp::ZERO, Timestamp::MAX));
            Ok(statement::statement(past, &StatementQuery { period, ..request })?.map(|page| (page, range)))
        });
        let Some((mut page, (first, last))) = page.await? else { return Ok(None) };
        let slot_ownership =
            self.proposer.group().read_local(|machine| machine.books().slot_ownership().cloned()).await?;
        if let Some(slot_ownership) = slot_ownership {
            let part = |balances: &mut Balances, as_of_time| {
                *balances = slot_ownership.reported_balance_share(request.account_id, as_of_time, *balances);
            };
            page.account = slot_ownership.reported_account(page.account, Timestamp::MAX);
            if let Some(opening) = &mut page.opening {
                part(opening, first);
            }
            if let Some(closing) = &mut page.closing {
                part(closing, last);
            }
            for line in &mut page.lines {
                part(&mut line.balances, line.transfer.timestamp);
            }
        }
        Ok(Some(page))
    }

    pub(super) async fn read_loan_statement(
        &self,
        message: wire::LoanStatementRequest,
    ) -> Result<Bytes, ServeError> {
        let (loan, direction, limit) = statements::decode_loan_statement_request(&message);
        let search =
            move |past: &ShardHistory<'_>| loan_postings::loan_postings(past, loan, direction, limit);
        let postings = self.run_history_query(search).await?;
        let posting = |transfer: &Transfer| wire::LoanPosting {
            event: loan_postings::loan_statement_entry(transfer).unwrap_or_default().to_owned(),
            transfer: Some(records::encode_transfer(transfer)),
        };
        Ok(encode_protobuf(&wire::LoanStatement { postings: postings.iter().map(posting).collect() }))
    }

    pub(super) async fn read_general_ledger(
        &self,
        as_of_day: Option<i32>,
        slots: Option<Box<Slots>>,
    ) -> Result<Bytes, ServeError> {
        let part = match as_of_day.map(BusinessDate::new) {
            Some(date) => {
                let slot_ownership = self
                    .proposer
                    .group()
                    .read_local(|machine| machine.books().slot_ownership().cloned())
                    .await?;
                let summarise = move |snapshot: &as_of::AsOf<'_>| {
                    let as_of_time = snapshot.close();
                    let Some(slot_ownership) = &slot_ownership else {
                        return summarise_shard_accounts(snapshot.accounts());
                    };
                    let visible = snapshot.accounts().filter(|account| {
                        slot_ownership.reports_account_at(account.id, as_of_time, slots.as_deref())
                    });
                    summarise_shard_accounts(
                        visible.map(|account| slot_ownership.reported_account(account, as_of_time)),
                    )
                };
                self.run_history_query(move |past| as_of::read_as_of(past, date, summarise)).await?
            }
            None => {
                self.read_state(|machine| summarise_shard_accounts(machine.books().served_accounts())).await?
            }
        };
        Ok(encode_protobuf(&part))
    }

    pub(super) async fn read_feed_page(&self, message: wire::FeedRequest) -> Result<Bytes, ServeError> {
        let mut request = feed::decode_feed_request(&message).map_err(ServeError::invalid_input)?;
        let shard_split = self.proposer.group().read_local(|machine| {
            machine.books().slot_ownership().and_then(|slot_ownership| slot_ownership.own_history_start)
        });
        if let Some(shard_split) = shard_split.await? {
            request.from = request.from.max(shard_split.feed_start_position());
        }
        let page = move |past: &ShardHistory<'_>| fen_ledger::feed::page(past, &request);
        let group = self.proposer.group();
        let applied = group.status().last_applied;
        let shard = group.id().0;
        let page = move |past: &ShardHistory<'_>| Ok(deduplicate_across_shards(page(past)?));
        let mut feed_page = self.run_history_query(page).await?;
        let has_changes = feed_page.next != request.from || !feed_page.gaps.is_empty();
        if message.follow && !has_changes && feed_page.is_end {
            let advanced =
                group.wait_for_status(FEED_LONG_POLL_TIMEOUT, |status| status.last_applied > applied).await;
            if advanced.is_ok() {
                feed_page = self.run_history_query(page).await?;
            }
        }
        let records: Vec<Transfer> =
            feed_page.changes.iter_mut().filter_map(|(_, change)| transfer_of(change).copied()).collect();
        let carried = self.find_carried_reservations(records).await?;
        feed_page.changes.retain_mut(|(position, change)| {
            let Some(record) = transfer_of(change) else { return true };
            if let Some(reason) = carried.corruption_of(record) {
                report_record_as_gap(&mut feed_page.gaps, *position, reason);
            }
            carried.convert_record(record)
        });
        Ok(encode_protobuf(&feed::encode_feed_page(shard, &feed_page)))
    }

    pub(super) async fn read_loan_portfolio(&self) -> Result<Bytes, ServeError> {
        let portfolio = self.read_state(|machine| Book::portfolio(machine.shard().book())).await?;
        Ok(encode_protobuf(&reports::encode_portfolio(&portfolio)))
    }

    pub(super) async fn run_report(&self, report: Report) -> Result<Bytes, ServeError> {
        let found = match report.routing_account() {
            Some(account) => {
                self.read_if_serving_accounts(vec![account], move |books, _accounts| {
                    report.compute_results(books.shard().book())
                })
                .await?
            }
            None => self
                .read_state(move |machine| {
                    let book = machine.shard().book();
                    report.check_against(book).map(|()| report.compute_results(book))
                })
                .await?
                .map_err(|error| ServeError::invalid_field(&error.field, error.reason))?,
        };
        respond(found.into_documents(), |found| Ok(encode_protobuf(&to_wire_documents(found))))
    }

    pub(super) async fn day_end_status(&self) -> Result<Bytes, ServeError> {
        let status =
            self.read_state(|machine| fen_ledger::reports::day_end_status(machine.shard().book())).await?;
        Ok(encode_protobuf(&reports::encode_day_end_status(&status)))
    }
}

/// Returns whether a record is a shard's copy of a consent withdrawal.
fn is_consent_copy(record: &NonMoneyRecord) -> bool {
    record.about == CONSENT_COPY_ACCOUNT.get()
        && matches!(record.decode_command(), Ok(NonMoneyCommand::Agreements(AgreementCommand::Orders(orders)))
            if orders.iter().all(|order| matches!(order.act, AgreementAction::WithdrawConsent { .. })))
}

/// Returns the record of a transfer or an expiry.
fn transfer_of(change: &mut Change) -> Option<&mut Transfer> {
    match change {
        Change::Transfer(record) | Change::Expired(record) => Some(record),
        Change::Opened(_) | Change::Burned(_) | Change::Applied(_) => None,
    }
}

/// Adds a gap for the record before a position, or extends the last gap to it.
fn report_record_as_gap(gaps: &mut Vec<Gap>, position: FeedPosition, reason: &Arc<str>) {
    let end = position.records_read();
    let records = RecordNumber::new(end.saturating_sub(1))..RecordNumber::new(end);
    match gaps.last_mut() {
        Some(gap) if gap.records.end == records.start => gap.records.end = records.end,
        _ => gaps.push(Gap { records, reason: Arc::clone(reason) }),
    }
}

/// Reports each cross-shard payment only on the payer's or the loan's shard, from payer to payee, and each consent withdrawal only
/// on its account's shard.
fn deduplicate_across_shards(mut page: FeedPage) -> FeedPage {
    page.changes.retain_mut(|(_, change)| match change {
        Change::Applied(record) => !is_consent_copy(record),
        Change::Transfer(record) => {
            let is_copy = record.is_reported_by_other_shard();
            *record = to_submitted_transfer(record);
            !is_copy
        }
        Change::Opened(_) | Change::Expired(_) | Change::Burned(_) => true,
    });
    page
}

/// Sums customer accounts, and returns internal bank accounts individually because their parts must be netted
/// first.
fn summarise_shard_accounts(accounts: impl Iterator<Item = Account>) -> wire::ShardGeneralLedger {
    let (mut balance, mut internal_accounts) = (TrialBalance::default(), Vec::new());
    for account in accounts {
        if home(account.id) == Home::Everywhere {
            internal_accounts.push(records::encode_account(&account));
        } else {
            balance.add(&account);
        }
    }
    let lines = balance.into_lines().iter().map(reports::encode_general_ledger_line).collect();
    wire::ShardGeneralLedger { lines, own: internal_accounts }
}
