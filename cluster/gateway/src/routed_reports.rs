//! Sends each report only to the shards that own its subjects.

use super::placement::indexes_by_shard;
use super::{CallContext, Gateway, malformed_response};
use bytes::Bytes;
use fen_api::wire;
use fen_base::error::ServeError;
use fen_base::peer_request::local_responses::{take_or_decode, with_local_responses};
use fen_base::peer_request::{self, ShardQuery};
use fen_book::exchange::QuoteRequest;
use fen_book::{AccountId, LoanNumber};
use fen_json::report::{Report, ReportDocument, ReportDocuments, TypedReportQuery};
use fen_node::router::gather::require_all_shard_results;
use fen_raft::GroupId;
use fen_shard::new_ids::IdKind;
use futures_util::future::{BoxFuture, join_all};
use std::collections::BTreeMap;

/// Builds a report about some ids.
type ReportForIds<'a, I = u128> = dyn Fn(Vec<I>) -> Report + Sync + 'a;

/// Returns the query for a report.
fn report_to_shard_query(report: &Report) -> ShardQuery {
    if let Report::Loans(ids) = report {
        // Unlike other reports, this form of the query has the short timeout of a lookup.
        ShardQuery::Loans(wire::Ids::new(ids.iter().copied().map(u128::from)))
    } else {
        ShardQuery::from(report.clone())
    }
}

fn decode(response: Bytes) -> Result<ReportDocuments, ServeError> {
    take_or_decode(response, |response| {
        let part: wire::FoundLoans = peer_request::decode_message(response)?;
        Ok(part.found.into_iter().map(|found| found.json.map(ReportDocument::from_json)).collect())
    })
}

fn to_account_ids(ids: Vec<u128>) -> Vec<AccountId> {
    ids.into_iter().map(AccountId::new).collect()
}

/// Converts a report's results to values of its result type.
pub(super) fn into_values<Q: TypedReportQuery>(
    documents: ReportDocuments,
) -> Result<Vec<Option<Q::Output>>, ServeError> {
    let value = |found: Option<ReportDocument>| found.map(ReportDocument::into_value).transpose();
    documents.into_iter().map(value).collect::<Result<_, _>>().map_err(|_| malformed_response())
}

impl Gateway {
    /// Runs a report for the gateway's own checks, whatever the caller's scope.
    pub(super) async fn run_unfiltered_report<Q: TypedReportQuery>(
        &self,
        query: Q,
        call: &CallContext,
    ) -> Result<Vec<Option<Q::Output>>, ServeError> {
        let report = query.into_untyped_request();
        let parts = self.collect_report_documents(&report, call).await?;
        into_values::<Q>(report.merge_shard_results(parts).map_err(|_| malformed_response())?)
    }

