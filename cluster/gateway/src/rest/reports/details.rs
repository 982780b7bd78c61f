//! The details of a statement's lines that need further reads: descriptions, names, and the ends of reservations.

use super::malformed_reply;
use crate::{CallContext, ExecuteError, Gateway, malformed_response};
use fen_api::statements::{decode_statement, encode_statement_request};
use fen_base::clock::ProposalClock as _;
use fen_book::mark::{Mark, Role};
use fen_book::{AccountId, Timestamp, Transfer, TransferFlags, TransferId};
use fen_customers::{
    CUSTOMERS_PER_REQUEST_MAX, CustomerReply, CustomerRequest, DISPLAYED_KEYS, displayed_description_keys,
    displayed_descriptions,
};
use fen_json::report::StatementRow;
use fen_ledger::lookup::customer_of;
use fen_ledger::statement::LINES_MAX;
use fen_ledger::{Direction, Period, Statement, StatementQuery};
use std::collections::BTreeMap;

/// The number of lines whose texts fit in one request.
const LINES_PER_REQUEST: usize = CUSTOMERS_PER_REQUEST_MAX / DISPLAYED_KEYS;
/// The number of pages that are searched for the ends of reservations. Beyond them, a reservation's state is omitted.
const SEARCHED_PAGES_MAX: usize = 16;

/// Adds the details of a statement's lines to their rows.
pub(super) async fn add_details(
    gateway: &Gateway,
    statement: &Statement,
    rows: &mut [StatementRow],
    call: &CallContext,
) -> Result<(), ExecuteError> {
    let transfers: Vec<Transfer> = statement.lines.iter().map(|line| line.transfer).collect();
    let states = reservation_states(gateway, statement.account.id, &transfers, call).await?;
    let read = async |request| -> Result<Vec<Option<String>>, ExecuteError> {
        let reply = Box::pin(gateway.execute_customer_request(request, call));
        let CustomerReply::Names(texts) = Gateway::audit_customer_request(reply).await? else {
            return Err(malformed_response().into());
        };
        Ok(texts)
    };
    for (transfers, rows) in transfers.chunks(LINES_PER_REQUEST).zip(rows.chunks_mut(LINES_PER_REQUEST)) {
        let keys = transfers.iter().flat_map(displayed_description_keys).collect();
        let customer = |row: &StatementRow| customer_of(AccountId::new(row.counterparty_account_id.0));
        let customers: Vec<u64> = rows.iter().map(|row| customer(row).unwrap_or(u64::MAX)).collect();
        let texts = read(CustomerRequest::ReadPaymentPurposes(keys)).await?;
        let descriptions = displayed_descriptions(&texts);
        let names = read(CustomerRequest::Names(customers)).await?;
        for ((row, transfer), texts) in rows.iter_mut().zip(transfers).zip(descriptions.zip(names)) {
            (row.description, row.counterparty) = texts;
            row.reservation = states.get(&transfer.id).map(|state| (*state).to_owned());
        }
    }
    Ok(())
}

/// Returns the state of each reservation among `transfers`. A post or a void is a later line of the same account, so a
/// reservation without one is open until its timeout.
async fn reservation_states(
    gateway: &Gateway,
    account_id: AccountId,
    transfers: &[Transfer],
    call: &CallContext,
) -> Result<BTreeMap<TransferId, &'static str>, ExecuteError> {
    let mut open: BTreeMap<TransferId, Transfer> = BTreeMap::new();
    open.extend(
        transfers.iter().filter(|one| one.flags.contains(TransferFlags::PENDING)).map(|one| (one.id, *one)),
    );
    let mut states = BTreeMap::new();
    let Some(min) = open.values().map(|one| one.timestamp).min() else { return Ok(states) };
    let now = Timestamp::new(gateway.router().clocks().now());
    let (period, direction) = (Period::Stamps { min, max: Timestamp::ZERO }, Direction::OldestFirst);
    let query = StatementQuery { account_id, period, direction, after: None, limit: LINES_MAX };
    let mut after = String::new();
    for _page in 0..SEARCHED_PAGES_MAX {
        let reply = gateway.read_statement_page(encode_statement_request(&query, &after), call).await?;
        let page = decode_statement(&reply).map_err(malformed_reply)?;
        let Some((page, next)) = page.filter(|(page, _)| page.faults.is_empty()) else { break };
        for end in page.lines.iter().map(|line| &line.transfer) {
            if open.remove(&end.pending_id).is_some() {
                let is_post = end.flags.contains(TransferFlags::POST_PENDING_TRANSFER)
                    || Mark::of(end).is_some_and(|mark| mark.role == Role::Release);
                states.insert(end.pending_id, if is_post { "captured" } else { "voided" });
            }
        }
        let searched_until =
            page.lines.last().filter(|_| next.is_some()).map_or(now, |line| line.transfer.timestamp);
        open.retain(|id, one| {
            let expires_at = one.timestamp.checked_after(one.timeout).filter(|_| !one.timeout.is_zero());
            let has_expired = expires_at.is_some_and(|expires_at| expires_at <= searched_until);
            if has_expired || next.is_none() {
                states.insert(*id, if has_expired { "expired" } else { "open" });
            }
            !has_expired
        });
        let Some(next) = next.filter(|_| !open.is_empty()) else { break };
        after = next;
    }
    Ok(states)
}
