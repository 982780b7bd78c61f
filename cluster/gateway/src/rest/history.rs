//! REST endpoints for searches, turnover, exports and proofs. They parse the query string and return the same
//! JSON as `fen ... --json`. Exports are streamed as CSV for as long as the client keeps reading.

use super::reports::{LedgerTotals, ParsedQueryString, invalid_field, malformed_reply, parse_id};
use super::{JsonEndpointRequest, JsonEndpointResponse, error_response, parameters, to_json};
use crate::{CallContext, ExecuteError, Gateway};
use axum::body::{Body, Bytes};
use axum::extract::{RawQuery, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use data_encoding::HEXLOWER;
use fen_api::{export, proofs, records, search, wire};
use fen_base::error::ServeError;
use fen_book::{
    AccountFlags, AccountId, Amount, Code, LedgerCode, TimeoutSeconds, TransferFlags, TransferId,
};
use fen_json::report::export::{ACCOUNT_COLUMNS, TRANSFER_COLUMNS, account_row, transfer_row};
use fen_json::responses::Date;
use fen_json::{ranges, report};
use fen_ledger::export::ExportRequest;
use fen_ledger::search::Bounds;
use fen_ledger::{
    AccountSearch, Direction, FoundTransfers, TransferSearch, TurnoverGranularity, TurnoverQuery,
};
use fen_shard::caller::Caller;
use fen_terms::Day;
use futures_util::stream;
use schemars::JsonSchema;
use serde::Serialize;
use std::fmt::{Display, Write as _};
use std::time::Duration;

/// Timeout for one export page, which may have to locate its start position in all of history.
const EXPORT_PAGE_TIMEOUT: Duration = Duration::from_mins(1);

impl ParsedQueryString<'_> {
    fn parse_range<T: Copy + PartialOrd, E: Display>(
        &self,
        name: &str,
        parse: impl Fn(&str) -> Result<Bounds<T>, E>,
    ) -> Result<Bounds<T>, ExecuteError> {
        let range =
            self.parameter_text(name).map(|text| parse(text).map_err(|reason| invalid_field(name, reason)));
        range.transpose().map(Option::unwrap_or_default)
    }

    fn parse_account_id(&self, name: &str) -> Result<Option<AccountId>, ExecuteError> {
        self.parameter_text(name).map(|text| parse_id(text).map(AccountId::new)).transpose()
    }

    fn parse_flags<T: Copy>(
        &self,
        name: &str,
        known: &[(&'static str, T)],
        none: T,
        with: impl Fn(T, T) -> T,
    ) -> Result<T, ExecuteError> {
        let names = self.parameter_text(name).unwrap_or_default().split(',').filter(|name| !name.is_empty());
        ranges::parse_flag_names(names, known, none, with).map_err(|reason| invalid_field(name, reason))
    }

    fn parse_direction(&self) -> Result<Direction, ExecuteError> {
        Ok(if self.parse_boolean_parameter("newest")? {
            Direction::NewestFirst
        } else {
            Direction::OldestFirst
        })
    }

    fn parse_number<T: std::str::FromStr>(&self, name: &str) -> Result<Option<T>, ExecuteError> {
        let number = self
            .parameter_text(name)
            .map(|text| text.parse::<T>().map_err(|_| invalid_field(name, "must be a number")));
        number.transpose()
    }
}

fn parse_transfer_search(query: &ParsedQueryString<'_>) -> Result<wire::TransferSearch, ExecuteError> {
    let flags =
        |name| query.parse_flags(name, &TransferFlags::NAMES, TransferFlags::NONE, TransferFlags::with);
    let criteria = TransferSearch {
        id: query.parse_range("id", ranges::parse_id_range)?.map(TransferId::new),
        debit_account_id: query.parse_account_id("debit")?,
        credit_account_id: query.parse_account_id("credit")?,
        account_id: query.parse_account_id("account")?,
        amount: query.parse_range("amount", ranges::parse_integer_range)?.map(Amount::new),
        pending_id: query.parse_range("pending", ranges::parse_id_range)?.map(TransferId::new),
        user_data_128: query.parse_range("reference", ranges::parse_id_range)?,
        user_data_64: query.parse_range("user_data_64", ranges::parse_integer_range)?,
        user_data_32: query.parse_range("user_data_32", ranges::parse_integer_range)?,
        timeout: query.parse_range("timeout", ranges::parse_integer_range)?.map(TimeoutSeconds::new),
        ledger: query.parse_range("ledger", ranges::parse_integer_range)?.map(LedgerCode::new),
        code: query.parse_range("code", ranges::parse_integer_range)?.map(Code::new),
        flags: flags("flags")?,
        flags_without: flags("without")?,
        direction: query.parse_direction()?,
        limit: query.parse_limit()?,
        ..TransferSearch::default()
    };
    let after = query.parameter_text("after").unwrap_or_default();
    Ok(search::encode_transfer_search(&criteria, &query.parse_period()?, after))
}

fn parse_account_search(query: &ParsedQueryString<'_>) -> Result<wire::AccountSearch, ExecuteError> {
    let flags = |name| query.parse_flags(name, &AccountFlags::NAMES, AccountFlags::NONE, AccountFlags::with);
    let amounts =
        |name| Ok::<_, ExecuteError>(query.parse_range(name, ranges::parse_integer_range)?.map(Amount::new));
    let criteria = AccountSearch {
        id: query.parse_range("id", ranges::parse_id_range)?.map(AccountId::new),
        customer: query.parse_number("customer")?,
        debits_pending: amounts("debits_pending")?,
        debits_posted: amounts("debits_posted")?,
        credits_pending: amounts("credits_pending")?,
        credits_posted: amounts("credits_posted")?,
        user_data_128: query.parse_range("reference", ranges::parse_id_range)?,
        user_data_64: query.parse_range("user_data_64", ranges::parse_integer_range)?,
        user_data_32: query.parse_range("user_data_32", ranges::parse_integer_range)?,
        ledger: query.parse_range("ledger", ranges::parse_integer_range)?.map(LedgerCode::new),
        code: query.parse_range("code", ranges::parse_integer_range)?.map(Code::new),
        flags: flags("flags")?,
        flags_without: flags("without")?,
        direction: query.parse_direction()?,
        limit: query.parse_limit()?,
        ..AccountSearch::default()
    };
    let after = query.parameter_text("after").unwrap_or_default();
    Ok(search::encode_account_search(&criteria, &query.parse_period()?, after))
}

fn non_empty_cursor(next_cursor: &str) -> Option<&str> {
    Some(next_cursor).filter(|next_cursor| !next_cursor.is_empty())
}

pub(super) fn handle_transfer_search(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    let JsonEndpointRequest { gateway, call_context, query, .. } = page;
    Box::pin(async move {
        let request = parse_transfer_search(query)?;
        let page = gateway.search_transfers(request, call_context).await?;
        let transfers: Result<_, _> = page.transfers.iter().map(records::decode_transfer).collect();
        let errors = page.faults.iter().map(|error| error.as_str().into()).collect();
        let found = FoundTransfers { transfers: transfers.map_err(malformed_reply)?, faults: errors };
        Ok(Some(report::format_transfer_page(&found, non_empty_cursor(&page.next))))
    })
}

pub(super) fn handle_account_search(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    let JsonEndpointRequest { gateway, call_context, query, .. } = page;
    Box::pin(async move {
        let request = parse_account_search(query)?;
        let page = gateway.search_accounts(request, call_context).await?;
        let found: Result<Vec<_>, _> = page.accounts.iter().map(records::decode_account).collect();
        Ok(Some(report::format_account_page(&found.map_err(malformed_reply)?, non_empty_cursor(&page.next))))
    })
}

pub(super) fn serve_turnover(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    let JsonEndpointRequest { gateway, call_context, query, .. } = page;
    Box::pin(async move {
        let request = TurnoverQuery {
            account_id: query.parse_account_id("account")?,
            ledger: query.parse_number("ledger")?,
            code: query.parse_number("code")?,
            period: query.parse_period()?,
            split: if query.parse_boolean_parameter("by_day")? {
                TurnoverGranularity::Days
            } else {
                TurnoverGranularity::Whole
            },
        };
        let turnovers =
            gateway.read_turnover(search::encode_turnover_request(&request), call_context).await?;
        Ok(Some(report::format_turnover(&turnovers)))
    })
}

/// Streams CSV: a header, then pages of rows until the last page or until the client disconnects. An
/// authorisation error is returned before the header is sent.
async fn csv_response<P, F, R>(header_row: &[&str], first: R, page: P) -> Response
where
    P: Fn(R) -> F + Send + 'static,
    F: Future<Output = Result<(String, Option<R>), ServeError>> + Send,
    R: Send + 'static,
{
    let first_page = page(first);
    let (rows, next) = match first_page.await {
        Ok(first_page) => first_page,
        Err(error) => return error_response(&error.into()),
    };
    let header_row = stream::once(std::future::ready(Ok(Bytes::from(header_row.join(",") + "\r\n" + &rows))));
    // Later pages are read after the handler has returned, so they must still run as the original caller.
    let caller = Caller::current();
    let rows = stream::try_unfold((page, next), move |(page, next)| {
        let caller = caller.clone();
        async move {
            let Some(next) = next else { return Ok(None) };
            let (rows, next) = match caller {
                Some(caller) => caller.run_in_scope(page(next)).await?,
                None => page(next).await?,
            };
            Ok::<_, ServeError>(Some((Bytes::from(rows), (page, next))))
        }
    });
    let body = Body::from_stream(futures_util::StreamExt::chain(header_row, rows));
    (StatusCode::OK, [(header::CONTENT_TYPE, "text/csv; charset=utf-8")], body).into_response()
}

fn write_csv_row(out: &mut String, row: &[String]) {
    writeln!(out, "{}\r", row.join(",")).expect("writing to a string cannot fail");
}

fn parse_list<T>(
    text: Option<&str>,
    parse_item: impl Fn(&str) -> Result<T, ExecuteError>,
) -> Result<Vec<T>, ExecuteError> {
    text.unwrap_or_default().split(',').filter(|text| !text.is_empty()).map(parse_item).collect()
}

/// Exports all records in a range. Unreadable history aborts the response, because a partial table that looks
/// complete would be worse.
pub(super) async fn export_transfers(State(gateway): State<Gateway>, RawQuery(query): RawQuery) -> Response {
    let parse_request = || {
        let query =
            ParsedQueryString::from_query_string(query.as_deref(), parameters::EXPORT_TRANSFERS_PARAMETERS)?;
        let number =
            |text: &str| text.parse().map_err(|_| invalid_field("ledger", "must be a list of numbers"));
        let request = ExportRequest {
            period: query.parse_period()?,
            ledgers: parse_list(query.parameter_text("ledger"), |text| number(text).map(LedgerCode::new))?,
            accounts: parse_list(query.parameter_text("account"), |text| parse_id(text).map(AccountId::new))?,
        };
        Ok(export::encode_export_request(&request))
    };
    let request = match parse_request() {
        Ok(request) => request,
        Err(reason) => return error_response(&reason),
    };
    csv_response(&TRANSFER_COLUMNS, String::new(), move |after: String| {
        let (gateway, request) = (gateway.clone(), wire::ExportRequest { after, ..request.clone() });
        async move {
            let page = gateway
                .read_export_page(request, &CallContext::with_timeout(Some(EXPORT_PAGE_TIMEOUT), false))
                .await?;
            if let Some(error) = page.faults.first() {
                return Err(ServeError::unreadable(error));
            }
            let mut rows = String::new();
            for message in &page.lines {
                let (shard, line) = export::decode_export_line(message).map_err(ServeError::malformed)?;
                write_csv_row(&mut rows, &transfer_row(shard, &line));
            }
            Ok((rows, Some(page.next).filter(|next| !next.is_empty())))
        }
    })
    .await
}

/// Exports all accounts, each as of the time its page is read.
pub(super) async fn export_accounts(State(gateway): State<Gateway>, RawQuery(query): RawQuery) -> Response {
    let parse_request = || {
        let query =
            ParsedQueryString::from_query_string(query.as_deref(), parameters::EXPORT_ACCOUNTS_PARAMETERS)?;
        let criteria = AccountSearch {
            ledger: query.parse_range("ledger", ranges::parse_integer_range)?.map(LedgerCode::new),
            code: query.parse_range("code", ranges::parse_integer_range)?.map(Code::new),
            ..AccountSearch::default()
        };
        Ok(search::encode_account_search(&criteria, &query.parse_period()?, ""))
    };
    let request = match parse_request() {
        Ok(request) => request,
        Err(reason) => return error_response(&reason),
    };
    csv_response(&ACCOUNT_COLUMNS, String::new(), move |after: String| {
        let (gateway, request) = (gateway.clone(), wire::AccountSearch { after, ..request.clone() });
        async move {
            let page = gateway
                .search_accounts(request, &CallContext::with_timeout(Some(EXPORT_PAGE_TIMEOUT), false))
                .await?;
            let mut rows = String::new();
            for message in &page.accounts {
                write_csv_row(
                    &mut rows,
                    &account_row(&records::decode_account(message).map_err(ServeError::malformed)?),
                );
            }
            Ok((rows, Some(page.next).filter(|next| !next.is_empty())))
        }
    })
    .await
}

/// The digest contents of the shards.
#[derive(Serialize, JsonSchema)]
pub(super) struct ProofHeads {
    heads: Vec<ProofHead>,
}

/// The digest contents of one shard.
#[derive(Serialize, JsonSchema)]
struct ProofHead {
    shard: u32,
    records: u64,
    /// A hash in base64
    root: Option<String>,
    identity: String,
    /// Nanoseconds since 1970
    clock: String,
    /// The business date
    date: Option<Date>,
    /// The digest of the ledger state in base64, if it was requested
    books: Option<String>,
    totals: Vec<LedgerTotals>,
}

/// A proof that a transfer is among the first records of a shard.
#[derive(Serialize, JsonSchema)]
pub(super) struct InclusionProof {
    records: u64,
    /// A hash in base64
    root: Option<String>,
    /// The record, in hexadecimal
    record: String,
    index: u64,
    covered: bool,
    /// Hashes in base64
    #[schemars(with = "Vec<String>")]
    path: Vec<Option<String>>,
    /// Present if `who` is set
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "ProofExcerpt")]
    excerpt: Option<ProofExcerpt>,
}