    /// Collects a report's documents from the shards that can have results, as lists for
    /// [`Report::merge_shard_results`].
    pub(super) fn collect_report_documents<'a>(
        &'a self,
        report: &'a Report,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<Vec<ReportDocuments>, ServeError>> {
        Box::pin(with_local_responses(self.route_report(report, call)))
    }

    async fn route_report(
        &self,
        report: &Report,
        call: &CallContext,
    ) -> Result<Vec<ReportDocuments>, ServeError> {
        let is_sharded = self.directory().shards.len() > 1;
        let responses = match report {
            Report::Deposits(ids) if is_sharded => {
                return self
                    .fetch_documents_by_account(ids, &|ids| Report::Deposits(to_account_ids(ids)), call)
                    .await;
            }
            Report::Rules(ids) if is_sharded => {
                return self
                    .fetch_documents_by_account(ids, &|ids| Report::Rules(to_account_ids(ids)), call)
                    .await;
            }
            Report::Loans(ids) if is_sharded => {
                return self.fetch_documents_by_id(IdKind::Loan, ids, &Report::Loans, call).await;
            }
            Report::LoanEvents(ids) if is_sharded => {
                return self.fetch_documents_by_id(IdKind::Loan, ids, &Report::LoanEvents, call).await;
            }
            Report::LoanQuote(request) if is_sharded => {
                return self
                    .fetch_documents_by_id(IdKind::Loan, &[request.loan_id.get()], &|_| report.clone(), call)
                    .await;
            }
            Report::LoanPreview(request) if is_sharded => {
                return self
                    .fetch_documents_by_id(IdKind::Loan, &[request.loan_id.get()], &|_| report.clone(), call)
                    .await;
            }
            Report::TakingsLoans(ids) if is_sharded => {
                return self.fetch_documents_by_id(IdKind::Loan, ids, &Report::TakingsLoans, call).await;
            }
            Report::LoanSecurity(ids) if is_sharded => {
                return self.fetch_documents_by_id(IdKind::Loan, ids, &Report::LoanSecurity, call).await;
            }
            Report::CollectionCases(ids) if is_sharded => {
                return self.fetch_documents_by_id(IdKind::Loan, ids, &Report::CollectionCases, call).await;
            }
            Report::Decisions(ids) if is_sharded => {
                return self
                    .fetch_documents_by_id(IdKind::CreditDecision, ids, &Report::Decisions, call)
                    .await;
            }
            Report::Receivables(ids) if is_sharded => {
                return self.fetch_documents_by_id(IdKind::Receivable, ids, &Report::Receivables, call).await;
            }
            Report::AccountLoans(account)
            | Report::AccountTakingsLoans(account)
            | Report::AccountSecurity(account)
            | Report::ExchangeQuote(QuoteRequest { account_id: account, .. }) => {
                self.query_shards(self.home_shards(account.get())?, &report_to_shard_query(report), call)
                    .await?
            }
            // Every shard has all products and rates.
            Report::DepositProducts(()) | Report::CoverPolicies(_) | Report::ExchangeRates(()) => {
                self.query_reachable_shards(&report_to_shard_query(report), call).await?
            }
            Report::Deposits(_)
            | Report::Rules(_)
            | Report::Loans(_)
            | Report::LoanEvents(_)
            | Report::LoanQuote(_)
            | Report::LoanPreview(_)
            | Report::TakingsLoans(_)
            | Report::LoanSecurity(_)
            | Report::Decisions(_)
            | Report::Receivables(_)
            | Report::Models(())
            | Report::LoansToWatch(())
            | Report::OverdueLoans(_)
            | Report::Dues(_)
            | Report::CollectionCases(_)
            | Report::Quality(_)
            | Report::Rolls(_)
            | Report::Vintages(_)
            | Report::ReferredDecisions(())
            | Report::AccountReceivables(_) => {
                self.query_all_shards(&report_to_shard_query(report), call).await?
            }
        };
        responses.into_iter().map(|(_group, response)| decode(response)).collect()
    }

    async fn fetch_documents_by_account(
        &self,
        accounts: &[AccountId],
        report_of: &ReportForIds<'_>,
        call: &CallContext,
    ) -> Result<Vec<ReportDocuments>, ServeError> {
        let ids: Vec<u128> = accounts.iter().map(|account| account.get()).collect();
        let indexes = indexes_by_shard(&self.directory(), &wire::Ids::new(ids.iter().copied()))?;
        Ok(vec![self.fetch_documents(&ids, indexes, report_of, call).await?])
    }

    async fn fetch_documents_by_id<I: Copy + Sync + Into<u128>>(
        &self,
        kind: IdKind,
        ids: &[I],
        report_of: &ReportForIds<'_, I>,
        call: &CallContext,
    ) -> Result<Vec<ReportDocuments>, ServeError> {
        let directory = self.directory();
        let wanted = ids.iter().map(|id| ((*id).into(), None)).collect();
        let shards = self.locate_owning_shards(&directory, kind, wanted, call).await?;
        let mut indexes: BTreeMap<GroupId, Vec<usize>> = BTreeMap::new();
        for (index, id) in ids.iter().enumerate() {
            if let Some(group) = shards.get(&(*id).into()) {
                indexes.entry(*group).or_default().push(index);
            }
        }
        let documents = self.fetch_documents(ids, indexes.clone(), report_of, call).await?;
        // An object that exists but is not on its shard is being moved by a split.
        for group_indexes in indexes.values_mut() {
            group_indexes.retain(|index| documents[*index].is_none());
        }
        indexes.retain(|_, missing| !missing.is_empty());
        let mut has_moved = !indexes.is_empty();
        if has_moved && kind == IdKind::Loan {
            // The report of takings loans omits other loans, whereas this one covers every kind.
            let ids: Vec<_> = ids.iter().map(|id| LoanNumber((*id).into())).collect();
            let loans = self.fetch_documents(&ids, indexes.clone(), &Report::LoanSecurity, call).await?;
            has_moved = indexes.values().flatten().any(|index| loans[*index].is_none());
        }
        if has_moved && !call.allows_replica_reads { Err(ServeError::Busy) } else { Ok(vec![documents]) }
    }

    /// Queries each shard for the ids at its indexes, and returns one result for each id.
    async fn fetch_documents<I: Copy + Sync + Into<u128>>(
        &self,
        ids: &[I],
        indexes: BTreeMap<GroupId, Vec<usize>>,
        report_of: &ReportForIds<'_, I>,
        call: &CallContext,
    ) -> Result<ReportDocuments, ServeError> {
        let mut reads = Vec::with_capacity(indexes.len());
        for (group, indexes) in &indexes {
            let query = report_to_shard_query(&report_of(indexes.iter().map(|index| ids[*index]).collect()));
            reads.push(async move { self.read_shard(*group, &query, call).await });
        }
        let responses = require_all_shard_results(join_all(reads).await)?;
        let mut documents: ReportDocuments = ids.iter().map(|_| None).collect();
        for (indexes, response) in indexes.values().zip(responses) {
            let part = decode(response)?;
            if part.len() != indexes.len() {
                return Err(malformed_response());
            }
            for (index, document) in indexes.iter().zip(part) {
                documents[*index] = documents[*index].take().or(document);
            }
        }
        Ok(documents)
    }
}
