//! The gRPC service `History`, and the merging of per-shard results for searches, totals, exports and proofs.
//!
//! A search cursor is the timestamp and shard of the last record returned, `STAMP.SHARD`, because different
//! shards may assign the same timestamp. An export cursor gives the shard and record at which to resume, and
//! the end position of each shard: `2.7/1.500,2.900`.
//!
//! **Invariants.** Consecutive pages return every record exactly once. Each shard's part of an export
//! reflects a single point in time: when the first page was requested.

use super::grpc_service::{RpcReply, accept};
use super::new_shards::gather;
use super::placement::home_of_wire_id;
use super::scatter::decode_parts;
use super::transfer_search::{is_payer_record, search_responding_shards};
use super::{CallContext, Gateway, malformed_response};
use crate::all_shards::sum_bank_account_parts;
use fen_access::Operation;
use fen_api::wire::history_server::History;
use fen_api::{ErrorCause, records, search, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{self, ShardQuery};
use fen_book::clearing::to_submitted_transfer;
use fen_book::home::{Home, Slot, home};
use fen_book::{AccountId, TransferId};
use fen_ledger::search::Bounds;
use fen_ledger::{Period, TransferSearch, Turnover, Turnovers};
use fen_node::router::gather::{DUPLICATE_ID_SEARCH_WAIT, ShardResponses};
use fen_raft::GroupId;
use fen_shard::new_ids::OwningCustomer;
use futures_util::future::{BoxFuture, join_all};
use sha2::{Digest, Sha256};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use tonic::Request;

/// Maximum and default number of results of one search.
const SEARCH_RESULTS_MAX: u32 = fen_ledger::search::SEARCH_LIMIT_MAX;

/// Returns the id if it is the only criterion of a search's first page.
fn only_searched_id(request: &wire::TransferSearch) -> Option<TransferId> {
    let (search, period) = search::decode_transfer_search(request).ok()?;
    let (id, _) = search.id.ends()?;
    let (direction, limit) = (search.direction, search.limit);
    let by_id = TransferSearch { id: Bounds::only(id), direction, limit, ..TransferSearch::default() };
    (search == by_id && period == Period::All && request.after.is_empty()).then_some(id)
}

fn invalid_cursor(reason: &str) -> ServeError {
    ServeError::invalid(
        ErrorCause::for_field_path("after"),
        format!("invalid cursor: {reason}: pass the value of `next` unchanged"),
    )
}

/// Describes a search for the audit stream, starting with the accounts that it names.
fn describe_transfer_search(request: &wire::TransferSearch) -> String {
    let accounts = [
        ("account", request.account_id),
        ("paid by account", request.debit_account_id),
        ("paid to account", request.credit_account_id),
    ];
    let labels = accounts
        .iter()
        .filter_map(|(label, id)| Some(format!("{label} {}", records::u128_from_wire(Some((*id)?)))));
    let labels: Vec<String> = labels.collect();
    if labels.is_empty() {
        "a search of all transfers".to_owned()
    } else {
        format!("transfers of {}", labels.join(", "))
    }
}

fn describe_account_search(request: &wire::AccountSearch) -> String {
    request.customer.map_or("a search of all accounts".to_owned(), |customer| format!("customer {customer}"))
}

/// The timestamp and shard of the last record returned.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
struct SearchCursor {
    timestamp: u64,
    shard: u32,
}

impl SearchCursor {
    fn parse(text: &str) -> Result<Option<Self>, ServeError> {
        if text.is_empty() {
            return Ok(None);
        }
        let from_parts = |(timestamp, shard): (&str, &str)| {
            Some(Self { timestamp: timestamp.parse().ok()?, shard: shard.parse().ok()? })
        };
        let last = text.split_once('.').and_then(from_parts).filter(|last| last.timestamp > 0);
        last.map(Some).ok_or_else(|| invalid_cursor("it is not a search cursor"))
    }

    /// Returns the timestamp after which a shard's page starts.
    fn start_timestamp_for_shard(last: Option<Self>, shard: u32, newest_first: bool) -> String {
        let Some(Self { timestamp, shard: last_shard }) = last else { return String::new() };
        let timestamp = match (newest_first, shard.cmp(&last_shard)) {
            // This shard's records with the same timestamp sort after the last record returned.
            (false, Ordering::Greater) => timestamp - 1,
            (true, Ordering::Less) => timestamp.saturating_add(1),
            (false, Ordering::Less | Ordering::Equal) | (true, Ordering::Greater | Ordering::Equal) => {
                timestamp
            }
        };
        timestamp.to_string()
    }
}

/// Sorts and truncates the results, and returns them with the cursor of the next page.
fn paginate_results<T>(
    mut found: Vec<(SearchCursor, T)>,
    newest_first: bool,
    limit: u32,
) -> (Vec<T>, String) {
    let limit = usize::try_from(if limit == 0 { SEARCH_RESULTS_MAX } else { limit.min(SEARCH_RESULTS_MAX) })
        .unwrap_or(usize::MAX);
    found.sort_by_key(|(position, _)| *position);
    if newest_first {
        found.reverse();
    }
    let is_full = found.len() >= limit;
    found.truncate(limit);
    let last = found.last().filter(|_| is_full).map(|(position, _)| *position);
    let next = last.map_or_else(String::new, |last| format!("{}.{}", last.timestamp, last.shard));
    (found.into_iter().map(|(_, record)| record).collect(), next)
}

/// The position at which an export resumes, and the end of each shard's part.
#[derive(Clone, PartialEq, Eq, Debug)]
struct ExportCursor {
    shard: u32,
    next_record_number: u64,
    end_record_by_shard: BTreeMap<u32, u64>,
}

impl ExportCursor {
    fn parse(text: &str) -> Option<Self> {
        let pair = |text: &str| {
            let (shard, next_record_number) = text.split_once('.')?;
            Some((shard.parse().ok()?, next_record_number.parse().ok()?))
        };
        let (at, end_record_by_shard) = text.split_once('/')?;
        let (shard, next_record_number) = pair(at)?;
        let end_record_by_shard: BTreeMap<u32, u64> =
            end_record_by_shard.split(',').map(pair).collect::<Option<_>>()?;
        end_record_by_shard.contains_key(&shard).then_some(Self {
            shard,
            next_record_number,
            end_record_by_shard,
        })
    }

    fn to_text(&self) -> String {
        let mut out = format!("{}.{}/", self.shard, self.next_record_number);
        for (index, (shard, end)) in self.end_record_by_shard.iter().enumerate() {
            let comma = if index > 0 { "," } else { "" };
            write!(out, "{comma}{shard}.{end}").expect("writing to a string cannot fail");
        }
        out
    }
}

impl Gateway {
    pub(super) fn require_known_shard(&self, shard: u32) -> Result<GroupId, ServeError> {
        let group = GroupId(shard);
        match self.directory().shard_entry(group) {
            Some(_) => Ok(group),
            None => Err(ServeError::invalid(
                ErrorCause::UnknownShard { shard },
                format!("shard: shard {shard} does not exist"),
            )),
        }
    }

    /// Returns every transfer with an id. It uses the id index, and leaves out shards that do not respond in time once it
    /// has a match, because a reversal depends on it. Also returns an error message for each such shard.
    async fn transfers_with_id(
        &self,
        id: TransferId,
        call: &CallContext,
    ) -> Result<(Vec<(SearchCursor, wire::Transfer)>, Vec<String>), ServeError> {
        let (router, ids) = (self.router(), [id]);
        let (matches, omitted) =
            search_responding_shards(router, &ids, is_payer_record, DUPLICATE_ID_SEARCH_WAIT, call.deadline)
                .await?;
        let mut found: Vec<(SearchCursor, wire::Transfer)> = Vec::new();
        for (group, record) in matches.into_iter().flatten() {
            let transfer = records::encode_transfer(&to_submitted_transfer(&record));
            // Both shards of a split have the records from before it.
            if is_payer_record(&record) && found.iter().all(|(_, earlier)| *earlier != transfer) {
                found.push((SearchCursor { timestamp: transfer.timestamp, shard: group.0 }, transfer));
            }
        }
        let errors = omitted.iter().map(|group| format!("shard {}: not searched: no response", group.0));
        Ok((found, errors.collect()))
    }

    pub(crate) async fn search_transfers(
        &self,
        mut request: wire::TransferSearch,
        call: &CallContext,
    ) -> Result<wire::FoundTransfers, ServeError> {
        Self::set_audit_subject(|| describe_transfer_search(&request));
        let scope = self.caller_reading_scope(Operation::Search);
        if let Some(id) = only_searched_id(&request).filter(|_| !call.allows_replica_reads) {
            let (mut found, errors) = self.transfers_with_id(id, call).await?;
            if let Some(scope) = &scope {
                found.retain(|(_, transfer)| scope.allows_transfer(transfer));
            }
            let (mut transfers, next) = paginate_results(found, request.newest_first, request.limit);
            self.name_remote_payees(&mut transfers, None, call).await?;
            return Ok(wire::FoundTransfers { transfers, next, faults: errors });
        }
        if let Some(scope) = &scope {
            request.ledger = scope.resolve_ledger_range(request.ledger)?;
        }
        let last = SearchCursor::parse(&request.after)?;
        let (search, _period) =
            search::decode_transfer_search(&request).map_err(ServeError::invalid_input)?;
        let customer = search.customer_account();
        let query_for_shard = |shard: u32| {
            // A customer's records keep their timestamps if a split moves the customer between two pages.
            let shard = customer.and(last).map_or(shard, |last| last.shard);
            let after = SearchCursor::start_timestamp_for_shard(last, shard, request.newest_first);
            ShardQuery::SearchTransfers(wire::TransferSearch { after, ..request.clone() })
        };
        let responses = self
            .query_shards_of_home(customer.map_or(Home::Everywhere, home), &query_for_shard, call)
            .await?;
        let first_shard = responses.first().map(|(group, _)| *group);
        if let Some((account, group)) = customer.zip(first_shard) {
            // A shard finds nothing for a customer who has moved. This lookup returns `Busy` in that case.
            let ids = wire::Ids { ids: records::u128_to_wire(account.get()).into_iter().collect() };
            self.read_shard(group, &ShardQuery::Accounts(ids), call).await?;
        }
        let (mut found, mut errors) = (Vec::new(), Vec::new());
        for (GroupId(shard), response) in responses {
            let part: wire::FoundTransfers = peer_request::decode_message(response)?;
            errors.extend(part.faults.iter().map(|error| format!("shard {shard}: {error}")));
            let with_position =
                |transfer: wire::Transfer| (SearchCursor { timestamp: transfer.timestamp, shard }, transfer);
            found.extend(part.transfers.into_iter().map(with_position));
        }
        let (mut transfers, next) = paginate_results(found, request.newest_first, request.limit);
        let payee = search.debit_account_id.and(search.credit_account_id);
        self.name_remote_payees(&mut transfers, payee, call).await?;
        if let Some(scope) = &scope {
            transfers.retain(|transfer| scope.allows_transfer(transfer));
        }
        Ok(wire::FoundTransfers { transfers, next, faults: errors })
    }

    pub(crate) async fn search_accounts(
        &self,
        mut request: wire::AccountSearch,
        call: &CallContext,
    ) -> Result<wire::FoundAccounts, ServeError> {
        Self::set_audit_subject(|| describe_account_search(&request));
        let scope = self.caller_reading_scope(Operation::Search);
        if let Some(scope) = &scope {
            request.ledger = scope.resolve_ledger_range(request.ledger)?;
        }
        let last = SearchCursor::parse(&request.after)?;
        let (search, _period) = search::decode_account_search(&request).map_err(ServeError::invalid_input)?;
        let query_for_shard = |shard| {
            let after = SearchCursor::start_timestamp_for_shard(last, shard, request.newest_first);
            ShardQuery::SearchAccounts(wire::AccountSearch { after, ..request.clone() })
        };
        let mut found = Vec::new();
        let mut bank_accounts: BTreeMap<u128, Vec<(SearchCursor, wire::Account, bool)>> = BTreeMap::new();
        // The highest customer number is also that of the bank, whose accounts are on every shard.
        let customer = request.customer.filter(|customer| *customer != u64::MAX);
        let only_id = search.id.ends().filter(|(first, last)| first == last);
        let searched = customer
            .and_then(|customer| OwningCustomer(customer).slot())
            .or_else(|| only_id.and_then(|(id, _)| home(id).slot()))
            .map_or(Home::Everywhere, Home::Slot);
        for (GroupId(shard), response) in self.query_shards_of_home(searched, &query_for_shard, call).await? {
            let part: wire::ShardAccountSearchResult = peer_request::decode_message(response)?;
            let with_position =
                |account: wire::Account| (SearchCursor { timestamp: account.timestamp, shard }, account);
            found.extend(part.accounts.into_iter().map(with_position));
            for part in part.own {
                let account = part.account.ok_or_else(malformed_response)?;
                let position = SearchCursor { timestamp: account.timestamp, shard };
                bank_accounts.entry(records::u128_from_wire(account.id)).or_default().push((
                    position,
                    account,
                    part.is_within,
                ));
            }
        }
        for mut parts in bank_accounts.into_values() {
            parts.sort_by_key(|(position, _, _)| *position);
            let Some((position, first, is_within)) = parts.first().copied() else { continue };
            let total = parts[1..]
                .iter()
                .try_fold(first, |total, (_, part, _)| sum_bank_account_parts(&total, part))?;
            let account = records::decode_account(&total).map_err(|_| malformed_response())?;
            let is_after_cursor =
                last.is_none_or(|last| if request.newest_first { position < last } else { position > last });
            if is_within && is_after_cursor && search.matches_balances(&account) {
                found.push((position, total));
            }
        }
        let (mut accounts, next) = paginate_results(found, request.newest_first, request.limit);
        if let Some(scope) = &scope {
            accounts.retain(|account| scope.allows_ledger(account.ledger));
        }
        self.update_balances_to_cut(accounts.iter_mut().collect(), call).await?;
        accounts.retain(|account| {
            records::decode_account(account).is_ok_and(|account| search.matches_balances(&account))
        });
        Ok(wire::FoundAccounts { accounts, next })
    }

    pub(crate) async fn read_turnover(
        &self,
        mut request: wire::TurnoverRequest,
        call: &CallContext,
    ) -> Result<Turnovers, ServeError> {
        if let Some(scope) = self.caller_reading_scope(Operation::ReadSums) {
            request.ledger = scope.resolve_ledger_filter(request.ledger)?;
        }
        if let Some(account) = request.account_id.map(u128::from) {
            Self::set_audit_subject(|| format!("account {account}"));
            // A customer's turnover is not a bank-level aggregate, so it needs the permission to read
            // transfers.
            if home(AccountId::new(account)) != Home::Everywhere {
                self.authorize_current_caller(Operation::ReadTransfers)?;
            }
        }
        let query = ShardQuery::Turnover(request);
        let searched = request.account_id.map_or(Home::Everywhere, home_of_wire_id);
        let responses = self.query_shards_of_home(searched, &|_| query.clone(), call).await?;
        let mut lines: BTreeMap<_, Turnover> = BTreeMap::new();
        let mut total = Turnovers::default();
        for (group, response) in responses {
            let part = peer_request::decode_message(response)?;
            let part = search::decode_turnover_totals(&part).ok_or_else(malformed_response)?;
            for line in part.lines {
                let sum = lines.entry((line.date, line.ledger, line.code)).or_insert(Turnover {
                    date: line.date,
                    ledger: line.ledger,
                    code: line.code,
                    ..Turnover::default()
                });
                sum.posted_count += line.posted_count;
                sum.posted.include(line.posted);
                sum.reserved_count += line.reserved_count;
                sum.reserved.include(line.reserved);
            }
            total.faults.extend(part.faults.iter().map(|error| format!("shard {}: {error}", group.0).into()));
        }
        total.lines = lines.into_values().collect();
        Ok(total)
    }

    /// Sends a query to the shards that may have booked a record of these accounts, or to all if there are none. A shard
    /// exports only what it booked itself, so the history from before a split comes from the old shard.
    fn query_exported_shards<'a>(
        &'a self,
        accounts: &'a [wire::Uint128],
        query: &'a ShardQuery,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<ShardResponses, ServeError>> {
        self.repeat_if_shard_added(call, move |directory| async move {
            let slots: Option<Vec<Slot>> = accounts.iter().map(|id| home_of_wire_id(*id).slot()).collect();
            let Some(slots) = slots.filter(|slots| !slots.is_empty()) else {
                return self.read_parts(&directory, Home::Everywhere, &|_| query.clone(), call).await;
            };
            let mut shards = BTreeSet::new();
            for slot in slots {
                for group in directory.possible_past_shards_of_slot(slot) {
                    if !shards.insert(group)
                        || !self.read_message::<bool>(group, &ShardQuery::HasParent, call).await?
                    {
                        break;
                    }
                }
            }
            let reads =
                shards.iter().map(|group| (*group, self.read_part(&directory, *group, query.clone(), call)));
            gather(reads.collect()).await
        })
    }

    pub(crate) async fn read_export_page(
        &self,
        mut request: wire::ExportRequest,
        call: &CallContext,
    ) -> Result<wire::ExportPage, ServeError> {
        Self::set_audit_subject(|| format!("an export of ledgers {:?}", request.ledgers));
        if let Some(scope) = self.caller_reading_scope(Operation::Export) {
            for ledger in &request.ledgers {
                scope.resolve_ledger_filter(Some(*ledger))?;
            }
            if request.ledgers.is_empty() {
                request.ledgers.extend(scope.resolve_ledger_filter(None)?);
            }
            scope.require_all_products(&request.ledgers)?;
        }
        let part = |from_record, below_record| {
            let request = Some(wire::ExportRequest { after: String::new(), ..request.clone() });
            ShardQuery::Export(wire::ShardExportRequest { asked: request, from_record, below_record })
        };
        let mut cursor = if request.after.is_empty() {
            // A request that starts after the last record returns only the end position.
            let (query, mut end_record_by_shard) = (part(u64::MAX, None), BTreeMap::new());
            for (GroupId(shard), response) in
                self.query_exported_shards(&request.account_ids, &query, call).await?
            {
                let exported: wire::ShardExportPage = peer_request::decode_message(response)?;
                end_record_by_shard.insert(shard, exported.below_record);
            }
            let shard =
                end_record_by_shard.keys().next().copied().ok_or_else(ServeError::not_bootstrapped)?;
            ExportCursor { shard, next_record_number: 0, end_record_by_shard }
        } else {
            ExportCursor::parse(&request.after).ok_or_else(|| invalid_cursor("it is not an export cursor"))?
        };
        let below = cursor.end_record_by_shard.get(&cursor.shard).copied();
        let group = self.require_known_shard(cursor.shard)?;
        let exported: wire::ShardExportPage =
            self.read_message(group, &part(cursor.next_record_number, below), call).await?;
        if below.is_some_and(|below| exported.below_record < below) {
            return Err(invalid_cursor("it belongs to another cluster with a longer history"));
        }
        let following = cursor.end_record_by_shard.range(cursor.shard + 1..).next().map(|(shard, _)| *shard);
        let next = match (exported.next_record, following) {
            (Some(record), _) => {
                cursor.next_record_number = record;
                cursor.to_text()
            }
            (None, Some(shard)) => {
                (cursor.shard, cursor.next_record_number) = (shard, 0);
                cursor.to_text()
            }
            (None, None) => String::new(),
        };
        let errors = exported.faults.iter().map(|error| format!("shard {}: {error}", group.0)).collect();
        Ok(wire::ExportPage { lines: exported.lines, next, faults: errors })
    }

    /// Returns an identity derived from the cluster and the shard. It is the same on all replicas, even after
    /// one is replaced.
    fn shard_identity(&self, shard: u32) -> u64 {
        let mut hasher = Sha256::new();
        hasher.update(b"fen shard 1");
        hasher.update(self.context().cluster_id());
        hasher.update(shard.to_le_bytes());
        let hash: [u8; 32] = hasher.finalize().into();
        u64::from_be_bytes([hash[0], hash[1], hash[2], hash[3], hash[4], hash[5], hash[6], hash[7]])
    }

    pub(crate) async fn fetch_history_heads(
        &self,
        request: wire::TreeHeadsRequest,
        call: &CallContext,
    ) -> Result<wire::MerkleTreeHeads, ServeError> {
        let query = ShardQuery::Head(request);
        let responses = match request.shard {
            0 => self.query_all_shards(&query, call).await?,
            shard => self.query_shards(vec![self.require_known_shard(shard)?], &query, call).await?,
        };
        let (mut heads, scope) = (Vec::new(), self.caller_reading_scope(Operation::ReadHeads));
        for mut head in decode_parts::<wire::MerkleTreeHead>(responses)? {
            // A root hash reveals no customer data, but currency totals are returned only to callers who may
            // read them.
            head.ledgers
                .retain(|totals| scope.as_ref().is_none_or(|scope| scope.allows_ledger(totals.ledger)));
            heads.push(wire::MerkleTreeHead { identity: self.shard_identity(head.shard), ..head });
        }
        Ok(wire::MerkleTreeHeads { heads })
    }

    pub(crate) async fn prove_inclusion(
        &self,
        request: wire::InclusionProofRequest,
        call: &CallContext,
    ) -> Result<wire::InclusionProofReply, ServeError> {
        let group = self.require_known_shard(request.shard)?;
        let ids = wire::Ids { ids: request.transfer_id.into_iter().collect() };
        Self::set_audit_subject(|| super::all_shards::describe_wire_ids("transfer", &ids));
        if self.caller_reading_scope(Operation::Prove).is_some()
            && self.lookup_transfers(ids, call).await?.found.iter().all(|found| found.transfer.is_none())
        {
            return Ok(wire::InclusionProofReply::default());
        }
        if request.with_caller && self.caller_reading_scope(Operation::Prove).is_some() {
            return Err(ServeError::forbidden(
                ErrorCause::AccessRule,
                "a proof of the caller includes all intervening records, so it requires a role that \
                 can read all ledgers and products",
            ));
        }
        self.read_message(group, &ShardQuery::Inclusion(request), call).await
    }

    pub(crate) async fn prove_consistency(
        &self,
        request: wire::ConsistencyProofRequest,
        call: &CallContext,
    ) -> Result<wire::ConsistencyProofReply, ServeError> {
        let group = self.require_known_shard(request.shard)?;
        self.read_message(group, &ShardQuery::Consistency(request), call).await
    }

    /// Has every replica of every shard archive its old segments.
    pub(super) async fn archive_old_segments(
        &self,
        query: &ShardQuery,
        call: &CallContext,
    ) -> wire::ArchiveJournalReply {
        let directory = self.directory();
        let replicas = directory.shards.iter().flat_map(|shard| {
            shard.replica_nodes.iter().map(|node| (GroupId(shard.group), fen_net::NodeId(*node)))
        });
        let queries = replicas.map(|(group, node)| async move {
            let response = self.router().query_replica(node, group, query, call.deadline).await;
            let archived = response.and_then(peer_request::decode_message::<wire::ReplicaArchiveResult>);
            let error = |error: ServeError| wire::ReplicaArchiveResult {
                fault: error.to_string(),
                ..wire::ReplicaArchiveResult::default()
            };
            wire::ReplicaArchiveResult { group: group.0, node: node.0, ..archived.unwrap_or_else(error) }
        });
        wire::ArchiveJournalReply { members: join_all(queries).await }
    }
}