/// The preceding records that identify a transfer's submitter.
#[derive(Serialize, JsonSchema)]
struct ProofExcerpt {
    first: u64,
    /// In hexadecimal
    records: String,
    /// Hashes in base64
    #[schemars(with = "Vec<String>")]
    path: Vec<Option<String>>,
}

/// A proof that a shard's history extends its earlier history.
#[derive(Serialize, JsonSchema)]
pub(super) struct ConsistencyProof {
    records: u64,
    /// A hash in base64
    older_root: Option<String>,
    /// A hash in base64
    newer_root: Option<String>,
    /// Hashes in base64
    #[schemars(with = "Vec<String>")]
    path: Vec<Option<String>>,
}

fn format_proof_hash(bytes: &[u8]) -> Option<String> {
    proofs::decode_tree_hash(bytes).map(|hash| hash.to_string())
}

fn format_proof_hashes(hashes: &[Vec<u8>]) -> Vec<Option<String>> {
    hashes.iter().map(|hash| format_proof_hash(hash)).collect()
}

/// Returns the digest contents of each shard. The caller signs them; the cluster never holds the key.
pub(super) fn handle_history_heads(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    let JsonEndpointRequest { gateway, call_context, query, .. } = page;
    Box::pin(async move {
        let shard = query.parse_number("shard")?.unwrap_or(0);
        let heads = gateway
            .fetch_history_heads(
                wire::TreeHeadsRequest { shard, books: query.parse_boolean_parameter("books")? },
                call_context,
            )
            .await?;
        let heads = heads.heads.into_iter().map(|head| ProofHead {
            shard: head.shard,
            records: head.size,
            root: format_proof_hash(&head.root),
            identity: format!("{:016x}", head.identity),
            clock: head.clock.to_string(),
            date: head.business_date.and_then(Day::from_number).map(Date),
            books: format_proof_hash(&head.books),
            totals: head.ledgers.into_iter().map(Into::into).collect(),
        });
        Ok(Some(to_json(&ProofHeads { heads: heads.collect() })))
    })
}