#[tonic::async_trait]
impl History for Gateway {
    async fn search_transfers(
        &self,
        request: Request<wire::TransferSearch>,
    ) -> RpcReply<wire::FoundTransfers> {
        let (search, call) = accept(request);
        call.respond(self.search_transfers(search, &call).await)
    }

    async fn search_accounts(&self, request: Request<wire::AccountSearch>) -> RpcReply<wire::FoundAccounts> {
        let (search, call) = accept(request);
        call.respond(self.search_accounts(search, &call).await)
    }

    async fn get_turnover(&self, request: Request<wire::TurnoverRequest>) -> RpcReply<wire::TurnoverReport> {
        let (query, call) = accept(request);
        call.respond(
            self.read_turnover(query, &call).await.map(|totals| search::encode_turnover_totals(&totals)),
        )
    }

    async fn export(&self, request: Request<wire::ExportRequest>) -> RpcReply<wire::ExportPage> {
        let (query, call) = accept(request);
        call.respond(self.read_export_page(query, &call).await)
    }

    async fn get_heads(&self, request: Request<wire::TreeHeadsRequest>) -> RpcReply<wire::MerkleTreeHeads> {
        let (query, call) = accept(request);
        call.respond(self.fetch_history_heads(query, &call).await)
    }

    async fn prove_inclusion(
        &self,
        request: Request<wire::InclusionProofRequest>,
    ) -> RpcReply<wire::InclusionProofReply> {
        let (query, call) = accept(request);
        call.respond(self.prove_inclusion(query, &call).await)
    }