pub(super) fn handle_inclusion_proof(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    let JsonEndpointRequest { gateway, call_context, query, .. } = page;
    Box::pin(async move {
        let transfer =
            query.parameter_text("transfer").ok_or_else(|| invalid_field("transfer", "is missing"))?;
        let request = wire::InclusionProofRequest {
            shard: query.parse_number("shard")?.ok_or_else(|| invalid_field("shard", "is missing"))?,
            transfer_id: records::u128_to_wire(parse_id(transfer)?),
            size: query.parse_number("records")?.ok_or_else(|| invalid_field("records", "is missing"))?,
            with_caller: query.parse_boolean_parameter("who")?,
            is_order: false,
        };
        let reply = gateway.prove_inclusion(request, call_context).await?;
        if reply.record.is_empty() {
            return Ok(None);
        }
        Ok(Some(to_json(&InclusionProof {
            records: reply.records,
            root: format_proof_hash(&reply.root),
            record: HEXLOWER.encode(&reply.record),
            index: reply.index,
            covered: reply.is_covered,
            path: format_proof_hashes(&reply.path),
            excerpt: reply.excerpt.map(|excerpt| ProofExcerpt {
                first: excerpt.first,
                records: HEXLOWER.encode(&excerpt.records),
                path: format_proof_hashes(&excerpt.path),
            }),
        })))
    })
}

pub(super) fn handle_consistency_proof(page: JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_> {
    let JsonEndpointRequest { gateway, call_context, query, .. } = page;
    Box::pin(async move {
        let number = |name| query.parse_number(name)?.ok_or_else(|| invalid_field(name, "is missing"));
        let shard = query.parse_number("shard")?.ok_or_else(|| invalid_field("shard", "is missing"))?;
        let request =
            wire::ConsistencyProofRequest { shard, older: number("older")?, newer: number("newer")? };
        let reply = gateway.prove_consistency(request, call_context).await?;
        Ok(Some(to_json(&ConsistencyProof {
            records: reply.records,
            older_root: format_proof_hash(&reply.older_root),
            newer_root: format_proof_hash(&reply.newer_root),
            path: format_proof_hashes(&reply.path),
        })))
    })
}