    async fn prove_consistency(
        &self,
        request: Request<wire::ConsistencyProofRequest>,
    ) -> RpcReply<wire::ConsistencyProofReply> {
        let (query, call) = accept(request);
        call.respond(self.prove_consistency(query, &call).await)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Pages through records with these timestamps, as the shards and the gateway do together.
    fn collect_pages(shards: &[Vec<u64>], newest_first: bool, limit: u32) -> Vec<(u64, u32)> {
        let (mut all, mut after) = (Vec::new(), String::new());
        loop {
            let last = SearchCursor::parse(&after).unwrap();
            let mut found = Vec::new();
            for (shard, timestamps) in (1..).zip(shards) {
                let start_after: u64 =
                    SearchCursor::start_timestamp_for_shard(last, shard, newest_first).parse().unwrap_or(0);
                let mut timestamps: Vec<u64> = timestamps.clone();
                timestamps.sort_unstable();
                if newest_first {
                    timestamps.reverse();
                }
                let is_included = |timestamp: &u64| {
                    start_after == 0
                        || if newest_first { *timestamp < start_after } else { *timestamp > start_after }
                };
                let page = timestamps.into_iter().filter(is_included).take(usize::try_from(limit).unwrap());
                found.extend(page.map(|timestamp| (SearchCursor { timestamp, shard }, (timestamp, shard))));
            }
            let (page, next) = paginate_results(found, newest_first, limit);
            all.extend(page);
            if next.is_empty() {
                return all;
            }
            after = next;
        }
    }

    #[test]
    fn pages_return_every_record_once_despite_equal_timestamps() {
        let shards = [vec![1, 5, 6, 9], vec![5, 6, 7], vec![], vec![1, 5, 9, 10]];
        let mut expected: Vec<(u64, u32)> = (1..)
            .zip(&shards)
            .flat_map(|(shard, timestamps)| timestamps.iter().map(move |s| (*s, shard)))
            .collect();
        expected.sort_unstable();
        for limit in 1..13 {
            assert_eq!(collect_pages(&shards, false, limit), expected);
            let reversed: Vec<_> = expected.iter().rev().copied().collect();
            assert_eq!(collect_pages(&shards, true, limit), reversed);
        }
        for text in ["5", "x.1", "5.x", "0.1"] {
            assert!(SearchCursor::parse(text).unwrap_err().to_string().contains("invalid cursor"), "{text}");
        }
    }

    #[test]
    fn export_cursor_lists_every_shard_end() {
        let text = "2.7/1.500,2.900";
        assert_eq!(ExportCursor::parse(text).unwrap().to_text(), text);
        for text in ["2.7", "3.7/1.500,2.900", "2/1.5", "2.7/", "2.7/1.5,x"] {
            assert!(ExportCursor::parse(text).is_none(), "{text}");
        }
    }
}
